/* definition.c - the options of a table.
 * SPDX-License-Identifier: Apache-2.0 */
#include "table/definition.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/units.h"
#include "table/notify.h"
#include "table/replica_sets.h"

#define EVICTIONS "allkeys-lru, allkeys-random, volatile-lru, volatile-random, volatile-ttl or none"
#define PARTITIONERS                                                                                                 \
    "hash (keys spread over partitions), range (keys in their order), directory (the same, with partitions for "     \
    "tenants that are assigned some), single (one partition, all keys together), round-robin (streams, each spread " \
    "over all partitions), salted-counters and salted-sets (the same for counters, and for sets) are supported"

static const struct {
    const char *name, *help;
    bool alterable;
} options[TABLE_OPTION_COUNT] = {
    [TABLE_OPTION_MODEL] = {"model", "kv: keys with strings, hashes, sets and streams", false},
    [TABLE_OPTION_PARTITIONING] =
        {"partitioning",
         "hash; range (ordered keys); directory (ordered, with partitions for tenants); single (one "
         "partition); round-robin, salted-counters or salted-sets (each stream, counter or set is spread "
         "over all partitions; add :N for N parts)",
         false},
    [TABLE_OPTION_HASH_OF] =
        {"hash-of",
         "part of the key that is hashed. tag: the text in {}, else the whole key; until:C: up to the "
         "first character C; first:N: the first N bytes",
         false},
    [TABLE_OPTION_TOGETHER] =
        {"together",
         "keys that a split never separates. Range tables: key, until:C or first:N (up to 93). Directory "
         "tables: key or tenant",
         false},
    [TABLE_OPTION_TENANT] =
        {"tenant",
         "directory tables: the part of the key that names the tenant, until:C or first:N (up to 93) [until::]", false},
    [TABLE_OPTION_PARTITIONS] =
        {"partitions",
         "initial number of partitions, 1 to 1024; auto: one, which follows its clients and splits when it must",
         false},
    [TABLE_OPTION_DATABASE] = {"db", "the number 1 to 15 for Redis's SELECT, or none", false},
    [TABLE_OPTION_COLOCATE_WITH] =
        {"colocate-with", "table whose equal keys are kept on the same nodes; altering this to none detaches the table",
         true},
    [TABLE_OPTION_REPLICATION] =
        {"replication",
         "which disks a write waits for. raft: a majority; primary:sync[:N]: all replicas in sync, at "
         "least N; primary:semi-sync:K: the leader and K others; primary:async: the leader only, so a "
         "failover can lose writes; multi: every replica accepts writes",
         true},
    [TABLE_OPTION_REPLICAS] = {"replicas", "replicas of each partition, 1 to 7, or all: one on each node", true},
    [TABLE_OPTION_CONFLICTS] =
        {"conflicts",
         "multi-master tables: how concurrent writes are handled. lww: the newest wins and the others are "
         "recorded; siblings: all stay until resolved; merge: keys merge by type; paxos, paxos:fast, "
         "paxos:classic: replicas agree on each write",
         true},
    [TABLE_OPTION_CONSISTENCY] =
        {"consistency",
         "default level: strong, strong:near, available, bounded:TIME, bounded:Nentries, session, "
         "monotonic, eventual or weak. Multi-master tables also take one, two, quorum, local-quorum, "
         "each-quorum, all and any:N",
         true},
    [TABLE_OPTION_RETENTION] = {"retention",
                                "how long overwritten and deleted values are kept, such as 1h; 0s keeps none", true},
    [TABLE_OPTION_VALUE_MAX] = {"value-max",
                                "the largest value or argument of a command: 64KiB, 1MiB; none: what the nodes allow",
                                true},
    [TABLE_OPTION_KEYS_MAX] = {"keys-max", "number of keys at which the table is full, or none", true},
    [TABLE_OPTION_BYTES_MAX] = {"bytes-max",
                                "size of one replica on disk at which the table is full, such as 10GiB, or none", true},
    [TABLE_OPTION_QUORUMS] = {"quorums",
                              "with conflicts paxos: how many replicas each phase needs. majority, or "
                              "prepare:P,accept:A[,fast:F]",
                              true},
    [TABLE_OPTION_EVICTION] = {"eviction",
                               "makes the table a cache, which gives up keys at keys-max and bytes-max: " EVICTIONS,
                               true},
    [TABLE_OPTION_NOTIFY] = {"notify",
                             "keyspace notifications, in the letters of Redis's notify-keyspace-events: KEA, Ex; none",
                             true},
    [TABLE_OPTION_HOME] = {"home", "the region of its leaders, or default: none", true},
    [TABLE_OPTION_SURVIVE] = {"survive",
                              "with a home. zone: all voters are at home; region: writes go on when any one region is "
                              "lost; default: zone",
                              true},
    [TABLE_OPTION_READ_REPLICAS] = {"read-replicas",
                                    "every-region: a region without a voter gets a replica for reads; default: none",
                                    true},
};

static const char *const evictions[EVICTION_KINDS] = {"none",         "allkeys-lru",     "allkeys-random",
                                                      "volatile-lru", "volatile-random", "volatile-ttl"};

const char *definition_option(enum table_option o) { return options[o].name; }
const char *definition_help(enum table_option o) { return options[o].help; }

void definition_init(struct table_definition *d) { *d = (struct table_definition){.database = TABLE_NO_DATABASE}; }

enum status definition_name(struct table_definition *d, struct bytes name, struct error *err)
{
    bool good = name.n != 0 && name.n <= TABLE_NAME_MAX && isalpha(name.p[0]);
    for (size_t i = 0; good && i < name.n; i++)
        good = isalnum(name.p[i]) || name.p[i] == '-' || name.p[i] == '_' || name.p[i] == '.';
    if (!good)
        return error_set(err, ST_INVALID,
                         "'%.*s' is not a valid table name: up to %u letters, digits, '-', '_' and '.', a letter first",
                         (int)MIN(name.n, 80), (const char *)name.p, TABLE_NAME_MAX);
    if (bytes_equal(name, BYTES_LIT("none")))
        return error_set(err, ST_INVALID, "'none' is not a valid table name: in colocate-with it stands for no table");
    memset(d->name, 0, sizeof d->name);
    memcpy(d->name, name.p, name.n);
    return ST_OK;
}

enum status definition_internal_name(struct table_definition *d, struct bytes name, struct error *err)
{
    if (name.n >= TABLE_NAME_MAX) return error_set(err, ST_INVALID, "the name of an internal table is too long");
    enum status st = definition_name(d, name, err);
    if (st != ST_OK) return st;
    memmove(d->name + 1, d->name, name.n);
    d->name[0] = TABLE_INTERNAL_MARK;
    d->extra[TABLE_EXTRA_INTERNAL] = 1;
    return ST_OK;
}

