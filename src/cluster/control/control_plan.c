/* control_plan.c - meta's leader: when plans are made, and proposing what they say.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/control/control_internal.h"
#include "cluster/plan/plan_colocate.h"
#include "cluster/plan/plan_full.h"
#include "cluster/plan/plan_home.h"
#include "cluster/plan/plan_multi.h"
#include "cluster/plan/planner.h"
#include "cluster/plan/use.h"
#include "model/catalog/catalog_replaced.h"

#define SPREAD_NS      (3 * NS_PER_S)  /* between plans that spread leaders */
#define SETTLING_NS    (30 * NS_PER_S) /* after a move for load: see plan_input.is_settling */
#define FULL_NS        NS_PER_S        /* between looks at tables with limits */
#define PLAN_STEPS_MAX 64
#define PLAN_REST      4 /* times what planning took: it looks at all partitions, and others want the CPU */
#define USE_REST_NS    (300 * NS_PER_US) /* per partition, if only sizes and load changed: about 1 % of a core */
#define SLOW_HOLD_NS   (10 * NS_PER_S)   /* a node that was slow counts as slow for so much longer */
#define MERGE_LATE_NS  (5 * NS_PER_S)    /* one that has not happened by then won't: somebody waits for its keys */
#define MERGE_REST_NS  (10 * NS_PER_S)   /* after one was withdrawn: follow_merges tries again no sooner */
#define DATABASE_WAIT_NS \
    NS_PER_S /* before a database's pair merges: time enough to hear of a load in a new partition */
#define DATABASE_REST_NS    (30 * NS_PER_S) /* … and after a merge was withdrawn */
/* Load is forgotten as soon as it ends. Without this rest, each pause between two bursts could undo the moves that they caused. */
#define STORE_SIZES_REST_NS (1800 * NS_PER_S)

/* A new leader first listens: what it has not heard of yet is not dead. The founder of a cluster has nobody to hear from. */
bool control_may_plan(const struct control *c)
{
    if (c->led_term == 1 && c->catalog->node_count == 1) return true;
    return c->led_term != 0 && env_now_ns(c->env) - c->led_since_ns > 2 * c->options.report_ns;
}

/* A disk that stalls every few seconds is up in between. */
void control_note_slow(struct control *c, uint64_t node_id, bool slow)
{
    if (node_id > CATALOG_NODES_MAX) return;
    uint64_t *until = &c->slow_until_ns[node_id];
    *until = slow ? UINT64_MAX : MIN(*until, env_now_ns(c->env) + SLOW_HOLD_NS);
}

static enum plan_health health(void *ctx, uint64_t node_id)
{
    struct control *c = ctx;
    struct swim_health h;
    uint64_t lost = c->options.replace_after_ns;
    bool slow = node_id <= CATALOG_NODES_MAX && env_now_ns(c->env) < c->slow_until_ns[node_id];
    enum plan_health answering = slow && !MUTATION("slow_ignored") ? PLAN_SLOW : PLAN_ALIVE;
    if (node_id == c->options.node_id) return answering;
    if (catalog_node_is_replaced(c->catalog, catalog_node(c->catalog, node_id))) return PLAN_LOST;
    if (!control_health(c, node_id, &h)) return PLAN_SILENT;
    if (h.state <= SWIM_SLOW) return answering;
    bool long_down = lost != 0 && h.state == SWIM_DOWN && env_now_ns(c->env) - h.since_ns >= lost;
    return long_down ? PLAN_LOST : PLAN_SILENT;
}

static uint64_t room_bytes(void *ctx, uint64_t node_id)
{
    const struct peer *p = map_get(&((struct control *)ctx)->peers, node_id);
    return p != NULL ? p->room_bytes : 0;
}

static const struct plan_threads *threads(void *ctx, uint64_t node_id)
{
    const struct peer *p = map_get(&((struct control *)ctx)->peers, node_id);
    return p != NULL ? &p->threads : NULL;
}

const struct growth *control_growth(const struct control *c) { return &c->growth; }

