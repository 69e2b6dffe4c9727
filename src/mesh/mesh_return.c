/* mesh_return.c - sends messages back on the connection that their receiver has opened.
 * SPDX-License-Identifier: Apache-2.0
 *
 * TCP acknowledges each message of a one-way connection with a packet of its own, and a reply on this shard's own connection may
 * arrive on the wrong shard of the peer. So once a shard of a peer has sent many urgent messages here, this shard's urgent messages for
 * that shard go back on its connection, through a *return link*. That is a mesh_link with its own queue and pings, which borrows the
 * stream. The peer reads them with a mesh_conn that borrows the stream of its link, so it fences them as it does all others.
 *
 * Messages keep their order, because the return link holds them until the peer has got all that went the other way:
 *
 *   this shard                                             the peer's shard
 *   ASK, on the own link; holds (GREETING)       ---->
 *                                                <----     DONE
 *   BEGIN, on the return link; sends (READY)     ---->
 *   END, on the return link; holds (LEAVING)     ---->
 *   gives what it holds to the own link          <----     DONE
 *
 * An ASK without an answer only delays the held messages, which then follow it on the own link. A return link ends in order before its
 * connection moves, and when it is unused. If two shards have begun to use each other's connection, the lower node's link ends.
 *
 *   MESH_TURN   offset  size  meaning
 *               0       1     enum turn_step
 *               1       2     shard of the sender
 *               3       8     a number that DONE repeats */
#include "base/cluster_version.h"
#include "base/mem.h"
#include "mesh/mesh_internal.h"

enum turn_step { TURN_ASK, TURN_BEGIN, TURN_END, TURN_DONE };
enum { TURN_BYTES = 11, RETURN_AFTER_MESSAGES = 256 };
#define NEAR_NS (5 * NS_PER_MS) /* for a peer that is farther away, holding messages for a round trip costs too much */

struct turn {
    enum turn_step step;
    uint16_t shard;
    uint64_t number;
};

static struct bytes turn_encode(const struct mesh *m, enum turn_step step, uint64_t number, uint8_t out[TURN_BYTES])
{
    out[0] = (uint8_t)step;
    put_u16(out + 1, m->o.shard);
    put_u64(out + 3, number);
    return bytes_of(out, TURN_BYTES);
}

static bool turn_decode(struct bytes body, struct turn *out)
{
    if (body.n != TURN_BYTES || body.p[0] > TURN_DONE) return false;
    *out = (struct turn){body.p[0], get_u16(body.p + 1), get_u64(body.p + 3)};
    return true;
}

static enum status send_turn(struct mesh_link *own, uint16_t endpoint, enum turn_step step, uint64_t number)
{
    uint8_t body[TURN_BYTES];
    return mesh_link_send(own, endpoint, MESH_TURN, turn_encode(own->peer->mesh, step, number, body),
                          &(struct mesh_body){0});
}

/* Ahead of what the return link holds. */
static void write_turn(struct mesh_link *back, enum turn_step step)
{
    uint8_t body[TURN_BYTES];
    struct buf frame = {0};
    mesh_frame_put(&frame, MESH_TURN, MESH_NODE, turn_encode(back->peer->mesh, step, back->turn, body),
                   (struct bytes){0}, true);
    env_stream_write(back->stream, buf_view(&frame));
    buf_deinit(&frame);
}

/* ---- the side that sends back ---- */

struct mesh_link *mesh_link_for(struct mesh_peer *p, enum mesh_lane lane, uint16_t endpoint)
{
    struct mesh_link *own = &p->links[lane];
    if (lane != MESH_URGENT || p->returns.count == 0) return own;
    struct mesh_link *back = map_get(&p->returns, mesh_endpoint_shard(endpoint, p->shard_count));
    if (back == NULL) return own;
    mesh_link_use(own); /* it carries the held messages later, and tells whether the peer can be reached */
    return back;
}

static void return_free(struct mesh_link *back)
{
    map_remove(&back->peer->returns, back->lender->hello.shard);
    back->lender->back = NULL;
    back->lender->kept = 0;
    mesh_link_deinit(back);
    mem_free(back);
}

void mesh_return_give_up(struct mesh_link *back)
{
    ASSERT(back->state == LINK_GREETING || back->state == LINK_LEAVING);
    mesh_link_hand_over(back, &back->peer->links[MESH_URGENT]);
    return_free(back);
}

void mesh_return_lost(struct mesh_link *back)
{
    if (back->state == LINK_GREETING) {
        mesh_return_give_up(back);
        return;
    }
    struct mesh_peer *p = back->peer;
    p->mesh->broke_ns = p->broke_ns = env_now_ns(env_loop_env(p->mesh->o.loop));
    p->has_lost_return = true;
    return_free(back);
}

