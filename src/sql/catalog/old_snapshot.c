/* old_snapshot.c - what a snapshot can read of a table whose definition is newer than it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/old_snapshot.h"

#include "sql/catalog/objects/routine.h"
#include "sql/catalog/partitions/inheritance.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/snapshot_schema.h"
#include "sql/catalog/txn/txn.h"

/* How one committed definition looks from one snapshot. */
struct earlier_table {
    uint32_t oid;
    hlc_t version;
    const struct relation *then; /* has the indexes that can be used. NULL: no committed row can be read */
    bool own_rows_only;
};

bool snapshot_is_behind_schema(const struct sql_txn *txn)
{
    hlc_t snapshot = txn_snapshot_time(txn->data);
    return snapshot != 0 && txn->catalog.past == NULL &&
           (txn->catalog.version > snapshot ||
            (txn->catalog.changes.n != 0 && txn->settings->isolation != SQL_READ_COMMITTED));
}

/* The committed definition under which others have written the table's rows. NULL if all rows are the transaction's own, or
 * if the snapshot was taken while it had the table's lock, as every snapshot of READ COMMITTED that meets its own DDL is. */
static const struct relation *committed_definition(const struct sql_txn *txn, const struct relation *table)
{
    if (table->kind != OBJECT_TABLE || txn_snapshot_time(txn->data) == 0) return NULL;
    if (table->version != DATA_OWN_VERSION) return table;
    if (txn->settings->isolation == SQL_READ_COMMITTED) return NULL;
    const struct relation *committed = schema_view_object(txn->catalog.base, table->oid);
    return committed != NULL && committed->storage_id == table->storage_id ? committed : NULL;
}

bool snapshot_predates_table(struct sql_txn *txn, const struct relation *table)
{
    for (size_t i = 0; i < partition_count(table) && snapshot_is_behind_schema(txn); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        if (partition != NULL && snapshot_predates_table(txn, partition)) return true;
    }
    const struct relation *committed = committed_definition(txn, table);
    return committed != NULL && committed->version > txn_snapshot_time(txn->data);
}

/* ---- the definition at the snapshot ---- */

/* Whether the newest partitions and heirs still lead to all rows of the snapshot. A default partition may have had rows that
 * pruning now seeks in a new one. */
static bool keeps_children(struct sql_txn *txn, const struct relation *then, const struct relation *now)
{
    for (size_t i = 0; i < partition_count(then); i++) {
        uint32_t oid = then->partitioning->partitions[i];
        const struct relation *was = schema_view_object(txn->catalog.snapshot->view, oid),
                              *is = schema_view_object(txn->catalog.base, oid);
        if (was == NULL || is == NULL || partition_parent_oid(is) != now->oid ||
            strcmp(was->partitioning->bound.shown, is->partitioning->bound.shown) != 0 ||
            (was->partitioning->bound.is_default && partition_count(now) != partition_count(then)))
            return false;
    }
    for (size_t i = 0; i < then->heirs.count; i++) {
        const struct relation *heir = schema_view_object(txn->catalog.snapshot->view, then->heirs.items[i]);
        if (heir != NULL && !heir->temporary && !oid_list_has(now->heirs, heir->oid)) return false;
    }
    return true;
}

/* Such a function may rely on rows that were committed with it. */
static bool has_newer_trigger(struct sql_txn *txn, const struct relation *table, hlc_t snapshot)
{
    for (size_t i = 0; i < table->trigger_count; i++) {
        const struct relation *routine = schema_view_object(txn->names.view, table->triggers[i].routine_oid);
        if (routine != NULL && routine->version > snapshot) return true;
    }
    return false;
}

