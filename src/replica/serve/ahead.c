/* ahead.c - the leader of an asynchronous table answers from its own disk, before a majority has the write.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rows hold what is committed and nothing else. So an entry that is on the leader's disk, and nowhere else for certain, is run on an overlay
 * over the rows: its clients are answered with what it came to, and reads look through the overlay. Committed, the entry is applied to the rows
 * as any other, with the same results, since it is the same op on the same state. When the rows have caught up the overlay is dropped; after a
 * failover, too, and then what it held and nobody else has is lost. No rows need mending.
 *
 * What can't be run ahead (rows that are not in memory, a repeated request, an entry that is no op, a split under way) waits until it is
 * committed, and all behind it with it. */
#include "base/mem.h"
#include "base/mutation.h"
#include "model/result.h"
#include "model/view/op_overlay.h"
#include "replica/host/host_internal.h"

/* Of the overlay; then the rows have to catch up first. */
#define ROWS_MAX  8192u
#define BYTES_MAX (8u << 20) /* of entries: what they write is as large as that, more or less */

struct ahead {
    struct op_overlay over;
    struct op_view base;
    uint64_t index; /* all up to here is in the rows, or in the overlay */
    uint64_t bytes; /* of the entries that were run on the overlay */
    uint64_t term;
    uint64_t stuck_at; /* an entry that can't be run ahead */
    hlc_t ts;          /* of the last op run */
    bool pause;        /* somebody needs rows without an overlay */
    struct windows
        windows; /* the outcomes as they will be at `index`: what the entries before do decides who is refused */
    bool windows_stale;
};

bool ahead_active(const struct replica *r) { return r->ahead != NULL && r->ahead->index > r->applied; }
uint64_t ahead_index(const struct replica *r) { return ahead_active(r) ? r->ahead->index : r->applied; }
hlc_t ahead_ts(const struct replica *r) { return ahead_active(r) ? MAX(r->ahead->ts, r->applied_ts) : r->applied_ts; }

void ahead_end(struct replica *r)
{
    if (r->ahead == NULL) return;
    op_overlay_deinit(&r->ahead->over);
    windows_deinit(&r->ahead->windows);
    mem_free(r->ahead);
    r->ahead = NULL;
}

bool ahead_pause(struct replica *r)
{
    if (!ahead_active(r)) return false;
    r->ahead->pause = true;
    return true;
}

void ahead_view(struct replica *r, struct op_view *view)
{
    struct ahead *a = r->ahead;
    if (!ahead_active(r)) return;
    a->base = *view;
    *view->counters = a->over.counters;
    view->ctx = &a->over;
    view->get = a->over.view.get;
    view->get_front = a->over.view.get_front;
    view->scan = a->over.view.scan;
}

static void begin(struct replica *r, uint64_t term)
{
    struct ahead *a = r->ahead;
    op_overlay_deinit(&a->over);
    if (a->term != term || a->index != r->applied || a->windows_stale) { /* else they are the same by now */
        windows_deinit(&a->windows);
        windows_copy(&a->windows, &r->windows);
        a->windows_stale = false;
    }
    a->index = r->applied;
    a->bytes = 0;
    a->term = term;
    a->ts = r->last_ts;
    stage_view(&r->host->stage, false, &a->base);
    a->base.table = r->table;
    a->base.by = r->by;
    a->base.lo = &r->lo;
    a->base.hi = &r->hi;
    a->base.counters = &r->counters;
    op_overlay_init(&a->over, &a->base);
}

