/* tables.c - runs the scheduler's statements on the tables of pg_cron.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An administrator of the database can alter those tables. So rows come as JSON, and any other type than the expected counts as NULL. */
#include "job/schedule/schedule_internal.h"
#include "scalar/value/jsonb.h"
#include "scalar/value/numeric.h"

bool tables_connect(struct sql_engine *engine, const char *database, struct sql_session **out, struct sql_error *err)
{
    *out = job_session_new(engine, 0);
    return job_session_for_upkeep(*out, err) && sql_session_configure(*out, "search_path", "pg_catalog", err) &&
           job_session_start(*out, database, err);
}

bool tables_query(struct sql_session *session, const char *text, struct arena *arena, struct records *out,
                  struct sql_error *err)
{
    return job_session_prepare(session, "schedule", text, NULL, 0, err) &&
           job_session_execute(session, "schedule", (struct records){0}, arena,
                               out != NULL ? out : &(struct records){0}, err);
}

int64_t tables_number(struct bytes row, const char *column)
{
    struct bytes node;
    int64_t number = 0;
    bool is_number = jsonb_find(row, bytes_str(column), &node) && jsonb_kind(node) == JSON_KIND_NUMBER &&
                     numeric_as_int64(jsonb_number(node), &number);
    return is_number ? number : 0;
}

const char *tables_text(struct bytes row, const char *column, struct arena *arena)
{
    struct bytes node;
    bool is_string = jsonb_find(row, bytes_str(column), &node) && jsonb_kind(node) == JSON_KIND_STRING;
    return is_string ? arena_string(arena, jsonb_string(node)) : "";
}

const char *tables_literal(const char *text, struct arena *arena)
{
    struct buf literal = {0};
    sql_quote_literal(bytes_str(text), &literal);
    const char *copy = arena_string(arena, buf_view(&literal));
    buf_deinit(&literal);
    return copy;
}
