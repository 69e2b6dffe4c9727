/* shard.c - what runs on one shard: mesh, gate, doors, stores; and what its replicas have to tell the rest of the node.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "cluster/move.h"
#include "model/catalog_set.h"
#include "node/node_internal.h"
#include "node/salvage.h"
#include "replica/in_sync.h"
#include "replica/takeover.h"
#include "session/repartition.h"
#include "table/place.h"

#define TICK_NS      (50 * NS_PER_MS)
#define QUIET_NS     NS_PER_S /* between ticks while there is nothing to do */
#define ASK_MAX      1024u    /* leaders asked for at a time */
#define STEER_MAX    1024u    /* partitions of shard.steer looked at in a tick */
#define TRANSFER_MAX 128u     /* … and of shard.transfer */

/* Of two, while a copy moves from one store to another, the one that leads. */
struct replica *shard_replica(struct shard *s, uint64_t partition_id)
{
    struct replica *found = NULL;
    for (size_t i = 0; i < s->host_count; i++) {
        struct replica *r = s->hosts[i] != NULL ? host_replica(s->hosts[i], partition_id) : NULL;
        if (r != NULL && (found == NULL || replica_leads(r))) found = r;
    }
    return found;
}

/* ---- frames ---- */

static void deliver(void *ctx, const struct mesh_frame *f)
{
    struct shard *s = ctx;
    if (f->kind == MESH_JOIN) {
        node_on_join(s, f);
    } else if (f->kind == MESH_WHO) {
        if (s->index == 0 && f->conn != NULL) node_on_who(s, f);
    } else if (f->kind == MESH_USERS) {
        users_on_question(s, f);
    } else if (f->kind == MESH_USERS_REPLY) {
        users_on_answer(s, f);
    } else if (f->endpoint == MESH_NODE) {
        if (s->index == 0 && s->node->control != NULL) control_deliver(s->node->control, f);
    } else if (f->endpoint >= MESH_SHARD) {
        if (f->kind == MESH_REPLY) gate_deliver(s->gate, f);
    } else {
        size_t at = f->endpoint / s->node->shard_count;
        if (f->endpoint % s->node->shard_count == s->index && at < s->host_count && s->hosts[at] != NULL)
            host_deliver(s->hosts[at], f);
    }
}

static enum mesh_fate frame_fate(void *ctx, const struct mesh_frame *f, uint64_t *out_delay_ns)
{
    const struct node_options *o = &((struct shard *)ctx)->node->options;
    return o->frame_fate(o->ctx, f, out_delay_ns);
}

/* ---- connections ---- */

/* The port is closed before the last connections end. */
static void left(struct shard *s, enum port_class c)
{
    if (s->port != NULL) port_left(s->port, c);
}

static void on_resp(void *ctx, struct env_stream *stream, struct bytes first)
{
    struct shard *s = ctx;
    if (resp_conn_new(s->resp, stream, first) == NULL) left(s, PORT_RESP);
}

static void on_http(void *ctx, struct env_stream *stream, struct bytes first)
{
    http_door_accept(((struct shard *)ctx)->http, stream, first);
}

static void on_mesh(void *ctx, struct env_stream *stream, struct bytes first)
{
    struct shard *s = ctx;
    mesh_accept(s->mesh, stream, first);
}

/* A round of the Redis doors: from shard to shard, so that one thread has it at a time; then back to who asked. */
struct round_trip {
    struct resp_round *round;
    uint16_t asker;
};

static void round_back(struct shard *s, void *arg)
{
    struct round_trip *t = arg;
    t->round->done(t->round);
    mem_free(t);
    node_leave(s->node);
}

static void round_here(struct shard *s, void *arg)
{
    struct round_trip *t = arg;
    if (s->resp != NULL) t->round->visit(t->round, s->resp);
    if (s->index + 1 < s->node->shard_count) node_on_shard(s->node, s->index + 1, round_here, t);
    else node_on_shard(s->node, t->asker, round_back, t);
}

void shard_go_round(void *ctx, struct resp_round *round)
{
    struct shard *s = ctx;
    struct round_trip t = {round, s->index};
    if (!node_enter(s->node)) { /* it is stopping: this door's connections alone */
        round->visit(round, s->resp);
        round->done(round);
        return;
    }
    node_on_shard(s->node, 0, round_here, mem_copy(&t, sizeof t));
}

static void resp_left(void *ctx) { left(ctx, PORT_RESP); }
static void http_left(void *ctx) { left(ctx, PORT_HTTP); }
static void mesh_left(void *ctx) { left(ctx, PORT_MESH); }

static void mesh_fenced(void *ctx, const char *text)
{
    struct shard *s = ctx;
    node_fence(s->node, text);
}

/* The catalog, or whoever else, knows of a start of this node that the directory here does not come from. */
void node_judge(struct node *n, struct incarnation known)
{
    enum lineage_verdict v = lineage_compare(&n->identity.lineage, known);
    char why[400], now[440];
    if (!lineage_refused(v)) return;
    lineage_why(&n->identity.lineage, known, why, sizeof why);
    snprintf(now, sizeof now, "this node is refused %s", why);
    if (lineage_fenced(v)) node_fence(n, why);
    else node_fail(n, ST_DENIED, now);
}

/* ---- what replicas tell ---- */

/* Who leads a partition, and with which members if it is a replica of this node: goes to the gates and to control. */
struct led_news {
    bool led;
    bool settled; /* its members are not being changed: else what was said of it before stands */
    struct plan_report report;
};

static void hear_led(struct shard *s, void *arg)
{
    struct led_news *news = arg;
    const struct plan_report *r = &news->report;
    gate_leader(s->gate, r->partition_id, r->leader, r->term, true);
    if (s->index == 0 && s->node->control != NULL && (news->settled || !news->led))
        control_led(s->node->control, news->led, r);
    mem_free(news);
}

