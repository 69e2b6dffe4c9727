/* node_metrics.c - /metrics, in the text format of Prometheus (exposition format 0.0.4).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Names: cairn_<what>_<unit>, counters end in _total. What is of a partition has the label partition, of a store store,
 * of a connection to another node peer. Each shard reads its counters after the request has arrived, so the
 * difference between two pages covers all the work that was done between them. */
#include <stdio.h>

#include "base/release.h"
#include "model/catalog/catalog_loss.h"
#include "node/admin/node_backups.h"
#include "node/admin/node_pages.h"
#include "node/admin/node_standby.h"
#include "node/memory/node_memory.h"
#include "node/project/use_http.h"
#include "scalar/value/time_zone_version.h"

static void head(struct buf *out, const char *name, const char *type, const char *help)
{
    buf_printf(out, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, type);
}

static void put(struct buf *out, const char *name, const char *labels, uint64_t v)
{
    buf_printf(out, "%s%s %llu\n", name, labels, (unsigned long long)v);
}

static void put_seconds(struct buf *out, const char *name, const char *labels, uint64_t ns)
{
    buf_printf(out, "%s%s %llu.%06llu\n", name, labels, (unsigned long long)(ns / NS_PER_S),
               (unsigned long long)(ns % NS_PER_S / NS_PER_US));
}

/* ---- of the node: added up over its shards ---- */

enum kind { COUNTER, GAUGE };
struct sum {
    const char *name;
    uint8_t kind;
    size_t offset; /* of a uint64_t in struct shard_stats */
    const char *help;
};
#define AT(field) offsetof(struct shard_stats, field)

