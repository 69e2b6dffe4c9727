/* bind_from.c - the FROM clause: tables, views, subqueries, functions and joins.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/types/row_functions.h"
#include "sql/bind/binder_internal.h"
#include "sql/bind/expr/bind_collation.h"
#include "sql/bind/expr/bind_json.h"
#include "sql/bind/names/bind_schemas.h"
#include "sql/bind/names/bind_xmin.h"
#include "sql/bind/query/bind_declared.h"
#include "sql/bind/query/bind_heirs.h"
#include "sql/bind/query/bind_policy.h"
#include "sql/bind/routines/owned_calls.h"
#include "sql/bind/routines/variables.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/catalog/indexes/editions.h"
#include "sql/catalog/indexes/zone_rules.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/partitions/inheritance.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/txn/txn.h"

#define FROM_ITEMS_MAX 8000

static struct plan *bind_item(struct binder *binder, const PgQuery__Node *node, struct from_item **out);

bool bind_check_schema_of(struct binder *binder, const struct relation *object, int location)
{
    if (binder->view_depth > 0 || binder->is_stored ||
        privileges_check_schema_of(binder->builder->txn, object, binder->builder->error))
        return true;
    bind_failed_at(binder, location);
    return false;
}

/* Stored SQL names the version of each newer form of a catalog, so its other names mean those of PostgreSQL 15. */
static const struct relation *find_in_form(struct binder *binder, const char *schema, const char *name)
{
    struct sql_txn *txn = binder->builder->txn;
    bool is_stored = binder->view_depth > 0 || binder->is_stored;
    enum postgresql_version version;
    if (schema != NULL && version_of_catalog_schema(schema, &version)) return catalog_of_version(name, version);
    const struct relation *relation = schema_find_relation(&txn->names, schema, name);
    if (relation == NULL || !is_stored || relation_form_version(relation) == POSTGRESQL_15) return relation;
    return catalog_of_version(name, POSTGRESQL_15);
}

const struct relation *bind_find_relation(struct binder *binder, const PgQuery__RangeVar *name)
{
    struct sql_txn *txn = binder->builder->txn;
    const char *schema = name->schemaname[0] != 0 ? name->schemaname : NULL;
    const struct relation *relation = find_in_form(binder, schema, name->relname), *table;
    if (relation == NULL && schema_find_index(&txn->names, schema, name->relname, &table) != NULL)
        return bind_fail(binder, name->location, "42809", "\"%s\" is an index", name->relname);
    if (relation == NULL)
        return bind_fail(binder, name->location, "42P01", "relation \"%s%s%s\" does not exist", name->schemaname,
                         schema != NULL ? "." : "", name->relname);
    if (relation->kind == OBJECT_COMPOSITE)
        return bind_fail(binder, name->location, "42809", "\"%s\" is a composite type", name->relname);
    return !binder->enforces_policies || bind_check_schema_of(binder, relation, name->location) ? relation : NULL;
}

struct from_item *bind_relation_item(struct binder *binder, const struct relation *relation, const char *alias)
{
    struct from_item *item = ARENA_NEW(binder->arena, struct from_item);
    item->name = arena_strdup(binder->arena, alias);
    item->relation = relation;
    item->owning_view = binder->owning_view;
    bool *used = (bool *)bind_depend_on(binder, relation)->used_columns;
    for (size_t i = 0; i < relation->column_count; i++) {
        const struct column *column = &relation->columns[i];
        int id = builder_add_column(binder->builder,
                                    (struct column_info){column->name, item->name, column->type, column->typmod,
                                                         .relation = relation, .position = (int)i,
                                                         .collation = column->collation});
        named_columns_add(
            binder, &item->columns,
            (struct named_column){column->name, expr_column(binder->builder, id), relation, (int)i, .used = &used[i]});
    }
    return item;
}

/* It means what it meant when the entries were made. */
static struct expr *bind_index_part(struct binder *binder, const struct index *index, const char *text,
                                    struct from_item *item, struct index_exprs *exprs)
{
    struct sql_txn *txn = binder->builder->txn;
    binder->without_recipes = !index->uses_recipes;
    struct expr *expr = bind_stored_expr(binder, text, item);
    binder->without_recipes = false;
    exprs->is_outdated = exprs->is_outdated || index_tree_has_other_zone_rules(txn, item->relation, index);
    if (index_has_other_edition(txn, item->relation, index, ALL_CORRECTIONS))
        exprs->is_outdated |= index_has_other_edition(txn, item->relation, index,
                                                      corrections_of_expr(&binder->builder->context, expr));
    return expr;
}