static void tell_led(struct shard *s, struct replica *r, const struct replica_info *info)
{
    struct node *n = s->node;
    struct led_news news = {.led = info->raft.role == RAFT_LEADER,
                            .report = {.partition_id = info->partition_id,
                                       .term = info->raft.term,
                                       .leader = replica_leader_store(r),
                                       .hi = info->plan_durable ? info->hi : (struct point){0},
                                       .plan_epoch = info->plan_epoch,
                                       .copies = info->copies,
                                       .promised = info->promised,
                                       .began = info->began,
                                       .promised_ts = info->promised_ts,
                                       .began_ts = info->began_ts,
                                       .keys = (uint64_t)info->counters.keys,
                                       .bytes = info->bytes,
                                       .busy = info->busy_us}};
    if (news.led) {
        struct replica_load load;
        replica_load(r, &load);
        news.report.load = load_total(&load.rates);
        if (load.cut.kind == LOAD_CUT_AT) news.report.cut = load.cut.at;
        news.report.middle = replica_middle(r, n->options.split_keys);
    }
    /* A change of members counts once it is committed and applied. */
    news.settled = news.led && info->raft.config_committed;
    if (news.settled) raft_config_copy(&news.report.config, info->raft.config);
    size_t size = offsetof(struct led_news, report.config) + raft_config_size(&news.report.config);
    for (uint16_t i = 0; i < n->shard_count; i++)
        if (i == s->index) hear_led(s, mem_copy(&news, size));
        else node_on_shard(n, i, hear_led, mem_copy(&news, size));
}

static void tick_soon(struct shard *s)
{
    if (!s->quiet || s->port == NULL) return; /* closed: no more ticks */
    s->quiet = false;
    env_timer_start(&s->tick, TICK_NS);
}

/* Its leader, if it is here, is looked at with the next tick. */
static void steer_soon(struct shard *s, uint64_t partition_id)
{
    id_queue_push(&s->steer, partition_id);
    tick_soon(s);
}

static void on_replica_changed(void *ctx, struct replica *r)
{
    struct shard *s = ctx;
    struct node *n = s->node;
    struct replica_info info;
    replica_info(r, &info);
    tell_led(s, r, &info);
    if (info.partition_id == PARTITION_META && n->control != NULL) control_meta_changed(n->control);
    steer_soon(s, info.partition_id);
}

/* Partitions of which a gate knows no leader: it forgot him when somebody said that he leads no more, say. */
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
static void ask_leaders(struct shard *s, uint64_t now)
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

/* A split makes this replica: does the catalog by which replicas are dropped still know of it? */
static bool on_wanted(void *ctx, uint64_t partition_id, uint64_t replica_id)
{
    const struct shard *s = ctx;
    return s->saved == NULL || catalog_may_have_replica(s->saved, partition_id, replica_id);
}

static void on_catalog_row(void *ctx, struct bytes row, struct bytes value)
{
    const struct shard *s = ctx;
    if (s->node->control != NULL) control_row(s->node->control, row, value);
}

/* Ticks come soon until all that is wanted here is. */
static void on_refused(void *ctx)
{
    struct shard *s = ctx;
    s->looked_epoch = 0;
    s->reconciled = false;
    tick_soon(s);
}

static void on_host_failed(void *ctx, enum status st, const char *text)
{
    struct shard *s = ctx;
    node_fail(s->node, st, text);
}

static void hear_doubt(struct shard *s, void *arg)
{
    uint64_t *node_id = arg;
    if (s->node->control != NULL) control_doubt(s->node->control, *node_id);
    mem_free(node_id);
}

static void on_doubted(void *ctx, uint64_t node_id)
{
    struct shard *s = ctx;
    node_on_shard(s->node, 0, hear_doubt, mem_copy(&node_id, sizeof node_id));
}

static void hear_lost(struct shard *s, void *arg)
{
    if (s->node->control != NULL) node_tell_lost(s->node, arg);
    mem_free(arg);
}

static void on_lost(void *ctx, const struct catalog_loss *l)
{
    struct shard *s = ctx;
    node_on_shard(s->node, 0, hear_lost, mem_copy(l, sizeof *l));
}

/* ---- stores ---- */

static enum status open_store(struct shard *s, uint16_t store, struct host **out, struct error *err)
{
    struct node *n = s->node;
    char dir[512];
    snprintf(dir, sizeof dir, "%s/store-%u", n->dir, store);
    struct host_options options = {.loop = s->loop,
                                   .clock = &s->clock,
                                   .mesh = s->mesh,
                                   .dir = dir,
                                   .node_id = s->node_id,
                                   .store = store,
                                   .limits = &n->options.limits,
                                   .accept_loss = n->options.accept_loss,
                                   .changed = on_replica_changed,
                                   .failed = on_host_failed,
                                   .refused = on_refused,
                                   .doubted = on_doubted,
                                   .lost = on_lost,
                                   .wanted = on_wanted,
                                   .catalog_row = store == 0 ? on_catalog_row : NULL, /* meta's replicas are there */
                                   .ctx = s,
                                   .raft_trace = n->options.raft_trace,
                                   .raft_trace_ctx = n->options.raft_trace_ctx};
    memcpy(options.store_id, n->identity.store_ids[store], 16);
    enum status st = env_dir_create(n->env, dir, err);
    if (st == ST_OK) st = env_dir_sync(n->env, n->dir, err);
    if (st == ST_OK) st = host_open(&options, out, err);
    return st;
}

