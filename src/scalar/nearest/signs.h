/* signs.h - one bit for each dimension of a segment's vectors, which rules out most rows that are far from a query.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   unlike the bounds of codes.h, these are only likely to hold, so a search that uses them is approximate.
 * Ownership: a query borrows the signs, and lies in its arena.
 * Threading: pure. */
#ifndef CAIRN_SCALAR_NEAREST_SIGNS_H
#define CAIRN_SCALAR_NEAREST_SIGNS_H

#include "scalar/column/packed_column.h"
#include "scalar/nearest/codes.h"

bool signs_can_serve(const struct code_query *query);
/* It takes microseconds for each row. It leaves `out` empty if the codes are few or short. */
void signs_make(struct vector_space space, const struct packed_column *codes, size_t count, struct buf *out);

struct sign_query;
/* NULL if the signs are empty, or do not suit the query. A higher effort rules out fewer rows. */
const struct sign_query *sign_query_new(struct arena *arena, struct bytes bytes, const struct code_query *coded,
                                        unsigned effort);
/* A bit for each of the rows from block * BLOCK_ROWS on, which is clear if its score is unlikely to be at most `score_max`. */
uint32_t sign_query_block(const struct sign_query *query, size_t block, double score_max);

#endif
