/* fragment_store.c - the fragments that this node holds.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A volume is named NUMBER-SALT.volume, both in hex. Only the newest one is appended to, and only by the process that
 * created it: so a torn record is always the last of its file, and nothing is written behind a failed sync. */
#include "blob/chunk/fragment_store.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/diag.h"
#include "base/hex.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "blob/attached/attached_rows.h"
#include "blob/digest.h"
#include "blob/turns.h"
#include "env/file_cipher.h"
#include "env/file_copy.h"
#include "env/yielding.h"
#include "store/disk_space.h"

enum { PATH_BYTES = 512, READ_THREADS = 4 };

struct volume_name {
    uint64_t number, salt;
};

struct volume {
    struct volume_name name;
    uint64_t bytes, used_bytes;
    struct list entries;
    bool has_attached; /* or has had */
    bool unscanned; /* it could not be read to its end, so it may hold more than the index says, and is never removed */
};

struct entry {
    struct volume_record record;
    struct volume *volume;
    struct link link;
    uint32_t uncached_bytes; /* reads use the page cache once they have asked for so much more */
    bool damaged;
};

struct fragment_store {
    struct env *env;
    char node_dir[PATH_BYTES - 64], dir[PATH_BYTES - 48];
    struct blob_limits limits;
    struct env_worker *writer, *readers;
    struct turns writing; /* one: who has it may load, append, or change `head` */
    bool loaded;
    struct map entries;      /* by fragment id */
    struct volume **volumes; /* by number */
    size_t volume_count;
    uint64_t last_number;
    struct volume *head; /* NULL: the next append starts a volume */
    struct env_file *head_file;
    struct list appends;
    uint64_t damaged;
    uint64_t free_bytes, full_until_ns; /* as of the last call of fragment_store_compact */
};

static void volume_path(const struct fragment_store *s, struct volume_name name, char out[PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "%s/%016" PRIx64 "-%016" PRIx64 ".volume", s->dir, name.number, name.salt);
}

static enum status volume_open(const struct fragment_store *s, struct volume_name name, enum env_open_mode mode,
                               struct env_file **out, struct error *err)
{
    char path[PATH_BYTES];
    volume_path(s, name, path);
    return env_file_open(s->env, path, mode, out, err);
}

/* A job on a worker, with its outcome. */
struct job {
    struct fragment_store *store;
    enum status status;
    struct error err;
};

static enum status run_job(struct env_worker *worker, void (*run)(void *job), struct job *job, struct error *err)
{
    if (!fiber_offload(worker, run, job)) return error_set(err, ST_STOPPED, "the node is stopping");
    if (job->status != ST_OK && err != NULL) *err = job->err;
    return job->status;
}

/* ---- the index ---- */

static struct volume *add_volume(struct fragment_store *s, struct volume_name name)
{
    struct volume *v = mem_zalloc(sizeof *v);
    v->name = name;
    list_init(&v->entries);
    s->volumes = mem_realloc(s->volumes, (s->volume_count + 1) * sizeof *s->volumes);
    s->volumes[s->volume_count++] = v;
    s->last_number = MAX(s->last_number, name.number);
    return v;
}

void fragment_store_drop(struct fragment_store *s, uint64_t fragment)
{
    struct entry *e = map_remove(&s->entries, fragment);
    if (e == NULL) return;
    e->volume->used_bytes -= volume_record_bytes(e->record.size);
    link_remove(&e->link);
    mem_free(e);
}

static struct entry *index_record(struct fragment_store *s, struct volume *v, const struct volume_record *record,
                                  bool damaged)
{
    struct entry *e = mem_alloc(sizeof *e);
    *e = (struct entry){.record = *record, .volume = v, .uncached_bytes = record->size, .damaged = damaged};
    fragment_store_drop(s, record->fragment);
    map_set(&s->entries, record->fragment, e);
    list_push_back(&v->entries, &e->link);
    v->used_bytes += volume_record_bytes(record->size);
    v->has_attached = v->has_attached || blob_is_attached(record->chunk.blob);
    return e;
}

bool fragment_store_is_good(const struct fragment_store *s, uint64_t fragment)
{
    const struct entry *e = map_get(&s->entries, fragment);
    return e != NULL && !e->damaged;
}

bool fragment_store_is_empty(const struct fragment_store *s) { return s->loaded && s->entries.count == 0; }

