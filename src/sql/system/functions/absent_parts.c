/* absent_parts.c - the functions that ask about a part of PostgreSQL that Cairn does not have.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each answers as a PostgreSQL would in which that part has never done anything. A function that would put the part to work
 * is not here, and so is refused. */
#include "scalar/func/support.h"
#include "sql/system/catalogs/statistics_catalogs.h"

/* Also false, 0.0, and the result of a function that returns nothing. */
static bool zero(struct call *call, const struct value *args, struct value *out)
{
    return give(out, call->result_type == TYPE_VOID ? value_string("") : value_int(0));
}

static bool unknown(struct call *call, const struct value *args, struct value *out) { return give(out, value_null()); }

static bool no_rows(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    return end_of_set(state);
}

static bool not_in_recovery(struct call *call, const struct value *args, struct value *out)
{
    return sql_fail(call->context->error, "55000", "recovery is not in progress");
}

static bool no_commit_times(struct call *call, const struct value *args, struct value *out)
{
    return sql_fail(call->context->error, "55000",
                    "could not get commit timestamp data: track_commit_timestamp is off");
}

static const struct function_column file_columns[] = {
    {"name", TYPE_TEXT}, {"size", TYPE_INT8}, {"modification", TYPE_TIMESTAMPTZ}, {0}};
static const struct function_column prepared_columns[] = {
    {"transaction", TYPE_XID}, {"gid", TYPE_TEXT}, {"prepared", TYPE_TIMESTAMPTZ},
    {"ownerid", TYPE_OID},     {"dbid", TYPE_OID}, {0}};

#define ANSWER(name, answer, type, ...) SQL_FUNCTION(name, answer, type, (__VA_ARGS__), .flags = FUNCTION_STABLE)
#define NO_FILES(name, parameter) \
    SQL_SET(name, no_rows, TYPE_RECORD, (parameter), .flags = FUNCTION_STABLE, .columns = file_columns)

