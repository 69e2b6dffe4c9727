/* policy.c - what a schedule must do next, which backups it keeps, and what is wrong with a cluster's backups.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/schedule/policy.h"

#include "backup/repository/manifest.h"
#include "backup/storage/storage.h"
#include "base/mutation.h"

enum {
    OVERDUE_GRACE_MS = 90 *
                       1000, /* at least: a backup may have to wait a minute for the hold of a node that has died */
    FAILING_GRACE_MS = 30 * 1000, /* a failure that the next attempts overcome raises no alert */
    DAMAGE_SHOWN_MS = 20 * 1000,  /* damage that is repaired at once still raises its alert */
};

static uint64_t age_of(uint64_t time_ms, uint64_t now_ms) { return now_ms - MIN(time_ms, now_ms); }

/* ---- the schedule itself ---- */

static bool is_printable(const char *text)
{
    for (; *text != 0; text++)
        if ((uint8_t)*text < ' ' || *text == 127) return false;
    return true;
}

static enum status check_texts(const struct backup_schedule *schedule, struct error *err)
{
    const char *location = schedule->texts[SCHEDULE_LOCATION], *endpoint = schedule->texts[SCHEDULE_ENDPOINT],
               *key_file = schedule->texts[SCHEDULE_KEY_FILE];
    bool is_s3 = strncmp(location, STORAGE_S3_SCHEME, strlen(STORAGE_S3_SCHEME)) == 0;
    for (size_t i = 0; i < SCHEDULE_TEXTS; i++)
        if (!is_printable(schedule->texts[i]))
            return error_set(err, ST_INVALID, "a place or a key file must not have control characters in its name");
    if (!is_s3 && location[0] != '/')
        return error_set(err, ST_INVALID, "'%.100s' is neither an absolute path nor s3://BUCKET/PREFIX", location);
    if (is_s3 && endpoint[0] == 0)
        return error_set(err, ST_INVALID, "name the S3 service with --s3-endpoint https://HOST, or $AWS_ENDPOINT_URL");
    if (!is_s3 && endpoint[0] != 0) return error_set(err, ST_INVALID, "--s3-endpoint is for a place in S3");
    if (strchr(endpoint, '@') != NULL)
        return error_set(err, ST_INVALID, "a schedule stores no secret, so its endpoint must not have a login");
    if (key_file[0] != 0 && key_file[0] != '/')
        return error_set(err, ST_INVALID, "the key file must be an absolute path, which each node reads");
    return ST_OK;
}

enum status schedule_check(const struct backup_schedule *schedule, struct error *err)
{
    if (MIN(schedule->every_ms, schedule->verify_every_ms) < SCHEDULE_EVERY_MS_MIN ||
        MAX(schedule->every_ms, schedule->verify_every_ms) > SCHEDULE_EVERY_MS_MAX)
        return error_set(err, ST_INVALID, "the time between backups or verifications must be from 1s to 365d");
    if (schedule->retain_ms > SCHEDULE_RETAIN_MS_MAX)
        return error_set(err, ST_INVALID, "backups can be retained for at most 100 years");
    if (schedule->parallel == 0 || schedule->parallel > SCHEDULE_PARALLEL_MAX || schedule->archives > 1)
        return error_set(err, ST_INVALID, "the schedule is malformed");
    return check_texts(schedule, err);
}

/* every_ms, verify_every_ms, retain_ms, archives, bytes_per_s and parallel as varints; then the texts, each lp */
void schedule_encode(const struct backup_schedule *schedule, struct buf *out)
{
    const uint64_t numbers[] = {schedule->every_ms, schedule->verify_every_ms, schedule->retain_ms,
                                schedule->archives, schedule->bytes_per_s,     schedule->parallel};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(out, numbers[i]);
    for (size_t i = 0; i < SCHEDULE_TEXTS; i++) buf_put_lp(out, bytes_str(schedule->texts[i]));
}

enum status schedule_decode(struct bytes encoded, struct backup_schedule *out, struct error *err)
{
    struct reader in = reader_of(encoded);
    *out = (struct backup_schedule){0};
    uint64_t *const numbers[] = {&out->every_ms, &out->verify_every_ms, &out->retain_ms,
                                 &out->archives, &out->bytes_per_s,     &out->parallel};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) *numbers[i] = reader_varint(&in);
    for (size_t i = 0; i < SCHEDULE_TEXTS; i++) {
        struct bytes text = reader_lp(&in);
        if (text.n == 0) continue;
        if (text.n > BACKUP_TEXT_MAX || memchr(text.p, 0, text.n) != NULL) in.failed = true;
        else memcpy(out->texts[i], text.p, text.n);
    }
    return reader_done(&in) ? schedule_check(out, err) : error_set(err, ST_INVALID, "the schedule is malformed");
}

/* ---- the next step ---- */

/* A time that lies far ahead was recorded by a wrong clock, and must not hold the schedule up. */
static bool has_passed(uint64_t interval_ms, uint64_t since_ms, uint64_t now_ms)
{
    return age_of(since_ms, now_ms) >= interval_ms || age_of(now_ms, since_ms) > MAX(interval_ms, OVERDUE_GRACE_MS);
}

/* Damage causes one extra backup, however long it lasts. While it lasts, each new backup is verified.
 * A verification that is due goes first, so that backups which take longer than their interval can't starve it. But it does so only
 * once for each backup, so neither can it starve them. */
