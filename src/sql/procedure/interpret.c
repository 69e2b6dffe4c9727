/* interpret.c - runs the statements of a PL/pgSQL body.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/added_types.h"
#include "sql/catalog/schema_lease.h"
#include "sql/procedure/frame_internal.h"

/* How a step has ended. With FLOW_EXIT and FLOW_CONTINUE, frame->leaving is the loop or block that they name. */
enum flow { FLOW_NEXT, FLOW_EXIT, FLOW_CONTINUE, FLOW_RETURN, FLOW_ERROR };

static enum flow run_steps(struct routine_frame *frame, const struct step *step);

static enum flow flow_of(bool ok) { return ok ? FLOW_NEXT : FLOW_ERROR; }

/* A missing condition holds. */
static bool test(struct routine_frame *frame, const struct sql_text *condition, bool *out)
{
    struct value value = value_bool(true);
    bool ok = condition == NULL || frame_evaluate_as(frame, condition, TYPE_BOOL, &value);
    *out = ok && value_is_true(value);
    return ok;
}

/* ---- blocks ---- */

/* A conflict or a stale schema must reach the session, which runs the statement again. After a cancel, or when a node
 * is lost, the transaction cannot go on. */
static bool may_catch(const struct routine_frame *frame)
{
    for (const struct sql_run *run = frame->txn->run; run != NULL; run = run->outer)
        if (run->stale || run->conflicted) return false;
    const char *sqlstate = frame->err->sqlstate;
    return strncmp(sqlstate, "57", 2) != 0 && strcmp(sqlstate, "58000") != 0 && strcmp(sqlstate, "40003") != 0;
}

static bool handles(const struct branch *handler, const char *sqlstate)
{
    for (const struct option *wanted = handler->sqlstates; wanted != NULL; wanted = wanted->next) {
        if (*wanted->name == 0 ? strcmp(sqlstate, "P0004") != 0
                               : strncmp(wanted->name, sqlstate, strcmp(wanted->name + 2, "000") == 0 ? 2 : 5) == 0)
            return true;
    }
    return false;
}

struct attempt {
    struct routine_frame *frame;
    const struct step *body;
    enum flow flow;
};

static bool run_attempt(void *ctx)
{
    struct attempt *attempt = ctx;
    attempt->frame->open_handlers++;
    attempt->frame->txn->open_handlers++;
    attempt->flow = run_steps(attempt->frame, attempt->body);
    attempt->frame->txn->open_handlers--;
    attempt->frame->open_handlers--;
    return attempt->flow != FLOW_ERROR;
}

static const struct caught_error *catch_error(struct routine_frame *frame)
{
    struct caught_error *caught = ARENA_NEW(frame->scratch, struct caught_error);
    caught->error = *frame->err;
    for (enum error_text which = 0; which < ERROR_TEXT_COUNT; which++)
        caught->texts[which] = arena_strdup(frame->scratch, error_text_peek(frame->txn, frame->err, which));
    error_texts_forget(frame->txn);
    return caught;
}

static enum flow run_with_handlers(struct routine_frame *frame, const struct step *block)
{
    struct attempt attempt = {frame, block->body};
    /* With a current schema, no handler takes an error that only an old one has caused. */
    if (!frame_enter(frame) || (!frame->txn->run->fresh && !catalog_refresh_for(frame->txn, NULL, frame->err)))
        return FLOW_ERROR;
    if (nested_try(frame->txn, run_attempt, &attempt) || !may_catch(frame)) return attempt.flow;
    const struct branch *handler = block->branches;
    while (handler != NULL && !handles(handler, frame->err->sqlstate)) handler = handler->next;
    if (handler == NULL) return FLOW_ERROR;
    frame_add_context(frame);
    frame->has_context = false;
    const struct caught_error *outer = frame->caught, *caught = catch_error(frame);
    if (!variable_assign(frame, block->variable - 2,
                         (struct typed_value){TYPE_TEXT, value_string(caught->error.sqlstate)}) ||
        !variable_assign(frame, block->variable - 1,
                         (struct typed_value){TYPE_TEXT, value_string(caught->texts[ERROR_MESSAGE])}))
        return FLOW_ERROR;
    frame->caught = caught;
    enum flow flow = run_steps(frame, handler->body);
    frame->caught = outer;
    return flow;
}

