/* catalog_views.c - the relations of pg_catalog that are queries over the others, or have no rows.
 * SPDX-License-Identifier: Apache-2.0 */
#define VIEW_SCHEMA OID_NAMESPACE_CATALOG
#include "sql/system/catalogs/column_statistics.h"
#include "sql/system/catalogs/large_object_catalogs.h"
#include "sql/system/views/archiver_statistics.h"
#include "sql/system/views/views_internal.h"

enum { TYPE_REGTYPE_ARRAY = 2211 };

/* clang-format off */
static struct column pg_authid_columns[] = {
    C(1, oid, OID), C(2, rolname, NAME), C(3, rolsuper, BOOL), C(4, rolinherit, BOOL), C(5, rolcreaterole, BOOL),
    C(6, rolcreatedb, BOOL), C(7, rolcanlogin, BOOL), C(8, rolreplication, BOOL), C(9, rolbypassrls, BOOL),
    C(10, rolconnlimit, INT4), C(11, rolpassword, TEXT), C(12, rolvaliduntil, TIMESTAMPTZ)};
QUERY(1260, pg_authid, pg_authid_columns,
    "SELECT oid, rolname, rolsuper, rolinherit, rolcreaterole, rolcreatedb, rolcanlogin, rolreplication, "
    "rolbypassrls, rolconnlimit, pg_catalog.pg_role_verifier(rolname) rolpassword, rolvaliduntil FROM pg_roles");

static struct column pg_backend_memory_contexts_columns[] = {
    C(1, name, TEXT), C(2, ident, TEXT), C(3, parent, TEXT), C(4, level, INT4), C(5, total_bytes, INT8),
    C(6, total_nblocks, INT8), C(7, free_bytes, INT8), C(8, free_chunks, INT8), C(9, used_bytes, INT8)};
EMPTY(12203, pg_backend_memory_contexts, pg_backend_memory_contexts_columns);

static struct column pg_config_columns[] = {
    C(1, name, TEXT), C(2, setting, TEXT)};
QUERY(12204, pg_config, pg_config_columns,
    "SELECT 'VERSION' AS name, 'PostgreSQL ' || current_setting('server_version') setting");

static struct column pg_cursors_columns[] = {
    C(1, name, TEXT), C(2, statement, TEXT), C(3, is_holdable, BOOL), C(4, is_binary, BOOL), C(5, is_scrollable, BOOL),
    C(6, creation_time, TIMESTAMPTZ)};
QUERY(12205, pg_cursors, pg_cursors_columns,
    "SELECT * FROM pg_cursor()");

static struct column pg_file_settings_columns[] = {
    C(1, sourcefile, TEXT), C(2, sourceline, INT4), C(3, seqno, INT4), C(4, name, TEXT), C(5, setting, TEXT),
    C(6, applied, BOOL), C(7, error, TEXT)};
EMPTY(12206, pg_file_settings, pg_file_settings_columns);

static struct column pg_group_columns[] = {
    C(1, groname, NAME), C(2, grosysid, OID), C(3, grolist, OID_ARRAY)};
QUERY(12207, pg_group, pg_group_columns,
    "SELECT rolname groname, oid grosysid, ARRAY(SELECT member FROM pg_auth_members WHERE roleid = r.oid) grolist "
    "FROM pg_roles r WHERE NOT rolcanlogin");

static struct column pg_hba_file_rules_columns[] = {
    C(1, line_number, INT4), C(2, type, TEXT), C(3, database, TEXT_ARRAY), C(4, user_name, TEXT_ARRAY),
    C(5, address, TEXT), C(6, netmask, TEXT), C(7, auth_method, TEXT), C(8, options, TEXT_ARRAY), C(9, error, TEXT)};
EMPTY(12208, pg_hba_file_rules, pg_hba_file_rules_columns);

static struct column pg_ident_file_mappings_columns[] = {
    C(1, line_number, INT4), C(2, map_name, TEXT), C(3, sys_name, TEXT), C(4, pg_username, TEXT), C(5, error, TEXT)};
EMPTY(12209, pg_ident_file_mappings, pg_ident_file_mappings_columns);

static struct column pg_largeobject_columns[] = {
    C(1, loid, OID), C(2, pageno, INT4), C(3, data, BYTEA)};
VIEW(2613, pg_largeobject, pg_largeobject_columns, .produce = produce_large_pages);

static struct column pg_locks_columns[] = {
    C(1, locktype, TEXT), C(2, database, OID), C(3, relation, OID), C(4, page, INT4), C(5, tuple, INT2),
    C(6, virtualxid, TEXT), C(7, transactionid, XID), C(8, classid, OID), C(9, objid, OID), C(10, objsubid, INT2),
    C(11, virtualtransaction, TEXT), C(12, pid, INT4), C(13, mode, TEXT), C(14, granted, BOOL), C(15, fastpath, BOOL),
    C(16, waitstart, TIMESTAMPTZ)};
QUERY(12211, pg_locks, pg_locks_columns,
    "SELECT CASE WHEN transactionid IS NULL THEN database END AS database, classid, objsubid, pid, mode, granted, "
    "CASE WHEN objsubid IS NULL THEN objid END relation, CASE WHEN objsubid IS NOT NULL THEN objid END objid, "
    "transactionid, CASE WHEN transactionid IS NOT NULL THEN 'transactionid' WHEN objsubid IS NULL THEN 'relation' "
    "ELSE 'advisory' END locktype, false fastpath "
    "FROM pg_lock_status()");

static struct column pg_policies_columns[] = {
    C(1, schemaname, NAME), C(2, tablename, NAME), C(3, policyname, NAME), C(4, permissive, TEXT),
    C(5, roles, NAME_ARRAY), C(6, cmd, TEXT), C(7, qual, TEXT), C(8, with_check, TEXT)};
