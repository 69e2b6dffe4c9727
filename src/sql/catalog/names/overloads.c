/* overloads.c - see overloads.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/names/overloads.h"

#include "scalar/func/first_versions.h"
#include "scalar/func/registry.h"
#include "sql/catalog/extensions/extensions.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/objects/routine.h"

/* ---- places ---- */

uint32_t built_in_namespace(struct sql_names *names, const struct function *function)
{
    if (strncmp(function->name, "cairn.", strlen("cairn.")) == 0) return OID_NAMESPACE_CAIRN;
    if (strncmp(function->name, "_pg_", strlen("_pg_")) == 0) return OID_NAMESPACE_INFORMATION;
    const struct extension *extension = function_extension(function);
    if (extension == NULL) return OID_NAMESPACE_CATALOG;
    const struct relation *object = schema_find_extension(names, extension->name);
    return object != NULL ? extension_schema_oid(object) : 0;
}

/* An extension's operator is found also outside the path: IN, CASE, NULLIF and USING can't name a schema, and stored text that has
 * them must mean the same in every session. */
static unsigned place_of_built_in(const struct search_path *path, const struct function *function)
{
    uint32_t namespace_oid = built_in_namespace(path->names, function);
    if (namespace_oid == OID_NAMESPACE_CATALOG)
        return search_path_place_of_built_in(path, function_first_version(function));
    unsigned place = search_path_place(path, namespace_oid);
    return place == PLACE_NONE && namespace_oid != 0 && function->kind == FUNCTION_OPERATOR ? PLACE_LAST : place;
}

struct path_order {
    struct function_order order;
    struct search_path path;
    bool in_stored_text;
};

/* Stored text keeps the schema that was written before a built-in function, and up to 0.5.0 that could be the wrong one. */
static unsigned place_in_order(const struct function_order *order, const struct function *function)
{
    const struct path_order *own = CONTAINER_OF(order, struct path_order, order);
    if ((function->flags & FUNCTION_ROUTINE) != 0)
        return search_path_place(&own->path,
                                 schema_object(own->path.names, (uint32_t)function->variant)->namespace_oid);
    unsigned place = place_of_built_in(&own->path, function);
    return place == PLACE_NONE && own->in_stored_text ? PLACE_LAST : place;
}

const struct function_order *overload_order(struct sql_names *names, struct arena *arena, const char *schema,
                                            bool in_stored_text)
{
    struct path_order *own = ARENA_NEW(arena, struct path_order);
    own->order.place_of = place_in_order;
    own->in_stored_text = in_stored_text;
    search_path_init(&own->path, names, schema, NAME_OF_OTHER_OBJECT);
    return &own->order;
}

/* ---- by name and types ---- */

static bool takes(const struct overload *overload, const uint32_t *types, size_t count)
{
    return overload->type_count == count && (count == 0 || memcmp(overload->types, types, count * sizeof *types) == 0);
}

const struct overload *overload_taking(struct overloads overloads, const uint32_t *types, size_t count)
{
    for (size_t i = 0; i < overloads.count; i++)
        if (takes(&overloads.items[i], types, count)) return &overloads.items[i];
    return NULL;
}

static void add_overload(struct arena *arena, struct overloads *list, struct overload overload)
{
    if (overload.place == PLACE_NONE) return;
    struct overload *same = (struct overload *)overload_taking(*list, overload.types, overload.type_count);
    if (same == NULL) {
        list->items = arena_grow(arena, list->items, list->count, sizeof overload);
        list->items[list->count++] = overload;
    } else if (overload.place < same->place) {
        *same = overload;
    }
}

static enum overload_kind kind_of_object(const struct relation *object)
{
    return object->kind == OBJECT_OPERATOR ? OVERLOAD_OPERATOR : OVERLOAD_FUNCTION;
}

