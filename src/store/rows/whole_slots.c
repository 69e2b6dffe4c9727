/* whole_slots.c - see whole_slots.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/rows/whole_slots.h"

#include "base/status.h"

enum { MISSES_NEEDED = 32, FAILURES_MAX = 8 };

static bool is_hashed_head(struct bytes key)
{
    return key.n > SLOT_PREFIX_BYTES && key.p[SLOT_PREFIX_BYTES] == HEAD_SPACE && slot_of_row(key) < HASHED_SLOTS;
}

static size_t place_of(struct bytes key) { return get_be32(key.p) % WHOLE_TABLES_MAX; }
static uint64_t bit_of(unsigned slot) { return UINT64_C(1) << slot % 64; }

bool whole_slots_cover(const struct whole_slots *w, struct bytes key)
{
    if (!is_hashed_head(key)) return false;
    const struct whole_table *t = &w->tables[place_of(key)];
    return t->table == get_be32(key.p) && (t->bits[slot_of_row(key) / 64] & bit_of(slot_of_row(key))) != 0;
}

struct whole_table *whole_slots_note_absent(struct whole_slots *w, struct bytes key)
{
    if (!is_hashed_head(key)) return NULL;
    struct whole_table *t = &w->tables[place_of(key)];
    if (t->table == get_be32(key.p)) return ++t->misses >= MISSES_NEEDED << t->failures ? t : NULL;
    if (t->misses != 0) t->misses--;
    else *t = (struct whole_table){get_be32(key.p), .misses = 1};
    return NULL;
}

void whole_slots_forget_row(struct whole_slots *w, struct bytes key)
{
    if (whole_slots_cover(w, key)) w->tables[place_of(key)].bits[slot_of_row(key) / 64] &= ~bit_of(slot_of_row(key));
}

/* The table and the slot of a bound as one number. A shorter bound comes before all keys that begin with it. */
static uint64_t position_of(struct bytes bound)
{
    uint8_t padded[8] = {0};
    if (bound.n != 0) memcpy(padded + 2, bound.p, MIN(bound.n, (size_t)SLOT_PREFIX_BYTES));
    return get_be64(padded);
}

/* Deleting the elements or the history of one slot leaves its heads alone. */
void whole_slots_forget(struct whole_slots *w, struct bytes lo, struct bytes hi)
{
    uint64_t first = position_of(lo) + (lo.n > SLOT_PREFIX_BYTES && lo.p[SLOT_PREFIX_BYTES] > HEAD_SPACE);
    uint64_t end = hi.n == 0 ? UINT64_MAX : position_of(hi) + (hi.n > SLOT_PREFIX_BYTES);
    for (struct whole_table *t = w->tables; t < w->tables + WHOLE_TABLES_MAX; t++) {
        uint64_t base = (uint64_t)t->table << 16;
        for (uint64_t at = MAX(first, base); at < MIN(end, base + HASHED_SLOTS); at++)
            t->bits[(at - base) / 64] &= ~bit_of((unsigned)(at - base));
    }
}

unsigned whole_table_next_gap(const struct whole_table *t, unsigned slot)
{
    while (slot < HASHED_SLOTS && (t->bits[slot / 64] & bit_of(slot)) != 0) slot++;
    return slot;
}

void whole_table_add(struct whole_table *t, unsigned first, unsigned end)
{
    ASSERT(end <= HASHED_SLOTS);
    for (unsigned slot = first; slot < end; slot++) t->bits[slot / 64] |= bit_of(slot);
}

void whole_table_end_survey(struct whole_table *t, unsigned next_slot, bool has_paid)
{
    t->next_slot = (uint16_t)(next_slot % HASHED_SLOTS);
    t->misses = 0;
    t->failures = has_paid ? 0 : (uint8_t)MIN(t->failures + 1, FAILURES_MAX);
}
