/* writer.c - opens and closes the writer of a table, and stores a changed row with its index entries.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "base/mem.h"
#include "data/changes/changes.h"
#include "data/memory_pressure.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/compatible_changes.h"
#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/replication/publication.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/schema_lease.h"
#include "sql/catalog/snapshot_schema.h"
#include "sql/catalog/txn/usage.h"
#include "sql/storage/bulk/move.h"
#include "sql/storage/constraints/across.h"
#include "sql/storage/rows/following.h"
#include "sql/storage/rows/key_share.h"
#include "sql/storage/rows/row_stamp.h"
#include "sql/storage/write/journaling.h"
#include "sql/storage/write/writer_internal.h"

static bool has_keys_to_check(struct sql_txn *txn, const struct relation *relation)
{
    if (relation_has_deferrable_key(relation)) return true;
    if (!foreign_keys_enabled(txn, relation)) return false;
    for (const struct relation *table = relation; table != NULL; table = partition_parent(&txn->names, table))
        if (table->child_count > 0) return true;
    for (size_t i = 0; i < relation->constraint_count; i++)
        if (relation->constraints[i].kind == CONSTRAINT_FOREIGN) return true;
    return false;
}

static unsigned needless_steps(struct sql_txn *txn, const struct relation *table)
{
    return (has_keys_to_check(txn, table) ? 0u : ROW_STEP_FOREIGN_KEYS) |
           (relation_has_exclusion(table) ? 0u : ROW_STEP_EXCLUSIONS) |
           (partition_parent_oid(table) != 0 ? 0u : ROW_STEP_PARTITION_BOUND);
}

bool table_writer_open(struct sql_txn *txn, const struct relation *relation, struct table_writer **out,
                       struct sql_error *err)
{
    return privileges_check_open(txn, relation, true, err) && table_writer_open_authorized(txn, relation, out, err);
}

bool table_writer_open_authorized(struct sql_txn *txn, const struct relation *relation, struct table_writer **out,
                                  struct sql_error *err)
{
    const struct table_expressions *expressions;
    if (!snapshot_check_unpinned(txn, err)) return false;
    if (relation->kind == OBJECT_VIEW && relation->trigger_count > 0) { /* see catalog/objects/view_triggers.h */
        catalog_guard(txn, relation);
        *out = mem_copy(&(struct table_writer){.txn = txn, .table = relation}, sizeof **out);
        return true;
    }
    if (relation->kind != OBJECT_TABLE) return sql_fail(err, "42809", "\"%s\" is not a table", relation->name);
    if (!txn->identity.rules.maintains && !relation_lock(txn, relation, TABLE_ROW_EXCLUSIVE, RELATION_CURRENT, err))
        return false;
    if (!table_expressions(txn, relation, &expressions, err)) return false;
    uint32_t rows_table;
    if (!table_attach(txn, relation, &rows_table, err)) return false;
    if (relation->followed) txn_feed_changes(txn->data);
    struct table_writer *writer = mem_zalloc(sizeof *writer);
    *writer = (struct table_writer){.txn = txn, .table = relation, .expressions = expressions, .oid = relation->oid};
    if (!relation_spans_tables(relation)) /* whose partitions and heirs skip all that it skips */
        table_writer_skip(writer, needless_steps(txn, relation));
    writer->stamp = row_stamp_current(txn);
    partition_guard_ancestors(txn, relation);
    *out = writer;
    return true;
}

void table_writer_skip(struct table_writer *writer, unsigned steps) { writer->skipped_steps |= steps; }

void writer_set_rewriting(struct table_writer *writer)
{
    writer->rewriting = true;
    table_writer_skip(writer, ROW_STEP_STATEMENT_TRIGGERS | ROW_STEP_ROW_TRIGGERS | ROW_STEP_PUBLICATIONS |
                                  ROW_STEP_PARTITION_BOUND | ROW_STEP_FOREIGN_KEYS | ROW_STEP_EXCLUSIONS |
                                  ROW_STEP_DOMAINS);
}

void writer_set_random_column(struct table_writer *writer, const struct column *column)
{
    writer->random_column = column;
}

