/* step.c - chooses the seconds of the archive that a standby applies next.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A step ends at a second at which the archive has every table whole. So it goes on through a gap, such as that of a repartition,
 * to the whole copy that ends it. The tables that the archive does not follow at all hold no step up. */
#include <stdio.h>

#include "backup/standby/standby_internal.h"
#include "base/buf_array.h"

enum { STEP_BLOCKS = 64 }; /* a step that has so many times the bytes of a usual block ends as soon as it can */

struct segment_end {
    char name[BACKUP_NAME_BYTES];
    hlc_t to;
};

void archive_cursor_deinit(struct archive_cursor *cursor)
{
    buf_deinit(&cursor->names);
    buf_deinit(&cursor->ends);
    clone_wait_end(&cursor->wait);
    inventory_deinit(&cursor->inventory);
}

/* ---- the segment that goes on from a time ---- */

/* The times, as names, between which such a segment begins. */
struct beginnings {
    char first[BACKUP_NAME_BYTES], last[BACKUP_NAME_BYTES];
};

static struct beginnings beginnings_for(const struct backup_run *run, hlc_t reached)
{
    struct beginnings b;
    hlc_t longest = second_begins(run->options.limits.segment_seconds + ROUND_SECONDS_MAX);
    backup_name(reached - MIN(reached, longest), b.first);
    backup_name(reached, b.last);
    return b;
}

static bool begins_later(const char *name, const struct beginnings *b)
{
    return strncmp(name, b->last, strlen(b->last)) > 0;
}

/* No object is written twice, so what a name has once held need not be read again. */
static bool is_known_to_end_by(const struct archive_cursor *cursor, const char *name, hlc_t time)
{
    const struct segment_end *ends = BUF_ITEMS(cursor->ends, struct segment_end);
    for (size_t i = BUF_COUNT(cursor->ends, struct segment_end); i-- != 0;)
        if (strcmp(ends[i].name, name) == 0) return ends[i].to <= time;
    return false;
}

static void forget_earlier_ends(struct archive_cursor *cursor, const struct beginnings *b)
{
    struct segment_end *ends = BUF_ITEMS(cursor->ends, struct segment_end);
    size_t kept = 0;
    for (size_t i = 0; i < BUF_COUNT(cursor->ends, struct segment_end); i++)
        if (strcmp(ends[i].name, b->first) >= 0) ends[kept++] = ends[i];
    cursor->ends.n = kept * sizeof *ends;
}

/* `out` stays empty if none of the listed segments does. A segment that begins earlier is read only if the later ones fail. */
static enum status read_listed(struct archive_cursor *cursor, hlc_t reached, size_t reads_max, struct segment *out)
{
    struct beginnings b = beginnings_for(cursor->run, reached);
    for (size_t i = cursor->names.n / BACKUP_NAME_BYTES; i-- != 0 && reads_max != 0;) {
        const char *name = backup_name_at(&cursor->names, i);
        if (strcmp(name, b.first) < 0) break;
        if (begins_later(name, &b)) continue;
        reads_max--;
        if (is_known_to_end_by(cursor, name, reached)) continue;
        enum status st = segment_read(cursor->run, name, out);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        struct segment_end end = {.to = out->to};
        memcpy(end.name, name, sizeof end.name);
        buf_put(&cursor->ends, &end, sizeof end);
        if (out->from <= reached && reached < out->to) return ST_OK;
        segment_deinit(out);
    }
    return ST_OK;
}

/* It lists only the names that share their beginning with both ends of the window, so a poll costs the same however long the
 * archive is. A standby that catches up finds the next segments in that listing too. */
static enum status find_segment(struct archive_cursor *cursor, hlc_t reached, struct segment *out)
{
    struct beginnings b = beginnings_for(cursor->run, reached);
    *out = (struct segment){0};
    enum status st = read_listed(cursor, reached, 1, out);
    if (st != ST_OK || out->to != 0) return st;
    forget_earlier_ends(cursor, &b);
    size_t shared = 0;
    while (b.first[shared] != 0 && b.first[shared] == b.last[shared]) shared++;
    b.first[shared] = 0;
    buf_clear(&cursor->names);
    st = segment_list_with(cursor->run, b.first, &cursor->names);
    return st == ST_OK ? read_listed(cursor, reached, SIZE_MAX, out) : st;
}

enum status archive_check_chain(struct archive_cursor *cursor, hlc_t reached)
{
    struct beginnings b = beginnings_for(cursor->run, reached);
    struct buf names = {0};
    struct segment next = {0};
    char time[BACKUP_NAME_BYTES];
    enum status st = segment_list(cursor->run, &names);
    bool is_empty = names.n == 0;
    bool goes_on = !is_empty && begins_later(backup_name_at(&names, names.n / BACKUP_NAME_BYTES - 1), &b);
    buf_deinit(&names);
    if (st == ST_OK && is_empty)
        return error_set(&cursor->run->err, ST_NOT_FOUND,
                         "the place has no archive: it was emptied, or is not mounted");
    if (st == ST_OK && goes_on) st = find_segment(cursor, reached, &next); /* that listing may have had it too */
    bool has_hole = st == ST_OK && goes_on && next.to == 0;
    segment_deinit(&next);
    if (!has_hole) return st;
    return error_set(&cursor->run->err, ST_CORRUPT,
                     "the archive lacks what follows %s. This standby can still be promoted; to follow the primary "
                     "again, start a new one in an empty cluster",
                     backup_time_text(hlc_ms(reached) / 1000, time));
}

