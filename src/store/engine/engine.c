/* engine.c - chooses the engine, and what both do in the same way: batches, checksums.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/engine/engine.h"

#include "base/hash.h"
#include "base/mem.h"
#include "store/engine/engine_internal.h"

enum status engine_open(struct env *env, const char *dir, const struct engine_options *options, struct engine **out,
                        struct error *err)
{
    ASSERT(options->cache_bytes > 0 && options->write_buffer_bytes > 0);
    enum status st = env_dir_create(env, dir, err);
    if (st != ST_OK) return st;
    char *parent = mem_strdup(dir);
    char *slash = strrchr(parent, '/');
    if (slash != NULL && slash != parent) { /* "x" and "/x": the working directory and the root are there to stay */
        *slash = 0;
        st = env_dir_sync(env, parent, err);
    }
    mem_free(parent);
    if (st != ST_OK) return st;
    st = env->simulated ? twin_open(env, dir, options, out, err) : rocks_open(env, dir, options, out, err);
    if (st == ST_OK) known_gaps_init(&(*out)->known);
    return st;
}

void engine_close(struct engine *e)
{
    if (e == NULL) return;
    mem_free(e->damage);
    known_gaps_deinit(&e->known);
    e->ops->close(e);
}

void engine_set_damaged(struct engine *e, const char *text)
{
    char *none = NULL, *copy = mem_strdup(text);
    if (!atomic_compare_exchange_strong(&e->damage, &none, copy)) mem_free(copy);
}

const char *engine_damage(const struct engine *e) { return e->damage; }

static enum status noted(struct engine *e, enum status st, const struct error *err)
{
    if (st == ST_CORRUPT) engine_set_damaged(e, err != NULL ? err->text : "a checksum does not match");
    return st;
}

enum status engine_get(struct engine *e, struct bytes key, enum engine_read mode, struct engine_value *out,
                       struct error *err)
{
    struct error own; /* damage is described also if the caller does not ask */
    if (err == NULL) err = &own;
    return noted(e, e->ops->get(e, key, mode, out, err), err);
}

enum status engine_get_at(struct engine *e, const struct engine_snapshot *s, struct bytes key, enum engine_read mode,
                          struct engine_value *out, struct error *err)
{
    struct error own;
    if (s == NULL) return engine_get(e, key, mode, out, err);
    if (err == NULL) err = &own;
    return noted(e, e->ops->get_at(e, engine_snapshot_inner(s), key, mode, out, err), err);
}

enum status engine_get_durable(struct engine *e, struct bytes key, struct engine_value *out, struct error *err)
{
    return noted(e, e->ops->get_durable(e, key, out, err), err);
}

void engine_value_release(struct engine_value *v)
{
    if (v->owner != NULL) v->owner->ops->value_release(v);
    *v = (struct engine_value){0};
}

enum status engine_iter_status(const struct engine_iter *it, struct error *err)
{
    struct error own;
    if (err == NULL) err = &own;
    return noted(it->owner, it->ops->iter_status(it, err), err);
}

/* ---- batches ---- */

void engine_op_encode(struct buf *out, enum engine_op_kind kind, struct bytes a, struct bytes b)
{
    ASSERT(a.n <= UINT32_MAX && b.n <= UINT32_MAX);
    uint8_t *p = buf_extend(out, 9 + a.n + b.n);
    p[0] = (uint8_t)kind;
    put_u32(p + 1, (uint32_t)a.n);
    put_u32(p + 5, (uint32_t)b.n);
    if (a.n != 0) memcpy(p + 9, a.p, a.n);
    if (b.n != 0) memcpy(p + 9 + a.n, b.p, b.n);
}

bool engine_op_next(struct reader *r, struct engine_op *out)
{
    if (reader_left(r) == 0) return false;
    uint8_t kind = reader_u8(r);
    uint32_t a = reader_u32(r), b = reader_u32(r);
    if (kind < ENGINE_OP_PUT || kind > ENGINE_OP_DELETE_RANGE) r->failed = true;
    out->kind = (enum engine_op_kind)kind;
    out->a = reader_bytes(r, a);
    out->b = reader_bytes(r, b);
    return !r->failed;
}

struct engine_batch *engine_batch_new(void) { return mem_zalloc(sizeof(struct engine_batch)); }

void engine_batch_free(struct engine_batch *b)
{
    if (b == NULL) return;
    buf_deinit(&b->ops);
    mem_free(b);
}

void engine_batch_clear(struct engine_batch *b)
{
    enum { KEPT_BYTES = 8 << 20 };
    buf_clear_keep(&b->ops, KEPT_BYTES);
    b->count = 0;
}

