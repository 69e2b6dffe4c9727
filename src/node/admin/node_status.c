/* node_status.c - /status.json: the node and the cluster as this node sees it.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "base/json.h"
#include "base/map.h"
#include "base/release.h"
#include "cluster/control/move.h"
#include "model/catalog/catalog_loss.h"
#include "model/catalog/catalog_networks.h"
#include "model/catalog/catalog_replaced.h"
#include "model/catalog/catalog_version.h"
#include "node/admin/node_backups.h"
#include "node/admin/node_pages.h"
#include "node/admin/node_regions.h"
#include "node/admin/node_standby.h"
#include "node/memory/node_memory.h"
#include "scalar/value/time_zone_version.h"
#include "table/place.h"
#include "table/replica_sets.h"

static const char *roles_text(uint8_t roles)
{
    roles &= (uint8_t)~RAFT_BEHIND;
    if (roles == (RAFT_VOTER | RAFT_VOTER_OUT) || roles == RAFT_VOTER) return "voter";
    if (roles & RAFT_VOTER_OUT) return "leaving voter";
    return roles & RAFT_LEARNER ? "learner" : "to be removed";
}

static void put_hex(struct json *j, const char *key, const uint8_t id[16])
{
    char text[33];
    hex_format(bytes_of(id, 16), text);
    json_put_text(j, key, text);
}

/* Who leads, by partition: found once for a page, as there are many partitions. */
struct leaders {
    struct map here;   /* struct report_replica: those that lead on this node */
    struct map told;   /* struct report_led: what meta's leader was told */
    struct map routed; /* the node that requests go to, as a number: the gate's map is of one table at a time */
};

static void leaders_init(struct leaders *l, struct shard *s, const struct node_report *r)
{
    const struct catalog *c = s->catalog;
    *l = (struct leaders){0};
    for (uint16_t i = 0; i < r->shard_count; i++)
        for (size_t k = 0; k < r->shards[i].replica_count; k++)
            if (r->shards[i].replicas[k].role == RAFT_LEADER)
                map_set(&l->here, r->shards[i].replicas[k].partition_id, &r->shards[i].replicas[k]);
    for (size_t i = 0; i < r->led_count; i++) map_set(&l->told, r->led[i].partition_id, &r->led[i]);
    for (size_t i = 0; c != NULL && i <= c->table_count; i++) { /* the catalog's own comes last */
        struct gate_map map;
        gate_map(s->gate, i < c->table_count ? c->tables[i].id : TABLE_CATALOG, &map);
        for (size_t k = 0; k < map.partition_count; k++)
            if (map.partitions[k].leader_node != 0)
                map_set(&l->routed, map.partitions[k].partition_id, (void *)(uintptr_t)map.partitions[k].leader_node);
    }
}

static void leaders_deinit(struct leaders *l)
{
    map_deinit(&l->here);
    map_deinit(&l->told);
    map_deinit(&l->routed);
}

/* 0: nobody knows. */
static uint64_t leader_of(const struct leaders *l, const struct shard *s, const struct catalog_partition *p)
{
    const struct report_led *told = map_get(&l->told, p->id);
    uint64_t routed = (uintptr_t)map_get(&l->routed, p->id);
    if (map_get(&l->here, p->id) != NULL) return s->node_id;
    if (routed != 0) return routed;
    return told != NULL ? told->leader_node : 0;
}

/* How many copies vote, by who knows best: its leader here, what its leader told meta, the catalog. */
static unsigned voters_of(const struct leaders *l, const struct catalog_partition *p)
{
    const struct report_replica *here = map_get(&l->here, p->id);
    const struct report_led *led = map_get(&l->told, p->id);
    unsigned n = 0;
    if (here != NULL) {
        for (size_t i = 0; i < here->follower_count; i++) n += (here->followers[i].roles & RAFT_VOTER) != 0;
        return n + 1;
    }
    if (led != NULL) return led->voters;
    for (size_t i = 0; i < p->count; i++) n += p->replicas[i].roles == RAFT_VOTER;
    return n;
}

#define CLOCK_AHEAD_MS 5000 /* timestamps further ahead than this come from a wrong clock */

