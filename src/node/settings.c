/* settings.c - the table of settings, and how they are read.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/settings.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/diag.h"
#include "base/invisible.h"
#include "base/mem.h"
#include "base/units.h"
#include "node/removed_settings.h"
#include "wire/networks.h"

#define KIB                  1024ull
#define MIB                  (KIB * KIB)
#define GIB                  (KIB * MIB)

#define NUMBERS(type, field) .offset = offsetof(type, field), .size = sizeof(((type *)0)->field)
#define OWN(field)           NUMBERS(struct settings, field)
#define NODE(field)          NUMBERS(struct node_options, field)

static const struct setting rows[] = {
    {"listen", NULL, "HOST:PORT", NULL, "address for clients, other nodes and HTTP; port 0 picks a free port",
     SETTING_ADDRESS, false, OWN(listen)},
    {"data", NULL, "DIR", NULL, "data directory; created if it is missing", SETTING_TEXT, false, OWN(dir)},
    {"join", NULL, "HOST:PORT,…", "none",
     "addresses of nodes of the cluster, which may include this one; an empty node joins them, or waits for 'cairn init'",
     SETTING_ADDRESS, false, OWN(join)},
    {"first-start-file", NULL, "FILE", "none",
     "a file outside --data that the node creates; once it exists, an empty node on loopback waits for 'cairn init' too",
     SETTING_TEXT, false, OWN(first_start_file)},
    {"keep-new-cluster", NULL, NULL, NULL,
     "serves a newly founded cluster even if another cluster expects one of its members at this address", SETTING_FLAG,
     false, NODE(keep_new_cluster), 0, 1},
    {"hold-upgrade", NULL, NULL, NULL,
     "keeps the cluster's version until 'cairn upgrade finish', so that all nodes can go back to the older binary",
     SETTING_FLAG, false, NODE(hold_upgrade), 0, 1},
    {"lost-members", NULL, "ID,…", "none",
     "nodes that the migration of data from before cluster version 6 does not wait for", SETTING_TEXT, false,
     NODE(lost_members)},
    {"advertise", NULL, "HOST:PORT", "the one it listens on",
     "the address at which other nodes and clients reach this node", SETTING_ADDRESS, false, OWN(advertise)},
    {"client-networks", NULL, "LIST", "none",
     "this node's address for the clients of other networks, each as NAME=HOST:PORT@PORT or NAME=HOST:PORT@RANGE",
     SETTING_TEXT, false, NODE(client_networks)},
    {"proxy-from", NULL, "RANGE,…", "none",
     "addresses of load balancers that may name their clients by the PROXY protocol", SETTING_TEXT, false,
     NODE(proxy_from)},
    {"config", NULL, "FILE", "none", "file with one 'name = value' per line; the environment and flags override it",
     SETTING_TEXT, false, OWN(config)},
    {"shards", NULL, "N", "the number of cores", "number of event loops; may change at any start", SETTING_NUMBER,
     false, OWN(shards), 1, 256},
    {"idle-poll", NULL, "TIME", NULL, "how long a busy shard polls before it sleeps; use 0s under a CPU quota",
     SETTING_DURATION, false, NODE(idle_poll_ns), 0, 10 * NS_PER_MS},
    {"stop-grace", NULL, "TIME", NULL, "how long a node that is told to stop waits for open transactions and requests",
     SETTING_DURATION, false, NODE(stop_grace_ns), 0, 3600 * NS_PER_S},
    {"stores", NULL, "N", "the number of shards, at most 16",
     "number of logs and storage engines; applies only to a new data directory", SETTING_NUMBER, false, NODE(stores), 1,
     256},
    {"partitions", NULL, "N", "auto", "partitions of the default table; applies only to a new cluster", SETTING_NUMBER,
     false, NODE(partitions), 1, 16384},
    {"replication-factor", NULL, "N", NULL,
     "replicas of each partition of the default table; applies only to a new cluster", SETTING_NUMBER, false,
     NODE(replicas), 1, 7},
    {"retention", NULL, "TIME", "0s: nothing is kept",
     "how long the default table keeps history; applies only to a new cluster (later: cairn table alter)",
     SETTING_DURATION, false, NODE(retention_ns), 0, 400ull * 24 * 3600 * NS_PER_S},
    {"split-keys", NULL, "N", NULL, "number of keys at which a partition splits; 0 disables", SETTING_NUMBER, true,
     NODE(split_keys), 0, 1000000000000},
    {"split-bytes", NULL, "SIZE", NULL, "size on disk at which a partition splits; 0 disables", SETTING_SIZE, true,
     NODE(limits.split_bytes), 0, 1024 * GIB},
    {"split-load", NULL, "N", NULL,
     "reads a second at which a partition splits, with a write counting as six; 0 disables", SETTING_NUMBER, true,
     NODE(split_load), 0, 1000000000000},
    {"merge-after", NULL, "TIME", NULL,
     "how long two neighbouring partitions must stay small before they merge; 0s disables", SETTING_DURATION, true,
     NODE(merge_after_ns), 0, 30ull * 24 * 3600 * NS_PER_S},
    {"zone", NULL, "NAME", "none", "failure domain of this node, such as a rack; replicas are spread over zones",
     SETTING_TEXT, false, NODE(site.zone)},
    {"region", NULL, "NAME", "none", "region of this node's zone; replicas are spread over regions too", SETTING_TEXT,
     false, NODE(site.region)},
    {"capacity", NULL, "N", NULL, "this node's share of data and load, relative to the other nodes", SETTING_NUMBER,
     false, NODE(site.capacity), 1, CATALOG_CAPACITY_MAX},
    {"move-spread", NULL, "TIME", NULL,
     "under load, the time over which one move of every partition is spread; 0s disables", SETTING_DURATION, true,
     NODE(move_spread_ns), 0, 3600 * NS_PER_S},
    {"repartition-pause", NULL, "TIME", NULL, "longest wait for clients at the cutover of a repartition",
     SETTING_DURATION, true, NODE(repartition_pause_ns), 10 * NS_PER_MS, 10 * NS_PER_S},
    {"replace-after", NULL, "TIME", NULL,
     "how long a node may be silent before its replicas are rebuilt elsewhere; 0s disables", SETTING_DURATION, true,
     NODE(replace_after_ns), 0, 400ull * 24 * 3600 * NS_PER_S},
    {"tls", NULL, "DIR", "none", "encrypts all connections, with ca.crt, tls.crt and tls.key of this directory",
     SETTING_TEXT, false, OWN(tls)},
    {"public-tls", NULL, "DIR", "none",
     "presents tls.crt of this directory, with tls.key, to the clients that connect by one of its host names",
     SETTING_TEXT, false, OWN(public_tls)},
    {"no-channel-binding", NULL, NULL, NULL,
     "offers PostgreSQL's clients no channel binding, for a proxy that ends their TLS", SETTING_FLAG, false,
     OWN(logins.without_channel_binding), 0, 1},
    {"certificate-logins", NULL, NULL, NULL, "logs a client in as the user whom its certificate names", SETTING_FLAG,
     false, OWN(logins.by_certificate), 0, 1},
    {"token-keys", NULL, "FILE", "none", "takes tokens (JWT) that these public keys have signed as logins; JWKS or PEM",
     SETTING_TEXT, false, OWN(token_keys)},
    {"token-issuer", NULL, "TEXT", "none", "the issuer (iss) that a token must have", SETTING_TEXT, false,
     OWN(token_issuer)},
    {"token-audience", NULL, "TEXT", "none", "the audience (aud) that a token must have", SETTING_TEXT, false,
     OWN(token_audience)},
    {"token-user-claim", NULL, "NAME", "sub", "the claim of a token that holds the user's name", SETTING_TEXT, false,
     OWN(token_user_claim)},
    {"token-users", NULL, "FILE", "none",
     "maps that claim to users, by lines of SUBJECT USER; other tokens are refused", SETTING_TEXT, false,
     OWN(token_users)},
    {"mongo-replica-set", NULL, "NAME", "none",
     "presents the cluster to MongoDB drivers as a replica set of this name, not as routers", SETTING_TEXT, false,
     NODE(mongo_replica_set)},
    {"redis-sentinel-name", NULL, "NAME", NULL, "the name of the master for clients of Redis Sentinel", SETTING_TEXT,
     false, NODE(redis_sentinel_name)},
    {"job-programs", NULL, NULL, NULL, "lets jobs run shell commands on this node", SETTING_FLAG, false,
     NODE(job_programs), 0, 1},
    {"job-tasks", NULL, "N", "one per shard", "tasks of jobs that this node runs at a time", SETTING_NUMBER, false,
     NODE(job_tasks), 0, 256},
    {"cassandra-version", NULL, "N", NULL,
     "presents the node to CQL's clients as Cassandra 3.11 (3) or 4.0 (4); cqlsh 6 needs 4 for DESCRIBE",
     SETTING_NUMBER, true, NODE(cassandra_version), 3, 4},
    {"backup-places", NULL, "PLACE,…", "none",
     "directories and S3 endpoints that this node may write backups to and restore them from", SETTING_TEXT, false,
     NODE(backup_places)},
    {"password-dir", NULL, "DIR", "none", "the directory whose files subscriptions may name as their password_file",
     SETTING_TEXT, false, NODE(password_dir)},
    {"project-hosts", NULL, "HOST,…", "none",
     "the servers that the subscriptions and outside buckets of projects may connect to", SETTING_TEXT, false,
     NODE(project_hosts)},
    {"extension-dir", NULL, "DIR", "none", "the directory with the control files and SQL scripts of extensions",
     SETTING_TEXT, false, NODE(extension_dir)},
    {"free-deleted-after", NULL, "TIME", NULL,
     "the space of a deleted file is freed after this time; a download that is under way puts it off", SETTING_DURATION,
     false, NODE(files.free_after_ns), NS_PER_S, 30ull * 24 * 3600 * NS_PER_S},
    {"s3-domain", NULL, "NAME", "none", "requests for the host BUCKET.NAME are S3 requests for that bucket",
     SETTING_TEXT, false, NODE(s3_domain)},
    {"lifecycle-day", NULL, "TIME", NULL,
     "length of a day in the lifecycle rules of buckets; shorten it only to test rules", SETTING_DURATION, false,
     NODE(files.day_ns), NS_PER_S, 24ull * 3600 * NS_PER_S},
    {"cluster-key", NULL, "KEY", "none", "lets this node join a cluster that has users but no TLS", SETTING_TEXT, false,
     OWN(cluster_key)},
    {"cluster-key-file", NULL, "FILE", "none", "file that holds the cluster key, which then is on no command line",
     SETTING_TEXT, false, OWN(cluster_key_file)},
    {"encryption-key-file", NULL, "FILE", "none",
     "encrypts a new data directory with the key in this file, or opens an encrypted one", SETTING_TEXT, false,
     OWN(encryption_key_file)},
    {"join-unencrypted", NULL, NULL, NULL,
     "lets a node without a key join a cluster whose nodes all encrypt their disks", SETTING_FLAG, false,
     NODE(join_unencrypted), 0, 1},
    {"audit-log", NULL, "FILE", "none", "appends logins, grants, DDL, backups and restores to this file, as JSON lines",
     SETTING_TEXT, false, OWN(audit_log)},
    {"insecure", NULL, NULL, NULL, "allows listening beyond this machine without passwords or encryption", SETTING_FLAG,
     false, OWN(insecure), 0, 1},
    {"redis-redirects", NULL, NULL, NULL,
     "redirects Redis clients to the leader with MOVED, as Redis Cluster does, instead of forwarding "
     "their commands",
     SETTING_FLAG, true, NODE(redirects), 0, 1},
    {"redis-ordered-pipelines", NULL, NULL, NULL,
     "runs the pipelined commands of a Redis connection one after another, also those on different slots", SETTING_FLAG,
     true, NODE(ordered_pipelines), 0, 1},
    {"kafka-auto-create-topics", NULL, NULL, NULL, "lets a Kafka client create a topic by its first use", SETTING_FLAG,
     true, NODE(auto_topics), 0, 1},
    {"kafka-session-timeout", NULL, "TIME", NULL,
     "time after which a silent Kafka consumer with group.protocol=consumer loses its partitions", SETTING_DURATION,
     true, NODE(kafka_session_ns), 3 * NS_PER_S, 1800 * NS_PER_S},
    {"clients-max", "maxclients", "N", NULL, "maximum number of client connections to this node", SETTING_NUMBER, true,
     NODE(clients_max), 1, 1000000},
    {"client-memory", "maxmemory-clients", "SIZE", NULL,
     "memory for all client connections, at least 4 times value-max; above it, the connection that "
     "holds the most is closed",
     SETTING_SIZE, true, NODE(client_bytes_max), 4 * MIB, 1024 * GIB},
    {"value-max", "proto-max-bulk-len", "SIZE", NULL, "the largest value or argument of a command", SETTING_SIZE, true,
     NODE(value_bytes_max), KIB, 512 * MIB},
    {"request-timeout", NULL, "TIME", NULL, "time after which an unanswered request gets an error", SETTING_DURATION,
     true, NODE(request_timeout_ns), 10 * NS_PER_MS, 600 * NS_PER_S},
    {"memory-limit", NULL, "SIZE", "the memory of the machine, or of its cgroup",
     "all the memory that this node may take; near it caches shrink, and work spills or is refused", SETTING_SIZE,
     false, NODE(memory_limit_bytes), NODE_MEMORY_LIMIT_MIN, 65536 * GIB},
    {"memory", NULL, "SIZE", "a quarter of --memory-limit",
     "memory for the caches of rows and disk blocks, which all stores share", SETTING_SIZE, false, NODE(cache_bytes),
     16 * MIB, 16384 * GIB},
    {"query-memory", NULL, "SIZE", "half of --memory, and at least 64MiB",
     "memory for the sorts, joins and groups of all SQL statements; beyond it they use temporary files", SETTING_SIZE,
     false, NODE(query_memory_bytes), MIB, 16384 * GIB},
    {"rows-memory", NULL, "SIZE", "as needed, from --memory", "cache of recent rows, per store", SETTING_SIZE, false,
     NODE(limits.rows_bytes_max), 4 * MIB, 1024 * GIB},
    {"engine-cache", NULL, "SIZE", "as needed, from --memory",
     "what each store adds to the node's cache of disk blocks", SETTING_SIZE, false, NODE(limits.engine_cache_bytes),
     MIB, 1024 * GIB},
    {"column-cache", NULL, "SIZE", "as much again as --memory",
     "for the columns of tables that SQL scans often, and of cached files; taken as it is used", SETTING_SIZE, false,
     NODE(column_cache_bytes), 16384, 16384 * GIB},
    {"column-files", NULL, "SIZE", NULL,
     "of the disk, to keep the columns of tables across restarts and beyond the cache; 0: none", SETTING_SIZE, false,
     NODE(column_files_bytes), 0, 16384 * GIB},
    {"engine-write-buffer", NULL, "SIZE", NULL, "rows buffered in memory before they are written to a file, per store",
     SETTING_SIZE, false, NODE(limits.flush_bytes), MIB, 4 * GIB},
    {"engine-flush-interval", NULL, "TIME", NULL,
     "time after which buffered rows are written to a file, however few they are", SETTING_DURATION, false,
     NODE(limits.flush_ns), 100 * NS_PER_MS, 3600 * NS_PER_S},
    {"snapshot-history", NULL, "TIME", NULL,
     "how long SQL databases and other internal tables keep history; applies to those that this node creates",
     SETTING_DURATION, true, NODE(snapshot_history_ns), 5 * NS_PER_S, 24 * 3600 * NS_PER_S},
    {"undo-retention", NULL, "TIME", NULL,
     "how long mistakes in SQL databases and collections can be undone; 0s: not by default", SETTING_DURATION, true,
     NODE(default_retention_ns), 0, 31 * 24 * (3600 * NS_PER_S)},
    {"hold-limit", NULL, "SIZE", NULL, "changes that are kept for a replication slot or another reader that is behind",
     SETTING_SIZE, true, NODE(hold_limit_bytes), MIB, 16384 * GIB},
    {"record-size", NULL, "SIZE", NULL, "of the disk, for the record that 'cairn why' reads; 0: none is kept",
     SETTING_SIZE, false, NODE(record_bytes), 0, 16 * GIB},
    {"log-max", NULL, "SIZE", NULL, "size of the log above which its oldest files are reclaimed, per store",
     SETTING_SIZE, false, NODE(limits.log.bytes_max), 64 * MIB, 1024 * GIB},
    {"log-segment", NULL, "SIZE", NULL, "size of one log file", SETTING_SIZE, false, NODE(limits.log.segment_bytes),
     MIB, GIB},
    {"disk-reserve", NULL, "SIZE", NULL, "free disk space below which writes are refused", SETTING_SIZE, false,
     NODE(limits.log.reserve_bytes), 0, 1024 * GIB},
    {"scrub-interval", NULL, "TIME", NULL, "how often the replicas of a partition compare their rows", SETTING_DURATION,
     true, NODE(limits.scrub_ns), NS_PER_S, HOST_SCRUB_MAX_NS},
    {"accept-loss", NULL, "PARTITION", "nothing",
     "for one start: continue with the damaged log of a partition (or 'all') and give up the lost entries",
     SETTING_TEXT, false, OWN(accept_loss)},
    {"log-level", "loglevel", "LEVEL", NULL, "least severe event to print on stderr: debug, info, warn or error",
     SETTING_LEVEL, true, NODE(log_level), DIAG_DEBUG, DIAG_ERROR},
};

_Static_assert(ARRAY_COUNT(rows) <= NODE_SETTINGS_MAX, "raise NODE_SETTINGS_MAX");

static const char *const levels[] = {"debug", "info", "warn", "error"};

bool setting_each(size_t *at, const struct setting **out)
{
    if (*at >= ARRAY_COUNT(rows)) return false;
    *out = &rows[(*at)++];
    return true;
}

const struct setting *setting_find(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++)
        if (strcmp(rows[i].name, name) == 0 || (rows[i].redis != NULL && strcmp(rows[i].redis, name) == 0))
            return &rows[i];
    return NULL;
}

size_t setting_index(const struct setting *row) { return (size_t)(row - rows); }

bool setting_of_node(const struct setting *row)
{
    return row->type >= SETTING_NUMBER && row->offset < sizeof(struct node_options);
}

/* ---- values ---- */