QUERY(12213, pg_policies, pg_policies_columns,
    "SELECT nspname schemaname, relname tablename, polname policyname, CASE WHEN polpermissive THEN 'PERMISSIVE' ELSE "
    "'RESTRICTIVE' END permissive, CASE polroles WHEN '{0}' THEN '{public}' ELSE ARRAY(SELECT rolname FROM pg_roles "
    "WHERE oid = ANY (polroles) ORDER BY 1) END roles, CASE polcmd WHEN 'r' THEN 'SELECT' WHEN 'a' THEN 'INSERT' WHEN "
    "'w' THEN 'UPDATE' WHEN 'd' THEN 'DELETE' ELSE 'ALL' END cmd, pg_get_expr(polqual, polrelid) qual, "
    "pg_get_expr(polwithcheck, polrelid) with_check FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
    "JOIN pg_policy ON polrelid = c.oid");

static struct column pg_prepared_statements_columns[] = {
    C(1, name, TEXT), C(2, statement, TEXT), C(3, prepare_time, TIMESTAMPTZ), C(4, parameter_types, REGTYPE_ARRAY),
    C(5, from_sql, BOOL), C(6, generic_plans, INT8), C(7, custom_plans, INT8)};
QUERY(12214, pg_prepared_statements, pg_prepared_statements_columns,
    "SELECT name, statement, string_to_array(parameter_types, ',')::oid[]::regtype[] parameter_types, "
    "prepare_time, from_sql, generic_plans, custom_plans FROM pg_prepared_statement()");

static struct column pg_prepared_xacts_columns[] = {
    C(1, transaction, XID), C(2, gid, TEXT), C(3, prepared, TIMESTAMPTZ), C(4, owner, NAME), C(5, database, NAME)};
EMPTY(12215, pg_prepared_xacts, pg_prepared_xacts_columns);

static struct column pg_publication_tables_columns[] = {
    C(1, pubname, NAME), C(2, schemaname, NAME), C(3, tablename, NAME), C(4, attnames, NAME_ARRAY),
    C(5, rowfilter, TEXT)};
QUERY(12216, pg_publication_tables, pg_publication_tables_columns,
    "SELECT p.pubname, n.nspname AS schemaname, c.relname AS tablename, "
    "ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped "
    "AND (t.attrs IS NULL OR attnum = ANY (t.attrs)) ORDER BY attnum) AS attnames, "
    "pg_get_expr(t.qual, t.relid) AS rowfilter "
    "FROM pg_publication p CROSS JOIN LATERAL pg_get_publication_tables(p.pubname::text) t "
    "JOIN pg_class c ON c.oid = t.relid JOIN pg_namespace n ON n.oid = c.relnamespace");

static struct column pg_replication_origin_columns[] = {
    C(1, roident, OID), C(2, roname, TEXT)};
EMPTY(6000, pg_replication_origin, pg_replication_origin_columns);

static struct column pg_replication_origin_status_columns[] = {
    C(1, local_id, OID), C(2, external_id, TEXT), C(3, remote_lsn, PG_LSN), C(4, local_lsn, PG_LSN)};
EMPTY(12218, pg_replication_origin_status, pg_replication_origin_status_columns);

static struct column pg_replication_slots_columns[] = {
    C(1, slot_name, NAME), C(2, plugin, NAME), C(3, slot_type, TEXT), C(4, datoid, OID), C(5, database, NAME),
    C(6, temporary, BOOL), C(7, active, BOOL), C(8, active_pid, INT4), C(9, xmin, XID), C(10, catalog_xmin, XID),
    C(11, restart_lsn, PG_LSN), C(12, confirmed_flush_lsn, PG_LSN), C(13, wal_status, TEXT), C(14, safe_wal_size, INT8),
    C(15, two_phase, BOOL)};
QUERY(12219, pg_replication_slots, pg_replication_slots_columns,
    "SELECT s.*, 'pgoutput'::name AS plugin, 'logical'::text AS slot_type, d.datname AS database, "
    "s.confirmed_flush_lsn AS restart_lsn, false AS two_phase, "
    "CASE WHEN active THEN (SELECT max(pid) FROM pg_stat_get_slot_senders() w WHERE w.slot_name = s.slot_name) END AS active_pid "
    "FROM pg_get_replication_slots() s JOIN pg_database d ON d.oid = s.datoid");

static struct column pg_rules_columns[] = {
    C(1, schemaname, NAME), C(2, tablename, NAME), C(3, rulename, NAME), C(4, definition, TEXT)};
EMPTY(12220, pg_rules, pg_rules_columns);

static struct column pg_shadow_columns[] = {
    C(1, usename, NAME), C(2, usesysid, OID), C(3, usecreatedb, BOOL), C(4, usesuper, BOOL), C(5, userepl, BOOL),
    C(6, usebypassrls, BOOL), C(7, passwd, TEXT), C(8, valuntil, TIMESTAMPTZ), C(9, useconfig, TEXT_ARRAY)};
QUERY(12221, pg_shadow, pg_shadow_columns,
    "SELECT usename, usesysid, usecreatedb, usesuper, userepl, usebypassrls, "
    "pg_catalog.pg_role_verifier(usename) passwd, valuntil, useconfig FROM pg_user");

static struct column pg_shdepend_columns[] = {
    C(1, dbid, OID), C(2, classid, OID), C(3, objid, OID), C(4, objsubid, INT4), C(5, refclassid, OID),
    C(6, refobjid, OID), C(7, deptype, CHAR)};