static void put_clock_warnings(struct json *j, struct shard *s)
{
    char text[300];
    uint64_t ahead_ms = 0, wall_ms = env_wall_ms(s->node->env), used_ms = clock_guard_wall_ms(&s->clock);
    for (uint16_t i = 0; i < s->node->shard_count; i++) ahead_ms = MAX(ahead_ms, s->stats->shards[i].clock_ahead_ms);
    if (ahead_ms > CLOCK_AHEAD_MS) {
        snprintf(
            text, sizeof text,
            "its timestamps are %llu s ahead of its clock, because a clock was wrong: expiry times and session tokens "
            "are wrong until the clock has caught up (see \"Wrong clocks\" in the manual)",
            (unsigned long long)(ahead_ms / 1000));
        json_put_text(j, NULL, text);
    }
    if (wall_ms > used_ms + CLOCK_AHEAD_MS && !s->clock.fenced) {
        snprintf(text, sizeof text,
                 "its clock is %llu s ahead of the time that it uses, until a majority of the nodes confirms it",
                 (unsigned long long)((wall_ms - used_ms) / 1000));
        json_put_text(j, NULL, text);
    }
}

/* What is wrong although the node serves. */
static void put_warnings(struct json *j, struct shard *s, const struct node_report *r)
{
    char text[500];
    uint64_t mistaken_for = 0;
    json_begin_array(j, "warnings");
    put_clock_warnings(j, s);
    enum memory_pressure pressure = node_memory_account(s->node->memory)->pressure;
    if (pressure == PRESSURE_HIGH)
        json_put_text(j, NULL, "the node is near its memory-limit: work spills to disk early");
    if (pressure == PRESSURE_CRITICAL)
        json_put_text(j, NULL, "the node is at its memory-limit: it refuses new clients, scans and long requests");
    for (size_t i = 0; i < r->shards[0].peer_count; i++) {
        const struct mesh_peer_stats *peer = &r->shards[0].peers[i];
        const struct catalog_node *member = s->catalog != NULL ? catalog_node(s->catalog, peer->node_id) : NULL;
        if (!peer->other_cluster || member == NULL || member->state == NODE_REMOVED) continue;
        snprintf(text, sizeof text, "a node of another cluster answers at %s, the address of node %llu",
                 member->address, (unsigned long long)member->id);
        json_put_text(j, NULL, text);
    }
    for (uint16_t i = 0; i < s->node->shard_count; i++)
        mistaken_for = MAX(mistaken_for, s->stats->shards[i].mistaken_for);
    if (mistaken_for != 0) {
        snprintf(
            text, sizeof text,
            "members of another cluster take this address for their node %llu. If this node's directory was wiped, "
            "it has founded an empty cluster: stop it, and start it again with an empty directory and --join",
            (unsigned long long)mistaken_for);
        json_put_text(j, NULL, text);
    }
    json_end_array(j);
}

static void put_health(struct json *j, struct shard *s, const struct node_report *r, const struct leaders *l)
{
    size_t leaderless = 0, under = 0, stopped = 0, behind = 0;
    const struct catalog *c = s->catalog;
    struct catalog_partition p;
    for (struct catalog_at at = {0}; c != NULL && catalog_each(c, &at, &p);) {
        leaderless += leader_of(l, s, &p) == 0;
        under += voters_of(l, &p) < plan_voters(c, &p);
    }
    for (uint16_t i = 0; i < r->shard_count; i++)
        for (size_t k = 0; k < r->shards[i].replica_count; k++) {
            stopped += r->shards[i].replicas[k].stopped;
            behind += r->shards[i].replicas[k].voter_behind;
        }
    json_begin_object(j, "health");
    json_put_bool(j, "ready", r->unhealthy[0] == 0);
    json_put_text(j, "reason", r->unhealthy);
    json_put_u64(j, "leaderless", leaderless);
    json_put_u64(j, "under_replicated", under);
    json_put_u64(j, "replicas_stopped", stopped);
    json_put_u64(j, "catching_up", behind);
    put_warnings(j, s, r);
    json_end_object(j);
}

