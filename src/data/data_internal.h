/* data_internal.h - what the files of data/ share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_DATA_INTERNAL_H
#define CAIRN_DATA_DATA_INTERNAL_H

#include "base/buf_array.h"
#include "base/bytes_map.h"
#include "base/hash.h"
#include "base/map.h"
#include "data/data_node.h"
#include "data/projects.h"
#include "data/txn/txn_state.h"
#include "env/fiber_times.h"
#include "router/gate/gate.h"

/* What all projects of a shard have in common. Nothing here is found by a name, but only by the ids of tables and transactions. */
#define RESTART_KINDS 256u

struct data_shard {
    struct data_options options;
    struct data *of_default; /* the default project's, which owns this struct */
    struct map projects;     /* id → struct data, of the others that are served here */
    struct project_host host;
    struct shard_accounts *accounts;
    struct multi *multi;
    struct fiber_pool *fibers;
    struct env_worker *compute, *files;
    char *spill_dir;
    struct rng rng;
    struct list beating; /* transactions that hold locks, records or snapshots */
    struct env_timer heartbeat, stop_timer;
    uint64_t heartbeat_ns;    /* when it is due, also while its callback runs; 0: it is not */
    uint64_t stood_still_ns;  /* the sum of the pauses that have delayed the heartbeat */
    size_t packed_lock_bytes; /* of all transactions' grants */
    struct rounds *rounds;
    struct follower_reads *follower_reads;
    unsigned busy_permille;                /* data_note_thread_use */
    unsigned group_members;                /* transactions that wait or commit in the lanes of group_commit.c */
    struct partition_traffic *traffic;     /* group_commit.c's; or NULL */
    uint16_t restart_debts[RESTART_KINDS]; /* first_read.c's */
    uint64_t client_requests;
    struct {
        unsigned count;
        struct list waiters;
    } page_slots;           /* memory_pressure.c's */
    struct map guarded;     /* table → hlc_t: data_guarded_changed */
    struct map guards_read; /* guarded.c's */
    struct map watched;     /* owner → struct txn: those whose locks are watched, until one is reported lost */
    struct forgets *forgets;
    struct map recovering;   /* hashes of the records that data_recover is working on */
    struct map many_retired; /* hashes of retired keys that are too many for transactions (erase.c) */
    struct map unlocked; /* reserve.c: hashes of garbage records → uint64_t: since when they are known to be unlocked */
    bool resolves_large; /* see resolution_start_large */
    bool keeps_holds;    /* see data_watch_holds */
    struct {
        uint64_t full_since_ns, full_ns; /* when this node's disk became full, and when it last was; 0: never */
        uint64_t seen_ns;                /* the last time that it was full, whether or not that counted */
        uint64_t shorten_ns;             /* when holds may be halved again */
        uint64_t count;                  /* of holds that it has shortened, and dropped tables that it has given up */
        bool spares_when_short, spares_when_full; /* see data_spare_neighbours */
    } giving_way;
    struct {
        bool are_watched, are_large;
    } dropped_tables; /* changes/dropped_tables.h */
    struct {
        uint64_t epoch;    /* of the catalog in which … */
        struct map scopes; /* … streams follow these (changes/journal.h) */
    } followed;
    struct data_stats stats;
};

/* One project on one shard: see projects.h. */
struct data {
    struct data_shard *shard;
    uint32_t project;
    struct gate *gate;
    struct access *access; /* NULL: there are no users */
    struct env_loop *loop;
    struct env *env;
    struct project_servers servers;
    size_t references;    /* data_ref */
    struct list sleepers; /* sessions in data_sleep */
    struct backends *backends;
    struct deferred_front_ends front_ends;
    struct bytes_map shared_reads;   /* under way, by name */
    struct bytes_map lanes;          /* batcher.c's */
    struct map shares, users_shares; /* shares.c: by the id of the role that has it; by the ids of its users */
    uint64_t msets_alone_until_ns;
    struct {
        uint64_t epoch;                /* of the catalog */
        struct buf ids;                /* uint32_t */
    } keys_with_history;               /* the tables of txn_scope_keys_with_history */
    struct unchanged_batch *unchanged; /* the questions that have yet to be sent; NULL: none */
    struct key_habits *habits;         /* guess.h; NULL: no program has read a key */
    bool stopping;
    struct account *account;
    uint64_t connection_group; /* account.c's */
};

