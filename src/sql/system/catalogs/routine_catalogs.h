/* routine_catalogs.h - routines and triggers in the system catalogs.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CATALOGS_ROUTINE_CATALOGS_H
#define CAIRN_SQL_SYSTEM_CATALOGS_ROUTINE_CATALOGS_H

#include "sql/catalog/objects/routine.h"
#include "sql/system/system_internal.h"

enum { OID_PG_TRIGGER = 2620, OID_LANGUAGE_INTERNAL = 12 };

const struct relation *routine_by_oid(struct sql_context *context, uint32_t oid);     /* or NULL */
const char *routine_name(struct sql_context *context, const struct relation *object); /* with its schema if need be */
const char *routine_arguments(struct sql_context *context, const struct routine *routine, bool with_defaults);
const char *routine_result(struct sql_context *context, const struct routine *routine); /* NULL for a procedure */
const char *routine_atomic_body(struct sql_context *context,
                                const struct routine *routine); /* NULL if it is a string */
const char *routine_definition(struct sql_context *context, const struct relation *object);
const char *trigger_action(struct sql_context *context, const struct trigger *trigger); /* "EXECUTE FUNCTION f()" */
const char *trigger_definition(struct sql_context *context, uint32_t oid, bool pretty); /* NULL if there is none */

void add_routine_rows(struct system_scan *scan); /* of pg_proc */
void row_routine_grants(struct system_scan *scan, const struct relation *object);
void add_trigger_constraints(struct system_scan *scan, const struct relation *table); /* of pg_constraint */
/* Of pg_depend: those of a routine, of a table's triggers, and of the calls in a stored text. */
void add_routine_dependencies(struct system_scan *scan, const struct relation *object);
void add_call_dependencies(struct system_scan *scan, uint32_t catalog, uint32_t oid, const struct relation *owner,
                           const char *text);

#endif
