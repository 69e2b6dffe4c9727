/* disk_read.c - reads that a worker answers, from a snapshot of the engine; and the next part of a range before it is asked for.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A read that needs more than is in memory, or than a turn has time for, goes to a worker. Ranges come part by part, and each part says
 * where the next begins (model/kv_build.h, RANGE). Once a client has come for a next part he is likely to come again: that part is read
 * while the last one is on its way to him.
 *
 *   expected ──► (asked for) the part after it is expected, and read ──► (asked for) answered with what was read, or when it is
 *
 * What was read before it was asked for is the answer only if it would be the same now: no entry was applied since, nothing expires by
 * itself, and the replica serves the same points. Else it is read again.
 *
 * The worker waits for ranges, but not for keys: if it misses one, it names all that the read needs, and those are fetched together
 * (replica/fetch/read_fetch.h). It waits for them, too, in a read's last round, and where no client waits.
 *
 * A short request can ask for a result of any size, so a large result grows only within the node's quota (host_options.results). A read
 * that finds it taken by others ends ST_BUSY, and the gate asks again. */
#include "base/large.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "model/txn/txn_op.h"
#include "model/txn/txn_tuples.h"
#include "model/view/history_view.h"
#include "replica/fetch/read_fetch.h"
#include "replica/fetch/survey.h"
#include "replica/host/host_internal.h"
#include "replica/serve/disk_view.h"

#define KEPT_NS (200 * NS_PER_MS) /* who has not come for a part by then goes no further */

struct disk_read {
    struct env_job job;
    struct replica *replica;
    struct replica_request *request; /* NULL: nobody has asked for it yet */
    struct disk_view disk;
    struct op_view view;
    struct op_counters counters;
    struct point lo, hi; /* the view's */
    uint64_t applied;    /* the rows are as of this entry */
    hlc_t read_ts;       /* 0: now */
    hlc_t newest;        /* of what is applied */
    bool done;
    bool is_indivisible; /* its result is one value, or one page of a transaction */
    bool goes_on;        /* it is not the first part of its range */
    enum status status;
    struct buf op, result;
    struct {
        hlc_t after;
        struct buf fronts; /* each lp */
    } deleted;             /* for view.deleted_after */
    struct read_fetch *fetch;
    struct row_names missed; /* with ST_NOT_READY */
    struct quota *quota;
    size_t held;      /* of the quota */
    enum status room; /* not ST_OK: what the quota refused with */
};

enum status replica_run_read(const struct op *op, struct op_view *view, hlc_t read_ts, hlc_t newest, struct buf *result)
{
    if (read_ts == 0) return op_run(op, view, result);
    struct history_reader then;
    history_reader_init(&then, view, read_ts, newest);
    enum status st = op_run(op, &then.view, result);
    history_reader_deinit(&then);
    return st;
}

static void free_read(struct disk_read *d)
{
    buf_deinit(&d->op);
    buf_deinit(&d->result);
    buf_deinit(&d->deleted.fronts);
    quota_release(d->quota, &d->held);
    disk_view_deinit(&d->disk);
    read_fetch_free(d->fetch);
    row_names_deinit(&d->missed);
    mem_free(d);
}

/* In whole steps, rounded down: a small result touches nothing that threads share.
 *
 * The quota shrinks near the memory limit, and a client can't ask for less than one value, or one page of a transaction. So those count
 * as most of the quota at worst: they wait for each other, but are never too large. */
static enum status make_room(void *ctx, uint64_t bytes)
{
    struct disk_read *d = ctx;
    size_t size = MAX(bytes, d->result.n);
    if (d->quota != NULL && d->is_indivisible) size = MIN(size, d->quota->limit / 4 * 3);
    if (d->room == ST_OK) d->room = quota_grow(d->quota, &d->held, size - size % LARGE_MIN);
    return d->room;
}