struct plan_input control_planning(struct control *c)
{
    return (struct plan_input){.catalog = c->catalog,
                               .reports = &c->reports,
                               .health = health,
                               .ctx = c,
                               .freed = &c->freed_heard,
                               .databases = &c->options.databases,
                               .merge_below = c->options.merge_after_ns != 0 ? &c->options.split : NULL,
                               .room_bytes = room_bytes,
                               .store_sizes_wait = c->store_sizes_ns != 0,
                               .threads = threads,
                               .is_settling = env_now_ns(c->env) < c->settling_ns};
}

/* No event tells that a node has been down for too long, or well again for long enough. */
static void look_at_nodes(struct control *c)
{
    size_t now[PLAN_LOST + 1] = {0};
    for (size_t i = 0; i < c->catalog->node_count; i++) now[health(c, c->catalog->nodes[i].id)]++;
    c->plan_wanted = c->plan_wanted || memcmp(now, c->nodes_seen, sizeof now) != 0;
    memcpy(c->nodes_seen, now, sizeof now);
}

/* ---- splits ---- */

/* Splits that have ended, or can't: each in a change of its own. */
static size_t end_splits(struct control *c)
{
    struct plan_input in = control_planning(c);
    struct catalog_partition p;
    size_t n = 0;
    for (struct catalog_at at = {0}; n < PLAN_SPLITS_MAX && catalog_each_split(c->catalog, &at, &p);) {
        enum plan_split state = plan_split_state(&in, &p);
        if (state == SPLIT_UNDER_WAY) continue;
        buf_clear(&c->message);
        if (state == SPLIT_HOPELESS) catalog_op_split(&c->message, p.epoch, p.id, &(struct point){0}, false);
        else catalog_op_split_end(&c->message, p.epoch, p.id, state == SPLIT_HAPPENED);
        c->options.propose(c->options.ctx, state == SPLIT_HOPELESS ? CATALOG_SPLIT : CATALOG_SPLIT_END,
                           buf_view(&c->message));
        n++;
    }
    return n;
}

static void propose_split(struct control *c, const struct plan_step *step)
{
    buf_clear(&c->message);
    catalog_op_split(&c->message, step->epoch, step->partition_id, &step->at, false);
    c->options.propose(c->options.ctx, CATALOG_SPLIT, buf_view(&c->message));
}

static void look_at_growth(struct control *c)
{
    struct growth_news news;
    if (!control_may_plan(c) || env_now_ns(c->env) < c->growth.due_ns) return;
    struct plan_input in = control_planning(c);
    struct growth_options options = {c->options.split.busy_us, c->options.merge_after_ns};
    growth_tick(&c->growth, &in, &options, &c->reports, env_now_ns(c->env), &news);
    c->use_changed |= news.reports_changed;
    for (size_t i = 0; i < news.split_count; i++) {
        diag(DIAG_INFO, "plan.split partition=%llu why=\"a saturated thread\"",
             (unsigned long long)news.splits[i].partition_id);
        propose_split(c, &news.splits[i]);
    }
}

static size_t begin_splits(struct control *c)
{
    struct plan_step steps[PLAN_SPLITS_MAX];
    struct plan_input in = control_planning(c);
    size_t n = plan_tenants(&in, steps, ARRAY_COUNT(steps));
    n += plan_home_splits(&in, steps + n, ARRAY_COUNT(steps) - n);
    n += plan_colocated_splits(&in, steps + n, ARRAY_COUNT(steps) - n);
    n += plan_splits(&in, &c->options.split, steps + n, ARRAY_COUNT(steps) - n);
    for (size_t i = 0; i < n; i++) propose_split(c, &steps[i]);
    return n;
}

/* ---- merges ---- */

static void propose_merge(struct control *c, uint64_t epoch, uint64_t left_id, enum catalog_merge_step step)
{
    buf_clear(&c->message);
    catalog_op_merge(&c->message, epoch, left_id, step);
    c->options.propose(c->options.ctx, CATALOG_MERGE, buf_view(&c->message));
}

