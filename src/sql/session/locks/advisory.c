/* advisory.c - advisory locks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each is a lock on a key that is never written. One that ends with the transaction is taken by the transaction. One
 * that the session holds has a transaction of its own, so that it can be given up alone. The session's commits rely on it, and
 * a session that loses it is ended, as it would be by a failover of PostgreSQL. */
#include "data/txn/advisory.h"
#include "data/txn/deadlock.h"
#include "data/txn/promises.h"
#include "sql/session/locks/guard_lock.h"
#include "sql/session/session_internal.h"

enum { ADVISORY_LOCKS_MAX = 10000 };
/* As measured, with the lock's entry at its leader. The session's own has a transaction too. */
enum { TRANSACTION_LOCK_BYTES = 768, SESSION_LOCK_BYTES = 9 << 10 };
#define LOCK_LOST "terminating connection because its advisory lock was lost"

struct advisory_lock {
    int64_t number;
    bool pair;
    struct data_session *holder;            /* NULL: the session's transaction */
    uint32_t shared_count, exclusive_count; /* for the session */
    bool for_transaction;
    uint64_t savepoint; /* under which it became that */
    bool asked_exclusive;
    uint64_t exclusive_savepoint; /* one more than that under which the transaction got it exclusively; 0: it has not */
    bool is_guard;                /* see guard_lock.h */
};

static struct advisory_lock *find_lock(struct sql_session *session, struct advisory_request request)
{
    struct advisory_lock *locks = BUF_ITEMS(session->advisory_locks, struct advisory_lock);
    for (size_t i = 0; i < BUF_COUNT(session->advisory_locks, struct advisory_lock); i++)
        if (locks[i].number == request.number && locks[i].pair == request.pair && !locks[i].is_guard) return &locks[i];
    return NULL;
}

static bool is_only_shared_now(const struct advisory_lock *lock)
{
    return lock->holder != NULL && lock->asked_exclusive && lock->exclusive_count + lock->exclusive_savepoint == 0 &&
           (lock->shared_count != 0 || lock->for_transaction);
}

bool advisory_at(const struct sql_session *session, size_t index, struct advisory_request *out)
{
    if (index >= BUF_COUNT(session->advisory_locks, struct advisory_lock)) return false;
    const struct advisory_lock *lock = &BUF_ITEMS(session->advisory_locks, struct advisory_lock)[index];
    bool granted = lock->for_transaction || lock->shared_count + lock->exclusive_count > 0;
    *out = (struct advisory_request){lock->number, lock->pair, !lock->asked_exclusive, lock->for_transaction, !granted};
    return true;
}

const struct data_session *advisory_holder(const struct sql_session *session, size_t index)
{
    return BUF_ITEMS(session->advisory_locks, struct advisory_lock)[index].holder;
}

static size_t lock_bytes(bool for_session) { return for_session ? SESSION_LOCK_BYTES : TRANSACTION_LOCK_BYTES; }

size_t advisory_kept_bytes(struct sql_session *session)
{
    size_t bytes = session->advisory_locks.cap;
    for (size_t i = 0; i < BUF_COUNT(session->advisory_locks, struct advisory_lock); i++)
        bytes += lock_bytes(advisory_holder(session, i) != NULL);
    return bytes;
}

static void release_unused(struct sql_session *session)
{
    struct advisory_lock *locks = BUF_ITEMS(session->advisory_locks, struct advisory_lock);
    size_t kept = 0;
    for (size_t i = 0; i < BUF_COUNT(session->advisory_locks, struct advisory_lock); i++) {
        if (is_only_shared_now(&locks[i])) {
            txn_keep_shared_advisory(locks[i].holder);
            locks[i].asked_exclusive = false;
        }
        if (locks[i].for_transaction || locks[i].shared_count + locks[i].exclusive_count > 0) locks[kept++] = locks[i];
        else data_session_close(locks[i].holder);
    }
    session->advisory_locks.n = kept * sizeof *locks;
    if (kept == 0) buf_deinit(&session->advisory_locks);
}

static void on_lock_lost(void *ctx)
{
    struct sql_session *session = ctx;
    struct sql_error cause;
    sql_error_set(&cause, "57P01", LOCK_LOST);
    session->frontend->terminate(session->frontend_ctx, &cause);
}

static enum status acquire(struct sql_session *session, struct advisory_lock *lock, struct advisory_request request)
{
    uint8_t bytes[13];
    put_be32(bytes, PREFIX_ADVISORY);
    bytes[4] = request.pair;
    put_be64(bytes + 5, (uint64_t)request.number);
    struct bytes key = bytes_of(bytes, sizeof bytes);
    if (lock->holder != NULL) {
        data_set_deadline(lock->holder, session->settings.statement_timeout_ns);
        data_set_lock_timeout(lock->holder, session->settings.lock_timeout_ns);
    }
    lock->asked_exclusive |= !request.shared;
    session->txn->waiting = lock->holder;
    enum status st = (lock->holder != NULL ? data_lock_sole_advisory : data_lock_advisory)(
        lock->holder != NULL ? lock->holder : session->txn->data, session->txn->database->table, key,
        request.shared ? DATA_SHARE : DATA_EXCLUSIVE, request.wait ? 0u : DATA_NOWAIT, &session->txn->data_error);
    session->txn->waiting = NULL;
    if (lock->holder != NULL) data_share_floor(session->txn->data, lock->holder);
    return st;
}

