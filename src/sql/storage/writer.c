/* writer.c - inserts, updates and deletes rows, and keeps the indexes of their table.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/changes/changes.h"
#include "sql/catalog/covering.h"
#include "sql/catalog/exclusions.h"
#include "sql/catalog/privileges.h"
#include "sql/catalog/publication.h"
#include "sql/catalog/usage.h"
#include "sql/storage/across.h"
#include "sql/storage/cached_table.h"
#include "sql/storage/exclusion.h"
#include "sql/storage/move.h"
#include "sql/storage/routing.h"
#include "sql/storage/storage_internal.h"
#include "sql/storage/triggers.h"

struct table_writer {
    struct sql_txn *txn;
    const struct relation *table;
    const struct table_expressions *expressions;
    struct router *router; /* of a table with PARTITION BY, which passes all changes on */
    bool foreign_keys;     /* or deferrable unique keys are to be checked */
    bool exclusions;       /* are to be checked */
    struct row_move move;  /* of the row that is being deleted */
    bool rewriting;
    const struct column *random_column; /* see across.h */
    unsigned checked_actions;           /* enum published_action: those that check_published has passed */
    bool fired;                         /* the BEFORE triggers of the next change */
    struct arena trigger_arena;
    uint64_t skipped_rows;
    bool changed_key;             /* of some row */
    struct entry_scratch scratch; /* for one row */
    struct buf row_key, row;
    int64_t net_rows;
    uint64_t changed_rows;
    uint32_t oid;                        /* of the table, which may be gone when the writer is closed */
    uint64_t inserted, updated, deleted; /* rows that have yet to be added to the table's usage */
};

bool table_writer_open(struct sql_txn *txn, const struct relation *relation, struct table_writer **out,
                       struct sql_error *err)
{
    return privileges_check_open(txn, relation, true, err) && table_writer_open_authorized(txn, relation, out, err);
}

bool table_writer_open_authorized(struct sql_txn *txn, const struct relation *relation, struct table_writer **out,
                                  struct sql_error *err)
{
    const struct table_expressions *expressions;
    if (relation->kind == OBJECT_VIEW && relation->trigger_count > 0) { /* see catalog/view_triggers.h */
        catalog_guard(txn, relation);
        *out = mem_copy(&(struct table_writer){.txn = txn, .table = relation}, sizeof **out);
        return true;
    }
    if (relation->kind != OBJECT_TABLE) return sql_fail(err, "42809", "\"%s\" is not a table", relation->name);
    if (!table_expressions(txn, relation, &expressions, err) || !cached_table_mark(txn, relation, err)) return false;
    uint32_t rows_table;
    if (!table_attach(txn, relation, &rows_table, err)) return false;
    if (relation->followed) txn_feed_changes(txn->data);
    struct table_writer *writer = mem_zalloc(sizeof *writer);
    *writer = (struct table_writer){.txn = txn, .table = relation, .expressions = expressions, .oid = relation->oid};
    for (const struct relation *table = relation; table != NULL; table = partition_parent(&txn->names, table))
        writer->foreign_keys |= table->child_count > 0;
    for (size_t i = 0; i < relation->constraint_count; i++)
        if (relation->constraints[i].kind == CONSTRAINT_FOREIGN) writer->foreign_keys = true;
    if (!foreign_keys_enabled(txn, relation)) writer->foreign_keys = false;
    if (relation_has_deferrable_key(relation)) writer->foreign_keys = true;
    writer->exclusions = relation_has_exclusion(relation);
    if (relation_is_partitioned(relation)) writer->router = router_new(txn, relation);
    partition_guard_ancestors(txn, relation);
    *out = writer;
    return true;
}

void writer_set_rewriting(struct table_writer *writer)
{
    writer->rewriting = true;
    writer->foreign_keys = writer->exclusions = false;
    if (writer->router != NULL) router_set_rewriting(writer->router);
}

void writer_set_random_column(struct table_writer *writer, const struct column *column)
{
    writer->random_column = column;
    if (writer->router != NULL) router_set_random_column(writer->router, column);
}

