/* s3_policy.c - reads a bucket policy, and says what it makes of a request.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_policy.h"

#include <stdio.h>

#include "wire/s3/s3_action.h"
#include "wire/s3/s3_condition.h"
#include "wire/s3/s3_text.h"

#define RESOURCE_PREFIX "arn:aws:s3:::"

/* An element such as Action, or its opposite NotAction. */
struct clause {
    struct s3_values values;
    bool negated;
};

struct statement {
    bool denies;
    struct clause principals; /* "*", or the names of users */
    struct clause actions;
    struct clause resources; /* without RESOURCE_PREFIX */
    struct s3_condition *conditions;
    struct statement *next;
};

struct s3_policy {
    bool has_variables;
    struct statement *statements;
};

/* ---- reading ---- */

struct reading {
    struct s3_policy *policy;
    const char *bucket;
    struct arena *arena;
    struct error *err;
};

static enum status check_members(const struct s3_json *object, const char *known, struct error *err)
{
    for (const struct s3_json *member = object->first; member != NULL; member = member->next)
        if (!s3_is_among(member->key, known))
            return error_set(err, ST_INVALID, "Cairn does not support '%.80s' at this place of a policy.", member->key);
    return ST_OK;
}

/* `not_name` is "NotAction", for example. */
static const struct s3_json *find_clause(const struct s3_json *statement, const char *not_name, struct clause *out,
                                         struct error *err)
{
    const char *name = not_name + strlen("Not");
    const struct s3_json *plain = s3_json_member(statement, name), *negated = s3_json_member(statement, not_name);
    out->negated = negated != NULL;
    if ((plain == NULL) != (negated == NULL)) return plain != NULL ? plain : negated;
    error_set(err, ST_INVALID, "A statement needs either %s or %s.", name, not_name);
    return NULL;
}

static const char *user_of_principal(const char *arn)
{
    static const char *const prefixes[] = {"arn:aws:iam:::user/", "arn:aws:iam::cairn:user/"};
    for (size_t i = 0; i < ARRAY_COUNT(prefixes); i++)
        if (s3_has_prefix(arn, prefixes[i]) && arn[strlen(prefixes[i])] != 0 && strpbrk(arn, "*?") == NULL)
            return arn + strlen(prefixes[i]);
    return strcmp(arn, "*") == 0 ? arn : NULL;
}

static enum status read_principals(const struct reading *r, const struct s3_json *source, struct statement *s)
{
    struct s3_values *values = &s->principals.values;
    const struct s3_json *node = find_clause(source, "NotPrincipal", &s->principals, r->err);
    if (node == NULL) return ST_INVALID;
    if (s->principals.negated && !s->denies)
        return error_set(r->err, ST_INVALID, "NotPrincipal can only be used to deny.");
    if (strcmp(node->text, "*") != 0)
        node = node->first != NULL && node->first->next == NULL ? s3_json_member(node, "AWS") : NULL;
    if (node == NULL)
        return error_set(r->err, ST_INVALID, "A principal is \"*\", or an object with the one member AWS.");
    enum status st = s3_values_of(node, r->arena, values, r->err);
    for (size_t i = 0; st == ST_OK && i < values->count; i++) {
        const char *user = user_of_principal(values->items[i]);
        if (user == NULL)
            return error_set(r->err, ST_INVALID, "The principal '%.80s' is neither * nor arn:aws:iam:::user/NAME.",
                             values->items[i]);
        values->items[i] = user;
    }
    return st;
}

static bool names_an_action(struct s3_matcher *m, const char *pattern)
{
    for (const struct s3_action_info *a = s3_actions; a < s3_actions + S3_ACTION_COUNT; a++) {
        if (a->name != NULL && s3_match(m, pattern, a->name, MATCH_WILDCARDS | MATCH_ANY_CASE)) return true;
        if (a->version_name != NULL && s3_match(m, pattern, a->version_name, MATCH_WILDCARDS | MATCH_ANY_CASE))
            return true;
    }
    return false;
}

/* A policy that is stored was checked when it was put, and is read for each request. */
static enum status read_actions(const struct reading *r, const struct s3_json *source, struct statement *s)
{
    struct s3_matcher m = {0};
    const struct s3_values *values = &s->actions.values;
    const struct s3_json *node = find_clause(source, "NotAction", &s->actions, r->err);
    enum status st = node != NULL ? s3_values_of(node, r->arena, &s->actions.values, r->err) : ST_INVALID;
    for (size_t i = 0; st == ST_OK && r->bucket != NULL && i < values->count; i++)
        if (!names_an_action(&m, values->items[i]))
            st = error_set(r->err, ST_INVALID, "Cairn does not support the action '%.80s'.", values->items[i]);
    buf_deinit(&m.pattern);
    return st;
}

static bool may_name_bucket(const struct reading *r, const char *resource)
{
    struct s3_matcher m = {0};
    const char *pattern = arena_string(r->arena, bytes_of(resource, strcspn(resource, "/")));
    bool matches = strchr(pattern, '$') != NULL || s3_match(&m, pattern, r->bucket, MATCH_WILDCARDS);
    buf_deinit(&m.pattern);
    return matches;
}

static enum status read_resources(const struct reading *r, const struct s3_json *source, struct statement *s)
{
    struct s3_values *values = &s->resources.values;
    const struct s3_json *node = find_clause(source, "NotResource", &s->resources, r->err);
    enum status st = node != NULL ? s3_values_of(node, r->arena, values, r->err) : ST_INVALID;
    for (size_t i = 0; st == ST_OK && i < values->count; i++) {
        const char *arn = values->items[i];
        if (strcmp(arn, "*") == 0) continue;
        if (!s3_has_prefix(arn, RESOURCE_PREFIX) ||
            (r->bucket != NULL && !may_name_bucket(r, arn + strlen(RESOURCE_PREFIX))))
            return error_set(r->err, ST_INVALID,
                             "The resource '%.100s' is not " RESOURCE_PREFIX "BUCKET or " RESOURCE_PREFIX
                             "BUCKET/KEY for this bucket.",
                             arn);
        values->items[i] = arn + strlen(RESOURCE_PREFIX);
        if (r->policy->has_variables) st = s3_check_variables(arn, r->err);
    }
    return st;
}

