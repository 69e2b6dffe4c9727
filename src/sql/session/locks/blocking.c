/* blocking.c - which sessions wait for which, on all nodes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/locks/blocking.h"

#include "base/buf_array.h"
#include "base/mem.h"
#include "data/txn/waits.h"
#include "scalar/value/array.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/distribute/survey.h"
#include "sql/session/activity/answers.h"
#include "sql/session/session_internal.h"
#include "sql/storage/rows/row.h"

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

struct wait_graph *wait_graph_new(struct bytes transactions)
{
    struct wait_graph *graph = mem_zalloc(sizeof *graph);
    for (struct reader in = reader_of(transactions); reader_left(&in) != 0 && !in.failed;) {
        struct member *member = ARENA_NEW(&graph->arena, struct member);
        *member = get_member(&in);
        map_set(&graph->members, member->transaction, member);
    }
    return graph;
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
    struct kept_locks *locks = ctx;
    struct data_lock_info kept = *lock;
    kept.key = arena_bytes(&locks->arena, lock->key);
    kept.range_hi = arena_bytes(&locks->arena, lock->range_hi);
    buf_put(&locks->list, &kept, sizeof kept);
}

enum status blocking_read_locks(struct data_session *session, struct kept_locks *out, struct error *err)
{
    return data_each_lock(session, keep_lock, out, err);
}

void kept_locks_deinit(struct kept_locks *locks)
{
    arena_deinit(&locks->arena);
    buf_deinit(&locks->list);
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
enum status wait_graph_read_edges(struct wait_graph *graph, struct data_session *session, struct error *err)
{
    struct kept_locks kept = {0};
    enum status st = blocking_read_locks(session, &kept, err);
    const struct data_lock_info *locks = BUF_ITEMS(kept.list, struct data_lock_info);
    size_t count = BUF_COUNT(kept.list, struct data_lock_info);
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        const struct member *waiter = locks[i].granted ? NULL : map_get(&graph->members, locks[i].transaction);
        if (waiter == NULL) continue;
        if (locks[i].blocked_by != 0) add_edge(graph, waiter, &locks[i], locks[i].blocked_by);
        for (size_t k = 0; k < count; k++)
            if (locks[k].transaction != locks[i].blocked_by && data_lock_blocks(&locks[k], &locks[i]))
                add_edge(graph, waiter, &locks[i], locks[k].transaction);
        st = data_yield(session, err);
    }
    kept_locks_deinit(&kept);
    return st;
}

static bool has_member(const struct wait_graph *graph, bool (*matters)(const struct member *))
{
    uint64_t transaction;
    void *member;
    for (size_t at = 0; map_each(&graph->members, &at, &transaction, &member);)
        if (matters(member)) return true;
    return false;
}

/* The leaders are asked only if some transaction is one that `matters`. *out is set also after an error. */
static bool read_graph(struct sql_txn *txn, bool (*matters)(const struct member *), struct wait_graph **out,
                       struct sql_error *err)
{
    struct buf rows = {0};
    bool ok = answers_ask(txn, ASK_TRANSACTIONS, 0, &rows, err);
    *out = wait_graph_new(buf_view(&rows));
    buf_deinit(&rows);
    return ok && (!has_member(*out, matters) ||
                  sql_txn_ok(txn, wait_graph_read_edges(*out, txn->side, &txn->data_error), err));
}

static bool is_asking(const struct member *member) { return member->asking; }
static bool is_queued_for_rows(const struct member *member) { return member->queued && !member->advisory; }
bool wait_graph_has_waiter(const struct wait_graph *graph) { return has_member(graph, is_asking); }

static bool current_graph(struct sql_session *session, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    const struct wait_graph *kept = session->wait_graph;
    if (kept != NULL && kept->statement_us == txn->context.statement_time_us &&
        sql_txn_clock_ns(txn) < kept->made_ns + KEPT_NS)
        return true;
    wait_graph_free(session->wait_graph);
    session->wait_graph = NULL;
    if (!read_graph(txn, is_asking, &session->wait_graph, err)) return false;
    session->wait_graph->statement_us = txn->context.statement_time_us;
    session->wait_graph->made_ns = sql_txn_clock_ns(txn);
    return true;
}

bool wait_graph_blockers(const struct wait_graph *graph, int64_t process_id, struct sql_context *context,
                         struct value *out)
{
    const struct edge *edges = BUF_ITEMS(graph->edges, struct edge);
    struct value *pids = NULL;
    struct map seen = {0};
    size_t count = 0;
    for (size_t i = 0; i < BUF_COUNT(graph->edges, struct edge); i++) {
        if (edges[i].waiter != process_id || map_set(&seen, edges[i].blocker + (uint64_t)1, context) != NULL) continue;
        pids = arena_grow(context->arena, pids, count, sizeof *pids);
        pids[count++] = value_int(edges[i].blocker);
    }
    map_deinit(&seen);
    return array_make(context, TYPE_INT4, pids, count, out);
}

bool blocking_pids(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_session *session = session_of_txn(call->context->txn);
    return current_graph(session, call->context->error) &&
           wait_graph_blockers(session->wait_graph, arguments[0].i, call->context, out);
}

bool blocking_each_transaction_lock(struct sql_session *session,
                                    void (*each)(void *ctx, uint32_t database, uint32_t process_id,
                                                 uint64_t transaction, bool granted),
                                    void *ctx, struct sql_error *err)
{
    struct wait_graph *graph;
    bool ok = read_graph(session->txn, is_queued_for_rows, &graph, err);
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
