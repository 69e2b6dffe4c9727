/* ledger.h - which backups a place should have, and whether one of them was found damaged.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a listing can't tell a manifest that was lost from one that retention has removed. No restore needs the ledger.
 * Objects:    ledger/backups has a name on each line, oldest first. ledger/damaged exists while a backup is known to be unrestorable.
 * Threading:  a fiber. Lists of names are as backup_list gives them. */
#ifndef CAIRN_BACKUP_REPOSITORY_LEDGER_H
#define CAIRN_BACKUP_REPOSITORY_LEDGER_H

#include "backup/backup.h"

/* Appends the names of the backups that the place has lost. `just_made` is NULL, or a backup that the ledger is about to get. */
enum status ledger_find_lost(struct backup_run *run, const char *just_made, struct buf *out_names);
/* ST_CORRUPT if there is any, with a text in `err`. Other errors are left in run->err. */
enum status ledger_check(struct backup_run *run, struct error *err);
/* Call it after a manifest is written, and before any is removed. */
enum status ledger_write(struct backup_run *run, const struct buf *names);
enum status ledger_remove(struct backup_run *run, const char *name); /* also if it lacks the name */

void ledger_note_damage(struct backup_run *run, bool is_damaged); /* unless the place is read-only */
bool ledger_has_damage(struct backup_run *run);

bool names_include(const struct buf *names, const char *name);
void names_merge(struct buf *names, const struct buf *others);

#endif
