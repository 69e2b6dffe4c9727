/* bind_merge.c - MERGE.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It is bound as an UPDATE of the join of source and target, in which each row also has the number of the first WHEN clause that
 * applies (enum merge_expr). The join keeps unmatched source rows if a clause inserts, and unmatched target rows if a clause is
 * BY SOURCE. */
#include "sql/bind/binder_internal.h"
#include "sql/bind/query/bind_heirs.h"
#include "sql/bind/query/bind_policy.h"
#include "sql/catalog/objects/routine.h"
#include "sql/parse/lower_merge.h"

#define COMMAND(kind) PG_QUERY__CMD_TYPE__CMD_##kind

struct merge {
    struct merge_syntax syntax;
    unsigned events; /* enum trigger_type */
    struct from_item *table;
    struct column_list columns; /* as the table's scan produces them */
    struct expr *key;           /* NULL where the joined row has no target row */
    struct expr *source;        /* likewise for the source row; it is left out unless a clause is BY SOURCE */
    struct expr *condition;     /* of the join */
    struct expr_list choice;    /* the arguments of a CASE that gives the clause's number */
    struct expr_list *rows;     /* for each clause; empty unless it makes a row */
    bool *assigned;             /* for each column: whether an UPDATE names it */
};

static struct expr *number(struct binder *binder, size_t value)
{
    return expr_constant(binder->builder, TYPE_INT4, value_int((int64_t)value));
}

static struct expr *equals(struct binder *binder, struct expr *expr, size_t value)
{
    return bind_operator(binder, "pg_catalog.=", expr, number(binder, value), -1);
}

static struct from_item *named_target(const struct merge *merge)
{
    return merge->table->view != NULL ? merge->table->view : merge->table;
}

static unsigned event_of(const struct merge_clause *clause)
{
    return clause->action->command_type == COMMAND(INSERT)   ? TRIGGER_INSERT
           : clause->action->command_type == COMMAND(UPDATE) ? TRIGGER_UPDATE
           : clause->action->command_type == COMMAND(DELETE) ? TRIGGER_DELETE
                                                             : 0;
}

/* ---- WHEN ---- */

static struct expr *is_present(struct binder *binder, struct expr *column, bool wanted)
{
    struct expr *missing = expr_node(binder->builder, EXPR_IS_NULL, TYPE_BOOL, &column, 1);
    return wanted ? expr_node(binder->builder, EXPR_NOT, TYPE_BOOL, &missing, 1) : missing;
}

static bool bind_update_action(struct binder *binder, struct merge *merge, const PgQuery__MergeWhenClause *action,
                               struct expr_list *out)
{
    const struct from_item *table = merge->table;
    size_t count = action->n_target_list;
    PgQuery__Node **targets = table->view != NULL ? bind_targets_of_table(binder, table, action->target_list, count)
                                                  : action->target_list;
    if (targets == NULL || !bind_assignments(binder, table, targets, count, out)) return false;
    for (size_t i = 0; i < count; i++)
        merge->assigned[relation_find_column(table->relation, targets[i]->res_target->name)] = true;
    return true;
}

/* A clause can't name the side that has no row. */
static bool bind_visible_parts(struct binder *binder, struct merge *merge, size_t index, struct expr_list *conditions)
{
    const struct merge_clause *clause = &merge->syntax.clauses[index];
    struct from_item *target = named_target(merge), visible = *target;
    if (clause->match == WHEN_NOT_IN_TARGET) {
        target->columns_hidden = true;
        target->name = NULL;
    }
    if (clause->match == WHEN_NOT_IN_SOURCE) binder->scope->first_visible = binder->scope->item_count - 1;
    if (clause->condition != NULL)
        expr_list_add(binder->builder, conditions, bind_condition(binder, clause->condition, "MERGE WHEN conditions"));
    bool ok = !binder->builder->failed &&
              (event_of(clause) != TRIGGER_UPDATE ||
               bind_update_action(binder, merge, clause->action, &merge->rows[index])) &&
              (event_of(clause) != TRIGGER_INSERT ||
               bind_merged_row(binder, merge->table, clause->action, &merge->rows[index]));
    *target = visible;
    binder->scope->first_visible = 0;
    return ok;
}

