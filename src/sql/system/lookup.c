/* lookup.c - from the values that a scan of a system relation looks up to the objects that may have them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/lookup.h"

#include <stdlib.h>

#include "sql/catalog/indexes/system_keys.h"
#include "sql/catalog/links.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/txn/txn.h"

#define PROBES_MAX 20000 /* of names in namespaces; a pass over all objects then costs less */

static void add_object(struct system_scan *scan, const struct relation *object)
{
    if (object != NULL) object = object_as_announced(scan, object);
    if (object == NULL ||
        (object->kind == OBJECT_VIRTUAL && object->namespace_oid == OID_NAMESPACE_CAIRN && !shows_own_schema(scan)))
        return;
    scan->objects = arena_grow(scan->context.arena, scan->objects, scan->object_count, sizeof(const struct relation *));
    scan->objects[scan->object_count++] = object;
}

static void add_linked(struct system_scan *scan, uint32_t link)
{
    const struct relation *object;
    for (uint32_t after = 0; (object = schema_next_linked(&scan->txn->names, link, &after)) != NULL;)
        add_object(scan, object);
}

/* The oids of defaults are counted over all objects. */
static bool add_by_oid(struct system_scan *scan, const struct system_key *key, uint32_t oid)
{
    enum system_key_kind kind = key->kind;
    struct sql_names *names = &scan->txn->names;
    if (oid == 0) return !key->has_zeros;
    if (oid >= OID_FIRST_DEFAULT) return false;
    if (kind == SYSTEM_KEY_OID) {
        add_object(scan, schema_object(names, oid));
        if (type_object(oid) != 0 && type_object(oid) != oid) add_object(scan, schema_object(names, type_object(oid)));
        add_linked(scan, link_of_id(LINK_PART, oid));
    } else if (kind == SYSTEM_KEY_PARENT) {
        const struct relation *parent;
        schema_index(names, oid, &parent);
        for (size_t i = 0; parent != NULL && i < partition_count(parent); i++)
            add_object(scan, partition_at(names, parent, i));
        for (size_t i = 0; parent != NULL && i < parent->heirs.count; i++)
            add_object(scan, schema_object(names, parent->heirs.items[i]));
    } else {
        add_linked(scan, link_of_id(kind == SYSTEM_KEY_REFERENCED ? LINK_PARENT : LINK_NAMESPACE, oid));
        const struct relation *container = kind == SYSTEM_KEY_CONTAINER ? schema_object(names, oid) : NULL;
        if (container != NULL && container->ageing != NULL) add_object(scan, container); /* it shows as a policy */
    }
    return true;
}

static bool starts_with(const char *name, struct bytes prefix)
{
    return name != NULL && strncmp(name, (const char *)prefix.p, prefix.n) == 0;
}

static bool has_name_with(const struct relation *object, struct bytes prefix)
{
    bool found = starts_with(object->name, prefix);
    for (size_t i = 0; i < object->index_count; i++) found = found || starts_with(object->indexes[i].name, prefix);
    for (size_t i = 0; i < object->constraint_count; i++)
        found = found || starts_with(object->constraints[i].name, prefix);
    for (size_t i = 0; i < object->trigger_count; i++) found = found || starts_with(object->triggers[i].name, prefix);
    return found;
}

static bool add_by_prefix(struct system_scan *scan, struct bytes prefix)
{
    if (prefix.p[0] >= '0' && prefix.p[0] <= '9') return false; /* see add_by_name_of_not_null */
    size_t count;
    const struct relation *object, *const *stored = schema_objects(&scan->txn->names, &count);
    for (size_t i = 0; (object = any_system_relation_at(i)) != NULL; i++)
        if (starts_with(object->name, prefix)) add_object(scan, object);
    for (size_t i = 0; i < count; i++)
        if (has_name_with(stored[i], prefix)) add_object(scan, stored[i]);
    return true;
}

/* The standard's views name a NOT NULL after the oids of its namespace and its table, as in 2200_16384_1_not_null. */
static void add_by_name_of_not_null(struct system_scan *scan, const char *name)
{
    const char *after = name + strspn(name, "0123456789");
    if (after != name && *after == '_')
        add_object(scan, schema_object(&scan->txn->names, (uint32_t)strtoull(after + 1, NULL, 10)));
}

