/* key_filter.h - a hash join tells the scan below one side which keys the other side has.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a scan of column segments or of a source then drops most rows without a partner before it unpacks them. It may keep any row.
 * Ownership:  a filter lives as long as the execution, so the other side must give the same keys in each run.
 * Errors:     false, with the evaluator's error filled. */
#ifndef CAIRN_SQL_EXEC_KEY_FILTER_H
#define CAIRN_SQL_EXEC_KEY_FILTER_H

#include "scalar/column/packed_filter.h"
#include "sql/exec/operator.h"

struct key_filter {
    const struct plan *scan; /* on a worker, it may be an exchange above the scan */
    size_t column;
    struct integer_set keys;
};

/* Finds the scan whose column becomes key `key` of input `side` of a join, and without whose row the join would get no other
 * rows with other keys. False if there is none that a filter can serve. */
bool key_filter_find(struct exec_operator *join, size_t side, size_t key, struct key_filter *out);
/* The same for a column of an operator's result. */
bool key_filter_find_column(const struct execution *execution, const struct plan *plan, size_t slot,
                            struct key_filter *out);

/* The values of one key: that of row n is at values[n * stride], or if `rows` is not NULL at rows[n][stride]. */
struct filter_keys {
    const struct value *values;
    struct value *const *rows;
    size_t stride, count;
};
static inline struct value filter_key_at(const struct filter_keys *keys, size_t row)
{
    return keys->rows != NULL ? keys->rows[row][keys->stride] : keys->values[row * keys->stride];
}

/* Completes a copy of the filter, and gives it to its scan. */
bool key_filter_push(struct exec_operator *join, struct key_filter filter, struct filter_keys keys);

void scan_add_key_filter(struct execution *execution, const struct key_filter *filter); /* segment_rows.c */

#endif
