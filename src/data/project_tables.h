/* project_tables.h - limits and drops the tables of a project. tables.c implements it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's loop. */
#ifndef CAIRN_DATA_PROJECT_TABLES_H
#define CAIRN_DATA_PROJECT_TABLES_H

#include "data/data.h"

enum { FAMILY_TABLES_MAX = 1536 };

/* ST_DENIED: the project, its origin and that one's branches have so many tables together. The catalog knows nothing of branches, so
 * creators that race may all pass; it enforces the limits of model/catalog/catalog_project.h. */
enum status data_check_room_for_table(struct data *d, struct error *err);
/* Blocks. The session is the node's own, in the default project.
 * ST_OK: an up-to-date catalog has none left, but for those that a backup keeps. After an error, call it again. */
enum status data_drop_project_tables(struct data_session *s, uint32_t project, struct error *err);

#endif
