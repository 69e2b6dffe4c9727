/* spill_file.c - see spill_file.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/spill_file.h"

#include <inttypes.h>
#include <lz4.h>
#include <stdio.h>

#include "base/hash.h"
#include "base/mem.h"
#include "data/access/project.h"
#include "data/account.h"
#include "data/data_internal.h"
#include "env/descriptors.h"
#include "env/fiber_away.h"
#include "store/disk_space.h"

enum { PACKED_BYTES_MAX = 1 << 20 }; /* a larger block is not compressed */

struct spill_place data_spill_place(struct data *d)
{
    return (struct spill_place){d->env, d->shard->files, d->shard->spill_dir, d};
}

/* ---- the limits of sessions ---- */

struct spill_allowance {
    _Atomic size_t references; /* a fiber that is away from its loop may take one */
    uint64_t bytes, bytes_max;
    _Atomic uint64_t written_bytes, read_bytes;
};

void data_set_spill_limit(struct data_session *s, uint64_t bytes)
{
    if (s->spill_allowance == NULL) {
        s->spill_allowance = mem_zalloc(sizeof *s->spill_allowance);
        s->spill_allowance->references = 1;
    }
    s->spill_allowance->bytes_max = bytes;
}

void spill_file_count_for(struct spill_file *file, const struct data_session *s)
{
    if (s->spill_allowance == NULL || file->allowance != NULL || file->bytes != 0) return;
    file->allowance = s->spill_allowance;
    file->allowance->references++;
}

void data_spill_totals(const struct data_session *s, uint64_t *out_written, uint64_t *out_read)
{
    *out_written = s->spill_allowance != NULL ? s->spill_allowance->written_bytes : 0;
    *out_read = s->spill_allowance != NULL ? s->spill_allowance->read_bytes : 0;
}

bool spill_session_frees_space(const struct data_session *s) { return s->frees_space; }

void spill_allowance_unref(struct spill_allowance *allowance)
{
    if (allowance != NULL && --allowance->references == 0) mem_free(allowance);
}

/* ---- I/O, on the worker ---- */

struct file_job {
    struct spill_place place;
    struct env_file **file;
    uint64_t offset;
    void *bytes;
    size_t size;
    enum status status;
    struct error *err;
    uint64_t left_to_others; /* of the disk's available bytes */
};

static enum status create(struct env *env, const char *dir, struct env_file **out, struct error *err)
{
    char path[600];
    if (!descriptors_allow(DESCRIPTOR_WORK)) return error_set(err, ST_OVERLOADED, DESCRIPTORS_SHORT_TEXT);
    snprintf(path, sizeof path, "%s/%016" PRIx64, dir, env_random_u64(env));
    enum status st = env_dir_create(env, dir, err);
    if (st == ST_OK) st = env_file_open(env, path, ENV_CREATE, out, err);
    return st == ST_OK ? env_unlink(env, path, err) : st;
}

static bool frees_space(struct spill_place place) { return place.adds_data != NULL && !*place.adds_data; }

/* A part of the reserve is theirs, as reads and large deletes have to go on while the disk is full. */
static enum status check_room(const struct file_job *job)
{
    struct spill_place place = job->place;
    uint64_t free_bytes;
    const struct disk_space *disk = place.data != NULL ? place.data->shard->options.disk : NULL;
    if (disk == NULL || !disk_is_short(disk) || env_disk_free(place.env, place.dir, &free_bytes, NULL) != ST_OK)
        return ST_OK;
    uint64_t kept = frees_space(place) ? disk_last_bytes(disk) : MAX(job->left_to_others, disk_notes_above(disk));
    if (disk_available(disk, free_bytes) >= kept + job->size) return ST_OK;
    return error_set(job->err, ST_DISK_FULL, "the disk is full");
}

static void write_job(void *ctx)
{
    struct file_job *job = ctx;
    job->status = check_room(job);
    if (job->status == ST_OK && *job->file == NULL)
        job->status = create(job->place.env, job->place.dir, job->file, job->err);
    if (job->status == ST_OK) job->status = env_file_write(*job->file, job->offset, job->bytes, job->size, job->err);
}

static void read_job(void *ctx)
{
    struct file_job *job = ctx;
    job->status = env_file_read(*job->file, job->offset, job->bytes, job->size, job->err);
}

/* A project that spills little is not what fills the disk, so its queries go on. One that spills much must stop before others' writes
 * do, and where it has neighbours also before they would lose their history. */