/* What a node has of data and load is known where all leaders' reports go: at meta's leader. */
static void put_use(struct json *j, const struct node_report *r, uint64_t node_id)
{
    const struct explain_node *use = NULL;
    for (size_t i = 0; i < r->use_count; i++)
        if (r->use[i].id == node_id) use = &r->use[i];
    if (use == NULL) {
        json_put_null(j, "data_bytes");
        json_put_null(j, "use_permille");
        return;
    }
    json_put_u64(j, "data_bytes", use->bytes);
    json_put_u64(j, "use_permille", (uint64_t)(use->use * 1000 + 0.5));
}

static void put_health_of(struct json *j, const struct report_health *h)
{
    char why[160];
    swim_reason(&h->is, why, sizeof why);
    json_put_text(j, "state", swim_state_name(h->is.state));
    json_put_text(j, "reason", why);
    json_put_u64(j, "since_ms", h->ago_ns / NS_PER_MS);
    json_put_u64(j, "rtt_us", h->is.rtt_ns / NS_PER_US);
    json_put_u64(j, "phi", (uint64_t)h->is.phi);
}

/* Left out if there are none, because scripts match a node's object up to its first closing brace. */
static void put_client_networks(struct json *j, const struct catalog *c, uint64_t node_id)
{
    const char *network, *address;
    if (!catalog_next_network(c, node_id, &(size_t){0}, &network, &address)) return;
    json_begin_object(j, "client_networks");
    for (size_t at = 0; catalog_next_network(c, node_id, &at, &network, &address);) json_put_text(j, network, address);
    json_end_object(j);
}

static void put_nodes(struct json *j, struct shard *s, const struct node_report *r)
{
    const struct catalog *c = s->catalog;
    uint32_t copies[CATALOG_NODES_MAX + 1] = {0};
    struct catalog_partition p;
    for (struct catalog_at at = {0}; c != NULL && catalog_each(c, &at, &p);)
        for (size_t k = 0; k < p.count; k++) copies[MIN(store_addr_node(p.replicas[k].store), CATALOG_NODES_MAX)]++;
    json_begin_array(j, "nodes");
    for (size_t i = 0; c != NULL && i < c->node_count; i++) {
        const struct catalog_node *n = &c->nodes[i];
        const struct report_health *h = NULL;
        for (size_t k = 0; k < r->node_count; k++)
            if (r->nodes[k].node_id == n->id) h = &r->nodes[k];
        json_begin_object(j, NULL);
        json_put_u64(j, "id", n->id);
        json_put_text(j, "address", catalog_node_address(n, (char[CATALOG_NAME_MAX + 1]){0}));
        put_client_networks(j, c, n->id);
        json_put_text(j, "zone", n->site.zone);
        json_put_text(j, "region", n->site.region);
        json_put_u64(j, "capacity", n->site.capacity);
        json_put_u64(j, "copies", copies[MIN(n->id, CATALOG_NODES_MAX)]);
        json_put_bool(j, "draining", n->state == NODE_DRAINING);
        json_put_bool(j, "replaced", catalog_node_is_replaced(c, n));
        put_use(j, r, n->id);
        json_put_u64(j, "stores", n->stores);
        json_put_u64(j, "supports_cluster_version", catalog_node_version(c, n));
        json_put_bool(j, "self", n->id == s->node_id);
        if (h != NULL && n->state != NODE_REMOVED) put_health_of(j, h); /* to its own detector a removed node is up */
        else json_put_text(j, "state", n->state != NODE_REMOVED ? "up" : "removed");
        json_end_object(j);
    }
    json_end_array(j);
}

/* Of a multi table's replica: the slots whose keys it has, as the others of its set do. */
static void put_replica_set(struct json *j, const struct catalog *c, const struct catalog_partition *p)
{
    const struct catalog_table *t = catalog_table_of_rows(c, p->table);
    if (t == NULL || t->is.by.kind != EVERYWHERE) return;
    unsigned set = sets_of_slot(t->is.by, p->lo.slot);
    json_begin_object(j, "replica_set");
    json_put_u64(j, "number", set);
    if (p->stranded.replica_id != 0) json_put_u64(j, "stranded_on", store_addr_node(p->stranded.store));
    json_put_u64(j, "slot_first", sets_first_slot(t->is.by, set));
    json_put_u64(j, "slot_last", sets_first_slot(t->is.by, set + 1) - 1);
    json_end_object(j);
}