/* The first time, the identity has to say that the stores were opened before anything is promised in their name. */
static void hear_opened(struct shard *s, void *unused)
{
    (void)unused;
    struct node *n = s->node;
    struct error err = {0};
    if (++n->opened != n->shard_count || n->stopping) return;
    if (!n->identity.opened) {
        n->identity.opened = true;
        enum status st = identity_save(n->env, n->dir, &n->identity, &err);
        if (st != ST_OK) {
            node_fail(n, st, err.text);
            return;
        }
    }
    for (uint16_t i = 0; i < n->shard_count; i++) node_on_shard(n, i, shard_go, NULL);
    node_founded(n);
}

/* Partitions that copy rows share the bound of the cluster, wherever they are led. */
static void bound_copies(struct shard *s)
{
    uint64_t rate = s->catalog != NULL ? move_rate(s->catalog) : 0;
    for (size_t k = 0; k < s->host_count; k++)
        host_copy_rate(s->hosts[k], rate != 0 ? MAX(rate / MAX(s->copying, 1), 1) : 0);
}

static void reconcile_replicas(struct shard *s);

static void copy_identity(struct shard *s)
{
    s->node_id = s->node->identity.node_id;
    memcpy(s->cluster_id, s->node->identity.cluster_id, sizeof s->cluster_id);
}

void shard_open_stores(struct shard *s, void *unused)
{
    (void)unused;
    struct node *n = s->node;
    struct error err = {0};
    copy_identity(s);
    mesh_set_self(s->mesh, s->node_id, s->cluster_id);
    gate_set_self(s->gate, s->node_id);
    size_t count = (n->identity.stores + n->shard_count - 1u - s->index) / n->shard_count;
    s->hosts = mem_zalloc((count + 1) * sizeof *s->hosts);
    for (; s->host_count < count; s->host_count++) {
        uint16_t store = (uint16_t)(s->index + s->host_count * n->shard_count);
        if (open_store(s, store, &s->hosts[s->host_count], &err) != ST_OK) {
            node_fail(n, err.status, err.text);
            return;
        }
    }
    node_on_shard(n, 0, hear_opened, NULL);
}

void shard_go(struct shard *s, void *unused)
{
    (void)unused;
    if (s->node->stopping) return;
    s->opened = true;
    bound_copies(s);
    reconcile_replicas(s);
}

/* ---- the catalog ---- */

static struct host *host_of(struct shard *s, store_addr_t store)
{
    struct node *n = s->node;
    uint16_t number = store_addr_store(store);
    if (store_addr_node(store) != s->node_id || number % n->shard_count != s->index) return NULL;
    size_t at = number / n->shard_count;
    return at < s->host_count ? s->hosts[at] : NULL;
}

/* The replicas that a catalog may name: as catalog_may_have_replica, for many. Nobody may ask. */
struct known {
    const struct catalog *catalog;
    struct map ids;
};

static void know_replicas(struct known *k)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each(k->catalog, &at, &p);) {
        if (p.stranded.replica_id != 0) map_set(&k->ids, p.stranded.replica_id, k);
        for (size_t i = 0; i < p.count; i++) {
            if (p.replicas[i].left) continue;
            map_set(&k->ids, p.replicas[i].replica_id, k);
            if (p.split.at.slot != 0) map_set(&k->ids, p.split.first_replica_id + i, k);
        }
    }
}

static bool known_replica(void *ctx, uint64_t replica_id)
{
    struct known *k = ctx;
    if (replica_id >= k->catalog->next_replica) return true;
    if (k->ids.count == 0) know_replicas(k);
    return map_get(&k->ids, replica_id) != NULL;
}

/* What the log knows of replicas that the catalog does not name: once they are all open, whoever is dropped goes with its log. */
static void drop_strangers(struct shard *s, const struct catalog *c)
{
    struct known known = {.catalog = c};
    bool all_open = true;
    for (size_t k = 0; k < s->host_count; k++) all_open &= host_drop_strangers(s->hosts[k], known_replica, &known);
    map_deinit(&known.ids);
    s->strangers_epoch = all_open ? UINT64_MAX : c->epoch;
}

/* The partition's replica on this host by the catalog, that is a member, was, or will be; NULL: none. */
static const struct catalog_replica *wanted_replica(struct shard *s, const struct catalog_partition *p, struct host *h)
{
    for (size_t k = 0; k < p->count; k++)
        if (!p->replicas[k].left && host_of(s, p->replicas[k].store) == h) return &p->replicas[k];
    return NULL;
}

struct freed {
    uint64_t partition_id, replica_id;
};

static void hear_freed(struct shard *s, void *arg)
{
    const struct freed *f = arg;
    if (s->node->control != NULL) control_freed(s->node->control, f->partition_id, f->replica_id);
    mem_free(arg);
}

/* Of replicas that have left their groups the catalog is told once nothing is left of them. False: not of all yet. */
static bool tell_freed(struct shard *s, const struct catalog_partition *p)
{
    bool all = true;
    for (size_t k = 0; k < p->count; k++) {
        const struct catalog_replica *m = &p->replicas[k];
        struct host *h = m->left ? host_of(s, m->store) : NULL;
        if (h == NULL) continue;
        struct freed f = {p->id, m->replica_id};
        if (host_freed(h, p->id, m->replica_id)) node_on_shard(s->node, 0, hear_freed, mem_copy(&f, sizeof f));
        else all = false;
    }
    return all;
}

/* Which disks must have a write before it is answered. t is NULL for the catalog's own partition. */
static void want_acks(const struct catalog_table *t, struct raft_config *out)
{
    if (t == NULL) return;
    out->acks = t->is.acks;
    out->acks_least = t->is.acks_least;
    for (size_t i = 0; i < out->count && out->acks != RAFT_ACKS_IN_SYNC; i++) /* of when others were waited for */
        out->members[i].roles &= (uint8_t)~RAFT_BEHIND;
}