struct data_session {
    struct data *data;
    struct principal principal;
    bool authorized;            /* it may use internal tables: see permit.c */
    struct access_draft *draft; /* NULL: it has no uncommitted grants; see access/draft.h */
    struct txn *txn;            /* NULL: none is open */
    uint32_t process_id;        /* data_set_process_id */
    struct level level;
    hlc_t token;
    hlc_t floor;                           /* see session_raise_floor */
    uint64_t deadline_ns, lock_timeout_ns; /* 0: none */
    bool cancelled;
    bool frees_space;
    bool is_committing;
    bool restarts_at_once;                   /* txn_restart */
    bool passes_read_only;                   /* data_pass_read_only */
    bool shares_at_once;                     /* data_share_row_locks_at_once */
    bool patient;                            /* data_set_patient */
    struct wait_observer *observer;          /* or NULL */
    struct spill_allowance *spill_allowance; /* NULL: it has never had a limit */
    struct list dependents;                  /* data_cancel_with: the sessions that are cancelled with this one */
    struct link in_dependents;
    struct link in_sleepers;
    struct fiber *sleeper;
    struct buf results; /* struct buf: what the values of the last data_get point into */
    struct buf failed_key;
    uint64_t remote_bytes;
    hlc_t committed_at;     /* see versions_committed_at */
    uint8_t commit_copies;  /* how many disks had its last commit when that was answered */
    uint64_t commit_writer; /* see data_commit_writer */

    const struct data_session *client; /* see data_share_client; NULL: it shares with none */
    struct releases *releases;         /* see txn/release.h; NULL: it has had none */
};

/* ---- permit.c ---- */

enum table_use { TABLE_READ, TABLE_WRITE };
enum status session_permit(struct data_session *s, uint32_t table, enum table_use use, struct error *err);
/* txn_table for the session's transaction, and session_permit. */
enum status session_table(struct data_session *s, uint32_t table, enum table_use use, struct table_ref *out,
                          struct error *err);

/* ---- read_only.c ---- */

enum status session_check_role(const struct data_session *s, enum table_use use, struct error *err);

/* ---- data.c ---- */

/* ST_OK, or why the session must not go on: stopped, cancelled, or past its deadline. */
enum status session_check(const struct data_session *s, struct error *err);
/* For the timeout_ns of the session's requests. */
static inline uint64_t session_timeout_ns(const struct data_session *s) { return s->patient ? 60 * NS_PER_S : 0; }
/* Sleeps for a random time that grows with `round`. */
enum status session_back_off(struct data_session *s, unsigned round, struct error *err);
void data_note_guarded(struct data *d, uint32_t table, hlc_t ts);

/* ---- tables.c ---- */

/* The table, if it can take part in transactions now. */
struct table_definition;
/* Only the table of files is, so that a branch can share its parent's blobs. blob/ keeps the projects' buckets apart. */
bool table_is_of_all_projects(const struct table_definition *definition);
enum status table_unknown(struct data *d, uint32_t table, struct error *err); /* why the catalog lacks it */
enum status table_ref_of(struct data *d, uint32_t table, struct table_ref *out, struct error *err);
enum backup_reads {
    BACKUP_READS_KEYS,
    BACKUP_READS_VERSIONS
}; /* a table with primary replication has no version log */
/* For backups and the archive: these also find a dropped table that is kept for them, and such a table has no grants to check. */
enum status table_ref_for_backup(struct data *d, uint32_t table, enum backup_reads reads, struct table_ref *out,
                                 struct error *err);
