/* segment_store.c - lists a shard's segment files, and keeps them within their budget.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One fiber, the keeper, runs while there are files. It reads the directory at the start, removes the files that have been unlisted,
 * and looks now and then whether their tables still exist. */
#include "sql/storage/segment_store.h"

#include <stdio.h>

#include "base/buf_array.h"
#include "base/bytes_map.h"
#include "base/diag.h"
#include "base/mem.h"
#include "data/data_node.h"
#include "env/fiber_times.h"
#include "env/yielding.h"
#include "router/gate/gate.h"

#define LOOK_NS             NS_PER_S
#define PROBE_NS            (60 * NS_PER_S)
#define UNUSED_PROBE_ONE_IN 60u
#define SMALL_BYTES         (256u << 10) /* a smaller segment is made again as quickly as it is checked */
#define WORKER_THREADS      2u

struct stored_table {
    struct link link; /* in the store's list */
    struct buf key;
    struct buf files; /* stored_pointer, by their ranges */
    uint64_t disk_bytes;
    bool is_unused; /* no scan has read a file since stored_segment_mark_unused */
};
typedef struct stored_segment *stored_pointer;

struct segment_store {
    struct segment_store_options options;
    struct env *env;
    struct env_worker *worker;
    struct bytes_map tables;
    struct list all_tables;
    struct list by_use; /* the least recently used first */
    struct buf removed; /* uint64_t: the ids of files that the keeper has yet to remove */
    uint64_t disk_bytes;
    size_t proof_bytes;
    bool is_opening, has_keeper;
};

static void start_keeper(struct segment_store *store);

void table_key_front_put(const struct table_key_front *front, struct buf *out)
{
    buf_put_u32(out, front->rows_table);
    buf_put_u32(out, front->oid);
    buf_put_lp(out, front->keys.lo);
    buf_put_lp(out, front->keys.hi);
}

static struct table_key_front front_of(struct bytes key)
{
    struct reader in = reader_of(key);
    struct table_key_front front = {reader_u32(&in)};
    front.oid = reader_u32(&in);
    front.keys.lo = reader_lp(&in);
    front.keys.hi = reader_lp(&in);
    return front;
}

static bool on_worker(struct segment_store *store, void (*run)(void *ctx), void *ctx)
{
    uint64_t mark = fiber_wait_begin();
    bool ran = fiber_offload(store->worker, run, ctx);
    fiber_wait_end(mark, TIME_DISK);
    return ran;
}

/* ---- the list ---- */

static stored_pointer *files_of(const struct stored_table *table) { return BUF_ITEMS(table->files, stored_pointer); }
static size_t file_count(const struct stored_table *table) { return BUF_COUNT(table->files, stored_pointer); }

static size_t position_of(const struct stored_table *table, struct bytes key)
{
    size_t low = 0, high = file_count(table);
    while (low < high) {
        size_t middle = (low + high) / 2;
        struct bytes hi = buf_view(&files_of(table)[middle]->header.hi);
        if (hi.n == 0 || bytes_compare(key, hi) < 0) high = middle;
        else low = middle + 1;
    }
    return low;
}

static struct stored_segment *find(const struct segment_store *store, struct bytes table_key, struct bytes key)
{
    const struct stored_table *table = bytes_map_get(&store->tables, table_key);
    size_t at = table != NULL ? position_of(table, key) : 0;
    return table != NULL && at < file_count(table) ? files_of(table)[at] : NULL;
}

static void free_if_unused(struct stored_segment *stored)
{
    if (stored->holders != 0 || stored->table != NULL) return;
    stored->store->proof_bytes -= stored->changed_keys.n;
    buf_deinit(&stored->changed_keys);
    segment_header_deinit(&stored->header);
    mem_free(stored);
}

/* Leaves its file alone. */
static void forget(struct stored_segment *stored)
{
    struct segment_store *store = stored->store;
    struct stored_table *table = stored->table;
    size_t at = position_of(table, buf_view(&stored->header.lo));
    ASSERT(at < file_count(table) && files_of(table)[at] == stored);
    table->files.n -= sizeof(stored_pointer);
    for (; at < file_count(table); at++) files_of(table)[at] = files_of(table)[at + 1];
    link_remove(&stored->by_use);
    store->disk_bytes -= stored->header.file_bytes;
    table->disk_bytes -= stored->header.file_bytes;
    stored->table = NULL;
    free_if_unused(stored);
    if (file_count(table) != 0) return;
    bytes_map_remove(&store->tables, buf_view(&table->key));
    link_remove(&table->link);
    buf_deinit(&table->key);
    buf_deinit(&table->files);
    mem_free(table);
}

