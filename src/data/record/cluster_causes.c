/* cluster_causes.c - the causes that lie outside statements: keys, partitions, disks, nodes and jobs. See causes.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A busy key or partition is usual in many applications. So it is a cause only if its share of its table has grown, and if
 * statements have lost time that nothing else explains. */
#include <inttypes.h>

#include "base/hash.h"
#include "base/status.h"
#include "data/record/causes_internal.h"
#include "data/record/question.h"

#define HOT_SHARE     0.2 /* of its table's requests */
#define SKEWED_SHARE  0.6
#define PROJECT_SHARE 0.1 /* of all its tables, for either */
#define SHARE_TIMES   1.8
#define SLOW_SYNC_NS  5e7
enum { REQUESTS_PER_S_MIN = 4, PARTITIONS_MIN = 2, SYNC_TIMES = 4 };

/* ---- keys and partitions ---- */

/* Of a key, a partition or a table, on all nodes. */
struct demand {
    const struct record_row *row; /* in the window, the one with the most requests */
    struct runs window;
    double earlier;
    bool has_hot_key;
};

static uint64_t table_key(const struct record_row *row) { return hash64(row->object, row->project); }
static uint64_t partition_key(const struct record_row *row) { return table_key(row) ^ hash_u64(row->partition); }

static void add_demand(struct search *s, struct map *map, uint64_t key, const struct record_row *row)
{
    struct demand *demand = map_get(map, key);
    if (demand == NULL) map_set(map, key, demand = ARENA_NEW(s->arena, struct demand));
    if (!is_in_window(s, row)) {
        demand->earlier += count_of(row);
        return;
    }
    if (demand->row == NULL || count_of(row) > count_of(demand->row)) demand->row = row;
    runs_add(&demand->window, row);
}

/* The share of its table's requests, while it had any. Returns 0 unless that is well above its earlier share. */
static double grown_share(const struct search *s, const struct demand *demand, const struct demand *table)
{
    const struct record_row *of = demand->row;
    const struct runs *window = &demand->window;
    double all = 0, of_project = 0, seconds = (double)(window->last_ms - window->first_ms) / 1000;
    if (of == NULL || table == NULL || window->calls < REQUESTS_PER_S_MIN * seconds ||
        window->calls < table->window.calls / 20)
        return 0;
    for (size_t i = 0; i < record_table_size(s->table); i++) {
        const struct record_row *row = record_table_at(s->table, i);
        if (row->part != RECORD_LOAD || row->key_hash != 0 || row->project != of->project || !is_in_window(s, row) ||
            row->last_ms <= window->first_ms || row->first_ms >= window->last_ms)
            continue;
        of_project += count_of(row);
        if (bytes_equal(row->object, of->object)) all += count_of(row);
    }
    if (window->calls < PROJECT_SHARE * of_project) return 0;
    double share = MIN(window->calls / MAX(all, 1), 1);
    return share >= SHARE_TIMES * demand->earlier / MAX(table->earlier, 1) ? share : 0;
}

static struct cause cause_of_demand(struct search *s, const struct demand *demand, double share)
{
    const struct record_row *row = demand->row;
    return (struct cause){.lost_ns = unexplained_of(s, row->project)->all_ns * MAX(share, 0.5),
                          .first_ms = demand->window.first_ms,
                          .last_ms = demand->window.last_ms,
                          .project = row->project,
                          .node = row->node,
                          .object = row->object,
                          .is_of_key = true,
                          .prefix = row->prefix};
}

static bool has_lost_time(struct search *s, const struct demand *demand)
{
    return demand->row != NULL && unexplained_of(s, demand->row->project)->all_ns >= WORTH_NAMING_NS;
}

