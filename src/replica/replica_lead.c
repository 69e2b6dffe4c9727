/* replica_lead.c - takes a replica's requests, and runs those that read its applied rows: reads and evaluations.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "model/kv/move/kv_seal.h"
#include "model/op_table.h"
#include "model/read_lag.h"
#include "model/result.h"
#include "model/txn/txn_proof.h"
#include "model/txn/txn_written.h"
#include "replica/fetch/read_fetch.h"
#include "replica/fetch/write_fetch.h"
#include "replica/host/host_internal.h"
#include "replica/repair/loss.h"
#include "replica/replica_lead_internal.h"
#include "replica/serve/proofs.h"
#include "replica/serve/quiet_partitions.h"
#include "replica/serve/written_keys.h"
#include "replica/shared/permits.h"
#include "replica/txn/node_time.h"
#include "replica/txn/txn_leader.h"
#include "store/rows/read_ahead.h"
#include "table/global.h"

#define BLOCKED_NS      (250 * NS_PER_MS) /* a read waits this long for an intent; then the router asks again */
#define NEAR_BLOCKED_NS (120 * NS_PER_MS) /* the same at a follower, which the router has less patience with */

/* ---- taking requests ---- */

static void begin_request(struct replica *r, struct replica_request *q)
{
    q->replica = r;
    q->seen_before = replica_begins_before(r, &q->at);
    q->tries = 0;
    q->index = 0;
    q->working = false;
    q->evaluated = (struct buf){0};
    q->await = NULL;
    q->ticket = NULL;
    q->first_ts = q->blocked_ns = 0;
    q->first_ts_moved = false;
}

static enum status submit_near(struct replica *r, struct replica_request *q)
{
    if (loss_unknown_to_gate(r, &q->consistency)) return ST_BUSY;
    begin_request(r, q);
    enum status st = near_submit(r, q);
    if (st == ST_OK) load_count_request(r, q);
    return st;
}

/* A request is stamped no lower than what its session has seen, wherever that was. */
static void follow_session(struct replica *r, const struct consistency *c)
{
    clock_guard_needed(r->host->options.clock);
    if (!MUTATION("seen_time_ignored")) hlc_see(&r->host->clock, c->after);
}

enum status replica_submit(struct replica *r, struct replica_request *q)
{
    struct host *h = r->host;
    if (h->failed || r->stopped || r->dropped || h->closing) return ST_STOPPED;
    if (host_background_takes(q)) return host_background_submit(r, q);
    q->consistency.generation = replica_generation(r);
    if (q->consistency.generation == HOST_STRANDED && !q->own) return ST_NOT_LEADER;
    replica_asked(r, host_now(h));
    q->near = false;
    if (q->kind == REPLICA_READ && q->consistency.level.kind != LEVEL_STRONG && near_serves(r, &q->consistency))
        return submit_near(r, q);
    bool unsettled = r->splitting.barrier != NULL || r->splitting.born_ns != 0 || r->closing || r->shape.into != 0;
    if (unsettled && split_park(r, q)) return ST_OK;
    if (!replica_leads(r)) return ST_NOT_LEADER;
    struct raft_view view;
    raft_view(r->raft, &view);
    if (view.transferring && !txn_leader_renews_advisory(r, q)) return ST_NOT_LEADER;
    if (!point_in(&q->at, &r->lo, replica_serves_to(r))) return ST_MOVED;
    if (loss_unknown_to_gate(r, &q->consistency)) return ST_BUSY;
    if (q->op.n >= 3 && txn_leader_is_busy(r, get_u16(q->op.p + 1)) && !txn_leader_renews_advisory(r, q))
        return ST_BUSY;
    if (write_fetch_holds_back(r, q)) return ST_OK;
    enum status space = q->kind == REPLICA_WRITE ? space_admit(r, q) : ST_OK;
    if (space != ST_OK) return space;
    begin_request(r, q);
    if (q->elsewhere && !MUTATION("since_of_another_partition"))
        op_limit_since((uint8_t *)q->op.p, q->op.n, r->shape.split_ts);
    if (txn_leader_holds_back(r, q)) return ST_OK;
    enum status st = replica_enqueue(r, q);
    if (st != ST_OK) txn_leader_refused(q);
    return st;
}

