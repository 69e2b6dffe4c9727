/* sql_settings.c - the settings of one SQL session.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/sql_settings.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/release.h"
#include "scalar/value/value.h"
#include "sql/catalog/authorization.h"
#include "sql/catalog/setting_sources.h"

enum { USER_SETTINGS_MAX = 1000, SETTING_BYTES_MAX = 1 << 16, NORMAL_BYTES = 80 };

enum setting_kind {
    KIND_FIXED,
    KIND_FRACTION,
    KIND_SEARCH_CONFIGURATION,
    KIND_TEXT,
    KIND_BOOL,
    KIND_INTEGER,
    KIND_DURATION,
    KIND_MEMORY,
    KIND_CHOICE,
    KIND_ZONE,
    KIND_DATE_STYLE,
    KIND_LEVEL
};

struct definition {
    const char *name;
    enum setting_kind kind;
    const char *initial;
    /* Separated by '|'. Of KIND_CHOICE: all that is allowed. Of KIND_TEXT and KIND_BOOL, if given: what Cairn supports. */
    const char *choices;
    bool reported; /* to the client, by ParameterStatus */
    int64_t min, max;
    enum setting_class class; /* of one that is not KIND_FIXED */
};

#define ISOLATION_LEVELS "read uncommitted|read committed|repeatable read|serializable"

