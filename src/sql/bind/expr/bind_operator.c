/* bind_operator.c - operators, and the forms that stand for them: IN, BETWEEN, ANY, NULLIF, comparisons of rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/row_types.h"
#include "sql/bind/expr/bind_collation.h"
#include "sql/bind/expr/bind_extension.h"
#include "sql/bind/expr/bind_user_operator.h"
#include "sql/bind/expr/lsn_as_text.h"
#include "sql/bind/expr/lsn_lag.h"
#include "sql/bind/names/bind_xmin.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/txn/txn.h"

#define REPEATED_SIZE_MAX 8 /* a small expression is repeated, so that it can still match an index */

struct expr *bind_share(struct binder *binder, struct expr_list *shared, struct expr *expr)
{
    if (binder->notes != NULL) return expr; /* each use is noted, and nothing will be computed */
    if (expr == NULL || (expr->size <= REPEATED_SIZE_MAX && (expr->flags & (EXPR_VOLATILE | EXPR_HAS_LOCAL)) == 0))
        return expr;
    struct expr model = {.kind = EXPR_LOCAL,
                         .type = expr->type,
                         .typmod = expr->typmod,
                         .location = expr->location,
                         .number = (int)shared->count,
                         .shape = expr->shape,
                         .collation = expr->collation,
                         .collation_explicit = expr->collation_explicit};
    expr_list_add(binder->builder, shared, expr);
    return expr_make(binder->builder, &model, NULL, 0);
}

struct expr *bind_shared_body(struct binder *binder, struct expr_list shared, struct expr *body)
{
    if (body == NULL || shared.count == 0) return body;
    struct expr model = {
        .kind = EXPR_LET, .type = body->type, .typmod = body->typmod, .location = body->location, .shape = body->shape};
    expr_list_add(binder->builder, &shared, body);
    return expr_make(binder->builder, &model, shared.items, shared.count);
}

const char *bind_operator_name(struct binder *binder, PgQuery__Node **names, size_t count, int location)
{
    const char *name = node_string(names[count - 1]);
    if (count == 1) return name;
    const char *schema = node_string(names[count - 2]);
    struct sql_names *known = &binder->builder->txn->names;
    size_t in_schema, on_path;
    bool is_built_in = strcmp(schema, "pg_catalog") == 0 || extensions_have_function(known, schema, name);
    schema_find_operators(known, binder->arena, schema, name, &in_schema);
    schema_find_operators(known, binder->arena, NULL, name, &on_path);
    /* The schema matters only if a user has an operator of this name. */
    if (in_schema != 0 || (is_built_in && on_path != 0)) return arena_printf(binder->arena, "%s.%s", schema, name);
    if (is_built_in) return name;
    return bind_fail(binder, location, "42883", "operator does not exist: %s.%s", node_string(names[count - 2]), name);
}

/* Row values are compared without casts, so their fields must be stored alike. An untyped NULL goes with any type. */
bool bind_check_row_values(struct binder *binder, const struct expr *left, const struct expr *right, int location)
{
    if (left->shape == NULL || right->shape == NULL) return true;
    for (size_t i = 0; i < left->shape->count && i < right->shape->count; i++) {
        uint32_t a = left->shape->types[i], b = right->shape->types[i];
        if (row_fields_agree(a, b)) continue;
        if ((left->kind == EXPR_ROW && expr_is_null(left->args[i])) ||
            (right->kind == EXPR_ROW && expr_is_null(right->args[i])))
            continue;
        return bind_false(binder, location, "42804",
                          "cannot compare dissimilar column types %s and %s at record column %zu",
                          bind_type_name(binder, a), bind_type_name(binder, b), i + 1);
    }
    return true;
}

static bool is_routine(struct resolved_call call) { return (call.function->flags & FUNCTION_ROUTINE) != 0; }

