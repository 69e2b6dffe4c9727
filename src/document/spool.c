/* spool.c - see spool.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/spool.h"

#include "base/buf_array.h"
#include "base/mem.h"
#include "rowset/memory.h"
#include "rowset/row_bytes.h"
#include "rowset/row_merger.h"
#include "rowset/spill_file.h"

enum { KEY, VALUE, WIDTH };
enum {
    MEMORY_BYTES = 64 << 20, /* a spool spills at three quarters of this, or earlier if the node is short */
    PRUNE_SLACK_BYTES = 1 << 20,
    BLOCK_BYTES = 128 << 10,
    MERGED_AT_ONCE_MAX = 48,
};

struct spool {
    struct data *data; /* NULL: it can't spill */
    struct exec_memory memory;
    size_t counted_bytes;
    size_t wanted, prune_at_bytes;
    bool has_keys;
    struct doc_context held; /* only its arena is used */
    struct doc_list entries;

    struct spill_file file;
    struct buf runs; /* of struct row_run */
    size_t largest_block_bytes;

    bool is_read, has_head;
    struct spool_entry head;
    size_t next; /* of the entries, if there are no runs */
    struct row_merger merger;
    size_t first_merged;
    struct doc_context *reader; /* during a call of the merger */
};

static const struct row_order by_key = {KEY, REPR_BYTES};

struct spool *spool_new(struct doc_context *context, size_t wanted)
{
    struct spool *spool = mem_zalloc(sizeof *spool);
    spool->data = context->session != NULL ? data_of(context->session) : NULL;
    spool->memory = (struct exec_memory){context->budget, MEMORY_BYTES};
    spool->wanted = wanted != 0 ? wanted : SIZE_MAX;
    spool->prune_at_bytes = PRUNE_SLACK_BYTES;
    return spool;
}

static struct row_run *run_at(const struct spool *spool, size_t index)
{
    return &BUF_ITEMS(spool->runs, struct row_run)[index];
}

static size_t run_count(const struct spool *spool) { return BUF_COUNT(spool->runs, struct row_run); }

void spool_free(struct spool *spool)
{
    if (spool == NULL) return;
    spool_leave_budget(spool);
    row_merger_clear(&spool->merger);
    for (size_t i = 0; i < run_count(spool); i++) row_run_clear(run_at(spool, i));
    buf_deinit(&spool->runs);
    spill_file_clear(spool->data, &spool->file);
    arena_deinit(&spool->held.arena);
    mem_free(spool);
}

/* ---- memory ---- */

bool spool_count_beside(struct spool *spool, size_t bytes)
{
    bytes += spool->held.arena.bytes;
    exec_memory_set(&spool->memory, MEMORY_SPILLABLE, &spool->counted_bytes, bytes);
    return spool->data != NULL && exec_memory_is_short(&spool->memory, bytes);
}

void spool_leave_budget(struct spool *spool)
{
    exec_memory_set(&spool->memory, MEMORY_SPILLABLE, &spool->counted_bytes, 0);
    spool->memory.budget = NULL;
}

size_t spool_bytes(const struct spool *spool)
{
    size_t bytes = spool->held.arena.bytes;
    for (size_t i = 0; i < run_count(spool); i++) bytes += run_at(spool, i)->text.cap + run_at(spool, i)->blocks.cap;
    return bytes;
}

size_t spool_share_bytes(const struct spool *spool)
{
    return spool->memory.budget != NULL ? MIN(spool->memory.budget->bytes_max / 4, MEMORY_BYTES / 2) : MEMORY_BYTES / 2;
}

bool spool_has_file(const struct spool *spool) { return spool->file.file != NULL; }

/* ---- writing ---- */

static bool file_failed(struct doc_context *context, const struct sql_error *err)
{
    return doc_fail(context, strcmp(err->sqlstate, "57P01") == 0 ? DOC_SHUTTING_DOWN : DOC_OPERATION_FAILED,
                    "the command cannot use a temporary file: %s", err->message);
}

static void write_block(struct doc_context *context, struct spool *spool, struct row_run *run)
{
    struct sql_error err;
    spool->largest_block_bytes = MAX(spool->largest_block_bytes, run->text.n);
    if (run->text.n != 0 && doc_ok(context) && !row_run_write(spool->data, &spool->file, run, &err))
        file_failed(context, &err);
}

static void write_row(struct doc_context *context, struct spool *spool, struct row_run *run, const struct value *row)
{
    row_bytes_put(row, WIDTH, &run->text);
    if (run->text.n >= BLOCK_BYTES) write_block(context, spool, run);
}

static void end_run(struct doc_context *context, struct spool *spool, struct row_run *run)
{
    write_block(context, spool, run);
    buf_deinit(&run->text);
}

static void sort_entries(struct spool *spool)
{
    if (spool->has_keys) doc_list_sort(&spool->entries);
    spool->entries.count = MIN(spool->entries.count, spool->wanted);
}

/* Entries without keys all go to one run. */
static void spill(struct doc_context *context, struct spool *spool)
{
    if (spool->has_keys || run_count(spool) == 0) buf_put(&spool->runs, &(struct row_run){0}, sizeof(struct row_run));
    struct row_run *run = run_at(spool, run_count(spool) - 1);
    sort_entries(spool);
    for (size_t i = 0; i < spool->entries.count && doc_poll(context); i++) {
        const struct doc_entry *entry = &spool->entries.entries[i];
        write_row(context, spool, run, (struct value[WIDTH]){value_bytes(entry->key), value_bytes(entry->value.data)});
    }
    end_run(context, spool, run);
    arena_deinit(&spool->held.arena);
    spool->entries = (struct doc_list){0};
    spool_count_beside(spool, 0);
}

