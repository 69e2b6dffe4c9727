/* names.c - between the oids of objects and their names: regclass, regtype and their kin.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/names/qualified.h"
#include "sql/bind/stored/user_types.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/names/overloads.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/settings/newer_sql.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/txn.h"
#include "sql/exec/query.h"
#include "sql/system/catalogs/built_in_catalogs.h"
#include "sql/system/catalogs/routine_catalogs.h"
#include "sql/system/system_internal.h"

const char *quoted_name(struct sql_context *context, const char *name)
{
    struct buf text = {0};
    newer_sql_quote_name(context->txn, name, &text);
    const char *result = arena_string(context->arena, buf_view(&text));
    buf_deinit(&text);
    return result;
}

const char *qualified_name(struct sql_context *context, uint32_t namespace_oid, const char *name)
{
    const char *namespace_name = schema_namespace_name(&context->txn->names, namespace_oid);
    return arena_printf(context->arena, "%s.%s", quoted_name(context, namespace_name != NULL ? namespace_name : "?"),
                        quoted_name(context, name));
}

uint32_t find_class(struct sql_txn *txn, const char *namespace_name, const char *name)
{
    const struct relation *relation = schema_find_relation(&txn->names, namespace_name, name);
    if (relation != NULL) return relation->oid;
    const struct index *index = schema_find_index(&txn->names, namespace_name, name, &relation);
    return index != NULL ? index->oid : 0;
}

bool class_identity(struct sql_txn *txn, uint32_t oid, uint32_t *out_namespace, const char **out_name)
{
    const struct relation *relation = NULL;
    const struct index *index = schema_index(&txn->names, oid, &relation);
    if (index == NULL) relation = schema_object(&txn->names, oid);
    if (relation == NULL || !object_has_columns(relation)) return false;
    *out_namespace = relation->namespace_oid;
    *out_name = index != NULL ? index->name : relation->name;
    return true;
}

const struct constraint *find_constraint(struct sql_txn *txn, uint32_t oid, const struct relation **out_table)
{
    uint32_t after = 0;
    while ((*out_table = schema_next_linked(&txn->names, link_of_id(LINK_PART, oid), &after)) != NULL)
        for (size_t c = 0; c < (*out_table)->constraint_count; c++)
            if ((*out_table)->constraints[c].oid == oid) return &(*out_table)->constraints[c];
    return NULL;
}

const char *type_name(struct sql_context *context, uint32_t type)
{
    const struct type_info *info = type_info(type);
    if (info != NULL) return info->name;
    if (type_is_array(type)) {
        const char *element = type_name(context, type_element(type));
        return element != NULL ? arena_printf(context->arena, "_%s", element) : NULL;
    }
    uint32_t namespace_oid;
    const char *name;
    return type_identity(&context->txn->names, type, &namespace_oid, &name) ? name : NULL;
}

uint32_t type_collation(uint32_t type)
{
    if (!type_is_collatable(type) || type == TYPE_UNKNOWN) return 0;
    return type == TYPE_NAME || type == TYPE_NAME_ARRAY ? OID_C_COLLATION : OID_DEFAULT_COLLATION;
}

/* Splits `a."B".c` into its last two parts; the first of them is NULL if there is only one. A third must be the
 * session's database. */
static bool split_name(struct sql_context *context, struct bytes text, const char **out_namespace,
                       const char **out_name)
{
    char *parts = arena_alloc(context->arena, text.n + 1), *next = parts;
    bool quoted = false;
    size_t count = 1;
    *out_namespace = NULL;
    *out_name = parts;
    for (size_t i = 0; i < text.n; i++) {
        uint8_t c = text.p[i];
        if (c == '"') {
            quoted = !quoted;
            if (quoted && i > 0 && text.p[i - 1] == '"') *next++ = '"';
        } else if (c == '.' && !quoted) {
            *next++ = '\0';
            count++;
            *out_namespace = *out_name;
            *out_name = next;
        } else if (quoted || !ascii_is_space(c)) {
            *next++ = (char)(quoted ? c : ascii_lower(c));
        }
    }
    *next = '\0';
    if (quoted || next == *out_name) return sql_fail(context->error, "42602", "invalid name syntax");
    if (count > 3)
        return sql_fail(context->error, "42601", "improper qualified name (too many dotted names): %.*s", SHOWN(text));
    if (count == 3 && strcmp(parts, sql_txn_database(context->txn)) != 0)
        return sql_fail(context->error, "0A000", SQL_CROSS_DATABASE ": %.*s", SHOWN(text));
    *out_name = arena_string(context->arena, utf8_clip(bytes_str(*out_name), SQL_NAME_MAX));
    return true;
}