const char *definition_full_name(const struct table_definition *d, struct table_full_name *out)
{
    if (definition_project(d) == PROJECT_DEFAULT) snprintf(out->text, sizeof out->text, "%s", d->name);
    else snprintf(out->text, sizeof out->text, "%s%c%u", d->name, PROJECT_MARK, definition_project(d));
    return out->text;
}

/* ---- one option each ---- */

#define HASHES_NOTHING "a table that is not partitioned by hash hashes nothing: omit hash-of, or use partitioning hash"

static const struct {
    const char *name;
    uint8_t kind;
} others[] = {
    {"single", SINGLE},
    {"round-robin", DEALT},
    {"salted-counters", SALTED_COUNTERS},
    {"salted-sets", SALTED_SETS},
};

static bool hashes(const struct table_definition *d) { return d->by.kind <= HASH_FIRST || d->by.kind == EVERYWHERE; }

#define MULTI_HASHES "a multi table is partitioned by the hash of the tag: it takes no other partitioning"

#define ORDERS       "a range table hashes nothing: omit hash-of (together says which keys are never separated)"

static const struct partitioner usual_directory = {DIRECTORY_UNTIL, ':'};

/* From what was said before. */
static enum status make_directory(struct table_definition *d, uint32_t given, struct error *err)
{
    if (is_directory(d->by)) return ST_OK;
    if (d->by.kind == EVERYWHERE) return error_set(err, ST_INVALID, MULTI_HASHES);
    if (given & 1u << TABLE_OPTION_HASH_OF) return error_set(err, ST_INVALID, ORDERS);
    if (place_ordered(d->by) && d->by.kind != ORDERED)
        return error_set(err, ST_INVALID, "together of a directory table is key or tenant");
    d->by = usual_directory;
    return ST_OK;
}

static enum status set_partitioning(struct table_definition *d, const char *v, uint32_t given, struct error *err)
{
    if (d->by.kind == EVERYWHERE && strcmp(v, "hash") != 0) return error_set(err, ST_INVALID, MULTI_HASHES);
    if (strcmp(v, "directory") == 0) return make_directory(d, given, err);
    if (is_directory(d->by)) /* `tenant` came first */
        return error_set(err, ST_INVALID,
                         "tenants are for directory tables: omit tenant, or use partitioning directory");
    bool ordered = place_ordered(d->by); /* `together` came first */
    if (strcmp(v, "range") == 0) {
        if (given & 1u << TABLE_OPTION_HASH_OF) return error_set(err, ST_INVALID, ORDERS);
        if (!ordered) d->by = (struct partitioner){.kind = ORDERED};
        return ST_OK;
    }
    if (ordered) return error_set(err, ST_INVALID, "together is for range tables: omit it, or use partitioning range");
    if (strcmp(v, "hash") == 0) return ST_OK;
    for (size_t i = 0; i < ARRAY_COUNT(others); i++) {
        struct partitioner by = {.kind = others[i].kind};
        size_t n = strlen(others[i].name);
        uint64_t places = 0;
        if (strncmp(v, others[i].name, n) != 0 || (v[n] != 0 && (v[n] != ':' || !is_dealt(by)))) continue;
        if (v[n] == ':' && (!parse_number(v + n + 1, &places) || places < 2 || places > PLACES_MAX))
            return error_set(err, ST_INVALID, "partitioning '%.40s': use %s:N, with 2 to %u parts for each key", v,
                             others[i].name, PLACES_MAX);
        if (given & 1u << TABLE_OPTION_HASH_OF) return error_set(err, ST_INVALID, HASHES_NOTHING);
        by.argument = (uint16_t)places;
        d->by = by;
        return ST_OK;
    }
    return error_set(err, ST_INVALID, "there is no partitioning '%.40s': " PARTITIONERS, v);
}

static enum status set_hash_of(struct table_definition *d, const char *v, struct error *err)
{
    uint64_t n;
    struct partitioner by = {.kind = HASH_TAG};
    if (place_ordered(d->by)) return error_set(err, ST_INVALID, ORDERS);
    if (d->by.kind == EVERYWHERE) return strcmp(v, "tag") == 0 ? ST_OK : error_set(err, ST_INVALID, MULTI_HASHES);
    if (!hashes(d)) return error_set(err, ST_INVALID, HASHES_NOTHING);
    if (strncmp(v, "until:", 6) == 0 && strlen(v) == 7) {
        by = (struct partitioner){HASH_UNTIL, (uint8_t)v[6]};
    } else if (strncmp(v, "first:", 6) == 0 && parse_number(v + 6, &n) && n > 0 && n <= UINT16_MAX) {
        by = (struct partitioner){HASH_FIRST, (uint16_t)n};
    } else if (strcmp(v, "tag") != 0) {
        return error_set(err, ST_INVALID,
                         "hash-of '%.40s': use tag, until:C with one character C, or first:N with 1 to 65535 bytes", v);
    }
    d->by = by;
    return ST_OK;
}

static enum status set_together(struct table_definition *d, const char *v, uint32_t given, struct error *err)
{
    uint64_t n;
    struct partitioner by = {.kind = ORDERED};
    if (strcmp(v, "none") == 0 && !place_ordered(d->by)) return ST_OK; /* as hashed tables show it */
    if (d->by.kind == EVERYWHERE) return error_set(err, ST_INVALID, MULTI_HASHES);
    if (is_directory(d->by) || (strcmp(v, "tenant") == 0 && !(given & 1u << TABLE_OPTION_PARTITIONING))) {
        if (strcmp(v, "key") != 0 && strcmp(v, "tenant") != 0)
            return error_set(err, ST_INVALID, "together '%.40s': use key or tenant, in a directory table", v);
        enum status st = make_directory(d, given, err);
        if (st == ST_OK && strcmp(v, "tenant") == 0) d->by.argument |= TENANT_TOGETHER;
        return st;
    }
    if (given & (1u << TABLE_OPTION_PARTITIONING | 1u << TABLE_OPTION_HASH_OF) && !place_ordered(d->by))
        return error_set(err, ST_INVALID, "together is for range tables: omit it, or use partitioning range");
    if (strncmp(v, "until:", 6) == 0 && strlen(v) == 7) {
        by = (struct partitioner){ORDERED_UNTIL, (uint8_t)v[6]};
    } else if (strncmp(v, "first:", 6) == 0 && parse_number(v + 6, &n) && n > 0 && n <= POINT_UNIT_MAX) {
        by = (struct partitioner){ORDERED_FIRST, (uint16_t)n};
    } else if (strcmp(v, "key") != 0) {
        return error_set(err, ST_INVALID,
                         "together '%.40s': use key, until:C with one character C, or first:N with 1 to %u bytes", v,
                         POINT_UNIT_MAX);
    }
    d->by = by;
    return ST_OK;
}

