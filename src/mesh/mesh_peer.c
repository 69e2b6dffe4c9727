/* mesh_peer.c - outgoing connections: queues, reconnecting, pings.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "base/cluster_version.h"
#include "base/diag.h"
#include "base/large.h"
#include "base/mem.h"
#include "mesh/mesh_distance.h"
#include "mesh/mesh_internal.h"
#include "mesh/mesh_silence.h"

static void link_connect(struct mesh_link *l);

static const char *lane_name(const struct mesh_link *l)
{
    return l->lane == MESH_URGENT ? "urgent" : l->lane == MESH_BULK ? "bulk" : "files";
}

static uint64_t now_ns(const struct mesh_link *l) { return env_now_ns(env_loop_env(l->peer->mesh->o.loop)); }

/* ---- the queue ---- */

size_t mesh_link_queued(const struct mesh_link *l)
{
    return l->out_bytes + (l->stream != NULL ? env_stream_queued(l->stream) : 0);
}

/* A part is done with, sent or not. */
static void part_drop(struct mesh_link *l, struct mesh_part *part)
{
    link_remove(&part->link);
    mesh_body_release(&part->body);
    buf_clear_keep(&part->own, MESH_KEEP_BYTES);
    quota_release(l->peer->mesh->o.results, &part->result_bytes);
    if (l->spare != NULL) {
        buf_deinit(&part->own);
        mem_free(part);
        return;
    }
    l->spare = part;
}

static void out_clear(struct mesh_link *l)
{
    for (struct link *k; (k = list_first(&l->out)) != NULL;) part_drop(l, CONTAINER_OF(k, struct mesh_part, link));
    l->out_bytes = 0;
    l->out_frames = 0;
    l->open_bytes = 0;
}

static void link_mark(struct mesh_link *l)
{
    struct mesh *m = l->peer->mesh;
    if (link_linked(&l->dirty)) return;
    list_push_back(&m->dirty[l->lane], &l->dirty);
    mesh_flush_later(m);
}

/* The part that the next frame goes to: the last one, unless that ends with a body or is long enough. */
static struct mesh_part *out_part(struct mesh_link *l, size_t frame_bytes)
{
    struct link *k = list_last(&l->out);
    struct mesh_part *last = k != NULL ? CONTAINER_OF(k, struct mesh_part, link) : NULL;
    if (last != NULL && last->body.bytes.n == 0 && last->own.n + frame_bytes <= MESH_SLICE_BYTES) return last;
    struct buf own = {0};
    struct mesh_part *part = l->spare;
    l->spare = NULL;
    if (part != NULL) own = part->own;
    else part = mem_alloc(sizeof *part);
    *part = (struct mesh_part){.own = own};
    list_push_back(&l->out, &part->link);
    return part;
}

static struct mesh_part *last_part(struct mesh_link *l)
{
    return CONTAINER_OF(list_last(&l->out), struct mesh_part, link);
}

static void close_frame(struct mesh_link *l)
{
    if (l->open_bytes == 0) return;
    struct buf *own = &last_part(l)->own;
    mesh_frame_seal(own, own->n - l->open_bytes);
    l->open_bytes = 0;
}

/* False: no frame is open, or it is full. */
static bool join_frame(struct mesh_link *l, uint16_t endpoint, uint8_t kind, struct bytes head, struct bytes body)
{
    size_t bytes_max = MIN((size_t)MESH_BUNDLE_BYTES, l->peer->mesh->o.frame_bytes_max);
    if (l->open_bytes == 0 || l->open_bytes + MESH_HEADER_BYTES + head.n + body.n > bytes_max) return false;
    struct mesh_part *part = last_part(l);
    size_t before = part->own.n;
    mesh_bundle_add(&part->own, before - l->open_bytes, kind, endpoint, head, body);
    l->open_bytes += part->own.n - before;
    l->out_bytes += part->own.n - before;
    return true;
}

