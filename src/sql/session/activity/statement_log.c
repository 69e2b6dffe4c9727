/* statement_log.c - decides which statements are logged, and writes their lines without secrets.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/activity/statement_log.h"

#include <inttypes.h>

#include "base/diag.h"
#include "env/file_cipher.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/txn/error_texts.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/exec/query_sample.h"
#include "sql/parse/tokens.h"
#include "sql/session/locks/blocking.h"
#include "sql/session/session_internal.h"

enum {
    FAILURES_PER_S = 10,
    MESSAGES_PER_S = 100,
    STATEMENTS_PER_S = 1000,
    BURST_S = 20, /* the lines of so many seconds may come at once */

    /* With the names of the user and the database, these keep an event within its line. */
    TEXT_BYTES_MAX = 2000,
    MESSAGE_BYTES_MAX = 400,
    DETAIL_BYTES_MAX = 250,
    PARAMETERS_BYTES_MAX = 600,
    PLAN_PART_BYTES = 750, /* each byte may take four */
    PLAN_PARTS_MAX = 100,

    SEARCHED_BYTES_MAX = 8192,      /* of a text, for secrets. Nothing beyond is shown */
    PRINTED_VALUE_BYTES_MAX = 4096, /* a larger parameter is shown by its size */
    WORDS_OF_MISSPELT = 2,
};

/* ---- secrets ---- */

static bool is_word(struct sql_token token, const char *word)
{
    return token.kind == SQL_WORD && bytes_equal_nocase(token.text, word);
}

/* So that a password is hidden also if its keyword is misspelt or missing. */
static bool defines_role(struct bytes text)
{
    struct sql_token token, last = {SQL_SYMBOL};
    for (size_t at = 0; sql_next_token(text, &at, &token); last = token)
        if ((is_word(last, "create") || is_word(last, "alter")) &&
            (is_word(token, "role") || is_word(token, "user") || is_word(token, "group")))
            return true;
    return false;
}

/* It errs on the side of hiding: a column named "password" is enough, and its values are worth hiding too. */
static bool may_hold_secret(struct bytes text)
{
    static const char *const words[] = {"passw", "secret",       "credential",     "crypt",
                                        "hmac",  "subscription", "register_bucket"};
    char start[SEARCHED_BYTES_MAX + 1];
    text.n = MIN(text.n, (size_t)SEARCHED_BYTES_MAX);
    if (text.n == 0) return false;
    memcpy(start, text.p, text.n);
    start[text.n] = 0;
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        if (strcasestr(start, words[i]) != NULL) return true;
    const char *url = strstr(start, "://");
    return (url != NULL && strchr(url, '@') != NULL) || defines_role(text);
}

/* The log is not encrypted, so a node whose data is encrypted keeps all values out of it. */
static bool hides_values(const struct statement_log *log)
{
    return data_key_in_use() || log->uses_secret || may_hold_secret(log->text);
}

/* ---- lines ---- */

static bool may_log(const struct sql_session *session)
{
    return session->client[0] != 0 && session->txn->database != NULL && !session->engine->env->simulated &&
           diag_enabled(DIAG_INFO);
}

static bool admit(struct log_rate *rate, uint64_t lines_per_s, uint64_t now_ns)
{
    if (rate->paid_until_ns > now_ns + BURST_S * NS_PER_S) {
        rate->left_out++;
        return false;
    }
    rate->paid_until_ns = MAX(rate->paid_until_ns, now_ns) + NS_PER_S / lines_per_s;
    return true;
}

static void put_session(const struct sql_session *session, struct log_rate *rate, struct buf *line)
{
    buf_printf(line, " more_like_it=%" PRIu64 " pid=%u client=%s", rate->left_out, session->key.process_id,
               session->client);
    rate->left_out = 0;
    const char *project = sql_txn_project_name(session->txn);
    if (project != NULL) request_log_field(line, "project", project, LOGGED_NAME_BYTES_MAX);
    request_log_field(line, "user", sql_txn_user(session->txn), LOGGED_NAME_BYTES_MAX);
    request_log_field(line, "database", sql_txn_database(session->txn), LOGGED_NAME_BYTES_MAX);
}

