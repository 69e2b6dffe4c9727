/* policy_catalogs.c - pg_policy, row_security_active, and what a view allows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/catalogs/policy_catalogs.h"
#include "sql/catalog/objects/view_triggers.h"
#include "sql/catalog/roles/role_references.h"

#include "scalar/func/support.h"
#include "scalar/value/array.h"
#include "sql/bind/modify/updatable.h"
#include "sql/bind/print/print.h"
#include "sql/catalog/partitions/ageing.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/txn.h"

/* PostgreSQL shows a policy's columns without the table's name, except in subqueries. CREATE POLICY would refuse
 * system_user that way. The parser has bounded the depth. */
static void unqualify_columns(ProtobufCMessage *message)
{
    if (message == NULL || message->descriptor == &pg_query__select_stmt__descriptor) return;
    PgQuery__ColumnRef *ref = (PgQuery__ColumnRef *)message;
    if (message->descriptor == &pg_query__column_ref__descriptor && ref->n_fields == 2 &&
        ref->fields[1]->node_case == PG_QUERY__NODE__NODE_STRING &&
        strcmp(ref->fields[1]->string->sval, "system_user") != 0) {
        ref->fields++;
        ref->n_fields--;
    }
    for (unsigned i = 0; i < message->descriptor->n_fields; i++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[i];
        void *member = (char *)message + field->offset, *quantifier = (char *)message + field->quantifier_offset;
        if (field->type != PROTOBUF_C_TYPE_MESSAGE ||
            ((field->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) != 0 && *(uint32_t *)quantifier != field->id))
            continue;
        bool repeated = field->label == PROTOBUF_C_LABEL_REPEATED;
        ProtobufCMessage **children = repeated ? *(ProtobufCMessage ***)member : member;
        for (size_t k = 0; k < (repeated ? *(size_t *)quantifier : 1); k++) unqualify_columns(children[k]);
    }
}

static bool add_policy(struct system_scan *scan, const struct relation *object)
{
    static const char *const columns[] = {[POLICY_USING] = "polqual", [POLICY_CHECK] = "polwithcheck"};
    const struct row_policy *policy = object->policy;
    struct value *roles = ARENA_ARRAY(scan->context.arena, struct value, policy->role_count + 1);
    PgQuery__ParseResult *parsed;
    if (!sql_parse(bytes_str(object->view_sql), scan->context.arena, &parsed, scan->context.error)) return false;
    size_t count = 0;
    if (policy->role_count == 0) roles[count++] = value_int(0);
    for (size_t i = 0; i < policy->role_count; i++) {
        if (role_reference_is_stale(scan->txn, object, policy->roles[i])) continue;
        roles[count] = value_int(role_oid(&scan->context, policy->roles[i]));
        count += roles[count].i != 0;
    }
    row_begin(scan);
    row_int(scan, "oid", object->oid);
    row_text(scan, "polname", object->name);
    row_int(scan, "polrelid", object->namespace_oid);
    row_char(scan, "polcmd", (int)policy->command);
    row_int(scan, "polpermissive", !policy->restrictive);
    row_array(scan, "polroles", roles, count);
    for (size_t i = 0; i < ARRAY_COUNT(columns); i++) {
        PgQuery__Node *condition =
            parsed->stmts[0]->stmt->select_stmt->target_list[i]->res_target->val->boolean_test->arg;
        const char *text = NULL;
        unqualify_columns(&condition->base);
        if (policy->has_part[i] &&
            !sql_print(&scan->context, condition, (struct sql_print_options){.for_reader = true}, &text))
            return false;
        row_text(scan, columns[i], text);
    }
    row_end(scan);
    return true;
}

