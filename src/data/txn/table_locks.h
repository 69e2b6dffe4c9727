/* table_locks.h - the locks that a transaction has on SQL tables at their leaders.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    such a lock is on a key that is never written, and mostly has a mode of tables (model/txn/lock_modes.h). It is queued
 *             for, reclaimed and released as a row's is. But it is kept apart from the write set, so that it can also be *registered*:
 *             asked for from outside the transaction's fiber, after its shard has granted it alone. sql/catalog/locks/ has the rules.
 * Threading:  the transaction's shard. Only data_lock_table blocks, and needs the fiber. */
#ifndef CAIRN_DATA_TXN_TABLE_LOCKS_H
#define CAIRN_DATA_TXN_TABLE_LOCKS_H

#include "data/data.h"
#include "model/txn/lock_modes.h"

struct table_lock {
    uint32_t table; /* the Cairn table of the key */
    uint8_t key[16];
    enum lock_mode mode;
    bool is_relied_on; /* the transaction must not commit after losing it */
};

uint64_t txn_owner_id(const struct data_session *s); /* 0 if no transaction is open */
bool txn_is_committing(const struct data_session *s);
/* The running statement will lock or write, so its reads go to the leaders (follower_reads.h). Does nothing outside a transaction. */
void txn_expect_write(struct data_session *s);

/* The session's shared locks on rows then wait only for holders, and not for those who have asked earlier. That may starve those. */
void data_share_row_locks_at_once(struct data_session *s, bool is_on);

/* *out_since is the time of the grant. */
enum status data_lock_table(struct data_session *s, const struct table_lock *lock, bool waits, hlc_t *out_since,
                            struct error *err);
/* Asks the leader whether the transaction has held this one lock ever since. Any mode will do. */
enum status data_has_kept_lock(struct data_session *s, const struct table_lock *lock, hlc_t since, bool *out,
                               struct error *err);

enum registration {
    REGISTRATION_PENDING,
    REGISTRATION_RELIED_ON, /* the leader has the lock, and the commit will have it confirmed */
    REGISTRATION_UNCHECKED, /* the leader has the lock, but the transaction may commit without it */
    REGISTRATION_REFUSED,   /* a conflicting lock is held or waited for, or the leader was not reached */
};
/* Asks for the lock as if under that number of savepoint_locks.h, without waiting in its queue, and says how far that has got. Call it
 * again until it is not pending. A refusal is remembered until a call names another `round`. */
enum registration txn_register_lock(struct data_session *s, const struct table_lock *lock, uint64_t savepoint,
                                    uint64_t round);

/* ---- for the rest of data/txn ---- */

struct txn;
struct granted_table_lock {
    struct table_lock lock;
    hlc_t since;
    uint64_t savepoint;
};
/* Appends a struct granted_table_lock for each grant, oldest first. */
void table_locks_list(const struct txn *t, struct buf *out);
/* The same for those that are relied on, but one for each key: its strongest mode, since its first grant. */
void table_locks_list_relied_on(const struct txn *t, struct buf *out);
void table_locks_forget_since(struct txn *t, uint64_t savepoint);
void table_locks_free(struct txn *t);

#endif
