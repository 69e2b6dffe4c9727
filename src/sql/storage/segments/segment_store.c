/* segment_store.c - lists a node's segment files, and keeps them within their budget.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One fiber, the keeper, runs on some shard while there are files. It reads the directory at the start, removes the files that have
 * been unlisted, and looks now and then whether their tables still exist. Static functions expect the lock, unless they block. */
#include "sql/storage/segments/segment_store.h"

#include <stdio.h>

#include "base/buf_array.h"
#include "base/bytes_map.h"
#include "base/diag.h"
#include "base/map.h"
#include "base/mem.h"
#include "data/data_node.h"
#include "env/fiber_times.h"
#include "env/hint_file.h"
#include "env/yielding.h"
#include "router/gate/gate.h"
#include "sql/storage/segments/saved_proofs.h"

#define LOOK_NS             NS_PER_S
#define PROBE_NS            (60 * NS_PER_S)
#define UNUSED_PROBE_ONE_IN 60u
#define SMALL_BYTES         (256u << 10) /* a smaller segment is made again as quickly as it is checked */
#define WORKER_THREADS      2u
#define FOLDER_BYTES        560

struct stored_table {
    struct link link; /* in the store's list */
    struct buf key;
    struct buf files; /* stored_pointer, by their ranges */
    uint64_t disk_bytes;
    bool is_unused; /* no scan has read a file since stored_segment_mark_unused */
};
typedef struct stored_segment *stored_pointer;

struct removed_file {
    unsigned folder;
    uint64_t id;
};

struct segment_files {
    struct segment_files_options options;
    struct bytes_map tables;
    struct list all_tables;
    struct list by_use; /* the least recently used first */
    struct buf removed; /* struct removed_file: those that the keeper has yet to remove */
    _Atomic uint64_t disk_bytes;
    size_t proof_bytes;
    _Atomic bool is_opening;
    bool has_keeper;
};

struct segment_store {
    struct segment_files *files;
    struct data *data;
    struct env_worker *worker;
    unsigned shard;
};

static void start_keeper(struct segment_store *store);
static void lock(const struct segment_files *files) { column_cache_lock(files->options.cache); }
static void unlock(const struct segment_files *files) { column_cache_unlock(files->options.cache); }

static const char *folder_path(const struct segment_files *files, unsigned folder, char out[FOLDER_BYTES])
{
    snprintf(out, FOLDER_BYTES, "%s/%u", files->options.dir, folder);
    return out;
}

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

static struct stored_segment *find(const struct segment_files *files, struct bytes table_key, struct bytes key)
{
    const struct stored_table *table = bytes_map_get(&files->tables, table_key);
    size_t at = table != NULL ? position_of(table, key) : 0;
    return table != NULL && at < file_count(table) ? files_of(table)[at] : NULL;
}

static void free_if_unused(struct stored_segment *stored)
{
    if (stored->holders != 0 || stored->table != NULL) return;
    stored->files->proof_bytes -= stored->changed_keys.n;
    buf_deinit(&stored->changed_keys);
    segment_header_deinit(&stored->header);
    mem_free(stored);
}

/* Leaves its file alone. */
static void forget(struct stored_segment *stored)
{
    struct segment_files *files = stored->files;
    struct stored_table *table = stored->table;
    size_t at = position_of(table, buf_view(&stored->header.lo));
    ASSERT(at < file_count(table) && files_of(table)[at] == stored);
    table->files.n -= sizeof(stored_pointer);
    for (; at < file_count(table); at++) files_of(table)[at] = files_of(table)[at + 1];
    link_remove(&stored->by_use);
    files->disk_bytes -= stored->header.file_bytes;
    table->disk_bytes -= stored->header.file_bytes;
    stored->table = NULL;
    free_if_unused(stored);
    if (file_count(table) != 0) return;
    bytes_map_remove(&files->tables, buf_view(&table->key));
    link_remove(&table->link);
    buf_deinit(&table->key);
    buf_deinit(&table->files);
    mem_free(table);
}

void stored_segment_unlist(struct stored_segment *stored)
{
    if (stored == NULL) return;
    struct segment_files *files = stored->files;
    lock(files);
    if (stored->table != NULL) {
        buf_put(&files->removed, &(struct removed_file){stored->folder, stored->header.id},
                sizeof(struct removed_file));
        forget(stored);
    }
    unlock(files);
}

bool stored_segment_is_listed(const struct stored_segment *stored)
{
    if (stored == NULL) return false;
    lock(stored->files);
    bool is_listed = stored->table != NULL;
    unlock(stored->files);
    return is_listed;
}