enum status replica_enqueue(struct replica *r, struct replica_request *q)
{
    struct queues *qs = queues(r);
    struct host *h = r->host;
    struct raft_view view;
    switch (q->kind) {
    case REPLICA_WRITE:
        follow_session(r, &q->consistency);
        if (qs->pending_bytes + q->op.n > h->limits.pending_bytes_max) return ST_OVERLOADED;
        if (MUTATION("store_rests_for_copies") && h->stats.copying != 0) return ST_OVERLOADED;
        if (r->counters.keys == 0 && !q->own) replica_hold_from_birth(r);
        qs->pending_bytes += q->op.n;
        list_push_back(&qs->pending, &q->link);
        break;
    case REPLICA_READ:
        follow_session(r, &q->consistency);
        if (qs->reads_by_id.count + qs->reads_out >= h->limits.raft.reads_max) return ST_OVERLOADED;
        q->since_ns = host_now(h);
        q->index = ++h->read_id_last;
        map_set(&qs->reads_by_id, q->index, q);
        list_push_back(&qs->reads, &q->link);
        if (raft_read(r->raft, host_now(h), q->index) != ST_OK) {
            map_remove(&qs->reads_by_id, q->index);
            link_remove(&q->link);
            return ST_NOT_LEADER;
        }
        q->tries = 0;
        break;
    case REPLICA_AWAIT: return await_begin(r, q);
    case REPLICA_WAIT:
        raft_view(r->raft, &view);
        q->index = view.last_index;
        q->deadline_ns = host_now(h) + q->wait_ms * NS_PER_MS;
        list_push_back(&qs->waits, &q->link);
        relax_forbid(r);
        break;
    default: return ST_INVALID;
    }
    load_count_request(r, q);
    host_wake(r);
    return ST_OK;
}

/* ---- the applied rows, and their time ---- */

/* The counters of what is served: behind a barrier another partition's count. */
struct op_counters replica_served_counters(const struct replica *r)
{
    struct op_counters c = r->counters;
    const struct barrier *barrier = r->splitting.barrier;
    if (replica_serves_to(r) != &r->hi) c.keys -= (barrier != NULL ? barrier->keys : 0) + c.behind_keys;
    return c;
}

/* A closed partition, or one that is about to be, answers nothing, not even who asks for all keys. */
static bool serves(const struct replica *r) { return replica_serves_to(r) != &r->lo; }

static hlc_t deleted_at(void *deletes, struct bytes row) { return recent_deletes_bound(deletes, row); }

/* A view of the applied rows for a read or an evaluation. */
static void applied_view(struct replica *r, hlc_t ts, struct op_counters *counters, struct op_view *out)
{
    stage_view(&r->host->stage, false, out);
    *counters = replica_served_counters(r);
    out->table = r->table;
    out->by = r->by;
    out->lo = &r->lo;
    out->hi = replica_serves_to(r);
    out->ts = ts;
    out->counters = counters;
    out->deleted_at = deleted_at;
    out->deleted_after = ahead_active(r) ? NULL : recent_deletes_after;
    out->deleted_at_ctx = out->deleted_after_ctx = &r->host->deletes;
    ahead_view(r, out);
}

bool replica_may_meet_seal(struct replica *r, const struct op *op)
{
    struct op_view view;
    struct op_counters counters;
    bool sealed;
    if (queues(r)->batch_seals || queues(r)->seal_index > r->applied) return true;
    if (r->counters.sealed == 0) return false;
    applied_view(r, ahead_ts(r), &counters, &view);
    enum status st = kv_names_sealed(op, &view, &sealed);
    stage_clear(&r->host->stage);
    return st != ST_OK || sealed;
}

static bool in_flight(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    return (r->queues != NULL && r->queues->batch_count != 0) || view.last_index > r->applied;
}

/* Has this leader applied an entry of its own term, and with it all that former leaders answered? Before that, the lease
 * says only that nobody else answers now. */
static bool caught_up(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    return r->applied_term == view.term || MUTATION("lease_read_before_own_term");
}

/* The timestamp at which applied rows may be read now. Later entries are stamped above it. */
static hlc_t read_timestamp(struct replica *r)
{
    struct host *h = r->host;
    hlc_t floor = MAX(ahead_ts(r), r->read_ts); /* what is in flight was stamped above both */
    if (in_flight(r)) return floor;
    hlc_t now = MAX(hlc_from_us(clock_guard_wall_us(h->options.clock)), h->clock.last);
    hlc_t limit = raft_hlc_limit(r->raft, host_now(h));
    r->read_ts = MAX(MIN(now, limit), floor);
    hlc_see(&h->clock, r->read_ts);
    permit_raise_time(r);
    return r->read_ts;
}

