/* operator_classes.h - the index methods and operator classes that PostgreSQL has, by name.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   says which definitions of an index are valid, and how the catalogs show them. What an index really holds
 *            follows from its types (src/scalar/search/README.md).
 * Threading: pure. */
#ifndef CAIRN_SQL_CATALOG_INDEXES_OPERATOR_CLASSES_H
#define CAIRN_SQL_CATALOG_INDEXES_OPERATOR_CLASSES_H

#include "sql/catalog/schema.h"

struct method_info {
    const char *name;
    uint32_t oid;
    const char *extension; /* that has it, or NULL */
};
extern const struct method_info index_methods[INDEX_BLOOM + 1];

struct index_class {
    const char *name;
    enum index_method method;
    uint32_t type;
    const char *extension; /* that has it, or NULL */
    bool is_default;
    uint32_t oid;
};

/* Lists them. Returns false at the end; `position` starts at 0. Names may lie in the arena. */
bool index_class_next(struct arena *arena, size_t *position, struct index_class *out);
/* The class of this name that takes the type, or its default one if `name` is NULL. False if there is none. */
bool index_class_find(struct arena *arena, enum index_method method, uint32_t type, const char *name,
                      struct index_class *out);
static inline bool index_class_of(struct arena *arena, const struct index *index, const struct index_key *key,
                                  struct index_class *out)
{
    return index_class_find(arena, index->method, key->type, key->operator_class, out) ||
           index_class_find(arena, index->method, key->type, NULL, out);
}

#endif
