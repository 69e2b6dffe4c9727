/* task_copy.c - the tasks of a backup: they read a stretch of a table, or a chunk, and store it as blocks.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/repository/listed_blocks.h"
#include "backup/task/task.h"
#include "base/hash.h"
#include "base/mutation.h"
#include "model/txn/txn_stamp.h"

enum { BLOCK_BYTES_FACTOR_MAX = 4 };

void copy_cursor_put(const struct copy_cursor *cursor, struct buf *out)
{
    buf_put_lp(out, cursor->position);
    buf_put_lp(out, cursor->records);
    buf_put_u8(out, cursor->continues);
}

struct copy_cursor copy_cursor_get(struct reader *in)
{
    struct copy_cursor cursor = {reader_lp(in)};
    cursor.records = reader_lp(in);
    cursor.continues = reader_u8(in) != 0;
    return cursor;
}

struct whole_block {
    struct table_block entry;
    size_t offset; /* in the copier's records */
};

struct copier {
    struct task *task;
    enum put_mode mode;
    uint64_t expiry_ms; /* the earliest */
    bool is_files;
    struct buf records;      /* of the whole blocks, and then of the open one */
    struct buf whole;        /* struct whole_block: not stored yet */
    struct whole_block open; /* its size is not kept up */
    struct buf entries;      /* of the blocks that are stored */
};

static size_t whole_count(const struct copier *c) { return c->whole.n / sizeof(struct whole_block); }

static void end_block(struct copier *c, bool within_key)
{
    c->open.entry.block.size = (uint32_t)(c->records.n - c->open.offset);
    if (c->open.entry.block.size == 0) return;
    buf_put(&c->whole, &c->open, sizeof c->open);
    c->open = (struct whole_block){{.continues = within_key}, c->records.n};
}

/* The key and the first element decide where a block ends, not the offset, so an insertion changes only its own block. */
static bool ends_block(const struct key_record *record, size_t record_bytes, uint32_t block_bytes)
{
    uint64_t hash = hash64(record->key, hash64(bytes_of(record->elements.p, MIN(record->elements.n, 32)), 0));
    return hash_u64(hash) % block_bytes < record_bytes;
}

static enum status add_records(struct copier *c, struct bytes records)
{
    uint32_t block_bytes = c->task->run->options.limits.block_bytes;
    struct reader in = reader_of(records);
    struct key_record record;
    for (const uint8_t *start = in.p; key_record_get(&in, &record); start = in.p) {
        size_t size = (size_t)(in.p - start);
        if (c->is_files && describes_chunks(record.key)) continue;
        buf_put(&c->records, start, size);
        c->open.entry.keys += record.head.n != 0;
        c->expiry_ms = MIN(c->expiry_ms, key_record_expiry_ms(&record));
        if (ends_block(&record, size, block_bytes) ||
            (c->records.n - c->open.offset) / BLOCK_BYTES_FACTOR_MAX >= block_bytes)
            end_block(c, record.head.n == 0);
    }
    return in.failed ? dispatch_cut_short(c->task->err) : ST_OK;
}

static enum status store_block(void *ctx, size_t index, struct error *err)
{
    struct copier *c = ctx;
    struct whole_block *block = (struct whole_block *)(void *)c->whole.p + index;
    return repository_put_block(c->task->run, c->mode, bytes_of(c->records.p + block->offset, block->entry.block.size),
                                &block->entry.block, &c->task->counts.stored_bytes, err);
}

static enum status store_whole_blocks(struct copier *c)
{
    enum status st = run_steps(c->task->run, (struct steps){whole_count(c), TASK_BLOCKS_AT_ONCE, store_block, c},
                               c->task->err);
    for (size_t i = 0; i < whole_count(c); i++) {
        const struct table_block *entry = &((const struct whole_block *)(void *)c->whole.p)[i].entry;
        table_block_put(entry, &c->entries);
        c->task->counts.keys += entry->keys;
    }
    buf_clear(&c->whole);
    if (c->open.offset != 0) buf_consume(&c->records, c->open.offset);
    c->open.offset = 0;
    return st;
}

