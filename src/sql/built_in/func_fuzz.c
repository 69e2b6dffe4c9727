/* func_fuzz.c - calls the functions that parse or search text: templates, patterns, encodings, JSON paths.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The input's lines are the arguments. A line that is no value of its parameter's type is replaced by a plain one. */
#include "base/status.h"
#include "scalar/func/registry.h"
#include "sql/built_in/built_in.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { ARENA_BYTES_MAX = 1 << 20, ROWS_MAX = 20 };

/* Every long computation is cancelled at its first check. */
static bool cancel(struct sql_context *context) { return sql_fail(context->error, "57014", "cancelled"); }

static bool make_argument(struct sql_context *context, uint32_t type, struct bytes line, struct value *out)
{
    static const char *const plain[] = {"2", "2024-02-29 13:14:15.6", "{a,0}", "t", "a=>1"};
    if (value_from_text(context, type, -1, line, out)) return true;
    for (size_t i = 0; i < sizeof plain / sizeof *plain; i++)
        if (value_from_text(context, type, -1, bytes_str(plain[i]), out)) return true;
    return false;
}

static void check_result(const struct call *call, struct value result)
{
    if (call->result_type == TYPE_TEXT && !result.null)
        ASSERT(sql_check_utf8(value_view(result), call->context->error));
    if (call->result_type != TYPE_RECORD) value_describe(call->context, call->result_type, result);
}

static void try_function(struct sql_context *context, const struct function *function, const struct bytes *lines)
{
    struct value args[FUNCTION_PARAMETERS_MAX], row[8];
    struct call call = {context,          function, function->parameters, function_parameter_count(function),
                        function->result, NULL,     context->arena};
    uint32_t types[FUNCTION_PARAMETERS_MAX];
    bool takes_text = false;
    for (size_t i = 0; i < call.argument_count; i++) {
        types[i] = function->parameters[i] == TYPE_ANY ? TYPE_TEXT : function->parameters[i];
        takes_text |= types[i] == TYPE_TEXT || types[i] == TYPE_TEXT_ARRAY || type_category(types[i]) == 'G';
    }
    if (!takes_text) return;
    for (size_t i = 0; i < call.argument_count; i++)
        if (type_category(types[i]) == 'P' || !make_argument(context, types[i], lines[i], &args[i])) return;
    call.argument_types = types;
    if (function->scalar != NULL && function_call(&call, args, row)) check_result(&call, row[0]);
    struct set_state state = {0};
    for (int i = 0; function->next != NULL && i < ROWS_MAX && function->next(&call, args, &state, row) && !state.done;
         i++)
        check_result(&call, row[0]);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    sql_register_built_ins(NULL);
    struct bytes lines[FUNCTION_PARAMETERS_MAX] = {{data, 0}};
    for (size_t at = 0, line = 0; at < size; at++) {
        if (data[at] == '\n' && line + 1 < FUNCTION_PARAMETERS_MAX) lines[++line].p = data + at + 1;
        else lines[line].n++;
    }
    struct arena arena;
    struct sql_error error;
    struct sql_hooks hooks = {.keep_going = cancel};
    struct sql_context context = {.arena = &arena, .error = &error, .hooks = &hooks, .edition = EDITION_NEWEST};
    arena_init(&arena, ARENA_BYTES_MAX);
    const struct function *function;
    for (size_t number = 0; (function = function_at(number)) != NULL; number++) {
        if ((function->flags & (FUNCTION_SESSION | FUNCTION_REFUSED | FUNCTION_ALIAS)) == 0 &&
            function->comparison == COMPARE_NONE)
            try_function(&context, function, lines);
        arena_reset(&arena);
    }
    arena_deinit(&arena);
    return 0;
}