void stored_segment_unlist(struct stored_segment *stored)
{
    if (stored == NULL || stored->table == NULL) return;
    buf_put(&stored->store->removed, &stored->header.id, sizeof stored->header.id);
    forget(stored);
}

static void unlist_range(struct segment_store *store, struct bytes table_key, struct data_range range)
{
    for (struct stored_segment *old; (old = find(store, table_key, range.lo)) != NULL &&
                                     (range.hi.n == 0 || bytes_compare(buf_view(&old->header.lo), range.hi) < 0);)
        stored_segment_unlist(old);
}

static void unlist_table(struct stored_table *table)
{
    for (size_t left = file_count(table); left != 0; left--) stored_segment_unlist(files_of(table)[left - 1]);
}

static void list(struct stored_segment *stored)
{
    struct segment_store *store = stored->store;
    const struct segment_header *header = &stored->header;
    struct bytes table_key = buf_view(&header->table_key);
    unlist_range(store, table_key, (struct data_range){buf_view(&header->lo), buf_view(&header->hi)});
    struct stored_table *table = bytes_map_get(&store->tables, table_key);
    if (table == NULL) {
        table = mem_zalloc(sizeof *table);
        buf_put_bytes(&table->key, table_key);
        bytes_map_add(&store->tables, buf_view(&table->key), table);
        list_push_back(&store->all_tables, &table->link);
    }
    size_t at = position_of(table, buf_view(&header->lo));
    buf_extend(&table->files, sizeof(stored_pointer));
    for (size_t i = file_count(table) - 1; i > at; i--) files_of(table)[i] = files_of(table)[i - 1];
    files_of(table)[at] = stored;
    stored->table = table;
    list_push_back(&store->by_use, &stored->by_use);
    store->disk_bytes += header->file_bytes;
    table->disk_bytes += header->file_bytes;
}

static void await_opening(const struct segment_store *store)
{
    while (store->is_opening) fiber_sleep(NS_PER_MS);
}

struct stored_segment *segment_store_find(struct segment_store *store, struct bytes table_key, struct bytes key)
{
    await_opening(store);
    return find(store, table_key, key);
}

void stored_segment_hold(struct stored_segment *stored) { stored->holders++; }

void stored_segment_release(struct stored_segment *stored)
{
    if (stored == NULL) return;
    stored->holders--;
    free_if_unused(stored);
}

void stored_segment_mark_unused(struct stored_segment *stored)
{
    if (stored == NULL || stored->table == NULL) return;
    link_remove(&stored->by_use);
    stored->table->is_unused = true;
    list_push_front(&stored->store->by_use, &stored->by_use);
}

/* A proof that finds no room is forgotten, and the next scan compares the versions again. */
void stored_segment_note_proof(struct stored_segment *stored, hlc_t as_of, struct bytes changed_keys)
{
    struct segment_store *store = stored->store;
    if (as_of <= stored->as_of) return;
    store->proof_bytes -= stored->changed_keys.n;
    buf_deinit(&stored->changed_keys);
    bool fits = store->proof_bytes + changed_keys.n <= store->options.memory_bytes / 8;
    stored->as_of = fits ? as_of : 0;
    if (fits) buf_put_bytes(&stored->changed_keys, changed_keys);
    store->proof_bytes += stored->changed_keys.n;
}

/* ---- reading and writing ---- */

struct file_job {
    struct stored_segment *stored;
    const struct column_segment *segment; /* to be written; or NULL */
    const bool *wanted;
    struct packed_column *columns;
    struct error err;
};

static void run_file_job(void *ctx)
{
    struct file_job *job = ctx;
    const struct segment_store *store = job->stored->store;
    struct segment_header *header = &job->stored->header;
    job->err.status = job->segment != NULL
                          ? segment_file_write(store->env, store->options.dir, header, job->segment, &job->err)
                          : segment_file_read_columns(store->env, store->options.dir, header, job->wanted, job->columns,
                                                      &job->err);
}

bool stored_segment_read(struct stored_segment *stored, const bool *wanted, struct packed_column *out)
{
    struct segment_store *store = stored->store;
    struct file_job job = {stored, .wanted = wanted, .columns = out};
    if (stored->table == NULL) return false;
    stored->table->is_unused = false;
    link_remove(&stored->by_use);
    list_push_back(&store->by_use, &stored->by_use);
    if (on_worker(store, run_file_job, &job) && job.err.status == ST_OK) return true;
    if (stored->table != NULL) diag(DIAG_WARN, "columns.unreadable why=\"%s\"", job.err.text);
    stored_segment_unlist(stored);
    return false;
}

