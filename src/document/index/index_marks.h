/* index_marks.h - which fields of an index have arrays.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a document with arrays has a mark in the index, which changes in the same transaction as its entries. So the
 *          answers hold for the reader's snapshot, and writers share no key. README.md has the two forms of a mark. */
#ifndef CAIRN_DOCUMENT_INDEX_INDEX_MARKS_H
#define CAIRN_DOCUMENT_INDEX_INDEX_MARKS_H

#include "document/collection.h"

enum { INDEX_FIELDS_MAX = 32 };

/* The key of the mark of a document that has so many entries in the index. Empty if it needs none. */
struct bytes index_mark(struct doc_context *context, const struct collection_index *index, struct bson document,
                        size_t entry_count, struct bytes id_key);

/* Set the first two fields. The marks are read at the first question, which blocks. */
struct index_arrays {
    struct collection *collection;
    const struct collection_index *index;
    bool is_read;
    uint8_t depths[INDEX_FIELDS_MAX]; /* how many parts of each field's path lead to its deepest array; 0: none */
};

/* Whether the field at this position may have several keys in one element of an array at this depth, or with depth 0
 * in one document. */
bool index_may_have_several(struct index_arrays *arrays, size_t position, unsigned depth);
bool index_may_have_array(struct index_arrays *arrays, size_t position); /* even one with a single key */

#endif
