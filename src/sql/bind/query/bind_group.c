/* bind_group.c - GROUP BY with its grouping sets, HAVING, and the rule that other columns must be aggregated.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/text/collated_key.h"
#include "scalar/func/text/collator.h"
#include "scalar/value/array.h"
#include "sql/bind/binder_internal.h"
#include "sql/bind/expr/bind_collation.h"
#include "sql/catalog/indexes/system_keys.h"

#define GROUPING_SETS_MAX 4096
#define CUBE_ELEMENTS_MAX 12

/* Each set lists positions in the keys. */
struct grouping_sets {
    struct column_list *items;
    size_t count;
};

struct grouper {
    struct binder *binder;
    struct select_state *select;
    struct expr_list keys;
    struct column_list key_columns; /* for each key */
    struct column_list key_targets; /* for each key: the item of the select list that it is, or -1 */
    bool has_grouping_sets;
    struct column_set ungrouped; /* the columns of the input */
    struct grouping_sets sets;
    struct column_list implied;  /* columns that a grouped primary key determines */
    struct expr_list key_values; /* what stands for each key after the grouping */
};

static bool add_set(struct binder *binder, struct grouping_sets *sets, struct column_list first,
                    struct column_list second)
{
    if (sets->count == GROUPING_SETS_MAX)
        return bind_false(binder, -1, "54001", "too many grouping sets present (maximum %d)", GROUPING_SETS_MAX);
    sets->items = arena_grow(binder->arena, sets->items, sets->count, sizeof *sets->items);
    struct column_list *set = &sets->items[sets->count++];
    column_list_add_all(binder->arena, set, first.ids, first.count);
    column_list_add_all(binder->arena, set, second.ids, second.count);
    return true;
}

/* With grouping sets, equal items of the select list are different keys: in `SELECT g a, g b ... GROUP BY a,
 * ROLLUP (b)`, b becomes NULL and a does not. A key that is written as an expression is the first item equal to it. */
static int target_of_key(const struct grouper *grouper, const struct expr *key)
{
    struct named_columns targets = grouper->select->targets;
    if (!grouper->has_grouping_sets) return -1;
    for (size_t i = 0; i < targets.count; i++)
        if (targets.items[i].value == key) return (int)i;
    for (size_t i = 0; i < targets.count; i++)
        if (same_as_written(grouper->binder->builder, targets.items[i].value, key)) return (int)i;
    return -1;
}

/* An expression, or a list of them in parentheses. */
static bool bind_keys(struct grouper *grouper, const PgQuery__Node *node, struct column_list *out)
{
    struct binder *binder = grouper->binder;
    if (!builder_step(binder->builder)) return false;
    if (NODE_IS(node, ROW_EXPR) && node->row_expr->row_format == PG_QUERY__COERCION_FORM__COERCE_IMPLICIT_CAST) {
        for (size_t i = 0; i < node->row_expr->n_args; i++)
            if (!bind_keys(grouper, node->row_expr->args[i], out)) return false;
        return true;
    }
    struct expr *key;
    if (!bind_target_reference(binder, grouper->select, node,
                               (struct clause){"GROUP BY", .sets = true, .repeats_sets = true}, &key))
        return false;
    if (!bind_check_ordered(binder, key, "an equality operator")) return false;
    const struct scope *scope = binder->scope;
    for (size_t i = 0; i < scope->aggregates.count; i++)
        if (column_set_has(key->columns, scope->aggregates.items[i].column))
            return bind_false(binder, key->location, "42803", "aggregate functions are not allowed in GROUP BY");
    for (size_t i = 0; i < scope->windows.count; i++)
        if (column_set_has(key->columns, scope->windows.items[i].column))
            return bind_false(binder, key->location, "42P20", "window functions are not allowed in GROUP BY");
    size_t at = 0;
    int target = target_of_key(grouper, key);
    while (at < grouper->keys.count &&
           (grouper->key_targets.ids[at] != target || !same_as_written(binder->builder, grouper->keys.items[at], key)))
        at++;
    if (at == grouper->keys.count) {
        expr_list_add(binder->builder, &grouper->keys, key);
        column_list_add(binder->arena, &grouper->key_targets, target);
    }
    column_list_add(binder->arena, out, (int)at);
    return true;
}