void mesh_return_leave(struct mesh_link *back)
{
    mesh_link_write(back);
    if (back->state != LINK_READY || back->out_bytes != 0) return;
    back->turn = ++back->peer->mesh->turns;
    write_turn(back, TURN_END);
    back->state = LINK_LEAVING;
    env_timer_start(&back->timer, MESH_CONNECT_NS);
}

static bool is_answered_on_own_link(const struct mesh_peer *p, uint16_t shard)
{
    const struct mesh_conn *returned = p->links[MESH_URGENT].returned;
    return returned != NULL && returned->hello.shard == shard;
}

void mesh_return_consider(struct mesh_conn *c)
{
    struct mesh *m = c->mesh;
    if (c->back != NULL) {
        if (m->o.node_id < c->hello.from_node && is_answered_on_own_link(c->back->peer, c->hello.shard))
            mesh_return_leave(c->back);
        return;
    }
    if (c->kept < RETURN_AFTER_MESSAGES || c->hello.lane != MESH_URGENT) return;
    c->kept = 0;
    struct mesh_peer *p = map_get(&m->peers, c->hello.from_node);
    if (m->cluster_version < FEATURE_RETURN_LINKS || p == NULL || p->shortest_rtt_ns > NEAR_NS) return;
    struct mesh_link *own = &p->links[MESH_URGENT];
    if (own->state != LINK_READY || is_answered_on_own_link(p, c->hello.shard) ||
        map_get(&p->returns, c->hello.shard) != NULL || c->hello.shard >= c->hello.shard_count ||
        (p->returns.count != 0 && p->shard_count != c->hello.shard_count))
        return;
    if (send_turn(own, (uint16_t)(MESH_SHARD + c->hello.shard), TURN_ASK, ++m->turns) != ST_OK) return;
    struct mesh_link *back = c->back = mem_zalloc(sizeof *back);
    mesh_link_init(back, p, MESH_URGENT);
    back->lender = c;
    back->stream = c->stream;
    back->turn = m->turns;
    back->state = LINK_GREETING;
    back->used_ns = own->used_ns;
    env_timer_start(&back->timer, m->o.ping_ns);
    p->shard_count = c->hello.shard_count;
    map_set(&p->returns, c->hello.shard, back);
}

bool mesh_turn_arrived(struct mesh_conn *c, struct mesh_frame *f)
{
    struct mesh *m = c->mesh;
    struct turn turn;
    uint16_t shard;
    if (!turn_decode(f->body, &turn) || c->hello.lane != MESH_URGENT) return false;
    if (turn.step == TURN_ASK && mesh_shard_of(m, f->endpoint, &shard)) {
        f->from_node = c->hello.from_node;
        if (shard == m->o.shard) mesh_turn_answer(m, f);
        else mesh_local_put(m, shard, MESH_URGENT, f, (struct bytes){0}, f->body); /* behind the earlier messages */
    } else if (turn.step == TURN_DONE && c->back != NULL && c->back->turn == turn.number) {
        if (c->back->state == LINK_LEAVING) {
            mesh_return_give_up(c->back);
        } else if (c->back->state == LINK_GREETING) {
            write_turn(c->back, TURN_BEGIN);
            mesh_link_ready(c->back);
        }
    }
    return turn.step == TURN_ASK || turn.step == TURN_DONE;
}

/* ---- the side that has opened the connection ---- */

void mesh_turn_answer(struct mesh *m, const struct mesh_frame *ask)
{
    struct turn turn;
    struct mesh_peer *p = map_get(&m->peers, ask->from_node);
    if (p != NULL && p->links[MESH_URGENT].state == LINK_READY && turn_decode(ask->body, &turn))
        send_turn(&p->links[MESH_URGENT], MESH_NODE, TURN_DONE, turn.number);
}

/* If this shard has begun a return link too, no more messages come on that link's connection. So it is considered now. */
static bool begin_reading(struct mesh_link *own, uint16_t shard)
{
    if (!mesh_conn_borrow(own, shard)) return false;
    struct mesh_link *back = map_get(&own->peer->returns, shard);
    if (back != NULL) mesh_return_consider(back->lender);
    return true;
}

bool mesh_turn_came_back(struct mesh_link *own, struct bytes body)
{
    struct turn turn;
    if (!turn_decode(body, &turn) || own->lane != MESH_URGENT) return false;
    if (turn.step == TURN_BEGIN && own->returned == NULL) return begin_reading(own, turn.shard);
    if (turn.step != TURN_END || own->returned == NULL) return false;
    mesh_conn_give_back(own->returned);
    return send_turn(own, MESH_NODE, TURN_DONE, turn.number) == ST_OK;
}
