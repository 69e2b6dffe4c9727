/* bind_with.c - WITH queries: plain, recursive and data-modifying.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/binder_internal.h"
#include "sql/plan/planner.h"

#define COPIED_COLUMNS_MAX \
    5000 /* of a statement, as copies of queries that each read another twice grow exponentially */

/* A reader of a WITH query, with columns of its own. */
static struct plan *scan_cte(struct binder *binder, enum plan_kind kind, struct cte *cte, struct named_columns columns,
                             const char *alias, struct named_columns *out)
{
    struct plan model = {.kind = kind, .cte = cte};
    *out = (struct named_columns){0};
    for (size_t i = 0; i < columns.count; i++) {
        struct named_column column = columns.items[i];
        const struct expr *value = column.value;
        int id = builder_add_column(binder->builder,
                                    (struct column_info){column.name, alias, value->type, value->typmod, value->shape,
                                                         .collation = value->collation});
        column_list_add(binder->arena, &model.produces, id);
        column.value = expr_column(binder->builder, id);
        named_columns_add(binder, out, column);
    }
    return plan_make(binder->builder, &model, NULL, NULL);
}

void bind_run_once(struct binder *binder, struct bound_query *query)
{
    struct cte *cte = ARENA_NEW(binder->arena, struct cte);
    *cte = (struct cte){"subquery", query->plan, bind_result_ids(binder, query->results), .references = 1,
                        .materialized = true};
    query->plan = scan_cte(binder, PLAN_CTE_SCAN, cte, query->results, NULL, &query->results);
}

static bool name_columns(struct binder *binder, struct cte_binding *binding, struct named_columns results)
{
    binding->columns = (struct named_columns){0};
    for (size_t i = 0; i < results.count; i++) named_columns_add(binder, &binding->columns, results.items[i]);
    const char *what = arena_printf(binder->arena, "WITH query \"%s\"", binding->cte->name);
    return bind_rename(binder, &binding->columns, binding->syntax->aliascolnames, binding->syntax->n_aliascolnames,
                       what);
}

/* Whether the tree names the WITH query. A nested WITH of the same name can make this true needlessly. */
static bool mentions(struct binder *binder, const ProtobufCMessage *message, const char *name)
{
    if (message == NULL || !builder_step(binder->builder)) return false;
    if (message->descriptor == &pg_query__range_var__descriptor) {
        const PgQuery__RangeVar *relation = (const PgQuery__RangeVar *)message;
        return relation->schemaname[0] == 0 && strcmp(relation->relname, name) == 0;
    }
    if (message->descriptor == &pg_query__node__descriptor) {
        const PgQuery__Node *node = (const PgQuery__Node *)message; /* its members are one union */
        return node->node_case != PG_QUERY__NODE__NODE__NOT_SET &&
               mentions(binder, (const ProtobufCMessage *)node->list, name);
    }
    for (unsigned f = 0; f < message->descriptor->n_fields; f++) {
        const ProtobufCFieldDescriptor *field = &message->descriptor->fields[f];
        if (field->type != PROTOBUF_C_TYPE_MESSAGE) continue;
        const uint8_t *base = (const uint8_t *)message;
        bool repeated = field->label == PROTOBUF_C_LABEL_REPEATED;
        ProtobufCMessage *const *children = repeated ? *(ProtobufCMessage *const *const *)(base + field->offset)
                                                     : (ProtobufCMessage *const *)(base + field->offset);
        for (size_t i = 0; i < (repeated ? *(const size_t *)(base + field->quantifier_offset) : 1); i++)
            if (mentions(binder, children[i], name)) return true;
    }
    return false;
}

static bool check_recursive_form(struct binder *binder, const struct cte_binding *binding)
{
    const PgQuery__Node *node = binding->syntax->ctequery;
    int location = binding->syntax->location;
    if (!NODE_IS(node, SELECT_STMT))
        return bind_false(binder, location, "42P19",
                          "recursive query \"%s\" must not contain data-modifying statements", binding->cte->name);
    const PgQuery__SelectStmt *select = node->select_stmt;
    if (select->op != PG_QUERY__SET_OPERATION__SETOP_UNION)
        return bind_false(binder, location, "42P19",
                          "recursive query \"%s\" does not have the form non-recursive-term UNION [ALL] recursive-term",
                          binding->cte->name);
    const char *clause = select->n_sort_clause != 0      ? "ORDER BY"
                         : select->limit_offset != NULL  ? "OFFSET"
                         : select->limit_count != NULL   ? "LIMIT"
                         : select->n_locking_clause != 0 ? "FOR UPDATE/SHARE"
                                                         : NULL;
    return clause == NULL ||
           bind_false(binder, location, "0A000", "%s in a recursive query is not implemented", clause);
}