/* `left` is NULL for a prefix operator. */
static bool resolve_operator(struct binder *binder, const char *name, struct expr **left, struct expr **right,
                             int location, struct resolved_call *out)
{
    if ((left != NULL && *left == NULL) || *right == NULL || binder->builder->failed) return false;
    uint32_t types[] = {left != NULL ? (*left)->type : TYPE_NONE, (*right)->type};
    if (left != NULL && name[0] != '+' && name[0] != '-' &&
        !unify_lsns_with_text(binder, name, types, (struct expr *[]){*left, *right}, 2))
        return false;
    if (!bind_resolve_operator(binder, name, types, (struct expr *[]){left != NULL ? *left : NULL, *right}, out)) {
        if (binder->names_ctid && left != NULL && ((*left)->type == TYPE_TID || (*right)->type == TYPE_TID))
            bind_unsupported(binder, location, "a ctid as a page and an item");
        else bind_failed_at(binder, location);
        return false;
    }
    if (left != NULL && expr_is_xmin(*left) && expr_is_xmin(*right))
        return bind_false(binder, location, "0A000", "comparing the xmin of two rows is not supported");
    if (left != NULL && !is_routine(*out) && !bind_check_row_values(binder, *left, *right, location)) return false;
    if (left != NULL) *left = bind_coerce(binder, *left, out->argument_types[0], -1, CAST_IMPLICIT);
    *right = bind_coerce(binder, *right, out->argument_types[left != NULL], -1, CAST_IMPLICIT);
    return !binder->builder->failed;
}

bool bind_comparison(struct binder *binder, const char *name, struct expr **left, struct expr **right, int location,
                     struct resolved_call *out)
{
    if (!resolve_operator(binder, name, left, right, location, out)) return false;
    if (out->result_type == TYPE_BOOL) return true;
    return bind_false(binder, location, "42804", "operator %s must return type boolean, not type %s", name,
                      bind_type_name(binder, out->result_type));
}

__attribute__((noinline)) struct expr *bind_operator(struct binder *binder, const char *name, struct expr *left,
                                                     struct expr *right, int location)
{
    struct resolved_call call;
    if (!resolve_operator(binder, name, &left, &right, location, &call)) return NULL;
    if (is_routine(call)) return bind_routine_operator(binder, call, (struct expr *[]){left, right}, 2);
    bind_lsn_lag(binder, &call, (struct expr *[]){left, right});
    return bind_operator_call(binder, EXPR_CALL, call, left, right);
}

static struct expr *bind_prefix(struct binder *binder, const char *name, struct expr *operand, int location)
{
    struct resolved_call call;
    if (!resolve_operator(binder, name, NULL, &operand, location, &call)) return NULL;
    if (is_routine(call)) return bind_routine_operator(binder, call, &operand, 1);
    return expr_call(binder->builder, EXPR_CALL, &call, &operand, 1);
}

/* ---- operands that may be rows ---- */

/* The fields of a row constructor keep their open types until they meet those of the other row. */
struct operand {
    struct named_columns fields;
    bool is_row;
};

static bool bind_operand(struct binder *binder, const PgQuery__Node *node, struct operand *out)
{
    *out = (struct operand){.is_row = NODE_IS(node, ROW_EXPR)};
    if (!out->is_row) {
        struct expr *expr = bind_expr(binder, node);
        named_columns_add(binder, &out->fields, (struct named_column){.value = expr});
        return expr != NULL;
    }
    for (size_t i = 0; i < node->row_expr->n_args; i++)
        if (!bind_target(binder, node->row_expr->args[i], "", &out->fields)) return false;
    for (size_t i = 0; i < out->fields.count; i++) out->fields.items[i].name = NULL;
    return true;
}

static struct expr *operand_value(struct binder *binder, struct operand operand)
{
    return operand.is_row ? bind_row(binder, operand.fields) : operand.fields.items[0].value;
}

static void share_operand(struct binder *binder, struct expr_list *shared, struct operand *operand)
{
    for (size_t i = 0; i < operand->fields.count; i++)
        operand->fields.items[i].value = bind_share(binder, shared, operand->fields.items[i].value);
}