QUERY(1214, pg_shdepend, pg_shdepend_columns,
    "WITH owned (classid, objid, objsubid, owner, acl) AS (SELECT 1259, oid, 0, relowner, relacl FROM pg_class "
    "WHERE relkind NOT IN ('i', 'I', 'c') UNION ALL SELECT 1259, attrelid, attnum, 0, attacl FROM pg_attribute "
    "WHERE attacl IS NOT NULL UNION ALL SELECT 2615, oid, 0, nspowner, nspacl FROM pg_namespace UNION ALL SELECT "
    "1255, oid, 0, proowner, proacl FROM pg_proc UNION ALL SELECT 1247, oid, 0, typowner, NULL FROM pg_type WHERE "
    "typtype IN ('e', 'd') UNION ALL SELECT 826, oid, 0, defaclrole, defaclacl FROM pg_default_acl) SELECT d.oid "
    "dbid, x.*, 1260 refclassid FROM (SELECT classid, objid, objsubid, owner refobjid, 'o' deptype FROM owned UNION "
    "SELECT classid, objid, objsubid, a.grantee, 'a' FROM owned, aclexplode(acl) a WHERE a.grantee <> owner UNION "
    "SELECT 3256, oid, 0, unnest(polroles), 'r' FROM pg_policy) x, pg_database d WHERE datname = current_database() "
    "AND refobjid > 16383");

static struct column pg_shmem_allocations_columns[] = {
    C(1, name, TEXT), C(2, off, INT8), C(3, size, INT8), C(4, allocated_size, INT8)};
EMPTY(12223, pg_shmem_allocations, pg_shmem_allocations_columns);

static struct column pg_stat_activity_columns[] = {
    C(1, datid, OID), C(2, datname, NAME), C(3, pid, INT4), C(4, leader_pid, INT4), C(5, usesysid, OID),
    C(6, usename, NAME), C(7, application_name, TEXT), C(8, client_addr, INET), C(9, client_hostname, TEXT),
    C(10, client_port, INT4), C(11, backend_start, TIMESTAMPTZ), C(12, xact_start, TIMESTAMPTZ),
    C(13, query_start, TIMESTAMPTZ), C(14, state_change, TIMESTAMPTZ), C(15, wait_event_type, TEXT),
    C(16, wait_event, TEXT), C(17, state, TEXT), C(18, backend_xid, XID), C(19, backend_xmin, XID),
    C(20, query_id, INT8), C(21, query, TEXT), C(22, backend_type, TEXT)};
QUERY(12224, pg_stat_activity, pg_stat_activity_columns,
    "SELECT *, (SELECT oid FROM pg_roles WHERE rolname = usename) usesysid, "
    "client_host::inet client_addr FROM pg_stat_get_activity(NULL)");

static struct column pg_stat_all_indexes_columns[] = {
    C(1, relid, OID), C(2, indexrelid, OID), C(3, schemaname, NAME), C(4, relname, NAME), C(5, indexrelname, NAME),
    C(6, idx_scan, INT8), C(7, idx_tup_read, INT8), C(8, idx_tup_fetch, INT8)};
QUERY(12225, pg_stat_all_indexes, pg_stat_all_indexes_columns,
    "SELECT c.oid relid, indexrelid, nspname schemaname, c.relname, i.relname indexrelname, "
    "pg_stat_get_numscans(indexrelid) idx_scan, pg_stat_get_tuples_returned(indexrelid) idx_tup_read, "
    "pg_stat_get_tuples_fetched(indexrelid) idx_tup_fetch FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
    "JOIN pg_index ON indrelid = c.oid JOIN pg_class i ON i.oid = indexrelid WHERE c.relkind <> 'p'");

static struct column pg_stat_all_tables_columns[] = {
    C(1, relid, OID), C(2, schemaname, NAME), C(3, relname, NAME), C(4, seq_scan, INT8), C(5, seq_tup_read, INT8),
    C(6, idx_scan, INT8), C(7, idx_tup_fetch, INT8), C(8, n_tup_ins, INT8), C(9, n_tup_upd, INT8),
    C(10, n_tup_del, INT8), C(11, n_tup_hot_upd, INT8), C(12, n_live_tup, INT8), C(13, n_dead_tup, INT8),
    C(14, n_mod_since_analyze, INT8), C(15, n_ins_since_vacuum, INT8), C(16, last_vacuum, TIMESTAMPTZ),
    C(17, last_autovacuum, TIMESTAMPTZ), C(18, last_analyze, TIMESTAMPTZ), C(19, last_autoanalyze, TIMESTAMPTZ),
    ZERO(20, vacuum_count, INT8), ZERO(21, autovacuum_count, INT8), C(22, analyze_count, INT8),
    ZERO(23, autoanalyze_count, INT8)};
QUERY(12226, pg_stat_all_tables, pg_stat_all_tables_columns,
    "SELECT c.oid relid, nspname schemaname, relname, pg_stat_get_live_tuples(c.oid) n_live_tup, "
    "pg_stat_get_numscans(c.oid) seq_scan, pg_stat_get_tuples_returned(c.oid) seq_tup_read, "
    "pg_stat_get_index_scans(c.oid) idx_scan, pg_stat_get_index_fetches(c.oid) idx_tup_fetch, "
    "pg_stat_get_tuples_inserted(c.oid) n_tup_ins, pg_stat_get_tuples_updated(c.oid) n_tup_upd, "
    "pg_stat_get_last_analyze_time(c.oid) last_analyze, pg_stat_get_mod_since_analyze(c.oid) n_mod_since_analyze, "
    "pg_stat_get_tuples_deleted(c.oid) n_tup_del FROM pg_class c JOIN "
    "pg_namespace n ON n.oid = c.relnamespace WHERE relkind IN ('r', 'm', 'p')");

