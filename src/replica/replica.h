/* replica.h - one copy of a partition: orders, applies and serves through raft.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the leader's copy takes requests: writes are gathered into one entry a turn, replicated, applied, answered with
 *             what apply computed; reads are answered from applied rows under the lease, or after a read-index round.
 * Outcomes:   a refusal by the return value of replica_submit, or done with maybe_executed == false, means not executed. After
 *             a lost leadership maybe_executed is true: the gate asks again by op id.
 * Reads:      linearizable: the lease is checked with a clock read afresh, after the rows were found; the timestamp is now if
 *             nothing is in flight, else that of the last applied entry (DESIGN.md, Time).
 * Levels:     reads that ask for less than strong are answered by any copy that can prove what they ask for, without its leader
 *             (near.c).
 * Threading:  the store's shard. */
#ifndef CAIRN_REPLICA_REPLICA_H
#define CAIRN_REPLICA_REPLICA_H

#include "base/bytes.h"
#include "base/list.h"
#include "base/status.h"
#include "consensus/raft/raft.h"
#include "model/op.h"
#include "replica/load/load.h"
#include "table/level.h"

struct host;
struct replica;

enum replica_request_kind {
    REPLICA_WRITE = 1,
    REPLICA_READ,
    REPLICA_WAIT,
    REPLICA_AWAIT,    /* a read that is answered once it is not nil, or after wait_ms (await.c) */
    REPLICA_WITHDRAW, /* in frames only: nobody wants the answer to that await any more. It is not answered */
};
/* A wait_count, from cluster version 3: once all voters have the log, the answer is an array of their nodes. */
#define WAIT_FOR_VOTERS UINT32_MAX
/* A read as of a time (read_ts): the partition's table keeps history. done's status: ST_STALE: read_ts is below the watermark,
 * so not all that was there then is kept; ST_UNSUPPORTED: the partition keeps none; ST_NOT_READY: read_ts is not over yet. */

struct replica_request {
    uint8_t kind;
    struct point at;     /* of its keys, or the first that it is about */
    bool elsewhere;      /* its op id was made for the partition that had the point before a split */
    struct bytes op;     /* encoded; the submitter keeps it until done */
    struct buf *whole;   /* not NULL: op lies in it, and a write may take it (*whole is empty then) */
    uint32_t wait_count; /* REPLICA_AWAIT: the line it stands in, 0 for none */
    uint32_t wait_ms;
    uint32_t waited_ms;             /* REPLICA_AWAIT: so long its client has waited already */
    hlc_t read_ts;                  /* of a REPLICA_READ; 0: now */
    struct consistency consistency; /* asked for, by the submitter; before done with ST_OK: what it got */
    /* Set before done, if the status is ST_OK: where the partition ended as the op saw it. Who asks for all keys goes on there. */
    struct point seen_hi;
    bool seen_before;         /* set when it is accepted: the partition begins before `at` */
    bool own;                 /* the replica's own housekeeping: nobody asked for it, so it does not count as load */
    struct buf *result_whole; /* during done; not NULL: the result lies in it, and it may be taken (base/large.h) */
    /* result is borrowed for the call. Runs once, never inside replica_submit. */
    void (*done)(struct replica_request *q, enum status st, bool maybe_executed, struct bytes result);

    /* the replica's */
    struct link link;
    struct replica *replica;
    uint64_t index, deadline_ns;
    uint32_t tries;
    bool working;         /* a worker is at it: it takes its time, and is neither lost nor stuck */
    struct buf evaluated; /* the write set that an OP_EVALUATE became */
    struct await *await;
    struct txn_ticket *ticket; /* txn/txn_leader.c */
    hlc_t first_ts;            /* of a read: the partition's time when it was first run; 0: it has not been */
    uint64_t blocked_ns;       /* … and since when an intent has been in its way */
    bool first_ts_moved;       /* a scan's has been moved past the commits that it waited for */
    struct {
        struct host *host;
        uint64_t since_ns;
        void (*done)(struct replica_request *q, enum status st, bool maybe_executed, struct bytes result);
    } background;                 /* host_background.c */
    bool near;                    /* a read that this replica answers by near.c … */
    uint64_t since_ns, near_term; /* … when it came, and the term of the leader that was asked for it; 0: none was */
};

