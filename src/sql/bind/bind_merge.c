/* bind_merge.c - MERGE.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The join of source and target is computed once, as a WITH query would be. Each of its rows gives the number of the first WHEN
 * clause that applies, the target's key, and the whole new row. An ordinary DELETE, UPDATE and INSERT then each take theirs. */
#include "sql/bind/bind_policy.h"
#include "sql/bind/binder_internal.h"

#define COMMAND(kind) PG_QUERY__CMD_TYPE__CMD_##kind

enum { RESULT_COMMAND, RESULT_KEY, RESULT_ROW };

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
                  syntax->matched ? expr_node(builder, EXPR_NOT, TYPE_BOOL, &unmatched, 1) : unmatched);
    if (!syntax->matched) {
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

/* The value that the chosen clause has for a column of the new row, or with column -1 its command. */
static struct expr *chosen(struct binder *binder, const PgQuery__MergeStmt *syntax, const struct merge *merge,
                           struct expr *choice, int column)
{
    uint32_t type = column < 0 ? TYPE_INT4 : merge->table->relation->columns[column].type;
    struct expr_list args = {0};
    for (size_t i = 0; i < syntax->n_merge_when_clauses; i++) {
        if (column >= 0 && merge->rows[i].count == 0) continue;
        expr_list_add(binder->builder, &args, equals(binder, choice, i));
        expr_list_add(binder->builder, &args,
                      column >= 0 ? merge->rows[i].items[column]
                                  : number(binder, syntax->merge_when_clauses[i]->merge_when_clause->command_type));
    }
    expr_list_add(binder->builder, &args, expr_constant(binder->builder, type, value_null()));
    return args.count == 1 ? args.items[0] : expr_node(binder->builder, EXPR_CASE, type, args.items, args.count);
}

static struct cte *bind_decisions(struct binder *binder, const PgQuery__MergeStmt *syntax, struct merge *merge,
                                  struct plan *joined)
{
    struct builder *builder = binder->builder;
    struct plan_mapper mapper = {builder, joined};
    struct cte *cte = ARENA_NEW(binder->arena, struct cte);
    *cte = (struct cte){"merge", .materialized = true};
    expr_list_add(builder, &merge->choice, expr_constant(builder, TYPE_INT4, value_null()));
    struct expr *choice = plan_mapper_column(
        &mapper, expr_node(builder, EXPR_CASE, TYPE_INT4, merge->choice.items, merge->choice.count));
    mapper = (struct plan_mapper){builder, plan_mapper_finish(&mapper)};
    column_list_add(binder->arena, &cte->results,
                    plan_mapper_add(&mapper, chosen(binder, syntax, merge, choice, -1), "command"));
    column_list_add(binder->arena, &cte->results, plan_mapper_add(&mapper, merge->key, "key"));
    for (size_t i = 0; i < merge->table->relation->column_count && !builder->failed; i++)
        column_list_add(binder->arena, &cte->results,
                        bind_separate_column(&mapper, chosen(binder, syntax, merge, choice, (int)i),
                                             merge->table->relation->columns[i].name, cte->results));
    cte->plan = plan_mapper_finish(&mapper);
    return builder->failed ? NULL : cte;
}

static struct plan *bind_action(struct binder *binder, const struct merge *merge, struct cte *decisions,
                                PgQuery__CmdType command)
{
    struct builder *builder = binder->builder;
    const struct relation *relation = merge->table->relation;
    struct plan scan = {.kind = PLAN_CTE_SCAN, .cte = decisions};
    for (size_t i = 0; i < decisions->results.count; i++) {
        const struct column_info *info = &builder->columns[decisions->results.ids[i]];
        column_list_add(
            binder->arena, &scan.produces,
            builder_add_column(builder, (struct column_info){info->name, NULL, info->type, info->typmod, info->shape}));
    }
    ASSERT(scan.produces.ids != NULL);
    decisions->references++;
    struct plan *input = plan_filter(builder, plan_make(builder, &scan, NULL, NULL),
                                     equals(binder, expr_column(builder, scan.produces.ids[RESULT_COMMAND]), command));
    struct plan_target target = {relation, .mode = command == COMMAND(DELETE) ? ROW_LOCK_EXCLUSIVE : ROW_LOCK_UPDATE,
                                 .assigned = command == COMMAND(UPDATE) ? merge->assigned : NULL, .of_merge = true};
    struct plan change = {.kind = command == COMMAND(DELETE)   ? PLAN_DELETE
                                  : command == COMMAND(UPDATE) ? PLAN_UPDATE
                                                               : PLAN_INSERT,
                          .target_count = 1};
    const struct from_item *table = bind_relation_item(binder, relation, merge->table->name);
    struct column_list own = bind_result_ids(binder, table->columns);
    if (change.kind != PLAN_DELETE)
        bind_require_new_row(binder, table, change.kind == PLAN_UPDATE ? POLICY_UPDATE : POLICY_INSERT,
                             change.kind == PLAN_UPDATE, &target);
    *(change.kind == PLAN_INSERT ? &change.produces : &target.columns) = own;
    if (change.kind != PLAN_INSERT) column_list_add(binder->arena, &target.columns, scan.produces.ids[RESULT_KEY]);
    for (size_t i = 0; change.kind != PLAN_DELETE && i < relation->column_count; i++)
        expr_list_add(builder, &change.exprs, expr_column(builder, scan.produces.ids[RESULT_ROW + i]));
    if (target.update_policy != NULL) { /* an UPDATE has only the columns that its input has */
        struct plan blanks = {.kind = PLAN_MAP, .produces = bind_result_ids(binder, table->columns)};
        for (size_t i = 0; i < relation->column_count; i++)
            expr_list_add(builder, &blanks.exprs, expr_constant(builder, relation->columns[i].type, value_null()));
        input = plan_make(builder, &blanks, input, NULL);
    }
    change.targets = arena_copy(binder->arena, &target, sizeof target);
    struct query_dependency *changed = bind_depend_on(binder, relation);
    *(change.kind == PLAN_DELETE   ? &changed->deleted
      : change.kind == PLAN_UPDATE ? &changed->updated
                                   : &changed->inserted) = true;
    return plan_make(builder, &change, input, NULL);
}

static void add_action(struct binder *binder, struct plan *plan)
{
    struct bound_statement *statement = binder->statement;
    struct cte *cte = ARENA_NEW(binder->arena, struct cte);
    *cte = (struct cte){"action", plan, .materialized = true, .modifies = true};
    statement->modifying_ctes = arena_grow(binder->arena, statement->modifying_ctes, statement->modifying_cte_count,
                                           sizeof(struct cte *));
    statement->modifying_ctes[statement->modifying_cte_count++] = cte;
    statement->description.writers++;
}

static bool has_clause(const PgQuery__MergeStmt *syntax, PgQuery__CmdType command)
{
    for (size_t i = 0; i < syntax->n_merge_when_clauses; i++)
        if (syntax->merge_when_clauses[i]->merge_when_clause->command_type == command) return true;
    return false;
}

static bool bind_merge_in_scope(struct binder *binder, const PgQuery__MergeStmt *syntax, struct bound_query *out)
{
    static const PgQuery__CmdType commands[] = {COMMAND(DELETE), COMMAND(UPDATE), COMMAND(INSERT)};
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
    bind_hide_rows(binder, merge.table, POLICY_SELECT);
    merge.key = expr_column(builder, scan->produces.ids[scan->produces.count - 1]);
    merge.assigned = ARENA_ARRAY(binder->arena, bool, merge.table->relation->column_count + 1);
    merge.rows = ARENA_ARRAY(binder->arena, struct expr_list, syntax->n_merge_when_clauses);
    struct expr *condition = bind_condition(binder, syntax->join_condition, "JOIN/ON");
    bool closed[2] = {false, false}; /* by a clause without a condition */
    for (size_t i = 0; condition != NULL && i < syntax->n_merge_when_clauses; i++) {
        const PgQuery__MergeWhenClause *clause = syntax->merge_when_clauses[i]->merge_when_clause;
        if (closed[clause->matched != 0])
            return bind_false(binder, -1, "42601", "unreachable WHEN clause specified after unconditional WHEN clause");
        closed[clause->matched != 0] = clause->condition == NULL;
        if (!bind_when(binder, &merge, clause, i)) return false;
    }
    if (condition == NULL) return false;
    struct cte *decisions = bind_decisions(
        binder, syntax, &merge,
        plan_join(builder, has_clause(syntax, COMMAND(INSERT)) ? JOIN_LEFT : JOIN_INNER, source, scan, condition));
    for (size_t i = 0; decisions != NULL && i < ARRAY_COUNT(commands); i++)
        if (has_clause(syntax, commands[i])) add_action(binder, bind_action(binder, &merge, decisions, commands[i]));
    out->plan = plan_one_row(builder);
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