static const struct sum sums[] = {
    {"cairn_clients", GAUGE, AT(clients), "Redis connections open now"},
    {"cairn_client_connections_total", COUNTER, AT(resp.connections), "Redis connections accepted"},
    {"cairn_client_rejected_total", COUNTER, AT(resp.rejected), "Redis connections refused: clients-max was reached"},
    {"cairn_client_slow_closed_total", COUNTER, AT(resp.slow_closed),
     "connections closed because they did not read their replies"},
    {"cairn_client_stalled_closed_total", COUNTER, AT(resp.stalled_closed),
     "connections closed because they left a command unfinished"},
    {"cairn_client_memory_bytes", GAUGE, AT(budget.bytes), "what Redis and HTTP connections hold, of client-memory"},
    {"cairn_client_evicted_total", COUNTER, AT(budget.evicted),
     "connections closed because client-memory was exceeded"},
    {"cairn_login_failures_total", COUNTER, AT(failed_logins), "logins that failed, in any protocol"},
    {"cairn_commands_total", COUNTER, AT(resp.commands), "Redis commands"},
    {"cairn_command_errors_total", COUNTER, AT(resp.errors), "error replies to Redis commands"},
    {"cairn_client_received_bytes_total", COUNTER, AT(resp.bytes_in), "bytes from Redis clients"},
    {"cairn_client_sent_bytes_total", COUNTER, AT(resp.bytes_out), "bytes to Redis clients"},
    {"cairn_port_unidentified", GAUGE, AT(port.unidentified), "connections whose protocol is not known yet"},
    {"cairn_port_silent", GAUGE, AT(port.silent), "connections kept though they have said nothing in time"},
    {"cairn_port_identify_timeouts_total", COUNTER, AT(port.identify_timeouts),
     "connections that sent nothing in time"},
    {"cairn_requests_under_way", GAUGE, AT(gate.under_way), "requests not yet answered"},
    {"cairn_reads_total", COUNTER, AT(gate.reads), "reads that went through a replica's queue"},
    {"cairn_reads_here_total", COUNTER, AT(gate.reads_here), "reads served at once by the shard that got them"},
    {"cairn_writes_total", COUNTER, AT(gate.writes), "writes"},
    {"cairn_requests_forwarded_total", COUNTER, AT(gate.forwarded), "requests sent to another shard or node"},
    {"cairn_request_retries_total", COUNTER, AT(gate.retries), "attempts beyond the first"},
    {"cairn_request_unavailable_total", COUNTER, AT(gate.unavailable),
     "requests refused: no leader or no quorum in time"},
    {"cairn_request_overloaded_total", COUNTER, AT(gate.overloaded), "requests refused: a queue was full"},
    {"cairn_request_unknown_total", COUNTER, AT(gate.unknown), "writes whose outcome could not be told"},
    {"cairn_keys", GAUGE, AT(keys), "keys of the partitions led here"},
    {"cairn_keys_expiring", GAUGE, AT(expires), "of these, keys with an expiry"},
    {"cairn_replicas_waiting", GAUGE, AT(hosts.admission_waiting),
     "replicas queued to hold an election or renew a lease"},
    {"cairn_replicas", GAUGE, AT(hosts.replicas), "copies of partitions on this node"},
    {"cairn_leaders", GAUGE, AT(hosts.leaders), "of these, leaders"},
    {"cairn_proposals_total", COUNTER, AT(hosts.proposals), "entries proposed"},
    {"cairn_ops_applied_total", COUNTER, AT(hosts.ops_applied), "ops applied"},
    {"cairn_reads_lease_total", COUNTER, AT(hosts.reads_lease), "reads served under the leader's lease"},
    {"cairn_reads_shared_total", COUNTER, AT(hosts.reads_shared),
     "reads under the lease that another shard of the leader's node ran itself"},
    {"cairn_reads_index_total", COUNTER, AT(hosts.reads_index), "reads that asked a majority first"},
    {"cairn_reads_near_total", COUNTER, AT(hosts.reads_near),
     "reads served without the leader's lease: with a proof, or at lower levels"},
    {"cairn_reads_near_refused_total", COUNTER, AT(gate.near_refused),
     "reads that a near copy could not answer, so that the leader was asked"},
    {"cairn_leaders_asked_total", COUNTER, AT(hosts.nears_asked),
     "questions to leaders how far they are, for near reads"},
    {"cairn_reads_fetched_total", COUNTER, AT(hosts.reads_fetched), "reads that waited for the disk"},
    {"cairn_reads_ahead_total", COUNTER, AT(hosts.reads_ahead),
     "parts of ranges that were read, or being read, when they were asked for"},
    {"cairn_elections_total", COUNTER, AT(hosts.elections), "elections begun here"},
    {"cairn_snapshots_sent_total", COUNTER, AT(hosts.snapshots_sent), "snapshots sent"},
    {"cairn_snapshots_installed_total", COUNTER, AT(hosts.snapshots_installed), "snapshots installed"},
    {"cairn_partitions_copying", GAUGE, AT(hosts.copying),
     "partitions that send rows from here to a copy: cairn moves"},
    {"cairn_copied_bytes_total", COUNTER, AT(hosts.copied_bytes), "rows sent to copies"},
    {"cairn_duplicates_answered_total", COUNTER, AT(hosts.duplicates_answered),
     "retried writes answered from the outcome window"},
    {"cairn_conflicts_total", COUNTER, AT(hosts.conflicts), "write sets evaluated again"},
    {"cairn_scrubs_total", COUNTER, AT(hosts.scrubs), "comparisons of replicas"},
    {"cairn_passed_over_total", COUNTER, AT(hosts.passed_over),
     "entries that fenced replicas gave up, to have them with new rows"},
    {"cairn_scrub_mismatches_total", COUNTER, AT(hosts.scrub_mismatches), "replicas that differed: look at once"},
    {"cairn_engine_busy_total", COUNTER, AT(hosts.engine_busy), "writes that the engine put off"},
    {"cairn_prefetches_total", COUNTER, AT(hosts.prefetches), "rows read from disk for entries not yet applied"},
    {"cairn_prefetches_skipped_total", COUNTER, AT(hosts.prefetches_skipped),
     "entries not prefetched because too much was under way"},
    {"cairn_apply_waits_total", COUNTER, AT(hosts.apply_waits), "turns in which apply waited for what is prefetched"},
    {"cairn_apply_fetches_total", COUNTER, AT(hosts.apply_fetches), "rows that apply itself had to read from disk"},
    {"cairn_applied_slowly_total", COUNTER, AT(hosts.applied_slowly),
     "entries with a large value, written some a turn"},
    {"cairn_lost_entries_total", COUNTER, AT(hosts.lost_entries),
     "entries of asynchronous tables that a failover took back: their writes may have been acknowledged"},
    {"cairn_weak_writes_total", COUNTER, AT(hosts.weak_writes), "writes answered before any disk had them"},
    {"cairn_weak_writes_in_doubt_total", COUNTER, AT(hosts.weak_in_doubt),
     "of these, writes whose leader gave up leading before a majority had them, which may be lost, or that were refused when "
     "applied"},
    {"cairn_leftovers_total", COUNTER, AT(hosts.leftovers),
     "dropped copies whose rows a crash had left, and that were removed"},
    {"cairn_applied_off_total", COUNTER, AT(hosts.applied_off), "entries run by a worker, on the disk"},
    {"cairn_takeovers_total", COUNTER, AT(hosts.takeovers),
     "times a replica of a primary table went on without a majority"},
    {"cairn_transactions_open", GAUGE, AT(data.open), "open transactions that this node coordinates"},
    {"cairn_transaction_read_only_commits_total", COUNTER, AT(data.commits_read_only), "commits that wrote nothing"},
    {"cairn_transaction_one_phase_commits_total", COUNTER, AT(data.commits_one_partition), "commits in one partition"},
    {"cairn_transaction_two_phase_commits_total", COUNTER, AT(data.commits_two_phase), "commits across partitions"},
    {"cairn_transaction_grouped_total", COUNTER, AT(data.commits_grouped), "transactions that shared a commit"},
    {"cairn_transaction_unknown_total", COUNTER, AT(data.unknown), "commits whose outcome could not be told"},
    {"cairn_transactions_recovered_total", COUNTER, AT(data.recovered),
     "transactions finished for a silent coordinator"},
    {"cairn_bulk_rows_total", COUNTER, AT(data.bulk_rows),
     "rows and index entries that this node has sent as bulk runs"},
    {"cairn_transaction_spilled_bytes_total", COUNTER, AT(data.spilled_bytes),
     "writes of large transactions put on disk before the commit"},
    {"cairn_transaction_reads_total", COUNTER, AT(data.reads),
     "requests of this node's transactions that read keys or ranges without a lock"},
    {"cairn_transaction_follower_reads_total", COUNTER, AT(data.follower_reads), "of these, answered by a follower"},
    {"cairn_transaction_read_proofs_total", COUNTER, AT(data.read_proofs),
     "questions to leaders that let this node's followers answer such reads"},
    {"cairn_transaction_time_messages_total", COUNTER, AT(data.time_messages),
     "questions to other nodes for their time"},
    {"cairn_transaction_snapshot_restarts_total", COUNTER, AT(data.snapshot_restarts),
     "statements that started again because the snapshot of their first read would not do"},
    {"cairn_transaction_pin_messages_total", COUNTER, AT(data.pin_messages),
     "messages that pin the snapshots of long readers"},
    {"cairn_lock_waits_total", COUNTER, AT(hosts.lock_waits), "waits for a lock in partitions led here"},
    {"cairn_sql_sessions", GAUGE, AT(sql.sessions), "open SQL sessions"},
    {"cairn_sql_statements_total", COUNTER, AT(sql.statements), "statements that were started"},
    {"cairn_sql_statement_retries_total", COUNTER, AT(sql.retries),
     "statements run again after a conflict or a change of the schema"},
    {"cairn_sql_errors_total", COUNTER, AT(sql.errors), "errors sent to clients"},
    {"cairn_sql_plans_total", COUNTER, AT(sql.plans), "queries that were planned because no cached plan could be used"},
    {"cairn_sql_rows_returned_total", COUNTER, AT(sql.rows_returned), "rows of results sent to clients"},
    {"cairn_sql_lock_recalls_total", COUNTER, AT(sql.lock_recalls),
     "times that LOCK TABLE or DDL has asked all nodes for the writers of a table"},
    {"cairn_column_cache_bytes", GAUGE, AT(column_cache_bytes), "memory of the column cache"},
    {"cairn_column_files_bytes", GAUGE, AT(column_files_bytes), "disk space of the column cache's files"},
    {"cairn_alert_visits_total", COUNTER, AT(alert_visits), "replicas and partitions that the alerts have looked at"},
    {"cairn_file_chunks", GAUGE, AT(files.chunks), "chunks of files, in the whole cluster"},
    {"cairn_file_chunks_degraded", GAUGE, AT(files.degraded),
     "chunks in the cluster that lack some of their redundancy"},
    {"cairn_file_chunks_unreadable", GAUGE, AT(files.unreadable), "chunks in the cluster with too few good fragments"},
    {"cairn_file_volume_bytes", GAUGE, AT(files.volume_bytes), "volume files of all reachable nodes"},
    {"cairn_cold_bytes", GAUGE, AT(files.cold_bytes), "of files and topics in the cold store"},
    {"cairn_cold_waiting_bytes", GAUGE, AT(files.cold_waiting_bytes), "on their way to the cold store, or back"},
    {"cairn_cold_missing_objects", GAUGE, AT(files.cold_missing), "that the cold store has lost"},
    {"cairn_disk_stalls_total", COUNTER, AT(hosts.stalls), "syncs of the log that took over two seconds"},
};