/* ST_OK: accepted. ST_NOT_LEADER (or it can't prove what a read wants: the leader can), ST_OVERLOADED, ST_STOPPED, ST_MOVED (not at this partition, or no more): refused, not
 * executed. ST_MOVED may also come by done. */
enum status replica_submit(struct replica *r, struct replica_request *q);
/* Nobody wants the answer to a REPLICA_AWAIT any more: done runs now, if it has not. */
void await_cancel(struct replica_request *q);
/* Who was told last in that line will not come: the next is looked at. */
void await_pass_on(struct replica *r, uint32_t line_id);
/* A read served at once from memory, under the lease or as its level allows: appends the result to out, fills in c->got, true. Else
 * false: submit it. */
bool replica_read_now(struct replica *r, const struct op *op, struct consistency *c, struct buf *out);
/* Where the points end that the replica serves now. */
const struct point *replica_serves_to(const struct replica *r);
bool replica_begins_before(const struct replica *r, const struct point *at);
/* By which plan it got its points: of two who say that they have one the one with the higher epoch has it. */
uint64_t replica_gained(const struct replica *r);
/* The replica on this store that has the point, which r had once; NULL: none. */
struct replica *replica_heir(struct replica *r, const struct point *at);

/* What the catalog wants of the partition's points. */
struct replica_split {
    uint64_t epoch;           /* of the plan */
    struct point at;          /* where the child begins; in slot 0: no split is wanted (any more) */
    uint64_t child_id;        /* a new partition */
    struct raft_config child; /* its first members, one beside each of this partition's; its epoch is the plan's */
};
/* The leader takes the next step toward it (split.c). True: there is more to do, ask again soon. */
bool replica_want_split(struct replica *r, const struct replica_split *wanted);

/* What the catalog wants of two neighbours (merge.c). */
struct replica_merge {
    uint64_t epoch;    /* of the plan */
    uint64_t right_id; /* the partition that is to be taken over */
    struct point lo, hi;
    struct raft_config *right; /* its members, one beside each of the left one's */
};
/* The left one's leader, and the right one's, take the next step toward it. True: there is more to do, ask again soon. */
bool replica_want_merge(struct replica *r, const struct replica_merge *wanted);
bool replica_want_closed(struct replica *r, uint64_t epoch, uint64_t left_id);

/* People had the partition go on from a copy that had missed a split or a merge (replica_recover): its leader gives it the end that
 * the catalog knows. What it has behind that belongs to others by now; what it lacks it takes over from the closed copy that is
 * beside it, or it is empty. True: there is more to do, ask again soon, and have no other copies made before. */
bool replica_want_end(struct replica *r, uint64_t epoch, const struct point *hi);

/* How long what is superseded shall be kept, as the catalog says; the leader sees to it through the log. */
void replica_want_retention(struct replica *r, uint64_t retention_ms);
void replica_want_hold(struct replica *r, uint8_t need); /* likewise: enum hold_need */

/* Steps toward the members that the catalog wants (roles RAFT_VOTER, RAFT_LEARNER, or 0: to be removed), if this is the
 * leader; call whenever either changes, and for as long as there is something to do. `preferred`: who should lead, 0: no
 * matter. */
enum reconciled {
    RECONCILED_ALL,     /* nothing more to do here, until something changes */
    RECONCILED_MEMBERS, /* … but another should lead, who can't yet: ask again now and then */
    RECONCILED_NOT_YET, /* the members are not those yet: ask again soon */
};
enum reconciled replica_reconcile(struct replica *r, const struct raft_config *wanted, uint64_t preferred);

/* Gives leadership to the member that is best prepared. True: not done yet, ask again; false: it does not lead, or nobody can. */
bool replica_hand_over(struct replica *r);
/* Rows are not sent to members that do not vote yet, until this is taken back. */
void replica_hold_copies(struct replica *r, bool hold);
/* Rows on their way to a member, from any source. */
struct replica_copy {
    uint64_t bytes, keys; /* sent */
    uint64_t bytes_all;   /* an estimate */
    uint64_t keys_all;    /* of the partition */
    uint64_t rate;        /* bytes a second, lately */
    uint64_t for_ns;      /* since it began */
};
bool replica_copying(const struct replica *r, uint64_t to, struct replica_copy *out); /* false: none */

