/* session.c - the SQL sessions of a mask, the objects that they see, and the expressions of replacements.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdarg.h>
#include <stdio.h>

#include "data/projects.h"
#include "node/project/branch/mask/mask_internal.h"
#include "sql/catalog/catalog.h"
#include "sql/session/job_session.h"

enum { PARAMETERS_MAX = 3, STATEMENT_NAME_BYTES = 24 };

/* ---- sessions ---- */

bool mask_find_administrator(struct masking *m, struct principal *out)
{
    const struct role *role = policy_role_named(access_policy(data_access(m->project)),
                                                bytes_str(m->build->login.role));
    if (role == NULL) return sql_fail(&m->err, "57P01", "%s", data_stop_reason(m->project));
    *out = (struct principal){role->id, .project = data_project(m->project)};
    return true;
}

bool mask_open(struct masking *m)
{
    struct sql_session *session = build_open_session(m->build, m->project);
    struct principal administrator;
    if (!mask_find_administrator(m, &administrator)) return false;
    sql_session_set_principal(session, administrator);
    return job_session_for_upkeep(session, &m->err) &&
           sql_session_start(session, m->build->login.role, m->database, &m->err);
}

bool mask_open_as_node(struct masking *m)
{
    ASSERT(m->build->session == NULL);
    struct sql_session *session = m->build->session = job_session_new(data_servers(m->project)->sql, 0);
    return job_session_for_upkeep(session, &m->err) && job_session_start(session, m->database, &m->err);
}

void mask_close(struct masking *m)
{
    sql_session_end(m->build->session);
    build_close_session(m->build);
}

bool mask_each_database(struct masking *m, bool (*visit)(struct masking *m))
{
    struct database_entry *databases = NULL;
    size_t count = 0;
    m->database = SQL_DEFAULT_DATABASE;
    bool ok = mask_open_as_node(m) && job_session_begin(m->build->session, &m->err) &&
              database_list(sql_session_txn(m->build->session), &m->arena, &databases, &count, &m->err);
    mask_close(m);
    for (size_t i = 0; ok && i < count; i++) {
        struct database_table_name name;
        uint32_t table;
        m->database = databases[i].name;
        m->subject = NULL;
        if (data_internal_table_find(m->project, database_table_name(&name, databases[i].oid), &table) == ST_OK)
            ok = visit(m);
    }
    return ok;
}

struct sql_names *mask_names(struct masking *m) { return &sql_session_txn(m->build->session)->names; }

bool mask_each_object(struct masking *m, bool (*visit)(struct masking *m, const struct relation *object, void *ctx),
                      void *ctx)
{
    size_t count = 0;
    bool ok = job_session_begin(m->build->session, &m->err);
    const struct relation *const *objects = ok ? schema_objects(mask_names(m), &count) : NULL;
    for (size_t i = 0; ok && i < count; i++) ok = mask_poll(m) && (objects[i]->temporary || visit(m, objects[i], ctx));
    job_session_abort(m->build->session);
    return ok;
}

/* ---- statements ---- */

static bool end_message(struct masking *m, bool ok)
{
    m->build->rows = (struct row_taker){0};
    if (!ok) sql_session_fail(m->build->session);
    return sql_session_ready(m->build->session) == 'I' || !ok
               ? ok
               : sql_fail(&m->err, "25001", "it has a BEGIN without a COMMIT");
}

bool mask_read(struct masking *m, const char *sql, struct row_taker taker)
{
    m->build->rows = taker;
    return end_message(m, sql_session_query(m->build->session, bytes_str(sql), &m->err));
}

bool mask_query(struct masking *m, const char *sql) { return mask_read(m, sql, (struct row_taker){0}); }

static bool count_row(void *count, const struct sql_result_shape *shape, const struct value *values,
                      struct sql_error *err)
{
    ++*(uint64_t *)count;
    return true;
}

bool mask_count_rows(struct masking *m, const char *sql, uint64_t *out)
{
    *out = 0;
    return mask_read(m, sql, (struct row_taker){count_row, out});
}

/* A line has at most one replacement. */
static const char *statement_name(const struct mask_rule *rule, char out[STATEMENT_NAME_BYTES])
{
    snprintf(out, STATEMENT_NAME_BYTES, "line_%u", rule->line);
    return out;
}

bool mask_prepare(struct masking *m, const struct mask_rule *rule, const char *sql, size_t parameter_count)
{
    static const uint32_t types[PARAMETERS_MAX] = {TYPE_TEXT, TYPE_TEXT, TYPE_TEXT};
    char name[STATEMENT_NAME_BYTES];
    struct sql_session *session = m->build->session;
    ASSERT(parameter_count <= PARAMETERS_MAX);
    return end_message(
        m, sql_session_prepare(session, statement_name(rule, name), bytes_str(sql), types, parameter_count, &m->err) &&
               sql_session_sync(session, &m->err));
}

struct evaluation {
    struct sql_session *session;
    struct arena *arena;
    struct value *result;
    bool keeps_jsonb;
};