enum status session_permit_backup(struct data_session *s, uint32_t table, struct error *err);
/* For how long this node's disk has been full of rows. 0: it is not, or something else has filled it, which holds can't help. */
uint64_t data_disk_full_for_ns(struct data *d);
unsigned data_restricted(struct data *d); /* as catalog_restricted, for this project and now */
/* Where a key lies; and the partition that has a point, by this node's map, which may lag: the whole table if it has none. */
static inline struct point table_point(const struct table_ref *table, struct bytes key)
{
    struct point at;
    place_of(table->by, key, &at);
    return at;
}
struct partition_ref {
    uint64_t id;
    struct point lo, hi;
};
struct partition_ref table_partition(struct data *d, const struct table_ref *table, const struct point *at);
static inline struct txn_address table_address(const struct table_ref *table, const struct point *at)
{
    return (struct txn_address){table->id, table->rows, *at};
}

/* ---- transfer.c ---- */

/* Returns once this node's catalog has reached an epoch. */
enum status catalog_await_epoch(struct data_session *s, uint64_t epoch, struct error *err);

/* ---- call.c: one op of model/txn, sent to a partition ---- */

struct call {
    struct request request; /* append the rest of the op to its body */
    uint32_t rows;
    bool repartitioned;                  /* so it was not sent */
    bool may_use_follower;               /* see follower_reads_suit */
    struct follower_read *follower_read; /* during calls_run; NULL: it goes to the replica that its level names */
    /* After calls_run. With ST_OK, `answer` points into `result`. A read that is in an intent's way has VERDICT_BLOCKED. */
    enum status status;
    struct txn_answer answer;
    uint64_t writer; /* of a write that has succeeded: see gate_writer */
    struct buf result;
    struct call_group *group;
};
void call_init(struct call *c, const struct txn_address *to, uint16_t opcode, struct txn_header header);
void call_deinit(struct call *c);
/* Sends the calls in parallel, and waits for all. ST_NOT_FOUND: the table was dropped or repartitioned. */
void calls_run(struct data *d, struct call *calls, size_t count);
/* The same, with the session's patience. A cancel or its deadline ends the wait for reads that take no lock, and becomes their
 * status. */
void session_calls_run(struct data_session *s, struct call *calls, size_t count);
enum time_kind call_time_kind(struct data *d, const struct call *c); /* of the wait for its answer */
/* Sends a call without waiting for its answer, and deinits it. Needs no fiber. */
void call_send(struct data *d, struct call *c);
/* The same, for the partition that it is addressed to and those that follow, up to `end`. */
void call_send_up_to(struct data *d, struct call *c, const struct point *end);
/* The same, and calls `done` when the last has answered or one has failed. If nothing can be sent, that is at once. */
void call_send_and_tell(struct data *d, struct call *c, const struct point *end, void (*done)(void *ctx), void *ctx);
void call_count_read(struct data_session *s, const struct call *c); /* for data_remote_bytes */
/* The status of a call that failed, or whose verdict the caller does not handle itself. */
enum status call_error(const struct call *c, struct error *err);
/* Runs one request of any kind, and waits for it; its result is appended to out_result. */
enum status request_run(struct data *d, struct request *r, struct buf *out_result, struct error *err);
/* The same, but it heeds a cancel and the session's deadline as session_calls_run does. */
enum status session_request_run(struct data_session *s, struct request *r, struct buf *out_result, struct error *err);

/* Calls every partition of a table with an op that has only a header, whatever splits are under way. Blocked ones are asked
 * again. */
enum status call_each_partition(struct data_session *s, const struct table_ref *table, uint16_t opcode,
                                void (*answered)(void *ctx, const struct txn_answer *answer), void *ctx,
                                struct error *err);
/* The same; each partition stamps what it commits from then on above a time. */
enum status call_each_partition_above(struct data_session *s, const struct table_ref *table, uint16_t opcode,
                                      hlc_t above, void (*answered)(void *ctx, const struct txn_answer *answer),
                                      void *ctx, struct error *err);

/* ---- txn.c ---- */

enum status txn_table(struct txn *t, uint32_t table, struct table_ref *out, struct error *err);
struct txn_header txn_header_for(const struct txn *t, uint32_t table, uint32_t flags);
/* The key in the write set: table u32 | slot u16 | key, so that a partition's keys are adjacent. It lies in t->key. */
struct bytes txn_key(struct txn *t, const struct table_ref *table, struct bytes key);
#define TXN_KEY_PREFIX 6u
enum status txn_add_checks(struct txn *t, const struct table_ref *table, struct bytes key,
                           const struct key_checks *checks, struct error *err);
