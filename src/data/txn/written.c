/* written.c - asks the leaders of a range for the keys that they have written since a time.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/written.h"

#include "base/mutation.h"
#include "data/data_internal.h"
#include "model/txn/txn_written.h"

#define WATCH_TIMEOUT_NS (200 * NS_PER_MS)

struct asking {
    struct data_session *session;
    struct table_ref table;
    struct txn_written ask;
    hlc_t needed_ts; /* the list must reach back to it */
    struct point at; /* of the next partition */
    struct buf *keys;
    enum written_outcome outcome;
};

static enum status take_list(struct asking *a, struct bytes list, struct error *err)
{
    struct reader in = reader_of(list);
    hlc_t floor = list.n != 0 ? reader_varint(&in) : 0;
    data_see(a->session, floor);
    if (list.n == 0 || floor > a->needed_ts) {
        a->outcome = WRITTEN_UNKNOWN;
        return ST_OK;
    }
    while (reader_left(&in) != 0 && !in.failed) buf_put_lp(a->keys, reader_lp(&in));
    return in.failed ? error_set(err, ST_CORRUPT, "a partition's list of written keys can't be read") : ST_OK;
}

/* Leaves a->at as it is if the partition has to be asked again. */
static enum status ask_partition(struct asking *a, struct error *err)
{
    struct data_session *s = a->session;
    struct txn_address to = table_address(&a->table, &a->at);
    struct call call;
    call_init(&call, &to, TXN_OP_WRITTEN, txn_header_for(s->txn, a->table.id, 0));
    call.request.consistency = (struct consistency){.after = a->ask.read_ts};
    txn_written_put(&a->ask, &call.request.body);
    calls_run(s->data, &call, 1);
    enum txn_verdict verdict = call.status == ST_OK ? call.answer.verdict : VERDICT_COUNT;
    enum status st = ST_OK;
    if (verdict == VERDICT_OK) {
        data_see(s, call.answer.number);
        a->at = call.request.seen_hi;
        st = take_list(a, call.answer.rest, err);
    } else if (verdict == VERDICT_CONFLICT) {
        a->at = call.request.seen_hi;
        a->outcome = WRITTEN_UNKNOWN;
    } else if (verdict == VERDICT_GUARD_CHANGED) {
        st = guards_refresh(s, &a->table, call.answer.number, a->ask.read_ts, err);
    } else if (verdict != VERDICT_BLOCKED) {
        st = call_error(&call, err);
    }
    call_deinit(&call);
    return st;
}

static bool is_past(const struct point *at, struct bytes hi)
{
    return at->slot > SLOT_ORDERED || (hi.n != 0 && bytes_compare(hi, point_unit(at)) <= 0);
}

static enum status ask_partitions(struct asking *a, const struct data_written *request, struct error *err)
{
    hlc_t snapshot = a->session->txn->reads.snapshot;
    a->needed_ts = request->copy_ts != 0 ? MIN(request->copy_ts, snapshot) : snapshot;
    if (request->copy_ts != 0 && MUTATION("segment_newer_than_snapshot")) a->needed_ts = request->copy_ts;
    a->ask = (struct txn_written){snapshot,
                                  request->copy_ts != 0 ? a->needed_ts : UINT64_MAX,
                                  request->range.lo,
                                  request->range.hi,
                                  request->watched.lo,
                                  request->watched.hi};
    a->at = table_point(&a->table, request->range.lo);
    a->outcome = WRITTEN_LISTED;
    heartbeat_pin_read(a->session->txn, a->table.id, request->range);
    enum status st = ST_OK;
    while (st == ST_OK && !is_past(&a->at, request->range.hi) && (st = session_check(a->session, err)) == ST_OK)
        st = ask_partition(a, err);
    return st;
}

enum status data_written(struct data_session *s, const struct data_written *request, struct buf *out_keys,
                         enum written_outcome *out, struct error *err)
{
    struct asking a = {.session = s, .keys = out_keys, .outcome = WRITTEN_PRIVATE};
    bool shared = false;
    *out = WRITTEN_PRIVATE;
    if (s->txn == NULL || s->level.kind != LEVEL_STRONG) return ST_OK;
    enum status st = session_table(s, request->table, TABLE_READ, &a.table, err);
    if (st == ST_OK) st = txn_need_snapshot(s, &a.table, err);
    if (st == ST_OK) st = txn_share_unwritten(s, request->table, request->range, request->out_own_keys, &shared, err);
    if (st == ST_OK && shared) st = ask_partitions(&a, request, err);
    *out = a.outcome;
    return txn_end_call(s, false, st, err);
}

void data_watch_writes(struct data_session *s, uint32_t table, struct data_range watched)
{
    struct data_session *own = data_session_fork(s);
    struct buf no_keys = {0};
    enum written_outcome outcome;
    struct error ignored;
    data_set_deadline(own, WATCH_TIMEOUT_NS);
    txn_begin(own, (struct txn_options){TXN_READ_COMMITTED});
    if (data_written(own, &(struct data_written){table, watched, watched}, &no_keys, &outcome, &ignored) == ST_OK)
        data_see(s, data_token(own));
    buf_deinit(&no_keys);
    data_session_close(own);
}
