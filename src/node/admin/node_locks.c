/* node_locks.c - GET /api/locks: the locks that transactions hold or wait for, in the whole cluster.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The cluster's administrator also gets the locks of projects, each with the member "project". "left_out" then lists the projects that
 * could not be asked. Another user of the default project is told by "without_projects" why it gets none. */
#include <stdio.h>

#include "base/hex.h"
#include "base/mem.h"
#include "data/access/key_privacy.h"
#include "data/access/project.h"
#include "data/data.h"
#include "node/admin/node_login.h"
#include "node/admin/node_pages.h"
#include "sql/session/activity/oversight.h"
#include "sql/session/locks/blocking.h"

#define TIMEOUT_NS     (5 * NS_PER_S)
#define PROJECTS_NS    (4 * NS_PER_S) /* for all projects together */
#define ONE_PROJECT_NS NS_PER_S

struct lock_page {
    struct shard *shard;
    struct http_exchange *exchange;
    struct json json;
    bool shows_values;
    struct principal principal;
    struct map sessions; /* transaction → process id */
    struct buf left_out; /* projects' names, each lp */
};

/* As text, because a JSON reader may round a 64-bit number. */
static void put_transaction(struct json *j, const char *name, uint64_t id)
{
    char text[20];
    snprintf(text, sizeof text, "%016llx", (unsigned long long)id);
    json_put_text(j, name, id != 0 ? text : NULL);
}

/* For cairn.describe_key, which reads no more of it. */
static void put_stored_key(struct json *j, struct bytes key)
{
    enum { DESCRIBED_BYTES_MAX = 1024 };
    char hex[2 * DESCRIBED_BYTES_MAX + 1];
    hex_format(bytes_of(key.p, MIN(key.n, (size_t)DESCRIBED_BYTES_MAX)), hex);
    json_put_text(j, "stored_key", hex);
}

/* `project` is NULL for the login's own. */
static void put_lock(void *ctx, const char *project, const struct data_lock_info *lock, uint32_t session)
{
    static const char *const modes[] = {"none", "key share", "share", "update", "exclusive"};
    struct lock_page *page = ctx;
    struct json *j = &page->json;
    const struct catalog_table *table = gate_table(page->shard->gate, lock->table);
    json_begin_object(j, NULL);
    if (project != NULL) json_put_text(j, "project", project);
    put_transaction(j, "transaction", lock->transaction);
    json_put_u64(j, "node", lock->node_id);
    json_put_u64(j, "age_ms", lock->age_ms);
    json_put_text(j, "table", table != NULL ? table->is.name : NULL);
    bool hidden = !page->shows_values && access_keys_hold_values(table);
    json_put_bytes(j, "key", hidden ? BYTES_LIT(ACCESS_HIDDEN_KEY) : lock->key);
    if (!hidden && access_keys_hold_values(table)) put_stored_key(j, lock->key);
    if (lock->is_range) json_put_bytes(j, "range_end", hidden ? BYTES_LIT(ACCESS_HIDDEN_KEY) : lock->range_hi);
    json_put_text(j, "mode", modes[lock->mode]);
    json_put_bool(j, "granted", lock->granted);
    put_transaction(j, "blocked_by", lock->blocked_by);
    if (session != 0) json_put_u64(j, "session", session);
    else json_put_null(j, "session");
    json_end_object(j);
}

static void put_own_lock(void *ctx, const struct data_lock_info *lock)
{
    const struct lock_page *page = ctx;
    void *session = lock->transaction != 0 ? map_get(&page->sessions, lock->transaction) : NULL;
    put_lock(ctx, NULL, lock, (uint32_t)(uintptr_t)session);
}

static void leave_out(void *ctx, const char *project, const struct error *err)
{
    buf_put_lp(&((struct lock_page *)ctx)->left_out, bytes_str(project));
}

static enum status check_oversight(const struct lock_page *page, struct error *err)
{
    const struct shard *s = page->shard;
    if (access_check(s->access, page->principal, (struct access_object){ON_CLUSTER}, MAY_ADMINISTER, err) != ST_OK)
        return error_set(err, ST_DENIED, "only an administrator sees the locks of projects");
    return ST_OK;
}

static void put_locks_of_projects(struct lock_page *page)
{
    struct shard *s = page->shard;
    struct project_answers projects;
    uint64_t until_ns = env_now_ns(s->node->env) + PROJECTS_NS;
    project_answers_init(&projects, s->data);
    for (const struct project_answer *each = projects.of + 1; each < projects.of + projects.count; each++) {
        if (env_now_ns(s->node->env) >= until_ns || data_stopping(s->data)) leave_out(page, each->name, NULL);
        else oversight_visit_locks(s->data, each, ONE_PROJECT_NS, &(struct lock_visitor){put_lock, leave_out, page});
    }
    project_answers_deinit(&projects);
}

static void put_left_out(struct lock_page *page)
{
    json_begin_array(&page->json, "left_out");
    for (struct reader in = reader_of(buf_view(&page->left_out)); reader_left(&in) != 0;)
        json_put_bytes(&page->json, NULL, reader_lp(&in));
    json_end_array(&page->json);
}

static void list_locks(void *ctx)
{
    struct lock_page *page = ctx;
    struct data *data = http_data(page->exchange);
    struct sql_engine *sql = data_servers(data)->sql;
    struct data_session *session = data_session_open(data, PRINCIPAL_NODE);
    struct buf body = {0};
    struct error err = {0};
    page->json.out = &body;
    if (sql != NULL) blocking_find_sessions(sql, &page->sessions);
    data_set_deadline(session, TIMEOUT_NS);
    json_begin_object(&page->json, NULL);
    json_begin_array(&page->json, "locks");
    enum status st = data_each_lock(session, put_own_lock, page, &err);
    bool has_projects = st == ST_OK && data_project(data) == PROJECT_DEFAULT &&
                        access_cluster_policy(data_access(data))->project_count != 0;
    bool oversees = has_projects && check_oversight(page, &err) == ST_OK;
    if (oversees) put_locks_of_projects(page);
    json_end_array(&page->json);
    if (oversees) put_left_out(page);
    else if (has_projects) json_put_text(&page->json, "without_projects", err.text);
    json_end_object(&page->json);
    data_session_close(session);
    if (st == ST_OK) http_answer(page->exchange, 200, JSON_TYPE, buf_view(&body));
    else answer_error(page->exchange, 503, err.text);
    buf_deinit(&body);
    buf_deinit(&page->left_out);
    map_deinit(&page->sessions);
    mem_free(page);
}

void locks_get(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct lock_page page = {.shard = s,
                             .exchange = x,
                             .shows_values = access_sees_values(node_http_access(x), r->principal),
                             .principal = r->principal};
    data_spawn(s->data, list_locks, mem_copy(&page, sizeof page));
}
