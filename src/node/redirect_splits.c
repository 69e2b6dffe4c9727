/* redirect_splits.c - see redirect_splits.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/redirect_splits.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "node/shard_internal.h"
#include "wire/resp/resp_topology.h"

enum { PART_SLOTS = SLOTS / TABLE_PARTITIONS_USUAL };

static void on_answered(struct request *r)
{
    buf_deinit(&r->body);
    mem_free(r);
}

/* Splits at the middle one of the wanted boundaries that lie inside the partition, if there are any. */
static void propose_split(struct gate *gate, const struct catalog_partition *p)
{
    unsigned first = p->lo.slot / PART_SLOTS + 1u, last = (p->hi.slot - 1u) / PART_SLOTS;
    if (first > last) return;
    struct point at = point_of_slot((first + last) / 2 * PART_SLOTS);
    ASSERT(p->lo.slot < at.slot && at.slot < p->hi.slot);
    struct request *r = mem_alloc(sizeof *r);
    *r = (struct request){.kind = REQUEST_WRITE,
                          .table = TABLE_CATALOG,
                          .opcode = CATALOG_SPLIT,
                          .timeout_ns = NS_PER_S,
                          .done = on_answered};
    catalog_op_split(&r->body, p->epoch, p->id, &at, !MUTATION("redirect_splits_merge_again"));
    gate_submit(gate, r);
}

/* A split must not get in the way of a repair. */
static bool is_at_rest(struct gate *gate, const struct catalog_partition *p)
{
    struct resp_topology topology = {0};
    gate_map(gate, TABLE_DEFAULT, &topology.map);
    for (size_t i = 0; i < p->count; i++)
        if (!resp_topology_is_up(&topology, store_addr_node(p->replicas[i].store))) return false;
    return p->count != 0 && p->split.at.slot == 0 && p->merge.with == 0 && catalog_all_stay(p);
}

void redirect_splits_propose(struct shard *s)
{
    if (!s->options.redirects || s->index != 0 || !s->opened || s->node->stopping) return;
    const struct catalog *c = gate_catalog(s->gate);
    const struct catalog_table *table = gate_table(s->gate, TABLE_DEFAULT);
    struct catalog_partition p;
    if (!resp_topology_lacks_partitions(c, table) || !catalog_may_split(c, table)) return;
    for (struct catalog_at at = {0}; catalog_each_of(c, table->rows, &at, &p);)
        if (is_at_rest(s->gate, &p)) propose_split(s->gate, &p);
}