/* The partition's time stands still while writes are in flight, and at the limit of the clock, which a pause of the process leaves
 * far behind. True: the op, which came waited_ns ago, must not be answered at `ts`. The wait ends, because every later entry and
 * limit follows the clock. That is the guarded clock, so a jump makes nothing wait, or expire. */
static bool waits_for_time(struct replica *r, const struct op *op, hlc_t ts, uint64_t waited_ns)
{
    struct host *h = r->host;
    struct op_view view;
    struct op_counters counters;
    if (!read_lag_may_matter(op, &r->counters) || MUTATION("lagging_read_served")) return false;
    uint64_t now_ms = clock_guard_wall_ms(h->options.clock);
    uint64_t came_ms = now_ms - MIN(now_ms, waited_ns / NS_PER_MS);
    if (came_ms <= hlc_ms(ts) + READ_LAG_IGNORED_MS) return false;
    applied_view(r, ts, &counters, &view);
    bool waits = read_lag_matters(op, &view, came_ms);
    stage_clear(&h->stage);
    if (waits && !in_flight(r)) host_ask_limit(h);
    return waits;
}

/* May the rows be read as of ts? If so, what is stamped from now on is above it. */
static enum status allow_read_at(struct replica *r, hlc_t ts)
{
    if (r->counters.retention_ms == 0) return ST_UNSUPPORTED;
    if (ts < r->counters.watermark) return ST_STALE;
    return ts <= read_timestamp(r) ? ST_OK : ST_NOT_READY;
}

static void strong_receipt(const struct replica *r, struct consistency *c)
{
    c->got = (struct receipt){
        .level = LEVEL_STRONG, .uncommitted = ahead_active(r), .node_id = r->host->options.node_id, .ts = ahead_ts(r)};
}

bool replica_evaluate(struct replica *r, struct replica_request *q, const struct op *op, bool *out_wait)
{
    struct queues *qs = queues(r);
    struct host *h = r->host;
    struct op_view view;
    struct op_counters counters;
    struct buf result = {0};
    *out_wait = false;
    buf_clear(&q->evaluated);
    applied_view(r, r->counters.expires != 0 && caught_up(r) ? read_timestamp(r) : ahead_ts(r), &counters, &view);
    struct write_results room = {.building = h->options.building};
    enum status st = write_results_evaluate(&room, op, &view, &q->evaluated, &result);
    stage_clear(&h->stage);
    if (q->evaluated.n > h->limits.pending_bytes_max) { /* it names the keys once more, so it can outgrow the op */
        buf_deinit(&q->evaluated);
        result_error(&result, "ERR not executed: the transaction is too large for one log entry: send it in parts");
    }
    bool to_log = st == ST_OK && q->evaluated.n != 0; /* q may be freed by its answer */
    if (st == ST_NOT_READY) {
        write_fetch_for_evaluation(r, q, op, &view);
        *out_wait = true;
    } else if (st == ST_OVERLOADED) {
        *out_wait = true; /* the tick wakes */
    } else if (st != ST_OK) {
        qs->pending_bytes -= q->op.n;
        finish(q, st == ST_STALE ? ST_MOVED : st == ST_LOCKED ? st : ST_IO, false, (struct bytes){0});
    } else if (!to_log) {
        /* It changes nothing; but what it read must be the last word: only true under the lease, with nothing before it. */
        if (host_now(h) < raft_lease_until(r->raft) && caught_up(r) && !in_flight(r) && acks_index(r) >= r->applied &&
            !waits_for_time(r, op, view.ts, 0)) {
            /* It may have been applied before, its answer lost: then it met what it had changed itself. */
            struct buf outcome = {0};
            bool before = replica_outcome(r, op, &outcome) != WINDOW_NEW;
            if (before) raft_answered(r->raft, r->applied);
            qs->pending_bytes -= q->op.n;
            q->seen_hi = *view.hi;
            strong_receipt(r, &q->consistency);
            finish(q, ST_OK, false, buf_view(before ? &outcome : &result));
            buf_deinit(&outcome);
        } else {
            *out_wait = true;
        }
    }
    buf_deinit(&result);
    return !to_log;
}

/* ---- reads ---- */

static void read_heads_ahead(struct replica *r)
{
    struct buf lo = {0}, hi = {0};
    row_range_of_space(&lo, &hi, r->table, &r->lo, &r->hi, SPACE_HEAD);
    read_ahead_after_miss(r->host->rows, buf_view(&lo), buf_view(&hi));
    buf_deinit(&lo);
    buf_deinit(&hi);
}

