/* replay_tables.c - applies the archive's changes to the tables of a backup.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The changes of a table are numbered from 1, and the backup's records have the number 0. A first pass over the archive finds, for
 * each key, the last change that replaced it, and gathers the patches that came later. A second pass, over the backup and the
 * archive, keeps the records that have that number and were not erased later. So values are never held in memory, apart from patches,
 * and a restore still writes each key once. */
#include "backup/block_list.h"
#include "backup/replay.h"
#include "base/buf_array.h"
#include "base/mem.h"

enum { BLOCK_BYTES_FACTOR = 4, RECORD_BYTES = 64 << 10 };

struct patched_element {
    struct patched_element *next;
    struct buf name, value;
    bool deleted;
};

struct patch {
    uint64_t number; /* of its last change */
    bool applied;
    struct buf head;
    struct bytes_map by_name;
    struct patched_element *elements;
};

struct changed {
    struct changed *next;
    uint64_t replaced_by;
    struct patch *patch; /* NULL: none */
    size_t key_size;
    uint8_t key[];
};

struct erasure {
    uint64_t number;
    struct buf lo, hi, suffix;
};

struct changed_blob {
    struct changed_blob *next;
    uint64_t number;
    const struct block_home *home;
    struct buf chunks;
    struct blob_id id;
};

/* Cuts records into the blocks of one range. */
struct range_writer {
    struct manifest_range range;
    struct block_list_writer list;
    struct buf records, elements;
    struct table_block open;
};

struct replayed_table {
    struct replay *replay;
    uint32_t index; /* in the manifest */
    uint64_t number;
    uint64_t emptied_by; /* 0: never */
    struct bytes_map keys, blobs;
    struct changed *changed;
    struct changed_blob *changed_blobs;
    struct buf erasures;       /* struct erasure */
    struct range_writer later; /* the records that come from the archive */
    bool keeps_key;            /* of the last CHANGE_KEY */
};

