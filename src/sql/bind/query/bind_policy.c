/* bind_policy.c - puts row-level security and the CHECK OPTION of views into a statement.
 * SPDX-License-Identifier: Apache-2.0
 *
 * What a user may see or change becomes the barrier of the table's scan (plan/barrier.c). What a new row must satisfy goes to the
 * change's target, and is computed as a step of each row's change (storage/write/row_change.c). */
#include "sql/bind/query/bind_policy.h"

#include "sql/catalog/txn/txn.h"

struct policy_frame {
    uint32_t table_oid;
    const struct policy_frame *outer;
};

static struct expr *truth(struct binder *binder, bool value)
{
    return expr_constant(binder->builder, TYPE_BOOL, value_bool(value));
}

const struct relation *bind_enter_view(struct binder *binder, const struct relation *view)
{
    const struct relation *outer = binder->owning_view;
    binder->owning_view = view->kind == OBJECT_VIEW && (view->view_options & VIEW_SECURITY_INVOKER) == 0 ? view : NULL;
    return outer;
}

bool bind_under_policies(struct binder *binder, const struct from_item *table)
{
    struct sql_txn *txn = binder->builder->txn;
    if (!binder->enforces_policies || binder->builder->failed ||
        !policies_apply(txn, table->owning_view, table->relation))
        return false;
    return strcmp(sql_settings_get(txn->settings, "row_security", NULL), "on") == 0 ||
           bind_false(binder, -1, "42501", "query would be affected by row-level security policy for table \"%s\"",
                      table->relation->name);
}

/* A policy's subquery may read its own table, unless the policies for reading it do so too. */
static void check_recursion(struct binder *binder, const struct relation *table)
{
    unsigned entered = 0;
    for (const struct policy_frame *frame = binder->policies; frame != NULL; frame = frame->outer)
        entered += frame->table_oid == table->oid;
    if (entered > 1)
        bind_error(binder, -1, "42P17", "infinite recursion detected in policy for relation \"%s\"", table->name);
}

static struct expr *bind_part(struct binder *binder, const struct from_item *table, const struct relation *policy,
                              enum policy_part part)
{
    PgQuery__ParseResult *parsed;
    check_recursion(binder, table->relation);
    if (binder->builder->failed || !builder_step(binder->builder)) return NULL;
    if (!sql_parse(bytes_str(policy->view_sql), binder->arena, &parsed, binder->builder->error))
        return bind_failed_at(binder, -1);
    const PgQuery__SelectStmt *select = parsed->stmts[0]->stmt->select_stmt;
    const PgQuery__RangeVar *name = select->from_clause[0]->range_var;
    struct from_item *item = ARENA_NEW(binder->arena, struct from_item);
    *item = (struct from_item){name->alias != NULL ? name->alias->aliasname : name->relname,
                               .relation = table->relation, .scan = table->scan};
    for (size_t i = 0; i < table->relation->column_count; i++)
        named_columns_add(binder, &item->columns,
                          (struct named_column){table->relation->columns[i].name, table->columns.items[i].value,
                                                table->relation, (int)i});
    struct binder inner = *binder;
    struct scope scope = {0};
    struct policy_frame frame = {table->relation->oid, binder->policies};
    inner.scope = &scope;
    inner.policies = &frame;
    inner.holder = table->relation;
    inner.owning_view = table->owning_view;
    inner.invoker_depth += table->owning_view == NULL && binder->view_depth == binder->invoker_depth;
    inner.view_depth++;
    if (name->alias != NULL &&
        !bind_rename(&inner, &item->columns, name->alias->colnames, name->alias->n_colnames, "the table"))
        return NULL;
    scope_add_item(&inner, item);
    struct expr *condition = bind_condition(&inner, select->target_list[part]->res_target->val->boolean_test->arg,
                                            "POLICY");
    if (condition == NULL) binder->builder->error->position = 0;
    return condition;
}

/* Some permissive policy, and every restrictive one. */
static struct expr *bind_allowed(struct binder *binder, const struct from_item *table, enum policy_command command,
                                 enum policy_part part)
{
    struct builder *builder = binder->builder;
    struct expr_list any = {0}, all = {0};
    const struct relation *object;
    for (uint32_t at = 0; (object = policy_next(&builder->txn->names, table->relation, &at)) != NULL;) {
        const struct row_policy *policy = object->policy;
        enum policy_part own = policy->has_part[part] ? part : POLICY_USING;
        if ((policy->command != command && policy->command != POLICY_ALL) || !policy->has_part[own] ||
            !policy_covers(builder->txn, table->owning_view, object))
            continue;
        struct expr *condition = bind_part(binder, table, object, own);
        if (condition == NULL) return truth(binder, false);
        expr_list_add(builder, policy->restrictive ? &all : &any, condition);
    }
    if (any.count == 0) return truth(binder, false);
    expr_list_add(builder, &all, expr_combine(builder, EXPR_OR, any));
    return expr_combine(builder, EXPR_AND, all);
}

