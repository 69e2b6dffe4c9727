/* call.c - begins and ends the calls of functions, procedures, triggers and DO, and runs bodies in SQL.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <strings.h>

#include "base/mem.h"
#include "scalar/expr/stack.h"
#include "scalar/func/registry.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/settings/setting_rights.h"
#include "sql/catalog/txn/spool_owner.h"
#include "sql/exec/row_spool.h"
#include "sql/procedure/frame_internal.h"
#include "sql/procedure/parser_internal.h"
#include "sql/procedure/runner.h"
#include "sql/storage/write/transition_table.h"

enum { ROUTINE_STACK_BYTES = 256 << 10 /* what one statement may need */ };

typedef struct statement *statement_pointer;
typedef struct formula *formula_pointer;

/* ---- compiled routines ---- */

static struct routine_session *session_of(struct sql_txn *txn)
{
    if (txn->routines == NULL) txn->routines = mem_zalloc(sizeof *txn->routines);
    return txn->routines;
}

static void compiled_unref(struct compiled *compiled)
{
    if (compiled == NULL || --compiled->references > 0) return;
    for (size_t i = 0; i < compiled->statement_count; i++) nested_release(compiled->statements[i]);
    object_unref(compiled->transitions[0]);
    object_unref(compiled->transitions[1]);
    object_unref(compiled->table);
    object_unref(compiled->object);
    schema_view_unref(compiled->view);
    arena_deinit(&compiled->type_arena);
    arena_deinit(&compiled->arena);
    mem_free(compiled);
}

/* For one that its session no longer lists. A call that is under way keeps it. NULL is fine. */
static void forget_compiled(struct compiled *compiled)
{
    if (compiled == NULL) return;
    plan_cache_remove(&compiled->cached);
    compiled->session = NULL;
    compiled_unref(compiled);
}

static void evict_compiled(struct plan_cache_entry *entry)
{
    const struct compiled *compiled = CONTAINER_OF(entry, struct compiled, cached);
    forget_compiled(map_remove(&compiled->session->compiled, compiled->key));
}

static void count_compiled(struct compiled *compiled, struct sql_txn *txn)
{
    size_t bytes = sizeof *compiled + compiled->arena.bytes + compiled->type_arena.bytes + compiled->statement_bytes;
    if (compiled->session != NULL) plan_cache_put(txn->engine->options.data, &compiled->cached, bytes, evict_compiled);
}

void compiled_count_statement(struct compiled *compiled, struct sql_txn *txn, const struct statement *statement)
{
    compiled->statement_bytes += nested_bytes(statement);
    count_compiled(compiled, txn);
}

static void routine_session_free(struct sql_txn *txn)
{
    if (txn->routines == NULL) return;
    ASSERT(txn->routines->top == NULL);
    void *compiled;
    uint64_t key;
    for (size_t at = 0; map_each(&txn->routines->compiled, &at, &key, &compiled);) forget_compiled(compiled);
    map_deinit(&txn->routines->compiled);
    arena_deinit(&txn->routines->scratch);
    mem_free(txn->routines);
    txn->routines = NULL;
}

/* The routine's own SET clause counts, although it is not yet in force. */
static enum variable_conflict conflict_by_setting(const struct sql_txn *txn, const struct routine *routine)
{
    const char *name = "plpgsql.variable_conflict", *value = sql_settings_get(txn->settings, name, NULL);
    for (size_t i = 0; i < routine->setting_count; i++)
        if (strcmp(routine->settings[i].name, name) == 0) value = routine->settings[i].value;
    if (value != NULL && strcasecmp(value, "use_column") == 0) return VARIABLE_CONFLICT_COLUMN;
    return value != NULL && strcasecmp(value, "use_variable") == 0 ? VARIABLE_CONFLICT_VARIABLE
                                                                   : VARIABLE_CONFLICT_ERROR;
}