static void put_partitions(struct json *j, struct shard *s, const struct node_report *r, const struct leaders *l)
{
    const struct catalog *c = s->catalog;
    struct catalog_partition q;
    const struct catalog_partition *p = &q;
    json_begin_array(j, "partitions");
    for (struct catalog_at at = {0}; c != NULL && catalog_each(c, &at, &q);) {
        json_begin_object(j, NULL);
        json_put_u64(j, "id", p->id);
        json_put_u64(j, "table", table_id(s, p->table));
        put_interval(j, &p->lo, &p->hi, hides_keys_of(s, r, p->table));
        put_replica_set(j, c, p);
        json_put_u64(j, "epoch", p->epoch);
        json_put_u64(j, "leader_node", leader_of(l, s, p));
        json_put_u64(j, "voters", voters_of(l, p));
        json_put_u64(j, "voters_wanted", plan_voters(c, p));
        json_begin_array(j, "replicas");
        for (size_t k = 0; k < p->count; k++) {
            json_begin_object(j, NULL);
            json_put_u64(j, "replica", p->replicas[k].replica_id);
            json_put_u64(j, "node", store_addr_node(p->replicas[k].store));
            json_put_u64(j, "store", store_addr_store(p->replicas[k].store));
            json_put_text(j, "role", roles_text(p->replicas[k].roles));
            json_put_bool(j, "preferred", p->replicas[k].replica_id == p->preferred);
            json_end_object(j);
        }
        json_end_array(j);
        if (p->recovered.epoch != 0) {
            json_begin_object(j, "recovered");
            json_put_u64(j, "epoch", p->recovered.epoch);
            json_put_u64(j, "replica", p->recovered.replica_id);
            json_put_u64(j, "index", p->recovered.index);
            json_put_u64(j, "at_ms", p->recovered.at_ms);
            json_end_object(j);
        }
        if (p->held) json_put_bool(j, "held", true);
        if (catalog_joins(c, p)) json_put_bool(j, "joins", true); /* it has not all keys yet that it should */
        if (p->split.at.slot != 0) {
            json_begin_object(j, "split");
            put_boundary(j, "at", &p->split.at, hides_keys_of(s, r, p->table));
            json_put_u64(j, "partition", p->split.child_id);
            json_put_bool(j, "withdrawn", p->split.withdrawn);
            json_end_object(j);
        }
        if (p->merge.with != 0) {
            json_begin_object(j, "merge");
            json_put_u64(j, "partition", p->merge.with);
            json_put_bool(j, "takes", p->merge.takes);
            json_put_bool(j, "begun", p->merge.epoch != 0);
            json_put_bool(j, "withdrawn", p->merge.withdrawn != 0);
            json_end_object(j);
        }
        json_end_object(j);
    }
    json_end_array(j);
}

/* Who gave up a majority, and when: for ever. */
static void put_recoveries(struct json *j, const struct catalog *c)
{
    json_begin_array(j, "recoveries");
    for (size_t i = 0; c != NULL && i < c->setting_count; i++) {
        const struct catalog_setting *x = &c->settings[i];
        if (strncmp(x->name, CATALOG_RECOVERIES, strlen(CATALOG_RECOVERIES)) != 0) continue;
        json_begin_object(j, NULL);
        json_put_u64(j, "epoch", x->epoch);
        json_put_text(j, "note", x->value);
        json_end_object(j);
    }
    json_end_array(j);
}

static void put_losses(struct json *j, const struct catalog *c)
{
    json_begin_array(j, "losses");
    struct catalog_loss l;
    for (uint64_t number = 0; c != NULL && catalog_each_loss(c, &number, &l);) {
        json_begin_object(j, NULL);
        json_put_u64(j, "partition", l.partition_id);
        json_put_u64(j, "from", l.from);
        if (catalog_loss_confirmed(&l)) json_put_u64(j, l.state == LOSS_OPEN ? "to_at_least" : "to", l.to);
        json_put_u64(j, "at_ms", l.at_ms);
        json_put_bool(j, "exact", l.state == LOSS_EXACT);
        json_end_object(j);
    }
    json_end_array(j);
}