static enum overload_kind kind_of_built_in(const struct function *function)
{
    return function->kind == FUNCTION_OPERATOR ? OVERLOAD_OPERATOR : OVERLOAD_FUNCTION;
}

struct overload overload_of_object(struct arena *arena, const struct relation *object)
{
    uint32_t types[FUNCTION_ARGUMENTS_MAX + 1] = {0};
    size_t count = object->kind == OBJECT_OPERATOR ? operator_operands(object->operation, types)
                                                   : routine_input_types(object->routine, types);
    return (struct overload){object, .namespace_oid = object->namespace_oid,
                             .types = arena_copy(arena, types, (count + 1) * sizeof *types), .type_count = count};
}

struct overload overload_of_built_in(struct sql_names *names, const struct function *function)
{
    return (struct overload){NULL, function, built_in_namespace(names, function), .types = function->parameters,
                             .type_count = function_parameter_count(function)};
}

static void add_built_ins(const struct search_path *path, struct arena *arena, const char *name,
                          enum overload_kind kind, struct overloads *list)
{
    for (const struct function *f = function_named(name); f != NULL; f = function_next_overload(f)) {
        if (kind_of_built_in(f) != kind) continue;
        struct overload overload = overload_of_built_in(path->names, f);
        overload.place = place_of_built_in(path, f);
        add_overload(arena, list, overload);
    }
}

static const struct relation *const *find_objects(struct sql_names *names, struct arena *arena, const char *schema,
                                                  const char *name, enum overload_kind kind, size_t *out_count)
{
    return (kind == OVERLOAD_OPERATOR ? schema_find_operators : schema_find_routines)(names, arena, schema, name,
                                                                                      out_count);
}

struct overloads overloads_named(struct sql_names *names, struct arena *arena, const char *schema, const char *name,
                                 enum overload_kind kind)
{
    struct overloads list = {0};
    struct search_path path;
    size_t count;
    search_path_init(&path, names, schema, NAME_OF_OTHER_OBJECT);
    const struct relation *const *objects = find_objects(names, arena, schema, name, kind, &count);
    for (size_t i = 0; i < count; i++) {
        struct overload overload = overload_of_object(arena, objects[i]);
        overload.place = search_path_place(&path, overload.namespace_oid);
        add_overload(arena, &list, overload);
    }
    add_built_ins(&path, arena, name, kind, &list);
    if (search_path_place(&path, OID_NAMESPACE_CAIRN) == 0 && path.count == 1)
        add_built_ins(&path, arena, arena_printf(arena, "cairn.%s", name), kind, &list);
    return list;
}

bool overload_is_visible(struct sql_names *names, struct arena *arena, const struct relation *object)
{
    struct overload own = overload_of_object(arena, object);
    const struct overload *found = overload_taking(
        overloads_named(names, arena, NULL, object->name, kind_of_object(object)), own.types, own.type_count);
    return found != NULL && found->object != NULL && found->object->oid == object->oid;
}

bool built_in_is_visible(struct sql_names *names, struct arena *arena, const struct function *function)
{
    uint32_t namespace_oid = built_in_namespace(names, function);
    if (!search_path_reaches(names, NULL, namespace_oid)) return false;
    size_t count;
    find_objects(names, arena, NULL, function->name, kind_of_built_in(function), &count);
    if (count == 0 && namespace_oid == OID_NAMESPACE_CATALOG) return true;
    const struct overload *found = overload_taking(
        overloads_named(names, arena, NULL, function->name, kind_of_built_in(function)), function->parameters,
        function_parameter_count(function));
    return found != NULL && found->object == NULL && found->namespace_oid == namespace_oid;
}

bool overload_repeats_built_in(struct sql_names *names, struct arena *arena, const struct relation *object)
{
    struct overload own = overload_of_object(arena, object);
    for (const struct function *f = function_named(object->name); f != NULL; f = function_next_overload(f))
        if (kind_of_built_in(f) == kind_of_object(object) && takes(&own, f->parameters, function_parameter_count(f)) &&
            built_in_namespace(names, f) == object->namespace_oid)
            return true;
    return false;
}

