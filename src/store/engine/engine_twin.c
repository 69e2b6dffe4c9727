/* engine_twin.c - the engine in memory, for the simulator: as RocksDB, but quick, and the same in every run.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rows have versions with the number of the batch that wrote them, as many as open snapshots, iterators and the last
 * flush can see. What was written since the last flush is also kept as a list of operations; a flush appends that to
 * the file, and so a crash goes back to a flush, between two batches. Its troubles, drawn from options.seed: it refuses
 * writes for a while, flushes by itself, writes its file anew, answers that rows are not in memory, and its file drops
 * take some of the rows only, at once and for every reader. Values are kept packed (twin_pack.h), in memory and on disk.
 *
 * There is one thread, but a simulated worker gives way to others within each file operation. So whoever uses the file
 * holds `file_used`, and whatever is done with the rows is done between two file operations. Calls from the loop write
 * no file: a flush that is to begin there freezes what there is to flush, and the next call from a worker writes it. */
#include <stdio.h>

#include "base/hash.h"
#include "base/list.h"
#include "base/mem.h"
#include "store/engine/engine_internal.h"
#include "store/engine/ordered.h"
#include "store/engine/twin_cache.h"
#include "store/engine/twin_file.h"
#include "store/engine/twin_pack.h"

enum {
    COLD_SLOTS = 4096,    /* keys share these by hash, as rows share a block */
    COLD_ONE_IN = 8,      /* slots that an epoch begins cold … */
    EPOCH_ONE_IN = 500,   /* … and writes that begin one */
    BUSY_ONE_IN = 150,    /* writes that begin to be refused … */
    BUSY_WRITES_MAX = 20, /* … as are some after them */
    FREEZE_ONE_IN = 100,  /* writes */
    THAW_ONE_IN = 3,      /* calls of workers that find something frozen */
    REWRITE_ONE_IN = 40,  /* flushes, of a small file */
    ROTTEN_ONE_IN = 16,   /* keys that are in the bad block, if there is one … */
    COMPACT_ONE_IN = 200, /* … and writes at which a compaction has met it */
    BUFFERS_MAX = 3,
    TAKE_TRIES_MAX = 1000000, /* syncs: longer than a stall of the disk, which may end for the others first */
    REWRITE_BYTES = 64 << 10,
    REWRITE_SHARE = 1 << 10, /* bytes that rewrites by chance cost a flush, on average and at most */
};

struct version {
    struct version *older;
    uint64_t seq; /* of the batch that wrote it */
    uint32_t n;
    uint32_t size;    /* unpacked */
    uint32_t readers; /* who were lent the value */
    bool deleted;
    uint8_t value[];
};

struct inner_snapshot {
    struct link link;
    uint64_t seq;
};

struct twin {
    struct engine base;
    struct ordered rows; /* value: the newest struct version */
    struct list snapshots;
    uint64_t iterators; /* made so far */
    uint64_t seq, flushed_seq;
    uint64_t unswept;                   /* versions written since all rows were pruned */
    struct buf delta;                   /* operations not yet flushed, after … */
    struct buf frozen;                  /* … those up to frozen_seq, whose flush is due … */
    uint64_t frozen_seq;                /* … (UINT64_MAX: none) … */
    uint64_t flushing_seq;              /* … and those up to here, being written (UINT64_MAX: none) */
    uint64_t delta_bytes, frozen_bytes; /* as they were written: not packed */
    struct buf packed;                  /* scratch */
    struct twin_file file;
    char *dir;
    bool file_used;
    bool gate; /* an ingest: no writes */
    uint64_t write_buffer_bytes, flushes;
    struct error broken; /* the disk failed: no write any more */
    bool troubled;
    bool rotten; /* engine_twin_rot */
    bool behind; /* engine_twin_set_behind */
    bool held;   /* its compactions */
    struct rng rng;
    uint64_t seed;
    unsigned busy_left;
    uint32_t epoch, warm[COLD_SLOTS]; /* the epoch in which a slot was last read from disk */
    struct twin_cache *cache;         /* NULL: reads take no time to speak of */
};

struct twin_iter {
    struct engine_iter base;
    struct twin *t;
    struct inner_snapshot snapshot; /* keeps the versions that it sees */
    enum engine_read mode;
    enum status status;
    bool valid;
    struct ordered_place place;
    uint64_t changes; /* of rows when place was found */
    struct buf lo, hi, key;
    struct version *value; /* of the row stood on */
    uint64_t block;        /* with twin.cache: the last one that it needed */
    unsigned blocks_ahead; /* … and how many more its last read has brought */
    bool fills_cache;
};

struct twin_ingest {
    struct engine_ingest base;
    struct twin *t;
    struct buf ops, clears, last;
};

/* ---- versions ---- */

/* The row, or a reader, is through with it; the last one of them frees it. */
static void version_leave(struct version *v)
{
    if (v != NULL && v->readers-- == 0) mem_free(v);
}

/* The value of a version that was lent. If it has to be unpacked, the reader gets a version of its own instead. */
static struct bytes version_read(struct version **lent)
{
    struct version *v = *lent;
    if (v->size <= v->n) return bytes_of(v->value, v->size);
    struct version *own = *lent = mem_alloc(sizeof *own + v->size);
    *own = (struct version){.n = v->size, .size = v->size};
    twin_unpack(bytes_of(v->value, v->n), own->value);
    version_leave(v);
    return bytes_of(own->value, own->size);
}

