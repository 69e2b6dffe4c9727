/* agreed.h - requests to tables whose replicas agree on each write before it is made (multi tables with `conflicts paxos`).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   keys that lie together (by the part in {}) are one register (consensus/paxos.h), kept by each replica of the table, and
 *            hold a bundle (model/kv_bundle.h). Any node takes any op on them, finds the newest bundle, runs the op, and has the result
 *            accepted by a majority. So they are linearizable, and served wherever a majority can be reached; there is no leader.
 * Rounds:    the node goes on with its right to propose from op to op: one round trip, while no other node writes the same keys. Else two.
 *            `paxos:fast` is one from any node while nobody collides, but needs answers of more replicas; `paxos:classic` always two.
 * Outcomes:  as the gate's, whose part this is: requests come by gate_submit.
 * Bounds:    AGREED_REQUESTS_MAX, beyond ST_OVERLOADED; of registers it remembers as many as are in use, and AGREED_SEATS_IDLE more
 *            with AGREED_IDLE_BYTES.
 * Threading: the gate's shard. */
#ifndef CAIRN_ROUTER_MULTI_AGREED_H
#define CAIRN_ROUTER_MULTI_AGREED_H

#include "router/gate/gate.h"

#define AGREED_REQUESTS_MAX 65536u
#define AGREED_SEATS_IDLE   1024u
#define AGREED_IDLE_BYTES   (2u << 20) /* no budget counts these, and a forgotten value costs only one more round */

struct agreed;
struct agreed *agreed_new(struct gate *g);
/* Answers the requests under way: those that may have been executed with ST_OUTCOME_UNKNOWN. */
void agreed_stop(struct agreed *a);
void agreed_free(struct agreed *a); /* when the gate has answered all that was asked of replicas. NULL is fine */
/* r->deadline_ns is set. done does not run in this call. */
void agreed_submit(struct agreed *a, struct request *r);
void agreed_cancel(struct agreed *a, struct request *r); /* a REQUEST_AWAIT */

/* Requests about a whole register, named by its tag. done runs once, not in the call; the request is borrowed. */
typedef void (*agreed_done_fn)(void *ctx, const struct request *r);
/* A quorum agrees anew on what it holds, in a new ballot, and every replica is sent that. */
void agreed_renew(struct gate *g, uint32_t table, struct bytes tag, agreed_done_fn done, void *ctx);
static inline bool agreed_renewed(const struct request *r) { return r->status == ST_OK && r->result.n == 0; }
/* A serial read of its keys that match the pattern: the result is an array, or an error. */
void agreed_list(struct gate *g, uint32_t table, struct bytes tag, struct bytes pattern, agreed_done_fn done,
                 void *ctx);

#endif
