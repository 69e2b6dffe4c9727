/* host_internal.h - what the files of replica/ share: the structs behind host.h and replica.h.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_REPLICA_HOST_INTERNAL_H
#define CAIRN_REPLICA_HOST_INTERNAL_H

#define MERGED_MAX           64
#define HOST_BUFFER_KEEP     (1u << 20) /* bytes of a buffer that is used again; larger ones, of large values, go back */
#define REPLICA_OP_BYTES_MAX (640u << 20) /* encoded, as it is logged */

#include <stdatomic.h>

#include "base/id_queue.h"
#include "base/intervals.h"
#include "base/map.h"
#include "model/catalog/catalog_loss.h"
#include "replica/apply/stage.h"
#include "replica/apply/stuck.h"
#include "replica/apply/window.h"
#include "replica/apply/write_results.h"
#include "replica/host/background.h"
#include "replica/host/host.h"
#include "replica/host/host_memory.h"
#include "replica/host/host_space.h"
#include "replica/load/demand.h"
#include "replica/repair/pace.h"
#include "replica/repair/scrub_verdict.h"
#include "replica/txn/recent_deletes.h"
#include "table/place.h"
#include "table/replica_sets.h"

/* A message, or the news that entries are durable, waiting for the log to reach `position`. */
struct after {
    struct link link;
    uint64_t position;
    struct replica *replica;                  /* NULL: it was dropped meanwhile */
    uint64_t persisted_index, persisted_term; /* 0: a message */
    uint64_t node;
    uint16_t endpoint;
    struct buf frame;
};

/* The requests of one proposed entry, in the order of its ops. */
struct flight {
    struct link link;
    uint64_t index, term;
    struct replica_request **requests; /* NULL: answered before it was on any disk (weak.c) */
    size_t count;
    size_t weak_count, weak_bytes; /* of those; their bytes are pending until the entry is applied */
    uint64_t begun_ns;
    bool background;     /* one of its ops has OP_BACKGROUND */
    hlc_t ts;            /* once applied: of its last op */
    struct buf results;  /* once applied, if they have to wait; … */
    uint32_t *ends;      /* … where each request's ends */
    struct quota *quota; /* … and what counts them */
    size_t held;
};

struct snapshot_send;
struct snapshot_receive;
struct near;

struct replica_share {
    uint64_t leaders, keys, expires, damaged;
};

/* A binary heap by due_ns, then partition id. */
struct due_heap {
    struct replica **at;
    size_t n, cap;
};

/* host_admit.c */
enum admit_state { ADMIT_IDLE, ADMIT_WAITING, ADMIT_ADMITTED };
enum admit_class {
    ADMIT_IN_USE,     /* replica_in_use */
    ADMIT_BACKGROUND, /* the others, except: */
    ADMIT_SERVING,    /* leaders that have their lease: a store that does not answer them must not hold up elections */
    ADMIT_FALLBACK,   /* followers whose leader will probably be heard again, which is far cheaper than an election */
    ADMIT_CLASSES
};
struct admit_window {
    struct list waiting;
    struct list admitted;      /* oldest first */
    uint32_t count, count_max; /* of those admitted */
};

/* A request for a vote of a replica that is not here yet: a split may be about to make it. */
struct early_vote {
    struct link link;
    uint64_t partition_id, at_ns;
    struct raft_message message; /* without entries */
};

/* Of few replicas: it has no place in all of them. */
struct merge_wanted {
    struct replica_merge is; /* owns is.right */
    struct map closed_by;    /* members beside whom the right one is closed */
    uint64_t said_ns;        /* when the right one's leader was last told that this one is ready */
    /* Of the right one's leader, which has only is.epoch of the above: */
    uint64_t marked_ns;
    struct map flushed_by; /* members that have made its MARK durable */
};

/* Of a replica that was stopped or fenced. */
struct replica_stop {
    char text[256]; /* why */
    uint64_t rebuild_at_ns, rebuild_ask_ns;
    uint64_t pass_at_ns; /* when it may next pass over entries */
    uint64_t told_term;  /* of the last leader that was told of the fence */
    bool answers_ahead;  /* of replica_spec, if it was opened fenced */
};

/* Where an ordered partition was halved when it had so many keys. */
struct middle {
    struct point at; /* in slot 0: it can't be */
    uint64_t keys;   /* 0: it was not looked for */
};

/* The search for where its bytes are halved (half.c), and what it found. */
struct half {
    struct env_job job;
    struct replica *replica;
    bool searching; /* all below is the worker's meanwhile */
    struct engine *engine;
    uint32_t table;
    struct partitioner by;
    struct point lo, hi;
    bool live_only;     /* superseded rows do not count */
    uint64_t for_bytes; /* the partition's size when the search began */
    uint64_t total;     /* between lo and hi */
    struct point at;    /* the best cut so far, … */
    uint64_t smaller;   /* … and the bytes of its smaller part */
};

struct cuts {
    uint64_t history_bytes; /* of a database's partition: the part of replica.bytes that is superseded rows */
    struct middle middle;
    struct half half;
};
struct cuts *replica_cuts(struct replica *r); /* made when first asked for */

/* A point as it is kept where there may be many: one that is only a slot takes no more than this. All zero: in slot 0. */
struct kept_point {
    uint16_t slot;
    struct point *whole; /* NULL: it has no unit */
};
static inline struct point kept_point(const struct kept_point *k)
{
    return k->whole != NULL ? *k->whole : point_of_slot(k->slot);
}
void keep_point(struct kept_point *k, const struct point *p); /* one in slot 0 gives all memory back */

