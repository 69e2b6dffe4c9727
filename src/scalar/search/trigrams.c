/* trigrams.c - how alike two texts are, by the trigrams that they share.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/search/trigrams.h"

#include <stdlib.h>
#include <zlib.h>

#include "base/status.h"
#include "scalar/func/text/collator.h"

enum { TRIGRAM_BITS = 0xffffff, STARTS_WORD = 1 << 24, ENDS_WORD = 1 << 25 };

/* The hash is PostgreSQL's, whose collisions count as shared trigrams: CRC-32's table, but shifted the other way. */
static uint32_t trigram_of(const uint32_t characters[3])
{
    if ((characters[0] | characters[1] | characters[2]) < 0x80)
        return characters[0] << 16 | characters[1] << 8 | characters[2];
    const z_crc_t *table = get_crc_table();
    uint32_t crc = UINT32_MAX;
    for (size_t i = 0; i < 3; i++)
        for (uint32_t bytes = characters[i]; bytes != 0; bytes >>= 8)
            crc = table[(crc >> 24 ^ bytes) & 0xff] ^ crc << 8;
    return __builtin_bswap32(~crc) >> 8;
}

/* The last characters, each as its bytes from the lowest up. 0 is one that a wildcard hides. */
struct window {
    uint32_t characters[3];
    struct trigrams *out;
};

static void shift_in(struct window *window, uint32_t character, uint32_t flags)
{
    uint32_t *last = window->characters;
    last[0] = last[1];
    last[1] = last[2];
    last[2] = character;
    if (last[0] != 0 && last[1] != 0) window->out->items[window->out->count++] = trigram_of(last) | flags;
}

/* In the order of the text, with STARTS_WORD and ENDS_WORD. */
static bool trigram_list(struct sql_context *context, struct bytes text, bool is_pattern, struct trigrams *out)
{
    text = text_lower(context->arena, text);
    if (!value_check_size(context, (text.n + 1) * sizeof *out->items)) return false;
    *out = (struct trigrams){arena_alloc(context->arena, (text.n + 1) * sizeof *out->items)};
    struct window window = {{' ', ' ', ' '}, out};
    bool in_word = false;
    for (size_t at = 0; at < text.n; at += utf8_width(text.p[at])) {
        bool wildcard = is_pattern && (text.p[at] == '%' || text.p[at] == '_');
        at += is_pattern && text.p[at] == '\\' && at + 1 < text.n;
        if (ascii_is_digit(text.p[at]) || unicode_is_letter(utf8_decode(text.p + at))) {
            uint32_t character = 0;
            memcpy(&character, text.p + at, utf8_width(text.p[at]));
            shift_in(&window, character, in_word ? 0 : STARTS_WORD);
            in_word = true;
            continue;
        }
        if (in_word && !wildcard) shift_in(&window, ' ', ENDS_WORD);
        window.characters[1] = window.characters[2] = wildcard ? 0 : ' ';
        in_word = false;
    }
    if (in_word) shift_in(&window, ' ', ENDS_WORD);
    return sql_work(context, 100 * text.n);
}

static int by_number(const void *left, const void *right)
{
    uint32_t a = *(const uint32_t *)left, b = *(const uint32_t *)right;
    return (a > b) - (a < b);
}

static struct trigrams distinct(struct arena *arena, struct trigrams list)
{
    struct trigrams set = {arena_alloc(arena, list.count * sizeof *list.items)};
    for (size_t i = 0; i < list.count; i++) set.items[i] = list.items[i] & TRIGRAM_BITS;
    qsort(set.items, list.count, sizeof *set.items, by_number);
    for (size_t i = 0; i < list.count; i++)
        if (set.count == 0 || set.items[i] != set.items[set.count - 1]) set.items[set.count++] = set.items[i];
    return set;
}

bool trigram_set(struct sql_context *context, struct bytes text, bool is_pattern, struct trigrams *out)
{
    if (!trigram_list(context, text, is_pattern, out)) return false;
    *out = distinct(context->arena, *out);
    return true;
}

static const uint32_t *find(struct trigrams set, uint32_t trigram)
{
    trigram &= TRIGRAM_BITS;
    return bsearch(&trigram, set.items, set.count, sizeof trigram, by_number);
}

/* A stretch of the text's trigrams. */
struct extent {
    size_t first, distinct, shared;
};

static float share_of(struct extent extent, struct trigrams wanted)
{
    return (float)extent.shared / (float)(wanted.count + extent.distinct - extent.shared);
}

