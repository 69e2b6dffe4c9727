/* s3_access.c - who may do what: grants, bucket policies, ACLs, and pages of other sites.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A request is allowed if no statement of the bucket's policy denies it, and a grant, a statement or an ACL allows it.
 *
 * A *stranger* has no grants. With users, that is whoever has not logged in. A page of another site logs in only by a
 * signature, because a browser adds a certificate or a saved password unasked. Without users no signature can be checked, so
 * every such page is a stranger, unless a CORS rule of the bucket names its very origin. */
#include "blob/service.h"
#include "wire/http/http_guard.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_cors.h"
#include "wire/s3/s3_internal.h"

/* ---- reading what a request is about ---- */

static bool is_stranger(const struct s3_request *r)
{
    return access_is_locked(r->access) ? !access_is_logged_in(r->access, r->principal) : r->foreign != NULL;
}

enum status s3_load(struct s3_request *r, struct s3_target *t, bool with_object)
{
    struct blob_client *c = &r->client;
    enum status st;
    if (is_stranger(r) && !blob_service_in_use(c->service)) /* reading would create the table of files */
        st = blob_fail(c, ST_NOT_FOUND, BLOB_NO_BUCKET, "bucket '%.80s' does not exist", t->name.bucket);
    else if (with_object) st = file_get_version(c, t->name, t->version_id, &t->object, &t->bucket);
    else st = bucket_get(c, t->name.bucket, &t->bucket);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    t->missing = st == ST_OK ? BLOB_NO_DETAIL : c->fault;
    t->why_missing = c->err;
    const char *policy = s3_setting(t, BUCKET_POLICY);
    if (policy == NULL || s3_policy_parse(bytes_str(policy), NULL, &r->arena, &t->policy, NULL) == ST_OK) return ST_OK;
    return error_set(&c->err, ST_CORRUPT, "the policy of bucket '%s' can't be read", t->name.bucket);
}

void s3_target_deinit(struct s3_target *t)
{
    file_deinit(&t->bucket.root);
    file_deinit(&t->object);
}

/* ---- deciding ---- */

static const char *source_ip_of(struct s3_request *r)
{
    return arena_string(&r->arena, http_host_name(bytes_str(r->peer)));
}

static const char *copy_source_of(const struct s3_request *r, struct buf *out)
{
    const char *source = s3_header(r, "x-amz-copy-source");
    if (source == NULL) return NULL;
    source += source[0] == '/';
    const char *version = strstr(source, "?versionId=");
    if (http_unescape(bytes_of(source, version != NULL ? (size_t)(version - source) : strlen(source)), false, out) !=
        ST_OK)
        return source;
    buf_put_u8(out, 0);
    return (const char *)out->p;
}

static struct bytes tags_of(const char *query, struct buf *out)
{
    return query != NULL && http_query_pairs(bytes_str(query), out, NULL) == ST_OK ? buf_view(out) : (struct bytes){0};
}

/* Some requests for versions are only another way to ask for what a plain action gives: the version "null" is the object as it
 * was put without versioning, and a bucket without versions lists its objects as versions. Returns that action, or NULL. */
static const char *plain_action_of(const struct s3_target *t, enum s3_action action, const char *version_id)
{
    if (action == S3_LIST_VERSIONS) return bucket_has_versions(&t->bucket) ? NULL : s3_actions[S3_LIST].name;
    return s3_actions[action].version_name != NULL && s3_is(version_id, VERSION_ID_NULL) ? s3_actions[action].name
                                                                                         : NULL;
}

static enum s3_verdict ask_policy(struct s3_request *r, const struct s3_target *t, const struct s3_ask *ask)
{
    const struct s3_action_info *action = &s3_actions[ask->action];
    if (t->policy == NULL || action->name == NULL) return S3_POLICY_SILENT;
    if (r->peer[0] == 0)
        return S3_POLICY_DENIES; /* the client has left, and with it the address that a statement may deny */
    struct buf existing = {0}, requested = {0}, source = {0};
    struct arena_mark mark = arena_mark(&r->arena);
    const char *version_id = ask->key != NULL ? ask->version_id : t->version_id;
    struct s3_facts facts = {.action = version_id != NULL ? s3_or(action->version_name, action->name) : action->name,
                             .bucket = t->name.bucket,
                             .key = s3_or(ask->key, t->name.path),
                             .user = access_is_locked(r->access) ? access_name(r->access, r->principal) : NULL,
                             .source_ip = source_ip_of(r),
                             .referer = s3_header(r, "referer"),
                             .user_agent = s3_header(r, "user-agent"),
                             .version_id = action->version_name != NULL ? version_id : NULL,
                             .is_secure = s3_is(r->head->scheme, "https"),
                             .now_ms = blob_wall_ms(&r->client)};
    if ((action->flags & ACTION_NEEDS_OBJECT) != 0)
        facts.existing_tags = tags_of(pairs_get(t->object.attributes, FILE_ATTRIBUTE_TAGS), &existing);
    if ((action->flags & ACTION_LISTS) != 0) {
        facts.prefix = s3_or(ask->prefix, s3_param(r, "prefix"));
        facts.delimiter = s3_param(r, "delimiter");
        facts.max_keys = s3_param(r, "max-keys");
    }
    if ((action->flags & ACTION_CREATES) != 0) {
        facts.headers = r->head->headers;
        facts.acl = s3_or(ask->acl, s3_header(r, "x-amz-acl"));
        facts.copy_source = copy_source_of(r, &source);
        facts.request_tags = tags_of(s3_or(ask->tags, s3_header(r, "x-amz-tagging")), &requested);
    }
    enum s3_verdict verdict = s3_policy_judge(t->policy, &facts);
    facts.action = plain_action_of(t, ask->action, version_id);
    facts.version_id = NULL;
    if (facts.action != NULL && s3_policy_judge(t->policy, &facts) == S3_POLICY_DENIES) verdict = S3_POLICY_DENIES;
    arena_release(&r->arena, mark);
    buf_deinit(&existing);
    buf_deinit(&requested);
    buf_deinit(&source);
    return verdict;
}

