/* node.c - starting and stopping a node, and how its shards reach one another.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/node.h"
#include "node/project/served.h"

#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "cql/value/cql_sql.h"
#include "node/alert/alert.h"
#include "node/anti_entropy.h"
#include "node/init.h"
#include "node/job_hooks.h"
#include "node/memory/node_memory.h"
#include "node/migrate/migrate.h"
#include "node/node_internal.h"
#include "node/record/recorder.h"
#include "node/recover/checkpoint.h"
#include "replica/shared/shared_reads.h"
#include "router/admin/repartition.h"
#include "sql/built_in/built_in.h"
#include "sql/storage/segments/segment_store.h"
#include "store/read_pool.h"
#include "table/place.h"
#include "wire/mongo/mongo_server.h"

void node_options_default(struct node_options *o)
{
    *o = (struct node_options){
        .dir = "cairn-data",
        .listen = "127.0.0.1:7000",
        .redis_sentinel_name = RESP_SENTINEL_NAME,
        .stores = 1,
        .replicas = 3,
        .split_keys = 4000000,
        .split_load = 60000,
        .site.capacity = CATALOG_CAPACITY,
        .replace_after_ns = 600 * NS_PER_S,
        .move_spread_ns = 60 * NS_PER_S,
        .repartition_pause_ns = 100 * NS_PER_MS,
        .repartition_linger_ns = 60 * NS_PER_S,
        .salt_grace_ns = 200 * NS_PER_MS,
        .merge_after_ns = 600 * NS_PER_S,
        .databases = {.split = {.live_bytes = UINT64_C(4) << 30, .busy_us = 100000}, .merge_soon = true},
        .compare_ns = 10 * NS_PER_S,
        .ordered_pipelines = true,
        .auto_topics = true,
        .cassandra_version = 3,
        .kafka_session_ns = 45 * NS_PER_S,
        .clients_max = 10000,
        .column_files_bytes = UINT64_C(32) << 30,
        .record_bytes = 256 << 20,
        .client_bytes_max = 512 << 20,
        .value_bytes_max = 16 << 20,
        .request_timeout_ns = 5 * NS_PER_S,
        .snapshot_history_ns = 15 * NS_PER_S,
        .stop_grace_ns = 5 * NS_PER_S,
        .default_retention_ns = 3600 * NS_PER_S,
        .hold_limit_bytes = UINT64_C(8) << 30,
        .idle_poll_ns = 300 * NS_PER_US,
        .newest_cluster_version = CLUSTER_VERSION_NEWEST,
        .log_level = DIAG_INFO};
    host_limits_default(&o->limits);
    blob_limits_default(&o->files);
}

/* ---- between shards ---- */

struct errand {
    struct env_task task;
    struct shard *shard;
    void (*fn)(struct shard *s, void *arg);
    void *arg;
};

static void run_errand(struct env_task *task)
{
    struct errand *e = CONTAINER_OF(task, struct errand, task);
    e->fn(e->shard, e->arg);
    mem_free(e);
}

void node_on_shard(struct node *n, uint16_t shard, void (*fn)(struct shard *s, void *arg), void *arg)
{
    struct errand *e = mem_zalloc(sizeof *e);
    *e = (struct errand){.task.run = run_errand, .shard = &n->shards[shard], .fn = fn, .arg = arg};
    env_post(n->shards[shard].loop, &e->task);
}

static void tell_failed(struct shard *s, void *arg)
{
    struct error *err = arg;
    s->node->options.failed(s->node->options.ctx, err->status, err->text);
    mem_free(err);
}

void node_fail(struct node *n, enum status st, const char *text)
{
    struct error err = {0};
    error_set(&err, st, "%s", text);
    node_on_shard(n, 0, tell_failed, mem_copy(&err, sizeof err));
}

static void fence_here(struct shard *s, void *arg)
{
    struct node *n = s->node;
    struct error *err = arg, failed = {0};
    if (n->identity.fenced[0] == 0) {
        snprintf(n->identity.fenced, sizeof n->identity.fenced, "%.*s", (int)sizeof n->identity.fenced - 1, err->text);
        if (identity_save(n->env, n->dir, &n->identity, &failed) != ST_OK)
            diag(DIAG_WARN, "node.fence_not_saved dir=\"%s\" why=\"%s\"", n->dir, failed.text);
    }
    tell_failed(s, arg);
}

