/* all_replicas.c - a commit that is answered only when every voting replica of its partitions has applied it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The commit is resolved first, so each partition's log holds its rows. Then, for each partition:
 *
 * 1. The leader waits until all voters have its log on disk, and names them. The catalog could not: it may lag, and it also lists
 *    replicas that are still being filled.
 * 2. Each voter answers a read that lacks no committed entry. So it has applied the rows, and can serve them without a leader.
 *
 * A replica that restarts loses what it had applied, but not its log. It serves nothing until it has caught up (near.c). */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/replicas.h"
#include "model/result.h"
#include "replica/replica.h"

#define READ_PAUSE_NS (2 * NS_PER_MS)

struct awaited_span {
    struct table_ref table;
    struct point lo, hi;
};

static uint64_t find_down_replica(struct data *d, const struct txn_address *address)
{
    struct gate_map map;
    gate_map(d->gate, address->table, &map);
    const struct gate_partition *partition = gate_partition_of(d->gate, address->table, &address->at);
    for (size_t n = 0; partition != NULL && n < map.node_count; n++)
        for (size_t r = 0; !map.nodes[n].up && r < partition->replica_count; r++)
            if (partition->replica_nodes[r] == map.nodes[n].node_id) return map.nodes[n].node_id;
    return 0;
}

void all_replicas_add(struct txn *t, const struct table_ref *table, const struct point *lo, const struct point *hi)
{
    for (size_t i = 0; i < BUF_COUNT(t->commit.awaited, struct awaited_span); i++) {
        const struct awaited_span *known = &BUF_ITEMS(t->commit.awaited, struct awaited_span)[i];
        if (known->table.id == table->id && point_compare(&known->lo, lo) <= 0 && point_compare(hi, &known->hi) <= 0)
            return;
    }
    buf_put(&t->commit.awaited, &(struct awaited_span){*table, *lo, *hi}, sizeof(struct awaited_span));
}

enum status txn_reach_all_replicas(struct data_session *s, uint32_t table_id, struct data_range also, struct error *err)
{
    struct txn *t = s->txn;
    struct table_ref table;
    ASSERT(t != NULL && also.hi.n != 0);
    for (size_t i = 0; i < BUF_COUNT(t->beat.sites, struct site); i++) {
        const struct site *site = &BUF_ITEMS(t->beat.sites, struct site)[i];
        uint64_t down = find_down_replica(s->data, &site->address);
        if (down != 0)
            return error_set(err, ST_UNAVAILABLE, "the write needs all replicas, and node %llu is down",
                             (unsigned long long)down);
        /* Also if nothing is written: it may repeat a write that has not reached all replicas. */
        enum status st = txn_table(t, site->address.table, &table, err);
        if (st != ST_OK) return st;
        all_replicas_add(t, &table, &site->lo, &site->hi);
    }
    enum status st = txn_table(t, table_id, &table, err);
    if (st != ST_OK) return st;
    struct point lo = table_point(&table, also.lo), hi = table_point(&table, also.hi);
    struct partition_ref first = table_partition(s->data, &table, &lo);
    all_replicas_add(t, &table, &first.lo, point_compare(&hi, &first.hi) > 0 ? &hi : &first.hi);
    t->commit.resolves_first = true;
    return ST_OK;
}

/* ---- after the commit ---- */

/* Gives the voters' nodes, as uint64_t, and when the request's time ends. */
static bool await_disks(struct data *d, const struct txn_address *to, struct buf *out_nodes, uint64_t *out_deadline_ns)
{
    struct request request = {.kind = REQUEST_WAIT, .table = to->table, .at = to->at, .wait_count = WAIT_FOR_VOTERS};
    struct buf answer = {0};
    struct error ignored;
    struct result item;
    enum status st = request_run(d, &request, &answer, &ignored);
    struct reader in = reader_of(buf_view(&answer));
    bool held = st == ST_OK && result_next(&in, &item) && item.tag == 'a';
    while (held && reader_left(&in) > 0 && result_next(&in, &item))
        buf_put(out_nodes, &(uint64_t){(uint64_t)item.number}, sizeof(uint64_t));
    *out_deadline_ns = request.deadline_ns;
    buf_deinit(&answer);
    buf_deinit(&request.body);
    return held && out_nodes->n > 0;
}

/* Leaves the nodes that have not answered for themselves; the router asks the leader in their place. Lowers *end to where the
 * partition ends on the others. */
static void read_from_each(struct data *d, const struct txn_address *to, struct buf *nodes, struct point *end)
{
    uint64_t *ids = BUF_ITEMS(*nodes, uint64_t);
    size_t count = BUF_COUNT(*nodes, uint64_t), left = 0;
    struct call *calls = mem_alloc(count * sizeof *calls);
    for (size_t i = 0; i < count; i++) {
        call_init(&calls[i], to, TXN_OP_TIME, (struct txn_header){.owner = 1});
        calls[i].request.consistency.level = (struct level){.kind = LEVEL_BOUNDED, .entries = 0};
        calls[i].request.near_node = MUTATION("all_replicas_only_on_disk") ? 0 : ids[i];
    }
    calls_run(d, calls, count);
    for (size_t i = 0; i < count; i++) {
        const struct request *read = &calls[i].request;
        bool applied = calls[i].status == ST_OK && calls[i].answer.verdict == VERDICT_OK &&
                       (read->consistency.got.node_id == ids[i] || MUTATION("all_replicas_only_on_disk")) &&
                       point_compare(&read->seen_hi, &to->at) > 0;
        if (!applied) ids[left++] = ids[i];
        else if (point_compare(&read->seen_hi, end) < 0) *end = read->seen_hi;
        call_deinit(&calls[i]);
    }
    nodes->n = left * sizeof *ids;
    mem_free(calls);
}

/* Waits for the partition that has the start of the span, and moves that start to the partition's end. */
static bool await_first_partition(struct data_session *s, struct awaited_span *span)
{
    struct txn_address to = table_address(&span->table, &span->lo);
    struct buf nodes = {0};
    struct error ignored;
    uint64_t deadline_ns;
    bool ok = await_disks(s->data, &to, &nodes, &deadline_ns);
    span->lo = span->hi;
    while (ok) {
        read_from_each(s->data, &to, &nodes, &span->lo);
        if (nodes.n == 0) break;
        ok = env_now_ns(s->data->env) < deadline_ns && data_sleep(s, READ_PAUSE_NS, &ignored) == ST_OK;
    }
    buf_deinit(&nodes);
    return ok;
}

bool all_replicas_have_applied(struct data_session *s, const struct table_ref *table, const struct point *lo,
                               const struct point *hi)
{
    struct awaited_span span = {*table, *lo, *hi};
    bool ok = true;
    while (ok && point_compare(&span.lo, &span.hi) < 0) ok = await_first_partition(s, &span);
    return ok;
}

enum status all_replicas_await(struct data_session *s, struct error *err)
{
    bool ok = !s->txn->commit.unresolved;
    for (size_t i = 0; ok && i < BUF_COUNT(s->txn->commit.awaited, struct awaited_span); i++) {
        struct awaited_span *span = &BUF_ITEMS(s->txn->commit.awaited, struct awaited_span)[i];
        ok = all_replicas_have_applied(s, &span->table, &span->lo, &span->hi);
    }
    return ok ? ST_OK
              : error_set(err, ST_OUTCOME_UNKNOWN, "the write is committed, but not all replicas have confirmed it");
}