/* False: ask again. */
static bool open_wanted(struct shard *s, struct host *h, const struct catalog *c, const struct catalog_partition *p,
                        const struct catalog_replica *m)
{
    struct raft_config first;
    struct error err = {0};
    const struct catalog_table *table = catalog_table_of_rows(c, p->table); /* NULL: the catalog's own */
    struct replica_spec spec = {.partition_id = p->id,
                                .replica_id = m->replica_id,
                                .table = p->table,
                                .by = table != NULL ? table->is.by : (struct partitioner){0},
                                .lo = p->lo,
                                .hi = p->hi,
                                .first_hi = p->first_hi,
                                .from_split = p->parent != 0,
                                .reshaped = p->gained != 0};
    if (catalog_first_config(p, m->replica_id, &first)) spec.first_config = &first;
    spec.is_new = s->new_replicas != 0 && m->replica_id >= s->new_replicas;
    if (p->recovered.replica_id == 0)
        spec.term_min = takeover_term_given_up(p) + (p->recovered.epoch << CATALOG_TERM_SHIFT);
    want_acks(table, &first); /* for its first write; if they were altered since, the log tells */
    enum status st = host_open_replica(h, &spec, &err);
    if (st == ST_EXISTS) host_drop_replica(h, p->id); /* an older replica of the partition: it has to go first */
    return st == ST_OK || st == ST_NOT_READY;
}

/* A split has happened here, and the catalog does not say so yet: what it made is opened again after a restart all the same. */
static bool open_child(struct shard *s, struct host *h, const struct catalog *c, const struct catalog_partition *p)
{
    struct replica *r = host_replica(h, p->id);
    struct catalog_partition child;
    struct replica_info info;
    if (!catalog_split_child(p, &child)) return true;
    if (r == NULL) return wanted_replica(s, p, h) == NULL; /* it is being opened: then it tells */
    replica_info(r, &info);
    const struct catalog_replica *m = wanted_replica(s, &child, h);
    return point_compare(&info.hi, &child.lo) > 0 || m == NULL || open_wanted(s, h, c, &child, m);
}

/* A copy that its neighbour here is to take over, or has taken over already: that one says. */
static bool open_right(struct shard *s, struct host *h, const struct catalog *c, const struct catalog_partition *p,
                       const struct catalog_replica *m)
{
    struct replica *left = host_replica(h, p->merge.with);
    struct replica_info info;
    if (left == NULL) return false; /* it is being opened */
    replica_info(left, &info);
    return point_compare(&info.hi, &p->lo) > 0 || open_wanted(s, h, c, p, m);
}

/* Copies of partitions that are no more, merged into others or of tables that were dropped; not those that a split made and the
 * catalog does not have yet. False: some can't go yet. */
static bool drop_gone(struct host *h, const struct catalog *c)
{
    struct replica *r;
    struct buf gone = {0};
    bool all = host_opening(h) == 0; /* one that is being opened may be gone */
    for (size_t i = 0; host_each_replica(h, &i, &r);) {
        struct replica_info info;
        if (catalog_has(c, replica_partition(r))) continue;
        replica_info(r, &info);
        if (!catalog_may_have_replica(c, info.partition_id, info.replica_id)) buf_put_u64(&gone, info.partition_id);
    }
    for (size_t at = 0; at < gone.n; at += 8) all &= host_drop_replica(h, get_u64(gone.p + at));
    buf_deinit(&gone);
    return all;
}

static bool known_table(void *ctx, uint32_t table) { return catalog_table_of_rows(ctx, table) != NULL; }

/* Before the first replica is opened. */
static void drop_left_over(struct shard *s, struct catalog *c)
{
    struct error err = {0};
    enum status st = ST_OK;
    s->swept = true;
    if (c->dropped_count == 0 || MUTATION("dropped_rows_stay")) return; /* no table ever was */
    for (size_t k = 0; k < s->host_count && st == ST_OK; k++) st = host_drop_tables(s->hosts[k], known_table, c, &err);
    if (st != ST_OK) node_fail(s->node, st, err.text);
}

/* A stranded replica is opened as the only member of the partition that it was. */
static bool open_stranded(struct shard *s, struct host *h, const struct catalog *c, const struct catalog_partition *p)
{
    struct catalog_partition was = *p;
    was.count = 1;
    was.replicas[0] = p->stranded;
    was.recovered = (struct catalog_recovery){0};
    host_set_generation(h, p->stranded.replica_id, HOST_STRANDED);
    salvage_add(s->salvage, p->id);
    return open_wanted(s, h, c, &was, &was.replicas[0]);
}

/* To the replicas here of the set that the partition is of, if it is of one. */
static void tell_generation(struct shard *s, const struct catalog *c, const struct catalog_partition *p)
{
    struct catalog_set set;
    if (!catalog_set_of(c, p, &set) || set.generation == 0) return;
    for (const struct catalog_partition *q = set.replicas; q < set.replicas + set.count; q++)
        for (size_t k = 0; k < q->count; k++) {
            struct host *h = host_of(s, q->replicas[k].store);
            if (h != NULL) host_set_generation(h, q->replicas[k].replica_id, set.generation);
        }
}

enum { LEFT_REPLICAS = 1, LEFT_FREED = 2 };

static unsigned reconcile_partition(struct shard *s, const struct catalog *c, const struct catalog_partition *p)
{
    bool done = true;
    tell_generation(s, c, p);
    for (size_t k = 0; k < s->host_count; k++) {
        const struct catalog_replica *m = wanted_replica(s, p, s->hosts[k]);
        if (host_of(s, p->stranded.store) == s->hosts[k]) done &= open_stranded(s, s->hosts[k], c, p);
        else if (m != NULL && p->merge.epoch != 0 && !p->merge.takes) done &= open_right(s, s->hosts[k], c, p, m);
        else if (m != NULL) done &= open_wanted(s, s->hosts[k], c, p, m);
        else done &= host_drop_replica(s->hosts[k], p->id);
        done &= open_child(s, s->hosts[k], c, p);
    }
    return (done ? 0 : LEFT_REPLICAS) | (tell_freed(s, p) ? 0 : LEFT_FREED);
}

