/* replay_tables.c - applies the archive's changes to the tables of a backup.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The changes of a table are numbered from 1, and the backup's records have the number 0. There are three passes:
 *   1. The archive's changes go into a sort (replay_sort.h), and their keys into a Bloom filter.
 *   2. The backup's records go into the sort if the filter has their key. The others stay, and a block of only such is shared.
 *   3. The sort gives what each key has become, which is written unless it was erased later.
 * The backup's layers stay layers, so a shared block may have keys that they replace. Those never go into the sort.
 * So memory is fixed, and a restore still writes each key once. A false hit of the filter only sends a key through the sort.
 *
 * Blobs go the same way. A changed one is a head whose value is the address of its home and its chunks, and the chunks that a blob
 * has in the backup are its elements. */
#include "backup/replay/replay.h"
#include "backup/replay/replay_sort.h"
#include "backup/repository/block_list.h"
#include "backup/repository/row_set.h"
#include "base/hash.h"
#include "base/mem.h"

/* The filter takes one share of limits.replay_bytes, and the sort the others. */
enum { BLOCK_BYTES_FACTOR = 4, RECORD_BYTES = 64 << 10, MEMORY_SHARES = 8, FILTER_PROBES = 3 };

struct erasure {
    uint64_t number;
    struct buf lo, hi, suffix;
};

/* Cuts records into the blocks of one range. */
struct range_writer {
    struct manifest_range range;
    struct block_list_writer list;
    struct buf records, elements;
    struct table_block open;
};

struct replayed_table {
    uint32_t index;      /* in the manifest */
    uint64_t number;     /* of the last change */
    uint64_t key_number; /* of the last CHANGE_KEY */
    uint64_t emptied_by; /* 0: never */
    struct buf erasures; /* struct erasure */
};

struct table_replay {
    struct replay *replay;
    struct map tables;                  /* by id */
    const struct replayed_table *files; /* NULL: it is not among them */
    struct block_list_writer chunks;
    struct replay_sort sort;
    uint8_t *filter;
    size_t filter_bytes;
    struct manifest_range *rewritten; /* for each range of the backup */
};

static enum status damaged(struct replay *replay)
{
    return error_set(&replay->run->err, ST_CORRUPT, "the archive is damaged: a change can't be decoded");
}

static void set_bytes(struct buf *out, struct bytes content)
{
    buf_clear(out);
    buf_put_bytes(out, content);
}

/* ---- keys that may have changed ---- */

static uint64_t filter_bit(const struct table_replay *all, uint64_t hash, unsigned probe)
{
    return hash_u64(hash + probe) % (8 * (uint64_t)all->filter_bytes);
}

static void filter_add(struct table_replay *all, const struct replayed_table *t, struct bytes key)
{
    uint64_t hash = hash64(key, t->index);
    for (unsigned probe = 0; probe < FILTER_PROBES; probe++) {
        uint64_t bit = filter_bit(all, hash, probe);
        all->filter[bit / 8] |= (uint8_t)(1u << bit % 8);
    }
}

static bool may_have_changed(const struct table_replay *all, const struct replayed_table *t, struct bytes key)
{
    uint64_t hash = hash64(key, t->index);
    for (unsigned probe = 0; probe < FILTER_PROBES; probe++) {
        uint64_t bit = filter_bit(all, hash, probe);
        if ((all->filter[bit / 8] >> bit % 8 & 1) == 0) return false;
    }
    return true;
}

/* `head` is the piece that the record's head becomes, but for its key and value. */
static enum status sort_record(struct table_replay *all, struct piece head, const struct key_record *record,
                               struct error *err)
{
    struct reader in = reader_of(record->elements);
    head.key = record->key;
    head.value = record->head;
    enum status st = record->head.n != 0 ? replay_sort_add(&all->sort, &head, err) : ST_OK;
    for (struct txn_element e; st == ST_OK && txn_element_get(&in, &e);) {
        struct piece piece = {
            head.table, e.deleted ? PIECE_DELETED : PIECE_ELEMENT, false, head.number, head.key, e.name, e.value};
        st = replay_sort_add(&all->sort, &piece, err);
    }
    return st == ST_OK && in.failed ? error_set(err, ST_CORRUPT, "the elements of a key can't be decoded") : st;
}

