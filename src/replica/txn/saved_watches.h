/* saved_watches.h - the content of the file in which a store that stops leaves its watches (recent_writes.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership:  what was read points into the reader's bytes.
 * Threading:  pure.
 * Invariants: the watches of an accepted replica can all be read. Their ranges are not empty, rise and do not overlap, and the times
 *             of each one's keys never fall. */
#ifndef CAIRN_REPLICA_SAVED_WATCHES_H
#define CAIRN_REPLICA_SAVED_WATCHES_H

#include "base/bytes.h"
#include "base/hlc.h"

#define SAVED_WATCHES_FORMAT "watches 1"

struct saved_replica {
    uint64_t replica_id; /* not 0 */
    struct bytes state;  /* what it had applied */
    struct bytes watches;
};

/* Its keys follow it. */
struct saved_watch {
    struct bytes lo, hi;
    hlc_t floor, asked_ts, down_from;
    uint64_t key_count;
};

struct saved_key {
    hlc_t ts;
    struct bytes key;
};

void saved_replica_put(const struct saved_replica *replica, struct buf *out);
void saved_watch_put(const struct saved_watch *watch, struct buf *out);
void saved_key_put(struct saved_key key, hlc_t previous_ts, struct buf *out); /* the first key's previous time is 0 */

/* Each returns false at the end, and if the bytes are malformed. */
bool saved_replica_get(struct reader *in, struct saved_replica *out);
bool saved_watch_get(struct reader *in, struct saved_watch *out);
bool saved_key_get(struct reader *in, hlc_t previous_ts, struct saved_key *out);

#endif
