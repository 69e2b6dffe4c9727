/* topology.h - starts and changes a topology: a graph of stages through which the records of streams, topics and tables flow.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors:    ST_INVALID for the description, or a table or statement that it names; ST_DENIED: it has programs, and this
 *            node runs none. ST_EXISTS: the job to be changed has ended, or a new one would repeat the work of another.
 * Threading: a fiber of the engine's shard. */
#ifndef CAIRN_JOB_TOPOLOGY_TOPOLOGY_H
#define CAIRN_JOB_TOPOLOGY_TOPOLOGY_H

#include "job/store.h"

struct sql_engine;

struct topology_submission {
    struct bytes description; /* JSON */
    struct bytes files;       /* the value of JOB_ROW_FILES */
    struct sql_engine *engine;
    bool may_run_programs;
    struct principal submitter;
    struct buf *warnings; /* gets texts for the user, each with a zero byte */
};

/* It continues from the position of a cancelled topology that had the same name and database. */
enum status topology_submit(struct job_store *s, const struct topology_submission *submission, uint64_t *out_id);

/* When these return, no epoch of the former topology can commit any more. A source that both descriptions have keeps its position. */
enum status topology_replace(struct job_store *s, uint64_t id, const struct topology_submission *submission);
enum status topology_set_paused(struct job_store *s, uint64_t id, bool is_paused);
/* Discards the position of a cancelled topology. */
enum status topology_forget(struct job_store *s, uint64_t id);

/* Adds the member "graph": each stage with its role and inputs. Nothing once the topology's state has been removed. */
struct json;
enum status topology_put_graph(struct job_store *s, uint64_t id, struct json *j);

/* Lets this shard run instances of the programs of other nodes' topologies, below the node's directory, which is borrowed. */
void topology_offer_programs(struct sql_engine *engine, const char *dir);

#endif
