/* backlog_move.c - moves entries from the log into a new file of the backlog. See backlog.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A move alternates between reading the log, for a few replicas at once, and writing what was read. Then it syncs the blocks, and
 * only after that writes the index: a file with an index is complete. The log may be compacted meanwhile, which ends the
 * reading for that replica. */
#include <inttypes.h>

#include "base/buf_array.h"
#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "store/log/backlog_internal.h"

enum {
    READS_MAX = 8,
    READ_BYTES = 1 << 20,
    BLOCK_BYTES = 256 << 10, /* about one append */
    SYNC_BYTES = 4 << 20,    /* so that the log's syncs never wait behind more */
    FILE_BYTES_MAX = 256 << 20,
};

/* The entries of one replica. */
struct source {
    struct log_read read;
    struct move *move;
    struct backlog_move wanted; /* through is 0: the source is free */
    uint64_t next, term_before;
};

struct move {
    struct env_job job;
    struct backlog *backlog;
    void (*done)(void *ctx, enum status st);
    void *ctx;
    struct buf waiting; /* struct backlog_move */
    struct source sources[READS_MAX];
    unsigned reading;
    bool is_last; /* the job ends the file */

    /* The worker's while the job runs. */
    uint32_t number;
    struct env_file *file;
    uint64_t written_bytes, synced_bytes;
    struct buf unwritten, rows;
    enum status status;
    struct error err;
};

/* ---- on the worker ---- */

static void write_bytes(struct move *m, struct bytes bytes)
{
    if (m->status != ST_OK || bytes.n == 0) return;
    m->status = env_file_write(m->file, m->written_bytes, bytes.p, bytes.n, &m->err);
    m->written_bytes += bytes.n;
}

static void write_out(struct move *m)
{
    write_bytes(m, buf_view(&m->unwritten));
    buf_clear(&m->unwritten);
}

static void sync_file(struct move *m)
{
    write_out(m);
    if (m->status == ST_OK) m->status = env_file_sync(m->file, &m->err);
    m->synced_bytes = m->written_bytes;
}

/* The block that the entry joins. */
static struct backlog_block *block_for(struct move *m, const struct source *s, const struct entry *e)
{
    size_t count = BUF_COUNT(m->rows, struct backlog_row);
    struct backlog_row *last = count != 0 ? &BUF_ITEMS(m->rows, struct backlog_row)[count - 1] : NULL;
    if (last != NULL && last->replica_id == s->wanted.replica_id && last->block.term == e->term &&
        last->block.count < BACKLOG_BLOCK_ENTRIES_MAX && last->block.bytes + log_record_size(e->size) <= BLOCK_BYTES)
        return &last->block;
    struct backlog_row row = {s->wanted.replica_id,
                              s->wanted.partition_id,
                              {e->index, e->term, s->term_before, m->written_bytes + m->unwritten.n}};
    buf_put(&m->rows, &row, sizeof row);
    return &BUF_ITEMS(m->rows, struct backlog_row)[count].block;
}

static void put_entry(struct move *m, struct source *s, const struct entry *e)
{
    ASSERT(e->index == s->next);
    struct backlog_block *block = block_for(m, s, e);
    struct log_record record = {LOG_ENTRY,      e->kind,      0, s->wanted.replica_id, e->index, e->term, e->ts,
                                s->term_before, entry_data(e)};
    size_t size = log_record_size(e->size), padding = size - LOG_RECORD - e->size;
    uint8_t *header = buf_extend(&m->unwritten, LOG_RECORD);
    log_record_put_header(header, &record);
    log_record_seal_header(header, record.data, log_seed(m->backlog->store_id, m->number), 0);
    if (size <= BLOCK_BYTES) {
        buf_put_bytes(&m->unwritten, record.data);
    } else {
        write_out(m);
        write_bytes(m, record.data);
    }
    memset(buf_extend(&m->unwritten, padding), 0, padding);
    block->bytes += (uint32_t)size;
    block->count++;
    block->kinds |= 1u << e->kind % 32;
    s->next++;
    s->term_before = e->term;
}

static void end_file(struct move *m)
{
    struct backlog *b = m->backlog;
    sync_file(m);
    if (m->rows.n == 0) return;
    backlog_index_encode(BUF_ITEMS(m->rows, struct backlog_row), BUF_COUNT(m->rows, struct backlog_row),
                         log_seed(b->store_id, m->number), &m->unwritten);
    if (MUTATION("backlog_not_synced")) write_out(m);
    else sync_file(m);
    if (m->status == ST_OK) m->status = env_dir_sync(b->env, b->dir, &m->err);
    if (m->status == ST_OK) m->status = env_dir_sync(b->env, b->parent_dir, &m->err);
}

