/* multi_scan.c - see multi_scan.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   LISTING ──a quorum has answered──► READING the keys in which it differs ──► ANSWERED, and freed with the last replica's answer */
#include "router/multi/multi_scan.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "model/kv/kv.h"
#include "model/result.h"
#include "router/multi/agreed.h"
#include "router/multi/multi_page.h"

enum { SET_SHIFT = 48, SETS_SHIFT = 55 };
_Static_assert(SETS_MAX == 1u << (SETS_SHIFT - SET_SHIFT), "a cursor has room for a set's number");

enum step { LISTING, READING, ANSWERED };

struct source {
    struct scanning *scanning;
    struct request request;
    struct buf result;
    struct page page;
};

struct scanning {
    struct gate *gate;
    struct multi *multi;
    struct multi_scan asked;
    struct multi_set set;
    struct quorum_members members;
    struct source sources[TABLE_REPLICAS_MAX];
    enum step step;
    uint32_t told;             /* a bit for each source that has a page */
    unsigned listing, reading; /* requests under way */
    struct multi_listing found;
};

struct doubt {
    struct scanning *scanning;
    struct buf key;
};

static uint64_t cursor_at(const struct multi_set *s, uint64_t hash48)
{
    uint64_t sets = sets_count(s->by), position = ((uint64_t)s->number << SET_SHIFT) + hash48;
    return position >> SET_SHIFT == sets ? 0 : sets << SETS_SHIFT | position;
}

static void settle(struct scanning *s)
{
    if (s->step == READING && s->reading == 0) {
        s->step = ANSWERED;
        s->asked.done(s->asked.ctx, &s->found);
    }
    if (s->step != ANSWERED || s->listing != 0) return;
    for (unsigned i = 0; i < s->set.replicas; i++) buf_deinit(&s->sources[i].result);
    buf_deinit(&s->found.keys);
    mem_free(s);
}

static void on_read(void *ctx, const struct multi_answer *a)
{
    struct doubt *d = ctx;
    struct scanning *s = d->scanning;
    if (a->status != ST_OK) error_set(&s->found.err, ST_UNAVAILABLE, "%s", a->text);
    else if (s->asked.conflicts ? crdt_has_losers(a->value) : crdt_kind(a->value) != 0)
        buf_put_lp(&s->found.keys, buf_view(&d->key));
    buf_deinit(&d->key);
    mem_free(d);
    s->reading--;
    settle(s);
}

static void read_key(struct scanning *s, struct bytes key)
{
    struct doubt *d = mem_zalloc(sizeof *d);
    d->scanning = s;
    buf_put_bytes(&d->key, key);
    s->reading++;
    multi_read(s->multi, s->set.table, key, &s->asked.quorum, on_read, d);
}

static void on_register(void *ctx, const struct request *r)
{
    struct scanning *s = ctx;
    struct reader in = reader_of(r->result);
    struct result v;
    if (r->status != ST_OK) error_set(&s->found.err, ST_UNAVAILABLE, "%s", r->err.text);
    else if (!result_next(&in, &v) || v.tag != 'a')
        error_set(&s->found.err, ST_UNAVAILABLE, "the keys of a register could not be listed: ask again");
    while (s->found.err.status == ST_OK && result_next(&in, &v)) buf_put_lp(&s->found.keys, v.bytes);
    s->reading--;
    settle(s);
}

/* Goes through the pages side by side, as far as all of them reach. */
static void merge_pages(struct scanning *s)
{
    struct page pages[TABLE_REPLICAS_MAX];
    unsigned count = 0;
    uint64_t until = PAGE_END;
    for (unsigned i = 0; i < s->set.replicas; i++)
        if (s->told >> i & 1) pages[count++] = s->sources[i].page;
    for (unsigned i = 0; i < count; i++) until = MIN(until, pages[i].next);
    s->found.cursor = cursor_at(&s->set, until);
    for (;;) {
        struct page_row least = {.at = PAGE_END};
        unsigned alike = 0;
        for (unsigned i = 0; i < count; i++)
            if (page_compare(&pages[i].row, &least) < 0) least = pages[i].row;
        if (least.at >= until) return;
        for (unsigned i = 0; i < count; i++) {
            if (page_compare(&pages[i].row, &least) != 0) continue;
            alike += least.sum != 0 && pages[i].row.sum == least.sum;
            page_step(&pages[i]);
        }
        if (s->set.registers) {
            s->reading++;
            agreed_list(s->gate, s->set.table, least.key, s->asked.pattern, on_register, s);
            continue;
        }
        if (!kv_glob(s->asked.pattern, least.key)) continue;
        if (alike == count || MUTATION("scan_trusts_one_replica")) buf_put_lp(&s->found.keys, least.key);
        else read_key(s, least.key);
    }
}

