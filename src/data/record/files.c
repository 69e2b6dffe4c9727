/* files.c - see files.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A file is named HOUR-NUMBER-LEVEL. It has what one start of the node appended within that hour since 1970, in the intervals
 * of that level. Files are never appended to again once they are closed, which encrypted files require. A file is rewritten
 * under a temporary name, and then gets that of its new level. If a crash leaves both, the finer one is removed.
 *
 * A file is a sequence of blocks, each with rows of one part:
 *
 *   0   u32  CRC-32C of the rest of the block
 *   4   u32  the size of the packed rows
 *   8   u32  the size of the rows
 *   12  u8   the part
 *   13  u64  the earliest time of a row
 *   21  u64  the latest
 *   29       the rows, packed by zstd */
#include "data/record/files.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <zstd.h>

#include "base/buf_array.h"
#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/project_id.h"

#define TEMPORARY_NAME "new"
#define FINE_MS        (3 * RECORD_HOUR_MS) /* for so long after its hour began, a file keeps its intervals */
#define NOTE_REACH_MS  RECORD_HOUR_MS       /* a note is repeated at least this often while its id is in use */

enum {
    HEADER_BYTES = 29,
    BLOCK_BYTES = 1 << 20, /* of rows; a block ends with the row that passes this */
    BLOCK_BYTES_MAX = 2 * BLOCK_BYTES,
    UNWRITTEN_BYTES_MAX = 4 << 20,
    FILES_MAX = 2000,
    FILES_TO_FILL = 16, /* a file is closed when it has this part of the bound */
    FILE_BYTES_MAX = 8 << 20,
    REWRITES_AT_ONCE = 4,
    PATH_BYTES = 640,
};

static const uint64_t level_steps_ms[] = {0, RECORD_MINUTE_MS, 10 * RECORD_MINUTE_MS, RECORD_HOUR_MS};
enum { LAST_LEVEL = ARRAY_COUNT(level_steps_ms) - 1 };

struct file {
    uint64_t hour, number, level, bytes;
    bool knows_projects;
    struct map projects; /* that have rows in it */
};

struct record_files {
    struct env *env;
    char dir[512];
    uint64_t bytes_max;
    struct buf list;       /* struct file, by number */
    struct env_file *open; /* the last of the list; or NULL */
    struct map open_notes; /* the hashes of its notes' keys */
    struct buf unwritten;  /* rows */
    uint64_t last_number;
};

static size_t file_count(const struct record_files *f) { return BUF_COUNT(f->list, struct file); }
static struct file *file_at(const struct record_files *f, size_t i) { return &BUF_ITEMS(f->list, struct file)[i]; }
static bool is_open(const struct record_files *f, size_t i) { return f->open != NULL && i + 1 == file_count(f); }

static const char *path_of(const struct record_files *f, const struct file *file, char out[PATH_BYTES])
{
    if (file == NULL) snprintf(out, PATH_BYTES, "%s/" TEMPORARY_NAME, f->dir);
    else
        snprintf(out, PATH_BYTES, "%s/%" PRIu64 "-%" PRIu64 "-%" PRIu64, f->dir, file->hour, file->number, file->level);
    return out;
}

static void unlink_file(const struct record_files *f, const struct file *file)
{
    char path[PATH_BYTES];
    struct error ignored;
    (void)env_unlink(f->env, path_of(f, file, path), &ignored);
}

static void close_file(struct record_files *f)
{
    env_file_close(f->open);
    f->open = NULL;
    map_deinit(&f->open_notes);
}

static void remove_file(struct record_files *f, size_t i)
{
    if (is_open(f, i)) close_file(f);
    unlink_file(f, file_at(f, i));
    map_deinit(&file_at(f, i)->projects);
    memmove(file_at(f, i), file_at(f, i) + 1, (file_count(f) - i - 1) * sizeof(struct file));
    f->list.n -= sizeof(struct file);
}

static uint64_t total_bytes(const struct record_files *f)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < file_count(f); i++) bytes += file_at(f, i)->bytes;
    return bytes;
}

/* ---- opening ---- */

static bool take_number(const char **text, char end, uint64_t *out)
{
    const char *after = strchr(*text, end);
    if (after == NULL || !bytes_to_u64(bytes_of(*text, (size_t)(after - *text)), out)) return false;
    *text = after + 1;
    return *out <= UINT32_MAX;
}