static void put_sums(const struct node_report *r, struct buf *out)
{
    for (size_t i = 0; i < ARRAY_COUNT(sums); i++) {
        uint64_t total = 0, v;
        for (uint16_t k = 0; k < r->shard_count; k++) {
            memcpy(&v, (const char *)r->shards[k].stats + sums[i].offset, sizeof v);
            total += v;
        }
        head(out, sums[i].name, sums[i].kind == COUNTER ? "counter" : "gauge", sums[i].help);
        put(out, sums[i].name, "", total);
    }
    head(out, "cairn_transaction_aborts_total", "counter", "transactions that ended without a commit");
    for (int cause = 0; cause < ABORT_CAUSES; cause++) {
        char label[48];
        uint64_t total = 0;
        for (uint16_t k = 0; k < r->shard_count; k++) total += r->shards[k].stats->data.aborts[cause];
        snprintf(label, sizeof label, "{cause=\"%s\"}", txn_abort_cause_name((enum txn_abort_cause)cause));
        put(out, "cairn_transaction_aborts_total", label, total);
    }
}

static void put_process(struct shard *s, const struct node_report *r, struct buf *out)
{
    struct env_process_stats p;
    env_process_stats(s->node->env, &p);
    head(out, "cairn_info", "gauge", "always 1; the labels say what runs");
    buf_printf(out, "cairn_info{version=\"%s\",node=\"%llu\",shards=\"%u\",time_zone_rules=\"%s\"} 1\n", CAIRN_VERSION,
               (unsigned long long)s->node_id, s->node->shard_count, time_zone_rules_version);
    head(out, "cairn_healthy", "gauge", "1 if the node serves, else 0 (see /health)");
    put(out, "cairn_healthy", "", r->unhealthy[0] == 0);
    head(out, "cairn_clock_fenced", "gauge", "1 while its clock is too far off to lead or coordinate");
    put(out, "cairn_clock_fenced", "", s->clock.fenced);
    head(out, "cairn_meta_leader", "gauge", "1 if this node leads the meta group");
    put(out, "cairn_meta_leader", "", r->meta_leads);
    head(out, "cairn_uptime_seconds", "gauge", "since the node was started");
    put_seconds(out, "cairn_uptime_seconds", "", env_now_ns(s->node->env) - s->node->started_ns);
    head(out, "cairn_catalog_epoch", "gauge", "of this node's copy of the catalog");
    put(out, "cairn_catalog_epoch", "", s->catalog != NULL ? s->catalog->epoch : 0);
    head(out, "process_resident_memory_bytes", "gauge", "resident memory");
    put(out, "process_resident_memory_bytes", "", p.resident_bytes);
    head(out, "process_cpu_seconds_total", "counter", "user and system time");
    put_seconds(out, "process_cpu_seconds_total", "", p.cpu_user_ns + p.cpu_system_ns);
    head(out, "process_max_fds", "gauge", "file descriptors allowed");
    put(out, "process_max_fds", "", p.files_max);
}

