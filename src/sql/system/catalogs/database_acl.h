/* database_acl.h - pg_database.datacl, by which a dump keeps a database closed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a restore's grants on tables would let their roles connect, also those from whom that was revoked. So a database with such
 *            a role, or without CONNECT for PUBLIC, lists who may connect. `pg_dump --create` then revokes CONNECT from PUBLIC, which
 *            ends the implying (catalog/roles/connect_grants.h), and grants it to each of them. For other databases the column is NULL.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_SYSTEM_CATALOGS_DATABASE_ACL_H
#define CAIRN_SQL_SYSTEM_CATALOGS_DATABASE_ACL_H

#include "sql/catalog/roles/defaults.h"
#include "sql/system/system_internal.h"

void row_database_acl(struct system_scan *scan, struct default_list grants, struct database_entry database);

#endif