static enum status set_tenant(struct table_definition *d, const char *v, uint32_t given, struct error *err)
{
    uint64_t n;
    if (strcmp(v, "none") == 0 && !is_directory(d->by)) return ST_OK; /* as other tables show it */
    if (given & 1u << TABLE_OPTION_PARTITIONING && !is_directory(d->by))
        return error_set(err, ST_INVALID,
                         "tenants are for directory tables: omit tenant, or use partitioning directory");
    enum status st = make_directory(d, given, err);
    if (st != ST_OK) return st;
    uint16_t together = d->by.argument & TENANT_TOGETHER;
    if (strncmp(v, "until:", 6) == 0 && strlen(v) == 7) {
        d->by = (struct partitioner){DIRECTORY_UNTIL, (uint8_t)v[6] | together};
    } else if (strncmp(v, "first:", 6) == 0 && parse_number(v + 6, &n) && n > 0 && n <= POINT_UNIT_MAX) {
        d->by = (struct partitioner){DIRECTORY_FIRST, (uint16_t)(n | together)};
    } else {
        return error_set(err, ST_INVALID,
                         "tenant '%.40s': use until:C with one character C, or first:N with 1 to %u bytes", v,
                         POINT_UNIT_MAX);
    }
    return ST_OK;
}

static enum status set_partitions(struct table_definition *d, const char *v, struct error *err)
{
    uint64_t n;
    if (strcmp(v, "auto") == 0) {
        definition_make_automatic(d);
        return ST_OK;
    }
    if (!parse_number(v, &n) || n == 0 || n > TABLE_PARTITIONS_MAX)
        return error_set(err, ST_INVALID, "partitions '%.40s': use a number from 1 to %u, or auto", v,
                         TABLE_PARTITIONS_MAX);
    d->partitions = (uint32_t)n;
    return ST_OK;
}

static enum status set_database(struct table_definition *d, const char *v, struct error *err)
{
    uint64_t n = TABLE_NO_DATABASE;
    if (strcmp(v, "none") != 0 && (!parse_number(v, &n) || n == 0 || n >= TABLE_DATABASES))
        return error_set(err, ST_INVALID, "db '%.40s': use a number from 1 to %u, or none; 0 is the default table", v,
                         TABLE_DATABASES - 1);
    d->database = (uint8_t)n;
    return ST_OK;
}

static enum status set_colocated(struct table_definition *d, const char *v, struct error *err)
{
    struct table_definition other;
    if (strcmp(v, "none") == 0) memset(other.name, 0, sizeof other.name);
    else if (definition_name(&other, bytes_str(v), err) != ST_OK)
        return error_prefix(err, ST_INVALID, "colocate-with: ");
    memcpy(d->colocated, other.name, sizeof d->colocated);
    return ST_OK;
}

#define REPLICATIONS                                                                                            \
    "raft, primary:sync, primary:sync:N (at least N replicas in sync), primary:semi-sync:K (K replicas beside " \
    "the leader's), primary:async (the leader's alone) and multi (all replicas take writes) are supported"

static enum status set_multi(struct table_definition *d, struct error *err)
{
    if (d->by.kind != HASH_TAG) return error_set(err, ST_INVALID, MULTI_HASHES);
    d->by = (struct partitioner){.kind = EVERYWHERE};
    return ST_OK;
}

static enum status set_replication(struct table_definition *d, const char *v, struct error *err)
{
    static const char sync[] = "primary:sync:", semi[] = "primary:semi-sync:";
    uint64_t n = 0;
    if (strcmp(v, "multi") == 0) return set_multi(d, err);
    d->acks = d->acks_least = 0;
    if (strcmp(v, "raft") == 0) return ST_OK;
    d->acks = RAFT_ACKS_LEADER;
    if (strcmp(v, "primary:async") == 0) return ST_OK;
    d->acks = RAFT_ACKS_IN_SYNC;
    if (strcmp(v, "primary:sync") == 0) return ST_OK;
    if (strncmp(v, semi, sizeof semi - 1) == 0) {
        if (!parse_number(v + sizeof semi - 1, &n) || n == 0 || n >= TABLE_REPLICAS_MAX)
            return error_set(err, ST_INVALID, "replication '%.40s': K is a number from 1 to %u", v,
                             TABLE_REPLICAS_MAX - 1);
        d->acks = RAFT_ACKS_COPIES;
        n++;
    } else if (strncmp(v, sync, sizeof sync - 1) != 0) {
        return error_set(err, ST_INVALID, "there is no replication '%.40s': " REPLICATIONS, v);
    } else if (!parse_number(v + sizeof sync - 1, &n) || n == 0 || n > TABLE_REPLICAS_MAX) {
        return error_set(err, ST_INVALID, "replication '%.40s': N is a number from 1 to %u", v, TABLE_REPLICAS_MAX);
    }
    d->acks_least = (uint8_t)n;
    return ST_OK;
}

static enum status set_replicas(struct table_definition *d, const char *v, struct error *err)
{
    uint64_t n = TABLE_ON_ALL_NODES;
    if (strcmp(v, "all") != 0 && (!parse_number(v, &n) || n == 0 || n > TABLE_REPLICAS_MAX))
        return error_set(err, ST_INVALID, "replicas '%.40s': use a number from 1 to %u, or all", v, TABLE_REPLICAS_MAX);
    d->replicas = (uint8_t)n;
    return ST_OK;
}

static const char *const conflicts[CONFLICTS_KINDS] = {"lww",   "siblings",   "merge",
                                                       "paxos", "paxos:fast", "paxos:classic"};

static enum status set_conflicts(struct table_definition *d, const char *v, struct error *err)
{
    for (unsigned i = 0; i < CONFLICTS_KINDS; i++) {
        if (strcmp(v, conflicts[i]) != 0) continue;
        d->conflicts = (uint8_t)i;
        return ST_OK;
    }
    if (strcmp(v, "none") == 0) return ST_OK; /* as other tables show it */
    return error_set(err, ST_INVALID, "conflicts '%.40s': use lww, siblings, merge, paxos, paxos:fast or paxos:classic",
                     v);
}

static enum status set_retention(struct table_definition *d, const char *v, struct error *err)
{
    uint64_t ns;
    if (!parse_duration_ns(v, &ns) || ns % NS_PER_MS != 0 || ns / NS_PER_MS > TABLE_RETENTION_MAX_MS)
        return error_set(err, ST_INVALID, "retention '%.40s': use a time such as 1h or 30m, at most 9600h; 0s: none",
                         v);
    d->retention_ms = ns / NS_PER_MS;
    return ST_OK;
}

