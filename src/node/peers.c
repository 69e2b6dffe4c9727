/* peers.c - see peers.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/peers.h"

#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "node/node_internal.h"

#define CALLED_MAX     24u /* in a round; two rounds at once and the --join list stay within MESH_CALLS_MAX */
#define CALL_NS        (400 * NS_PER_MS)
#define CLOCKS_REST_NS (200 * NS_PER_MS)
#define LOST_AFTER_NS  (20 * NS_PER_S)
#define LOST_REST_NS   (10 * NS_PER_S)

struct sighting {
    uint64_t node_id, boot;
    char address[CATALOG_NAME_MAX + 1];
};

struct clock_sample {
    uint64_t node_id;
    int64_t offset_ms; /* its wall clock minus our monotonic one */
};

struct peers {
    struct node *node;
    struct map moved; /* node id → struct sighting, of starts that the catalog here does not know yet */
    size_t next;      /* in a large cluster, rounds take turns among the members */
    unsigned address_calls, clock_calls;
    uint64_t clocks_asked_ns, lost_called_ns;
    struct clock_sample clocks[CALLED_MAX + 1]; /* of this round, the latest time first */
    size_t clock_count, clocks_needed;
};

struct peers *peers_new(struct node *n)
{
    struct peers *p = mem_zalloc(sizeof *p);
    p->node = n;
    return p;
}

void peers_free(struct peers *p)
{
    uint64_t id;
    void *sighting;
    if (p == NULL) return;
    for (size_t i = 0; map_each(&p->moved, &i, &id, &sighting);) mem_free(sighting);
    map_deinit(&p->moved);
    mem_free(p);
}

/* Calls up to CALLED_MAX other members, and returns how many. */
static unsigned call_members(struct peers *p, enum mesh_kind kind, struct bytes body,
                             void (*done)(void *ctx, const struct mesh_frame *answer, const char *why_not))
{
    const struct catalog *c = control_catalog(p->node->control);
    unsigned called = 0;
    for (size_t seen = 0; seen < c->node_count && called < CALLED_MAX; seen++) {
        const struct catalog_node *member = &c->nodes[p->next++ % c->node_count];
        const struct sighting *moved = map_get(&p->moved, member->id);
        if (member->id == p->node->identity.node_id || member->state == NODE_REMOVED) continue;
        mesh_call(p->node->shards[0].mesh, moved != NULL ? moved->address : member->address, kind, body, CALL_NS, done,
                  p);
        called++;
    }
    return called;
}

/* ---- addresses ---- */

static void put_sighting(struct buf *out, uint64_t node_id, uint64_t boot, const char *address)
{
    buf_put_varint(out, node_id);
    buf_put_varint(out, boot);
    buf_put_lp(out, bytes_str(address));
}

static void put_addresses(const struct peers *p, struct buf *out)
{
    const struct node *n = p->node;
    const struct catalog *c = control_catalog(n->control);
    uint64_t id;
    void *value;
    put_sighting(out, n->identity.node_id, lineage_now(&n->identity.lineage).boot, n->advertise);
    for (size_t i = 0; map_each(&p->moved, &i, &id, &value);) {
        const struct sighting *moved = value;
        put_sighting(out, id, moved->boot, moved->address);
    }
    for (size_t i = 0; i < c->node_count; i++) {
        const struct catalog_node *member = &c->nodes[i];
        if (member->id != n->identity.node_id && member->state != NODE_REMOVED)
            put_sighting(out, member->id, member->incarnation.boot, member->address);
    }
}

static void use_address(struct shard *s, void *arg)
{
    struct sighting *moved = arg;
    mesh_set_peer(s->mesh, moved->node_id, moved->address);
    mem_free(moved);
}

static void tell_shards(struct peers *p, const struct sighting *moved)
{
    for (uint16_t i = 0; i < p->node->shard_count; i++)
        node_on_shard(p->node, i, use_address, mem_copy(moved, sizeof *moved));
}

/* What a node says of itself counts even against a later start: that one may have been a copy that was refused. */
static void learn(struct peers *p, const struct sighting *heard, bool from_itself)
{
    const struct catalog_node *member = catalog_node(control_catalog(p->node->control), heard->node_id);
    const struct sighting *known = map_get(&p->moved, heard->node_id);
    if (heard->node_id == p->node->identity.node_id || (member != NULL && heard->boot <= member->incarnation.boot))
        return;
    if (known != NULL && (from_itself ? heard->boot == known->boot : heard->boot <= known->boot)) return;
    diag(DIAG_INFO, "node.peer_found node=%llu peer=%llu address=%s", (unsigned long long)p->node->identity.node_id,
         (unsigned long long)heard->node_id, heard->address);
    mem_free(map_remove(&p->moved, heard->node_id));
    map_set(&p->moved, heard->node_id, mem_copy(heard, sizeof *heard));
    tell_shards(p, heard);
}

static void take_addresses(struct peers *p, const struct mesh_frame *f)
{
    for (struct reader r = reader_of(f->body); reader_left(&r) != 0;) {
        struct sighting heard = {.node_id = reader_varint(&r)};
        heard.boot = reader_varint(&r);
        struct bytes address = reader_lp(&r);
        if (r.failed || heard.node_id == 0 || heard.node_id > CATALOG_NODES_MAX || address.n == 0 ||
            address.n >= sizeof heard.address)
            return;
        memcpy(heard.address, address.p, address.n);
        learn(p, &heard, heard.node_id == f->from_node);
    }
}