/* Both sides are tested, because a row that another transaction has deleted may leave neither. */
static bool bind_when(struct binder *binder, struct merge *merge, size_t index)
{
    struct builder *builder = binder->builder;
    const struct merge_clause *clause = &merge->syntax.clauses[index];
    struct expr_list conditions = {0}, requirements = {0};
    expr_list_add(builder, &conditions, is_present(binder, merge->key, clause->match != WHEN_NOT_IN_TARGET));
    if (merge->source != NULL)
        expr_list_add(builder, &conditions, is_present(binder, merge->source, clause->match != WHEN_NOT_IN_SOURCE));
    if (!bind_visible_parts(binder, merge, index, &conditions)) return false;
    if ((event_of(clause) & (TRIGGER_UPDATE | TRIGGER_DELETE)) != 0 && merge->table->scan != NULL)
        bind_require_old_row(binder, merge->table, event_of(clause) == TRIGGER_UPDATE ? POLICY_UPDATE : POLICY_DELETE,
                             false, &requirements);
    expr_list_add(builder, &merge->choice,
                  bind_in_order(binder, conditions, bind_in_order(binder, requirements, NULL)));
    expr_list_add(builder, &merge->choice, number(binder, index));
    return true;
}

static bool bind_clauses(struct binder *binder, struct merge *merge)
{
    bool closed[MERGE_MATCH_COUNT] = {0}; /* by a clause without a condition */
    merge->assigned = ARENA_ARRAY(binder->arena, bool, merge->table->relation->column_count + 1);
    merge->rows = ARENA_ARRAY(binder->arena, struct expr_list, merge->syntax.clause_count);
    for (size_t i = 0; i < merge->syntax.clause_count; i++) {
        const struct merge_clause *clause = &merge->syntax.clauses[i];
        if (closed[clause->match])
            return bind_false(binder, -1, "42601", "unreachable WHEN clause specified after unconditional WHEN clause");
        closed[clause->match] = clause->condition == NULL;
        if (!bind_when(binder, merge, i)) return false;
    }
    return true;
}

/* ---- the change ---- */

/* What a clause has for a column of the new row, or for these. NULL: nothing. */
enum { PART_EVENT = -1, PART_ACTION_NAME = -2 };

static struct expr *part_of(struct binder *binder, const struct merge *merge, size_t index, int part)
{
    unsigned event = event_of(&merge->syntax.clauses[index]);
    if (part >= 0) return merge->rows[index].count != 0 ? merge->rows[index].items[part] : NULL;
    if (event == 0) return NULL;
    const char *name = event == TRIGGER_INSERT ? "INSERT" : event == TRIGGER_UPDATE ? "UPDATE" : "DELETE";
    return part == PART_EVENT ? number(binder, event) : expr_constant(binder->builder, TYPE_TEXT, value_string(name));
}

/* That part of the chosen clause. */
static struct expr *chosen(struct binder *binder, const struct merge *merge, struct expr *choice, int part)
{
    uint32_t type = part >= 0 ? merge->table->relation->columns[part].type : part == PART_EVENT ? TYPE_INT4 : TYPE_TEXT;
    struct expr_list args = {0};
    for (size_t i = 0; i < merge->syntax.clause_count; i++) {
        struct expr *value = part_of(binder, merge, i, part);
        if (value == NULL) continue;
        expr_list_add(binder->builder, &args, equals(binder, choice, i));
        expr_list_add(binder->builder, &args, value);
    }
    expr_list_add(binder->builder, &args, expr_constant(binder->builder, type, value_null()));
    return args.count == 1 ? args.items[0] : expr_node(binder->builder, EXPR_CASE, type, args.items, args.count);
}

/* Whether a row that another transaction has changed is still the one that the join gave. */
static struct expr *still_joined(struct binder *binder, const struct merge *merge)
{
    struct expr *joined = merge->condition;
    if (merge->source != NULL) {
        struct expr *either[] = {is_present(binder, merge->source, false), joined};
        joined = expr_combine(binder->builder, EXPR_OR, (struct expr_list){either, ARRAY_COUNT(either)});
    }
    joined = bind_in_order(binder, merge->table->view_conditions, joined);
    return merge->table->scan != NULL ? bind_recheck(binder, merge->table, joined) : joined;
}

