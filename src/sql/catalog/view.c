/* view.c - all objects of a database at one moment, and how names are found in it.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "base/mem.h"
#include "sql/catalog/lookup_count.h"
#include "sql/catalog/names/search_path.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/partitions/partition_directory.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/shared_tree.h"
#include "sql/catalog/txn/txn.h"

enum { LOOKUPS_MAX = 64 };

static const struct {
    uint32_t oid;
    const char *name;
} system_namespaces[] = {
    {OID_NAMESPACE_CATALOG, "pg_catalog"},
    {OID_NAMESPACE_INFORMATION, "information_schema"},
    {OID_NAMESPACE_CAIRN, "cairn"},
};

static const struct index *index_named(const struct relation *table, const char *name)
{
    for (size_t i = 0; i < table->index_count; i++)
        if (strcmp(table->indexes[i].name, name) == 0) return &table->indexes[i];
    return NULL;
}

/* ---- the objects ---- */

typedef const struct relation *object_pointer;

struct schema_view {
    size_t references;
    struct shared_tree objects; /* by oid */
    struct shared_tree links;   /* keys alone: a link, then the oid of an object that has it */
    object_pointer *list;       /* of all objects; NULL until it is asked for */
    struct partition_directories *directories;
};

static uint64_t link_key(uint32_t link, uint32_t oid) { return (uint64_t)link << 32 | oid; }

const struct relation *schema_view_next(const struct schema_view *view, uint32_t after_oid)
{
    struct shared_item item;
    return shared_tree_seek(&view->objects, (uint64_t)after_oid + 1, &item) ? item.value : NULL;
}

const struct relation *schema_view_object(const struct schema_view *view, uint32_t oid)
{
    struct shared_item item;
    return shared_tree_seek(&view->objects, oid, &item) && item.key == oid ? item.value : NULL;
}

static const struct relation *next_linked(const struct schema_view *view, uint32_t link, uint32_t *after_oid)
{
    const struct relation *object = NULL;
    struct shared_item item;
    while (object == NULL && shared_tree_seek(&view->links, link_key(link, *after_oid) + 1, &item) &&
           item.key >> 32 == link) {
        *after_oid = (uint32_t)item.key;
        object = schema_view_object(view, *after_oid);
    }
    return object;
}

/* Within a statement of DDL two objects may have one name for a moment. The older is then found. */
const struct relation *schema_view_find(const struct schema_view *view, uint32_t namespace_oid, const char *name)
{
    uint32_t link = link_of_name(LINK_NAME, namespace_oid, name), after = 0;
    for (const struct relation *object; (object = next_linked(view, link, &after)) != NULL;)
        if (object->namespace_oid == namespace_oid && !object_has_signature(object) &&
            (strcmp(object->name, name) == 0 || index_named(object, name) != NULL))
            return object;
    return NULL;
}

struct schema_view *schema_view_copy(const struct schema_view *view)
{
    struct schema_view *copy = mem_zalloc(sizeof *copy);
    copy->references = 1;
    copy->directories = view != NULL ? partition_directories_ref(view->directories) : partition_directories_new();
    if (view == NULL) return copy;
    copy->objects = shared_tree_copy(&view->objects);
    copy->links = shared_tree_copy(&view->links);
    return copy;
}

struct partition_directories *schema_view_directories(const struct schema_view *view) { return view->directories; }

bool schema_view_is_private(const struct schema_view *view) { return view->references == 1 && view->list == NULL; }

void schema_view_set(struct schema_view *view, uint32_t oid, const struct relation *object)
{
    ASSERT(view->references == 1);
    ASSERT(object == NULL || object->oid == oid);
    const struct relation *old = schema_view_object(view, oid);
    if ((old != NULL && old->partitioning != NULL) || (object != NULL && object->partitioning != NULL)) {
        partition_directories_unref(view->directories);
        view->directories = partition_directories_new();
    }
    struct buf before = {0}, after = {0};
    if (old != NULL) links_of_object(old, &before);
    if (object != NULL) links_of_object(object, &after);
    const uint32_t *gone = BUF_ITEMS(before, uint32_t), *come = BUF_ITEMS(after, uint32_t);
    size_t come_count = BUF_COUNT(after, uint32_t);
    for (size_t i = 0, k = 0; i < BUF_COUNT(before, uint32_t); i++) {
        while (k < come_count && come[k] < gone[i]) k++;
        if (k == come_count || come[k] != gone[i]) shared_tree_remove(&view->links, link_key(gone[i], oid));
    }
    for (size_t k = 0; k < come_count; k++) shared_tree_set(&view->links, link_key(come[k], oid), NULL);
    buf_deinit(&before);
    buf_deinit(&after);
    if (object != NULL) shared_tree_set(&view->objects, oid, object);
    else shared_tree_remove(&view->objects, oid);
    mem_free(view->list);
    view->list = NULL;
}

