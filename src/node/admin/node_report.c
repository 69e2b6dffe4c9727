/* node_report.c - gathers what the shards say of themselves.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/admin/node_report.h"

#include <stdio.h>

#include "backup/standby/fence.h"
#include "base/mem.h"
#include "node/admin/node_pages.h"
#include "node/alert/alert.h"
#include "node/init.h"
#include "node/memory/node_memory.h"
#include "node/migrate/migrate.h"
#include "router/gate/gate_hold.h"
#include "table/place.h"

struct gathering {
    struct node_report report;
    struct shard *asker;
    void (*done)(void *ctx, struct shard *s, const struct node_report *r);
    void *ctx;
    unsigned missing;
};

/* What one shard was asked; it goes there and comes back. */
struct part {
    struct gathering *gathering;
    uint16_t from;
    enum report_scope scope;
    struct node_report report; /* shard 0's members only */
    struct report_shard shard;
};

/* ---- on the shard asked ---- */

static void add_followers(struct report_replica *out, struct replica *r, const struct replica_info *info, uint64_t now)
{
    const struct raft_config *c = info->raft.config;
    if (c == NULL) return;
    out->followers = mem_alloc(c->count * sizeof *out->followers);
    for (size_t i = 0; i < c->count; i++) {
        struct raft_progress progress;
        if (c->members[i].replica_id == info->replica_id) {
            out->roles = c->members[i].roles;
            continue;
        }
        struct report_follower *f = &out->followers[out->follower_count++];
        *f = (struct report_follower){
            .replica_id = c->members[i].replica_id, .store = c->members[i].store, .roles = c->members[i].roles};
        if (info->raft.role != RAFT_LEADER || !replica_peer_progress(r, f->replica_id, &progress)) continue;
        f->known = true;
        f->copying = replica_copying(r, f->replica_id, &f->copy);
        f->match = progress.match;
        f->snapshotting = progress.snapshotting;
        f->paused = progress.paused;
        f->stalled_ns = progress.behind_since_ns != 0 ? now - MIN(now, progress.behind_since_ns) : 0;
        f->active_ns = progress.last_active_ns != 0 && progress.last_active_ns < now ? now - progress.last_active_ns
                                                                                     : 0;
    }
}

static void add_replica(struct report_shard *out, struct replica *r, uint16_t store, uint64_t now)
{
    struct replica_info info;
    replica_info(r, &info);
    struct report_replica *p = &out->replicas[out->replica_count++];
    *p = (struct report_replica){.partition_id = info.partition_id,
                                 .replica_id = info.replica_id,
                                 .table = info.table,
                                 .lo = info.lo,
                                 .hi = info.hi,
                                 .store = store,
                                 .role = info.raft.role,
                                 .term = info.raft.term,
                                 .commit = info.raft.commit,
                                 .applied = info.raft.applied,
                                 .last_index = info.raft.last_index,
                                 .first_index = info.raft.first_index,
                                 .leader_node = store_addr_node(replica_leader_store(r)),
                                 .counters = info.counters,
                                 .lease_left_ns = info.leases_until_ns > now ? info.leases_until_ns - now : 0,
                                 .last_term = info.last_term,
                                 .last_ms = hlc_ms(info.raft.last_ts),
                                 .fenced = info.fenced,
                                 .no_rows = info.no_rows,
                                 .voter_behind = replica_has_voter_behind(r),
                                 .suspect = info.raft.suspect,
                                 .barred = info.raft.barred,
                                 .stopped = info.stopped};
    if (info.stopped && info.stopped_text != NULL)
        snprintf(p->stopped_text, sizeof p->stopped_text, "%s", info.stopped_text);
    p->rebuilds = info.rebuilds;
    p->lost = info.lost;
    p->others = info.others;
    if (info.lost_text != NULL) snprintf(p->lost_text, sizeof p->lost_text, "%s", info.lost_text);
    add_followers(p, r, &info, now);
}

enum which { ANY, BEHIND, NOT_BEHIND };

