/* shard.c - assembles and closes one shard, delivers its frames, and runs its tick.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "backup/server/server.h"
#include "backup/storage/bucket_reader.h"
#include "base/mem.h"
#include "base/mem_reuse.h"
#include "blob/service_configure.h"
#include "cql/exec/cql_engine.h"
#include "data/access/external.h"
#include "data/thread_use.h"
#include "data/txn/reclaim.h"
#include "dynamo/dynamo_engine.h"
#include "env/file_cipher.h"
#include "model/catalog/catalog_encryption.h"
#include "node/init.h"
#include "node/memory/largest_value.h"
#include "node/memory/node_memory.h"
#include "node/migrate/migrate.h"
#include "node/pin_keeper.h"
#include "node/project/account_host.h"
#include "node/project/served.h"
#include "node/recover/salvage.h"
#include "node/redirect_splits.h"
#include "node/replace.h"
#include "node/shard_internal.h"
#include "router/admin/repartition.h"
#include "router/gate/gate_shared.h"
#include "sql/session/session.h"
#include "wire/kafka/kafka_server.h"
#include "wire/mongo/mongo_server.h"
#include "wire/s3/s3_judge.h"
#include "wire/s3/s3_notify.h"

#define TICK_NS  (50 * NS_PER_MS)
#define QUIET_NS NS_PER_S /* between ticks while there is nothing to do */

/* ---- frames ---- */

static void deliver(void *ctx, const struct mesh_frame *f)
{
    struct shard *s = ctx;
    if (f->kind == MESH_JOIN) {
        if (f->conn != NULL) node_on_join(s, f);
    } else if (f->kind == MESH_WHO) {
        if (s->index == 0 && f->conn != NULL) node_on_who(s, f);
    } else if (f->kind == MESH_EMPTY) {
        if (s->index == 0 && f->conn != NULL) init_on_question(s->node, f);
    } else if (f->kind == MESH_WHERE) {
        if (s->index == 0 && f->conn != NULL && s->node->peers != NULL && !s->node->stopping)
            peers_on_where(s->node->peers, f);
    } else if (f->kind == MESH_USERS) {
        users_on_question(s, f);
    } else if (f->kind == MESH_USERS_REPLY) {
        users_on_answer(s, f);
    } else if (f->kind == MESH_FRAGMENT || f->kind == MESH_FRAGMENT_REPLY) {
        blob_service_deliver(s->blobs, f);
    } else if (f->kind == MESH_QUERY) {
        if (s->sql != NULL) sql_engine_deliver(s->sql, f);
    } else if (f->kind == MESH_PROJECT) {
        shard_deliver_to_project(s, f);
    } else if (f->kind == MESH_TIME || f->kind == MESH_TIME_REPLY) {
        data_deliver(s->data, f);
    } else if (f->kind == MESH_ROLL_CALL) {
        reclaim_on_roll_call(s->data, f);
    } else if (f->kind == MESH_PINS) {
        pins_take(&s->pins, f->from_node, f->from_shard, f->body, env_now_ns(s->node->env));
        pin_keeper_wake(s);
    } else if (f->kind == MESH_REDIS) {
        if (s->resp != NULL) resp_door_deliver(s->resp, f);
    } else if (f->endpoint == MESH_NODE) {
        if (s->index == 0 && s->node->control != NULL) control_deliver(s->node->control, f);
    } else if (f->endpoint >= MESH_SHARD) {
        if (f->kind == MESH_REPLY) gate_deliver(s->gate, f);
    } else {
        size_t at = f->endpoint / s->node->shard_count;
        if (f->endpoint % s->node->shard_count == s->index && at < s->host_count && s->hosts[at] != NULL)
            host_deliver(s->hosts[at], f);
    }
}

static enum mesh_fate frame_fate(void *ctx, const struct mesh_frame *f, uint64_t *out_delay_ns)
{
    const struct node_options *o = &((struct shard *)ctx)->node->options;
    return o->frame_fate(o->ctx, f, out_delay_ns);
}

static void mesh_left(void *ctx) { shard_connection_left(ctx, PORT_MESH); }

static void mesh_fenced(void *ctx, const char *text)
{
    struct shard *s = ctx;
    node_fence(s->node, text);
}

/* ---- time ---- */

void shard_tick_soon(struct shard *s)
{
    if (!s->quiet || s->port == NULL) return; /* closed: no more ticks */
    s->quiet = false;
    env_timer_start(&s->tick, TICK_NS);
}

/* Its leader, if it is here, is looked at with the next tick. */
void shard_steer_soon(struct shard *s, uint64_t partition_id)
{
    id_queue_push(&s->steer, partition_id);
    shard_tick_soon(s);
}

static void ask_clocks(struct shard *s, void *unused)
{
    if (s->node->peers != NULL && !s->node->stopping) peers_ask_clocks(s->node->peers);
}