/* ---- stored calls ----
 *
 * Stored text does not show the types of columns, so it does not say which overload of its schema a call means. But the arguments
 * have just that overload's types, and an exact match wins. So without the schema the call finds another only if that one takes the
 * same types and comes earlier, or is for one of the types for which a polymorphic parameter stands. */

/* The type that the overload takes at a position of a call with `count` arguments, or TYPE_NONE if it takes no such call. */
static uint32_t type_taken(const struct overload *overload, size_t position, size_t count)
{
    const struct routine *routine = overload->object != NULL ? overload->object->routine : NULL;
    bool is_variadic = overload->built_in != NULL && (overload->built_in->flags & FUNCTION_VARIADIC) != 0;
    size_t required = overload->type_count;
    for (size_t i = 0; routine != NULL && i < routine->parameter_count; i++) {
        is_variadic |= routine->parameters[i].mode == MODE_VARIADIC;
        required -= parameter_is_input(&routine->parameters[i]) && routine->parameters[i].default_sql != NULL;
    }
    if (count < required || (count > overload->type_count && !is_variadic)) return TYPE_NONE;
    if (count == 0) return TYPE_VOID;
    uint32_t type = overload->types[MIN(position, overload->type_count - 1)];
    if (!is_variadic || routine == NULL || position + 1 < overload->type_count) return type;
    return type_is_polymorphic(type) ? TYPE_ANY : type_element(type);
}

static bool is_open(uint32_t type) { return type == TYPE_ANY || type == TYPE_RECORD || type_is_polymorphic(type); }

static bool may_lose_to(const struct overload *own, const struct overload *rival, const struct stored_call *call)
{
    if (rival->place == PLACE_LAST) return false;
    if (call->is_rearranged) return true;
    if (type_taken(own, 0, call->count) == TYPE_NONE || type_taken(rival, 0, call->count) == TYPE_NONE) return false;
    if (own->place == PLACE_LAST) return true;
    bool is_same = true;
    for (size_t i = 0; i < call->count; i++) {
        uint32_t type = type_taken(own, i, call->count), other = type_taken(rival, i, call->count);
        if (call->types[i] != TYPE_NONE && !is_open(other) && !cast_allowed(call->types[i], other, CAST_IMPLICIT))
            return false;
        if (type != other && !(is_open(type) && (is_open(other) || parameter_takes_as_is(type, other)))) return false;
        is_same &= type == other;
    }
    return !is_same || rival->place < own->place;
}

bool stored_call_needs_schema(struct sql_names *names, struct arena *arena, const struct stored_call *call)
{
    struct search_path path;
    size_t object_count;
    uint32_t namespace_oid = schema_find_namespace(names, call->schema);
    search_path_init(&path, names, NULL, NAME_OF_OTHER_OBJECT);
    if (search_path_place(&path, namespace_oid) == PLACE_NONE) return true;
    find_objects(names, arena, NULL, call->name, call->kind, &object_count);
    if (object_count == 0 && namespace_oid == OID_NAMESPACE_CATALOG) return false;

    struct overloads all = overloads_named(names, arena, call->schema, call->name, call->kind);
    struct overloads rivals = overloads_named(names, arena, NULL, call->name, call->kind);
    for (struct overload *own = all.items; own < all.items + all.count; own++) {
        if (own->namespace_oid != namespace_oid) continue;
        own->place = own->built_in != NULL ? place_of_built_in(&path, own->built_in)
                                           : search_path_place(&path, namespace_oid);
        for (const struct overload *rival = rivals.items; rival < rivals.items + rivals.count; rival++)
            if (rival->namespace_oid != namespace_oid && may_lose_to(own, rival, call)) return true;
    }
    return all.count == 0 && namespace_oid != OID_NAMESPACE_CATALOG;
}
