/* bundles.c - see bundles.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/bundles.h"

#include "base/cluster_version.h"
#include "base/hash.h"
#include "base/mem.h"
#include "data/batcher.h"
#include "data/data_internal.h"
#include "model/txn/txn_bundle.h"
#include "model/txn/txn_free_locks.h"

#define TURN_NS    (5 * NS_PER_MS) /* for which a request waits for the one ahead of it */
#define TIMEOUT_NS NS_PER_S        /* then each part is sent alone, and heeds its own session's cancel and deadline */

enum { BUSY_PARTS = 2, PART_BYTES_MAX = 2 << 10, BUNDLE_BYTES_MAX = 64 << 10 };

/* 0: its requests are not worth sharing. */
static uint64_t remote_partition(struct data *d, const struct call *c)
{
    const struct gate_partition *p = gate_partition_of(d->gate, c->request.table, &c->request.at);
    bool is_remote = p != NULL && p->leader_node != gate_self(d->gate);
    return is_remote && !d->stopping && gate_has_feature(d->gate, FEATURE_PROMISED_LOCKS) ? p->partition_id : 0;
}

static void begin_bundle(const struct call *like, struct call *out)
{
    struct txn_address to = {like->request.table, like->rows, like->request.at};
    call_init(out, &to, TXN_OP_BUNDLE, (struct txn_header){.owner = 1});
}

/* ---- locks and promises ---- */

/* It lies on the stack of its fiber. */
struct part {
    struct data_session *session;
    struct call *call;
    struct fiber *fiber;
    enum { PART_WAITS, PART_ANSWERED, PART_ALONE } state;
};

static enum lock_mode mode_asked(uint16_t opcode, struct reader body)
{
    struct txn_waiter waiter;
    struct free_locks ask;
    if (opcode == TXN_OP_LOCK_FREE) return free_locks_get(&body, &ask) ? ask.mode : LOCK_NONE;
    return txn_waiter_get(&body, &waiter) ? (enum lock_mode)reader_varint(&body) : LOCK_NONE;
}

/* Only what is seldom refused, and has a short answer. A request that has a place in a queue must keep it. */
static bool suits_bundle(const struct data_session *s, const struct call *c)
{
    uint16_t opcode = c->request.opcode;
    struct reader body = reader_of(buf_view(&c->request.body));
    struct txn_header header;
    if (opcode != TXN_OP_LOCK && opcode != TXN_OP_LOCK_FREE && opcode != TXN_OP_CONFIRM) return false;
    if (s->txn == NULL || s->txn->beat.queued || c->request.body.n > PART_BYTES_MAX || !txn_header_get(&body, &header))
        return false;
    if (s->deadline_ns != 0 && s->deadline_ns < env_now_ns(s->data->env) + TURN_NS + TIMEOUT_NS) return false;
    if (opcode == TXN_OP_CONFIRM) return (header.flags & TXN_FLAG_PROMISE) != 0;
    return header.flags & TXN_FLAG_KEYS_ONLY && mode_asked(opcode, body) == LOCK_KEY_SHARE;
}

static bool take_result(struct call *c, const struct call *bundle, struct bytes result)
{
    if (!txn_answer_get(result, &c->answer)) return false;
    buf_clear(&c->result);
    buf_put_bytes(&c->result, result);
    c->status = ST_OK;
    c->request.seen_hi = bundle->request.seen_hi;
    c->request.consistency.got = bundle->request.consistency.got;
    return txn_answer_get(buf_view(&c->result), &c->answer);
}

/* On the fiber of the first part. */
static void run_parts(struct data *d, void **members, size_t count, bool is_overdue)
{
    struct part **parts = (struct part **)members;
    struct call bundle;
    if (count == 1) {
        session_calls_run_alone(parts[0]->session, parts[0]->call, 1);
        parts[0]->state = PART_ANSWERED;
        return;
    }
    begin_bundle(parts[0]->call, &bundle);
    bundle.request.timeout_ns = TIMEOUT_NS;
    for (size_t i = 0; i < count; i++)
        txn_bundle_put(parts[i]->call->request.opcode, buf_view(&parts[i]->call->request.body), &bundle.request.body);
    calls_run(d, &bundle, 1);
    bool is_answered = bundle.status == ST_OK && bundle.answer.verdict == VERDICT_OK;
    struct reader results = reader_of(is_answered ? bundle.answer.rest : BYTES_LIT(""));
    for (size_t i = 0; i < count; i++) {
        parts[i]->state = take_result(parts[i]->call, &bundle, reader_lp(&results)) ? PART_ANSWERED : PART_ALONE;
        if (i != 0) fiber_wake(parts[i]->fiber);
    }
    call_deinit(&bundle);
}

static uint64_t turn_ns(struct data *d, const void *first_waiting) { return TURN_NS; }

bool bundle_run(struct data_session *s, struct call *c)
{
    static const struct batch_rules rules = {run_parts, turn_ns, BUSY_PARTS, TXN_BUNDLE_PARTS_MAX};
    struct part part = {s, c, fiber_current(), PART_WAITS};
    uint64_t partition_id = suits_bundle(s, c) ? remote_partition(s->data, c) : 0;
    if (partition_id == 0) return false;
    struct batch_lane lane = {&rules, {partition_id, c->rows}};
    struct batch *begun = batch_join(s->data, lane, &part, c->request.body.n, BUNDLE_BYTES_MAX);
    if (begun != NULL) batch_run(begun);
    uint64_t mark = fiber_wait_begin();
    while (part.state == PART_WAITS) fiber_suspend();
    if (begun == NULL) fiber_wait_end(mark, call_time_kind(s->data, c));
    return part.state == PART_ANSWERED;
}

/* ---- releases. A rival may be waiting for one, so they never wait for an earlier request ---- */

struct release {
    struct call call;
    struct point end;
};

static void send_releases(struct data *d, void **members, size_t count, bool is_overdue)
{
    struct release **releases = (struct release **)members;
    struct call bundle;
    if (count == 1) {
        call_send_up_to(d, &releases[0]->call, &releases[0]->end);
    } else {
        begin_bundle(&releases[0]->call, &bundle);
        for (size_t i = 0; i < count; i++) {
            txn_bundle_put(TXN_OP_RELEASE, buf_view(&releases[i]->call.request.body), &bundle.request.body);
            call_deinit(&releases[i]->call);
        }
        call_send_up_to(d, &bundle, &releases[0]->end);
    }
    for (size_t i = 0; i < count; i++) mem_free(releases[i]);
}

void bundle_send_release(struct data *d, struct call *c, const struct site *site)
{
    static const struct batch_rules rules = {send_releases, turn_ns, SIZE_MAX, TXN_BUNDLE_PARTS_MAX};
    if (remote_partition(d, c) == 0) {
        call_send_up_to(d, c, &site->hi);
        return;
    }
    struct release *release = mem_copy(&(struct release){*c, site->hi}, sizeof *release);
    /* A partition keeps its first point, but two sites may have known it with different ends. */
    struct batch_lane lane = {&rules, {site->partition_id, hash64(point_unit(&site->hi), site->hi.slot)}};
    struct batch *begun = batch_join(d, lane, release, 0, SIZE_MAX);
    if (begun != NULL) data_spawn(d, batch_run, begun);
}
