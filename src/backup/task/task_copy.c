/* task_copy.c - the tasks of a backup: they read a stretch of a table, some of its rows, or a chunk, and store that as blocks.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/repository/listed_blocks.h"
#include "backup/repository/row_set.h"
#include "backup/task/task.h"
#include "base/hash.h"
#include "base/mutation.h"
#include "model/txn/txn_changed.h"

enum { BLOCK_BYTES_FACTOR_MAX = 4, KEYS_PER_REQUEST = 1024, REPLICA_PAGE_BYTES_MIN = 2048 };

static void copy_cursor_put(const struct copy_cursor *cursor, struct buf *out)
{
    buf_put_lp(out, cursor->position);
    buf_put_lp(out, cursor->records);
    buf_put_u8(out, cursor->continues);
}

static struct copy_cursor copy_cursor_get(struct reader *in)
{
    struct copy_cursor cursor = {reader_lp(in)};
    cursor.records = reader_lp(in);
    cursor.continues = reader_u8(in) != 0;
    return cursor;
}

void copy_request_put(enum put_mode mode, const struct inventory_table *table, hlc_t moment, const struct point *until,
                      const struct copy_cursor *cursor, struct buf *out)
{
    buf_put_u8(out, (uint8_t)(mode | COPY_TELLS_EXPIRY));
    buf_put_varint(out, table->id);
    buf_put_varint(out, table->rows);
    buf_put_lp(out, bytes_str(table->definition.name));
    buf_put_varint(out, moment);
    point_put(until, out);
    copy_cursor_put(cursor, out);
}

enum status copy_answer_take(struct task_call *call, struct bytes *out_blocks, struct copy_cursor *out_cursor,
                             uint64_t *expiry_ms, struct error *err)
{
    *out_blocks = reader_lp(&call->result);
    *out_cursor = copy_cursor_get(&call->result);
    uint64_t earliest_ms = reader_varint(&call->result);
    *expiry_ms = MIN(*expiry_ms, earliest_ms);
    return reader_done(&call->result) ? ST_OK : dispatch_cut_short(err);
}

/* ---- cutting records into blocks ---- */

struct whole_block {
    struct table_block entry;
    size_t offset; /* in the copier's records */
};