/* By name. Those that only tune PostgreSQL's own storage or planner are accepted, because they change no result. */
static const struct definition definitions[] = {
    {"application_name", KIND_TEXT, "", .reported = true},
    {"array_nulls", KIND_BOOL, "on", "on"},
    {"autovacuum", KIND_FIXED, "off"},
    {"backslash_quote", KIND_TEXT, "safe_encoding", "safe_encoding|on"},
    {"block_size", KIND_FIXED, "8192"},
    {"bytea_output", KIND_CHOICE, "hex", "escape|hex"},
    {"cairn.as_of", KIND_TEXT, ""},
    {"cairn.bulk_threshold", KIND_MEMORY, "4MB", .min = -1, .max = 65536},
    {"cairn.consistency", KIND_LEVEL, "strong"},
    {"cairn.cache_tables", KIND_CHOICE, "auto", "auto|always|never"},
    {"cairn.distribute", KIND_CHOICE, "auto", "auto|always|never"},
    {"cairn.distributed_joins", KIND_CHOICE, "auto", "auto|broadcast|shuffle"},
    {"cairn.login", KIND_FIXED, ""},
    {"cairn.repeat_lost_tasks", KIND_BOOL, "off"},
    {"cairn.show_own_schema", KIND_BOOL, "off"},
    {"cairn.statement_memory", KIND_MEMORY, "512MB", .min = 64, .max = INT32_MAX},
    {"check_function_bodies", KIND_BOOL, "on"},
    {"client_encoding", KIND_TEXT, "UTF8", "UTF8|SQL_ASCII", .reported = true},
    {"client_min_messages", KIND_CHOICE, "notice",
     "debug5|debug4|debug3|debug2|debug1|debug|log|info|notice|warning|error"},
    {"cluster_name", KIND_FIXED, ""},
    {"constraint_exclusion", KIND_CHOICE, "partition", "partition|on|off"},
    {"cpu_index_tuple_cost", KIND_TEXT, "0.005"},
    {"cpu_operator_cost", KIND_TEXT, "0.0025"},
    {"cpu_tuple_cost", KIND_TEXT, "0.01"},
    {"cursor_tuple_fraction", KIND_TEXT, "0.1"},
    {"data_directory_mode", KIND_FIXED, "0700"},
    {"DateStyle", KIND_DATE_STYLE, "ISO, MDY", .reported = true},
    {"deadlock_timeout", KIND_DURATION, "1s", .min = 1, .max = INT32_MAX, .class = SETTING_GRANTED},
    {"default_statistics_target", KIND_INTEGER, "100", .min = 1, .max = 10000},
    {"default_table_access_method", KIND_TEXT, "heap", "heap"},
    {"default_tablespace", KIND_TEXT, "", "|pg_default"},
    {"default_text_search_config", KIND_SEARCH_CONFIGURATION, "pg_catalog.english"},
    {"default_toast_compression", KIND_CHOICE, "pglz", "pglz|lz4"},
    {"default_transaction_deferrable", KIND_BOOL, "off"},
    {"default_transaction_isolation", KIND_CHOICE, "read committed", ISOLATION_LEVELS},
    {"default_transaction_read_only", KIND_BOOL, "off", .reported = true},
    {"default_with_oids", KIND_BOOL, "off", "off"},
    {"effective_cache_size", KIND_MEMORY, "4GB", .min = 8, .max = INT32_MAX},
    {"effective_io_concurrency", KIND_INTEGER, "1", .max = 1000},
    {"enable_bitmapscan", KIND_BOOL, "on"},
    {"enable_gathermerge", KIND_BOOL, "on"},
    {"enable_hashagg", KIND_BOOL, "on"},
    {"enable_hashjoin", KIND_BOOL, "on"},
    {"enable_incremental_sort", KIND_BOOL, "on"},
    {"enable_indexonlyscan", KIND_BOOL, "on"},
    {"enable_indexscan", KIND_BOOL, "on"},
    {"enable_material", KIND_BOOL, "on"},
    {"enable_memoize", KIND_BOOL, "on"},
    {"enable_mergejoin", KIND_BOOL, "on"},
    {"enable_nestloop", KIND_BOOL, "on"},
    {"enable_parallel_append", KIND_BOOL, "on"},
    {"enable_parallel_hash", KIND_BOOL, "on"},
    {"enable_partition_pruning", KIND_BOOL, "on"},
    {"enable_partitionwise_aggregate", KIND_BOOL, "off"},
    {"enable_partitionwise_join", KIND_BOOL, "off"},
    {"enable_seqscan", KIND_BOOL, "on"},
    {"enable_sort", KIND_BOOL, "on"},
    {"enable_tidscan", KIND_BOOL, "on"},
    {"escape_string_warning", KIND_BOOL, "on"},
    {"extra_float_digits", KIND_INTEGER, "1", .min = -15, .max = 3},
    {"force_parallel_mode", KIND_CHOICE, "off", "off|on|regress"},
    {"from_collapse_limit", KIND_INTEGER, "8", .min = 1, .max = INT32_MAX},
    {"fsync", KIND_FIXED, "on"},
    {"geqo", KIND_BOOL, "on"},
    {"geqo_threshold", KIND_INTEGER, "12", .min = 2, .max = INT32_MAX},
    {"hash_mem_multiplier", KIND_TEXT, "2"},
    {"hnsw.ef_search", KIND_INTEGER, "40", .min = 1, .max = 1000},
    {"idle_in_transaction_session_timeout", KIND_DURATION, "0", .max = INT32_MAX},
    {"idle_session_timeout", KIND_DURATION, "0", .max = INT32_MAX},
    {"in_hot_standby", KIND_FIXED, "off", .reported = true},
    {"integer_datetimes", KIND_FIXED, "on", .reported = true},
    {"IntervalStyle", KIND_CHOICE, "postgres", "postgres|postgres_verbose|sql_standard|iso_8601", .reported = true},
    {"is_superuser", KIND_FIXED, "on", .reported = true},
    {"ivfflat.probes", KIND_INTEGER, "1", .min = 1, .max = 32768},
    {"jit", KIND_BOOL, "off"},
    {"jit_above_cost", KIND_TEXT, "100000"},
    {"join_collapse_limit", KIND_INTEGER, "8", .min = 1, .max = INT32_MAX},
    {"lc_collate", KIND_FIXED, "C"},
    {"lc_ctype", KIND_FIXED, "C"},
    {"lc_messages", KIND_TEXT, "C", .class = SETTING_GRANTED},
    {"lc_monetary", KIND_TEXT, "C", "C|POSIX"},
    {"lc_numeric", KIND_TEXT, "C", "C|POSIX"},
    {"lc_time", KIND_TEXT, "C", "C|POSIX"},
    {"lock_timeout", KIND_DURATION, "0", .max = INT32_MAX},
    {"log_min_duration_statement", KIND_TEXT, "-1", "-1", .class = SETTING_GRANTED},
    {"log_statement", KIND_TEXT, "none", "none", .class = SETTING_GRANTED},
    {"maintenance_work_mem", KIND_MEMORY, "64MB", .min = 1024, .max = INT32_MAX},
    {"max_connections", KIND_FIXED, "100"},
    {"max_function_args", KIND_FIXED, "100"},
    {"max_identifier_length", KIND_FIXED, "63"},
    {"max_index_keys", KIND_FIXED, "32"},
    {"max_parallel_maintenance_workers", KIND_INTEGER, "0", .max = 1024},
    {"max_parallel_workers", KIND_INTEGER, "0", .max = 1024},
    {"max_parallel_workers_per_gather", KIND_INTEGER, "0", .max = 1024},
    {"max_prepared_transactions", KIND_FIXED, "0"},
    {"max_replication_slots", KIND_FIXED, "64"},
    {"max_wal_senders", KIND_FIXED, "64"},
    {"min_parallel_index_scan_size", KIND_MEMORY, "512kB", .max = INT32_MAX},
    {"min_parallel_table_scan_size", KIND_MEMORY, "8MB", .max = INT32_MAX},
    {"parallel_leader_participation", KIND_BOOL, "on"},
    {"parallel_setup_cost", KIND_TEXT, "1000"},
    {"parallel_tuple_cost", KIND_TEXT, "0.1"},
    {"password_encryption", KIND_TEXT, "scram-sha-256", "scram-sha-256"},
    {"pg_trgm.similarity_threshold", KIND_FRACTION, "0.3"},
    {"pg_trgm.strict_word_similarity_threshold", KIND_FRACTION, "0.5"},
    {"pg_trgm.word_similarity_threshold", KIND_FRACTION, "0.6"},
    {"plan_cache_mode", KIND_CHOICE, "auto", "auto|force_generic_plan|force_custom_plan"},
    {"quote_all_identifiers", KIND_BOOL, "off", "off"},
    {"random_page_cost", KIND_TEXT, "4"},
    {"restrict_nonsystem_relation_kind", KIND_TEXT, ""},
    {"role", KIND_TEXT, "none"},
    {"row_security", KIND_BOOL, "on"},
    {"search_path", KIND_TEXT, "\"$user\", public"},
    {"seq_page_cost", KIND_TEXT, "1"},
    {"server_encoding", KIND_FIXED, "UTF8", .reported = true},
    {"server_version", KIND_FIXED, "15.0 (Cairn " CAIRN_VERSION ")", .reported = true},
    {"server_version_num", KIND_FIXED, "150000"},
    {"session_authorization", KIND_FIXED, "", .reported = true},
    {"session_replication_role", KIND_CHOICE, "origin", "origin|replica|local", .class = SETTING_GRANTED},
    {"shared_preload_libraries", KIND_FIXED, ""},
    {"standard_conforming_strings", KIND_BOOL, "on", "on", .reported = true},
    {"statement_timeout", KIND_DURATION, "0", .max = INT32_MAX},
    {"superuser_reserved_connections", KIND_FIXED, "0"},
    {"synchronize_seqscans", KIND_BOOL, "on"},
    {"synchronous_commit", KIND_CHOICE, "on", "local|remote_write|remote_apply|on|off"},
    {"temp_buffers", KIND_MEMORY, "8MB", .min = 800, .max = INT32_MAX},
    {"temp_tablespaces", KIND_TEXT, "", "|pg_default"},
    {"TimeZone", KIND_ZONE, "UTC", .reported = true},
    {"timezone_abbreviations", KIND_TEXT, "Default", "Default"},
    {"transaction_deferrable", KIND_BOOL, NULL}, /* NULL: as the setting default_NAME */
    {"transaction_isolation", KIND_CHOICE, NULL, ISOLATION_LEVELS},
    {"transaction_read_only", KIND_BOOL, NULL},
    {"transform_null_equals", KIND_BOOL, "off", "off"},
    {"vacuum_cost_delay", KIND_DURATION, "0", .max = 100},
    {"wal_level", KIND_FIXED, "logical"},
    {"work_mem", KIND_MEMORY, "4MB", .min = 64, .max = INT32_MAX},
    {"xmlbinary", KIND_CHOICE, "base64", "base64|hex"},
    {"xmloption", KIND_CHOICE, "content", "content|document"},
};