/* A type's name can be several words with numbers among them, so the SQL parser reads it. */
bool parse_type_use(struct sql_context *context, struct bytes name, struct type_use *out)
{
    const struct row_expression *expression;
    struct row_expression_options options = {.clause = "a type name", .typmod = -1};
    const char *cast = arena_printf(context->arena, "CAST(NULL AS %.*s)", SHOWN(name));
    PgQuery__Node *syntax;
    if (!sql_parse_expression(cast, context->arena, &syntax, context->error) ||
        !sql_check_qualified_names(syntax, sql_txn_database(context->txn), context->error) ||
        !row_expression_bind(context->txn, syntax, &options, context->arena, &expression, context->error)) {
        context->error->position = 0;
        return false;
    }
    *out = (struct type_use){row_expression_describe(expression)->type, row_expression_describe(expression)->typmod};
    return true;
}

static bool parse_type(struct sql_context *context, struct bytes name, uint32_t *out)
{
    struct type_use use;
    if (!parse_type_use(context, name, &use)) return false;
    *out = type_declared(use.type, use.modifier);
    return true;
}

static bool check_namespace(struct sql_context *context, const char *name)
{
    return name == NULL || schema_find_namespace(&context->txn->names, name) != 0 ||
           sql_fail(context->error, "3F000", "schema \"%s\" does not exist", name);
}

/* ---- functions and operators ---- */

static uint32_t overload_oid(const struct overload *overload)
{
    return overload == NULL ? 0 : overload->object != NULL ? overload->object->oid : built_in_oid(overload->built_in);
}

static bool fail_no_overload(struct sql_context *context, enum overload_kind kind, struct bytes text)
{
    return kind == OVERLOAD_OPERATOR
               ? sql_fail(context->error, "42883", "operator does not exist: %.*s", SHOWN(text))
               : sql_fail(context->error, "42883", "function \"%.*s\" does not exist", SHOWN(text));
}

/* What a name without types means, or NULL. Built-in functions have further overloads in the place of PostgreSQL's default
 * arguments, so the first of them stands for all. */
static const struct overload *only_overload(struct overloads all, bool *out_is_ambiguous)
{
    const struct overload *found = NULL;
    *out_is_ambiguous = false;
    for (const struct overload *next = all.items; next < all.items + all.count; next++) {
        if (found == NULL || (found->place == PLACE_LAST && next->place != PLACE_LAST)) {
            found = next;
            *out_is_ambiguous = false;
        } else if (next->place != PLACE_LAST || found->place == PLACE_LAST) {
            *out_is_ambiguous |= found->object != NULL || next->object != NULL ||
                                 next->built_in->kind == FUNCTION_OPERATOR;
        }
    }
    return found;
}

static bool find_by_name(struct sql_context *context, enum overload_kind kind, const char *schema, const char *name,
                         struct bytes text, uint32_t *out)
{
    bool is_ambiguous;
    *out = overload_oid(
        only_overload(overloads_named(&context->txn->names, context->arena, schema, name, kind), &is_ambiguous));
    if (*out == 0) return fail_no_overload(context, kind, text);
    return !is_ambiguous ||
           (kind == OVERLOAD_OPERATOR ? sql_fail(context->error, "42725", "more than one operator named %s", name)
                                      : sql_fail(context->error, "42725", "more than one function named \"%s\"", name));
}

/* Reads `name(type, type)`. */
static bool find_by_signature(struct sql_context *context, enum overload_kind kind, struct bytes text, uint32_t *out)
{
    const char *namespace_name, *name;
    uint32_t types[FUNCTION_ARGUMENTS_MAX];
    size_t count = 0, open = 0, start = 0, depth = 0, at = 0;
    for (bool quoted = false; at < text.n && (start == 0 || depth > 0); at++) {
        quoted ^= text.p[at] == '"';
        if (!quoted && text.p[at] == '(' && depth++ == 0) start = (open = at) + 1;
        if (quoted || depth == 0 || !(text.p[at] == ')' ? --depth == 0 : text.p[at] == ',' && depth == 1)) continue;
        if (count == FUNCTION_ARGUMENTS_MAX) return sql_fail(context->error, "54023", "too many arguments");
        bool is_none = bytes_equal_nocase(text_trim(bytes_of(text.p + start, at - start)), "none"); /* of an operator */
        if (at > start && !is_none && !parse_type(context, bytes_of(text.p + start, at - start), &types[count++]))
            return false;
        start = at + 1;
    }
    if (start == 0 || depth > 0)
        return sql_fail(context->error, "22P02", "expected a %s parenthesis", start == 0 ? "left" : "right");
    if (!split_name(context, bytes_of(text.p, open), &namespace_name, &name) ||
        !check_namespace(context, namespace_name))
        return false;
    *out = overload_oid(overload_taking(
        overloads_named(&context->txn->names, context->arena, namespace_name, name, kind), types, count));
    return *out != 0 || fail_no_overload(context, kind, text);
}