static bool is_ordering(const char *name)
{
    return (name[0] == '<' || name[0] == '>') && (name[1] == 0 || strcmp(name + 1, "=") == 0);
}

/* (a, b) < (c, d) is a <= c AND (a < c OR (a = c AND b < d)). The first part is for an index to start from. */
static struct expr *order_rows(struct binder *binder, const char *name, struct named_columns left,
                               struct named_columns right, int location)
{
    struct builder *builder = binder->builder;
    const char *strict = name[0] == '<' ? "<" : ">", *loose = name[0] == '<' ? "<=" : ">=";
    size_t last = left.count - 1;
    struct expr *result = bind_operator(binder, name, left.items[last].value, right.items[last].value, location);
    for (size_t i = last; i-- > 0;) {
        struct expr *a = left.items[i].value, *b = right.items[i].value;
        struct expr *rest = expr_both(builder, EXPR_AND, bind_operator(binder, "=", a, b, location), result);
        result = expr_both(builder, EXPR_OR, bind_operator(binder, strict, a, b, location), rest);
        if (i == 0) result = expr_both(builder, EXPR_AND, bind_operator(binder, loose, a, b, location), result);
    }
    return result;
}

static bool check_row_lengths(struct binder *binder, struct operand left, struct operand right, int location)
{
    if (left.fields.count != right.fields.count)
        return bind_false(binder, location, "42601", "unequal number of entries in row expressions");
    return left.fields.count != 0 || bind_false(binder, location, "0A000", "cannot compare rows of zero length");
}

/* For an ordering of rows, the caller has shared both. */
static struct expr *compare_operands(struct binder *binder, const char *name, struct operand left, struct operand right,
                                     int location)
{
    if (!left.is_row || !right.is_row)
        return bind_operator(binder, name, operand_value(binder, left), operand_value(binder, right), location);
    if (!check_row_lengths(binder, left, right, location)) return NULL;
    if (is_ordering(name)) return order_rows(binder, name, left.fields, right.fields, location);
    bool equal = strcmp(name, "=") == 0;
    if (!equal && strcmp(name, "<>") != 0)
        return bind_fail(binder, location, "0A000", "could not determine interpretation of row comparison operator %s",
                         name);
    struct expr_list parts = {0};
    for (size_t i = 0; i < left.fields.count; i++)
        expr_list_add(binder->builder, &parts,
                      bind_operator(binder, name, left.fields.items[i].value, right.fields.items[i].value, location));
    return expr_combine(binder->builder, equal ? EXPR_AND : EXPR_OR, parts);
}

__attribute__((noinline)) static struct expr *bind_row_operator(struct binder *binder, const char *name,
                                                                const PgQuery__AExpr *syntax)
{
    struct operand left, right = {.is_row = true};
    struct expr_list shared = {0};
    if (!bind_operand(binder, syntax->lexpr, &left)) return NULL;
    if (NODE_IS(syntax->rexpr, SUB_LINK) &&
        syntax->rexpr->sub_link->sub_link_type == PG_QUERY__SUB_LINK_TYPE__EXPR_SUBLINK) {
        struct expr *record = bind_row_subquery(binder, syntax->rexpr->sub_link);
        if (record == NULL) return NULL;
        for (size_t i = 0; i < record->shape->count; i++)
            named_columns_add(binder, &right.fields, (struct named_column){.value = bind_field(binder, record, i)});
    } else if (!bind_operand(binder, syntax->rexpr, &right)) {
        return NULL;
    }
    if (is_ordering(name)) {
        share_operand(binder, &shared, &left);
        share_operand(binder, &shared, &right);
    }
    return bind_shared_body(binder, shared, compare_operands(binder, name, left, right, syntax->location));
}

