/* growth.c - see growth.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Why it settles: a table's goal only rises while it is spread, and never above the number of threads. A group is cut only while it has
 * more than its share by that goal. Groups merge again only after the work has stayed below half of what one thread did, so the
 * merged partition does not saturate that thread. */
#include "cluster/plan/growth.h"

#include <stdlib.h>

#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog_home.h"

#define AVERAGE_SECONDS   8
#define MEASURING_SECONDS 3     /* that a new leader, or the leader of a new interval, needs to know its work */
#define CUTTING_SECONDS   10    /* a cut that can't be made for so long is given up */
#define CALM_SECONDS_MAX  600   /* a spread table is kept from the balancer no longer, whatever merge-after is */
#define ADOPTING_SECONDS  10    /* in which a new metadata leader looks for tables that were spread */
#define SPARE_TENTHS      6     /* a thread that is no busier has time to spare */
#define MANY_READS        10000 /* a second: a table with so much work saturates a thread with … */
#define SHARE_OF_BOUND    10    /* … this fraction of growth_options.busy_us */

struct part {
    uint64_t id, term;
    uint64_t reported_work, reported_us;
    double work, us;    /* averages */
    unsigned measuring; /* seconds until a new leader's reports count */
    bool is_spread;
    uint32_t weight_us;
    /* As of this tick: */
    uint32_t rows;
    uint64_t thread; /* of its leader; 0: it has none */
    uint32_t thread_permille;
    bool is_at_rest, is_loading, has_hot_key;
};

/* One table during a tick. */
struct look {
    const struct plan_input *in;
    const struct growth_options *options;
    const struct map *us_of_threads; /* of all tables */
    struct growth_news *news;
    const struct catalog_table *table;
    struct growth_table *state;
    struct part **parts; /* those with the most work first */
    size_t count;
    double work, us;
    struct map own_us_of_threads;
};

static void free_values(struct map *m)
{
    uint64_t key;
    void *value;
    for (size_t i = 0; map_each(m, &i, &key, &value);) mem_free(value);
    map_deinit(m);
}

void growth_deinit(struct growth *g)
{
    free_values(&g->parts);
    free_values(&g->tables);
    *g = (struct growth){0};
}

void growth_hear(struct growth *g, struct plan_report *report)
{
    struct part *p = map_get(&g->parts, report->partition_id);
    if (p == NULL && report->growth.work != 0 && report->partition_id != PARTITION_META) {
        p = mem_zalloc(sizeof *p);
        *p = (struct part){.id = report->partition_id, .term = report->term};
        map_set(&g->parts, p->id, p);
    }
    report->growth.is_spread = p != NULL && p->is_spread;
    report->growth.weight_us = p != NULL ? p->weight_us : 0;
    if (p == NULL) return;
    if (report->term != p->term) p->measuring = MEASURING_SECONDS;
    p->term = report->term;
    p->reported_work = MIN(report->growth.work, UINT32_MAX); /* they came over the network, and get added up */
    p->reported_us = MIN(report->busy, UINT32_MAX);
}

/* ---- threads ---- */

static const struct plan_threads *threads_of(const struct plan_input *in, uint64_t node_id)
{
    const struct plan_threads *threads = in->threads != NULL ? in->threads(in->ctx, node_id) : NULL;
    return threads != NULL && threads->count != 0 ? threads : NULL;
}

static uint64_t thread_of(const struct plan_input *in, store_addr_t store)
{
    const struct plan_threads *threads = store != 0 ? threads_of(in, store_addr_node(store)) : NULL;
    return threads != NULL ? store_addr(store_addr_node(store), store_addr_store(store) % threads->count) : store;
}

static uint64_t sum_at(const struct map *sums, uint64_t thread) { return (uintptr_t)map_get(sums, thread); }

static void add_at(struct map *sums, uint64_t thread, uint64_t n)
{
    if (thread != 0 && n != 0) map_set(sums, thread, (void *)(uintptr_t)(sum_at(sums, thread) + n));
}

