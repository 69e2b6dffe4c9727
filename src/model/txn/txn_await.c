/* txn_await.c - compares a reader's position with a partition's rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It never waits for an intent. The RESOLVE that ends one is an applied entry, after which the leader runs the op again. */
#include "model/txn/txn_await.h"

#include "base/mutation.h"
#include "model/kv/kv_changes.h"
#include "model/result.h"
#include "model/txn/txn_internal.h"
#include "model/view/version_log.h"

enum { FEED_BYTES_MAX = 64 << 10, SUMMED_ROWS_MAX = 4096 };

static enum txn_verdict verdict_of(bool has_news) { return has_news ? VERDICT_OK : VERDICT_BLOCKED; }

static enum status await_keys(struct txn_run *run)
{
    struct reader *body = &run->kv.body;
    bool changed = false;
    for (size_t count = 0; !changed && reader_left(body) != 0; count++) {
        struct point at;
        struct bytes key = reader_lp(body);
        hlc_t since = reader_varint(body);
        if (body->failed || count == TXN_AWAIT_KEYS_MAX) return txn_malformed(run);
        place_of(run->kv.view->by, key, &at);
        if (!op_here(run->kv.view, &at)) return txn_moved(run);
        enum status st = txn_key_changed(run, key, since, &changed);
        if (st != ST_OK) return st;
    }
    return txn_verdict(run, verdict_of(changed), 0);
}

/* ---- a few rows ---- */

struct row_sum {
    uint64_t versions, count;
    bool is_corrupt;
};

static bool add_version(void *ctx, struct bytes row, struct bytes value)
{
    struct row_sum *sum = ctx;
    struct kv_head head;
    sum->is_corrupt = !kv_head_decode(value, &head);
    if (!sum->is_corrupt) sum->versions += head.version;
    return !sum->is_corrupt && ++sum->count <= SUMMED_ROWS_MAX;
}

static enum status await_rows(struct txn_run *run)
{
    struct op_view *view = run->kv.view;
    struct reader *body = &run->kv.body;
    struct point first, end;
    struct row_sum sum = {0};
    struct bytes lo = reader_lp(body), hi = reader_lp(body);
    uint64_t known = reader_varint(body);
    if (!reader_done(body) || !place_ordered(view->by) || bytes_compare(lo, hi) >= 0) return txn_malformed(run);
    place_of(view->by, lo, &first);
    place_of(view->by, hi, &end);
    if (!op_here(view, &first) || point_compare(&end, view->hi) > 0) return txn_moved(run);
    struct intent rows = txn_range_rows(run, lo, hi);
    enum status st = bytes_compare(rows.lo, rows.hi) < 0
                         ? view->scan(view->ctx, rows.lo, rows.hi, false, add_version, &sum)
                         : ST_OK;
    if (st != ST_OK) return st;
    if (sum.is_corrupt) return ST_CORRUPT;
    return txn_verdict(run, verdict_of(sum.versions != known || sum.count > SUMMED_ROWS_MAX), 0);
}

/* ---- the change feed ---- */

struct feed_position {
    struct point end;
    hlc_t after;
    struct bytes lo, hi;
};

static bool feed_position_get(struct reader *in, struct feed_position *out)
{
    out->end = point_get(in);
    out->after = reader_varint(in);
    out->lo = reader_lp(in);
    out->hi = reader_lp(in);
    return reader_done(in);
}

static enum status read_feed(struct txn_run *run, const struct feed_position *position, struct buf *out)
{
    struct buf *body = kv_temp(&run->kv);
    ASSERT(run->kv.out == &run->rest && out->n == 0);
    kv_build_changes(body, &(struct kv_changes){position->lo, position->after, TXN_AWAIT_KEYS_MAX, FEED_BYTES_MAX,
                                                KV_CHANGES_NOW, .first = run->header.at, .end = position->end});
    run->kv.body = reader_of(buf_view(body));
    run->kv.out = out;
    enum status st = kv_op_changes(&run->kv);
    run->kv.out = &run->rest;
    return st;
}