enum schedule_step schedule_next_step(const struct backup_record *record, uint64_t now_ms)
{
    const struct backup_schedule *schedule = &record->schedule;
    const struct backup_damage *damage = &record->damage;
    const struct backup_verified *verified = &record->verified;
    uint64_t newest_ms = record->window.newest_ms;
    if (schedule->id == 0 || schedule->is_torn) return STEP_NONE;

    bool is_damaged = damage->place == record->place && damage->found_ms != 0 && !damage->is_repaired;
    bool is_unchecked = newest_ms > verified->checked_backup_ms;
    bool needs_repair = is_damaged && newest_ms <= damage->newest_backup_ms;
    bool chain_lacks_backup = schedule->archives && record->chain.place == record->place &&
                              newest_ms < record->chain.began_ms;
    bool needs_backup_now = newest_ms == 0 || needs_repair || chain_lacks_backup;
    bool is_verification_due = has_passed(schedule->verify_every_ms, verified->checked_ms, now_ms) ||
                               (is_damaged && is_unchecked);
    /* One that keeps failing must not keep backups from being made. */
    bool verification_goes_first = is_unchecked && record->failures[ACTIVITY_VERIFICATION].last_ms < newest_ms;

    if (!needs_backup_now && is_verification_due && verification_goes_first) return STEP_VERIFY;
    if (needs_backup_now || has_passed(schedule->every_ms, newest_ms, now_ms))
        return is_damaged && !damage->is_in_archive ? STEP_FULL_BACKUP : STEP_BACKUP;
    return is_verification_due ? STEP_VERIFY : STEP_NONE;
}

/* ---- retention ---- */

void schedule_choose_kept(const struct buf *names, uint64_t now_ms, uint64_t retain_ms, uint64_t verified_ms,
                          struct buf *out_kept)
{
    char limit[BACKUP_NAME_BYTES], verified[BACKUP_NAME_BYTES];
    const char *const first = (const char *)names->p;
    bool has_verified = false;
    backup_name(hlc_from_ms(age_of(retain_ms, now_ms)), limit);
    backup_name(hlc_from_ms(verified_ms), verified);
    for (size_t at = 0; at < names->n; at += BACKUP_NAME_BYTES)
        has_verified = has_verified || (verified_ms != 0 && strcmp(first + at, verified) == 0);
    for (size_t at = 0; at < names->n; at += BACKUP_NAME_BYTES) {
        size_t next = at + BACKUP_NAME_BYTES;
        bool is_retained = next == names->n || strcmp(first + next, limit) > 0;
        bool is_verified = strcmp(first + at, verified) == 0 && !MUTATION("retention_removes_verified");
        if (!has_verified || is_retained || is_verified) buf_put(out_kept, first + at, BACKUP_NAME_BYTES);
    }
}

/* ---- health ---- */

bool backup_activity_is_failing(const struct backup_record *record, enum backup_activity activity)
{
    if (record->failures[activity].since_ms == 0) return false;
    if (activity != ACTIVITY_ARCHIVE) return record->schedule.id != 0;
    /* An archiver that has only waited for the store goes on without a report. */
    return (record->has_hold || record->schedule.archives) &&
           record->chain.until_ms <= record->failures[activity].last_ms;
}

struct backup_health backup_health_of(const struct backup_record *record, uint64_t now_ms)
{
    const struct backup_schedule *schedule = &record->schedule;
    const struct backup_damage *damage = &record->damage;
    struct backup_health health = {.newest_ms = record->last_ms, .max_age_ms = record->max_age_ms};
    health.is_overdue = record->max_age_ms != 0 && age_of(record->last_ms, now_ms) > record->max_age_ms;
    if (schedule->id != 0) {
        uint64_t limit_ms = schedule->every_ms + MAX(schedule->every_ms, OVERDUE_GRACE_MS);
        health.newest_ms = record->window.newest_ms;
        health.max_age_ms = record->max_age_ms != 0 ? MIN(record->max_age_ms, limit_ms) : limit_ms;
        health.is_overdue |= age_of(health.newest_ms != 0 ? health.newest_ms : schedule->set_ms, now_ms) > limit_ms;
    }
    /* A damaged backup is no good one. It has an alert of its own, so it does not make the next one overdue. */
    if (health.newest_ms != 0 && health.newest_ms == record->older.damaged_ms)
        health.newest_ms = record->claim.newest_ms;

    health.is_failing = schedule->is_torn;
    for (enum backup_activity activity = 0; activity < BACKUP_ACTIVITIES; activity++)
        if (activity != ACTIVITY_ARCHIVE && backup_activity_is_failing(record, activity))
            health.is_failing |= age_of(record->failures[activity].since_ms, now_ms) >= FAILING_GRACE_MS;

    health.wants_archive = record->has_hold || schedule->archives;
    uint64_t archived_ms = record->has_hold && record->hold_ms != 0 ? record->hold_ms : schedule->set_ms;
    if (health.wants_archive && archived_ms != 0) health.archive_lag_ms = age_of(archived_ms, now_ms);
    health.is_archive_lagging = record->is_hold_lost || health.archive_lag_ms > ARCHIVE_LAG_MS_MAX;

    health.is_damaged = damage->found_ms != 0 &&
                        (!damage->is_repaired || age_of(damage->found_ms, now_ms) < DAMAGE_SHOWN_MS);
    return health;
}
