/* watcher.c - gathers the facts that alerts rest on, once a second, and keeps the alerts.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "backup/schedule/key_watch.h"
#include "base/diag.h"
#include "base/hash.h"
#include "base/mem.h"
#include "cluster/control/move.h"
#include "data/access/project.h"
#include "data/changes/dropped_tables.h"
#include "data/changes/holds.h"
#include "data/data.h"
#include "env/crash.h"
#include "env/disk_size.h"
#include "env/tls.h"
#include "model/catalog/catalog_home.h"
#include "model/catalog/catalog_loss.h"
#include "model/catalog/catalog_replaced.h"
#include "node/admin/node_backups.h"
#include "node/admin/node_pages.h"
#include "node/admin/node_regions.h"
#include "node/admin/node_standby.h"
#include "node/alert/alert.h"
#include "node/alert/disk_trend.h"
#include "node/alert/lag.h"
#include "node/project/served.h"
#include "node/project/space_keeper.h"

enum { HISTORY_MAX = 256, HOT_KEY_RATE_MIN = 1000, HOT_KEY_PERMILLE = 500, RESERVES_WANTED = 4 };
enum { ROUND_TRIPS_EVERY = 3, DISK_FREE_PERCENT = 10 };
#define LAG_NS              (8 * NS_PER_S)
#define REMEMBERED_NS       (20 * NS_PER_S) /* of a fault that is over as soon as it is found, or that comes and goes */
#define LONG_TRANSACTION_MS 300000u
#define READER_LAG_MS       600000u
#define CRASH_RECENT_MS     (UINT64_C(24) * 3600 * 1000)

struct alerts {
    struct shard *shard;
    struct data_session *session;
    struct webhook *webhook;
    struct lags *lags;
    struct alert *current;
    size_t count;
    struct alert history[HISTORY_MAX]; /* a ring */
    size_t resolved;

    /* What this node sees of itself, and of the followers of the partitions that it leads. */
    uint64_t faults;
    uint64_t laggard;
    uint32_t long_transaction_project, long_transaction_process_id; /* of the oldest, while that is a fault */
    struct disk_reading {
        uint64_t free_bytes, size_bytes; /* UINT64_MAX and 0: unknown */
    } disk, measured_disk;               /* a worker writes the second */
    struct disk_trend disk_trend;
    bool disk_is_low;
    struct {
        uint64_t count, until_ns;
    } events[ALERT_KINDS];

    /* What follows from the catalog and from who is down. It is worked out again only when one of them has changed. */
    struct {
        uint64_t inputs; /* their hash */
        size_t without_majority, short_of_replicas;
        bool goal_unmet;
    } placement;

    struct fiber *fiber;
    bool reported;
    unsigned rounds;
};

/* ---- this node ---- */

static uint64_t setting_number(const struct catalog *catalog, const char *name)
{
    return strtoull(catalog_setting(catalog, name), NULL, 10);
}

static uint64_t setting_or(const struct catalog *catalog, const char *name, uint64_t fallback)
{
    return catalog_setting(catalog, name)[0] != 0 ? setting_number(catalog, name) : fallback;
}

struct inspection {
    struct shard_stats *out;
    uint64_t now_ns;
};

static void inspect_replica(void *ctx, struct replica *replica)
{
    const struct inspection *inspection = ctx;
    struct replica_info info;
    replica_info(replica, &info);
    inspection->out->has_stopped_replica |= (info.stopped || info.fenced) && !info.is_refilled;
    for (size_t i = 0; info.raft.role == RAFT_LEADER && i < info.raft.config->count; i++) {
        const struct raft_member *member = &info.raft.config->members[i];
        struct raft_progress progress;
        if (member->replica_id == info.replica_id || (member->roles & RAFT_VOTER) == 0 ||
            !replica_peer_progress(replica, member->replica_id, &progress))
            continue;
        bool is_stalled = progress.behind_since_ns != 0 && progress.behind_since_ns + LAG_NS < inspection->now_ns;
        /* Otherwise the failure detector has the word. */
        bool answers = progress.last_active_ns == 0 || inspection->now_ns < progress.last_active_ns + LAG_NS / 2;
        if (is_stalled && answers && !progress.snapshotting)
            inspection->out->laggard = MAX(inspection->out->laggard, store_addr_node(member->store));
    }
}

