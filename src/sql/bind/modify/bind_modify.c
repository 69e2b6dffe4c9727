/* bind_modify.c - INSERT with ON CONFLICT, UPDATE, DELETE and RETURNING.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "sql/bind/expr/bind_composite.h"
#include "sql/bind/modify/current_of.h"
#include "sql/bind/names/bind_rows.h"
#include "sql/bind/names/bind_xmin.h"
#include "sql/bind/query/bind_heirs.h"
#include "sql/bind/query/bind_policy.h"
#include "sql/bind/routines/owned_calls.h"
#include "sql/catalog/indexes/outdated.h"
#include "sql/catalog/objects/view_triggers.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/settings/newer_sql.h"
#include "sql/catalog/txn/txn.h"

/* A MERGE changes either the view or what is below it, for all its actions. */
static bool check_merge_triggers(struct binder *binder, const struct relation *view)
{
    for (unsigned event = 1; event <= binder->merge_events; event *= 2) {
        if ((binder->merge_events & event) == 0 ||
            view_has_trigger_for(view, event) == view_has_trigger_for(view, binder->merge_events))
            continue;
        bind_error(binder, -1, "0A000", "cannot merge into view \"%s\"", view->name);
        return sql_detail(binder->builder->error,
                          "MERGE is not supported for views with INSTEAD OF triggers for some actions but not all.");
    }
    return true;
}

struct from_item *bind_written_table(struct binder *binder, const PgQuery__RangeVar *name, const char *action)
{
    const struct relation *relation = bind_find_relation(binder, name);
    if (relation == NULL) return NULL;
    if (!name->inh && relation_is_partitioned(relation))
        return bind_unsupported(binder, -1, "ONLY in a change of a table with PARTITION BY");
    if (relation->kind == OBJECT_SEQUENCE)
        return bind_fail(binder, -1, "42809", "cannot change sequence \"%s\"", relation->name);
    if (relation_shown_kind(relation) == OBJECT_MATERIALIZED_VIEW)
        return bind_fail(binder, -1, "42809", "cannot change materialized view \"%s\"", relation->name);
    unsigned event = strcmp(action, "insert into") == 0   ? TRIGGER_INSERT
                     : strcmp(action, "update") == 0      ? TRIGGER_UPDATE
                     : strcmp(action, "delete from") == 0 ? TRIGGER_DELETE
                     : strcmp(action, "merge into") == 0  ? TRIGGER_INSERT | TRIGGER_UPDATE | TRIGGER_DELETE
                                                          : 0;
    if (relation->kind == OBJECT_VIEW && !check_merge_triggers(binder, relation)) return NULL;
    if (relation->kind == OBJECT_VIEW && !view_has_trigger_for(relation, event))
        return bind_written_view(binder, relation, name->alias != NULL ? name->alias->aliasname : relation->name,
                                 action);
    if (relation->kind != OBJECT_TABLE && relation->kind != OBJECT_VIEW)
        return bind_fail(binder, -1, "42501", "permission denied: \"%s\" is a system catalog", relation->name);
    bind_note_access(binder, relation, binder->owning_view, true);
    binder->statement->description.writers++;
    struct from_item *item = bind_relation_item(binder, relation,
                                                name->alias != NULL ? name->alias->aliasname : relation->name);
    item->with_heirs = name->inh;
    return item;
}

static void add_written_item(struct binder *binder, const PgQuery__RangeVar *name, struct from_item *table)
{
    struct from_item *named = table->view != NULL ? table->view : table;
    scope_add_item(binder, named);
    bind_note_item(binder, name, named);
}

static int find_written_column(struct binder *binder, const struct relation *relation, const PgQuery__ResTarget *target)
{
    int position = relation_find_column(relation, target->name);
    if (position < 0)
        bind_error(binder, target->location, "42703", "column \"%s\" of relation \"%s\" does not exist", target->name,
                   relation->name);
    return position;
}

PgQuery__Node **bind_targets_of_table(struct binder *binder, const struct from_item *table, PgQuery__Node **targets,
                                      size_t count)
{
    PgQuery__Node **renamed = ARENA_ARRAY(binder->arena, PgQuery__Node *, count + 1);
    for (size_t i = 0; i < count; i++) {
        int position = find_written_column(binder, table->view->relation, targets[i]->res_target);
        if (position < 0 || (position = bind_view_column(binder, table, (size_t)position)) < 0) return NULL;
        const PgQuery__Node *value = targets[i]->res_target->val;
        if (NODE_IS(value, MULTI_ASSIGN_REF) && NODE_IS(value->multi_assign_ref->source, ROW_EXPR) &&
            (size_t)value->multi_assign_ref->colno <= value->multi_assign_ref->source->row_expr->n_args)
            value = value->multi_assign_ref->source->row_expr->args[value->multi_assign_ref->colno - 1];
        if (NODE_IS(value, SET_TO_DEFAULT)) return bind_unsupported(binder, -1, "DEFAULT in an UPDATE of a view");
        renamed[i] = arena_copy(binder->arena, targets[i], sizeof **targets);
        renamed[i]->res_target = arena_copy(binder->arena, targets[i]->res_target, sizeof(PgQuery__ResTarget));
        renamed[i]->res_target->name = arena_strdup(binder->arena, table->relation->columns[position].name);
    }
    return renamed;
}