/* The last round's rows must reach the result one by one: not through an aggregate, or where they may be missing. */
static bool check_recursive_term(struct binder *binder, const struct cte_binding *binding, const struct plan *plan)
{
    int round = binding->cte->round_column, location = binding->syntax->location;
    if (!column_set_has(plan->outer, round)) return true;
    if (plan->kind == PLAN_AGGREGATE && plan->call_count != 0)
        return bind_false(binder, location, "42P19",
                          "aggregate functions are not allowed in a recursive query's recursive term");
    for (size_t i = 0; i < plan->input_count; i++) {
        bool outer_join = plan->kind == PLAN_JOIN && (plan->join == JOIN_FULL || (plan->join == JOIN_LEFT && i == 1));
        if ((outer_join || (plan->kind == PLAN_EXCEPT && i == 1)) && column_set_has(plan->inputs[i]->outer, round))
            return bind_false(binder, location, "42P19",
                              "recursive reference to query \"%s\" must not appear within %s", binding->cte->name,
                              outer_join ? "an outer join" : "EXCEPT");
        if (!builder_step(binder->builder) || !check_recursive_term(binder, binding, plan->inputs[i])) return false;
    }
    return true;
}

static bool bind_recursive(struct binder *binder, struct cte_binding *binding, struct bound_query *out)
{
    const PgQuery__SelectStmt *select = binding->syntax->ctequery->select_stmt;
    struct cte *cte = binding->cte;
    struct bound_query terms[2];
    if (!bind_with(binder, select->with_clause) ||
        !bind_select(binder, select->larg, (struct select_options){0}, &terms[0]) ||
        !name_columns(binder, binding, terms[0].results) || !bind_search_and_cycle(binder, binding, &terms[0]) ||
        !name_columns(binder, binding, terms[0].results))
        return false;
    cte->round_column = builder_add_column(binder->builder, (struct column_info){"round", cte->name, TYPE_INT8, -1});
    cte->materialized = true;
    binding->state = CTE_RECURSING;
    if (!bind_select(binder, select->rarg, (struct select_options){.keep_unknown = true}, &terms[1]) ||
        !check_recursive_term(binder, binding, terms[1].plan) || !bind_search_and_cycle(binder, binding, &terms[1]) ||
        !bind_combine(binder, (struct plan){.kind = PLAN_RECURSE, .cte = cte, .all = select->all != 0}, terms, 2, out))
        return false;
    for (size_t i = 0; i < out->results.count; i++) {
        const struct expr *first = binding->columns.items[i].value, *overall = out->results.items[i].value;
        struct sql_context *context = &binder->builder->context;
        /* Earlier releases derived other domains for some expressions, and the views that they stored must stay readable. */
        bool is_excused = (binder->is_stored || binder->view_depth != 0) && modifier_is_domain(first->typmod);
        if (first->type != overall->type || (first->typmod != overall->typmod && !is_excused))
            return bind_false(binder, binding->syntax->location, "42804",
                              "recursive query \"%s\" column %zu has type %s in non-recursive term but type %s overall",
                              cte->name, i + 1, type_format(context, first->type, first->typmod),
                              type_format(context, overall->type, overall->typmod));
        if (first->collation != 0 && overall->collation != first->collation)
            return bind_false(
                binder, binding->syntax->location, "42P21",
                "recursive query \"%s\" column %zu has another collation in non-recursive term than overall", cte->name,
                i + 1);
    }
    return true;
}

static bool bind_cte(struct binder *binder, struct cte_binding *binding)
{
    const PgQuery__CommonTableExpr *syntax = binding->syntax;
    struct cte *cte = binding->cte;
    cte->modifies = !NODE_IS(syntax->ctequery, SELECT_STMT);
    if (cte->modifies && binding->scope->parent != NULL)
        return bind_false(binder, syntax->location, "0A000",
                          "WITH clause containing a data-modifying statement must be at the top level");
    bool recursive = binding->scope->ctes_recursive && mentions(binder, &syntax->ctequery->base, cte->name);
    if (!recursive && (syntax->search_clause != NULL || syntax->cycle_clause != NULL))
        return bind_false(binder, syntax->location, "42601", "WITH query is not recursive");
    if (recursive && !check_recursive_form(binder, binding)) return false;

    struct scope *enclosing = binder->scope, scope = {.parent = binding->scope};
    struct bound_query query;
    binder->scope = &scope;
    binding->state = CTE_BINDING;
    binding->subquery_depth = binder->subquery_depth;
    bool ok = recursive ? bind_recursive(binder, binding, &query)
                        : bind_query(binder, syntax->ctequery, (struct select_options){0}, &query);
    binder->scope = enclosing;
    if (!ok || !name_columns(binder, binding, query.results)) return false;
    binding->state = CTE_BOUND;
    binding->returns_rows = !cte->modifies || query.results.count != 0;
    cte->plan = query.plan;
    cte->results = bind_result_ids(binder, query.results);
    cte->materialized |= query.plan->is_volatile ||
                         syntax->ctematerialized == PG_QUERY__CTEMATERIALIZE__CTEMaterializeAlways;
    if (!cte->modifies) return true;
    struct bound_statement *statement = binder->statement;
    statement->modifying_ctes = arena_grow(binder->arena, statement->modifying_ctes, statement->modifying_cte_count,
                                           sizeof cte);
    statement->modifying_ctes[statement->modifying_cte_count++] = cte;
    return true;
}