/* A NULL text is not set, and the next lower scope shows through. */
struct setting_value {
    char *name;
    char *texts[SETTING_LOCAL + 1]; /* by scope */
    enum setting_source source;     /* of the startup value */
};

struct setting_undo {
    size_t position; /* in values */
    char *txn, *local;
};

struct unit {
    const char *name;
    double factor;
};
/* Largest first. */
static const struct unit time_units[] = {
    {"d", 86400000}, {"h", 3600000}, {"min", 60000}, {"s", 1000}, {"ms", 1}, {"us", 0.001}, {0}};
static const struct unit memory_units[] = {{"TB", 1 << 30}, {"GB", 1 << 20},   {"MB", 1024},
                                           {"kB", 1},       {"B", 1.0 / 1024}, {0}};
static const struct unit no_units[] = {{"", 1}, {0}};

static const struct definition *find_definition(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(definitions); i++)
        if (strcasecmp(definitions[i].name, name) == 0) return &definitions[i];
    return NULL;
}

enum setting_class sql_settings_class(const char *name)
{
    const struct definition *definition = find_definition(name);
    if (definition != NULL) return definition->kind == KIND_FIXED ? SETTING_FIXED : definition->class;
    return strcasecmp(name, "plpgsql.variable_conflict") == 0 ? SETTING_GRANTED : SETTING_OF_USERS;
}

static struct setting_value *find_value(const struct sql_settings *settings, const char *name)
{
    for (size_t i = 0; i < settings->value_count; i++)
        if (strcasecmp(settings->values[i].name, name) == 0) return &settings->values[i];
    return NULL;
}