static struct compiled *compile(struct sql_txn *txn, const struct relation *object, const struct routine *routine,
                                struct sql_error *err)
{
    struct compiled *compiled = mem_zalloc(sizeof *compiled);
    *compiled = (struct compiled){1, .object = object != NULL ? object_ref(object) : NULL, .routine = routine};
    struct program *program = &compiled->program;
    arena_init(&compiled->arena, txn->settings->query.memory_bytes_max);
    if (!program_parse(routine, object != NULL ? object->name : "inline_code_block", &compiled->arena, program, err) ||
        (routine->language == LANGUAGE_SQL && !nested_parse(txn, bytes_str(routine->body), &compiled->arena,
                                                            &compiled->statements, &compiled->statement_count, err))) {
        if (nested_blame_in_statement(txn, err, routine->body)) err->context[0] = 0;
        compiled_unref(compiled);
        return NULL;
    }
    if (compiled->statement_count != 0) compiled->statement_bytes = nested_bytes(compiled->statements[0]);
    if (routine->language == LANGUAGE_SQL) return compiled;
    if (!program->names_conflict) program->conflict = conflict_by_setting(txn, routine);
    compiled->statement_count = program->text_count;
    compiled->statements = ARENA_ARRAY(&compiled->arena, statement_pointer, program->text_count);
    compiled->formulas = ARENA_ARRAY(&compiled->arena, formula_pointer, program->text_count);
    compiled->types = ARENA_ARRAY(&compiled->arena, struct full_type, program->variable_count);
    return compiled;
}

static bool produce_transition(struct sql_txn *txn, bool is_new, struct virtual_rows *rows, struct sql_error *err)
{
    const struct trigger_call *call = txn->routines->top != NULL ? txn->routines->top->trigger : NULL;
    if (call == NULL)
        return sql_fail(err, "55000", "a cursor can't begin to read a transition table outside its trigger");
    transition_table_produce(is_new ? call->new_rows : call->old_rows, rows);
    return true;
}

static bool produce_old(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows, struct sql_error *err)
{
    return produce_transition(txn, false, rows, err);
}

static bool produce_new(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows, struct sql_error *err)
{
    return produce_transition(txn, true, rows, err);
}

static void attach_table(struct compiled *compiled, const struct trigger_call *call)
{
    const char *names[] = {call->trigger->old_table, call->trigger->new_table};
    compiled->table = object_ref(call->table);
    compiled->table_layout = layout_of_relation(call->table, &compiled->arena);
    for (uint32_t i = 0; i < 2; i++) {
        if (names[i] == NULL) continue;
        struct relation *rows = compiled->transitions[i] = object_new(OBJECT_VIRTUAL, i + 1, OID_NAMESPACE_CATALOG,
                                                                      names[i]);
        rows->columns = call->table->columns;
        rows->column_count = call->table->column_count;
        rows->produce = i == 0 ? produce_old : produce_new;
    }
}

/* The caller gets a reference. Objects never change, so the same pointers mean the same definitions. */
static struct compiled *find_compiled(struct sql_txn *txn, uint32_t oid, const struct trigger_call *call,
                                      struct sql_error *err)
{
    struct routine_session *session = session_of(txn);
    const struct relation *object = schema_object(&txn->names, oid);
    if (object == NULL) {
        sql_error_set(err, "42883", "function with OID %u does not exist", oid);
        return NULL;
    }
    uint64_t key = (uint64_t)(call != NULL ? call->trigger->oid : 0) << 32 | oid;
    struct compiled *compiled = map_get(&session->compiled, key);
    if (compiled == NULL || compiled->object != object || (call != NULL && compiled->table != call->table)) {
        compiled = compile(txn, object, object->routine, err);
        if (compiled == NULL) return NULL;
        if (call != NULL) attach_table(compiled, call);
        compiled->session = session;
        compiled->key = key;
        forget_compiled(map_set(&session->compiled, key, compiled));
        count_compiled(compiled, txn);
    }
    plan_cache_touch(&compiled->cached);
    if (compiled->references == 1 && compiled->view != NULL && compiled->view != txn->names.view) {
        schema_view_unref(compiled->view);
        compiled->view = NULL;
        arena_reset(&compiled->type_arena);
    }
    compiled->references++;
    return compiled;
}

/* ---- results ---- */

/* Each row is one value, which may be a record. */
struct returned_set {
    struct row_spool rows;
    struct spool_reader reader;
};

static void returned_set_free(void *returned)
{
    struct returned_set *set = returned;
    row_spool_clear(&set->rows);
    spool_reader_clear(&set->reader);
    mem_free(set);
}

