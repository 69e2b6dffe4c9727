/* s3.h - the S3 front end: path-style requests on the node's port.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    translates one request into calls of blob/files, and their result into S3's answer.
 * Threading:  a fiber of the shard. */
#ifndef CAIRN_WIRE_S3_S3_H
#define CAIRN_WIRE_S3_S3_H

#include "blob/client.h"
#include "wire/s3/s3_sign.h"

enum s3_key_verdict {
    S3_KEY_ANY,     /* the cluster has no users: every request is accepted, and no signature is verified */
    S3_KEY_FOUND,   /* the secret was written */
    S3_KEY_UNKNOWN, /* also for a request without a signature, whose key is "" */
};

struct s3_options {
    struct blob_service *service;
    /* Finds the secret of an access key. It may block the fiber. NULL stands for S3_KEY_ANY. */
    enum s3_key_verdict (*find_secret)(void *ctx, const char *key, char out_secret[S3_SECRET_MAX + 1]);
    void *ctx;
};

/* Answers the request. The caller ends the transfer. */
void s3_handle(const struct s3_options *options, struct http_transfer *t);
/* Answers with AccessDenied. */
void s3_refuse(struct http_transfer *t, const char *why);

#endif