static void out_put(struct mesh_link *l, uint16_t endpoint, uint8_t kind, struct bytes head, struct mesh_body *body)
{
    size_t n = MESH_HEADER_BYTES + head.n + body->bytes.n;
    bool may_share = mesh_kind_is_bundled(kind) && n <= MESH_BUNDLED_BYTES &&
                     l->peer->mesh->cluster_version >= FEATURE_STORE_REQUESTS;
    if (may_share && join_frame(l, endpoint, kind, head, body->bytes)) return;
    close_frame(l);
    struct mesh_part *part = out_part(l, n);
    if (may_share) {
        mesh_frame_put(&part->own, kind, endpoint, head, body->bytes, false);
        l->open_bytes = n;
    } else if (body->release != NULL && body->bytes.n != 0) {
        mesh_frame_put_head(&part->own, kind, endpoint, head, body->bytes, true);
        part->body = *body;
        body->release = NULL;
    } else if (body->whole != NULL) {
        mesh_frame_put_head(&part->own, kind, endpoint, head, body->bytes, true);
        large_put(&part->own, body->bytes, body->whole);
    } else {
        mesh_frame_put(&part->own, kind, endpoint, head, body->bytes, true);
    }
    mesh_count_result(&l->peer->mesh->o, &part->result_bytes, kind, body->bytes.n);
    part->frames++;
    l->out_frames++;
    l->out_bytes += n;
    if (l->state == LINK_READY) link_mark(l);
}

enum status mesh_link_send(struct mesh_link *l, uint16_t endpoint, uint8_t kind, struct bytes head,
                           struct mesh_body *body)
{
    size_t max = l->peer->mesh->o.queue_bytes_max[l->lane];
    size_t queued = mesh_link_queued(l);
    if (l->state != LINK_READY && l->lender == NULL) max = MIN(max, (size_t)MESH_WAIT_BYTES);
    if (queued > 0 && queued + MESH_HEADER_BYTES + head.n + body->bytes.n > max) {
        l->peer->dropped_frames++;
        return ST_OVERLOADED;
    }
    out_put(l, endpoint, kind, head, body);
    mesh_link_use(l);
    return ST_OK;
}

void mesh_link_use(struct mesh_link *l)
{
    l->used = true;
    l->used_ns = now_ns(l);
    if (l->state == LINK_IDLE) link_connect(l);
}

void mesh_link_hand_over(struct mesh_link *from, struct mesh_link *to)
{
    if (from->out_bytes == 0) return;
    close_frame(from);
    close_frame(to);
    for (struct link *k; (k = list_pop_front(&from->out)) != NULL;) {
        ASSERT(CONTAINER_OF(k, struct mesh_part, link)->sent == 0);
        list_push_back(&to->out, k);
    }
    to->out_bytes += from->out_bytes;
    to->out_frames += from->out_frames;
    from->out_bytes = from->out_frames = 0;
    if (to->state == LINK_READY) link_mark(to);
    mesh_link_use(to);
}

/* The pong joins the queue, as the stream may have got only a part of a frame. */
void mesh_link_answer_ping(struct mesh_link *l, struct bytes ping)
{
    if (mesh_link_queued(l) < l->peer->mesh->o.queue_bytes_max[l->lane])
        out_put(l, MESH_NODE, MESH_PONG, ping, &(struct mesh_body){0});
}

/* Gives the stream a slice of the first part; returns its bytes. */
static size_t write_slice(struct mesh_link *l)
{
    struct mesh_peer *p = l->peer;
    struct mesh_part *part = CONTAINER_OF(list_first(&l->out), struct mesh_part, link);
    struct bytes body = part->body.bytes, from;
    if (part->sent < part->own.n) from = bytes_of(part->own.p + part->sent, part->own.n - part->sent);
    else from = bytes_of(body.p + (part->sent - part->own.n), body.n - (part->sent - part->own.n));
    from.n = MIN(from.n, (size_t)MESH_SLICE_BYTES);
    env_stream_write(l->stream, from);
    part->sent += from.n;
    l->out_bytes -= from.n;
    p->sent_bytes += from.n;
    if (part->sent == part->own.n + body.n) {
        p->sent_frames += part->frames;
        l->out_frames -= part->frames;
        part_drop(l, part);
    }
    return from.n;
}

/* Gives the stream what it takes. What it could not send at once it has copied, so it gets no more until it has
 * drained: the rest waits here, in one place. */
void mesh_link_write(struct mesh_link *l)
{
    size_t written = 0;
    if (l->state != LINK_READY) return;
    close_frame(l);
    while (l->out_bytes > 0 && env_stream_queued(l->stream) == 0) {
        if (l->lane != MESH_URGENT && written >= MESH_BULK_TURN_BYTES) {
            link_mark(l);
            break;
        }
        written += write_slice(l);
    }
    ASSERT(l->out_bytes != 0 || l->out_frames == 0);
}

