/* resp_door.c - the Redis door of one shard: its connections and pools.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/resp_door.h"

#include "base/map.h"
#include "base/mem.h"
#include "model/kv/kv.h"
#include "router/multi/multi.h"
#include "table/place.h"
#include "wire/resp/cmd/cmd_sentinel.h"
#include "wire/resp/resp_flush.h"
#include "wire/resp/resp_interest.h"
#include "wire/resp/resp_internal.h"
#include "wire/resp/resp_memory.h"
#include "wire/resp/resp_peers.h"
#include "wire/resp/resp_projects.h"
#include "wire/resp/resp_pubsub.h"
#include "wire/resp/resp_sequence.h"
#include "wire/resp/resp_stats.h"
#include "wire/resp/resp_txn.h"
#include "wire/resp/tracking/tracking.h"

#define IDLE_NS (5 * NS_PER_S) /* without a command, after which a project gives its pools back */

void resp_door_config_init(struct resp_door_config *c)
{
    *c = (struct resp_door_config){
        .table = TABLE_DEFAULT,
        .limits = {.args_max = RESP_ARGS_MAX, .bulk_max = 16u << 20, .command_max = 64u << 20},
        .sentinel_name = RESP_SENTINEL_NAME,
        .clients_max = 10000,
        .commands_max = 65536,
        .pending_max = 1024,
        .pending_bytes_max = 32u << 20,
        .output_pause = 1u << 20,
        .output_max = 64u << 20,
        .reply_max = KV_ANSWER_MAX,
        .reader_ns = 60 * NS_PER_S,
        .sender_ns = 60 * NS_PER_S,
        .keys_reply_max = 16u << 20,
        .data_args_max = 65536,
        .txn_commands_max = 16384,
        .subscriber_bytes_max = 32u << 20,
        .script_ns = 5 * NS_PER_S,
        .wait_max_ms = 24ull * 3600 * 1000,
        .client_id_first = 1,
        .client_id_step = 1,
    };
}

void resp_door_config_value_max(struct resp_door_config *c, size_t value_max, size_t memory_max)
{
    c->limits.memory_max = memory_max;
    c->limits.bulk_max = MIN(value_max, memory_max);
    c->limits.command_max = MAX(64u << 20, value_max + (1u << 20));
}

void resp_door_configure(struct resp_door *d, size_t clients_max, size_t value_max, size_t memory_max, bool redirects,
                         bool ordered_pipelines)
{
    for (; d != NULL; d = d->next) {
        size_t command_max = d->config.limits.command_max;
        d->config.clients_max = clients_max;
        d->config.redirects = redirects;
        d->config.ordered_pipelines = ordered_pipelines;
        resp_door_config_value_max(&d->config, value_max, memory_max);
        /* A command that is half read must still pass. */
        d->config.limits.command_max = MAX(d->config.limits.command_max, command_max);
    }
}

static struct resp_door *new_door(const struct resp_door_config *config)
{
    ASSERT(config->gate != NULL && config->client_id_step > 0 && config->limits.command_max >= config->limits.bulk_max);
    ASSERT(config->output_max > config->output_pause && config->pending_max > 0 && config->pending_max <= UINT16_MAX);
    struct resp_door *d = mem_zalloc(sizeof *d);
    d->config = *config;
    d->gate = config->gate;
    d->loop = gate_loop(config->gate);
    d->env = env_loop_env(d->loop);
    d->next_client_id = config->client_id_first;
    d->started_ns = d->swept_ns = env_now_ns(d->env);
    for (size_t i = 0; i < ARRAY_COUNT(d->dealt); i++) {
        uint64_t random = env_random_u64(d->env);
        d->dealt[i] = (struct dealt_turn){(uint32_t)random, (uint32_t)(random >> 33)};
    }
    d->counts = resp_stats_new();
    d->interest = resp_interest_new(d);
    d->last_asking = env_random_u64(d->env) >> 1; /* so that answers to an earlier start of the node match nothing */
    list_init(&d->conns);
    list_init(&d->late);
    return d;
}

