/* blocking.c - which sessions wait for which, on all nodes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/blocking.h"

#include "base/buf_array.h"
#include "base/mem.h"
#include "data/txn/waits.h"
#include "scalar/value/array.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/distribute/survey.h"
#include "sql/session/answers.h"
#include "sql/session/session_internal.h"
#include "sql/storage/row.h"

/* A query calls pg_blocking_pids for each session, and must not ask the whole cluster each time. */
#define KEPT_NS NS_PER_S

/* A transaction of a session, which has several if it holds advisory locks. */
struct member {
    uint64_t transaction;
    uint32_t process_id, database;
    bool asking, queued, advisory;
};

struct edge {
    uint32_t waiter, blocker; /* process ids; the blocker is 0 if it is no client's */
    uint64_t blocker_transaction;
    const struct member *member; /* the waiter's */
    bool is_for_table;
};

struct wait_graph {
    struct arena arena;
    struct map members;   /* by transaction */
    struct buf edges;     /* struct edge */
    struct buf locks;     /* struct data_lock_info */
    int64_t statement_us; /* that made it */
    uint64_t made_ns;
};

static bool waits_for_advisory_lock(const struct sql_session *session)
{
    struct advisory_request lock;
    for (size_t i = 0; advisory_at(session, i, &lock); i++)
        if (lock.wait) return true;
    return session->txn->waiting != NULL;
}

const char *blocking_wait_event(const struct sql_session *session)
{
    const struct sql_txn *txn = session->txn;
    if (!data_waits_of(txn->waiting != NULL ? txn->waiting : txn->data).queued && !data_waits_of(txn->side).queued)
        return NULL;
    if (relation_lock_wanted(txn, &(struct shown_lock){0})) return "relation";
    return waits_for_advisory_lock(session) ? "advisory" : "transactionid";
}

static void put_member(uint32_t process_id, uint32_t database, const struct data_session *data, bool advisory,
                       struct buf *out)
{
    struct data_waits waits = data != NULL ? data_waits_of(data) : (struct data_waits){0};
    if (waits.transaction == 0) return;
    answer_put_number(out, (int64_t)waits.transaction);
    answer_put_number(out, process_id);
    answer_put_number(out, database);
    answer_put_number(out, waits.asking);
    answer_put_number(out, waits.queued);
    answer_put_number(out, advisory);
}

static void put_transaction(const struct sql_session *session, const struct data_session *data, bool advisory,
                            struct buf *out)
{
    put_member(session->key.process_id, session->txn->database->oid, data, advisory, out);
}

void blocking_put_foreign_transaction(void *out, uint32_t process_id, const struct data_session *data)
{
    put_member(process_id, 0, data, false, out);
}

void blocking_put_transactions(const struct sql_session *session, struct buf *out)
{
    struct advisory_request lock;
    put_transaction(session, session->txn->data, waits_for_advisory_lock(session), out);
    put_transaction(session, session->txn->side, false, out);
    for (size_t i = 0; advisory_at(session, i, &lock); i++)
        put_transaction(session, advisory_holder(session, i), true, out);
}

/* ---- the graph ---- */

void wait_graph_free(struct wait_graph *graph)
{
    if (graph == NULL) return;
    arena_deinit(&graph->arena);
    map_deinit(&graph->members);
    buf_deinit(&graph->edges);
    buf_deinit(&graph->locks);
    mem_free(graph);
}

static struct member get_member(struct reader *in)
{
    struct member member = {.transaction = (uint64_t)answer_get(in).i};
    member.process_id = (uint32_t)answer_get(in).i;
    member.database = (uint32_t)answer_get(in).i;
    member.asking = answer_get(in).i != 0;
    member.queued = answer_get(in).i != 0;
    member.advisory = answer_get(in).i != 0;
    return member;
}

static bool read_members(struct sql_txn *txn, struct wait_graph *graph, struct sql_error *err)
{
    struct buf rows = {0};
    bool ok = answers_ask(txn, ASK_TRANSACTIONS, 0, &rows, err);
    for (struct reader in = reader_of(buf_view(&rows)); ok && reader_left(&in) != 0 && !in.failed;) {
        struct member *member = ARENA_NEW(&graph->arena, struct member);
        *member = get_member(&in);
        map_set(&graph->members, member->transaction, member);
    }
    buf_deinit(&rows);
    return ok;
}

void blocking_find_sessions(struct sql_engine *engine, struct map *out)
{
    static const uint8_t question[5] = {ASK_TRANSACTIONS};
    struct buf rows = {0};
    survey_glance(engine, bytes_of(question, sizeof question), &rows);
    for (struct reader in = reader_of(buf_view(&rows)); reader_left(&in) != 0 && !in.failed;) {
        struct member member = get_member(&in);
        if (member.transaction != 0 && member.process_id != 0)
            map_set(out, member.transaction, (void *)(uintptr_t)member.process_id);
    }
    buf_deinit(&rows);
}