/* People have given up a majority of the partition's voters: this copy goes on alone (raft_recover). A log that may have lost
 * something, and rows that were found wrong, count as they are from then on. op: encoded, without an id: applied before whatever is
 * proposed from then on; empty: none. ST_BUSY: somebody leads; ST_DENIED: it can't apply. */
enum status replica_recover(struct replica *r, uint64_t epoch, uint64_t floor, uint64_t term_min, struct bytes op,
                            struct error *err);

struct replica_info {
    uint64_t partition_id, replica_id;
    store_addr_t store;
    uint32_t table;
    struct point lo, hi;
    struct raft_view raft;
    uint64_t last_term; /* of the last entry */
    struct op_counters counters;
    uint64_t bytes; /* about what its rows take on disk, as of the last flush */
    uint64_t
        busy_us; /* leader: its loop's time for it, a second, of the last seconds; 0: nobody asks it for anything */
    uint64_t promised, began; /* as in plan_report */
    uint64_t plan_epoch;      /* the newest plan of a split or merge, or of none, that was applied */
    uint64_t gained; /* the epoch of the plan by which it last got places; 0: it has those that it was founded with */
    uint64_t closed_for; /* the neighbour that is to take it over; 0: it is open */
    bool plan_durable;   /* what the last plan did is on this store's disk */
    uint64_t leases_until_ns;
    bool stopped; /* does not apply any more: the text says why */
    const char *stopped_text;
    bool fenced;       /* … because its rows are wrong: it asks for others */
    bool no_rows;      /* … or were set aside: it has only its log */
    bool is_refilled;  /* … or it has given them up for the snapshot that it receives */
    bool copies;       /* it sends rows to a member */
    uint32_t rebuilds; /* how often it has asked for other rows since it was fenced */
    bool lost;   /* its log is damaged, nobody leads, and by its configuration there is no other copy to repair it */
    bool others; /* … but it is a replica of a multi table: others have the keys, and one can take its place */
    const char *lost_text; /* if it is damaged and nobody leads: what is gone, and what to do; else NULL */
};
void replica_info(const struct replica *r, struct replica_info *out);
/* If it is the only voter and its log or its rows are damaged, so that waiting does not help: why. Else NULL. */
const char *replica_beyond_repair(const struct replica *r);
/* What the partition is asked for lately, and how that falls on its slots. Only its leader knows: elsewhere the reads and writes
 * fade to nothing. */
struct replica_load {
    struct load_counts rates; /* a second */
    struct load_cut cut;
    struct load_slot heaviest[4]; /* slots of a hashed table */
    size_t heaviest_count;
};
void replica_load(const struct replica *r, struct replica_load *out);
/* Of an ordered table with more than keys_max keys: where they are halved, as far as it is known; a worker looks for it. In slot 0:
 * not known, or there is no such place. */
struct point replica_middle(struct replica *r, uint64_t keys_max);
/* Likewise of a partition with more than host_limits.split_bytes: where its bytes are halved. There is no such place unless both
 * parts get a quarter of that bound: so a large key is split from its neighbours once, and not again for each small one. */
struct point replica_half(struct replica *r);
/* A client wants its partition, here or elsewhere: its election goes before those of idle partitions. */
void replica_asked(struct replica *r, uint64_t now_ns);
uint64_t replica_partition(const struct replica *r);
bool replica_leads(const struct replica *r);                /* leader now (says nothing of the lease) */
store_addr_t replica_leader_store(const struct replica *r); /* 0: unknown */
bool replica_has_fit_successor(const struct replica *r);    /* another voter is there that could, and should, lead */
bool replica_peer_progress(const struct replica *r, uint64_t replica_id, struct raft_progress *out);
/* Does it lead, with a voter that its log can't bring up to date, or that has not answered it? */
bool replica_has_voter_behind(const struct replica *r);
/* Scans applied rows (the catalog's reader). As op_view.scan. ST_NOT_READY: they are being fetched; ask again later. */
enum status replica_scan(struct replica *r, struct bytes lo, struct bytes hi,
                         bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx);

#endif
