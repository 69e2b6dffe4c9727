/* relation_locks.c - see relation_locks.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * This is PostgreSQL's fast path, with shards in place of backends. Weak modes conflict only with strong ones, so while nobody has or
 * wants a strong one, a shard with a *permit* grants them in its own memory. A strong locker goes in three steps:
 *
 *   1. It posts a *notice*: a shared lock on a key of its own. No permit is given while there is one.
 *   2. It *recalls* the permits (recall.c). Each shard drops its own, and registers the locks that it has granted at the leader.
 *   3. It queues for the lock, which the leader now knows all holders of.
 *
 * So a weak lock was either granted before the recall reached its shard, and is registered by it; or it finds no permit and a notice,
 * and is asked for at the leader. The one race is a recall that arrives between a shard's look at the notice and the answer. The count
 * of recalls shows that, and the shard then asks the leader too.
 *
 * A recall may miss a holder: its shard is silent, or it got its permit after the notice was lost. See fence.c for that. */
#include "sql/catalog/locks/relation_locks.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/txn/range_locks.h"
#include "data/txn/snapshot.h"
#include "data/txn/writers.h"
#include "sql/catalog/locks/locks_internal.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/schema_lease.h"
#include "sql/catalog/schema_log.h"

#define FIRST_PATIENCE_NS (100 * NS_PER_MS)

/* A request for one step. */
struct request_for_lock {
    const struct relation *relation; /* its newest committed definition */
    struct held_lock step;
    unsigned flags;
};

static bool is_relied_on(const struct request_for_lock *request)
{
    return (request->flags & (RELATION_EXPLICIT | RELATION_RELIED_ON)) != 0;
}

bool lock_was_taken(struct sql_txn *txn, const struct relation *relation, bool waits, enum status st,
                    struct sql_error *err)
{
    if (st == ST_LOCKED && !waits)
        return sql_fail(err, "55P03", "could not obtain lock on relation \"%s\"", relation->name);
    return sql_txn_ok(txn, st, err);
}

const struct relation *newest_definition(const struct sql_txn *txn, uint32_t oid)
{
    return txn->database->view != NULL ? schema_view_object(txn->database->view, oid) : NULL;
}

bool relation_has_changed(const struct sql_txn *txn, const struct relation *relation)
{
    const struct relation *newest = newest_definition(txn, relation->oid);
    return relation->version != DATA_OWN_VERSION && (newest == NULL || newest->version != relation->version);
}

bool relation_reads_lock(const struct sql_txn *txn)
{
    return txn->settings->locks_as_postgresql && !txn->catalog.detached && txn->settings->level.kind == LEVEL_STRONG;
}

/* A write to a table with a home must not need another region, so its lock lies there too. */
bool find_place(struct sql_txn *txn, const struct relation *relation, uint32_t *out, struct sql_error *err)
{
    *out = txn->database->table;
    return !table_has_home(relation) || placement_table(txn, relation, out, err);
}

bool would_give_way(const struct sql_txn *txn, enum lock_mode mode)
{
    for (const struct sql_run *run = txn->run; run != NULL; run = run->outer)
        if (run->irrevocable) return false;
    return txn->bottom.may_give_way && mode_is_weak(mode) && held_count(txn) != 0;
}

enum status give_way(struct sql_txn *txn, struct shown_lock missed)
{
    locks_of(txn)->missed = missed;
    locks_of(txn)->missed_timeout_ns = txn->settings->lock_timeout_ns;
    txn->bottom.gave_way = true;
    return error_set(&txn->data_error, ST_CONFLICT, "another transaction has locked a table");
}