static bool acl_allows(const struct s3_request *r, const struct s3_target *t, const struct s3_ask *ask)
{
    unsigned flags = s3_actions[ask->is_part_of_put ? S3_PUT : ask->action].flags;
    const char *acl = pairs_get(((flags & ACTION_BY_OBJECT_READ) != 0 ? &t->object : &t->bucket.root)->attributes,
                                ATTRIBUTE_ACL);
    if (acl == NULL || s3_blocks(t, IGNORE_PUBLIC_ACLS) || s3_is(s3_setting(t, SETTING_OWNERSHIP), OWNERSHIP_ENFORCED))
        return false;
    if ((flags & ACTION_BY_BUCKET_WRITE) != 0)
        return s3_is(acl, "public-read-write") && ask->version_id == NULL && t->version_id == NULL;
    return (flags & (ACTION_BY_BUCKET_READ | ACTION_BY_OBJECT_READ)) != 0 &&
           (s3_has_prefix(acl, "public-") || !is_stranger(r));
}

static bool has_grant(const struct s3_request *r, const struct s3_target *t, enum s3_action action)
{
    unsigned needed = s3_actions[action].privileges;
    if (!is_stranger(r))
        return (access_privileges(r->access, r->principal, (struct access_object){ON_FILES, t->name.bucket}) &
                needed) == needed;
    struct cors_request page = {s3_or(s3_header(r, "origin"), "null"), t == &r->target ? r->head->method : "GET", "",
                                true};
    return !access_is_locked(r->access) && r->signature.kind != S3_ANONYMOUS && (needed & MAY_ADMINISTER) == 0 &&
           !s3_is(page.origin, "null") && s3_cors_find(s3_or(s3_setting(t, SETTING_CORS), ""), &page) != NULL;
}

enum decision { ALLOWED, DENIED_BY_POLICY, NOT_ALLOWED };

static enum decision decide(struct s3_request *r, const struct s3_target *t, const struct s3_ask *ask)
{
    const struct s3_action_info *action = &s3_actions[ask->action];
    if ((action->flags & ACTION_ON_POLICY) != 0 && has_grant(r, t, S3_PUT_POLICY)) return ALLOWED;
    enum s3_verdict verdict = ask_policy(r, t, ask);
    if (verdict == S3_POLICY_DENIES) return DENIED_BY_POLICY;
    if (has_grant(r, t, ask->action) || acl_allows(r, t, ask)) return ALLOWED;
    if (verdict != S3_POLICY_ALLOWS) return NOT_ALLOWED;
    bool is_restricted = s3_blocks(t, RESTRICT_PUBLIC_BUCKETS) && s3_policy_is_public(t->policy);
    return is_stranger(r) && (is_restricted || (action->privileges & MAY_ADMINISTER) != 0) ? NOT_ALLOWED : ALLOWED;
}

bool s3_may(struct s3_request *r, const struct s3_target *t, struct s3_ask ask)
{
    return decide(r, t, &ask) == ALLOWED;
}

enum status s3_refuse_stranger(struct s3_request *r) { return s3_fail(r, 403, "AccessDenied", "Access is denied."); }

/* What a stranger is told says nothing about the bucket, not even that it exists. */
static enum status refuse(struct s3_request *r, const struct s3_target *t, enum s3_action action,
                          enum decision decision)
{
    if (decision == DENIED_BY_POLICY && !is_stranger(r))
        return s3_fail(r, 403, "AccessDenied", "The bucket's policy denies %s.", s3_actions[action].name);
    if (s3_is_in_project(r) && is_stranger(r)) return s3_refuse_stranger(r);
    if (r->foreign != NULL && !access_is_locked(r->access))
        return s3_fail(
            r, 403, "AccessDenied",
            "Without users, a foreign page needs a public object, or a signature and a CORS rule that names its origin; %s",
            r->foreign);
    enum status st = access_check(r->access, r->principal, (struct access_object){ON_FILES, t->name.bucket},
                                  s3_actions[action].privileges, &r->client.err);
    return st != ST_OK ? st : s3_refuse_stranger(r);
}

