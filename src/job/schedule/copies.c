/* copies.c - keeps the jobs of a copied database from running in its original.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A row of cron.job names its database. A dump, a template and a backup copy the name as it is, so the row of a copy looks like one of
 * cron.schedule_in_database. What tells them apart is that the original has the same rows, under the same ids. */
#include "job/schedule/schedule_internal.h"

/* What identifies a job in both databases. Its owner may have changed the schedule or the command since. */
#define IDENTITY "md5(row(jobid, username, database, coalesce(jobname, command))::text)"

/* Gives an SQL array of the identities of that database's jobs, or NULL if it has none. */
static bool read_identities(struct sql_engine *engine, const char *database, struct arena *arena, const char **out,
                            struct sql_error *err)
{
    struct sql_session *session;
    struct records found = {0};
    bool ok = tables_connect(engine, database, &session, err) &&
              sql_session_configure(session, "lock_timeout", "5s", err) && job_session_begin(session, err) &&
              catalog_refresh(sql_session_txn(session), err) &&
              (schema_find_extension(&sql_session_txn(session)->names, "pg_cron") == NULL ||
               tables_query(session, "SELECT array_agg(" IDENTITY ")::text AS jobs FROM cron.job HAVING count(*) > 0",
                            arena, &found, err));
    job_session_abort(session);
    sql_session_free(session);
    *out = found.count != 0 ? tables_literal(tables_text(found.items[0], "jobs", arena), arena) : NULL;
    return ok || strcmp(err->sqlstate, "3D000") == 0;
}

bool copies_detach(struct sql_session *session, bool is_first_look, struct arena *arena, struct sql_error *err)
{
    struct records named = {0};
    const char *is_new = is_first_look ? "true" : "jobid NOT IN (SELECT jobid FROM cron.job_state)";
    const char *others = arena_printf(
        arena, "SELECT DISTINCT database FROM cron.job WHERE database <> current_database() AND %s", is_new);
    if (!tables_query(session, others, arena, &named, err)) return false;
    for (size_t i = 0; i < named.count; i++) {
        const char *database = tables_text(named.items[i], "database", arena), *identities;
        if (!read_identities(sql_session_txn(session)->engine, database, arena, &identities, err)) return false;
        if (identities == NULL) continue;
        const char *original = tables_literal(database, arena);
        /* The jobs of the original now run here. Those for a third database are the original's to run. */
        const char *detach = arena_printf(
            arena,
            "WITH same AS (SELECT jobid, database FROM cron.job WHERE %s AND " IDENTITY " = ANY (%s::text[])) "
            "UPDATE cron.job SET database = CASE database WHEN %s THEN current_database() ELSE database END, "
            "active = active AND database = %s WHERE %s AND EXISTS (SELECT FROM same WHERE database = %s) "
            "AND database <> current_database() AND (database = %s OR jobid IN (SELECT jobid FROM same))",
            is_new, identities, original, original, is_new, original, original);
        if (!tables_query(session, detach, arena, NULL, err)) return false;
    }
    return true;
}
