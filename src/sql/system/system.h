/* system.h - the relations and functions of pg_catalog, information_schema and the schema cairn.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   read-only relations whose rows are computed from the session's view of the schema at each scan. They are
 *            listed by system_relation_at, which catalog/schema.h declares.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SYSTEM_SYSTEM_H
#define CAIRN_SQL_SYSTEM_SYSTEM_H

#include "scalar/func/func.h"

struct relation;

extern const struct function system_functions[];
const struct relation *system_defined_relation(size_t index); /* for system_relations_register */

/* For struct sql_hooks. */
bool system_object_oid(struct sql_context *context, uint32_t type, struct bytes name, uint32_t *out);
const char *system_object_name(struct sql_context *context, uint32_t type, uint32_t oid);

const char *system_role_name(struct sql_context *context, uint32_t oid); /* NULL if the session sees none */

#endif
