/* node_users.c - counts the connections of the whole cluster that have chosen a table, before it is dropped; and asks the same
 * afterwards, to learn which nodes know of the drop.
 * SPDX-License-Identifier: Apache-2.0
 *
 * MESH_USERS:       question u64 | table u32 | epoch u64
 * MESH_USERS_REPLY: question u64 | connections u64
 *
 * A node that has not answered after two seconds counts for none: one that is down must not prevent every drop. Each question belongs
 * to a waiting client, so the doors bound their number. */
#include "base/mem.h"
#include "base/mutation.h"
#include "node/node_internal.h"
#include "session/table_change.h"

#define TRY_NS    (50 * NS_PER_MS)
#define TRIES_MAX 40

/* ---- the node that asks ---- */

struct census {
    struct link link; /* in shard.censuses */
    struct shard *shard;
    struct table_users *users;
    uint64_t question;
    struct map answered; /* ids of nodes */
    struct env_timer timer;
    unsigned tries;
};

/* By the catalog as it is now: the one that the question began with may lack a node that joined before the drop. */
static bool is_missing(const struct census *c, const struct catalog_node *n)
{
    return n->state != NODE_REMOVED && map_get(&c->answered, n->id) == NULL;
}

static void note_silent(struct census *c)
{
    const struct catalog *catalog = c->shard->catalog;
    struct table_users *u = c->users;
    u->silent = 0;
    for (const struct catalog_node *n = catalog->nodes; n < catalog->nodes + catalog->node_count; n++) {
        if (!is_missing(c, n)) continue;
        if (u->silent < TABLE_SILENT_MAX) u->silent_ids[u->silent] = n->id;
        u->silent++;
    }
}

static void end(struct census *c)
{
    struct table_users *u = c->users;
    note_silent(c);
    env_timer_stop(&c->timer);
    link_remove(&c->link);
    map_deinit(&c->answered);
    mem_free(c);
    u->done(u);
}

static void ask_missing(struct env_timer *timer)
{
    struct census *c = CONTAINER_OF(timer, struct census, timer);
    struct buf body = {0};
    const struct catalog *catalog = c->shard->catalog;
    if (c->tries++ == TRIES_MAX || c->shard->port == NULL) {
        end(c);
        return;
    }
    buf_put_u64(&body, c->question);
    buf_put_u32(&body, c->users->table);
    buf_put_u64(&body, c->users->epoch);
    for (const struct catalog_node *n = catalog->nodes; n < catalog->nodes + catalog->node_count; n++)
        if (is_missing(c, n)) mesh_send(c->shard->mesh, n->id, MESH_NODE, MESH_URGENT, MESH_USERS, buf_view(&body));
    buf_deinit(&body);
    env_timer_start(&c->timer, TRY_NS);
}

void users_count(void *ctx, struct table_users *u)
{
    struct shard *s = ctx;
    struct census *c = mem_alloc(sizeof *c);
    *c = (struct census){.shard = s, .users = u, .question = env_random_u64(s->node->env)};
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
        if (c->question != question || map_set(&c->answered, f->from_node, c) != NULL) continue;
        c->users->count += count;
        note_silent(c);
        if (c->users->silent == 0 || MUTATION("drop_asks_one_node")) end(c);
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
    uint64_t question, from_node, epoch, count;
    bool behind; /* the disk or a shard has an older catalog than that: it is asked again */
    uint32_t table;
    uint16_t from_shard;
};

static void tally_door(struct resp_round *round, struct resp_door *d)
{
    struct tally *t = CONTAINER_OF(round, struct tally, round);
    t->count += resp_door_users(d, t->table);
    t->behind = t->behind || resp_door_epoch(d) < t->epoch;
}

static void answer(struct resp_round *round)
{
    struct tally *t = CONTAINER_OF(round, struct tally, round);
    struct buf body = {0};
    buf_put_u64(&body, t->question);
    buf_put_u64(&body, t->count);
    if (!t->behind)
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
    t.epoch = reader_u64(&in);
    if (!reader_done(&in) || s->resp == NULL) return;
    t.behind = (s->saved != NULL ? s->saved->epoch : 0) < t.epoch;
    struct tally *kept = mem_copy(&t, sizeof t);
    shard_go_round(s, &kept->round);
}
