/* segment_refresh.c - brings a segment to a scan's snapshot, and lays the transaction's own writes over it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Other scans, on any shard, refresh the same segment meanwhile. So a scan takes the segment's changes, stale keys and time in one
 * step, works on its own copy, and puts all three back in one step if its snapshot is later.
 *
 * A transaction can't read the committed row of a key that it has written. So it leaves such keys with the segment as stale, for the
 * next scan to fetch, and reads them for itself alone. */
#include <stdlib.h>

#include "base/diag.h"
#include "base/mutation.h"
#include "data/txn/fields.h"
#include "sql/storage/rows/needed_columns.h"
#include "sql/storage/segments/segment_compare.h"
#include "sql/storage/segments/segment_scan_internal.h"

enum { FETCHED_KEYS = 512 };

size_t segment_changes_max(const struct cached_segment *segment)
{
    return segment->columns.row_count / 2 + FETCHED_KEYS;
}

bool segment_ask_written(struct segment_scan *scan, struct data_range range, hlc_t copy_ts, struct buf *out_keys,
                         enum written_outcome *out, struct sql_error *err)
{
    struct sql_runtime *runtime = scan->runtime;
    struct data_written request = {scan->rows_table, scan->all, range, copy_ts, &scan->own_keys};
    buf_clear(&scan->own_keys);
    if (!runtime_ok(runtime, data_written(runtime->data, &request, out_keys, out, runtime->data_error), err))
        return false;
    if (*out != WRITTEN_PRIVATE) runtime_note_guards_held(runtime);
    return true;
}

/* ---- lists of keys ---- */