static bool ask_leader(struct sql_txn *txn, struct request_for_lock *request, struct sql_error *err)
{
    struct held_lock *step = &request->step;
    bool waits = (request->flags & RELATION_NOWAIT) == 0, gives_way = waits && would_give_way(txn, step->mode);
    struct table_lock lock = lock_on(step->place, step->oid, KEY_OF_LOCK, step->mode);
    /* A reader has its snapshot. Most DDL has the definition and the rows locked, and can take those locks again (retake.h). */
    lock.is_relied_on = is_relied_on(request) || (step->asked != TABLE_ACCESS_SHARE && mode_is_weak(step->asked));
    step->is_relied_on = lock.is_relied_on;
    locks_of(txn)->wanted = (struct shown_lock){step->oid, step->asked};
    enum status st = data_lock_table(txn->data, &lock, waits && !gives_way, &step->since, &txn->data_error);
    locks_of(txn)->wanted.oid = 0;
    if (st == ST_OK) held_add(txn, *step);
    if (st == ST_LOCKED && gives_way) st = give_way(txn, (struct shown_lock){step->oid, step->asked});
    return lock_was_taken(txn, request->relation, waits, st, err);
}

bool follow_definitions(struct sql_txn *txn, struct sql_error *err)
{
    return database_holds_lease(txn->database) || database_is_cut_off(txn->database) || schema_log_follow(txn, err);
}

/* ---- weak locks ---- */

static const struct permit *find_permit(const struct shard_locks *shard, const struct relation *relation)
{
    const struct permit *permit = map_get(&shard->permits, relation->oid);
    return permit != NULL && permit->version == relation->version ? permit : NULL;
}

struct glance {
    bool has_notice, is_current;
    hlc_t read_at;
};

/* One request, which neither waits nor keeps a lock. A table with a home has its definition elsewhere, and its marker is guarded. */
static bool glance(struct sql_txn *txn, const struct request_for_lock *request, struct glance *out,
                   struct sql_error *err)
{
    const struct relation *relation = request->relation;
    struct catalog_key definition;
    struct table_lock notice = lock_on(request->step.place, relation->oid, KEY_OF_NOTICE, LOCK_UPDATE);
    struct bytes keys[] = {bytes_of(notice.key, sizeof notice.key),
                           catalog_key(&definition, PREFIX_OBJECT, relation->oid)};
    struct data_value values[ARRAY_COUNT(keys)] = {0};
    enum status st = data_get(txn->side, notice.table, keys, table_has_home(relation) ? 1 : 2, DATA_UPDATE,
                              DATA_LATEST | DATA_AFTER_TOKEN | DATA_KEYS_ONLY | DATA_SKIP_LOCKED | DATA_LOCK_NOT_KEPT,
                              values, &txn->data_error);
    out->has_notice = values[0].skipped;
    out->read_at = values[0].read_at;
    out->is_current = table_has_home(relation) || (!values[1].skipped && values[1].version == relation->version);
    return sql_txn_ok(txn, st, err);
}

/* A table can be written while the partition with its lock is down. Such a writer may come after the recall and the
 * fence; so this is only for tables whose strong locks also lock the rows. */
static bool may_do_without_leader(struct sql_txn *txn, const struct request_for_lock *request)
{
    if (map_get(&shard_locks_of(txn->database)->must_ask, request->step.oid) != NULL) return false;
    return (!table_has_home(request->relation) && database_is_cut_off(txn->database)) ||
           data_table_is_down(data_of(txn->data), request->step.place);
}

/* A reader has its snapshot, so it heeds no fence. */
static void grant_by_shard(struct sql_txn *txn, struct held_lock *step, const struct fence_target *target, hlc_t since)
{
    step->where = HELD_BY_SHARD;
    held_add(txn, *step);
    if (target->oid != 0 && step->mode != TABLE_ACCESS_SHARE)
        txn_heed_fences(txn->data, target, step->mode, since, txn_newest_lock_mark(txn->data));
}