static enum flow run_block(struct routine_frame *frame, const struct step *block)
{
    for (int i = 0; i < block->variable_count; i++)
        if (!variable_declare(frame, block->variable + i)) return FLOW_ERROR;
    enum flow flow = block->branches != NULL ? run_with_handlers(frame, block) : run_steps(frame, block->body);
    return flow == FLOW_EXIT && frame->leaving == block ? FLOW_NEXT : flow;
}

static enum flow run_branches(struct routine_frame *frame, const struct step *step)
{
    struct typed_value value;
    if (step->value != NULL &&
        (!frame_evaluate(frame, step->value, &value) || !variable_assign(frame, step->variable, value)))
        return FLOW_ERROR;
    for (const struct branch *branch = step->branches; branch != NULL; branch = branch->next) {
        bool holds;
        if (!test(frame, branch->condition, &holds)) return FLOW_ERROR;
        if (holds) return run_steps(frame, branch->body);
    }
    if (step->kind == STEP_IF) return FLOW_NEXT;
    sql_error_set(frame->err, "20000", "case not found");
    return flow_of(sql_hint(frame->err, "CASE statement is missing ELSE part."));
}

/* ---- loops ---- */

struct loop {
    int64_t next, last, stride; /* of integers, and of positions in an array */
    struct portal *portal;
    struct typed_value array;
};

static bool evaluate_bound(struct routine_frame *frame, const struct sql_text *text, const char *what, int64_t *out)
{
    struct value value = value_int(1);
    if (text != NULL && !frame_evaluate_as(frame, text, TYPE_INT4, &value)) return false;
    *out = value.i;
    return !value.null || sql_fail(frame->err, "22004", "%s of FOR loop cannot be null", what);
}

static bool begin_foreach(struct routine_frame *frame, const struct step *step, struct loop *loop)
{
    if (!frame_evaluate(frame, step->value, &loop->array)) return false;
    if (loop->array.value.null) return sql_fail(frame->err, "22004", "FOREACH expression must not be null");
    if (!type_is_array(loop->array.type))
        return sql_fail(frame->err, "42804", "FOREACH expression must yield an array, not type %s",
                        type_format(&frame->context, loop->array.type, -1));
    struct array_shape shape = array_shape(loop->array.value);
    if (step->slice > shape.dimensions)
        return sql_fail(frame->err, "2202E", "slice dimension (%d) is out of the valid range 0..%d", step->slice,
                        shape.dimensions);
    if (step->into->field == NULL && (step->slice > 0) != type_is_array(frame->variables[step->into->variable].is.type))
        return sql_fail(frame->err, "42804",
                        "FOREACH loop variable must be of an array type if and only if there is a SLICE");
    loop->last = (int64_t)array_count(loop->array.value) - 1;
    loop->stride = 1;
    for (int i = shape.dimensions - step->slice; i < shape.dimensions; i++) loop->stride *= shape.length[i];
    return true;
}

static bool begin_loop(struct routine_frame *frame, const struct step *step, struct loop *loop)
{
    if (step->kind == STEP_LOOP) return true;
    if (step->kind == STEP_FOREACH) return begin_foreach(frame, step, loop);
    if (step->kind != STEP_FOR_INTEGERS) return frame_open_rows(frame, step, &loop->portal);
    frame->variables[step->into->variable].is = (struct full_type){TYPE_INT4, -1};
    return evaluate_bound(frame, step->value, "lower bound", &loop->next) &&
           evaluate_bound(frame, step->upper, "upper bound", &loop->last) &&
           evaluate_bound(frame, step->stride, "BY value", &loop->stride) &&
           (loop->stride > 0 || sql_fail(frame->err, "22023", "BY value of FOR loop must be greater than zero"));
}

