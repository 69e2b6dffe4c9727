/* batch.c - gathers the changes of one table, and writes their net effect.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each row that the batch touches has one struct change: the identity that it had before the batch, and its values after
 * it. So a row that changes a thousand times is read and written once, and all rows are fetched together. Under REPLICA
 * IDENTITY FULL several rows may have one identity, and any of them will do; that is why changes form chains. */
#include "job/subscription/subscriber_internal.h"
#include "scalar/expr/heavy.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/rows/row.h"
#include "sql/storage/storage.h"
#include "sql/storage/write/row_change.h"

struct change {
    struct value *old;    /* its identity before the batch; NULL: the batch inserts the row */
    struct value *values; /* NULL: the batch deletes it */
    bool *given;          /* the columns in `values` that the source has sent */
    bool is_found;
    struct change *next, *next_by_old, *next_by_new;
};

struct chain {
    struct change *first;
};

struct table_batch {
    struct change *first, **end;
    struct bytes_map by_old, by_new; /* from an identity to a struct chain */
    struct table_range *ranges;      /* of the target's index, one for each identity in by_old */
    size_t range_count, unfound;
    struct buf key;
};

void batch_drop(struct target *target)
{
    if (target->batch == NULL) return;
    bytes_map_deinit(&target->batch->by_old);
    bytes_map_deinit(&target->batch->by_new);
    buf_deinit(&target->batch->key);
    target->batch = NULL;
}

static bool index_has_column(const struct index *index, size_t column)
{
    for (size_t i = 0; index != NULL && i < index->key_count; i++)
        if (index->keys[i].column == (int)column) return true;
    return false;
}

/* Keys are compared as their index does. Whole rows are compared exactly, as not every type has an equality. */
static struct bytes identity_of(const struct target *target, const struct value *row)
{
    struct buf *key = &target->batch->key;
    buf_clear(key);
    buf_put_u8(key, 0);
    for (size_t i = 0; i < target->table->column_count; i++) {
        uint32_t type = target->table->columns[i].type;
        if (!target->identifies[i]) continue;
        if (!target->source->identity_is_full && index_has_column(target->index, i))
            value_encode_key(type, row[i], 0, key);
        else value_encode(type, row[i], key);
    }
    return buf_view(key);
}

static struct chain *chain_of(struct bytes_map *map, struct bytes identity, struct arena *arena)
{
    struct chain *chain = bytes_map_get(map, identity);
    if (chain == NULL) bytes_map_add(map, arena_bytes(arena, identity), chain = ARENA_NEW(arena, struct chain));
    return chain;
}

/* ---- gathering ---- */

/* Sets the columns that the tuple has. If `given` is NULL, only those of the identity are read. */
static bool read_tuple(struct subscriber *s, const struct target *target, const struct stream_tuple *tuple,
                       struct arena *arena, struct value *values, bool *given)
{
    struct sql_context context = sql_txn_local_context(s->txn, arena, s->err);
    if (tuple->count != target->source->column_count)
        return sql_fail(s->err, "08P01", "the source has sent a row of another width than its table's");
    for (size_t i = 0; i < tuple->count; i++) {
        const struct stream_field *field = &tuple->fields[i];
        int at = target->positions[i];
        const struct column *column = &target->table->columns[at];
        if (given == NULL && !target->identifies[at]) continue;
        if (field->kind == FIELD_UNCHANGED) {
            if (given != NULL) continue;
            return sql_fail(s->err, "08P01", "the source has left out a value that identifies a row");
        }
        values[at] = value_null();
        if (field->kind == FIELD_TEXT && !heavy_value_from(&context, column->type, column->typmod, false,
                                                           arena_bytes(arena, field->text), &values[at]))
            return false;
        if (given != NULL) given[at] = true;
    }
    return true;
}