static bool follow_load(struct table_writer *writer, struct sql_error *err)
{
    const struct relation *now = writer->rewriting ? writer->table : load_successor(writer->txn, writer->table);
    uint32_t rows_table;
    if (now == writer->table) return true;
    writer->table = now;
    return table_attach(writer->txn, now, &rows_table, err);
}

static void count_changes(struct table_writer *writer)
{
    if (writer->rewriting) return;
    usage_add(writer->txn, writer->oid, USAGE_INSERTED, writer->inserted);
    usage_add(writer->txn, writer->oid, USAGE_UPDATED, writer->updated);
    usage_add(writer->txn, writer->oid, USAGE_DELETED, writer->deleted);
    writer->inserted = writer->updated = writer->deleted = 0;
}

bool table_writer_finish(struct table_writer *writer, struct sql_error *err)
{
    count_changes(writer);
    if (writer->txn->storage->suspended == 0) writer->txn->storage->progress.has_read_all = true;
    if (!load_finish(writer->txn, err) || !follow_load(writer, err)) return false;
    if (writer->table->kind == OBJECT_VIEW) return true;
    if (writer->router != NULL && !router_finish(writer->router, err)) return false;
    statistics_note_changes(writer->txn, writer->table, writer->net_rows, writer->changed_rows);
    return true;
}

void table_writer_close(struct table_writer *writer)
{
    if (writer == NULL) return;
    count_changes(writer);
    router_free(writer->router);
    entry_scratch_deinit(&writer->scratch);
    arena_deinit(&writer->trigger_arena);
    buf_deinit(&writer->row_key);
    buf_deinit(&writer->row);
    mem_free(writer);
}

static bool complete_row(struct table_writer *writer, struct value *values, struct sql_error *err)
{
    for (size_t i = 0; i < writer->table->column_count; i++) {
        const struct row_expression *generated = writer->expressions->generated[i];
        struct value result;
        if (generated == NULL) continue;
        if (!row_expression_eval(writer->txn, generated, values, &writer->scratch.arena, &result, err)) return false;
        values[i] = result;
    }
    return row_check(writer->txn, writer->table, values, writer->rewriting, &writer->scratch.arena, err) &&
           (writer->table->partitioning == NULL || writer->rewriting ||
            partition_check_row(writer->txn, writer->table, values, &writer->row, err));
}

/* The key of a row of a table without a primary key rises with time, so that a scan gives rows about as they came. */
static void put_hidden_key(struct sql_engine *engine, struct buf *out)
{
    engine->last_row_id = MAX(engine->last_row_id + 1, env_wall_ms(engine->env) << 20);
    buf_put_be64(out, engine->last_row_id);
    buf_put_be32(out, engine->row_id_suffix);
}

static bool make_row_key(struct table_writer *writer, const struct table_row *old, const struct value *values,
                         struct sql_error *err)
{
    const struct index *primary = relation_primary(writer->table);
    enum entry_kind kind;
    if (primary != NULL)
        return index_entry(writer->txn, writer->table, primary, values, (struct bytes){0}, &writer->scratch.arena,
                           &writer->row_key, &kind, err);
    buf_clear(&writer->row_key);
    const struct relation *table = writer->table;
    buf_put_be32(&writer->row_key, table->storage_id);
    if (table->placement.kind == PLACED_BY_HASH) {
        struct value key[INDEX_KEYS_MAX];
        for (size_t i = 0; i < table->placement.key_count; i++)
            key[i] = values[relation_column_by_number(table, table->placement.key_numbers[i])];
        placed_put_hash(table, NULL, key, &writer->row_key);
    }
    if (old == NULL) put_hidden_key(writer->txn->engine, &writer->row_key);
    else buf_put(&writer->row_key, old->key.p + writer->row_key.n, old->key.n - writer->row_key.n);
    return true;
}