static enum status has_rows(struct sql_txn *txn, struct data_session *past, uint32_t rows_table,
                            const struct relation *then, bool *out)
{
    uint8_t id[sizeof then->storage_id];
    put_be32(id, then->storage_id);
    struct rows_cursor cursor = {past, rows_table, then, DATA_KEYS_ONLY, .expected_rows = 1};
    enum status st = ST_OK;
    *out = false;
    for (size_t count = 1; st == ST_OK && count > 0 && !*out;) {
        const struct data_row *rows;
        st = rows_cursor_next(&cursor, &rows, &count, &txn->data_error);
        for (size_t i = 0; st == ST_OK && i < count; i++)
            *out |= !placement_rotates_keys(&then->placement) ||
                    (rows[i].key.n > sizeof id &&
                     memcmp(rows[i].key.p + rows[i].key.n - sizeof id, id, sizeof id) == 0);
    }
    rows_cursor_close(&cursor);
    return st;
}

static bool look_back(struct sql_txn *txn, const struct relation *now, struct earlier_table *out, struct sql_error *err)
{
    hlc_t snapshot = txn_snapshot_time(txn->data);
    const struct relation *then = schema_view_object(txn->catalog.snapshot->view, now->oid);
    if (then == NULL) { /* as in PostgreSQL; snapshot_check_name has made sure that it stands for no other table */
        out->own_rows_only = txn->catalog.runs_queries && !txn->historic &&
                             txn->settings->isolation != SQL_READ_COMMITTED;
        return true;
    }
    if (!definitions_agree(then, now) || !keeps_children(txn, then, now) || has_newer_trigger(txn, now, snapshot))
        return true;
    if (then->storage_id == now->storage_id) out->then = then;
    if (out->then != NULL || then->loads == now->loads) return true;
    uint32_t rows_table;
    bool had_rows;
    if (!placement_table(txn, now, &rows_table, err)) return false;
    struct data_session *past = data_session_fork(txn->data);
    data_see(past, snapshot); /* it may be ahead of this node's clock */
    txn_begin(past, (struct txn_options){.as_of = snapshot});
    enum status st = has_rows(txn, past, rows_table, then, &had_rows);
    data_session_close(past);
    out->own_rows_only = st == ST_OK && !had_rows;
    return st == ST_TOO_OLD || sql_txn_ok(txn, st, err);
}

static bool fail_changed(const struct relation *table, struct sql_error *err)
{
    return sql_fail(err, "40001", "table \"%s\" was created or altered after the snapshot of this transaction",
                    table->name);
}

static bool load_schema(struct sql_txn *txn, const struct relation *changed, struct sql_error *err)
{
    return snapshot_schema_load(txn, err) || (strcmp(err->sqlstate, "72000") == 0 && fail_changed(changed, err));
}

static bool find_earlier(struct sql_txn *txn, const struct relation *table, struct earlier_table *out,
                         struct sql_error *err)
{
    const struct relation *committed = committed_definition(txn, table);
    *out = (struct earlier_table){table->oid};
    if (committed == NULL || committed->version <= txn_snapshot_time(txn->data)) {
        out->then = committed != NULL ? committed : table;
        return true;
    }
    if (!load_schema(txn, table, err)) return false;
    struct buf *known = &txn->catalog.snapshot->earlier;
    const struct earlier_table *all = BUF_ITEMS(*known, struct earlier_table);
    size_t at = 0, count = BUF_COUNT(*known, struct earlier_table);
    out->version = committed->version;
    while (at < count && (all[at].oid != out->oid || all[at].version != out->version)) at++;
    if (at < count) *out = all[at];
    else if (look_back(txn, committed, out, err)) buf_put(known, out, sizeof *out);
    else return false;
    if (out->own_rows_only) out->then = committed;
    return true;
}