/* Redis: "1k" is 1000, "1kb" is 1024. */
static const struct unit redis_units[] = {
    {"gb", GIB}, {"g", 1000000000}, {"mb", MIB}, {"m", 1000000}, {"kb", KIB}, {"k", 1000}, {"b", 1}, {"", 1}, {0}};

static bool parse_word(const char *text, uint8_t type, uint64_t *out)
{
    static const char *const yes[] = {"yes", "true", "on", "1"}, *const no[] = {"no", "false", "off", "0"};
    for (size_t i = 0; type == SETTING_LEVEL && i < ARRAY_COUNT(levels); i++)
        if (strcmp(text, levels[i]) == 0) return *out = i, true;
    for (size_t i = 0; type == SETTING_FLAG && i < ARRAY_COUNT(yes); i++) {
        if (strcmp(text, yes[i]) == 0) return *out = 1, true;
        if (strcmp(text, no[i]) == 0) return *out = 0, true;
    }
    return false;
}

/* Its value is 0 then. */
static bool may_be_auto(const struct setting *row) { return row->offset == offsetof(struct node_options, partitions); }

void setting_format(const struct setting *row, uint64_t value, char *out, size_t max)
{
    if (value == 0 && may_be_auto(row)) {
        snprintf(out, max, "auto");
        return;
    }
    switch (row->type) {
    case SETTING_SIZE: format_size(value, out, max); break;
    case SETTING_DURATION: format_duration(value, out, max); break;
    case SETTING_FLAG: snprintf(out, max, "%s", value != 0 ? "yes" : "no"); break;
    case SETTING_LEVEL: snprintf(out, max, "%s", levels[MIN(value, DIAG_ERROR)]); break;
    default: snprintf(out, max, "%llu", (unsigned long long)value); break;
    }
}

