/* distribution.c - most common values and histograms.
 * SPDX-License-Identifier: Apache-2.0
 *
 * | size    | a summary                                                                                |
 * | 1 + lp  | perhaps, from cluster version 7: WITH_TERMS, and the counts of terms                     |
 * | 1       | the values' enum representation                                                          |
 * | 1       | the number of common values; for each, its hash (8) and its part in millionths (varint)  |
 * | the rest | the bounds of the histogram, rising: the start of each one's key encoding, lp           |
 *
 * Between two neighbouring bounds lies an equal part of all values, the common ones included. */
#include "scalar/value/distribution.h"

#include <math.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/status.h"
#include "scalar/value/key_start.h"

enum { COMMON_MAX = DISTRIBUTION_COMMON_MAX, BUCKETS = DISTRIBUTION_BOUNDS_MAX - 1, COMMON_BLOCKS_MIN = 3 };
enum { WITH_TERMS = 0xff }; /* no representation has this number */
#define MILLION 1e6

struct sampled_value sampled_value_of(uint32_t type, struct value value, float rows, uint16_t block)
{
    struct sampled_value sampled = {value_hash(type, value, 0), rows, block};
    struct buf key = {0};
    if (type_representation(type) == REPR_BYTES) value.n = MIN(value.n, DISTRIBUTION_KEY_BYTES);
    value_encode_key(type, value, 0, &key);
    sampled.key_bytes = (uint8_t)MIN(key.n, DISTRIBUTION_KEY_BYTES);
    memcpy(sampled.key, key.p, sampled.key_bytes);
    buf_deinit(&key);
    return sampled;
}

static struct bytes key_of(const struct sampled_value *value) { return bytes_of(value->key, value->key_bytes); }

/* ---- building ---- */

static int by_value_and_block(const void *left, const void *right)
{
    const struct sampled_value *a = left, *b = right;
    int order = bytes_compare(key_of(a), key_of(b));
    if (order != 0) return order;
    return a->hash != b->hash ? (a->hash < b->hash ? -1 : 1) : a->block - b->block;
}

/* One of the different values of the sample. */
struct group {
    uint64_t hash;
    double rows;
    size_t blocks; /* in which it was seen */
};

static int most_rows_first(const void *left, const void *right)
{
    const struct group *a = left, *b = right;
    return a->rows != b->rows ? (a->rows > b->rows ? -1 : 1) : (a->hash > b->hash) - (a->hash < b->hash);
}

/* How many runs of equal neighbours the table has. It has no more different values than that. */
static double estimate_runs(const struct sampled_value *values, size_t count, double rows)
{
    double pairs = 0, changes = 0, blocks = 1;
    for (size_t i = 1; i < count; i++) {
        bool neighbours = values[i].block == values[i - 1].block;
        blocks += !neighbours;
        pairs += neighbours;
        changes += neighbours && values[i].hash != values[i - 1].hash;
    }
    if (pairs == 0) return rows;
    /* Without a change, there are between one run for each block and one for each `pairs` rows. */
    return changes != 0 ? rows * changes / pairs : sqrt(blocks * rows / pairs);
}

/* Haas and Stokes's estimator, as in PostgreSQL, with a value's rows in one block counting as one sighting. */
static double estimate_distinct(const struct group *groups, size_t count, double sampled_fraction)
{
    double sightings = 0, seen_once = 0;
    for (size_t i = 0; i < count; i++) {
        sightings += (double)groups[i].blocks;
        seen_once += groups[i].blocks == 1;
    }
    return (double)count / (1 - (1 - sampled_fraction) * seen_once / sightings);
}

/* A value is listed if it stands out from the rest, or if the list can hold all. One that was seen in few blocks may only
 * have been lucky. */
