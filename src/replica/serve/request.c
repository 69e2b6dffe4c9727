/* request.c - requests that come from a gate elsewhere: decoded, submitted, answered over the mesh.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "base/large.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "mesh/mesh_silence.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_standby.h"
#include "model/txn/txn_proof.h"
#include "replica/host/host_internal.h"
#include "replica/host/host_stall.h"
#include "replica/serve/long_awaits.h"
#include "replica/serve/proofs.h"
#include "replica/serve/replay.h"
#include "replica/shared/permits.h"

/* The body of MESH_REQUEST:
 *
 *   field       size    meaning
 *   request id  u64     The router's. Its low 8 bits count attempts, so that an answer ends the attempt that it belongs
 *                       to.
 *   life        u64     Random, not 0, and new with each start of the router.
 *   attempt     u64     Counts from 1 what this router has sent to this store by this lane. The store takes each number
 *                       once (replay.h).
 *   bulk        u8      The lane: 0 urgent, 1 bulk.
 *   table       u32
 *   epoch       u64     Of the router's catalog. The store answers "stale" if the table was changed or dropped since.
 *   partition   u64
 *   point
 *   elsewhere   u8      The op id was made for the partition that had the point before.
 *   kind        u8      1 write, 2 read, 3 wait. 4 await: a read that is answered once it is not nil, or after `wait
 *                       ms`. 5 withdraw: ends the await with this request id or, if that has been answered, lets its
 *                       line go on; it has no op and no reply.
 *   wait count  u32     For an await or a withdrawal, its line.
 *   wait ms     u32
 *   waited ms   u32     For an await, how long its client has waited.
 *   level       13      Kind u8, ns u64 and entries u32, as in a table's definition.
 *   after       u64     The timestamp that the session has seen.
 *   inherited   u8      The partition took its keys over from those of another table.
 *   term below  varint  A replica of an asynchronous partition refuses if it is in this term or a later one; 0: none
 *                       does.
 *   op          rest */
void request_encode(const struct request_head *q, struct buf *out)
{
    buf_put_u64(out, q->request_id);
    buf_put_u64(out, q->life);
    buf_put_u64(out, q->attempt);
    buf_put_u8(out, q->bulk);
    buf_put_u32(out, q->table);
    buf_put_u64(out, q->epoch);
    buf_put_u64(out, q->partition_id);
    point_put(&q->at, out);
    buf_put_u8(out, q->elsewhere);
    buf_put_u8(out, q->kind);
    buf_put_u32(out, q->wait_count);
    buf_put_u32(out, q->wait_ms);
    buf_put_u32(out, q->waited_ms);
    buf_put_u8(out, q->consistency.level.kind);
    buf_put_u64(out, q->consistency.level.within_ns);
    buf_put_u32(out, q->consistency.level.entries);
    buf_put_u64(out, q->consistency.after);
    buf_put_u8(out, q->consistency.inherited);
    buf_put_varint(out, q->consistency.term_below);
    buf_put_bytes(out, q->op);
}

bool request_decode(struct bytes in, struct request_head *out)
{
    struct reader r = reader_of(in);
    out->request_id = reader_u64(&r);
    out->life = reader_u64(&r);
    out->attempt = reader_u64(&r);
    out->bulk = reader_u8(&r) != 0;
    out->table = reader_u32(&r);
    out->epoch = reader_u64(&r);
    out->partition_id = reader_u64(&r);
    out->at = point_get(&r);
    out->elsewhere = reader_u8(&r) != 0;
    out->kind = reader_u8(&r);
    out->wait_count = reader_u32(&r);
    out->wait_ms = reader_u32(&r);
    out->waited_ms = reader_u32(&r);
    out->consistency = (struct consistency){.level.kind = reader_u8(&r)};
    out->consistency.level.within_ns = reader_u64(&r);
    out->consistency.level.entries = reader_u32(&r);
    out->consistency.after = reader_u64(&r);
    out->consistency.inherited = reader_u8(&r) != 0;
    out->consistency.term_below = reader_varint(&r);
    out->op = reader_bytes(&r, reader_left(&r));
    return !r.failed && level_valid(&out->consistency.level);
}