static bool bind_rollup_or_cube(struct grouper *grouper, const PgQuery__GroupingSet *syntax, struct grouping_sets *out)
{
    struct binder *binder = grouper->binder;
    size_t count = syntax->n_content;
    bool cube = syntax->kind == PG_QUERY__GROUPING_SET_KIND__GROUPING_SET_CUBE;
    if (cube && count > CUBE_ELEMENTS_MAX)
        return bind_false(binder, syntax->location, "54011", "CUBE is limited to %d elements", CUBE_ELEMENTS_MAX);
    struct column_list *elements = ARENA_ARRAY(binder->arena, struct column_list, count);
    for (size_t i = 0; i < count; i++)
        if (!bind_keys(grouper, syntax->content[i], &elements[i])) return false;
    for (size_t choice = cube ? (size_t)1 << count : count + 1; choice-- > 0;) {
        struct column_list set = {0};
        for (size_t i = 0; i < count; i++)
            if (cube ? (choice >> (count - 1 - i) & 1) != 0 : i < choice)
                column_list_add_all(binder->arena, &set, elements[i].ids, elements[i].count);
        if (!builder_step(binder->builder) || !add_set(binder, out, set, (struct column_list){0})) return false;
    }
    return true;
}

/* Appends the sets that one item of GROUP BY stands for. */
static bool bind_group_item(struct grouper *grouper, const PgQuery__Node *node, struct grouping_sets *out)
{
    struct column_list set = {0}, none = {0};
    if (!NODE_IS(node, GROUPING_SET)) return bind_keys(grouper, node, &set) && add_set(grouper->binder, out, set, none);
    const PgQuery__GroupingSet *syntax = node->grouping_set;
    if (syntax->kind == PG_QUERY__GROUPING_SET_KIND__GROUPING_SET_EMPTY)
        return add_set(grouper->binder, out, none, none);
    if (syntax->kind != PG_QUERY__GROUPING_SET_KIND__GROUPING_SET_SETS)
        return bind_rollup_or_cube(grouper, syntax, out);
    for (size_t i = 0; i < syntax->n_content; i++)
        if (!builder_step(grouper->binder->builder) || !bind_group_item(grouper, syntax->content[i], out)) return false;
    return true;
}

static void remove_repeated_sets(struct binder *binder, struct grouping_sets *sets)
{
    struct column_set *kept = ARENA_ARRAY(binder->arena, struct column_set, sets->count);
    size_t count = 0;
    for (size_t i = 0; i < sets->count; i++) {
        kept[count] = column_set_of(binder->arena, sets->items[i]);
        size_t same = 0;
        while (kept[same].count != kept[count].count || !column_set_within(kept[same], kept[count])) same++;
        if (same == count) sets->items[count++] = sets->items[i];
    }
    sets->count = count;
}

static bool bind_group_clause(struct grouper *grouper, const PgQuery__SelectStmt *syntax)
{
    struct binder *binder = grouper->binder;
    if (!add_set(binder, &grouper->sets, (struct column_list){0}, (struct column_list){0})) return false;
    for (size_t i = 0; i < syntax->n_group_clause; i++) {
        struct grouping_sets item = {0}, product = {0};
        if (!bind_group_item(grouper, syntax->group_clause[i], &item)) return false;
        for (size_t a = 0; a < grouper->sets.count; a++)
            for (size_t b = 0; b < item.count; b++)
                if (!add_set(binder, &product, grouper->sets.items[a], item.items[b])) return false;
        grouper->sets = product;
    }
    if (syntax->group_distinct) remove_repeated_sets(binder, &grouper->sets);
    return true;
}

static bool in_every_set(const struct grouper *grouper, int column)
{
    int key = column_list_find(grouper->key_columns, column);
    for (size_t i = 0; key >= 0 && i < grouper->sets.count; i++)
        if (column_list_find(grouper->sets.items[i], key) < 0) return false;
    return key >= 0;
}