static void put_common_values(struct group *groups, size_t count, double rows, double distinct, bool complete,
                              struct buf *out)
{
    size_t count_at = out->n;
    buf_put_u8(out, 0);
    qsort(groups, count, sizeof *groups, most_rows_first);
    double rest = rows;
    for (size_t i = 0; i < count && out->p[count_at] < COMMON_MAX; i++) {
        bool stands_out = groups[i].rows > 1.5 * rest / fmax(distinct - out->p[count_at], 1);
        if (!complete && groups[i].blocks < COMMON_BLOCKS_MIN) continue;
        if (!stands_out && distinct > COMMON_MAX) break;
        buf_put_u64(out, groups[i].hash);
        buf_put_varint(out, (uint64_t)round(groups[i].rows / rows * MILLION));
        out->p[count_at]++;
        rest -= groups[i].rows;
    }
}

static void put_histogram(const struct sampled_value *sorted, size_t count, double rows, struct buf *out)
{
    double through = sorted[0].rows;
    for (size_t bound = 0, i = 0; bound <= BUCKETS; bound++) {
        while (i + 1 < count && (bound == BUCKETS || through < rows * (double)bound / BUCKETS))
            through += sorted[++i].rows;
        buf_put_lp(out, key_of(&sorted[i]));
    }
}

double distribution_build(uint32_t type, struct sampled_value *values, size_t count, struct buf *out)
{
    if (count == 0) return 0;
    double rows = 0;
    for (size_t i = 0; i < count; i++) rows += values[i].rows;
    double runs = estimate_runs(values, count, rows), sampled_fraction = fmin((double)count / rows, 1);
    qsort(values, count, sizeof *values, by_value_and_block);
    struct group *groups = mem_zalloc(count * sizeof *groups);
    size_t group_count = 0;
    for (size_t i = 0; i < count; i++) {
        bool begins = i == 0 || values[i].hash != values[i - 1].hash;
        struct group *group = &groups[begins ? group_count++ : group_count - 1];
        group->hash = values[i].hash;
        group->rows += values[i].rows;
        group->blocks += begins || values[i].block != values[i - 1].block;
    }
    double distinct = fmax((double)group_count, fmin(runs, estimate_distinct(groups, group_count, sampled_fraction)));
    buf_put_u8(out, (uint8_t)type_representation(type));
    put_common_values(groups, group_count, rows, distinct, sampled_fraction > 0.999, out);
    put_histogram(values, count, rows, out);
    mem_free(groups);
    return distinct;
}

/* ---- terms ---- */

void distribution_put_terms(struct bytes counts, struct buf *out)
{
    buf_put_u8(out, WITH_TERMS);
    buf_put_lp(out, counts);
}

static struct bytes read_terms(struct reader *in)
{
    struct reader ahead = *in;
    if (reader_u8(&ahead) != WITH_TERMS) return (struct bytes){0};
    struct bytes counts = reader_lp(&ahead);
    *in = ahead;
    return !in->failed ? counts : (struct bytes){0};
}

struct bytes distribution_terms(struct bytes summary)
{
    struct reader in = reader_of(summary);
    return read_terms(&in);
}

struct bytes distribution_only_terms(struct bytes summary)
{
    struct reader in = reader_of(summary);
    return read_terms(&in).n != 0 ? bytes_of(summary.p, summary.n - reader_left(&in)) : (struct bytes){0};
}

/* ---- estimating ---- */

struct common_values {
    size_t count;
    double total, least, greatest;
    double wanted; /* the part of the value that was asked for; -1 if it is not among them */
};

/* Leaves the reader at the histogram. */
static bool read_common_values(struct reader *in, uint32_t type, uint64_t wanted_hash, struct common_values *out)
{
    read_terms(in);
    if (reader_u8(in) != type_representation(type)) return false;
    *out = (struct common_values){.count = reader_u8(in), .least = 1, .wanted = -1};
    for (size_t i = 0; i < out->count; i++) {
        uint64_t hash = reader_u64(in);
        double part = fmin((double)reader_varint(in) / MILLION, 1);
        out->total += part;
        out->least = fmin(out->least, part);
        out->greatest = fmax(out->greatest, part);
        if (hash == wanted_hash) out->wanted = part;
    }
    return !in->failed;
}

double distribution_equal(struct bytes summary, double distinct, uint32_t type, struct value value)
{
    struct reader in = reader_of(summary);
    struct common_values common;
    if (!read_common_values(&in, type, value_hash(type, value, 0), &common)) return -1;
    if (common.wanted >= 0) return common.wanted;
    return fmax(1 - common.total, 0) / fmax(distinct - (double)common.count, 1);
}

