/* waits.c - what a session's transaction has to do with locks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * In a cycle of waiters, the member with the highest id gets its own probe back. That probe may be left from before a
 * queue changed its order, so the waiter sends a new one, and aborts if that comes back too.
 *
 * A client may have several transactions, as a SQL session has one for each advisory lock. While one of these *siblings* waits, the
 * others pass its probes to whoever waits for them. */
#include "data/txn/waits.h"

#include "data/data_internal.h"
#include "data/txn/deadlock.h"
#include "data/txn/release.h"

void data_share_client(struct data_session *s, struct data_session *first)
{
    ASSERT(s->txn == NULL && s != first);
    s->client = first->client = first;
    releases_share(s, first);
    if (first->txn != NULL) first->txn->client = first;
}

void waits_tell_siblings(const struct txn *t)
{
    const struct list *beating = &t->data->shard->beating;
    struct txn_probes probes = t->beat.waiter.probes;
    if (t->client == NULL) return;
    if (t->beat.waiter.wait != 0) txn_probes_add(&probes, (struct txn_probe){t->owner, t->beat.waiter.wait});
    for (struct link *k = list_first(beating); k != NULL; k = list_next(beating, k)) {
        struct txn *sibling = CONTAINER_OF(k, struct txn, beat.link);
        if (sibling == t || sibling->client != t->client) continue;
        sibling->beat.waiter.probes = probes;
        heartbeat_send(sibling);
    }
}

void data_observe_waits(struct data_session *s, struct wait_observer *observer) { s->observer = observer; }

struct data_waits data_waits_of(const struct data_session *s)
{
    const struct txn *t = s->txn;
    if (t == NULL || t->beat.waits == 0) return (struct data_waits){0};
    return (struct data_waits){t->owner, t->beat.waiter.wait != 0, t->beat.queued};
}

static bool ends_after(const struct data_lock_info *lock, struct bytes key)
{
    if (!lock->is_range) return bytes_compare(key, lock->key) <= 0;
    return lock->range_hi.n == 0 || bytes_compare(key, lock->range_hi) < 0;
}

bool data_lock_blocks(const struct data_lock_info *held, const struct data_lock_info *wanted)
{
    return held->granted && held->table == wanted->table && held->transaction != wanted->transaction &&
           lock_modes_conflict((enum lock_mode)held->exact_mode, (enum lock_mode)wanted->exact_mode) &&
           ends_after(held, wanted->key) && ends_after(wanted, held->key);
}

bool waits_reach_lock_timeout(const struct data_session *s, uint64_t *waited_ns, uint64_t asked_ns)
{
    if (s->lock_timeout_ns == 0) return false;
    *waited_ns += MIN(env_now_ns(s->data->env) - asked_ns, 2 * TXN_LOCK_POLL_MS * NS_PER_MS);
    return *waited_ns >= s->lock_timeout_ns;
}