/* The body of MESH_REPLY:
 *
 *   field       size    meaning
 *   request id  u64
 *   partition   u64     Not the one that was asked, if another has the point since a split or merge.
 *   gained      u64     The epoch of the plan by which it last got points.
 *   end         point   Where the partition ended.
 *   before      u8      It began before the point.
 *   status      u8
 *   executed    u8      The op may have been executed.
 *   leader      u64     The leader's store; 0: not known.
 *   receipt     20      Level u8, by a follower u8, uncommitted u8, copies u8, timestamp u64, age in ns u64.
 *   generation  varint  Of its replica set.
 *   result      rest */
void reply_encode(const struct reply_head *p, struct buf *out)
{
    buf_put_u64(out, p->request_id);
    buf_put_u64(out, p->partition_id);
    buf_put_u64(out, p->gained);
    point_put(&p->seen_hi, out);
    buf_put_u8(out, p->seen_before);
    buf_put_u8(out, p->status);
    buf_put_u8(out, p->maybe_executed);
    buf_put_u64(out, p->leader);
    buf_put_u8(out, p->got.level);
    buf_put_u8(out, p->got.follower);
    buf_put_u8(out, p->got.uncommitted);
    buf_put_u8(out, p->got.copies);
    buf_put_u64(out, p->got.ts);
    buf_put_u64(out, p->got.stale_ns);
    buf_put_varint(out, p->generation);
    buf_put_bytes(out, p->result);
}

bool reply_decode(struct bytes in, struct reply_head *out)
{
    struct reader r = reader_of(in);
    out->request_id = reader_u64(&r);
    out->partition_id = reader_u64(&r);
    out->gained = reader_u64(&r);
    out->seen_hi = point_get(&r);
    out->seen_before = reader_u8(&r) != 0;
    out->status = reader_u8(&r);
    out->maybe_executed = reader_u8(&r) != 0;
    out->leader = reader_u64(&r);
    out->got = (struct receipt){.level = reader_u8(&r)};
    out->got.follower = reader_u8(&r) != 0;
    out->got.uncommitted = reader_u8(&r) != 0;
    out->got.copies = reader_u8(&r);
    out->got.ts = reader_u64(&r);
    out->got.stale_ns = reader_u64(&r);
    out->generation = reader_varint(&r);
    out->result = reader_bytes(&r, reader_left(&r));
    return !r.failed && out->status < ST_COUNT && out->got.level < LEVEL_COUNT;
}

#define LARGE_OP    (64u << 10)
#define LARGE_REPLY (1u << 20)
#define NOTE_NS     (REQUEST_PATIENCE_NS / 4) /* between notes */

/* A request of a gate on another shard or node, while it is under way here. */
struct remote {
    struct replica_request request;
    struct link link; /* in host.remote.all */
    struct host *host;
    uint64_t request_id, partition_id, node;
    uint16_t endpoint;
    uint64_t await_key; /* in host.remote.awaits; 0: it is not there */
    bool withdrawn;
    struct buf op; /* what request.op lies in */
};

static enum status send_reply(struct host *h, uint64_t node, uint16_t endpoint, const struct reply_head *p,
                              struct buf *whole)
{
    struct buf *b = &h->message;
    struct reply_head head = *p;
    head.result = (struct bytes){0}; /* the frame's last part */
    buf_clear_keep(b, HOST_BUFFER_KEEP);
    reply_encode(&head, b);
    return mesh_send_taking(h->mesh, node, endpoint, p->result.n > 64 << 10 ? MESH_BULK : MESH_URGENT, MESH_REPLY,
                            buf_view(b), p->result, whole);
}

static void answer(struct host *h, uint64_t node, uint16_t endpoint, const struct reply_head *p, struct buf *whole)
{
    if (send_reply(h, node, endpoint, p, whole) != ST_OVERLOADED || p->result.n == 0) return;
    /* Other large answers are on their way there: the gate asks again in a moment, instead of waiting for this one. */
    struct reply_head busy = *p;
    busy.status = ST_BUSY;
    busy.maybe_executed = true;
    busy.result = (struct bytes){0};
    send_reply(h, node, endpoint, &busy, NULL);
}

