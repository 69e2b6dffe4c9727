/* rewrite.c - gives a table new storage, and copies its rows there.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/tables/rewrite.h"

#include "sql/ddl/indexes/index_functions.h"
#include "sql/ddl/prove.h"

/* A pending check names its row by its storage id, and would not find it under another. */
bool table_renew_storage(struct ddl *ddl, struct relation *table)
{
    return ddl_check_nothing_pending(
               ddl, table, ddl->tag != NULL && strncmp(ddl->tag, "TRUNCATE", 8) == 0 ? "TRUNCATE" : "ALTER TABLE") &&
           catalog_renew_storage(ddl->txn, table, ddl->err);
}

/* The new definition has the old one's columns, and perhaps one more at the end. */
struct conversion {
    struct sql_txn *txn;
    size_t old_count, new_count;
    const struct row_expression *const *computed;
};

static bool convert_row(void *ctx, const struct value *old_values, struct value *new_values, struct arena *scratch,
                        struct sql_error *err)
{
    const struct conversion *conversion = ctx;
    for (size_t i = 0; i < conversion->new_count; i++) {
        new_values[i] = i < conversion->old_count ? old_values[i] : value_null();
        if (conversion->computed != NULL && conversion->computed[i] != NULL &&
            !row_expression_eval(conversion->txn, conversion->computed[i], old_values, scratch, &new_values[i], err))
            return false;
    }
    return true;
}

bool table_rewrite_but_indexes(struct ddl *ddl, struct relation *table, const struct row_expression *const *computed,
                               const bool *kept)
{
    const struct relation *old = ddl_object(ddl, table->oid);
    struct conversion conversion = {ddl->txn, old->column_count, table->column_count, computed};
    for (size_t i = 0; i < table->index_count; i++)
        if (!index_choose_zone_rules(ddl, table, &table->indexes[i])) return false;
    if (!placement_check(ddl, table) || !table_renew_storage(ddl, table)) return false;
    for (size_t i = 0; kept != NULL && i < table->index_count; i++) {
        ASSERT(!kept[i] || (!table->indexes[i].primary && table->indexes[i].oid == old->indexes[i].oid));
        if (kept[i]) table->indexes[i].storage_id = old->indexes[i].storage_id;
    }
    if (!ddl_store(ddl, table)) return false;
    prove_note_rewrite(ddl, table);
    if (kept == NULL) return storage_rewrite(ddl->txn, old, table, convert_row, &conversion, ddl->err);
    /* The rows are written under a definition that lacks those indexes. */
    struct relation *written = object_copy(table);
    written->version = table->version;
    for (size_t i = table->index_count; i-- > 0;)
        if (kept[i]) OBJECT_REMOVE(written->indexes, written->index_count, i);
    bool ok = storage_rewrite(ddl->txn, old, written, convert_row, &conversion, ddl->err);
    object_unref(written);
    return ok;
}

bool table_rewrite(struct ddl *ddl, struct relation *table, const struct row_expression *const *computed)
{
    return table_rewrite_but_indexes(ddl, table, computed, NULL);
}
