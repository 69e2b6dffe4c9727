/* range_type.c - CREATE TYPE … AS RANGE.
 * SPDX-License-Identifier: Apache-2.0
 *
 * As in PostgreSQL, the statement also makes a multirange type, and functions that construct values of both. */
#include "scalar/value/range.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/names/overloads.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/ddl/routines/operator_ddl.h"
#include "sql/ddl/routines/routine.h"
#include "sql/ddl/types/types.h"

struct definition {
    uint32_t element;
    PgQuery__RangeVar multirange;
    const PgQuery__DefElem *difference; /* subtype_diff, or NULL */
};

static bool read_option(struct ddl *ddl, const PgQuery__DefElem *option, struct definition *out)
{
    const char *name = option->defname;
    if (strcmp(name, "canonical") == 0 || strcmp(name, "subtype_opclass") == 0 || strcmp(name, "collation") == 0)
        return sql_fail(ddl->err, "0A000", "the option %s of a range type is not supported", name);
    if (strcmp(name, "subtype_diff") == 0) {
        out->difference = option;
        return true;
    }
    if (strcmp(name, "subtype") != 0 && strcmp(name, "multirange_type_name") != 0)
        return sql_fail(ddl->err, "42601", "type attribute \"%s\" not recognized", name);
    if (!NODE_IS(option->arg, TYPE_NAME))
        return sql_fail(ddl->err, "42601", "argument of %s must be a type name", name);
    const PgQuery__TypeName *type = option->arg->type_name;
    if (strcmp(name, "subtype") != 0) {
        out->multirange = ddl_name_of(type->names, type->n_names);
        return true;
    }
    int32_t modifier;
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    if (out->element != TYPE_NONE) return sql_fail(ddl->err, "42601", "conflicting or redundant options");
    if (!query_resolve_type(ddl->txn, type, &out->element, &modifier, ddl->err)) return false;
    if (!modifier_is_domain(modifier) && range_type_for(out->element, 0) != TYPE_NONE) return true;
    sql_error_set(ddl->err, "0A000", "a range of type %s is not supported",
                  type_format(&context, out->element, modifier));
    return sql_hint(ddl->err, "Ranges can be of numbers, dates, times, UUIDs and network addresses.");
}

/* The function only tunes PostgreSQL's indexes, so it is not stored. */
static bool check_difference(struct ddl *ddl, const struct definition *definition)
{
    PgQuery__RangeVar name;
    if (definition->difference == NULL) return true;
    if (!option_name(ddl, definition->difference, &name)) return false;
    const struct overload *found = overload_taking(
        overloads_named(&ddl->txn->names, ddl->arena, name.schemaname, name.relname, OVERLOAD_FUNCTION),
        (uint32_t[]){definition->element, definition->element}, 2);
    return found == NULL || found->object == NULL ||
           (privileges_check_schema_of(ddl->txn, found->object, ddl->err) &&
            privileges_check_execute(ddl->txn, found->object, ddl->err));
}

static char *multirange_name(struct ddl *ddl, const char *name)
{
    const char *word = strstr(name, "range"), *ending = "_multirange";
    struct bytes stem = utf8_clip(bytes_str(name), NAME_BYTES_MAX - strlen(ending));
    name = word != NULL ? arena_printf(ddl->arena, "%.*s%s%s", (int)(word - name), name, "multi", word)
                        : arena_printf(ddl->arena, "%.*s%s", (int)stem.n, name, ending);
    return arena_string(ddl->arena, utf8_clip(bytes_str(name), NAME_BYTES_MAX));
}

static struct relation *new_type(struct ddl *ddl, const PgQuery__RangeVar *name)
{
    uint32_t namespace_oid;
    return ddl_creation_namespace(ddl, name, &namespace_oid) ? ddl_new(ddl, OBJECT_RANGE, namespace_oid, name->relname)
                                                             : NULL;
}

static const char *path_of(struct ddl *ddl, const struct relation *type)
{
    return ddl_qualified(ddl, schema_namespace_name(&ddl->txn->names, type->namespace_oid), type->name);
}

static bool add_constructor(struct ddl *ddl, const struct relation *type, const char *parameters, const char *body)
{
    PgQuery__ParseResult *parsed;
    const char *name = path_of(ddl, type);
    const char *text = arena_printf(ddl->arena, "CREATE FUNCTION %s(%s) RETURNS %s IMMUTABLE PARALLEL SAFE RETURN %s",
                                    name, parameters, name, body);
    size_t made = BUF_COUNT(ddl->copies, struct relation *);
    if (!sql_parse(bytes_str(text), ddl->arena, &parsed, ddl->err) ||
        !create_routine(ddl, parsed->stmts[0]->stmt->create_function_stmt))
        return false;
    struct relation *routine = ddl_edit(ddl, BUF_ITEMS(ddl->copies, struct relation *)[made]->oid);
    if (routine == NULL) return false;
    ASSERT(routine->kind == OBJECT_ROUTINE);
    routine->part_of = range_kind_of(type->oid)->range;
    return ddl_store(ddl, routine);
}

static bool add_constructors(struct ddl *ddl, const struct relation *range, const struct relation *multirange)
{
    struct arena *arena = ddl->arena;
    const char *element = type_info(range_kind_of(range->oid)->element)->name, *one = path_of(ddl, range);
    const char *bounds = arena_printf(arena, "pg_catalog.%s, pg_catalog.%s", element, element);
    const char *call = arena_printf(arena, "pg_catalog.pg_range_of(NULL::%s, $1, $2", one);
    const char *none = arena_printf(arena, "'{}'::%s", path_of(ddl, multirange));
    return add_constructor(ddl, range, bounds, arena_printf(arena, "%s, '[)')", call)) &&
           add_constructor(ddl, range, arena_printf(arena, "%s, pg_catalog.text", bounds),
                           arena_printf(arena, "%s, $3)", call)) &&
           add_constructor(ddl, multirange, "", none) &&
           add_constructor(ddl, multirange, arena_printf(arena, "VARIADIC %s[]", one),
                           arena_printf(arena, "pg_catalog.pg_multirange_of(%s, $1)", none));
}

bool create_range_type(struct ddl *ddl, const PgQuery__CreateRangeStmt *node)
{
    PgQuery__RangeVar name = ddl_name_of(node->type_name, node->n_type_name);
    struct definition definition = {.multirange = name};
    definition.multirange.relname = multirange_name(ddl, name.relname);
    for (size_t i = 0; i < node->n_params; i++)
        if (!read_option(ddl, node->params[i]->def_elem, &definition)) return false;
    if (definition.element == TYPE_NONE) return sql_fail(ddl->err, "42601", "type attribute \"subtype\" is required");
    if (!check_difference(ddl, &definition)) return false;
    struct relation *range = new_type(ddl, &name),
                    *multirange = range != NULL ? new_type(ddl, &definition.multirange) : NULL;
    if (multirange == NULL) return false;
    uint32_t number = range->oid;
    while (ddl_object(ddl, range_type_for(definition.element, number)) != NULL)
        if (!catalog_new_oid(ddl->txn, &number, ddl->err)) return false;
    range->oid = multirange->part_of = range_type_for(definition.element, number);
    multirange->oid = range_kind_of(range->oid)->multirange;
    return ddl_store(ddl, range) && ddl_store(ddl, multirange) && add_constructors(ddl, range, multirange);
}
