/* built_in_queries.c - runs the built-in functions that are queries.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/procedure/built_in_queries.h"

#include "scalar/func/support.h"
#include "sql/procedure/frame_internal.h"
#include "sql/system/functions/query_functions.h"
#include "sql/system/system.h"

enum { QUERIES_MAX = 96, VIEW_COLUMNS_MAX = 256 };

/* A function's variant is its position in both. */
struct function built_in_queries[QUERIES_MAX + 1];
static const struct query_function *definitions[QUERIES_MAX];

struct arguments {
    struct variable_source source;
    const struct call *call;
    const struct value *values;
};

static bool find_argument(struct variable_source *source, const char *const *names, size_t count, struct arena *arena,
                          struct variable_use *out, struct sql_error *err)
{
    const struct call *call = CONTAINER_OF(source, struct arguments, source)->call;
    if (names[0][0] != '$') return true;
    int number = names[0][1] - '1';
    ASSERT(number >= 0 && (size_t)number < call->argument_count);
    *out = (struct variable_use){.number = number, .type = call->argument_types[number], .typmod = -1};
    return true;
}

static bool read_argument(struct variable_source *source, const struct variable_use *use, struct value *out)
{
    return give(out, CONTAINER_OF(source, struct arguments, source)->values[use->number]);
}

/* So no table or function of a user can take the place of one that a query names. */
static const struct relation *find_catalog(struct variable_source *source, const char *name)
{
    const struct relation *relation;
    for (size_t i = 0; (relation = system_defined_relation(i)) != NULL; i++)
        if (relation->namespace_oid == OID_NAMESPACE_CATALOG && strcmp(relation->name, name) == 0) break;
    return relation;
}

struct result {
    struct value *values; /* row after row */
    size_t count, width;
};

/* Copies the rows into the context's arena, with the types that the function declares. */
static bool keep_rows(struct sql_context *context, const struct function *function, struct portal *portal,
                      struct result *out)
{
    const struct query_column *columns;
    nested_columns(portal, &columns, &out->width);
    ASSERT(function->columns != NULL ? function->columns[out->width].name == NULL : out->width == 1);
    for (const struct value *row; nested_step(context->txn, portal, true, &row, context->error);) {
        if (row == NULL) return true;
        for (size_t i = 0; i < out->width; i++) {
            uint32_t type = function->columns != NULL ? function->columns[i].type : function->result;
            out->values = arena_grow(context->arena, out->values, out->count, sizeof *row);
            if (!value_cast(context, columns[i].type, type, -1, CAST_EXPLICIT, value_copy(context->arena, row[i]),
                            &out->values[out->count++]))
                return false;
        }
    }
    return false;
}

static bool run(const struct call *call, const struct value *args, struct arena *arena, struct result *out)
{
    const struct query_function *definition = definitions[call->function->variant];
    struct sql_context context = *call->context;
    struct sql_txn *txn = context.txn;
    context.arena = arena;
    if (!sql_keep_going(&context)) return false; /* each call plans a query, and a batch has many */
    if (txn->session == NULL) return sql_fail(context.error, "0A000", "%s() needs a session", definition->name);
    const char *text = definition->write_query != NULL ? definition->write_query(&context, args)
                       : definition->query != NULL     ? definition->query
                                                       : arena_printf(arena, "TABLE %s", definition->view);
    struct arguments arguments = {
        {VARIABLE_CONFLICT_COLUMN, find_argument, read_argument, find_catalog, .of_stored_text = true}, call, args};
    struct nested_options options = {&arguments.source, .read_only = true, .stored = true};
    struct suspended_statement suspended;
    struct statement **statements;
    struct portal *portal = NULL;
    size_t count;
    if (text == NULL || !nested_parse(txn, bytes_str(text), arena, &statements, &count, context.error)) return false;
    ASSERT(count == 1);
    bool ok = storage_suspend(txn, false, &suspended, context.error);
    if (ok) {
        ok = nested_run(txn, statements[0], options, &portal, context.error) &&
             keep_rows(&context, call->function, portal, out);
        nested_close(txn, portal);
        storage_resume(txn, &suspended);
    }
    nested_release(statements[0]);
    return ok && (out->count != 0 || definition->if_empty == NULL ||
                  sql_fail(context.error, "42704", "%s", definition->if_empty));
}

static bool first_value(struct call *call, const struct value *args, struct value *out)
{
    struct result result = {0};
    return run(call, args, call->context->arena, &result) &&
           give(out, result.count != 0 ? result.values[0] : value_null());
}

static bool next_row(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if (state->data == NULL) {
        state->data = ARENA_NEW(call->state_arena, struct result);
        if (!run(call, args, call->state_arena, state->data)) return false;
    }
    const struct result *result = state->data;
    if ((size_t)state->position >= result->count) return end_of_set(state);
    for (size_t i = 0; i < result->width; i++) row[i] = result->values[state->position++];
    return true;
}

static const struct function_column *columns_of_view(const char *name)
{
    static struct function_column all[VIEW_COLUMNS_MAX];
    static size_t used;
    const struct relation *view = find_catalog(NULL, name);
    ASSERT(view != NULL && used + view->column_count < ARRAY_COUNT(all));
    struct function_column *columns = all + used;
    for (size_t i = 0; i < view->column_count; i++)
        columns[i] = (struct function_column){view->columns[i].name, view->columns[i].type};
    used += view->column_count + 1;
    return columns;
}

void built_in_queries_fill(void)
{
    const struct query_function *const lists[] = {catalog_query_functions, address_query_functions};
    int count = 0;
    for (size_t i = 0; i < ARRAY_COUNT(lists); i++) {
        for (const struct query_function *query = lists[i]; query->name != NULL; query++, count++) {
            ASSERT(count < QUERIES_MAX);
            bool is_set = query->is_set || query->result == TYPE_RECORD;
            definitions[count] = query;
            built_in_queries[count] = (struct function){
                .name = query->name,
                .kind = is_set ? FUNCTION_SET : FUNCTION_SCALAR,
                .flags = FUNCTION_SESSION | (query->flags != 0 ? query->flags : FUNCTION_STABLE),
                .result = query->result,
                .variant = count,
                .scalar = is_set ? NULL : first_value,
                .next = is_set ? next_row : NULL,
                .columns = query->view != NULL ? columns_of_view(query->view) : query->columns};
            memcpy(built_in_queries[count].parameters, query->parameters, sizeof query->parameters);
        }
    }
}