void alerts_inspect_replicas(struct shard *s, struct shard_stats *out)
{
    struct inspection inspection = {out, env_now_ns(s->node->env)};
    for (size_t k = 0; k < s->host_count; k++)
        s->alert_visits += host_each_troubled(s->hosts[k], inspect_replica, &inspection);
}

static void on_report(void *ctx, struct shard *s, const struct node_report *report)
{
    struct alerts *alerts = ctx;
    uint64_t rate = 0;
    for (uint16_t i = 0; i < report->shard_count; i++)
        rate += report->shards[i].rates.reads + report->shards[i].rates.writes;
    if (rate >= HOT_KEY_RATE_MIN && hottest_permille(report) > HOT_KEY_PERMILLE)
        alerts->faults |= ALERT_BIT(ALERT_HOT_KEY);
    alerts->reported = true;
    fiber_wake(alerts->fiber);
}

static void measure_disk(void *ctx)
{
    struct alerts *alerts = ctx;
    const struct node *n = alerts->shard->node;
    struct disk_reading *disk = &alerts->measured_disk;
    disk->size_bytes = env_disk_size(n->env, n->dir);
    if (env_disk_free(n->env, n->dir, &disk->free_bytes, NULL) != ST_OK) *disk = (struct disk_reading){UINT64_MAX, 0};
}

static void inspect_disk(struct alerts *alerts)
{
    const struct shard *s = alerts->shard;
    uint64_t free_bytes = alerts->disk.free_bytes, size_bytes = alerts->disk.size_bytes;
    if (free_bytes / RESERVES_WANTED < s->options.limits.log.reserve_bytes || s->node->disk.full_stores != 0)
        alerts->faults |= ALERT_BIT(ALERT_DISK_FILLING);
    if (size_bytes == 0) return;
    /* The alert ends a tenth above its limit, so that compactions do not make it come and go. */
    uint64_t low_bytes = size_bytes / 100 * setting_or(s->catalog, ALERT_DISK_FREE_SETTING, DISK_FREE_PERCENT);
    alerts->disk_is_low = free_bytes < low_bytes + (alerts->disk_is_low ? low_bytes / 10 : 0);
    if (alerts->disk_is_low) alerts->faults |= ALERT_BIT(ALERT_DISK_LOW);
    disk_trend_note(&alerts->disk_trend, free_bytes - MIN(free_bytes, s->options.limits.log.reserve_bytes),
                    env_now_ns(s->node->env));
    if (alerts->disk_trend.full_in_s != DISK_NEVER_FULL) alerts->faults |= ALERT_BIT(ALERT_DISK_RUNNING_OUT);
}

/* A fault that is seen now, or whose counter has risen, stays for a while. So one that is mended at once is still
 * reported, and a disk that stalls again and again raises one alert. */
static void remember(struct alerts *alerts, enum alert_kind kind, uint64_t count)
{
    uint64_t now = env_now_ns(alerts->shard->node->env);
    if (count > alerts->events[kind].count || alerts->faults & ALERT_BIT(kind))
        alerts->events[kind].until_ns = now + REMEMBERED_NS;
    alerts->events[kind].count = count;
    if (now < alerts->events[kind].until_ns) alerts->faults |= ALERT_BIT(kind);
}