const struct index_exprs *bind_index_exprs(struct binder *binder, struct from_item *item)
{
    const struct relation *relation = item->relation;
    struct index_exprs *all = ARENA_ARRAY(binder->arena, struct index_exprs, relation->index_count);
    for (size_t i = 0; i < relation->index_count; i++) {
        const struct index *index = &relation->indexes[i];
        all[i].keys = ARENA_ARRAY(binder->arena, struct expr *, index->key_count);
        for (size_t k = 0; k < index->key_count; k++) {
            const struct index_key *key = &index->keys[k];
            struct expr *expr = key->column >= 0
                                    ? item->columns.items[key->column].value
                                    : bind_known(binder,
                                                 bind_index_part(binder, index, key->expression_sql, item, &all[i]));
            if (expr == NULL) return NULL;
            expr = bind_index_key(binder, key, expr); /* no condition is about a NULL, so it stands for a useless key */
            all[i].keys[k] = expr != NULL ? expr_simplify(binder->builder, expr)
                                          : expr_constant(binder->builder, TYPE_BYTEA, value_null());
        }
        if (index->predicate_sql == NULL) continue;
        struct expr *predicate = bind_require(
            binder, bind_index_part(binder, index, index->predicate_sql, item, &all[i]), TYPE_BOOL, "WHERE");
        if (predicate == NULL) return NULL;
        all[i].predicate = expr_simplify(binder->builder, predicate);
    }
    return all;
}

struct plan *bind_scan(struct binder *binder, struct from_item *item)
{
    const struct relation *relation = item->relation;
    struct plan model = {.kind = PLAN_SCAN, .scan = ARENA_NEW(binder->arena, struct scan)};
    *model.scan = (struct scan){
        .relation = relation, .alias = item->name, .index_exprs = bind_index_exprs(binder, item)};
    if (model.scan->index_exprs == NULL) return NULL;
    model.produces = bind_result_ids(binder, item->columns);
    const struct expr *stamp = bind_new_stamp(binder, item);
    if (stamp != NULL) column_list_add(binder->arena, &model.produces, stamp->number);
    int key = builder_add_column(binder->builder, (struct column_info){"key", item->name, TYPE_BYTEA, -1});
    column_list_add(binder->arena, &model.produces, key);
    bind_depend_on(binder, relation)->scanned = true;
    bind_note_access(binder, relation, item->owning_view, false);
    struct plan *scan = plan_make(binder->builder, &model, NULL, NULL);
    item->scan = scan;
    /* DDL resolves the text of views while some heirs are altered and others are not, and runs no such plan. */
    bool reads_heirs = item->with_heirs && binder->enforces_policies &&
                       table_has_visible_heirs(&binder->builder->txn->names, relation);
    return reads_heirs ? bind_heirs(binder, item) : scan;
}

bool bind_rename(struct binder *binder, struct named_columns *columns, PgQuery__Node **names, size_t count,
                 const char *what)
{
    if (count > columns->count)
        return bind_false(binder, -1, "42P10", "%s has %zu columns available but %zu columns specified", what,
                          columns->count, count);
    for (size_t i = 0; i < count; i++) columns->items[i].name = arena_strdup(binder->arena, node_string(names[i]));
    return true;
}

const PgQuery__LockingClause *bind_lock_of(const struct scope *scope, const char *item_name)
{
    const PgQuery__LockingClause *strongest = scope->lock_all;
    for (size_t i = 0; scope->select != NULL && i < scope->select->n_locking_clause; i++) {
        const PgQuery__LockingClause *clause = scope->select->locking_clause[i]->locking_clause;
        bool applies = clause->n_locked_rels == 0;
        for (size_t r = 0; r < clause->n_locked_rels; r++)
            applies |= strcmp(clause->locked_rels[r]->range_var->relname, item_name) == 0;
        if (applies && (strongest == NULL || clause->strength > strongest->strength)) strongest = clause;
    }
    return strongest;
}

/* Applies the alias, and makes the item visible. */
static bool add_item(struct binder *binder, struct from_item *item, const PgQuery__Alias *alias)
{
    const struct scope *scope = binder->scope;
    if (alias != NULL) {
        item->name = arena_strdup(binder->arena, alias->aliasname);
        if (!bind_rename(binder, &item->columns, alias->colnames, alias->n_colnames,
                         arena_printf(binder->arena, "table \"%s\"", item->name)))
            return false;
    }
    if (scope->item_count == FROM_ITEMS_MAX)
        return bind_false(binder, -1, "54000", "a FROM clause can have at most %d items and joins", FROM_ITEMS_MAX);
    for (size_t i = scope->first_rival; item->name != NULL && i < scope->item_count; i++) {
        const struct from_item *other = scope->items[i];
        if (other->name == NULL || strcmp(other->name, item->name) != 0) continue;
        bool in_two_schemas = alias == NULL && item->relation != NULL && other->relation != NULL &&
                              item->relation != other->relation && strcmp(other->relation->name, other->name) == 0;
        if (!in_two_schemas)
            return bind_false(binder, -1, "42712", "table name \"%s\" specified more than once", item->name);
    }
    scope_add_item(binder, item);
    return true;
}

/* The query of a system view gives some of the view's columns, by name. The others are NULL, or 0 if they can't be. */
static bool fit_system_view(struct binder *binder, const struct relation *view, struct bound_query *query)
{
    struct plan_mapper mapper = {binder->builder, query->plan};
    struct named_columns given = query->results;
    query->results = (struct named_columns){0};
    for (const struct column *column = view->columns; column < view->columns + view->column_count; column++) {
        struct expr *value = expr_constant(binder->builder, column->type, (struct value){.null = !column->not_null});
        size_t end = given.count; /* of two results with the name, the last counts */
        while (end > 0 && strcmp(given.items[end - 1].name, column->name) != 0) end--;
        if (end > 0) value = bind_cast(binder, given.items[end - 1].value, column->type, -1, -1);
        if (value == NULL) return false;
        value = expr_column(binder->builder, plan_mapper_add(&mapper, value, column->name));
        named_columns_add(binder, &query->results, (struct named_column){column->name, value});
    }
    query->plan = plan_mapper_finish(&mapper);
    return true;
}

