/* node_accounts.c - users, roles, grants and keys over HTTP: /api/users. docs/reference/users.md has the routes.
 * SPDX-License-Identifier: Apache-2.0 */
#include <jansson.h>
#include <stdio.h>

#include "base/buf_array.h"
#include "data/access/database_grants.h"
#include "data/access/prefix_grants.h"
#include "data/access/project.h"
#include "data/access/role_options.h"
#include "node/admin/node_login.h"
#include "node/admin/node_pages.h"
#include "sql/session/roles/catalog_grants.h"

#define ROUTE_PREFIX "/api/users/"
enum { CHANGES_MAX = ROLE_REACH_MAX + 4 };

void accounts_answer(struct http_exchange *x, struct json *j)
{
    json_end_object(j);
    buf_put_u8(j->out, '\n');
    http_header(x, "Cache-Control", "no-store");
    http_answer(x, 200, JSON_TYPE, buf_view(j->out));
    buf_deinit(j->out);
}

/* ---- reading ---- */

static void put_grant(struct json *j, const struct grant *grant)
{
    struct buf privileges = {0};
    bool is_option = is_role_option((struct access_object){grant->type, grant->name});
    if (is_option) buf_put_bytes(&privileges, bytes_str(grant->name));
    else privileges_describe(grant->privileges, &privileges);
    json_begin_object(j, NULL);
    json_put_bytes(j, "level", buf_view(&privileges));
    json_put_text(j, "on", granted_object_name(grant->type, grant->object_id));
    if (grant->name[0] != 0 && !is_option)
        json_put_text(j, grant->type == ON_RELATION ? "database" : "name", grant->name);
    if (grant->type == ON_RELATION) json_put_text(j, "name", grant->label);
    json_end_object(j);
    buf_deinit(&privileges);
}

/* The grants that SQL's catalogs have. Roles are put in the order of their ids, which is that of the listing too. */
struct catalog_grants {
    struct grant_listing listing;
    size_t next;
};

static void put_catalog_grants(struct json *j, struct catalog_grants *from, uint64_t role_id)
{
    const struct listed_grant *listed = BUF_ITEMS(from->listing.grants, struct listed_grant);
    size_t count = BUF_COUNT(from->listing.grants, struct listed_grant);
    for (; from->next < count && listed[from->next].role_id <= role_id; from->next++) {
        struct grant grant = {.type = ON_RELATION, .privileges = (uint8_t)listed[from->next].privileges};
        snprintf(grant.name, sizeof grant.name, "%s", listed[from->next].database);
        snprintf(grant.label, sizeof grant.label, "%s", listed[from->next].label);
        if (listed[from->next].role_id == role_id) put_grant(j, &grant);
    }
}

static void put_unread(struct json *j, const struct grant_listing *listing)
{
    if (listing->unread.n == 0) return;
    json_begin_array(j, "unread_databases");
    for (size_t i = 0; i < BUF_COUNT(listing->unread, const char *); i++)
        json_put_text(j, NULL, BUF_ITEMS(listing->unread, const char *)[i]);
    json_end_array(j);
}

static void put_role(struct json *j, const struct policy *policy, const struct role *role,
                     struct catalog_grants *of_sql)
{
    size_t count;
    const struct grant *grants = policy_grants_of(policy, role->id, &count);
    json_put_text(j, "name", role->name);
    json_put_bool(j, "login", role->can_log_in);
    json_put_bool(j, "has_password", role->password.iterations != 0);
    password_expiry_put_json(role->expiry, j);
    json_begin_array(j, "roles");
    for (size_t i = 0; i < count; i++)
        if (grants[i].type == ON_ROLE) json_put_text(j, NULL, grants[i].name);
    json_end_array(j);
    json_begin_array(j, "grants");
    size_t at = 0;
    for (; at < count && (grants[at].type == ON_CLUSTER || grant_is_on_prefix(&grants[at])); at++)
        put_grant(j, &grants[at]);
    for (; at < count && grants[at].type <= ON_RELATION; at++) /* but for the entry of implied_connect.h */
        if (grants[at].type != ON_RELATION || grants[at].object_id != 0) put_grant(j, &grants[at]);
    put_catalog_grants(j, of_sql, role->id);
    for (; at < count; at++)
        if (grants[at].type != ON_ROLE) put_grant(j, &grants[at]);
    json_end_array(j);
    json_begin_array(j, "keys");
    for (size_t i = 0; i < policy->key_count; i++)
        if (policy->keys[i].role_id == role->id) json_put_text(j, NULL, policy->keys[i].id);
    json_end_array(j);
    if (role->share.weight == 0) return;
    json_begin_object(j, "share");
    role_share_put_json(&role->share, j);
    json_end_object(j);
}