void node_fence(struct node *n, const char *text)
{
    struct error err = {0};
    error_set(&err, ST_DENIED, "%s", text);
    node_on_shard(n, 0, fence_here, mem_copy(&err, sizeof err));
}

/* ---- the memory of clients ---- */

/* A value of the largest size must pass. A connection has it up to three times at once: in its input, in the op that is prepared while
 * that arrives, and in a MULTI queue. */
size_t node_client_bytes(const struct node_options *o) { return MAX(o->client_bytes_max, 4 * o->value_bytes_max); }

static void shed_here(struct shard *s, void *unused)
{
    budget_shed(budget_share(s->node->budget, s->index));
    node_leave(s->node);
}

static void ask_to_shed(void *ctx, uint16_t shard)
{
    if (node_enter(ctx)) node_on_shard(ctx, shard, shed_here, NULL);
}

/* ---- control's callbacks: shard 0 ---- */

static struct replica *meta_replica(void *ctx)
{
    return shard_replica(&((struct node *)ctx)->shards[0], PARTITION_META);
}

static void set_peers_only(struct shard *s, void *catalog)
{
    shard_set_peers(s, catalog, 0);
    catalog_unref(catalog);
}

/* During the migration the shards get no catalog, so they route nothing and open no replica. */
static void publish(void *ctx, struct catalog *c)
{
    struct node *n = ctx;
    init_refuse_if_mistaken(n);
    bool is_too_old = migration_is_needed(&n->options, c);
    for (uint16_t i = 0; i < n->shard_count; i++)
        node_on_shard(n, i, is_too_old ? set_peers_only : shard_set_catalog, catalog_ref(c));
    peers_on_catalog(n->peers, c);
}

static void saved(void *ctx, struct catalog *c)
{
    struct node *n = ctx;
    node_catalog_saved(n);
    if (migration_is_needed(&n->options, c)) {
        migration_catalog_saved(n, c);
        return;
    }
    for (uint16_t i = 0; i < n->shard_count; i++) node_on_shard(n, i, shard_catalog_saved, catalog_ref(c));
}

struct leader_news {
    uint64_t partition_id, term;
    store_addr_t leader;
};

static void hear_leader(struct shard *s, void *arg)
{
    struct leader_news *news = arg;
    gate_leader(s->gate, news->partition_id, news->leader, news->term, false);
    mem_free(news);
}

static void leader_heard(void *ctx, uint64_t partition_id, store_addr_t leader, uint64_t term)
{
    struct node *n = ctx;
    struct leader_news news = {partition_id, term, leader};
    for (uint16_t i = 0; i < n->shard_count; i++) node_on_shard(n, i, hear_leader, mem_copy(&news, sizeof news));
}

static void copying_heard(void *ctx, uint32_t partitions)
{
    struct node *n = ctx;
    for (uint16_t i = 0; i < n->shard_count; i++)
        node_on_shard(n, i, shard_copying, mem_copy(&partitions, sizeof partitions));
}

static void fence_shard(struct shard *s, void *arg)
{
    bool off = *(bool *)arg;
    mem_free(arg);
    if (off == s->clock.fenced) return;
    if (s->index == 0)
        diag(off ? DIAG_ERROR : DIAG_INFO, "node.clock node=%llu fenced=%d",
             (unsigned long long)s->node->identity.node_id, off);
    clock_guard_fence(&s->clock, off);
}

static void clock_judged(void *ctx, bool off)
{
    struct node *n = ctx;
    for (uint16_t i = 0; i < n->shard_count; i++) node_on_shard(n, i, fence_shard, mem_copy(&off, sizeof off));
}

struct node_news {
    uint64_t node_id;
    bool down;
};