const char *sql_settings_get(const struct sql_settings *settings, const char *name, const char **out_name)
{
    const struct definition *definition = find_definition(name);
    const struct setting_value *value = find_value(settings, name);
    if (out_name != NULL) *out_name = definition != NULL ? definition->name : name;
    for (int scope = SETTING_LOCAL; value != NULL && scope >= SETTING_STARTUP; scope--)
        if (value->texts[scope] != NULL) return value->texts[scope];
    if (definition == NULL) return value != NULL ? "" : NULL;
    if (definition->initial != NULL) return definition->initial;
    char default_name[NORMAL_BYTES];
    snprintf(default_name, sizeof default_name, "default_%s", definition->name);
    return sql_settings_get(settings, default_name, NULL);
}

static bool parse_quantity(const char *text, const struct unit *units, int64_t *out)
{
    char *end;
    double number = strtod(text, &end);
    if (end == text) return false;
    while (*end == ' ') end++;
    while (*end != 0 && units->name != NULL && strcmp(units->name, end) != 0) units++;
    if (units->name == NULL) return false;
    number = rint(*end != 0 ? number * units->factor : number);
    if (!(fabs(number) < 1e15)) return false;
    *out = (int64_t)number;
    return true;
}

static int64_t quantity_of(const struct sql_settings *settings, const char *name, const struct unit *units)
{
    int64_t number = 0;
    ASSERT(parse_quantity(sql_settings_get(settings, name, NULL), units, &number));
    return number;
}

static uint64_t duration_ns(const struct sql_settings *settings, const char *name)
{
    return (uint64_t)quantity_of(settings, name, time_units) * NS_PER_MS;
}

static bool has_value(const struct sql_settings *settings, const char *name, const char *value)
{
    return strcmp(sql_settings_get(settings, name, NULL), value) == 0;
}

/* In the order of their enums. */
static const char *const date_styles[] = {"ISO", "SQL", "Postgres", "German"};
static const char *const date_orders[] = {"MDY", "DMY", "YMD"};
static const char *const interval_styles[] = {"postgres", "postgres_verbose", "sql_standard", "iso_8601"};

static struct text_style style_of(const struct sql_settings *settings)
{
    struct text_style style = {.escapes_bytea = has_value(settings, "bytea_output", "escape")};
    const char *dates = sql_settings_get(settings, "DateStyle", NULL),
               *intervals = sql_settings_get(settings, "IntervalStyle", NULL);
    for (size_t i = 0; i < ARRAY_COUNT(date_styles); i++)
        if (strstr(dates, date_styles[i]) != NULL) style.dates = (uint8_t)i;
    for (size_t i = 0; i < ARRAY_COUNT(date_orders); i++)
        if (strstr(dates, date_orders[i]) != NULL) style.date_order = (uint8_t)i;
    for (size_t i = 0; i < ARRAY_COUNT(interval_styles); i++)
        if (strcmp(intervals, interval_styles[i]) == 0) style.intervals = (uint8_t)i;
    return style;
}

static void derive(struct sql_settings *settings)
{
    const char *zone = sql_settings_get(settings, "TimeZone", NULL);
    if (strcmp(zone, settings->time_zone.name) != 0) time_zone_find(bytes_str(zone), &settings->time_zone);
    settings->search_path = sql_settings_get(settings, "search_path", NULL);
    settings->as_of = sql_settings_get(settings, "cairn.as_of", NULL);
    settings->extra_float_digits = (int)quantity_of(settings, "extra_float_digits", no_units);
    settings->role = has_value(settings, "role", "none") ? NULL : sql_settings_get(settings, "role", NULL);
    const char *login = sql_settings_get(settings, "cairn.login", NULL),
               *user = sql_settings_get(settings, "session_authorization", NULL);
    if (settings->role == NULL && *login != 0 && strcmp(login, user) != 0) settings->role = user;
    settings->style = style_of(settings);
    settings->statement_timeout_ns = duration_ns(settings, "statement_timeout");
    settings->lock_timeout_ns = duration_ns(settings, "lock_timeout");
    settings->idle_in_transaction_timeout_ns = duration_ns(settings, "idle_in_transaction_session_timeout");
    settings->idle_session_timeout_ns = duration_ns(settings, "idle_session_timeout");
    settings->isolation = has_value(settings, "transaction_isolation", "serializable")      ? SQL_SERIALIZABLE
                          : has_value(settings, "transaction_isolation", "repeatable read") ? SQL_REPEATABLE_READ
                                                                                            : SQL_READ_COMMITTED;
    settings->as_replica = has_value(settings, "session_replication_role", "replica");
    settings->read_only = has_value(settings, "transaction_read_only", "on");
    settings->warnings = !has_value(settings, "client_min_messages", "error");
    settings->notices = settings->warnings && !has_value(settings, "client_min_messages", "warning");
    level_parse(bytes_str(sql_settings_get(settings, "cairn.consistency", NULL)), &settings->level, NULL);
    settings->bulk_threshold_bytes = quantity_of(settings, "cairn.bulk_threshold", memory_units) * 1024;
    struct query_settings *query = &settings->query;
    query->memory_bytes_max = (size_t)quantity_of(settings, "cairn.statement_memory", memory_units) << 10;
    query->hash_join_disabled = has_value(settings, "enable_hashjoin", "off");
    query->nested_loop_disabled = has_value(settings, "enable_nestloop", "off");
    query->table_scan_disabled = has_value(settings, "enable_seqscan", "off");
    query->index_scan_disabled = has_value(settings, "enable_indexscan", "off");
    query->distribute = has_value(settings, "cairn.distribute", "always")  ? DISTRIBUTE_ALWAYS
                        : has_value(settings, "cairn.distribute", "never") ? DISTRIBUTE_NEVER
                                                                           : DISTRIBUTE_AUTO;
    query->distributed_joins = has_value(settings, "cairn.distributed_joins", "broadcast") ? JOINS_BROADCAST
                               : has_value(settings, "cairn.distributed_joins", "shuffle") ? JOINS_SHUFFLE
                                                                                           : JOINS_AUTO;
    query->cache_tables = has_value(settings, "cairn.cache_tables", "always")  ? CACHE_ALWAYS
                          : has_value(settings, "cairn.cache_tables", "never") ? CACHE_NEVER
                                                                               : CACHE_AUTO;
    uint8_t switches[] = {(uint8_t)query->distribute,
                          (uint8_t)query->cache_tables,
                          (uint8_t)query->distributed_joins,
                          query->hash_join_disabled,
                          query->nested_loop_disabled,
                          query->table_scan_disabled,
                          query->index_scan_disabled,
                          (uint8_t)settings->extra_float_digits,
                          settings->style.dates,
                          settings->style.date_order,
                          settings->style.intervals,
                          settings->style.escapes_bytea};
    settings->plan_hash = hash64(bytes_str(settings->search_path),
                                 hash64(bytes_str(zone), hash64(bytes_of(switches, sizeof switches), 0)));
    settings->reports_due = true;
}