static enum status set_value_max(struct table_definition *d, const char *v, struct error *err)
{
    uint64_t n = 0;
    if (strcmp(v, "none") != 0 && (!parse_size(v, &n) || n == 0 || n > TABLE_VALUE_MAX))
        return error_set(err, ST_INVALID, "value-max '%.40s': use a size such as 64KiB, at most 512MiB, or none", v);
    d->value_max = n;
    return ST_OK;
}

static enum status set_keys_max(struct table_definition *d, const char *v, struct error *err)
{
    uint64_t n = 0;
    if (strcmp(v, "none") != 0 && (!parse_number(v, &n) || n == 0))
        return error_set(err, ST_INVALID, "keys-max '%.40s': use a number such as 1000000, or none", v);
    d->keys_max = n;
    return ST_OK;
}

static enum status set_bytes_max(struct table_definition *d, const char *v, struct error *err)
{
    uint64_t n = 0;
    if (strcmp(v, "none") != 0 && (!parse_size(v, &n) || n < TABLE_BYTES_MAX_MIN))
        return error_set(err, ST_INVALID, "bytes-max '%.40s': use a size such as 10GiB, at least 1MiB, or none", v);
    d->bytes_max = n;
    return ST_OK;
}

/* An option with one value so far. */
static enum status only(const char *option, const char *v, const char *there_is, const char *const *later,
                        struct error *err)
{
    if (strcmp(v, there_is) == 0) return ST_OK;
    for (; *later != NULL; later++)
        if (strcmp(v, *later) == 0)
            return error_set(err, ST_UNSUPPORTED, "%s %s is not built yet: there is %s", option, v, there_is);
    return error_set(err, ST_INVALID, "there is no %s '%.40s': there is %s", option, v, there_is);
}

static enum status set_eviction(struct table_definition *d, const char *v, struct error *err)
{
    for (uint64_t policy = 0; policy < EVICTION_KINDS; policy++) {
        if (strcmp(v, evictions[policy]) != 0) continue;
        d->extra[TABLE_EXTRA_EVICTION] = policy;
        return ST_OK;
    }
    return error_set(err, ST_INVALID, "eviction '%.40s': say " EVICTIONS, v);
}

static enum status set_notify(struct table_definition *d, const char *v, struct error *err)
{
    if (notify_parse(strcmp(v, "none") == 0 ? "" : v, &d->extra[TABLE_EXTRA_NOTIFY])) return ST_OK;
    return error_set(err, ST_INVALID, "notify '%.40s': use the letters of Ag$lshzxetdnKE, or say none", v);
}

static enum status set_home(struct table_definition *d, enum home_field field, const char *v, struct error *err)
{
    struct home home = d->home;
    enum status st = home_set(&home, field, v, err);
    if (st == ST_OK && home.read_replicas == READ_REPLICAS_GLOBAL)
        return error_set(err, ST_UNSUPPORTED, "read-replicas global is for SQL tables: use every-region");
    d->home = home;
    return st;
}

static enum status set_value(struct table_definition *d, enum table_option o, const char *v, uint32_t given,
                             struct error *err)
{
    static const char *const models[] = {"document", "wide", "file", NULL};
    switch (o) {
    case TABLE_OPTION_MODEL: return only("model", v, "kv", models, err);
    case TABLE_OPTION_PARTITIONING: return set_partitioning(d, v, given, err);
    case TABLE_OPTION_HASH_OF: return set_hash_of(d, v, err);
    case TABLE_OPTION_TOGETHER: return set_together(d, v, given, err);
    case TABLE_OPTION_TENANT: return set_tenant(d, v, given, err);
    case TABLE_OPTION_PARTITIONS: return set_partitions(d, v, err);
    case TABLE_OPTION_DATABASE: return set_database(d, v, err);
    case TABLE_OPTION_COLOCATE_WITH: return set_colocated(d, v, err);
    case TABLE_OPTION_REPLICATION: return set_replication(d, v, err);
    case TABLE_OPTION_REPLICAS: return set_replicas(d, v, err);
    case TABLE_OPTION_CONFLICTS: return set_conflicts(d, v, err);
    case TABLE_OPTION_CONSISTENCY: return level_parse(bytes_str(v), &d->consistency, err);
    case TABLE_OPTION_VALUE_MAX: return set_value_max(d, v, err);
    case TABLE_OPTION_KEYS_MAX: return set_keys_max(d, v, err);
    case TABLE_OPTION_BYTES_MAX: return set_bytes_max(d, v, err);
    case TABLE_OPTION_EVICTION: return set_eviction(d, v, err);
    case TABLE_OPTION_NOTIFY: return set_notify(d, v, err);
    case TABLE_OPTION_HOME:
    case TABLE_OPTION_SURVIVE:
    case TABLE_OPTION_READ_REPLICAS: return set_home(d, (enum home_field)(o - TABLE_OPTION_HOME), v, err);
    case TABLE_OPTION_QUORUMS: /* "none" is what other tables show */
        return strcmp(v, "none") == 0 ? ST_OK : paxos_sizes_parse(v, &d->quorums, err);
    default: return set_retention(d, v, err);
    }
}

enum status definition_set(struct table_definition *d, struct bytes option, struct bytes value, uint32_t *given,
                           struct error *err)
{
    char names[300] = "", text[80];
    for (unsigned o = 0; o < TABLE_OPTION_COUNT; o++) {
        size_t n = strlen(names);
        snprintf(names + n, sizeof names - n, "%s%s", o != 0 ? ", " : "", options[o].name);
        if (!bytes_equal_nocase(option, options[o].name)) continue;
        if (*given & 1u << o) return error_set(err, ST_INVALID, "%s is given twice: give it once", options[o].name);
        /* No value is as long as that, or has a zero in it. */
        snprintf(text, sizeof text, "%.*s", (int)MIN(value.n, sizeof text - 1), (const char *)value.p);
        enum status st = strlen(text) == value.n
                             ? set_value(d, o, text, *given, err)
                             : error_set(err, ST_INVALID, "%s has no such value: %s", options[o].name, options[o].help);
        if (st == ST_OK) *given |= 1u << o;
        if (st == ST_OK && o == TABLE_OPTION_CONFLICTS && strcmp(text, "none") == 0) *given |= TABLE_GIVEN_NO_CONFLICTS;
        return st;
    }
    return error_set(err, ST_INVALID, "a table has no option '%.*s': it has %s", (int)MIN(option.n, 40),
                     (const char *)option.p, names);
}

/* ---- the whole ---- */

