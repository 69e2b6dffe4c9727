/* input_checks.c - pg_input_is_valid and pg_input_error_info: whether a type would accept a text.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/expr/heavy.h"
#include "scalar/func/support.h"
#include "sql/system/catalogs/built_in_catalogs.h"

struct named_type {
    struct value name;
    struct type_use use;
};

/* A call site remembers the first type that it was given. */
static bool find_type(struct call *call, struct value name, struct type_use *out)
{
    struct named_type *known = call->cache;
    if (known != NULL && bytes_equal(value_view(known->name), value_view(name))) {
        *out = known->use;
        return true;
    }
    if (!parse_type_use(call->context, value_view(name), out)) return false;
    if (known != NULL || call->cache_arena == NULL) return true;
    call->cache = known = ARENA_NEW(call->cache_arena, struct named_type);
    *known = (struct named_type){value_copy(call->cache_arena, name), *out};
    return true;
}

/* Bad data, a domain's constraint, or a name that finds nothing. A cancel, for one, says nothing about the input. */
static bool is_about_input(const char *sqlstate)
{
    return strncmp(sqlstate, "22", 2) == 0 || strncmp(sqlstate, "23", 2) == 0 || strcmp(sqlstate, "3F000") == 0 ||
           (strncmp(sqlstate, "42", 2) == 0 && strcmp(sqlstate, "42501") != 0);
}

/* If the text is not valid, the context's error says why. */
static bool is_valid(struct call *call, const struct value *args, struct value *out)
{
    struct type_use use;
    struct value value;
    if (!find_type(call, args[1], &use)) return false;
    *out = value_bool(heavy_value_from(call->context, use.type, use.modifier, false, value_view(args[0]), &value));
    return out->i != 0 || is_about_input(call->context->error->sqlstate);
}

static bool error_info(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    const struct sql_error *error = call->context->error;
    const char *fields[] = {error->message, error->detail, error->hint, error->sqlstate};
    struct value valid = value_bool(true);
    if (state->position++ > 0) return end_of_set(state);
    if (!args[0].null && !args[1].null && !is_valid(call, args, &valid)) return false;
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++)
        row[i] = valid.i != 0 || *fields[i] == '\0' ? value_null()
                                                    : value_copy(call->context->arena, value_string(fields[i]));
    return true;
}

static const struct function_column error_columns[] = {
    {"message", TYPE_TEXT}, {"detail", TYPE_TEXT}, {"hint", TYPE_TEXT}, {"sql_error_code", TYPE_TEXT}, {0}};

const struct function input_check_functions[] = {
    SQL_FUNCTION("pg_input_is_valid", is_valid, TYPE_BOOL, (TYPE_TEXT, TYPE_TEXT),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    SQL_SET("pg_input_error_info", error_info, TYPE_RECORD, (TYPE_TEXT, TYPE_TEXT),
            .flags = FUNCTION_STABLE | FUNCTION_SESSION | FUNCTION_TAKES_NULL, .columns = error_columns),
    {0},
};
