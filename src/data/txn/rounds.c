/* rounds.c - asks every node of the cluster for its time, and raises it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rounds are numbered. A session may use the answer to any round that was sent after it asked, and to no earlier one: a commit
 * may have been acknowledged in between. So no state is kept for a round, only the newest answer of each node. A question or
 * an answer that is lost is made up for by the next round.
 *
 * A question carries the asker's time, which is at least its wall clock. That keeps snapshots recent in an idle cluster, and
 * there it raises all nodes to the snapshot in the first round. Nothing depends on the clock being right. */
#include "data/txn/rounds.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/txn/compatible.h"
#include "mesh/mesh.h"
#include "model/catalog/catalog.h"
#include "model/catalog/catalog_stores.h"
#include "replica/txn/node_time.h"
#include "replica/txn/pins.h"

#define TICK_NS        (100 * NS_PER_MS) /* then the question is sent again */
#define GLANCE_NS      (20 * NS_PER_MS)  /* for a node that has none of the tables, if the others are enough */
#define PATIENCE_TICKS 15u               /* counted, not timed, so that a pause of this node does not use them up */
#define SILENT_NS      (2 * NS_PER_S)    /* a node that used them up is not waited for again, until it answers */
#define COVERAGE_NS    NS_PER_S          /* for so long, a verdict on the same nodes and catalog is used again */
#define WALL_BEHIND_MS 250u              /* an answer is at most so much older than its sender's clock */

/* What is known of another node. */
struct peer {
    struct time_message newest;
    /* Since its last answer, a patient or an impatient round has given up on it. Others of that kind do not wait until then. */
    uint64_t silent_until_ns, slow_until_ns;
};

enum patience {
    PATIENT,
    IMPATIENT, /* it ends after a tick if the nodes that have answered cover all partitions */
    HURRIED,   /* it ends after a tick */
};

struct waiter {
    struct link link;
    struct fiber *fiber;
    enum patience patience;
    uint64_t round;           /* the first whose answers count */
    hlc_t time;               /* not 0: it waits for answers that have reached this instead */
    const struct buf *tables; /* uint32_t: the only ones that it reads; NULL: it may read any */
};

struct rounds {
    struct data *data;
    uint64_t life, sent;
    struct map peers; /* node id → struct peer */
    struct list waiters;
    struct env_task send;
    struct buf message;
    struct map pinned_stores; /* that got pins last time */
    struct {
        uint64_t epoch, until_ns;
        struct buf missed;
        bool covers_all;
    } coverage;
};

bool nodes_have(const struct buf *node_ids, uint64_t node_id)
{
    for (size_t i = 0; i < BUF_COUNT(*node_ids, uint64_t); i++)
        if (BUF_ITEMS(*node_ids, uint64_t)[i] == node_id) return true;
    return false;
}

static struct peer *peer_of(struct rounds *rounds, uint64_t node_id)
{
    struct peer *peer = map_get(&rounds->peers, node_id);
    if (peer == NULL) map_set(&rounds->peers, node_id, peer = mem_zalloc(sizeof *peer));
    return peer;
}

static uint64_t last_node(const struct catalog *catalog)
{
    uint64_t last = 0;
    for (size_t i = 0; catalog != NULL && i < catalog->node_count; i++) last = MAX(last, catalog->nodes[i].id);
    return last;
}

/* A removed node may hold replicas until they have moved. Once it has gone it can't be reached, which costs nothing. */
static bool is_asked(const struct data *d, const struct catalog_node *node)
{
    uint64_t rtt_ns;
    return node->id != gate_self(d->gate) &&
           (node->state != NODE_REMOVED || mesh_reaches(d->shard->options.mesh, node->id, &rtt_ns));
}

/* Raises this node. A clock that the others have outvoted is left out. */
static hlc_t own_time(struct data *d, hlc_t at_least, uint64_t behind_ms)
{
    struct clock_guard *clock = gate_clock(d->gate);
    uint64_t wall_us = clock->fenced ? 0 : clock_guard_wall_us(clock);
    hlc_t wall = hlc_from_us(wall_us - MIN(wall_us, behind_ms * 1000));
    return node_time_raise(d->shard->options.time, MAX(at_least, wall));
}

hlc_t rounds_own_time(struct data *d, hlc_t at_least) { return own_time(d, at_least, 0); }

