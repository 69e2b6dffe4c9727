/* event_triggers.c - fires event triggers around a statement, and answers their questions about it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/commands/event_triggers.h"

#include <stdlib.h>

#include "scalar/func/support.h"
#include "scalar/value/array.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/ddl/ddl.h"
#include "sql/ddl/routines/event_trigger_ddl.h"
#include "sql/session/commands/ddl_report.h"

typedef const struct relation *object_pointer;

/* The innermost event whose triggers are running. */
struct firing_event {
    enum ddl_event event;
    const struct ddl_report *report;
};

/* ---- firing ---- */

/* NULL for a statement that fires none, as those about databases, roles and event triggers themselves. */
static const char *firing_tag(struct sql_txn *txn, const PgQuery__Node *node)
{
    PgQuery__ObjectType type = PG_QUERY__OBJECT_TYPE__OBJECT_TABLE;
    if (node->node_case == PG_QUERY__NODE__NODE_ALTER_DEFAULT_PRIVILEGES_STMT) return "ALTER DEFAULT PRIVILEGES";
    if (node->node_case == PG_QUERY__NODE__NODE_GRANT_STMT) type = node->grant_stmt->objtype;
    if (node->node_case == PG_QUERY__NODE__NODE_COMMENT_STMT) type = node->comment_stmt->objtype;
    if (type == PG_QUERY__OBJECT_TYPE__OBJECT_DATABASE || type == PG_QUERY__OBJECT_TYPE__OBJECT_PARAMETER_ACL ||
        type == PG_QUERY__OBJECT_TYPE__OBJECT_EVENT_TRIGGER)
        return NULL;
    const char *tag = ddl_statement_tag(txn, node);
    return tag != NULL && tag_fires_event_triggers(tag) ? tag : NULL;
}

static bool is_due(const struct sql_txn *txn, const struct event_trigger *trigger, enum ddl_event event,
                   const char *tag)
{
    bool has_tag = trigger->tag_count == 0;
    for (size_t i = 0; i < trigger->tag_count; i++) has_tag |= strcmp(trigger->tags[i], tag) == 0;
    return has_tag && trigger->event == event &&
           strcmp(sql_settings_get(txn->settings, "event_triggers", NULL), "on") == 0 &&
           (trigger->state == TRIGGER_ALWAYS ||
            trigger->state == (txn->settings->as_replica ? TRIGGER_ON_REPLICA : TRIGGER_ON_ORIGIN));
}

static int by_name(const void *a, const void *b)
{
    return strcmp((*(const object_pointer *)a)->name, (*(const object_pointer *)b)->name);
}

static bool fire(struct sql_session *session, enum ddl_event event, const struct ddl_report *report,
                 struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    struct schema_view *view = schema_view_ref(txn->names.view); /* a trigger may drop the next */
    struct buf due = {0};
    const struct relation *object;
    for (uint32_t after = 0; (object = schema_next_event_trigger(&txn->names, &after)) != NULL;)
        if (is_due(txn, object->event_trigger, event, report->tag)) buf_put(&due, &object, sizeof(object_pointer));
    if (due.n != 0) qsort(due.p, BUF_COUNT(due, object_pointer), sizeof(object_pointer), by_name);
    const struct firing_event firing = {event, report}, *outer = session->firing_event;
    bool ok = true;
    session->firing_event = &firing;
    for (size_t i = 0; ok && i < BUF_COUNT(due, object_pointer); i++)
        ok = routine_runner()->fire_event(txn, BUF_ITEMS(due, object_pointer)[i]->depends_on[0], ddl_event_name(event),
                                          report->tag, err) &&
             storage_finish_statement(txn, err);
    session->firing_event = outer;
    buf_deinit(&due);
    schema_view_unref(view);
    return ok;
}

static bool run_and_fire(struct sql_session *session, struct portal *portal, const char *tag, utility_runner *run,
                         struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    struct arena arena = {0};
    struct ddl_report report = {sql_txn_local_context(txn, &arena, err), portal->statement->node,
                                arena_strdup(&arena, tag)};
    bool ok = sql_txn_check_writable(txn, tag, err) && privileges_check_current_role(txn, err) &&
              fire(session, EVENT_COMMAND_START, &report, err);
    report.before = schema_view_ref(txn->names.view);
    txn->touched = &report.touched;
    ok = ok && run(session, portal, err);
    txn->touched = NULL;
    ok = ok && storage_finish_statement(txn, err);
    report.after = schema_view_ref(txn->names.view);
    ok = ok && ddl_report_fill(&report) && (report.dropped.count == 0 || fire(session, EVENT_DROP, &report, err)) &&
         fire(session, EVENT_COMMAND_END, &report, err);
    touched_objects_deinit(&report.touched);
    schema_view_unref(report.before);
    schema_view_unref(report.after);
    arena_deinit(&arena);
    return ok;
}