static void note_logs_read(struct shard *s)
{
    if (s->logs_read || !s->reconciled) return;
    for (size_t i = 0; i < s->host_count; i++)
        if (host_opening(s->hosts[i]) != 0) return;
    s->logs_read = true;
    s->node->time.shards_loading--;
}

/* Each tick proposes it until the catalog has it. */
static void announce_encryption(struct shard *s)
{
    struct buf body = {0};
    if (catalog_op_announce_encryption(&body, s->catalog, s->node_id, data_key_in_use()))
        shard_propose(s, CATALOG_SETTING, buf_view(&body), NS_PER_S);
    buf_deinit(&body);
}

static void on_tick(struct env_timer *timer)
{
    struct shard *s = CONTAINER_OF(timer, struct shard, tick);
    uint64_t now = env_now_ns(s->node->env);
    if (s->opened && s->catalog != NULL && !s->node->stopping) {
        if (!s->reconciled || !s->freed) shard_reconcile_replicas(s);
        if (s->reconciled && !s->cleaned) shard_clean_stores(s);
        note_logs_read(s);
        shard_steer(s);
        salvage_tick(s->salvage);
        struct node *n = s->node;
        if (s->index == 0 && n->control != NULL)
            repartition_drive(n->repartitioner, control_catalog(n->control), control_term(n->control),
                              s->options.repartition_pause_ns);
        if (s->index == 0) announce_encryption(s);
        shard_drive_salter(s);
        if (blob_service_in_use(s->blobs)) shard_end_if_removed(s);
        if (s->index == 0) upgrade_step(&n->upgrade, s);
        if (s->index == 0 && n->control != NULL && n->peers != NULL) peers_call_the_lost(n->peers);
    }
    /* A step's probation begins now, also on an idle shard. */
    if (clock_guard_in_doubt(&s->clock)) node_on_shard(s->node, 0, ask_clocks, NULL);
    if (s->resp != NULL) resp_door_tick(s->resp);
    shard_free_stopped_projects(s);
    if (s->resp != NULL && s->http != NULL) shard_reclaim_descriptors(s);
    if (now >= s->stats_ns) {
        s->stats_ns = now + NS_PER_S;
        if (s->options.loop_busy_permille != NULL)
            s->busy_permille = (3 * s->busy_permille + s->options.loop_busy_permille(s->loop)) / 4;
        if (s->data != NULL) data_note_thread_use(s->data, s->busy_permille);
        if (s->index == 0) mem_reuse_tick();
        node_memory_tick(s);
        shard_tell_stats(s);
        if (s->opened && !s->node->stopping) shard_ask_leaders(s, now);
        if (s->index == 0 && s->opened && !s->node->stopping) {
            replace_retire(s);
            shard_publish_networks(s);
            largest_value_publish(s);
            redirect_splits_propose(s);
        }
    }
    s->quiet = s->reconciled && s->logs_read && s->freed && !s->clock.starting &&
               id_queue_count(&s->steer) + id_queue_count(&s->transfer) == 0;
    env_timer_start(&s->tick, s->quiet ? QUIET_NS : TICK_NS);
}

/* ---- making and ending ---- */

static void info_of(void *ctx, const char *section, struct buf *out) { node_info(ctx, section, out); }
static bool config_get_of(void *ctx, size_t at, const char **name, char *value, size_t max)
{
    return node_config_get(ctx, at, name, value, max);
}
static enum status config_set_of(void *ctx, const char *name, const char *value, struct error *err)
{
    return node_config_set(ctx, name, value, err);
}
static struct replica *local_of(void *ctx, uint64_t partition_id) { return shard_replica(ctx, partition_id); }

void shard_copy_identity(struct shard *s)
{
    s->node_id = s->node->identity.node_id;
    memcpy(s->cluster_id, s->node->identity.cluster_id, sizeof s->cluster_id);
}

static void data_stopped(void *ctx) { node_leave(((struct shard *)ctx)->node); }

static void open_data(struct shard *s)
{
    struct node *n = s->node;
    char dir[512];
    snprintf(dir, sizeof dir, "%s/tmp", n->dir);
    struct data_options options = {.gate = s->gate,
                                   .shard_count = n->shard_count,
                                   .mesh = s->mesh,
                                   .time = &n->time,
                                   .memory = node_memory_account(n->memory),
                                   .shard = s->index,
                                   .spill_dir = dir,
                                   .disk = &n->disk,
                                   .share_uses = n->share_uses,
                                   .txn_memory_bytes = n->options.txn_memory_bytes,
                                   .piece_items = n->options.txn_piece_items,
                                   .few_intents = n->options.txn_few_intents,
                                   .stopped = data_stopped,
                                   .ctx = s};
    live_settings_for_data(&s->options, &options);
    s->data = data_new(&options);
    shard_open_accounts(s);
}

