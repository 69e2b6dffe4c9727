/* data.h - the one API through which front ends read and write data.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    sessions, tables, reads, writes, scans and transactions over any keys of any Raft tables. Calls that take a
 *             session block the calling fiber (env/fiber.h) unless they say otherwise. docs/internals/transactions.md
 *             explains the protocol.
 * Model:      a table maps keys to values, both bytes. Writes are buffered in the session and sent at commit; a transaction
 *             reads its own writes. Outside a transaction every call is a transaction of its own.
 * Ownership:  results are borrowed: values until the session's next call, a cursor's rows until its next call.
 * Threading:  one struct data for each shard and project (projects.h).
 *             A session is used by one fiber at a time, and needs no fiber while it is idle.
 * Errors:     ST_CONFLICT      a concurrent transaction changed what this one relied on; run it again (SQLSTATE 40001)
 *             ST_DEADLOCK      chosen as the victim of a lock cycle (40P01)
 *             ST_LOCKED        DATA_NOWAIT met a lock, or the lock timeout passed (55P03)
 *             ST_CANCELLED     data_cancel was called; ST_TIMEOUT: the session's deadline passed (both 57014)
 *             ST_TOO_OLD       the snapshot's history is gone (72000)
 *             ST_STALE         a guarded key has changed (see data_guard)
 *             ST_EXISTS        a key given to data_insert exists (see txn_failed_key)
 *             ST_DENIED        the session's principal lacks a grant
 *             ST_QUOTA         its user stores as much as it may (shares.h)
 *             ST_READ_ONLY     the cluster is a standby, or was demoted (read_only.h)
 *             ST_UNAVAILABLE, ST_OVERLOADED, ST_TOO_LARGE, ST_UNSUPPORTED, ST_NOT_FOUND (no such table), ST_STOPPED
 *             None of these has committed anything. Only ST_OUTCOME_UNKNOWN, from a commit, may have; it is returned only
 *             once the commit can no longer take effect, so a read that follows tells the outcome.
 *             An error leaves the transaction open, except in txn_commit: roll back to a savepoint, or abort. */
#ifndef CAIRN_DATA_DATA_H
#define CAIRN_DATA_DATA_H

#include "base/bytes.h"
#include "base/hlc.h"
#include "base/status.h"
#include "data/access/policy.h"
#include "data/access/principal.h"
#include "env/fiber.h"
#include "table/level.h"
#include "table/place.h"

#define DATA_KEY_MAX   65535u
#define DATA_VALUE_MAX (512u << 20)

struct data;
struct data_session;
struct data_cursor;
struct gate;

/* ---- the shard ---- */

uint32_t data_project(const struct data *d); /* in which all its names are resolved; PROJECT_DEFAULT for NULL */
struct env_loop *data_loop(struct data *d);
struct gate *data_gate(struct data *d); /* for the cluster's map: nodes, tables and partitions */
/* Runs the function in a fiber. The shard does not finish stopping until it has returned. */
void data_spawn(struct data *d, void (*run)(void *ctx), void *ctx);
/* The node or the project is stopping: every call fails with ST_STOPPED, and background fibers should return. */
bool data_stopping(const struct data *d);

/* ---- sessions: none of these block, except data_sleep, data_yield and data_offload ---- */

/* The session may do what the principal may. Background work passes PRINCIPAL_NODE. */
struct data_session *data_session_open(struct data *d, struct principal principal);
struct data_session *data_session_fork(const struct data_session *s); /* a new session that may do the same as `s` */
/* Aborts an open transaction. No call may be under way, and its cursors must be closed. NULL is fine. */
void data_session_close(struct data_session *s);
struct data *data_of(struct data_session *s);
/* Makes the call under way, and all later ones, fail with ST_CANCELLED until data_set_deadline is called. A commit that has
 * been sent is not interrupted. Call it on the session's shard. */
