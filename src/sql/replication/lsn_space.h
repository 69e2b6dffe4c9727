/* lsn_space.h - gives each message of a stream an LSN that no other has.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a commit's LSN is its timestamp, and its changes get the highest free LSNs below that.
 * Ownership:  zero it to begin.
 * Threading:  pure.
 * Invariants: a commit's LSNs depend only on the commits of the LSN_REACH before it. They are the same for a stream that begins that
 *             much earlier, and for one that begins at a restart point. */
#ifndef CAIRN_SQL_REPLICATION_LSN_SPACE_H
#define CAIRN_SQL_REPLICATION_LSN_SPACE_H

#include "base/bytes.h"
#include "base/hlc.h"

#define LSN_REACH (UINT64_C(1) << 28) /* about a second, which is room for 266 million changes */

struct lsn_space {
    struct buf taken;   /* ranges of places, in order */
    size_t forgotten;   /* so many of the first are beyond LSN_REACH */
    struct buf passed;  /* ranges of time, in order: each is that of a commit that has passed over others */
    struct buf granted; /* ranges of places that the commit at hand has yet to use, the highest first */
    hlc_t ts;           /* of that commit */
};

void lsn_space_deinit(struct lsn_space *space);
/* Sets aside LSNs for the `count` messages of the next commit. lsn_space_next gives them in rising order, and the last is ts + 1. */
void lsn_space_take(struct lsn_space *space, hlc_t ts, uint64_t count);
uint64_t lsn_space_next(struct lsn_space *space);

/* The latest time, up to `time`, after which a stream can begin and give the commits so far their LSNs again. */
hlc_t lsn_space_restart_point(const struct lsn_space *space, hlc_t time);
void lsn_space_forget(struct lsn_space *space, hlc_t time); /* no restart point before this time is of use any more */

#endif