/* The defaults that a view gives are that view's. */
static const struct relation *holder_of_defaults(const struct from_item *table)
{
    return table->view_defaults != NULL ? table->view->relation : table->relation;
}

static const struct column *written_column(struct binder *binder, const struct relation *relation, size_t position)
{
    return column_with_identity(binder->builder->txn, relation, &relation->columns[position]);
}

static struct expr *bind_default(struct binder *binder, const struct relation *holder, const struct column *column)
{
    const char *text = column_default_sql(&binder->builder->txn->names, column);
    if (text == NULL || column->generated_sql != NULL)
        return expr_constant(binder->builder, column->type, value_null());
    const struct relation *outer = bind_enter_holder(binder, holder);
    struct expr *value = bind_stored_expr(binder, text, NULL);
    binder->holder = outer;
    return bind_assign(binder, value, column->type, column->typmod, column->name);
}

bool bind_returning(struct binder *binder, struct plan *plan, PgQuery__Node **targets, size_t count,
                    struct bound_query *out)
{
    struct plan_mapper mapper = {binder->builder, plan};
    binder->scope->clause = (struct clause){"RETURNING"};
    if (!bind_targets(binder, targets, count, &out->results)) return false;
    for (size_t i = 0; i < out->results.count; i++) {
        struct named_column *result = &out->results.items[i];
        struct expr *value = bind_known(binder, result->value);
        if (value == NULL) return false;
        result->value = expr_column(binder->builder, plan_mapper_add(&mapper, value, result->name));
    }
    out->plan = plan_mapper_finish(&mapper);
    return true;
}

/* ---- SET ---- */

/* The value of one column of SET (a, b) = ...: either syntax that is still to be bound, or a field of a subquery. */
static bool select_from_row(struct binder *binder, const PgQuery__MultiAssignRef *ref, struct expr **subquery,
                            const PgQuery__Node **out_node, struct expr **out_value)
{
    size_t count = 0, at = (size_t)ref->colno - 1;
    bool expands = false;
    for (size_t i = 0; NODE_IS(ref->source, ROW_EXPR) && i < ref->source->row_expr->n_args; i++)
        expands |= ends_in_star(ref->source->row_expr->args[i]);
    if (expands) {
        if (at == 0) *subquery = bind_expr(binder, ref->source);
        if (*subquery == NULL) return false;
        count = (*subquery)->shape->count;
        if (at < count) *out_value = bind_field(binder, *subquery, at);
    } else if (NODE_IS(ref->source, ROW_EXPR)) {
        count = ref->source->row_expr->n_args;
        if (at < count) *out_node = ref->source->row_expr->args[at];
    } else if (NODE_IS(ref->source, SUB_LINK) &&
               ref->source->sub_link->sub_link_type == PG_QUERY__SUB_LINK_TYPE__EXPR_SUBLINK) {
        if (at == 0) *subquery = bind_row_subquery(binder, ref->source->sub_link);
        if (*subquery == NULL) return false;
        count = (*subquery)->shape->count;
        if (at < count) *out_value = bind_field(binder, *subquery, at);
    } else {
        return bind_false(binder, -1, "0A000",
                          "source for a multiple-column UPDATE item must be a sub-SELECT or ROW() expression");
    }
    return count == (size_t)ref->ncolumns ||
           bind_false(binder, -1, "42601", "number of columns does not match number of values");
}

static const bool *assigned_columns(struct binder *binder, const struct relation *relation, PgQuery__Node **targets,
                                    size_t count)
{
    bool *assigned = ARENA_ARRAY(binder->arena, bool, relation->column_count + 1);
    for (size_t i = 0; i < count; i++) {
        int position = relation_find_column(relation, targets[i]->res_target->name);
        if (position >= 0) assigned[position] = true;
    }
    return assigned;
}

static const char *generated_kind(const struct column *column)
{
    return column->identity != 0 ? "an identity column defined as GENERATED ALWAYS" : "a generated column";
}

bool bind_assignments(struct binder *binder, const struct from_item *table, PgQuery__Node **targets, size_t count,
                      struct expr_list *out)
{
    const struct relation *relation = table->relation;
    size_t first = out->count;
    for (size_t i = 0; i < relation->column_count; i++)
        expr_list_add(binder->builder, out, table->columns.items[i].value);
    struct expr **row = out->items + first, *subquery = NULL;
    bool *in_parts = ARENA_ARRAY(binder->arena, bool, relation->column_count);
    binder->scope->clause = (struct clause){"UPDATE"};
    for (size_t i = 0; i < count; i++) {
        const PgQuery__ResTarget *target = targets[i]->res_target;
        int position = find_written_column(binder, relation, target);
        const PgQuery__Node *node = target->val;
        struct expr *value = NULL;
        if (position < 0 || (NODE_IS(node, MULTI_ASSIGN_REF) &&
                             !select_from_row(binder, node->multi_assign_ref, &subquery, &node, &value)))
            return false;
        const struct column *column = written_column(binder, relation, (size_t)position);
        ASSERT(row != NULL);
        bind_note_changed_column(binder, relation->oid, position, false);
        bool is_default = NODE_IS(node, SET_TO_DEFAULT), part = target->n_indirection != 0;
        if (!is_default && (column->generated_sql != NULL || column->identity == 'a')) {
            bind_error(binder, -1, "428C9", "column \"%s\" can only be updated to DEFAULT", column->name);
            return sql_detail(binder->builder->error, "Column \"%s\" is %s.", column->name, generated_kind(column));
        }
        if (row[position] != table->columns.items[position].value && (!part || !in_parts[position]))
            return bind_false(binder, -1, "42601", "multiple assignments to same column \"%s\"", column->name);
        if (value == NULL)
            value = is_default && !part ? bind_default(binder, holder_of_defaults(table), column)
                                        : bind_expr_for(binder, node, part ? TYPE_NONE : column->type, CAST_ASSIGNMENT);
        in_parts[position] = part;
        row[position] = part ? bind_assign_part(binder, row[position], target->indirection, target->n_indirection,
                                                value, column->name)
                             : bind_assign(binder, value, column->type, column->typmod, column->name);
        if (row[position] == NULL) return false;
    }
    for (size_t i = 0; i < relation->column_count; i++) /* a domain is checked once all parts are in place */
        if (in_parts[i])
            row[i] = bind_coerce(binder, row[i], row[i]->type, relation->columns[i].typmod, CAST_ASSIGNMENT);
    return true;
}

