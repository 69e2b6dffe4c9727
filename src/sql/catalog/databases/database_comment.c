/* database_comment.c - COMMENT ON DATABASE.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/databases/database_comment.h"

#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/roles/database_owner.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/roles/privileges.h"

enum { COMMENT_BYTES_MAX = 64 << 10 };

bool database_comment_write(struct sql_txn *txn, const char *name, const char *comment, struct sql_error *err)
{
    struct sql_database *database;
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_DEFAULTS, DEFAULT_COMMENT);
    if (strlen(comment) > COMMENT_BYTES_MAX)
        return sql_fail(err, "54000", "the comment of a database can have at most %d bytes", COMMENT_BYTES_MAX);
    if (!database_open(txn, name, &database, err)) {
        if (strcmp(err->sqlstate, "3D000") != 0) return false;
        /* As in PostgreSQL, since a dump may be restored under another name. */
        sql_txn_notice(txn, "WARNING", "3D000", "database \"%s\" does not exist", name);
        return true;
    }
    return database_check_owner(txn, name, err) &&
           sql_txn_ok(txn, data_put(txn->data, database->table, key, bytes_str(comment), &txn->data_error), err);
}

bool database_comment_read(struct sql_context *context, uint32_t oid, const char **out)
{
    struct sql_txn *txn = context->txn;
    struct database_table_name name;
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_DEFAULTS, DEFAULT_COMMENT);
    struct data_value stored = {0};
    uint32_t table;
    enum status st = data_internal_table_open(txn->side, database_table_name(&name, oid), &table, &txn->data_error);
    if (st == ST_OK)
        st = data_get(!txn->historic && txn_active(txn->data) ? txn->data : txn->side, table, &key, 1, DATA_NO_LOCK,
                      DATA_LATEST, &stored, &txn->data_error);
    *out = st == ST_OK && stored.value.n != 0 ? arena_string(context->arena, stored.value) : NULL;
    return st == ST_NOT_FOUND || sql_txn_ok(txn, st, context->error);
}
