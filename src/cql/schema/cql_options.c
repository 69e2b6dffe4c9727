/* cql_options.c - the options of keyspaces and tables.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "cql/schema/cql_schema.h"

#define STRATEGY_PACKAGE            "org.apache.cassandra.locator."

#define misconfigured(context, ...) sql_fail((context)->error, "F0000", __VA_ARGS__)

enum { DEFAULT_GRACE_S = 864000 };

/* All but the first three tune Cassandra's storage. They change no result, so they are kept only to be shown. */
static const struct {
    const char *name;
    enum cql_kind kind;
} table_options[] = {
    {"comment", CQL_TEXT},
    {"default_time_to_live", CQL_INT},
    {"gc_grace_seconds", CQL_INT},
    {"additional_write_policy", CQL_TEXT},
    {"bloom_filter_fp_chance", CQL_DOUBLE},
    {"caching", CQL_MAP},
    {"compaction", CQL_MAP},
    {"compression", CQL_MAP},
    {"crc_check_chance", CQL_DOUBLE},
    {"dclocal_read_repair_chance", CQL_DOUBLE},
    {"extensions", CQL_MAP},
    {"max_index_interval", CQL_INT},
    {"memtable", CQL_TEXT},
    {"memtable_flush_period_in_ms", CQL_INT},
    {"min_index_interval", CQL_INT},
    {"read_repair", CQL_TEXT},
    {"read_repair_chance", CQL_DOUBLE},
    {"speculative_retry", CQL_TEXT},
};

const struct cql_option *cql_find_option(const struct cql_option *options, size_t count, const char *name)
{
    for (size_t i = 0; i < count; i++)
        if (strcmp(options[i].name, name) == 0) return &options[i];
    return NULL;
}

struct cql_options cql_merge_options(struct arena *arena, struct cql_options old, struct cql_options changes)
{
    struct cql_options merged = {0};
    for (size_t i = 0; i < old.count; i++)
        if (cql_find_option(changes.at, changes.count, old.at[i].name) == NULL)
            *CQL_APPEND(arena, merged.at, merged.count) = old.at[i];
    for (size_t i = 0; i < changes.count; i++) *CQL_APPEND(arena, merged.at, merged.count) = changes.at[i];
    return merged;
}

static bool read_value(struct sql_context *context, const struct cql_option *option, enum cql_kind kind,
                       struct bytes *out)
{
    *out = CQL_NULL;
    if (kind == CQL_MAP ? option->value == NULL
                        : option->value != NULL && (kind == CQL_TEXT || *option->value != 0) &&
                              cql_from_text(context, cql_native(kind), bytes_str(option->value), out))
        return true;
    return sql_fail(context->error, "42601", "Invalid value for property '%s': it must be of type %s", option->name,
                    kind == CQL_MAP ? "map" : cql_native(kind)->name);
}

static bool unknown_option(struct sql_context *context, const struct cql_option *option)
{
    static const char *const lacking[] = {"id",
                                          "allow_auto_snapshot",
                                          "incremental_backups",
                                          "auto_repair",
                                          "transactional_mode",
                                          "fast_path",
                                          "tablets",
                                          "tombstone_gc",
                                          "synchronous_updates",
                                          "paxos_grace_seconds",
                                          "per_partition_rate_limit"};
    for (size_t i = 0; i < ARRAY_COUNT(lacking); i++)
        if (strcmp(option->name, lacking[i]) == 0)
            return sql_fail(context->error, "42601", "The property '%s' is not supported", option->name);
    return sql_fail(context->error, "42601", "Unknown property '%s'", option->name);
}

