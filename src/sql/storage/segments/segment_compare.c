/* segment_compare.c - merges a segment's keys and versions with those that the leaders have.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A row's version is the timestamp of the commit or the bulk run that wrote it, so one key never has two values with one version.
 * A row that has the same key and version on both sides is therefore the same row, whatever has happened in between: ingests,
 * erases, splits, or a recovery that went back in time. Every other key is listed. */
#include "sql/storage/segments/segment_compare.h"

#include "base/mutation.h"
#include "sql/storage/storage_internal.h"

struct merging {
    const struct column_segment *segment;
    size_t row; /* the segment's first that has not been compared */
    struct buf *keys;
    size_t count;
};

static void differs(struct merging *m, struct bytes key)
{
    buf_put_lp(m->keys, key);
    m->count++;
}

/* `stored` is NULL at the end of the range. */
static void merge_up_to(struct merging *m, const struct data_row *stored)
{
    for (; m->row < m->segment->row_count; m->row++) {
        struct bytes key = segment_key_at(m->segment, m->row);
        int order = stored != NULL ? bytes_compare(key, stored->key) : -1;
        if (order > 0) break;
        if (order == 0) {
            if (segment_version_at(m->segment, m->row++) != stored->version) differs(m, key);
            return;
        }
        if (!MUTATION("deleted_row_not_compared")) differs(m, key);
    }
    if (stored != NULL) differs(m, stored->key);
}

bool segment_compare(struct sql_runtime *runtime, const struct segment_comparison *comparison, struct buf *out_keys,
                     size_t *out_count, struct sql_error *err)
{
    const struct relation *relation = comparison->relation;
    struct merging m = {comparison->segment, .keys = out_keys};
    struct data_cursor *cursor = data_scan(runtime->data, comparison->rows_table, comparison->range,
                                           DATA_KEYS_ONLY | comparison->read_flags, 0);
    bool ok = true, shares_range = placement_rotates_keys(&relation->placement);
    for (size_t count = 1; ok && count != 0 && m.count <= comparison->count_max;) {
        const struct data_row *rows;
        ok = runtime_poll(runtime, err) &&
             runtime_ok(runtime, data_next(cursor, &rows, &count, runtime->data_error), err);
        for (size_t i = 0; ok && i < count; i++)
            if (!shares_range || placed_key_belongs(rows[i].key, relation->storage_id)) merge_up_to(&m, &rows[i]);
        if (ok && count == 0) merge_up_to(&m, NULL);
    }
    data_cursor_close(cursor);
    *out_count = m.count;
    return ok;
}
