/* shard_front_ends.c - creates a shard's front ends, and carries their messages to other shards.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mem.h"
#include "node/client_table_change.h"
#include "node/memory/largest_value.h"
#include "node/project/served.h"
#include "node/shard_internal.h"
#include "wire/cql/cql_server.h"
#include "wire/kafka/kafka_server.h"
#include "wire/mongo/mongo_server.h"
#include "wire/pg/pg_server.h"

/* ---- between shards ---- */

/* A round of the Redis front ends visits one shard at a time, and then returns to the shard that asked. */
struct round_trip {
    struct resp_round *round;
    uint16_t asker;
};

static void round_back(struct shard *s, void *arg)
{
    struct round_trip *t = arg;
    t->round->done(t->round);
    mem_free(t);
    node_leave(s->node);
}

static void round_here(struct shard *s, void *arg)
{
    struct round_trip *t = arg;
    if (s->resp != NULL) t->round->visit(t->round, s->resp);
    if (s->index + 1 < s->node->shard_count) node_on_shard(s->node, s->index + 1, round_here, t);
    else node_on_shard(s->node, t->asker, round_back, t);
}

static void go_round(void *ctx, struct resp_round *round)
{
    struct shard *s = ctx;
    struct round_trip t = {round, s->index};
    if (!node_enter(s->node)) { /* it is stopping: this door's connections alone */
        round->visit(round, s->resp);
        round->done(round);
        return;
    }
    node_on_shard(s->node, 0, round_here, mem_copy(&t, sizeof t));
}

/* ---- front ends ---- */

static void resp_left(void *ctx) { shard_connection_left(ctx, PORT_RESP); }
static void http_left(void *ctx) { shard_connection_left(ctx, PORT_HTTP); }

void shard_open_doors(struct shard *s)
{
    struct node *n = s->node;
    struct resp_door_config resp;
    resp_door_config_init(&resp);
    resp.gate = s->gate;
    resp.data = s->data;
    resp.mesh = s->mesh;
    resp.budget = budget_share(n->budget, s->index);
    resp.table = TABLE_DEFAULT;
    resp.clients_max = shard_places(s).clients;
    resp.catalog_wait_ns = n->options.request_timeout_ns;
    resp.redirects = n->options.redirects;
    resp.ordered_pipelines = n->options.ordered_pipelines;
    resp.port = n->port;
    resp.sentinel_name = n->options.redis_sentinel_name;
    snprintf(resp.laddr, sizeof resp.laddr, "%.60s", n->advertise);
    resp.client_id_first = s->index + 1u;
    resp.client_id_step = n->shard_count;
    resp.left = resp_left;
    resp.go_round = go_round;
    resp.guard_change = client_table_change_submit;
    resp.count_users = users_count;
    resp.count_keys = shard_count_keys;
    resp.ctx = s;
    resp_door_config_value_max(&resp, n->options.value_bytes_max, largest_value_of_cluster(s));
    s->resp = resp_door_new(&resp);
    data_use_multi(s->data, resp_door_multi(s->resp));
    struct http_door_options http = {.loop = s->loop,
                                     .data = s->data,
                                     .budget = resp.budget,
                                     .body_max = 1 << 20,
                                     .connections_max = HTTP_CONNECTIONS_MAX,
                                     .idle_ns = 60 * NS_PER_S,
                                     .encrypted = n->options.tls != NULL,
                                     .handle = node_http,
                                     .is_transfer = node_is_file_request,
                                     .transfer = node_file_request,
                                     .left = http_left,
                                     .ctx = s};
    s->http = http_door_new(&http);
    shard_open_default_project(s, resp.limits.bulk_max);
    const struct project_servers *servers = data_servers(s->data);
    s->connections = (struct connections){s->data,
                                          resp.budget,
                                          resp_left,
                                          s,
                                          .front_ends = {[PROTOCOL_POSTGRESQL] = {&pg_connection_type, servers->sql},
                                                         [PROTOCOL_MONGODB] = {&mongo_connection_type, servers->mongo},
                                                         [PROTOCOL_CQL] = {&cql_connection_type, servers->cql},
                                                         [PROTOCOL_KAFKA] = {&kafka_connection_type, servers->kafka}},
                                          .move = shard_move_connection,
                                          .note_table = shard_note_database_table};
    list_init(&s->connections.list);
    shard_follow_projects(s);
}