/* From memory, or not at all. */
static bool run_now(struct replica *r, const struct op *op, hlc_t ts, struct buf *out)
{
    struct op_view view;
    struct op_counters counters;
    uint64_t budget = r->host->limits.turn_budget;
    applied_view(r, MAX(ts, ahead_ts(r)), &counters, &view);
    hold_watch(r, &view);
    view.budget = &budget;
    bool may_read_ahead = (op->opcode == TXN_OP_READ || op->opcode == TXN_OP_SCAN) && place_ordered(r->by);
    if (may_read_ahead) read_ahead_begin_read(r->host->rows);
    rows_set_worker_repeats_scans(r->host->rows, read_scans_one_range(op));
    bool done = op_run(op, &view, out) == ST_OK;
    rows_set_worker_repeats_scans(r->host->rows, false);
    if (may_read_ahead && read_ahead_end_read(r->host->rows)) read_heads_ahead(r);
    return done;
}

/* May this leader answer from what it has applied? Not if it lacks something that its session has seen, or that a follower may have
 * given an answer from (near.c). */
static bool applied_enough(const struct replica *r, hlc_t after)
{
    struct raft_view view;
    bool seen_newer = ahead_ts(r) < after; /* mostly in another partition; but nobody has seen more than is committed */
    if (!seen_newer && (r->nears_term == 0 || MUTATION("leader_behind_followers"))) return true;
    raft_view(r->raft, &view);
    return (!seen_newer && r->nears_term != view.term) || ahead_index(r) >= view.commit;
}

static uint64_t lease_until(const struct replica *r, const struct op *op)
{
    return MUTATION("proof_under_lost_lease") && txn_asks_for_proof(op) ? UINT64_MAX : raft_lease_until(r->raft);
}

/* `client` is NULL for the replica's own reads. *out_began, *out_ended: the clock as it was read before and after the answer was made. */
static bool read_leased(struct replica *r, const struct op *op, const struct consistency *client, struct buf *out,
                        uint64_t *out_began, uint64_t *out_ended)
{
    struct host *h = r->host;
    uint64_t now = *out_began = MUTATION("lease_by_old_clock") ? h->ticks.last_ns : host_now(h);
    if (h->failed || r->stopped || lease_until(r, op) <= now || !caught_up(r) || !serves(r)) return false;
    if (!applied_enough(r, client != NULL ? client->after : 0)) return false;
    hlc_t ts = read_timestamp(r);
    if (client != NULL && waits_for_time(r, op, ts, 0)) return false;
    size_t at = out->n;
    bool done = run_now(r, op, ts, out);
    /* The lease must still hold once the answer is made: a pause in between may have ended it. */
    *out_ended = host_now(h);
    if (done && (lease_until(r, op) > *out_ended || MUTATION("lease_by_old_clock"))) {
        h->stats.reads_lease++;
        return true;
    }
    out->n = at;
    return false;
}

static bool read_near(struct replica *r, const struct op *op, struct consistency *c, struct buf *out)
{
    struct host *h = r->host;
    uint64_t began = host_now(h);
    size_t at = out->n;
    if (h->failed || r->stopped || !serves(r) || !near_serves(r, c) || near_waits(&c->level)) return false;
    if (!proof_admits_read(r, op, c) || !near_allows(r, c, began) || !run_now(r, op, c->got.ts, out)) {
        out->n = at;
        return false;
    }
    h->stats.reads_near++;
    load_count_read(r, op, began, host_now(h) - began);
    return true;
}

bool replica_read_leased(struct replica *r, const struct op *op, struct buf *out)
{
    uint64_t began, ended;
    return read_leased(r, op, NULL, out, &began, &ended);
}

static bool may_read_at_once(const struct op *op)
{
    return !op_has(op->opcode, OP_USES_LOCKS) && !(op->flags & OP_BACKGROUND);
}

bool replica_read_now(struct replica *r, const struct op *op, struct consistency *c, struct buf *out)
{
    uint64_t began, ended;
    c->generation = replica_generation(r);
    if (!may_read_at_once(op) || txn_leader_is_busy(r, op->opcode)) return false;
    if (c->generation == HOST_STRANDED || loss_unknown_to_gate(r, c)) return false;
    if (c->level.kind != LEVEL_STRONG && read_near(r, op, c, out)) return true;
    follow_session(r, c);
    size_t result_at = out->n;
    if (!read_leased(r, op, c, out, &began, &ended)) return false;
    if (txn_leader_finish_read(r, op, out, result_at) != ST_OK) return false;
    strong_receipt(r, c);
    if (op->opcode == TXN_OP_AWAIT) quiet_partitions_answer(r->host, op, out, result_at);
    if (op->opcode == KV_WRITTEN) written_keys_answer(r, op, out, result_at); /* no split would lessen this load */
    else load_count_read(r, op, ended, ended - began);
    return true;
}