static void encode_put(struct twin *t, struct buf *ops, struct bytes key, struct bytes value)
{
    buf_clear(&t->packed);
    twin_pack(value, &t->packed);
    engine_op_encode(ops, ENGINE_OP_PUT, key, buf_view(&t->packed));
}

static bool seen(const struct twin *t, uint64_t from, uint64_t below)
{
    const uint64_t flushes[] = {t->flushed_seq, t->frozen_seq, t->flushing_seq};
    for (size_t i = 0; i < ARRAY_COUNT(flushes); i++)
        if (flushes[i] >= from && flushes[i] < below) return true;
    for (const struct link *k = list_first(&t->snapshots); k != NULL; k = list_next(&t->snapshots, k)) {
        uint64_t seq = CONTAINER_OF(k, const struct inner_snapshot, link)->seq;
        if (seq >= from && seq < below) return true;
    }
    return false;
}

/* Frees what nobody can see of the row; the row, too, if that is all of it: true, and *next is the place after it. */
static bool prune(struct twin *t, struct ordered_row *row, struct ordered_place *next)
{
    struct version *newest = row->value;
    ordered_set_weight(row, newest != NULL && !newest->deleted ? row->n + newest->size : 0);
    if (newest != NULL && newest->older == NULL && !newest->deleted) return false;
    uint64_t below = newest != NULL ? newest->seq : 0;
    for (struct version **at = newest != NULL ? &newest->older : NULL; at != NULL && *at != NULL;) {
        struct version *v = *at;
        uint64_t from = v->seq;
        if (seen(t, from, below)) {
            at = &v->older;
        } else {
            *at = v->older;
            version_leave(v);
        }
        below = from;
    }
    if (newest != NULL && !(newest->deleted && newest->older == NULL)) return false;
    version_leave(newest);
    *next = ordered_remove(&t->rows, ordered_key(row));
    return true;
}

/* True: the row is gone, and *next is the place after it. */
static bool set(struct twin *t, struct ordered_row *row, struct bytes value, bool deleted, struct ordered_place *next)
{
    struct version *v = mem_alloc(sizeof *v + value.n), *old = row->value;
    if (old != NULL && old->seq == t->seq) { /* twice in one batch */
        v->older = old->older;
        version_leave(old);
    } else {
        v->older = old;
    }
    v->seq = t->seq;
    v->n = (uint32_t)value.n;
    v->size = deleted ? 0 : (uint32_t)twin_unpacked_size(value);
    v->readers = 0;
    v->deleted = deleted;
    if (value.n != 0) memcpy(v->value, value.p, value.n);
    row->value = v;
    t->unswept++;
    return prune(t, row, next);
}

static struct version *visible(const struct ordered_row *row, uint64_t seq)
{
    struct version *v = row->value;
    while (v != NULL && v->seq > seq) v = v->older;
    return v != NULL && !v->deleted ? v : NULL;
}

/* Calls fn for each row of [lo, hi); it may free the row: true, and *next is the place after it. */
static void each_row(struct twin *t, struct bytes lo, struct bytes hi,
                     bool (*fn)(struct twin *t, struct ordered_row *row, struct ordered_place *next))
{
    struct ordered_place place = ordered_seek(&t->rows, lo);
    for (struct ordered_row *row; (row = ordered_at(&t->rows, place)) != NULL;) {
        if (hi.n != 0 && bytes_compare(ordered_key(row), hi) >= 0) break;
        if (!fn(t, row, &place)) ordered_next(&t->rows, &place);
    }
}

static bool set_deleted(struct twin *t, struct ordered_row *row, struct ordered_place *next)
{
    return set(t, row, (struct bytes){0}, true, next);
}

/* Does the operations as batch t->seq. False: these are none. */
static bool apply(struct twin *t, struct bytes ops)
{
    struct reader r = reader_of(ops);
    struct engine_op op;
    struct ordered_place next;
    while (engine_op_next(&r, &op)) {
        struct ordered_row *row;
        switch (op.kind) {
        case ENGINE_OP_PUT: set(t, ordered_insert(&t->rows, op.a), op.b, false, &next); break;
        case ENGINE_OP_DELETE:
            if ((row = ordered_find(&t->rows, op.a)) != NULL) set_deleted(t, row, &next);
            break;
        case ENGINE_OP_DELETE_RANGE: each_row(t, op.a, op.b, set_deleted); break;
        }
    }
    return !r.failed;
}

/* ---- troubles ---- */

static void rot_path(const struct twin *t, char *out, size_t size) { snprintf(out, size, "%s/bad-block", t->dir); }

enum status engine_twin_rot(struct engine *e, struct error *err)
{
    ASSERT(e->env->simulated);
    struct twin *t = (struct twin *)e;
    struct env_file *f = NULL;
    char path[600];
    rot_path(t, path, sizeof path);
    enum status st = env_file_open(e->env, path, ENV_CREATE, &f, err);
    env_file_close(f);
    t->rotten = t->rotten || st == ST_OK;
    return st == ST_OK ? env_dir_sync(e->env, t->dir, err) : st;
}