enum status definition_replicas_fit(const struct table_definition *d, struct error *err)
{
    char text[40];
    if (definition_agrees(d) && d->replicas != 0)
        return paxos_sizes_check(d->quorums, MIN(d->replicas, TABLE_REPLICAS_MAX), err);
    struct quorum level = level_quorum(&d->consistency);
    if (definition_merges(d) && d->replicas != 0 && level.kind == QUORUM_COUNT && level.count > d->replicas)
        return error_set(err, ST_INVALID, "the consistency of table '%s' needs %u replicas: the table has %u", d->name,
                         level.count, d->replicas);
    if (d->replicas == 0 || d->acks_least <= MIN(d->replicas, TABLE_REPLICAS_MAX)) return ST_OK;
    definition_show(d, TABLE_OPTION_REPLICATION, text, sizeof text);
    return error_set(err, ST_INVALID, "replication %s of table '%s' needs %u replicas: the table has %u", text, d->name,
                     d->acks_least, d->replicas);
}

static enum status refuse_policy(const struct table_definition *d, struct error *err)
{
    return error_set(
        err, ST_INVALID,
        "conflicts %s is for tables whose replicas all take writes: use replication multi, or conflicts none",
        conflicts[d->conflicts]);
}

enum status definition_conflicts_fit(const struct table_definition *d, uint32_t given, struct error *err)
{
    bool multi = d->by.kind == EVERYWHERE, none = given & TABLE_GIVEN_NO_CONFLICTS;
    if (multi && none)
        return error_set(err, ST_INVALID,
                         "a multi table needs a policy for conflicts: use lww, siblings, merge or paxos");
    return !multi && !none && given & 1u << TABLE_OPTION_CONFLICTS ? refuse_policy(d, err) : ST_OK;
}

enum status definition_limits_fit(const struct table_definition *d, struct error *err)
{
    if (d->extra[TABLE_EXTRA_EVICTION] != EVICTION_NONE && (is_dealt(d->by) || place_ordered(d->by)))
        return error_set(err, ST_INVALID,
                         "eviction is for tables with partitioning hash or single that are not multi-master");
    if (d->extra[TABLE_EXTRA_NOTIFY] != 0 && is_dealt(d->by))
        return error_set(err, ST_INVALID, "round-robin, salted and multi-master tables have no keyspace notifications");
    if (!keys_have_parts(d->by) || d->keys_max == 0) return ST_OK;
    return error_set(
        err, ST_INVALID,
        "a round-robin or salted table can't have keys-max: its partitions count parts of keys, not keys. Use bytes-max");
}

enum status definition_home_fits(const struct table_definition *d, struct error *err)
{
    if (!home_is_set(&d->home)) return ST_OK;
    if (d->by.kind == EVERYWHERE || d->replicas == TABLE_ON_ALL_NODES)
        return error_set(err, ST_INVALID, "a multi table, or one with a replica on every node, can't have a home");
    if (d->colocated[0] != 0)
        return error_set(err, ST_INVALID, "a colocated table has the home of the table that it is colocated with");
    if (d->home.survive == SURVIVE_REGION && d->acks != RAFT_ACKS_MAJORITY)
        return error_set(err, ST_INVALID, "surviving the loss of a region needs replication raft");
    return ST_OK;
}

enum status definition_check(struct table_definition *d, struct error *err)
{
    enum status st = definition_replicas_fit(d, err);
    if (st == ST_OK) st = definition_home_fits(d, err);
    if (st != ST_OK) return st;
    if (definition_is_automatic(d) && d->by.kind > HASH_FIRST)
        return error_set(err, ST_INVALID,
                         "partitions auto is for hash tables with a leader: omit it, or give a number");
    if (d->by.kind == EVERYWHERE) {
        if (d->consistency.kind == LEVEL_STRONG && definition_merges(d))
            d->consistency = level_of_quorum((struct quorum){QUORUM_MAJORITY, 0});
        if (d->keys_max != 0 || d->bytes_max != 0 || d->replicas == TABLE_ON_ALL_NODES || d->colocated[0] != 0)
            return error_set(err, ST_INVALID,
                             "a multi table can't have keys-max, bytes-max, colocate-with or replicas all");
        if (d->retention_ms != 0) return error_set(err, ST_INVALID, TABLE_MULTI_NO_RETENTION);
        if (d->partitions > SETS_MAX)
            return error_set(err, ST_INVALID, "a multi table has at most %u partitions", SETS_MAX);
    } else if (d->conflicts != 0) {
        return refuse_policy(d, err);
    }
    if (d->quorums.prepare != 0 && !definition_agrees(d))
        return error_set(err, ST_INVALID,
                         "quorums is for multi tables with conflicts paxos; in other multi tables "
                         "consistency says how many replicas answer");
    st = level_given(definition_replication(d), &d->consistency, err);
    if (st != ST_OK) return st;
    if ((st = definition_limits_fit(d, err)) != ST_OK) return st;
    if (is_dealt(d->by) && d->colocated[0] != 0)
        return error_set(err, ST_INVALID, "each key of such a table lies in all partitions: omit colocate-with");
    if (is_dealt(d->by) && d->by.argument != 0 && d->partitions > d->by.argument)
        return error_set(err, ST_INVALID, "%u parts of a key can't lie in %u partitions: use fewer partitions",
                         d->by.argument, d->partitions);
    if (is_directory(d->by) && d->colocated[0] != 0)
        return error_set(err, ST_INVALID, "a directory table draws its own boundaries: omit colocate-with");
    if (d->by.kind != SINGLE) return ST_OK;
    if (d->partitions > 1)
        return error_set(err, ST_INVALID,
                         "a single table has one partition: omit partitions, or use partitioning hash");
    d->partitions = 1;
    return ST_OK;
}

enum status definition_may_create(struct table_definition *d, uint32_t given, struct error *err)
{
    enum status st = definition_conflicts_fit(d, given, err);
    /* A table that merges gets quorum in place of the default level, but not in place of one that was asked for. */
    if (st == ST_OK && given & 1u << TABLE_OPTION_CONSISTENCY)
        st = level_given(definition_replication(d), &d->consistency, err);
    return st == ST_OK ? definition_check(d, err) : st;
}

void definition_inherit_partitions(struct table_definition *d, const struct table_definition *from)
{
    bool is_automatic = from != NULL && definition_is_automatic(from);
    d->partitions = from == NULL ? 1 : is_automatic ? TABLE_PARTITIONS_USUAL : from->partitions;
    d->extra[TABLE_EXTRA_AUTOMATIC] = 0;
    if (is_automatic && d->by.kind <= HASH_FIRST && definition_replication(d) == REPLICATION_RAFT)
        definition_make_automatic(d);
}

void definition_lay_out(struct table_definition *d, unsigned sets)
{
    _Static_assert(SETS_MAX * TABLE_REPLICAS_MAX <= TABLE_PARTITIONS_MAX, "each replica is a partition");
    d->by = sets_partitioner(sets, d->replicas);
    d->partitions = sets_places(d->by);
}

