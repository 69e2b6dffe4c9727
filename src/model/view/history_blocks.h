/* history_blocks.h - the history of neighbouring heads that one commit has changed, many in a row.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the engine's cost is by the row, so a large commit packs the old values of its keys into *blocks*. Readers get them
 *             from history_scan as the history rows (store/rows/history.h) that they stand for. From cluster version 3.
 * Row:        that of an element's history at the block's last key, with the incarnation 0 and no name. So whatever drops, moves
 *             or checks history does the same with blocks.
 * Value:      1 u8, then for each history row, ascending and without its time: how many bytes it shares with the one before
 *             (varint), its other bytes (lp), its value (lp).
 * Stacks:     with TXN_FLAG_STACKS, a block whose keys lie among those of an earlier one takes that one's key in place of
 *             its own last key. The blocks of one key are a *stack*: neighbouring rows, which readers merge.
 * Invariants: 1. No other row of that space lies between a block's first key and the key of its row, so one seek finds the only
 *                stack that can have a key. The writer checks that. Later it holds because blocks are written only in tables whose values
 *                are all strings that are replaced whole, which leave no history of elements.
 *             2. A block lies in one partition: none is written across a split's mark, and the leader has one that was there
 *                before unpacked (replica/reshape/split.c).
 * Threading:  pure. */
#ifndef CAIRN_MODEL_HISTORY_BLOCKS_H
#define CAIRN_MODEL_HISTORY_BLOCKS_H

#include "model/op.h"

#define HISTORY_STACK_MAX 8u /* blocks */

struct block_writer {
    struct op_view *view;
    hlc_t superseded;
    bool packs;        /* otherwise it writes ordinary history rows */
    struct buf stacks; /* the earlier ones among its keys, ascending */
    size_t next_stack; /* the first that does not end before the last key */
    bool in_stack;     /* the open block has a key in that one */
    unsigned count;    /* of rows in `value` */
    struct buf mark;   /* the head row at which a split begins, until the writer has passed it */
    struct buf last, key, value;
};
/* For head rows from `first` to `last` of an ordered table. If more than `stacks_max` stacks lie there, it writes ordinary history.
 * Call block_writer_end whatever it returns. */
enum status block_writer_begin(struct block_writer *w, struct op_view *view, struct bytes first, struct bytes last,
                               hlc_t superseded, size_t stacks_max);
/* The rows must ascend, and their keys must be shorter than POINT_UNIT_MAX. */
void block_writer_add(struct block_writer *w, struct bytes head_row, struct bytes old_value);
void block_writer_end(struct block_writer *w);

/* As view->scan forward over history rows, with those in blocks. It may leave out rows that were superseded up to `after`. */
enum status history_scan(struct op_view *view, struct bytes lo, struct bytes hi, hlc_t after,
                         bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx);
/* The same, for a reader that needs only each key's first row after `after`. It may leave out all others. */
enum status history_scan_first_changes(struct op_view *view, struct bytes lo, struct bytes hi, hlc_t after,
                                       bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx);
/* Raises `start`, a head row below `hi`, so that at most two blocks have keys between the two. */
enum status history_blocks_narrow(struct op_view *view, struct buf *start, struct bytes hi);

/* Replaces a block that reaches across view->mark, if there is one, by ordinary history rows. */
enum status history_blocks_unpack_at_mark(struct op_view *view);
/* Given one of the first HISTORY_STACK_MAX rows of SPACE_ELEMENT_HISTORY at or above a point: whether it is a block that begins below the point. */
bool history_block_spans(struct bytes row, struct bytes value, const struct point *at);

#endif