static bool is_at_partition_start(const struct table_reader *reader)
{
    struct reader in = reader_of(buf_view(&reader->position));
    struct export_position position;
    return export_position_get(&in, &position) && position.row.n == 0;
}

/* The position is a row key, so the reader goes on in whatever partition has it by now. */
static enum status copy_pages(struct copier *c, struct table_reader *reader)
{
    struct task *t = c->task;
    enum status st;
    bool last;
    do {
        struct bytes records = {0};
        st = table_reader_next(t->run, reader, &records, t->err);
        if (st == ST_OK) st = add_records(c, records);
        t->counts.bytes += records.n;
        if (MUTATION("backup_ends_range_at_split") && is_at_partition_start(reader)) buf_clear(&reader->position);
        if (reader->position.n == 0) end_block(c, false);
        last = reader->position.n == 0 || task_is_spent(t);
        bool enough = c->open.offset / TASK_BLOCKS_AT_ONCE >= t->run->options.limits.block_bytes;
        if (st == ST_OK && (last || enough)) st = store_whole_blocks(c);
    } while (st == ST_OK && !last);
    return st;
}

static enum put_mode mode_of(uint8_t byte)
{
    return (byte & ~COPY_TELLS_EXPIRY) == PUT_ALWAYS ? PUT_ALWAYS : PUT_IF_ABSENT;
}

enum status task_copy_range(struct task *t)
{
    uint8_t mode = reader_u8(&t->in);
    struct copier c = {t, mode_of(mode), UINT64_MAX};
    struct inventory_table table = {.id = (uint32_t)reader_varint(&t->in)};
    table.rows = (uint32_t)reader_varint(&t->in);
    struct bytes name = reader_lp(&t->in);
    struct table_reader reader = {&table, reader_varint(&t->in)};
    reader.until = point_get(&t->in);
    struct copy_cursor cursor = copy_cursor_get(&t->in);
    if (reader_left(&t->in) != 0 && !listed_blocks_take(t->run, reader_lp(&t->in))) return task_malformed(t);
    if (!reader_done(&t->in) || name.n == 0 || name.n > TABLE_NAME_MAX ||
        cursor.records.n / BLOCK_BYTES_FACTOR_MAX >= t->run->options.limits.block_bytes)
        return task_malformed(t);
    memcpy(table.definition.name, name.p, name.n);
    c.is_files = strcmp(table.definition.name, FILES_TABLE) == 0;
    c.open.entry.continues = cursor.continues;
    buf_put_bytes(&reader.position, cursor.position);
    enum status st = add_records(&c, cursor.records);
    if (st == ST_OK) st = copy_pages(&c, &reader);
    buf_put_lp(&t->out, buf_view(&c.entries));
    copy_cursor_put(&(struct copy_cursor){buf_view(&reader.position), buf_view(&c.records), c.open.entry.continues},
                    &t->out);
    if (mode & COPY_TELLS_EXPIRY) buf_put_varint(&t->out, c.expiry_ms);
    buf_deinit(&c.records);
    buf_deinit(&c.whole);
    buf_deinit(&c.entries);
    table_reader_deinit(&reader);
    return st;
}

enum status task_copy_chunk(struct task *t)
{
    enum put_mode mode = mode_of(reader_u8(&t->in));
    struct buf body = {0}, content = {0};
    struct block_ref block;
    buf_put_bytes(&body, reader_bytes(&t->in, reader_left(&t->in)));
    enum status st = run_call(t->run, "read-chunk", &body, &content, t->err);
    if (st == ST_OK)
        st = repository_put_block(t->run, mode, buf_view(&content), &block, &t->counts.stored_bytes, t->err);
    if (st == ST_OK) block_ref_put(&block, &t->out);
    t->counts.bytes = content.n;
    buf_deinit(&content);
    return st;
}