struct sweep_places {
    struct point garbage, expired;
    uint64_t holds_term;         /* in which all locks were looked for once (hold.c) */
    uint64_t watermark_leaps_ns; /* when a watermark that has fallen behind may catch up; 0: it is not waiting to */
    hlc_t watermark_wanted;      /* a range deletion waits for the watermark to reach this */
    hlc_t round_watermark;       /* at the beginning of the history sweep's last round */
    uint64_t vain_until_ns; /* that round has found nothing so far, so the next waits until then for a new watermark */
};

/* What waits, or is under way. */
struct queues {
    uint64_t ingested_index; /* of the last entry that was an ingested run (ingest.c); 0 is always safe */
    /* leader: writes */
    struct buf batch; /* ops of the entry being gathered, each with its length */
    struct replica_request **batch_requests;
    struct bytes batch_large; /* not empty: the batch's only op, where its request has it, instead of in `batch` */
    struct buf *batch_whole;  /* … and its request's `whole` */
    size_t batch_count, batch_cap;
    uint64_t batch_timestamps;
    bool batch_weak;       /* some of its requests are answered once it is proposed (weak.c) */
    bool batch_background; /* one of its ops has OP_BACKGROUND */
    bool batch_seals;      /* one of its ops seals a key, … */
    uint64_t seal_index;   /* … and the last entry proposed of which that is so (weak.c) */
    struct list pending;   /* requests waiting to enter a batch (after an overloaded or limit-bound turn) */
    uint64_t pending_bytes;
    uint64_t proposed_ns;     /* when it last proposed a batch */
    uint64_t relaxed_bytes;   /* proposed since it was relaxed (host_relax.c); 0: it is not */
    uint64_t prompt_until_ns; /* it is not relaxed before this time */
    struct list flights;
    struct list answers;                          /* flights that are applied, and wait for more disks (acks.c) */
    struct map holds;                             /* hold.c: token → struct hold */
    struct buf holds_at;                          /* where the look for locks goes on; empty: from the beginning */
    struct buf history_at;                        /* … and that for history rows */
    uint64_t history_seen, history_round_applied; /* in this round; applied at its beginning */
    uint64_t history_asked_ns, history_spent_ns;  /* when the last look began; what this round's looks have taken */
    uint64_t history_write_bytes;                 /* of the replica's load, after the last batch */
    uint64_t history_rest_until_ns;               /* the next round does not begin before */

    struct txn_leader *txn;        /* NULL: it has seen no transaction lately */
    struct buf handed_locks;       /* the data of an ENTRY_LOCKS that the next leader has yet to take over */
    uint64_t handed_ns;            /* when that was applied */
    uint64_t advisory_after_ns;    /* it grants no advisory lock before this time */
    uint64_t advisory_after_index; /* … nor before this entry is applied; UINT64_MAX: it has yet to be proposed */

    struct list reads; /* waiting for raft_read, a fetch, or applied to catch up; by id */
    struct map reads_by_id;
    uint32_t reads_out; /* confirmed, and waiting for rows from the disk */
    struct list waits;
    struct list awaits, awaits_due; /* await.c */
    struct map awaited;             /* hash of a head row's key → who waits for it */
    struct map await_lines;
    uint64_t await_lengths;       /* bit n: somebody has waited for keys that begin with certain n bytes */
    struct written_keys *written; /* NULL: nobody asks for them */

    /* apply */
    struct list prefetches;      /* of entries appended and not applied (prefetch.c) */
    struct buf hints;            /* rows that these name (prefetch.c) */
    uint64_t prefetched_to;      /* the last entry that prefetch_committed was called for */
    struct map windows_dirty;    /* sessions whose row has to be put */
    struct entry **read_entries; /* that raft no longer has in memory */
    size_t read_count, read_at;
    struct stuck stuck;
    uint64_t clone_index, clone_waits_ns; /* the last entry that had to wait for its source (clone.c), and since when */
};

/* There may be a hundred thousand that nobody asks for anything. So what is large and rarely there has a pointer (replica_rest), and
 * what is small stands together: between larger fields each would take eight bytes. */
struct replica {
    struct host *host;
    struct queues *queues; /* NULL: all are empty. Who puts something in asks queues() */
    uint64_t partition_id, replica_id;
    uint32_t table;
    uint32_t fetch_tries;
    uint32_t rebuilds : 31; /* asked for since it was fenced */
    bool has_sought : 1;    /* the next entry is a MERGE, for which the closed copy was looked for on the disk */
    unsigned sweeps;        /* proposals of the sweep under way */
    unsigned jobs;          /* under way with a pointer to this replica: free only at 0 */
    uint16_t behind;        /* bits, by the order in `followers`: voters that keep answers waiting (acks.c) */
    uint8_t admit_state, admit_class; /* the enums of these names */
    uint16_t scrub_count : 14;
    bool scrub_wanted : 1; /* as the leader, it does not wait for scrub_at_ns */
    bool is_copy : 1;      /* it has rows from a snapshot that no scrub has confirmed. In the applied row, too */
    uint16_t watched_count;
    uint32_t due_at;         /* its place in host.due */
    uint8_t wanted_hold : 7; /* enum hold_need, as the catalog said last */
    bool only_marked : 1;    /* while split_index is set: all of those that are not durable are lone MARKs */
    bool by_snapshot : 1;    /* it has nothing, and the log from its beginning is not for it (split.c) */
    bool installing : 1;     /* a snapshot is being put in place of the state: nothing is applied */
    bool applied_dirty : 1;  /* the applied row has to be put before the next engine batch */
    bool fetching : 1;       /* apply waits for an entry that takes long */
    bool running_off : 1;    /* outcome windows are a worker's; or long_run is set */
    bool reading : 1;        /* apply reads entries that raft no longer has in memory */
    bool stopped : 1;
    bool
        fenced : 1; /* stopped because its rows are wrong; its log is not: it votes and acknowledges, and asks for other rows */
    bool promised_at_most : 1; /* clients were answered up to `promised`, or not so far: it was started anew since */
    bool born : 1;             /* a split made it since this process began */
    bool closing : 1;          /* CLOSE is in the log: nothing is served or proposed from here on (merge.c) */
    bool finding_middle : 1;
    bool is_stirred : 1;      /* it is in host.stirred */
    bool retention_known : 1; /* wanted_retention_ms was heard */
    bool copies_held : 1;     /* replica_hold_copies */
    bool is_watched : 1;      /* it is in host.watched */
    bool dropped : 1;
    bool unflushed : 1;           /* it is in host.unflushed */
    uint8_t scrub_round_bits : 6; /* the bits of the round's length in ns when scrub_at_ns was set; 0: it never was */
    struct point lo, hi;          /* replicated state, once anything is applied */
    struct partitioner by;        /* the table's */
    struct kept_point first_hi;   /* hi at the log's beginning */
    struct raft *raft;
    struct {
        uint64_t keys, load, busy, bytes, plan_epoch, at_ns;
        uint32_t hi; /* its hash */
        bool copies;
        uint16_t behind;
        uint64_t promised;
    } told;           /* leader: what it last reported of itself, but for its members */
    struct link busy; /* in host.busy: has something to do at the end of this turn */
    uint64_t due_ns;  /* when a tick has to look at it again; UINT64_MAX: never (host_due.c) */

