/* exclusions.h - how an exclusion constraint relates to its index.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Invariants: the constraint has no `columns`, and lists its operators as the user wrote them. Its index is a B-tree, whatever
 *             method was named, and the keys that are compared with `=` come first. So rows that may conflict lie together. */
#ifndef CAIRN_SQL_CATALOG_INDEXES_EXCLUSIONS_H
#define CAIRN_SQL_CATALOG_INDEXES_EXCLUSIONS_H

#include "sql/catalog/schema.h"

static inline bool exclusion_is_equality(const struct constraint *exclusion, size_t position)
{
    return strcmp(exclusion->operators[position], "=") == 0;
}

/* The index key of the element that the user wrote at this position. */
static inline size_t exclusion_key_of(const struct constraint *exclusion, size_t position)
{
    bool equality = exclusion_is_equality(exclusion, position);
    size_t key = 0;
    for (size_t i = 0; i < exclusion->operator_count; i++)
        key += exclusion_is_equality(exclusion, i) == equality ? i < position : !equality;
    return key;
}

/* The exclusion constraint that owns the index, or NULL. */
static inline const struct constraint *exclusion_of_index(const struct relation *table, const struct index *index)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].kind == CONSTRAINT_EXCLUSION && table->constraints[i].index_oid == index->oid)
            return &table->constraints[i];
    return NULL;
}

static inline bool relation_has_exclusion(const struct relation *table)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].kind == CONSTRAINT_EXCLUSION) return true;
    return false;
}

#endif
