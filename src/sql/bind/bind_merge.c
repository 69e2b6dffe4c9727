/* bind_merge.c - MERGE.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It is bound as an UPDATE of the join of source and target, in which each row also has the number of the first WHEN clause that
 * applies (enum merge_expr). */
#include "sql/bind/bind_heirs.h"
#include "sql/bind/bind_policy.h"
#include "sql/bind/binder_internal.h"
#include "sql/bind/grammar.h"
#include "sql/catalog/routine.h"

#define COMMAND(kind) PG_QUERY__CMD_TYPE__CMD_##kind

struct merge {
    struct from_item *table;
    struct expr *key;
    struct expr_list choice; /* the arguments of a CASE that gives the clause's number */
    struct expr_list *rows;  /* for each clause; empty unless it makes a row */
    bool *assigned;          /* for each column: whether an UPDATE names it */
};

static struct expr *number(struct binder *binder, size_t value)
{
    return expr_constant(binder->builder, TYPE_INT4, value_int((int64_t)value));
}

static struct expr *equals(struct binder *binder, struct expr *expr, size_t value)
{
    return bind_operator(binder, "=", expr, number(binder, value), -1);
}

static bool bind_when(struct binder *binder, struct merge *merge, const PgQuery__MergeWhenClause *syntax, size_t index)
{
    struct builder *builder = binder->builder;
    struct from_item visible = *merge->table;
    struct expr_list conditions = {0};
    struct expr *unmatched = expr_node(builder, EXPR_IS_NULL, TYPE_BOOL, &merge->key, 1);
    expr_list_add(builder, &conditions,
                  grammar_when_matched(syntax) ? expr_node(builder, EXPR_NOT, TYPE_BOOL, &unmatched, 1) : unmatched);
    if (!grammar_when_matched(syntax)) {
        merge->table->columns_hidden = true;
        merge->table->name = NULL;
    }
    if (syntax->condition != NULL)
        expr_list_add(builder, &conditions, bind_condition(binder, syntax->condition, "MERGE WHEN conditions"));
    bool ok = !builder->failed &&
              (syntax->command_type != COMMAND(UPDATE) ||
               bind_assignments(binder, merge->table, syntax->target_list, syntax->n_target_list,
                                &merge->rows[index])) &&
              (syntax->command_type != COMMAND(INSERT) ||
               bind_merged_row(binder, merge->table->relation, syntax, &merge->rows[index]));
    *merge->table = visible;
    if (!ok) return false;
    for (size_t i = 0; syntax->command_type == COMMAND(UPDATE) && i < syntax->n_target_list; i++)
        merge->assigned[relation_find_column(visible.relation, syntax->target_list[i]->res_target->name)] = true;
    struct expr_list requirements = {0};
    if (syntax->command_type == COMMAND(UPDATE) || syntax->command_type == COMMAND(DELETE))
        bind_require_old_row(binder, merge->table,
                             syntax->command_type == COMMAND(UPDATE) ? POLICY_UPDATE : POLICY_DELETE, false,
                             &requirements);
    expr_list_add(builder, &merge->choice,
                  bind_in_order(binder, conditions, bind_in_order(binder, requirements, NULL)));
    expr_list_add(builder, &merge->choice, number(binder, index));
    return true;
}

static unsigned event_of(const PgQuery__MergeWhenClause *clause)
{
    return clause->command_type == COMMAND(INSERT)   ? TRIGGER_INSERT
           : clause->command_type == COMMAND(UPDATE) ? TRIGGER_UPDATE
           : clause->command_type == COMMAND(DELETE) ? TRIGGER_DELETE
                                                     : 0;
}

static unsigned events_of(const PgQuery__MergeStmt *syntax)
{
    unsigned events = 0;
    for (size_t i = 0; i < syntax->n_merge_when_clauses; i++)
        events |= event_of(syntax->merge_when_clauses[i]->merge_when_clause);
    return events;
}

/* The value that the chosen clause has for a column of the new row, or with column -1 its event. */
static struct expr *chosen(struct binder *binder, const PgQuery__MergeStmt *syntax, const struct merge *merge,
                           struct expr *choice, int column)
{
    uint32_t type = column < 0 ? TYPE_INT4 : merge->table->relation->columns[column].type;
    struct expr_list args = {0};
    for (size_t i = 0; i < syntax->n_merge_when_clauses; i++) {
        unsigned event = event_of(syntax->merge_when_clauses[i]->merge_when_clause);
        if (column >= 0 ? merge->rows[i].count == 0 : event == 0) continue;
        expr_list_add(binder->builder, &args, equals(binder, choice, i));
        expr_list_add(binder->builder, &args, column >= 0 ? merge->rows[i].items[column] : number(binder, event));
    }
    expr_list_add(binder->builder, &args, expr_constant(binder->builder, type, value_null()));
    return args.count == 1 ? args.items[0] : expr_node(binder->builder, EXPR_CASE, type, args.items, args.count);
}

