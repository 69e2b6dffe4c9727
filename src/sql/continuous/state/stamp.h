/* stamp.h - where a change stands in the order of commits.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an epoch writes the effects of many commits in one transaction, which would lose their order. So in a view that
 *            has a sink or another reader, each change carries the stamp of the last input that caused it. The view stores
 *            the stamps beside its rows, and a reader sorts by them. Stamps never affect which rows a view has.
 * Threading: the session's fiber.
 * Errors:    false, with the error in state->err. */
#ifndef CAIRN_SQL_CONTINUOUS_STATE_STAMP_H
#define CAIRN_SQL_CONTINUOUS_STATE_STAMP_H

#include "sql/continuous/state/state.h"

/* Compared as bytes: a timestamp (8, big-endian), and the beginning of a row's key, which orders the rows of one commit. */
struct stamp {
    uint8_t bytes[32];
};

struct stamp stamp_of(hlc_t time, struct bytes key);
static inline struct stamp stamp_later(struct stamp a, struct stamp b)
{
    return memcmp(a.bytes, b.bytes, sizeof a.bytes) >= 0 ? a : b;
}
void stamp_encode(struct stamp stamp, struct buf *out);
struct stamp stamp_decode(struct reader *in);

/* The changes of equal rows, the last one first. An operator that adds up their weights keeps this list, so that each copy of
 * the row keeps its own stamp. */
struct stamp_list {
    struct stamp stamp;
    int64_t weight;
    const struct stamp_list *next;
};

const struct stamp_list *stamp_list_add(struct arena *arena, const struct stamp_list *list, struct stamp stamp,
                                        int64_t weight);
/* Takes the next change with the sign of `weight` off the list, and returns the part of that weight which it accounts for. If
 * there is none, it returns all of the weight, with the earliest stamp. */
int64_t stamp_list_take(const struct stamp_list **list, int64_t weight, struct stamp *out);

/* ---- the stamps in a view's state; an identity is a row's key without the storage id ---- */

bool stamp_store_added(const struct state *state, struct bytes identity, struct stamp stamp);
bool stamp_store_removed(const struct state *state, struct bytes identity, struct stamp stamp, hlc_t now);
/* Deletes the stamps of rows that were removed long ago. `period` begins as 0, and belongs in the checkpoint. */
bool stamps_expire(const struct state *state, uint64_t *period, hlc_t now);
/* Replaces stamps[i] if one is stored at the transaction's snapshot. The keys are identities; a removed row has value.p == NULL. */
bool stamps_load(const struct state *state, const struct data_row *rows, size_t count, struct arena *scratch,
                 struct stamp *stamps);

#endif