/* ---- ends of a connection ---- */

static void link_close(struct mesh_link *l, enum link_state next)
{
    env_timer_stop(&l->timer);
    if (l->returned != NULL) mesh_conn_give_back(l->returned);
    if (l->stream != NULL && l->lender == NULL) env_stream_close(l->stream);
    l->stream = NULL;
    if (link_linked(&l->dirty)) link_remove(&l->dirty);
    mesh_cutter_deinit(&l->in);
    l->in = (struct mesh_cutter){.body_max = MESH_GREETING_BODY_MAX};
    l->peer->dropped_frames += l->out_frames;
    out_clear(l);
    l->state = next;
}

/* Every end that was not asked for. The queue is dropped; the next attempt comes after a while. */
static void link_end(struct mesh_link *l, bool mismatch, bool is_news, const char *why)
{
    struct mesh *m = l->peer->mesh;
    bool was_ready = l->state == LINK_READY || l->state == LINK_LEAVING;
    ASSERT(l->state != LINK_IDLE && l->state != LINK_WAITING);
    bool maybe_stale = mismatch && strstr(why, MESH_OTHER_NODE) != NULL && l->misdirected++ < MESH_MISDIRECTED_MAX;
    if (maybe_stale ? l->misdirected == 1 : mismatch || was_ready || is_news) /* not for each further attempt */
        diag(mismatch ? DIAG_ERROR : DIAG_WARN,
             "mesh.%s node=%" PRIu64 " shard=%u peer=%" PRIu64 " lane=%s address=%s why=\"%s\"",
             mismatch    ? "refused"
             : was_ready ? "disconnected"
                         : "unreachable",
             m->o.node_id, m->o.shard, l->peer->node_id, lane_name(l), l->peer->address, why);
    if (l->lender != NULL) {
        mesh_conn_end(l->lender);
        return;
    }
    l->peer->other_cluster = mismatch && strncmp(why, MESH_OTHER_CLUSTER, strlen(MESH_OTHER_CLUSTER)) == 0;
    if (l->lane == MESH_URGENT) m->broke_ns = l->peer->broke_ns = now_ns(l);
    link_close(l, LINK_WAITING);
    l->failures = was_ready ? 1 : l->failures + 1;
    bool is_awaited = l->failures == 1 || now_ns(l) < l->peer->starts_until_ns;
    l->backoff_ns = is_awaited ? MESH_BACKOFF_MIN_NS : MIN(2 * l->backoff_ns, MESH_BACKOFF_MAX_NS);
    uint64_t wait = mismatch && !maybe_stale ? MESH_MISMATCH_WAIT_NS : l->backoff_ns;
    uint64_t jitter = env_random_u64(env_loop_env(m->o.loop)) % (wait / 2);
    env_timer_start(&l->timer, wait / 2 + jitter);
}

static void link_fail(struct mesh_link *l, bool mismatch, const char *why)
{
    link_end(l, mismatch, l->failures == 0, why);
}

void mesh_link_fail(struct mesh_link *l, const char *why) { link_fail(l, false, why); }

/* The peer's own reason is logged even if earlier attempts have failed for another, as while the peer was starting. */
static void link_refused(struct mesh_link *l, bool mismatch, const char *why)
{
    link_end(l, mismatch, !l->was_refused, why);
    l->was_refused = true;
}

/* ---- what comes back ---- */

void mesh_link_ready(struct mesh_link *l)
{
    struct mesh *m = l->peer->mesh;
    if (l->failures > 0) {
        l->peer->reconnects++;
        diag(DIAG_INFO, "mesh.connected node=%" PRIu64 " shard=%u peer=%" PRIu64 " lane=%s address=%s attempts=%u",
             m->o.node_id, m->o.shard, l->peer->node_id, lane_name(l), l->peer->address, l->failures);
    }
    if (l->lane == MESH_URGENT && l->failures > 0) m->mended_ns = l->peer->mended_ns = now_ns(l);
    l->state = LINK_READY;
    l->was_refused = false;
    l->peer->other_cluster = false;
    l->failures = l->misdirected = 0;
    l->ready_ns = l->tick_ns = l->alive_ns = now_ns(l);
    l->pings_out = 0;
    l->tick_queued = 0;
    env_timer_start(&l->timer, m->o.ping_ns);
    if (l->out_bytes > 0) link_mark(l);
}

