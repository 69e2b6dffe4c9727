/* newer_catalogs.c - what PostgreSQL 16 and 17 change in pg_catalog.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A newer form is a view over PostgreSQL 15's relation, so each row is still made in one place, and the planner still finds the
 * relation's keys. As in any system view, a column that the query does not give is NULL, or 0 if it can't be. */
#include "sql/system/views/newer_catalogs.h"

#include <stdio.h>

#include "sql/catalog/settings/announced_version.h"
#include "sql/system/views/views_internal.h"

enum { FORMS_MAX = 48, COLUMNS_MAX = 1024, QUERY_BYTES = 512, TYPE_REGTYPE_ARRAY = 2211 };

/* The column leaves the place that it has, if any. Unless it is dropped, it then gets the place after `after`. */
struct change {
    enum postgresql_version since;
    const char *name;
    uint32_t type;     /* TYPE_NONE: it is dropped */
    const char *after; /* "": it is the first */
    bool not_null;
    const char *value; /* over the columns of version 15; NULL: the column of that name, if there is one */
};

/* clang-format off */
#define PUT(version, column, type_name, before, ...) {POSTGRESQL_##version, #column, TYPE_##type_name, #before, __VA_ARGS__}
#define DROP(version, column) {POSTGRESQL_##version, #column, TYPE_NONE}
#define NOT_NULL .not_null = true
#define CHANGES(...) (const struct change[]){__VA_ARGS__, {0}}

static const struct change of_table_counts[] = {
    PUT(16, last_seq_scan, TIMESTAMPTZ, seq_scan), PUT(16, last_idx_scan, TIMESTAMPTZ, idx_scan),
    PUT(16, n_tup_newpage_upd, INT8, n_tup_hot_upd), {0}};
static const struct change of_index_counts[] = {PUT(16, last_idx_scan, TIMESTAMPTZ, idx_scan), {0}};
static const struct change of_transaction_counts[] = {PUT(16, n_tup_newpage_upd, INT8, n_tup_hot_upd), {0}};