static void find_hot_key(struct search *s, const struct demand *key, const struct map *tables, struct map *partitions)
{
    double share = has_lost_time(s, key) ? grown_share(s, key, map_get(tables, table_key(key->row))) : 0;
    if (share < HOT_SHARE) return;
    struct demand *partition = map_get(partitions, partition_key(key->row));
    struct cause cause = cause_of_demand(s, key, share);
    if (partition != NULL) partition->has_hot_key = true;
    if (map_get(&s->named_keys, key->row->key_hash) != NULL) return;
    cause.name = "hot key";
    cause.summary = arena_printf(
        s->arena, "one key, with the hash %016" PRIx64 " in partition %" PRIu64 ", got %.0f%% of its table's requests",
        key->row->key_hash, key->row->partition, 100 * share);
    cause.advice = HOT_KEY_ADVICE;
    add_cause(s, cause);
}

static void find_skew(struct search *s, const struct demand *partition, const struct map *tables)
{
    if (!has_lost_time(s, partition) || partition->has_hot_key) return;
    const struct demand *table = map_get(tables, table_key(partition->row));
    uint64_t count = record_figure(partition->row, FIGURE_PARTITIONS);
    double share = count >= PARTITIONS_MIN && table->earlier != 0 ? grown_share(s, partition, table) : 0;
    if (share < SKEWED_SHARE) return;
    struct cause cause = cause_of_demand(s, partition, share);
    cause.name = "skew";
    cause.summary = arena_printf(
        s->arena, "partition %" PRIu64 ", one of %" PRIu64 ", got %.0f%% of its table's requests, instead of %.0f%%",
        partition->row->partition, count, 100 * share, 100 * partition->earlier / table->earlier);
    cause.advice = "Split the partition, or choose a key that spreads these requests. cairn hot shows its range.";
    add_cause(s, cause);
}

static void find_demands(struct search *s)
{
    struct map tables = {0}, partitions = {0}, keys = {0};
    uint64_t key;
    void *demand;
    for (size_t i = 0; i < record_table_size(s->table); i++) {
        const struct record_row *row = record_table_at(s->table, i);
        if (row->part != RECORD_LOAD) continue;
        if (row->key_hash != 0) {
            add_demand(s, &keys, table_key(row) ^ row->key_hash, row);
            continue;
        }
        add_demand(s, &tables, table_key(row), row);
        add_demand(s, &partitions, partition_key(row), row);
    }
    for (size_t at = 0; map_each(&keys, &at, &key, &demand);) find_hot_key(s, demand, &tables, &partitions);
    for (size_t at = 0; map_each(&partitions, &at, &key, &demand);) find_skew(s, demand, &tables);
    map_deinit(&tables);
    map_deinit(&partitions);
    map_deinit(&keys);
}

/* ---- disks ---- */

struct syncs {
    double count, total_ns;
    uint64_t first_ms, last_ms;
};

struct disk {
    struct syncs earlier, slow;
};

static void add_syncs(struct syncs *sum, const struct record_row *row)
{
    sum->count += (double)record_figure(row, FIGURE_SYNCS);
    sum->total_ns += (double)record_figure(row, FIGURE_SYNC_NS);
    sum->first_ms = sum->last_ms == 0 ? row->first_ms : MIN(sum->first_ms, row->first_ms);
    sum->last_ms = MAX(sum->last_ms, row->last_ms);
}

static double sync_mean_ns(const struct syncs *syncs) { return syncs->total_ns / MAX(syncs->count, 1); }

static void name_disk(struct search *s, uint64_t node, const struct disk *disk)
{
    double lost_ns = disk->slow.total_ns - disk->slow.count * sync_mean_ns(&disk->earlier);
    const char *usual = disk->earlier.count != 0
                            ? arena_printf(s->arena, ", instead of %s", time_text(s, sync_mean_ns(&disk->earlier)))
                            : "";
    if (lost_ns < 2 * WORTH_NAMING_NS) return;
    add_cause(s, (struct cause){"slow disk",
                                arena_printf(s->arena, "%.0f syncs of the disk of node %" PRIu64 " took %s each%s",
                                             disk->slow.count, node, time_text(s, sync_mean_ns(&disk->slow)), usual),
                                "Look for other users of that disk, and for the limits of its volume.",
                                MAX(lost_ns, unexplained_of(s, RECORD_EVERY_PROJECT)->writing_ns), false,
                                disk->slow.first_ms, disk->slow.last_ms, RECORD_EVERY_PROJECT, node});
}