/* ---- the first pass ---- */

static enum status note_key(struct table_replay *all, struct replayed_table *t, const struct key_change *change)
{
    struct error *err = &all->replay->run->err;
    struct reader in = reader_of(change->content);
    struct key_record record;
    if (!key_record_get(&in, &record) || (change->kind == CHANGE_PATCH && record.head.n == 0))
        return damaged(all->replay);
    filter_add(all, t, record.key);
    if (change->kind == CHANGE_PATCH)
        return sort_record(all, (struct piece){t->index, PIECE_PATCH, .number = t->number}, &record, err);
    if (change->kind == CHANGE_KEY) t->key_number = t->number;
    /* A key of several records is replaced from its first on, and exists once its last has brought the head. */
    struct piece gone = {t->index, PIECE_GONE, .number = t->number, .key = record.key};
    bool is_gone = change->kind == CHANGE_GONE || (change->kind == CHANGE_KEY && record.head.n == 0);
    enum status st = is_gone ? replay_sort_add(&all->sort, &gone, err) : ST_OK;
    if (st != ST_OK || change->kind == CHANGE_GONE) return st;
    return sort_record(all, (struct piece){t->index, PIECE_HEAD, .number = t->key_number}, &record, err);
}

/* The ops that erase one range differ only in where they begin, and nothing is written there between them. */
static bool note_erasure(struct replayed_table *t, struct bytes content)
{
    struct reader in = reader_of(content);
    struct bytes lo = reader_lp(&in), hi = reader_lp(&in), suffix = reader_lp(&in);
    struct erasure *e = BUF_ITEMS(t->erasures, struct erasure);
    size_t count = BUF_COUNT(t->erasures, struct erasure), i = 0;
    if (lo.n + hi.n + suffix.n == 0) {
        t->emptied_by = t->number;
        return reader_done(&in);
    }
    while (i < count && !(bytes_equal(buf_view(&e[i].hi), hi) && bytes_equal(buf_view(&e[i].suffix), suffix))) i++;
    if (i == count) buf_put(&t->erasures, &(struct erasure){0}, sizeof *e);
    e = &BUF_ITEMS(t->erasures, struct erasure)[i];
    if (i == count || bytes_compare(lo, buf_view(&e->lo)) < 0) set_bytes(&e->lo, lo);
    set_bytes(&e->hi, hi);
    set_bytes(&e->suffix, suffix);
    e->number = t->number;
    return reader_done(&in);
}

static enum status note_blob(struct table_replay *all, const struct replayed_table *t, struct bytes content,
                             const struct block_home *home)
{
    struct reader in = reader_of(content);
    struct buf value = {0};
    struct piece piece = {t->index, PIECE_HEAD, true, t->number, reader_bytes(&in, sizeof(struct blob_id))};
    if (in.failed || t != all->files) return damaged(all->replay);
    filter_add(all, t, piece.key);
    buf_put(&value, (const void *)&home, sizeof(struct block_home *));
    buf_put_bytes(&value, reader_bytes(&in, reader_left(&in)));
    piece.value = buf_view(&value);
    enum status st = replay_sort_add(&all->sort, &piece, &all->replay->run->err);
    buf_deinit(&value);
    return st;
}

static enum status note_batch(void *ctx, const struct change_batch *batch, const struct block_home *home)
{
    struct table_replay *all = ctx;
    struct replayed_table *t = map_get(&all->tables, batch->table);
    struct reader in = reader_of(batch->changes);
    enum status st = ST_OK;
    for (struct key_change change; t != NULL && st == ST_OK && key_change_get(&in, &change);) {
        t->number++;
        if (change.kind == CHANGE_ERASED) st = note_erasure(t, change.content) ? ST_OK : damaged(all->replay);
        else if (change.kind == CHANGE_BLOB) st = note_blob(all, t, change.content, home);
        else st = change.kind != CHANGE_SALTED ? note_key(all, t, &change) : damaged(all->replay);
    }
    return st == ST_OK && in.failed ? damaged(all->replay) : st;
}

