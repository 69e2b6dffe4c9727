/* call.c - sends ops through the router, and suspends the fiber until they are answered.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/large.h"
#include "base/mem.h"
#include "data/data_internal.h"
#include "data/txn/bundles.h"
#include "data/txn/follower_reads.h"
#include "data/txn/forgets.h"
#include "data/txn/promises.h"
#include "model/catalog/catalog.h"
#include "model/op_table.h"
#include "model/result.h"
#include "model/txn/txn_promise.h"
#include "router/gate/gate_patience.h"
#include "router/gate/gate_writer.h"

struct call_group {
    struct fiber *fiber;
    size_t pending;
    const struct call *last; /* to be answered, which the wait is charged to; NULL: none had to wait */
    const struct gate *gate;
};

void call_init(struct call *c, const struct txn_address *to, uint16_t opcode, struct txn_header header)
{
    bool writes = op_writes(opcode);
    *c = (struct call){.rows = to->rows,
                       .request = {.kind = writes ? REQUEST_WRITE : REQUEST_READ,
                                   .table = to->table,
                                   .at = to->at,
                                   .opcode = opcode,
                                   .op_flags = writes ? 0 : OP_READ,
                                   .consistency.after = writes ? 0 : header.above}};
    header.at = to->at;
    buf_reserve(&c->request.body, 256);
    txn_header_put(&header, &c->request.body);
}

void call_deinit(struct call *c)
{
    buf_deinit(&c->request.body);
    buf_deinit(&c->result);
}

void call_count_read(struct data_session *s, const struct call *c)
{
    const struct gate_partition *p = gate_partition_of(s->data->gate, c->request.table, &c->request.at);
    bool at_leader = c->request.consistency.level.kind == LEVEL_STRONG && !c->request.consistency.got.follower;
    if (at_leader && p != NULL && p->leader_node != gate_self(s->data->gate)) s->remote_bytes += c->result.n;
}

static void on_answered(struct request *r)
{
    struct call *c = CONTAINER_OF(r, struct call, request);
    c->status = r->status;
    if (r->status == ST_OK || r->status == ST_LOCKED) large_put(&c->result, r->result, r->result_whole);
    if (r->status == ST_OK && r->kind == REQUEST_WRITE) c->writer = gate_writer(c->group->gate, r);
    c->group->last = c;
    if (--c->group->pending == 0) fiber_wake(c->group->fiber);
    c->group = NULL;
}

static void submit(struct data *d, struct call *c, struct call_group *group)
{
    c->status = ST_OK;
    buf_clear(&c->result);
    if (c->request.kind == REQUEST_READ && gate_read_now(d->gate, &c->request, &c->result)) return;
    c->group = group;
    c->request.done = on_answered;
    group->gate = d->gate;
    group->pending++;
    gate_submit(d->gate, &c->request);
}

static void wait_for_group(const struct call_group *group)
{
    while (group->pending != 0) fiber_suspend();
}

/* A table that has been repartitioned has other partitions, which know nothing of its transactions. */
static bool table_is_gone(struct data *d, const struct call *c)
{
    const struct catalog_table *t = gate_table(d->gate, c->request.table);
    return t != NULL && t->rows > c->rows;
}

static void decode_answer(struct call *c)
{
    struct request *r = &c->request;
    if (c->status != ST_OK && c->status != ST_LOCKED) return;
    if (txn_answer_get(buf_view(&c->result), &c->answer)) {
        c->status = ST_OK;
    } else if (c->status == ST_LOCKED) {
        c->status = ST_OK;
        c->answer = (struct txn_answer){.verdict = VERDICT_BLOCKED};
    } else { /* the partition no longer has the outcome of a write, or a read's result was too large */
        struct reader in = reader_of(buf_view(&c->result));
        struct result result;
        bool has_text = result_next(&in, &result) && result.tag == 'e';
        struct bytes text = has_text ? result.bytes : BYTES_LIT("the answer cannot be read");
        c->status = error_set(&r->err, r->kind == REQUEST_WRITE ? ST_OUTCOME_UNKNOWN : ST_TOO_LARGE, "%.*s",
                              (int)MIN(text.n, 300), (const char *)text.p);
    }
}

static bool asks_for_locks(const struct request *r)
{
    return r->opcode == TXN_OP_LOCK || r->opcode == TXN_OP_LOCK_RANGE || r->opcode == TXN_OP_LOCK_FREE;
}

enum time_kind call_time_kind(struct data *d, const struct call *c)
{
    const struct request *r = &c->request;
    if (asks_for_locks(r) || c->answer.verdict == VERDICT_BLOCKED) return TIME_LOCKS;
    if (r->kind == REQUEST_WRITE) return TIME_CONSENSUS;
    const struct gate_partition *p = gate_partition_of(d->gate, r->table, &r->at);
    return p != NULL && p->leader_node == gate_self(d->gate) ? TIME_DISK : TIME_NODES;
}

