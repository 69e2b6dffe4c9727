/* follow.c - see follow.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/plan/follow.h"

#include "base/mem.h"
#include "base/mutation.h"

struct choice {
    uint64_t node;
    uint64_t ends_ns;   /* UINT64_MAX while the latest report names the node */
    uint64_t rested_ns; /* no other node is chosen before */
};

void follow_deinit(struct follow *f)
{
    uint64_t id;
    void *choice;
    for (size_t i = 0; map_each(&f->choices, &i, &id, &choice);) mem_free(choice);
    map_deinit(&f->choices);
}

void follow_hear(struct follow *f, struct plan_report *report, uint64_t now_ns)
{
    struct choice *choice = map_get(&f->choices, report->partition_id);
    uint64_t named = report->demand.clients_node;
    if (choice == NULL && named == 0) return;
    if (choice == NULL) map_set(&f->choices, report->partition_id, choice = mem_zalloc(sizeof *choice));
    if (named != 0 && (now_ns >= choice->rested_ns || MUTATION("leader_does_not_rest"))) choice->node = named;
    if (named != choice->node) {
        choice->ends_ns = MIN(choice->ends_ns, now_ns + FOLLOW_REST_NS);
        report->demand.clients_node = choice->node;
        report->demand.clients_seconds = 0;
        return;
    }
    choice->ends_ns = UINT64_MAX;
    /* The rest begins with the last report of the leader that has to go, however long the transfer waits. */
    if (named != store_addr_node(report->leader)) choice->rested_ns = now_ns + FOLLOW_REST_NS;
}

bool follow_tick(struct follow *f, struct leads *reports, uint64_t now_ns)
{
    struct buf ended = {0};
    uint64_t id;
    void *value;
    for (size_t i = 0; map_each(&f->choices, &i, &id, &value);)
        if (now_ns >= ((struct choice *)value)->ends_ns) buf_put_u64(&ended, id);
    for (size_t at = 0; at < ended.n; at += 8) {
        struct plan_report report;
        id = get_u64(ended.p + at);
        mem_free(map_remove(&f->choices, id));
        if (leads_get(reports, id, &report) == NULL) continue;
        report.demand.clients_node = report.demand.clients_seconds = 0;
        leads_put(reports, &report);
    }
    bool changed = ended.n != 0;
    buf_deinit(&ended);
    return changed;
}
