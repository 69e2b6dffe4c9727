/* bind_collation.c - COLLATE, and the calls and comparisons that depend on a collation.
 * SPDX-License-Identifier: Apache-2.0
 *
 * expr_make derives each expression's collation by PostgreSQL's rules. This file rewrites what depends on it.
 * Below each form is what it becomes, where the collation needs that:
 *
 *   `lower`, `upper`, `initcap`, ILIKE, regular expressions
 *       A hidden form of the function that takes letters from Unicode
 *   `a < b`, ORDER BY, the order of a window or an aggregate
 *       The same on `sort_key(a)` and `sort_key(b)`
 *   `min`, `max`, GREATEST, LEAST
 *       The same on sort keys. The value is taken from the end of the chosen key
 *   `a = b`, GROUP BY, DISTINCT, set operations, PARTITION BY, searches in arrays
 *       Sort keys only if the collation is nondeterministic
 *
 * citext and records get `collated_key(a, recipe)` in place of `sort_key(a)`. The recipe names the collation of each field.
 *
 * `hstore`, `tsvector` and `tsquery` are not stored in their order. They get sort keys in the same places, from their
 * `type_io`.
 *
 * A call of a user's routine carries the collation of its arguments, and the routine's variables take it. A plan inside
 * the routine is made again when a variable's collation has changed. */
#include "sql/bind/expr/bind_collation.h"

#include "scalar/func/text/collated_key.h"
#include "scalar/func/text/collator.h"
#include "scalar/value/type_io.h"
#include "sql/bind/names/bind_schemas.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/txn/txn.h"

struct expr *bind_with_collation(struct binder *binder, struct expr *expr, uint32_t collation)
{
    if (collation == COLLATION_DEFAULT) collation = 0;
    if (expr == NULL || (expr->collation == collation && !expr->collation_explicit)) return expr;
    expr = arena_copy(binder->arena, expr, sizeof *expr);
    expr->collation = collation;
    expr->collation_explicit = false;
    return expr;
}

/* Whether COLLATE stands around the expression itself, apart from casts, and not around one of its arguments. */
static bool ends_in_collate(const struct expr *expr)
{
    while (expr->kind == EXPR_CAST && expr->collation_explicit && expr->args[0]->collation_explicit)
        expr = expr->args[0];
    for (size_t i = 0; i < expr->arg_count; i++)
        if (expr->args[i]->collation_explicit && expr->args[i]->collation == expr->collation) return false;
    return expr->collation_explicit;
}

struct expr *bind_with_domain_collation(struct binder *binder, struct expr *expr, int32_t modifier)
{
    uint32_t collation = modifier_is_domain(modifier) ? domain_collation(&binder->builder->txn->names, modifier) : 0;
    if (expr != NULL && expr->type == TYPE_NAME && collation == 0 && modifier_is_domain(modifier) &&
        bind_derives_all_collations(binder))
        collation = COLLATION_C; /* a domain inherits it from name */
    if (expr == NULL || collation == 0) return expr;
    bool stays = bind_derives_all_collations(binder) ? ends_in_collate(expr) : expr->collation_explicit;
    return stays ? expr : bind_with_collation(binder, expr, collation);
}

uint32_t bind_declared_collation(struct binder *binder, const struct resolved_call *call, struct expr_list written)
{
    if (call->function == NULL || (call->function->flags & FUNCTION_ROUTINE) == 0 ||
        !type_is_collatable(call->result_type) || !bind_derives_all_collations(binder))
        return 0;
    for (size_t i = 0; i < written.count; i++)
        if (type_is_collatable(written.items[i]->type)) return 0;
    struct sql_names *names = &binder->builder->txn->names;
    const struct relation *object = schema_object(names, (uint32_t)call->function->variant);
    if (object->routine->final_oid != 0) object = schema_object(names, object->routine->final_oid);
    if (object == NULL || object->routine == NULL) return 0; /* an aggregate whose final function is built in */
    int32_t domain = object->routine->result_domain;
    for (size_t i = 0; i < object->routine->parameter_count; i++) /* the result is no row, so there is at most one */
        if (parameter_is_output(&object->routine->parameters[i])) domain = object->routine->parameters[i].domain;
    return domain_collation(names, domain);
}

