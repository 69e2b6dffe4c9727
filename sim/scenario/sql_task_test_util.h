/* sql_task_test_util.h - SQL for the tasks of task_test_util.h.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_SQL_TASK_TEST_UTIL_H
#define CAIRN_SIM_SQL_TASK_TEST_UTIL_H

#include "sim/scenario/task_test_util.h"
#include "sql/session/session.h"

struct client {
    struct sql_session *session;
    char answer[40];
    char sqlstate[6]; /* of the last failure */
};

static inline void ignore_description(void *ctx, const struct sql_result_shape *shape) {}
static inline void ignore_tag(void *ctx, const char *tag) {}
static inline void ignore_notice(void *ctx, const char *severity, const struct sql_error *notice) {}

static inline bool keep_text(void *ctx, const struct sql_result_shape *shape, const struct value *row,
                             struct sql_error *err)
{
    struct client *client = ctx;
    struct bytes text = value_view(row[0]);
    snprintf(client->answer, sizeof client->answer, "%.*s", (int)text.n, text.p);
    return true;
}

/* In a session of its own, on the task's node. */
static inline __attribute__((format(printf, 3, 4))) enum status run_sql(struct data_session *s, struct client *client,
                                                                        const char *format, ...)
{
    static const struct sql_frontend frontend = {
        .describe = ignore_description, .row = keep_text, .complete = ignore_tag, .notice = ignore_notice};
    const struct sim_server *server = now.rig.c->servers;
    while (server->node == NULL || server->node->shards[0].data != data_of(s)) server++;
    char text[300];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    struct sql_error err;
    client->session = sql_session_new(server->node->shards[0].sql, &frontend, client);
    bool ok = sql_session_start(client->session, "cairn", "cairn", &err) &&
              sql_session_query(client->session, bytes_str(text), &err);
    if (!ok) snprintf(client->sqlstate, sizeof client->sqlstate, "%s", err.sqlstate);
    sql_session_free(client->session);
    return ok ? ST_OK : ST_UNAVAILABLE;
}

#endif
