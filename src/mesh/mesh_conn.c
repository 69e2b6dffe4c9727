/* mesh_conn.c - incoming connections: hello, frames, pongs, answers to calls.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "env/stream_move.h"
#include "mesh/mesh_internal.h"

#define RIVAL_NS (2 * NS_PER_S) /* a connection that was silent for as long holds no place: pings come more often */

enum { MOVE_LEAD = 256 }; /* a connection moves once one shard has got so many messages more than all others */

static void conn_leave(struct mesh_conn *c)
{
    struct mesh *m = c->mesh;
    env_timer_stop(&c->timer);
    if (c->id != 0) map_remove(&m->conns_by_id, c->id);
    link_remove(&c->link);
    if (c->lender != NULL) return;
    m->stats.conns--;
    if (m->o.left != NULL) m->o.left(m->o.ctx);
}

void mesh_conn_end(struct mesh_conn *c)
{
    if (c->lender != NULL) {
        mesh_link_fail(c->lender, "the messages that came back on it were refused, or have ceased");
        return;
    }
    if (c->back != NULL) mesh_return_lost(c->back);
    if (c->stream != NULL) env_stream_close(c->stream);
    conn_leave(c);
    mesh_cutter_deinit(&c->in);
    mem_free(c);
}

void mesh_conns_free(struct mesh *m)
{
    for (struct link *k; (k = list_first(&m->conns)) != NULL;) mesh_conn_end(CONTAINER_OF(k, struct mesh_conn, link));
    map_deinit(&m->conns_by_id);
}

/* Writes nothing where a link may be in the middle of a frame. The peer then hears a refusal on its next connection. */
static void conn_write(struct mesh_conn *c, struct buf *b)
{
    bool is_amid_frame = c->back != NULL && c->back->state == LINK_READY && c->back->out_bytes != 0 &&
                         CONTAINER_OF(list_first(&c->back->out), struct mesh_part, link)->sent != 0;
    if (c->lender == NULL && !is_amid_frame) env_stream_write(c->stream, buf_view(b));
    buf_deinit(b);
}

/* Tells the log on both sides, and closes. Returns false, for mesh_conn_on_frame. */
static bool conn_refuse(struct mesh_conn *c, enum mesh_refusal why, const char *text)
{
    struct mesh *m = c->mesh;
    struct buf b = {0};
    diag(DIAG_ERROR, "mesh.refuse node=%" PRIu64 " shard=%u peer=%" PRIu64 " address=%s why=\"%s\"", m->o.node_id,
         m->o.shard, c->hello.from_node, env_stream_peer(c->stream), text);
    m->stats.refused++;
    mesh_refuse_put(&b, why, text);
    conn_write(c, &b);
    mesh_conn_end(c);
    return false;
}

/* Those of incarnations that the known one supersedes: a process that still runs hears why, and ends. */
void mesh_conns_fence(struct mesh *m, uint64_t node_id, struct incarnation known)
{
    for (struct link *k = list_first(&m->conns), *next; k != NULL; k = next) {
        struct mesh_conn *c = CONTAINER_OF(k, struct mesh_conn, link);
        struct incarnation now = lineage_now(&c->hello.lineage);
        char text[500], why[600];
        struct buf b = {0};
        next = list_next(&m->conns, k);
        if (!c->greeted || c->hello.from_node != node_id || now.boot == 0 ||
            (now.boot == known.boot && now.id == known.id) || now.boot > known.boot)
            continue;
        lineage_why(&c->hello.lineage, known, text, sizeof text);
        snprintf(why, sizeof why, "node %" PRIu64 " is fenced off: %s", node_id, text);
        diag(DIAG_INFO,
             "mesh.superseded node=%" PRIu64 " shard=%u peer=%" PRIu64 " address=%s boot=%" PRIu64 " known=%" PRIu64,
             m->o.node_id, m->o.shard, node_id, env_stream_peer(c->stream), now.boot, known.boot);
        mesh_refuse_put(&b, MESH_REFUSED_FENCED, why);
        conn_write(c, &b);
        mesh_conn_end(c);
    }
}

/* Returns false if the connection is gone. */
static bool conn_check_version(struct mesh_conn *c)
{
    if (!c->greeted || c->hello.lane == MESH_LANE_CALL || c->hello.semantics_newest >= c->mesh->cluster_version)
        return true;
    return conn_refuse(c, MESH_REFUSED_MISMATCH, "the cluster was upgraded, and the peer's binary is too old for it");
}

