/* apply.c - applies some seconds of the archive to a standby, as one transaction.
 * SPDX-License-Identifier: Apache-2.0
 *
 * So readers need no rules of their own, a runner that dies leaves nothing half done, and a promotion has nothing to finish.
 * Three kinds of work are too large for the transaction, and no reader can tell when they happen:
 *
 *   the content of files   is stored before, under a ticket that the transaction removes
 *   the rows of a clone    are taken from a table here, into one that only the transaction gives a pair (clones.c)
 *   erased ranges          which nothing refers to, and which are never written again, are only noted, and erased later
 *
 * A note's key is "erase" | the second u64 | a number u64. Its value is the table here, and the content of the CHANGE_ERASED. */
#include <stdlib.h>

#include "backup/restore/restore_internal.h"
#include "backup/standby/standby_internal.h"
#include "backup/task/task.h"
#include "base/buf_array.h"
#include "base/diag.h"
#include "blob/rows.h"
#include "blob/transfer.h"
#include "data/bulk/erase.h"
#include "data/bulk/key_changes.h"
#include "data/changes/changes.h"
#include "data/read_only.h"
#include "data/txn/snapshot.h"
#include "document/collection.h"
#include "model/catalog/catalog.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/databases/database_registry.h"

#define ERASURES     "erase"
#define ERASURES_END "erasf"
enum {
    CHUNKS_AT_ONCE = 8,
    CHUNKS_WAITING_MAX = 1024,
    NEW_TABLE_SECONDS = 3, /* more than the clocks of a cluster may differ by */
};

struct changed_blob {
    struct blob_id id;
    uint32_t chunks; /* 0: it belongs to no file */
    size_t number;   /* of the change */
    struct layout layout;
};

struct waiting_chunk {
    struct chunk_block chunk;
    const struct block_home *home;
};

struct application {
    struct standby *standby;
    struct archive_cursor *cursor;
    const struct step *step;
    const struct copied_tables *tables;
    struct key_changes *keys;
    struct buf blobs;   /* struct changed_blob */
    struct buf chunks;  /* struct waiting_chunk */
    struct map guarded; /* the tables here in which definitions have changed */
    struct buf clones;  /* size_t: the claimed tables, as indexes in the inventory */
    uint64_t erasures;
};

static enum status damaged(struct error *err)
{
    return error_set(err, ST_CORRUPT, "the archive is damaged: a change can't be decoded");
}

/* ---- the content of files ---- */

static enum status store_chunk(void *ctx, size_t index, struct error *err)
{
    struct application *a = ctx;
    const struct waiting_chunk *waiting = &BUF_ITEMS(a->chunks, struct waiting_chunk)[index];
    const struct chunk_block *chunk = &waiting->chunk;
    struct restore_rules rules = {.node_count = standby_count_nodes(a->standby)};
    struct blob_client client;
    struct buf content = {0};
    blob_client_fork(&client, a->standby->files, a->standby->session);
    enum status st = chunk_find(&client, chunk->id);
    if (st == ST_NOT_FOUND) {
        st = repository_read_block_in(a->cursor->run, waiting->home, &chunk->block,
                                      buf_extend(&content, chunk->block.size), &client.err);
        if (st == ST_OK)
            st = chunk_import(&client, chunk->id, restored_layout(&rules, chunk->layout), buf_view(&content));
    }
    if (st != ST_OK) error_set(err, st, "%s", client.err.text);
    blob_client_close(&client);
    buf_deinit(&content);
    return st;
}

static enum status store_chunks(struct application *a, struct error *err)
{
    struct steps steps = {BUF_COUNT(a->chunks, struct waiting_chunk), CHUNKS_AT_ONCE, store_chunk, a};
    enum status st = steps.count != 0 ? run_steps(a->cursor->run, steps, err) : ST_OK;
    buf_clear(&a->chunks);
    return st;
}

static enum status take_blob(struct application *a, struct bytes content, const struct block_home *home,
                             struct error *err)
{
    struct reader in = reader_of(content);
    struct changed_blob blob = {.number = BUF_COUNT(a->blobs, struct changed_blob)};
    reader_take(&in, &blob.id, sizeof blob.id);
    for (; reader_left(&in) != 0 && !in.failed; blob.chunks++) {
        struct waiting_chunk waiting = {chunk_block_get(&in), home};
        blob.layout = waiting.chunk.layout;
        buf_put(&a->chunks, &waiting, sizeof waiting);
    }
    if (in.failed) return damaged(err);
    buf_put(&a->blobs, &blob, sizeof blob);
    return BUF_COUNT(a->chunks, struct waiting_chunk) >= CHUNKS_WAITING_MAX ? store_chunks(a, err) : ST_OK;
}

