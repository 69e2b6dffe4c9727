/* restore.c - makes a store's engine, copied out of a checkpoint, the engine of a new cluster's only node.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/repair/restore.h"

#include <stdlib.h>

#include "base/mem.h"
#include "model/kv/kv_check.h"
#include "replica/host/host_internal.h"
#include "replica/serve/disk_view.h"
#include "table/place.h"

#define BATCH_BYTES (4u << 20)
enum { SLOT_AT = 4 }; /* in a row's key (table/place.h) */

static void put_row(void *ctx, struct bytes row, struct bytes value) { engine_batch_put(ctx, row, value); }

/* The partition whose rows this one gets: mostly itself. */
static const struct restore_partition *giver_of(const struct restore_partition *parts, size_t count, size_t i)
{
    for (size_t k = 0; parts[i].like != 0 && k < count; k++)
        if (parts[k].partition_id == parts[i].like) return &parts[k];
    return &parts[i];
}

static enum status old_state(struct engine *e, const struct restore_partition *p, struct replica *out,
                             struct error *err)
{
    struct buf key = {0};
    struct engine_value value;
    *out = (struct replica){.partition_id = p->partition_id, .replica_id = p->old_replica_id};
    row_system(&key, p->partition_id, SYSTEM_APPLIED, BYTES_LIT(""));
    enum status st = engine_get(e, buf_view(&key), ENGINE_DISK, &value, err);
    buf_deinit(&key);
    if (st == ST_NOT_FOUND)
        return error_set(err, ST_NOT_FOUND, "partition %llu has no replica in this checkpoint",
                         (unsigned long long)p->partition_id);
    if (st != ST_OK) return st;
    st = replica_load_applied(out, value.bytes, err);
    engine_value_release(&value);
    if (st == ST_OK && (!point_equal(&out->lo, &p->lo) || !point_equal(&out->hi, &p->hi)))
        return error_set(err, ST_CORRUPT, "partition %llu has other boundaries than the catalog says",
                         (unsigned long long)p->partition_id);
    return st;
}

/* The new replica's applied row; into the batch. */
static void put_state(struct engine_batch *b, const struct restore_partition *p, struct replica *r)
{
    struct buf key = {0}, row = {0};
    r->replica_id = p->new_replica_id;
    r->applied = r->applied_term = 1;
    keep_point(&r->shape.mark, &(struct point){0});
    r->shape.into = 0; /* a merge that was under way is none any more */
    struct raft_config alone = {.epoch = 1, .count = 1, .members = {{p->new_replica_id, p->store, RAFT_VOTER}}};
    replica_set_applied_config(r, &alone);
    row_system(&key, p->partition_id, SYSTEM_APPLIED, BYTES_LIT(""));
    struct handover was = r->counters.handover; /* nobody drives it here */
    r->counters.handover = (struct handover){0};
    replica_encode_applied(r, &row);
    r->counters.handover = was;
    engine_batch_put(b, buf_view(&key), buf_view(&row));
    buf_deinit(&key);
    buf_deinit(&row);
}

static int by_lo(const void *a, const void *b)
{
    const struct row_range *const *x = a, *const *y = b;
    return bytes_compare(buf_view(&(*x)->lo), buf_view(&(*y)->lo));
}

/* Rows between two partitions, or before and behind them all, belong to nobody. */
static void drop_others(struct engine_batch *b, const struct restore_partition *parts, size_t count)
{
    struct row_ranges *rows = mem_alloc((count + 1) * sizeof *rows);
    const struct row_range **all = mem_alloc((count + 1) * ROW_RANGES_MAX * sizeof *all);
    size_t n = 0;
    struct buf end = {0};
    struct bytes from = BYTES_LIT("\0");
    for (size_t i = 0; i < count; i++) {
        row_ranges_init(&rows[i], parts[i].table, &parts[i].lo, &parts[i].hi);
        for (unsigned k = 0; k < rows[i].n; k++) {
            const struct row_range *r = all[n++] = &rows[i].at[k];
            if (parts[i].rows != NULL || parts[i].like != 0)
                engine_batch_delete_range(b, buf_view(&r->lo), buf_view(&r->hi));
        }
    }
    qsort(all, n, sizeof *all, by_lo);
    for (size_t i = 0; i < n; i++) {
        if (bytes_compare(from, buf_view(&all[i]->lo)) < 0) engine_batch_delete_range(b, from, buf_view(&all[i]->lo));
        from = buf_view(&all[i]->hi);
    }
    buf_put_be32(&end, UINT32_MAX); /* the system table, too */
    engine_batch_delete_range(b, from, buf_view(&end));
    buf_deinit(&end);
    for (size_t i = 0; i < count; i++) row_ranges_deinit(&rows[i]);
    mem_free(rows);
    mem_free(all);
}

