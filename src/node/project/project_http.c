/* project_http.c - see project_http.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/project/project_http.h"

#include <jansson.h>

#include "base/mem.h"
#include "data/access/project_life.h"
#include "node/admin/node_pages.h"
#include "node/project/branch/project_branch.h"
#include "node/project/lifecycle.h"
#include "node/project/use_http.h"

/* ---- listing ---- */

struct project_size {
    size_t tables, partitions;
};

static void put_project(struct json *j, struct shard *s, const struct project *project, struct project_size size,
                        const struct cluster_use *use)
{
    const struct policy *policy = access_policy(s->access);
    static const char *const states[] = {[PROJECT_BUILDING] = "building",
                                         [PROJECT_OPEN] = "open",
                                         [PROJECT_DROPPED] = "dropped",
                                         [PROJECT_PURGING] = "purging"};
    const struct project *root = policy_project(policy, project_family(project));
    struct branch_origin origin;
    const struct project *parent = branch_origin_decode(buf_view(&project->branch), &origin)
                                       ? project_branch_parent(policy, &origin)
                                       : NULL;
    const struct role *administrator = project_login_role(project);
    size_t users = 0;
    for (size_t i = 0; i < project->policy.role_count; i++) users += project->policy.roles[i].can_log_in;
    json_begin_object(j, NULL);
    json_put_u64(j, "id", project->id);
    json_put_text(j, "name", project->name);
    json_put_text(j, "state", states[project->state]);
    json_put_u64(j, "created_ms", project->created_ms);
    if (project->expires_ms != 0 && project->state != PROJECT_PURGING)
        json_put_u64(j, "expires_ms", project->expires_ms);
    if (root != NULL && root != project) json_put_text(j, "branch_of", root->name);
    if (parent != NULL) json_put_text(j, "parent", parent->name);
    if (administrator != NULL) json_put_text(j, "administrator", administrator->name);
    json_put_u64(j, "users", users);
    json_put_u64(j, "tables", size.tables);
    json_put_u64(j, "partitions", size.partitions);
    if (project->share.weight != 0) {
        json_begin_object(j, "share");
        role_share_put_json(&project->share, j);
        project_put_share_limits(project, j);
        json_end_object(j);
    }
    project_put_use(s, project, use, j);
    json_end_object(j);
}

void projects_list(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct cluster_use use = {0};
    struct error err;
    enum status st = access_policy(s->access)->project_count != 0 ? cluster_use_gather(s->data, &use, &err) : ST_OK;
    if (st == ST_STOPPED) {
        cluster_use_deinit(&use);
        answer_error(x, 503, err.text);
        return;
    }
    const struct policy *policy = access_policy(s->access);
    struct project_size *sizes = mem_zalloc((policy->project_count + 1) * sizeof *sizes);
    for (size_t i = 0; i < s->catalog->table_count; i++) {
        const struct catalog_table *table = &s->catalog->tables[i];
        const struct project *project = policy_project(policy, definition_project(&table->is));
        if (project == NULL || catalog_table_is_dropped(table)) continue;
        sizes[project - policy->projects].tables++;
        sizes[project - policy->projects].partitions += catalog_count_of(s->catalog, table->rows);
    }
    struct buf body = {0};
    struct json j = {&body, false};
    json_begin_object(&j, NULL);
    json_begin_array(&j, "projects");
    for (size_t i = 0; i < policy->project_count; i++)
        put_project(&j, s, &policy->projects[i], sizes[i], st == ST_OK ? &use : NULL);
    json_end_array(&j);
    accounts_answer(x, &j);
    mem_free(sizes);
    cluster_use_deinit(&use);
}

/* ---- changing ---- */

/* Takes the field out of the body, if it is there. */
static enum status take_number(json_t *body, const char *field, int64_t min, int64_t max, int64_t *out,
                               struct error *err)
{
    const json_t *value = json_object_get(body, field);
    if (value == NULL) return ST_OK;
    if (!json_is_integer(value) || json_integer_value(value) < min || json_integer_value(value) > max)
        return error_set(err, ST_INVALID, "'%s' is a whole number from %lld to %lld", field, (long long)min,
                         (long long)max);
    *out = json_integer_value(value);
    json_object_del(body, field);
    return ST_OK;
}

