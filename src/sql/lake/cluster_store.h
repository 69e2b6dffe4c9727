/* cluster_store.h - a lake table's view of the cluster's files, and of outside buckets.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_LAKE_CLUSTER_STORE_H
#define CAIRN_SQL_LAKE_CLUSTER_STORE_H

#include "sql/files/inputs.h"
#include "sql/lake/lake_internal.h"

struct cluster_store {
    struct lake_store store;
    struct input_client client;
    struct arena arena; /* of the open file */
    struct input input;
    struct input_reader reader;
};

void cluster_store_open(struct cluster_store *store, struct sql_runtime *runtime);
void cluster_store_close(struct cluster_store *store);

#endif
