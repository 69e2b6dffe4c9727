/* views_internal.h - how catalog_views.c and standard_views.c declare their relations.
 * SPDX-License-Identifier: Apache-2.0
 *
 * QUERY:   its columns take the query's results of the same names. The others are NULL: Cairn does not count or keep them.
 * EMPTY:   it lists a kind of object that Cairn does not have.
 * REFUSED: it would have rows, which Cairn can't give. Reading it is error 0A000. */
#ifndef CAIRN_SQL_SYSTEM_VIEWS_VIEWS_INTERNAL_H
#define CAIRN_SQL_SYSTEM_VIEWS_VIEWS_INTERNAL_H

#include "sql/system/system_internal.h"

/* A relation that relations.c defines must not be here too. These make that an error of the compiler. */
#define TAKEN(number, name) extern const int view_##name;
FILLED_CATALOGS(TAKEN)
EMPTY_CATALOGS(TAKEN)
STANDARD_VIEWS(TAKEN)

#define C(position, column, type_name)                                                \
    {                                                                                 \
        .name = #column, .number = (position), .type = TYPE_##type_name, .typmod = -1 \
    }
/* A count of the work of a part that Cairn does not have. It is 0 unless the query gives it. */
#define ZERO(position, column, type_name)                                                               \
    {                                                                                                   \
        .name = #column, .number = (position), .type = TYPE_##type_name, .typmod = -1, .not_null = true \
    }
#define VIEW(number, view_name, list, ...)                                              \
    static const struct relation view_##view_name = {.oid = (number),                   \
                                                     .kind = OBJECT_VIRTUAL,            \
                                                     .namespace_oid = VIEW_SCHEMA,      \
                                                     .name = #view_name,                \
                                                     .columns = (list),                 \
                                                     .column_count = ARRAY_COUNT(list), \
                                                     .last_number = ARRAY_COUNT(list),  \
                                                     __VA_ARGS__}
#define QUERY(number, view_name, list, query) VIEW(number, view_name, list, .view_sql = (query))
#define EMPTY(number, view_name, list)        VIEW(number, view_name, list, .produce = produce_nothing)
#define REFUSED(number, view_name, list)      VIEW(number, view_name, list, .produce = NULL)

#endif