bool snapshot_check_table(struct sql_txn *txn, const struct relation *table, bool *out_own_rows_only,
                          struct sql_error *err)
{
    struct earlier_table earlier;
    if (!find_earlier(txn, table, &earlier, err)) return false;
    if (earlier.then == NULL) return fail_changed(table, err);
    /* Its guard accepts a further partition or heir, whose rows a SERIALIZABLE reader would have missed. */
    if (relation_spans_tables(table) && !table_is_by_region(table) &&
        schema_view_object(txn->catalog.base, table->oid) == table)
        snapshot_note_definition(txn, table);
    *out_own_rows_only = earlier.own_rows_only;
    if (!earlier.own_rows_only || txn->settings->isolation != SQL_SERIALIZABLE) return true;
    /* The commit would take rows that were loaded before the snapshot for unchanged. It does notice the new definition. */
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_OBJECT, table->oid);
    struct data_value ignored;
    return sql_txn_ok(
        txn, data_get(txn->data, txn->database->table, &key, 1, DATA_NO_LOCK, 0, &ignored, &txn->data_error), err);
}

bool snapshot_can_use_index(struct sql_txn *txn, const struct relation *table, const struct index *index)
{
    if (index->primary) return true;
    for (size_t i = 0; i < partition_count(table) && snapshot_is_behind_schema(txn); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        const struct index *own = partition != NULL ? partition_index(partition, index) : NULL;
        if (own != NULL && !snapshot_can_use_index(txn, partition, own)) return false;
    }
    struct earlier_table earlier;
    struct sql_error ignored; /* the scan of the table meets it again */
    if (!find_earlier(txn, table, &earlier, &ignored) || earlier.then == NULL) return false;
    if (earlier.then == table) return true;
    for (size_t i = 0; i < earlier.then->index_count; i++)
        if (earlier.then->indexes[i].storage_id == index->storage_id) return earlier.then->indexes[i].valid;
    return false;
}

bool snapshot_can_trust_not_null(struct sql_txn *txn, const struct relation *table, const struct column *column)
{
    if (!column->not_null || !snapshot_is_behind_schema(txn)) return column->not_null;
    for (size_t i = 0; i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        int position = partition != NULL ? relation_find_column(partition, column->name) : -1;
        if (position < 0 || !snapshot_can_trust_not_null(txn, partition, &partition->columns[position])) return false;
    }
    struct earlier_table earlier;
    struct sql_error ignored; /* the scan of the table meets it again */
    if (!find_earlier(txn, table, &earlier, &ignored) || earlier.then == NULL) return false;
    int position = relation_column_by_number(earlier.then, column->number);
    return position >= 0 ? earlier.then->columns[position].not_null : column->missing.p != NULL;
}

static bool keeps_sources(const struct relation *then, const struct relation *now)
{
    struct oid_list sources = {now->depends_on, now->depends_on_count};
    for (size_t i = 0; i < then->depends_on_count; i++)
        if (!oid_list_has(sources, then->depends_on[i])) return false;
    return true;
}

/* The transaction's own DDL does not count, so it goes by the committed names. */
bool snapshot_check_name(struct sql_txn *txn, const struct relation *relation, struct sql_error *err)
{
    if (!snapshot_is_behind_schema(txn) || snapshot_is_pinned(txn) || relation->kind == OBJECT_SEQUENCE) return true;
    const struct relation *now = schema_view_object(txn->catalog.base, relation->oid);
    const struct relation *namespace = now != NULL ? schema_view_object(txn->catalog.base, now->namespace_oid) : NULL;
    if (namespace == NULL || MAX(now->version, namespace->version) <= txn_snapshot_time(txn->data)) return true;
    if (!load_schema(txn, relation, err)) return false;
    struct sql_names names = txn->names;
    names.view = txn->catalog.snapshot->view;
    names.lookups = NULL;
    const struct relation *then = schema_find_relation(&names, namespace->name, now->name);
    if (then == NULL && schema_find_relation(&txn->names, NULL, now->name) == relation)
        then = schema_find_relation(&names, NULL, now->name); /* which it now hides in the search path */
    if (then == NULL) return true;
    bool is_same = now->kind == OBJECT_VIEW ? then->kind == OBJECT_VIEW && keeps_sources(then, now)
                                            : then->oid == now->oid;
    return is_same || fail_changed(relation, err);
}
