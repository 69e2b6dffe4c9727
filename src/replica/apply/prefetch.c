/* prefetch.c - brings the rows that an entry's ops will read into memory, from when the entry is appended.
 * SPDX-License-Identifier: Apache-2.0
 *
 * While the log writes and syncs an entry and the followers answer, workers read what it needs, so that the disk is not
 * between commit and apply. Entries are looked at in the order in which they came, all replicas of the store in one queue:
 * first what the ops name (op_reads), then, if heads had to be read, what hangs on those. An entry's plan is complete when
 * nothing that it asked for is under way; the replica waits with applying the entry until then, the others go on.
 *
 * It is only about time. A row read here is the newest one, as of no entry, and rows.c sees to it that no read replaces what
 * was written meanwhile; so an entry that is cut from the log later, or a row that changes, does no harm. What was not named,
 * or was evicted again, apply fetches itself (replica_apply.c).
 *
 * By the time an entry is committed its rows have left the processor's caches again. So a turn loads those of the entries that
 * the next few replicas will apply, together (prefetch_warm), where apply would wait for one after another.
 *
 * Bounds: NAMED_MAX rows that an entry names are looked at; PREFETCH_READS_MAX reads under way of a store; PLANS_MAX plans and
 * PLANNED_BYTES_MAX bytes of entries held for them; rows fetched for entries that are not applied yet take up to a quarter of the
 * rows' memory. What is beyond is not prefetched, but for the next entry to be applied. */
#include "base/mem.h"
#include "replica/host/host_internal.h"

#define PREFETCH_READS_MAX 48 /* of ROWS_FETCHES_MAX: some are left for reads, and for apply */
#define NAMED_MAX          16384
#define AT_ONCE            32  /* rows that are looked for in memory together (rows_warm) */
#define HINTS_MAX          512 /* of a replica */
#define WARM_ROWS          48 /* enough to be loaded together; many more would leave the caches again before their use */
#define PLANS_MAX          1024
#define PLANNED_BYTES_MAX  (16u << 20)
#define RANGE_BYTES        (256u << 10)
#define LOAD_BYTES         2048 /* of names that are wanted at once: more than AT_ONCE short keys have */
#define ROW_COST           128  /* of a row in memory, beside its bytes */

struct prefetch {
    struct link link;  /* in host.prefetch_queue: not all of it has been asked for */
    struct link mine;  /* in replica.prefetches, by rising index */
    struct replica *r; /* NULL: not wanted any more; freed when the last read is back */
    struct entry *e;   /* NULL when complete */
    uint64_t index, term;
    uint64_t bytes; /* of rows fetched for it */
    struct reader ops;
    uint64_t ops_left;
    struct buf wanted; /* lp lo, lp hi, more u8: named by ops, and not asked for yet */
    size_t wanted_at;
    size_t expected_to;      /* in wanted: how far expect_absent has come */
    uint32_t hints[AT_ONCE]; /* of the rows named last */
    unsigned hint_count;
    unsigned under_way;
    unsigned named;  /* rows looked at: here and now, so that there must be an end to it */
    bool heads_read; /* rows hang on some of the heads read: look at all ops once more */
    bool second;     /* that was done */
    bool awaited;    /* apply has stopped for it */
    bool again;      /* made because apply missed something: whatever it takes */
};

/* One read under way. */
struct prefetch_read {
    struct link link; /* in host.prefetch_reads */
    struct prefetch *plan;
    struct host *host;
    bool more;
    struct buf key; /* empty: a range */
};

/* A row that the entry at `index` names. */
struct hint {
    uint64_t index;
    uint32_t row; /* rows_hint */
};

static bool complete(const struct prefetch *p) { return p->e == NULL; }

static void begin(struct prefetch *p)
{
    p->ops = reader_of(entry_data(p->e));
    p->ops_left = reader_varint(&p->ops);
}