static void put_memory_uses(struct buf *out, const char *name, const uint64_t bytes[MEMORY_USES])
{
    for (int use = 0; use < MEMORY_USES; use++)
        buf_printf(out, "%s{use=\"%s\"} %llu\n", name, memory_use_name((enum memory_use)use),
                   (unsigned long long)bytes[use]);
}

static void put_memory(struct shard *s, struct buf *out)
{
    struct memory_report memory;
    node_memory_report(s->node->memory, &memory);
    head(out, "cairn_memory_limit_bytes", "gauge", "the setting memory-limit");
    put(out, "cairn_memory_limit_bytes", "", memory.limit_bytes);
    head(out, "cairn_memory_used_bytes", "gauge", "what each cache and budget holds, and the rest of the process");
    put_memory_uses(out, "cairn_memory_used_bytes", memory.used_bytes);
    put(out, "cairn_memory_used_bytes", "{use=\"other\"}", memory.other_bytes);
    head(out, "cairn_memory_granted_bytes", "gauge", "what each cache and budget may hold now");
    put_memory_uses(out, "cairn_memory_granted_bytes", memory.granted_bytes);
    head(out, "cairn_memory_pressure", "gauge", "0: none; 1: work spills early; 2: clients and requests are refused");
    put(out, "cairn_memory_pressure", "", memory.pressure);
    head(out, "cairn_memory_refusals_total", "counter", "requests that were ended because of memory-limit");
    put(out, "cairn_memory_refusals_total", "", memory.refusals);
}