static enum status parse(const struct setting *row, const char *text, const struct unit *sizes, uint64_t *out,
                         struct error *err)
{
    char lo[32], hi[32];
    uint64_t v = 0;
    bool good;
    const char *like;
    if (may_be_auto(row) && strcmp(text, "auto") == 0) {
        *out = 0;
        return ST_OK;
    }
    switch (row->type) {
    case SETTING_NUMBER: good = parse_number(text, &v), like = "a number"; break;
    case SETTING_SIZE: good = parse_units(text, sizes, &v), like = "a size such as 64MiB"; break;
    case SETTING_DURATION:
        good = parse_duration_ns(text, &v), like = "a whole number with a unit (us, ms, s, m, h, d)";
        break;
    case SETTING_FLAG: good = parse_word(text, row->type, &v), like = "yes or no"; break;
    case SETTING_LEVEL: good = parse_word(text, row->type, &v), like = "debug, info, warn or error"; break;
    default: return error_set(err, ST_INVALID, "it can't be set to a number");
    }
    setting_format(row, row->min, lo, sizeof lo);
    setting_format(row, row->max, hi, sizeof hi);
    if (!good) {
        if (row->type == SETTING_FLAG || row->type == SETTING_LEVEL)
            return error_set(err, ST_INVALID, "'%.60s' is not a value for it: give %s", text, like);
        return error_set(err, ST_INVALID, "'%.60s' is not a value for it: give %s, from %s to %s", text, like, lo, hi);
    }
    if (v < row->min || v > row->max)
        return error_set(err, ST_INVALID, "%.60s is %s: give a value from %s to %s", text,
                         v < row->min ? "too small" : "too large", lo, hi);
    *out = v;
    return ST_OK;
}

