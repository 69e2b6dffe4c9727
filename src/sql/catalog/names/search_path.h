/* search_path.h - the schemas in which a name is looked for, in their order.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the one rule for the names of relations, types, functions, operators, collations, text search configurations and
 *            operator classes. A name with a schema is looked for there alone. Any other is looked for in the session's temporary
 *            schema, in pg_catalog, and then in those of search_path, which may name the first two to give them another place.
 *
 *            What is built in lies in pg_catalog, or in the schema of its extension, and has no other precedence. What came with a
 *            later PostgreSQL than the announced one is not there: it has PLACE_LAST. So a name finds what it would find in the
 *            announced version, and where that is nothing, the later object.
 * Threading: one shard. Nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_NAMES_SEARCH_PATH_H
#define CAIRN_SQL_CATALOG_NAMES_SEARCH_PATH_H

#include "scalar/func/user_choices.h"
#include "sql/catalog/names/user_types.h"

enum { SEARCH_PATH_NAMES_MAX = 64 };

/* Anyone may create temporary objects, so a name without a schema finds only relations and types among them. */
enum name_kind { NAME_OF_RELATION_OR_TYPE, NAME_OF_OTHER_OBJECT };

struct search_path {
    struct sql_names *names;
    uint32_t schemas[SEARCH_PATH_NAMES_MAX + 2];
    size_t count;
};

/* `schema` is NULL or empty for a name without one. */
void search_path_init(struct search_path *path, struct sql_names *names, const char *schema, enum name_kind kind);
unsigned search_path_place(const struct search_path *path, uint32_t namespace_oid); /* or PLACE_NONE */
/* The place of an object of pg_catalog that came with this major version of PostgreSQL. */
unsigned search_path_place_of_built_in(const struct search_path *path, unsigned first_version);

/* Whether a name with this schema, or with none, is looked for in a namespace that is not temporary. */
bool search_path_reaches(struct sql_names *names, const char *schema, uint32_t namespace_oid);
/* Whether the object may take the place of a built-in function, type or text search configuration in other sessions' statements. Its
 * commit tells all nodes (catalog.c), so a statement that uses a built-in one need not check for newer definitions. */
bool object_is_named_like_built_in(const struct relation *object);

/* As schema_find_type, for a cast that is written as a call. It is in user_types.c. */
struct type_use schema_find_type_to_call(struct sql_names *names, const char *schema, const char *name);

static inline bool namespace_is_system(uint32_t oid) { return oid < OID_FIRST_USER && oid != OID_NAMESPACE_PUBLIC; }

#endif