static bool lock_without_permit(struct sql_txn *txn, struct request_for_lock *request, struct sql_error *err)
{
    struct shard_locks *shard = shard_locks_of(txn->database);
    struct permit permit = {.checked_ns = sql_txn_clock_ns(txn)};
    struct glance seen;
    uint32_t oid = request->step.oid;
    if (!find_fence_target(txn, request->relation, request->step.place, &permit.target, err)) return false;
    hlc_t changed_at = data_guarded_changed(data_of(txn->data), permit.target.anchor.table);
    if (may_do_without_leader(txn, request)) {
        grant_by_shard(txn, &request->step, &permit.target, MAX(changed_at, txn->catalog.read_at));
        return true;
    }
    uint64_t recall_count = shard->recall_count;
    data_see(txn->side, MAX(changed_at, request->relation->version)); /* so that no earlier change refuses the commit */
    if (!glance(txn, request, &seen, err)) return false;
    if (seen.has_notice || shard->recall_count != recall_count)
        return ask_leader(txn, request, err) && follow_definitions(txn, err);
    grant_by_shard(txn, &request->step, &permit.target, seen.read_at);
    if (!seen.is_current && !follow_definitions(txn, err)) return false;
    const struct relation *newest = newest_definition(txn, oid);
    if (newest == NULL || shard->recall_count != recall_count) return true;
    if (!placement_is_same(&newest->placement, &request->relation->placement)) return true;
    permit.version = newest->version;
    permit.checked_at = seen.read_at;
    mem_free(map_set(&shard->permits, oid, mem_copy(&permit, sizeof permit))); /* invariant 2 */
    map_remove(&shard->must_ask, oid);
    return true;
}

static bool lock_weakly(struct sql_txn *txn, struct request_for_lock *request, struct sql_error *err)
{
    const struct shard_locks *shard = shard_locks_of(txn->database);
    const struct permit *permit = find_permit(shard, request->relation);
    if (permit != NULL && request->step.mode != TABLE_ACCESS_SHARE && permit_may_be_fenced(txn, permit)) {
        if (may_do_without_leader(txn, request)) return lock_without_permit(txn, request, err);
        if (!check_permits(txn, permit->target, err)) return false;
        permit = find_permit(shard, request->relation);
    }
    if (permit == NULL) return lock_without_permit(txn, request, err);
    grant_by_shard(txn, &request->step, &permit->target, permit->checked_at);
    return true;
}

/* DDL's lock is not confirmed, as it can be taken again (retake.h). But a rival that has had it must keep out the rows that were written
 * under it. */
static bool write_under_unconfirmed(struct sql_txn *txn, const struct request_for_lock *request, struct sql_error *err)
{
    struct fence_target target;
    if (!find_fence_target(txn, request->relation, request->step.place, &target, err)) return false;
    struct held_lock *held = held_find(txn, request->step.oid);
    if (target.oid == 0 || MUTATION("writer_under_ddl_ignores_fences")) return true;
    held->heeds_fences = true;
    txn_heed_fences(txn->data, &target, TABLE_ROW_EXCLUSIVE, held->since, held->savepoint);
    return true;
}

/* ---- strong locks ---- */

static bool post_notice(struct sql_txn *txn, const struct request_for_lock *request, hlc_t *out_time,
                        struct sql_error *err)
{
    struct table_lock notice = lock_on(request->step.place, request->step.oid, KEY_OF_NOTICE, LOCK_SHARE);
    struct bytes key = bytes_of(notice.key, sizeof notice.key);
    struct data_value posted = {0};
    unsigned flags = DATA_LATEST | DATA_KEYS_ONLY | (is_relied_on(request) ? 0 : DATA_LOCK_UNCONFIRMED);
    enum status st = data_get(txn->data, notice.table, &key, 1, DATA_SHARE, flags, &posted, &txn->data_error);
    *out_time = posted.read_at;
    return sql_txn_ok(txn, st, err);
}

/* If the locker has lost its notice while it waited, shards may have got permits again. Its commit would find that out, but a locker that
 * rolls back has relied on its lock too. */
static bool check_notice(struct sql_txn *txn, const struct request_for_lock *request, struct held_lock *step,
                         struct sql_error *err)
{
    struct table_lock notice = lock_on(step->place, step->oid, KEY_OF_NOTICE, LOCK_SHARE);
    bool is_kept = true;
    if (!cluster_has_fences(txn) || MUTATION("lost_notice_unnoticed")) return true;
    if (!sql_txn_ok(txn, data_has_kept_lock(txn->data, &notice, step->notice_at, &is_kept, &txn->data_error), err))
        return false;
    step->must_fence = step->must_fence || !is_kept;
    return is_kept || post_notice(txn, request, &step->notice_at, err);
}