struct resp_door *resp_door_new(const struct resp_door_config *config)
{
    struct resp_door *d = new_door(config);
    d->of_default = d;
    d->multi = multi_new(config->gate);
    return d;
}

struct resp_door *resp_door_new_project(struct resp_door *of_default, struct data *data)
{
    ASSERT(of_default->project == PROJECT_DEFAULT && data_project(data) != PROJECT_DEFAULT);
    struct resp_door *d = new_door(&of_default->config);
    d->project = data_project(data);
    d->config.data = data;
    d->config.table = RESP_TABLE_UNMADE;
    d->config.count_keys = NULL;
    d->draining = of_default->draining;
    d->stopping = of_default->stopping;
    d->of_default = of_default;
    d->next = of_default->next;
    of_default->next = d;
    return d;
}

void resp_door_close_all(struct resp_door *d)
{
    for (struct link *k; (k = list_first(&d->conns)) != NULL;) resp_conn_close(CONTAINER_OF(k, struct resp_conn, link));
    ASSERT(d->conn_count == 0);
    tracking_free(d);
    resp_peers_stop(d);
}

size_t resp_door_drain(struct resp_door *d)
{
    size_t open = 0;
    for (; d != NULL; d = d->next) {
        d->draining = true;
        for (struct link *k = list_first(&d->conns); k != NULL; k = list_next(&d->conns, k)) {
            const struct resp_conn *c = CONTAINER_OF(k, struct resp_conn, link);
            open += resp_txn_is_open(c) || resp_txn_is_running(c);
        }
    }
    return open;
}

void resp_door_stop(struct resp_door *d)
{
    multi_stop(d->multi);
    for (; d != NULL; d = d->next) {
        d->stopping = true;
        for (struct link *k = list_first(&d->conns); k != NULL; k = list_next(&d->conns, k)) {
            struct resp_conn *c = CONTAINER_OF(k, struct resp_conn, link);
            c->hang_up = true;
            resp_conn_wake(c);
        }
    }
}

void resp_door_wake_held(struct resp_door *d)
{
    for (struct link *k = list_first(&d->conns); k != NULL; k = list_next(&d->conns, k)) {
        struct resp_conn *c = CONTAINER_OF(k, struct resp_conn, link);
        if (c->held) resp_conn_wake(c);
    }
}

void resp_door_pause(struct resp_door *d, uint64_t until_ns, bool all)
{
    d->pause_ns = until_ns == 0 ? 0 : MAX(d->pause_ns, until_ns);
    d->pause_all = until_ns != 0 && (d->pause_all || all);
    if (until_ns == 0) resp_door_wake_held(d);
}

static void free_pools(struct resp_door *d)
{
    while (d->cmds != NULL) {
        struct resp_cmd *cmd = d->cmds;
        d->cmds = cmd->next;
        d->cmds_free--;
        buf_deinit(&cmd->request.body);
        buf_deinit(&cmd->reply);
        mem_free(cmd);
    }
    while (d->slot_tables != NULL) {
        struct slot_table *t = d->slot_tables;
        d->slot_tables = t->next;
        mem_free(t);
    }
    while (d->spare_count != 0) buf_deinit(&d->spares[--d->spare_count]);
}

/* The totals of the default project's front end are the node's, so they include the traffic of the others. */
static void report_stats(struct resp_door *d)
{
    struct resp_door_stats *totals = &d->of_default->stats;
    if (d == d->of_default) return;
    totals->commands += d->stats.commands - d->reported.commands;
    totals->errors += d->stats.errors - d->reported.errors;
    totals->bytes_in += d->stats.bytes_in - d->reported.bytes_in;
    totals->bytes_out += d->stats.bytes_out - d->reported.bytes_out;
    totals->slow_closed += d->stats.slow_closed - d->reported.slow_closed;
    totals->stalled_closed += d->stats.stalled_closed - d->reported.stalled_closed;
    totals->killed += d->stats.killed - d->reported.killed;
    d->reported = d->stats;
}

