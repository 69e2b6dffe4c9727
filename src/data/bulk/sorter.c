/* sorter.c - an external merge sort of keys and values.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The file holds sorted runs, each as chunks of compressed blocks (model/txn/txn_bulk.h). A merge has one chunk of each run in
 * memory. If there are more runs than fit, the oldest are merged into longer ones first. */
#include "data/bulk/sorter.h"

#include "base/key_sort.h"
#include "base/mem.h"
#include "data/data_internal.h"
#include "model/txn/txn_bulk.h"

#define CHUNK_BYTES     (64u << 10)
#define MERGED_RUN_COST (3 * CHUNK_BYTES) /* the memory that a merge takes for each run */
#define MERGED_RUNS_MIN 4u
#define ROWS_PER_YIELD  1024u

struct chunk {
    uint64_t offset;
    uint32_t size, crc;
};

/* Rows in the order of their arrival. In `text` each is its key, then its value (lp). */
struct batch {
    struct buf text;
    struct buf keys; /* struct sort_key */
};

/* A run that is being made. */
struct run_output {
    struct bulk_writer writer;
    size_t cut;        /* of writer.blocks: so much is in chunks */
    struct buf chunks; /* struct chunk */
    size_t written;    /* so many of them are in the file */
};

struct sorter {
    struct data_session *session;
    struct data *data;
    size_t memory_bytes;
    struct batch filling, full;
    struct run_output output;
    struct env_file *file;
    uint64_t file_bytes;
    struct buf runs; /* struct buf: the chunks of each, oldest first */

    bool spilling, freed; /* a fiber of its own sorts and writes `full` */
    struct fiber *waiter;
    enum status status;
    struct error err;
};

struct sorter *sorter_new(struct data_session *session, size_t memory_bytes)
{
    struct sorter *s = mem_zalloc(sizeof *s);
    *s = (struct sorter){.session = session, .data = session->data, .memory_bytes = memory_bytes};
    return s;
}

static void batch_deinit(struct batch *b)
{
    buf_deinit(&b->text);
    buf_deinit(&b->keys);
}

void sorter_free(struct sorter *s)
{
    if (s == NULL) return;
    s->freed = true;
    if (s->spilling) return;
    batch_deinit(&s->filling);
    batch_deinit(&s->full);
    bulk_writer_deinit(&s->output.writer);
    buf_deinit(&s->output.chunks);
    for (size_t i = 0; i < BUF_COUNT(s->runs, struct buf); i++) buf_deinit(&BUF_ITEMS(s->runs, struct buf)[i]);
    buf_deinit(&s->runs);
    data_temporary_close(s->data, s->file);
    mem_free(s);
}

static void batch_sort(void *batch)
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

static void cut_chunk(struct run_output *o)
{
    struct chunk chunk = {o->cut, (uint32_t)(o->writer.blocks.n - o->cut)};
    if (chunk.size == 0) return;
    chunk.crc = crc32c(0, o->writer.blocks.p + o->cut, chunk.size);
    buf_put(&o->chunks, &chunk, sizeof chunk);
    o->cut = o->writer.blocks.n;
}

static void output_add(struct run_output *o, struct bytes key, struct bytes value)
{
    bulk_writer_add(&o->writer, key, value);
    if (o->writer.blocks.n - o->cut >= CHUNK_BYTES) cut_chunk(o);
}

static enum status write_chunks(struct sorter *s, struct error *err)
{
    struct run_output *o = &s->output;
    cut_chunk(o);
    for (; o->written < BUF_COUNT(o->chunks, struct chunk); o->written++)
        BUF_ITEMS(o->chunks, struct chunk)[o->written].offset += s->file_bytes;
    enum status st = data_temporary_write(s->data, &s->file, s->file_bytes, buf_view(&o->writer.blocks), err);
    s->file_bytes += o->cut;
    s->data->stats.spilled_bytes += o->cut;
    buf_clear(&o->writer.blocks);
    o->cut = 0;
    return st;
}