/* ---- which records stay ---- */

static bool is_erased(const struct replayed_table *t, struct bytes key, uint64_t number)
{
    for (size_t i = 0; i < BUF_COUNT(t->erasures, struct erasure); i++) {
        const struct erasure *e = &BUF_ITEMS(t->erasures, struct erasure)[i];
        if (e->number > number && bytes_compare(key, buf_view(&e->lo)) >= 0 &&
            (e->hi.n == 0 || bytes_compare(key, buf_view(&e->hi)) < 0) && key.n >= e->suffix.n &&
            (e->suffix.n == 0 || memcmp(key.p + key.n - e->suffix.n, e->suffix.p, e->suffix.n) == 0))
            return true;
    }
    return t->emptied_by > number;
}

static bool is_untouched(const struct table_replay *all, const struct replayed_table *t, struct bytes records)
{
    struct key_record record;
    for (struct reader in = reader_of(records); key_record_get(&in, &record);)
        if (may_have_changed(all, t, record.key) || is_erased(t, record.key, 0)) return false;
    return true;
}

/* ---- writing ---- */

static void writer_init(struct range_writer *w, struct replay *replay, const struct replayed_table *t, struct point lo)
{
    *w = (struct range_writer){{t->index, lo}, {replay->run, &w->range}};
}

static enum status end_block(struct range_writer *w, bool within_key, struct error *err)
{
    if (w->records.n == 0) return ST_OK;
    enum status st = repository_put_block(w->list.run, PUT_ALWAYS, buf_view(&w->records), &w->open.block,
                                          &(uint64_t){0}, err);
    if (st == ST_OK) st = block_list_add_block(&w->list, &w->open, err);
    buf_clear(&w->records);
    w->open = (struct table_block){.continues = within_key};
    return st;
}

static enum status write_record(struct range_writer *w, const struct key_record *record, struct error *err)
{
    key_record_put(record, &w->records);
    w->open.keys += record->head.n != 0;
    bool full = w->records.n / BLOCK_BYTES_FACTOR >= w->list.run->options.limits.block_bytes;
    return full ? end_block(w, record->head.n == 0, err) : ST_OK;
}

static enum status write_elements(struct range_writer *w, struct bytes key, struct bytes head, struct error *err)
{
    struct key_record record = {.key = key, .head = head, .elements = buf_view(&w->elements)};
    enum status st = head.n + w->elements.n != 0 ? write_record(w, &record, err) : ST_OK;
    buf_clear(&w->elements);
    return st;
}

/* The manifest takes the range over. */
static void add_range(struct backup_manifest *manifest, const struct manifest_range *range)
{
    manifest->ranges = mem_realloc(manifest->ranges, (manifest->range_count + 1) * sizeof *range);
    manifest->ranges[manifest->range_count++] = *range;
}

static enum status writer_finish(struct range_writer *w, enum status st, struct error *err)
{
    if (st == ST_OK) st = end_block(w, false, err);
    if (st == ST_OK) st = block_list_finish(&w->list, err);
    block_list_writer_deinit(&w->list);
    buf_deinit(&w->records);
    buf_deinit(&w->elements);
    return st;
}

/* ---- the second pass ---- */

