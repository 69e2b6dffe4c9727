/* storage_s3_rules.c - warns of a bucket's rules that do not do to backups what their owner expects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Lifecycle rules and Object Lock both count an object's age from when it was written. But a block is written once, and serves all later
 * backups in which its data is unchanged. So a rule removes blocks of the newest backup, however long its days are, and a lock
 * leaves them open. */
#include <stdio.h>

#include "backup/repository/segment.h"
#include "backup/storage/storage_s3_internal.h"
#include "base/pairs.h"
#include "wire/s3/s3_text.h"
#include "wire/s3/s3_xml.h"

enum { WARNINGS_MAX = 8 }; /* a bucket may have a thousand rules */

__attribute__((format(printf, 2, 3))) static void warn(struct buf *out, const char *format, ...)
{
    char text[560];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    backup_copy_text(text, text, sizeof text);
    buf_put(out, text, strlen(text) + 1);
}

/* NULL if the bucket has no such configuration, or it can't be read. Only a refusal is told: a service that fails otherwise most likely
 * lacks the feature. */
static struct s3_element *read_configuration(struct s3_storage *s3, const char *query, const char *root,
                                             const char *permission, struct buf *out_warnings)
{
    struct s3_call call = {"GET", .is_optional = true};
    struct s3_element *configuration = NULL;
    struct buf answer = {0};
    buf_printf(&call.path, "%s", s3->bucket_path);
    pairs_put(&call.params, query, "");
    if (s3_send(s3, &call, &answer, NULL) == ST_OK)
        (void)s3_xml_parse(buf_view(&answer), root, 0, &configuration, NULL);
    if (call.status == 403)
        warn(out_warnings, "the bucket's %s rules were not checked, because the keys lack the permission s3:%s", query,
             permission);
    buf_deinit(&answer);
    return configuration;
}

/* Both take NULL. */
static const struct s3_element *child_of(const struct s3_element *parent, const char *name)
{
    return parent != NULL ? s3_xml_child(parent, name) : NULL;
}

static const char *text_of(const struct s3_element *parent, const char *name)
{
    const struct s3_element *child = child_of(parent, name);
    return child != NULL ? child->text : "";
}

/* No object of a backup has tags. Some are small and some large, so a filter by size spares none for certain. */
static bool covers_backups(const struct s3_storage *s3, const struct s3_element *rule)
{
    static const char *const folders[] = {BLOCKS, MANIFESTS, SEGMENTS, CHANGES};
    const struct s3_element *filter = child_of(rule, "Filter");
    if (child_of(filter, "And") != NULL) filter = child_of(filter, "And");
    if (strcmp(text_of(rule, "Status"), "Enabled") != 0 || child_of(filter, "Tag") != NULL) return false;
    const char *prefix = text_of(child_of(filter, "Prefix") != NULL ? filter : rule, "Prefix");
    for (size_t i = 0; i < ARRAY_COUNT(folders); i++) {
        char path[sizeof s3->prefix + 16];
        snprintf(path, sizeof path, "%s%s/", s3->prefix, folders[i]);
        if (strncmp(path, prefix, MIN(strlen(path), strlen(prefix))) == 0) return true;
    }
    return false;
}

/* False if the action is harmless, as those on old versions, delete markers and unfinished uploads are. */
static bool warn_of_action(const struct s3_element *rule, const struct s3_element *action, struct buf *out)
{
    const char *days = text_of(action, "Days"), *date = text_of(action, "Date");
    bool expires = strcmp(action->name, "Expiration") == 0;
    bool freezes = strcmp(action->name, "Transition") == 0 &&
                   s3_is_among(text_of(action, "StorageClass"), "GLACIER DEEP_ARCHIVE");
    if (!(expires || freezes) || (days[0] == 0 && date[0] == 0)) return false;
    warn(
        out,
        "the bucket's lifecycle rule '%.80s' %s objects of this place %s %.30s%s. New backups share old blocks, so "
        "even the newest can't be restored then. Take the place out of that rule, and let --retain or --keep remove old backups",
        text_of(rule, "ID"), expires ? "expires" : "moves to cold storage", days[0] != 0 ? "after" : "from",
        days[0] != 0 ? days : date, days[0] != 0 ? " days" : " on");
    return true;
}

/* Returns whether a rule is harmful. */
static bool check_lifecycle(struct s3_storage *s3, struct buf *out)
{
    struct s3_element *root = read_configuration(s3, "lifecycle", "LifecycleConfiguration", "GetLifecycleConfiguration",
                                                 out);
    unsigned warnings = 0;
    for (const struct s3_element *rule = root != NULL ? root->first_child : NULL; rule != NULL; rule = rule->next) {
        if (strcmp(rule->name, "Rule") != 0 || !covers_backups(s3, rule)) continue;
        for (const struct s3_element *action = rule->first_child; action != NULL && warnings < WARNINGS_MAX;
             action = action->next)
            warnings += warn_of_action(rule, action, out);
    }
    s3_xml_free(root);
    return warnings != 0;
}

static void check_object_lock(struct s3_storage *s3, struct buf *out)
{
    struct s3_element *root = read_configuration(s3, "object-lock", "ObjectLockConfiguration",
                                                 "GetBucketObjectLockConfiguration", out);
    const struct s3_element *retention = child_of(child_of(root, "Rule"), "DefaultRetention");
    bool is_in_years = child_of(retention, "Years") != NULL;
    if (retention != NULL)
        warn(
            out,
            "warning: the bucket's Object Lock protects a block for %.20s %s from when it was written, and Cairn does not "
            "extend that. New backups share old blocks, so they are protected for less long, and in the end not at all. "
            "`cairn backup create --full` writes every block again: run it well within each such period",
            text_of(retention, is_in_years ? "Years" : "Days"), is_in_years ? "years" : "days");
    s3_xml_free(root);
}

void s3_check_rules(struct storage *s, struct buf *out_warnings)
{
    struct s3_storage *s3 = CONTAINER_OF(s, struct s3_storage, storage);
    check_lifecycle(s3, out_warnings);
    check_object_lock(s3, out_warnings);
}

enum status s3_check_expiry(struct storage *s, struct error *err)
{
    struct buf warnings = {0};
    bool is_harmful = check_lifecycle(CONTAINER_OF(s, struct s3_storage, storage), &warnings);
    enum status st = is_harmful ? error_set(err, ST_INVALID, "%s", (const char *)warnings.p) : ST_OK;
    buf_deinit(&warnings);
    return st;
}
