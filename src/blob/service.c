/* service.c - a shard's part in storing files: its life, and what it knows of the other nodes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "base/mem.h"
#include "blob/chunk/calls.h"
#include "blob/chunk/fragment_store.h"
#include "blob/cold/cold.h"
#include "blob/keeper/keeper.h"
#include "blob/rows.h"
#include "blob/service_configure.h"
#include "blob/service_internal.h"
#include "env/yielding.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_replaced.h"
#include "router/gate/gate.h"

#define MIB         ((uint64_t)1 << 20)
#define SHUN_NS     (10 * NS_PER_S) /* a node that let a call time out is asked last for so long */
#define FULL_FOR_NS (2 * NS_PER_S)  /* a node that was full gets no writes for so long */

enum {
    STORING_MAX = 8,
    SERVING_MAX = 16,
    COMPUTE_THREADS = 4,
    COMPUTE_ON_LOOP_BYTES = 64 * 1024,
};

struct peer {
    bool down;
    uint64_t down_since_ns;
    uint64_t shunned_until_ns, full_until_ns;
};

void blob_limits_default(struct blob_limits *out)
{
    *out = (struct blob_limits){.inline_bytes = 64 * 1024,
                                .chunk_bytes = CHUNK_BYTES_MAX,
                                .volume_bytes = 256 * MIB,
                                .reserve_bytes = 512 * MIB,
                                .free_after_ns = 120 * NS_PER_S,
                                .upload_expiry_ns = 600 * NS_PER_S,
                                .pause_ns = 3 * NS_PER_S,
                                .scrub_pause_ns = 60 * NS_PER_S,
                                .day_ns = NS_PER_S * 24 * 3600};
}

struct blob_service *blob_service_new(const struct blob_options *options)
{
    ASSERT(options->limits.inline_bytes < options->limits.chunk_bytes &&
           options->limits.chunk_bytes <= CHUNK_BYTES_MAX);
    struct blob_service *s = mem_zalloc(sizeof *s);
    s->options = *options;
    s->shared = s;
    s->env = env_loop_env(data_loop(options->data));
    turns_init(&s->storing, STORING_MAX);
    turns_init(&s->serving, SERVING_MAX);
    turns_init(&s->spare.turn, 1);
    list_init(&s->cached_packs);
    s->cold = cold_state_new();
    return s;
}

struct blob_service *blob_service_new_view(struct blob_service *s, struct data *of_project)
{
    struct blob_service view = {.options = s->options, .env = s->env, .shared = s->shared};
    view.options.data = of_project;
    return mem_copy(&view, sizeof view);
}

void blob_service_set_catalog(struct blob_service *s, struct catalog *catalog)
{
    uint32_t table;
    catalog_ref(catalog);
    catalog_unref(s->catalog);
    s->catalog = catalog;
    if (s->in_use || s->stopping || data_internal_table_find(s->options.data, BLOB_TABLE, &table) != ST_OK) return;
    s->in_use = true;
    if (s->options.shard == 0) s->keeper = keeper_start(s);
}

void blob_service_deliver(struct blob_service *s, const struct mesh_frame *f)
{
    if (f->kind == MESH_FRAGMENT_REPLY) fragment_calls_on_reply(s, f);
    else if (s->options.shard == 0 && !s->stopping) fragment_calls_on_request(s, f);
}

void blob_service_stop(struct blob_service *s)
{
    s->stopping = true;
    if (s->keeper != NULL) keeper_wake(s->keeper);
}

void blob_service_free(struct blob_service *s)
{
    uint64_t node;
    void *peer;
    if (s == NULL) return;
    ASSERT(s->calls.count == 0);
    keeper_free(s->keeper);
    cold_state_free(s->cold);
    fragment_store_free(s->store);
    env_worker_free(s->compute);
    for (size_t at = 0; map_each(&s->peers, &at, &node, &peer);) mem_free(peer);
    map_deinit(&s->peers);
    map_deinit(&s->calls);
    arena_deinit(&s->policy_arena);
    catalog_unref(s->catalog);
    mem_free(s);
}

bool blob_service_in_use(const struct blob_service *s) { return s->shared->in_use; }

bool blob_service_holds_fragments(const struct blob_service *s)
{
    return s->in_use && (s->store == NULL || !fragment_store_is_empty(s->store));
}

const char *blob_service_address(const struct blob_service *s, uint64_t node_id)
{
    const struct catalog *catalog = s->shared->catalog;
    const struct catalog_node *node = catalog != NULL ? catalog_node(catalog, node_id) : NULL;
    return node != NULL ? node->address : NULL;
}

uint64_t blob_service_block_bytes(const struct blob_service *s)
{
    return (uint64_t)s->options.limits.chunk_bytes * PLACEMENT_BLOCK_CHUNKS;
}

