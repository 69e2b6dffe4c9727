/* placement.c - which nodes should hold a chunk's fragments, and the next step towards that.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/chunk/placement.h"

#include <math.h>

#include "base/hash.h"
#include "base/mem.h"

struct member *members_find(const struct members *m, uint64_t id)
{
    size_t low = 0, high = m->count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (m->nodes[middle].id < id) low = middle + 1;
        else high = middle;
    }
    return low < m->count && m->nodes[low].id == id ? &m->nodes[low] : NULL;
}

size_t members_active(const struct members *m)
{
    size_t count = 0;
    for (size_t i = 0; i < m->count; i++) count += m->nodes[i].state == MEMBER_ACTIVE;
    return count;
}

void members_follow_layout(struct members *m, struct layout layout)
{
    bool home_has_nodes = false;
    m->by_region = layout.survives_region;
    m->home = layout.home;
    for (size_t i = 0; layout.home != 0 && i < m->count; i++)
        home_has_nodes = home_has_nodes || (m->nodes[i].region == layout.home && m->nodes[i].state == MEMBER_ACTIVE);
    for (size_t i = 0; home_has_nodes && !layout.survives_region && i < m->count; i++)
        if (m->nodes[i].region != layout.home && m->nodes[i].state == MEMBER_ACTIVE)
            m->nodes[i].state = MEMBER_DRAINING;
}

size_t members_region_share(const struct members *m, struct layout layout)
{
    return !m->by_region ? layout_slots(layout) : layout_is_coded(layout) ? layout.parity : MAX(layout.parity / 2u, 1u);
}

struct candidate {
    const struct member *member;
    double score;
    size_t zone_uses;   /* how many nodes of its zone are ranked already */
    size_t region_cost; /* twice as many as of its region, and 1 if that is not the home; 0 if regions do not count */
};

static bool is_better(const struct candidate *a, const struct candidate *b)
{
    if (a->region_cost != b->region_cost) return a->region_cost < b->region_cost;
    return a->zone_uses != b->zone_uses ? a->zone_uses < b->zone_uses : a->score > b->score;
}

/* With this score a node comes first in proportion to its capacity. */
static double score_of(const struct member *m, uint64_t block)
{
    double uniform = ((double)(hash_u64(block ^ hash_u64(m->id)) >> 12) + 0.5) / (double)((uint64_t)1 << 52);
    return m->capacity / -log(uniform);
}

size_t placement_rank(const struct members *m, struct chunk_id id, const struct member *out[PLACEMENT_RANKED_MAX])
{
    uint64_t block = hash64(bytes_of(id.blob.bytes, sizeof id.blob.bytes), id.index / PLACEMENT_BLOCK_CHUNKS);
    struct candidate *candidates = mem_alloc((m->count + 1) * sizeof *candidates);
    size_t left = 0, ranked = 0;
    for (const struct member *node = m->nodes; node < m->nodes + m->count; node++)
        if (node->state == MEMBER_ACTIVE && !node->lost)
            candidates[left++] = (struct candidate){node, score_of(node, block), 0,
                                                    m->by_region && node->region != m->home};
    while (left > 0 && ranked < PLACEMENT_RANKED_MAX) {
        struct candidate *best = candidates;
        for (struct candidate *c = candidates + 1; c < candidates + left; c++)
            if (is_better(c, best)) best = c;
        const struct member *chosen = out[ranked++] = best->member;
        *best = candidates[--left];
        for (struct candidate *c = candidates; c < candidates + left; c++) {
            c->zone_uses += c->member->zone == chosen->zone;
            if (m->by_region && c->member->region == chosen->region) c->region_cost += 2;
        }
    }
    mem_free(candidates);
    return ranked;
}

struct survey {
    const struct members *members;
    const struct chunk_row *row;
    size_t slots, ranked_count;
    const struct member *ranked[PLACEMENT_RANKED_MAX];
    bool filled[LAYOUT_SLOTS_MAX]; /* its fragment is good, or on a node that may yet come back */
};