static struct plan *bind_view(struct binder *binder, struct from_item *item, const PgQuery__LockingClause *lock)
{
    const struct relation *view = item->relation;
    bool *used = (bool *)bind_depend_on(binder, view)->used_columns;
    struct scope *enclosing = binder->scope;
    PgQuery__ParseResult *parsed;
    struct bound_query query;
    unsigned invoker_depth = binder->invoker_depth;
    bind_note_access(binder, view, binder->owning_view, false);
    const struct relation *owning_view = bind_enter_view(binder, view), *holder = bind_enter_holder(binder, view);
    binder->scope = NULL;
    binder->view_depth++;
    if (binder->enforces_policies && (view->view_options & VIEW_SECURITY_INVOKER) != 0)
        binder->invoker_depth = binder->view_depth;
    bool ok = sql_parse(bytes_str(view->view_sql), binder->arena, &parsed, binder->builder->error) &&
              bind_view_query(binder, view, parsed->stmts[0]->stmt, (struct select_options){lock}, &query) &&
              (view->kind != OBJECT_VIRTUAL || fit_system_view(binder, view, &query));
    binder->invoker_depth = invoker_depth;
    binder->owning_view = owning_view;
    binder->holder = holder;
    binder->view_depth--;
    binder->scope = enclosing;
    if (!ok) {
        binder->builder->error->position = 0;
        return bind_failed_at(binder, -1);
    }
    item->columns = query.results;
    if (view->column_count > query.results.count)
        return bind_fail(binder, -1, "42P16", "view \"%s\" has lost columns", view->name);
    if (view->column_count != 0) item->columns.count = view->column_count;
    for (size_t i = 0; i < view->column_count; i++)
        item->columns.items[i] = (struct named_column){view->columns[i].name, query.results.items[i].value, view,
                                                       (int)i, .used = &used[i]};
    if (!binder->enforces_policies || (view->view_options & VIEW_SECURITY_BARRIER) == 0) return query.plan;
    struct plan fence = {.kind = PLAN_LIMIT}; /* no condition moves below a LIMIT */
    for (size_t i = 0; i < 2; i++)
        expr_list_add(binder->builder, &fence.exprs, expr_constant(binder->builder, TYPE_INT8, value_null()));
    return plan_make(binder->builder, &fence, query.plan, NULL);
}

struct plan *bind_view_scan(struct binder *binder, const struct from_item *item)
{
    struct from_item rows = {.relation = item->relation};
    const struct relation *outer = binder->owning_view;
    binder->owning_view = item->owning_view;
    struct plan *input = bind_view(binder, &rows, NULL);
    binder->owning_view = outer;
    if (input == NULL) return NULL;
    ASSERT(rows.columns.items != NULL || item->columns.count == 0);
    struct plan_mapper mapper = {binder->builder, input, .produces = bind_result_ids(binder, item->columns)};
    for (size_t i = 0; i < item->columns.count; i++)
        expr_list_add(binder->builder, &mapper.exprs, rows.columns.items[i].value);
    struct expr *key = bind_row(binder, rows.columns);
    if (key == NULL) return NULL;
    plan_mapper_add(&mapper, key, "key");
    return plan_mapper_finish(&mapper);
}

static struct plan *bind_named_item(struct binder *binder, const PgQuery__RangeVar *syntax, struct from_item **out)
{
    const char *alias = syntax->alias != NULL ? syntax->alias->aliasname : syntax->relname;
    struct from_item *item = *out = ARENA_NEW(binder->arena, struct from_item);
    struct plan *plan = NULL;
    item->name = arena_strdup(binder->arena, alias);
    if (syntax->schemaname[0] == 0 && !bind_cte_reference(binder, syntax, item, &plan)) return NULL;
    if (plan == NULL) {
        struct variable_source *variables = syntax->schemaname[0] == 0 && binder->view_depth == 0 ? binder->variables
                                                                                                  : NULL;
        item->relation = variables != NULL ? variables->find_table(variables, syntax->relname) : NULL;
        if (item->relation == NULL) item->relation = bind_find_relation(binder, syntax);
        if (item->relation == NULL) return NULL;
        if (item->relation->view_sql != NULL && item->relation->kind != OBJECT_TABLE) {
            plan = bind_view(binder, item, bind_lock_of(binder->scope, alias));
        } else {
            item = *out = bind_relation_item(binder, item->relation, alias);
            item->with_heirs = syntax->inh;
            plan = bind_scan(binder, item);
            if (plan != NULL) bind_hide_rows(binder, item, POLICY_SELECT);
            if (binder->builder->failed) return NULL;
            if (plan != NULL && !syntax->inh && relation_is_partitioned(item->relation)) /* ONLY */
                plan = plan_filter(binder->builder, plan, expr_constant(binder->builder, TYPE_BOOL, value_bool(false)));
        }
    }
    return plan != NULL && add_item(binder, item, syntax->alias) ? plan : NULL;
}

