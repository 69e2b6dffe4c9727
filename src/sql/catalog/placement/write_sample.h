/* write_sample.h - what some of a shard's recent transactions have written, for group_advice.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Bounds:    SAMPLED_TRANSACTIONS for each database. Once they are there, one transaction in 32 replaces the oldest. One that writes
 *            hundreds of rows is left out.
 * Threading: one shard; nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_PLACEMENT_WRITE_SAMPLE_H
#define CAIRN_SQL_CATALOG_PLACEMENT_WRITE_SAMPLE_H

#include "sql/catalog/schema.h"

enum { SAMPLED_TRANSACTIONS = 96 };

/* Of one database. All zero is empty. */
struct write_sample {
    struct buf *transactions; /* SAMPLED_TRANSACTIONS of them, or NULL */
    uint64_t seen, kept;
};
void write_sample_deinit(struct write_sample *sample);
void write_sample_put(const struct write_sample *sample, struct buf *out); /* as group_advice reads it */

/* Of the transaction that is open. All zero before its first write or validated read. */
struct write_sampling {
    enum { SAMPLING_UNDECIDED, SAMPLING_ON, SAMPLING_OFF } state;
    unsigned rows;
    struct buf writes;
};
void write_sampling_note_row(struct sql_txn *txn, struct write_sampling *sampling, const struct relation *table,
                             const struct value *values);
void write_sampling_note_index(struct sql_txn *txn, struct write_sampling *sampling, const struct relation *table,
                               const struct index *index); /* whose entries have changed */
void write_sampling_note_validated_read(struct sql_txn *txn, struct write_sampling *sampling,
                                        const struct relation *table);
void write_sampling_end(struct sql_txn *txn, struct write_sampling *sampling, bool committed);

#endif