static bool assign_element(struct routine_frame *frame, const struct step *step, const struct loop *loop)
{
    struct typed_value item = {type_element(loop->array.type), array_at(loop->array.value, (size_t)loop->next)};
    if (step->slice == 0)
        return step->into->next != NULL && type_is_row(item.type) ? targets_assign_row(frame, step->into, item)
                                                                  : target_assign(frame, step->into, item);
    struct array_shape whole = array_shape(loop->array.value), shape = {item.type, step->slice};
    for (int i = 0; i < step->slice; i++) {
        shape.length[i] = whole.length[whole.dimensions - step->slice + i];
        shape.lower[i] = whole.lower[whole.dimensions - step->slice + i];
    }
    struct value *elements = ARENA_ARRAY(frame->scratch, struct value, loop->stride);
    for (int64_t i = 0; i < loop->stride; i++) elements[i] = array_at(loop->array.value, (size_t)(loop->next + i));
    item.type = loop->array.type;
    return array_make_shaped(&frame->context, &shape, elements, &item.value) && target_assign(frame, step->into, item);
}

/* Sets the loop's variables for the next round, if there is one. */
static bool advance(struct routine_frame *frame, const struct step *step, struct loop *loop, bool *out_more)
{
    if (step->kind == STEP_LOOP) return test(frame, step->value, out_more);
    if (loop->portal != NULL) {
        const struct value *row;
        struct typed_value record;
        if (!nested_step(frame->txn, loop->portal, true, &row, frame->err)) return false;
        *out_more = row != NULL;
        if (row == NULL && nested_position(loop->portal) > 1) return true; /* the variables keep the last row */
        return frame_record(frame, loop->portal, row, &record) && targets_assign_row(frame, step->into, record);
    }
    *out_more = step->backward ? loop->next >= loop->last : loop->next <= loop->last;
    if (!*out_more) return true;
    if (step->kind == STEP_FOR_INTEGERS) frame->variables[step->into->variable].value = value_int(loop->next);
    else if (!assign_element(frame, step, loop)) return false;
    loop->next += step->backward ? -loop->stride : loop->stride;
    return true;
}

static enum flow run_loop(struct routine_frame *frame, const struct step *step)
{
    struct loop loop = {0};
    if (!begin_loop(frame, step, &loop)) return FLOW_ERROR;
    struct arena_mark mark = arena_mark(frame->scratch);
    enum flow flow;
    bool found = false, more = false;
    do {
        frame->step = step;
        flow = flow_of(frame_count_step(frame) && advance(frame, step, &loop, &more));
        arena_release(frame->scratch, mark);
        if (flow == FLOW_ERROR || !more) break;
        found = true;
        flow = run_steps(frame, step->body);
    } while (flow == FLOW_NEXT || (flow == FLOW_CONTINUE && frame->leaving == step));
    nested_close(frame->txn, loop.portal);
    if (step->kind != STEP_LOOP && flow != FLOW_ERROR) frame_set_found(frame, found);
    return flow == FLOW_EXIT && frame->leaving == step ? FLOW_NEXT : flow;
}

/* ---- single steps ---- */

static bool return_value(struct routine_frame *frame, const struct step *step)
{
    struct typed_value value;
    if (step->value != NULL) return frame_evaluate(frame, step->value, &value) && frame_add_result(frame, value);
    return (step->kind == STEP_RETURN && frame->compiled->routine->returns_set) || frame_add_outputs(frame);
}

static bool return_query(struct routine_frame *frame, const struct step *step)
{
    struct portal *portal;
    const struct value *row;
    if (!frame_open_rows(frame, step, &portal)) return false;
    struct arena_mark mark = arena_mark(frame->scratch);
    bool ok;
    for (frame->row_count = 0; (ok = nested_step(frame->txn, portal, true, &row, frame->err)) && row != NULL;
         frame->row_count++) {
        ok = frame_count_step(frame) && frame_add_result_row(frame, portal, row);
        arena_release(frame->scratch, mark);
        if (!ok) break;
    }
    nested_close(frame->txn, portal);
    frame_set_found(frame, frame->row_count > 0);
    return ok;
}

