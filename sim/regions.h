/* regions.h - a simulated cluster in three regions that are far apart (sim_cluster_options.far_regions).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   server i is in region i % 3, and there in zone i / 3 % 3. Round trips: eu to uk 30 ms, uk to us 60 ms, eu to us 80 ms.
 *            Clients are near every node. This module loses and cuts whole regions, and counts the messages between them.
 * Ownership: its state is part of the cluster. */
#ifndef CAIRN_SIM_REGIONS_H
#define CAIRN_SIM_REGIONS_H

#include "mesh/mesh.h"
#include "model/catalog/catalog.h"
#include "sim/cluster.h"

enum sim_region { SIM_EU, SIM_UK, SIM_US, SIM_REGIONS };

struct sim_server;

const char *sim_region_name(enum sim_region region);
uint64_t sim_round_trip_ns(enum sim_region a, enum sim_region b);
enum sim_region sim_region_of(const struct sim_server *s);
void sim_region_join(struct sim_server *s); /* sets its distances, before its first start */

void sim_region_cut(struct sim_cluster *c, enum sim_region region); /* until net_heal_all */
/* All its nodes lose power, until sim_cluster_heal. */
void sim_region_lose(struct sim_cluster *c, enum sim_region region);

/* Messages between regions. Heartbeats, pings and the catalog's news are on no request's path. */
enum { SIM_COUNTED_PARTITIONS = 256 };
struct sim_crossings {
    uint64_t
        of_partition[SIM_COUNTED_PARTITIONS]; /* requests and Raft's messages, by its id; the last has all beyond */
    uint64_t of_kind[MESH_KIND_COUNT];        /* all of them */
    uint64_t of_homed_requests;               /* requests of any table with a home */
    uint64_t of_statements;                   /* rounds of snapshots, and work of distributed queries */
};
void sim_region_count(struct sim_server *to, const struct mesh_frame *f);
/* Since the last call: those of statements, and of the table's partitions. */
uint64_t sim_take_crossings(struct sim_cluster *c, const struct catalog_table *t);

/* Is a partition with a home placed and led as that asks? It shares no logic with the planner. leader: the node that leads it. */
bool sim_home_is_met(const struct catalog *c, const struct catalog_partition *p, uint64_t leader, char *why,
                     size_t why_size);

/* While the cluster is disturbed: changes the default table's home, and loses and cuts regions. */
void sim_regions_disturb(struct sim_cluster *c);

#endif
