/* changed_rows.h - a replica's list of the head rows that were written since the last backups.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a backup reads only the listed rows (model/txn/txn_stamp.h). The list begins with the first backup, and is kept by
 *             followers too, so it outlasts elections and restarts. A snapshot brings it to a new replica.
 *             It is not replicated state: a replica without one only costs a backup a read of its partition.
 * Periods:    each backup's hold begins a *period*, and so does each term under that hold. In a multi-master
 *             table, each backup's question does.
 *             A row is listed once in a period, however often it is written. A range deletion
 *             or an ingested file is listed as one span.
 * Bound:      CHANGED_SPANS_BYTES_MAX on disk, and less for a small partition. The oldest periods give way, and at last the list
 *             ends, until the next backup. In memory there is one page of half a KiB.
 * Invariant:  the list is used only while it names the replica's write stamp. So whatever changes the rows, and thus the stamp, in
 *             another way than through this module (a clone, a rebuild, an older binary) ends the list.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_TXN_CHANGED_ROWS_H
#define CAIRN_REPLICA_TXN_CHANGED_ROWS_H

#include "model/txn/txn_stamp.h"
#include "replica/apply/stage.h"

struct engine;
struct engine_snapshot;
struct replica;

/* An entry whose ops have run, and whose stage is not committed yet. */
struct applied_writes {
    const struct stage *stage;
    struct row_span ingested; /* the rows of its file, with their table; empty: it has none */
    uint64_t term;
    hlc_t first_ts, last_ts;
    bool is_held; /* afterwards the partition keeps its history for a backup */
};
/* Call it before the replica's write stamp becomes `stamp`. */
void changed_rows_note(struct replica *r, const struct applied_writes *writes, hlc_t stamp);

/* Both carry the current period over, unless it is long or its pages are not in memory. `child` has just been made. A merge gives
 * `left` the entry's time as its stamp afterwards. */
void changed_rows_split(struct replica *parent, struct replica *child, hlc_t ts);
void changed_rows_merge(struct replica *left, struct replica *right, hlc_t ts);

/* A snapshot carries the whole list. The source notes it with the snapshot's state, and its worker appends
 * it to the header, as one lp. The receiver installs that once it has its new rows and stamp. */
struct changed_rows_copy {
    struct buf state; /* the caller deinits it */
    struct change_pages pages;
};
void changed_rows_begin_copy(const struct replica *r, struct changed_rows_copy *out);
void changed_rows_put_copy(const struct changed_rows_copy *copy, struct engine *engine,
                           const struct engine_snapshot *snapshot, struct buf *out);
void changed_rows_install_copy(struct replica *r, struct bytes copy);

/* The list's state goes into the same batch as the applied row. A state that can't be decoded is no list. */
void changed_rows_save(struct replica *r);
void changed_rows_load(struct replica *r, struct bytes saved);
void changed_rows_free(struct replica *r);

/* Appends the leader's part of the answer to STAMP_ASKS_CHANGES. */
void changed_rows_answer(struct replica *r, hlc_t since, hlc_t earlier_stamp, struct buf *out);

#endif
