/* batcher.c - see batcher.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/batcher.h"

#include "base/mem.h"
#include "data/data_internal.h"

#define ASK_AGAIN_NS (250 * NS_PER_MS) /* the length of a turn may change meanwhile */

struct lane {
    struct batch_lane name;
    struct data *data;
    size_t committing_members;
    struct list waiting, committing; /* struct batch, oldest first. The last that waits is the one that gathers */
};

struct batch {
    struct link link;
    struct lane *lane;
    struct fiber *fiber; /* NULL: it has not started */
    struct buf members;  /* void * */
    size_t weight;
    bool is_full;
    uint64_t began_ns; /* its commit */
};

static size_t member_count(const struct batch *b) { return BUF_COUNT(b->members, void *); }
static struct batch *batch_of(struct link *k) { return k != NULL ? CONTAINER_OF(k, struct batch, link) : NULL; }

static void wake(const struct batch *b)
{
    if (b != NULL && b->fiber != NULL) fiber_wake(b->fiber);
}

static struct lane *open_lane(struct data *d, const struct batch_lane *name)
{
    struct lane *lane = bytes_map_get(&d->lanes, bytes_of(name, sizeof *name));
    if (lane != NULL) return lane;
    lane = mem_copy(&(struct lane){*name, d}, sizeof *lane);
    list_init(&lane->waiting);
    list_init(&lane->committing);
    bytes_map_add(&d->lanes, bytes_of(&lane->name, sizeof *name), lane);
    return lane;
}

struct batch *batch_join(struct data *d, struct batch_lane lane, void *member, size_t weight, size_t weight_max)
{
    struct lane *open = open_lane(d, &lane);
    struct batch *b = batch_of(list_last(&open->waiting));
    if (b != NULL && (b->weight >= weight_max || member_count(b) == lane.rules->members_max)) {
        b->is_full = true;
        wake(b);
    }
    if (b == NULL || b->is_full) {
        b = mem_copy(&(struct batch){.lane = open}, sizeof *b);
        list_push_back(&open->waiting, &b->link);
    }
    buf_put(&b->members, &member, sizeof member);
    b->weight += weight;
    return member_count(b) == 1 ? b : NULL;
}

/* A few clients should not wait for each other. But once batches have several members, larger ones save more than waiting costs. */
static const struct batch *commit_ahead(struct lane *lane)
{
    return lane->committing_members >= lane->name.rules->overlap_below ? batch_of(list_last(&lane->committing)) : NULL;
}

/* False: the commit ahead has outlasted its turn. */
static bool await_turn(struct batch *b)
{
    struct lane *lane = b->lane;
    const struct batch_rules *rules = lane->name.rules;
    if (rules->turn_ns == NULL) {
        while (!list_empty(&lane->committing) || list_first(&lane->waiting) != &b->link) fiber_suspend();
        return true;
    }
    for (const struct batch *ahead; !b->is_full && (ahead = commit_ahead(lane)) != NULL;) {
        uint64_t now_ns = env_now_ns(lane->data->env);
        uint64_t until_ns = ahead->began_ns + rules->turn_ns(lane->data, BUF_ITEMS(b->members, void *)[0]);
        if (now_ns >= until_ns) return false;
        fiber_suspend_for(MIN(until_ns - now_ns, ASK_AGAIN_NS));
    }
    return true;
}

void batch_run(void *batch)
{
    struct batch *b = batch;
    struct lane *lane = b->lane;
    struct data *d = lane->data;
    ASSERT(b->fiber == NULL && member_count(b) != 0);
    b->fiber = fiber_current();
    bool is_overdue = !await_turn(b);
    link_remove(&b->link);
    list_push_back(&lane->committing, &b->link);
    b->began_ns = env_now_ns(d->env);
    lane->committing_members += member_count(b);
    lane->name.rules->commit(d, BUF_ITEMS(b->members, void *), member_count(b), is_overdue);
    lane->committing_members -= member_count(b);
    link_remove(&b->link);
    buf_deinit(&b->members);
    mem_free(b);
    wake(batch_of(list_first(&lane->waiting)));
    if (list_empty(&lane->waiting) && list_empty(&lane->committing))
        mem_free(bytes_map_remove(&d->lanes, bytes_of(&lane->name, sizeof lane->name)));
}