static struct expr *distinct_values(struct binder *binder, struct expr *left, struct expr *right, int location)
{
    struct builder *builder = binder->builder;
    struct resolved_call call;
    if (left == NULL || right == NULL) return NULL;
    if (expr_is_null(left) && left->type == TYPE_UNKNOWN)
        return expr_test(builder, EXPR_NOT, expr_test(builder, EXPR_IS_NULL, right));
    if (expr_is_null(right) && right->type == TYPE_UNKNOWN)
        return expr_test(builder, EXPR_NOT, expr_test(builder, EXPR_IS_NULL, left));
    if (!bind_comparison(binder, "=", &left, &right, location, &call)) return NULL;
    return bind_operator_call(binder, EXPR_DISTINCT, call, left, right);
}

__attribute__((noinline)) static struct expr *bind_distinct(struct binder *binder, const PgQuery__AExpr *syntax)
{
    struct operand left, right;
    if (!bind_operand(binder, syntax->lexpr, &left) || !bind_operand(binder, syntax->rexpr, &right)) return NULL;
    if (!left.is_row || !right.is_row)
        return distinct_values(binder, operand_value(binder, left), operand_value(binder, right), syntax->location);
    if (!check_row_lengths(binder, left, right, syntax->location)) return NULL;
    struct expr_list parts = {0};
    for (size_t i = 0; i < left.fields.count; i++)
        expr_list_add(
            binder->builder, &parts,
            distinct_values(binder, left.fields.items[i].value, right.fields.items[i].value, syntax->location));
    return expr_combine(binder->builder, EXPR_OR, parts);
}

__attribute__((noinline)) static struct expr *bind_nullif(struct binder *binder, const PgQuery__AExpr *syntax)
{
    struct builder *builder = binder->builder;
    struct expr *left = bind_expr(binder, syntax->lexpr);
    struct expr *right = bind_expr(binder, syntax->rexpr);
    struct resolved_call call;
    struct expr_list shared = {0};
    struct expr *written = left;
    if (!bind_comparison(binder, "=", &left, &right, syntax->location, &call)) return NULL;
    /* The result has the type that the operator takes, so it is no longer of a domain. One for any row leaves the type alone. */
    bool is_row = type_is_composite(written->type);
    left = bind_share(binder, &shared, is_row ? written : left);
    struct expr *args[] = {bind_operator_call(binder, EXPR_CALL, call, left, right),
                           expr_constant(builder, left->type, value_null()), left};
    struct expr model = {.kind = EXPR_CASE,
                         .type = left->type,
                         .typmod = is_row ? left->typmod : modifier_below_domains(&builder->txn->names, left->typmod),
                         .location = syntax->location};
    if (args[0] != NULL && type_is_collatable(left->type) && bind_derives_all_collations(binder))
        model.collation = expr_common_collation((struct expr *[]){left, right}, 2, &model.collation_explicit);
    return bind_shared_body(binder, shared, expr_make(builder, &model, args, 3));
}

static struct expr *between(struct binder *binder, struct operand value, struct operand low, struct operand high,
                            bool negated, int location)
{
    struct expr *first = compare_operands(binder, negated ? "<" : ">=", value, low, location);
    return expr_both(binder->builder, negated ? EXPR_OR : EXPR_AND, first,
                     compare_operands(binder, negated ? ">" : "<=", value, high, location));
}

__attribute__((noinline)) static struct expr *bind_between(struct binder *binder, const PgQuery__AExpr *syntax)
{
    bool symmetric = syntax->kind == PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN_SYM ||
                     syntax->kind == PG_QUERY__A__EXPR__KIND__AEXPR_NOT_BETWEEN_SYM;
    bool negated = syntax->kind == PG_QUERY__A__EXPR__KIND__AEXPR_NOT_BETWEEN ||
                   syntax->kind == PG_QUERY__A__EXPR__KIND__AEXPR_NOT_BETWEEN_SYM;
    struct operand value, first, second;
    struct expr_list shared = {0};
    if (!bind_operand(binder, syntax->lexpr, &value) || !bind_operand(binder, syntax->rexpr->list->items[0], &first) ||
        !bind_operand(binder, syntax->rexpr->list->items[1], &second))
        return NULL;
    share_operand(binder, &shared, &value);
    if (symmetric || value.is_row) {
        share_operand(binder, &shared, &first);
        share_operand(binder, &shared, &second);
    }
    struct expr *test = between(binder, value, first, second, negated, syntax->location);
    if (symmetric)
        test = expr_both(binder->builder, negated ? EXPR_AND : EXPR_OR, test,
                         between(binder, value, second, first, negated, syntax->location));
    return bind_shared_body(binder, shared, test);
}

