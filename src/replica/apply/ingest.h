/* ingest.h - applies a large bulk run as a table file, past the row cache and the memtable.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    takes the heads that a TXN_OP_RUN writes to its stage, or else the pieces of its long values, and has the engine ingest
 *             them as one file.
 * Threading:  ingest_begin and ingest_finish run on a worker, while the replica applies nothing else. */
#ifndef CAIRN_REPLICA_INGEST_H
#define CAIRN_REPLICA_INGEST_H

#include "replica/apply/stage.h"

struct entry;
struct replica;

struct ingest {
    struct engine *engine; /* NULL: the entry is applied as any other */
    bool flushes_first, leads;
    struct engine_ingest *file;
    struct buf lo, hi; /* the rows that it has */
    size_t rows;
    uint8_t space;         /* of those rows */
    struct buf last_piece; /* that it has taken */
    enum status status;
    struct error err;
};

bool entry_only_op(const struct entry *e, struct op *out); /* false: it has none, or several */
uint64_t entry_run_bytes(const struct entry *e);           /* txn_run_bytes, if the entry is one run */
/* Decides whether the entry is applied in this way. */
bool ingest_suits(const struct replica *r, const struct entry *e);
bool ingest_must_wait(const struct replica *r); /* or the engine would come to refuse the writes of other replicas */
void ingest_init(struct ingest *g, const struct replica *r); /* after the row cache was written to the engine */
void ingest_deinit(struct ingest *g);

void ingest_begin(struct ingest *g, struct stage *stage);
/* `ran` is how the entry's op ended. Returns that, or the engine's error; with an error the engine has none of the rows. */
enum status ingest_finish(struct ingest *g, enum status ran);
/* The entry is about to count as applied. Returns whether a file was ingested. */
bool ingest_commit(const struct ingest *g, struct rows *rows);

#endif
