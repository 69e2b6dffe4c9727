/* recall.c - asks all shards to end a table's permits, and to register its writers at the leader.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each recall has a key of its own. Nobody waits for that key before all writers have locked it, so a registration never queues.
 * A shard answers at once, and is asked again while one of its registrations is under way.
 *
 * The question is the fields of struct recall: u32 | u32 | u64 | u64 | u8. The answer has an enum writer_state u8 for each writer. */
#include "sql/catalog/locks/recall.h"

#include "base/mutation.h"
#include "data/txn/waits.h"
#include "data/txn/writers.h"
#include "sql/catalog/locks/locks_internal.h"

#define INSIST_AFTER_NS (200 * NS_PER_MS)
#define PASS_AFTER_NS   NS_PER_S /* a commit that takes longer may be waiting for the asker: see invariant 1 */
#define PAUSE_MAX_NS    (32 * NS_PER_MS)

enum writer_state { WRITER_REGISTERED, WRITER_PENDING };

bool recall_receive(struct sql_engine *engine, struct bytes question, struct recall *out)
{
    struct reader in = reader_of(question);
    out->database_oid = reader_u32(&in);
    out->table_oid = reader_u32(&in);
    out->id = reader_u64(&in);
    out->asker = reader_u64(&in);
    out->insists = reader_u8(&in) != 0;
    struct sql_database *database = reader_done(&in) ? map_get(&engine->databases, out->database_oid) : NULL;
    if (database == NULL) return false;
    if (!MUTATION("permit_outlives_recall")) map_remove(&database->permits, out->table_oid);
    database->recall_count++;
    return true;
}

static struct lock_registration *find_registration(const struct relation_locks *locks, uint64_t id)
{
    const struct answered_recall *all = BUF_ITEMS(locks->recalls, struct answered_recall);
    for (size_t i = BUF_COUNT(locks->recalls, struct answered_recall); i-- > 0;)
        if (all[i].id == id) return all[i].registration;
    return NULL;
}

void recall_answer(struct sql_txn *txn, const struct recall *recall, struct buf *answer)
{
    const struct held_relation *held = relation_lock_find(txn, recall->table_oid, RELATION_WEAK);
    struct relation_locks *locks = txn->catalog.locks;
    if (held == NULL || txn->database->oid != recall->database_oid || locks->owner == recall->asker) return;
    struct lock_registration *registration = find_registration(locks, recall->id);
    bool is_waiting = data_waits_of(txn->data).asking;
    if (registration == NULL && (!is_waiting || recall->insists)) {
        struct lock_key key;
        if (is_waiting && !txn_has_written(txn->data) && txn->bottom.alone)
            return; /* it keeps its place, and can start again */
        registration = lock_registration_new(txn->data, txn->database->table,
                                             lock_key(&key, recall->table_oid, recall->id), held->savepoint);
        if (registration != NULL)
            buf_put(&locks->recalls, &(struct answered_recall){recall->id, registration},
                    sizeof(struct answered_recall));
    }
    buf_put_u8(answer, registration != NULL && lock_registration_is_answered(registration) ? WRITER_REGISTERED
                                                                                           : WRITER_PENDING);
}

bool recall_permits(struct sql_txn *txn, uint32_t oid, uint64_t *out_id, struct sql_error *err)
{
    uint64_t id = env_random_u64(txn->engine->env) | 1, began_ns = sql_txn_clock_ns(txn);
    uint8_t question[25];
    put_u32(question, txn->database->oid);
    put_u32(question + 4, oid);
    put_u64(question + 8, id);
    put_u64(question + 16, txn_owner_id(txn->data));
    *out_id = 0;
    for (uint64_t pause_ns = NS_PER_MS;; pause_ns = MIN(2 * pause_ns, PAUSE_MAX_NS)) {
        struct buf answers = {0};
        question[24] = sql_txn_clock_ns(txn) - began_ns >= INSIST_AFTER_NS;
        txn->engine->callbacks->recall(txn->engine, bytes_of(question, sizeof question), &answers);
        if (answers.n != 0 && !MUTATION("recall_passes_writers")) *out_id = id;
        bool is_pending = answers.n != 0 && memchr(answers.p, WRITER_PENDING, answers.n) != NULL;
        buf_deinit(&answers);
        if (!is_pending || sql_txn_clock_ns(txn) - began_ns >= PASS_AFTER_NS) return true;
        if (!sql_txn_ok(txn, data_sleep(txn->data, pause_ns, &txn->data_error), err)) return false;
    }
}
