/* replication_catalogs.c - the catalogs of publications and replication slots.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/catalogs/replication_catalogs.h"

#include "data/bulk/transfer.h"
#include "data/changes/project_holds.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/replication/publication.h"
#include "sql/catalog/replication/slots.h"

/* ---- publications ---- */

bool pg_publication_rows(struct system_scan *scan)
{
    uint32_t after = 0;
    for (const struct relation *object; (object = schema_next_publication(&scan->txn->names, &after)) != NULL;) {
        const struct published *published = object->published;
        row_begin(scan);
        row_int(scan, "oid", object->oid);
        row_text(scan, "pubname", object->name);
        row_int(scan, "pubowner", owner_oid(scan->txn, NULL));
        row_int(scan, "puballtables", published->all_tables);
        row_int(scan, "pubinsert", (published->actions & PUBLISH_INSERT) != 0);
        row_int(scan, "pubupdate", (published->actions & PUBLISH_UPDATE) != 0);
        row_int(scan, "pubdelete", (published->actions & PUBLISH_DELETE) != 0);
        row_int(scan, "pubtruncate", (published->actions & PUBLISH_TRUNCATE) != 0);
        row_int(scan, "pubviaroot", published->via_root);
        row_end(scan);
    }
    return !scan->failed;
}

/* Gives the column list and the filter of a member, which may be NULL. */
static bool show_limits(struct sql_context *context, const struct published_member *member, struct value out[2])
{
    struct buf list = {0};
    out[0] = out[1] = value_null();
    if (member == NULL) return true;
    const char *filter = member->filter_sql != NULL ? expression_definition(context, member->filter_sql) : NULL;
    if (filter != NULL) out[1] = value_string(filter);
    for (size_t i = 0; i < member->listed.count; i++)
        buf_printf(&list, "%s%d", i != 0 ? " " : "", member->listed.items[i]);
    bool ok = list.n == 0 || value_from_text(context, TYPE_INT2VECTOR, -1,
                                             bytes_str(arena_string(context->arena, buf_view(&list))), &out[0]);
    buf_deinit(&list);
    return ok;
}

static bool member_rows(struct system_scan *scan, enum object_kind kind, const char *publication, const char *target)
{
    uint32_t after = 0;
    for (const struct relation *object; (object = schema_next_publication(&scan->txn->names, &after)) != NULL;) {
        for (size_t i = 0; i < object->published->member_count; i++) {
            const struct published_member *member = &object->published->members[i];
            const struct relation *found = schema_object(&scan->txn->names, member->target_oid);
            if (found == NULL || found->kind != kind) continue;
            struct value limits[2];
            if (!show_limits(&scan->context, member, limits)) return false;
            row_begin(scan);
            row_int(scan, "oid", member->oid);
            row_int(scan, publication, object->oid);
            row_int(scan, target, found->oid);
            if (kind == OBJECT_TABLE) {
                row_set(scan, "prattrs", limits[0]);
                row_set(scan, "prqual", limits[1]);
            }
            row_end(scan);
        }
    }
    return !scan->failed;
}

bool pg_publication_rel_rows(struct system_scan *scan) { return member_rows(scan, OBJECT_TABLE, "prpubid", "prrelid"); }

bool pg_publication_namespace_rows(struct system_scan *scan)
{
    return member_rows(scan, OBJECT_NAMESPACE, "pnpubid", "pnnspid");
}

const struct function_column publication_table_columns[] = {
    {"relid", TYPE_OID}, {"attrs", TYPE_INT2VECTOR}, {"qual", TYPE_PG_NODE_TREE}, {0}};

bool publication_tables_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct sql_names *names = &call->context->txn->names;
    const char *name = arena_string(call->context->arena, value_view(args[0]));
    const struct relation *publication = schema_find_publication(names, name), *table;
    if (publication == NULL)
        return sql_fail(call->context->error, "42704", "publication \"%.63s\" does not exist", name);
    while ((table = schema_view_next(names->view, (uint32_t)state->position)) != NULL) {
        state->position = table->oid;
        if (publication_sends_as(names, publication, table) == table &&
            (publication->published->via_root || !relation_is_partitioned(table)))
            break;
    }
    state->done = table == NULL;
    row[0] = value_int(state->position);
    return state->done || show_limits(call->context, publication_limits(publication->published, table), row + 1);
}

bool replica_identity_index(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *table = schema_object(&call->context->txn->names, (uint32_t)args[0].i);
    const struct index *index = table != NULL ? table_identity_index(table) : NULL;
    *out = index != NULL ? value_int(index->oid) : value_null();
    return true;
}

bool relation_is_publishable(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *table = schema_object(&call->context->txn->names, (uint32_t)args[0].i);
    *out = table != NULL ? value_bool(table_is_publishable(table)) : value_null();
    return true;
}

/* ---- slots ---- */

const struct function_column replication_slot_columns[] = {{"slot_name", TYPE_NAME},
                                                           {"datoid", TYPE_OID},
                                                           {"temporary", TYPE_BOOL},
                                                           {"active", TYPE_BOOL},
                                                           {"confirmed_flush_lsn", TYPE_PG_LSN},
                                                           {"wal_status", TYPE_TEXT},
                                                           {"safe_wal_size", TYPE_INT8},
                                                           {0}};

bool replication_slots_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct sql_txn *txn = call->context->txn;
    struct data *data = data_of(txn->side);
    struct catalog_hold hold;
    const char *table = NULL;
    size_t at = (size_t)state->position;
    bool in_use;
    if (at == 0 && !sql_txn_ok(txn, data_catch_up_settings(txn->side, &txn->data_error), call->context->error))
        return false;
    while (table == NULL && data_next_hold(data, &at, &hold))
        table = slot_name_of(&hold) != NULL ? data_hold_table_name(data, &hold) : NULL;
    state->position = (int64_t)at;
    state->done = table == NULL;
    if (state->done) return true;
    row[0] = value_string(arena_strdup(call->context->arena, slot_name_of(&hold)));
    row[1] = value_int(database_oid_of_table(table));
    if (!sql_txn_ok(txn, slot_is_in_use(data, &hold, &in_use, &txn->data_error), call->context->error)) return false;
    row[2] = value_bool(slot_is_temporary(&hold));
    row[3] = value_bool(in_use);
    row[4] = lsn_value(call->context->arena, lsn_after(hold.position));
    row[5] = value_string(hold.state == HOLD_LOST ? "lost" : "reserved");
    row[6] = hold.state == HOLD_LOST ? value_null() : value_int((int64_t)data_hold_limit(data) - (int64_t)hold.bytes);
    return true;
}