static enum status take_share(json_t *body, struct project_change *out, struct error *err)
{
    out->weight = out->long_statements = out->memory_bytes = out->stored_bytes = SHARE_UNCHANGED;
    out->connections = out->spill_bytes = out->branch_stored_bytes = SHARE_UNCHANGED;
    enum status st = take_number(body, "weight", 1, SHARE_WEIGHT_MAX, &out->weight, err);
    if (st == ST_OK) st = take_number(body, "connections", 0, INT32_MAX, &out->connections, err);
    if (st == ST_OK) st = take_number(body, "spill_bytes", 0, INT64_MAX, &out->spill_bytes, err);
    if (st == ST_OK) st = take_number(body, "branch_stored_bytes", 0, INT64_MAX, &out->branch_stored_bytes, err);
    if (st == ST_OK) st = take_number(body, "long_statements", 0, INT32_MAX, &out->long_statements, err);
    if (st == ST_OK) st = take_number(body, "memory_bytes", 0, INT64_MAX, &out->memory_bytes, err);
    return st == ST_OK ? take_number(body, "stored_bytes", 0, INT64_MAX, &out->stored_bytes, err) : st;
}

static enum status read_change(json_t *body, struct project_change *out, struct error *err)
{
    json_error_t error;
    int64_t id = 0;
    int purges = false, result;
    if (!json_is_object(body)) return error_set(err, ST_INVALID, "the body must be a JSON object");
    enum status st = out->verb == PROJECT_SHARE ? take_share(body, out, err) : ST_OK;
    if (out->verb == PROJECT_DROP || out->verb == PROJECT_UNDO) st = take_number(body, "id", 1, UINT32_MAX, &id, err);
    if (st != ST_OK) return st;
    if (out->verb == PROJECT_DROP)
        result = json_unpack_ex(body, &error, JSON_STRICT, "{s:s, s?b}", "name", &out->name, "purge", &purges);
    else if (out->verb == PROJECT_UNDO)
        result = json_unpack_ex(body, &error, JSON_STRICT, "{s:s, s?s}", "name", &out->name, "as", &out->new_name);
    else result = json_unpack_ex(body, &error, JSON_STRICT, "{s:s}", "name", &out->name);
    out->only_id = (uint32_t)id;
    if (purges) out->verb = PROJECT_PURGE;
    return result == 0 ? ST_OK : error_set(err, ST_INVALID, "the body is not as expected: %s", error.text);
}

static enum project_verb verb_of(struct bytes path)
{
    static const char *const paths[] = {
        [PROJECT_CREATE] = "/api/projects/create", [PROJECT_CREDENTIALS] = "/api/projects/credentials",
        [PROJECT_DROP] = "/api/projects/drop",     [PROJECT_UNDO] = "/api/projects/undo",
        [PROJECT_SHARE] = "/api/projects/share",   [PROJECT_DROP_SHARE] = "/api/projects/drop-share"};
    size_t verb = 0;
    while (verb < ARRAY_COUNT(paths) && (paths[verb] == NULL || !bytes_equal(path, bytes_str(paths[verb])))) verb++;
    ASSERT(verb < ARRAY_COUNT(paths));
    return (enum project_verb)verb;
}

static void answer_changed(struct http_exchange *x, const struct project_change *change)
{
    struct buf answer = {0};
    struct json j = {&answer, false};
    json_begin_object(&j, NULL);
    json_put_u64(&j, "id", change->id);
    if (change->verb == PROJECT_CREATE || change->verb == PROJECT_CREDENTIALS)
        project_login_put_json(change->name, &change->login, &j);
    else json_put_text(&j, "name", change->new_name != NULL ? change->new_name : change->name);
    if (change->verb == PROJECT_DROP) json_put_u64(&j, "expires_ms", change->expires_ms);
    accounts_answer(x, &j);
}

void projects_post(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct project_change change = {.verb = verb_of(r->path)};
    struct error err;
    json_t *body = json_loadb((const char *)r->body.p, r->body.n, JSON_REJECT_DUPLICATES, NULL);
    enum status st = read_change(body, &change, &err);
    if (st == ST_OK) st = project_change_run(s->data, r->principal, &change, &err);
    if (st == ST_OK) answer_changed(x, &change);
    else answer_error(x, accounts_http_status(st), err.text);
    json_decref(body);
}