/* ---- INSERT ---- */

struct insertion {
    const PgQuery__InsertStmt *syntax;
    const struct relation *relation;
    struct column_list positions;  /* of the columns that the statement gives values for */
    struct expr **row;             /* for each column of the table; NULL: its default */
    const struct relation *holder; /* of the defaults */
    bool has_parts;                /* some values are for an element or a field, so a position may repeat */
};

static bool bind_insert_columns(struct binder *binder, struct insertion *insertion)
{
    const PgQuery__InsertStmt *syntax = insertion->syntax;
    for (size_t i = 0; syntax->n_cols == 0 && i < insertion->relation->column_count; i++)
        column_list_add(binder->arena, &insertion->positions, (int)i);
    for (size_t i = 0; i < syntax->n_cols; i++) {
        const PgQuery__ResTarget *target = syntax->cols[i]->res_target;
        int position = find_written_column(binder, insertion->relation, target);
        if (position < 0) return false;
        int earlier = column_list_find(insertion->positions, position);
        insertion->has_parts |= target->n_indirection != 0;
        if (earlier >= 0 && (target->n_indirection == 0 || syntax->cols[earlier]->res_target->n_indirection == 0))
            return bind_false(binder, target->location, "42701", "column \"%s\" specified more than once",
                              target->name);
        column_list_add(binder->arena, &insertion->positions, position);
    }
    return true;
}

/* Without a list, the values are for the view's first columns, as far as those are plain. */
static bool bind_view_insert_columns(struct binder *binder, const struct from_item *table, struct insertion *insertion)
{
    PgQuery__InsertStmt *syntax = arena_copy(binder->arena, insertion->syntax, sizeof *syntax);
    insertion->holder = holder_of_defaults(table);
    if (table->view_defaults != NULL) {
        struct relation *with_defaults = arena_copy(binder->arena, table->relation, sizeof *with_defaults);
        with_defaults->columns = table->view_defaults;
        insertion->relation = with_defaults;
    }
    insertion->syntax = syntax;
    syntax->cols = bind_targets_of_table(binder, table, syntax->cols, syntax->n_cols);
    if (syntax->cols == NULL || syntax->n_cols > 0)
        return syntax->cols != NULL && bind_insert_columns(binder, insertion);
    for (size_t i = 0; i < table->view->columns.count && table->view->columns.items[i].value->kind == EXPR_COLUMN;
         i++) {
        int position = bind_view_column(binder, table, i);
        if (position < 0 || column_list_find(insertion->positions, position) >= 0) break;
        column_list_add(binder->arena, &insertion->positions, position);
    }
    return !binder->builder->failed;
}

static bool check_value_count(struct binder *binder, const struct insertion *insertion, size_t count)
{
    struct note *note = insertion->syntax->relation != NULL ? bind_note(binder, insertion->syntax->relation) : NULL;
    if (note != NULL) note->value_count = count;
    if (count > insertion->positions.count)
        return bind_false(binder, -1, "42601", "INSERT has more expressions than target columns");
    for (size_t i = 0; i < count; i++)
        bind_note_changed_column(binder, insertion->relation->oid, insertion->positions.ids[i], true);
    if (count >= insertion->syntax->n_cols) return true;
    return bind_false(binder, insertion->syntax->cols[count]->res_target->location, "42601",
                      "INSERT has more target columns than expressions");
}

static struct expr *bind_inserted_value(struct binder *binder, const struct insertion *insertion,
                                        const struct column *column, struct expr *value)
{
    PgQuery__OverridingKind overriding = insertion->syntax->override;
    if (value == NULL) return NULL;
    if (column->identity != 0 && overriding == PG_QUERY__OVERRIDING_KIND__OVERRIDING_USER_VALUE)
        return bind_assign(binder, value, column->type, column->typmod, column->name) != NULL
                   ? bind_default(binder, insertion->holder, column)
                   : NULL;
    if (column->generated_sql == NULL &&
        (column->identity != 'a' || overriding == PG_QUERY__OVERRIDING_KIND__OVERRIDING_SYSTEM_VALUE))
        return bind_assign(binder, value, column->type, column->typmod, column->name);
    bind_error(binder, -1, "428C9", "cannot insert a non-DEFAULT value into column \"%s\"", column->name);
    sql_error_detail(binder->builder->error, "Column \"%s\" is %s.", column->name, generated_kind(column));
    if (column->identity != 0) sql_error_hint(binder->builder->error, "Use OVERRIDING SYSTEM VALUE to override.");
    return NULL;
}