bool blob_service_report(const struct blob_service *s, struct blob_report *out)
{
    if (s->keeper != NULL) keeper_report(s->keeper, out);
    return s->keeper != NULL;
}

struct fragment_store *service_store(struct blob_service *s)
{
    ASSERT(s->options.shard == 0);
    if (s->store == NULL) s->store = fragment_store_new(s->env, s->options.dir, &s->options.limits);
    return s->store;
}

void service_compute(struct blob_service *s, size_t bytes, void (*work)(void *arg), void *arg)
{
    if (bytes > COMPUTE_ON_LOOP_BYTES && s->compute == NULL)
        s->compute = env_worker_new_yielding(s->env, "files", COMPUTE_THREADS);
    if (bytes <= COMPUTE_ON_LOOP_BYTES || !fiber_offload(s->compute, work, arg)) work(arg);
}

/* ---- the other nodes ---- */

uint64_t service_self(const struct blob_service *s) { return gate_self(data_gate(s->options.data)); }
uint64_t service_now_ns(const struct blob_service *s) { return env_now_ns(s->env); }

static struct peer *peer_of(struct blob_service *s, uint64_t node)
{
    ASSERT(s == s->shared);
    struct peer *peer = map_get(&s->peers, node);
    if (peer == NULL) {
        peer = mem_zalloc(sizeof *peer);
        map_set(&s->peers, node, peer);
    }
    return peer;
}

void blob_service_set_lost_after(struct blob_service *s, uint64_t lost_after_ns)
{
    s->options.lost_after_ns = lost_after_ns;
}

void blob_service_node_down(struct blob_service *s, uint64_t node_id, bool down)
{
    struct peer *peer = peer_of(s, node_id);
    if (down && !peer->down) peer->down_since_ns = service_now_ns(s);
    peer->down = down;
}

/* The failure detector does not watch removed nodes, which may still hold fragments. */
bool service_reaches(struct blob_service *s, uint64_t node)
{
    const struct catalog_node *known = s->catalog != NULL ? catalog_node(s->catalog, node) : NULL;
    uint64_t rtt_ns;
    if (node == service_self(s)) return true;
    return known != NULL && (known->state == NODE_REMOVED || !peer_of(s, node)->down) &&
           mesh_reaches(s->options.mesh, node, &rtt_ns);
}

uint64_t service_distance(struct blob_service *s, uint64_t node)
{
    if (!service_reaches(s, node)) return UINT64_MAX;
    if (service_now_ns(s) < peer_of(s, node)->shunned_until_ns) return DISTANCE_SHUNNED;
    return node == service_self(s) ? 0 : 1 + MIN(gate_distance(data_gate(s->options.data), node), UINT64_MAX - 3);
}

void service_note_timeout(struct blob_service *s, uint64_t node)
{
    peer_of(s, node)->shunned_until_ns = service_now_ns(s) + SHUN_NS;
}

void service_note_full(struct blob_service *s, uint64_t node, bool full)
{
    peer_of(s, node)->full_until_ns = full ? service_now_ns(s) + FULL_FOR_NS : 0;
}

static struct member member_of(struct blob_service *s, const struct catalog_node *node, uint64_t now_ns)
{
    struct peer *peer = peer_of(s, node->id);
    struct member m = {.id = node->id,
                       .zone = hash64(bytes_str(node->site.zone), hash64(bytes_str(node->site.region), 0)),
                       .region = layout_region(node->site.region),
                       .capacity = MAX(node->site.capacity, 1),
                       .state = node->state == NODE_UP         ? MEMBER_ACTIVE
                                : node->state == NODE_DRAINING ? MEMBER_DRAINING
                                                               : MEMBER_REMOVED,

                       .full = now_ns < peer->full_until_ns};
    /* The detector's word, on which all nodes soon agree, rather than the state of this node's own connection. */
    m.reachable = m.state == MEMBER_REMOVED ? service_distance(s, node->id) < DISTANCE_SHUNNED
                                            : !peer->down || node->id == service_self(s);
    m.lost = !m.reachable && peer->down &&
             ((s->options.lost_after_ns != 0 && now_ns - peer->down_since_ns >= s->options.lost_after_ns) ||
              catalog_node_is_replaced(s->catalog, node));
    return m;
}

void service_members(struct blob_service *s, struct members *out)
{
    ASSERT(s == s->shared);
    uint64_t now_ns = service_now_ns(s);
    *out = (struct members){.count = s->catalog != NULL ? s->catalog->node_count : 0};
    out->nodes = mem_alloc((out->count + 1) * sizeof *out->nodes);
    for (size_t i = 0; s->catalog != NULL && i < out->count; i++)
        out->nodes[i] = member_of(s, &s->catalog->nodes[i], now_ns);
}