static void reconcile_and_note(struct shard *s, const struct catalog *c, const struct catalog_partition *p)
{
    unsigned left = reconcile_partition(s, c, p);
    if (left != 0) map_set(&s->again, p->id, (void *)(uintptr_t)left);
    else map_remove(&s->again, p->id);
    s->reconciled &= (left & LEFT_REPLICAS) == 0;
    s->freed &= (left & LEFT_FREED) == 0;
}

/* What was not done the last time. */
static void reconcile_again(struct shard *s, const struct catalog *c)
{
    uint64_t id;
    void *unused;
    struct catalog_partition p;
    struct buf ids = {0};
    for (size_t i = 0; map_each(&s->again, &i, &id, &unused);) buf_put_u64(&ids, id);
    for (size_t at = 0; at < ids.n; at += 8)
        if (catalog_partition(c, get_u64(ids.p + at), &p)) reconcile_and_note(s, c, &p);
        else map_remove(&s->again, get_u64(ids.p + at));
    buf_deinit(&ids);
}

/* Only what is new in the catalog, or was not done the last time, is looked at: there may be a hundred thousand partitions. */
static void reconcile_replicas(struct shard *s)
{
    struct catalog *c = MUTATION("replicas_by_unsaved_catalog") ? s->catalog : s->saved;
    struct catalog_partition p;
    bool dropped = true;
    if (c == NULL || c->epoch == 0 || !s->opened) return;
    s->reconciled = s->freed = true;
    if (!s->swept) drop_left_over(s, c);
    reconcile_again(s, c);
    for (struct catalog_at at = {0}; catalog_each_since(c, s->looked_epoch, &at, &p);) reconcile_and_note(s, c, &p);
    s->looked_epoch = c->epoch;
    for (size_t k = 0; k < s->host_count && catalog_gone(c) != s->gone_dropped; k++)
        dropped &= drop_gone(s->hosts[k], c);
    if (dropped) s->gone_dropped = catalog_gone(c);
    s->reconciled &= dropped;
    if (s->strangers_epoch < c->epoch) drop_strangers(s, c);
    if (!s->reconciled || !s->freed) tick_soon(s);
}

static bool spec_of(void *ctx, uint64_t partition_id, struct replica_spec *out)
{
    const struct shard *s = ctx;
    struct catalog_partition p;
    if (!catalog_partition(s->saved, partition_id, &p)) return false;
    *out = (struct replica_spec){.partition_id = p.id, .table = p.table, .lo = p.lo, .hi = p.hi};
    return true;
}

static void clean_stores(struct shard *s)
{
    for (size_t i = 0; i < s->host_count; i++)
        if (host_opening(s->hosts[i]) != 0) return; /* first things first */
    for (size_t i = 0; i < s->host_count; i++) host_clean(s->hosts[i], spec_of, s);
    s->cleaned = true;
}

static bool has_copy(const struct catalog_partition *p, uint64_t node_id)
{
    for (size_t k = 0; k < p->count; k++)
        if (store_addr_node(p->replicas[k].store) == node_id) return true;
    return false;
}

/* Does the catalog still name a copy on this node, if only to be removed? */
static bool holds_copies(const struct catalog *c, uint64_t node_id)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each(c, &at, &p);)
        if (has_copy(&p, node_id)) return true;
    return false;
}

/* The partitions that a newer catalog wants otherwise: their leaders here have to be told soon. */
static void mark_changed(struct shard *s, const struct catalog *old, const struct catalog *c)
{
    uint64_t since = old != NULL ? catalog_since(c, old->epoch) : 0, self = s->node_id;
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each_since(c, since, &at, &p);)
        if (has_copy(&p, self)) steer_soon(s, p.id);
    for (size_t i = 0; i < c->table_count; i++)
        for (struct catalog_at at = {0}; c->tables[i].epoch > since && catalog_each_of(c, c->tables[i].rows, &at, &p);)
            if (has_copy(&p, self)) steer_soon(s, p.id);
}

void shard_copying(struct shard *s, void *arg)
{
    s->copying = *(uint32_t *)arg;
    mem_free(arg);
    bound_copies(s);
}

void shard_set_catalog(struct shard *s, void *arg)
{
    struct catalog *c = arg;
    uint64_t since = s->catalog != NULL ? catalog_since(c, s->catalog->epoch) : 0;
    mark_changed(s, s->catalog, c);
    catalog_unref(s->catalog);
    s->catalog = c;
    if (s->options.catalog_seen != NULL) s->options.catalog_seen(s->options.ctx, c);
    /* Removed ones too: they have to be told. */
    for (size_t i = 0; i < c->node_count; i++)
        if (c->nodes[i].epoch > since && c->nodes[i].id != s->node_id) {
            mesh_set_peer(s->mesh, c->nodes[i].id, c->nodes[i].address);
            mesh_set_incarnation(s->mesh, c->nodes[i].id, c->nodes[i].incarnation);
        }
    gate_set_catalog(s->gate, c);
    bound_copies(s);
    if (MUTATION("replicas_by_unsaved_catalog")) reconcile_replicas(s);
    const struct catalog_node *self = catalog_node(c, s->node_id);
    if (s->new_replicas == 0 && self != NULL &&
        lineage_compare(&s->node->identity.lineage, self->incarnation) == LINEAGE_SAME)
        s->new_replicas = c->next_replica;
    if (s->index == 0 && self != NULL) node_judge(s->node, self->incarnation);
    /* Until its groups have left it behind its copies count: entries may be on it and on one more only. */
    if (s->index == 0 && self != NULL && self->state == NODE_REMOVED && !holds_copies(c, self->id))
        node_fail(s->node, ST_DENIED,
                  "this node was removed from the cluster: to use the machine again, start it with an empty "
                  "data directory");
}