void data_cancel(struct data_session *s);
/* Calls fail with ST_TIMEOUT once timeout_ns has passed from now (0: never). Clears an earlier data_cancel. */
void data_set_deadline(struct data_session *s, uint64_t timeout_ns);
void data_set_lock_timeout(struct data_session *s, uint64_t timeout_ns); /* for each wait; 0: none */
/* Below LEVEL_STRONG, reads of a READ COMMITTED transaction that has written and locked nothing may come from a follower, and
 * each sees its own moment rather than one snapshot. */
void data_set_level(struct data_session *s, struct level level);
/* While this is on, the session's puts count as *notes* of work that frees space, such as the record of a drop. A full disk admits a
 * commit whose puts are all notes and come to little. Sessions forked meanwhile inherit it. Returns what it was. */
bool data_set_frees_space(struct data_session *s, bool frees);
/* The newest timestamp that the session has read or written at. Later requests see everything up to it. */
hlc_t data_token(const struct data_session *s);
uint64_t data_remote_bytes(
    const struct data_session *s); /* that its reads at a past time have fetched from leaders on other nodes */
void data_see(struct data_session *s, hlc_t token);

/* Call it often during long work: gives the loop a turn when one is due, and reports a cancel or a passed deadline. */
enum status data_yield(struct data_session *s, struct error *err);
enum status data_sleep(struct data_session *s, uint64_t ns, struct error *err); /* ends early in the same cases */
/* Runs a function on one of the shard's compute workers, and waits for it. The function must not use the session. */
enum status data_offload(struct data_session *s, void (*run)(void *ctx), void *ctx, struct error *err);

/* ---- grants: none of these block ----
 *
 * Calls on a table that users see are checked against the grants on that table. Internal tables are closed to a session until
 * one of the two checks below has passed, which the layer that keeps such a table makes for the object that it opens. */

struct principal data_principal(const struct data_session *s);
void data_set_principal(struct data_session *s, struct principal principal); /* closes the internal tables again */
/* The principal must hold all of the privileges; if none is named, a login is enough. */
enum status data_authorize(struct data_session *s, struct access_object object, unsigned privileges, struct error *err);
enum status data_authorize_any(struct data_session *s, struct access_object object, unsigned privileges,
                               struct error *err); /* one of them */

/* ---- tables ---- */

/* Finds a table that users see. ST_NOT_FOUND. */
enum status data_table(struct data_session *s, struct bytes name, uint32_t *out_table, struct error *err);
/* Finds an internal table, creating it at first use: ordered by key, replicated by Raft, with history for snapshots, and
 * hidden from users. The name (such as "sql.1" or "files") has up to 63 of a-z 0-9 _ . -, a letter first, and is apart from users' names.
 * Keys that agree in their first 93 bytes stay in one partition. */
enum status data_internal_table(struct data_session *s, const char *name, uint32_t *out_table, struct error *err);
/* The same without creating it. ST_NOT_FOUND. Does not block: it answers from this node's catalog, which may lag. */
enum status data_internal_table_find(struct data *d, const char *name, uint32_t *out_table);
/* Finds it without creating it, however new it is. ST_NOT_FOUND. */
enum status data_internal_table_open(struct data_session *s, const char *name, uint32_t *out_table, struct error *err);
struct data_layout {
    struct bytes borders;      /* the rising keys at which all partitions but the first begin, each lp */
    uint32_t replicas;         /* as in table/definition.h; 0: the default */
    const char *colocate_with; /* another internal table, whose borders and nodes it shares; or NULL */
};
enum status data_internal_table_create(struct data_session *s, const char *name, const struct data_layout *layout,
                                       struct error *err);
/* ST_DENIED while another table is colocated with it. It waits until other tables have learnt the outcome of the commits that were
 * decided in it; the caller sees to it that no new ones are. */
enum status data_internal_table_drop(struct data_session *s, const char *name, struct error *err);
enum status data_internal_tables_drop(struct data_session *s, const char *name_prefix, struct error *err);

/* The keys from lo up to but not including hi. An empty hi means the end of the table. */
struct data_range {
    struct bytes lo, hi;
};
/* Calls each, in key order, with the part of the range that each partition holds and the node that leads it (0: not known).
 * It answers from this node's catalog and does not block. */
