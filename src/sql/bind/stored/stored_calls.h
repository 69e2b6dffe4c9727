/* stored_calls.h - which routines a stored text calls. Its names alone do not tell, since routines share names.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_STORED_STORED_CALLS_H
#define CAIRN_SQL_BIND_STORED_STORED_CALLS_H

#include "sql/catalog/description.h"
#include "sql/catalog/txn/txn.h"

/* Appends their oids, as uint32_t. The text is one of the owner's, or NULL. */
void stored_calls(struct sql_txn *txn, const struct relation *owner, const char *text, struct buf *out);

/* The results and dependencies of a stored query, whatever the user may read. It has no results if it can't be bound, as one
 * over files can't. It is in bind.c. */
struct sql_context;
struct query_description stored_query_describe(const struct sql_context *context, const char *text,
                                               struct arena *arena);

#endif