uint32_t bind_call_collation(struct binder *binder, const struct plan_call *call)
{
    struct expr_list args = {call->args.items, call->argument_count};
    uint32_t declared = bind_declared_collation(binder, &call->resolved, args);
    return declared != 0 ? declared : expr_result_collation(call->resolved.result_type, args.items, args.count);
}

struct expr *bind_collate(struct binder *binder, const PgQuery__CollateClause *syntax)
{
    const char *name = node_string(syntax->collname[syntax->n_collname - 1]);
    const char *schema = syntax->n_collname > 1 ? node_string(syntax->collname[syntax->n_collname - 2]) : NULL;
    struct expr *arg = bind_expr(binder, syntax->arg);
    if (arg != NULL && arg->type == TYPE_PG_LSN) /* as when LSNs were text */
        arg = bind_coerce(binder, arg, TYPE_TEXT, -1, CAST_IMPLICIT);
    if (arg == NULL) return NULL;
    if (arg->type != TYPE_UNKNOWN && !type_is_collatable(arg->type))
        return bind_fail(binder, syntax->location, "42804", "collations are not supported by type %s",
                         bind_type_name(binder, arg->type));
    struct expr *result = arena_copy(binder->arena, arg, sizeof *arg);
    result->collation = collation_in_text(&binder->builder->txn->names, schema, name, binds_stored_text(binder));
    result->collation_explicit = true;
    if (result->collation == 0)
        return bind_fail(binder, syntax->location, "42704", "collation \"%s\" for encoding \"UTF8\" does not exist",
                         name);
    struct note *of_arg = binder->notes != NULL ? map_get(&binder->notes->of_expr, (uintptr_t)arg) : NULL;
    if (of_arg != NULL) map_set(&binder->notes->of_expr, (uintptr_t)result, of_arg); /* it gets the coercions */
    return result;
}

static bool find_rules(struct binder *binder, uint32_t collation, int location, struct collation_rules *out)
{
    if (collation == COLLATION_MISMATCH)
        return bind_false(binder, location, "42P21", "collation mismatch between explicit collations");
    if (collation == COLLATION_UNDECIDED) {
        bind_error(binder, location, "42P22", "could not determine which collation to use");
        return sql_hint(binder->builder->error, "Use the COLLATE clause to set the collation explicitly.");
    }
    *out = collation_rules(binder->builder->txn, binder->arena, collation);
    return true;
}

static struct resolved_call resolve_hidden(struct binder *binder, const struct function *function, uint32_t type,
                                           struct expr *const *args, size_t count)
{
    struct resolved_call call = {function, type, ARENA_ARRAY(binder->arena, uint32_t, count)};
    for (size_t i = 0; i < count; i++) call.argument_types[i] = args[i]->type;
    return call;
}

static struct expr *call_hidden(struct binder *binder, const struct function *function, uint32_t type,
                                struct expr *const *args, size_t count)
{
    struct resolved_call call = resolve_hidden(binder, function, type, args, count);
    return expr_call(binder->builder, EXPR_CALL, &call, args, count);
}

static struct expr *locale_constant(struct binder *binder, const char *locale)
{
    return expr_constant(binder->builder, TYPE_TEXT, value_string(arena_strdup(binder->arena, locale)));
}

/* Casts between the text types are left out, so that the key of a column is the same in every comparison. */
static struct expr *sort_key(struct binder *binder, struct expr *expr, const char *locale, bool deterministic)
{
    struct expr *args[] = {expr_strip_casts(expr), locale_constant(binder, locale),
                           expr_constant(binder->builder, TYPE_BOOL, value_bool(deterministic))};
    return call_hidden(binder, &collated_functions[COLLATED_SORT_KEY], collated_key_type(expr->type), args,
                       ARRAY_COUNT(args));
}