static void put_field(struct buf *line, const char *name, struct bytes text, size_t bytes_max)
{
    char start[TEXT_BYTES_MAX + 1];
    size_t length = MIN(text.n, bytes_max);
    ASSERT(bytes_max < sizeof start);
    if (length == 0) return;
    memcpy(start, text.p, length);
    start[length] = 0;
    request_log_field(line, name, start, bytes_max);
}

static void put_statement(struct bytes text, bool is_hidden, struct buf *line)
{
    struct buf masked = {0};
    while (text.n != 0 && text.p[0] <= ' ') text = bytes_of(text.p + 1, text.n - 1);
    if (is_hidden) sql_normalize(utf8_clip(text, SEARCHED_BYTES_MAX), TEXT_BYTES_MAX, &masked);
    size_t before = line->n;
    put_field(line, "statement", is_hidden ? buf_view(&masked) : text, TEXT_BYTES_MAX);
    if (line->n - before > TEXT_BYTES_MAX) buf_printf(line, " statement_bytes=%zu", text.n);
    buf_deinit(&masked);
}

static void emit(struct buf *line)
{
    diag(DIAG_INFO, "%.*s", (int)line->n, (const char *)line->p);
    buf_deinit(line);
}

/* As PostgreSQL lists them: $1 = '7', $2 = NULL. */
static void list_parameters(struct sql_session *session, const struct portal *portal, int64_t bytes_max,
                            struct buf *out)
{
    struct arena arena = {0};
    struct sql_error ignored;
    struct sql_context context = sql_txn_local_context(session->txn, &arena, &ignored);
    if (portal->statement->literals != NULL) return; /* they are in its text */
    for (size_t i = 0; bytes_max != 0 && i < portal->parameter_count && out->n < PARAMETERS_BYTES_MAX; i++) {
        struct value value = portal->parameters[i];
        uint32_t type = portal->parameter_types[i] != 0 ? portal->parameter_types[i] : TYPE_TEXT;
        buf_printf(out, "%s$%zu = ", i != 0 ? ", " : "", i + 1);
        if (value.null) {
            buf_printf(out, "NULL");
        } else if (value.n > PRINTED_VALUE_BYTES_MAX) {
            buf_printf(out, "(%u bytes)", value.n);
        } else {
            struct bytes text = bytes_str(value_describe(&context, type, value));
            struct bytes shown = bytes_max < 0 ? text : utf8_clip(text, (size_t)bytes_max);
            buf_printf(out, "'%.*s%s'", (int)shown.n, (const char *)shown.p, shown.n < text.n ? "..." : "");
        }
    }
    if (may_hold_secret(buf_view(out))) buf_clear(out);
    arena_deinit(&arena);
}

/* ---- statements that the settings ask for ---- */

static const struct statement *prepared_statement_of(struct sql_session *session, const PgQuery__Node *node)
{
    struct sql_error ignored;
    const PgQuery__ExecuteStmt *execute = execute_in(node);
    const struct prepared *prepared = execute != NULL ? prepared_find(session, execute->name, &ignored) : NULL;
    return prepared != NULL && statement_is_query(prepared->statement->node) ? prepared->statement : NULL;
}

static bool names_analyze(const PgQuery__ExplainStmt *explain)
{
    for (size_t i = 0; i < explain->n_options; i++)
        if (strcmp(explain->options[i]->def_elem->defname, "analyze") == 0) return true;
    return false;
}