/* The rows are in the order of time, so a node's earlier ones come first. */
static void find_disks(struct search *s)
{
    struct map disks = {0};
    for (size_t i = 0; i < record_table_size(s->table); i++) {
        const struct record_row *row = record_table_at(s->table, i);
        if (row->part != RECORD_NODE) continue;
        struct disk *disk = map_get(&disks, row->node);
        struct syncs these = {0};
        if (disk == NULL) map_set(&disks, row->node, disk = ARENA_NEW(s->arena, struct disk));
        add_syncs(&these, row);
        if (!is_in_window(s, row)) add_syncs(&disk->earlier, row);
        else if (sync_mean_ns(&these) >= MAX(SLOW_SYNC_NS, SYNC_TIMES * sync_mean_ns(&disk->earlier)))
            add_syncs(&disk->slow, row);
    }
    uint64_t node;
    void *disk;
    for (size_t at = 0; map_each(&disks, &at, &node, &disk);) name_disk(s, node, disk);
    map_deinit(&disks);
}

/* ---- events ---- */

static const struct event_rule {
    const char *event, *word; /* that its text must have; or NULL */
    const char *cause, *summary, *advice;
    bool needs_lost_time;
} event_rules[] = {
    {RECORD_JOB_FAILED, NULL, "failing job", "a job failed",
     "cairn job logs, or for a schedule cron.job_run_details, has the message."},
    {"node.health", "down", "node", "a node was found to be down", "Read that node's log."},
    {"node.stopping", NULL, "node", "a node was stopped", "Its leaders moved, and its clients had to connect again.",
     true},
    {"node.memory_exhausted", NULL, "node", "a node ran out of memory, and refused work",
     "Raise memory-limit, or run less at once."},
    {"store.full", "full=1", "node", "a disk was full", "Free space, or add a node."},
    {"store.stalled", NULL, "node", "a sync took over two seconds", "Check that node's disk."},
    {"raft.role", NULL, "elections", "a partition got a new leader",
     "cairn.recorded_events() lists them, with the moves and splits.", true},
};

static const struct event_rule *rule_for(const struct record_row *row)
{
    for (const struct event_rule *rule = event_rules; rule < event_rules + ARRAY_COUNT(event_rules); rule++)
        if (bytes_equal(row->name, bytes_str(rule->event)) &&
            (rule->word == NULL || record_has_word(row->text, bytes_str(rule->word))))
            return rule;
    return NULL;
}

static void name_events(struct search *s, const struct demand *events)
{
    const struct record_row *row = events->row;
    const struct event_rule *rule = rule_for(row);
    bool is_job = rule == event_rules;
    double lost_ns = unexplained_of(s, row->project)->all_ns, count = events->window.calls;
    if (rule->needs_lost_time && lost_ns < WORTH_NAMING_NS) return;
    const char *times = count == 1 ? "" : arena_printf(s->arena, " (%.0f events)", count);
    add_cause(s, (struct cause){rule->cause,
                                arena_printf(s->arena, "%s%s: %.*s%s%.*s", rule->summary, times, TEXT_OF(row->code),
                                             row->code.n != 0 ? ", " : "", TEXT_OF(row->text)),
                                rule->advice, is_job ? 0 : lost_ns / 2, rule->needs_lost_time, events->window.first_ms,
                                events->window.last_ms, row->project, rule->word == NULL || is_job ? row->node : 0,
                                .object = is_job ? row->object : (struct bytes){0}});
}

static void find_events(struct search *s)
{
    struct map groups = {0};
    for (size_t i = 0; i < record_table_size(s->table); i++) {
        const struct record_row *row = record_table_at(s->table, i);
        if (row->part == RECORD_EVENT && is_in_window(s, row) && rule_for(row) != NULL)
            add_demand(s, &groups, hash64(row->name, row->partition == 0 ? table_key(row) : row->project), row);
    }
    uint64_t key;
    void *events;
    for (size_t at = 0; map_each(&groups, &at, &key, &events);) name_events(s, events);
    map_deinit(&groups);
}

void find_cluster_causes(struct search *s)
{
    find_demands(s);
    find_disks(s);
    find_events(s);
}
