/* demand.c - see demand.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/load/demand.h"

#include "base/mutation.h"
#include "model/txn/txn.h"

void demand_init(struct demand *d, uint64_t self_node, uint64_t now_ns)
{
    *d = (struct demand){.self_node = self_node, .second_ns = now_ns};
}

/* The node that sent more than half of this second's requests; 0: none did. */
static uint64_t find_majority(const struct demand *d, uint32_t *out_requests)
{
    uint32_t local = d->requests;
    for (size_t i = 0; i < ARRAY_COUNT(d->remote); i++) {
        *out_requests = d->remote[i].requests;
        if (*out_requests > d->requests / 2) return d->remote[i].node;
        local -= MIN(local, *out_requests);
    }
    *out_requests = local;
    return local > d->requests / 2 ? d->self_node : 0;
}

static void count_second(struct demand *d)
{
    uint32_t its = 0;
    uint64_t node = find_majority(d, &its);
    if (node != d->majority_node && !MUTATION("clients_counted_across_nodes")) d->majority_seconds = 0;
    d->majority_node = node;
    d->recent[d->majority_seconds % DEMAND_SECONDS].its = its;
    d->recent[d->majority_seconds % DEMAND_SECONDS].all = d->requests;
    d->majority_seconds++;
}

static void end_second(struct demand *d)
{
    if (d->requests >= DEMAND_REQUESTS_MIN) count_second(d);
    d->requests = 0;
    memset(d->remote, 0, sizeof d->remote);
    d->commits /= 2;
    d->prepares /= 2;
    d->sampled /= 2;
    d->spanning /= 2;
    d->second_ns += NS_PER_S;
}

static void pass_time(struct demand *d, uint64_t now_ns)
{
    enum { HALVINGS_ALL = 32 };
    for (unsigned i = 0; i < HALVINGS_ALL && now_ns >= d->second_ns + NS_PER_S; i++) end_second(d);
    if (now_ns >= d->second_ns + NS_PER_S) d->second_ns = now_ns;
}

void demand_count(struct demand *d, uint64_t now_ns, const struct op *op)
{
    pass_time(d, now_ns);
    d->requests++;
    if (op->opcode != TXN_OP_COMMIT && op->opcode != TXN_OP_PREPARE) return;
    struct reader body = reader_of(op->body);
    struct txn_header header;
    bool has_others = false; /* the decider of such a transaction gets no PREPARE, but its COMMIT makes a record */
    if (txn_header_get(&body, &header)) txn_items_of(op->opcode, body, &has_others);
    ++*(has_others ? &d->prepares : &d->commits);
}

void demand_note_sender(struct demand *d, uint64_t node)
{
    size_t i = 0;
    if (node == d->self_node) return;
    while (i < DEMAND_NODES && d->remote[i].node != node && d->remote[i].node != 0) i++;
    if (i < DEMAND_NODES) d->remote[i].node = node;
    d->remote[i].requests++;
}

static bool has_two_thirds(const struct demand *d)
{
    uint64_t its = 0, all = 0;
    for (size_t i = 0; i < DEMAND_SECONDS; i++) {
        its += d->recent[i].its;
        all += d->recent[i].all;
    }
    return 3 * its >= 2 * all;
}

struct demand_summary demand_summarize(struct demand *d, uint64_t now_ns)
{
    pass_time(d, now_ns);
    if (now_ns >= d->run_ns + DEMAND_LOAD_NS) d->run_ns = 0;
    struct demand_summary summary = {.commits = d->commits, .prepares = d->prepares, .loading = d->run_ns != 0};
    if (d->majority_node != 0 && d->majority_seconds >= DEMAND_SECONDS && has_two_thirds(d)) {
        summary.clients_node = d->majority_node;
        summary.clients_seconds = (uint32_t)MIN(d->majority_seconds, DEMAND_SECONDS_MAX);
    }
    return summary;
}
