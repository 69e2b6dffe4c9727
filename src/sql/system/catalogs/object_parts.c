/* object_parts.c - what PostgreSQL would count as the objects within one definition, and how it names them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/catalogs/object_parts.h"

#include "sql/catalog/objects/statistics_objects.h"
#include "sql/catalog/replication/publication.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/addresses.h"
#include "sql/system/catalogs/collation_catalogs.h"
#include "sql/system/catalogs/policy_catalogs.h"
#include "sql/system/catalogs/routine_catalogs.h"

enum { OID_PUBLISHED_RELATIONS = 6106, OID_PUBLISHED_SCHEMAS = 6237 };

struct listing {
    struct sql_context *context;
    struct sql_names *names;
    struct object_parts parts;
};

static void add(struct listing *l, struct object_part part)
{
    l->parts.items = arena_grow(l->context->arena, l->parts.items, l->parts.count, sizeof part);
    l->parts.items[l->parts.count++] = part;
}

static void add_argument(struct listing *l, struct object_part *part, const char *text)
{
    part->arguments = arena_grow(l->context->arena, part->arguments, part->argument_count, sizeof *part->arguments);
    part->arguments[part->argument_count++] = value_string(text);
}

/* ---- names ---- */

/* An object whose name is unique in its schema, or that has no schema. */
static struct object_part named(struct listing *l, struct address at, const char *type, uint32_t namespace_oid,
                                const char *name)
{
    bool is_temporary = namespace_oid != 0 && namespace_oid == l->names->temporary_namespace;
    const char *schema = is_temporary ? "pg_temp" : schema_namespace_name(l->names, namespace_oid);
    const char *identity = quoted_name(l->context, name);
    if (schema != NULL) identity = arena_printf(l->context->arena, "%s.%s", quoted_name(l->context, schema), identity);
    return (struct object_part){PART_WHOLE, at.catalog, at.oid, 0, type, schema, name, identity, true, {schema, name}};
}

static struct object_part on_table(struct listing *l, const struct object_part *table, enum part_kind kind,
                                   struct address at, const char *type, const char *name)
{
    const char *identity = arena_printf(l->context->arena, "%s on %s", quoted_name(l->context, name), table->identity);
    return (struct object_part){kind,      at.catalog, at.oid,
                                at.column, type,       table->schema,
                                name,      identity,   .address = {table->schema, table->name, name}};
}

/* It has its schema, unless SQL has a name of its own for it. */
static const char *identity_of_type(struct listing *l, uint32_t type)
{
    uint32_t namespace_oid = OID_NAMESPACE_CATALOG;
    const char *name;
    if (type_is_array(type) && type_array_of(type_element(type)) == type)
        return arena_printf(l->context->arena, "%s[]", identity_of_type(l, type_element(type)));
    if (type < TYPE_CITEXT || !type_identity(l->names, type, &namespace_oid, &name)) {
        const char *shown = type_format(l->context, type, -1);
        name = type_name(l->context, type);
        if (name == NULL || (strcmp(shown, name) != 0 && *shown != '"') || type == TYPE_INTERVAL || type == TYPE_BIT ||
            type == TYPE_NUMERIC)
            return shown;
    }
    return named(l, (struct address){0}, "type", namespace_oid, name).identity;
}

static struct object_part type_of(struct listing *l, const struct relation *object, enum part_kind kind, bool is_array)
{
    struct object_part part = named(l, (struct address){OID_PG_TYPE, object_type_oid(object) + is_array}, "type",
                                    object->namespace_oid, object->name);
    part.kind = kind;
    if (is_array) part.name = arena_printf(l->context->arena, "_%s", part.name);
    if (is_array) part.identity = arena_printf(l->context->arena, "%s[]", part.identity);
    part.address[0] = part.identity;
    part.address[1] = NULL;
    return part;
}