static void hear_node_down(struct shard *s, void *arg)
{
    struct node_news *news = arg;
    gate_node_down(s->gate, news->node_id, news->down);
    blob_service_node_down(s->blobs, news->node_id, news->down);
    mem_free(news);
}

static void node_judged(void *ctx, uint64_t node_id, bool down)
{
    struct node *n = ctx;
    struct node_news news = {node_id, down};
    for (uint16_t i = 0; i < n->shard_count; i++) node_on_shard(n, i, hear_node_down, mem_copy(&news, sizeof news));
}

static void proposal_done(struct request *r)
{
    buf_deinit(&r->body);
    mem_free(r);
}

void shard_propose(struct shard *s, uint16_t opcode, struct bytes body, uint64_t timeout_ns)
{
    struct request *r = mem_zalloc(sizeof *r);
    *r = (struct request){.kind = REQUEST_WRITE,
                          .table = TABLE_CATALOG,
                          .opcode = opcode,
                          .timeout_ns = timeout_ns,
                          .done = proposal_done};
    buf_put_bytes(&r->body, body);
    gate_submit(s->gate, r);
}

static void propose(void *ctx, uint16_t opcode, struct bytes body)
{
    struct node *n = ctx;
    if (!migration_is_needed(&n->options, control_catalog(n->control)))
        shard_propose(&n->shards[0], opcode, body, NS_PER_S);
}

void node_make_control(struct node *n, struct catalog *first)
{
    struct control_options options = {.loop = n->shards[0].loop,
                                      .mesh = n->shards[0].mesh,
                                      .dir = n->dir,
                                      .node_id = n->identity.node_id,
                                      .boot = lineage_now(&n->identity.lineage).boot,
                                      .report_ns = 200 * NS_PER_MS,
                                      .meta = meta_replica,
                                      .publish = publish,
                                      .saved = saved,
                                      .leader = leader_heard,
                                      .copying = copying_heard,
                                      .clock_off = clock_judged,
                                      .node_down = node_judged,
                                      .propose = propose,
                                      .ctx = n};
    live_settings_for_control(&n->shards[0].options, &options);
    n->repartitioner = repartition_new(n->shards[0].gate, n->shards[0].options.repartition_linger_ns);
    n->salter = salter_new(n->shards[0].gate, n->shards[0].options.salt_grace_ns);
    n->peers = peers_new(n);
    n->control = control_new(&options, first);
    if (first->epoch == 0) return;
    publish(n, first);
    saved(n, first);
}

/* ---- ready ---- */

/* Can this shard serve? It has the catalog; its replicas are open; it knows who leads the partitions that have a replica on this node; and those
 * that it leads itself have their lease. */
static bool shard_is_ready(struct shard *s)
{
    struct gate_map map;
    uint64_t now = env_now_ns(s->node->env);
    for (size_t i = 0; i < s->host_count; i++)
        if (host_opening(s->hosts[i]) != 0) return false;
    if (!s->reconciled) return false;
    gate_map(s->gate, TABLE_DEFAULT, &map);
    for (size_t i = 0; i < map.partition_count; i++) {
        const struct gate_partition *p = &map.partitions[i];
        struct replica *r = shard_replica(s, p->partition_id);
        struct replica_info info;
        bool here = r != NULL;
        for (size_t k = 0; k < p->replica_count; k++) here = here || p->replica_nodes[k] == map.self_node;
        if (here && p->leader_node == 0) return false;
        if (r == NULL) continue;
        replica_info(r, &info);
        if (info.raft.role == RAFT_LEADER && info.leases_until_ns <= now) return false;
    }
    return map.partition_count != 0;
}

static void hear_ready(struct shard *s, void *unused)
{
    struct node *n = s->node;
    n->shards_ready++;
    n->shards_asked--;
}

static void hear_not_ready(struct shard *s, void *unused) { s->node->shards_asked--; }

static void ask_ready(struct shard *s, void *unused)
{
    node_on_shard(s->node, 0, shard_is_ready(s) ? hear_ready : hear_not_ready, NULL);
}