/* A row is unmatched BY SOURCE only if no source row at all fits it, which can't be checked on one joined row. So the statement
 * starts again if a column that the join reads has changed. The key and the stamp stand for all columns. */
static const bool *joined_columns(struct binder *binder, const struct merge *merge)
{
    size_t count = merge->table->relation->column_count;
    bool *read = ARENA_ARRAY(binder->arena, bool, count + 1);
    for (size_t i = 0; i < merge->columns.count; i++) {
        if (!column_set_has(merge->condition->columns, merge->columns.ids[i])) continue;
        if (i < count) read[i] = true;
        else memset(read, true, count);
    }
    return read;
}

static struct plan_target bind_target_table(struct binder *binder, const struct merge *merge)
{
    const struct from_item *table = merge->table;
    struct plan_target target = {table->relation,
                                 merge->columns,
                                 ROW_LOCK_UPDATE,
                                 ROW_WAIT,
                                 .assigned = merge->assigned,
                                 .of_merge = true,
                                 .merge_events = merge->events};
    if (merge->source != NULL) target.read_below = joined_columns(binder, merge);
    struct query_dependency *changed = bind_depend_on(binder, table->relation);
    changed->inserted |= (merge->events & TRIGGER_INSERT) != 0;
    changed->updated |= (merge->events & TRIGGER_UPDATE) != 0;
    changed->deleted |= (merge->events & TRIGGER_DELETE) != 0;
    if (table->view != NULL) bind_depend_on(binder, table->view->relation)->scanned = true;
    if (merge->events & TRIGGER_INSERT) {
        bind_note_view_write(binder, table, PLAN_INSERT);
        bind_require_new_row(binder, table, POLICY_INSERT, merge->syntax.returning_count != 0, &target);
    }
    if (merge->events & TRIGGER_UPDATE) {
        bind_note_view_write(binder, table, PLAN_UPDATE);
        bind_require_new_row(binder, table, POLICY_UPDATE, true, &target);
    }
    if (merge->events & TRIGGER_DELETE) bind_note_view_write(binder, table, PLAN_DELETE);
    binder->statement->needs_snapshot = true;
    return target;
}

static bool bind_actions(struct binder *binder, struct merge *merge, struct plan *joined, struct bound_query *out)
{
    struct builder *builder = binder->builder;
    struct plan_target target = bind_target_table(binder, merge);
    struct plan change = {.kind = PLAN_UPDATE,
                          .targets = arena_copy(binder->arena, &target, sizeof target),
                          .target_count = 1,
                          .filter = still_joined(binder, merge)};
    struct plan_mapper mapper = {builder, joined};
    expr_list_add(builder, &merge->choice, expr_constant(builder, TYPE_INT4, value_null()));
    struct expr *choice = expr_node(builder, EXPR_CASE, TYPE_INT4, merge->choice.items, merge->choice.count);
    struct expr *clause = plan_mapper_column(&mapper, choice);
    for (size_t i = 0; i < merge->table->relation->column_count && !builder->failed; i++)
        expr_list_add(builder, &change.exprs, chosen(binder, merge, clause, (int)i));
    expr_list_add(builder, &change.exprs, clause);
    expr_list_add(builder, &change.exprs, choice);
    expr_list_add(builder, &change.exprs, chosen(binder, merge, clause, PART_EVENT));
    binder->scope->merge_action = chosen(binder, merge, clause, PART_ACTION_NAME);
    return !builder->failed && bind_returning(binder, plan_make(builder, &change, plan_mapper_finish(&mapper), NULL),
                                              merge->syntax.returning, merge->syntax.returning_count, out);
}

