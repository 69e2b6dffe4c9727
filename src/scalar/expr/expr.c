/* expr.c - making, comparing and rewriting expressions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/expr/expr.h"

#define SIZE_COUNTED_MAX   1000000u
#define COLLATION_OF_NAMES 950u /* "C" */

void expr_list_add(struct builder *builder, struct expr_list *list, struct expr *expr)
{
    if (list->count >= list->capacity) {
        list->capacity = MAX(4, list->count * 2);
        struct expr **grown = arena_alloc(builder->arena, list->capacity * sizeof *grown);
        if (list->count != 0) memcpy(grown, list->items, list->count * sizeof *grown);
        list->items = grown;
    }
    list->items[list->count++] = expr;
}

void expr_list_add_all(struct builder *builder, struct expr_list *list, struct expr_list more)
{
    for (size_t i = 0; i < more.count; i++) expr_list_add(builder, list, more.items[i]);
}

static unsigned own_flags(const struct expr *expr)
{
    if (expr->function != NULL) {
        unsigned flags = expr->function->flags;
        if (flags & FUNCTION_VOLATILE) return EXPR_VOLATILE;
        /* A routine needs a transaction, which the planner may not have, so it is never folded. */
        if ((flags & (FUNCTION_ROUTINE | FUNCTION_STABLE)) == FUNCTION_ROUTINE) return EXPR_LATE;
        return flags & (FUNCTION_STABLE | FUNCTION_SESSION) ? EXPR_STABLE : 0;
    }
    switch (expr->kind) {
    case EXPR_PARAMETER: return EXPR_LATE;
    case EXPR_INPUT: return EXPR_HAS_INPUT;
    case EXPR_LOCAL: return EXPR_HAS_LOCAL;
    case EXPR_CAST:
        ASSERT(expr->args != NULL);
        if (expr->args[0]->kind == EXPR_CONSTANT && expr->args[0]->type == TYPE_UNKNOWN) return EXPR_LATE;
        /* A domain's constraints may change while the expression is kept. */
        return (modifier_is_domain(expr->typmod) ? EXPR_LATE : 0) |
               (cast_is_immutable(expr->args[0]->type, expr->type) ? 0 : EXPR_STABLE);
    case EXPR_SUBQUERY: /* one without outer columns runs only once, whatever it calls */
        return EXPR_HAS_SUBQUERY |
               (expr->subquery->is_volatile && expr->subquery->outer.count != 0 ? EXPR_VOLATILE : 0);
    default: return 0;
    }
}

static struct column_set columns_of_arguments(struct builder *builder, const struct expr *expr)
{
    if (expr->arg_count <= 4) {
        struct column_set columns = {0};
        for (size_t i = 0; i < expr->arg_count; i++)
            columns = column_set_union(builder->arena, columns, expr->args[i]->columns);
        return columns;
    }
    struct column_list all = {0};
    for (size_t i = 0; i < expr->arg_count; i++)
        column_list_add_all(builder->arena, &all, expr->args[i]->columns.ids, expr->args[i]->columns.count);
    return column_set_of(builder->arena, all);
}

static bool is_cast_column(const struct expr *expr)
{
    while (expr->kind == EXPR_CAST) expr = expr->args[0];
    return expr->kind == EXPR_COLUMN;
}

uint32_t expr_common_collation(struct expr *const *args, size_t count, bool *out_explicit)
{
    uint32_t collation = 0;
    bool is_explicit = false, has_other = false, has_undecided = false;
    for (size_t i = 0; i < count; i++) {
        /* A column whose inputs disagree, as after UNION ALL, has no collation. That of any other operand applies. */
        if (args[i]->collation == COLLATION_UNDECIDED && is_cast_column(args[i])) {
            has_undecided = true;
            continue;
        }
        has_other |= type_is_collatable(args[i]->type);
        if (args[i]->collation == 0 || collation_is_of_fields(args[i]->collation) ||
            (is_explicit && !args[i]->collation_explicit))
            continue;
        if (collation == 0 || args[i]->collation_explicit != is_explicit) collation = args[i]->collation;
        else if (args[i]->collation != collation) collation = is_explicit ? COLLATION_MISMATCH : COLLATION_UNDECIDED;
        is_explicit = args[i]->collation_explicit;
    }
    if (out_explicit != NULL) *out_explicit = is_explicit;
    return has_undecided && !has_other ? COLLATION_UNDECIDED : collation;
}

static bool holds_records(uint32_t type) { return type == TYPE_RECORD || type == TYPE_RECORD_ARRAY; }