static void list_file(void *ctx, const char *name)
{
    struct record_files *f = ctx;
    struct file file = {0};
    struct env_file *opened = NULL;
    struct error ignored;
    char path[PATH_BYTES];
    if (take_number(&name, '-', &file.hour) && take_number(&name, '-', &file.number) &&
        take_number(&name, 0, &file.level) && file.level <= LAST_LEVEL &&
        env_file_open(f->env, path_of(f, &file, path), ENV_READ, &opened, &ignored) == ST_OK) {
        if (env_file_size(opened, &file.bytes, &ignored) != ST_OK) file.bytes = 0;
        buf_put(&f->list, &file, sizeof file);
        f->last_number = MAX(f->last_number, file.number);
    }
    env_file_close(opened);
}

static int by_number(const void *a, const void *b)
{
    const struct file *x = a, *y = b;
    return x->number != y->number ? (x->number < y->number ? -1 : 1) : (x->level > y->level) - (x->level < y->level);
}

struct record_files *record_files_open(struct env *env, const char *dir, uint64_t bytes_max)
{
    struct record_files *f = mem_zalloc(sizeof *f);
    struct error ignored;
    *f = (struct record_files){env, .bytes_max = bytes_max};
    snprintf(f->dir, sizeof f->dir, "%s", dir);
    unlink_file(f, NULL);
    (void)env_dir_list(env, dir, list_file, f, &ignored);
    if (f->list.n != 0) qsort(f->list.p, file_count(f), sizeof(struct file), by_number);
    for (size_t i = file_count(f); i-- > 0;)
        if (bytes_max == 0 || (i + 1 < file_count(f) && file_at(f, i)->number == file_at(f, i + 1)->number))
            remove_file(f, i);
    return f;
}

void record_files_close(struct record_files *f)
{
    close_file(f);
    for (size_t i = 0; i < file_count(f); i++) map_deinit(&file_at(f, i)->projects);
    buf_deinit(&f->list);
    buf_deinit(&f->unwritten);
    mem_free(f);
}

/* ---- blocks ---- */

struct packer {
    struct block {
        struct buf rows;
        uint64_t first_ms, last_ms;
    } blocks[RECORD_PARTS];
    struct buf packed;
};

static void end_block(struct packer *packer, enum record_part part)
{
    struct block *block = &packer->blocks[part];
    if (block->rows.n == 0) return;
    size_t bound = ZSTD_compressBound(block->rows.n);
    uint8_t *header = buf_extend(&packer->packed, HEADER_BYTES + bound);
    size_t size = ZSTD_compress(header + HEADER_BYTES, bound, block->rows.p, block->rows.n, 1);
    ASSERT(!ZSTD_isError(size));
    put_u32(header + 4, (uint32_t)size);
    put_u32(header + 8, (uint32_t)block->rows.n);
    header[12] = (uint8_t)part;
    put_u64(header + 13, block->first_ms);
    put_u64(header + 21, block->last_ms);
    put_u32(header, crc32c(0, header + 4, HEADER_BYTES - 4 + size));
    packer->packed.n -= bound - size;
    buf_deinit(&block->rows);
}

static void pack_row(struct packer *packer, const struct record_row *row)
{
    struct block *block = &packer->blocks[row->part];
    block->first_ms = block->rows.n == 0 ? row->first_ms : MIN(block->first_ms, row->first_ms);
    block->last_ms = block->rows.n == 0 ? row->last_ms : MAX(block->last_ms, row->last_ms);
    record_row_put(row, &block->rows);
    if (block->rows.n >= BLOCK_BYTES) end_block(packer, row->part);
}

static void end_blocks(struct packer *packer)
{
    for (enum record_part part = 0; part < RECORD_PARTS; part++) end_block(packer, part);
}

struct scan {
    uint32_t parts;
    uint64_t first_ms, last_ms;
    void (*each)(void *ctx, const struct record_row *row); /* it may also get other rows */
    void *ctx;
};

static void scan_rows(struct bytes rows, const struct scan *scan)
{
    struct record_row row;
    for (struct reader in = reader_of(rows); record_row_next(&in, &row);) scan->each(scan->ctx, &row);
}

