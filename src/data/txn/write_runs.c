/* write_runs.c - sorted runs of keys and values in a temporary file.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/txn/write_runs.h"

#include "base/hash.h"
#include "base/mem.h"

#define BLOCK_BYTES        (32u << 10)
#define WRITE_BYTES        (1u << 20)
#define BLOOM_BITS_PER_KEY 16u
#define BLOOM_PROBES       8u
#define KEPT_BLOCKS        32u
#define SEEKS_UNKEPT       256u
#define CEILINGS           256u
#define CLASS_BYTES        10u /* of a key of the write set: its table, its slot, and in SQL its storage id */

struct key_place {
    size_t at, bytes;
};

struct indexed_run {
    struct spill_run stored;
    struct buf first_keys; /* struct key_place: of each block's first key, in `keys` */
    struct buf keys, last_key;
    uint8_t *bloom;
    uint64_t bloom_bits;
};

struct kept_block {
    struct spill_cursor copy;
    uint64_t used_at; /* spill.first_seeks; 0: it is empty */
};

static size_t block_count(const struct indexed_run *run) { return spill_run_block_count(&run->stored); }

static struct bytes first_key(const struct indexed_run *run, size_t block)
{
    struct key_place place = BUF_ITEMS(run->first_keys, struct key_place)[block];
    return bytes_of(run->keys.p + place.at, place.bytes);
}

static uint64_t bloom_bit(const struct indexed_run *run, uint64_t hash, unsigned probe)
{
    uint32_t mixed = (uint32_t)(hash >> 32) + probe * (uint32_t)hash;
    return mixed * run->bloom_bits >> 32;
}

static struct buf *ceiling_of(const struct spill *s, struct bytes key)
{
    return &s->ceilings[hash64(bytes_of(key.p, MIN(key.n, CLASS_BYTES)), 0) % CEILINGS];
}

static void run_deinit(struct indexed_run *run)
{
    spill_run_clear(&run->stored);
    buf_deinit(&run->first_keys);
    buf_deinit(&run->keys);
    buf_deinit(&run->last_key);
    mem_free(run->bloom);
}

void spill_deinit(struct spill *s)
{
    spill_file_close(s->place, &s->file);
    for (size_t i = 0; i < s->run_count; i++) run_deinit(&s->runs[i]);
    mem_free(s->runs);
    for (size_t i = 0; s->ceilings != NULL && i < CEILINGS; i++) buf_deinit(&s->ceilings[i]);
    mem_free(s->ceilings);
    for (size_t i = 0; s->kept != NULL && i < KEPT_BLOCKS; i++) spill_cursor_deinit(&s->kept[i].copy);
    mem_free(s->kept);
}

/* ---- writing ---- */

static void add_to_bloom(struct indexed_run *run, struct bytes key)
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
    struct indexed_run run = {.bloom_bits = count * BLOOM_BITS_PER_KEY};
    enum status st = ST_OK;
    ASSERT(count != 0 && run.bloom_bits <= UINT32_MAX);
    if (s->ceilings == NULL) s->ceilings = mem_zalloc(CEILINGS * sizeof *s->ceilings);
    run.bloom = mem_zalloc(run.bloom_bits / 8);
    for (size_t i = 0; i < count && st == ST_OK; i++) {
        struct bytes key, value;
        next(ctx, &key, &value);
        add_to_bloom(&run, key);
        raise_ceiling(s, key);
        if (i + 1 == count) buf_put_bytes(&run.last_key, key);
        if (spill_run_open_bytes(&run.stored) == 0) {
            buf_put(&run.first_keys, &(struct key_place){run.keys.n, key.n}, sizeof(struct key_place));
            buf_put_bytes(&run.keys, key);
        }
        buf_put_lp(&run.stored.text, key);
        buf_put_lp(&run.stored.text, value);
        if (spill_run_open_bytes(&run.stored) >= BLOCK_BYTES) spill_run_end_block(&run.stored, false);
        if (run.stored.ended_bytes >= WRITE_BYTES) st = spill_run_write(s->place, &s->file, &run.stored, err);
    }
    if (st == ST_OK) st = spill_run_finish(s->place, &s->file, &run.stored, false, err);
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
    const struct indexed_run *r = &s->runs[run];
    if (bytes_compare(key, buf_view(&r->last_key)) > 0 || bytes_compare(key, first_key(r, 0)) < 0) return false;
    for (unsigned probe = 0; probe < BLOOM_PROBES; probe++) {
        uint64_t bit = bloom_bit(r, hash, probe);
        if (!(r->bloom[bit / 8] & 1u << bit % 8)) return false;
    }
    return true;
}

bool spill_overlaps(const struct spill *s, size_t run, struct bytes lo, struct bytes hi)
{
    const struct indexed_run *r = &s->runs[run];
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
    struct spill_block block = BUF_ITEMS(c->spill->runs[c->run].stored.blocks, struct spill_block)[number];
    c->valid = false;
    c->block = number;
    buf_clear(&c->text);
    buf_clear(&c->offsets);
    enum status st = spill_file_read(c->spill->place, &c->spill->file, block, buf_extend(&c->text, block.bytes), err);
    if (st != ST_OK) return st;
    for (struct reader in = reader_of(buf_view(&c->text)); reader_left(&in) != 0;) {
        buf_put_u32(&c->offsets, (uint32_t)(c->text.n - reader_left(&in)));
        reader_lp(&in);
        reader_lp(&in);
    }
    return ST_OK;
}

static void copy_block(struct spill_cursor *to, const struct spill_cursor *from)
{
    to->run = from->run;
    to->block = from->block;
    buf_clear(&to->text);
    buf_clear(&to->offsets);
    buf_put_bytes(&to->text, buf_view(&from->text));
    buf_put_bytes(&to->offsets, buf_view(&from->offsets));
}

/* A transaction that makes many short scans, each with new cursors, tends to come back to the same blocks. */
static enum status load_kept_block(struct spill_cursor *c, size_t number, struct error *err)
{
    struct spill *s = c->spill;
    if (c->text.p != NULL || ++s->first_seeks < SEEKS_UNKEPT) return load_block(c, number, err);
    if (s->kept == NULL) s->kept = mem_zalloc(KEPT_BLOCKS * sizeof *s->kept);
    struct kept_block *oldest = s->kept;
    for (struct kept_block *kept = s->kept; kept < s->kept + KEPT_BLOCKS; kept++) {
        if (kept->used_at < oldest->used_at) oldest = kept;
        if (kept->used_at == 0 || kept->copy.run != c->run || kept->copy.block != number) continue;
        kept->used_at = s->first_seeks;
        copy_block(c, &kept->copy);
        return ST_OK;
    }
    enum status st = load_block(c, number, err);
    if (st != ST_OK || c->text.n / 2 > BLOCK_BYTES) return st;
    oldest->used_at = s->first_seeks;
    copy_block(&oldest->copy, c);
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
    const struct indexed_run *run = &c->spill->runs[c->run];
    bool to_end = reverse && key.n == 0;
    size_t block = 0; /* the last one that begins at or below the key */
    for (size_t end = block_count(run); block + 1 < end;) {
        size_t middle = block + (end - block) / 2;
        if (to_end || bytes_compare(first_key(run, middle), key) <= 0) block = middle;
        else end = middle;
    }
    enum status st = c->valid && c->block == block ? ST_OK : load_kept_block(c, block, err);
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