static void add_replicas(struct shard *s, struct report_shard *out, size_t count_max, enum which which)
{
    uint64_t now = env_now_ns(s->node->env);
    struct replica *r;
    for (size_t k = 0; k < s->host_count; k++)
        for (size_t at = 0;
             s->hosts[k] != NULL && out->replica_count < count_max && host_each_replica(s->hosts[k], &at, &r);)
            if (which == ANY || replica_has_voter_behind(r) == (which == BEHIND))
                add_replica(out, r, (uint16_t)(s->index + k * s->node->shard_count), now);
}

static void fill_stores(struct shard *s, struct report_shard *out, enum report_scope scope)
{
    size_t replicas_max = scope == REPORT_EACH_REPLICA ? SIZE_MAX : REPORT_REPLICAS_MAX;
    size_t total = 0, at;
    struct replica *r;
    for (size_t k = 0; k < s->host_count; k++)
        for (at = 0; s->hosts[k] != NULL && host_each_replica(s->hosts[k], &at, &r);) total++;
    out->replicas_omitted = total - MIN(total, replicas_max);
    total -= out->replicas_omitted;
    out->replicas = mem_zalloc((total + 1) * sizeof *out->replicas);
    out->stores = mem_zalloc((s->host_count + 1) * sizeof *out->stores);
    for (size_t k = 0; k < s->host_count; k++) {
        if (s->hosts[k] == NULL) continue;
        uint16_t store = (uint16_t)(s->index + k * s->node->shard_count);
        struct report_store *p = &out->stores[out->store_count++];
        p->store = store;
        p->failed = host_failed(s->hosts[k]);
        host_stats(s->hosts[k], &p->stats);
    }
    bool chooses = out->replicas_omitted != 0 && scope != REPORT_METRICS; /* it looks at each: not again and again */
    if (chooses) add_replicas(s, out, total, BEHIND);
    add_replicas(s, out, total, chooses ? NOT_BEHIND : ANY);
}

static void add_load(void *ctx, struct replica *r)
{
    struct report_shard *out = ctx;
    struct report_load p;
    struct replica_info info;
    replica_load(r, &p.load);
    uint64_t total = load_total(&p.load.rates);
    out->rates.reads += p.load.rates.reads;
    out->rates.writes += p.load.rates.writes;
    out->rates.write_bytes += p.load.rates.write_bytes;
    out->rates.busy_ns += p.load.rates.busy_ns;
    size_t at = out->load_count;
    if (total == 0) return;
    if (at == REPORT_LOADS_MAX && load_total(&out->loads[--at].load.rates) >= total) return;
    out->load_count = at + 1;
    replica_info(r, &info);
    p.partition_id = info.partition_id;
    p.table = info.table;
    p.lo = info.lo;
    p.hi = info.hi;
    p.leads = info.raft.role == RAFT_LEADER;
    for (; at > 0 && load_total(&out->loads[at - 1].load.rates) < total; at--) out->loads[at] = out->loads[at - 1];
    out->loads[at] = p;
}

static void fill_load(struct shard *s, struct report_shard *out)
{
    out->loads = mem_alloc(REPORT_LOADS_MAX * sizeof *out->loads);
    for (int writes = 0; writes < 2; writes++)
        out->hot[writes] = mem_alloc((s->host_count + 1) * HOT_KEYS * sizeof **out->hot);
    for (size_t k = 0; k < s->host_count; k++) {
        if (s->hosts[k] == NULL) continue;
        host_each_loaded(s->hosts[k], add_load, out);
        for (int writes = 0; writes < 2; writes++)
            out->hot_count[writes] += host_hot_keys(s->hosts[k], writes, out->hot[writes] + out->hot_count[writes]);
    }
}

static void fill_peers(struct shard *s, struct report_shard *out)
{
    struct mesh_peer_stats peer;
    size_t count = 0;
    for (size_t at = 0; mesh_each_peer(s->mesh, &at, &peer);) count++;
    out->peers = mem_zalloc((count + 1) * sizeof *out->peers);
    for (size_t at = 0; out->peer_count < count && mesh_each_peer(s->mesh, &at, &peer);)
        out->peers[out->peer_count++] = peer;
}