/* The least value of log_statement that covers a statement. As in PostgreSQL, a SELECT counts as a read whatever it calls. */
static enum logged_statements class_of(struct sql_session *session, const PgQuery__Node *node)
{
    const struct statement *prepared;
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_SELECT_STMT: return statement_is_query(node) ? LOGGED_ALL : LOGGED_DDL; /* INTO */
    case PG_QUERY__NODE__NODE_INSERT_STMT:
    case PG_QUERY__NODE__NODE_UPDATE_STMT:
    case PG_QUERY__NODE__NODE_DELETE_STMT:
    case PG_QUERY__NODE__NODE_MERGE_STMT:
    case PG_QUERY__NODE__NODE_TRUNCATE_STMT: return LOGGED_MOD;
    case PG_QUERY__NODE__NODE_COPY_STMT: return node->copy_stmt->is_from ? LOGGED_MOD : LOGGED_ALL;
    case PG_QUERY__NODE__NODE_PREPARE_STMT: return class_of(session, node->prepare_stmt->query);
    case PG_QUERY__NODE__NODE_EXPLAIN_STMT:
        return names_analyze(node->explain_stmt) ? class_of(session, node->explain_stmt->query) : LOGGED_ALL;
    case PG_QUERY__NODE__NODE_EXECUTE_STMT:
        prepared = prepared_statement_of(session, node);
        /* One that the protocol has prepared could be an EXPLAIN of this very EXECUTE. */
        return prepared != NULL && prepared->node->node_case != PG_QUERY__NODE__NODE_EXPLAIN_STMT
                   ? class_of(session, prepared->node)
                   : LOGGED_ALL;
    case PG_QUERY__NODE__NODE_CALL_STMT:
    case PG_QUERY__NODE__NODE_CHECK_POINT_STMT:
    case PG_QUERY__NODE__NODE_CLOSE_PORTAL_STMT:
    case PG_QUERY__NODE__NODE_CONSTRAINTS_SET_STMT:
    case PG_QUERY__NODE__NODE_DEALLOCATE_STMT:
    case PG_QUERY__NODE__NODE_DECLARE_CURSOR_STMT:
    case PG_QUERY__NODE__NODE_DISCARD_STMT:
    case PG_QUERY__NODE__NODE_DO_STMT:
    case PG_QUERY__NODE__NODE_FETCH_STMT:
    case PG_QUERY__NODE__NODE_LISTEN_STMT:
    case PG_QUERY__NODE__NODE_LOAD_STMT:
    case PG_QUERY__NODE__NODE_LOCK_STMT:
    case PG_QUERY__NODE__NODE_NOTIFY_STMT:
    case PG_QUERY__NODE__NODE_REINDEX_STMT:
    case PG_QUERY__NODE__NODE_TRANSACTION_STMT:
    case PG_QUERY__NODE__NODE_UNLISTEN_STMT:
    case PG_QUERY__NODE__NODE_VACUUM_STMT:
    case PG_QUERY__NODE__NODE_VARIABLE_SET_STMT:
    case PG_QUERY__NODE__NODE_VARIABLE_SHOW_STMT: return LOGGED_ALL;
    default: return LOGGED_DDL;
    }
}

static void put_run(struct sql_session *session, const struct portal *portal, const struct logged_run *run,
                    struct buf *line)
{
    struct buf parameters = {0};
    bool is_hidden = hides_values(&session->log);
    put_statement(session->log.text, is_hidden, line);
    if (!is_hidden) list_parameters(session, portal, run->settings.parameter_bytes_max, &parameters);
    put_field(line, "parameters", buf_view(&parameters), PARAMETERS_BYTES_MAX);
    buf_deinit(&parameters);
}

void statement_log_note(struct sql_session *session, struct source *source)
{
    if (session->log.source != NULL) return;
    source->references++;
    session->log.source = source;
    session->log.text = source->text;
}

void statement_log_forget(struct sql_session *session)
{
    if (session->log.source == NULL) return;
    source_unref(session->log.source);
    buf_deinit(&session->log.parameters);
    session->log = (struct statement_log){0};
}