/* A COPY can't be run again, so it goes on with the partition that a load or DDL has left behind. */
static bool lock_partition(struct table_writer *parent, const struct relation **partition, struct sql_error *err)
{
    struct sql_txn *txn = parent->txn;
    const struct schema_view *view = txn->names.view;
    bool is_copy = txn->run->irrevocable && txn->storage->streaming;
    if (is_copy && (*partition)->version != DATA_OWN_VERSION &&
        !(relation_lock(txn, *partition, TABLE_ROW_EXCLUSIVE, 0, err) && catalog_refresh_if_reachable(txn, err)))
        return false;
    const struct relation *routed_to = *partition;
    const struct relation *newest_parent = schema_object(&txn->names, parent->oid);
    if (!is_copy && txn->names.view == view &&
        (newest_parent == parent->table || !relation_is_partitioned(parent->table) ||
         (newest_parent != NULL && newest_parent->version == DATA_OWN_VERSION)))
        return true;
    *partition = schema_object(&txn->names, routed_to->oid);
    return (*partition != NULL &&
            (newest_parent == parent->table || partition_takes_same_rows(routed_to, *partition, parent->table))) ||
           sql_txn_stale(txn, err);
}

bool writer_of_partition(struct table_writer *parent, const struct relation *partition, struct table_writer **out,
                         struct sql_error *err)
{
    if (partition == NULL) {
        sql_txn_stale(parent->txn, err);
        return false;
    }
    *out = map_get(&parent->partitions, partition->oid);
    if (*out != NULL) return true;
    if (!lock_partition(parent, &partition, err) || !table_writer_open_authorized(parent->txn, partition, out, err))
        return false;
    map_set(&parent->partitions, partition->oid, *out);
    table_writer_skip(*out, parent->skipped_steps);
    (*out)->stamp = parent->stamp;
    (*out)->rewriting = parent->rewriting;
    (*out)->only_copies = parent->only_copies;
    (*out)->random_column = parent->random_column;
    return true;
}

bool writer_follow_load(struct table_writer *writer, struct sql_error *err)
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
    usage_add(&writer->txn->runtime, writer->oid, USAGE_INSERTED, writer->inserted);
    usage_add(&writer->txn->runtime, writer->oid, USAGE_UPDATED, writer->updated);
    usage_add(&writer->txn->runtime, writer->oid, USAGE_DELETED, writer->deleted);
    writer->inserted = writer->updated = writer->deleted = 0;
}

bool table_writer_finish(struct table_writer *writer, struct sql_error *err)
{
    count_changes(writer);
    if (writer->txn->storage->suspended == 0) writer->txn->storage->progress.has_read_all = true;
    if (!load_finish(writer->txn, err) || !writer_follow_load(writer, err)) return false;
    if (writer->table->kind == OBJECT_VIEW) return true;
    uint64_t oid;
    void *partition;
    for (size_t at = 0; map_each(&writer->partitions, &at, &oid, &partition);)
        if (!table_writer_finish(partition, err)) return false;
    statistics_note_changes(writer->txn, writer->table, writer->net_rows, writer->changed_rows);
    return true;
}

void table_writer_close(struct table_writer *writer)
{
    if (writer == NULL) return;
    count_changes(writer);
    uint64_t oid;
    void *partition;
    for (size_t at = 0; map_each(&writer->partitions, &at, &oid, &partition);) table_writer_close(partition);
    map_deinit(&writer->partitions);
    conflict_batch_free(writer->conflicts);
    entry_scratch_deinit(&writer->scratch);
    arena_deinit(&writer->values);
    buf_deinit(&writer->row_key);
    buf_deinit(&writer->row);
    mem_free(writer);
}

/* ---- storing a row ---- */

/* With the shard's suffix, it is unique in the cluster. */
static uint64_t next_row_id(struct sql_engine *engine)
{
    return engine->last_row_id = MAX(engine->last_row_id + 1, env_wall_ms(engine->env) << 20);
}

uint32_t row_stamp_current(struct sql_txn *txn)
{
    if (txn->storage->stamp == NO_STAMP) {
        uint64_t hash = hash_u64(hash_u64(next_row_id(txn->engine)) + txn->engine->row_id_suffix);
        txn->storage->stamp = FIRST_STAMP | (uint32_t)hash;
    }
    return txn->storage->stamp;
}

uint32_t table_writer_stamp(const struct table_writer *writer) { return writer->stamp; }

/* The key of a row of a table without a primary key rises with time, so that a scan gives rows about as they came. */
static void put_hidden_key(struct sql_engine *engine, struct buf *out)
{
    buf_put_be64(out, next_row_id(engine));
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
        placed_put_head(table, NULL, key, &writer->row_key);
    }
    if (old == NULL) put_hidden_key(writer->txn->engine, &writer->row_key);
    else buf_put(&writer->row_key, old->key.p + writer->row_key.n, old->key.n - writer->row_key.n);
    return true;
}

