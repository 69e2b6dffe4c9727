/* kv_once.c - writes with an id of their client's: each is executed once, however often it is sent, and what came of it can be asked.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The id is a key, and lies with the keys of the write: so it is written by the same op, moves with them, is copied as they are, and
 * expires as they do. It holds a string: MARK, and the result; nothing behind MARK: it was closed, and will never be executed. */
#include "base/mutation.h"
#include "model/kv_internal.h"

#define MARK            "outcome "
#define RESULT_KEPT_MAX 256u

/* What the id holds; false: something else than an outcome. */
static bool outcome_of(const struct kv_key *id, struct bytes *out_result)
{
    size_t n = sizeof MARK - 1;
    struct bytes text = id->head.text;
    if (id->head.type != KV_STRING || text.n < n || memcmp(text.p, MARK, n) != 0) return false;
    *out_result = bytes_of(text.p + n, text.n - n);
    return out_result->n == 0 || result_check(*out_result);
}

static enum status wrong_id(struct kv_run *run)
{
    return kv_error(run, "WRONGTYPE the id is a key that holds something else");
}

static enum status answer_again(struct kv_run *run, const struct kv_key *id)
{
    struct bytes result;
    if (!outcome_of(id, &result)) return wrong_id(run);
    if (result.n == 0) return kv_error(run, "CLOSED not executed: OUTCOME has closed this id");
    buf_put_bytes(run->out, result);
    return ST_OK;
}

static enum status answer_outcome(struct kv_run *run, const struct kv_key *id)
{
    struct bytes result = {0};
    bool open = id->head.type == KV_NONE;
    if (!open && !outcome_of(id, &result)) return wrong_id(run);
    result_array(run->out, result.n != 0 ? 3 : 1);
    if (result.n == 0) {
        result_simple(run->out, open ? BYTES_LIT("open") : BYTES_LIT("not executed"));
        return ST_OK;
    }
    result_simple(run->out, BYTES_LIT("executed"));
    result_int(run->out, (int64_t)id->head.version);
    buf_put_bytes(run->out, result);
    return ST_OK;
}

/* The body of a ONCE. */
struct once {
    struct bytes id;
    uint64_t ttl_ms;
    bool closes; /* it has no op */
    struct op op;
};

static bool take_once(struct kv_run *run, struct once *out)
{
    struct reader *r = &run->body;
    *out = (struct once){0};
    uint64_t ids = reader_varint(r);
    out->id = reader_lp(r);
    out->ttl_ms = reader_u64(r);
    uint64_t count = reader_varint(r);
    out->closes = count == 0;
    if (run->nested || ids != 1 || out->ttl_ms == 0 || out->ttl_ms > KV_ONCE_MS_MAX || count > 1) return false;
    if (!out->closes && !op_decode(reader_lp(r), &out->op)) return false;
    return reader_done(r) && (out->op.flags & (OP_HAS_ID | OP_PLACED)) == 0 && out->op.opcode != KV_ONCE;
}

/* A transaction that WATCH or IF kept from running leaves its id open: the client's next attempt has the same one. */
static bool aborted(const struct op *op, struct bytes result)
{
    struct reader r = reader_of(result);
    struct result head;
    return op->opcode == KV_MULTI && result_next(&r, &head) && head.tag == 'N';
}

/* The same ONCE around what its op comes to. The id is among the rows read, so it is evaluated again if another attempt gets ahead. */
enum status kv_evaluate_once(struct kv_run *run, struct buf *out_op)
{
    struct kv_key id;
    struct once once;
    if (!take_once(run, &once) || !(once.op.flags & OP_EVALUATE)) return kv_malformed(run);
    if (once.op.semantics > OP_SEMANTICS) return ST_VERSION;
    enum status st = kv_open(run, &id, once.id);
    if (st != ST_OK) return st;
    if (id.head.type != KV_NONE && !MUTATION("once_forgets")) return answer_again(run, &id);
    struct buf *plain = kv_temp(run), *result = kv_temp(run), *body = kv_temp(run);
    st = kv_evaluate_nested(run, &once.op, plain, result);
    if (st != ST_OK) return st;
    if (aborted(&once.op, buf_view(result))) {
        result_nil_array(run->out);
        return ST_OK;
    }
    kv_build_multi(body, &(struct kv_watch){once.id, once.ttl_ms}, 1, 1);
    buf_put_lp(body, buf_view(plain));
    op_encode(&(struct op){.semantics = OP_SEMANTICS, .opcode = KV_ONCE, .body = buf_view(body)}, out_op);
    return ST_OK;
}

enum status kv_op_once(struct kv_run *run)
{
    struct kv_key id;
    struct once once;
    struct buf *kept = kv_temp(run);
    size_t before = run->out->n;
    if (!take_once(run, &once) || once.op.flags & OP_EVALUATE) return kv_malformed(run);
    if (once.op.semantics > OP_SEMANTICS) return ST_VERSION;
    enum status st = kv_open(run, &id, once.id);
    if (st != ST_OK) return st;
    if (id.head.type != KV_NONE && !MUTATION("once_forgets"))
        return once.closes ? answer_outcome(run, &id) : answer_again(run, &id);
    buf_put_bytes(kept, BYTES_LIT(MARK));
    if (!once.closes) {
        st = kv_run_nested(run, &once.op, run->out);
        if (st != ST_OK) return st;
        struct bytes result = bytes_of(run->out->p + before, run->out->n - before);
        if (aborted(&once.op, result)) return ST_OK;
        if (result.n <= RESULT_KEPT_MAX) buf_put_bytes(kept, result);
        else result_too_large(kept);
        st = kv_open(run, &id, once.id); /* rows have changed */
        if (st != ST_OK) return st;
    }
    uint64_t expiry_ms = run->now_ms + once.ttl_ms;
    kv_set_string_as(run, &id, buf_view(kept), KV_FORM_SET, &expiry_ms);
    if (!once.closes) return ST_OK;
    result_array(run->out, 1);
    result_simple(run->out, BYTES_LIT("not executed"));
    return ST_OK;
}

enum status kv_op_outcome(struct kv_run *run)
{
    struct kv_key id;
    enum status st = kv_open(run, &id, run->op->body);
    return st == ST_OK ? answer_outcome(run, &id) : st;
}