static bool check_result_row(struct routine_frame *frame, struct typed_value value)
{
    const struct layout *layout = frame->result_type.layout;
    if (value.value.null || !type_is_row(frame->result_type.type)) return true;
    if (!type_is_row(value.type))
        return sql_fail(frame->err, "42804",
                        "cannot return non-composite value from function returning composite type");
    bool fits = layout == NULL || record_count(value.value) == layout->shape.count;
    for (size_t i = 0; fits && layout != NULL && i < layout->shape.count; i++) {
        uint32_t from = record_type_at(value.value, i), to = layout->shape.types[i];
        fits = from == to || record_at(value.value, i).null || (type_is_row(from) && type_is_row(to)) ||
               type_category(from) == 'S' || cast_allowed(from, to, CAST_ASSIGNMENT);
    }
    return fits || sql_fail(frame->err, "42804", "returned record type does not match expected record type");
}

bool frame_add_result(struct routine_frame *frame, struct typed_value value)
{
    if (frame->result_type.type == TYPE_VOID) {
        if (value.type != TYPE_VOID) value.value = value_string("");
    } else if (!check_result_row(frame, value) || !frame_convert(frame, value, frame->result_type, &value.value)) {
        return false;
    }
    if (frame->set != NULL)
        return row_spool_add(&frame->set->rows, &value.value, runtime_spool_owner(&frame->txn->runtime), frame->err);
    frame->result = value_copy(&frame->result_memory, value.value);
    return true;
}

bool frame_add_result_row(struct routine_frame *frame, const struct portal *portal, const struct value *row)
{
    const struct query_column *columns;
    const struct layout *layout = frame->result_type.layout;
    size_t count;
    struct typed_value record;
    nested_columns(portal, &columns, &count);
    if (!type_is_row(frame->result_type.type) && count != 1)
        return sql_fail(frame->err, "42804", "structure of query does not match function result type");
    if (!type_is_row(frame->result_type.type) ||
        (count == 1 && type_is_row(columns[0].type) &&
         (layout == NULL || layout->shape.count != 1 || !type_is_row(layout->shape.types[0]))))
        return frame_add_result(frame, (struct typed_value){columns[0].type, row[0]});
    return frame_record(frame, portal, row, &record) && frame_add_result(frame, record);
}

bool frame_add_outputs(struct routine_frame *frame)
{
    const struct routine *routine = frame->compiled->routine;
    struct value *values = ARENA_ARRAY(frame->scratch, struct value, routine->parameter_count + 1), record;
    uint32_t *types = ARENA_ARRAY(frame->scratch, uint32_t, routine->parameter_count + 1);
    size_t count = 0;
    for (size_t i = 0; i < routine->parameter_count; i++) {
        if (!parameter_is_output(&routine->parameters[i])) continue;
        types[count] = frame->variables[i].is.type;
        values[count++] = frame->variables[i].value;
    }
    if (count <= !routine->is_procedure) return frame_add_result(frame, (struct typed_value){types[0], values[0]});
    return record_make(&frame->context, types, NULL, values, count, &record) &&
           frame_add_result(frame, (struct typed_value){TYPE_RECORD, record});
}

/* ---- bodies in SQL ---- */

static bool take_results(struct routine_frame *frame, struct portal *portal)
{
    const struct query_column *columns;
    const struct value *row;
    size_t count;
    if (!nested_columns(portal, &columns, &count))
        return sql_fail(frame->err, "42P13", "return type mismatch in function: its final statement returns no rows");
    struct arena_mark mark = arena_mark(frame->scratch);
    do {
        if (!nested_step(frame->txn, portal, true, &row, frame->err)) return false;
        if (row != NULL && (!frame_add_result_row(frame, portal, row) || !sql_work(&frame->context, 64))) return false;
        arena_release(frame->scratch, mark);
    } while (row != NULL && frame->compiled->routine->returns_set);
    return true;
}

static bool enter_source(struct variable_source *source)
{
    return frame_enter(CONTAINER_OF(source, struct routine_frame, source));
}

