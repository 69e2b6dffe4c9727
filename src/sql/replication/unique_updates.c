/* unique_updates.c - orders a transaction's updates so that none violates a unique index at a subscriber.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A deletion and an insertion in place of an update are always safe. So they are also chosen where it is not known whether the
 * update takes another's value. */
#include "sql/replication/unique_updates.h"

#include "base/buf_array.h"
#include "base/hash.h"
#include "sql/storage/rows/row.h"

enum { BLOCK_BYTES = 1 << 20, FREED_KEYS_MAX = 1 << 17 };

struct held_update {
    const struct relation *table;
    bool has_unknown_keys;
    struct bytes taken; /* the hashes of its new index keys, u64 each */
    struct bytes before, after;
};

/* ---- what an update does to the indexes ---- */

struct examination {
    struct unique_updates *u;
    const struct relation *table;
    const struct table_expressions *expressions;
    struct value *before, *after;
    struct entry_scratch scratch;
    struct buf taken;
    bool changes_keys, has_unknown_keys;
};

/* An update never changes the primary key. */
static bool can_be_violated(const struct relation *table, const struct index *index)
{
    return !index->primary && index->valid && (index->unique || index_is_of_exclusion(table, index));
}

/* *out is 0 if the row has no key that another could want. */
static bool hash_key(struct examination *e, const struct index *index, const struct value *row, uint64_t *out,
                     struct sql_error *err)
{
    static const uint8_t no_row_key[PREFIX_BYTES];
    enum entry_kind kind;
    if (!index_entry(e->u->txn, e->table, index, row, bytes_of(no_row_key, sizeof no_row_key), &e->scratch.arena,
                     &e->scratch.key, &kind, err))
        return false;
    *out = kind == ENTRY_UNIQUE ? hash64(buf_view(&e->scratch.key), index->oid) | 1 : 0;
    return true;
}

static bool examine_index(struct examination *e, const struct index *index, struct sql_error *err)
{
    const struct index_expressions *bound = &e->expressions->indexes[index - e->table->indexes];
    if (!index_inputs_differ(e->table, e->expressions, index, e->before, e->after)) return true;
    /* A user's function must not run with the rights of the reader, nor in a transaction that shows a past schema. */
    bool has_keys = index->unique && !row_expression_needs_session(bound->predicate);
    for (size_t i = 0; i < index->key_count; i++) has_keys &= !row_expression_needs_session(bound->keys[i]);

    uint64_t old = 0, new = 0;
    if (has_keys && !(hash_key(e, index, e->before, &old, err) && hash_key(e, index, e->after, &new, err))) {
        if (strncmp(err->sqlstate, "57", 2) == 0) return false;
        has_keys = false; /* as for an old row that does not fit an index of its own transaction */
    }
    e->has_unknown_keys |= !has_keys;
    e->changes_keys |= !has_keys || old != new;
    if (!has_keys || old == new) return true;
    if (new != 0) buf_put(&e->taken, &new, sizeof new);
    if (e->u->freed.count == FREED_KEYS_MAX) e->u->freed_is_incomplete = true;
    else if (old != 0) map_set(&e->u->freed, old, e->u);
    return true;
}

/* ---- holding ---- */

static bool add(struct unique_updates *u, const struct held_update *update, struct sql_error *err)
{
    buf_put(&u->newest, &update->table, sizeof(const struct relation *));
    buf_put_u8(&u->newest, update->has_unknown_keys);
    buf_put_lp(&u->newest, update->taken);
    buf_put_lp(&u->newest, update->before);
    buf_put_lp(&u->newest, update->after);
    u->count++;
    if (u->newest.n < BLOCK_BYTES) return true;
    struct spill_block block;
    if (!spill_write(data_of(u->txn->data), &u->file, buf_view(&u->newest), &block, err)) return false;
    buf_put(&u->blocks, &block, sizeof block);
    buf_clear(&u->newest);
    return true;
}

