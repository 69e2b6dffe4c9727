/* engine_internal.h - what the two engines have in common: the table of functions, and how a batch lies in memory.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_STORE_ENGINE_INTERNAL_H
#define CAIRN_STORE_ENGINE_INTERNAL_H

#include <pthread.h>
#include <stdatomic.h>

#include "store/engine/engine_shrink.h"
#include "store/engine/gaps.h"
#include "store/engine/ingest_parts.h"

struct inner_snapshot; /* an implementation's */

const struct inner_snapshot *engine_snapshot_inner(const struct engine_snapshot *s);

struct engine_ops {
    void (*close)(struct engine *);
    enum status (*get)(struct engine *, struct bytes, enum engine_read, struct engine_value *, struct error *);
    enum status (*get_at)(struct engine *, const struct inner_snapshot *, struct bytes, enum engine_read,
                          struct engine_value *, struct error *);
    enum status (*get_durable)(struct engine *, struct bytes, struct engine_value *, struct error *);
    void (*value_release)(struct engine_value *);
    struct engine_iter *(*iter_new)(struct engine *, const struct inner_snapshot *, struct bytes, struct bytes,
                                    enum engine_read);
    void (*iter_first)(struct engine_iter *);
    void (*iter_last)(struct engine_iter *);
    void (*iter_seek)(struct engine_iter *, struct bytes);
    void (*iter_seek_prev)(struct engine_iter *, struct bytes);
    void (*iter_next)(struct engine_iter *);
    void (*iter_prev)(struct engine_iter *);
    bool (*iter_valid)(const struct engine_iter *);
    enum status (*iter_status)(const struct engine_iter *, struct error *);
    struct bytes (*iter_key)(const struct engine_iter *);
    struct bytes (*iter_value)(const struct engine_iter *);
    void (*iter_free)(struct engine_iter *);
    struct inner_snapshot *(*snapshot_take)(struct engine *);
    void (*snapshot_release)(struct engine *, struct inner_snapshot *);
    enum status (*write)(struct engine *, struct engine_batch *, struct error *);
    uint64_t (*unflushed_bytes)(const struct engine *);
    enum status (*flush)(struct engine *, struct error *);
    enum status (*drop_ranges)(struct engine *, const struct engine_range *, size_t, struct error *);
    enum status (*checkpoint)(struct engine *, const char *, struct error *);
    enum status (*verify)(struct engine *, struct error *); /* NULL: by reading all rows */
    enum status (*compact)(struct engine *, const struct engine_compaction *, struct error *);
    /* NULL: by `compact` */
    enum status (*shrink)(struct engine *, const struct engine_compaction *, enum engine_shrinking, uint64_t *,
                          struct error *);
    void (*hold_compactions)(struct engine *, bool);
    void (*allow_parallel_compactions)(struct engine *, bool); /* may be NULL */
    uint64_t (*range_bytes)(struct engine *, struct bytes, struct bytes);
    enum status (*ingest_new)(struct engine *, struct engine_ingest **, struct error *);
    enum status (*ingest_add)(struct engine_ingest *, struct bytes, struct bytes, struct error *);
    enum status (*ingest_clear)(struct engine_ingest *, struct bytes, struct bytes, struct error *);
    /* NULL: by an iterator */
    enum status (*ingest_scan)(struct engine_ingest *, const struct engine_sharing *, struct engine_range,
                               bool (*)(void *, struct bytes, struct bytes), void *, struct error *);
    enum status (*ingest_begin_part)(struct engine_ingest *, const struct ingest_part *, struct error *); /* or NULL */
    enum status (*ingest_finish)(struct engine_ingest *, struct error *);
    void (*ingest_abort)(struct engine_ingest *);
    void (*stats)(struct engine *, struct engine_stats *);
};

/* engine_iter.c: ranges that are known to hold no row. */
#define GAP_CANDIDATES 8u
struct gap_candidate {
    struct buf lo, hi;
    uint64_t version; /* puts have shortened it since */
};
struct known_gaps {
    pthread_mutex_t lock; /* of all that follows */
    struct gaps gaps;
    struct gap_candidate candidates[GAP_CANDIDATES];
    size_t candidate_count, replaced;
    uint64_t version; /* rises when a change begins and when it ends */
    bool writing;
    unsigned ingests;
};
struct view_gaps {
    struct gap_list *list; /* NULL: none */
    uint64_t version;      /* the view has every change that had ended by then */
};
void known_gaps_init(struct known_gaps *k);
void known_gaps_deinit(struct known_gaps *k);
void known_gaps_write_begin(struct known_gaps *k);
void known_gaps_write_end(struct known_gaps *k, const struct engine_batch *written);  /* NULL: nothing was */
void known_gaps_ingest_begin(struct known_gaps *k, struct bytes lo, struct bytes hi); /* its rows lie in [lo, hi) */
void known_gaps_ingest_end(struct known_gaps *k);

/* Every implementation's object begins with its header. */
struct engine {
    const struct engine_ops *ops;
    struct env *env;
    _Atomic(char *) damage; /* engine_damage; engine.c writes it, as it does the owners below */
    struct known_gaps known;
    bool refuses_writes;
    atomic_uint strict_snapshots;     /* open, and not loose */
    atomic_uint table_snapshots[256]; /* of engine_snapshot_take_of, by the lowest byte of the table's id */
};
bool engine_must_hide(struct engine *e, struct bytes first,
                      struct bytes last); /* a run of these keys, from an open snapshot */
struct engine_iter {
    const struct engine_ops *ops;
    struct engine *owner;
    struct bytes lo, hi; /* the implementation sets these, … */
    uint64_t wasted; /* … and this at each measured move: about how many dead rows it passed; 0 if they were few */
    unsigned measured_moves; /* left */
    unsigned blocks_read;    /* from the kernel's page cache */
    struct view_gaps view;
    struct buf from; /* where the last measured move began */
};
struct engine_ingest {
    bool unflushed; /* engine_ingest_finish_unflushed */
    const struct engine_ops *ops;
    struct engine *owner;
    struct buf first, end; /* of the rows added */
};

/* A batch is its operations in order:
 *   offset  size  meaning
 *        0     1  enum engine_op_kind
 *        1     4  length of a
 *        5     4  length of b
 *        9     …  a: the key, or the low end of a range; b: the value, nothing, or the high end */
enum engine_op_kind { ENGINE_OP_PUT = 1, ENGINE_OP_DELETE = 2, ENGINE_OP_DELETE_RANGE = 3 };

struct engine_batch {
    struct buf ops;
    size_t count;
};

struct engine_op {
    enum engine_op_kind kind;
    struct bytes a, b;
};

void engine_op_encode(struct buf *out, enum engine_op_kind kind, struct bytes a, struct bytes b);
/* False at the end, or (r->failed) when the bytes are not operations. */
bool engine_op_next(struct reader *r, struct engine_op *out);

/* dir exists and its name is durable. */
enum status rocks_open(struct env *env, const char *dir, const struct engine_options *options, struct engine **out,
                       struct error *err);
enum status twin_open(struct env *env, const char *dir, const struct engine_options *options, struct engine **out,
                      struct error *err);

#endif
