/* operator_ddl.h - the statements on users' operators, casts and text search configurations.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_ROUTINES_OPERATOR_DDL_H
#define CAIRN_SQL_DDL_ROUTINES_OPERATOR_DDL_H

#include "sql/ddl/ddl_internal.h"

const char *operator_statement_tag(struct ddl *ddl, const PgQuery__Node *node); /* NULL if it is none of them */
bool operator_statement_run(struct ddl *ddl, const PgQuery__Node *node);

/* ---- search_ddl.c ---- */

bool create_search_configuration(struct ddl *ddl, const PgQuery__DefineStmt *node);
bool alter_search_configuration(struct ddl *ddl, const PgQuery__AlterTSConfigurationStmt *node);
/* Fails with this SQLSTATE if a configuration has the name. */
bool search_configuration_check_name(struct ddl *ddl, uint32_t namespace_oid, const char *name, const char *sqlstate);
/* Does nothing for other objects. */
bool search_configuration_before_drop(struct ddl *ddl, const struct relation *object);
/* Error 42704 if there is none. */
bool find_search_configuration(struct ddl *ddl, PgQuery__Node *const *names, size_t count, const struct relation **out);
bool search_configuration_needs(const struct relation *configuration, const struct relation *object);
/* The name that an option of CREATE gives. */
bool option_name(struct ddl *ddl, const PgQuery__DefElem *option, PgQuery__RangeVar *out);

#endif