static struct plan *bind_subquery_item(struct binder *binder, const PgQuery__RangeSubselect *syntax,
                                       struct from_item **out)
{
    struct scope *scope = binder->scope;
    struct bound_query query;
    scope->items_hidden = !syntax->lateral;
    const char *name = syntax->alias != NULL ? syntax->alias->aliasname : "";
    bool ok = bind_query(binder, syntax->subquery, (struct select_options){bind_lock_of(scope, name)}, &query);
    scope->items_hidden = false;
    if (!ok) return NULL;
    *out = ARENA_NEW(binder->arena, struct from_item);
    (*out)->columns = query.results;
    (*out)->is_subquery = true;
    return add_item(binder, *out, syntax->alias) ? query.plan : NULL;
}

/* Beside other functions, one that returns no set gives a set of one row. */
static struct expr *bind_as_set(struct binder *binder, struct expr *value)
{
    struct pending_call pending = {.call = {.argument_count = 1}, .location = value->location};
    pending.call.resolved = (struct resolved_call){&row_functions[ROW_AS_SET], value->type,
                                                   arena_copy(binder->arena, &value->type, sizeof value->type)};
    expr_list_add(binder->builder, &pending.call.args, value);
    struct expr *column = bind_pending(binder, &binder->scope->sets, &pending);
    if (column != NULL) column->shape = value->shape;
    return column;
}

/* The columns of one function in FROM, as expressions over the results of the scope's set-returning calls. A column
 * without a name is a record that is computed once, and whose fields are the columns. */
static bool bind_function_columns(struct binder *binder, const PgQuery__Node *node, const char *scalar_name,
                                  bool has_neighbours, struct named_columns *out)
{
    const struct pending_calls *sets = &binder->scope->sets;
    size_t sets_before = sets->count;
    struct expr *result = bind_known(binder,
                                     bind_in_clause(binder, node, (struct clause){"functions in FROM", .sets = true}));
    if (result == NULL) return false;
    const char *name = scalar_name != NULL ? scalar_name : bind_result_name(node);
    const struct function *set = sets->count != sets_before ? sets->items[sets->count - 1].call.resolved.function
                                                            : NULL;
    if (set != NULL && result->kind == EXPR_COLUMN && set->columns != NULL) name = set->columns[0].name;
    if (bind_routine_column_name(binder, result) != NULL) name = bind_routine_column_name(binder, result);
    const struct function *function = set != NULL ? set : result->function;
    if (result->type == TYPE_RECORD && result->shape == NULL && function != NULL &&
        (function->flags & FUNCTION_ROUTINE) != 0)
        return bind_false(binder, result->location, "42601",
                          "a column definition list is required for functions returning \"record\"");
    binder->scope->function_row_type = result->type;
    if (set == NULL && has_neighbours && (result = bind_as_set(binder, result)) == NULL) return false;
    if (result->shape == NULL || result->kind == EXPR_CALL) {
        named_columns_add(
            binder, out,
            (struct named_column){result->shape == NULL ? arena_strdup(binder->arena, name) : NULL, result});
        return true;
    }
    for (size_t i = 0; i < result->shape->count; i++)
        named_columns_add(binder, out, (struct named_column){result->shape->names[i], bind_field(binder, result, i)});
    return true;
}

/* unnest(a, b) in FROM means unnest(a) and unnest(b), side by side. */
static bool bind_from_function(struct binder *binder, const PgQuery__Node *node, const char *scalar_name,
                               bool has_neighbours, struct named_columns *out)
{
    if (!NODE_IS(node, FUNC_CALL) || node->func_call->n_args < 2 || strcmp(bind_result_name(node), "unnest") != 0)
        return bind_function_columns(binder, node, scalar_name, has_neighbours, out);
    for (size_t i = 0; i < node->func_call->n_args; i++) {
        PgQuery__FuncCall call = *node->func_call;
        PgQuery__Node single = *node;
        call.args += i;
        call.n_args = 1;
        single.func_call = &call;
        if (!bind_function_columns(binder, &single, NULL, true, out)) return false;
    }
    return true;
}

/* One function of the item. `out_typmods` is set if it has a column definition list. */
static bool bind_listed_function(struct binder *binder, const PgQuery__RangeFunction *syntax,
                                 const PgQuery__List *function, struct named_columns *out, int32_t **out_typmods)
{
    struct scope *scope = binder->scope;
    const PgQuery__Node *call = function->items[0], *own = function->items[1];
    bool several = syntax->n_functions > 1;
    if (syntax->n_coldeflist != 0 && (several || syntax->ordinality || NODE_IS(own, LIST)))
        return bind_false(binder, -1, "42601", "put the column definition list inside ROWS FROM(), after its function");
    if (syntax->n_coldeflist == 0 && !NODE_IS(own, LIST))
        return bind_from_function(binder, call, !several && syntax->alias != NULL ? syntax->alias->aliasname : NULL,
                                  several, out);
    struct clause clause = scope->clause;
    size_t sets_before = scope->sets.count;
    struct expr *record = NODE_IS(own, LIST)
                              ? bind_declared_record(binder, call, own->list->items, own->list->n_items, out_typmods)
                              : bind_declared_record(binder, call, syntax->coldeflist, syntax->n_coldeflist,
                                                     out_typmods);
    scope->clause = clause;
    if (record != NULL && several && scope->sets.count == sets_before) record = bind_as_set(binder, record);
    named_columns_add(binder, out, (struct named_column){.value = record});
    return record != NULL;
}