void accounts_list(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct catalog_grants of_sql = {0};
    grant_listing_read(&of_sql.listing, data_servers(http_data(x))->sql, 0);
    const struct policy *policy = access_policy(node_http_access(x));
    struct buf body = {0};
    struct json j = {&body, false};
    json_begin_object(&j, NULL);
    json_begin_array(&j, "users");
    for (size_t i = 0; i < policy->role_count; i++) {
        json_begin_object(&j, NULL);
        put_role(&j, policy, &policy->roles[i], &of_sql);
        json_end_object(&j);
    }
    json_end_array(&j);
    put_unread(&j, &of_sql.listing);
    grant_listing_deinit(&of_sql.listing);
    accounts_answer(x, &j);
}

void accounts_self(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct catalog_grants of_sql = {0};
    if (r->principal.role_id != 0)
        grant_listing_read(&of_sql.listing, data_servers(http_data(x))->sql, r->principal.role_id);
    const struct policy *policy = access_policy(node_http_access(x));
    const struct role *role = policy_role(policy, r->principal.role_id);
    struct buf body = {0};
    struct json j = {&body, false};
    json_begin_object(&j, NULL);
    if (role != NULL) put_role(&j, policy, role, &of_sql);
    else json_put_null(&j, "name");
    const struct project *project = access_project(node_http_access(x));
    if (project != NULL) json_put_text(&j, "project", project->name);
    json_put_bool(&j, "node_certificate", r->principal.is_node);
    put_unread(&j, &of_sql.listing);
    grant_listing_deinit(&of_sql.listing);
    accounts_answer(x, &j);
}

void accounts_cluster_key(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    const struct policy *policy = access_policy(node_http_access(x));
    if (!policy_has_users(policy) || s->options.tls != NULL) {
        answer_error(x, 404, "only a cluster with users and without TLS has a cluster key");
        return;
    }
    struct buf body = {0};
    struct json j = {&body, false};
    json_begin_object(&j, NULL);
    json_put_text(&j, "cluster_key", policy->cluster_key);
    accounts_answer(x, &j);
}

/* ---- changing ---- */

struct account_request {
    struct access *access;
    json_t *body;
    const char *name;
    struct policy_change changes[CHANGES_MAX];
    size_t count;
    struct error err;
};

static struct policy_change *add_change(struct account_request *request, enum policy_verb verb)
{
    ASSERT(request->count < CHANGES_MAX);
    request->changes[request->count] = (struct policy_change){.verb = verb, .role = request->name};
    return &request->changes[request->count++];
}

/* A field that is misspelt or of the wrong type is an error: ignoring it could grant more than was meant. */
static enum status unpacked(struct account_request *request, int result, const json_error_t *error)
{
    return result == 0 ? ST_OK : error_set(&request->err, ST_INVALID, "the body is not as expected: %s", error->text);
}

/* The names of the levels are built-in roles: that level on the whole cluster. */
static void add_role(struct account_request *request, enum policy_verb verb, const char *role)
{
    struct policy_change *change = add_change(request, verb);
    change->privileges = privileges_named(role);
    if (change->privileges == 0) change->object = (struct access_object){ON_ROLE, role};
}

static enum status add_password(struct account_request *request, const char *password)
{
    return access_hash_password(request->access, bytes_str(password),
                                &add_change(request, POLICY_SET_PASSWORD)->password, &request->err);
}