static int by_key(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Fills `out` with the keys of the table's rows among `listed`: sorted, each once, and without those of `left_out`, which is sorted. */
static size_t sort_row_keys(struct segment_scan *scan, struct bytes listed, struct bytes left_out, struct buf *out)
{
    bool shares_range = placement_rotates_keys(&scan->relation->placement);
    for (struct reader in = reader_of(listed); reader_left(&in) != 0;) {
        struct bytes key = reader_lp(&in);
        if (!shares_range || placed_key_belongs(key, scan->relation->storage_id)) buf_put(out, &key, sizeof key);
    }
    struct bytes *keys = BUF_ITEMS(*out, struct bytes);
    struct reader others = reader_of(left_out);
    size_t count = 0;
    if (out->n != 0) qsort(keys, BUF_COUNT(*out, struct bytes), sizeof *keys, by_key);
    for (size_t i = 0; i < BUF_COUNT(*out, struct bytes); i++) {
        int order = -1;
        for (struct reader in = others; reader_left(&in) != 0 && (order = bytes_compare(reader_lp(&in), keys[i])) < 0;)
            others = in;
        if (order != 0 && (count == 0 || !bytes_equal(keys[count - 1], keys[i]))) keys[count++] = keys[i];
    }
    return count;
}

/* ---- asking for a whole range at once ---- */

static bool get_rows(struct segment_scan *scan, const struct bytes *keys, size_t count, struct bytes fields,
                     struct data_value *out, struct sql_error *err)
{
    struct sql_runtime *runtime = scan->runtime;
    enum status st = data_get_fields(runtime->data, scan->rows_table, keys, count, DATA_NO_LOCK, fields,
                                     storage_read_flags(runtime, 0), out, runtime->data_error);
    return runtime_ok(runtime, st, err);
}

/* Fills scan->writes for the keys from scan->segment on. Their rows are fetched too if one request holds them. */
static bool ask_for_range(struct segment_scan *scan, hlc_t since, struct sql_error *err)
{
    struct range_writes *writes = &scan->writes;
    struct arena *arena = &writes->arena;
    struct data_range own = cached_segment_range(scan->segment);
    struct buf listed = {0}, sorted = {0};
    enum written_outcome outcome;
    writes->state = RANGE_UNKNOWN;
    if (own.hi.n == 0 || !is_below(own.hi, buf_view(&scan->end))) return true; /* no other segment follows */
    writes->range = (struct data_range){arena_bytes(arena, own.lo), arena_bytes(arena, buf_view(&scan->end))};
    bool ok = segment_ask_written(scan, writes->range, since, &listed, &outcome, err);
    if (ok && outcome == WRITTEN_LISTED && scan->own_keys.n == 0) {
        writes->state = RANGE_LISTED;
        writes->since = since;
        writes->snapshot = snapshot_of(scan);
        writes->count = sort_row_keys(scan, arena_bytes(arena, buf_view(&listed)), BYTES_LIT(""), &sorted);
        writes->keys = arena_copy(arena, sorted.p, writes->count * sizeof *writes->keys);
    }
    buf_deinit(&listed);
    buf_deinit(&sorted);
    if (writes->count == 0 || writes->count > FETCHED_KEYS) return ok;
    struct data_value *rows = ARENA_ARRAY(arena, struct data_value, writes->count);
    if (!get_rows(scan, writes->keys, writes->count, ALL_FIELDS, rows, err)) return false;
    for (size_t i = 0; i < writes->count; i++) {
        if (arena->bytes + rows[i].value.n > segment_draft_bytes_max(scan)) return true;
        if (rows[i].found) rows[i].value = arena_bytes(arena, rows[i].value);
    }
    writes->rows = rows;
    return true;
}

/* As segment_ask_written for scan->segment, but from scan->writes if that can answer. */
static bool ask_for_segment(struct segment_scan *scan, hlc_t as_of, struct buf *out_keys, enum written_outcome *out,
                            struct sql_error *err)
{
    const struct range_writes *writes = &scan->writes;
    struct data_range own = cached_segment_range(scan->segment);
    if (scan->is_of_worker && writes->state == RANGE_NOT_ASKED && as_of != 0 && !ask_for_range(scan, as_of, err))
        return false;
    bool is_covered = bytes_compare(own.lo, writes->range.lo) >= 0 &&
                      (writes->range.hi.n == 0 || (own.hi.n != 0 && bytes_compare(own.hi, writes->range.hi) <= 0));
    if (writes->state != RANGE_LISTED || !is_covered || writes->since != as_of || writes->snapshot != snapshot_of(scan))
        return segment_ask_written(scan, own, as_of, out_keys, out, err);
    for (const struct bytes *key = writes->keys; key < writes->keys + writes->count && is_below(*key, own.hi); key++)
        if (bytes_compare(*key, own.lo) >= 0) buf_put_lp(out_keys, *key);
    buf_clear(&scan->own_keys);
    *out = WRITTEN_LISTED;
    return true;
}

/* False unless scan->writes has the rows of all these keys. */
static bool take_fetched_rows(const struct segment_scan *scan, const struct bytes *keys, size_t count,
                              struct data_value *out)
{
    const struct range_writes *writes = &scan->writes;
    if (writes->rows == NULL || writes->snapshot != snapshot_of(scan)) return false;
    for (size_t i = 0; i < count; i++) {
        const struct bytes *key = bsearch(&keys[i], writes->keys, writes->count, sizeof *key, by_key);
        if (key == NULL) return false;
        out[i] = writes->rows[key - writes->keys];
    }
    return true;
}

/* ---- turning keys into changes ---- */

/* `are_shared`: the segment may take these changes over. */
static bool fetch_changes(struct segment_scan *scan, const struct bytes *keys, size_t count, bool are_shared,
                          struct buf *out, struct sql_error *err)
{
    struct sql_runtime *runtime = scan->runtime;
    const struct column_segment *columns = &scan->segment->columns;
    arena_reset(&scan->scratch);
    struct data_value *found = ARENA_ARRAY(&scan->scratch, struct data_value, count);
    struct table_row *rows = ARENA_ARRAY(&scan->scratch, struct table_row, count);
    const bool *wanted = scan->derived != NULL ? NULL : columns->has;
    if (!(are_shared && take_fetched_rows(scan, keys, count, found)) &&
        !get_rows(scan, keys, count, fields_of(scan->relation, wanted, &scan->scratch), found, err))
        return false;
    for (size_t i = 0; i < count; i++) {
        struct value *values = NULL;
        ASSERT(!are_shared || found[i].version != DATA_OWN_VERSION);
        if (found[i].found && !row_decode(scan->relation, found[i].value, wanted, &scan->scratch, &values, err))
            return false;
        rows[i] = (struct table_row){keys[i], values, found[i].version};
        /* Computing may use the session, which owns the values. */
        for (size_t c = 0; values != NULL && scan->derived != NULL && c < scan->relation->column_count; c++)
            values[c] = value_copy(&scan->scratch, values[c]);
    }
    for (struct table_row *row = rows; row < rows + count; row++) {
        if (row->values != NULL && !segment_scan_add_derived(scan, &row->values, err)) return false;
        change_pointer change = segment_change_new(&scan->change_arena, columns, row->key, row->version, row->values);
        buf_put(out, (const void *)&change, sizeof(change_pointer));
    }
    return runtime_poll(runtime, err);
}

/* Adds the rows of the keys, which are sorted, to scan->changes. It stops if they take more memory than a draft may. */
static bool add_changes(struct segment_scan *scan, const struct bytes *keys, size_t count, bool are_shared,
                        bool *out_fit, struct sql_error *err)
{
    struct buf newer = {0}, older = scan->changes;
    bool ok = true;
    *out_fit = true;
    for (size_t i = 0; ok && i < count && (*out_fit = scan->change_arena.bytes <= segment_draft_bytes_max(scan));
         i += FETCHED_KEYS)
        ok = fetch_changes(scan, keys + i, MIN(count - i, (size_t)FETCHED_KEYS), are_shared, &newer, err);
    if (ok && *out_fit && newer.n != 0) {
        scan->changes = (struct buf){0};
        segment_changes_merge(change_list_of(&older), change_list_of(&newer), &scan->changes);
        buf_deinit(&older);
    }
    buf_deinit(&newer);
    return ok;
}

bool segment_lay_over(struct segment_scan *scan, struct bytes listed, bool *out_fits, struct sql_error *err)
{
    struct buf keys = {0};
    size_t count = sort_row_keys(scan, listed, BYTES_LIT(""), &keys);
    bool ok = add_changes(scan, BUF_ITEMS(keys, struct bytes), count, false, out_fits, err);
    buf_deinit(&keys);
    return ok;
}

/* ---- finding the keys ---- */

bool segment_compare_versions(struct segment_scan *scan, struct buf *out_keys, enum written_outcome *out,
                              struct sql_error *err)
{
    struct cached_segment *segment = scan->segment;
    struct segment_comparison comparison = {scan->relation,
                                            scan->rows_table,
                                            cached_segment_range(segment),
                                            &segment->columns,
                                            segment_changes_max(segment),
                                            scan->only_prepares ? DATA_BACKGROUND : 0u};
    size_t count = 0;
    buf_clear(out_keys);
    *out = WRITTEN_UNKNOWN;
    if (!cached_segment_read(store_of(scan), segment, scan->wanted, true)) return true;
    bool is_believed = MUTATION("stale_file_believed") && segment->as_of == 0;
    if (!is_believed && !segment_compare(scan->runtime, &comparison, out_keys, &count, err)) return false;
    diag(DIAG_DEBUG, "columns.compared oid=%u changed=%zu", scan->relation->oid, count);
    if (count <= comparison.count_max) *out = WRITTEN_LISTED;
    return true;
}

/* True if this scan is to compare the segment, whose time it has read as `as_of`. Otherwise another is doing so, or has. */
static bool claim_comparison(struct cached_segment *segment, hlc_t as_of, bool *out_is_busy)
{
    segment_table_lock(segment->table);
    *out_is_busy = segment->is_being_compared;
    bool claims = !*out_is_busy && segment->as_of == as_of;
    segment->is_being_compared |= claims;
    segment_table_unlock(segment->table);
    return claims;
}

/* Sets scan->changes to the segment's, and `written` to the keys that may differ from those at the snapshot. WRITTEN_UNKNOWN: the
 * leaders can't tell, and the caller has to compare. That reads every key, so while another scan does it, this waits for its result. */
static bool list_written(struct segment_scan *scan, struct buf *written, enum written_outcome *out,
                         struct sql_error *err)
{
    struct cached_segment *segment = scan->segment;
    for (;;) {
        segment_table_lock(scan->table);
        hlc_t as_of = segment->as_of;
        set_key(&scan->changes, buf_view(&segment->changes));
        set_key(written, buf_view(&segment->stale_keys));
        segment_table_unlock(scan->table);
        if (!ask_for_segment(scan, as_of, written, out, err)) return false;
        if (*out != WRITTEN_PRIVATE && as_of == 0) *out = WRITTEN_UNKNOWN;
        if (*out == WRITTEN_UNKNOWN && as_of == snapshot_of(scan)) *out = WRITTEN_LISTED;
        if (*out != WRITTEN_UNKNOWN) return true;
        for (bool is_busy = true; is_busy;) {
            if (claim_comparison(segment, as_of, &is_busy)) return true;
            if (is_busy && !segment_scan_pause(scan, err)) return false;
        }
    }
}

/* Later scans then start from this one's snapshot. */
static void leave_changes(struct segment_scan *scan, size_t new_count)
{
    struct cached_segment *segment = scan->segment;
    segment_table_lock(scan->table);
    if (snapshot_of(scan) > segment->as_of) {
        set_key(&segment->changes, buf_view(&scan->changes));
        set_key(&segment->stale_keys, MUTATION("own_keys_not_left_stale") ? BYTES_LIT("") : buf_view(&scan->own_keys));
        segment->as_of = snapshot_of(scan);
        segment->change_total += new_count;
        arena_adopt(&segment->arena, &scan->change_arena);
    }
    segment_table_unlock(scan->table);
}

bool segment_catch_up(struct segment_scan *scan, enum written_outcome *out, struct sql_error *err)
{
    struct cached_segment *segment = scan->segment;
    struct buf written = {0}, keys = {0};
    bool ok = list_written(scan, &written, out, err), compares = ok && *out == WRITTEN_UNKNOWN;
    if (compares) {
        buf_clear(&scan->changes);
        ok = segment_compare_versions(scan, &written, out, err);
    }
    size_t count = ok && *out == WRITTEN_LISTED
                       ? sort_row_keys(scan, buf_view(&written), buf_view(&scan->own_keys), &keys)
                       : 0;
    bool fits = count <= segment_changes_max(segment);
    if (ok && fits) ok = add_changes(scan, BUF_ITEMS(keys, struct bytes), count, true, &fits, err);
    if (!fits) *out = WRITTEN_UNKNOWN;
    if (ok && *out == WRITTEN_LISTED) leave_changes(scan, count);
    if (compares) {
        segment_table_lock(scan->table);
        segment->is_being_compared = false;
        segment_table_unlock(scan->table);
    }
    buf_deinit(&written);
    buf_deinit(&keys);
    return ok;
}
