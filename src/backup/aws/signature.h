/* signature.h - the headers that sign a request with AWS's signature version 4.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_BACKUP_AWS_SIGNATURE_H
#define CAIRN_BACKUP_AWS_SIGNATURE_H

#include "backup/aws/keys.h"
#include "wire/s3/s3_sign.h"

struct aws_request {
    const char *service, *region, *method;
    const char *host;    /* as in the Host header, which the HTTP client sends */
    const char *path;    /* percent-encoded */
    struct bytes params; /* the pairs of the query */
    struct digest_value body_sha256;
    const char *copy_source; /* for x-amz-copy-source; may be NULL */
};

/* Appends whole lines. With keys that are none, they give only the date and the body's hash. */
void aws_put_signed_headers(struct buf *out, const struct aws_request *request, const struct aws_keys *keys,
                            uint64_t now_s);

#endif