/* The rows' lock can't be shared, and keeps out the locks of single rows too. So it goes with the modes that do the same, and with
 * the others only if the recall has missed somebody. */
static bool lock_strongly(struct sql_txn *txn, struct request_for_lock *request, bool has_recalled,
                          struct sql_error *err)
{
    struct held_lock *step = &request->step;
    bool is_of_rows = request->relation->kind == OBJECT_TABLE, is_complete = true;
    bool locks_rows = step->mode >= TABLE_EXCLUSIVE;
    if (!has_recalled && locks_rows && !relation_await_large_commits(txn, request->relation, err)) return false;
    if (!has_recalled && !(post_notice(txn, request, &step->notice_at, err) &&
                           recall_permits(txn, step->oid, locks_rows || !is_of_rows, &is_complete, err)))
        return false;
    step->must_fence = step->must_fence || (is_of_rows && !is_complete && !MUTATION("strong_lock_without_fence"));
    if (!ask_leader(txn, request, err)) return false;
    if (!is_of_rows) return true;
    step = held_find(txn, step->oid);
    if (!check_notice(txn, request, step, err)) return false;
    unsigned flags = (request->flags & RELATION_NOWAIT ? DATA_NOWAIT : 0) | (locks_rows ? DATA_LOCK_AT_ONCE : 0);
    if (is_relied_on(request) && (locks_rows || step->must_fence) &&
        !catalog_lock_rows(txn, request->relation, flags, err))
        return false;
    return !step->must_fence || fence_table(txn, request->relation, step, err);
}

/* ---- any lock ---- */

/* By default, every strong mode of LOCK TABLE conflicts with every other, and with ROW SHARE. */
static enum lock_mode mode_in_effect(const struct sql_txn *txn, const struct request_for_lock *request)
{
    enum lock_mode mode = request->step.asked;
    bool is_exact = txn->settings->locks_as_postgresql || request->relation->kind != OBJECT_TABLE ||
                    (request->flags & RELATION_EXPLICIT) == 0;
    return mode_is_strong(mode) && !is_exact ? MAX(mode, TABLE_EXCLUSIVE) : mode;
}

/* *out_is_new: the transaction did not have this lock. */
static bool take(struct sql_txn *txn, struct request_for_lock *request, bool *out_is_new, struct sql_error *err)
{
    struct held_lock *step = &request->step;
    bool is_explicit = (request->flags & RELATION_EXPLICIT) != 0;
    if (!find_place(txn, request->relation, &step->place, err)) return false;
    const struct held_lock *held = held_find(txn, step->oid);
    if (held != NULL && (held->place != step->place || held->where == HELD_ON_ROWS)) held = NULL;
    enum lock_mode before = held != NULL ? held->mode : LOCK_NONE;
    step->mode = table_lock_join(before, mode_in_effect(txn, request));
    step->must_fence = held != NULL && held->must_fence;
    step->notice_at = held != NULL ? held->notice_at : 0;
    step->where = HELD_AT_LEADER;
    *out_is_new = held == NULL || step->mode != before || (is_explicit && !held->is_relied_on);
    if (!*out_is_new) {
        bool is_covered = held->where == HELD_BY_SHARD || held->is_relied_on || held->heeds_fences;
        return is_covered || step->asked != TABLE_ROW_EXCLUSIVE || write_under_unconfirmed(txn, request, err);
    }
    if (mode_is_strong(step->mode)) return lock_strongly(txn, request, mode_is_strong(before), err);
    return mode_is_weak(step->mode) && !is_explicit ? lock_weakly(txn, request, err) : ask_leader(txn, request, err);
}

bool relation_has_lock(const struct sql_txn *txn, const struct relation *relation)
{
    if (MUTATION("sql_schema_not_guarded")) return false; /* these locks would mostly hide that bug */
    return (relation->kind == OBJECT_TABLE || relation->kind == OBJECT_VIEW || relation->kind == OBJECT_SEQUENCE) &&
           !relation->temporary && relation->cache != NULL && txn_active(txn->data);
}