static enum status await_feed(struct txn_run *run)
{
    const struct op_view *view = run->kv.view;
    struct feed_position position;
    struct buf *changes = kv_temp(&run->kv);
    struct result head, closed, floor, more, list, key;
    if (!feed_position_get(&run->kv.body, &position)) return txn_malformed(run);
    if (point_compare(&position.end, view->hi) > 0) return txn_moved(run);
    enum status st = read_feed(run, &position, changes);
    if (st != ST_OK) return st;
    struct reader in = reader_of(buf_view(changes));
    if (!result_next(&in, &head) || head.tag != 'a' || !result_next(&in, &closed) || !result_next(&in, &floor) ||
        !result_next(&in, &more) || !result_next(&in, &list))
        return txn_malformed(run);
    ASSERT(list.count % 3 == 0); /* a time, a kind and a key for each change */
    if (floor.number != 0) return txn_verdict(run, VERDICT_TOO_OLD, 0);
    enum txn_verdict verdict = verdict_of(list.count != 0 || more.number != 0);
    if (more.number != 0 || list.count / 3 > TXN_AWAIT_KEYS_MAX || !place_ordered(view->by))
        return txn_verdict(run, verdict, 0);
    intents_add(&run->intents, txn_range_rows(run, position.lo, position.hi));
    st = MUTATION("wakeup_lists_past_an_intent") ? ST_OK : txn_check_others(run, view->ts);
    if (st == ST_LOCKED) return txn_verdict(run, verdict, 0);
    if (!txn_going(run, st)) return st;
    ASSERT((hlc_t)closed.number >= view->ts); /* or the list would not be whole up to that time */
    txn_verdict(run, verdict, view->ts);
    for (struct result time, what; result_next(&in, &time) && result_next(&in, &what) && result_next(&in, &key);)
        buf_put_lp(&run->rest, key.bytes);
    return ST_OK;
}

/* ---- the version log ---- */

static enum status await_versions(struct txn_run *run)
{
    const struct op_view *view = run->kv.view;
    hlc_t wanted = reader_varint(&run->kv.body);
    struct reader ahead = run->kv.body;
    struct point end = point_get(&ahead);
    run->header.flags |= TXN_FLAG_KEYS_ONLY;
    enum status st = txn_op_versions(run);
    if (!txn_going(run, st)) return st;
    if (point_compare(&end, view->hi) > 0) return txn_moved(run);
    struct reader in = reader_of(buf_view(&run->rest));
    bool has_rows = reader_u8(&in) != 0 || run->number != 0;
    struct version_mark closed = version_mark_get(&in);
    ASSERT(reader_done(&in)); /* an await carries no rows */
    /* No entry tells when a clock has passed `wanted`, so a reader must not wait here for that. */
    bool is_free = wanted != 0 && (version_mark_covers(&closed) >= wanted || view->ts < wanted);
    return txn_verdict(run, verdict_of(has_rows || is_free), view->ts);
}

/* ---- the pieces of large commits ---- */

static enum status await_pieces(struct txn_run *run)
{
    struct op_view *view = run->kv.view;
    struct reader *body = &run->kv.body;
    hlc_t began_by = reader_varint(body);
    struct bytes lo = reader_lp(body), hi = reader_lp(body);
    if (!reader_done(body) || !place_ordered(view->by)) return txn_malformed(run);
    txn_add_range_lock_intent(run, lo, hi);
    struct intent_query query = {.intents = buf_view(&run->intents.encoded),
                                 .prepared_up_to = began_by != 0 ? began_by : view->ts,
                                 .heeds_only_unwritten = true};
    uint64_t priority;
    enum status st = txn_directory_blocks(view, &query, &priority);
    return st == ST_OK || st == ST_LOCKED ? txn_verdict(run, verdict_of(st == ST_OK), query.prepared_up_to) : st;
}

enum status txn_op_await(struct txn_run *run)
{
    switch (reader_u8(&run->kv.body)) {
    case AWAIT_KEYS: return await_keys(run);
    case AWAIT_FEED: return await_feed(run);
    case AWAIT_VERSIONS: return await_versions(run);
    case AWAIT_ROWS: return await_rows(run);
    case AWAIT_QUIET: return txn_verdict(run, VERDICT_OK, 0); /* the leader adds the rest */
    case AWAIT_PIECES: return await_pieces(run);
    default: return txn_malformed(run);
    }
}

enum await_subject txn_await_prefixes(const struct op *op, void (*each)(void *ctx, struct bytes prefix), void *ctx)
{
    struct reader in = reader_of(op->body);
    struct txn_header header;
    struct feed_position position;
    if (op->opcode != TXN_OP_AWAIT || !txn_header_get(&in, &header)) return AWAIT_NOTHING;
    uint8_t subject = reader_u8(&in);
    if (subject == AWAIT_FEED && feed_position_get(&in, &position)) each(ctx, position.lo);
    if (subject == AWAIT_ROWS) {
        struct bytes lo = reader_lp(&in);
        if (!in.failed) each(ctx, lo);
    }
    for (size_t i = 0; subject == AWAIT_KEYS && i < TXN_AWAIT_KEYS_MAX && reader_left(&in) != 0; i++) {
        struct bytes key = reader_lp(&in);
        reader_varint(&in);
        if (!in.failed) each(ctx, key);
    }
    return subject <= AWAIT_ROWS ? (enum await_subject)subject : AWAIT_NOTHING;
}

hlc_t txn_await_feed_position(const struct op *op)
{
    struct reader in = reader_of(op->body);
    struct txn_header header;
    struct feed_position position;
    bool is_feed = op->opcode == TXN_OP_AWAIT && txn_header_get(&in, &header) && reader_u8(&in) == AWAIT_FEED;
    return is_feed && feed_position_get(&in, &position) ? position.after : UINT64_MAX;
}
