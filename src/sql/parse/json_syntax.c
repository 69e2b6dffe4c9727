/* json_syntax.c - reads the calls that lower_json.c has made.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The pass has checked the order of the clauses, so one loop serves all constructs. */
#include "sql/parse/json_syntax.h"

#include "base/status.h"

#define NODE(kind) PG_QUERY__NODE__NODE_##kind

const char *const json_form_names[] = {"json",       "json_scalar",    "json_serialize", "json_object",
                                       "json_array", "json_objectagg", "json_arrayagg",  "json_exists",
                                       "json_value", "json_query",     "json_table"};

static const char *single_name(PgQuery__Node *const *names, size_t count)
{
    return count == 1 && names[0]->node_case == NODE(STRING) ? names[0]->string->sval : "";
}

static bool is_predicate_name(const char *name)
{
    return strncmp(name, JSON_PREDICATE_NAME, strlen(JSON_PREDICATE_NAME)) == 0;
}

/* The pass writes `IS [NOT] NORMALIZED COLLATE name`, which has the precedence of IS JSON. The parser makes a call of the first
 * part, and that call gets the name. */
void json_syntax_finish(PgQuery__Node *node)
{
    if (node->node_case != NODE(COLLATE_CLAUSE)) return;
    const PgQuery__CollateClause *collate = node->collate_clause;
    if (!is_predicate_name(single_name(collate->collname, collate->n_collname))) return;
    const PgQuery__Node *test = collate->arg->node_case == NODE(BOOL_EXPR) ? collate->arg->bool_expr->args[0]
                                                                           : collate->arg;
    if (test->node_case != NODE(FUNC_CALL)) return;
    test->func_call->funcname = collate->collname;
    test->func_call->n_funcname = 1;
    *node = *collate->arg;
}

static bool is_aggregate(enum json_form form) { return form == FORM_OBJECTAGG || form == FORM_ARRAYAGG; }

static bool has_foreign_parts(const PgQuery__FuncCall *call, enum json_form form)
{
    return call->agg_star || call->agg_distinct || call->agg_within_group || call->func_variadic ||
           (call->n_agg_order != 0 && form != FORM_ARRAYAGG) ||
           (!is_aggregate(form) && (call->agg_filter != NULL || call->over != NULL));
}

static bool fits_plain_call(const PgQuery__FuncCall *call, enum json_form form)
{
    for (size_t i = 0; i < call->n_args; i++)
        if (call->args[i]->node_case == NODE(NAMED_ARG_EXPR)) return false;
    if (has_foreign_parts(call, form) || call->location < 0)
        return false; /* without a location it was written as t.name */
    switch (form) {
    case FORM_OBJECT: return call->n_args == 0;
    case FORM_ARRAY: return true;
    case FORM_EXISTS:
    case FORM_VALUE:
    case FORM_QUERY: return call->n_args == 2;
    case FORM_OBJECTAGG:
    case FORM_TABLE: return false;
    default: return call->n_args == 1;
    }
}

enum json_form json_form_of(const PgQuery__FuncCall *call)
{
    const char *name = single_name(call->funcname, call->n_funcname);
    bool is_lowered = sql_is_reserved(name);
    if (is_predicate_name(name)) return FORM_PREDICATE;
    for (enum json_form form = 0; name[is_lowered] == 'j' && form < FORM_PREDICATE; form++)
        if (strcmp(name + is_lowered, json_form_names[form]) == 0)
            return is_lowered || fits_plain_call(call, form) ? form : FORM_NONE;
    return FORM_NONE;
}

bool json_is_predicate(const PgQuery__Node *node)
{
    return node->node_case == NODE(FUNC_CALL) && json_form_of(node->func_call) == FORM_PREDICATE;
}

const PgQuery__FuncCall *json_table_of(const PgQuery__RangeFunction *item)
{
    const PgQuery__Node *node = item->functions[0]->list->items[0];
    bool is_alone = !item->is_rowsfrom && !item->ordinality && item->n_coldeflist == 0;
    return is_alone && node->node_case == NODE(FUNC_CALL) && json_form_of(node->func_call) == FORM_TABLE
               ? node->func_call
               : NULL;
}

/* What the next argument that is no clause means. */
enum place { AN_OPERAND, A_VARIABLE, A_PATH, A_TYPE, A_DEFAULT };

struct reading {
    struct arena *arena;
    struct json_syntax *current;    /* what the clauses belong to */
    struct json_syntax *level;      /* whose COLUMNS are open */
    struct json_syntax **next_item; /* the end of its list */
    enum place place;
    enum json_format *format;      /* of the last operand, variable or type */
    const char **name;             /* of the last variable or path */
    struct json_response response; /* until its ON EMPTY or ON ERROR */
};

static void add_input(struct reading *reading, struct json_inputs *inputs, const PgQuery__Node *node)
{
    inputs->items = arena_grow(reading->arena, inputs->items, inputs->count, sizeof *inputs->items);
    struct json_input *input = &inputs->items[inputs->count++];
    *input = (struct json_input){node};
    reading->format = &input->format;
    reading->name = &input->name;
}

