/* branch_http.c - see branch_http.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/project/branch/branch_http.h"

#include <jansson.h>

#include "data/access/project_life.h"
#include "data/clock.h"
#include "node/admin/node_pages.h"
#include "node/project/branch/project_branch.h"
#include "wire/http/http_hangup.h"

enum { NOTICES_MAX = 100, LIFETIME_DAYS_MAX = 3650, SECOND_MS = 1000, DAY_MS = 24 * 3600 * SECOND_MS };

/* ---- listing ---- */

static void put_branch(const struct policy *policy, const struct project *project, const struct branch_origin *origin,
                       struct json *j)
{
    const struct project *parent = project_branch_parent(policy, origin);
    const struct role *administrator = project_login_role(project);
    bool is_open = project->state == PROJECT_OPEN;
    json_begin_object(j, NULL);
    json_put_text(j, "name", project->name);
    if (parent != NULL) json_put_text(j, "project", parent->name);
    if (administrator != NULL) json_put_text(j, "administrator", administrator->name);
    json_put_text(j, "state", is_open ? "ready" : "creating");
    json_put_bool(j, "masked", origin->mask.n != 0);
    if (is_open) json_put_u64(j, "branched_ms", hlc_ms(origin->moment));
    if (is_open && project->expires_ms != 0) json_put_u64(j, "expires_ms", project->expires_ms);
    json_end_object(j);
}

void project_branches_list(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    const struct policy *policy = access_cluster_policy(s->access);
    struct branch_origin origin;
    struct buf answer = {0};
    struct json j = {&answer, false};
    json_begin_object(&j, NULL);
    json_begin_array(&j, "branches");
    for (size_t i = 0; i < policy->project_count; i++)
        if (project_branch_is_kept_by(s->data, r->principal, &policy->projects[i], &origin))
            put_branch(policy, &policy->projects[i], &origin, &j);
    json_end_array(&j);
    accounts_answer(x, &j);
}

/* ---- changes ---- */

struct branch_call {
    struct http_exchange *exchange;
    struct branch_request request;
    json_t *body, *notices;
    struct buf draft;  /* of a mask, with a zero behind it */
    struct buf answer; /* an open object */
    struct json json;
    struct error err;
};

static bool has_hung_up(void *call) { return http_client_has_hung_up(((struct branch_call *)call)->exchange); }

static void keep_notice(void *ctx, const char *text)
{
    const struct branch_call *call = ctx;
    if (json_array_size(call->notices) < NOTICES_MAX) json_array_append_new(call->notices, json_string(text));
}

static void begin_call(struct branch_call *call, struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    *call = (struct branch_call){
        x,
        {s->data, r->principal, "", .is_cancelled = has_hung_up, .notice = keep_notice, .ctx = call},
        json_loadb((const char *)r->body.p, r->body.n, JSON_REJECT_DUPLICATES, NULL),
        json_array()};
    call->json = (struct json){&call->answer, false};
    json_begin_object(&call->json, NULL);
}

/* `action` is for the audit log, and NULL if nothing was to change. */
static void end_call(struct branch_call *call, enum status st, const char *action, const struct project_login *login)
{
    const struct role *user = access_role_of(data_access(call->request.data), call->request.principal);
    if (action != NULL) project_audit(user != NULL ? user->login_name : NULL, st, action, call->request.name);
    if (st == ST_OK) {
        struct json j = call->json;
        if (login != NULL) project_login_put_json(call->request.name, login, &j);
        else json_put_text(&j, "name", call->request.name);
        if (call->draft.n != 0) json_put_text(&j, "mask", (const char *)call->draft.p);
        json_begin_array(&j, "notices");
        for (size_t i = 0; i < json_array_size(call->notices); i++)
            json_put_text(&j, NULL, json_string_value(json_array_get(call->notices, i)));
        json_end_array(&j);
        accounts_answer(call->exchange, &j);
    } else {
        buf_deinit(&call->answer);
        answer_error(call->exchange, st == ST_TOO_OLD || st == ST_QUOTA ? 409 : accounts_http_status(st),
                     call->err.text);
    }
    json_decref(call->body);
    json_decref(call->notices);
    buf_deinit(&call->draft);
}

