/* leads.c - a list of who leads which partition, and how others follow it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * In `more`, the end is none while a split or merge is not durable. `load` is in reads a second. The three points halve
 * the load, the keys of an ordered table and the bytes; each is none if it is not known or there is none. `busy` is the
 * leader's time in microseconds a second. Of an asynchronous table, `promised` is the last entry acknowledged ahead of
 * a majority, and `began` the last before the leader's term; otherwise both are 0. `copies` is 1 while the leader sends
 * rows to a member.
 *
 * The report of a database's partition has these before the configuration, whose first byte is
 * never 0x80:  0x80 | loading u8 | varints: history bytes, thread permille, clients' node, clients' seconds, commits, prepares
 * From cluster version 7 on, this may follow them, or stand alone:
 *              0x81 | work varint | third (point) | knot u8 | hot (point) | is spread u8 | weight varint */
#include "cluster/control/leads.h"

#include "base/mem.h"

struct item {
    uint64_t changed;
    uint64_t partition_id, term;
    store_addr_t leader;
    bool copies;
    uint16_t more_n;
    uint8_t more[]; /* the rest of the report, as it is sent; empty in a brief list */
};

struct leads_change {
    uint64_t number;
    struct item *item; /* NULL: superseded */
};

void leads_init(struct leads *l, uint64_t run, bool brief) { *l = (struct leads){.run = run, .brief = brief}; }

static void retire(struct leads *l, void *item)
{
    if (l->snapshot != NULL) buf_put(&l->snapshot->retired, &item, sizeof item);
    else mem_free(item);
}

void leads_snapshot_take(struct leads *l, struct leads *out)
{
    ASSERT(l->snapshot == NULL);
    *out = (struct leads){.items = map_copy(&l->items)};
    l->snapshot = out;
}

void leads_snapshot_release(struct leads *l, struct leads *snapshot)
{
    void *item;
    l->snapshot = NULL;
    for (size_t at = 0; at < snapshot->retired.n; at += sizeof item) {
        memcpy(&item, snapshot->retired.p + at, sizeof item);
        mem_free(item);
    }
    buf_deinit(&snapshot->retired);
    map_deinit(&snapshot->items);
}

void leads_deinit(struct leads *l)
{
    uint64_t id;
    void *value;
    for (size_t i = 0; map_each(&l->items, &i, &id, &value);) retire(l, value);
    map_deinit(&l->items);
    mem_free(l->changes);
}

/* The index of the oldest change after that number. */
static size_t first_after(const struct leads *l, uint64_t number)
{
    size_t lo = 0, hi = l->change_count;
    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;
        if (l->changes[mid].number <= number) lo = mid + 1;
        else hi = mid;
    }
    return lo;
}

static void supersede(struct leads *l, struct item *i)
{
    struct leads_change *c = &l->changes[first_after(l, i->changed - 1)];
    ASSERT(c->item == i);
    c->item = NULL;
    retire(l, i);
}

static void make_room(struct leads *l)
{
    size_t kept = 0;
    for (size_t k = 0; k < l->change_count; k++)
        if (l->changes[k].item != NULL) l->changes[kept++] = l->changes[k];
    l->change_count = kept;
    l->change_cap = kept + kept / 2 + 16;
    l->changes = mem_realloc(l->changes, l->change_cap * sizeof *l->changes);
}

/* Takes the place of the partition's item. Items never change once they are in the list: a snapshot may share them. */
static void install(struct leads *l, struct item *i)
{
    struct item *old = map_set(&l->items, i->partition_id, i);
    if (old != NULL) supersede(l, old);
    if (l->change_count == l->change_cap) make_room(l);
    i->changed = ++l->last;
    l->changes[l->change_count++] = (struct leads_change){i->changed, i};
}

enum { DATABASE_MARK = 0x80, GROWTH_MARK = 0x81 };

static void put_database(const struct plan_report *r, struct buf *out)
{
    const struct demand_summary *d = &r->demand;
    const uint64_t numbers[] = {r->history_bytes,   r->thread_permille, d->clients_node,
                                d->clients_seconds, d->commits,         d->prepares};
    bool any = d->loading;
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) any |= numbers[i] != 0;
    if (!any) return;
    buf_put_u8(out, DATABASE_MARK);
    buf_put_u8(out, d->loading);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(out, numbers[i]);
}

