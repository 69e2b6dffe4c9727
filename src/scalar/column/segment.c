/* segment.c - makes segments, and merges them with their changes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/column/segment.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "base/status.h"
#include "scalar/column/packed_filter.h"

enum { SHORT_VALUE_BYTES = 64, SLACK_BYTES = 4096 }; /* a column that nobody needs may have so much, on average */

/* ---- making one ---- */

void segment_draft_init(struct segment_draft *draft, const uint32_t *types, size_t column_count, const bool *has,
                        const bool *needed)
{
    size_t count = column_count + SEGMENT_OWN_COLUMNS;
    *draft = (struct segment_draft){
        {0, column_count, mem_zalloc(count * sizeof(struct packed_column)), mem_alloc(count)},
        mem_zalloc(count * sizeof(struct column_draft)),
        mem_alloc(count)};
    for (size_t c = 0; c < count; c++) {
        bool is_own = c >= column_count;
        draft->segment.has[c] = is_own || has == NULL || has[c];
        draft->needed[c] = is_own || needed[c];
        draft->columns[c].by_reference = is_own ? c == column_count : column_is_by_reference(types[c]);
    }
}

void segment_draft_add(struct segment_draft *draft, struct bytes key, uint64_t version, const struct value *values)
{
    struct column_segment *segment = &draft->segment;
    ASSERT(segment->row_count < PACKED_ROWS_MAX && segment->columns != NULL);
    size_t text_max = ++segment->row_count * SHORT_VALUE_BYTES + SLACK_BYTES;
    for (size_t c = 0; c < segment->column_count + SEGMENT_OWN_COLUMNS; c++) {
        if (!segment->has[c]) continue;
        struct column_draft *column = &draft->columns[c];
        struct value value = c < segment->column_count    ? values[c]
                             : c == segment->column_count ? value_bytes(key)
                                                          : value_int((int64_t)version);
        if (!draft->needed[c] && column->text.n + value.n > text_max) {
            draft->bytes -= column_draft_bytes(column);
            column_draft_deinit(column);
            segment->has[c] = false;
            continue;
        }
        column_draft_add(column, value);
        draft->bytes += sizeof value + (value.null ? 0 : value.n);
    }
}

void segment_draft_pack(struct segment_draft *draft, struct column_segment *out)
{
    struct column_segment *segment = &draft->segment;
    for (size_t c = 0; c < segment->column_count + SEGMENT_OWN_COLUMNS; c++) {
        if (segment->has[c]) packed_column_init(&segment->columns[c], &draft->columns[c]);
        segment->bytes += sizeof(struct packed_column) + segment->columns[c].bytes;
    }
    *out = *segment;
    *segment = (struct column_segment){0};
}

void segment_draft_deinit(struct segment_draft *draft)
{
    for (size_t c = 0; draft->segment.columns != NULL && c < draft->segment.column_count + SEGMENT_OWN_COLUMNS; c++)
        column_draft_deinit(&draft->columns[c]);
    column_segment_deinit(&draft->segment);
    mem_free(draft->columns);
    mem_free(draft->needed);
    *draft = (struct segment_draft){0};
}

void column_segment_deinit(struct column_segment *segment)
{
    for (size_t c = 0; segment->columns != NULL && c < segment->column_count + SEGMENT_OWN_COLUMNS; c++)
        packed_column_deinit(&segment->columns[c]);
    mem_free(segment->columns);
    mem_free(segment->has);
    *segment = (struct column_segment){0};
}

/* ---- changes ---- */

static uint32_t position_of(const struct column_segment *segment, struct bytes key)
{
    uint32_t low = 0, high = (uint32_t)segment->row_count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (bytes_compare(segment_key_at(segment, middle), key) < 0) low = middle + 1;
        else high = middle;
    }
    return low;
}