/* Appends one function's columns, with the fields of a record in its place. */
static void add_function_columns(struct binder *binder, struct plan_mapper *records, struct named_columns given,
                                 const int32_t *typmods, struct named_columns *out)
{
    for (size_t i = 0; i < given.count; i++) {
        if (given.items[i].name != NULL) {
            named_columns_add(binder, out, given.items[i]);
            continue;
        }
        const struct record_shape *shape = given.items[i].value->shape;
        struct expr *row = plan_mapper_column(records, given.items[i].value);
        row->shape = shape;
        for (size_t k = 0; k < shape->count; k++) {
            struct expr *field = bind_field(binder, row, k);
            if (typmods != NULL) field->typmod = typmods[k];
            if (typmods != NULL)
                field = bind_with_collation(binder, field, domain_collation(&binder->builder->txn->names, typmods[k]));
            named_columns_add(binder, out, (struct named_column){shape->names[k], field});
        }
    }
}

/* The functions of one item run together. PostgreSQL calls again only those whose arguments have changed. */
static bool repeats_volatile_call(const struct binder *binder, struct pending_calls sets)
{
    bool has_lateral = false, has_fixed_volatile = false;
    for (size_t i = 0; i < sets.count; i++) {
        const struct plan_call *call = &sets.items[i].call;
        bool is_lateral = false, is_volatile = (call->resolved.function->flags & FUNCTION_VOLATILE) != 0;
        for (size_t k = 0; k < call->args.count; k++) {
            is_lateral |= call->args.items[k]->columns.count != 0;
            is_volatile |= (call->args.items[k]->flags & EXPR_VOLATILE) != 0;
        }
        has_lateral |= is_lateral;
        has_fixed_volatile |= is_volatile && !is_lateral;
    }
    return has_lateral && has_fixed_volatile && !binder->is_stored && binder->view_depth == 0;
}

static struct plan *bind_function_item(struct binder *binder, const PgQuery__RangeFunction *syntax,
                                       struct from_item **out)
{
    struct builder *builder = binder->builder;
    struct scope *scope = binder->scope;
    struct from_item *item = *out = ARENA_NEW(binder->arena, struct from_item);
    ASSERT(scope->sets.count == 0);
    if (json_table_of(syntax) != NULL) {
        struct plan *plan = bind_json_table(binder, json_table_of(syntax), item);
        return plan != NULL && add_item(binder, item, syntax->alias) ? plan : NULL;
    }
    if ((bind_reads_files(syntax) || bind_is_stream(syntax)) &&
        !bind_routine_hides_syntax(binder, syntax->functions[0]->list->items[0]->func_call)) {
        struct plan *plan = (bind_is_stream(syntax) ? bind_stream : bind_files)(binder, syntax, item);
        return plan != NULL && add_item(binder, item, syntax->alias) ? plan : NULL;
    }
    int32_t **typmods = ARENA_ARRAY(binder->arena, int32_t *, syntax->n_functions);
    struct named_columns *given = ARENA_ARRAY(binder->arena, struct named_columns, syntax->n_functions);
    item->name = arena_strdup(binder->arena, bind_result_name(syntax->functions[0]->list->items[0]));
    for (size_t i = 0; i < syntax->n_functions; i++)
        if (!bind_listed_function(binder, syntax, syntax->functions[i]->list, &given[i], &typmods[i])) return NULL;
    for (size_t i = 0; i < scope->sets.count; i++)
        if (scope->sets.items[i].level != 0)
            return bind_fail(binder, scope->sets.items[i].location, "0A000",
                             "set-returning functions must appear at top level of FROM");
    if (repeats_volatile_call(binder, scope->sets))
        return bind_unsupported(binder, -1, "a volatile function in ROWS FROM beside one with a LATERAL argument");
    bool is_lone_set = syntax->n_functions == 1 && scope->sets.count == 1 && !syntax->ordinality && typmods[0] == NULL;
    struct plan_mapper mapper = {builder, is_lone_set ? bind_inlined_set(binder, scope->sets.items) : NULL};
    if (builder->failed) return NULL;
    if (mapper.input == NULL)
        mapper.input = bind_plan_sets(binder, plan_one_row(builder), scope->sets, syntax->ordinality != 0);
    struct column_list produced = mapper.input->produces;
    scope->sets = (struct pending_calls){0};
    for (size_t i = 0; i < syntax->n_functions; i++)
        add_function_columns(binder, &mapper, given[i], typmods[i], &item->columns);
    mapper = (struct plan_mapper){builder, plan_mapper_finish(&mapper)};
    if (syntax->n_functions == 1 && typmods[0] == NULL && !syntax->ordinality &&
        type_is_composite(scope->function_row_type))
        item->row_oid = type_object(scope->function_row_type);
    item->is_scalar = typmods[0] == NULL && item->columns.count == 1 && !syntax->ordinality && item->row_oid == 0;
    for (size_t i = 0; i < item->columns.count; i++) {
        struct named_column *column = &item->columns.items[i];
        column->value = expr_column(builder, plan_mapper_add(&mapper, column->value, column->name));
    }
    if (syntax->ordinality) {
        named_columns_add(binder, &item->columns,
                          (struct named_column){"ordinality", expr_column(builder, produced.ids[produced.count - 1])});
    }
    return add_item(binder, item, syntax->alias) ? plan_mapper_finish(&mapper) : NULL;
}

