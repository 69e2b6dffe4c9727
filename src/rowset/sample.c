/* sample.c - samples a range by halving it again and again.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Halving a range between its first and its last key, down to blocks of a few keys, makes a tree. Each round takes the parts that
 * look largest, keeps SAMPLE_BLOCKS of them, and halves those. A part that is kept with chance p stands for 1/p times as much as
 * before, so the weighted sum of the blocks is an unbiased estimate of the count, however the keys are spread (Knuth's estimate
 * of the size of a tree, with many walks at once).
 *
 * The error is small if the parts of a round are alike, or few. A part's size is guessed from how close together the keys at its
 * denser end lie. A part with a gap, such as that between integers of two lengths, looks far too large, and so is halved before
 * it can be dropped. What remains is a dense cluster among thousands of sparse ones in one partition: a sample usually misses
 * it, and otherwise overrates it. */
#include "rowset/sample.h"

#include <math.h>
#include <stdlib.h>

#include "base/buf_array.h"
#include "base/common_prefix.h"

#define KEY_BYTES_MAX (32u << 20) /* that one sample keeps */

struct end {
    struct bytes key;
    double block_width; /* the distance that a block spans there */
};

struct part {
    struct end first, last;
    double weight; /* how many like it it stands for; for a finished block, how many rows */
};

struct walk {
    sample_peek_fn *peek;
    void *ctx;
    struct rng *rng;
    struct arena *arena;
    size_t peeks, key_bytes;
    struct buf parts;  /* struct part: not halved yet */
    struct buf blocks; /* struct part */
};

struct data_range sample_block_range(struct arena *arena, struct bytes first, struct bytes last)
{
    uint8_t *after = arena_zalloc(arena, last.n + 1);
    memcpy(after, last.p, last.n);
    return (struct data_range){first, bytes_of(after, last.n + 1)};
}

/* Seven bytes of the key as a number; a short key is filled with zeros. */
static uint64_t digits_at(struct bytes key, size_t from)
{
    uint64_t digits = 0;
    for (size_t i = from; i < from + 7; i++) digits = digits << 8 | (i < key.n ? key.p[i] : 0);
    return digits;
}

/* The logarithm of the distance between two keys. */
static double distance(struct bytes a, struct bytes b)
{
    size_t common = bytes_common_prefix(a, b);
    return log2(fabs((double)digits_at(a, common) - (double)digits_at(b, common)) + 1) - 8 * (double)common;
}

/* The logarithm of its number of blocks. */
static double guess_size(const struct part *part)
{
    return distance(part->first.key, part->last.key) - fmin(part->first.block_width, part->last.block_width);
}

/* Above the first key, and not above the last. */
static struct bytes middle_of(struct arena *arena, const struct part *part)
{
    size_t common = bytes_common_prefix(part->first.key, part->last.key);
    uint64_t low = digits_at(part->first.key, common), high = digits_at(part->last.key, common);
    if (high - low < 2) return part->last.key;
    uint8_t *middle = arena_alloc(arena, common + 8);
    memcpy(middle, part->last.key.p, common);
    put_be64(middle + common, (low + (high - low) / 2) << 8);
    return bytes_of(middle, common + 7);
}

static struct bytes keep_key(struct walk *walk, struct bytes key)
{
    walk->key_bytes += key.n;
    return bytes_of(arena_copy(walk->arena, key.p, key.n), key.n);
}

static struct end near_end(struct walk *walk, const struct sample_peek *peek)
{
    return (struct end){keep_key(walk, peek->near), distance(peek->near, peek->far)};
}

/* Adds the range's keys to the blocks or to the parts. `end` is the end where the peek does not begin, if
 * that is known. */
static enum status visit(struct walk *walk, struct data_range range, bool reverse, struct end end, double weight,
                         struct error *err)
{
    struct sample_peek peek = {0};
    walk->peeks++;
    enum status st = walk->peek(walk->ctx, range, reverse, &peek, err);
    if (st != ST_OK || peek.keys == 0) return st;
    struct end near = near_end(walk, &peek);
    bool spent = walk->peeks + 2 * SAMPLE_BLOCKS > SAMPLE_PEEKS_MAX || walk->key_bytes > KEY_BYTES_MAX;
    bool finished = peek.keys <= SAMPLE_BLOCK_KEYS || spent;
    if (finished) {
        if (peek.rows == 0) return ST_OK;
        end.key = keep_key(walk, peek.far);
        weight *= (double)peek.rows;
    } else if (end.key.n == 0) {
        walk->peeks++;
        st = walk->peek(walk->ctx, range, !reverse, &peek, err);
        if (st != ST_OK || peek.keys == 0) return st;
        end = near_end(walk, &peek);
    }
    struct part part = {reverse ? end : near, reverse ? near : end, weight};
    /* Writers may have changed the range between two peeks. */
    if (bytes_compare(part.first.key, part.last.key) <= 0)
        buf_put(finished ? &walk->blocks : &walk->parts, &part, sizeof part);
    return ST_OK;
}

/* Keeps at most SAMPLE_BLOCKS parts, and their total weight. Parts that weigh `step` or more stay as they are. The others
 * are laid end to end and one is taken at every step, which spreads the choice evenly over the keys. */