static void put_tables(struct json *j, const struct shard *s)
{
    const struct catalog *c = s->catalog;
    json_begin_array(j, "tables");
    for (size_t i = 0; c != NULL && i < c->table_count; i++) {
        put_table(j, s, &c->tables[i]);
    }
    json_end_array(j);
}

static void put_followers(struct json *j, const struct report_replica *p)
{
    json_begin_array(j, "followers");
    for (size_t i = 0; i < p->follower_count; i++) {
        const struct report_follower *f = &p->followers[i];
        json_begin_object(j, NULL);
        json_put_u64(j, "replica", f->replica_id);
        json_put_u64(j, "node", store_addr_node(f->store));
        json_put_u64(j, "store", store_addr_store(f->store));
        json_put_text(j, "role", roles_text(f->roles));
        json_put_bool(j, "in_sync", !(f->roles & RAFT_BEHIND));
        if (f->known && f->match != 0) { /* 0: it has not answered this leader, so its log is unknown */
            json_put_u64(j, "match", f->match);
            json_put_u64(j, "lag", p->last_index > f->match ? p->last_index - f->match : 0);
        }
        if (f->known) {
            json_put_u64(j, "active_ms", f->active_ns / NS_PER_MS);
            json_put_bool(j, "snapshotting", f->snapshotting);
            json_put_bool(j, "paused", f->paused);
            json_put_u64(j, "stalled_ms", f->stalled_ns / NS_PER_MS);
        }
        json_end_object(j);
    }
    json_end_array(j);
}

/* The nodes whose copies vote, in one of the two sets of a configuration. */
static void put_voters(struct json *j, const char *key, const struct report_replica *p, uint64_t self, uint8_t role)
{
    json_begin_array(j, key);
    if (p->roles & role) json_put_u64(j, NULL, self);
    for (size_t i = 0; i < p->follower_count; i++)
        if (p->followers[i].roles & role) json_put_u64(j, NULL, store_addr_node(p->followers[i].store));
    json_end_array(j);
}

static void put_replicas(struct json *j, struct shard *s, const struct node_report *r)
{
    size_t omitted = 0;
    json_begin_array(j, "replicas");
    for (uint16_t i = 0; i < r->shard_count; i++) {
        omitted += r->shards[i].replicas_omitted;
        for (size_t k = 0; k < r->shards[i].replica_count; k++) {
            const struct report_replica *p = &r->shards[i].replicas[k];
            json_begin_object(j, NULL);
            json_put_u64(j, "partition", p->partition_id);
            json_put_u64(j, "replica", p->replica_id);
            json_put_u64(j, "table", table_id(s, p->table));
            put_interval(j, &p->lo, &p->hi, hides_keys_of(s, r, p->table));
            json_put_u64(j, "store", p->store);
            json_put_text(j, "role", raft_role_name(p->role));
            json_put_u64(j, "leader_node", p->leader_node);
            json_put_u64(j, "term", p->term);
            json_put_u64(j, "first_index", p->first_index);
            json_put_u64(j, "last_index", p->last_index);
            json_put_u64(j, "last_term", p->last_term);
            json_put_u64(j, "last_ms", p->last_ms);
            json_put_u64(j, "commit", p->commit);
            json_put_u64(j, "applied", p->applied);
            json_put_i64(j, "keys", p->counters.keys);
            json_put_i64(j, "expires", p->counters.expires);
            json_put_i64(j, "garbage", p->counters.garbage);
            json_put_u64(j, "retention_ms", p->counters.retention_ms);
            json_put_u64(j, "watermark_ms", hlc_ms(p->counters.watermark));
            json_put_u64(j, "lease_left_ms", p->lease_left_ns / NS_PER_MS);
            json_put_bool(j, "suspect", p->suspect);
            if (p->barred) json_put_bool(j, "barred", true);
            json_put_text(j, "stopped", p->stopped ? p->stopped_text : NULL);
            json_put_bool(j, "fenced", p->fenced);
            if (p->no_rows) json_put_bool(j, "no_rows", true);
            json_put_u64(j, "rebuilds", p->rebuilds);
            json_put_text(j, "damaged", p->lost_text[0] != 0 ? p->lost_text : NULL);
            json_put_bool(j, "only_copy_damaged", p->lost);
            if (p->others) json_put_bool(j, "others_have_keys", true);
            put_voters(j, "voters", p, s->node_id, RAFT_VOTER);
            put_voters(j, "voters_out", p, s->node_id, RAFT_VOTER_OUT);
            put_followers(j, p);
            json_end_object(j);
        }
    }
    json_end_array(j);
    json_put_u64(j, "replicas_omitted", omitted);
}

