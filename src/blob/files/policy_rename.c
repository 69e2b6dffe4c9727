/* policy_rename.c - see policy_rename.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A resource is a pattern for "BUCKET" or "BUCKET/KEY", whose part before the first slash matches the bucket. Each way in which the
 * pattern's beginning can match the old name leaves a rest, and the new name with these rests covers the same keys. */
#include "blob/files/policy_rename.h"

#include <jansson.h>

#include "base/mem.h"

#define RESOURCE_PREFIX "arn:aws:s3:::"
#define DENIES_ALL      "{\"Statement\":[{\"Effect\":\"Deny\",\"Principal\":\"*\",\"Action\":\"s3:*\",\"Resource\":\"*\"}]}"

struct renaming {
    const char *from, *to;
    bool restricts; /* the more the clause covers, the less the policy allows */
};

static void add_resource(json_t *out, const char *bucket, const char *rest)
{
    json_array_append_new(out, json_sprintf(RESOURCE_PREFIX "%s%s", bucket, rest));
}

/* Sets reached[i], for i up to `length`, if the pattern can be at that position once it has matched the name. */
static void match_name(const char *pattern, size_t length, const char *name, bool *reached)
{
    for (reached[0] = true;; name++) {
        for (size_t i = 0; i < length; i++) reached[i + 1] |= reached[i] && pattern[i] == '*';
        if (*name == 0) return;
        for (size_t i = length + 1; i-- != 0;) {
            bool steps = i != 0 && reached[i - 1] && (pattern[i - 1] == '?' || pattern[i - 1] == *name);
            reached[i] = steps || (reached[i] && pattern[i] == '*');
        }
    }
}

static void rename_resource(const struct renaming *r, json_t *resource, json_t *out)
{
    const char *text = json_is_string(resource) ? json_string_value(resource) : "";
    bool names_bucket = strncmp(text, RESOURCE_PREFIX, strlen(RESOURCE_PREFIX)) == 0;
    const char *pattern = names_bucket ? text + strlen(RESOURCE_PREFIX) : "";
    size_t length = strcspn(pattern, "/"), count = json_array_size(out);
    bool *reached = mem_zalloc(length + 1);
    match_name(pattern, length, r->from, reached);
    for (size_t i = 0; names_bucket && i <= length; i++) {
        if (!reached[i] || (i != length && pattern[i] != '*' && pattern[i] != '?')) continue;
        add_resource(out, r->to, pattern + i);
        if (pattern[i] == '*' && i + 1 == length) break; /* it may match nothing, and so covers the last rest */
    }
    mem_free(reached);
    if (json_array_size(out) != count) return;
    /* A variable names the bucket, and may stand for the old name. */
    if (names_bucket && r->restricts && memchr(pattern, '$', length) != NULL)
        add_resource(out, r->to, pattern + length);
    else json_array_append(out, resource);
}

static void rename_statement(struct renaming r, json_t *statement)
{
    const char *element = json_object_get(statement, "Resource") != NULL ? "Resource" : "NotResource";
    const char *effect = json_string_value(json_object_get(statement, "Effect"));
    json_t *old = json_object_get(statement, element);
    if (old == NULL || effect == NULL) return;
    json_t *renamed = json_array();
    r.restricts = (strcmp(effect, "Deny") == 0) == (strcmp(element, "Resource") == 0);
    if (!json_is_array(old)) rename_resource(&r, old, renamed);
    for (size_t i = 0; i < json_array_size(old); i++) rename_resource(&r, json_array_get(old, i), renamed);
    bool stays_single = !json_is_array(old) && json_array_size(renamed) == 1;
    json_object_set(statement, element, stays_single ? json_array_get(renamed, 0) : renamed);
    json_decref(renamed);
}

static int put_text(const char *text, size_t size, void *out)
{
    buf_put(out, text, size);
    return 0;
}

void bucket_policy_rename(const char *policy, const char *from, const char *to, struct buf *out)
{
    struct renaming r = {from, to};
    json_t *root = json_loads(policy, 0, NULL), *statements = json_object_get(root, "Statement");
    if (json_is_object(statements)) rename_statement(r, statements);
    for (size_t i = 0; i < json_array_size(statements); i++) rename_statement(r, json_array_get(statements, i));
    if (root != NULL) json_dump_callback(root, put_text, out, JSON_COMPACT);
    else buf_put_bytes(out, BYTES_LIT(DENIES_ALL));
    buf_put_u8(out, 0);
    json_decref(root);
}