static bool run_sql_body(struct routine_frame *frame)
{
    const struct compiled *compiled = frame->compiled;
    struct typed_value value = {0};
    struct query_column column = {0};
    frame->statement_number = 1;
    if (compiled->statement_count == 1 && !type_is_row(frame->result_type.type) &&
        !nested_evaluate(frame->txn, compiled->statements[0], &frame->source, enter_source, NULL, frame->scratch,
                         &column, &value.value, frame->err))
        return false;
    value.type = column.type;
    if (value.type != TYPE_NONE)
        return (frame->result_type.type == TYPE_VOID && value.type != TYPE_VOID) || frame_add_result(frame, value);
    for (size_t i = 0; i < compiled->statement_count; i++) {
        struct portal *portal = NULL;
        frame->statement_number = i + 1;
        bool gives_result = i + 1 == compiled->statement_count && frame->result_type.type != TYPE_VOID;
        struct nested_options options = {.stored = !gives_result || compiled->routine->returns_set};
        options.first_row_only = !options.stored;
        bool ok = frame_run(frame, compiled->statements[i], options, &portal) &&
                  (!gives_result || take_results(frame, portal));
        nested_close(frame->txn, portal);
        if (!ok) return false;
    }
    return true;
}

/* ---- frames ---- */

bool frame_check_stack(struct routine_frame *frame) { return sql_reserve_stack(ROUTINE_STACK_BYTES, frame->err); }

/* Takes the reference. Frames lie in the scratch arena, which they use as a stack. */
static struct routine_frame *frame_push(struct sql_txn *txn, struct compiled *compiled, struct sql_error *err)
{
    struct routine_session *session = session_of(txn);
    struct arena_mark mark = arena_mark(&session->scratch);
    struct routine_frame *frame = ARENA_NEW(&session->scratch, struct routine_frame), *caller = session->top;
    const struct routine *routine = compiled->routine;
    session->scratch.bytes_max = txn->settings->query.memory_bytes_max;
    frame->mark = mark;
    frame->txn = txn;
    frame->err = err;
    frame->caller = caller;
    frame->compiled = compiled;
    frame->scratch = &session->scratch;
    frame->context = sql_txn_local_context(txn, frame->scratch, err);
    frame->result = value_null();
    frame->result_type = (struct full_type){TYPE_VOID, -1};
    frame->read_only = routine->volatility != ROUTINE_VOLATILE || (caller != NULL && caller->read_only);
    frame->may_commit = routine->is_procedure && !routine->security_definer && routine->setting_count == 0 &&
                        (caller != NULL ? caller->may_commit && caller->open_handlers == 0
                                        : txn->run == &txn->bottom && txn->run->alone);
    variables_init(frame);
    return session->top = frame;
}

/* The results move to `arena`, which may be a caller's scratch arena, or NULL. */
static void frame_pop(struct routine_frame *frame, struct arena *arena, struct value *out)
{
    struct routine_session *session = frame->txn->routines;
    struct arena memory = frame->result_memory;
    struct value result = frame->result;
    ASSERT(session->top == frame);
    session->top = frame->caller;
    if (frame->entered) storage_resume(frame->txn, &frame->suspended);
    variables_deinit(frame);
    compiled_unref(frame->compiled);
    arena_release(&session->scratch, frame->mark);
    if (arena != NULL) *out = value_copy(arena, result);
    arena_deinit(&memory);
}

static bool run_body(struct routine_frame *frame)
{
    return frame_check_stack(frame) && frame_count_step(frame) &&
           (frame->compiled->routine->language == LANGUAGE_SQL ? run_sql_body(frame) : frame_interpret(frame));
}

/* Applies the routine's SET clauses around its body. As in PostgreSQL, the user that the body runs as must be allowed to. */
static bool run_with_settings(struct routine_frame *frame)
{
    const struct routine *routine = frame->compiled->routine;
    struct sql_settings *settings = frame->txn->settings;
    if (routine->setting_count == 0) return run_body(frame);
    const char **before = ARENA_ARRAY(frame->scratch, const char *, routine->setting_count);
    size_t undo_before = settings->undo_count;
    bool ok = true;
    for (size_t i = 0; ok && i < routine->setting_count; i++) {
        const char *value = sql_settings_get(settings, routine->settings[i].name, NULL);
        before[i] = value != NULL ? arena_strdup(frame->scratch, value) : NULL;
        ok = setting_change(frame->txn, routine->settings[i].name, routine->settings[i].value, SETTING_LOCAL,
                            frame->err);
    }
    size_t undo_after = settings->undo_count;
    nested_settings_changed(frame->txn);
    ok = ok && run_body(frame);
    if (!ok || settings->undo_count == undo_after) sql_settings_roll_back(settings, undo_before);
    /* The body has set something. As in PostgreSQL, a SET without LOCAL outlasts the routine's own clause. */
    for (size_t i = 0; ok && settings->undo_count > undo_before && i < routine->setting_count; i++)
        if (sql_settings_is_local(settings, routine->settings[i].name))
            ok = sql_settings_set(settings, routine->settings[i].name, before[i], SETTING_LOCAL, frame->err);
    nested_settings_changed(frame->txn);
    return ok;
}

