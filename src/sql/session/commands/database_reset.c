/* database_reset.c - DROP DATABASE and CREATE DATABASE of a project's built-in databases.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/commands/database_reset.h"

#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/names/cql_names.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/ddl/ddl.h"
#include "sql/session/embedded.h"
#include "sql/session/session.h"

/* clang-format off */
/* The statements that remove what SQL's clients have made, in the order to run them. */
#define REMOVALS \
    "SELECT 1 AS step, format('DROP EVENT TRIGGER %I', evtname) AS command FROM pg_event_trigger " \
    "UNION ALL SELECT 2, format('DROP PUBLICATION %I', pubname) FROM pg_publication " \
    "UNION ALL SELECT 3, format('DROP EXTENSION IF EXISTS %I CASCADE', extname) FROM pg_extension WHERE oid >= 16384 " \
    "UNION ALL SELECT 4, format('DROP SCHEMA IF EXISTS %I CASCADE', nspname) FROM pg_namespace n " \
    "  WHERE nspname !~ '^pg_' AND nspname NOT IN ('information_schema', 'cairn', 'dynamodb') " \
    "  AND NOT EXISTS (SELECT FROM pg_class WHERE relnamespace = n.oid AND relname = '" CQL_KEYSPACE_RELATION "') " \
    "UNION ALL SELECT 5, format('SELECT lo_unlink(%s)', oid) FROM pg_largeobject_metadata"

static const char reset[] =
    "DO $do$ DECLARE command text; BEGIN "
    "  FOREACH command IN ARRAY ARRAY(SELECT r.command FROM (" REMOVALS ") r ORDER BY step) LOOP EXECUTE command; END LOOP; "
    "  CREATE SCHEMA IF NOT EXISTS public AUTHORIZATION pg_database_owner; "
    "  GRANT USAGE ON SCHEMA public TO PUBLIC; "
    "  COMMENT ON SCHEMA public IS 'standard public schema'; "
    "  EXECUTE format('ALTER DATABASE %I RESET ALL', current_database()); "
    "END $do$";

static const char drop_slots[] =
    "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE database = current_database()";

static const char check_empty[] =
    "DO $do$ BEGIN "
    "  IF ARRAY(SELECT command FROM (" REMOVALS ") r) <> '{DROP SCHEMA IF EXISTS public CASCADE}' OR "
    "     EXISTS (SELECT FROM pg_depend WHERE refclassid = 'pg_namespace'::regclass AND refobjid = to_regnamespace('public')) THEN "
    "    RAISE duplicate_database; "
    "  END IF; "
    "END $do$";
/* clang-format on */

static bool run_in(struct sql_txn *txn, const char *database, const char *text, struct sql_error *err)
{
    struct sql_session *session = embedded_session_new(txn->engine);
    sql_session_set_principal(session, data_principal(txn->data));
    bool ok = sql_session_configure(session, "search_path", "pg_catalog", err) &&
              sql_session_configure(session, "default_transaction_read_only", "off", err) &&
              sql_session_configure(session, "lock_timeout", "5s", err) &&
              sql_session_start(session, sql_txn_user(txn), database, err) &&
              sql_session_query(session, bytes_str(text), err);
    sql_session_end(session);
    sql_session_free(session);
    err->position = err->internal_position = 0;
    err->context[0] = err->internal_query[0] = 0;
    return ok;
}

bool database_is_reset_by_drop(const struct sql_txn *txn, const char *name)
{
    return sql_txn_is_in_project(txn) && database_built_in_oid(name) != 0;
}

bool database_reset(struct sql_txn *txn, const char *name, struct sql_error *err)
{
    txn->run->irrevocable = true;
    if (!run_in(txn, name, reset, err) || !run_in(txn, name, drop_slots, err)) return false;
    sql_txn_notice(txn, "NOTICE", "00000", "database \"%s\" is built in, so it was emptied and still exists", name);
    return true;
}

/* The statement has checked the encoding. Any other option could ask for something that the database is not. */
static bool asks_for_nothing_new(struct sql_txn *txn, const PgQuery__CreatedbStmt *node)
{
    for (size_t i = 0; i < node->n_options; i++) {
        const PgQuery__DefElem *option = node->options[i]->def_elem;
        const char *value = option_text(option, &txn->arena);
        bool is_empty_template = value != NULL && strcmp(option->defname, "template") == 0 &&
                                 (strcmp(value, "template0") == 0 || strcmp(value, "template1") == 0);
        if (value != NULL && !is_empty_template && strcmp(option->defname, "encoding") != 0) return false;
    }
    return true;
}

bool database_reset_counts_as_created(struct sql_txn *txn, const PgQuery__CreatedbStmt *node, struct sql_error *err)
{
    struct sql_error cause;
    if (strcmp(err->sqlstate, "42P04") != 0 || !database_is_reset_by_drop(txn, node->dbname) ||
        !asks_for_nothing_new(txn, node))
        return false;
    if (run_in(txn, node->dbname, check_empty, &cause)) return true;
    if (strcmp(cause.sqlstate, "42P04") != 0) *err = cause;
    return false;
}
