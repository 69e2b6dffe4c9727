/* rows_internal.h - what the files of the row cache share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_STORE_ROWS_INTERNAL_H
#define CAIRN_STORE_ROWS_INTERNAL_H

#include <stdatomic.h>

#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "env/latch.h"
#include "store/read_pool.h"
#include "store/rows/prefix_counts.h"
#include "store/rows/range_cache.h"
#include "store/rows/row_index.h"
#include "store/rows/rows.h"
#include "store/rows/tails.h"
#include "store/rows/whole_slots.h"

enum {
    NOT_READY_SLOTS = 1024,
    INDEX_COST = 24, /* counted for a row's share of the index */
    CACHE_LINE = 64,
    AHEAD = 4,        /* rows fetched into the cache while others are copied */
    SWEEPS_MAX = 100, /* under way; fewer than half of the eras that can be told apart */
    PRELOADS_MAX = 64,
    AHEAD_RUNS_MAX = 64,
    SCANNED_SHARE = 4, /* scanned ranges take at most one such part of the memory */
};

#define STEP_REST_NS NS_PER_MS         /* between two steps of a sweep, of preloading, or of ageing */
#define FETCH_JOB_NS (400 * NS_PER_US) /* what one job of fetches should take, so that reads from a slow disk overlap */

enum row_kind {
    ROW_VALUE,
    ROW_ABSENT,
    ROW_FAILED,  /* the fetch failed with row.status */
    ROW_UNKNOWN, /* being fetched: the value is a pointer to the fetch */
};

struct row {
    uint32_t hash;
    uint32_t key_n, value_n, value_cap;
    uint32_t dirty_at;       /* its place in rows.dirty, until that is sorted */
    _Atomic bool referenced; /* the only field that changes while other shards read the row */
    uint8_t status : 7;
    bool was_read : 1; /* see rows_pass_on. Other shards look at neither of these two */
    uint8_t era;       /* when it came, or was last found to be in no sweep */
    uint8_t kind : 2;
    bool dirty : 1;
    bool cut : 1;     /* the value is the front of a longer one */
    bool cold : 1;    /* cut before others */
    bool brief : 1;   /* it is dirty, lies in rows.brief, and leaves once the engine has it */
    bool stacked : 1; /* its hash is in rows.cold */
    bool is_new : 1;  /* while it is dirty: the engine is known to have no such row */
    uint8_t bytes[];  /* the key, then the value */
};

struct range {
    struct buf lo, hi;
};

/* Rows of [lo, hi) of an earlier era are not there any more. */
struct sweep {
    struct buf lo, hi;
    uint8_t era;
    uint8_t passes; /* of the hand, before it has seen all */
};

struct dirty {
    uint64_t first; /* what the key begins with: mostly enough to tell two apart, without a look at the rows */
    struct row *row;
    uint32_t spill_at, spill_n; /* the value, if the row is cut */
};

/* One read of the engine. While it is in a job, the worker writes `value` and `status`, and the loop `row` and `sets`. */
struct fetch {
    struct buf key, hi; /* of a range, its bounds */
    bool is_range, reverse;
    uint64_t bytes_max;
    uint32_t rows_max; /* of a run; else 0 */
    bool is_long_run;  /* the worker has stopped before its end */
    struct buf value;
    enum status status;
    struct row *row; /* its placeholder; NULL: overtaken by a newer state of the row */
    struct buf sets; /* struct fetch_set *, which wait for it */
};

struct fetcher {
    struct read_pool *pool;
    struct {
        struct list sets;    /* that have names to ask for */
        unsigned jobs, keys; /* under way */
    } lanes[FETCH_LANES];
    struct list finished, unowned; /* sets */
    unsigned unowned_count;
    uint64_t named;  /* by all sets */
    struct map pins; /* the hash of a key → how often it is pinned */
    uint64_t pinned_bytes;
    uint64_t key_ns; /* what the read of a key has taken lately */
};

struct read_ahead {
    bool counts_misses;
    struct buf from; /* the first miss of the last read; empty: it had none */
    int64_t credit, idle_credit;
    uint64_t writes;                   /* of rows, which the credit has not paid for yet */
    struct range runs[AHEAD_RUNS_MAX]; /* what is left of each */
    size_t run_count, next_run;
    bool is_fetching, has_fetched; /* the latter: the last step has ended in a fetch */
    struct env_timer timer;
    uint64_t uses;        /* of the store, when the timer was started */
    bool worker_has_read; /* since then */
};