static bool is_grouped_catalog(const struct grouper *grouper, const struct from_item *item, int column)
{
    int key[CATALOG_KEY_COLUMNS_MAX];
    size_t count = item->relation != NULL ? catalog_primary_key(item->relation, key) : 0;
    for (size_t k = 0; k < count; k++) {
        const struct expr *value = item->columns.items[key[k]].value;
        if (value->kind != EXPR_COLUMN || !in_every_set(grouper, value->number)) return false;
    }
    for (size_t i = 0; count != 0 && i < item->columns.count; i++)
        if (column_set_has(item->columns.items[i].value->columns, column)) return true;
    return false;
}

/* The table whose grouped primary key determines the column, or NULL. */
static const struct from_item *implied_by_primary_key(const struct grouper *grouper, int column)
{
    const struct scope *scope = grouper->binder->scope;
    for (size_t i = 0; i < scope->item_count; i++) {
        const struct plan *scan = scope->items[i]->scan;
        if (is_grouped_catalog(grouper, scope->items[i], column)) return scope->items[i];
        const struct index *primary = scan != NULL ? relation_primary(scan->scan->relation) : NULL;
        if (primary == NULL || !column_set_has(scan->outputs, column)) continue;
        for (size_t k = 0; k < primary->key_count; k++)
            if (!in_every_set(grouper, scan->produces.ids[primary->keys[k].column])) return NULL;
        if (grouper->binder->view_depth == 0) {
            struct bound_statement *statement = grouper->binder->statement;
            statement->grouped_tables = arena_grow(grouper->binder->arena, statement->grouped_tables,
                                                   statement->grouped_table_count, sizeof(uint32_t));
            statement->grouped_tables[statement->grouped_table_count++] = scan->scan->relation->oid;
        }
        return scope->items[i];
    }
    return NULL;
}

static struct expr *null_if(struct builder *builder, struct expr *condition, struct expr *value,
                            const struct expr *like)
{
    struct expr *cases[] = {condition, expr_constant(builder, like->type, value_null()), value};
    struct expr model = {.kind = EXPR_CASE,
                         .type = like->type,
                         .typmod = like->typmod,
                         .location = like->location,
                         .shape = like->shape};
    return expr_make(builder, &model, cases, ARRAY_COUNT(cases));
}

static struct expr *first_not_null(struct binder *binder, struct expr *value)
{
    struct pending_call pending = {.call.argument_count = 1, .location = value->location};
    if (!function_resolve(&binder->builder->context, "any_value", &value->type, 1, &pending.call.resolved))
        return bind_failed_at(binder, value->location);
    expr_list_add(binder->builder, &pending.call.args, value);
    return bind_pending(binder, &binder->scope->aggregates, &pending);
}

/* IS NULL is never NULL itself, so it tells of the group's very first row. */
static struct expr *in_first_row(struct binder *binder, struct expr *column)
{
    struct expr *is_null = first_not_null(binder, expr_test(binder->builder, EXPR_IS_NULL, column));
    struct expr *value = first_not_null(binder, column);
    return is_null != NULL && value != NULL ? null_if(binder->builder, is_null, value, column) : column;
}

/* The key that has the expression's value, or -1. One that is written alike is preferred, and then the first in the select list. */
static int find_key(const struct grouper *grouper, const struct expr *expr)
{
    struct builder *builder = grouper->binder->builder;
    int alike = -1, equal = -1;
    for (size_t i = 0; i < grouper->keys.count; i++) {
        if (!expr_equal(builder, grouper->keys.items[i], expr)) continue;
        int *best = same_as_written(builder, grouper->keys.items[i], expr) ? &alike : &equal;
        if (*best < 0 || grouper->key_targets.ids[i] < grouper->key_targets.ids[*best]) *best = (int)i;
    }
    return alike >= 0 ? alike : equal;
}

