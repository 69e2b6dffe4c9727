/* block_search.c - goes through the files of similar tables in step with the rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Any stored block will do, even one whose rows have been overwritten or deleted since, so each file is searched by itself and without a
 * snapshot. The file that had the last block is asked first. The others are read only where that one differs. */
#include "store/engine/share/block_search.h"

#include "base/list.h"
#include "base/mem.h"

enum {
    TABLE_BYTES = sizeof(uint32_t),
    STAMP_BYTES = sizeof(uint64_t),
    AHEAD_BYTES = 128 << 10, /* of rows that wait; a block has less before its last row */
};

/* One table's rows in one file. */
struct source {
    struct link link; /* in block_search.waiting or .open */
    uint32_t table;
    char *path;
    struct buf first, last; /* the file's keys */
    struct sst_reader reader;
};

struct block_search {
    struct engine_iter *pin; /* it keeps compactions from deleting the files */
    uint32_t stamp_at;
    struct list waiting[SIMILAR_TABLES_MAX]; /* by their first keys */
    struct list open;
    struct buf rows; /* lp key, lp value, … */
    size_t taken_bytes;
    size_t rest_of_block; /* rows */
    struct buf key;
    struct block_cursor cursor;
};

struct bytes key_in_table(struct bytes key, uint32_t table, struct buf *out)
{
    ASSERT(key.n >= TABLE_BYTES);
    buf_clear(out);
    buf_put_bytes(out, key);
    put_be32(out->p, table);
    return buf_view(out);
}

/* ---- files ---- */

static struct source *source_of(struct link *k) { return k != NULL ? CONTAINER_OF(k, struct source, link) : NULL; }

struct listing {
    struct list *sources;
    uint32_t table;
};

static void add_source(void *listing, const struct rocks_live_file *file)
{
    const struct listing *l = listing;
    struct source *source = mem_zalloc(sizeof *source);
    source->table = l->table;
    source->path = mem_strdup(file->path);
    buf_put(&source->first, file->keys.lo, file->keys.lo_size);
    buf_put(&source->last, file->keys.hi, file->keys.hi_size);
    list_push_back(l->sources, &source->link);
}

static void free_source(struct source *source)
{
    sst_reader_close(&source->reader);
    buf_deinit(&source->first);
    buf_deinit(&source->last);
    mem_free(source->path);
    mem_free(source);
}

static void free_sources(struct list *sources)
{
    for (struct link *k; (k = list_pop_front(sources)) != NULL;) free_source(source_of(k));
}

struct block_search *block_search_new(struct engine *engine, rocksdb_t *db, const struct ingest_part *part)
{
    struct block_search *s = mem_zalloc(sizeof *s);
    struct buf end = {0};
    s->stamp_at = part->stamp_at;
    s->pin = engine_iter_new(engine, NULL, part->range.lo, part->range.hi, ENGINE_DISK);
    list_init(&s->open);
    for (unsigned i = 0; i < SIMILAR_TABLES_MAX; i++) list_init(&s->waiting[i]);
    for (unsigned i = 0; i < part->similar.count; i++) {
        struct listing listing = {&s->waiting[i], part->similar.ids[i]};
        struct bytes lo = key_in_table(part->range.lo, listing.table, &s->key);
        struct bytes hi = key_in_table(part->range.hi, listing.table, &end);
        rocks_each_file(db, &(struct rocks_range){(const char *)lo.p, (const char *)hi.p, lo.n, hi.n}, add_source,
                        &listing);
    }
    buf_deinit(&end);
    return s;
}

void block_search_free(struct block_search *s)
{
    if (s == NULL) return;
    for (unsigned i = 0; i < SIMILAR_TABLES_MAX; i++) free_sources(&s->waiting[i]);
    free_sources(&s->open);
    engine_iter_free(s->pin);
    buf_deinit(&s->rows);
    buf_deinit(&s->key);
    block_cursor_deinit(&s->cursor);
    mem_free(s);
}

static void take_up_files(struct block_search *s, struct bytes key)
{
    for (struct list *files = s->waiting; files < s->waiting + SIMILAR_TABLES_MAX; files++)
        for (const struct source *next; (next = source_of(list_first(files))) != NULL;) {
            if (bytes_compare(key_in_table(key, next->table, &s->key), buf_view(&next->first)) < 0) break;
            list_push_back(&s->open, list_pop_front(files));
        }
}