static void write_run(struct env_job *job)
{
    struct move *m = CONTAINER_OF(job, struct move, job);
    struct backlog *b = m->backlog;
    if (m->file == NULL) {
        char path[BACKLOG_PATH_MAX];
        backlog_path(b, m->number, path);
        m->status = env_dir_create(b->env, b->dir, &m->err);
        if (m->status == ST_OK) m->status = env_file_open(b->env, path, ENV_CREATE, &m->file, &m->err);
    }
    for (struct source *s = m->sources; s < m->sources + READS_MAX; s++) {
        for (size_t i = 0; i < s->read.count; i++) put_entry(m, s, s->read.entries[i]);
        write_out(m);
    }
    if (m->is_last) end_file(m);
    else if (m->written_bytes >= m->synced_bytes + SYNC_BYTES) sync_file(m);
}

/* ---- on the loop ---- */

static void end_move(struct move *m)
{
    struct backlog *b = m->backlog;
    const struct backlog_row *rows = BUF_ITEMS(m->rows, struct backlog_row);
    size_t count = m->status == ST_OK ? BUF_COUNT(m->rows, struct backlog_row) : 0;
    env_file_close(m->file);
    b->is_moving = false;
    if (!b->is_closed) {
        if (m->status != ST_OK) diag(DIAG_WARN, "backlog.not_written dir=%s why=\"%s\"", b->dir, m->err.text);
        backlog_add_file(b, m->number, m->written_bytes, rows, count);
        for (size_t i = 0; i < count; i++) log_compact(b->log, rows[i].replica_id, backlog_block_last(&rows[i].block));
        m->done(m->ctx, m->status);
    }
    for (struct source *s = m->sources; s < m->sources + READS_MAX; s++) log_read_release(&s->read);
    buf_deinit(&m->waiting);
    buf_deinit(&m->unwritten);
    buf_deinit(&m->rows);
    mem_free(m);
    backlog_end_job(b);
}

static void read_more(struct move *m);

static void write_done(struct env_job *job)
{
    struct move *m = CONTAINER_OF(job, struct move, job);
    if (m->backlog->is_closed || m->status != ST_OK || m->is_last) end_move(m);
    else read_more(m);
}

static void start_writing(struct move *m)
{
    m->job = (struct env_job){.run = write_run, .done = write_done};
    env_worker_submit(m->backlog->worker, m->backlog->loop, &m->job);
}

static void read_done(struct log_read *read)
{
    struct source *s = CONTAINER_OF(read, struct source, read);
    struct move *m = s->move;
    if (read->status != ST_OK) s->wanted.through = 0;
    if (read->status != ST_OK && read->status != ST_NOT_FOUND)
        m->status = error_set(&m->err, read->status, "entry %" PRIu64 " can't be read from the log", read->lo);
    if (--m->reading != 0) return;
    if (m->backlog->is_closed || m->status != ST_OK) end_move(m);
    else start_writing(m);
}

/* False: no replica is left. */
static bool fill_source(struct move *m, struct source *s)
{
    while (s->wanted.through == 0 || s->next > s->wanted.through) {
        if (m->waiting.n == 0) return false;
        m->waiting.n -= sizeof s->wanted;
        memcpy(&s->wanted, m->waiting.p + m->waiting.n, sizeof s->wanted);
        const struct log_replica *in_log = log_replica(m->backlog->log, s->wanted.replica_id);
        s->next = in_log != NULL ? in_log->base_index + 1 : UINT64_MAX;
        s->term_before = in_log != NULL ? in_log->base_term : 0;
    }
    return true;
}

static void read_more(struct move *m)
{
    for (struct source *s = m->sources; s < m->sources + READS_MAX; s++) {
        log_read_release(&s->read);
        if (m->written_bytes >= FILE_BYTES_MAX || !fill_source(m, s)) continue;
        s->move = m;
        s->read = (struct log_read){s->wanted.replica_id, s->next, s->wanted.through + 1, READ_BYTES, read_done};
        m->reading++;
        log_read(m->backlog->log, &s->read);
    }
    m->is_last = m->reading == 0;
    if (m->is_last) start_writing(m);
}

void backlog_move(struct backlog *b, const struct backlog_move *moves, size_t count,
                  void (*done)(void *ctx, enum status st), void *ctx)
{
    ASSERT(!b->is_moving && !b->is_closed);
    struct move *m = mem_alloc(sizeof *m);
    *m = (struct move){.backlog = b, .done = done, .ctx = ctx, .number = ++b->last_file};
    buf_put(&m->waiting, moves, count * sizeof *moves);
    b->is_moving = true;
    b->jobs++;
    read_more(m);
}