/* The one place that enters a routine. A DO block has no object, and is part of its statement. */
static bool run_as_its_role(struct routine_frame *frame)
{
    const struct relation *object = frame->compiled->object;
    struct sql_txn *txn = frame->txn;
    if (object == NULL) return run_with_settings(frame);
    if (!role_check_code(txn, frame->err)) return false;
    if (!object->routine->security_definer) return run_with_settings(frame);
    struct role_scope scope;
    bool ok = role_scope_enter(&scope, txn, SCOPE_DEFINER, object, frame->err) && run_with_settings(frame);
    return role_scope_leave(&scope, txn, ok, frame->err);
}

static bool frame_run_body(struct routine_frame *frame)
{
    if (run_as_its_role(frame)) return true;
    frame_add_context(frame);
    if (frame->statement_number != 0) nested_blame(frame->txn, frame->err, frame->compiled->routine->body, 0);
    frame->err->position = 0;
    return false;
}

/* ---- functions and procedures ---- */

/* Without arguments, all parameters are NULL. */
static bool pass_arguments(struct routine_frame *frame, const uint32_t *types, const struct value *arguments)
{
    const struct routine *routine = frame->compiled->routine;
    for (size_t i = 0, passed = 0; i < routine->parameter_count; i++) {
        const struct routine_parameter *parameter = &routine->parameters[i];
        struct variable *variable = &frame->variables[i];
        variable->is = full_type_of(frame, routine_actual_type(routine, parameter->type, types), parameter->domain,
                                    frame->scratch);
        variable->is = with_call_collation(frame, variable->is);
        if (arguments == NULL || !parameter_is_passed(routine, parameter)) continue;
        if (parameter_is_input(parameter)) variable->value = arguments[passed];
        if (parameter_is_input(parameter) && parameter->domain != -1 &&
            !frame_convert(frame, (struct typed_value){variable->is.type, arguments[passed]}, variable->is,
                           &variable->value))
            return false;
        passed++;
    }
    return true;
}

static struct routine_frame *begin_call(struct call *call)
{
    struct sql_context *context = call->context;
    struct compiled *compiled = find_compiled(context->txn, (uint32_t)call->function->variant, NULL, context->error);
    bool is_checked = (call->function->flags & FUNCTION_OF_AGGREGATE) != 0;
    if (compiled == NULL || !(is_checked || privileges_check_execute(context->txn, compiled->object, context->error))) {
        compiled_unref(compiled);
        return NULL;
    }
    struct routine_frame *frame = frame_push(context->txn, compiled, context->error);
    frame->collation = call->function->collation;
    frame->result_type = (struct full_type){call->result_type, compiled->routine->result_domain,
                                            layout_of_columns(call->function->columns, frame->scratch)};
    /* The call's columns lack the modifiers, such as the scale of a numeric. */
    uint32_t row_oid = type_is_composite(call->result_type) ? type_object(call->result_type)
                                                            : compiled->routine->result_relation;
    const struct relation *row = row_oid != 0 ? schema_object(&context->txn->names, row_oid) : NULL;
    const struct layout *layout = frame->result_type.layout;
    for (size_t i = 0; row != NULL && layout != NULL && i < row->column_count && i < layout->shape.count; i++)
        if (layout->shape.types[i] == row->columns[i].type) layout->typmods[i] = row->columns[i].typmod;
    if (call->result_type == TYPE_VOID && compiled->program.body != NULL) frame->result = value_string("");
    if (compiled->program.body != NULL && type_is_polymorphic(compiled->routine->result))
        frame->variables[compiled->program.first_special].is = with_call_collation(frame, frame->result_type);
    return frame;
}

static bool compute_value(struct call *call, const struct value *arguments, struct value *out)
{
    struct routine_frame *frame = begin_call(call);
    if (frame == NULL) return false;
    bool ok = pass_arguments(frame, call->argument_types, arguments) && frame_run_body(frame);
    frame_pop(frame, call->context->arena, out);
    return ok;
}