uint32_t expr_result_collation(uint32_t type, struct expr *const *args, size_t count)
{
    if (!holds_records(type)) return type_is_collatable(type) ? expr_common_collation(args, count, NULL) : 0;
    for (size_t i = 0; i < count; i++) {
        if (collation_is_of_fields(args[i]->collation)) return args[i]->collation;
        if (args[i]->type >= TYPE_FIRST_ROW) return type_of_rows(type_object(args[i]->type));
    }
    return 0;
}

/* Whether the records that it gives are those of its arguments. */
static bool passes_records_on(const struct expr *expr)
{
    return expr->kind != EXPR_ROW && expr->kind != EXPR_FIELD &&
           (expr->function == NULL || expr->function->columns == NULL);
}

struct expr *expr_make(struct builder *builder, const struct expr *model, struct expr *const *args, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (args[i] == NULL) return NULL;
    struct expr *expr = arena_copy(builder->arena, model, sizeof *model);
    expr->args = count != 0 ? arena_copy(builder->arena, args, count * sizeof *args) : NULL;
    expr->arg_count = count;
    expr->flags = own_flags(expr);
    expr->size = 1;
    for (size_t i = 0; i < count; i++) {
        bool is_body = expr->kind == EXPR_LET && i == count - 1;
        expr->flags |= args[i]->flags & (is_body ? ~(unsigned)EXPR_HAS_LOCAL : ~0u);
        expr->size = MIN(expr->size + args[i]->size, SIZE_COUNTED_MAX);
    }
    if (expr->collation == 0 && expr->kind != EXPR_SUBQUERY) {
        size_t skipped = expr->kind == EXPR_LET ? count - 1 : 0;
        bool is_explicit = false;
        uint32_t collation = count != 0 ? expr_common_collation(args + skipped, count - skipped, &is_explicit) : 0;
        if (collation != 0 && type_is_collatable(expr->type)) {
            expr->collation = collation;
            expr->collation_explicit = is_explicit;
        } else if (expr->type == TYPE_NAME) {
            expr->collation = COLLATION_OF_NAMES;
        } else if (count != 0 && holds_records(expr->type) && passes_records_on(expr)) {
            expr->collation = expr_result_collation(expr->type, args + skipped, count - skipped);
        }
    }
    if (expr->kind == EXPR_COLUMN) expr->columns = (struct column_set){&expr->number, 1};
    else expr->columns = columns_of_arguments(builder, expr);
    return expr;
}

struct expr *expr_node(struct builder *builder, enum expr_kind kind, uint32_t type, struct expr *const *args,
                       size_t count)
{
    int location = count != 0 && args[0] != NULL ? args[0]->location : -1;
    return expr_make(builder, &(struct expr){.kind = kind, .type = type, .typmod = -1, .location = location}, args,
                     count);
}

struct expr *expr_constant(struct builder *builder, uint32_t type, struct value value)
{
    struct expr model = {.kind = EXPR_CONSTANT, .type = type, .typmod = -1, .location = -1, .value = value};
    return expr_make(builder, &model, NULL, 0);
}

struct expr *expr_column(struct builder *builder, int id)
{
    const struct column_info *info = &builder->columns[id];
    struct expr model = {.kind = EXPR_COLUMN,
                         .type = info->type,
                         .typmod = info->typmod,
                         .location = -1,
                         .number = id,
                         .shape = info->shape,
                         .collation = info->collation};
    return expr_make(builder, &model, NULL, 0);
}

struct expr *expr_test(struct builder *builder, enum expr_kind kind, struct expr *arg)
{
    return expr_node(builder, kind, TYPE_BOOL, &arg, 1);
}

struct expr *expr_both(struct builder *builder, enum expr_kind kind, struct expr *a, struct expr *b)
{
    return expr_node(builder, kind, TYPE_BOOL, (struct expr *[]){a, b}, 2);
}

struct expr *expr_combine(struct builder *builder, enum expr_kind kind, struct expr_list list)
{
    if (list.count == 0) return expr_constant(builder, TYPE_BOOL, value_bool(kind == EXPR_AND));
    return list.count == 1 ? list.items[0] : expr_node(builder, kind, TYPE_BOOL, list.items, list.count);
}

struct expr *expr_call(struct builder *builder, enum expr_kind kind, const struct resolved_call *call,
                       struct expr *const *args, size_t count)
{
    struct expr model = {.kind = kind,
                         .type = call->result_type,
                         .typmod = -1,
                         .function = call->function,
                         .argument_types = call->argument_types};
    model.location = count != 0 && args[0] != NULL ? args[0]->location : -1;
    return expr_make(builder, &model, args, count);
}

