/* queries.c - the expressions, SQL statements and cursors of a running routine.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdlib.h>

#include "scalar/value/scalar.h"
#include "sql/catalog/names/user_types.h"
#include "sql/procedure/frame_internal.h"

/* A routine that only computes never gets here, and so costs the statement that calls it nothing. */
bool frame_enter(struct routine_frame *frame)
{
    if (frame->entered) return true;
    if (!storage_suspend(frame->txn, !frame->read_only, &frame->suspended, frame->err)) return false;
    frame->entered = true;
    return true;
}

static bool enter_source(struct variable_source *source)
{
    return frame_enter(CONTAINER_OF(source, struct routine_frame, source));
}

bool frame_statement(struct routine_frame *frame, const struct sql_text *text, struct statement **out)
{
    struct statement **slot = &frame->compiled->statements[text->number], **parsed;
    size_t count;
    frame->scope = text->scope;
    if (*slot == NULL) {
        if (!nested_parse(frame->txn, bytes_str(text->text), frame->scratch, &parsed, &count, frame->err)) return false;
        for (size_t i = 1; i < count; i++) nested_release(parsed[i]);
        if (count == 0) return sql_fail(frame->err, "42601", "missing SQL statement");
        *slot = parsed[0];
        compiled_count_statement(frame->compiled, frame->txn, *slot);
        if (!sql_work(&frame->context, 4096)) return false;
    }
    *out = *slot;
    return sql_work(&frame->context, 64);
}

bool frame_run(struct routine_frame *frame, struct statement *statement, struct nested_options options,
               struct portal **out)
{
    if (!frame_enter(frame)) return false;
    if (options.variables == NULL) options.variables = &frame->source;
    options.read_only = frame->read_only;
    return nested_run(frame->txn, statement, options, out, frame->err);
}

static bool fail_in(struct routine_frame *frame, const char *text, size_t added_bytes)
{
    enum { SHOWN_BYTES_MAX = 400 }; /* which leaves room in the context for the lines that name the routines */
    struct bytes whole = bytes_str(text + added_bytes), shown = utf8_clip(whole, SHOWN_BYTES_MAX);
    if (!nested_blame(frame->txn, frame->err, text, added_bytes))
        sql_error_context(frame->err, "SQL %s \"%.*s%s\"", added_bytes != 0 ? "expression" : "statement", (int)shown.n,
                          (const char *)shown.p, shown.n < whole.n ? "..." : "");
    return false;
}

/* ---- expressions ---- */

static bool read_lone_value(struct routine_frame *frame, struct portal *portal, struct typed_value *out)
{
    const struct query_column *columns;
    const struct value *row;
    size_t count;
    if (!nested_columns(portal, &columns, &count) || count != 1)
        return sql_fail(frame->err, "42601", "query returned %zu columns", count);
    if (!nested_step(frame->txn, portal, true, &row, frame->err)) return false;
    *out = (struct typed_value){columns[0].type, row != NULL ? value_copy(frame->scratch, row[0]) : value_null(),
                                field_collations_copy(frame->scratch, columns[0].field_collations), columns[0].typmod};
    return nested_step(frame->txn, portal, true, &row, frame->err) &&
           (row == NULL || sql_fail(frame->err, "21000", "query returned more than one row"));
}

static bool evaluate_by_plan(struct routine_frame *frame, const struct sql_text *text, struct nested_append *append,
                             struct typed_value *out)
{
    struct statement *statement;
    struct portal *portal = NULL;
    struct query_column column;
    if (!frame_statement(frame, text, &statement) ||
        !nested_evaluate(frame->txn, statement, &frame->source, enter_source, append, frame->scratch, &column,
                         &out->value, frame->err))
        return frame->err->position != 0 && fail_in(frame, text->text, text->added_bytes);
    out->type = column.type;
    out->typmod = column.typmod;
    out->field_collations = column.field_collations;
    if (type_is_integer(out->type) || out->type == TYPE_BOOL) formula_learn(frame, text);
    if (out->type != TYPE_NONE) return true;
    if (!frame_run(frame, statement, (struct nested_options){.stored = true}, &portal))
        return fail_in(frame, text->text, text->added_bytes);
    bool ok = read_lone_value(frame, portal, out);
    nested_close(frame->txn, portal);
    return ok;
}

