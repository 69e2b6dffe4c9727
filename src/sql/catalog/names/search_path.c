/* search_path.c - see search_path.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/names/search_path.h"

#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/settings/sql_settings.h"

/* ---- the setting ---- */

/* Takes the next name off a list such as `"$user", public`. */
static bool next_path_name(const char **list, char name[NAME_BYTES_MAX + 1])
{
    const char *at = *list + strspn(*list, ", \t");
    if (*at == 0) return false;
    bool quoted = *at == '"';
    size_t length = 0;
    for (at += quoted; *at != 0 && (quoted || strchr(", \t", *at) == NULL); at++) {
        if (quoted && *at == '"' && *++at != '"') break;
        if (length < NAME_BYTES_MAX) name[length++] = (char)(!quoted && *at >= 'A' && *at <= 'Z' ? *at + 32 : *at);
    }
    name[length] = 0;
    *list = at;
    return true;
}

/* A user called cairn must not find the system schema of that name in place of public. */
static uint32_t namespace_of_path_name(struct sql_names *names, const char *name)
{
    if (strcmp(name, "$user") != 0) return schema_find_namespace(names, name);
    uint32_t oid = schema_find_namespace(names, names->user);
    return oid != OID_NAMESPACE_CAIRN ? oid : 0;
}

static size_t position_of(const uint32_t *oids, size_t count, uint32_t oid)
{
    size_t at = 0;
    while (at < count && oids[at] != oid) at++;
    return at;
}

static size_t add_once(uint32_t *oids, size_t count, size_t max, uint32_t oid)
{
    if (oid != 0 && count < max && position_of(oids, count, oid) == count) oids[count++] = oid;
    return count;
}

size_t schema_search_path(struct sql_names *names, bool implicit, uint32_t *out, size_t out_max)
{
    uint32_t named[SEARCH_PATH_NAMES_MAX];
    size_t named_count = 0, count = 0;
    char name[NAME_BYTES_MAX + 1];
    for (const char *list = names->settings->search_path; next_path_name(&list, name);)
        named_count = add_once(named, named_count, SEARCH_PATH_NAMES_MAX, namespace_of_path_name(names, name));
    const uint32_t first[] = {schema_find_namespace(names, "pg_temp"), OID_NAMESPACE_CATALOG};
    for (size_t i = 0; implicit && i < ARRAY_COUNT(first); i++)
        if (position_of(named, named_count, first[i]) == named_count) count = add_once(out, count, out_max, first[i]);
    for (size_t i = 0; i < named_count; i++) count = add_once(out, count, out_max, named[i]);
    return count;
}

bool schema_path_begins_temporary(struct sql_names *names)
{
    char name[NAME_BYTES_MAX + 1];
    for (const char *list = names->settings->search_path; next_path_name(&list, name);) {
        if (strcmp(name, "pg_temp") == 0) return true;
        if (namespace_of_path_name(names, name) != 0) break;
    }
    return false;
}

/* ---- the path of a name ---- */

void search_path_init(struct search_path *path, struct sql_names *names, const char *schema, enum name_kind kind)
{
    bool has_schema = schema != NULL && *schema != 0;
    path->names = names;
    if (has_schema || names->view == NULL) {
        path->schemas[0] = has_schema ? schema_find_namespace(names, schema) : OID_NAMESPACE_CATALOG;
        path->count = path->schemas[0] != 0;
        return;
    }
    size_t count = schema_search_path(names, true, path->schemas, ARRAY_COUNT(path->schemas));
    path->count = 0;
    for (size_t i = 0; i < count; i++)
        if (kind == NAME_OF_RELATION_OR_TYPE || path->schemas[i] != names->temporary_namespace)
            path->schemas[path->count++] = path->schemas[i];
}

unsigned search_path_place(const struct search_path *path, uint32_t namespace_oid)
{
    size_t at = position_of(path->schemas, path->count, namespace_oid);
    return at < path->count ? (unsigned)at : PLACE_NONE;
}

unsigned search_path_place_of_built_in(const struct search_path *path, unsigned first_version)
{
    unsigned place = search_path_place(path, OID_NAMESPACE_CATALOG);
    bool is_announced = first_version == POSTGRESQL_15 || first_version <= announced_version(path->names->settings);
    return place == PLACE_NONE || is_announced ? place : PLACE_LAST;
}

bool search_path_reaches(struct sql_names *names, const char *schema, uint32_t namespace_oid)
{
    struct search_path path;
    search_path_init(&path, names, schema, NAME_OF_OTHER_OBJECT);
    return search_path_place(&path, namespace_oid) != PLACE_NONE;
}

/* A statement that names a catalog or a collation always checks that it has the newest definitions. */
bool object_is_named_like_built_in(const struct relation *object)
{
    if (object->temporary) return false;
    if (object->routine != NULL) return function_named(object->name) != NULL;
    return object->kind == OBJECT_SEARCH_CONFIGURATION ||
           (object_type_oid(object) != TYPE_NONE && type_by_name(object->name) != TYPE_NONE);
}
