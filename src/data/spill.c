/* spill.c - sorted runs of keys and values in a temporary file.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/spill.h"

#include "base/hash.h"
#include "base/mem.h"
#include "env/fiber.h"
#include "env/fiber_times.h"

#define BLOCK_BYTES        (32u << 10)
#define WRITE_BYTES        (1u << 20)
#define BLOOM_BITS_PER_KEY 16u
#define BLOOM_PROBES       8u
#define CEILINGS           256u
#define CLASS_BYTES        10u /* of a key of the write set: its table, its slot, and in SQL its storage id */

struct spill_block {
    uint64_t offset;
    uint32_t bytes, crc;
    size_t key_at, key_bytes; /* of its first key, in the run's `keys` */
};

struct spill_run {
    struct buf blocks; /* struct spill_block */
    struct buf keys, last_key;
    uint8_t *bloom;
    uint64_t bloom_bits;
};

static size_t block_count(const struct spill_run *run) { return run->blocks.n / sizeof(struct spill_block); }

static const struct spill_block *block_at(const struct spill_run *run, size_t i)
{
    return (const struct spill_block *)(const void *)run->blocks.p + i;
}

static struct bytes first_key(const struct spill_run *run, size_t block)
{
    return bytes_of(run->keys.p + block_at(run, block)->key_at, block_at(run, block)->key_bytes);
}

static uint64_t bloom_bit(const struct spill_run *run, uint64_t hash, unsigned probe)
{
    uint32_t mixed = (uint32_t)(hash >> 32) + probe * (uint32_t)hash;
    return mixed * run->bloom_bits >> 32;
}

static struct buf *ceiling_of(const struct spill *s, struct bytes key)
{
    return &s->ceilings[hash64(bytes_of(key.p, MIN(key.n, CLASS_BYTES)), 0) % CEILINGS];
}

static void run_deinit(struct spill_run *run)
{
    buf_deinit(&run->blocks);
    buf_deinit(&run->keys);
    buf_deinit(&run->last_key);
    mem_free(run->bloom);
}

/* ---- I/O, on the worker ---- */

struct file_job {
    struct spill *spill;
    uint64_t offset;
    struct buf *text;
    enum status status;
    struct error *err;
};

static void write_job(void *ctx)
{
    struct file_job *j = ctx;
    j->status = j->spill->file == NULL ? temporary_create(j->spill->env, j->spill->dir, &j->spill->file, j->err)
                                       : ST_OK;
    if (j->status == ST_OK) j->status = env_file_write(j->spill->file, j->offset, j->text->p, j->text->n, j->err);
}

static void read_job(void *ctx)
{
    struct file_job *j = ctx;
    j->status = env_file_read(j->spill->file, j->offset, j->text->p, j->text->n, j->err);
}

static enum status run_job(struct spill *s, void (*job)(void *ctx), uint64_t offset, struct buf *text,
                           struct error *err)
{
    struct file_job j = {.spill = s, .offset = offset, .text = text, .err = err};
    uint64_t mark = fiber_wait_begin();
    bool ran = fiber_offload(s->worker, job, &j);
    fiber_wait_end(mark, TIME_DISK);
    if (!ran) return error_set(err, ST_STOPPED, "the node is stopping");
    return j.status == ST_OK ? ST_OK : error_prefix(err, j.status, "the temporary file of a large transaction: ");
}

static void close_job(void *file) { env_file_close(file); }

void spill_deinit(struct spill *s)
{
    bool closed = s->file != NULL && fiber_current() != NULL && fiber_offload(s->worker, close_job, s->file);
    if (!closed) env_file_close(s->file);
    for (size_t i = 0; i < s->run_count; i++) run_deinit(&s->runs[i]);
    mem_free(s->runs);
    for (size_t i = 0; s->ceilings != NULL && i < CEILINGS; i++) buf_deinit(&s->ceilings[i]);
    mem_free(s->ceilings);
}

/* ---- writing ---- */

static void add_to_bloom(struct spill_run *run, struct bytes key)
{
    uint64_t hash = hash64(key, 0);
    for (unsigned probe = 0; probe < BLOOM_PROBES; probe++) {
        uint64_t bit = bloom_bit(run, hash, probe);
        run->bloom[bit / 8] |= (uint8_t)(1u << bit % 8);
    }
}

static void raise_ceiling(struct spill *s, struct bytes key)
{
    struct buf *ceiling = ceiling_of(s, key);
    if (bytes_compare(key, buf_view(ceiling)) <= 0) return;
    buf_clear(ceiling);
    buf_put_bytes(ceiling, key);
}

