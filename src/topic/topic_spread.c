/* topic_spread.c - see topic_spread.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A topic's id is random, so a new topic falls into any run. Runs are cut anew only when they have become clearly uneven, which is
 * rare once there are many topics. That moves at most two Raft groups for each node. Groups that the planner splits off a run, for
 * their size or load, are balanced like any others.
 *
 * Clients keep a partition's leader for minutes. So they are told the node of its run at once, although the splits take some seconds. */
#include "topic/topic_spread.h"

#include <stdlib.h>

#include "base/buf_array.h"
#include "data/runs.h"
#include "model/catalog/catalog_runs.h"
#include "router/gate/gate.h"
#include "topic/topic_internal.h"

#define FRESH_NS  (2 * NS_PER_S)
#define SETTLE_NS NS_PER_S /* topics are often created one after the other */
#define STEP_NS   (200 * NS_PER_MS)

enum { SPREAD_PARTITIONS_MIN = 12 }; /* runs that exist stay down to half of that */

struct sized_topic {
    uint64_t id, partition_count;
};

void topic_spread_deinit(struct topic_spread *spread)
{
    buf_deinit(&spread->topics);
    buf_deinit(&spread->borders);
}

static uint64_t now_ns(struct data *d) { return env_now_ns(env_loop_env(data_loop(d))); }

/* ---- choosing the runs ---- */

static struct point border_before(uint64_t topic_id, uint64_t partition, uint64_t node_id)
{
    uint8_t prefix[LOG_KEY_KIND_AT] = {TOPIC_ROW_LOG};
    put_be64(prefix + 1, topic_id);
    put_be32(prefix + LOG_KEY_TOPIC_BYTES, (uint32_t)partition);
    return run_border(bytes_of(prefix, sizeof prefix), node_id);
}

/* How many partitions lie before a run's boundary. */
static uint64_t partitions_before(const struct buf *topics, const struct point *border)
{
    uint64_t id = get_be64(border->unit + 1), partition = get_be32(border->unit + LOG_KEY_TOPIC_BYTES), count = 0;
    const struct sized_topic *all = BUF_ITEMS(*topics, struct sized_topic);
    for (size_t i = 0; i < BUF_COUNT(*topics, struct sized_topic) && all[i].id <= id; i++)
        count += all[i].id < id ? all[i].partition_count : MIN(partition, all[i].partition_count);
    return count;
}

/* Takes the node out of the list. False: it is not there. */
static bool take_node(struct buf *nodes, uint64_t node_id)
{
    uint64_t *ids = BUF_ITEMS(*nodes, uint64_t);
    for (size_t i = 0; i < BUF_COUNT(*nodes, uint64_t); i++) {
        if (ids[i] != node_id) continue;
        ids[i] = 0;
        return true;
    }
    return false;
}

/* Whether each run has a node of its own, and about its share of the partitions. */
static bool is_even(const struct topic_spread *spread, const struct buf *nodes, uint64_t total)
{
    const struct point *borders = BUF_ITEMS(spread->borders, struct point);
    size_t count = BUF_COUNT(spread->borders, struct point);
    uint64_t least = total / count, most = (total + count - 1) / count, before = 0;
    struct buf free_nodes = {0};
    bool is_so = true;
    buf_put_bytes(&free_nodes, buf_view(nodes));
    for (size_t i = 0; is_so && i < count; i++) {
        uint64_t size = (i + 1 < count ? partitions_before(&spread->topics, &borders[i + 1]) : total) - before;
        is_so = size >= least - least / 8 && size <= most + most / 8 &&
                take_node(&free_nodes, run_border_node(&borders[i]));
        before += size;
    }
    buf_deinit(&free_nodes);
    return is_so;
}

/* The first run begins before any topic, so the definitions, which every node reads, get a Raft group of their own. */
static void cut_evenly(struct topic_spread *spread, const uint64_t *nodes, size_t count, uint64_t total)
{
    const struct sized_topic *topic = BUF_ITEMS(spread->topics, struct sized_topic);
    uint64_t before = 0;
    buf_clear(&spread->borders);
    for (size_t i = 0; i < count; i++) {
        uint64_t first = i * total / count;
        for (; before + topic->partition_count <= first; topic++) before += topic->partition_count;
        struct point border = border_before(i != 0 ? topic->id : 0, first - before, nodes[i]);
        buf_put(&spread->borders, &border, sizeof border);
    }
}

/* Keeps the present runs if they will do. Returns whether they do. */
static bool choose_runs(struct topic_spread *spread, struct data *d, uint32_t table)
{
    struct buf nodes = {0};
    uint64_t total = 0;
    runs_nodes(d, table, &nodes);
    runs_borders(d, table, &spread->borders);
    for (size_t i = 0; i < BUF_COUNT(spread->topics, struct sized_topic); i++)
        total += BUF_ITEMS(spread->topics, struct sized_topic)[i].partition_count;
    size_t present = BUF_COUNT(spread->borders, struct point), count = MIN(BUF_COUNT(nodes, uint64_t), total);
    if (count < 2 || total < (present != 0 ? SPREAD_PARTITIONS_MIN / 2 : SPREAD_PARTITIONS_MIN)) count = 0;
    bool will_do = runs_are_held(d) || (count == present && (count == 0 || is_even(spread, &nodes, total)));
    if (!will_do) cut_evenly(spread, BUF_ITEMS(nodes, uint64_t), count, total);
    buf_deinit(&nodes);
    return will_do;
}