/* It is late by when this leader of meta saw it first. */
static bool merge_late(struct control *c, const struct catalog_partition *p)
{
    uint64_t now = env_now_ns(c->env), *since = map_get(&c->merges_seen, p->merge.epoch);
    if (p->merge.epoch == 0) return false;
    if (since == NULL) map_set(&c->merges_seen, p->merge.epoch, since = mem_copy(&now, sizeof now));
    return now > *since + MERGE_LATE_NS;
}

void control_forget_merges(struct control *c)
{
    uint64_t epoch;
    void *since;
    for (size_t i = 0; map_each(&c->merges_seen, &i, &epoch, &since);) mem_free(since);
    map_deinit(&c->merges_seen);
}

/* It was late, and may be again: its keys can't be used meanwhile, so it is not tried before they have been small for as long again. */
static void forget_pair(struct control *c, uint64_t left_id)
{
    for (size_t i = 0; i < c->pairs.count; i++)
        if (c->pairs.at[i].is.left_id == left_id) c->pairs.at[i].since_ns = env_now_ns(c->env);
    c->database_pairs.count = 0;
    c->database_pairs.look_ns = env_now_ns(c->env) + DATABASE_REST_NS;
}

/* The next step of each that is wanted. Returns how many are: time alone may bring the next one. */
static size_t step_merges(struct control *c)
{
    struct plan_input in = control_planning(c);
    struct catalog_partition p;
    size_t n = 0;
    for (struct catalog_at at = {0}; c->catalog->map.merged != 0 && catalog_each(c->catalog, &at, &p);) {
        struct plan_merge next;
        if (!p.merge.takes || n++ == PLAN_STEPS_MAX || !plan_merge_next(&in, &p, merge_late(c, &p), &next)) continue;
        if (next.step != 0) {
            if (next.step == MERGE_WITHDRAW) {
                forget_pair(c, p.id);
                c->follow_merges_ns = env_now_ns(c->env) + MERGE_REST_NS;
                diag(DIAG_WARN, "merge.given_up partition=%llu with=%llu", (unsigned long long)p.id,
                     (unsigned long long)p.merge.with);
            }
            propose_merge(c, p.epoch, p.id, next.step);
            continue;
        }
        buf_clear(&c->message);
        catalog_op_partition(&c->message, next.moving.epoch, &next.moving);
        c->options.propose(c->options.ctx, CATALOG_PARTITION, buf_view(&c->message));
    }
    if (n == 0) control_forget_merges(c);
    return n;
}

/* Colocated tables follow their base's merges, and tenants that were unassigned join their neighbours. Returns how many pairs are due, also while they wait. */
static size_t follow_merges(struct control *c)
{
    struct plan_pair pairs[PAIRS_MAX];
    struct plan_input in = control_planning(c);
    size_t n = plan_colocated_merges(&in, pairs, ARRAY_COUNT(pairs));
    n += plan_tenant_merges(&in, &c->options.split, pairs + n, ARRAY_COUNT(pairs) - n);
    for (size_t i = 0; i < n && env_now_ns(c->env) >= c->follow_merges_ns; i++)
        propose_merge(c, pairs[i].epoch, pairs[i].left_id, MERGE_WANT);
    return n;
}

/* The pairs become those named now. One that was named at the last look too keeps its time. */
static void renew_pairs(struct waiting_pairs *pairs, const struct plan_pair *named, size_t count, uint64_t now_ns)
{
    uint64_t since[PAIRS_MAX];
    for (size_t i = 0; i < count; i++) {
        since[i] = now_ns;
        for (size_t k = 0; k < pairs->count; k++)
            if (pairs->at[k].is.left_id == named[i].left_id && pairs->at[k].is.right_id == named[i].right_id)
                since[i] = pairs->at[k].since_ns;
    }
    pairs->count = count;
    for (size_t i = 0; i < count; i++) {
        pairs->at[i].is = named[i];
        pairs->at[i].since_ns = since[i];
    }
}