void mesh_set_cluster_version(struct mesh *m, uint16_t version)
{
    if (version <= m->cluster_version) return;
    m->cluster_version = version;
    for (struct link *k = list_first(&m->conns), *next; k != NULL; k = next) {
        struct mesh_conn *c = CONTAINER_OF(k, struct mesh_conn, link);
        next = list_next(&m->conns, k);
        conn_check_version(c);
    }
}

/* What a killed process had sent can go on arriving for long over a bad link. Its machine answers any data with a reset, which ends
 * the connection. A live process ignores a pong that answers no ping. */
static void conn_probe(struct mesh_conn *c)
{
    struct buf b = {0};
    if (c->id != 0 || env_stream_queued(c->stream) > MESH_GREETING_BODY_MAX) return;
    mesh_frame_put(&b, MESH_PONG, MESH_NODE, (struct bytes){0}, (struct bytes){0}, true);
    conn_write(c, &b);
}

bool mesh_hears_other(struct mesh *m, uint64_t node_id, struct incarnation now, uint64_t within_ns)
{
    uint64_t since = env_now_ns(env_loop_env(m->o.loop));
    bool hears = false;
    since = since > within_ns ? since - within_ns : 0;
    for (struct link *k = list_first(&m->conns); k != NULL; k = list_next(&m->conns, k)) {
        struct mesh_conn *c = CONTAINER_OF(k, struct mesh_conn, link);
        struct incarnation other = lineage_now(&c->hello.lineage);
        if (!c->greeted || c->hello.from_node != node_id || (other.boot == now.boot && other.id == now.id)) continue;
        conn_probe(c);
        hears = hears || c->heard_ns >= since;
    }
    return hears;
}

uint64_t mesh_mistaken_for(const struct mesh *m)
{
    /* They try again within MESH_MISMATCH_WAIT_NS. */
    return env_now_ns(env_loop_env(m->o.loop)) < m->mistaken_ns + 2 * MESH_MISMATCH_WAIT_NS ? m->mistaken_for : 0;
}

/* The connections that a shard of a node opens anew replace the old ones, which may be half-open. */
static void conn_supersede(struct mesh_conn *c)
{
    for (struct link *k = list_first(&c->mesh->conns), *next; k != NULL; k = next) {
        struct mesh_conn *old = CONTAINER_OF(k, struct mesh_conn, link);
        next = list_next(&c->mesh->conns, k);
        if (old != c && old->greeted && old->hello.from_node == c->hello.from_node &&
            ((old->hello.shard == c->hello.shard && old->hello.lane == c->hello.lane && old->lender == NULL) ||
             lineage_now(&old->hello.lineage).boot < lineage_now(&c->hello.lineage).boot))
            mesh_conn_end(old);
    }
}

/* Is another incarnation of the node connected, and alive, that this one is not newer than? Only the catalog can say which is
 * right; until it does, they do not speak in turns. */
static bool conn_rivalled(const struct mesh_conn *c)
{
    struct incarnation now = lineage_now(&c->hello.lineage);
    uint64_t at = env_now_ns(env_loop_env(c->mesh->o.loop));
    for (struct link *k = list_first(&c->mesh->conns); k != NULL; k = list_next(&c->mesh->conns, k)) {
        const struct mesh_conn *old = CONTAINER_OF(k, const struct mesh_conn, link);
        struct incarnation other = lineage_now(&old->hello.lineage);
        if (old != c && old->greeted && old->hello.lane != MESH_LANE_CALL &&
            old->hello.from_node == c->hello.from_node && other.id != now.id && other.boot >= now.boot &&
            now.boot != 0 && at - old->heard_ns < RIVAL_NS)
            return true;
    }
    return false;
}