static void keep_lock(void *ctx, const struct data_lock_info *lock)
{
    struct wait_graph *graph = ctx;
    struct data_lock_info kept = *lock;
    kept.key = arena_bytes(&graph->arena, lock->key);
    kept.range_hi = arena_bytes(&graph->arena, lock->range_hi);
    buf_put(&graph->locks, &kept, sizeof kept);
}

static void add_edge(struct wait_graph *graph, const struct member *waiter, const struct data_lock_info *wanted,
                     uint64_t transaction)
{
    const struct member *blocker = map_get(&graph->members, transaction);
    struct edge edge = {waiter->process_id, blocker != NULL ? blocker->process_id : 0, transaction, waiter,
                        lock_is_of_table((enum lock_mode)wanted->exact_mode)};
    buf_put(&graph->edges, &edge, sizeof edge);
}

/* A leader names one blocker, which may only be ahead in the queue. Others that hold the lock are found among the granted ones. */
static bool read_edges(struct sql_txn *txn, struct wait_graph *graph, struct sql_error *err)
{
    if (!sql_txn_ok(txn, data_each_lock(txn->side, keep_lock, graph, &txn->data_error), err)) return false;
    const struct data_lock_info *locks = BUF_ITEMS(graph->locks, struct data_lock_info);
    size_t count = BUF_COUNT(graph->locks, struct data_lock_info);
    for (size_t i = 0; i < count; i++) {
        const struct member *waiter = locks[i].granted ? NULL : map_get(&graph->members, locks[i].transaction);
        if (waiter == NULL) continue;
        if (locks[i].blocked_by != 0) add_edge(graph, waiter, &locks[i], locks[i].blocked_by);
        for (size_t k = 0; k < count; k++)
            if (locks[k].transaction != locks[i].blocked_by && data_lock_blocks(&locks[k], &locks[i]))
                add_edge(graph, waiter, &locks[i], locks[k].transaction);
        if (!sql_txn_poll(txn, err)) return false;
    }
    return true;
}

/* The leaders are asked only if some transaction is one that `matters`. */
static bool read_graph(struct sql_txn *txn, bool (*matters)(const struct member *), struct wait_graph *graph,
                       struct sql_error *err)
{
    uint64_t transaction;
    void *member;
    if (!read_members(txn, graph, err)) return false;
    for (size_t at = 0; map_each(&graph->members, &at, &transaction, &member);)
        if (matters(member)) return read_edges(txn, graph, err);
    return true;
}

static bool is_asking(const struct member *member) { return member->asking; }
static bool is_queued_for_rows(const struct member *member) { return member->queued && !member->advisory; }

static bool current_graph(struct sql_session *session, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    const struct wait_graph *kept = session->wait_graph;
    if (kept != NULL && kept->statement_us == txn->context.statement_time_us &&
        sql_txn_clock_ns(txn) < kept->made_ns + KEPT_NS)
        return true;
    wait_graph_free(session->wait_graph);
    struct wait_graph *graph = session->wait_graph = mem_zalloc(sizeof *graph);
    if (!read_graph(txn, is_asking, graph, err)) return false;
    graph->statement_us = txn->context.statement_time_us;
    graph->made_ns = sql_txn_clock_ns(txn);
    return true;
}

bool blocking_pids(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_session *session = session_of_txn(call->context->txn);
    if (!current_graph(session, call->context->error)) return false;
    const struct edge *edges = BUF_ITEMS(session->wait_graph->edges, struct edge);
    struct value *pids = NULL;
    struct map seen = {0};
    size_t count = 0;
    for (size_t i = 0; i < BUF_COUNT(session->wait_graph->edges, struct edge); i++) {
        if (edges[i].waiter != arguments[0].i || map_set(&seen, edges[i].blocker + (uint64_t)1, session) != NULL)
            continue;
        pids = arena_grow(call->context->arena, pids, count, sizeof *pids);
        pids[count++] = value_int(edges[i].blocker);
    }
    map_deinit(&seen);
    return array_make(call->context, TYPE_INT4, pids, count, out);
}

bool blocking_each_transaction_lock(struct sql_session *session,
                                    void (*each)(void *ctx, uint32_t database, uint32_t process_id,
                                                 uint64_t transaction, bool granted),
                                    void *ctx, struct sql_error *err)
{
    struct wait_graph *graph = mem_zalloc(sizeof *graph);
    bool ok = read_graph(session->txn, is_queued_for_rows, graph, err);
    uint64_t transaction;
    void *found;
    for (size_t at = 0; ok && map_each(&graph->members, &at, &transaction, &found);) {
        const struct member *member = found;
        if (!member->advisory) each(ctx, member->database, member->process_id, transaction, true);
    }
    const struct edge *edges = BUF_ITEMS(graph->edges, struct edge);
    for (size_t i = 0; ok && i < BUF_COUNT(graph->edges, struct edge); i++)
        if (!edges[i].member->advisory && !edges[i].is_for_table && (i == 0 || edges[i - 1].member != edges[i].member))
            each(ctx, edges[i].member->database, edges[i].waiter, edges[i].blocker_transaction, false);
    wait_graph_free(graph);
    return ok;
}
