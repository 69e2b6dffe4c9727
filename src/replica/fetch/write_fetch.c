/* write_fetch.c - a leader fetches the rows of a large write before it proposes that write.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A write waits before anything has been decided about it: it has no timestamp, and none of its locks has been confirmed. It is then
 * submitted anew. So whatever happens to its partition meanwhile, it is treated as one that the network has delayed.
 *
 * A RESOLVE does not name its piece, but writes the next one. So those of one transaction keep their order, and each fetches the
 * piece that will be next after those before it. If that turns out wrong, apply fetches what it misses.
 *
 * The steps of large commits also take turns here. Each keeps a worker busy for milliseconds, and a read or a write may have to wait for
 * all entries that are in the log before it. So a partition has only two steps there, one being applied and one being replicated. Its
 * time stands still until the log is empty (replica_lead.c). So once a read has waited, it has only one step there for a while.
 *
 * RESOLVEs write faster than an engine compacts. If they went on until it refuses writes, all replicas of the store would stop. So
 * each waits here while compactions are behind, though not for ever: clients alone may keep them so. */
#include "replica/fetch/write_fetch.h"

#include "base/mem.h"
#include "model/txn/txn.h"
#include "replica/apply/ingest.h"
#include "replica/fetch/cold_rows.h"
#include "replica/fetch/survey.h"
#include "replica/host/host_internal.h"

#define WRITES_MAX         256u        /* of a store; further ones are proposed at once */
#define BYTES_MAX          (64u << 20) /* of their ops; likewise */
#define OP_BYTES_MIN       1024u       /* a shorter op names few rows, unless it is a RESOLVE */
#define STEPS_MAX          2u          /* of large commits, in the log of one partition */
#define SINGLE_STEPS_NS    (5 * NS_PER_S)
#define COMPACTION_WAIT_NS NS_PER_S /* of each RESOLVE, at most */

/*   FETCHING ──► FETCHED ──► SUBMITTED ──► freed when the write is answered */
enum write_state { WRITE_FETCHING, WRITE_FETCHED, WRITE_SUBMITTED };

struct write_fetch {
    struct link link; /* in host.write_fetch.all, oldest first */
    struct replica *replica;
    struct replica_request *request;
    void (*done)(struct replica_request *q, enum status st, bool maybe_executed,
                 struct bytes result); /* the request's own */
    size_t op_bytes;
    uint64_t resolves; /* the attempt of a RESOLVE; else 0 */
    bool is_step;      /* of a large commit */
    struct cold_search search;
    enum write_state state;
    uint64_t first_ns;   /* when it found nothing else in its way; 0: not yet */
    unsigned looks_left; /* 0: all of its rows have been named */
};

static struct write_fetch *write_at(struct link *k) { return CONTAINER_OF(k, struct write_fetch, link); }

static struct write_fetch *find(struct host *h, const struct replica_request *q)
{
    for (struct link *k = list_first(&h->write_fetch.all); k != NULL; k = list_next(&h->write_fetch.all, k))
        if (write_at(k)->request == q) return write_at(k);
    return NULL;
}

/* Earlier RESOLVEs of the same transaction and partition that have not come beyond a state. */
static uint32_t count_earlier(const struct write_fetch *w, enum write_state state)
{
    struct list *all = &w->replica->host->write_fetch.all;
    uint32_t count = 0;
    for (struct link *k = list_first(all); w->resolves != 0 && k != &w->link; k = list_next(all, k))
        count += write_at(k)->replica == w->replica && write_at(k)->resolves == w->resolves &&
                 write_at(k)->state <= state;
    return count;
}

static void end_write(struct write_fetch *w, enum status st, bool maybe_executed, struct bytes result)
{
    struct replica_request *q = w->request;
    link_remove(&w->link);
    w->replica->host->write_fetch.count--;
    w->replica->host->write_fetch.bytes -= w->op_bytes;
    w->replica->jobs--;
    q->done = w->done;
    fetch_set_free(w->search.rows);
    mem_free(w);
    q->done(q, st, maybe_executed, result);
}

