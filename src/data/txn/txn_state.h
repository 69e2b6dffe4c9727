/* txn_state.h - an open transaction, as its coordinator knows it. Only the files of data/ see this.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_TXN_TXN_STATE_H
#define CAIRN_DATA_TXN_TXN_STATE_H

#include "base/bytes_map.h"
#include "base/list.h"
#include "data/txn/deferred.h"
#include "data/txn/retake.h"
#include "data/txn/write_set.h"
#include "router/gate/gate.h"

/* A table as a transaction first saw it. */
struct table_ref {
    uint32_t id, rows;
    struct partitioner by;
    bool internal;
    bool global; /* see table/global.h. A table is made so, and stays so */
};

/* A partition whose leader may hold locks or a record of the transaction. */
struct site {
    struct txn_address address;
    uint64_t partition_id;
    struct point lo, hi; /* its bounds when the locks were taken: they follow their keys in a split */
    uint64_t savepoint;  /* it has no lock under a later one */
    bool knows_of_end;   /* see replica/txn/holders.c */
};

struct guard {
    uint32_t table;
    struct buf key;
    uint64_t version, sequence;
    hlc_t read_at;
    bool only_reads;  /* see read_guards.h */
    bool only_locks;  /* data_guard_for_locks */
    bool is_outdated; /* its key has changed, but after the statement's snapshot; so it is not sent */
};

/* An ITEM_RANGE or ITEM_GUARDED. */
struct range_check {
    uint32_t table;
    enum txn_item_kind kind;
    struct buf lo, hi;
    hlc_t since;
    bool is_long; /* it has so many keys that it begins a new piece */
};

/* The part of a range that one partition has granted. */
struct range_lock {
    uint32_t table;
    struct buf lo, hi;
    hlc_t since;
    uint64_t savepoint;
    bool may_retake;
    bool is_empty; /* of keys with the suffix: txn_found_range_empty */
    struct buf suffix;
};

/* See changes/journal.h. */
struct journal_scope {
    uint32_t table;
    bool is_kept;
};
struct journal {
    struct buf scopes;         /* struct journal_scope */
    struct write_set *entries; /* NULL: none */
    struct buf text;           /* scratch */
    uint64_t count;            /* including those that were rolled back */
    bool is_needless;          /* its only entry is plain */
    bool stands_alone;         /* journal_stand_alone */
    unsigned member_lsns;      /* of a shared commit: how many its members have taken */
    bool has_readers;          /* journal_seal sets these two */
    uint64_t unfollowed_at;
};

/* What txn_append has gathered. The partition that has these heads decides the commit. */
struct txn_appends {
    struct buf items; /* txn_item; empty: there are none */
    size_t count;
    struct table_ref table;
    struct point at;       /* of the first */
    bool locks_only_heads; /* appends_await_heads has taken the transaction's only locks in that table */
};

/* What its statements read at, and with. None of it concerns the commit. */
struct txn_reads {
    hlc_t snapshot;
    uint32_t snapshot_read_from;    /* the table whose first read has given it; or 0 */
    uint32_t only_table;            /* see txn_reads_only; or 0 */
    hlc_t suspended_snapshot;       /* the oldest of the statements that are suspended; or 0 */
    struct buf pinning;             /* uint32_t: the tables whose history it needs */
    struct buf pinned_ranges;       /* and ranges of other tables: table u32, lo lp, hi lp */
    bool has_ended;                 /* txn_end_reading, until the next statement */
    bool names_its_reads;           /* the statement has called txn_will_read */
    struct snapshot_doubts *doubts; /* NULL: its snapshots vouch for everything */
    struct buf expected;            /* txn_expect_read: table u32, lo lp, hi lp */
    struct buf scope;               /* txn_scope_snapshot: uint32_t */
    bool asked_only_scope;          /* for its snapshot, and not all nodes */
    bool may_restart;               /* txn_allow_restart */
    bool ignores_token;             /* txn_read_no_earlier */
    hlc_t earliest;                 /* a tentative snapshot may move back to this time: see first_read.c */
    uint8_t restart_kind;           /* its index in data_shard.restart_debts */
    struct buf proofs;              /* those that its statement has got: see follower_reads.h */
    struct {
        const struct txn_follow *asked; /* for its next read; or NULL */
        struct buf rows;                /* their fields (lp), then as in the answer (model/txn/txn_follow.h) */
        size_t next;                    /* where those begin that have not been got */
        uint32_t table;
        hlc_t read_at;
    } followed;
    bool may_repeat;             /* txn_expect_repeat */
    bool expects_write;          /* txn_expect_write */
    struct key_reads *key_reads; /* NULL: it has made none */
    struct {
        struct data_session *session; /* NULL: none */
        uint64_t owner;
    } reads_for; /* the SERIALIZABLE transaction that validates this one's reads: see data_session_at_snapshot */
    struct list cursors;
    struct list parked; /* struct parked_statement */
};