/* A block without a changed key is shared. A key that continues in it has then not changed either, so it was written as it is. */
static enum status rewrite_block(struct table_replay *all, struct range_writer *w, const struct replayed_table *t,
                                 const struct row_set *replaced, const struct table_block *block, struct buf *records,
                                 struct error *err)
{
    struct key_record record;
    enum status st = ST_OK;
    if (is_untouched(all, t, buf_view(records))) {
        st = end_block(w, false, err);
        return st == ST_OK ? block_list_add_block(&w->list, block, err) : st;
    }
    if (w->records.n == 0) w->open.continues |= block->continues;
    st = row_set_remove_from(w->list.run, replaced, all->replay->manifest.inventory.tables[t->index].definition.by,
                             records, NULL, err);
    for (struct reader in = reader_of(buf_view(records)); st == ST_OK && key_record_get(&in, &record);) {
        if (is_erased(t, record.key, 0)) continue;
        st = may_have_changed(all, t, record.key) ? sort_record(all, (struct piece){t->index, PIECE_HEAD}, &record, err)
                                                  : write_record(w, &record, err);
    }
    return st;
}

/* NULL: the range has no part in the replay. */
static struct replayed_table *table_of_range(const struct table_replay *all, const struct manifest_range *range)
{
    struct replayed_table *t = map_get(&all->tables, all->replay->base.inventory.tables[range->table].id);
    return t != NULL && t->emptied_by == 0 ? t : NULL;
}

static enum status rewrite_range(void *ctx, size_t index, struct error *err)
{
    struct table_replay *all = ctx;
    struct replay *replay = all->replay;
    const struct manifest_range *range = &replay->base.ranges[index];
    struct replayed_table *t = table_of_range(all, range);
    struct block_list_cursor cursor = {replay->run, range};
    struct range_writer writer;
    struct buf records = {0};
    struct row_set replaced = {0};
    if (t == NULL) return ST_OK;
    enum status st = t->number != 0 ? row_set_read_replacing(replay->run, &replay->base, index, &replaced, err) : ST_OK;
    writer_init(&writer, replay, t, range->lo);
    writer.range.replaced = range->replaced;
    for (struct table_block block; st == ST_OK && !replay->run->failed && block_list_has_more(&cursor);) {
        buf_clear(&records);
        st = block_list_next_block(&cursor, &block, err);
        if (st == ST_OK && t->number != 0) st = repository_get_block(replay->run, &block.block, &records, err);
        if (st == ST_OK) st = rewrite_block(all, &writer, t, &replaced, &block, &records, err);
    }
    replay->run->progress.done++;
    block_list_cursor_deinit(&cursor);
    buf_deinit(&records);
    row_set_deinit(&replaced);
    st = writer_finish(&writer, st, err);
    all->rewritten[index] = writer.range;
    return st;
}

/* They keep their order, by which layers follow what they replace. */
static enum status rewrite_ranges(struct table_replay *all)
{
    struct replay *replay = all->replay;
    size_t count = replay->base.range_count;
    all->rewritten = mem_zalloc((count + 1) * sizeof *all->rewritten);
    run_begin_stage(replay->run, "applying the archive", count);
    enum status st = run_parallel(replay->run, count, rewrite_range, all);
    for (size_t i = 0; i < count; i++)
        if (table_of_range(all, &replay->base.ranges[i]) != NULL) add_range(&replay->manifest, &all->rewritten[i]);
    mem_free(all->rewritten);
    return st;
}

static enum status rewrite_chunks(struct table_replay *all)
{
    struct replay *replay = all->replay;
    struct error *err = &replay->run->err;
    struct block_list_cursor cursor = {replay->run, &replay->base.chunks};
    struct buf entry = {0};
    struct chunk_block chunk;
    enum status st = ST_OK;
    while (st == ST_OK && all->files->emptied_by == 0 && block_list_has_more(&cursor)) {
        uint8_t name[4];
        if ((st = block_list_next_chunk(&cursor, &chunk, err)) != ST_OK) break;
        struct bytes id = bytes_of(&chunk.id.blob, sizeof chunk.id.blob);
        put_be32(name, chunk.id.index);
        buf_clear(&entry);
        chunk_block_put(&chunk, &entry);
        struct piece piece = {all->files->index,           PIECE_ELEMENT,   true, 0, id,
                              bytes_of(name, sizeof name), buf_view(&entry)};
        st = may_have_changed(all, all->files, id) ? replay_sort_add(&all->sort, &piece, err)
                                                   : block_list_add_chunk(&all->chunks, &chunk, err);
    }
    block_list_cursor_deinit(&cursor);
    buf_deinit(&entry);
    return st;
}

