/* mac_functions.c - the operators and functions of macaddr and macaddr8.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/type_functions.h"

enum operation { NOT, AND, OR, KEEP_MAKER, SET_LOCAL };
enum { MAKER_BYTES = 3, LOCAL_BIT = 0x02 };

static bool compute(struct call *call, const struct value *args, struct value *out)
{
    uint8_t *address = arena_copy(call->context->arena, args[0].p, args[0].n);
    for (size_t i = 0; i < args[0].n; i++) {
        switch ((enum operation)call->function->variant) {
        case NOT: address[i] ^= 0xff; break;
        case AND: address[i] &= args[1].p[i]; break;
        case OR: address[i] |= args[1].p[i]; break;
        case KEEP_MAKER: address[i] = i < MAKER_BYTES ? address[i] : 0; break;
        case SET_LOCAL: address[i] |= i == 0 ? LOCAL_BIT : 0; break;
        }
    }
    return give(out, value_bytes(bytes_of(address, args[0].n)));
}

#define OF_ADDRESSES(type)                                                              \
    ORDERING_OPERATORS(type), SQL_OPERATOR("~", compute, type, (type), .variant = NOT), \
        SQL_OPERATOR("&", compute, type, (type, type), .variant = AND),                 \
        SQL_OPERATOR("|", compute, type, (type, type), .variant = OR),                  \
        SQL_FUNCTION("trunc", compute, type, (type), .variant = KEEP_MAKER)

const struct function mac_functions[] = {
    OF_ADDRESSES(TYPE_MACADDR),
    OF_ADDRESSES(TYPE_MACADDR8),
    SQL_FUNCTION("macaddr8_set7bit", compute, TYPE_MACADDR8, (TYPE_MACADDR8), .variant = SET_LOCAL),
    {0},
};