/* ---- messages ---- */

static void send_question(struct rounds *rounds, uint32_t guarded_table, hlc_t guarded_at)
{
    struct data *d = rounds->data;
    const struct catalog *catalog = gate_catalog(d->gate);
    if (d->stopping) return;
    buf_clear(&rounds->message);
    time_message_put(&(struct time_message){rounds->life, ++rounds->sent, own_time(d, 0, 0), guarded_table, guarded_at},
                     &rounds->message);
    for (const struct catalog_node *n = catalog->nodes; n < catalog->nodes + catalog->node_count; n++) {
        if (!is_asked(d, n)) continue;
        uint16_t store = (uint16_t)(d->shard->options.shard %
                                    MAX(n->stores, 1)); /* which spreads them over its shards */
        if (mesh_send(d->shard->options.mesh, n->id, store, MESH_URGENT, MESH_TIME, buf_view(&rounds->message)) ==
            ST_OK)
            d->shard->stats.time_messages++;
    }
}

static void send_round(struct env_task *task) { send_question(CONTAINER_OF(task, struct rounds, send), 0, 0); }

static void send_soon(struct rounds *rounds) { env_defer(rounds->data->loop, &rounds->send); }

static void list_stores(const struct catalog *catalog, uint32_t rows, struct map *stores)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each_of(catalog, rows, &at, &p);)
        for (const struct catalog_replica *r = p.replicas; r < p.replicas + p.count; r++)
            map_set(stores, r->store, stores);
}

static void send_pins_to(struct data *d, store_addr_t store, struct bytes message)
{
    d->shard->stats.pin_messages += mesh_send(d->shard->options.mesh, store_addr_node(store), store_addr_store(store),
                                              MESH_URGENT, MESH_PINS, message) == ST_OK;
}

/* A store that gets a replica of the table is in the catalog long before it leads, and before the history that it is given has expired. */
void rounds_send_pins(struct data *d, const struct pin *pins, size_t count)
{
    struct buf message = {0};
    struct map tables = {0}, stores = {0};
    uint64_t store;
    void *unused;
    for (const struct pin *pin = pins; pin < pins + count; pin++) {
        pin_put(pin, &message);
        if (map_set(&tables, (uint64_t)pin->rows + 1, &tables) == NULL)
            list_stores(gate_catalog(d->gate), pin->rows, &stores);
    }
    /* A store that has none of them any more gets them once more, in place of those that would still count for minutes. */
    struct map *before = &d->shard->rounds->pinned_stores;
    for (size_t at = 0; map_each(before, &at, &store, &unused);)
        if (map_get(&stores, store) == NULL) send_pins_to(d, store, buf_view(&message));
    for (size_t at = 0; map_each(&stores, &at, &store, &unused);) send_pins_to(d, store, buf_view(&message));
    map_deinit(before);
    *before = stores;
    map_deinit(&tables);
    buf_deinit(&message);
}

static void answer(struct data *d, const struct mesh_frame *f, struct time_message m)
{
    struct buf *message = &d->shard->rounds->message;
    if (m.guarded_table != 0) node_time_note_guarded(d->shard->options.time, m.guarded_table, m.guarded_at);
    m.whole = node_time_is_whole(d->shard->options.time); /* before the time is read */
    m.time = own_time(d, MUTATION("txn_leaders_not_raised") ? 0 : m.time, WALL_BEHIND_MS);
    m.epoch = gate_epoch(d->gate);
    m.last_node = last_node(gate_catalog(d->gate));
    buf_clear(message);
    time_message_put(&m, message);
    enum status st = mesh_send(d->shard->options.mesh, f->from_node, (uint16_t)(MESH_SHARD + f->from_shard),
                               MESH_URGENT, MESH_TIME_REPLY, buf_view(message));
    (void)st; /* the asker asks again */
}

static bool has_answered(const struct peer *peer, const struct waiter *w)
{
    return w->time != 0 ? peer->newest.time >= w->time : peer->newest.round >= w->round;
}

static bool is_known_down(struct data *d, uint64_t node_id)
{
    struct gate_map map;
    gate_map(d->gate, TABLE_DEFAULT, &map);
    for (size_t i = 0; i < map.node_count; i++)
        if (map.nodes[i].node_id == node_id) return !map.nodes[i].up;
    return false;
}

