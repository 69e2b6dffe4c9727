/* stored_catalogs.h - lets a session of any announced version bind a stored query as if a client had sent it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   in stored SQL, pg_catalog means PostgreSQL 15's catalogs. The binder knows that inside a view, a policy or a resolved
 *            body. Whoever else gives it a stored query, as REFRESH and a rename do, passes the text through here first.
 * Threading: pure. */
#ifndef CAIRN_SQL_BIND_STORED_CATALOGS_H
#define CAIRN_SQL_BIND_STORED_CATALOGS_H

#include "sql/catalog/schema.h"

/* The text itself, or a copy in the arena that has pg_catalog_15 before each catalog to which the session gives another form. */
const char *stored_catalogs_pin(const struct sql_txn *txn, struct arena *arena, const char *text);

#endif
