/* host_check.c - see host_check.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/host/host_check.h"

#include "replica/host/host_internal.h"
#include "replica/txn/txn_leader.h"

#define REPLICAS_PER_TICK 4u /* on average: a store with many is checked less often */

static const char *stop_check(const struct replica *r)
{
    return r->fenced && (!r->stopped || r->stop == NULL) ? "replica: it is fenced, but not stopped for a reason" : NULL;
}

static uint64_t flight_bytes(const struct list *flights)
{
    uint64_t bytes = 0;
    for (const struct link *k = list_first(flights); k != NULL; k = list_next(flights, k)) {
        const struct flight *f = CONTAINER_OF(k, struct flight, link);
        bytes += f->results.n + f->weak_bytes;
        for (size_t i = 0; i < f->count; i++) bytes += f->requests[i] != NULL ? f->requests[i]->op.n : 0;
    }
    return bytes;
}

static const char *queues_check(const struct replica *r)
{
    const struct queues *qs = r->queues;
    if (qs == NULL) return NULL;
    uint64_t bytes = flight_bytes(&qs->flights) + flight_bytes(&qs->answers), last_index = 0;
    for (const struct link *k = list_first(&qs->pending); k != NULL; k = list_next(&qs->pending, k))
        bytes += CONTAINER_OF(k, struct replica_request, link)->op.n;
    for (size_t i = 0; i < qs->batch_count; i++) bytes += qs->batch_requests[i]->op.n;
    if (bytes != qs->pending_bytes) return "queues 1: the pending bytes are miscounted";
    for (const struct link *k = list_first(&qs->flights); k != NULL; k = list_next(&qs->flights, k)) {
        uint64_t index = CONTAINER_OF(k, struct flight, link)->index;
        if (index <= last_index) return "queues 2: the flights are out of order";
        last_index = index;
    }
    return NULL;
}

const char *replica_check(const struct replica *r)
{
    static const char *(*const checks[])(const struct replica *) = {
        stop_check,    queues_check, apply_check, shape_check, splitting_check,      merging_check,
        members_check, loss_check,   sweep_check, scrub_check, replica_copies_check, txn_leader_check};
    const char *broken = NULL;
    for (size_t i = 0; broken == NULL && i < ARRAY_COUNT(checks); i++) broken = checks[i](r);
    return broken;
}

static const char *turns_check(const struct host *h)
{
    for (const struct link *k = list_first(&h->turns.busy); k != NULL; k = list_next(&h->turns.busy, k))
        if (CONTAINER_OF(k, struct replica, busy)->dropped) return "turns: a dropped replica waits for one";
    return NULL;
}

static const char *log_waits_check(const struct host *h)
{
    const struct log_waits *w = &h->log_waits;
    uint64_t position = 0;
    for (const struct link *k = list_first(&w->after); k != NULL; k = list_next(&w->after, k)) {
        const struct after *a = CONTAINER_OF(k, struct after, link);
        if (a->position < position) return "log waits 1: they are out of order";
        if (a->replica != NULL && a->replica->dropped) return "log waits 2: a dropped replica waits for a sync";
        position = a->position;
    }
    for (const struct link *k = list_first(&w->held); k != NULL; k = list_next(&w->held, k))
        if (CONTAINER_OF(k, struct replica, held)->dropped) return "log waits 2: a dropped replica has a batch";
    return NULL;
}

static const char *totals_check(const struct host *h)
{
    struct replica *r;
    uint64_t leaders = 0, damaged = 0, keys = 0, expires = 0;
    for (size_t i = 0; host_each_replica(h, &i, &r);) {
        leaders += r->counts_as_leader;
        damaged += r->counts_as_damaged;
        keys += r->counted_keys;
        expires += r->counted_expires;
    }
    const struct host_stats *t = &h->stats;
    bool agree = t->leaders == leaders && t->damaged == damaged && t->keys == keys && t->expires == expires;
    return agree ? NULL : "host: its totals are not those of its replicas";
}

const char *host_check(const struct host *h)
{
    static const char *(*const checks[])(const struct host *) = {
        turns_check, log_waits_check,     totals_check,          due_check,         admit_check,       openings_check,
        drops_check, flush_check,         host_background_check, split_waits_check, host_copies_check, remotes_check,
        nears_check, write_fetches_check, recent_writes_check};
    const char *broken = NULL;
    struct replica *r;
    for (size_t i = 0; broken == NULL && i < ARRAY_COUNT(checks); i++) broken = checks[i](h);
    for (size_t i = 0; broken == NULL && host_each_replica(h, &i, &r);) broken = replica_check(r);
    return broken;
}

/* A store that has failed may have stopped in the middle of an entry. */
void host_check_if_due(struct host *h)
{
    if (h->failed || ++h->ticks.unchecked * REPLICAS_PER_TICK < h->replicas.count) return;
    h->ticks.unchecked = 0;
    const char *broken = host_check(h);
    if (broken != NULL) assert_fail(__FILE__, __LINE__, broken);
}