static bool in_bad_block(const struct twin *t, struct bytes key)
{
    return t->rotten && hash64(key, 0) % ROTTEN_ONE_IN == 0;
}

static bool cold(const struct twin *t, struct bytes key)
{
    if (in_bad_block(t, key)) return true;
    if (!t->troubled) return false;
    uint64_t slot = hash64(key, t->seed) % COLD_SLOTS;
    return t->warm[slot] != t->epoch && hash_u64(t->seed ^ (slot << 32 | t->epoch)) % COLD_ONE_IN == 0;
}

static void warm_up(struct twin *t, struct bytes key)
{
    if (t->troubled) t->warm[hash64(key, t->seed) % COLD_SLOTS] = t->epoch;
}

static bool refuses(struct twin *t)
{
    if (!t->troubled) return false;
    if (t->busy_left == 0 && rng_chance(&t->rng, BUSY_ONE_IN))
        t->busy_left = (unsigned)rng_between(&t->rng, 1, BUSY_WRITES_MAX);
    if (t->busy_left == 0) return false;
    t->busy_left--;
    return true;
}

/* ---- flushing ---- */

static void image(struct twin *t, struct buf *out)
{
    struct ordered_place p = {0};
    for (struct ordered_row *row; (row = ordered_at(&t->rows, p)) != NULL; ordered_next(&t->rows, &p)) {
        const struct version *v = visible(row, t->flushed_seq);
        if (v != NULL) engine_op_encode(out, ENGINE_OP_PUT, ordered_key(row), bytes_of(v->value, v->n));
    }
}

static enum status disk_failed(struct twin *t, enum status st, struct error *err)
{
    if (t->broken.status == ST_OK) {
        if (err != NULL) t->broken = *err;
        t->broken.status = st;
    }
    return st;
}

static enum status check_broken(const struct twin *t, struct error *err)
{
    if (t->broken.status == ST_OK) return ST_OK;
    return error_set(err, t->broken.status, "the disk failed before: %s", t->broken.text);
}

static bool wants_rewrite(const struct twin *t) { return t->file.bytes > 2 * t->file.image_bytes + REWRITE_BYTES; }

/* RocksDB compacts about a tenth of its files at a time, and the twin can only rewrite all. So it leaves out a rewrite that would fail
 * where such a compaction would not. */
static bool only_a_part_fits(const struct twin *t, uint64_t bytes)
{
    enum { COMPACTED_PART = 10, FRAMING_BYTES = 8 << 10 };
    uint64_t free_bytes;
    return env_disk_free(t->base.env, t->dir, &free_bytes, NULL) == ST_OK && free_bytes < bytes + FRAMING_BYTES &&
           free_bytes >= bytes / COMPACTED_PART;
}

static enum status append(struct twin *t, struct bytes ops, struct error *err)
{
    struct error own = {0};
    enum status st = twin_file_append(&t->file, ops, &own);
    if (st ==
        ST_DISK_FULL) { /* there may be room again later: the next record is written over what there is of this one */
        if (err != NULL) *err = own;
        return st;
    }
    /* A compaction takes time, in which the store may hold it. So one does not come in the same instant as many new rows. */
    bool is_large = ops.n > REWRITE_BYTES + t->file.bytes / 4;
    if (st == ST_OK && !t->held && !is_large &&
        (wants_rewrite(t) ||
         (t->troubled && rng_chance(&t->rng, REWRITE_ONE_IN + t->file.image_bytes / REWRITE_SHARE)))) {
        /* The image is of the flush before; what was just appended comes after it again. */
        struct buf b = {0};
        buf_reserve(&b, t->file.bytes); /* which has all of it, and more */
        image(t, &b);
        buf_put_bytes(&b, ops);
        if (!only_a_part_fits(t, b.n)) st = twin_file_rewrite(&t->file, buf_view(&b), &own);
        if (st == ST_DISK_FULL) st = ST_OK; /* as a compaction that finds no space, it has changed nothing */
        buf_deinit(&b);
    }
    if (st == ST_OK) return ST_OK;
    if (err != NULL) *err = own;
    return disk_failed(t, st, &own);
}

/* Workers: waits until nobody else uses the file. A sync of the directory is a way to let time pass. ST_BUSY, at once
 * for a loop: time does not pass for the others, and its tries would hold it for most of a minute. */
static enum status take_file(struct twin *t, struct error *err)
{
    for (unsigned i = 0; t->file_used; i++) {
        if (i == TAKE_TRIES_MAX || env_caller_holds_workers(t->base.env))
            return error_set(err, ST_BUSY, "the twin's file is in use");
        (void)env_dir_sync(t->base.env, t->dir, NULL);
    }
    t->file_used = true;
    return ST_OK;
}

static void give_file(struct twin *t) { t->file_used = false; }

static void freeze(struct twin *t)
{
    if (t->delta.n == 0) return;
    t->frozen_seq = t->seq;
    t->frozen_bytes += t->delta_bytes;
    t->delta_bytes = 0;
    if (t->frozen.n != 0) {
        buf_put_bytes(&t->frozen, buf_view(&t->delta));
        buf_clear(&t->delta);
    } else {
        buf_deinit(&t->frozen);
        t->frozen = t->delta;
        t->delta = (struct buf){0};
    }
}