static struct change *new_change(struct target *target, struct value *old, struct arena *arena)
{
    struct table_batch *batch = target->batch;
    size_t width = target->table->column_count;
    struct change *change = ARENA_NEW(arena, struct change);
    *change = (struct change){old, ARENA_ARRAY(arena, struct value, width + 1), ARENA_ARRAY(arena, bool, width + 1)};
    *batch->end = change;
    batch->end = &change->next;
    for (size_t i = 0; i < width; i++) change->values[i] = old != NULL && target->identifies[i] ? old[i] : value_null();
    if (old == NULL) return change;
    struct chain *chain = chain_of(&batch->by_old, identity_of(target, old), arena);
    if (chain->first == NULL && target->index != NULL) {
        struct value *keys = ARENA_ARRAY(arena, struct value, target->index->key_count);
        for (size_t i = 0; i < target->index->key_count; i++) keys[i] = old[target->index->keys[i].column];
        batch->ranges = arena_grow(arena, batch->ranges, batch->range_count, sizeof *batch->ranges);
        batch->ranges[batch->range_count++] = (struct table_range){keys, target->index->key_count};
    }
    change->next_by_old = chain->first;
    chain->first = change;
    batch->unfound++;
    return change;
}

/* The change of the row that has this identity now. */
static bool take_change(struct subscriber *s, struct target *target, const struct stream_tuple *tuple,
                        struct arena *arena, struct change **out)
{
    struct value *old = ARENA_ARRAY(arena, struct value, target->table->column_count + 1);
    if (!target->has_identity)
        return sql_fail(s->err, "55000", "the source's table has no replica identity that finds a row here");
    if (!read_tuple(s, target, tuple, arena, old, NULL)) return false;
    struct chain *chain = bytes_map_get(&target->batch->by_new, identity_of(target, old));
    *out = chain != NULL ? chain->first : NULL;
    if (*out != NULL) chain->first = (*out)->next_by_new;
    else *out = new_change(target, old, arena);
    return true;
}

/* An update that moves a row into a publication's filter comes as an insert, but still without its unchanged TOASTed values. */
static bool check_whole(struct subscriber *s, const struct target *target, const struct change *inserted)
{
    for (size_t i = 0; i < target->source->column_count; i++) {
        if (inserted->given[target->positions[i]]) continue;
        sql_error_set(s->err, "55000",
                      "the source has left out column \"%s\" of a row that moved into a publication's filter",
                      target->source->columns[i].name);
        return sql_hint(
            s->err,
            "Give the source's table REPLICA IDENTITY FULL. Then make this transaction's changes here, and use ALTER SUBSCRIPTION ... SKIP.");
    }
    return true;
}

bool batch_add(struct subscriber *s, struct target *target, const struct stream_message *message, struct arena *arena)
{
    struct change *change;
    if (target->batch == NULL) {
        target->batch = ARENA_NEW(arena, struct table_batch);
        target->batch->end = &target->batch->first;
        target->batch->by_old.seed = target->batch->by_new.seed = s->txn->engine->row_id_suffix;
    }
    const struct stream_tuple *identity = message->old_row.fields != NULL ? &message->old_row : &message->new_row;
    if (message->kind == STREAM_INSERT) change = new_change(target, NULL, arena);
    else if (!take_change(s, target, identity, arena, &change)) return false;
    if (message->kind == STREAM_DELETE) {
        change->values = NULL;
        return true;
    }
    if (!read_tuple(s, target, &message->new_row, arena, change->values, change->given)) return false;
    if (message->kind == STREAM_INSERT && !check_whole(s, target, change)) return false;
    if (!target->has_identity) return true;
    struct chain *chain = chain_of(&target->batch->by_new, identity_of(target, change->values), arena);
    change->next_by_new = chain->first;
    chain->first = change;
    return true;
}

/* ---- writing ---- */

static bool has_identity_of(const struct target *target, const struct change *change, const struct value *row)
{
    const struct chain *wanted = bytes_map_get(&target->batch->by_old, identity_of(target, change->old));
    return bytes_map_get(&target->batch->by_old, identity_of(target, row)) == wanted;
}

static bool change_row(struct subscriber *s, const struct target *target, struct table_writer *writer,
                       struct change *change, const struct table_row *row, enum row_lock_outcome outcome)
{
    switch (outcome) {
    case ROW_UNCHANGED: break;
    case ROW_UPDATED:
    case ROW_DELETED:
    case ROW_LOST: /* a local writer has come between. The source's change is for whichever row has the identity */
        if (row->values == NULL || !has_identity_of(target, change, row->values))
            return locking_start_again(s->txn, s->err);
        break;
    case ROW_CHANGED_HERE: return table_refuse_triggered_change(s->txn, row->key, s->err);
    case ROW_NOT_LOCKED: ASSERT(!"a subscription waits for its rows");
    }
    change->is_found = true;
    if (change->values == NULL) return table_delete(writer, row, s->err);
    for (size_t i = 0; i < target->table->column_count; i++)
        if (!change->given[i]) change->values[i] = row->values[i];
    return table_update(writer, row, change->values, s->err);
}