enum status setting_parse(const struct setting *row, const char *text, uint64_t *out, struct error *err)
{
    return parse(row, text, units_of_size, out, err);
}

enum status setting_parse_redis(const struct setting *row, const char *text, uint64_t *out, struct error *err)
{
    if (row->type == SETTING_LEVEL) {
        if (strcmp(text, "verbose") == 0) text = "debug";
        if (strcmp(text, "notice") == 0) text = "info";
        if (strcmp(text, "warning") == 0) text = "warn";
    }
    return parse(row, text, redis_units, out, err);
}

enum status setting_parse_named(const struct setting *row, const char *name, const char *text, uint64_t *out,
                                struct error *err)
{
    bool redis = row->redis != NULL && strcmp(row->redis, name) == 0;
    enum status st = redis ? setting_parse_redis(row, text, out, err) : setting_parse(row, text, out, err);
    return st == ST_OK ? st : error_prefix(err, st, "%s: ", name);
}

uint64_t setting_number(const struct setting *row, const void *base)
{
    uint64_t v = 0;
    ASSERT(row->type >= SETTING_NUMBER && row->size <= sizeof v);
    memcpy(&v, (const char *)base + row->offset, row->size);
    return v;
}

void setting_store(const struct setting *row, void *base, uint64_t value)
{
    ASSERT(row->type >= SETTING_NUMBER && row->size <= sizeof value);
    ASSERT(row->size == sizeof value || value >> (8 * row->size) == 0);
    memcpy((char *)base + row->offset, &value, row->size);
}

