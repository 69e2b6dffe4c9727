/* cursor_row.c - see cursor_row.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/cursor_row.h"

#include "scalar/func/func.h"
#include "sql/exec/query.h"
#include "sql/session/parked_portal.h"
#include "sql/storage/rows/following.h"
#include "sql/storage/rows/routing.h"

void cursor_row_begin_loop(struct sql_session *session, struct portal *portal, const char *name)
{
    portal->loop_name = arena_strdup(&portal->arena, name);
    list_push_front(&session->loop_cursors, &portal->in_loops);
}

static struct portal *find_cursor(struct sql_session *session, const char *name)
{
    for (struct link *link = list_first(&session->loop_cursors); link != NULL;
         link = list_next(&session->loop_cursors, link))
        if (strcmp(CONTAINER_OF(link, struct portal, in_loops)->loop_name, name) == 0)
            return CONTAINER_OF(link, struct portal, in_loops);
    return *name != 0 ? portal_find(session, name) : NULL;
}

/* A cursor that locks its rows gives the keys at which it has locked them, and these can't change. Any other needs to know the time
 * of its keys, and a scan that is a statement's only read would take no snapshot. */
bool cursor_row_start(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    query_keyed_tables(portal->plan->query, &portal->key_count);
    portal->key_change_mark = following_mark(txn);
    portal->keys_read_at = 0;
    ASSERT(portal->key_count == 0 || portal->statement->node->node_case == PG_QUERY__NODE__NODE_SELECT_STMT);
    /* At the higher levels all statements have one snapshot, and a lock reports any later change. */
    if (portal->key_count == 0 || portal->statement->node->select_stmt->n_locking_clause != 0 ||
        txn->settings->isolation != SQL_READ_COMMITTED)
        return true;
    if (!parked_portal_take_snapshot(txn, query_describe(portal->plan->query), err)) return false;
    portal->keys_read_at = txn_snapshot_time(txn->data);
    return true;
}

/* The keys are copied, as `row` does not outlast the next statement, which stores the cursor's other rows. */
void cursor_row_remember(struct portal *cursor)
{
    buf_clear(&cursor->current_keys);
    for (size_t i = 0; cursor->row != NULL && i < cursor->key_count; i++)
        buf_put_lp(&cursor->current_keys, value_view(cursor->row[cursor->shape.column_count + i]));
}

void cursor_row_end_transaction(struct sql_session *session)
{
    for (struct link *link = list_first(&session->portals); link != NULL; link = list_next(&session->portals, link)) {
        struct portal *portal = CONTAINER_OF(link, struct portal, link);
        portal->committed |= !portal->hold;
    }
    for (struct link *link = list_first(&session->loop_cursors); link != NULL;
         link = list_next(&session->loop_cursors, link))
        CONTAINER_OF(link, struct portal, in_loops)->committed = true;
}

static bool find_table(const struct portal *cursor, const char *name, const struct relation *table, size_t *out,
                       struct sql_error *err)
{
    size_t count, found = 0;
    const uint32_t *tables = query_keyed_tables(cursor->plan->query, &count);
    for (size_t i = 0; i < count; i++)
        if (tables[i] == table->oid && found++ == 0) *out = i;
    if (found > 1)
        return sql_fail(err, "24000", "cursor \"%s\" has multiple FOR UPDATE/SHARE references to table \"%s\"", name,
                        table->name);
    return found == 1 ||
           sql_fail(err, "24000", "cursor \"%s\" is not a simply updatable scan of table \"%s\"", name, table->name);
}

static bool current_key(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    const char *name = args[0].null ? "" : arena_string(call->context->arena, value_view(args[0]));
    struct portal *cursor = find_cursor(session_of_txn(txn), name);
    size_t position = 0;
    if (cursor == NULL) return sql_fail(err, "34000", "cursor \"%s\" does not exist", name);
    if (cursor->plan == NULL) return sql_fail(err, "24000", "cursor \"%s\" is not a SELECT query", name);
    if (cursor->committed) return sql_fail(err, "24000", "cursor \"%s\" is held from a previous transaction", name);
    const struct relation *table = schema_object(&txn->names, (uint32_t)args[1].i);
    if (table == NULL) return sql_txn_stale(txn, err);
    if (!find_table(cursor, name, table, &position, err)) return false;
    if (cursor->current_keys.n == 0) return sql_fail(err, "24000", "cursor \"%s\" is not positioned on a row", name);
    struct reader in = reader_of(buf_view(&cursor->current_keys));
    while (position-- > 0) reader_lp(&in);
    struct bytes key = reader_lp(&in);
    const struct relation *holder = table_of_key(txn, key);
    if (holder == NULL)
        return sql_unsupported(err, "WHERE CURRENT OF on a table that was rewritten after its cursor was opened");
    if (cursor->keys_read_at != 0 &&
        !following_others_changes(txn, holder, cursor->keys_read_at, call->context->arena, &key, err))
        return false;
    if (key.n != 0 && !following_own_changes(txn, cursor->key_change_mark, &key))
        return sql_fail(
            err, "0A000",
            "WHERE CURRENT OF can't find a row that has moved to another partition, or after its transaction has changed over 1 MiB of primary keys");
    *out = key.n != 0 ? value_copy(call->context->arena, value_bytes(key)) : value_null();
    return true;
}

const struct function cursor_row_functions[] = {
    SQL_FUNCTION("current_of", current_key, TYPE_BYTEA, (TYPE_TEXT, TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION | FUNCTION_HIDDEN | FUNCTION_TAKES_NULL),
    {0},
};