static bool on_hello(struct mesh_conn *c, struct mesh_frame *f)
{
    struct mesh *m = c->mesh;
    struct mesh_hello mine;
    struct error err = {0};
    struct buf b = {0};
    if (f->kind != MESH_HELLO) return conn_refuse(c, MESH_REFUSED_FAULT, "the first frame is not a hello");
    enum status st = mesh_hello_decode(f->body, &c->hello, &err);
    bool stranger = st == ST_OK && c->hello.to_node != 0 &&
                    memcmp(m->o.cluster_id, c->hello.cluster_id, sizeof m->o.cluster_id) != 0;
    if (stranger && m->o.stranger != NULL) m->o.stranger(m->o.ctx);
    if (st == ST_OK && m->o.node_id == 0 && c->hello.lane != MESH_LANE_CALL) {
        /* A node that is starting has no identity to compare yet: not a mismatch, which would keep the peer off for long. */
        mesh_conn_end(c);
        return false;
    }
    if (st == ST_OK) {
        mesh_hello_of(m, c->hello.lane, 0, &mine);
        /* A call from an older binary is let in, so that it can be told why it may not start. */
        if (c->hello.lane == MESH_LANE_CALL && m->o.outdated_call != NULL) mine.semantics_oldest = 1;
        st = mesh_check_peer(m, &mine, &c->hello, env_stream_peer(c->stream), &err);
        if (stranger) {
            m->mistaken_for = c->hello.to_node;
            m->mistaken_ns = c->heard_ns;
        }
    } else {
        char at[64];
        snprintf(at, sizeof at, "%s: ", env_stream_peer(c->stream));
        error_prefix(&err, st, "%s", at);
    }
    /* A node that has no id yet, or does not say yet that it is back, may have it in a moment: the other is to try again soon. */
    bool soon = st == ST_CORRUPT || m->o.node_id == 0;
    if (st != ST_OK) return conn_refuse(c, soon ? MESH_REFUSED_FAULT : MESH_REFUSED_MISMATCH, err.text);
    char why[700];
    enum mesh_refusal refusal = mesh_admit(m, c->hello.from_node, &c->hello.lineage, env_stream_peer(c->stream), why,
                                           sizeof why);
    if (refusal != MESH_REFUSED_NOT) return conn_refuse(c, refusal, why);
    if (c->hello.lane != MESH_LANE_CALL && conn_rivalled(c))
        return conn_refuse(c, MESH_REFUSED_FAULT,
                           "another start of this node is connected, and the catalog does not say yet which "
                           "one is right: try again");
    c->greeted = true;
    c->in.body_max = m->o.frame_bytes_max;
    c->in.keep_buffer = c->hello.lane == MESH_BULK || c->hello.lane == MESH_FILES;
    if (c->hello.lane == MESH_LANE_CALL) {
        c->id = ++m->conn_id;
        map_set(&m->conns_by_id, c->id, c);
    } else {
        conn_supersede(c);
    }
    mine.to_node = c->hello.from_node;
    mesh_hello_put(&b, &mine);
    conn_write(c, &b);
    m->stats.accepted++;
    return true;
}

static void on_ping(struct mesh_conn *c, struct mesh_frame *f)
{
    struct buf b = {0};
    struct mesh_link *writer = c->back != NULL && c->back->state == LINK_READY ? c->back : c->lender;
    if (writer != NULL) {
        if (f->body.n == 8) mesh_link_answer_ping(writer, f->body);
        return;
    }
    /* Who does not read its pongs gets no more of them; the pings are bounded by that side's clock, not by ours. */
    if (f->body.n != 8 || env_stream_queued(c->stream) > MESH_GREETING_BODY_MAX) return;
    mesh_frame_put(&b, MESH_PONG, MESH_NODE, f->body, (struct bytes){0}, true);
    conn_write(c, &b);
}

static void conn_count_frame(struct mesh_conn *c)
{
    if (c->lender != NULL) c->lender->peer->received_frames++;
    else c->frames++;
}

static void conn_vote(struct mesh_conn *c, uint16_t shard)
{
    c->kept += shard == c->mesh->o.shard;
    if (c->lead == 0) c->favourite = shard;
    c->lead = shard == c->favourite ? MIN(c->lead + 1, (unsigned)MOVE_LEAD) : c->lead - 1;
}

/* Returns false if the connection is gone. */
static bool on_bundle(struct mesh_conn *c, struct bytes body)
{
    struct mesh_frame f;
    uint16_t shard;
    conn_count_frame(c);
    for (struct reader in = reader_of(body); reader_left(&in) != 0;) {
        if (!mesh_bundle_next(&in, &f)) return conn_refuse(c, MESH_REFUSED_FAULT, "a bundle that makes no sense");
        f.from_node = c->hello.from_node;
        f.from_shard = c->hello.shard;
        if (!mesh_shard_of(c->mesh, f.endpoint, &shard)) {
            c->mesh->stats.unknown++;
            continue;
        }
        conn_vote(c, shard);
        mesh_arrived(c->mesh, &f, c->hello.lane);
    }
    return true;
}

