/* txn_versions.c - turns a partition's version log on and off, and reads it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Why nothing appears below a closed mark. An op that is logged after a read is stamped above it, and so is a commit that such an op
 * decides or prepares. That leaves the records that the read finds. A prepared one commits above its prepare timestamp, and a
 * committed one has its commit timestamp, so the read stops short of those that have pieces left. It never waits for them. */
#include "model/txn/txn_versions.h"

#include <stdlib.h>

#include "base/buf_array.h"
#include "base/mutation.h"
#include "model/txn/txn_internal.h"
#include "model/view/history_view.h"
#include "model/view/version_log.h"

#define ROW_COST 256u /* in bytes, of passing a row */

enum status txn_op_hold(struct txn_run *run)
{
    struct op_view *view = run->kv.view;
    struct op_counters *c = view->counters;
    uint64_t epoch = reader_varint(&run->kv.body), need = reader_varint(&run->kv.body);
    if (!reader_done(&run->kv.body) || epoch == 0 || need > HOLD_NEEDS_VERSIONS) return txn_malformed(run);
    run->number = view->ts;
    point_put(view->hi, &run->rest);
    if (epoch < c->hold_epoch) return ST_OK;
    c->hold_epoch = need != HOLD_NEEDS_NOTHING ? epoch : 0;
    bool from_birth = run->header.flags & HOLD_FLAG_FROM_BIRTH && c->keys == 0 && c->last_delete == 0;
    if (need != HOLD_NEEDS_VERSIONS) c->versions_since = 0;
    else if (c->versions_since == 0) c->versions_since = from_birth ? 1 : view->ts;
    if (need != HOLD_NEEDS_NOTHING && c->retention_ms == 0) {
        c->retention_ms = HOLD_RETENTION_MS;
        if (!from_birth) c->watermark = view->ts;
    }
    return ST_OK;
}

/* ---- reading ---- */

struct found_row {
    struct version_mark mark;
    size_t at, size; /* in `text`: the row as it is answered */
    size_t stored_bytes, cost;
};

struct log_pass {
    struct txn_run *run;
    struct version_mark from, closed;
    struct bytes lo, hi;
    uint64_t bytes_max, cost_here;
    struct point at;  /* whose rows are being passed */
    struct buf *rows; /* struct found_row */
    struct buf *text, *scratch;
    struct buf *next; /* where to go on; empty: the pass is over */
    bool more;
    enum status status;
};

static enum status find_resolved(struct txn_run *run, hlc_t *out)
{
    struct op_view *view = run->kv.view;
    struct buf *records = kv_temp(&run->kv);
    struct txn_record record;
    enum status st = txn_directory_list(view, records);
    *out = view->ts;
    for (struct reader in = reader_of(buf_view(records)); st == ST_OK && txn_record_get(&in, &record);) {
        if (record.pieces_resolved == record.pieces || record.state == RECORD_ABORTED) continue;
        if (record.flags & TXN_FLAG_STAGED || MUTATION("versions_pass_an_intent")) continue;
        *out = MIN(*out, record.state == RECORD_PREPARED ? record.prepare_ts : record.commit_ts - 1);
    }
    return st;
}

static int by_mark(const void *x, const void *y)
{
    const struct found_row *a = x, *b = y;
    int order = version_mark_compare(&a->mark, &b->mark);
    return order != 0 ? order : (a->at > b->at) - (a->at < b->at);
}

/* Sorts the rows, and keeps those that fit the answer. Rows of different points may have one mark, and stay together. */
static void trim_rows(struct log_pass *s)
{
    struct found_row *rows = BUF_ITEMS(*s->rows, struct found_row);
    size_t count = BUF_COUNT(*s->rows, struct found_row), kept = 0, cost = 0;
    if (count == 0) return;
    qsort(rows, count, sizeof *rows, by_mark);
    buf_clear(s->scratch);
    for (; kept < count && version_mark_compare(&rows[kept].mark, &s->closed) <= 0; kept++) {
        size_t at = s->scratch->n;
        if (rows[kept].size != 0) buf_put(s->scratch, s->text->p + rows[kept].at, rows[kept].size);
        rows[kept].at = at;
        cost += rows[kept].cost;
        if (cost < s->bytes_max) continue;
        s->closed = rows[kept].mark;
        s->more = true;
    }
    s->rows->n = kept * sizeof *rows;
    struct buf *spare = s->text;
    s->text = s->scratch;
    s->scratch = spare;
}