/* Moves the end through the text. At each end that may be one, the start moves right to where the share is highest. */
static bool best_extent(struct sql_context *context, struct trigrams wanted, struct trigrams list, bool whole_words,
                        float *out)
{
    struct trigrams set = distinct(context->arena, list);
    size_t *latest = ARENA_ARRAY(context->arena, size_t, set.count); /* where each last occurred, from 1 */
    struct seen {
        size_t *latest;
        bool shared;
    } *seen = ARENA_ARRAY(context->arena, struct seen, list.count);
    struct extent extent = {0};
    for (size_t end = 0; end < list.count; end++) {
        seen[end] = (struct seen){&latest[find(set, list.items[end]) - set.items],
                                  find(wanted, list.items[end]) != NULL};
        if (!whole_words && extent.distinct == 0 && !seen[end].shared) {
            extent.first = end + 1;
            continue;
        }
        extent.distinct += *seen[end].latest <= extent.first;
        extent.shared += *seen[end].latest <= extent.first && seen[end].shared;
        *seen[end].latest = end + 1;
        if (whole_words ? (list.items[end] & ENDS_WORD) == 0 : !seen[end].shared) continue;
        if (!sql_work(context, 8 * (end - extent.first))) return false;
        for (struct extent trial = extent; trial.first <= end; trial.first++) {
            if ((!whole_words || (list.items[trial.first] & STARTS_WORD) != 0) &&
                share_of(trial, wanted) > share_of(extent, wanted))
                extent = trial;
            bool is_only = *seen[trial.first].latest == trial.first + 1;
            trial.distinct -= is_only;
            trial.shared -= is_only && seen[trial.first].shared;
        }
        if (share_of(extent, wanted) > *out) *out = share_of(extent, wanted);
    }
    return true;
}

bool trigram_similarity(struct sql_context *context, int variant, const struct value *args, float *out)
{
    bool swapped = (variant & TRIGRAM_SWAPPED) != 0;
    enum trigram_measure measure = variant & TRIGRAM_MEASURE_BITS;
    struct trigrams wanted, other;
    *out = 0;
    if (!trigram_set(context, value_view(args[swapped]), false, &wanted) ||
        !trigram_list(context, value_view(args[!swapped]), false, &other))
        return false;
    if (wanted.count == 0 || other.count == 0) return true;
    if (measure != MEASURE_WHOLE) return best_extent(context, wanted, other, measure == MEASURE_STRICT_WORD, out);
    other = distinct(context->arena, other);
    struct extent all = {.distinct = other.count};
    for (size_t i = 0; i < other.count; i++) all.shared += find(wanted, other.items[i]) != NULL;
    *out = share_of(all, wanted);
    return true;
}

bool trigram_measure(struct call *call, const struct value *args, struct value *out)
{
    float similarity;
    return trigram_similarity(call->context, call->function->variant, args, &similarity) &&
           give(out, value_float((call->function->variant & TRIGRAM_DISTANCE) != 0 ? 1 - similarity : similarity));
}

/* PostgreSQL sorts them as signed bytes. */
bool trigram_show(struct call *call, const struct value *args, struct value *out)
{
    enum { SIGNS = 0x808080 };
    struct arena *arena = call->context->arena;
    struct trigrams set;
    if (!trigram_set(call->context, value_view(args[0]), false, &set)) return false;
    for (size_t i = 0; i < set.count; i++) set.items[i] ^= SIGNS;
    set = distinct(arena, set);
    struct value *texts = ARENA_ARRAY(arena, struct value, set.count);
    for (size_t i = 0; i < set.count; i++) {
        uint32_t trigram = set.items[i] ^ SIGNS;
        uint8_t bytes[] = {(uint8_t)(trigram >> 16), (uint8_t)(trigram >> 8), (uint8_t)trigram};
        bool plain = true;
        for (size_t k = 0; k < 3; k++)
            plain &= bytes[k] == ' ' || ascii_is_digit(bytes[k]) || ascii_is_letter(bytes[k]);
        texts[i] = plain ? value_copy(arena, value_bytes(bytes_of(bytes, 3)))
                         : value_string(arena_printf(arena, "0x%06x", trigram));
    }
    return array_make(call->context, TYPE_TEXT, texts, set.count, out);
}

const char *trigram_threshold_name(int variant)
{
    static const char *const names[] = {"pg_trgm.similarity_threshold", "pg_trgm.word_similarity_threshold",
                                        "pg_trgm.strict_word_similarity_threshold"};
    return names[variant & TRIGRAM_MEASURE_BITS];
}