void mesh_link_on_pong(struct mesh_link *l, struct bytes body)
{
    struct mesh_peer *p = l->peer;
    struct reader r = reader_of(body);
    uint64_t sent = reader_u64(&r), now = now_ns(l);
    if (!reader_done(&r) || l->pings_out == 0 || sent < l->ready_ns || sent > now) return; /* not an answer to ours */
    uint64_t rtt = MAX(now - sent, 1);
    p->pongs++;
    l->pings_out--;
    l->alive_ns = now;
    if (l->lane != MESH_URGENT) return;
    p->rtt_ns = p->rtt_ns == 0 ? rtt : p->rtt_ns - p->rtt_ns / 8 + rtt / 8; /* RFC 6298 */
    uint64_t aged = p->shortest_rtt_ns + p->shortest_rtt_ns / 64 + 1;       /* doubles in 45 pings */
    p->shortest_rtt_ns = p->shortest_rtt_ns == 0 ? rtt : MIN(rtt, aged);
}

/* Returns false if the connection is gone. */
static bool on_frame(void *ctx, struct mesh_frame *f)
{
    struct mesh_link *l = ctx;
    struct mesh *m = l->peer->mesh;
    struct error err = {0};
    if (f->kind == MESH_REFUSE) {
        enum mesh_refusal why = MESH_REFUSED_FAULT;
        char text[700];
        if (mesh_refuse_decode(f->body, &why, text, sizeof text) != ST_OK)
            link_fail(l, false, "a refusal that makes no sense");
        else link_refused(l, why != MESH_REFUSED_FAULT, text);
        if (why == MESH_REFUSED_FENCED && m->o.fenced != NULL) m->o.fenced(m->o.ctx, text);
        return false;
    }
    if (l->state == LINK_GREETING && f->kind == MESH_HELLO) {
        struct mesh_hello mine, theirs;
        mesh_hello_of(l->peer->mesh, (uint8_t)l->lane, l->peer->node_id, &mine);
        enum status st = mesh_hello_decode(f->body, &theirs, &err);
        if (st == ST_OK) st = mesh_check_peer(m, &mine, &theirs, l->peer->address, &err);
        if (st != ST_OK) {
            link_fail(l, st != ST_CORRUPT, err.text);
            return false;
        }
        char why[700];
        enum mesh_refusal refusal = mesh_admit(m, l->peer->node_id, &theirs.lineage, l->peer->address, why, sizeof why);
        if (refusal != MESH_REFUSED_NOT) {
            link_fail(l, refusal != MESH_REFUSED_FAULT, why);
            return false;
        }
        if (l->lane == MESH_URGENT) l->peer->hello = theirs;
        mesh_link_ready(l);
    } else if (l->state == LINK_READY && f->kind == MESH_PONG) {
        mesh_link_on_pong(l, f->body);
    } else if (l->state == LINK_READY && f->kind == MESH_TURN) {
        if (mesh_turn_came_back(l, f->body)) return true;
        link_fail(l, false, "it can't send messages back on this connection");
        return false;
    } else if (l->returned != NULL) {
        return mesh_conn_on_frame(l->returned, f);
    } else {
        snprintf(err.text, sizeof err.text, "it sent a frame of kind %u", f->kind);
        link_fail(l, false, err.text);
        return false;
    }
    return true;
}

static void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    struct mesh_link *l = ctx;
    struct error err = {0};
    if (l->returned != NULL) {
        l->returned->heard_ns = now_ns(l);
        l->peer->received_bytes += data.n;
    }
    enum status st = mesh_cutter_feed(&l->in, data, on_frame, l, &err);
    if (st != ST_OK && st != ST_CLOSED) {
        l->peer->mesh->stats.corrupt++;
        link_fail(l, false, err.text);
    }
}

static void on_drained(struct env_stream *s, void *ctx) { mesh_link_write(ctx); }

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text)
{
    link_fail(ctx, false, text);
}

static const struct env_stream_events link_events = {.data = on_data, .drained = on_drained, .closed = on_closed};

static void on_connected(struct env_stream *s, void *ctx, enum status st)
{
    struct mesh_link *l = ctx;
    ASSERT(l->state == LINK_CONNECTING);
    if (st != ST_OK) {
        link_fail(l, false, status_name(st));
        return;
    }
    struct mesh_hello hello;
    struct buf b = {0};
    mesh_hello_of(l->peer->mesh, (uint8_t)l->lane, l->peer->node_id, &hello);
    mesh_magic_put(l->peer->mesh, &b);
    mesh_hello_put(&b, &hello);
    env_stream_write(s, buf_view(&b));
    buf_deinit(&b);
    l->state = LINK_GREETING;
    env_timer_start(&l->timer, MESH_CONNECT_NS);
}