static void scan_block(struct env_file *file, uint64_t offset, const uint8_t *header, const struct scan *scan)
{
    size_t packed_bytes = get_u32(header + 4), row_bytes = get_u32(header + 8);
    uint8_t *packed = mem_alloc(packed_bytes + row_bytes + 1), *rows = packed + packed_bytes;
    struct error ignored;
    if (env_file_read(file, offset + HEADER_BYTES, packed, packed_bytes, &ignored) == ST_OK &&
        get_u32(header) == crc32c(crc32c(0, header + 4, HEADER_BYTES - 4), packed, packed_bytes) &&
        ZSTD_decompress(rows, row_bytes, packed, packed_bytes) == row_bytes)
        scan_rows(bytes_of(rows, row_bytes), scan);
    mem_free(packed);
}

/* Returns false if the file can't be opened. */
static bool scan_file(const struct record_files *f, const struct file *listed, const struct scan *scan)
{
    struct env_file *file = NULL;
    struct error ignored;
    char path[PATH_BYTES];
    uint8_t header[HEADER_BYTES];
    if (env_file_open(f->env, path_of(f, listed, path), ENV_READ, &file, &ignored) != ST_OK) return false;
    for (uint64_t offset = 0; offset + HEADER_BYTES <= listed->bytes; offset += HEADER_BYTES + get_u32(header + 4)) {
        if (env_file_read(file, offset, header, HEADER_BYTES, &ignored) != ST_OK || get_u32(header + 4) == 0 ||
            get_u32(header + 4) > BLOCK_BYTES_MAX || get_u32(header + 8) > BLOCK_BYTES_MAX)
            break;
        if (header[12] < RECORD_PARTS && (scan->parts & RECORD_PART(header[12])) != 0 &&
            get_u64(header + 13) <= scan->last_ms && get_u64(header + 21) >= scan->first_ms)
            scan_block(file, offset, header, scan);
    }
    env_file_close(file);
    return true;
}

/* ---- appending ---- */

static uint64_t file_bytes_max(const struct record_files *f)
{
    return MIN(f->bytes_max / FILES_TO_FILL, FILE_BYTES_MAX);
}

static bool open_file(struct record_files *f, uint64_t now_ms)
{
    struct file file = {now_ms / RECORD_HOUR_MS, f->last_number + 1, .knows_projects = true};
    struct error ignored;
    char path[PATH_BYTES];
    if (f->open != NULL) {
        const struct file *last = file_at(f, file_count(f) - 1);
        if (last->hour == file.hour && last->bytes < file_bytes_max(f)) return true;
        close_file(f);
    }
    f->last_number = file.number;
    if (env_dir_create(f->env, f->dir, &ignored) != ST_OK ||
        env_file_open(f->env, path_of(f, &file, path), ENV_CREATE, &f->open, &ignored) != ST_OK)
        return false;
    buf_put(&f->list, &file, sizeof file);
    return true;
}

static bool is_repeated_note(struct record_files *f, const struct record_row *row)
{
    if (!record_is_note(row->part)) return false;
    uint64_t ids[] = {row->part, row->project, row->query_id, row->plan_id};
    return map_set(&f->open_notes, hash64(bytes_of(ids, sizeof ids), 0), f) != NULL;
}

static bool write_rows(struct record_files *f)
{
    struct packer packer = {0};
    struct record_row row;
    struct error ignored;
    struct file *file = file_at(f, file_count(f) - 1);
    for (struct reader in = reader_of(buf_view(&f->unwritten)); record_row_next(&in, &row);) {
        if (!is_repeated_note(f, &row)) pack_row(&packer, &row);
        map_set(&file->projects, row.project, f);
    }
    end_blocks(&packer);
    size_t size = packer.packed.n;
    while (file_count(f) > 1 && (total_bytes(f) + size > f->bytes_max || file_count(f) > FILES_MAX)) remove_file(f, 0);
    file = file_at(f, file_count(f) - 1);
    bool fits = size != 0 && file->bytes + size <= f->bytes_max; /* else the rows are given up */
    bool has_failed = fits && env_file_write(f->open, file->bytes, packer.packed.p, size, &ignored) != ST_OK;
    buf_deinit(&packer.packed);
    if (fits && !has_failed) file->bytes += size;
    else if (has_failed && file->bytes == 0) remove_file(f, file_count(f) - 1);
    else if (size != 0) close_file(f); /* as it lacks the notes that it is thought to have */
    return !has_failed;
}