/* KEYED_KEY or KEYED_WITH_VALUE. */
static struct expr *key_by_recipe(struct binder *binder, enum keyed_function which, struct expr *expr,
                                  const char *recipe)
{
    struct expr *args[] = {which == KEYED_KEY ? expr_strip_casts(expr) : expr, locale_constant(binder, recipe)};
    return call_hidden(binder, &keyed_functions[which], which == KEYED_KEY ? collated_key_type(expr->type) : TYPE_BYTEA,
                       args, ARRAY_COUNT(args));
}

static uint32_t scalar_type(uint32_t type) { return type_is_array(type) ? type_element(type) : type; }

/* The types that sort_key takes. */
static bool is_text(uint32_t type)
{
    type = scalar_type(type);
    return type == TYPE_TEXT || type == TYPE_VARCHAR || type == TYPE_BPCHAR || type == TYPE_NAME;
}

static struct expr *key_of_row(struct binder *binder, struct expr *row, enum key_use use)
{
    struct named_columns fields = {0};
    bool changed = false;
    for (size_t i = 0; i < row->arg_count; i++) {
        struct expr *key = builder_step(binder->builder) ? bind_key(binder, row->args[i], use) : NULL;
        if (key == NULL) return NULL;
        changed |= key != row->args[i];
        named_columns_add(binder, &fields, (struct named_column){.value = key});
    }
    return changed ? bind_row(binder, fields) : row;
}

/* ---- the collations of fields ---- */

static bool same_fields(const struct record_shape *a, const struct record_shape *b)
{
    for (size_t i = 0; i < a->count && a->count == b->count; i++)
        if (a->types[i] != b->types[i] || a->fields[i]->collation != b->fields[i]->collation) return false;
    return a->count == b->count;
}

/* Equal records get one number, as expressions with different collations are not taken for the same. */
uint32_t bind_record_collation(struct binder *binder, const struct record_shape *shape)
{
    bool is_plain = true;
    for (size_t i = 0; i < shape->count; i++)
        is_plain &= shape->fields[i]->collation == 0 && !type_is_composite(scalar_type(shape->types[i])) &&
                    !type_sorts_by_key(shape->types[i]);
    if (is_plain) return 0;
    size_t at = 0;
    while (at < binder->record_count && builder_step(binder->builder) && !same_fields(binder->records[at], shape)) at++;
    if (at == binder->record_count) {
        binder->records = arena_grow(binder->arena, binder->records, at, sizeof *binder->records);
        binder->records[binder->record_count++] = shape;
    }
    return COLLATION_FIRST_RECORD + (uint32_t)at;
}

/* As collation_recipe, but it knows the fields of records. `shape` may be NULL. */
static bool find_recipe(struct binder *binder, uint32_t type, uint32_t collation, const struct record_shape *shape,
                        enum key_use use, const char **out)
{
    struct sql_context *context = &binder->builder->context;
    *out = NULL;
    type = scalar_type(type);
    if (!builder_step(binder->builder)) return false;
    if (type == TYPE_CITEXT && (use == KEY_FOR_EQUALITY || binder->without_recipes)) return true;
    if (collation >= COLLATION_FIRST_RECORD) shape = binder->records[collation - COLLATION_FIRST_RECORD];
    else if (collation_is_of_fields(collation)) type = collation;
    if (type != TYPE_RECORD || shape == NULL) {
        if (collation == COLLATION_UNDECIDED || collation == COLLATION_MISMATCH)
            return find_rules(binder, collation, -1, &(struct collation_rules){0});
        return collation_recipe(context, type, collation, use, out) || bind_failed_at(binder, -1) != NULL;
    }
    const char **fields = ARENA_ARRAY(binder->arena, const char *, shape->count);
    for (size_t i = 0; i < shape->count; i++) {
        const struct expr *field = shape->fields != NULL ? shape->fields[i] : NULL;
        if (!find_recipe(binder, shape->types[i], field != NULL ? field->collation : 0,
                         field != NULL ? field->shape : NULL, use, &fields[i]))
            return false;
    }
    return collation_recipe_of_fields(context, fields, shape->count, out) || bind_failed_at(binder, -1) != NULL;
}