enum status spill_write_run(struct spill *s, size_t count,
                            void (*next)(void *ctx, struct bytes *out_key, struct bytes *out_value), void *ctx,
                            struct error *err)
{
    struct spill_run run = {.bloom_bits = count * BLOOM_BITS_PER_KEY};
    struct spill_block block = {0};
    struct buf unwritten = {0};
    size_t block_begins = 0; /* in unwritten */
    uint64_t end = s->bytes;
    enum status st = ST_OK;
    ASSERT(count != 0 && run.bloom_bits <= UINT32_MAX);
    if (s->ceilings == NULL) s->ceilings = mem_zalloc(CEILINGS * sizeof *s->ceilings);
    run.bloom = mem_zalloc(run.bloom_bits / 8);
    for (size_t i = 0; i < count && st == ST_OK; i++) {
        struct bytes key, value;
        bool last = i + 1 == count;
        next(ctx, &key, &value);
        add_to_bloom(&run, key);
        raise_ceiling(s, key);
        if (last) buf_put_bytes(&run.last_key, key);
        if (unwritten.n == block_begins) {
            block = (struct spill_block){.offset = end + block_begins, .key_at = run.keys.n, .key_bytes = key.n};
            buf_put_bytes(&run.keys, key);
        }
        buf_put_lp(&unwritten, key);
        buf_put_lp(&unwritten, value);
        if (!last && unwritten.n - block_begins < BLOCK_BYTES) continue;
        block.bytes = (uint32_t)(unwritten.n - block_begins);
        block.crc = crc32c(0, unwritten.p + block_begins, block.bytes);
        buf_put(&run.blocks, &block, sizeof block);
        if (last || unwritten.n >= WRITE_BYTES) {
            st = run_job(s, write_job, end, &unwritten, err);
            end += unwritten.n;
            buf_clear(&unwritten);
        }
        block_begins = unwritten.n;
    }
    buf_deinit(&unwritten);
    s->bytes = end; /* also after a failure: no part of an encrypted file is written twice */
    if (st != ST_OK) {
        run_deinit(&run);
        return st;
    }
    s->runs = mem_realloc(s->runs, (s->run_count + 1) * sizeof *s->runs);
    s->runs[s->run_count++] = run;
    return ST_OK;
}

/* ---- reading ---- */

bool spill_is_above_all(const struct spill *s, struct bytes key)
{
    return s->run_count == 0 || bytes_compare(key, buf_view(ceiling_of(s, key))) > 0;
}

bool spill_may_have(const struct spill *s, size_t run, struct bytes key, uint64_t hash)
{
    const struct spill_run *r = &s->runs[run];
    if (bytes_compare(key, buf_view(&r->last_key)) > 0 || bytes_compare(key, first_key(r, 0)) < 0) return false;
    for (unsigned probe = 0; probe < BLOOM_PROBES; probe++) {
        uint64_t bit = bloom_bit(r, hash, probe);
        if (!(r->bloom[bit / 8] & 1u << bit % 8)) return false;
    }
    return true;
}

bool spill_overlaps(const struct spill *s, size_t run, struct bytes lo, struct bytes hi)
{
    const struct spill_run *r = &s->runs[run];
    return bytes_compare(lo, buf_view(&r->last_key)) <= 0 && (hi.n == 0 || bytes_compare(first_key(r, 0), hi) < 0);
}

void spill_cursor_deinit(struct spill_cursor *c)
{
    buf_deinit(&c->text);
    buf_deinit(&c->offsets);
}

static size_t record_count(const struct spill_cursor *c) { return c->offsets.n / sizeof(uint32_t); }

static void go_to_record(struct spill_cursor *c, size_t record)
{
    size_t at = get_u32(c->offsets.p + record * sizeof(uint32_t));
    struct reader in = reader_of(bytes_of(c->text.p + at, c->text.n - at));
    c->record = record;
    c->key = reader_lp(&in);
    c->value = reader_lp(&in);
    c->valid = true;
}

static enum status load_block(struct spill_cursor *c, size_t number, struct error *err)
{
    const struct spill_block *block = block_at(&c->spill->runs[c->run], number);
    c->valid = false;
    c->block = number;
    buf_clear(&c->text);
    buf_clear(&c->offsets);
    buf_extend(&c->text, block->bytes);
    enum status st = run_job(c->spill, read_job, block->offset, &c->text, err);
    if (st != ST_OK) return st;
    if (crc32c(0, c->text.p, c->text.n) != block->crc)
        return error_set(err, ST_CORRUPT, "the temporary file of a large transaction is damaged");
    for (struct reader in = reader_of(buf_view(&c->text)); reader_left(&in) != 0;) {
        buf_put_u32(&c->offsets, (uint32_t)(c->text.n - reader_left(&in)));
        reader_lp(&in);
        reader_lp(&in);
    }
    return ST_OK;
}

enum status spill_step(struct spill_cursor *c, bool reverse, struct error *err)
{
    ASSERT(c->valid);
    if (reverse ? c->record != 0 : c->record + 1 < record_count(c)) {
        go_to_record(c, reverse ? c->record - 1 : c->record + 1);
        return ST_OK;
    }
    c->valid = false;
    if (reverse ? c->block == 0 : c->block + 1 == block_count(&c->spill->runs[c->run])) return ST_OK;
    enum status st = load_block(c, reverse ? c->block - 1 : c->block + 1, err);
    if (st == ST_OK) go_to_record(c, reverse ? record_count(c) - 1 : 0);
    return st;
}

enum status spill_seek(struct spill_cursor *c, struct bytes key, bool reverse, struct error *err)
{
    const struct spill_run *run = &c->spill->runs[c->run];
    bool to_end = reverse && key.n == 0;
    size_t block = 0; /* the last one that begins at or below the key */
    for (size_t end = block_count(run); block + 1 < end;) {
        size_t middle = block + (end - block) / 2;
        if (to_end || bytes_compare(first_key(run, middle), key) <= 0) block = middle;
        else end = middle;
    }
    enum status st = c->valid && c->block == block ? ST_OK : load_block(c, block, err);
    if (st != ST_OK) return st;
    size_t below = 0; /* how many of its records are below the key */
    for (size_t end = record_count(c); below < end;) {
        size_t middle = below + (end - below) / 2;
        go_to_record(c, middle);
        if (to_end || bytes_compare(c->key, key) < 0) below = middle + 1;
        else end = middle;
    }
    bool past_block = below == record_count(c);
    go_to_record(c, past_block ? below - 1 : below);
    return past_block == reverse ? ST_OK : spill_step(c, reverse, err);
}