/* The collated key of `c::text` is that of `c` (bind_collation.c). So a GROUP BY key gives it with its casts too. */
static struct expr *collated_key_of_cast(const struct grouper *grouper, struct expr *expr)
{
    struct builder *builder = grouper->binder->builder;
    if ((expr->function != &collated_functions[COLLATED_SORT_KEY] && expr->function != &keyed_functions[KEYED_KEY]) ||
        find_key(grouper, expr->args[0]) >= 0)
        return NULL;
    for (size_t i = 0; i < grouper->keys.count; i++) {
        if (!expr_equal(builder, expr_strip_casts(grouper->keys.items[i]), expr->args[0])) continue;
        struct expr **args = arena_copy(builder->arena, expr->args, expr->arg_count * sizeof(struct expr *));
        args[0] = grouper->key_values.items[i];
        return expr_make(builder, expr, args, expr->arg_count);
    }
    return NULL;
}

static struct expr *replace_key(void *context, struct expr *expr)
{
    struct grouper *grouper = context;
    struct binder *binder = grouper->binder;
    if (expr->kind == EXPR_CONSTANT && grouper->sets.count == 1) return expr;
    int key = expr->kind != EXPR_CONSTANT ? find_key(grouper, expr) : -1;
    for (size_t i = 0; key < 0 && i < grouper->keys.count; i++)
        if (grouper->keys.items[i] == expr) key = (int)i;
    if (key >= 0) return grouper->key_values.items[key];
    if (expr->kind == EXPR_CALL) return collated_key_of_cast(grouper, expr);
    if (expr->kind != EXPR_COLUMN || !column_set_has(grouper->ungrouped, expr->number)) return NULL;
    if (column_list_find(grouper->implied, expr->number) >= 0) return expr;
    const struct column_info *info = &binder->builder->columns[expr->number];
    const struct from_item *table = implied_by_primary_key(grouper, expr->number);
    /* Heirs may repeat their parent's key with other values, which would split the group if they became keys too. */
    if (table != NULL && table->member_count != 0) return in_first_row(binder, expr);
    if (table != NULL) column_list_add(binder->arena, &grouper->implied, expr->number);
    else
        bind_error(binder, expr->location, "42803",
                   "column \"%s%s%s\" must appear in the GROUP BY clause or be used in an aggregate function",
                   info->table != NULL ? info->table : "", info->table != NULL ? "." : "",
                   info->name != NULL ? info->name : "?column?");
    return expr;
}

static void regroup(void *context, struct expr **place)
{
    struct grouper *grouper = context;
    *place = expr_rewrite(grouper->binder->builder, *place, replace_key, grouper);
}

static void regroup_calls(struct grouper *grouper, struct pending_calls calls)
{
    for (size_t i = 0; i < calls.count; i++)
        plan_each_expr(&(struct plan){.calls = &calls.items[i].call, .call_count = 1, .keys = calls.items[i].window},
                       regroup, grouper);
}

/* GROUPING(...) is an element of a constant array, chosen by the number of the set. */
static struct expr *grouping_value(struct grouper *grouper, const struct pending_call *call, int set_column)
{
    struct builder *builder = grouper->binder->builder;
    struct value *masks = ARENA_ARRAY(builder->arena, struct value, grouper->sets.count), array;
    for (size_t a = 0; a < call->grouping.count; a++) {
        int key = find_key(grouper, call->grouping.items[a]);
        if (key < 0)
            return bind_fail(grouper->binder, call->grouping.items[a]->location, "42803",
                             "arguments to GROUPING must be grouping expressions of the associated query level");
        for (size_t s = 0; s < grouper->sets.count; s++)
            masks[s].i = masks[s].i * 2 + (column_list_find(grouper->sets.items[s], key) < 0);
    }
    if (set_column < 0) return expr_constant(builder, TYPE_INT4, masks[0]);
    if (!array_make(&builder->context, TYPE_INT4, masks, grouper->sets.count, &array))
        return bind_failed_at(grouper->binder, -1);
    struct expr *args[] = {expr_constant(builder, TYPE_INT4_ARRAY, array), expr_column(builder, set_column)};
    return expr_node(builder, EXPR_SUBSCRIPT, TYPE_INT4, args, 2);
}

