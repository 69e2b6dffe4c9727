/* host.h - a store at work: its log, engine and leases, and the replicas that share them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    opens a store, finds its replicas, moves messages between them and the mesh, and does, once a turn, what
 *             their rafts ask for, so that all replicas of a store share one log batch, one engine batch and few frames.
 * Order:      in a turn: proposals are closed, entries and votes go to the log, requests and appends leave at once;
 *             committed entries are applied and answered. The rows of whole entries reach the engine in one batch, once they
 *             are many, or after a while: until the engine flushes, only the log makes them durable anyway. What must
 *             be durable first (votes, acknowledgements) leaves when the log says so.
 * Threading:  the store's shard; blocking work runs on the host's workers.
 * Errors:     a failed log, or an engine that can't write or read, stops the host (host_failed): its leaders step down,
 *             requests are refused, the text says why. It does not come back without a restart. A damaged engine
 *             is replaced at that restart, if other replicas have all its rows (host_repair.c). */
#ifndef CAIRN_REPLICA_HOST_H
#define CAIRN_REPLICA_HOST_H

#include "base/status.h"
#include "consensus/raft/raft.h"
#include "env/clock_guard.h"
#include "env/env.h"
#include "mesh/mesh.h"
#include "replica/load/hot.h"
#include "replica/replica.h"
#include "store/engine/engine.h"
#include "store/log/log.h"
#include "store/rows/rows.h"
#include "table/notify.h"

struct host;
struct shared_reads;
struct catalog;
struct disk_space;
struct memory_account;
struct catalog_term_end;

#define HOST_SCRUB_NS     (600 * NS_PER_S)               /* the default of scrub_ns */
#define HOST_SCRUB_MAX_NS (30ull * 24 * 3600 * NS_PER_S) /* between scrubs of a partition, however large the store */

/* Working values; defaults in host_limits_default. The simulator shrinks them. */
struct host_limits {
    struct raft_limits raft;
    struct log_limits log;
    uint64_t rows_bytes_max, rows_dirty_bytes_max;
    /* Dirty rows are written to the engine once they are so many, or after so long. Few large batches: what is written often (applied
     * rows, windows, hot keys) goes once a batch. Bounds a batch's time. */
    uint32_t write_rows, write_bytes;
    uint64_t write_ns;
    uint64_t engine_cache_bytes;
    uint32_t batch_bytes_max; /* ops of one entry */
    uint32_t batch_ops_max;
    uint32_t pending_bytes_max; /* proposals waiting at a replica: ST_OVERLOADED beyond */
    uint32_t apply_bytes_per_turn;
    uint32_t put_bytes_per_turn; /* of the rows of a larger entry */
    uint64_t
        turn_budget; /* bytes that an entry or a read goes through (op_view.budget); a worker runs what needs more */
    uint64_t part_bytes;        /* of what grows beyond its entry: in memory at a time */
    uint32_t apply_fetches_max; /* rounds of fetching what an entry misses; then a worker waits for each row */
    uint32_t snapshot_chunk_bytes, snapshot_window, snapshots_max;
    uint64_t flush_bytes;        /* unflushed rows: start a flush */
    uint64_t flush_ns;           /* … or after this long */
    uint64_t split_bytes;        /* a leader of more looks for where they are halved; 0: none does */
    uint64_t keep_entries_bytes; /* in the log for members that lag; more move to the backlog. 0: they get snapshots */
    uint64_t lease_ns, drift_ns, beat_ns;
    uint64_t clock_probation_ns; /* of a step of the wall clock: longer than the failure detector takes */
    uint64_t hlc_ahead_ms;       /* how far the limit is asked ahead of now */
    uint64_t stall_ns;           /* a sync that takes longer is a stall (host_stall.c) */
    uint64_t sweep_ns;           /* between looks for expired keys and garbage; 0: never */
    uint64_t scrub_ns;           /* between scrubs of a partition, at least; 0: never */
    uint64_t scrub_rows; /* that a store scrubs in that time or in HOST_SCRUB_NS, whichever is shorter, at most */
    uint32_t window_sessions_max; /* WINDOW_SESSIONS_MAX: part of the replicated state, smaller only in the simulator */
    uint32_t awaits_max;          /* reads that wait for something to say */
    uint32_t holds_max;           /* holders of locks that are counted at once; the others keep theirs meanwhile */
    uint32_t elections_max;       /* slots of each admission window (host_admit.c) */
};
void host_limits_default(struct host_limits *l);
uint64_t host_write_buffer_bytes(const struct host_limits *l); /* for engine_options */

