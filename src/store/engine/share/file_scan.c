/* file_scan.c - merges the table files of a range, and leaves every doubtful key to RocksDB.
 * SPDX-License-Identifier: Apache-2.0
 *
 * RocksDB's iterator does not tell which block a row is from, and takes several times as long as reading the block does.
 *
 * After a flush, the files that are live at any one time hold all that the snapshot shows. So a key that no file has is absent. An entry is
 * the snapshot's row if it is a value, is not newer than the snapshot, is its file's newest of that key, and no other entry or range
 * tombstone of any file has that key. Nothing else is decided here: all other keys are read by an iterator. So is all the rest, once a file
 * can't be read. */
#include "store/engine/share/file_scan.h"

#include "base/list.h"
#include "base/mem.h"
#include "store/engine/engine_internal.h"

enum {
    CLEAR_ROWS_MIN = 16, /* between two doubtful keys; fewer are not worth the seek that follows them */
    ASKED_ROWS_MAX = 4096,
};

struct source {
    struct link link; /* in file_scan.waiting or .open */
    char *path;
    struct buf first, last; /* keys */
    uint64_t sequence_min;
    struct sst_reader reader;
    struct buf clear_until; /* none of its range tombstones has a key from the scan's position up to this one */
    enum { UNMEASURED, WORTH_A_LINK, NOT_WORTH_A_LINK } worth;
};

struct file_scan {
    struct engine *engine;
    const struct engine_snapshot *snapshot;
    uint64_t sequence;
    struct sharing_writer *writer;
    struct engine_iter
        *pin; /* it keeps compactions from deleting the files, but for one that ends just as they are listed */
    uint8_t table_lo[4], table_hi[4];
    struct list waiting, open;
    bool has_failed;
    struct buf position; /* all rows below it have been shown */
    size_t asked_rows;   /* how many the iterator shows at the next doubtful key */

    /* Of one range. */
    struct engine_range range;
    struct engine_iter *rows; /* NULL until it is needed */
    bool (*each)(void *ctx, struct bytes key, struct bytes value);
    void *ctx;
};

static void set_key(struct buf *b, struct bytes key)
{
    buf_clear(b);
    buf_put_bytes(b, key);
}

static bool is_below(struct bytes a, struct bytes b) { return bytes_compare(a, b) < 0; }
static struct bytes lower_of(struct bytes a, struct bytes b) { return is_below(a, b) ? a : b; }
static struct bytes table_end(const struct file_scan *s) { return bytes_of(s->table_hi, sizeof s->table_hi); }
static struct source *source_of(struct link *k) { return k != NULL ? CONTAINER_OF(k, struct source, link) : NULL; }

/* ---- files ---- */

static void add_source(void *scan, const struct rocks_live_file *file)
{
    struct source *source = mem_zalloc(sizeof *source);
    source->path = mem_strdup(file->path);
    source->sequence_min = file->sequence_min;
    buf_put(&source->first, file->keys.lo, file->keys.lo_size);
    buf_put(&source->last, file->keys.hi, file->keys.hi_size);
    list_push_back(&((struct file_scan *)scan)->waiting, &source->link);
}

static void free_source(struct source *source)
{
    sst_reader_close(&source->reader);
    buf_deinit(&source->first);
    buf_deinit(&source->last);
    buf_deinit(&source->clear_until);
    mem_free(source->path);
    mem_free(source);
}

struct file_scan *file_scan_new(struct engine *engine, rocksdb_t *db, const struct engine_snapshot *snapshot,
                                struct bytes lo, struct sharing_writer *writer)
{
    struct file_scan *s = mem_alloc(sizeof *s);
    uint64_t sequence = rocks_snapshot_sequence((const rocksdb_snapshot_t *)engine_snapshot_inner(snapshot));
    *s = (struct file_scan){engine, snapshot, sequence, writer, .asked_rows = 1};
    ASSERT(get_be32(lo.p) != UINT32_MAX);
    put_be32(s->table_lo, get_be32(lo.p));
    put_be32(s->table_hi, get_be32(lo.p) + 1);
    list_init(&s->waiting);
    list_init(&s->open);
    s->pin = engine_iter_new(engine, snapshot, lo, table_end(s), ENGINE_DISK);
    rocks_each_file(db, &(struct rocks_range){(const char *)lo.p, (const char *)s->table_hi, lo.n, sizeof s->table_hi},
                    add_source, s);
    return s;
}

void file_scan_free(struct file_scan *s)
{
    if (s == NULL) return;
    for (struct link *k; (k = list_pop_front(&s->waiting)) != NULL || (k = list_pop_front(&s->open)) != NULL;)
        free_source(source_of(k));
    engine_iter_free(s->pin);
    buf_deinit(&s->position);
    mem_free(s);
}

static bool is_worth_a_link(const struct file_scan *s, struct source *source)
{
    if (source->worth == UNMEASURED)
        source->worth = sst_is_worth_a_link(source->path, get_be32(s->table_lo)) ? WORTH_A_LINK : NOT_WORTH_A_LINK;
    return source->worth == WORTH_A_LINK;
}

/* Brings the open files to the position, and closes those that end below it. Returns the one with the lowest entry, or NULL. */
static struct source *seek_open_files(struct file_scan *s)
{
    struct source *lowest = NULL, *next;
    for (struct source *source = source_of(list_first(&s->open)); source != NULL; source = next) {
        struct sst_reader *reader = &source->reader;
        next = source_of(list_next(&s->open, &source->link));
        if (is_below(buf_view(&source->last), buf_view(&s->position))) {
            link_remove(&source->link);
            free_source(source);
            continue;
        }
        if (reader->table == NULL) sst_reader_open(reader, source->path);
        sst_reader_seek(reader, buf_view(&s->position));
        s->has_failed |= reader->has_failed;
        if (reader->has_entry && (lowest == NULL || is_below(sst_reader_key(reader), sst_reader_key(&lowest->reader))))
            lowest = source;
    }
    return lowest;
}

