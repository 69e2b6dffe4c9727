/* index_reader.h - reads the entries of indexes within the bounds of plans.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   gives the _id of each entry, so a document may come several times. It counts in keys_examined.
 * Ownership: a reader has memory of its own, a page for each run, and borrows the plans.
 * Errors:    in the collection's context. */
#ifndef CAIRN_DOCUMENT_INDEX_INDEX_READER_H
#define CAIRN_DOCUMENT_INDEX_INDEX_READER_H

#include "document/index/collection_plan.h"

struct index_reader;
/* With `merges`, all plans give the same order, and so does the reader. Otherwise it reads one after the other.
 * `expected` is how many entries the caller is likely to take, and is not 0. */
struct index_reader *index_reader_new(struct collection *collection, struct plan_list plans, bool merges,
                                      size_t expected);
void index_reader_free(struct index_reader *reader); /* NULL is fine */

enum reader_step {
    READER_ENTRY, /* the key of its _id is valid until the next step */
    READER_BUSY,  /* it has read at most a page, and has no entry yet */
    READER_END,   /* also after an error */
};
enum reader_step index_reader_step(struct index_reader *reader, struct bytes *out_id);

/* For a reader of one plan that does not merge. Gives the key of this field in the last entry. */
struct bytes index_reader_key(const struct index_reader *reader, size_t field);
/* Passes over the entries that equal the last one up to and including this field. All fields must ascend. */
void index_reader_skip(struct index_reader *reader, size_t field);

#endif
