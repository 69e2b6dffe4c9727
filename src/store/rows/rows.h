/* rows.h - the bounded table of a store's newest rows, in front of the engine.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    serves reads and apply from memory; writes go into it and reach the engine in batches (rows_flush).
 *             It remembers absent rows too, so that a new key costs no engine read, and ranges that were scanned (range_cache.h).
 *             Of absent rows it keeps not many more than it has others.
 * Bound:      limits on bytes; clean rows are cut to their front, then evicted, by CLOCK, those put as cold first; dirty
 *             ones stay until flushed. rows_full says that apply has to pause because the engine refuses writes.
 * Order:      a batch holds whole entries only: the caller puts all rows of an entry, applied row included, between two
 *             calls of rows_flush. Nothing else writes to the engine: rows_scan merges what is dirty, and never
 *             flushes, as it may be called in the middle of an entry.
 * Cost:       a get or put is a look-up in a hash table that grows by one segment at a time and evicts a bounded number
 *             of rows at a time, so none is long. rows_delete_range and rows_forget look at every dirty row; the clean ones of the range
 *             are not found any more, and give back their memory by and by (a pass over a million rows takes some seconds).
 * Errors:     what a fetch meets (ST_CORRUPT, ST_IO) is what the next rows_get of the key, or rows_scan of the range,
 *             returns.
 * Threading:  the store's shard. Other shards read through rows_shared.h. */
#ifndef CAIRN_STORE_ROWS_H
#define CAIRN_STORE_ROWS_H

#include "store/engine/engine.h"

struct rows;
struct read_pool;

#define ROWS_FETCHES_MAX     8192 /* calls of rows_fetch and rows_fetch_range whose done has not run */
/* Misses in one loop iteration that may read from the kernel's page cache (ENGINE_PAGE_CACHE). Later ones need a fetch. */
#define ROWS_PAGE_READS_MAX  256
#define ROWS_PAGE_MISSES_MAX 8 /* of those that fail, before workers have to finish a batch of fetches */
/* What stays of a value that was cut to save memory; one of ROWS_WHOLE_BYTES or less is never cut. */
#define ROWS_FRONT_BYTES     24
#define ROWS_WHOLE_BYTES     96

/* The engine must stay open until the pool has given back the last fetch. */
struct rows *rows_new(struct env_loop *loop, struct engine *e, struct read_pool *pool, uint64_t bytes_max,
                      uint64_t dirty_bytes_max);
/* What is dirty is forgotten. No done runs any more. Some memory goes only when the fetches are back, and all sets are
 * freed. NULL is fine. */
void rows_free(struct rows *r);

/* before_flush runs before each engine batch is made, so that the owner can put the rows that have to be in the same
 * batch as what it wrote: the applied row. It may call rows_put and rows_delete only. */
void rows_set_before_flush(struct rows *r, void (*before_flush)(void *ctx), void *ctx);

/* written runs within each call that writes a row of that table, or removes one (value.p NULL), or changes what may be many
 * (key.n 0). It may not call r. */
void rows_watch(struct rows *r, uint32_t table, void (*written)(void *ctx, struct bytes key, struct bytes value),
                void *ctx);

/* ST_OK (borrowed until the next call on r), ST_NOT_FOUND, ST_NOT_READY (then fetch), ST_CORRUPT, ST_IO. */
enum status rows_get(struct rows *r, struct bytes key, struct bytes *out);
/* As rows_get, but a value of more than ROWS_WHOLE_BYTES may be cut to its first ROWS_FRONT_BYTES. Where memory is short, a row is cut before it is
 * evicted: a write that needs to know only what is there costs no engine read then. */
enum status rows_get_front(struct rows *r, struct bytes key, struct bytes *out);
void rows_put(struct rows *r, struct bytes key, struct bytes value);
/* As rows_put, for a row that is not expected to be read soon (a follower's): it is among the first to be cut. */
void rows_put_cold(struct rows *r, struct bytes key, struct bytes value);
/* As rows_put, for a row that is hardly ever read through r: it takes memory only until the engine has it. */
void rows_put_brief(struct rows *r, struct bytes key, struct bytes value);
void rows_delete(struct rows *r, struct bytes key);
/* [lo, hi), in order with the puts and deletes around it; also forgets rows held in memory. */
void rows_delete_range(struct rows *r, struct bytes lo, struct bytes hi);
bool rows_may_delete(const struct rows *r, size_t ranges); /* false: so many more would hold up the loop now */

