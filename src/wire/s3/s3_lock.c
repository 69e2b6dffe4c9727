/* s3_lock.c - S3's operations on object lock: a bucket's configuration, and the retention and legal hold of a version.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_internal.h"

enum { RETENTION_DAYS_MAX = 36500, RETENTION_YEARS_MAX = 100 };

static const char *const mode_names[] = {[RETENTION_GOVERNANCE] = "GOVERNANCE", [RETENTION_COMPLIANCE] = "COMPLIANCE"};
static const char *const hold_names[] = {[HOLD_OFF] = "OFF", [HOLD_ON] = "ON"};

static enum retention mode_named(const char *name)
{
    if (s3_is(name, mode_names[RETENTION_GOVERNANCE])) return RETENTION_GOVERNANCE;
    return s3_is(name, mode_names[RETENTION_COMPLIANCE]) ? RETENTION_COMPLIANCE : RETENTION_NONE;
}

static enum legal_hold hold_named(const char *name)
{
    return s3_is(name, "ON") ? HOLD_ON : s3_is(name, "OFF") ? HOLD_OFF : HOLD_NEVER_SET;
}

/* ---- the bucket ---- */

enum status s3_get_lock(struct s3_request *r)
{
    struct default_retention rule = lock_default_of(&r->target.bucket);
    struct buf xml = {0};
    if (!bucket_has_locks(&r->target.bucket))
        return s3_fail(r, 404, "ObjectLockConfigurationNotFoundError", "The bucket has no object lock.");
    s3_xml_begin(&xml, "ObjectLockConfiguration");
    s3_xml_text(&xml, "ObjectLockEnabled", "Enabled");
    if (rule.retention != RETENTION_NONE) {
        buf_printf(&xml, "<Rule><DefaultRetention><Mode>%s</Mode>", mode_names[rule.retention]);
        s3_xml_number(&xml, rule.days != 0 ? "Days" : "Years", rule.days + rule.years);
        buf_printf(&xml, "</DefaultRetention></Rule>");
    }
    return s3_answer_xml(r, &xml, "ObjectLockConfiguration");
}

static enum status read_default(struct s3_request *r, const struct s3_element *rule, struct default_retention *out)
{
    const struct s3_element *given = s3_xml_child(rule, "DefaultRetention");
    uint64_t period;
    if (given == NULL) return s3_fail(r, 400, "MalformedXML", "A Rule needs a DefaultRetention.");
    const char *days = s3_xml_child_text(given, "Days"), *years = s3_xml_child_text(given, "Years");
    out->retention = mode_named(s3_xml_child_text(given, "Mode"));
    if (out->retention == RETENTION_NONE || (days == NULL) == (years == NULL) ||
        s3_xml_check(given, "Mode Days Years", "", NULL) != ST_OK)
        return s3_fail(r, 400, "MalformedXML",
                       "DefaultRetention has the Mode GOVERNANCE or COMPLIANCE, and either Days or Years.");
    if (!s3_parse_count(s3_or(days, years), &period) || period == 0 ||
        period > (days != NULL ? RETENTION_DAYS_MAX : RETENTION_YEARS_MAX))
        return s3_fail(r, 400, "InvalidRetentionPeriod", "A default retention lasts from 1 day to 100 years.");
    *(days != NULL ? &out->days : &out->years) = (uint32_t)period;
    return ST_OK;
}

enum status s3_put_lock(struct s3_request *r)
{
    struct s3_element *root = NULL;
    struct default_retention rule = {0};
    char text[LOCK_TEXT_MAX];
    enum status st = s3_receive_setting(r, "ObjectLockConfiguration", "ObjectLockEnabled Rule", &root);
    if (st == ST_OK && !s3_is(s3_xml_child_text(root, "ObjectLockEnabled"), "Enabled"))
        st = s3_fail(r, 400, "MalformedXML", "ObjectLockEnabled must be Enabled: object lock can't be turned off.");
    if (st == ST_OK && s3_xml_child(root, "Rule") != NULL) st = read_default(r, s3_xml_child(root, "Rule"), &rule);
    s3_xml_free(root);
    lock_format_default(rule, text);
    return st == ST_OK ? s3_save_setting(r, BUCKET_LOCK, text) : st;
}

/* ---- a version ---- */

/* Both texts are NULL for no retention. `code` is the error for texts that can't be read. */
static enum status read_retention(struct s3_request *r, const char *mode, const char *until, const char *code,
                                  struct file_lock *out)
{
    if (mode == NULL && until == NULL) return ST_OK;
    out->retention = mode_named(mode);
    if (out->retention == RETENTION_NONE || !s3_parse_iso_time(s3_or(until, ""), &out->until_ms))
        return s3_fail(r, 400, code, "A retention has the mode GOVERNANCE or COMPLIANCE, and a date in ISO 8601.");
    return out->until_ms > blob_wall_ms(&r->client)
               ? ST_OK
               : s3_fail(r, 400, "InvalidArgument", "A retention must end in the future.");
}

enum status s3_take_lock(struct s3_request *r, struct file_lock *out)
{
    const char *hold = s3_header(r, "x-amz-object-lock-legal-hold");
    *out = (struct file_lock){.hold = hold_named(hold)};
    if (hold != NULL && out->hold == HOLD_NEVER_SET)
        return s3_fail(r, 400, "InvalidArgument", "A legal hold is ON or OFF.");
    return read_retention(r, s3_header(r, "x-amz-object-lock-mode"),
                          s3_header(r, "x-amz-object-lock-retain-until-date"), "InvalidArgument", out);
}