/* Puts the statement's value number `at` into insertion->row. A column that is given in parts starts as NULL. */
static bool place_value(struct binder *binder, struct insertion *insertion, size_t at, struct expr *value)
{
    const PgQuery__ResTarget *target = insertion->has_parts ? insertion->syntax->cols[at]->res_target : NULL;
    const struct column *column = written_column(binder, insertion->relation, (size_t)insertion->positions.ids[at]);
    struct expr **place = &insertion->row[insertion->positions.ids[at]];
    if (value != NULL && target != NULL && target->n_indirection != 0) {
        if (*place == NULL) {
            *place = expr_constant(binder->builder, column->type, value_null());
            (*place)->typmod = column->typmod;
        }
        *place = value = bind_assign_part(binder, *place, target->indirection, target->n_indirection, value,
                                          column->name);
        for (size_t later = at + 1; later < insertion->positions.count;
             later++) /* a domain is checked after its last part */
            if (insertion->positions.ids[later] == insertion->positions.ids[at]) return value != NULL;
    }
    *place = bind_inserted_value(binder, insertion, column, value);
    return *place != NULL;
}

/* DEFAULT leaves a NULL in insertion->row. */
/* One row of VALUES. What a star such as NEW.* stands for is bound already, and has no node. */
struct value_row {
    struct row_item {
        const PgQuery__Node *node;
        struct expr *value;
    } * items;
    size_t count;
};

/* It reuses the memory that `out` has from an earlier row. */
static bool expand_row(struct binder *binder, PgQuery__Node **nodes, size_t count, struct value_row *out)
{
    size_t room = out->count;
    out->count = 0;
    for (size_t i = 0; i < count; i++) {
        struct named_columns fields = {0};
        bool is_star = ends_in_star(nodes[i]);
        if (is_star && !bind_target(binder, nodes[i], "", &fields)) return false;
        for (size_t k = 0; k < (is_star ? fields.count : 1); k++) {
            if (out->count >= room) out->items = arena_grow(binder->arena, out->items, out->count, sizeof *out->items);
            out->items[out->count++] = is_star ? (struct row_item){.value = fields.items[k].value}
                                               : (struct row_item){nodes[i]};
        }
    }
    return true;
}

static bool place_values(struct binder *binder, struct insertion *insertion, struct value_row row)
{
    for (size_t i = 0; i < row.count; i++) insertion->row[insertion->positions.ids[i]] = NULL;
    for (size_t i = 0; i < row.count; i++) {
        const PgQuery__Node *node = row.items[i].node;
        bool is_part = insertion->has_parts && insertion->syntax->cols[i]->res_target->n_indirection != 0;
        uint32_t type = is_part ? TYPE_NONE : insertion->relation->columns[insertion->positions.ids[i]].type;
        if (NODE_IS(node, SET_TO_DEFAULT) && is_part)
            return bind_false(binder, -1, "0A000", "cannot set a part of a column to DEFAULT");
        if (!NODE_IS(node, SET_TO_DEFAULT) &&
            !place_value(binder, insertion, i,
                         node != NULL ? bind_expr_for(binder, node, type, CAST_ASSIGNMENT) : row.items[i].value))
            return false;
    }
    return true;
}

/* Each value takes the type of its column, whatever the other rows hold. One row needs no operator of its own. */
static struct plan *bind_inserted_values(struct binder *binder, struct insertion *insertion,
                                         const PgQuery__SelectStmt *select)
{
    struct builder *builder = binder->builder;
    struct plan values = {.kind = PLAN_VALUES, .row_count = select->n_values_lists};
    struct value_row row = {0};
    size_t width = 0;
    struct expr **defaults = NULL;
    binder->scope->clause = (struct clause){"VALUES", .sets = values.row_count == 1};
    for (size_t r = 0; r < values.row_count; r++) {
        const PgQuery__List *list = select->values_lists[r]->list;
        if (!expand_row(binder, list->items, list->n_items, &row) ||
            (r == 0 && !check_value_count(binder, insertion, row.count)))
            return NULL;
        if (r == 0) {
            width = row.count;
            defaults = ARENA_ARRAY(binder->arena, struct expr *, width);
        }
        if (row.count != width) return bind_fail(binder, -1, "42601", "VALUES lists must all be the same length");
        if (!place_values(binder, insertion, row)) return NULL;
        for (size_t i = 0; i < width && values.row_count > 1; i++) { /* a column in parts is repeated */
            struct expr *value = insertion->row[insertion->positions.ids[i]];
            if (value == NULL && defaults[i] == NULL)
                defaults[i] = bind_default(
                    binder, insertion->holder,
                    written_column(binder, insertion->relation, (size_t)insertion->positions.ids[i]));
            if (value == NULL && defaults[i] == NULL) return NULL;
            expr_list_add(builder, &values.exprs, value != NULL ? value : defaults[i]);
        }
    }
    for (size_t i = 0; i < width && values.row_count > 1; i++) {
        const struct column *column = &insertion->relation->columns[insertion->positions.ids[i]];
        int id = builder_add_column(builder, (struct column_info){column->name, NULL, column->type, column->typmod});
        column_list_add(binder->arena, &values.produces, id);
        insertion->row[insertion->positions.ids[i]] = expr_column(builder, id);
    }
    if (values.row_count > 1) return plan_make(builder, &values, NULL, NULL);
    return bind_plan_sets(binder, plan_one_row(builder), binder->scope->sets, false);
}