static bool compute_set(struct call *call, const struct value *arguments, struct set_state *state)
{
    struct routine_frame *frame = begin_call(call);
    if (frame == NULL) return false;
    state->data = frame->set = mem_copy(&(struct returned_set){.rows.width = 1}, sizeof *frame->set);
    arena_on_release(call->state_arena, returned_set_free, frame->set);
    bool ok = pass_arguments(frame, call->argument_types, arguments) && frame_run_body(frame);
    frame_pop(frame, NULL, NULL);
    return ok;
}

/* The scope also covers the check of EXECUTE, and the domains of the arguments. `set` is NULL for a scalar function. */
static bool compute_in_scope(struct call *call, const struct value *arguments, struct set_state *set, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    if (txn == NULL || txn->session == NULL) return sql_unsupported(err, "calling a user's function here");
    const struct relation *object = schema_object(&txn->names, (uint32_t)call->function->variant);
    struct role_scope scope;
    bool ok = role_scope_enter(&scope, txn, SCOPE_CALL, object, err) &&
              (set != NULL ? compute_set(call, arguments, set) : compute_value(call, arguments, out));
    return role_scope_leave(&scope, txn, ok, err);
}

static bool routine_call(struct call *call, const struct value *arguments, struct value *out)
{
    return compute_in_scope(call, arguments, NULL, out) && sql_work(call->context, 256);
}

/* The whole set is computed for its first row. */
static bool routine_next(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    if (state->position == 0 && !compute_in_scope(call, arguments, state, NULL)) return false;
    struct returned_set *set = state->data;
    const struct value *spooled;
    state->done = (uint64_t)state->position == set->rows.count;
    if (state->done) return true;
    if (!row_spool_read(&set->rows, &set->reader, (uint64_t)state->position++, &spooled, call->context->error))
        return false;
    struct value result = *spooled;
    const struct function_column *columns = call->function->columns;
    if (columns == NULL) *row = result;
    for (size_t i = 0; columns != NULL && columns[i].name != NULL; i++)
        row[i] = result.null ? result : record_at(result, i);
    return true;
}

/* ---- triggers ---- */

static bool pass_trigger_variables(struct routine_frame *frame, const struct trigger_call *call)
{
    struct variable *special = &frame->variables[frame->compiled->program.first_special];
    const struct trigger *trigger = call->trigger;
    const struct layout *layout = frame->compiled->table_layout;
    const struct value *rows[] = {[SPECIAL_NEW] = call->new_row, [SPECIAL_OLD] = call->old_row};
    frame->result_type = special[SPECIAL_NEW].is = special[SPECIAL_OLD].is = (struct full_type){TYPE_RECORD, -1,
                                                                                                layout};
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++)
        if (rows[i] != NULL && !record_make(&frame->context, layout->shape.types, layout->shape.names, rows[i],
                                            layout->shape.count, &special[i].value))
            return false;
    const char *schema = schema_namespace_name(&frame->txn->names, call->table->namespace_oid);
    special[SPECIAL_NAME] = (struct variable){{TYPE_NAME, -1}, value_string(trigger->name)};
    special[SPECIAL_WHEN] = (struct variable){{TYPE_TEXT, -1}, value_string(trigger_timing_name(trigger))};
    special[SPECIAL_LEVEL] = (struct variable){{TYPE_TEXT, -1},
                                               value_string((trigger->type & TRIGGER_ROW) != 0 ? "ROW" : "STATEMENT")};
    special[SPECIAL_OP] = (struct variable){{TYPE_TEXT, -1}, value_string(trigger_event_name(call->event))};
    special[SPECIAL_RELID] = (struct variable){{TYPE_OID, -1}, value_int(call->table->oid)};
    special[SPECIAL_RELNAME] = special[SPECIAL_TABLE_NAME] = (struct variable){{TYPE_NAME, -1},
                                                                               value_string(call->table->name)};
    special[SPECIAL_TABLE_SCHEMA] = (struct variable){
        {TYPE_NAME, -1}, schema != NULL ? value_string(arena_strdup(frame->scratch, schema)) : value_null()};
    special[SPECIAL_NARGS] = (struct variable){{TYPE_INT4, -1}, value_int((int64_t)trigger->argument_count)};
    special[SPECIAL_ARGV].is.type = TYPE_TEXT_ARRAY;
    if (trigger->argument_count == 0) return true;
    struct value *arguments = ARENA_ARRAY(frame->scratch, struct value, trigger->argument_count);
    for (size_t i = 0; i < trigger->argument_count; i++) arguments[i] = value_string(trigger->arguments[i]);
    return array_make_shaped(&frame->context,
                             &(struct array_shape){TYPE_TEXT, 1, {(int32_t)trigger->argument_count}, {0}}, arguments,
                             &special[SPECIAL_ARGV].value);
}