/* Frees what only the flush before these operations could see. */
static void prune_all(struct twin *t, struct bytes ops)
{
    struct reader r = reader_of(ops);
    struct engine_op op;
    struct ordered_place next;
    while (engine_op_next(&r, &op)) {
        struct ordered_row *row;
        if (op.kind == ENGINE_OP_DELETE_RANGE) each_row(t, op.a, op.b, prune);
        else if ((row = ordered_find(&t->rows, op.a)) != NULL) prune(t, row, &next);
    }
}

/* Makes what is frozen durable. With the file taken. */
static enum status flush_frozen(struct twin *t, struct error *err)
{
    enum status st = check_broken(t, err);
    if (st != ST_OK || t->frozen.n == 0) return st;
    struct buf ops = t->frozen;
    uint64_t bytes = t->frozen_bytes;
    t->frozen_bytes = 0;
    t->flushing_seq = t->frozen_seq;
    t->frozen = (struct buf){0};
    t->frozen_seq = UINT64_MAX;
    st = append(t, buf_view(&ops), err);
    if (st == ST_OK) {
        t->flushed_seq = t->flushing_seq;
        t->flushing_seq = UINT64_MAX;
        t->epoch++;
        prune_all(t, buf_view(&ops));
    } else if (st == ST_DISK_FULL) {
        if (t->frozen.n == 0) t->frozen_seq = t->flushing_seq; /* else it has the later one's already */
        t->flushing_seq = UINT64_MAX;
        buf_put_bytes(&ops, buf_view(&t->frozen));
        struct buf later = t->frozen;
        t->frozen = ops;
        t->frozen_bytes += bytes;
        ops = later;
    }
    buf_deinit(&ops);
    return st;
}

static enum status flush_all(struct twin *t, struct error *err)
{
    freeze(t);
    return flush_frozen(t, err);
}

static enum status twin_flush(struct engine *base, struct error *err)
{
    struct twin *t = (struct twin *)base;
    t->flushes++;
    enum status st = take_file(t, err);
    if (st != ST_OK) return st;
    st = flush_all(t, err);
    give_file(t);
    return st;
}

/* All rows are in one file, so it is rewritten only if all that are alive fit. */
static enum status twin_compact(struct engine *base, const struct engine_compaction *c, struct error *err)
{
    struct twin *t = (struct twin *)base;
    struct buf rows = {0};
    enum status st = take_file(t, err);
    if (st != ST_OK) return st;
    st = flush_all(t, err);
    uint64_t room = c->room(c->ctx);
    if (st == ST_OK) image(t, &rows);
    if (st == ST_OK && rows.n < room && rows.n < t->file.bytes / 8 * 7) {
        st = twin_file_rewrite(&t->file, buf_view(&rows), err);
        if (st != ST_OK && st != ST_DISK_FULL) disk_failed(t, st, err);
    }
    buf_deinit(&rows);
    give_file(t);
    return st;
}

static void twin_hold_compactions(struct engine *base, bool held) { ((struct twin *)base)->held = held; }

static void nothing(void *ctx, const char *name) {}

/* A worker came by: the engine's own thread may do something, and reading takes time (listing a directory does, too).
 */
static void on_worker(struct twin *t)
{
    if (!t->troubled) return;
    if (t->frozen.n != 0 && !t->file_used && rng_chance(&t->rng, THAW_ONE_IN)) {
        t->file_used = true;
        flush_frozen(t, NULL);
        give_file(t);
    } else {
        (void)env_dir_list(t->base.env, t->dir, nothing, NULL, NULL);
    }
}

/* Returns the operations as they are kept: with packed values. */
static struct bytes delta_add(struct twin *t, struct bytes ops)
{
    struct reader r = reader_of(ops);
    struct engine_op op;
    size_t before = t->delta.n;
    while (engine_op_next(&r, &op))
        if (op.kind == ENGINE_OP_PUT) encode_put(t, &t->delta, op.a, op.b);
        else engine_op_encode(&t->delta, op.kind, op.a, op.b);
    ASSERT(!r.failed);
    t->delta_bytes += ops.n;
    return bytes_of(t->delta.p + before, t->delta.n - before);
}

static enum status twin_write(struct engine *base, struct engine_batch *b, struct error *err)
{
    struct twin *t = (struct twin *)base;
    if (t->rotten && rng_chance(&t->rng, COMPACT_ONE_IN)) error_set(&t->broken, ST_CORRUPT, "compaction: a bad block");
    enum status st = check_broken(t, err);
    if (st != ST_OK) return st;
    bool full = t->frozen_bytes + t->delta_bytes > BUFFERS_MAX * t->write_buffer_bytes;
    if (t->gate || refuses(t) || (full && t->file_used)) return error_set(err, ST_BUSY, "engine write");
    if (full) { /* nobody flushes: this once, the loop waits */
        st = flush_all(t, err);
        if (st != ST_OK) return st;
    }
    if (t->delta_bytes > t->write_buffer_bytes || (t->troubled && rng_chance(&t->rng, FREEZE_ONE_IN))) freeze(t);
    if (t->troubled && rng_chance(&t->rng, EPOCH_ONE_IN)) t->epoch++;
    t->seq++;
    if (b->ops.n == 0) return ST_OK;
    bool whole = apply(t, delta_add(t, buf_view(&b->ops)));
    ASSERT(whole);
    return ST_OK;
}