static void hold(struct doc_context *memory, struct doc_list *entries, struct bytes key, struct bytes value)
{
    uint8_t *copy = arena_alloc(&memory->arena, key.n + value.n);
    if (key.n != 0) memcpy(copy, key.p, key.n);
    if (value.n != 0) memcpy(copy + key.n, value.p, value.n);
    doc_list_add(memory, entries, (struct bson){BSON_DOCUMENT, bytes_of(copy + key.n, value.n)})->key = bytes_of(copy,
                                                                                                                 key.n);
}

static void prune(struct doc_context *context, struct spool *spool)
{
    struct doc_context smaller = {0};
    struct doc_list best = {0};
    sort_entries(spool);
    for (size_t i = 0; i < spool->entries.count && doc_poll_at(context, i); i++)
        hold(&smaller, &best, spool->entries.entries[i].key, spool->entries.entries[i].value.data);
    arena_deinit(&spool->held.arena);
    spool->held.arena = smaller.arena;
    spool->entries = best;
    spool->prune_at_bytes = 2 * smaller.arena.bytes + PRUNE_SLACK_BYTES;
}

void spool_add(struct doc_context *context, struct spool *spool, struct bytes key, struct bytes value)
{
    ASSERT(!spool->is_read);
    if (!doc_ok(context)) return;
    spool->has_keys |= key.n != 0;
    hold(&spool->held, &spool->entries, key, value);
    if (spool->entries.count > spool->wanted && spool->held.arena.bytes > spool->prune_at_bytes) prune(context, spool);
    if (spool_count_beside(spool, 0)) spill(context, spool);
    else if (!doc_poll(&spool->held)) doc_fail(context, spool->held.code, "%s", spool->held.message);
}

/* ---- reading ---- */

static bool read_run(void *ctx, size_t source, struct value *row, bool *out_found)
{
    struct spool *spool = ctx;
    struct row_run *run = run_at(spool, spool->first_merged + source);
    struct sql_error err;
    if (!row_run_read(spool->data, &spool->file, run, &err)) return file_failed(spool->reader, &err);
    *out_found = reader_left(&run->unread) != 0;
    if (*out_found) ASSERT(row_bytes_get(&run->unread, row, WIDTH));
    return true;
}

static void merge_from(struct spool *spool, size_t first, size_t count_max)
{
    row_merger_clear(&spool->merger);
    spool->first_merged = first;
    spool->merger = (struct row_merger){&by_key, 1, WIDTH, MIN(run_count(spool) - first, count_max), read_run, spool};
}

static const struct value *next_merged(struct doc_context *context, struct spool *spool)
{
    const struct value *row = NULL;
    spool->reader = context;
    return doc_poll(context) && row_merger_next(&spool->merger, &row) ? row : NULL;
}

/* Replaces each group of neighbouring runs by one, which keeps the sort stable. */
static void merge_groups(struct doc_context *context, struct spool *spool, size_t at_once)
{
    size_t groups = 0;
    for (size_t first = 0; first < run_count(spool); first += at_once) {
        struct row_run merged = {0};
        merge_from(spool, first, at_once);
        for (const struct value *row; (row = next_merged(context, spool)) != NULL;)
            write_row(context, spool, &merged, row);
        end_run(context, spool, &merged);
        for (size_t i = 0; i < spool->merger.source_count; i++) row_run_clear(run_at(spool, first + i));
        *run_at(spool, groups++) = merged;
    }
    spool->runs.n = groups * sizeof(struct row_run);
}

/* A merge holds a block of each run, and a block is as large as a document. So large documents merge fewer runs at once. */
static void begin_reading(struct doc_context *context, struct spool *spool)
{
    spool->is_read = true;
    if (run_count(spool) == 0) {
        sort_entries(spool);
        return;
    }
    spill(context, spool);
    size_t at_once = MIN(MAX(MEMORY_BYTES / 2 / (spool->largest_block_bytes + 1), 2), MERGED_AT_ONCE_MAX);
    while (run_count(spool) > at_once) merge_groups(context, spool, at_once);
    merge_from(spool, 0, at_once);
}

static bool load_head(struct doc_context *context, struct spool *spool)
{
    if (run_count(spool) != 0) {
        const struct value *row = next_merged(context, spool);
        if (row != NULL) spool->head = (struct spool_entry){value_view(row[KEY]), value_view(row[VALUE])};
        return row != NULL;
    }
    if (spool->next == spool->entries.count || !doc_poll(context)) return false;
    const struct doc_entry *entry = &spool->entries.entries[spool->next++];
    spool->head = (struct spool_entry){entry->key, entry->value.data};
    return true;
}

bool spool_peek(struct doc_context *context, struct spool *spool, struct spool_entry *out)
{
    if (!doc_ok(context)) return false;
    if (!spool->is_read) begin_reading(context, spool);
    if (!spool->has_head) spool->has_head = load_head(context, spool);
    *out = spool->head;
    return spool->has_head;
}

void spool_pass(struct spool *spool)
{
    ASSERT(spool->has_head);
    spool->has_head = false;
}

void spool_drain(struct doc_context *context, struct spool *spool, bool (*visit)(void *ctx, struct bson document),
                 void *ctx)
{
    struct spool_entry entry;
    while (spool_peek(context, spool, &entry) && visit(ctx, (struct bson){BSON_DOCUMENT, entry.value}))
        spool_pass(spool);
    spool_free(spool);
}
