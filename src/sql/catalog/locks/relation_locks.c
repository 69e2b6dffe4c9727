/* relation_locks.c - see relation_locks.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A strong locker first locks the table's *entry* key, and then recalls the permits. A writer either took its weak lock before the
 * recall reached its shard, and is registered by it; or it finds no permit, asks for the entry, and waits there. The one race is a
 * recall that arrives between a writer's question and its answer. The count of recalls shows that, and the writer then locks the
 * entry for good. So does one that has had to wait, which keeps its place before the next strong locker. */
#include "sql/catalog/locks/relation_locks.h"

#include "base/cluster_version.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "data/txn/waits.h"
#include "data/txn/writers.h"
#include "router/gate/gate.h"
#include "sql/catalog/locks/locks_internal.h"
#include "sql/catalog/regional.h"
#include "sql/catalog/schema_lease.h"
#include "sql/catalog/schema_log.h"

#define FIRST_PATIENCE_NS (100 * NS_PER_MS)

/* ---- what a transaction has ---- */

static bool has_locks(const struct sql_txn *txn, const struct relation *table)
{
    if (MUTATION("sql_schema_not_guarded")) return false; /* these locks would mostly hide that bug */
    return table->kind == OBJECT_TABLE && !table->temporary && table->version != DATA_OWN_VERSION &&
           !table_has_home(table) && !table_is_by_region(table) && !txn->historic && txn_active(txn->data) &&
           gate_has_feature(data_gate(data_of(txn->data)), FEATURE_RELATION_LOCKS);
}

const struct held_relation *relation_lock_find(const struct sql_txn *txn, uint32_t oid, enum lock_strength strength)
{
    const struct relation_locks *locks = txn->catalog.locks;
    if (locks == NULL || locks->owner != txn_owner_id(txn->data)) return NULL;
    const struct held_relation *held = BUF_ITEMS(locks->held, struct held_relation);
    for (size_t i = BUF_COUNT(locks->held, struct held_relation); i-- > 0;)
        if (held[i].oid == oid && held[i].strength == strength) return &held[i];
    return NULL;
}

static void forget_all(struct relation_locks *locks)
{
    for (size_t i = 0; i < BUF_COUNT(locks->recalls, struct answered_recall); i++)
        lock_registration_free(BUF_ITEMS(locks->recalls, struct answered_recall)[i].registration);
    buf_deinit(&locks->recalls);
    buf_clear(&locks->held);
}

static struct relation_locks *locks_of(struct sql_txn *txn)
{
    if (txn->catalog.locks == NULL) txn->catalog.locks = mem_zalloc(sizeof *txn->catalog.locks);
    struct relation_locks *locks = txn->catalog.locks;
    if (locks->owner != txn_owner_id(txn->data)) forget_all(locks);
    locks->owner = txn_owner_id(txn->data);
    ASSERT(locks->owner != 0);
    return locks;
}

static void hold(struct sql_txn *txn, uint32_t oid, enum lock_strength strength)
{
    buf_put(&locks_of(txn)->held, &(struct held_relation){oid, strength, txn_newest_lock_mark(txn->data)},
            sizeof(struct held_relation));
}

void relation_locks_release(struct sql_txn *txn, const struct lock_mark *mark)
{
    struct relation_locks *locks = txn->catalog.locks;
    if (locks == NULL || mark->savepoint == 0) return;
    const struct held_relation *held = BUF_ITEMS(locks->held, struct held_relation);
    size_t count = BUF_COUNT(locks->held, struct held_relation);
    while (count != 0 && held[count - 1].savepoint >= mark->savepoint) count--;
    locks->held.n = count * sizeof *held;
}

void relation_locks_free(struct sql_txn *txn)
{
    struct relation_locks *locks = txn->catalog.locks;
    if (locks == NULL) return;
    forget_all(locks);
    buf_deinit(&locks->held);
    mem_free(locks);
    txn->catalog.locks = NULL;
}

bool relation_lock_at(const struct sql_txn *txn, size_t index, struct shown_lock *out)
{
    const struct relation_locks *locks = txn->catalog.locks;
    if (locks == NULL || locks->owner != txn_owner_id(txn->data)) return false;
    size_t count = BUF_COUNT(locks->held, struct held_relation);
    const struct held_relation *lock = index < count ? &BUF_ITEMS(locks->held, struct held_relation)[index]
                                                     : &locks->awaited;
    *out = (struct shown_lock){lock->oid, lock->strength == RELATION_STRONG, index < count};
    return index < count || (index == count && lock->oid != 0 && data_waits_of(txn->data).queued);
}

struct key_request {
    uint64_t number;
    enum data_lock mode;
    unsigned flags;
};

static bool ask_leader(struct sql_txn *txn, const struct relation *table, struct key_request request,
                       struct sql_error *err)
{
    struct lock_key space;
    struct bytes key = lock_key(&space, table->oid, request.number);
    struct data_value ignored;
    locks_of(txn)->awaited = (struct held_relation){table->oid,
                                                    request.mode == DATA_EXCLUSIVE ? RELATION_STRONG : RELATION_WEAK};
    enum status st = data_get(txn->data, txn->database->table, &key, 1, request.mode,
                              request.flags | DATA_LATEST | DATA_LOCK_UNCONFIRMED, &ignored, &txn->data_error);
    locks_of(txn)->awaited.oid = 0;
    if (st == ST_LOCKED && (request.flags & DATA_NOWAIT) != 0)
        return sql_fail(err, "55P03", "could not obtain lock on relation \"%s\"", table->name);
    return sql_txn_ok(txn, st, err);
}

