/* kv_once.c - writes with an id of their client's: each is executed once, however often it is sent, and what came of it can be asked.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The id is a key, and lies with the keys of the write: so it is written by the same op, moves with them, is copied as they are, and
 * expires as they do. It holds a string: MARK, and the result; nothing behind MARK: it was closed, and will never be executed;
 * IN_DOUBT: it was claimed when the table was a multi table (kv_claim.h), and what came of that is not known. */
#include "model/kv/kv_once.h"

#include "base/mutation.h"
#include "model/kv/kv_internal.h"

#define MARK     BYTES_LIT("outcome ")
#define IN_DOUBT BYTES_LIT("?")

void kv_once_keep(struct buf *out, struct bytes result)
{
    if (result.n <= KV_ONCE_RESULT_MAX) buf_put_bytes(out, result);
    else result_too_large(out);
}

void kv_outcome_encode(const struct kv_outcome *o, struct buf *out)
{
    buf_put_bytes(out, MARK);
    kv_once_keep(out, o->is == OUTCOME_OPEN ? IN_DOUBT : o->result);
}

bool kv_outcome_decode(struct bytes text, hlc_t version, struct kv_outcome *out)
{
    struct reader r = reader_of(text);
    if (!bytes_equal(reader_bytes(&r, MARK.n), MARK)) return false;
    *out = (struct kv_outcome){OUTCOME_EXECUTED, version, reader_bytes(&r, reader_left(&r))};
    if (out->result.n == 0) out->is = OUTCOME_CLOSED;
    if (bytes_equal(out->result, IN_DOUBT)) *out = (struct kv_outcome){.is = OUTCOME_OPEN};
    return out->is != OUTCOME_EXECUTED || result_check(out->result);
}

void kv_outcome_repeat(const struct kv_outcome *o, struct buf *out)
{
    if (o->is == OUTCOME_EXECUTED) buf_put_bytes(out, o->result);
    else if (o->is == OUTCOME_CLOSED) result_error(out, "CLOSED not executed: OUTCOME has closed this id");
    else result_error(out, "UNKNOWN an attempt with this id was under way when the table's replication was changed");
}

void kv_outcome_tell(const struct kv_outcome *o, struct buf *out)
{
    static const char *const texts[] = {"open", "not executed", "executed"};
    result_array(out, o->is == OUTCOME_EXECUTED ? 3 : 1);
    result_simple(out, bytes_str(texts[o->is]));
    if (o->is != OUTCOME_EXECUTED) return;
    result_int(out, (int64_t)o->ts);
    buf_put_bytes(out, o->result);
}

static enum status answer(struct kv_run *run, const struct kv_key *id,
                          void (*put)(const struct kv_outcome *o, struct buf *out))
{
    struct kv_outcome o = {.is = OUTCOME_OPEN};
    const struct kv_head *h = &id->head;
    if (h->type != KV_NONE && (h->type != KV_STRING || !kv_outcome_decode(h->text, h->version, &o)))
        return kv_error(run, KV_ONCE_WRONG_ID);
    put(&o, run->out);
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
    if (id.head.type != KV_NONE && !MUTATION("once_forgets")) return answer(run, &id, kv_outcome_repeat);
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
        return answer(run, &id, once.closes ? kv_outcome_tell : kv_outcome_repeat);
    buf_put_bytes(kept, MARK);
    if (!once.closes) {
        st = kv_run_nested(run, &once.op, run->out);
        if (st != ST_OK) return st;
        struct bytes result = bytes_of(run->out->p + before, run->out->n - before);
        if (aborted(&once.op, result)) return ST_OK;
        kv_once_keep(kept, result);
        st = kv_open(run, &id, once.id); /* rows have changed */
        if (st != ST_OK) return st;
    }
    uint64_t expiry_ms = run->now_ms + once.ttl_ms;
    kv_set_string_as(run, &id, buf_view(kept), KV_FORM_SET, &expiry_ms);
    if (once.closes) kv_outcome_tell(&(struct kv_outcome){.is = OUTCOME_CLOSED}, run->out);
    return ST_OK;
}

enum status kv_op_outcome(struct kv_run *run)
{
    struct kv_key id;
    enum status st = kv_open(run, &id, run->op->body);
    return st == ST_OK ? answer(run, &id, kv_outcome_tell) : st;
}