bool frame_evaluate(struct routine_frame *frame, const struct sql_text *text, struct typed_value *out)
{
    return formula_compute(frame, text, out) || evaluate_by_plan(frame, text, NULL, out);
}

bool frame_evaluate_as(struct routine_frame *frame, const struct sql_text *text, uint32_t type, struct value *out)
{
    struct typed_value value;
    return frame_evaluate(frame, text, &value) && frame_convert(frame, value, (struct full_type){type, -1}, out);
}

bool run_assign_step(struct routine_frame *frame, const struct step *step)
{
    const struct target *target = step->into;
    struct nested_append append = {target->variable};
    struct typed_value value;
    bool may_append = target->field == NULL && target->subscripts == NULL &&
                      variable_is_editable(&frame->variables[target->variable]);
    if (!(may_append ? evaluate_by_plan(frame, step->value, &append, &value)
                     : frame_evaluate(frame, step->value, &value)))
        return false;
    return append.function != NULL ? variable_append(frame, &append, value.value) : target_assign(frame, target, value);
}

bool frame_record(struct routine_frame *frame, const struct portal *portal, const struct value *row,
                  struct typed_value *out)
{
    const struct query_column *columns;
    size_t count;
    nested_columns(portal, &columns, &count);
    uint32_t *types = ARENA_ARRAY(frame->scratch, uint32_t, count);
    const char **names = ARENA_ARRAY(frame->scratch, const char *, count);
    struct value *fields = ARENA_ARRAY(frame->scratch, struct value, count);
    *out = (struct typed_value){TYPE_RECORD};
    for (size_t i = 0; i < count; i++) {
        field_collation_set(frame->scratch, &out->field_collations, count, i, columns[i].collation);
        types[i] = columns[i].type;
        names[i] = columns[i].name;
        fields[i] = row != NULL ? row[i] : value_null();
    }
    return record_make(&frame->context, types, names, fields, count, &out->value);
}

/* ---- EXECUTE ---- */

/* The values after USING. The statement sees no variable but these. */
struct arguments {
    struct variable_source source;
    struct routine_frame *frame;
    struct typed_value *values;
    size_t count;
};

static bool arguments_find(struct variable_source *source, const char *const *names, size_t count, struct arena *arena,
                           struct variable_use *out, struct sql_error *err)
{
    const struct arguments *arguments = CONTAINER_OF(source, struct arguments, source);
    size_t number = count == 1 && names[0][0] == '$' ? strtoul(names[0] + 1, NULL, 10) : 0;
    if (number == 0 || number > arguments->count) return true;
    struct typed_value given = arguments->values[number - 1];
    *out = (struct variable_use){(int)number - 1, NULL, given.type, -1};
    if (type_is_collatable(given.type) && arguments->frame->txn->context.edition >= EDITION_2)
        out->collation = domain_collation(&arguments->frame->txn->names, given.typmod);
    if (type_is_row(given.type) && !given.value.null) out->shape = &layout_of_record(given.value, arena)->shape;
    return true;
}

static bool arguments_read(struct variable_source *source, const struct variable_use *use, struct value *out)
{
    *out = CONTAINER_OF(source, struct arguments, source)->values[use->number].value;
    return true;
}

static const struct relation *arguments_find_table(struct variable_source *source, const char *name)
{
    struct variable_source *outer = &CONTAINER_OF(source, struct arguments, source)->frame->source;
    return outer->find_table(outer, name);
}

