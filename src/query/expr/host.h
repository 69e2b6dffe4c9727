/* host.h - what the query engine needs from the session that runs it. query/session defines these functions.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_QUERY_EXPR_HOST_H
#define CAIRN_QUERY_EXPR_HOST_H

#include "base/status.h"

struct data_session;
struct sql_context;
struct sql_error;
struct sql_session;

enum memory_kind { MEMORY_PINNED, MEMORY_SPILLABLE, MEMORY_KINDS };

/* The memory for the operators of all statements on one node. All its shards use it. */
struct query_budget {
    size_t bytes_max;
    _Atomic size_t bytes[MEMORY_KINDS];
};

enum distribution_setting { DISTRIBUTE_AUTO, DISTRIBUTE_ALWAYS, DISTRIBUTE_NEVER };
enum join_setting { JOINS_AUTO, JOINS_BROADCAST, JOINS_SHUFFLE };

struct query_settings {
    size_t memory_bytes_max; /* for the operators of one statement */
    enum distribution_setting distribute;
    enum join_setting distributed_joins;
    /* The planner avoids a method that is disabled where there is another: enable_hashjoin, enable_nestloop,
     * enable_seqscan and enable_indexscan. */
    bool hash_join_disabled, nested_loop_disabled, table_scan_disabled, index_scan_disabled;
};

const struct query_settings *sql_session_query_settings(struct sql_session *session);

struct query_budget *sql_session_budget(struct sql_session *session); /* NULL: there is none */
struct data_session *sql_session_data(struct sql_session *session);
size_t sql_session_node_count(struct sql_session *session); /* that are up */

/* What SQL functions see of the session: time zone, transaction time, and so on. */
struct sql_context *sql_session_context(struct sql_session *session);

/* Called for each batch of rows. Lets the event loop run if the fiber has used its time, and fails if the statement
 * was cancelled or timed out. */
bool sql_session_poll(struct sql_session *session, struct sql_error *err);

uint64_t sql_session_clock_ns(struct sql_session *session); /* monotonic, read afresh: for EXPLAIN ANALYZE */

#endif
