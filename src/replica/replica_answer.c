/* replica_answer.c - answers a leader's writes once they are applied and on enough disks, and the requests that wait for disks.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/large.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/result.h"
#include "replica/replica_lead_internal.h"
#include "replica/serve/written_keys.h"
#include "replica/txn/txn_leader.h"

#define EVALUATE_TRIES_MAX 64

/* ---- writes ---- */

static struct flight *flight_of(struct replica *r, const struct entry *e)
{
    for (struct link *k; (k = list_first(&queues(r)->flights)) != NULL;) {
        struct flight *f = CONTAINER_OF(k, struct flight, link);
        if (f->index > e->index) return NULL;
        if (f->index == e->index && f->term == e->term) return f;
        ASSERT(f->index <= e->index);
        return NULL;
    }
    return NULL;
}

struct write_results replica_results_for(struct replica *r, const struct entry *e)
{
    const struct host_options *o = &r->host->options;
    return (struct write_results){.building = o->building, .results = o->results, .awaited = flight_of(r, e) != NULL};
}

/* Background work that is queued behind the entry waits as long as it does. Clients are left to their timeouts. */
void replica_working_at(struct replica *r, const struct entry *e)
{
    const struct flight *own = e != NULL ? flight_of(r, e) : NULL;
    struct queues *qs = queues(r);
    for (struct link *k = list_first(&qs->flights); k != NULL; k = list_next(&qs->flights, k)) {
        struct flight *f = CONTAINER_OF(k, struct flight, link);
        for (size_t i = 0; (f == own || f->background) && i < f->count; i++)
            if (f->requests[i] != NULL) f->requests[i]->working = true;
    }
    for (size_t i = 0; qs->batch_background && i < qs->batch_count; i++)
        if (qs->batch_requests[i] != NULL) qs->batch_requests[i]->working = true;
    for (struct link *k = list_first(&qs->pending); k != NULL; k = list_next(&qs->pending, k)) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        q->working = q->working || op_is_background(q->op);
    }
}

static bool has_entry(const struct replica *r, const struct raft_member *m, uint64_t index)
{
    struct raft_progress p;
    return store_addr_node(m->store) != store_addr_node(r->host->self) &&
           raft_peer_progress(r->raft, m->replica_id, &p) && p.match >= index;
}

/* How many other nodes have the log up to an entry on their disks? A node has two members while one moves between its stores. */
static unsigned holders(const struct replica *r, uint64_t index)
{
    uint64_t counted[CATALOG_NODES_MAX / 64 + 1] = {0};
    unsigned n = 0;
    struct raft_view view;
    raft_view(r->raft, &view);
    for (const struct raft_member *m = view.config->members; m < view.config->members + view.config->count; m++) {
        uint64_t node = MIN(store_addr_node(m->store), CATALOG_NODES_MAX), bit = UINT64_C(1) << node % 64;
        if ((counted[node / 64] & bit) != 0 || !has_entry(r, m, index)) continue;
        counted[node / 64] |= bit;
        n++;
    }
    return n;
}

void flight_free(struct flight *f)
{
    quota_release(f->quota, &f->held);
    mem_free(f->requests);
    buf_deinit(&f->results);
    mem_free(f->ends);
    mem_free(f);
}

/* The last result of an entry may take the buffer along, if it fills most of it: it is counted by its own size from here on. */
static struct buf *whole_for(struct buf *results, uint32_t start, uint32_t end)
{
    return end == results->n && end - start > MAX(LARGE_MIN, results->cap / 2) ? results : NULL;
}

static void answer_flight(struct replica *r, struct flight *f, struct buf *results, const uint32_t *ends, bool ahead)
{
    struct queues *qs = queues(r);
    raft_answered(r->raft, f->index);
    host_took(r->host, PACE_WRITE, host_now(r->host) - f->begun_ns);
    if (!f->background) background_hear_write(&r->host->background.budget, host_now(r->host) - f->begun_ns);
    uint32_t start = 0;
    struct receipt got = {.uncommitted = ahead,
                          .copies = (uint8_t)(1 + holders(r, f->index)),
                          .node_id = r->host->options.node_id,
                          .ts = f->ts};
    qs->pending_bytes -= f->weak_bytes;
    for (size_t i = 0; i < f->count; start = ends[i++]) {
        struct replica_request *q = f->requests[i];
        if (i + 1 < f->count) mem_prefetch(f->requests[i + 1], sizeof *q);
        if (q == NULL) {
            r->host->stats.weak_in_doubt += results->p[start] != 'o' && results->p[start] != 'a'; /* it was refused */
            continue;
        }
        if (results->p[start] == 'V' && ++q->tries < EVALUATE_TRIES_MAX) {
            r->host->stats.conflicts++;
            list_push_back(&qs->pending, &q->link); /* the rows it was computed from have changed: once more */
            host_wake(r);
            continue;
        }
        if (!MUTATION("answered_write_stays_pending")) qs->pending_bytes -= q->op.n;
        q->seen_hi = r->hi;
        q->consistency.got = got;
        q->result_whole = whole_for(results, start, ends[i]);
        if (results->p[start] == 'V') finish(q, ST_OVERLOADED, false, (struct bytes){0});
        else if (results->p[start] == 'M') finish(q, ST_MOVED, false, (struct bytes){0});
        else if (results->p[start] == 'X') finish(q, ST_LOCKED, false, (struct bytes){0});
        else finish(q, ST_OK, false, bytes_of(results->p + start, ends[i] - start));
    }
    flight_free(f);
}