/* Asks all shards, again and again, until all of them have said yes at once. */
static void on_ready_timer(struct env_timer *timer)
{
    struct node *n = CONTAINER_OF(timer, struct node, ready_timer);
    if (n->identity.mistaken) return;
    if (n->shards_ready != n->shard_count) {
        if (n->shards_asked == 0 && n->control != NULL && n->opened == n->shard_count) {
            n->shards_ready = 0;
            n->shards_asked = n->shard_count;
            for (uint16_t i = 0; i < n->shard_count; i++) node_on_shard(n, i, ask_ready, NULL);
        }
        uint64_t waited_ns = env_now_ns(n->env) - n->started_ns; /* without a majority it may wait for days */
        env_timer_start(&n->ready_timer, MIN(2 * NS_PER_MS + waited_ns / 16, 50 * NS_PER_MS));
        return;
    }
    n->ready_told = true;
    diag(DIAG_INFO, "node.ready node=%llu port=%u ms=%llu", (unsigned long long)n->identity.node_id, n->port,
         (unsigned long long)((env_now_ns(n->env) - n->started_ns) / NS_PER_MS));
    if (n->options.ready != NULL) n->options.ready(n->options.ctx);
}

/* ---- starting ---- */

static enum status open_directory(struct node *n, struct error *err)
{
    enum status st = env_dir_create(n->env, n->dir, err);
    if (st == ST_OK) st = env_dir_lock(n->env, n->dir, &n->lock, err);
    if (st == ST_OK) st = identity_open(n->env, n->dir, n->options.stores, &n->identity, err);
    return st;
}

void node_begin_writing(struct node *n)
{
    struct error half = {0};
    if (checkpoint_clean(n->env, n->dir, &half) != ST_OK)
        diag(DIAG_WARN, "checkpoint.half_left dir=\"%s\" why=\"%s\"", n->dir, half.text);
    if (n->options.alerts) recorder_start(&n->shards[0]);
    if (n->options.writes_directory != NULL) n->options.writes_directory(n->options.ctx);
}

static void set_advertise(struct node *n)
{
    const char *given = n->options.advertise != NULL ? n->options.advertise : n->listen;
    const char *colon = strrchr(given, ':');
    if (n->options.advertise == NULL && colon != NULL)
        snprintf(n->advertise, sizeof n->advertise, "%.*s:%u", (int)(colon - given), given, n->port);
    else snprintf(n->advertise, sizeof n->advertise, "%s", given);
}

/* The number of stores is known only once the data directory is open. */
static void open_accounts(struct node *n, struct env_loop *first_loop)
{
    n->disk.reserve_bytes = n->options.limits.log.reserve_bytes;
    n->disk.stores = n->identity.stores;
    n->disk.free_bytes = UINT64_MAX;
    n->memory = node_memory_new(n, first_loop);
}

static void open_column_cache(struct node *n)
{
    char dir[512];
    snprintf(dir, sizeof dir, "%s/columns", n->dir);
    n->column_cache = column_cache_new(n->options.column_cache_bytes, n->shard_count);
    n->segment_files = segment_files_new(&(struct segment_files_options){
        n->env, n->column_cache, dir, n->options.column_files_bytes, n->options.column_cache_bytes, n->shard_count});
}