static const struct relation *user_object(struct sql_context *context, uint32_t oid, enum object_kind kind)
{
    const struct relation *object = oid >= OID_FIRST_USER ? schema_object(&context->txn->names, oid) : NULL;
    return object != NULL && object->kind == kind ? object : NULL;
}

static const char *type_list(struct sql_context *context, const struct overload *overload, bool is_operator)
{
    const char *list = is_operator && overload->type_count == 1 ? "NONE," : "";
    for (size_t i = 0; i < overload->type_count; i++)
        list = arena_printf(context->arena, "%s%s%s", list, i > 0 ? "," : "",
                            type_for_reader(context, overload->types[i], -1));
    return list;
}

/* The name has a schema unless it finds the function or the operator without. */
static const char *overload_name(struct sql_context *context, uint32_t oid, bool with_types)
{
    struct sql_names *names = &context->txn->names;
    const struct relation *object = user_object(context, oid, OBJECT_OPERATOR);
    if (object == NULL) object = routine_by_oid(context, oid);
    const struct function *function = object == NULL ? built_in_by_oid(oid) : NULL;
    if (object == NULL && function == NULL) return NULL;
    struct overload own = object != NULL ? overload_of_object(context->arena, object)
                                         : overload_of_built_in(names, function);
    bool is_operator = object != NULL ? object->kind == OBJECT_OPERATOR : function->kind == FUNCTION_OPERATOR;
    const char *name = object != NULL ? object->name : function->name;
    bool is_found = object != NULL ? overload_is_visible(names, context->arena, object)
                                   : built_in_is_visible(names, context->arena, function);
    if (is_found && !with_types) {
        bool is_ambiguous;
        only_overload(
            overloads_named(names, context->arena, NULL, name, is_operator ? OVERLOAD_OPERATOR : OVERLOAD_FUNCTION),
            &is_ambiguous);
        is_found = !is_ambiguous;
    }
    if (object != NULL && !is_operator) name = quoted_name(context, name);
    if (!is_found && own.namespace_oid != 0 && own.namespace_oid != OID_NAMESPACE_CAIRN)
        name = arena_printf(context->arena, "%s.%s",
                            quoted_name(context, schema_namespace_name(names, own.namespace_oid)), name);
    return with_types ? arena_printf(context->arena, "%s(%s)", name, type_list(context, &own, is_operator)) : name;
}

/* ---- text search ---- */

/* Without hooks, regconfig knows just the built-in configurations. */
static uint32_t built_in_configuration(struct sql_context *context, const char *name)
{
    struct sql_context bare = {context->arena, ARENA_NEW(context->arena, struct sql_error)};
    struct value oid;
    return value_from_text(&bare, TYPE_REGCONFIG, -1, bytes_str(quoted_name(context, name)), &oid) ? (uint32_t)oid.i
                                                                                                   : 0;
}

static uint32_t find_configuration(struct sql_context *context, const char *schema, const char *name)
{
    struct sql_names *names = &context->txn->names;
    struct search_path path;
    search_path_init(&path, names, schema, NAME_OF_OTHER_OBJECT);
    bool was_shadowable = names->shadowable;
    for (size_t i = 0; i < path.count; i++) {
        uint32_t built_in = path.schemas[i] == OID_NAMESPACE_CATALOG ? built_in_configuration(context, name) : 0;
        if (built_in != 0) {
            names->shadowable = was_shadowable; /* as for a built-in type */
            return built_in;
        }
        const struct relation *found = schema_find_configuration(names, schema_namespace_name(names, path.schemas[i]),
                                                                 name);
        if (found != NULL) return found->oid;
    }
    return 0;
}

/* NULL if there is none. */
static const char *configuration_name(struct sql_context *context, uint32_t oid, uint32_t *out_namespace)
{
    const struct relation *object = user_object(context, oid, OBJECT_SEARCH_CONFIGURATION);
    *out_namespace = object != NULL ? object->namespace_oid : OID_NAMESPACE_CATALOG;
    if (object != NULL) return object->name;
    const char *name = value_describe(&(struct sql_context){context->arena, context->error}, TYPE_REGCONFIG,
                                      value_int(oid));
    return ascii_is_digit(*name) ? NULL : name;
}

bool configuration_is_visible(struct sql_context *context, uint32_t oid)
{
    uint32_t namespace_oid;
    const char *name = configuration_name(context, oid, &namespace_oid);
    return name != NULL && find_configuration(context, NULL, name) == oid;
}