    /* state machine */
    uint64_t applied, applied_term;
    hlc_t applied_ts, last_ts;
    hlc_t write_stamp; /* txn/write_stamp.h */
    hlc_t read_ts;     /* the highest timestamp at which reads were served */
    struct op_counters counters;
    struct kept_point
        mark; /* where it is being split: what ops change behind it is counted apart; in slot 0: it is not */
    uint64_t plan_epoch, mark_index; /* split.c: the newest plan applied, and the entry of its MARK */
    uint64_t gained;        /* the epoch of the plan by which it last got places; 0: those that it was founded with */
    uint64_t into;          /* it is closed, and this partition is to take it over (merge.c); 0: it is open */
    hlc_t split_ts;         /* of the first split on the way from a founded partition to this one; 0: none */
    uint64_t split_index;   /* of the last SPLIT, MERGE, CLOSE or lone MARK applied that is not durable yet; 0: none */
    struct interval *slots; /* in host.slots; NULL: they are not known yet */
    struct windows windows;
    struct buf applied_config; /* as of applied, encoded; empty: none yet */
    struct long_run *long_run; /* an entry whose rows are being written, some a turn */
    struct replica_stop *stop; /* NULL: it never was stopped */
    uint64_t
        ask_catalog_ns;  /* when it may next propose something (takeover.h, in_sync.h); 0 while it follows a leader */
    struct unfit *unfit; /* leader: RAFT_VOTERS_MAX who told that they are fenced, and so can't lead; NULL: nobody */
    char *damage_text;   /* what was found wrong with its log when it was opened; NULL: nothing */
    uint64_t durable_applied; /* as of the last flush */
    uint64_t bytes;           /* about what its rows take on disk, as of then */

    /* leader */
    struct link held;    /* in host.held: a batch waits for a higher limit of the clock, or for room in the raft */
    struct ahead *ahead; /* ahead.c: entries that are answered and not applied yet; NULL: none are */
    uint64_t promised, promised_term; /* … up to where clients were answered so, as leader of that term */
    hlc_t promised_ts;                /* the last timestamp of that */
    uint64_t led_last;              /* the last term in which it led; 0: none that is known. In the applied row, too */
    uint64_t open_term;             /* loss.c: it led in that term, and has not told how it ended; 0: none */
    struct catalog_term *began;     /* … how the term began that it leads an asynchronous partition in; else NULL */
    uint64_t log_end, log_end_term; /* the last entry handed to the log */
    struct follower *followers;     /* acks.c: RAFT_VOTERS_MAX; NULL: nobody keeps answers waiting */
    uint64_t acks_due_ns;           /* … when they have to be looked at again; UINT64_MAX: no need */
    uint64_t await_check_ns;
    uint64_t led_term;   /* the term whose floor the clock was raised for */
    uint64_t nears_term; /* in which followers asked it for strong reads of theirs (near.c) */
    struct near *near;   /* not a leader's alone; NULL: nobody asked for such reads */
    uint64_t change_retry_ns, transfer_retry_ns;
    uint64_t sweep_ns, scrub_at_ns;
    uint64_t scrub_index;         /* of the scrub whose reports or verdict it awaits; 0: none */
    struct scrub_report *scrub;   /* NULL: none */
    uint64_t born_ns;             /* when it campaigned to be the first leader of a new group; 0: not, or long ago */
    struct point *barrier;        /* a SPLIT is in the log: nothing is served or proposed from here on; NULL: none */
    int64_t barrier_keys;         /* how many there were behind it as of MARK */
    uint64_t marked_term;         /* in which it proposed a MARK; 0: none, or that came to nothing */
    struct split_count *counting; /* … and counts the rows behind it */
    /* merge.c: the left one's leader */
    struct merge_wanted *merge; /* NULL: none ever was */
    uint64_t merge_term;        /* in which it proposed MERGE; 0: none */
    /* … the right one's */
    uint64_t ready_epoch, ready_ns; /* the left one's leader said that he is, for this plan, then */
    uint64_t closed_said_ns;        /* each copy: when it last told him */
    struct sweep_places *sweep_at;  /* where it goes on; NULL: from the beginning */
    struct cuts *cuts;              /* where it could be split; NULL: it never was large enough */
    uint64_t wanted_retention_ms;   /* as the catalog says */
    uint64_t history_none_applied;  /* applied at the beginning of a round that saw no history rows */

