/* changes.h - which keys of an internal table have changed between two snapshots.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   reads the partitions' change feeds (model/kv/kv_changes.h). An internal table has only those transactions
 *            in its feed that ask for it.
 * Threading: a fiber. */
#ifndef CAIRN_DATA_CHANGES_CHANGES_H
#define CAIRN_DATA_CHANGES_CHANGES_H

#include "data/data.h"

/* Puts the writes of the open transaction into the change feed. Does not block. */
void txn_feed_changes(struct data_session *s);

struct data_changes {
    uint32_t table;
    struct data_range range; /* of the keys that begin with range.lo */
    hlc_t after, up_to;      /* up_to is a snapshot */
    /* It may use the session. The keys are borrowed. Any status but ST_OK ends the reading, and is returned. */
    enum status (*each)(void *ctx, const struct bytes *keys, size_t count);
    void *ctx;
    struct buf *times; /* or NULL. While `each` runs, it has the time (hlc_t) at which each key's write was applied */
};

/* Gives every key that a transaction has written which committed after `after` and not after `up_to`. Keys come in no
 * order, may come twice, and others may come too. ST_TOO_OLD: the feed does not reach back that far. */
enum status data_changes(struct data_session *s, const struct data_changes *request, struct error *err);

/* Keeps the feeds of some tables, and their history, from a time on, as a reader at that time would. None of these blocks. */
struct feed_keeper;
struct feed_keeper *feed_keeper_open(struct data_session *s, hlc_t from);
void feed_keeper_add(struct feed_keeper *keeper, uint32_t table);
/* It goes on for linger_ns, from a later time on. NULL is fine. */
void feed_keeper_close(struct feed_keeper *keeper, hlc_t from, uint64_t linger_ns);

#endif
