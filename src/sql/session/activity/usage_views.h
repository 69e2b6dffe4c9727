/* usage_views.h - the functions behind pg_stat_user_tables, pg_stat_user_indexes and pg_stat_database.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   adds up what the shards of all nodes that are up have counted (catalog/txn/usage.h), and resets it. A statement asks
 *            them once, however many tables it shows.
 * Threading: the session's fiber, except for usage_respond and usage_sweep. */
#ifndef CAIRN_SQL_SESSION_ACTIVITY_USAGE_VIEWS_H
#define CAIRN_SQL_SESSION_ACTIVITY_USAGE_VIEWS_H

#include "scalar/func/func.h"
#include "sql/catalog/txn/usage.h"

/* The variant of each of these three is an enum usage_count, and the argument an oid. A count that is not kept is NULL. */
bool usage_of_object(struct call *call, const struct value *arguments, struct value *out);
bool usage_through_indexes(struct call *call, const struct value *arguments, struct value *out); /* of a table */
bool usage_of_database(struct call *call, const struct value *arguments, struct value *out);

/* Of the session's database; or with an argument, of that table or index. */
bool usage_reset(struct call *call, const struct value *arguments, struct value *out);
bool usage_of_sessions(struct call *call, const struct value *arguments, struct value *out);
bool usage_clear_snapshot(struct call *call, const struct value *arguments, struct value *out);
void usage_forget_gathered(struct sql_session *session); /* between statements */

void usage_respond(struct sql_engine *engine, struct bytes question, struct buf *answer); /* to ASK_USAGE */
void usage_sweep(struct sql_engine *engine); /* usage_sweep.c; see sql_callbacks.sweep_usage */

/* The counts of a table or an index by enum usage_count, until the statement ends; NULL if all are 0. */
bool usage_counts_of(struct sql_txn *txn, uint32_t oid, const uint64_t **out, struct sql_error *err);

/* Appends every shard's sample of the transactions in the session's database. */
bool usage_gather_writes(struct sql_txn *txn, struct buf *out, struct sql_error *err);

#endif