enum status txn_begin_writing(struct txn *t, struct error *err); /* its commit will be logged */
enum status txn_add_write(struct txn *t, const struct table_ref *table, struct bytes key, const struct key_write *write,
                          struct error *err);
void txn_discard_set(struct data *d, struct write_set *set);    /* NULL is fine */
void txn_will_write(struct txn *t);                             /* txn_begin_writing, if it is not at a past time */
void txn_count_put(const struct data_session *s, size_t bytes); /* as data, or as a note */
enum status txn_add_range(struct txn *t, uint32_t table, enum txn_item_kind kind, struct data_range range, hlc_t since,
                          struct error *err);
/* A read of the newest state has found the key at this version. ST_CONFLICT if the transaction has read it, or a range around it,
 * before it got that version. */
enum status txn_check_earlier_reads(struct txn *t, const struct table_ref *table, struct bytes key, uint64_t version,
                                    struct error *err);
/* May its reads go to followers, each at its own time? */
bool txn_reads_loosely(const struct data_session *s);
/* Takes the transaction off its session, releases its locks at t->sites, and frees it. */
void txn_end(struct data_session *s);
/* Ends a call that began a transaction of its own if `implicit`: commits it after ST_OK, else aborts it. Returns the outcome. */
enum status txn_end_call(struct data_session *s, bool implicit, enum status st, struct error *err);
bool txn_begin_implicit(struct data_session *s); /* true if none was open */

/* As data_delete_range, for the keys that end with the suffix. */
enum status delete_by_transactions(struct data_session *s, uint32_t table, struct data_range range, struct bytes suffix,
                                   struct error *err);

/* ---- snapshot.c ---- */

/* Takes the snapshot if there is none, and pins it in the table unless the statement names its reads. */
enum status txn_need_snapshot(struct data_session *s, const struct table_ref *table, struct error *err);
/* Makes a time the snapshot, which holds every acknowledged commit of these tables. */
void snapshot_set(struct data_session *s, hlc_t time, const uint32_t *tables, size_t count);
/* Whether a read of these keys at a snapshot of the transaction needs TXN_FLAG_UNCERTAIN. With lo equal to hi, of that key. */
bool snapshot_has_gap(const struct txn *t, hlc_t snapshot, const struct table_ref *table, struct data_range keys);
bool snapshot_is_all_gap(const struct txn *t);       /* and tentative */
void snapshot_move_back(struct txn *t, hlc_t time);  /* such a one */
bool snapshot_lacks_partitions(const struct txn *t); /* of a table that it has asked */
bool snapshot_missed_leaders(const struct txn *t);   /* whether the next function can fail */
/* ST_CONFLICT if the leader that has answered a read at the snapshot may have stamped later commits below it. */
enum status snapshot_check_answer(const struct txn *t, const struct call *c, struct error *err);
/* Before a commit: raises the token of a SERIALIZABLE transaction above all commits that were acknowledged before it began. */
enum status snapshot_order_commit(struct data_session *s, struct error *err);
void snapshot_share_time(struct data_session *s);
/* Before `t` reads a range, or with lo equal to hi that key: tells the transaction in t->reads_for, if there is one. */
enum status snapshot_note_read(const struct txn *t, uint32_t table, struct data_range keys, struct error *err);
void snapshot_forget_doubts(struct txn *t, hlc_t below); /* of its snapshots below a time */
void snapshot_forget_unused_doubts(struct txn *t);       /* those that no cursor and no suspended statement needs */
bool table_is_one_partition(struct data *d, uint32_t table);

/* ---- first_read.c ---- */