static void put_store(struct json *j, uint16_t shard, const struct report_store *p)
{
    const struct host_stats *x = &p->stats;
    json_begin_object(j, NULL);
    json_put_u64(j, "store", p->store);
    json_put_u64(j, "shard", shard);
    json_put_bool(j, "failed", p->failed);
    json_put_u64(j, "replicas", x->replicas);
    json_put_u64(j, "leaders", x->leaders);
    json_put_u64(j, "ops_applied", x->ops_applied);
    json_put_u64(j, "elections", x->elections);
    json_put_u64(j, "scrub_mismatches", x->scrub_mismatches);
    json_put_u64(j, "stalls", x->stalls);
    json_begin_object(j, "log");
    json_put_u64(j, "bytes", x->log.bytes);
    json_put_u64(j, "segments", x->log.segments);
    json_put_u64(j, "backlog_bytes", x->backlog_bytes);
    json_put_u64(j, "batches", x->log.batches);
    json_put_u64(j, "synced_bytes", x->log.synced_bytes);
    json_put_u64(j, "sync_last_us", x->log.sync_ns_last / NS_PER_US);
    json_put_u64(j, "records_damaged", x->log.records_damaged);
    json_put_u64(j, "batches_torn", x->log.batches_torn);
    json_end_object(j);
    json_begin_object(j, "engine");
    json_put_u64(j, "memory_bytes", x->engine.memory_bytes);
    json_put_u64(j, "disk_bytes", x->engine.disk_bytes);
    json_put_u64(j, "rows_estimate", x->engine.rows_estimate);
    json_put_u64(j, "compactions_running", x->engine.compactions_running);
    json_put_bool(j, "write_stopped", x->engine.write_stopped);
    json_end_object(j);
    json_begin_object(j, "rows");
    json_put_u64(j, "bytes", x->rows.bytes);
    json_put_u64(j, "dirty_bytes", x->rows.dirty_bytes);
    json_put_u64(j, "count", x->rows.count);
    json_put_u64(j, "hits", x->rows.hits);
    json_put_u64(j, "misses", x->rows.misses);
    json_end_object(j);
    json_end_object(j);
}

static void put_peers(struct json *j, const struct node_report *r)
{
    json_begin_array(j, "peers");
    for (uint16_t i = 0; i < r->shard_count; i++) {
        for (size_t k = 0; k < r->shards[i].peer_count; k++) {
            const struct mesh_peer_stats *p = &r->shards[i].peers[k];
            json_begin_object(j, NULL);
            json_put_u64(j, "shard", i);
            json_put_u64(j, "node", p->node_id);
            json_put_bool(j, "connected", p->connected[MESH_URGENT]);
            json_put_u64(j, "rtt_us", p->rtt_ns / NS_PER_US);
            json_put_u64(j, "pings", p->pings);
            json_put_u64(j, "pongs", p->pongs);
            json_put_u64(j, "queued_bytes", p->queued[MESH_URGENT] + p->queued[MESH_BULK] + p->queued[MESH_FILES]);
            json_put_u64(j, "sent_bytes", p->sent_bytes);
            json_put_u64(j, "received_bytes", p->received_bytes);
            json_put_u64(j, "dropped_frames", p->dropped_frames);
            json_put_u64(j, "reconnects", p->reconnects);
            json_end_object(j);
        }
    }
    json_end_array(j);
}

