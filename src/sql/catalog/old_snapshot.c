/* old_snapshot.c - what a snapshot can read of a table whose definition is newer than it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/old_snapshot.h"

#include "sql/catalog/partitions.h"
#include "sql/catalog/placement.h"
#include "sql/catalog/routine.h"
#include "sql/catalog/table_group.h"
#include "sql/catalog/txn.h"

/* How one committed definition looks from one snapshot. */
struct earlier_table {
    uint32_t oid;
    hlc_t snapshot, version;
    const struct relation *then; /* has the indexes that can be used. NULL: the table can't be read */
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

/* Apart from the storage ids: whether the same tables hold the rows, and the planner assumes nothing new of them. */
static bool is_alike(const struct relation *then, const struct relation *now)
{
    bool alike = then->placement.kind == now->placement.kind && placement_is_same(&then->placement, &now->placement) &&
                 then->cache_id == now->cache_id && partition_count(then) == partition_count(now);
    for (size_t i = 0; alike && i < partition_count(now); i++)
        alike = then->partitioning->partitions[i] == now->partitioning->partitions[i];
    for (size_t i = 0; alike && i < now->column_count; i++) {
        int position = relation_column_by_number(then, now->columns[i].number);
        alike = !now->columns[i].not_null ||
                (position >= 0 ? then->columns[position].not_null : now->columns[i].missing.p != NULL);
    }
    return alike;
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

/* It reads in a session of its own, since the transaction's would show its own DDL. */
static bool look_back(struct sql_txn *txn, const struct relation *now, struct earlier_table *out, struct sql_error *err)
{
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_OBJECT, now->oid);
    struct data_value stored;
    uint32_t rows_table;
    if (!placement_table(txn, now, &rows_table, err)) return false;
    struct data_session *past = data_session_fork(txn->data);
    data_see(past, out->snapshot); /* it may be ahead of this node's clock */
    txn_begin(past, (struct txn_options){.as_of = out->snapshot});
    enum status st = data_get(past, txn->database->table, &key, 1, DATA_NO_LOCK, 0, &stored, &txn->data_error);
    const struct relation *then = st == ST_OK && stored.found ? object_decode(stored.value) : NULL;
    bool alike = then != NULL && is_alike(then, now) && !has_newer_trigger(txn, now, out->snapshot), had_rows = true;
    if (alike && then->storage_id == now->storage_id) out->then = object_ref(then);
    else if (alike && then->loads != now->loads) st = has_rows(txn, past, rows_table, then, &had_rows);
    object_unref(then);
    data_session_close(past);
    if (st == ST_OK && !had_rows) {
        out->then = object_ref(now);
        out->own_rows_only = true;
    }
    return st == ST_TOO_OLD || sql_txn_ok(txn, st, err);
}

static bool find_earlier(struct sql_txn *txn, const struct relation *table, struct earlier_table *out,
                         struct sql_error *err)
{
    const struct relation *committed = committed_definition(txn, table);
    struct buf *known = &txn->catalog.earlier;
    *out = (struct earlier_table){table->oid, txn_snapshot_time(txn->data)};
    if (committed == NULL || committed->version <= out->snapshot) {
        out->then = committed != NULL ? committed : table;
        return true;
    }
    out->version = committed->version;
    for (size_t i = 0; i < BUF_COUNT(*known, struct earlier_table); i++) {
        const struct earlier_table *it = &BUF_ITEMS(*known, struct earlier_table)[i];
        if (it->oid != out->oid || it->snapshot != out->snapshot || it->version != out->version) continue;
        *out = *it;
        return true;
    }
    if (!look_back(txn, committed, out, err)) return false;
    buf_put(known, out, sizeof *out);
    return true;
}

bool snapshot_check_table(struct sql_txn *txn, const struct relation *table, bool *out_own_rows_only,
                          struct sql_error *err)
{
    struct earlier_table earlier;
    if (!find_earlier(txn, table, &earlier, err)) return false;
    if (earlier.then == NULL)
        return sql_fail(err, "40001", "table \"%s\" was created or altered after the snapshot of this transaction",
                        table->name);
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

void snapshot_forget_tables(struct sql_txn *txn)
{
    struct buf *known = &txn->catalog.earlier;
    for (size_t i = 0; i < BUF_COUNT(*known, struct earlier_table); i++)
        object_unref(BUF_ITEMS(*known, struct earlier_table)[i].then);
    buf_deinit(known);
}