/* A pinned view is a reader's, and a statement that can't start again leaves it to the guard whether the change matters. */
bool check_current(struct sql_txn *txn, const struct relation *relation, unsigned flags, struct sql_error *err)
{
    if ((flags & RELATION_CURRENT) == 0 || txn->catalog.pinned != NULL || txn->run->irrevocable ||
        !relation_has_changed(txn, relation))
        return true;
    txn->run->overtaken = true;
    return sql_txn_stale(txn, err);
}

bool relation_lock(struct sql_txn *txn, const struct relation *relation, enum lock_mode mode, unsigned flags,
                   struct sql_error *err)
{
    ASSERT(lock_is_of_table(mode));
    if (!relation_has_lock(txn, relation)) return true;
    if (!sql_txn_check_attached(txn, err)) return false; /* the shard may have no definitions to compare with */
    if (table_is_by_region(relation) || txn->historic) return range_lock(txn, relation, mode, flags, err);
    struct request_for_lock request = {newest_definition(txn, relation->oid), {relation->oid, .asked = mode}, flags};
    bool is_new = true;
    if (request.relation != NULL) {
        object_ref(request.relation);
        bool ok = take(txn, &request, &is_new, err);
        object_unref(request.relation);
        if (!ok) return false;
    }
    return !is_new || check_current(txn, relation, flags, err);
}

bool relation_lock_missed(struct sql_txn *txn, struct sql_error *err)
{
    ASSERT(txn->bottom.gave_way && held_count(txn) == 0);
    struct shown_lock missed = txn->catalog.locks->missed;
    const struct relation *relation = newest_definition(txn, missed.oid);
    data_set_lock_timeout(txn->data, txn->catalog.locks->missed_timeout_ns);
    bool ok = relation == NULL || relation_lock(txn, relation, missed.mode, 0, err);
    data_set_lock_timeout(txn->data, txn->settings->lock_timeout_ns);
    return ok;
}

/* ---- waiting without a queue ---- */

static bool may_have_writers(const struct sql_txn *txn, const struct relation *table)
{
    const struct held_lock *held = held_find(txn, table->oid);
    return relation_has_lock(txn, table) && table->version != DATA_OWN_VERSION && !table_is_by_region(table) &&
           (held == NULL || held->mode < TABLE_EXCLUSIVE);
}

static bool await_open_writers(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    uint64_t number = 0;
    uint32_t place;
    if (!recall_writers(txn, table->oid, ddl_stops_readers(txn), &number, err)) return false;
    if (number == 0) return true;
    if (!find_place(txn, table, &place, err)) return false;
    struct table_lock lock = lock_on(place, table->oid, number, TABLE_SHARE);
    hlc_t since;
    return sql_txn_ok(txn, data_lock_table(txn->data, &lock, true, &since, &txn->data_error), err);
}

bool relation_await_writers(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    return !may_have_writers(txn, table) ||
           (await_open_writers(txn, table, err) && relation_await_large_commits(txn, table, err));
}

/* Only writers that have begun during the wait can be in the lock's way. Its patience grows, so that they can't starve it. */
bool relation_lock_between_writers(struct sql_txn *txn, const struct relation *table,
                                   bool (*lock)(struct sql_txn *txn, const struct relation *table,
                                                struct sql_error *err),
                                   struct sql_error *err)
{
    uint64_t timeout_ns = txn->settings->lock_timeout_ns;
    for (uint64_t patience_ns = FIRST_PATIENCE_NS; may_have_writers(txn, table); patience_ns += patience_ns / 2) {
        if (!relation_await_writers(txn, table, err)) return false;
        if (timeout_ns != 0 && timeout_ns <= patience_ns) break;
        struct lock_mark before = txn_mark_locks(txn->data);
        data_set_lock_timeout(txn->data, patience_ns);
        bool ok = lock(txn, table, err);
        data_set_lock_timeout(txn->data, timeout_ns);
        if (ok || strcmp(err->sqlstate, "55P03") != 0) return ok;
        relation_locks_release(txn, &before);
        txn_release_locks(txn->data, &before);
    }
    return lock(txn, table, err);
}
