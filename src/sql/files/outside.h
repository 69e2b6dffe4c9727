/* outside.h - buckets of other S3 services, which an administrator has registered for reading.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   keeps the registry, and declares the S3 client, which a higher layer provides.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_FILES_OUTSIDE_H
#define CAIRN_SQL_FILES_OUTSIDE_H

#include "blob/files/files.h"
#include "scalar/value/value.h"

#define OUTSIDE_SCHEME "s3://"

struct sql_runtime;
struct sql_txn;

struct outside_bucket {
    const char *name, *endpoint, *region;
    const char *key, *secret; /* both empty: requests are not signed */
};

/* What is committed. A worker of a distributed query may ask too. */
bool outside_buckets_read(struct sql_runtime *runtime, struct arena *arena, struct outside_bucket **out,
                          size_t *out_count, struct sql_error *err);
/* Adds or replaces one at once, outside the transaction. Without an endpoint, removes it. Checks privileges. */
bool outside_bucket_write(struct sql_txn *txn, struct outside_bucket bucket, struct sql_error *err);

struct outside_request {
    const struct outside_bucket *bucket;
    bool (*is_cancelled)(const void *ctx);
    const void *ctx;
    struct error *err;
};

struct outside_client {
    /* As file_list, from the first path. It leaves out prefixes, and gives only a file's size, time and ETag. */
    enum status (*list)(struct outside_client *client, struct outside_request request, struct listing *listing);
    /* Appends exactly these bytes. ST_CONFLICT if the file has another ETag. */
    enum status (*read)(struct outside_client *client, struct outside_request request, const char *path,
                        const char *etag, uint64_t offset, uint64_t length, struct buf *out);
};

#endif