static void on_worker(struct env_job *job)
{
    struct disk_read *d = CONTAINER_OF(job, struct disk_read, job);
    struct op op;
    bool ok = op_decode(buf_view(&d->op), &op);
    ASSERT(ok);
    d->is_indivisible = txn_is_op(op.opcode) || op.opcode == KV_GET || op.opcode == KV_HGET || op.opcode == KV_GETRANGE;
    d->status = replica_run_read(&op, &d->view, d->read_ts, d->newest, &d->result);
    if (d->status == ST_NOT_READY) {
        d->disk.misses = DISK_MISSES_ALL_HEADS;
        survey_read(&op, &d->view, d->read_ts, d->newest, (struct survey_bounds){0}, &d->missed);
    }
    disk_view_deinit(&d->disk);
    if (d->status == ST_OK) make_room(d, 0); /* for what the op did not announce */
    if (d->room == ST_OK) return;
    buf_deinit(&d->result);
    d->status = d->room == ST_BUSY ? ST_BUSY : ST_OK;
    if (d->status == ST_OK)
        result_error(&d->result, "ERR the reply would be larger than client-memory: ask for less at a time");
}

static void on_done(struct env_job *job);

static bool is_part_of_long_scan(struct bytes encoded)
{
    struct op op;
    struct txn_header header;
    if (!op_decode(encoded, &op)) return false;
    struct reader body = reader_of(op.body);
    return op.opcode == TXN_OP_EXPORT ||
           (op.opcode == TXN_OP_SCAN && txn_header_get(&body, &header) && header.flags & TXN_FLAG_BULK);
}

/* 0 if the op is no SCAN, or reads the present. */
static hlc_t time_of_scan(struct bytes encoded)
{
    struct op op;
    struct txn_header header;
    if (!op_decode(encoded, &op) || op.opcode != TXN_OP_SCAN) return 0;
    struct reader body = reader_of(op.body);
    if (!txn_header_get(&body, &header)) return 0;
    txn_read_options_get(op.opcode, header.flags, &body);
    return reader_varint(&body);
}

static void keep_front(void *fronts, struct bytes front) { buf_put_lp(fronts, front); }

static bool name_deleted_rows(void *read, hlc_t ts, void (*each)(void *ctx, struct bytes front), void *ctx)
{
    const struct disk_read *d = read;
    if (ts < d->deleted.after) return false;
    for (struct reader in = reader_of(buf_view(&d->deleted.fronts)); reader_left(&in) != 0;) each(ctx, reader_lp(&in));
    return true;
}

/* Without them, any deletion in the partition would make a scan of the past read its whole range through history. They are copied
 * in the same turn in which the snapshot is taken, so none of its deletions is missing. */
static void copy_recent_deletes(struct disk_read *d)
{
    hlc_t ts = time_of_scan(buf_view(&d->op));
    if (ts == 0 || ts >= d->counters.last_delete ||
        !recent_deletes_after(&d->replica->host->deletes, ts, keep_front, &d->deleted.fronts))
        return;
    if (MUTATION("worker_overlooks_deletes")) buf_clear(&d->deleted.fronts);
    d->deleted.after = ts;
    d->view.deleted_after = name_deleted_rows;
    d->view.deleted_after_ctx = d;
}

/* NULL: the engine takes no rows now. */
static struct disk_read *read_new(struct replica *r, struct bytes op, hlc_t read_ts, hlc_t ts, hlc_t intents_up_to)
{
    struct host *h = r->host;
    struct error err = {0};
    if (rows_flush(h->rows, &err) != ST_OK) return NULL;
    struct disk_read *d = mem_zalloc(sizeof *d);
    d->replica = r;
    /* The rows of a later bulk run belong to nothing that this read can name, or have versions that it passes over. */
    d->disk = (struct disk_view){
        .engine = h->engine, .snapshot = engine_snapshot_take_loose(h->engine), .once = op_is_background(op)};
    d->counters = replica_served_counters(r);
    d->lo = r->lo;
    d->hi = *replica_serves_to(r);
    d->applied = r->applied;
    d->read_ts = read_ts;
    d->newest = r->last_ts;
    d->quota = h->options.results;
    d->status = ST_STOPPED; /* unless it runs */
    d->view = (struct op_view){.ctx = &d->disk,
                               .table = r->table,
                               .by = r->by,
                               .lo = &d->lo,
                               .hi = &d->hi,
                               .ts = ts,
                               .counters = &d->counters,
                               .get = disk_view_get,
                               .get_front = disk_view_get,
                               .scan = disk_view_scan,
                               .answers = make_room,
                               .answers_ctx = d,
                               .intents_up_to = intents_up_to};
    buf_put_bytes(&d->op, op);
    d->job.run = on_worker;
    d->job.done = on_done;
    return d;
}