/* Counts of its writes. */
struct txn_write_counts {
    uint64_t mark;       /* `sequence` at txn_mark */
    uint64_t last_put;   /* the number of its last write that is no deletion */
    uint64_t last_write; /* of any write, also a deferred one */
    bool has_any;
    bool adds_data;                  /* it has a put that is no note (data_set_frees_space) */
    uint64_t added_bytes;            /* by those */
    uint64_t note_bytes, freed_keys; /* of its other puts; its deletes */
};

/* What its commit validates, besides the keys of the write set. */
struct txn_checks {
    bool validates_reads;     /* its reads have to be validated even if it writes nothing */
    struct buf ranges;        /* struct range_check */
    struct buf guards;        /* struct guard */
    bool guards_ranges;       /* it changes guarded keys, and visits only parts of their table */
    struct buf read_guards;   /* struct guard: rolled back, but a SERIALIZABLE read has relied on them */
    hlc_t accepts_until;      /* txn_accept_compatible */
    uint64_t guards_advanced; /* how often a guard has accepted another version */
    uint64_t read_sequence;   /* `sequence` at the last read that the commit validates */
    size_t rechecks_to_skip;  /* calls of txn_recheck */
};

/* The locks that it has been granted, besides those that the write set notes. */
struct txn_locks {
    bool need_confirming;   /* by its commit */
    uint64_t savepoint;     /* the number of the newest (savepoint_locks.h); 0: it has had none */
    struct buf of_tables;   /* table_locks.c's */
    struct buf of_ranges;   /* struct range_lock */
    struct buf unconfirmed; /* struct unconfirmed_lock: see fences.h */
    struct buf lenders;     /* struct data_session *: see txn_rely_on_locks */
    struct grants *grants;  /* reclaim.c's; NULL: it has asked for no lock */
    struct {
        struct buf all;
        size_t count;
    } values;
    struct {
        bool was_asked; /* by a commit that relies on these locks: see promises.h */
        bool is_in_doubt;
        hlc_t commit_ts; /* of the last such commit */
    } promised;
    struct patch_bases *patch_bases; /* NULL: it has locked no large value */
    struct {
        void (*lost)(void *ctx); /* NULL: nobody watches */
        void *ctx;
        uint64_t
            asked_ns; /* when the last request was sent that granted or confirmed its advisory lock; 0: it has none */
        uint64_t asked_running_ns; /* the same by heartbeat_running_ns */
    } watch;
    struct {
        hlc_t since;        /* when the first lock with DATA_LOCK_RETAKEN was granted; 0: it has none */
        hlc_t done_by;      /* its commit had taken those on keys again by this time; 0: it has not */
        retake_check check; /* or NULL */
        void *ctx;
        struct buf prompt_keys;         /* retake_promptly: table u32, key lp */
        size_t next_key_at, next_range; /* that the heartbeat asks for */
    } retake;
};

/* What the heartbeat and the search for deadlocks need. */
struct txn_beat {
    struct buf sites; /* struct site; the one last locked at is last */
    struct txn_waiter waiter;
    uint64_t waits;
    bool queued; /* in the wait under way */
    struct link link;
};

/* How it commits. */
struct txn_commit_state {
    bool resolves_first;      /* its commit returns only when all partitions have written it and released its keys */
    bool outwaits_leases;     /* txn_outwait_leases */
    bool feeds_changes;       /* also in internal tables */
    uint32_t announces;       /* the table whose guarded change all nodes are told of after the commit; 0: none */
    bool keeps_own_timestamp; /* txn_keep_own_timestamp */
    struct group *group;      /* not NULL: it commits the writes of these others (group_commit.c) */
    struct bytes_map lent_for_writes; /* of a group: keys of its write set → struct txn_held */
    struct buf awaited; /* all_replicas.c: the spans whose replicas the commit waits for; empty: it does not */
    bool unresolved;    /* its commit has waited for the participants, and one did not answer */
};

struct txn {
    struct data *data;
    struct txn_options options;
    bool optimistic; /* data_run takes no locks, and a commit that meets one is a conflict */
    uint64_t owner, priority, attempt;
    uint64_t began_ns;
    struct buf tables;        /* struct table_ref */
    struct write_set *writes; /* NULL: empty */
    struct journal journal;
    uint64_t sequence;
    struct buf key;                                /* scratch: a key of the write set */
    struct remote_views *views;                    /* data_run's; NULL: it was not used */
    struct deferred_set *deferred[DEFERRED_KINDS]; /* each may be NULL */
    struct write_set *key_writes;                  /* what DEFERRED_KEYS has made; or NULL */
    struct txn_appends appends;
    const struct data_session *client; /* its session's; only compared */
    uint32_t process_id;               /* its session's, when it began */
    enum status failure;               /* the last error of a call, for the metrics */

    struct txn_reads reads;
    struct txn_write_counts written;
    struct txn_checks checks;
    struct txn_locks locks;
    struct txn_beat beat;
    struct txn_commit_state commit;
};

#endif