static void inspect_counters(struct alerts *alerts)
{
    struct shard *s = alerts->shard;
    uint64_t damages = 0, stalls = 0, mismatches = 0;
    uint64_t long_ms = setting_number(s->catalog, ALERT_LONG_TRANSACTION_SETTING);
    uint64_t longest_ms = long_ms != 0 ? long_ms : LONG_TRANSACTION_MS;
    alerts->long_transaction_project = PROJECT_DEFAULT;
    alerts->long_transaction_process_id = 0;
    for (uint16_t i = 0; i < s->node->shard_count; i++) {
        const struct shard_stats *stats = &s->stats->shards[i];
        damages += stats->hosts.log.records_damaged + stats->hosts.engines_set_aside;
        stalls += stats->hosts.stalls;
        mismatches += stats->hosts.scrub_mismatches;
        alerts->laggard = MAX(alerts->laggard, stats->laggard);
        if (stats->has_stopped_replica) alerts->faults |= ALERT_BIT(ALERT_REPLICA_DIVERGED);
        if (stats->mistaken_for != 0) alerts->faults |= ALERT_BIT(ALERT_OTHER_CLUSTER);
        if (stats->disk_stalls) alerts->faults |= ALERT_BIT(ALERT_DISK_SLOW);
        if (stats->lost != 0 || stats->engine_damaged) alerts->faults |= ALERT_BIT(ALERT_DISK_DAMAGED);
        if (stats->oldest_transaction_ns / NS_PER_MS <= longest_ms) continue;
        longest_ms = stats->oldest_transaction_ns / NS_PER_MS;
        alerts->faults |= ALERT_BIT(ALERT_LONG_TRANSACTION);
        alerts->long_transaction_project = stats->oldest_transaction_project;
        alerts->long_transaction_process_id = stats->oldest_transaction_process_id;
    }
    remember(alerts, ALERT_DISK_SLOW, stalls);
    remember(alerts, ALERT_REPLICA_DIVERGED, mismatches);
    remember(alerts, ALERT_DISK_DAMAGED, damages);
    if (alerts->faults & ALERT_BIT(ALERT_DISK_DAMAGED)) alerts->events[ALERT_REPLICA_DIVERGED].until_ns = 0;
    if (data_holds_are_in_danger(s->data) || data_dropped_tables_are_large(s->data))
        alerts->faults |= ALERT_BIT(ALERT_HOLD_GROWING);
    remember(alerts, ALERT_HOLD_GROWING, data_holds_given_way(s->data));
    if (space_keeper_takes_history(s)) alerts->faults |= ALERT_BIT(ALERT_PROJECT_FILLS_DISK);
    if (service_key_watch(s->backups)->is_key_lost) alerts->faults |= ALERT_BIT(ALERT_BACKUP_KEY_LOST);
    if (s->options.tls != NULL && tls_context_overdue_ms(s->options.tls) < env_wall_ms(s->node->env))
        alerts->faults |= ALERT_BIT(ALERT_CERTIFICATE_EXPIRING);
    if (crash_last_report().restarted_ms + CRASH_RECENT_MS > env_wall_ms(s->node->env))
        alerts->faults |= ALERT_BIT(ALERT_NODE_CRASHED);
}

/* False: the node is stopping. */
static bool inspect_node(struct alerts *alerts)
{
    struct error err;
    if (data_offload(alerts->session, measure_disk, alerts, &err) != ST_OK || !node_enter(alerts->shard->node))
        return false;
    alerts->faults = 0;
    alerts->laggard = 0;
    alerts->reported = false;
    node_report(alerts->shard, REPORT_LOADS, on_report, alerts);
    while (!alerts->reported) fiber_suspend();
    node_leave(alerts->shard->node);
    alerts->disk = alerts->measured_disk;
    inspect_disk(alerts);
    inspect_counters(alerts);
    return !alerts->shard->node->stopping;
}

/* The setting "alerts-NODE" holds "FAULTS LAGGARD" in decimal, and then the project and the process id of a long transaction, if any. */
static const char *published(const struct catalog *catalog, uint64_t node, char out_name[ALERT_SETTING_NAME_BYTES])
{
    snprintf(out_name, ALERT_SETTING_NAME_BYTES, "alerts-%" PRIu64, node);
    const char *value = catalog_setting(catalog, out_name);
    return value[0] != 0 ? value : "0 0";
}

