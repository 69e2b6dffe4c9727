/* capacity.c - see capacity.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One thread serves a key or a partition, so more nodes help only if all are busy and no such place has most of the load. */
#include "sql/session/advice/capacity.h"

#include <inttypes.h>

#include "base/status.h"
#include "scalar/func/support.h"

#define SATURATED       0.85 /* of a thread's time, as for the cluster's planner */
#define ALL_BUSY        0.7  /* the mean of all threads */
#define KEY_SHARE       0.25 /* of the project's load */
#define PARTITION_SHARE 0.5
#define OWN_SHARE       0.2 /* of a node's load: with less, the project is not what keeps it busy */
/* Writes of one key wait for each other, so they can be a limit while its thread has time to spare. */
enum { QUEUED_WRITES_PER_S = 100 };

struct judging {
    const struct load_picture *load;
    struct arena *arena;
    struct capacity_limit *limits;
    size_t count;
};

/* One place is kept for what is said of all nodes. */
static void add(struct judging *judging, struct capacity_limit limit)
{
    if (judging->count < CAPACITY_LIMITS_MAX - 1) judging->limits[judging->count++] = limit;
}

static bool has_limit_at(const struct judging *judging, uint64_t node_id, uint64_t partition)
{
    for (size_t i = 0; i < judging->count; i++)
        if (judging->limits[i].node_id == node_id && (partition == 0 || judging->limits[i].partition == partition))
            return true;
    return false;
}

static const char *name_of(const struct place_load *place)
{
    return place->object != NULL ? place->object : place->table_name != NULL ? place->table_name : "a dropped table";
}

static void judge_key(struct judging *judging, const struct place_load *key)
{
    bool is_written = 2 * key->is.reads_per_s < key->is.load_per_s;
    if (key->share < KEY_SHARE || (key->shard_busy < SATURATED && key->is.writes_per_s < QUEUED_WRITES_PER_S)) return;
    const char *reason = arena_printf(
        judging->arena,
        "One key of %s%s%s%s takes %.0f %% of the load, with %" PRIu64 " reads and %" PRIu64 " writes a second.",
        name_of(key), key->key != NULL ? ", " : "", key->key != NULL ? key->key : "", key->key != NULL ? "," : "",
        100 * key->share, key->is.reads_per_s, key->is.writes_per_s);
    add(judging,
        (struct capacity_limit){
            "key", key->node_id, key->is.partition, key->object, false, reason,
            is_written
                ? "Spread its writes over several keys, or combine them in the clients. No split and no node can divide a key."
                : "Let the clients keep its value for a moment, or read it through all nodes at a bounded consistency."});
}

static void judge_partition(struct judging *judging, const struct place_load *partition)
{
    static const char *const advice[] = {
        [SPLIT_UNKNOWN] =
            "Look again in a few seconds: too little has been counted to tell whether a split would help.",
        [SPLIT_HELPS] =
            "A split would divide its load between threads. cairn status says why none has been made, and cairn hot where to cut.",
        [SPLIT_ONE_KEY] =
            "Its load is on keys that stay together, so no split helps. Spread them by a finer partition key.",
        [SPLIT_RISING_KEYS] = "Its load is at the end of rising keys, so no split helps. Partition the table by hash."};
    if (partition->share < PARTITION_SHARE || partition->shard_busy < SATURATED ||
        has_limit_at(judging, partition->node_id, partition->is.partition))
        return;
    const char *reason = arena_printf(
        judging->arena,
        "Partition %" PRIu64 " of %s takes %.0f %% of the load, and its thread on node %" PRIu64 " is %.0f %% busy.",
        partition->is.partition, name_of(partition), 100 * partition->share, partition->node_id,
        100 * partition->shard_busy);
    add(judging, (struct capacity_limit){"partition", partition->node_id, partition->is.partition, partition->object,
                                         false, reason, advice[partition->is.split]});
}

static bool is_busy_for_others(const struct node_load *node)
{
    return (double)node->own_load < OWN_SHARE * (double)(node->own_load + node->other_load);
}