void sql_settings_init(struct sql_settings *settings)
{
    *settings = (struct sql_settings){0};
    derive(settings);
}

void sql_settings_deinit(struct sql_settings *settings)
{
    sql_settings_end_transaction(settings);
    for (size_t i = 0; i < settings->value_count; i++) {
        mem_free(settings->values[i].name);
        for (int scope = SETTING_STARTUP; scope <= SETTING_LOCAL; scope++) mem_free(settings->values[i].texts[scope]);
    }
    mem_free(settings->values);
}

/* Copies the choice that `value` names, in its usual case. */
static bool choose(const char *choices, const char *value, char *out)
{
    for (const char *choice = choices;; choice++) {
        size_t length = strcspn(choice, "|");
        if (length == strlen(value) && strncasecmp(choice, value, length) == 0) {
            snprintf(out, NORMAL_BYTES, "%.*s", (int)length, choice);
            return true;
        }
        choice += length;
        if (*choice == 0) return false;
    }
}

static bool invalid_value(const struct definition *definition, const char *value, struct sql_error *err)
{
    return sql_fail(err, "22023", "invalid value for parameter \"%s\": \"%s\"", definition->name, value);
}

static bool unsupported_value(const struct definition *definition, const char *value, struct sql_error *err)
{
    sql_error_set(err, "0A000", "the value \"%s\" of parameter \"%s\" is not supported", value, definition->name);
    return sql_hint(err, "Use \"%s\".", definition->initial);
}

static bool normalise_quantity(const struct definition *definition, const char *value, char *out, struct sql_error *err)
{
    const struct unit *unit = definition->kind == KIND_DURATION ? time_units
                              : definition->kind == KIND_MEMORY ? memory_units
                                                                : no_units;
    int64_t number;
    if (!parse_quantity(value, unit, &number)) return invalid_value(definition, value, err);
    if (number < definition->min || number > definition->max)
        return sql_fail(err, "22023",
                        "%" PRId64 " is outside the valid range for parameter \"%s\" (%" PRId64 " .. %" PRId64 ")",
                        number, definition->name, definition->min, definition->max);
    while (number % (int64_t)unit->factor != 0) unit++;
    snprintf(out, NORMAL_BYTES, "%" PRId64 "%s", number / (int64_t)unit->factor, number != 0 ? unit->name : "");
    return true;
}

