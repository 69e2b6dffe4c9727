/* findings.c - see findings.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A restore of a second begins with the newest backup before it, damaged or not. So the backup of millisecond M serves the seconds
 * from M / 1000 + 1 on, until the next backup does. */
#include "backup/verify/findings.h"

#include <stdlib.h>
#include <time.h>

#include "base/buf_array.h"

static int digits_at(const char *name, size_t offset, size_t count)
{
    int number = 0;
    for (size_t i = offset; i < offset + count; i++) number = 10 * number + (name[i] - '0');
    return number;
}

/* The name has the form 20261226T030000.412Z. */
uint64_t ms_of_name(const char *name)
{
    struct tm parts = {.tm_year = digits_at(name, 0, 4) - 1900,
                       .tm_mon = digits_at(name, 4, 2) - 1,
                       .tm_mday = digits_at(name, 6, 2),
                       .tm_hour = digits_at(name, 9, 2),
                       .tm_min = digits_at(name, 11, 2),
                       .tm_sec = digits_at(name, 13, 2)};
    time_t seconds = timegm(&parts);
    return (uint64_t)MAX(seconds, 0) * 1000 + (uint64_t)digits_at(name, 16, 3);
}

void findings_deinit(struct findings *findings)
{
    buf_deinit(&findings->damaged);
    buf_deinit(&findings->flaws);
}

void findings_add_backup(struct findings *findings, uint64_t backup_ms)
{
    buf_put(&findings->damaged, &backup_ms, sizeof backup_ms);
}

bool findings_have_backup(const struct findings *findings, uint64_t backup_ms)
{
    for (size_t i = 0; i < BUF_COUNT(findings->damaged, uint64_t); i++)
        if (BUF_ITEMS(findings->damaged, uint64_t)[i] == backup_ms) return true;
    return false;
}

void findings_add_loss(struct findings *findings, uint64_t after_ms, uint64_t until_ms)
{
    buf_put(&findings->flaws, &(struct flaw){after_ms / 1000 + 1, HOLE_OPEN, until_ms}, sizeof(struct flaw));
}

void findings_add_seconds(struct findings *findings, uint64_t first_second, uint64_t last_second)
{
    buf_put(&findings->flaws, &(struct flaw){first_second, last_second}, sizeof(struct flaw));
}

/* ---- the summary ---- */

/* Returns the first of the damaged backups that no whole one follows, or 0. */
static uint64_t summarize_backups(const struct findings *findings, const struct buf *names, struct backup_older *out)
{
    uint64_t damaged_since_ms = 0;
    *out = (struct backup_older){.turn = findings->turn};
    for (size_t i = 0; i < names->n / BACKUP_NAME_BYTES; i++) {
        uint64_t ms = ms_of_name(backup_name_at(names, i));
        if (findings_have_backup(findings, ms)) {
            out->damaged_ms = ms;
            out->passed = i + 1;
            if (damaged_since_ms == 0) damaged_since_ms = ms;
            continue;
        }
        if (damaged_since_ms != 0) out->backups = 0;
        if (out->backups++ == 0) out->oldest_ms = ms;
        out->newest_ms = ms;
        damaged_since_ms = 0;
    }
    return damaged_since_ms;
}

static void end_at_backup(struct flaw *flaw, const struct buf *names)
{
    char broken[BACKUP_NAME_BYTES];
    backup_name(hlc_from_ms(flaw->broken_ms), broken);
    for (size_t i = 0; flaw->last_second == HOLE_OPEN && i < names->n / BACKUP_NAME_BYTES; i++)
        if (strcmp(backup_name_at(names, i), broken) > 0)
            *flaw = (struct flaw){flaw->first_second, ms_of_name(backup_name_at(names, i)) / 1000};
}

static int compare_flaws(const void *a, const void *b)
{
    uint64_t left = ((const struct flaw *)a)->first_second, right = ((const struct flaw *)b)->first_second;
    return (left > right) - (left < right);
}

/* The backup that ends an open flaw must also lie after all that the flaw has taken in. */
static void join(struct flaw *flaw, const struct flaw *later)
{
    uint64_t closed_second = MIN(flaw->last_second, later->last_second);
    flaw->broken_ms = MAX(flaw->broken_ms, later->broken_ms);
    flaw->last_second = MAX(flaw->last_second, later->last_second);
    if (closed_second != HOLE_OPEN) flaw->broken_ms = MAX(flaw->broken_ms, closed_second * 1000);
}

/* Joins the flaws that touch, and then those with the fewest seconds between them. Returns how many are left. */
static size_t join_flaws(struct flaw *flaws, size_t count)
{
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (kept != 0 && flaws[i].first_second - 1 <= flaws[kept - 1].last_second) join(&flaws[kept - 1], &flaws[i]);
        else flaws[kept++] = flaws[i];
        if (kept < BACKUP_SPANS_MAX) continue; /* one more span than holes must fit */
        size_t nearest = 1;
        for (size_t j = 2; j < kept; j++)
            if (flaws[j].first_second - flaws[j - 1].last_second <
                flaws[nearest].first_second - flaws[nearest - 1].last_second)
                nearest = j;
        join(&flaws[nearest - 1], &flaws[nearest]);
        kept--;
        memmove(&flaws[nearest], &flaws[nearest + 1], (kept - nearest) * sizeof *flaws);
    }
    return kept;
}

void findings_summarize(const struct findings *findings, const struct buf *names, struct backup_older *out_older,
                        struct backup_holes *out_holes)
{
    struct buf ended = {0};
    uint64_t damaged_since_ms = summarize_backups(findings, names, out_older);
    if (damaged_since_ms != 0)
        buf_put(&ended, &(struct flaw){damaged_since_ms / 1000 + 1, HOLE_OPEN, out_older->damaged_ms},
                sizeof(struct flaw));
    for (size_t i = 0; i < BUF_COUNT(findings->flaws, struct flaw); i++) {
        struct flaw flaw = BUF_ITEMS(findings->flaws, struct flaw)[i];
        end_at_backup(&flaw, names);
        if (flaw.first_second <= flaw.last_second && flaw.last_second > out_older->oldest_ms / 1000)
            buf_put(&ended, &flaw, sizeof flaw);
    }
    struct flaw *flaws = BUF_ITEMS(ended, struct flaw);
    if (ended.n != 0) qsort(flaws, BUF_COUNT(ended, struct flaw), sizeof *flaws, compare_flaws);
    size_t count = join_flaws(flaws, BUF_COUNT(ended, struct flaw));
    *out_holes = (struct backup_holes){0};
    for (size_t i = 0; i < count; i++) {
        out_holes->holes[i] = (struct backup_span){flaws[i].first_second, flaws[i].last_second};
        if (flaws[i].last_second == HOLE_OPEN) out_holes->broken_ms = flaws[i].broken_ms;
    }
    buf_deinit(&ended);
}