void data_spans(struct data *d, uint32_t table, struct data_range range,
                void (*each)(void *ctx, struct data_range span, uint64_t leader_node), void *ctx);

/* Whether some partition has no majority, as its nodes are known to be down. Does not block. */
bool data_table_is_down(struct data *d, uint32_t table);

/* ---- transactions ---- */

enum txn_isolation {
    TXN_READ_COMMITTED,  /* a snapshot for each statement; a locking read returns the newest value */
    TXN_REPEATABLE_READ, /* one snapshot; locking or writing a key that has changed since is ST_CONFLICT */
    TXN_SERIALIZABLE,    /* as above, and commit validates every key and range that was read */
};

struct txn_options {
    enum txn_isolation isolation;
    hlc_t as_of; /* not 0: a read-only transaction at this past time */
};

/* Does not block, and sends nothing. The snapshot is taken by the first read that needs one. */
void txn_begin(struct data_session *s, struct txn_options options);
bool txn_active(const struct data_session *s);
/* Starts a statement: at READ COMMITTED the next read takes a new snapshot. Open cursors keep theirs. Call it at every level, so that
 * the statement's reads notice the guarded keys that have changed before it. Does not block. */
void txn_statement(struct data_session *s);
/* Takes the snapshot now, so that it holds every commit acknowledged so far in all these tables. Otherwise that is promised
 * only for the first table read: in users' tables, others may miss their most recent commits. */
enum status txn_snapshot(struct data_session *s, const uint32_t *tables, size_t count, struct error *err);
hlc_t txn_snapshot_time(const struct data_session *s); /* 0: none has been taken */
/* Asks whether other sessions may read a range at this transaction's snapshot in its place: they may unless it has written
 * there. A SERIALIZABLE transaction then counts as having read the whole range. */
enum status txn_share_range(struct data_session *s, uint32_t table, struct data_range range, bool *out_shared,
                            struct error *err);

/* A mark in the transaction's writes. Rolling back to it undoes later writes; locks stay. Neither call blocks. */
uint64_t txn_savepoint(struct data_session *s);
void txn_rollback_to(struct data_session *s, uint64_t savepoint);
/* For a statement that must not see its own writes: see DATA_BEFORE_MARK. A new mark replaces the last. */
void txn_mark(struct data_session *s);
enum status txn_wrote_since_mark(struct data_session *s, uint32_t table, struct bytes key, bool *out,
                                 struct error *err);
size_t txn_memory_bytes(const struct data_session *s); /* beyond which a transaction's writes go to a file */

/* ST_CONFLICT if a key that the transaction found and locked was changed all the same, after a failover. Ask before blaming the
 * client for an error that may only follow from that. A very large transaction is not checked, and a large one not at each call. */
enum status txn_recheck(struct data_session *s, struct error *err);

/* ST_CONFLICT if the transaction has lost one of its locks. */
enum status txn_confirm_locks(struct data_session *s, struct error *err);
/* The transaction commits only if that of `holder` still has its locks on keys. That one must stay open until this one ends, and
 * must not have spilled. Does not block. */
void txn_rely_on_locks(struct data_session *s, struct data_session *holder);
/* Checks a few times a second that the transaction still has its locks on keys, of which it may have only a few. If one is lost or
 * its partition does not answer, calls `lost` once, outside any fiber. Does not block. */
void txn_watch_locks(struct data_session *s, void (*lost)(void *ctx), void *ctx);

/* Ends the transaction, whatever it returns. After ST_OK, data_token is the commit timestamp or later. */
enum status txn_commit(struct data_session *s, struct error *err);
/* Does not block. Does nothing outside a transaction. Cursors of an ended transaction can only be closed. */
void txn_abort(struct data_session *s);
/* After ST_EXISTS: the key that exists, or its first 200 bytes. */
struct bytes txn_failed_key(const struct data_session *s);

/* Runs body in a transaction and commits it; repeats both, with back-off, after ST_CONFLICT, ST_DEADLOCK and ST_TOO_OLD. Any
 * other error of body aborts the transaction and is returned. */