static struct column pg_stat_archiver_columns[] = {
    ZERO(1, archived_count, INT8), C(2, last_archived_wal, TEXT), C(3, last_archived_time, TIMESTAMPTZ),
    ZERO(4, failed_count, INT8), C(5, last_failed_wal, TEXT), C(6, last_failed_time, TIMESTAMPTZ),
    C(7, stats_reset, TIMESTAMPTZ)};
VIEW(12227, pg_stat_archiver, pg_stat_archiver_columns, .produce = produce_pg_stat_archiver);

static struct column pg_stat_bgwriter_columns[] = {
    ZERO(1, checkpoints_timed, INT8), ZERO(2, checkpoints_req, INT8), ZERO(3, checkpoint_write_time, FLOAT8),
    ZERO(4, checkpoint_sync_time, FLOAT8), ZERO(5, buffers_checkpoint, INT8), ZERO(6, buffers_clean, INT8),
    ZERO(7, maxwritten_clean, INT8), ZERO(8, buffers_backend, INT8), ZERO(9, buffers_backend_fsync, INT8),
    ZERO(10, buffers_alloc, INT8), C(11, stats_reset, TIMESTAMPTZ)};
QUERY(12228, pg_stat_bgwriter, pg_stat_bgwriter_columns,
    "SELECT pg_postmaster_start_time() stats_reset");

static struct column pg_stat_database_columns[] = {
    C(1, datid, OID), C(2, datname, NAME), C(3, numbackends, INT4), C(4, xact_commit, INT8),
    C(5, xact_rollback, INT8), C(6, blks_read, INT8), C(7, blks_hit, INT8), C(8, tup_returned, INT8),
    C(9, tup_fetched, INT8), C(10, tup_inserted, INT8), C(11, tup_updated, INT8), C(12, tup_deleted, INT8),
    ZERO(13, conflicts, INT8), C(14, temp_files, INT8), C(15, temp_bytes, INT8), C(16, deadlocks, INT8),
    C(17, checksum_failures, INT8), C(18, checksum_last_failure, TIMESTAMPTZ), C(19, blk_read_time, FLOAT8),
    C(20, blk_write_time, FLOAT8), C(21, session_time, FLOAT8), C(22, active_time, FLOAT8),
    C(23, idle_in_transaction_time, FLOAT8), C(24, sessions, INT8), C(25, sessions_abandoned, INT8),
    C(26, sessions_fatal, INT8), C(27, sessions_killed, INT8), C(28, stats_reset, TIMESTAMPTZ)};
QUERY(12229, pg_stat_database, pg_stat_database_columns,
    "SELECT d.oid datid, d.datname, count(a.pid) numbackends, pg_stat_get_db_xact_commit(d.oid) xact_commit, "
    "pg_stat_get_db_xact_rollback(d.oid) xact_rollback, pg_stat_get_db_deadlocks(d.oid) deadlocks, "
    "pg_stat_get_db_tuples_returned(d.oid) tup_returned, pg_stat_get_db_tuples_fetched(d.oid) tup_fetched, "
    "pg_stat_get_db_tuples_inserted(d.oid) tup_inserted, pg_stat_get_db_tuples_updated(d.oid) tup_updated, "
    "pg_stat_get_db_sessions(d.oid) sessions, pg_stat_get_db_sessions_fatal(d.oid) sessions_fatal, "
    "pg_stat_get_db_sessions_killed(d.oid) sessions_killed, pg_stat_get_db_session_time(d.oid) session_time, "
    "pg_stat_get_db_active_time(d.oid) active_time, pg_stat_get_db_idle_in_transaction_time(d.oid) "
    "idle_in_transaction_time, "
    "pg_stat_get_db_tuples_deleted(d.oid) tup_deleted FROM pg_database d LEFT JOIN pg_stat_get_activity(NULL) "
    "a ON a.datid = d.oid GROUP BY 1, 2");

static struct column pg_stat_database_conflicts_columns[] = {
    C(1, datid, OID), C(2, datname, NAME), ZERO(3, confl_tablespace, INT8), ZERO(4, confl_lock, INT8),
    ZERO(5, confl_snapshot, INT8), ZERO(6, confl_bufferpin, INT8), ZERO(7, confl_deadlock, INT8)};
QUERY(12230, pg_stat_database_conflicts, pg_stat_database_conflicts_columns,
    "SELECT oid datid, datname FROM pg_database");

static struct column pg_stat_gssapi_columns[] = {
    C(1, pid, INT4), C(2, gss_authenticated, BOOL), C(3, principal, TEXT), C(4, encrypted, BOOL)};
QUERY(12231, pg_stat_gssapi, pg_stat_gssapi_columns,
    "SELECT pid, false gss_authenticated, false encrypted FROM pg_stat_get_activity(NULL) WHERE datid IS NOT NULL");

static struct column pg_stat_progress_analyze_columns[] = {
    C(1, pid, INT4), C(2, datid, OID), C(3, datname, NAME), C(4, relid, OID), C(5, phase, TEXT),
    C(6, sample_blks_total, INT8), C(7, sample_blks_scanned, INT8), C(8, ext_stats_total, INT8),
    C(9, ext_stats_computed, INT8), C(10, child_tables_total, INT8), C(11, child_tables_done, INT8),
    C(12, current_child_table_relid, OID)};
EMPTY(12232, pg_stat_progress_analyze, pg_stat_progress_analyze_columns);

static struct column pg_stat_progress_basebackup_columns[] = {
    C(1, pid, INT4), C(2, phase, TEXT), C(3, backup_total, INT8), C(4, backup_streamed, INT8),
    C(5, tablespaces_total, INT8), C(6, tablespaces_streamed, INT8)};
