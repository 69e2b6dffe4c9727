/* host_space.h - what a store does while its disk is full, that is, has less free space than the reserve.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    its leaders hand over to replicas that have room, and writes wait for that. Where there is no such replica
 *             writes are refused, except those that delete: they run from the reserve. The engine gives the space of
 *             deleted rows back only when it compacts them, so it is told to do that at once.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_HOST_SPACE_H
#define CAIRN_REPLICA_HOST_SPACE_H

#include "base/id_queue.h"
#include "replica/replica.h"

struct host;
struct entry;

struct host_space {
    struct id_queue shrunk; /* partitions that have had deletes since the disk is full */
    uint64_t compact_ns;    /* when the next of them is compacted */
    uint64_t flush_ns;      /* a flush has found no space: the next is not tried before */
    uint64_t drop_ns;       /* likewise for dropping the rows of replicas */
    uint64_t first_delete_ns, tight_until_ns;
    bool compacting;
};

/* ST_OK; ST_BUSY: another replica is about to lead; ST_DISK_FULL. */
enum status space_admit(struct replica *r, const struct replica_request *write);
bool space_is_tight(struct host *h);                             /* the disk is full, or has just been */
void space_note_entry(struct replica *r, const struct entry *e); /* it was appended to the log */
void space_tick(struct host *h, uint64_t now_ns);

#endif