struct logged_run statement_log_begin(struct sql_session *session, const struct portal *portal)
{
    const struct statement *statement = portal->statement;
    struct logged_run run = {sql_settings_of_log(&session->settings)};
    struct log_rate *rate = &session->engine->registry->log_rates.statements;
    if (statement->node == NULL) return (struct logged_run){.settings.min_duration_ms = -1};
    statement_log_note(session, statement->source);
    if (session->log.source == statement->source) session->log.text = statement_text(statement);
    const struct statement *prepared = prepared_statement_of(session, statement->node);
    session->log.uses_secret = prepared != NULL && may_hold_secret(statement_text(prepared));
    if (run.settings.statements == LOGGED_NONE || portal->state != PORTAL_READY || !may_log(session) ||
        class_of(session, statement->node) > run.settings.statements ||
        !admit(rate, STATEMENTS_PER_S, sql_txn_clock_ns(session->txn)))
        return run;
    struct buf line = {0};
    buf_printf(&line, "sql.statement");
    put_session(session, rate, &line);
    put_run(session, portal, &run, &line);
    emit(&line);
    run.was_logged = true;
    return run;
}

void statement_log_end(struct sql_session *session, const struct portal *portal, const struct logged_run *run, bool ok)
{
    const struct log_settings *settings = &run->settings;
    struct log_rate *rate = &session->engine->registry->log_rates.statements;
    if (!ok) list_parameters(session, portal, settings->error_parameter_bytes_max, &session->log.parameters);
    if (!ok || (settings->min_duration_ms < 0 && !settings->durations) || !may_log(session)) return;
    int64_t took_us = MAX(sql_txn_clock_us(session->txn) - session->txn->context.statement_time_us, 0);
    bool is_slow = settings->min_duration_ms >= 0 && took_us >= settings->min_duration_ms * 1000;
    if (!(is_slow || settings->durations) || !admit(rate, STATEMENTS_PER_S, sql_txn_clock_ns(session->txn))) return;
    struct buf line = {0};
    buf_printf(&line, "sql.duration ms=%" PRId64 ".%03" PRId64, took_us / 1000, took_us % 1000);
    put_session(session, rate, &line);
    if (is_slow && !run->was_logged) put_run(session, portal, run, &line);
    emit(&line);
}

/* ---- plans ---- */

void statement_log_choose_plan(struct sql_session *session, struct portal *portal)
{
    struct plan_log_settings settings = sql_settings_of_plan_log(&session->settings);
    portal->explained_since_ns = 0;
    if (settings.min_duration_ms < 0 || (session->txn->run->depth != 0 && !settings.nested) ||
        portal->plan->description->kind == QUERY_EXPLAIN ||
        (double)(env_random_u64(session->engine->env) >> 11) >= settings.sample_rate * 0x1p53)
        return;
    portal->explained_since_ns = sql_txn_clock_ns(session->txn) | 1;
    if (settings.analyze) query_begin_timing(portal->cursor);
}

/* A plan does not fit one line of the log, so each of its own lines gets one. */
static void log_plan(struct sql_session *session, struct bytes text, bool is_hidden, double took_ms, struct bytes plan)
{
    struct log_rate *rate = &session->engine->registry->log_rates.statements;
    struct buf line = {};
    if (!may_log(session) || !admit(rate, STATEMENTS_PER_S, sql_txn_clock_ns(session->txn))) return;
    buf_printf(&line, "sql.plan ms=%.3f", took_ms);
    put_session(session, rate, &line);
    put_statement(text, is_hidden, &line);
    emit(&line);
    for (unsigned part = 1; plan.n != 0 && part <= PLAN_PARTS_MAX; part++) {
        const uint8_t *end = memchr(plan.p, '\n', plan.n);
        size_t length = MIN(end != NULL ? (size_t)(end - plan.p) : plan.n, (size_t)PLAN_PART_BYTES);
        if (!admit(rate, STATEMENTS_PER_S, sql_txn_clock_ns(session->txn))) return;
        line = (struct buf){};
        buf_printf(&line, "sql.plan_line pid=%u", session->key.process_id);
        put_field(&line, "text", bytes_of(plan.p, length), TEXT_BYTES_MAX);
        length += plan.p + length == end;
        plan = bytes_of(plan.p + length, plan.n - length);
        if (part == PLAN_PARTS_MAX && plan.n != 0) buf_printf(&line, " more_bytes=%zu", plan.n);
        emit(&line);
    }
}