bool fragment_store_next_volume(const struct fragment_store *s, uint64_t *number, struct volume_record **out,
                                size_t *out_count)
{
    size_t at = 0, count = 0;
    while (at < s->volume_count && s->volumes[at]->name.number < *number) at++;
    if (at == s->volume_count) return false;
    const struct list *entries = &s->volumes[at]->entries;
    for (struct link *k = list_first(entries); k != NULL; k = list_next(entries, k)) count++;
    *out = mem_alloc((count + 1) * sizeof **out);
    *out_count = 0;
    for (struct link *k = list_first(entries); k != NULL; k = list_next(entries, k))
        (*out)[(*out_count)++] = CONTAINER_OF(k, struct entry, link)->record;
    *number = s->volumes[at]->name.number + 1;
    return true;
}

void fragment_store_stats(const struct fragment_store *s, struct fragment_store_stats *out)
{
    *out = (struct fragment_store_stats){0};
    if (!s->loaded) return;
    out->fragments = s->entries.count;
    out->damaged = s->damaged;
    for (size_t i = 0; i < s->volume_count; i++) {
        out->fragment_bytes += s->volumes[i]->used_bytes;
        out->volume_bytes += s->volumes[i]->bytes;
    }
}

/* ---- reading ---- */

struct read_job {
    struct job job;
    struct volume_name volume;
    struct volume_record record;
    uint32_t offset, size;
    struct buf *out;
    bool cached;
};

/* The file is opened for each read, so that a node with many volumes needs few descriptors. */
static void read_record(void *arg)
{
    struct read_job *r = arg;
    struct env_file *file = NULL;
    r->job.status = volume_open(r->job.store, r->volume, ENV_READ, &file, &r->job.err);
    if (r->job.status == ST_OK)
        r->job.status = volume_read(file, &r->record, r->offset, r->size, r->cached, r->out, &r->job.err);
    env_file_close(file);
}

static enum status read_fragment(struct fragment_store *s, uint64_t fragment, uint32_t offset, uint32_t size,
                                 bool cached, struct buf *out, struct error *err)
{
    for (struct entry *e = map_get(&s->entries, fragment); e != NULL;) {
        if (size == 0 || offset > e->record.size || size > e->record.size - offset)
            return error_set(err, ST_INVALID, "the range lies outside fragment %016" PRIx64, fragment);
        struct read_job r = {{.store = s}, e->volume->name, e->record, offset, size, out, cached};
        enum status st = run_job(s->readers, read_record, &r.job, err);
        if (st == ST_OK || st == ST_STOPPED) return st;
        e = map_get(&s->entries, fragment);
        if (e == NULL || e->volume->name.number != r.volume.number) continue; /* it was moved meanwhile */
        if (e->damaged && st == ST_CORRUPT && MUTATION("repair_from_damaged_replica")) {
            out->n = size;
            return ST_OK;
        }
        if (!e->damaged) {
            s->damaged++;
            diag(DIAG_WARN, "files.damaged volume=%" PRIx64 " fragment=%016" PRIx64 " why=\"%s\"", r.volume.number,
                 fragment, r.job.err.text);
        }
        e->damaged = true;
        return st;
    }
    return error_set(err, ST_NOT_FOUND, "fragment %016" PRIx64 " is not on this node", fragment);
}

/* Much content is read only once, so a fragment enters the page cache when it is read for the second time. */
enum status fragment_store_read(struct fragment_store *s, uint64_t fragment, uint32_t offset, uint32_t size,
                                struct buf *out, struct error *err)
{
    enum status st = fragment_store_load(s, err);
    if (st != ST_OK) return st;
    struct entry *e = map_get(&s->entries, fragment);
    bool cached = e != NULL && e->uncached_bytes == 0;
    if (e != NULL) e->uncached_bytes -= MIN(size, e->uncached_bytes);
    return read_fragment(s, fragment, offset, size, cached, out, err);
}

enum status fragment_store_verify(struct fragment_store *s, uint64_t fragment, struct error *err)
{
    struct entry *e = map_get(&s->entries, fragment);
    struct buf data = {0};
    if (e == NULL) return ST_OK;
    enum status st = read_fragment(s, fragment, 0, e->record.size, false, &data, err);
    e = map_get(&s->entries, fragment);
    if (st == ST_OK && e != NULL) e->damaged = false;
    buf_deinit(&data);
    return st;
}

