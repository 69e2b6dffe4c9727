/* regional.c - where tables are at home, and which of their markers a change of the schema rewrites.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/placement/regional.h"

#include "base/mutation.h"
#include "data/txn/regional.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/txn/txn.h"

typedef const struct relation *table_pointer;

struct home table_home(const struct sql_txn *txn, const struct relation *table)
{
    struct home home = table->placement.home, of_database = data_table_home(data_of(txn->data), txn->database->table);
    home_inherit(&home, &of_database);
    return home;
}

bool table_is_here(const struct sql_txn *txn, const struct relation *table)
{
    struct home home = table->placement.home.region[0] != 0 ? table->placement.home : table_home(txn, table);
    return home.region[0] != 0 && strcmp(home.region, data_own_region(data_of(txn->data))) == 0;
}

const struct relation *regional_parent(struct sql_names *names, const struct relation *table)
{
    const struct relation *parent = table_has_home(table) ? partition_parent(names, table) : NULL;
    return parent != NULL && table_is_by_region(parent) ? parent : NULL;
}

bool index_crosses_regions(const struct relation *parent, const struct index *index)
{
    if (index == NULL || !index->unique || !table_is_by_region(parent)) return false;
    for (size_t k = 0; k < index->key_count; k++)
        if (index->keys[k].column == partition_key_column(parent, 0) && index->keys[k].sort_key_version == 0)
            return false;
    return true;
}

size_t tables_here_first(const struct sql_txn *txn, const struct relation **tables, size_t count)
{
    size_t here = 0;
    for (size_t i = 0; i < count; i++) {
        const struct relation *table = tables[i];
        if (!table_is_here(txn, table)) continue;
        tables[i] = tables[here];
        tables[here++] = table;
    }
    return here;
}

const struct relation *regional_nearest(struct sql_txn *txn, const struct relation *table)
{
    for (size_t i = 0; table_is_by_region(table) && i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        if (partition != NULL && table_has_home(partition) && table_is_here(txn, partition)) return partition;
    }
    return table_has_home(table) ? table : NULL;
}

void regional_tables_below(struct sql_names *names, const struct relation *relation, struct buf *out)
{
    struct buf open = {0};
    struct map seen = {0};
    buf_put(&open, &relation, sizeof(table_pointer));
    for (size_t at = 0; at < BUF_COUNT(open, table_pointer); at++) {
        const struct relation *next = BUF_ITEMS(open, table_pointer)[at];
        if (next == NULL || map_set(&seen, next->oid, out) != NULL) continue;
        if (table_has_home(next)) buf_put(out, &next, sizeof(table_pointer));
        for (size_t i = 0; i < partition_count(next); i++)
            buf_put(&open, &(table_pointer){partition_at(names, next, i)}, sizeof(table_pointer));
        for (size_t i = 0; next->kind == OBJECT_VIEW && i < next->depends_on_count; i++)
            buf_put(&open, &(table_pointer){schema_object(names, next->depends_on[i])}, sizeof(table_pointer));
    }
    map_deinit(&seen);
    buf_deinit(&open);
}

static const struct relation *next_with_home(struct sql_names *names, uint32_t *after_oid)
{
    const struct relation *table;
    while ((table = schema_next_linked(names, link_of_id(LINK_PLACED, 0), after_oid)) != NULL && !table_has_home(table))
        continue;
    return table;
}

bool database_has_homes(struct sql_names *names) { return next_with_home(names, &(uint32_t){0}) != NULL; }

/* ---- markers ---- */

static bool has_user_type(const struct relation *table)
{
    for (size_t i = 0; i < table->column_count; i++)
        if (table->columns[i].type >= TYPE_FIRST_USER) return true;
    return false;
}

/* Lists the tables whose statements may rely on an object. Writers must learn of a change of it if it is `guarded`. */
static void list_reliant(struct sql_names *names, const struct relation *old, struct buf *guarded, struct buf *others)
{
    if (old->temporary) return;
    if (old->kind == OBJECT_TABLE) {
        if (table_is_by_region(old)) regional_tables_below(names, old, guarded);
    } else if (old->kind == OBJECT_SEQUENCE) {
        if (old->sequence.owner_oid != 0)
            regional_tables_below(names, schema_object(names, old->sequence.owner_oid), guarded);
    } else if (old->kind == OBJECT_VIEW) {
        regional_tables_below(names, old, others);
    } else if (old->kind != OBJECT_PUBLICATION && old->kind != OBJECT_EVENT_TRIGGER &&
               old->kind != OBJECT_QUERY_SETTINGS) {
        bool is_type = old->kind == OBJECT_ENUM || old->kind == OBJECT_COMPOSITE;
        const struct relation *table;
        for (uint32_t after = 0; (table = next_with_home(names, &after)) != NULL;)
            buf_put(is_type && has_user_type(table) ? guarded : others, &table, sizeof(table_pointer));
    }
}

static bool rewrite_listed(struct sql_txn *txn, struct buf *tables, bool guarded, struct sql_error *err)
{
    bool ok = true;
    for (size_t i = 0; ok && i < BUF_COUNT(*tables, table_pointer); i++) {
        const struct relation *table = BUF_ITEMS(*tables, table_pointer)[i];
        ok = table->version == DATA_OWN_VERSION || placement_mark_again(txn, table, guarded, err);
    }
    buf_clear(tables);
    return ok;
}

bool regional_rewrite_markers(struct sql_txn *txn, struct sql_error *err)
{
    struct buf guarded = {0}, others = {0};
    struct map seen = {0};
    bool ok = true;
    if (MUTATION("regional_markers_not_rewritten")) return true;
    for (size_t i = 0; ok && i < BUF_COUNT(txn->catalog.changes, struct catalog_change); i++) {
        uint32_t oid = BUF_ITEMS(txn->catalog.changes, struct catalog_change)[i].oid;
        const struct relation *old = schema_view_object(txn->catalog.base, oid);
        if (old == NULL || map_set(&seen, oid, txn) != NULL) continue;
        list_reliant(&txn->names, old, &guarded, &others);
        ok = rewrite_listed(txn, &guarded, true, err) && rewrite_listed(txn, &others, false, err) &&
             sql_txn_poll(txn, err);
    }
    map_deinit(&seen);
    buf_deinit(&guarded);
    buf_deinit(&others);
    return ok;
}
