/* shard_leaders.c - tells the routers who leads a partition, and gives control the leaders' reports.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "model/catalog/catalog_database.h"
#include "model/catalog/catalog_stores.h"
#include "node/shard_internal.h"
#include "replica/reshape/cuts.h"
#include "table/place.h"

#define ASK_MAX 1024u /* leaders asked for at a time */

/* Who leads a partition, and with which members if it is a replica of this node: goes to the gates and to control. */
struct led_news {
    store_addr_t store; /* of the replica that tells */
    bool led;
    bool is_replaced; /* by a replica on another store of this node, which goes on hearing from the leader */
    bool settled;     /* its members are not being changed: else what was said of it before stands */
    struct plan_report report;
};

static void hear_led(struct shard *s, void *arg)
{
    struct led_news *news = arg;
    const struct plan_report *r = &news->report;
    if (r->leader != 0 || !news->is_replaced) gate_leader(s->gate, r->partition_id, r->leader, r->term, true);
    if (s->index == 0 && s->node->control != NULL && (news->settled || !news->led))
        control_led(s->node->control, news->store, news->led, r);
    mem_free(news);
}

static void report_database(struct shard *s, struct replica *r, struct plan_report *report)
{
    const struct plan_bounds *split = &s->options.databases.split;
    report->history_bytes = replica_history_bytes(r);
    report->thread_permille = report->load != 0 ? s->busy_permille : 0;
    report->middle = replica_middle(r, split->keys);
    report->half = split->live_bytes != 0 ? replica_live_half(r, split->live_bytes) : replica_half(r);
}

static enum plan_knot knot_of(const struct replica *r, const struct load_cut *cut)
{
    if (cut->kind == LOAD_CUT_ONE_SLOT) return KNOT_ONE_KEY;
    if (cut->kind == LOAD_CUT_MOVING) return KNOT_RISING_KEYS;
    return replica_ops_span_slots(r) ? KNOT_PIPELINES : KNOT_NONE;
}

/* Any table is split for a saturated thread. Most partitions of many are next to idle, and report nothing for that. */
static void report_work(struct shard *s, struct replica *r, const struct replica_load *load, struct plan_report *report)
{
    uint64_t bound_us = s->options.databases.split.busy_us;
    if (s->catalog == NULL || s->catalog->cluster_version < FEATURE_DEMAND_REPORTS) return;
    if (bound_us == 0 || report->load == 0 || report->busy < bound_us / 50) return;
    report->thread_permille = s->busy_permille;
    report->growth = (struct plan_growth){report->load + load_of_bytes(load->rates.write_bytes), load->cut.third,
                                          knot_of(r, &load->cut), load->cut.hot};
}

static bool is_replaced_here(const struct shard *s, const struct replica_info *info)
{
    struct catalog_partition p;
    if (s->catalog == NULL || !catalog_partition(s->catalog, info->partition_id, &p)) return false;
    for (const struct catalog_replica *m = p.replicas; m < p.replicas + p.count; m++)
        if (m->replica_id == info->replica_id) return m->roles == 0 && catalog_sibling(&p, m) != NULL;
    return false;
}

static void tell_led(struct shard *s, struct replica *r, const struct replica_info *info)
{
    struct node *n = s->node;
    struct led_news news = {.store = info->store,
                            .led = info->raft.role == RAFT_LEADER,
                            .report = {.partition_id = info->partition_id,
                                       .term = info->raft.term,
                                       .leader = replica_leader_store(r),
                                       .hi = info->plan_durable ? info->hi : (struct point){0},
                                       .plan_epoch = info->plan_epoch,
                                       .copies = info->copies,
                                       .promised = info->promised,
                                       .began = info->began,
                                       .keys = (uint64_t)info->counters.keys,
                                       .bytes = info->bytes,
                                       .busy = info->busy_us}};
    if (news.led) {
        struct replica_load load;
        replica_load(r, &load);
        news.report.load = load_total(&load.rates);
        news.report.demand = replica_demand(r);
        if (load.cut.kind == LOAD_CUT_AT) news.report.cut = load.cut.at;
        if (s->catalog != NULL &&
            catalog_prefers_one_group(s->catalog, catalog_table_of_rows(s->catalog, info->table))) {
            report_database(s, r, &news.report);
        } else {
            news.report.middle = replica_middle(r, s->options.split_keys);
            news.report.half = replica_half(r);
        }
        report_work(s, r, &load, &news.report);
    }
    news.is_replaced = news.report.leader == 0 && is_replaced_here(s, info);
    /* A change of members counts once it is committed and applied. */
    news.settled = news.led && info->raft.config_committed;
    if (news.settled) raft_config_copy(&news.report.config, info->raft.config);
    size_t size = offsetof(struct led_news, report.config) + raft_config_size(&news.report.config);
    for (uint16_t i = 0; i < n->shard_count; i++)
        if (i == s->index) hear_led(s, mem_copy(&news, size));
        else node_on_shard(n, i, hear_led, mem_copy(&news, size));
}

/* A new table takes no transaction until its leader has been steered. One with many partitions waits for the next tick, unless it is a
 * database. */
static bool awaits_first_retention(const struct shard *s, const struct replica_info *info)
{
    if (s->port == NULL || s->catalog == NULL || info->raft.role != RAFT_LEADER || info->counters.retention_ms != 0 ||
        info->counters.keys != 0)
        return false;
    const struct catalog_table *table = catalog_table_of_rows(s->catalog, info->table);
    return table != NULL && (table->is.partitions == 1 || catalog_is_database(s->catalog, table));
}

void shard_replica_changed(void *ctx, struct replica *r)
{
    struct shard *s = ctx;
    struct node *n = s->node;
    struct replica_info info;
    replica_info(r, &info);
    tell_led(s, r, &info);
    if (info.partition_id == PARTITION_META && n->control != NULL) control_meta_changed(n->control);
    shard_steer_soon(s, info.partition_id);
    if (awaits_first_retention(s, &info)) env_timer_start(&s->tick, 1);
}

/* Partitions whose leader a router does not know, for example after it heard that the leader stepped down. */
struct leaderless {
    size_t count;
    uint64_t ids[ASK_MAX];
};

static void say_leaders(struct shard *s, void *arg)
{
    struct leaderless *l = arg;
    for (size_t i = 0; i < l->count; i++) {
        struct replica *r = shard_replica(s, l->ids[i]);
        struct replica_info info;
        if (r == NULL || replica_leader_store(r) == 0) continue;
        replica_info(r, &info);
        if (!info.stopped) tell_led(s, r, &info);
    }
    if (s->index == 0 && s->node->control != NULL) control_ask_leaders(s->node->control);
    mem_free(l);
}

/* Who leads is said once, when it changes. A gate that has lost it asks the replicas of this node, and meta. */
void shard_ask_leaders(struct shard *s, uint64_t now)
{
    struct gate_map map;
    struct leaderless l = {0};
    gate_map(s->gate, TABLE_DEFAULT, &map);
    if (map.leaderless == 0 || now < s->ask_ns) return;
    s->ask_ns = now + NS_PER_S + map.partition_count * NS_PER_MS; /* the answer may be as long as the catalog */
    for (size_t i = 0; i < map.partition_count && l.count < ASK_MAX; i++)
        if (map.partitions[i].leader_node == 0) l.ids[l.count++] = map.partitions[i].partition_id;
    for (uint16_t i = 0; i < s->node->shard_count; i++) node_on_shard(s->node, i, say_leaders, mem_copy(&l, sizeof l));
}
