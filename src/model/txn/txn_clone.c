/* txn_clone.c - encodes, decodes and applies TXN_OP_CLONE.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It writes each row as soon as it has read it, first all heads and then all pieces of long strings, both in rising order. That lets the
 * engine see which of its blocks the copy can share. A long string keeps its incarnation, so that its pieces differ only in the table. */
#include "model/txn/txn_clone.h"

#include "base/mutation.h"
#include "model/txn/txn_internal.h"
#include "model/view/history_view.h"
#include "model/view/version_notes.h"

#define ROW_BYTES 32u /* are counted for each row beside its own, to bound the time that small rows take */

void txn_clone_put(const struct txn_clone *clone, struct buf *out)
{
    buf_put_varint(out, clone->not_after);
    buf_put_varint(out, clone->source);
    buf_put_varint(out, clone->moment);
    buf_put_varint(out, clone->settled);
    buf_put_varint(out, clone->bytes_max);
    buf_put_bytes(out, clone->ranges);
}

static bool ranges_rise(struct bytes ranges)
{
    struct reader in = reader_of(ranges);
    for (struct bytes end = {0}; reader_left(&in) != 0;) {
        struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
        if (bytes_compare(lo, end) < 0 || (hi.n != 0 ? bytes_compare(lo, hi) >= 0 : !reader_done(&in))) return false;
        end = hi;
    }
    return reader_done(&in);
}

bool txn_clone_of(const struct op *op, struct txn_clone *out)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    if (op->opcode != TXN_OP_CLONE || !txn_header_get(&body, &header)) return false;
    out->not_after = reader_varint(&body);
    out->source = (uint32_t)reader_varint(&body);
    out->moment = reader_varint(&body);
    out->settled = reader_varint(&body);
    out->bytes_max = reader_varint(&body);
    out->ranges = reader_bytes(&body, reader_left(&body));
    return !body.failed && out->bytes_max <= CLONE_BYTES_MAX && ranges_rise(out->ranges);
}

/* ---- the op ---- */

struct cloning {
    struct op_view *view;
    struct op_view *then; /* the source at the moment */
    uint64_t bytes, bytes_max;
    struct buf *row, *value;      /* as they were last written */
    struct buf *first_row;        /* empty until a head is written */
    struct buf *resume;           /* the key at which it has ended early */
    struct row_tree long_strings; /* the range of each one's pieces in the source, as key and value */
    bool is_corrupt;
};

static bool put_copy(void *cloning, struct bytes row, struct bytes value)
{
    struct cloning *c = cloning;
    buf_clear(c->row);
    buf_put_bytes(c->row, row);
    put_be32(c->row->p, c->view->table);
    c->view->put(c->view->ctx, buf_view(c->row), value);
    return true;
}

static void note_long_string(struct cloning *c, const struct point *at, const struct kv_head *head)
{
    struct buf lo = {0}, hi = {0};
    row_element(&lo, c->then->table, at, head->incarnation, BYTES_LIT(""));
    row_element(&hi, c->then->table, at, head->incarnation + 1, BYTES_LIT(""));
    row_tree_put(&c->long_strings, buf_view(&lo), buf_view(&hi));
    c->bytes += head->count;
    buf_deinit(&lo);
    buf_deinit(&hi);
}

/* It ends only between points, so that its answer is short enough for an outcome window. */
static bool ends_before(struct cloning *c, const struct point *at)
{
    struct row_parts last;
    if (c->bytes < c->bytes_max || !row_parse(buf_view(c->row), &last) || point_equal(&last.at, at)) return false;
    buf_put_bytes(c->resume, point_unit(at));
    return true;
}

static bool copy_head(void *cloning, struct bytes row, struct bytes value)
{
    struct cloning *c = cloning;
    struct bytes text;
    struct row_parts parts;
    const struct point *at = c->view->lo; /* which will do for counting, unless the partition is being split */
    if (!kv_head_plain(value, &text) || c->bytes >= c->bytes_max || c->view->mark != NULL) {
        struct kv_head head;
        c->is_corrupt = !row_parse(row, &parts) || !kv_head_decode(value, &head) || head.has_expiry ||
                        (head.type != KV_STRING && head.type != KV_LONG);
        if (c->is_corrupt || ends_before(c, &parts.at)) return false;
        if (head.type == KV_LONG) note_long_string(c, &parts.at, &head);
        at = &parts.at;
    }
    if (c->first_row->n == 0) buf_put_bytes(c->first_row, row);
    buf_clear(c->value);
    buf_put_bytes(c->value, value);
    put_u64(c->value->p + KV_VERSION_AT, c->view->ts);
    c->bytes += ROW_BYTES + row.n + value.n;
    op_count(c->view, at, 1, 0, 0);
    return put_copy(c, row, buf_view(c->value));
}