void engine_batch_put(struct engine_batch *b, struct bytes key, struct bytes value)
{
    ASSERT(key.n > 0);
    engine_op_encode(&b->ops, ENGINE_OP_PUT, key, value);
    b->count++;
}

void engine_batch_delete(struct engine_batch *b, struct bytes key)
{
    ASSERT(key.n > 0);
    engine_op_encode(&b->ops, ENGINE_OP_DELETE, key, (struct bytes){0});
    b->count++;
}

void engine_batch_delete_range(struct engine_batch *b, struct bytes lo, struct bytes hi)
{
    if (bytes_compare(lo, hi) >= 0) return; /* empty */
    engine_op_encode(&b->ops, ENGINE_OP_DELETE_RANGE, lo, hi);
    b->count++;
}

size_t engine_batch_count(const struct engine_batch *b) { return b->count; }

enum status engine_write(struct engine *e, struct engine_batch *b, struct error *err)
{
    if (e->refuses_writes) return error_set(err, ST_BUSY, "the node's memtables are full");
    if (b->count == 0) return noted(e, e->ops->write(e, b, err), err);
    known_gaps_write_begin(&e->known);
    enum status st = e->ops->write(e, b, err);
    known_gaps_write_end(&e->known, st == ST_OK ? b : NULL); /* after any other failure than ST_BUSY the store stops */
    return noted(e, st, err);
}

void engine_refuse_writes(struct engine *e, bool refused) { e->refuses_writes = refused; }

uint64_t engine_unflushed_bytes(const struct engine *e) { return e->ops->unflushed_bytes(e); }

/* ---- whole-range work ---- */

enum status engine_flush(struct engine *e, struct error *err) { return noted(e, e->ops->flush(e, err), err); }

enum status engine_drop_ranges(struct engine *e, const struct engine_range *ranges, size_t count, struct error *err)
{
    for (size_t i = 0; i < count; i++) ASSERT(bytes_compare(ranges[i].lo, ranges[i].hi) < 0);
    return noted(e, e->ops->drop_ranges(e, ranges, count, err), err);
}

enum status engine_drop_range(struct engine *e, struct bytes lo, struct bytes hi, struct error *err)
{
    struct engine_range one = {.lo = lo, .hi = hi};
    return engine_drop_ranges(e, &one, bytes_compare(lo, hi) < 0, err);
}

enum status engine_checkpoint(struct engine *e, const char *dir, struct error *err)
{
    if (env_exists(e->env, dir)) return error_set(err, ST_EXISTS, "checkpoint directory '%s' exists", dir);
    return noted(e, e->ops->checkpoint(e, dir, err), err);
}

enum status engine_compact(struct engine *e, const struct engine_compaction *c, struct error *err)
{
    return noted(e, e->ops->compact(e, c, err), err);
}

enum status engine_shrink(struct engine *e, const struct engine_compaction *c, enum engine_shrinking how,
                          uint64_t *freed_bytes, struct error *err)
{
    if (e->ops->shrink != NULL) return noted(e, e->ops->shrink(e, c, how, freed_bytes, err), err);
    struct engine_stats before, after;
    engine_stats(e, &before);
    enum status st = engine_compact(e, c, err);
    engine_stats(e, &after);
    *freed_bytes += before.disk_bytes - MIN(before.disk_bytes, after.disk_bytes);
    return st;
}

void engine_hold_compactions(struct engine *e, bool held) { e->ops->hold_compactions(e, held); }

enum status engine_verify(struct engine *e, struct error *err)
{
    uint64_t hash, rows;
    if (e->ops->verify != NULL) return noted(e, e->ops->verify(e, err), err);
    return engine_checksum(e, NULL, (struct bytes){0}, (struct bytes){0}, NULL, NULL, &hash, &rows, err);
}

uint64_t engine_checksum_row(uint64_t hash, struct bytes key, struct bytes value)
{
    return hash64(value, hash64(key, hash) + key.n);
}

enum status engine_checksum(struct engine *e, const struct engine_snapshot *s, struct bytes lo, struct bytes hi,
                            bool (*skip)(void *ctx, struct bytes key, struct bytes value), void *ctx,
                            uint64_t *out_hash, uint64_t *out_rows, struct error *err)
{
    struct engine_snapshot *own = s == NULL ? engine_snapshot_take(e) : NULL;
    struct engine_iter *it = engine_iter_new(e, own != NULL ? own : s, lo, hi, ENGINE_DISK);
    uint64_t hash = 0, rows = 0;
    for (engine_iter_first(it); engine_iter_valid(it); engine_iter_next(it)) {
        struct bytes key = engine_iter_key(it), value = engine_iter_value(it);
        if (skip != NULL && skip(ctx, key, value)) continue;
        hash = engine_checksum_row(hash, key, value);
        rows++;
    }
    enum status st = engine_iter_status(it, err);
    engine_iter_free(it);
    engine_snapshot_release(e, own);
    if (st != ST_OK) return st;
    *out_hash = hash;
    *out_rows = rows;
    return ST_OK;
}

