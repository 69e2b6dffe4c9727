/* resolve.c - the second phase of a commit, by its coordinator or by the leader of a partition that it has abandoned.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Every step can be repeated, and two that resolve one transaction at the same time do no harm.
 *
 * Transactions' records move with snapshots, like all rows. They are not divided: before a split or merge, the leader
 * briefly holds back new PREPAREs until none is left. The drop of an internal table waits until it holds no decision
 * that another table has yet to learn. If the table has no majority, the drop waits instead until no table that has one
 * holds a prepared record that names it as the decider. */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/txn/forgets.h"
#include "model/catalog/catalog.h"
#include "model/txn/txn_directory.h"
#include "model/txn/txn_sorted.h"

#define PIECES_AT_ONCE 4u /* of one partition */

static struct txn_header header_of(const struct resolution *r)
{
    uint64_t flags = r->flags & TXN_FLAG_OUTCOME_ONLY ? r->flags & ~(uint64_t)TXN_FLAG_BULK
                                                      : r->flags; /* it is short */
    return (struct txn_header){.owner = r->owner, .attempt = r->attempt, .above = r->commit_ts, .flags = flags};
}

/* One RESOLVE for each of r->participants. A partition with pieces left is listed again, several times if it has many. False if a
 * partition could not be reached. */
static bool resolve_round(struct resolution *r)
{
    struct buf asked = r->participants;
    const struct txn_address *to = BUF_ITEMS(asked, struct txn_address);
    size_t count = BUF_COUNT(asked, struct txn_address);
    struct call *calls = mem_alloc(count * sizeof *calls);
    bool reached = true;
    r->participants = (struct buf){0};
    for (size_t i = 0; i < count; i++) call_init(&calls[i], &to[i], TXN_OP_RESOLVE, header_of(r));
    calls_run(r->data, calls, count);
    for (size_t i = 0; i < count; i++) {
        bool answered = calls[i].status == ST_OK && calls[i].answer.verdict == VERDICT_OK;
        bool last_of_partition = i + 1 == count || to[i + 1].table != to[i].table ||
                                 !point_equal(&to[i + 1].at, &to[i].at);
        reached = reached && (answered || calls[i].status == ST_NOT_FOUND);
        for (uint64_t k = 0; answered && last_of_partition && k < MIN(calls[i].answer.number, PIECES_AT_ONCE); k++)
            buf_put(&r->participants, &to[i], sizeof to[i]);
        call_deinit(&calls[i]);
    }
    mem_free(calls);
    buf_deinit(&asked);
    r->flags &= ~(uint64_t)TXN_FLAG_OUTCOME_ONLY;
    return reached;
}

bool resolution_run(struct resolution *r)
{
    bool reached = true;
    ASSERT(r->attempt != 0 || r->participants.n == 0);
    if (r->has_decision && MUTATION("txn_forget_before_resolve")) forgets_add(r->data, &r->decider, r->attempt);
    while (r->participants.n != 0) reached = resolve_round(r) && reached;
    buf_deinit(&r->participants);
    if (!r->has_decision || !reached) return reached;
    /* A drop or a split may be waiting for the end of a large commit, or of a recovery. */
    bool is_urgent = (r->flags & (TXN_FLAG_BULK | TXN_FLAG_KEEP_LOCKS)) != 0;
    (is_urgent ? forgets_send_now : forgets_add)(r->data, &r->decider, r->attempt);
    return reached;
}

static void run_started(void *resolution)
{
    resolution_run(resolution);
    mem_free(resolution);
}

void resolution_start(const struct resolution *r) { data_spawn(r->data, run_started, mem_copy(r, sizeof *r)); }

static void run_large(void *resolution)
{
    struct data *d = ((struct resolution *)resolution)->data;
    run_started(resolution);
    d->shard->resolves_large = false;
}

void resolution_start_large(struct resolution *r)
{
    struct data *d = r->data;
    if (!resolve_round(r)) r->has_decision = false; /* the partition that was not reached has yet to learn it */
    if (d->shard->resolves_large || d->stopping) {
        resolution_run(r);
        return;
    }
    d->shard->resolves_large = true;
    data_spawn(d, run_large, mem_copy(r, sizeof *r));
}