static bool is_step_of(const struct write_fetch *w, const struct replica *r, enum write_state state)
{
    return w->is_step && w->replica == r && w->state == state;
}

/* The next step is looked at in a later task, as its replica is in the middle of an entry. */
static void on_answer(struct replica_request *q, enum status st, bool maybe_executed, struct bytes result)
{
    struct list *all = &q->replica->host->write_fetch.all;
    struct write_fetch *w = find(q->replica->host, q);
    ASSERT(w != NULL && w->state == WRITE_SUBMITTED);
    if (w->is_step && !list_empty(&queues(w->replica)->reads))
        w->replica->host->write_fetch.single_until_ns = host_now(w->replica->host) + SINGLE_STEPS_NS;
    struct link *k = w->is_step ? list_first(all) : NULL;
    while (k != NULL && !is_step_of(write_at(k), w->replica, WRITE_FETCHED)) k = list_next(all, k);
    if (k != NULL) {
        write_at(k)->state = WRITE_FETCHING;
        fetch_set_add(write_at(k)->search.rows, &(struct row_names){0});
    }
    end_write(w, st, maybe_executed, result);
}

static bool has_room_for_step(struct replica *r)
{
    struct list *all = &r->host->write_fetch.all;
    unsigned steps = 0;
    for (struct link *k = list_first(all); k != NULL; k = list_next(all, k))
        steps += is_step_of(write_at(k), r, WRITE_SUBMITTED);
    bool has_readers = !list_empty(&queues(r)->reads) || host_now(r->host) < r->host->write_fetch.single_until_ns;
    return steps < (has_readers ? 1 : STEPS_MAX);
}

static bool waits_for_compactions(struct write_fetch *w)
{
    struct host *h = w->replica->host;
    if (w->resolves == 0) return false;
    if (w->first_ns == 0) w->first_ns = host_now(h);
    return host_now(h) < w->first_ns + COMPACTION_WAIT_NS && ingest_must_wait(w->replica);
}

static bool may_submit(struct write_fetch *w)
{
    return w->state == WRITE_FETCHED && count_earlier(w, WRITE_FETCHED) == 0 &&
           (!w->is_step || has_room_for_step(w->replica)) && (w->replica->dropped || !waits_for_compactions(w));
}

static struct write_fetch *next_to_submit(struct host *h)
{
    for (struct link *k = list_first(&h->write_fetch.all); k != NULL; k = list_next(&h->write_fetch.all, k))
        if (may_submit(write_at(k))) return write_at(k);
    return NULL;
}

void write_fetch_submit_due(struct host *h)
{
    for (struct write_fetch *w; (w = next_to_submit(h)) != NULL;) {
        w->state = WRITE_SUBMITTED;
        w->request->working = false;
        w->request->done = on_answer;
        enum status st = w->replica->dropped ? ST_NOT_LEADER : replica_submit(w->replica, w->request);
        if (st != ST_OK) end_write(w, st, false, (struct bytes){0});
    }
}

static void look_again(struct write_fetch *w)
{
    struct row_names names = {0};
    struct op op;
    bool decoded = op_decode(w->request->op, &op);
    ASSERT(decoded);
    bool has_all = cold_rows_name(w->replica, &op, count_earlier(w, WRITE_SUBMITTED), &w->search, &names);
    w->looks_left = has_all ? 0 : w->looks_left - 1;
    fetch_set_add(w->search.rows, &names);
    row_names_deinit(&names);
}

static void on_fetched(void *ctx)
{
    struct write_fetch *w = ctx;
    struct host *h = w->replica->host;
    ASSERT(w->state == WRITE_FETCHING);
    if (w->looks_left != 0 && !w->replica->dropped) {
        look_again(w);
        return;
    }
    if (w->is_step && !w->replica->dropped && !w->replica->installing) replica_run_reads(w->replica);
    w->state = WRITE_FETCHED;
    write_fetch_submit_due(h);
}