/* ---- joins ---- */

struct join {
    enum join_kind kind;
    struct from_item *sides[2], *item;
    bool *merged[2]; /* for each column of a side: USING has merged it */
    struct expr_list conditions;
};

static const struct named_column *find_join_column(struct binder *binder, struct join *join, size_t side,
                                                   const char *name)
{
    const char *side_name = side == 0 ? "left" : "right";
    struct named_columns columns = join->sides[side]->columns;
    const struct named_column *found = NULL;
    for (size_t i = 0; i < columns.count; i++) {
        if (strcmp(columns.items[i].name, name) != 0) continue;
        if (found != NULL)
            return bind_fail(binder, -1, "42702", "common column name \"%s\" appears more than once in %s table", name,
                             side_name);
        if (join->merged[side][i])
            return bind_fail(binder, -1, "42701", "column name \"%s\" appears more than once in USING clause", name);
        found = &columns.items[i];
        join->merged[side][i] = true;
        if (found->used != NULL && binder->view_depth == 0) *found->used = true;
    }
    return found != NULL
               ? found
               : bind_fail(binder, -1, "42703", "column \"%s\" specified in USING clause does not exist in %s table",
                           name, side_name);
}

static bool has_type(const struct expr *expr, const struct expr *model)
{
    return expr->type == model->type && expr->typmod == model->typmod;
}

static bool merge_column(struct binder *binder, struct join *join, const char *name)
{
    const struct named_column *left = find_join_column(binder, join, 0, name),
                              *right = find_join_column(binder, join, 1, name);
    if (left == NULL || right == NULL) return false;
    struct expr *values[] = {left->value, right->value};
    struct expr model = {.kind = EXPR_COALESCE, .location = -1};
    if (!bind_unify(binder, "JOIN/USING", values, 2, &model.type, &model.typmod)) return false;
    struct expr *equal = bind_require(binder, bind_operator(binder, "=", left->value, right->value, -1), TYPE_BOOL,
                                      "JOIN/USING");
    if (equal == NULL) return false;
    expr_list_add(binder->builder, &join->conditions, equal);
    /* An inner join prefers the side that needs no cast. Equal values can differ, as 1 and 1.0 do. */
    bool is_right = join->kind == JOIN_RIGHT ||
                    (join->kind == JOIN_INNER && !has_type(left->value, &model) && has_type(right->value, &model));
    struct named_column merged = is_right ? *right : *left;
    struct expr *value = join->kind == JOIN_FULL ? expr_make(binder->builder, &model, values, 2) : values[is_right];
    if (value != merged.value) merged = (struct named_column){left->name, value};
    if (modifier_is_domain(value->typmod) && value->typmod != model.typmod) { /* only one side has the domain */
        merged.value = arena_copy(binder->arena, value, sizeof *value);
        merged.value->typmod = -1;
    }
    named_columns_add(binder, &join->item->columns, merged);
    return true;
}

static bool merge_columns(struct binder *binder, const PgQuery__JoinExpr *syntax, struct join *join)
{
    struct named_columns left = join->sides[0]->columns, right = join->sides[1]->columns;
    join->merged[0] = ARENA_ARRAY(binder->arena, bool, left.count);
    join->merged[1] = ARENA_ARRAY(binder->arena, bool, right.count);
    for (size_t i = 0; i < syntax->n_using_clause; i++)
        if (!merge_column(binder, join, node_string(syntax->using_clause[i]))) return false;
    for (size_t l = 0; syntax->is_natural && l < left.count; l++) {
        size_t r = 0;
        while (r < right.count && strcmp(left.items[l].name, right.items[r].name) != 0) r++;
        if (r < right.count && !merge_column(binder, join, left.items[l].name)) return false;
    }
    bind_note_columns(binder, syntax, join->item->columns.items, join->item->columns.count);
    if (syntax->join_using_alias != NULL) {
        struct from_item *merged = ARENA_NEW(binder->arena, struct from_item);
        bind_note_item(binder, syntax->join_using_alias, merged);
        merged->columns_hidden = true;
        for (size_t i = 0; i < join->item->columns.count; i++)
            named_columns_add(binder, &merged->columns, join->item->columns.items[i]);
        if (!add_item(binder, merged, syntax->join_using_alias)) return false;
    }
    for (size_t side = 0; side < 2; side++)
        for (size_t i = 0; i < join->sides[side]->columns.count; i++)
            if (!join->merged[side][i])
                named_columns_add(binder, &join->item->columns, join->sides[side]->columns.items[i]);
    return true;
}

/* A column that is NULL in none of the plan's rows. A table's key serves where there is one, because a map could keep
 * the planner from looking rows up in an index. A map whose column nobody reads is dropped from the finished plan. */