struct rows {
    struct env_loop *loop;
    struct engine *e;
    uint64_t seed;
    uint64_t bytes_max, dirty_bytes_max;
    uint64_t indexed_bytes; /* the most that rows_set_limits has found since the index was last shrunk */
    uint32_t shrink_hash;   /* the next segment of the index that is shrunk */

    /* rows_shared.c. The index is constant, so that every change has to go through index_to_change. */
    struct latch *latch; /* NULL: no other shard reads */
    struct rows_reader *readers;
    const struct row_index *index;
    struct row_index index_memory;
    struct prefix_counts prefixes; /* of its rows */
    struct row_index brief;

    struct range_cache *scanned;
    _Atomic bool has_read_ahead;            /* until then it is not worth looking there for a single row */
    struct env_timer ageing;                /* of `scanned` */
    bool ageing_goes_on, wants_idle_ranges; /* the latter: single rows need their memory */
    uint64_t absent;                        /* of its rows */
    struct buf cold; /* a stack of hashes, u32 each: of rows that were cold and whole when they were flushed */
    uint32_t clock_hash, clock_slot; /* the hand of CLOCK: a segment of the index, and a slot of it */

    struct range *ranges; /* deletions to be flushed */
    size_t ranges_n, ranges_cap;
    struct sweep sweeps[SWEEPS_MAX]; /* by rising era */
    size_t sweeps_n;
    uint32_t hand; /* the next segment that is swept */
    uint8_t era;
    struct engine_batch *batch;
    bool refused; /* the engine said ST_BUSY last time */
    bool
        in_flush; /* before_flush runs: room is made right after, from the rows just flushed, which are still in the caches */
    void (*before_flush)(void *ctx);
    void *before_flush_ctx;
    void (*written)(void *ctx, struct bytes key, struct bytes value); /* rows that begin with … */
    void *written_ctx;
    uint8_t watched[2][4]; /* … what lies between these */

    /* The dirty rows, for scans and for the engine: sorted up to dirty_sorted, then in the order in which they came. */
    struct dirty *dirty;
    size_t dirty_n, dirty_cap, dirty_sorted;
    struct buf past; /* of rows_write_past: key lp, is deleted u8, value lp. Older than any dirty row of the same key */
    struct buf spill; /* counted in bytes and dirty_bytes until the flush, also what was overwritten since */

    struct cold_key {
        uint32_t hash, skips_left;
    } not_ready[NOT_READY_SLOTS]; /* keys that the engine could not read just now */
    unsigned page_reads;          /* since `task` last ran */
    unsigned page_misses;         /* see rows_read_mode */
    unsigned users;               /* the owner, the queued task, sets and jobs: the last one frees this struct */
    struct fetcher fetcher;
    struct env_task task;   /* runs the fetcher; moves the hand in a hurry */
    struct env_timer sweep; /* moves it otherwise */
    bool task_queued, closed;
    bool fetches_for_absent; /* a fetch of rows_expect_absent is under way */
    struct {
        struct range ranges[PRELOADS_MAX]; /* what is left of each; the last one is under way */
        size_t count;
        struct env_timer timer;
        bool fetching, fetched; /* fetched: the last step was a fetch */
    } preload;
    struct {
        bool worker_repeats;
        unsigned not_ready, skipped; /* in a row */
    } cold_scans;
    struct range failed_range; /* of the last fetch that failed … */
    enum status failed_status; /* … and how; ST_OK: none */
    struct buf uncached;       /* the value that rows_get has last lent without caching it */
    struct read_ahead ahead;
    struct rows_stats stats;
    struct tails tails;
    struct whole_slots whole_slots;
};

static inline struct row_index *index_to_change(struct rows *r)
{
    latch_close(r->latch);
    return &r->index_memory;
}

static inline bool rows_has_read_ahead(const struct rows *r)
{
    return atomic_load_explicit(&r->has_read_ahead, memory_order_relaxed);
}

static inline bool is_referenced(const struct row *w)
{
    return atomic_load_explicit(&w->referenced, memory_order_relaxed);
}

/* A needless store would take the row's cache line from the shards that read it. */
static inline void set_referenced(struct row *w, bool referenced)
{
    if (is_referenced(w) != referenced) atomic_store_explicit(&w->referenced, referenced, memory_order_relaxed);
}