void definition_deal(struct table_definition *d)
{
    uint32_t most = d->by.argument != 0 ? d->by.argument : TABLE_PARTITIONS_MAX;
    d->partitions = MIN(d->partitions, most);
    if (d->by.argument == 0) d->by.argument = dealt_places(d->partitions);
}

static bool is_laid_out(const struct table_definition *d) { return d->by.kind == EVERYWHERE && d->by.argument != 0; }

#define ALTERABLE \
    "colocate-with, replication, replicas, conflicts, quorums, consistency, retention, value-max, keys-max, bytes-max, eviction, notify, home, survive and read-replicas"

enum status definition_may_alter(uint32_t given, struct error *err)
{
    for (unsigned o = 0; o < TABLE_OPTION_COUNT; o++)
        if (given & 1u << o && !options[o].alterable)
            return error_set(err, ST_UNSUPPORTED,
                             "%s can't be altered; cairn table repartition changes the partitioning. Only " ALTERABLE
                             " can be altered",
                             options[o].name);
    return given != 0 ? ST_OK : error_set(err, ST_INVALID, "specify what to alter: " ALTERABLE);
}

enum status definition_may_repartition(struct table_definition *d, uint32_t given, struct error *err)
{
    const uint32_t may = 1u << TABLE_OPTION_PARTITIONING | 1u << TABLE_OPTION_HASH_OF | 1u << TABLE_OPTION_TOGETHER |
                         1u << TABLE_OPTION_TENANT | 1u << TABLE_OPTION_PARTITIONS;
    for (unsigned o = 0; o < TABLE_OPTION_COUNT; o++)
        if (given & ~may & 1u << o)
            return error_set(err, ST_INVALID, "%s has nothing to do with partitions: alter the table", options[o].name);
    if ((given & may) == 0)
        return error_set(err, ST_INVALID,
                         "specify how to partition it: partitioning, hash-of, together, tenant or partitions");
    return definition_check(d, err);
}

void definition_alter(struct table_definition *d, const struct table_definition *from, uint32_t given)
{
    if (given & 1u << TABLE_OPTION_REPLICATION) {
        d->acks = from->acks;
        d->acks_least = from->acks_least;
    }
    if (given & 1u << TABLE_OPTION_COLOCATE_WITH) memcpy(d->colocated, from->colocated, sizeof d->colocated);
    if (given & 1u << TABLE_OPTION_REPLICAS) d->replicas = from->replicas;
    if (given & 1u << TABLE_OPTION_CONFLICTS) d->conflicts = from->conflicts;
    if (given & 1u << TABLE_OPTION_QUORUMS) d->quorums = from->quorums;
    if (given & 1u << TABLE_OPTION_RETENTION) d->retention_ms = from->retention_ms;
    if (given & 1u << TABLE_OPTION_CONSISTENCY) d->consistency = from->consistency;
    if (given & 1u << TABLE_OPTION_VALUE_MAX) d->value_max = from->value_max;
    if (given & TABLE_GIVEN_SHOWN) {
        d->extra[TABLE_EXTRA_HIDDEN] = 0;
        d->extra[TABLE_EXTRA_COPIED_AT] = from->extra[TABLE_EXTRA_COPIED_AT];
    }
    if (given & 1u << TABLE_OPTION_EVICTION) d->extra[TABLE_EXTRA_EVICTION] = from->extra[TABLE_EXTRA_EVICTION];
    if (given & 1u << TABLE_OPTION_NOTIFY) d->extra[TABLE_EXTRA_NOTIFY] = from->extra[TABLE_EXTRA_NOTIFY];
    if (given & 1u << TABLE_OPTION_HOME) memcpy(d->home.region, from->home.region, sizeof d->home.region);
    if (given & 1u << TABLE_OPTION_SURVIVE) d->home.survive = from->home.survive;
    if (given & 1u << TABLE_OPTION_READ_REPLICAS) d->home.read_replicas = from->home.read_replicas;
    if (given & 1u << TABLE_OPTION_KEYS_MAX) d->keys_max = from->keys_max;
    if (given & 1u << TABLE_OPTION_BYTES_MAX) d->bytes_max = from->bytes_max;
}

