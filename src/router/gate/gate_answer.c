/* gate_answer.c - what an answer means: the request ends, follows its key elsewhere, or is sent again.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/large.h"
#include "base/mutation.h"
#include "mesh/mesh.h"
#include "model/kv/kv_build.h"
#include "model/kv/kv_span.h"
#include "model/op_table.h"
#include "model/result.h"
#include "model/txn/txn_op.h"
#include "replica/host/host_stall.h"
#include "router/gate/flight_internal.h"
#include "router/gate/gate_role.h"
#include "table/global.h"

#define CUTOVER_BACKOFF (6 * NS_PER_MS) /* a closed partition refuses through its log, which the cutover needs, too */

static bool is_forgotten(const struct flight *f, struct bytes result)
{
    return result.n == 9 && result.p[0] == 'W' && f->request->kind == REQUEST_WRITE;
}

/* The partition does not know this gate's session (any more), and has forgotten some. If this was the only attempt it was not
 * executed, for it was refused; so it is sent as an op made after that. If there were others, one of them may have been. */
static void on_forgotten(struct flight *f, struct bytes result)
{
    struct place *p = f->place;
    p->since = MAX(p->since, get_u64(result.p + 1));
    if (f->unknown || f->sends != 1) {
        flight_finish(f, ST_OUTCOME_UNKNOWN, (struct bytes){0}, "its outcome is not kept any more: its id is too old");
        return;
    }
    f->sends = 0;
    memset(f->open_tags, 0, sizeof f->open_tags);
    unqueue(f);
    f->state = FLIGHT_NEW;
    flight_encode_op(f);
    flight_dispatch(f);
}

void flight_answer_anew(struct flight *f, void (*put)(struct buf *out))
{
    struct buf result = {0};
    put(&result);
    flight_finish(f, ST_OK, buf_view(&result), NULL);
    buf_deinit(&result);
}

void gate_put_apart(struct buf *out)
{
    result_error(out, "CROSSSLOT Keys in request are no longer stored together: the table was repartitioned");
}

static void put_again(struct buf *out)
{
    result_error(out, "TRYAGAIN the table is being repartitioned: ask again in a moment, from the beginning");
}

void flight_end_other_kind(struct flight *f)
{
    flight_body_back(f);
    flight_finish(f, ST_MOVED, (struct bytes){0}, GATE_OTHER_KIND);
}

/* As on_handed_over, where the successor has other ops: whoever asked has to ask anew, once this node knows the table as it is. */
static void on_other_kind(struct flight *f, uint32_t rows)
{
    const struct catalog_table *t = catalog_table(f->gate->catalog, f->request->table);
    if (rows != 0 && t != NULL && t->rows == rows) {
        flight_end_other_kind(f);
        return;
    }
    if (link_linked(&f->order)) link_remove(&f->order); /* so that it gets another number */
    flight_encode_op(f);
    f->backoff_ns = CUTOVER_BACKOFF;
    flight_retry_later(f, env_now_ns(f->gate->env));
}

/* The table is being repartitioned. The op was not executed, nor will it ever be under its id: it is sent as a new one, to where its
 * key is now, or again in a moment, if that is not certain yet. */