/* The changes of a relation are in the order of their versions. */
static const struct changed_relation {
    const char *name;
    const struct change *changes;
} changed[] = {
    {"pg_attribute", CHANGES(
        PUT(16, attndims, INT2, atttypmod, NOT_NULL), PUT(16, attinhcount, INT2, attislocal, NOT_NULL),
        PUT(16, attstattarget, INT2, attinhcount, NOT_NULL),
        PUT(17, attstattarget, INT2, attcollation, .value = "CASE WHEN attstattarget > 0 THEN attstattarget END"))},
    /* A membership has no oid of its own. Those below the roles' and the default privileges' are free. */
    {"pg_auth_members", CHANGES(
        PUT(16, oid, OID, , NOT_NULL, .value = "x'de000000'::int8 + row_number() OVER (ORDER BY roleid, member)"),
        PUT(16, inherit_option, BOOL, admin_option, NOT_NULL,
            .value = "member NOT IN (SELECT oid FROM pg_catalog.pg_roles WHERE NOT rolinherit)"),
        PUT(16, set_option, BOOL, inherit_option, NOT_NULL, .value = "true"))},
    {"pg_collation", CHANGES(
        PUT(16, collicurules, TEXT, colliculocale),
        PUT(17, colllocale, TEXT, collctype, .value = "colliculocale"), DROP(17, colliculocale))},
    {"pg_constraint", CHANGES(PUT(16, coninhcount, INT2, conislocal, NOT_NULL))},
    {"pg_database", CHANGES(
        PUT(16, daticurules, TEXT, daticulocale),
        PUT(17, dathasloginevt, BOOL, datallowconn, NOT_NULL),
        PUT(17, datlocale, TEXT, datctype, .value = "daticulocale"), DROP(17, daticulocale))},
    {"pg_hba_file_rules", CHANGES(PUT(16, rule_number, INT4, ), PUT(16, file_name, TEXT, rule_number))},
    {"pg_ident_file_mappings", CHANGES(PUT(16, map_number, INT4, ), PUT(16, file_name, TEXT, map_number))},
    {"pg_prepared_statements", CHANGES(PUT(16, result_types, REGTYPE_ARRAY, parameter_types))},
    {"pg_replication_slots", CHANGES(
        PUT(16, conflicting, BOOL, two_phase, .value = "false"),
        PUT(17, inactive_since, TIMESTAMPTZ, two_phase),
        PUT(17, invalidation_reason, TEXT, conflicting, .value = "CASE wal_status WHEN 'lost' THEN 'wal_removed' END"),
        PUT(17, failover, BOOL, invalidation_reason, .value = "false"), PUT(17, synced, BOOL, failover, .value = "false"))},
    {"pg_stat_all_indexes", of_index_counts},
    {"pg_stat_all_tables", of_table_counts},
    {"pg_stat_bgwriter", CHANGES(
        DROP(17, checkpoints_timed), DROP(17, checkpoints_req), DROP(17, checkpoint_write_time),
        DROP(17, checkpoint_sync_time), DROP(17, buffers_checkpoint), DROP(17, buffers_backend),
        DROP(17, buffers_backend_fsync))},
    {"pg_stat_database_conflicts", CHANGES(PUT(16, confl_active_logicalslot, INT8, confl_deadlock, NOT_NULL))},
    {"pg_stat_gssapi", CHANGES(PUT(16, credentials_delegated, BOOL, encrypted, .value = "false"))},
    {"pg_stat_progress_copy", CHANGES(PUT(17, tuples_skipped, INT8, tuples_excluded))},
    {"pg_stat_progress_vacuum", CHANGES(
        DROP(17, max_dead_tuples), DROP(17, num_dead_tuples), PUT(17, max_dead_tuple_bytes, INT8, index_vacuum_count),
        PUT(17, dead_tuple_bytes, INT8, max_dead_tuple_bytes), PUT(17, num_dead_item_ids, INT8, dead_tuple_bytes),
        PUT(17, indexes_total, INT8, num_dead_item_ids), PUT(17, indexes_processed, INT8, indexes_total))},
    {"pg_stat_statements", CHANGES(
        PUT(17, shared_blk_read_time, FLOAT8, temp_blks_written, .value = "blk_read_time"), DROP(17, blk_read_time),
        PUT(17, shared_blk_write_time, FLOAT8, shared_blk_read_time, NOT_NULL), DROP(17, blk_write_time),
        PUT(17, local_blk_read_time, FLOAT8, shared_blk_write_time, NOT_NULL),
        PUT(17, local_blk_write_time, FLOAT8, local_blk_read_time, NOT_NULL),
        PUT(17, jit_deform_count, INT8, jit_emission_time, NOT_NULL), PUT(17, jit_deform_time, FLOAT8, jit_deform_count, NOT_NULL),
        PUT(17, stats_since, TIMESTAMPTZ, jit_deform_time), PUT(17, minmax_stats_since, TIMESTAMPTZ, stats_since))},
    {"pg_stat_subscription", CHANGES(
        PUT(16, leader_pid, INT4, pid), PUT(17, worker_type, TEXT, subname, .value = "'apply'"))},
    {"pg_stat_sys_indexes", of_index_counts},
    {"pg_stat_sys_tables", of_table_counts},
    {"pg_stat_user_indexes", of_index_counts},
    {"pg_stat_user_tables", of_table_counts},
    {"pg_stat_xact_all_tables", of_transaction_counts},
    {"pg_stat_xact_sys_tables", of_transaction_counts},
    {"pg_stat_xact_user_tables", of_transaction_counts},
    {"pg_statistic_ext", CHANGES(PUT(17, stxstattarget, INT2, stxkeys, .value = "nullif(stxstattarget, -1)"))},
    {"pg_stats", CHANGES(
        PUT(17, range_length_histogram, TEXT, elem_count_histogram),
        PUT(17, range_empty_frac, FLOAT4, range_length_histogram), PUT(17, range_bounds_histogram, TEXT, range_empty_frac))},
    /* The options have their defaults, so that a dump does not name them. */
    {"pg_subscription", CHANGES(
        PUT(16, substream, CHAR, subbinary, NOT_NULL, .value = "CASE WHEN substream THEN 't' ELSE 'f' END"),
        PUT(16, subpasswordrequired, BOOL, subdisableonerr, NOT_NULL, .value = "true"),
        PUT(16, subrunasowner, BOOL, subpasswordrequired, NOT_NULL),
        PUT(16, suborigin, TEXT, subpublications, .value = "'any'"),
        PUT(17, subfailover, BOOL, subrunasowner, NOT_NULL))},
};

#define VIEW_SCHEMA OID_NAMESPACE_CATALOG

static struct column pg_stat_io_columns[] = {
    C(1, backend_type, TEXT), C(2, object, TEXT), C(3, context, TEXT), C(4, reads, INT8), C(5, read_time, FLOAT8),
    C(6, writes, INT8), C(7, write_time, FLOAT8), C(8, writebacks, INT8), C(9, writeback_time, FLOAT8),
    C(10, extends, INT8), C(11, extend_time, FLOAT8), C(12, op_bytes, INT8), C(13, hits, INT8), C(14, evictions, INT8),
    C(15, reuses, INT8), C(16, fsyncs, INT8), C(17, fsync_time, FLOAT8), C(18, stats_reset, TIMESTAMPTZ)};
EMPTY(12410, pg_stat_io, pg_stat_io_columns);

static struct column pg_stat_checkpointer_columns[] = {
    ZERO(1, num_timed, INT8), ZERO(2, num_requested, INT8), ZERO(3, restartpoints_timed, INT8),
    ZERO(4, restartpoints_req, INT8), ZERO(5, restartpoints_done, INT8), ZERO(6, write_time, FLOAT8),
    ZERO(7, sync_time, FLOAT8), ZERO(8, buffers_written, INT8), C(9, stats_reset, TIMESTAMPTZ)};
