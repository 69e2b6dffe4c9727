/* server_record.c - keeps the catalog's record of backups, from what commands and the schedule report.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The record is about one place: the schedule's, or else the one that is being archived to, or else that of the last backup. Only
 * damage is recorded of any place. Each part of the record is a setting of its own, so reports of different kinds can't undo each other. */
#include <inttypes.h>
#include <stdio.h>

#include "backup/archive/unprotected.h"
#include "backup/server/server_internal.h"
#include "backup/storage/old_versions.h"
#include "base/diag.h"
#include "data/bulk/transfer.h"
#include "data/clock.h"

enum status served_read_record(struct served *r, struct backup_record *out)
{
    enum status st = data_catch_up_settings(r->session, r->err);
    catalog_backup_record(gate_catalog(r->gate), out);
    return st;
}

enum status served_write(struct served *r, struct backup_setting setting)
{
    return data_set_setting(r->session, setting.name, setting.value, r->err);
}

static uint64_t now_ms(const struct served *r) { return data_wall_ms(data_of(r->session)); }

/* Returns its id. */
static uint64_t take_place(struct reader *in, const char **out_location)
{
    *out_location = protocol_take_text(in);
    const char *endpoint = protocol_take_text(in);
    in->failed = in->failed || *out_location == NULL;
    return backup_place_id(*out_location, endpoint);
}

/* ---- the window ---- */

enum status served_write_window(struct served *r, const struct backup_window *window, const char *location)
{
    struct backup_setting place = {BACKUP_PLACE_SETTING};
    backup_copy_text(location, place.value, sizeof place.value);
    bool is_known = strcmp(data_setting(data_of(r->session), place.name), place.value) == 0;
    enum status st = is_known ? ST_OK : served_write(r, place);
    return st == ST_OK ? served_write(r, backup_window_setting(window)) : st;
}

static bool replaces_window(const struct backup_record *record, const struct backup_window *window)
{
    const struct backup_window *known = &record->window;
    if (window->place != record->place)
        return record->schedule.id == 0 && !(record->is_chain_growing && record->chain.place == record->place);
    /* A report may have been slow, or its list may be from before old backups were removed. */
    return window->newest_ms > known->newest_ms ||
           (window->newest_ms == known->newest_ms && window->backups <= known->backups);
}

static void take_spans(struct reader *in, struct backup_span out[BACKUP_SPANS_MAX])
{
    for (size_t i = 0; i < BACKUP_SPANS_MAX; i++) {
        out[i].first_second = reader_varint(in);
        out[i].last_second = reader_varint(in);
    }
}

static struct backup_window take_window(struct served *r, const char **out_location)
{
    struct backup_window window = {take_place(&r->in, out_location)};
    window.backups = reader_varint(&r->in);
    window.oldest_ms = reader_varint(&r->in);
    window.newest_ms = reader_varint(&r->in);
    take_spans(&r->in, window.spans);
    return window;
}

/* The window names only its newest backup, so the one that ends an open hole is noted while it is that. */
static enum status note_resumption(struct served *r, const struct backup_record *record,
                                   const struct backup_window *window)
{
    uint64_t broken_ms = record->holes.broken_ms;
    bool resumes = window->place == record->place && broken_ms != 0 && window->newest_ms > broken_ms &&
                   record->resumed.backup_ms <= broken_ms;
    struct backup_resumed resumed = {window->place, window->newest_ms};
    return resumes ? served_write(r, backup_resumed_setting(&resumed)) : ST_OK;
}

enum status serve_record_window(struct served *r)
{
    struct backup_record record;
    const char *location;
    struct backup_window window = take_window(r, &location);
    enum status st = reader_done(&r->in) ? served_read_record(r, &record) : served_malformed(r);
    if (st != ST_OK || !replaces_window(&record, &window)) return st;
    st = note_resumption(r, &record, &window);
    return st == ST_OK ? served_write_window(r, &window, location) : st;
}

enum status serve_record_tables(struct served *r)
{
    struct backup_record record;
    struct backup_setting tables = {BACKUP_TABLES_SETTING};
    const char *location;
    uint64_t place = take_place(&r->in, &location), last = reader_varint(&r->in);
    if (!reader_done(&r->in)) return served_malformed(r);
    if (gate_cluster_version(r->gate) < FEATURE_BACKED_UP_TABLES) return ST_OK;
    enum status st = served_read_record(r, &record);
    snprintf(tables.value, sizeof tables.value, "%" PRIu64 " %" PRIu64, place, last);
    bool is_known = strcmp(data_setting(data_of(r->session), tables.name), tables.value) == 0;
    return st == ST_OK && place == record.place && !is_known ? served_write(r, tables) : st;
}

