/* multi_renew.h - has a replica count again that was lost and began anew, empty, in a table whose replicas agree on each write.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   such a replica has forgotten what it promised and accepted, so it may not vote: of three that had chosen a value two might not
 *            remember it. Its node asks all others for their registers, and has a majority of those others agree anew on what each
 *            holds (agreed.h). After that every majority, also one with the new replica in it, has somebody who knows the newest
 *            value, and nothing that was proposed before can be chosen any more. Then the catalog is told that the replica counts.
 *            src/router/multi/README.md has the argument.
 * Bounds:    a page of keys, and RENEW_MAX of them at a time.
 * Threading: the gate's shard; one a node. */
#ifndef CAIRN_ROUTER_MULTI_MULTI_RENEW_H
#define CAIRN_ROUTER_MULTI_MULTI_RENEW_H

#include "router/gate/gate.h"

#define RENEW_MAX 32u

struct multi_renew;
struct multi_renew *multi_renew_new(struct gate *g,
                                    uint64_t round_ns); /* between two looks whether there is such a replica here */
void multi_renew_stop(struct multi_renew *n);
void multi_renew_free(struct multi_renew *n); /* once multi_renew_busy is 0. NULL is fine */
size_t multi_renew_busy(const struct multi_renew *n);

#endif