static bool is_awaited(struct rounds *rounds, const struct catalog_node *node, const struct waiter *w)
{
    struct data *d = rounds->data;
    uint64_t rtt_ns;
    if (!is_asked(d, node)) return false;
    const struct peer *peer = peer_of(rounds, node->id);
    if (has_answered(peer, w) || !mesh_reaches(d->shard->options.mesh, node->id, &rtt_ns)) return false;
    uint64_t until_ns = MAX(peer->silent_until_ns, w->patience != PATIENT ? peer->slow_until_ns : 0);
    return until_ns == 0 || (env_now_ns(d->env) >= until_ns && !is_known_down(d, node->id));
}

static bool awaits_any(struct rounds *rounds, const struct waiter *w)
{
    const struct catalog *catalog = gate_catalog(rounds->data->gate);
    for (size_t i = 0; i < catalog->node_count; i++)
        if (is_awaited(rounds, &catalog->nodes[i], w)) return true;
    return false;
}

void data_deliver(struct data *d, const struct mesh_frame *f)
{
    struct rounds *rounds = d->shard->rounds;
    struct time_message m;
    if (!time_message_get(f->body, &m)) return;
    if (f->kind == MESH_TIME) {
        answer(d, f, m);
        return;
    }
    if (m.life != rounds->life || m.round > rounds->sent) return;
    struct peer *peer = peer_of(rounds, f->from_node);
    peer->silent_until_ns = peer->slow_until_ns = 0;
    if (m.round <= peer->newest.round) return;
    peer->newest = m;
    for (struct link *k = list_first(&rounds->waiters); k != NULL; k = list_next(&rounds->waiters, k)) {
        struct waiter *w = CONTAINER_OF(k, struct waiter, link);
        if (has_answered(peer, w) && !awaits_any(rounds, w)) fiber_wake(w->fiber);
    }
}

/* ---- whether the nodes that were heard are enough ---- */

/* Could a majority of the partition have acknowledged a commit among the missed nodes alone? The catalog names the members that
 * it wants. A change of members needs the leader, so while that is missed, the members from before the change count too. */
static bool has_majority_among(struct data *d, uint32_t table, const struct catalog_partition *p,
                               const struct buf *missed)
{
    unsigned voters = 0, former_voters = 0, members_missed = 0;
    for (const struct catalog_replica *r = p->replicas; r < p->replicas + p->count; r++) {
        voters += (r->roles & RAFT_VOTER) != 0;
        former_voters += (r->was & RAFT_VOTER) != 0;
        uint64_t node = store_addr_node(r->store);
        members_missed += nodes_have(missed, node) && catalog_replica_on_node(p, node) == r;
    }
    if (2 * members_missed > voters) return true;
    if (former_voters == 0 || 2 * members_missed <= former_voters) return false;
    const struct gate_partition *mapped = gate_partition_of(d->gate, table, &p->lo);
    return mapped == NULL || mapped->leader_node == 0 || nodes_have(missed, mapped->leader_node);
}

/* All tables count, as a commit may be decided in any. */
static bool can_do_without(struct rounds *rounds, const struct buf *missed)
{
    struct data *d = rounds->data;
    const struct catalog *catalog = gate_catalog(d->gate);
    uint64_t now_ns = env_now_ns(d->env);
    if (rounds->coverage.epoch == catalog->epoch && now_ns < rounds->coverage.until_ns &&
        bytes_equal(buf_view(&rounds->coverage.missed), buf_view(missed)))
        return rounds->coverage.covers_all;
    bool covers_all = true;
    for (const struct catalog_table *t = catalog->tables; t < catalog->tables + catalog->table_count; t++) {
        struct catalog_partition p;
        if (!data_has_transactions(d, t->id)) continue;
        for (struct catalog_at at = {0}; covers_all && catalog_each_of(catalog, t->rows, &at, &p);)
            covers_all = !has_majority_among(d, t->id, &p, missed);
    }
    rounds->coverage.epoch = catalog->epoch;
    rounds->coverage.until_ns = now_ns + COVERAGE_NS;
    buf_clear(&rounds->coverage.missed);
    buf_put_bytes(&rounds->coverage.missed, buf_view(missed));
    return rounds->coverage.covers_all = covers_all;
}