/* A write or a lock could take effect after the transaction has cleaned up, so its answer is always awaited. */
static bool may_abandon(struct data *d, const struct call *c)
{
    const struct catalog_table *t = gate_table(d->gate, c->request.table);
    return c->request.kind == REQUEST_READ && !op_has(c->request.opcode, OP_USES_LOCKS) && t != NULL &&
           !definition_agrees(&t->is);
}

/* Suspends the fiber once, unless the session must not go on. `s` may be NULL. A bound of 0 is none. */
static enum status suspend_in_session(struct data_session *s, uint64_t bound_ns, struct error *why)
{
    if (s != NULL) {
        uint64_t now_ns = env_now_ns(s->data->env); /* before the check, so it is before the deadline */
        enum status st = session_check(s, why);
        if (st != ST_OK) return st;
        if (s->deadline_ns != 0 && (bound_ns == 0 || s->deadline_ns - now_ns < bound_ns))
            bound_ns = s->deadline_ns - now_ns;
        s->sleeper = fiber_current();
    }
    if (bound_ns != 0) fiber_suspend_for(bound_ns);
    else fiber_suspend();
    if (s != NULL) s->sleeper = NULL;
    return ST_OK;
}

static void abandon(struct data *d, struct call *c, enum status st, const char *why)
{
    gate_cancel(d->gate, &c->request);
    c->status = error_set(&c->request.err, st, "%s", why);
    c->group->last = c;
    c->group->pending--;
    c->group = NULL;
}

/* As in PostgreSQL, a timeout does not cut the wait for a commit short, which would turn its outcome into "unknown". */
static void wait_or_abandon(struct data_session *s, struct call_group *group, struct call *calls, size_t count)
{
    struct error why;
    enum status st = ST_OK;
    while (group->pending != 0 && st == ST_OK) st = suspend_in_session(s, 0, &why);
    for (struct call *c = calls; st != ST_OK && c < calls + count; c++) {
        if (c->group == NULL) continue;
        if (may_abandon(s->data, c)) abandon(s->data, c, st, why.text);
        else if (st != ST_TIMEOUT || c->request.opcode != TXN_OP_COMMIT) gate_end_patience(s->data->gate, &c->request);
    }
}

static void submit_after_proof(struct data *d, struct data_session *s, struct call *c, struct call_group *group)
{
    enum status st = ST_OK;
    while (follower_read_awaits_proof(c) && st == ST_OK) st = suspend_in_session(s, 0, &c->request.err);
    group->last = c;
    if (st != ST_OK) c->status = st;
    else if (follower_read_proceed(c)) submit(d, c, group);
}

/* This node's disk may have stalled, which must not stop the reads that a leader can answer. */
static void await_followers(struct data *d, struct data_session *s, struct call *calls, size_t count)
{
    struct error why;
    uint64_t until_ns = 0;
    for (struct call *c = calls; c < calls + count; c++) {
        while (c->group != NULL && follower_read_has_proof(c)) {
            uint64_t now_ns = env_now_ns(d->env);
            if (until_ns == 0) until_ns = now_ns + FOLLOWER_PATIENCE_NS;
            if (now_ns >= until_ns) abandon(d, c, ST_BUSY, "this node's follower did not answer in time");
            else if (suspend_in_session(s, until_ns - now_ns, &why) != ST_OK) return;
        }
    }
}

static void await_answers(struct data_session *s, struct call_group *group, struct call *calls, size_t count)
{
    if (s != NULL) wait_or_abandon(s, group, calls, count);
    wait_for_group(group);
    for (struct call *c = calls; c < calls + count; c++) decode_answer(c);
}

static void count_read(struct data *d, const struct call *c)
{
    if (c->status != ST_OK || (c->request.opcode != TXN_OP_READ && c->request.opcode != TXN_OP_SCAN)) return;
    d->shard->stats.reads++;
    d->shard->stats.follower_reads += c->request.consistency.got.follower;
}

/* `s` is NULL if nothing ends the wait. */
static void run_calls(struct data *d, struct data_session *s, struct call *calls, size_t count)
{
    uint64_t mark = fiber_wait_begin();
    struct call_group group = {.fiber = fiber_current()};
    struct txn *t = s != NULL ? s->txn : NULL;
    ASSERT(group.fiber != NULL);
    for (struct call *c = calls; c < calls + count; c++) {
        c->repartitioned = table_is_gone(d, c);
        if (c->repartitioned) {
            c->status = error_set(&c->request.err, ST_NOT_FOUND, "the table was repartitioned");
            continue;
        }
        if (c->request.kind == REQUEST_WRITE) forgets_attach(d, c);
        follower_read_begin(d, t, c);
        if (!follower_read_is_held(c)) submit(d, c, &group);
    }
    for (struct call *c = calls; c < calls + count; c++)
        if (follower_read_is_held(c)) submit_after_proof(d, s, c, &group);
    await_followers(d, s, calls, count);
    await_answers(s, &group, calls, count);
    for (struct call *c = calls; c < calls + count; c++) {
        if (follower_read_end(d, t, c)) {
            submit(d, c, &group);
            await_answers(s, &group, c, 1);
        }
        if (c->request.kind == REQUEST_WRITE) forgets_note_answer(d, c);
        count_read(d, c);
    }
    if (group.last != NULL) fiber_wait_end(mark, call_time_kind(d, group.last));
}