struct copier {
    struct task *task;
    struct inventory_table table;
    struct table_reader reader;
    enum put_mode mode;
    bool tells_expiry;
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

static enum status store_whole_blocks(struct copier *c, struct error *err)
{
    enum status st = run_steps(c->task->run, (struct steps){whole_count(c), TASK_BLOCKS_AT_ONCE, store_block, c}, err);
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

static bool is_worth_storing(const struct copier *c)
{
    return c->open.offset / TASK_BLOCKS_AT_ONCE >= c->task->run->options.limits.block_bytes;
}

static enum put_mode mode_of(uint8_t byte)
{
    return (byte & ~COPY_TELLS_EXPIRY) == PUT_ALWAYS ? PUT_ALWAYS : PUT_IF_ABSENT;
}

/* Takes what copy_request_put has written. Call copier_end also after an error. */
static enum status copier_begin(struct copier *c, struct task *t)
{
    uint8_t mode = reader_u8(&t->in);
    *c = (struct copier){t, .mode = mode_of(mode), .tells_expiry = mode & COPY_TELLS_EXPIRY, .expiry_ms = UINT64_MAX};
    c->table.id = (uint32_t)reader_varint(&t->in);
    c->table.rows = (uint32_t)reader_varint(&t->in);
    struct bytes name = reader_lp(&t->in);
    c->reader = (struct table_reader){&c->table, reader_varint(&t->in)};
    c->reader.until = point_get(&t->in);
    struct copy_cursor cursor = copy_cursor_get(&t->in);
    if (t->in.failed || name.n == 0 || name.n > TABLE_NAME_MAX ||
        cursor.records.n / BLOCK_BYTES_FACTOR_MAX >= t->run->options.limits.block_bytes)
        return task_malformed(t);
    memcpy(c->table.definition.name, name.p, name.n);
    c->is_files = strcmp(c->table.definition.name, FILES_TABLE) == 0;
    c->open.entry.continues = cursor.continues;
    buf_put_bytes(&c->reader.position, cursor.position);
    return add_records(c, cursor.records);
}

static void copier_end(struct copier *c)
{
    struct buf *out = &c->task->out;
    buf_put_lp(out, buf_view(&c->entries));
    copy_cursor_put(
        &(struct copy_cursor){buf_view(&c->reader.position), buf_view(&c->records), c->open.entry.continues}, out);
    if (c->tells_expiry) buf_put_varint(out, c->expiry_ms);
    buf_deinit(&c->records);
    buf_deinit(&c->whole);
    buf_deinit(&c->entries);
    table_reader_deinit(&c->reader);
}

/* ---- a range ---- */

static bool is_at_partition_start(const struct table_reader *reader)
{
    struct reader in = reader_of(buf_view(&reader->position));
    struct export_position position;
    return export_position_get(&in, &position) && position.row.n == 0;
}

struct storing {
    struct copier *copier;
    struct fiber *waiter; /* NULL: it has ended */
    enum status status;
    struct error err;
};

static void store_in_fiber(void *ctx)
{
    struct storing *s = ctx;
    s->status = store_whole_blocks(s->copier, &s->err);
    fiber_wake(s->waiter);
    s->waiter = NULL;
}

/* The cluster reads the next page while the blocks of the earlier ones are hashed, compressed and stored. */
static enum status read_page_and_store(struct copier *c, struct bytes *out_records)
{
    struct task *t = c->task;
    struct storing storing = {c, is_worth_storing(c) ? fiber_current() : NULL};
    if (storing.waiter != NULL) fiber_start(t->run->options.fibers, store_in_fiber, &storing);
    enum status st = table_reader_next(t->run, &c->reader, out_records, t->err);
    while (storing.waiter != NULL) fiber_suspend();
    return st == ST_OK && storing.status != ST_OK ? error_set(t->err, storing.status, "%s", storing.err.text) : st;
}

/* The position is a row key, so the reader goes on in whatever partition has it by now. */
static enum status copy_pages(struct copier *c)
{
    struct task *t = c->task;
    struct table_reader *reader = &c->reader;
    struct bytes records;
    enum status st;
    do {
        if ((st = read_page_and_store(c, &records)) != ST_OK) return st;
        st = add_records(c, records);
        t->counts.bytes += records.n;
        if (MUTATION("backup_ends_range_at_split") && is_at_partition_start(reader)) buf_clear(&reader->position);
    } while (st == ST_OK && reader->position.n != 0 && !task_is_spent(t));
    if (reader->position.n == 0) end_block(c, false);
    return st == ST_OK ? store_whole_blocks(c, t->err) : st;
}

enum status task_copy_range(struct task *t)
{
    struct copier c;
    enum status st = copier_begin(&c, t);
    if (st == ST_OK && reader_left(&t->in) != 0 && !listed_blocks_take(t->run, reader_lp(&t->in))) t->in.failed = true;
    if (st == ST_OK) st = reader_done(&t->in) ? copy_pages(&c) : task_malformed(t);
    copier_end(&c);
    return st;
}

/* ---- some rows ---- */

struct row_copier {
    struct copier copier; /* its reader's position says where the first span goes on */
    struct point lo;      /* of the range */
    struct partitioner by;
    uint64_t done;        /* spans that were taken from the task's request */
    uint64_t found_bytes; /* in the last page of a multi-master table */
    struct buf row, key;
};

static void finish_span(struct row_copier *c) { c->done += row_span_get(&c->copier.task->in, &(struct row_span){0}); }

/* Appends the keys of the next spans, as far as these are single rows. */
static bool put_next_keys(struct row_copier *c, struct buf *out)
{
    struct reader ahead = c->copier.task->in;
    struct row_span span;
    struct row_parts parts;
    for (size_t count = 0; count < KEYS_PER_REQUEST && row_span_get(&ahead, &span) && span.hi.n == 0; count++) {
        buf_clear(&c->row);
        buf_put_be32(&c->row, c->copier.table.rows);
        buf_put_bytes(&c->row, span.lo);
        if (!row_parse(buf_view(&c->row), &parts) || parts.space != SPACE_HEAD) return false;
        changed_key_put(&(struct changed_key){row_key_of(&parts, &c->key), .replaced = true}, out);
    }
    return true;
}

static enum status copy_page_of_keys(struct row_copier *c)
{
    struct task *t = c->copier.task;
    struct table_reader *reader = &c->copier.reader;
    struct buf body = {0};
    const uint64_t request[] = {reader->table->id, reader->table->rows, reader->moment, reader->moment,
                                BLOCK_BYTES_FACTOR_MAX * (uint64_t)t->run->options.limits.block_bytes};
    for (size_t i = 0; i < ARRAY_COUNT(request); i++) buf_put_varint(&body, request[i]);
    buf_put_lp(&body, buf_view(&reader->position));
    enum status st = put_next_keys(c, &body) ? run_call(t->run, "export-changes", &body, &reader->page, t->err)
                                             : task_malformed(t);
    buf_deinit(&body);
    if (st != ST_OK) return st;
    struct reader in = reader_of(buf_view(&reader->page));
    for (uint64_t done = reader_varint(&in); done != 0 && reader_left(&t->in) != 0; done--) finish_span(c);
    buf_clear(&reader->position);
    buf_put_bytes(&reader->position, reader_lp(&in));
    for (struct key_change change; st == ST_OK && key_change_get(&in, &change);) {
        if (change.kind != CHANGE_KEY && change.kind != CHANGE_MORE) continue;
        t->counts.bytes += change.content.n;
        st = add_records(&c->copier, change.content);
    }
    return st == ST_OK && in.failed ? dispatch_cut_short(t->err) : st;
}

/* An export can't stop at a row, and after a split it may begin before one. Most spans are of deleted rows, so the first page is short. */
static enum status copy_page_of_span(struct row_copier *c, const struct row_span *span)
{
    struct task *t = c->copier.task;
    struct table_reader *reader = &c->copier.reader;
    struct bytes records;
    struct key_record record;
    reader->page_bytes = reader->position.n == 0;
    if (reader->position.n == 0) export_position_put(&(struct export_position){c->lo, span->lo}, &reader->position);
    enum status st = table_reader_next(t->run, reader, &records, t->err);
    if (st != ST_OK) return st;
    struct reader in = reader_of(records);
    for (const uint8_t *start = in.p; st == ST_OK && key_record_get(&in, &record); start = in.p) {
        struct bytes row = row_of_record(c->by, &record, &c->row);
        if (bytes_compare(row, span->hi) >= 0) buf_clear(&reader->position);
        if (bytes_compare(row, span->hi) >= 0 || bytes_compare(row, span->lo) < 0) continue;
        t->counts.bytes += (size_t)(in.p - start);
        st = add_records(&c->copier, bytes_of(start, (size_t)(in.p - start)));
    }
    if (reader->position.n == 0) finish_span(c);
    return st == ST_OK && in.failed ? dispatch_cut_short(t->err) : st;
}

static bool peek_span(const struct row_copier *c, struct row_span *out)
{
    struct reader ahead = c->copier.task->in;
    return row_span_get(&ahead, out);
}

/* A replica of a multi-master table is only read by exports, in which each key is one record. So a page begins at the next row.
 * Its size follows what the last one has found, so that close changes share a request. */
static enum status copy_page_of_replica(struct row_copier *c, struct row_span span)
{
    struct task *t = c->copier.task;
    struct table_reader *reader = &c->copier.reader;
    struct bytes records;
    struct key_record record;
    uint64_t done_before = c->done, bytes_before = t->counts.bytes;
    export_position_put(&(struct export_position){c->lo, span.lo}, &reader->position);
    reader->page_bytes = MIN(REPLICA_PAGE_BYTES_MIN + 3 * c->found_bytes / 2,
                             BLOCK_BYTES_FACTOR_MAX * (uint64_t)t->run->options.limits.block_bytes);
    enum status st = table_reader_next(t->run, reader, &records, t->err);
    if (st != ST_OK) return st;
    struct reader in = reader_of(records);
    for (const uint8_t *start = in.p; st == ST_OK && key_record_get(&in, &record); start = in.p) {
        struct bytes row = row_of_record(c->by, &record, &c->row);
        while (peek_span(c, &span) && bytes_compare(span.lo, row) < 0) finish_span(c); /* these are gone */
        if (!peek_span(c, &span) || !bytes_equal(span.lo, row)) continue;
        t->counts.bytes += (size_t)(in.p - start);
        st = add_records(&c->copier, bytes_of(start, (size_t)(in.p - start)));
        finish_span(c);
    }
    while (reader->position.n == 0 && peek_span(c, &span)) finish_span(c);
    buf_clear(&reader->position);
    c->found_bytes = t->counts.bytes - bytes_before;
    return st == ST_OK && (in.failed || c->done == done_before) ? dispatch_cut_short(t->err) : st;
}

static enum status copy_spans(struct row_copier *c, bool ends_layer)
{
    struct task *t = c->copier.task;
    enum status st;
    do {
        struct row_span span;
        if (!peek_span(c, &span) || (span.hi.n != 0 && !place_ordered(c->by))) return task_malformed(t);
        if (c->by.kind == EVERYWHERE) st = copy_page_of_replica(c, span);
        else st = span.hi.n != 0 ? copy_page_of_span(c, &span) : copy_page_of_keys(c);
        if (st == ST_OK && is_worth_storing(&c->copier)) st = store_whole_blocks(&c->copier, t->err);
    } while (st == ST_OK && reader_left(&t->in) != 0 && !task_is_spent(t));
    if (ends_layer && reader_left(&t->in) == 0) end_block(&c->copier, false);
    return st == ST_OK ? store_whole_blocks(&c->copier, t->err) : st;
}

enum status task_copy_rows(struct task *t)
{
    struct row_copier c = {0};
    enum status st = copier_begin(&c.copier, t);
    c.lo = point_get(&t->in);
    c.by.kind = (uint8_t)reader_varint(&t->in);
    c.by.argument = (uint16_t)reader_varint(&t->in);
    bool ends_layer = reader_u8(&t->in) != 0;
    if (st == ST_OK) st = t->in.failed ? task_malformed(t) : copy_spans(&c, ends_layer);
    buf_put_varint(&t->out, c.done);
    copier_end(&c.copier);
    buf_deinit(&c.row);
    buf_deinit(&c.key);
    return st;
}

/* ---- a chunk ---- */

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