    struct snapshot_send *sends; /* each leads to the next */
    struct snapshot_receive *receive;
    uint64_t held_ns;     /* since when copies_held is so, or is not */
    uint64_t retired_for; /* the partition that took its rows over; 0: none did */

    struct link admit_link; /* in a list of host.admission[admit_class], unless ADMIT_IDLE */
    uint64_t admitted_ns;
    struct link scan_link;    /* in host.scan */
    uint64_t lease_event;     /* the last of liveness.events that its raft was told of */
    struct link applied_link; /* in host.applied: its applied row has to be put before the next engine batch */
    uint64_t asked_ns;        /* when the last request came, or the last entry with ops */
    struct load load;
    struct demand *demand;      /* NULL: it does not lead a partition of a database */
    struct link loaded;         /* in host.loaded */
    struct replica_share share; /* its part of the host's totals */
    store_addr_t *watched;      /* stores of its members: they are in liveness because of this replica */
    uint64_t watched_index;     /* of the configuration */
};
_Static_assert(sizeof(struct replica) <= 1280,
               "the next size class takes 256 bytes more: put rare state behind a pointer");

/* What a client will ask for next who is told a range part by part (disk_read.c). */
#define NEXT_PARTS_MAX 8 /* of a store; each takes as much memory as an answer */
struct next_part {
    struct replica *replica; /* NULL: the place is free */
    struct buf op;           /* as it will come */
    struct disk_read *read;  /* of it; NULL: none, as he may not go on */
    uint64_t since_ns;
};

/* host_repair.c */
struct repair {
    char dir[512];     /* the store's */
    bool aside;        /* a damaged engine was set aside, and is still there … */
    uint64_t through;  /* … with the rows of replicas up to this id */
    bool told;         /* the engine is damaged and can't be replaced: it was said */
    uint64_t look_ns;  /* of the next repair_tick that does something */
    uint64_t retry_ns; /* the wait after the last removal that failed; 0: none has */
    size_t at;         /* among the replicas: who asks for rows next */
};

struct host {
    struct host_options options;
    struct host_limits limits;
    struct env *env;
    struct env_loop *loop;
    struct mesh *mesh;
    store_addr_t self;
    const struct catalog *catalog; /* the shard's; NULL: none yet */
    uint8_t role;                  /* enum cluster_role, by that catalog */
    uint64_t required_epoch;       /* host_require_catalog */
    struct eviction *eviction;     /* NULL: it has led no partition of a cache table */
    struct log *log;
    struct engine *engine;
    struct rows *rows;
    struct env_worker *worker; /* flushes, drops, snapshots, checksums */
    struct {
        _Atomic uint64_t tickets, unhurried; /* the last one given; that of the last job that began to take its time */
    } work;
    struct liveness liveness;
    struct hlc clock;
    struct map replicas; /* partition id → struct replica */
    struct list busy;
    struct list after;
    struct env_task turn;
    struct env_timer tick;
    uint64_t tick_ns, ticked_ns;    /* its usual distance; when it last fired */
    uint64_t turn_ends_ns;          /* see host_turn_is_over */
    uint64_t wrote_rows_ns;         /* when dirty rows were last given to the engine */
    uint64_t next_tick_ns, busy_ns; /* when it fires next; when a replica was last seen to have been woken */
    bool woken, quiet;              /* a replica was woken since the last tick; the next tick is far */
    struct list held;               /* replicas whose batch is held back */
    struct due_heap due;            /* replicas that a tick has to look at, the next first */
    uint64_t hurried_ns;            /* when beats were last sent before their time (host_ask_limit) */
    hlc_t bound_wanted;             /* being made durable; 0: none */
    uint64_t bound_position;
    struct list applied;        /* replicas whose applied row is to be put */
    struct list nears;          /* replicas that ask their leaders how far they are (near.c) */
    struct list kept_proofs[2]; /* those that do so unasked, by enum proof_upkeep less one */
    uint64_t kept_proofs_due_ns[2];
    struct list remotes;      /* requests from gates elsewhere, under way here (request.c) */
    struct map remote_awaits; /* … those that are awaits, by a hash of the gate and its request id */
    uint64_t notes_ns;        /* when they were last told of what takes long */
    struct map generations;   /* replica id → its set's generation, as a pointer; absent: 0 */
    struct map replays;       /* gate and lane: (node << 16 | shard) << 1 | bulk → struct replay of its requests */
    struct map dropping;      /* partition id → its former replica, until its rows are gone */
    struct map openings;      /* partition id → struct opening (host_open.c) */
    struct map kept_out;      /* partition id → the one that had its slots when it was to be opened, as a pointer */
    struct list open_queue;
    unsigned opens_out;     /* of them: being read */
    struct intervals slots; /* of the replicas (host_slots.c) */
    struct {
        uint64_t from, to;
    } merged[MERGED_MAX]; /* partitions taken over here lately, and by whom: for those who still ask for them */
    size_t merged_at;
    struct list dropped; /* waiting for their jobs to end, or for other drops to (through replica.busy) */
    bool drops;          /* rows of some are being dropped */
    struct admit_window admission[ADMIT_CLASSES];
    struct list scan;   /* all replicas, rotated as they are checked for lease changes */
    size_t scan_left;   /* how many at its front are still to be checked */
    struct list early;  /* struct early_vote */
    struct list parked; /* requests for slots of which it will be known in a moment who serves them (split.c) */
    size_t parked_count;
    bool leaving;       /* its node stops */
    bool strange_beats; /* some could not be read: it was said */
    struct repair repair;
    struct host_space space;
    struct host_memory memory;
    bool failed;
    char failed_text[300];
    bool closing;
    struct id_queue unflushed; /* partitions whose log a flush may shorten */
    struct id_queue kept_logs; /* … and those whose log it could not, as a follower needed it */
    struct list loaded;        /* replicas that have counted requests lately */
    struct buf stirred;        /* uint64_t: partitions whose replica has had a turn since it was last found well */
    bool flushing, flush_wanted;
    bool cleaned;                    /* host_clean has looked through the store */
    unsigned long_runs, checkpoints; /* under way; one excludes the other */
    uint64_t flushed_ns;
    uint64_t erased_ns; /* the first deletion of keys by range since the last flush began; 0: none */
    uint64_t measured_ns, measured_disk_bytes; /* when the size of an idle engine was last looked at; what it was */
    struct {
        double rounds;     /* the engine's size, in units of what may be scrubbed in a round of the usual length */
        uint64_t until_ns; /* then it is measured again */
    } scrub_size;
    uint64_t flushed_needed_bytes; /* what the log held of needed entries after the last flush */
    uint64_t stalled_since_ns;
    bool engine_busy;
    unsigned snapshots;     /* sending or receiving */
    struct buf catching_up; /* snapshot.c: members for which logs are kept after their snapshots */
    struct buf refusals;    /* snapshot.c: members that have refused their snapshots */
    struct {
        struct background budget;
        struct list held; /* requests, oldest first */
        uint64_t held_bytes;
        uint64_t held_count;     /* since the store was opened */
        atomic_bool has_clients; /* the budget's, for other threads */
    } background;
    struct {
        struct buf partitions; /* uint64_t: those that were relaxed since the timer last fired */
        struct env_timer timer;
    } relax;
    struct pace copies_out, copies_in;
    uint64_t copy_rate;               /* bound for each partition that sends, in bytes a second; 0: none */
    uint64_t paced_batches, paced_ns; /* of the log's syncs, up to which the paces have heard */
    uint32_t awaits, holds;
    uint64_t read_id_last;
    struct list read_fetches, write_fetches; /* of the files of these names */
    size_t write_fetch_count, write_fetch_bytes;
    unsigned plans; /* prefetch.c */
    uint64_t planned_bytes;
    struct next_part next_parts[NEXT_PARTS_MAX];
    struct stage stage;
    struct buf scratch, results, message;
    struct hot hot;
    struct recent_deletes deletes;
    struct permits *permits; /* NULL: no other shard has ever read here */
    struct list watches;     /* of recent_writes.c, the least recently asked first */
    size_t watch_bytes;
    struct map saved_watches; /* a replica id → its watches from before the restart, until it is open */
    size_t written_bytes;     /* of all lists of written_keys.h */
    struct map watched;       /* the address of a replica → its watches */
    struct host_stats stats;  /* its leaders, keys, expires and damaged are kept up to date by host_share */

