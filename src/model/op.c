/* op.c - ops: their encoding, their models, and write sets.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A write set (OPCODE_WRITE_SET) is what the leader logs for an OP_EVALUATE op. Its body:
 *
 *   checks varint | checks × (head row lp, version u64)     what the evaluation read; 0: absent or expired
 *   op (to the end, encoded)                                a plain op with the evaluated effects and result
 *
 * Apply compares the versions; if all are unchanged it runs the op, else the result is 'V' and nothing is written. It holds
 * an op and not rows, so that versions, incarnations, expiry, garbage, counters and history are made in one place only, at
 * the entry's own time. Elements are not checked: they change only together with their head.
 *
 * The inner op is neither a read nor to be evaluated, and has no id of its own. */
#include "model/op.h"

#include "base/mutation.h"
#include "model/kv/move/kv_handover.h"
#include "model/result.h"
#include "model/txn/txn.h"
#include "model/view/op_overlay.h"
#include "table/place.h"

static const struct op_model *model_of(uint16_t opcode)
{
    switch (opcode & 0xff00) {
    case OPCODE_KV: return &kv_model;
    case OPCODE_CATALOG: return &catalog_model;
    case OPCODE_TXN: return &txn_model;
    default: return NULL;
    }
}

static bool may_meet_intents(const struct op_model *model, const struct op_view *view)
{
    return view->counters->transactions != 0 && model == &kv_model;
}

static enum status run_model(const struct op_model *model, const struct op *op, struct op_view *view, struct buf *out)
{
    return may_meet_intents(model, view) ? txn_run_plain(op, view, out) : model->run(op, view, out);
}

bool op_decode(struct bytes in, struct op *out)
{
    struct reader r = reader_of(in);
    struct op op = {.semantics = reader_u8(&r)};
    op.opcode = reader_u16(&r);
    op.flags = reader_u8(&r);
    if (op.flags & OP_HAS_ID) {
        op.session = reader_u64(&r);
        op.sequence = reader_u64(&r);
        op.resolved = reader_u64(&r);
    }
    if (op.flags & OP_SINCE) op.since = reader_u64(&r);
    if (op.flags & OP_PLACED) op.slot = reader_u16(&r);
    if (op.flags & OP_LIMITED) op.answer_mib = reader_u16(&r);
    op.body = reader_bytes(&r, reader_left(&r));
    if (r.failed || op.semantics == 0 || op.slot >= SLOTS) return false;
    if ((op.flags & OP_FREES_SPACE) && !(op.flags & OP_PLACED)) return false;
    if ((op.flags & OP_LIMITED) && op.answer_mib == 0) return false;
    if ((op.flags & OP_SINCE) && !(op.flags & OP_HAS_ID)) return false;
    if ((op.flags & OP_READ) && (op.flags & OP_EVALUATE)) return false;
    *out = op;
    return true;
}

/* The header of an op:
 *
 *   offset  size  meaning
 *   0       1     semantics version, 1
 *   1       2     opcode; the high byte is the model: 0 write set, 1 key-value, 2 catalog, 3 transaction (txn_op.h,
 *                 txn_erase.h, txn_bulk.h)
 *   3       1     flags: 1 has an id, 2 read (never logged), 4 to be evaluated by the leader, 8 has `since`, 16 names
 *                 the slot of its keys, 32 limits its result, 64 background work (cluster version 3)
 *   4       24    session, sequence, resolved: u64 each; only with an id
 *           8     since u64; only with flag 8, which needs an id; else 0
 *           2     slot u16; only with flag 16. Not in ops within a MULTI or a write set: their keys lie where those of
 *                 the whole do
 *           2     u16, not 0; only with flag 32: the MiB that the values in the result may come to, if that is less
 *                 than 576. Ops within a MULTI or a write set share the limit of the whole
 *   then          body
 *
 * An op takes one timestamp, or as many as it can make incarnations (op_timestamps). The next op of the entry begins
 * after them. */