/* Returns false if the connection is gone. */
bool mesh_conn_on_frame(void *conn, struct mesh_frame *f)
{
    struct mesh_conn *c = conn;
    struct mesh *m = c->mesh;
    uint16_t shard;
    if (!c->greeted) return on_hello(c, f);
    if (f->kind == MESH_PING) {
        on_ping(c, f);
        return true;
    }
    if (f->kind == MESH_PONG && c->back != NULL) {
        mesh_link_on_pong(c->back, f->body);
        return true;
    }
    if (f->kind == MESH_TURN)
        return mesh_turn_arrived(c, f) || conn_refuse(c, MESH_REFUSED_FAULT, "a turn that makes no sense");
    if (f->kind <= MESH_PONG || (f->kind >= MESH_ANSWER))
        return conn_refuse(c, MESH_REFUSED_FAULT, "a frame of a kind that only the mesh itself sends");
    bool call = c->id != 0;
    if (f->kind == MESH_BUNDLE && !call) return on_bundle(c, f->body);
    if (call &&
        (c->asked || (c->hello.from_node == 0 && f->kind != MESH_JOIN && f->kind != MESH_WHO && f->kind != MESH_EMPTY)))
        return conn_refuse(c, MESH_REFUSED_FAULT,
                           c->asked ? "a second frame in a call" : "a node without id may only ask to join");
    if (f->kind >= MESH_KIND_COUNT || !mesh_shard_of(m, f->endpoint, &shard)) {
        m->stats.unknown++;
        return !call || conn_refuse(c, MESH_REFUSED_FAULT, "a kind or a shard that is not known here");
    }
    struct mesh_handle handle = {.shard = m->o.shard, .conn_id = c->id};
    conn_vote(c, shard);
    c->asked = call;
    conn_count_frame(c);
    f->from_node = c->hello.from_node;
    f->from_shard = c->hello.shard;
    f->conn = call ? &handle : NULL;
    if (call && c->hello.semantics_newest < m->cluster_version && m->o.outdated_call != NULL)
        m->o.outdated_call(m->o.ctx, f, c->hello.semantics_newest);
    else mesh_arrived(m, f, c->hello.lane < MESH_LANES ? c->hello.lane : MESH_URGENT);
    return true;
}

static void conn_count(struct mesh *m, uint64_t node_id, uint64_t frames, uint64_t bytes)
{
    struct mesh_peer *p = node_id != 0 ? map_get(&m->peers, node_id) : NULL;
    if (p == NULL) return;
    p->received_frames += frames;
    p->received_bytes += bytes;
}

/* Only short messages gain from it. For large ones it helps that another thread reads and checks them. */
static bool conn_should_move(const struct mesh_conn *c)
{
    return c->lead == MOVE_LEAD && c->favourite != c->mesh->o.shard && c->hello.lane == MESH_URGENT &&
           c->mesh->mover != NULL;
}

static void conn_move(struct mesh_conn *c)
{
    struct mesh *m = c->mesh;
    c->lead = 0;
    c->kept = 0;
    if (!m->mover->begin(m->o.ctx)) return;
    c->moving = stream_detach(c->stream);
    if (c->moving == NULL) {
        m->mover->cancel(m->o.ctx);
        return;
    }
    c->stream = NULL;
    conn_leave(c);
    mesh_local_flush(m, MESH_URGENT);
    m->mover->post(m->o.ctx, c->favourite, c);
}

static void on_data(struct env_stream *s, void *ctx, struct bytes data)
{
    struct mesh_conn *c = ctx;
    struct mesh *m = c->mesh;
    struct error err = {0};
    size_t n = data.n;
    c->heard_ns = env_now_ns(env_loop_env(m->o.loop));
    for (; c->magic_seen < MESH_MAGIC_BYTES && data.n > 0; c->magic_seen++, data = bytes_of(data.p + 1, data.n - 1)) {
        if (data.p[0] == (uint8_t)MESH_MAGIC[c->magic_seen]) continue;
        diag(DIAG_WARN, "mesh.not_a_peer node=%" PRIu64 " address=%s", m->o.node_id, env_stream_peer(s));
        m->stats.refused++;
        mesh_conn_end(c);
        return;
    }
    c->frames = 0;
    enum status st = mesh_cutter_feed(&c->in, data, mesh_conn_on_frame, c, &err);
    if (st == ST_CLOSED) return; /* c is gone */
    conn_count(m, c->hello.from_node, c->frames, n);
    if (st == ST_OK) {
        if (!conn_should_move(c)) mesh_return_consider(c);
        else if (c->back != NULL) mesh_return_leave(c->back);
        else conn_move(c);
        return;
    }
    m->stats.corrupt++;
    if (st == ST_TOO_LARGE) {
        conn_refuse(c, MESH_REFUSED_FAULT,
                    err.text); /* the sender's limit is another than ours: its log should say so */
        return;
    }
    diag(DIAG_ERROR, "mesh.corrupt node=%" PRIu64 " shard=%u peer=%" PRIu64 " address=%s why=\"%s\"", m->o.node_id,
         m->o.shard, c->hello.from_node, env_stream_peer(s), err.text);
    mesh_conn_end(c);
}

