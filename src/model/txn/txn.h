/* txn.h - the transaction model: snapshot reads, validation and two-phase commit, on the rows of the key-value model.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    applies the ops of txn_op.h, and keeps key-value ops away from keys that a prepared transaction has claimed.
 * Errors:     ST_LOCKED from op_run means that an intent is in the way, or that a snapshot's time has not come yet. Nothing
 *             was written, and the op should be run again later.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_H
#define CAIRN_MODEL_TXN_H

#include "model/txn/txn_op.h"

extern const struct op_model txn_model;

/* For a key-value op, in a partition that has records: ST_LOCKED if an intent is in the way of the keys that it names. */
enum status txn_check_plain(const struct op *op, struct op_view *view);
/* Runs a key-value op in such a partition, unless an intent is in its way. */
enum status txn_run_plain(const struct op *op, struct op_view *view, struct buf *out);

/* The items of a PREPARE or COMMIT, whose header has been taken off `body`. `out_makes_record`: it may add one to the directory. */
struct bytes txn_items_of(uint16_t opcode, struct reader body, bool *out_makes_record);

/* ---- for those who fetch rows; the view is used as op_reads uses it ---- */

/* The attempt of a PREPARE or RESOLVE with TXN_FLAG_BULK; 0 for any other op. */
uint64_t txn_bulk_attempt(const struct op *op);
/* The items of a PREPARE or COMMIT, or those that a RESOLVE will write if `earlier` others of its attempt come first. The latter are
 * borrowed from the view, and `each` is told the rows that lead to them. Empty if one of those is not in memory. */
struct bytes txn_step_items(const struct op *op, struct op_view *view, uint32_t earlier, op_reads_each each, void *ctx);
/* Those of a large commit's step whose heads it would read now: a sorted PREPARE mostly reads none. The view needs `scan` and `counters`. */
struct bytes txn_step_items_read(const struct op *op, struct op_view *view, struct bytes items, struct buf *room);
void txn_name_heads(struct bytes items, const struct op_view *view, op_reads_each each, void *ctx);
static inline bool txn_item_reads_head(enum txn_item_kind kind)
{
    return !txn_item_is_range(kind) && kind != ITEM_LOCKED_KEY && kind != ITEM_JOURNAL;
}

#endif