/* See ddl/partitions/ageing_ddl.h. */
static bool add_ageing_policy(struct system_scan *scan, const struct relation *table)
{
    const char *texts[AGEING_OPTIONS_MAX];
    struct value options[AGEING_OPTIONS_MAX], list;
    struct buf condition = {0};
    size_t count = ageing_list_options(table, scan->context.arena, texts);
    for (size_t i = 0; i < count; i++) options[i] = value_string(texts[i]);
    if (!array_make(&scan->context, TYPE_TEXT, options, count, &list)) return false;
    struct buf text = {0};
    bool ok = value_to_text(&scan->context, TYPE_TEXT_ARRAY, list, &text);
    buf_put_u8(&condition, '(');
    sql_quote_literal(buf_view(&text), &condition);
    buf_put_text(&condition, "::text[] IS NOT NULL)");
    row_begin(scan);
    row_int(scan, "oid", table->ageing->policy_oid);
    row_text(scan, "polname", AGEING_POLICY_NAME);
    row_int(scan, "polrelid", table->oid);
    row_char(scan, "polcmd", POLICY_ALL);
    row_array(scan, "polroles", (struct value[]){value_int(0)}, 1);
    row_text(scan, "polqual", arena_string(scan->context.arena, buf_view(&condition)));
    if (ok) row_end(scan);
    buf_deinit(&text);
    buf_deinit(&condition);
    return ok;
}

bool pg_policy_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        if ((object->kind == OBJECT_POLICY && !add_policy(scan, object)) ||
            (object->ageing != NULL && !add_ageing_policy(scan, object)))
            return false;
    }
    return !scan->failed;
}

void row_view_options(struct system_scan *scan, const struct relation *view)
{
    static const struct {
        enum view_option option;
        const char *text;
    } known[] = {{VIEW_SECURITY_BARRIER, "security_barrier=true"},
                 {VIEW_SECURITY_INVOKER, "security_invoker=true"},
                 {VIEW_CHECK_LOCAL, "check_option=local"},
                 {VIEW_CHECK_CASCADED, "check_option=cascaded"}};
    struct value texts[ARRAY_COUNT(known)];
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_COUNT(known); i++)
        if ((view->view_options & known[i].option) != 0) texts[count++] = value_string(known[i].text);
    if (count > 0) row_array(scan, "reloptions", texts, count);
}

static bool is_active(struct call *call, const struct value *args, struct value *out)
{
    struct value oid = args[0];
    if (call->function->parameters[0] == TYPE_TEXT &&
        !value_from_text(call->context, TYPE_REGCLASS, -1, value_view(args[0]), &oid))
        return false;
    const struct relation *table = schema_object(&call->context->txn->names, (uint32_t)oid.i);
    return give(out, value_bool(table != NULL && privileges_under_policies(call->context->txn, table)));
}

static bool is_updatable(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *relation = schema_object(&call->context->txn->names, (uint32_t)args[0].i);
    bool of_column = call->result_type != TYPE_INT4;
    int position = relation != NULL && of_column ? relation_column_by_number(relation, (int16_t)args[1].i) : -1;
    if (relation == NULL || (of_column && position < 0)) return give(out, value_int(0));
    unsigned events = relation_updatable_events(call->context, relation, position);
    if (args[call->argument_count - 1].i != 0)
        events |= (view_has_trigger_for(relation, TRIGGER_INSERT) ? UPDATABLE_INSERT : 0u) |
                  (view_has_trigger_for(relation, TRIGGER_UPDATE) ? UPDATABLE_UPDATE : 0u) |
                  (view_has_trigger_for(relation, TRIGGER_DELETE) ? UPDATABLE_DELETE : 0u);
    return give(out, of_column ? value_bool((events & UPDATABLE_UPDATE) != 0) : value_int(events));
}

const struct function policy_functions[] = {
    SQL_FUNCTION("row_security_active", is_active, TYPE_BOOL, (TYPE_OID), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("row_security_active", is_active, TYPE_BOOL, (TYPE_TEXT), .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_relation_is_updatable", is_updatable, TYPE_INT4, (TYPE_REGCLASS, TYPE_BOOL),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_FUNCTION("pg_column_is_updatable", is_updatable, TYPE_BOOL, (TYPE_REGCLASS, TYPE_INT2, TYPE_BOOL),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    {NULL},
};
