/* node_users.c - counts the connections of the whole cluster that have chosen a table, before it is dropped.
 * SPDX-License-Identifier: Apache-2.0
 *
 * MESH_USERS:       question u64 | table u32
 * MESH_USERS_REPLY: question u64 | connections u64
 *
 * A node that has not answered after two seconds counts for none: one that is down must not prevent every drop. Each question belongs
 * to a waiting client, so the doors bound their number. */
#include "base/mem.h"
#include "base/mutation.h"
#include "node/node_internal.h"
#include "session/table_change.h"

#define TRY_NS    (250 * NS_PER_MS)
#define TRIES_MAX 8

/* ---- the node that asks ---- */

struct census {
    struct link link; /* in shard.censuses */
    struct shard *shard;
    struct table_users *users;
    uint64_t question;
    struct map missing; /* ids of the nodes that have not answered */
    struct env_timer timer;
    unsigned tries;
};

static void end(struct census *c)
{
    struct table_users *u = c->users;
    env_timer_stop(&c->timer);
    link_remove(&c->link);
    map_deinit(&c->missing);
    mem_free(c);
    u->done(u);
}

static void ask_missing(struct env_timer *timer)
{
    struct census *c = CONTAINER_OF(timer, struct census, timer);
    struct buf body = {0};
    uint64_t node;
    void *unused;
    if (c->tries++ == TRIES_MAX || c->shard->port == NULL) {
        end(c);
        return;
    }
    buf_put_u64(&body, c->question);
    buf_put_u32(&body, c->users->table);
    for (size_t at = 0; map_each(&c->missing, &at, &node, &unused);)
        mesh_send(c->shard->mesh, node, MESH_NODE, MESH_URGENT, MESH_USERS, buf_view(&body));
    buf_deinit(&body);
    env_timer_start(&c->timer, TRY_NS);
}

void users_count(void *ctx, struct table_users *u)
{
    struct shard *s = ctx;
    struct census *c = mem_alloc(sizeof *c);
    *c = (struct census){.shard = s, .users = u, .question = env_random_u64(s->node->env)};
    for (size_t i = 0; i < s->catalog->node_count; i++)
        if (s->catalog->nodes[i].state != NODE_REMOVED) map_set(&c->missing, s->catalog->nodes[i].id, c);
    list_push_back(&s->censuses, &c->link);
    env_timer_init(s->loop, &c->timer, ask_missing);
    ask_missing(&c->timer);
}

void users_on_answer(struct shard *s, const struct mesh_frame *f)
{
    struct reader in = reader_of(f->body);
    uint64_t question = reader_u64(&in), count = reader_u64(&in);
    if (!reader_done(&in)) return;
    for (struct link *k = list_first(&s->censuses); k != NULL; k = list_next(&s->censuses, k)) {
        struct census *c = CONTAINER_OF(k, struct census, link);
        if (c->question != question || map_remove(&c->missing, f->from_node) == NULL) continue;
        c->users->count += count;
        if (c->missing.count == 0 || MUTATION("drop_asks_one_node")) end(c);
        return;
    }
}

void users_stop(struct shard *s)
{
    struct link *next;
    for (struct link *k = list_first(&s->censuses); k != NULL; k = next) {
        next = list_next(&s->censuses, k);
        end(CONTAINER_OF(k, struct census, link));
    }
}

/* ---- each node that is asked ---- */

struct tally {
    struct resp_round round;
    struct mesh *mesh;
    uint64_t question, from_node, count;
    uint32_t table;
    uint16_t from_shard;
};

static void tally_door(struct resp_round *round, struct resp_door *d)
{
    struct tally *t = CONTAINER_OF(round, struct tally, round);
    t->count += resp_door_users(d, t->table);
}

static void answer(struct resp_round *round)
{
    struct tally *t = CONTAINER_OF(round, struct tally, round);
    struct buf body = {0};
    buf_put_u64(&body, t->question);
    buf_put_u64(&body, t->count);
    mesh_send(t->mesh, t->from_node, (uint16_t)(MESH_SHARD + t->from_shard), MESH_URGENT, MESH_USERS_REPLY,
              buf_view(&body));
    buf_deinit(&body);
    mem_free(t);
}

void users_on_question(struct shard *s, const struct mesh_frame *f)
{
    struct reader in = reader_of(f->body);
    struct tally t = {
        .round = {tally_door, answer}, .mesh = s->mesh, .from_node = f->from_node, .from_shard = f->from_shard};
    t.question = reader_u64(&in);
    t.table = reader_u32(&in);
    if (!reader_done(&in) || s->resp == NULL) return;
    struct tally *kept = mem_copy(&t, sizeof t);
    shard_go_round(s, &kept->round);
}
