/* raise.c - RAISE, ASSERT, GET DIAGNOSTICS, and the context of errors.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <strings.h>

#include "scalar/value/scalar.h"
#include "sql/procedure/frame_internal.h"

/* Cuts between characters. */
static void copy_text(char *to, size_t size, const char *text)
{
    size_t length = strnlen(text, size - 1);
    while (length > 0 && (text[length] & 0xc0) == 0x80) length--;
    memmove(to, text, length);
    to[length] = 0;
}

/* Whether client_min_messages lets a message of the level "log" or "debug" through. By default it does not. */
static bool is_asked_for(const struct sql_txn *txn, const char *level)
{
    const char *least = sql_settings_get(txn->settings, "client_min_messages", NULL);
    if (strncmp(least, "debug", strlen("debug")) == 0) return true;
    return strcmp(level, "log") == 0 && strcmp(least, "log") == 0;
}

static const char *describe_frame(const struct routine_frame *frame, struct sql_context *context)
{
    static const char *const names[] = {[STEP_ASSIGN] = "assignment",
                                        [STEP_IF] = "IF",
                                        [STEP_CASE] = "CASE",
                                        [STEP_LOOP] = "LOOP",
                                        [STEP_FOR_INTEGERS] = "FOR with integer loop variable",
                                        [STEP_FOR_ROWS] = "FOR over SELECT rows",
                                        [STEP_FOR_CURSOR] = "FOR over cursor",
                                        [STEP_FOREACH] = "FOREACH over array",
                                        [STEP_EXIT] = "EXIT",
                                        [STEP_CONTINUE] = "CONTINUE",
                                        [STEP_RETURN] = "RETURN",
                                        [STEP_RETURN_NEXT] = "RETURN NEXT",
                                        [STEP_RETURN_QUERY] = "RETURN QUERY",
                                        [STEP_RAISE] = "RAISE",
                                        [STEP_ASSERT] = "ASSERT",
                                        [STEP_SQL] = "SQL statement",
                                        [STEP_PERFORM] = "PERFORM",
                                        [STEP_DIAGNOSTICS] = "GET DIAGNOSTICS",
                                        [STEP_OPEN] = "OPEN",
                                        [STEP_FETCH] = "FETCH",
                                        [STEP_CLOSE] = "CLOSE",
                                        [STEP_COMMIT] = "COMMIT",
                                        [STEP_ROLLBACK] = "ROLLBACK",
                                        [STEP_NOTHING] = "NULL"};
    const struct relation *object = frame->compiled->object;
    const struct step *step = frame->step;
    if (frame->statement_number != 0)
        return arena_printf(context->arena, "SQL function \"%s\" statement %zu", object->name, frame->statement_number);
    if (frame->compiled->routine->language == LANGUAGE_SQL)
        return arena_printf(context->arena, "SQL function \"%s\"", object->name);
    const char *name = object != NULL ? routine_signature(context, object) : "inline_code_block";
    if (step == NULL) return arena_printf(context->arena, "PL/pgSQL function %s", name);
    if (step->kind == STEP_BLOCK)
        return arena_printf(context->arena,
                            "PL/pgSQL function %s line %d during statement block local variable initialization", name,
                            step->line);
    const char *kind = names[step->kind];
    if (step->kind == STEP_SQL && strncasecmp(step->query.text->text, "call", 4) == 0) kind = "CALL";
    if (step->kind == STEP_SQL && step->query.dynamic) kind = "EXECUTE";
    if (step->kind == STEP_FOR_ROWS && step->query.dynamic) kind = "FOR over EXECUTE statement";
    if (step->kind == STEP_LOOP && step->value != NULL) kind = "WHILE";
    return arena_printf(context->arena, "PL/pgSQL function %s line %d at %s", name, step->line, kind);
}

void frame_add_context(struct routine_frame *frame)
{
    if (!frame->has_context) sql_error_context(frame->err, "%s", describe_frame(frame, &frame->context));
    frame->has_context = true;
}

static bool evaluate_text(struct routine_frame *frame, const struct sql_text *text, const char **out)
{
    struct typed_value value;
    return frame_evaluate(frame, text, &value) && frame_to_text(frame, value, out);
}

