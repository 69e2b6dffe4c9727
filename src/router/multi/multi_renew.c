/* multi_renew.c - see multi_renew.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   RESTING ──a replica here joins──► LISTING ──page──► RENEWING ──its registers──► LISTING the next page, or the next replica
 *              └── all replicas are through ──► TELLING the catalog ──► the next replica here that joins, or RESTING
 * What fails is tried again after a pause, from the same page on; after TRIES_MAX other replicas get their turn. */
#include "router/multi/multi_renew.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "router/multi/agreed.h"
#include "router/multi/multi_page.h"
#include "router/multi/multi_set.h"

#define PAGE_KEYS 256u
#define TRIES_MAX 25u
#define PAUSE_NS  (200 * NS_PER_MS)

enum step { RESTING, LISTING, RENEWING, TELLING };

struct multi_renew {
    struct gate *gate;
    struct env_timer timer;
    uint64_t round_ns;
    enum step step;
    bool stopped, failed;
    struct multi_cursor own; /* the replica that joins; zeroed between rounds */
    unsigned other;          /* the one whose registers are renewed */
    unsigned tries;          /* of this page */
    uint64_t epoch;          /* of the catalog when this began */
    uint64_t from;           /* hash48 of the registers that are next */
    struct request request;  /* LISTING, TELLING */
    struct buf listed;
    struct page page;
    unsigned running; /* requests */
};

static bool joins(struct multi_renew *n, unsigned replica) { return multi_set_joins(n->gate, &n->own.set, replica); }

/* ---- steps ---- */

static void rest(struct multi_renew *n, uint64_t for_ns)
{
    n->step = RESTING;
    env_timer_start(&n->timer, for_ns);
}

static void go_on(struct multi_renew *n);

static void next_replica(struct multi_renew *n)
{
    while (multi_next_here(n->gate, definition_agrees, &n->own)) {
        if (!joins(n, n->own.replica)) continue;
        n->epoch = gate_epoch(n->gate);
        n->other = n->tries = 0;
        n->from = 0;
        rest(n, 1);
        return;
    }
    rest(n, n->round_ns);
}

static void next_page(struct multi_renew *n)
{
    n->from = n->page.next;
    n->tries = 0;
    go_on(n);
}

static void on_told(struct request *r)
{
    struct multi_renew *n = CONTAINER_OF(r, struct multi_renew, request);
    buf_deinit(&r->body);
    n->running--;
    if (!n->stopped) next_replica(n); /* if it was not heard, the next round does it again */
}

static void tell(struct multi_renew *n)
{
    n->step = TELLING;
    n->running++;
    multi_submit_filled(n->gate, &n->own, n->epoch, &n->request, on_told);
}

static void on_renewed(void *ctx, const struct request *r);

/* Has as many registers renewed as there is room for. */
static void renew(struct multi_renew *n)
{
    for (; n->running < RENEW_MAX && n->page.row.at != PAGE_END; page_step(&n->page)) {
        n->running++;
        agreed_renew(n->gate, n->own.set.table, n->page.row.key, on_renewed, n);
    }
}

static void on_renewed(void *ctx, const struct request *r)
{
    struct multi_renew *n = ctx;
    n->running--;
    n->failed = n->failed || !agreed_renewed(r);
    if (n->stopped) return;
    if (!n->failed) renew(n);
    if (n->running != 0) return;
    if (n->failed) rest(n, PAUSE_NS);
    else next_page(n);
}

static void on_listed(struct request *r)
{
    struct multi_renew *n = CONTAINER_OF(r, struct multi_renew, request);
    buf_deinit(&r->body);
    buf_clear(&n->listed);
    n->running--;
    if (n->stopped) return;
    if (r->status == ST_OK) buf_put_bytes(&n->listed, r->result);
    if (!multi_fills(n->gate, &n->own, r) || !page_open(&n->page, buf_view(&n->listed))) {
        rest(n, PAUSE_NS);
        return;
    }
    n->step = RENEWING;
    n->failed = false;
    renew(n);
    if (n->running == 0) next_page(n);
}

/* To the next page, or what comes after the last one. */
static void go_on(struct multi_renew *n)
{
    if (!joins(n, n->own.replica) || !multi_set_is_here(n->gate, &n->own.set, n->own.replica) ||
        n->tries++ == TRIES_MAX) {
        next_replica(n);
        return;
    }
    if (n->from >= PAGE_END) {
        n->other++;
        n->from = 0;
    }
    while (n->other < n->own.set.replicas && joins(n, n->other)) n->other++;
    if (n->other >= n->own.set.replicas || MUTATION("replaced_votes_at_once")) {
        tell(n);
        return;
    }
    n->step = LISTING;
    n->running++;
    n->request = multi_set_request(&n->own.set, n->other, REQUEST_READ, KV_MERGE_PAGE, on_listed);
    kv_build_merge_page(&n->request.body, n->from, PAGE_END, KV_PAGE_ALL, PAGE_KEYS);
    gate_submit(n->gate, &n->request);
}

static void on_timer(struct env_timer *timer)
{
    struct multi_renew *n = CONTAINER_OF(timer, struct multi_renew, timer);
    if (n->own.set.table != 0) go_on(n);
    else next_replica(n);
}

/* ---- making and ending ---- */

struct multi_renew *multi_renew_new(struct gate *g, uint64_t round_ns)
{
    struct multi_renew *n = mem_zalloc(sizeof *n);
    n->gate = g;
    n->round_ns = round_ns;
    env_timer_init(gate_loop(g), &n->timer, on_timer);
    env_timer_start(&n->timer, round_ns);
    return n;
}

void multi_renew_stop(struct multi_renew *n)
{
    n->stopped = true;
    env_timer_stop(&n->timer);
}

void multi_renew_free(struct multi_renew *n)
{
    if (n == NULL) return;
    ASSERT(n->running == 0);
    env_timer_stop(&n->timer);
    buf_deinit(&n->listed);
    mem_free(n);
}

size_t multi_renew_busy(const struct multi_renew *n) { return n->running; }