static void on_addresses(void *ctx, const struct mesh_frame *answer, const char *why_not)
{
    struct peers *p = ctx;
    p->address_calls--;
    if (answer != NULL && answer->kind == MESH_WHERE_REPLY && !p->node->stopping) take_addresses(p, answer);
}

void peers_exchange_addresses(struct peers *p)
{
    struct node *n = p->node;
    struct buf body = {0};
    if (p->address_calls != 0 || MUTATION("addresses_from_catalog_only")) return;
    put_addresses(p, &body);
    p->address_calls = call_members(p, MESH_WHERE, buf_view(&body), on_addresses);
    p->address_calls += node_call_listed(n, MESH_WHERE, buf_view(&body), CALL_NS, on_addresses, p);
    buf_deinit(&body);
}

void peers_call_the_lost(struct peers *p)
{
    struct control *control = p->node->control;
    const struct catalog *c = control_catalog(control);
    uint64_t now_ns = env_now_ns(p->node->env);
    if (!control_leads(control) || now_ns < p->lost_called_ns + LOST_REST_NS || MUTATION("lost_members_not_called"))
        return;
    for (size_t i = 0; i < c->node_count; i++) {
        struct swim_health health;
        if (c->nodes[i].state == NODE_REMOVED || !control_health(control, c->nodes[i].id, &health) ||
            health.state != SWIM_DOWN || now_ns < health.since_ns + LOST_AFTER_NS)
            continue;
        p->lost_called_ns = now_ns;
        peers_exchange_addresses(p);
        return;
    }
}

void peers_on_where(struct peers *p, const struct mesh_frame *f)
{
    struct buf body = {0};
    take_addresses(p, f);
    put_addresses(p, &body);
    mesh_answer(p->node->shards[0].mesh, f->conn, MESH_WHERE_REPLY, buf_view(&body));
    buf_deinit(&body);
}

void peers_on_catalog(struct peers *p, const struct catalog *newer)
{
    for (size_t i = 0; i < newer->node_count && p->moved.count != 0; i++) {
        const struct catalog_node *member = &newer->nodes[i];
        const struct sighting *moved = map_get(&p->moved, member->id);
        if (moved == NULL) continue;
        if (moved->boot <= member->incarnation.boot) mem_free(map_remove(&p->moved, member->id));
        else tell_shards(p, moved); /* they may just have gone back to the catalog's address */
    }
}

/* ---- clocks ---- */

static void hear_agreement(struct shard *s, void *arg)
{
    clock_guard_agree(&s->clock, *(struct clock_agreement *)arg);
    mem_free(arg);
}

/* With the clocks in falling order, a majority has reached the time of the one at its end. Likewise from the other
 * end, except that a clock may have been read as early as the question was sent. */
static void add_clock(struct peers *p, uint64_t node_id, uint64_t wall_ms)
{
    uint64_t now_ns = env_now_ns(p->node->env);
    int64_t now_ms = (int64_t)(now_ns / NS_PER_MS);
    struct clock_sample sample = {node_id, (int64_t)wall_ms - now_ms};
    for (size_t i = 0; i < p->clock_count; i++)
        if (p->clocks[i].node_id == node_id) return;
    size_t at = p->clock_count++;
    for (; at > 0 && p->clocks[at - 1].offset_ms < sample.offset_ms; at--) p->clocks[at] = p->clocks[at - 1];
    p->clocks[at] = sample;
    if (p->clock_count < p->clocks_needed) return;
    uint64_t round_ms = (now_ns - p->clocks_asked_ns) / NS_PER_MS;
    struct clock_agreement a = {(uint64_t)(now_ms + p->clocks[p->clocks_needed - 1].offset_ms),
                                (uint64_t)(now_ms + p->clocks[p->clock_count - p->clocks_needed].offset_ms) + round_ms,
                                now_ns};
    for (uint16_t i = 0; i < p->node->shard_count; i++)
        node_on_shard(p->node, i, hear_agreement, mem_copy(&a, sizeof a));
}

static void on_clock(void *ctx, const struct mesh_frame *answer, const char *why_not)
{
    struct peers *p = ctx;
    p->clock_calls--;
    if (answer == NULL || answer->from_node == 0 || p->node->stopping) return;
    uint64_t wall_ms = who_answer_wall_ms(answer);
    if (wall_ms != 0 && wall_ms <= hlc_ms(UINT64_MAX)) add_clock(p, answer->from_node, wall_ms);
}

void peers_ask_clocks(struct peers *p)
{
    struct node *n = p->node;
    struct buf body = {0};
    uint64_t now_ns = env_now_ns(n->env);
    if (p->clock_calls != 0 || (p->clocks_asked_ns != 0 && now_ns < p->clocks_asked_ns + CLOCKS_REST_NS)) return;
    p->clocks_asked_ns = now_ns;
    who_put_question(n, &body);
    p->clock_calls = call_members(p, MESH_WHO, buf_view(&body), on_clock);
    p->clocks_needed = (p->clock_calls + 1) / 2 + 1;
    p->clock_count = 0;
    add_clock(p, n->identity.node_id, env_wall_ms(n->env));
    buf_deinit(&body);
}
