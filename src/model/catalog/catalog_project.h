/* catalog_project.h - how many of the cluster's tables projects may have. catalog_op_table.c enforces it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_MODEL_CATALOG_PROJECT_H
#define CAIRN_MODEL_CATALOG_PROJECT_H

#include "model/catalog/catalog.h"

#define PROJECT_TABLES_MAX          512u
#define PROJECT_PARTITIONS_MAX      16384u /* that its tables are created with; splits may add more */
/* Once the cluster has so many, only the default project gets further ones. */
#define CATALOG_TABLES_FOR_PROJECTS (CATALOG_TABLES_MAX - 256u)

struct project_tables {
    size_t tables, partitions;
};
/* Without those that are only kept for a backup. The default project has no limits of its own, so it counts as empty. */
struct project_tables catalog_project_tables(const struct catalog *c, uint32_t project);

#endif
