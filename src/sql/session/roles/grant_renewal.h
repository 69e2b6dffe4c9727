/* grant_renewal.h - rewrites the rights that an earlier release has stored in a form that is no longer written.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the USAGE that a grant on a relation implies (catalog/roles/listed_grants.h) becomes a grant on the schema. Row policies and
 *            default privileges get the ids of the roles that they name (catalog/roles/role_references.h). Nobody's rights change by that,
 *            and the earlier forms count until then. index_renewal.c finds the databases that need it.
 * Threading: a fiber. The calls that take no object block. */
#ifndef CAIRN_SQL_SESSION_ROLES_GRANT_RENEWAL_H
#define CAIRN_SQL_SESSION_ROLES_GRANT_RENEWAL_H

#include "sql/catalog/txn/txn.h"

bool grants_are_outdated(const struct relation *object);
bool default_privileges_are_outdated(struct data_session *data, uint32_t table); /* of that database. In doubt, true */
/* Does nothing below FEATURE_ROLE_REFERENCES. False if it should be tried again. */
bool grants_renew(struct sql_engine *engine, const char *database);

#endif