static void judge_node(struct judging *judging, const struct node_load *node, double mean_busy)
{
    if (node->busiest < SATURATED || has_limit_at(judging, node->node_id, 0)) return;
    const char *reason = arena_printf(
        judging->arena, "A thread of node %" PRIu64 " is %.0f %% busy, while the mean of all threads is %.0f %%.",
        node->node_id, 100 * node->busiest, 100 * mean_busy);
    if (is_busy_for_others(node))
        add(judging,
            (struct capacity_limit){
                "other projects", node->node_id, .reason = reason,
                .advice =
                    "Most of that node's requests are of other projects. Ask the cluster's administrator for a larger share."});
    else
        add(judging,
            (struct capacity_limit){
                "node", node->node_id, .reason = reason,
                .advice =
                    "A statement runs where its client is connected, so use more connections and spread them over all nodes."});
}

size_t capacity_limits(const struct load_picture *load, struct arena *arena,
                       struct capacity_limit out[CAPACITY_LIMITS_MAX])
{
    struct judging judging = {load, arena, out};
    double busy = 0, busiest = 0, shards = 0;
    for (const struct node_load *node = load->nodes; node < load->nodes + load->node_count; node++) {
        busy += node->busy * node->shards;
        shards += node->shards;
        busiest = MAX(busiest, node->busiest);
    }
    busy /= MAX(shards, 1);
    for (size_t i = 0; i < load->key_count; i++) judge_key(&judging, &load->keys[i]);
    for (size_t i = 0; i < load->partition_count; i++) {
        /* With no thread to spare, one that could be split is held back by the nodes. */
        if (busy < ALL_BUSY || load->partitions[i].is.split != SPLIT_HELPS)
            judge_partition(&judging, &load->partitions[i]);
    }
    for (size_t i = 0; busy < ALL_BUSY && i < load->node_count; i++) judge_node(&judging, &load->nodes[i], busy);
    bool is_spread = judging.count == 0;
    if (busy >= ALL_BUSY)
        out[judging.count++] = (struct capacity_limit){
            "all nodes", .more_nodes_help = is_spread,
            .reason = arena_printf(arena, "The threads of all nodes are %.0f %% busy on average.", 100 * busy),
            .advice =
                is_spread
                    ? "Add a node, or give the nodes more cores. First see whether cairn.advise_indexes() saves the work."
                    : "Another node helps only once that load is spread."};
    else if (is_spread)
        out[judging.count++] = (struct capacity_limit){
            "nothing",
            .reason = arena_printf(arena, "No thread is saturated: the busiest is %.0f %% busy, and no key stands out.",
                                   100 * busiest),
            .advice =
                "Another node would not raise the rate. If requests are slow, look at their plans, locks and disks."};
    return judging.count;
}

const struct function_column capacity_columns[] = {
    {"limited_by", TYPE_TEXT},      {"node", TYPE_INT8},   {"partition", TYPE_INT8}, {"object", TYPE_TEXT},
    {"more_nodes_help", TYPE_BOOL}, {"reason", TYPE_TEXT}, {"advice", TYPE_TEXT},    {0}};

struct found_limits {
    struct capacity_limit of[CAPACITY_LIMITS_MAX];
    size_t count;
};

static struct value id_or_null(uint64_t id) { return id != 0 ? value_int((int64_t)id) : value_null(); }

bool capacity_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct found_limits *limits = state->data;
    if (limits == NULL) {
        struct sql_context context = *call->context;
        struct load_picture load;
        context.arena = call->state_arena;
        if (!load_gather(&context, &load)) return false;
        limits = state->data = ARENA_NEW(context.arena, struct found_limits);
        limits->count = capacity_limits(&load, context.arena, limits->of);
    }
    if ((size_t)state->position == limits->count) return end_of_set(state);
    const struct capacity_limit *limit = &limits->of[state->position++];
    const struct value values[] = {
        value_string(limit->limited_by),    id_or_null(limit->node_id),
        id_or_null(limit->partition),       limit->object != NULL ? value_string(limit->object) : value_null(),
        value_bool(limit->more_nodes_help), value_string(limit->reason),
        value_string(limit->advice)};
    memcpy(row, values, sizeof values);
    return true;
}
