/* runs.c - see runs.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The boundaries count as drawn by hand, so the planner does not merge across them. Each request names the epoch of its partition,
 * so one that was made on an old catalog is refused. */
#include "data/runs.h"

#include "base/cluster_version.h"
#include "cluster/control/move.h"
#include "data/access/project.h"
#include "data/data_internal.h"
#include "model/catalog/catalog_replaced.h"
#include "model/catalog/catalog_runs.h"
#include "router/gate/gate_nodes.h"

static bool stays(const struct catalog *c, const struct catalog_node *node)
{
    return node->state == NODE_UP && !catalog_node_is_replaced(c, node);
}

void runs_nodes(struct data *d, uint32_t table, struct buf *out)
{
    const struct catalog *c = gate_catalog(d->gate);
    const struct project *project = access_project(d->access);
    if (c->cluster_version < CLUSTER_VERSION_7 || (project != NULL && project->branch.n != 0)) return;
    for (size_t i = 0; i < c->node_count; i++) {
        const struct catalog_node *node = &c->nodes[(table + i) % c->node_count];
        if (stays(c, node)) buf_put(out, &node->id, sizeof node->id);
    }
}

bool runs_are_held(struct data *d) { return moves_held(gate_catalog(d->gate)); }

void runs_borders(struct data *d, uint32_t table, struct buf *out)
{
    struct gate_map map;
    gate_map(d->gate, table, &map);
    for (const struct gate_partition *p = map.partitions; p < map.partitions + map.partition_count; p++)
        if (run_border_node(&p->lo) != 0) buf_put(out, &p->lo, sizeof p->lo);
}

static bool is_at_rest(const struct catalog_partition *p)
{
    return p->split.at.slot == 0 && p->merge.with == 0 && p->count != 0 && catalog_all_stay(p);
}

static struct buf *add_request(struct buf *requests, uint16_t opcode)
{
    struct request request = {.kind = REQUEST_WRITE, .table = TABLE_CATALOG, .opcode = opcode};
    buf_put(requests, &request, sizeof request);
    return &BUF_ITEMS(*requests, struct request)[BUF_COUNT(*requests, struct request) - 1].body;
}

/* A partition splits at one point at a time, so each is halved. Returns whether a boundary is missing. */
static bool plan_splits(const struct catalog *c, uint32_t rows, const struct point *wanted, size_t count,
                        struct buf *requests)
{
    struct catalog_partition p;
    bool lacks_any = false;
    size_t end = 0;
    for (struct catalog_at at = {0}; catalog_each_of(c, rows, &at, &p);) {
        size_t first = end + (end < count && point_equal(&wanted[end], &p.lo));
        for (end = first; end < count && point_compare(&wanted[end], &p.hi) < 0;) end++;
        lacks_any = lacks_any || first != end;
        if (first != end && is_at_rest(&p))
            catalog_op_split(add_request(requests, CATALOG_SPLIT), p.epoch, p.id, &wanted[(first + end) / 2], true);
    }
    return lacks_any;
}

/* Returns whether a boundary is left over. */
static bool plan_merges(const struct catalog *c, uint32_t rows, const struct point *wanted, size_t count,
                        struct buf *requests)
{
    struct catalog_partition p;
    uint64_t left_id = 0, left_epoch = 0; /* of the partition before, if it is free to merge */
    bool has_any = false;
    size_t next = 0;
    for (struct catalog_at at = {0}; catalog_each_of(c, rows, &at, &p);) {
        bool is_wanted = next < count && point_equal(&wanted[next], &p.lo);
        bool is_left_over = !is_wanted && run_border_node(&p.lo) != 0;
        bool merges = is_left_over && left_id != 0 && is_at_rest(&p);
        if (merges) catalog_op_merge(add_request(requests, CATALOG_MERGE), left_epoch, left_id, MERGE_WANT);
        next += is_wanted;
        has_any = has_any || is_left_over;
        left_id = !merges && is_at_rest(&p) ? p.id : 0;
        left_epoch = p.epoch;
    }
    return has_any;
}

/* The planner withdraws a merge while one of its nodes is down. */
static bool misses_a_node(const struct data *d, const struct catalog *c)
{
    for (const struct catalog_node *node = c->nodes; node < c->nodes + c->node_count; node++)
        if (stays(c, node) && gate_node_is_down(d->gate, node->id)) return true;
    return false;
}

bool runs_approach(struct data *d, uint32_t table, const struct point *wanted, size_t count)
{
    const struct catalog *c = gate_catalog(d->gate);
    const struct catalog_table *t = gate_table(d->gate, table);
    struct buf requests = {0}, answer = {0};
    if (t == NULL || !catalog_may_split(c, t) || misses_a_node(d, c) || moves_held(c)) return false;
    bool has_work = plan_splits(c, t->rows, wanted, count, &requests) ||
                    plan_merges(c, t->rows, wanted, count, &requests);
    for (size_t i = 0; i < BUF_COUNT(requests, struct request); i++) {
        struct request *request = &BUF_ITEMS(requests, struct request)[i];
        struct error ignored;
        has_work = has_work && request_run(d, request, &answer, &ignored) == ST_OK;
        buf_deinit(&request->body);
    }
    buf_deinit(&requests);
    buf_deinit(&answer);
    return has_work;
}
