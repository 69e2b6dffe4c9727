/* backlog.c - the spans and files of a backlog, and reading them. See backlog.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Trimming is not stored. A start finds all blocks of the files that are left, and makes each replica's span of its last unbroken
 * series. Their owner then trims them again. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/buf_array.h"
#include "base/diag.h"
#include "base/mem.h"
#include "store/log/backlog_internal.h"

struct file {
    struct link link; /* in backlog.by_age */
    uint32_t number;
    uint64_t bytes;
    size_t needed_blocks;
};

struct span {
    struct backlog_span view;
    struct buf blocks;
};

void backlog_path(const struct backlog *b, uint32_t file, char out[BACKLOG_PATH_MAX])
{
    int n = snprintf(out, BACKLOG_PATH_MAX, "%s/%08" PRIx32 ".entries", b->dir, file);
    ASSERT(n > 0 && n < BACKLOG_PATH_MAX);
}

void backlog_end_job(struct backlog *b)
{
    if (--b->jobs != 0 || !b->is_closed) return;
    mem_free(b->parent_dir);
    mem_free(b->dir);
    mem_free(b);
}

/* ---- files ---- */

struct removal {
    struct env_job job;
    struct backlog *backlog;
    uint32_t file;
};

static void removal_run(struct env_job *job)
{
    struct removal *r = CONTAINER_OF(job, struct removal, job);
    char path[BACKLOG_PATH_MAX];
    backlog_path(r->backlog, r->file, path);
    /* If that fails, the next start finds the file. */
    if (env_unlink(r->backlog->env, path, NULL) == ST_OK) env_dir_sync(r->backlog->env, r->backlog->dir, NULL);
}

static void removal_done(struct env_job *job)
{
    struct removal *r = CONTAINER_OF(job, struct removal, job);
    backlog_end_job(r->backlog);
    mem_free(r);
}

static void remove_file(struct backlog *b, uint32_t number)
{
    struct removal *r = mem_alloc(sizeof *r);
    *r = (struct removal){{.run = removal_run, .done = removal_done}, b, number};
    b->jobs++;
    env_worker_submit(b->worker, b->loop, &r->job);
}

static void release_block(struct backlog *b, const struct backlog_block *block)
{
    struct file *f = map_get(&b->files, block->file);
    b->blocks--;
    if (--f->needed_blocks != 0) return;
    b->bytes -= f->bytes;
    map_remove(&b->files, f->number);
    link_remove(&f->link);
    remove_file(b, f->number);
    mem_free(f);
}

/* ---- spans ---- */

const struct backlog_span *backlog_span(const struct backlog *b, uint64_t replica_id)
{
    const struct span *s = map_get(&b->spans, replica_id);
    return s != NULL ? &s->view : NULL;
}

bool backlog_each_span(const struct backlog *b, size_t *at, const struct backlog_span **out)
{
    uint64_t id;
    void *s;
    if (!map_each(&b->spans, at, &id, &s)) return false;
    *out = &((struct span *)s)->view;
    return true;
}

static void span_free(struct span *s)
{
    buf_deinit(&s->blocks);
    mem_free(s);
}

void backlog_trim(struct backlog *b, uint64_t replica_id, uint64_t index)
{
    struct span *s = map_get(&b->spans, replica_id);
    size_t n = 0;
    for (; s != NULL && n < s->view.count && backlog_block_last(&s->view.blocks[n]) <= index; n++) {
        s->view.bytes -= s->view.blocks[n].bytes;
        release_block(b, &s->view.blocks[n]);
    }
    if (n == 0) return;
    s->view.count -= n;
    s->blocks.n = s->view.count * sizeof *s->view.blocks;
    memmove(s->blocks.p, s->view.blocks + n, s->blocks.n);
    if (s->view.count == 0) span_free(map_remove(&b->spans, replica_id));
}

static void add_block(struct backlog *b, const struct backlog_row *row)
{
    struct span *s = map_get(&b->spans, row->replica_id);
    const struct backlog_block *last = s != NULL ? &s->view.blocks[s->view.count - 1] : NULL;
    if (last == NULL || backlog_block_last(last) + 1 != row->block.first || last->term != row->block.term_before) {
        backlog_trim(b, row->replica_id, UINT64_MAX);
        s = mem_zalloc(sizeof *s);
        s->view = (struct backlog_span){row->replica_id, row->partition_id};
        map_set(&b->spans, row->replica_id, s);
    }
    buf_put(&s->blocks, &row->block, sizeof row->block);
    s->view.blocks = BUF_ITEMS(s->blocks, struct backlog_block);
    s->view.count++;
    s->view.bytes += row->block.bytes;
}