enum status node_start(struct env *env, struct env_loop *const *loops, uint16_t loop_count,
                       const struct node_options *options, struct node **out, struct error *err)
{
    sql_register_built_ins(cql_functions);
    node_register_job_hooks();
    struct node *n = mem_zalloc(sizeof *n);
    n->env = env;
    n->options = *options;
    n->started_ns = env_now_ns(env);
    n->started_unix_ms = env_wall_ms(env);
    snprintf(n->dir, sizeof n->dir, "%s", options->dir);
    snprintf(n->listen, sizeof n->listen, "%s", options->listen);
    if (options->join != NULL) snprintf(n->join, sizeof n->join, "%s", options->join);
    n->shards = mem_zalloc(loop_count * sizeof *n->shards);
    n->shard_count = loop_count;
    n->budget = budget_new(node_client_bytes(options), loop_count, ask_to_shed, n);
    enum status st = open_directory(n, err);
    if (st == ST_OK) open_accounts(n, loops[0]);
    if (st == ST_OK) open_column_cache(n);
    if (st == ST_OK) n->readers = read_pool_new(env, n->identity.stores);
    if (st == ST_OK && loop_count > 1) n->shared_reads = shared_reads_new(n->identity.stores, loop_count);
    struct mesh **all = mem_zalloc(loop_count * sizeof *all);
    uint16_t made = 0;
    for (; made < loop_count && st == ST_OK; made++) {
        st = shard_init(&n->shards[made], n, made, loops[made], err);
        all[made] = n->shards[made].mesh;
    }
    if (st == ST_OK) {
        set_advertise(n);
        for (uint16_t i = 0; i < loop_count; i++) {
            mesh_link_local(n->shards[i].mesh, all);
            shard_open_doors(&n->shards[i]);
        }
        n->anti_entropy = anti_entropy_new(n->shards[0].gate, resp_door_multi(n->shards[0].resp), options->compare_ns);
        env_timer_init(loops[0], &n->ready_timer, on_ready_timer);
        env_timer_start(&n->ready_timer, NS_PER_MS);
        node_found_or_join(n);
        if (options->alerts) alerts_start(&n->shards[0]);
        *out = n;
    } else {
        n->shard_count = made;
        for (uint16_t i = 0; i < made; i++) shard_close(&n->shards[i]);
        node_free(n);
    }
    mem_free(all);
    return st;
}

uint16_t node_port(const struct node *n) { return n->port; }
uint64_t node_id(const struct node *n) { return n->identity.node_id; }

/* ---- stopping ---- */

static void tell_stopped(struct node *n)
{
    if (n->closed == n->shard_count && n->under_way == 0 && n->options.stopped != NULL)
        n->options.stopped(n->options.ctx);
}

static void hear_left(struct shard *s, void *unused)
{
    (void)unused;
    s->node->under_way--;
    tell_stopped(s->node);
}

/* Who counts up before its shard is closed is counted when shard 0 hears of that; after it, `stopping` is seen. */
bool node_enter(struct node *n)
{
    if (n->stopping) return false;
    n->under_way++;
    return true;
}

void node_leave(struct node *n) { node_on_shard(n, 0, hear_left, NULL); }

static void hear_reads_back(struct shard *s, void *unused) { node_leave(s->node); }

/* Every store has stopped. A shard's mailbox keeps its order, so it has its jobs back before it hears of this. */
static void end_reads(struct node *n)
{
    read_pool_free(n->readers);
    n->readers = NULL;
    n->under_way += n->shard_count;
    for (uint16_t i = 0; i < n->shard_count; i++) node_on_shard(n, i, hear_reads_back, NULL);
}

static void hear_closed(struct shard *s, void *unused)
{
    (void)unused;
    if (++s->node->closed == s->node->shard_count) end_reads(s->node);
    tell_stopped(s->node);
}

static void close_shard(struct shard *s, void *unused)
{
    (void)unused;
    if (s->index == 0) {
        control_stop(s->node->control);
        if (s->node->repartitioner != NULL) repartition_stop(s->node->repartitioner);
        salter_stop(s->node->salter);
        env_timer_stop(&s->node->ready_timer);
        node_stop_joining(s->node);
        migration_stop(s->node->migration);
        node_memory_stop(s->node->memory);
    }
    shard_close(s);
    node_on_shard(s->node, 0, hear_closed, NULL);
}

static void on_gone_quiet(struct env_timer *timer)
{
    struct node *n = CONTAINER_OF(timer, struct node, stop_timer);
    for (uint16_t i = 0; i < n->shard_count; i++) node_on_shard(n, i, close_shard, NULL);
}

/* Open transactions and requests under way may end, and no new transactions begin. Otherwise the node works as before. */
static size_t drain(struct shard *s)
{
    size_t count = connections_drain(&s->connections, SERVING_DRAINS);
    struct data *each;
    for (size_t at = 0; s->sql != NULL && (each = data_next_project(s->data, &at)) != NULL;)
        count += mongo_server_drain(data_servers(each)->mongo);
    return count + (s->resp != NULL ? resp_door_drain(s->resp) : 0);
}

