/* busy.c - moving averages of the partitions' CPU time.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cluster/plan/busy.h"

#include "base/mem.h"

#define AVERAGE_SECONDS 64
#define IDLE_SECONDS    4   /* longer than a new leader takes to report its load */
#define FIRST_SECONDS   2   /* in which a new leader of meta hears of the load that was there before it */
#define SETTLED_PART    4   /* of the reported load, that the averages have reached: 18 s after a start from idle */
#define TRIFLE_US       100 /* of an idle partition: not worth an entry */

struct average {
    double us;
    uint32_t reported_us, shown_us;
    unsigned idle_seconds;
};

void busy_deinit(struct busy *b)
{
    uint64_t id;
    void *a;
    for (size_t i = 0; map_each(&b->averages, &i, &id, &a);) mem_free(a);
    map_deinit(&b->averages);
    *b = (struct busy){0};
}

uint64_t busy_hear(struct busy *b, uint64_t partition_id, uint64_t us)
{
    /* Its load is the balancer's own work: each leader that left meta's node would be a reason for the next to leave. */
    if (partition_id == PARTITION_META) return 0;
    us = MIN(us, UINT32_MAX); /* it came over the network, and has to survive a double */
    struct average *a = map_get(&b->averages, partition_id);
    if (a == NULL && us == 0) return 0;
    if (a == NULL) {
        a = mem_zalloc(sizeof *a);
        if (b->seconds <= FIRST_SECONDS) a->us = a->shown_us = (uint32_t)us;
        map_set(&b->averages, partition_id, a);
    }
    a->reported_us = (uint32_t)us;
    return a->shown_us;
}

static bool is_idle(const struct average *a) { return a->idle_seconds == IDLE_SECONDS; }

struct totals {
    double us, reported_us;
    bool idle;
};

static struct totals advance(struct busy *b)
{
    struct totals all = {.idle = true};
    uint64_t id;
    void *value;
    b->seconds++;
    for (size_t i = 0; map_each(&b->averages, &i, &id, &value);) {
        struct average *a = value;
        a->idle_seconds = a->reported_us != 0 ? 0 : MIN(a->idle_seconds + 1, IDLE_SECONDS);
        if (a->reported_us != 0 || is_idle(a)) a->us += (a->reported_us - a->us) / AVERAGE_SECONDS;
        all.us += a->us;
        all.reported_us += a->reported_us;
        all.idle = all.idle && is_idle(a);
    }
    return all;
}

bool busy_tick(struct busy *b, struct leads *reports, uint64_t now_ns)
{
    struct map kept = {0};
    bool changed = false;
    uint64_t id;
    void *value;
    if (now_ns < b->due_ns) return false;
    b->due_ns = now_ns + NS_PER_S;
    struct totals all = advance(b);
    for (size_t i = 0; map_each(&b->averages, &i, &id, &value);) {
        struct average *a = value;
        struct plan_report r;
        bool known = leads_get(reports, id, &r) != NULL;
        bool lives = known && !all.idle && !(is_idle(a) && a->us < TRIFLE_US);
        if (all.us * SETTLED_PART >= all.reported_us) a->shown_us = (uint32_t)a->us;
        r.busy = lives ? a->shown_us : 0;
        if (known) changed |= leads_put(reports, &r);
        if (lives) map_set(&kept, id, a);
        else mem_free(a);
    }
    map_deinit(&b->averages);
    b->averages = kept;
    return changed;
}
