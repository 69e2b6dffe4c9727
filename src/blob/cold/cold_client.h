/* cold_client.h - the requests that blob/ sends to the cold store. A higher layer has the S3 client, and supplies them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors:     every call returns within a minute. A put or a removal that has failed may still take effect later.
 * Threading:  fibers of one shard; several calls may be under way. */
#ifndef CAIRN_BLOB_COLD_COLD_CLIENT_H
#define CAIRN_BLOB_COLD_COLD_CLIENT_H

#include "base/bytes.h"
#include "base/status.h"

enum { COLD_TEXT_BYTES = 256, COLD_NAMES_MAX = 1000 };

struct cold_address {
    char location[COLD_TEXT_BYTES]; /* s3://BUCKET/PREFIX */
    char endpoint[COLD_TEXT_BYTES];
    char s3_region[COLD_TEXT_BYTES]; /* "": that of the node's settings */
};

struct cold_request {
    void *ctx; /* the client's */
    struct data *data;
    const struct cold_address *address;
    const char *folder;
    struct error *err;
};

/* In a list of names, each has its terminating zero. */
struct cold_client {
    enum status (*put)(struct cold_request request, const char *name, struct bytes content);
    /* Replaces the content of `out`, which may get another size than was asked for. ST_NOT_FOUND. */
    enum status (*get)(struct cold_request request, const char *name, uint32_t offset, uint32_t size, struct buf *out);
    /* Takes up to COLD_NAMES_MAX. An object that does not exist is no error. */
    enum status (*remove)(struct cold_request request, struct bytes names);
    /* Appends the next names above `after` in order, up to COLD_NAMES_MAX. None: there are no more. */
    enum status (*list)(struct cold_request request, const char *after, struct buf *out);
    /* ST_INVALID: the store's own rules would remove objects, or make them unreadable. May be NULL. */
    enum status (*check_rules)(struct cold_request request);
    void *ctx;
};

#endif