/* A replica of a multi table has all its keys in one slot, and they do not say in which. */
static enum status copy_rows(struct engine *e, const struct restore_partition *from, const struct restore_partition *to,
                             struct error *err)
{
    struct row_ranges rows;
    struct buf key = {0};
    size_t bytes = 0;
    struct engine_batch *b = engine_batch_new();
    row_ranges_init(&rows, from->table, &from->lo, &from->hi);
    struct engine_iter *it = engine_iter_new(e, NULL, buf_view(&rows.at[0].lo), buf_view(&rows.at[0].hi), ENGINE_DISK);
    enum status st = ST_OK;
    for (engine_iter_first(it); engine_iter_valid(it) && st == ST_OK; engine_iter_next(it)) {
        const struct bytes row = engine_iter_key(it);
        if (row.n < SLOT_AT + 2) {
            st = error_set(err, ST_CORRUPT, "the checkpoint has a row whose key has only %zu bytes", row.n);
            break;
        }
        buf_clear(&key);
        buf_put_bytes(&key, row);
        put_be16(key.p + SLOT_AT, (uint16_t)(get_be16(key.p + SLOT_AT) - from->lo.slot + to->lo.slot));
        engine_batch_put(b, buf_view(&key), engine_iter_value(it));
        bytes += key.n + engine_iter_value(it).n;
        if (bytes < BATCH_BYTES) continue;
        st = engine_write(e, b, err);
        engine_batch_clear(b);
        bytes = 0;
    }
    if (st == ST_OK) st = engine_iter_status(it, err);
    if (st == ST_OK) st = engine_write(e, b, err);
    engine_iter_free(it);
    engine_batch_free(b);
    row_ranges_deinit(&rows);
    buf_deinit(&key);
    return st;
}

static bool show_key(void *partition, struct bytes row, struct bytes value)
{
    const struct restore_partition *p = partition;
    struct row_parts parts;
    struct buf scratch = {0};
    if (row_parse(row, &parts) && parts.space == SPACE_HEAD) p->see_key(p->ctx, row_key_of(&parts, &scratch));
    buf_deinit(&scratch);
    return true;
}

static enum status check(struct engine *e, struct restore_partition *p, struct replica *r, struct error *err)
{
    struct row_ranges rows;
    uint64_t hash;
    struct disk_view disk = {.engine = e};
    struct op_view view = {.ctx = &disk,
                           .table = p->table,
                           .by = p->by,
                           .lo = &p->lo,
                           .hi = &p->hi,
                           .ts = r->applied_ts,
                           .counters = &r->counters,
                           .get = disk_view_get,
                           .scan = disk_view_scan};
    row_ranges_init(&rows, p->table, &p->lo, &p->hi);
    enum status st = host_hash_rows(e, NULL, &rows, NULL, NULL, &hash, &p->out_rows, err);
    if (st == ST_OK && p->table != TABLE_CATALOG) st = kv_check(&view, err);
    for (unsigned i = 0; st == ST_OK && p->see_key != NULL && i < rows.n; i++) {
        st = disk_view_scan(&disk, buf_view(&rows.at[i].lo), buf_view(&rows.at[i].hi), false, show_key, p);
        if (st != ST_OK) error_set(err, st, "its rows can't be read");
    }
    if (st != ST_OK) error_prefix(err, st, "partition %llu: ", (unsigned long long)p->partition_id);
    p->out_keys = (uint64_t)r->counters.keys;
    disk_view_deinit(&disk);
    row_ranges_deinit(&rows);
    return st;
}

enum status restore_engine(struct env *env, const char *engine_dir, struct restore_partition *parts, size_t count,
                           struct error *err)
{
    struct host_limits limits;
    struct engine *e = NULL;
    struct engine_batch *b = engine_batch_new();
    struct replica *states = mem_zalloc((count + 1) * sizeof *states);
    host_limits_default(&limits);
    struct engine_options options = {.cache_bytes = limits.engine_cache_bytes,
                                     .write_buffer_bytes = host_write_buffer_bytes(&limits)};
    enum status st = engine_open(env, engine_dir, &options, &e, err);
    for (size_t i = 0; i < count && st == ST_OK; i++) {
        st = old_state(e, giver_of(parts, count, i), &states[i], err);
        states[i].partition_id = parts[i].partition_id;
        states[i].lo = parts[i].lo;
        states[i].hi = parts[i].hi;
    }
    if (st == ST_OK) {
        drop_others(b, parts, count);
        for (size_t i = 0; i < count; i++) {
            put_state(b, &parts[i], &states[i]);
            if (parts[i].rows != NULL) parts[i].rows(parts[i].ctx, put_row, b);
        }
        st = engine_write(e, b, err);
    }
    for (size_t i = 0; i < count && st == ST_OK; i++)
        if (parts[i].like != 0) st = copy_rows(e, giver_of(parts, count, i), &parts[i], err);
    for (size_t i = 0; i < count && st == ST_OK; i++) st = check(e, &parts[i], &states[i], err);
    if (st == ST_OK) st = engine_flush(e, err);
    engine_batch_free(b);
    engine_close(e);
    for (size_t i = 0; i < count; i++) {
        buf_deinit(&states[i].applied_config);
        keep_point(&states[i].shape.mark, &(struct point){0});
    }
    mem_free(states);
    return st;
}