static uint64_t twin_unflushed_bytes(const struct engine *base)
{
    const struct twin *t = (const struct twin *)base;
    return t->delta_bytes + t->frozen_bytes + (t->flushing_seq != UINT64_MAX);
}

/* ---- reading ---- */

static void twin_value_release(struct engine_value *v) { version_leave(v->impl); }

static enum status get(struct twin *t, struct bytes key, uint64_t seq, struct engine_value *out)
{
    const struct ordered_row *row = ordered_find(&t->rows, key);
    struct version *v = row != NULL ? visible(row, seq) : NULL;
    if (v == NULL) return ST_NOT_FOUND;
    v->readers++;
    struct bytes value = version_read(&v);
    *out = (struct engine_value){value, &t->base, v};
    return ST_OK;
}

/* The block that a look-up of the key has to read from the disk; 0: none. */
static uint64_t uncached_block(const struct twin *t, struct bytes key, uint64_t seq)
{
    const struct ordered_row *row = t->cache != NULL ? ordered_find(&t->rows, key) : NULL;
    const struct version *v = row != NULL ? visible(row, seq) : NULL;
    if (v == NULL || v->seq > t->flushed_seq) return 0;
    uint64_t block = twin_cache_block_at(t->cache, &t->rows, ordered_seek(&t->rows, key));
    return twin_cache_has(t->cache, block) ? 0 : block;
}

static enum status twin_get_at(struct engine *base, const struct inner_snapshot *s, struct bytes key,
                               enum engine_read mode, struct engine_value *out, struct error *err)
{
    struct twin *t = (struct twin *)base;
    uint64_t seq = s != NULL ? s->seq : UINT64_MAX, block = uncached_block(t, key, seq);
    if (mode == ENGINE_MEMORY || mode == ENGINE_PAGE_CACHE)
        return block != 0 || cold(t, key) ? error_set(err, ST_NOT_READY, "engine read") : get(t, key, seq, out);
    if (in_bad_block(t, key)) return error_set(err, ST_CORRUPT, "engine read: a bad block");
    enum status st = get(t, key, seq, out); /* before time passes: what it returns may be old by then */
    if (block != 0) {
        twin_cache_read(t->cache);
        twin_cache_add(t->cache, block);
    }
    on_worker(t);
    warm_up(t, key);
    return st;
}

static enum status twin_get(struct engine *base, struct bytes key, enum engine_read mode, struct engine_value *out,
                            struct error *err)
{
    return twin_get_at(base, NULL, key, mode, out, err);
}

static enum status twin_get_durable(struct engine *base, struct bytes key, struct engine_value *out, struct error *err)
{
    struct twin *t = (struct twin *)base;
    return get(t, key, t->flushed_seq, out);
}

static struct engine_iter *twin_iter_new(struct engine *base, const struct inner_snapshot *s, struct bytes lo,
                                         struct bytes hi, enum engine_read mode)
{
    struct twin_iter *it = mem_zalloc(sizeof *it);
    if (mode == ENGINE_PAGE_CACHE) mode = ENGINE_MEMORY;
    if (mode != ENGINE_MEMORY) on_worker((struct twin *)base);
    it->base.ops = base->ops;
    it->t = (struct twin *)base;
    it->snapshot.seq = s != NULL ? s->seq : it->t->seq;
    list_push_back(&it->t->snapshots, &it->snapshot.link);
    it->mode = mode;
    it->fills_cache = s == NULL || mode != ENGINE_DISK;
    buf_put_bytes(&it->lo, lo);
    buf_put_bytes(&it->hi, hi);
    it->base.lo = buf_view(&it->lo);
    it->base.hi = buf_view(&it->hi);
    it->base.wasted = it->t->iterators++ % 8 == 0; /* it keeps few dead rows, and gaps are to be tested */
    return &it->base;
}

/* Takes the row at it->place if it is in bounds and memory. False: it is not there for this iterator, look on. */
static bool take(struct twin_iter *it, const struct ordered_row *row)
{
    struct version *v = visible(row, it->snapshot.seq);
    if (v == NULL) return false;
    struct bytes key = ordered_key(row);
    it->changes = it->t->rows.changes;
    if (it->mode != ENGINE_MEMORY && in_bad_block(it->t, key)) {
        it->status = ST_CORRUPT;
        return true;
    }
    if (it->mode != ENGINE_MEMORY) {
        warm_up(it->t, key);
    } else if (cold(it->t, key)) {
        it->status = ST_NOT_READY;
        return true;
    }
    it->valid = true;
    buf_clear(&it->key);
    buf_put_bytes(&it->key, key);
    v->readers++;
    it->value = v;
    return true;
}

static void step_off(struct twin_iter *it)
{
    version_leave(it->value);
    it->value = NULL;
    it->valid = false;
    it->status = ST_OK;
}