static enum status read_statement(const struct reading *r, const struct s3_json *source)
{
    const struct s3_json *effect = s3_json_member(source, "Effect"), *condition = s3_json_member(source, "Condition");
    if (effect == NULL || !s3_is_among(effect->text, "Allow Deny"))
        return error_set(r->err, ST_INVALID, "A statement is an object whose Effect is Allow or Deny.");
    struct statement *s = ARENA_NEW(r->arena, struct statement);
    *s = (struct statement){.denies = strcmp(effect->text, "Deny") == 0, .next = r->policy->statements};
    r->policy->statements = s;
    enum status st = check_members(
        source, "Sid Effect Principal NotPrincipal Action NotAction Resource NotResource Condition", r->err);
    if (st == ST_OK) st = read_principals(r, source, s);
    if (st == ST_OK) st = read_actions(r, source, s);
    if (st == ST_OK) st = read_resources(r, source, s);
    if (st == ST_OK && condition != NULL)
        st = s3_conditions_parse(condition, r->policy->has_variables, r->arena, &s->conditions, r->err);
    return st;
}

enum status s3_policy_parse(struct bytes document, const char *bucket, struct arena *arena, struct s3_policy **out,
                            struct error *err)
{
    struct reading r = {ARENA_NEW(arena, struct s3_policy), bucket, arena, err};
    struct s3_json *root = NULL;
    enum status st = s3_json_parse(document, arena, &root, err);
    if (st == ST_OK) st = check_members(root, "Version Id Statement", err);
    if (st != ST_OK) return st;
    const struct s3_json *version = s3_json_member(root, "Version"), *statement = s3_json_member(root, "Statement");
    if (version != NULL && !s3_is_among(version->text, "2012-10-17 2008-10-17"))
        return error_set(err, ST_INVALID, "The policy's Version must be 2012-10-17 or 2008-10-17.");
    r.policy->has_variables = version != NULL && strcmp(version->text, "2012-10-17") == 0;
    if (statement == NULL || statement->first == NULL)
        return error_set(err, ST_INVALID, "The policy has no Statement.");
    if (statement->kind == JSON_KIND_OBJECT) st = read_statement(&r, statement);
    else
        for (statement = statement->first; st == ST_OK && statement != NULL; statement = statement->next)
            st = read_statement(&r, statement);
    if (st == ST_OK) *out = r.policy;
    return st;
}

/* ---- judging ---- */

static bool covers_user(const struct clause *principals, const char *user)
{
    for (size_t i = 0; i < principals->values.count; i++) {
        const char *named = principals->values.items[i];
        if (strcmp(named, "*") == 0 || (user != NULL && strcmp(named, user) == 0)) return !principals->negated;
    }
    return principals->negated;
}

static bool covers(struct s3_matcher *m, const struct clause *clause, const char *text, unsigned flags)
{
    for (size_t i = 0; i < clause->values.count && !m->exhausted; i++)
        if (s3_match(m, clause->values.items[i], text, flags)) return !clause->negated;
    return clause->negated;
}

bool s3_policy_is_public(const struct s3_policy *policy)
{
    for (const struct statement *s = policy->statements; s != NULL; s = s->next)
        if (!s->denies && covers_user(&s->principals, NULL) && !s3_conditions_confine(s->conditions)) return true;
    return false;
}

bool s3_policy_uses_key(const struct s3_policy *policy, const char *key)
{
    for (const struct statement *s = policy->statements; s != NULL; s = s->next)
        if (s3_conditions_use_key(s->conditions, key)) return true;
    return false;
}

bool s3_policy_names_user(const struct s3_policy *policy, const char *user)
{
    for (const struct statement *s = policy->statements; s != NULL; s = s->next) {
        bool favours = s->denies == s->principals.negated;
        for (size_t i = 0; favours && i < s->principals.values.count; i++)
            if (strcmp(s->principals.values.items[i], user) == 0) return true;
        if (s3_conditions_name_user(s->conditions, user)) return true;
    }
    return false;
}

enum s3_verdict s3_policy_judge(const struct s3_policy *policy, const struct s3_facts *facts)
{
    struct s3_matcher m = {.facts = facts, .has_variables = policy->has_variables};
    struct buf resource = {0};
    enum s3_verdict verdict = S3_POLICY_SILENT;
    buf_printf(&resource, "%s%s%s", facts->bucket, facts->key[0] != 0 ? "/" : "", facts->key);
    buf_put_u8(&resource, 0);
    for (const struct statement *s = policy->statements; s != NULL && verdict != S3_POLICY_DENIES; s = s->next) {
        if (covers_user(&s->principals, facts->user) &&
            covers(&m, &s->actions, facts->action, MATCH_WILDCARDS | MATCH_ANY_CASE) &&
            covers(&m, &s->resources, (const char *)resource.p, MATCH_WILDCARDS) &&
            s3_conditions_hold(&m, s->conditions))
            verdict = s->denies ? S3_POLICY_DENIES : S3_POLICY_ALLOWS;
        if (m.exhausted) verdict = S3_POLICY_DENIES;
    }
    buf_deinit(&resource);
    buf_deinit(&m.pattern);
    return verdict;
}