QUERY(12411, pg_stat_checkpointer, pg_stat_checkpointer_columns,
    "SELECT pg_postmaster_start_time() stats_reset");

/* Those that pg_stat_activity can show. */
static struct column pg_wait_events_columns[] = {
    C(1, type, TEXT), C(2, name, TEXT), C(3, description, TEXT)};
QUERY(12412, pg_wait_events, pg_wait_events_columns,
    "SELECT * FROM (VALUES ('Client', 'ClientRead', 'Waiting for the client''s next message'), "
    "('IPC', 'MessageQueueReceive', 'Waiting for data, in a blocking request of another protocol'), "
    "('Lock', 'advisory', 'Waiting for an advisory lock'), ('Lock', 'relation', 'Waiting for a lock on a table'), "
    "('Lock', 'transactionid', 'Waiting for a row that another transaction has locked')) e (type, name, description)");
/* clang-format on */

static const struct {
    const struct relation *relation;
    enum postgresql_version since;
} added[] = {{&view_pg_stat_io, POSTGRESQL_16},
             {&view_pg_stat_checkpointer, POSTGRESQL_17},
             {&view_pg_wait_events, POSTGRESQL_17}};

static struct newer_form forms[FORMS_MAX]; /* those of `added` come first */
static size_t form_count, oldest_count;

const struct relation *any_system_relation_at(size_t index)
{
    if (index < oldest_count) return system_relation_at(index);
    return index - oldest_count < ARRAY_COUNT(added) ? &forms[index - oldest_count].relation : NULL;
}

static struct relation *add_form(const struct relation *model, enum postgresql_version since)
{
    ASSERT(model != NULL && form_count < FORMS_MAX);
    forms[form_count] = (struct newer_form){*model, since};
    return &forms[form_count++].relation;
}

/* The columns have room for one more. */
static void apply(const struct change *change, struct relation *form)
{
    struct column *columns = form->columns;
    int old = relation_find_column(form, change->name);
    ASSERT(old >= 0 || change->type != TYPE_NONE);
    if (old >= 0) memmove(columns + old, columns + old + 1, (--form->column_count - (size_t)old) * sizeof *columns);
    if (change->type == TYPE_NONE) return;
    int at = relation_find_column(form, change->after) + 1;
    ASSERT(at > 0 || *change->after == 0);
    memmove(columns + at + 1, columns + at, (form->column_count++ - (size_t)at) * sizeof *columns);
    columns[at] = (struct column){
        .name = change->name, .type = change->type, .typmod = -1, .not_null = change->not_null};
}

/* Of two results with one name, a system view takes the last. */
static void write_query(const struct changed_relation *relation, enum postgresql_version version, char *out)
{
    int length = snprintf(out, QUERY_BYTES, "SELECT *");
    for (const struct change *change = relation->changes; change->name != NULL && change->since <= version; change++) {
        if (change->value == NULL) continue;
        length += snprintf(out + length, QUERY_BYTES - (size_t)length, ", %s AS %s", change->value, change->name);
        ASSERT(length < QUERY_BYTES);
    }
    length += snprintf(out + length, QUERY_BYTES - (size_t)length, " FROM pg_catalog.%s", relation->name);
    ASSERT(length < QUERY_BYTES);
}

static void add_changed_form(const struct changed_relation *relation, enum postgresql_version version)
{
    static struct column all_columns[COLUMNS_MAX];
    static size_t used;
    static char queries[FORMS_MAX][QUERY_BYTES];
    const struct relation *oldest = catalog_of_version(relation->name, POSTGRESQL_15);
    struct relation *form = add_form(oldest, version);
    ASSERT(used + SYSTEM_COLUMNS_MAX <= COLUMNS_MAX);
    form->columns = memcpy(all_columns + used, oldest->columns, oldest->column_count * sizeof *all_columns);
    for (const struct change *change = relation->changes; change->name != NULL && change->since <= version; change++)
        apply(change, form);
    for (size_t i = 0; i < form->column_count; i++) form->columns[i].number = (int16_t)(i + 1);
    used += form->column_count;
    form->last_number = (int16_t)form->column_count;
    write_query(relation, version, queries[form_count - 1]);
    form->view_sql = queries[form_count - 1];
    form->produce = NULL;
}

void newer_catalogs_register(void)
{
    ASSERT(form_count == 0);
    while (system_relation_at(oldest_count) != NULL) oldest_count++;
    for (size_t i = 0; i < ARRAY_COUNT(added); i++) add_form(added[i].relation, added[i].since);
    for (const struct changed_relation *relation = changed; relation < changed + ARRAY_COUNT(changed); relation++)
        for (const struct change *change = relation->changes; change->name != NULL; change++)
            if (change[1].since != change->since) add_changed_form(relation, change->since);
    newer_forms_register(forms, form_count);
}