/* ---- of stores, replicas, peers ---- */

struct store_value {
    const char *name;
    uint8_t kind;
    size_t offset; /* of a uint64_t in struct host_stats */
    const char *help;
};
#define IN(field) offsetof(struct host_stats, field)

static const struct store_value store_values[] = {
    {"cairn_log_bytes", GAUGE, IN(log.bytes), "size of the log"},
    {"cairn_log_segments", GAUGE, IN(log.segments), "files of the log"},
    {"cairn_log_backlog_bytes", GAUGE, IN(backlog_bytes), "files of entries that are kept for replicas that lag"},
    {"cairn_log_batches_total", COUNTER, IN(log.batches), "batches written and synced"},
    {"cairn_log_synced_bytes_total", COUNTER, IN(log.synced_bytes), "bytes made durable"},
    {"cairn_log_records_damaged_total", COUNTER, IN(log.records_damaged), "records found damaged at start"},
    {"cairn_log_batches_torn_total", COUNTER, IN(log.batches_torn), "torn last batches found at start"},
    {"cairn_engine_memory_bytes", GAUGE, IN(engine.memory_bytes), "memory of the engine"},
    {"cairn_engine_disk_bytes", GAUGE, IN(engine.disk_bytes), "files of the engine"},
    {"cairn_engine_flushes_total", COUNTER, IN(engine.flushes), "flushes that Cairn asked for"},
    {"cairn_engine_compactions_running", GAUGE, IN(engine.compactions_running), "compactions running"},
    {"cairn_engine_unchecked_bytes", GAUGE, IN(unchecked_bytes), "written since the last search for dead rows"},
    {"cairn_rows_bytes", GAUGE, IN(rows.bytes), "rows kept in memory"},
    {"cairn_rows_dirty_bytes", GAUGE, IN(rows.dirty_bytes), "of these, not yet written to the engine"},
    {"cairn_rows_hits_total", COUNTER, IN(rows.hits), "rows found in memory"},
    {"cairn_rows_misses_total", COUNTER, IN(rows.misses), "rows not found in memory"},
    {"cairn_rows_scan_hits_total", COUNTER, IN(rows.scan_hits), "scans answered from memory"},
    {"cairn_rows_scan_misses_total", COUNTER, IN(rows.scan_misses), "scans that read the engine"},
};

