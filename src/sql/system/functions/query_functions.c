/* query_functions.c - the functions that are short queries over the system relations.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/functions/query_functions.h"

#include "sql/catalog/settings/announced_version.h"

static const struct function_column sequence_columns[] = {
    {"start_value", TYPE_INT8},  {"minimum_value", TYPE_INT8}, {"maximum_value", TYPE_INT8}, {"increment", TYPE_INT8},
    {"cycle_option", TYPE_BOOL}, {"cache_size", TYPE_INT8},    {"data_type", TYPE_OID},      {0}};
static const struct function_column extension_columns[] = {
    {"name", TYPE_NAME}, {"default_version", TYPE_TEXT}, {"comment", TYPE_TEXT}, {0}};
static const struct function_column version_columns[] = {
    {"name", TYPE_NAME},           {"version", TYPE_TEXT},     {"superuser", TYPE_BOOL},
    {"trusted", TYPE_BOOL},        {"relocatable", TYPE_BOOL}, {"schema", TYPE_NAME},
    {"requires", TYPE_NAME_ARRAY}, {"comment", TYPE_TEXT},     {0}};
static const struct function_column published_columns[] = {
    {"pubid", TYPE_OID}, {"relid", TYPE_OID}, {"attrs", TYPE_INT2VECTOR}, {"qual", TYPE_PG_NODE_TREE}, {0}};

static const char *statements_query(struct sql_context *context, const struct value *args)
{
    const struct relation *view = catalog_of_version("pg_stat_statements", POSTGRESQL_15);
    const char *list = "";
    for (size_t i = 0; i < view->column_count; i++) {
        bool is_left_out = args[0].i == 0 && strcmp(view->columns[i].name, "query") == 0;
        list = arena_printf(context->arena, "%s%s%s", list, i != 0 ? ", " : "",
                            is_left_out ? "NULL" : view->columns[i].name);
    }
    return arena_printf(context->arena, "SELECT %s FROM pg_stat_statements", list);
}

/* clang-format off */
#define ROWS_OF(name, relation) {name, TYPE_RECORD, .view = (relation)}
/* The number of a backend is its process id. */
#define OF_BACKEND(name, type, column) \
    {"pg_stat_get_backend_" name, type, {TYPE_INT4}, "SELECT " column " FROM pg_stat_activity WHERE pid = $1"}
#define DEFAULT_TABLESPACE_SIZE "SELECT (SELECT sum(pg_database_size(datname)) FROM pg_database) FROM pg_tablespace "