/* Of several statements, *out is the last. It is NULL if the text has none. */
static bool run_dynamic(struct routine_frame *frame, const struct row_source *query, struct nested_options options,
                        struct portal **out)
{
    struct arguments arguments = {{VARIABLE_CONFLICT_COLUMN, arguments_find, arguments_read, arguments_find_table},
                                  frame};
    struct value text;
    if (!frame_evaluate_as(frame, query->text, TYPE_TEXT, &text)) return false;
    if (text.null) return sql_fail(frame->err, "22004", "query string argument of EXECUTE is null");
    for (const struct sql_text *argument = query->arguments; argument != NULL; argument = argument->next) {
        arguments.values = arena_grow(frame->scratch, arguments.values, arguments.count, sizeof *arguments.values);
        if (!frame_evaluate(frame, argument, &arguments.values[arguments.count++])) return false;
    }
    struct statement **statements;
    size_t count;
    if (!nested_parse(frame->txn, value_view(text), frame->scratch, &statements, &count, frame->err))
        return fail_in(frame, arena_string(frame->scratch, value_view(text)), 0);
    bool ok = count == 1 || options.cursor == NULL ||
              sql_fail(frame->err, "42P11", "cannot open multi-query plan as cursor");
    options.variables = &arguments.source;
    options.stored |= count > 1;
    if (count > 1) options.locking = LOCKS_AT_ONCE;
    *out = NULL;
    for (size_t i = 0; i < count; i++) {
        nested_close(frame->txn, *out);
        *out = NULL;
        ok = ok && frame_run(frame, statements[i], options, out);
        nested_release(statements[i]);
    }
    return ok || fail_in(frame, arena_string(frame->scratch, value_view(text)), 0);
}

static bool run_query(struct routine_frame *frame, const struct row_source *query, struct nested_options options,
                      struct portal **out)
{
    struct statement *statement;
    if (query->dynamic) return run_dynamic(frame, query, options, out);
    return (frame_statement(frame, query->text, &statement) && frame_run(frame, statement, options, out)) ||
           fail_in(frame, query->text->text, 0);
}

/* ---- statements ---- */

static bool returns_rows(const struct portal *portal)
{
    const struct query_column *columns;
    size_t count;
    return portal != NULL && nested_columns(portal, &columns, &count);
}

static bool assign_row(struct routine_frame *frame, const struct target *into, const struct portal *portal,
                       const struct value *row)
{
    struct typed_value record;
    return frame_record(frame, portal, row, &record) && targets_assign_row(frame, into, record);
}

static bool read_into(struct routine_frame *frame, const struct step *step, struct portal *portal)
{
    const struct value *row, *second = NULL;
    if (!returns_rows(portal)) return sql_fail(frame->err, "42601", "INTO used with a command that cannot return data");
    if (!nested_step(frame->txn, portal, true, &row, frame->err)) return false;
    if (row == NULL && step->strict) return sql_fail(frame->err, "P0002", "query returned no rows");
    const struct query_description *description = nested_description(portal);
    bool changes = !step->query.dynamic && description != NULL && description->kind != QUERY_SELECT &&
                   description->kind != QUERY_EXPLAIN;
    if ((step->strict || changes) && !nested_step(frame->txn, portal, true, &second, frame->err)) return false;
    if (second != NULL) {
        sql_error_set(frame->err, "P0003", "query returned more than one row");
        return sql_hint(frame->err, "Make sure the query returns a single row, or use LIMIT 1.");
    }
    frame->row_count = row != NULL;
    return assign_row(frame, step->into, portal, row);
}

/* The variable that an argument of CALL is, if it is one. */
static bool argument_target(struct routine_frame *frame, const struct sql_text *text, const PgQuery__Node *node,
                            struct target *out)
{
    const char *names[2] = {""};
    size_t count = 1, used = 0;
    if (node->node_case == PG_QUERY__NODE__NODE_PARAM_REF)
        names[0] = arena_printf(frame->scratch, "$%d", node->param_ref->number);
    if (node->node_case == PG_QUERY__NODE__NODE_COLUMN_REF && node->column_ref->n_fields <= 2)
        count = node->column_ref->n_fields;
    for (size_t i = 0; node->node_case == PG_QUERY__NODE__NODE_COLUMN_REF && i < count; i++)
        names[i] = node->column_ref->fields[i]->node_case == PG_QUERY__NODE__NODE_STRING
                       ? node->column_ref->fields[i]->string->sval
                       : "";
    *out = (struct target){scope_find(text->scope, names, count, &used)};
    if (used < count) out->field = names[1];
    return out->variable != NO_VARIABLE && !frame->compiled->program.variables[out->variable].constant;
}