enum status serve_record_old_versions(struct served *r)
{
    struct backup_record record;
    struct backup_setting setting = {OLD_VERSIONS_SETTING};
    struct old_versions versions;
    char text[sizeof setting.value - 32];
    const char *location;
    uint64_t place = take_place(&r->in, &location);
    const char *reported = protocol_take_text(&r->in);
    if (!reader_done(&r->in)) return served_malformed(r);
    if (reported != NULL && old_versions_decode(reported, &versions)) {
        old_versions_encode(&versions, text, sizeof text);
        snprintf(setting.value, sizeof setting.value, "%" PRIu64 " %s", place, text);
    }
    enum status st = served_read_record(r, &record);
    bool is_known = strcmp(data_setting(data_of(r->session), setting.name), setting.value) == 0;
    return st == ST_OK && place == record.place && !is_known ? served_write(r, setting) : st;
}

/* ---- findings ---- */

/* The holes come first, since damaged backups at the end make one, and the claim would have their seconds meanwhile. */
static enum status write_findings(struct served *r, const struct backup_record *record,
                                  const struct backup_older *older, const struct backup_holes *holes)
{
    enum status st = memcmp(holes, &record->holes, sizeof *holes) != 0 ? served_write(r, backup_holes_setting(holes))
                                                                       : ST_OK;
    if (st == ST_OK && record->resumed.backup_ms != 0) /* that backup may be gone */
        st = served_write(r, backup_resumed_setting(&(struct backup_resumed){0}));
    return st == ST_OK ? served_write(r, backup_older_setting(older)) : st;
}

/* Every backup records its window before it removes others. So if none was running when the sender asked, and none has been recorded
 * since, the sender's list is what the place holds: also if that has lost its newest backup. */
enum status serve_record_findings(struct served *r)
{
    struct backup_record record;
    const char *location;
    struct backup_window window = take_window(r, &location);
    struct backup_older older = {window.place};
    struct backup_holes holes = {window.place};
    uint64_t settled_ms;
    uint64_t *const numbers[] = {&settled_ms,    &older.damaged_ms, &older.turn,      &older.passed,
                                 &older.backups, &older.oldest_ms,  &older.newest_ms, &holes.broken_ms};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) *numbers[i] = reader_varint(&r->in);
    take_spans(&r->in, holes.holes);
    enum status st = reader_done(&r->in) ? served_read_record(r, &record) : served_malformed(r);
    if (st != ST_OK || window.place != record.place) return st;
    bool is_current = settled_ms != 0 && settled_ms == record.window.newest_ms;
    st = write_findings(r, &record, &older, &holes);
    if (st != ST_OK || (!is_current && !replaces_window(&record, &window))) return st;
    return served_write_window(r, &window, location);
}

/* ---- the archive ---- */

enum status served_close_chain(struct served *r)
{
    struct backup_record record;
    catalog_backup_record(gate_catalog(r->gate), &record);
    if (record.chain.owner == 0) return ST_OK;
    record.chain.owner = 0;
    return served_write(r, backup_chain_setting(&record.chain));
}

enum status serve_record_chain(struct served *r)
{
    struct backup_record record;
    const char *location;
    struct backup_chain chain = {take_place(&r->in, &location)};
    chain.owner = reader_varint(&r->in);
    chain.began_ms = reader_varint(&r->in);
    chain.until_ms = reader_varint(&r->in);
    enum status st = reader_done(&r->in) ? served_read_record(r, &record) : served_malformed(r);
    if (st != ST_OK) return st;
    if (!record.has_hold || record.hold_owner != chain.owner)
        return error_set(r->err, ST_DENIED, "another archiver has taken over");
    struct backup_failure *failure = &record.failures[ACTIVITY_ARCHIVE];
    /* As in pg_stat_archiver, the counts of successes and of failures begin together. */
    bool is_new_chain = chain.began_ms != record.chain.began_ms;
    bool changes_failure = failure->since_ms != 0 || (is_new_chain && failure->count != 0);
    failure->since_ms = 0;
    if (is_new_chain) failure->count = 0;
    st = changes_failure ? served_write(r, backup_failure_setting(ACTIVITY_ARCHIVE, failure)) : ST_OK;
    return st == ST_OK ? served_write(r, backup_chain_setting(&chain)) : st;
}

/* ---- verifications ---- */

struct check_report {
    uint64_t place, outcome, is_complete, backup_ms, has_findings;
    const char *cause;
};

static enum status record_verified(struct served *r, const struct backup_record *record,
                                   const struct check_report *report)
{
    struct backup_verified verified = record->verified;
    verified.place = report->place;
    if (report->is_complete) {
        verified.checked_ms = now_ms(r);
        verified.checked_backup_ms = report->backup_ms != 0 ? report->backup_ms : record->window.newest_ms;
    }
    if (report->is_complete && verified.whole_backup_ms > record->window.newest_ms)
        verified.whole_backup_ms = 0; /* the place has lost that backup */
    /* Backups share their blocks, so one that is damaged puts the others in doubt. */
    bool is_backup_whole = report->outcome == CHECK_WHOLE || report->outcome == CHECK_ARCHIVE_DAMAGED;
    verified.whole_backup_ms = is_backup_whole ? MAX(verified.whole_backup_ms, report->backup_ms) : 0;
    return served_write(r, backup_verified_setting(&verified));
}