/* ---- loading: on a worker, while nothing else uses the index ---- */

static void on_file_name(void *ctx, const char *name)
{
    uint8_t number[8], salt[8];
    if (strlen(name) == 40 && name[16] == '-' && strcmp(name + 33, ".volume") == 0 &&
        hex_parse(bytes_of(name, 16), number, 8) && hex_parse(bytes_of(name + 17, 16), salt, 8))
        add_volume(ctx, (struct volume_name){get_be64(number), get_be64(salt)});
}

static int compare_volumes(const void *a, const void *b)
{
    uint64_t x = (*(struct volume *const *)a)->name.number, y = (*(struct volume *const *)b)->name.number;
    return (x > y) - (x < y);
}

struct scan {
    struct fragment_store *store;
    struct volume *volume;
};

/* A crash during compaction, or a repeated put, leaves a fragment twice. Either may be torn. */
static void on_record(void *ctx, const struct volume_record *record)
{
    struct scan *scan = ctx;
    const struct entry *older = map_get(&scan->store->entries, record->fragment);
    if (older != NULL) {
        struct buf data = {0};
        struct read_job r = {{.store = scan->store}, older->volume->name, older->record, 0, older->record.size, &data};
        read_record(&r);
        buf_deinit(&data);
        if (r.job.status == ST_OK) return;
    }
    index_record(scan->store, scan->volume, record, false);
}

static void load_volume(struct fragment_store *s, struct volume *v)
{
    struct scan scan = {s, v};
    struct env_file *file = NULL;
    struct error err = {0};
    enum status st = volume_open(s, v->name, ENV_WRITE, &file, &err);
    if (st == ST_OK) st = env_file_size(file, &v->bytes, &err);
    if (st == ST_OK) st = volume_scan(file, v->name.salt, on_record, &scan, &err);
    /* After a killed process, what was just indexed may be in the page cache only. */
    if (st == ST_OK) st = env_file_sync(file, &err);
    env_file_close(file);
    v->unscanned = st != ST_OK;
    if (v->unscanned)
        diag(DIAG_ERROR, "files.volume_unreadable volume=%" PRIx64 " why=\"%s\"", v->name.number, err.text);
}

static void forget_volumes(struct fragment_store *s)
{
    for (size_t i = 0; i < s->volume_count; i++) {
        for (struct link *k; (k = list_pop_front(&s->volumes[i]->entries)) != NULL;)
            mem_free(CONTAINER_OF(k, struct entry, link));
        mem_free(s->volumes[i]);
    }
    s->volume_count = 0;
    map_deinit(&s->entries);
}

static void load_volumes(void *arg)
{
    struct job *job = arg;
    struct fragment_store *s = job->store;
    job->status = env_dir_create(s->env, s->dir, &job->err);
    if (job->status == ST_OK) job->status = env_dir_sync(s->env, s->node_dir, &job->err);
    if (job->status == ST_OK) job->status = env_dir_list(s->env, s->dir, on_file_name, s, &job->err);
    if (job->status != ST_OK) forget_volumes(s);
    if (s->volume_count > 1) qsort(s->volumes, s->volume_count, sizeof *s->volumes, compare_volumes);
    for (size_t i = 0; i < s->volume_count; i++) load_volume(s, s->volumes[i]);
}

enum status fragment_store_load(struct fragment_store *s, struct error *err)
{
    struct job job = {.store = s};
    if (s->loaded) return ST_OK;
    turns_take(&s->writing);
    enum status st = s->loaded ? ST_OK : run_job(s->writer, load_volumes, &job, err);
    s->loaded = st == ST_OK;
    turns_give(&s->writing);
    return st;
}

/* ---- appending ---- */

struct append {
    struct link link;
    struct volume_record record; /* the batch sets its offset */
    struct bytes data;           /* empty: the record is copied from `source` */
    struct volume_name source;
    uint64_t source_offset;
    bool cached, done;
    enum status status;
    struct error err;
};

struct batch {
    struct job job;
    struct list appends;
    struct volume_name volume;
    struct env_file *file; /* NULL until the volume is created */
    uint64_t end;
    bool written; /* the file has been touched */
};

/* A producer waits for each sync, in which the partial pages at a record's ends would be two more requests to the disk. */
static bool takes_whole_pages(const struct append *a)
{
    return !a->cached && a->data.n >= VOLUME_BLOCK_BYTES && blob_is_attached(a->record.chunk.blob);
}

