/* shard_port.c - opens a shard's port, divides the file descriptors, and passes new connections on.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/diag.h"
#include "data/account.h"
#include "env/descriptors.h"
#include "mesh/mesh_move.h"
#include "node/project/account_host.h"
#include "node/shard_internal.h"
#include "wire/networks.h"
#include "wire/reserve.h"

struct shard_places shard_places(const struct shard *s)
{
    const struct node *n = s->node;
    struct env_process_stats process;
    env_process_stats(n->env, &process);
    struct shard_places places = {s->options.clients_max / n->shard_count + 1, 256, 1024};
    if (process.files_max == 0) return places; /* simulated */
    /* The engines keep all their files open, so their share grows with the limit. */
    uint64_t fixed = 8 + 8 * (uint64_t)n->shard_count + 8 * (uint64_t)n->identity.stores;
    uint64_t left = process.files_max - MIN(process.files_max, fixed);
    uint64_t kept = MIN(left / 2, 128 * (uint64_t)n->identity.stores + left / 16);
    uint64_t sockets = (left - kept) / n->shard_count;
    places.http = MIN(places.http, sockets / 16 + 2);
    places.unidentified = MIN(places.unidentified, sockets / 16 + 2);
    places.clients = MIN(places.clients, MAX(sockets - MIN(sockets, places.http + places.unidentified), 1));
    /* Clients of files open many connections, so HTTP also gets what the others leave. */
    places.http = MIN(HTTP_CONNECTIONS_MAX,
                      MAX(places.http, sockets - MIN(sockets, places.clients + places.unidentified)));
    return places;
}

/* The stores and peers need more descriptors as data and the cluster grow, and get them from clients. Those that are the
 * cheapest to make again go first. */
void shard_reclaim_descriptors(struct shard *s)
{
    const char *why = DESCRIPTORS_SHORT_TEXT;
    size_t wanted = descriptors_to_reclaim(), closed = 0;
    while (closed < wanted && (port_close_silent(s->port) || http_door_evict(s->http, why) ||
                               resp_door_evict(s->resp, why) || connections_evict(&s->connections, why)))
        closed++;
    if (closed != 0) diag(DIAG_WARN, "port.clients_closed count=%zu why=\"%s\"", closed, why);
}

/* The port is closed before the last connections end. */
void shard_connection_left(struct shard *s, enum port_class c)
{
    if (s->port != NULL) port_left(s->port, c);
}

/* The last place of the reserve is freed again, so that an administrator finds one. */
static void keep_reserve_open(struct shard *s)
{
    const char *why = "max number of clients reached, and this connection has not logged in";
    if (accounts_reserve(s->data) != 0 && accounts_reserve_is_full(s->data) && !resp_door_evict_anonymous(s->resp, why))
        connections_evict_anonymous(&s->connections, why);
}

static void on_resp(void *ctx, struct env_stream *stream, struct bytes first)
{
    struct shard *s = ctx;
    keep_reserve_open(s);
    if (resp_conn_new(s->resp, stream, first) == NULL) shard_connection_left(s, PORT_RESP);
}

static void on_http(void *ctx, struct env_stream *stream, struct bytes first)
{
    http_door_accept(((struct shard *)ctx)->http, stream, first);
}

static void on_client(void *ctx, enum protocol protocol, struct env_stream *stream, struct bytes first)
{
    struct shard *s = ctx;
    keep_reserve_open(s);
    connections_accept(&s->connections, protocol, stream, first);
}

static void on_mesh(void *ctx, struct env_stream *stream, struct bytes first)
{
    struct shard *s = ctx;
    mesh_accept(s->mesh, stream, first);
}

static bool begin_peer_move(void *ctx) { return node_enter(((struct shard *)ctx)->node); }

static void end_peer_move(void *ctx) { node_leave(((struct shard *)ctx)->node); }

static void adopt_peer(struct shard *s, void *moved)
{
    if (s->port != NULL) port_entered(s->port, PORT_MESH);
    mesh_adopt(s->mesh, moved);
    end_peer_move(s);
}

static void post_peer(void *ctx, uint16_t shard, struct mesh_conn *moved)
{
    node_on_shard(((struct shard *)ctx)->node, shard, adopt_peer, moved);
}

static const struct mesh_mover peer_mover = {begin_peer_move, end_peer_move, post_peer};

/* Without TLS, users would protect nothing if any process could speak as a node. */
static bool admits_peer(void *ctx, struct bytes key)
{
    const struct shard *s = ctx;
    const char *expected = access_policy(s->access)->cluster_key;
    if (expected[0] == 0 && s->options.cluster_key != NULL) expected = s->options.cluster_key;
    return !access_is_locked(s->access) || (key.n != 0 && secret_equal(key, bytes_str(expected)));
}

enum status shard_open_port(struct shard *s, struct error *err)
{
    struct node *n = s->node;
    char address[320];
    /* Shard 0 may have taken a free port: the others share it. */
    snprintf(address, sizeof address, "%s", n->listen);
    if (n->port != 0) {
        char *colon = strrchr(address, ':');
        if (colon != NULL) snprintf(colon, sizeof address - (size_t)(colon - address), ":%u", n->port);
    }
    struct networks networks;
    if (networks_parse(n->options.client_networks, n->options.proxy_from, &networks, err) != ST_OK) return ST_INVALID;
    struct shard_places places = shard_places(s);
    struct port_options port = {.loop = s->loop,
                                .address = address,
                                .networks = &networks,
                                .unidentified_max = places.unidentified,
                                .clients_max = places.clients,
                                .http_max = places.http,
                                .peers_max = CATALOG_NODES_MAX * MESH_LANES * 4,
                                .identify_ns = 5 * NS_PER_S,
                                .tls = n->options.tls,
                                .resp = on_resp,
                                .http = on_http,
                                .mesh = on_mesh,
                                .admits_peer = admits_peer,
                                .client = on_client,
                                .ctx = s};
    enum status st = port_open(&port, &s->port, err);
    if (st != ST_OK) return st;
    mesh_set_mover(s->mesh, &peer_mover);
    if (n->port == 0) n->port = port_number(s->port);
    shard_follow_places(s);
    return ST_OK;
}