enum status txn_run(struct data_session *s, enum txn_isolation isolation,
                    enum status (*body)(struct data_session *s, void *ctx, struct error *err), void *ctx,
                    struct error *err);

/* ---- reads ---- */

/* PostgreSQL's four row locks. A lock is held until the transaction ends, on absent keys too. A failover or a long pause may
 * lose one; the commit is then ST_CONFLICT, even if the transaction wrote nothing. So a lock on one key can guard others. */
enum data_lock {
    DATA_NO_LOCK,
    DATA_KEY_SHARE, /* conflicts only with EXCLUSIVE: for the parent of a foreign key */
    DATA_SHARE,     /* conflicts with UPDATE and EXCLUSIVE */
    DATA_UPDATE,    /* conflicts with all but KEY_SHARE: before overwriting a key */
    DATA_EXCLUSIVE, /* conflicts with all: before deleting or inserting a key */
};

enum data_read_flags {
    DATA_NOWAIT = 1,      /* a locked key is ST_LOCKED at once */
    DATA_SKIP_LOCKED = 2, /* a locked key is returned with `skipped` set */
    /* Read the newest committed state rather than the snapshot, at any isolation level; with a lock, a key newer than the
     * snapshot is then no conflict. For constraint checks, and for a READ COMMITTED statement whose only read is one key:
     * it costs one round trip, where taking a snapshot asks the nodes first. */
    DATA_LATEST = 4,
    DATA_VALIDATE =
        8, /* commit validates what was read, at any isolation level: for constraint checks without a lock */
    DATA_REVERSE = 16,   /* scans: from the last key down */
    DATA_KEYS_ONLY = 32, /* values come back empty */
    DATA_NEARBY = 1024,  /* scans at a snapshot: a near follower answers if it has everything up to the snapshot */
    /* Leaves out the transaction's writes since txn_mark. A locking read cannot do that: it returns such a write, with
     * `skipped` set. */
    DATA_BEFORE_MARK = 1 << 14,
    DATA_BACKGROUND = 1 << 15, /* scans: large pages yield to clients, and are not cached */
};

struct data_value {
    bool found;
    bool skipped;
    struct bytes value;
    uint64_t
        version; /* the commit timestamp of its last change; 0 if absent; DATA_OWN_VERSION if this transaction wrote it */
    hlc_t read_at; /* it was current at this timestamp */
};
#define DATA_OWN_VERSION UINT64_MAX

/* Reads keys, with one round trip to each partition involved. out has count entries. A key that holds no string has an empty
 * value: use data_run for it. */
enum status data_get(struct data_session *s, uint32_t table, const struct bytes *keys, size_t count,
                     enum data_lock lock, unsigned flags, struct data_value *out, struct error *err);

struct data_row {
    struct bytes key, value;
    uint64_t version;
};
/* Opens a scan of an ordered table; does not block. It sees the transaction's writes up to now and none that come later.
 * expected_rows sizes the first page (0: many). Outside a transaction the cursor has a snapshot of its own. */
struct data_cursor *data_scan(struct data_session *s, uint32_t table, struct data_range range, unsigned flags,
                              size_t expected_rows);
/* Returns the next rows. *out_count is 0 only at the end. */
enum status data_next(struct data_cursor *c, const struct data_row **out_rows, size_t *out_count, struct error *err);
void data_cursor_close(struct data_cursor *c); /* does not block; NULL is fine */

/* Lists the keys of any table that match a pattern of Redis's KEYS, with one request to each partition. It is no part of a
 * transaction: each partition is seen at its own moment. ST_TOO_LARGE if one partition's keys do not fit a reply. */
enum status data_each_key(struct data_session *s, uint32_t table, struct bytes pattern,
                          void (*each)(void *ctx, struct bytes key), void *ctx, struct error *err);

/* Locks a range of an ordered table against other transactions' locks and commits, until this transaction ends. Readers are
 * not held up. The commit is ST_CONFLICT if the lock was lost. flags: DATA_NOWAIT. */