static void put_stores(const struct node_report *r, struct buf *out)
{
    for (size_t v = 0; v <= ARRAY_COUNT(store_values); v++) {
        bool sync = v == ARRAY_COUNT(store_values);
        const char *name = sync ? "cairn_log_sync_seconds_total" : store_values[v].name;
        if (sync) head(out, name, "counter", "time spent in syncs of the log");
        else head(out, name, store_values[v].kind == COUNTER ? "counter" : "gauge", store_values[v].help);
        for (uint16_t i = 0; i < r->shard_count; i++) {
            for (size_t k = 0; k < r->shards[i].store_count; k++) {
                const struct report_store *p = &r->shards[i].stores[k];
                char labels[48];
                uint64_t number;
                snprintf(labels, sizeof labels, "{store=\"%u\"}", p->store);
                if (sync) {
                    put_seconds(out, name, labels, p->stats.log.sync_ns_total);
                    continue;
                }
                memcpy(&number, (const char *)&p->stats + store_values[v].offset, sizeof number);
                put(out, name, labels, number);
            }
        }
    }
}

static uint64_t replica_keys(const struct report_replica *p)
{
    return p->counters.keys > 0 ? (uint64_t)p->counters.keys : 0;
}
static uint64_t replica_leads_here(const struct report_replica *p) { return p->role == RAFT_LEADER; }
static uint64_t replica_term(const struct report_replica *p) { return p->term; }
static uint64_t replica_commit(const struct report_replica *p) { return p->commit; }
static uint64_t replica_applied(const struct report_replica *p) { return p->applied; }
static uint64_t replica_stopped(const struct report_replica *p) { return p->stopped; }
static uint64_t replica_lag(const struct report_replica *p)
{
    uint64_t lag = 0;
    for (size_t i = 0; i < p->follower_count; i++)
        if (p->followers[i].known && p->last_index > p->followers[i].match)
            lag = MAX(lag, p->last_index - p->followers[i].match);
    return lag;
}

static const struct {
    const char *name, *help;
    uint64_t (*value)(const struct report_replica *p);
} replica_values[] = {
    {"cairn_partition_leader", "1 if the copy here leads", replica_leads_here},
    {"cairn_partition_term", "term of the copy here", replica_term},
    {"cairn_partition_commit_index", "committed entries", replica_commit},
    {"cairn_partition_applied_index", "applied entries", replica_applied},
    {"cairn_partition_keys", "keys in the copy here", replica_keys},
    {"cairn_partition_follower_lag_entries",
     "entries that the slowest follower lacks (0 where the copy here does not lead)", replica_lag},
    {"cairn_partition_stopped", "1 if the copy here does not apply any more: look at once", replica_stopped},
};

/* A series must not appear twice. Of two replicas, while one moves between this node's stores, the leader or the voter is shown. */
static struct map shown_replicas(const struct node_report *r)
{
    struct map shown = {0};
    for (uint16_t i = 0; i < r->shard_count; i++)
        for (size_t k = 0; k < r->shards[i].replica_count; k++) {
            struct report_replica *p = &r->shards[i].replicas[k];
            const struct report_replica *other = map_get(&shown, p->partition_id);
            if (other == NULL || p->role == RAFT_LEADER || (other->role != RAFT_LEADER && (p->roles & RAFT_VOTER)))
                map_set(&shown, p->partition_id, p);
        }
    return shown;
}

static void put_replicas(const struct node_report *r, struct buf *out)
{
    struct map shown = shown_replicas(r);
    for (size_t v = 0; v < ARRAY_COUNT(replica_values); v++) {
        head(out, replica_values[v].name, "gauge", replica_values[v].help);
        for (uint16_t i = 0; i < r->shard_count; i++) {
            for (size_t k = 0; k < r->shards[i].replica_count; k++) {
                const struct report_replica *p = &r->shards[i].replicas[k];
                char labels[64];
                if (map_get(&shown, p->partition_id) != p) continue;
                snprintf(labels, sizeof labels, "{partition=\"%llu\",table=\"%u\"}",
                         (unsigned long long)p->partition_id, p->table);
                put(out, replica_values[v].name, labels, replica_values[v].value(p));
            }
        }
    }
    map_deinit(&shown);
}

