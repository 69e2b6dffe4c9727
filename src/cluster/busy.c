/* busy.c - moving averages of the partitions' CPU time.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/busy.h"

#include "base/mem.h"

#define AVERAGE_SECONDS 32
#define IDLE_SECONDS    4 /* longer than a new leader takes to report its load */

struct average {
    double us;
    uint64_t reported_us;
    unsigned seconds, idle_seconds;
};

void busy_deinit(struct busy *b)
{
    uint64_t id;
    void *a;
    for (size_t i = 0; map_each(&b->averages, &i, &id, &a);) mem_free(a);
    map_deinit(&b->averages);
}

uint64_t busy_hear(struct busy *b, uint64_t partition_id, uint64_t us)
{
    us = MIN(us, UINT32_MAX); /* it came over the network, and has to survive a double */
    struct average *a = map_get(&b->averages, partition_id);
    if (a == NULL && us == 0) return 0;
    if (a == NULL) {
        a = mem_zalloc(sizeof *a);
        a->us = (double)us;
        map_set(&b->averages, partition_id, a);
    }
    a->reported_us = us;
    return (uint64_t)a->us;
}

/* False: it is idle. */
static bool advance(struct average *a)
{
    if (a->reported_us == 0) return ++a->idle_seconds < IDLE_SECONDS;
    a->idle_seconds = 0;
    a->seconds = MIN(a->seconds + 1, AVERAGE_SECONDS);
    a->us += ((double)a->reported_us - a->us) / a->seconds;
    return true;
}

bool busy_tick(struct busy *b, struct leads *reports, uint64_t now_ns)
{
    struct map kept = {0};
    bool changed = false;
    uint64_t id;
    void *value;
    if (now_ns < b->due_ns) return false;
    b->due_ns = now_ns + NS_PER_S;
    for (size_t i = 0; map_each(&b->averages, &i, &id, &value);) {
        struct average *a = value;
        struct plan_report r;
        bool known = leads_get(reports, id, &r) != NULL, lives = known && advance(a);
        r.busy = lives ? (uint64_t)a->us : 0;
        if (known) changed |= leads_put(reports, &r);
        if (lives) map_set(&kept, id, a);
        else mem_free(a);
    }
    map_deinit(&b->averages);
    b->averages = kept;
    return changed;
}
