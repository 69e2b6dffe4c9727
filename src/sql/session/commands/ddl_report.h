/* ddl_report.h - what a statement has created, altered and dropped, as event triggers are told.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   compares the definitions that the statement has touched with what they were. So no kind of DDL has to report itself.
 * Ownership: the entries lie in the context's arena, and point into both views and the touched objects.
 * Threading: the transaction's fiber. */
#ifndef CAIRN_SQL_SESSION_COMMANDS_DDL_REPORT_H
#define CAIRN_SQL_SESSION_COMMANDS_DDL_REPORT_H

#include "sql/catalog/objects/event_trigger.h"
#include "sql/parse/parse.h"
#include "sql/system/catalogs/object_parts.h"

struct reported_object {
    struct object_part part;     /* of a grant, it has only a type */
    const char *tag;             /* of a command */
    bool is_original, is_normal; /* of a drop: the statement names it; it went by CASCADE */
};

struct reported_list {
    struct reported_object *items;
    size_t count;
};

struct ddl_report {
    /* set by the caller */
    struct sql_context context;
    const PgQuery__Node *statement;
    const char *tag;
    struct schema_view *before, *after;
    struct touched_objects touched;

    struct reported_list commands, dropped;
};

bool ddl_report_fill(struct ddl_report *report);

#endif