/* ---- weak locks ---- */

static bool needs_weak_lock(const struct sql_txn *txn, const struct relation *table)
{
    return txn->catalog.runs_queries && relation_lock_find(txn, table->oid, RELATION_WEAK) == NULL &&
           relation_lock_find(txn, table->oid, RELATION_STRONG) == NULL && has_locks(txn, table);
}

void relation_lock_note(struct sql_txn *txn, const struct relation *table)
{
    if (needs_weak_lock(txn, table)) hold(txn, table->oid, RELATION_WEAK);
}

/* One request, which neither waits nor keeps a lock, says whether the entry is free and the definition unchanged. */
static bool glance(struct sql_txn *txn, const struct relation *table, bool *out_is_free, bool *out_is_current,
                   struct sql_error *err)
{
    struct catalog_key definition;
    struct lock_key entry;
    struct bytes keys[] = {catalog_key(&definition, PREFIX_OBJECT, table->oid),
                           lock_key(&entry, table->oid, ENTRY_KEY)};
    struct data_value values[ARRAY_COUNT(keys)] = {0};
    enum status st = data_get(txn->side, txn->database->table, keys, ARRAY_COUNT(keys), DATA_KEY_SHARE,
                              DATA_LATEST | DATA_KEYS_ONLY | DATA_SKIP_LOCKED | DATA_LOCK_NOT_KEPT, values,
                              &txn->data_error);
    *out_is_current = !values[0].skipped && values[0].version == table->version;
    *out_is_free = !values[1].skipped;
    return sql_txn_ok(txn, st, err);
}

/* The shard's view learns what the last strong locker has done, before any statement can use the permit. */
static bool enter(struct sql_txn *txn, const struct relation *table, unsigned flags, struct sql_error *err)
{
    struct sql_database *database = txn->database;
    uint64_t recall_count = database->recall_count;
    bool is_free, is_current;
    if (!glance(txn, table, &is_free, &is_current, err)) return false;
    is_free = is_free && database->recall_count == recall_count;
    if (!is_free && !ask_leader(txn, table, (struct key_request){ENTRY_KEY, DATA_KEY_SHARE, flags}, err)) return false;
    hold(txn, table->oid, RELATION_WEAK);
    if (!(is_free && is_current) && !database_holds_lease(database) && !schema_log_follow(txn, err)) return false;
    if (is_free && database->recall_count == recall_count) map_set(&database->permits, table->oid, database);
    return true;
}

/* A table can be written while the partition with the definitions is down. */
static bool is_entry_unreachable(const struct sql_txn *txn)
{
    return database_is_cut_off(txn->database) || data_table_is_down(data_of(txn->data), txn->database->table);
}

bool relation_lock_weak(struct sql_txn *txn, const struct relation *table, unsigned flags, struct sql_error *err)
{
    const struct sql_database *database = txn->database;
    if (!needs_weak_lock(txn, table)) return true;
    if (!sql_txn_check_attached(txn, err)) return false; /* the shard may have no definitions to compare with */
    if (map_get(&database->permits, table->oid) != NULL || is_entry_unreachable(txn))
        hold(txn, table->oid, RELATION_WEAK);
    else if (!enter(txn, table, flags, err)) return false;
    if (txn->catalog.pinned != NULL) return true; /* a reader, whose definitions the commit validates */
    const struct relation *newest = schema_view_object(database->view, table->oid);
    if (newest != NULL && newest->version == table->version) return true;
    return txn->run->irrevocable || sql_txn_stale(txn, err); /* the guard tells whether the change matters */
}

/* ---- strong locks ---- */

static bool await_writers(struct sql_txn *txn, const struct relation *table, unsigned flags, struct sql_error *err)
{
    struct key_request writers = {.mode = DATA_EXCLUSIVE, .flags = flags | DATA_LOCK_NOT_KEPT};
    return recall_permits(txn, table->oid, &writers.number, err) &&
           (writers.number == 0 || ask_leader(txn, table, writers, err));
}

static bool needs_strong_lock(const struct sql_txn *txn, const struct relation *table)
{
    return has_locks(txn, table) && relation_lock_find(txn, table->oid, RELATION_STRONG) == NULL;
}

bool relation_lock_strong(struct sql_txn *txn, const struct relation *table, unsigned flags, struct sql_error *err)
{
    if (!needs_strong_lock(txn, table)) return true;
    bool is_inside = relation_lock_find(txn, table->oid, RELATION_WEAK) != NULL; /* invariant 3 */
    struct key_request entry = {ENTRY_KEY, DATA_EXCLUSIVE, is_inside ? DATA_SKIP_LOCKED : flags};
    if (!ask_leader(txn, table, entry, err) || !await_writers(txn, table, flags, err)) return false;
    hold(txn, table->oid, RELATION_STRONG);
    return true;
}

bool relation_await_writers(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    return !needs_strong_lock(txn, table) || await_writers(txn, table, 0, err);
}

/* Only writers that have begun during the wait can be in the lock's way. Its patience grows, so that they can't starve it. */
bool relation_lock_between_writers(struct sql_txn *txn, const struct relation *table,
                                   bool (*lock)(struct sql_txn *txn, const struct relation *table,
                                                struct sql_error *err),
                                   struct sql_error *err)
{
    uint64_t timeout_ns = txn->settings->lock_timeout_ns;
    for (uint64_t patience_ns = FIRST_PATIENCE_NS; needs_strong_lock(txn, table); patience_ns += patience_ns / 2) {
        if (!await_writers(txn, table, 0, err)) return false;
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