bool segment_store_has_room(const struct segment_store *store, struct bytes table_key, uint64_t bytes)
{
    const struct stored_table *table = bytes_map_get(&store->tables, table_key);
    return store->options.dir != NULL && !data_disk_is_short(store->options.data) &&
           (table != NULL ? table->disk_bytes : 0) + bytes <= store->options.disk_bytes_max;
}

bool segment_store_has_spare_room(const struct segment_store *store, uint64_t bytes)
{
    return store->options.dir != NULL && store->disk_bytes + bytes <= store->options.disk_bytes_max / 2;
}

/* Drops the files of other tables, so that a table which is too large keeps the part that it has. */
static bool make_room(struct segment_store *store, struct bytes table_key, uint64_t bytes)
{
    const struct stored_table *own = bytes_map_get(&store->tables, table_key);
    for (struct link *k = list_first(&store->by_use), *next;
         k != NULL && store->disk_bytes + bytes > store->options.disk_bytes_max; k = next) {
        struct stored_segment *stored = CONTAINER_OF(k, struct stored_segment, by_use);
        next = list_next(&store->by_use, k);
        if (stored->table != own) stored_segment_unlist(stored);
    }
    return store->disk_bytes + bytes <= store->options.disk_bytes_max;
}

/* They are of the table's earlier columns, or of rows that a rewrite has replaced. */
static void unlist_predecessors(struct segment_store *store, struct bytes table_key)
{
    struct table_key_front own = front_of(table_key);
    if (bytes_map_get(&store->tables, table_key) != NULL) return;
    for (struct link *k = list_first(&store->all_tables), *next; k != NULL; k = next) {
        struct stored_table *table = CONTAINER_OF(k, struct stored_table, link);
        struct table_key_front other = front_of(buf_view(&table->key));
        next = list_next(&store->all_tables, k);
        if (other.rows_table == own.rows_table && other.oid == own.oid) unlist_table(table);
    }
}

struct stored_segment *segment_store_add(struct segment_store *store, struct bytes table_key, struct data_range range,
                                         const struct column_segment *segment)
{
    await_opening(store);
    unlist_predecessors(store, table_key);
    unlist_range(store, table_key, range);
    if (segment->row_count == 0 || segment->bytes < MIN(store->options.memory_bytes / 32, SMALL_BYTES) ||
        !segment_store_has_room(store, table_key, segment->bytes) || !make_room(store, table_key, segment->bytes))
        return NULL;
    struct stored_segment *stored = mem_alloc(sizeof *stored);
    *stored = (struct stored_segment){{env_random_u64(store->env)}, .store = store, .holders = 1};
    buf_put_bytes(&stored->header.table_key, table_key);
    buf_put_bytes(&stored->header.lo, range.lo);
    buf_put_bytes(&stored->header.hi, range.hi);
    struct file_job job = {stored, segment};
    store->disk_bytes += segment->bytes; /* other scans must not count on this room meanwhile */
    bool is_written = on_worker(store, run_file_job, &job) && job.err.status == ST_OK;
    store->disk_bytes -= segment->bytes;
    if (!is_written) {
        diag(DIAG_WARN, "columns.unwritten why=\"%s\"", job.err.text);
        stored_segment_release(stored);
        return NULL;
    }
    list(stored);
    start_keeper(store);
    return stored;
}

/* ---- the keeper ---- */

struct directory_job {
    struct segment_store *store;
    struct buf items; /* struct segment_header when it reads; ids when it removes */
};

static void note_name(void *names, const char *name) { buf_put(names, name, strlen(name) + 1); }

static void read_directory(void *ctx)
{
    struct directory_job *job = ctx;
    const struct segment_store *store = job->store;
    struct buf names = {0}, path = {0};
    struct error err;
    (void)env_dir_list(store->env, store->options.dir, note_name, &names, NULL);
    for (size_t at = 0; at < names.n; at += strlen((const char *)names.p + at) + 1) {
        const char *name = (const char *)names.p + at;
        struct segment_header header;
        if (segment_file_read_header(store->env, store->options.dir, name, &header, &err) == ST_OK) {
            buf_put(&job->items, &header, sizeof header);
            continue;
        }
        buf_clear(&path);
        buf_printf(&path, "%s/%s%c", store->options.dir, name, 0);
        (void)env_unlink(store->env, (const char *)path.p, NULL);
    }
    buf_deinit(&names);
    buf_deinit(&path);
}

