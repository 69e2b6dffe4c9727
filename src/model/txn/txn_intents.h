/* txn_intents.h - intents: the rows that an op or a prepared transaction reads, locks and writes, and which of them conflict.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_INTENTS_H
#define CAIRN_MODEL_TXN_INTENTS_H

#include "base/common_prefix.h"
#include "model/op.h"
#include "model/txn/lock_modes.h"

/* Two families, each weakest first. Two of the first four conflict if one writes and the other does more than INTENT_EXISTS, or if
 * one deletes. The others stand for confirmed locks until the transaction is decided. They conflict with locks and writes as the
 * locks themselves do, and never with reads. */
enum intent_mode {
    INTENT_EXISTS,
    INTENT_READ,
    INTENT_WRITE,
    INTENT_DELETE,
    INTENT_LOCK_KEY_SHARE,
    INTENT_LOCK_SHARE,
    INTENT_LOCK_UPDATE,
    INTENT_LOCK_EXCLUSIVE,
};
static inline enum intent_mode intent_of_lock(enum lock_mode mode)
{
    return (enum intent_mode)(INTENT_DELETE + lock_row_mode(mode));
}
static inline uint8_t intent_bit(enum intent_mode mode) { return (uint8_t)(1u << mode); }
bool intent_mode_conflicts(enum intent_mode a, enum intent_mode b);
bool intent_modes_conflict(enum intent_mode mode, uint8_t other_bits);

/* The head rows that an op or a record reads and writes. */
struct intent {
    enum intent_mode mode;
    struct bytes lo, hi; /* [lo, hi); with an empty hi, the row lo alone */
};
/* mode u8 | lo lp | hi lp */
void intent_put(struct intent intent, struct buf *out);
/* False at the end, and if it is malformed: then in->failed is set. */
static inline bool intent_get(struct reader *in, struct intent *out)
{
    if (reader_left(in) == 0) return false;
    out->mode = (enum intent_mode)reader_u8(in);
    out->lo = reader_lp(in);
    out->hi = reader_lp(in);
    return !in->failed;
}
static inline int intent_compare_rows(const struct intent *a, const struct intent *b)
{
    int order = bytes_compare(a->lo, b->lo);
    return order != 0 ? order : bytes_compare(a->hi, b->hi);
}
/* A total order, so that every replica sorts alike. */
static inline int intent_compare(const struct intent *a, const struct intent *b)
{
    int order = intent_compare_rows(a, b);
    return order != 0 ? order : (int)a->mode - (int)b->mode;
}
static inline bool intent_ends_after(const struct intent *intent, struct bytes row)
{
    return intent->hi.n != 0 ? bytes_compare(row, intent->hi) < 0 : bytes_compare(row, intent->lo) <= 0;
}
struct intents {
    struct buf encoded; /* intent_put, to the end */
    size_t count;
};
void intents_add(struct intents *set, struct intent intent);
void intents_add_key(struct intents *set, const struct op_view *view, struct bytes key, enum intent_mode mode);
/* The array points into `encoded`, and the caller frees it. */
struct intent *intents_decode_sorted(struct bytes encoded, size_t *out_count);
/* Sorts the set. It drops repeats, and the other intents on a row that is written: the write keeps out readers, writers and lockers. */
void intents_simplify(struct intents *set);
/* Appends encoded intents that cover all the given ones: at most count_max of each family. */
void intents_condense(struct bytes encoded, size_t count_max, struct buf *out);

#endif
