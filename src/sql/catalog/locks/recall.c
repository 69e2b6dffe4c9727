/* recall.c - asks all shards to end a relation's permits, and to register at the leader the locks that they have granted.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A registration never has to queue, as every strong locker recalls before it queues itself. If one is refused all the same, an
 * earlier recall has passed its holder. A shard answers at once, and is asked again while a registration is under way.
 *
 * The question is the fields of struct recall: u32 | u32 | u64 | u64 | u32 | u8 | u8. The answer has an enum holder_state u8 for each
 * lock. */
#include "sql/catalog/locks/recall.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "router/gate/gate.h"
#include "sql/catalog/locks/locks_internal.h"

#define INSIST_AFTER_NS (200 * NS_PER_MS)
#define PASS_AFTER_NS   NS_PER_S
#define PAUSE_MAX_NS    (32 * NS_PER_MS)

enum recall_kind {
    RECALL_WITH_ROWS,         /* for a locker that will lock the rows too */
    RECALL_WITHOUT_ROWS,      /* for one that may not */
    RECALL_OF_WRITERS,        /* permits stay, and the writers lock the key with the recall's id */
    RECALL_OF_ALL,            /* the same with the readers */
    RECALL_OF_OPEN_RELATIONS, /* with FEATURE_READERS_WAIT: see reader_waits.c. No lock is registered */
};

struct recall {
    uint32_t database_oid, oid;
    uint64_t id;
    uint64_t asker;      /* its data transaction */
    uint32_t node_count; /* that the asker knows of */
    enum recall_kind kind;
    bool insists; /* it has waited long enough for commits to end by themselves */
};

enum holder_state { HOLDER_REGISTERED, HOLDER_PENDING, HOLDER_PASSED };

static uint32_t count_nodes(struct sql_engine *engine)
{
    struct gate_map map;
    gate_map(data_gate(engine->options.data), TABLE_DEFAULT, &map);
    return (uint32_t)map.node_count;
}

/* ---- a shard ---- */

static bool ends_permits(const struct recall *recall) { return recall->kind <= RECALL_WITHOUT_ROWS; }

static bool recall_get(struct bytes question, struct recall *out)
{
    struct reader in = reader_of(question);
    out->database_oid = reader_u32(&in);
    out->oid = reader_u32(&in);
    out->id = reader_u64(&in);
    out->asker = reader_u64(&in);
    out->node_count = reader_u32(&in);
    uint8_t kind = reader_u8(&in);
    out->kind = (enum recall_kind)kind;
    out->insists = reader_u8(&in) != 0;
    return reader_done(&in) && kind <= RECALL_OF_OPEN_RELATIONS && out->id > KEY_OF_NOTICE;
}

/* A commit has named its locks already. It mostly ends in a moment, and nobody then has to fence. */
static enum holder_state register_step(struct sql_txn *txn, const struct held_lock *step, const struct recall *recall)
{
    if (ends_permits(recall) && step->heeds_fences)
        return HOLDER_PASSED; /* the leader has it, but may revoke it unnoticed */
    if (txn_is_committing(txn->data) && !recall->insists) return HOLDER_PENDING;
    struct table_lock lock = !ends_permits(recall) ? lock_on(step->place, step->oid, recall->id, TABLE_ROW_EXCLUSIVE)
                                                   : lock_on(step->place, step->oid, KEY_OF_LOCK, step->mode);
    lock.is_relied_on = ends_permits(recall) && step->mode != TABLE_ACCESS_SHARE;
    enum registration registration = txn_register_lock(txn->data, &lock, step->savepoint, recall->id);
    if (registration == REGISTRATION_PENDING) return HOLDER_PENDING;
    return lock.is_relied_on && registration != REGISTRATION_RELIED_ON ? HOLDER_PASSED : HOLDER_REGISTERED;
}

static bool is_recalled(const struct held_lock *step, const struct recall *recall)
{
    if (ends_permits(recall)) return step->where == HELD_BY_SHARD || step->heeds_fences;
    return step->where != HELD_ON_ROWS && (step->mode != TABLE_ACCESS_SHARE || recall->kind == RECALL_OF_ALL);
}