static void thin_out(struct buf *list, struct rng *rng)
{
    struct part *parts = BUF_ITEMS(*list, struct part);
    size_t count = BUF_COUNT(*list, struct part), kept = 0;
    if (count <= SAMPLE_BLOCKS) return;
    double step = INFINITY;
    for (;;) {
        double light = 0;
        size_t heavy = 0;
        for (size_t i = 0; i < count; i++) {
            if (parts[i].weight >= step) heavy++;
            else light += parts[i].weight;
        }
        if (heavy >= SAMPLE_BLOCKS || light / (double)(SAMPLE_BLOCKS - heavy) >= step) break;
        step = light / (double)(SAMPLE_BLOCKS - heavy);
    }
    double ahead = step * ((double)rng_below(rng, 1024) + 0.5) / 1024;
    for (size_t i = 0; i < count && kept < SAMPLE_BLOCKS; i++) {
        if (parts[i].weight < step) {
            ahead -= parts[i].weight;
            if (ahead > 0) continue;
            ahead += step;
            parts[i].weight = step;
        }
        parts[kept++] = parts[i];
    }
    list->n = kept * sizeof *parts;
}

static enum status halve(struct walk *walk, const struct part *part, struct error *err)
{
    struct bytes middle = middle_of(walk->arena, part);
    enum status st = visit(walk, (struct data_range){part->first.key, middle}, true, part->first, part->weight, err);
    if (st != ST_OK) return st;
    return visit(walk, sample_block_range(walk->arena, middle, part->last.key), false, part->last, part->weight, err);
}

static int by_first_key(const void *a, const void *b)
{
    return bytes_compare(((const struct part *)a)->first.key, ((const struct part *)b)->first.key);
}

/* Moves the parts of the next round to `out`, in key order but for random swaps of neighbours. Without those, every
 * other part would be every lower half, or every upper one. */
static void take_largest(struct walk *walk, struct buf *out)
{
    struct part *parts = BUF_ITEMS(walk->parts, struct part);
    size_t count = BUF_COUNT(walk->parts, struct part), left = 0;
    double largest = -INFINITY;
    for (size_t i = 0; i < count; i++) largest = fmax(largest, guess_size(&parts[i]));
    buf_clear(out);
    for (size_t i = 0; i < count; i++) {
        if (guess_size(&parts[i]) > largest - 1) buf_put(out, &parts[i], sizeof *parts);
        else parts[left++] = parts[i];
    }
    walk->parts.n = left * sizeof *parts;
    struct part *taken = BUF_ITEMS(*out, struct part);
    qsort(taken, count - left, sizeof *taken, by_first_key);
    for (size_t i = 1; i < count - left; i += 2) {
        if (rng_chance(walk->rng, 2)) continue;
        struct part swapped = taken[i];
        taken[i] = taken[i - 1];
        taken[i - 1] = swapped;
    }
}

static struct sample finish(struct walk *walk)
{
    struct part *blocks = BUF_ITEMS(walk->blocks, struct part);
    struct sample sample = {0};
    if (walk->blocks.n == 0) return sample;
    qsort(blocks, BUF_COUNT(walk->blocks, struct part), sizeof *blocks, by_first_key);
    for (size_t i = 0; i < BUF_COUNT(walk->blocks, struct part); i++) sample.rows += blocks[i].weight;
    thin_out(&walk->blocks, walk->rng);
    sample.block_count = BUF_COUNT(walk->blocks, struct part);
    sample.blocks = ARENA_ARRAY(walk->arena, struct sample_block, sample.block_count);
    for (size_t i = 0; i < sample.block_count; i++)
        sample.blocks[i] = (struct sample_block){blocks[i].first.key, blocks[i].last.key, blocks[i].weight};
    return sample;
}

enum status sample_range(const struct data_range *spans, size_t span_count, sample_peek_fn *peek, void *ctx,
                         struct rng *rng, struct arena *arena, struct sample *out, struct error *err)
{
    struct walk walk = {peek, ctx, rng, arena};
    struct buf chosen = {0};
    enum status st = ST_OK;
    for (size_t i = 0; i < span_count; i++)
        buf_put(&chosen, &(struct part){{spans[i].lo}, {spans[i].hi}, 1}, sizeof(struct part));
    thin_out(&chosen, rng);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(chosen, struct part); i++) {
        const struct part *span = &BUF_ITEMS(chosen, struct part)[i];
        st = visit(&walk, (struct data_range){span->first.key, span->last.key}, false, (struct end){0}, span->weight,
                   err);
    }
    while (st == ST_OK && walk.parts.n != 0) {
        take_largest(&walk, &chosen);
        thin_out(&chosen, rng);
        for (size_t i = 0; st == ST_OK && i < BUF_COUNT(chosen, struct part); i++)
            st = halve(&walk, &BUF_ITEMS(chosen, struct part)[i], err);
    }
    if (st == ST_OK) *out = finish(&walk);
    buf_deinit(&chosen);
    buf_deinit(&walk.parts);
    buf_deinit(&walk.blocks);
    return st;
}