static void sum_up(struct rounds *rounds, const struct waiter *w, struct round *out)
{
    struct data *d = rounds->data;
    const struct catalog *catalog = gate_catalog(d->gate);
    uint64_t newest_epoch = 0, newest_node = 0;
    bool missed_a_member = false;
    for (const struct catalog_node *n = catalog->nodes; n < catalog->nodes + catalog->node_count; n++) {
        bool whole = node_time_is_whole(d->shard->options.time);
        if (n->id != gate_self(d->gate)) {
            const struct peer *peer = peer_of(rounds, n->id);
            whole = has_answered(peer, w) && peer->newest.whole;
            if (has_answered(peer, w) && !MUTATION("snapshot_skips_other_nodes"))
                out->time = MAX(out->time, peer->newest.time);
            newest_epoch = MAX(newest_epoch, peer->newest.epoch);
            newest_node = MAX(newest_node, peer->newest.last_node);
        }
        if (!whole) buf_put(&out->missed, &n->id, sizeof n->id);
        missed_a_member = missed_a_member || (!whole && n->state != NODE_REMOVED);
    }
    /* With all nodes heard it does not matter where the replicas are. Otherwise this node's catalog must not lag, as
     * they may have moved to a node that was missed. None moves to a removed one. */
    bool lags = newest_node > last_node(catalog) || (missed_a_member && newest_epoch > catalog->epoch);
    out->covers_all = !lags && (out->missed.n == 0 || can_do_without(rounds, &out->missed));
}

/* ---- waiting ---- */

/* A node that stays silent is not waited for as long as rounds keep asking it. */
static void note_unanswered(struct rounds *rounds, const struct waiter *w, unsigned ticks)
{
    struct data *d = rounds->data;
    const struct catalog *catalog = gate_catalog(d->gate);
    uint64_t now_ns = env_now_ns(d->env);
    for (const struct catalog_node *n = catalog->nodes; n < catalog->nodes + catalog->node_count; n++) {
        if (!is_asked(d, n)) continue;
        struct peer *peer = peer_of(rounds, n->id);
        if (has_answered(peer, w)) continue;
        if (ticks == PATIENCE_TICKS || now_ns < peer->silent_until_ns || (ticks != 0 && is_known_down(d, n->id)))
            peer->silent_until_ns = now_ns + SILENT_NS;
    }
}

static bool may_end_early(struct rounds *rounds, const struct waiter *w)
{
    struct round round = {.covers_all = w->patience == HURRIED};
    if (w->patience == IMPATIENT) sum_up(rounds, w, &round);
    buf_deinit(&round.missed);
    const struct catalog *catalog = gate_catalog(rounds->data->gate);
    for (size_t i = 0; round.covers_all && i < catalog->node_count; i++)
        if (is_awaited(rounds, &catalog->nodes[i], w))
            peer_of(rounds, catalog->nodes[i].id)->slow_until_ns = env_now_ns(rounds->data->env) + SILENT_NS;
    return round.covers_all;
}

static bool has_replica_of(struct data *d, uint64_t node_id, const struct buf *tables)
{
    for (size_t i = 0; i < BUF_COUNT(*tables, uint32_t); i++) {
        struct gate_map map;
        gate_map(d->gate, BUF_ITEMS(*tables, uint32_t)[i], &map);
        for (const struct gate_partition *p = map.partitions; p < map.partitions + map.partition_count; p++)
            for (size_t r = 0; r < p->replica_count; r++)
                if (p->replica_nodes[r] == node_id) return true;
    }
    return false;
}

/* A node without any of the tables is still asked, as a commit that writes them may have been decided there. */
static bool awaits_only_bystanders(struct rounds *rounds, const struct waiter *w)
{
    const struct catalog *catalog = gate_catalog(rounds->data->gate);
    for (const struct catalog_node *n = catalog->nodes; n < catalog->nodes + catalog->node_count; n++)
        if (is_awaited(rounds, n, w) && has_replica_of(rounds->data, n->id, w->tables)) return false;
    struct round round = {.covers_all = w->time != 0};
    if (w->time == 0) sum_up(rounds, w, &round);
    buf_deinit(&round.missed);
    if (round.covers_all) note_unanswered(rounds, w, 1);
    return round.covers_all;
}

