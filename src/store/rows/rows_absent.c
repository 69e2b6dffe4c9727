/* rows_absent.c - finds the ranges of which the row cache's table has every row, where absent keys keep costing reads of the engine.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rows that the engine does not have yet are dirty, and so in the table. So it is enough to find the engine's rows of a range there. */
#include "store/rows/rows_internal.h"

/* The work at a time, which costs less than the misses that have led to it. */
enum { TAIL_GROWTH_ROWS = 256, SURVEY_ROWS = 128, SEEK_COST_ROWS = 4 };

static void look_for_tail(struct rows *r, struct bytes key)
{
    uint8_t end[TAIL_GROUP_BYTES];
    enum engine_read mode = rows_read_mode(r);
    struct engine_iter *it = engine_iter_new(r->e, NULL, key, tails_group_end(key, end), mode);
    engine_iter_first(it);
    enum status st = engine_iter_valid(it) ? ST_EXISTS : engine_iter_status(it, NULL);
    if (mode == ENGINE_PAGE_CACHE) rows_count_page_reads(r, engine_iter_blocks_read(it), st);
    if (st == ST_OK) tails_begin(&r->tails, key);
    engine_iter_free(it);
}

/* Moves the start of the group's tail down, over some of the engine's rows, as long as the table has them too. */
static void grow_tail(struct rows *r, struct bytes key)
{
    uint8_t space[TAIL_KEY_BYTES_MAX + 1] = {0};
    struct bytes group = bytes_of(key.p, TAIL_GROUP_BYTES), start = tails_start(&r->tails, key);
    if (start.n != 0) memcpy(space, start.p, start.n);
    struct bytes end = start.n != 0 ? bytes_of(space, start.n + 1) : tails_group_end(key, space);
    struct engine_iter *it = engine_iter_new(r->e, NULL, group, end, ENGINE_MEMORY);
    unsigned passed = 0;
    for (engine_iter_last(it); engine_iter_valid(it); engine_iter_prev(it)) {
        struct bytes row = engine_iter_key(it);
        if (row.n > TAIL_KEY_BYTES_MAX || rows_find(r, row, hash_of(r, row)) == NULL) break;
        tails_begin(&r->tails, row);
        if (++passed == TAIL_GROWTH_ROWS) break;
    }
    if (!engine_iter_valid(it) && engine_iter_status(it, NULL) == ST_OK) tails_begin(&r->tails, group);
    engine_iter_free(it);
}

static struct bytes slot_start(const struct whole_table *t, unsigned slot, uint8_t space[SLOT_PREFIX_BYTES])
{
    put_be32(space, t->table);
    put_be16(space + 4, (uint16_t)slot);
    return bytes_of(space, SLOT_PREFIX_BYTES);
}

/* Goes on through the slots that are not whole. A slot's heads come before its other rows. */
static void survey_slots(struct rows *r, struct whole_table *t)
{
    uint8_t lo[SLOT_PREFIX_BYTES], hi[SLOT_PREFIX_BYTES], next[SLOT_PREFIX_BYTES];
    unsigned slot = whole_table_next_gap(t, t->next_slot), gained = 0, lacking = 0;
    enum engine_read mode = rows_read_mode(r);
    struct engine_iter *it = engine_iter_new(r->e, NULL, slot_start(t, 0, lo), slot_start(t, HASHED_SLOTS, hi), mode);
    bool must_seek = true;
    /* It stops only between slots, unless one is so large that it is not worth having. */
    for (unsigned spent = 0; slot < HASHED_SLOTS && spent < (must_seek ? 1 : 8) * SURVEY_ROWS;) {
        if (must_seek) engine_iter_seek(it, slot_start(t, slot, next));
        else engine_iter_next(it);
        spent += must_seek ? SEEK_COST_ROWS : 1;
        if (!engine_iter_valid(it) && engine_iter_status(it, NULL) != ST_OK) break;
        struct bytes row = engine_iter_valid(it) ? engine_iter_key(it) : bytes_of(hi, sizeof hi);
        if (row.n < SLOT_PREFIX_BYTES) break;
        ASSERT(get_be32(row.p) == t->table);
        ASSERT(slot_of_row(row) >= slot);
        whole_table_add(t, slot, slot_of_row(row));
        gained += slot_of_row(row) - slot;
        slot = slot_of_row(row);
        if (slot == HASHED_SLOTS) break;
        bool is_past_heads = row.n > SLOT_PREFIX_BYTES && row.p[SLOT_PREFIX_BYTES] > HEAD_SPACE;
        bool is_lacking = !is_past_heads && rows_find(r, row, hash_of(r, row)) == NULL;
        if (is_past_heads) whole_table_add(t, slot, slot + 1);
        gained += is_past_heads;
        lacking += is_lacking;
        must_seek = is_past_heads || is_lacking || whole_slots_cover(&r->whole_slots, row);
        if (must_seek) slot = whole_table_next_gap(t, slot + 1);
    }
    if (mode == ENGINE_PAGE_CACHE) rows_count_page_reads(r, engine_iter_blocks_read(it), engine_iter_status(it, NULL));
    engine_iter_free(it);
    whole_table_end_survey(t, gained == 0 && lacking == 0 && slot < HASHED_SLOTS ? slot + 1 : slot, gained > lacking);
}

void rows_note_absent(struct rows *r, struct bytes key)
{
    ASSERT(r->past.n == 0); /* such rows are neither in the table nor in the engine */
    struct whole_table *table = whole_slots_note_absent(&r->whole_slots, key);
    if (table != NULL) survey_slots(r, table);
    enum tail_hint hint = tails_note_absent(&r->tails, key);
    if (hint == TAIL_MAY_BEGIN) look_for_tail(r, key);
    else if (hint == TAIL_MAY_GROW) grow_tail(r, key);
}