static bool routine_fire(struct sql_txn *txn, const struct trigger_call *call, struct arena *arena,
                         struct value **out_row, struct sql_error *err)
{
    ASSERT(txn->session != NULL); /* storage has checked that */
    if (call->trigger->routine_oid < OID_FIRST_USER) return built_in_trigger_fire(txn, call, arena, out_row, err);
    struct compiled *compiled = find_compiled(txn, call->trigger->routine_oid, call, err);
    if (compiled == NULL) return false;
    struct routine_frame *frame = frame_push(txn, compiled, err);
    struct value row;
    frame->trigger = call;
    bool ok = pass_trigger_variables(frame, call);
    if (arena == NULL) frame->result_type.type = TYPE_VOID;
    if (ok) {
        struct role_scope scope;
        ok = role_scope_enter(&scope, txn, SCOPE_TRIGGER, role_trigger_holder(txn, call->table, compiled->object),
                              err) &&
             frame_run_body(frame);
        ok = role_scope_leave(&scope, txn, ok, err);
    }
    frame_pop(frame, arena, &row);
    if (!ok || arena == NULL) return ok;
    *out_row = NULL;
    if (row.null) return true;
    struct value *fields = *out_row = ARENA_ARRAY(arena, struct value, call->table->column_count + 1);
    for (size_t i = 0; i < call->table->column_count; i++) fields[i] = record_at(row, i);
    return true;
}

static bool routine_fire_event(struct sql_txn *txn, uint32_t routine_oid, const char *event, const char *tag,
                               struct sql_error *err)
{
    struct compiled *compiled = find_compiled(txn, routine_oid, NULL, err);
    if (compiled == NULL) return false;
    struct routine_frame *frame = frame_push(txn, compiled, err);
    struct variable *special = &frame->variables[compiled->program.first_special];
    special[0] = (struct variable){{TYPE_TEXT, -1}, value_string(event)};
    special[1] = (struct variable){{TYPE_TEXT, -1}, value_string(tag)};
    struct role_scope scope;
    bool ok = role_scope_enter(&scope, txn, SCOPE_EVENT, compiled->object, err) && frame_run_body(frame);
    ok = role_scope_leave(&scope, txn, ok, err);
    frame_pop(frame, NULL, NULL);
    return ok;
}

static int routine_trigger_depth(const struct sql_txn *txn)
{
    int depth = (int)txn->storage->actions;
    for (const struct routine_frame *frame = txn->routines != NULL ? txn->routines->top : NULL; frame != NULL;
         frame = frame->caller)
        depth += frame->trigger != NULL;
    return depth;
}

/* ---- checking, and DO ---- */

static bool check_final_statement(struct routine_frame *frame, const uint32_t *types, size_t count)
{
    const struct routine *routine = frame->compiled->routine;
    const struct layout *layout = layout_of_columns(
        routine_result_columns(&frame->txn->names, routine, NULL, frame->scratch), frame->scratch);
    if (routine->result == TYPE_VOID || (count != SIZE_MAX && type_is_row(routine->result) &&
                                         (layout == NULL || (count == 1 && types != NULL && type_is_row(types[0])))))
        return true;
    bool fits = count == (layout != NULL ? layout->shape.count : 1);
    for (size_t i = 0; fits && types != NULL && i < count; i++) {
        uint32_t wanted = layout != NULL ? layout->shape.types[i] : routine->result;
        fits = types[i] == wanted || cast_allowed(types[i], wanted, CAST_ASSIGNMENT);
    }
    if (fits) return true;
    sql_error_set(frame->err, "42P13", "return type mismatch in function declared to return %s",
                  type_format(&frame->context, routine->result, -1));
    if (count == SIZE_MAX)
        return sql_detail(frame->err, "Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING.");
    if (layout != NULL || types == NULL) return false;
    if (count != 1) return sql_detail(frame->err, "Final statement must return exactly one column.");
    return sql_detail(frame->err, "Actual return type is %s.", type_format(&frame->context, types[0], -1));
}