enum status shard_init(struct shard *s, struct node *n, uint16_t index, struct env_loop *loop, struct error *err)
{
    *s = (struct shard){.node = n, .index = index, .loop = loop, .options = n->options};
    shard_copy_identity(s);
    shard_stats_init(s);
    list_init(&s->censuses);
    list_init(&s->connections.list);
    if (index == 0) n->time.shards_loading = n->shard_count;
    clock_guard_init(&s->clock, n->env, n->options.limits.clock_probation_ns);
    struct mesh_options mesh = {.loop = loop,
                                .shard = index,
                                .shard_count = n->shard_count,
                                .semantics_oldest = migration_target(&n->options),
                                .semantics_newest = n->options.newest_cluster_version,
                                .queue_bytes_max = {64 << 20, 64 << 20, 64 << 20},
                                .frame_bytes_max = n->options.limits.pending_bytes_max +
                                                   (16u << 20), /* any entry fits */
                                .results = &n->results,
                                .peers_max = CATALOG_NODES_MAX,
                                .ping_ns = NS_PER_S,
                                .deliver = deliver,
                                .fate = n->options.frame_fate != NULL ? frame_fate : NULL,
                                .left = mesh_left,
                                .fenced = mesh_fenced,
                                .stranger = init_on_stranger,
                                .outdated_call = node_on_outdated_call,
                                .ctx = s};
    s->mesh = mesh_new(&mesh);
    struct gate_options gate = {.loop = loop,
                                .clock = &s->clock,
                                .mesh = s->mesh,
                                .shard = index,
                                .requests_max = 262144,
                                .timeout_ns = n->options.request_timeout_ns,
                                .attempt_ns = NS_PER_S,
                                .local = local_of,
                                .info = info_of,
                                .config_get = config_get_of,
                                .config_set = config_set_of,
                                .results = &n->results,
                                .ctx = s};
    s->gate = gate_new(&gate);
    live_settings_configure_router(s);
    gate_use_shared_reads(s->gate, n->shared_reads);
    list_init(&s->projects);
    open_data(s);
    s->access = access_new(
        s->data, (struct access_options){.always_locked = n->options.always_locked,
                                         .expects_users = n->options.tls != NULL || n->options.cluster_key != NULL});
    if (n->options.logins != NULL) access_allow_external(s->access, n->options.logins);
    if (n->options.cluster_key != NULL) mesh_set_key(s->mesh, n->options.cluster_key);
    struct blob_options blobs = {s->data, s->mesh, index, n->dir, n->options.files, n->options.replace_after_ns};
    blobs.limits.reserve_bytes += n->options.limits.log.reserve_bytes;
    blobs.judge = &s3_judge;
    blobs.notify = s3_notify;
    s->outside = bucket_reader_new(s->loop);
    s->backups = backup_service_new(
        &(struct backup_service_options){n->options.backup_places, n->options.backup_storage, users_count, s});
    blobs.cold = n->options.cold_client != NULL ? *n->options.cold_client : backup_cold_client(s->backups);
    s->blobs = blob_service_new(&blobs);
    blob_service_set_cold_budget(s->blobs, node_memory_cold_budget(n->memory));
    s->salvage = salvage_new(s);
    enum status st = shard_open_port(s, err);
    if (st != ST_OK) return st;
    env_timer_init(loop, &s->tick, on_tick);
    env_timer_start(&s->tick, TICK_NS);
    return ST_OK;
}

void shard_close(struct shard *s)
{
    env_timer_stop(&s->tick);
    if (!data_stopping(s->data)) s->node->under_way++; /* until its fibers have returned */
    data_stop(s->data);
    port_close(s->port);
    s->port = NULL;
    http_door_stop_transfers(s->http);
    blob_service_stop(s->blobs);
    if (s->resp != NULL) resp_door_close_all(s->resp);
    connections_stop(&s->connections);
    shard_stop_projects(s);
    s->opened = false; /* a catalog that is still on its way here opens no replicas */
    for (size_t i = 0; i < s->host_count; i++) host_stop(s->hosts[i]);
    gate_stop(s->gate);
    users_stop(s);
}

void shard_free(struct shard *s)
{
    http_door_free(s->http);
    blob_service_free(s->blobs);
    ASSERT(list_empty(&s->connections.list));
    shard_free_projects(s);
    data_free(s->data);
    pins_deinit(&s->pins);
    backup_service_free(s->backups);
    bucket_reader_free(s->outside);
    access_free(s->access);
    gate_free(s->gate);
    for (size_t i = 0; i < s->host_count; i++) host_free(s->hosts[i]);
    salvage_free(s->salvage);
    mesh_free(s->mesh);
    catalog_unref(s->catalog);
    catalog_unref(s->saved);
    id_queue_deinit(&s->steer);
    id_queue_deinit(&s->transfer);
    map_deinit(&s->again);
    mem_free(s->hosts);
    shard_stats_deinit(s);
}