static struct plan *plan_groups(struct grouper *grouper, struct plan *input)
{
    struct binder *binder = grouper->binder;
    struct builder *builder = binder->builder;
    struct pending_calls calls = binder->scope->aggregates;
    struct plan model = {.kind = PLAN_AGGREGATE, .set_count = grouper->sets.count};
    column_list_add_all(binder->arena, &model.produces, grouper->key_columns.ids, grouper->key_columns.count);
    column_list_add_all(binder->arena, &model.produces, grouper->implied.ids, grouper->implied.count);
    size_t key_count = model.produces.count;
    model.keys = (struct sort_keys){ARENA_ARRAY(binder->arena, struct sort_key, key_count), key_count};
    for (size_t i = 0; i < key_count; i++) model.keys.items[i].column = expr_column(builder, model.produces.ids[i]);
    model.calls = ARENA_ARRAY(binder->arena, struct plan_call, calls.count);
    for (size_t i = 0; i < calls.count; i++) {
        if (calls.items[i].grouping.count != 0) continue;
        model.calls[model.call_count++] = calls.items[i].call;
        column_list_add(binder->arena, &model.produces, calls.items[i].column);
    }
    int set_column = -1;
    if (model.set_count > 1) {
        bool *members = ARENA_ARRAY(binder->arena, bool, model.set_count *key_count);
        for (size_t s = 0; s < model.set_count; s++)
            for (size_t k = 0; k < key_count; k++)
                members[s * key_count + k] = k >= grouper->keys.count ||
                                             column_list_find(grouper->sets.items[s], (int)k) >= 0;
        model.grouping_sets = members;
        set_column = builder_add_column(builder, (struct column_info){.name = "set", .type = TYPE_INT4, .typmod = -1});
        column_list_add(binder->arena, &model.produces, set_column);
    }
    struct plan_mapper mapper = {builder, plan_make(builder, &model, input, NULL)};
    for (size_t i = 0; i < calls.count; i++) {
        if (calls.items[i].grouping.count == 0) continue;
        struct expr *value = grouping_value(grouper, &calls.items[i], set_column);
        if (value == NULL) return NULL;
        expr_list_add(builder, &mapper.exprs, value);
        column_list_add(binder->arena, &mapper.produces, calls.items[i].column);
    }
    return plan_mapper_finish(&mapper);
}

/* A set-returning function in a key runs before the grouping, not after it. */
static struct plan *expand_keys(struct grouper *grouper, struct plan *input)
{
    struct binder *binder = grouper->binder;
    struct pending_calls *sets = &binder->scope->sets,
                         before = {ARENA_ARRAY(binder->arena, struct pending_call, sets->count)};
    size_t kept = 0;
    for (size_t i = 0; i < sets->count; i++) {
        bool in_key = false;
        for (size_t k = 0; k < grouper->keys.count; k++)
            in_key |= column_set_has(grouper->keys.items[k]->columns, sets->items[i].column);
        if (in_key && sets->items[i].level != 0)
            return bind_unsupported(binder, sets->items[i].location, "nesting set-returning functions in GROUP BY");
        if (in_key) before.items[before.count++] = sets->items[i];
        else sets->items[kept++] = sets->items[i];
    }
    sets->count = kept;
    grouper->select->grouped_by_sets = before.count != 0;
    return bind_plan_sets(binder, input, before, false);
}

bool bind_has_grouping_sets(const PgQuery__SelectStmt *syntax)
{
    for (size_t i = 0; i < syntax->n_group_clause; i++)
        if (NODE_IS(syntax->group_clause[i], GROUPING_SET)) return true;
    return false;
}