/* In PostgreSQL's form, which programs parse. */
static void send_plan(struct sql_txn *txn, struct plan_log_settings settings, struct bytes text, double took_ms,
                      struct bytes plan)
{
    struct sql_error notice;
    struct buf message = {};
    buf_printf(&message, "duration: %.3f ms  plan:\n", took_ms);
    if (!settings.json) buf_printf(&message, "Query Text: %.*s\n", (int)text.n, (const char *)text.p);
    buf_put_bytes(&message, bytes_of(plan.p, plan.n - (plan.n != 0 && plan.p[plan.n - 1] == '\n')));
    buf_put_u8(&message, 0);
    sql_error_set(&notice, "00000", "plan");
    error_text_set(txn, &notice, ERROR_MESSAGE, (const char *)message.p);
    txn->notice(txn, settings.severity, &notice);
    buf_deinit(&message);
}

bool statement_log_plan(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    if (portal->explained_since_ns == 0) return true;
    struct plan_log_settings settings = sql_settings_of_plan_log(&session->settings);
    uint64_t now_ns = sql_txn_clock_ns(session->txn);
    double took_ms = (double)(now_ns - MIN(portal->explained_since_ns, now_ns)) / NS_PER_MS;
    if (settings.min_duration_ms < 0 || took_ms < (double)settings.min_duration_ms) return true;
    struct bytes text = statement_text(portal->statement);
    struct buf plan = {};
    bool is_hidden = hides_values(&session->log) || may_hold_secret(text);
    /* The plan of a routine that runs as its owner may have values that the client is not meant to see. */
    bool is_sent = settings.severity != NULL && !session->txn->identity.rules.is_lent;
    bool ok = query_explain_run(portal->cursor, &settings, is_hidden, &plan, err);
    if (ok) log_plan(session, text, is_hidden, took_ms, buf_view(&plan));
    if (ok && is_sent) send_plan(session->txn, settings, text, took_ms, buf_view(&plan));
    buf_deinit(&plan);
    return ok;
}

/* ---- waits for locks ---- */

static void put_wanted_lock(struct sql_session *session, struct buf *line)
{
    struct shown_lock lock;
    const char *kind = blocking_wait_event(session);
    buf_printf(line, " lock=%s", kind != NULL ? kind : "transactionid");
    if (!relation_lock_wanted(session->txn, &lock)) return;
    const struct relation *relation = schema_view_object(session->txn->names.view, lock.oid);
    buf_printf(line, " mode=%s", relation_lock_name(lock.mode));
    if (relation != NULL) request_log_field(line, "relation", relation->name, LOGGED_NAME_BYTES_MAX);
}

/* As in PostgreSQL, a long wait gets one line when it has lasted deadlock_timeout, and one when it has ended. */
static void on_lock_wait(struct wait_observer *observer, enum wait_progress progress, uint64_t waited_ns)
{
    static const char *const states[] = {
        [WAIT_GOES_ON] = "waiting", [WAIT_GRANTED] = "acquired", [WAIT_FAILED] = "failed"};
    struct sql_session *session = CONTAINER_OF(observer, struct sql_session, lock_waits.observer);
    struct log_rate *rate = &session->engine->registry->log_rates.statements;
    int64_t after_ms = sql_settings_of_log(&session->settings).lock_wait_ms;
    bool has_logged = session->lock_waits.has_logged;
    bool is_long = after_ms != 0 && waited_ns >= (uint64_t)after_ms * NS_PER_MS;
    session->lock_waits.has_logged = is_long && progress == WAIT_GOES_ON;
    if (!is_long || (has_logged && progress == WAIT_GOES_ON) || !may_log(session) ||
        !admit(rate, STATEMENTS_PER_S, sql_txn_clock_ns(session->txn)))
        return;
    struct buf line = {0};
    buf_printf(&line, "sql.lock_wait state=%s ms=%" PRIu64, states[progress], (uint64_t)(waited_ns / NS_PER_MS));
    put_wanted_lock(session, &line);
    put_session(session, rate, &line);
    if (session->log.source != NULL) put_statement(session->log.text, hides_values(&session->log), &line);
    emit(&line);
}