static bool note_topic(void *topics, const struct topic *topic)
{
    buf_put(topics, &(struct sized_topic){topic->id, topic->partition_count}, sizeof(struct sized_topic));
    return true;
}

static int by_id(const void *x, const void *y)
{
    const struct sized_topic *a = x, *b = y;
    return (a->id > b->id) - (a->id < b->id);
}

/* Of all topics, whoever may read them. */
static bool read_topics(struct data *d, struct buf *out)
{
    struct data_session *s = data_session_open(d, PRINCIPAL_NODE);
    struct error ignored;
    bool is_whole = topic_each(s, note_topic, out, &ignored) == ST_OK;
    data_session_close(s);
    if (out->n != 0) qsort(out->p, BUF_COUNT(*out, struct sized_topic), sizeof(struct sized_topic), by_id);
    return is_whole;
}

/* False: the table has no runs, and can get none. */
static bool may_have_runs(struct data *d, uint32_t table)
{
    struct buf nodes = {0}, borders = {0};
    runs_nodes(d, table, &nodes);
    runs_borders(d, table, &borders);
    bool may = BUF_COUNT(nodes, uint64_t) > 1 || borders.n != 0;
    buf_deinit(&nodes);
    buf_deinit(&borders);
    return may;
}

/* ---- what clients are told ---- */

static bool knows(const struct topic_spread *spread, const struct topic *topic)
{
    if (spread->topics.n == 0) return false;
    const struct sized_topic *known = bsearch(&(struct sized_topic){topic->id}, spread->topics.p,
                                              BUF_COUNT(spread->topics, struct sized_topic), sizeof *known, by_id);
    return known != NULL && known->partition_count == topic->partition_count;
}

void topic_spread_refresh(struct topic_spread *spread, struct data_session *s, const struct topic *topic)
{
    struct data *d = data_of(s);
    struct topic_spread made = {0};
    if (now_ns(d) < spread->made_ns + FRESH_NS && knows(spread, topic)) return;
    if (may_have_runs(d, topic->table) && !read_topics(d, &made.topics)) {
        topic_spread_deinit(&made);
        return;
    }
    choose_runs(&made, d, topic->table);
    made.made_ns = now_ns(d);
    topic_spread_deinit(spread);
    *spread = made;
}

uint64_t topic_spread_leader(const struct topic_spread *spread, const struct topic_log *log)
{
    const struct point *borders = BUF_ITEMS(spread->borders, struct point);
    struct point last = border_before(log->topic->id, log->partition, UINT16_MAX);
    size_t begun = BUF_COUNT(spread->borders, struct point);
    while (begun != 0 && point_compare(&borders[begun - 1], &last) > 0) begun--;
    const struct gate_partition *place = begun != 0 ? topic_log_place(log) : NULL;
    if (place == NULL) return 0;
    bool is_split_off = point_compare(&place->lo, &borders[begun - 1]) > 0 && run_border_node(&place->lo) == 0;
    return is_split_off ? 0 : run_border_node(&borders[begun - 1]);
}

/* ---- moving the boundaries ---- */

struct cutting {
    struct sweep *sweep;
    struct topic_spread wanted;
};

static bool take_step(void *ctx, uint64_t now_ms)
{
    const struct cutting *c = ctx;
    struct error ignored;
    return runs_approach(data_of(c->sweep->session), c->sweep->table, BUF_ITEMS(c->wanted.borders, struct point),
                         BUF_COUNT(c->wanted.borders, struct point)) &&
           data_sleep(c->sweep->session, STEP_NS, &ignored) == ST_OK;
}

static bool topics_have_settled(struct data_session *s, const struct buf *topics)
{
    struct buf again = {0};
    struct error ignored;
    bool are_same = data_sleep(s, SETTLE_NS, &ignored) == ST_OK && read_topics(data_of(s), &again) &&
                    bytes_equal(buf_view(topics), buf_view(&again));
    buf_deinit(&again);
    return are_same;
}

static bool cut_if_uneven(void *sweep, uint64_t now_ms)
{
    struct cutting c = {sweep};
    struct data *d = data_of(c.sweep->session);
    if (may_have_runs(d, c.sweep->table) && read_topics(d, &c.wanted.topics) &&
        !choose_runs(&c.wanted, d, c.sweep->table) && topics_have_settled(c.sweep->session, &c.wanted.topics))
        sweep_range(sweep, BYTES_LIT(""), take_step, &c);
    topic_spread_deinit(&c.wanted);
    return false;
}

void topic_spread_sweep(struct sweep *sweep, void *ctx) { sweep_range(sweep, BYTES_LIT(""), cut_if_uneven, sweep); }
