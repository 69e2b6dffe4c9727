/* held_locks.c - the list of a transaction's locks on relations.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Invariants, which a simulated transaction checks whenever the list changes:
 * 1. The steps are in the order of their savepoints, so a rollback takes them off the end.
 * 2. The steps of one relation form a chain, and `newest` has the last step of each chain and nothing else.
 * 3. A step on the same key as the one before it is at least as strong. */
#include "base/mem.h"
#include "base/mutation.h"
#include "sql/catalog/locks/locks_internal.h"

struct shard_locks *shard_locks_of(struct sql_database *database)
{
    if (database->locks == NULL) {
        database->locks = mem_zalloc(sizeof *database->locks);
        list_init(&database->locks->holders);
    }
    return database->locks;
}

void shard_locks_free(struct sql_database *database)
{
    struct shard_locks *shard = database->locks;
    if (shard == NULL) return;
    while (list_pop_front(&shard->holders) != NULL) continue;
    uint64_t oid;
    void *permit;
    for (size_t i = 0; map_each(&shard->permits, &i, &oid, &permit);) mem_free(permit);
    map_deinit(&shard->permits);
    map_deinit(&shard->must_ask);
    map_deinit(&shard->open_relations.known);
    mem_free(shard);
    database->locks = NULL;
}

static void held_check(const struct relation_locks *locks)
{
    const struct held_lock *held = BUF_ITEMS(locks->held, struct held_lock);
    size_t count = BUF_COUNT(locks->held, struct held_lock), chains = 0;
    if (count == 0 || !locks->txn->engine->env->simulated) return;
    for (size_t i = 0; i < count; i++) {
        size_t newest = (uintptr_t)map_get(&locks->newest, held[i].oid);
        ASSERT(i == 0 || held[i - 1].savepoint <= held[i].savepoint);
        ASSERT(newest > i && newest <= count && held[newest - 1].oid == held[i].oid);
        chains += held[i].previous == 0;
        if (held[i].previous == 0) continue;
        const struct held_lock *before = &held[held[i].previous - 1];
        ASSERT(held[i].previous <= i && before->oid == held[i].oid);
        bool has_same_key = before->place == held[i].place && before->where != HELD_ON_ROWS &&
                            held[i].where != HELD_ON_ROWS;
        ASSERT(!has_same_key || before->mode <= held[i].mode);
    }
    ASSERT(chains == locks->newest.count);
}

static void keep_first(struct relation_locks *locks, size_t count)
{
    const struct held_lock *held = BUF_ITEMS(locks->held, struct held_lock);
    for (size_t i = BUF_COUNT(locks->held, struct held_lock); i-- > count;) {
        if (held[i].previous != 0) map_set(&locks->newest, held[i].oid, (void *)(uintptr_t)held[i].previous);
        else map_remove(&locks->newest, held[i].oid);
    }
    locks->held.n = count * sizeof *held;
    ASSERT(locks->newest.count <= count);
    held_check(locks);
}

/* A struct sql_txn may change its database between two transactions. */
struct relation_locks *locks_of(struct sql_txn *txn)
{
    if (txn->catalog.locks == NULL) txn->catalog.locks = mem_zalloc(sizeof *txn->catalog.locks);
    struct relation_locks *locks = txn->catalog.locks;
    ASSERT(txn_active(txn->data));
    if (locks->owner == txn_owner_id(txn->data)) return locks;
    keep_first(locks, 0);
    locks->txn = txn;
    locks->owner = txn_owner_id(txn->data);
    if (link_linked(&locks->in_shard)) link_remove(&locks->in_shard);
    list_push_back(&shard_locks_of(txn->database)->holders, &locks->in_shard);
    return locks;
}

size_t held_count(const struct sql_txn *txn)
{
    const struct relation_locks *locks = txn->catalog.locks;
    return locks != NULL && locks->owner == txn_owner_id(txn->data) ? BUF_COUNT(locks->held, struct held_lock) : 0;
}

struct held_lock *held_at(const struct sql_txn *txn, size_t position)
{
    ASSERT(position < held_count(txn));
    return &BUF_ITEMS(txn->catalog.locks->held, struct held_lock)[position];
}

struct held_lock *held_find(const struct sql_txn *txn, uint32_t oid)
{
    size_t number = held_count(txn) != 0 ? (uintptr_t)map_get(&txn->catalog.locks->newest, oid) : 0;
    return number != 0 ? held_at(txn, number - 1) : NULL;
}

const struct held_lock *held_before(const struct sql_txn *txn, const struct held_lock *step)
{
    return step->previous != 0 ? held_at(txn, step->previous - 1) : NULL;
}

void held_add(struct sql_txn *txn, struct held_lock step)
{
    struct relation_locks *locks = locks_of(txn);
    ASSERT(lock_is_of_table(step.asked) && step.mode >= step.asked);
    ASSERT(step.where != HELD_BY_SHARD || mode_is_weak(step.mode)); /* invariant 1 */
    step.savepoint = txn_newest_lock_mark(txn->data);
    step.previous = (uintptr_t)map_set(&locks->newest, step.oid, (void *)(uintptr_t)(held_count(txn) + 1));
    if (MUTATION("held_lock_forgets_earlier_step")) step.previous = 0;
    buf_put(&locks->held, &step, sizeof step);
    held_check(locks);
}

bool relation_is_locked(const struct sql_txn *txn, const struct relation *relation)
{
    return held_find(txn, relation->oid) != NULL;
}

bool relation_admits_lockers(const struct sql_txn *txn, const struct relation *relation)
{
    const struct held_lock *held = held_find(txn, relation->oid);
    return held != NULL && mode_is_strong(held->mode) && held->mode < TABLE_EXCLUSIVE;
}

void relation_locks_release(struct sql_txn *txn, const struct lock_mark *mark)
{
    size_t count = held_count(txn);
    if (count == 0 || mark->savepoint == 0) return;
    while (count != 0 && held_at(txn, count - 1)->savepoint >= mark->savepoint) count--;
    keep_first(txn->catalog.locks, count);
}

void relation_locks_free(struct sql_txn *txn)
{
    struct relation_locks *locks = txn->catalog.locks;
    if (locks == NULL) return;
    if (link_linked(&locks->in_shard)) link_remove(&locks->in_shard);
    buf_deinit(&locks->held);
    map_deinit(&locks->newest);
    mem_free(locks);
    txn->catalog.locks = NULL;
}

/* ---- for those who watch ---- */

bool relation_lock_at(const struct sql_txn *txn, size_t position, struct shown_lock *out)
{
    if (position >= held_count(txn)) return false;
    *out = (struct shown_lock){held_at(txn, position)->oid, held_at(txn, position)->asked};
    return true;
}

bool relation_lock_wanted(const struct sql_txn *txn, struct shown_lock *out)
{
    *out = txn->catalog.locks != NULL ? txn->catalog.locks->wanted : (struct shown_lock){0};
    return out->oid != 0;
}

const char *relation_lock_name(enum lock_mode mode)
{
    static const char *const names[] = {
        "AccessShareLock", "RowShareLock",          "RowExclusiveLock", "ShareUpdateExclusiveLock",
        "ShareLock",       "ShareRowExclusiveLock", "ExclusiveLock",    "AccessExclusiveLock"};
    ASSERT(lock_is_of_table(mode) && mode < LOCK_MODES);
    return names[mode - TABLE_ACCESS_SHARE];
}
