/* server_projects.c - a node's part in restoring projects: makes their records, and opens them. restore_projects.c is the client.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Only a record in the state PROJECT_BUILDING is filled or discarded, so a request that is repeated or late loses no data. */
#include "backup/server/server_internal.h"
#include "base/json.h"
#include "blob/files/import.h"
#include "data/access/project_life.h"
#include "data/access/project_login.h"
#include "data/clock.h"
#include "data/projects.h"

static struct access *access_of(const struct served *r) { return data_access(data_of(r->session)); }
static uint64_t now_ms(const struct served *r) { return data_wall_ms(data_of(r->session)); }

static bool is_building(const struct project *project) { return project != NULL && project->state == PROJECT_BUILDING; }

static enum status refuse_abandoned(struct error *err)
{
    return error_set(err, ST_NOT_FOUND, "the half-restored project was purged, or the restore was silent for too long");
}

enum status served_check_building(struct served *r, uint32_t project)
{
    bool is_known = policy_project(access_policy(access_of(r)), project) != NULL;
    enum status st = is_known ? ST_OK : data_catch_up_settings(r->session, r->err);
    if (st != ST_OK || is_building(policy_project(access_policy(access_of(r)), project))) return st;
    return refuse_abandoned(r->err);
}

bool served_project_is_open(const struct served *r, uint32_t id)
{
    const struct project *project = policy_project(access_policy(access_of(r)), id);
    return project != NULL && project->state == PROJECT_OPEN;
}

enum status served_enter_project(struct served *r, uint32_t project, struct data_session **out)
{
    enum status st = data_catch_up_settings(r->session, r->err);
    if (st != ST_OK) return st;
    if (!served_project_is_open(r, project)) return error_set(r->err, ST_NOT_FOUND, "the project is not open");
    struct data *data = data_of_project(data_of(r->session), project);
    if (data == NULL) return error_set(r->err, ST_UNAVAILABLE, "the node does not serve the project now");
    *out = data_session_open(data, PRINCIPAL_NODE);
    data_set_deadline(*out, REQUEST_NS);
    return ST_OK;
}

static enum status copy_users_and_share(struct policy *policy, struct project *project, const struct project *source,
                                        struct error *err)
{
    struct buf encoded = {0};
    ASSERT(is_building(project));
    policy_encode(&source->policy, &encoded);
    policy_deinit(&project->policy);
    bool is_copied = policy_decode(buf_view(&encoded), &project->policy);
    ASSERT(is_copied);
    project->policy.is_of_project = true;
    buf_deinit(&encoded);
    project->limits = source->limits;
    return source->share.weight != 0 ? policy_set_project_share(policy, project, source->share, err) : ST_OK;
}

/* ---- all projects of a backup ---- */

struct whole_restore {
    struct policy source;
    uint64_t age_ms; /* of the backup */
};

/* Whether the ids have been taken by this restore, and not by projects that were made since it began. */
static bool is_reserved(const struct policy *policy, const struct policy *source)
{
    for (size_t i = 0; i < policy->project_count && policy->projects[i].id <= source->last_project_id; i++) {
        const struct project *restored = policy_project(source, policy->projects[i].id);
        if (restored == NULL || restored->created_ms != policy->projects[i].created_ms) return false;
    }
    return policy->last_project_id >= source->last_project_id;
}

/* The records have no lease, because a whole restore can be resumed at any time. */
static enum status reserve(struct policy *policy, void *ctx, struct error *err)
{
    const struct policy *source = ctx;
    enum status st = ST_OK;
    if (is_reserved(policy, source)) return ST_OK;
    if (policy->last_project_id != 0)
        return error_set(err, ST_EXISTS, "the cluster has made projects of its own: restore into a new cluster");
    for (size_t i = 0; st == ST_OK && i < source->project_count; i++) {
        struct project *added;
        policy->last_project_id = source->projects[i].id - 1;
        st = policy_add_project(policy, source->projects[i].name, source->projects[i].created_ms, &added, err);
    }
    policy->last_project_id = source->last_project_id;
    return st;
}

enum status serve_reserve_projects(struct served *r)
{
    struct policy source;
    if (!policy_decode(served_rest(r), &source)) return served_malformed(r);
    enum status st = access_edit_projects(access_of(r), reserve, &source, r->err);
    policy_deinit(&source);
    return st;
}

/* A project that was not whole has got no tables, but it has its buckets, which count as owners of shared blobs. The purge removes
 * them. A dropped project keeps the time that it had left. */
static enum status finish_all(struct policy *policy, void *ctx, struct error *err)
{
    const struct whole_restore *restore = ctx;
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < restore->source.project_count; i++) {
        const struct project *source = &restore->source.projects[i];
        struct project *project = policy_project(policy, source->id);
        if (!is_building(project)) continue;
        if (!project_is_whole(source)) {
            project->state = PROJECT_PURGING;
            continue;
        }
        st = copy_users_and_share(policy, project, source, err);
        buf_put_bytes(&project->branch, buf_view(&source->branch));
        project->state = source->state;
        project->expires_ms = source->expires_ms;
        if (source->state == PROJECT_DROPPED && source->expires_ms != 0) project->expires_ms += restore->age_ms;
    }
    return st;
}