/* ---- the third pass ---- */

struct merge {
    struct table_replay *all;
    const struct piece *piece; /* the next; NULL at the end */
    bool begins_key;
    struct buf key, head;
};

static enum status advance(struct merge *m)
{
    return replay_sort_next(&m->all->sort, &m->piece, &m->begins_key, &m->all->replay->run->err);
}

/* Takes all pieces of one key. */
static enum status merge_key(struct merge *m, struct range_writer *w, const struct replayed_table *t)
{
    struct replay *replay = m->all->replay;
    struct error *err = &replay->run->err;
    uint64_t patched_by = m->piece->kind == PIECE_PATCH ? m->piece->number : 0;
    bool exists = false;
    enum status st = ST_OK;
    set_bytes(&m->key, m->piece->key);
    set_bytes(&m->head, m->piece->value); /* of the patch, if there is one */
    struct bytes key = buf_view(&m->key);
    do {
        const struct piece *piece = m->piece;
        if (piece->kind == PIECE_HEAD) exists = !is_erased(t, key, piece->number);
        if (piece->kind == PIECE_ELEMENT && exists) {
            if (w->elements.n >= RECORD_BYTES) st = write_elements(w, key, (struct bytes){0}, err);
            txn_element_put(&(struct txn_element){piece->name, piece->value}, &w->elements);
        }
        if (st == ST_OK) st = advance(m);
    } while (st == ST_OK && !m->begins_key);
    if (st != ST_OK) return st;
    if (exists) return write_elements(w, key, buf_view(&m->head), err);
    if (patched_by == 0 || is_erased(t, key, patched_by)) return ST_OK;
    return error_set(err, ST_CORRUPT,
                     "the archive changes a key of table '%s' that the backup lacks: name an earlier backup",
                     replay->manifest.inventory.tables[t->index].definition.name);
}

static enum status merge_table(struct merge *m)
{
    struct replay *replay = m->all->replay;
    const struct inventory_table *table = &replay->manifest.inventory.tables[m->piece->table];
    const struct replayed_table *t = map_get(&m->all->tables, table->id);
    struct range_writer writer;
    struct point lo, hi;
    enum status st = ST_OK;
    place_all(table->definition.by, &lo, &hi);
    writer_init(&writer, replay, t, lo);
    while (st == ST_OK && m->piece != NULL && m->piece->table == t->index && !m->piece->is_of_blob)
        st = merge_key(m, &writer, t);
    st = writer_finish(&writer, st, &replay->run->err);
    add_range(&replay->manifest, &writer.range);
    return st;
}

static enum status merge_chunks(struct merge *m)
{
    struct table_replay *all = m->all;
    struct reader in = reader_of(m->piece->value);
    const struct block_home *home = NULL;
    bool stays = m->piece->number >= all->files->emptied_by;
    enum status st = ST_OK;
    if (m->piece->kind == PIECE_HEAD) reader_take(&in, (void *)&home, sizeof(struct block_home *));
    while (st == ST_OK && stays && reader_left(&in) != 0) {
        struct chunk_block chunk = chunk_block_get(&in);
        if (home != NULL) replay_storage_add(all->replay, &chunk.block, home);
        st = in.failed ? damaged(all->replay) : block_list_add_chunk(&all->chunks, &chunk, &all->replay->run->err);
    }
    return st == ST_OK ? advance(m) : st;
}

static enum status merge_all(struct table_replay *all)
{
    struct merge m = {all};
    run_begin_stage(all->replay->run, "merging the changes", 0);
    enum status st = replay_sort_finish(&all->sort, &all->replay->run->err);
    if (st == ST_OK) st = advance(&m);
    while (st == ST_OK && m.piece != NULL) st = m.piece->is_of_blob ? merge_chunks(&m) : merge_table(&m);
    buf_deinit(&m.key);
    buf_deinit(&m.head);
    return st;
}

