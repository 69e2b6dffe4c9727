/* bind_schemas.c - see bind_schemas.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/names/bind_schemas.h"

#include "scalar/expr/heavy.h"
#include "scalar/value/scalar.h"
#include "sql/bind/expr/bind_json.h"
#include "sql/bind/expr/bind_user_operator.h"
#include "sql/bind/stored/row_expression.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/names/overloads.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/txn/txn.h"

/* ---- calls ---- */

struct user_choices bind_call_choices(struct binder *binder, const PgQuery__FuncCall *syntax)
{
    struct user_choices choices = bind_user_casts(binder);
    struct sql_txn *txn = binder->builder->txn;
    choices.schema = schema_of_names(syntax->funcname, syntax->n_funcname);
    if (txn == NULL || txn->names.view == NULL || (choices.schema == NULL && binds_stored_text(binder))) return choices;
    choices.order = overload_order(&txn->names, binder->arena, choices.schema, binds_stored_text(binder));
    const char *name = node_string(syntax->funcname[syntax->n_funcname - 1]);
    uint32_t type = syntax->n_args == 1 ? type_by_name(name) : TYPE_NONE;
    if (type == TYPE_NONE) return choices;
    struct type_use found = schema_find_type_to_call(&txn->names, choices.schema, name);
    choices.hides_type = found.type != type || found.modifier != -1;
    return choices;
}

unsigned call_syntax_version(const char *name)
{
    if (strcmp(name, "merge_action") == 0) return POSTGRESQL_17;
    for (enum json_form form = 0; form < FORM_PREDICATE; form++)
        if (strcmp(name, json_form_names[form]) == 0)
            return form >= FORM_OBJECT && form <= FORM_ARRAYAGG ? POSTGRESQL_16 : POSTGRESQL_17;
    bool is_source = strcmp(name, "read_stream") == 0 || strcmp(name, "read_topic") == 0 || names_file_reader(name);
    return is_source ? POSTGRESQL_15 : 0;
}

bool bind_routine_hides_syntax(struct binder *binder, const PgQuery__FuncCall *syntax)
{
    if (syntax->n_funcname != 1 || !bind_may_call_routine(binder, syntax)) return false;
    struct sql_names *names = &binder->builder->txn->names;
    const char *name = node_string(syntax->funcname[0]);
    struct search_path path;
    size_t count;
    search_path_init(&path, names, NULL, NAME_OF_OTHER_OBJECT);
    const struct relation *first = schema_find_routines(names, binder->arena, NULL, name, &count)[0];
    return search_path_place(&path, first->namespace_oid) <
           search_path_place_of_built_in(&path, MAX(call_syntax_version(name), (unsigned)POSTGRESQL_15));
}

static PgQuery__Node *name_node(struct binder *binder, const char *name)
{
    PgQuery__String string = PG_QUERY__STRING__INIT;
    PgQuery__Node node = PG_QUERY__NODE__INIT;
    string.sval = arena_strdup(binder->arena, name);
    node.node_case = PG_QUERY__NODE__NODE_STRING;
    node.string = arena_copy(binder->arena, &string, sizeof string);
    return arena_copy(binder->arena, &node, sizeof node);
}

PgQuery__Node **names_in_schema(struct binder *binder, const char *schema, const char *name)
{
    PgQuery__Node *names[] = {name_node(binder, schema), name_node(binder, name)};
    return arena_copy(binder->arena, names, sizeof names);
}

const PgQuery__FuncCall *call_of_built_in(struct binder *binder, const PgQuery__FuncCall *syntax, const char *name)
{
    PgQuery__FuncCall *call = arena_copy(binder->arena, syntax, sizeof *syntax);
    call->funcname = names_in_schema(binder, "pg_catalog", name);
    call->n_funcname = 2;
    return call;
}

static const char *const *argument_names(struct binder *binder, const PgQuery__FuncCall *syntax)
{
    if (syntax->n_args == 0 || !NODE_IS(syntax->args[syntax->n_args - 1], NAMED_ARG_EXPR)) return NULL;
    const char **names = ARENA_ARRAY(binder->arena, const char *, syntax->n_args);
    for (size_t i = 0; i < syntax->n_args; i++)
        names[i] = NODE_IS(syntax->args[i], NAMED_ARG_EXPR) ? syntax->args[i]->named_arg_expr->name : NULL;
    return names;
}

/* No routine is an ordered-set aggregate. */
static bool is_never_a_routine(struct binder *binder, const PgQuery__FuncCall *syntax, const char *name)
{
    if (syntax->agg_within_group) return function_named(name) != NULL;
    return syntax->n_funcname == 1 && syntax->n_args == 0 && strcmp(name, "merge_action") == 0 &&
           !bind_routine_hides_syntax(binder, syntax);
}