/* For a read that the loop has run: a worker's result has its room already, and that of a write can't be made again. */
static void drop_if_no_room(const struct host *h, struct reply_head *p)
{
    if (p->result.n <= LARGE_MIN || !quota_exhausted(h->options.results)) return;
    p->status = ST_BUSY;
    p->result = (struct bytes){0};
}

static void note(struct remote *m, uint64_t bytes)
{
    uint8_t size[8];
    put_u64(size, bytes);
    struct reply_head p = {.request_id = m->request_id,
                           .partition_id = m->partition_id,
                           .status = ST_NOT_READY,
                           .result = bytes_of(size, sizeof size)};
    answer(m->host, m->node, m->endpoint, &p, NULL);
}

static bool may_have_lost_answers(const struct host *h, uint64_t node)
{
    return mesh_mended_ns(h->mesh, node) > h->remote.notes_ns && !MUTATION("answer_lost_with_connection");
}

static struct buf *list_for(struct map *lists, uint64_t node, uint16_t endpoint)
{
    uint64_t router = node << 16 | endpoint;
    if (map_get(lists, router) == NULL) map_set(lists, router, mem_zalloc(sizeof(struct buf)));
    return map_get(lists, router);
}

/* See long_awaits.h. */
static void list_awaits(struct host *h, bool long_ones_are_due)
{
    struct map lists = {0};
    uint64_t key;
    void *value;
    for (size_t i = 0;
         map_each(&h->remote.replays, &i, &key, &value);) /* it has every router that has asked this store */
        if (may_have_lost_answers(h, key >> 17)) list_for(&lists, key >> 17, MESH_SHARD + (uint16_t)(key >> 1));
    for (struct link *k = list_first(&h->remote.all); k != NULL; k = list_next(&h->remote.all, k)) {
        const struct remote *m = CONTAINER_OF(k, struct remote, link);
        if (m->request.kind != REPLICA_AWAIT) continue;
        if ((long_ones_are_due && m->request.wait_ms > AWAIT_MS) || may_have_lost_answers(h, m->node))
            buf_put_u64(list_for(&lists, m->node, m->endpoint), m->request_id);
    }
    for (size_t i = 0; map_each(&lists, &i, &key, &value);) {
        struct reply_head list = {.status = ST_NOT_READY,
                                  .leader = may_have_lost_answers(h, key >> 16) ? h->self : 0,
                                  .result = buf_view(value)};
        send_reply(h, key >> 16, (uint16_t)key, &list, NULL);
        buf_deinit(value);
        mem_free(value);
    }
    map_deinit(&lists);
}

void request_tick(struct host *h, uint64_t now)
{
    bool has_mended = mesh_any_mended_ns(h->mesh) > h->remote.notes_ns;
    if (!has_mended && (list_empty(&h->remote.all) || now < h->remote.notes_ns + NOTE_NS)) return;
    bool long_ones_are_due = now / NS_PER_MS / AWAIT_LIST_MS != h->remote.notes_ns / NS_PER_MS / AWAIT_LIST_MS;
    if (has_mended || long_ones_are_due) list_awaits(h, long_ones_are_due);
    h->remote.notes_ns = now;
    for (struct link *k = list_first(&h->remote.all); k != NULL; k = list_next(&h->remote.all, k)) {
        struct remote *m = CONTAINER_OF(k, struct remote, link);
        if (m->request.working) note(m, 0);
    }
}

