/* fragment_store.h - the fragments that this node holds, in the volume files under DIR/volumes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    an index in memory, rebuilt from the records' headers at first use, over append-only files. Puts that wait at
 *             the same time share one sync. Dropping a fragment only takes it out of the index: compaction frees its space,
 *             and what a restart brings back is dropped again by the keeper's sweep.
 * Errors:     ST_DISK_FULL: the put would eat into the reserve; ST_CORRUPT; ST_IO; ST_NOT_FOUND.
 * Threading:  fibers of shard 0. Calls that return a status may block. */
#ifndef CAIRN_BLOB_CHUNK_FRAGMENT_STORE_H
#define CAIRN_BLOB_CHUNK_FRAGMENT_STORE_H

#include "blob/chunk/volume.h"
#include "blob/service.h"

struct fragment_store;

struct fragment_store *fragment_store_new(struct env *env, const char *node_dir, const struct blob_limits *limits);
void fragment_store_free(struct fragment_store *s); /* NULL is fine */
/* Builds the index, unless that is done. The calls that do not block need it. */
enum status fragment_store_load(struct fragment_store *s, struct error *err);

/* Returns once the fragment is synced. `cached`: it is likely to be read soon, so even a large one stays in the page cache. */
enum status fragment_store_put(struct fragment_store *s, uint64_t fragment, struct chunk_id chunk, struct bytes data,
                               bool cached, struct error *err);
/* A failure marks the fragment as damaged. It is kept, since its other blocks may be the last good ones. */
enum status fragment_store_read(struct fragment_store *s, uint64_t fragment, uint32_t offset, uint32_t size,
                                struct buf *out, struct error *err);
/* Reads all of it, and marks it as damaged or as good. */
enum status fragment_store_verify(struct fragment_store *s, uint64_t fragment, struct error *err);
bool fragment_store_is_good(const struct fragment_store *s, uint64_t fragment);
void fragment_store_drop(struct fragment_store *s, uint64_t fragment);

/* The records of the first volume whose number is at least *number, which moves past it. False: there is none.
 * The caller frees *out. */
bool fragment_store_next_volume(const struct fragment_store *s, uint64_t *number, struct volume_record **out,
                                size_t *out_count);

/* Links each volume that holds a fragment of an attachment into DIR/volumes, unless it is there. It takes no more records then. */
enum status fragment_store_link_attached(struct fragment_store *s, const char *dir, size_t *out_count,
                                         struct error *err);

/* Whether fragment_store_compact has found the disk too full for a fragment in the last minute. */
bool fragment_store_is_pressed(const struct fragment_store *s);
/* Removes one volume that is at least half unused, or an eighth if the store is pressed, after moving the rest of it.
 * ST_NOT_FOUND: there is none. */
enum status fragment_store_compact(struct fragment_store *s, uint64_t *out_copied_bytes, struct error *err);

struct fragment_store_stats {
    uint64_t fragments, fragment_bytes, volume_bytes;
    uint64_t damaged; /* found since the node started */
};
void fragment_store_stats(const struct fragment_store *s, struct fragment_store_stats *out);
bool fragment_store_is_empty(const struct fragment_store *s); /* false until it is loaded */

#endif