/* Nothing more is asked for. */
static void finish(struct host *h, struct prefetch *p)
{
    h->planned_bytes -= p->e->size;
    entry_unref(p->e);
    p->e = NULL;
    buf_deinit(&p->wanted);
    if (link_linked(&p->link)) link_remove(&p->link);
    if (p->awaited || p->again) host_wake(p->r);
}

static void forget(struct host *h, struct prefetch *p)
{
    if (!complete(p)) finish(h, p);
    h->prefetched_bytes -= p->bytes;
    p->bytes = 0;
    h->plans--;
    link_remove(&p->mine);
    p->r = NULL;
    if (p->under_way == 0) mem_free(p);
}

/* ---- asking ---- */

static enum status view_get(void *ctx, struct bytes row, struct bytes *out)
{
    struct host *h = ctx;
    return rows_get_front(h->rows, row, out); /* a head is all in its front; what else apply needs it fetches itself */
}

static void want(void *ctx, struct bytes lo, struct bytes hi, bool more)
{
    struct prefetch *p = ctx;
    if (p->named == NAMED_MAX) return; /* a worker runs the entry if these are missing */
    p->named++;
    if (hi.n == 0 && p->hint_count < AT_ONCE) {
        struct hint hint = {p->index, rows_hint(p->r->host->rows, lo)};
        struct buf *kept = &queues(p->r)->hints;
        p->hints[p->hint_count++] = hint.row;
        if (kept->n < HINTS_MAX * sizeof hint) buf_put(kept, &hint, sizeof hint);
    }
    buf_put_lp(&p->wanted, lo);
    buf_put_lp(&p->wanted, hi);
    buf_put_u8(&p->wanted, more);
}

static void read_back(void *ctx)
{
    struct prefetch_read *d = ctx;
    struct host *h = d->host;
    struct prefetch *p = d->plan;
    struct bytes value;
    p->under_way--;
    h->prefetching--;
    link_remove(&d->link);
    if (p->r == NULL) {
        if (p->under_way == 0) mem_free(p);
    } else {
        uint64_t cost = RANGE_BYTES;
        if (d->key.n != 0) {
            value.n = 0;
            if (rows_get(h->rows, buf_view(&d->key), &value) != ST_OK) value.n = 0;
            cost = d->key.n + value.n + ROW_COST;
        }
        p->bytes += cost;
        h->prefetched_bytes += cost;
        p->heads_read |= d->more;
        if (p->under_way == 0 && !link_linked(&p->link)) list_push_front(&h->prefetch_queue, &p->link); /* what next? */
    }
    buf_deinit(&d->key);
    mem_free(d);
    prefetch_pump(h);
}

/* Mostly an op needs to know what is there, not all of it; where apply missed something after all, it needs more. */
static bool in_memory(struct host *h, const struct prefetch *p, struct bytes row)
{
    struct bytes value;
    return (p->again ? rows_get(h->rows, row, &value) : rows_get_front(h->rows, row, &value)) != ST_NOT_READY;
}

/* False: too many are under way. */
static bool start_read(struct host *h, struct prefetch *p, struct bytes lo, struct bytes hi, bool more)
{
    if (h->prefetching >= PREFETCH_READS_MAX) return false;
    struct prefetch_read *d = mem_zalloc(sizeof *d);
    *d = (struct prefetch_read){.plan = p, .host = h, .more = more};
    if (hi.n == 0) buf_put_bytes(&d->key, lo);
    enum status st = hi.n == 0 ? rows_fetch(h->rows, lo, read_back, d)
                               : rows_fetch_range(h->rows, lo, hi, RANGE_BYTES, read_back, d);
    if (st != ST_OK) {
        buf_deinit(&d->key);
        mem_free(d);
        return false;
    }
    list_push_back(&h->prefetch_reads, &d->link);
    p->under_way++;
    h->prefetching++;
    h->stats.prefetches++;
    return true;
}

