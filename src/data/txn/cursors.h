/* cursors.h - reads the first pages of several cursors (data.h) in one round trip, with one request to each partition.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_TXN_CURSORS_H
#define CAIRN_DATA_TXN_CURSORS_H

#include "data/data.h"

/* The cursors belong to one session, and have not been read. It changes nothing in what data_next returns, and does
 * nothing outside a transaction. Its errors are those of data_next. */
enum status data_cursors_start(struct data_cursor *const *cursors, size_t count, struct error *err);
/* Promises that the statement reads nothing but this cursor, which has not been read. At READ COMMITTED, a range that lies in one
 * partition is then read without asking for a snapshot first. Does not block. */
void data_cursor_set_only_read(struct data_cursor *c);
/* Has a worker read even the first page, if that is large, so that no copy of it stays in the row cache. Does not block. */
void data_cursor_set_bulk(struct data_cursor *c);
/* The cursor may leave out the keys before this one; in reverse, those from it on. Its next page then does not grow.
 * Does not block. */
void data_cursor_skip(struct data_cursor *c, struct bytes key);
/* Whether the cursor has a page, or has ended. Does not block. */
bool data_cursor_is_ready(const struct data_cursor *c);

#endif