static struct plan *bind_actions(struct binder *binder, const PgQuery__MergeStmt *syntax, struct merge *merge,
                                 struct plan *joined, struct expr *condition)
{
    struct builder *builder = binder->builder;
    const struct from_item *table = merge->table;
    unsigned events = events_of(syntax);
    struct plan_target target = {
        table->relation,  table->scan->produces, ROW_LOCK_UPDATE, ROW_WAIT, .assigned = merge->assigned,
        .of_merge = true, .merge_events = events};
    if (events & TRIGGER_INSERT) bind_require_new_row(binder, table, POLICY_INSERT, false, &target);
    if (events & TRIGGER_UPDATE) bind_require_new_row(binder, table, POLICY_UPDATE, true, &target);
    struct query_dependency *changed = bind_depend_on(binder, table->relation);
    changed->inserted |= (events & TRIGGER_INSERT) != 0;
    changed->updated |= (events & TRIGGER_UPDATE) != 0;
    changed->deleted |= (events & TRIGGER_DELETE) != 0;
    binder->statement->needs_snapshot = true;

    struct plan change = {.kind = PLAN_UPDATE,
                          .targets = arena_copy(binder->arena, &target, sizeof target),
                          .target_count = 1,
                          .filter = bind_recheck(binder, table, condition)};
    struct plan_mapper mapper = {builder, joined};
    expr_list_add(builder, &merge->choice, expr_constant(builder, TYPE_INT4, value_null()));
    struct expr *choice = expr_node(builder, EXPR_CASE, TYPE_INT4, merge->choice.items, merge->choice.count);
    struct expr *clause = plan_mapper_column(&mapper, choice);
    for (size_t i = 0; i < table->relation->column_count && !builder->failed; i++)
        expr_list_add(builder, &change.exprs, chosen(binder, syntax, merge, clause, (int)i));
    expr_list_add(builder, &change.exprs, clause);
    expr_list_add(builder, &change.exprs, choice);
    expr_list_add(builder, &change.exprs, chosen(binder, syntax, merge, clause, -1));
    return builder->failed ? NULL : plan_make(builder, &change, plan_mapper_finish(&mapper), NULL);
}

static bool bind_merge_in_scope(struct binder *binder, const PgQuery__MergeStmt *syntax, struct bound_query *out)
{
    struct builder *builder = binder->builder;
    PgQuery__Node *from = syntax->source_relation;
    struct merge merge = {
        bind_with(binder, syntax->with_clause) ? bind_written_table(binder, syntax->relation, "merge into") : NULL};
    if (merge.table != NULL && (merge.table->view != NULL || merge.table->relation->kind != OBJECT_TABLE))
        return bind_false(binder, -1, "0A000", "cannot execute MERGE on a view");
    struct plan *source = merge.table != NULL ? bind_from(binder, NULL, &from, 1) : NULL,
                *scan = source != NULL ? bind_scan(binder, merge.table) : NULL;
    if (scan == NULL) return false;
    for (size_t i = 0; i < binder->scope->item_count; i++)
        if (binder->scope->items[i]->name != NULL && strcmp(binder->scope->items[i]->name, merge.table->name) == 0)
            return bind_false(binder, -1, "42712", "name \"%s\" specified more than once", merge.table->name);
    scope_add_item(binder, merge.table);
    bind_note_heirs_written(binder, merge.table);
    bind_hide_rows(binder, merge.table, POLICY_SELECT);
    merge.key = expr_column(builder, scan->produces.ids[scan->produces.count - 1]);
    merge.assigned = ARENA_ARRAY(binder->arena, bool, merge.table->relation->column_count + 1);
    merge.rows = ARENA_ARRAY(binder->arena, struct expr_list, syntax->n_merge_when_clauses);
    struct expr *condition = bind_condition(binder, syntax->join_condition, "JOIN/ON");
    bool closed[2] = {false, false}; /* by a clause without a condition */
    for (size_t i = 0; condition != NULL && i < syntax->n_merge_when_clauses; i++) {
        const PgQuery__MergeWhenClause *clause = syntax->merge_when_clauses[i]->merge_when_clause;
        if (closed[grammar_when_matched(clause)])
            return bind_false(binder, -1, "42601", "unreachable WHEN clause specified after unconditional WHEN clause");
        closed[grammar_when_matched(clause)] = clause->condition == NULL;
        if (!bind_when(binder, &merge, clause, i)) return false;
    }
    if (condition == NULL) return false;
    enum join_kind join = events_of(syntax) & TRIGGER_INSERT ? JOIN_LEFT : JOIN_INNER;
    out->plan = bind_actions(binder, syntax, &merge, plan_join(builder, join, source, scan, condition), condition);
    return !builder->failed;
}

bool bind_merge(struct binder *binder, const PgQuery__MergeStmt *syntax, struct bound_query *out)
{
    struct scope scope = {.clause = {"MERGE"}};
    if (binder->scope != NULL) return bind_false(binder, -1, "0A000", "MERGE not supported in WITH query");
    binder->scope = &scope;
    bool ok = bind_merge_in_scope(binder, syntax, out);
    binder->scope = NULL;
    return ok;
}