static struct object_part routine_of(struct listing *l, const struct relation *object)
{
    const struct routine *routine = object->routine;
    const char *type = routine->is_procedure ? "procedure" : routine->step_oid != 0 ? "aggregate" : "function";
    struct object_part part = named(l, (struct address){OID_PG_PROC, object->oid}, type, object->namespace_oid,
                                    object->name);
    const char *list = "";
    for (size_t i = 0; i < routine->parameter_count; i++) {
        const struct routine_parameter *parameter = &routine->parameters[i];
        if (!parameter_is_input(parameter)) continue;
        const char *argument = identity_of_type(l, type_declared(parameter->type, parameter->domain));
        list = arena_printf(l->context->arena, "%s%s%s", list, *list != 0 ? "," : "", argument);
        add_argument(l, &part, argument);
    }
    part.identity = arena_printf(l->context->arena, "%s(%s)", part.identity, list);
    part.is_name_unique = false;
    return part;
}

static struct object_part operation_of(struct listing *l, const struct relation *object)
{
    const struct user_operator *operation = object->operation;
    struct arena *arena = l->context->arena;
    bool is_cast = object->kind == OBJECT_CAST;
    struct object_part part = named(l, address_of(object), is_cast ? "cast" : "operator", object->namespace_oid,
                                    object->name);
    const char *right = identity_of_type(l, operation->right);
    part.identity = is_cast ? arena_printf(arena, "(%s AS %s)", right, identity_of_type(l, operation->result))
                            : arena_printf(arena, "%s.%s(%s,%s)", quoted_name(l->context, part.schema), object->name,
                                           operation->left != TYPE_NONE ? identity_of_type(l, operation->left) : "NONE",
                                           right);
    part.is_name_unique = false;
    return part;
}

static struct object_part whole_of(struct listing *l, const struct relation *object)
{
    static const struct {
        enum object_kind kind;
        uint32_t catalog;
        const char *type;
    } plain[] = {{OBJECT_NAMESPACE, OID_PG_NAMESPACE, "schema"},
                 {OBJECT_TABLE, OID_PG_CLASS, "table"},
                 {OBJECT_VIEW, OID_PG_CLASS, "view"},
                 {OBJECT_MATERIALIZED_VIEW, OID_PG_CLASS, "materialized view"},
                 {OBJECT_SEQUENCE, OID_PG_CLASS, "sequence"},
                 {OBJECT_COLLATION, OID_PG_COLLATION, "collation"},
                 {OBJECT_SEARCH_CONFIGURATION, OID_PG_TS_CONFIG, "text search configuration"},
                 {OBJECT_EXTENSION, OID_PG_EXTENSION, "extension"},
                 {OBJECT_PUBLICATION, OID_PG_PUBLICATION, "publication"}};
    for (size_t i = 0; i < ARRAY_COUNT(plain); i++)
        if (plain[i].kind == relation_shown_kind(object))
            return named(l, (struct address){plain[i].catalog, object->oid}, plain[i].type, object->namespace_oid,
                         object->name);
    if (object->kind == OBJECT_ROUTINE) return routine_of(l, object);
    if (object_is_operation(object)) return operation_of(l, object);
    if (object_type_oid(object) != TYPE_NONE) return type_of(l, object, PART_WHOLE, false);
    const struct relation *table = schema_object(l->names, object->namespace_oid);
    if (object->kind != OBJECT_POLICY || table == NULL) return (struct object_part){0};
    struct object_part holder = whole_of(l, table);
    return on_table(l, &holder, PART_WHOLE, (struct address){OID_PG_POLICY, object->oid}, "policy", object->name);
}

/* ---- parts ---- */

static void add_columns(struct listing *l, const struct relation *object, const struct object_part *whole)
{
    struct arena *arena = l->context->arena;
    const char *type = arena_printf(arena, "%s column",
                                    object->kind == OBJECT_COMPOSITE ? "composite type" : whole->type);
    for (size_t i = 0; i < object->column_count; i++) {
        const struct column *column = &object->columns[i];
        struct object_part part = on_table(
            l, whole, PART_COLUMN, (struct address){OID_PG_CLASS, object->oid, column->number}, type, column->name);
        part.identity = arena_printf(arena, "%s.%s", whole->identity, quoted_name(l->context, column->name));
        add(l, part);
        if (!column_shows_default(column)) continue;
        const char *identity = arena_printf(arena, "for %s", part.identity);
        part = on_table(l, whole, PART_DEFAULT, (struct address){OID_PG_ATTRDEF, 0, column->number}, "default value",
                        column->name);
        part.identity = identity;
        add(l, part);
    }
}

