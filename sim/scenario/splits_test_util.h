/* splits_test_util.h - splits internal tables at chosen keys, as an operator would.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_SPLITS_TEST_UTIL_H
#define CAIRN_SIM_SPLITS_TEST_UTIL_H

#include "base/mem.h"
#include "sim/scenario/rig_test_util.h"

struct split_request {
    struct gate *gate;
    uint64_t partition_id, epoch;
    struct point at;
};

static inline void split_answered(struct request *r)
{
    buf_deinit(&r->body);
    mem_free(r);
}

static inline void split_submit(void *ctx)
{
    const struct split_request *split = ctx;
    struct request *r = mem_alloc(sizeof *r);
    *r = (struct request){
        .kind = REQUEST_WRITE, .table = TABLE_CATALOG, .opcode = CATALOG_SPLIT, .done = split_answered};
    catalog_op_split(&r->body, split->epoch, split->partition_id, &split->at, true);
    gate_submit(split->gate, r);
}

/* Returns true if a partition begins at the key. Otherwise it asks for that through the server, which must be running. */
static inline bool split_or_ask(struct sim_server *server, uint32_t table_id, struct bytes key)
{
    static struct split_request requests[SIM_NODES_MAX];
    struct split_request *split = &requests[server->index];
    const struct catalog *catalog = cluster_catalog(server->cluster);
    const struct catalog_table *table = catalog_table(catalog, table_id);
    struct catalog_partition p;
    struct point at;
    place_of(table->is.by, key, &at);
    assert_true(catalog_partition_of(catalog, table->rows, &at, &p));
    if (point_compare(&p.lo, &at) == 0) return true;
    if (p.split.at.slot != 0) return false;
    *split = (struct split_request){server->node->shards[0].gate, p.id, p.epoch, at};
    world_call(world_loop(server->machine, 0), split_submit, split);
    return false;
}

static inline void split_at_key(struct sim_cluster *cluster, uint32_t table_id, struct bytes key)
{
    for (unsigned i = 0; !split_or_ask(&cluster->servers[0], table_id, key); i++) {
        assert_in_range(i, 0, 3000);
        world_run(cluster->world, 20 * NS_PER_MS);
    }
}

#endif