/* Nothing that is found in another place hides the damage of the record's own. */
static enum status record_damage(struct served *r, const struct backup_record *record,
                                 const struct check_report *report)
{
    struct backup_damage damage = record->damage;
    bool was_damaged = damage.found_ms != 0 && !damage.is_repaired;
    if (was_damaged && damage.place == record->place && report->place != record->place) return ST_OK;
    if (report->outcome == CHECK_WHOLE) {
        damage.is_repaired = 1;
        return was_damaged && report->is_complete ? served_write(r, backup_damage_setting(&damage)) : ST_OK;
    }
    if (!was_damaged || damage.place != report->place)
        damage = (struct backup_damage){report->place, .newest_backup_ms = record->window.newest_ms};
    damage.found_ms = now_ms(r);
    damage.is_in_archive = report->outcome == CHECK_ARCHIVE_DAMAGED;
    backup_copy_text(report->cause, damage.cause, sizeof damage.cause);
    diag(DIAG_ERROR, "backup.damaged why=\"%s\"", damage.cause);
    return served_write(r, backup_damage_setting(&damage));
}

/* A client may have failed to find out what the damage has cost. Then all that it may have cost is given up, until a verification
 * brings findings. */
static enum status assume_the_worst(struct served *r, const struct backup_record *record,
                                    const struct check_report *report)
{
    struct backup_older older = record->older;
    struct backup_holes holes = {record->place, record->window.newest_ms, {{1, HOLE_OPEN}}};
    if (report->outcome == CHECK_ARCHIVE_DAMAGED) holes.broken_ms = MAX(holes.broken_ms, now_ms(r));
    else older = (struct backup_older){record->place, record->window.newest_ms, older.turn, record->window.backups};
    holes.broken_ms = MAX(holes.broken_ms, record->holes.broken_ms);
    return write_findings(r, record, &older, &holes);
}

enum status serve_record_check(struct served *r)
{
    struct backup_record record;
    const char *location;
    struct check_report report = {take_place(&r->in, &location)};
    report.outcome = reader_varint(&r->in);
    report.is_complete = reader_varint(&r->in);
    report.backup_ms = reader_varint(&r->in);
    report.cause = protocol_take_text(&r->in);
    if (reader_left(&r->in) != 0) report.has_findings = reader_varint(&r->in);
    if (!reader_done(&r->in) || report.outcome >= CHECK_OUTCOMES ||
        (report.outcome == CHECK_WHOLE) != (report.cause == NULL))
        return served_malformed(r);
    enum status st = served_read_record(r, &record);
    if (st != ST_OK) return st;
    if (report.outcome == CHECK_BACKUP_UNREADABLE && (report.place != record.place || record.window.backups == 0))
        return error_set(r->err, ST_NOT_FOUND, "the cluster knows of no backup in that place");
    if (report.outcome != CHECK_WHOLE && !report.has_findings && report.place == record.place)
        st = assume_the_worst(r, &record, &report);
    if (st == ST_OK) st = record_damage(r, &record, &report);
    return st == ST_OK && report.place == record.place ? record_verified(r, &record, &report) : st;
}

enum status serve_verified(struct served *r)
{
    struct backup_record record;
    const char *location;
    uint64_t place = take_place(&r->in, &location);
    enum status st = reader_done(&r->in) ? data_catch_up_settings(r->session, r->err) : served_malformed(r);
    if (st != ST_OK) return st;
    catalog_backup_record(gate_catalog(r->gate), &record);
    buf_put_varint(r->out, record.schedule.id != 0 && record.place == place ? record.verified.whole_backup_ms : 0);
    if (place != record.place) return ST_OK;
    buf_put_varint(r->out, 1);
    buf_put_varint(r->out, record.older.turn);
    buf_put_varint(r->out, data_history_held(gate_catalog(r->gate)) ? 0 : record.window.newest_ms);
    buf_put_varint(r->out, record.chain.place == place ? record.chain.until_ms : 0);
    return ST_OK;
}

/* ---- failures ---- */

enum status serve_record_failure(struct served *r)
{
    struct backup_record record;
    uint64_t activity = reader_varint(&r->in);
    const char *cause = protocol_take_text(&r->in);
    if (!reader_done(&r->in) || activity >= BACKUP_ACTIVITIES) return served_malformed(r);
    enum status st = served_read_record(r, &record);
    struct backup_failure *failure = &record.failures[activity];
    if (st != ST_OK || (cause == NULL && failure->since_ms == 0)) return st;
    if (cause != NULL) {
        failure->last_ms = now_ms(r);
        failure->count++;
        backup_copy_text(cause, failure->cause, sizeof failure->cause);
    }
    failure->since_ms = cause == NULL ? 0 : failure->since_ms != 0 ? failure->since_ms : failure->last_ms;
    return served_write(r, backup_failure_setting((enum backup_activity)activity, failure));
}