static void get_database(struct reader *in, struct plan_report *out)
{
    if (in->failed || reader_left(in) == 0 || *in->p != DATABASE_MARK) return;
    reader_u8(in);
    out->demand.loading = reader_u8(in) != 0;
    out->history_bytes = reader_varint(in);
    out->thread_permille = (uint32_t)reader_varint(in);
    out->demand.clients_node = reader_varint(in);
    out->demand.clients_seconds = (uint32_t)reader_varint(in);
    out->demand.commits = (uint32_t)reader_varint(in);
    out->demand.prepares = (uint32_t)reader_varint(in);
}

static void put_growth(const struct plan_growth *g, struct buf *out)
{
    if (g->work == 0 && !g->is_spread) return;
    buf_put_u8(out, GROWTH_MARK);
    buf_put_varint(out, g->work);
    point_put(&g->third, out);
    buf_put_u8(out, (uint8_t)g->knot);
    point_put(&g->hot, out);
    buf_put_u8(out, g->is_spread);
    buf_put_varint(out, g->weight_us);
}

static void get_growth(struct reader *in, struct plan_growth *out)
{
    if (in->failed || reader_left(in) == 0 || *in->p != GROWTH_MARK) return;
    reader_u8(in);
    out->work = reader_varint(in);
    out->third = point_get(in);
    uint8_t knot = reader_u8(in);
    out->knot = knot < KNOTS ? knot : KNOT_NONE;
    out->hot = point_get(in);
    out->is_spread = reader_u8(in) != 0;
    out->weight_us = (uint32_t)reader_varint(in);
}

static void put_more(const struct plan_report *r, struct buf *out)
{
    point_put(&r->hi, out);
    buf_put_u64(out, r->plan_epoch);
    buf_put_u64(out, r->keys);
    buf_put_u64(out, r->load);
    point_put(&r->cut, out);
    point_put(&r->middle, out);
    point_put(&r->half, out);
    buf_put_u64(out, r->bytes);
    buf_put_u64(out, r->busy);
    buf_put_varint(out, r->promised);
    buf_put_varint(out, r->began);
    put_database(r, out);
    put_growth(&r->growth, out);
    raft_config_encode(&r->config, out);
}

static bool get_more(struct bytes in, struct plan_report *out)
{
    struct reader r = reader_of(in);
    if (in.n == 0) return true;
    out->hi = point_get(&r);
    out->plan_epoch = reader_u64(&r);
    out->keys = reader_u64(&r);
    out->load = reader_u64(&r);
    out->cut = point_get(&r);
    out->middle = point_get(&r);
    out->half = point_get(&r);
    out->bytes = reader_u64(&r);
    out->busy = reader_u64(&r);
    out->promised = reader_varint(&r);
    out->began = reader_varint(&r);
    get_database(&r, out);
    get_growth(&r, &out->growth);
    return !r.failed && raft_config_decode(reader_bytes(&r, reader_left(&r)), &out->config);
}

static void report_init(struct plan_report *r, uint64_t partition_id)
{
    memset(r, 0, offsetof(struct plan_report, config.members));
    r->partition_id = partition_id;
}

static void report_of(const struct item *i, struct plan_report *out)
{
    report_init(out, i->partition_id);
    out->term = i->term;
    out->leader = i->leader;
    out->copies = i->copies;
    bool good = get_more(bytes_of(i->more, i->more_n), out);
    ASSERT(good);
}

bool leads_put(struct leads *l, const struct plan_report *news)
{
    struct item *i = map_get(&l->items, news->partition_id);
    struct buf more = {0};
    if (!l->brief) put_more(news, &more);
    bool same = i != NULL && bytes_equal(bytes_of(i->more, i->more_n), buf_view(&more)) && i->term == news->term &&
                i->leader == news->leader && i->copies == news->copies;
    if (!same) {
        i = mem_alloc(sizeof *i + more.n);
        *i = (struct item){.partition_id = news->partition_id,
                           .term = news->term,
                           .leader = news->leader,
                           .copies = news->copies,
                           .more_n = (uint16_t)more.n};
        if (more.n != 0) memcpy(i->more, more.p, more.n);
        install(l, i);
    }
    buf_deinit(&more);
    return !same;
}