change_pointer segment_change_new(struct arena *arena, const struct column_segment *segment, struct bytes key,
                                  uint64_t version, const struct value *values)
{
    struct segment_change *change = ARENA_NEW(arena, struct segment_change);
    change->key = value_view(value_copy(arena, value_bytes(key)));
    change->position = position_of(segment, key);
    change->masks = change->position < segment->row_count &&
                    bytes_equal(segment_key_at(segment, change->position), key) && !MUTATION("changed_key_not_masked");
    if (values == NULL) return change;
    struct value *copies = arena_alloc(arena, (segment->column_count + SEGMENT_OWN_COLUMNS) * sizeof *copies);
    for (size_t c = 0; c < segment->column_count; c++) {
        copies[c] = segment->has[c] ? value_copy(arena, values[c]) : value_null();
        if (copies[c].n == 0 && !copies[c].null && segment->columns[c].by_reference) copies[c].p = change->key.p;
    }
    copies[segment->column_count] = value_bytes(change->key);
    copies[segment->column_count + 1] = value_int((int64_t)version);
    change->values = copies;
    return change;
}

void segment_changes_merge(struct change_list older, struct change_list newer, struct buf *out)
{
    size_t o = 0;
    for (size_t n = 0; n < newer.count; n++) {
        change_pointer change = newer.items[n];
        size_t first = o, high = older.count;
        while (o < high) {
            size_t middle = (o + high) / 2;
            if (bytes_compare(older.items[middle]->key, change->key) < 0) o = middle + 1;
            else high = middle;
        }
        if (o != first) buf_put(out, (const void *)(older.items + first), (o - first) * sizeof(change_pointer));
        o += o < older.count && bytes_equal(older.items[o]->key, change->key);
        if (change->masks || change->values != NULL) buf_put(out, (const void *)&change, sizeof(change_pointer));
    }
    if (o != older.count) buf_put(out, (const void *)(older.items + o), (older.count - o) * sizeof(change_pointer));
}

/* ---- reading ---- */

struct segment_view segment_view_of(const struct column_segment *segment, struct change_list changes, struct bytes lo,
                                    struct bytes hi)
{
    for (; changes.count != 0 && bytes_compare(changes.items[0]->key, lo) < 0; changes.count--) changes.items++;
    while (changes.count != 0 && hi.n != 0 && bytes_compare(changes.items[changes.count - 1]->key, hi) >= 0)
        changes.count--;
    return (struct segment_view){segment, changes, position_of(segment, lo),
                                 hi.n != 0 ? position_of(segment, hi) : segment->row_count};
}

VECTOR_LOOPS static size_t list_from(uint32_t first, uint32_t end, uint32_t *out)
{
    for (uint32_t row = first; row < end; row++) out[row - first] = row;
    return end - first;
}

size_t segment_view_list(const struct segment_view *view, uint32_t *out_rows)
{
    uint32_t next = (uint32_t)view->first_row;
    size_t count = 0;
    for (size_t i = 0; i < view->changes.count; i++) {
        change_pointer change = view->changes.items[i];
        ASSERT(change->position >= next);
        count += list_from(next, change->position, out_rows + count);
        next = change->position + change->masks;
        if (change->values != NULL) out_rows[count++] = PACKED_ROWS_MAX + (uint32_t)i;
    }
    ASSERT(next <= view->end_row);
    return count + list_from(next, (uint32_t)view->end_row, out_rows + count);
}

size_t segment_view_list_marked(const struct segment_view *view, const uint8_t *marks, const uint32_t *kept,
                                size_t kept_count, uint32_t *out_rows)
{
    size_t next = view->first_row, count = 0;
    for (size_t i = 0; i < kept_count; i++) {
        size_t position = view->changes.items[kept[i] - PACKED_ROWS_MAX]->position;
        ASSERT(position >= next);
        count += marks_list(marks + (next - view->first_row), next, position - next, out_rows + count);
        next = position;
        out_rows[count++] = kept[i];
    }
    ASSERT(next <= view->end_row);
    return count + marks_list(marks + (next - view->first_row), next, view->end_row - next, out_rows + count);
}

const struct value *segment_view_others(const struct segment_view *view, size_t column, struct arena *arena)
{
    ASSERT(view->segment->has[column]);
    if (view->changes.count == 0) return NULL;
    struct value *others = arena_alloc(arena, view->changes.count * sizeof *others);
    for (size_t i = 0; i < view->changes.count; i++)
        others[i] = view->changes.items[i]->values != NULL ? view->changes.items[i]->values[column] : value_null();
    return others;
}