struct schema_view *schema_view_ref(struct schema_view *view)
{
    view->references++;
    return view;
}

void schema_view_unref(struct schema_view *view)
{
    if (view == NULL || --view->references > 0) return;
    partition_directories_unref(view->directories);
    shared_tree_deinit(&view->objects);
    shared_tree_deinit(&view->links);
    mem_free(view->list);
    mem_free(view);
}

/* ---- look-ups, and their record ----
 *
 * All that a statement learns of a view passes through look_up or note_listing. So a plan holds for any view in which its
 * look-ups find the same objects, the names that were not found included. */

struct lookup {
    uint32_t oid; /* with a name: of the namespace */
    bool by_name;
    char name[NAME_BYTES_MAX + 2]; /* a name that is too long is cut to one that still is */
    const struct relation *found;
    uint64_t routines; /* not 0: it was for the routines of a name, and this is their routines_hash */
};

/* An oid finds an object, or the table of an index. */
static const struct relation *find_in_view(const struct schema_view *view, uint32_t oid, const char *name)
{
    if (name != NULL) return schema_view_find(view, oid, name);
    const struct relation *object = schema_view_object(view, oid);
    if (object != NULL || oid < OID_FIRST_USER) return object;
    for (uint32_t after = 0; (object = next_linked(view, link_of_id(LINK_PART, oid), &after)) != NULL;)
        for (size_t i = 0; i < object->index_count; i++)
            if (object->indexes[i].oid == oid) return object;
    return NULL;
}

static uint64_t routines_hash(const struct schema_view *view, uint32_t namespace_oid, const char *name)
{
    uint64_t hash = 0;
    uint32_t link = link_of_name(LINK_ROUTINE, namespace_oid, name), after = 0;
    for (const struct relation *object; (object = next_linked(view, link, &after)) != NULL;)
        hash = hash_u64(hash + (uintptr_t)object);
    return hash | 1;
}

static void note_lookup(struct schema_lookups *lookups, struct lookup lookup, const char *name)
{
    if (name != NULL) memcpy(lookup.name, name, strnlen(name, sizeof lookup.name - 1));
    const struct lookup *earlier = BUF_ITEMS(lookups->items, struct lookup);
    size_t count = BUF_COUNT(lookups->items, struct lookup);
    for (size_t i = 0; i < count; i++)
        if (earlier[i].oid == lookup.oid && earlier[i].by_name == lookup.by_name &&
            earlier[i].routines == lookup.routines && strcmp(earlier[i].name, lookup.name) == 0)
            return;
    if (count == LOOKUPS_MAX) lookups->incomplete = true;
    else buf_put(&lookups->items, &lookup, sizeof lookup);
}

static thread_local uint64_t lookups_made;

uint64_t schema_lookups_made(void) { return lookups_made; }

static const struct relation *look_up(struct sql_names *names, uint32_t oid, const char *name)
{
    lookups_made++;
    const struct relation *found = find_in_view(names->view, oid, name);
    struct schema_lookups *lookups = names->lookups;
    if (lookups == NULL || lookups->incomplete) return found;
    note_lookup(lookups, (struct lookup){.oid = oid, .by_name = name != NULL, .found = found}, name);
    return found;
}

static void note_listing(struct sql_names *names)
{
    if (names->lookups != NULL) names->lookups->incomplete = true;
}

bool schema_lookups_hold(const struct schema_lookups *lookups, const struct schema_view *view)
{
    for (size_t i = 0; !lookups->incomplete && i < BUF_COUNT(lookups->items, struct lookup); i++) {
        const struct lookup *lookup = &BUF_ITEMS(lookups->items, struct lookup)[i];
        if (lookup->routines != 0
                ? routines_hash(view, lookup->oid, lookup->name) != lookup->routines
                : find_in_view(view, lookup->oid, lookup->by_name ? lookup->name : NULL) != lookup->found)
            return false;
    }
    return !lookups->incomplete;
}

