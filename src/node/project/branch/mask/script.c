/* script.c - runs a mask script, lets continuous views follow it, and warns of the derived data that may still have values from before.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cql/exec/cql_catalog.h"
#include "data/access/project_life.h"
#include "data/clock.h"
#include "job/standing/standing.h"
#include "node/project/branch/mask/mask_internal.h"
#include "sql/catalog/routine.h"
#include "sql/session/job_session.h"

enum { EPOCHS_MAX = 10000, ATTEMPTS_MAX = 5 };
#define FIRST_PAUSE_NS (100 * NS_PER_MS)

struct scripting {
    struct masking masking;
    hlc_t filled_at; /* what the script has defined or refreshed is newer */
    bool has_warned;
};

/* ---- the script ---- */

/* A section that leaves its transaction open fails, because that would be rolled back and leave its rows unmasked. */
static bool run_script(struct masking *m)
{
    struct mask_section section;
    bool ok = true;
    for (struct bytes rest = m->build->origin.mask; ok && mask_next_section(&rest, &section);) {
        if (section.database.n != 0) m->database = arena_string(&m->arena, section.database);
        ok = mask_open(m) && mask_query(m, arena_string(&m->arena, section.sql));
        mask_close(m);
    }
    return ok;
}

/* ---- derived data ---- */

static void warn(struct masking *m, const char *kind, const struct relation *object, const char *why)
{
    mask_notice(m, "%s %s of database %s %s", kind, mask_relation_name(m, object), m->database, why);
    CONTAINER_OF(m, struct scripting, masking)->has_warned = true;
}

static void warn_of_derived_data(struct masking *m, const struct relation *object)
{
    if (object->kind != OBJECT_TABLE) return;
    const struct cql_table *cql = cql_table_of(sql_session_txn(m->build->session), object);
    bool is_renewed = object->version > CONTAINER_OF(m, struct scripting, masking)->filled_at;
    bool has_trigger = false;
    for (size_t i = 0; i < object->trigger_count; i++)
        has_trigger |= object->triggers[i].state != TRIGGER_DISABLED && object->triggers[i].parent_oid == 0;
    if (has_trigger) warn(m, "table", object, "has triggers, which may have copied the values from before the script");
    if (cql != NULL && cql->base != NULL)
        warn(m, "table", object, "is a materialized view of CQL, which does not follow the script");
    if (object->view_sql != NULL && object->continuous.state_id == 0 && !object->unpopulated && !is_renewed)
        warn(m, "materialized view", object, "was not refreshed by the script, and has the values from before");
    if (object->continuous.state_id != 0 && object->continuous.watermark_us >= 0 && !is_renewed)
        warn(m, "continuous view", object, "has the values from before the script in its closed windows");
    if (object->continuous.rules.lookup_count != 0 && !object->continuous.rules.discards_rows && !is_renewed)
        warn(m, "continuous view", object, "has the values that it looked up before the script");
    if (object->continuous.reading.has_skipped_errors && !is_renewed)
        warn(m, "continuous view", object, "has the records that it set aside before the script");
    if (object->continuous.sinks.files != NULL)
        warn(m, "continuous view", object,
             arena_printf(&m->arena, "has written values from before the script to the files in %s",
                          object->continuous.sinks.files));
}

/* ---- continuous views ---- */

struct listed_view {
    uint32_t oid;
    uint64_t job;
};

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

static bool note_object(struct masking *m, const struct relation *object, void *views)
{
    warn_of_derived_data(m, object);
    if (object->continuous.state_id != 0)
        buf_put(views, &(struct listed_view){object->oid, object->continuous.job}, sizeof(struct listed_view));
    return true;
}

/* No job runs in a project that is being built, so the views still have the unmasked rows. A view is newer than those that it reads, so it
 * comes after them. */
static bool update_views(struct masking *m)
{
    struct buf views = {0};
    bool ok = mask_open_as_node(m) && mask_each_object(m, note_object, &views);
    for (size_t i = 0; ok && i < BUF_COUNT(views, struct listed_view); i++)
        ok = catch_up(m, BUF_ITEMS(views, struct listed_view)[i]);
    mask_close(m);
    buf_deinit(&views);
    return ok;
}

/* ---- all of it ---- */

enum status mask_run_script(struct branch_build *build, const struct draft_project *scratch)
{
    struct scripting scripting = {{build, scratch->data, .database = SQL_DEFAULT_DATABASE}, scratch->filled_at};
    struct masking *m = &scripting.masking;
    project_await_nodes(m->project); /* they may run parts of the script's queries */
    const char *failure = !run_script(m)                         ? "the mask script failed"
                          : !mask_each_database(m, update_views) ? "a continuous view can't follow the mask script"
                                                                 : NULL;
    enum status st = ST_OK;
    if (failure != NULL)
        st = error_set(build->err, ST_INVALID, "%s in database \"%.63s\": %.300s (SQLSTATE %s)", failure, m->database,
                       m->err.message, m->err.sqlstate);
    else if (!mask_remove_file_versions(m)) st = error_set(build->err, ST_UNAVAILABLE, "%s", m->err.message);
    if (scripting.has_warned)
        mask_notice(m, "a mask that is a list rebuilds derived data: 'cairn branch draft-mask' writes one");
    arena_deinit(&m->arena);
    return st;
}
