/* servers.c - creates the engines and the background work of one project on one shard, and carries their messages to other shards.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mem.h"
#include "blob/service_configure.h"
#include "cql/exec/cql_engine.h"
#include "dynamo/dynamo_engine.h"
#include "env/program.h"
#include "job/runner.h"
#include "job/sql_job.h"
#include "job/sql_views.h"
#include "job/standing/standing.h"
#include "job/storage_meter.h"
#include "job/topology/topology.h"
#include "node/project/purger.h"
#include "node/project/served.h"
#include "node/project/space_keeper.h"
#include "node/shard_internal.h"
#include "sql/branch/branch.h"
#include "sql/catalog/catalog.h"
#include "sql/session/background/ageing_upkeep.h"
#include "sql/session/background/index_renewal.h"
#include "sql/session/functions/server_functions.h"
#include "sql/session/roles/catalog_grants.h"
#include "sql/session/session.h"
#include "wire/cql/cql_server.h"
#include "wire/kafka/kafka_server.h"
#include "wire/mongo/mongo_server.h"
#include "wire/resp/resp_deferred.h"
#include "wire/resp/resp_projects.h"

/* ---- SQL ---- */

struct sent_signal {
    uint32_t project;
    struct sql_signal signal;
};

static void signal_sql_here(struct shard *s, void *arg)
{
    struct sent_signal *sent = arg;
    struct data *each;
    /* A cancel request has no login. Its secret tells the session from those of other projects. */
    for (size_t at = 0; s->sql != NULL && (each = data_next_project(s->data, &at)) != NULL;)
        if (!sent->signal.trusted || data_project(each) == sent->project)
            sql_engine_signal(data_servers(each)->sql, &sent->signal);
    mem_free(sent);
    node_leave(s->node);
}

static void signal_sql(void *ctx, const struct sql_signal *signal)
{
    struct served_project *p = ctx;
    struct node *n = p->shard->node;
    struct sent_signal sent = {data_project(p->data), *signal};
    for (uint16_t i = 0; i < n->shard_count && node_enter(n); i++)
        node_on_shard(n, i, signal_sql_here, mem_copy(&sent, sizeof sent));
}

static enum status show_setting(void *ctx, const char *name, char *out, size_t max)
{
    return live_settings_show(((struct served_project *)ctx)->shard, name, out, max);
}

static enum status start_view(struct data_session *session, const char *database, uint32_t oid, const char *name,
                              uint64_t *out_job, struct error *err)
{
    project_expect_job(data_of(session));
    return standing_start_view(session, database, oid, name, out_job, err);
}

static enum status start_subscription(struct data_session *session, const char *database, uint32_t oid,
                                      const char *name, uint64_t *out_job, struct error *err)
{
    project_expect_job(data_of(session));
    return standing_start_subscription(session, database, oid, name, out_job, err);
}

static void open_sql(struct served_project *p)
{
    struct project_servers *servers = data_servers(p->data);
    struct shard *s = p->shard;
    struct node *n = s->node;
    struct sql_engine_options sql = {.loop = s->loop,
                                     .mesh = s->mesh,
                                     .budget = &n->query_budget,
                                     .data = p->data,
                                     .files = servers->files,
                                     .outside = s->outside,
                                     .list_jobs = job_list_rows,
                                     .column_cache_bytes = n->options.column_cache_bytes / n->shard_count,
                                     .column_cache = n->column_cache,
                                     .segment_files = n->segment_files,
                                     .column_files_bytes = n->options.column_files_bytes,
                                     .shard = s->index,
                                     .shard_count = n->shard_count,
                                     .start_view = start_view,
                                     .start_subscription = start_subscription,
                                     .cql_row_at = cql_row_at,
                                     .check_item = dynamo_check_item,
                                     .password_dir = n->options.password_dir,
                                     .extension_dir = n->options.extension_dir,
                                     .clients_max = s->options.clients_max,
                                     .broadcast = signal_sql,
                                     .ctx = p};
    servers->outside_hosts = n->options.project_hosts;
    servers->sql = sql_engine_new(&sql);
    sql_engine_describe_node(servers->sql,
                             (struct node_description){n->dir, n->listen, n->advertise, n->started_unix_ms,
                                                       n->options.tls != NULL, show_setting, live_settings_store});
}

