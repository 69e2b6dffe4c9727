/* fences.h - keeps a transaction from committing after it has lost a lock on a SQL table that no leader confirms.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a shard grants weak locks by itself, and a strong locker that can't reach the shard can't learn of them. It *fences* the
 *            table instead: it records in the log that all such locks have ended. Their holders then fail to commit. A commit that
 *            no fence concerns sends nothing for this. fences.c has the argument, and sql/catalog/locks/ says when to fence.
 * Threading: the session's fiber, inside its transaction. Calls that take `err` block. */
#ifndef CAIRN_DATA_TXN_FENCES_H
#define CAIRN_DATA_TXN_FENCES_H

#include "data/data.h"
#include "model/txn/lock_modes.h"

struct short_key {
    uint32_t table;
    uint8_t size;
    uint8_t bytes[11];
};
struct short_key short_key_of(uint32_t table, struct bytes key);

/* A SQL table. */
struct fence_target {
    uint32_t oid;
    struct short_key list;   /* that has its fences, beside those of other tables */
    struct short_key anchor; /* a key that exists as long as the table does, in the Cairn table of its rows */
};

/* The transaction holds the table in ROW SHARE or ROW EXCLUSIVE mode, under that number of savepoint_locks.h. Its commit is ST_CONFLICT
 * if a conflicting fence is later than `since`. */
void txn_heed_fences(struct data_session *s, const struct fence_target *target, enum lock_mode mode, hlc_t since,
                     uint64_t savepoint);

/* Ends all such locks of other transactions that conflict with `mode`. When it returns, each of those has committed or never will. It
 * commits by itself, above the session's token, so no rollback undoes it. Needs cluster version 7. */
enum status data_fence(struct data_session *s, const struct fence_target *target, enum lock_mode mode, hlc_t *out_time,
                       struct error *err);

/* A list of fences, as it was at `read_at`. The caller deinits `entries`. */
struct fences {
    struct buf entries;
    hlc_t read_at;
};
enum status data_read_fences(struct data_session *s, const struct short_key *list, hlc_t above, struct fences *out,
                             struct error *err);
/* When the table's locks in a weak mode were last fenced; 0: never. */
hlc_t fences_last(const struct fences *fences, uint32_t oid, enum lock_mode mode);

/* When this shard last connected again to a node that it had lost, by the monotonic clock. Until then it may have missed a fence. */
uint64_t data_reconnected_ns(const struct data *d);
/* Whether this node has restarted so lately that a commit of its earlier process could still be accepted. */
bool data_may_have_orphaned_commits(const struct data *d);

/* ---- for the rest of data/txn ---- */

struct txn;
struct unconfirmed_lock {
    struct fence_target target;
    enum lock_mode mode;
    hlc_t since;
    uint64_t savepoint;
    uint64_t taken_ns, taken_running_ns; /* the second by heartbeat_running_ns */
    bool has_missed_node;                /* its shard has, at some heartbeat since */
};

/* The guard of a PREPARE or COMMIT in this Cairn table, given that of its other guards. */
hlc_t fences_guard(const struct txn *t, uint32_t table, hlc_t guard);
/* Such an op was answered with VERDICT_GUARD_CHANGED. */
enum status fences_check(struct data_session *s, uint32_t table, hlc_t changed_at, struct error *err);
enum status fences_check_if_in_doubt(struct data_session *s, struct error *err); /* for a commit without writes */
void fences_on_heartbeat(struct txn *t);
void fences_copy(struct txn *to, const struct txn *from);
void fences_forget_since(struct txn *t, uint64_t savepoint);

#endif