static void count_leaderless(struct shard *s, char *out, size_t max)
{
    struct gate_map map;
    size_t without = 0;
    gate_map(s->gate, TABLE_DEFAULT, &map);
    for (size_t i = 0; i < map.partition_count; i++) without += map.partitions[i].leader_node == 0;
    if (map.partition_count == 0) snprintf(out, max, "the catalog is not here yet");
    else if (without != 0)
        snprintf(out, max, "%zu of %zu partitions have no known leader: is a majority of their nodes up?", without,
                 map.partition_count);
}

/* NULL: it is not. The reads of a superseded cluster are out of date, so clients must be led away from it altogether. */
static const char *why_fenced(const struct shard *s)
{
    return catalog_is_superseded(s->catalog) ? SUPERSEDED_TEXT : gate_writes_held(s->gate);
}

static void fill_health(struct shard *s, char *out, size_t max)
{
    struct node *n = s->node;
    if (n->draining || s->gate == NULL) snprintf(out, max, "the node is stopping");
    else if (migration_explain(n->migration, out, max)) return;
    else if (n->identity.mistaken) snprintf(out, max, "%s", INIT_MISTAKEN_TEXT);
    else if (n->identity.node_id == 0 && n->join[0] == 0) snprintf(out, max, "%s", init_why_awaited(n));
    else if (n->control == NULL)
        snprintf(out, max, "the node has not joined its cluster yet (it asks %.150s)%s%.200s%s", n->join,
                 n->join_text[0] != 0 ? ". Last: " : "", n->join_text,
                 n->identity.node_id == 0 ? ". If all nodes are new, 'cairn init' founds the cluster" : "");
    else if (n->opened != n->shard_count) snprintf(out, max, "the node is opening its stores");
    else count_leaderless(s, out, max);
    for (uint16_t i = 0; s->stats != NULL && i < n->shard_count && n->control != NULL && !n->draining; i++) {
        const struct shard_stats *told = &s->stats->shards[i];
        if (told->lost != 0) snprintf(out, max, "%s", told->lost_text);
        else if (told->store_trouble[0] != 0) snprintf(out, max, "%s", told->store_trouble);
    }
    if (out[0] == 0 && node_memory_stays_exhausted(n->memory)) snprintf(out, max, "%s", MEMORY_EXHAUSTED_TEXT);
    if (out[0] == 0 && !n->ready_told) snprintf(out, max, "the node leads partitions but waits for its leases");
    if (out[0] == 0 && why_fenced(s) != NULL) snprintf(out, max, "%s", why_fenced(s));
}

static enum report_routing routing_of(struct shard *s)
{
    const struct node *n = s->node;
    if (n->draining || s->gate == NULL) return ROUTING_STOPS;
    if (why_fenced(s) != NULL) return ROUTING_FAILS;
    struct gate_map map;
    size_t up = 0;
    gate_map(s->gate, TABLE_DEFAULT, &map);
    for (size_t i = 0; i < map.node_count; i++) up += map.nodes[i].up || map.nodes[i].self;
    return n->ready_told && !n->identity.mistaken && 2 * up > map.node_count ? ROUTING_WORKS : ROUTING_FAILS;
}

static void fill_meta(struct shard *s, enum report_scope scope, struct node_report *out)
{
    struct control *c = s->node->control;
    struct plan_report led;
    if (c == NULL) return;
    const struct catalog *catalog = control_catalog(c);
    out->meta_leads = control_leads(c);
    out->nodes = mem_zalloc((catalog->node_count + 1) * sizeof *out->nodes);
    uint64_t now = env_now_ns(s->node->env);
    for (size_t i = 0; i < catalog->node_count; i++) {
        struct report_health *h = &out->nodes[out->node_count];
        if (!control_health(c, catalog->nodes[i].id, &h->is)) continue;
        h->node_id = catalog->nodes[i].id;
        h->ago_ns = now - h->is.since_ns;
        out->node_count++;
    }
    if (scope < REPORT_ALL) return;
    if (out->meta_leads) {
        struct plan_input in = control_planning(c);
        out->use = mem_zalloc((catalog->node_count + 1) * sizeof *out->use);
        out->use_count = explain_nodes(&in, out->use);
        report_growth(c, out);
    }
    out->led = mem_zalloc((catalog_count(catalog) + 1) * sizeof *out->led);
    for (size_t at = 0; out->led_count < catalog_count(catalog) && control_each_report(c, &at, &led);) {
        struct report_led *p = &out->led[out->led_count++];
        *p = (struct report_led){
            .partition_id = led.partition_id, .term = led.term, .leader_node = store_addr_node(led.leader)};
        for (size_t i = 0; i < led.config.count; i++) p->voters += (led.config.members[i].roles & RAFT_VOTER) != 0;
    }
}