static struct expr *never_null_column(struct builder *builder, struct plan **plan)
{
    const struct plan *below = *plan;
    while (below->kind == PLAN_FILTER || below->kind == PLAN_MAP ||
           (below->kind == PLAN_JOIN && below->join != JOIN_FULL))
        below = below->inputs[0];
    if (below->kind == PLAN_SCAN) return expr_column(builder, below->produces.ids[below->produces.count - 1]);
    struct plan_mapper mapper = {builder, *plan};
    /* No column of a query has an empty name, so continuous views know this map by it. */
    struct expr *column = expr_column(
        builder, plan_mapper_add(&mapper, expr_constant(builder, TYPE_BOOL, value_bool(true)), ""));
    *plan = plan_mapper_finish(&mapper);
    return column;
}

/* Binds one side of a join. The rows of a nullable side need not satisfy the conditions of the joins inside it. */
static struct plan *bind_side(struct binder *binder, const PgQuery__Node *node, bool nullable, struct from_item **out)
{
    struct scope *scope = binder->scope;
    size_t first = scope->item_count, conditions = scope->join_conditions.count;
    struct plan *plan = bind_item(binder, node, out);
    if (!nullable || plan == NULL) return plan;
    scope->join_conditions.count = conditions;
    for (size_t i = first; i < scope->item_count; i++) {
        struct from_item *item = scope->items[i];
        if (!item->nullable && item->name != NULL && item->scan == NULL)
            item->presence = never_null_column(binder->builder, &plan);
        item->nullable = true;
    }
    return plan;
}

struct plan *bind_nullable_item(struct binder *binder, const PgQuery__Node *item, struct expr **out_presence)
{
    struct from_item *ignored;
    struct plan *plan = bind_side(binder, item, true, &ignored);
    if (plan != NULL) *out_presence = never_null_column(binder->builder, &plan);
    return plan;
}

static struct plan *bind_join(struct binder *binder, const PgQuery__JoinExpr *syntax, struct from_item **out)
{
    struct scope *scope = binder->scope;
    PgQuery__JoinType type = syntax->jointype;
    struct join join = {.kind = type == PG_QUERY__JOIN_TYPE__JOIN_LEFT    ? JOIN_LEFT
                                : type == PG_QUERY__JOIN_TYPE__JOIN_RIGHT ? JOIN_RIGHT
                                : type == PG_QUERY__JOIN_TYPE__JOIN_FULL  ? JOIN_FULL
                                                                          : JOIN_INNER};
    size_t first = scope->item_count, first_rival = scope->first_rival;
    bool left_nullable = join.kind == JOIN_RIGHT || join.kind == JOIN_FULL;
    if (syntax->alias != NULL) scope->first_rival = first;
    struct plan *left = bind_side(binder, syntax->larg, left_nullable, &join.sides[0]);
    struct plan *right = left != NULL ? bind_side(binder, syntax->rarg,
                                                  join.kind == JOIN_LEFT || join.kind == JOIN_FULL, &join.sides[1])
                                      : NULL;
    if (right == NULL) return NULL;
    if (left_nullable && column_set_overlaps(right->outer, left->outputs))
        return bind_fail(binder, -1, "42P10", "the combining JOIN type must be INNER or LEFT for a LATERAL reference");
    if (syntax->quals != NULL) {
        size_t first_visible = scope->first_visible;
        scope->first_visible = first;
        expr_list_add(binder->builder, &join.conditions, bind_condition(binder, syntax->quals, "JOIN/ON"));
        scope->first_visible = first_visible;
        if (join.conditions.items[0] == NULL) return NULL;
    }
    ASSERT(join.sides[0] != NULL && join.sides[1] != NULL);
    join.item = *out = ARENA_NEW(binder->arena, struct from_item);
    if (!merge_columns(binder, syntax, &join)) return NULL;
    for (size_t i = first; i < scope->item_count; i++) {
        scope->items[i]->columns_hidden = true;
        if (syntax->alias != NULL) scope->items[i]->name = NULL;
    }
    scope->first_rival = first_rival;
    if (!add_item(binder, join.item, syntax->alias)) return NULL;
    if (join.kind == JOIN_INNER) expr_list_add_all(binder->builder, &scope->join_conditions, join.conditions);
    struct expr *condition = join.conditions.count != 0 ? expr_combine(binder->builder, EXPR_AND, join.conditions)
                                                        : NULL;
    if (join.kind == JOIN_RIGHT) return plan_join(binder->builder, JOIN_LEFT, right, left, condition);
    return plan_join(binder->builder, join.kind, left, right, condition);
}

static struct plan *bind_sampled_table(struct binder *binder, const PgQuery__RangeTableSample *syntax,
                                       struct from_item **out)
{
    struct plan *plan = bind_item(binder, syntax->relation, out);
    if (plan == NULL || binder->builder->failed) return NULL;
    if (*out != NULL && (*out)->scan != NULL && (*out)->relation->kind == OBJECT_TABLE) return plan;
    return bind_fail(binder, syntax->location, "0A000",
                     "TABLESAMPLE clause can only be applied to tables and materialized views");
}