static void publish(struct alerts *alerts)
{
    struct shard *s = alerts->shard;
    char name[ALERT_SETTING_NAME_BYTES], value[80];
    int length = snprintf(value, sizeof value, "%" PRIu64 " %" PRIu64, alerts->faults, alerts->laggard);
    if (alerts->faults & ALERT_BIT(ALERT_LONG_TRANSACTION))
        snprintf(value + length, sizeof value - (size_t)length, " %u %u", alerts->long_transaction_project,
                 alerts->long_transaction_process_id);
    if (strcmp(value, published(s->catalog, s->node_id, name)) == 0) return;
    struct buf op = {0};
    catalog_op_setting(&op, name, value);
    shard_propose(s, CATALOG_SETTING, buf_view(&op), NS_PER_S);
    buf_deinit(&op);
}

/* ---- the cluster ---- */

/* The facts are in the order of the catalog's nodes. */
static struct node_facts *facts_of(const struct catalog *catalog, struct node_facts *nodes, uint64_t id)
{
    const struct catalog_node *node = catalog_node(catalog, id);
    return &nodes[node != NULL ? (size_t)(node - catalog->nodes) : catalog->node_count];
}

static bool is_down(const struct node_facts *node) { return node->faults & ALERT_BIT(ALERT_NODE_DOWN); }

static void gather_nodes(struct alerts *alerts, struct node_facts *nodes)
{
    struct shard *s = alerts->shard;
    for (size_t i = 0; i < s->catalog->node_count; i++) {
        struct swim_health health;
        char name[ALERT_SETTING_NAME_BYTES], *rest = NULL;
        uint64_t id = nodes[i].id = s->catalog->nodes[i].id;
        if (s->catalog->nodes[i].state == NODE_REMOVED || !control_health(s->node->control, id, &health)) continue;
        uint64_t faults = strtoull(published(s->catalog, id, name), &rest, 10);
        uint64_t laggard = id == s->node_id ? alerts->laggard : strtoull(rest, NULL, 10);
        nodes[i].faults |= health.state == SWIM_DOWN ? ALERT_BIT(ALERT_NODE_DOWN)
                           : id == s->node_id        ? alerts->faults
                                                     : faults;
        if (is_down(&nodes[i]) && catalog_node_is_replaced(s->catalog, &s->catalog->nodes[i]))
            nodes[i].faults |= ALERT_BIT(ALERT_NODE_REPLACED);
        if (health.troubles & SWIM_DISK) nodes[i].faults |= ALERT_BIT(ALERT_DISK_SLOW);
        if (health.troubles & SWIM_CLOCK) nodes[i].faults |= ALERT_BIT(ALERT_CLOCK_OFF);
        if (!is_down(&nodes[i])) facts_of(s->catalog, nodes, laggard)->faults |= ALERT_BIT(ALERT_REPLICA_LAGGING);
    }
}

static bool has_unmet_goal(const struct catalog *catalog)
{
    struct catalog_regions regions;
    catalog_regions(catalog, 0, &regions);
    for (size_t i = 0; i < catalog->table_count; i++)
        if (catalog_check_homes(catalog, &catalog->tables[i], &regions, NULL) != ST_OK) return true;
    return false;
}

static void judge_placement(struct alerts *alerts, struct node_facts *nodes)
{
    const struct catalog *catalog = alerts->shard->catalog;
    struct catalog_partition partition;
    uint64_t inputs = catalog->epoch;
    for (size_t i = 0; i < catalog->node_count; i++)
        if (is_down(&nodes[i])) inputs = hash64(bytes_of(&nodes[i].id, sizeof nodes[i].id), inputs);
    if (inputs == alerts->placement.inputs) return;
    alerts->placement.inputs = inputs;
    alerts->placement.without_majority = alerts->placement.short_of_replicas = 0;
    alerts->placement.goal_unmet = has_unmet_goal(catalog);
    alerts->shard->alert_visits += catalog_count(catalog);
    for (struct catalog_at at = {0}; catalog_each(catalog, &at, &partition);) {
        const struct catalog_table *table = catalog_table_of_rows(catalog, partition.table);
        unsigned voters = 0, down = 0, members = 0;
        for (size_t i = 0; i < partition.count; i++) {
            bool votes = partition.replicas[i].roles == RAFT_VOTER;
            members += partition.replicas[i].roles != 0;
            voters += votes;
            down += votes && is_down(facts_of(catalog, nodes, store_addr_node(partition.replicas[i].store)));
        }
        bool needs_majority = table == NULL || table->is.by.kind != EVERYWHERE;
        alerts->placement.without_majority += needs_majority && down != 0 && 2 * down >= voters;
        alerts->placement.short_of_replicas += members < plan_voters(catalog, &partition);
    }
}

