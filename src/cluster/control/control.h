/* control.h - a node's part in running the cluster: its copy of the catalog, its reports, and, where meta leads, the plans.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    every node tells the nodes of the meta group, a few times a second, which catalog it has, and
 *             what has changed in what it leads (leads.h). Meta's leader answers if something is newer, and proposes the next
 *             changes (plan.h). Who is alive, and how well, every node knows from the others (watch.h). The copy is kept in a file,
 *             so that a node finds its replicas and its peers after a restart.
 *             Replicas are made and dropped by a catalog that is in the file, and by no other: after a crash the node must
 *             neither forget one that has voted, nor know one whose votes it has thrown away.
 * Threading:  shard 0 (the meta partition's replicas are on store 0 of their nodes). Catalogs are published as counted,
 *             immutable snapshots.
 * Errors:     a copy that can't be written is reported and tried again; a damaged one is an error at start. */
#ifndef CAIRN_CLUSTER_CONTROL_H
#define CAIRN_CLUSTER_CONTROL_H

#include "cluster/plan/plan.h"
#include "cluster/watch/watch.h"
#include "env/env.h"
#include "mesh/mesh.h"
#include "replica/host/host.h"

struct control;

/* What this node's shards know of the partitions they lead: kept up to date with control_led. */
struct control_options {
    struct env_loop *loop;
    struct mesh *mesh;
    const char *dir; /* of the node; the copy is dir/catalog */
    uint64_t node_id;
    uint64_t boot;            /* of the node, counted */
    uint64_t report_ns;       /* between reports */
    struct plan_bounds split; /* beyond these partitions are split */
    struct plan_databases databases;
    uint64_t merge_after_ns;   /* neighbours that have had less than half of that for so long are merged; 0: none */
    uint64_t move_spread_ns;   /* cluster/throttle.h */
    uint64_t replace_after_ns; /* copies on a node that is down for so long are made elsewhere; 0: never */
    struct replica *(*meta)(void *ctx); /* partition 1's replica, NULL if it is not here */
    /* A newer catalog is here; take a reference to keep it. */
    void (*publish)(void *ctx, struct catalog *c);
    /* This one is in the copy on disk; likewise. Not each that was published: one of them, and all that came before. */
    void (*saved)(void *ctx, struct catalog *c);
    /* Who leads a partition in a term, as meta has heard: when that changes, and when it is asked for. */
    void (*leader)(void *ctx, uint64_t partition_id, store_addr_t leader, uint64_t term);
    /* So many partitions of the cluster send rows to new copies now: they share the bound on copying. */
    void (*copying)(void *ctx, uint32_t partitions);
    /* This node's own health has changed: is its clock beyond the bound? */
    void (*clock_off)(void *ctx, bool off);
    /* The failure detector has changed its mind about another node. */
    void (*node_down)(void *ctx, uint64_t node_id, bool down);
    /* Proposes a catalog op; body is borrowed. The outcome comes through the catalog. */
    void (*propose)(void *ctx, uint16_t opcode, struct bytes body);
    void *ctx;
};

/* first is published and saved already, if it is of epoch 1 or later. */
struct control *control_new(const struct control_options *options, struct catalog *first);
/* On its loop: from here on it does nothing. NULL is fine, and so is a second time. */
void control_stop(struct control *c);
/* With its loop no longer running: what it had queued there has run, or never will. NULL is fine. */
void control_free(struct control *c);
/* Reads the copy. ST_NOT_FOUND: none. Blocking. */
enum status control_load(struct env *env, const char *dir, struct catalog **out, struct error *err);
/* Writes it: a new file, synced, renamed into place, directory synced. Blocking. */
enum status control_save(struct env *env, const char *dir, const struct catalog *c, struct error *err);

struct catalog *control_catalog(struct control *c); /* borrowed */
/* Partition 1 has written this row here; value.p NULL: removed it; row.n 0: any row may have changed. */
void control_row(struct control *c, struct bytes row, struct bytes value);
/* False where meta leads here and has applied more than the catalog above shows, since rows must be read from the disk first. */
bool control_knows_all(const struct control *c);
/* Partition 1 changed its role or applied something. */
void control_meta_changed(struct control *c);
/* News of a partition that the replica on this store leads, or no longer (led == false); from any shard by way of shard 0. */
void control_led(struct control *c, store_addr_t store, bool led, const struct plan_report *news);
/* Nothing is left here of a replica that the catalog says has left its group: meta's leader is told until the catalog says so. */
void control_freed(struct control *c, uint64_t partition_id, uint64_t replica_id);
/* Somebody here has forgotten who leads: meta's leader is asked for all that it knows. */
void control_ask_leaders(struct control *c);
/* A store here has turned that node away, for its catalog is of that epoch: it is sent what is newer. */
void control_hand_out(struct control *c, uint64_t node_id, uint64_t epoch);
void control_deliver(struct control *c, const struct mesh_frame *f); /* MESH_REPORT, MESH_CATALOG, MESH_SWIM */
/* A lease of that node ran out: is it still there? */
void control_doubt(struct control *c, uint64_t node_id);
void control_disk_stalls(struct control *c, bool stalls); /* of any store here */
/* So much can be written before this node's disk counts as full. A move between its stores needs room for a second replica. */
void control_disk_room(struct control *c, uint64_t bytes);
/* How busy each thread that runs stores has been for some seconds. Called about once a second. */
void control_threads_use(struct control *c, const unsigned *permilles, uint16_t count);

bool control_leads(const struct control *c);    /* does meta lead here? */
uint64_t control_term(const struct control *c); /* in which it does; 0: it does not */
/* Leader only: may this node be drained, or removed? force: with fewer copies, or zones (plan_may_leave). */
enum status control_may_leave(struct control *c, uint64_t node_id, enum node_state to, bool force, struct error *err);
/* Leader only: what plans are made of. Borrowed, until the loop turns. */
struct plan_input control_planning(struct control *c);
/* Leader only: the tables that saturate a thread, or were split for that (growth.h). Borrowed likewise. */
struct growth;
const struct growth *control_growth(const struct control *c);
/* How a node does, as this one knows. False: it was removed, or is not known. */
bool control_health(const struct control *c, uint64_t node_id, struct swim_health *out);
bool control_each_report(const struct control *c, size_t *at, struct plan_report *out);

#endif