static unsigned spare_threads(const struct plan_threads *threads)
{
    unsigned spare = 0;
    for (uint16_t i = 0; threads != NULL && i < threads->count; i++) spare += threads->tenths[i] <= SPARE_TENTHS;
    return spare;
}

/* The threads that could have replicas of a partition. */
struct room {
    unsigned threads, spare;
    unsigned replicas;
};

static struct room room_for(const struct look *l, const struct catalog_partition *q)
{
    const struct catalog *c = l->in->catalog;
    struct home home = catalog_home_at(c, l->table, &q->lo);
    struct room room = {0};
    for (const struct catalog_node *n = c->nodes; n < c->nodes + c->node_count; n++) {
        const struct plan_threads *threads = threads_of(l->in, n->id);
        enum plan_health health = l->in->health(l->in->ctx, n->id); /* a saturated node may count as slow */
        if (n->state != NODE_UP || threads == NULL || !plan_answers(health)) continue;
        if (home.region[0] != 0 && strcmp(home.region, n->site.region) != 0) continue;
        room.threads += threads->count;
        room.spare += health == PLAN_ALIVE ? spare_threads(threads) : 0;
        for (size_t i = 0; i < q->count; i++)
            room.replicas += q->replicas[i].roles != 0 && store_addr_node(q->replicas[i].store) == n->id;
    }
    /* With a node away, the others must not seem to have room for more groups. */
    room.replicas = MAX(home.region[0] != 0 ? room.replicas : plan_replicas(c, q), 1);
    return room;
}

/* ---- a table's work ---- */

static double share_of(const struct look *l, const struct part *p) { return l->work > 0 ? p->work / l->work : 0; }

static double work_on_thread(const struct look *l, uint64_t thread)
{
    double work = 0;
    for (size_t i = 0; i < l->count; i++) work += l->parts[i]->thread == thread ? l->parts[i]->work : 0;
    return work;
}

/* Is its thread saturated, and mostly by this table? A bulk load ends by itself. The time that replicas measure leaves out the
 * network, which is nearly all that a small request costs. So less of it is enough if there are many requests, or
 * if they wait for one key. */
static bool saturates(const struct look *l, const struct part *p)
{
    uint64_t own_us = sum_at(&l->own_us_of_threads, p->thread), bound_us = l->options->busy_us;
    bool is_full = p->thread_permille >= PLAN_SATURATED_PERMILLE || MUTATION("split_with_room");
    if (p->thread == 0 || !is_full || p->is_loading || 2 * own_us < sum_at(l->us_of_threads, p->thread)) return false;
    if (own_us + 1 >= bound_us) return true;
    return own_us * SHARE_OF_BOUND >= bound_us && (p->has_hot_key || work_on_thread(l, p->thread) >= MANY_READS);
}

/* An index of l->parts; l->count: none saturates its thread. */
static size_t heaviest_saturated(const struct look *l)
{
    size_t i = 0;
    while (i < l->count && !saturates(l, l->parts[i])) i++;
    return i;
}

/* How busy the threads of its leaders are together; 0 if there is only one. */
static uint64_t permille_of_several_threads(const struct look *l)
{
    struct map seen = {0};
    uint64_t permille = 0;
    for (size_t i = 0; i < l->count; i++)
        if (l->parts[i]->thread != 0 && map_set(&seen, l->parts[i]->thread, &seen) == NULL)
            permille += l->parts[i]->thread_permille;
    bool are_several = seen.count > 1;
    map_deinit(&seen);
    return are_several ? permille : 0;
}

static void look_at_parts(struct look *l, bool from_now_on)
{
    for (size_t i = 0; i < l->count; i++) {
        struct part *p = l->parts[i];
        if (from_now_on) {
            p->work = (double)p->reported_work;
            p->us = (double)p->reported_us;
        }
        l->work += p->work;
        l->us += p->us;
        add_at(&l->own_us_of_threads, p->thread, (uint64_t)p->us);
    }
}