static enum status copy_heads(struct cloning *c, struct bytes lo, struct bytes hi)
{
    struct bytes end = point_unit(c->view->hi);
    struct buf from = {0}, to = {0};
    bool is_cut = end.n != 0 && (hi.n == 0 || bytes_compare(end, hi) < 0);
    if (is_cut || hi.n == 0) row_range_of_space(&from, &to, c->then->table, c->view->lo, c->view->hi, SPACE_HEAD);
    else row_head(&to, c->then->table, c->then->by, hi);
    buf_clear(&from);
    row_head(&from, c->then->table, c->then->by, lo);
    enum status st = c->then->scan(c->then->ctx, buf_view(&from), buf_view(&to), false, copy_head, c);
    if (is_cut && c->resume->n == 0) buf_put_bytes(c->resume, end);
    buf_deinit(&from);
    buf_deinit(&to);
    return c->is_corrupt ? ST_CORRUPT : st;
}

/* As after a run, whoever follows the version log reads these keys anew. */
static enum status note_loaded(struct txn_run *run, const struct cloning *c)
{
    struct row_parts first, last;
    if (!row_parse(buf_view(c->first_row), &first) || !row_parse(buf_view(c->row), &last)) return ST_CORRUPT;
    struct version_writer log = version_notes_begin(c->view);
    version_writer_note(&log, &(struct version_note){NOTE_LOADED, row_key_of(&first, kv_temp(&run->kv)),
                                                     row_key_of(&last, kv_temp(&run->kv))});
    version_writer_end(&log);
    return ST_OK;
}

static enum status copy_ranges(struct txn_run *run, const struct txn_clone *clone, struct op_view *then)
{
    struct kv_run *kv = &run->kv;
    struct cloning c = {kv->view, then, 0, clone->bytes_max, kv_temp(kv), kv_temp(kv), kv_temp(kv), kv_temp(kv)};
    enum status st = ST_OK;
    for (struct reader in = reader_of(clone->ranges); st == ST_OK && c.resume->n == 0 && reader_left(&in) != 0;) {
        struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
        st = copy_heads(&c, lo, hi);
    }
    if (st == ST_OK && c.first_row->n != 0) st = note_loaded(run, &c);
    for (const struct row_node *n = row_tree_first(&c.long_strings); st == ST_OK && n != NULL; n = row_tree_next(n))
        st = then->scan(then->ctx, n->key, n->value, false, put_copy, &c);
    row_tree_deinit(&c.long_strings);
    run->number = kv->view->ts;
    buf_put_varint(&run->rest, c.bytes);
    buf_put_bytes(&run->rest, buf_view(c.resume));
    return st;
}

enum status txn_op_clone(struct txn_run *run)
{
    struct op_view *view = run->kv.view;
    struct txn_clone clone;
    struct history_reader then;
    if (!txn_clone_of(run->kv.op, &clone) || view->by.kind != ORDERED || clone.source == view->table ||
        clone.moment >= view->ts)
        return txn_malformed(run);
    struct reader ranges = reader_of(clone.ranges);
    if (clone.ranges.n != 0 && bytes_compare(reader_lp(&ranges), point_unit(view->lo)) < 0) return txn_malformed(run);
    if (view->ts > clone.not_after) return txn_verdict(run, VERDICT_ABORTED, view->ts);
    if (view->source == NULL) return view->budget != NULL ? ST_TOO_LARGE : txn_malformed(run);
    ASSERT(view->source->table == clone.source);
    history_reader_init(&then, view->source, clone.moment, view->source->ts);
    enum status st = copy_ranges(run, &clone, MUTATION("clone_reads_newest_rows") ? view->source : &then.view);
    history_reader_deinit(&then);
    return st;
}
