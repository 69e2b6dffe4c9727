/* roster.h - which locks of earlier leaders may be reclaimed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a *roster* is a log entry that says: "every lock that was granted before this entry is void, except those of these
 *             owners from these times on". Each replaces the one before. grace.c says when a leader logs one, and why that is
 *             enough. A partition that has grown by merges has a roster for each part, until its leader logs the next.
 * Ownership:  the caller's; zeroed, it allows nothing.
 * Threading:  pure. */
#ifndef CAIRN_REPLICA_TXN_ROSTER_H
#define CAIRN_REPLICA_TXN_ROSTER_H

#include "base/bytes.h"
#include "base/hlc.h"

struct roster {
    struct buf parts;
};
void roster_deinit(struct roster *roster);
void roster_copy(struct roster *to, const struct roster *from);

/* These two make the list of owners that an entry carries. */
void roster_owners_add(struct buf *owners, uint64_t owner, hlc_t valid_from);
void roster_owners_sort(struct buf *owners);

void roster_set(struct roster *roster, hlc_t logged_at, struct bytes owners);
/* From the boundary on, the right neighbour's roster applies. */
void roster_merge(struct roster *left, struct bytes boundary, const struct roster *right);

/* Whether the owner's lock on [lo, hi) that was granted at `since` still counts. An empty hi is no end. */
bool roster_allows(const struct roster *roster, uint64_t owner, struct bytes lo, struct bytes hi, hlc_t since);

#endif