/* ---- splits ---- */

/* Into so many parts of equal work, of which this makes the first. False: no cut divides its load. */
static bool find_cut(const struct look *l, const struct part *p, unsigned parts, struct plan_step *out)
{
    const struct catalog *c = l->in->catalog;
    const struct catalog_table *base = catalog_base(c, l->table);
    struct catalog_partition q, twin;
    struct plan_report r;
    if (!catalog_partition(c, p->id, &q) || leads_get(l->in->reports, p->id, &r) == NULL) return false;
    const struct point *at = parts % 3 == 0 && r.growth.third.slot != 0 ? &r.growth.third : &r.cut;
    if (r.growth.knot != KNOT_NONE || point_compare(at, &q.lo) <= 0 || point_compare(at, &q.hi) >= 0) return false;
    *out = (struct plan_step){q.id, q.epoch, *at, parts};
    if (base == NULL) return true;
    /* Boundaries are chosen only for the base table. */
    if (!catalog_twin(c, base, &q, &twin) || !plan_at_rest(&twin, leads_get(l->in->reports, twin.id, &r))) return false;
    out->partition_id = twin.id;
    out->epoch = twin.epoch;
    return true;
}

/* False: no cut helps. If one does, it may still have to wait. A table has one split at a time: each waits for the open commits
 * of its partition, and holds back the decisions for which the other would wait. */
static bool split(const struct look *l, const struct part *p, unsigned parts)
{
    struct growth_news *news = l->news;
    struct plan_step step;
    if (!find_cut(l, p, parts, &step)) return false;
    if (!p->is_at_rest || l->state->measuring != 0) return true;
    if (news->split_count >= MIN(GROWTH_SPLITS_MAX, plan_splits_room(l->in->catalog))) return true;
    news->splits[news->split_count++] = step;
    l->state->measuring = MEASURING_SECONDS;
    l->state->cuts_left -= l->state->cuts_left != 0;
    l->state->saturated = 0;
    return true;
}

/* Into how many groups the goal would cut it. While some are missing, because others have no cut, a little over one is enough. */
static unsigned parts_wanted(const struct look *l, const struct part *p)
{
    double parts = share_of(l, p) * l->state->goal;
    unsigned groups = 0;
    for (size_t i = 0; i < l->count; i++) groups += share_of(l, l->parts[i]) * l->state->goal >= 0.25;
    return parts >= 1.2 && groups < l->state->goal ? MAX((unsigned)(parts + 0.5), 2) : (unsigned)(parts + 0.5);
}

/* False: no cut is left to be made. */
static bool cut_toward_goal(const struct look *l)
{
    for (size_t i = 0; i < l->count && share_of(l, l->parts[i]) * l->state->goal > 1; i++) {
        unsigned parts = parts_wanted(l, l->parts[i]);
        if (parts >= 2 && split(l, l->parts[i], parts)) return true;
    }
    return false;
}

static void begin_cutting(struct growth_table *s, unsigned goal)
{
    s->is_spread = true;
    s->goal = goal;
    s->cutting = CUTTING_SECONDS + goal;
    s->cuts_left = goal;
    s->saturated = 0;
}

/* A leader may do much more than a follower. Then the goal leaves the leaders saturated beside threads with time, and is doubled.
 * That must last: while a load starts or stops, the threads' reports are of different moments. */
static enum growth_limit grow_beyond_goal(const struct look *l, const struct part *heaviest, struct room room)
{
    struct growth_table *s = l->state;
    if (cut_toward_goal(l)) return GROWTH_FREE; /* the work has shifted */
    if (s->knot != KNOT_NONE) return GROWTH_KNOT;
    if (2 * room.spare <= room.threads) return GROWTH_ALL_BUSY;
    if (2 * s->goal > room.threads) return GROWTH_FEW_THREADS;
    if (++s->lopsided < GROWTH_SATURATED_SECONDS) return GROWTH_FREE;
    /* Two busy leaders on one thread are parted by a move. */
    if (heaviest->work >= 0.75 * work_on_thread(l, heaviest->thread)) begin_cutting(s, 2 * s->goal);
    return GROWTH_FREE;
}

