/* node_backups.c - what a node says of backups: to which moments the cluster could be restored, and what is wrong.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/admin/node_backups.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "backup/archive/unprotected.h"
#include "backup/backup.h"
#include "backup/schedule/runner.h"
#include "backup/storage/old_versions.h"
#include "backup/unrestored.h"
#include "data/bulk/transfer.h"
#include "model/catalog/catalog_restore.h"

struct backup_view {
    struct backup_record record;
    struct backup_health health;
    uint64_t now_ms;
};

static void look(const struct shard *s, struct backup_view *out)
{
    catalog_backup_record(s->catalog, &out->record);
    out->now_ms = env_wall_ms(s->node->env);
    out->health = backup_health_of(&out->record, out->now_ms);
}

struct backup_health node_backup_health(const struct shard *s)
{
    struct backup_view view;
    look(s, &view);
    /* A schedule makes the backup that a new table lacks, or raises an alert of its own. */
    view.health.is_archive_lagging |= protection_is_found(s->catalog, &view.record, UNPROTECTED_SALTED) ||
                                      (view.record.schedule.id == 0 &&
                                       protection_is_found(s->catalog, &view.record, UNPROTECTED_IN_NO_BACKUP));
    return view.health;
}

static uint64_t restorable_until_ms(const struct backup_window *window)
{
    return MAX(window->newest_ms, window->spans[0].last_second * 1000);
}

/* ---- status ---- */

static void put_schedule(struct json *j, const struct shard *s, const struct backup_schedule *schedule)
{
    static const char *const names[SCHEDULE_TEXTS] = {"place", "s3_endpoint", "s3_region", "key_file"};
    json_begin_object(j, "schedule");
    for (size_t i = 0; i < SCHEDULE_TEXTS; i++)
        json_put_text(j, names[i], schedule->texts[i][0] != 0 ? schedule->texts[i] : NULL);
    json_put_u64(j, "every_ms", schedule->every_ms);
    json_put_u64(j, "retain_ms", schedule->retain_ms);
    json_put_u64(j, "verify_every_ms", schedule->verify_every_ms);
    json_put_bool(j, "archives", schedule->archives != 0);
    json_put_u64(j, "rate", schedule->bytes_per_s);
    json_put_u64(j, "parallel", schedule->parallel);
    json_put_u64(j, "set_ms", schedule->set_ms);
    json_put_u64(j, "node", schedule_runner_node(s->catalog));
    json_end_object(j);
}

static void put_unarchived_tables(struct json *j, const struct catalog *catalog, const struct backup_record *record)
{
    const struct catalog_table *end = catalog->tables + catalog->table_count;
    json_begin_array(j, "unarchived_tables");
    for (const struct catalog_table *t = catalog->tables; t < end; t++)
        if (protection_of(catalog, record, t) != PROTECTED_BY_ARCHIVE) json_put_text(j, NULL, t->is.name);
    json_end_array(j);
    json_begin_array(j, "tables_in_no_backup"); /* among those */
    for (const struct catalog_table *t = catalog->tables; t < end; t++)
        if (protection_of(catalog, record, t) == UNPROTECTED_IN_NO_BACKUP) json_put_text(j, NULL, t->is.name);
    json_end_array(j);
}

static void put_old_versions(struct json *j, const struct catalog *catalog, const struct backup_record *record)
{
    struct old_versions versions;
    char *rest, text[OLD_VERSIONS_TEXT_BYTES];
    uint64_t place = strtoull(catalog_setting(catalog, OLD_VERSIONS_SETTING), &rest, 10);
    if (place != record->place || !old_versions_decode(rest, &versions)) return;
    json_begin_object(j, "old_versions");
    json_put_u64(j, "bytes", versions.bytes);
    json_put_bool(j, "partial", versions.is_partial);
    json_put_text(j, "lifecycle_rule", versions.has_rule ? versions.rule : NULL);
    json_put_text(j, "text", old_versions_describe(&versions, text));
    json_end_object(j);
}