static void remote_done(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct remote *m = CONTAINER_OF(q, struct remote, request);
    struct replica *r = host_replica_or_heir(m->host, m->partition_id);
    struct replica *heir = st == ST_MOVED && r != NULL ? replica_heir(r, &q->at) : NULL;
    if (heir != NULL) r = heir; /* the gate goes on there */
    struct reply_head p = {.request_id = m->request_id,
                           .partition_id = r != NULL ? r->partition_id : m->partition_id,
                           .gained = r != NULL ? r->shape.gained : 0,
                           .seen_hi = q->seen_hi,
                           .seen_before = q->seen_before,
                           .status = (uint8_t)st,
                           .maybe_executed = maybe,
                           .leader = r != NULL ? replica_leader_store(r) : 0,
                           .got = q->consistency.got,
                           .generation = q->consistency.generation,
                           .result = result};
    if (q->kind == REPLICA_READ && q->result_whole == NULL) drop_if_no_room(m->host, &p);
    if (p.result.n > LARGE_REPLY) note(m, p.result.n);
    struct op op;
    bool is_proof = st == ST_OK && q->kind == REPLICA_READ && op_decode(q->op, &op) && txn_asks_for_proof(&op);
    bool is_held = is_proof && r != NULL && proof_holds_answer(r, m->node, m->endpoint, &p);
    if (!m->withdrawn && !is_held) answer(m->host, m->node, m->endpoint, &p, q->result_whole);
    if (m->await_key != 0) map_remove(&m->host->remote.awaits, m->await_key);
    link_remove(&m->link);
    buf_deinit(&m->op);
    mem_free(m);
}

/* Not a copy of an attempt that came before: what is said of one attempt ("refused, so not executed") must hold for all of
 * its copies. */
static bool first_time(struct host *h, const struct mesh_frame *f, const struct request_head *q)
{
    uint64_t gate = (f->from_node << 16 | f->from_shard) << 1 | q->bulk;
    struct replay *r = map_get(&h->remote.replays, gate);
    if (r == NULL) map_set(&h->remote.replays, gate, r = mem_zalloc(sizeof *r));
    return replay_first(r, q->life, q->attempt) || MUTATION("copies_are_attempts");
}

void host_set_catalog(struct host *h, const struct catalog *c)
{
    /* Before a restart it may have been required to fence others; never by more than the catalog that it had saved. */
    if (h->catalog == NULL && c != NULL && !MUTATION("fence_forgotten_at_restart"))
        host_require_catalog(h, c->tables_epoch);
    h->catalog = c;
    h->role = (uint8_t)catalog_role(c);
    permits_follow_catalog(h);
}

/* The gate of this shard has the same catalog, so only requests from elsewhere can be. */
static bool is_outdated(const struct host *h, const struct request_head *q)
{
    return h->catalog != NULL && catalog_table_changed(h->catalog, q->table, q->epoch) && !MUTATION("old_epoch_served");
}

/* Two that share it: the wrong one ends, and its gate asks again when no answer comes. */
static uint64_t await_key(const struct mesh_frame *f, const struct request_head *q)
{
    const uint64_t name[] = {f->from_node, f->from_shard, q->life, q->request_id};
    return hash64(bytes_of(name, sizeof name), 0) | 1;
}

/* An await that is not here any more was answered, and the answer has crossed this frame. r may be NULL. */
static void withdraw(struct host *h, struct replica *r, const struct mesh_frame *f, const struct request_head *q)
{
    struct remote *m = map_get(&h->remote.awaits, await_key(f, q));
    if (m != NULL) {
        m->withdrawn = true;
        await_cancel(&m->request);
    } else if (r != NULL) {
        await_pass_on(r, q->wait_count);
    }
}

static void note_sender(struct replica *r, const struct mesh_frame *f)
{
    if (r->demand != NULL) demand_note_sender(r->demand, f->from_node);
}

