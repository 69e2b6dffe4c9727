/* term_counts.c - see term_counts.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * | size     | the counts                                                                         |
 * | varint   | the part of the values, in millionths, that a term has which is not listed         |
 * | the rest | for each common term, its short form (lp) and its part in millionths (varint)      |
 *
 * A short form is the term itself, or the start of a long one followed by its hash. */
#include "scalar/search/term_counts.h"

#include <math.h>
#include <stdlib.h>

#include "base/buf_array.h"
#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/status.h"
#include "scalar/value/distribution.h"

enum {
    SHORT_BYTES_MAX = 20,
    KEPT_BYTES = SHORT_BYTES_MAX - sizeof(uint64_t), /* of a longer term */
    LISTED_MAX = 128,
    LISTED_BLOCKS_MIN = 3, /* a term that was seen in fewer may only have been lucky */
    KNOWN_MAX = 8192,      /* beyond so many terms, the rarer half is forgotten */
    COUNTED_BYTES_MAX = 16 << 10,
    ESTIMATED_NODES_MAX = 1000,
};
#define MILLION           1e6
#define UNLISTED_PART_MAX 0.005
#define TERMS_OF_A_PREFIX 10 /* that are not listed */

struct short_term {
    uint8_t bytes[SHORT_BYTES_MAX], size;
};

struct counted_term {
    struct short_term term;
    uint32_t last_value; /* in which it was seen, as the counter numbers them from 1 */
    uint32_t in_block;   /* values of the current block */
    uint32_t blocks, sightings;
    double rows; /* that the earlier blocks stand for */
};

struct term_counter {
    uint32_t type;
    struct buf terms;     /* struct counted_term */
    struct map positions; /* by the hash of a term, its position plus one */
    uint32_t values;
    size_t block_values, block_counted, block_terms;
    double rows;
    bool is_sample; /* some values were not counted */
};

static struct short_term short_form(struct bytes term)
{
    struct short_term form = {.size = (uint8_t)MIN(term.n, (size_t)SHORT_BYTES_MAX)};
    if (form.size != 0) memcpy(form.bytes, term.p, form.size);
    if (term.n > SHORT_BYTES_MAX) put_be64(form.bytes + KEPT_BYTES, hash64(term, 0));
    return form;
}

static struct bytes view_of(const struct short_term *form) { return bytes_of(form->bytes, form->size); }

enum term_kind counted_term_kind(uint32_t type)
{
    enum term_kind kind = term_kind_of(type, NULL);
    return kind == TERMS_ARRAY || kind == TERMS_JSONB || kind == TERMS_HSTORE || kind == TERMS_LEXEMES ? kind
                                                                                                       : TERMS_NONE;
}

/* ---- counting ---- */

struct term_counter *term_counter_new(uint32_t type)
{
    if (counted_term_kind(type) == TERMS_NONE) return NULL;
    return mem_copy(&(struct term_counter){type}, sizeof(struct term_counter));
}

void term_counter_free(struct term_counter *counter)
{
    if (counter == NULL) return;
    buf_deinit(&counter->terms);
    map_deinit(&counter->positions);
    mem_free(counter);
}

static int most_seen_first(const void *left, const void *right)
{
    const struct counted_term *a = left, *b = right;
    if (a->sightings != b->sightings) return a->sightings > b->sightings ? -1 : 1;
    return a->last_value != b->last_value ? (a->last_value > b->last_value ? -1 : 1)
                                          : bytes_compare(view_of(&a->term), view_of(&b->term));
}

static void forget_rare_terms(struct term_counter *counter)
{
    struct counted_term *terms = BUF_ITEMS(counter->terms, struct counted_term);
    qsort(terms, KNOWN_MAX, sizeof *terms, most_seen_first);
    counter->terms.n = KNOWN_MAX / 2 * sizeof *terms;
    map_deinit(&counter->positions);
    counter->positions = (struct map){0};
    for (uintptr_t i = 0; i < KNOWN_MAX / 2; i++)
        map_set(&counter->positions, hash64(view_of(&terms[i].term), 0), (void *)(i + 1));
}

static void count_term(struct term_counter *counter, struct bytes term)
{
    struct short_term form = short_form(term);
    uint64_t hash = hash64(view_of(&form), 0);
    uintptr_t position = (uintptr_t)map_get(&counter->positions, hash);
    if (position == 0) {
        if (BUF_COUNT(counter->terms, struct counted_term) == KNOWN_MAX) forget_rare_terms(counter);
        buf_put(&counter->terms, &(struct counted_term){form}, sizeof(struct counted_term));
        position = BUF_COUNT(counter->terms, struct counted_term);
        map_set(&counter->positions, hash, (void *)position);
    }
    struct counted_term *counted = &BUF_ITEMS(counter->terms, struct counted_term)[position - 1];
    if (counted->last_value == counter->values) return;
    counted->last_value = counter->values;
    counted->in_block++;
    counted->sightings++;
}