static uint64_t room_for_others(const struct data *d)
{
    const struct disk_space *disk = d->shard->options.disk;
    if (disk == NULL || d->account->spill_bytes <= disk->reserve_bytes / 4) return 0;
    bool has_neighbours = d->access != NULL && access_cluster_policy(d->access)->project_count != 0;
    return has_neighbours ? disk_project_spills_above(disk) : disk_full_below(disk) + disk_margin(disk) / 2;
}

/* On the loop. The bytes count also if it fails, until the file is closed. */
static enum status charge(const struct spill_file *file, struct file_job *job)
{
    struct spill_allowance *allowance = file->allowance;
    struct data *d = job->place.data;
    if (allowance != NULL) allowance->bytes += job->size;
    if (allowance != NULL) allowance->written_bytes += job->size;
    enum status st = d != NULL ? account_add_spill(d, job->size, frees_space(job->place), job->err) : ST_OK;
    if (d != NULL) job->left_to_others = room_for_others(d);
    if (st != ST_OK || allowance == NULL || allowance->bytes <= allowance->bytes_max) return st;
    return error_set(job->err, ST_QUOTA, "temporary file size exceeds temp_file_limit (%" PRIu64 "kB)",
                     allowance->bytes_max >> 10);
}

static enum status run_job(void (*run)(void *ctx), struct file_job *job)
{
    struct env_worker *away = fiber_return_to_loop();
    uint64_t mark = fiber_wait_begin();
    bool ran = fiber_offload(job->place.worker, run, job);
    fiber_wait_end(mark, TIME_DISK);
    fiber_leave_loop(away);
    if (!ran) return error_set(job->err, ST_STOPPED, "the node is stopping");
    return job->status == ST_OK ? ST_OK : error_prefix(job->err, job->status, "a temporary file: ");
}

static enum status append(struct spill_place place, struct spill_file *file, struct bytes bytes, struct error *err)
{
    struct file_job job = {place, &file->file, file->bytes, (void *)bytes.p, bytes.n, .err = err};
    file->bytes += bytes.n; /* also if it fails: no part of an encrypted file is written twice */
    struct env_worker *away = fiber_return_to_loop();
    enum status st = charge(file, &job);
    if (st == ST_OK) st = run_job(write_job, &job);
    fiber_leave_loop(away);
    return st;
}

static void truncate_job(void *ctx)
{
    struct file_job *job = ctx;
    job->status = env_file_truncate(*job->file, job->offset, job->err);
}

/* If the disk fails, the bytes go on counting until the file is closed. */
void spill_file_cut(struct spill_place place, struct spill_file *file, uint64_t offset, uint64_t kept_bytes)
{
    struct error ignored;
    ASSERT(kept_bytes <= offset && kept_bytes <= file->bytes - file->cut_bytes);
    uint64_t freed = file->bytes - file->cut_bytes - kept_bytes;
    if (freed == 0 || run_job(truncate_job, &(struct file_job){place, &file->file, offset, .err = &ignored}) != ST_OK)
        return;
    struct env_worker *away = fiber_return_to_loop();
    file->cut_bytes += freed;
    if (file->allowance != NULL) file->allowance->bytes -= freed;
    if (place.data != NULL) place.data->account->spill_bytes -= freed;
    fiber_leave_loop(away);
}

static void close_job(void *file) { env_file_close(file); }

struct closing {
    struct env_worker *worker;
    struct env_file *file;
};

static void close_on_worker(struct closing closing)
{
    if (fiber_current() == NULL || !fiber_offload(closing.worker, close_job, closing.file))
        env_file_close(closing.file);
}

static void close_in_background(void *closing)
{
    close_on_worker(*(struct closing *)closing);
    mem_free(closing);
}

/* Closing frees the file's blocks, which can take long. */
void spill_file_close(struct spill_place place, struct spill_file *file)
{
    struct closing closing = {place.worker, file->file};
    struct spill_allowance *allowance = file->allowance;
    uint64_t bytes = file->bytes - file->cut_bytes;
    *file = (struct spill_file){0};
    if (closing.file == NULL && bytes == 0) {
        spill_allowance_unref(allowance);
        return;
    }
    struct env_worker *away = fiber_return_to_loop();
    if (allowance != NULL) allowance->bytes -= bytes;
    spill_allowance_unref(allowance);
    if (place.data != NULL) place.data->account->spill_bytes -= bytes;
    if (place.data == NULL) close_on_worker(closing);
    else if (place.data->stopping) env_file_close(closing.file);
    else data_spawn(place.data, close_in_background, mem_copy(&closing, sizeof closing));
    fiber_leave_loop(away);
}