void record_files_append(struct record_files *f, struct bytes rows, uint64_t now_ms, bool has_room)
{
    struct reader kept = reader_of(buf_view(&f->unwritten));
    struct record_row oldest;
    while (reader_left(&kept) + rows.n > UNWRITTEN_BYTES_MAX && record_row_next(&kept, &oldest)) continue;
    buf_consume(&f->unwritten, f->unwritten.n - reader_left(&kept));
    buf_put_bytes(&f->unwritten, rows);
    if (f->unwritten.n != 0 && has_room && f->bytes_max != 0 && open_file(f, now_ms) && write_rows(f))
        buf_deinit(&f->unwritten);
}

/* ---- tidying ---- */

static int by_id(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return (x > y) - (x < y);
}

static bool is_gone(const struct record_projects *projects, uint64_t project)
{
    uint32_t id = (uint32_t)project;
    return id != PROJECT_DEFAULT && id <= projects->last_id &&
           (projects->count == 0 || bsearch(&id, projects->ids, projects->count, sizeof id, by_id) == NULL);
}

static bool has_gone_project(const struct file *file, const struct record_projects *projects)
{
    uint64_t id;
    void *ignored;
    for (size_t at = 0; map_each(&file->projects, &at, &id, &ignored);)
        if (is_gone(projects, id)) return true;
    return false;
}

struct rewrite {
    const struct record_projects *projects;
    struct record_table merged;
    struct packer packer;
    struct map kept_projects;
};

static void pack_merged(struct rewrite *r)
{
    for (size_t i = 0; i < record_table_size(&r->merged); i++) pack_row(&r->packer, record_table_at(&r->merged, i));
    record_table_clear(&r->merged);
}

/* An event keeps its own time until the last level. */
static void rewrite_row(void *ctx, const struct record_row *row)
{
    struct rewrite *r = ctx;
    uint64_t step_ms = r->merged.intervals.step_ms;
    if (is_gone(r->projects, row->project)) return;
    map_set(&r->kept_projects, row->project, r);
    if (step_ms == 0 || (row->part == RECORD_EVENT && step_ms < RECORD_HOUR_MS)) pack_row(&r->packer, row);
    else record_table_add(&r->merged, row);
    if (r->merged.bytes >= RECORD_TABLE_BYTES) pack_merged(r);
}

static bool replace_file(struct record_files *f, const struct file *file, struct bytes content)
{
    struct env_file *fresh = NULL;
    struct error ignored;
    char from[PATH_BYTES], to[PATH_BYTES];
    bool ok = env_file_open(f->env, path_of(f, NULL, from), ENV_CREATE, &fresh, &ignored) == ST_OK &&
              (content.n == 0 || env_file_write(fresh, 0, content.p, content.n, &ignored) == ST_OK) &&
              env_file_sync(fresh, &ignored) == ST_OK;
    env_file_close(fresh);
    ok = ok && env_rename(f->env, from, path_of(f, file, to), &ignored) == ST_OK;
    if (!ok) unlink_file(f, NULL);
    return ok;
}

static void rewrite_file(struct record_files *f, size_t i, uint64_t level, const struct record_projects *projects)
{
    struct rewrite r = {projects, {{0, level_steps_ms[level]}, SIZE_MAX}};
    struct file *file = file_at(f, i);
    if (is_open(f, i)) close_file(f);
    bool is_read = scan_file(f, file, &(struct scan){UINT32_MAX, 0, UINT64_MAX, rewrite_row, &r});
    pack_merged(&r);
    end_blocks(&r.packer);
    struct file fresh = {file->hour, file->number, level, r.packer.packed.n, true, r.kept_projects};
    if (is_read && replace_file(f, &fresh, buf_view(&r.packer.packed))) {
        if (level != file->level) unlink_file(f, file);
        r.kept_projects = file->projects;
        *file = fresh;
    }
    map_deinit(&r.kept_projects);
    buf_deinit(&r.packer.packed);
}

static void note_project(void *file, const struct record_row *row)
{
    map_set(&((struct file *)file)->projects, row->project, file);
}

/* The oldest file of the finest level, or the count of files if none can be merged further. */
static size_t finest_file(const struct record_files *f)
{
    for (uint64_t level = 0; level < LAST_LEVEL; level++)
        for (size_t i = 0; i < file_count(f); i++)
            if (file_at(f, i)->level == level && !is_open(f, i) &&
                (level != 0 || file_at(f, i)->bytes >= file_bytes_max(f)))
                return i;
    return file_count(f);
}

