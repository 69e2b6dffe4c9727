/* s3_sign.h - reads and verifies AWS signatures, versions 4 and 2, in a header or in the query; signs with version 4.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_WIRE_S3_S3_SIGN_H
#define CAIRN_WIRE_S3_S3_SIGN_H

#include "blob/digest.h"
#include "wire/http/http_transfer.h"

#define S3_KEY_MAX    128u
#define S3_SECRET_MAX 128u

enum s3_signature_kind { S3_ANONYMOUS, S3_SIGNED_V2, S3_SIGNED_V4 };

/* What a request claims. */
struct s3_signature {
    enum s3_signature_kind kind;
    bool presigned;
    char key[S3_KEY_MAX + 1];
    char value[65];              /* hex in version 4, base64 in version 2 */
    char scope[128];             /* version 4: "DATE/REGION/SERVICE/aws4_request" */
    struct bytes signed_headers; /* version 4; borrowed from the request */
    uint64_t signed_s;           /* since 1970; 0 for a presigned URL of version 2 */
    uint64_t expires_s;          /* of a presigned URL */
    const char *body_hash; /* version 4: the caller may set it to the body's SHA-256 in hex, in place of S3's header */
    struct digest_value signing_key; /* version 4; set by s3_signature_verify */
};

/* `params` are the decoded pairs of the query. ST_INVALID: malformed; ST_DENIED: there is no usable date. */
enum status s3_signature_parse(const struct http_head *head, struct bytes params, struct s3_signature *out,
                               struct error *err);
bool s3_signature_verify(struct s3_signature *s, const struct http_head *head, struct bytes params, const char *secret);
/* A presigned URL may carry x-amz- headers in its query. Appends the pairs of `headers`, and those that only the query
 * has. The signature of a presigned URL covers all of them. */
void s3_lift_query_headers(struct bytes headers, struct bytes params, struct buf *out);

/* The same two for a form, which signs its field "policy". `fields` have names in lower case. */
enum status s3_signature_parse_form(struct bytes fields, struct s3_signature *out, struct error *err);
bool s3_signature_verify_form(const struct s3_signature *s, const char *policy, const char *secret);

/* Verify the links of the chain that begins with a verified request's signature, and make `claimed` the newest link.
 * `sha256` is that of the chunk's data, or of the trailer's lines. */
bool s3_signature_verify_chunk(struct s3_signature *s, struct digest_value sha256, const char *claimed);
bool s3_signature_verify_trailer(struct s3_signature *s, struct digest_value sha256, const char *claimed);

/* ---- for a client ---- */

struct s3_signer {
    const char *key, *secret, *region;
    const char *service; /* NULL: "s3" */
};
enum { S3_DATE_BYTES = 17 };

void s3_format_date(uint64_t time_s, char out[S3_DATE_BYTES]); /* for x-amz-date */
void s3_put_query(struct buf *out, struct bytes params);       /* encoded and sorted, as it is signed */
/* Appends the value of the Authorization header of a request. It covers the head's method, raw path and all its
 * headers, which must have distinct names and include host, x-amz-content-sha256, and x-amz-date for time_s. */
void s3_put_authorization(struct buf *out, const struct s3_signer *signer, const struct http_head *head,
                          struct bytes params, uint64_t time_s);

#endif
