/* load.h - what the nodes, and the project's partitions and keys, have been asked for in about the last ten seconds.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rights:    the right to monitor. A key that is made of values is shown only to those who may read all (data/access/key_privacy.h).
 * Threading: the session's fiber, except for load_respond. */
#ifndef CAIRN_SQL_SESSION_ADVICE_LOAD_H
#define CAIRN_SQL_SESSION_ADVICE_LOAD_H

#include "data/load_report.h"
#include "scalar/func/func.h"

struct sql_engine;

struct node_load {
    uint64_t node_id;
    unsigned shards;
    double busy, busiest;               /* the mean and the greatest of its shards, from 0 to 1 */
    uint64_t reads_per_s, writes_per_s; /* the project's */
    uint64_t own_load, other_load;      /* a second: of the project, and of all others */
};

/* A partition or a key, as one node serves it. */
struct place_load {
    uint64_t node_id;
    struct reported_load is;
    double share;                          /* of the project's load */
    double shard_busy;                     /* of the shard that serves it */
    const char *table_name, *object, *key; /* the last two are for people, and NULL if they are not known */
};

struct load_picture {
    struct node_load *nodes;              /* by id */
    struct place_load *partitions, *keys; /* the busiest first */
    size_t node_count, partition_count, key_count;
};

bool load_gather(struct sql_context *context, struct load_picture *out); /* in the context's arena */
void load_respond(struct sql_engine *engine, struct buf *answer);        /* to ASK_LOAD */

extern const struct function_column node_load_columns[], hot_partition_columns[], hot_key_columns[];
bool load_rows(struct call *call, const struct value *arguments, struct set_state *state,
               struct value *row); /* with any of those */

#endif