void backlog_add_file(struct backlog *b, uint32_t number, uint64_t bytes, const struct backlog_row *rows, size_t count)
{
    if (count == 0) {
        remove_file(b, number);
        return;
    }
    struct file *f = mem_alloc(sizeof *f);
    *f = (struct file){.number = number, .bytes = bytes, .needed_blocks = count};
    map_set(&b->files, number, f);
    list_push_back(&b->by_age, &f->link);
    b->bytes += bytes;
    b->blocks += count;
    for (size_t i = 0; i < count; i++) {
        struct backlog_row row = rows[i];
        row.block.file = number;
        add_block(b, &row);
    }
}

struct backlog_stats backlog_stats(const struct backlog *b)
{
    const struct link *oldest = list_first(&b->by_age);
    return (struct backlog_stats){
        b->bytes, b->blocks, oldest != NULL ? CONTAINER_OF(oldest, const struct file, link)->number : 0, b->is_moving};
}

/* ---- reading ---- */

struct reading {
    struct env_job job;
    struct backlog *backlog;
    struct log_read *request;
    struct backlog_block block; /* without entries: the backlog has none with that index */
};

/* False: the block is damaged. A single large entry takes the buffer. */
static bool decode_block(const struct reading *r, struct buf *bytes)
{
    struct log_read *q = r->request;
    uint32_t seed = log_seed(r->backlog->store_id, r->block.file);
    uint64_t data_bytes = 0;
    size_t at = 0;
    for (uint64_t index = r->block.first; index <= backlog_block_last(&r->block) && index < q->hi; index++) {
        struct log_record e;
        if (log_record_decode(bytes->p + at, bytes->n - at, seed, &e) != LOG_VALID || e.type != LOG_ENTRY ||
            e.replica_id != q->replica_id || e.index != index || e.term != r->block.term)
            return false;
        at += log_record_size(e.data.n);
        if (index < q->lo) continue;
        data_bytes += e.data.n;
        if (q->count != 0 && data_bytes > q->bytes_max) break;
        q->entries[q->count++] = r->block.count == 1 ? entry_new_taking(e.kind, e.index, e.term, e.ts, e.data, bytes)
                                                     : entry_new(e.kind, e.index, e.term, e.ts, e.data);
    }
    return true;
}

static void reading_run(struct env_job *job)
{
    struct reading *r = CONTAINER_OF(job, struct reading, job);
    struct log_read *q = r->request;
    struct env_file *file = NULL;
    struct buf bytes = {0};
    struct error err = {0};
    char path[BACKLOG_PATH_MAX];
    q->status = ST_NOT_FOUND;
    if (r->block.count == 0) return;
    backlog_path(r->backlog, r->block.file, path);
    q->entries = mem_alloc(r->block.count * sizeof(struct entry *));
    enum status st = env_file_open(r->backlog->env, path, ENV_READ, &file, &err);
    if (st == ST_OK)
        st = env_file_read(file, r->block.offset, buf_extend(&bytes, r->block.bytes), r->block.bytes, &err);
    if (st == ST_OK && !decode_block(r, &bytes)) st = error_set(&err, ST_CORRUPT, "a block is damaged");
    if (st == ST_OK) q->status = ST_OK;
    else diag(DIAG_WARN, "backlog.unreadable file=%s offset=%" PRIu64 " why=\"%s\"", path, r->block.offset, err.text);
    if (st != ST_OK) log_read_release(q);
    env_file_close(file);
    buf_deinit(&bytes);
}

static void reading_done(struct env_job *job)
{
    struct reading *r = CONTAINER_OF(job, struct reading, job);
    struct log_read *q = r->request;
    backlog_end_job(r->backlog);
    mem_free(r);
    q->done(q);
}

static struct backlog_block block_with(const struct backlog_span *s, uint64_t index)
{
    size_t low = 0, count = s != NULL ? s->count : 0, high = count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (backlog_block_last(&s->blocks[middle]) < index) low = middle + 1;
        else high = middle;
    }
    return low < count && s->blocks[low].first <= index ? s->blocks[low] : (struct backlog_block){0};
}

