/* shared_internal.h - the memory that a store's shard shares with the other shards of its node.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A reader sees these structs, the row cache and the recent deletions, and nothing else: never a host, a replica or a raft. Plain
 * fields that it reads change only while the latch is closed. */
#ifndef CAIRN_REPLICA_SHARED_INTERNAL_H
#define CAIRN_REPLICA_SHARED_INTERNAL_H

#include "base/hash.h"
#include "base/map.h"
#include "base/spsc_ring.h"
#include "env/latch.h"
#include "replica/shared/shared_reads.h"

struct recent_deletes;
struct replica;
struct rows;

/* A partition as of its last applied entry. */
struct permit_state {
    uint64_t applied;
    hlc_t applied_ts;
    uint32_t table;
    struct partitioner by;
    struct point lo, hi;
    struct op_counters counters;
};

struct permit_count {
    uint8_t apart[56];
    _Atomic uint64_t reads; /* written by one shard */
};

/* A replica's leave for other shards to read its partition. */
struct permit {
    struct permit_state state;

    /* At most one of these is set. With neither it is suspended, and `state` may be outdated. */
    _Atomic bool follows;      /* it serves the reads that bring a proof */
    _Atomic uint64_t until_ns; /* it leads, and its lease lasts so long */

    _Atomic hlc_t ts;       /* the rows are complete up to it */
    _Atomic bool is_behind; /* some committed entry is not applied */

    /* A reader may claim a time up to this; 0: none. That holds while `time_stops` equals the store's, and it is stored first. */
    _Atomic hlc_t ts_limit;
    _Atomic uint64_t time_stops;

    /* The owner's. */
    struct replica *replica; /* NULL: it has gone */
    uint64_t reads_taken, used_ns;

    struct permit_count counts[]; /* by shard */
};

/* A read that stands for others in the store's counts of keys and slots. */
struct read_sample {
    uint32_t table, reads;
    struct partitioner by;
    struct op op;
    uint8_t body[];
};

/* What one shard tells one store. */
struct shared_reader {
    struct spsc_ring samples; /* struct read_sample *, which the owner frees */
    _Atomic hlc_t claimed_ts; /* the highest time that it has claimed in any partition */
    struct rng rng;
    uint32_t reads, gap; /* since the last sample; between that and the next */
    uint8_t apart[64];
    _Atomic uint32_t mean_gap; /* set by the owner */
};

struct shared_store {
    struct latch *latch;
    _Atomic uint64_t tables_epoch; /* of the store's catalog */
    _Atomic uint64_t time_stops;   /* how often permits_stop_time has run */
    uint64_t node_id;
    const struct rows *rows;
    const struct recent_deletes *deletes;
    struct map permits;            /* partition id → struct permit */
    struct shared_reader *readers; /* by shard */
};

struct shared_reads {
    uint16_t store_count;
    struct shared_store stores[];
};

/* Whether other shards may run the op at all. */
bool shared_read_suits(const struct op *op);

#endif
