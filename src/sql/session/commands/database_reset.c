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
    "UNION ALL SELECT 5, format('SELECT lo_unlink(%s)', oid) FROM pg_largeobject_metadata " \
    "UNION ALL SELECT 6, format('DROP CAST IF EXISTS (%s AS %s) CASCADE', castsource::regtype, casttarget::regtype) FROM pg_cast " \
    "  WHERE oid >= 16384 AND castsource < 16384 AND casttarget < 16384" /* other casts go with their types */

static const char reset[] =
    "DO $do$ DECLARE command text; BEGIN "
    "  FOREACH command IN ARRAY ARRAY(SELECT r.command FROM (" REMOVALS ") r ORDER BY step) LOOP EXECUTE command; END LOOP; "
    "  CREATE SCHEMA IF NOT EXISTS public AUTHORIZATION pg_database_owner; "
    "  GRANT USAGE ON SCHEMA public TO PUBLIC; "
    "  COMMENT ON SCHEMA public IS 'standard public schema'; "
    "  EXECUTE format('ALTER DATABASE %I RESET ALL', current_database()); "
    "  FOREACH command IN ARRAY ARRAY(SELECT format('ALTER ROLE %I IN DATABASE %I RESET ALL', rolname, datname) "
    "      FROM pg_db_role_setting JOIN pg_roles r ON r.oid = setrole JOIN pg_database d ON d.oid = setdatabase "
    "      WHERE datname = current_database()) LOOP EXECUTE command; END LOOP; "
    "  EXECUTE format('COMMENT ON DATABASE %I IS NULL', current_database()); "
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

/* The statement has accepted this option, and any database that it could make with it is like a built-in one. */
static bool asks_for_nothing(const char *option, const char *value)
{
    if (value == NULL) return true;
    if (strcmp(option, "template") == 0) return strcmp(value, "template0") == 0 || strcmp(value, "template1") == 0;
    if (strcmp(option, "locale_provider") == 0) return strcasecmp(value, "libc") == 0;
    return strcmp(option, "encoding") == 0 || strcmp(option, "tablespace") == 0 ||
           strcmp(option, "connection_limit") == 0;
}

/* Returns an expression on pg_database for the value that the database has, or NULL if there is none. */
static const char *current_value_of(const char *option)
{
    if (strcmp(option, "owner") == 0) return "pg_get_userbyid(datdba)";
    if (strcmp(option, "lc_collate") == 0) return "datcollate";
    if (strcmp(option, "lc_ctype") == 0) return "datctype";
    return NULL;
}

static bool check_has_value(struct sql_txn *txn, const char *database, const char *current, const char *value,
                            struct sql_error *err)
{
    struct buf body = {0}, text = {0};
    buf_printf(&body, "BEGIN PERFORM FROM pg_database WHERE datname = current_database() AND %s = ", current);
    sql_quote_literal(bytes_str(value), &body);
    buf_printf(&body, "; IF NOT FOUND THEN RAISE duplicate_database; END IF; END");
    buf_printf(&text, "DO ");
    sql_quote_literal(buf_view(&body), &text);
    bool ok = run_in(txn, database, arena_string(&txn->arena, buf_view(&text)), err);
    buf_deinit(&body);
    buf_deinit(&text);
    return ok;
}

/* The checks fail with 42P04 to say no, and the statement's own error then stands. */
static bool pass_on_fault(const struct sql_error *cause, struct sql_error *err)
{
    if (strcmp(cause->sqlstate, "42P04") != 0) *err = *cause;
    return false;
}

/* A dump, and `createdb --owner`, name what the database already has. */
static bool check_option(struct sql_txn *txn, const char *database, const PgQuery__DefElem *option,
                         struct sql_error *err)
{
    const char *name = option->defname, *value = option_text(option, &txn->arena), *current = current_value_of(name);
    struct sql_error cause;
    if (asks_for_nothing(name, value)) return true;
    if (strcmp(name, "owner") == 0) value = project_role_name(txn, value);
    if (current != NULL && check_has_value(txn, database, current, value, &cause)) return true;
    sql_error_detail(err, "It is built in and empty, but can't be made again with %s = %s.", name, value);
    return current != NULL && pass_on_fault(&cause, err);
}

bool database_reset_counts_as_created(struct sql_txn *txn, const PgQuery__CreatedbStmt *node, struct sql_error *err)
{
    struct sql_error cause;
    if (strcmp(err->sqlstate, "42P04") != 0 || !database_is_reset_by_drop(txn, node->dbname)) return false;
    if (!run_in(txn, node->dbname, check_empty, &cause)) return pass_on_fault(&cause, err);
    for (size_t i = 0; i < node->n_options; i++)
        if (!check_option(txn, node->dbname, node->options[i]->def_elem, err)) return false;
    return true;
}
