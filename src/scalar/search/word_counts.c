/* word_counts.c - see word_counts.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/search/word_counts.h"

#include "scalar/search/lexemes.h"

enum { SLOT_BYTES = 32, WORK_PER_LEXEME = 100 };

void word_counts_init(struct word_counts *counts, struct sql_context *context, struct arena *arena,
                      struct bytes weights)
{
    *counts = (struct word_counts){arena};
    context->hooks->random(context, &counts->by_word.seed, sizeof counts->by_word.seed);
    for (size_t i = 0; i < weights.n; i++)
        if (weight_of_letter(weights.p[i]) >= 0) counts->weights |= 1u << weight_of_letter(weights.p[i]);
}

void word_counts_deinit(struct word_counts *counts) { bytes_map_deinit(&counts->by_word); }

static int64_t entries_of(struct lexeme lexeme, unsigned weights)
{
    const struct query wanted = {.weights = weights};
    int64_t count = lexeme.position_count == 0 && weights == 0;
    for (size_t i = 0; i < lexeme.position_count; i++) count += weight_is_wanted(&wanted, lexeme_position(lexeme, i));
    return count;
}

bool word_counts_add(struct sql_context *context, struct word_counts *counts, struct value vector)
{
    for (size_t i = 0; i < tsvector_count(vector); i++) {
        struct lexeme lexeme = tsvector_at(vector, i);
        int64_t entries = entries_of(lexeme, counts->weights);
        if (!sql_work(context, WORK_PER_LEXEME + lexeme.position_count)) return false;
        if (entries == 0) continue;
        struct word_count *count = bytes_map_get(&counts->by_word, lexeme.text);
        if (count == NULL) {
            count = ARENA_NEW(counts->arena, struct word_count);
            count->word = value_view(value_copy(counts->arena, value_bytes(lexeme.text)));
            count->next = counts->first;
            counts->first = count;
            bytes_map_add(&counts->by_word, count->word, count);
        }
        count->documents++;
        count->entries += entries;
        if (count->entries > INT32_MAX) return sql_fail(context->error, "22003", "integer out of range");
    }
    return arena_check(counts->arena, counts->by_word.capacity * SLOT_BYTES, context->error);
}
