/* statistics_objects.h - what CREATE STATISTICS defines.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: such an object is part of its table's definition, with a name in a schema of its own choice. It is kept and shown, so
 *          that migrations and dumps work. The planner does not read it. */
#ifndef CAIRN_SQL_CATALOG_OBJECTS_STATISTICS_OBJECTS_H
#define CAIRN_SQL_CATALOG_OBJECTS_STATISTICS_OBJECTS_H

#include "sql/catalog/schema.h"

enum { OID_PG_STATISTIC_EXT = 3381, STATISTICS_KEYS_MAX = 8, STATISTICS_KINDS = 3, ALL_STATISTICS_KINDS = 7 };

extern const struct statistics_kind {
    const char *name, *letter;
} statistics_kinds[STATISTICS_KINDS];

struct statistics_object {
    uint32_t oid, namespace_oid;
    const char *name, *comment;
    unsigned kinds; /* a bit for each of statistics_kinds */
    int32_t target;
    int16_t *numbers; /* column.number, rising */
    size_t column_count;
    const char **expressions;
    size_t expression_count;
};

/* Both are NULL if there is none. */
struct found_statistics {
    const struct relation *table;
    const struct statistics_object *object;
};

struct found_statistics statistics_named(struct sql_names *names, uint32_t namespace_oid, const char *name);
struct found_statistics statistics_on_path(struct sql_names *names, const char *name);
struct found_statistics statistics_with_oid(struct sql_names *names, uint32_t oid);

#endif