static void put_restorable(struct json *j, const struct shard *s, const struct backup_record *record)
{
    const struct backup_window *window = &record->claim;
    json_begin_object(j, "restorable");
    json_put_text(j, "place",
                  record->schedule.id != 0 ? record->schedule.texts[SCHEDULE_LOCATION]
                                           : catalog_setting(s->catalog, BACKUP_PLACE_SETTING));
    json_put_u64(j, "backups", window->backups);
    json_put_u64(j, "oldest_backup_ms", window->oldest_ms);
    json_put_u64(j, "newest_backup_ms", window->newest_ms);
    json_put_u64(j, "verified_backup_ms", record->verified.whole_backup_ms);
    json_put_u64(j, "checked_ms", record->verified.checked_ms);
    json_put_u64(j, "until_ms", restorable_until_ms(window));
    json_begin_array(j, "spans");
    for (size_t i = BACKUP_SPANS_MAX; i-- != 0;) {
        if (window->spans[i].first_second == 0) continue;
        json_begin_object(j, NULL);
        json_put_u64(j, "from_ms", window->spans[i].first_second * 1000);
        json_put_u64(j, "until_ms", window->spans[i].last_second * 1000);
        json_end_object(j);
    }
    json_end_array(j);
    if (window->spans[0].first_second != 0) put_unarchived_tables(j, s->catalog, record);
    put_old_versions(j, s->catalog, record);
    json_end_object(j);
}

__attribute__((format(printf, 2, 3))) static void put_problem(struct json *j, const char *format, ...)
{
    char text[400];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    json_put_text(j, NULL, text);
}

static void put_archive_problem(struct json *j, const struct backup_view *view)
{
    const struct backup_record *record = &view->record;
    const char *cause = record->schedule.archives ? "no node makes progress with it"
                                                  : "the archiver has stopped, or is too slow";
    if (backup_activity_is_failing(record, ACTIVITY_ARCHIVE)) cause = record->failures[ACTIVITY_ARCHIVE].cause;
    if (record->is_hold_lost)
        put_problem(j, "the archive is broken, because changes that it lacks were discarded: %s", cause);
    else put_problem(j, "the archive is %" PRIu64 " s behind: %s", view->health.archive_lag_ms / 1000, cause);
}

static void put_unprotected_tables(struct json *j, const struct catalog *catalog, const struct backup_record *record)
{
    for (const struct catalog_table *t = catalog->tables; t < catalog->tables + catalog->table_count; t++) {
        enum protection protection = protection_of(catalog, record, t);
        if (protection == UNPROTECTED_SALTED)
            put_problem(j, "table '%s' is no longer archived, because one of its keys is salted: unsalt it",
                        t->is.name);
        if (protection == UNPROTECTED_IN_NO_BACKUP)
            put_problem(j, "table '%s' is not archived, and no backup has it yet: make one", t->is.name);
    }
}

/* There is one for each alert of backups that has its condition, and for a restore or a backup that is still to end. */
static void put_problems(struct json *j, const struct catalog *catalog, const struct backup_view *view)
{
    const struct backup_record *record = &view->record;
    char time[BACKUP_NAME_BYTES];
    json_begin_array(j, "problems");
    if (view->health.is_damaged)
        put_problem(j, "a verification has found damage%s: %s", record->damage.is_repaired ? ", since repaired" : "",
                    record->damage.cause);
    if (view->health.is_archive_lagging) put_archive_problem(j, view);
    if (record->schedule.is_torn) put_problem(j, "two commands have set the schedule of backups at once: set it again");
    for (enum backup_activity activity = 0; view->health.is_failing && activity < ACTIVITY_ARCHIVE; activity++)
        if (backup_activity_is_failing(record, activity))
            put_problem(j, "the scheduled %s has failed since %s: %s", backup_activity_names[activity],
                        backup_time_text(record->failures[activity].since_ms / 1000, time),
                        record->failures[activity].cause);
    struct restore_mark restore = catalog_restore_mark(catalog);
    struct error unfinished;
    if (restore.closed != CLOSED_NOTHING || restore.pauses_jobs) {
        (void)restore_mark_refuse(&restore, &unfinished);
        put_problem(j, "%s", unfinished.text);
    }
    if (view->health.wants_archive) put_unprotected_tables(j, catalog, record);
    if (view->health.is_overdue && view->health.newest_ms == 0) put_problem(j, "a backup is overdue: there is none");
    else if (view->health.is_overdue)
        put_problem(j, "a backup is overdue: the last good one is of %s",
                    backup_time_text(view->health.newest_ms / 1000, time));
    json_end_array(j);
}