/* How a read without a lock takes the snapshot that its statement lacks. It then names no time. */
enum first_read {
    NOT_FIRST_READ,
    FIRST_READ_OF_WHOLE_TABLE, /* with TXN_FLAG_TAKES_SNAPSHOT. After VERDICT_MOVED, call txn_need_snapshot and read again */
    FIRST_READ_TENTATIVE,
    NARROWING_READ, /* a later one, which may move a tentative snapshot back */
};
enum first_read first_read_of(struct data_session *s, const struct table_ref *table);
hlc_t first_read_floor(struct data_session *s, enum first_read kind); /* for the read's `above` */
void first_read_note(struct txn *t, hlc_t changed_at);                /* nothing that a read has given is newer */
bool first_read_may_narrow(const struct txn *t, const struct table_ref *table);
/* After the answer to a NARROWING_READ. False: it does not fit, so read again at the snapshot. */
bool first_read_narrow(struct txn *t, hlc_t newest_version, hlc_t read_at);
enum status first_read_take(struct data_session *s, const struct table_ref *table, enum first_read kind, hlc_t time,
                            struct error *err);
/* As txn_need_snapshot, for a read that heeds gaps, and so can do with a tentative one. */
enum status snapshot_for_read(struct data_session *s, const struct table_ref *table, struct error *err);
/* As call_error, for a read at the snapshot. */
enum status snapshot_refuse_read(struct data_session *s, const struct call *c, struct error *err);

/* ---- guarded.c ---- */

/* Once a change of guarded ranges is prepared everywhere: waits for the other records there, and raises *above to their commits.
 * ST_BUSY: one is slow to end, so abort the attempt. */
enum status guarded_await_records(struct data_session *s, hlc_t *above, struct error *err);

/* ---- heartbeat.c ---- */

void heartbeat_init(struct data *d);
void heartbeat_start(struct txn *t); /* it sends nothing until the transaction has a site or a pin */
void heartbeat_add_site(struct txn *t, const struct table_ref *table, const struct point *at);
void heartbeat_add_pin(struct txn *t, uint32_t table);
void heartbeat_pin_range(struct txn *t, uint32_t table, struct data_range range);
/* Pins the whole table, unless a pinned range has all these keys. */
void heartbeat_pin_read(struct txn *t, uint32_t table, struct data_range keys);
/* The oldest timestamp from `floor` on whose history the transaction needs; 0: none. */
hlc_t heartbeat_oldest_needed(const struct txn *t, hlc_t floor);
void heartbeat_send(struct txn *t);                  /* now, to its sites: they learn how it waits */
void heartbeat_confirm_watched(struct txn *t);       /* now, if anybody watches its locks */
uint64_t heartbeat_running_ns(const struct data *d); /* a clock that leaves out the shard's pauses */

/* ---- guarded.c ---- */

/* The shard remembers when a refusal last made it read a guarded key, so that the key's next user is not refused for the same change. */
void guard_note_read(struct data *d, const struct guard *guard);
hlc_t guard_last_read(const struct data *d, uint32_t table, struct bytes key, uint64_t version); /* 0: not known */
void guards_read_clear(struct data_shard *shard);

/* ---- waits.c ---- */

void waits_tell_siblings(const struct txn *t); /* its wait has begun, changed or ended */

/* ---- retake.c ---- */

/* The transaction has locked the key exclusively. If it loses that lock, its next heartbeat asks for it again. */
void retake_promptly(struct txn *t, uint32_t table, struct bytes key);
void retake_on_heartbeat(struct txn *t);
/* Between two attempts to commit. ST_CONFLICT: a lock is lost that can't be taken again, or its loss has mattered. */
enum status retake_locks(struct data_session *s, struct error *err);
void range_locks_truncate(struct buf *locks, size_t count);
void range_locks_deinit(struct buf *locks);

/* ---- savepoint_locks.c, parked.c ---- */

void savepoint_name(const struct txn *t, struct txn_header *header); /* for any request that locks */
hlc_t parked_oldest_snapshot(const struct txn *t, hlc_t floor);      /* of those from there on; UINT64_MAX: none */

/* ---- fetch.c: reads and locks keys at their partitions ---- */