const struct function absent_part_functions[] = {
    /* Pages, their cache and its writers. */
    ANSWER("pg_stat_get_bgwriter_buf_written_checkpoints", zero, TYPE_INT8, TYPE_NONE),
    ANSWER("pg_stat_get_bgwriter_buf_written_clean", zero, TYPE_INT8, TYPE_NONE),
    ANSWER("pg_stat_get_bgwriter_maxwritten_clean", zero, TYPE_INT8, TYPE_NONE),
    ANSWER("pg_stat_get_bgwriter_requested_checkpoints", zero, TYPE_INT8, TYPE_NONE),
    ANSWER("pg_stat_get_bgwriter_timed_checkpoints", zero, TYPE_INT8, TYPE_NONE),
    ANSWER("pg_stat_get_buf_alloc", zero, TYPE_INT8, TYPE_NONE),
    ANSWER("pg_stat_get_buf_fsync_backend", zero, TYPE_INT8, TYPE_NONE),
    ANSWER("pg_stat_get_buf_written_backend", zero, TYPE_INT8, TYPE_NONE),
    ANSWER("pg_stat_get_checkpoint_sync_time", zero, TYPE_FLOAT8, TYPE_NONE),
    ANSWER("pg_stat_get_checkpoint_write_time", zero, TYPE_FLOAT8, TYPE_NONE),
    ANSWER("pg_stat_get_blocks_fetched", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_blocks_hit", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_db_blocks_fetched", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_db_blocks_hit", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_xact_blocks_fetched", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_xact_blocks_hit", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_tuples_hot_updated", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_xact_tuples_hot_updated", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_db_blk_read_time", zero, TYPE_FLOAT8, TYPE_OID),
    ANSWER("pg_stat_get_db_blk_write_time", zero, TYPE_FLOAT8, TYPE_OID),
    ANSWER("pg_stat_get_db_checksum_failures", unknown, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_db_checksum_last_failure", unknown, TYPE_TIMESTAMPTZ, TYPE_OID),
    ANSWER("pg_stat_reset_shared", zero, TYPE_VOID, TYPE_TEXT),
    ANSWER("pg_stat_reset_slru", zero, TYPE_VOID, TYPE_TEXT),
    ANSWER("pg_column_compression", unknown, TYPE_TEXT, TYPE_ANY),

    /* Vacuum, and the work that waits for it. */
    ANSWER("pg_stat_get_vacuum_count", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_autovacuum_count", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_autoanalyze_count", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_dead_tuples", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_ins_since_vacuum", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_last_vacuum_time", unknown, TYPE_TIMESTAMPTZ, TYPE_OID),
    ANSWER("pg_stat_get_last_autovacuum_time", unknown, TYPE_TIMESTAMPTZ, TYPE_OID),
    ANSWER("pg_stat_get_last_autoanalyze_time", unknown, TYPE_TIMESTAMPTZ, TYPE_OID),
    ANSWER("mxid_age", zero, TYPE_INT4, TYPE_XID),
    ANSWER("gin_clean_pending_list", zero, TYPE_INT8, TYPE_REGCLASS),

    /* Standbys and replication origins. */
    ANSWER("pg_stat_get_db_conflict_all", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_db_conflict_bufferpin", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_db_conflict_lock", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_db_conflict_snapshot", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_db_conflict_startup_deadlock", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_db_conflict_tablespace", zero, TYPE_INT8, TYPE_OID),
    ANSWER("pg_is_wal_replay_paused", not_in_recovery, TYPE_BOOL, TYPE_NONE),
    ANSWER("pg_promote", not_in_recovery, TYPE_BOOL, TYPE_NONE),
    ANSWER("pg_promote", not_in_recovery, TYPE_BOOL, TYPE_BOOL, TYPE_INT4),
    ANSWER("pg_get_wal_replay_pause_state", not_in_recovery, TYPE_TEXT, TYPE_NONE),
    ANSWER("pg_wal_replay_pause", not_in_recovery, TYPE_VOID, TYPE_NONE),
    ANSWER("pg_wal_replay_resume", not_in_recovery, TYPE_VOID, TYPE_NONE),
    ANSWER("pg_replication_origin_oid", unknown, TYPE_OID, TYPE_TEXT),
    ANSWER("pg_replication_origin_session_is_setup", zero, TYPE_BOOL, TYPE_NONE),

    /* PostgreSQL's files. */
    NO_FILES("pg_ls_archive_statusdir", TYPE_NONE),
    NO_FILES("pg_ls_logdir", TYPE_NONE),
    NO_FILES("pg_ls_logicalmapdir", TYPE_NONE),
    NO_FILES("pg_ls_logicalsnapdir", TYPE_NONE),
    NO_FILES("pg_ls_waldir", TYPE_NONE),
    NO_FILES("pg_ls_tmpdir", TYPE_NONE),
    NO_FILES("pg_ls_tmpdir", TYPE_OID),
    ANSWER("pg_relation_filepath", unknown, TYPE_TEXT, TYPE_REGCLASS),
    ANSWER("pg_current_logfile", unknown, TYPE_TEXT, TYPE_NONE),
    ANSWER("pg_current_logfile", unknown, TYPE_TEXT, TYPE_TEXT),
    ANSWER("pg_rotate_logfile", zero, TYPE_BOOL, TYPE_NONE),

    /* What is switched off by a setting. */
    ANSWER("pg_stat_get_function_calls", unknown, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_xact_function_calls", unknown, TYPE_INT8, TYPE_OID),
    ANSWER("pg_stat_get_function_self_time", unknown, TYPE_FLOAT8, TYPE_OID),
    ANSWER("pg_stat_get_function_total_time", unknown, TYPE_FLOAT8, TYPE_OID),
    ANSWER("pg_stat_get_xact_function_self_time", unknown, TYPE_FLOAT8, TYPE_OID),
    ANSWER("pg_stat_get_xact_function_total_time", unknown, TYPE_FLOAT8, TYPE_OID),
    ANSWER("pg_stat_reset_single_function_counters", zero, TYPE_VOID, TYPE_OID),
    ANSWER("pg_stat_get_snapshot_timestamp", unknown, TYPE_TIMESTAMPTZ, TYPE_NONE),
    ANSWER("pg_xact_commit_timestamp", no_commit_times, TYPE_TIMESTAMPTZ, TYPE_XID),
    ANSWER("pg_jit_available", zero, TYPE_BOOL, TYPE_NONE),
    SQL_SET("pg_prepared_xact", no_rows, TYPE_RECORD, (TYPE_NONE), .flags = FUNCTION_STABLE,
            .columns = prepared_columns),

    /* Counts that wait to be published, a queue of notifications that can fill up, and extended statistics. */
    ANSWER("pg_stat_force_next_flush", zero, TYPE_VOID, TYPE_NONE),
    ANSWER("pg_notification_queue_usage", zero, TYPE_FLOAT8, TYPE_NONE),
    SQL_FUNCTION("pg_get_statisticsobjdef_expressions", get_statistics_expressions, TYPE_TEXT_ARRAY, (TYPE_OID),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    {0},
};