EMPTY(12233, pg_stat_progress_basebackup, pg_stat_progress_basebackup_columns);

static struct column pg_stat_progress_cluster_columns[] = {
    C(1, pid, INT4), C(2, datid, OID), C(3, datname, NAME), C(4, relid, OID), C(5, command, TEXT), C(6, phase, TEXT),
    C(7, cluster_index_relid, OID), C(8, heap_tuples_scanned, INT8), C(9, heap_tuples_written, INT8),
    C(10, heap_blks_total, INT8), C(11, heap_blks_scanned, INT8), C(12, index_rebuild_count, INT8)};
EMPTY(12234, pg_stat_progress_cluster, pg_stat_progress_cluster_columns);

static struct column pg_stat_progress_vacuum_columns[] = {
    C(1, pid, INT4), C(2, datid, OID), C(3, datname, NAME), C(4, relid, OID), C(5, phase, TEXT),
    C(6, heap_blks_total, INT8), C(7, heap_blks_scanned, INT8), C(8, heap_blks_vacuumed, INT8),
    C(9, index_vacuum_count, INT8), C(10, max_dead_tuples, INT8), C(11, num_dead_tuples, INT8)};
EMPTY(12235, pg_stat_progress_vacuum, pg_stat_progress_vacuum_columns);

static struct column pg_stat_recovery_prefetch_columns[] = {
    C(1, stats_reset, TIMESTAMPTZ), ZERO(2, prefetch, INT8), ZERO(3, hit, INT8), ZERO(4, skip_init, INT8),
    ZERO(5, skip_new, INT8), ZERO(6, skip_fpw, INT8), ZERO(7, skip_rep, INT8), ZERO(8, wal_distance, INT4),
    ZERO(9, block_distance, INT4), ZERO(10, io_depth, INT4)};
QUERY(12236, pg_stat_recovery_prefetch, pg_stat_recovery_prefetch_columns,
    "SELECT pg_postmaster_start_time() stats_reset");

static struct column pg_stat_replication_columns[] = {
    C(1, pid, INT4), C(2, usesysid, OID), C(3, usename, NAME), C(4, application_name, TEXT), C(5, client_addr, INET),
    C(6, client_hostname, TEXT), C(7, client_port, INT4), C(8, backend_start, TIMESTAMPTZ), C(9, backend_xmin, XID),
    C(10, state, TEXT), C(11, sent_lsn, PG_LSN), C(12, write_lsn, PG_LSN), C(13, flush_lsn, PG_LSN),
    C(14, replay_lsn, PG_LSN), C(15, write_lag, INTERVAL), C(16, flush_lag, INTERVAL), C(17, replay_lag, INTERVAL),
    ZERO(18, sync_priority, INT4), C(19, sync_state, TEXT), C(20, reply_time, TIMESTAMPTZ)};
QUERY(12237, pg_stat_replication, pg_stat_replication_columns,
    "SELECT w.*, usesysid, usename, application_name, client_addr, client_port, backend_start, 'async'::text AS sync_state "
    "FROM pg_stat_get_slot_senders() w LEFT JOIN pg_stat_activity USING (pid)");

static struct column pg_stat_replication_slots_columns[] = {
    C(1, slot_name, TEXT), C(2, spill_txns, INT8), C(3, spill_count, INT8), C(4, spill_bytes, INT8),
    ZERO(5, stream_txns, INT8), ZERO(6, stream_count, INT8), ZERO(7, stream_bytes, INT8), C(8, total_txns, INT8),
    C(9, total_bytes, INT8), C(10, stats_reset, TIMESTAMPTZ)};
QUERY(12238, pg_stat_replication_slots, pg_stat_replication_slots_columns,
    "SELECT slot_name::text FROM pg_replication_slots");

static struct column pg_stat_slru_columns[] = {
    C(1, name, TEXT), C(2, blks_zeroed, INT8), C(3, blks_hit, INT8), C(4, blks_read, INT8), C(5, blks_written, INT8),
    C(6, blks_exists, INT8), C(7, flushes, INT8), C(8, truncates, INT8), C(9, stats_reset, TIMESTAMPTZ)};
EMPTY(12239, pg_stat_slru, pg_stat_slru_columns);

static struct column pg_stat_ssl_columns[] = {
    C(1, pid, INT4), C(2, ssl, BOOL), C(3, version, TEXT), C(4, cipher, TEXT), C(5, bits, INT4), C(6, client_dn, TEXT),
    C(7, client_serial, NUMERIC), C(8, issuer_dn, TEXT)};
QUERY(12240, pg_stat_ssl, pg_stat_ssl_columns,
    "SELECT pid, current_setting('ssl') ssl FROM pg_stat_get_activity(NULL) WHERE client_port IS NOT NULL");