/* ---- MongoDB ---- */

static void receive_mongo_job(struct shard *s, void *job)
{
    mongo_server_receive(data_servers(s->data)->mongo, job);
    node_leave(s->node);
}

static bool send_mongo_job(void *ctx, uint16_t shard, struct mongo_job *job)
{
    struct node *n = ((struct served_project *)ctx)->shard->node;
    if (!node_enter(n)) return false;
    node_on_shard(n, shard, receive_mongo_job, job);
    return true;
}

static void open_mongo(struct served_project *p)
{
    struct shard *s = p->shard;
    struct node *n = s->node;
    struct mongo_server_options mongo = {.data = p->data,
                                         .front_end = &s->connections.front_ends[PROTOCOL_MONGODB],
                                         .shard = s->index,
                                         .shard_count = n->shard_count,
                                         .replica_set = n->options.mongo_replica_set,
                                         .query_budget = &n->query_budget,
                                         .send = send_mongo_job,
                                         .ctx = p};
    data_servers(p->data)->mongo = mongo_server_new(&mongo);
}

/* ---- what SQL's commits ask of other front ends ---- */

static enum status run_deferred_command(void *ctx, struct data_session *session, const struct key_command *command,
                                        struct buf *out_result, struct buf *events, struct error *err)
{
    struct served_project *p = ctx;
    return resp_deferred_run(data_servers(p->data)->redis, session, command, out_result, events, err);
}

static void publish_events(void *ctx, struct bytes events)
{
    struct served_project *p = ctx;
    resp_deferred_publish(data_servers(p->data)->redis, events);
}

/* ---- jobs ---- */

static struct served_project *project_of_engine(const struct sql_engine *engine) { return engine->options.ctx; }

static void expect_job_here(struct shard *s, void *project)
{
    struct data *data = data_of_project(s->data, *(uint32_t *)project);
    if (data != NULL) job_polling_hasten(&project_of_engine(data_servers(data)->sql)->job_polling, data);
    mem_free(project);
    node_leave(s->node);
}

void project_expect_job(struct data *data)
{
    uint32_t project = data_project(data);
    if (project == PROJECT_DEFAULT) return;
    struct node *n = project_of_engine(data_servers(data)->sql)->shard->node;
    if (node_enter(n)) node_on_shard(n, 0, expect_job_here, mem_copy(&project, sizeof project));
}

static void run_sql_task(void *ctx, const struct task *task, struct task_control *control)
{
    const struct project_servers *servers = ctx;
    sql_job_run(servers->sql, servers->files, task, control);
}

/* A job's programs run on the node's machine, which a project's administrator has no right to. */
static bool runs_programs(const struct served_project *p)
{
    return p->shard->options.job_programs && data_project(p->data) == PROJECT_DEFAULT;
}

#define DOUBT_NS (3 * NS_PER_S) /* a node that is merely late has objected to a suspicion by then */

static enum node_fitness fitness_of_node(void *shard, uint64_t node_id)
{
    const struct node *n = ((const struct shard *)shard)->node;
    struct swim_health health;
    if (n->control == NULL || !control_health(n->control, node_id, &health)) return NODE_FIT;
    if (health.state >= SWIM_SUSPECT)
        return env_now_ns(n->env) >= health.since_ns + DOUBT_NS ? NODE_DOUBTFUL : NODE_FIT;
    return (health.troubles & (SWIM_CUT | SWIM_DISK)) != 0 ? NODE_IMPAIRED : NODE_FIT;
}

