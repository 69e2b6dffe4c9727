/* differences.c - compares a branch with its parent, and writes the differences as JSON.
 * SPDX-License-Identifier: Apache-2.0
 *
 * No login reaches both projects. So the node reads them, for a client that administers the parent, and could make and read the branch
 * anyway. SQL runs as the oldest administrator of each project, so that nothing which is defined in one gets any rights in the other. */
#include <time.h>

#include "base/buf_array.h"
#include "base/json.h"
#include "data/projects.h"
#include "node/project/branch/build_internal.h"
#include "scalar/value/datetime.h"
#include "sql/branch/project/compare.h"
#include "sql/session/job_session.h"

#define CANCEL_CHECK_NS (100 * NS_PER_MS)
enum { ANSWER_BYTES_MAX = 16 << 20, ROWS_BYTES_MAX = 64 << 20 };

struct side_session {
    struct sql_session *session; /* may be NULL */
    bool is_started;
    struct text_rows *rows; /* of the query under way; NULL: they are not wanted */
};

struct branch_diff {
    const struct branch_request *request;
    struct project_comparison comparison;
    struct diff_report report;
    struct diff_sessions queries;
    struct side_session sides[DIFF_SIDES];
    const char *database; /* the one that is being compared; NULL: none */
    struct json *answer;
    bool is_cut;
    struct env_timer cancel_timer;
    struct arena arena;
    struct error *err;
};

/* ---- the answer ---- */

static bool begin_difference(struct branch_diff *d)
{
    d->is_cut = d->answer->out->n > ANSWER_BYTES_MAX;
    if (d->is_cut) return false;
    json_begin_object(d->answer, NULL);
    if (d->database != NULL) json_put_text(d->answer, "database", d->database);
    return true;
}

static void put_definition(void *ctx, enum diff_side side, const char *object, const char *text)
{
    struct branch_diff *d = ctx;
    if (!begin_difference(d)) return;
    json_put_text(d->answer, "side", side == DIFF_PARENT ? "parent" : "branch");
    json_put_text(d->answer, "object", object);
    json_put_text(d->answer, "text", text);
    json_end_object(d->answer);
}

static void put_counts(void *ctx, const char *kind, const char *name, const uint64_t counts[DIFF_COUNTS])
{
    struct branch_diff *d = ctx;
    if (!begin_difference(d)) return;
    json_put_text(d->answer, "kind", kind);
    json_put_text(d->answer, "name", name);
    json_put_u64(d->answer, "added", counts[DIFF_ADDED]);
    json_put_u64(d->answer, "changed", counts[DIFF_CHANGED]);
    json_put_u64(d->answer, "removed", counts[DIFF_REMOVED]);
    json_end_object(d->answer);
}

static void put_left_out(void *ctx, const char *reason)
{
    struct branch_diff *d = ctx;
    if (!begin_difference(d)) return;
    json_put_text(d->answer, "left_out", reason);
    json_end_object(d->answer);
}

/* ---- sessions ---- */

static bool keep_row(void *ctx, const struct sql_result_shape *shape, const struct value *values, struct sql_error *err)
{
    struct side_session *side = ctx;
    struct text_rows *all = side->rows;
    if (all == NULL) return true;
    struct sql_context context = *sql_session_value_context(side->session);
    struct buf text = {0};
    bool ok = true;
    context.arena = all->arena;
    context.error = err;
    all->rows = arena_grow(all->arena, all->rows, all->count, sizeof *all->rows);
    const char **row = all->rows[all->count++] = ARENA_ARRAY(all->arena, const char *, shape->column_count);
    for (size_t i = 0; ok && i < shape->column_count; i++) {
        buf_clear(&text);
        ok = values[i].null || value_to_text(&context, shape->columns[i].type, values[i], &text);
        if (ok && all->arena->bytes + text.n > ROWS_BYTES_MAX)
            ok = sql_fail(err, "54000", "the definitions are too large to be compared");
        row[i] = ok && text.n != 0 ? arena_string(all->arena, buf_view(&text)) : "";
    }
    buf_deinit(&text);
    return ok;
}

