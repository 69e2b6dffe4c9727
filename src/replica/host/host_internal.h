/* host_internal.h - what the files of replica/ share: the structs behind host.h and replica.h.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_REPLICA_HOST_INTERNAL_H
#define CAIRN_REPLICA_HOST_INTERNAL_H

#define HOST_BUFFER_KEEP     (1u << 20) /* bytes of a buffer that is used again; larger ones, of large values, go back */
#define REPLICA_OP_BYTES_MAX (640u << 20) /* encoded, as it is logged */
#define APPEND_ENTRIES_MAX   1024         /* a store refuses an append with more */

#include <stdatomic.h>

#include "base/intervals.h"
#include "base/map.h"
#include "model/catalog/catalog_loss.h"
#include "replica/apply/replica_apply.h"
#include "replica/apply/stage.h"
#include "replica/apply/stuck.h"
#include "replica/apply/window.h"
#include "replica/apply/write_results.h"
#include "replica/fetch/write_fetch.h"
#include "replica/host/host.h"
#include "replica/host/host_admit.h"
#include "replica/host/host_background.h"
#include "replica/host/host_backlog.h"
#include "replica/host/host_due.h"
#include "replica/host/host_flush.h"
#include "replica/host/host_loop.h"
#include "replica/host/host_memory.h"
#include "replica/host/host_open.h"
#include "replica/host/host_replica.h"
#include "replica/host/host_space.h"
#include "replica/load/demand.h"
#include "replica/repair/catch_up.h"
#include "replica/repair/loss.h"
#include "replica/repair/scrub.h"
#include "replica/repair/snapshot.h"
#include "replica/replica_members.h"
#include "replica/replica_sweep.h"
#include "replica/reshape/merge.h"
#include "replica/reshape/split.h"
#include "replica/serve/near.h"
#include "replica/serve/request.h"
#include "replica/txn/recent_deletes.h"
#include "replica/txn/recent_writes.h"
#include "table/place.h"
#include "table/replica_sets.h"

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

/* What waits, or is under way. Invariants:
 * 1. pending_bytes counts the ops of the writes that are not answered yet, the weak writes that are not applied, and the kept results.
 * 2. Flights are in the order of their entries. */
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

/* A subject's state is a part, which its header declares with its invariants and their check. Only what many subjects share stands here.
 *
 * There may be a hundred thousand replicas that nobody asks for anything. So what is large and rarely there has a pointer
 * (replica_rest), and the single bits of several parts stand together: in its part, each would take eight bytes.
 *
 * Invariant: a fenced replica is stopped, and says why. */
struct replica {
    struct host *host;
    struct raft *raft;
    struct queues *queues; /* NULL: all are empty. Who puts something in asks queues() */
    uint64_t partition_id, replica_id;
    uint32_t table;
    unsigned jobs;          /* under way with a pointer to this replica: free only at 0 */
    unsigned rebuilds : 14; /* asked for since it was fenced */
    bool dropped : 1;
    bool stopped : 1;
    bool fenced : 1; /* its rows are wrong, and its log is not: it votes and acknowledges, and asks for other rows */
    bool installing : 1;       /* a snapshot is being put in place of the state: nothing is applied */
    bool running_off : 1;      /* outcome windows are a worker's; or apply.long_run is set */
    bool closing : 1;          /* CLOSE is in the log: nothing is served or proposed from here on (merge.c) */
    bool is_copy : 1;          /* it has rows from a snapshot that no scrub has confirmed. In the applied row, too */
    bool by_snapshot : 1;      /* it has nothing, and the log from its beginning is not for it (split.c) */
    bool born : 1;             /* a split made it since this process began */
    bool only_marked : 1;      /* while shape.split_index is set: all of those that are not durable are lone MARKs */
    bool promised_at_most : 1; /* clients were answered up to loss.promised, or not so far: it was started anew since */
    bool copies_held : 1;      /* replica_hold_copies */
    bool is_watched : 1;       /* it is in host.watch */
    bool unflushed : 1;        /* it is in host.flush.unflushed */
    bool gave_up_log : 1;      /* a member lacks entries that are gone, so later ones are not worth the backlog */
    bool keeps_split : 1;      /* a member may lack a SPLIT that is in its log */
    bool counts_as_leader : 1, counts_as_damaged : 1; /* in the host's totals */
    struct point lo, hi;                              /* replicated state, once anything is applied */
    struct partitioner by;                            /* the table's */
    struct kept_point first_hi;                       /* hi at the log's beginning */
    struct interval *slots;                           /* in host.slots; NULL: they are not known yet */
    struct link busy;                                 /* in host.turns.busy; once it is dropped, in host.drop.waiting */