void statement_log_observe_waits(struct sql_session *session, struct data_session *data)
{
    session->lock_waits.observer.notify = on_lock_wait;
    data_observe_waits(data, &session->lock_waits.observer);
}

/* ---- failures ---- */

static struct bytes first_words(struct bytes text)
{
    struct sql_token token;
    size_t end = 0;
    text = utf8_clip(text, SEARCHED_BYTES_MAX);
    for (int i = 0; i < WORDS_OF_MISSPELT; i++) sql_next_token(text, &end, &token);
    return bytes_of(text.p, end);
}

/* A message has its values in quotes or after a colon, unless a routine has raised it. */
static struct bytes without_values(const struct sql_error *err)
{
    return bytes_of(err->message, strstr(err->context, " at RAISE") != NULL ? 0 : strcspn(err->message, "\"':("));
}

void statement_log_failure(struct sql_session *session, const struct sql_error *err)
{
    const struct statement_log *log = &session->log;
    struct log_settings settings = sql_settings_of_log(&session->settings);
    struct log_rate *rate = &session->engine->registry->log_rates.failures;
    bool client_is_gone = session->txn->abandoned || (log->source == NULL && strcmp(err->sqlstate, "08006") == 0);
    if (!settings.errors || client_is_gone || !may_log(session) ||
        !admit(rate, FAILURES_PER_S, sql_txn_clock_ns(session->txn)))
        return;
    /* The context shows the statements that routines have put together. */
    bool is_hidden = hides_values(log) || may_hold_secret(bytes_str(err->message)) ||
                     may_hold_secret(bytes_str(err->context)) || may_hold_secret(bytes_str(err->internal_query));
    struct buf line = {0};
    buf_printf(&line, "sql.failed sqlstate=%s", err->sqlstate);
    put_session(session, rate, &line);
    put_field(&line, "error", is_hidden ? without_values(err) : bytes_str(err->message), MESSAGE_BYTES_MAX);
    if (settings.error_details && !is_hidden) {
        if (!may_hold_secret(bytes_str(err->detail)))
            put_field(&line, "detail", bytes_str(err->detail), DETAIL_BYTES_MAX);
        put_field(&line, "context", bytes_str(err->context), DETAIL_BYTES_MAX);
    }
    /* In a text that is no SQL, a secret need not be in quotes. */
    bool is_misspelt = is_hidden && strcmp(err->sqlstate, "42601") == 0;
    if (settings.error_statements && log->source != NULL) {
        put_statement(is_misspelt ? first_words(log->text) : log->text, is_hidden, &line);
        if (!is_hidden) put_field(&line, "parameters", buf_view(&log->parameters), PARAMETERS_BYTES_MAX);
    }
    emit(&line);
}

/* ---- messages of routines ---- */

/* The whole message may be made of values, so none of it is shown where those are hidden. */
void statement_log_message(struct sql_session *session, const struct sql_error *raised)
{
    struct log_rate *rate = &session->engine->registry->log_rates.messages;
    const char *least = sql_settings_get(&session->settings, "log_min_messages", NULL);
    if (!may_log(session) || strcmp(least, "fatal") == 0 || strcmp(least, "panic") == 0 ||
        !admit(rate, MESSAGES_PER_S, sql_txn_clock_ns(session->txn)))
        return;
    bool is_hidden = hides_values(&session->log) || may_hold_secret(bytes_str(raised->message));
    struct buf line = {0};
    buf_printf(&line, "sql.message");
    put_session(session, rate, &line);
    put_field(&line, "message", bytes_str(is_hidden ? "(hidden)" : raised->message), MESSAGE_BYTES_MAX);
    if (!is_hidden && !may_hold_secret(bytes_str(raised->context)))
        put_field(&line, "context", bytes_str(raised->context), DETAIL_BYTES_MAX);
    emit(&line);
}