static struct column pg_stat_statements_columns[] = {
    C(1, userid, OID), C(2, dbid, OID), C(3, toplevel, BOOL), C(4, queryid, INT8), C(5, query, TEXT), ZERO(6, plans, INT8),
    ZERO(7, total_plan_time, FLOAT8), ZERO(8, min_plan_time, FLOAT8), ZERO(9, max_plan_time, FLOAT8),
    ZERO(10, mean_plan_time, FLOAT8), ZERO(11, stddev_plan_time, FLOAT8), C(12, calls, INT8), C(13, total_exec_time, FLOAT8),
    C(14, min_exec_time, FLOAT8), C(15, max_exec_time, FLOAT8), C(16, mean_exec_time, FLOAT8),
    C(17, stddev_exec_time, FLOAT8), C(18, rows, INT8), C(19, shared_blks_hit, INT8), C(20, shared_blks_read, INT8),
    ZERO(21, shared_blks_dirtied, INT8), ZERO(22, shared_blks_written, INT8), ZERO(23, local_blks_hit, INT8),
    ZERO(24, local_blks_read, INT8), ZERO(25, local_blks_dirtied, INT8), ZERO(26, local_blks_written, INT8),
    C(27, temp_blks_read, INT8), C(28, temp_blks_written, INT8), C(29, blk_read_time, FLOAT8),
    ZERO(30, blk_write_time, FLOAT8), C(31, protocol, TEXT), C(32, rows_read, INT8), ZERO(33, temp_blk_read_time, FLOAT8),
    ZERO(34, temp_blk_write_time, FLOAT8), C(35, wal_records, INT8), ZERO(36, wal_fpi, INT8), C(37, wal_bytes, NUMERIC),
    ZERO(38, jit_functions, INT8), ZERO(39, jit_generation_time, FLOAT8), ZERO(40, jit_inlining_count, INT8),
    ZERO(41, jit_inlining_time, FLOAT8), ZERO(42, jit_optimization_count, INT8), ZERO(43, jit_optimization_time, FLOAT8),
    ZERO(44, jit_emission_count, INT8), ZERO(45, jit_emission_time, FLOAT8)};
/* Tools add the time of planning to that of execution, which here includes it. So it is 0, as in PostgreSQL by default. */
QUERY(12400, pg_stat_statements, pg_stat_statements_columns,
    "SELECT *, (SELECT oid FROM pg_roles WHERE rolname = usename) userid, true toplevel, "
    "total_exec_time / calls mean_exec_time, "
    "sqrt(greatest(squares / calls - (total_exec_time / calls) ^ 2, 0)) stddev_exec_time "
    "FROM (SELECT dbid, usename, queryid, protocol, min(query) query, sum(calls)::int8 calls, "
    "sum(rows)::int8 AS rows, "
    "sum(total_ns)::float8 / 1e6 total_exec_time, min(min_ns)::float8 / 1e6 min_exec_time, "
    "max(max_ns)::float8 / 1e6 max_exec_time, sum(squares_ms) squares, sum(rows_read)::int8 rows_read, "
    "sum(blocks_hit)::int8 shared_blks_hit, sum(blocks_read)::int8 shared_blks_read, "
    "sum(read_ns)::float8 / 1e6 blk_read_time, ceil(sum(spilled_bytes) / 8192)::int8 temp_blks_written, "
    "ceil(sum(unspilled_bytes) / 8192)::int8 temp_blks_read FROM pg_stat_get_statement_work() GROUP BY 1, 2, 3, 4) s");

static struct column pg_stat_statements_info_columns[] = {C(1, dealloc, INT8), C(2, stats_reset, TIMESTAMPTZ)};
QUERY(12440, pg_stat_statements_info, pg_stat_statements_info_columns,
    "SELECT coalesce(sum(evictions), 0)::int8 dealloc, coalesce(max(reset_at), pg_postmaster_start_time()) stats_reset "
    "FROM pg_stat_get_statements_info()");

QUERY(12243, pg_stat_sys_indexes, pg_stat_all_indexes_columns,
    "SELECT * FROM pg_stat_all_indexes WHERE schemaname IN ('pg_catalog', 'information_schema')");

QUERY(12244, pg_stat_sys_tables, pg_stat_all_tables_columns,
    "SELECT * FROM pg_stat_all_tables WHERE schemaname IN ('pg_catalog', 'information_schema')");

static struct column pg_stat_user_functions_columns[] = {
    C(1, funcid, OID), C(2, schemaname, NAME), C(3, funcname, NAME), C(4, calls, INT8), C(5, total_time, FLOAT8),
    C(6, self_time, FLOAT8)};
EMPTY(12245, pg_stat_user_functions, pg_stat_user_functions_columns);

QUERY(12246, pg_stat_user_indexes, pg_stat_all_indexes_columns,
    "SELECT * FROM pg_stat_all_indexes WHERE schemaname NOT IN ('pg_catalog', 'information_schema')");

QUERY(12247, pg_stat_user_tables, pg_stat_all_tables_columns,
    "SELECT * FROM pg_stat_all_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema')");

static struct column pg_stat_wal_columns[] = {
    ZERO(1, wal_records, INT8), ZERO(2, wal_fpi, INT8), ZERO(3, wal_bytes, NUMERIC), ZERO(4, wal_buffers_full, INT8),
    ZERO(5, wal_write, INT8), ZERO(6, wal_sync, INT8), ZERO(7, wal_write_time, FLOAT8),
    ZERO(8, wal_sync_time, FLOAT8), C(9, stats_reset, TIMESTAMPTZ)};
QUERY(12248, pg_stat_wal, pg_stat_wal_columns,
    "SELECT pg_postmaster_start_time() stats_reset");

static struct column pg_stat_wal_receiver_columns[] = {
    C(1, pid, INT4), C(2, status, TEXT), C(3, receive_start_lsn, PG_LSN), C(4, receive_start_tli, INT4),
    C(5, written_lsn, PG_LSN), C(6, flushed_lsn, PG_LSN), C(7, received_tli, INT4), C(8, last_msg_send_time, TIMESTAMPTZ),
    C(9, last_msg_receipt_time, TIMESTAMPTZ), C(10, latest_end_lsn, PG_LSN), C(11, latest_end_time, TIMESTAMPTZ),
    C(12, slot_name, TEXT), C(13, sender_host, TEXT), C(14, sender_port, INT4), C(15, conninfo, TEXT)};
EMPTY(12249, pg_stat_wal_receiver, pg_stat_wal_receiver_columns);