static void on_handed_over(struct flight *f, struct bytes result)
{
    struct request *r = f->request;
    struct reader in = reader_of(bytes_of(result.p + 1, result.n - 1));
    uint32_t rows = reader_u32(&in);
    struct partitioner by = {.kind = reader_u8(&in)};
    by.argument = reader_u16(&in);
    uint64_t id, gained;
    struct op op;
    f->unknown = false;
    f->sends = 0;
    memset(f->open_tags, 0, sizeof f->open_tags);
    if (r->op_flags & OP_PLACED || is_dealt(by)) {
        on_other_kind(f, rows);
        return;
    }
    if (r->spans) {
        flight_answer_anew(f, kv_put_parted);
        return;
    }
    bool ok = op_decode(buf_view(&f->op), &op);
    ASSERT(ok);
    struct aim a = gate_aim_at(&op, by);
    if (!a.found || a.apart) {
        flight_answer_anew(f, a.found ? gate_put_apart : put_again);
        return;
    }
    if (rows != 0 && kv_watches(&op)) { /* versions that were given there mean nothing here */
        flight_answer_anew(f, result_nil_array);
        return;
    }
    bool known = rows != 0 && catalog_route(f->gate->catalog, rows, &a.at, &id, &gained);
    if (known) {
        r->rows = rows;
        r->at = a.at;
        f->place = gate_place(f->gate, id);
        f->gained = gained;
    }
    if (link_linked(&f->order)) link_remove(&f->order); /* so that it gets another number */
    flight_encode_op(f);
    f->backoff_ns = CUTOVER_BACKOFF;
    if (!known) {
        flight_retry_later(f, env_now_ns(f->gate->env));
        return;
    }
    unqueue(f);
    f->state = FLIGHT_NEW;
    flight_dispatch(f);
}

struct salted_ctx {
    const struct catalog *catalog;
    const struct catalog_table *table;
    bool found;
};

static bool find_salted(void *ctx, struct bytes key, bool read)
{
    struct salted_ctx *c = ctx;
    const struct catalog_table *parts = catalog_parts_of(c->catalog, c->table, key);
    (void)read;
    c->found = parts != NULL && parts->salt.state == SALT_SALTED;
    return !c->found;
}

/* The op was not executed, nor will it ever be under its id. If its door knew that the key is salted, asking again does not help. */
static void on_sealed(struct flight *f)
{
    struct gate *g = f->gate;
    struct request *r = f->request;
    struct salted_ctx c = {.catalog = g->catalog, .table = catalog_table(g->catalog, r->table)};
    flight_body_back(f);
    if (c.table != NULL && !gate_is_outdated(g, r))
        op_keys(&(struct op){.opcode = r->opcode, .body = buf_view(&r->body)}, find_salted, &c);
    flight_finish(f, c.found ? ST_DENIED : ST_MOVED, (struct bytes){0}, c.found ? GATE_KEY_SALTED : GATE_KEY_MOVES);
}

/* It has waited as long as a replica keeps one that waits. */
static bool waits_on(const struct flight *f, struct bytes result)
{
    return is_await(f) && result.n == 1 && (result.p[0] == 'N' || result.p[0] == 'n');
}

bool flight_follow(struct flight *f, uint64_t partition_id, uint64_t gained)
{
    if (gained <= f->gained) return false;
    f->gained = gained;
    f->place = gate_place(f->gate, partition_id);
    return true;
}

/* A COMMIT of nothing, whose deadline has passed: it changes nothing, and is answered VERDICT_ABORTED. It names no real owner, so
 * that the leader releases no locks for it. */
static void put_expired_commit(const struct point *at, struct buf *out)
{
    txn_header_put(&(struct txn_header){.at = *at, .owner = 1, .attempt = 1}, out);
    buf_put_varint(out, 0);         /* opened */
    buf_put_varint(out, 1);         /* not_after */
    buf_put_lp(out, BYTES_LIT("")); /* participants */
}

/* A PREPARE or COMMIT has met a lock, but another copy of it may have been applied, or still be on its way. It must not wait for
 * the lock, whose holder may wait for what the transaction has prepared elsewhere. So an op that is always refused takes its place,
 * under the same id. Whichever of the two is logged first gives the outcome of both.
 *
 * The same settles a spanning op whose keys have been parted. Both ops run only in the partition of the first key, which has
 * inherited the outcomes of those that had the key before. */