bool writer_check_definition(struct table_writer *writer, struct sql_error *err)
{
    const struct relation *now = schema_object(&writer->txn->names, writer->table->oid);
    return writer->rewriting || now == writer->table || (now != NULL && now->version != DATA_OWN_VERSION) ||
           sql_fail(err, "55006", "cannot alter \"%s\" because it is being used by active queries in this session",
                    writer->table->name);
}

/* Those who follow a table could not tell such changes from the rows that the rewrite has copied. */
static bool was_rewritten(const struct sql_txn *txn, const struct relation *table)
{
    const struct relation *old = table->version == DATA_OWN_VERSION ? schema_view_object(txn->catalog.base, table->oid)
                                                                    : NULL;
    return old != NULL && old->storage_id != table->storage_id && old->truncations == table->truncations &&
           old->loads == table->loads;
}

bool writer_check_published(struct table_writer *writer, const struct row_change *change, struct sql_error *err)
{
    const struct relation *table = writer->table;
    enum published_action action = change->old == NULL      ? PUBLISH_INSERT
                                   : change->values == NULL ? PUBLISH_DELETE
                                                            : PUBLISH_UPDATE;
    if ((writer->checked_actions & action) != 0) return true;
    writer->checked_actions |= action;
    if (action != PUBLISH_INSERT && !publications_check_identity(&writer->txn->names, table, action, err)) return false;
    bool unidentified = action != PUBLISH_INSERT && table->replica_identity != 'f' &&
                        table_identity_index(table) == NULL;
    if (!(unidentified || was_rewritten(writer->txn, table)) ||
        !(table_published_actions(&writer->txn->names, table) & action))
        return true;
    if (!unidentified) return sql_unsupported(err, "changing a published table in the transaction that rewrote it");
    bool updates = action == PUBLISH_UPDATE;
    sql_error_set(err, "55000", "cannot %s table \"%s\" because it does not have a replica identity and publishes %s",
                  updates ? "update" : "delete from", table->name, updates ? "updates" : "deletes");
    return sql_hint(err, "Give it a primary key, or use ALTER TABLE ... REPLICA IDENTITY.");
}

static bool note_key_change(struct table_writer *writer, struct bytes from, struct bytes to, struct sql_error *err)
{
    return following_note(writer->txn, writer->table, &writer->key_change_group, from, to, err);
}

/* Whether the old row may have stood in the way of another transaction's change. Unique indexes report their own entries. */
static bool may_free_way(const struct table_writer *writer, bool leaves_key)
{
    const struct relation *table = writer->table;
    for (const struct constraint *rule = table->constraints; rule < table->constraints + table->constraint_count;
         rule++)
        if (rule->kind == CONSTRAINT_EXCLUSION || (constraint_is_key(rule) && rule->deferrable) ||
            (rule->kind == CONSTRAINT_FOREIGN && leaves_key))
            return true;
    return leaves_key && relation_primary(table) != NULL;
}

static bool remove_old_row(struct table_writer *writer, const struct row_change *change, bool moves_out,
                           uint64_t *taken_at, struct sql_error *err)
{
    const struct table_row *old = change->old;
    ASSERT(get_be32(old->key.p) == writer->table->storage_id);
    bool is_update = change->values != NULL;
    bool gets_other_key = moves_out || (is_update && !bytes_equal(old->key, buf_view(&writer->row_key)));
    struct pending *removal = pending_remove(writer->txn, old->key);
    pending_note_taken(removal, taken_at);
    removal->changes_key = gets_other_key ||
                           (is_update && changes_unique_key(writer->table, old->values, change->values));
    if (may_free_way(writer, !is_update || gets_other_key)) removal->frees = FREES_ROW;
    if (gets_other_key)
        return note_key_change(writer, old->key, moves_out ? BYTES_LIT("") : buf_view(&writer->row_key), err);
    /* Uniqueness is checked when the statement ends, so the new row may have come first. */
    return is_update || !removal->adds || note_key_change(writer, BYTES_LIT(""), old->key, err);
}