static enum status read_create(struct account_request *request)
{
    const char *password = NULL;
    json_t *roles = NULL;
    json_error_t error;
    int can_log_in = true;
    enum status st = unpacked(request,
                              json_unpack_ex(request->body, &error, JSON_STRICT, "{s:s, s?s, s?b, s?o}", "name",
                                             &request->name, "password", &password, "login", &can_log_in, "roles",
                                             &roles),
                              &error);
    if (st != ST_OK) return st;
    if (!can_log_in && privileges_named(request->name) != 0)
        return error_set(&request->err, ST_EXISTS, "role \"%s\" is built in", request->name);
    bool listed = roles == NULL || (json_is_array(roles) && json_array_size(roles) < ROLE_REACH_MAX);
    add_change(request, POLICY_CREATE_ROLE);
    add_change(request, POLICY_SET_LOGIN)->can_log_in = can_log_in;
    for (size_t i = 0; listed && i < json_array_size(roles); i++) {
        listed = json_is_string(json_array_get(roles, i));
        if (listed) add_role(request, POLICY_GRANT, json_string_value(json_array_get(roles, i)));
    }
    if (!listed) return error_set(&request->err, ST_INVALID, "'roles' is a list of up to %d names", ROLE_REACH_MAX - 1);
    return password != NULL ? add_password(request, password) : ST_OK;
}

static enum status read_grant(struct account_request *request, enum policy_verb verb)
{
    static const enum object_type types[] = {ON_TABLE, ON_DATABASE, ON_FILES, ON_CHANNELS, ON_TOPIC, ON_CONSUMER_GROUP};
    const char *role = NULL, *level = NULL, *collections = NULL, *names[ARRAY_COUNT(types)] = {0};
    json_error_t error;
    int channels = false;
    enum status st = unpacked(request,
                              json_unpack_ex(request->body, &error, JSON_STRICT,
                                             "{s:s, s?s, s?s, s?s, s?s, s?s, s?b, s?s, s?s, s?s}", "name",
                                             &request->name, "role", &role, "level", &level, "table", &names[0],
                                             "database", &names[1], "bucket", &names[2], "channels", &channels, "topic",
                                             &names[4], "group", &names[5], "collections", &collections),
                              &error);
    if (st != ST_OK) return st;
    names[3] = channels ? "" : NULL;
    struct access_object object = collections_of(collections);
    size_t named = (size_t)(role != NULL) + (collections != NULL);
    for (size_t i = 0; i < ARRAY_COUNT(types); i++) {
        if (names[i] == NULL) continue;
        object = object_or_prefix(types[i], names[i]);
        named++;
    }
    unsigned privileges = level != NULL ? privileges_named(level) : 0;
    if (named != 1 || (role != NULL ? level != NULL : !(privileges & MAY_READ)))
        return error_set(&request->err, ST_INVALID,
                         "give either a role, or a level (read, write, admin) and one of table, database, bucket, "
                         "channels, topic, group and collections");
    if (role != NULL) {
        add_role(request, verb, role);
    } else {
        struct policy_change *change = add_change(request, verb);
        change->object = object;
        change->privileges = privileges;
    }
    return ST_OK;
}

/* A field that is left out keeps its value. */
static enum status read_share(struct account_request *request)
{
    const char *name = json_string_value(json_object_get(request->body, "name"));
    const struct role *role = name != NULL ? policy_role_named(access_policy(request->access), bytes_str(name)) : NULL;
    struct role_share share = role != NULL ? role->share : (struct role_share){0};
    json_int_t weight = MAX(share.weight, 1u), long_statements = share.long_statements;
    json_int_t memory_bytes = (json_int_t)share.memory_bytes, stored_bytes = (json_int_t)share.stored_bytes;
    json_error_t error;
    enum status st = unpacked(request,
                              json_unpack_ex(request->body, &error, JSON_STRICT, "{s:s, s?I, s?I, s?I, s?I}", "name",
                                             &request->name, "weight", &weight, "long_statements", &long_statements,
                                             "memory_bytes", &memory_bytes, "stored_bytes", &stored_bytes),
                              &error);
    if (st != ST_OK) return st;
    if (weight < 1 || weight > SHARE_WEIGHT_MAX)
        return error_set(&request->err, ST_INVALID, "the weight of a share is from 1 to %d", SHARE_WEIGHT_MAX);
    if (long_statements < 0 || long_statements > INT32_MAX || memory_bytes < 0 || stored_bytes < 0)
        return error_set(&request->err, ST_INVALID, "a limit is a positive number, or 0 for none");
    add_change(request, POLICY_SET_SHARE)->share = (struct role_share){(uint32_t)weight, (uint32_t)long_statements,
                                                                       (uint64_t)memory_bytes, (uint64_t)stored_bytes};
    return ST_OK;
}