/* A load names thousands of new rows in their order. One look at their range costs less than a look for each. */
static void expect_absent(struct host *h, struct prefetch *p)
{
    struct bytes keys[ROWS_EXPECTED_MAX];
    size_t count = 0;
    struct reader in = reader_of(bytes_of(p->wanted.p + p->wanted_at, p->wanted.n - p->wanted_at));
    while (count < ROWS_EXPECTED_MAX && reader_left(&in) != 0) {
        keys[count] = reader_lp(&in);
        count += reader_lp(&in).n == 0;
        reader_u8(&in);
    }
    p->expected_to = p->wanted.n - reader_left(&in);
    if (count >= ROWS_EXPECTED_MAX / 2) rows_expect_absent(h->rows, keys, count);
}

/* Sees to the next that is wanted. False: it has to be read, and too many reads are under way. */
static bool ask(struct host *h, struct prefetch *p)
{
    if (p->wanted_at >= p->expected_to && p->wanted.n - p->wanted_at >= LOAD_BYTES) expect_absent(h, p);
    struct reader in = reader_of(bytes_of(p->wanted.p + p->wanted_at, p->wanted.n - p->wanted_at));
    struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
    bool more = reader_u8(&in) != 0;
    ASSERT(!in.failed);
    if ((hi.n != 0 || !in_memory(h, p, lo)) && !start_read(h, p, lo, hi, more)) return false;
    p->wanted_at = p->wanted.n - reader_left(&in);
    if (reader_left(&in) == 0) {
        buf_clear(&p->wanted);
        p->wanted_at = p->expected_to = 0;
    }
    return true;
}

/* Asks for what the entry's ops name. False: it has to go on later. */
static bool advance(struct host *h, struct prefetch *p)
{
    struct replica *r = p->r;
    struct op_view view = {.ctx = h, .table = r->table, .by = r->by, .lo = &r->lo, .hi = &r->hi, .get = view_get};
    for (;;) {
        while (p->wanted.n != 0)
            if (!ask(h, p)) return false;
        if (p->ops_left == 0 || p->ops.failed) return true;
        for (p->hint_count = 0; p->hint_count < AT_ONCE && p->ops_left != 0 && !p->ops.failed; p->ops_left--) {
            struct op op;
            struct bytes encoded = reader_lp(&p->ops);
            if (!p->ops.failed && op_decode(encoded, &op)) op_reads(&op, &view, want, p);
        }
        rows_warm(h->rows, p->hints, p->hint_count);
    }
}

static bool too_much(const struct host *h, const struct prefetch *p)
{
    return h->prefetched_bytes > h->limits.rows_bytes_max / 4 && !p->again && p->index != p->r->applied + 1;
}

/* Takes a plan as far as it goes now. False: there is no room for more reads. */
static bool step(struct host *h, struct prefetch *p)
{
    for (;;) {
        bool skip = too_much(h, p);
        if (skip) {
            h->stats.prefetches_skipped++;
            buf_clear(&p->wanted);
            p->wanted_at = p->expected_to = 0;
            p->ops_left = 0;
            p->second = true;
        } else if (!advance(h, p)) {
            return false;
        }
        if (link_linked(&p->link)) link_remove(&p->link);
        if (p->under_way != 0) return true; /* the last one that comes back goes on from here */
        if (p->second || !p->heads_read) break;
        p->second = true;
        begin(p);
    }
    finish(h, p);
    return true;
}

void prefetch_pump(struct host *h)
{
    if (h->closing) return;
    for (struct link *k; (k = list_first(&h->prefetch_queue)) != NULL;)
        if (!step(h, CONTAINER_OF(k, struct prefetch, link))) return;
}

/* ---- what replicas say ---- */

static struct prefetch *first_plan(const struct replica *r)
{
    struct link *k = r->queues != NULL ? list_first(&r->queues->prefetches) : NULL;
    return k != NULL ? CONTAINER_OF(k, struct prefetch, mine) : NULL;
}

