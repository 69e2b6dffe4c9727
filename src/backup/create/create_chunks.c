/* create_chunks.c - finds the chunks that files had at a backup's moment, and has them copied.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The rows of chunks, of tickets and of conversions, and the chunks of the previous backup, are all sorted by blob. They are
 * merged as streams, so only one batch of chunks is in memory. */
#include "backup/create/memos.h"
#include "backup/repository/block_list.h"
#include "backup/task/task.h"

/* The rows of one kind in the table of files. */
struct row_stream {
    struct table_reader reader;
    struct reader page;
    struct key_record row; /* the current one; its key is empty at the end */
};

struct chunk_copy {
    struct backup_run *run;
    enum put_mode mode;
    struct memos *memos;
    struct row_stream chunks, tickets, conversions;
    struct block_list_cursor previous;
    struct chunk_block before; /* the latest that was taken from `previous` */
    struct buf batch;          /* struct chunk_block; a block of size 0 is not known yet */
};

static enum status next_row(struct backup_run *run, struct row_stream *s)
{
    while (!key_record_get(&s->page, &s->row)) {
        struct bytes records;
        s->row = (struct key_record){0};
        if (s->page.failed) return dispatch_cut_short(&run->err);
        if (s->reader.position.n == 0) return ST_OK;
        enum status st = table_reader_next(run, &s->reader, &records, &run->err);
        if (st != ST_OK) return st;
        s->page = reader_of(records);
    }
    return ST_OK;
}

static enum status open_rows(struct backup_run *run, const struct inventory_table *files, uint8_t kind,
                             struct row_stream *out)
{
    uint8_t next_kind = kind + 1;
    out->reader = (struct table_reader){files, run->cluster.moment};
    export_position_put_key(files->definition.by, bytes_of(&kind, 1), &out->reader.position);
    place_of(files->definition.by, bytes_of(&next_kind, 1), &out->reader.until);
    return next_row(run, out);
}

/* Moves on to the blob's row, or past where it would be. */
static enum status seek_blob(struct backup_run *run, struct row_stream *s, const struct blob_id *blob, bool *out_found)
{
    enum status st = ST_OK;
    *out_found = false;
    for (; st == ST_OK && s->row.key.n != 0; st = next_row(run, s)) {
        int order = bytes_compare(bytes_of(s->row.key.p + 1, s->row.key.n - 1), bytes_of(blob, sizeof *blob));
        *out_found = order == 0;
        if (order >= 0) break;
    }
    return st;
}

/* A chunk never changes, so one that the previous backup or an unfinished one has is not even read. */
static void find_previous_block(struct chunk_copy *c, struct chunk_block *chunk)
{
    struct error err = {0};
    while (c->mode == PUT_IF_ABSENT && block_list_has_more(&c->previous) &&
           (c->previous.taken == 0 || chunk_id_compare(&c->before.id, &chunk->id) < 0)) {
        if (block_list_next_chunk(&c->previous, &c->before, &err) == ST_OK) continue;
        run_note(c->run, "the previous backup can't be relied on: %s", err.text);
        c->mode = PUT_ALWAYS;
    }
    if (c->mode == PUT_IF_ABSENT && chunk_id_compare(&c->before.id, &chunk->id) == 0) chunk->block = c->before.block;
    else if (c->mode == PUT_IF_ABSENT) (void)memos_find_chunk(c->memos, chunk->id, &chunk->block);
}