/* `list` is the note of an IN list, or NULL. It gets the array's type before a collation replaces the array by its keys. */
static struct expr *compare_with_array(struct binder *binder, const char *name, enum expr_kind kind, struct expr *left,
                                       struct expr *array, struct note *list, int location)
{
    if (left == NULL || array == NULL || binder->builder->failed) return NULL;
    uint32_t element = array->type == TYPE_UNKNOWN ? TYPE_UNKNOWN : type_element(array->type);
    if (element == TYPE_NONE)
        return bind_fail(binder, location, "42809", "op ANY/ALL (array) requires array on right side");
    struct resolved_call call;
    if (!bind_resolve_operator(binder, name, (uint32_t[]){left->type, element}, (struct expr *[]){left, array}, &call))
        return bind_failed_at(binder, location);
    if (call.result_type != TYPE_BOOL)
        return bind_fail(binder, location, "42809", "op ANY/ALL (array) requires operator to yield boolean");
    if (call.argument_types[1] != element) {
        uint32_t type = type_array_of(call.argument_types[1]);
        if (type == TYPE_NONE)
            return bind_fail(binder, location, "42704", "could not find array type for data type %s",
                             bind_type_name(binder, call.argument_types[1]));
        array = bind_coerce(binder, array, type, -1, CAST_IMPLICIT);
    }
    if (array != NULL) note_add_coercion(binder, list, (struct coercion){array->type});
    left = bind_coerce(binder, left, call.argument_types[0], -1, CAST_IMPLICIT);
    return bind_operator_call(binder, kind, call, left, array);
}

/* The type of an array that can hold the values of an IN list, or TYPE_NONE. */
static uint32_t list_type(struct binder *binder, const struct expr *left, struct expr_list values)
{
    uint32_t *types = ARENA_ARRAY(binder->arena, uint32_t, values.count + 1), type;
    types[0] = left->type;
    for (size_t i = 0; i < values.count; i++) types[i + 1] = values.items[i]->type;
    take_lsns_for_text(types, values.count + 1, values.items, values.count);
    struct sql_error ignored;
    struct sql_context context = binder->builder->context;
    context.error = &ignored;
    if (values.count < 2 || !common_type(&context, "IN", types, values.count + 1, &type) || type_is_row(type) ||
        type_is_array(type))
        return TYPE_NONE;
    for (size_t i = 0; i <= values.count; i++)
        if (types[i] != TYPE_UNKNOWN && types[i] != type && !cast_allowed(types[i], type, CAST_IMPLICIT))
            return TYPE_NONE;
    return type_array_of(type);
}