static bool add_by_names(struct system_scan *scan, const struct system_lookup *lookup)
{
    struct arena *arena = scan->context.arena;
    size_t count;
    const struct relation *const *namespaces = schema_linked(&scan->txn->names, arena, link_of_id(LINK_NAMESPACE, 0),
                                                             &count);
    if (count * lookup->count > PROBES_MAX) return false;
    for (const struct value *value = lookup->values; value < lookup->values + lookup->count; value++) {
        char name[NAME_BYTES_MAX + 1] = {0};
        if (value->n == 0 || value->n >= sizeof name) continue;
        memcpy(name, value->p, value->n);
        const struct relation *object;
        for (size_t i = 0; (object = any_system_relation_at(i)) != NULL; i++)
            if (strcmp(object->name, name) == 0) add_object(scan, object);
        for (size_t i = 0; i < count; i++) {
            add_linked(scan, link_of_name(LINK_NAME, namespaces[i]->oid, name));
            add_linked(scan, link_of_name(LINK_CONSTRAINT_NAME, namespaces[i]->oid, name));
        }
        add_by_name_of_not_null(scan, name);
    }
    return true;
}

static int by_oid(const void *a, const void *b)
{
    uint32_t x = (*(const struct relation *const *)a)->oid, y = (*(const struct relation *const *)b)->oid;
    return (x > y) - (x < y);
}

static void drop_repeats(struct system_scan *scan)
{
    if (scan->object_count < 2) return;
    qsort((void *)scan->objects, scan->object_count, sizeof(const struct relation *), by_oid);
    size_t kept = 1;
    for (size_t i = 1; i < scan->object_count; i++)
        if (scan->objects[i] != scan->objects[kept - 1]) scan->objects[kept++] = scan->objects[i];
    scan->object_count = kept;
}

bool lookup_objects(struct system_scan *scan)
{
    const struct system_lookup *lookup = virtual_rows_lookup(scan->rows);
    bool found = lookup != NULL;
    if (found && lookup->is_prefix) found = add_by_prefix(scan, value_view(lookup->values[0]));
    else if (found && lookup->key->kind == SYSTEM_KEY_NAME) found = add_by_names(scan, lookup);
    else
        for (size_t i = 0; found && i < lookup->count; i++)
            found = add_by_oid(scan, lookup->key, (uint32_t)lookup->values[i].i);
    if (!found) scan->object_count = 0;
    drop_repeats(scan);
    return found;
}

uint32_t lookup_skipped_defaults(const struct system_scan *scan, size_t object, size_t *position)
{
    const struct system_lookup *lookup = virtual_rows_lookup(scan->rows);
    if (!scan->has_some_objects || (lookup->wanted != NULL && !lookup->wanted[0])) return 0;
    size_t count;
    uint32_t skipped = 0;
    const struct relation *const *stored = schema_objects(&scan->txn->names, &count);
    for (; *position < count && stored[*position]->oid <= scan->objects[object]->oid; ++*position) {
        const struct relation *other = stored[*position];
        for (size_t i = 0; other != scan->objects[object] && object_has_columns(other) && i < other->column_count; i++)
            skipped += column_shows_default(&other->columns[i]);
    }
    return skipped;
}

bool lookup_wants_oid(const struct system_scan *scan, uint32_t oid)
{
    const struct system_lookup *lookup = virtual_rows_lookup(scan->rows);
    if (lookup == NULL || strcmp(lookup->key->column, "oid") != 0) return true;
    for (size_t i = 0; i < lookup->count; i++)
        if ((uint32_t)lookup->values[i].i == oid) return true;
    return false;
}

bool lookup_wants_only(const struct system_scan *scan, const uint32_t *oids, size_t count)
{
    const struct system_lookup *lookup = virtual_rows_lookup(scan->rows);
    for (size_t i = 0; lookup != NULL && i < lookup->count; i++) {
        size_t at = 0;
        while (at < count && oids[at] != lookup->values[i].i) at++;
        if (at == count && lookup->values[i].i != 0) return false;
    }
    return lookup != NULL;
}
