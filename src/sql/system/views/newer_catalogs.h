/* newer_catalogs.h - what PostgreSQL 16 and 17 change in pg_catalog.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_VIEWS_NEWER_CATALOGS_H
#define CAIRN_SQL_SYSTEM_VIEWS_NEWER_CATALOGS_H

/* Makes the newer forms (catalog/settings/announced_version.h), and registers them. Once, after the system relations are registered. */
void newer_catalogs_register(void);

#endif