static void submit(struct disk_read *d, enum read_lane lane)
{
    struct host *h = d->replica->host;
    d->replica->jobs++;
    read_pool_submit(h->options.readers, is_part_of_long_scan(buf_view(&d->op)) ? LANE_SCANS : lane, h->loop, &d->job);
}

/* ---- what will be asked for next ---- */

static void forget(struct next_part *p)
{
    if (p->read != NULL && p->read->done) free_read(p->read); /* else when it comes back */
    buf_deinit(&p->op);
    *p = (struct next_part){0};
}

void disk_read_forget(struct replica *r)
{
    for (size_t i = 0; i < NEXT_PARTS_MAX; i++)
        if (r->host->next_parts[i].replica == r) forget(&r->host->next_parts[i]);
}

static bool is_wanted(const struct next_part *p, uint64_t now)
{
    return p->read != NULL && (!p->read->done || now < p->since_ns + KEPT_NS);
}

void disk_read_tick(struct host *h, uint64_t now)
{
    for (size_t i = 0; i < NEXT_PARTS_MAX; i++)
        if (h->next_parts[i].read != NULL && !is_wanted(&h->next_parts[i], now)) forget(&h->next_parts[i]);
}

/* A place for another; NULL: all are in use. */
static struct next_part *find_room(struct host *h, uint64_t now)
{
    struct next_part *oldest = NULL;
    for (size_t i = 0; i < NEXT_PARTS_MAX; i++) {
        struct next_part *p = &h->next_parts[i];
        if (p->replica == NULL) return p;
        if (!is_wanted(p, now) && (oldest == NULL || p->since_ns < oldest->since_ns)) oldest = p;
    }
    if (oldest != NULL) forget(oldest);
    return oldest;
}

static struct next_part *find(struct replica *r, struct bytes op)
{
    for (size_t i = 0; i < NEXT_PARTS_MAX; i++) {
        struct next_part *p = &r->host->next_parts[i];
        if (p->replica == r && bytes_equal(buf_view(&p->op), op)) return p;
    }
    return NULL;
}

/* Would the read find the same now? */
static bool still_holds(const struct disk_read *d)
{
    const struct replica *r = d->replica;
    if (d->done && d->status != ST_OK) return false;
    if (MUTATION("range_read_too_early")) return true;
    return d->applied == r->applied && r->counters.expires == 0 && point_equal(&d->lo, &r->lo) &&
           point_equal(&d->hi, replica_serves_to(r));
}

/* Who has that point of the table, if he is here and is asked as r is; NULL: nobody. */
static struct replica *find_owner(struct replica *r, const struct point *at)
{
    if (point_in(at, &r->lo, replica_serves_to(r))) return r;
    struct replica *q = replica_heir(r, at);
    return q != NULL && !q->stopped && !q->installing && replica_leads(q) == replica_leads(r) ? q : NULL;
}

static void expect_next(const struct disk_read *d)
{
    struct replica *r = d->replica;
    struct host *h = r->host;
    struct op op;
    struct point at;
    struct buf next = {0};
    if (h->closing || h->failed || r->stopped || r->dropped || r->installing || d->read_ts != 0) return;
    if (!op_decode(buf_view(&d->op), &op) || !kv_range_next(&op, &d->view, buf_view(&d->result), &next, &at)) return;
    uint64_t now = host_now(h);
    struct replica *owner = find_owner(r, &at);
    struct next_part *p = owner != NULL ? find(owner, buf_view(&next)) : NULL;
    if (p == NULL && owner != NULL) p = find_room(h, now);
    if (p == NULL || p->read != NULL) { /* two who read the same share it */
        buf_deinit(&next);
        return;
    }
    buf_deinit(&p->op);
    *p = (struct next_part){.replica = owner, .op = next, .since_ns = now};
    /* Where entries are applied all the time it would be in vain. */
    if (d->goes_on && still_holds(d)) p->read = read_new(owner, buf_view(&next), 0, d->view.ts, 0);
    if (p->read == NULL) return;
    p->read->goes_on = true;
    submit(p->read, LANE_LARGE);
}

/* ---- answers ---- */