const struct query_function catalog_query_functions[] = {
    ROWS_OF("pg_show_all_settings", "pg_settings"),
    ROWS_OF("pg_show_all_file_settings", "pg_file_settings"),
    ROWS_OF("pg_show_replication_origin_status", "pg_replication_origin_status"),
    ROWS_OF("pg_config", "pg_config"),
    ROWS_OF("pg_hba_file_rules", "pg_hba_file_rules"),
    ROWS_OF("pg_ident_file_mappings", "pg_ident_file_mappings"),
    ROWS_OF("pg_get_backend_memory_contexts", "pg_backend_memory_contexts"),
    ROWS_OF("pg_get_shmem_allocations", "pg_shmem_allocations"),
    ROWS_OF("pg_timezone_abbrevs", "pg_timezone_abbrevs"),
    ROWS_OF("pg_timezone_names", "pg_timezone_names"),
    ROWS_OF("pg_stat_get_archiver", "pg_stat_archiver"),
    ROWS_OF("pg_stat_get_recovery_prefetch", "pg_stat_recovery_prefetch"),
    ROWS_OF("pg_stat_get_slru", "pg_stat_slru"),
    ROWS_OF("pg_stat_get_wal", "pg_stat_wal"),
    {"pg_stat_get_wal_receiver", TYPE_RECORD, {0}, "SELECT r.* FROM (SELECT) one LEFT JOIN pg_stat_wal_receiver r ON true",
     .view = "pg_stat_wal_receiver"},
    {"pg_available_extensions", TYPE_RECORD, {0}, "SELECT name, default_version, comment FROM pg_available_extensions",
     .columns = extension_columns},
    {"pg_available_extension_versions", TYPE_RECORD, {0},
     "SELECT name, version, superuser, trusted, relocatable, schema, requires, comment "
     "FROM pg_available_extension_versions", .columns = version_columns},

    {"pg_stat_get_backend_idset", TYPE_INT4, {0}, "SELECT pid FROM pg_stat_activity", .is_set = true},
    OF_BACKEND("activity", TYPE_TEXT, "query"),
    OF_BACKEND("activity_start", TYPE_TIMESTAMPTZ, "query_start"),
    OF_BACKEND("client_addr", TYPE_INET, "client_addr"),
    OF_BACKEND("client_port", TYPE_INT4, "client_port"),
    OF_BACKEND("dbid", TYPE_OID, "datid"),
    OF_BACKEND("pid", TYPE_INT4, "pid"),
    OF_BACKEND("start", TYPE_TIMESTAMPTZ, "backend_start"),
    OF_BACKEND("userid", TYPE_OID, "usesysid"),
    OF_BACKEND("wait_event", TYPE_TEXT, "wait_event"),
    OF_BACKEND("wait_event_type", TYPE_TEXT, "wait_event_type"),
    OF_BACKEND("xact_start", TYPE_TIMESTAMPTZ, "xact_start"),
    {"pg_stat_get_db_numbackends", TYPE_INT4, {TYPE_OID}, "SELECT count(*) FROM pg_stat_activity WHERE datid = $1"},
    {"pg_stat_get_bgwriter_stat_reset_time", TYPE_TIMESTAMPTZ, {0}, "SELECT stats_reset FROM pg_stat_bgwriter"},
    {"pg_isolation_test_session_is_blocked", TYPE_BOOL, {TYPE_INT4, TYPE_INT4_ARRAY},
     "SELECT pg_blocking_pids($1) && $2", FUNCTION_VOLATILE},
    {"pg_safe_snapshot_blocking_pids", TYPE_INT4_ARRAY, {TYPE_INT4}, "SELECT '{}'"}, /* no reader waits for one */
    {"pg_sleep_until", TYPE_VOID, {TYPE_TIMESTAMPTZ},
     "SELECT pg_sleep(date_part('epoch', $1) - date_part('epoch', clock_timestamp()))", FUNCTION_VOLATILE},
    {"pg_sleep_for", TYPE_VOID, {TYPE_INTERVAL}, "SELECT pg_sleep_until(clock_timestamp() + $1)", FUNCTION_VOLATILE},
    {"getpgusername", TYPE_NAME, {0}, "SELECT current_user"},

    {"pg_database_size", TYPE_INT8, {TYPE_OID}, "SELECT pg_database_size(datname) FROM pg_database WHERE oid = $1",
     FUNCTION_VOLATILE},
    {"pg_tablespace_size", TYPE_INT8, {TYPE_OID}, DEFAULT_TABLESPACE_SIZE "WHERE oid = $1", FUNCTION_VOLATILE},
    {"pg_tablespace_size", TYPE_INT8, {TYPE_NAME}, DEFAULT_TABLESPACE_SIZE "WHERE spcname = $1", FUNCTION_VOLATILE,
     .if_empty = "the tablespace does not exist"},
    {"pg_tablespace_databases", TYPE_OID, {TYPE_OID}, "SELECT oid FROM pg_database WHERE dattablespace = $1",
     .is_set = true},
    {"pg_relation_filenode", TYPE_OID, {TYPE_REGCLASS}, "SELECT nullif(relfilenode, 0) FROM pg_class WHERE oid = $1"},
    {"pg_filenode_relation", TYPE_REGCLASS, {TYPE_OID, TYPE_OID},
     "SELECT oid FROM pg_class WHERE nullif(relfilenode, 0) = $2 AND $1 IN (0, 1663)"},
    {"pg_sequence_parameters", TYPE_RECORD, {TYPE_OID},
     "SELECT seqstart, seqmin, seqmax, seqincrement, seqcycle, seqcache, seqtypid FROM pg_sequence WHERE seqrelid = $1",
     .columns = sequence_columns, .if_empty = "no sequence has this oid"},
    {"pg_collation_actual_version", TYPE_TEXT, {TYPE_OID}, "SELECT collversion FROM pg_collation WHERE oid = $1",
     .if_empty = "no collation has this oid"},
    {"pg_database_collation_actual_version", TYPE_TEXT, {TYPE_OID},
     "SELECT datcollversion FROM pg_database WHERE oid = $1", .if_empty = "no database has this oid"},
    {"_pg_index_position", TYPE_INT4, {TYPE_OID, TYPE_INT2},
     "SELECT n FROM pg_index, unnest(indkey) WITH ORDINALITY k(number, n) WHERE indexrelid = $1 AND number = $2"},
    {"pg_get_acl", TYPE_ACLITEM_ARRAY, {TYPE_OID, TYPE_OID, TYPE_INT4},
     "SELECT relacl FROM pg_class WHERE (1259, oid, 0) = ($1, $2, $3) UNION ALL "
     "SELECT attacl FROM pg_attribute WHERE (1259, attrelid, attnum) = ($1, $2, $3) UNION ALL "
     "SELECT proacl FROM pg_proc WHERE (1255, oid) = ($1, $2) UNION ALL "
     "SELECT nspacl FROM pg_namespace WHERE (2615, oid) = ($1, $2)"},
    {"pg_ts_dict_is_visible", TYPE_BOOL, {TYPE_OID}, "SELECT true FROM pg_ts_dict WHERE oid = $1"},
    {"pg_ts_parser_is_visible", TYPE_BOOL, {TYPE_OID}, "SELECT true FROM pg_ts_parser WHERE oid = $1"},
    {"pg_ts_template_is_visible", TYPE_BOOL, {TYPE_OID}, "SELECT true FROM pg_ts_template WHERE oid = $1"},
    /* As from PostgreSQL 16 on. A partition that one of the publications sends as its root is not listed by itself. */
    {"pg_get_publication_tables", TYPE_RECORD, {TYPE_TEXT_ARRAY},
     "WITH t AS (SELECT p.oid, g.* FROM unnest($1) n, pg_get_publication_tables(n) g, pg_publication p WHERE pubname = n) "
     "SELECT * FROM t WHERE NOT EXISTS (SELECT FROM pg_partition_ancestors(t.relid) a "
     "WHERE a.relid <> t.relid AND a.relid IN (SELECT relid FROM t))", .columns = published_columns},
    {"pg_stat_statements", TYPE_RECORD, {TYPE_BOOL}, .flags = FUNCTION_VOLATILE, .view = "pg_stat_statements",
     .write_query = statements_query},
    {"pg_stat_statements_info", TYPE_RECORD, .flags = FUNCTION_VOLATILE, .view = "pg_stat_statements_info"},
    {0},
};
/* clang-format on */
