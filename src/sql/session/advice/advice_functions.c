/* advice_functions.c - the table of the SQL functions that say why statements are slow, and what to do about it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/expr/lsn_lag.h"
#include "sql/session/activity/replication_lag.h"
#include "sql/session/activity/statement_stats.h"
#include "sql/session/advice/capacity.h"
#include "sql/session/advice/index_advice.h"
#include "sql/session/advice/load.h"
#include "sql/session/advice/query_settings.h"

enum { VOLATILE = FUNCTION_SESSION | FUNCTION_VOLATILE, CHANGES = VOLATILE | FUNCTION_TAKES_NULL };
#define LISTING(name, implementation, list) \
    SQL_SET(name, implementation, TYPE_RECORD, (TYPE_NONE), .flags = VOLATILE, .columns = (list))

const struct function advice_functions[] = {
    LISTING("pg_stat_get_statement_work", statement_stats_rows, statement_work_columns),
    LISTING("pg_stat_get_statements_info", statement_stats_info, statement_info_columns),
    SQL_FUNCTION("pg_stat_statements_reset", statement_stats_reset, TYPE_VOID, (TYPE_OID, TYPE_OID, TYPE_INT8),
                 .flags = VOLATILE),
    SQL_FUNCTION(LSN_LAG, replication_lag_bytes, TYPE_NUMERIC, (TYPE_PG_LSN, TYPE_PG_LSN),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION | FUNCTION_HIDDEN),
    LISTING("pg_stat_get_slot_senders", replication_lag_senders, sender_columns),
    SQL_FUNCTION("cairn.set_query_setting", query_settings_set, TYPE_VOID, (TYPE_INT8, TYPE_TEXT, TYPE_TEXT),
                 .flags = CHANGES),
    SQL_FUNCTION("cairn.reset_query_settings", query_settings_reset, TYPE_VOID, (TYPE_INT8), .flags = CHANGES),
    SQL_FUNCTION("cairn.reset_query_settings", query_settings_reset, TYPE_VOID, (TYPE_INT8, TYPE_TEXT),
                 .flags = CHANGES),
    LISTING("cairn.query_settings", query_settings_rows, query_settings_columns),
    LISTING("cairn.advise_indexes", index_advice_rows, index_advice_columns),
    LISTING("cairn.advise_capacity", capacity_rows, capacity_columns),
    LISTING("cairn.node_load", load_rows, node_load_columns),
    LISTING("cairn.hot_partitions", load_rows, hot_partition_columns),
    LISTING("cairn.hot_keys", load_rows, hot_key_columns),
    {0},
};