void backlog_read(struct backlog *b, struct log_read *q)
{
    ASSERT(q->done != NULL && q->lo < q->hi && !b->is_closed);
    struct reading *r = mem_alloc(sizeof *r);
    *r = (struct reading){
        {.run = reading_run, .done = reading_done}, b, q, block_with(backlog_span(b, q->replica_id), q->lo)};
    q->status = ST_STOPPED;
    q->entries = NULL;
    q->count = 0;
    b->jobs++;
    env_worker_submit(b->worker, b->loop, &r->job);
}

/* ---- opening and closing ---- */

/* A file without a whole index, whose writing a crash has interrupted, has no rows. */
static void load_file(struct backlog *b, uint32_t number)
{
    char path[BACKLOG_PATH_MAX];
    uint8_t trailer[BACKLOG_TRAILER];
    struct env_file *file = NULL;
    struct buf index = {0}, rows = {0};
    uint64_t bytes = 0;
    backlog_path(b, number, path);
    bool ok = env_file_open(b->env, path, ENV_READ, &file, NULL) == ST_OK &&
              env_file_size(file, &bytes, NULL) == ST_OK && bytes >= sizeof trailer &&
              env_file_read(file, bytes - sizeof trailer, trailer, sizeof trailer, NULL) == ST_OK;
    uint64_t n = ok ? backlog_index_bytes(trailer) : 0;
    ok = n != 0 && n <= bytes && env_file_read(file, bytes - n, buf_extend(&index, n), n, NULL) == ST_OK &&
         backlog_index_decode(buf_view(&index), bytes - n, log_seed(b->store_id, number), &rows);
    env_file_close(file);
    if (!ok) diag(DIAG_INFO, "backlog.incomplete file=%s", path);
    backlog_add_file(b, number, bytes, BUF_ITEMS(rows, struct backlog_row),
                     ok ? BUF_COUNT(rows, struct backlog_row) : 0);
    b->last_file = number;
    buf_deinit(&index);
    buf_deinit(&rows);
}

static void note_name(void *numbers, const char *name)
{
    if (strspn(name, "0123456789abcdef") != 8 || strcmp(name + 8, ".entries") != 0) return;
    uint32_t number = (uint32_t)strtoul(name, NULL, 16);
    if (number != 0) buf_put(numbers, &number, sizeof number);
}

static int by_number(const void *a, const void *b)
{
    uint32_t x = *(const uint32_t *)a, y = *(const uint32_t *)b;
    return x < y ? -1 : x > y;
}

struct backlog *backlog_open(struct env_loop *loop, const char *store_dir, const uint8_t store_id[16], struct log *log)
{
    struct backlog *b = mem_alloc(sizeof *b);
    struct buf numbers = {0};
    char dir[BACKLOG_PATH_MAX];
    snprintf(dir, sizeof dir, "%s/backlog", store_dir);
    *b = (struct backlog){.env = env_loop_env(loop),
                          .parent_dir = mem_strdup(store_dir),
                          .dir = mem_strdup(dir),
                          .loop = loop,
                          .log = log};
    memcpy(b->store_id, store_id, sizeof b->store_id);
    list_init(&b->by_age);
    b->worker = env_worker_new(b->env, "backlog", 1);
    if (env_exists(b->env, dir)) env_dir_list(b->env, dir, note_name, &numbers, NULL);
    size_t count = BUF_COUNT(numbers, uint32_t);
    if (count != 0) qsort(numbers.p, count, sizeof(uint32_t), by_number);
    for (size_t i = 0; i < count; i++) load_file(b, BUF_ITEMS(numbers, uint32_t)[i]);
    buf_deinit(&numbers);
    return b;
}

void backlog_close(struct backlog *b)
{
    if (b == NULL) return;
    uint64_t key;
    void *value;
    b->is_closed = true;
    b->jobs++;
    env_worker_free(b->worker);
    for (size_t at = 0; map_each(&b->spans, &at, &key, &value);) span_free(value);
    for (size_t at = 0; map_each(&b->files, &at, &key, &value);) mem_free(value);
    map_deinit(&b->spans);
    map_deinit(&b->files);
    backlog_end_job(b);
}