/* The first job creates the table. Until then a node does nothing for jobs. */
static void start_job_runner(struct served_project *p)
{
    struct project_servers *servers = data_servers(p->data);
    struct shard *s = p->shard;
    uint32_t table;
    if (p->runs_jobs || data_internal_table_find(p->data, JOB_TABLE, &table) != ST_OK) return;
    unsigned slots = s->options.job_tasks != 0 ? s->options.job_tasks : s->node->shard_count;
    const struct sandbox_calls *sandboxes = s->options.sandboxes != NULL ? s->options.sandboxes : &real_sandboxes;
    p->runs_jobs = true;
    job_runner_start((struct job_runner_options){p->data, servers->files, s->node->dir, slots,
                                                 runs_programs(p) ? sandboxes : NULL, run_sql_task, servers,
                                                 &p->job_polling});
    bool *failing = data_project(p->data) == PROJECT_DEFAULT ? &s->node->jobs_failing : &p->jobs_failing;
    standing_supervisor_start((struct standing_options){p->data, servers->files, servers->sql, s->node->dir,
                                                        runs_programs(p), failing, &p->job_polling, fitness_of_node,
                                                        s});
}

/* ---- all of them ---- */

void project_servers_open(struct served_project *p, size_t value_bytes_max)
{
    struct project_servers *servers = data_servers(p->data);
    struct shard *s = p->shard;
    servers->files = blob_service_new_view(s->blobs, p->data);
    open_sql(p);
    servers->cql = cql_engine_new(&(struct cql_engine_options){p->data, servers->sql, s->index == 0, cql_send_event,
                                                               &s->connections, &s->options.cassandra_version});
    servers->kafka = kafka_server_new(p->data, s->index == 0);
    kafka_server_configure(servers->kafka, s->options.auto_topics, s->options.kafka_session_ns);
    *data_front_ends(p->data) = (struct deferred_front_ends){run_deferred_command, publish_events, p, value_bytes_max};
    servers->dynamo = dynamo_engine_new(&(struct dynamo_options){p->data, servers->sql, s->index == 0});
    open_mongo(p);
    servers->redis = p->data == s->data ? s->resp : resp_door_new_project(s->resp, p->data);
}

/* Only the default project's policy counts projects. */
static void start_purger(struct served_project *p)
{
    if (p->runs_purger || access_policy(data_access(p->data))->last_project_id == 0) return;
    p->runs_purger = true;
    space_keeper_start(p->shard);
    project_purger_start(p->data);
}

void project_servers_start_upkeep(struct served_project *p)
{
    struct project_servers *servers = data_servers(p->data);
    start_job_runner(p);
    start_purger(p);
    if (p->runs_upkeep) return;
    p->runs_upkeep = true;
    database_sweep_garbage(p->data);
    branches_sweep(servers->sql);
    index_renewal_start(servers->sql);
    ageing_upkeep_start(servers->sql);
    if (runs_programs(p)) topology_offer_programs(servers->sql, p->shard->node->dir);
    if (data_project(p->data) != PROJECT_DEFAULT) return;
    catalog_grants_start_moving(servers->sql);
    storage_meter_start(p->data);
}

void project_servers_stop(struct served_project *p)
{
    struct project_servers *servers = data_servers(p->data);
    job_polling_hasten(&p->job_polling, p->data);
    resp_door_close_all(servers->redis);
    dynamo_engine_stop(servers->dynamo);
    cql_engine_stop(servers->cql);
    mongo_server_stop(servers->mongo);
}

void project_servers_free(struct served_project *p)
{
    struct project_servers *servers = data_servers(p->data);
    resp_door_free(servers->redis);
    cql_engine_free(servers->cql);
    kafka_server_free(servers->kafka);
    dynamo_engine_free(servers->dynamo);
    sql_engine_free(servers->sql);
    mongo_server_free(servers->mongo);
    blob_service_free(servers->files);
}