enum status engine_ingest_new(struct engine *e, struct engine_ingest **out, struct error *err)
{
    enum status st = e->ops->ingest_new(e, out, err);
    if (st == ST_OK) (*out)->owner = e;
    return st;
}

enum status engine_ingest_add(struct engine_ingest *g, struct bytes key, struct bytes value, struct error *err)
{
    ASSERT(key.n > 0);
    if (g->first.n == 0) buf_put_bytes(&g->first, key);
    buf_clear(&g->end);
    buf_put_bytes(&g->end, key);
    buf_put_u8(&g->end, 0);
    return g->ops->ingest_add(g, key, value, err);
}

struct engine_range engine_ingest_range(const struct engine_ingest *g)
{
    return (struct engine_range){buf_view(&g->first), buf_view(&g->end)};
}

enum status engine_ingest_clear(struct engine_ingest *g, struct bytes lo, struct bytes hi, struct error *err)
{
    return bytes_compare(lo, hi) < 0 ? g->ops->ingest_clear(g, lo, hi, err) : ST_OK;
}

enum status engine_ingest_scan(struct engine_ingest *g, const struct engine_sharing *sharing, struct engine_range range,
                               bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx,
                               struct error *err)
{
    ASSERT(range.lo.n >= sizeof(uint32_t) && range.hi.n >= sizeof(uint32_t));
    ASSERT(get_be32(range.lo.p) == get_be32(range.hi.p));
    if (g->ops->ingest_scan != NULL) return g->ops->ingest_scan(g, sharing, range, each, ctx, err);
    struct engine_iter *it = engine_iter_new(g->owner, sharing->snapshot, range.lo, range.hi, ENGINE_DISK);
    engine_iter_first(it);
    while (engine_iter_valid(it) && each(ctx, engine_iter_key(it), engine_iter_value(it))) engine_iter_next(it);
    enum status st = engine_iter_status(it, err);
    engine_iter_free(it);
    return st;
}

enum status engine_ingest_begin_part(struct engine_ingest *g, const struct ingest_part *part, struct error *err)
{
    ASSERT(part->range.lo.n >= sizeof(uint32_t) && part->range.hi.n >= sizeof(uint32_t));
    ASSERT(part->similar.count <= SIMILAR_TABLES_MAX);
    return g->ops->ingest_begin_part != NULL ? g->ops->ingest_begin_part(g, part, err) : ST_OK;
}

enum status engine_ingest_finish(struct engine_ingest *g, struct error *err)
{
    struct engine *e = g->owner; /* g is freed */
    known_gaps_ingest_begin(&e->known, buf_view(&g->first), buf_view(&g->end));
    struct buf first = g->first, end = g->end;
    enum status st = g->ops->ingest_finish(g, err);
    buf_deinit(&first);
    buf_deinit(&end);
    known_gaps_ingest_end(&e->known);
    return noted(e, st, err);
}

enum status engine_ingest_finish_unflushed(struct engine_ingest *g, struct error *err)
{
    g->unflushed = true;
    return engine_ingest_finish(g, err);
}

bool engine_wants_files(struct engine *e)
{
    enum { SMALL_FILES_MAX = 4096, USUAL_FILE_BYTES = 32 << 20 };
    struct engine_stats stats;
    engine_stats(e, &stats);
    return stats.files < SMALL_FILES_MAX + stats.disk_bytes / USUAL_FILE_BYTES;
}

void engine_ingest_abort(struct engine_ingest *g)
{
    if (g == NULL) return;
    buf_deinit(&g->first);
    buf_deinit(&g->end);
    g->ops->ingest_abort(g);
}

void engine_allow_parallel_compactions(struct engine *e, bool allowed)
{
    if (e->ops->allow_parallel_compactions != NULL) e->ops->allow_parallel_compactions(e, allowed);
}

uint64_t engine_range_bytes(struct engine *e, struct bytes lo, struct bytes hi)
{
    return e->ops->range_bytes(e, lo, hi);
}

void engine_stats(struct engine *e, struct engine_stats *out)
{
    *out = (struct engine_stats){0};
    e->ops->stats(e, out);
}