struct table_replay {
    struct replay *replay;
    struct map tables; /* by id */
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

/* ---- the first pass ---- */

static void patch_free(struct patch *patch)
{
    if (patch == NULL) return;
    for (struct patched_element *e = patch->elements, *next; e != NULL; e = next) {
        next = e->next;
        buf_deinit(&e->name);
        buf_deinit(&e->value);
        mem_free(e);
    }
    bytes_map_deinit(&patch->by_name);
    buf_deinit(&patch->head);
    mem_free(patch);
}

static bool patch_add(struct patch *patch, const struct key_record *record)
{
    struct reader in = reader_of(record->elements);
    set_bytes(&patch->head, record->head);
    for (struct txn_element element; txn_element_get(&in, &element);) {
        struct patched_element *e = bytes_map_get(&patch->by_name, element.name);
        if (e == NULL) {
            e = mem_alloc(sizeof *e);
            *e = (struct patched_element){patch->elements};
            patch->elements = e;
            buf_put_bytes(&e->name, element.name);
            bytes_map_add(&patch->by_name, buf_view(&e->name), e);
        }
        e->deleted = element.deleted;
        buf_deinit(&e->value);
        buf_put_bytes(&e->value, element.value);
    }
    return !in.failed && record->head.n != 0;
}

static bool note_key(struct replayed_table *t, const struct key_change *change)
{
    struct reader in = reader_of(change->content);
    struct key_record record;
    if (!key_record_get(&in, &record)) return false;
    struct changed *key = bytes_map_get(&t->keys, record.key);
    if (key == NULL) {
        key = mem_alloc(sizeof *key + record.key.n);
        *key = (struct changed){t->changed, .key_size = record.key.n};
        t->changed = key;
        if (record.key.n != 0) memcpy(key->key, record.key.p, record.key.n);
        bytes_map_add(&t->keys, bytes_of(key->key, key->key_size), key);
    }
    if (change->kind != CHANGE_PATCH) {
        patch_free(key->patch);
        key->patch = NULL;
        key->replaced_by = t->number;
        return true;
    }
    if (key->patch == NULL) key->patch = mem_zalloc(sizeof *key->patch);
    key->patch->number = t->number;
    return patch_add(key->patch, &record);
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

static bool note_blob(struct replayed_table *t, struct bytes content, const struct block_home *home)
{
    struct reader in = reader_of(content);
    struct bytes id = reader_bytes(&in, sizeof(struct blob_id));
    if (in.failed) return false;
    struct changed_blob *blob = bytes_map_get(&t->blobs, id);
    if (blob == NULL) {
        blob = mem_alloc(sizeof *blob);
        *blob = (struct changed_blob){t->changed_blobs};
        t->changed_blobs = blob;
        memcpy(&blob->id, id.p, id.n);
        bytes_map_add(&t->blobs, bytes_of(&blob->id, id.n), blob);
    }
    blob->number = t->number;
    blob->home = home;
    set_bytes(&blob->chunks, reader_bytes(&in, reader_left(&in)));
    return true;
}

static enum status note_batch(void *ctx, const struct change_batch *batch, const struct block_home *home)
{
    struct table_replay *all = ctx;
    struct replayed_table *t = map_get(&all->tables, batch->table);
    struct reader in = reader_of(batch->changes);
    bool good = true;
    for (struct key_change change; t != NULL && good && key_change_get(&in, &change);) {
        t->number++;
        if (change.kind == CHANGE_ERASED) good = note_erasure(t, change.content);
        else if (change.kind == CHANGE_BLOB) good = note_blob(t, change.content, home);
        else if (change.kind != CHANGE_MORE) good = change.kind != CHANGE_SALTED && note_key(t, &change);
    }
    return good && !in.failed ? ST_OK : damaged(all->replay);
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

static bool stays(const struct replayed_table *t, struct bytes key, uint64_t number)
{
    const struct changed *changed = bytes_map_get(&t->keys, key);
    return (changed != NULL ? changed->replaced_by : 0) == number && !is_erased(t, key, number);
}

static bool is_untouched(const struct replayed_table *t, struct bytes records)
{
    struct key_record record;
    for (struct reader in = reader_of(records); key_record_get(&in, &record);)
        if (bytes_map_get(&t->keys, record.key) != NULL || is_erased(t, record.key, 0)) return false;
    return true;
}

/* ---- writing ---- */

static void writer_init(struct range_writer *w, struct replayed_table *t, struct point lo)
{
    *w = (struct range_writer){{t->index, lo}, {t->replay->run, &w->range, MANIFEST_TREES}};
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

/* The elements of a patch follow the key's last record, and its head ends the key. */
static enum status write_patched(struct range_writer *w, const struct replayed_table *t,
                                 const struct key_record *record, struct error *err)
{
    const struct changed *changed = bytes_map_get(&t->keys, record->key);
    struct patch *patch = changed != NULL ? changed->patch : NULL;
    struct txn_element element;
    if (patch == NULL) return write_record(w, record, err);
    for (struct reader in = reader_of(record->elements); txn_element_get(&in, &element);)
        if (bytes_map_get(&patch->by_name, element.name) == NULL) txn_element_put(&element, &w->elements);
    enum status st = write_elements(w, record->key, (struct bytes){0}, err);
    if (record->head.n == 0) return st;
    for (const struct patched_element *e = patch->elements; st == ST_OK && e != NULL; e = e->next) {
        if (!e->deleted) txn_element_put(&(struct txn_element){buf_view(&e->name), buf_view(&e->value)}, &w->elements);
        if (w->elements.n >= RECORD_BYTES) st = write_elements(w, record->key, (struct bytes){0}, err);
    }
    patch->applied = true;
    return st == ST_OK ? write_elements(w, record->key, buf_view(&patch->head), err) : st;
}

/* The manifest takes the range over. */
static void add_range(struct backup_manifest *manifest, const struct manifest_range *range)
{
    manifest->ranges = mem_realloc(manifest->ranges, (manifest->range_count + 1) * sizeof *range);
    manifest->ranges[manifest->range_count++] = *range;
}

static enum status writer_finish(struct range_writer *w, struct replay *replay, enum status st, struct error *err)
{
    if (st == ST_OK) st = end_block(w, false, err);
    if (st == ST_OK) st = block_list_finish(&w->list, err);
    add_range(&replay->manifest, &w->range);
    block_list_writer_deinit(&w->list);
    buf_deinit(&w->records);
    buf_deinit(&w->elements);
    return st;
}

/* ---- the second pass ---- */

/* A block without a changed key is shared. A key that continues in it has then not changed either, so it was written as it is. */
static enum status rewrite_block(struct range_writer *w, const struct replayed_table *t,
                                 const struct table_block *block, struct bytes records, struct error *err)
{
    struct key_record record;
    enum status st = ST_OK;
    if (is_untouched(t, records)) {
        st = end_block(w, false, err);
        return st == ST_OK ? block_list_add_block(&w->list, block, err) : st;
    }
    if (w->records.n == 0) w->open.continues |= block->continues;
    for (struct reader in = reader_of(records); st == ST_OK && key_record_get(&in, &record);)
        if (stays(t, record.key, 0)) st = write_patched(w, t, &record, err);
    return st;
}

static enum status rewrite_range(void *ctx, size_t index, struct error *err)
{
    struct table_replay *all = ctx;
    struct replay *replay = all->replay;
    const struct manifest_range *range = &replay->base.ranges[index];
    struct replayed_table *t = map_get(&all->tables, replay->base.inventory.tables[range->table].id);
    struct block_list_cursor cursor = {replay->run, range};
    struct range_writer writer;
    struct buf records = {0};
    enum status st = ST_OK;
    if (t == NULL || t->emptied_by != 0) return ST_OK;
    writer_init(&writer, t, range->lo);
    for (struct table_block block; st == ST_OK && !replay->run->failed && block_list_has_more(&cursor);) {
        buf_clear(&records);
        st = block_list_next_block(&cursor, &block, err);
        if (st == ST_OK && t->number != 0) st = repository_get_block(replay->run, &block.block, &records, err);
        if (st == ST_OK) st = rewrite_block(&writer, t, &block, buf_view(&records), err);
    }
    replay->run->progress.done++;
    block_list_cursor_deinit(&cursor);
    buf_deinit(&records);
    return writer_finish(&writer, replay, st, err);
}

static enum status write_batch(void *ctx, const struct change_batch *batch, const struct block_home *home)
{
    struct table_replay *all = ctx;
    struct replayed_table *t = map_get(&all->tables, batch->table);
    struct key_change change;
    struct key_record record;
    enum status st = ST_OK;
    for (struct reader in = reader_of(batch->changes); t != NULL && st == ST_OK && key_change_get(&in, &change);) {
        struct reader content = reader_of(change.content);
        t->number++;
        if (change.kind != CHANGE_KEY && change.kind != CHANGE_MORE) continue;
        if (!key_record_get(&content, &record)) return damaged(all->replay);
        if (change.kind == CHANGE_KEY) t->keeps_key = stays(t, record.key, t->number);
        if (t->keeps_key) st = write_patched(&t->later, t, &record, &all->replay->run->err);
    }
    return st;
}

static enum status check_patches(const struct replayed_table *t)
{
    for (const struct changed *key = t->changed; key != NULL; key = key->next)
        if (key->patch != NULL && !key->patch->applied &&
            !is_erased(t, bytes_of(key->key, key->key_size), key->patch->number))
            return error_set(&t->replay->run->err, ST_CORRUPT,
                             "the archive changes a key of table '%s' that the backup lacks: name an earlier backup",
                             t->replay->manifest.inventory.tables[t->index].definition.name);
    return ST_OK;
}

static enum status list_chunks(const struct replayed_table *files)
{
    struct replay *replay = files->replay;
    struct error *err = &replay->run->err;
    struct block_list_cursor cursor = {replay->run, &replay->base.chunks};
    struct block_list_writer list = {replay->run, &replay->manifest.chunks, MANIFEST_TREES};
    struct chunk_block chunk;
    enum status st = ST_OK;
    while (st == ST_OK && files->emptied_by == 0 && block_list_has_more(&cursor)) {
        st = block_list_next_chunk(&cursor, &chunk, err);
        if (st == ST_OK && bytes_map_get(&files->blobs, bytes_of(&chunk.id.blob, sizeof chunk.id.blob)) == NULL)
            st = block_list_add_chunk(&list, &chunk, err);
    }
    for (const struct changed_blob *blob = files->changed_blobs; blob != NULL; blob = blob->next)
        for (struct reader in = reader_of(buf_view(&blob->chunks));
             st == ST_OK && blob->number > files->emptied_by && reader_left(&in) != 0;) {
            chunk = chunk_block_get(&in);
            replay_storage_add(replay, &chunk.block, blob->home);
            st = in.failed ? damaged(replay) : block_list_add_chunk(&list, &chunk, err);
        }
    if (st == ST_OK) st = block_list_finish(&list, err);
    block_list_cursor_deinit(&cursor);
    block_list_writer_deinit(&list);
    return st;
}

/* ---- the whole ---- */

static void table_free(struct replayed_table *t)
{
    for (struct changed *key = t->changed, *next; key != NULL; key = next) {
        next = key->next;
        patch_free(key->patch);
        mem_free(key);
    }
    for (struct changed_blob *blob = t->changed_blobs, *next; blob != NULL; blob = next) {
        next = blob->next;
        buf_deinit(&blob->chunks);
        mem_free(blob);
    }
    for (size_t i = 0; i < BUF_COUNT(t->erasures, struct erasure); i++) {
        struct erasure *e = &BUF_ITEMS(t->erasures, struct erasure)[i];
        buf_deinit(&e->lo);
        buf_deinit(&e->hi);
        buf_deinit(&e->suffix);
    }
    buf_deinit(&t->erasures);
    bytes_map_deinit(&t->keys);
    bytes_map_deinit(&t->blobs);
    mem_free(t);
}

static enum status choose_tables(struct table_replay *all, const bool *wanted)
{
    struct replay *replay = all->replay;
    const struct inventory *inventory = &replay->manifest.inventory;
    const struct table_gap *gap;
    for (uint32_t i = 0; i < inventory->table_count; i++) {
        struct point lo, hi;
        if (!wanted[i] || replay->replayed[i]) continue;
        struct replayed_table *t = mem_zalloc(sizeof *t);
        *t = (struct replayed_table){replay, i};
        place_all(inventory->tables[i].definition.by, &lo, &hi);
        writer_init(&t->later, t, lo);
        mem_free(map_set(&all->tables, inventory->tables[i].id, t));
        replay->replayed[i] = true;
    }
    for (size_t at = 0; (gap = replay_next_gap(replay, &at)) != NULL;)
        if (map_get(&all->tables, gap->table) != NULL) return replay_refuse_gap(replay, gap);
    return ST_OK;
}

enum status replay_tables(struct replay *replay, const bool *wanted)
{
    struct backup_run *run = replay->run;
    struct table_replay all = {replay};
    uint64_t id;
    void *value;
    enum status st = choose_tables(&all, wanted);
    if (all.tables.count == 0) return st;
    if (st == ST_OK) st = replay_each_batch(replay, note_batch, &all);
    run_begin_stage(run, "applying the archive", replay->base.range_count);
    if (st == ST_OK) st = run_parallel(run, replay->base.range_count, rewrite_range, &all);
    for (size_t at = 0; map_each(&all.tables, &at, &id, &value);) ((struct replayed_table *)value)->number = 0;
    if (st == ST_OK) st = replay_each_batch(replay, write_batch, &all);
    for (size_t at = 0; map_each(&all.tables, &at, &id, &value);) {
        struct replayed_table *t = value;
        st = writer_finish(&t->later, replay, st, &run->err);
        if (st == ST_OK) st = check_patches(t);
        if (st == ST_OK && strcmp(replay->manifest.inventory.tables[t->index].definition.name, FILES_TABLE) == 0)
            st = list_chunks(t);
        table_free(t);
    }
    map_deinit(&all.tables);
    return st;
}