static bool has_one_busy_node_of_clients(const struct look *l, const struct plan_report *r)
{
    const struct plan_threads *threads = threads_of(l->in, r->demand.clients_node);
    return threads != NULL && spare_threads(threads) == 0;
}

/* The table has been saturated for long enough. */
static enum growth_limit grow(const struct look *l, const struct part *heaviest)
{
    struct growth_table *s = l->state;
    struct catalog_partition q;
    struct plan_report r;
    struct plan_step unused;
    bool known = catalog_partition(l->in->catalog, heaviest->id, &q) && leads_get(l->in->reports, q.id, &r) != NULL;
    ASSERT(known);
    struct room room = room_for(l, &q);
    unsigned most = room.threads / room.replicas;
    s->threads = room.threads;
    s->replicas = room.replicas;
    s->partition_id = q.id;
    s->leader_node = store_addr_node(r.leader);
    s->knot = r.growth.knot;
    s->hot = r.growth.hot;
    if (MUTATION("split_without_threads")) most = 2, room.spare = room.replicas;
    if (most < 2) return GROWTH_FEW_THREADS;
    /* Commits that cross cost more, so a split pays only if it can use threads that do much less. */
    if (room.spare < room.replicas) return GROWTH_ALL_BUSY;
    if (has_one_busy_node_of_clients(l, &r)) return GROWTH_ONE_NODE;
    unsigned goal = 2 * room.spare >= room.threads ? most : MIN(most, MAX(s->goal, 1) + room.spare / room.replicas);
    if (goal <= s->goal) return grow_beyond_goal(l, heaviest, room);
    if (share_of(l, heaviest) > 0.9 && !find_cut(l, heaviest, goal, &unused)) return GROWTH_KNOT;
    if (!s->is_spread) s->thread_work = work_on_thread(l, heaviest->thread);
    begin_cutting(s, goal);
    return GROWTH_FREE;
}

/* ---- a table's state ---- */

static bool was_spread(const struct look *l)
{
    struct catalog_partition q;
    if (l->count < 2 || l->table->is.partitions > 1 || SHARE_OF_BOUND * l->us + 1 < (double)l->options->busy_us)
        return false;
    if (permille_of_several_threads(l) < PLAN_SATURATED_PERMILLE || MUTATION("spread_forgotten")) return false;
    if (!catalog_partition(l->in->catalog, l->parts[0]->id, &q)) return false;
    struct room room = room_for(l, &q);
    return room.threads / room.replicas >= 2;
}

static void adopt(const struct look *l)
{
    struct catalog_partition q;
    bool known = catalog_partition(l->in->catalog, l->parts[0]->id, &q);
    ASSERT(known);
    l->state->is_spread = true;
    l->state->threads = room_for(l, &q).threads;
    l->state->thread_work = l->work * PLAN_SATURATED_PERMILLE / (double)permille_of_several_threads(l);
    l->state->measuring = MEASURING_SECONDS;
}

static void count_seconds(const struct look *l, bool is_saturated)
{
    struct growth_table *s = l->state;
    uint64_t calm_max = l->options->merge_after_ns != 0 ? l->options->merge_after_ns / NS_PER_S : CALM_SECONDS_MAX;
    bool moves = false;
    for (size_t i = 0; s->is_spread && i < l->count; i++)
        moves = moves || (l->parts[i]->is_spread && (!l->parts[i]->is_at_rest || l->parts[i]->measuring != 0));
    /* A short dip does not start the count anew. */
    s->saturated = moves          ? 0
                   : is_saturated ? MIN(s->saturated + 1, GROWTH_SATURATED_SECONDS)
                                  : s->saturated - MIN(s->saturated, 2);
    if (s->saturated == 0) s->limit = GROWTH_FREE;
    s->calm = !is_saturated && s->measuring == 0 && 2 * l->work <= s->thread_work ? s->calm + 1 : 0;
    if (s->is_spread && s->calm > MIN(calm_max, CALM_SECONDS_MAX)) *s = (struct growth_table){.rows = s->rows};
}

