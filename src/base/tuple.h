/* tuple.h - a value that is a sequence of fields, as far as storage knows it: where each field ends.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    lets a partition store the long fields of a row apart from its short ones, and leave out those that a read does not
 *             name. Any bytes may be given: what is not a tuple is neither wide nor projected.
 * Format:     that of a SQL row (sql/storage/rows/row.h), and permanent:
 *               [a zero byte, 4 bytes] | the number of fields, a varint | the fields, to the end
 *             A field begins with a varint, whose two low bits are its form. The other bits are its number n.
 *               form 0   n = 0: NULL.  n = 1: 8 bytes follow.  n = 2: a varint and an lp follow
 *               form 1   nothing follows
 *               form 2   n bytes follow
 *               form 3   a varint follows
 *             Replicas store what tuple_split gives, so that is permanent too. A projection may change freely.
 * Threading:  pure. */
#ifndef CAIRN_BASE_TUPLE_H
#define CAIRN_BASE_TUPLE_H

#include "base/patch.h"

/* Whether it is a large tuple that consists mostly of long fields. */
bool tuple_is_wide(struct bytes value);
/* For a wide one. Appends the bytes of its longest fields to the base, and a patch that has all other bytes. out_base may be NULL. */
void tuple_split(struct bytes value, struct buf *out_base, struct buf *out_patch);
/* Whether the patch makes a tuple, and takes only the bytes of long fields from its base. */
bool tuple_patch_is_split(const struct patch *patch);

/* A set of fields is a bitmap that has at least one byte. The first field has the number 0, and the last bit is no field's. */
static inline size_t tuple_set_bytes(size_t field_count) { return field_count / 8 + 1; }
static inline void tuple_set_add(uint8_t *set, size_t field) { set[field / 8] |= (uint8_t)(1u << field % 8); }

/* With its last bit, a set asks for marks: this byte takes the place of NULL below. Only a field that lies in a base, or has a KiB, is then
 * left out. No stored tuple has a mark. Cluster version 6 ignores the bit. */
enum { TUPLE_MARK = 3 << 2 };
static inline void tuple_set_ask_for_marks(uint8_t *set, size_t bytes) { set[bytes - 1] |= 0x80; }
static inline bool tuple_set_asks_for_marks(struct bytes set) { return set.n != 0 && (set.p[set.n - 1] & 0x80) != 0; }
/* Whether a tuple that was read for `set` serves a reader of `wanted` too. An empty set stands for all fields. */
bool tuple_set_covers(struct bytes set, struct bytes wanted);

/* Appends the tuple with NULL in place of each long field that is not in the set. False if there is none, or if it is not worth
 * the work; `out` is then as before. */
bool tuple_project(struct bytes value, struct bytes set, struct buf *out);
/* The same for the value of a patch. It is also false if that would need the base. */
bool tuple_project_without_base(const struct patch *patch, struct bytes set, struct buf *out);
/* Likewise, but it appends a patch for the same base. It is also false if only the base can tell where a field ends. */
bool tuple_project_patch(const struct patch *patch, struct bytes set, struct buf *out, size_t *out_value_bytes);

#endif