void resp_door_reset_stats(struct resp_door *d)
{
    report_stats(d);
    d->stats = d->reported = (struct resp_door_stats){.blocked = d->stats.blocked};
}

static void tick(struct resp_door *d)
{
    struct link *next;
    if (d->pause_ns != 0 && env_now_ns(d->env) >= d->pause_ns) resp_door_pause(d, 0, false);
    if (d->awaits_catalog) {
        d->awaits_catalog = false;
        resp_door_wake_held(d);
    }
    for (struct link *k = list_first(&d->late); k != NULL; k = next) {
        next = list_next(&d->late, k);
        resp_conn_late(CONTAINER_OF(k, struct resp_conn, late));
    }
    sentinel_tick(d);
    resp_sequence_tick(d);
    resp_cluster_tick(d);
    resp_flush_tick(d);
    tracking_tick(d);
    resp_memory_tick(d);
    resp_stats_tick(d);
}

void resp_door_tick(struct resp_door *d)
{
    uint64_t now_ns = env_now_ns(d->env);
    tick(d);
    while ((d = d->next) != NULL) {
        tick(d);
        if (d->stats.commands != d->reported.commands) d->used_ns = now_ns;
        report_stats(d);
        if (now_ns - d->used_ns < IDLE_NS) continue;
        free_pools(d);
        if (d->conn_count == 0) resp_scripts_free_idle(d->scripts);
    }
}

static void unchain(struct resp_door *d)
{
    struct resp_door *before = d->of_default;
    while (before->next != d) before = before->next;
    before->next = d->next;
}

void resp_door_free(struct resp_door *d)
{
    if (d == NULL) return;
    resp_door_close_all(d);
    ASSERT(resp_door_busy(d) == 0); /* the gate has no requests of this door any more */
    ASSERT(d != d->of_default || d->next == NULL);
    report_stats(d);
    if (d == d->of_default) multi_free(d->multi);
    else unchain(d);
    resp_stats_free(d->counts);
    resp_pubsub_free(d);
    resp_sequence_free(d);
    resp_interest_free(d->interest);
    resp_scripts_free(d->scripts);
    map_deinit(&d->askings);
    buf_deinit(&d->flush_leases);
    free_pools(d);
    buf_deinit(&d->scratch);
    buf_deinit(&d->nowhere);
    for (size_t i = 0; i < ARRAY_COUNT(d->receipt_texts); i++) buf_deinit(&d->receipt_texts[i].text);
    mem_free(d);
}

void resp_door_clear_scratch(struct resp_door *d)
{
    if (d->scratch.cap > SPARE_KEEP) buf_deinit(&d->scratch);
    buf_clear(&d->scratch);
}

size_t resp_door_clients(const struct resp_door *d)
{
    size_t count = 0;
    for (; d != NULL; d = d->next) count += d->conn_count;
    return count;
}

size_t resp_door_users(const struct resp_door *d, uint32_t table)
{
    size_t n = 0;
    for (; d != NULL; d = d->next) {
        for (struct link *k = list_first(&d->conns); k != NULL; k = list_next(&d->conns, k)) {
            const struct resp_conn *c = CONTAINER_OF(k, struct resp_conn, link);
            n += (c->salt.table != 0 ? c->salt.table : c->table) == table;
        }
    }
    return n;
}

size_t resp_door_busy(const struct resp_door *d)
{
    return d->cmds_out + d->parts_out + (d->multi != NULL ? multi_busy(d->multi) : 0);
}

void resp_door_stats(const struct resp_door *d, struct resp_door_stats *out) { *out = d->stats; }

struct multi *resp_door_multi(struct resp_door *d) { return d->multi; }