static bool keep_result(void *ctx, const struct sql_result_shape *shape, const struct value *values,
                        struct sql_error *err)
{
    const struct evaluation *evaluation = ctx;
    uint32_t type = shape->columns[0].type;
    struct sql_context context = sql_txn_local_context(sql_session_txn(evaluation->session), evaluation->arena, err);
    struct buf text = {0};
    if (values[0].null) return true;
    bool is_stored = type == TYPE_BYTEA || (type == TYPE_JSONB && evaluation->keeps_jsonb);
    bool ok = is_stored || value_to_text(&context, type, values[0], &text);
    struct bytes result = is_stored ? value_view(values[0]) : buf_view(&text);
    *evaluation->result = value_bytes(
        bytes_of(result.n != 0 ? arena_copy(evaluation->arena, result.p, result.n) : "", result.n));
    buf_deinit(&text);
    return ok;
}

bool mask_evaluate(struct masking *m, const struct mask_rule *rule, const struct bytes *arguments, size_t count,
                   struct mask_result *out)
{
    struct sql_parameter parameters[PARAMETERS_MAX];
    struct sql_session *session = m->build->session;
    struct sql_error ignored;
    char name[STATEMENT_NAME_BYTES];
    ASSERT(count <= PARAMETERS_MAX);
    for (size_t i = 0; i < count; i++)
        parameters[i] = (struct sql_parameter){arguments[i], .null = arguments[i].p == NULL ||
                                                                     !sql_check_utf8(arguments[i], &ignored)};
    out->value = value_null();
    m->build->rows = (struct row_taker){keep_result,
                                        &(struct evaluation){session, out->arena, &out->value, out->keeps_jsonb}};
    return end_message(
        m, sql_session_bind(session, &(struct sql_bind){"", statement_name(rule, name), parameters, count}, &m->err) &&
               sql_session_execute(session, &(struct sql_execute){"", .then_sync = true}, &m->err) &&
               sql_session_sync(session, &m->err));
}

bool mask_each_replacing_entry(struct masking *m, enum mask_kind kind, const char *before, const char *after,
                               bool (*visit)(struct masking *m, const struct mask_entry *entry))
{
    const struct mask_list *list = &m->build->list;
    for (size_t i = 0; i < list->count; i++) {
        const struct mask_entry *entry = &list->entries[i];
        bool replaces = false;
        if (entry->object.kind != kind || !entry->is_found) continue;
        m->subject = mask_describe(m, entry->object);
        for (size_t k = 0; k < entry->rule_count; k++) {
            const struct mask_rule *rule = &entry->rules[k];
            if (rule->verb != MASK_REPLACE) continue;
            replaces = true;
            if (!mask_prepare(m, rule, arena_printf(&m->arena, "%s%s%s", before, mask_expression(m, rule), after),
                              PARAMETERS_MAX))
                return false;
        }
        if (replaces && !visit(m, entry)) return false;
    }
    return true;
}

/* ---- errors and notices ---- */

bool mask_check(struct masking *m, enum status st, const struct error *cause)
{
    return st == ST_OK || sql_fail(&m->err, "58000", "%s", cause->text);
}

bool mask_poll(struct masking *m)
{
    fiber_yield();
    if (data_stopping(m->project)) return sql_fail(&m->err, "57P01", "%s", data_stop_reason(m->project));
    return !sql_session_txn(m->build->session)->abandoned || sql_fail(&m->err, "57014", "the client is gone");
}

void mask_notice(struct masking *m, const char *format, ...)
{
    const struct branch_request *request = m->build->request;
    char text[2048];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (request->notice != NULL) request->notice(request->ctx, text);
}

/* ---- texts ---- */

const char *mask_take_text(struct masking *m, struct buf *text)
{
    const char *kept = text->n != 0 ? arena_string(&m->arena, buf_view(text)) : "";
    buf_deinit(text);
    return kept;
}

const char *mask_identifier(struct masking *m, const char *name)
{
    struct buf text = {0};
    sql_quote_identifier(bytes_str(name), &text);
    return mask_take_text(m, &text);
}

const char *mask_literal(struct masking *m, const char *text)
{
    struct buf quoted = {0};
    sql_quote_literal(bytes_str(text), &quoted);
    return mask_take_text(m, &quoted);
}

const char *mask_relation_name(struct masking *m, const struct relation *relation)
{
    return arena_printf(&m->arena, "%s.%s",
                        mask_identifier(m, schema_namespace_name(mask_names(m), relation->namespace_oid)),
                        mask_identifier(m, relation->name));
}

/* It may end with a comment. */
const char *mask_expression(struct masking *m, const struct mask_rule *rule)
{
    return arena_printf(&m->arena, "(%s\n)", rule->expression);
}

const char *mask_describe(struct masking *m, struct mask_object object)
{
    struct buf text = {0};
    mask_put_object(object, &text);
    if (object.database != NULL && object.database[0] != 0) buf_printf(&text, " of database %s", object.database);
    return mask_take_text(m, &text);
}