void replica_answer_entry(struct replica *r, const struct entry *e, struct buf *results, const uint32_t *ends, size_t n)
{
    struct queues *qs = queues(r);
    struct flight *f = flight_of(r, e);
    if (f == NULL) return;
    ASSERT(f->count == n);
    link_remove(&f->link);
    f->ts = r->last_ts;
    if (acks_index(r) >= f->index) {
        answer_flight(r, f, results, ends, false);
        return;
    }
    large_put(&f->results, buf_view(results), whole_for(results, 0, (uint32_t)results->n));
    f->ends = mem_copy(ends, n * sizeof *ends);
    qs->pending_bytes += f->results.n; /* so they are bounded */
    f->quota = r->host->options.results;
    if (f->results.n > LARGE_MIN) quota_add(f->quota, &f->held, f->results.n);
    list_push_back(&qs->answers, &f->link);
}

void replica_answer_ahead(struct replica *r, const struct entry *e, hlc_t ts, struct buf *results, const uint32_t *ends)
{
    struct flight *f = flight_of(r, e);
    if (f == NULL) return;
    link_remove(&f->link);
    f->ts = ts;
    answer_flight(r, f, results, ends, true);
}

void replica_answer_waiting(struct replica *r)
{
    struct queues *qs = r->queues;
    if (qs == NULL) return;
    if (list_empty(&qs->answers)) return;
    uint64_t index = acks_index(r);
    for (struct link *k;
         (k = list_first(&qs->answers)) != NULL && CONTAINER_OF(k, struct flight, link)->index <= index;) {
        struct flight *f = CONTAINER_OF(k, struct flight, link);
        link_remove(k);
        qs->pending_bytes -= f->results.n;
        answer_flight(r, f, &f->results, f->ends, false);
    }
}

void replica_lost_leadership(struct replica *r)
{
    struct queues *qs = queues(r);
    struct link *k;
    ahead_end(r);
    split_lost_leadership(r);
    if (r->sweep.at != NULL) r->sweep.at->watermark_leaps_ns = 0;
    while ((k = list_pop_front(&qs->answers)) != NULL || (k = list_pop_front(&qs->flights)) != NULL) {
        struct flight *f = CONTAINER_OF(k, struct flight, link);
        qs->pending_bytes -= f->results.n + f->weak_bytes;
        if (f->ends == NULL) r->host->stats.weak_in_doubt += f->weak_count;
        for (size_t i = 0; i < f->count;
             i++) { /* of a partition that was taken over: what came after CLOSE did nothing */
            if (f->requests[i] == NULL) continue;
            qs->pending_bytes -= f->requests[i]->op.n;
            finish(f->requests[i], ST_NOT_LEADER, r->merging.retired_for == 0 || f->ends != NULL, (struct bytes){0});
        }
        flight_free(f);
    }
    replica_refuse_batch(r);
    while ((k = list_pop_front(&qs->reads)) != NULL) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        map_remove(&qs->reads_by_id, q->index);
        finish(q, ST_NOT_LEADER, false, (struct bytes){0});
    }
    while ((k = list_pop_front(&qs->waits)) != NULL)
        finish(CONTAINER_OF(k, struct replica_request, link), ST_NOT_LEADER, false, (struct bytes){0});
    txn_leader_end(r);
    await_end_all(r);
    written_keys_end(r);
    hold_forget_all(r, false);
    snapshot_lost_leadership(r);
}

/* ---- waits ---- */

/* Appends the nodes of the voters, if all of them have the log up to an entry on their disks. */
static bool put_voters(const struct replica *r, uint64_t index, struct buf *out)
{
    struct raft_view view;
    uint64_t nodes[2 * RAFT_VOTERS_MAX];
    size_t count = 0;
    raft_view(r->raft, &view);
    for (const struct raft_member *m = view.config->members; m < view.config->members + view.config->count; m++) {
        struct raft_progress p = {.match = view.durable};
        if ((m->roles & (RAFT_VOTER | RAFT_VOTER_OUT)) == 0) continue;
        if ((m->replica_id != r->replica_id && !raft_peer_progress(r->raft, m->replica_id, &p)) || p.match < index)
            return false;
        ASSERT(count < ARRAY_COUNT(nodes));
        nodes[count++] = store_addr_node(m->store);
    }
    result_array(out, count);
    for (size_t i = 0; i < count; i++) result_int(out, (int64_t)nodes[i]);
    return true;
}

void replica_run_waits(struct replica *r)
{
    struct queues *qs = r->queues;
    if (qs == NULL) return;
    if (list_empty(&qs->waits)) return;
    struct link *next;
    uint64_t now = host_now(r->host);
    for (struct link *k = list_first(&qs->waits); k != NULL; k = next) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        next = list_next(&qs->waits, k);
        unsigned n = holders(r, q->index);
        struct buf result = {0};
        bool named = q->wait_count == WAIT_FOR_VOTERS && put_voters(r, q->index, &result);
        if (!named && n < q->wait_count && now < q->deadline_ns) continue;
        link_remove(&q->link);
        if (!named) result_int(&result, n);
        finish(q, ST_OK, false, buf_view(&result));
        buf_deinit(&result);
    }
}