static struct held_update take(struct reader *in)
{
    struct held_update update = {0};
    reader_take(in, &update.table, sizeof(const struct relation *));
    update.has_unknown_keys = reader_u8(in) != 0;
    update.taken = reader_lp(in);
    update.before = reader_lp(in);
    update.after = reader_lp(in);
    ASSERT(!in->failed);
    return update;
}

bool unique_updates_may_have(const struct unique_updates *u, const struct changed_row *row)
{
    return row->origin == ORIGIN_WRITE &&
           (u->rows.count == FREED_KEYS_MAX || map_get(&u->rows, hash64(row->key, 0) | 1) != NULL);
}

bool unique_updates_hold(struct unique_updates *u, const struct changed_row *row, bool *out_held, struct sql_error *err)
{
    const struct relation *table = row->table;
    struct bytes before = row->before, after = row->after;
    struct examination e = {u, table};
    bool ok = true;
    for (size_t i = 0; ok && i < table->index_count; i++) {
        if (!can_be_violated(table, &table->indexes[i])) continue;
        ok = e.expressions != NULL || (table_expressions(u->txn, table, &e.expressions, err) &&
                                       row_decode(table, before, NULL, &e.scratch.arena, &e.before, err) &&
                                       row_decode(table, after, NULL, &e.scratch.arena, &e.after, err));
        ok = ok && examine_index(&e, &table->indexes[i], err);
    }
    *out_held = e.changes_keys;
    if (e.changes_keys && row->origin == ORIGIN_WRITE) map_set(&u->rows, hash64(row->key, 0) | 1, u);
    if (ok && e.changes_keys)
        ok = add(u, &(struct held_update){table, e.has_unknown_keys, buf_view(&e.taken), before, after}, err);
    entry_scratch_deinit(&e.scratch);
    buf_deinit(&e.taken);
    return ok;
}

/* ---- releasing ---- */

enum pass { PASS_DELETIONS, PASS_UPDATES, PASS_INSERTIONS };

static bool may_take_from_another(const struct unique_updates *u, const struct held_update *update)
{
    if (u->count == 1) return false;
    if (update->has_unknown_keys || u->freed_is_incomplete) return true;
    for (size_t at = 0; at < update->taken.n; at += sizeof(uint64_t))
        if (map_get(&u->freed, get_u64(update->taken.p + at)) != NULL) return true;
    return false;
}

static bool release_block(struct unique_updates *u, struct bytes block, enum pass pass, hlc_t ts,
                          struct row_change_sink sink, struct sql_error *err)
{
    for (struct reader in = reader_of(block); reader_left(&in) != 0;) {
        struct held_update update = take(&in);
        if (may_take_from_another(u, &update) == (pass == PASS_UPDATES)) continue;
        struct changed_row row = {update.table};
        if (pass != PASS_INSERTIONS) row.before = update.before;
        if (pass != PASS_DELETIONS) row.after = update.after;
        if (!sink.row(sink.ctx, ts, &row, err) || !sql_txn_poll(u->txn, err)) return false;
    }
    return true;
}

bool unique_updates_release(struct unique_updates *u, hlc_t ts, struct row_change_sink sink, struct sql_error *err)
{
    struct buf block = {0};
    bool ok = true;
    if (u->count == 0) return true;
    for (enum pass pass = PASS_DELETIONS; ok && pass <= PASS_INSERTIONS; pass++) {
        for (size_t i = 0; ok && i < BUF_COUNT(u->blocks, struct spill_block); i++)
            ok = spill_read(data_of(u->txn->data), &u->file, BUF_ITEMS(u->blocks, struct spill_block)[i], &block,
                            err) &&
                 release_block(u, buf_view(&block), pass, ts, sink, err);
        ok = ok && release_block(u, buf_view(&u->newest), pass, ts, sink, err);
    }
    buf_deinit(&block);
    unique_updates_clear(u);
    return ok;
}

void unique_updates_clear(struct unique_updates *u)
{
    map_deinit(&u->freed);
    map_deinit(&u->rows);
    buf_deinit(&u->newest);
    buf_deinit(&u->blocks);
    spill_file_clear(data_of(u->txn->data), &u->file);
    *u = (struct unique_updates){u->txn};
}