void bind_add_barrier(struct binder *binder, const struct from_item *table, struct expr *condition)
{
    struct scan *scan = table->scan->scan;
    if (scan->barrier == NULL || expr_equal(binder->builder, scan->barrier, condition)) scan->barrier = condition;
    else
        scan->barrier = expr_node(binder->builder, EXPR_AND, TYPE_BOOL, (struct expr *[]){scan->barrier, condition}, 2);
}

void bind_hide_rows(struct binder *binder, const struct from_item *table, enum policy_command command)
{
    if (bind_under_policies(binder, table))
        bind_add_barrier(binder, table, bind_allowed(binder, table, command, POLICY_USING));
    for (size_t i = 0; i < table->member_count; i++) bind_hide_rows(binder, &table->members[i], command);
}

struct expr *bind_in_order(struct binder *binder, struct expr_list first, struct expr *then)
{
    if (first.count == 0) return then;
    struct expr *args[] = {expr_combine(binder->builder, EXPR_AND, first), then, truth(binder, false)};
    return then == NULL ? args[0] : expr_node(binder->builder, EXPR_CASE, TYPE_BOOL, args, ARRAY_COUNT(args));
}

struct expr *bind_recheck(struct binder *binder, const struct from_item *table, struct expr *condition)
{
    struct expr *barrier = table->scan->scan->barrier;
    return bind_in_order(binder, (struct expr_list){&barrier, barrier != NULL}, condition);
}

/* ---- requirements ---- */

static bool require(struct call *call, const struct value *args, struct value *out)
{
    *out = value_bool(true);
    return value_is_true(args[0]) ||
           sql_fail(call->context->error, arena_string(call->context->arena, value_view(args[1])), "%s",
                    arena_string(call->context->arena, value_view(args[2])));
}

static struct expr *requirement(struct binder *binder, struct expr *condition, const char *sqlstate,
                                const char *message)
{
    static const struct function function = {.name = "require",
                                             .flags = FUNCTION_VOLATILE | FUNCTION_TAKES_NULL,
                                             .result = TYPE_BOOL,
                                             .parameters = {TYPE_BOOL, TYPE_TEXT, TYPE_TEXT},
                                             .scalar = require};
    struct builder *builder = binder->builder;
    struct expr *args[] = {condition, expr_constant(builder, TYPE_TEXT, value_string(sqlstate)),
                           expr_constant(builder, TYPE_TEXT, value_string(message))};
    struct resolved_call call = {&function, TYPE_BOOL,
                                 arena_copy(binder->arena, function.parameters, sizeof function.parameters)};
    return expr_call(builder, EXPR_CALL, &call, args, ARRAY_COUNT(args));
}

static void require_allowed(struct binder *binder, const struct from_item *table, enum policy_command command,
                            enum policy_part part, bool reads, struct expr_list *out)
{
    if (!bind_under_policies(binder, table)) return;
    const char *message = arena_printf(binder->arena, "new row violates row-level security policy%s for table \"%s\"",
                                       part == POLICY_USING ? " (USING expression)" : "", table->relation->name);
    expr_list_add(binder->builder, out,
                  requirement(binder, bind_allowed(binder, table, command, part), "42501", message));
    if (reads)
        expr_list_add(binder->builder, out,
                      requirement(binder, bind_allowed(binder, table, POLICY_SELECT, POLICY_USING), "42501", message));
}

void bind_require_old_row(struct binder *binder, const struct from_item *table, enum policy_command command, bool reads,
                          struct expr_list *out)
{
    require_allowed(binder, table, command, POLICY_USING, reads, out);
}

static struct expr *all_of(struct binder *binder, struct expr_list conditions)
{
    return conditions.count != 0 ? expr_combine(binder->builder, EXPR_AND, conditions) : NULL;
}

void bind_require_new_row(struct binder *binder, const struct from_item *table, enum policy_command command, bool reads,
                          struct plan_target *target)
{
    struct expr_list policies = {0};
    if (table->relation->kind == OBJECT_TABLE) require_allowed(binder, table, command, POLICY_CHECK, reads, &policies);
    *(command == POLICY_INSERT ? &target->insert_policy : &target->update_policy) = all_of(binder, policies);
    target->check_option = all_of(binder, table->view_checks);
}

/* The innermost view's condition is the first, so no condition is computed on a row that a view below it hides. */
struct expr *bind_require_row_in_view(struct binder *binder, const struct from_item *table, struct expr *then)
{
    for (size_t i = table->view_conditions.count; i-- > 0;) {
        struct expr *shown = requirement(binder, table->view_conditions.items[i], "55000",
                                         arena_printf(binder->arena,
                                                      "conflicting row is not visible through view \"%s\"",
                                                      table->view->relation->name));
        then = bind_in_order(binder, (struct expr_list){&shown, 1}, then);
    }
    return then;
}

struct expr *bind_view_requirement(struct binder *binder, const struct relation *view, struct expr *condition)
{
    return requirement(binder, condition, "44000",
                       arena_printf(binder->arena, "new row violates check option for view \"%s\"", view->name));
}
