/* place_safety.c - whether a place keeps what it was given, and giving up a backup that it has not kept.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/backup_internal.h"
#include "backup/repository/ledger.h"
#include "backup/verify/findings.h"

enum status backup_check_expiry(struct backup_run *run, struct error *err)
{
    struct storage *storage = run->options.storage;
    return storage->ops->check_expiry != NULL ? storage->ops->check_expiry(storage, err) : ST_OK;
}

/* The new backup may have mended the older ones, or retention may have removed them. */
static enum status check_known_damage(struct backup_run *run, const char *just_made)
{
    struct findings findings = {0};
    enum status st = check_older_backups(run, just_made, &findings);
    if (st == ST_OK) ledger_note_damage(run, findings.cause.status != ST_OK);
    if (st == ST_OK && findings.cause.status != ST_OK) st = error_set(&run->err, ST_CORRUPT, "%s", findings.cause.text);
    findings_deinit(&findings);
    return st;
}

enum status backup_check_place(struct backup_run *run, const char *just_made)
{
    enum status st = backup_check_expiry(run, &run->err);
    if (st == ST_OK) st = ledger_check(run, &run->err);
    return st == ST_OK && ledger_has_damage(run) ? check_known_damage(run, just_made) : st;
}

enum status backup_forget(struct backup_run *run, const char *name)
{
    struct storage *storage = run->options.storage;
    struct backup_manifest manifest = {0};
    struct buf lost = {0};
    enum status st = ledger_find_lost(run, NULL, &lost);
    bool is_lost = names_include(&lost, name);
    buf_deinit(&lost);
    if (st != ST_OK || is_lost) return st == ST_OK ? ledger_remove(run, name) : st;
    st = backup_open(run, name, &manifest);
    if (st == ST_OK) st = backup_verify(run, &manifest);
    backup_manifest_deinit(&manifest);
    if (st == ST_OK) return error_set(&run->err, ST_INVALID, "the backup %s is whole, so it stays", name);
    if (st != ST_CORRUPT) return st;
    run->failed = false;
    st = ledger_remove(run, name);
    if (st == ST_OK) st = storage->ops->remove(storage, (struct storage_name){MANIFESTS, name}, &run->err);
    return st == ST_OK ? storage->ops->sync(storage, MANIFESTS, &run->err) : st;
}
