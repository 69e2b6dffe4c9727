/* batch_sort.c - see batch_sort.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/bulk/batch_sort.h"

#include "base/key_sort.h"
#include "base/mem.h"
#include "data/data_internal.h"
#include "data/sorter.h"

#define BLOCK_BYTES     (120u << 10)
#define MERGED_RUN_COST (192u << 10) /* the memory that a merge takes for each run */
#define MERGED_RUNS_MIN 4u
#define ROWS_PER_YIELD  1024u

/* Rows in the order of their arrival. In `text` each is its key, then its value (lp). */
struct batch {
    struct buf text;
    struct buf keys; /* struct sort_key */
};

struct batch_sort {
    struct data_session *session;
    struct data *data;
    size_t memory_bytes;
    struct batch filling, full;
    struct sorter sorter;
    uint64_t counted_bytes; /* of its file, in the shard's statistics */

    bool spilling, freed; /* a fiber of its own sorts and writes `full` */
    struct fiber *waiter;
};

struct batch_sort *batch_sort_new(struct data_session *session, size_t memory_bytes)
{
    struct batch_sort *s = mem_zalloc(sizeof *s);
    *s = (struct batch_sort){.session = session, .data = session->data, .memory_bytes = memory_bytes};
    s->sorter = (struct sorter){data_spill_place(s->data), pairs_by_key, BLOCK_BYTES, .compress = true};
    spill_file_count_for(&s->sorter.file, session);
    return s;
}

static void batch_deinit(struct batch *b)
{
    buf_deinit(&b->text);
    buf_deinit(&b->keys);
}

void batch_sort_free(struct batch_sort *s)
{
    if (s == NULL) return;
    s->freed = true;
    if (s->spilling) return;
    batch_deinit(&s->filling);
    batch_deinit(&s->full);
    sorter_clear(&s->sorter);
    mem_free(s);
}

static void sort_batch(void *batch)
{
    struct batch *b = batch;
    key_sort(BUF_ITEMS(b->keys, struct sort_key), BUF_COUNT(b->keys, struct sort_key), b->text.p);
}

static void batch_row(const struct batch *b, size_t i, struct bytes *out_key, struct bytes *out_value)
{
    enum { AHEAD = 8 };
    const struct sort_key *key = &BUF_ITEMS(b->keys, struct sort_key)[i];
    size_t end = (size_t)key->at + key->size;
    struct reader rest = reader_of(bytes_of(b->text.p + end, b->text.n - end));
    if (i + AHEAD < BUF_COUNT(b->keys, struct sort_key)) __builtin_prefetch(b->text.p + key[AHEAD].at);
    *out_key = bytes_of(b->text.p + key->at, key->size);
    *out_value = reader_lp(&rest);
}

/* ---- writing runs ---- */

static enum status sorter_failed(const struct batch_sort *s, struct error *err)
{
    return error_set(err, s->sorter.error.status, "%s", s->sorter.error.text);
}

static void count_spilled(struct batch_sort *s)
{
    s->data->shard->stats.spilled_bytes += s->sorter.file.bytes - s->counted_bytes;
    s->counted_bytes = s->sorter.file.bytes;
}

static void sort_and_encode(void *sorter)
{
    struct batch_sort *s = sorter;
    struct bytes key, value;
    struct buf *run = sorter_begin_run(&s->sorter, false);
    sort_batch(&s->full);
    for (size_t i = 0; i < BUF_COUNT(s->full.keys, struct sort_key); i++) {
        batch_row(&s->full, i, &key, &value);
        sorted_pair_put(run, key, value);
        sorter_end_record(&s->sorter);
    }
}

static void spill(void *sorter)
{
    struct batch_sort *s = sorter;
    if (fiber_offload(s->data->shard->compute, sort_and_encode, s)) (void)sorter_end_run(&s->sorter);
    else error_set(&s->sorter.error, ST_STOPPED, "the node is stopping");
    count_spilled(s);
    buf_clear(&s->full.text);
    buf_clear(&s->full.keys);
    s->spilling = false;
    if (s->waiter != NULL) fiber_wake(s->waiter);
    if (s->freed) batch_sort_free(s);
}

static enum status await_spill(struct batch_sort *s, struct error *err)
{
    s->waiter = fiber_current();
    while (s->spilling) fiber_suspend();
    s->waiter = NULL;
    return s->sorter.error.status == ST_OK ? session_check(s->session, err) : sorter_failed(s, err);
}

static enum status start_spill(struct batch_sort *s, struct error *err)
{
    enum status st = await_spill(s, err);
    if (st != ST_OK || s->filling.keys.n == 0) return st;
    struct batch empty = s->full;
    s->full = s->filling;
    s->filling = empty;
    s->spilling = true;
    data_spawn(s->data, spill, s);
    return ST_OK;
}

enum status batch_sort_add(struct batch_sort *s, struct bytes key, struct bytes value, struct error *err)
{
    struct batch *b = &s->filling;
    struct sort_key entry = {.at = (uint32_t)b->text.n, .size = (uint32_t)key.n};
    buf_put(&b->keys, &entry, sizeof entry);
    buf_put_bytes(&b->text, key);
    buf_put_lp(&b->text, value);
    /* Two batches, and for one of them the sort's spare array or the encoded run. */
    return 3 * (b->text.n + b->keys.n) < s->memory_bytes ? ST_OK : start_spill(s, err);
}

/* ---- reading ---- */

struct sink {
    enum status (*each)(void *ctx, struct bytes key, struct bytes value, struct error *err);
    void *ctx;
};

static enum status drain_runs(struct batch_sort *s, struct sink sink, struct error *err)
{
    size_t runs_max = MAX(s->memory_bytes / MERGED_RUN_COST, MERGED_RUNS_MIN), copied;
    enum status st = ST_OK;
    for (bool ready = false; st == ST_OK && !ready;) {
        if (!sorter_prepare(&s->sorter, runs_max, &copied, &ready)) return sorter_failed(s, err);
        count_spilled(s);
        st = data_yield(s->session, err);
    }
    for (uint64_t rows = 1; st == ST_OK; rows++) {
        const void *head;
        if (!merger_next(&s->sorter.merger, &head)) return sorter_failed(s, err);
        if (head == NULL) break;
        const struct sorted_pair *row = head;
        st = sink.each(sink.ctx, row->key, row->value, err);
        if (st == ST_OK && rows % ROWS_PER_YIELD == 0) st = data_yield(s->session, err);
    }
    return st;
}

static enum status drain_memory(struct batch_sort *s, struct sink sink, struct error *err)
{
    struct bytes key, value;
    enum status st = data_offload(s->session, sort_batch, &s->filling, err);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(s->filling.keys, struct sort_key); i++) {
        batch_row(&s->filling, i, &key, &value);
        st = sink.each(sink.ctx, key, value, err);
        if (st == ST_OK && i % ROWS_PER_YIELD == 0) st = data_yield(s->session, err);
    }
    return st;
}

enum status batch_sort_drain(struct batch_sort *s,
                             enum status (*each)(void *ctx, struct bytes key, struct bytes value, struct error *err),
                             void *ctx, struct error *err)
{
    enum status st = await_spill(s, err);
    if (st == ST_OK && sorter_run_count(&s->sorter) == 0) return drain_memory(s, (struct sink){each, ctx}, err);
    if (st == ST_OK) st = start_spill(s, err);
    if (st == ST_OK) st = await_spill(s, err);
    if (st != ST_OK) return st;
    batch_deinit(&s->filling);
    batch_deinit(&s->full);
    return drain_runs(s, (struct sink){each, ctx}, err);
}
