/* gate_patience.h - requests that wait past their deadline, because their partition is slow and not lost.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a deadline lets the client of a node that is cut off move on. While the node hears a majority of a partition's voters, no
 *            other node would do better, and an error only adds an unknown outcome to the delay. So a request with the default
 *            timeout then goes on, under its op id, for up to GATE_PATIENCE_NS.
 * Threading: the router's shard. */
#ifndef CAIRN_ROUTER_GATE_GATE_PATIENCE_H
#define CAIRN_ROUTER_GATE_GATE_PATIENCE_H

#include "router/gate/gate.h"

#define GATE_PATIENCE_NS (30 * NS_PER_S)

/* Says that nobody has chosen the router's timeout. It holds until the next gate_set_timeout. */
void gate_allow_patience(struct gate *g);
bool gate_has_patience(const struct gate *g);
/* This request, which is under way, ends at its deadline after all. */
void gate_end_patience(struct gate *g, struct request *r);
/* This request, which is under way, ends now as if it had timed out: its `done` runs in this call. Its table must use Raft. */
void gate_give_up(struct gate *g, struct request *r, const char *why);
/* Is a majority of the voters of the table's first partition silent, and no leader known to answer? */
bool gate_is_cut_off_from(const struct gate *g, uint32_t table);

#endif