/* Of the busiest partitions only: so many series that a server of metrics is not harmed by many partitions. */
static void put_loads(const struct node_report *r, struct buf *out)
{
    static const struct {
        const char *name, *help;
        size_t offset; /* of a uint64_t in struct load_counts */
    } values[] = {
        {"cairn_partition_reads_per_second", "lately, of the busiest partitions led here",
         offsetof(struct load_counts, reads)},
        {"cairn_partition_writes_per_second", "likewise", offsetof(struct load_counts, writes)},
        {"cairn_partition_write_bytes_per_second", "likewise", offsetof(struct load_counts, write_bytes)},
        {"cairn_partition_busy_ratio", "of the shard's time, spent on the partition",
         offsetof(struct load_counts, busy_ns)},
    };
    for (size_t v = 0; v < ARRAY_COUNT(values); v++) {
        head(out, values[v].name, "gauge", values[v].help);
        for (uint16_t i = 0; i < r->shard_count; i++) {
            for (size_t k = 0; k < r->shards[i].load_count; k++) {
                const struct report_load *p = &r->shards[i].loads[k];
                char labels[64];
                uint64_t number;
                if (!p->leads) continue;
                snprintf(labels, sizeof labels, "{partition=\"%llu\",table=\"%u\"}",
                         (unsigned long long)p->partition_id, p->table);
                memcpy(&number, (const char *)&p->load.rates + values[v].offset, sizeof number);
                if (values[v].offset == offsetof(struct load_counts, busy_ns))
                    put_seconds(out, values[v].name, labels, number);
                else put(out, values[v].name, labels, number);
            }
        }
    }
    head(out, "cairn_hottest_key_load_ratio", "gauge", "of this node's load, taken by one key: /hot.json names it");
    put_seconds(out, "cairn_hottest_key_load_ratio", "", hottest_permille(r) * NS_PER_MS);
}

struct peer_value {
    const char *name;
    uint8_t kind;
    size_t offset; /* of a uint64_t in struct mesh_peer_stats */
    const char *help;
};
#define OF(field) offsetof(struct mesh_peer_stats, field)

static const struct peer_value peer_values[] = {
    {"cairn_peer_pings_total", COUNTER, OF(pings), "pings sent"},
    {"cairn_peer_pongs_total", COUNTER, OF(pongs), "pings answered"},
    {"cairn_peer_sent_frames_total", COUNTER, OF(sent_frames), "frames sent"},
    {"cairn_peer_sent_bytes_total", COUNTER, OF(sent_bytes), "bytes sent"},
    {"cairn_peer_dropped_frames_total", COUNTER, OF(dropped_frames),
     "frames dropped: the queue was full or the connection broke"},
    {"cairn_peer_received_frames_total", COUNTER, OF(received_frames), "frames received"},
    {"cairn_peer_received_bytes_total", COUNTER, OF(received_bytes), "bytes received"},
    {"cairn_peer_reconnects_total", COUNTER, OF(reconnects), "connections made anew"},
    {"cairn_peer_queued_bytes", GAUGE, OF(queued), "bytes waiting to be sent, both lanes"},
};

static void put_peers(const struct node_report *r, struct buf *out)
{
    for (size_t v = 0; v <= ARRAY_COUNT(peer_values); v++) {
        bool rtt = v == ARRAY_COUNT(peer_values);
        const char *name = rtt ? "cairn_peer_rtt_seconds" : peer_values[v].name;
        if (rtt) head(out, name, "gauge", "round-trip time, smoothed; 0: not known yet");
        else head(out, name, peer_values[v].kind == COUNTER ? "counter" : "gauge", peer_values[v].help);
        for (uint16_t i = 0; i < r->shard_count; i++) {
            for (size_t k = 0; k < r->shards[i].peer_count; k++) {
                const struct mesh_peer_stats *p = &r->shards[i].peers[k];
                char labels[64];
                uint64_t number;
                snprintf(labels, sizeof labels, "{peer=\"%llu\",shard=\"%u\"}", (unsigned long long)p->node_id, i);
                if (rtt) {
                    put_seconds(out, name, labels, p->rtt_ns);
                    continue;
                }
                memcpy(&number, (const char *)p + peer_values[v].offset, sizeof number);
                if (peer_values[v].offset == OF(queued))
                    number = p->queued[MESH_URGENT] + p->queued[MESH_BULK] + p->queued[MESH_FILES];
                put(out, name, labels, number);
            }
        }
    }
}