void s3_put_lock_headers(struct s3_request *r)
{
    const struct file_lock *lock = &r->target.object.version.lock;
    char until[32];
    if (lock->retention != RETENTION_NONE && s3_may(r, &r->target, (struct s3_ask){S3_GET_RETENTION})) {
        s3_format_exact_time(lock->until_ms, until);
        http_transfer_header(r->transfer, "x-amz-object-lock-mode", mode_names[lock->retention]);
        http_transfer_header(r->transfer, "x-amz-object-lock-retain-until-date", until);
    }
    if (lock->hold != HOLD_NEVER_SET && s3_may(r, &r->target, (struct s3_ask){S3_GET_HOLD}))
        http_transfer_header(r->transfer, "x-amz-object-lock-legal-hold", hold_names[lock->hold]);
}

bool s3_bypasses_governance(struct s3_request *r, const char *key)
{
    return s3_is_true(s3_header(r, "x-amz-bypass-governance-retention")) &&
           s3_may(r, &r->target, (struct s3_ask){S3_BYPASS_GOVERNANCE, key});
}

static enum status require_locks(struct s3_request *r)
{
    return lock_check_bucket(&r->client, &r->target.bucket, &(struct file_lock){.hold = HOLD_ON});
}

static enum status require_set(struct s3_request *r, bool is_set)
{
    enum status st = require_locks(r);
    return st != ST_OK || is_set ? st
                                 : s3_fail(r, 404, "NoSuchObjectLockConfiguration", "The version has no such lock.");
}

enum status s3_get_retention(struct s3_request *r)
{
    const struct file_lock *lock = &r->target.object.version.lock;
    struct buf xml = {0};
    char until[32];
    enum status st = require_set(r, lock->retention != RETENTION_NONE);
    if (st != ST_OK) return st;
    s3_format_exact_time(lock->until_ms, until);
    s3_xml_begin(&xml, "Retention");
    s3_xml_text(&xml, "Mode", mode_names[lock->retention]);
    s3_xml_text(&xml, "RetainUntilDate", until);
    return s3_answer_xml(r, &xml, "Retention");
}

enum status s3_get_hold(struct s3_request *r)
{
    enum legal_hold hold = r->target.object.version.lock.hold;
    struct buf xml = {0};
    enum status st = require_set(r, hold != HOLD_NEVER_SET);
    if (st != ST_OK) return st;
    s3_xml_begin(&xml, "LegalHold");
    s3_xml_text(&xml, "Status", hold_names[hold]);
    return s3_answer_xml(r, &xml, "LegalHold");
}

struct relocking {
    struct s3_request *request;
    struct file_lock wanted;
};

static enum status replace_retention(void *ctx, struct file *file)
{
    struct relocking *change = ctx;
    struct s3_request *r = change->request;
    if (!lock_may_change(&file->version.lock, &change->wanted, blob_wall_ms(&r->client),
                         s3_bypasses_governance(r, r->name.path)))
        return s3_fail(r, 403, "AccessDenied", "A retention can only be extended while it lasts.");
    file->version.lock.retention = change->wanted.retention;
    file->version.lock.until_ms = change->wanted.until_ms;
    return ST_OK;
}

enum status s3_put_retention(struct s3_request *r)
{
    struct s3_element *root = NULL;
    struct relocking change = {r};
    enum status st = require_locks(r);
    if (st == ST_OK) st = s3_receive_setting(r, "Retention", "Mode RetainUntilDate", &root);
    if (st == ST_OK)
        st = read_retention(r, s3_xml_child_text(root, "Mode"), s3_xml_child_text(root, "RetainUntilDate"),
                            "MalformedXML", &change.wanted);
    s3_xml_free(root);
    if (st == ST_OK) st = s3_edit_object(r, (struct file_editor){replace_retention, &change});
    return st == ST_OK ? s3_answer_empty(r, 200) : st;
}

static enum status replace_hold(void *ctx, struct file *file)
{
    struct relocking *change = ctx;
    bool lifts = file->version.lock.hold == HOLD_ON && change->wanted.hold == HOLD_OFF;
    file->version.lock.hold = change->wanted.hold;
    return lifts ? s3_permit(change->request, &change->request->target, (struct s3_ask){S3_LIFT_HOLD}) : ST_OK;
}

enum status s3_put_hold(struct s3_request *r)
{
    struct s3_element *root = NULL;
    struct relocking change = {r};
    enum status st = require_locks(r);
    if (st == ST_OK) st = s3_receive_setting(r, "LegalHold", "Status", &root);
    if (st == ST_OK) change.wanted.hold = hold_named(s3_xml_child_text(root, "Status"));
    s3_xml_free(root);
    if (st == ST_OK && change.wanted.hold == HOLD_NEVER_SET)
        st = s3_fail(r, 400, "MalformedXML", "A legal hold's Status is ON or OFF.");
    if (st == ST_OK) st = s3_edit_object(r, (struct file_editor){replace_hold, &change});
    return st == ST_OK ? s3_answer_empty(r, 200) : st;
}
