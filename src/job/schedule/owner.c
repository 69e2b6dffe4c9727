/* owner.c - the rights of a run.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A run has the rights of a login of its user. But an administrator of the database can put any user and any command into cron.job. If one
 * of them lacks the user's rights, the run is therefore confined, as the code of an owner is (sql/catalog/roles/effective_role.c). */
#include "job/schedule/schedule_internal.h"
#include "job/schedule/schedules.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/databases/database_registry.h"

bool owner_start_session(struct sql_session *session, const char *user, const char *database, const char *home,
                         struct sql_error *err)
{
    struct sql_txn *txn = sql_session_txn(session);
    struct data *data = data_of(txn->data);
    const struct access *access = data_access(data);
    struct principal principal = {.project = data_project(data)};
    if (access_is_locked(access)) {
        const struct role *role = policy_role_named(access_policy(access), bytes_str(user));
        if (role == NULL || !role->can_log_in)
            return sql_fail(err, "28000", "role \"%s\" does not exist, or can not log in", user);
        principal.role_id = role->id;
    }
    const struct role *limiting = access_next_limiting_role(
        access, (struct principal){principal.role_id, .only_database = home}, &(size_t){0});
    if (limiting != NULL && strcmp(database, home) != 0)
        return sql_fail(
            err, "42501",
            "permission denied: the job can't run outside database \"%s\", whose administrator \"%s\" lacks the rights of \"%s\"",
            home, limiting->name, user);
    if (limiting != NULL) principal.only_database = sql_txn_database(txn);
    sql_session_set_principal(session, principal);
    txn->identity.rules.is_lent = limiting != NULL; /* SET ROLE would end the confinement */
    return sql_session_configure(session, "application_name", "pg_cron", err) &&
           sql_session_start(session, user, database, err);
}

/* ---- a user who is to be dropped ---- */

/* A recorded run counts too, as it shows its command to whoever has the name. The lock may be the dropping transaction's own. */
static bool find_rows_of(struct sql_engine *engine, const char *database, const char *user, struct arena *arena,
                         bool *out, struct sql_error *err)
{
    struct sql_session *session;
    struct records found = {0};
    const char *name = tables_literal(user, arena);
    const char *query = arena_printf(arena,
                                     "SELECT 1 AS found FROM cron.job WHERE username = %s UNION ALL "
                                     "SELECT 1 FROM cron.job_run_details WHERE username = %s LIMIT 1",
                                     name, name);
    bool ok = tables_connect(engine, database, &session, err) &&
              sql_session_configure(session, "lock_timeout", "5s", err) && job_session_begin(session, err) &&
              catalog_refresh(sql_session_txn(session), err) &&
              (schema_find_extension(&sql_session_txn(session)->names, "pg_cron") == NULL ||
               tables_query(session, query, arena, &found, err));
    job_session_abort(session);
    sql_session_free(session);
    *out = found.count != 0;
    return ok || strcmp(err->sqlstate, "3D000") == 0;
}

/* A database gets its table when a client first connects, so one without it has no jobs. */
static bool has_table(struct sql_txn *txn, uint32_t oid)
{
    struct database_table_name name;
    uint32_t table;
    return data_internal_table_find(data_of(txn->side), database_table_name(&name, oid), &table) != ST_NOT_FOUND;
}

enum status schedules_check_none_of(struct sql_engine *engine, const char *user, struct error *err)
{
    struct sql_session *session;
    struct arena arena = {0};
    struct database_entry *databases = NULL;
    struct sql_error cause;
    const char *holder = NULL;
    size_t count = 0;
    bool ok = tables_connect(engine, "cairn", &session, &cause) &&
              database_list(sql_session_txn(session), &arena, &databases, &count, &cause);
    for (size_t i = 0; ok && holder == NULL && i < count; i++) {
        bool found = false;
        ok = !has_table(sql_session_txn(session), databases[i].oid) ||
             find_rows_of(engine, databases[i].name, user, &arena, &found, &cause);
        if (found) holder = databases[i].name;
    }
    enum status st = ST_OK;
    if (!ok)
        st = error_set(err, ST_UNAVAILABLE, "can't tell whether role \"%s\" has scheduled jobs: %s", user,
                       cause.message);
    else if (holder != NULL)
        st = error_set(
            err, ST_CONFLICT,
            "role \"%s\" cannot be dropped while database \"%s\" has rows of it in cron.job or cron.job_run_details",
            user, holder);
    sql_session_free(session);
    arena_deinit(&arena);
    return st;
}
