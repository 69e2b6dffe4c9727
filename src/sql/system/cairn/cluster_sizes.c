/* cluster_sizes.c - the view cairn.sizes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/account.h"
#include "data/stored_objects.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/system_internal.h"

static void put_copy(struct system_scan *scan, const char *column, const char *text)
{
    if (text != NULL) row_text(scan, column, arena_string(scan->context.arena, bytes_str(text)));
}

/* It names the objects of all databases and models, so it needs the role `monitor`. */
bool cluster_sizes_rows(struct system_scan *scan)
{
    struct sql_txn *txn = scan->txn;
    struct data *data = data_of(txn->side);
    struct stored_objects objects = {0};
    bool ok = privileges_check_cluster(txn, MAY_MONITOR, scan->context.error) &&
              sql_txn_ok(txn, accounts_host(data)->list_sizes(data, txn->side, &objects, &txn->data_error),
                         scan->context.error);
    for (size_t i = 0; ok && i < stored_objects_count(&objects); i++) {
        const struct stored_object *object = stored_object_at(&objects, i);
        row_begin(scan);
        put_copy(scan, "project", object->project);
        row_text(scan, "kind", stored_kind_name(object->kind));
        put_copy(scan, "database_name", object->database);
        put_copy(scan, "name", object->name);
        put_copy(scan, "part_of", object->part_of);
        row_int(scan, "bytes", (int64_t)object->bytes);
        row_end(scan);
    }
    stored_objects_deinit(&objects);
    return ok && !scan->failed;
}