    struct map rosters; /* the address of an ordered table's replica → its roster (txn/grace.c) */
    size_t packed_lock_bytes, grant_history_bytes; /* of all its leaders */
    struct {
        uint64_t sync_started_ns, sync_paused_ns; /* of the sync under way; how long the loop stood still during it */
        uint64_t settled_ns;                      /* when, during a stall, no leader was last about to leave */
        uint64_t timers_from_ns;
        bool holds_timers; /* those of Raft, after a pause */
    } stall;
};

uint64_t host_now(struct host *h);
/* Whether the replicas have had their time in this loop iteration, so that further work should wait for the next. */
bool host_turn_is_over(struct host *h);
void host_took(struct host *h, enum pace_signal s, uint64_t ns); /* what others wait for: copying makes way */
/* The replica has something to do: it is seen to at the end of this turn. */
void host_wake(struct replica *r);
void host_applied(struct replica *r);          /* its applied row has to be in the next engine batch */
void host_watch_config(struct replica *r);     /* the members may have changed: watch their stores */
void host_share(struct replica *r, bool here); /* counts it among the host's totals as it is now, or no more */

/* host_admit.c */
void admit_init(struct host *h);
void admit_add(struct replica *r); /* with host.replicas */
void admit_remove(struct replica *r);
bool admit_try(struct replica *r, uint64_t now);   /* true: it holds a slot; false: it is not queued for one */
void admit_timer(struct replica *r, uint64_t now); /* ticks its raft, now or when a slot is free */
void admit_release(struct replica *r);             /* gives its slot back if it is done */
void admit_leases_changed(struct host *h);         /* the next turns tell the replicas concerned */
void admit_turn(struct host *h);
void admit_tick(struct host *h, uint64_t now);
bool replica_in_use(const struct replica *r); /* it had a request lately, or holds the catalog */

/* host_background.c */
bool host_background_takes(const struct replica_request *q);
enum status host_background_submit(struct replica *r, struct replica_request *q); /* as replica_submit */
void host_background_tick(struct host *h, uint64_t now);
void host_background_refuse(struct host *h, const struct replica *r, enum status st); /* those held for r; NULL: all */
bool host_has_clients(void *host);                                                    /* any thread */

/* host_due.c */
void due_set(struct replica *r, uint64_t due_ns); /* UINT64_MAX: a tick need not look at it */
struct replica *due_first(const struct host *h);  /* NULL: none */
void due_update(struct replica *r, uint64_t now); /* from what it is waiting for now */
void due_deinit(struct host *h);
/* Gives back the memory that only work needs, if there is none; the next work takes it anew. */
void replica_rest(struct replica *r);
bool replica_waits(const struct replica *r); /* for what a later turn may bring, without being woken */
/* Brings a row, or the rows of [lo, hi) if hi is not empty, into memory; then the replica has a turn. False: not now. */
bool host_fetch(struct replica *r, struct bytes lo, struct bytes hi);
void host_fail(struct host *h, enum status st, const char *text);
void host_send_raft(struct host *h, struct replica *r, const struct raft_message *m, bool after_sync);

/* host_open.c */
void host_open_again(struct host *h, uint64_t partition_id);   /* the rows of an earlier replica are gone */
bool host_open_abandon(struct host *h, uint64_t partition_id); /* drops one that is being opened; false: none is */
void host_open_deinit(struct host *h);