int bind_separate_column(struct plan_mapper *mapper, struct expr *expr, const char *name, struct column_list taken)
{
    struct builder *builder = mapper->builder;
    int column = plan_mapper_add(mapper, expr, name);
    if (column_list_find(taken, column) < 0) return column;
    column = builder_add_column(builder, builder->columns[column]);
    expr_list_add(builder, &mapper->exprs, expr);
    column_list_add(builder->arena, &mapper->produces, column);
    return column;
}

/* A nondeterministic collation puts different values into one group, which then shows the least of them. `compared` is the
 * column of their sort key, which a grouping set without this key makes NULL. */
static struct expr *first_of_group(struct grouper *grouper, struct expr *key, int compared)
{
    struct binder *binder = grouper->binder;
    struct builder *builder = binder->builder;
    struct pending_call pending = {.call.argument_count = 1, .location = key->location};
    struct expr *least = type_is_row(key->type) ? bind_key_with_record(binder, key) : key;
    uint32_t resolved_as = least == key ? key->type : TYPE_TEXT; /* bytea has no min, but is ordered as text is */
    if (!function_resolve(&builder->context, "min", &resolved_as, 1, &pending.call.resolved))
        return bind_failed_at(binder, key->location);
    expr_list_add(builder, &pending.call.args, least);
    pending.call.resolved.result_type = least->type;
    if (least != key) pending.call.resolved.argument_types[0] = least->type;
    struct expr *value = bind_pending(binder, &binder->scope->aggregates, &pending);
    if (least != key) value = bind_value_of_key(binder, value, key);
    else if (modifier_is_domain(key->typmod)) value->typmod = key->typmod;
    if (!grouper->has_grouping_sets) return value;
    return null_if(builder, expr_test(builder, EXPR_IS_NULL, expr_column(builder, compared)), value, key);
}

bool bind_groups(struct binder *binder, const PgQuery__SelectStmt *syntax, struct select_state *select)
{
    struct scope *scope = binder->scope;
    struct expr *having = NULL;
    if (syntax->having_clause != NULL) {
        having = bind_require(
            binder, bind_in_clause(binder, syntax->having_clause, (struct clause){"HAVING", .aggregates = true}),
            TYPE_BOOL, "HAVING");
        if (having == NULL) return false;
    }
    if (having == NULL && syntax->n_group_clause == 0 && scope->aggregates.count == 0) return true;
    struct grouper grouper = {binder, select, .has_grouping_sets = bind_has_grouping_sets(syntax)};
    if (!bind_group_clause(&grouper, syntax)) return false;
    struct plan_mapper mapper = {binder->builder, expand_keys(&grouper, select->plan)};
    if (mapper.input == NULL) return false;
    grouper.ungrouped = mapper.input->outputs;
    for (size_t i = 0; i < grouper.keys.count; i++) { /* a set makes a key's column NULL, so keys can't share one */
        struct column_list taken = grouper.has_grouping_sets ? grouper.key_columns : (struct column_list){0};
        struct expr *key = grouper.keys.items[i], *compared = bind_key(binder, key, KEY_FOR_EQUALITY);
        if (compared == NULL) return false;
        int column = bind_separate_column(&mapper, compared, NULL, taken);
        column_list_add(binder->arena, &grouper.key_columns, column);
        struct expr *value = compared == key ? expr_column(binder->builder, column)
                                             : first_of_group(&grouper, key, column);
        if (value == NULL) return false;
        expr_list_add(binder->builder, &grouper.key_values, value);
    }
    for (size_t i = 0; i < select->targets.count; i++) {
        int key = column_list_find(grouper.key_targets, (int)i);
        ASSERT(key < 0 || grouper.key_values.items != NULL);
        if (key >= 0) select->targets.items[i].value = grouper.key_values.items[key];
        else regroup(&grouper, &select->targets.items[i].value);
    }
    if (having != NULL) regroup(&grouper, &having);
    regroup_calls(&grouper, scope->windows);
    regroup_calls(&grouper, scope->sets);
    struct plan *groups = binder->builder->failed ? NULL : plan_groups(&grouper, plan_mapper_finish(&mapper));
    if (groups != NULL) select->plan = plan_filter(binder->builder, groups, having);
    return groups != NULL;
}