bool table_fire_before(struct table_writer *writer, const struct table_row *old, struct value *values,
                       struct arena *arena, bool *out_kept, struct sql_error *err)
{
    *out_kept = true;
    if ((writer->table->trigger_count == 0 && writer->router == NULL) || writer->rewriting) return true;
    bool ok = (writer->table->trigger_count == 0 ||
               triggers_before_row(writer->txn, writer->table, old != NULL ? old->values : NULL, values, arena,
                                   out_kept, err)) &&
              (writer->router == NULL || router_fire_before(writer->router, old, values, arena, out_kept, err));
    writer->fired = *out_kept;
    return ok;
}

void table_forget_fired(struct table_writer *writer) { writer->fired = false; }

uint64_t table_writer_rows_skipped(const struct table_writer *writer) { return writer->skipped_rows; }

/* The index entries to remove follow from the old row and the definition, so neither may have changed under the statement. */
static bool check_undisturbed(struct table_writer *writer, const struct table_row *old, struct sql_error *err)
{
    const struct relation *now = schema_object(&writer->txn->names, writer->table->oid);
    if (!writer->rewriting && now != writer->table && (now == NULL || now->version == DATA_OWN_VERSION))
        return sql_fail(err, "55006", "cannot alter \"%s\" because it is being used by active queries in this session",
                        writer->table->name);
    bool changed = false;
    if (old != NULL && !pending_was_passed_on(writer->txn, old->key, &changed, err)) return false;
    return !changed ||
           sql_fail(err, "27000",
                    "tuple to be updated was already modified by an operation triggered by the current command");
}

/* Those who follow a table could not tell such changes from the rows that the rewrite has copied. */
static bool was_rewritten(const struct sql_txn *txn, const struct relation *table)
{
    const struct relation *old = table->version == DATA_OWN_VERSION ? schema_view_object(txn->catalog.base, table->oid)
                                                                    : NULL;
    return old != NULL && old->storage_id != table->storage_id && old->truncations == table->truncations &&
           old->loads == table->loads;
}

static bool check_published(struct table_writer *writer, enum published_action action, struct sql_error *err)
{
    const struct relation *table = writer->table;
    writer->checked_actions |= action;
    bool unidentified = action != PUBLISH_INSERT && table->replica_identity != 'f' &&
                        table_identity_index(table) == NULL;
    if (writer->rewriting || !(unidentified || was_rewritten(writer->txn, table)) ||
        !(table_published_actions(&writer->txn->names, table) & action))
        return true;
    if (!unidentified) return sql_unsupported(err, "changing a published table in the transaction that rewrote it");
    bool updates = action == PUBLISH_UPDATE;
    sql_error_set(err, "55000", "cannot %s table \"%s\" because it does not have a replica identity and publishes %s",
                  updates ? "update" : "delete from", table->name, updates ? "updates" : "deletes");
    return sql_hint(err, "Give it a primary key, or use ALTER TABLE ... REPLICA IDENTITY.");
}

static bool change_routed(struct table_writer *writer, const struct table_row *old, struct value *values,
                          struct sql_error *err)
{
    bool kept = true;
    arena_reset(&writer->trigger_arena);
    if (!writer->fired && !table_fire_before(writer, old, values, &writer->trigger_arena, &kept, err)) return false;
    writer->fired = false;
    writer->skipped_rows += !kept;
    return !kept || (router_change(writer->router, old, values, err) &&
                     (writer->table->trigger_count == 0 ||
                      triggers_note_row(writer->txn, writer->table, old != NULL ? old->values : NULL, values, err)));
}

