/* leader_times.c - see leader_times.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The nodes that have the tables' replicas would not be enough to ask. A commit may be decided in any other table, and is acknowledged
 * before these have logged its timestamp. A leader knows of such a commit by its record, and answers once that is resolved.
 *
 * Each leader gives two times: that of its last applied entry, and its own, above which it and its successors stamp. The snapshot must
 * not be below any of the first. If it is not above any of the second, nobody has to be raised. Otherwise the leaders that lag are asked
 * for a proof (model/txn/txn_proof.h), which they give once they have reached the snapshot. */
#include "data/txn/leader_times.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/txn/rounds.h"

#define PATIENCE_NS (500 * NS_PER_MS) /* then a round takes over, which can do without a partition */

struct leader {
    struct txn_address address;
    struct point hi;
    hlc_t applied, time;
};

static bool is_up(const struct gate_map *map, uint64_t node_id)
{
    for (size_t i = 0; i < map->node_count; i++)
        if (map->nodes[i].node_id == node_id) return map->nodes[i].up;
    return false;
}

/* False if the tables have as many partitions as the cluster has nodes, or a replica on each node, or a partition without a leader. */
static bool list_leaders(struct data *d, const uint32_t *tables, size_t count, struct buf *out)
{
    struct buf nodes = {0};
    bool are_few = count != 0;
    for (size_t i = 0; are_few && i < count; i++) {
        struct table_ref table;
        struct gate_map map;
        are_few = table_ref_of(d, tables[i], &table, NULL) == ST_OK && !table.global;
        gate_map(d->gate, tables[i], &map);
        are_few = are_few && map.partition_count != 0 &&
                  BUF_COUNT(*out, struct leader) + map.partition_count < map.node_count;
        for (const struct gate_partition *p = map.partitions; are_few && p < map.partitions + map.partition_count;
             p++) {
            for (const uint64_t *node = p->replica_nodes; node < p->replica_nodes + p->replica_count; node++)
                if (!nodes_have(&nodes, *node)) buf_put(&nodes, node, sizeof *node);
            are_few = BUF_COUNT(nodes, uint64_t) < map.node_count && is_up(&map, p->leader_node);
            if (are_few) buf_put(out, &(struct leader){table_address(&table, &p->lo), p->hi}, sizeof(struct leader));
        }
    }
    buf_deinit(&nodes);
    return are_few;
}

/* False if one has not answered for all of its range, which a split may have shortened. */
static bool ask(struct data_session *s, struct leader *leaders, size_t count, struct txn_header header)
{
    struct call *calls = mem_alloc(count * sizeof *calls);
    bool have_answered = true;
    for (size_t i = 0; i < count; i++) {
        call_init(&calls[i], &leaders[i].address, TXN_OP_TIME, header);
        calls[i].request.timeout_ns = PATIENCE_NS;
    }
    calls_run(s->data, calls, count);
    for (size_t i = 0; i < count; i++) {
        const struct call *c = &calls[i];
        have_answered = have_answered && c->status == ST_OK && c->answer.verdict == VERDICT_OK &&
                        point_compare(&c->request.seen_hi, &leaders[i].hi) >= 0;
        leaders[i].applied = c->request.consistency.got.ts;
        leaders[i].time = c->answer.number;
        call_deinit(&calls[i]);
    }
    mem_free(calls);
    return have_answered;
}

static hlc_t ask_and_raise(struct data_session *s, struct leader *leaders, size_t count, bool raises)
{
    uint64_t flags = MUTATION("leader_times_pass_records") ? TXN_FLAG_PROOF : 0;
    if (!ask(s, leaders, count, (struct txn_header){.owner = 1, .above = s->token, .flags = flags})) return 0;
    hlc_t time = UINT64_MAX;
    size_t lagging = 0;
    for (size_t i = 0; i < count; i++) time = MIN(time, leaders[i].time);
    time = MAX(time, s->token);
    for (size_t i = 0; i < count && !MUTATION("leader_times_miss_entries"); i++) time = MAX(time, leaders[i].applied);
    for (size_t i = 0; raises && i < count && !MUTATION("txn_leaders_not_raised"); i++)
        if (leaders[i].time < time) leaders[lagging++] = leaders[i];
    struct txn_header proof = {.owner = 1, .above = time, .flags = TXN_FLAG_PROOF};
    return lagging == 0 || ask(s, leaders, lagging, proof) ? time : 0;
}

hlc_t leader_times_ask(struct data_session *s, const uint32_t *tables, size_t count, bool raises)
{
    struct buf leaders = {0};
    hlc_t time = 0;
    if (list_leaders(s->data, tables, count, &leaders))
        time = ask_and_raise(s, BUF_ITEMS(leaders, struct leader), BUF_COUNT(leaders, struct leader), raises);
    buf_deinit(&leaders);
    return time;
}