/* For values that are compared with one another, and so must be keyed alike. */
static bool find_common_recipe(struct binder *binder, struct expr *const *args, size_t count, enum key_use use,
                               const char **out)
{
    if (!type_is_row(scalar_type(args[0]->type)))
        return find_recipe(binder, args[0]->type, expr_common_collation(args, count, NULL), NULL, use, out);
    return find_recipe(binder, TYPE_RECORD, expr_result_collation(TYPE_RECORD, args, count), args[0]->shape, use, out);
}

uint32_t bind_field_collation(struct binder *binder, const struct expr *record, size_t position)
{
    if (!type_is_composite(record->type))
        return record->shape->fields != NULL ? record->shape->fields[position]->collation : 0;
    const struct relation *row = schema_object(&binder->builder->txn->names, type_object(record->type));
    return row != NULL && position < row->column_count ? row->columns[position].collation : 0;
}

/* ---- keys ---- */

struct expr *bind_key_in(struct binder *binder, struct expr *expr, uint32_t collation, enum key_use use)
{
    struct collation_rules rules;
    if (expr != NULL && expr->kind == EXPR_ROW && (expr->type == TYPE_RECORD || expr->shape->fields != NULL))
        return key_of_row(binder, expr, use);
    if (expr != NULL && (scalar_type(expr->type) == TYPE_CITEXT || type_is_row(scalar_type(expr->type)))) {
        const char *recipe;
        if (!find_recipe(binder, expr->type, collation, expr->shape, use, &recipe)) return NULL;
        return recipe != NULL ? key_by_recipe(binder, KEYED_KEY, expr, recipe) : expr;
    }
    if (expr != NULL && use == KEY_FOR_ORDER && type_sorts_by_key(expr->type)) return sort_key(binder, expr, "", true);
    if (expr == NULL || (collation == 0 && use == KEY_FOR_EQUALITY) || !is_text(expr->type)) return expr;
    if (collation == COLLATION_UNDECIDED)
        return bind_fail(binder, expr->location, "42P21", "collation mismatch between implicit collations");
    if (!find_rules(binder, collation, expr->location, &rules)) return NULL;
    if (use == KEY_FOR_EQUALITY ? !rules.nondeterministic : rules.order == NULL) return expr;
    return sort_key(binder, expr, rules.order, !rules.nondeterministic);
}

struct expr *bind_index_key(struct binder *binder, const struct index_key *key, struct expr *expr)
{
    if (key->sort_locale == NULL) return expr;
    if (key->sort_key_version != collator_version()) return NULL;
    return index_key_has_recipe(key) ? key_by_recipe(binder, KEYED_KEY, expr, key->sort_locale)
                                     : sort_key(binder, expr, key->sort_locale, false);
}

/* ---- calls ---- */

static enum key_use use_of(enum comparison comparison)
{
    return comparison == COMPARE_EQ || comparison == COMPARE_NE ? KEY_FOR_EQUALITY : KEY_FOR_ORDER;
}

static bool collate_comparison(struct binder *binder, struct resolved_call *call, struct expr **args)
{
    enum key_use use = use_of(call->function->comparison);
    struct expr *left = args[0];
    const char *recipe;
    if (call->function->name[0] == '~') return true; /* ~<~ and its kin compare bytes */
    if (is_text(left->type) || type_sorts_by_key(left->type)) {
        uint32_t collation = expr_common_collation(args, 2, NULL);
        if (collation == COLLATION_UNDECIDED)
            return find_rules(binder, collation, left->location, &(struct collation_rules){0});
        for (size_t i = 0; i < 2; i++) args[i] = bind_key_in(binder, args[i], collation, use);
    } else if (scalar_type(left->type) == TYPE_CITEXT || type_is_row(scalar_type(left->type))) {
        bool is_any = type_is_array(args[1]->type) && !type_is_array(left->type);
        if (is_any && binder->without_recipes) return true;
        if (!find_common_recipe(binder, args, 2, use, &recipe)) return false;
        for (size_t i = 0; recipe != NULL && i < 2; i++) args[i] = key_by_recipe(binder, KEYED_KEY, args[i], recipe);
    }
    if (args[0] == left || args[0] == NULL) return args[0] != NULL;
    return operator_resolve(&binder->builder->context, call->function->name, args[0]->type, args[0]->type, call) ||
           bind_failed_at(binder, left->location) != NULL;
}

