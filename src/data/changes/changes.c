/* changes.c - reads the change feeds of a table's partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A feed is ordered by the time at which a write was applied, which for a two-phase commit is later than its commit
 * timestamp. So the reader first waits until everything up to the snapshot has been applied, and then reads each feed up
 * to the present. It does neither where one request to each store has shown that a partition is quiet. */
#include "data/changes/changes.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/changes/quiet.h"
#include "data/data_internal.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "model/kv/kv_changes.h"
#include "model/result.h"

enum { PAGE_KEYS = 1024, PAGE_BYTES = 1 << 20 };
enum { QUIET_PARTITIONS_MIN = 3 }; /* of fewer, asking costs as much as it may save */

struct feed_reader {
    struct data_session *session;
    const struct data_changes *request;
    struct table_ref table;
    hlc_t present; /* no partition's clock was later when all had been applied; 0: not asked for yet */
    struct buf answer, keys;
    struct buf spans; /* struct quiet_span: the partitions that may have changes of the range, or none */
    struct error *err;
};

void txn_feed_changes(struct data_session *s)
{
    if (s->txn != NULL) s->txn->commit.feeds_changes = true;
}

static struct point end_of_range(const struct feed_reader *r)
{
    struct point first, end;
    place_all(r->table.by, &first, &end);
    return r->request->range.hi.n != 0 ? table_point(&r->table, r->request->range.hi) : end;
}

static void ask_who_is_quiet(struct feed_reader *r)
{
    struct quiet_span span = {r->table, .since = r->request->after};
    struct point end = end_of_range(r);
    struct buf calls = {0};
    for (place_all(r->table.by, &span.lo, &span.hi); point_compare(&span.lo, &end) < 0; span.lo = span.hi) {
        span.hi = table_partition(r->session->data, &r->table, &span.lo).hi;
        buf_put(&r->spans, &span, sizeof span);
    }
    size_t count = BUF_COUNT(r->spans, struct quiet_span);
    if (count >= QUIET_PARTITIONS_MIN)
        quiet_ask(r->session, BUF_ITEMS(r->spans, struct quiet_span), count, r->request->up_to, &calls);
    buf_deinit(&calls);
}

/* Moves the point past quiet partitions. One that is quiet up to the snapshot has applied nothing for the reader, and whatever it
 * applies later commits above the snapshot. `*passed` counts the spans that lie before the point. Returns whether it is before the end. */
static bool pass_quiet(const struct feed_reader *r, size_t *passed, struct point *at, const struct point *end)
{
    for (; *passed < BUF_COUNT(r->spans, struct quiet_span); ++*passed) {
        const struct quiet_span *span = &BUF_ITEMS(r->spans, struct quiet_span)[*passed];
        if (point_compare(&span->hi, at) <= 0) continue;
        if (span->until < r->request->up_to) break;
        *at = span->hi;
    }
    return point_compare(at, end) < 0;
}

/* A scan at a snapshot waits for all intents in its range that could commit at or below it, however few rows it takes. */
static enum status wait_until_applied(struct feed_reader *r)
{
    const struct data_changes *request = r->request;
    struct point at = table_point(&r->table, request->range.lo), end = end_of_range(r);
    enum status st = ST_OK;
    size_t passed = 0;
    while (st == ST_OK && pass_quiet(r, &passed, &at, &end) && (st = session_check(r->session, r->err)) == ST_OK) {
        struct txn_address to = table_address(&r->table, &at);
        struct call call;
        call_init(&call, &to, TXN_OP_SCAN, (struct txn_header){.owner = 1, .flags = TXN_FLAG_KEYS_ONLY});
        call.request.consistency.after = request->up_to;
        buf_put_varint(&call.request.body, request->up_to);
        buf_put_varint(&call.request.body, 1);
        buf_put_lp(&call.request.body, request->range.lo);
        buf_put_lp(&call.request.body, request->range.hi);
        calls_run(r->session->data, &call, 1);
        if (call.status == ST_OK && call.answer.verdict == VERDICT_OK) at = call.request.seen_hi;
        else if (call.status != ST_OK || call.answer.verdict != VERDICT_BLOCKED) st = call_error(&call, r->err);
        call_deinit(&call);
    }
    return st;
}

static void keep_latest(void *latest, const struct txn_answer *answer)
{
    *(hlc_t *)latest = MAX(*(hlc_t *)latest, answer->number);
}