static void void_op(struct flight *f)
{
    struct buf body = {0}, encoded = {0};
    struct op op;
    bool ok = op_decode(buf_view(&f->op), &op);
    ASSERT(ok);
    if (f->request->spans) kv_build_parted(&body, &op);
    else put_expired_commit(&f->request->at, &body);
    op.opcode = f->request->spans ? KV_EFFECT : TXN_OP_COMMIT;
    op.body = buf_view(&body);
    op_encode(&op, &encoded);
    buf_deinit(&body);
    flight_body_back(f);
    buf_clear(&f->copy);
    buf_deinit(&f->op);
    f->op = encoded;
}

void flight_on_outcome(struct flight *f, enum status st, bool maybe, store_addr_t leader, struct bytes result)
{
    struct gate *g = f->gate;
    struct place *p = f->place;
    uint64_t now = env_now_ns(g->env);
    if (st == ST_OK) {
        if (f->target != 0 && !f->near) gate_learn_leader(g, p, f->target);
        if (is_forgotten(f, result)) {
            on_forgotten(f, result);
        } else if (is_handed_over(result)) {
            on_handed_over(f, result);
        } else if (is_sealed(result)) {
            on_sealed(f);
        } else if (waits_on(f, result)) {
            unqueue(f);
            f->request->attempts = 0;
            flight_dispatch(f);
        } else {
            flight_finish(f, ST_OK, result, NULL);
        }
        return;
    }
    if (!maybe && f->sends > 0) f->sends--; /* that one was not executed, nor will be */
    f->unknown = f->unknown || (maybe && f->request->kind == REQUEST_WRITE);
    f->busy = f->busy || st == ST_BUSY;
    /* A new leader is busy until it has applied the bulk runs that were queued, of which this may be one. */
    if (st == ST_BUSY && f->unknown && f->request->op_flags & OP_BACKGROUND && f->request->timeout_ns != 0)
        f->request->deadline_ns = MAX(f->request->deadline_ns, now + f->request->timeout_ns);
    f->locked = st == ST_LOCKED;
    bool settled = f->request->kind != REQUEST_WRITE || (!f->unknown && f->sends == 0);
    if (f->locked && settled && txn_is_op(f->request->opcode)) { /* a coordinator decides for itself how to wait */
        flight_finish(f, ST_LOCKED, result, "a key is locked by another transaction");
        return;
    }
    bool is_piece = op_has(f->request->opcode, OP_HAS_ITEMS);
    if (f->locked && is_piece && !MUTATION("txn_resent_piece_waits_for_lock")) void_op(f);
    if (f->request->spans && (st == ST_MOVED || st == ST_LOCKED || st == ST_DISK_FULL)) {
        if (settled || MUTATION("resent_span_is_parted")) {
            flight_answer_anew(f, kv_put_parted);
            return;
        }
        void_op(f);
    }
    /* A transaction has few requests under way, so waiting is what slows its client down, and a refusal would waste its work. */
    bool waits_for_room = st == ST_OVERLOADED && g->has_patience && txn_is_op(f->request->opcode) &&
                          !MUTATION("full_queue_fails_commits");
    f->busy = f->busy || waits_for_room;
    if (st == ST_OVERLOADED && !f->unknown && !waits_for_room) {
        flight_finish(f, ST_OVERLOADED, (struct bytes){0}, "the partition's queue is full: try again later");
        return;
    }
    if (st == ST_DISK_FULL && !f->unknown) {
        flight_finish(f, ST_OVERLOADED, (struct bytes){0},
                      "the disk is full: only deletes and drops are taken until there is space again");
        return;
    }
    if (st == ST_READ_ONLY && !f->unknown && g->role != CLUSTER_PRIMARY) { /* else one of the two catalogs is behind */
        struct error why;
        (void)cluster_role_check_writable(gate_role(g), &why);
        flight_finish(f, ST_READ_ONLY, (struct bytes){0}, why.text);
        return;
    }
    if (st == ST_INVALID) {
        flight_finish(f, ST_INVALID, (struct bytes){0}, "the op is malformed");
        return;
    }
    if (st == ST_STALE || st == ST_READ_ONLY) { /* that store's catalog is on its way here, or this one's there */
        flight_retry_later(f, now);
        return;
    }
    if (st == ST_MOVED) { /* whoever has the point is there now, or in a moment */
        if (p->partition_id != f->asked && f->request->attempts < 8) {
            unqueue(f);
            flight_dispatch(f);
            return;
        }
        flight_retry_later(f, now);
        return;
    }
    if (st == ST_UNAVAILABLE && !f->unknown) { /* nobody else can have it, and it won't come back by waiting */
        char why[300];
        snprintf(why, sizeof why, "%.*s", (int)MIN(result.n, sizeof why - 1),
                 result.n != 0 ? (const char *)result.p : "");
        flight_finish(f, ST_UNAVAILABLE, (struct bytes){0}, why);
        return;
    }
    if (st == ST_NOT_LEADER && bytes_equal(result, REFUSED_IN_STALL) && !MUTATION("stalled_election_not_awaited"))
        p->leader_heard_ns = now;
    if (st == ST_NOT_LEADER && leader != 0 && leader != f->target) {
        gate_learn_leader(g, p, leader);
        if (f->request->attempts < 8) {
            unqueue(f);
            flight_dispatch(f);
            return;
        }
    } else if (st == ST_NOT_LEADER && p->leader == f->target) {
        /* This answer may be older than the news that it leads; of a replica on this node there will be news if it does not. */
        if (p->own) p->doubted = true;
        else gate_learn_leader(g, p, 0);
    }
    flight_retry_later(f, now);
}