/* A value may name only the style or only the order, and the other then stays as it is in `style`. */
static bool normalise_date_style(const struct definition *definition, struct text_style style, const char *value,
                                 char *out, struct sql_error *err)
{
    int dates = -1, order = -1;
    for (const char *at = value + strspn(value, ", "); *at != 0; at += strspn(at, ", ")) {
        char word[NORMAL_BYTES];
        size_t length = strcspn(at, ", ");
        snprintf(word, sizeof word, "%.*s", (int)length, at);
        at += length;
        int named_dates = -1;
        int named_order = choose("mdy|us|noneuro|noneuropean", word, out) ? ORDER_MDY
                          : choose("dmy|euro|european", word, out)        ? ORDER_DMY
                          : choose("ymd", word, out)                      ? ORDER_YMD
                                                                          : -1;
        for (size_t i = 0; i < ARRAY_COUNT(date_styles); i++)
            if (strcasecmp(word, date_styles[i]) == 0) named_dates = (int)i;
        int *field = named_dates >= 0 ? &dates : &order, named = MAX(named_dates, named_order);
        if (strcasecmp(word, "default") == 0) style = (struct text_style){0};
        else if (named < 0 || (*field >= 0 && *field != named)) return invalid_value(definition, value, err);
        else *field = named;
    }
    if (order < 0) order = dates == DATES_GERMAN ? ORDER_DMY : style.date_order;
    snprintf(out, NORMAL_BYTES, "%s, %s", date_styles[dates >= 0 ? dates : style.dates], date_orders[order]);
    return true;
}

/* Points *value at its usual spelling, which may lie in `buffer`. */
static bool normalise_typed(const struct definition *definition, const char *given, char *out, struct sql_error *err)
{
    struct arena arena = {0};
    struct sql_context context = {&arena, err};
    bool is_fraction = definition->kind == KIND_FRACTION;
    struct value value;
    bool ok = value_from_text(&context, is_fraction ? TYPE_FLOAT8 : TYPE_REGCONFIG, -1, bytes_str(given), &value) &&
              (!is_fraction || (value.f >= 0 && value.f <= 1));
    if (ok && is_fraction) snprintf(out, NORMAL_BYTES, "%g", value.f);
    else if (ok) snprintf(out, NORMAL_BYTES, "pg_catalog.%s", value_describe(&context, TYPE_REGCONFIG, value));
    arena_deinit(&arena);
    return ok || invalid_value(definition, given, err);
}

static bool normalise(const struct sql_settings *settings, const struct definition *definition, const char **value,
                      char *buffer, struct sql_error *err)
{
    const char *given = *value;
    struct time_zone zone;
    struct level level;
    struct error cause;
    *value = buffer;
    switch (definition->kind) {
    case KIND_INTEGER:
    case KIND_DURATION:
    case KIND_MEMORY: return normalise_quantity(definition, given, buffer, err);
    case KIND_DATE_STYLE: return normalise_date_style(definition, settings->style, given, buffer, err);
    case KIND_CHOICE: return choose(definition->choices, given, buffer) || invalid_value(definition, given, err);
    case KIND_FRACTION:
    case KIND_SEARCH_CONFIGURATION: return normalise_typed(definition, given, buffer, err);
    case KIND_ZONE:
        if (!time_zone_find(bytes_str(given), &zone)) return invalid_value(definition, given, err);
        snprintf(buffer, NORMAL_BYTES, "%s", zone.name);
        return true;
    case KIND_LEVEL:
        if (level_parse(bytes_str(given), &level, &cause) != ST_OK ||
            level_given(REPLICATION_RAFT, &level, &cause) != ST_OK) {
            invalid_value(definition, given, err);
            return sql_detail(err, "%s", cause.text);
        }
        level_show(&level, buffer);
        return true;
    case KIND_BOOL:
        if (choose("on|true|t|yes|y|1", given, buffer)) given = "on";
        else if (choose("off|false|f|no|n|0", given, buffer)) given = "off";
        else return sql_fail(err, "22023", "parameter \"%s\" requires a Boolean value", definition->name);
        break;
    case KIND_FIXED:
    case KIND_TEXT:
        if (strcmp(definition->name, "client_encoding") == 0 && choose("utf-8|'utf-8'|utf_8|unicode", given, buffer))
            given = "UTF8";
        break;
    }
    if (definition->choices != NULL)
        return choose(definition->choices, given, buffer) || unsupported_value(definition, given, err);
    *value = given;
    return true;
}

static bool check_timing(const struct sql_settings *settings, const char *name, const char *value,
                         struct sql_error *err)
{
    if (!settings->transaction_started || value == NULL || has_value(settings, name, value)) return true;
    if (strcmp(name, "transaction_isolation") == 0)
        return sql_fail(err, "25001", "SET TRANSACTION ISOLATION LEVEL must be called before any query");
    if (strcmp(name, "transaction_read_only") == 0 && strcmp(value, "off") == 0)
        return sql_fail(err, "25001", "transaction read-write mode must be set before any query");
    if (strcmp(name, "cairn.as_of") == 0 || strcmp(name, "cairn.consistency") == 0)
        return sql_fail(err, "25001", "%s must be set before any query of the transaction", name);
    return true;
}

static char *copy_or_null(const char *text) { return text != NULL ? mem_strdup(text) : NULL; }