static enum status write_append(struct batch *b, struct append *a)
{
    if (takes_whole_pages(a)) return volume_write_pages(b->file, b->volume.salt, &a->record, a->data, &b->job.err);
    if (a->data.n != 0) return volume_write(b->file, b->volume.salt, &a->record, a->data, a->cached, &b->job.err);
    struct env_file *source = NULL;
    struct volume_record from = a->record;
    from.offset = a->source_offset;
    enum status st = volume_open(b->job.store, a->source, ENV_READ, &source, &b->job.err);
    if (st == ST_OK) st = volume_copy(source, &from, b->file, b->volume.salt, &a->record, &b->job.err);
    env_file_close(source);
    return st;
}

/* Compaction may use the reserve, since it frees more than it writes. */
static bool refuse_if_full(struct fragment_store *s, struct append *a, uint64_t free_bytes)
{
    if (a->data.n != 0 && free_bytes < s->limits.reserve_bytes + volume_record_bytes(a->record.size))
        a->status = error_set(&a->err, ST_DISK_FULL, "the disk is full: its last %" PRIu64 " MiB are kept for the log",
                              s->limits.reserve_bytes >> 20);
    return a->status != ST_OK;
}

static void write_batch(void *arg)
{
    struct batch *b = arg;
    struct fragment_store *s = b->job.store;
    uint64_t free_bytes = 0;
    enum status st = env_disk_free(s->env, s->dir, &free_bytes, &b->job.err);
    for (struct link *k = list_first(&b->appends); k != NULL && st == ST_OK; k = list_next(&b->appends, k)) {
        struct append *a = CONTAINER_OF(k, struct append, link);
        if (refuse_if_full(s, a, free_bytes)) continue;
        b->written = true;
        if (b->file == NULL) {
            st = volume_open(s, b->volume, ENV_CREATE, &b->file, &b->job.err);
            /* After a power loss, records without the encryption header would make the volume look damaged. */
            if (st == ST_OK && data_key_in_use()) st = env_file_sync(b->file, &b->job.err);
            if (st == ST_OK) st = env_dir_sync(s->env, s->dir, &b->job.err);
        }
        if (takes_whole_pages(a)) b->end = volume_page_end(b->end);
        a->record.offset = b->end;
        b->end += volume_record_bytes(a->record.size);
        if (takes_whole_pages(a)) b->end = volume_page_end(b->end);
        free_bytes -= MIN(free_bytes, volume_record_bytes(a->record.size));
        if (st == ST_OK) st = write_append(b, a);
    }
    if (st == ST_OK && b->written && !MUTATION("fragment_answered_before_sync"))
        st = env_file_sync(b->file, &b->job.err);
    b->job.status = st;
}

static void seal_head(struct fragment_store *s)
{
    env_file_close(s->head_file);
    s->head_file = NULL;
    s->head = NULL;
}

static void finish_append(struct fragment_store *s, struct append *a, enum status st, const struct error *err)
{
    const struct entry *old = map_get(&s->entries, a->record.fragment);
    bool copied = a->data.n == 0;
    a->done = true;
    if (a->status == ST_OK && st != ST_OK) {
        a->status = st;
        a->err = *err;
    }
    if (a->status != ST_OK || (copied && (old == NULL || old->volume->name.number != a->source.number))) return;
    struct entry *e = index_record(s, s->head, &a->record, copied && old->damaged);
    if (a->cached) e->uncached_bytes = 0;
}

/* Writes and syncs all appends that wait. The caller has the turn to write. */
static void run_batch(struct fragment_store *s)
{
    struct batch b = {.job.store = s, .file = s->head_file};
    struct error err = {0};
    b.volume = s->head != NULL ? s->head->name : (struct volume_name){s->last_number + 1, env_random_u64(s->env)};
    b.end = s->head != NULL ? s->head->bytes : 0;
    list_init(&b.appends);
    for (struct link *k; (k = list_pop_front(&s->appends)) != NULL;) list_push_back(&b.appends, k);
    enum status st = run_job(s->writer, write_batch, &b.job, &err);
    if (s->head == NULL && b.file != NULL) s->head = add_volume(s, b.volume);
    s->head_file = b.file;
    if (s->head != NULL) s->head->bytes = b.end;
    for (struct link *k; (k = list_pop_front(&b.appends)) != NULL;)
        finish_append(s, CONTAINER_OF(k, struct append, link), st, &err);
    if (st != ST_OK) diag(DIAG_WARN, "files.write_failed volume=%" PRIx64 " why=\"%s\"", b.volume.number, err.text);
    if ((st != ST_OK && b.written) || b.end >= s->limits.volume_bytes) seal_head(s);
}