bool leads_same_state(const struct plan_report *known, const struct plan_report *said)
{
    bool same = known != NULL && known->term == said->term && known->leader == said->leader &&
                known->copies == said->copies && known->plan_epoch == said->plan_epoch &&
                point_equal(&known->hi, &said->hi) && known->demand.clients_node == said->demand.clients_node &&
                known->config.epoch == said->config.epoch && known->config.count == said->config.count;
    for (size_t i = 0; same && i < said->config.count; i++) {
        const struct raft_member *a = &known->config.members[i], *b = &said->config.members[i];
        same = a->replica_id == b->replica_id && a->roles == b->roles;
    }
    return same;
}

bool leads_lost(struct leads *l, uint64_t partition_id)
{
    struct item *i = map_get(&l->items, partition_id);
    if (i == NULL || i->leader == 0) return false;
    i = mem_copy(i, sizeof *i + i->more_n);
    i->leader = 0;
    install(l, i);
    return true;
}

void leads_remove(struct leads *l, uint64_t partition_id)
{
    struct item *i = map_remove(&l->items, partition_id);
    if (i != NULL) supersede(l, i);
}

const struct plan_report *leads_get(const struct leads *l, uint64_t partition_id, struct plan_report *out)
{
    const struct item *i = map_get(&l->items, partition_id);
    if (i == NULL) return NULL;
    report_of(i, out);
    return out;
}

bool leads_each(const struct leads *l, size_t *at, struct plan_report *out)
{
    uint64_t id;
    void *item;
    if (!map_each(&l->items, at, &id, &item)) return false;
    report_of(item, out);
    return true;
}

void leads_forget_node(struct leads *l, uint64_t node_id)
{
    uint64_t id;
    void *value;
    struct buf lost = {0};
    for (size_t at = 0; map_each(&l->items, &at, &id, &value);)
        if (store_addr_node(((const struct item *)value)->leader) == node_id) buf_put_u64(&lost, id);
    for (size_t at = 0; at < lost.n; at += 8) leads_lost(l, get_u64(lost.p + at));
    buf_deinit(&lost);
}

struct leads_place leads_encode(const struct leads *l, struct leads_place place, struct buf *out)
{
    uint64_t after = place.run == l->run && place.at <= l->last ? place.at : 0, through = l->last, count = 0;
    size_t first = first_after(l, after), end = first;
    for (; end < l->change_count && count < LEADS_MAX; end++) count += l->changes[end].item != NULL;
    if (end < l->change_count) through = l->changes[end - 1].number;
    buf_put_u64(out, l->run);
    buf_put_u64(out, after);
    buf_put_u64(out, through);
    buf_put_varint(out, count);
    for (size_t k = first; k < end; k++) {
        const struct item *i = l->changes[k].item;
        if (i == NULL) continue;
        buf_put_u64(out, i->partition_id);
        buf_put_u64(out, i->term);
        buf_put_u64(out, i->leader);
        buf_put_u8(out, i->copies && i->leader != 0);
        buf_put_lp(out, bytes_of(i->more, i->more_n));
    }
    return (struct leads_place){l->run, through};
}

enum leads_news leads_begin(struct reader *in, struct leads_place place, struct leads_reading *out)
{
    uint64_t run = reader_u64(in), after = reader_u64(in), through = reader_u64(in);
    *out = (struct leads_reading){{run, through}, reader_varint(in)};
    if (in->failed || after > through || out->count > LEADS_MAX) return LEADS_WRONG;
    if (run == 0) return LEADS_NONE;
    if (run != place.run) return after == 0 ? LEADS_ANEW : LEADS_NONE;
    /* Every frame says how things stood when it was made: one that reaches no further is not newer. */
    return after <= place.at && through > place.at ? LEADS_MORE : LEADS_NONE;
}

bool leads_next(struct reader *in, struct leads_reading *r, struct plan_report *out)
{
    if (r->count == 0) return false;
    r->count--;
    report_init(out, reader_u64(in));
    out->term = reader_u64(in);
    out->leader = reader_u64(in);
    out->copies = reader_u8(in) != 0;
    struct bytes more = reader_lp(in);
    if (!in->failed && !get_more(more, out)) in->failed = true;
    return !in->failed;
}