static struct plan *bind_inserted_rows(struct binder *binder, struct insertion *insertion)
{
    if (insertion->syntax->select_stmt == NULL) return plan_one_row(binder->builder);
    const PgQuery__SelectStmt *select = insertion->syntax->select_stmt->select_stmt;
    if (select->n_values_lists != 0 && select->n_sort_clause == 0 && select->limit_count == NULL &&
        select->limit_offset == NULL && select->with_clause == NULL)
        return bind_inserted_values(binder, insertion, select);
    struct bound_query query;
    if (!bind_select(binder, select, (struct select_options){.keep_unknown = true}, &query) ||
        !check_value_count(binder, insertion, query.results.count))
        return NULL;
    for (size_t i = 0; i < query.results.count; i++)
        if (!place_value(binder, insertion, i, query.results.items[i].value)) return NULL;
    return query.plan;
}

bool bind_merged_row(struct binder *binder, const struct from_item *table, const PgQuery__MergeWhenClause *syntax,
                     struct expr_list *out)
{
    const struct relation *relation = table->relation;
    PgQuery__InsertStmt insert = {
        .n_cols = syntax->n_target_list, .cols = syntax->target_list, .override = syntax->override};
    struct insertion insertion = {&insert, relation, .holder = relation,
                                  .row = ARENA_ARRAY(binder->arena, struct expr *, relation->column_count)};
    struct value_row row = {0};
    binder->scope->clause = (struct clause){"VALUES"};
    bool listed = table->view != NULL ? bind_view_insert_columns(binder, table, &insertion)
                                      : bind_insert_columns(binder, &insertion);
    if (!listed || !expand_row(binder, syntax->values, syntax->n_values, &row) ||
        !check_value_count(binder, &insertion, row.count) || !place_values(binder, &insertion, row))
        return false;
    for (size_t i = 0; i < relation->column_count; i++)
        expr_list_add(binder->builder, out,
                      insertion.row[i] != NULL
                          ? insertion.row[i]
                          : bind_default(binder, insertion.holder, written_column(binder, insertion.relation, i)));
    return !binder->builder->failed;
}

static bool index_arbitrates(struct builder *builder, const struct index *index, const struct index_exprs *exprs,
                             struct expr_list keys, struct expr_list conditions)
{
    struct expr_list own = {0}, predicate = {0};
    if (!index->unique || !index->valid) return false;
    for (size_t i = 0; i < index->key_count; i++) /* the statement names the text, and not its sort key */
        expr_list_add(builder, &own,
                      index->keys[i].sort_locale != NULL && exprs->keys[i]->arg_count != 0 ? exprs->keys[i]->args[0]
                                                                                           : exprs->keys[i]);
    for (size_t i = 0; i < own.count; i++)
        if (!expr_list_has(builder, keys, own.items[i])) return false;
    for (size_t i = 0; i < keys.count; i++)
        if (!expr_list_has(builder, own, keys.items[i])) return false;
    expr_split(builder, EXPR_AND, exprs->predicate, &predicate);
    for (size_t i = 0; i < predicate.count; i++)
        if (!expr_list_has(builder, conditions, predicate.items[i])) return false;
    return true;
}

static bool bind_named_arbiter(struct binder *binder, const char *name, const struct relation *relation,
                               struct plan *insert)
{
    for (size_t i = 0; i < relation->constraint_count; i++) {
        const struct constraint *constraint = &relation->constraints[i];
        if (strcmp(constraint->name, name) != 0) continue;
        if (constraint_is_key(constraint) && constraint->deferrable) {
            bind_error(binder, -1, "55000", "ON CONFLICT does not support deferrable unique constraints as arbiters");
            snprintf(binder->builder->error->constraint, sizeof binder->builder->error->constraint, "%s", name);
            return false;
        }
        for (size_t x = 0; x < relation->index_count && constraint->kind != CONSTRAINT_FOREIGN; x++)
            if (relation->indexes[x].oid == constraint->index_oid)
                insert->arbiters[insert->arbiter_count++] = &relation->indexes[x];
        return insert->arbiter_count != 0 ||
               bind_false(binder, -1, "42809", "constraint in ON CONFLICT clause has no associated index");
    }
    return bind_false(binder, -1, "42704", "constraint \"%s\" for table \"%s\" does not exist", name, relation->name);
}