void setting_show(const struct setting *row, const struct settings *s, char *out, size_t max)
{
    if (row->type < SETTING_NUMBER) snprintf(out, max, "%s", (const char *)s + row->offset);
    else setting_format(row, setting_number(row, s), out, max);
}

/* ---- one setting ---- */

enum status check_address(const char *text, struct error *err)
{
    const char *colon = strrchr(text, ':');
    uint64_t port;
    if (colon == NULL || colon == text)
        return error_set(err, ST_INVALID, "'%.100s' is not an address: give HOST:PORT, such as 127.0.0.1:7000", text);
    if (!parse_number(colon + 1, &port) || port > 65535)
        return error_set(err, ST_INVALID,
                         "'%.100s' is not an address: its port is a number up to 65535, such as 127.0.0.1:7000", text);
    if (memchr(text, ':', (size_t)(colon - text)) != NULL && (text[0] != '[' || colon[-1] != ']'))
        return error_set(err, ST_INVALID, "'%.100s': an IPv6 address stands in brackets, such as [::1]:7000", text);
    return ST_OK;
}

static enum status set_text(const struct setting *row, struct settings *s, const char *value, struct error *err)
{
    if (value[0] == 0) return error_set(err, ST_INVALID, "it has no value: give %s", row->argument);
    if (strlen(value) >= row->size)
        return error_set(err, ST_INVALID, "the value is longer than %u bytes: give a shorter %s", row->size - 1u,
                         row->argument);
    enum status st = ST_OK;
    if (row->offset == offsetof(struct settings, join)) st = address_list_check(value, err);
    else if (row->type == SETTING_ADDRESS) st = check_address(value, err);
    if (st == ST_OK) snprintf((char *)s + row->offset, row->size, "%s", value);
    if (row->offset == offsetof(struct settings, dir)) s->dir_as_written[0] = 0;
    return st;
}

void setting_extend_to_databases(const struct setting *row, struct node_options *o)
{
    struct plan_bounds *split = &o->databases.split;
    if (row->offset == offsetof(struct node_options, split_keys)) {
        split->keys = o->split_keys;
    } else if (row->offset == offsetof(struct node_options, limits.split_bytes)) {
        split->bytes = o->limits.split_bytes;
        split->live_bytes = 0;
    } else if (row->offset == offsetof(struct node_options, split_load)) {
        split->load = o->split_load;
        split->busy_us = 0;
    } else if (row->offset == offsetof(struct node_options, merge_after_ns)) {
        o->databases.merge_soon = false;
    }
}

