/* txn_tuples.h - ops that know their values to be tuples (base/tuple.h), so that a read pays only for the fields that it names.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    docs/internals/data-model.md, "Wide rows", explains the design.
 * Writes:     with TXN_FLAG_TUPLES, a wide tuple is stored as a patched string whose base has only its long fields.
 * Reads:      with that flag, a set of fields (lp) stands right after the header. Other fields may come back as NULL. If the op has a
 *             txn_follow too, the set is for the rows that come along, and not for the entries. A LOCK has its set in the header.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_TUPLES_H
#define CAIRN_MODEL_TXN_TUPLES_H

#include "base/tuple.h"
#include "model/txn/txn_follow.h"
#include "model/txn/txn_op.h"

/* Whether the item's value is stored in two parts, which takes one of the piece's incarnations. */
static inline bool txn_item_is_split(const struct txn_item *item, uint64_t flags)
{
    return flags & TXN_FLAG_TUPLES && (item->kind == ITEM_PUT || item->kind == ITEM_INSERT) &&
           tuple_is_wide(item->value);
}

/* A row in the answer of a SCAN begins with this byte, unless it lacks fields. It then begins with an n such that its whole value has
 * less than 2^n bytes. */
enum { SCANNED_WHOLE = 1 };

/* What a READ or SCAN has between its header and its time. Both parts may be absent. */
struct txn_read_options {
    struct bytes fields; /* empty: all */
    struct txn_follow follow;
    bool follows;
};

static inline uint64_t txn_read_options_flags(const struct txn_read_options *options)
{
    return (options->fields.n != 0 ? TXN_FLAG_TUPLES : 0u) | (options->follows ? TXN_FLAG_FOLLOWS : 0u);
}

static inline void txn_read_options_put(const struct txn_read_options *options, struct buf *out)
{
    if (options->fields.n != 0) buf_put_lp(out, options->fields);
    if (options->follows) txn_follow_put(&options->follow, out);
}

/* Other ops have none. */
static inline struct txn_read_options txn_read_options_get(uint16_t opcode, uint64_t flags, struct reader *in)
{
    struct txn_read_options options = {0};
    if (opcode != TXN_OP_READ && opcode != TXN_OP_SCAN) return options;
    if (flags & TXN_FLAG_TUPLES) options.fields = reader_lp(in);
    options.follows = (flags & TXN_FLAG_FOLLOWS) != 0;
    if (options.follows) options.follow = txn_follow_get(in);
    return options;
}

#endif
