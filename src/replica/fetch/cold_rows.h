/* cold_rows.h - names the rows of a large write, if a sample of them shows that it would wait for the disk.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a write of thousands of rows that the engine has in memory is quickest if it just reads them there, often by a scan.
 *            Fetching them into the row cache pays only if they are on the disk. A few cold rows that the sample overlooks are fetched
 *            when the op misses them.
 *            The keys of a large commit are mostly neighbours, and fetching them one by one would cost more than all its other work.
 *            So a cold piece has a few short runs of its keys probed. If hardly any other rows lie between them, its ranges are read
 *            into the engine's caches instead, where its scan finds them.
 *            Only heads that the step will read are named. For a PREPARE those are few, if the history vouches for its locked keys.
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_COLD_ROWS_H
#define CAIRN_REPLICA_COLD_ROWS_H

#include "replica/replica.h"
#include "store/rows/fetch_set.h"

/* Calls for one op. Two name ranges of heads, and the others history or rows of the transactions' directory. */
#define COLD_ROWS_LOOKS_MAX 10u

enum cold_stage {
    COLD_UNSEEN,     /* the piece has not been sampled */
    COLD_PROBING,    /* the probes have been named */
    COLD_READING,    /* the ranges have been named */
    COLD_SCANNABLE,  /* it is done, and a scan of the piece hardly waits for the disk */
    COLD_KEYS_NAMED, /* it is done, and the rows will be in the row cache */
};

/* What the calls for one op share. It begins zeroed, and `rows` is set once the caller has a set for the names. */
struct cold_search {
    enum cold_stage stage;
    struct fetch_set *rows;
    unsigned history_reads;
};

/* `earlier`: how many RESOLVEs of the same transaction will be applied before this one. False: the names are those of rows that have
 * to be read first, so ask again when they are fetched. */
bool cold_rows_name(struct replica *r, const struct op *op, uint32_t earlier, struct cold_search *search,
                    struct row_names *out);

/* Whether an ENTRY_OPS is a PREPARE or RESOLVE of a large commit, which is then in *out. */
bool entry_is_bulk_step(const struct entry *e, struct op *out);

#endif