static enum status set_row(const struct setting *row, struct settings *s, const char *value, const char *from,
                           struct error *err)
{
    uint64_t number = 0;
    bool is_path = row->type == SETTING_TEXT &&
                   (strstr(row->argument, "DIR") != NULL || strstr(row->argument, "FILE") != NULL);
    enum status st = invisible_refuse(bytes_str(value), is_path ? INVISIBLE_AT_ENDS : INVISIBLE_ANYWHERE, err);
    if (st == ST_OK)
        st = row->type < SETTING_NUMBER ? set_text(row, s, value, err) : setting_parse(row, value, &number, err);
    if (st != ST_OK) return error_prefix(err, st, "%s: ", from);
    if (row->type >= SETTING_NUMBER) setting_store(row, s, number);
    setting_extend_to_databases(row, &s->node);
    s->node.is_given[setting_index(row)] = true;
    return ST_OK;
}

static const char *next_name(void *ctx, size_t at) { return at < ARRAY_COUNT(rows) ? rows[at].name : NULL; }

static const struct setting *find_own(const char *name)
{
    const struct setting *row = setting_find(name);
    return row != NULL && strcmp(row->name, name) == 0 ? row : NULL;
}

enum status settings_set(struct settings *s, const char *name, const char *value, const char *from, struct error *err)
{
    const struct setting *row = find_own(name);
    if (row != NULL) return set_row(row, s, value, from, err);
    if (removed_settings_refuse_name(name, from, err) != ST_OK) return ST_INVALID;
    static const char *const elsewhere[][2] = {{"port", "listen HOST:PORT"}, {"bind", "listen HOST:PORT"},
                                               {"host", "listen HOST:PORT"}, {"address", "listen HOST:PORT"},
                                               {"dir", "data DIR"},          {"data-dir", "data DIR"}};
    const char *near = NULL;
    for (size_t i = 0; i < ARRAY_COUNT(elsewhere); i++)
        if (strcmp(name, elsewhere[i][0]) == 0) near = elsewhere[i][1];
    if (near == NULL) near = nearest_word(name, next_name, NULL);
    if (near != NULL)
        return error_set(err, ST_INVALID, "%.80s: there is no such setting. Did you mean %s?", from, near);
    return error_set(err, ST_INVALID, "%.80s: there is no such setting: 'cairn help serve' lists them", from);
}

void settings_default(struct settings *s)
{
    *s = (struct settings){0};
    node_options_default(&s->node);
    s->node.stores = 0;                                                    /* as many as shards */
    s->node.limits.rows_bytes_max = s->node.limits.engine_cache_bytes = 0; /* from --memory */
    snprintf(s->dir, sizeof s->dir, "%s", s->node.dir);
    snprintf(s->listen, sizeof s->listen, "%s", s->node.listen);
}

/* ---- file, environment, flags ---- */

static bool blank(uint8_t ch) { return ch == ' ' || ch == '\t' || ch == '\r'; }

static struct bytes trim(struct bytes b)
{
    while (b.n != 0 && blank(b.p[0])) b.p++, b.n--;
    while (b.n != 0 && blank(b.p[b.n - 1])) b.n--;
    return b;
}

/* Cuts a comment off: '#' at the start, or after a blank (so that a '#' within a directory's name stays). */
static struct bytes without_comment(struct bytes line)
{
    for (size_t i = 0; i < line.n; i++)
        if (line.p[i] == '#' && (i == 0 || blank(line.p[i - 1]))) return bytes_of(line.p, i);
    return line;
}

/* The text between the quotes of a value, which only a comment may follow. False if it is not quoted in that way. */
static bool unquote(struct bytes value, struct bytes *out)
{
    if (value.n < 2 || (value.p[0] != '"' && value.p[0] != '\'')) return false;
    const uint8_t *closing = memchr(value.p + 1, value.p[0], value.n - 1);
    if (closing == NULL) return false;
    struct bytes rest = trim(bytes_of(closing + 1, (size_t)(value.p + value.n - closing) - 1));
    if (rest.n != 0 && rest.p[0] != '#') return false;
    *out = bytes_of(value.p + 1, (size_t)(closing - value.p) - 1);
    return true;
}

