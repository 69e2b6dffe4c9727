/* row.c - see row.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   row      key lp | first_ms varint | last_ms - first_ms varint | the figures, or a note's text, lp
 *   key      part u8 | a bit for each number that follows, varint | the same for texts | numbers, varints | texts, lp
 *   figures  for each that is not 0: its index u8 | its value varint */
#include "data/record/row.h"

#include <math.h>
#include <stddef.h>

#include "base/status.h"

#define TIME_MS_MAX (UINT64_C(1) << 44) /* in the year 2527 */
#define FIELD(name) offsetof(struct record_row, name)

/* The places in these lists are stored. */
static const size_t numbers[] = {FIELD(project),  FIELD(node),      FIELD(protocol),   FIELD(database_oid),
                                 FIELD(query_id), FIELD(plan_id),   FIELD(process_id), FIELD(transaction),
                                 FIELD(blocker),  FIELD(partition), FIELD(key_hash)};
static const size_t texts[] = {FIELD(user),   FIELD(database), FIELD(name),  FIELD(code),
                               FIELD(object), FIELD(text),     FIELD(prefix)};

static uint64_t *number_at(struct record_row *row, size_t i) { return (void *)((char *)row + numbers[i]); }
static struct bytes *text_at(struct record_row *row, size_t i) { return (void *)((char *)row + texts[i]); }

void record_row_put_key(const struct record_row *row, struct buf *out)
{
    struct record_row key = *row;
    uint64_t has_numbers = 0, has_texts = 0;
    if (record_is_note(key.part)) key.text = (struct bytes){0};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) has_numbers |= (uint64_t)(*number_at(&key, i) != 0) << i;
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++) has_texts |= (uint64_t)(text_at(&key, i)->n != 0) << i;
    buf_put_u8(out, (uint8_t)key.part);
    buf_put_varint(out, has_numbers);
    buf_put_varint(out, has_texts);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
        if (has_numbers >> i & 1) buf_put_varint(out, *number_at(&key, i));
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        if (has_texts >> i & 1) buf_put_lp(out, *text_at(&key, i));
}

void record_row_put(const struct record_row *row, struct buf *out)
{
    struct buf key = {0};
    ASSERT(row->part < RECORD_PARTS);
    record_row_put_key(row, &key);
    buf_put_lp(out, buf_view(&key));
    buf_put_varint(out, row->first_ms);
    buf_put_varint(out, row->last_ms - MIN(row->first_ms, row->last_ms)); /* the clock may have gone back */
    buf_put_lp(out, record_is_note(row->part) ? row->text : row->figures);
    buf_deinit(&key);
}

static bool get_key(struct reader in, struct record_row *out)
{
    uint8_t part = reader_u8(&in);
    uint64_t has_numbers = reader_varint(&in), has_texts = reader_varint(&in);
    if (part >= RECORD_PARTS || has_numbers >> ARRAY_COUNT(numbers) != 0 || has_texts >> ARRAY_COUNT(texts) != 0)
        return false;
    *out = (struct record_row){.part = (enum record_part)part};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++)
        if (has_numbers >> i & 1) *number_at(out, i) = reader_varint(&in);
    for (size_t i = 0; i < ARRAY_COUNT(texts); i++)
        if (has_texts >> i & 1) *text_at(out, i) = reader_lp(&in);
    return reader_done(&in) && out->protocol < PROTOCOL_COUNT && out->project <= UINT32_MAX;
}

bool record_row_next(struct reader *in, struct record_row *out)
{
    while (reader_left(in) != 0) {
        struct bytes key = reader_lp(in);
        uint64_t first_ms = reader_varint(in), length_ms = reader_varint(in);
        struct bytes body = reader_lp(in);
        if (in->failed || first_ms > TIME_MS_MAX || length_ms > TIME_MS_MAX || !get_key(reader_of(key), out)) continue;
        out->first_ms = first_ms;
        out->last_ms = first_ms + length_ms;
        *(record_is_note(out->part) ? &out->text : &out->figures) = body;
        return true;
    }
    return false;
}

/* ---- figures ---- */

void record_figures_put(const struct record_figures *figures, struct buf *out)
{
    for (size_t i = 0; i < RECORD_FIGURES; i++) {
        if (figures->of[i] == 0) continue;
        buf_put_u8(out, (uint8_t)i);
        buf_put_varint(out, figures->of[i]);
    }
}

void record_figures_add(struct record_figures *sum, struct bytes encoded)
{
    for (struct reader in = reader_of(encoded); reader_left(&in) != 0;) {
        uint8_t i = reader_u8(&in);
        uint64_t value = reader_varint(&in);
        if (i >= RECORD_FIGURES) continue;
        sum->of[i] = i < FIGURE_COUNT ? MAX(sum->of[i], value) : sum->of[i] + MIN(value, UINT64_MAX - sum->of[i]);
    }
}

uint64_t record_figure(const struct record_row *row, enum record_figure figure)
{
    for (struct reader in = reader_of(row->figures); reader_left(&in) != 0;) {
        uint8_t i = reader_u8(&in);
        uint64_t value = reader_varint(&in);
        if (i >= figure) return i == figure ? value : 0;
    }
    return 0;
}

static double bucket_start_ns(int bucket)
{
    return 1000 * (bucket < 4 ? bucket : ldexp(4 + bucket % 4, (bucket >> 2) - 1));
}

double record_quantile_ns(const struct record_figures *figures, double share)
{
    double calls = (double)figures->of[FIGURE_COUNT], rank = ceil(share * calls);
    double longest_ns = (double)figures->of[FIGURE_MAX_NS];
    if (rank >= calls) return longest_ns;
    for (int bucket = 0; bucket < RUN_TIME_BUCKETS; bucket++) {
        double count = (double)figures->of[FIGURE_BUCKETS + bucket], from_ns = bucket_start_ns(bucket);
        if (count != 0 && rank <= count)
            return fmin(from_ns + (bucket_start_ns(bucket + 1) - from_ns) * (rank - 0.5) / count, longest_ns);
        rank -= count;
    }
    return longest_ns;
}