/* The values that name no column become one array; each of the others is compared by itself. */
__attribute__((noinline)) static struct expr *bind_in(struct binder *binder, const char *name,
                                                      const PgQuery__AExpr *syntax)
{
    struct builder *builder = binder->builder;
    const PgQuery__List *list = syntax->rexpr->list;
    bool negated = strcmp(name, "<>") == 0;
    struct operand left, *items = ARENA_ARRAY(binder->arena, struct operand, list->n_items);
    struct expr_list shared = {0}, fixed = {0}, parts = {0};
    if (!bind_operand(binder, syntax->lexpr, &left)) return NULL;
    for (size_t i = 0; i < list->n_items; i++) {
        if (!bind_operand(binder, list->items[i], &items[i])) return NULL;
        if (!items[i].is_row && items[i].fields.items[0].value->columns.count == 0)
            expr_list_add(builder, &fixed, items[i].fields.items[0].value);
    }
    uint32_t type = left.is_row ? TYPE_NONE : list_type(binder, left.fields.items[0].value, fixed);
    if (list->n_items > (type != TYPE_NONE ? fixed.count : 1)) share_operand(binder, &shared, &left);
    struct note *note = bind_note(binder, syntax);
    if (note != NULL) *note = (struct note){type};
    if (type != TYPE_NONE) {
        for (size_t i = 0; i < fixed.count; i++)
            fixed.items[i] = bind_coerce(binder, fixed.items[i], type_element(type), -1, CAST_IMPLICIT);
        struct expr *array = expr_node(builder, EXPR_ARRAY, type, fixed.items, fixed.count);
        struct expr *any = compare_with_array(binder, name, negated ? EXPR_ALL : EXPR_ANY, left.fields.items[0].value,
                                              array, note, syntax->location);
        if (any == NULL) return NULL;
        expr_list_add(builder, &parts, any);
    }
    for (size_t i = 0; i < list->n_items && builder_step(builder); i++) {
        if (type != TYPE_NONE && !items[i].is_row && items[i].fields.items[0].value->columns.count == 0) continue;
        struct expr *equal = compare_operands(binder, left.is_row ? "=" : name, left, items[i], syntax->location);
        expr_list_add(builder, &parts, left.is_row && negated ? expr_test(builder, EXPR_NOT, equal) : equal);
    }
    return builder->failed
               ? NULL
               : bind_shared_body(binder, shared, expr_combine(builder, negated ? EXPR_AND : EXPR_OR, parts));
}

static struct expr *bind_any_form(struct binder *binder, const PgQuery__AExpr *syntax)
{
    const char *name = bind_operator_name(binder, syntax->name, syntax->n_name, syntax->location);
    if (name == NULL) return NULL;
    switch (syntax->kind) {
    case PG_QUERY__A__EXPR__KIND__AEXPR_DISTINCT: return bind_distinct(binder, syntax);
    case PG_QUERY__A__EXPR__KIND__AEXPR_NOT_DISTINCT:
        return expr_test(binder->builder, EXPR_NOT, bind_distinct(binder, syntax));
    case PG_QUERY__A__EXPR__KIND__AEXPR_NULLIF: return bind_nullif(binder, syntax);
    case PG_QUERY__A__EXPR__KIND__AEXPR_IN: return bind_in(binder, name, syntax);
    case PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN:
    case PG_QUERY__A__EXPR__KIND__AEXPR_NOT_BETWEEN:
    case PG_QUERY__A__EXPR__KIND__AEXPR_BETWEEN_SYM:
    case PG_QUERY__A__EXPR__KIND__AEXPR_NOT_BETWEEN_SYM: return bind_between(binder, syntax);
    default: break;
    }
    if (!NODE_IS(syntax->lexpr, ROW_EXPR)) bind_note_written_operator(binder, name);
    if (syntax->lexpr == NULL) return bind_prefix(binder, name, bind_expr(binder, syntax->rexpr), syntax->location);
    if (syntax->kind == PG_QUERY__A__EXPR__KIND__AEXPR_OP && NODE_IS(syntax->lexpr, ROW_EXPR))
        return bind_row_operator(binder, name, syntax);
    struct expr *left;
    if (bind_xmin_comparison(binder, name, syntax, &left)) return left;
    left = bind_expr(binder, syntax->lexpr);
    struct expr *right = bind_expr(binder, syntax->rexpr);
    if (syntax->kind == PG_QUERY__A__EXPR__KIND__AEXPR_OP_ANY)
        return compare_with_array(binder, name, EXPR_ANY, left, right, NULL, syntax->location);
    if (syntax->kind == PG_QUERY__A__EXPR__KIND__AEXPR_OP_ALL)
        return compare_with_array(binder, name, EXPR_ALL, left, right, NULL, syntax->location);
    return bind_operator(binder, name, left, right, syntax->location);
}

struct expr *bind_operator_expr(struct binder *binder, const PgQuery__AExpr *syntax)
{
    if (binder->notes == NULL) return bind_any_form(binder, syntax);
    return bind_extension_operator(binder, syntax, bind_any_form(binder, syntax));
}