void shard_catalog_saved(struct shard *s, void *arg)
{
    struct catalog *c = arg;
    catalog_unref(s->saved);
    s->saved = c;
    reconcile_replicas(s);
}

/* ---- time ---- */

static bool steer_split(struct replica *r, const struct catalog_partition *p, const struct catalog_table *t)
{
    struct catalog_partition child;
    struct replica_split wanted = {.epoch = p->split.epoch};
    catalog_split_child(p, &child);
    if (!p->split.withdrawn) {
        wanted.at = p->split.at;
        wanted.child_id = child.id;
        catalog_wanted(&child, &wanted.child);
        want_acks(t, &wanted.child);
    }
    return replica_want_split(r, &wanted);
}

/* True: there is more to do. */
static bool steer_merge(struct replica *r, const struct catalog *c, const struct catalog_partition *p)
{
    const struct catalog_merge *m = &p->merge;
    struct catalog_partition right;
    struct replica_info info;
    replica_info(r, &info);
    if (m->epoch == 0) /* none is wanted any more: who was closed for one is opened by what is known to be newer */
        return info.closed_for != 0 && p->epoch > info.plan_epoch &&
               replica_want_split(r, &(struct replica_split){.epoch = p->epoch});
    if (m->withdrawn != 0) return m->takes && replica_want_split(r, &(struct replica_split){.epoch = m->withdrawn});
    if (!m->takes) return replica_want_closed(r, m->epoch, m->with);
    if (!catalog_partition(c, m->with, &right)) return false;
    struct raft_config members;
    catalog_wanted(&right, &members);
    struct replica_merge wanted = {
        .epoch = m->epoch, .right_id = right.id, .lo = right.lo, .hi = right.hi, .right = &members};
    return replica_want_merge(r, &wanted);
}

/* Its copy here is to go on without the others: people have given up a majority. The group's configuration tells whether it has. */
static bool goes_on_alone(struct replica *r, const struct catalog_partition *p)
{
    struct replica_info info;
    struct error err = {0};
    replica_info(r, &info);
    if (p->recovered.replica_id != info.replica_id || info.raft.config->epoch >= p->recovered.epoch ||
        info.raft.role == RAFT_LEADER)
        return false;
    replica_recover(r, p->recovered.epoch, p->recovered.floor, takeover_term_given_up(p), (struct bytes){0},
                    &err); /* until it can */
    return true;
}

static bool takes_over(struct shard *s, struct replica *r, const struct catalog_partition *p)
{
    struct buf ask = {0};
    bool under_way = takeover_step(r, p, catalog_table_of_rows(s->catalog, p->table), &ask);
    if (ask.n != 0) shard_propose(s, CATALOG_TAKEOVER, buf_view(&ask), NS_PER_S);
    buf_deinit(&ask);
    return under_way;
}

/* The partition has begun anew without it: what the catalog wants is for another group. */
static bool is_replaced(struct replica *r, const struct catalog_partition *p)
{
    struct replica_info info;
    if (p->recovered.epoch == 0 || p->recovered.replica_id != 0) return false;
    replica_info(r, &info);
    return info.replica_id < p->recovered.floor;
}

static bool steer_in_sync(struct shard *s, struct replica *r, const struct catalog_partition *p,
                          const struct raft_config *wanted)
{
    struct buf ask = {0};
    bool under_way = in_sync_step(r, p, wanted, &ask);
    if (ask.n != 0) shard_propose(s, CATALOG_PARTITION, buf_view(&ask), NS_PER_S);
    buf_deinit(&ask);
    return under_way;
}

static bool opens(const struct shard *s)
{
    for (size_t k = 0; k < s->host_count; k++)
        if (host_opening(s->hosts[k]) != 0) return true;
    return false;
}

static enum reconciled steer(struct shard *s, uint64_t partition_id)
{
    struct raft_config wanted;
    struct replica *r = shard_replica(s, partition_id);
    struct catalog_partition p;
    if (!catalog_partition(s->catalog, partition_id, &p)) return RECONCILED_ALL;
    if (r == NULL) return p.recovered.epoch != 0 && opens(s) ? RECONCILED_MEMBERS : RECONCILED_ALL;
    if (is_replaced(r, &p)) return RECONCILED_ALL;
    if (goes_on_alone(r, &p) || takes_over(s, r, &p)) return RECONCILED_NOT_YET;
    if (!replica_leads(r)) return RECONCILED_ALL;
    const struct catalog_table *t = catalog_table_of_rows(s->catalog, p.table);
    if (t != NULL) replica_want_retention(r, t->is.retention_ms);
    catalog_wanted(&p, &wanted);
    want_acks(t, &wanted);
    if (t != NULL) wanted.epoch = MAX(wanted.epoch, t->epoch);
    if (steer_in_sync(s, r, &p, &wanted)) return RECONCILED_NOT_YET;
    struct replica_info info;
    replica_info(r, &info);
    bool settled = p.recovered.epoch == 0 || p.split.at.slot != 0 || p.merge.with != 0 || MUTATION("end_as_it_was");
    if (!settled && replica_want_end(r, p.epoch, &p.hi)) return RECONCILED_NOT_YET;
    bool rests = move_is_paused(s->catalog, &p, info.raft.config);
    replica_hold_copies(r, rests);
    if (rests) return RECONCILED_MEMBERS;
    enum reconciled done = replica_reconcile(r, &wanted, catalog_members_stay(&p) ? 0 : p.preferred);
    bool more = p.split.at.slot != 0 ? steer_split(r, &p, t) : steer_merge(r, s->catalog, &p);
    return more ? RECONCILED_NOT_YET : done;
}