static bool assign_outputs(struct routine_frame *frame, const struct sql_text *text, struct portal *portal)
{
    const PgQuery__FuncCall *call = nested_syntax(frame->compiled->statements[text->number])->call_stmt->funccall;
    const struct query_description *description = nested_description(portal);
    const struct relation *procedure = schema_object(&frame->txn->names, description->procedure_oid);
    const struct value *row;
    if (procedure == NULL) return sql_txn_stale(frame->txn, frame->err);
    if (!nested_step(frame->txn, portal, true, &row, frame->err)) return false;
    for (size_t p = 0, column = 0; p < procedure->routine->parameter_count; p++) {
        const struct routine_parameter *parameter = &procedure->routine->parameters[p];
        const PgQuery__Node *argument = NULL;
        struct target target;
        if (!parameter_is_output(parameter)) continue;
        for (size_t i = 0; i < call->n_args; i++) {
            const PgQuery__NamedArgExpr *named = call->args[i]->node_case == PG_QUERY__NODE__NODE_NAMED_ARG_EXPR
                                                     ? call->args[i]->named_arg_expr
                                                     : NULL;
            if (named != NULL ? strcmp(named->name, parameter->name) == 0 : i == p)
                argument = named != NULL ? named->arg : call->args[i];
        }
        if (argument == NULL || !argument_target(frame, text, argument, &target))
            return sql_fail(
                frame->err, "42601",
                "procedure parameter \"%s\" is an output parameter but corresponding argument is not writable",
                parameter->name);
        if (!target_assign(frame, &target, (struct typed_value){description->columns[column].type, row[column]}))
            return false;
        column++;
    }
    return true;
}

static bool take_outcome(struct routine_frame *frame, const struct step *step, struct portal *portal)
{
    const struct query_description *description = portal != NULL ? nested_description(portal) : NULL;
    bool written = step->kind == STEP_SQL && !step->query.dynamic;
    frame->row_count = portal != NULL ? nested_rows_changed(portal) : 0;
    if (written && description != NULL && description->procedure_oid != 0)
        return !description->returns_rows || assign_outputs(frame, step->query.text, portal);
    if (step->into != NULL) {
        if (!read_into(frame, step, portal)) return false;
    } else if (returns_rows(portal)) {
        if (written) {
            sql_error_set(frame->err, "42601", "query has no destination for result data");
            return sql_hint(frame->err, "If you want to discard the results of a SELECT, use PERFORM instead.");
        }
        const struct value *row;
        for (frame->row_count = 0;; frame->row_count++) {
            if (!nested_step(frame->txn, portal, true, &row, frame->err)) return false;
            if (row == NULL) break;
        }
    }
    if (description != NULL && !step->query.dynamic) frame_set_found(frame, frame->row_count > 0);
    return true;
}

bool run_sql_step(struct routine_frame *frame, const struct step *step)
{
    struct portal *portal = NULL;
    struct nested_options options = {.stored = step->into == NULL || step->strict}; /* else one row is enough */
    options.first_row_only = !options.stored && !step->query.dynamic; /* PostgreSQL runs EXECUTE to its end */
    bool ok = run_query(frame, &step->query, options, &portal) && take_outcome(frame, step, portal);
    nested_close(frame->txn, portal);
    return ok;
}

/* ---- cursors ---- */

static bool pass_cursor_arguments(struct routine_frame *frame, const struct step *step)
{
    int number = step->variable;
    for (const struct sql_text *argument = step->query.arguments; argument != NULL; argument = argument->next) {
        struct typed_value value;
        if (!frame_evaluate(frame, argument, &value) || !variable_assign(frame, ++number, value)) return false;
    }
    return true;
}

static bool cursor_name(struct routine_frame *frame, int number, const char **out)
{
    const struct variable *variable = &frame->variables[number];
    *out = variable->value.null ? NULL : arena_string(frame->scratch, value_view(variable->value));
    return variable->is.type == TYPE_REFCURSOR ||
           sql_fail(frame->err, "42804", "variable \"%s\" must be of type cursor or refcursor",
                    frame->compiled->program.variables[number].name);
}

