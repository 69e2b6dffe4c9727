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
#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog.h"
#include "model/op_overlay.h"
#include "model/result.h"
#include "replica/host_internal.h"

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

static bool active(const struct replica *r) { return r->ahead != NULL && r->ahead->index > r->applied; }
uint64_t ahead_index(const struct replica *r) { return active(r) ? r->ahead->index : r->applied; }
hlc_t ahead_ts(const struct replica *r) { return active(r) ? MAX(r->ahead->ts, r->applied_ts) : r->applied_ts; }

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
    if (!active(r)) return false;
    r->ahead->pause = true;
    return true;
}

void ahead_view(struct replica *r, struct op_view *view)
{
    struct ahead *a = r->ahead;
    if (!active(r)) return;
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
static bool run_entry(struct replica *r, const struct entry *e, struct buf *results, uint32_t **out_ends, hlc_t *out_ts)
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
        if (op_run(op, &view, results) != ST_OK || results->p[at] == 'V') break;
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
    bool done = run_entry(r, e, &results, &ends, &ts);
    if (done) {
        a->ts = ts;
        a->bytes += e->size;
        replica_answer_ahead(r, e, ts, &results, ends);
        mem_free(ends);
    }
    buf_deinit(&results);
    return done;
}

/* Are the rows, and who has them, as plain as an overlay needs them? */
static bool possible(const struct replica *r, const struct raft_view *view)
{
    return view->role == RAFT_LEADER && view->config->acks == RAFT_ACKS_LEADER && !view->transferring && !r->stopped &&
           r->applied_term == view->term && r->mark.slot == 0 && r->barrier == NULL && r->into == 0 && !r->closing &&
           r->counters.handover.state == HANDOVER_NONE && r->long_run == NULL && !r->installing;
}

void ahead_run(struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if (!possible(r, &view)) {
        if (r->ahead != NULL && !active(r)) ahead_end(r);
        if (r->ahead != NULL && view.role != RAFT_LEADER) ahead_end(r);
        return;
    }
    if (r->ahead == NULL) r->ahead = mem_zalloc(sizeof *r->ahead);
    struct ahead *a = r->ahead;
    if (a->term != view.term || !active(r)) {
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
        r->promised = a->index;
        r->promised_ts = a->ts;
        r->promised_term = view.term;
        r->promised_at_most = false;
    }
}

/* ---- what is lost ---- */

hlc_t ahead_end_of(const struct replica *r, uint64_t index)
{
    const struct entry *e = r->applied != index ? raft_entry_peek(r->raft, index) : NULL;
    if (e == NULL)
        return r->applied_ts; /* or some entries before it: few are in a log, and neither in the rows nor in memory */
    if (e->kind != ENTRY_OPS) return e->ts;
    struct reader in = reader_of(entry_data(e));
    hlc_t ts = e->ts;
    struct op op;
    for (uint64_t n = reader_varint(&in); n > 0 && op_decode(reader_lp(&in), &op); n--) ts += op_timestamps(&op);
    return MAX(ts - 1, e->ts);
}

/* A leader's first entry names it; once that is applied the applied row says so. So this is known however often the node was started anew,
 * and whoever it has voted for since. */
void ahead_loaded(struct replica *r, const struct entry *e)
{
    struct bytes data = entry_data(e);
    if (e->kind == ENTRY_NOOP && data.n == 8 && get_u64(data.p) == r->replica_id)
        r->led_last = MAX(r->led_last, e->term);
}

bool ahead_keeps_led(const struct replica *r)
{
    struct raft_view view;
    if (r->raft == NULL || r->led_last == 0) return false;
    raft_view(r->raft, &view);
    return view.config->acks == RAFT_ACKS_LEADER;
}

void ahead_opened(struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    r->log_end = view.last_index;
    r->log_end_term = raft_term_at(r->raft, view.last_index);
    r->promised_at_most = true;
    if (r->led_last != r->log_end_term) return;
    r->promised = r->log_end; /* at most that much was */
    r->promised_ts = ahead_end_of(r, r->log_end);
    r->promised_term = r->log_end_term;
}

/* until: the last timestamp of what was lost; 0: not known. */
static void tell_lost(struct replica *r, uint64_t term, uint64_t from, uint64_t to, bool exact, hlc_t until)
{
    struct catalog_loss l = {.partition_id = r->partition_id,
                             .term = term,
                             .from = from,
                             .to = to,
                             .at_ms = env_wall_ms(r->host->env),
                             .exact = exact,
                             .after = ahead_end_of(r, from - 1),
                             .until = until};
    if (to < from || MUTATION("loss_not_told")) return;
    if (l.after >= l.until) l.after = l.until = 0; /* the rows are newer already, by a snapshot: others may know */
    if (MUTATION("loss_of_another_time")) l.after = l.until;
    diag(DIAG_ERROR,
         "replica.lost partition=%llu replica=%llu term=%llu from=%llu to=%llu exact=%d after=%llu until=%llu",
         (unsigned long long)r->partition_id, (unsigned long long)r->replica_id, (unsigned long long)l.term,
         (unsigned long long)from, (unsigned long long)to, exact, (unsigned long long)l.after,
         (unsigned long long)l.until);
    r->host->stats.lost_entries += to - from + 1;
    if (r->host->options.lost != NULL) r->host->options.lost(r->host->options.ctx, &l);
}

void ahead_replaced(struct replica *r, uint64_t from)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if (r->log_end < from || view.config->acks != RAFT_ACKS_LEADER) return;
    bool promised = r->promised_term == r->log_end_term; /* else another led, and this is what he may have promised */
    tell_lost(r, r->log_end_term, from, promised ? r->promised : r->log_end, promised && !r->promised_at_most,
              promised ? r->promised_ts : 0);
    r->promised = MIN(r->promised, from - 1);
}

void ahead_discarded(struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if (view.config->acks != RAFT_ACKS_LEADER) return;
    /* Also if entries of a later term follow them: it may have been elected again, and have committed nothing. */
    tell_lost(r, r->promised_term, view.commit + 1, r->promised, false, r->promised_ts);
    r->promised = MIN(r->promised, view.commit);
}
