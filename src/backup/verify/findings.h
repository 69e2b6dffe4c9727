/* findings.h - what a verification finds unrestorable, and the form in which the catalog keeps that.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the checks list damaged backups, and *flaws* of the archive. The catalog has room for a few numbers only, so the
 *             summary may give up more than is lost, but never less.
 * Ownership:  zeroed findings are empty.
 * Threading:  pure, but for the functions that take a run. */
#ifndef CAIRN_BACKUP_VERIFY_FINDINGS_H
#define CAIRN_BACKUP_VERIFY_FINDINGS_H

#include "backup/backup_internal.h"

/* Seconds that can't be restored. A restore replays all changes since its backup, so a loss of changes lasts until a later backup. */
struct flaw {
    uint64_t first_second;
    uint64_t last_second; /* HOLE_OPEN: until the first backup after broken_ms */
    uint64_t broken_ms;
};

struct findings {
    uint64_t turn;      /* decides which blocks of older backups are read; it is advanced for the next verification */
    struct buf damaged; /* uint64_t: the milliseconds of the backups that can't be restored */
    struct error cause; /* of the newest of them that check_older_backups has found */
    bool has_whole_backup; /* check_older_backups has found one */
    struct buf flaws;      /* struct flaw */
    hlc_t archive_end;     /* of the segments that can be read */
};
void findings_deinit(struct findings *findings);
void findings_add_backup(struct findings *findings, uint64_t backup_ms);
bool findings_have_backup(const struct findings *findings, uint64_t backup_ms);
/* The archive lacks the changes after one time, up to another. */
void findings_add_loss(struct findings *findings, uint64_t after_ms, uint64_t until_ms);
void findings_add_seconds(struct findings *findings, uint64_t first_second, uint64_t last_second);
/* `names` is what backup_list gives. The results have no place. */
void findings_summarize(const struct findings *findings, const struct buf *names, struct backup_older *out_older,
                        struct backup_holes *out_holes);

/* Of the name of a backup or a segment, which has been checked. */
uint64_t ms_of_name(const char *name);

/* ---- check_older.c, check.c ---- */

/* Checks the backups before `verified`, which has just been read and is whole. With NULL it reads all backups in full. Damage is no
 * error. */
enum status check_older_backups(struct backup_run *run, const char *verified, struct findings *findings);
/* As backup_verify_archive. It goes on after damage, and replaces the flaws. *out_is_complete: no other error has stopped it. */
enum status check_archive(struct backup_run *run, struct findings *findings, bool *out_is_complete);

/* ---- replay.c ---- */

/* As backup_archived_spans, but a damaged segment at either end of a chain only shortens its span. */
enum status replay_readable_spans(struct backup_run *run, struct buf *out_spans);

#endif
