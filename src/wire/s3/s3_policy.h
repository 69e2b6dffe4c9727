/* s3_policy.h - reads a bucket policy, and says what it makes of a request.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    every element, action, operator and condition key is either understood or refused when the policy is read, so
 *             no part of a policy is ever skipped.
 * Bounds:     a request whose patterns take too long to match is denied.
 * Ownership:  a policy lives in the arena.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_S3_S3_POLICY_H
#define CAIRN_WIRE_S3_S3_POLICY_H

#include "wire/s3/s3_json.h"

struct s3_policy;

/* ST_INVALID with a text. Unless `bucket` is NULL, each resource must be able to name it. */
enum status s3_policy_parse(struct bytes document, const char *bucket, struct arena *arena, struct s3_policy **out,
                            struct error *err);
/* Does it allow something to everybody, without confining that to a network or to named users? */
bool s3_policy_is_public(const struct s3_policy *policy);
bool s3_policy_uses_key(const struct s3_policy *policy, const char *key); /* in any condition */
bool s3_policy_names_user(const struct s3_policy *policy,
                          const char *user); /* other than as the principal of a denial */

/* What is known about a request. A text that is NULL is absent. */
struct s3_facts {
    const char *action;       /* "s3:GetObject" */
    const char *bucket, *key; /* "": the bucket itself */
    const char *user, *source_ip, *referer, *user_agent;
    const char *version_id, *prefix, *delimiter, *max_keys, *copy_source, *acl;
    bool is_secure;
    bool
        is_job; /* its submitter's address is not known, so it meets every condition on addresses. Only denials count for it */
    uint64_t now_ms;
    struct bytes headers, existing_tags, request_tags; /* pairs */
};

enum s3_verdict { S3_POLICY_SILENT, S3_POLICY_ALLOWS, S3_POLICY_DENIES };
enum s3_verdict s3_policy_judge(const struct s3_policy *policy, const struct s3_facts *facts);

#endif