/* As this node sees the others, and itself. */
static void put_health(const struct node_report *r, struct buf *out)
{
    head(out, "cairn_node_state", "gauge", "how a node does, as this one knows: 0 up, 1 slow, 2 suspect, 3 down");
    for (size_t i = 0; i < r->node_count; i++) {
        char labels[64];
        snprintf(labels, sizeof labels, "{peer=\"%llu\"}", (unsigned long long)r->nodes[i].node_id);
        put(out, "cairn_node_state", labels, r->nodes[i].is.state);
    }
}

/* From the catalog, so the same on every node. */
static void put_losses(struct shard *s, struct buf *out)
{
    uint64_t possible = 0, confirmed = 0, now_ms = env_wall_ms(s->node->env);
    struct catalog_loss l;
    for (uint64_t number = 0; s->catalog != NULL && catalog_each_loss(s->catalog, &number, &l);)
        *(catalog_loss_confirmed(&l) ? &confirmed : &possible) += l.at_ms + CATALOG_LOSS_RECENT_MS >= now_ms;
    head(out, "cairn_losses", "gauge", "failovers of the last day that lost acknowledged writes, or may have");
    put(out, "cairn_losses", "{state=\"possible\"}", possible);
    put(out, "cairn_losses", "{state=\"confirmed\"}", confirmed);
}

static void put_latencies(const struct node_report *r, enum protocol protocol, struct buf *out)
{
    char labels[80], bound[24];
    uint64_t count = 0, sum_us = 0;
    for (unsigned bucket = 0; bucket <= LATENCY_BOUNDS; bucket++) {
        for (uint16_t i = 0; i < r->shard_count; i++) count += r->shards[i].stats->latencies.buckets[protocol][bucket];
        if (bucket == LATENCY_BOUNDS) snprintf(bound, sizeof bound, "+Inf");
        else snprintf(bound, sizeof bound, "%g", (double)latency_bounds_us[bucket] / 1e6);
        snprintf(labels, sizeof labels, "{protocol=\"%s\",le=\"%s\"}", protocol_name(protocol), bound);
        put(out, "cairn_request_duration_seconds_bucket", labels, count);
    }
    for (uint16_t i = 0; i < r->shard_count; i++) sum_us += r->shards[i].stats->latencies.sum_us[protocol];
    snprintf(labels, sizeof labels, "{protocol=\"%s\"}", protocol_name(protocol));
    put_seconds(out, "cairn_request_duration_seconds_sum", labels, sum_us * NS_PER_US);
    put(out, "cairn_request_duration_seconds_count", labels, count);
}

static void put_latencies_and_alerts(const struct node_report *r, struct buf *out)
{
    char labels[96];
    head(out, "cairn_request_duration_seconds", "histogram", "the time that requests took, by protocol");
    for (enum protocol protocol = 0; protocol < PROTOCOL_COUNT; protocol++) put_latencies(r, protocol, out);
    head(out, "cairn_alerts_firing", "gauge", "built-in alerts of the whole cluster that fire and are not silenced");
    for (unsigned kind = 0; kind < ALERT_KINDS; kind++) {
        snprintf(labels, sizeof labels, "{name=\"%s\",severity=\"%s\"}", alert_rules[kind].name,
                 alert_rules[kind].severity);
        put(out, "cairn_alerts_firing", labels, r->shards[0].stats->alerts[kind]);
    }
}

/* Not so while the node stops. A sum that lacks a shard would fall, and Prometheus would take that for a restart. */
static bool has_every_shard(const struct node_report *r)
{
    for (uint16_t i = 0; i < r->shard_count; i++)
        if (r->shards[i].stats == NULL) return false;
    return true;
}

void page_metrics(struct shard *s, const struct node_report *r, struct buf *out)
{
    put_process(s, r, out);
    put_memory(s, out);
    put_losses(s, out);
    projects_put_metrics(s, out);
    node_put_backup_metrics(s, out);
    node_put_standby_metrics(s, out);
    if (has_every_shard(r)) {
        put_sums(r, out);
        put_latencies_and_alerts(r, out);
    }
    buf_put_bytes(out, buf_view(&r->alert_metrics));
    put_stores(r, out);
    put_replicas(r, out);
    put_loads(r, out);
    put_peers(r, out);
    put_health(r, out);
}