static size_t fragments_on(const struct survey *s, uint64_t node)
{
    size_t count = 0;
    for (size_t slot = 0; slot < s->slots; slot++) count += s->filled[slot] && s->row->holders[slot].node == node;
    return count;
}

/* The best of the first `among` ranked nodes that takes writes and holds no more than `most` fragments; 0: none. */
static uint64_t find_target(const struct survey *s, size_t among, size_t most)
{
    for (size_t i = 0; i < MIN(among, s->ranked_count); i++)
        if (member_takes_writes(s->ranked[i]) && fragments_on(s, s->ranked[i]->id) <= most) return s->ranked[i]->id;
    return 0;
}

static bool is_preferred(const struct survey *s, uint64_t node)
{
    for (size_t i = 0; i < MIN(s->slots, s->ranked_count); i++)
        if (s->ranked[i]->id == node) return true;
    return false;
}

static bool has_replica_that_stays(const struct survey *s, const enum fragment_health *health)
{
    for (size_t slot = 0; slot < s->slots; slot++)
        if (s->filled[slot] && health[slot] == FRAGMENT_GOOD &&
            members_find(s->members, s->row->holders[slot].node)->state != MEMBER_REMOVED)
            return true;
    return false;
}

/* Where a good fragment should go instead; 0: it stays. */
static uint64_t move_target(const struct survey *s, const struct member *holder)
{
    if (holder->state == MEMBER_ACTIVE && fragments_on(s, holder->id) == 1)
        return is_preferred(s, holder->id) ? 0 : find_target(s, s->slots, 0);
    uint64_t target = find_target(s, s->ranked_count, 0);
    bool may_share = holder->state == MEMBER_REMOVED && layout_is_coded(s->row->layout);
    for (size_t most = 1; target == 0 && may_share && most < s->slots; most++)
        target = find_target(s, s->ranked_count, most);
    return target;
}

struct placement_step placement_next(const struct members *m, struct chunk_id id, const struct chunk_row *row,
                                     const enum fragment_health health[LAYOUT_SLOTS_MAX])
{
    struct survey s = {.members = m, .row = row, .slots = layout_slots(row->layout)};
    struct placement_step step = {0};
    bool coded = layout_is_coded(row->layout);
    s.ranked_count = placement_rank(m, id, s.ranked);
    for (size_t slot = 0; slot < s.slots; slot++) {
        const struct member *holder = members_find(m, row->holders[slot].node);
        if (holder == NULL) continue;
        bool may_return = health[slot] == FRAGMENT_UNKNOWN && !holder->lost &&
                          (holder->reachable || holder->state != MEMBER_REMOVED);
        s.filled[slot] = health[slot] == FRAGMENT_GOOD || may_return;
        step.good += health[slot] == FRAGMENT_GOOD;
    }
    size_t shared = 0; /* fragments that would be lost together with another */
    for (size_t slot = 0; slot < s.slots; slot++)
        shared += s.filled[slot] && fragments_on(&s, row->holders[slot].node) > 1;
    step.degraded = shared != 0 || step.good < (coded ? s.slots : MIN(s.slots, members_active(m)));
    for (step.slot = 0; step.slot < s.slots; step.slot++) {
        if (s.filled[step.slot]) continue;
        step.node = find_target(&s, s.ranked_count, 0);
        step.kind = STEP_REPAIR;
        if (step.node != 0) return step;
    }
    for (step.slot = 0; step.slot < s.slots; step.slot++) {
        if (!s.filled[step.slot] || health[step.slot] != FRAGMENT_GOOD) continue;
        const struct member *holder = members_find(m, row->holders[step.slot].node);
        step.node = move_target(&s, holder);
        step.kind = step.node != 0 ? STEP_MOVE : STEP_RELEASE;
        if (step.node != 0) return step;
        bool nowhere_to_go = holder->state == MEMBER_REMOVED && step.good > members_active(m);
        if (!coded && nowhere_to_go && has_replica_that_stays(&s, health)) return step;
    }
    step.kind = STEP_NONE;
    return step;
}
