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
/* Reads a part of each row's signs. NULL if they are empty, or do not suit the query. A higher effort rules out fewer rows. */
struct sign_query *sign_query_new(struct arena *arena, struct bytes bytes, const struct code_query *coded,
                                  unsigned effort);
/* Chooses the most promising blocks of rows that have not been read: about `count_max`, or all if they are fewer. Returns how
 * many. From one call of these two functions to the next, `score_max` must not rise. */
size_t sign_query_choose(struct sign_query *query, size_t count_max, double score_max);
/* Reads the next chosen block. Lists those of its rows whose score may well be at most `score_max`, in no order. */
size_t sign_query_read(struct sign_query *query, double score_max, uint32_t out[BLOCK_ROWS]);

#endif
