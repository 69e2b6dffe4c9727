/* storage_s3_internal.h - what the files of the S3 client share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BACKUP_STORAGE_STORAGE_S3_INTERNAL_H
#define CAIRN_BACKUP_STORAGE_STORAGE_S3_INTERNAL_H

#include "backup/aws/config.h"
#include "backup/aws/keychain.h"
#include "backup/storage/storage.h"
#include "blob/digest.h"
#include "wire/http/http_pool.h"

struct s3_storage {
    struct storage storage;
    struct s3_client client; /* as it was given */
    /* These three are the client's, or else the storage's own. */
    struct tls_context *tls; /* NULL: plain HTTP */
    struct http_pool *connections;
    struct aws_keychain *keychain; /* NULL: requests use `keys`, which may be none */
    struct aws_keys keys;
    struct http_url endpoint;
    char region[AWS_REGION_BYTES], bucket[64];
    char prefix[800]; /* empty, or ends with '/' */
    char bucket_path
        [400]; /* "/BUCKET", after the path of a project's endpoint; empty if the endpoint's host names the bucket */
    bool lacks_batches;

    /* storage_s3_request.c */
    bool has_worked;           /* the service has answered some request as S3 does */
    uint64_t failing_since_ns; /* 0: the last attempt got such an answer */
    uint64_t failed_ns, next_note_ns;
};

struct s3_call {
    const char *method;
    struct buf path;   /* percent-encoded */
    struct buf params; /* the pairs of the query */
    struct bytes body;
    const struct s3_fetch *fetch; /* may be NULL */
    const char *copy_source;      /* of a PUT that copies: "/BUCKET/KEY", percent-encoded; otherwise NULL */
    bool is_optional; /* the caller can do without it, and a service that does not know it may fail in any way */
    int status;       /* result: of the last answer; 0: none came */
};

/* Replaces the content of `answer`, and frees the call's buffers. */
enum status s3_send(struct s3_storage *s3, struct s3_call *call, struct buf *answer, struct error *err);

void s3_check_rules(struct storage *s, struct buf *out_warnings);
enum status s3_check_expiry(struct storage *s, struct error *err);

#endif
