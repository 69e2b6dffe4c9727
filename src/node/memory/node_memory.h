/* node_memory.h - the one account of a node's memory. docs/internals/memory.md explains it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    measures the process and what each budget holds, has memory_plan.h divide the limit, and hands the grants to the
 *             caches and budgets. The settings for those are caps on their grants.
 * Ownership:  the node's, as node.memory.
 * Threading:  shard 0 plans. A worker evicts blocks and returns freed pages. The rest is for any shard. */
#ifndef CAIRN_NODE_MEMORY_NODE_MEMORY_H
#define CAIRN_NODE_MEMORY_NODE_MEMORY_H

#include "env/env.h"
#include "node/memory/memory_plan.h"

struct cold_budget;
struct node;
struct node_memory;
struct shard;

/* Before the shards are made, once the number of stores is known. Fills in the sizes that the node's options leave at 0. */
struct node_memory *node_memory_new(struct node *n, struct env_loop *first_loop);
void node_memory_stop(struct node_memory *m); /* shard 0 */
void node_memory_free(struct node_memory *m); /* after the stores; NULL is fine */

struct memory_account *node_memory_account(struct node_memory *m);
struct cold_budget *node_memory_cold_budget(struct node_memory *m);
void node_memory_tick(struct shard *s);                                 /* of each shard, once a second */
void node_memory_set_client_cap(struct node_memory *m, uint64_t bytes); /* client-memory has changed */
size_t node_memory_clients_max(const struct shard *s); /* of this shard: none while memory is exhausted */
#define MEMORY_EXHAUSTED_TEXT "the node is near its memory-limit, and refuses new connections"
bool node_memory_stays_exhausted(const struct node_memory *m); /* for seconds, not just for a moment */

/* As of the last plan. */
struct memory_report {
    uint64_t limit_bytes, other_bytes, refusals;
    uint64_t used_bytes[MEMORY_USES], granted_bytes[MEMORY_USES];
    enum memory_pressure pressure;
};
void node_memory_report(const struct node_memory *m, struct memory_report *out);

#endif
