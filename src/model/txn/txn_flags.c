/* txn_flags.c - checks the rows of txn_flags.h while it is compiled.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Single bits are all different exactly if their sum equals their union. Both are computed here by expanding the rows. */
#include "model/txn/txn_flags.h"

#include "model/op_list.h"
#include "model/txn/txn_op.h"

/* What a row may name beside opcodes. TXN_OP_NONE pads its list. */
enum { TXN_OP_RECORD = OPCODE_TXN, TXN_OP_EVERY_OP = OPCODE_TXN + 0x100, TXN_OP_NONE };

/* clang-format off */

/* These take the op in question from `op`, which is a constant or a parameter. */
#define IS(name) ((int)op == TXN_OP_##name || ((int)TXN_OP_##name == TXN_OP_EVERY_OP && (int)op != TXN_OP_RECORD))
#define IS_AMONG_8(a, b, c, d, e, f, g, h, ...) (IS(a) || IS(b) || IS(c) || IS(d) || IS(e) || IS(f) || IS(g) || IS(h))
#define IS_AMONG(...)                IS_AMONG_8(__VA_ARGS__, NONE, NONE, NONE, NONE, NONE, NONE, NONE, NONE)
/* NOLINTBEGIN(bugprone-macro-parentheses): each is one term of a sum or a union */
#define PLUS_IF_READ(name, bit, ...) + ((uint64_t)IS_AMONG(__VA_ARGS__) << (bit))
#define OR_IF_READ(name, bit, ...)   | ((uint64_t)IS_AMONG(__VA_ARGS__) << (bit))

#define PLUS(name, ...) + (uint64_t)(name)
#define OR(name, ...)   | (uint64_t)(name)
#define PLUS_ONE(...)   + 1
/* NOLINTEND(bugprone-macro-parentheses) */
#define ALL_FLAGS(X)    TXN_FIRST_WORD_FLAGS(X) TXN_SECOND_WORD_FLAGS(X)

_Static_assert((0 TXN_FIRST_WORD_FLAGS(PLUS_ONE)) == 43 && (0 TXN_FIRST_WORD_FLAGS(OR)) == UINT32_MAX,
               "the first word is closed: a new flag belongs in the second");
_Static_assert(((0 TXN_SECOND_WORD_FLAGS(OR)) & UINT32_MAX) == 0, "the second word begins at bit 32");
_Static_assert((0 TXN_SECOND_WORD_FLAGS(PLUS)) == (0 TXN_SECOND_WORD_FLAGS(OR)),
               "a bit of the second word has one meaning");

#define NINTH(a, b, c, d, e, f, g, h, i, ...) TXN_OP_##i
#define CHECK_ROW(name, bit, ...) \
    _Static_assert((int)NINTH(__VA_ARGS__, NONE, NONE, NONE, NONE, NONE, NONE, NONE, NONE, NONE) == TXN_OP_NONE, \
                   #name " names more ops than IS_AMONG takes");
ALL_FLAGS(CHECK_ROW)

#define CHECK_OP(opcode, ...)                                                    \
    {                                                                            \
        enum { op = (opcode) };                                                  \
        _Static_assert((0 ALL_FLAGS(PLUS_IF_READ)) == (0 ALL_FLAGS(OR_IF_READ)), \
                       "two flags of " #opcode " share a bit");                  \
    }

/* Never called: each check needs a scope for its `op`. */
__attribute__((unused)) static void no_op_reads_a_bit_in_two_ways(void)
{
    TXN_OPS(CHECK_OP)
    CHECK_OP(TXN_OP_RECORD, none)
}

uint64_t txn_flags_of(uint16_t op) { return 0 ALL_FLAGS(OR_IF_READ); }

/* clang-format on */
