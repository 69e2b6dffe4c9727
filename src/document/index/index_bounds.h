/* index_bounds.h - the keys that a filter allows for one field of an index.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   every document that matches the filter has at least one key of the field within the bounds. An index has
 *            all combinations of a document's keys, so the bounds of its fields can be applied together.
 * Ownership: bounds live in the context's arena, and are not changed once they are made. */
#ifndef CAIRN_DOCUMENT_INDEX_INDEX_BOUNDS_H
#define CAIRN_DOCUMENT_INDEX_INDEX_BOUNDS_H

#include "document/index/index_marks.h"

struct key_interval {
    struct bytes lo, hi; /* hi is excluded */
    bool is_point;       /* it holds only the key `lo` */
    const void *regex;   /* not NULL: it holds only the strings that match this */
};

/* The intervals ascend, and do not overlap. */
struct key_bounds {
    const struct key_interval *intervals;
    size_t count;
};

struct bounded_field {
    struct index_arrays *arrays; /* of its index */
    size_t position;
    const char *path;
    enum index_type type;
    /* Different elements of an array may meet different conditions, so only one of those can give the bounds. */
    size_t choice;       /* which one does */
    size_t choice_count; /* bounds_of raises this to how many there are */
};

struct key_bounds bounds_of(struct bounded_field *field, const struct filter *filter);
struct key_bounds bounds_all(void);
bool bounds_are_all(struct key_bounds bounds);
bool bounds_are_points(struct key_bounds bounds);
static inline bool bounds_are_one_key(struct key_bounds bounds)
{
    return bounds.count == 1 && bounds.intervals->is_point;
}
bool bounds_contain(struct doc_context *context, struct key_bounds bounds, struct bytes key);
/* Whether a part of the path is a number, which may be a position in an array. */
bool path_has_number(const char *path);

#endif