#define ACCEPT_LOSS_ALL UINT64_MAX

struct txn_record;
struct host_options {
    struct clock_guard *clock; /* the shard's */
    struct pins *pins;         /* the shard's */
    struct node_time *time;    /* the node's */
    struct disk_space *disk;   /* likewise */
    struct read_pool *readers; /* likewise; it has to be freed between host_stop and host_free */
    struct env_loop *loop;
    struct mesh *mesh;
    struct shared_reads *shared; /* the node's; NULL: it has one shard */
    const char *dir;             /* of this store; exists */
    uint8_t store_id[16];
    uint64_t node_id;
    uint16_t store;
    const struct host_limits *limits;
    struct memory_account *memory; /* the node's */
    struct quota *results;  /* of the node, for large results on their way to a door; the mesh's, too. NULL: no bound */
    struct quota *building; /* of the node, for large results of writes while their ops run. NULL: no bound */
    uint64_t accept_loss;   /* the partition whose damaged log is to be taken as it is; 0: none; ACCEPT_LOSS_ALL: any */
    /* A replica changed its role, leader or configuration, or (partition 1) applied something. */
    void (*changed)(void *ctx, struct replica *r);
    void (*failed)(void *ctx, enum status st, const char *text);
    /* A replica could not be opened yet: others have its slots, which are to be split, or to go. Ask again. */
    void (*refused)(void *ctx, uint64_t partition_id);
    /* A store of that node no longer supports this one: its lease ran out. NULL: nobody asks. */
    void (*doubted)(void *ctx, uint64_t node_id);
    /* That node was turned away for its catalog, which is of that epoch: it needs this node's. */
    void (*outdated)(void *ctx, uint64_t node_id, uint64_t epoch);
    /* A replica that led an asynchronous partition has met a later term. NULL: nobody asks. */
    void (*term_ended)(void *ctx, const struct catalog_term_end *e);
    /* A partition led here, which begins at `at`, has a record whose coordinator is silent. Repeated until it is gone. */
    void (*abandoned)(void *ctx, uint32_t rows, const struct point *at, const struct txn_record *record);
    /* A split is applied: may this replica be here, as far as is known? NULL: always. */
    bool (*wanted)(void *ctx, uint64_t partition_id, uint64_t replica_id);
    bool (*is_new)(void *ctx, uint64_t replica_id); /* replica_spec.is_new of that split's child. NULL: never */
    /* By the catalog, can other replicas give this store all its rows anew? If not, the text says what to do. */
    enum status (*replaceable)(void *ctx, uint16_t store, struct error *err);
    /* A row of the catalog was written here, or (value.p NULL) removed; row.n 0: any may have been. NULL: nobody asks. */
    void (*catalog_row)(void *ctx, struct bytes row, struct bytes value);
    /* A partition that is led here has removed a key, or fields of it, by itself. rows: of its table. May be NULL. */
    void (*key_removed)(void *ctx, uint32_t rows, struct bytes key, enum key_removal why);
    void *ctx;
    raft_trace_fn raft_trace; /* raft_options.trace of each replica; NULL, but in tests */
    void *raft_trace_ctx;
};

/* Blocking; for start-up. Replicas found on disk are not opened until host_open_replica names them. */
enum status host_open(const struct host_options *options, struct host **out, struct error *err);
/* Answers what is under way (outcome unknown), flushes, closes log and engine. Blocking. The host still has to be freed, in a
 * later turn of the loop: tasks of this one may point at it. NULL is fine for both. */
void host_stop(struct host *h);
void host_free(struct host *h);
/* Hands all leaderships over; returns how many are on their way still: ask again soon. */
size_t host_hand_over_all(struct host *h);
/* Gives up all leaderships: successors are told, and elect themselves. */
void host_step_down_all(struct host *h, const char *reason);

/* Opens a replica that exists on disk, or makes an empty one. first_config is given for the first replica of a new partition
 * only: it is that partition's first configuration. ST_NOT_READY: it is being opened, beside the loop and in the order asked
 * for; the rows of an earlier replica go first. If it can't be, `failed` or `refused` say so. ST_EXISTS: another replica of the
 * partition is here: drop it. ST_BUSY: ask again, one is being dropped, or what it was refused for is still so. Ask for
 * those with lower slots first. */