struct expr *expr_compare(struct builder *builder, enum comparison comparison, struct expr *a, struct expr *b)
{
    static const char *const names[] = {[COMPARE_EQ] = "=",  [COMPARE_NE] = "<>", [COMPARE_LT] = "<",
                                        [COMPARE_LE] = "<=", [COMPARE_GT] = ">",  [COMPARE_GE] = ">="};
    struct sql_error ignored;
    struct sql_context context = builder->context;
    context.error = &ignored;
    struct resolved_call call;
    if (!operator_resolve(&context, names[comparison], a->type, b->type, &call)) return NULL;
    if (call.function->comparison != comparison) return NULL;
    struct expr *args[] = {a, b};
    for (size_t i = 0; i < 2; i++) {
        uint32_t from = args[i]->type, to = call.argument_types[i];
        if (from != to && (!cast_is_free(from, to) || type_representation(from) != type_representation(to)))
            return NULL;
    }
    return expr_call(builder, EXPR_CALL, &call, args, 2);
}

static bool same_value(struct value a, struct value b)
{
    if (a.null || b.null) return a.null == b.null;
    if (a.n != 0 || b.n != 0) return bytes_equal(value_view(a), value_view(b));
    return a.i == b.i && a.scale == b.scale;
}

static bool same_subquery(const struct subquery *a, const struct subquery *b)
{
    if (a == b) return true;
    if (a->text == NULL || b->text == NULL || a->kind != b->kind || a->operand_count != b->operand_count) return false;
    for (size_t i = 0; i < a->operand_count; i++)
        if (a->operators[i].function != b->operators[i].function) return false;
    return strcmp(a->text, b->text) == 0;
}

bool expr_equal(struct builder *builder, const struct expr *a, const struct expr *b)
{
    if (a == b) return true;
    if (a->kind != b->kind || a->type != b->type || a->size != b->size || a->arg_count != b->arg_count ||
        !function_same(a->function, b->function))
        return false;
    if (a->kind == EXPR_CAST ? a->typmod != b->typmod || (a->typmod != -1 && a->number != b->number)
                             : a->number != b->number)
        return false;
    if (a->kind == EXPR_CONSTANT) {
        bool both_empty = type_representation(a->type) == REPR_BYTES && !a->value.null && !b->value.null &&
                          a->value.n == 0 && b->value.n == 0;
        return both_empty || same_value(a->value, b->value);
    }
    if (a->kind == EXPR_SUBQUERY && !same_subquery(a->subquery, b->subquery)) return false;
    if (a->arg_count != 0 && !builder_step(builder)) return false;
    for (size_t i = 0; i < a->arg_count; i++)
        if (!expr_equal(builder, a->args[i], b->args[i])) return false;
    return true;
}

bool expr_list_has(struct builder *builder, struct expr_list list, const struct expr *expr)
{
    for (size_t i = 0; i < list.count; i++)
        if (expr_equal(builder, list.items[i], expr)) return true;
    return false;
}

void expr_split(struct builder *builder, enum expr_kind kind, struct expr *expr, struct expr_list *out)
{
    if (expr == NULL) return;
    if (expr->kind == EXPR_CONSTANT && !expr->value.null && (expr->value.i != 0) == (kind == EXPR_AND)) return;
    if (expr->kind != kind || !builder_step(builder)) {
        expr_list_add(builder, out, expr);
        return;
    }
    for (size_t i = 0; i < expr->arg_count; i++) expr_split(builder, kind, expr->args[i], out);
}

struct expr *expr_rewrite(struct builder *builder, struct expr *expr, expr_replace_fn replace, void *context)
{
    if (!builder_step(builder)) return expr;
    struct expr *replacement = replace(context, expr);
    if (replacement != NULL) return replacement;
    struct expr **args = NULL;
    for (size_t i = 0; i < expr->arg_count; i++) {
        struct expr *arg = expr_rewrite(builder, expr->args[i], replace, context);
        if (arg == expr->args[i]) continue;
        if (args == NULL) args = arena_copy(builder->arena, expr->args, expr->arg_count * sizeof *args);
        args[i] = arg;
    }
    return args == NULL ? expr : expr_make(builder, expr, args, expr->arg_count);
}

struct expr *expr_strip_casts(struct expr *expr)
{
    while (expr->kind == EXPR_CAST && expr->typmod == -1 && cast_is_free(expr->args[0]->type, expr->type) &&
           type_representation(expr->args[0]->type) == type_representation(expr->type))
        expr = expr->args[0];
    return expr;
}