static bool bind_arbiters(struct binder *binder, const PgQuery__InferClause *syntax, struct from_item *table,
                          struct plan *insert)
{
    struct builder *builder = binder->builder;
    const struct relation *relation = table->relation;
    insert->arbiters = ARENA_ARRAY(binder->arena, const struct index *, relation->index_count);
    if (syntax->conname[0] != 0) return bind_named_arbiter(binder, syntax->conname, relation, insert);
    struct expr_list keys = {0}, conditions = {0};
    for (size_t i = 0; i < syntax->n_index_elems; i++) {
        const PgQuery__IndexElem *element = syntax->index_elems[i]->index_elem;
        const struct from_item *named = table->view != NULL ? table->view : table;
        int position = element->expr == NULL ? relation_find_column(named->relation, element->name) : 0;
        if (position < 0)
            return bind_false(binder, syntax->location, "42703", "column \"%s\" does not exist", element->name);
        struct expr *key = element->expr != NULL
                               ? bind_in_clause(binder, element->expr,
                                                (struct clause){"index expressions", .no_subqueries = true})
                               : named->columns.items[position].value;
        if (key == NULL) return false;
        expr_list_add(builder, &keys, expr_simplify(builder, key));
    }
    if (syntax->where_clause != NULL) {
        struct expr *where = bind_condition(binder, syntax->where_clause, "WHERE");
        if (where == NULL) return false;
        expr_split(builder, EXPR_AND, expr_simplify(builder, where), &conditions);
    }
    const struct index_exprs *exprs = bind_index_exprs(binder, table);
    for (size_t i = 0; exprs != NULL && i < relation->index_count; i++)
        if (index_arbitrates(builder, &relation->indexes[i], &exprs[i], keys, conditions))
            insert->arbiters[insert->arbiter_count++] = &relation->indexes[i];
    for (size_t i = 0; exprs != NULL && insert->arbiter_count == 0 && i < relation->index_count; i++) {
        if (index_check_icu(&relation->indexes[i], builder->error)) continue;
        bind_failed_at(binder, -1);
        return false;
    }
    return insert->arbiter_count != 0 ||
           bind_false(binder, -1, "42P10",
                      "there is no unique or exclusion constraint matching the ON CONFLICT specification");
}

struct both_rows {
    struct column_list stored;
    const struct from_item *excluded;
};

static struct expr *as_excluded(void *context, struct expr *expr)
{
    const struct both_rows *rows = context;
    int position = expr->kind == EXPR_COLUMN ? column_list_find(rows->stored, expr->number) : -1;
    return position >= 0 ? rows->excluded->columns.items[position].value : NULL;
}

/* The row `excluded` as the view shows it. */
static struct from_item *excluded_through_view(struct binder *binder, const struct from_item *table,
                                               const struct from_item *excluded)
{
    struct both_rows rows = {bind_result_ids(binder, table->columns), excluded};
    struct from_item *shown = ARENA_NEW(binder->arena, struct from_item);
    *shown = (struct from_item){excluded->name, .relation = table->view->relation};
    for (size_t i = 0; i < table->view->columns.count; i++) {
        struct named_column column = table->view->columns.items[i];
        column.value = expr_rewrite(binder->builder, column.value, as_excluded, &rows);
        named_columns_add(binder, &shown->columns, column);
    }
    return shown;
}

static bool bind_on_conflict(struct binder *binder, const PgQuery__OnConflictClause *syntax, struct from_item *table,
                             struct plan *insert)
{
    insert->on_conflict = syntax->action == PG_QUERY__ON_CONFLICT_ACTION__ONCONFLICT_UPDATE ? CONFLICT_UPDATE
                                                                                            : CONFLICT_NOTHING;
    if (syntax->infer != NULL && !bind_arbiters(binder, syntax->infer, table, insert)) return false;
    if (insert->on_conflict == CONFLICT_NOTHING) return true;
    for (size_t i = 0; i < insert->arbiter_count && table->view == NULL; i++) /* their columns are read */
        for (size_t k = 0; k < insert->arbiters[i]->key_count; k++)
            if (insert->arbiters[i]->keys[k].column >= 0)
                *table->columns.items[insert->arbiters[i]->keys[k].column].used = true;
    if (syntax->infer == NULL) {
        bind_error(binder, syntax->location, "42601",
                   "ON CONFLICT DO UPDATE requires inference specification or constraint name");
        return sql_hint(binder->builder->error, "For example, ON CONFLICT (column_name).");
    }
    bind_depend_on(binder, table->relation)->updated = true;
    bind_note_view_write(binder, table, PLAN_UPDATE);
    PgQuery__Node **targets = table->view != NULL
                                  ? bind_targets_of_table(binder, table, syntax->target_list, syntax->n_target_list)
                                  : syntax->target_list;
    if (targets == NULL) return false;
    insert->targets[0].assigned = assigned_columns(binder, table->relation, targets, syntax->n_target_list);
    struct from_item *excluded = bind_relation_item(binder, table->relation, "excluded");
    struct column_list ids = bind_result_ids(binder, excluded->columns);
    column_list_add_all(binder->arena, &insert->produces, ids.ids, ids.count);
    if (table->view != NULL) excluded = excluded_through_view(binder, table, excluded);
    scope_add_item(binder, excluded);
    bind_note_item(binder, syntax, excluded);
    if (!bind_assignments(binder, table, targets, syntax->n_target_list, &insert->exprs)) return false;
    if (syntax->where_clause != NULL) insert->filter = bind_condition(binder, syntax->where_clause, "WHERE");
    struct expr_list requirements = {0};
    bind_require_old_row(binder, table, POLICY_UPDATE, true, &requirements);
    insert->filter = bind_in_order(binder, requirements, bind_require_row_in_view(binder, table, insert->filter));
    binder->scope->item_count--;
    return !binder->builder->failed;
}