/* A pair that has been named at each look for long enough is merged. */
static void look_for_pairs(struct control *c)
{
    struct plan_pair now[PAIRS_MAX];
    struct plan_input in = control_planning(c);
    uint64_t after = c->options.merge_after_ns, ns = env_now_ns(c->env);
    if (after == 0 || ns < c->pairs.look_ns || !control_may_plan(c)) return;
    c->pairs.look_ns = ns + after / 8;
    renew_pairs(&c->pairs, now, plan_merges(&in, &c->options.split, now, ARRAY_COUNT(now)), ns);
    for (size_t i = 0; i < c->pairs.count; i++)
        if (ns >= c->pairs.at[i].since_ns + after) propose_merge(c, now[i].epoch, now[i].left_id, MERGE_WANT);
}

static void look_for_database_pairs(struct control *c)
{
    struct plan_pair now[PAIRS_MAX];
    struct plan_input in = control_planning(c);
    uint64_t ns = env_now_ns(c->env);
    if (!c->options.databases.merge_soon || ns < c->database_pairs.look_ns || !control_may_plan(c)) return;
    c->database_pairs.look_ns = ns + catalog_count(c->catalog) * USE_REST_NS;
    size_t count = plan_database_merges(&in, now, ARRAY_COUNT(now));
    renew_pairs(&c->database_pairs, now, count, ns);
    for (size_t i = 0; i < count; i++)
        if (ns >= c->database_pairs.at[i].since_ns + DATABASE_WAIT_NS)
            propose_merge(c, now[i].epoch, now[i].left_id, MERGE_WANT);
}

/* ---- limits of tables, and placement ---- */

static void look_for_full(struct control *c)
{
    struct plan_full now[PLAN_STEPS_MAX];
    uint64_t ns = env_now_ns(c->env);
    if (ns < c->full_ns || !control_may_plan(c)) return;
    c->full_ns = ns + FULL_NS;
    struct plan_input in = control_planning(c);
    size_t n = plan_full(&in, now, ARRAY_COUNT(now));
    for (size_t i = 0; i < n; i++) {
        diag(DIAG_INFO, "table.full table=%u keys=%d bytes=%d", now[i].table, (now[i].full & FULL_KEYS) != 0,
             (now[i].full & FULL_BYTES) != 0);
        buf_clear(&c->message);
        catalog_op_table_full(&c->message, now[i].table, now[i].full);
        c->options.propose(c->options.ctx, CATALOG_TABLE_FULL, buf_view(&c->message));
    }
}

static bool reaches(void *ctx, uint64_t node_id)
{
    const struct control *c = ctx;
    uint64_t rtt_ns;
    return node_id == c->options.node_id || mesh_reaches(c->options.mesh, node_id, &rtt_ns);
}

static void propose_multi(void *ctx, const struct plan_multi_op *op)
{
    struct control *c = ctx;
    const char *what = op->opcode == CATALOG_REPLACE ? "replace" : op->opcode == CATALOG_RELEASE ? "release" : "grow";
    diag(DIAG_INFO, "plan.multi what=%s table=%s partition=%llu", what, op->table,
         (unsigned long long)op->partition_id);
    c->options.propose(c->options.ctx, op->opcode, op->body);
}