static void unlist_range(struct segment_files *files, struct bytes table_key, struct data_range range)
{
    for (struct stored_segment *old; (old = find(files, table_key, range.lo)) != NULL &&
                                     (range.hi.n == 0 || bytes_compare(buf_view(&old->header.lo), range.hi) < 0);)
        stored_segment_unlist(old);
}

static void unlist_table(struct stored_table *table)
{
    for (size_t left = file_count(table); left != 0; left--) stored_segment_unlist(files_of(table)[left - 1]);
}

static void list(struct stored_segment *stored)
{
    struct segment_files *files = stored->files;
    const struct segment_header *header = &stored->header;
    struct bytes table_key = buf_view(&header->table_key);
    unlist_range(files, table_key, (struct data_range){buf_view(&header->lo), buf_view(&header->hi)});
    struct stored_table *table = bytes_map_get(&files->tables, table_key);
    if (table == NULL) {
        table = mem_zalloc(sizeof *table);
        buf_put_bytes(&table->key, table_key);
        bytes_map_add(&files->tables, buf_view(&table->key), table);
        list_push_back(&files->all_tables, &table->link);
    }
    size_t at = position_of(table, buf_view(&header->lo));
    buf_extend(&table->files, sizeof(stored_pointer));
    for (size_t i = file_count(table) - 1; i > at; i--) files_of(table)[i] = files_of(table)[i - 1];
    files_of(table)[at] = stored;
    stored->table = table;
    list_push_back(&files->by_use, &stored->by_use);
    files->disk_bytes += header->file_bytes;
    table->disk_bytes += header->file_bytes;
}

void segment_store_await_opening(const struct segment_store *store)
{
    while (store->files->is_opening && !data_stopping(store->data)) fiber_sleep(NS_PER_MS);
}

struct stored_segment *segment_store_find(struct segment_store *store, struct bytes table_key, struct bytes key)
{
    return find(store->files, table_key, key);
}

void stored_segment_hold(struct stored_segment *stored)
{
    lock(stored->files);
    stored->holders++;
    unlock(stored->files);
}

void stored_segment_release(struct stored_segment *stored)
{
    if (stored == NULL) return;
    struct segment_files *files = stored->files;
    lock(files);
    stored->holders--;
    free_if_unused(stored);
    unlock(files);
}

static void mark(struct stored_segment *stored, bool is_unused)
{
    link_remove(&stored->by_use);
    stored->table->is_unused = is_unused;
    (is_unused ? list_push_front : list_push_back)(&stored->files->by_use, &stored->by_use);
}

void stored_segment_mark_unused(struct stored_segment *stored)
{
    if (stored == NULL) return;
    lock(stored->files);
    if (stored->table != NULL) mark(stored, true);
    unlock(stored->files);
}

/* A proof that finds no room is forgotten, and the next scan compares the versions again. */
void stored_segment_note_proof(struct stored_segment *stored, hlc_t as_of, struct bytes changed_keys)
{
    struct segment_files *files = stored->files;
    lock(files);
    if (as_of > stored->as_of) {
        files->proof_bytes -= stored->changed_keys.n;
        buf_deinit(&stored->changed_keys);
        bool fits = files->proof_bytes + changed_keys.n <= files->options.memory_bytes / 8;
        stored->as_of = fits ? as_of : 0;
        if (fits) buf_put_bytes(&stored->changed_keys, changed_keys);
        files->proof_bytes += stored->changed_keys.n;
    }
    unlock(files);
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
    struct env *env = job->stored->files->options.env;
    struct segment_header *header = &job->stored->header;
    char dir[FOLDER_BYTES];
    folder_path(job->stored->files, job->stored->folder, dir);
    job->err.status = job->segment != NULL
                          ? segment_file_write(env, dir, header, job->segment, &job->err)
                          : segment_file_read_columns(env, dir, header, job->wanted, job->columns, &job->err);
}

bool stored_segment_read(struct segment_store *store, struct stored_segment *stored, const bool *wanted,
                         struct packed_column *out)
{
    struct file_job job = {stored, .wanted = wanted, .columns = out};
    lock(store->files);
    bool is_listed = stored->table != NULL;
    if (is_listed) mark(stored, false);
    unlock(store->files);
    if (!is_listed) return false;
    if (on_worker(store, run_file_job, &job) && job.err.status == ST_OK) return true;
    if (stored_segment_is_listed(stored)) diag(DIAG_WARN, "columns.unreadable why=\"%s\"", job.err.text);
    stored_segment_unlist(stored);
    return false;
}

