/* long_lease.h - keeps a lock for hours with few requests.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   one request every 2.8 seconds both renews and confirms the lock. So its holder may learn of a loss that late, and a dead
 *            holder's lock is free only after TXN_LONG_LEASE_MS.
 * Threading: the session's shard. Nothing here blocks. */
#ifndef CAIRN_DATA_TXN_LONG_LEASE_H
#define CAIRN_DATA_TXN_LONG_LEASE_H

#include "data/data.h"

struct long_lease {
    uint64_t renew_ns; /* from then on, each heartbeat asks until the leader has confirmed the lock */
    bool is_lost;      /* or its partition does not answer */
};

/* For a transaction that has locked one key, and will do nothing else. The lease must not move until that has ended. */
void long_lease_start(struct long_lease *lease, struct data_session *s);
/* The holder is acting on the lock, so the next heartbeat confirms it. */
static inline void long_lease_use(struct long_lease *lease) { lease->renew_ns = 0; }

#endif
