/* cql_nodes.c - the cluster's nodes, as drivers are told of them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cql/exec/cql_nodes.h"

#include "base/mem.h"
#include "cql/schema/cql_schema.h"
#include "data/data.h"
#include "env/names.h"
#include "model/catalog/catalog_networks.h"
#include "model/catalog/catalog_version.h"
#include "router/gate/gate.h"

#define LOOKUP_PERIOD_NS (10 * NS_PER_S)
#define LOOKUP_WAIT_NS   NS_PER_S /* well within drivers' timeouts */
#define LOOKUP_POLL_NS   (2 * NS_PER_MS)

/* A name is resolved by connecting to it: of several addresses, that finds one at which the node listens. An address of
 * a client network may be out of this node's reach, so there the name server's answer is enough. */
struct host_name {
    struct link link;
    char *address; /* "host:port" */
    struct cql_peer peer;
    struct env_stream *stream; /* while a lookup is under way */
    uint64_t first_asked_ns, asked_ns;
    bool may_be_unreachable;
};

static struct cql_peer peer_of(struct arena *arena, const char *node_address)
{
    const char *colon = strrchr(node_address, ':');
    struct sql_error ignored;
    struct sql_context context = {.arena = arena, .error = &ignored};
    struct cql_peer peer = {0};
    uint64_t port;
    if (colon == NULL || colon == node_address || !bytes_to_u64(bytes_str(colon + 1), &port)) return peer;
    struct bytes host = bytes_of(node_address, (size_t)(colon - node_address)), address;
    peer.port = (uint16_t)port;
    if (host.p[0] == '[' && host.n > 2) host = bytes_of(host.p + 1, host.n - 2);
    if (!cql_from_text(&context, cql_native(CQL_INET), host, &address)) return peer;
    memcpy(peer.address, address.p, address.n);
    peer.address_size = (uint16_t)address.n;
    return peer;
}

/* ---- host names ---- */

static void end_lookup(struct host_name *name)
{
    if (name->stream != NULL) env_stream_close(name->stream);
    name->stream = NULL;
}

static void take_unconfirmed(struct host_name *name)
{
    char address[64];
    struct arena arena = {0};
    if (name->may_be_unreachable && name->stream != NULL && names_resolved_for(name->stream, address, sizeof address))
        name->peer = peer_of(&arena, address);
    arena_deinit(&arena);
}

static void on_data(struct env_stream *stream, void *ctx, struct bytes data) {}
static void on_closed(struct env_stream *stream, void *ctx, enum status st, const char *text) { end_lookup(ctx); }

static void on_connected(struct env_stream *stream, void *ctx, enum status st)
{
    struct host_name *name = ctx;
    struct arena arena = {0};
    if (st == ST_OK) name->peer = peer_of(&arena, env_stream_peer(stream));
    else take_unconfirmed(name);
    arena_deinit(&arena);
    end_lookup(name);
}

/* Starts a lookup if one is due. */
static struct host_name *look_up(struct data *data, struct list *names, const char *address)
{
    static const struct env_stream_events events = {.data = on_data, .closed = on_closed};
    uint64_t now_ns = env_now_ns(env_loop_env(data_loop(data)));
    struct host_name *name = NULL;
    for (struct link *link = list_first(names); link != NULL && name == NULL; link = list_next(names, link))
        if (strcmp(CONTAINER_OF(link, struct host_name, link)->address, address) == 0)
            name = CONTAINER_OF(link, struct host_name, link);
    if (name != NULL) take_unconfirmed(name);
    if (name != NULL && now_ns < name->asked_ns + LOOKUP_PERIOD_NS) return name;
    if (name == NULL) {
        name = mem_zalloc(sizeof *name);
        *name = (struct host_name){.address = mem_copy(address, strlen(address) + 1), .first_asked_ns = now_ns};
        list_push_back(names, &name->link);
    }
    end_lookup(name);
    name->asked_ns = now_ns;
    if (!data_stopping(data)) name->stream = env_connect(data_loop(data), address, &events, name, on_connected);
    return name;
}

static bool awaits_first_lookup(struct data *data, struct list *names)
{
    uint64_t now_ns = env_now_ns(env_loop_env(data_loop(data)));
    for (struct link *link = list_first(names); link != NULL; link = list_next(names, link)) {
        const struct host_name *name = CONTAINER_OF(link, struct host_name, link);
        if (name->stream != NULL && now_ns < name->first_asked_ns + LOOKUP_WAIT_NS) return true;
    }
    return false;
}

void cql_names_close(struct list *names)
{
    for (struct link *link = list_first(names); link != NULL; link = list_next(names, link))
        end_lookup(CONTAINER_OF(link, struct host_name, link));
}

void cql_names_deinit(struct list *names)
{
    while (!list_empty(names)) {
        struct host_name *name = CONTAINER_OF(list_first(names), struct host_name, link);
        ASSERT(name->stream == NULL);
        link_remove(&name->link);
        mem_free(name->address);
        mem_free(name);
    }
}

/* ---- nodes ---- */

static struct cql_peer find_peer(struct data *data, struct list *names, struct arena *arena,
                                 const struct catalog_node *node, const char *network)
{
    const char *address = catalog_client_address(gate_catalog(data_gate(data)), node, network);
    struct cql_peer peer = peer_of(arena, address);
    if (peer.address_size != 0 || peer.port == 0) return peer;
    struct host_name *name = look_up(data, names, address);
    name->may_be_unreachable = address != node->address;
    return name->peer.address_size != 0 ? name->peer : peer;
}

/* The drivers of a cluster that an earlier release founded name its one data center, and would find no node in another. */
static bool regions_are_data_centers(const struct catalog *catalog)
{
    return !catalog_predates_version_3(catalog) || catalog_setting(catalog, CQL_REGIONS_SETTING)[0] != 0;
}

static struct cql_node *list_nodes(struct data *data, struct list *names, const char *network, struct arena *arena,
                                   size_t *out_count)
{
    const struct catalog *catalog = gate_catalog(data_gate(data));
    struct cql_node *nodes = ARENA_ARRAY(arena, struct cql_node, catalog->node_count);
    bool by_region = regions_are_data_centers(catalog);
    *out_count = 0;
    for (const struct catalog_node *node = catalog->nodes; node < catalog->nodes + catalog->node_count; node++) {
        bool is_self = node->id == gate_self(data_gate(data));
        if (node->state != NODE_UP && node->state != NODE_DRAINING && !is_self) continue;
        nodes[(*out_count)++] = (struct cql_node){
            find_peer(data, names, arena, node, network), cql_copy(arena, bytes_of(node->uuid, sizeof node->uuid)),
            by_region && node->site.region[0] != 0 ? arena_strdup(arena, node->site.region) : CQL_DATA_CENTER,
            node->site.zone[0] != 0 ? arena_strdup(arena, node->site.zone) : "rack1", is_self};
    }
    return nodes;
}

struct cql_node *cql_list_nodes(struct data *data, struct list *names, const char *network, struct arena *arena,
                                size_t *out_count)
{
    struct cql_node *nodes = list_nodes(data, names, network, arena, out_count);
    if (!awaits_first_lookup(data, names)) return nodes;
    while (awaits_first_lookup(data, names)) fiber_sleep(LOOKUP_POLL_NS);
    return list_nodes(data, names, network, arena, out_count);
}
