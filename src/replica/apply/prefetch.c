/* prefetch.c - brings the rows that an entry's ops will read into memory, from when the entry is appended.
 * SPDX-License-Identifier: Apache-2.0
 *
 * While the log writes and syncs an entry and the followers answer, workers read what it needs, so that the disk is not
 * between commit and apply. An entry's *plan* fetches what the ops name (op_reads), and then, if heads had to be read, what hangs on
 * those. The replica waits with applying the entry until that is done; the others go on. What apply misses all the same is added to
 * the plan (replica_apply.c). The plan pins its rows until the entry is applied.
 *
 * It is only about time. A row read here is the newest one, as of no entry, and no read replaces what was written meanwhile; so an
 * entry that is cut from the log later, or a row that changes, does no harm.
 *
 * A follower does not fetch the rows that the entry carries (old_rows.h). The plan waits with those until the entry that they are as
 * of has been applied.
 *
 * The steps of a large commit fetch their rows only if those are cold (replica/fetch/cold_rows.h). A RESOLVE is looked at when it is
 * next, as only then is its piece known.
 *
 * By the time an entry is committed its rows have left the processor's caches again. So a turn loads those of the entries that
 * the next few replicas will apply, together (prefetch_warm), where apply would wait for one after another.
 *
 * Bounds: NAMED_MAX rows that an entry names are looked at; PLANS_MAX plans and PLANNED_BYTES_MAX bytes of entries held for them. An
 * entry gets no plan while the rows that are fetched ahead would fill a quarter of the row cache, unless it is the next. */
#include "base/mem.h"
#include "base/mutation.h"
#include "model/txn/txn.h"
#include "replica/apply/old_rows.h"
#include "replica/fetch/cold_rows.h"
#include "replica/host/host_internal.h"

#define NAMED_MAX         16384
#define AT_ONCE           32  /* rows that are looked for in memory together (rows_warm) */
#define HINTS_MAX         512 /* of a replica */
#define WARM_ROWS         48 /* enough to be loaded together; many more would leave the caches again before their use */
#define OLD_ROWS_LAG_MAX  32u /* entries from that of the old rows to the one that carries them */
#define PLANS_MAX         1024
#define PLANNED_BYTES_MAX (16u << 20)
#define RANGE_BYTES       (256u << 10)
#define LONG_LOOK_BYTES   (16u << 10) /* an entry so large is looked at when it is next, if the store's turn is over */
#define LOAD_BYTES        2048        /* of names that are wanted at once: more than AT_ONCE short keys have */

struct plan {
    struct link link; /* in queues.prefetches, by rising index */
    struct replica *r;
    uint64_t index, term;
    struct entry *e;           /* NULL: it will not be looked at again */
    struct fetch_set *rows;    /* NULL: nothing was missing */
    struct cold_search search; /* of a step of a large commit */
    struct entry *carrier;     /* not NULL: the entry, while `old` waits */
    struct old_rows old;
    unsigned looks;
    bool is_fetching;
    bool awaited; /* apply has stopped for it */
};

/* One pass over what an entry's ops name. */
struct look {
    struct plan *plan;
    struct buf wanted;         /* lp lo, lp hi, more u8: named by the last few ops */
    uint32_t hints[HINTS_MAX]; /* of those */
    unsigned hint_count, named;
    struct old_rows coming; /* the plan's, from the next that has not been named yet */
    struct row_names missing;
    bool names_more; /* once the missing rows are there */
};

/* A row that the entry at `index` names. */
struct hint {
    uint64_t index;
    uint32_t row; /* rows_hint */
};

static void drop_entry(struct plan *p)
{
    if (p->e == NULL) return;
    p->r->host->planned_bytes -= p->e->size;
    entry_unref(p->e);
    p->e = NULL;
}

static void drop_old_rows(struct plan *p)
{
    if (p->carrier != NULL) entry_unref(p->carrier);
    p->carrier = NULL;
    p->old = (struct old_rows){0};
}

static void forget(struct plan *p)
{
    drop_old_rows(p);
    if (p->is_fetching && p->awaited) host_wake(p->r);
    drop_entry(p);
    fetch_set_free(p->rows);
    p->r->host->plans--;
    link_remove(&p->link);
    mem_free(p);
}

/* ---- looking ---- */

static enum status view_get(void *ctx, struct bytes row, struct bytes *out)
{
    struct host *h = ctx;
    return rows_get_front(h->rows, row, out); /* a head is all in its front; what else apply needs it fetches itself */
}