/* False: the file is of no more use. */
static bool seek(struct source *source, struct bytes key)
{
    if (bytes_compare(buf_view(&source->last), key) < 0) return false;
    if (source->reader.table == NULL) {
        if (!sst_is_worth_a_link(source->path, source->table)) return false;
        sst_reader_open(&source->reader, source->path);
    }
    sst_reader_seek(&source->reader, key);
    return source->reader.has_entry;
}

/* ---- rows ---- */

static bool are_equal_from(struct bytes a, struct bytes b, size_t from)
{
    return a.n == b.n && a.n >= from && memcmp(a.p + from, b.p + from, a.n - from) == 0;
}

static uint64_t stamp_of(const struct block_search *s, struct bytes value)
{
    return s->stamp_at != 0 && value.n >= s->stamp_at + STAMP_BYTES ? get_u64(value.p + s->stamp_at) : 0;
}

static bool is_copy_of(const struct block_search *s, struct bytes value, struct bytes original, uint64_t stamp)
{
    if (stamp == 0) return bytes_equal(value, original);
    return stamp_of(s, value) == stamp && are_equal_from(value, original, s->stamp_at + STAMP_BYTES) &&
           memcmp(value.p, original.p, s->stamp_at) == 0;
}

static struct reader waiting_rows(const struct block_search *s)
{
    return reader_of(bytes_of(s->rows.p + s->taken_bytes, s->rows.n - s->taken_bytes));
}

/* How many rows the block has, if the next rows are their copies; else 0. */
static size_t match_block(struct block_search *s, struct bytes block, uint64_t stamp)
{
    struct reader rows = waiting_rows(s);
    size_t count = 0;
    for (block_cursor_begin(&s->cursor, block, BLOCK_OF_ROWS); block_cursor_next(&s->cursor); count++) {
        struct bytes key = reader_lp(&rows), value = reader_lp(&rows);
        if (rows.failed || !are_equal_from(key, block_row_key(&s->cursor), TABLE_BYTES) ||
            !is_copy_of(s, value, s->cursor.value, stamp))
            return 0;
    }
    return count;
}

static void find_block(struct block_search *s, struct searched_row *row)
{
    take_up_files(s, row->key);
    for (struct source *source = source_of(list_first(&s->open)), *next; source != NULL; source = next) {
        const struct sst_reader *reader = &source->reader;
        struct bytes key = key_in_table(row->key, source->table, &s->key);
        next = source_of(list_next(&s->open, &source->link));
        if (!seek(source, key)) {
            link_remove(&source->link);
            free_source(source);
            continue;
        }
        if (!reader->begins_block || !bytes_equal(sst_reader_key(reader), key)) continue;
        s->rest_of_block = match_block(s, buf_view(&reader->blocks[DATA_BLOCK]), row->stamp);
        if (s->rest_of_block == 0) continue;
        link_remove(&source->link);
        list_push_front(&s->open, &source->link);
        row->block = reader;
        row->path = source->path;
        return;
    }
}

void block_search_add(struct block_search *s, struct bytes key, struct bytes value)
{
    if (s->taken_bytes >= AHEAD_BYTES) {
        s->rows.n -= s->taken_bytes;
        memmove(s->rows.p, s->rows.p + s->taken_bytes, s->rows.n);
        s->taken_bytes = 0;
    }
    buf_put_lp(&s->rows, key);
    buf_put_lp(&s->rows, value);
}

bool block_search_next(struct block_search *s, bool has_all, struct searched_row *out)
{
    if (s->rows.n - s->taken_bytes <= (has_all ? 0u : AHEAD_BYTES)) return false;
    struct reader rows = waiting_rows(s);
    struct bytes key = reader_lp(&rows), value = reader_lp(&rows);
    ASSERT(!rows.failed);
    *out = (struct searched_row){key, value, .stamp = stamp_of(s, value)};
    if (s->rest_of_block == 0) find_block(s, out);
    if (s->rest_of_block != 0) s->rest_of_block--;
    s->taken_bytes = s->rows.n - reader_left(&rows);
    return true;
}
