/* read_fetch.h - a read that has missed rows waits until they are fetched, and runs again.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: a read_fetch pins the rows of all rounds so far. It goes along with its read: a function that gets `**fetch` may take
 *            it, and then sets it to NULL. Before the first round it is NULL.
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_READ_FETCH_H
#define CAIRN_REPLICA_READ_FETCH_H

#include "replica/host/host.h"
#include "store/rows/fetch_set.h"

#define READ_ROUNDS_MAX 4u /* counted in replica_request.tries; then a worker runs the read, and waits for each row */

struct read_fetch;

/* The read has just ended with ST_NOT_READY on `view`. True: it is answered, or under way. False: not now. */
bool read_fetch_missing(struct replica *r, struct replica_request *q, const struct op *op, const struct op_view *view,
                        struct read_fetch **fetch);
void read_fetch_wait(struct replica *r, struct replica_request *q, hlc_t ts, const struct row_names *names,
                     struct read_fetch **fetch);
/* For a worker. False: not all of them have stayed in memory. */
bool read_fetch_copy_rows(struct read_fetch *fetch, struct buf *out);
void read_fetch_free(struct read_fetch *fetch); /* NULL is fine */
void read_fetch_refuse_all(struct host *h);

/* replica_lead.c. Serves a confirmed read once more, or puts it back among those that wait. */
void replica_resume_read(struct replica *r, struct replica_request *q, hlc_t ts, struct read_fetch **fetch);
/* disk_read.c. Has a worker answer a confirmed read, or answers it with what was read for it already. False: not now. */
bool disk_read_begin(struct replica *r, struct replica_request *q, hlc_t ts, enum read_lane lane,
                     struct read_fetch **fetch);
/* Such a read goes to a worker at once if it misses its range. */
bool read_scans_one_range(const struct op *op);

#endif
