/* print.c - expressions as EXPLAIN shows them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/expr/expr.h"

void expr_print_column(struct builder *builder, int id, struct buf *out)
{
    const struct column_info *info = &builder->columns[id];
    if (info->table != NULL) {
        sql_quote_identifier(bytes_str(info->table), out);
        buf_put_u8(out, '.');
    }
    if (info->name != NULL) sql_quote_identifier(bytes_str(info->name), out);
    else buf_printf(out, "#%d", id);
}

static void print_range(struct builder *builder, const struct expr *expr, size_t from, size_t to, const char *separator,
                        struct buf *out)
{
    for (size_t i = from; i < to; i++) {
        if (i > from) buf_printf(out, "%s", separator);
        expr_print(builder, expr->args[i], out);
    }
}

static void print_list(struct builder *builder, const struct expr *expr, const char *before, const char *separator,
                       const char *after, struct buf *out)
{
    buf_printf(out, "%s", before);
    print_range(builder, expr, 0, expr->arg_count, separator, out);
    buf_printf(out, "%s", after);
}

static void print_constant(struct builder *builder, const struct expr *expr, struct buf *out)
{
    if (expr->value.null) buf_printf(out, "NULL");
    else if (expr->type == TYPE_BOOL) buf_printf(out, "%s", expr->value.i != 0 ? "true" : "false");
    else if (expr->type != TYPE_UNKNOWN && expr->type != TYPE_MONEY && type_category(expr->type) == 'N')
        buf_printf(out, "%s", value_describe(&builder->context, expr->type, expr->value));
    else sql_quote_literal(bytes_str(value_describe(&builder->context, expr->type, expr->value)), out);
}

static void print_call(struct builder *builder, const struct expr *expr, struct buf *out)
{
    const char *name = expr->function->name;
    struct arena *arena = builder->arena;
    if (expr->kind != EXPR_CALL) {
        const char *separator = arena_printf(arena, " %s %s (", name, expr->kind == EXPR_ANY ? "ANY" : "ALL");
        print_list(builder, expr, "(", separator, "))", out);
    } else if (expr->function->kind != FUNCTION_OPERATOR) {
        print_list(builder, expr, arena_printf(arena, "%s(", name), ", ", ")", out);
    } else if (expr->arg_count == 1) {
        print_list(builder, expr, arena_printf(arena, "(%s ", name), "", ")", out);
    } else {
        print_list(builder, expr, "(", arena_printf(arena, " %s ", name), ")", out);
    }
}

static void print_case(struct builder *builder, const struct expr *expr, struct buf *out)
{
    buf_printf(out, "CASE");
    for (size_t i = 0; i < expr->arg_count; i++) {
        buf_printf(out, " %s ", i == expr->arg_count - 1 ? "ELSE" : i % 2 == 0 ? "WHEN" : "THEN");
        expr_print(builder, expr->args[i], out);
    }
    buf_printf(out, " END");
}

static void print_subquery(struct builder *builder, const struct expr *expr, struct buf *out)
{
    static const char *const words[] = {[SUBQUERY_EXISTS] = "EXISTS ",
                                        [SUBQUERY_SCALAR] = "",
                                        [SUBQUERY_ARRAY] = "ARRAY ",
                                        [SUBQUERY_ANY] = "ANY ",
                                        [SUBQUERY_ALL] = "ALL "};
    const struct subquery *subquery = expr->subquery;
    buf_put_u8(out, '(');
    print_range(builder, expr, 0, subquery->operand_count, ", ", out);
    if (subquery->operand_count != 0) buf_printf(out, " %s ", subquery->operators[0].function->name);
    buf_printf(out, "%sSubPlan %zu)", words[subquery->kind], subquery->number + 1);
}

static void print_subscripts(struct builder *builder, const struct expr *expr, struct buf *out)
{
    size_t step = expr->kind == EXPR_SLICE ? 2 : 1;
    expr_print(builder, expr->args[0], out);
    for (size_t i = expr->kind == EXPR_ASSIGN ? 2 : 1; i < expr->arg_count; i += step) {
        buf_put_u8(out, '[');
        print_range(builder, expr, i, i + step, ":", out);
        buf_put_u8(out, ']');
    }
    if (expr->kind != EXPR_ASSIGN) return;
    buf_printf(out, " := ");
    expr_print(builder, expr->args[1], out);
}

void expr_print(struct builder *builder, const struct expr *expr, struct buf *out)
{
    if (!builder_step(builder)) return;
    switch (expr->kind) {
    case EXPR_CONSTANT: print_constant(builder, expr, out); break;
    case EXPR_PARAMETER: buf_printf(out, "$%d", expr->number + 1); break;
    case EXPR_COLUMN:
    case EXPR_INPUT: expr_print_column(builder, expr->number, out); break;
    case EXPR_LET: print_list(builder, expr, "LET(", "; ", ")", out); break;
    case EXPR_LOCAL: buf_printf(out, "@%d", expr->number + 1); break;
    case EXPR_CALL:
    case EXPR_ANY:
    case EXPR_ALL: print_call(builder, expr, out); break;
    case EXPR_CAST:
        expr_print(builder, expr->args[0], out);
        buf_printf(out, "::%s", type_format(&builder->context, expr->type, expr->typmod));
        break;
    case EXPR_AND: print_list(builder, expr, "(", " AND ", ")", out); break;
    case EXPR_OR: print_list(builder, expr, "(", " OR ", ")", out); break;
    case EXPR_NOT: print_list(builder, expr, "(NOT ", "", ")", out); break;
    case EXPR_IS_NULL: print_list(builder, expr, "(", "", " IS NULL)", out); break;
    case EXPR_IS_TRUE: print_list(builder, expr, "(", "", " IS TRUE)", out); break;
    case EXPR_DISTINCT: print_list(builder, expr, "(", " IS DISTINCT FROM ", ")", out); break;
    case EXPR_CASE: print_case(builder, expr, out); break;
    case EXPR_COALESCE: print_list(builder, expr, "COALESCE(", ", ", ")", out); break;
    case EXPR_EXTREME: print_list(builder, expr, expr->number > 0 ? "GREATEST(" : "LEAST(", ", ", ")", out); break;
    case EXPR_ARRAY: print_list(builder, expr, "ARRAY[", ", ", "]", out); break;
    case EXPR_ROW: print_list(builder, expr, "ROW(", ", ", ")", out); break;
    case EXPR_FIELD:
        print_list(builder, expr, "(", "", ")", out);
        buf_printf(out, ".f%d", expr->number + 1);
        break;
    case EXPR_SUBSCRIPT:
    case EXPR_SLICE:
    case EXPR_ASSIGN: print_subscripts(builder, expr, out); break;
    case EXPR_SUBQUERY: print_subquery(builder, expr, out); break;
    }
}