struct replica_spec {
    uint64_t partition_id, replica_id;
    uint32_t table;
    struct point lo, hi;   /* by the catalog; what the replica's rows say counts more */
    struct partitioner by; /* the table's */
    struct point first_hi; /* hi when the partition was made: what its log begins with; in slot 0: the same */
    bool from_split;       /* the partition was split off another: that one may still have its slots here */
    bool reshaped;         /* it got places since it was founded: its log from the beginning is for nobody new */
    bool closed;           /* only if it has rows here: its neighbour is to take them over */
    bool answers_ahead;    /* its table is primary:async, by the catalog */
    const struct raft_config *first_config;
    /* A group that replaces a lost one starts above that one's terms: gates and the planner ignore leaders of older terms. */
    uint64_t term_min;
    bool is_new;    /* its id was given after this node started: whatever the log had lost by then was not its own */
    bool campaigns; /* if its group has had no election yet, it starts one without waiting for a timeout */
};
enum status host_open_replica(struct host *h, const struct replica_spec *spec, struct error *err);
/* The generation of its replica set (model/catalog_set.h) that a replica's answers carry from now on: reads as of their beginning, writes
 * as of their end. It has to be durable. With HOST_STRANDED the replica takes only requests that are its `own`. */
#define HOST_STRANDED UINT64_MAX
void host_set_generation(struct host *h, uint64_t replica_id, uint64_t generation);
/* The shard's catalog, borrowed until the next one is set. Requests from elsewhere that were made under an older definition of their table
 * are refused with ST_STALE, and are not executed. The tables of the first one are required of other stores (below). */
void host_set_catalog(struct host *h, const struct catalog *c);
/* From now on a store whose catalog is older than that gets no support from this one: a lease that counts on it runs out. */
void host_require_catalog(struct host *h, uint64_t epoch);
size_t host_opening(const struct host *h); /* how many are being opened */
/* Looks, beside the loop, for rows that a crash left of dropped replicas, and drops them. spec says what a partition's rows are;
 * false: not known, they stay. Call once after the start, when all that is wanted here is open or being opened. */
typedef bool (*host_spec_fn)(void *ctx, uint64_t partition_id, struct replica_spec *out);
void host_clean(struct host *h, host_spec_fn spec, void *ctx);
/* The replica is no longer a member: forgets its log, drops its rows in the background. False: not yet, ask again soon; a split
 * or merge of it has to be durable first, or its neighbour here is still to take it over. */
bool host_drop_replica(struct host *h, uint64_t partition_id);
struct replica *host_replica(const struct host *h, uint64_t partition_id); /* NULL: none here */
/* Is nothing left here of a replica that was dropped, durably? False, too, until host_clean has looked through the store. */
bool host_freed(const struct host *h, uint64_t partition_id, uint64_t replica_id);
/* Calls `each` for the replicas that have served requests lately. */
void host_each_loaded(struct host *h, void (*each)(void *ctx, struct replica *r), void *ctx);
/* The replicas that are stopped or fenced, or lead a member that lacks entries. Quiet ones cost nothing. Returns how many it looked at. */
size_t host_each_troubled(struct host *h, void (*each)(void *ctx, struct replica *r), void *ctx);
bool host_each_replica(const struct host *h, size_t *at, struct replica **out);
/* How many replicas the log knows of; is this one among them? */
size_t host_log_replicas(const struct host *h, uint64_t replica_id, bool *out_known);
/* Does the log know replicas that are not open? Drops those that nobody else knows either: call once the catalog is known to be
 * current. True: now all that the log knows are open. */
bool host_drop_strangers(struct host *h, bool (*known)(void *ctx, uint64_t replica_id), void *ctx);

/* Rows that a crash left of tables that were dropped meanwhile. At the start, while no replica of those is open; reads one row of
 * each table, and blocks while it drops. An error fails the store. False: the engine is busy, call it again. */
bool host_drop_tables(struct host *h, bool (*known)(void *ctx, uint32_t table), void *ctx);

/* In the text of a failure that the next start repairs. */
#define HOST_REPAIRED_AT_START "Start the node again"
/* Has the store in `dir` set a damaged engine aside? Then a crash may have left it without another. */
bool host_engine_aside(struct env *env, const char *dir);

/* MESH_BEAT, MESH_RAFT, MESH_SNAPSHOT_*, MESH_SCRUB, MESH_REQUEST, MESH_HOW_FAR, MESH_SO_FAR with this store as endpoint. */
void host_deliver(struct host *h, const struct mesh_frame *f);