static void put_header(const struct op *op, struct buf *out)
{
    buf_put_u8(out, op->semantics);
    buf_put_u16(out, op->opcode);
    buf_put_u8(out, op->flags);
    if (op->flags & OP_HAS_ID) {
        buf_put_u64(out, op->session);
        buf_put_u64(out, op->sequence);
        buf_put_u64(out, op->resolved);
    }
    if (op->flags & OP_SINCE) buf_put_u64(out, op->since);
    if (op->flags & OP_PLACED) buf_put_u16(out, op->slot);
    if (op->flags & OP_LIMITED) buf_put_u16(out, op->answer_mib);
}

void op_encode(const struct op *op, struct buf *out)
{
    ASSERT(op->semantics != 0);
    put_header(op, out);
    buf_put_bytes(out, op->body);
}

void op_limit_since(uint8_t *encoded, size_t n, hlc_t most)
{
    enum { FLAGS = 3, SINCE = 4 + 24 };
    if (n < SINCE + 8 || !(encoded[FLAGS] & OP_SINCE) || !(encoded[FLAGS] & OP_HAS_ID)) return;
    put_u64(encoded + SINCE, MIN(get_u64(encoded + SINCE), most));
}

/* The checks of a write set are passed over; what is left is the op within. It may not be a write set itself. */
static bool write_set_decode(const struct op *op, struct reader *out_checks, uint64_t *out_count, struct op *out_inner)
{
    struct reader r = reader_of(op->body);
    uint64_t count = reader_varint(&r);
    if (count > reader_left(&r)) return false;
    *out_checks = r;
    *out_count = count;
    for (uint64_t i = 0; i < count; i++) {
        reader_lp(&r);
        reader_u64(&r);
    }
    struct bytes rest = reader_bytes(&r, reader_left(&r));
    return !r.failed && op_decode(rest, out_inner) && out_inner->opcode != OPCODE_WRITE_SET &&
           (out_inner->flags & (OP_READ | OP_EVALUATE | OP_PLACED)) == 0;
}

static bool row_in_partition(struct bytes row, const struct op_view *view)
{
    struct row_parts p;
    return row_parse(row, &p) && p.space == SPACE_HEAD && p.table == view->table && op_here(view, &p.at);
}

static enum status write_set_run(const struct op *op, struct op_view *view, struct buf *out)
{
    struct reader checks;
    uint64_t count;
    struct op inner;
    if (view->put == NULL || !write_set_decode(op, &checks, &count, &inner)) {
        result_error(out, "ERR malformed write set");
        return ST_OK;
    }
    if (inner.semantics > OP_SEMANTICS) return ST_VERSION;
    const struct op_model *model = model_of(inner.opcode);
    if (model == NULL || model->version == NULL) return ST_VERSION;
    if (!handover_serves(&view->counters->handover)) { /* before versions are compared: they may be those of nobody */
        handover_refuse(&view->counters->handover, out);
        return ST_OK;
    }
    for (uint64_t i = 0; i < count; i++) {
        struct bytes row = reader_lp(&checks), value;
        uint64_t expected = reader_u64(&checks);
        if (!row_in_partition(row, view)) return ST_STALE;
        enum status st = view->get_front(view->ctx, row, &value);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        uint64_t found = st == ST_OK ? model->version(value, view->ts) : 0;
        if (found != expected) {
            result_conflict(out);
            return ST_OK;
        }
    }
    inner.answer_mib = op->answer_mib;
    return run_model(model, &inner, view, out);
}

void op_count(struct op_view *v, const struct point *at, int64_t keys, int64_t expires, int64_t garbage)
{
    struct op_counters *c = v->counters;
    c->keys += keys;
    c->expires += expires;
    c->garbage += garbage;
    if (v->mark == NULL || point_compare(at, v->mark) < 0 || MUTATION("split_counts_nothing_since")) return;
    c->behind_keys += keys;
    c->behind_expires += expires;
    c->behind_garbage += garbage;
}