static enum status end_run(struct sorter *s, struct error *err)
{
    bulk_writer_flush(&s->output.writer);
    enum status st = write_chunks(s, err);
    buf_put(&s->runs, &s->output.chunks, sizeof s->output.chunks);
    bulk_writer_deinit(&s->output.writer);
    s->output = (struct run_output){0};
    return st;
}

static void sort_and_encode(void *sorter)
{
    struct sorter *s = sorter;
    struct bytes key, value;
    batch_sort(&s->full);
    for (size_t i = 0; i < BUF_COUNT(s->full.keys, struct sort_key); i++) {
        batch_row(&s->full, i, &key, &value);
        output_add(&s->output, key, value);
    }
}

static void spill(void *sorter)
{
    struct sorter *s = sorter;
    bool ran = fiber_offload(s->data->compute, sort_and_encode, s);
    s->status = ran ? end_run(s, &s->err) : error_set(&s->err, ST_STOPPED, "the node is stopping");
    buf_clear(&s->full.text);
    buf_clear(&s->full.keys);
    s->spilling = false;
    if (s->waiter != NULL) fiber_wake(s->waiter);
    if (s->freed) sorter_free(s);
}

static enum status await_spill(struct sorter *s, struct error *err)
{
    s->waiter = fiber_current();
    while (s->spilling) fiber_suspend();
    s->waiter = NULL;
    return s->status == ST_OK ? session_check(s->session, err) : error_set(err, s->status, "%s", s->err.text);
}

static enum status start_spill(struct sorter *s, struct error *err)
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

enum status sorter_add(struct sorter *s, struct bytes key, struct bytes value, struct error *err)
{
    struct batch *b = &s->filling;
    struct sort_key entry = {.at = (uint32_t)b->text.n, .size = (uint32_t)key.n};
    buf_put(&b->keys, &entry, sizeof entry);
    buf_put_bytes(&b->text, key);
    buf_put_lp(&b->text, value);
    /* Two batches, and for one of them the sort's spare array or the encoded run. */
    return 3 * (b->text.n + b->keys.n) < s->memory_bytes ? ST_OK : start_spill(s, err);
}

/* ---- merging ---- */

struct run_input {
    struct buf chunks;
    size_t next_chunk;
    struct buf stored;
    struct bulk_reader reader;
    struct bytes key, value;
};

/* ST_NOT_FOUND: the run has ended. */
static enum status input_next(struct sorter *s, struct run_input *in, struct error *err)
{
    while (!bulk_reader_next(&in->reader, &in->key, &in->value)) {
        ASSERT(!in->reader.failed);
        if (in->next_chunk == BUF_COUNT(in->chunks, struct chunk)) return ST_NOT_FOUND;
        struct chunk chunk = BUF_ITEMS(in->chunks, struct chunk)[in->next_chunk++];
        buf_clear(&in->stored);
        uint8_t *stored = buf_extend(&in->stored, chunk.size);
        enum status st = data_temporary_read(s->data, s->file, chunk.offset, stored, chunk.size, err);
        if (st != ST_OK) return st;
        if (crc32c(0, stored, chunk.size) != chunk.crc) return error_set(err, ST_IO, "a temporary file is damaged");
        in->reader.blocks = reader_of(buf_view(&in->stored));
    }
    return ST_OK;
}

/* A binary heap of positions in `inputs`, with the lowest key at the top. */
struct merge {
    struct run_input *inputs;
    size_t *heap;
    size_t count;
};

static bool merge_is_less(const struct merge *m, size_t a, size_t b)
{
    return bytes_compare(m->inputs[m->heap[a]].key, m->inputs[m->heap[b]].key) < 0;
}

static void sift_down(struct merge *m, size_t at)
{
    for (size_t child; (child = 2 * at + 1) < m->count; at = child) {
        if (child + 1 < m->count && merge_is_less(m, child + 1, child)) child++;
        if (!merge_is_less(m, child, at)) return;
        size_t swapped = m->heap[at];
        m->heap[at] = m->heap[child];
        m->heap[child] = swapped;
    }
}