bool segment_store_has_room(const struct segment_store *store, struct bytes table_key, uint64_t bytes)
{
    const struct segment_files *files = store->files;
    lock(files);
    const struct stored_table *table = bytes_map_get(&files->tables, table_key);
    bool fits = (table != NULL ? table->disk_bytes : 0) + bytes <= files->options.disk_bytes_max;
    unlock(files);
    return fits && !data_disk_is_short(store->data);
}

bool segment_store_has_spare_room(const struct segment_store *store, uint64_t bytes)
{
    return store->files->disk_bytes + bytes <= store->files->options.disk_bytes_max / 2;
}

/* Drops the files of other tables, so that a table which is too large keeps the part that it has. */
static bool make_room(struct segment_files *files, struct bytes table_key, uint64_t bytes)
{
    const struct stored_table *own = bytes_map_get(&files->tables, table_key);
    for (struct link *k = list_first(&files->by_use), *next;
         k != NULL && files->disk_bytes + bytes > files->options.disk_bytes_max; k = next) {
        struct stored_segment *stored = CONTAINER_OF(k, struct stored_segment, by_use);
        next = list_next(&files->by_use, k);
        if (stored->table != own) stored_segment_unlist(stored);
    }
    return files->disk_bytes + bytes <= files->options.disk_bytes_max;
}

/* They are of the table's earlier columns, or of rows that a rewrite has replaced. */
static void unlist_predecessors(struct segment_files *files, struct bytes table_key)
{
    struct table_key_front own = front_of(table_key);
    if (bytes_map_get(&files->tables, table_key) != NULL) return;
    for (struct link *k = list_first(&files->all_tables), *next; k != NULL; k = next) {
        struct stored_table *table = CONTAINER_OF(k, struct stored_table, link);
        struct table_key_front other = front_of(buf_view(&table->key));
        next = list_next(&files->all_tables, k);
        if (other.rows_table == own.rows_table && other.oid == own.oid) unlist_table(table);
    }
}

/* Removes the files that the new one replaces, and counts its bytes, so that other scans do not count on this room. */
static bool reserve_room(struct segment_store *store, struct bytes table_key, struct data_range range,
                         const struct column_segment *segment)
{
    struct segment_files *files = store->files;
    size_t small_bytes = MIN(files->options.memory_bytes / files->options.shard_count / 32, SMALL_BYTES);
    lock(files);
    unlist_predecessors(files, table_key);
    unlist_range(files, table_key, range);
    bool fits = segment->row_count != 0 && segment->bytes >= small_bytes &&
                segment_store_has_room(store, table_key, segment->bytes) && make_room(files, table_key, segment->bytes);
    if (fits) files->disk_bytes += segment->bytes;
    unlock(files);
    return fits;
}

struct stored_segment *segment_store_add(struct segment_store *store, struct bytes table_key, struct data_range range,
                                         const struct column_segment *segment)
{
    struct segment_files *files = store->files;
    segment_store_await_opening(store);
    if (!reserve_room(store, table_key, range, segment)) return NULL;
    struct stored_segment *stored = mem_alloc(sizeof *stored);
    *stored = (struct stored_segment){
        {env_random_u64(files->options.env)}, .files = files, .folder = store->shard, .holders = 1};
    buf_put_bytes(&stored->header.table_key, table_key);
    buf_put_bytes(&stored->header.lo, range.lo);
    buf_put_bytes(&stored->header.hi, range.hi);
    struct file_job job = {stored, segment};
    bool is_written = on_worker(store, run_file_job, &job) && job.err.status == ST_OK;
    lock(files);
    files->disk_bytes -= segment->bytes;
    if (is_written) list(stored);
    if (is_written) start_keeper(store);
    unlock(files);
    if (is_written) return stored;
    diag(DIAG_WARN, "columns.unwritten why=\"%s\"", job.err.text);
    stored_segment_release(stored);
    return NULL;
}

/* ---- proofs across a restart ----
 *
 * A proof stays true, and is of use if the leaders' watches have outlived the restart too (replica/txn/recent_writes.h). */

struct proofs_job {
    const struct segment_files *files;
    struct buf proofs; /* empty: they are to be read */
};

static void run_proofs_job(void *ctx)
{
    struct proofs_job *job = ctx;
    struct env *env = job->files->options.env;
    char path[FOLDER_BYTES];
    snprintf(path, sizeof path, "%s/proofs", job->files->options.dir);
    if (job->proofs.n != 0) hint_file_write(env, path, SAVED_PROOFS_FORMAT, buf_view(&job->proofs));
    else hint_file_take(env, path, SAVED_PROOFS_FORMAT, &job->proofs);
}

