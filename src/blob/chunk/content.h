/* content.h - writes and reads the bytes of files.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a file's content is a list of *extents*. A small extent holds its bytes itself; a larger one names a blob,
 *             whose chunks lie in the nodes' volume files. A new blob belongs to nobody, and is collected, unless a
 *             transaction adopts it.
 * Bounds:     a writer holds up to three chunks, a reader two windows of 1 MiB, however large the file. A reader of
 *             cold chunks holds up to ten of them, while its shard has memory for that (cold/cold.h).
 * Errors:     ST_UNAVAILABLE: too few nodes answer; ST_DISK_FULL; ST_CORRUPT: every copy of some bytes is damaged.
 * Threading:  a fiber. */
#ifndef CAIRN_BLOB_CHUNK_CONTENT_H
#define CAIRN_BLOB_CHUNK_CONTENT_H

#include "blob/chunk/chunk_row.h"
#include "blob/client.h"
#include "blob/digest.h"

#define CONTENT_WRITER_BYTES ((size_t)3 * CHUNK_BYTES_MAX)
#define CONTENT_WINDOW_BYTES ((size_t)1 << 20)

struct extent {
    uint64_t size;
    uint32_t chunk_bytes; /* of each of the blob's chunks but the last; 0: the bytes are in `data` */
    struct blob_id blob;
    struct bytes data;
    struct bytes note; /* the protocol's own, such as a part's checksum */
};

void extent_put(struct buf *list, const struct extent *e);
/* Takes the first extent off *list. False at the end, or where the bytes are no extent. */
bool extent_next(struct bytes *list, struct extent *out);

struct content_writer;

struct content_writer *content_writer_new(struct blob_client *c, struct layout layout);
/* Before the first write: computes this digest of the content too. MD5 always is. */
void content_want_digest(struct content_writer *w, enum digest_kind kind);
enum status content_write(struct content_writer *w, struct bytes data);
enum status content_sink(void *writer, struct bytes data); /* content_write, as a sink of content_stream */
/* Returns when everything is synced. The extent's data is the writer's. */
enum status content_finish(struct content_writer *w, struct extent *out);
struct digest_value content_digest(const struct content_writer *w, enum digest_kind kind); /* after content_finish */
/* `adopted` false: the blob is given to the collector at once, unless a transaction has adopted it after all. NULL is fine. */
void content_writer_free(struct content_writer *w, bool adopted);

/* Gives a range of the content to `sink`, piece by piece, and stops at the sink's first error. */
enum status content_stream(struct blob_client *c, struct bytes extents, uint64_t offset, uint64_t length,
                           enum status (*sink)(void *ctx, struct bytes data), void *ctx);

/* A run of the content whose chunks are placed together. Bytes that are in the manifest have no nodes. */
struct content_block {
    uint64_t offset, length;
    size_t node_count;
    uint64_t nodes[LAYOUT_SLOTS_MAX];
};
enum status content_blocks(struct blob_client *c, struct bytes extents, uint64_t offset, uint64_t length,
                           void (*each)(void *ctx, const struct content_block *block), void *ctx);

/* Within a transaction: it makes a row refer to these new blobs, or removes the only reference to these. Those of a file may have
 * others: see owners.h. */
enum status content_adopt(struct blob_client *c, struct bytes extents);
enum status content_release(struct blob_client *c, struct bytes extents);
/* Within a transaction: has these blobs brought to another layout in the background. */
enum status content_convert(struct blob_client *c, struct bytes extents, struct layout wanted);

#endif