static void link_connect(struct mesh_link *l)
{
    ASSERT(l->stream == NULL);
    l->state = LINK_CONNECTING;
    l->stream = env_connect(l->peer->mesh->o.loop, l->peer->address, &link_events, l, on_connected);
    env_timer_start(&l->timer, MESH_CONNECT_NS);
}

/* ---- time ---- */

/* In a large cluster most nodes have little to say to each other: connections cost only while they are used. */
static bool link_forgotten(const struct mesh_link *l, uint64_t now)
{
    return now - l->used_ns >= MESH_UNUSED_NS && l->returned == NULL;
}

/* A half-open connection takes bytes until its buffers are full and answers nothing. On the bulk lane a pong waits
 * behind the data, so there a queue that shrinks is a sign of life too. */
static void link_tick(struct mesh_link *l)
{
    struct mesh *m = l->peer->mesh;
    uint64_t now = now_ns(l), max = MESH_PINGS_LOST_MAX * m->o.ping_ns;
    size_t queued = env_stream_queued(l->stream);
    if (now - l->tick_ns > 2 * m->o.ping_ns) l->alive_ns = now; /* this loop stood still: answers may lie unread */
    if (l->lane != MESH_URGENT && l->tick_queued > 0 && queued != l->tick_queued) l->alive_ns = now;
    l->tick_ns = now;
    l->tick_queued = queued;
    if (l == &l->peer->links[MESH_URGENT] && l->peer->has_lost_return) { /* this link has taken its place */
        l->peer->has_lost_return = false;
        m->mended_ns = l->peer->mended_ns = now;
    }
    if (l->pings_out > 0 && now - MAX(l->ping_ns, l->alive_ns) >= max) {
        char why[96];
        uint64_t silent_ms = (now - MAX(l->ping_ns, l->alive_ns)) / NS_PER_MS;
        snprintf(why, sizeof why, "no answer to a ping for %" PRIu64 " ms", silent_ms);
        link_fail(l, false, why);
        return;
    }
    if (l->pings_out == 0 && !l->used) { /* whoever was asked last has answered */
        if (link_forgotten(l, now)) {
            if (l->lender != NULL) mesh_return_leave(l);
            else link_close(l, LINK_IDLE);
            if (l->state != LINK_READY) return;
        }
    } else if (l->pings_out == 0 || l->out_bytes == 0) { /* else one waits here already, or will be late anyway */
        uint8_t body[8];
        put_u64(body, now);
        struct mesh_body none = {0};
        out_put(l, MESH_NODE, MESH_PING, bytes_of(body, sizeof body), &none);
        l->peer->pings++;
        l->used = false;
        if (l->pings_out++ == 0) l->ping_ns = now;
    }
    env_timer_start(&l->timer, m->o.ping_ns);
}

uint64_t mesh_shortest_rtt_ns(const struct mesh *m, uint64_t node_id)
{
    if (node_id == m->o.node_id) return 0;
    const struct mesh_peer *p = map_get(&m->peers, node_id);
    return p != NULL && p->shortest_rtt_ns != 0 ? p->shortest_rtt_ns : UINT64_MAX;
}

uint64_t mesh_broke_ns(const struct mesh *m, uint64_t node_id)
{
    const struct mesh_peer *p = map_get(&m->peers, node_id);
    return p != NULL ? p->broke_ns : 0;
}

uint64_t mesh_any_broke_ns(const struct mesh *m) { return m->broke_ns; }

uint64_t mesh_mended_ns(const struct mesh *m, uint64_t node_id)
{
    const struct mesh_peer *p = map_get(&m->peers, node_id);
    return p != NULL ? p->mended_ns : 0;
}

uint64_t mesh_any_mended_ns(const struct mesh *m) { return m->mended_ns; }

uint64_t mesh_restarted_ns(const struct mesh *m) { return m->restarted_ns; }