static void want(void *ctx, struct bytes lo, struct bytes hi, bool more)
{
    struct look *look = ctx;
    struct replica *r = look->plan->r;
    if (look->named == NAMED_MAX) return;
    look->named++;
    if (hi.n == 0 && look->hint_count < HINTS_MAX) {
        struct hint hint = {look->plan->index, rows_hint(r->host->rows, lo)};
        struct buf *kept = &queues(r)->hints;
        look->hints[look->hint_count++] = hint.row;
        if (kept->n < HINTS_MAX * sizeof hint) buf_put(kept, &hint, sizeof hint);
    }
    buf_put_lp(&look->wanted, lo);
    buf_put_lp(&look->wanted, hi);
    buf_put_u8(&look->wanted, more);
}

/* A load names thousands of new rows in their order. One look at their range costs less than a look for each. Returns how many bytes
 * of names are left after those. */
static size_t expect_absent(struct host *h, struct reader in)
{
    struct bytes keys[ROWS_EXPECTED_MAX];
    size_t count = 0;
    while (count < ROWS_EXPECTED_MAX && reader_left(&in) != 0) {
        keys[count] = reader_lp(&in);
        count += reader_lp(&in).n == 0;
        reader_u8(&in);
    }
    if (count >= ROWS_EXPECTED_MAX / 2) rows_expect_absent(h->rows, keys, count);
    return reader_left(&in);
}

/* Mostly an op needs to know only what is there. But the value that it replaces becomes history, if that is kept. */
static void find_missing(struct look *look)
{
    struct replica *r = look->plan->r;
    struct host *h = r->host;
    size_t unexpected = look->wanted.n;
    for (struct reader in = reader_of(buf_view(&look->wanted)); reader_left(&in) != 0;) {
        if (reader_left(&in) <= unexpected && reader_left(&in) >= LOAD_BYTES) unexpected = expect_absent(h, in);
        struct bytes lo = reader_lp(&in), hi = reader_lp(&in), value;
        bool more = reader_u8(&in) != 0;
        if (hi.n == 0 && old_rows_skip(&look->coming, lo)) continue;
        if (hi.n != 0) {
            row_names_add_range(&look->missing, lo, hi, false, RANGE_BYTES);
        } else if ((r->counters.retention_ms != 0 ? rows_get : rows_get_front)(h->rows, lo, &value) == ST_NOT_READY) {
            row_names_add(&look->missing, lo);
            look->names_more |= more;
        }
    }
    buf_clear(&look->wanted);
}

static void look_at_ops(struct look *look)
{
    struct replica *r = look->plan->r;
    struct op_view view = {.ctx = r->host, .table = r->table, .by = r->by, .lo = &r->lo, .hi = &r->hi, .get = view_get};
    struct reader ops = reader_of(entry_data(look->plan->e));
    for (uint64_t left = reader_varint(&ops); left != 0 && !ops.failed;) {
        for (look->hint_count = 0; look->hint_count < AT_ONCE && left != 0 && !ops.failed; left--) {
            struct op op;
            struct bytes encoded = reader_lp(&ops);
            if (!ops.failed && op_decode(encoded, &op)) op_reads(&op, &view, want, look);
        }
        rows_warm(r->host->rows, look->hints, look->hint_count);
        find_missing(look);
    }
    buf_deinit(&look->wanted);
}

static void on_fetched(void *plan);

static void fetch(struct plan *p, enum read_lane lane, const struct row_names *names)
{
    if (p->rows == NULL) p->rows = fetch_set_new(p->r->host->rows, lane, on_fetched, p);
    p->is_fetching = true;
    fetch_set_add(p->rows, names);
}

static void look_at(struct plan *p)
{
    struct look look = {.plan = p, .coming = p->old};
    struct op op;
    bool is_bulk = entry_is_bulk_step(p->e, &op);
    p->search.rows = p->rows;
    if (is_bulk) look.names_more = !cold_rows_name(p->r, &op, 0, &p->search, &look.missing);
    else look_at_ops(&look);
    if (++p->looks == (is_bulk ? COLD_ROWS_LOOKS_MAX : 2) || !look.names_more) drop_entry(p);
    if (look.missing.count != 0) fetch(p, is_bulk ? LANE_BULK : LANE_APPLY, &look.missing);
    p->r->host->stats.prefetches += look.missing.count;
    row_names_deinit(&look.missing);
}

static void on_fetched(void *plan)
{
    struct plan *p = plan;
    p->is_fetching = false;
    if (p->e != NULL) look_at(p);
    if (!p->is_fetching && p->awaited) host_wake(p->r);
}

/* ---- what replicas say ---- */

static struct plan *plan_at(struct link *k) { return k != NULL ? CONTAINER_OF(k, struct plan, link) : NULL; }

static struct plan *first_plan(const struct replica *r)
{
    return r->queues != NULL ? plan_at(list_first(&r->queues->prefetches)) : NULL;
}