bool replica_vouches(struct replica *r, hlc_t *out_ts)
{
    uint64_t now = host_now(r->host);
    if (r->stopped || !replica_leads(r) || !caught_up(r) || !serves(r)) return false;
    if (raft_lease_until(r->raft) <= now) return false;
    *out_ts = MUTATION("closed_too_new") ? MAX(r->host->clock.last, read_timestamp(r)) : read_timestamp(r);
    /* A follower would read at that time. Without a proof it passes the read on to the leader, where it waits. */
    return r->counters.expires == 0 || hlc_ms(*out_ts) + CLOCK_BOUND_MS >= clock_guard_wall_ms(r->host->options.clock);
}

/* Leadership has been confirmed, so the read may see what one under the lease would: the applied rows. Nobody knows of the entries
 * after them, and one of those may wait long for the disk. */
static bool passes_unapplied(const struct replica *r, const struct replica_request *q)
{
    struct op op;
    return !q->own && op_decode(q->op, &op) && may_read_at_once(&op) && caught_up(r) &&
           applied_enough(r, q->consistency.after);
}

/* q->tries counts rounds of fetching; q->deadline_ns holds the index that must be applied first (0: not confirmed yet). */
void replica_serve_reads(struct replica *r, const struct raft_read *reads, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        struct replica_request *q = map_get(&queues(r)->reads_by_id, reads[i].id);
        if (q == NULL) continue;
        if (reads[i].status != ST_OK) {
            replica_refuse_read(r, q);
            continue;
        }
        q->deadline_ns = (reads[i].index > r->applied && passes_unapplied(r, q) ? r->applied : reads[i].index) + 1;
    }
}

static bool serve_read(struct replica *r, struct replica_request *q, hlc_t ts, struct read_fetch **fetch);

void replica_resume_read(struct replica *r, struct replica_request *q, hlc_t ts, struct read_fetch **fetch)
{
    if (serve_read(r, q, ts, fetch)) return;
    if (!replica_leads(r)) {
        finish(q, ST_NOT_LEADER, false, (struct bytes){0});
    } else { /* the engine refuses: with the others, later */
        list_push_back(&queues(r)->reads, &q->link);
        map_set(&queues(r)->reads_by_id, q->index, q);
        host_wake(r);
    }
}

/* A follower treats the intents of a global table as a leader does. */
static bool is_weak_read(const struct replica_request *q) { return q->near && !level_is_global(&q->consistency.level); }

/* An intent is in the way of a read. True: it waits here. A weak read is passed on to the leader at once. */
static bool waits_for_intent(struct replica *r, struct replica_request *q)
{
    uint64_t now = host_now(r->host);
    if (q->blocked_ns == 0) q->blocked_ns = now;
    return !is_weak_read(q) && now < q->blocked_ns + (q->near ? NEAR_BLOCKED_NS : BLOCKED_NS);
}

/* The levels that promise only some committed state. */
static bool ignores_intents(const struct replica_request *q)
{
    return q->near && (q->consistency.level.kind == LEVEL_EVENTUAL || q->consistency.level.kind == LEVEL_WEAK);
}

/* A scan that names no time reads as of first_ts. A transaction that it has waited for may have been acknowledged before it came, and
 * yet have committed above that time. So once those are resolved, the scan moves to the present, and waits for the intents of that
 * time. It moves only once, so it does not starve. `st` is what the op has just returned. True: run it again. */
static bool scan_moves_on(struct replica *r, struct replica_request *q, const struct op *op, hlc_t ts, enum status st)
{
    if (op->opcode != TXN_OP_SCAN || is_weak_read(q) || q->first_ts_moved || q->first_ts >= ts) return false;
    if (st != ST_OK && st != ST_TOO_LARGE && st != ST_NOT_READY) return false;
    bool lacks_one_row = st == ST_NOT_READY && r->host->stage.missing_hi.n == 0; /* which may be that of the intents */
    q->first_ts_moved = !lacks_one_row;
    q->first_ts = ts;
    return true;
}