enum status data_lock_range(struct data_session *s, uint32_t table, struct data_range range, unsigned flags,
                            struct error *err);

/* ---- writes: buffered, and spilled to disk when large. They take no lock: use data_get for that first ---- */

enum status data_put(struct data_session *s, uint32_t table, struct bytes key, struct bytes value, struct error *err);
enum status data_delete(struct data_session *s, uint32_t table, struct bytes key, struct error *err);
/* As data_put, but the key must not exist, which costs no round trip: ST_EXISTS comes now if this transaction wrote the key,
 * and otherwise from txn_commit. */
enum status data_insert(struct data_session *s, uint32_t table, struct bytes key, struct bytes value,
                        struct error *err);

/* Deletes a range in many small transactions of its own: for keys that nothing refers to any more. Not in a transaction. */
enum status data_delete_range(struct data_session *s, uint32_t table, struct data_range range, struct error *err);

/* Adds delta to a counter, at once and outside any open transaction, and returns the sum. The key's value is decimal text;
 * an absent key counts as 0. */
enum status data_sequence(struct data_session *s, uint32_t table, struct bytes key, int64_t delta, int64_t *out_sum,
                          struct error *err);

/* Runs any op of the key-value model that names its keys (model/kv/kv_build.h), wherever they lie, and appends its result
 * (model/result.h). In a transaction it locks those keys, sees their newest values and one frozen time, and only its effects
 * are logged. Such a transaction has no savepoints, and must not reach one key through both data_run and the calls above. */
enum status data_run(struct data_session *s, uint32_t table, uint16_t opcode, uint8_t op_flags, struct bytes body,
                     struct buf *out_result, struct error *err);
/* Locks keys for later calls of data_run, in one round trip to each partition. Optional: it saves trips and deadlocks. */
enum status data_run_lock(struct data_session *s, uint32_t table, const struct bytes *keys, size_t count,
                          struct error *err);

/* For front ends that work by callback: runs a request of router/gate/gate.h as a transaction of its own, so its keys may lie in
 * any partitions. Conflicts are retried. As with gate_submit, done runs once and never inside this call. A request
 * has no principal, so the caller checks the grants first. */
struct request;
void data_submit(struct data *d, struct request *r);
/* Whether the table can take part in transactions now. */
bool data_has_transactions(struct data *d, uint32_t table);

/* ---- guards: cached keys, such as schemas, that are checked without being read ----
 *
 * Every partition knows when the last transaction committed that changed what guards its keys. Reads and commits
 * carry the oldest read_at of their transaction's guards. If a partition knows of a later change, the guards are read again,
 * and the call fails with ST_STALE only if one of them has another version. None of these calls blocks. */

/* Declares that the transaction relies on a key as data_get once returned it. txn_rollback_to drops later guards. */
void data_guard(struct data_session *s, uint32_t table, struct bytes key, uint64_t version, hlc_t read_at);
/* Declares that the transaction writes keys that others guard. Its commit then visits every partition of the table. */
void txn_changes_guarded(struct data_session *s, uint32_t table);
/* The newest such commit that this shard has heard of: refresh what was cached with an older read_at. */
hlc_t data_guarded_changed(const struct data *d, uint32_t table);

/* ---- seeing locks ---- */

struct data_lock_info {
    uint32_t table;
    struct bytes key, range_hi; /* range_hi only if is_range */
    bool is_range;
    enum data_lock mode; /* for the lock of a SQL table: the nearest */
    unsigned exact_mode; /* enum lock_mode */
    bool granted;
    uint64_t transaction; /* 0: a write outside transactions */
    uint64_t node_id;     /* of its coordinator */
    uint64_t age_ms;      /* since the transaction first asked this partition for a lock */
    uint64_t blocked_by;  /* a transaction that it waits for; 0 if granted */
};
/* Asks every partition's leader for its locks, up to 1,000 each. */
enum status data_each_lock(struct data_session *s, void (*each)(void *ctx, const struct data_lock_info *lock),
                           void *ctx, struct error *err);

#endif