bool frame_open_rows(struct routine_frame *frame, const struct step *step, struct portal **out)
{
    struct nested_options options = {.stored = true};
    bool opens = step->kind == STEP_OPEN;
    options.may_stop_early = opens || step->kind == STEP_FOR_CURSOR || step->may_end_early;
    if (opens) options.locking = LOCKS_AT_FETCH;
    if (step->kind == STEP_FOR_CURSOR) options.locking = LOCKS_EACH_ROW;
    if (step->kind == STEP_FOR_ROWS) options.locking = LOCKS_IN_BATCHES;
    if (opens && !cursor_name(frame, step->variable, &options.cursor)) return false;
    if (step->kind == STEP_FOR_CURSOR && !cursor_name(frame, step->variable, &options.loop_cursor)) return false;
    const struct declaration *declared = opens ? &frame->compiled->program.variables[step->variable] : NULL;
    if (opens && options.cursor == NULL && declared->constant)
        return sql_fail(frame->err, "22005", "variable \"%s\" is declared CONSTANT", declared->name);
    if (opens && options.cursor == NULL)
        options.cursor = arena_printf(frame->scratch, "<unnamed portal %" PRIu64 ">",
                                      ++frame->txn->routines->unnamed_cursors);
    if ((!step->query.dynamic && !pass_cursor_arguments(frame, step)) || !run_query(frame, &step->query, options, out))
        return false;
    bool ok = returns_rows(*out) ||
              sql_fail(frame->err, "42P11", "cannot open a statement that returns no rows as a cursor");
    ok = ok && (!opens || variable_assign(frame, step->variable,
                                          (struct typed_value){TYPE_REFCURSOR, value_string(options.cursor)}));
    if (!ok) nested_close(frame->txn, *out);
    return ok;
}

bool frame_find_cursor(struct routine_frame *frame, int variable, struct portal **out)
{
    const char *name;
    if (!cursor_name(frame, variable, &name)) return false;
    if (name == NULL)
        return sql_fail(frame->err, "22004", "cursor variable \"%s\" is null",
                        frame->compiled->program.variables[variable].name);
    *out = nested_find_cursor(frame->txn, name);
    return *out != NULL || sql_fail(frame->err, "34000", "cursor \"%s\" does not exist", name);
}

/* Stops beyond either end. *out_row is the row at which it stops, or NULL. */
static bool move(struct routine_frame *frame, struct portal *cursor, int64_t distance, const struct value **out_row)
{
    *out_row = NULL;
    for (frame->row_count = 0; frame->row_count < (uint64_t)llabs(distance); frame->row_count++) {
        if (!nested_step(frame->txn, cursor, distance > 0, out_row, frame->err) || !sql_work(&frame->context, 16))
            return false;
        if (*out_row == NULL) break;
    }
    return true;
}

bool run_fetch_step(struct routine_frame *frame, const struct step *step)
{
    struct portal *cursor;
    const struct value *row;
    struct value given = value_int(step->all ? INT64_MAX : 1);
    if (step->value != NULL && !frame_evaluate_as(frame, step->value, TYPE_INT4, &given)) return false;
    if (given.null) return sql_fail(frame->err, "22004", "relative or absolute cursor position is null");
    if (!frame_find_cursor(frame, step->variable, &cursor)) return false;
    int64_t distance = step->backward ? -given.i : given.i;
    if (step->absolute && distance >= 0) distance -= (int64_t)nested_position(cursor);
    else if (step->absolute && !move(frame, cursor, INT64_MAX, &row)) return false;
    if (distance == 0 && nested_position(cursor) > 0) { /* the current row again */
        if (!move(frame, cursor, -1, &row)) return false;
        distance = 1;
    }
    if (!move(frame, cursor, distance, &row)) return false;
    if (!step->counts_rows) frame->row_count = row != NULL;
    frame_set_found(frame, frame->row_count > 0);
    return step->into == NULL || assign_row(frame, step->into, cursor, row);
}