static enum status append_all(struct fragment_store *s, struct append *appends, size_t count, struct error *err)
{
    ASSERT(count > 0);
    for (size_t i = 0; i < count; i++) list_push_back(&s->appends, &appends[i].link);
    turns_take(&s->writing);
    if (!appends[0].done) run_batch(s);
    turns_give(&s->writing);
    for (size_t i = 0; i < count; i++) {
        ASSERT(appends[i].done);
        if (appends[i].status != ST_OK) return error_set(err, appends[i].status, "%s", appends[i].err.text);
    }
    return ST_OK;
}

enum status fragment_store_put(struct fragment_store *s, uint64_t fragment, struct chunk_id chunk, struct bytes data,
                               bool cached, struct error *err)
{
    struct append a = {
        .record = {.fragment = fragment, .chunk = chunk, .size = (uint32_t)data.n}, .data = data, .cached = cached};
    ASSERT(data.n > 0 && data.n <= CHUNK_BYTES_MAX);
    enum status st = fragment_store_load(s, err);
    if (st != ST_OK) return st;
    const struct entry *old = map_get(&s->entries, fragment);
    if (old != NULL && (old->record.chunk.index != chunk.index ||
                        memcmp(old->record.chunk.blob.bytes, chunk.blob.bytes, sizeof chunk.blob.bytes) != 0))
        return error_set(err, ST_EXISTS, "fragment id %016" PRIx64 " is taken by another chunk", fragment);
    return append_all(s, &a, 1, err);
}

/* ---- compaction ---- */

struct unlink_job {
    struct job job;
    struct volume_name volume;
};

static void unlink_volume(void *arg)
{
    struct unlink_job *u = arg;
    char path[PATH_BYTES];
    volume_path(u->job.store, u->volume, path);
    u->job.status = env_unlink(u->job.store->env, path, &u->job.err);
    if (u->job.status == ST_NOT_FOUND) u->job.status = ST_OK;
}

struct measure_job {
    struct job job;
    uint64_t free_bytes;
};

static void measure_disk(void *arg)
{
    struct measure_job *m = arg;
    m->job.status = env_disk_free(m->job.store->env, m->job.store->node_dir, &m->free_bytes, &m->job.err);
}

static enum status measure(struct fragment_store *s, struct error *err)
{
    struct measure_job m = {{.store = s}};
    enum status st = run_job(s->readers, measure_disk, &m.job, err);
    if (st != ST_OK) return st;
    s->free_bytes = m.free_bytes;
    if (m.free_bytes < s->limits.reserve_bytes + volume_record_bytes(s->limits.chunk_bytes))
        s->full_until_ns = env_now_ns(s->env) + DISK_RECOVERY_NS;
    return ST_OK;
}

bool fragment_store_is_pressed(const struct fragment_store *s) { return env_now_ns(s->env) < s->full_until_ns; }

/* What is moved has to leave room for the log and the engine. */
static struct volume *choose_wasteful(struct fragment_store *s)
{
    struct volume *best = NULL;
    turns_take(&s->writing);
    for (size_t i = 0; i < s->volume_count; i++) {
        struct volume *v = s->volumes[i];
        uint64_t used_max = fragment_store_is_pressed(s) ? v->bytes - v->bytes / 8 : v->bytes / 2;
        bool wasteful = v->used_bytes <= MIN(used_max, s->free_bytes / 2) && !v->unscanned;
        if (wasteful && (best == NULL || v->used_bytes < best->used_bytes)) best = v;
    }
    if (best != NULL && best == s->head) seal_head(s);
    turns_give(&s->writing);
    return best;
}

