/* txn_bulk.h - bulk runs: sorted keys and values that one op adds to a partition, without locks, intents or history.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the encoding of a run, shared by the loader (data/bulk/bulk.h), its temporary files and the op TXN_OP_RUN.
 *             src/data/bulk/README.md explains when rows may be written in this way.
 * Threading:  pure.
 *
 * The op's body, after struct txn_header:
 *   not_after varint   the op is refused (VERDICT_ABORTED) if its timestamp is later
 *   bytes varint       of the rows before compression
 *   blocks, to the end
 * A block is a varint and an lp. If the varint is 0, the lp holds rows. Otherwise the lp is LZ4, and the varint is the size of the
 * rows in it. A row is a key (lp) and a value (lp). The keys of a run rise.
 *
 * The answer's number is the op's timestamp, which is the version of the rows. With VERDICT_EXISTS or VERDICT_MOVED, as for a
 * PREPARE, nothing was written. */
#ifndef CAIRN_MODEL_TXN_BULK_H
#define CAIRN_MODEL_TXN_BULK_H

#include "base/compression_trials.h"
#include "model/txn/txn_op.h"

/* Zero is an empty one. */
struct bulk_writer {
    struct buf blocks;
    struct buf open; /* the rows that are in no block yet */
    uint64_t rows, bytes;
    uint32_t long_values; /* a run may have up to TXN_PIECE_INCARNATIONS */
    struct compression_trials trials;
};
void bulk_writer_add(struct bulk_writer *w, struct bytes key, struct bytes value);
void bulk_writer_flush(struct bulk_writer *w); /* afterwards `blocks` has all rows */
void bulk_writer_deinit(struct bulk_writer *w);

struct bulk_reader {
    struct reader blocks, rows;
    struct buf text; /* of the present block */
    bool failed;
};
static inline struct bulk_reader bulk_reader_of(struct bytes blocks)
{
    return (struct bulk_reader){.blocks = reader_of(blocks)};
}
/* False at the end, and if the blocks are malformed: then r->failed is set. The row is borrowed until the next call. */
bool bulk_reader_next(struct bulk_reader *r, struct bytes *out_key, struct bytes *out_value);
void bulk_reader_deinit(struct bulk_reader *r);

/* What a TXN_OP_RUN says of the size of its rows; 0 for any other op. */
uint64_t txn_run_bytes(const struct op *op);

#endif
