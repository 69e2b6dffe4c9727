/* mask.c - runs a mask script in a project that takes no logins, and then removes what still shows the values from before.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "blob/files/bucket_copy.h"
#include "data/access/project_life.h"
#include "data/clock.h"
#include "data/projects.h"
#include "job/standing/standing.h"
#include "node/project/branch/build_internal.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/database_registry.h"
#include "sql/catalog/txn.h"
#include "sql/session/job_session.h"

enum { EPOCHS_MAX = 10000, ATTEMPTS_MAX = 5 };
#define FIRST_PAUSE_NS (100 * NS_PER_MS)

struct masking {
    struct branch_build *build;
    struct data *project;
    struct arena arena;
    const char *database; /* that is being worked in */
    struct sql_error err;
};

/* ---- the script ---- */

/* An open transaction would be rolled back, and leave its rows unmasked. */
static bool run_section(struct masking *m, struct principal administrator, struct bytes sql)
{
    struct sql_session *session = build_open_session(m->build, m->project);
    sql_session_set_principal(session, administrator);
    bool ok = job_session_for_upkeep(session, &m->err) &&
              sql_session_start(session, m->build->login.role, m->database, &m->err) &&
              sql_session_query(session, sql, &m->err);
    if (!ok) sql_session_fail(session);
    else if (sql_session_ready(session) != 'I') ok = sql_fail(&m->err, "25001", "it has a BEGIN without a COMMIT");
    sql_session_end(session);
    build_close_session(m->build);
    return ok;
}

static bool run_script(struct masking *m)
{
    const struct role *role = policy_role_named(access_policy(data_access(m->project)),
                                                bytes_str(m->build->login.role));
    if (role == NULL) return sql_fail(&m->err, "57P01", "%s", data_stop_reason(m->project));
    struct principal administrator = {role->id, .project = data_project(m->project)};
    struct mask_section section;
    for (struct bytes rest = m->build->origin.mask; mask_next_section(&rest, &section);) {
        if (section.database.n != 0) m->database = arena_string(&m->arena, section.database);
        if (!run_section(m, administrator, bytes_str(arena_string(&m->arena, section.sql)))) return false;
    }
    return true;
}

/* ---- continuous views ---- */

struct listed_view {
    uint32_t oid;
    uint64_t job;
};

static int compare_views(const void *x, const void *y)
{
    const struct listed_view *a = x, *b = y;
    return (a->oid > b->oid) - (a->oid < b->oid);
}

static bool begin_job_session(struct masking *m)
{
    struct sql_session *session = m->build->session = job_session_new(data_servers(m->project)->sql, 0);
    return job_session_for_upkeep(session, &m->err) && job_session_start(session, m->database, &m->err) &&
           job_session_begin(session, &m->err);
}

/* Like the view's job, it tries again after an election or a lost lock. */
static bool run_epoch(struct masking *m, struct listed_view view, struct view_progress *out)
{
    struct sql_txn *txn = sql_session_txn(m->build->session);
    for (unsigned count = 1; !job_session_view_epoch(m->build->session, view.oid, view.job, NULL, out, &m->err);
         count++) {
        if (!standing_error_comes_of_the_cluster(&m->err)) return false;
        struct sql_error last = m->err;
        m->err = (struct sql_error){0};
        if (count == ATTEMPTS_MAX)
            return sql_fail(&m->err, last.sqlstate, "%.200s, in %u attempts", last.message, count);
        if (!sql_txn_ok(txn, data_sleep(txn->data, FIRST_PAUSE_NS << (count - 1), &txn->data_error), &m->err))
            return false;
    }
    return true;
}

static bool catch_up(struct masking *m, struct listed_view view)
{
    uint64_t began_ms = data_wall_ms(m->project);
    struct view_progress progress;
    for (unsigned count = 0; count < EPOCHS_MAX; count++) {
        if (!run_epoch(m, view, &progress)) return false;
        if (progress.checkpoint.complete_ms >= began_ms) return true;
    }
    return sql_fail(&m->err, "54000", "it has too much input left");
}

/* A view is newer than those that it reads, so it comes after them. */
static bool update_views_of_database(struct masking *m)
{
    size_t object_count = 0, count = 0;
    bool ok = begin_job_session(m);
    struct sql_names *names = &sql_session_txn(m->build->session)->names;
    const struct relation *const *objects = ok ? schema_objects(names, &object_count) : NULL;
    struct listed_view *views = ARENA_ARRAY(&m->arena, struct listed_view, object_count);
    for (size_t i = 0; i < object_count; i++)
        if (objects[i]->continuous.state_id != 0)
            views[count++] = (struct listed_view){objects[i]->oid, objects[i]->continuous.job};
    job_session_abort(m->build->session);
    if (count != 0) qsort(views, count, sizeof *views, compare_views);
    for (size_t i = 0; ok && i < count; i++) ok = catch_up(m, views[i]);
    build_close_session(m->build);
    return ok;
}

/* No job runs in a project that is being built, so the views still have the unmasked rows. */
static bool update_views(struct masking *m)
{
    struct database_entry *databases = NULL;
    size_t count = 0;
    m->database = SQL_DEFAULT_DATABASE;
    bool ok = begin_job_session(m) &&
              database_list(sql_session_txn(m->build->session), &m->arena, &databases, &count, &m->err);
    job_session_abort(m->build->session);
    build_close_session(m->build);
    for (size_t i = 0; ok && i < count; i++) {
        struct database_table_name name;
        uint32_t table;
        m->database = databases[i].name;
        if (data_internal_table_find(m->project, database_table_name(&name, databases[i].oid), &table) == ST_OK)
            ok = update_views_of_database(m);
    }
    return ok;
}

/* ---- all of it ---- */

static enum status remove_file_versions(struct data *project, struct error *err)
{
    struct blob_client client = {data_servers(project)->files, data_session_open(project, PRINCIPAL_NODE)};
    enum status st = buckets_remove_history(&client);
    data_session_close(client.session);
    return st == ST_OK ? ST_OK : error_set(err, st, "%s", client.err.text);
}

enum status mask_apply(struct branch_build *build, struct data *project)
{
    struct masking m = {build, project, .database = SQL_DEFAULT_DATABASE};
    project_await_nodes(project); /* they may run parts of the script's queries */
    const char *failure = !run_script(&m)     ? "the mask script failed"
                          : !update_views(&m) ? "a continuous view can't follow the mask script"
                                              : NULL;
    enum status st = failure == NULL
                         ? remove_file_versions(project, build->err)
                         : error_set(build->err, ST_INVALID, "%s in database \"%.63s\": %.300s (SQLSTATE %s)", failure,
                                     m.database, m.err.message, m.err.sqlstate);
    arena_deinit(&m.arena);
    return st;
}