/* What the gate writes into a MESH_REQUEST and finds in a MESH_REPLY. */
struct request_head {
    uint64_t request_id; /* the gate's; echoed */
    uint64_t life,
        attempt; /* of the gate, and the how manieth of its attempts there, by that lane: a copy counts once (replay.h) */
    bool bulk;
    uint32_t table; /* its id */
    uint64_t epoch; /* of the gate's catalog: it was made under the table's definition in that */
    uint64_t partition_id;
    struct point at;
    bool elsewhere; /* replica_request.elsewhere */
    uint8_t kind;   /* enum replica_request_kind */
    uint32_t wait_count, wait_ms, waited_ms;
    struct consistency consistency; /* without the receipt */
    struct bytes op;                /* borrowed */
};
/* With status ST_NOT_READY it is no answer but a note: a worker is at the request, or an answer of `result` (u64) bytes is on its
 * way. It will come, so the gate neither asks again nor gives up for a while: REQUEST_PATIENCE_NS, and what the bytes take. */
#define REQUEST_PATIENCE_NS (2 * NS_PER_S)
struct reply_head {
    uint64_t request_id;
    uint64_t partition_id; /* that was asked, or that has the point since a split or merge */
    uint64_t gained;       /* replica_gained */
    struct point seen_hi;  /* replica_request.seen_hi */
    bool seen_before;      /* … .seen_before */
    uint8_t status;        /* enum status */
    bool maybe_executed;
    store_addr_t leader; /* a hint; 0: unknown */
    struct receipt got;
    uint64_t generation; /* struct consistency */
    struct bytes result; /* borrowed */
};
void request_encode(const struct request_head *q, struct buf *out);
bool request_decode(struct bytes in, struct request_head *out);
void reply_encode(const struct reply_head *p, struct buf *out);
bool reply_decode(struct bytes in, struct reply_head *out);

/* The rows of a replica as applied so far: index, hash and count. Blocking; for checks.
 * skip: NULL, or which rows are left out. */
enum status host_checksum(struct replica *r, bool (*skip)(void *replica, struct bytes key, struct bytes value),
                          uint64_t *out_applied, uint64_t *out_hash, uint64_t *out_rows, struct error *err);

/* Makes a copy of the engine as it is now, all that was applied included, in a directory that must not exist. done runs once, on
 * the loop, perhaps within the call. ST_BUSY: the engine refuses writes just now. */
void host_checkpoint(struct host *h, const char *dir, void (*done)(void *ctx, enum status st, const struct error *err),
                     void *ctx);

/* What copying rows takes even if requests suffer, and at most, for each partition that does it; 0: no bound. */
void host_copy_rates(struct host *h, uint64_t min_bytes_per_s, uint64_t max_bytes_per_s);

bool host_failed(const struct host *h);
struct host_condition {
    bool repairing; /* a damaged engine was set aside, and not all replicas have their rows again */
    bool disk_full;
    const char *damage; /* what is wrong with the engine's files; NULL: nothing */
    uint64_t ahead_ms;  /* how far its timestamps are ahead of the wall clock */
};
struct host_condition host_condition(struct host *h);
const struct liveness *host_liveness(const struct host *h);

/* The keys that the store is asked for most, of all partitions that it leads: reads or writes, the hottest first. */
size_t host_hot_keys(struct host *h, bool writes, struct hot_rate out[HOT_KEYS]);

struct host_stats {
    struct log_stats log;
    struct engine_stats engine;
    struct rows_stats rows;
    uint64_t replicas, leaders;
    uint64_t copying;           /* partitions that send rows to a member */
    uint64_t keys, expires;     /* of the partitions of data that are led here */
    uint64_t damaged;           /* replicas whose log was found damaged, and that have no leader */
    uint64_t admission_waiting; /* replicas that wait for a slot (host_admit.c) */
    uint64_t visits;            /* replicas that ticks looked at */
    uint64_t reads_shared;      /* of reads_lease: those that other shards ran */
    uint64_t proposals, ops_applied, reads_lease, reads_index, reads_fetched, reads_ahead, elections, snapshots_sent,
        snapshots_installed, duplicates_answered, forgotten_refused, conflicts, scrubs, scrub_mismatches, rebuilt,
        engines_set_aside, takeovers, passed_over, engine_busy, releases, stalls, prefetches, prefetches_skipped,
        backlog_bytes, apply_waits, apply_fetches, applied_slowly, splits, merges, handed_over, applied_off,
        copied_bytes, reads_near, nears_asked, lost_entries, weak_writes, weak_in_doubt, lock_waits, lock_requests,
        unchecked_bytes, leftovers;
};
void host_stats(struct host *h, struct host_stats *out);

#endif