/* Blocks. A segment in memory leaves its proof when it is dropped. */
static void save_proofs(struct segment_store *store)
{
    struct segment_files *files = store->files;
    struct proofs_job job = {files};
    while (column_cache_set_limit(files->options.cache, 0)) continue;
    lock(files);
    for (struct link *k = list_first(&files->by_use); k != NULL; k = list_next(&files->by_use, k)) {
        const struct stored_segment *stored = CONTAINER_OF(k, struct stored_segment, by_use);
        if (stored->as_of == 0) continue;
        saved_proof_put(&(struct saved_proof){stored->header.id, stored->as_of, buf_view(&stored->changed_keys)},
                        &job.proofs);
    }
    unlock(files);
    if (job.proofs.n != 0) on_worker(store, run_proofs_job, &job);
    buf_deinit(&job.proofs);
}

/* Blocks. */
static void load_proofs(struct segment_store *store)
{
    struct segment_files *files = store->files;
    struct proofs_job job = {files};
    struct map by_id = {0};
    on_worker(store, run_proofs_job, &job);
    lock(files);
    for (struct link *k = list_first(&files->by_use); k != NULL; k = list_next(&files->by_use, k)) {
        struct stored_segment *stored = CONTAINER_OF(k, struct stored_segment, by_use);
        if (stored->header.id != 0) map_set(&by_id, stored->header.id, stored);
    }
    struct saved_proof proof;
    for (struct reader in = reader_of(buf_view(&job.proofs)); saved_proof_get(&in, &proof);) {
        struct stored_segment *stored = proof.file_id != 0 ? map_get(&by_id, proof.file_id) : NULL;
        if (stored != NULL) stored_segment_note_proof(stored, proof.as_of, proof.changed_keys);
    }
    unlock(files);
    map_deinit(&by_id);
    buf_deinit(&job.proofs);
}

/* ---- the keeper ---- */

struct directory_job {
    struct segment_files *files;
    struct buf items; /* struct stored_segment when it reads; struct removed_file when it removes */
};

static void note_name(void *names, const char *name) { buf_put(names, name, strlen(name) + 1); }

static void read_folder(struct directory_job *job, unsigned folder)
{
    struct env *env = job->files->options.env;
    struct buf names = {0}, path = {0};
    struct error err;
    char dir[FOLDER_BYTES];
    (void)env_dir_list(env, folder_path(job->files, folder, dir), note_name, &names, NULL);
    for (size_t at = 0; at < names.n; at += strlen((const char *)names.p + at) + 1) {
        const char *name = (const char *)names.p + at;
        struct stored_segment stored = {.files = job->files, .folder = folder};
        if (segment_file_read_header(env, dir, name, &stored.header, &err) == ST_OK) {
            buf_put(&job->items, &stored, sizeof stored);
            continue;
        }
        buf_clear(&path);
        buf_printf(&path, "%s/%s%c", dir, name, 0);
        (void)env_unlink(env, (const char *)path.p, NULL);
    }
    buf_deinit(&names);
    buf_deinit(&path);
}

/* An earlier run may have had more shards. */
static void read_directory(void *ctx)
{
    struct directory_job *job = ctx;
    struct buf names = {0};
    uint64_t folder;
    (void)env_dir_list(job->files->options.env, job->files->options.dir, note_name, &names, NULL);
    for (size_t at = 0; at < names.n; at += strlen((const char *)names.p + at) + 1)
        if (bytes_to_u64(bytes_str((const char *)names.p + at), &folder) && folder <= UINT16_MAX)
            read_folder(job, (unsigned)folder);
    buf_deinit(&names);
}

static void open_directory(struct segment_store *store)
{
    struct segment_files *files = store->files;
    struct directory_job job = {files};
    on_worker(store, read_directory, &job);
    for (size_t i = 0; i < BUF_COUNT(job.items, struct stored_segment); i++) {
        lock(files);
        list(mem_copy(BUF_ITEMS(job.items, struct stored_segment) + i, sizeof(struct stored_segment)));
        unlock(files);
        fiber_yield();
    }
    buf_deinit(&job.items);
    lock(files);
    make_room(files, BYTES_LIT(""), 0);
    unlock(files);
    load_proofs(store);
    files->is_opening = false;
}