/* The error's position, if it has one, is in a text that is `offset` bytes after the start of the body. */
static bool fail_in_body(struct routine_frame *frame, int32_t offset)
{
    if (frame->err->position != 0) frame->err->position = MAX(frame->err->position + offset, 1);
    nested_blame_in_statement(frame->txn, frame->err, frame->compiled->routine->body);
    return false;
}

static bool check_body(struct routine_frame *frame)
{
    const struct compiled *compiled = frame->compiled;
    const struct program *program = &compiled->program;
    struct statement *statement;
    struct full_type type;
    for (const struct sql_text *text = program->texts; text != NULL; text = text->next_in_program)
        if (!frame_statement(frame, text, &statement) || !sql_txn_poll(frame->txn, frame->err))
            return fail_in_body(frame, text->offset);
    for (size_t i = 0; i < program->variable_count; i++) {
        enum type_source source = program->variables[i].source;
        if ((source != TYPE_FROM_NAME && source != TYPE_FROM_TABLE) || variable_find_type(frame, (int)i, &type))
            continue;
        frame->err->position = 1;
        return fail_in_body(frame, program->variables[i].type_offset);
    }
    if (program->body != NULL) return true;
    for (size_t i = 0; i < compiled->routine->parameter_count; i++)
        if (type_is_polymorphic(compiled->routine->parameters[i].type)) return true;
    uint32_t *types = NULL;
    size_t count = SIZE_MAX;
    bool ok = pass_arguments(frame, NULL, NULL);
    for (size_t i = 0; ok && i < compiled->statement_count; i++)
        ok = nested_describe(frame->txn, compiled->statements[i], &frame->source, frame->scratch, &types, &count,
                             frame->err);
    if (ok && check_final_statement(frame, types, count)) return true;
    if (!nested_blame_in_statement(frame->txn, frame->err, compiled->routine->body)) frame_add_context(frame);
    return false;
}

static bool routine_validate(struct sql_txn *txn, const struct relation *object, struct sql_error *err)
{
    struct sql_settings *settings = txn->settings;
    const struct routine *routine = object->routine;
    size_t undo_count = settings->undo_count;
    struct compiled *compiled = compile(txn, object, routine, err);
    if (compiled == NULL) return false;
    struct routine_frame *frame = frame_push(txn, compiled, err);
    bool ok = true;
    for (size_t i = 0; ok && i < routine->setting_count; i++)
        ok = sql_settings_set(settings, routine->settings[i].name, routine->settings[i].value, SETTING_LOCAL, err);
    ok = ok && check_body(frame);
    sql_settings_roll_back(settings, undo_count);
    frame_pop(frame, NULL, NULL);
    return ok;
}

static bool routine_do(struct sql_txn *txn, const PgQuery__Node *statement, struct sql_error *err)
{
    struct routine routine = {
        .language = LANGUAGE_PLPGSQL, .result = TYPE_VOID, .is_procedure = true, .volatility = ROUTINE_VOLATILE};
    for (size_t i = 0; i < statement->do_stmt->n_args; i++) {
        const PgQuery__DefElem *option = statement->do_stmt->args[i]->def_elem;
        const char *text = option->arg->string->sval;
        if (strcmp(option->defname, "as") == 0) routine.body = text;
        else if (strcmp(text, "plpgsql") != 0)
            return sql_fail(err, "0A000", "DO in language \"%s\" is not supported", text);
    }
    if (routine.body == NULL) return sql_fail(err, "42601", "no inline code specified");
    struct compiled *compiled = txn->run->fresh || catalog_refresh(txn, err) ? compile(txn, NULL, &routine, err) : NULL;
    if (compiled == NULL) return false;
    struct routine_frame *frame = frame_push(txn, compiled, err);
    bool ok = check_body(frame) && frame_run_body(frame);
    frame_pop(frame, NULL, NULL);
    return ok;
}

const struct routine_runner procedure_runner = {
    .call = routine_call,
    .next = routine_next,
    .fire = routine_fire,
    .fire_event = routine_fire_event,
    .built_in_trigger_named = built_in_trigger_named,
    .built_in_trigger_name = built_in_trigger_name,
    .validate = routine_validate,
    .run_do = routine_do,
    .trigger_depth = routine_trigger_depth,
    .session_free = routine_session_free,
};

bool routine_is_read_only(const struct sql_txn *txn)
{
    return txn->routines != NULL && txn->routines->top != NULL && txn->routines->top->read_only;
}
