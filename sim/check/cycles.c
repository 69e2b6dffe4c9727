/* cycles.c - judges a history of transactions that append to lists and read them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Real time is a chain of extra vertices, one for each acknowledgement, so that it needs a linear number of edges. */
#include "sim/check/cycles.h"

#include <stdarg.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/mem.h"

#define NOBODY UINT32_MAX

enum edge_kind { WRITE_WRITE, WRITE_READ, READ_WRITE, REAL_TIME };

struct edge {
    uint32_t from, to;
    enum edge_kind kind;
};

struct graph {
    const struct list_history *history;
    struct list_verdict *verdict;
    uint32_t *kept; /* by transaction: how many of its appends are in the final lists */
    struct edge *edges;
    size_t edge_count, vertex_count;
};

uint64_t list_hash(struct bytes list) { return list.n != 0 ? hash64(list, 0) : 0; }

__attribute__((format(printf, 2, 3))) static void find(struct graph *g, const char *fmt, ...)
{
    va_list args;
    va_start(args, fmt);
    if (g->verdict->finding[0] == 0) vsnprintf(g->verdict->finding, sizeof g->verdict->finding, fmt, args);
    va_end(args);
}

static uint32_t writer_at(const struct list_history *h, uint32_t key, size_t position)
{
    struct bytes list = h->final_lists[key];
    return position < list.n / 4 ? get_u32(list.p + 4 * position) : NOBODY;
}

static bool took_effect(const struct graph *g, uint32_t txn)
{
    return g->history->txns[txn].outcome == LIST_COMMITTED || g->kept[txn] != 0;
}

static void add_edge(struct graph *g, uint32_t from, uint32_t to, enum edge_kind kind)
{
    if (from != NOBODY && to != NOBODY && from != to) g->edges[g->edge_count++] = (struct edge){from, to, kind};
}

/* ---- what needs no graph ---- */

static void count_kept(struct graph *g)
{
    const struct list_history *h = g->history;
    for (uint32_t key = 0; key < h->key_count; key++) {
        for (size_t i = 0; i < h->final_lists[key].n / 4; i++) {
            uint32_t txn = writer_at(h, key, i);
            if (txn < h->txn_count && h->txns[txn].outcome != LIST_ABORTED) g->kept[txn]++;
            else find(g, "list %u has an append of transaction %u, which was aborted", key, txn);
        }
    }
}

static void check_op(struct graph *g, const struct list_op *op)
{
    const struct list_history *h = g->history;
    struct bytes list = h->final_lists[op->key];
    uint32_t next = writer_at(h, op->key, op->length);
    if (op->length > list.n / 4 || list_hash(bytes_of(list.p, 4 * (size_t)op->length)) != op->hash)
        find(g, "transaction %u read a state of list %u that is no prefix of the final one", op->txn, op->key);
    else if (op->appends && took_effect(g, op->txn) && next != op->txn)
        find(g, "the append of transaction %u to list %u is lost", op->txn, op->key);
    else if (next < h->txn_count && h->txns[next].outcome == LIST_COMMITTED &&
             h->txns[next].ended_ns < h->txns[op->txn].began_ns)
        find(g, "transaction %u missed the append of %u to list %u, acknowledged before it began", op->txn, next,
             op->key);
}

/* ---- the graph ---- */

static void add_dependencies(struct graph *g, const struct list_op *op)
{
    if (!took_effect(g, op->txn)) return;
    if (op->length != 0)
        add_edge(g, writer_at(g->history, op->key, op->length - 1), op->txn, op->appends ? WRITE_WRITE : WRITE_READ);
    add_edge(g, op->txn, writer_at(g->history, op->key, op->length), READ_WRITE);
}

struct acknowledgement {
    uint64_t at_ns;
    uint32_t txn;
};

static int compare_acknowledgements(const void *left, const void *right)
{
    const struct acknowledgement *a = left, *b = right;
    return a->at_ns != b->at_ns ? (a->at_ns > b->at_ns) - (a->at_ns < b->at_ns) : (a->txn > b->txn) - (a->txn < b->txn);
}

static void add_real_time(struct graph *g)
{
    const struct list_history *h = g->history;
    struct acknowledgement *acks = mem_alloc((h->txn_count + 1) * sizeof *acks);
    uint32_t count = 0, chain = (uint32_t)h->txn_count;
    for (uint32_t txn = 0; txn < h->txn_count; txn++)
        if (h->txns[txn].outcome == LIST_COMMITTED)
            acks[count++] = (struct acknowledgement){h->txns[txn].ended_ns, txn};
    qsort(acks, count, sizeof *acks, compare_acknowledgements);
    for (uint32_t i = 0; i < count; i++) {
        add_edge(g, acks[i].txn, chain + i, REAL_TIME);
        if (i != 0) add_edge(g, chain + i - 1, chain + i, REAL_TIME);
    }
    for (uint32_t txn = 0; txn < h->txn_count; txn++) {
        uint32_t before = 0;
        for (uint32_t end = count; before < end;) {
            uint32_t middle = before + (end - before) / 2;
            if (acks[middle].at_ns < h->txns[txn].began_ns) before = middle + 1;
            else end = middle;
        }
        if (before != 0 && took_effect(g, txn)) add_edge(g, chain + before - 1, txn, REAL_TIME);
    }
    g->vertex_count = chain + count;
    mem_free(acks);
}