void request_on_frame(struct host *h, const struct mesh_frame *f)
{
    struct request_head q;
    if (!request_decode(f->body, &q) || !first_time(h, f, &q)) return;
    struct reply_head p = {.request_id = q.request_id, .partition_id = q.partition_id, .status = ST_NOT_LEADER};
    uint16_t endpoint = (uint16_t)(MESH_SHARD + f->from_shard);
    if (q.kind != REPLICA_WITHDRAW && is_outdated(h, &q)) {
        h->options.outdated(h->options.ctx, f->from_node, q.epoch);
        p.status = ST_STALE;
        answer(h, f->from_node, endpoint, &p, NULL);
        return;
    }
    struct replica *r = host_replica_or_heir(h, q.partition_id);
    struct op op;
    struct replica *heir = r != NULL && !point_in(&q.at, &r->lo, &r->hi) ? replica_heir(r, &q.at) : NULL;
    if (heir != NULL) r = heir;
    if (q.kind == REPLICA_WITHDRAW) {
        withdraw(h, r, f, &q);
        return;
    }
    bool elsewhere = r != NULL && r->partition_id != q.partition_id;
    if (elsewhere) { /* the gate's map is from before a split or merge */
        p.partition_id = r->partition_id;
        h->stats.handed_over++;
        consistency_elsewhere(&q.consistency);
    }
    if (r != NULL) p.gained = r->shape.gained;
    if (r != NULL && q.kind != REPLICA_WAIT && !op_decode(q.op, &op)) {
        p.status = ST_INVALID;
    } else if (r != NULL) {
        replica_asked(r, host_now(h));
        buf_clear_keep(&h->scratch, HOST_BUFFER_KEEP);
        if (q.kind == REPLICA_READ && (op.flags & OP_READ) && replica_read_now(r, &op, &q.consistency, &h->scratch)) {
            p.status = ST_OK;
            p.got = q.consistency.got;
            p.generation = q.consistency.generation;
            p.seen_hi = *replica_serves_to(r);
            p.seen_before = replica_begins_before(r, &q.at);
            p.result = buf_view(&h->scratch);
            drop_if_no_room(h, &p);
            if (f->from_node == h->options.node_id) permit_grant(r, &op);
            note_sender(r, f);
        } else {
            struct remote *m = mem_zalloc(sizeof *m);
            m->host = h;
            m->request_id = q.request_id;
            m->partition_id = r->partition_id;
            m->node = f->from_node;
            m->endpoint = endpoint;
            struct bytes kept = q.op;
            bool taken = f->whole != NULL && q.op.n > LARGE_OP &&
                         f->whole->cap / 2 <= q.op.n; /* not for a part of it */
            if (taken) {                              /* the frame's buffer instead of a copy */
                m->op = *f->whole;
                *f->whole = (struct buf){0};
            } else {
                buf_put_bytes(&m->op, q.op);
                kept = buf_view(&m->op);
            }
            m->request = (struct replica_request){.kind = q.kind,
                                                  .at = q.at,
                                                  .elsewhere = q.elsewhere || elsewhere,
                                                  .op = kept,
                                                  .whole = taken ? &m->op : NULL,
                                                  .wait_count = q.wait_count,
                                                  .wait_ms = q.wait_ms,
                                                  .waited_ms = q.waited_ms,
                                                  .consistency = q.consistency,
                                                  .done = remote_done};
            bool counts = (q.kind == REPLICA_READ || q.kind == REPLICA_WRITE) && !op_is_background(kept);
            enum status st = replica_submit(r, &m->request);
            if (st == ST_OK) {
                if (counts) note_sender(r, f);
                list_push_back(&h->remote.all, &m->link);
                if (q.kind == REPLICA_AWAIT) map_set(&h->remote.awaits, m->await_key = await_key(f, &q), m);
                return;
            }
            buf_deinit(&m->op);
            mem_free(m);
            p.status = (uint8_t)st;
            const char *damage = replica_beyond_repair(r);
            if (damage != NULL) { /* nobody else can have it, and it won't come back by waiting */
                p.status = ST_UNAVAILABLE;
                p.result = bytes_str(damage);
            } else if (st == ST_NOT_LEADER) {
                p.result = stall_explain_refusal(r);
            }
        }
        p.leader = replica_leader_store(r);
        if (p.status == ST_OK && txn_asks_for_proof(&op) && proof_holds_answer(r, f->from_node, endpoint, &p)) return;
    }
    answer(h, f->from_node, endpoint, &p, NULL);
}

const char *remotes_check(const struct host *h)
{
    size_t listed = 0;
    for (const struct link *k = list_first(&h->remote.all); k != NULL; k = list_next(&h->remote.all, k)) {
        const struct remote *m = CONTAINER_OF(k, struct remote, link);
        listed += m->await_key != 0 && map_get(&h->remote.awaits, m->await_key) == m;
    }
    return listed != h->remote.awaits.count ? "remotes: an await that has ended is still listed" : NULL;
}