static enum status wait_for_answers(struct data_session *s, struct waiter *w, struct error *err)
{
    struct data *d = s->data;
    struct rounds *rounds = d->shard->rounds;
    enum status st = ST_OK;
    unsigned ticks = 0;
    w->fiber = fiber_current();
    list_push_back(&rounds->waiters, &w->link);
    uint64_t glance_ns = w->tables != NULL ? env_now_ns(d->env) + GLANCE_NS : UINT64_MAX;
    for (uint64_t tick_ns = env_now_ns(d->env) + TICK_NS; ticks < PATIENCE_TICKS && awaits_any(rounds, w);) {
        if ((st = session_check(s, err)) != ST_OK) break;
        uint64_t now_ns = env_now_ns(d->env);
        if (w->tables != NULL && now_ns >= glance_ns) {
            if (awaits_only_bystanders(rounds, w)) break;
            glance_ns = now_ns + TICK_NS;
        }
        if (now_ns < tick_ns) {
            fiber_suspend_as(TIME_NODES, MIN(tick_ns, glance_ns) - now_ns);
            continue;
        }
        if (may_end_early(rounds, w)) break;
        note_unanswered(rounds, w, ++ticks);
        tick_ns = now_ns + TICK_NS;
        send_soon(rounds);
    }
    link_remove(&w->link);
    note_unanswered(rounds, w, 0);
    return st;
}

enum status round_ask(struct data_session *s, bool impatient, const struct buf *tables, struct round *out,
                      struct error *err)
{
    struct rounds *rounds = s->data->shard->rounds;
    struct waiter w = {.patience = impatient ? IMPATIENT : PATIENT,
                       .tables = tables,
                       .round = rounds->sent + (MUTATION("snapshot_shares_an_earlier_round") ? 0 : 1)};
    *out = (struct round){.time = own_time(s->data, s->token, 0)};
    send_soon(rounds);
    enum status st = wait_for_answers(s, &w, err);
    if (st == ST_OK) sum_up(rounds, &w, out);
    return st;
}

enum status round_raise(struct data_session *s, hlc_t time, const struct buf *tables, struct buf *out_missed,
                        struct error *err)
{
    struct data *d = s->data;
    struct rounds *rounds = d->shard->rounds;
    struct waiter w = {.time = time, .tables = tables};
    ASSERT(time != 0);
    if (MUTATION("txn_leaders_not_raised")) return ST_OK;
    node_time_raise(d->shard->options.time, time);
    if (awaits_any(rounds, &w)) send_soon(rounds);
    enum status st = wait_for_answers(s, &w, err);
    const struct catalog *catalog = gate_catalog(d->gate);
    for (const struct catalog_node *n = catalog->nodes; n < catalog->nodes + catalog->node_count; n++)
        if (n->id != gate_self(d->gate) && !has_answered(peer_of(rounds, n->id), &w))
            buf_put(out_missed, &n->id, sizeof n->id);
    return st;
}

void round_announce_guarded(struct data_session *s, uint32_t table, hlc_t changed_at)
{
    struct rounds *rounds = s->data->shard->rounds;
    struct error interruption; /* the commit stands */
    node_time_note_guarded(s->data->shard->options.time, table, changed_at);
    send_question(rounds, table, changed_at);
    (void)wait_for_answers(s, &(struct waiter){.patience = HURRIED, .round = rounds->sent}, &interruption);
}

void data_announce_compatible(struct data_session *s, uint32_t table)
{
    struct rounds *rounds = s->data->shard->rounds;
    struct error interruption; /* the commit stands */
    send_question(rounds, table, data_guarded_changed(s->data, table));
    (void)wait_for_answers(s, &(struct waiter){.patience = PATIENT, .round = rounds->sent}, &interruption);
}

/* ---- beginning and end ---- */

struct rounds *rounds_new(struct data *d)
{
    struct rounds *rounds = mem_zalloc(sizeof *rounds);
    rounds->data = d;
    rounds->life = rng_next(&d->shard->rng);
    rounds->send.run = send_round;
    list_init(&rounds->waiters);
    return rounds;
}

void rounds_free(struct rounds *rounds)
{
    uint64_t id;
    void *peer;
    for (size_t at = 0; map_each(&rounds->peers, &at, &id, &peer);) mem_free(peer);
    map_deinit(&rounds->peers);
    map_deinit(&rounds->pinned_stores);
    buf_deinit(&rounds->message);
    buf_deinit(&rounds->coverage.missed);
    mem_free(rounds);
}
