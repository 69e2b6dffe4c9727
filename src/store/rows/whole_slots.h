/* whole_slots.h - knows the slots of hashed tables whose heads are all in the row cache. Only the row cache uses it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a hashed table spreads its keys over all slots, so it has no tails (tails.h). In a *whole* slot, a head that the
 *            row cache's table lacks does not exist. So a new key, or a read of a missing one, costs no read of the engine.
 * Contract:  as that of tails.h. Giving up a slot is always right.
 * Bound:     WHOLE_TABLES_MAX tables, and no allocation. All zero is empty.
 * Threading: one thread. */
#ifndef CAIRN_STORE_ROWS_WHOLE_SLOTS_H
#define CAIRN_STORE_ROWS_WHOLE_SLOTS_H

#include "base/bytes.h"

/* See table/place.h. */
enum { HASHED_SLOTS = 16384, HEAD_SPACE = 1, SLOT_PREFIX_BYTES = 6 };
enum { WHOLE_TABLES_MAX = 16 };

struct whole_table {
    uint32_t table;
    uint16_t next_slot; /* where the next survey begins */
    uint16_t misses;    /* since the last survey. Those of other tables with the same place count against them */
    uint8_t failures;   /* surveys in a row that have gained little; each doubles the misses before the next */
    uint64_t bits[HASHED_SLOTS / 64];
};

struct whole_slots {
    struct whole_table tables[WHOLE_TABLES_MAX];
};

static inline unsigned slot_of_row(struct bytes key) { return get_be16(key.p + 4); }

bool whole_slots_cover(const struct whole_slots *w, struct bytes key);
/* The engine lacks this key. Returns its table if it is time to look for whole slots there, and otherwise NULL. */
struct whole_table *whole_slots_note_absent(struct whole_slots *w, struct bytes key);
void whole_slots_forget_row(struct whole_slots *w, struct bytes key);
void whole_slots_forget(struct whole_slots *w, struct bytes lo, struct bytes hi); /* an empty hi has no end */

unsigned whole_table_next_gap(const struct whole_table *t, unsigned slot); /* at or above it; HASHED_SLOTS: none */
void whole_table_add(struct whole_table *t, unsigned first, unsigned end);
void whole_table_end_survey(struct whole_table *t, unsigned next_slot, bool has_paid);

#endif
