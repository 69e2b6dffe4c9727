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
 *       The same on sort keys. The text is taken from the end of the chosen key
 *   `a = b`, GROUP BY, DISTINCT, UNION, PARTITION BY
 *       Sort keys only if the collation is nondeterministic
 *
 * `hstore`, `tsvector` and `tsquery` are not stored in their order. They get sort keys in the same places, from their
 * `type_io`.
 *
 * A call of a user's routine carries the collation of its arguments, and the routine's variables take it. A plan inside
 * the routine is made again when a variable's collation has changed. */
#include "sql/bind/bind_collation.h"

#include "scalar/func/collator.h"
#include "scalar/value/type_io.h"
#include "sql/catalog/collations.h"
#include "sql/catalog/txn.h"

struct expr *bind_with_collation(struct binder *binder, struct expr *expr, uint32_t collation)
{
    if (collation == COLLATION_DEFAULT) collation = 0;
    if (expr == NULL || (expr->collation == collation && !expr->collation_explicit)) return expr;
    expr = arena_copy(binder->arena, expr, sizeof *expr);
    expr->collation = collation;
    expr->collation_explicit = false;
    return expr;
}

struct expr *bind_collate(struct binder *binder, const PgQuery__CollateClause *syntax)
{
    const char *name = node_string(syntax->collname[syntax->n_collname - 1]);
    const char *schema = syntax->n_collname > 1 ? node_string(syntax->collname[syntax->n_collname - 2]) : NULL;
    struct expr *arg = bind_expr(binder, syntax->arg);
    if (arg == NULL) return NULL;
    if (arg->type != TYPE_UNKNOWN && !type_is_collatable(arg->type))
        return bind_fail(binder, syntax->location, "42804", "collations are not supported by type %s",
                         bind_type_name(binder, arg->type));
    struct expr *result = arena_copy(binder->arena, arg, sizeof *arg);
    result->collation = collation_find(&binder->builder->txn->names, schema, name);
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

static struct expr *call_hidden(struct binder *binder, enum collated_function which, uint32_t type,
                                struct expr *const *args, size_t count)
{
    struct resolved_call call = {&collated_functions[which], type, ARENA_ARRAY(binder->arena, uint32_t, count)};
    for (size_t i = 0; i < count; i++) call.argument_types[i] = args[i]->type;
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
    return call_hidden(binder, COLLATED_SORT_KEY, type_is_array(expr->type) ? type_array_of(TYPE_BYTEA) : TYPE_BYTEA,
                       args, ARRAY_COUNT(args));
}

/* The other collatable types have an order of their own, as citext has. */
static bool is_text(uint32_t type)
{
    if (type_is_array(type)) type = type_element(type);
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

/* Whether a value of this type has text whose bytes do not compare as its collation does. `shape` may be NULL. */
static bool needs_key(struct binder *binder, uint32_t type, uint32_t collation, const struct record_shape *shape,
                      enum key_use use)
{
    struct collation_rules rules;
    if (!builder_step(binder->builder)) return false;
    if (type_sorts_by_key(type)) return use == KEY_FOR_ORDER;
    if (is_text(type))
        return (collation != 0 || use != KEY_FOR_EQUALITY) && find_rules(binder, collation, -1, &rules) &&
               (use == KEY_FOR_EQUALITY ? rules.nondeterministic : rules.order != NULL);
    if (type_is_array(type)) type = type_element(type);
    const struct relation *row = type_is_composite(type)
                                     ? schema_object(&binder->builder->txn->names, type_object(type))
                                     : NULL;
    for (size_t i = 0; row != NULL && i < row->column_count; i++)
        if (needs_key(binder, row->columns[i].type, row->columns[i].collation, NULL, use)) return true;
    for (size_t i = 0; row == NULL && shape != NULL && i < shape->count; i++) {
        const struct expr *field = shape->fields != NULL ? shape->fields[i] : NULL;
        if (needs_key(binder, shape->types[i], field != NULL ? field->collation : 0,
                      field != NULL ? field->shape : NULL, use))
            return true;
    }
    return false;
}

uint32_t bind_field_collation(struct binder *binder, const struct expr *record, size_t position)
{
    if (!type_is_composite(record->type))
        return record->shape->fields != NULL ? record->shape->fields[position]->collation : 0;
    const struct relation *row = schema_object(&binder->builder->txn->names, type_object(record->type));
    return row != NULL && position < row->column_count ? row->columns[position].collation : 0;
}

bool bind_check_record(struct binder *binder, const struct expr *expr, enum key_use use)
{
    if (!type_is_row(type_is_array(expr->type) ? type_element(expr->type) : expr->type)) return true;
    return needs_key(binder, expr->type, 0, expr->shape, use)
               ? bind_false(binder, expr->location, "0A000",
                            "comparing whole records by the collation of a field, or by an hstore, a tsvector or a "
                            "tsquery, is not supported: name the fields")
               : !binder->builder->failed;
}

struct expr *bind_key_in(struct binder *binder, struct expr *expr, uint32_t collation, enum key_use use)
{
    struct collation_rules rules;
    if (expr != NULL && expr->kind == EXPR_ROW && (expr->type == TYPE_RECORD || expr->shape->fields != NULL))
        return key_of_row(binder, expr, use);
    if (expr != NULL && !bind_check_record(binder, expr, use)) return NULL;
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
    return key->sort_key_version == collator_version() ? sort_key(binder, expr, key->sort_locale, false) : NULL;
}

bool bind_check_deterministic(struct binder *binder, const struct expr *expr, const char *construct)
{
    const struct expr *key = bind_key(binder, (struct expr *)expr, KEY_FOR_EQUALITY);
    return key == expr ||
           (key != NULL && bind_false(binder, expr->location, "0A000",
                                      "nondeterministic collations are not supported for %s", construct));
}

static bool collate_comparison(struct binder *binder, struct resolved_call *call, struct expr **args,
                               uint32_t collation)
{
    enum comparison comparison = call->function->comparison;
    if (call->function->name[0] == '~') return true; /* ~<~ and its kin compare bytes */
    enum key_use use = comparison == COMPARE_EQ || comparison == COMPARE_NE ? KEY_FOR_EQUALITY : KEY_FOR_ORDER;
    if (collation == COLLATION_UNDECIDED && is_text(args[0]->type))
        return find_rules(binder, collation, args[0]->location, &(struct collation_rules){0});
    struct expr *left = bind_key_in(binder, args[0], collation, use);
    if (left == args[0] || left == NULL) return left != NULL;
    args[0] = left;
    args[1] = bind_key_in(binder, args[1], collation, use);
    return operator_resolve(&binder->builder->context, call->function->name, left->type, left->type, call) ||
           bind_failed_at(binder, left->location) != NULL;
}

static bool is_among(const char *name, const char *const *names)
{
    while (*names != NULL && strcmp(*names, name) != 0) names++;
    return *names != NULL;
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
    static const char *const searches[] = {"~~",
                                           "!~~",
                                           "position",
                                           "strpos",
                                           "replace",
                                           "split_part",
                                           "starts_with",
                                           "^@",
                                           "@>",
                                           "<@",
                                           "string_to_array",
                                           "&&",
                                           "array_position",
                                           "array_positions",
                                           "array_remove",
                                           "array_replace",
                                           "string_to_table",
                                           "mode",
                                           NULL};
    static const char *const cases[] = {"lower", "upper", "initcap"};
    for (size_t i = 0; i < *count; i++)
        if (args[i] == NULL) return false;
    if (call->function->comparison != COMPARE_NONE && *count == 2 && type_sorts_by_key(args[0]->type))
        return collate_comparison(binder, call, args, 0);
    if (*count == 0 || !is_text(args[0]->type)) return true;
    uint32_t collation = expr_common_collation(args, *count, NULL);
    if (call->function->comparison != COMPARE_NONE) return collate_comparison(binder, call, args, collation);
    const char *name = call->function->name;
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
        args[i] = call_hidden(binder, COLLATED_LOWER, TYPE_TEXT, pair, 2);
    }
    return true;
}

struct expr *bind_operator_call(struct binder *binder, enum expr_kind kind, struct resolved_call call,
                                struct expr *left, struct expr *right)
{
    struct expr *args[3] = {left, right};
    size_t count = 2;
    return bind_collate_call(binder, &call, args, &count) ? expr_call(binder->builder, kind, &call, args, count) : NULL;
}

bool bind_extreme_keys(struct binder *binder, struct expr **args, size_t count, bool *out_replaced)
{
    struct collation_rules rules;
    *out_replaced = false;
    if (type_sorts_by_key(args[0]->type))
        return bind_false(binder, args[0]->location, "0A000", "choosing the least or greatest %s is not supported",
                          bind_type_name(binder, args[0]->type));
    if (!is_text(args[0]->type)) return bind_check_record(binder, args[0], KEY_FOR_ORDER);
    if (!find_rules(binder, expr_common_collation(args, count, NULL), args[0]->location, &rules)) return false;
    if (rules.order == NULL) return true;
    if (type_is_array(args[0]->type))
        return bind_false(binder, args[0]->location, "0A000",
                          "choosing the least or greatest array by a collation is not supported");
    for (size_t i = 0; i < count; i++) args[i] = sort_key(binder, args[i], rules.order, true);
    *out_replaced = true;
    return true;
}

struct expr *bind_text_of_key(struct binder *binder, struct expr *key, uint32_t type, uint32_t collation)
{
    if (key == NULL) return NULL;
    return bind_with_collation(binder, call_hidden(binder, COLLATED_TEXT_OF_KEY, type, &key, 1), collation);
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