static void gather_partitions(struct alerts *alerts, struct node_facts *nodes, struct cluster_facts *facts)
{
    const struct shard *s = alerts->shard;
    const struct catalog *catalog = s->catalog;
    judge_placement(alerts, nodes);
    facts->without_majority = alerts->placement.without_majority;
    facts->goal_unmet = alerts->placement.goal_unmet;
    if (s->copying == 0)
        facts->short_of_replicas = alerts->placement.short_of_replicas; /* else they wait for their turn */
    struct catalog_loss loss;
    for (uint64_t number = 0; catalog_each_loss(catalog, &number, &loss);)
        if (loss.at_ms + CATALOG_LOSS_RECENT_MS > env_wall_ms(s->node->env)) facts->lost_writes = true;
}

/* ---- the alerts ---- */

void alert_silence_setting(enum alert_kind kind, uint64_t node, char out[ALERT_SETTING_NAME_BYTES])
{
    snprintf(out, ALERT_SETTING_NAME_BYTES, "silence-%s-%" PRIu64, alert_rules[kind].name, node);
}

static bool is_silenced(const struct catalog *catalog, const struct finding *finding, uint64_t wall_ms)
{
    char here[ALERT_SETTING_NAME_BYTES], everywhere[ALERT_SETTING_NAME_BYTES];
    alert_silence_setting(finding->kind, finding->node, here);
    alert_silence_setting(finding->kind, 0, everywhere);
    return MAX(setting_number(catalog, here), setting_number(catalog, everywhere)) > wall_ms;
}

static void describe_long_transaction(const struct shard *s, uint64_t node, char *out, size_t size)
{
    char name[ALERT_SETTING_NAME_BYTES];
    const char *laggard = strchr(published(s->catalog, node, name), ' ');
    const char *id = laggard != NULL ? strchr(laggard + 1, ' ') : NULL;
    char *rest, process[32] = "";
    out[0] = 0;
    if (id == NULL) return;
    uint32_t project_id = (uint32_t)strtoul(id, &rest, 10), process_id = (uint32_t)strtoul(rest, NULL, 10);
    const struct project *project = project_id != PROJECT_DEFAULT ? policy_project(access_policy(s->access), project_id)
                                                                  : NULL;
    if (process_id != 0) snprintf(process, sizeof process, " that of process %" PRIu32, process_id);
    if (project != NULL) snprintf(out, size, "The oldest is%s in project %s.", process, project->name);
    else if (process_id != 0) snprintf(out, size, "The oldest is%s.", process);
}

/* Returns whether a job fails in some project other than the default one. */
static bool describe_failing_jobs(struct shard *s, char *out, size_t size)
{
    size_t length = 0;
    out[0] = 0;
    for (struct link *k = list_first(&s->projects); k != NULL && length < size; k = list_next(&s->projects, k)) {
        const struct served_project *served = CONTAINER_OF(k, struct served_project, link);
        const struct project *project = access_project(data_access(served->data));
        if (!served->jobs_failing || project == NULL || data_stopping(served->data)) continue;
        length += (size_t)snprintf(out + length, size - length, "%s%s", length == 0 ? "In projects: " : ", ",
                                   project->name);
    }
    return length != 0;
}

static void describe(struct alerts *alerts, struct alert *alert)
{
    struct shard *s = alerts->shard;
    const struct finding *finding = &alert->finding;
    if (finding->kind == ALERT_PROJECT_FILLS_DISK)
        space_keeper_describe(s, finding->node, alert->detail, sizeof alert->detail);
    else if (finding->kind == ALERT_LONG_TRANSACTION)
        describe_long_transaction(s, finding->node, alert->detail, sizeof alert->detail);
    else if (finding->kind == ALERT_JOB_FAILING) describe_failing_jobs(s, alert->detail, sizeof alert->detail);
    else lags_describe(alerts->lags, finding->kind, alert->detail, sizeof alert->detail);
}