/* Whether a new row takes the primary key of one that the transaction has deleted. */
static bool replaces_row(struct table_writer *writer, bool *out, struct sql_error *err)
{
    struct sql_txn *txn = writer->txn;
    *out = false;
    if (txn->storage->rows_deleted == 0 || writer->rewriting) return true;
    return pending_is_deleted(txn, buf_view(&writer->row_key), out, err);
}

static bool has_drawn_key(struct table_writer *writer, const struct value *values)
{
    const struct index *primary = relation_primary(writer->table);
    if (primary == NULL || primary->key_count != 1) return false;
    const struct column *column = &writer->table->columns[primary->keys[0].column];
    return column->default_sql != NULL && type_is_integer(column->type) &&
           sequence_has_just_given(writer->txn, values[primary->keys[0].column].i);
}

/* Before the row is copied for the first time. */
static bool check_nodes_have_room(const struct table_writer *writer, const struct value *values, struct sql_error *err)
{
    size_t bytes = 0, bytes_max = data_largest_value(data_of(writer->txn->data));
    for (size_t i = 0; bytes_max != SIZE_MAX && i < writer->table->column_count; i++) bytes += values[i].n;
    if (bytes <= bytes_max || writer->only_copies) return true;
    sql_error_set(err, "54000", "row is too big for the nodes' memory-limit: size %zu, maximum size %zu", bytes,
                  bytes_max);
    return sql_hint(err, "A row may take about a twelfth of the smallest --memory-limit of the cluster's nodes.");
}

static bool add_new_row(struct table_writer *writer, const struct row_change *change, struct sql_error *err)
{
    bool has_primary = relation_primary(writer->table) != NULL, replaces = false;
    if (!check_nodes_have_room(writer, change->values, err)) return false;
    buf_clear(&writer->row);
    row_stamp_put(writer->stamp, &writer->row);
    row_encode(writer->table, change->values, &writer->row);
    if (row_without_stamp(buf_view(&writer->row)).n > ROW_BYTES_MAX)
        return sql_fail(err, "54000", "row is too big: size %zu, maximum size %d", writer->row.n, ROW_BYTES_MAX);
    if (change->old == NULL && has_primary && !replaces_row(writer, &replaces, err)) return false;
    struct bytes key = buf_view(&writer->row_key);
    if ((replaces && !note_key_change(writer, BYTES_LIT(""), key, err)) ||
        !pending_add(writer->txn, key, buf_view(&writer->row), has_primary, err))
        return false;
    struct pending *pending = change->old == NULL && has_drawn_key(writer, change->values)
                                  ? pending_find(writer->txn, key)
                                  : NULL;
    if (pending != NULL) pending->is_drawn = true;
    return true;
}

bool writer_store(struct table_writer *writer, const struct row_change *change, bool moves_out, struct sql_error *err)
{
    struct sql_txn *txn = writer->txn;
    const struct relation *table = writer->table;
    const struct table_row *old = change->old;
    struct value *values = change->values;
    if (writer->changed_rows == 0 && !writer->rewriting) across_note_writer(txn, table);
    if (txn->storage->streaming) txn->storage->streamed_id = table->storage_id;
    uint64_t taken_at = NOT_TAKEN;
    size_t first_pending = BUF_COUNT(txn->storage->pending, struct pending *);
    if ((values != NULL && !make_row_key(writer, old, values, err)) ||
        (old != NULL && !remove_old_row(writer, change, moves_out, &taken_at, err)) ||
        (values != NULL && !add_new_row(writer, change, err)))
        return false;
    const struct table_row row = {buf_view(&writer->row_key), values}, *new_row = values != NULL ? &row : NULL;
    for (size_t i = relation_primary(table) != NULL; i < table->index_count; i++)
        if (!index_keep(txn, table, &table->indexes[i], old, new_row, &writer->scratch, &taken_at, err)) return false;
    if (writer->random_column != NULL) across_spare_random(txn, first_pending, writer->random_column);
    if (table->move.storage_id != 0 && !move_keep(txn, table, old, new_row, &writer->scratch, err)) return false;
    if (!journaling_note_row(writer, change, taken_at, err)) return false;
    buf_clear_keep(&writer->row, 1 << 20);
    txn->storage->rows_removed += old != NULL;
    txn->storage->rows_deleted += values == NULL;
    writer->net_rows += (values != NULL) - (old != NULL);
    writer->changed_rows++;
    ++*(old == NULL ? &writer->inserted : values == NULL ? &writer->deleted : &writer->updated);
    return true;
}