static void on_planned(void *ctx, const struct catalog *on, const struct plan_change *steps, size_t n)
{
    struct control *c = ctx;
    bool current = !c->stopped && c->planning_term == c->led_term;
    c->planning_term = 0;
    if (!current) return;
    uint64_t now = c->throttle.now_ns = env_now_ns(c->env);
    bool spread = false;
    for (size_t i = 0; i < n; i++) {
        const struct plan_change *s = &steps[i];
        /* The next ones when these have taken effect. */
        if (s->why == PLAN_LEAD && s->from_node != 0) {
            if (now < c->spread_ns) continue;
            spread = true;
        }
        throttle_charge(&c->throttle, s->throttled_as, s->rest_ns);
        if (s->why == PLAN_STORE_LOAD) c->store_sizes_ns = now + STORE_SIZES_REST_NS;
        if (s->why == PLAN_STORE_LOAD || spread) c->settling_ns = now + SETTLING_NS;
        if (plan_is_between_stores(s))
            diag(DIAG_INFO, "plan.store_change partition=%llu why=\"%s\" node=%llu from=%u to=%u bytes=%llu",
                 (unsigned long long)s->to->id, plan_why_text(s->why), (unsigned long long)s->to_node, s->from_store,
                 s->to_store, (unsigned long long)s->bytes);
        else if (s->why >= PLAN_LEAVE && s->why != PLAN_LEAD)
            diag(DIAG_INFO, "plan.change partition=%llu why=\"%s\" from=%llu to=%llu bytes=%llu",
                 (unsigned long long)s->to->id, plan_why_text(s->why), (unsigned long long)s->from_node,
                 (unsigned long long)s->to_node, (unsigned long long)s->bytes);
        buf_clear(&c->message);
        catalog_op_partition(&c->message, s->to->epoch, s->to);
        c->options.propose(c->options.ctx, CATALOG_PARTITION, buf_view(&c->message));
    }
    if (spread) c->spread_ns = now + SPREAD_NS;
    n += begin_splits(c);
    n += follow_merges(c);
    const struct plan_input in = control_planning(c);
    n += plan_multi(&in, &c->options.split, propose_multi, c);
    /* What is proposed may be lost, and there may be more. */
    c->plan_wanted |= n != 0;
    c->planned_ns = now + PLAN_REST * (now - c->planning_ns);
    if (c->catalog->map.unplaced > on->map.unplaced) control_make_plans(c);
}

void control_make_plans(struct control *c)
{
    if (c->planning_term != 0 || c->stopped) return;
    c->planning_term = c->led_term;
    c->planning_ns = c->throttle.now_ns = env_now_ns(c->env);
    size_t n = end_splits(c);
    n += step_merges(c);
    c->plan_wanted = n != 0 || !throttle_admits(&c->throttle, THROTTLE_BALANCE, 1);
    c->use_changed = false;
    struct plan_input in = control_planning(c);
    in.throttle = &c->throttle;
    in.reaches = reaches;
    planner_submit(c->planner, c->options.loop, &in, c->catalog, &c->reports, on_planned);
}

void control_plan_tick(struct control *c)
{
    /* Plans follow from the catalog, from what leaders said, and from how the nodes do. */
    if (c->led_term != 0) look_at_nodes(c);
    c->use_changed |= busy_tick(&c->busy, &c->reports, env_now_ns(c->env));
    c->use_changed |= follow_tick(&c->follow, &c->reports, env_now_ns(c->env));
    look_at_growth(c);
    if (c->store_sizes_ns != 0 && env_now_ns(c->env) >= c->store_sizes_ns) {
        c->store_sizes_ns = 0;
        c->use_changed = true;
    }
    c->plan_wanted |= c->use_changed && env_now_ns(c->env) >= c->planned_ns + catalog_count(c->catalog) * USE_REST_NS;
    if (c->plan_wanted && control_may_plan(c) && env_now_ns(c->env) >= c->planned_ns) control_make_plans(c);
    look_for_pairs(c);
    look_for_database_pairs(c);
    look_for_full(c);
}

enum status control_may_leave(struct control *c, uint64_t node_id, enum node_state to, bool force, struct error *err)
{
    struct plan_input in = control_planning(c);
    /* A partition without a leader may need every one of its voters: if all have logs in doubt, say. */
    struct catalog_partition q;
    struct plan_report report;
    for (struct catalog_at at = {0}; to == NODE_REMOVED && catalog_each(c->catalog, &at, &q);) {
        const struct plan_report *r = leads_get(&c->reports, q.id, &report);
        bool holds = false;
        for (size_t k = 0; k < q.count; k++) holds = holds || store_addr_node(q.replicas[k].store) == node_id;
        if (holds && !use_is_led(&in, r) && !plan_multi_is_away(&in, &q))
            return error_set(
                err, ST_DENIED,
                "partition %llu has no leader now, and may need node %llu to have one: ask again when it has",
                (unsigned long long)q.id, (unsigned long long)node_id);
    }
    return plan_may_leave(&in, node_id, to, force, err);
}