static bool has_room(const struct host *h, size_t op_bytes)
{
    return h->write_fetch.count < WRITES_MAX && h->write_fetch.bytes + op_bytes <= BYTES_MAX;
}

bool write_fetch_holds_back(struct replica *r, struct replica_request *q)
{
    struct host *h = r->host;
    struct row_names names = {0};
    struct op op;
    bool is_resolve = q->op.n >= 3 && get_u16(q->op.p + 1) == TXN_OP_RESOLVE; /* model/op.h has the format */
    if (q->kind != REPLICA_WRITE || (q->op.n < OP_BYTES_MIN && !is_resolve) || q->own || q->done == on_answer)
        return false;
    /* Background work is paced by how long it takes, and has a wrapper of its own for `done`. */
    if (!has_room(h, q->op.n) || !op_decode(q->op, &op) || op.flags & OP_BACKGROUND) return false;
    uint64_t attempt = txn_bulk_attempt(&op);
    struct cold_search search = {0};
    bool has_all = !is_resolve && cold_rows_name(r, &op, 0, &search, &names);
    if (attempt == 0 && names.count == 0) return false;

    struct write_fetch *w = mem_alloc(sizeof *w);
    *w = (struct write_fetch){.replica = r,
                              .request = q,
                              .done = q->done,
                              .op_bytes = q->op.n,
                              .resolves = is_resolve ? attempt : 0,
                              .is_step = attempt != 0,
                              .search = search,
                              .looks_left = has_all ? 0 : COLD_ROWS_LOOKS_MAX};
    w->search.rows = fetch_set_new(h->rows, w->is_step ? LANE_BULK : LANE_REQUESTS, on_fetched, w);
    fetch_set_add(w->search.rows, &names);
    row_names_deinit(&names);
    list_push_back(&h->write_fetch.all, &w->link);
    h->write_fetch.count++;
    h->write_fetch.bytes += w->op_bytes;
    r->jobs++;
    q->replica = r;
    q->working = true;
    return true;
}

void write_fetch_refuse_all(struct host *h)
{
    for (struct link *k = list_first(&h->write_fetch.all); k != NULL;) {
        bool waits = write_at(k)->state != WRITE_SUBMITTED;
        if (waits) end_write(write_at(k), ST_NOT_LEADER, false, (struct bytes){0});
        k = waits ? list_first(&h->write_fetch.all) : list_next(&h->write_fetch.all, k);
    }
}

/* ---- ops that the leader evaluates ---- */

static void ignore_fetch(void *ctx) {}

/* Such an op is evaluated again in each turn, and then waits for the first row that it still misses. So the others only have to be
 * under way, and are asked for once. */
void write_fetch_for_evaluation(struct replica *r, struct replica_request *q, const struct op *op,
                                const struct op_view *view)
{
    struct host *h = r->host;
    struct row_names names = {0};
    host_fetch(r, buf_view(&h->stage.missing), buf_view(&h->stage.missing_hi));
    if (q->working) return;
    survey_hints(op, view, &names);
    q->working = names.count > 1 && rows_fetch_all(h->rows, &names, ignore_fetch, NULL) == ST_OK;
    row_names_deinit(&names);
}

const char *write_fetches_check(const struct host *h)
{
    const struct write_fetches *f = &h->write_fetch;
    size_t count = 0, bytes = 0;
    for (struct link *k = list_first(&f->all); k != NULL; k = list_next(&f->all, k), count++) {
        if (write_at(k)->replica->jobs == 0) return "write fetches: one does not hold its replica";
        bytes += write_at(k)->op_bytes;
    }
    return count != f->count || bytes != f->bytes ? "write fetches: they are miscounted" : NULL;
}