void term_counter_add(struct term_counter *counter, struct value value, size_t terms_max, struct arena *scratch)
{
    struct sql_error ignored;
    struct sql_context context = {scratch, &ignored};
    struct term_list terms;
    counter->block_values++;
    if (counter->block_terms > terms_max || value.n > COUNTED_BYTES_MAX ||
        !terms_of_value(&context, counted_term_kind(counter->type), counter->type, value, &terms))
        return;
    counter->values++;
    counter->block_counted++;
    counter->block_terms += terms.count;
    for (size_t i = 0; i < terms.count; i++) count_term(counter, terms.items[i]);
}

void term_counter_end_block(struct term_counter *counter, double rows)
{
    struct counted_term *terms = BUF_ITEMS(counter->terms, struct counted_term);
    double weight = rows * (double)counter->block_values / fmax((double)counter->block_counted, 1);
    for (size_t i = 0; i < BUF_COUNT(counter->terms, struct counted_term); i++) {
        terms[i].rows += weight * terms[i].in_block;
        terms[i].blocks += terms[i].in_block != 0;
        terms[i].in_block = 0;
    }
    counter->rows += weight * (double)counter->block_counted;
    counter->is_sample |= weight > 1.001;
    counter->block_values = counter->block_counted = counter->block_terms = 0;
}

static int most_rows_first(const void *left, const void *right)
{
    const struct counted_term *a = left, *b = right;
    return a->rows != b->rows ? (a->rows > b->rows ? -1 : 1) : bytes_compare(view_of(&a->term), view_of(&b->term));
}

static uint64_t millionths(double part) { return (uint64_t)round(fmin(part, 1) * MILLION); }

void term_counter_summarise(struct term_counter *counter, struct buf *out_summary)
{
    struct counted_term *terms = BUF_ITEMS(counter->terms, struct counted_term);
    size_t count = BUF_COUNT(counter->terms, struct counted_term), listed = 0;
    if (count == 0 || counter->rows <= 0) return;
    qsort(terms, count, sizeof *terms, most_rows_first);
    struct buf list = {0}, counts = {0};
    double other_rows = 0;
    for (size_t i = 0; i < count; i++) {
        /* One block may have all the values of a small table, of which the first stand for the rest. */
        bool is_lucky = counter->is_sample && terms[i].blocks < LISTED_BLOCKS_MIN && terms[i].rows < counter->rows / 20;
        if (listed == LISTED_MAX || terms[i].sightings < 2 || is_lucky) {
            other_rows += terms[i].rows;
            continue;
        }
        listed++;
        buf_put_lp(&list, view_of(&terms[i].term));
        buf_put_varint(&list, millionths(terms[i].rows / counter->rows));
    }
    double other_part = other_rows / counter->rows / fmax((double)(count - listed), 1);
    buf_put_varint(&counts, millionths(listed == LISTED_MAX ? other_part : fmin(other_part, UNLISTED_PART_MAX)));
    buf_put_bytes(&counts, buf_view(&list));
    distribution_put_terms(buf_view(&counts), out_summary);
    buf_deinit(&list);
    buf_deinit(&counts);
}

/* ---- estimating ---- */

struct estimation {
    struct bytes listed;
    double unlisted;
    size_t nodes;
    bool is_combined, failed;
};

static double read_part(struct reader *in) { return fmin((double)reader_varint(in) / MILLION, 1); }

static double part_of_term(struct estimation *e, const struct term_search *search)
{
    struct short_term form = short_form(search->term);
    bool is_prefix = search->kind == SEARCH_PREFIX;
    struct bytes start = bytes_of(search->term.p, MIN(search->term.n, (size_t)KEPT_BYTES));
    double without = 1 - fmin(TERMS_OF_A_PREFIX * e->unlisted, 1);
    struct reader in = reader_of(e->listed);
    e->is_combined |= is_prefix;
    while (reader_left(&in) != 0 && !in.failed) {
        struct bytes term = reader_lp(&in);
        double part = read_part(&in);
        if (!is_prefix && bytes_equal(term, view_of(&form))) return part;
        if (is_prefix && term.n >= start.n && bytes_equal(bytes_of(term.p, start.n), start)) without *= 1 - part;
    }
    e->failed |= in.failed;
    return is_prefix ? 1 - without : e->unlisted;
}

/* A search that needs some of its children counts as needing one. */
static double part_found(struct estimation *e, const struct term_search *search)
{
    e->failed |= ++e->nodes > ESTIMATED_NODES_MAX;
    if (e->failed) return 0;
    if (search->kind != SEARCH_SOME) return part_of_term(e, search);
    if (search->needed > search->count) return 0;
    double all = 1, none = 1;
    size_t selective = 0;
    for (size_t i = 0; i < search->count; i++) {
        double part = part_found(e, search->children[i]);
        all *= part;
        none *= 1 - part;
        selective += part < 0.99;
    }
    e->is_combined |= search->needed > 1 && selective > 1;
    return search->needed == search->count ? all : 1 - none;
}

struct term_estimate term_counts_estimate(struct bytes summary, const struct term_search *search)
{
    struct reader in = reader_of(distribution_terms(summary));
    struct estimation e = {.unlisted = read_part(&in)};
    e.failed = in.failed;
    e.listed = reader_bytes(&in, reader_left(&in));
    double part = search != NULL ? part_found(&e, search) : 1;
    return (struct term_estimate){e.failed ? -1 : part, e.is_combined || search == NULL};
}