/* ---- blocks ---- */

static enum status too_large(struct error *err)
{
    return error_set(err, ST_TOO_LARGE, "a row is too large for a temporary file");
}

enum status spill_file_write(struct spill_place place, struct spill_file *file, struct bytes bytes,
                             struct spill_block *out, struct error *err)
{
    if (bytes.n > UINT32_MAX) return too_large(err);
    *out = (struct spill_block){file->bytes, (uint32_t)bytes.n, crc32c(0, bytes.p, bytes.n)};
    return append(place, file, bytes, err);
}

enum status spill_file_read(struct spill_place place, const struct spill_file *file, struct spill_block block,
                            void *out, struct error *err)
{
    struct env_file *opened = file->file;
    void *stored = block.packed_bytes != 0 ? mem_alloc(block.packed_bytes) : out;
    uint32_t size = block.packed_bytes != 0 ? block.packed_bytes : block.bytes;
    enum status st = run_job(read_job, &(struct file_job){place, &opened, block.offset, stored, size, .err = err});
    if (file->allowance != NULL) file->allowance->read_bytes += size;
    if (st == ST_OK && crc32c(0, stored, size) != block.crc)
        st = error_set(err, ST_CORRUPT, "a temporary file is damaged");
    if (block.packed_bytes == 0) return st;
    if (st == ST_OK) ASSERT(LZ4_decompress_safe(stored, out, (int)size, (int)block.bytes) == (int)block.bytes);
    mem_free(stored);
    return st;
}

/* ---- runs ---- */

/* Compresses in place. Returns the new size, or 0 if it would be no smaller. */
static uint32_t pack(uint8_t *bytes, size_t size)
{
    char *packed = mem_alloc(size);
    int packed_size = LZ4_compress_default((const char *)bytes, packed, (int)size, (int)size - 1);
    memcpy(bytes, packed, (size_t)packed_size);
    mem_free(packed);
    return (uint32_t)packed_size;
}

void spill_run_end_block(struct spill_run *run, bool compress)
{
    size_t size = spill_run_open_bytes(run);
    if (size == 0 || size > UINT32_MAX) return; /* spill_run_write reports the second */
    uint8_t *bytes = run->text.p + run->ended_bytes;
    struct spill_block block = {run->ended_bytes, (uint32_t)size};
    if (compress && size <= PACKED_BYTES_MAX) block.packed_bytes = pack(bytes, size);
    if (block.packed_bytes != 0) size = block.packed_bytes;
    block.crc = crc32c(0, bytes, size);
    buf_put(&run->blocks, &block, sizeof block);
    run->text.n = run->ended_bytes += size;
}

enum status spill_run_write(struct spill_place place, struct spill_file *file, struct spill_run *run, struct error *err)
{
    if (spill_run_open_bytes(run) > UINT32_MAX) return too_large(err);
    if (run->ended_bytes == 0) return ST_OK;
    for (; run->written_count < spill_run_block_count(run); run->written_count++)
        BUF_ITEMS(run->blocks, struct spill_block)[run->written_count].offset += file->bytes;
    enum status st = append(place, file, bytes_of(run->text.p, run->ended_bytes), err);
    buf_consume(&run->text, run->ended_bytes);
    run->ended_bytes = 0;
    return st;
}

enum status spill_run_finish(struct spill_place place, struct spill_file *file, struct spill_run *run, bool compress,
                             struct error *err)
{
    spill_run_end_block(run, compress);
    enum status st = spill_run_write(place, file, run, err);
    buf_deinit(&run->text);
    return st;
}

enum status spill_run_read(struct spill_place place, struct spill_file *file, struct spill_run *run, struct error *err)
{
    if (reader_left(&run->unread) != 0 || run->next_block == spill_run_block_count(run)) return ST_OK;
    ASSERT(run->next_block < run->written_count);
    struct spill_block block = BUF_ITEMS(run->blocks, struct spill_block)[run->next_block++];
    buf_clear(&run->text);
    enum status st = spill_file_read(place, file, block, buf_extend(&run->text, block.bytes), err);
    if (st == ST_OK) run->unread = reader_of(buf_view(&run->text));
    return st;
}

void spill_run_clear(struct spill_run *run)
{
    buf_deinit(&run->blocks);
    buf_deinit(&run->text);
    *run = (struct spill_run){0};
}
