/* old_versions.c - see old_versions.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/storage/old_versions.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "backup/repository/segment.h"
#include "backup/storage/storage_s3_internal.h"
#include "base/pairs.h"
#include "wire/s3/s3_text.h"
#include "wire/s3/s3_xml.h"

enum { PAGES_MAX = 200 }; /* of 1,000 versions each */

static const char *text_of(const struct s3_element *parent, const char *name)
{
    const char *text = parent != NULL ? s3_xml_child_text(parent, name) : NULL;
    return text != NULL ? text : "";
}

static bool is(const char *text, const char *expected) { return strcmp(text, expected) == 0; }

/* NULL if the service does not give it. It takes the parameters over. */
static struct s3_element *ask_bucket(struct s3_storage *s3, struct buf params, const char *root)
{
    struct s3_call call = {"GET", .params = params, .is_optional = true};
    struct s3_element *parsed = NULL;
    struct buf answer = {0};
    buf_printf(&call.path, "%s", s3->bucket_path);
    if (s3_send(s3, &call, &answer, NULL) == ST_OK) (void)s3_xml_parse(buf_view(&answer), root, 0, &parsed, NULL);
    buf_deinit(&answer);
    return parsed;
}

static struct s3_element *read_setting(struct s3_storage *s3, const char *query, const char *root)
{
    struct buf params = {0};
    pairs_put(&params, query, "");
    return ask_bucket(s3, params, root);
}

static void add_up_versions(struct s3_storage *s3, struct old_versions *out)
{
    struct s3_element *page = NULL;
    out->is_partial = true;
    for (unsigned count = 0; out->is_partial && count < PAGES_MAX; count++) {
        struct buf params = {0};
        if (page != NULL) pairs_put(&params, "key-marker", text_of(page, "NextKeyMarker"));
        pairs_put(&params, "prefix", s3->prefix);
        if (*text_of(page, "NextVersionIdMarker") != 0)
            pairs_put(&params, "version-id-marker", text_of(page, "NextVersionIdMarker"));
        pairs_put(&params, "versions", "");
        s3_xml_free(page);
        page = ask_bucket(s3, params, "ListVersionsResult");
        if (page == NULL) return;
        for (const struct s3_element *version = page->first_child; version != NULL; version = version->next)
            if (is(version->name, "Version") && is(text_of(version, "IsLatest"), "false"))
                out->bytes += strtoull(text_of(version, "Size"), NULL, 10);
        out->is_partial = is(text_of(page, "IsTruncated"), "true");
    }
    s3_xml_free(page);
}

/* One that spares the newest versions of an object keeps each block for ever, since a block has only one. */
static bool removes_old_versions(const struct s3_storage *s3, const struct s3_element *rule)
{
    const struct s3_element *filter = s3_xml_child(rule, "Filter"),
                            *action = s3_xml_child(rule, "NoncurrentVersionExpiration");
    if (filter != NULL && s3_xml_child(filter, "And") != NULL) filter = s3_xml_child(filter, "And");
    for (const struct s3_element *condition = filter != NULL ? filter->first_child : NULL; condition != NULL;
         condition = condition->next)
        if (!is(condition->name, "Prefix")) return false;
    return action != NULL && *text_of(action, "NewerNoncurrentVersions") == 0 &&
           is(text_of(rule, "Status"), "Enabled") &&
           s3_has_prefix(s3->prefix, text_of(filter != NULL ? filter : rule, "Prefix"));
}

static void find_rule(struct s3_storage *s3, struct old_versions *out)
{
    struct s3_element *rules = read_setting(s3, "lifecycle", "LifecycleConfiguration");
    for (const struct s3_element *rule = rules != NULL ? rules->first_child : NULL; rule != NULL; rule = rule->next) {
        if (!is(rule->name, "Rule") || !removes_old_versions(s3, rule)) continue;
        uint64_t days = strtoull(text_of(s3_xml_child(rule, "NoncurrentVersionExpiration"), "NoncurrentDays"), NULL,
                                 10);
        if (out->has_rule && days >= out->days) continue;
        out->has_rule = true;
        out->days = days;
        backup_copy_text(text_of(rule, "ID"), out->rule, sizeof out->rule);
    }
    s3_xml_free(rules);
}

bool old_versions_measure(struct storage *s, struct old_versions *out)
{
    *out = (struct old_versions){0};
    if (s->ops->check_rules != s3_check_rules) return false;
    struct s3_storage *s3 = CONTAINER_OF(s, struct s3_storage, storage);
    struct s3_element *versioning = read_setting(s3, "versioning", "VersioningConfiguration");
    bool is_versioned = s3_is_among(text_of(versioning, "Status"), "Enabled Suspended");
    s3_xml_free(versioning);
    if (!is_versioned) return false;
    add_up_versions(s3, out);
    find_rule(s3, out);
    return true;
}

void old_versions_encode(const struct old_versions *versions, char *out, size_t size)
{
    snprintf(out, size, "%" PRIu64 " %d %d %" PRIu64 " %s", versions->bytes, versions->is_partial, versions->has_rule,
             versions->days, versions->rule);
}

bool old_versions_decode(const char *text, struct old_versions *out)
{
    uint64_t numbers[4];
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        char *end;
        numbers[i] = strtoull(text, &end, 10);
        if (end == text || *end != ' ') return false;
        text = end + 1;
    }
    *out = (struct old_versions){numbers[0], numbers[1] != 0, numbers[2] != 0, numbers[3]};
    backup_copy_text(text, out->rule, sizeof out->rule);
    return true;
}

const char *old_versions_describe(const struct old_versions *versions, char out[OLD_VERSIONS_TEXT_BYTES])
{
    int length = snprintf(out, OLD_VERSIONS_TEXT_BYTES,
                          "the bucket has versioning, and keeps %s%" PRIu64
                          " bytes of removed backups as old versions. ",
                          versions->is_partial ? "at least " : "", versions->bytes);
    size_t room = OLD_VERSIONS_TEXT_BYTES - (size_t)length;
    if (versions->has_rule)
        snprintf(out + length, room, "Its lifecycle rule '%s' deletes them after %" PRIu64 " day%s", versions->rule,
                 versions->days, versions->days == 1 ? "" : "s");
    else
        snprintf(
            out + length, room,
            "Cairn deletes no version: give the place's prefix a lifecycle rule with NoncurrentVersionExpiration and ExpiredObjectDeleteMarker");
    return out;
}