void definition_show(const struct table_definition *d, enum table_option o, char *out, size_t max)
{
    switch (o) {
    case TABLE_OPTION_MODEL: snprintf(out, max, "kv"); break;
    case TABLE_OPTION_PARTITIONING:
        snprintf(out, max, "%s", is_directory(d->by) ? "directory" : place_ordered(d->by) ? "range" : "hash");
        for (size_t i = 0; i < ARRAY_COUNT(others); i++)
            if (others[i].kind == d->by.kind) snprintf(out, max, "%s", others[i].name);
        if (is_dealt(d->by) && d->by.kind != EVERYWHERE && d->by.argument != 0 &&
            (d->partitions == 0 || d->by.argument != dealt_places(d->partitions)))
            snprintf(out + strlen(out), max - strlen(out), ":%u", d->by.argument);
        break;
    case TABLE_OPTION_HASH_OF:
        if (d->by.kind == HASH_UNTIL) snprintf(out, max, "until:%c", d->by.argument);
        else if (d->by.kind == HASH_FIRST) snprintf(out, max, "first:%u", d->by.argument);
        else snprintf(out, max, "%s", hashes(d) ? "tag" : "nothing");
        break;
    case TABLE_OPTION_TOGETHER:
        if (d->by.kind == ORDERED_UNTIL) snprintf(out, max, "until:%c", d->by.argument);
        else if (d->by.kind == ORDERED_FIRST) snprintf(out, max, "first:%u", d->by.argument);
        else if (is_directory(d->by) && d->by.argument & TENANT_TOGETHER) snprintf(out, max, "tenant");
        else snprintf(out, max, "%s", place_ordered(d->by) ? "key" : "none");
        break;
    case TABLE_OPTION_TENANT:
        if (d->by.kind == DIRECTORY_UNTIL) snprintf(out, max, "until:%c", (uint8_t)d->by.argument);
        else if (d->by.kind == DIRECTORY_FIRST) snprintf(out, max, "first:%u", (uint8_t)d->by.argument);
        else snprintf(out, max, "none");
        break;
    case TABLE_OPTION_PARTITIONS: snprintf(out, max, "%u", is_laid_out(d) ? sets_count(d->by) : d->partitions); break;
    case TABLE_OPTION_DATABASE:
        if (d->database == TABLE_NO_DATABASE) snprintf(out, max, "none");
        else snprintf(out, max, "%u", d->database);
        break;
    case TABLE_OPTION_COLOCATE_WITH: snprintf(out, max, "%s", d->colocated[0] != 0 ? d->colocated : "none"); break;
    case TABLE_OPTION_REPLICATION:
        if (d->by.kind == EVERYWHERE) snprintf(out, max, "multi");
        else if (d->acks == RAFT_ACKS_MAJORITY) snprintf(out, max, "raft");
        else if (d->acks == RAFT_ACKS_LEADER) snprintf(out, max, "primary:async");
        else if (d->acks == RAFT_ACKS_COPIES) snprintf(out, max, "primary:semi-sync:%u", d->acks_least - 1);
        else if (d->acks_least == 0) snprintf(out, max, "primary:sync");
        else snprintf(out, max, "primary:sync:%u", d->acks_least);
        break;
    case TABLE_OPTION_REPLICAS:
        if (d->replicas == TABLE_ON_ALL_NODES) snprintf(out, max, "all");
        else snprintf(out, max, "%u", d->replicas);
        break;
    case TABLE_OPTION_CONFLICTS:
        snprintf(out, max, "%s", d->by.kind == EVERYWHERE ? conflicts[d->conflicts] : "none");
        break;
    case TABLE_OPTION_CONSISTENCY:
        ASSERT(max >= LEVEL_TEXT_MAX);
        level_show(&d->consistency, out);
        break;
    case TABLE_OPTION_VALUE_MAX:
        if (d->value_max == 0) snprintf(out, max, "none");
        else format_size(d->value_max, out, max);
        break;
    case TABLE_OPTION_KEYS_MAX:
        if (d->keys_max == 0) snprintf(out, max, "none");
        else snprintf(out, max, "%llu", (unsigned long long)d->keys_max);
        break;
    case TABLE_OPTION_BYTES_MAX:
        if (d->bytes_max == 0) snprintf(out, max, "none");
        else format_size(d->bytes_max, out, max);
        break;
    case TABLE_OPTION_EVICTION:
        snprintf(out, max, "%s", evictions[d->extra[TABLE_EXTRA_EVICTION] % EVICTION_KINDS]);
        break;
    case TABLE_OPTION_NOTIFY:
        ASSERT(max >= NOTIFY_TEXT_MAX);
        notify_show(d->extra[TABLE_EXTRA_NOTIFY], out);
        if (out[0] == 0) snprintf(out, max, "none");
        break;
    case TABLE_OPTION_HOME:
    case TABLE_OPTION_SURVIVE:
    case TABLE_OPTION_READ_REPLICAS:
        snprintf(out, max, "%s", home_show(&d->home, (enum home_field)(o - TABLE_OPTION_HOME)));
        break;
    case TABLE_OPTION_QUORUMS:
        if (definition_agrees(d)) paxos_sizes_show(d->quorums, out, max);
        else snprintf(out, max, "none");
        break;
    default: format_duration(d->retention_ms * NS_PER_MS, out, max); break;
    }
}

/* ---- borders ---- */

void borders_deinit(struct table_borders *b)
{
    mem_free(b->at);
    *b = (struct table_borders){0};
}

static int by_point(const void *a, const void *b) { return point_compare(a, b); }

/* So many borders that they cut the sorted sample into even parts, each as short as its neighbours allow. */
static void cut_sample(struct table_borders *b, uint32_t parts)
{
    size_t n = 0, first = 0, end = 0; /* a run of equal keys, which can't be parted: it is cut at its nearer end */
    struct point *cuts = mem_alloc((parts + 1) * sizeof *cuts);
    if (b->count != 0) qsort(b->at, b->count, sizeof *b->at, by_point);
    for (uint32_t i = 1; i < parts && b->count != 0; i++) {
        size_t k = b->count * i / parts;
        while (end <= k)
            for (first = end; end < b->count && point_equal(&b->at[first], &b->at[end]);) end++;
        k = end < b->count && (first == 0 || end - k < k - first) ? end : first;
        if (k == 0) continue;
        cuts[n] = point_between(&b->at[k - 1], &b->at[k]);
        n += n == 0 || point_compare(&cuts[n - 1], &cuts[n]) < 0;
    }
    mem_free(b->at);
    *b = (struct table_borders){cuts, n};
}

enum status borders_of(const struct table_definition *d, struct bytes keys, uint32_t sample, struct table_borders *out,
                       struct error *err)
{
    struct table_borders b = {0};
    struct reader r = reader_of(keys);
    size_t cap = 0;
    if (!place_ordered(d->by) && keys.n != 0)
        return error_set(err, ST_INVALID, "split-at and sample are for range tables: hashed ones are split evenly");
    if (place_ordered(d->by) && d->partitions > 1 && sample == 0 && d->colocated[0] == 0)
        return error_set(
            err, ST_INVALID,
            "a range table begins with one partition, or is cut by split-at or by a sample of its keys: omit "
            "partitions, or give one of these");
    while (reader_left(&r) != 0) {
        struct bytes key = reader_lp(&r);
        if (b.count == cap) b.at = mem_realloc(b.at, (cap = MAX(2 * cap, 16)) * sizeof *b.at);
        b.at[b.count].slot = SLOT_ORDERED;
        place_unit(d->by, key, &b.at[b.count++]);
    }
    enum status st = ST_OK;
    if (sample != 0) cut_sample(&b, sample);
    else if (b.count >= TABLE_PARTITIONS_MAX)
        st = error_set(err, ST_INVALID, "there are %zu boundaries: a table begins with at most %u partitions", b.count,
                       TABLE_PARTITIONS_MAX);
    for (size_t i = 0; i < b.count && st == ST_OK; i++) {
        char text[2][POINT_TEXT_MAX];
        if (i == 0 ? b.at[0].n != 0 : point_compare(&b.at[i - 1], &b.at[i]) < 0) continue;
        if (i == 0) {
            st = error_set(err, ST_INVALID, "split-at '' is where the table begins: there is nothing before it");
            continue;
        }
        point_show(&b.at[i - 1], text[0]);
        point_show(&b.at[i], text[1]);
        if (point_compare(&b.at[i - 1], &b.at[i]) == 0)
            st = error_set(err, ST_INVALID, "split-at cuts twice at %.90s", text[0]);
        else
            st = error_set(err, ST_INVALID,
                           "split-at has to rise, and keys sort by their bytes: put %.90s before %.90s", text[1],
                           text[0]);
    }
    if (st == ST_OK) *out = b;
    else borders_deinit(&b);
    return st;
}

/* ---- bytes ---- */

#define HAS_EXTRAS 0x80u /* flags beside `conflicts` */
#define HAS_HOME   0x40u

static size_t count_extras(const struct table_definition *d)
{
    size_t count = 0;
    for (size_t i = 0; i < TABLE_EXTRA_COUNT; i++) count += d->extra[i] != 0;
    return count;
}