/* A blob with a ticket belongs to no file. One that is on its way to another layout is restored with that layout. */
static enum status add_chunk(struct chunk_copy *c, const struct key_record *record)
{
    struct chunk_block chunk = {0};
    struct chunk_row row;
    struct blob_id blob;
    struct bytes value;
    bool has_ticket, converts;
    if (!chunk_key_decode(record->key, &chunk.id) || !key_record_string(record, &value) ||
        !chunk_row_decode(value, &row))
        return error_set(&c->run->err, ST_CORRUPT, "a chunk's row in the table of files can't be decoded");
    chunk.layout = row.layout;
    enum status st = seek_blob(c->run, &c->tickets, &chunk.id.blob, &has_ticket);
    if (st == ST_OK) st = seek_blob(c->run, &c->conversions, &chunk.id.blob, &converts);
    if (st != ST_OK || has_ticket) return st;
    if (converts && key_record_string(&c->conversions.row, &value))
        (void)conversion_decode(c->conversions.row.key, value, &blob, &chunk.layout);
    find_previous_block(c, &chunk);
    buf_put(&c->batch, &chunk, sizeof chunk);
    c->run->progress.total++;
    return ST_OK;
}

static enum status copy_chunk(void *ctx, size_t index, struct error *err)
{
    struct chunk_copy *c = ctx;
    struct chunk_block *chunk = (struct chunk_block *)(void *)c->batch.p + index;
    struct task_call call = {TASK_COPY_CHUNK};
    enum status st = ST_OK;
    if (chunk->block.size != 0 && repository_has_block(c->run, &chunk->block)) {
        c->run->progress.bytes += chunk->block.size;
        c->run->progress.unread_bytes += chunk->block.size;
    } else {
        buf_put_u8(&call.body, (uint8_t)c->mode);
        buf_put(&call.body, &chunk->id.blob, sizeof chunk->id.blob);
        buf_put_varint(&call.body, chunk->id.index);
        st = dispatch_task(c->run, &call, err);
        chunk->block = block_ref_get(&call.result);
        if (st == ST_OK && !reader_done(&call.result)) st = dispatch_cut_short(err);
        if (st == ST_OK) memos_add_chunk(c->memos, chunk->id, &chunk->block);
    }
    c->run->progress.done++;
    task_call_deinit(&call);
    return st;
}

static enum status copy_batch(struct chunk_copy *c, struct block_list_writer *index)
{
    size_t count = 0;
    enum status st = ST_OK;
    buf_clear(&c->batch);
    while (st == ST_OK && c->chunks.row.key.n != 0 && count < c->run->options.limits.batch_chunks) {
        st = add_chunk(c, &c->chunks.row);
        if (st == ST_OK) st = next_row(c->run, &c->chunks);
        count = c->batch.n / sizeof(struct chunk_block);
    }
    if (st == ST_OK) st = run_parallel(c->run, count, copy_chunk, c);
    for (size_t i = 0; st == ST_OK && i < count; i++)
        st = block_list_add_chunk(index, (struct chunk_block *)(void *)c->batch.p + i, &c->run->err);
    return st;
}

enum status copy_chunks(struct memos *memos, const struct manifest_range *previous, enum put_mode mode,
                        struct backup_manifest *out)
{
    struct backup_run *run = memos->run;
    const struct inventory_table *files = inventory_table_named(&run->cluster, PROJECT_DEFAULT, FILES_TABLE);
    struct chunk_copy c = {run, mode, memos, .previous = {run, previous}};
    struct block_list_writer index = {run, &out->chunks};
    if (files == NULL) return ST_OK;
    run_begin_stage(run, "copying files", 0);
    enum status st = open_rows(run, files, ROW_CHUNK, &c.chunks);
    if (st == ST_OK) st = open_rows(run, files, ROW_TICKET, &c.tickets);
    if (st == ST_OK) st = open_rows(run, files, ROW_CONVERSION, &c.conversions);
    while (st == ST_OK && c.chunks.row.key.n != 0) st = copy_batch(&c, &index);
    if (st == ST_OK) st = block_list_finish(&index, &run->err);
    block_list_writer_deinit(&index);
    block_list_cursor_deinit(&c.previous);
    table_reader_deinit(&c.chunks.reader);
    table_reader_deinit(&c.tickets.reader);
    table_reader_deinit(&c.conversions.reader);
    buf_deinit(&c.batch);
    return st;
}