static inline struct bytes key_of(const struct row *w) { return bytes_of(w->bytes, w->key_n); }
static inline struct bytes value_of(const struct row *w) { return bytes_of(w->bytes + w->key_n, w->value_n); }
static inline uint64_t cost(const struct row *w) { return sizeof *w + INDEX_COST + w->key_n + w->value_cap; }
static inline struct fetch *fetch_of(const struct row *w)
{
    struct fetch *f;
    ASSERT(w->kind == ROW_UNKNOWN);
    memcpy(&f, value_of(w).p, sizeof(struct fetch *));
    return f;
}

static inline uint32_t hash_of(const struct rows *r, struct bytes key) { return (uint32_t)hash64(key, r->seed); }

static inline bool in_range(struct bytes key, struct bytes lo, struct bytes hi)
{
    return bytes_compare(key, lo) >= 0 && (hi.n == 0 || bytes_compare(key, hi) < 0);
}

/* Its head, its key and the front of its value. */
static inline void prefetch_row(const struct row *w)
{
    if (w == NULL) return;
    __builtin_prefetch(w);
    __builtin_prefetch((const char *)w + CACHE_LINE);
}

/* What prefetch_row leaves out, up to where the processor sees by itself that a long value is being copied. */
static inline void prefetch_rest(const struct row *w)
{
    size_t end = w->cut ? 0 : MIN(sizeof *w + w->key_n + w->value_n, 7 * CACHE_LINE) + CACHE_LINE;
    for (size_t at = 2 * CACHE_LINE; at < end; at += CACHE_LINE) __builtin_prefetch((const char *)w + at);
}

static inline struct bytes dirty_value(const struct rows *r, const struct dirty *d)
{
    return d->row->cut ? bytes_of(r->spill.p + d->spill_at, d->spill_n) : value_of(d->row);
}

/* Whether the table has every row of a range with this key, so that the key does not exist unless it is there. */
static inline bool rows_has_all_around(const struct rows *r, struct bytes key)
{
    return tails_cover(&r->tails, key) || whole_slots_cover(&r->whole_slots, key);
}

/* The row leaves the table, or reaches the engine without passing through it. */
static inline void rows_note_uncached(struct rows *r, struct bytes key)
{
    tails_forget_row(&r->tails, key);
    whole_slots_forget_row(&r->whole_slots, key);
}

/* rows.c. Any of these may move or evict clean rows, except for the first four. */
bool rows_is_swept(const struct rows *r, const struct row *w);
const struct range *rows_deleted_range(const struct rows *r, struct bytes key);
size_t rows_dirty_below(const struct rows *r, struct bytes key);
enum engine_read rows_read_mode(const struct rows *r); /* for the loop's next read of the engine */
struct row *rows_find(struct rows *r, struct bytes key, uint32_t hash);
void rows_make_room(struct rows *r, uint64_t more);
void rows_take_in_past(struct rows *r); /* before anything is read */
void rows_mark_flushed(struct rows *r); /* the engine has all that was dirty */
void rows_add_cold(struct rows *r, struct bytes key,
                   struct bytes value);                 /* as just read, unless the cache knows better */
void rows_begin_fetch(struct rows *r, struct fetch *f); /* of a key that is not cached, or is cut and clean */
const struct row *rows_end_fetch(struct rows *r, struct fetch *f); /* NULL: it was overtaken */

void rows_count_page_reads(struct rows *r, unsigned reads, enum status st);
void rows_queue_task(struct rows *r);
void rows_leave(struct rows *r); /* see rows.users */

/* rows_absent.c */
void rows_note_absent(struct rows *r, struct bytes key); /* the engine has answered so */

/* fetch_set.c */
void fetcher_init(struct fetcher *f, struct read_pool *pool);
void fetcher_run(struct rows *r);
void fetcher_close(struct fetcher *f);

/* read_ahead.c */
void read_ahead_note_miss(struct rows *r, struct bytes key, bool is_scan);
void read_ahead_on_timer(struct env_timer *timer);
void read_ahead_end_runs(struct rows *r, struct bytes lo, struct bytes hi);

/* rows_scan.c, rows_preload.c */
/* As rows_scan of a range that is not empty, but the failure of a fetch is left for the scan that waits for it. */
enum status rows_scan_range(struct rows *r, struct key_range range, bool reverse,
                            bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx);
void rows_on_ageing(struct env_timer *timer);
void rows_drop_idle_ranges_soon(struct rows *r);
void rows_on_preload(struct env_timer *timer);
void rows_end_preloads(struct rows *r, struct bytes lo, struct bytes hi);

#endif