static struct column pg_stat_xact_all_tables_columns[] = {
    C(1, relid, OID), C(2, schemaname, NAME), C(3, relname, NAME), C(4, seq_scan, INT8), C(5, seq_tup_read, INT8),
    C(6, idx_scan, INT8), C(7, idx_tup_fetch, INT8), C(8, n_tup_ins, INT8), C(9, n_tup_upd, INT8),
    C(10, n_tup_del, INT8), C(11, n_tup_hot_upd, INT8)};
QUERY(12250, pg_stat_xact_all_tables, pg_stat_xact_all_tables_columns,
    "SELECT relid, schemaname, relname FROM pg_stat_all_tables");

QUERY(12251, pg_stat_xact_sys_tables, pg_stat_xact_all_tables_columns,
    "SELECT * FROM pg_stat_xact_all_tables WHERE schemaname IN ('pg_catalog', 'information_schema')");

EMPTY(12252, pg_stat_xact_user_functions, pg_stat_user_functions_columns);

QUERY(12253, pg_stat_xact_user_tables, pg_stat_xact_all_tables_columns,
    "SELECT * FROM pg_stat_xact_all_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema')");

static struct column pg_statio_all_indexes_columns[] = {
    C(1, relid, OID), C(2, indexrelid, OID), C(3, schemaname, NAME), C(4, relname, NAME), C(5, indexrelname, NAME),
    C(6, idx_blks_read, INT8), C(7, idx_blks_hit, INT8)};
QUERY(12254, pg_statio_all_indexes, pg_statio_all_indexes_columns,
    "SELECT * FROM pg_stat_all_indexes");

static struct column pg_statio_all_sequences_columns[] = {
    C(1, relid, OID), C(2, schemaname, NAME), C(3, relname, NAME), C(4, blks_read, INT8), C(5, blks_hit, INT8)};
QUERY(12255, pg_statio_all_sequences, pg_statio_all_sequences_columns,
    "SELECT c.oid relid, nspname schemaname, relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
    "WHERE relkind = 'S'");

static struct column pg_statio_all_tables_columns[] = {
    C(1, relid, OID), C(2, schemaname, NAME), C(3, relname, NAME), C(4, heap_blks_read, INT8),
    C(5, heap_blks_hit, INT8), C(6, idx_blks_read, INT8), C(7, idx_blks_hit, INT8),
    C(8, toast_blks_read, INT8), C(9, toast_blks_hit, INT8), C(10, tidx_blks_read, INT8),
    C(11, tidx_blks_hit, INT8)};
QUERY(12256, pg_statio_all_tables, pg_statio_all_tables_columns,
    "SELECT c.oid relid, nspname schemaname, relname FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace "
    "WHERE relkind IN ('r', 'm')");

QUERY(12257, pg_statio_sys_indexes, pg_statio_all_indexes_columns,
    "SELECT * FROM pg_statio_all_indexes WHERE schemaname IN ('pg_catalog', 'information_schema')");

QUERY(12258, pg_statio_sys_sequences, pg_statio_all_sequences_columns,
    "SELECT * FROM pg_statio_all_sequences WHERE schemaname IN ('pg_catalog', 'information_schema')");

QUERY(12259, pg_statio_sys_tables, pg_statio_all_tables_columns,
    "SELECT * FROM pg_statio_all_tables WHERE schemaname IN ('pg_catalog', 'information_schema')");

QUERY(12260, pg_statio_user_indexes, pg_statio_all_indexes_columns,
    "SELECT * FROM pg_statio_all_indexes WHERE schemaname NOT IN ('pg_catalog', 'information_schema')");

QUERY(12261, pg_statio_user_sequences, pg_statio_all_sequences_columns,
    "SELECT * FROM pg_statio_all_sequences WHERE schemaname NOT IN ('pg_catalog', 'information_schema')");

QUERY(12262, pg_statio_user_tables, pg_statio_all_tables_columns,
    "SELECT * FROM pg_statio_all_tables WHERE schemaname NOT IN ('pg_catalog', 'information_schema')");

static struct column pg_statistic_columns[] = {
    C(1, starelid, OID), C(2, staattnum, INT2), C(3, stainherit, BOOL), C(4, stanullfrac, FLOAT4), C(5, stawidth, INT4),
    C(6, stadistinct, FLOAT4), C(7, stakind1, INT2), C(8, stakind2, INT2), C(9, stakind3, INT2), C(10, stakind4, INT2),
    C(11, stakind5, INT2), C(12, staop1, OID), C(13, staop2, OID), C(14, staop3, OID), C(15, staop4, OID),
    C(16, staop5, OID), C(17, stacoll1, OID), C(18, stacoll2, OID), C(19, stacoll3, OID), C(20, stacoll4, OID),
    C(21, stacoll5, OID), C(22, stanumbers1, FLOAT4_ARRAY), C(23, stanumbers2, FLOAT4_ARRAY),
    C(24, stanumbers3, FLOAT4_ARRAY), C(25, stanumbers4, FLOAT4_ARRAY), C(26, stanumbers5, FLOAT4_ARRAY),
    C(27, stavalues1, TEXT), C(28, stavalues2, TEXT), C(29, stavalues3, TEXT), C(30, stavalues4, TEXT),
    C(31, stavalues5, TEXT)};
REFUSED(2619, pg_statistic, pg_statistic_columns);

static struct column pg_statistic_ext_data_columns[] = {
    C(1, stxoid, OID), C(2, stxdinherit, BOOL), C(3, stxdndistinct, TEXT), C(4, stxddependencies, TEXT),
    C(5, stxdmcv, TEXT), C(6, stxdexpr, TEXT)};
EMPTY(3429, pg_statistic_ext_data, pg_statistic_ext_data_columns);