static void put_shards(struct json *j, struct shard *s)
{
    json_begin_array(j, "shards");
    for (uint16_t i = 0; i < s->node->shard_count; i++) {
        const struct shard_stats *x = &s->stats->shards[i];
        json_begin_object(j, NULL);
        json_put_u64(j, "shard", i);
        json_put_u64(j, "clients", x->clients);
        json_put_u64(j, "commands", x->resp.commands);
        json_put_u64(j, "keys_led", x->keys);
        json_put_u64(j, "requests_under_way", x->gate.under_way);
        json_put_u64(j, "reads", x->gate.reads);
        json_put_u64(j, "writes", x->gate.writes);
        json_put_u64(j, "forwarded", x->gate.forwarded);
        json_put_u64(j, "retries", x->gate.retries);
        json_put_u64(j, "unavailable", x->gate.unavailable);
        json_put_u64(j, "overloaded", x->gate.overloaded);
        json_put_u64(j, "outcome_unknown", x->gate.unknown);
        json_end_object(j);
    }
    json_end_array(j);
}

static void put_memory(struct json *j, const struct shard *s)
{
    static const char *const pressures[] = {"none", "high", "critical"};
    struct memory_report memory;
    node_memory_report(s->node->memory, &memory);
    json_begin_object(j, "memory");
    json_put_u64(j, "limit_bytes", memory.limit_bytes);
    json_put_text(j, "pressure", pressures[memory.pressure]);
    json_put_u64(j, "refusals", memory.refusals);
    for (int use = 0; use < MEMORY_USES; use++) {
        json_begin_object(j, memory_use_name((enum memory_use)use));
        json_put_u64(j, "used_bytes", memory.used_bytes[use]);
        json_put_u64(j, "granted_bytes", memory.granted_bytes[use]);
        json_end_object(j);
    }
    json_put_u64(j, "other_bytes", memory.other_bytes);
    json_end_object(j);
}

void page_status(struct shard *s, const struct node_report *r, struct buf *out)
{
    struct node *n = s->node;
    struct json j = {out, false};
    struct env_process_stats process;
    struct leaders leaders;
    env_process_stats(n->env, &process);
    json_begin_object(&j, NULL);
    json_put_text(&j, "version", CAIRN_VERSION);
    json_put_text(&j, "time_zone_rules", time_zone_rules_version);
    json_put_u64(&j, "node", s->node_id);
    json_put_text(&j, "address", n->advertise);
    put_hex(&j, "cluster", s->cluster_id);
    json_put_u64(&j, "cluster_version", gate_cluster_version(s->gate));
    json_put_bool(&j, "upgrade_held", s->catalog != NULL && catalog_version_is_held(s->catalog));
    json_put_u64(&j, "uptime_ms", (env_now_ns(n->env) - n->started_ns) / NS_PER_MS);
    json_put_u64(&j, "process", process.pid);
    json_put_u64(&j, "memory_bytes", process.resident_bytes);
    json_put_u64(&j, "catalog_epoch", s->catalog != NULL ? s->catalog->epoch : 0);
    json_put_bool(&j, "meta_leads", r->meta_leads);
    json_put_bool(&j, "moves_paused", s->catalog != NULL && moves_held(s->catalog));
    leaders_init(&leaders, s, r);
    put_health(&j, s, r, &leaders);
    put_load(&j, s, r);
    put_memory(&j, s);
    live_settings_put(s, &j);
    if (s->stats->shards[0].has_files) {
        json_begin_object(&j, "files");
        blob_report_json(&s->stats->shards[0].files, &j);
        json_end_object(&j);
    }
    json_begin_object(&j, "backups");
    node_put_backups(&j, s);
    json_end_object(&j);
    node_put_standby(&j, s);
    put_nodes(&j, s, r);
    put_regions(&j, s, r);
    put_losses(&j, s->catalog);
    put_tables(&j, s);
    put_growth(&j, s, r);
    put_partitions(&j, s, r, &leaders);
    leaders_deinit(&leaders);
    put_replicas(&j, s, r);
    put_recoveries(&j, s->catalog);
    json_begin_array(&j, "stores");
    for (uint16_t i = 0; i < r->shard_count; i++)
        for (size_t k = 0; k < r->shards[i].store_count; k++) put_store(&j, i, &r->shards[i].stores[k]);
    json_end_array(&j);
    put_peers(&j, r);
    put_shards(&j, s);
    json_end_object(&j);
    buf_put_u8(out, '\n');
}