static void open_directory(struct segment_store *store)
{
    struct directory_job job = {store};
    on_worker(store, read_directory, &job);
    for (size_t i = 0; i < BUF_COUNT(job.items, struct segment_header); i++) {
        struct stored_segment stored = {BUF_ITEMS(job.items, struct segment_header)[i], .store = store};
        list(mem_copy(&stored, sizeof stored));
        fiber_yield();
    }
    buf_deinit(&job.items);
    make_room(store, BYTES_LIT(""), 0);
    store->is_opening = false;
}

static void remove_files(void *ctx)
{
    const struct directory_job *job = ctx;
    for (size_t i = 0; i < BUF_COUNT(job->items, uint64_t); i++)
        segment_file_remove(job->store->env, job->store->options.dir, BUF_ITEMS(job->items, uint64_t)[i]);
}

/* The rows of a dropped table are erased once it can't be brought back. */
static bool table_is_gone(struct data_session *session, struct bytes table_key)
{
    struct table_key_front front = front_of(table_key);
    const struct data_row *rows;
    size_t count;
    struct error err;
    if (gate_table_gone(data_gate(data_of(session)), front.rows_table)) return true;
    struct data_cursor *cursor = data_scan(session, front.rows_table, front.keys, DATA_KEYS_ONLY, 1);
    bool is_empty = data_next(cursor, &rows, &count, &err) == ST_OK && count == 0;
    data_cursor_close(cursor);
    return is_empty;
}

static void unlist_gone_tables(struct segment_store *store, struct data_session *session, bool with_unused)
{
    struct buf keys = {0};
    for (struct link *k = list_first(&store->all_tables); k != NULL; k = list_next(&store->all_tables, k)) {
        const struct stored_table *table = CONTAINER_OF(k, struct stored_table, link);
        if (with_unused || !table->is_unused) buf_put_lp(&keys, buf_view(&table->key));
    }
    for (struct reader in = reader_of(buf_view(&keys)); reader_left(&in) != 0;) {
        struct bytes key = reader_lp(&in);
        if (table_is_gone(session, key)) unlist_range(store, key, (struct data_range){0});
    }
    buf_deinit(&keys);
}

static void keep(void *ctx)
{
    struct segment_store *store = ctx;
    struct data_session *session = data_session_open(store->options.data, PRINCIPAL_NODE);
    struct error stopping;
    uint64_t probed_ns = env_now_ns(store->env), probes = 0;
    if (store->is_opening) open_directory(store);
    for (bool goes_on = true; goes_on && (!list_empty(&store->by_use) || store->removed.n != 0);) {
        goes_on = data_sleep(session, LOOK_NS, &stopping) == ST_OK;
        while (data_disk_is_short(store->options.data) && !list_empty(&store->all_tables))
            unlist_table(CONTAINER_OF(list_first(&store->all_tables), struct stored_table, link));
        if (goes_on && env_now_ns(store->env) > probed_ns + PROBE_NS) {
            unlist_gone_tables(store, session, ++probes % UNUSED_PROBE_ONE_IN == 0);
            probed_ns = env_now_ns(store->env);
        }
        struct directory_job job = {store, store->removed};
        store->removed = (struct buf){0};
        if (job.items.n != 0) on_worker(store, remove_files, &job);
        buf_deinit(&job.items);
    }
    data_session_close(session);
    store->has_keeper = false;
}

static void start_keeper(struct segment_store *store)
{
    if (store->has_keeper || data_stopping(store->options.data)) return;
    store->has_keeper = true;
    data_spawn(store->options.data, keep, store);
}

/* ---- the store ---- */

struct segment_store *segment_store_new(const struct segment_store_options *options)
{
    struct segment_store *store = mem_zalloc(sizeof *store);
    store->options = *options;
    list_init(&store->all_tables);
    list_init(&store->by_use);
    if (options->dir == NULL) return store;
    store->options.dir = mem_strdup(options->dir);
    store->env = env_loop_env(data_loop(options->data));
    store->worker = env_worker_new_yielding(store->env, "columns", WORKER_THREADS);
    if (env_exists(store->env, options->dir)) start_keeper(store);
    store->is_opening = store->has_keeper;
    return store;
}

void segment_store_free(struct segment_store *store)
{
    if (store->worker != NULL) env_worker_free(store->worker);
    while (!list_empty(&store->by_use)) forget(CONTAINER_OF(list_first(&store->by_use), struct stored_segment, by_use));
    ASSERT(store->proof_bytes == 0);
    bytes_map_deinit(&store->tables);
    buf_deinit(&store->removed);
    mem_free((void *)store->options.dir);
    mem_free(store);
}

uint64_t segment_store_bytes(const struct segment_store *store) { return store->disk_bytes; }