static void remove_files(void *ctx)
{
    const struct directory_job *job = ctx;
    const struct removed_file *removed = BUF_ITEMS(job->items, struct removed_file);
    char dir[FOLDER_BYTES];
    for (size_t i = 0; i < BUF_COUNT(job->items, struct removed_file); i++)
        segment_file_remove(job->files->options.env, folder_path(job->files, removed[i].folder, dir), removed[i].id);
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

static void unlist_gone_tables(struct segment_files *files, struct data_session *session, bool with_unused)
{
    struct buf keys = {0};
    lock(files);
    for (struct link *k = list_first(&files->all_tables); k != NULL; k = list_next(&files->all_tables, k)) {
        const struct stored_table *table = CONTAINER_OF(k, struct stored_table, link);
        if (with_unused || !table->is_unused) buf_put_lp(&keys, buf_view(&table->key));
    }
    unlock(files);
    for (struct reader in = reader_of(buf_view(&keys)); reader_left(&in) != 0;) {
        struct bytes key = reader_lp(&in);
        if (!table_is_gone(session, key)) continue;
        lock(files);
        unlist_range(files, key, (struct data_range){0});
        unlock(files);
    }
    buf_deinit(&keys);
}

/* Returns whether the keeper stays. */
static bool remove_unlisted(struct segment_store *store, bool is_stopping)
{
    struct segment_files *files = store->files;
    lock(files);
    while (data_disk_is_short(store->data) && !list_empty(&files->all_tables))
        unlist_table(CONTAINER_OF(list_first(&files->all_tables), struct stored_table, link));
    struct directory_job job = {files, files->removed};
    files->removed = (struct buf){0};
    bool stays = files->has_keeper = !is_stopping && !list_empty(&files->by_use);
    unlock(files);
    if (job.items.n != 0) on_worker(store, remove_files, &job);
    buf_deinit(&job.items);
    return stays;
}

static void keep(void *ctx)
{
    struct segment_store *store = ctx;
    struct env *env = store->files->options.env;
    struct data_session *session = data_session_open(store->data, PRINCIPAL_NODE);
    struct error stopping;
    /* A node without a catalog may yet refuse its directory, and must then have changed nothing. */
    while (gate_epoch(data_gate(store->data)) == 0) {
        if (data_sleep(session, 20 * NS_PER_MS, &stopping) == ST_OK) continue;
        data_session_close(session);
        return;
    }
    uint64_t probed_ns = env_now_ns(env), probes = 0;
    if (store->files->is_opening) open_directory(store);
    for (bool is_stopping = false; remove_unlisted(store, is_stopping);) {
        is_stopping = data_sleep(session, LOOK_NS, &stopping) != ST_OK;
        if (is_stopping) save_proofs(store);
        if (is_stopping || env_now_ns(env) <= probed_ns + PROBE_NS) continue;
        unlist_gone_tables(store->files, session, ++probes % UNUSED_PROBE_ONE_IN == 0);
        probed_ns = env_now_ns(env);
    }
    data_session_close(session);
}

static void start_keeper(struct segment_store *store)
{
    if (store->files->has_keeper || data_stopping(store->data)) return;
    store->files->has_keeper = true;
    data_spawn(store->data, keep, store);
}

/* ---- the node's files, and a shard's store ---- */

struct segment_files *segment_files_new(const struct segment_files_options *options)
{
    struct segment_files *files = mem_zalloc(sizeof *files);
    files->options = *options;
    files->options.dir = mem_strdup(options->dir);
    files->is_opening = env_exists(options->env, options->dir);
    list_init(&files->all_tables);
    list_init(&files->by_use);
    return files;
}

void segment_files_free(struct segment_files *files)
{
    if (files == NULL) return;
    while (column_cache_set_limit(files->options.cache, 0)) continue; /* its segments hold entries */
    while (!list_empty(&files->by_use)) forget(CONTAINER_OF(list_first(&files->by_use), struct stored_segment, by_use));
    ASSERT(files->proof_bytes == 0);
    bytes_map_deinit(&files->tables);
    buf_deinit(&files->removed);
    mem_free((void *)files->options.dir);
    mem_free(files);
}

uint64_t segment_files_bytes(const struct segment_files *files) { return files->disk_bytes; }

struct segment_store *segment_store_new(struct segment_files *files, struct data *data, unsigned shard)
{
    struct segment_store *store = mem_alloc(sizeof *store);
    *store = (struct segment_store){files, data, env_worker_new_yielding(files->options.env, "columns", WORKER_THREADS),
                                    shard};
    if (shard == 0 && files->is_opening) start_keeper(store);
    return store;
}

void segment_store_free(struct segment_store *store)
{
    env_worker_free(store->worker);
    mem_free(store);
}