static size_t reads_of(const struct from_item *table) { return (table->view != NULL ? table->view : table)->reads; }

/* A statement that reads the table's row is under its policies for SELECT too. False where no policies apply. */
static bool returning_reads(struct binder *binder, const struct from_item *table, PgQuery__Node **targets, size_t count)
{
    struct named_columns results = {0};
    size_t reads = reads_of(table);
    binder->scope->clause = (struct clause){"RETURNING"};
    return bind_under_policies(binder, table) && bind_targets(binder, targets, count, &results) &&
           reads_of(table) != reads;
}

/* An INSERT that returns columns of its rows reads them, from the table and from each view above it. */
static void note_returned_rows(struct binder *binder, const struct from_item *table)
{
    const struct query_description *description = &binder->statement->description;
    binder->view_depth += table->view != NULL; /* through a view, it is not known which columns those are */
    for (size_t i = 0, count = description->access_count; i < count; i++) {
        struct query_access access = description->accesses[i];
        const struct relation *relation = binder->statement->dependencies[access.dependency].relation;
        bool is_above = table->view != NULL && relation->kind == OBJECT_VIEW;
        if (access.writes && (relation == table->relation || is_above))
            bind_note_access(binder, relation, access.view, false);
    }
    binder->view_depth -= table->view != NULL;
}

static bool bind_insert_in_scope(struct binder *binder, const PgQuery__InsertStmt *syntax, struct bound_query *out)
{
    struct from_item *table = bind_with(binder, syntax->with_clause)
                                  ? bind_written_table(binder, syntax->relation, "insert into")
                                  : NULL;
    if (table == NULL) return false;
    const struct relation *relation = table->relation;
    bind_depend_on(binder, relation)->inserted = true;
    struct insertion insertion = {syntax, relation, .holder = relation,
                                  .row = ARENA_ARRAY(binder->arena, struct expr *, relation->column_count)};
    bind_note_view_write(binder, table, PLAN_INSERT);
    bool listed = table->view != NULL ? bind_view_insert_columns(binder, table, &insertion)
                                      : bind_insert_columns(binder, &insertion);
    struct plan *input = listed ? bind_inserted_rows(binder, &insertion) : NULL;
    if (input == NULL) return false;
    struct plan_target target = {relation, .mode = ROW_LOCK_UPDATE};
    struct plan insert = {.kind = PLAN_INSERT,
                          .produces = bind_result_ids(binder, table->columns),
                          .targets = arena_copy(binder->arena, &target, sizeof target),
                          .target_count = 1};
    for (size_t i = 0; i < relation->column_count; i++)
        expr_list_add(binder->builder, &insert.exprs,
                      insertion.row[i] != NULL
                          ? insertion.row[i]
                          : bind_default(binder, insertion.holder, written_column(binder, insertion.relation, i)));
    add_written_item(binder, syntax->relation, table);
    table->stamp = bind_new_stamp(binder, table);
    if (binder->builder->failed ||
        (syntax->on_conflict_clause != NULL && !bind_on_conflict(binder, syntax->on_conflict_clause, table, &insert)))
        return false;
    table->xmax = expr_constant(binder->builder, TYPE_XID, value_int(0));
    if (insert.on_conflict == CONFLICT_UPDATE) {
        int id = builder_add_column(binder->builder, (struct column_info){"xmax", table->name, TYPE_XID, -1});
        column_list_add(binder->arena, &insert.produces, id);
        table->xmax = expr_column(binder->builder, id);
    }
    if (table->stamp != NULL) column_list_add(binder->arena, &insert.produces, table->stamp->number);
    bool reads = returning_reads(binder, table, syntax->returning_list, syntax->n_returning_list) ||
                 (syntax->on_conflict_clause != NULL && syntax->on_conflict_clause->infer != NULL);
    bind_require_new_row(binder, table, POLICY_INSERT, reads, insert.targets);
    if (insert.on_conflict == CONFLICT_UPDATE) bind_require_new_row(binder, table, POLICY_UPDATE, true, insert.targets);
    size_t reads_before = reads_of(table);
    if (!bind_returning(binder, plan_make(binder->builder, &insert, input, NULL), syntax->returning_list,
                        syntax->n_returning_list, out))
        return false;
    if (reads_of(table) != reads_before) note_returned_rows(binder, table);
    return true;
}

bool bind_insert(struct binder *binder, const PgQuery__InsertStmt *syntax, struct bound_query *out)
{
    struct scope scope = {.parent = binder->scope, .clause = {"INSERT"}};
    binder->scope = &scope;
    bool ok = bind_insert_in_scope(binder, syntax, out);
    binder->scope = scope.parent;
    return ok;
}

/* ---- UPDATE and DELETE ---- */

struct plan *bind_written_rows(struct binder *binder, struct from_item *table)
{
    return table->relation->kind == OBJECT_VIEW ? bind_view_scan(binder, table) : bind_scan(binder, table);
}

void bind_hide_behind_views(struct binder *binder, const struct from_item *table)
{
    for (size_t i = 0; i < table->view_barriers.count; i++) {
        bind_add_barrier(binder, table, table->view_barriers.items[i]);
        bind_pass_barrier_on(binder, table, table->view_barriers.items[i]);
    }
}