const struct relation *schema_next_linked(struct sql_names *names, uint32_t link, uint32_t *after_oid)
{
    note_listing(names);
    return next_linked(names->view, link, after_oid);
}

/* ---- names ---- */

static uint32_t temporary_namespace(struct sql_names *names)
{
    uint32_t oid = names->temporary_namespace;
    return oid != 0 && look_up(names, oid, NULL) != NULL ? oid : 0;
}

uint32_t schema_find_namespace(struct sql_names *names, const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(system_namespaces); i++)
        if (strcmp(system_namespaces[i].name, name) == 0) return system_namespaces[i].oid;
    if (strcmp(name, "pg_temp") == 0) return temporary_namespace(names);
    const struct relation *object = look_up(names, 0, name);
    return object != NULL ? object->oid : 0;
}

const char *schema_namespace_name(struct sql_names *names, uint32_t oid)
{
    for (size_t i = 0; i < ARRAY_COUNT(system_namespaces); i++)
        if (system_namespaces[i].oid == oid) return system_namespaces[i].name;
    const struct relation *object = look_up(names, oid, NULL);
    return object != NULL && object->kind == OBJECT_NAMESPACE ? object->name : NULL;
}

static const struct relation *(*registered_relation_at)(size_t index);

void system_relations_register(const struct relation *(*at)(size_t index)) { registered_relation_at = at; }

const struct relation *system_relation_at(size_t index)
{
    ASSERT(registered_relation_at != NULL && "sql_register_built_ins was not called");
    return registered_relation_at(index);
}

static const struct relation *find_in(struct sql_names *names, uint32_t namespace_oid, const char *name)
{
    if (!namespace_is_system(namespace_oid)) return look_up(names, namespace_oid, name);
    if (namespace_oid == OID_NAMESPACE_CATALOG)
        return strncmp(name, "pg_", 3) == 0 ? catalog_of_version(name, announced_version(names->settings)) : NULL;
    const struct relation *relation;
    for (size_t i = 0; (relation = system_relation_at(i)) != NULL; i++)
        if (relation->namespace_oid == namespace_oid && strcmp(relation->name, name) == 0) return relation;
    return NULL;
}

static const struct relation *find(struct sql_names *names, const char *namespace_name, const char *name, bool type)
{
    struct search_path path;
    search_path_init(&path, names, namespace_name, NAME_OF_RELATION_OR_TYPE);
    for (size_t i = 0; i < path.count; i++) {
        const struct relation *object = find_in(names, path.schemas[i], name);
        if (object != NULL && object->kind == OBJECT_COLLATION) object = NULL;
        if (object != NULL &&
            (object->kind == OBJECT_ENUM || object->kind == OBJECT_DOMAIN || object->kind == OBJECT_RANGE) == type)
            return object;
        if (!namespace_is_system(path.schemas[i]) && path.schemas[i] != names->temporary_namespace)
            names->shadowable = true;
    }
    return NULL;
}

const struct relation *schema_find_relation(struct sql_names *names, const char *namespace_name, const char *name)
{
    const struct relation *object = find(names, namespace_name, name, false);
    return object != NULL && strcmp(object->name, name) == 0 ? object : NULL;
}

const struct relation *schema_find_enum(struct sql_names *names, const char *namespace_name, const char *name)
{
    names->shadowable = true; /* no guard covers a type that a statement only names */
    return find(names, namespace_name, name, true);
}

const struct relation *schema_find_collation(struct sql_names *names, uint32_t namespace_oid, const char *name)
{
    names->shadowable = true; /* no guard covers it */
    const struct relation *object = look_up(names, namespace_oid, name);
    return object != NULL && object->kind == OBJECT_COLLATION ? object : NULL;
}

/* Records a look-up of all that have the link of a routine with this name, and returns that link. */
static uint32_t look_up_routines(struct sql_names *names, uint32_t namespace_oid, const char *name)
{
    if (names->lookups != NULL && !names->lookups->incomplete)
        note_lookup(names->lookups,
                    (struct lookup){.oid = namespace_oid, .routines = routines_hash(names->view, namespace_oid, name)},
                    name);
    return link_of_name(LINK_ROUTINE, namespace_oid, name);
}