static void resolve(struct alerts *alerts, struct alert *alert, uint64_t wall_ms)
{
    alert->ends_ms = wall_ms;
    alerts->history[alerts->resolved++ % HISTORY_MAX] = *alert;
    diag(DIAG_INFO, "alert.resolved name=%s node=%" PRIu64, alert_rules[alert->finding.kind].name, alert->finding.node);
    if (alert->delivered) webhook_queue(alerts->webhook, alert);
}

/* Replaces the current alerts by those of the findings. One that was there before keeps its state. */
static void update(struct alerts *alerts, const struct finding *findings, size_t count, bool delivers)
{
    struct shard *s = alerts->shard;
    uint64_t now = env_now_ns(s->node->env), wall_ms = env_wall_ms(s->node->env);
    struct alert *next = mem_zalloc((count + 1) * sizeof *next);
    for (size_t i = 0; i < count; i++) {
        struct alert *alert = &next[i];
        alert->found_ns = now;
        for (size_t k = 0; k < alerts->count; k++) {
            if (alerts->current[k].finding.kind != findings[i].kind ||
                alerts->current[k].finding.node != findings[i].node)
                continue;
            *alert = alerts->current[k];
            alerts->current[k] = alerts->current[--alerts->count];
            break;
        }
        alert->finding = findings[i];
        describe(alerts, alert);
        alert->silenced = is_silenced(s->catalog, &findings[i], wall_ms);
        if (alert->starts_ms == 0 && now - alert->found_ns >= alert_rules[findings[i].kind].hold_s * NS_PER_S) {
            alert->starts_ms = wall_ms;
            diag(DIAG_WARN, "alert.firing name=%s node=%" PRIu64, alert_rules[findings[i].kind].name, findings[i].node);
        }
        if (alert->starts_ms == 0 || alert->delivered || alert->silenced || !delivers) continue;
        alert->delivered = true;
        webhook_queue(alerts->webhook, alert);
    }
    for (size_t k = 0; k < alerts->count; k++)
        if (alerts->current[k].starts_ms != 0) resolve(alerts, &alerts->current[k], wall_ms);
    mem_free(alerts->current);
    alerts->current = next;
    alerts->count = count;
}

/* Of the nodes that are up, the one with the lowest id delivers. */
static void evaluate(struct alerts *alerts)
{
    struct shard *s = alerts->shard;
    const struct catalog *catalog = s->catalog;
    struct node_facts *nodes = mem_zalloc((catalog->node_count + 1) * sizeof *nodes); /* the last is for unknown ids */
    char projects[PROJECT_NAME_MAX];
    struct cluster_facts facts = {nodes, catalog->node_count,
                                  .jobs_failing = s->node->jobs_failing ||
                                                  describe_failing_jobs(s, projects, sizeof projects)};
    struct buf findings = {0};
    gather_nodes(alerts, nodes);
    gather_partitions(alerts, nodes, &facts);
    struct backup_health backups = node_backup_health(s);
    facts.standby_lagging = node_standby_is_lagging(s);
    struct blob_report files = {0};
    (void)blob_service_report(s->blobs, &files);
    facts.cold_failing = files.cold_failing_nodes != 0;
    facts.cold_missing = files.cold_missing != 0;
    facts.cold_lagging = files.cold_overdue != 0;
    facts.backup_overdue = backups.is_overdue;
    facts.backup_failing = backups.is_failing;
    facts.backup_damaged = backups.is_damaged;
    facts.archive_lagging = backups.is_archive_lagging;
    facts.hold_growing = data_holds_need_attention(s->data);
    facts.lagging_readers = lags_beyond(alerts->lags, setting_or(catalog, ALERT_LAG_SETTING, READER_LAG_MS));
    alert_evaluate(&facts, &findings);
    size_t first = 0;
    while (first < catalog->node_count && (is_down(&nodes[first]) || catalog->nodes[first].state == NODE_REMOVED))
        first++;
    bool delivers = nodes[first].id == s->node_id && catalog_setting(catalog, ALERT_WEBHOOK_SETTING)[0] != 0;
    update(alerts, (const struct finding *)(void *)findings.p, findings.n / sizeof(struct finding), delivers);
    buf_deinit(&findings);
    mem_free(nodes);
}