enum status op_run(const struct op *op, struct op_view *view, struct buf *out)
{
    ASSERT(view->get != NULL && view->scan != NULL && view->counters != NULL);
    ASSERT((view->put == NULL) == (view->del == NULL));
    if (op->semantics == 0 || op->semantics > OP_SEMANTICS) return ST_VERSION;
    if (op->flags & OP_PLACED && !dealt_has(view->by, op->slot)) return ST_STALE;
    size_t before = out->n;
    struct op_counters counters = *view->counters;
    struct partitioner by = view->by;
    enum status st;
    if (by.kind != PLACED) view->round_robin = by.kind == DEALT;
    view->by = op_partitioner(op, by);
    if (op->opcode == OPCODE_WRITE_SET) {
        st = write_set_run(op, view, out);
    } else {
        const struct op_model *model = model_of(op->opcode);
        st = model != NULL ? run_model(model, op, view, out) : ST_VERSION;
    }
    view->by = by;
    if (st == ST_OK) {
        ASSERT(out->n > before);
        return ST_OK;
    }
    out->n = before;
    *view->counters = counters;
    return st;
}

uint64_t op_timestamps(const struct op *op)
{
    struct op inner;
    if (op->opcode == OPCODE_WRITE_SET) {
        struct reader checks;
        uint64_t count;
        if (!write_set_decode(op, &checks, &count, &inner)) return 1;
        op = &inner;
    }
    const struct op_model *model = model_of(op->opcode);
    return model != NULL && model->timestamps != NULL ? model->timestamps(op) : 1;
}

hlc_t op_above(const struct op *op)
{
    const struct op_model *model = model_of(op->opcode);
    return model != NULL && model->above != NULL ? model->above(op) : 0;
}

enum status op_evaluate(const struct op *op, struct op_view *view, struct buf *out_op, struct buf *out_result)
{
    ASSERT(op->flags & OP_EVALUATE);
    if (op->semantics == 0 || op->semantics > OP_SEMANTICS) return ST_VERSION;
    const struct op_model *model = model_of(op->opcode);
    if (model == NULL || model->evaluate == NULL) return ST_VERSION;
    struct op_overlay overlay;
    op_overlay_init(&overlay, view);
    overlay.version = model->version;
    overlay.view.by = op_partitioner(op, view->by);
    struct buf inner = {0};
    size_t before = out_result->n;
    enum status st = may_meet_intents(model, view) ? txn_check_plain(op, view) : ST_OK;
    if (st == ST_OK) st = model->evaluate(op, &overlay.view, &inner, out_result);
    if (st != ST_OK) {
        out_result->n = before;
    } else if (inner.n == 0) {
        ASSERT(out_result->n > before);
    } else {
        ASSERT(out_result->n == before);
        struct op head = *op;
        head.opcode = OPCODE_WRITE_SET;
        head.flags = op->flags & (OP_HAS_ID | OP_SINCE | OP_PLACED | OP_LIMITED);
        put_header(&head, out_op);
        buf_put_varint(out_op, overlay.reads.count);
        for (const struct row_node *n = row_tree_first(&overlay.reads); n != NULL; n = row_tree_next(n)) {
            buf_put_lp(out_op, n->key);
            buf_put_u64(out_op, n->number);
        }
        buf_put_bytes(out_op, buf_view(&inner));
    }
    buf_deinit(&inner);
    op_overlay_deinit(&overlay);
    return st;
}

bool op_grows(const struct op *op)
{
    const struct op_model *model = model_of(op->opcode);
    return model != NULL && model->grows != NULL && model->grows(op);
}

void op_reads(const struct op *op, struct op_view *view, op_reads_each each, void *ctx)
{
    struct op inner;
    struct partitioner by = view->by, placed = op_partitioner(op, by);
    if (op->opcode == OPCODE_WRITE_SET) {
        struct reader checks;
        uint64_t count;
        if (!write_set_decode(op, &checks, &count, &inner)) return;
        for (uint64_t i = 0; i < count; i++) {
            struct row_parts p;
            struct bytes row = reader_lp(&checks);
            reader_u64(&checks);
            if (row_parse(row, &p) && p.space == SPACE_HEAD && p.table == view->table)
                each(ctx, row, (struct bytes){0}, true);
        }
        op = &inner;
    }
    view->by = placed;
    const struct op_model *model = model_of(op->opcode);
    if (model != NULL && model->reads != NULL) model->reads(op, view, each, ctx);
    view->by = by;
}

void op_keys(const struct op *op, op_keys_each each, void *ctx)
{
    const struct op_model *model = model_of(op->opcode);
    if (model != NULL && model->keys != NULL) model->keys(op, each, ctx);
}