static bool put_versions(struct log_pass *s, const struct version_mark *mark, struct bytes versions)
{
    struct reader in = reader_of(versions);
    struct logged_version version;
    if (version_mark_is_chunk(mark)) {
        if (!(s->run->header.flags & VERSIONS_FLAG_JOURNALS)) return true;
    } else if (s->lo.n != 0 || s->hi.n != 0) {
        buf_clear(s->scratch);
        for (const uint8_t *at = in.p; logged_version_get(&in, &version); at = in.p)
            if (bytes_compare(version.key, s->lo) >= 0 && (s->hi.n == 0 || bytes_compare(version.key, s->hi) < 0))
                buf_put(s->scratch, at, (size_t)(in.p - at));
        versions = buf_view(s->scratch);
    }
    if (versions.n != 0) {
        buf_put(s->text, mark->bytes, sizeof mark->bytes);
        buf_put_lp(s->text, versions);
    }
    return !in.failed;
}

/* For measuring: notes the timestamp (u64) and the key (lp) of each version whose old value is a long string. */
static bool note_long_strings(struct log_pass *s, struct found_row *found, struct bytes versions)
{
    struct reader in = reader_of(versions);
    struct logged_version version;
    while (!version_mark_is_chunk(&found->mark) && logged_version_get(&in, &version)) {
        if (version.before.n == 0 || version.before.p[0] != KV_LONG) continue;
        buf_put_u64(s->text, version_mark_ts(&found->mark));
        buf_put_lp(s->text, version.key);
        found->cost += OP_ROW_COST;
    }
    return !in.failed;
}

static bool go_on_above(struct log_pass *s, const struct point *at, const struct version_mark *mark)
{
    version_row_key(s->next, s->run->kv.view->table, at, mark);
    buf_put_u8(s->next, 0);
    return false;
}

static bool leave_point(struct log_pass *s)
{
    struct version_mark last = version_mark_after(UINT64_MAX);
    return go_on_above(s, &s->at, &last);
}

static bool pass_row(void *ctx, struct bytes row, struct bytes value)
{
    struct log_pass *s = ctx;
    struct row_parts p;
    struct found_row found = {.at = s->text->n, .stored_bytes = value.n, .cost = ROW_COST + value.n};
    s->status = row_parse(row, &p) && p.rest.n >= 8 ? kv_through(&s->run->kv, found.cost) : ST_CORRUPT;
    if (s->status != ST_OK) return false;
    if (!point_equal(&p.at, &s->at)) {
        s->at = p.at;
        s->cost_here = 0;
        return go_on_above(s, &p.at, &s->from);
    }
    if (get_be64(p.rest.p) > version_mark_ts(&s->closed)) return leave_point(s);
    if (!version_row(&p, &found.mark)) return true; /* of the change feed */
    if (version_mark_compare(&found.mark, &s->closed) > 0) return leave_point(s);
    bool measures = s->run->header.flags & TXN_FLAG_KEYS_ONLY;
    if (!(measures ? note_long_strings(s, &found, value) : put_versions(s, &found.mark, value))) s->status = ST_CORRUPT;
    found.size = s->text->n - found.at;
    buf_put(s->rows, &found, sizeof found);
    s->cost_here += found.cost;
    return s->status == ST_OK && (s->cost_here < s->bytes_max || leave_point(s));
}

static enum status pass_points(struct log_pass *s, const struct point *first, const struct point *end)
{
    struct op_view *view = s->run->kv.view;
    struct buf *lo = kv_temp(&s->run->kv), *hi = kv_temp(&s->run->kv);
    row_range_of_space(lo, hi, view->table, first, end, SPACE_CHANGE);
    s->at = *first;
    go_on_above(s, first, &s->from);
    while (s->next->n != 0) {
        buf_clear(lo);
        buf_put_bytes(lo, buf_view(s->next));
        buf_clear(s->next);
        enum status st = view->scan(view->ctx, buf_view(lo), buf_view(hi), false, pass_row, s);
        if (st != ST_OK || s->status != ST_OK) return st != ST_OK ? st : s->status;
        if (s->cost_here != 0) trim_rows(s);
    }
    trim_rows(s);
    return ST_OK;
}

