/* data_node.h - what the node needs to run the data API on a shard.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's loop. */
#ifndef CAIRN_DATA_DATA_NODE_H
#define CAIRN_DATA_DATA_NODE_H

#include "data/data.h"

struct disk_space;
struct memory_account;
struct mesh_frame;
struct multi;
struct share_use;
struct txn_record;

struct data_options {
    struct gate *gate;
    struct mesh *mesh;
    struct node_time *time;
    struct memory_account *memory; /* the node's; NULL: memory is never short */
    uint16_t shard, shard_count;
    const char *spill_dir;        /* for the write sets of large transactions; copied, and created when first needed */
    struct disk_space *disk;      /* the node's */
    struct share_use *share_uses; /* the node's; may be NULL where there are no users */
    size_t txn_memory_bytes;      /* of a write set, beyond which it is spilled; 0: the default */
    unsigned piece_items;         /* of one PREPARE or COMMIT; 0: the default. The simulator makes both small */
    bool few_intents;             /* for the simulator: records widen their intents from TXN_INTENTS_FEW on */
    uint64_t split_keys, split_bytes;                   /* after which a bulk load begins a new partition; 0: never */
    uint64_t database_split_keys, database_split_bytes; /* … those of SQL databases */
    bool databases_merge_soon;                          /* so a load has to keep up its boundaries */
    uint64_t history_ms; /* that new internal tables keep, for readers that have not pinned their snapshot yet */
    uint64_t default_retention_ms; /* of SQL databases and collections; 0: none */
    uint64_t hold_limit_bytes;     /* of the versions that one hold keeps */
    /* Runs once, after data_stop, when every fiber has returned. */
    void (*stopped)(void *ctx);
    void *ctx;
};

struct data *data_new(const struct data_options *options);
void data_use_multi(struct data *d, struct multi *multi); /* the shard's coordinator for multi-master tables */
void data_stop(struct data *d);                           /* call it before gate_stop */
void data_free(struct data *d); /* after `stopped`, and after every session was closed; NULL is fine */

void data_deliver(struct data *d, const struct mesh_frame *f); /* MESH_TIME, MESH_TIME_REPLY */

/* Finishes a transaction whose coordinator is silent (host_options.abandoned). */
void data_recover(struct data *d, uint32_t rows, const struct point *at, const struct txn_record *record);

enum txn_abort_cause {
    ABORT_CONFLICT,
    ABORT_DEADLOCK,
    ABORT_LOCK_TIMEOUT,
    ABORT_TOO_OLD,
    ABORT_UNAVAILABLE,
    ABORT_OTHER, /* mostly: the client rolled back */
    ABORT_CAUSES
};
const char *txn_abort_cause_name(enum txn_abort_cause cause);

/* Of the transactions that this shard coordinates. */
struct data_stats {
    uint64_t open;
    uint64_t commits_read_only, commits_one_partition, commits_two_phase, commits_grouped, unknown;
    uint64_t aborts[ABORT_CAUSES];
    uint64_t recovered, spilled_bytes, bulk_rows;
    uint64_t time_messages, pin_messages, snapshot_restarts;
    uint64_t reads, follower_reads,
        read_proofs; /* requests for keys or ranges, without locks; see txn/follower_reads.h */
};
bool data_disk_is_short(const struct data *d); /* of space: see store/disk_space.h */
/* The age of the oldest that holds locks or a snapshot, in any project. */
uint64_t data_oldest_transaction_ns(const struct data *d, uint32_t *out_project, uint32_t *out_process_id);
void data_stats(const struct data *d, struct data_stats *out);

#endif
