/* read_fetch.c - a read that has missed rows waits until they are fetched, and runs again.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The read has been confirmed, so rows that are applied while it waits may answer it, too.
 *
 * A read that misses one range goes to a worker instead, as only the op knows how much of the range it needs. */
#include "replica/fetch/read_fetch.h"

#include "base/mem.h"
#include "model/kv/kv_build.h"
#include "model/txn/txn_op.h"
#include "replica/fetch/survey.h"
#include "replica/host/host_internal.h"

struct read_fetch {
    struct link link; /* in host.read_fetches while the read waits */
    struct replica *replica;
    struct replica_request *request;
    hlc_t ts;
    struct fetch_set *rows;
};

void read_fetch_free(struct read_fetch *fetch)
{
    if (fetch == NULL) return;
    ASSERT(!link_linked(&fetch->link));
    fetch_set_free(fetch->rows);
    mem_free(fetch);
}

static void end_wait(struct read_fetch *fetch, bool refuses)
{
    struct replica *r = fetch->replica;
    struct replica_request *q = fetch->request;
    link_remove(&fetch->link);
    r->jobs--;
    queues(r)->reads_out--;
    if (refuses || r->dropped || r->stopped || r->installing) {
        q->done(q, ST_NOT_LEADER, false, (struct bytes){0});
    } else {
        if (!list_empty(&queues(r)->reads)) host_wake(r);
        replica_resume_read(r, q, MAX(fetch->ts, r->applied_ts), &fetch);
    }
    read_fetch_free(fetch);
}

static void on_fetched(void *fetch) { end_wait(fetch, false); }

void read_fetch_refuse_all(struct host *h)
{
    for (struct link *k; (k = list_first(&h->read_fetches)) != NULL;)
        end_wait(CONTAINER_OF(k, struct read_fetch, link), true);
}

void read_fetch_wait(struct replica *r, struct replica_request *q, hlc_t ts, const struct row_names *names,
                     struct read_fetch **fetch)
{
    struct host *h = r->host;
    struct read_fetch *f = *fetch;
    *fetch = NULL;
    if (f == NULL) {
        f = mem_zalloc(sizeof *f);
        f->rows = fetch_set_new(h->rows, LANE_REQUESTS, on_fetched, f);
    }
    f->replica = r;
    f->request = q;
    f->ts = ts;
    list_push_back(&h->read_fetches, &f->link);
    fetch_set_add(f->rows, names);
    h->stats.reads_fetched += q->tries == 0;
    q->tries++;
    q->working = q->working || names->count > 1;
    r->jobs++;
    queues(r)->reads_out++;
}

bool read_fetch_copy_rows(struct read_fetch *fetch, struct buf *out)
{
    fetch_set_copy_rows(fetch->rows, out);
    return !fetch_set_overflowed(fetch->rows);
}

bool read_scans_one_range(const struct op *op) { return op->opcode == TXN_OP_SCAN && !survey_passes_ranges(op); }

bool read_fetch_missing(struct replica *r, struct replica_request *q, const struct op *op, const struct op_view *view,
                        struct read_fetch **fetch)
{
    struct host *h = r->host;
    struct row_names names = {0};
    if (*fetch != NULL && fetch_set_overflowed((*fetch)->rows)) q->tries = READ_ROUNDS_MAX;
    if (q->tries >= READ_ROUNDS_MAX && op->opcode == KV_LOCK_RENEW) {
        q->done(q, ST_BUSY, false,
                (struct bytes){0}); /* a worker can't tell who counts (hold.c): the router asks again */
        return true;
    }
    if (q->tries >= READ_ROUNDS_MAX || (h->stage.missing_hi.n != 0 && !survey_passes_ranges(op)))
        return disk_read_begin(r, q, view->ts, LANE_REQUESTS, fetch);
    survey_read(op, view, q->read_ts, r->last_ts, (struct survey_bounds){h->limits.turn_budget, q->tries}, &names);
    bool is_one_range = names.count == 1 && names.ranges == 1;
    if (!is_one_range) read_fetch_wait(r, q, view->ts, &names, fetch);
    row_names_deinit(&names);
    return !is_one_range || disk_read_begin(r, q, view->ts, LANE_REQUESTS, fetch);
}