/* The file with the range's next entry; NULL: there is none. All files that begin at or below that entry are open then. */
static struct source *find_next_entry(struct file_scan *s)
{
    for (;;) {
        struct source *lowest = seek_open_files(s), *next = source_of(list_first(&s->waiting));
        struct bytes key = lowest != NULL ? lower_of(sst_reader_key(&lowest->reader), s->range.hi) : s->range.hi;
        if (s->has_failed || next == NULL || is_below(key, buf_view(&next->first)))
            return is_below(key, s->range.hi) ? lowest : NULL;
        list_push_back(&s->open, list_pop_front(&s->waiting));
    }
}

static struct bytes next_tombstone(struct file_scan *s, struct source *source)
{
    struct bytes position = buf_view(&s->position);
    struct block_cursor c = {0};
    if (is_below(position, buf_view(&source->clear_until))) return buf_view(&source->clear_until);
    set_key(&source->clear_until, table_end(s));
    if (source->reader.tombstones.n != 0) block_cursor_begin(&c, buf_view(&source->reader.tombstones), BLOCK_OF_ROWS);
    while (block_cursor_next(&c))
        if (is_below(position, c.value) && is_below(block_row_key(&c), buf_view(&source->clear_until)))
            set_key(&source->clear_until, block_row_key(&c));
    s->has_failed |= c.entries.failed;
    block_cursor_deinit(&c);
    return buf_view(&source->clear_until);
}

/* Up to which key only the entries of this file count. */
static struct bytes alone_until(struct file_scan *s, const struct source *own)
{
    const struct source *waiting = source_of(list_first(&s->waiting));
    struct bytes end = waiting != NULL ? lower_of(buf_view(&waiting->first), s->range.hi) : s->range.hi;
    for (struct link *k = list_first(&s->open); k != NULL; k = list_next(&s->open, k)) {
        struct source *source = source_of(k);
        if (source != own && source->reader.has_entry) end = lower_of(end, sst_reader_key(&source->reader));
        end = lower_of(end, next_tombstone(s, source));
    }
    return end;
}

/* ---- rows. Both ways return ST_CANCELLED if no more are wanted ---- */

static enum status show_from_file(struct file_scan *s, struct source *source, size_t *out_count, struct error *err)
{
    struct sst_reader *reader = &source->reader;
    const struct block_cursor *entry = &reader->cursors[DATA_BLOCK];
    set_key(&s->position, sst_reader_key(reader));
    struct bytes end = alone_until(s, source);
    for (*out_count = 0; !s->has_failed && reader->has_entry && is_below(block_row_key(entry), end); ++*out_count) {
        uint64_t tag = block_row_tag(entry);
        if ((uint8_t)tag != KIND_VALUE || MAX(tag >> 8, source->sequence_min) > s->sequence) break;
        bool offers = reader->begins_block && is_worth_a_link(s, source);
        enum status st = offers ? sharing_writer_offer(s->writer, reader, source->path, err) : ST_OK;
        if (st != ST_OK) return st;
        if (!s->each(s->ctx, block_row_key(entry), entry->value)) return ST_CANCELLED;
        sst_reader_next(reader);
    }
    if (*out_count == 0) return ST_OK;
    /* A reader without an entry still has the key of its last one. */
    s->has_failed |= reader->has_failed;
    set_key(&s->position, lower_of(block_row_key(entry), end));
    if (!reader->has_entry) buf_put_u8(&s->position, 0);
    return ST_OK;
}

static enum status show_from_iterator(struct file_scan *s, size_t count, struct error *err)
{
    if (s->rows == NULL) s->rows = engine_iter_new(s->engine, s->snapshot, s->range.lo, s->range.hi, ENGINE_DISK);
    for (engine_iter_seek(s->rows, buf_view(&s->position)); engine_iter_valid(s->rows) && count != 0; count--) {
        if (!s->each(s->ctx, engine_iter_key(s->rows), engine_iter_value(s->rows))) return ST_CANCELLED;
        engine_iter_next(s->rows);
    }
    set_key(&s->position, engine_iter_valid(s->rows) ? engine_iter_key(s->rows) : s->range.hi);
    return engine_iter_status(s->rows, err);
}

static enum status show_rows(struct file_scan *s, struct error *err)
{
    enum status st = ST_OK;
    while (st == ST_OK) {
        struct source *source = s->has_failed ? NULL : find_next_entry(s);
        size_t count;
        if (s->has_failed) return show_from_iterator(s, SIZE_MAX, err);
        if (source == NULL) break;
        st = show_from_file(s, source, &count, err);
        if (count >= CLEAR_ROWS_MIN) s->asked_rows = 1;
        if (st != ST_OK || count != 0) continue;
        st = show_from_iterator(s, s->asked_rows, err);
        s->asked_rows = MIN(2 * s->asked_rows, (size_t)ASKED_ROWS_MAX);
    }
    return st;
}

enum status file_scan_range(struct file_scan *s, struct engine_range range,
                            bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx, struct error *err)
{
    ASSERT(get_be32(range.lo.p) == get_be32(s->table_lo));
    ASSERT(!is_below(range.lo, buf_view(&s->position)) && is_below(range.lo, range.hi));
    set_key(&s->position, range.lo);
    s->range = range;
    s->each = each;
    s->ctx = ctx;
    enum status st = show_rows(s, err);
    set_key(&s->position, range.hi);
    engine_iter_free(s->rows);
    s->rows = NULL;
    return st == ST_CANCELLED ? ST_OK : st;
}