static void add_constraint(struct listing *l, const struct constraint *constraint, const struct object_part *whole)
{
    struct object_part part = on_table(l, whole, PART_CONSTRAINT, (struct address){OID_PG_CONSTRAINT, constraint->oid},
                                       "table constraint", constraint->name);
    part.constraint = constraint->kind;
    if (whole->catalog == OID_PG_TYPE) {
        part.type = "domain constraint";
        for (size_t i = 0; i < ARRAY_COUNT(part.address); i++) part.address[i] = whole->address[i];
        add_argument(l, &part, constraint->name);
    }
    add(l, part);
}

static void add_member(struct listing *l, const struct relation *publication, const struct published_member *member)
{
    const struct relation *target = schema_object(l->names, member->target_oid);
    if (target == NULL) return;
    bool is_schema = target->kind == OBJECT_NAMESPACE;
    struct object_part of = whole_of(l, target);
    struct object_part part = {PART_MEMBER,     is_schema ? OID_PUBLISHED_SCHEMAS : OID_PUBLISHED_RELATIONS,
                               member->oid,     .type = is_schema ? "publication namespace" : "publication relation",
                               .name = of.name, .address = {of.schema, of.name}};
    part.identity = arena_printf(l->context->arena, "%s in publication %s", is_schema ? of.name : of.identity,
                                 publication->name);
    add_argument(l, &part, publication->name);
    add(l, part);
}

static void add_all(struct listing *l, const struct relation *object)
{
    struct object_part whole = whole_of(l, object), part;
    if (whole.type == NULL || (object->kind == OBJECT_NAMESPACE && object->temporary)) return;
    add(l, whole);
    if (object->kind == OBJECT_COMPOSITE) {
        part = named(l, (struct address){OID_PG_CLASS, object->oid}, "composite type", object->namespace_oid,
                     object->name);
        part.kind = PART_TYPE;
        add(l, part);
    } else if (object_has_row_type(object)) {
        add(l, type_of(l, object, PART_TYPE, false));
    }
    if (object_type_oid(object) != TYPE_NONE) add(l, type_of(l, object, PART_TYPE, true));
    if (has_rule(object)) {
        part = on_table(l, &whole, PART_RULE, (struct address){OID_PG_REWRITE, object->oid}, "rule", "_RETURN");
        part.schema = NULL;
        add(l, part);
    }
    if (object_has_row_type(object)) add_columns(l, object, &whole);
    for (size_t i = 0; i < object->constraint_count; i++) add_constraint(l, &object->constraints[i], &whole);
    for (size_t i = 0; i < object->index_count; i++) {
        const struct index *index = &object->indexes[i];
        part = named(l, (struct address){OID_PG_CLASS, index->oid}, "index", object->namespace_oid, index->name);
        part.kind = PART_INDEX;
        add(l, part);
    }
    for (size_t i = 0; i < object->trigger_count; i++)
        add(l, on_table(l, &whole, PART_TRIGGER, (struct address){OID_PG_TRIGGER, object->triggers[i].oid}, "trigger",
                        object->triggers[i].name));
    for (size_t i = 0; i < object->statistics_count; i++) {
        const struct statistics_object *statistics = &object->statistics[i];
        part = named(l, (struct address){OID_PG_STATISTIC_EXT, statistics->oid}, "statistics object",
                     statistics->namespace_oid, statistics->name);
        part.kind = PART_STATISTICS;
        add(l, part);
    }
    for (size_t i = 0; object->published != NULL && i < object->published->member_count; i++)
        add_member(l, object, &object->published->members[i]);
}

struct object_parts object_parts_of(struct sql_context *context, struct schema_view *view,
                                    const struct relation *object)
{
    struct listing l = {context, &context->txn->names};
    struct schema_view *own = l.names->view;
    l.names->view = view;
    if (object != NULL) add_all(&l, object);
    l.names->view = own;
    return l.parts;
}

bool object_parts_have(struct object_parts parts, const struct object_part *part)
{
    for (size_t i = 0; i < parts.count; i++)
        if (parts.items[i].oid == part->oid && parts.items[i].column == part->column &&
            parts.items[i].kind == part->kind)
            return true;
    return false;
}