static enum status refuse_body(struct branch_call *call, const char *members)
{
    return error_set(&call->err, ST_INVALID, "the body must be a JSON object with %s", members);
}

/* These take members that may be absent. */
static enum status read_moment(struct branch_call *call, const json_t *at)
{
    json_int_t at_us = json_integer_value(at);
    if (at != NULL && (at_us < 1000 || (uint64_t)at_us / 1000 > data_wall_ms(call->request.data)))
        return error_set(&call->err, ST_INVALID, "the time of a branch must lie in the recent past");
    call->request.moment = at != NULL ? hlc_from_us((uint64_t)at_us) : 0;
    return ST_OK;
}

static enum status read_lifetime(struct branch_call *call, const json_t *lifetime)
{
    json_int_t ms = json_integer_value(lifetime);
    if (lifetime != NULL && (ms < SECOND_MS || ms > (json_int_t)LIFETIME_DAYS_MAX * DAY_MS))
        return error_set(&call->err, ST_INVALID, "a branch expires after 1 second to %d days", LIFETIME_DAYS_MAX);
    call->request.lifetime_ms = (uint64_t)ms;
    return ST_OK;
}

static enum status read_mask(struct branch_call *call, const char *mask)
{
    if (mask == NULL) return ST_OK;
    call->request.mask = bytes_str(mask);
    return mask[strspn(mask, " \t\r\n")] != 0 ? ST_OK : error_set(&call->err, ST_INVALID, "the mask script is empty");
}

void project_branches_create(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct branch_call call;
    struct project_login login;
    json_t *at = NULL, *lifetime = NULL;
    const char *mask = NULL;
    begin_call(&call, s, x, r);
    enum status st = json_unpack(call.body, "{s:s s?s s?o s?o s?s !}", "name", &call.request.name, "project",
                                 &call.request.parent, "at_us", &at, "lifetime_ms", &lifetime, "mask", &mask) == 0
                         ? read_moment(&call, at)
                         : refuse_body(&call, "a name, and perhaps project, at_us, lifetime_ms and mask");
    if (st == ST_OK) st = read_lifetime(&call, lifetime);
    if (st == ST_OK) st = read_mask(&call, mask);
    if (st == ST_OK) st = project_branch_create(&call.request, &login, &call.err);
    end_call(&call, st, "branch", &login);
}

void project_branches_reset(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct branch_call call;
    json_t *at = NULL;
    const char *mask = NULL;
    begin_call(&call, s, x, r);
    enum status st = json_unpack(call.body, "{s:s s?o s?s !}", "name", &call.request.name, "at_us", &at, "mask",
                                 &mask) == 0
                         ? read_moment(&call, at)
                         : refuse_body(&call, "a name, and perhaps at_us and mask");
    if (st == ST_OK) st = read_mask(&call, mask);
    if (st == ST_OK) st = project_branch_reset(&call.request, &call.err);
    end_call(&call, st, "reset", NULL);
}

void project_branches_draft_mask(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct branch_call call;
    begin_call(&call, s, x, r);
    enum status st = json_unpack(call.body, "{s?s !}", "project", &call.request.parent) == 0
                         ? project_branch_draft_mask(&call.request, &call.draft, &call.err)
                         : refuse_body(&call, "perhaps a project");
    if (call.request.parent != NULL) call.request.name = call.request.parent;
    buf_put_u8(&call.draft, 0);
    end_call(&call, st, "draft-mask", NULL);
}

void project_branches_diff(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct branch_call call;
    int since_branching = 0;
    begin_call(&call, s, x, r);
    enum status st = json_unpack(call.body, "{s:s s?b !}", "name", &call.request.name, "since_branching",
                                 &since_branching) == 0
                         ? project_branch_diff(&call.request, since_branching != 0, &call.json, &call.err)
                         : refuse_body(&call, "a name, and perhaps since_branching");
    end_call(&call, st, NULL, NULL);
}

void project_branches_drop(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct branch_call call;
    begin_call(&call, s, x, r);
    enum status st = json_unpack(call.body, "{s:s !}", "name", &call.request.name) == 0
                         ? project_branch_drop(&call.request, &call.err)
                         : refuse_body(&call, "a name");
    end_call(&call, st, "drop-branch", NULL);
}