bool flight_is_near_answer(struct flight *f, enum status st, struct bytes result)
{
    if (st == ST_STALE || (st == ST_OK && !is_handed_over(result) && !is_sealed(result))) return true;
    if (st == ST_LOCKED && level_is_global(&f->request->consistency.level)) return true; /* the leader would wait too */
    f->gate->stats.near_refused++;
    f->near = false;
    f->near_refused = true;
    f->sends = 0;
    memset(f->open_tags, 0, sizeof f->open_tags); /* what else is said of that attempt does not count */
    unqueue(f);
    flight_dispatch(f);
    return false;
}

void flight_follow_heir(struct flight *f, struct replica *replica)
{
    struct replica *heir = replica_heir(replica, &f->request->at);
    if (heir != NULL) flight_follow(f, replica_partition(heir), replica_gained(heir));
}

/* Such a result ends its request at once. */
static bool is_large(struct bytes result) { return result.n > LARGE_MIN; }

void flight_here_done(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct flight *f = CONTAINER_OF(q, struct flight, here);
    if (f->abandoned) {
        flight_release(f);
        return;
    }
    f->state = FLIGHT_NEW;
    if (f->near && !flight_is_near_answer(f, st, result)) return;
    if (st == ST_OK) {
        if (is_large(result)) f->request->result_whole = q->result_whole;
        f->request->seen_hi = q->seen_hi;
        f->request->seen_before = q->seen_before;
        f->request->consistency.got = q->consistency.got;
        f->request->consistency.generation = q->consistency.generation;
    }
    if (st == ST_MOVED) flight_follow_heir(f, q->replica);
    flight_on_outcome(f, st, maybe, q->replica != NULL ? replica_leader_store(q->replica) : 0, result);
}

/* The replica has the request and works at it, or its answer is on the way. */
static void on_note(struct flight *f, const struct reply_head *p)
{
    if (f->state != FLIGHT_SENT || p->request_id % TAGS != f->tag || p->result.n != 8) return;
    uint64_t bytes = MIN(get_u64(p->result.p), UINT32_MAX);
    f->patient_ns = env_now_ns(f->gate->env) + REQUEST_PATIENCE_NS + bytes * SLOW_NS_PER_BYTE;
}