struct expr *bind_merge_action(struct binder *binder, const PgQuery__FuncCall *syntax)
{
    if (syntax->n_funcname != 1 || strcmp(node_string(syntax->funcname[0]), "merge_action") != 0 ||
        syntax->n_args != 0 || syntax->agg_star || syntax->agg_filter != NULL || syntax->over != NULL)
        return NULL;
    for (const struct scope *scope = binder->scope; scope != NULL; scope = scope->parent)
        if (scope->merge_action != NULL) return arena_copy(binder->arena, scope->merge_action, sizeof(struct expr));
    return bind_fail(binder, syntax->location, "42601",
                     "MERGE_ACTION() can only be used in the RETURNING list of a MERGE command");
}

/* ---- the join ---- */

/* A view is asked for one of the actions. INSERT comes first, as it needs the view's defaults. */
static struct from_item *find_target(struct binder *binder, const PgQuery__RangeVar *name, unsigned events)
{
    binder->merge_events = events;
    struct from_item *table = bind_written_table(binder, name,
                                                 events & TRIGGER_INSERT   ? "insert into"
                                                 : events & TRIGGER_UPDATE ? "update"
                                                 : events & TRIGGER_DELETE ? "delete from"
                                                                           : "merge into");
    binder->merge_events = 0;
    return table;
}

/* Adds the target to the scope, after the source. */
static struct plan *bind_target_rows(struct binder *binder, struct merge *merge)
{
    struct from_item *table = merge->table, *named = named_target(merge);
    struct plan *rows = bind_written_rows(binder, table);
    if (rows == NULL) return NULL;
    for (size_t i = 0; i < binder->scope->item_count; i++)
        if (binder->scope->items[i]->name != NULL && strcmp(binder->scope->items[i]->name, named->name) == 0)
            return bind_fail(binder, -1, "42712", "name \"%s\" specified more than once", named->name);
    scope_add_item(binder, named);
    merge->columns = rows->produces;
    merge->key = expr_column(binder->builder, rows->produces.ids[rows->produces.count - 1]);
    if (table->scan != NULL) { /* it is no view with triggers */
        bind_hide_behind_views(binder, table);
        bind_note_heirs_written(binder, table);
        bind_hide_rows(binder, table, POLICY_SELECT);
    }
    for (size_t i = 0; i < table->view_conditions.count; i++)
        rows = plan_filter(binder->builder, rows, table->view_conditions.items[i]);
    return rows;
}

static bool bind_merge_in_scope(struct binder *binder, const PgQuery__MergeStmt *syntax, struct bound_query *out)
{
    struct builder *builder = binder->builder;
    PgQuery__Node *from = syntax->source_relation;
    struct merge merge = {0};
    bool by_source = false;
    if (!merge_syntax_read(syntax, binder->arena, &merge.syntax, builder->error)) return bind_failed_at(binder, -1);
    for (size_t i = 0; i < merge.syntax.clause_count; i++) {
        merge.events |= event_of(&merge.syntax.clauses[i]);
        by_source |= merge.syntax.clauses[i].match == WHEN_NOT_IN_SOURCE;
    }
    merge.table = bind_with(binder, syntax->with_clause) ? find_target(binder, syntax->relation, merge.events) : NULL;
    if (merge.table == NULL) return false;
    struct plan *source = by_source ? bind_nullable_item(binder, from, &merge.source)
                                    : bind_from(binder, NULL, &from, 1),
                *target = source != NULL ? bind_target_rows(binder, &merge) : NULL;
    merge.condition = target != NULL ? bind_condition(binder, syntax->join_condition, "JOIN/ON") : NULL;
    if (merge.condition == NULL || !bind_clauses(binder, &merge)) return false;
    bool inserts = (merge.events & TRIGGER_INSERT) != 0;
    struct plan *joined = by_source
                              ? plan_join(builder, inserts ? JOIN_FULL : JOIN_LEFT, target, source, merge.condition)
                              : plan_join(builder, inserts ? JOIN_LEFT : JOIN_INNER, source, target, merge.condition);
    return bind_actions(binder, &merge, joined, out) && !builder->failed;
}

bool bind_merge(struct binder *binder, const PgQuery__MergeStmt *syntax, struct bound_query *out)
{
    struct scope scope = {.parent = binder->scope, .clause = {"MERGE"}};
    binder->scope = &scope;
    bool ok = bind_merge_in_scope(binder, syntax, out);
    binder->scope = scope.parent;
    return ok;
}