static bool format_message(struct routine_frame *frame, const struct sql_text *format, const char **out)
{
    const struct sql_text *argument = format->next;
    const char *p, *text = NULL;
    if (!evaluate_text(frame, format, &p)) return false;
    struct buf message = {0};
    bool ok = true;
    for (; ok && p != NULL && *p != 0; p++) {
        if (*p != '%' || p[1] == '%' || argument == NULL) {
            buf_put_u8(&message, (uint8_t)*p);
            p += *p == '%' && p[1] == '%';
            continue;
        }
        ok = evaluate_text(frame, argument, &text);
        if (ok && message.n <= ERROR_TEXT_BYTES_MAX) buf_put_text(&message, text != NULL ? text : "<NULL>");
        argument = argument->next;
    }
    *out = arena_string(frame->scratch, buf_view(&message));
    buf_deinit(&message);
    return ok;
}

/* The fields of an error, by their names in RAISE and in GET STACKED DIAGNOSTICS. */
#define ERROR_FIELD(option, item, member)                                                       \
    {                                                                                           \
        option, item, offsetof(struct sql_error, member), sizeof((struct sql_error *)0)->member \
    }
static const struct error_field {
    const char *option, *item;
    size_t offset, size;
} error_fields[] = {
    [ERROR_MESSAGE] = ERROR_FIELD("message", "message_text", message),
    [ERROR_DETAIL] = ERROR_FIELD("detail", "pg_exception_detail", detail),
    [ERROR_HINT] = ERROR_FIELD("hint", "pg_exception_hint", hint),
    ERROR_FIELD("errcode", "returned_sqlstate", sqlstate),
    ERROR_FIELD("", "pg_exception_context", context),
    ERROR_FIELD("column", "column_name", column),
    ERROR_FIELD("constraint", "constraint_name", constraint),
    ERROR_FIELD("datatype", "pg_datatype_name", data_type),
    ERROR_FIELD("table", "table_name", table),
    ERROR_FIELD("schema", "schema_name", schema),
};

static const struct error_field *field_named(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(error_fields); i++)
        if (strcmp(error_fields[i].option, name) == 0 || strcmp(error_fields[i].item, name) == 0)
            return &error_fields[i];
    return NULL;
}

static bool may_be_long(const struct error_field *field) { return field - error_fields <= ERROR_HINT; }

static const char *caught_field(const struct caught_error *caught, const struct error_field *field)
{
    return may_be_long(field) ? caught->texts[field - error_fields] : (const char *)&caught->error + field->offset;
}

/* Only when nothing more is evaluated, as that could raise an error or a notice of its own. */
static void set_texts(struct sql_txn *txn, struct sql_error *error, const char *const texts[ERROR_TEXT_COUNT])
{
    for (enum error_text which = 0; which < ERROR_TEXT_COUNT; which++)
        error_text_set(txn, error, which, texts[which] != NULL ? texts[which] : "");
}

static bool apply_option(struct routine_frame *frame, const struct option *option, struct caught_error *raised,
                         const char **condition)
{
    const struct error_field *field = field_named(option->name);
    const char *text;
    ASSERT(field != NULL); /* the parser takes no other option */
    if (!evaluate_text(frame, option->value, &text)) return false;
    if (text == NULL) return sql_fail(frame->err, "22004", "RAISE statement option cannot be null");
    char *to = (char *)&raised->error + field->offset;
    if (may_be_long(field) ? raised->texts[field - error_fields] != NULL : *to != 0)
        return sql_fail(frame->err, "42601", "RAISE option already specified: %s", option->name);
    if (may_be_long(field)) raised->texts[field - error_fields] = text;
    if (to == raised->error.sqlstate) {
        *condition = text;
        if (!condition_is_sqlstate(text)) text = condition_sqlstate(text, 0);
        if (text == NULL) return sql_fail(frame->err, "42704", "unrecognized exception condition \"%s\"", *condition);
    }
    copy_text(to, field->size, text);
    return true;
}