/* Ends a move, which needs the block at which it has stopped. The rows may change while it waits for that. */
static void read_block(struct twin_iter *it, struct ordered_place place)
{
    struct twin_cache *cache = it->t->cache;
    if (cache == NULL || it->status != ST_OK || (it->valid && it->value->seq > it->t->flushed_seq)) return;
    if (!it->valid && it->block != 0) return;
    uint64_t block = twin_cache_block_at(cache, &it->t->rows, place);
    if (block == it->block) return;
    if (!twin_cache_has(cache, block)) {
        if (it->mode == ENGINE_MEMORY) {
            step_off(it);
            it->status = ST_NOT_READY;
            return;
        }
        if (it->blocks_ahead == 0) {
            twin_cache_read(cache);
            it->blocks_ahead = it->mode == ENGINE_SCAN ? TWIN_BLOCKS_AHEAD : 1;
        }
        if (it->fills_cache) twin_cache_add(cache, block);
    }
    it->blocks_ahead -= it->blocks_ahead != 0;
    it->block = block;
}

static void go_up(struct twin_iter *it)
{
    step_off(it);
    for (const struct ordered_row *row; (row = ordered_at(&it->t->rows, it->place)) != NULL;) {
        if (it->hi.n != 0 && bytes_compare(ordered_key(row), buf_view(&it->hi)) >= 0) break;
        if (take(it, row)) break;
        ordered_next(&it->t->rows, &it->place);
    }
    /* A seek just past a range's last row must need no other block than a scan that has passed that row. */
    struct ordered_place place = it->place;
    if (!it->valid) ordered_prev(&it->t->rows, &place);
    read_block(it, place);
}

/* Looks at the rows before it->place. */
static void go_down(struct twin_iter *it)
{
    step_off(it);
    while (ordered_prev(&it->t->rows, &it->place)) {
        const struct ordered_row *row = ordered_at(&it->t->rows, it->place);
        if (bytes_compare(ordered_key(row), buf_view(&it->lo)) < 0) break;
        if (take(it, row)) break;
    }
    read_block(it, it->place);
}

static void twin_iter_seek(struct engine_iter *base, struct bytes key)
{
    struct twin_iter *it = (struct twin_iter *)base;
    if (bytes_compare(key, buf_view(&it->lo)) < 0) key = buf_view(&it->lo);
    it->place = ordered_seek(&it->t->rows, key);
    it->block = it->blocks_ahead = 0;
    go_up(it);
}

static void twin_iter_seek_prev(struct engine_iter *base, struct bytes key)
{
    struct twin_iter *it = (struct twin_iter *)base;
    bool beyond = it->hi.n != 0 && bytes_compare(key, buf_view(&it->hi)) >= 0;
    it->place = ordered_seek(&it->t->rows, beyond ? buf_view(&it->hi) : key);
    const struct ordered_row *row = ordered_at(&it->t->rows, it->place);
    if (!beyond && row != NULL && bytes_equal(ordered_key(row), key)) ordered_next(&it->t->rows, &it->place);
    go_down(it);
}

static void twin_iter_first(struct engine_iter *base)
{
    twin_iter_seek(base, buf_view(&((struct twin_iter *)base)->lo));
}

static void twin_iter_last(struct engine_iter *base)
{
    struct twin_iter *it = (struct twin_iter *)base;
    it->place = it->hi.n != 0 ? ordered_seek(&it->t->rows, buf_view(&it->hi))
                              : (struct ordered_place){it->t->rows.blocks, 0};
    go_down(it);
}

/* Finds the place of the row stood on, or of the next one should it be gone. True: it is the row itself. */
static bool find_again(struct twin_iter *it)
{
    if (it->changes == it->t->rows.changes) return true;
    it->place = ordered_seek(&it->t->rows, buf_view(&it->key));
    const struct ordered_row *row = ordered_at(&it->t->rows, it->place);
    return row != NULL && bytes_equal(ordered_key(row), buf_view(&it->key));
}

static void twin_iter_next(struct engine_iter *base)
{
    struct twin_iter *it = (struct twin_iter *)base;
    if (find_again(it)) ordered_next(&it->t->rows, &it->place);
    go_up(it);
}

static void twin_iter_prev(struct engine_iter *base)
{
    struct twin_iter *it = (struct twin_iter *)base;
    find_again(it);
    go_down(it);
}

static bool twin_iter_valid(const struct engine_iter *it) { return ((const struct twin_iter *)it)->valid; }

static enum status twin_iter_status(const struct engine_iter *base, struct error *err)
{
    const struct twin_iter *it = (const struct twin_iter *)base;
    return it->status == ST_OK ? ST_OK : error_set(err, it->status, "engine scan");
}

static struct bytes twin_iter_key(const struct engine_iter *it)
{
    return buf_view(&((const struct twin_iter *)it)->key);
}

static struct bytes twin_iter_value(const struct engine_iter *it)
{
    return version_read(&((struct twin_iter *)it)->value);
}

static void twin_iter_free(struct engine_iter *base)
{
    struct twin_iter *it = (struct twin_iter *)base;
    link_remove(&it->snapshot.link);
    buf_deinit(&it->lo);
    buf_deinit(&it->hi);
    buf_deinit(&it->key);
    version_leave(it->value);
    mem_free(it);
}

static struct inner_snapshot *twin_snapshot_take(struct engine *base)
{
    struct twin *t = (struct twin *)base;
    struct inner_snapshot *s = mem_zalloc(sizeof *s);
    s->seq = t->seq;
    list_push_back(&t->snapshots, &s->link);
    return s;
}