/* A store still has these awaits, so they count as just sent. `complete_for` is that store if it has no others, and otherwise 0. */
static void on_awaits_listed(struct gate *g, struct bytes ids, store_addr_t complete_for)
{
    uint64_t now = env_now_ns(g->env);
    struct link *next;
    for (struct reader in = reader_of(ids); reader_left(&in) >= sizeof(uint64_t);) {
        uint64_t id = reader_u64(&in);
        struct flight *f = map_get(&g->flights, id >> TAG_BITS);
        if (f == NULL || !is_await(f) || f->state != FLIGHT_SENT || id % TAGS != f->tag) continue;
        unqueue(f);
        f->sent_ns = now;
        list_push_back(&g->awaits_sent, &f->queue);
    }
    for (struct link *k = list_first(&g->awaits_sent); k != NULL && complete_for != 0; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        next = list_next(&g->awaits_sent, k);
        if (f->target == complete_for && f->sent_ns < now) flight_retry_later(f, now);
    }
}

/* Is this the first answer to that attempt? The network may bring it again, long after it was acted upon. */
static bool first_answer(struct flight *f, unsigned tag)
{
    uint64_t bit = 1ull << tag % 64;
    bool open = (f->open_tags[tag / 64] & bit) != 0;
    f->open_tags[tag / 64] &= ~bit;
    return open;
}

void gate_deliver(struct gate *g, const struct mesh_frame *frame)
{
    struct reply_head p;
    if (!reply_decode(frame->body, &p)) return;
    if (p.status == ST_NOT_READY && p.partition_id == 0) {
        on_awaits_listed(g, p.result, p.leader);
        return;
    }
    struct flight *f = map_get(&g->flights, p.request_id >> TAG_BITS);
    /* An answer to an attempt given up on is as good as one to the last: the op id is the same. */
    if (f == NULL || f->place == NULL || f->state == FLIGHT_HERE) return;
    if (p.status == ST_NOT_READY) {
        on_note(f, &p);
        return;
    }
    if (f->near && (f->state != FLIGHT_SENT || p.request_id % TAGS != f->tag ||
                    !flight_is_near_answer(f, (enum status)p.status, p.result)))
        return;
    /* A refusal ends the attempt that it is of, and no other. What was done was done, however often it is said. */
    bool refused = p.status != ST_OK || is_forgotten(f, p.result) || is_handed_over(p.result);
    if (!first_answer(f, (unsigned)(p.request_id % TAGS)) && refused) return;
    /* An await is renewed by the end of its last attempt only: else one that was sent twice would stay two for ever. */
    if (f->state == FLIGHT_SENT && p.request_id % TAGS != f->tag && p.status == ST_OK && waits_on(f, p.result)) return;
    if (f->place->partition_id != p.partition_id && !flight_follow(f, p.partition_id, p.gained)) {
        /* Of the partition that had the point before: what was asked of it since then has gone elsewhere. */
        if (refused && !p.maybe_executed && f->sends > 0) f->sends--;
        f->unknown = f->unknown || (refused && p.maybe_executed && f->request->kind == REQUEST_WRITE);
        if (refused) return;
        f->target = 0;
    }
    if (f->state == FLIGHT_WAIT && p.status != ST_OK) return;
    if (store_addr_node(f->target) != frame->from_node) {
        if (f->state == FLIGHT_SENT && p.status != ST_OK) return;
        f->target = 0; /* who answered is not who was asked last: it says nothing about that one */
    }
    if (p.status == ST_OK) {
        if (f->request->kind == REQUEST_WRITE) {
            f->place->written_ns = env_now_ns(g->env);
            f->place->written_sent_ns = f->sent_ns;
        }
        if (is_large(p.result)) f->request->result_whole = frame->whole;
        f->request->seen_hi = p.seen_hi;
        f->request->seen_before = p.seen_before;
        f->request->consistency.got = p.got;
        f->request->consistency.generation = p.generation;
        f->request->consistency.got.node_id = frame->from_node;
    }
    flight_on_outcome(f, (enum status)p.status, p.maybe_executed, p.leader, p.result);
}
