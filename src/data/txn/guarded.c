/* guarded.c - a change of guarded keys that visits only the ranges which those keys describe.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A transaction that relies on the old keys must not commit after the change. It reads or writes in one of the ranges, but its
 * decider may lie elsewhere and never hear of the change. So every PREPARE checks the guards too, and the change is prepared in
 * all its partitions first. From then on no guarded PREPARE gets in. The change then waits for the records that are there
 * already, and commits above their timestamps. */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/each_partition.h"
#include "data/txn/snapshot.h"

#define GUARDED_RANGES_MAX 256u /* each costs a round trip, so beyond this the whole table is visited */
#define GUARDS_READ_MAX    4096u

static bool is_guarded_range(const struct range_check *range)
{
    return range->kind == ITEM_GUARDED && (range->lo.n != 0 || range->hi.n != 0);
}

/* In a table of one partition there is nothing to save. */
static bool visits_whole_table(struct data *d, uint32_t table)
{
    struct gate_map map;
    gate_map(d->gate, table, &map);
    return map.partition_count <= 1;
}

void txn_changes_guarded_ranges(struct data_session *s, uint32_t table, const struct data_range *ranges, size_t count)
{
    struct txn *t = s->txn;
    /* Also after a visit to the whole table: a statement that reads nothing would hear of the change only at its commit. */
    if (t->commit.announces == 0) t->commit.announces = table;
    if (ranges == NULL || count > GUARDED_RANGES_MAX || visits_whole_table(s->data, table) ||
        t->commit.announces != table) {
        txn_changes_guarded(s, table);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        struct range_check check = {.table = table, .kind = ITEM_GUARDED};
        buf_put_bytes(&check.lo, ranges[i].lo);
        buf_put_bytes(&check.hi, ranges[i].hi);
        buf_put(&t->checks.ranges, &check, sizeof check);
        t->checks.guards_ranges = t->checks.guards_ranges || is_guarded_range(&check);
    }
}

struct awaited_range {
    const struct txn *txn;
    const struct range_check *range;
    hlc_t above;
};

static void build_await(void *ctx, const struct txn_address *to, struct call *out)
{
    const struct awaited_range *a = ctx;
    call_init(out, to, TXN_OP_SCAN,
              (struct txn_header){.owner = a->txn->owner, .attempt = a->txn->attempt, .flags = TXN_FLAG_AWAIT_RECORDS});
    buf_put_varint(&out->request.body, 0);
    buf_put_varint(&out->request.body, 1);
    buf_put_lp(&out->request.body, buf_view(&a->range->lo));
    buf_put_lp(&out->request.body, buf_view(&a->range->hi));
}

static enum status take_await(void *ctx, const struct call *c, struct point *done_to, struct error *err)
{
    struct awaited_range *a = ctx;
    /* The transaction in the way may be waiting for this one elsewhere. */
    if (c->status == ST_OK && c->answer.verdict == VERDICT_BLOCKED) return ST_BUSY;
    if (c->status != ST_OK || c->answer.verdict != VERDICT_OK) return call_error(c, err);
    a->above = MAX(a->above, c->answer.number);
    *done_to = c->request.seen_hi;
    return ST_OK;
}

static enum status await_range(struct data_session *s, const struct range_check *range, hlc_t *above, struct error *err)
{
    struct table_ref table;
    enum status st = txn_table(s->txn, range->table, &table, err);
    if (st != ST_OK) return st;
    struct awaited_range awaited = {s->txn, range, *above};
    struct partition_calls each = {&table, .build = build_await, .take = take_await, .ctx = &awaited};
    ASSERT(table.by.kind == ORDERED && range->hi.n <= POINT_UNIT_MAX); /* so the range ends exactly at a point */
    place_all(table.by, &each.lo, &each.hi);
    each.lo = table_point(&table, buf_view(&range->lo));
    if (range->hi.n != 0) each.hi = table_point(&table, buf_view(&range->hi));
    st = partition_calls_run(s, &each, err);
    *above = awaited.above;
    return st;
}

enum status guarded_await_records(struct data_session *s, hlc_t *above, struct error *err)
{
    const struct txn *t = s->txn;
    enum status st = ST_OK;
    ASSERT(t->attempt != 0);
    if (MUTATION("guarded_change_overtakes_records")) return ST_OK;
    for (size_t i = 0; i < BUF_COUNT(t->checks.ranges, struct range_check) && st == ST_OK; i++) {
        const struct range_check *range = &BUF_ITEMS(t->checks.ranges, struct range_check)[i];
        if (is_guarded_range(range)) st = await_range(s, range, above, err);
    }
    return st;
}

/* ---- keys that a change has left as they were ---- */

struct guard_read {
    uint64_t version;
    hlc_t read_at;
    size_t key_size;
    uint8_t key[];
};

void guards_read_clear(struct data_shard *shard)
{
    uint64_t id;
    void *read;
    for (size_t i = 0; map_each(&shard->guards_read, &i, &id, &read);) mem_free(read);
    map_deinit(&shard->guards_read);
    shard->guards_read = (struct map){0};
}

/* Odd, as no map has the key 0. Equal keys of two tables differ in it. */
static uint64_t id_of_key(uint32_t table, struct bytes key) { return hash64(key, 0) << 33 | (uint64_t)table << 1 | 1; }

void guard_note_read(struct data *d, const struct guard *guard)
{
    struct guard_read *read = mem_alloc(sizeof *read + guard->key.n);
    *read = (struct guard_read){guard->version, guard->read_at, guard->key.n};
    if (guard->key.n != 0) memcpy(read->key, guard->key.p, guard->key.n);
    if (d->shard->guards_read.count == GUARDS_READ_MAX) guards_read_clear(d->shard);
    mem_free(map_set(&d->shard->guards_read, id_of_key(guard->table, buf_view(&guard->key)), read));
}

hlc_t guard_last_read(const struct data *d, uint32_t table, struct bytes key, uint64_t version)
{
    const struct map *known = &d->shard->guards_read;
    const struct guard_read *read = known->count != 0 ? map_get(known, id_of_key(table, key)) : NULL;
    bool is_same = read != NULL && read->version == version && bytes_equal(bytes_of(read->key, read->key_size), key);
    return is_same ? read->read_at : 0;
}