/* Moves the volume's first few fragments to the head. A fragment that can't be read stays, and is left to repair. */
static enum status move_some(struct fragment_store *s, struct volume *v, uint64_t *copied_bytes, struct error *err)
{
    struct append appends[16];
    size_t count = 0, bytes = 0;
    for (struct link *k = list_first(&v->entries); k != NULL && count < ARRAY_COUNT(appends) && bytes < CHUNK_BYTES_MAX;
         k = list_next(&v->entries, k)) {
        const struct volume_record *record = &CONTAINER_OF(k, struct entry, link)->record;
        appends[count++] = (struct append){.record = *record, .source = v->name, .source_offset = record->offset};
        bytes += record->size;
    }
    enum status st = append_all(s, appends, count, err);
    for (size_t i = 0; st != ST_OK && i < count; i++) fragment_store_verify(s, appends[i].record.fragment, NULL);
    *copied_bytes += bytes;
    return st;
}

enum status fragment_store_compact(struct fragment_store *s, uint64_t *out_copied_bytes, struct error *err)
{
    ASSERT(s->loaded);
    *out_copied_bytes = 0;
    enum status st = measure(s, err);
    if (st != ST_OK) return st;
    struct volume *v = choose_wasteful(s);
    if (v == NULL) return error_set(err, ST_NOT_FOUND, "no volume needs compaction");
    while (st == ST_OK && !list_empty(&v->entries)) st = move_some(s, v, out_copied_bytes, err);
    struct unlink_job u = {{.store = s}, v->name};
    if (st == ST_OK) st = run_job(s->readers, unlink_volume, &u.job, err);
    if (st != ST_OK) return st;
    size_t at = 0;
    while (s->volumes[at] != v) at++;
    memmove(s->volumes + at, s->volumes + at + 1, (--s->volume_count - at) * sizeof *s->volumes);
    mem_free(v);
    return ST_OK;
}

/* ---- checkpoints ---- */

struct link_job {
    struct job job;
    char dir[2 * PATH_BYTES];
    struct volume_name *volumes;
    size_t count;
};

static void link_volumes(void *arg)
{
    struct link_job *l = arg;
    struct env *env = l->job.store->env;
    char from[PATH_BYTES], to[3 * PATH_BYTES];
    enum status st = env_dir_create(env, l->dir, &l->job.err);
    for (size_t i = 0; st == ST_OK && i < l->count; i++) {
        volume_path(l->job.store, l->volumes[i], from);
        snprintf(to, sizeof to, "%s%s", l->dir, from + strlen(l->job.store->dir));
        if (!env_exists(env, to)) st = env_file_link(env, from, to, &l->job.err);
        if (st == ST_NOT_FOUND) st = ST_OK; /* compaction has just emptied it */
    }
    l->job.status = st == ST_OK ? env_dir_sync(env, l->dir, &l->job.err) : st;
}

/* The turn to write keeps compaction from moving fragments to a volume that is not in the list. */
enum status fragment_store_link_attached(struct fragment_store *s, const char *dir, size_t *out_count,
                                         struct error *err)
{
    ASSERT(s->loaded);
    turns_take(&s->writing);
    struct link_job l = {{.store = s}, .volumes = mem_alloc(s->volume_count * sizeof *l.volumes)};
    snprintf(l.dir, sizeof l.dir, "%s/volumes", dir);
    if (s->head != NULL && s->head->has_attached) seal_head(s);
    for (size_t i = 0; i < s->volume_count; i++)
        if (s->volumes[i]->has_attached) l.volumes[l.count++] = s->volumes[i]->name;
    enum status st = l.count != 0 ? run_job(s->writer, link_volumes, &l.job, err) : ST_OK;
    turns_give(&s->writing);
    mem_free(l.volumes);
    *out_count = l.count;
    return st;
}

/* ---- life ---- */

struct fragment_store *fragment_store_new(struct env *env, const char *node_dir, const struct blob_limits *limits)
{
    struct fragment_store *s = mem_zalloc(sizeof *s);
    s->env = env;
    s->limits = *limits;
    snprintf(s->node_dir, sizeof s->node_dir, "%s", node_dir);
    snprintf(s->dir, sizeof s->dir, "%s/volumes", s->node_dir);
    s->writer = env_worker_new_yielding(env, "volume-write", 1);
    s->readers = env_worker_new(env, "volume-read", READ_THREADS);
    turns_init(&s->writing, 1);
    list_init(&s->appends);
    return s;
}

void fragment_store_free(struct fragment_store *s)
{
    if (s == NULL) return;
    env_worker_free(s->writer);
    env_worker_free(s->readers);
    env_file_close(s->head_file);
    forget_volumes(s);
    mem_free(s->volumes);
    mem_free(s);
}
