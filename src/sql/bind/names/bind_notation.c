/* bind_notation.c - `row.function`, SYSTEM_USER, `field(row)` and `type(x)`: other ways to write a call, a field and a cast.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The usual meaning is tried first. The other one is bound as a piece of syntax of its own, which stored SQL then holds. */
#include "scalar/value/added_types.h"
#include "sql/bind/names/bind_schemas.h"
#include "sql/catalog/names/search_path.h"
#include "sql/catalog/txn/txn.h"

/* Brings back the first error if the second attempt also finds nothing of that name. */
static struct expr *bind_instead(struct binder *binder, const PgQuery__Node *written, PgQuery__Node meaning)
{
    struct builder *builder = binder->builder;
    const struct sql_error *first = arena_copy(binder->arena, builder->error, sizeof *first);
    const PgQuery__Node *node = arena_copy(binder->arena, &meaning, sizeof meaning);
    const PgQuery__Node *enclosing = binder->other_notation;
    if (written == enclosing) return NULL;
    builder->failed = false;
    binder->other_notation = node;
    struct expr *expr = builder_step(builder) ? bind_expr(binder, node) : NULL;
    binder->other_notation = enclosing;
    binder->other_notation_failed = expr == NULL; /* so the expressions around it need not try */
    if (expr == NULL && strncmp(builder->error->sqlstate, "42", 2) == 0) *builder->error = *first;
    struct note *note = expr != NULL ? bind_note(binder, written) : NULL;
    if (note != NULL) note->meaning = node;
    return expr;
}

static bool failed_with(const struct binder *binder, const char *sqlstate)
{
    return strcmp(binder->builder->error->sqlstate, sqlstate) == 0 && !binder->other_notation_failed;
}

static PgQuery__Node **list_of(struct binder *binder, const PgQuery__Node *node)
{
    return arena_copy(binder->arena, &node, sizeof node);
}

static PgQuery__Node call_of(struct binder *binder, PgQuery__Node **name, size_t name_count,
                             const PgQuery__Node *argument)
{
    PgQuery__FuncCall call = PG_QUERY__FUNC_CALL__INIT;
    call.funcname = name;
    call.n_funcname = name_count;
    call.args = list_of(binder, argument);
    call.n_args = argument != NULL;
    call.funcformat = PG_QUERY__COERCION_FORM__COERCE_EXPLICIT_CALL;
    call.location = -1;
    return (PgQuery__Node){.node_case = PG_QUERY__NODE__NODE_FUNC_CALL,
                           .func_call = arena_copy(binder->arena, &call, sizeof call)};
}

struct expr *bind_column_as_system_user(struct binder *binder, const PgQuery__Node *column)
{
    static const PgQuery__String text = {.sval = "pg_catalog"};
    static const PgQuery__Node schema = {.node_case = PG_QUERY__NODE__NODE_STRING, .string = (PgQuery__String *)&text};
    const PgQuery__Node *name[] = {&schema, column->column_ref->fields[0]};
    if (!NODE_IS(name[1], STRING) || strcmp(node_string(name[1]), "system_user") != 0 || !failed_with(binder, "42703"))
        return NULL;
    return bind_instead(binder, column, call_of(binder, arena_copy(binder->arena, name, sizeof name), 2, NULL));
}

struct expr *bind_field_as_call(struct binder *binder, const PgQuery__Node *whole, const PgQuery__Node *row,
                                PgQuery__Node *name)
{
    if (!NODE_IS(name, STRING) || !(failed_with(binder, "42703") || failed_with(binder, "42809"))) return NULL;
    uint32_t type = type_by_name(node_string(name));
    if (type != TYPE_NONE && !type_is_addition(type)) return NULL; /* t.name is no cast */
    return bind_instead(binder, whole, call_of(binder, list_of(binder, name), 1, row));
}

/* The type of a row has no such cast, and resolve.c finds those to the types of pg_catalog. */
static struct expr *bind_call_as_cast(struct binder *binder, const PgQuery__Node *call)
{
    const PgQuery__FuncCall *syntax = call->func_call;
    struct sql_txn *txn = binder->builder->txn;
    if (txn == NULL || txn->names.view == NULL || binds_stored_text(binder)) return NULL;
    struct type_use type = schema_find_type_to_call(&txn->names, schema_of_names(syntax->funcname, syntax->n_funcname),
                                                    node_string(syntax->funcname[syntax->n_funcname - 1]));
    uint32_t declared = type_declared(type.type, type.modifier), namespace_oid;
    const char *name;
    if (declared < TYPE_CITEXT || type_is_composite(declared) ||
        !type_identity(&txn->names, declared, &namespace_oid, &name))
        return NULL;
    PgQuery__TypeName type_name = PG_QUERY__TYPE_NAME__INIT;
    type_name.names = names_in_schema(binder, schema_namespace_name(&txn->names, namespace_oid), name);
    type_name.n_names = 2;
    type_name.location = syntax->location;
    PgQuery__TypeCast cast = PG_QUERY__TYPE_CAST__INIT;
    cast.arg = syntax->args[0];
    cast.type_name = arena_copy(binder->arena, &type_name, sizeof type_name);
    cast.location = syntax->location;
    return bind_instead(binder, call,
                        (PgQuery__Node){.node_case = PG_QUERY__NODE__NODE_TYPE_CAST,
                                        .type_cast = arena_copy(binder->arena, &cast, sizeof cast)});
}

static struct expr *bind_call_as_selection(struct binder *binder, const PgQuery__Node *call)
{
    const PgQuery__FuncCall *syntax = call->func_call;
    if (syntax->n_funcname != 1) return NULL;
    PgQuery__AIndirection selection = PG_QUERY__A__INDIRECTION__INIT;
    selection.arg = syntax->args[0];
    selection.indirection = syntax->funcname;
    selection.n_indirection = 1;
    return bind_instead(binder, call,
                        (PgQuery__Node){.node_case = PG_QUERY__NODE__NODE_A_INDIRECTION,
                                        .a_indirection = arena_copy(binder->arena, &selection, sizeof selection)});
}

struct expr *bind_call_as_field(struct binder *binder, const PgQuery__Node *call)
{
    const PgQuery__FuncCall *syntax = call->func_call;
    if (!failed_with(binder, "42883") || syntax->n_args != 1 || syntax->over != NULL || syntax->agg_distinct ||
        syntax->agg_filter != NULL || syntax->n_agg_order != 0 || syntax->func_variadic ||
        NODE_IS(syntax->args[0], NAMED_ARG_EXPR))
        return NULL;
    struct expr *field = bind_call_as_selection(binder, call);
    return field != NULL || strcmp(binder->builder->error->sqlstate, "42883") != 0 ? field
                                                                                   : bind_call_as_cast(binder, call);
}