static bool check_replication(struct sql_context *context, const char *keyspace, struct cql_option *option,
                              int64_t *out_replicas)
{
    const struct cql_option *named = cql_find_option(option->entries, option->entry_count, "class");
    if (named == NULL) return misconfigured(context, "Missing replication strategy class");
    const char *strategy = named->value;
    if (strncmp(strategy, STRATEGY_PACKAGE, strlen(STRATEGY_PACKAGE)) == 0) strategy += strlen(STRATEGY_PACKAGE);
    bool simple = strcmp(strategy, "SimpleStrategy") == 0;
    if (!simple && strcmp(strategy, "NetworkTopologyStrategy") != 0)
        return misconfigured(context, "The replication strategy class '%s' is not supported", named->value);
    struct cql_option *entries = ARENA_ARRAY(context->arena, struct cql_option, option->entry_count);
    size_t count = 1, regions = 0;
    entries[0] = (struct cql_option){"class", arena_printf(context->arena, STRATEGY_PACKAGE "%s", strategy)};
    for (size_t i = 0; i < option->entry_count; i++) {
        const struct cql_option *entry = &option->entries[i];
        bool is_region = cql_names_region(entry->name);
        int64_t factor;
        if (entry == named) continue;
        if (simple && strcmp(entry->name, "replication_factor") != 0)
            return misconfigured(context, "Unrecognized strategy option {%s} passed to %s for keyspace %s", entry->name,
                                 strategy, keyspace);
        if (!bytes_to_i64(bytes_str(entry->value), &factor) || factor < 0)
            return misconfigured(context, "The replication factor must be a non-negative number, not '%s'",
                                 entry->value);
        if (count > 1 && is_region != (regions != 0))
            return misconfigured(context, "Give a factor for the whole cluster or for regions, not both");
        if (is_region && cql_find_option(entries, count, entry->name) != NULL)
            return misconfigured(context, "The data center %s is given twice", entry->name);
        regions += is_region;
        count = 1 + MAX(regions, 1);
        entries[count - 1] = (struct cql_option){is_region ? entry->name
                                                 : simple  ? "replication_factor"
                                                           : CQL_DATA_CENTER,
                                                 entry->value};
        *out_replicas = is_region ? MAX(*out_replicas, factor) : factor;
    }
    if (count == 1) return misconfigured(context, "%s requires a replication_factor", strategy);
    if (regions != 0 && *out_replicas == 0) return misconfigured(context, "No data center has a replica");
    option->entries = entries;
    option->entry_count = count;
    return true;
}

bool cql_check_keyspace_options(struct sql_context *context, const char *keyspace, struct cql_options *options,
                                int64_t *out_replicas)
{
    struct bytes value;
    *out_replicas = -1;
    for (size_t i = 0; i < options->count; i++) {
        struct cql_option *option = &options->at[i];
        bool replication = strcmp(option->name, "replication") == 0;
        bool places = strcmp(option->name, "home") == 0 || strcmp(option->name, "survive") == 0;
        if (!replication && !places && strcmp(option->name, "durable_writes") != 0)
            return unknown_option(context, option);
        if (!read_value(context, option,
                        replication ? CQL_MAP
                        : places    ? CQL_TEXT
                                    : CQL_BOOLEAN,
                        &value) ||
            (replication && !check_replication(context, keyspace, option, out_replicas)))
            return false;
    }
    return *out_replicas >= 0 || misconfigured(context, "Missing mandatory option 'replication'");
}

int64_t cql_replication_factor(const struct cql_keyspace *keyspace)
{
    const struct cql_option *option = cql_find_option(keyspace->options.at, keyspace->options.count, "replication");
    int64_t factor, highest = 0;
    for (size_t i = 0; option != NULL && i < option->entry_count; i++)
        if (bytes_to_i64(bytes_str(option->entries[i].value), &factor)) highest = MAX(highest, factor);
    return highest;
}

bool cql_check_table_options(struct sql_context *context, struct cql_table *table)
{
    table->default_ttl = 0;
    table->grace_s = DEFAULT_GRACE_S;
    for (size_t i = 0; i < table->options.count; i++) {
        const struct cql_option *option = &table->options.at[i];
        struct bytes value;
        if (strcmp(option->name, "cdc") == 0) {
            if (option->value != NULL && strcmp(option->value, "false") == 0) continue;
            return sql_unsupported(context->error, "cdc");
        }
        size_t known = 0;
        while (known < ARRAY_COUNT(table_options) && strcmp(table_options[known].name, option->name) != 0) known++;
        if (known == ARRAY_COUNT(table_options)) return unknown_option(context, option);
        if (!read_value(context, option, table_options[known].kind, &value)) return false;
        if (strcmp(option->name, "compaction") == 0 &&
            cql_find_option(option->entries, option->entry_count, "class") == NULL)
            return misconfigured(context, "Missing sub-option 'class' for the 'compaction' option");
        if (table_options[known].kind == CQL_INT && cql_integer(value) < 0)
            return misconfigured(context, "%s must be greater than or equal to 0", option->name);
        if (strcmp(option->name, "default_time_to_live") == 0) table->default_ttl = cql_integer(value);
        if (strcmp(option->name, "gc_grace_seconds") == 0) table->grace_s = cql_integer(value);
    }
    if (table->default_ttl > CQL_TTL_MAX)
        return misconfigured(context, "default_time_to_live must be less than or equal to %d", CQL_TTL_MAX);
    if (table->default_ttl != 0 && table->base != NULL)
        return cql_invalid(
            context->error,
            "Cannot set default_time_to_live for a materialized view: its rows expire with those of its base table");
    return table->default_ttl == 0 || !table->has_counters ||
           cql_invalid(context->error, "Cannot set default_time_to_live on a table with counters");
}