static void store(struct sql_settings *settings, const char *name, const char *text, enum setting_scope scope)
{
    char *copy = copy_or_null(text);
    struct setting_value *value = find_value(settings, name);
    if (value == NULL) {
        settings->values = mem_realloc(settings->values, (settings->value_count + 1) * sizeof *value);
        value = &settings->values[settings->value_count++];
        *value = (struct setting_value){.name = mem_strdup(name)};
    }
    if (scope != SETTING_STARTUP) {
        size_t count = settings->undo_count++;
        if ((count & (count - 1)) == 0)
            settings->undo = mem_realloc(settings->undo, (2 * count + 1) * sizeof *settings->undo);
        settings->undo[count] = (struct setting_undo){(size_t)(value - settings->values),
                                                      copy_or_null(value->texts[SETTING_SESSION]),
                                                      value->texts[SETTING_LOCAL]};
        value->texts[SETTING_LOCAL] = NULL;
    }
    if (scope == SETTING_STARTUP) value->source = SOURCE_CLIENT;
    mem_free(value->texts[scope]);
    value->texts[scope] = copy;
}

bool sql_settings_set(struct sql_settings *settings, const char *name, const char *value, enum setting_scope scope,
                      struct sql_error *err)
{
    const struct definition *definition = find_definition(name);
    char buffer[NORMAL_BYTES];
    if (value != NULL && strlen(value) > SETTING_BYTES_MAX)
        return sql_fail(err, "54000", "the value of parameter \"%s\" is longer than %d bytes", name, SETTING_BYTES_MAX);
    if (definition == NULL) {
        if (strchr(name, '.') == NULL || strncasecmp(name, "cairn.", 6) == 0 || strlen(name) > 255)
            return sql_fail(err, "42704", "unrecognized configuration parameter \"%s\"", name);
        if (strcasecmp(name, "plpgsql.extra_errors") == 0 && value != NULL && *value != 0 &&
            strcasecmp(value, "none") != 0)
            return sql_unsupported(err, "plpgsql.extra_errors");
        if (settings->value_count >= USER_SETTINGS_MAX && find_value(settings, name) == NULL)
            return sql_fail(err, "54000", "a session can have at most %d settings", USER_SETTINGS_MAX);
    } else {
        name = definition->name;
        bool set_at_login = scope == SETTING_STARTUP &&
                            choose("session_authorization|cairn.login|is_superuser|max_connections", name, buffer);
        if (definition->kind == KIND_FIXED && !set_at_login)
            return sql_fail(err, "55P02", "parameter \"%s\" cannot be changed", name);
        if (value != NULL && !normalise(settings, definition, &value, buffer, err)) return false;
        if (!check_timing(settings, name, value, err)) return false;
        if (definition->initial == NULL) scope = SETTING_LOCAL;
    }
    if (value == NULL && scope == SETTING_LOCAL) { /* SET LOCAL x TO DEFAULT must hide the session's value */
        const struct setting_value *current = find_value(settings, name);
        if (current != NULL && current->texts[SETTING_STARTUP] != NULL) value = current->texts[SETTING_STARTUP];
        else value = definition != NULL ? definition->initial : "";
    }
    store(settings, name, value, scope);
    derive(settings);
    return true;
}

void sql_settings_authorize(struct sql_settings *settings, const char *user, enum setting_scope scope)
{
    store(settings, "session_authorization", user != NULL ? user : sql_settings_get(settings, "cairn.login", NULL),
          scope);
    store(settings, "role", "none", scope);
    derive(settings);
}

void sql_settings_reset_all(struct sql_settings *settings)
{
    for (size_t i = 0; i < settings->value_count; i++)
        if (strncmp(settings->values[i].name, "transaction_", 12) != 0 &&
            strcmp(settings->values[i].name, "role") != 0 &&
            strcmp(settings->values[i].name, "session_authorization") != 0)
            store(settings, settings->values[i].name, NULL, SETTING_SESSION);
    derive(settings);
}

bool sql_settings_is_local(const struct sql_settings *settings, const char *name)
{
    const struct setting_value *value = find_value(settings, name);
    return value != NULL && value->texts[SETTING_LOCAL] != NULL;
}

bool sql_settings_takes_names(const char *name) { return strcasecmp(name, "search_path") == 0; }

void sql_settings_roll_back(struct sql_settings *settings, size_t undo_count)
{
    if (settings->undo_count <= undo_count) return;
    while (settings->undo_count > undo_count) {
        struct setting_undo *undo = &settings->undo[--settings->undo_count];
        char **texts = settings->values[undo->position].texts;
        mem_free(texts[SETTING_SESSION]);
        mem_free(texts[SETTING_LOCAL]);
        texts[SETTING_SESSION] = undo->txn;
        texts[SETTING_LOCAL] = undo->local;
    }
    derive(settings);
}

