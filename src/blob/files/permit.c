/* permit.c - asks a bucket's policy about everyone on whose behalf a client works.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/files/permit.h"

#include "blob/service_internal.h"
#include "data/access/access.h"
#include "data/data.h"

static struct principal principal_of(const struct blob_client *c)
{
    return c->requester.kind == REQUESTER_NAMED ? c->requester.principal : data_principal(c->session);
}

static bool is_subject(const struct blob_client *c)
{
    if (c->service->options.judge == NULL || c->requester.kind == REQUESTER_JUDGED) return false;
    return c->requester.kind == REQUESTER_NAMED || !principal_of(c).is_node;
}

/* Sets *out to NULL if no policy applies. The shard keeps the last one, so it is valid until the fiber waits. */
static enum status find_policy(struct blob_client *c, const struct bucket *bucket, const char *name, const void **out)
{
    struct blob_service *s = c->service->shared;
    const char *document = is_subject(c) ? pairs_get(bucket->root.attributes, BUCKET_POLICY) : NULL;
    *out = NULL;
    if (document == NULL) return ST_OK;
    if (s->policy == NULL || !bytes_equal(s->policy_document, bytes_str(document))) {
        arena_reset(&s->policy_arena);
        s->policy_document = bytes_str(arena_strdup(&s->policy_arena, document));
        s->policy = s->options.judge->parse(s->policy_document, &s->policy_arena);
    }
    *out = s->policy;
    return *out != NULL ? ST_OK : error_set(&c->err, ST_CORRUPT, "the policy of bucket '%s' can't be read", name);
}

static const char *denied_to(const struct blob_client *c, const void *policy, const struct file_request *request,
                             const char *user)
{
    return c->service->options.judge->denied_action(policy, request, user, c->requester.origin, blob_wall_ms(c));
}

/* A policy names users, who must not get past it by way of a role of theirs, or of code that they can replace. */
static const char *denied_to_any(const struct blob_client *c, const void *policy, const struct file_request *request)
{
    const struct access *access = data_access(data_of(c->session));
    if (!access_is_locked(access)) return denied_to(c, policy, request, NULL);
    struct principal principal = principal_of(c);
    const struct policy *roles = access_policy(access);
    const struct role *role = policy_role(roles, principal.role_id), *login = policy_role(roles, c->requester.login_id);
    const char *action = denied_to(c, policy, request, role != NULL ? role->name : NULL);
    if (action == NULL && role != NULL && login != NULL && login != role &&
        policy_is_member(roles, login->id, role->id, false))
        action = denied_to(c, policy, request, login->name);
    for (size_t at = 0; action == NULL && (role = access_next_limiting_role(access, principal, &at)) != NULL;)
        action = denied_to(c, policy, request, role->name);
    return action;
}

enum status file_permit(struct blob_client *c, const struct bucket *bucket, struct file_request request)
{
    const void *policy;
    enum status st = find_policy(c, bucket, request.name.bucket, &policy);
    const char *action = policy != NULL ? denied_to_any(c, policy, &request) : NULL;
    if (action == NULL) return st;
    return blob_fail(c, ST_DENIED, BLOB_DENIED_BY_POLICY, "the policy of bucket '%s' denies %s on /%s/%.200s",
                     request.name.bucket, action, request.name.bucket, request.name.path);
}

enum status file_permit_in(struct blob_client *c, struct file_request request)
{
    struct bucket bucket;
    enum status st = bucket_get(c, request.name.bucket, &bucket);
    if (st == ST_OK) st = file_permit(c, &bucket, request);
    file_deinit(&bucket.root);
    return st;
}

enum status file_permit_read(struct blob_client *c, const struct bucket *bucket, struct file_name name)
{
    const void *policy;
    struct file file = {0};
    enum status st = find_policy(c, bucket, name.bucket, &policy);
    if (policy == NULL) return st;
    if (c->service->options.judge->reads_tags(policy)) st = file_get(c, name, &file);
    if (st == ST_OK) st = file_permit(c, bucket, (struct file_request){FILE_READ, name, .attributes = file.attributes});
    file_deinit(&file);
    return st;
}