/* Returns false if there was nothing to do. A rewrite needs room for a second copy, which the last quarter of the bound gives. */
static bool tidy_one(struct record_files *f, const struct record_projects *projects, uint64_t now_ms)
{
    size_t finest = finest_file(f);
    if (total_bytes(f) > f->bytes_max / 4 * 3) {
        if (finest < file_count(f)) rewrite_file(f, finest, file_at(f, finest)->level + 1, projects);
        else remove_file(f, 0);
        return true;
    }
    for (size_t i = file_count(f); i-- > 0;) {
        struct file *file = file_at(f, i);
        bool is_old = file->level == 0 && !is_open(f, i) && file->hour * RECORD_HOUR_MS + FINE_MS <= now_ms;
        if (is_old || has_gone_project(file, projects)) rewrite_file(f, i, file->level + is_old, projects);
        else if (file->knows_projects || projects->last_id == projects->count) continue;
        else file->knows_projects = scan_file(f, file, &(struct scan){UINT32_MAX, 0, UINT64_MAX, note_project, file});
        return true;
    }
    return false;
}

void record_files_tidy(struct record_files *f, struct record_projects projects, uint64_t now_ms, bool has_room)
{
    for (size_t i = file_count(f); i-- > 0;)
        if ((file_at(f, i)->hour + 1) * RECORD_HOUR_MS + RECORD_KEPT_MS <= now_ms) remove_file(f, i);
    for (int round = 0; has_room && round < REWRITES_AT_ONCE && tidy_one(f, &projects, now_ms); round++) continue;
}

/* ---- answering ---- */

struct answer {
    const struct record_question *question;
    struct record_table *out;
    struct map ids; /* of the queries and plans in `out` */
};

static uint64_t id_of(const struct record_row *row, uint64_t plan_id)
{
    return hash_u64(hash_u64(row->project ^ row->query_id) ^ plan_id);
}

static void choose_row(void *ctx, const struct record_row *row)
{
    struct answer *a = ctx;
    if (record_is_note(row->part) || !record_question_chooses(a->question, row)) return;
    record_table_add(a->out, row);
    if (row->query_id == 0 || a->out->is_cut) return;
    map_set(&a->ids, id_of(row, 0), a);
    map_set(&a->ids, id_of(row, row->plan_id), a);
}

static void choose_note(void *ctx, const struct record_row *row)
{
    struct answer *a = ctx;
    if (record_is_note(row->part) && (a->question->parts & RECORD_PART(row->part)) != 0 &&
        map_get(&a->ids, id_of(row, row->plan_id)) != NULL)
        record_table_add(a->out, row);
}

/* The rows of a file can be older than its hour, if they had to wait in memory. */
static void scan_all(const struct record_files *f, const struct scan *scan, const bool *is_full)
{
    scan_rows(buf_view(&f->unwritten), scan);
    for (size_t i = file_count(f); scan->parts != 0 && !*is_full && i-- > 0;) {
        uint64_t start_ms = file_at(f, i)->hour * RECORD_HOUR_MS;
        if (start_ms + RECORD_HOUR_MS + RECORD_MINUTE_MS >= scan->first_ms &&
            start_ms - MIN(start_ms, RECORD_DAY_MS) <= scan->last_ms)
            scan_file(f, file_at(f, i), scan);
    }
}

void record_files_answer(struct record_files *f, const struct record_question *question, struct record_table *out)
{
    struct answer a = {question, out};
    uint32_t row_parts = question->parts & (RECORD_PART(RECORD_TEXT) - 1);
    uint64_t first_ms = record_question_first_ms(question), until_ms = MIN(question->until_ms, UINT64_MAX / 2);
    size_t bytes_max = out->bytes_max != 0 ? out->bytes_max : RECORD_TABLE_BYTES;
    out->intervals = question->intervals;
    out->bytes_max = bytes_max / 4 * 3; /* the rest is for notes */
    scan_all(f, &(struct scan){row_parts, first_ms, until_ms, choose_row, &a}, &out->is_cut);
    out->bytes_max = bytes_max;
    struct scan notes = {question->parts & ~row_parts, first_ms - MIN(first_ms, NOTE_REACH_MS),
                         until_ms + NOTE_REACH_MS, choose_note, &a};
    if (a.ids.count != 0) scan_all(f, &notes, &(bool){false});
    map_deinit(&a.ids);
}