static int compare_blobs(const void *x, const void *y)
{
    const struct changed_blob *a = x, *b = y;
    int order = memcmp(&a->id, &b->id, sizeof a->id);
    return order != 0 ? order : (a->number > b->number) - (a->number < b->number);
}

static enum status write_blobs(struct application *a)
{
    struct changed_blob *blobs = BUF_ITEMS(a->blobs, struct changed_blob);
    size_t count = BUF_COUNT(a->blobs, struct changed_blob);
    struct blob_client client;
    enum status st = ST_OK;
    if (count == 0) return ST_OK;
    struct restore_rules rules = {.node_count = standby_count_nodes(a->standby)};
    qsort(blobs, count, sizeof *blobs, compare_blobs);
    blob_client_join(&client, a->standby->files, a->standby->session);
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        if (i + 1 < count && memcmp(&blobs[i].id, &blobs[i + 1].id, sizeof blobs[i].id) == 0) continue;
        st = blobs[i].chunks != 0
                 ? blob_adopt_copy(&client, blobs[i].id, blobs[i].chunks, restored_layout(&rules, blobs[i].layout))
                 : blob_release_copy(&client, blobs[i].id);
    }
    return st == ST_OK ? ST_OK : error_set(&a->standby->err, st, "%s", client.err.text);
}

/* ---- definitions, which nodes cache ---- */

/* Every change of a SQL database's schema writes one key. */
static bool is_guarded_key(const struct table_definition *table, struct bytes key)
{
    struct catalog_key version;
    if (!definition_is_internal(table)) return false;
    if (strcmp(table->name + 1, DOCUMENT_TABLE) == 0) return collection_is_descriptor_key(key);
    return bytes_equal(key, catalog_key(&version, PREFIX_VERSION, 0)) && database_has_table_name(table->name);
}

/* A SQL table that has partitions of its own has guarded keys there too. */
static void announce_in_placed_tables(struct standby *s, const struct table_definition *database)
{
    const struct catalog *catalog = gate_catalog(s->gate);
    size_t length = strlen(database->name);
    for (const struct catalog_table *t = catalog->tables; t < catalog->tables + catalog->table_count; t++)
        if (definition_project(&t->is) == definition_project(database) && !catalog_table_is_dropped(t) &&
            strncmp(t->is.name, database->name, length) == 0 && t->is.name[length] == '.')
            txn_changes_guarded(s->session, t->id);
}

static enum status announce_definitions(struct application *a)
{
    struct standby *s = a->standby;
    enum status st = ST_OK;
    uint64_t id;
    void *ignored;
    for (size_t at = 0; st == ST_OK && map_each(&a->guarded, &at, &id, &ignored);) {
        const struct catalog_table *table = gate_table(s->gate, (uint32_t)id);
        txn_changes_guarded_ranges(s->session, (uint32_t)id, NULL, 0);
        if (table == NULL || !database_has_table_name(table->is.name)) continue;
        announce_in_placed_tables(s, &table->is);
        st = database_note_restored(s->session, (uint32_t)id, &s->err);
    }
    return st;
}

/* ---- reading the step ---- */

static enum status take_erasure(struct application *a, uint32_t table, bool is_internal, struct bytes content,
                                struct error *err)
{
    struct reader in = reader_of(content);
    struct buf key = {0}, value = {0};
    size_t bounds = reader_lp(&in).n;
    bounds += reader_lp(&in).n;
    bounds += reader_lp(&in).n;
    if (!reader_done(&in) || (bounds != 0 && !is_internal)) return damaged(err);
    if (bounds == 0) {
        key_changes_empty_table(a->keys, table);
        if (is_internal) map_set(&a->guarded, table, a);
        return ST_OK;
    }
    buf_put_bytes(&key, BYTES_LIT(ERASURES));
    buf_put_be64(&key, a->step->second);
    buf_put_be64(&key, a->erasures++);
    buf_put_varint(&value, table);
    buf_put_bytes(&value, content);
    enum status st = data_put(a->standby->session, a->standby->table, buf_view(&key), buf_view(&value), err);
    buf_deinit(&key);
    buf_deinit(&value);
    return st;
}

static bool is_yet_to_be_created(const struct application *a, uint32_t id)
{
    const struct inventory *inventory = &a->tables->inventory;
    for (const struct inventory_table *t = inventory->tables; t < inventory->tables + inventory->table_count; t++)
        if (t->id == id) return standby_copies(t);
    return false;
}