static enum status file_line(struct settings *s, struct bytes line, const char *path, unsigned number, bool *seen,
                             struct error *err)
{
    char name[64], value[400], from[420];
    const uint8_t *line_end = line.p + line.n; /* a '#' within quotes begins no comment */
    if (line.n != 0 && memchr(line.p, 0, line.n) != NULL)
        return error_set(err, ST_INVALID, "'%.200s', line %u has a zero byte: save the file as UTF-8", path, number);
    line = trim(without_comment(line));
    if (line.n == 0) return ST_OK;
    const uint8_t *equals = memchr(line.p, '=', line.n);
    struct bytes left = trim(bytes_of(line.p, equals != NULL ? (size_t)(equals - line.p) : line.n));
    if (invisible_refuse(left, INVISIBLE_ANYWHERE, err) != ST_OK)
        return error_prefix(err, ST_INVALID, "'%.200s', line %u: ", path, number);
    if (equals == NULL)
        return error_set(err, ST_INVALID, "'%.200s', line %u: there is no '=': write name = value", path, number);
    struct bytes right = trim(bytes_of(equals + 1, line.n - (size_t)(equals + 1 - line.p)));
    struct bytes as_written = right;
    bool quoted = unquote(trim(bytes_of(equals + 1, (size_t)(line_end - equals) - 1)), &right);
    if (left.n == 0 || left.n >= sizeof name)
        return error_set(err, ST_INVALID, "'%.200s', line %u: there is no name of a setting before '='", path, number);
    if (right.n >= sizeof value)
        return error_set(err, ST_INVALID, "'%.200s', line %u: the value is too long", path, number);
    snprintf(name, sizeof name, "%.*s", (int)left.n, (const char *)left.p);
    snprintf(value, sizeof value, "%.*s", (int)right.n, (const char *)right.p);
    snprintf(from, sizeof from, "'%.200s', line %u: %s", path, number, name);
    const struct setting *row = find_own(name);
    if (row != NULL) {
        if (seen[row - rows]) return error_set(err, ST_INVALID, "%s is set twice: remove one of the two lines", from);
        if (row->offset == offsetof(struct settings, config))
            return error_set(err, ST_INVALID, "%s: a file can't name another one: use the flag or the environment",
                             from);
        seen[row - rows] = true;
    }
    enum status st = settings_set(s, name, value, from, err);
    if (st == ST_OK && quoted && strcmp(name, "data") == 0)
        snprintf(s->dir_as_written, sizeof s->dir_as_written, "%.*s", (int)as_written.n, (const char *)as_written.p);
    return st;
}

enum status settings_file(struct settings *s, struct bytes text, const char *path, struct error *err)
{
    bool seen[ARRAY_COUNT(rows)] = {0};
    unsigned number = 0;
    if (text.n > SETTINGS_FILE_MAX)
        return error_set(err, ST_INVALID, "'%.200s' is larger than %u KiB: it is not a file of settings", path,
                         SETTINGS_FILE_MAX >> 10);
    while (text.n != 0) {
        size_t n = 0;
        while (n < text.n && text.p[n] != '\n' && text.p[n] != '\r') n++;
        enum status st = file_line(s, bytes_of(text.p, n), path, ++number, seen, err);
        if (st != ST_OK) return st;
        n += n + 1 < text.n && text.p[n] == '\r' && text.p[n + 1] == '\n' ? 2 : n < text.n;
        text = bytes_of(text.p + n, text.n - n);
    }
    return ST_OK;
}

/* "value-max" is CAIRN_VALUE_MAX. Returns the value if the variable is that, else NULL. */
static const char *variable_of(const struct setting *row, const char *variable)
{
    if (strncmp(variable, "CAIRN_", 6) != 0) return NULL;
    const char *p = variable + 6;
    for (const char *q = row->name; *q != 0; p++, q++)
        if (*p != (*q == '-' ? '_' : toupper((unsigned char)*q))) return NULL;
    return *p == '=' ? p + 1 : NULL;
}

enum status settings_environment(struct settings *s, char *const *environment, struct error *err)
{
    char from[80];
    if (removed_settings_refuse_variables(environment, err) != ST_OK) return ST_INVALID;
    for (; *environment != NULL; environment++) {
        for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
            const char *value = variable_of(&rows[i], *environment);
            if (value == NULL) continue;
            snprintf(from, sizeof from, "%.*s", (int)(value - 1 - *environment), *environment);
            enum status st = set_row(&rows[i], s, value, from, err);
            if (st != ST_OK) return st;
        }
    }
    return ST_OK;
}

enum status settings_flags(struct settings *s, int argc, char *const *argv, struct error *err)
{
    char name[64], from[80];
    for (int i = 0; i < argc; i++) {
        if (strncmp(argv[i], "--", 2) != 0 || argv[i][2] == 0)
            return error_set(err, ST_INVALID, "'%.80s' is not expected here: options begin with --", argv[i]);
        const char *equals = strchr(argv[i], '=');
        size_t n = equals != NULL ? (size_t)(equals - argv[i] - 2) : strlen(argv[i]) - 2;
        snprintf(name, sizeof name, "%.*s", (int)MIN(n, sizeof name - 1), argv[i] + 2);
        snprintf(from, sizeof from, "--%s", name);
        const struct setting *row = find_own(name);
        const char *value = equals != NULL ? equals + 1 : NULL;
        if (row != NULL && value == NULL && row->type == SETTING_FLAG) value = "yes";
        else if (row != NULL && value == NULL && i + 1 < argc) value = argv[++i];
        if (row != NULL && value == NULL)
            return error_set(err, ST_INVALID, "%s needs a value: %s %s", from, from, row->argument);
        enum status st = settings_set(s, name, value != NULL ? value : "", from, err);
        if (st != ST_OK) return st;
    }
    return ST_OK;
}

/* ---- the whole ---- */

static size_t host_length(const char *address) { return (size_t)(strrchr(address, ':') - address); }

static bool host_is(const char *address, const char *host)
{
    size_t n = host_length(address);
    return strlen(host) == n && memcmp(address, host, n) == 0;
}

static bool is_loopback(const char *address)
{
    /* "127.0.0.1.example.org" is a name of somewhere else. */
    bool net127 = strncmp(address, "127.", 4) == 0 && strspn(address, "0123456789.") == host_length(address);
    return net127 || host_is(address, "localhost") || host_is(address, "[::1]");
}

static bool is_any(const char *address) { return host_is(address, "0.0.0.0") || host_is(address, "[::]"); }