/* For speed alone: rows_warm has the processor load the rows of several keys at once, which takes about as long as one
 * look-up. A hint stands for a key for as long as r lives. */
uint32_t rows_hint(const struct rows *r, struct bytes key);
void rows_warm(const struct rows *r, const uint32_t *hints, size_t count);
/* Only about time. If the keys ascend and the engine has no row from the first to the last, notes each as absent. */
#define ROWS_EXPECTED_MAX 128
void rows_expect_absent(struct rows *r, const struct bytes *keys, size_t count);

/* Writes rows to the engine at once, past the table: large ones that nobody sees before a row that is put later names them,
 * and which are written again if that did not become durable. No other call on r between begin and end. A row of the key
 * that is in the table may not be dirty, and leaves it. ST_BUSY: refused, nothing was written. */
void rows_through_begin(struct rows *r);
void rows_through_put(struct rows *r, struct bytes key, struct bytes value);
enum status rows_through_end(struct rows *r, struct error *err);

/* Writes a row (value NULL: deletes it) with the next batch, without keeping it in the table: for many rows that are not
 * expected to be read soon. Call rows_flush right after the entry. If that is refused, or anything is read first, they become
 * dirty rows like others. Between two flushes, a key may be written in this way only once. */
void rows_write_past(struct rows *r, struct bytes key, const struct bytes *value);

/* A fetch_set of one row, which is freed after done. That runs on the loop, always later, once. Fetches of one key share a
 * read. A row that was put, deleted or forgotten meanwhile stays so. ST_OK, or ST_OVERLOADED at once (done does not
 * run). */
enum status rows_fetch(struct rows *r, struct bytes key, void (*done)(void *ctx), void *ctx);
/* Reads the rows of [lo, hi) on a worker so that the engine has their blocks in memory; at most bytes_max of them. */
enum status rows_fetch_range(struct rows *r, struct bytes lo, struct bytes hi, uint64_t bytes_max,
                             void (*done)(void *ctx), void *ctx);
/* Brings the small rows of [lo, hi) into the table by and by, as cold ones, while it is less than three quarters full: for rows that came
 * past it and will be asked for. Only a hint: it ends when part of the range is deleted or forgotten, or when too many wait. */
void rows_preload(struct rows *r, struct bytes lo, struct bytes hi);

/* A worker has finished a read, so the loop may try the page cache once more: see ROWS_PAGE_MISSES_MAX. */
void rows_worker_has_read(struct rows *r);

/* Scans [lo, hi) (dirty rows included; an empty hi: to the end), calls each(ctx, key, value) until it returns false;
 * each must not call r. ST_NOT_READY when blocks are not in memory: some calls may have been made. `reverse` goes from
 * hi down. */
enum status rows_scan(struct rows *r, struct bytes lo, struct bytes hi, bool reverse,
                      bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx);
/* For a caller that has a worker repeat a scan which is not ready. While this is set and the disk is evidently cold, most scans that
 * miss the cached ranges are not ready at once: building an iterator in vain costs a third of what the worker then spends. */
void rows_set_worker_repeats_scans(struct rows *r, bool repeats);
#define ROWS_COLD_SCANS \
    8 /* after so many in a row were not ready, the engine is asked for only one of so many, until one is */

/* Writes the dirty rows to the engine. ST_BUSY: refused, they stay dirty; call again later. */
enum status rows_flush(struct rows *r, struct error *err);
bool rows_dirty(const struct rows *r);
bool rows_full(const struct rows *r);
/* Forgets clean rows of [lo, hi) after the engine was changed below (ingest, drop). No dirty ones may be there. */
void rows_forget(struct rows *r, struct bytes lo, struct bytes hi);

/* Moves toward new limits by a bounded amount of work, and may evict any clean row. True: call it again soon. */
bool rows_set_limits(struct rows *r, uint64_t bytes_max, uint64_t dirty_bytes_max);
uint64_t rows_needed_bytes(const struct rows *r); /* the lowest limit at which it would keep all that it has */

struct rows_stats {
    uint64_t bytes, dirty_bytes, count, dirty; /* bytes with all overhead; count with absent rows; dirty: of these */
    uint64_t hits, misses, fetches, cuts, evictions;
    uint64_t scan_hits, scan_misses; /* a miss builds an iterator of the engine */
};
void rows_stats(const struct rows *r, struct rows_stats *out);

#endif
