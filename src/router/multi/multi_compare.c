/* multi_compare.c - see multi_compare.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A round has one walk for each replica of this node, against another peer each round. A walk goes through the tree
 * in depth: `differ` has, for each level of the path that it is on, which children are still to be looked at. Below
 * the last level come the keys themselves, page by page.
 *
 * A replica that joins is walked against each peer in turn. If none of these walks fails, it has what they had. */
#include "router/multi/multi_compare.h"

#include "base/hash.h"
#include "base/mem.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "router/multi/agreed.h"
#include "router/multi/multi_page.h"

#define PAGE_KEYS   256u
#define REPAIRS_MAX 64u /* with so many under way the walk waits; a page may add its keys beyond that */

enum { CHILDREN = 16, LEAF_SHIFT = 48 - KV_TREE_BITS };

struct side {
    struct multi_compare *all;
    struct request request;
    struct buf result;
    bool ok;
};

struct multi_compare {
    struct gate *gate;
    struct multi *multi;
    struct env_timer timer;
    uint64_t round_ns;
    struct side side[2];         /* ours, theirs */
    unsigned running, repairing; /* requests; keys */
    bool stopped, failed;        /* failed: this walk has missed something */
    struct multi_cursor own;
    unsigned peer; /* the replica that it is compared with */
    uint32_t round;
    uint64_t filling_epoch; /* own joins: the catalog's before its first walk; else 0 */
    struct request told;    /* to the catalog */
    int level;              /* KV_TREE_LEVELS: keys; -1: through */
    uint16_t node[KV_TREE_LEVELS], differ[KV_TREE_LEVELS];
    uint64_t from, end; /* keys: hash48 */
};

/* ---- which replicas are compared ---- */

static void ask(struct multi_compare *c);
static void next_replica(struct multi_compare *c);

static void begin_walk(struct multi_compare *c, unsigned peer)
{
    c->peer = peer;
    c->failed = false;
    c->level = 0;
    c->node[0] = 0;
    ask(c);
}

static void on_told(struct request *r)
{
    struct multi_compare *c = CONTAINER_OF(r, struct multi_compare, told);
    buf_deinit(&r->body);
    c->running--;
    if (!c->stopped) next_replica(c); /* if it was not heard, the next round does it again */
}

/* The joining replica has what the peers before this one had. */
static void fill_from(struct multi_compare *c, unsigned peer)
{
    while (peer < c->own.set.replicas && multi_set_joins(c->gate, &c->own.set, peer)) peer++;
    if (peer < c->own.set.replicas) {
        begin_walk(c, peer);
        return;
    }
    c->running++;
    multi_submit_filled(c->gate, &c->own, c->filling_epoch, &c->told, on_told);
}

static bool is_compared(const struct table_definition *d) { return d->by.kind == EVERYWHERE && d->replicas > 1; }

static void next_replica(struct multi_compare *c)
{
    if (!multi_next_here(c->gate, is_compared, &c->own)) {
        c->round++;
        env_timer_start(&c->timer, c->round_ns);
        return;
    }
    unsigned replicas = c->own.set.replicas;
    bool fills = !c->own.set.registers &&
                 multi_set_joins(c->gate, &c->own.set, c->own.replica); /* else: multi_renew.h */
    c->filling_epoch = fills ? gate_epoch(c->gate) : 0;
    if (c->filling_epoch != 0) fill_from(c, 0);
    else begin_walk(c, (c->own.replica + 1 + c->round % (replicas - 1)) % replicas);
}

static void on_timer(struct env_timer *timer) { next_replica(CONTAINER_OF(timer, struct multi_compare, timer)); }

/* ---- the walk ---- */

static void end_walk(struct multi_compare *c)
{
    if (c->filling_epoch != 0 && !c->failed && multi_set_is_current(c->gate, &c->own.set)) fill_from(c, c->peer + 1);
    else next_replica(c);
}

/* Each replica has an order of its own. When a node returns, it and all its peers walk at once. In one order they would soon go side
 * by side, as each skips what another has repaired, and from then on each would send every key. */
static unsigned next_child(const struct multi_compare *c)
{
    unsigned differ = c->differ[c->level];
    uint32_t place[] = {c->own.replica, (uint32_t)c->level, c->node[c->level], differ};
    unsigned start = (unsigned)(hash64(bytes_of(place, sizeof place), 0) % CHILDREN);
    return (start + (unsigned)__builtin_ctz((differ | differ << CHILDREN) >> start)) % CHILDREN;
}

/* To what is to be looked at next, if anything is. */
static void go_on(struct multi_compare *c)
{
    if (c->stopped || c->running != 0 || c->repairing >= REPAIRS_MAX) return;
    if (c->level == KV_TREE_LEVELS) {
        if (c->from < c->end) {
            ask(c);
            return;
        }
        c->level--;
    }
    while (c->level >= 0 && c->differ[c->level] == 0) c->level--;
    if (c->level < 0) {
        if (c->repairing == 0) end_walk(c);
        return;
    }
    unsigned child = next_child(c);
    uint32_t number = (uint32_t)c->node[c->level] * CHILDREN + child;
    c->differ[c->level] &= (uint16_t) ~(1u << child);
    if (++c->level < (int)KV_TREE_LEVELS) {
        c->node[c->level] = (uint16_t)number;
    } else {
        c->from = (uint64_t)number << LEAF_SHIFT;
        c->end = (uint64_t)(number + 1) << LEAF_SHIFT;
    }
    ask(c);
}