static enum status check_logins(struct settings *s, struct error *err)
{
    int given = (s->token_keys[0] != 0) + (s->token_issuer[0] != 0) + (s->token_audience[0] != 0);
    bool has_claim = s->token_user_claim[0] != 0;
    if (given != 3 && (given != 0 || has_claim || s->token_users[0] != 0))
        return error_set(err, ST_INVALID,
                         "logins by token need all of --token-keys, --token-issuer and --token-audience");
    if (s->logins.by_certificate && s->tls[0] == 0)
        return error_set(err, ST_INVALID, "--certificate-logins needs --tls");
    if (s->public_tls[0] != 0 && s->tls[0] == 0) return error_set(err, ST_INVALID, "--public-tls needs --tls");
    s->logins.token_rules = (struct token_rules){s->token_issuer, s->token_audience,
                                                 has_claim ? s->token_user_claim : "sub"};
    s->node.logins = &s->logins;
    return ST_OK;
}

enum status settings_check(struct settings *s, struct error *err)
{
    struct networks networks;
    if (check_logins(s, err) != ST_OK) return ST_INVALID;
    if (networks_parse(s->node.client_networks, s->node.proxy_from, &networks, err) != ST_OK) return ST_INVALID;
    if (strchr(s->node.redis_sentinel_name, ' ') != NULL)
        return error_set(err, ST_INVALID, "--redis-sentinel-name must be one word");
    s->node.always_locked = !is_loopback(s->listen) && !s->insecure;
    if (s->node.always_locked && s->tls[0] == 0)
        return error_set(err, ST_DENIED,
                         "listening on %.100s without --tls would let everyone who reaches this address read and "
                         "change all data, with no passwords and no encryption. Give --tls DIR ('cairn cert' makes "
                         "one), or --insecure in a network that you trust, or listen on 127.0.0.1",
                         s->listen);
    if (s->cluster_key[0] != 0 && strlen(s->cluster_key) != MESH_KEY_BYTES)
        return error_set(err, ST_INVALID, "--cluster-key has %d characters: 'cairn user cluster-key' prints it",
                         MESH_KEY_BYTES);
    s->node.cluster_key = s->cluster_key[0] != 0 ? s->cluster_key : NULL;
    if (is_any(s->listen) && s->advertise[0] == 0)
        return error_set(err, ST_INVALID,
                         "with --listen %.100s other nodes do not know where to find this one: say it with "
                         "--advertise HOST:PORT",
                         s->listen);
    if (s->advertise[0] != 0 && (is_any(s->advertise) || strcmp(strrchr(s->advertise, ':'), ":0") == 0))
        return error_set(err, ST_INVALID, "--advertise %.100s is not an address to connect to: give this node's own",
                         s->advertise);
    if (s->node.limits.log.segment_bytes * 2 > s->node.limits.log.bytes_max)
        return error_set(err, ST_INVALID,
                         "--log-segment is more than half of --log-max: the log needs at least two files");
    s->node.accept_loss = ACCEPT_LOSS_ALL;
    if (s->accept_loss[0] == 0) s->node.accept_loss = 0;
    else if (strcmp(s->accept_loss, "all") != 0 &&
             (!parse_number(s->accept_loss, &s->node.accept_loss) || s->node.accept_loss == 0))
        return error_set(err, ST_INVALID, "--accept-loss %s is neither the number of a partition nor 'all'",
                         s->accept_loss);
    s->node.limits.rows_dirty_bytes_max = s->node.limits.rows_bytes_max / 2;
    s->node.dir = s->dir;
    s->node.listen = s->listen;
    s->node.advertise = s->advertise[0] != 0 ? s->advertise : NULL;
    s->node.join = s->join[0] != 0 ? s->join : NULL;
    /* An empty node that other machines can reach may be the first of a cluster, and have lost its disk. */
    s->node.awaits_init = !is_loopback(s->listen) || (s->advertise[0] != 0 && !is_loopback(s->advertise));
    return ST_OK;
}

/* ---- near words ---- */

#define WORD_MAX 40

/* Levenshtein's distance of words up to WORD_MAX long. */
static unsigned distance(const char *a, const char *b)
{
    unsigned row[WORD_MAX + 1], n = (unsigned)strlen(b);
    for (unsigned k = 0; k <= n; k++) row[k] = k;
    for (unsigned i = 1; a[i - 1] != 0; i++) {
        unsigned diagonal = row[0];
        row[0] = i;
        for (unsigned k = 1; k <= n; k++) {
            unsigned above = row[k];
            row[k] = MIN(MIN(row[k], row[k - 1]) + 1, diagonal + (a[i - 1] != b[k - 1]));
            diagonal = above;
        }
    }
    return row[n];
}

const char *nearest_word(const char *word, const char *(*next)(void *ctx, size_t at), void *ctx)
{
    const char *best = NULL, *candidate;
    unsigned best_distance = 3;
    if (strlen(word) > WORD_MAX) return NULL;
    for (size_t at = 0; (candidate = next(ctx, at)) != NULL; at++) {
        if (strlen(candidate) > WORD_MAX) continue;
        unsigned d = distance(word, candidate);
        if (d < best_distance && d < strlen(word)) {
            best = candidate;
            best_distance = d;
        }
    }
    return best;
}
