/* statement_stats.h - how often and how long each kind of statement has run: pg_stat_statements.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   statements are of one kind if they differ only in constants, comments, white space and the lengths of lists. Each shard counts
 *            for itself, in memory, by kind, user and database. The view adds up the shards.
 * Threading: the shard's loop. The SQL functions block. */
#ifndef CAIRN_SQL_SESSION_ACTIVITY_STATEMENT_STATS_H
#define CAIRN_SQL_SESSION_ACTIVITY_STATEMENT_STATS_H

#include "data/request_kinds.h"
#include "scalar/func/func.h"

struct sql_engine;
struct sql_session;
struct statement;

struct statement_stats {
    struct request_kinds kinds;
    struct buf text;  /* scratch */
    int64_t reset_us; /* when all figures were last reset; 0: never */
};

/* That of pg_stat_statements. Stored settings and the record name statements by it, so it must never change. */
uint64_t statement_query_id(struct sql_engine *engine, struct statement *statement);
uint64_t query_id_of_text(struct sql_engine *engine, struct bytes text);

/* Around each part of a statement's run. Only a part that succeeded is counted. */
void statement_stats_begin(struct sql_session *session, struct statement *statement);
void statement_stats_count(struct sql_session *session, bool is_first_part, uint64_t took_ns, uint64_t rows);

struct request_kinds *statement_stats_kinds(struct sql_engine *engine);
void statement_stats_deinit(struct statement_stats *stats);

/* Answers the questions about statements (answers.h), for the other protocols too (data/backends.h). Ignores all others. */
void statement_stats_respond(struct sql_engine *engine, struct bytes question, struct buf *answer);

extern const struct function_column statement_stats_columns[], statement_work_columns[], statement_info_columns[];
/* With either of the first two lists of columns. */
bool statement_stats_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);
bool statement_stats_info(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);
/* It takes up to three arguments: the oids of a user and of a database, and a query id. */
bool statement_stats_reset(struct call *call, const struct value *arguments, struct value *out);

#endif
