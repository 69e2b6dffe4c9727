/* kv_multi.c - several ops as one: MULTI with its watches and conditions, EFFECT, IF_THEN, and their evaluation.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "model/kv/kv_internal.h"
#include "model/kv/move/kv_handover.h"
#include "model/kv/move/kv_seal.h"
#include "model/kv/types/rank_tree.h"

/* A sub-op is a plain op of this model: no MULTI within, no id, nothing to be evaluated. may_hold: it may have one in turn. */
static bool take_sub_op(struct reader *r, bool may_hold, struct op *out)
{
    struct bytes encoded = reader_lp(r);
    return !r->failed && op_decode(encoded, out) && (out->flags & (OP_HAS_ID | OP_PLACED)) == 0 &&
           out->opcode != KV_MULTI && (may_hold || (out->opcode != KV_EFFECT && out->opcode != KV_IF_THEN));
}

/* Passes over the watches. `*out_met` is false if one has changed. */
static enum status take_watches(struct kv_run *run, bool *out_met, bool *out_malformed)
{
    *out_met = true;
    uint64_t count = reader_varint(&run->body);
    for (uint64_t i = 0; i < count && !run->body.failed; i++) {
        struct kv_key k;
        struct bytes key = reader_lp(&run->body);
        uint64_t version = reader_u64(&run->body);
        if (run->body.failed) break;
        enum status st = kv_open_front(run, &k, key);
        if (st != ST_OK) return st;
        if (kv_watch_version(&k) != version && !MUTATION("watch_ignored")) *out_met = false;
    }
    *out_malformed = run->body.failed;
    return ST_OK;
}

/* Checks the sub-ops' encodings, so that nothing is half done. */
static bool sub_ops_well_formed(struct reader r, uint64_t count, bool may_hold)
{
    struct op sub;
    if (count > KV_MULTI_OPS_MAX) return false;
    for (uint64_t i = 0; i < count; i++) {
        if (!take_sub_op(&r, may_hold, &sub) || (sub.flags & OP_EVALUATE)) return false;
        if (sub.semantics > OP_SEMANTICS) return true; /* running it says ST_VERSION */
    }
    return reader_done(&r);
}

/* The conditions in front of a MULTI's other ops, and which of these are to be run. */
struct branches {
    uint64_t ifs;
    struct buf *answers; /* theirs */
    bool runs;           /* what comes next */
    bool none;           /* they are not all met, and there is no ELSE */
};

/* Takes the IFs off ops; `count` is that of all ops. */
static enum status take_ifs(struct kv_run *run, struct reader *ops, uint64_t count, struct branches *out)
{
    struct op sub;
    struct reader next = *ops;
    *out = (struct branches){.runs = true};
    for (; out->ifs < count && take_sub_op(&next, true, &sub) && sub.opcode == KV_IF; out->ifs++) {
        if (out->answers == NULL) out->answers = kv_temp(run);
        if (sub.semantics > OP_SEMANTICS) return ST_VERSION;
        size_t at = out->answers->n;
        struct result met;
        enum status st = kv_run_nested(run, &sub, out->answers);
        if (st != ST_OK) return st;
        struct reader answer = reader_of(bytes_of(out->answers->p + at, out->answers->n - at));
        out->runs = result_next(&answer, &met) && met.tag == 'i' && met.number == 1 && out->runs;
        *ops = next;
    }
    out->none = !out->runs;
    struct reader rest = *ops;
    for (uint64_t i = out->ifs; out->none && i < count && take_sub_op(&rest, true, &sub); i++)
        out->none = sub.opcode != KV_ELSE;
    return ST_OK;
}

/* Is the op not to be run? Then it is answered. */
static bool passed_over(struct branches *b, const struct op *sub, struct buf *out)
{
    if (sub->opcode == KV_ELSE) {
        b->runs = !b->runs;
        result_int(out, b->runs);
        return true;
    }
    if (!b->runs) result_nil(out);
    return !b->runs;
}

enum status kv_op_multi(struct kv_run *run)
{
    struct branches branches;
    bool met, malformed;
    enum status st = take_watches(run, &met, &malformed);
    if (st != ST_OK) return st;
    uint64_t count = reader_varint(&run->body);
    if (malformed || !sub_ops_well_formed(run->body, count, true)) return kv_malformed(run);
    if (met) st = take_ifs(run, &run->body, count, &branches);
    if (st != ST_OK) return st;
    if (!met || branches.none) {
        result_nil_array(run->out);
        return ST_OK;
    }
    result_array(run->out, count);
    if (branches.ifs != 0) buf_put_bytes(run->out, buf_view(branches.answers));
    for (uint64_t i = branches.ifs; i < count && st == ST_OK; i++) {
        struct op sub;
        bool ok = take_sub_op(&run->body, true, &sub);
        ASSERT(ok);
        if (passed_over(&branches, &sub, run->out)) continue;
        rank_series_next(run, &sub);
        st = sub.semantics > OP_SEMANTICS ? ST_VERSION : kv_run_nested(run, &sub, run->out);
    }
    return rank_series_end(run, st);
}