/* SYSTEM_ROWS(n) is ORDER BY random() LIMIT n. */
static struct plan *bind_sample_of_rows(struct binder *binder, const PgQuery__RangeTableSample *syntax,
                                        struct from_item **out)
{
    struct builder *builder = binder->builder;
    if (syntax->repeatable != NULL)
        return bind_fail(binder, syntax->location, "0A000",
                         "tablesample method system_rows does not support REPEATABLE");
    struct expr *count = bind_require(binder,
                                      bind_in_clause(binder, syntax->args[0], (struct clause){"functions in FROM"}),
                                      TYPE_INT8, "TABLESAMPLE");
    struct plan_mapper mapper = {builder, count != NULL ? bind_sampled_table(binder, syntax, out) : NULL};
    struct expr *lot = bind_plain_call(binder, "random", &count, 0, syntax->location);
    if (mapper.input == NULL || builder->failed) return NULL;
    if ((*out)->member_count != 0 ||
        relation_is_partitioned((*out)->relation)) /* the count would be for each of them */
        return bind_unsupported(binder, syntax->location, "system_rows on a table with partitions or children");
    struct sort_key *key = ARENA_NEW(binder->arena, struct sort_key);
    key->column = plan_mapper_column(&mapper, lot);
    struct plan *shuffled = plan_make(builder, &(struct plan){.kind = PLAN_SORT, .keys = {key, 1}},
                                      plan_mapper_finish(&mapper), NULL);
    /* A NULL must fail as a negative count does, where LIMIT would take it for no limit. */
    struct expr *choices[] = {count, expr_constant(builder, TYPE_INT8, value_int(-1))};
    struct plan limit = {.kind = PLAN_LIMIT};
    expr_list_add(builder, &limit.exprs, expr_node(builder, EXPR_COALESCE, TYPE_INT8, choices, ARRAY_COUNT(choices)));
    expr_list_add(builder, &limit.exprs, expr_constant(builder, TYPE_INT8, value_null()));
    return builder->failed ? NULL : plan_make(builder, &limit, shuffled, NULL);
}

/* SYSTEM chooses single rows too, as there are no pages. */
static struct plan *bind_sample(struct binder *binder, const PgQuery__RangeTableSample *syntax, struct from_item **out)
{
    struct builder *builder = binder->builder;
    const char *method = node_string(syntax->method[syntax->n_method - 1]);
    bool counts_rows = strcmp(method, "system_rows") == 0 &&
                       (binder->view_depth > 0 || extension_schema(&builder->txn->names, "tsm_system_rows") != NULL);
    if (!counts_rows && strcmp(method, "system") != 0 && strcmp(method, "bernoulli") != 0)
        return bind_fail(binder, syntax->location, "42704", "tablesample method %s does not exist", method);
    if (syntax->n_args != 1)
        return bind_fail(binder, syntax->location, "2202H", "tablesample method %s requires 1 argument", method);
    if (counts_rows) return bind_sample_of_rows(binder, syntax, out);
    struct clause clause = {"functions in FROM"};
    struct expr *args[] = {
        NULL, bind_require(binder, bind_in_clause(binder, syntax->args[0], clause), TYPE_FLOAT4, "TABLESAMPLE"),
        syntax->repeatable != NULL
            ? bind_require(binder, bind_in_clause(binder, syntax->repeatable, clause), TYPE_FLOAT8, "REPEATABLE")
            : expr_constant(builder, TYPE_FLOAT8, value_float(0)),
        expr_constant(builder, TYPE_INT4,
                      value_int(syntax->repeatable != NULL ? 0 : 1 + (int64_t)builder->column_count))};
    struct plan *plan = bind_sampled_table(binder, syntax, out);
    if (plan == NULL) return NULL;
    if (((args[1]->flags | args[2]->flags) & EXPR_VOLATILE) != 0)
        return bind_unsupported(binder, syntax->location, "a volatile argument of TABLESAMPLE");
    args[0] = expr_column(builder, (*out)->scan->produces.ids[(*out)->scan->produces.count - 1]);
    struct expr *sampled = bind_plain_call(binder, "pg_row_is_sampled", args, ARRAY_COUNT(args), syntax->location);
    return sampled != NULL ? plan_filter(builder, plan, sampled) : NULL;
}

static struct plan *bind_any_item(struct binder *binder, const PgQuery__Node *node, struct from_item **out)
{
    if (!builder_step(binder->builder)) return NULL;
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_RANGE_VAR: return bind_named_item(binder, node->range_var, out);
    case PG_QUERY__NODE__NODE_RANGE_SUBSELECT: return bind_subquery_item(binder, node->range_subselect, out);
    case PG_QUERY__NODE__NODE_RANGE_FUNCTION: return bind_function_item(binder, node->range_function, out);
    case PG_QUERY__NODE__NODE_JOIN_EXPR: return bind_join(binder, node->join_expr, out);
    case PG_QUERY__NODE__NODE_RANGE_TABLE_SAMPLE: return bind_sample(binder, node->range_table_sample, out);
    default: return bind_unsupported(binder, -1, "XMLTABLE");
    }
}

static struct plan *bind_item(struct binder *binder, const PgQuery__Node *node, struct from_item **out)
{
    *out = NULL;
    struct plan *plan = bind_any_item(binder, node, out);
    if (plan != NULL) bind_note_item(binder, node, *out);
    return plan;
}

struct plan *bind_from(struct binder *binder, struct plan *plan, PgQuery__Node **items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct from_item *item;
        struct plan *next = bind_item(binder, items[i], &item);
        if (next == NULL) return NULL;
        plan = plan != NULL ? plan_join(binder->builder, JOIN_INNER, plan, next, NULL) : next;
    }
    return plan != NULL ? plan : plan_one_row(binder->builder);
}