static struct column pg_stats_columns[] = {
    C(1, schemaname, NAME), C(2, tablename, NAME), C(3, attname, NAME), C(4, inherited, BOOL), C(5, null_frac, FLOAT4),
    C(6, avg_width, INT4), C(7, n_distinct, FLOAT4), C(8, most_common_vals, TEXT),
    C(9, most_common_freqs, FLOAT4_ARRAY), C(10, histogram_bounds, TEXT), C(11, correlation, FLOAT4),
    C(12, most_common_elems, TEXT), C(13, most_common_elem_freqs, FLOAT4_ARRAY),
    C(14, elem_count_histogram, FLOAT4_ARRAY)};
_Static_assert(ARRAY_COUNT(pg_stats_columns) == PG_STATS_COLUMNS, "produce_pg_stats fills every column");
VIEW(12265, pg_stats, pg_stats_columns, .produce = produce_pg_stats);

static struct column pg_stats_ext_columns[] = {
    C(1, schemaname, NAME), C(2, tablename, NAME), C(3, statistics_schemaname, NAME), C(4, statistics_name, NAME),
    C(5, statistics_owner, NAME), C(6, attnames, NAME_ARRAY), C(7, exprs, TEXT_ARRAY), C(8, kinds, CHAR_ARRAY),
    C(9, inherited, BOOL), C(10, n_distinct, TEXT), C(11, dependencies, TEXT), C(12, most_common_vals, TEXT_ARRAY),
    C(13, most_common_val_nulls, BOOL_ARRAY), C(14, most_common_freqs, FLOAT8_ARRAY),
    C(15, most_common_base_freqs, FLOAT8_ARRAY)};
EMPTY(12266, pg_stats_ext, pg_stats_ext_columns);

static struct column pg_stats_ext_exprs_columns[] = {
    C(1, schemaname, NAME), C(2, tablename, NAME), C(3, statistics_schemaname, NAME), C(4, statistics_name, NAME),
    C(5, statistics_owner, NAME), C(6, expr, TEXT), C(7, inherited, BOOL), C(8, null_frac, FLOAT4),
    C(9, avg_width, INT4), C(10, n_distinct, FLOAT4), C(11, most_common_vals, TEXT),
    C(12, most_common_freqs, FLOAT4_ARRAY), C(13, histogram_bounds, TEXT), C(14, correlation, FLOAT4),
    C(15, most_common_elems, TEXT), C(16, most_common_elem_freqs, FLOAT4_ARRAY),
    C(17, elem_count_histogram, FLOAT4_ARRAY)};
EMPTY(12267, pg_stats_ext_exprs, pg_stats_ext_exprs_columns);

static struct column pg_user_mapping_columns[] = {
    C(1, oid, OID), C(2, umuser, OID), C(3, umserver, OID), C(4, umoptions, TEXT_ARRAY)};
EMPTY(1418, pg_user_mapping, pg_user_mapping_columns);

static struct column pg_user_mappings_columns[] = {
    C(1, umid, OID), C(2, srvid, OID), C(3, srvname, NAME), C(4, umuser, OID), C(5, usename, NAME),
    C(6, umoptions, TEXT_ARRAY)};
EMPTY(12272, pg_user_mappings, pg_user_mappings_columns);

const struct relation *const catalog_views[] = {
    &view_pg_authid, &view_pg_backend_memory_contexts, &view_pg_config, &view_pg_cursors,
    &view_pg_file_settings, &view_pg_group, &view_pg_hba_file_rules, &view_pg_ident_file_mappings, &view_pg_largeobject,
    &view_pg_locks, &view_pg_policies, &view_pg_prepared_statements, &view_pg_prepared_xacts,
    &view_pg_publication_tables, &view_pg_replication_origin, &view_pg_replication_origin_status,
    &view_pg_replication_slots, &view_pg_rules, &view_pg_shadow, &view_pg_shdepend, &view_pg_shmem_allocations,
    &view_pg_stat_activity, &view_pg_stat_all_indexes, &view_pg_stat_all_tables, &view_pg_stat_archiver,
    &view_pg_stat_bgwriter, &view_pg_stat_database, &view_pg_stat_database_conflicts, &view_pg_stat_gssapi,
    &view_pg_stat_progress_analyze, &view_pg_stat_progress_basebackup, &view_pg_stat_progress_cluster,
    &view_pg_stat_progress_vacuum, &view_pg_stat_recovery_prefetch, &view_pg_stat_replication,
    &view_pg_stat_replication_slots, &view_pg_stat_slru, &view_pg_stat_ssl, &view_pg_stat_statements,
    &view_pg_stat_statements_info, &view_pg_stat_sys_indexes, &view_pg_stat_sys_tables, &view_pg_stat_user_functions,
    &view_pg_stat_user_indexes, &view_pg_stat_user_tables, &view_pg_stat_wal, &view_pg_stat_wal_receiver,
    &view_pg_stat_xact_all_tables, &view_pg_stat_xact_sys_tables, &view_pg_stat_xact_user_functions,
    &view_pg_stat_xact_user_tables, &view_pg_statio_all_indexes, &view_pg_statio_all_sequences,
    &view_pg_statio_all_tables, &view_pg_statio_sys_indexes, &view_pg_statio_sys_sequences, &view_pg_statio_sys_tables,
    &view_pg_statio_user_indexes, &view_pg_statio_user_sequences, &view_pg_statio_user_tables, &view_pg_statistic,
    &view_pg_statistic_ext_data, &view_pg_stats, &view_pg_stats_ext, &view_pg_stats_ext_exprs,
    &view_pg_user_mapping,
    &view_pg_user_mappings};
const size_t catalog_view_count = ARRAY_COUNT(catalog_views);
/* clang-format on */