static bool change_row(struct table_writer *writer, const struct table_row *old, struct value *values,
                       struct sql_error *err)
{
    struct sql_txn *txn = writer->txn;
    const struct relation *table = writer->table;
    bool has_primary = relation_primary(table) != NULL;
    ASSERT(txn_active(txn->data)); /* invariant 1 */
    if (writer->router != NULL)
        return writer->rewriting ? router_change(writer->router, old, values, err)
                                 : change_routed(writer, old, values, err);
    if (writer->changed_rows == 0 && !writer->rewriting) across_note_writer(txn, table);
    if (txn->storage->streaming) txn->storage->streamed_id = table->storage_id;
    if (old != NULL && table->kind != OBJECT_VIEW) {
        ASSERT(get_be32(old->key.p) == table->storage_id);
        const struct pending *pending = pending_find(txn, old->key);
        if (pending != NULL && pending->removes) return true; /* a join gave the row twice within one batch of locks */
    }
    bool has_triggers = table->trigger_count > 0 && !writer->rewriting, kept = true;
    if (has_triggers && !writer->fired) {
        arena_reset(&writer->trigger_arena);
        if (!table_fire_before(writer, old, values, &writer->trigger_arena, &kept, err)) return false;
    }
    writer->fired = false;
    writer->skipped_rows += !kept;
    if (!kept || table->kind == OBJECT_VIEW) return true;
    enum published_action action = old == NULL ? PUBLISH_INSERT : values == NULL ? PUBLISH_DELETE : PUBLISH_UPDATE;
    if (!(writer->checked_actions & action) && !check_published(writer, action, err)) return false;
    arena_reset(&writer->scratch.arena);
    if (values != NULL &&
        (!complete_row(writer, values, err) || !follow_load(writer, err) || !make_row_key(writer, old, values, err)))
        return false;
    table = writer->table; /* a routine may have ended the statement's load */
    if (txn->storage->nested && !check_undisturbed(writer, old, err)) return false;
    if (old != NULL && values != NULL && !writer->changed_key && !bytes_equal(old->key, buf_view(&writer->row_key))) {
        writer->changed_key = true;
        if (!storage_note_key_change(txn, table, err)) return false;
    }
    size_t first_pending = BUF_COUNT(txn->storage->pending, struct pending *);
    if (old != NULL) pending_remove(txn, old->key);
    if (values != NULL) {
        buf_clear(&writer->row);
        row_encode(table, values, &writer->row);
        if (writer->row.n > ROW_BYTES_MAX)
            return sql_fail(err, "54000", "row is too big: size %zu, maximum size %d", writer->row.n, ROW_BYTES_MAX);
        if (!pending_add(txn, buf_view(&writer->row_key), buf_view(&writer->row), has_primary, err)) return false;
    }
    struct table_row row = {buf_view(&writer->row_key), values};
    for (size_t i = has_primary; i < table->index_count; i++)
        if (!index_keep(txn, table, &table->indexes[i], old, values != NULL ? &row : NULL, &writer->scratch, err))
            return false;
    if (writer->random_column != NULL) across_spare_random(txn, first_pending, writer->random_column);
    if (table->move.storage_id != 0 && !move_keep(txn, table, old, values != NULL ? &row : NULL, &writer->scratch, err))
        return false;
    if (writer->exclusions && values != NULL && !foreign_note_exclusions(txn, table, old, &row, err)) return false;
    if (writer->foreign_keys && !load_checks_foreign_keys(txn, table) &&
        !foreign_note_change(txn, table, old != NULL ? old->values : NULL, values, writer->move, err))
        return false;
    if (has_triggers && !triggers_note_row(txn, table, old != NULL ? old->values : NULL, values, err)) return false;
    writer->net_rows += (values != NULL) - (old != NULL);
    writer->changed_rows++;
    ++*(old == NULL ? &writer->inserted : values == NULL ? &writer->deleted : &writer->updated);
    return pending_make_room(txn, err);
}

bool table_insert(struct table_writer *writer, struct value *values, struct sql_error *err)
{
    struct value none;
    return change_row(writer, NULL, values != NULL ? values : &none, err); /* a table may have no columns */
}

bool table_update(struct table_writer *writer, const struct table_row *old, struct value *values, struct sql_error *err)
{
    return change_row(writer, old, values, err);
}

bool table_move_out(struct table_writer *writer, const struct table_row *old, struct row_move move,
                    struct sql_error *err)
{
    writer->move = move;
    bool ok = change_row(writer, old, NULL, err);
    writer->move = (struct row_move){0};
    return ok;
}