/* Locks and changes those of a scan's rows that the batch names. */
static bool change_rows(struct subscriber *s, const struct target *target, struct table_writer *writer,
                        const struct table_row *rows, size_t count, struct arena *scratch)
{
    typedef struct change *change_pointer;
    struct table_batch *batch = target->batch;
    struct table_row *wanted = ARENA_ARRAY(scratch, struct table_row, count + 1);
    struct change **changes = ARENA_ARRAY(scratch, change_pointer, count + 1);
    enum row_lock_outcome *outcomes = ARENA_ARRAY(scratch, enum row_lock_outcome, count + 1);
    enum row_lock_mode mode = ROW_LOCK_UPDATE;
    size_t found = 0;
    for (size_t i = 0; i < count; i++) {
        struct chain *chain = bytes_map_get(&batch->by_old, identity_of(target, rows[i].values));
        if (chain == NULL || chain->first == NULL) continue;
        if (chain->first->values == NULL) mode = ROW_LOCK_EXCLUSIVE;
        changes[found] = chain->first;
        wanted[found++].key = rows[i].key;
        chain->first = chain->first->next_by_old;
    }
    batch->unfound -= found;
    if (found != 0 && !table_lock_rows(s->txn, target->table, wanted, found, mode, ROW_WAIT, scratch, outcomes, s->err))
        return false;
    for (size_t i = 0; i < found; i++)
        if (!change_row(s, target, writer, changes[i], &wanted[i], outcomes[i]) ||
            (i % 64 == 63 && !sql_txn_poll(s->txn, s->err)))
            return false;
    return sql_txn_poll(s->txn, s->err);
}

static bool change_old_rows(struct subscriber *s, const struct target *target, struct table_writer *writer)
{
    struct table_batch *batch = target->batch;
    struct table_scan_options options = {target->table,
                                         target->index,
                                         batch->ranges,
                                         batch->range_count,
                                         .will_lock = target->index != NULL && target->index->primary,
                                         .authorized = true};
    struct table_scan *scan = NULL;
    struct arena scratch = {0};
    bool ok = batch->unfound == 0 || table_scan_open(s->txn, &options, &scan, s->err);
    for (size_t count = 1; ok && count != 0 && batch->unfound != 0; arena_reset(&scratch)) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, s->err) && change_rows(s, target, writer, rows, count, &scratch);
    }
    table_scan_close(scan);
    arena_deinit(&scratch);
    return ok;
}

static bool insert_new_rows(struct subscriber *s, const struct target *target, struct table_writer *writer,
                            struct arena *arena)
{
    size_t count = 0;
    for (struct change *change = target->batch->first; change != NULL; change = change->next) {
        s->it.missing_rows += change->old != NULL && !change->is_found;
        if (change->old != NULL || change->values == NULL) continue;
        for (size_t i = 0; i < target->table->column_count; i++)
            if (target->defaults[i] != NULL &&
                !row_expression_eval(s->txn, target->defaults[i], NULL, arena, &change->values[i], s->err))
                return false;
        if (!table_insert(writer, change->values, s->err) || (++count % 64 == 0 && !sql_txn_poll(s->txn, s->err)))
            return false;
    }
    return true;
}

bool batch_write(struct subscriber *s, struct target *target, struct arena *arena)
{
    struct table_writer *writer = NULL;
    if (!job_session_next_statement(s->session, s->err)) return false;
    bool ok = table_writer_open_authorized(s->txn, target->table, &writer, s->err);
    if (ok) table_writer_skip(writer, ROW_STEP_STATEMENT_TRIGGERS | ROW_STEP_NULLS_OF_DOMAINS); /* as in PostgreSQL */
    ok = ok && change_old_rows(s, target, writer) && insert_new_rows(s, target, writer, arena) &&
         table_writer_finish(writer, s->err);
    table_writer_close(writer);
    batch_drop(target);
    ok = ok && storage_finish_statement(s->txn, s->err);
    if (!ok) storage_discard_statement(s->txn);
    return ok;
}
