/* host_space.h - keeps a store within the room on its disk (store/disk_space.h). docs/internals/space.md explains the whole.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    host_space.c measures, and sizes the log and the memtable by the data and the room. host_space_admit.c decides which
 *             writes a leader and a follower take. host_reclaim.c lets the engine compact only while that fits, and otherwise gets
 *             the space of deleted rows back in small steps.
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_HOST_SPACE_H
#define CAIRN_REPLICA_HOST_SPACE_H

#include "base/id_queue.h"
#include "consensus/raft/liveness.h"
#include "replica/replica.h"
#include "store/disk_space.h"
#include "store/engine/engine.h"

struct host;
struct entry;
struct raft_message;
struct row_ranges;

struct host_reclaim {
    struct id_queue shrunk;    /* partitions that have had deletes while space was tight */
    struct buf dropped;        /* struct row_ranges: of replicas that went meanwhile, and of a run that failed */
    struct id_queue unvisited; /* partitions that may have had some earlier, or overwrites; they come last */
    uint64_t first_delete_ns, due_ns, urgent_until_ns;
    uint64_t
        gathers_until_ns; /* until then, a range that goes puts a run off or ends it; 0: none has since the last whole run */
    uint64_t ended_ns, took_ns; /* the last run */
    uint64_t level0_files;      /* after it */
    uint64_t available_bytes;   /* after it, or when the disk became full */
    uint64_t visited_at;        /* host_space.logged_bytes when visits_all was last set, plus one */
    uint64_t claimed_bytes;     /* its part of disk_space.claimed_bytes */
    struct env_worker *worker;  /* NULL until it is needed */
    bool running, failed;
    bool visits_all;      /* all partitions are to go into `unvisited` */
    bool urgent;          /* somebody waits for it, or a whole range has gone */
    bool held;            /* the engine starts no compaction */
    bool holding;         /* a worker is changing that */
    bool starved;         /* no compaction would fit, even if no other store had one */
    atomic_bool outdated; /* such a range has gone since the last run began */
    atomic_bool stopping;
};

struct host_space {
    enum store_room room;
    uint64_t owed_bytes, engine_bytes; /* its parts of the node's sums */
    struct engine_stats engine;        /* as of measured_ns */
    uint64_t measured_ns;
    bool has_ingested;                /* a snapshot since then, so a compaction may no longer fit */
    uint64_t logged_bytes;            /* until then */
    uint64_t flushed_bytes;           /* since then */
    uint64_t written_bytes;           /* the larger of the two, summed over all measurements */
    uint64_t write_rate;              /* the recent peak of either, in bytes a second */
    uint64_t flush_bytes, keep_bytes; /* host_limits.flush_bytes and keep_entries_bytes, or less */
    uint64_t unflushed_log_bytes;     /* of entries since the last flush, at which the next is due */
    uint64_t full_since_ns, recovers_until_ns;
    uint64_t notes_bytes;        /* taken from the allowance since the disk became full */
    uint64_t taken_bytes;        /* of entries from leaders, since the last tick */
    uint64_t refused_ns;         /* when one message had more than there was room for */
    uint64_t full_peer_until_ns; /* some other store has lately said that it is full */
    uint64_t flush_ns;           /* a flush has found no space: the next is not tried before */
    uint64_t drop_ns;            /* likewise for dropping the rows of replicas */
    struct host_reclaim reclaim;
    struct host_shrinker *shrinker; /* host_shrink.c's; NULL before the first tick */
};

/* ---- host_space.c ---- */

void space_tick(struct host *h, uint64_t now_ns);
bool space_is_full(const struct host *h);
uint64_t space_available(const struct host *h);
/* What may be written by work that gives more space back than it takes. It measures afresh, so call it on a worker. */
uint64_t space_for_reclaiming(const struct host *h);
unsigned space_restricted(const struct host *h, uint32_t project); /* as catalog_restricted, now */
void space_deinit(struct host *h);

/* ---- host_space_admit.c ---- */

/* ST_OK; ST_BUSY: another replica is about to lead, or space is about to come back; ST_DISK_FULL. */
enum status space_admit(struct replica *r, const struct replica_request *write);
bool space_takes_entries(struct replica *r,
                         const struct raft_message *m); /* false: the leader has to send them again */
bool space_peer_is_exhausted(const struct host *h, store_addr_t store);
void space_note_applied(struct replica *r, const struct entry *e);

/* ---- host_reclaim.c ---- */

bool reclaim_starts_held(const struct host *h); /* for engine_options, once the log is open */
bool reclaim_is_wanted(const struct host *h);   /* else the engine's own compactions see to deleted rows */
void reclaim_note_deletes(struct replica *r, bool whole_range);
void reclaim_note_dropped(struct host *h, struct row_ranges *rows); /* takes them over */
void reclaim_note_full(struct host *h);
bool reclaim_holds_back_deletes(struct host *h);
void reclaim_tick(struct host *h, uint64_t now_ns);
void reclaim_stop(struct host *h); /* blocks for the step under way */
void reclaim_deinit(struct host *h);

bool space_has_room_for(const struct host *h, uint64_t bytes); /* of new data */

#endif