bool table_delete(struct table_writer *writer, const struct table_row *old, struct sql_error *err)
{
    return change_row(writer, old, NULL, err);
}

/* ---- ON CONFLICT ---- */

/* The newest value of a key as this statement has left it, locked. p == NULL: it is absent. */
static bool locked_value(struct sql_txn *txn, struct bytes key, struct bytes *out, bool *out_own, struct sql_error *err)
{
    const struct pending *pending = pending_find(txn, key);
    if (pending == NULL || !(pending->adds || pending->removes || pending->locked)) {
        struct data_value found;
        /* Without DATA_LATEST, so that a row which is newer than a fixed snapshot is a conflict, as in PostgreSQL. */
        if (!storage_get(txn, &key, 1, DATA_UPDATE, 0, &found, err)) return false;
        if (found.skipped) { /* the statement has written it, and passed that on */
            *out_own = found.found;
            *out = found.found ? arena_bytes(&txn->storage->arena, found.value) : (struct bytes){0};
            return true;
        }
        pending_note_locked(txn, key, &found);
        pending = pending_find(txn, key);
    }
    *out_own = pending->adds;
    *out = pending->adds ? pending->value : pending->removes ? (struct bytes){0} : pending->seen;
    return true;
}

/* DO NOTHING does not lock a row that is there, so that it holds up nobody. */
static bool exists_unlocked(struct sql_txn *txn, struct bytes key, bool *out, struct sql_error *err)
{
    struct data_value stored = {0};
    bool written = pending_find(txn, key) != NULL;
    if (!written && !pending_was_passed_on(txn, key, &written, err)) return false;
    if (!written && !storage_get(txn, &key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, err)) return false;
    *out = stored.found;
    bool unseen = stored.found && stored.version != DATA_OWN_VERSION && stored.version > txn_snapshot_time(txn->data);
    return !unseen || txn->settings->isolation == SQL_READ_COMMITTED || sql_txn_ok(txn, ST_CONFLICT, err);
}

/* An UPDATE of an INCLUDE column locks the row, and later writes its entry. Taking the two in that order avoids a deadlock. */
static bool lock_row_of_entry(struct table_writer *writer, const struct index *index, struct bytes key,
                              struct sql_error *err)
{
    struct data_value entry;
    struct bytes row;
    bool own;
    if (!storage_get(writer->txn, &key, 1, DATA_NO_LOCK, DATA_LATEST, &entry, err)) return false;
    if (!entry.found) return true;
    key = storage_row_key(&writer->scratch.arena, writer->table, entry_value_owner(index, entry.value));
    return locked_value(writer->txn, key, &row, &own, err);
}

bool writer_complete_row(struct table_writer *writer, struct value *values, struct arena *arena, struct sql_error *err)
{
    const struct relation *table = writer->table;
    writer->txn->storage->streaming = false;
    arena_reset(&writer->scratch.arena);
    if (!complete_row(writer, values, err)) return false;
    for (size_t i = 0; i < table->column_count; i++) /* the caller may pass them on to table_update */
        if (table->columns[i].generated_sql != NULL) values[i] = value_copy(arena, values[i]);
    return true;
}