static void twin_snapshot_release(struct engine *base, struct inner_snapshot *s)
{
    link_remove(&s->link);
    mem_free(s);
    /* What it alone could see may be in every row; looked for when there may be much of it. */
    struct twin *t = (struct twin *)base;
    if (t->unswept < t->rows.rows) return;
    t->unswept = 0;
    each_row(t, (struct bytes){0}, (struct bytes){0}, prune);
}

/* ---- whole-range work ---- */

/* Takes what is on disk of some rows away, as if it were the files' turn; rows in memory stay. */
static enum status drop_files(struct twin *t, struct bytes lo, struct bytes hi, struct error *err)
{
    struct buf ops = {0};
    struct ordered_place p = ordered_seek(&t->rows, lo);
    for (struct ordered_row *row; (row = ordered_at(&t->rows, p)) != NULL; ordered_next(&t->rows, &p)) {
        if (bytes_compare(ordered_key(row), hi) >= 0) break;
        if (visible(row, t->flushed_seq) != NULL && rng_chance(&t->rng, 2))
            engine_op_encode(&ops, ENGINE_OP_DELETE, ordered_key(row), (struct bytes){0});
    }
    enum status st = ops.n != 0 ? append(t, buf_view(&ops), err) : ST_OK;
    struct reader r = reader_of(buf_view(&ops));
    struct engine_op op;
    struct ordered_place next;
    while (st == ST_OK && engine_op_next(&r, &op)) {
        struct ordered_row *row = ordered_find(&t->rows, op.a); /* others may have written meanwhile */
        if (row == NULL) continue;
        struct version *newest = row->value, **at = &newest;
        while (*at != NULL && (*at)->seq > t->flushed_seq) at = &(*at)->older;
        for (struct version *v; (v = *at) != NULL;) {
            *at = v->older;
            version_leave(v);
        }
        row->value = newest;
        prune(t, row, &next);
    }
    buf_deinit(&ops);
    return st;
}

static enum status twin_drop_ranges(struct engine *base, const struct engine_range *ranges, size_t count,
                                    struct error *err)
{
    struct twin *t = (struct twin *)base;
    enum status st = take_file(t, err);
    if (st != ST_OK) return st;
    st = check_broken(t, err);
    for (size_t i = 0; i < count && st == ST_OK; i++)
        if (!ranges[i].last && list_empty(&t->snapshots)) st = drop_files(t, ranges[i].lo, ranges[i].hi, err);
    if (st == ST_OK) {
        t->seq++;
        for (size_t i = 0; i < count; i++) {
            each_row(t, ranges[i].lo, ranges[i].hi, set_deleted);
            engine_op_encode(&t->delta, ENGINE_OP_DELETE_RANGE, ranges[i].lo, ranges[i].hi);
            t->delta_bytes += ranges[i].lo.n + ranges[i].hi.n;
        }
        st = flush_all(t, err);
    }
    give_file(t);
    return st;
}

static enum status twin_checkpoint(struct engine *base, const char *dir, struct error *err)
{
    struct twin *t = (struct twin *)base;
    struct buf b = {0};
    enum status st = twin_flush(base, err);
    if (st == ST_OK) {
        image(t, &b);
        st = twin_file_export(t->base.env, dir, buf_view(&b), err);
    }
    buf_deinit(&b);
    return st;
}

static void twin_ingest_abort(struct engine_ingest *base)
{
    struct twin_ingest *g = (struct twin_ingest *)base;
    buf_deinit(&g->ops);
    buf_deinit(&g->clears);
    buf_deinit(&g->last);
    mem_free(g);
}

static enum status twin_ingest_new(struct engine *base, struct engine_ingest **out, struct error *err)
{
    struct twin_ingest *g = mem_zalloc(sizeof *g);
    g->base.ops = base->ops;
    g->t = (struct twin *)base;
    *out = &g->base;
    return ST_OK;
}

static enum status twin_ingest_add(struct engine_ingest *base, struct bytes key, struct bytes value, struct error *err)
{
    struct twin_ingest *g = (struct twin_ingest *)base;
    if (bytes_compare(buf_view(&g->last), key) >= 0)
        return error_set(err, ST_INVALID, "snapshot file: keys must come in rising order");
    buf_clear(&g->last);
    buf_put_bytes(&g->last, key);
    encode_put(g->t, &g->ops, key, value);
    return ST_OK;
}

static enum status twin_ingest_clear(struct engine_ingest *base, struct bytes lo, struct bytes hi, struct error *err)
{
    engine_op_encode(&((struct twin_ingest *)base)->clears, ENGINE_OP_DELETE_RANGE, lo, hi);
    return ST_OK;
}

static enum status twin_ingest_finish(struct engine_ingest *base, struct error *err)
{
    struct twin_ingest *g = (struct twin_ingest *)base;
    struct twin *t = g->t;
    struct buf ops = {0};
    enum status st = take_file(t, err);
    if (st != ST_OK) goto out;
    if (!base->unflushed) st = flush_all(t, err);
    t->gate = true;
    if (st == ST_OK && !base->unflushed) st = flush_all(t, err); /* what came during the first */
    if (st != ST_OK) goto done;
    buf_reserve(&ops, g->clears.n + g->ops.n);
    buf_put_bytes(&ops, buf_view(&g->clears));
    buf_put_bytes(&ops, buf_view(&g->ops));
    if (ops.n == 0) goto done;
    st = append(t, buf_view(&ops), err);
    if (st != ST_OK) goto done;
    t->seq++;
    /* The next flush appends earlier writes behind these rows, so it has to repeat them. */
    if (base->unflushed) buf_put_bytes(&t->delta, buf_view(&ops));
    else t->flushed_seq = t->seq;
    apply(t, buf_view(&ops));
done:
    t->gate = false;
    give_file(t);
out:
    buf_deinit(&ops);
    twin_ingest_abort(base);
    return st;
}

