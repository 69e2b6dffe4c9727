/* s3_judge.c - see s3_judge.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_judge.h"

#include <stdio.h>

#include "wire/http/http_guard.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_action.h"
#include "wire/s3/s3_policy.h"

static const void *parse(struct bytes document, struct arena *arena)
{
    struct s3_policy *policy;
    return s3_policy_parse(document, NULL, arena, &policy, NULL) == ST_OK ? policy : NULL;
}

static bool reads_tags(const void *policy) { return s3_policy_uses_key(policy, "s3:ExistingObjectTag/"); }

static bool denies(const struct s3_policy *policy, struct s3_facts facts, const char *action)
{
    facts.action = action;
    return s3_policy_judge(policy, &facts) == S3_POLICY_DENIES;
}

static const char *denied_action(const void *policy, const struct file_request *request, const char *user,
                                 struct client_origin origin, uint64_t now_ms)
{
    static const enum s3_action actions[] = {[FILE_READ] = S3_GET,      [FILE_WRITE] = S3_PUT,
                                             [FILE_DELETE] = S3_DELETE, [FILE_DELETE_VERSION] = S3_DELETE,
                                             [FILE_LIST] = S3_LIST,     [FILE_DROP_BUCKET] = S3_DELETE_BUCKET};
    const struct s3_action_info *action = &s3_actions[actions[request->action]];
    const char *tags = pairs_get(request->attributes, FILE_ATTRIBUTE_TAGS);
    bool lists = request->action == FILE_LIST, is_job = origin.peer == NULL;
    struct bytes host = is_job ? BYTES_LIT("") : http_host_name(bytes_str(origin.peer));
    struct buf pairs = {0};
    char address[64];
    snprintf(address, sizeof address, "%.*s", (int)host.n, host.n != 0 ? (const char *)host.p : "");
    struct s3_facts facts = {.bucket = request->name.bucket,
                             .key = lists ? "" : request->name.path,
                             .user = user,
                             .source_ip = host.n != 0 ? address : NULL,
                             .version_id = request->version_id,
                             .prefix = lists ? request->name.path : NULL,
                             .delimiter = lists && request->delimiter[0] != 0 ? request->delimiter : NULL,
                             .is_secure = is_job || origin.is_secure,
                             .is_job = is_job,
                             .now_ms = now_ms};
    if (tags != NULL && http_query_pairs(bytes_str(tags), &pairs, NULL) == ST_OK)
        *(request->action == FILE_WRITE ? &facts.request_tags : &facts.existing_tags) = buf_view(&pairs);
    const char *denied = NULL;
    if (request->version_id != NULL && denies(policy, facts, action->version_name)) denied = action->version_name;
    /* The version "null" is the object as it was put without versioning. */
    bool is_plain = request->version_id == NULL || strcmp(request->version_id, VERSION_ID_NULL) == 0;
    facts.version_id = NULL;
    if (is_plain && denies(policy, facts, action->name)) denied = action->name;
    buf_deinit(&pairs);
    return denied;
}

const struct policy_judge s3_judge = {parse, reads_tags, denied_action};