/* True: no more pages are waited for. */
static bool take_page(struct scanning *s, struct source *from)
{
    const struct request *r = &from->request;
    unsigned replica = (unsigned)(from - s->sources);
    if (!multi_set_is_current(s->gate, &s->set)) return true; /* an empty page; the same cursor leads to the new set */
    if (r->status == ST_OK && gate_answer_counts(s->gate, r)) buf_put_bytes(&from->result, r->result);
    if (page_open(&from->page, buf_view(&from->result))) s->told |= 1u << replica;
    if (quorum_met(&s->asked.quorum, &s->members, gate_region(s->gate, 0), s->told)) merge_pages(s);
    else if (s->listing == 0)
        error_set(&s->found.err, ST_UNAVAILABLE, "%d of %u replicas answered, %s", __builtin_popcount(s->told),
                  s->set.replicas, quorum_shortfall(&s->asked.quorum));
    else return false;
    return true;
}

static void on_page(struct request *r)
{
    struct source *from = CONTAINER_OF(r, struct source, request);
    struct scanning *s = from->scanning;
    buf_deinit(&r->body);
    s->listing--;
    if (s->step == LISTING && take_page(s, from)) s->step = READING;
    settle(s);
}

enum status multi_scan(struct gate *g, struct multi *m, const struct multi_scan *scan, struct error *err)
{
    const struct catalog_table *t = gate_table(g, scan->table);
    if (t == NULL || t->is.by.kind != EVERYWHERE)
        return error_set(err, ST_UNAVAILABLE, "the table has just been dropped, or its replication changed");
    if (scan->conflicts && definition_agrees(&t->is))
        return error_set(err, ST_INVALID, "a table with conflicts paxos has no conflicts to list");
    unsigned sets = sets_count(t->is.by), number = (scan->cursor >> SET_SHIFT) % SETS_MAX;
    bool goes_on = scan->cursor >> SETS_SHIFT == sets && number < sets;
    uint64_t from = goes_on ? scan->cursor % PAGE_END : 0;
    const struct multi_set set = multi_set_nth(g, t, goes_on ? number : 0);
    struct quorum_members members;
    multi_set_members(g, &set, &members);
    struct multi_scan asked = *scan;
    if (set.registers && !MUTATION("scan_trusts_one_replica"))
        asked.quorum = (struct quorum){QUORUM_COUNT, paxos_sizes_of(t->is.quorums, set.replicas).prepare};
    enum status st = quorum_check(&asked.quorum, &members, gate_region(g, 0), err);
    if (st != ST_OK) return st;

    struct scanning *s = mem_zalloc(sizeof *s);
    *s = (struct scanning){
        .gate = g, .multi = m, .asked = asked, .set = set, .members = members, .listing = set.replicas};
    s->found = (struct multi_listing){.cursor = cursor_at(&set, from), .started_over = !goes_on};
    for (unsigned i = 0; i < set.replicas; i++) {
        struct request *r = &s->sources[i].request;
        s->sources[i].scanning = s;
        *r = multi_set_request(&set, i, REQUEST_READ, KV_MERGE_PAGE, on_page);
        kv_build_merge_page(&r->body, from, PAGE_END,
                            set.registers     ? KV_PAGE_REGISTERS
                            : scan->conflicts ? KV_PAGE_CONFLICTS
                                              : KV_PAGE_SHOWN,
                            MIN(MAX(scan->count, 1), MULTI_SCAN_KEYS));
        gate_submit(g, r);
    }
    return ST_OK;
}