void calls_run(struct data *d, struct call *calls, size_t count) { run_calls(d, NULL, calls, count); }

void session_calls_run_alone(struct data_session *s, struct call *calls, size_t count)
{
    for (size_t i = 0; s->patient && i < count; i++) calls[i].request.timeout_ns = session_timeout_ns(s);
    run_calls(s->data, s, calls, count);
}

void session_calls_run(struct data_session *s, struct call *calls, size_t count)
{
    if (count != 1 || !bundle_run(s, calls)) session_calls_run_alone(s, calls, count);
    for (const struct call *c = calls; c < calls + count; c++)
        if (c->status == ST_OK && asks_for_locks(&c->request))
            session_raise_floor(s, txn_floor_get(buf_view(&c->result)));
}

struct sent_call {
    struct data *data;
    struct call call;
    struct point end;
    void (*done)(void *ctx); /* or NULL */
    void *ctx;
};

/* Sends the same op to the partition after the one that has answered. False: it has not. */
static bool send_on(struct sent_call *sent)
{
    const struct request *r = &sent->call.request;
    struct reader in = reader_of(buf_view(&r->body));
    struct txn_header header;
    struct call next;
    if (!txn_header_get(&in, &header) || point_compare(&r->seen_hi, &header.at) <= 0) return false;
    call_init(&next, &(struct txn_address){r->table, sent->call.rows, r->seen_hi}, r->opcode, header);
    buf_put_bytes(&next.request.body, reader_bytes(&in, reader_left(&in)));
    call_send_and_tell(sent->data, &next, &sent->end, sent->done, sent->ctx);
    return true;
}

static void on_sent_answered(struct request *r)
{
    struct sent_call *sent = CONTAINER_OF(r, struct sent_call, call.request);
    bool goes_on = r->status == ST_OK && point_compare(&r->seen_hi, &sent->end) < 0 && send_on(sent);
    if (!goes_on && sent->done != NULL) sent->done(sent->ctx);
    call_deinit(&sent->call);
    mem_free(sent);
}

void call_send_and_tell(struct data *d, struct call *c, const struct point *end, void (*done)(void *ctx), void *ctx)
{
    d = data_of_default_project(d); /* the call may outlive its project, which releases its locks this way */
    if (d->stopping || table_is_gone(d, c)) {
        call_deinit(c);
        if (done != NULL) done(ctx);
        return;
    }
    struct sent_call *sent = mem_alloc(sizeof *sent);
    *sent = (struct sent_call){d, *c, *end, done, ctx};
    sent->call.request.done = on_sent_answered;
    gate_submit(d->gate, &sent->call.request);
}

void call_send_up_to(struct data *d, struct call *c, const struct point *end)
{
    call_send_and_tell(d, c, end, NULL, NULL);
}

void call_send(struct data *d, struct call *c) { call_send_up_to(d, c, &c->request.at); }

enum status call_error(const struct call *c, struct error *err)
{
    if (c->repartitioned) return error_set(err, ST_CONFLICT, "the table was repartitioned during the transaction");
    if (c->status != ST_OK) return error_set(err, c->status, "%s", c->request.err.text);
    switch (c->answer.verdict) {
    case VERDICT_CONFLICT:
        return error_set(err, ST_CONFLICT, "a concurrent transaction changed a key that this one depends on");
    case VERDICT_LOCK_LOST:
        return error_set(err, ST_CONFLICT,
                         "the transaction lost a lock, because a node failed or was silent for too long");
    case VERDICT_TOO_OLD:
        return error_set(err, ST_TOO_OLD, "snapshot too old: the table no longer has the history that it needs");
    case VERDICT_REFUSED:
        return error_set(err, ST_UNSUPPORTED, "%.*s", (int)MIN(c->answer.rest.n, 300), (const char *)c->answer.rest.p);
    default: return error_set(err, ST_CORRUPT, "a partition gave an answer that does not fit the request");
    }
}

/* `s` may be NULL. */
static enum status run_request(struct data *d, struct data_session *s, struct request *r, struct buf *out_result,
                               struct error *err)
{
    struct call_group group = {.fiber = fiber_current()};
    struct call c = {.request = *r};
    uint64_t mark = fiber_wait_begin();
    submit(d, &c, &group);
    if (s != NULL) wait_or_abandon(s, &group, &c, 1);
    wait_for_group(&group);
    if (group.last != NULL) fiber_wait_end(mark, call_time_kind(d, &c));
    *r = c.request;
    buf_put_bytes(out_result, buf_view(&c.result));
    buf_deinit(&c.result);
    return c.status == ST_OK ? ST_OK : error_set(err, c.status, "%s", r->err.text);
}

enum status request_run(struct data *d, struct request *r, struct buf *out_result, struct error *err)
{
    return run_request(d, NULL, r, out_result, err);
}

enum status session_request_run(struct data_session *s, struct request *r, struct buf *out_result, struct error *err)
{
    return run_request(s->data, s, r, out_result, err);
}