static void steer_some(struct shard *s, struct id_queue *q, size_t max)
{
    for (size_t n = MIN(id_queue_count(q), max); n > 0; n--) {
        uint64_t id = id_queue_pop(q);
        enum reconciled done = steer(s, id);
        if (done != RECONCILED_ALL) id_queue_push(done == RECONCILED_NOT_YET ? &s->steer : &s->transfer, id);
    }
}

static void add_host_stats(struct shard_stats *t, struct host *h)
{
    struct host_stats x;
    host_stats(h, &x);
    uint64_t *sum = (uint64_t *)(void *)&t->hosts.replicas;
    const uint64_t *add = (const uint64_t *)(const void *)&x.replicas;
    _Static_assert(offsetof(struct host_stats, leftovers) + 8 == sizeof(struct host_stats),
                   "counters are last and all u64");
    for (size_t i = 0; i < (sizeof x - offsetof(struct host_stats, replicas)) / 8; i++) sum[i] += add[i];
    t->hosts.log.bytes += x.log.bytes;
    t->hosts.log.segments += x.log.segments;
    t->hosts.log.batches += x.log.batches;
    t->hosts.log.synced_bytes += x.log.synced_bytes;
    t->hosts.log.sync_ns_total += x.log.sync_ns_total;
    t->hosts.log.records_damaged += x.log.records_damaged;
    t->hosts.log.batches_torn += x.log.batches_torn;
    t->hosts.engine.memory_bytes += x.engine.memory_bytes;
    t->hosts.engine.disk_bytes += x.engine.disk_bytes;
    t->hosts.engine.flushes += x.engine.flushes;
    t->hosts.rows.bytes += x.rows.bytes;
    t->hosts.rows.hits += x.rows.hits;
    t->hosts.rows.misses += x.rows.misses;
}

struct stats_news {
    uint16_t from;
    struct shard_stats stats;
};

/* The first copy here that can't serve because its log is damaged, for /health. */
static void add_lost(struct shard_stats *t, const struct replica_info *info)
{
    if (info->lost_text == NULL || t->lost++ != 0) return;
    snprintf(t->lost_text, sizeof t->lost_text, "partition %llu: %s; %s", (unsigned long long)info->partition_id,
             info->lost_text,
             info->others ? "other replicas of its table have the keys: cairn recover has one take its place"
             : info->lost ? "there is no other copy. Put the file back as it was, or accept the loss (--accept-loss)"
                          : "it waits for the other copies");
}

static void hear_stats(struct shard *s, void *arg)
{
    struct stats_news *news = arg;
    s->stats[news->from] = news->stats;
    mem_free(news);
    if (s->index != 0 || s->node->control == NULL) return;
    bool stalls = false;
    for (uint16_t i = 0; i < s->node->shard_count; i++) stalls = stalls || s->stats[i].disk_stalls;
    control_disk_stalls(s->node->control, stalls);
}

static void count_databases(struct shard *s, struct shard_stats *t)
{
    for (size_t i = 0; s->catalog != NULL && i < s->catalog->table_count; i++) {
        const struct catalog_table *table = &s->catalog->tables[i];
        struct catalog_partition p;
        if (table->is.database == TABLE_NO_DATABASE) continue;
        for (struct catalog_at at = {0}; catalog_each_of(s->catalog, table->rows, &at, &p);) {
            struct replica *r = shard_replica(s, p.id);
            struct replica_info info;
            if (r == NULL || !replica_leads(r)) continue;
            replica_info(r, &info);
            t->databases[table->is.database].keys += (uint64_t)info.counters.keys;
            t->databases[table->is.database].expires += (uint64_t)info.counters.expires;
        }
    }
}

static void tell_stats(struct shard *s)
{
    struct stats_news news = {.from = s->index};
    gate_stats(s->gate, &news.stats.gate);
    resp_door_stats(s->resp, &news.stats.resp);
    port_stats(s->port, &news.stats.port);
    news.stats.clients = resp_door_clients(s->resp);
    for (size_t k = 0; k < s->host_count; k++) {
        add_host_stats(&news.stats, s->hosts[k]);
        news.stats.disk_stalls = news.stats.disk_stalls || host_liveness(s->hosts[k])->disk_stalled;
    }
    for (size_t k = 0; news.stats.hosts.damaged != 0 && k < s->host_count; k++) {
        struct replica *r;
        for (size_t i = 0; host_each_replica(s->hosts[k], &i, &r);) {
            struct replica_info info;
            replica_info(r, &info);
            add_lost(&news.stats, &info);
        }
    }
    count_databases(s, &news.stats);
    news.stats.keys = news.stats.hosts.keys;
    news.stats.expires = news.stats.hosts.expires;
    for (uint16_t i = 0; i < s->node->shard_count; i++)
        if (i == s->index) hear_stats(s, mem_copy(&news, sizeof news));
        else node_on_shard(s->node, i, hear_stats, mem_copy(&news, sizeof news));
}

static void on_tick(struct env_timer *timer)
{
    struct shard *s = CONTAINER_OF(timer, struct shard, tick);
    uint64_t now = env_now_ns(s->node->env);
    if (s->opened && s->catalog != NULL && !s->node->stopping) {
        if (!s->reconciled || !s->freed) reconcile_replicas(s);
        if (s->reconciled && !s->cleaned) clean_stores(s);
        steer_some(s, &s->transfer, TRANSFER_MAX);
        steer_some(s, &s->steer, STEER_MAX);
        salvage_tick(s->salvage);
        struct node *n = s->node;
        if (s->index == 0 && n->control != NULL)
            repartition_drive(n->repartitioner, control_catalog(n->control), control_term(n->control),
                              s->options.repartition_pause_ns);
    }
    clock_guard_wall_ms(&s->clock); /* a step's probation begins now, also on an idle shard */
    if (s->resp != NULL) resp_door_tick(s->resp);
    if (now >= s->stats_ns) {
        s->stats_ns = now + NS_PER_S;
        tell_stats(s);
        if (s->opened && !s->node->stopping) ask_leaders(s, now);
    }
    s->quiet = s->reconciled && s->freed && id_queue_count(&s->steer) + id_queue_count(&s->transfer) == 0;
    env_timer_start(&s->tick, s->quiet ? QUIET_NS : TICK_NS);
}