/* The node's own DDL fires nothing, as users' code never runs as the node. */
bool event_triggers_surround(struct sql_session *session, struct portal *portal, utility_runner *run,
                             struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    const char *tag = role_is_node(txn) ? NULL : firing_tag(txn, portal->statement->node);
    if (tag != NULL && !txn->run->fresh && !catalog_refresh(txn, err)) return false;
    struct touched_objects *outer = txn->touched;
    txn->touched = NULL;
    bool ok = tag != NULL && schema_next_event_trigger(&txn->names, &(uint32_t){0}) != NULL
                  ? run_and_fire(session, portal, tag, run, err)
                  : run(session, portal, err);
    txn->touched = outer;
    return ok;
}

/* ---- functions ---- */

static struct value text_or_null(struct call *call, const char *text)
{
    return text != NULL ? value_string(arena_strdup(call->context->arena, text)) : value_null();
}

/* Returns the place of the next value. */
static struct value *put_address(struct value *row, const struct object_part *part)
{
    const int64_t numbers[] = {part->catalog, part->oid, part->kind == PART_COLUMN ? part->column : 0};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
        *row++ = part->catalog != 0 ? value_int(numbers[i]) : value_null();
    return row;
}

static bool fail_outside(struct call *call, const char *kind)
{
    return sql_fail(call->context->error, "39P03", "%s() can only be called in %s event trigger function",
                    call->function->name, kind);
}

static bool next_command(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    const struct firing_event *firing = session_of_txn(call->context->txn)->firing_event;
    if (firing == NULL) return fail_outside(call, "an");
    if ((size_t)state->position >= firing->report->commands.count) return end_of_set(state);
    const struct reported_object *command = &firing->report->commands.items[state->position++];
    row = put_address(row, &command->part);
    *row++ = text_or_null(call, command->tag);
    *row++ = text_or_null(call, command->part.type);
    *row++ = text_or_null(call, command->part.schema);
    *row++ = text_or_null(call, command->part.identity);
    *row++ = value_bool(call->context->txn->creating_extension != 0);
    return give(row, value_null()); /* in PostgreSQL, only C can read it */
}

static bool next_dropped(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    const struct firing_event *firing = session_of_txn(call->context->txn)->firing_event;
    if (firing == NULL || firing->event != EVENT_DROP) return fail_outside(call, "a sql_drop");
    if ((size_t)state->position >= firing->report->dropped.count) return end_of_set(state);
    const struct reported_object *dropped = &firing->report->dropped.items[state->position++];
    const struct object_part *part = &dropped->part;
    struct value names[ARRAY_COUNT(part->address)];
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (part->address[i] != NULL) names[count++] = value_string(part->address[i]);
    row = put_address(row, part);
    *row++ = value_bool(dropped->is_original);
    *row++ = value_bool(dropped->is_normal);
    *row++ = value_bool(part->schema != NULL && strcmp(part->schema, "pg_temp") == 0);
    *row++ = text_or_null(call, part->type);
    *row++ = text_or_null(call, part->schema);
    *row++ = text_or_null(call, part->is_name_unique ? part->name : NULL);
    *row++ = text_or_null(call, part->identity);
    return array_make(call->context, TYPE_TEXT, names, count, &row[0]) &&
           array_make(call->context, TYPE_TEXT, part->arguments, part->argument_count, &row[1]);
}

static const struct function_column command_columns[] = {{"classid", TYPE_OID},          {"objid", TYPE_OID},
                                                         {"objsubid", TYPE_INT4},        {"command_tag", TYPE_TEXT},
                                                         {"object_type", TYPE_TEXT},     {"schema_name", TYPE_TEXT},
                                                         {"object_identity", TYPE_TEXT}, {"in_extension", TYPE_BOOL},
                                                         {"command", TYPE_TEXT},         {0}};
static const struct function_column dropped_columns[] = {{"classid", TYPE_OID},
                                                         {"objid", TYPE_OID},
                                                         {"objsubid", TYPE_INT4},
                                                         {"original", TYPE_BOOL},
                                                         {"normal", TYPE_BOOL},
                                                         {"is_temporary", TYPE_BOOL},
                                                         {"object_type", TYPE_TEXT},
                                                         {"schema_name", TYPE_TEXT},
                                                         {"object_name", TYPE_TEXT},
                                                         {"object_identity", TYPE_TEXT},
                                                         {"address_names", TYPE_TEXT_ARRAY},
                                                         {"address_args", TYPE_TEXT_ARRAY},
                                                         {0}};

const struct function event_trigger_functions[] = {
    SQL_SET("pg_event_trigger_ddl_commands", next_command, TYPE_RECORD, (TYPE_NONE),
            .flags = FUNCTION_SESSION | FUNCTION_STABLE, .columns = command_columns),
    SQL_SET("pg_event_trigger_dropped_objects", next_dropped, TYPE_RECORD, (TYPE_NONE),
            .flags = FUNCTION_SESSION | FUNCTION_STABLE, .columns = dropped_columns),
    {0},
};
