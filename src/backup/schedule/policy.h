/* policy.h - what a schedule must do next, which backups it keeps, and what is wrong with a cluster's backups.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    all of it follows from the catalog's record and the time, so any node can take over from another, and all nodes
 *             raise the same alerts.
 * Threading:  pure. */
#ifndef CAIRN_BACKUP_SCHEDULE_POLICY_H
#define CAIRN_BACKUP_SCHEDULE_POLICY_H

#include "base/status.h"
#include "model/catalog/catalog_backup.h"

#define SCHEDULE_EVERY_MS_MIN  UINT64_C(1000)
#define SCHEDULE_EVERY_MS_MAX  (UINT64_C(365) * 24 * 3600 * 1000)
#define SCHEDULE_RETAIN_MS_MAX (100 * SCHEDULE_EVERY_MS_MAX)
enum { SCHEDULE_PARALLEL_MAX = 64, ARCHIVE_LAG_MS_MAX = 60 * 1000 };

/* ST_INVALID, with the reason. */
enum status schedule_check(const struct backup_schedule *schedule, struct error *err);
/* What the user chooses of a schedule: not its id, slot and time. Decoding also checks it. */
void schedule_encode(const struct backup_schedule *schedule, struct buf *out);
enum status schedule_decode(struct bytes encoded, struct backup_schedule *out, struct error *err);

enum schedule_step {
    STEP_NONE,
    STEP_BACKUP,
    STEP_FULL_BACKUP, /* writes every block again, because one was found damaged */
    STEP_VERIFY,
};
enum schedule_step schedule_next_step(const struct backup_record *record, uint64_t now_ms);

/* `names` are those of a place's backups, oldest first, each in BACKUP_NAME_BYTES. Appends the ones that stay:
 *   - those of the last `retain_ms`, and the one before them, from which the archive leads to the first second of that time;
 *   - the verified one. If the place lacks it, or `verified_ms` is 0, all stay. */
void schedule_choose_kept(const struct buf *names, uint64_t now_ms, uint64_t retain_ms, uint64_t verified_ms,
                          struct buf *out_kept);

struct backup_health {
    bool is_overdue, is_failing, is_archive_lagging, is_damaged;
    uint64_t newest_ms;  /* of the backups that count: with a schedule, those in its place */
    uint64_t max_age_ms; /* beyond which that backup is overdue; 0: none is expected */
    bool wants_archive;
    uint64_t archive_lag_ms;
};
struct backup_health backup_health_of(const struct backup_record *record, uint64_t now_ms);
/* Whether the activity's last attempt has failed, and the activity is still wanted. */
bool backup_activity_is_failing(const struct backup_record *record, enum backup_activity activity);

#endif