enum status s3_permit(struct s3_request *r, const struct s3_target *t, struct s3_ask ask)
{
    enum decision decision = decide(r, t, &ask);
    return decision == ALLOWED ? ST_OK : refuse(r, t, ask.action, decision);
}

enum status s3_admit(struct s3_request *r, enum s3_action action)
{
    const struct s3_target *t = &r->target;
    if (has_grant(r, t, action) || t->policy != NULL || s3_setting(t, ATTRIBUTE_ACL) != NULL) return ST_OK;
    return refuse(r, t, action, NOT_ALLOWED);
}

enum status s3_permit_new_object(struct s3_request *r, struct bytes attributes, struct file_lock lock)
{
    const struct s3_target *t = &r->target;
    struct s3_ask ask = {S3_PUT, t->name.path, .tags = s3_or(pairs_get(attributes, FILE_ATTRIBUTE_TAGS), "")};
    const struct {
        enum s3_action action;
        bool asked, is_part_of_put;
    } parts[] = {{S3_PUT, true},
                 {S3_PUT_TAGS, ask.tags[0] != 0, true},
                 {S3_PUT_ACL, pairs_get(attributes, ATTRIBUTE_ACL) != NULL, true},
                 {S3_PUT_RETENTION, lock.retention != RETENTION_NONE},
                 {S3_PUT_HOLD, lock.hold != HOLD_NEVER_SET}};
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < ARRAY_COUNT(parts); i++) {
        ask.action = parts[i].action;
        ask.is_part_of_put = parts[i].is_part_of_put;
        if (parts[i].asked) st = s3_permit(r, t, ask);
    }
    return st == ST_OK ? lock_check_bucket(&r->client, &t->bucket, &lock) : st;
}

/* Only who may list the bucket learns that a key does not exist. */
enum status s3_require(struct s3_request *r, const struct s3_target *t, enum s3_action action)
{
    struct s3_ask listing = {S3_LIST, "", .prefix = t->name.path};
    enum decision decision = decide(r, t, &(struct s3_ask){action});
    bool lacks_object = t->missing != BLOB_NO_DETAIL && t->missing != BLOB_NO_BUCKET;
    if (decision != ALLOWED &&
        (decision == DENIED_BY_POLICY || !lacks_object || action != S3_GET || !s3_may(r, t, listing)))
        return refuse(r, t, action, decision);
    return lacks_object && !has_grant(r, t, S3_LIST) ? s3_permit(r, t, listing) : ST_OK;
}

enum status s3_check_found(struct s3_request *r, const struct s3_target *t)
{
    if (t->missing == BLOB_NO_DETAIL) return ST_OK;
    r->client.fault = t->missing;
    r->client.err = t->why_missing;
    return ST_NOT_FOUND;
}

/* ---- CORS ---- */

static void put_cors_headers(struct s3_request *r, const char *rule, const struct cors_request *request)
{
    struct http_transfer *t = r->transfer;
    struct buf text = {0};
    bool any_origin = s3_cors_allows_all_origins(rule);
    http_transfer_header(t, "Access-Control-Allow-Origin", any_origin ? "*" : request->origin);
    if (!any_origin) http_transfer_header(t, "Access-Control-Allow-Credentials", "true");
    http_transfer_header(t, "Access-Control-Allow-Methods", s3_or(s3_cors_values(rule, CORS_METHOD, &text), ""));
    if (request->headers[0] != 0) http_transfer_header(t, "Access-Control-Allow-Headers", request->headers);
    if (s3_cors_values(rule, CORS_EXPOSE, &text) != NULL)
        http_transfer_header(t, "Access-Control-Expose-Headers", (const char *)text.p);
    if (s3_cors_values(rule, CORS_MAX_AGE, &text) != NULL)
        http_transfer_header(t, "Access-Control-Max-Age", (const char *)text.p);
    buf_deinit(&text);
}

bool s3_apply_cors(struct s3_request *r)
{
    const char *rules = s3_setting(&r->target, SETTING_CORS);
    struct cors_request request = {s3_header(r, "origin"),
                                   s3_or(s3_header(r, "access-control-request-method"), r->head->method),
                                   s3_or(s3_header(r, "access-control-request-headers"), "")};
    r->has_applied_cors = true;
    if (rules == NULL) return false;
    http_transfer_header(r->transfer, "Vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method");
    const char *rule = request.origin != NULL ? s3_cors_find(rules, &request) : NULL;
    if (rule != NULL) put_cors_headers(r, rule, &request);
    return rule != NULL;
}

enum status s3_preflight(struct s3_request *r)
{
    if (s3_header(r, "origin") == NULL || s3_header(r, "access-control-request-method") == NULL)
        return s3_fail(r, 400, "BadRequest", "OPTIONS needs the headers Origin and Access-Control-Request-Method.");
    if (s3_apply_cors(r)) return s3_answer_empty(r, 200);
    return s3_fail(r, 403, "AccessForbidden", "No CORS rule of the bucket allows this origin, method and headers.");
}
