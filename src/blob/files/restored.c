/* restored.c - the settings of a bucket that a restore must not bring back as they were.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/files/restored.h"

#include "blob/files/homes.h"
#include "blob/files/lifecycle.h"
#include "blob/files/policy_rename.h"

enum { LAYOUT_BYTES = 2 }; /* before the manifest */

/* Appends the attribute of the bucket's rules, if it has any, with all disabled. True if one was enabled. */
static bool put_disabled_rules(const struct bucket *bucket, struct buf *attributes)
{
    struct buf stored = {0}, disabled = {0};
    struct bytes rules = lifecycle_rules_of(bucket, &stored);
    bool changed = false;
    for (struct lifecycle_rule rule; lifecycle_next(&rules, &rule);) {
        changed = changed || (rule.flags & RULE_ENABLED) != 0;
        rule.flags &= ~(uint64_t)RULE_ENABLED;
        lifecycle_put(&disabled, &rule);
    }
    if (disabled.n != 0) pairs_put(attributes, BUCKET_LIFECYCLE, lifecycle_text(buf_view(&disabled), &stored));
    buf_deinit(&stored);
    buf_deinit(&disabled);
    return changed;
}

const char *bucket_row_for_restore(struct buf *value, const char *old_name, const char *name)
{
    bool is_renamed = strcmp(old_name, name) != 0;
    struct bucket bucket = {0};
    struct buf attributes = {0}, policy = {0};
    if (value->n < LAYOUT_BYTES ||
        !manifest_decode(bytes_of(value->p + LAYOUT_BYTES, value->n - LAYOUT_BYTES), &bucket.root))
        return NULL;
    struct bytes old = bucket.root.attributes;
    for (struct pair a; pairs_next(&old, &a);) {
        if (is_renamed && strcmp(a.name, BUCKET_POLICY) == 0) {
            bucket_policy_rename(a.value, old_name, name, &policy);
            a.value = (const char *)policy.p;
        }
        if (strcmp(a.name, BUCKET_LIFECYCLE) != 0 && strcmp(a.name, BUCKET_CONVERTED) != 0 &&
            !(is_renamed && (strcmp(a.name, BUCKET_BRANCH) == 0 || strcmp(a.name, BUCKET_EVENTS) == 0)))
            pairs_put(&attributes, a.name, a.value);
    }
    bool disables = put_disabled_rules(&bucket, &attributes);
    bucket.root.attributes = buf_view(&attributes);
    bucket.root.extents = (struct bytes){0};
    value->n = LAYOUT_BYTES;
    manifest_encode(&bucket.root, value);
    buf_deinit(&attributes);
    buf_deinit(&policy);
    return disables ? "with its lifecycle rules disabled" : NULL;
}