/* Looks up the unique entry in writer->scratch.key. */
static bool find_row_of_entry(struct table_writer *writer, const struct index *index, bool for_update,
                              struct arena *arena, struct table_row *out, struct sql_error *err)
{
    struct sql_txn *txn = writer->txn;
    struct bytes key = buf_view(&writer->scratch.key), stored;
    bool own, exists = false;
    if (!for_update && !exists_unlocked(txn, key, &exists, err)) return false;
    if (exists) {
        out->values = ARENA_ARRAY(arena, struct value, writer->table->column_count);
        return true;
    }
    if (for_update && index_holds_values(index) && !lock_row_of_entry(writer, index, key, err)) return false;
    if (!locked_value(txn, key, &stored, &own, err)) return false;
    if (stored.p == NULL) return true;
    if (!index->primary) {
        buf_clear(&writer->row_key);
        buf_put_be32(&writer->row_key, writer->table->storage_id);
        buf_put_bytes(&writer->row_key, entry_value_owner(index, stored));
        key = buf_view(&writer->row_key);
        if (!locked_value(txn, key, &stored, &own, err)) return false;
        if (stored.p == NULL) return sql_txn_ok(txn, ST_CONFLICT, err);
    }
    if (own && for_update) {
        sql_error_set(err, "21000", "ON CONFLICT DO UPDATE command cannot affect row a second time");
        return sql_hint(
            err,
            "Ensure that no rows proposed for insertion within the same command have duplicate constrained values.");
    }
    out->key = arena_bytes(arena, key);
    return row_decode(writer->table, arena_bytes(arena, stored), NULL, arena, &out->values, err);
}

bool writer_find_conflict(struct table_writer *writer, const struct index *index, const struct value *values,
                          bool for_update, struct arena *arena, struct table_row *out, struct sql_error *err)
{
    static const uint8_t no_row[PREFIX_BYTES];
    enum entry_kind kind;
    if (!index_entry(writer->txn, writer->table, index, values, bytes_of(no_row, sizeof no_row), &writer->scratch.arena,
                     &writer->scratch.key, &kind, err))
        return false;
    if (kind != ENTRY_UNIQUE) return true;
    if (!find_row_of_entry(writer, index, for_update, arena, out, err)) return false;
    bool found = out->values != NULL;
    usage_add_reading(writer->txn, writer->table, index, (struct usage_reading){1, found, found});
    return true;
}

static bool find_excluding_row(struct table_writer *writer, const struct index *index, const struct value *values,
                               bool for_update, struct arena *arena, struct table_row *out, struct sql_error *err)
{
    const struct constraint *exclusion = exclusion_of_index(writer->table, index);
    bool found;
    if (exclusion == NULL) return true;
    if (for_update) return sql_fail(err, "42809", "ON CONFLICT DO UPDATE not supported with exclusion constraints");
    if (exclusion->deferrable) {
        sql_error_set(err, "55000", "ON CONFLICT does not support deferrable exclusion constraints as arbiters");
        return blame_constraint(writer->txn, writer->table, exclusion->name, err);
    }
    if (!exclusion_would_conflict(writer->txn, writer->table, exclusion, values, &found, err)) return false;
    if (found) out->values = ARENA_ARRAY(arena, struct value, writer->table->column_count);
    return true;
}

bool table_find_conflict(struct table_writer *writer, struct value *values, const struct index *const *arbiters,
                         size_t arbiter_count, bool for_update, struct arena *arena, struct table_row *out,
                         struct sql_error *err)
{
    if (writer->router != NULL)
        return router_find_conflict(writer->router, values, arbiters, arbiter_count, for_update, arena, out, err);
    for (size_t i = 0; arbiter_count == 0 && i < writer->table->index_count; i++) {
        const struct constraint *deferrable = index_deferrable_key(writer->table, &writer->table->indexes[i]);
        if (deferrable == NULL) continue;
        sql_error_set(err, "55000", "ON CONFLICT does not support deferrable unique constraints as arbiters");
        return blame_constraint(writer->txn, writer->table, deferrable->name, err);
    }
    const struct relation *table = writer->table;
    *out = (struct table_row){0};
    if (!writer_complete_row(writer, values, arena, err)) return false;
    for (size_t i = 0; out->values == NULL && i < (arbiter_count > 0 ? arbiter_count : table->index_count); i++) {
        const struct index *index = arbiter_count > 0 ? arbiters[i] : &table->indexes[i];
        if (index->unique && !writer_find_conflict(writer, index, values, for_update, arena, out, err)) return false;
        if (writer->exclusions && !find_excluding_row(writer, index, values, for_update, arena, out, err)) return false;
    }
    return pending_make_room(writer->txn, err);
}