enum status serve_finish_projects(struct served *r)
{
    uint64_t moment_ms = reader_varint(&r->in), now = now_ms(r);
    struct whole_restore restore = {.age_ms = now - MIN(moment_ms, now)};
    if (r->in.failed || !policy_decode(served_rest(r), &restore.source)) return served_malformed(r);
    enum status st = access_edit_projects(access_of(r), finish_all, &restore, r->err);
    policy_deinit(&restore.source);
    if (st == ST_OK) project_await_nodes(data_of(r->session));
    return st;
}

/* ---- one project ---- */

struct addition {
    const char *name;
    uint64_t now_ms;
    uint32_t id; /* result */
};

static enum status add(struct policy *policy, void *ctx, struct error *err)
{
    struct addition *addition = ctx;
    struct project *project;
    enum status st = policy_add_project(policy, addition->name, addition->now_ms, &project, err);
    if (st != ST_OK) return st;
    project->expires_ms = addition->now_ms + PROJECT_BUILD_LEASE_MS;
    addition->id = project->id;
    return ST_OK;
}

/* If the answer is lost, the client asks for another, and this one expires. */
enum status serve_add_project(struct served *r)
{
    struct addition addition = {protocol_take_text(&r->in), now_ms(r)};
    if (!reader_done(&r->in) || addition.name == NULL) return served_malformed(r);
    enum status st = access_edit_projects(access_of(r), add, &addition, r->err);
    if (st == ST_OK) buf_put_varint(r->out, addition.id);
    return served_audit(r, "restore_begun", st);
}

enum status serve_renew_project(struct served *r)
{
    uint32_t id = (uint32_t)reader_varint(&r->in);
    enum status st = reader_done(&r->in) ? project_renew(data_of(r->session), id, r->err) : served_malformed(r);
    return st == ST_NOT_FOUND ? refuse_abandoned(r->err) : st;
}

static enum status discard(struct policy *policy, void *id, struct error *err)
{
    struct project *project = policy_project(policy, *(const uint32_t *)id);
    if (is_building(project)) project->state = PROJECT_PURGING;
    return ST_OK;
}

enum status serve_discard_project(struct served *r)
{
    uint32_t id = (uint32_t)reader_varint(&r->in);
    return reader_done(&r->in) ? access_edit_projects(access_of(r), discard, &id, r->err) : served_malformed(r);
}

enum status serve_import_buckets(struct served *r)
{
    uint32_t project = (uint32_t)reader_varint(&r->in);
    enum status st = r->in.failed ? served_malformed(r) : served_check_building(r, project);
    return st == ST_OK ? bucket_import_rows(r->files, project, served_rest(r)) : st;
}

static void remove_common_keys(struct policy *from, const struct policy *keeper)
{
    size_t kept = 0;
    for (size_t i = 0; i < from->key_count; i++)
        if (policy_key(keeper, bytes_str(from->keys[i].id)) == NULL) from->keys[kept++] = from->keys[i];
    from->key_count = kept;
}

/* An access key names no project, so only one may have it. The original may still exist: dropped, or open under another name. */
static void keep_keys_unique(struct policy *policy, struct project *restored)
{
    for (size_t i = 0; i < policy->project_count; i++) {
        struct project *other = &policy->projects[i];
        if (other->state == PROJECT_OPEN) remove_common_keys(&restored->policy, &other->policy);
        if (other->state == PROJECT_DROPPED) remove_common_keys(&other->policy, &restored->policy);
    }
}

struct opening {
    struct policy source; /* with one project */
    bool has_new_login;
    struct project_login login;
};

/* If the project is open already, the answer with its new credentials was lost, so it gets others. */
static enum status open_one(struct policy *policy, void *ctx, struct error *err)
{
    struct opening *opening = ctx;
    const struct project *source = opening->source.projects;
    struct project *project = policy_project(policy, source->id);
    if (!project_has_servers(project)) return refuse_abandoned(err);
    enum status st = is_building(project) ? copy_users_and_share(policy, project, source, err) : ST_OK;
    if (st == ST_OK && opening->has_new_login) st = project_login_install(project, &opening->login, err);
    if (st != ST_OK || !is_building(project)) return st;
    keep_keys_unique(policy, project);
    project->state = PROJECT_OPEN;
    project->expires_ms = 0;
    return ST_OK;
}

enum status serve_open_project(struct served *r)
{
    struct opening opening = {.has_new_login = reader_u8(&r->in) != 0};
    bool is_valid = policy_decode(served_rest(r), &opening.source) && opening.source.project_count == 1;
    enum status st = is_valid ? ST_OK : served_malformed(r);
    if (st == ST_OK && opening.has_new_login) st = project_login_make(access_of(r), &opening.login, r->err);
    if (st == ST_OK) st = access_edit_projects(access_of(r), open_one, &opening, r->err);
    if (st == ST_OK) project_await_nodes(data_of(r->session));
    if (st == ST_OK && opening.has_new_login) {
        struct json j = {r->out};
        json_begin_object(&j, NULL);
        project_login_put_json(opening.source.projects->name, &opening.login, &j);
        json_end_object(&j);
    }
    policy_deinit(&opening.source);
    return served_audit(r, "restore_finished", st);
}
