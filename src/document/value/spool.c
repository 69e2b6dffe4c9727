/* spool.c - see spool.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/value/spool.h"

#include "base/mem.h"
#include "data/sorter.h"
#include "rowset/memory.h"

enum {
    MEMORY_BYTES = 64 << 20, /* a spool spills at three quarters of this, or earlier if the node is short */
    PRUNE_SLACK_BYTES = 1 << 20,
    BLOCK_BYTES = 128 << 10,
    MERGED_AT_ONCE_MAX = 48,
};

struct spool {
    struct exec_memory memory;
    size_t counted_bytes;
    size_t wanted, prune_at_bytes;
    bool has_keys;
    struct doc_context held; /* only its arena is used */
    struct doc_list entries;

    struct sorter runs; /* without place.data, it can't spill */

    bool is_read, has_head;
    struct spool_entry head;
    size_t next; /* of the entries, if there are no runs */
};

struct spool *spool_new(struct doc_context *context, size_t wanted)
{
    struct spool *spool = mem_zalloc(sizeof *spool);
    if (context->session != NULL)
        spool->runs = (struct sorter){data_spill_place(data_of(context->session)), pairs_by_key, BLOCK_BYTES};
    spool->memory = (struct exec_memory){context->budget, MEMORY_BYTES};
    spool->wanted = wanted != 0 ? wanted : SIZE_MAX;
    spool->prune_at_bytes = PRUNE_SLACK_BYTES;
    return spool;
}

static bool has_spilled(const struct spool *spool) { return sorter_run_count(&spool->runs) != 0; }

void spool_free(struct spool *spool)
{
    if (spool == NULL) return;
    spool_leave_budget(spool);
    sorter_clear(&spool->runs);
    arena_deinit(&spool->held.arena);
    mem_free(spool);
}

/* ---- memory ---- */

bool spool_count_beside(struct spool *spool, size_t bytes)
{
    bytes += spool->held.arena.bytes;
    exec_memory_set(&spool->memory, MEMORY_SPILLABLE, &spool->counted_bytes, bytes);
    return spool->runs.place.data != NULL && exec_memory_is_short(&spool->memory, bytes);
}

void spool_leave_budget(struct spool *spool)
{
    exec_memory_set(&spool->memory, MEMORY_SPILLABLE, &spool->counted_bytes, 0);
    spool->memory.budget = NULL;
}

size_t spool_bytes(const struct spool *spool) { return spool->held.arena.bytes + sorter_memory_bytes(&spool->runs); }

size_t spool_share_bytes(const struct spool *spool)
{
    return spool->memory.budget != NULL ? MIN(spool->memory.budget->bytes_max / 4, MEMORY_BYTES / 2) : MEMORY_BYTES / 2;
}

bool spool_has_file(const struct spool *spool) { return spool->runs.file.file != NULL; }

/* ---- writing ---- */

static bool file_failed(struct doc_context *context, const struct spool *spool)
{
    const struct error *err = &spool->runs.error;
    return doc_fail(context, err->status == ST_STOPPED ? DOC_SHUTTING_DOWN : DOC_OPERATION_FAILED,
                    "the command cannot use a temporary file: %s", err->text);
}

static void sort_entries(struct spool *spool)
{
    if (spool->has_keys) doc_list_sort(&spool->entries);
    spool->entries.count = MIN(spool->entries.count, spool->wanted);
}

/* Entries without keys all go to one run. */
static void spill(struct doc_context *context, struct spool *spool)
{
    struct buf *run = sorter_begin_run(&spool->runs, !spool->has_keys);
    sort_entries(spool);
    for (size_t i = 0; i < spool->entries.count && doc_poll(context); i++) {
        const struct doc_entry *entry = &spool->entries.entries[i];
        sorted_pair_put(run, entry->key, entry->value.data);
        if (sorter_end_record(&spool->runs) && !sorter_write(&spool->runs)) file_failed(context, spool);
    }
    if (doc_ok(context) && !sorter_end_run(&spool->runs)) file_failed(context, spool);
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

void spool_move_to_file(struct doc_context *context, struct spool *spool)
{
    ASSERT(!spool->is_read);
    if (doc_ok(context) && spool->runs.place.data != NULL && spool->entries.count != 0) spill(context, spool);
}

/* ---- reading ---- */

/* A merge holds a block of each run, and a block is as large as a document. So large documents merge fewer runs at once. */
static void begin_reading(struct doc_context *context, struct spool *spool)
{
    spool->is_read = true;
    if (!has_spilled(spool)) {
        sort_entries(spool);
        return;
    }
    spill(context, spool);
    size_t at_once = MIN(MAX(MEMORY_BYTES / 2 / (spool->runs.largest_block_bytes + 1), 2), MERGED_AT_ONCE_MAX);
    size_t copied;
    for (bool ready = false; !ready && doc_poll(context);)
        if (!sorter_prepare(&spool->runs, at_once, &copied, &ready)) file_failed(context, spool);
}

static bool load_head(struct doc_context *context, struct spool *spool)
{
    if (has_spilled(spool)) {
        const void *head = NULL;
        if (doc_poll(context) && !merger_next(&spool->runs.merger, &head)) return file_failed(context, spool);
        const struct sorted_pair *pair = head;
        if (pair != NULL) spool->head = (struct spool_entry){pair->key, pair->value};
        return pair != NULL;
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
