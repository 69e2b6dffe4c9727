/* table_size.c - see table_size.h, and table/place.h for the layout of rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/host/table_size.h"

#include "replica/host/host_internal.h"
#include "table/place.h"

enum { EXAMINED_BYTES_MIN = 256 << 10, SAMPLED_SLOTS = 16, SAMPLED_GARBAGE = 256, SPACE_AT = 6 };

struct stored_table {
    struct engine *engine;
    uint32_t rows;
};

/* Where a space of a slot begins. The space 0 lies before all others. */
struct bound {
    uint8_t key[SPACE_AT + 1];
};

static struct bound bound_of(struct stored_table table, unsigned slot, unsigned space)
{
    struct bound bound = {{[4] = (uint8_t)(slot >> 8), (uint8_t)slot, (uint8_t)space}};
    put_be32(bound.key, table.rows);
    return bound;
}

static struct bytes key_of(const struct bound *bound) { return bytes_of(bound->key, sizeof bound->key); }

static uint64_t bytes_of_slots(struct stored_table table, unsigned first, unsigned end)
{
    struct bound lo = bound_of(table, first, 0), hi = bound_of(table, end, 0);
    return engine_range_bytes(table.engine, key_of(&lo), key_of(&hi));
}

static uint64_t bytes_of_space(struct stored_table table, unsigned slot, unsigned space)
{
    struct bound lo = bound_of(table, slot, space), hi = bound_of(table, slot, space + 1);
    return engine_range_bytes(table.engine, key_of(&lo), key_of(&hi));
}

static uint64_t scaled(uint64_t bytes, uint64_t part, uint64_t whole)
{
    return whole != 0 ? (uint64_t)((double)bytes * (double)MIN(part, whole) / (double)whole) : 0;
}

/* The range of the elements that the iterator's garbage row names. */
static bool find_elements(const struct engine_iter *it, struct buf *out_lo, struct buf *out_hi)
{
    struct row_parts row;
    if (!engine_iter_valid(it) || !row_parse(engine_iter_key(it), &row)) return false;
    buf_clear(out_lo);
    buf_clear(out_hi);
    row_element(out_lo, row.table, &row.at, row.incarnation, BYTES_LIT(""));
    row_element(out_hi, row.table, &row.at, row.incarnation + 1, BYTES_LIT(""));
    return true;
}

/* The engine counts whole blocks, and takes a block to end somewhere between its last key and the next. So a value that has one block
 * to itself is counted only by a range that goes on to the next key. */
static uint64_t bytes_of_elements(struct engine *engine, struct engine_iter *elements, struct bytes lo, struct bytes hi)
{
    uint64_t bytes = engine_range_bytes(engine, lo, hi);
    if (bytes != 0) return bytes;
    engine_iter_seek(elements, hi);
    return engine_iter_valid(elements) ? engine_range_bytes(engine, lo, engine_iter_key(elements)) : 0;
}

/* A long value that is replaced stays among the elements, and a garbage row names it. Both spaces are in the same order. So if there
 * are many such rows, the elements up to the last one that was read stand for those up to the very last. */
static uint64_t bytes_of_garbage(struct stored_table table, unsigned slot)
{
    if (bytes_of_space(table, slot, SPACE_ELEMENT) == 0) return 0;
    struct bound first = bound_of(table, slot, SPACE_GARBAGE), end = bound_of(table, slot, SPACE_GARBAGE + 1);
    struct engine_iter *it = engine_iter_new(table.engine, NULL, key_of(&first), key_of(&end), ENGINE_DISK);
    struct bound space = bound_of(table, slot, SPACE_ELEMENT), space_end = bound_of(table, slot, SPACE_ELEMENT + 1);
    struct engine_iter *elements = engine_iter_new(table.engine, NULL, key_of(&space), key_of(&space_end), ENGINE_DISK);
    struct buf from = {0}, lo = {0}, hi = {0};
    uint64_t bytes = 0;
    engine_iter_first(it);
    for (unsigned i = 0; i < SAMPLED_GARBAGE && find_elements(it, &lo, &hi); i++, engine_iter_next(it)) {
        if (i == 0) buf_put_bytes(&from, buf_view(&lo));
        bytes += bytes_of_elements(table.engine, elements, buf_view(&lo), buf_view(&hi));
    }
    if (bytes != 0 && engine_iter_valid(it)) {
        uint64_t sampled = engine_range_bytes(table.engine, buf_view(&from), buf_view(&hi));
        engine_iter_last(it);
        if (find_elements(it, &lo, &hi))
            bytes = scaled(engine_range_bytes(table.engine, buf_view(&from), buf_view(&hi)), bytes, sampled);
    }
    engine_iter_free(elements);
    engine_iter_free(it);
    buf_deinit(&from);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return bytes;
}

static uint64_t history_of_slot(struct stored_table table, unsigned slot)
{
    uint64_t bytes = bytes_of_garbage(table, slot);
    for (unsigned space = SPACE_HEAD; space <= SPACE_CHANGE; space++)
        if (space_is_history(space)) bytes += bytes_of_space(table, slot, space);
    return bytes;
}

static unsigned slot_at_offset(struct stored_table table, uint64_t offset)
{
    unsigned slot = 0;
    for (unsigned step = SLOTS / 2; step != 0; step /= 2)
        if (bytes_of_slots(table, 0, slot + step) <= offset) slot += step;
    return slot;
}

/* Each hashed slot has spaces of its own. The samples lie evenly over the bytes, so they find one key that has most of them. */
struct table_size host_table_size(const struct host *h, uint32_t rows)
{
    struct stored_table table = {h->engine, rows};
    struct table_size size = {bytes_of_slots(table, 0, SLOT_ORDERED + 1)};
    if (size.bytes < EXAMINED_BYTES_MIN) return size;
    size.history_bytes = history_of_slot(table, SLOT_ORDERED);
    uint64_t stride = bytes_of_slots(table, 0, SLOTS) / SAMPLED_SLOTS, of_stride = 0;
    for (unsigned i = 0, last_slot = SLOTS; stride != 0 && i < SAMPLED_SLOTS; i++) {
        unsigned slot = slot_at_offset(table, i * stride + stride / 2);
        if (slot != last_slot)
            of_stride = scaled(stride, history_of_slot(table, slot), bytes_of_slots(table, slot, slot + 1));
        size.history_bytes += of_stride;
        last_slot = slot;
    }
    return size;
}