static bool is_among(const char *name, const char *const *names)
{
    while (*names != NULL && strcmp(*names, name) != 0) names++;
    return *names != NULL;
}

/* Whether it is a built-in function of any array that compares its first two arguments, or their elements; or `mode`. */
static bool compares_elements(const struct function *function)
{
    static const char *const names[] = {
        "@>",           "<@",   "&&", "array_position", "array_positions", "array_remove", "array_replace",
        "width_bucket", "mode", NULL};
    uint32_t first = function->parameters[0];
    return (first == TYPE_ANYARRAY || first == TYPE_ANYCOMPATIBLEARRAY || first == TYPE_ANYCOMPATIBLE ||
            (first == TYPE_ANYELEMENT && function->kind == FUNCTION_AGGREGATE)) &&
           (function->flags & FUNCTION_ROUTINE) == 0 && is_among(function->name, names);
}

static bool collate_elements(struct binder *binder, struct resolved_call *call, struct expr **args, size_t *count)
{
    const struct function *function = call->function;
    bool is_mode = function->kind == FUNCTION_AGGREGATE, is_bucket = strcmp(function->name, "width_bucket") == 0;
    const char *recipe;
    if (binder->without_recipes && (is_bucket || !is_text(args[0]->type))) return true;
    if (!find_common_recipe(binder, args, MIN(*count, (size_t)2), is_bucket ? KEY_FOR_ORDER : KEY_FOR_EQUALITY,
                            &recipe))
        return false;
    if (recipe == NULL) return true;
    if (is_mode) {
        function = &keyed_functions[KEYED_MODE];
        args[(*count)++] = bind_key(binder, args[0], KEY_FOR_ORDER);
    } else if (function->result == TYPE_ANYCOMPATIBLEARRAY) {
        function = &keyed_functions[*count == 2 ? KEYED_REMOVE : KEYED_REPLACE];
        args[(*count)++] = locale_constant(binder, recipe);
    } else {
        for (size_t i = 0; i < 2; i++) args[i] = key_by_recipe(binder, KEYED_KEY, args[i], recipe);
    }
    if (args[*count - 1] == NULL) return false;
    *call = resolve_hidden(binder, function, call->result_type, args, *count);
    return true;
}

/* In these languages, the lower case of I depends on its dot. */
static bool has_own_cases(const char *locale)
{
    return locale != NULL && strcspn(locale, "-_@") == 2 &&
           (strncmp(locale, "tr", 2) == 0 || strncmp(locale, "az", 2) == 0 || strncmp(locale, "lt", 2) == 0);
}

bool bind_collate_call(struct binder *binder, struct resolved_call *call, struct expr **args, size_t *count)
{
    /* These find equal parts by their bytes. */
    static const char *const searches[] = {
        "~~",          "!~~", "position",        "strpos",          "replace", "split_part",
        "starts_with", "^@",  "string_to_array", "string_to_table", NULL};
    static const char *const cases[] = {"lower", "upper", "initcap"};
    for (size_t i = 0; i < *count; i++)
        if (args[i] == NULL) return false;
    if (call->function->comparison != COMPARE_NONE && *count == 2) return collate_comparison(binder, call, args);
    if (*count != 0 && compares_elements(call->function)) return collate_elements(binder, call, args, count);
    if (*count == 0 || !is_text(args[0]->type)) return true;
    uint32_t collation = expr_common_collation(args, *count, NULL);
    const char *name = call->function->name;
    if (strncmp(name, "hashtext", 8) == 0 && (call->function->flags & FUNCTION_ROUTINE) == 0 &&
        !binder->without_recipes)
        return (args[0] = bind_key(binder, args[0], KEY_FOR_EQUALITY)) != NULL; /* it reads only bytes */
    const struct function *by_unicode = function_by_unicode(call->function);
    struct collation_rules rules;
    if (by_unicode == NULL && collation != COLLATION_MISMATCH && (collation == 0 || !is_among(name, searches)))
        return true;
    if (!find_rules(binder, collation, args[0]->location, &rules)) return false;
    for (size_t i = 0; rules.casing != NULL && i < ARRAY_COUNT(cases); i++) {
        if (strcmp(name, cases[i]) != 0) continue;
        call->function = &collated_functions[COLLATED_LOWER + i];
        call->argument_types = arena_copy(binder->arena, (uint32_t[]){TYPE_TEXT, TYPE_TEXT}, 2 * sizeof(uint32_t));
        args[(*count)++] = locale_constant(binder, rules.casing);
        return true;
    }
    if (rules.nondeterministic)
        return bind_false(binder, args[0]->location, "0A000", "nondeterministic collations are not supported for %s",
                          strstr(name, "~~") != NULL ? "LIKE" : name);
    if (by_unicode != NULL && rules.unicode) call->function = by_unicode;
    if (strstr(name, "~~*") == NULL || !has_own_cases(rules.casing)) return true;
    if (type_is_array(args[1]->type))
        return bind_false(binder, args[1]->location, "0A000", "ILIKE with an array is not supported in this collation");
    for (size_t i = 0; i < 2; i++) {
        struct expr *pair[] = {bind_coerce(binder, args[i], TYPE_TEXT, -1, CAST_IMPLICIT),
                               locale_constant(binder, rules.casing)};
        args[i] = call_hidden(binder, &collated_functions[COLLATED_LOWER], TYPE_TEXT, pair, 2);
    }
    return true;
}

