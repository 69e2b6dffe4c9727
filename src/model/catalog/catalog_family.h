/* catalog_family.h - which tables of the catalog may share table files (table/clone_family.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_MODEL_CATALOG_FAMILY_H
#define CAIRN_MODEL_CATALOG_FAMILY_H

#include "model/catalog/catalog.h"
#include "model/catalog/catalog_database.h"
#include "table/clone_family.h"

static inline uint32_t catalog_family(const struct catalog_table *t)
{
    return clone_family(catalog_table_is_dropped(t) ? &t->dropped.was : &t->is, t->id);
}

/* Is it a clone, or another copy that does not say what it shares? Such a table gives way to the others. t may be NULL. */
static inline bool catalog_is_branch(const struct catalog_table *t) { return t != NULL && catalog_family(t) != t->id; }

/* Before families were recorded, only SQL's tables were cloned. */
static inline bool catalog_family_is_unknown(const struct catalog *c, const struct catalog_table *t)
{
    return catalog_family(t) == CLONE_FAMILY_UNKNOWN && catalog_has_sql_rows(c, t);
}

/* Are two different tables of one family, or might they be? */
static inline bool catalog_may_be_related(const struct catalog *c, const struct catalog_table *a,
                                          const struct catalog_table *b)
{
    const struct catalog_table *older = a->id < b->id ? a : b, *newer = a->id < b->id ? b : a;
    if (a == b) return false;
    if (catalog_family_is_unknown(c, newer)) return catalog_has_sql_rows(c, older);
    return catalog_family(a) != CLONE_FAMILY_UNKNOWN && catalog_family(a) == catalog_family(b);
}

#endif