enum status kv_op_effect(struct kv_run *run)
{
    struct bytes result = reader_lp(&run->body);
    uint64_t count = reader_varint(&run->body);
    /* The sub-ops must not be effects in turn: that bounds the depth. */
    if (run->body.failed || !result_check(result) || !sub_ops_well_formed(run->body, count, false))
        return kv_malformed(run);
    for (uint64_t i = 0; i < count; i++) {
        struct op sub;
        struct buf *ignored = kv_temp(run);
        bool ok = take_sub_op(&run->body, false, &sub);
        ASSERT(ok);
        if (sub.semantics > OP_SEMANTICS) return ST_VERSION;
        enum status st = kv_run_nested(run, &sub, ignored);
        if (st != ST_OK) return st;
    }
    buf_put_bytes(run->out, result);
    return ST_OK;
}

#define UNMET "UNMET not executed: what IF asks for is not so"

enum status kv_op_if_then(struct kv_run *run)
{
    bool met, malformed;
    struct op then;
    enum status st = kv_take_if(run, &met, &malformed);
    if (st != ST_OK) return st;
    if (malformed || reader_varint(&run->body) != 1 || !sub_ops_well_formed(run->body, 1, false))
        return kv_malformed(run);
    if (!met) return kv_error(run, UNMET);
    bool ok = take_sub_op(&run->body, false, &then);
    ASSERT(ok);
    return then.semantics > OP_SEMANTICS ? ST_VERSION : kv_run_nested(run, &then, run->out);
}

/* An IF_THEN around an op that is to be evaluated: what that comes to, behind the same condition. */
static enum status evaluate_if_then(struct kv_run *run, struct buf *out_op, struct buf *out_result)
{
    bool met, malformed;
    struct op then, effect;
    struct bytes condition = bytes_of(run->body.p, reader_left(&run->body));
    enum status st = kv_take_if(run, &met, &malformed);
    if (st != ST_OK) return st;
    condition.n -= reader_left(&run->body);
    if (malformed || reader_varint(&run->body) != 1 || !take_sub_op(&run->body, false, &then)) {
        result_error(out_result, "ERR malformed operation");
        return ST_OK;
    }
    if (!met) {
        result_error(out_result, UNMET);
        return ST_OK;
    }
    struct kv_run one;
    struct buf *encoded = kv_temp(run), *body = kv_temp(run);
    kv_run_init(&one, &then, run->view, run->made, out_result);
    one.nested = true;
    st = kv_evaluate_one(&one, encoded, out_result);
    kv_run_deinit(&one);
    if (st != ST_OK || encoded->n == 0) return st;
    bool ok = op_decode(buf_view(encoded), &effect);
    ASSERT(ok && effect.opcode == KV_EFFECT);
    struct reader r = reader_of(effect.body);
    buf_put_lp(body, reader_lp(&r));
    buf_put_varint(body, reader_varint(&r) + 1);
    kv_build_multi_op(body, KV_IF, 0, condition);
    buf_put_bytes(body, bytes_of(r.p, reader_left(&r)));
    op_encode(&(struct op){.semantics = OP_SEMANTICS, .opcode = KV_EFFECT, .body = buf_view(body)}, out_op);
    return ST_OK;
}

/* An op that does nothing but answer that. */
static void put_answer(struct kv_run *run, struct bytes result, struct buf *out)
{
    struct buf *effect = kv_temp(run);
    buf_put_lp(effect, result);
    buf_put_varint(effect, 0);
    op_encode(&(struct op){.semantics = OP_SEMANTICS, .opcode = KV_EFFECT, .body = buf_view(effect)}, out);
}

/* Runs the MULTI on the leader's overlay, and writes it again with the evaluated ops in the place of what they came from.
 * The overlay remembers every head that any of them read: unchanged heads make the same results. */
