/* host_stall.h - what a store does when its disk stalls, or its loop has stood still.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the store's shard. */
#ifndef CAIRN_REPLICA_HOST_HOST_STALL_H
#define CAIRN_REPLICA_HOST_HOST_STALL_H

#include "replica/host/host.h"

/* At each tick of the store, before its heartbeats. `paused_ns` is how long the loop has just stood still, or 0. */
void stall_tick(struct host *h, uint64_t now, uint64_t paused_ns);
/* Does that other store answer, and has it synced its log lately? */
bool stall_peer_can_write(const struct host *h, store_addr_t store, uint64_t now);

/* The result of an ST_NOT_LEADER that tells the router to be patient: the election waits for a disk. */
#define REFUSED_IN_STALL BYTES_LIT("the disk stalls")
struct bytes stall_explain_refusal(const struct replica *r); /* that, or nothing */

#endif