/* Successors are ready before anybody has to look for them. Clients are served meanwhile, but Kafka's follow the leaders. */
static size_t hand_over(struct shard *s)
{
    size_t leaders = 0;
    shard_register_terms(s);
    for (size_t i = 0; i < s->host_count; i++)
        if (s->hosts[i] != NULL) leaders += host_hand_over_all(s->hosts[i]);
    return leaders + connections_drain(&s->connections, SERVING_HANDS_OVER);
}

/* What they have asked for is answered first. */
static size_t leave_clients(struct shard *s)
{
    for (size_t i = 0; i < s->host_count; i++)
        if (s->hosts[i] != NULL) host_step_down_all(s->hosts[i], "the node stops");
    if (s->index == 0) anti_entropy_stop(s->node->anti_entropy);
    if (s->resp == NULL) return 0;
    resp_door_stop(s->resp);
    return resp_door_clients(s->resp);
}

/* Each begins, or goes on, and returns how much is left. */
static size_t (*const stop_steps[])(struct shard *s) = {drain, hand_over, leave_clients};
#define STOP_STEP_NS NS_PER_S /* for each after the first; what is left then is given up */

static void stop_on(struct node *n);
static void on_stop_timer(struct env_timer *timer) { stop_on(CONTAINER_OF(timer, struct node, stop_timer)); }

static void hear_left_over(struct shard *s, void *left)
{
    struct node *n = s->node;
    uint64_t now = env_now_ns(n->env);
    n->left += *(size_t *)left;
    mem_free(left);
    if (--n->shards_left != 0) return;
    if (n->left == 0 || now >= n->step_ns + (n->stopping ? STOP_STEP_NS : n->options.stop_grace_ns)) {
        if (!n->stopping && n->left != 0)
            diag(DIAG_WARN, "node.grace_ended node=%llu transactions=%zu", (unsigned long long)n->identity.node_id,
                 n->left);
        n->stopping = true;
        n->stop_step++;
        n->step_ns = now;
    }
    bool last = n->stop_step == ARRAY_COUNT(stop_steps);
    env_timer_init(n->shards[0].loop, &n->stop_timer, last ? on_gone_quiet : on_stop_timer);
    env_timer_start(&n->stop_timer, last ? 50 * NS_PER_MS : 5 * NS_PER_MS); /* long enough for the news to leave */
}

static void run_stop_step(struct shard *s, void *unused)
{
    (void)unused;
    size_t left = stop_steps[s->node->stop_step](s);
    node_on_shard(s->node, 0, hear_left_over, mem_copy(&left, sizeof left));
}

static void stop_on(struct node *n)
{
    n->left = 0;
    n->shards_left = n->shard_count;
    for (uint16_t i = 0; i < n->shard_count; i++) node_on_shard(n, i, run_stop_step, NULL);
}

static void begin_stop(struct shard *s, void *unused)
{
    (void)unused;
    struct node *n = s->node;
    if (n->draining) return;
    n->draining = true;
    n->step_ns = env_now_ns(n->env);
    diag(DIAG_INFO, "node.stopping node=%llu", (unsigned long long)n->identity.node_id);
    stop_on(n);
}

void node_stop(struct node *n) { node_on_shard(n, 0, begin_stop, NULL); }

void node_free(struct node *n)
{
    if (n == NULL) return;
    read_pool_free(n->readers);
    control_free(n->control);
    repartition_free(n->repartitioner);
    salter_free(n->salter);
    anti_entropy_free(n->anti_entropy);
    catalog_unref(n->ask_catalog);
    for (uint16_t i = 0; i < n->shard_count; i++) shard_free(&n->shards[i]);
    segment_files_free(n->segment_files);
    column_cache_free(n->column_cache);
    shared_reads_free(n->shared_reads);
    peers_free(n->peers);
    migration_free(n->migration);
    node_memory_free(n->memory);
    budget_free(n->budget);
    env_file_close(n->lock);
    mem_free(n->share_uses);
    mem_free(n->shards);
    mem_free(n);
}