struct expr *bind_operator_call(struct binder *binder, enum expr_kind kind, struct resolved_call call,
                                struct expr *left, struct expr *right)
{
    struct expr *args[3] = {left, right};
    size_t count = 2;
    return bind_collate_call(binder, &call, args, &count) ? bind_typed_call(binder, kind, &call, args, count) : NULL;
}

/* The sort key of a text ends with the text. */
static bool is_one_text(uint32_t type) { return is_text(type) && !type_is_array(type); }

bool bind_extreme_keys(struct binder *binder, struct expr **args, size_t count, bool *out_replaced)
{
    struct collation_rules rules;
    const char *recipe;
    if (!find_common_recipe(binder, args, count, KEY_FOR_ORDER, &recipe)) return false;
    *out_replaced = recipe != NULL;
    if (recipe == NULL) return true;
    if (!find_rules(binder, expr_common_collation(args, count, NULL), args[0]->location, &rules)) return false;
    for (size_t i = 0; i < count; i++)
        args[i] = is_one_text(args[i]->type) ? sort_key(binder, args[i], rules.order, true)
                                             : key_by_recipe(binder, KEYED_WITH_VALUE, args[i], recipe);
    return true;
}

struct expr *bind_key_with_record(struct binder *binder, struct expr *record)
{
    return key_by_recipe(binder, KEYED_WITH_VALUE, record, (char[]){RECIPE_PLAIN, '\0'});
}

struct expr *bind_value_of_key(struct binder *binder, struct expr *key, const struct expr *model)
{
    if (key == NULL) return NULL;
    struct expr *value = call_hidden(
        binder, is_one_text(model->type) ? &collated_functions[COLLATED_TEXT_OF_KEY] : &keyed_functions[KEYED_VALUE],
        model->type, &key, 1);
    value->typmod = model->typmod;
    value->shape = model->shape;
    if (!model->collation_explicit) return bind_with_collation(binder, value, model->collation);
    value->collation = model->collation;
    value->collation_explicit = true;
    return value;
}

struct plan *bind_unique(struct binder *binder, struct plan *input, struct column_list columns,
                         const uint32_t *collations)
{
    struct plan_mapper mapper = {binder->builder, input};
    struct column_list keys = {0};
    for (size_t i = 0; i < columns.count; i++) {
        struct expr *column = expr_column(binder->builder, columns.ids[i]);
        struct expr *key = bind_key_in(binder, column, collations[i], KEY_FOR_EQUALITY);
        column_list_add(binder->arena, &keys,
                        key == NULL || key == column ? columns.ids[i] : plan_mapper_add(&mapper, key, NULL));
    }
    return plan_unique(binder->builder, plan_mapper_finish(&mapper), keys);
}