/* Answers the read, or has it under way. False: it can't be served now. */
static bool serve_read(struct replica *r, struct replica_request *q, hlc_t ts, struct read_fetch **fetch)
{
    struct op op;
    struct op_view view;
    struct op_counters counters;
    struct buf result = {0};
    bool done = true;
    enum status st = op_decode(q->op, &op) && (op.flags & OP_READ) ? ST_OK : ST_INVALID;
    if (!q->near) {
        strong_receipt(r, &q->consistency);
    } else if (near_holds(r, q) && near_allows(r, &q->consistency, host_now(r->host))) {
        ts = q->consistency.got.ts;
    } else {
        finish(q, ST_NOT_LEADER, false, (struct bytes){0});
        return true;
    }
    if (st == ST_OK && q->read_ts != 0) st = allow_read_at(r, q->read_ts);
    if (q->read_ts != 0) ts = q->read_ts;
    if (!serves(r)) st = ST_MOVED;
    if (st == ST_OK && !q->near && q->read_ts == 0 && waits_for_time(r, &op, ts, host_now(r->host) - q->since_ns))
        st = ST_NOT_READY;
    if (st == ST_NOT_READY) {
        done = false; /* it is of a time still to come */
    } else if (st == ST_OK) {
        uint64_t budget = r->host->limits.turn_budget;
        applied_view(r, ts, &counters, &view);
        hold_watch(r, &view);
        view.budget = &budget;
        /* A reader that keeps count of time relies on its receipt, which could cover a commit that the read had passed over. */
        bool heeds_all = is_weak_read(q) || (q->consistency.after != 0 && (op.opcode & 0xff00) == OPCODE_KV);
        if (q->first_ts == 0) q->first_ts = ignores_intents(q) ? 1 : heeds_all ? UINT64_MAX : ts;
        view.intents_up_to = q->first_ts;
        rows_set_worker_repeats_scans(r->host->rows, q->tries == 0 && read_scans_one_range(&op));
        st = replica_run_read(&op, &view, q->read_ts, r->last_ts, &result);
        if (scan_moves_on(r, q, &op, ts, st)) {
            buf_clear(&result);
            budget = r->host->limits.turn_budget;
            view.intents_up_to = q->first_ts;
            st = replica_run_read(&op, &view, q->read_ts, r->last_ts, &result);
        }
        rows_set_worker_repeats_scans(r->host->rows, false);
        q->seen_hi = *view.hi;
        if (st == ST_OK && !q->near) st = txn_leader_finish_read(r, &op, &result, 0);
        if (st == ST_OK && !q->near && op.opcode == TXN_OP_AWAIT) quiet_partitions_answer(r->host, &op, &result, 0);
        if (st == ST_OK && !q->near && op.opcode == KV_WRITTEN) written_keys_answer(r, &op, &result, 0);
        if (st == ST_STALE) st = ST_MOVED;
        if (st == ST_LOCKED && waits_for_intent(r, q)) done = false;
        if (st == ST_LOCKED && done) txn_leader_explain_block(r, &op, &result);
        if (st == ST_NOT_READY) done = read_fetch_missing(r, q, &op, &view, fetch);
        if (st == ST_TOO_LARGE) done = disk_read_begin(r, q, ts, LANE_LARGE, fetch);
    }
    if (done && st != ST_NOT_READY && st != ST_TOO_LARGE) {
        *(q->near ? &r->host->stats.reads_near : &r->host->stats.reads_index) += 1;
        finish(q, st, false, buf_view(&result));
    }
    buf_deinit(&result);
    return done;
}

void replica_refuse_read(struct replica *r, struct replica_request *q)
{
    map_remove(&queues(r)->reads_by_id, q->index);
    link_remove(&q->link);
    finish(q, ST_NOT_LEADER, false, (struct bytes){0});
}

void replica_run_reads(struct replica *r)
{
    struct queues *qs = r->queues;
    if (qs == NULL) return;
    struct link *next;
    if (r->stopped) return;
    for (struct link *k = list_first(&qs->reads); k != NULL; k = next) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        next = list_next(&qs->reads, k);
        if (q->deadline_ns == 0 || r->applied < q->deadline_ns - 1) continue;
        link_remove(&q->link);
        map_remove(&qs->reads_by_id, q->index);
        if (serve_read(r, q, q->read_ts != 0 ? q->read_ts : read_timestamp(r), &(struct read_fetch *){NULL})) continue;
        list_push_front(&qs->reads, &q->link); /* it waits, behind this loop's back */
        map_set(&qs->reads_by_id, q->index, q);
    }
}
