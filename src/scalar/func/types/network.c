/* network.c - the masks and the arithmetic of network addresses.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/func_internal.h"

static unsigned __int128 number_of(struct inet inet)
{
    unsigned __int128 number = 0;
    for (size_t i = 0; i < inet.size; i++) number = number << 8 | inet.address[i];
    return number;
}

static unsigned __int128 host_bits(struct inet inet)
{
    unsigned count = inet.size * 8u - inet.bits;
    return count == 128 ? ~(unsigned __int128)0 : ((unsigned __int128)1 << count) - 1;
}

static bool give_address(struct call *call, uint8_t size, unsigned bits, unsigned __int128 number, struct value *out)
{
    struct inet inet = {size, (uint8_t)bits};
    for (size_t i = size; i-- > 0; number >>= 8) inet.address[i] = (uint8_t)number;
    return give(out, inet_value(call->context->arena, inet));
}

enum { BROADCAST, NETMASK, HOSTMASK, COMPLEMENT };

static bool mask(struct call *call, const struct value *args, struct value *out)
{
    struct inet inet = inet_of(args[0]);
    switch (call->function->variant) {
    case BROADCAST: return give_address(call, inet.size, inet.bits, number_of(inet) | host_bits(inet), out);
    case NETMASK: return give_address(call, inet.size, inet.size * 8u, ~host_bits(inet), out);
    case HOSTMASK: return give_address(call, inet.size, inet.size * 8u, host_bits(inet), out);
    default: return give_address(call, inet.size, inet.bits, ~number_of(inet), out);
    }
}

static bool fail_range(struct call *call) { return sql_fail(call->context->error, "22003", "result is out of range"); }

static bool shift(struct call *call, const struct value *args, struct value *out)
{
    size_t at = call->argument_types[0] == TYPE_INT8;
    struct inet inet = inet_of(args[at]);
    __int128 distance = (__int128)args[1 - at].i * call->function->variant;
    unsigned __int128 from = number_of(inet), to = from + (unsigned __int128)distance;
    if ((distance < 0) != (to < from) || (inet.size == 4 && to > UINT32_MAX)) return fail_range(call);
    return give_address(call, inet.size, inet.bits, to, out);
}

/* The variant is the operator's sign, or 'm' for the smallest network that holds both. */
static bool combine(struct call *call, const struct value *args, struct value *out)
{
    struct inet a = inet_of(args[0]), b = inet_of(args[1]);
    unsigned __int128 x = number_of(a), y = number_of(b);
    int sign = call->function->variant;
    if (a.size != b.size)
        return sql_fail(call->context->error, "22023", "cannot combine addresses of different families");
    if (sign == '-') {
        if (x >= y ? x - y > INT64_MAX : y - x - 1 > INT64_MAX) return fail_range(call);
        return give(out, value_int((int64_t)(uint64_t)(x - y)));
    }
    if (sign != 'm')
        return give_address(call, a.size, a.bits > b.bits ? a.bits : b.bits, sign == '&' ? x & y : x | y, out);
    if (b.bits < a.bits) a.bits = b.bits;
    while (((x ^ y) & ~host_bits(a)) != 0) a.bits--;
    return give_address(call, a.size, a.bits, x & ~host_bits(a), out);
}

static bool same_family(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_bool(inet_of(args[0]).size == inet_of(args[1]).size));
}

/* A network is written without the bytes, or the last zeros, that lie beyond its prefix. */
static bool abbreviate(struct call *call, const struct value *args, struct value *out)
{
    struct inet inet = inet_of(args[0]);
    bool is_network = call->argument_types[0] == TYPE_CIDR;
    struct buf text = {0};
    if (is_network && inet.size == 4) {
        for (unsigned i = 0; i == 0 || i * 8 < inet.bits; i++)
            buf_printf(&text, "%s%u", i > 0 ? "." : "", inet.address[i]);
    } else {
        inet_format(inet, false, &text);
        size_t groups = 0;
        for (size_t i = 0; i < text.n; i++) groups += text.p[i] == ':';
        bool ends_short = text.n > 2 && memcmp(text.p + text.n - 2, "::", 2) == 0;
        if (is_network && ends_short && groups > 2 && groups - 1 == (inet.bits + 15u) / 16) text.n -= 2;
    }
    if (is_network || inet.bits != inet.size * 8) buf_printf(&text, "/%u", inet.bits);
    return value_from_buf(call->context, true, &text, out);
}

const struct function network_functions[] = {
    SQL_FUNCTION("broadcast", mask, TYPE_INET, (TYPE_INET), .variant = BROADCAST),
    SQL_FUNCTION("netmask", mask, TYPE_INET, (TYPE_INET), .variant = NETMASK),
    SQL_FUNCTION("hostmask", mask, TYPE_INET, (TYPE_INET), .variant = HOSTMASK),
    SQL_OPERATOR("~", mask, TYPE_INET, (TYPE_INET), .variant = COMPLEMENT),
    SQL_OPERATOR("+", shift, TYPE_INET, (TYPE_INET, TYPE_INT8), .variant = 1),
    SQL_OPERATOR("+", shift, TYPE_INET, (TYPE_INT8, TYPE_INET), .variant = 1),
    SQL_OPERATOR("-", shift, TYPE_INET, (TYPE_INET, TYPE_INT8), .variant = -1),
    SQL_OPERATOR("-", combine, TYPE_INT8, (TYPE_INET, TYPE_INET), .variant = '-'),
    SQL_OPERATOR("&", combine, TYPE_INET, (TYPE_INET, TYPE_INET), .variant = '&'),
    SQL_OPERATOR("|", combine, TYPE_INET, (TYPE_INET, TYPE_INET), .variant = '|'),
    SQL_FUNCTION("inet_merge", combine, TYPE_CIDR, (TYPE_INET, TYPE_INET), .variant = 'm'),
    SQL_FUNCTION("inet_same_family", same_family, TYPE_BOOL, (TYPE_INET, TYPE_INET)),
    SQL_FUNCTION("abbrev", abbreviate, TYPE_TEXT, (TYPE_INET)),
    SQL_FUNCTION("abbrev", abbreviate, TYPE_TEXT, (TYPE_CIDR)),
    {0},
};