static bool link_is_silent(const struct mesh_link *l)
{
    uint64_t now = now_ns(l), allowed = 2 * l->peer->mesh->o.ping_ns;
    if (l->state == LINK_IDLE || (l->state == LINK_GREETING && l->lender != NULL)) return false;
    if (l->state == LINK_READY) return l->pings_out != 0 && now >= MAX(l->ping_ns, l->alive_ns) + allowed;
    return l->state == LINK_WAITING || l->failures != 0 || now + MESH_CONNECT_NS >= l->timer.due_ns + allowed;
}

bool mesh_is_silent(const struct mesh *m, uint64_t node_id)
{
    const struct mesh_peer *p = map_get(&m->peers, node_id);
    uint64_t shard;
    void *back;
    if (p == NULL) return true;
    for (size_t at = 0; map_each(&p->returns, &at, &shard, &back);)
        if (link_is_silent(back)) return true;
    return link_is_silent(&p->links[MESH_URGENT]);
}

static void on_timer(struct env_timer *timer)
{
    struct mesh_link *l = CONTAINER_OF(timer, struct mesh_link, timer);
    switch (l->state) {
    case LINK_IDLE: break;
    case LINK_CONNECTING: link_fail(l, false, "no connection in time"); break;
    case LINK_GREETING:
        if (l->lender != NULL) mesh_return_give_up(l);
        else link_fail(l, false, "no hello in time");
        break;
    case LINK_LEAVING: link_fail(l, false, "no answer in time"); break;
    case LINK_READY: link_tick(l); break;
    case LINK_WAITING: /* the urgent lane is kept up while it is used: what comes next need not wait for a connection */
        if ((l->lane == MESH_URGENT && !link_forgotten(l, now_ns(l))) || l->out_bytes > 0) link_connect(l);
        else l->state = LINK_IDLE;
        break;
    }
}

/* ---- peers ---- */

void mesh_link_init(struct mesh_link *l, struct mesh_peer *p, enum mesh_lane lane)
{
    l->peer = p;
    l->lane = lane;
    l->in.body_max = MESH_GREETING_BODY_MAX;
    list_init(&l->out);
    env_timer_init(p->mesh->o.loop, &l->timer, on_timer);
}

void mesh_link_deinit(struct mesh_link *l)
{
    link_close(l, LINK_IDLE);
    if (l->spare != NULL) buf_deinit(&l->spare->own);
    mem_free(l->spare);
}

/* Their queues are dropped first, so that none is handed over and opens the own link again. */
static void end_returns(struct mesh_peer *p)
{
    uint64_t shard;
    void *value;
    for (size_t at = 0; map_each(&p->returns, &at, &shard, &value); at = 0) {
        struct mesh_link *back = value;
        p->dropped_frames += back->out_frames;
        out_clear(back);
        mesh_conn_end(back->lender);
    }
}

struct mesh_peer *mesh_peer_new(struct mesh *m, uint64_t node_id, const char *address)
{
    struct mesh_peer *p = mem_zalloc(sizeof *p);
    p->mesh = m;
    p->node_id = node_id;
    snprintf(p->address, sizeof p->address, "%s", address);
    for (enum mesh_lane lane = 0; lane < MESH_LANES; lane++) mesh_link_init(&p->links[lane], p, lane);
    return p;
}

void mesh_peer_reset(struct mesh_peer *p, const char *why)
{
    end_returns(p);
    for (enum mesh_lane lane = 0; lane < MESH_LANES; lane++) {
        struct mesh_link *l = &p->links[lane];
        if (l->state == LINK_READY)
            diag(DIAG_INFO,
                 "mesh.disconnected node=%" PRIu64 " shard=%u peer=%" PRIu64 " lane=%s address=%s why=\"%s\"",
                 p->mesh->o.node_id, p->mesh->o.shard, p->node_id, lane_name(l), p->address, why);
        link_close(l, LINK_IDLE);
        l->failures = l->misdirected = 0;
    }
}

void mesh_peer_is_starting(struct mesh_peer *p)
{
    p->starts_until_ns = now_ns(p->links) + MESH_STARTING_NS;
    for (struct mesh_link *l = p->links; l < p->links + MESH_LANES; l++)
        if (l->state == LINK_WAITING) env_timer_start(&l->timer, 0);
}

void mesh_peer_free(struct mesh_peer *p)
{
    end_returns(p);
    map_deinit(&p->returns);
    for (enum mesh_lane lane = 0; lane < MESH_LANES; lane++) mesh_link_deinit(&p->links[lane]);
    mem_free(p);
}