const struct relation *schema_find_configuration(struct sql_names *names, const char *namespace_name, const char *name)
{
    struct search_path path;
    search_path_init(&path, names, namespace_name, NAME_OF_OTHER_OBJECT);
    names->shadowable = true; /* no guard covers it */
    for (size_t i = 0; i < path.count; i++) {
        uint32_t link = look_up_routines(names, path.schemas[i], name), after = 0;
        for (const struct relation *object; (object = next_linked(names->view, link, &after)) != NULL;)
            if (object->kind == OBJECT_SEARCH_CONFIGURATION && object->namespace_oid == path.schemas[i] &&
                strcmp(object->name, name) == 0)
                return object;
    }
    return NULL;
}

/* They all have the link of a routine with no name, so a statement records one look-up for all its operators. */
const struct relation *schema_next_operation(struct sql_names *names, uint32_t *after_oid)
{
    const struct relation *object;
    if (*after_oid == 0) look_up_routines(names, 0, "");
    do object = next_linked(names->view, link_of_name(LINK_ROUTINE, 0, ""), after_oid);
    while (object != NULL && !object_is_operation(object));
    return object;
}

const struct relation *schema_find_extension(struct sql_names *names, const char *name)
{
    names->shadowable = true; /* no guard covers it */
    return look_up(names, OID_NAMESPACE_EXTENSIONS, name);
}

const struct relation *const *schema_find_routines(struct sql_names *names, struct arena *arena,
                                                   const char *namespace_name, const char *name, size_t *out_count)
{
    struct search_path path;
    search_path_init(&path, names, namespace_name, NAME_OF_OTHER_OBJECT);
    object_pointer *found = NULL;
    *out_count = 0;
    for (size_t i = 0; i < path.count; i++) {
        if (namespace_is_system(path.schemas[i])) continue;
        uint32_t link = look_up_routines(names, path.schemas[i], name), after = 0;
        for (const struct relation *object; (object = next_linked(names->view, link, &after)) != NULL;) {
            if (object->kind != OBJECT_ROUTINE || object->namespace_oid != path.schemas[i] ||
                strcmp(object->name, name) != 0)
                continue;
            found = arena_grow(arena, found, *out_count, sizeof(object_pointer));
            found[(*out_count)++] = object;
            names->shadowable = true; /* no guard covers it */
        }
    }
    return found;
}

const struct index *schema_find_index(struct sql_names *names, const char *namespace_name, const char *name,
                                      const struct relation **out_table)
{
    const struct relation *table = find(names, namespace_name, name, false);
    if (out_table != NULL) *out_table = table;
    return table != NULL ? index_named(table, name) : NULL;
}

const struct relation *schema_object(struct sql_names *names, uint32_t oid)
{
    const struct relation *object = look_up(names, oid, NULL);
    if (object != NULL || oid >= OID_FIRST_USER) return object != NULL && object->oid == oid ? object : NULL;
    for (size_t i = 0; (object = system_relation_at(i)) != NULL; i++)
        if (object->oid == oid) return object;
    const struct newer_form *form;
    for (size_t i = 0; (form = newer_form_at(i)) != NULL; i++)
        if (form->relation.oid == oid) return &form->relation;
    return NULL;
}

const struct index *schema_index(struct sql_names *names, uint32_t oid, const struct relation **out_table)
{
    const struct relation *table = look_up(names, oid, NULL);
    if (out_table != NULL) *out_table = table;
    for (size_t i = 0; table != NULL && i < table->index_count; i++)
        if (table->indexes[i].oid == oid) return &table->indexes[i];
    return NULL;
}

const struct relation *const *schema_objects(struct sql_names *names, size_t *out_count)
{
    struct schema_view *view = names->view;
    note_listing(names);
    *out_count = view->objects.count;
    if (view->list != NULL) return view->list;
    view->list = mem_alloc((*out_count + 1) * sizeof(object_pointer));
    shared_tree_values(&view->objects, view->list);
    return view->list;
}

int relation_find_column(const struct relation *relation, const char *name)
{
    for (size_t i = 0; i < relation->column_count; i++)
        if (strcmp(relation->columns[i].name, name) == 0) return (int)i;
    return -1;
}

int relation_column_by_number(const struct relation *relation, int16_t number)
{
    for (size_t i = 0; i < relation->column_count; i++)
        if (relation->columns[i].number == number) return (int)i;
    return -1;
}

const struct index *relation_primary(const struct relation *relation)
{
    return relation->index_count > 0 && relation->indexes[0].primary ? &relation->indexes[0] : NULL;
}