static const char *unaccent_name(struct sql_context *context)
{
    struct sql_names *names = &context->txn->names;
    const struct relation *extension = schema_find_extension(names, "unaccent");
    return extension == NULL || extensions_have_function(names, NULL, "unaccent")
               ? "unaccent"
               : qualified_name(context, extension_schema_oid(extension), "unaccent");
}

/* ---- any object ---- */

bool system_object_oid(struct sql_context *context, uint32_t type, struct bytes text, uint32_t *out)
{
    const char *namespace_name, *name;
    if (type == TYPE_REGTYPE) return parse_type(context, text, out);
    if (type == TYPE_REGPROCEDURE) return find_by_signature(context, OVERLOAD_FUNCTION, text, out);
    if (type == TYPE_REGOPERATOR) return find_by_signature(context, OVERLOAD_OPERATOR, text, out);
    if (!split_name(context, text, &namespace_name, &name)) return false;
    if (namespace_name != NULL && (type == TYPE_REGNAMESPACE || type == TYPE_REGROLE))
        return sql_fail(context->error, "42602", "invalid name syntax");
    switch (type) {
    case TYPE_REGCLASS:
        if (!check_namespace(context, namespace_name)) return false;
        *out = find_class(context->txn, namespace_name, name);
        return *out != 0 ||
               sql_fail(context->error, "42P01", "relation \"%s%s%s\" does not exist",
                        namespace_name != NULL ? namespace_name : "", namespace_name != NULL ? "." : "", name);
    case TYPE_REGCOLLATION:
        if (!check_namespace(context, namespace_name)) return false;
        *out = collation_find(&context->txn->names, namespace_name, name);
        return *out != 0 ||
               sql_fail(context->error, "42704", "collation \"%s\" for encoding \"UTF8\" does not exist", name);
    case TYPE_REGCONFIG:
        if (!check_namespace(context, namespace_name)) return false;
        *out = find_configuration(context, namespace_name, name);
        return *out != 0 ||
               sql_fail(context->error, "42704", "text search configuration \"%.*s\" does not exist", SHOWN(text));
    case TYPE_REGNAMESPACE:
        *out = schema_find_namespace(&context->txn->names, name);
        return *out != 0 || sql_fail(context->error, "3F000", "schema \"%s\" does not exist", name);
    case TYPE_REGROLE:
        *out = role_oid(context, project_role_name(context->txn, name));
        return *out != 0 || sql_fail(context->error, "42704", "role \"%s\" does not exist", name);
    case TYPE_REGOPER:
    case TYPE_REGPROC:
        return check_namespace(context, namespace_name) &&
               find_by_name(context, type == TYPE_REGOPER ? OVERLOAD_OPERATOR : OVERLOAD_FUNCTION, namespace_name, name,
                            text, out);
    default:
        return sql_fail(context->error, "0A000", "input of type %s is not supported", type_format(context, type, -1));
    }
}

const char *system_object_name(struct sql_context *context, uint32_t type, uint32_t oid)
{
    const char *name;
    uint32_t namespace_oid;
    switch (type) {
    case TYPE_REGCLASS:
        if (!class_identity(context->txn, oid, &namespace_oid, &name)) return NULL;
        return find_class(context->txn, NULL, name) == oid ? quoted_name(context, name)
                                                           : qualified_name(context, namespace_oid, name);
    case TYPE_REGTYPE: return type_name(context, oid) != NULL ? type_for_reader(context, oid, -1) : NULL;
    case TYPE_REGNAMESPACE:
        name = schema_namespace_name(&context->txn->names, oid);
        return name != NULL ? quoted_name(context, name) : NULL;
    case TYPE_REGCOLLATION: {
        struct collation collation;
        if (!collation_describe(context->txn, context->arena, oid, &collation)) return NULL;
        /* Any large oid spells a name, which ICU may not know. */
        if (collation.namespace_oid == OID_NAMESPACE_CATALOG &&
            collation_find(&context->txn->names, "pg_catalog", collation.name) != oid)
            return NULL;
        return collation_find(&context->txn->names, NULL, collation.name) == oid
                   ? quoted_name(context, collation.name)
                   : qualified_name(context, collation.namespace_oid, collation.name);
    }
    case TYPE_REGDICTIONARY: return unaccent_name(context); /* the one that an extension brings */
    case TYPE_REGCONFIG:
        name = configuration_name(context, oid, &namespace_oid);
        if (name == NULL) return NULL;
        return configuration_is_visible(context, oid) ? quoted_name(context, name)
                                                      : qualified_name(context, namespace_oid, name);
    case TYPE_REGROLE: {
        const char *role = role_name(context, oid);
        return role != NULL ? quoted_name(context, role) : NULL;
    }
    default: return overload_name(context, oid, type == TYPE_REGPROCEDURE || type == TYPE_REGOPERATOR);
    }
}