    /* the state machine */
    uint64_t applied, applied_term;
    hlc_t applied_ts, last_ts;
    hlc_t write_stamp; /* txn/write_stamp.h */
    hlc_t read_ts;     /* the highest timestamp at which reads were served */
    struct op_counters counters;
    struct windows windows;
    struct buf applied_config; /* as of applied, encoded; empty: none yet */
    uint64_t durable_applied;  /* as of the last flush */
    uint64_t bytes;            /* about what its rows take on disk, as of then */

    struct replica_due due;
    struct replica_admission admission;
    struct apply_state apply;
    struct replica_shape shape;
    struct replica_splitting splitting;
    struct replica_merging merging;
    struct replica_members members;
    struct replica_loss loss;
    struct replica_sweep sweep;
    struct replica_scrub scrub;
    struct replica_copies copies;

    /* parts that few replicas have: NULL in the others */
    struct replica_stop *stop; /* it was stopped at some time */
    struct unfit *unfit;       /* leader: RAFT_VOTERS_MAX who told that they are fenced, and so can't lead */
    char *damage_text;         /* what was found wrong with its log when it was opened */
    struct ahead *ahead;       /* ahead.c: entries that are answered and not applied yet */
    struct near *near;         /* it was asked for follower reads */
    struct cuts *cuts;         /* where it could be split, once it was large enough */
    struct demand *demand;     /* it leads a partition of a database */

    /* leading and serving */
    uint64_t led_term;   /* the term whose floor the clock was raised for */
    uint64_t nears_term; /* in which followers asked it for strong reads of theirs (near.c) */
    struct link
        held; /* in host.log_waits.held: a batch waits for a higher limit of the clock, or for room in the raft */
    uint64_t await_check_ns;
    uint64_t
        ask_catalog_ns; /* when it may next propose something (takeover.h, in_sync.h); 0 while it follows a leader */
    uint64_t asked_ns;  /* when the last request came, or the last entry with ops */

    /* what it reports */
    struct load load;
    struct link loaded;                     /* in host.loaded */
    uint64_t counted_keys, counted_expires; /* its share of the host's totals */
    struct {
        uint64_t keys, load, busy, bytes, plan_epoch, at_ns;
        uint32_t hi; /* its hash */
        bool copies;
        uint16_t behind;
        uint64_t promised;
    } told; /* leader: what it last reported of itself, but for its members */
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

/* It has parts as a replica does. Invariant: the totals in `stats` are the sums of its open replicas' shares. */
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
    struct liveness liveness;
    struct hlc clock;
    bool strange_beats; /* some could not be read: it was said */
    bool leaving;       /* its node stops */
    bool closing, failed;
    char failed_text[300];

    /* storage */
    struct log *log;
    struct engine *engine;
    struct rows *rows;
    struct stage stage;
    struct map changed_rows;   /* by the address of a replica: its list (txn/changed_rows.h) */
    struct list applied;       /* replicas whose applied row is to be put */
    uint64_t wrote_rows_ns;    /* when dirty rows were last given to the engine */
    bool engine_busy;          /* … and it refused them */
    struct env_worker *worker; /* flushes, drops, snapshots, checksums */
    struct {
        _Atomic uint64_t tickets, unhurried; /* the last one given; that of the last job that began to take its time */
    } work;

    /* its replicas */
    struct map replicas;    /* partition id → struct replica */
    struct intervals slots; /* host_slots.c */
    struct map generations; /* replica id → its set's generation, as a pointer; absent: 0 */
    struct list loaded;     /* those that have counted requests lately */

    struct host_turns turns;
    struct host_ticks ticks;
    struct log_waits log_waits;
    struct due_heap due;
    struct host_admission admission;
    struct host_openings opening;
    struct host_drops drop;
    struct host_flush flush;
    struct host_backlog backlog;
    struct host_catch_up catch_up;
    struct host_background background;
    struct split_waits split_waits;
    struct host_copies copies;
    struct host_remotes remote;
    struct host_nears near;
    struct write_fetches write_fetch;
    struct host_watches watch;
    struct repair repair;
    struct host_space space;
    struct host_memory memory;
    struct hot hot;
    struct recent_deletes deletes;
    struct eviction *eviction; /* NULL: it has led no partition of a cache table */
    struct permits *permits;   /* NULL: no other shard has ever read here */
    struct {
        struct map rosters;                 /* the address of an ordered table's replica → its roster (txn/grace.c) */
        size_t packed_bytes, history_bytes; /* of all its leaders */
    } locks;
    struct {
        double rounds;     /* the engine's size, in units of what may be scrubbed in a round of the usual length */
        uint64_t until_ns; /* then it is measured again */
    } scrub_size;
    struct {
        struct buf partitions; /* uint64_t: those that were relaxed since the timer last fired */
        struct env_timer timer;
    } relax;
    struct {
        uint64_t sync_started_ns, sync_paused_ns; /* of the sync under way; how long the loop stood still during it */
        uint64_t settled_ns;                      /* when, during a stall, no leader was last about to leave */
        uint64_t timers_from_ns;
        bool holds_timers; /* those of Raft, after a pause */
    } stall;