static enum status give_up_cloning(struct application *a, const char *cause, struct error *err)
{
    diag(DIAG_WARN, "standby.rows_not_shared why=\"%s\"", cause);
    a->cursor->has_failed_to_clone = true;
    return error_set(err, ST_BUSY, "the rows of a branch can't be shared");
}

/* An inventory leaves out the tables that are newer than a drop which is yet to come, though a slow clock may have given them
 * changes already (archive_dropped.c). The step must then go on until the inventory has them. */
static enum status pass_unknown_table(struct application *a, const struct change_batch *batch, struct error *err)
{
    if (batch->table <= a->step->last_table || a->step->second >= batch->second + NEW_TABLE_SECONDS) return ST_OK;
    a->cursor->least_second = batch->second + NEW_TABLE_SECONDS;
    return error_set(err, ST_BUSY, "a table is not listed yet");
}

static enum status take_batch(void *ctx, const struct change_batch *batch, const struct block_home *home)
{
    struct application *a = ctx;
    struct error *err = &a->cursor->run->err;
    uint32_t id = copied_table_of(a->tables, batch->table);
    if (id == 0 && is_yet_to_be_created(a, batch->table))
        return give_up_cloning(a, "a copy has changed before its time", err);
    if (id == 0) return pass_unknown_table(a, batch, err);
    const struct catalog_table *found = gate_table(a->standby->gate, id);
    if (found == NULL) return error_set(err, ST_CONFLICT, "another node has dropped a table");
    const struct table_definition table = found->is; /* the catalog changes while this waits */
    struct reader in = reader_of(batch->changes);
    enum status st = ST_OK;
    for (struct key_change change; st == ST_OK && key_change_get(&in, &change);) {
        struct reader content = reader_of(change.content);
        if (change.kind <= CHANGE_PATCH && is_guarded_key(&table, reader_lp(&content))) map_set(&a->guarded, id, a);
        if (change.kind <= CHANGE_PATCH) st = key_changes_add(a->keys, id, &change, err);
        else if (change.kind == CHANGE_BLOB) st = take_blob(a, change.content, home, err);
        else if (change.kind != CHANGE_ERASED) st = damaged(err);
        else st = take_erasure(a, id, definition_is_internal(&table), change.content, err);
    }
    return st == ST_OK && in.failed ? damaged(err) : st;
}

static enum status read_step(struct application *a)
{
    struct backup_run *run = a->cursor->run;
    struct replay replay = {run, a->step->second, .segments = a->step->parts};
    enum status st = replay_each_batch(&replay, take_batch, a);
    if (st == ST_OK) st = store_chunks(a, &run->err);
    if (st == ST_OK && run->failed) st = run->err.status; /* some blocks may have been left out */
    return st == ST_OK ? ST_OK : error_set(&a->standby->err, st, "%s", run->err.text);
}

static enum status clone_rows(struct application *a)
{
    struct standby *s = a->standby;
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(a->clones, size_t); i++) {
        const struct inventory_table *source = &a->tables->inventory.tables[BUF_ITEMS(a->clones, size_t)[i]];
        st = standby_clone_rows(s, source, copied_table_of(a->tables, source->id), a->keys);
    }
    return st == ST_OK ? ST_OK : give_up_cloning(a, s->err.text, &s->err);
}

/* ---- the transaction ---- */

/* Continuous views go on after a promotion from times of the primary, and ask the change feed what has changed since. So every write is
 * in the feed, and is stamped later than it was on the primary. */
static enum status write_step(struct application *a, struct copied_tables *next)
{
    struct standby *s = a->standby;
    struct progress progress = {.reached = second_begins(a->step->second)};
    data_see(s->session, progress.reached);
    txn_feed_changes(s->session);
    enum status st = announce_definitions(a);
    if (st == ST_OK) st = key_changes_write(a->keys, &s->err);
    if (st == ST_OK) st = write_blobs(a);
    return st == ST_OK ? standby_commit(s, progress, next) : st;
}

static enum status prepare_inventory(struct application *a, struct copied_tables *next)
{
    struct standby *s = a->standby;
    const struct inventory *inventory = &a->cursor->inventory;
    struct buf reused = {0};
    if (memcmp(inventory->cluster_id, s->tables.inventory.cluster_id, CLUSTER_ID_BYTES) != 0)
        return error_set(&s->err, ST_INVALID,
                         "the place has the archive of another cluster than the standby's primary");
    next->stored = a->cursor->stored;
    bool is_decoded = inventory_decode(buf_view(&inventory->encoded), &next->inventory);
    ASSERT(is_decoded);
    bool clones = standby_may_clone(s) && !a->cursor->has_failed_to_clone;
    struct table_plan plan = {clones ? POSTPONES_LATER_COPIES : POSTPONES_NONE, clones ? a->step->second : 0};
    enum status st = standby_prepare_tables(s, next, plan, &reused);
    if (st == ST_OK && clones) st = standby_claim_clones(s, next, a->step->second, &a->clones);
    for (size_t i = 0; i < BUF_COUNT(reused, uint32_t); i++) {
        key_changes_empty_table(a->keys, BUF_ITEMS(reused, uint32_t)[i]);
        map_set(&a->guarded, BUF_ITEMS(reused, uint32_t)[i], a);
    }
    buf_deinit(&reused);
    return st;
}