/* ---- the whole ---- */

static void table_free(struct replayed_table *t)
{
    for (size_t i = 0; i < BUF_COUNT(t->erasures, struct erasure); i++) {
        struct erasure *e = &BUF_ITEMS(t->erasures, struct erasure)[i];
        buf_deinit(&e->lo);
        buf_deinit(&e->hi);
        buf_deinit(&e->suffix);
    }
    buf_deinit(&t->erasures);
    mem_free(t);
}

static bool has_table(const struct inventory *inventory, const struct inventory_table *table)
{
    for (size_t i = 0; i < inventory->table_count; i++)
        if (inventory->tables[i].id == table->id) return inventory->tables[i].rows == table->rows;
    return false;
}

/* Whether the backup has the table and its salted keys as they are laid out now, and the archive nothing newer of them. */
static bool is_whole_in_backup(const struct replay *replay, const struct table_gap *gap)
{
    const struct inventory *inventories[] = {&replay->base.inventory, &replay->manifest.inventory};
    for (size_t side = 0; side < 2; side++) {
        for (size_t i = 0; i < inventories[side]->table_count; i++) {
            const struct inventory_table *table = &inventories[side]->tables[i];
            bool is_meant = table->id == gap->table || table->salted_in == gap->table;
            if (is_meant && !has_table(inventories[!side], table)) return false;
        }
    }
    return gap->cause == GAP_UNFOLLOWED && gap->after <= replay->base.inventory.moment;
}

static enum status choose_tables(struct table_replay *all, const bool *wanted)
{
    struct replay *replay = all->replay;
    const struct inventory *inventory = &replay->manifest.inventory;
    const struct table_gap *gap;
    for (uint32_t i = 0; i < inventory->table_count; i++) {
        if (!wanted[i] || replay->replayed[i]) continue;
        struct replayed_table *t = mem_zalloc(sizeof *t);
        t->index = i;
        if (strcmp(inventory->tables[i].definition.name, FILES_TABLE) == 0) all->files = t;
        mem_free(map_set(&all->tables, inventory->tables[i].id, t));
        replay->replayed[i] = true;
    }
    for (size_t at = 0; (gap = replay_next_gap(replay, &at)) != NULL;) {
        char backup[BACKUP_NAME_BYTES];
        if (map_get(&all->tables, gap->table) == NULL) continue;
        if (!replay->takes_unarchived || !is_whole_in_backup(replay, gap)) return replay_refuse_gap(replay, gap);
        backup_name(replay->base.inventory.moment, backup);
        run_note(replay->run, "table '%s' is not archived, so it comes from the backup %s", gap->name, backup);
    }
    return ST_OK;
}

enum status replay_tables(struct replay *replay, const bool *wanted)
{
    struct backup_run *run = replay->run;
    size_t memory_bytes = (size_t)run->options.limits.replay_bytes;
    struct table_replay all = {replay, .chunks = {run, &replay->manifest.chunks},
                               .filter_bytes = memory_bytes / MEMORY_SHARES};
    uint64_t id;
    void *value;
    ASSERT(all.filter_bytes != 0);
    enum status st = choose_tables(&all, wanted);
    if (all.tables.count == 0) return st;
    all.filter = mem_zalloc(all.filter_bytes);
    replay_sort_init(&all.sort, run, replay->scratch->location, memory_bytes - all.filter_bytes);
    if (st == ST_OK) st = replay_each_batch(replay, note_batch, &all);
    if (st == ST_OK) st = rewrite_ranges(&all);
    if (st == ST_OK && all.files != NULL) st = rewrite_chunks(&all);
    if (st == ST_OK) st = merge_all(&all);
    if (st == ST_OK && all.files != NULL) st = block_list_finish(&all.chunks, &run->err);
    for (size_t at = 0; map_each(&all.tables, &at, &id, &value);) table_free(value);
    map_deinit(&all.tables);
    block_list_writer_deinit(&all.chunks);
    replay_sort_deinit(&all.sort);
    mem_free(all.filter);
    return st;
}