static void put_extras(const struct table_definition *d, struct buf *out)
{
    buf_put_varint(out, count_extras(d));
    for (size_t i = 0; i < TABLE_EXTRA_COUNT; i++) {
        if (d->extra[i] == 0) continue;
        buf_put_varint(out, i);
        buf_put_varint(out, d->extra[i]);
    }
}

/* Accepts only what put_extras writes, so that a definition has one encoding. */
static bool get_extras(struct reader *r, struct table_definition *d)
{
    uint64_t count = reader_varint(r), lowest = 0;
    for (uint64_t i = 0; i < count; i++) {
        uint64_t which = reader_varint(r), value = reader_varint(r);
        if (r->failed || which < lowest || which >= TABLE_EXTRA_COUNT || value == 0) return false;
        d->extra[which] = value;
        lowest = which + 1;
    }
    return count != 0;
}

void definition_encode(const struct table_definition *d, struct buf *out)
{
    bool has_extras = count_extras(d) != 0;
    buf_put_lp(out, bytes_str(d->name));
    buf_put_u8(out, d->by.kind);
    buf_put_u16(out, d->by.argument);
    buf_put_u32(out, d->partitions);
    buf_put_u8(out, d->database);
    buf_put_lp(out, bytes_str(d->colocated));
    buf_put_u8(out, d->replicas);
    buf_put_u8(out, d->acks);
    buf_put_u8(out, d->acks_least);
    buf_put_u8(out, d->conflicts | (has_extras ? HAS_EXTRAS : 0) | (home_is_set(&d->home) ? HAS_HOME : 0));
    buf_put_u64(out, d->retention_ms);
    buf_put_u64(out, d->value_max);
    buf_put_u8(out, d->consistency.kind);
    buf_put_u64(out, d->consistency.within_ns);
    buf_put_u32(out, d->consistency.entries);
    buf_put_u64(out, d->keys_max);
    buf_put_u64(out, d->bytes_max);
    buf_put_u8(out, d->quorums.prepare);
    buf_put_u8(out, d->quorums.accept);
    buf_put_u8(out, d->quorums.fast);
    if (has_extras) put_extras(d, out);
    if (home_is_set(&d->home)) home_encode(&d->home, out);
}

static bool places_fit(const struct table_definition *d)
{
    if (is_laid_out(d))
        return d->replicas != 0 && sets_replicas(d->by) == d->replicas && sets_count(d->by) <= SETS_MAX &&
               sets_places(d->by) == d->partitions;
    return d->by.argument == 0 || (d->by.argument >= MAX(d->partitions, 2) && d->by.argument <= PLACES_MAX);
}

bool definition_decode(struct reader *r, struct table_definition *out)
{
    struct table_definition d, other;
    definition_init(&d);
    struct bytes name = reader_lp(r);
    bool marked = name.n != 0 && name.p[0] == TABLE_INTERNAL_MARK;
    enum status named = marked ? definition_internal_name(&d, bytes_of(name.p + 1, name.n - 1), NULL)
                               : definition_name(&d, name, NULL);
    if (named != ST_OK) return false;
    d.extra[TABLE_EXTRA_INTERNAL] = 0; /* the encoding has to say so, too */
    d.by.kind = reader_u8(r);
    d.by.argument = reader_u16(r);
    d.partitions = reader_u32(r);
    d.database = reader_u8(r);
    struct bytes colocated = reader_lp(r);
    if (colocated.n != 0 && (colocated.p[0] == TABLE_INTERNAL_MARK
                                 ? definition_internal_name(&other, bytes_of(colocated.p + 1, colocated.n - 1), NULL)
                                 : definition_name(&other, colocated, NULL)) != ST_OK)
        return false;
    if (colocated.n != 0) memcpy(d.colocated, other.name, sizeof d.colocated);
    d.replicas = reader_u8(r);
    d.acks = reader_u8(r);
    d.acks_least = reader_u8(r);
    uint8_t conflicts_and_flag = reader_u8(r);
    d.conflicts = conflicts_and_flag & (uint8_t) ~(HAS_EXTRAS | HAS_HOME);
    d.retention_ms = reader_u64(r);
    d.value_max = reader_u64(r);
    d.consistency.kind = reader_u8(r);
    d.consistency.within_ns = reader_u64(r);
    d.consistency.entries = reader_u32(r);
    d.keys_max = reader_u64(r);
    d.bytes_max = reader_u64(r);
    d.quorums.prepare = reader_u8(r);
    d.quorums.accept = reader_u8(r);
    d.quorums.fast = reader_u8(r);
    if (conflicts_and_flag & HAS_EXTRAS && !get_extras(r, &d)) return false;
    if (conflicts_and_flag & HAS_HOME && (!home_decode(r, &d.home) || !home_is_set(&d.home))) return false;
    bool dealt = is_dealt(d.by) && d.partitions <= TABLE_PARTITIONS_MAX && places_fit(&d);
    bool good = !r->failed && (d.by.kind <= SINGLE || place_ordered(d.by) || dealt) && d.partitions <= SLOTS &&
                (d.by.kind != SINGLE || d.partitions == 1) && (d.by.kind != HASH_FIRST || d.by.argument != 0) &&
                (d.by.kind != HASH_UNTIL || d.by.argument < 256) &&
                (d.by.kind != ORDERED_UNTIL || d.by.argument < 256) &&
                (d.by.kind != ORDERED_FIRST || (d.by.argument != 0 && d.by.argument <= POINT_UNIT_MAX)) &&
                (!is_directory(d.by) || (d.by.argument < 2 * TENANT_TOGETHER && d.colocated[0] == 0)) &&
                (d.by.kind != DIRECTORY_FIRST ||
                 ((uint8_t)d.by.argument != 0 && (uint8_t)d.by.argument <= POINT_UNIT_MAX)) &&
                (d.database < TABLE_DATABASES || d.database == TABLE_NO_DATABASE) &&
                (d.replicas <= TABLE_REPLICAS_MAX || d.replicas == TABLE_ON_ALL_NODES) && d.acks <= RAFT_ACKS_LEADER &&
                d.acks_least <= TABLE_REPLICAS_MAX && (d.acks != RAFT_ACKS_MAJORITY || d.acks_least == 0) &&
                (d.acks != RAFT_ACKS_COPIES || d.acks_least > 1) && d.conflicts < CONFLICTS_KINDS &&
                d.retention_ms <= TABLE_RETENTION_MAX_MS && d.value_max <= TABLE_VALUE_MAX &&
                level_valid(&d.consistency) && paxos_sizes_valid(d.quorums);
    good = good && (!marked || definition_is_internal(&d)) && d.extra[TABLE_EXTRA_PROJECT] <= UINT32_MAX;
    if (good) *out = d;
    return good;
}