enum status standby_apply(struct standby *s, struct archive_cursor *cursor, const struct step *step)
{
    struct copied_tables next = {0};
    bool differs = memcmp(cursor->stored.hash, s->tables.stored.hash, BLOCK_HASH_BYTES) != 0;
    struct application a = {s, cursor, step, differs ? &next : &s->tables, key_changes_new(s->session)};
    ASSERT(s->are_tables_settled); /* standby invariant 3 */
    ASSERT(second_begins(step->second) > s->progress.reached);
    enum status st = differs ? prepare_inventory(&a, &next) : ST_OK;
    txn_begin(s->session, (struct txn_options){0});
    if (st == ST_OK) st = read_step(&a);
    if (st == ST_OK) st = clone_rows(&a);
    if (st == ST_OK) st = write_step(&a, differs ? &next : NULL);
    txn_abort(s->session);
    key_changes_free(a.keys);
    buf_deinit(&a.blobs);
    buf_deinit(&a.chunks);
    buf_deinit(&a.clones);
    map_deinit(&a.guarded);
    copied_tables_deinit(&next);
    return st;
}

/* ---- erased ranges ---- */

/* The commit that wrote the note came after the one that retired the keys. */
static enum status decode_note(const struct data_row *note, struct retired_keys *out, struct error *err)
{
    struct reader in = reader_of(note->value);
    *out = (struct retired_keys){(uint32_t)reader_varint(&in), .since = note->version};
    out->range.lo = reader_lp(&in);
    out->range.hi = reader_lp(&in);
    out->suffix = reader_lp(&in);
    return reader_done(&in) ? ST_OK : error_set(err, ST_CORRUPT, "a note of an erased range can't be decoded");
}

enum status standby_list_erasures(struct standby *s, struct data_session *reader, uint32_t table, struct buf *out)
{
    struct data_range notes = {BYTES_LIT(ERASURES), BYTES_LIT(ERASURES_END)};
    struct data_cursor *cursor = data_scan(reader, s->table, notes, DATA_LATEST, 0);
    const struct data_row *rows;
    struct retired_keys keys;
    size_t count;
    enum status st = ST_OK;
    while (st == ST_OK && (st = data_next(cursor, &rows, &count, &s->err)) == ST_OK && count != 0)
        for (size_t i = 0; i < count && (st = decode_note(&rows[i], &keys, &s->err)) == ST_OK; i++) {
            if (keys.table != table) continue;
            buf_put_lp(out, keys.range.lo);
            buf_put_lp(out, keys.range.hi);
        }
    data_cursor_close(cursor);
    return st;
}

static enum status erase_noted(struct standby *s, struct data_session *eraser, const struct data_row *note)
{
    struct retired_keys keys;
    enum status st = decode_note(note, &keys, &s->err);
    if (st != ST_OK) return st;
    st = gate_table(s->gate, keys.table) != NULL ? ST_OK : data_catch_up(eraser, &s->err);
    if (st == ST_OK && gate_table(s->gate, keys.table) != NULL) st = data_erase(eraser, &keys, &s->err);
    return st == ST_OK ? data_delete(eraser, s->table, note->key, &s->err) : st;
}

enum status standby_erase_retired(struct standby *s, bool *out_is_done)
{
    struct data_range notes = {BYTES_LIT(ERASURES), BYTES_LIT(ERASURES_END)};
    struct data_session *eraser = data_session_fork(s->session);
    struct data_cursor *cursor = data_scan(s->session, s->table, notes, DATA_LATEST, 0);
    const struct data_row *rows;
    size_t count = 0;
    enum status st = data_next(cursor, &rows, &count, &s->err);
    *out_is_done = st == ST_OK && count == 0;
    for (size_t i = 0; (st == ST_OK || st == ST_NOT_READY) && i < count; i++) st = erase_noted(s, eraser, &rows[i]);
    data_cursor_close(cursor);
    data_session_close(eraser);
    return st == ST_NOT_READY ? ST_OK : st;
}