/* ---- what the two answer ---- */

static bool sums_of(const struct side *s, uint64_t out[CHILDREN])
{
    struct reader r = reader_of(buf_view(&s->result));
    struct result v;
    if (!result_next(&r, &v) || v.tag != 'b' || (v.bytes.n != 0 && v.bytes.n != CHILDREN * 8)) return false;
    for (unsigned i = 0; i < CHILDREN; i++) out[i] = v.bytes.n != 0 ? get_u64(v.bytes.p + 8 * i) : 0;
    return true;
}

static bool compare_sums(struct multi_compare *c)
{
    uint64_t ours[CHILDREN], theirs[CHILDREN];
    if (!sums_of(&c->side[0], ours) || !sums_of(&c->side[1], theirs)) return false;
    c->differ[c->level] = 0;
    for (unsigned i = 0; i < CHILDREN; i++)
        if (ours[i] != theirs[i]) c->differ[c->level] |= (uint16_t)(1u << i);
    return true;
}

static void on_repaired(void *ctx, const struct multi_answer *a)
{
    struct multi_compare *c = ctx;
    c->repairing--;
    c->failed = c->failed || a->status != ST_OK;
    go_on(c);
}

static void on_renewed(void *ctx, const struct request *r)
{
    on_repaired(ctx, &(struct multi_answer){.status = r->status});
}

static void repair(struct multi_compare *c, struct bytes key)
{
    c->repairing++;
    if (c->own.set.registers) agreed_renew(c->gate, c->own.set.table, key, on_renewed, c);
    else multi_reconcile(c->multi, &c->own.set, 1u << c->own.replica | 1u << c->peer, key, on_repaired, c);
}

static bool compare_keys(struct multi_compare *c)
{
    struct page a, b;
    if (!page_open(&a, buf_view(&c->side[0].result)) || !page_open(&b, buf_view(&c->side[1].result))) return false;
    uint64_t until = MIN(MIN(a.next, b.next), c->end);
    while (MIN(a.row.at, b.row.at) < until) {
        int order = page_compare(&a.row, &b.row);
        bool differs = order != 0 || a.row.sum != b.row.sum || a.row.sum == 0;
        /* A proposer gets a register from every acceptor that has it. So one that we lack is left to the peer, who sends it once. */
        if (differs && !(order > 0 && c->own.set.registers)) repair(c, order <= 0 ? a.row.key : b.row.key);
        if (order <= 0) page_step(&a);
        if (order >= 0) page_step(&b);
    }
    c->from = until;
    return true;
}

static void on_answer(struct request *r)
{
    struct side *s = CONTAINER_OF(r, struct side, request);
    struct multi_compare *c = s->all;
    s->ok = multi_fills(c->gate, &c->own, r);
    buf_clear(&s->result);
    if (s->ok) buf_put_bytes(&s->result, r->result);
    buf_deinit(&r->body);
    if (--c->running != 0 || c->stopped) return;
    bool keys = c->level == KV_TREE_LEVELS;
    if (!c->side[0].ok || !c->side[1].ok || !(keys ? compare_keys(c) : compare_sums(c))) {
        c->failed = true;
        c->level = -1;
    }
    go_on(c);
}

static void ask(struct multi_compare *c)
{
    bool keys = c->level == KV_TREE_LEVELS;
    for (unsigned i = 0; i < 2; i++) {
        struct side *s = &c->side[i];
        struct request *r = &s->request;
        s->all = c;
        *r = multi_set_request(&c->own.set, i == 0 ? c->own.replica : c->peer, REQUEST_READ,
                               keys ? KV_MERGE_PAGE : KV_MERGE_SUMS, on_answer);
        if (keys)
            kv_build_merge_page(&r->body, c->from, c->end, c->own.set.registers ? KV_PAGE_REGISTERS : KV_PAGE_ALL,
                                PAGE_KEYS);
        else kv_build_merge_sums(&r->body, (uint8_t)c->level, c->node[c->level]);
        c->running++;
        gate_submit(c->gate, r);
    }
}

/* ---- making and ending ---- */

struct multi_compare *multi_compare_new(struct gate *g, struct multi *m, uint64_t round_ns)
{
    struct multi_compare *c = mem_zalloc(sizeof *c);
    c->gate = g;
    c->multi = m;
    c->round_ns = round_ns;
    env_timer_init(gate_loop(g), &c->timer, on_timer);
    env_timer_start(&c->timer, round_ns);
    return c;
}

void multi_compare_stop(struct multi_compare *c)
{
    c->stopped = true;
    env_timer_stop(&c->timer);
}

void multi_compare_free(struct multi_compare *c)
{
    if (c == NULL) return;
    ASSERT(multi_compare_busy(c) == 0);
    env_timer_stop(&c->timer);
    for (unsigned i = 0; i < 2; i++) buf_deinit(&c->side[i].result);
    mem_free(c);
}

size_t multi_compare_busy(const struct multi_compare *c) { return c->running + c->repairing; }