static struct prefetch *plan_new(struct replica *r, struct entry *e, bool again)
{
    struct queues *qs = queues(r);
    struct host *h = r->host;
    struct prefetch *p = mem_zalloc(sizeof *p);
    *p = (struct prefetch){.r = r, .e = entry_ref(e), .index = e->index, .term = e->term, .again = again};
    begin(p);
    h->plans++;
    h->planned_bytes += e->size;
    if (again) list_push_front(&qs->prefetches, &p->mine); /* the next to be applied */
    else list_push_back(&qs->prefetches, &p->mine);
    return p;
}

void prefetch_entry(struct replica *r, struct entry *e)
{
    struct host *h = r->host;
    /* What the entry replaces. */
    for (struct link *k; (k = list_last(&queues(r)->prefetches)) != NULL;) {
        struct prefetch *p = CONTAINER_OF(k, struct prefetch, mine);
        if (p->index < e->index) break;
        forget(h, p);
    }
    if (e->kind != ENTRY_OPS || r->stopped || h->failed || h->closing) return;
    if (h->plans >= PLANS_MAX || h->planned_bytes > PLANNED_BYTES_MAX) {
        h->stats.prefetches_skipped++;
        return;
    }
    struct prefetch *p = plan_new(r, e, false);
    if (!list_empty(&h->prefetch_queue) || !step(h, p)) list_push_back(&h->prefetch_queue, &p->link);
    if (complete(p) && p->bytes == 0) forget(h, p); /* all was in memory, as it mostly is */
}

bool prefetch_ready(struct replica *r, const struct entry *e)
{
    struct prefetch *p = first_plan(r);
    while (p != NULL && (p->index < e->index || (p->index == e->index && p->term != e->term))) {
        forget(r->host, p);
        p = first_plan(r);
    }
    if (p == NULL || p->index != e->index || complete(p)) return true;
    r->host->stats.apply_waits++;
    p->awaited = true;
    return false;
}

size_t prefetch_warm(struct host *h, const struct list *busy)
{
    uint32_t rows[HINTS_MAX];
    size_t count = 0, replicas = 0;
    for (struct link *k = list_first(busy); k != NULL && count < WARM_ROWS; k = list_next(busy, k), replicas++) {
        struct replica *r = CONTAINER_OF(k, struct replica, busy);
        if (r->queues == NULL || r->queues->hints.n == 0) continue;
        struct raft_view view;
        raft_view(r->raft, &view);
        struct buf *kept = &r->queues->hints;
        const struct hint *hints = (const struct hint *)kept->p;
        size_t due = 0;
        for (; due < kept->n / sizeof *hints && hints[due].index <= view.commit; due++)
            if (count < HINTS_MAX) rows[count++] = hints[due].row;
        buf_consume(kept, due * sizeof *hints);
    }
    rows_warm(h->rows, rows, count);
    return replicas;
}

void prefetch_again(struct replica *r, const struct entry *e)
{
    struct host *h = r->host;
    struct prefetch *p = first_plan(r);
    if (p != NULL && p->index <= e->index) forget(h, p);
    struct entry *copy = entry_new(e->kind, e->index, e->term, e->ts, entry_data(e));
    p = plan_new(r, copy, true);
    entry_unref(copy);
    if (!step(h, p)) list_push_front(&h->prefetch_queue, &p->link);
}

void prefetch_applied(struct replica *r)
{
    for (struct prefetch *p; (p = first_plan(r)) != NULL && p->index <= r->applied;) forget(r->host, p);
}

void prefetch_forget_all(struct replica *r)
{
    for (struct prefetch *p; (p = first_plan(r)) != NULL;) forget(r->host, p);
}

void prefetch_free_reads(struct host *h)
{
    for (struct link *k; (k = list_pop_front(&h->prefetch_reads)) != NULL;) {
        struct prefetch_read *d = CONTAINER_OF(k, struct prefetch_read, link);
        if (--d->plan->under_way == 0 && d->plan->r == NULL) mem_free(d->plan);
        buf_deinit(&d->key);
        mem_free(d);
    }
}
