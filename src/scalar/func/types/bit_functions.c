/* bit_functions.c - the operators and functions of bit strings, whose values are the text of their bits.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/type_functions.h"

bool bits_combine(struct sql_context *context, enum fold operation, struct value a, struct value b, struct value *out)
{
    if (a.n != b.n)
        return sql_fail(context->error, "22026", "cannot %s bit strings of different sizes",
                        operation == FOLD_AND  ? "AND"
                        : operation == FOLD_OR ? "OR"
                                               : "XOR");
    uint8_t *bits = arena_alloc(context->arena, a.n + 1);
    for (size_t i = 0; i < a.n; i++)
        bits[i] = '0' | (operation == FOLD_AND  ? a.p[i] & b.p[i]
                         : operation == FOLD_OR ? a.p[i] | b.p[i]
                                                : a.p[i] ^ b.p[i]);
    return give(out, value_bytes(bytes_of(bits, a.n)));
}

static bool combine(struct call *call, const struct value *args, struct value *out)
{
    return bits_combine(call->context, (enum fold)call->function->variant, args[0], args[1], out);
}

static bool invert(struct call *call, const struct value *args, struct value *out)
{
    uint8_t *bits = arena_alloc(call->context->arena, args[0].n + 1);
    for (size_t i = 0; i < args[0].n; i++) bits[i] = args[0].p[i] ^ 1;
    return give(out, value_bytes(bytes_of(bits, args[0].n)));
}

/* The variant is 1 to the left, and -1 to the right. */
static bool shift(struct call *call, const struct value *args, struct value *out)
{
    uint8_t *bits = arena_alloc(call->context->arena, args[0].n + 1);
    for (int64_t i = 0, from = args[1].i * call->function->variant; i < args[0].n; i++, from++)
        bits[i] = from >= 0 && from < args[0].n ? args[0].p[from] : '0';
    return give(out, value_bytes(bytes_of(bits, args[0].n)));
}

/* The variant is the number of bits in a unit. */
static bool length(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(((int64_t)args[0].n + call->function->variant - 1) / call->function->variant));
}

static bool count_ones(struct call *call, const struct value *args, struct value *out)
{
    *out = value_int(0);
    for (size_t i = 0; i < args[0].n; i++) out->i += args[0].p[i] & 1;
    return true;
}

static bool one_bit(struct call *call, const struct value *args, struct value *out)
{
    if (args[1].i < 0 || args[1].i >= args[0].n)
        return sql_fail(call->context->error, "2202E", "bit index %d out of valid range (0..%d)", (int)args[1].i,
                        (int)args[0].n - 1);
    if (call->argument_count == 2) return give(out, value_int(args[0].p[args[1].i] & 1));
    if (args[2].i != 0 && args[2].i != 1) return sql_fail(call->context->error, "22023", "new bit must be 0 or 1");
    uint8_t *bits = arena_copy(call->context->arena, args[0].p, args[0].n);
    bits[args[1].i] = (uint8_t)('0' + args[2].i);
    return give(out, value_bytes(bytes_of(bits, args[0].n)));
}

static bool as_text(struct call *call, const struct value *args, struct value *out)
{
    struct call inner = call_on_text(call, call->function->name, call->argument_count);
    return function_call(&inner, args, out);
}

static bool position(struct call *call, const struct value *args, struct value *out)
{
    return args[0].n == 0 ? give(out, value_int(0)) : as_text(call, args, out);
}

const struct function bit_functions[] = {
    ORDERING_OPERATORS(TYPE_BIT),
    ORDERING_OPERATORS(TYPE_VARBIT),
    SQL_OPERATOR("&", combine, TYPE_BIT, (TYPE_BIT, TYPE_BIT), .variant = FOLD_AND),
    SQL_OPERATOR("|", combine, TYPE_BIT, (TYPE_BIT, TYPE_BIT), .variant = FOLD_OR),
    SQL_OPERATOR("#", combine, TYPE_BIT, (TYPE_BIT, TYPE_BIT), .variant = FOLD_XOR),
    SQL_OPERATOR("~", invert, TYPE_BIT, (TYPE_BIT)),
    SQL_OPERATOR("<<", shift, TYPE_BIT, (TYPE_BIT, TYPE_INT4), .variant = 1),
    SQL_OPERATOR(">>", shift, TYPE_BIT, (TYPE_BIT, TYPE_INT4), .variant = -1),
    SQL_OPERATOR("||", as_text, TYPE_VARBIT, (TYPE_VARBIT, TYPE_VARBIT)),
    SQL_FUNCTION("length", length, TYPE_INT4, (TYPE_BIT), .variant = 1),
    SQL_FUNCTION("bit_length", length, TYPE_INT4, (TYPE_BIT), .variant = 1),
    SQL_FUNCTION("octet_length", length, TYPE_INT4, (TYPE_BIT), .variant = 8),
    SQL_FUNCTION("bit_count", count_ones, TYPE_INT8, (TYPE_BIT)),
    SQL_FUNCTION("get_bit", one_bit, TYPE_INT4, (TYPE_BIT, TYPE_INT4)),
    SQL_FUNCTION("set_bit", one_bit, TYPE_BIT, (TYPE_BIT, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("position", position, TYPE_INT4, (TYPE_BIT, TYPE_BIT)),
    SQL_FUNCTION("substring", as_text, TYPE_BIT, (TYPE_BIT, TYPE_INT4)),
    SQL_FUNCTION("substring", as_text, TYPE_BIT, (TYPE_BIT, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("overlay", as_text, TYPE_BIT, (TYPE_BIT, TYPE_BIT, TYPE_INT4)),
    SQL_FUNCTION("overlay", as_text, TYPE_BIT, (TYPE_BIT, TYPE_BIT, TYPE_INT4, TYPE_INT4)),
    SQL_AGGREGATE("bit_and", folding, TYPE_BIT, (TYPE_BIT), .variant = FOLD_AND),
    SQL_AGGREGATE("bit_or", folding, TYPE_BIT, (TYPE_BIT), .variant = FOLD_OR),
    SQL_AGGREGATE("bit_xor", folding, TYPE_BIT, (TYPE_BIT), .variant = FOLD_XOR),
    {0},
};
