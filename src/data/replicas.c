/* replicas.c - see replicas.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/replicas.h"

#include "base/mem.h"
#include "data/bulk/transfer.h"
#include "data/data_internal.h"
#include "model/catalog/catalog.h"
#include "model/result.h"
#include "router/admin/table_change.h"

#define ROUND_NS NS_PER_S /* of one request; between two, a cancel or a stop is noticed */

static enum status await_partition(struct data_session *s, uint32_t table, struct point at, unsigned count,
                                   uint64_t deadline_ns, struct error *err)
{
    for (;;) {
        uint64_t now_ns = env_now_ns(s->data->env);
        if (now_ns >= deadline_ns)
            return error_set(err, ST_TIMEOUT, "fewer than %u replicas hold the write so far", count);
        struct request request = {.kind = REQUEST_WAIT,
                                  .table = table,
                                  .at = at,
                                  .wait_count = count - 1, /* beside the leader */
                                  .timeout_ns = MIN(deadline_ns - now_ns, ROUND_NS)};
        struct buf answer = {0};
        struct result followers = {0};
        enum status st = request_run(s->data, &request, &answer, err);
        struct reader in = reader_of(buf_view(&answer));
        bool enough = st == ST_OK && result_next(&in, &followers) && followers.number + 1 >= count;
        buf_deinit(&answer);
        buf_deinit(&request.body);
        if (enough) return ST_OK;
        st = data_sleep(s, 10 * NS_PER_MS, err);
        if (st != ST_OK) return st;
    }
}

enum status data_await_replicas(struct data_session *s, uint32_t table, unsigned count, uint64_t timeout_ns,
                                struct error *err)
{
    uint64_t deadline_ns = env_now_ns(s->data->env) + timeout_ns;
    struct gate_map map;
    gate_map(s->data->gate, table, &map);
    for (size_t i = 0; i < map.partition_count; i++)
        if (map.partitions[i].replica_count < count)
            return error_set(err, ST_UNSUPPORTED, "the data has %u replicas, not %u", map.partitions[i].replica_count,
                             count);
    /* A copy, as the map is borrowed only until the fiber waits. */
    struct gate_partition *all = mem_copy(map.partitions, map.partition_count * sizeof *all);
    enum status st = ST_OK;
    for (size_t i = 0; i < map.partition_count && st == ST_OK; i++)
        if (count > all[i].replica_count / 2u + 1) st = await_partition(s, table, all[i].lo, count, deadline_ns, err);
    mem_free(all);
    return st;
}

enum status data_want_replicas(struct data_session *s, uint32_t table, unsigned count, unsigned former_count,
                               struct error *err)
{
    const struct catalog_table *found = gate_table(s->data->gate, table);
    ASSERT(count <= TABLE_REPLICAS_MAX);
    if (found == NULL) return table_unknown(s->data, table, err);
    unsigned has = found->is.replicas, usual = gate_table(s->data->gate, TABLE_DEFAULT)->is.replicas;
    unsigned wanted = MAX(count, has == former_count ? MIN(has, usual) : has);
    if (wanted == has) return ST_OK;
    struct table_change change = {
        .verb = TABLE_ALTER, .definition = found->is, .given = 1u << TABLE_OPTION_REPLICAS, .if_epoch = found->epoch};
    change.definition.replicas = (uint8_t)wanted;
    return data_change_table(s, &change, err);
}
