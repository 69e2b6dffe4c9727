/* served.c - see served.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/project/served.h"

#include "base/diag.h"
#include "base/mem.h"
#include "data/access/project_life.h"
#include "data/txn/deferred.h"
#include "node/admin/node_users.h"
#include "node/project/mentions.h"
#include "sql/session/session.h"
#include "wire/http/http_project.h"

static struct served_project *served_at(struct link *link) { return CONTAINER_OF(link, struct served_project, link); }
static bool is_default(const struct served_project *p) { return p->data == p->shard->data; }

static void start_upkeep(struct served_project *p)
{
    const struct project *project = access_project(data_access(p->data));
    if (p->shard->index == 0 && (is_default(p) || project->state == PROJECT_OPEN)) project_servers_start_upkeep(p);
}

static void serve(struct shard *s, struct data *data, size_t value_bytes_max)
{
    struct served_project *p = mem_zalloc(sizeof *p);
    p->shard = s;
    p->data = data;
    list_push_back(&s->projects, &p->link);
    project_servers_open(p, value_bytes_max);
    start_upkeep(p);
}

static struct data *open_project(void *shard, uint32_t project)
{
    struct shard *s = shard;
    if (!project_has_servers(policy_project(access_policy(s->access), project))) return NULL;
    struct data *data = data_new_project(s->data, project);
    access_new(data, (struct access_options){0});
    serve(s, data, data_front_ends(s->data)->argument_bytes_max);
    return data;
}

void shard_open_default_project(struct shard *s, size_t value_bytes_max)
{
    serve(s, s->data, value_bytes_max);
    s->sql = data_servers(s->data)->sql;
    data_set_project_host(s->data, (struct project_host){open_project, s});
    access_set_node_wait(s->access, shard_await_nodes, s);
    access_set_mention_check(s->access, project_check_mentions);
}

static void stop(struct served_project *p)
{
    data_stop(p->data);
    connections_close_project(&p->shard->connections, p->data);
    http_door_close_project(p->shard->http, p->data);
    project_servers_stop(p);
}

static void retire(struct served_project *p)
{
    diag(DIAG_INFO, "project.stopped project=%u shard=%u", data_project(p->data), p->shard->index);
    stop(p);
}

void shard_follow_projects(struct shard *s)
{
    for (struct link *k = list_first(&s->projects); k != NULL; k = list_next(&s->projects, k)) {
        struct served_project *p = served_at(k);
        if (data_stopping(p->data)) continue;
        if (is_default(p) || project_has_servers(access_project(data_access(p->data)))) start_upkeep(p);
        else retire(p);
    }
    for (size_t i = 0; s->index == 0 && s->catalog != NULL && i < s->catalog->table_count; i++)
        data_of_project(s->data, definition_project(&s->catalog->tables[i].is));
}

void shard_deliver_to_project(struct shard *s, const struct mesh_frame *frame)
{
    struct mesh_frame inner;
    uint32_t project;
    struct data *data = project_unwrap(frame, &project, &inner) ? data_of_project(s->data, project) : NULL;
    if (data == NULL) return;
    if (inner.kind == MESH_REDIS) resp_door_deliver(data_servers(data)->redis, &inner);
    if (inner.kind == MESH_QUERY) sql_engine_deliver(data_servers(data)->sql, &inner);
}

static void free_project(struct served_project *p)
{
    project_servers_free(p);
    if (!is_default(p)) {
        access_free(data_access(p->data));
        data_free(p->data);
    }
    link_remove(&p->link);
    mem_free(p);
}

void shard_free_stopped_projects(struct shard *s)
{
    for (struct link *k = list_first(&s->projects), *next; k != NULL; k = next) {
        struct served_project *p = served_at(k);
        next = list_next(&s->projects, k);
        if (!is_default(p) && data_stopping(p->data) && !data_has_references(p->data) &&
            resp_door_busy(data_servers(p->data)->redis) == 0) {
            diag(DIAG_INFO, "project.freed project=%u shard=%u", data_project(p->data), s->index);
            free_project(p);
        }
    }
}

void shard_stop_projects(struct shard *s)
{
    for (struct link *k = list_first(&s->projects); k != NULL; k = list_next(&s->projects, k))
        if (is_default(served_at(k)) || !data_stopping(served_at(k)->data)) stop(served_at(k));
}

/* The default project is the first in the list, and goes last, as the others use its caches. */
void shard_free_projects(struct shard *s)
{
    struct link *of_default = list_first(&s->projects);
    if (of_default == NULL) return;
    for (struct link *k; (k = list_next(&s->projects, of_default)) != NULL;) free_project(served_at(k));
    free_project(served_at(of_default));
}