/* host_work.c. A job that no request waits for gets a ticket, which its run shows to host_take_time. From then on its flushes rest between
 * pieces, and host_may_rest is true (any thread), until another job is submitted or host_hurry is called. */
void host_submit(struct host *h, struct env_job *job);
void host_submit_unhurried(struct host *h, struct env_job *job, uint64_t *out_ticket);
void host_take_time(struct host *h, uint64_t ticket);
bool host_may_rest(void *host);
void host_rest(struct host *h, uint64_t rows); /* by such a job after each row, with their number: rests now and then */
void host_hurry(struct host *h);

void host_tick_soon(struct host *h);
void host_ask_limit(struct host *h);     /* a batch waits for a higher limit of the clock: it is asked for now */
void host_drop_later(struct replica *r); /* its rows, once no job points at it */
void host_reap_dropped(struct host *h);  /* frees what was dropped once no job points at it any more */
void host_flush_soon(struct host *h);    /* what was put into the rows has to be durable soon */
void host_flush_erased(struct host *h);  /* keys were deleted by range: their space comes back only after a flush */
/* About what the rows of the points take on disk. On workers. */
uint64_t host_range_bytes(struct engine *e, uint32_t table, const struct point *lo, const struct point *hi);
static inline bool space_is_history(unsigned space)
{
    return space == SPACE_HISTORY || space == SPACE_ELEMENT_HISTORY || space == SPACE_CHANGE;
}
void host_write_rows(struct host *h); /* gives the dirty rows to the engine; if that is busy, the next tick does */
void host_flush_if_due(struct host *h, uint64_t now); /* host_flush.c */
void host_note_unflushed(struct replica *r);          /* it may have applied something: the next flush looks at it */
bool host_log_pressed(
    const struct host *h); /* so much of the log is needed that nobody's convenience keeps more of it */

