/* archive_files.c - adds the content of files to the archive.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A blob joins a file when its ticket is deleted, and leaves it when it gets one again. So only a change of a ticket, or of a
 * conversion, can change which chunks a restore needs. The collector frees no blob whose ticket is newer than the archive. */
#include <stdlib.h>

#include "backup/archive/archive_internal.h"
#include "backup/task/task.h"
#include "base/buf_array.h"

/* Most of these fibers wait for the store. archive_chunks.c bounds their memory. */
enum { BLOBS_AT_ONCE = 64, CHUNKS_AT_ONCE = 32 };

void note_changed_blob(struct bytes key, struct buf *blobs)
{
    struct chunk_id chunk;
    bool is_of_blob = key.n == 1 + sizeof(struct blob_id) && (key.p[0] == ROW_TICKET || key.p[0] == ROW_CONVERSION);
    if (is_of_blob || (chunk_key_decode(key, &chunk) && chunk.index == 0))
        buf_put(blobs, key.p + 1, sizeof(struct blob_id));
}

struct blob_state {
    struct blob_id id;
    bool has_ticket, converts;
    struct layout wanted;
};

static enum status read_state(void *ctx, struct bytes changes, bool ends_within_key, struct error *err)
{
    struct blob_state *blob = ctx;
    struct key_change change;
    struct key_record record;
    struct bytes value;
    for (struct reader in = reader_of(changes); key_change_get(&in, &change);) {
        struct reader content = reader_of(change.content);
        if (change.kind == CHANGE_GONE) continue;
        if (!key_record_get(&content, &record) || record.key.n == 0 || !key_record_string(&record, &value))
            return dispatch_cut_short(err);
        if (record.key.p[0] == ROW_TICKET) blob->has_ticket = true;
        else blob->converts = conversion_decode(record.key, value, &(struct blob_id){0}, &blob->wanted);
    }
    return ST_OK;
}

static enum status find_state(const struct table_second *files, struct blob_state *blob, struct error *err)
{
    uint8_t ticket[TICKET_KEY_BYTES], conversion[CONVERSION_KEY_BYTES];
    struct buf keys = {0};
    ticket_key(blob->id, ticket);
    conversion_key(blob->id, conversion);
    changed_key_put(&(struct changed_key){bytes_of(ticket, sizeof ticket), true}, &keys);
    changed_key_put(&(struct changed_key){bytes_of(conversion, sizeof conversion), true}, &keys);
    enum status st = export_changes(files, buf_view(&keys), read_state, blob, err);
    buf_deinit(&keys);
    return st;
}

struct listed_chunk {
    struct chunk_block entry;
    uint32_t size;
};

struct chunk_page {
    struct chunk_archive *archive;
    struct buf chunks; /* struct listed_chunk */
};

static enum status list_chunk(const struct blob_state *blob, const struct key_record *record, struct buf *out,
                              struct error *err)
{
    struct listed_chunk chunk = {0};
    struct chunk_row row;
    struct bytes value;
    if (!chunk_key_decode(record->key, &chunk.entry.id) || !key_record_string(record, &value) ||
        !chunk_row_decode(value, &row))
        return error_set(err, ST_CORRUPT, "a chunk's row in the table of files can't be decoded");
    chunk.entry.layout = blob->converts ? blob->wanted : row.layout;
    chunk.size = row.size;
    buf_put(out, &chunk, sizeof chunk);
    return ST_OK;
}

static enum status store_chunk(void *ctx, size_t index, struct error *err)
{
    struct chunk_page *page = ctx;
    struct listed_chunk *chunk = &BUF_ITEMS(page->chunks, struct listed_chunk)[index];
    return chunk_archive_store(page->archive, chunk->entry.id, chunk->size, &chunk->entry.block, err);
}

static enum status store_page(struct archive_round *round, const struct blob_state *blob, struct bytes records,
                              struct buf *out, struct error *err)
{
    struct chunk_page page = {round->chunks};
    struct key_record record;
    enum status st = ST_OK;
    for (struct reader in = reader_of(records); st == ST_OK && key_record_get(&in, &record);)
        st = list_chunk(blob, &record, &page.chunks, err);
    size_t count = BUF_COUNT(page.chunks, struct listed_chunk);
    if (st == ST_OK) st = run_steps(round->run, (struct steps){count, CHUNKS_AT_ONCE, store_chunk, &page}, err);
    for (size_t i = 0; i < count; i++) chunk_block_put(&BUF_ITEMS(page.chunks, struct listed_chunk)[i].entry, out);
    buf_deinit(&page.chunks);
    return st;
}

static enum status store_chunks(const struct table_second *files, const struct blob_state *blob, struct buf *out,
                                struct error *err)
{
    uint8_t first[CHUNK_KEY_BYTES], last[CHUNK_KEY_BYTES];
    chunk_key((struct chunk_id){blob->id, 0}, first);
    chunk_key((struct chunk_id){blob->id, UINT32_MAX}, last);
    struct table_reader reader = table_reader_between(files->table, second_begins(files->second),
                                                      bytes_of(first, sizeof first), bytes_of(last, sizeof last));
    enum status st = ST_OK;
    while (st == ST_OK && reader.position.n != 0) {
        struct bytes records = {0};
        st = table_reader_next(files->round->run, &reader, &records, err);
        if (st == ST_OK) st = store_page(files->round, blob, records, out, err);
    }
    table_reader_deinit(&reader);
    return st;
}

struct changed_blobs {
    const struct table_second *files;
    const struct blob_id *ids; /* sorted */
};

static int compare_blobs(const void *a, const void *b) { return memcmp(a, b, sizeof(struct blob_id)); }

static enum status archive_blob(void *ctx, size_t index, struct error *err)
{
    const struct changed_blobs *all = ctx;
    const struct table_second *files = all->files;
    struct blob_state blob = {all->ids[index]};
    struct buf content = {0}, change = {0};
    if (index != 0 && compare_blobs(&all->ids[index - 1], &blob.id) == 0) return ST_OK;
    buf_put(&content, &blob.id, sizeof blob.id);
    enum status st = find_state(files, &blob, err);
    if (st == ST_OK && !blob.has_ticket) st = store_chunks(files, &blob, &content, err);
    key_change_put(&(struct key_change){CHANGE_BLOB, buf_view(&content)}, &change);
    if (st == ST_OK)
        st = round_add(files->round, &(struct change_batch){files->table->id, files->second, buf_view(&change)}, err);
    buf_deinit(&content);
    buf_deinit(&change);
    return st;
}

enum status archive_blobs(const struct table_second *files, struct buf *blobs, struct error *err)
{
    struct changed_blobs all = {files, BUF_ITEMS(*blobs, struct blob_id)};
    size_t count = BUF_COUNT(*blobs, struct blob_id);
    if (count == 0) return ST_OK;
    qsort(blobs->p, count, sizeof(struct blob_id), compare_blobs);
    enum status st = run_steps(files->round->run, (struct steps){count, BLOBS_AT_ONCE, archive_blob, &all}, err);
    buf_clear(blobs);
    return st;
}