/* ---- back on the shard that asked ---- */

static void free_gathering(struct gathering *g)
{
    for (uint16_t i = 0; i < g->report.shard_count; i++) {
        for (size_t k = 0; k < g->report.shards[i].replica_count; k++)
            mem_free(g->report.shards[i].replicas[k].followers);
        mem_free(g->report.shards[i].replicas);
        mem_free(g->report.shards[i].stats);
        mem_free(g->report.shards[i].stores);
        mem_free(g->report.shards[i].peers);
        mem_free(g->report.shards[i].loads);
        mem_free(g->report.shards[i].hot[0]);
        mem_free(g->report.shards[i].hot[1]);
    }
    mem_free(g->report.shards);
    mem_free(g->report.nodes);
    mem_free(g->report.led);
    mem_free(g->report.use);
    mem_free(g->report.growth);
    buf_deinit(&g->report.alert_metrics);
    mem_free(g);
}

static void hear_part(struct shard *s, void *arg)
{
    struct part *p = arg;
    struct gathering *g = p->gathering;
    if (p->from == 0) {
        struct report_shard *shards = g->report.shards;
        uint16_t count = g->report.shard_count;
        g->report = p->report;
        g->report.shards = shards;
        g->report.shard_count = count;
    }
    if (p->scope != REPORT_HEALTH) g->report.shards[p->from] = p->shard;
    mem_free(p);
    if (--g->missing != 0) return;
    g->done(g->ctx, s, &g->report);
    free_gathering(g);
}

static void fill_part(struct shard *s, void *arg)
{
    struct part *p = arg;
    if (s->index == 0 && p->scope != REPORT_LOADS) {
        fill_health(s, p->report.unhealthy, sizeof p->report.unhealthy);
        p->report.routing = routing_of(s);
        fill_meta(s, p->scope, &p->report);
        if (p->scope == REPORT_METRICS) alerts_put_metrics(s->node, &p->report.alert_metrics);
    }
    if (p->scope >= REPORT_METRICS) {
        fill_stores(s, &p->shard, p->scope);
        fill_peers(s, &p->shard);
    }
    if (p->scope == REPORT_METRICS && s->port != NULL) {
        p->shard.stats = mem_alloc(sizeof *p->shard.stats);
        shard_read_stats(s, p->shard.stats);
    }
    if (p->scope >= REPORT_LOADS) fill_load(s, &p->shard);
    node_on_shard(s->node, p->gathering->asker->index, hear_part, p);
}

void node_report(struct shard *s, enum report_scope scope,
                 void (*done)(void *ctx, struct shard *s, const struct node_report *r), void *ctx)
{
    struct gathering *g = mem_zalloc(sizeof *g);
    uint16_t count = scope != REPORT_HEALTH ? s->node->shard_count : 1;
    *g = (struct gathering){.asker = s, .done = done, .ctx = ctx, .missing = count};
    if (scope != REPORT_HEALTH) {
        g->report.shards = mem_zalloc(count * sizeof *g->report.shards);
        g->report.shard_count = count;
    }
    for (uint16_t i = 0; i < count; i++) {
        struct part *p = mem_zalloc(sizeof *p);
        *p = (struct part){.gathering = g, .from = i, .scope = scope};
        node_on_shard(s->node, i, fill_part, p);
    }
}