static int compare_edges(const void *left, const void *right)
{
    const struct edge *a = left, *b = right;
    if (a->from != b->from) return (a->from > b->from) - (a->from < b->from);
    return a->to != b->to ? (a->to > b->to) - (a->to < b->to) : (int)a->kind - (int)b->kind;
}

/* A depth-first search over states: a vertex, and whether it was reached by an anti-dependency. */
struct search {
    struct frame {
        uint32_t state;
        size_t next_edge;
    } * stack;
    size_t depth;
    size_t *first_edge; /* by vertex */
    enum { UNSEEN, ON_STACK, DONE } * marks;
};

static bool may_follow(const struct edge *e, uint32_t state, enum txn_isolation isolation)
{
    if (e->kind != READ_WRITE || isolation == TXN_SERIALIZABLE) return true;
    return isolation == TXN_REPEATABLE_READ && state % 2 == 0;
}

static void describe_cycle(struct graph *g, const struct search *s, uint32_t state, struct buf *out)
{
    static const char *const names[] = {"ww", "wr", "rw", "rt"};
    size_t from = 0;
    while (s->stack[from].state != state) from++;
    for (size_t i = from; i < s->depth && out->n < 200; i++) {
        const struct edge *e = &g->edges[s->stack[i].next_edge - 1];
        if (e->from < g->history->txn_count) buf_printf(out, "%u -%s-> ", e->from, names[e->kind]);
    }
}

static bool search_from(struct graph *g, struct search *s, uint32_t root, enum txn_isolation isolation, struct buf *out)
{
    s->stack[0] = (struct frame){root, s->first_edge[root / 2]};
    s->marks[root] = ON_STACK;
    for (s->depth = 1; s->depth != 0;) {
        struct frame *top = &s->stack[s->depth - 1];
        if (top->next_edge == s->first_edge[top->state / 2 + 1]) {
            s->marks[top->state] = DONE;
            s->depth--;
            continue;
        }
        const struct edge *e = &g->edges[top->next_edge++];
        uint32_t next = 2 * e->to + (e->kind == READ_WRITE);
        if (!may_follow(e, top->state, isolation) || s->marks[next] == DONE) continue;
        if (s->marks[next] == ON_STACK) {
            describe_cycle(g, s, next, out);
            return true;
        }
        s->marks[next] = ON_STACK;
        s->stack[s->depth++] = (struct frame){next, s->first_edge[e->to]};
    }
    return false;
}

static bool has_forbidden_cycle(struct graph *g, enum txn_isolation isolation, struct buf *out)
{
    struct search s = {.stack = mem_alloc((2 * g->vertex_count + 1) * sizeof *s.stack),
                       .first_edge = mem_zalloc((g->vertex_count + 1) * sizeof *s.first_edge),
                       .marks = mem_zalloc((2 * g->vertex_count + 1) * sizeof *s.marks)};
    bool found = false;
    for (size_t i = 0; i < g->edge_count; i++) s.first_edge[g->edges[i].from + 1]++;
    for (size_t v = 0; v < g->vertex_count; v++) s.first_edge[v + 1] += s.first_edge[v];
    for (uint32_t state = 0; state < 2 * g->vertex_count && !found; state++)
        found = s.marks[state] == UNSEEN && search_from(g, &s, state, isolation, out);
    mem_free(s.stack);
    mem_free(s.first_edge);
    mem_free(s.marks);
    return found;
}

void list_history_check(const struct list_history *h, enum txn_isolation isolation, struct list_verdict *out)
{
    struct graph g = {.history = h, .verdict = out, .kept = mem_zalloc((h->txn_count + 1) * sizeof *g.kept)};
    struct buf cycle = {0};
    *out = (struct list_verdict){0};
    g.edges = mem_alloc((2 * h->op_count + 3 * h->txn_count + 1) * sizeof *g.edges);
    count_kept(&g);
    for (size_t i = 0; i < h->op_count; i++) check_op(&g, &h->ops[i]);
    if (out->finding[0] == 0) {
        for (size_t i = 0; i < h->op_count; i++) add_dependencies(&g, &h->ops[i]);
        add_real_time(&g);
        qsort(g.edges, g.edge_count, sizeof *g.edges, compare_edges);
        if (has_forbidden_cycle(&g, isolation, &cycle))
            find(&g, "a cycle of transactions that their isolation level forbids: %.*s(back)", (int)cycle.n, cycle.p);
        else out->serializable = !has_forbidden_cycle(&g, TXN_SERIALIZABLE, &cycle);
    }
    buf_deinit(&cycle);
    mem_free(g.edges);
    mem_free(g.kept);
}