/* ---- abandoned transactions ---- */

struct recovery {
    struct resolution resolution;
    uint64_t id;    /* in data.recovering */
    bool undecided; /* the decider has to be asked first */
    hlc_t prepare_ts;
};

/* Learns the outcome, which is an abort if there is none yet. False: the decider cannot be reached now. */
static bool settle(struct recovery *recovery)
{
    struct resolution *r = &recovery->resolution;
    struct call c;
    struct txn_header header = header_of(r);
    header.flags |= gate_has_feature(r->data->gate, FEATURE_INDEXED_RECORDS) ? TXN_FLAG_INDEXED : TXN_FLAG_OWN_ROW;
    call_init(&c, &r->decider, TXN_OP_SETTLE, header);
    buf_put_varint(&c.request.body, recovery->prepare_ts + hlc_from_ms(TXN_COMMIT_WINDOW_MS));
    calls_run(r->data, &c, 1);
    bool answered = c.status == ST_OK && c.answer.verdict == VERDICT_OK;
    r->commit_ts = answered ? c.answer.number : 0;
    call_deinit(&c);
    /* A table that is gone will commit nothing, and its drop has waited for what it had committed (await_decisions). */
    return answered || c.status == ST_NOT_FOUND;
}

static void recover(void *ctx)
{
    struct recovery *recovery = ctx;
    struct resolution *r = &recovery->resolution;
    bool known = !recovery->undecided || settle(recovery);
    r->data->shard->stats.recovered += known && recovery->undecided;
    if (known) resolution_run(r);
    buf_deinit(&r->participants);
    map_remove(&r->data->shard->recovering, recovery->id);
    mem_free(recovery);
}

/* The table whose partitions have these rows; 0: none that this node knows. */
static uint32_t table_with_rows(const struct data *d, uint32_t rows)
{
    const struct catalog *catalog = gate_catalog(d->gate);
    for (size_t i = 0; catalog != NULL && i < catalog->table_count; i++)
        if (catalog_table_is_own(&catalog->tables[i]) && catalog->tables[i].rows == rows) return catalog->tables[i].id;
    return 0;
}

void data_recover(struct data *d, uint32_t rows, const struct point *at, const struct txn_record *record)
{
    struct txn_address here = {table_with_rows(d, rows), rows, *at}, other;
    uint64_t id = record->attempt ^ point_hash(at) ^ hash_u64(rows);
    if (d->stopping || here.table == 0 || map_get(&d->shard->recovering, id) != NULL) return;
    bool is_large = record->pieces > 1 || record->flags & TXN_FLAG_SORTED;
    /* The coordinator may only be paused, and make another attempt. Its locks go when somebody wants them. */
    uint32_t flags = TXN_FLAG_KEEP_LOCKS | (is_large ? TXN_FLAG_BULK : 0);
    struct recovery recovery = {.resolution = {.data = d,
                                               .owner = record->owner,
                                               .attempt = record->attempt,
                                               .commit_ts = record->state == RECORD_COMMITTED ? record->commit_ts : 0,
                                               .flags = flags,
                                               .has_decision = record->is_decision,
                                               .decider = here},
                                .id = id,
                                .undecided = record->state == RECORD_PREPARED,
                                .prepare_ts = record->prepare_ts};
    struct resolution *r = &recovery.resolution;
    struct reader decider = reader_of(record->decider), participants = reader_of(record->participants);
    if (recovery.undecided && !txn_address_get(&decider, &r->decider)) return;
    if (recovery.undecided || record->pieces_resolved != record->pieces) buf_put(&r->participants, &here, sizeof here);
    while (reader_left(&participants) != 0 && txn_address_get(&participants, &other))
        buf_put(&r->participants, &other, sizeof other);
    map_set(&d->shard->recovering, id, d);
    data_spawn(d, recover, mem_copy(&recovery, sizeof recovery));
}
