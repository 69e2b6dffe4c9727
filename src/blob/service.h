/* service.h - a shard's part in storing files.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    every shard can write and read chunks on any node. Shard 0 also owns the node's volume files, answers other
 *             nodes' calls for them, and runs the background work. Nothing runs until the cluster has a table of files.
 * Threading:  the shard. */
#ifndef CAIRN_BLOB_SERVICE_H
#define CAIRN_BLOB_SERVICE_H

#include "base/json.h"
#include "blob/cold/cold_client.h"
#include "mesh/mesh.h"

struct blob_client;
struct blob_service;
struct catalog;
struct data;
struct file_event;
struct policy_judge;

/* The simulator shrinks all of these. */
struct blob_limits {
    uint32_t inline_bytes;     /* content up to this size lives in its manifest */
    uint32_t chunk_bytes;      /* above inline_bytes, and at most CHUNK_BYTES_MAX */
    uint64_t volume_bytes;     /* a volume file takes no more records once it is this large */
    uint64_t reserve_bytes;    /* so much of the disk is left to the log and the engine */
    uint64_t free_after_ns;    /* deleted content stays readable for so long */
    uint64_t upload_expiry_ns; /* an upload that has given no sign of life for so long is collected */
    uint64_t pause_ns;         /* the least time between two passes of a background task */
    uint64_t scrub_pause_ns;   /* … and between two scrubs */
    uint64_t day_ns;           /* of lifecycle rules */
};
void blob_limits_default(struct blob_limits *out);

struct blob_options {
    struct data *data;
    struct mesh *mesh;
    uint16_t shard;
    const char *dir; /* of the node; borrowed */
    struct blob_limits limits;
    uint64_t lost_after_ns; /* fragments on a node that is unreachable for so long are made elsewhere; 0: never */
    const struct policy_judge *judge; /* of buckets' policies; NULL where no front end can set one */
    /* Adds an event to the open transaction, if the rules ask for it (files/events.h). NULL likewise. */
    enum status (*notify)(struct blob_client *c, const char *rules, const struct file_event *event);
    struct cold_client cold;
};

struct blob_service *blob_service_new(const struct blob_options *options);
void blob_service_set_catalog(struct blob_service *s,
                              struct catalog *catalog); /* after the router has it; takes a reference */
void blob_service_node_down(struct blob_service *s, uint64_t node_id, bool down); /* as the failure detector says */
void blob_service_deliver(struct blob_service *s, const struct mesh_frame *f); /* MESH_FRAGMENT, MESH_FRAGMENT_REPLY */
void blob_service_stop(struct blob_service *s);                                /* its fibers return soon */
void blob_service_free(struct blob_service *s);                                /* after they have; NULL is fine */

bool blob_service_in_use(const struct blob_service *s); /* does this node know of a table of files? */
/* Shard 0: does this node store fragments, or has it yet to find out? A removed node stays until it does not. */
bool blob_service_holds_fragments(const struct blob_service *s);
/* The address of a node, as the catalog has it; NULL: none. Borrowed until the fiber waits. */
const char *blob_service_address(const struct blob_service *s, uint64_t node_id);
uint64_t blob_service_block_bytes(const struct blob_service *s); /* so much of a blob is placed together */

/* The state of the cluster's chunks, from what all nodes have reported. */
struct blob_report {
    uint64_t chunks;
    uint64_t degraded;                 /* chunks with fewer good fragments than they should have */
    uint64_t unreadable;               /* … with too few to be read */
    uint64_t misplaced;                /* chunks that still have to be repaired or moved, where that is possible now */
    uint64_t repaired, moved, damaged; /* fragments, counted by each node since it started */
    uint64_t fragments, fragment_bytes, volume_bytes;
    uint64_t
        checked_percent; /* how far the slowest node is in checking its share of the chunks since the nodes last changed */
    uint64_t cold_chunks, cold_bytes;
    uint64_t cold_waiting_bytes; /* of files that are on their way to the cold store, or back */
    uint64_t cold_overdue;       /* blobs and partitions of topics that have waited for that for over an hour */
    uint64_t cold_missing;       /* objects that the store has lost */
    uint64_t cold_failing_nodes; /* that can't use the store */
};
/* Shard 0. False: there are no files. */
bool blob_service_report(const struct blob_service *s, struct blob_report *out);
void blob_report_json(const struct blob_report *report, struct json *j); /* the members of an object */

#endif
