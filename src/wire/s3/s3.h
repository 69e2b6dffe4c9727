/* s3.h - the S3 front end: requests on the node's port.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    translates one request into calls of blob/files, and their result into S3's answer.
 * Threading:  a fiber of the shard. */
#ifndef CAIRN_WIRE_S3_S3_H
#define CAIRN_WIRE_S3_S3_H

#include "blob/client.h"
#include "wire/s3/s3_sign.h"

struct s3_options {
    struct blob_service *service; /* this and the next are the default project's */
    struct access *access;        /* while the cluster has no users, any signature is accepted */
    struct principal principal;   /* by a certificate, a password or a token; a signature takes its place */
    const char *peer;
    const char *foreign; /* why the request counts as that of another site's page; NULL: it does not */
    struct bytes bucket; /* that the host's name begins with; empty: the path begins with it */
};

/* Is the value of an Authorization header one of AWS's signatures? */
bool s3_is_signature(const char *authorization);
/* Answers the request. The caller ends the transfer. */
void s3_handle(const struct s3_options *options, struct http_transfer *t);
/* Answers with AccessDenied. */
void s3_refuse(struct http_transfer *t, const char *why);

#endif