/* The request is answered when the read is done. */
static void wait_for(struct disk_read *d, struct replica_request *q)
{
    ASSERT(!d->done && d->request == NULL);
    d->request = q;
    q->working = true;
    queues(d->replica)->reads_out++;
}

static void answer(struct disk_read *d, struct replica_request *q)
{
    enum status st = d->status == ST_STALE ? ST_MOVED : d->status;
    if (st == ST_OK) expect_next(d); /* it is read while this part is on its way */
    q->seen_hi = d->hi;
    q->result_whole = &d->result;
    /* The snapshot was taken after the read was confirmed, or shows the same, so it may be answered whatever happened since. */
    q->done(q, st, false, st == ST_OK ? buf_view(&d->result) : (struct bytes){0});
}

static void fetch_missed(struct disk_read *d, struct replica_request *q)
{
    struct replica *r = d->replica;
    if (r->dropped || r->host->closing) {
        q->done(q, ST_NOT_LEADER, false, (struct bytes){0});
        return;
    }
    if (d->missed.count == d->missed.ranges) q->tries = READ_ROUNDS_MAX; /* fetching keys would not help */
    read_fetch_wait(r, q, d->view.ts, &d->missed, &d->fetch);
}

static void on_done(struct env_job *job)
{
    struct disk_read *d = CONTAINER_OF(job, struct disk_read, job);
    struct replica *r = d->replica;
    struct host *h = r->host;
    d->done = true;
    r->jobs--;
    queues(r)->reads_out -= d->request != NULL;
    engine_snapshot_release(h->engine, d->disk.snapshot);
    d->disk.snapshot = NULL;
    if (!h->closing) rows_worker_has_read(h->rows);
    if (r->stopped && d->status == ST_OK) d->status = ST_STOPPED; /* its rows may be wrong */
    if (d->status == ST_CORRUPT && !r->dropped && !h->closing)
        replica_fence(r, "a row that was read can't be: %s", d->disk.err.text);
    for (size_t i = 0; i < NEXT_PARTS_MAX && d->request == NULL; i++) {
        if (h->next_parts[i].read != d) continue;
        h->next_parts[i].since_ns = host_now(h);
        return; /* it waits for who will ask */
    }
    if (d->request != NULL) (d->status == ST_NOT_READY ? fetch_missed : answer)(d, d->request);
    free_read(d);
}

/* True: what was, or is being, read is the answer. */
static bool take_next(struct next_part *p, struct replica_request *q)
{
    struct disk_read *d = p->read;
    bool good = d != NULL && still_holds(d);
    if (good) p->read = NULL;
    forget(p);
    if (!good) return false;
    q->replica->host->stats.reads_ahead++;
    if (d->done) {
        answer(d, q);
        free_read(d);
    } else {
        wait_for(d, q);
    }
    return true;
}

static enum disk_misses misses_of(const struct replica_request *q)
{
    uint16_t opcode = get_u16(q->op.p + 1);
    if (q->tries >= READ_ROUNDS_MAX || q->own || op_is_background(q->op) || is_part_of_long_scan(q->op))
        return DISK_MISSES_NOTHING;
    return opcode == TXN_OP_READ || opcode == TXN_OP_LOCK ? DISK_MISSES_HEADS_AND_SCANS : DISK_MISSES_HEADS;
}

bool disk_read_begin(struct replica *r, struct replica_request *q, hlc_t ts, enum read_lane lane,
                     struct read_fetch **fetch)
{
    if (ahead_pause(r)) return false;
    struct next_part *p = q->read_ts == 0 ? find(r, q->op) : NULL;
    bool goes_on = p != NULL;
    if (goes_on && take_next(p, q)) return true;
    struct disk_read *d = read_new(r, q->op, q->read_ts, ts, q->first_ts);
    if (d == NULL) return false;
    copy_recent_deletes(d);
    d->fetch = *fetch;
    *fetch = NULL;
    /* The row cache has just been flushed, so its rows are those of the snapshot. */
    if (d->fetch != NULL && !read_fetch_copy_rows(d->fetch, &d->disk.copies)) q->tries = READ_ROUNDS_MAX;
    d->disk.misses = misses_of(q);
    wait_for(d, q);
    d->goes_on = goes_on;
    r->host->stats.reads_fetched += q->tries == 0;
    submit(d, lane);
    return true;
}