/* Passes on the keys of one answer, and moves `ask->from` past them. */
static enum status take_answer(struct feed_reader *r, struct kv_changes *ask, bool *out_more)
{
    struct reader in = reader_of(buf_view(&r->answer));
    struct result head, closed, floor, more, list, time, what, key;
    bool whole = result_next(&in, &head) && head.tag == 'a' && result_next(&in, &closed) && result_next(&in, &floor) &&
                 result_next(&in, &more) && result_next(&in, &list);
    buf_clear(&r->keys);
    if (r->request->times != NULL) buf_clear(r->request->times);
    for (uint64_t i = 0; whole && i < list.count; i += 3) {
        whole = result_next(&in, &time) && result_next(&in, &what) && result_next(&in, &key);
        if (whole) buf_put(&r->keys, &key.bytes, sizeof key.bytes);
        if (whole && r->request->times != NULL) buf_put(r->request->times, &time.number, sizeof(hlc_t));
    }
    if (!whole) return error_set(r->err, ST_CORRUPT, "a partition's list of changes can't be read");
    if (floor.number != 0) return error_set(r->err, ST_TOO_OLD, "the table no longer has the changes since that time");
    ask->from = (hlc_t)closed.number;
    *out_more = more.number != 0;
    if (r->keys.n == 0) return ST_OK;
    return r->request->each(r->request->ctx, BUF_ITEMS(r->keys, struct bytes), BUF_COUNT(r->keys, struct bytes));
}

/* Reads the changes that lie from ask->first to ask->end, and lowers that end if a partition ends before it. */
static enum status read_interval(struct feed_reader *r, struct kv_changes *ask)
{
    enum status st = ST_OK;
    bool more = true;
    ask->from = r->request->after;
    while (more && st == ST_OK && (st = session_check(r->session, r->err)) == ST_OK) {
        struct request read = {
            .kind = REQUEST_READ, .table = r->table.id, .at = ask->first, .opcode = KV_CHANGES, .op_flags = OP_READ};
        kv_build_changes(&read.body, ask);
        buf_clear(&r->answer);
        st = request_run(r->session->data, &read, &r->answer, r->err);
        buf_deinit(&read.body);
        if (st == ST_OK && point_compare(&read.seen_hi, &ask->end) < 0) ask->end = read.seen_hi;
        if (st == ST_OK) st = take_answer(r, ask, &more);
        if (st == ST_OK && more && r->present == 0)
            st = call_each_partition(r->session, &r->table, TXN_OP_TIME, keep_latest, &r->present, r->err);
        more = more && ask->from < r->present;
    }
    return st;
}

/* A change lies where the partition began that applied it, so those of a range may lie anywhere before its end. */
static enum status read_feeds(struct feed_reader *r)
{
    struct kv_changes ask = {
        .text = r->request->range.lo, .count_max = PAGE_KEYS, .bytes_max = PAGE_BYTES, .how = KV_CHANGES_NOW};
    struct point end = end_of_range(r);
    enum status st = ST_OK;
    size_t passed = 0;
    for (place_all(r->table.by, &ask.first, &ask.end); st == ST_OK && pass_quiet(r, &passed, &ask.first, &end);
         ask.first = ask.end) {
        ask.end = end;
        st = read_interval(r, &ask);
    }
    return st;
}

struct feed_keeper {
    struct data_session *session;
    uint64_t linger_ns;
};

struct feed_keeper *feed_keeper_open(struct data_session *s, hlc_t from)
{
    struct feed_keeper keeper = {data_session_fork(s)};
    txn_begin(keeper.session, (struct txn_options){.as_of = from});
    return mem_copy(&keeper, sizeof keeper);
}

void feed_keeper_add(struct feed_keeper *keeper, uint32_t table) { heartbeat_add_pin(keeper->session->txn, table); }

static void end_keeper(void *ctx)
{
    struct feed_keeper *keeper = ctx;
    struct error ignored;
    if (keeper->linger_ns != 0) (void)data_sleep(keeper->session, keeper->linger_ns, &ignored);
    txn_end(keeper->session);
    data_session_close(keeper->session);
    mem_free(keeper);
}

void feed_keeper_close(struct feed_keeper *keeper, hlc_t from, uint64_t linger_ns)
{
    if (keeper == NULL) return;
    struct data_session *s = keeper->session;
    s->txn->reads.snapshot = MAX(s->txn->reads.snapshot, from);
    keeper->linger_ns = s->data->stopping ? 0 : linger_ns;
    if (keeper->linger_ns != 0) data_spawn(s->data, end_keeper, keeper);
    else end_keeper(keeper);
}

enum status data_changes(struct data_session *s, const struct data_changes *request, struct error *err)
{
    struct feed_reader r = {.session = s, .request = request, .err = err};
    ASSERT(request->after != 0 && request->up_to != 0);
    enum status st = table_ref_of(s->data, request->table, &r.table, err);
    if (st == ST_OK) st = session_permit(s, request->table, TABLE_READ, err);
    if (st != ST_OK) return st;
    if (request->after <= gate_table(s->data->gate, request->table)->is.extra[TABLE_EXTRA_COPIED_AT])
        return error_set(err, ST_TOO_OLD, "the table is a copy, and lacks the changes of its source");
    struct feed_keeper *keeper = feed_keeper_open(s, request->after);
    feed_keeper_add(keeper, request->table);
    ask_who_is_quiet(&r);
    if (!MUTATION("changes_not_awaited")) st = wait_until_applied(&r);
    if (st == ST_OK) st = read_feeds(&r);
    feed_keeper_close(keeper, 0, 0);
    buf_deinit(&r.answer);
    buf_deinit(&r.keys);
    buf_deinit(&r.spans);
    return st;
}