static void drop_description(void *ctx, const struct sql_result_shape *shape) {}
static void drop_tag(void *ctx, const char *tag) {}
static void drop_notice(void *ctx, const char *severity, const struct sql_error *notice) {}
static void terminate(void *side, const struct sql_error *cause)
{
    sql_session_abandon(((struct side_session *)side)->session);
}

static void check_cancel(struct env_timer *timer)
{
    struct branch_diff *d = CONTAINER_OF(timer, struct branch_diff, cancel_timer);
    env_timer_start(timer, CANCEL_CHECK_NS);
    if (d->request->is_cancelled == NULL || !d->request->is_cancelled(d->request->ctx)) return;
    data_cancel(d->comparison.caller);
    for (int i = 0; i < DIFF_SIDES; i++)
        if (d->sides[i].session != NULL) sql_session_abandon(d->sides[i].session);
}

static enum status failure(const struct sql_error *cause, struct error *err)
{
    bool is_too_old = strcmp(cause->sqlstate, "72000") == 0;
    return error_set(err, is_too_old ? ST_TOO_OLD : ST_CONFLICT, "%s", cause->message);
}

/* NULL: the project has no users. */
static const struct role *oldest_administrator(struct data *project)
{
    const struct policy *policy = access_policy(data_access(project));
    for (const struct role *role = policy->roles; role < policy->roles + policy->role_count; role++)
        if (role->can_log_in && policy_administers(policy, role->id)) return role;
    return NULL;
}

static enum status open_session(struct branch_diff *d, enum diff_side which, const char *database)
{
    static const struct sql_frontend frontend = {drop_description, keep_row, drop_tag, .notice = drop_notice,
                                                 .terminate = terminate};
    struct side_session *side = &d->sides[which];
    struct data *project = d->comparison.projects[which];
    const struct role *role = oldest_administrator(project);
    const char *user = role != NULL ? arena_strdup(&d->arena, role->name) : "cairn";
    struct sql_error cause;
    side->session = sql_session_new(data_servers(project)->sql, &frontend, side);
    sql_session_set_principal(side->session,
                              (struct principal){role != NULL ? role->id : 0, .project = data_project(project)});
    side->is_started = job_session_for_upkeep(side->session, &cause) &&
                       sql_session_start(side->session, user, database, &cause);
    return side->is_started ? ST_OK : failure(&cause, d->err);
}

static enum status open_sessions(struct branch_diff *d, const char *database)
{
    enum status st = data_yield(d->comparison.caller, d->err);
    for (int i = 0; st == ST_OK && i < DIFF_SIDES; i++) st = open_session(d, i, database);
    return st;
}

static void close_sessions(struct branch_diff *d)
{
    for (struct side_session *side = d->sides; side < d->sides + DIFF_SIDES; side++) {
        struct sql_session *session = side->session;
        if (side->is_started) sql_session_end(session);
        *side = (struct side_session){0};
        sql_session_free(session);
    }
}

static enum status query(void *ctx, enum diff_side which, const char *sql, struct text_rows *out, struct error *err)
{
    struct side_session *side = &((struct branch_diff *)ctx)->sides[which];
    struct sql_error cause;
    side->rows = out;
    bool ok = sql_session_query(side->session, bytes_str(sql), &cause);
    side->rows = NULL;
    if (!ok) sql_session_fail(side->session);
    return ok ? ST_OK : failure(&cause, err);
}

/* ---- comparing ---- */

static enum status end_part(struct branch_diff *d, const char *kind, const char *name, enum status st)
{
    close_sessions(d);
    d->database = NULL;
    if (st != ST_TOO_OLD) return st == ST_OK ? st : error_prefix(d->err, st, "%s %s can't be compared: ", kind, name);
    put_left_out(d, arena_printf(&d->arena, "%s %s is not compared: " DIFF_NO_HISTORY, kind, name));
    return ST_OK;
}

