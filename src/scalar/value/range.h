/* range.h - ranges and multiranges.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Invariants: a value is a list of ranges that are not empty, in rising order and with gaps between them. A value of a range
 *             type has at most one. Each is a byte of flags and its two bounds in the row encoding. Bounds are
 *             compared as numerics whatever their type: see range_point_of. */
#ifndef CAIRN_SCALAR_VALUE_RANGE_H
#define CAIRN_SCALAR_VALUE_RANGE_H

#include "scalar/value/value.h"

/* Only in the signatures of users' routines. */
enum { TYPE_ANYCOMPATIBLEMULTIRANGE = 4538, TYPE_ANYCOMPATIBLENONARRAY = 5079, TYPE_ANYCOMPATIBLERANGE = 5080 };

struct range_kind {
    uint32_t range, multirange, element;
};

const struct range_kind *range_kind_find(uint32_t type, struct range_kind *space);
/* Of a range or multirange type; else NULL. It is valid until the caller's block ends. */
#define range_kind_of(type) range_kind_find(type, &(struct range_kind){0})
static inline bool type_is_range(uint32_t type)
{
    return range_kind_of(type) != NULL && range_kind_of(type)->range == type;
}

/* An oid for a user's range type, made from a new number. Its array, its multirange and the array of that have the next three.
 * TYPE_NONE if there can be no ranges of this element type. */
uint32_t range_type_for(uint32_t element_type, uint32_t number);
/* The numeric that stands for an element in a bound, and back. Points have the order of their elements. NULL stays NULL. */
bool range_point_of(struct sql_context *context, uint32_t element_type, struct value element, struct value *out);
bool range_element_of(struct sql_context *context, uint32_t element_type, struct value point, struct value *out);

struct bound {
    struct value value; /* NULL: there is no bound */
    bool inclusive, is_lower;
};

struct range {
    struct bound lower, upper;
};

struct ranges {
    struct range *items;
    size_t count;
};

/* The order of the points at which the bounds lie: an exclusive bound is just inside its value. */
int bound_compare(struct bound a, struct bound b);
/* Whether nothing lies between an upper bound and a lower one, and nothing in both ranges. */
bool bounds_meet(struct bound upper, struct bound lower);

/* Takes the next range off a value's bytes; false at the end. */
bool range_next(struct reader *in, struct range *out);
struct ranges ranges_of(struct arena *arena, struct value value);
void ranges_add(struct arena *arena, struct ranges *list, struct range range); /* unless it is empty */
/* Adds a range whose bounds are elements that a user gave: checks their order, and writes a discrete range as [a,b). */
bool ranges_add_given(struct sql_context *context, uint32_t range_type, struct ranges *list, struct range range);
/* Sorts the list and joins what overlaps or meets, in place. */
void ranges_normalize(struct ranges *list);
bool ranges_make(struct sql_context *context, struct ranges normalized, struct value *out);

int ranges_compare(struct value a, struct value b);
uint64_t ranges_hash(struct value value, uint64_t seed);
void ranges_put_key(struct value value, struct buf *out);

#endif
