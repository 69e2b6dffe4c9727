/* sizes.h - what projects store and use in the whole cluster, for those who ask: cairn.sizes, cairn sizes and cairn project list.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   live data is sampled through its tables (storage_meter.h), and counts before compression. History and dropped tables
 *            count as they lie on the disks (data/disk_use.h). All figures are those of one replica.
 * Threading: a fiber.
 * Errors:    those of reads. */
#ifndef CAIRN_JOB_SIZES_H
#define CAIRN_JOB_SIZES_H

#include "base/map.h"
#include "data/data.h"
#include "data/stored_objects.h"

struct project_use {
    uint64_t live_bytes, history_bytes, held_bytes;
    uint64_t spill_bytes, connections;           /* of all nodes that have answered */
    uint64_t node_spill_bytes, node_connections; /* the most that one node has */
};

struct cluster_use {
    struct arena arena;
    struct map projects; /* id → struct project_use */
    struct map tables;   /* catalog_table.rows → struct table_disk_use */
};

/* It waits at most a few seconds. Where measuring takes longer, or fails, the figures are the last that this node has. */
enum status cluster_use_gather(struct data *d, struct cluster_use *out, struct error *err);
struct project_use cluster_use_of(const struct cluster_use *use, uint32_t project);
void cluster_use_deinit(struct cluster_use *use); /* also after an error */

/* Appends each object of the project. For the default project, it adds the totals of all others. A cancel of `asker`, which may be
 * NULL, ends it. */
enum status sizes_list(struct data *d, struct data_session *asker, struct stored_objects *out, struct error *err);

/* For account_host.measure_projects: a fiber's function, which notes the sizes of all open projects in their accounts. */
void sizes_measure_projects(void *of_default);

#endif
