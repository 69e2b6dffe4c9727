/* txn_exact.h - the intents of a large transaction, key by key.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the partition's tree has no room for the intents of a large transaction, and widening them would hold up every key
 *             between its own for as long as its commit takes. So a piece that is prepared with TXN_FLAG_EXACT lists its intents in a
 *             row of its own, which goes when the piece is resolved. The record has only the span that all such lists lie in.
 *             A record with TXN_FLAG_MAPPED also has a *map*, by which a read finds the piece that has a key (txn_unwritten.h).
 * Rows:       all begin with the directory's row and the attempt (txn_directory.h). Numbers in keys are big-endian.
 *               0xffffffff u32 | the list's last head row   for each head row, ascending: how many bytes it shares with the one
 *                                                           before (varint), its other bytes (lp), a bit for each intent_mode (u8)
 *               the piece's number u32 | 0 u8               that last head row
 *               0xfffffffe u32 | that last head row         the map's entry of a piece with a list: see mapped_piece_get
 *               0xfffffffd u32 | the piece's number u32     the same for an *unlisted* piece, which may overlap any other
 * Invariant:  the lists of one record do not overlap, so one seek finds the only list that can have a row.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_EXACT_H
#define CAIRN_MODEL_TXN_EXACT_H

#include "model/txn/txn_directory.h"

/* Lists the intents of a piece on single rows, and widens record->span, whose bounds then lie in `space`. Writes nothing, and sets
 * *out_listed to false, if there are none, if they do not ascend, or if they overlap an earlier list. */
enum status txn_exact_add(struct op_view *view, struct txn_record *record, uint32_t piece, struct bytes intents,
                          struct buf *space, bool *out_listed);
/* Drops the list of a piece, if it has one, and its entry in the map. */
enum status txn_exact_drop(struct op_view *view, const struct txn_record *record, uint32_t piece);
/* Lets record->span begin with the first list that is left, so that nobody seeks over those that were dropped. */
enum status txn_exact_narrow(struct op_view *view, struct txn_record *record, struct buf *space);

/* ST_LOCKED if a listed intent with one of `modes` (bits) conflicts with one of `ours`: either single rows in order, or one range. */
enum status txn_exact_blocks(struct op_view *view, uint64_t attempt, uint8_t modes, const struct intent *ours,
                             size_t count);

/* ---- the map ---- */

struct mapped_piece {
    uint32_t number;
    uint64_t bytes;           /* it has at most so many */
    struct bytes first, last; /* its keys lie among these head rows */
};
/* number varint | bytes varint | first lp | last lp. False at the end, and if it is malformed: then in->failed is set. */
bool mapped_piece_get(struct reader *in, struct mapped_piece *out);

/* For the piece that the record gets next, with the intents that txn_exact_add was given. */
void txn_exact_map(struct op_view *view, const struct txn_record *record, size_t piece_bytes, struct bytes intents,
                   bool is_listed);
/* Appends the entry of the first listed piece that ends at or above lo, or in reverse of the last that begins below hi. It may append
 * none if that piece lies outside [lo, hi). */
enum status txn_exact_find_listed(struct op_view *view, const struct txn_record *record, struct bytes lo,
                                  struct bytes hi, bool reverse, struct buf *out);
enum status txn_exact_find_unlisted(struct op_view *view, const struct txn_record *record, struct buf *out); /* all */

#endif