/* replica.c */
struct replica *replica_new(struct host *h, const struct replica_spec *spec);
void replica_free(struct replica *r);
uint64_t
replica_news_due(const struct replica *r); /* leader: when it has to report again; UINT64_MAX: nothing is new */
struct queues *replica_queues_new(struct replica *r);
static inline struct queues *queues(struct replica *r) { return r->queues != NULL ? r->queues : replica_queues_new(r); }
/* Leader: does the op name a sealed key, or may it by the time it is applied? */
bool replica_may_meet_seal(struct replica *r, const struct op *op);
void replica_turn(struct replica *r);        /* all that its raft and its queues ask for */
void replica_put_applied(struct replica *r); /* before an engine batch */
/* The configuration as of `applied`. False: there is none yet. */
bool replica_applied_config(const struct replica *r, struct raft_config *out);
void replica_set_applied_config(struct replica *r, const struct raft_config *c);
/* ST_CORRUPT, ST_VERSION: the row is of a later build. Some of it may be in r then. */
enum status replica_load_applied(struct replica *r, struct bytes row, struct error *err);
uint64_t replica_applied_owner(struct bytes row); /* the replica whose row it is; 0: that can't be told */
void replica_encode_applied(const struct replica *r, struct buf *out);
/* What is replicated of slots and splits, in applied rows and snapshots. */
void replica_encode_slots(const struct replica *r, struct buf *out);
bool replica_decode_slots(struct reader *in, struct replica *r);
/* Does it end elsewhere than in the beginning, or have more? Then its log from the beginning is for nobody new. */
bool replica_reshaped(const struct replica *r);
void replica_stop(struct replica *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/* acks.c */
uint64_t acks_index(const struct replica *r); /* leader: answers about entries up to here may go */
/* Leader: could a write be answered soon? If not, `why` says what is missing. */
bool acks_possible(const struct replica *r, char *why, size_t size);

/* ahead.c: of asynchronous tables */
void ahead_run(struct replica *r); /* answers what its own disk has by now */
void ahead_end(struct replica *r);
void ahead_view(struct replica *r,
                struct op_view *view);         /* looks through what was answered; view->counters is filled in */
uint64_t ahead_index(const struct replica *r); /* what a read shows: up to which entry, and its timestamp */
hlc_t ahead_ts(const struct replica *r);
bool ahead_pause(struct replica *r);        /* true: ask again, in a turn in which the rows are all there is */
bool ahead_active(const struct replica *r); /* do reads look through the overlay? */

/* replica_apply.c */
/* Was the op applied before? If its session tells, or can't tell any more, that is appended to out. */
enum window_answer replica_outcome(const struct replica *r, const struct op *op, struct buf *out);
void replica_apply(struct replica *r);
void replica_forget_read(struct replica *r); /* entries that were read from the log to be applied */
void flight_free(struct flight *f);
/* As replica_answer_entry, this may take the memory of `results`, and leave it empty. */
void replica_answer_ahead(struct replica *r, const struct entry *e, hlc_t ts, struct buf *results,
                          const uint32_t *ends);
void replica_answer_waiting(struct replica *r); /* those that enough disks have now (replica_answer.c) */
/* weak.c */
/* Before a write joins a batch: may it be answered once that is proposed? Then its level stays LEVEL_WEAK, and `evaluated` is the answer. */
void weak_prepare(struct replica *r, struct replica_request *q, const struct op *op);
void weak_answer(struct replica *r, struct flight *f);    /* its entry was proposed */
void replica_long_abandon(struct replica *r);             /* it is being dropped or freed */
void replica_forgot_session(void *ctx, uint64_t session); /* for windows_evict; ctx: the replica */
/* near.c */
bool near_serves(const struct replica *r, const struct consistency *c); /* without the leader's lease? */
bool near_waits(const struct level *l);                                 /* for an answer of its leader */
bool near_allows(struct replica *r, struct consistency *c, uint64_t now);
bool near_holds(const struct replica *r, const struct replica_request *q);
enum status near_submit(struct replica *r, struct replica_request *q);
void near_on_question(struct host *h, const struct mesh_frame *f);
void near_on_answer(struct host *h, const struct mesh_frame *f);
void near_turn(struct host *h);                                  /* sends the questions of this turn */
uint64_t near_tick(struct host *h, uint64_t now);                /* returns when the next question is due */
void near_note_loaded(struct replica *r, const struct entry *e); /* from its log, while it is opened */
void near_free(struct replica *r);                               /* forgets what was proved, too */
/* prefetch.c */
void prefetch_entry(struct replica *r, struct entry *e); /* it is appended, in place of any at its index or above */
bool prefetch_ready(struct replica *r, const struct entry *e); /* false: wait; the replica is woken */
void prefetch_committed(struct replica *r, struct entry *e); /* it may have come from the log, without prefetch_entry */
/* The next entry to be applied has missed these rows; prefetch_ready says when they are there. */
struct row_names;
void prefetch_missed(struct replica *r, const struct entry *e, const struct row_names *names);
struct fetch_set *prefetch_rows_of(struct replica *r, const struct entry *e); /* of the next entry; NULL: it has none */
/* The entry is a step of a large commit whose scans hardly wait for the disk, so they need not give up at a block that is not at hand. */
bool prefetch_allows_scan(struct replica *r, const struct entry *e);
size_t prefetch_warm(struct host *h, const struct list *busy); /* about to have their turn; how many were seen to */
void prefetch_applied(struct replica *r);
void prefetch_forget_all(struct replica *r);
/* disk_read.c */
void disk_read_forget(struct replica *r); /* what was read before it was asked for: its rows are replaced, or it goes */
void disk_read_tick(struct host *h, uint64_t now);
/* Runs a read on the rows as they are (read_ts is 0), or as they were. newest: of what is applied. */
enum status replica_run_read(const struct op *op, struct op_view *view, hlc_t read_ts, hlc_t newest,
                             struct buf *result);

/* replica_lead.c, replica_batch.c, replica_answer.c, replica_demand.c */
bool replica_is_of_database(const struct replica *r);
void replica_note_run(struct replica *r);                                          /* a bulk load has sent a run */
struct op_counters replica_served_counters(const struct replica *r);               /* of what is served, for reads */
bool replica_read_leased(struct replica *r, const struct op *op, struct buf *out); /* replica_read_now, not counted */
enum status replica_enqueue(struct replica *r, struct replica_request *q);         /* the last step of replica_submit */
void replica_close_batch(struct replica *r);
struct write_results replica_results_for(struct replica *r, const struct entry *e);
void replica_answer_entry(struct replica *r, const struct entry *e, struct buf *results, const uint32_t *ends,
                          size_t n);
/* A worker runs the entry, so its requests take longer. NULL: it still does, and more may have been queued behind it. */
void replica_working_at(struct replica *r, const struct entry *e);
void replica_lost_leadership(struct replica *r);
void replica_serve_reads(struct replica *r, const struct raft_read *reads, size_t count);
void replica_run_reads(struct replica *r);
void replica_refuse_read(struct replica *r,
                         struct replica_request *q); /* it waits in r.reads: the leader is to be asked */
/* Does it lead now, by its lease, and has all that was ever acknowledged? Then what comes after its commit index is stamped above
 * *out_ts. */
bool replica_vouches(struct replica *r, hlc_t *out_ts);
void replica_run_waits(struct replica *r);
/* Transactions wait for a partition's first retention, so that does not wait for a tick. */
void replica_sweep_first(struct replica *r);
void replica_sweep(struct replica *r, uint64_t now);
bool replica_may_erase(struct replica *r, hlc_t retired); /* if not, the sweep raises the watermark when it may */
bool replica_sweeps(const struct replica *r);             /* is there anything to sweep? */
/* await.c */
enum status await_begin(struct replica *r, struct replica_request *q);
void await_changed(struct replica *r, const struct stage *stage); /* an entry is about to be committed */
void await_run(struct replica *r);
void await_end_all(struct replica *r);
void await_split(struct replica *r);      /* its last slots are another partition's now */
void await_look_again(struct replica *r); /* its keys are being handed over, or rows came past the stage */
/* hold.c */
void hold_watch(struct replica *r,
                struct op_view *view);                  /* what runs on it tells of who holds locks. On the loop only */
void hold_look(struct replica *r);                      /* for some more of those not heard of */
bool hold_looks(const struct replica *r);               /* … soon, for they were not all looked for in this term */
void hold_forget_all(struct replica *r, bool leads_on); /* but for those that are being ended, if it does */
/* host_repair.c */
enum status repair_open_engine(struct host *h, const char *dir, const struct engine_options *options,
                               struct error *err);
bool repair_took_rows(const struct host *h, uint64_t replica_id); /* if it had any, they were set aside */
void repair_tick(struct host *h, uint64_t now);
void repair_next(struct host *h); /* a replica has got its rows */
/* The store fails. If that is for damage of the engine: marks it for the next start if it can be replaced, and says what to do. */
void repair_explain(struct host *h, struct error *failure);
/* rebuild.c */
bool rebuild_ask_now(struct replica *r); /* false: it does not wait for rows, or knows nobody to ask */
bool rebuild_has_no_rows(const struct replica *r);
void replica_fence(struct replica *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void rebuild_load(struct replica *r, struct bytes text); /* at opening: it was fenced */
void rebuild_begin(struct replica *r, const char *why);  /* while opening it: it has none */
void rebuild_tick(struct replica *r, uint64_t now);
uint64_t rebuild_due(const struct replica *r); /* when rebuild_tick has something to do */
void rebuild_asked(struct replica *r, uint64_t by, uint64_t applied, bool wants); /* leader */
bool rebuild_unfit(const struct replica *r, uint64_t replica_id, uint64_t now);   /* leader */
void rebuild_sent(struct replica *r, uint64_t to); /* leader: it has installed a snapshot, and may lead again */
void rebuild_give_up(struct replica *r);           /* its rows count as they are */
void rebuild_done(struct replica *r);              /* a snapshot has replaced the rows */
/* split.c */
bool split_apply_mark(struct replica *r, const struct entry *e,
                      enum status *out_st); /* false: not now, as scrub_apply */
enum status split_apply(struct replica *r, const struct entry *e);
void split_lost_leadership(struct replica *r);
bool split_park(struct replica *r, struct replica_request *q); /* false: it need not wait, or has no room to */
void split_unpark(struct host *h);                             /* those that need not wait any longer */
void split_unpark_all(struct host *h, const struct replica *r, enum status st); /* refuses them: r goes; NULL: all do */
/* An entry of the replica's own, stamped above all that was stamped or read here. False: not now. */
bool split_propose(struct replica *r, uint8_t kind, const struct buf *data);
void split_early_vote(struct host *h, uint64_t partition_id, const struct raft_message *m);
void split_take_early_votes(struct replica *child);
void split_free_early(struct host *h);
/* merge.c */
enum { MERGE_READY = 4, MERGE_CLOSED = 5, MERGE_FLUSHED = 6 }; /* verdicts of scrub_send */
void merge_heard(struct replica *r, uint64_t from, uint8_t what, uint64_t epoch);
void merge_say_flushed(struct replica *r); /* a lone MARK has become durable */
void merge_free(struct replica *r);
void merge_tick(struct replica *r, uint64_t now);
uint64_t merge_due(const struct replica *r);                      /* when merge_tick has something to do */
bool merge_apply_close(struct replica *r, const struct entry *e); /* false: it can't be read */
bool merge_apply(struct replica *r, const struct entry *e, enum status *out_st); /* false: not now, as scrub_apply */
/* host_replica.c */
/* r's rows are by's now: nothing of it is left but its log, until that is durable. */
void host_retire(struct replica *r, struct replica *by);
void host_drop_now(struct replica *r); /* as host_drop_replica, whatever it is waiting for */
/* The partition's replica here, or that of the one that took it over lately; NULL: neither. */
struct replica *host_replica_or_heir(const struct host *h, uint64_t partition_id);
static inline uint64_t replica_generation(const struct replica *r)
{
    return r->by.kind == EVERYWHERE ? (uintptr_t)map_get(&r->host->generations, r->replica_id) : 0;
}
/* Is it one of several replicas of a multi table? Each is a partition with one voter (table/replica_sets.h). */
static inline bool replica_has_others(const struct replica *r)
{
    return r->by.kind == EVERYWHERE && sets_replicas(r->by) > 1;
}
void host_takes_slots(struct replica *r); /* r->lo or r->hi has changed, or is known now */
/* Another replica here that has some of these slots of r's table, or whose rows are still being dropped from them; NULL: none. */
struct replica *host_in_the_way(struct replica *r, const struct point *lo, const struct point *hi);
struct replica *host_replica_at(struct host *h, uint32_t table, const struct point *at); /* an open one, or NULL */
bool host_is_opening(const struct replica *r);
/* Removes the rows of r's table in [lo, hi), through the table of rows. */
void host_delete_rows(const struct replica *r, const struct point *lo, const struct point *hi);
/* As engine_checksum, over all rows of a partition. */
enum status host_hash_rows(struct engine *e, const struct engine_snapshot *s, const struct row_ranges *rows,
                           bool (*skip)(void *ctx, struct bytes key, struct bytes value), void *ctx, uint64_t *out_hash,
                           uint64_t *out_rows, struct error *err);
/* A replica that a split makes, with this state (its windows are taken). NULL: err says why. */
struct replica *host_add_child(struct host *h, const struct replica_spec *spec, struct replica *begins,
                               struct error *err);
/* scrub.c */
void scrub_send(struct host *h, store_addr_t to_store, struct replica *r, uint64_t to, const struct scrub_report *p,
                uint8_t verdict);
bool scrub_apply(struct replica *r, const struct entry *e); /* false: not now, the entry stays to be applied */
void scrub_on_frame(struct host *h, const struct mesh_frame *f);
void scrub_tick(struct replica *r);
bool scrub_counts_keys(const struct replica *r); /* counters.keys must be the number of its heads */
void scrub_note_copied_rows(struct replica *r);  /* it has got rows that no scrub has confirmed */
/* request.c */
void request_on_frame(struct host *h, const struct mesh_frame *f);
void request_tick(struct host *h, uint64_t now); /* tells other nodes' gates what is being worked at */
/* snapshot.c */
bool snapshot_sends(const struct replica *r);        /* rows to any member */
uint64_t snapshot_retained(const struct replica *r); /* the log keeps the entries above this index for such members */
void snapshot_start(struct replica *r, uint64_t to); /* for a member that was just heard from */
void snapshot_on_chunk(struct host *h, const struct mesh_frame *f);
void snapshot_on_ack(struct host *h, const struct mesh_frame *f);
void snapshot_tick(struct replica *r, uint64_t now);
void snapshot_end_doubts(struct replica *r, uint64_t index); /* at that entry, a witness had the same rows */
void snapshot_abort_all(struct replica *r);
void snapshot_free_all(struct replica *r); /* at the end, when the engine is closed */

/* ---- host_relax.c ---- */

void relax_init(struct host *h);
void relax_stop(struct host *h);
void relax_after_proposal(struct replica *r, size_t bytes, uint64_t now);
void relax_forbid(struct replica *r); /* somebody waits for this leader's followers */

#endif