void recall_respond(struct sql_engine *engine, struct bytes question, struct buf *answer)
{
    struct recall recall;
    if (!recall_get(question, &recall)) return;
    if (count_nodes(engine) > recall.node_count) buf_put_u8(answer, HOLDER_PASSED); /* a new node is not being asked */
    if (ends_permits(&recall) && data_may_have_orphaned_commits(engine->options.data))
        buf_put_u8(answer, HOLDER_PASSED);
    struct sql_database *database = map_get(&engine->databases, recall.database_oid);
    if (database == NULL) return;
    struct shard_locks *shard = shard_locks_of(database);
    if (recall.kind == RECALL_OF_OPEN_RELATIONS) {
        open_relations_forget(&shard->open_relations);
        return;
    }
    if (ends_permits(&recall)) {
        if (!MUTATION("permit_outlives_recall")) mem_free(map_remove(&shard->permits, recall.oid));
        if (recall.kind == RECALL_WITHOUT_ROWS) map_set(&shard->must_ask, recall.oid, shard);
        shard->recall_count++;
    }
    for (struct link *k = list_first(&shard->holders); k != NULL; k = list_next(&shard->holders, k)) {
        const struct relation_locks *locks = CONTAINER_OF(k, struct relation_locks, in_shard);
        const struct held_lock *step = locks->owner != recall.asker ? held_find(locks->txn, recall.oid) : NULL;
        for (; step != NULL; step = held_before(locks->txn, step))
            if (is_recalled(step, &recall)) buf_put_u8(answer, (uint8_t)register_step(locks->txn, step, &recall));
    }
}

/* ---- the asker ---- */

static void recall_put(const struct recall *recall, struct buf *out)
{
    buf_put_u32(out, recall->database_oid);
    buf_put_u32(out, recall->oid);
    buf_put_u64(out, recall->id);
    buf_put_u64(out, recall->asker);
    buf_put_u32(out, recall->node_count);
    buf_put_u8(out, (uint8_t)recall->kind);
    buf_put_u8(out, recall->insists);
}

static struct recall recall_of(struct sql_txn *txn, uint32_t oid, enum recall_kind kind)
{
    return (struct recall){.database_oid = txn->database->oid,
                           .oid = oid,
                           .id = env_random_u64(txn->engine->env) | 2,
                           .asker = txn_owner_id(txn->data),
                           .node_count = count_nodes(txn->engine),
                           .kind = kind};
}

struct recall_outcome {
    bool has_holders, is_complete;
};

/* Time decides only when to give up on a shard. The last round has the say, as each reports all the holders again. */
static bool run_recall(struct sql_txn *txn, struct recall recall, struct recall_outcome *out, struct sql_error *err)
{
    uint64_t began_ns = sql_txn_clock_ns(txn);
    *out = (struct recall_outcome){0};
    if (MUTATION("recall_times_out_at_once") || MUTATION("strong_lock_without_fence") ||
        MUTATION("fence_overtakes_records") || MUTATION("permit_outlives_fence"))
        return true;
    for (uint64_t pause_ns = NS_PER_MS;; pause_ns = MIN(2 * pause_ns, PAUSE_MAX_NS)) {
        struct buf question = {0}, answers = {0};
        recall.insists = sql_txn_clock_ns(txn) - began_ns >= INSIST_AFTER_NS;
        recall_put(&recall, &question);
        txn->engine->stats.lock_recalls++;
        bool have_all_answered = txn->engine->callbacks->recall(txn->engine, buf_view(&question), &answers);
        bool is_pending = answers.n != 0 && memchr(answers.p, HOLDER_PENDING, answers.n) != NULL;
        bool has_passed = answers.n != 0 && memchr(answers.p, HOLDER_PASSED, answers.n) != NULL;
        *out = (struct recall_outcome){answers.n != 0, have_all_answered && !is_pending && !has_passed};
        buf_deinit(&question);
        buf_deinit(&answers);
        if (!is_pending || sql_txn_clock_ns(txn) - began_ns >= PASS_AFTER_NS) return true;
        if (!sql_txn_ok(txn, data_sleep(txn->data, pause_ns, &txn->data_error), err)) return false;
    }
}

bool recall_permits(struct sql_txn *txn, uint32_t oid, bool locks_rows, bool *out_is_complete, struct sql_error *err)
{
    struct recall_outcome outcome;
    if (!run_recall(txn, recall_of(txn, oid, locks_rows ? RECALL_WITH_ROWS : RECALL_WITHOUT_ROWS), &outcome, err))
        return false;
    *out_is_complete = outcome.is_complete;
    return true;
}

bool recall_writers(struct sql_txn *txn, uint32_t oid, bool readers_too, uint64_t *out_number, struct sql_error *err)
{
    struct recall recall = recall_of(txn, oid, readers_too ? RECALL_OF_ALL : RECALL_OF_WRITERS);
    struct recall_outcome outcome;
    if (!run_recall(txn, recall, &outcome, err)) return false;
    *out_number = outcome.has_holders ? recall.id : 0;
    return true;
}

void recall_open_relations(struct sql_txn *txn)
{
    struct recall recall = recall_of(txn, 0, RECALL_OF_OPEN_RELATIONS);
    struct buf question = {0}, answers = {0};
    recall_put(&recall, &question);
    txn->engine->callbacks->recall(txn->engine, buf_view(&question), &answers);
    buf_deinit(&question);
    buf_deinit(&answers);
}
