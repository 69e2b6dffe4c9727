/* projects.h - the projects that a shard serves.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a project has its own tables, internal ones included, and its own users. On each shard that serves it, it has its own
 *             struct data, which resolves names only among those tables and refuses the ids of all others. The engines above are made
 *             for one struct data, so their caches, sessions and statistics are the project's too. A front end thus decides once, at
 *             the login, and no command has to remember. docs/internals/projects.md explains the design.
 * Ownership:  the node opens a project at its first use, and stops it when it is dropped or reset. It frees the struct data and its
 *             servers when no reference is left. Each session, and each fiber of data_spawn, has one. Take one yourself to keep either
 *             beyond the current turn of the loop in any other way.
 * Threading:  the shard's loop. Nothing blocks. */
#ifndef CAIRN_DATA_PROJECTS_H
#define CAIRN_DATA_PROJECTS_H

#include "data/data.h"
#include "mesh/mesh.h"

/* The node sets these. Each is opaque below its own layer. */
struct project_servers {
    struct blob_service *files;
    struct resp_door *redis;
    struct sql_engine *sql;
    struct cql_engine *cql;
    struct dynamo_engine *dynamo;
    struct mongo_server *mongo;
    struct kafka_server *kafka;
    const char *outside_hosts; /* that they may connect to for a project, with commas between them */
};

/* `d` may be that of any project. NULL: this shard does not know the project, it was dropped, or the node is starting or stopping.
 * Pass only the project of a principal that has logged in, or of the node's own work. */
struct data *data_of_project(struct data *d, uint32_t project);
struct data *data_of_default_project(const struct data *d);
/* Those that are open on this shard, the default one first; NULL after the last. *position starts at 0. Do not block meanwhile. */
struct data *data_next_project(const struct data *d, size_t *position);
struct project_servers *data_servers(struct data *d);

struct data *data_ref(struct data *d); /* NULL is fine for both */
void data_unref(struct data *d);
const char *data_stop_reason(const struct data *d); /* for a client, once data_stopping is true */

/* For what concerns the whole cluster. Outside the default project it returns ST_DENIED, with a text that begins with `what`. */
enum status data_refuse_in_project(const struct data *d, const char *what, struct error *err);

/* As mesh_send2, to the servers of the same project on that shard. A shard that does not know the project drops the message. */
enum status project_send(struct mesh *mesh, uint32_t project, uint64_t node_id, uint16_t shard, enum mesh_lane lane,
                         enum mesh_kind kind, struct bytes head, struct bytes body);
/* Takes the frame out of one of the kind MESH_PROJECT. False: it is malformed. */
bool project_unwrap(const struct mesh_frame *frame, uint32_t *out_project, struct mesh_frame *out);

/* ---- for the node ---- */

struct project_host {
    struct data *(*open)(void *ctx, uint32_t project); /* as data_of_project, of one that is not open here */
    void *ctx;
};
void data_set_project_host(struct data *d, struct project_host host);
struct data *data_new_project(struct data *of_default, uint32_t project); /* data_stop and data_free end it */
bool data_has_references(const struct data *d);

#endif
