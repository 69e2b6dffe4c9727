/* hstore.h - the type of the extension hstore: a set of keys with their values.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Invariants: a value is each key and its value in the row encoding of text. Keys are distinct, and are listed shortest first,
 *             then by bytes, as PostgreSQL lists them. So equal values have equal bytes. */
#ifndef CAIRN_SCALAR_VALUE_HSTORE_H
#define CAIRN_SCALAR_VALUE_HSTORE_H

#include "scalar/value/value.h"

struct hstore_pair {
    struct value key, value; /* text; the value may be NULL */
};

struct hstore {
    struct hstore_pair *pairs;
    size_t count;
};

/* Takes the next pair off a value's bytes; false at the end. */
bool hstore_next(struct reader *in, struct hstore_pair *out);
struct hstore hstore_of(struct arena *arena, struct value value);
const struct hstore_pair *hstore_find(struct hstore store, struct bytes key); /* or NULL */
void hstore_add(struct arena *arena, struct hstore *store, struct value key, struct value value);
/* The pairs may be in any order. Of those with one key, the first is kept. */
bool hstore_make(struct sql_context *context, struct hstore store, struct value *out);
/* With `loose`, what looks like a number or a boolean becomes one. */
void hstore_put_json(struct value value, bool loose, struct buf *out);

#endif
