/* leads.c - a list of who leads which partition, and how others follow it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/leads.h"

#include "base/mem.h"

struct item {
    struct link link;
    uint64_t changed;
    uint64_t partition_id, term;
    store_addr_t leader;
    bool copies;
    uint16_t more_n;
    uint8_t more[]; /* the rest of the report, as it is sent; empty in a brief list */
};

void leads_init(struct leads *l, uint64_t run, bool brief)
{
    *l = (struct leads){.run = run, .brief = brief};
    list_init(&l->changes);
}

void leads_deinit(struct leads *l)
{
    uint64_t id;
    void *value;
    for (size_t i = 0; map_each(&l->items, &i, &id, &value);) mem_free(value);
    map_deinit(&l->items);
}

static void changed(struct leads *l, struct item *i)
{
    if (link_linked(&i->link)) link_remove(&i->link);
    list_push_back(&l->changes, &i->link);
    i->changed = ++l->last;
}

static void put_more(const struct plan_report *r, struct buf *out)
{
    point_put(&r->hi, out);
    buf_put_u64(out, r->plan_epoch);
    buf_put_u64(out, r->keys);
    buf_put_u64(out, r->load);
    point_put(&r->cut, out);
    point_put(&r->middle, out);
    buf_put_u64(out, r->bytes);
    buf_put_u64(out, r->busy);
    buf_put_varint(out, r->promised);
    buf_put_varint(out, r->began);
    buf_put_varint(out, r->promised_ts);
    buf_put_varint(out, r->began_ts);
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
    out->bytes = reader_u64(&r);
    out->busy = reader_u64(&r);
    out->promised = reader_varint(&r);
    out->began = reader_varint(&r);
    out->promised_ts = reader_varint(&r);
    out->began_ts = reader_varint(&r);
    return !r.failed && raft_config_decode(reader_bytes(&r, reader_left(&r)), &out->config);
}

static void report_of(const struct item *i, struct plan_report *out)
{
    *out = (struct plan_report){
        .partition_id = i->partition_id, .term = i->term, .leader = i->leader, .copies = i->copies};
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
        if (i != NULL) link_remove(&i->link);
        if (i == NULL || i->more_n != more.n) i = mem_realloc(i, sizeof *i + more.n);
        *i = (struct item){.partition_id = news->partition_id,
                           .term = news->term,
                           .leader = news->leader,
                           .copies = news->copies,
                           .more_n = (uint16_t)more.n};
        if (more.n != 0) memcpy(i->more, more.p, more.n);
        map_set(&l->items, news->partition_id, i);
        changed(l, i);
    }
    buf_deinit(&more);
    return !same;
}

bool leads_lost(struct leads *l, uint64_t partition_id)
{
    struct item *i = map_get(&l->items, partition_id);
    if (i == NULL || i->leader == 0) return false;
    i->leader = 0;
    changed(l, i);
    return true;
}

void leads_remove(struct leads *l, uint64_t partition_id)
{
    struct item *i = map_remove(&l->items, partition_id);
    if (i == NULL) return;
    link_remove(&i->link);
    mem_free(i);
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
    for (size_t at = 0; map_each(&l->items, &at, &id, &value);) {
        struct item *i = value;
        if (i->leader == 0 || store_addr_node(i->leader) != node_id) continue;
        i->leader = 0;
        changed(l, i);
    }
}

/* The oldest change after that number, looked for from the newest back: there are few, or all are needed. */
static struct link *first_after(const struct leads *l, uint64_t at)
{
    struct link *first = NULL;
    for (struct link *k = l->changes.head.prev;
         k != &l->changes.head && CONTAINER_OF(k, struct item, link)->changed > at; k = k->prev)
        first = k;
    return first;
}

struct leads_place leads_encode(const struct leads *l, struct leads_place place, struct buf *out)
{
    uint64_t after = place.run == l->run && place.at <= l->last ? place.at : 0, through = l->last, count = 0;
    struct link *first = first_after(l, after), *end = first;
    for (; end != NULL && count < LEADS_MAX; end = list_next(&l->changes, end)) count++;
    if (end != NULL) through = CONTAINER_OF(end->prev, struct item, link)->changed;
    buf_put_u64(out, l->run);
    buf_put_u64(out, after);
    buf_put_u64(out, through);
    buf_put_varint(out, count);
    for (struct link *k = first; k != end; k = list_next(&l->changes, k)) {
        const struct item *i = CONTAINER_OF(k, struct item, link);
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
    *out = (struct plan_report){.partition_id = reader_u64(in)};
    out->term = reader_u64(in);
    out->leader = reader_u64(in);
    out->copies = reader_u8(in) != 0;
    struct bytes more = reader_lp(in);
    if (!in->failed && !get_more(more, out)) in->failed = true;
    return !in->failed;
}
