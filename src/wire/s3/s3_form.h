/* s3_form.h - reads an HTML form that uploads a file (multipart/form-data, RFC 7578), and checks it against its policy.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the body is fed in pieces. The fields come first; the field "file" ends the form.
 * Bounds:     64 KiB stand before the file at most. Of the file, one piece is held.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_S3_S3_FORM_H
#define CAIRN_WIRE_S3_S3_FORM_H

#include "base/bytes.h"
#include "base/status.h"

enum form_state { FORM_IN_PREAMBLE, FORM_IN_HEADERS, FORM_IN_FIELD, FORM_IN_FILE, FORM_ENDED };

struct s3_form {
    enum form_state state;
    struct buf fields;   /* pairs, with names in lower case; whole from FORM_IN_FILE on */
    struct buf filename; /* with a zero; from FORM_IN_FILE on */
    char delimiter[76];  /* CR LF, two dashes and the boundary */
    struct buf name;     /* of the field that is being read, with a zero */
    struct buf pending;
    size_t used;       /* of `pending` */
    size_t head_bytes; /* before the file, so far */
};

/* ST_INVALID if the content type is not that of such a form. Call s3_form_deinit in any case. */
enum status s3_form_init(struct s3_form *form, const char *content_type, struct error *err);
void s3_form_deinit(struct s3_form *form);
enum status s3_form_feed(struct s3_form *form, struct bytes input, struct error *err); /* ST_INVALID */
/* Takes what has come of the file, which is valid until the next feed. Empty: more is needed, or the form has ended. */
struct bytes s3_form_take(struct s3_form *form);

struct form_limits {
    uint64_t bytes_min, bytes_max; /* of the file */
};

/* `policy` is in base64. `fields` include the bucket. ST_INVALID: the policy is malformed. ST_DENIED: it has expired, a field
 * does not meet it, or it says nothing of a field. */
enum status s3_form_check_policy(const char *policy, struct bytes fields, uint64_t now_ms, struct form_limits *out,
                                 struct error *err);

#endif
