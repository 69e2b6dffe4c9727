/* large_object_catalogs.c - what the catalogs show of large objects.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/catalogs/large_object_catalogs.h"

#include "scalar/func/support.h"
#include "sql/catalog/indexes/system_keys.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/schema_lease.h"
#include "sql/storage/large_objects.h"

enum { OID_PG_LARGEOBJECT = 2613 };

static bool each_wanted(struct system_scan *scan, enum large_part part,
                        bool (*add)(void *ctx, const struct large_item *item))
{
    const struct system_lookup *lookup = virtual_rows_lookup(scan->rows);
    if (lookup == NULL) return large_objects_each(scan->txn, part, 0, add, scan, scan->context.error);
    struct map seen = {0};
    bool ok = true;
    for (size_t i = 0; ok && i < lookup->count; i++) {
        uint32_t oid = (uint32_t)lookup->values[i].i;
        if (oid != 0 && map_set(&seen, oid, scan) == NULL)
            ok = large_objects_each(scan->txn, part, oid, add, scan, scan->context.error);
    }
    map_deinit(&seen);
    return ok;
}

/* All rows of a system relation are in memory at once. */
static bool has_room(struct system_scan *scan)
{
    if (scan->failed || !arena_check(scan->context.arena, 0, scan->context.error)) return false;
    if (scan->context.arena->bytes <= scan->txn->settings->query.memory_bytes_max) return true;
    sql_error_set(scan->context.error, "53200", "the rows about large objects do not fit into cairn.statement_memory");
    return sql_hint(scan->context.error, "Select the objects by their oids.");
}

static bool add_header(void *ctx, const struct large_item *item)
{
    struct system_scan *scan = ctx;
    struct arena *kept = scan->context.arena, scratch = {0};
    scan->context.arena = &scratch;
    row_begin(scan);
    row_int(scan, "oid", item->oid);
    row_int(scan, "lomowner", relation_owner_oid(scan, item->definition));
    row_large_object_grants(scan, item->definition);
    row_end(scan);
    scan->context.arena = kept;
    arena_deinit(&scratch);
    return has_room(scan);
}

bool pg_largeobject_metadata_rows(struct system_scan *scan) { return each_wanted(scan, LARGE_HEADERS, add_header); }

static bool add_page(void *ctx, const struct large_item *item)
{
    struct system_scan *scan = ctx;
    virtual_rows_add(scan->rows,
                     (struct value[]){value_int(item->oid), value_int(item->page), value_bytes(item->data)});
    return has_room(scan);
}

bool produce_large_pages(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows, struct sql_error *err)
{
    struct system_scan scan = {sql_txn_local_context(txn, arena, err), txn, .rows = rows};
    if (!privileges_check_database(txn, MAY_ADMINISTER, err))
        return sql_fail(err, "42501", "permission denied for table pg_largeobject");
    return each_wanted(&scan, LARGE_PAGES, add_page);
}

static bool add_comment(void *ctx, const struct large_item *item)
{
    struct system_scan *scan = ctx;
    row_begin(scan);
    row_int(scan, "objoid", item->oid);
    row_int(scan, "classoid", OID_PG_LARGEOBJECT);
    row_set(scan, "description", value_bytes(item->data));
    row_end(scan);
    return has_room(scan);
}

/* The rest of pg_description needs no message. So a look-up of other objects, or a node that is cut off, sends none here. */
bool add_large_object_descriptions(struct system_scan *scan)
{
    const struct system_lookup *lookup = virtual_rows_lookup(scan->rows);
    if ((lookup != NULL && scan->object_count >= lookup->count) || scan->txn->catalog.detached ||
        database_is_cut_off(scan->txn->database))
        return true;
    return large_objects_each(scan->txn, LARGE_COMMENTS, 0, add_comment, scan, scan->context.error);
}

struct comment {
    struct arena *arena;
    struct value *text;
};

static bool take_comment(void *ctx, const struct large_item *item)
{
    const struct comment *comment = ctx;
    return give(comment->text, value_copy(comment->arena, value_bytes(item->data)));
}

bool large_object_description(struct sql_context *context, uint32_t oid, struct value *out)
{
    *out = value_null();
    return oid == 0 || large_objects_each(context->txn, LARGE_COMMENTS, oid, take_comment,
                                          &(struct comment){context->arena, out}, context->error);
}
