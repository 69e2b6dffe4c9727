/* catalog_backup.h - what the catalog knows of backups: their schedule, and the record of what can be restored.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the stored form of both. They are settings of the catalog, so every node can answer from its own copy, and a cluster
 *             that is restored from a backup inherits neither. docs/internals/backup.md explains them.
 * Rows:       a value is decimal numbers in the order of its struct, with a space after each, and then perhaps a text.
 *
 *               backup-schedule               the numbers of struct backup_schedule, and a checksum of its texts
 *               backup-schedule-SLOT-0 to -3  its texts. A new schedule takes the other slot, and backup-schedule is written last
 *               backup-place                  the location of the window's place, for people
 *               backup-window                 struct backup_window
 *               backup-chain                  struct backup_chain
 *               backup-verified               struct backup_verified
 *               backup-older                  struct backup_older, from cluster version 6 like the next two
 *               backup-holes                  struct backup_holes
 *               backup-resumed                struct backup_resumed
 *               backup-damage                 struct backup_damage
 *               backup-failure-ACTIVITY       struct backup_failure
 * The claim:  the window is what the place lists, whoever has reported it. What can be restored is derived from it and the findings of
 *             the last verification. So a client that knows nothing of findings can't bring a false claim back.
 * Times:      milliseconds or seconds since 1970; 0: never. A backup is known by the millisecond of its moment.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_BACKUP_H
#define CAIRN_MODEL_CATALOG_BACKUP_H

#include "base/bytes.h"
#include "base/cluster_version.h"

#define ARCHIVE_HOLD           "archive" /* keeps the changes that are not archived yet */

#define BACKUP_LAST_SETTING    "backup-last-ms" /* the newest backup, in any place */
#define BACKUP_MAX_AGE_SETTING "backup-max-age-ms"
#define BACKUP_PLACE_SETTING   "backup-place"

struct catalog;

enum { BACKUP_TEXT_MAX = 255, BACKUP_SPANS_MAX = 4, BACKUP_CAUSE_BYTES = 160 };

/* One setting, as it is to be written. */
struct backup_setting {
    char name[32];
    char value[BACKUP_TEXT_MAX + 1];
};

/* Never 0. `endpoint` is NULL or empty for a directory. Slashes at the end of either text do not count. */
uint64_t backup_place_id(const char *location, const char *endpoint);

/* ---- the schedule ---- */

enum schedule_text { SCHEDULE_LOCATION, SCHEDULE_ENDPOINT, SCHEDULE_REGION, SCHEDULE_KEY_FILE, SCHEDULE_TEXTS };

struct backup_schedule {
    uint64_t id; /* random; 0: there is no schedule */
    uint64_t slot;
    uint64_t set_ms;
    uint64_t every_ms, verify_every_ms;
    uint64_t retain_ms; /* 0: no backup is removed */
    uint64_t archives;  /* 0 or 1 */
    uint64_t bytes_per_s, parallel;
    char texts[SCHEDULE_TEXTS][BACKUP_TEXT_MAX + 1]; /* empty if absent */
    bool is_torn; /* two commands have set it at once, and its texts are not those of its numbers */
};

void catalog_backup_schedule(const struct catalog *catalog, struct backup_schedule *out); /* the catalog may be NULL */
uint64_t catalog_backup_schedule_id(const struct catalog *catalog);                       /* likewise */
uint64_t backup_schedule_place(const struct backup_schedule *schedule);
struct backup_setting backup_schedule_text_setting(const struct backup_schedule *schedule, enum schedule_text text);
struct backup_setting backup_schedule_setting(const struct backup_schedule *schedule); /* NULL removes the schedule */

/* ---- the record ---- */

/* What one place held when it was last looked at. */
struct backup_window {
    uint64_t place;
    uint64_t backups, oldest_ms, newest_ms;
    struct backup_span {
        uint64_t first_second, last_second;
    } spans[BACKUP_SPANS_MAX]; /* of the archive, newest first; zero if unused */
};