static void on_closed(struct env_stream *s, void *ctx, enum status st, const char *text) { mesh_conn_end(ctx); }

static void on_drained(struct env_stream *s, void *ctx)
{
    struct mesh_conn *c = ctx;
    if (c->back != NULL) mesh_link_write(c->back);
}

static const struct env_stream_events conn_events = {.data = on_data, .drained = on_drained, .closed = on_closed};

static void on_timer(struct env_timer *timer)
{
    struct mesh_conn *c = CONTAINER_OF(timer, struct mesh_conn, timer);
    struct mesh *m = c->mesh;
    uint64_t quiet = env_now_ns(env_loop_env(m->o.loop)) - c->heard_ns;
    if (c->greeted && quiet < MESH_IDLE_NS) {
        env_timer_start(&c->timer, MESH_IDLE_NS - quiet);
        return;
    }
    diag(DIAG_INFO, "mesh.quiet node=%" PRIu64 " shard=%u peer=%" PRIu64 " address=%s why=\"%s\"", m->o.node_id,
         m->o.shard, c->hello.from_node, env_stream_peer(c->stream),
         c->greeted ? "nothing was heard of it" : "no hello in time");
    mesh_conn_end(c);
}

static void conn_enter(struct mesh *m, struct mesh_conn *c)
{
    c->mesh = m;
    c->heard_ns = env_now_ns(env_loop_env(m->o.loop));
    env_timer_init(m->o.loop, &c->timer, on_timer);
    env_timer_start(&c->timer, MESH_CONNECT_NS);
    list_push_back(&m->conns, &c->link);
    m->stats.conns += c->lender == NULL;
}

bool mesh_conn_borrow(struct mesh_link *own, uint16_t shard)
{
    struct mesh *m = own->peer->mesh;
    struct mesh_conn c = {.mesh = m, .stream = own->stream, .greeted = true, .hello = own->peer->hello, .lender = own};
    char why[700];
    c.hello.shard = shard; /* the connection may have moved since the hello */
    if (c.hello.semantics_newest < m->cluster_version || conn_rivalled(&c) ||
        mesh_admit(m, c.hello.from_node, &c.hello.lineage, own->peer->address, why, sizeof why) != MESH_REFUSED_NOT)
        return false;
    own->returned = mem_copy(&c, sizeof c);
    own->in.body_max = m->o.frame_bytes_max;
    conn_enter(m, own->returned);
    return true;
}

void mesh_conn_give_back(struct mesh_conn *c)
{
    c->lender->returned = NULL;
    c->lender->in.body_max = MESH_GREETING_BODY_MAX;
    conn_leave(c);
    mem_free(c);
}

static void conn_take_stream(void *ctx, struct env_stream *s)
{
    struct mesh_conn *c = ctx;
    c->stream = s;
    env_stream_set_events(s, &conn_events, c);
}

void mesh_accept(struct mesh *m, struct env_stream *s, struct bytes first)
{
    if (m->stats.conns >= MESH_CONNS_MAX) {
        m->stats.refused++;
        env_stream_close(s);
        if (m->o.left != NULL) m->o.left(m->o.ctx);
        return;
    }
    struct mesh_conn *c = mem_zalloc(sizeof *c);
    c->in.body_max = MESH_GREETING_BODY_MAX;
    conn_enter(m, c);
    conn_take_stream(c, s);
    if (first.n > 0) on_data(s, c, first);
}

void mesh_set_mover(struct mesh *m, const struct mesh_mover *mover) { m->mover = mover; }

/* This shard may have fenced the peer, or raised the cluster version, before the old one heard of it. */
void mesh_adopt(struct mesh *m, struct mesh_conn *moved)
{
    char why[700];
    conn_enter(m, moved);
    stream_attach(m->o.loop, moved->moving, conn_take_stream, moved);
    moved->moving = NULL;
    if (moved->stream == NULL) {
        mesh_conn_end(moved);
        return;
    }
    enum mesh_refusal refusal = mesh_admit(m, moved->hello.from_node, &moved->hello.lineage,
                                           env_stream_peer(moved->stream), why, sizeof why);
    if (refusal != MESH_REFUSED_NOT) conn_refuse(moved, refusal, why);
    else conn_check_version(moved);
}

void mesh_conn_answer(struct mesh *m, uint64_t conn_id, uint8_t kind, struct bytes body)
{
    struct mesh_conn *c = map_get(&m->conns_by_id, conn_id);
    struct buf b = {0};
    if (c == NULL || c->answered) return; /* the caller has gone */
    mesh_frame_put(&b, kind, MESH_NODE, (struct bytes){0}, body, true);
    conn_write(c, &b);
    c->answered = true;
}