bool bind_choose_function(struct binder *binder, const PgQuery__FuncCall *syntax, bool is_call,
                          const struct function *routines, size_t routine_count, const uint32_t *types,
                          struct resolved_call *out)
{
    const char *name = node_string(syntax->funcname[syntax->n_funcname - 1]);
    *out = (struct resolved_call){0};
    if (!is_call && is_never_a_routine(binder, syntax, name)) return true;
    struct user_choices choices = bind_call_choices(binder, syntax);
    choices.routines = routines;
    choices.routine_count = routine_count;
    choices.has_variadic_array = syntax->func_variadic;
    choices.argument_names = argument_names(binder, syntax);
    if (!function_resolve_with(&binder->builder->context, name, choices, types, syntax->n_args, out)) {
        bind_failed_at(binder, syntax->location);
        return false;
    }
    if (!is_call || (out->function != NULL && (out->function->flags & FUNCTION_ROUTINE) != 0)) return true;
    bind_error(binder, syntax->location, "42809", "%s is not a procedure", name);
    return sql_hint(binder->builder->error, "To call a function, use SELECT.");
}

/* ---- types and collations ----
 *
 * The oldest stored text is not resolved (ddl/stored_old.c), so a name that pg_catalog lacks is still looked for in the path. */

bool bind_find_type(struct binder *binder, const PgQuery__TypeName *name, struct type_use *out)
{
    const char *last = node_string(name->names[name->n_names - 1]);
    const char *schema = schema_of_names(name->names, name->n_names);
    struct sql_txn *txn = binder->builder->txn;
    bool has_path = txn != NULL && txn->names.view != NULL;
    *out = (struct type_use){type_by_name(last), -1};
    if (!has_path || (schema == NULL && out->type != TYPE_NONE && binds_stored_text(binder))) return true;
    *out = schema_find_type(&txn->names, schema, last);
    uint32_t declared = type_declared(out->type, out->modifier);
    const struct relation *object = declared >= TYPE_FIRST_USER ? schema_object(&txn->names, type_object(declared))
                                                                : NULL;
    return object == NULL || bind_check_schema_of(binder, object, name->location);
}

uint32_t collation_in_text(struct sql_names *names, const char *schema, const char *name, bool is_stored)
{
    uint32_t built_in = schema == NULL && is_stored ? collation_find(names, "pg_catalog", name) : 0;
    return built_in != 0 ? built_in : collation_find(names, schema, name);
}

/* ---- names in literals ---- */

struct stored_hooks {
    struct sql_hooks hooks;
    const struct sql_hooks *session_hooks;
};

static bool stored_type_oid(struct sql_context *context, struct bytes name, uint32_t *out)
{
    const struct row_expression *cast;
    if (!row_expression_parse(context->txn, arena_printf(context->arena, "CAST(NULL AS %.*s)", SHOWN(name)),
                              &(struct row_expression_options){.clause = "a type name", .typmod = -1}, context->arena,
                              &cast, context->error))
        return false;
    *out = type_declared(row_expression_describe(cast)->type, row_expression_describe(cast)->typmod);
    return true;
}

static bool stored_object_oid(struct sql_context *context, uint32_t type, struct bytes name, uint32_t *out)
{
    struct sql_context plain = *context;
    plain.hooks = ((const struct stored_hooks *)context->hooks)->session_hooks;
    if (type == TYPE_REGTYPE) return stored_type_oid(&plain, name, out);
    if (type != TYPE_REGCLASS && type != TYPE_REGNAMESPACE && type != TYPE_REGROLE) {
        struct sql_context quiet = plain;
        quiet.error = ARENA_NEW(context->arena, struct sql_error);
        const char *built_in = arena_printf(context->arena, "pg_catalog.%.*s", (int)name.n, (const char *)name.p);
        if (plain.hooks->object_oid(&quiet, type, bytes_str(built_in), out)) return true;
    }
    return plain.hooks->object_oid(&plain, type, name, out);
}

bool literal_in_text(struct sql_context *context, uint32_t type, int32_t typmod, struct bytes text, bool is_stored,
                     struct value *out)
{
    uint32_t element = type_is_array(type) ? type_element(type) : type;
    if (!is_stored || context->hooks == NULL || context->hooks->object_oid == NULL ||
        (element != TYPE_REGCONFIG && !type_is_object_name(element)))
        return heavy_value_from(context, type, typmod, false, text, out);
    struct stored_hooks hooks = {*context->hooks, context->hooks};
    struct sql_context stored = *context;
    hooks.hooks.object_oid = stored_object_oid;
    stored.hooks = &hooks.hooks;
    return value_from_text(&stored, type, typmod, text, out);
}
