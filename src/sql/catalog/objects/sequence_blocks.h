/* sequence_blocks.h - the values of a sequence that a table with a home keeps in its region.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the sequence's counter stays in the database's table, and remains what makes values unique. The table that owns the
 *            sequence takes up to a million values from it at a time, and hands them out from a row of its own. A table by
 *            region has such a block in each region.
 * Threading: the calls block the session's fiber. The session is in no transaction. */
#ifndef CAIRN_SQL_CATALOG_OBJECTS_SEQUENCE_BLOCKS_H
#define CAIRN_SQL_CATALOG_OBJECTS_SEQUENCE_BLOCKS_H

#include "sql/catalog/txn/txn.h"

struct sequence_block {
    uint32_t table; /* the Cairn table that has it. 0: the sequence has no block, and its counter is used */
    uint32_t counter_table, storage_id;
    int64_t origin, increment;
    int64_t size; /* the sum of the increments of a new block */
};

/* Finds the block that this node uses, and guards the table that has it. */
bool sequence_block_find(struct sql_txn *txn, const struct relation *sequence, struct sequence_block *out,
                         struct sql_error *err);
/* As data_sequence on the counter. */
enum status sequence_block_take(struct data_session *data, const struct sequence_block *block, int64_t delta,
                                int64_t *out_sum, struct error *err);
/* Takes back what lies between the sums, unless others have taken values since. */
void sequence_block_give_back(struct data_session *data, const struct sequence_block *block, int64_t next_sum,
                              int64_t end_sum);
bool sequence_blocks_discard(struct sql_txn *txn, const struct relation *sequence, struct sql_error *err); /* setval */
/* Replaces the blocks in this node's region that are missing or nearly used up, so that no statement has to. */
void sequence_blocks_refill(struct sql_txn *txn);

#endif