/* The databases cairn and postgres always exist, so one that a side has not used is compared as an empty one, which has no past. */
static enum status compare_database(struct branch_diff *d, const struct name_pair *database)
{
    struct diff_sessions queries = d->queries;
    bool always_exists = strcmp(database->name, SQL_DEFAULT_DATABASE) == 0 || strcmp(database->name, "postgres") == 0;
    if (!always_exists && database->exists[DIFF_PARENT] != database->exists[DIFF_BRANCH]) {
        diff_report_presence(&d->report, "database", database->name, database->exists);
        return ST_OK;
    }
    if (!database->exists[DIFF_PARENT]) queries.as_of = NULL;
    d->database = database->name;
    enum status st = open_sessions(d, database->name);
    return end_part(d, "database", database->name, st == ST_OK ? diff_databases(&queries, &d->report, d->err) : st);
}

static enum status compare_topic(struct branch_diff *d, const struct name_pair *topic)
{
    diff_report_presence(&d->report, "topic", topic->name, topic->exists);
    if (topic->exists[DIFF_PARENT] != topic->exists[DIFF_BRANCH]) return ST_OK;
    enum status st = open_sessions(d, SQL_DEFAULT_DATABASE);
    return end_part(d, "topic", topic->name,
                    st == ST_OK ? diff_topics(&d->queries, topic->name, &d->report, d->err) : st);
}

static enum status compare_all(struct branch_diff *d)
{
    struct buf databases = {0}, topics = {0};
    enum status st = project_pair_databases(&d->comparison, &d->arena, &databases, d->err);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(databases, struct name_pair); i++)
        st = compare_database(d, &BUF_ITEMS(databases, struct name_pair)[i]);
    if (st == ST_OK) st = project_compare_keys(&d->comparison, d->err);
    if (st == ST_OK) st = project_pair_topics(&d->comparison, &d->arena, &topics, d->err);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(topics, struct name_pair); i++)
        st = compare_topic(d, &BUF_ITEMS(topics, struct name_pair)[i]);
    buf_deinit(&databases);
    buf_deinit(&topics);
    return st;
}

static const char *time_text(struct arena *arena, hlc_t moment)
{
    time_t seconds = (time_t)(hlc_us(moment) / SECOND_US);
    struct tm parts;
    char text[32];
    strftime(text, sizeof text, "%F %T", gmtime_r(&seconds, &parts));
    return arena_printf(arena, "%s.%06u+00", text, (unsigned)(hlc_us(moment) % SECOND_US));
}

enum status project_branch_diff(const struct branch_request *request, bool since_branching, struct json *out,
                                struct error *err)
{
    struct branch_origin origin;
    uint32_t id;
    enum status st = branch_find_to_compare(request, &id, &origin, err);
    if (st != ST_OK) return st;
    struct data *parent = data_of_project(request->data, origin.parent), *branch = data_of_project(request->data, id);
    if (parent == NULL || branch == NULL || data_servers(parent)->sql == NULL)
        return error_set(err, ST_STOPPED, "%s", data_stop_reason(request->data));
    struct branch_diff d = {request, .answer = out, .err = err};
    d.report = (struct diff_report){put_definition, put_counts, put_left_out, &d};
    d.queries = (struct diff_sessions){query, &d, since_branching ? time_text(&d.arena, origin.moment) : NULL};
    d.comparison = (struct project_comparison){{data_ref(parent), data_ref(branch)},
                                               since_branching ? origin.moment : 0,
                                               data_session_open(branch, PRINCIPAL_NODE),
                                               &d.report};
    env_timer_init(data_loop(request->data), &d.cancel_timer, check_cancel);
    env_timer_start(&d.cancel_timer, CANCEL_CHECK_NS);
    json_begin_array(out, "differences");
    st = compare_all(&d);
    json_end_array(out);
    json_put_bool(out, "cut", d.is_cut);
    env_timer_stop(&d.cancel_timer);
    data_session_close(d.comparison.caller);
    data_unref(parent);
    data_unref(branch);
    arena_deinit(&d.arena);
    return st;
}