/* While the table is calm its groups keep their marks, as the load may come in bursts. */
static void mark_parts(const struct look *l)
{
    struct growth_table *s = l->state;
    bool stays = s->measuring != 0 || s->cutting != 0 || s->calm != 0;
    s->groups = 0;
    for (size_t i = 0; i < l->count; i++) {
        struct part *p = l->parts[i];
        double of_thread = share_of(l, p) * MAX(s->threads, 1); /* 1: a thread's share of the work */
        if (!s->is_spread) p->is_spread = false;
        else if (s->measuring != 0) p->is_spread = p->is_spread || of_thread >= 0.25;
        else if (s->calm == 0) p->is_spread = of_thread >= (p->is_spread ? 0.0625 : 0.25);
        p->weight_us = p->is_spread && !stays ? (uint32_t)MIN(MAX(l->us, 1000) * share_of(l, p) + 1, UINT32_MAX) : 0;
        s->groups += p->is_spread;
    }
}

static void step_table(struct growth *g, struct look *l)
{
    struct growth_table *s = l->state;
    size_t partition_count = catalog_count_of(l->in->catalog, s->rows);
    bool splits = false;
    for (size_t i = 0; i < l->count; i++) {
        struct catalog_partition q;
        splits = splits || (catalog_partition(l->in->catalog, l->parts[i]->id, &q) && q.split.at.slot != 0);
    }
    look_at_parts(l, s->measuring != 0);
    if (s->measuring != 0) s->measuring--;
    /* A split waits for open commits, which on a saturated thread may never all end. Moving the other groups relieves that thread. */
    s->splitting = splits ? MIN(s->splitting + 1, CUTTING_SECONDS) : 0;
    bool is_overdue = s->splitting == CUTTING_SECONDS;
    if (is_overdue) s->cutting = 0;
    if (s->is_spread && ((splits && !is_overdue) || partition_count != s->partition_count))
        s->measuring = MEASURING_SECONDS;
    s->partition_count = partition_count;
    if (!s->is_spread && g->seconds <= ADOPTING_SECONDS && was_spread(l)) adopt(l);
    size_t heaviest = heaviest_saturated(l);
    count_seconds(l, heaviest < l->count);
    unsigned lopsided = s->lopsided;
    if (s->measuring == 0 && s->cutting == 0 && heaviest < l->count && s->saturated == GROWTH_SATURATED_SECONDS)
        s->limit = grow(l, l->parts[heaviest]);
    if (s->lopsided == lopsided) s->lopsided = 0;
    if (s->limit != GROWTH_FREE && s->knot != KNOT_NONE) s->limit = GROWTH_KNOT; /* more threads would not help */
    if (s->limit == GROWTH_KNOT && s->knot == KNOT_NONE) s->limit = GROWTH_FREE; /* there are too few samples */
    if (s->measuring == 0 && s->cutting != 0) s->cutting = s->cuts_left != 0 && cut_toward_goal(l) ? s->cutting - 1 : 0;
}

/* Keeps the table's state in `kept`, if there is something to remember. */
static void look_at_table(struct growth *g, struct look *l, struct map *kept)
{
    uint32_t rows = l->parts[0]->rows;
    struct growth_table fresh = {.rows = rows}, *known = map_get(&g->tables, rows);
    l->table = catalog_table_of_rows(l->in->catalog, rows);
    l->state = &fresh;
    if (l->options->busy_us != 0 && catalog_may_split(l->in->catalog, l->table)) {
        if (known != NULL) fresh = *known;
        step_table(g, l);
    }
    mark_parts(l);
    if (fresh.is_spread || fresh.saturated != 0) map_set(kept, rows, mem_copy(&fresh, sizeof fresh));
    map_deinit(&l->own_us_of_threads);
}

