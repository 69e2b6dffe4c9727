/* service_configure.h - changes the options of the service of files while the node runs, or for one project.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the shard's loop. */
#ifndef CAIRN_BLOB_SERVICE_CONFIGURE_H
#define CAIRN_BLOB_SERVICE_CONFIGURE_H

#include "blob/service.h"

void blob_service_set_lost_after(struct blob_service *s, uint64_t lost_after_ns); /* as in blob_options */

/* The memory for what readers of cold data fetch before they need it. A node's shards share it, as the part of one might not hold a chunk. */
struct cold_budget {
    size_t bytes_max;
    size_t loads_max; /* for each shard: of packs that are needed now, and for which there is no room */
    _Atomic size_t used_bytes;
};
/* Before the first read. The budget must outlive the service. */
void blob_service_set_cold_budget(struct blob_service *s, struct cold_budget *budget);

/* A view of the service, whose clients are those of that project. blob_service_free ends it. */
struct blob_service *blob_service_new_view(struct blob_service *s, struct data *of_project);

#endif