static bool end_transaction(struct routine_frame *frame, bool commit)
{
    if (!frame->may_commit) return sql_fail(frame->err, "2D000", "invalid transaction termination");
    if (frame->open_handlers > 0)
        return sql_fail(frame->err, "2D000", "cannot %s while a subtransaction is active",
                        commit ? "commit" : "roll back");
    return frame_enter(frame) && nested_end_transaction(frame->txn, commit, frame->err);
}

static enum flow run_step(struct routine_frame *frame, const struct step *step)
{
    struct portal *cursor;
    bool holds;
    switch (step->kind) {
    case STEP_BLOCK: return run_block(frame, step);
    case STEP_ASSIGN: return flow_of(run_assign_step(frame, step));
    case STEP_IF:
    case STEP_CASE: return run_branches(frame, step);
    case STEP_LOOP:
    case STEP_FOR_INTEGERS:
    case STEP_FOR_ROWS:
    case STEP_FOR_CURSOR:
    case STEP_FOREACH: return run_loop(frame, step);
    case STEP_EXIT:
    case STEP_CONTINUE:
        if (!test(frame, step->value, &holds)) return FLOW_ERROR;
        frame->leaving = step->leaves;
        return !holds ? FLOW_NEXT : step->kind == STEP_EXIT ? FLOW_EXIT : FLOW_CONTINUE;
    case STEP_RETURN: return return_value(frame, step) ? FLOW_RETURN : FLOW_ERROR;
    case STEP_RETURN_NEXT: return flow_of(return_value(frame, step));
    case STEP_RETURN_QUERY: return flow_of(return_query(frame, step));
    case STEP_RAISE: return flow_of(run_raise_step(frame, step));
    case STEP_ASSERT: return flow_of(run_assert_step(frame, step));
    case STEP_SQL:
    case STEP_PERFORM: return flow_of(run_sql_step(frame, step));
    case STEP_DIAGNOSTICS: return flow_of(run_diagnostics_step(frame, step));
    case STEP_OPEN: return flow_of(frame_open_rows(frame, step, &cursor));
    case STEP_FETCH: return flow_of(run_fetch_step(frame, step));
    case STEP_CLOSE:
        if (!frame_find_cursor(frame, step->variable, &cursor)) return FLOW_ERROR;
        nested_close(frame->txn, cursor);
        return FLOW_NEXT;
    case STEP_COMMIT:
    case STEP_ROLLBACK: return flow_of(end_transaction(frame, step->kind == STEP_COMMIT));
    case STEP_NOTHING: break;
    }
    return FLOW_NEXT;
}

static enum flow run_steps(struct routine_frame *frame, const struct step *step)
{
    struct arena_mark mark = arena_mark(frame->scratch);
    enum flow flow = flow_of(frame_check_stack(frame));
    for (; step != NULL && flow == FLOW_NEXT; step = step->next) {
        frame->step = step;
        flow = frame_count_step(frame) ? run_step(frame, step) : FLOW_ERROR;
        arena_release(frame->scratch, mark);
    }
    return flow;
}

bool frame_interpret(struct routine_frame *frame)
{
    const struct routine *routine = frame->compiled->routine;
    enum flow flow = run_steps(frame, frame->compiled->program.body);
    if (flow != FLOW_NEXT || routine->returns_set) return flow != FLOW_ERROR;
    frame->step = NULL;
    bool needs_return = routine->result != TYPE_VOID && routine->result != TYPE_EVENT_TRIGGER;
    for (size_t i = 0; i < routine->parameter_count; i++) needs_return &= !parameter_is_output(&routine->parameters[i]);
    return needs_return ? sql_fail(frame->err, "2F005", "control reached end of function without RETURN")
                        : frame_add_outputs(frame);
}
