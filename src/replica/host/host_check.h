/* host_check.h - checks the invariants of a store and of its replicas.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each part of struct host and struct replica states its invariants in its header, and has a check. A check changes
 *            nothing, and returns the invariant that is broken, as a static text, or NULL. These functions run all of them.
 * Use:       between two callbacks of the store's loop. The checks walk every list and lock, so only a simulated store runs them.
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_HOST_CHECK_H
#define CAIRN_REPLICA_HOST_CHECK_H

struct host;
struct replica;

const char *replica_check(const struct replica *r); /* of an open one */
const char *host_check(const struct host *h);       /* and of all its open replicas */

/* At the end of a tick. A broken invariant ends the process, as an assertion does. */
void host_check_if_due(struct host *h);

#endif