/* Its type is KV_NONE if the key was absent. Of its text only the length may be used. */
static enum status read_head_at(struct op_view *view, struct bytes row, hlc_t ts, struct kv_head *out)
{
    struct history_reader then;
    struct bytes stored;
    *out = (struct kv_head){0};
    history_reader_init(&then, view, ts, view->ts);
    enum status st = then.view.get(then.view.ctx, row, &stored);
    if (st == ST_OK && !kv_head_decode(stored, out)) st = ST_CORRUPT;
    history_reader_deinit(&then);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

/* The log only names a long string, so its old value stays in the history for as long as the version is needed. That costs the old
 * head's patch, and the pieces too unless the new value goes on using them. A key that a split has taken away is not counted. */
static enum status measure_long_strings(struct txn_run *run, struct reader noted)
{
    struct op_view *view = run->kv.view;
    struct buf *row = kv_temp(&run->kv);
    while (reader_left(&noted) != 0) {
        hlc_t ts = reader_u64(&noted);
        struct bytes key = reader_lp(&noted);
        struct kv_head before, after;
        struct point at;
        place_of(view->by, key, &at);
        if (!op_here(view, &at)) continue;
        buf_clear(row);
        row_head(row, view->table, view->by, key);
        enum status st = kv_through_rows(&run->kv, 2);
        if (st == ST_OK) st = read_head_at(view, buf_view(row), ts - 1, &before);
        if (st == ST_OK) st = read_head_at(view, buf_view(row), ts, &after);
        if (st != ST_OK) return st;
        if (before.type != KV_LONG) continue;
        bool shares_pieces = after.type == KV_LONG && after.incarnation == before.incarnation;
        run->number += before.text.n + (shares_pieces ? 0 : before.count);
    }
    return ST_OK;
}

enum status txn_op_versions(struct txn_run *run)
{
    struct kv_run *kv = &run->kv;
    const struct op_view *view = kv->view;
    struct log_pass s = {
        .run = run, .rows = kv_temp(kv), .text = kv_temp(kv), .scratch = kv_temp(kv), .next = kv_temp(kv)};
    struct point end = point_get(&kv->body);
    s.from = version_mark_get(&kv->body);
    s.bytes_max = reader_varint(&kv->body);
    s.lo = reader_lp(&kv->body);
    s.hi = reader_lp(&kv->body);
    if (!reader_done(&kv->body) || !point_interval(&run->header.at, &end) || s.bytes_max == 0 ||
        s.bytes_max > VERSIONS_BYTES_MAX)
        return txn_malformed(run);
    hlc_t known = version_mark_covers(&s.from), resolved;
    if (!version_log_is_on(view) || known < view->counters->versions_since || !txn_has_history(view, known))
        return txn_verdict(run, VERDICT_TOO_OLD, 0);
    enum status st = find_resolved(run, &resolved);
    if (st != ST_OK) return st;
    s.closed = version_mark_after(resolved);
    bool hashed = view->lo->slot < SLOT_ORDERED;
    struct point first = place_changes(hashed, &run->header.at);
    end = place_changes(hashed, point_compare(&end, view->hi) < 0 ? &end : view->hi);
    if (version_mark_compare(&s.closed, &s.from) <= 0) s.closed = s.from;
    else st = pass_points(&s, &first, &end);
    if (st == ST_OK && run->header.flags & TXN_FLAG_KEYS_ONLY) {
        st = measure_long_strings(run, reader_of(buf_view(s.text)));
        buf_clear(s.text);
    }
    if (st != ST_OK) return st;
    for (size_t i = 0; i < BUF_COUNT(*s.rows, struct found_row); i++)
        run->number += BUF_ITEMS(*s.rows, struct found_row)[i].stored_bytes;
    buf_put_u8(&run->rest, s.more);
    buf_put(&run->rest, s.closed.bytes, sizeof s.closed.bytes);
    buf_put_bytes(&run->rest, buf_view(s.text));
    return ST_OK;
}