static void watch(void *ctx)
{
    struct shard *s = ctx;
    struct alerts *alerts = s->node->alerts = mem_zalloc(sizeof *alerts);
    struct error err;
    char url[CATALOG_NAME_MAX + 1];
    alerts->shard = s;
    alerts->fiber = fiber_current();
    alerts->session = data_session_open(s->data, PRINCIPAL_NODE);
    alerts->webhook = webhook_new(s->loop);
    alerts->lags = lags_new(s->data);
    while (data_sleep(alerts->session, NS_PER_S, &err) == ST_OK) {
        if (s->catalog == NULL || s->node->control == NULL || !s->opened) continue;
        if (!inspect_node(alerts)) break;
        publish(alerts);
        if (++alerts->rounds % ROUND_TRIPS_EVERY == 0) note_round_trips(s);
        lags_step(alerts->lags);
        evaluate(alerts);
        snprintf(url, sizeof url, "%s", catalog_setting(s->catalog, ALERT_WEBHOOK_SETTING));
        webhook_step(alerts->webhook, url, alerts->session);
    }
    s->node->alerts = NULL;
    webhook_free(alerts->webhook);
    lags_free(alerts->lags);
    data_session_close(alerts->session);
    mem_free(alerts->current);
    mem_free(alerts);
}

void alerts_start(struct shard *s) { data_spawn(s->data, watch, s); }

void alerts_put(const struct node *n, bool history, struct json *j)
{
    const struct alerts *alerts = n->alerts;
    json_begin_array(j, NULL);
    for (size_t i = 0; alerts != NULL && i < alerts->count; i++)
        if (alerts->current[i].starts_ms != 0) alert_put(&alerts->current[i], j);
    for (size_t i = 0; alerts != NULL && history && i < MIN(alerts->resolved, (size_t)HISTORY_MAX); i++)
        alert_put(&alerts->history[(alerts->resolved - 1 - i) % HISTORY_MAX], j);
    json_end_array(j);
}

static void put_gauge(struct buf *out, const char *name, const char *help, bool is_known, uint64_t value)
{
    buf_printf(out, "# HELP %s %s\n# TYPE %s gauge\n", name, help, name);
    if (is_known) buf_printf(out, "%s %" PRIu64 "\n", name, value);
}

void alerts_put_metrics(const struct node *n, struct buf *out)
{
    const struct alerts *alerts = n->alerts;
    const struct tls_context *tls = n->options.tls;
    if (alerts == NULL) return;
    bool has_disk = alerts->disk.size_bytes != 0;
    put_gauge(out, "cairn_disk_free_bytes", "free space on the disk of the data directory", has_disk,
              alerts->disk.free_bytes);
    put_gauge(out, "cairn_disk_size_bytes", "used and free space on that disk", has_disk, alerts->disk.size_bytes);
    put_gauge(out, "cairn_disk_full_in_seconds", "until it is full, if its free space falls steadily and that is near",
              has_disk && alerts->disk_trend.full_in_s != DISK_NEVER_FULL, alerts->disk_trend.full_in_s);
    put_gauge(out, "cairn_certificate_expiry_timestamp_seconds",
              "when the node's certificate or one of its issuers expires", tls != NULL,
              tls != NULL ? tls_context_expiry_ms(tls) / 1000 : 0);
    put_gauge(out, "cairn_crash_restart_timestamp_seconds",
              "when the node started after its last crash; 0: it had none", true,
              crash_last_report().restarted_ms / 1000);
    lags_put_metrics(alerts->lags, out);
}

void alerts_count(const struct node *n, uint64_t out_firing[ALERT_KINDS])
{
    for (size_t i = 0; n->alerts != NULL && i < n->alerts->count; i++) {
        const struct alert *alert = &n->alerts->current[i];
        out_firing[alert->finding.kind] += alert->starts_ms != 0 && !alert->silenced;
    }
}
