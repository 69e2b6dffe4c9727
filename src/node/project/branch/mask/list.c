/* list.c - the steps by which a list masks a scratch project.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   the tables of each database ─► documents, keys, topics, files ─► the views of each database
 *
 * The first copy has already left out the keys and files that are not listed. Views come last, because they may read any model. */
#include <inttypes.h>

#include "data/access/project_life.h"
#include "node/project/branch/mask/mask_internal.h"
#include "sql/catalog/objects/event_trigger.h"

/* ---- triggers ---- */

/* As a replica, a session fires no ordinary trigger, and follows no foreign key. The other triggers are disabled by name. */
#define QUIET_SESSION \
    "SET session_replication_role = replica; SET row_security = off; SET client_min_messages = warning"

struct trigger_switches {
    struct buf events_off, tables_off, tables_on, events_on;
};

/* NULL for a trigger that a replica does not fire. */
static const char *state_word(enum trigger_state state)
{
    return state == TRIGGER_ALWAYS ? "ALWAYS" : state == TRIGGER_ON_REPLICA ? "REPLICA" : NULL;
}

static bool note_triggers(struct masking *m, const struct relation *object, void *ctx)
{
    struct trigger_switches *switches = ctx;
    if (object->kind == OBJECT_EVENT_TRIGGER && state_word(object->event_trigger->state) != NULL) {
        const char *name = mask_identifier(m, object->name);
        buf_printf(&switches->events_off, "ALTER EVENT TRIGGER %s DISABLE;", name);
        buf_printf(&switches->events_on, "ALTER EVENT TRIGGER %s ENABLE %s;", name,
                   state_word(object->event_trigger->state));
    }
    for (size_t i = 0; object->kind == OBJECT_TABLE && i < object->trigger_count; i++) {
        const char *state = state_word(object->triggers[i].state);
        if (state == NULL) continue;
        const char *table = mask_relation_name(m, object), *name = mask_identifier(m, object->triggers[i].name);
        buf_printf(&switches->tables_off, "ALTER TABLE ONLY %s DISABLE TRIGGER %s;", table, name);
        buf_printf(&switches->tables_on, "ALTER TABLE ONLY %s ENABLE %s TRIGGER %s;", table, state, name);
    }
    return true;
}

static bool run_without_triggers(struct masking *m, bool (*step)(struct masking *m))
{
    struct trigger_switches switches = {0};
    bool ok = mask_open(m) && mask_query(m, QUIET_SESSION) && mask_each_object(m, note_triggers, &switches);
    const char *events_off = mask_take_text(m, &switches.events_off), *off = mask_take_text(m, &switches.tables_off);
    const char *on = mask_take_text(m, &switches.tables_on), *events_on = mask_take_text(m, &switches.events_on);
    ok = ok && mask_query(m, events_off) && mask_query(m, off) && step(m);
    if (ok) m->subject = NULL;
    ok = ok && mask_query(m, on) && mask_query(m, events_on);
    mask_close(m);
    return ok;
}

/* ---- the steps ---- */

static bool mask_other_models(struct masking *m)
{
    return mask_documents(m) && mask_keys(m) && mask_topics(m) && mask_files(m);
}

static bool mask_tables_of_database(struct masking *m) { return run_without_triggers(m, mask_tables); }
static bool rebuild_views_of_database(struct masking *m) { return run_without_triggers(m, mask_rebuild_views); }

bool mask_renew_derived_data(struct masking *m)
{
    return mask_each_database(m, rebuild_views_of_database) && mask_remove_file_versions(m);
}

static void warn_of_absent_objects(struct masking *m)
{
    const struct mask_list *list = &m->build->list;
    for (const struct mask_entry *entry = list->entries; entry < list->entries + list->count; entry++)
        if (!entry->is_found)
            mask_notice(m, "line %u of the mask lists %s, which the project does not have", entry->line,
                        mask_describe(m, entry->object));
}

enum status mask_end(struct masking *m, bool ok)
{
    enum status st = ok ? ST_OK
                        : error_set(m->build->err, ST_INVALID, "the mask fails for %.150s%.63s: %.300s (SQLSTATE %s)",
                                    m->subject != NULL ? m->subject : "database ",
                                    m->subject != NULL ? "" : m->database, m->err.message, m->err.sqlstate);
    buf_deinit(&m->sink_topics);
    buf_deinit(&m->new_topics);
    arena_deinit(&m->arena);
    return st;
}

enum status mask_apply_list(struct branch_build *build, const struct draft_project *scratch)
{
    struct masking m = {build, scratch->data};
    m.stage = arena_printf(&m.arena, "mask_%016" PRIx64, env_random_u64(env_loop_env(data_loop(m.project))));
    project_await_nodes(m.project); /* they may run parts of the queries */
    bool ok = mask_each_database(&m, mask_tables_of_database);
    if (ok) m.database = SQL_DEFAULT_DATABASE;
    ok = ok && mask_report_matches(&m) && run_without_triggers(&m, mask_other_models) && mask_renew_derived_data(&m);
    if (ok) warn_of_absent_objects(&m);
    return mask_end(&m, ok);
}

static bool analyze_database(struct masking *m)
{
    bool ok = mask_open(m) && mask_query(m, QUIET_SESSION) && mask_query(m, "ANALYZE");
    mask_close(m);
    return ok;
}

enum status mask_analyze(struct branch_build *build, const struct draft_project *masked)
{
    struct masking m = {build, masked->data};
    project_await_nodes(m.project);
    return mask_end(&m, mask_each_database(&m, analyze_database));
}