/* ---- where the step ends ---- */

static enum status read_inventory(struct archive_cursor *cursor, const struct segment *segment)
{
    if (cursor->inventory.encoded.n != 0 && memcmp(cursor->stored.hash, segment->inventory.hash, BLOCK_HASH_BYTES) == 0)
        return ST_OK;
    inventory_deinit(&cursor->inventory);
    cursor->stored = segment->inventory;
    return segment_read_inventory(cursor->run, segment, &cursor->inventory);
}

/* A table that the inventory lacks was dropped with its last changes, which its gap is about. */
static bool is_followed(const struct inventory *inventory, uint32_t id)
{
    for (const struct inventory_table *t = inventory->tables; t < inventory->tables + inventory->table_count; t++)
        if (t->salted_in == id || (t->id == id && !standby_copies(t))) return false;
    return true;
}

static const struct table_gap *gap_at(const struct archive_cursor *cursor, const struct segment *segment,
                                      uint64_t second)
{
    for (size_t i = 0; i < BUF_COUNT(segment->gaps, struct table_gap); i++) {
        const struct table_gap *gap = &BUF_ITEMS(segment->gaps, struct table_gap)[i];
        if (gap_covers(gap, second) && gap->cause != GAP_UNFOLLOWED && is_followed(&cursor->inventory, gap->table))
            return gap;
    }
    return NULL;
}

static uint64_t second_with_enough(const struct backup_run *run, const struct replayed_segment *part)
{
    const struct segment_block *blocks = BUF_ITEMS(part->segment.blocks, struct segment_block);
    uint64_t bytes = 0;
    for (size_t i = 0; i < BUF_COUNT(part->segment.blocks, struct segment_block); i++) {
        if (blocks[i].last_second >= part->first_second) bytes += blocks[i].block.size;
        if (bytes >= (uint64_t)STEP_BLOCKS * run->options.limits.block_bytes)
            return MIN(blocks[i].last_second, part->last_second);
    }
    return part->last_second;
}

/* 0: no second of the part will do. */
static uint64_t choose_end(const struct archive_cursor *cursor, const struct replayed_segment *part,
                           uint64_t least_second)
{
    uint64_t first = MAX(part->first_second, least_second);
    uint64_t wanted = MAX(first, second_with_enough(cursor->run, part));
    if (first > part->last_second) return 0;
    for (uint64_t second = wanted; second >= first; second--)
        if (gap_at(cursor, &part->segment, second) == NULL) return second;
    for (uint64_t second = wanted + 1; second <= part->last_second; second++)
        if (gap_at(cursor, &part->segment, second) == NULL) return second;
    return 0;
}

enum status step_choose(struct archive_cursor *cursor, struct step_bounds bounds, struct step *out)
{
    hlc_t reached = bounds.reached;
    *out = (struct step){0};
    while (out->second == 0 && second_with(reached + 1) <= bounds.latest_second) {
        struct replayed_segment part = {.first_second = second_with(reached + 1)};
        enum status st = find_segment(cursor, reached, &part.segment);
        if (st == ST_OK && part.segment.to != 0) st = read_inventory(cursor, &part.segment);
        part.last_second = MIN(hlc_ms(part.segment.to) / 1000, bounds.latest_second);
        if (st != ST_OK || part.last_second < part.first_second) {
            segment_deinit(&part.segment);
            return st;
        }
        const struct inventory *inventory = &cursor->inventory;
        if (inventory->table_count != 0)
            out->last_table = MAX(out->last_table, inventory->tables[inventory->table_count - 1].id);
        const struct table_gap *gap = gap_at(cursor, &part.segment, part.last_second);
        snprintf(out->waits_for, sizeof out->waits_for, "%s", gap != NULL ? gap->name : "");
        out->second = choose_end(cursor, &part, bounds.least_second);
        if (out->second != 0) part.last_second = out->second;
        part.home = segment_home(part.segment.from);
        reached = second_begins(part.last_second);
        buf_put(&out->parts, &part, sizeof part);
    }
    return ST_OK;
}

const struct segment *step_last_segment(const struct step *step)
{
    return &BUF_ITEMS(step->parts, struct replayed_segment)[BUF_COUNT(step->parts, struct replayed_segment) - 1]
                .segment;
}

void step_deinit(struct step *step)
{
    for (size_t i = 0; i < BUF_COUNT(step->parts, struct replayed_segment); i++)
        segment_deinit(&BUF_ITEMS(step->parts, struct replayed_segment)[i].segment);
    buf_deinit(&step->parts);
}
