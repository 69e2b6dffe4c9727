/* host_background.c - holds back requests with OP_BACKGROUND while the store's clients need its time (background.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * A request waits before anything has been decided about it, and is then submitted anew. So whatever happens to its partition
 * meanwhile, it is treated as one that arrived late. */
#include "model/txn/txn.h"
#include "replica/host/host_internal.h"

#define HELD_MAX_NS NS_PER_S /* far below the time after which a router gives up */

static void on_done(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct host *h = q->background.host;
    background_end(&h->background.budget, q->background.since_ns, host_now(h));
    q->done = q->background.done;
    q->done(q, st, maybe, result);
}

static enum status begin(struct replica *r, struct replica_request *q)
{
    struct host *h = r->host;
    q->background.host = h;
    q->background.since_ns = host_now(h);
    q->background.done = q->done;
    q->done = on_done;
    background_begin(&h->background.budget);
    enum status st = replica_submit(r, q);
    if (st == ST_OK) return ST_OK;
    background_end(&h->background.budget, q->background.since_ns, q->background.since_ns);
    q->done = q->background.done;
    return st;
}

bool host_background_takes(const struct replica_request *q)
{
    return (q->kind == REPLICA_READ || q->kind == REPLICA_WRITE) && op_is_background(q->op) && q->done != on_done;
}

static bool frees_space_in_need(struct host *h, const struct replica_request *q)
{
    uint16_t opcode = get_u16(q->op.p + 1);
    return (opcode == TXN_OP_ERASE || opcode == TXN_OP_ERASE_HISTORY) && disk_is_pressed(h->options.disk, host_now(h));
}

enum status host_background_submit(struct replica *r, struct replica_request *q)
{
    struct host *h = r->host;
    if (get_u16(q->op.p + 1) == TXN_OP_RUN || get_u16(q->op.p + 1) == TXN_OP_CLONE) replica_note_run(r);
    if (frees_space_in_need(h, q)) return begin(r, q);
    if (list_empty(&h->background.held) && background_may_begin(&h->background.budget, host_now(h))) return begin(r, q);
    if (h->background.held_bytes + q->op.n > h->limits.pending_bytes_max) return ST_OVERLOADED;
    h->background.held_bytes += q->op.n;
    h->background.held_count++;
    q->replica = r;
    q->working = true;
    q->deadline_ns = host_now(h) + HELD_MAX_NS;
    list_push_back(&h->background.held, &q->link);
    host_tick_soon(h);
    return ST_OK;
}

static void unhold(struct host *h, struct replica_request *q)
{
    link_remove(&q->link);
    h->background.held_bytes -= q->op.n;
    q->working = false;
    q->deadline_ns = 0;
}

void host_background_tick(struct host *h, uint64_t now)
{
    background_tick(&h->background.budget, now);
    atomic_store(&h->background.has_clients, h->background.budget.has_clients);
    for (struct link *k; (k = list_first(&h->background.held)) != NULL;) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        if (now < q->deadline_ns && !background_may_begin(&h->background.budget, now)) return;
        unhold(h, q);
        enum status st = begin(q->replica, q);
        if (st != ST_OK) q->done(q, st, false, (struct bytes){0});
    }
}

void host_background_refuse(struct host *h, const struct replica *r, enum status st)
{
    struct list refused;
    struct link *next;
    list_init(&refused);
    for (struct link *k = list_first(&h->background.held); k != NULL; k = next) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        next = list_next(&h->background.held, k);
        if (r != NULL && q->replica != r) continue;
        unhold(h, q);
        list_push_back(&refused, k);
    }
    for (struct link *k; (k = list_pop_front(&refused)) != NULL;) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        q->done(q, st, false, (struct bytes){0});
    }
}

bool host_has_clients(void *host) { return atomic_load(&((struct host *)host)->background.has_clients); }

const char *host_background_check(const struct host *h)
{
    uint64_t bytes = 0;
    for (const struct link *k = list_first(&h->background.held); k != NULL; k = list_next(&h->background.held, k))
        bytes += CONTAINER_OF(k, struct replica_request, link)->op.n;
    return bytes != h->background.held_bytes ? "background: the held requests are miscounted" : NULL;
}