static void read_node(struct reading *reading, const PgQuery__Node *node)
{
    struct json_syntax *syntax = reading->current;
    switch (reading->place) {
    case AN_OPERAND:
        add_input(reading, &syntax->operands, node);
        if (syntax->form >= FORM_EXISTS && syntax->form <= FORM_TABLE) reading->place = A_PATH;
        break;
    case A_VARIABLE: add_input(reading, &syntax->variables, node); break;
    case A_PATH:
        syntax->path = node;
        reading->name = &syntax->name;
        break;
    case A_TYPE:
        ASSERT(node->node_case == NODE(TYPE_CAST));
        syntax->type = node->type_cast->type_name;
        reading->format = &syntax->type_format;
        break;
    case A_DEFAULT: reading->response.value = node; break;
    }
}

static void add_item(struct reading *reading, struct json_syntax item)
{
    item.parent = reading->level;
    reading->current = *reading->next_item = arena_copy(reading->arena, &item, sizeof item);
    reading->next_item = &reading->current->next;
}

static void read_clause(struct reading *reading, const PgQuery__NamedArgExpr *clause)
{
    struct json_syntax *syntax = reading->current;
    int kind = clause->arg->a_const->ival->ival;
    switch (kind) {
    case CLAUSE_START:
    case CLAUSE_WITHOUT_UNIQUE: break;
    case CLAUSE_IS_QUERY: syntax->is_query = true; break;
    case CLAUSE_PASSING: reading->place = A_VARIABLE; break;
    case CLAUSE_AS:
        ASSERT(reading->name != NULL);
        *reading->name = clause->name;
        break;
    case CLAUSE_RETURNING: reading->place = A_TYPE; break;
    case CLAUSE_NULL_ON_NULL:
    case CLAUSE_ABSENT_ON_NULL: syntax->skips_nulls = kind == CLAUSE_ABSENT_ON_NULL; break;
    case CLAUSE_WITH_UNIQUE: syntax->unique_keys = true; break;
    case CLAUSE_KEEP_QUOTES:
    case CLAUSE_OMIT_QUOTES:
        syntax->has_quotes = true;
        syntax->omits_quotes = kind == CLAUSE_OMIT_QUOTES;
        break;
    case CLAUSE_ON_EMPTY:
    case CLAUSE_ON_ERROR:
        syntax->responses[kind == CLAUSE_ON_EMPTY ? JSON_ON_EMPTY : JSON_ON_ERROR] = reading->response;
        break;
    case CLAUSE_COLUMN:
        add_item(reading, (struct json_syntax){FORM_VALUE, clause->location, .name = clause->name});
        reading->place = A_TYPE;
        break;
    case CLAUSE_ORDINALITY: syntax->form = FORM_ORDINALITY; break;
    case CLAUSE_EXISTS: syntax->form = FORM_EXISTS; break;
    case CLAUSE_PATH: reading->place = A_PATH; break;
    case CLAUSE_NESTED:
        add_item(reading, (struct json_syntax){FORM_NESTED, clause->location});
        reading->level = reading->current;
        reading->next_item = &reading->level->columns;
        reading->place = A_PATH;
        break;
    case CLAUSE_END_OF_COLUMNS:
        ASSERT(reading->level != NULL);
        reading->current = reading->level;
        reading->next_item = &reading->level->next;
        reading->level = reading->level->parent;
        break;
    default:
        if (kind >= CLAUSE_BEHAVIOR) {
            reading->response = (struct json_response){true, kind - CLAUSE_BEHAVIOR, .location = clause->location};
            reading->place = A_DEFAULT;
        } else if (kind >= CLAUSE_WRAPPER) {
            syntax->has_wrapper = true;
            syntax->wrapper = kind - CLAUSE_WRAPPER;
        } else {
            ASSERT(reading->format != NULL);
            *reading->format = kind - CLAUSE_FORMAT;
        }
    }
}

static void read_arguments(struct reading *reading, const PgQuery__FuncCall *call)
{
    for (size_t i = 0; i < call->n_args; i++) {
        if (call->args[i]->node_case == NODE(NAMED_ARG_EXPR)) read_clause(reading, call->args[i]->named_arg_expr);
        else read_node(reading, call->args[i]);
    }
}

const struct json_syntax *json_syntax_read(struct arena *arena, const PgQuery__FuncCall *call)
{
    enum json_form form = json_form_of(call);
    const char *name = single_name(call->funcname, call->n_funcname);
    ASSERT(form != FORM_NONE);
    if (has_foreign_parts(call, form)) return NULL;
    struct json_syntax *syntax = ARENA_NEW(arena, struct json_syntax);
    *syntax = (struct json_syntax){form, call->location, !sql_is_reserved(name), .order_count = call->n_agg_order,
                                   .skips_nulls = form == FORM_ARRAY || form == FORM_ARRAYAGG};
    struct reading reading = {arena, syntax, syntax, &syntax->columns};
    read_arguments(&reading, call);
    if (!syntax->is_plain && syntax->order_count != 0)
        read_arguments(&reading, call->agg_order[--syntax->order_count]->sort_by->node->func_call);
    if (form == FORM_PREDICATE) {
        name += strlen(JSON_PREDICATE_NAME);
        syntax->shape = name[0] - '0';
        syntax->unique_keys = name[1] == '1';
    }
    return syntax;
}