static void put_unrestored(struct json *j, const struct catalog *catalog)
{
    char text[UNRESTORED_TEXT_BYTES];
    size_t at = 0;
    const char *item = unrestored_next_reminder(catalog, &at);
    if (item == NULL) return;
    json_begin_array(j, "unrestored");
    for (; item != NULL; item = unrestored_next_reminder(catalog, &at))
        json_put_text(j, NULL, unrestored_describe(bytes_str(item), text));
    json_end_array(j);
}

void node_put_backups(struct json *j, const struct shard *s)
{
    struct backup_view view;
    const struct backup_record *record = &view.record;
    look(s, &view);
    json_put_u64(j, "now_ms", view.now_ms);
    json_put_u64(j, "last_ms", view.health.newest_ms);
    json_put_u64(j, "max_age_ms", view.health.max_age_ms);
    json_put_bool(j, "overdue", view.health.is_overdue);
    json_put_bool(j, "running", data_history_held(s->catalog));
    if (record->schedule.id != 0) put_schedule(j, s, &record->schedule);
    if (record->window.backups != 0) put_restorable(j, s, record);
    if (record->has_hold) {
        json_begin_object(j, "archive");
        json_put_bool(j, "lost", record->is_hold_lost);
        json_put_u64(j, "until_ms", record->hold_ms);
        json_end_object(j);
    }
    put_problems(j, s->catalog, &view);
    put_unrestored(j, s->catalog);
}

/* ---- metrics ---- */

static void put_head(struct buf *out, const char *name, const char *help)
{
    buf_printf(out, "# HELP %s %s\n# TYPE %s gauge\n", name, help, name);
}

/* A time that does not exist has no sample, since 0 would read as "just now" or as 1970. */
static void put_seconds(struct buf *out, const char *name, const char *help, bool exists, uint64_t ms)
{
    put_head(out, name, help);
    if (exists) buf_printf(out, "%s %" PRIu64 ".%03u\n", name, ms / 1000, (unsigned)(ms % 1000));
}

void node_put_backup_metrics(const struct shard *s, struct buf *out)
{
    struct backup_view view;
    look(s, &view);
    const struct backup_window *window = &view.record.claim;
    uint64_t newest_ms = view.health.newest_ms, whole_ms = view.record.verified.whole_backup_ms;
    put_seconds(out, "cairn_backup_age_seconds", "since the moment of the last good backup", newest_ms != 0,
                view.now_ms - MIN(newest_ms, view.now_ms));
    put_seconds(out, "cairn_backup_verified_age_seconds", "since the moment of the newest backup that was found whole",
                whole_ms != 0, view.now_ms - MIN(whole_ms, view.now_ms));
    put_seconds(out, "cairn_archive_lag_seconds", "how far the archive is behind", view.health.wants_archive,
                view.health.archive_lag_ms);
    put_seconds(out, "cairn_restorable_from_timestamp_seconds", "the earliest moment that can be restored",
                window->backups != 0, window->oldest_ms);
    put_seconds(out, "cairn_restorable_until_timestamp_seconds", "the latest moment that can be restored",
                window->backups != 0, restorable_until_ms(window));
    put_head(out, "cairn_backup_damaged", "1 from a verification that finds damage until one that finds none");
    buf_printf(out, "cairn_backup_damaged %d\n", view.health.is_damaged);
    put_head(out, "cairn_backup_failing", "1 if the last attempt at this activity has failed");
    for (enum backup_activity activity = 0; activity < BACKUP_ACTIVITIES; activity++)
        buf_printf(out, "cairn_backup_failing{activity=\"%s\"} %d\n", backup_activity_names[activity],
                   backup_activity_is_failing(&view.record, activity));
}