static uint64_t twin_range_bytes(struct engine *base, struct bytes lo, struct bytes hi)
{
    const struct ordered *rows = &((struct twin *)base)->rows;
    struct ordered_place end = hi.n != 0 ? ordered_seek(rows, hi) : (struct ordered_place){rows->blocks, 0};
    return ordered_weight(rows, ordered_seek(rows, lo), end);
}

static void twin_stats(struct engine *base, struct engine_stats *out)
{
    const struct twin *t = (const struct twin *)base;
    out->memory_bytes = t->delta.cap + t->frozen.cap;
    out->disk_bytes = t->file.bytes;
    out->rows_estimate = t->rows.rows;
    out->flushes = t->flushes;
    out->write_stopped = t->busy_left != 0;
    out->compactions_behind = t->behind;
    out->compaction_due = wants_rewrite(t);
}

void engine_twin_set_behind(struct engine *e, bool behind) { ((struct twin *)e)->behind = behind; }

void engine_twin_set_cache(struct engine *e, struct twin_cache *cache)
{
    ASSERT(e->env->simulated && cache->block_rows != 0);
    struct twin *t = (struct twin *)e;
    t->cache = cache;
    t->troubled = false;
}

/* ---- opening ---- */

static void twin_close(struct engine *base)
{
    struct twin *t = (struct twin *)base;
    ASSERT(list_empty(&t->snapshots));
    struct ordered_place p = {0};
    for (struct ordered_row *row; (row = ordered_at(&t->rows, p)) != NULL; ordered_next(&t->rows, &p)) {
        for (struct version *v = row->value, *older; v != NULL; v = older) {
            older = v->older;
            version_leave(v);
        }
    }
    ordered_deinit(&t->rows);
    buf_deinit(&t->delta);
    buf_deinit(&t->frozen);
    buf_deinit(&t->packed);
    twin_file_close(&t->file);
    mem_free(t->dir);
    mem_free(t);
}

static const struct engine_ops twin_ops = {
    .close = twin_close,
    .get = twin_get,
    .get_at = twin_get_at,
    .get_durable = twin_get_durable,
    .value_release = twin_value_release,
    .iter_new = twin_iter_new,
    .iter_first = twin_iter_first,
    .iter_last = twin_iter_last,
    .iter_seek = twin_iter_seek,
    .iter_seek_prev = twin_iter_seek_prev,
    .iter_next = twin_iter_next,
    .iter_prev = twin_iter_prev,
    .iter_valid = twin_iter_valid,
    .iter_status = twin_iter_status,
    .iter_key = twin_iter_key,
    .iter_value = twin_iter_value,
    .iter_free = twin_iter_free,
    .snapshot_take = twin_snapshot_take,
    .snapshot_release = twin_snapshot_release,
    .write = twin_write,
    .unflushed_bytes = twin_unflushed_bytes,
    .flush = twin_flush,
    .drop_ranges = twin_drop_ranges,
    .checkpoint = twin_checkpoint,
    .ingest_new = twin_ingest_new,
    .ingest_add = twin_ingest_add,
    .ingest_clear = twin_ingest_clear,
    .ingest_finish = twin_ingest_finish,
    .ingest_abort = twin_ingest_abort,
    .compact = twin_compact,
    .hold_compactions = twin_hold_compactions,
    .range_bytes = twin_range_bytes,
    .stats = twin_stats,
};

static bool load(void *ctx, struct bytes ops)
{
    struct twin *t = ctx;
    t->flushed_seq = ++t->seq; /* older versions are of no use */
    return apply(t, ops);
}

enum status twin_open(struct env *env, const char *dir, const struct engine_options *options, struct engine **out,
                      struct error *err)
{
    struct twin *t = mem_zalloc(sizeof *t);
    t->base = (struct engine){&twin_ops, env};
    list_init(&t->snapshots);
    t->write_buffer_bytes = options->write_buffer_bytes;
    t->held = options->compactions_held;
    t->seed = options->seed;
    t->troubled = options->seed != 0;
    rng_init(&t->rng, options->seed);
    t->epoch = 1;
    t->dir = mem_strdup(dir);
    t->frozen_seq = t->flushing_seq = UINT64_MAX;
    char path[600];
    rot_path(t, path, sizeof path);
    t->rotten = env_exists(env, path);
    enum status st = twin_file_open(env, dir, load, t, &t->file, err);
    if (st == ST_OK && t->file.bytes > t->file.image_bytes) {
        /* What was read may be in the page cache only (a failed sync leaves clean pages): it is not built upon. */
        struct buf b = {0};
        image(t, &b);
        st = twin_file_rewrite(&t->file, buf_view(&b), err);
        buf_deinit(&b);
    }
    if (st != ST_OK) {
        twin_close(&t->base);
        return st;
    }
    *out = &t->base;
    return ST_OK;
}