bool distribution_extremes(struct bytes summary, double distinct, uint32_t type, double *out_least,
                           double *out_greatest)
{
    struct reader in = reader_of(summary);
    struct common_values common;
    if (!read_common_values(&in, type, 0, &common) || common.count == 0) return false;
    double others = distinct - (double)common.count;
    /* If the sample has only common values, the table may still have rare ones. */
    *out_least = fmin(common.least, others >= 1 ? fmax(1 - common.total, 0) / others : common.count == 1 ? 0 : 1);
    *out_greatest = common.greatest;
    return true;
}

/* A number that rises with the key, for keys that agree in their first `common` bytes. */
static double position_of(uint32_t type, struct bytes key, size_t common)
{
    struct reader in = reader_of(key);
    struct value integer;
    if (type_representation(type) == REPR_INTEGER && value_decode_key(NULL, type, 0, &in, &integer))
        return (double)integer.i; /* their encodings differ in length */
    double position = 0;
    for (size_t i = common; i < common + 6; i++) position = position * 256 + (i < key.n ? key.p[i] : 0);
    return position;
}

static double part_of_bucket(uint32_t type, struct bytes low, struct bytes key, struct bytes high)
{
    size_t common = 0;
    while (common < low.n && common < high.n && low.p[common] == high.p[common]) common++;
    double from = position_of(type, low, common), width = position_of(type, high, common) - from;
    return width > 0 ? fmin(fmax((position_of(type, key, common) - from) / width, 0), 1) : 0.5;
}

double distribution_below(struct bytes summary, uint32_t type, struct value value, bool or_equal)
{
    struct reader in = reader_of(summary);
    struct common_values common;
    if (!read_common_values(&in, type, 0, &common)) return -1;
    struct sampled_value wanted = sampled_value_of(type, value, 0, 0);
    struct bytes key = key_of(&wanted), low = {0}, high = {0};
    size_t bounds = 0, below = 0;
    for (; reader_left(&in) > 0; bounds++) {
        struct bytes bound = reader_lp(&in);
        if (below != bounds) continue;
        if (bytes_compare(bound, key) < (or_equal ? 1 : 0)) {
            low = bound;
            below++;
        } else {
            high = bound;
        }
    }
    if (in.failed || bounds < 2) return -1;
    if (below == 0 || below == bounds) return below != 0;
    return ((double)below - 1 + part_of_bucket(type, low, key, high)) / (double)(bounds - 1);
}

/* ---- showing ---- */

void distribution_show(struct sql_context *context, struct bytes summary, uint32_t type, double rows,
                       struct shown_distribution *out)
{
    struct reader in = reader_of(summary), common = in;
    struct common_values all;
    struct bytes last = {};
    out->bound_count = out->common_count = 0;
    if (!read_common_values(&in, type, 0, &all)) return;
    while (reader_left(&in) != 0 && out->bound_count < DISTRIBUTION_BOUNDS_MAX) {
        struct bytes key = reader_lp(&in);
        if (in.failed || bytes_equal(key, last)) continue;
        last = key;
        out->bound_count += value_of_key_start(context, type, key, &out->bounds[out->bound_count]);
    }
    read_terms(&common);
    reader_bytes(&common, 2);
    for (size_t i = 0; i < MIN(all.count, (size_t)COMMON_MAX); i++) {
        uint64_t hash = reader_u64(&common);
        double fraction = fmin((double)reader_varint(&common) / MILLION, 1);
        size_t at = 0;
        while (at < out->bound_count && value_hash(type, out->bounds[at], 0) != hash) at++;
        /* As in PostgreSQL, a value is not common just because the table is small enough to list all. */
        if (at == out->bound_count || fraction * rows < 1.5) continue;
        out->fractions[out->common_count] = fraction;
        out->common[out->common_count++] = out->bounds[at];
        memmove(out->bounds + at, out->bounds + at + 1, (--out->bound_count - at) * sizeof *out->bounds);
    }
    if (out->bound_count < 2) out->bound_count = 0;
}