/* The chain of segments that an archiver writes. While the archive's hold has its owner, the hold's position is in that chain. */
struct backup_chain {
    uint64_t place, owner;
    uint64_t began_ms, until_ms;
};

struct backup_verified {
    uint64_t place;
    uint64_t checked_ms;        /* when the newest backup and the archive were last read, whatever was found */
    uint64_t checked_backup_ms; /* that backup */
    uint64_t whole_backup_ms;   /* the newest backup that was found whole, unless a backup was found damaged since */
};

/* What the last verification has found of the backups. */
struct backup_older {
    uint64_t place;
    uint64_t damaged_ms; /* the newest that can't be restored */
    uint64_t turn;       /* decides which blocks of the older ones the next verification reads */
    uint64_t passed;     /* how many there were up to the damaged one, with it */
    /* The newest that are whole, with no damaged one between them. They follow that one, unless it was the newest of all. */
    uint64_t backups, oldest_ms, newest_ms;
};

/* The seconds that the last verification has found unrestorable. */
#define HOLE_OPEN UINT64_MAX
struct backup_holes {
    uint64_t place;
    uint64_t broken_ms; /* a backup after this time ends the hole whose last second is HOLE_OPEN */
    struct backup_span holes[BACKUP_SPANS_MAX]; /* oldest first; zero if unused */
};

/* The first backup after an open hole. */
struct backup_resumed {
    uint64_t place, backup_ms;
};

struct backup_damage {
    uint64_t place, found_ms;
    uint64_t newest_backup_ms; /* when it was first found */
    uint64_t is_in_archive;    /* or in an older backup; 0 or 1, like the next */
    uint64_t is_repaired;      /* a later verification has found nothing */
    char cause[BACKUP_CAUSE_BYTES];
};

enum backup_activity {
    ACTIVITY_BACKUP,
    ACTIVITY_RETENTION,
    ACTIVITY_VERIFICATION,
    ACTIVITY_ARCHIVE,
    BACKUP_ACTIVITIES
};
extern const char *const backup_activity_names[BACKUP_ACTIVITIES];

struct backup_failure {
    uint64_t since_ms; /* 0: the activity has succeeded since it last failed */
    uint64_t last_ms, count;
    char cause[BACKUP_CAUSE_BYTES];
};

struct backup_record {
    struct backup_schedule schedule;
    uint64_t place; /* the schedule's, or without one the window's. The next six are zero unless they are about it */
    struct backup_window window; /* its newest span ends where the archive does now */
    struct backup_window claim;  /* the part of the window that can be restored */
    struct backup_verified verified;
    struct backup_older older;
    struct backup_holes holes;
    struct backup_resumed resumed;
    struct backup_chain chain; /* its until_ms is where the archive ends now */
    struct backup_damage damage;
    struct backup_failure failures[BACKUP_ACTIVITIES];
    uint64_t last_ms, max_age_ms; /* BACKUP_LAST_SETTING and BACKUP_MAX_AGE_SETTING */

    bool has_hold, is_hold_lost;  /* the archive's */
    uint64_t hold_ms, hold_owner; /* its position, and the archiver that may advance it */
    bool is_chain_growing;        /* the hold is intact, and belongs to the chain's archiver */
};

/* What can't be parsed counts as absent. The catalog may be NULL. */
void catalog_backup_record(const struct catalog *catalog, struct backup_record *out);

struct backup_setting backup_window_setting(const struct backup_window *window);
struct backup_setting backup_chain_setting(const struct backup_chain *chain);
struct backup_setting backup_verified_setting(const struct backup_verified *verified);
struct backup_setting backup_older_setting(const struct backup_older *older);
struct backup_setting backup_holes_setting(const struct backup_holes *holes);
struct backup_setting backup_resumed_setting(const struct backup_resumed *resumed);
struct backup_setting backup_damage_setting(const struct backup_damage *damage);
struct backup_setting backup_failure_setting(enum backup_activity activity, const struct backup_failure *failure);

/* Copies as much of a text as fits, without cutting a character of UTF-8 in two. Control characters become spaces. */
void backup_copy_text(const char *text, char *out, size_t size);

#endif
