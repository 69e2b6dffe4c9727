/* long_awaits.h - awaits that a leader keeps for minutes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the timeout_ns of a REQUEST_AWAIT says for how long its leader keeps it. The router sends
 *            any await again that it has not heard of for AWAIT_MS. So a store sends each router one list of all its longer
 *            awaits every few seconds. A lost request, answer or node thus costs a long await no more time than a short one.
 *            A broken connection may have lost answers. Once it is made again, the store sends that node's routers a *complete*
 *            list, and they send their other awaits again at once.
 * Format:    a MESH_REPLY with ST_NOT_READY and partition 0, whose result is request ids (u64 each). In a complete list the
 *            `leader` is the store that sends it, and otherwise 0.
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_SERVE_LONG_AWAITS_H
#define CAIRN_REPLICA_SERVE_LONG_AWAITS_H

#include "base/hlc.h"

struct replica;

/* Unless it names a time, an await is answered after so long, and asked again: then it does not matter if an answer is lost, or a gate. */
#define AWAIT_MS      5000u
#define AWAIT_LIST_MS 3000u
#define AWAIT_MS_MAX  3600000u

/* The oldest position in the change feed at which a reader waits here; UINT64_MAX: none. The history after it has to stay. */
hlc_t awaits_pinned(const struct replica *r);
/* Soon answers those that wait before this time. Their readers come back with newer positions. */
void awaits_unpin(struct replica *r, hlc_t time);

#endif