void sql_settings_end_transaction(struct sql_settings *settings)
{
    settings->transaction_started = false;
    if (settings->undo == NULL) return;
    for (size_t i = 0; i < settings->undo_count; i++) {
        char **local = &settings->values[settings->undo[i].position].texts[SETTING_LOCAL];
        mem_free(*local);
        *local = NULL;
        mem_free(settings->undo[i].txn);
        mem_free(settings->undo[i].local);
    }
    mem_free(settings->undo);
    settings->undo = NULL;
    settings->undo_count = 0;
    derive(settings);
}

bool sql_settings_next_report(struct sql_settings *settings, const char **out_name, const char **out_value)
{
    size_t slot = 0;
    for (size_t i = 0; settings->reports_due && i < ARRAY_COUNT(definitions); i++) {
        if (!definitions[i].reported) continue;
        ASSERT(slot < ARRAY_COUNT(settings->reported));
        *out_value = sql_settings_get(settings, definitions[i].name, out_name);
        uint64_t hash = hash64(bytes_str(*out_value), 0), *told = &settings->reported[slot++];
        if (*told == hash) continue;
        *told = hash;
        return true;
    }
    settings->reports_due = false;
    return false;
}

bool sql_settings_at(const struct sql_settings *settings, size_t index, struct setting_description *out)
{
    if (index >= ARRAY_COUNT(definitions)) return false;
    const struct definition *definition = &definitions[index];
    enum setting_kind kind = definition->kind;
    out->value = sql_settings_get(settings, definition->name, &out->name);
    out->default_value = definition->initial != NULL ? definition->initial : out->value;
    out->type = kind == KIND_BOOL                                                      ? "bool"
                : kind == KIND_CHOICE                                                  ? "enum"
                : kind == KIND_INTEGER || kind == KIND_DURATION || kind == KIND_MEMORY ? "integer"
                                                                                       : "string";
    out->choices = kind == KIND_CHOICE ? definition->choices : NULL;
    out->unit = kind == KIND_DURATION ? "ms" : kind == KIND_MEMORY ? "kB" : NULL;
    out->amount = 0;
    if (out->unit != NULL)
        out->amount = quantity_of(settings, definition->name, kind == KIND_DURATION ? time_units : memory_units);
    out->min = definition->min;
    out->max = definition->max;
    out->fixed = kind == KIND_FIXED;
    const struct setting_value *value = find_value(settings, definition->name);
    out->changed = !out->fixed && value != NULL &&
                   (value->texts[SETTING_SESSION] != NULL || value->texts[SETTING_LOCAL] != NULL);
    return true;
}

bool sql_settings_has_startup_value(const struct sql_settings *settings, const char *name)
{
    const struct setting_value *value = find_value(settings, name);
    return value != NULL && value->texts[SETTING_STARTUP] != NULL;
}

bool sql_settings_set_stored(struct sql_settings *settings, const char *name, const char *value,
                             enum setting_source source, struct sql_error *err)
{
    if (!sql_settings_set(settings, name, value, SETTING_STARTUP, err)) return false;
    find_value(settings, name)->source = source;
    return true;
}

const char *sql_settings_next_of_client(const struct sql_settings *settings, size_t *position)
{
    while (*position < settings->value_count) {
        const struct setting_value *value = &settings->values[(*position)++];
        if (value->source == SOURCE_CLIENT && value->texts[SETTING_STARTUP] != NULL) return value->name;
    }
    return NULL;
}

void sql_settings_forget_source(struct sql_settings *settings, enum setting_source source)
{
    for (size_t i = 0; i < settings->value_count; i++)
        if (settings->values[i].source == source) store(settings, settings->values[i].name, NULL, SETTING_STARTUP);
    derive(settings);
}

static const char *in_unit(struct arena *arena, const char *text, const char *unit)
{
    int64_t amount;
    if (unit == NULL || !parse_quantity(text, strcmp(unit, "ms") == 0 ? time_units : memory_units, &amount))
        return text;
    return arena_printf(arena, "%" PRId64, amount);
}

struct setting_origin sql_settings_origin(const struct sql_settings *settings,
                                          const struct setting_description *setting, struct arena *arena)
{
    static const char *const sources[] = {[SOURCE_CLIENT] = "client",
                                          [SOURCE_ROLE_IN_DATABASE] = "database user",
                                          [SOURCE_ROLE] = "user",
                                          [SOURCE_DATABASE] = "database",
                                          [SOURCE_SYSTEM] = "configuration file"};
    const struct setting_value *value = find_value(settings, setting->name);
    const char *startup = value != NULL ? value->texts[SETTING_STARTUP] : NULL;
    const char *source = startup != NULL && !setting->fixed ? sources[value->source] : "default";
    return (struct setting_origin){setting->changed ? "session" : source,
                                   in_unit(arena, setting->default_value, setting->unit),
                                   in_unit(arena, startup != NULL ? startup : setting->default_value, setting->unit)};
}