bool bind_with(struct binder *binder, const PgQuery__WithClause *with)
{
    if (with == NULL) return true;
    struct scope *scope = binder->scope;
    scope->ctes = ARENA_ARRAY(binder->arena, struct cte_binding, with->n_ctes);
    scope->ctes_recursive = with->recursive != 0;
    for (size_t i = 0; i < with->n_ctes; i++) {
        const PgQuery__CommonTableExpr *syntax = with->ctes[i]->common_table_expr;
        for (size_t other = 0; other < i; other++)
            if (strcmp(scope->ctes[other].cte->name, syntax->ctename) == 0)
                return bind_false(binder, syntax->location, "42712", "WITH query name \"%s\" specified more than once",
                                  syntax->ctename);
        scope->ctes[i] = (struct cte_binding){syntax, scope, ARENA_NEW(binder->arena, struct cte)};
        scope->ctes[i].cte->name = arena_strdup(binder->arena, syntax->ctename);
        if (!builder_step(binder->builder)) return false;
    }
    /* With RECURSIVE each sees all the others, and one that is named before its turn is bound then. */
    for (size_t i = 0; i < with->n_ctes; i++) {
        scope->cte_count = with->recursive ? with->n_ctes : i;
        if (scope->ctes[i].state == CTE_UNBOUND && !bind_cte(binder, &scope->ctes[i])) return false;
    }
    scope->cte_count = with->n_ctes;
    return true;
}

static struct cte_binding *find_cte(struct binder *binder, const char *name)
{
    for (struct scope *scope = binder->scope; scope != NULL; scope = scope->parent)
        for (size_t i = 0; i < scope->cte_count; i++)
            if (strcmp(scope->ctes[i].cte->name, name) == 0) return &scope->ctes[i];
    return NULL;
}

/* A reader that has a WITH query to itself can move its conditions into it. */
static bool needs_own_copy(struct binder *binder, const struct cte_binding *binding)
{
    return binding->syntax->ctematerialized == PG_QUERY__CTEMATERIALIZE__CTEMaterializeNever &&
           binding->cte->references != 0 && !binding->cte->materialized && !binding->scope->ctes_recursive &&
           binder->inlining != NULL && binder->builder->column_count < COPIED_COLUMNS_MAX &&
           plan_may_rewrite(binder->builder);
}

/* Binds it again, with the names that it saw at first. */
static struct cte_binding *bind_copy(struct binder *binder, const struct cte_binding *binding)
{
    struct scope *scope = arena_copy(binder->arena, binding->scope, sizeof *scope);
    scope->item_count = scope->first_visible = 0;
    scope->cte_count = (size_t)(binding - scope->ctes);
    struct cte_binding *copy = ARENA_NEW(binder->arena, struct cte_binding);
    *copy = (struct cte_binding){binding->syntax, scope, ARENA_NEW(binder->arena, struct cte)};
    copy->cte->name = binding->cte->name;
    return bind_cte(binder, copy) ? copy : NULL;
}

bool bind_cte_reference(struct binder *binder, const PgQuery__RangeVar *name, struct from_item *item,
                        struct plan **out_plan)
{
    struct cte_binding *binding = find_cte(binder, name->relname);
    if (binding == NULL) return true;
    if (binding->state == CTE_UNBOUND && !bind_cte(binder, binding)) return false;
    if (needs_own_copy(binder, binding)) binding = bind_copy(binder, binding);
    if (binding == NULL) return false;
    const char *misplaced = NULL;
    if (binding->state == CTE_BINDING) misplaced = "within its non-recursive term";
    else if (binding->state == CTE_RECURSING && binding->subquery_depth != binder->subquery_depth)
        misplaced = "within a subquery";
    else if (binding->state == CTE_RECURSING && binding->recursive_references++ != 0) misplaced = "more than once";
    if (misplaced != NULL)
        return bind_false(binder, name->location, "42P19", "recursive reference to query \"%s\" must not appear %s",
                          name->relname, misplaced);
    if (binding->state == CTE_BOUND && !binding->returns_rows)
        return bind_false(binder, name->location, "0A000", "WITH query \"%s\" does not have a RETURNING clause",
                          name->relname);
    binding->cte->references += binding->state == CTE_BOUND;
    *out_plan = scan_cte(binder, binding->state == CTE_BOUND ? PLAN_CTE_SCAN : PLAN_WORK_SCAN, binding->cte,
                         binding->columns, item->name, &item->columns);
    if (binding->state == CTE_RECURSING && binding->added_count != 0) {
        item->columns.count -= binding->added_count;
        binding->added = item->columns.items + item->columns.count;
    }
    return true;
}