/* Hides the rows that the change may not touch, and sets what its new rows must satisfy. */
static void secure_change(struct binder *binder, const PgQuery__UpdateStmt *syntax, const struct from_item *table,
                          struct plan *change, bool reads)
{
    if (table->scan != NULL) { /* it is no view with triggers */
        reads = reads || returning_reads(binder, table, syntax->returning_list, syntax->n_returning_list);
        bind_hide_behind_views(binder, table);
        bind_note_heirs_written(binder, table);
        bind_hide_rows(binder, table, change->kind == PLAN_UPDATE ? POLICY_UPDATE : POLICY_DELETE);
        if (reads) bind_hide_rows(binder, table, POLICY_SELECT);
        change->filter = bind_recheck(binder, table, change->filter);
    }
    if (change->kind == PLAN_UPDATE) bind_require_new_row(binder, table, POLICY_UPDATE, reads, change->targets);
}

/* A DELETE is bound as an UPDATE without assignments. */
static bool bind_change_in_scope(struct binder *binder, enum plan_kind kind, const PgQuery__UpdateStmt *syntax,
                                 struct bound_query *out)
{
    struct builder *builder = binder->builder;
    struct scope *scope = binder->scope;
    struct from_item *table = bind_with(binder, syntax->with_clause)
                                  ? bind_written_table(binder, syntax->relation,
                                                       kind == PLAN_UPDATE ? "update" : "delete from")
                                  : NULL;
    struct plan *input = table != NULL ? bind_written_rows(binder, table) : NULL;
    if (input == NULL) return false;
    struct query_dependency *changed = bind_depend_on(binder, table->relation);
    PgQuery__UpdateStmt of_table = *syntax;
    syntax = &of_table;
    if (table->view != NULL && (of_table.target_list = bind_targets_of_table(binder, table, of_table.target_list,
                                                                             of_table.n_target_list)) == NULL)
        return false;
    *(kind == PLAN_UPDATE ? &changed->updated : &changed->deleted) = true;
    struct plan_target target = {table->relation, input->produces,
                                 kind == PLAN_DELETE ? ROW_LOCK_EXCLUSIVE : ROW_LOCK_UPDATE, ROW_WAIT};
    if (kind == PLAN_UPDATE)
        target.assigned = assigned_columns(binder, table->relation, syntax->target_list, syntax->n_target_list);
    add_written_item(binder, syntax->relation, table);
    bind_note_view_write(binder, table, kind);
    for (size_t i = 0; i < table->view_conditions.count; i++)
        input = plan_filter(builder, input, table->view_conditions.items[i]);
    expr_list_add_all(builder, &scope->join_conditions, table->view_conditions);
    size_t reads = reads_of(table);
    input = bind_from(binder, input, syntax->from_clause, syntax->n_from_clause);
    if (input == NULL) return false;
    if (syntax->where_clause != NULL) {
        bool is_of_cursor = NODE_IS(syntax->where_clause, CURRENT_OF_EXPR);
        struct expr *where = is_of_cursor ? bind_current_of(binder, syntax->where_clause->current_of_expr, table)
                                          : bind_condition(binder, syntax->where_clause, "WHERE");
        if (where == NULL) return false;
        input = plan_filter(builder, input, where);
        /* These are tested again on a row that another transaction has updated. That is still the cursor's row. */
        if (!is_of_cursor) expr_list_add(builder, &scope->join_conditions, where);
    }
    struct plan change = {
        .kind = kind, .targets = arena_copy(binder->arena, &target, sizeof target), .target_count = 1};
    if (scope->join_conditions.count != 0) change.filter = expr_combine(builder, EXPR_AND, scope->join_conditions);
    if (kind == PLAN_UPDATE &&
        !bind_assignments(binder, table, syntax->target_list, syntax->n_target_list, &change.exprs))
        return false;
    secure_change(binder, syntax, table, &change, reads_of(table) != reads);
    bind_find_reads_below(binder, input, change.targets);
    return bind_returning(binder, plan_make(builder, &change, input, NULL), syntax->returning_list,
                          syntax->n_returning_list, out);
}

static bool bind_change(struct binder *binder, enum plan_kind kind, const PgQuery__UpdateStmt *syntax,
                        struct bound_query *out)
{
    struct scope scope = {.parent = binder->scope, .clause = {"FROM clause of their own query level"}};
    binder->scope = &scope;
    bool ok = bind_change_in_scope(binder, kind, syntax, out);
    binder->scope = scope.parent;
    return ok;
}

bool bind_update(struct binder *binder, const PgQuery__UpdateStmt *syntax, struct bound_query *out)
{
    return bind_change(binder, PLAN_UPDATE, syntax, out);
}

bool bind_delete(struct binder *binder, const PgQuery__DeleteStmt *syntax, struct bound_query *out)
{
    PgQuery__UpdateStmt update = {.relation = syntax->relation,
                                  .where_clause = syntax->where_clause,
                                  .n_from_clause = syntax->n_using_clause,
                                  .from_clause = syntax->using_clause,
                                  .n_returning_list = syntax->n_returning_list,
                                  .returning_list = syntax->returning_list,
                                  .with_clause = syntax->with_clause};
    return bind_change(binder, PLAN_DELETE, &update, out);
}
