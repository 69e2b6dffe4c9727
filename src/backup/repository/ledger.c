/* ledger.c - see ledger.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A backup writes its manifest, then the ledger, and then removes what the ledger no longer has. So a name that is in the ledger both
 * before and after a listing must be in that listing. A manifest that is newer than all names of the ledger comes from a backup that
 * has not written the ledger yet, or from an earlier release, which may have removed others. The ledger then proves nothing. */
#include "backup/repository/ledger.h"

#include <stdlib.h>

#include "backup/backup_internal.h"

static const struct storage_name BACKUPS = {"ledger", "backups"}, DAMAGED = {"ledger", "damaged"};

static size_t count_of(const struct buf *names) { return names->n / BACKUP_NAME_BYTES; }
static int compare_names(const void *a, const void *b) { return strcmp(a, b); }

bool names_include(const struct buf *names, const char *name)
{
    return names->n != 0 && bsearch(name, names->p, count_of(names), BACKUP_NAME_BYTES, compare_names) != NULL;
}

static void sort_names(struct buf *names)
{
    if (names->n != 0) qsort(names->p, count_of(names), BACKUP_NAME_BYTES, compare_names);
}

void names_merge(struct buf *names, const struct buf *others)
{
    buf_put_bytes(names, buf_view(others));
    sort_names(names);
}

/* What can't be read is passed over, since the next backup writes the ledger again. */
static enum status read_ledger(struct backup_run *run, struct buf *out_names)
{
    struct buf text = {0};
    enum status st = repository_get_object(run, BACKUPS, &text);
    buf_put_u8(&text, 0);
    for (const char *line = (const char *)text.p; st == ST_OK && *line != 0;) {
        char name[BACKUP_NAME_BYTES] = {0};
        size_t length = strcspn(line, "\n");
        memcpy(name, line, MIN(length, sizeof name - 1));
        const char *rest = repository_after_time(name);
        if (rest != NULL && *rest == 0) buf_put(out_names, name, sizeof name);
        line += length + (line[length] != 0);
    }
    sort_names(out_names);
    buf_deinit(&text);
    return st == ST_NOT_FOUND || st == ST_CORRUPT || st == ST_DENIED ? ST_OK : st;
}

static bool is_out_of_date(const struct buf *ledger, const struct buf *listed, const char *just_made)
{
    size_t count = count_of(listed);
    if (count != 0 && just_made != NULL && strcmp(backup_name_at(listed, count - 1), just_made) == 0) count--;
    return count != 0 && strcmp(backup_name_at(listed, count - 1), backup_name_at(ledger, count_of(ledger) - 1)) > 0;
}

enum status ledger_find_lost(struct backup_run *run, const char *just_made, struct buf *out_names)
{
    struct buf before = {0}, listed = {0}, after = {0};
    enum status st = read_ledger(run, &before);
    if (st == ST_OK && before.n != 0) st = backup_list(run, &listed);
    if (st == ST_OK && before.n != 0) st = read_ledger(run, &after);
    bool is_proof = st == ST_OK && after.n != 0 && !is_out_of_date(&after, &listed, just_made);
    for (size_t i = 0; is_proof && i < count_of(&before); i++) {
        const char *name = backup_name_at(&before, i);
        if (names_include(&after, name) && !names_include(&listed, name)) buf_put(out_names, name, BACKUP_NAME_BYTES);
    }
    buf_deinit(&before);
    buf_deinit(&listed);
    buf_deinit(&after);
    return st;
}

enum status ledger_check(struct backup_run *run, struct error *err)
{
    struct buf lost = {0};
    enum status st = ledger_find_lost(run, NULL, &lost);
    if (st == ST_OK && lost.n != 0)
        st = error_set(err, ST_CORRUPT, "the backup %s can't be restored: its manifest is gone",
                       backup_name_at(&lost, count_of(&lost) - 1));
    buf_deinit(&lost);
    return st;
}

enum status ledger_write(struct backup_run *run, const struct buf *names)
{
    struct buf text = {0};
    for (size_t i = 0; i < count_of(names); i++) buf_printf(&text, "%s\n", backup_name_at(names, i));
    return repository_publish(run, MANIFESTS, BACKUPS, &text);
}

enum status ledger_remove(struct backup_run *run, const char *name)
{
    struct buf names = {0}, others = {0};
    enum status st = read_ledger(run, &names);
    for (size_t i = 0; i < count_of(&names); i++)
        if (strcmp(backup_name_at(&names, i), name) != 0)
            buf_put(&others, backup_name_at(&names, i), BACKUP_NAME_BYTES);
    if (st == ST_OK && others.n != names.n) st = ledger_write(run, &others);
    buf_deinit(&names);
    buf_deinit(&others);
    return st;
}

bool ledger_has_damage(struct backup_run *run) { return run->options.storage->ops->has(run->options.storage, DAMAGED); }

void ledger_note_damage(struct backup_run *run, bool is_damaged)
{
    struct storage *storage = run->options.storage;
    if (is_damaged == ledger_has_damage(run)) return;
    if (is_damaged) (void)storage->ops->put(storage, DAMAGED, BYTES_LIT("A backup can't be restored.\n"), NULL);
    else (void)storage->ops->remove(storage, DAMAGED, NULL);
}
