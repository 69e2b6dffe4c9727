/* node_users.c - counts the connections of the whole cluster that have chosen a table, before it is dropped; and asks the same
 * after a drop or an alter, to learn which nodes know of it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * MESH_USERS:       question u64 | table u32 | epoch u64 | fence u8
 * MESH_USERS_REPLY: question u64 | connections u64
 *
 * A node that has not answered after two seconds counts for none: one that is down must not prevent every drop. Each question belongs
 * to a waiting client, so the doors bound their number.
 *
 * If a change is not confirmed by all after one second, the question is put anew with `fence`: who answers that has dropped its replicas
 * of what is gone, and supports no store that does not know of the change. One lease after the last such answer, the silent nodes
 * have no lease that counts on the others (docs/internals/requests.md). */
#include "node/admin/node_users.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "node/node_internal.h"
#include "router/admin/table_change.h"
#include "router/gate/gate_nodes.h"

#define TRY_NS      (50 * NS_PER_MS)
#define TRIES_FENCE 20
#define TRIES_MAX   40

/* ---- the node that asks ---- */

struct census {
    struct link link; /* in shard.censuses */
    struct shard *shard;
    struct table_users *users;
    uint64_t question;
    struct map answered; /* ids of nodes */
    struct env_timer timer;
    unsigned tries;
    bool fence;
    bool only_informs;        /* it fences nobody, and does not wait for nodes that are down */
    uint64_t leases_until_ns; /* those who answered have supported the silent nodes up to then, at most */
};

/* By the catalog as it is now: the one that the question began with may lack a node that joined before the drop. */
static bool is_missing(const struct census *c, const struct catalog_node *n)
{
    if (c->only_informs && gate_node_is_down(c->shard->gate, n->id)) return false;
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
    bool over = c->tries >= TRIES_MAX && env_now_ns(c->shard->node->env) >= c->leases_until_ns;
    if (over || c->shard->port == NULL) {
        end(c);
        return;
    }
    if (c->tries++ == TRIES_FENCE && c->users->epoch != 0 && !c->only_informs) {
        c->fence = true;
        c->question++;
        map_deinit(&c->answered);
    }
    buf_put_u64(&body, c->question);
    buf_put_u32(&body, c->users->table);
    buf_put_u64(&body, c->users->epoch);
    buf_put_u8(&body, c->fence);
    for (const struct catalog_node *n = catalog->nodes; n < catalog->nodes + catalog->node_count; n++)
        if (is_missing(c, n)) mesh_send(c->shard->mesh, n->id, MESH_NODE, MESH_URGENT, MESH_USERS, buf_view(&body));
    buf_deinit(&body);
    env_timer_start(&c->timer, TRY_NS);
}

static void begin(struct shard *s, struct table_users *u, bool only_informs)
{
    struct census *c = mem_alloc(sizeof *c);
    *c = (struct census){
        .shard = s, .users = u, .question = env_random_u64(s->node->env), .only_informs = only_informs};
    list_push_back(&s->censuses, &c->link);
    env_timer_init(s->loop, &c->timer, ask_missing);
    ask_missing(&c->timer);
}

void users_count(void *ctx, struct table_users *u) { begin(ctx, u, false); }

struct awaited_nodes {
    struct table_users users;
    struct fiber *suspended; /* or NULL */
    bool have_answered;
};

static void on_nodes_answered(struct table_users *u)
{
    struct awaited_nodes *awaited = CONTAINER_OF(u, struct awaited_nodes, users);
    awaited->have_answered = true;
    if (awaited->suspended != NULL) fiber_wake(awaited->suspended);
}

void shard_await_nodes(void *shard)
{
    struct shard *s = shard;
    struct awaited_nodes awaited = {.users = {.epoch = s->catalog->epoch, .done = on_nodes_answered}};
    begin(s, &awaited.users, true);
    awaited.suspended = fiber_current();
    while (!awaited.have_answered) fiber_suspend();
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
        if (c->fence) c->leases_until_ns = env_now_ns(s->node->env) + s->options.limits.lease_ns;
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

/* It goes from shard to shard, so that one thread has it at a time. */
struct tally {
    uint64_t question, from_node, epoch, count;
    bool fence;
    uint32_t table;
    uint16_t from_shard;
};

/* False: not yet, it is asked again. */
static bool confirm(struct shard *s, const struct tally *t)
{
    if (t->epoch == 0) return true;
    if (s->saved == NULL || s->saved->epoch < t->epoch) return false;
    if (!t->fence) return true;
    for (size_t k = 0; k < s->host_count; k++) host_require_catalog(s->hosts[k], t->epoch);
    return s->gone_dropped == catalog_gone(s->saved);
}

static void answer(struct shard *s, const struct tally *t)
{
    struct buf body = {0};
    buf_put_u64(&body, t->question);
    buf_put_u64(&body, t->count);
    mesh_send(s->mesh, t->from_node, (uint16_t)(MESH_SHARD + t->from_shard), MESH_URGENT, MESH_USERS_REPLY,
              buf_view(&body));
    buf_deinit(&body);
}

static void tally_here(struct shard *s, void *arg)
{
    struct tally *t = arg;
    bool confirmed = confirm(s, t);
    if (s->resp != NULL) t->count += resp_door_users(s->resp, t->table);
    if (confirmed && s->index + 1 < s->node->shard_count) {
        node_on_shard(s->node, s->index + 1, tally_here, t);
        return;
    }
    if (confirmed) answer(s, t);
    mem_free(t);
    node_leave(s->node);
}

void users_on_question(struct shard *s, const struct mesh_frame *f)
{
    struct reader in = reader_of(f->body);
    struct tally t = {.from_node = f->from_node, .from_shard = f->from_shard};
    t.question = reader_u64(&in);
    t.table = reader_u32(&in);
    t.epoch = reader_u64(&in);
    t.fence = reader_u8(&in) != 0;
    if (reader_done(&in) && node_enter(s->node)) node_on_shard(s->node, 0, tally_here, mem_copy(&t, sizeof t));
}
