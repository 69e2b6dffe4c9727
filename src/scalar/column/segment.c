/* segment.c - makes segments, and merges them with their changes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/column/segment.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "base/status.h"
#include "scalar/column/packed_filter.h"
#include "scalar/value/left_out.h"

enum { SLACK_BYTES = 4096 }; /* a column that nobody needs is not left out for its first few values */

void column_segment_init(struct column_segment *segment, const uint32_t *types, size_t column_count)
{
    size_t count = column_count + SEGMENT_OWN_COLUMNS;
    *segment = (struct column_segment){0,
                                       column_count,
                                       mem_zalloc(count * sizeof(struct packed_column)),
                                       mem_zalloc(count),
                                       count * sizeof(struct packed_column),
                                       mem_alloc(count)};
    for (size_t c = 0; c < count; c++)
        segment->by_reference[c] = c < column_count ? column_is_by_reference(types[c]) : c == column_count;
}

void column_segment_deinit(struct column_segment *segment)
{
    for (size_t c = 0; segment->columns != NULL && c < segment->column_count + SEGMENT_OWN_COLUMNS; c++)
        packed_column_deinit(&segment->columns[c]);
    mem_free(segment->columns);
    mem_free(segment->has);
    mem_free(segment->by_reference);
    *segment = (struct column_segment){0};
}

void column_segment_fill_up(struct column_segment *segment, const struct column_segment *from)
{
    ASSERT(segment->row_count == from->row_count && segment->column_count == from->column_count);
    for (size_t c = 0; c < segment->column_count; c++) {
        if (segment->has[c] || !from->has[c]) continue;
        packed_column_copy(&from->columns[c], from->row_count, &segment->columns[c]);
        segment->has[c] = true;
        segment->bytes += segment->columns[c].bytes;
    }
}

/* ---- making one ---- */

void segment_draft_init(struct segment_draft *draft, const uint32_t *types, size_t column_count, const bool *has,
                        const bool *needed, size_t value_bytes_max)
{
    size_t count = column_count + SEGMENT_OWN_COLUMNS;
    *draft = (struct segment_draft){.columns = mem_zalloc(count * sizeof(struct column_draft)),
                                    .needed = mem_alloc(count),
                                    .value_bytes_max = value_bytes_max};
    column_segment_init(&draft->segment, types, column_count);
    for (size_t c = 0; c < count; c++) {
        bool is_own = c >= column_count;
        draft->segment.has[c] = is_own || has == NULL || has[c];
        draft->needed[c] = is_own || needed[c];
        draft->columns[c].by_reference = draft->segment.by_reference[c];
    }
}

static bool is_too_long(const struct segment_draft *draft, size_t column, const struct value *values, size_t count)
{
    size_t text_bytes = draft->columns[column].text.n;
    for (size_t i = 0; i < count; i++) text_bytes += values[i].n;
    return text_bytes > draft->segment.row_count * draft->value_bytes_max + SLACK_BYTES;
}

static bool has_left_out(const struct value *values, size_t count)
{
    bool has = false;
    for (size_t i = 0; i < count; i++) has |= value_is_left_out(values[i]);
    return has;
}

void segment_draft_add(struct segment_draft *draft, const struct draft_row *rows, size_t count)
{
    struct column_segment *segment = &draft->segment;
    size_t key_column = segment->column_count;
    struct value values[DRAFT_ROWS];
    ASSERT(count <= DRAFT_ROWS && segment->row_count + count <= PACKED_ROWS_MAX && segment->columns != NULL);
    segment->row_count += count;
    draft->bytes = 0;
    for (size_t c = 0; c < key_column + SEGMENT_OWN_COLUMNS; c++) {
        if (!segment->has[c]) continue;
        for (size_t i = 0; i < count && c < key_column; i++) values[i] = rows[i].values[c];
        for (size_t i = 0; i < count && c >= key_column; i++)
            values[i] = c == key_column ? value_bytes(rows[i].key) : value_int((int64_t)rows[i].version);
        segment->has[c] = (draft->needed[c] || !is_too_long(draft, c, values, count)) && !has_left_out(values, count);
        if (segment->has[c]) column_draft_add(&draft->columns[c], values, count);
        else column_draft_deinit(&draft->columns[c]);
        draft->bytes += column_draft_bytes(&draft->columns[c]);
    }
}

void segment_draft_pack(struct segment_draft *draft, struct column_segment *out)
{
    struct column_segment *segment = &draft->segment;
    for (size_t c = 0; c < segment->column_count + SEGMENT_OWN_COLUMNS; c++) {
        if (segment->has[c]) packed_column_init(&segment->columns[c], &draft->columns[c]);
        segment->bytes += segment->columns[c].bytes;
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
        if (copies[c].n == 0 && !copies[c].null && segment->by_reference[c]) copies[c].p = change->key.p;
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