bool run_raise_step(struct routine_frame *frame, const struct step *step)
{
    if (step->level == NULL) {
        if (frame->caught == NULL)
            return sql_fail(frame->err, "0Z002",
                            "RAISE without parameters cannot be used outside an exception handler");
        *frame->err = frame->caught->error;
        set_texts(frame->txn, frame->err, frame->caught->texts);
        frame->has_context = true;
        return false;
    }
    struct caught_error *whole = ARENA_NEW(frame->scratch, struct caught_error);
    struct sql_error *raised = &whole->error;
    const char *condition = step->condition, *level = step->level;
    if (step->sqlstate != NULL) copy_text(raised->sqlstate, sizeof raised->sqlstate, step->sqlstate);
    if (step->value != NULL && !format_message(frame, step->value, &whole->texts[ERROR_MESSAGE])) return false;
    for (const struct option *option = step->options; option != NULL; option = option->next)
        if (!apply_option(frame, option, whole, &condition)) return false;
    bool is_error = strcmp(level, "exception") == 0, is_warning = strcmp(level, "warning") == 0;
    bool is_log = strcmp(level, "log") == 0;
    if (raised->sqlstate[0] == 0)
        copy_text(raised->sqlstate, sizeof raised->sqlstate, is_error ? "P0001" : is_warning ? "01000" : "00000");
    if (whole->texts[ERROR_MESSAGE] == NULL)
        whole->texts[ERROR_MESSAGE] = condition != NULL ? condition : raised->sqlstate;
    struct sql_txn *txn = frame->txn;
    set_texts(txn, raised, whole->texts);
    if (!is_error) sql_error_context(raised, "%s", describe_frame(frame, &frame->context));
    if (is_error) *frame->err = *raised;
    else if (is_warning && txn->settings->warnings) txn->notice(txn, "WARNING", raised);
    else if (strcmp(level, "notice") == 0 && txn->settings->notices) txn->notice(txn, "NOTICE", raised);
    else if (strcmp(level, "info") == 0) txn->notice(txn, "INFO", raised);
    else if (is_asked_for(txn, level)) txn->notice(txn, is_log ? "LOG" : "DEBUG", raised);
    if (is_log) nested_log_message(txn, raised);
    return !is_error && nested_send_notices(txn, frame->err);
}

bool run_assert_step(struct routine_frame *frame, const struct step *step)
{
    struct value holds;
    const char *message = NULL, *checks = sql_settings_get(frame->txn->settings, "plpgsql.check_asserts", NULL);
    if (checks != NULL && *checks == 0) checks = NULL; /* after RESET */
    if (checks != NULL && !frame_convert(frame, (struct typed_value){TYPE_TEXT, value_string(checks)},
                                         (struct full_type){TYPE_BOOL, -1}, &holds))
        return false;
    if (checks != NULL && !value_is_true(holds)) return true;
    if (!frame_evaluate_as(frame, step->value, TYPE_BOOL, &holds)) return false;
    if (value_is_true(holds)) return true;
    if (step->message != NULL && !evaluate_text(frame, step->message, &message)) return false;
    sql_error_set(frame->err, "P0004", "assertion failed");
    if (message != NULL) error_text_set(frame->txn, frame->err, ERROR_MESSAGE, message);
    return false;
}

static const char *describe_stack(struct routine_frame *frame)
{
    enum { FRAMES_SHOWN_MAX = 32 };
    const char *text = describe_frame(frame, &frame->context);
    size_t shown = 1;
    for (const struct routine_frame *caller = frame->caller; caller != NULL && shown++ < FRAMES_SHOWN_MAX;
         caller = caller->caller)
        text = arena_printf(frame->scratch, "%s\n%s", text, describe_frame(caller, &frame->context));
    return text;
}

bool run_diagnostics_step(struct routine_frame *frame, const struct step *step)
{
    if (step->stacked && frame->caught == NULL)
        return sql_fail(frame->err, "0Z002", "GET STACKED DIAGNOSTICS cannot be used outside an exception handler");
    for (const struct option *item = step->options; item != NULL; item = item->next) {
        const struct error_field *field = field_named(item->name);
        struct typed_value value = {TYPE_TEXT, value_string(field != NULL ? caught_field(frame->caught, field) : "")};
        if (strcmp(item->name, "row_count") == 0)
            value = (struct typed_value){TYPE_INT8, value_int((int64_t)frame->row_count)};
        if (strcmp(item->name, "pg_context") == 0) value.value = value_string(describe_stack(frame));
        if (strcmp(item->name, "pg_routine_oid") == 0) {
            const struct relation *routine = frame->compiled->object;
            value = (struct typed_value){TYPE_OID, value_int(routine != NULL ? routine->oid : 0)};
        }
        if (!target_assign(frame, item->target, value)) return false;
    }
    return true;
}