/* ---- all ---- */

/* False: there is nothing to remember of it. */
static bool advance(struct part *p, const struct plan_input *in)
{
    struct catalog_partition q;
    struct plan_report r;
    if (leads_get(in->reports, p->id, &r) == NULL) return false;
    if (p->measuring != 0) {
        p->measuring--;
    } else {
        double weight = p->work == 0 ? 1 : 1.0 / AVERAGE_SECONDS;
        p->work += ((double)p->reported_work - p->work) * weight;
        p->us += ((double)p->reported_us - p->us) * weight;
    }
    bool is_listed = catalog_partition(in->catalog, p->id, &q); /* the child of a split is heard of sooner */
    p->rows = is_listed ? q.table : TABLE_CATALOG;
    p->thread = thread_of(in, r.leader);
    p->thread_permille = r.thread_permille;
    p->is_at_rest = is_listed && plan_at_rest(&q, &r);
    p->is_loading = r.demand.loading;
    p->has_hot_key = r.growth.knot == KNOT_ONE_KEY;
    return p->is_spread || p->reported_work != 0 || p->measuring != 0;
}

static int by_table_and_work(const void *a, const void *b)
{
    const struct part *x = *(struct part *const *)a, *y = *(struct part *const *)b;
    if (x->rows != y->rows) return x->rows < y->rows ? -1 : 1;
    if (x->work != y->work) return x->work > y->work ? -1 : 1;
    return x->id < y->id ? -1 : x->id > y->id;
}

static bool publish(const struct part *p, struct leads *reports)
{
    struct plan_report r;
    if (leads_get(reports, p->id, &r) == NULL) return false;
    if (r.growth.is_spread == p->is_spread && r.growth.weight_us == p->weight_us) return false;
    r.growth.is_spread = p->is_spread;
    r.growth.weight_us = p->weight_us;
    return leads_put(reports, &r);
}

void growth_tick(struct growth *g, const struct plan_input *in, const struct growth_options *options,
                 struct leads *reports, uint64_t now_ns, struct growth_news *out)
{
    struct map kept_parts = {0}, kept_tables = {0}, us_of_threads = {0};
    struct buf list = {0};
    uint64_t id;
    void *value;
    ASSERT(in->reports == reports);
    *out = (struct growth_news){0};
    g->due_ns = now_ns + NS_PER_S;
    g->seconds++;
    for (size_t i = 0; map_each(&g->parts, &i, &id, &value);) {
        struct part *p = value;
        if (!advance(p, in)) {
            mem_free(p);
            continue;
        }
        map_set(&kept_parts, id, p);
        add_at(&us_of_threads, p->thread, (uint64_t)p->us);
        if (p->rows != TABLE_CATALOG) buf_put(&list, &p, sizeof p);
    }
    struct part **parts = BUF_ITEMS(list, struct part *);
    size_t count = BUF_COUNT(list, struct part *);
    if (count != 0) qsort(parts, count, sizeof *parts, by_table_and_work);
    for (size_t first = 0, end = 0; first < count; first = end) {
        while (end < count && parts[end]->rows == parts[first]->rows) end++;
        struct look l = {in, options, &us_of_threads, out, .parts = parts + first, .count = end - first};
        look_at_table(g, &l, &kept_tables);
    }
    for (size_t i = 0; i < count; i++) out->reports_changed |= publish(parts[i], reports);
    map_deinit(&g->parts);
    free_values(&g->tables);
    g->parts = kept_parts;
    g->tables = kept_tables;
    map_deinit(&us_of_threads);
    buf_deinit(&list);
}