    /* serving */
    uint32_t awaits, holds;
    uint64_t read_id_last;
    struct list read_fetches;
    unsigned plans; /* prefetch.c */
    uint64_t planned_bytes;
    size_t written_bytes; /* of all lists of written_keys.h */
    struct next_part next_parts[NEXT_PARTS_MAX];
    struct buf scratch, results, message;
    struct host_stats stats; /* its leaders, keys, expires and damaged are kept up to date by host_share */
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

/* Gives back the memory that only work needs, if there is none; the next work takes it anew. */
void replica_rest(struct replica *r);
bool replica_waits(const struct replica *r); /* for what a later turn may bring, without being woken */
/* Brings a row, or the rows of [lo, hi) if hi is not empty, into memory; then the replica has a turn. False: not now. */
bool host_fetch(struct replica *r, struct bytes lo, struct bytes hi);
void host_fail(struct host *h, enum status st, const char *text);
void host_send_raft(struct host *h, struct replica *r, const struct raft_message *m, bool after_sync);

/* host_work.c. A job that no request waits for gets a ticket, which its run shows to host_take_time. From then on its flushes rest between
 * pieces, and host_may_rest is true (any thread), until another job is submitted or host_hurry is called. */
void host_submit(struct host *h, struct env_job *job);
void host_submit_unhurried(struct host *h, struct env_job *job, uint64_t *out_ticket);
void host_take_time(struct host *h, uint64_t ticket);
bool host_may_rest(void *host);
void host_rest(struct host *h, uint64_t rows); /* by such a job after each row, with their number: rests now and then */
void host_hurry(struct host *h);

void host_tick_soon(struct host *h);
void host_ask_limit(struct host *h); /* a batch waits for a higher limit of the clock: it is asked for now */
/* About what the rows of the points take on disk. On workers. */
uint64_t host_range_bytes(struct engine *e, uint32_t table, const struct point *lo, const struct point *hi);
static inline bool space_is_history(unsigned space)
{
    return space == SPACE_HISTORY || space == SPACE_ELEMENT_HISTORY || space == SPACE_CHANGE;
}
void host_write_rows(struct host *h); /* gives the dirty rows to the engine; if that is busy, the next tick does */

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

/* replica_answer.c */
void flight_free(struct flight *f);
/* As replica_answer_entry, this may take the memory of `results`, and leave it empty. */
void replica_answer_ahead(struct replica *r, const struct entry *e, hlc_t ts, struct buf *results,
                          const uint32_t *ends);
void replica_answer_waiting(struct replica *r); /* those that enough disks have now (replica_answer.c) */
/* weak.c */
/* Before a write joins a batch: may it be answered once that is proposed? Then its level stays LEVEL_WEAK, and `evaluated` is the answer. */
void weak_prepare(struct replica *r, struct replica_request *q, const struct op *op);
void weak_answer(struct replica *r, struct flight *f); /* its entry was proposed */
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
bool repair_others_suffice(const struct replica *r); /* the partition would keep a majority without these rows */
void repair_tick(struct host *h, uint64_t now);
void repair_next(struct host *h); /* a replica has got its rows */
/* The store fails. If that is for damage of the engine: marks it for the next start if it can be replaced, and says what to do. */
void repair_explain(struct host *h, struct error *failure);
/* rebuild.c */
bool rebuild_ask_now(struct replica *r); /* false: it does not wait for rows, or knows nobody to ask */
bool rebuild_has_no_rows(const struct replica *r);
bool rebuild_may_give_up_rows(const struct replica *r);
void rebuild_give_up_rows(struct replica *r); /* fences it; the caller deletes the rows, once that is in the engine */
bool rebuild_gave_up_rows(const struct replica *r);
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
/* ---- host_relax.c ---- */

void relax_init(struct host *h);
void relax_stop(struct host *h);
void relax_after_proposal(struct replica *r, size_t bytes, uint64_t now);
void relax_forbid(struct replica *r); /* somebody waits for this leader's followers */

#endif