/* ---- making and ending ---- */

static void info_of(void *ctx, const char *section, struct buf *out) { node_info(ctx, section, out); }
static bool config_get_of(void *ctx, size_t at, const char **name, char *value, size_t max)
{
    return node_config_get(ctx, at, name, value, max);
}
static enum status config_set_of(void *ctx, const char *name, const char *value, struct error *err)
{
    return node_config_set(ctx, name, value, err);
}
static struct replica *local_of(void *ctx, uint64_t partition_id) { return shard_replica(ctx, partition_id); }

void shard_open_doors(struct shard *s)
{
    struct node *n = s->node;
    struct resp_door_config resp;
    resp_door_config_init(&resp);
    resp.gate = s->gate;
    resp.table = TABLE_DEFAULT;
    resp.clients_max = n->options.clients_max / n->shard_count + 1;
    resp.redirects = n->options.redirects;
    resp.compare_ns = n->options.compare_ns;
    resp.port = n->port;
    snprintf(resp.laddr, sizeof resp.laddr, "%.60s", n->advertise);
    resp.client_id_first = s->index + 1u;
    resp.client_id_step = n->shard_count;
    resp.left = resp_left;
    resp.go_round = shard_go_round;
    resp.count_users = users_count;
    resp.ctx = s;
    resp_door_config_value_max(&resp, n->options.value_bytes_max);
    s->resp = resp_door_new(&resp);
    struct http_door_options http = {.loop = s->loop,
                                     .body_max = 1 << 20,
                                     .connections_max = 256,
                                     .idle_ns = 60 * NS_PER_S,
                                     .handle = node_http,
                                     .left = http_left,
                                     .ctx = s};
    s->http = http_door_new(&http);
}

enum status shard_init(struct shard *s, struct node *n, uint16_t index, struct env_loop *loop, struct error *err)
{
    *s = (struct shard){.node = n, .index = index, .loop = loop, .options = n->options};
    copy_identity(s);
    s->stats = mem_zalloc(n->shard_count * sizeof *s->stats);
    list_init(&s->censuses);
    clock_guard_init(&s->clock, n->env, n->options.limits.clock_probation_ns);
    struct mesh_options mesh = {.loop = loop,
                                .shard = index,
                                .shard_count = n->shard_count,
                                .semantics_oldest = 1,
                                .semantics_newest = OP_SEMANTICS,
                                .queue_bytes_max = {64 << 20, 64 << 20},
                                .frame_bytes_max = n->options.limits.pending_bytes_max +
                                                   (16u << 20), /* any entry fits */
                                .peers_max = CATALOG_NODES_MAX,
                                .ping_ns = NS_PER_S,
                                .deliver = deliver,
                                .fate = n->options.frame_fate != NULL ? frame_fate : NULL,
                                .left = mesh_left,
                                .fenced = mesh_fenced,
                                .ctx = s};
    s->mesh = mesh_new(&mesh);
    struct gate_options gate = {.loop = loop,
                                .clock = &s->clock,
                                .mesh = s->mesh,
                                .shard = index,
                                .requests_max = 262144,
                                .timeout_ns = n->options.request_timeout_ns,
                                .attempt_ns = NS_PER_S,
                                .local = local_of,
                                .info = info_of,
                                .config_get = config_get_of,
                                .config_set = config_set_of,
                                .ctx = s};
    s->gate = gate_new(&gate);
    s->salvage = salvage_new(s);
    char address[320];
    /* Shard 0 may have taken a free port: the others share it. */
    snprintf(address, sizeof address, "%s", n->listen);
    if (n->port != 0) {
        char *colon = strrchr(address, ':');
        if (colon != NULL) snprintf(colon, sizeof address - (size_t)(colon - address), ":%u", n->port);
    }
    struct port_options port = {.loop = loop,
                                .address = address,
                                .unidentified_max = 1024,
                                .clients_max = n->options.clients_max / n->shard_count + 1,
                                .http_max = 256,
                                .peers_max = CATALOG_NODES_MAX * MESH_LANES * 4,
                                .identify_ns = 5 * NS_PER_S,
                                .resp = on_resp,
                                .http = on_http,
                                .mesh = on_mesh,
                                .ctx = s};
    enum status st = port_open(&port, &s->port, err);
    if (st != ST_OK) return st;
    if (n->port == 0) n->port = port_number(s->port);
    env_timer_init(loop, &s->tick, on_tick);
    env_timer_start(&s->tick, TICK_NS);
    return ST_OK;
}

void shard_close(struct shard *s)
{
    env_timer_stop(&s->tick);
    port_close(s->port);
    s->port = NULL;
    if (s->resp != NULL) resp_door_close_all(s->resp);
    s->opened = false; /* a catalog that is still on its way here opens no replicas */
    for (size_t i = 0; i < s->host_count; i++) host_stop(s->hosts[i]);
    gate_stop(s->gate);
    users_stop(s);
}

void shard_free(struct shard *s)
{
    if (s->resp != NULL) resp_door_free(s->resp);
    http_door_free(s->http);
    gate_free(s->gate);
    for (size_t i = 0; i < s->host_count; i++) host_free(s->hosts[i]);
    salvage_free(s->salvage);
    mesh_free(s->mesh);
    catalog_unref(s->catalog);
    catalog_unref(s->saved);
    id_queue_deinit(&s->steer);
    id_queue_deinit(&s->transfer);
    map_deinit(&s->again);
    mem_free(s->hosts);
    mem_free(s->stats);
}
