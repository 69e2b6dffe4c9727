/* statement_stats.h - how often and how long each kind of statement has run: pg_stat_statements.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   statements are of one kind if they differ only in constants, comments, white space and the lengths of lists. Each shard counts
 *            for itself, in memory, by kind, user and database. The view adds up the shards.
 * Threading: the shard's loop. The two SQL functions block. */
#ifndef CAIRN_SQL_SESSION_ACTIVITY_STATEMENT_STATS_H
#define CAIRN_SQL_SESSION_ACTIVITY_STATEMENT_STATS_H

#include "data/request_kinds.h"
#include "scalar/func/func.h"

struct sql_engine;
struct sql_session;
struct statement;

struct statement_stats {
    struct request_kinds kinds;
    struct buf text; /* scratch */
};

/* Around each part of a statement's run. Only a part that succeeded is counted. */
void statement_stats_begin(struct sql_session *session, struct statement *statement);
void statement_stats_count(struct sql_session *session, bool is_first_part, uint64_t took_ns, uint64_t rows);

struct request_kinds *statement_stats_kinds(struct sql_engine *engine);
void statement_stats_deinit(struct statement_stats *stats);

/* These two cover the other protocols too (data/backends.h). */
void statement_stats_put(struct sql_engine *engine, struct buf *out); /* answers ASK_STATEMENTS */
void statement_stats_clear(struct sql_engine *engine);

extern const struct function_column statement_stats_columns[];
bool statement_stats_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);
bool statement_stats_reset(struct call *call, const struct value *arguments, struct value *out);

#endif