struct fetched {
    struct bytes key;
    size_t index; /* the caller's */
    uint16_t slot;
    bool done, skipped;
    bool was_locked; /* before this fetch, which has not asked for it */
    struct txn_value value;
    struct txn_elements elements; /* with TXN_FLAG_HEADS */
    hlc_t read_at;
};
struct fetch {
    const struct table_ref *table;
    struct fetched *keys; /* key and index are set; they are reordered */
    size_t count;
    enum lock_mode lock;
    uint32_t flags; /* enum txn_flags */
    bool skip_locked;
    bool loose;                      /* at the session's level */
    bool unguarded;                  /* the transaction's guards are not sent along */
    bool uncertain;                  /* a key lies in a gap of the snapshot */
    enum first_read first_read;      /* if it is one, read_ts is 0 */
    const struct txn_follow *follow; /* or NULL */
    struct bytes fields;             /* see data/txn/fields.h */
    hlc_t read_ts, above;
    hlc_t scanned_at;    /* not 0: see TXN_FLAG_SCANNED */
    struct buf *results; /* struct buf: takes the answers that the values point into */
};
enum status fetch_run(struct data_session *s, const struct fetch *asked,
                      struct error *err);                   /* of the keys that are not done */
void results_keep(struct buf *results, struct buf *result); /* takes the buffer, which stays where it is in memory */
void results_clear(struct buf *results);
/* A partition has answered VERDICT_GUARD_CHANGED: reads the guards of the table again. ST_STALE if one has changed.
 * read_ts is the snapshot at which the refused request reads, or 0. */
enum status guards_refresh(struct data_session *s, const struct table_ref *table, hlc_t changed_at, hlc_t read_ts,
                           struct error *err);
/* Likewise, when nothing is known of a change. */
enum status guards_read_again(struct data_session *s, const struct table_ref *table, struct error *err);

/* ---- scanned_locks.c ---- */

/* As fetch_run. Keys that a cursor has just returned are locked without being read again. */
enum status fetch_unless_scanned(struct data_session *s, const struct fetch *f, struct error *err);
/* scan.c's: the rows that a cursor has returned last, in ascending order, if they begin at or before the key and end at or after it.
 * They have at least these fields. Returns the time at which they were read, or 0. */
hlc_t cursors_last_rows(const struct txn *t, uint32_t table, struct bytes key, struct bytes fields,
                        const struct data_row **out_rows, size_t *out_count);

/* ---- free_locks.c ---- */

/* Has a leader lock the first free keys. Afterwards f->count is the number of keys that it has looked at, and those that it has passed
 * over are skipped. Without a choice it wants them all, and stops at the first that is locked. */
struct data_choice;
enum status fetch_choose_free(struct data_session *s, struct fetch *f, const struct data_choice *choice,
                              struct error *err);

/* ---- locked_values.c ---- */

void locked_values_add(struct txn *t, const struct fetch *f,
                       const struct fetched *key);                     /* the commit confirms its lock */
void locked_values_answer(const struct txn *t, const struct fetch *f); /* the keys that it has are then done */

/* ---- followed.c ---- */

/* Takes the rows off the end of an answer to an op with TXN_FLAG_FOLLOWS. */
enum status followed_take(struct txn *t, uint32_t table, const struct txn_follow *follow, struct txn_answer *answer,
                          struct error *err);
/* What a read that names `fields` sends, with a follow or with NULL. */
struct txn_read_options read_options_for(struct bytes fields, const struct txn_follow *follow);
/* TXN_FLAG_TUPLES or 0, for an op that writes to the table. */
uint32_t tuples_flag_for(const struct table_ref *table);
void followed_answer(struct txn *t, const struct fetch *f); /* the keys that it has the rows of are then done */

/* ---- scan.c ---- */

void cursors_move_snapshot(struct txn *t, hlc_t from);
/* those at that time, or with 0 at none, get the transaction's */ /* those that have none get the transaction's */
hlc_t cursors_oldest_snapshot(const struct txn *t, hlc_t floor);   /* and of its parked statements */
void cursors_detach(struct txn *t);

/* ---- resolve.c: the second phase ---- */

