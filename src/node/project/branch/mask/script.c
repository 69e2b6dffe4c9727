/* script.c - runs a mask script, and refuses it if it has left original values in places that it does not name.
 * SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>

#include "cql/exec/cql_catalog.h"
#include "data/access/project_life.h"
#include "node/project/branch/mask/mask_internal.h"
#include "sql/catalog/objects/routine.h"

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

/* ---- copies that the script does not reach ---- */

static bool is_in_name(char c) { return c == '_' || isalnum((unsigned char)c); }

/* Whoever names a table in the script, if only in a comment, has decided about it. */
static bool script_names(const struct masking *m, const char *name)
{
    const char *script = (const char *)m->build->origin.mask.p;
    size_t size = m->build->origin.mask.n, length = strlen(name);
    for (size_t at = 0; at + length <= size; at++)
        if (strncasecmp(script + at, name, length) == 0 && (at == 0 || !is_in_name(script[at - 1])) &&
            (at + length == size || !is_in_name(script[at + length])))
            return true;
    return false;
}

/* Only CQL's engine updates such a view, and a script writes by SQL. */
static bool check_object(struct masking *m, const struct relation *object, void *has_triggers)
{
    if (object->kind != OBJECT_TABLE) return true;
    for (size_t i = 0; i < object->trigger_count; i++)
        *(bool *)has_triggers |= object->triggers[i].state != TRIGGER_DISABLED;
    const struct cql_table *view = cql_table_of(sql_session_txn(m->build->session), object);
    if (view == NULL || view->base == NULL || !script_names(m, view->base) || script_names(m, view->name)) return true;
    return sql_fail(&m->err, "55000",
                    "the CQL view \"%s\" keeps the original values of \"%s\": mask or empty it too, or use a list",
                    view->name, view->base);
}

static bool check_filled_table(void *masking, const struct sql_result_shape *shape, const struct value *values,
                               struct sql_error *err)
{
    struct masking *m = masking;
    const char *name = arena_string(&m->arena, value_view(values[0]));
    return script_names(m, name) || script_names(m, arena_string(&m->arena, value_view(values[1]))) ||
           sql_fail(
               err, "55000",
               "a trigger has added rows to the table \"%s\", perhaps with the original values: mask or empty that "
               "table at the end of the script",
               name);
}

/* No check can follow a trigger into an existing row or into another model, so the script's author has to. */
static bool check_fired_trigger(void *masking, const struct sql_result_shape *shape, const struct value *values,
                                struct sql_error *err)
{
    struct masking *m = masking;
    const char *name = arena_string(&m->arena, value_view(values[0]));
    return script_names(m, name) ||
           sql_fail(err, "55000",
                    "the trigger \"%s\" on \"%s\" may have kept original values: disable it in the script, or say in a "
                    "comment that it keeps none",
                    name, arena_string(&m->arena, value_view(values[1])));
}

static const char FILLED_TABLES[] =
    "SELECT t.relname::text, c.relname::text FROM pg_catalog.pg_stat_user_tables AS t "
    "JOIN pg_catalog.pg_class AS c ON c.oid = coalesce(pg_catalog.pg_partition_root(t.relid), t.relid) "
    "WHERE t.n_tup_ins > 0 AND c.relkind <> 'm'";
/* The bits 4, 8 and 16 of tgtype stand for INSERT, DELETE and UPDATE. */
static const char FIRED_TRIGGERS[] =
    "SELECT g.tgname::text, t.relname::text FROM pg_catalog.pg_stat_user_tables AS t JOIN pg_catalog.pg_trigger AS g "
    "ON g.tgrelid = t.relid OR g.tgrelid = pg_catalog.pg_partition_root(t.relid) "
    "WHERE NOT g.tgisinternal AND g.tgenabled IN ('O', 'A') AND (g.tgtype & 4 <> 0 AND t.n_tup_ins > 0 "
    "OR g.tgtype & 8 <> 0 AND t.n_tup_del > 0 OR g.tgtype & 16 <> 0 AND t.n_tup_upd > 0)";

/* A copy changes no rows, so all that the counters of the scratch project show is the script's work. */
static bool check_database(struct masking *m)
{
    bool has_triggers = false;
    bool ok = mask_open(m) && mask_each_object(m, check_object, &has_triggers) &&
              (!has_triggers || (mask_read(m, FILLED_TABLES, (struct row_taker){check_filled_table, m}) &&
                                 mask_read(m, FIRED_TRIGGERS, (struct row_taker){check_fired_trigger, m})));
    mask_close(m);
    return ok;
}

/* ---- all of it ---- */

enum status mask_run_script(struct branch_build *build, const struct draft_project *scratch)
{
    struct masking m = {build, scratch->data, .database = SQL_DEFAULT_DATABASE};
    project_await_nodes(m.project); /* they may run parts of the script's queries */
    enum status st = mask_check_script_is_current(build, m.project);
    if (st != ST_OK) return st;
    if (run_script(&m)) return mask_end(&m, mask_each_database(&m, check_database) && mask_renew_derived_data(&m));
    st = error_set(build->err, ST_INVALID, "the mask script failed in database \"%.63s\": %.300s (SQLSTATE %s)",
                   m.database, m.err.message, m.err.sqlstate);
    arena_deinit(&m.arena);
    return st;
}