/* The ops of one entry, on an overlay of its own: all of them or none. */
static bool run_entry(struct replica *r, const struct entry *e, struct write_results *room, struct buf *results,
                      uint32_t **out_ends, hlc_t *out_ts)
{
    struct ahead *a = r->ahead;
    struct op_overlay one;
    struct reader in = reader_of(entry_data(e));
    uint64_t count = reader_varint(&in), budget = r->host->limits.turn_budget, done = 0;
    hlc_t ts = e->ts;
    if (in.failed || count == 0 || count > reader_left(&in)) return false;
    struct op *ops = mem_alloc(count * sizeof *ops);
    *out_ends = mem_alloc(count * sizeof **out_ends);
    op_overlay_init(&one, &a->over.view);
    for (; done < count; done++) {
        struct op *op = &ops[done];
        struct bytes known;
        size_t at = results->n;
        if (!op_decode(reader_lp(&in), op) || in.failed || op_grows(op)) break;
        bool has_id = (op->flags & OP_HAS_ID) != 0;
        if (has_id && windows_find(&a->windows, op->session, op->sequence, op->since, &known) != WINDOW_NEW) break;
        struct op_view view = one.view;
        view.ts = ts;
        view.keep_history = one.counters.retention_ms != 0;
        view.budget = &budget;
        if (write_results_run(room, op, &view, results) != ST_OK || results->p[at] == 'V') break;
        if (has_id) windows_add(&a->windows, op->session, op->sequence, bytes_of(results->p + at, results->n - at));
        ts += op_timestamps(op);
        (*out_ends)[done] = (uint32_t)results->n;
    }
    bool all = done == count;
    if (all) {
        op_overlay_commit(&one);
        for (size_t i = 0; i < count; i++)
            if (ops[i].flags & OP_HAS_ID) windows_settle(&a->windows, ops[i].session, ops[i].resolved, e->ts);
        windows_evict(&a->windows, NULL, NULL);
        *out_ts = ts - 1;
    } else {
        a->windows_stale = true;
        mem_free(*out_ends);
        *out_ends = NULL;
    }
    op_overlay_deinit(&one);
    mem_free(ops);
    stage_clear(&r->host->stage);
    return all;
}

static bool step(struct replica *r, const struct entry *e)
{
    struct ahead *a = r->ahead;
    struct buf results = {0};
    uint32_t *ends;
    hlc_t ts;
    if (e->kind == ENTRY_NOOP || e->kind == ENTRY_CONF) return true; /* no rows */
    if (e->kind != ENTRY_OPS || e->size > r->host->limits.put_bytes_per_turn || a->over.writes.count >= ROWS_MAX ||
        a->bytes >= BYTES_MAX)
        return false;
    struct write_results room = replica_results_for(r, e);
    bool done = run_entry(r, e, &room, &results, &ends, &ts);
    if (done) {
        a->ts = ts;
        a->bytes += e->size;
        replica_answer_ahead(r, e, ts, &results, ends);
        mem_free(ends);
    }
    buf_deinit(&results);
    write_results_deinit(&room);
    return done;
}

/* Are the rows, and who has them, as plain as an overlay needs them? The configuration has to be committed: by it the next leader
 * knows that it may lack something. */
static bool possible(const struct replica *r, const struct raft_view *view)
{
    return view->role == RAFT_LEADER && view->config->acks == RAFT_ACKS_LEADER && view->config_committed &&
           !view->transferring && !r->stopped && r->applied_term == view->term && r->shape.mark.slot == 0 &&
           r->splitting.barrier == NULL && r->shape.into == 0 && !r->closing &&
           r->counters.handover.state == HANDOVER_NONE && r->apply.long_run == NULL && !r->installing;
}

void ahead_run(struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if (!possible(r, &view)) {
        if (r->ahead != NULL && !ahead_active(r)) ahead_end(r);
        if (r->ahead != NULL && view.role != RAFT_LEADER) ahead_end(r);
        return;
    }
    if (r->ahead == NULL) r->ahead = mem_zalloc(sizeof *r->ahead);
    struct ahead *a = r->ahead;
    if (a->term != view.term || !ahead_active(r)) {
        begin(r, view.term);
        if (a->pause) { /* this turn is theirs */
            a->pause = false;
            return;
        }
    }
    if (a->pause || a->stuck_at > r->applied) return;
    /* Without a lease others may lead by now: then nothing more is promised. */
    while (a->index < (MUTATION("promised_before_sync") ? view.last_index : view.durable) &&
           raft_lease_until(r->raft) > host_now(r->host)) {
        const struct entry *e = raft_entry_peek(r->raft, a->index + 1);
        if (e == NULL || !step(r, e)) {
            a->stuck_at = a->index + 1;
            return;
        }
        a->index++;
        r->loss.promised = a->index;
        r->loss.promised_ts = a->ts;
        r->loss.promised_term = view.term;
        r->promised_at_most = false;
    }
}