struct resolution {
    struct data *data;
    uint64_t owner, attempt;
    hlc_t commit_ts; /* 0: abort */
    uint64_t flags;
    struct buf participants; /* struct txn_address */
    bool has_decision;       /* then the decider forgets it once all participants are resolved */
    struct txn_address decider;
};
/* Both take over r->participants. What they cannot finish, the partitions' leaders report as abandoned. */
bool resolution_run(struct resolution *r); /* false: a partition could not be reached */
void resolution_start(const struct resolution *r);
/* Returns once the locks are released. While the shard has another such resolution, it returns only at the end: so clients
 * cannot get far ahead of the partitions. */
void resolution_start_large(struct resolution *r);

/* ---- remote_view.c: ops of the key-value model, run at the coordinator ---- */

/* Reads, and unless the transaction is optimistic locks, those of the keys that it has not yet. */
enum status remote_load(struct data_session *s, const struct table_ref *table, const struct bytes *keys, size_t count,
                        struct error *err);
/* The same, but it may guess (guess.h). */
enum status remote_load_or_guess(struct data_session *s, const struct table_ref *table, const struct bytes *keys,
                                 size_t count, struct error *err);
enum status remote_run(struct data_session *s, const struct table_ref *table, const struct op *op,
                       struct buf *out_result, struct error *err);
/* Of a key that is loaded: whether it is absent, and then a time that its last deletion was not later than. */
bool remote_is_absent(struct txn *t, const struct table_ref *table, struct bytes key, hlc_t *out_since);
enum status remote_collect_writes(struct data_session *s, struct error *err); /* into the write set */
void remote_views_free(struct remote_views *views);                           /* NULL is fine */

/* ---- deferred.c ---- */

void deferred_roll_back(struct txn *t, uint64_t savepoint);
enum status deferred_write_all(struct data_session *s, struct error *err); /* the first step of a commit */
void deferred_announce(struct data_session *s);                            /* and its last */
size_t deferred_weight(const struct txn *t);                               /* about their bytes; 0 if it has none */
enum status deferred_copy(struct data_session *s, const struct txn *from); /* which must outlive the copies */
void deferred_free(struct txn *t);
/* Calls `each` with the key that each target changes. False if one's table is gone. */
bool deferred_each_key(const struct txn *t, void (*each)(void *ctx, const struct table_ref *table, struct bytes key),
                       void *ctx);
/* Between two attempts to commit: waits for whoever has locked a head; or replaces the appends by writes under locks. */
enum status appends_await_heads(struct data_session *s, struct error *err);
enum status appends_fall_back(struct data_session *s, struct error *err);
enum status deferred_write_keys(struct data_session *s, struct error *err); /* in place of those of the last attempt */

/* ---- keys.c ---- */

/* Passes on the keys from a point on, of one partition's result of KV_KEYS. */
enum status keys_take_listing(const struct table_ref *table, const struct point *from, struct bytes answer,
                              void (*each)(void *ctx, struct bytes key), void *ctx, struct error *err);

/* ---- key_reads.c ---- */

void key_reads_next_statement(struct txn *t);
/* A SERIALIZABLE commit calls this before it locks the keys of its deferred writes. */
enum status key_reads_validate_listings(struct data_session *s, struct error *err);
/* ST_CONFLICT if t->key_writes has found a key at another version than the transaction has read. */
enum status key_reads_compare_versions(struct txn *t, struct error *err);
void key_reads_free(struct txn *t);

/* ---- all_replicas.c ---- */

void all_replicas_add(struct txn *t, const struct table_ref *table, const struct point *lo, const struct point *hi);
enum status all_replicas_await(struct data_session *s, struct error *err); /* after the commit */
/* Waits until every voter of the points [lo, hi) has applied all that was committed before. False: one has not confirmed it in time. */
bool all_replicas_have_applied(struct data_session *s, const struct table_ref *table, const struct point *lo,
                               const struct point *hi);

/* ---- commit.c ---- */

/* Commits a transaction that needs the log. */
enum status commit_logged(struct data_session *s, struct error *err);
/* txn_confirm_locks, as the last step of a commit that does not. */
enum status commit_confirm_locks(struct data_session *s, struct error *err);

#endif