static enum status read_changes(struct account_request *request, struct bytes verb)
{
    const char *text = NULL;
    json_error_t error;
    int unlock = false;
    if (bytes_equal(verb, BYTES_LIT("create"))) return read_create(request);
    if (bytes_equal(verb, BYTES_LIT("grant"))) return read_grant(request, POLICY_GRANT);
    if (bytes_equal(verb, BYTES_LIT("revoke"))) return read_grant(request, POLICY_REVOKE);
    if (bytes_equal(verb, BYTES_LIT("share"))) return read_share(request);
    int result;
    if (bytes_equal(verb, BYTES_LIT("drop"))) {
        result = json_unpack_ex(request->body, &error, JSON_STRICT, "{s:s, s?b}", "name", &request->name, "unlock",
                                &unlock);
        add_change(request, POLICY_DROP_ROLE)->may_unlock = unlock;
    } else if (bytes_equal(verb, BYTES_LIT("password"))) {
        result = json_unpack_ex(request->body, &error, JSON_STRICT, "{s:s, s:s}", "name", &request->name, "password",
                                &text);
        if (result == 0) return add_password(request, text);
    } else if (bytes_equal(verb, BYTES_LIT("drop-share"))) {
        result = json_unpack_ex(request->body, &error, JSON_STRICT, "{s:s}", "name", &request->name);
        add_change(request, POLICY_SET_SHARE);
    } else if (bytes_equal(verb, BYTES_LIT("key"))) {
        result = json_unpack_ex(request->body, &error, JSON_STRICT, "{s:s}", "name", &request->name);
        add_change(request, POLICY_ADD_KEY)->key = access_make_key(request->access);
    } else {
        result = json_unpack_ex(request->body, &error, JSON_STRICT, "{s:s, s:s}", "name", &request->name, "key", &text);
        struct policy_change *change = add_change(request, POLICY_DROP_KEY);
        if (result == 0 && strlen(text) == ACCESS_KEY_ID_LENGTH) memcpy(change->key.id, text, ACCESS_KEY_ID_LENGTH);
    }
    return unpacked(request, result, &error);
}

int accounts_http_status(enum status st)
{
    switch (st) {
    case ST_INVALID: return 400;
    case ST_DENIED: return 403;
    case ST_NOT_FOUND: return 404;
    case ST_EXISTS:
    case ST_READ_ONLY:
    case ST_CONFLICT:
    case ST_TOO_LARGE:
    case ST_UNSUPPORTED: return 409;
    case ST_OUTCOME_UNKNOWN: return 504;
    default: return 503;
    }
}

static void answer_changed(struct http_exchange *x, const struct account_request *request)
{
    const struct access_key *key = &request->changes[0].key;
    struct buf body = {0}, token = {0};
    struct json j = {&body, false};
    json_begin_object(&j, NULL);
    json_put_text(&j, "name", request->name);
    if (request->changes[0].verb == POLICY_ADD_KEY) {
        buf_printf(&token, "%s.%s", key->id, key->secret);
        json_put_text(&j, "key", key->id);
        json_put_text(&j, "secret", key->secret);
        json_put_bytes(&j, "token", buf_view(&token));
    }
    accounts_answer(x, &j);
    buf_deinit(&token);
}

void accounts_post(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct bytes verb = bytes_of(r->path.p + strlen(ROUTE_PREFIX), r->path.n - strlen(ROUTE_PREFIX));
    struct account_request request = {
        .access = node_http_access(x),
        .body = json_loadb((const char *)r->body.p, r->body.n, JSON_REJECT_DUPLICATES, NULL)};
    enum status st = request.body != NULL ? read_changes(&request, verb)
                                          : error_set(&request.err, ST_INVALID, "the body must be a JSON object");
    if (st == ST_OK)
        st = access_change(node_http_access(x), r->principal, request.changes, request.count, &request.err);
    if (st == ST_OK) answer_changed(x, &request);
    else answer_error(x, accounts_http_status(st), request.err.text);
    json_decref(request.body);
}