/* `later` is the plan that it comes before; NULL: it is the last. */
static struct plan *plan_new(struct replica *r, const struct entry *e, struct plan *later)
{
    struct plan *p = mem_alloc(sizeof *p);
    *p = (struct plan){.r = r, .index = e->index, .term = e->term};
    r->host->plans++;
    if (later != NULL) link_insert_after(later->link.prev, &p->link);
    else list_push_back(&queues(r)->prefetches, &p->link);
    return p;
}

static void plan_old_rows(struct plan *p)
{
    struct replica *r = p->r;
    if (r->counters.retention_ms == 0 || replica_leads(r)) return;
    struct old_rows old = old_rows_of(p->e);
    if (old.index == 0 || old.index < r->applied || p->index - old.index > OLD_ROWS_LAG_MAX) return;
    if (MUTATION("old_rows_cached_early")) old.index = r->applied;
    if (old.index == r->applied) {
        old_rows_cache(r, old);
    } else {
        p->carrier = entry_ref(p->e);
        p->old = old;
    }
}

static void plan_entry(struct replica *r, struct entry *e, struct plan *later)
{
    struct host *h = r->host;
    struct op op;
    if (e->kind != ENTRY_OPS || r->stopped || h->failed || h->closing) return;
    bool looks_later = entry_is_bulk_step(e, &op) && op.opcode == TXN_OP_RESOLVE;
    if (h->plans >= PLANS_MAX || h->planned_bytes > PLANNED_BYTES_MAX ||
        (!looks_later && e->index != r->applied + 1 && rows_fetches_are_ahead(h->rows))) {
        h->stats.prefetches_skipped++;
        return;
    }
    struct plan *p = plan_new(r, e, later);
    p->e = entry_ref(e);
    h->planned_bytes += e->size;
    plan_old_rows(p);
    if (looks_later || (e->size >= LONG_LOOK_BYTES && host_turn_is_over(h))) return;
    look_at(p);
    if (p->rows == NULL && p->carrier == NULL) forget(p); /* all was in memory, as it mostly is */
}

void prefetch_entry(struct replica *r, struct entry *e)
{
    for (struct plan *replaced;
         (replaced = plan_at(list_last(&queues(r)->prefetches))) != NULL && replaced->index >= e->index;)
        forget(replaced);
    plan_entry(r, e, NULL);
}

void prefetch_committed(struct replica *r, struct entry *e)
{
    struct plan *later = first_plan(r);
    queues(r)->prefetched_to = e->index;
    while (later != NULL && later->index < e->index) later = plan_at(list_next(&queues(r)->prefetches, &later->link));
    if (later == NULL || later->index != e->index) plan_entry(r, e, later);
}

/* Of the next entry to be applied. */
static struct plan *plan_of(struct replica *r, const struct entry *e)
{
    struct plan *p = first_plan(r);
    while (p != NULL && (p->index < e->index || (p->index == e->index && p->term != e->term))) {
        forget(p);
        p = first_plan(r);
    }
    return p != NULL && p->index == e->index ? p : NULL;
}

bool prefetch_ready(struct replica *r, const struct entry *e)
{
    struct plan *p = plan_of(r, e);
    if (p != NULL && p->e != NULL && p->looks == 0) look_at(p);
    if (p == NULL || !p->is_fetching) return true;
    r->host->stats.apply_waits++;
    p->awaited = true;
    return false;
}

void prefetch_missed(struct replica *r, const struct entry *e, const struct row_names *names)
{
    struct plan *p = plan_of(r, e);
    if (p == NULL) p = plan_new(r, e, first_plan(r));
    p->awaited = true;
    fetch(p, LANE_APPLY, names);
}

struct fetch_set *prefetch_rows_of(struct replica *r, const struct entry *e)
{
    const struct plan *p = plan_of(r, e);
    return p != NULL ? p->rows : NULL;
}

bool prefetch_allows_scan(struct replica *r, const struct entry *e)
{
    const struct plan *p = plan_of(r, e);
    return p != NULL && p->search.stage == COLD_SCANNABLE;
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

void prefetch_applied(struct replica *r)
{
    for (struct plan *p; (p = first_plan(r)) != NULL && p->index <= r->applied;) forget(p);
    for (struct plan *p = first_plan(r); p != NULL && p->index <= r->applied + OLD_ROWS_LAG_MAX;
         p = plan_at(list_next(&r->queues->prefetches, &p->link))) {
        if (p->old.index != r->applied) continue;
        if (raft_term_at(r->raft, p->index) == p->term) old_rows_cache(r, p->old); /* or the log has changed */
        drop_old_rows(p);
    }
}

void prefetch_forget_all(struct replica *r)
{
    for (struct plan *p; (p = first_plan(r)) != NULL;) forget(p);
}