bool advisory_lock(struct sql_session *session, struct advisory_request request, bool *out_granted,
                   struct sql_error *err)
{
    if (!sql_txn_poll(session->txn, err)) return false;
    struct advisory_lock *lock = find_lock(session, request);
    if (lock == NULL) {
        if (BUF_COUNT(session->advisory_locks, struct advisory_lock) >= ADVISORY_LOCKS_MAX)
            return sql_fail(err, "53200", "a session can hold at most %d advisory locks", ADVISORY_LOCKS_MAX);
        if (!session_may_keep(session, KEPT_LOCKS, lock_bytes(!request.for_transaction), err)) return false;
        lock = (struct advisory_lock *)(void *)buf_extend(&session->advisory_locks, sizeof *lock);
        *lock = (struct advisory_lock){.number = request.number, .pair = request.pair};
        if (!request.for_transaction) {
            lock->holder = data_session_fork(session->txn->data);
            statement_log_observe_waits(session, lock->holder);
            data_share_client(lock->holder, session->txn->data);
            txn_begin(lock->holder, (struct txn_options){0});
            txn_watch_locks(lock->holder, on_lock_lost, session);
        }
    }
    if (lock->holder == NULL && !request.for_transaction)
        return sql_unsupported(err, "taking an advisory lock for the session while the transaction holds it");
    enum status st = acquire(session, lock, request);
    *out_granted = st == ST_OK;
    if (request.for_transaction && !lock->for_transaction) lock->savepoint = txn_newest_lock_mark(session->txn->data);
    if (st == ST_OK && request.for_transaction && !request.shared && lock->exclusive_savepoint == 0)
        lock->exclusive_savepoint = txn_newest_lock_mark(session->txn->data) + 1;
    if (st != ST_OK) release_unused(session);
    else if (request.for_transaction) lock->for_transaction = true;
    else if (request.shared) lock->shared_count++;
    else lock->exclusive_count++;
    session->txn->run->irrevocable = session->txn->run->irrevocable ||
                                     (st == ST_OK && !request.for_transaction); /* it would be counted twice */
    return (st == ST_LOCKED && !request.wait) || sql_txn_ok(session->txn, st, err);
}

void sql_session_guard(struct sql_session *session, struct data_session *holder, int64_t number)
{
    struct advisory_lock lock = {number, .holder = holder, .exclusive_count = 1, .asked_exclusive = true,
                                 .is_guard = true};
    buf_put(&session->advisory_locks, &lock, sizeof lock);
}

bool advisory_unlock(struct sql_session *session, struct advisory_request request, bool *out_held,
                     struct sql_error *err)
{
    struct advisory_lock *lock = find_lock(session, request);
    uint32_t *count = lock == NULL ? NULL : request.shared ? &lock->shared_count : &lock->exclusive_count;
    *out_held = count != NULL && *count != 0;
    if (!*out_held) return true;
    /* What the session did under the lock must not look protected if it was not. */
    data_set_deadline(lock->holder, session->settings.statement_timeout_ns);
    if (!sql_txn_ok(session->txn, txn_confirm_locks(lock->holder, &session->txn->data_error), err)) return false;
    --*count;
    session->txn->run->irrevocable = true;
    release_unused(session);
    return true;
}

void advisory_unlock_all(struct sql_session *session)
{
    struct advisory_lock *locks = BUF_ITEMS(session->advisory_locks, struct advisory_lock);
    for (size_t i = 0; i < BUF_COUNT(session->advisory_locks, struct advisory_lock); i++)
        if (!locks[i].is_guard) locks[i].shared_count = locks[i].exclusive_count = 0;
    release_unused(session);
}

bool advisory_confirm(struct sql_session *session, struct sql_error *err)
{
    const struct advisory_lock *locks = BUF_ITEMS(session->advisory_locks, struct advisory_lock);
    for (size_t i = 0; i < BUF_COUNT(session->advisory_locks, struct advisory_lock); i++) {
        enum status st = locks[i].holder != NULL ? txn_confirm_advisory(locks[i].holder, &session->txn->data_error)
                                                 : ST_OK;
        if (st == ST_CONFLICT) return sql_fail(err, "57P01", LOCK_LOST);
        if (st != ST_OK) return sql_txn_ok(session->txn, st, err);
    }
    return true;
}

void advisory_before_commit(struct sql_session *session)
{
    const struct advisory_lock *locks = BUF_ITEMS(session->advisory_locks, struct advisory_lock);
    for (size_t i = 0; i < BUF_COUNT(session->advisory_locks, struct advisory_lock); i++)
        if (locks[i].holder != NULL) txn_rely_on_locks(session->txn->data, locks[i].holder);
}

void advisory_end_transaction(struct sql_session *session) { advisory_roll_back(session, 0); }

void advisory_roll_back(struct sql_session *session, uint64_t savepoint)
{
    struct advisory_lock *locks = BUF_ITEMS(session->advisory_locks, struct advisory_lock);
    for (size_t i = 0; i < BUF_COUNT(session->advisory_locks, struct advisory_lock); i++) {
        if (locks[i].savepoint >= savepoint) locks[i].for_transaction = false;
        if (locks[i].exclusive_savepoint > savepoint) locks[i].exclusive_savepoint = 0;
    }
    release_unused(session);
}