static enum status evaluate_multi(struct kv_run *run, struct buf *out_op, struct buf *out_result)
{
    bool met, malformed;
    struct bytes before = bytes_of(run->body.p, reader_left(&run->body));
    enum status st = take_watches(run, &met, &malformed);
    if (st != ST_OK) return st;
    struct bytes watches = bytes_of(before.p, before.n - reader_left(&run->body));
    uint64_t count = reader_varint(&run->body);
    if (malformed || count > KV_MULTI_OPS_MAX) count = UINT64_MAX;
    if (!met && count != UINT64_MAX) {
        result_nil_array(out_result);
        return ST_OK;
    }
    struct buf *body = kv_temp(run), *encoded = kv_temp(run), *ignored = kv_temp(run);
    struct branches branches;
    buf_put_bytes(body, watches);
    buf_put_varint(body, count);
    before = bytes_of(run->body.p, reader_left(&run->body));
    st = take_ifs(run, &run->body, count, &branches);
    if (st != ST_OK) return st;
    if (branches.none) {
        result_nil_array(out_result);
        return ST_OK;
    }
    buf_put_bytes(body, bytes_of(before.p, before.n - reader_left(&run->body)));
    for (uint64_t i = branches.ifs; i < count; i++) {
        struct op sub;
        if (!take_sub_op(&run->body, true, &sub)) {
            result_error(out_result, "ERR malformed operation");
            return ST_OK;
        }
        if (sub.semantics > OP_SEMANTICS) return ST_VERSION;
        buf_clear(encoded);
        buf_clear(ignored);
        if (passed_over(&branches, &sub, ignored)) {
            if (sub.flags & OP_EVALUATE) put_answer(run, buf_view(ignored), encoded);
            else op_encode(&sub, encoded);
            buf_put_lp(body, buf_view(encoded));
            continue;
        }
        if (sub.flags & OP_EVALUATE) {
            st = kv_evaluate_nested(run, &sub, encoded, ignored);
            if (st != ST_OK) return st;
            bool ok = op_decode(buf_view(encoded), &sub);
            ASSERT(ok);
        } else {
            op_encode(&sub, encoded);
        }
        buf_put_lp(body, buf_view(encoded));
        st = kv_run_nested(run, &sub, ignored);
        if (st != ST_OK) return st;
    }
    op_encode(&(struct op){.semantics = OP_SEMANTICS, .opcode = KV_MULTI, .body = buf_view(body)}, out_op);
    return ST_OK;
}

static enum status evaluate(struct kv_run *run, struct buf *out_op)
{
    switch (run->op->opcode) {
    case KV_ONCE: return kv_evaluate_once(run, out_op);
    case KV_MULTI: return evaluate_multi(run, out_op, run->out);
    case KV_IF_THEN: return evaluate_if_then(run, out_op, run->out);
    default: return kv_evaluate_one(run, out_op, run->out);
    }
}

enum status kv_evaluate_nested(struct kv_run *run, const struct op *sub, struct buf *out_op, struct buf *out_result)
{
    struct kv_run one;
    kv_run_init(&one, sub, run->view, run->made, out_result);
    one.nested = true;
    enum status st = evaluate(&one, out_op);
    kv_run_deinit(&one);
    if (st == ST_OK && out_op->n == 0) put_answer(run, buf_view(out_result), out_op); /* an error, most likely */
    return st;
}

/* Whether it was applied before is known where the log is applied, and so is whether the partition serves again by then: if it does, 'V'
 * has the op evaluated once more. */
static void refuse_when_applied(struct buf *out_op, void (*put)(struct buf *out))
{
    struct buf body = {0}, result = {0};
    put(&result);
    buf_put_lp(&body, buf_view(&result));
    buf_deinit(&result);
    buf_put_varint(&body, 0);
    op_encode(&(struct op){.semantics = OP_SEMANTICS, .opcode = KV_EFFECT, .body = buf_view(&body)}, out_op);
    buf_deinit(&body);
}

enum status kv_evaluate(const struct op *op, struct op_view *view, struct buf *out_op, struct buf *out_result)
{
    struct kv_made made = kv_made_for(op);
    struct kv_run run;
    bool serves = handover_serves(&view->counters->handover), sealed = false;
    enum status st = serves ? kv_names_sealed(op, view, &sealed) : ST_OK;
    if (st != ST_OK) return st;
    if (!serves || sealed) {
        refuse_when_applied(out_op, sealed ? result_sealed : result_conflict);
        return ST_OK;
    }
    kv_run_init(&run, op, view, &made, out_result);
    st = evaluate(&run, out_op);
    kv_run_deinit(&run);
    if (st != ST_OK) buf_clear(out_op);
    return st;
}