struct sink {
    enum status (*each)(void *ctx, struct bytes key, struct bytes value, struct error *err);
    void *ctx;
};

static enum status merge_inputs(struct sorter *s, struct merge *m, struct sink sink, struct error *err)
{
    enum status st = ST_OK;
    for (size_t i = 0; i < m->count && st == ST_OK; i++) {
        m->heap[i] = i;
        st = input_next(s, &m->inputs[i], err);
        ASSERT(st != ST_NOT_FOUND);
    }
    for (size_t i = m->count / 2; st == ST_OK && i-- > 0;) sift_down(m, i);
    for (uint64_t rows = 1; st == ST_OK && m->count != 0; rows++) {
        struct run_input *top = &m->inputs[m->heap[0]];
        st = sink.each(sink.ctx, top->key, top->value, err);
        if (st != ST_OK) break;
        st = input_next(s, top, err);
        if (st == ST_NOT_FOUND) {
            m->heap[0] = m->heap[--m->count];
            st = ST_OK;
        }
        if (st == ST_OK) sift_down(m, 0);
        if (st == ST_OK && rows % ROWS_PER_YIELD == 0) st = data_yield(s->session, err);
    }
    return st;
}

/* Merges the oldest runs, and takes them off the list. */
static enum status merge_runs(struct sorter *s, size_t count, struct sink sink, struct error *err)
{
    struct merge m = {mem_zalloc(count * sizeof *m.inputs), mem_alloc(count * sizeof *m.heap), count};
    for (size_t i = 0; i < count; i++) m.inputs[i].chunks = BUF_ITEMS(s->runs, struct buf)[i];
    buf_consume(&s->runs, count * sizeof(struct buf));
    enum status st = merge_inputs(s, &m, sink, err);
    for (size_t i = 0; i < count; i++) {
        buf_deinit(&m.inputs[i].chunks);
        buf_deinit(&m.inputs[i].stored);
        bulk_reader_deinit(&m.inputs[i].reader);
    }
    mem_free(m.inputs);
    mem_free(m.heap);
    return st;
}

static enum status add_to_run(void *sorter, struct bytes key, struct bytes value, struct error *err)
{
    struct sorter *s = sorter;
    output_add(&s->output, key, value);
    return s->output.cut < 4 * CHUNK_BYTES ? ST_OK : write_chunks(s, err);
}

static enum status drain_memory(struct sorter *s, struct sink sink, struct error *err)
{
    struct bytes key, value;
    enum status st = data_offload(s->session, batch_sort, &s->filling, err);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(s->filling.keys, struct sort_key); i++) {
        batch_row(&s->filling, i, &key, &value);
        st = sink.each(sink.ctx, key, value, err);
        if (st == ST_OK && i % ROWS_PER_YIELD == 0) st = data_yield(s->session, err);
    }
    return st;
}

enum status sorter_drain(struct sorter *s,
                         enum status (*each)(void *ctx, struct bytes key, struct bytes value, struct error *err),
                         void *ctx, struct error *err)
{
    enum status st = await_spill(s, err);
    if (st == ST_OK && s->runs.n == 0) return drain_memory(s, (struct sink){each, ctx}, err);
    if (st == ST_OK) st = start_spill(s, err);
    if (st == ST_OK) st = await_spill(s, err);
    if (st != ST_OK) return st;
    batch_deinit(&s->filling);
    batch_deinit(&s->full);
    size_t at_once = MAX(s->memory_bytes / MERGED_RUN_COST, MERGED_RUNS_MIN), count;
    while (st == ST_OK && (count = BUF_COUNT(s->runs, struct buf)) > at_once) {
        st = merge_runs(s, MIN(at_once, count - at_once + 1), (struct sink){add_to_run, s}, err);
        if (st == ST_OK) st = end_run(s, err);
    }
    return st == ST_OK ? merge_runs(s, BUF_COUNT(s->runs, struct buf), (struct sink){each, ctx}, err) : st;
}
