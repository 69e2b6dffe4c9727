/* sql_settings.c - the settings of one SQL session.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/settings/sql_settings.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/release.h"
#include "scalar/value/charset.h"
#include "scalar/value/value.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/settings/authorization.h"
#include "sql/catalog/settings/log_settings.h"
#include "sql/catalog/settings/setting_overrides.h"
#include "sql/catalog/settings/setting_sizes.h"
#include "sql/catalog/settings/setting_sources.h"
#include "sql/catalog/settings/spill_limit.h"

enum { USER_SETTINGS_MAX = 1000, SETTING_BYTES_MAX = 1 << 16, NORMAL_BYTES = 80, TEXT_OVERHEAD_BYTES = 16 };

/* A NULL text is not set, and the next lower scope shows through. */
struct setting_value {
    char *name;
    char *texts[SETTING_LOCAL + 1]; /* by scope */
    enum setting_source source;     /* of the startup value */
    size_t bytes;                   /* of the name and the texts */
};

struct setting_undo {
    size_t position; /* in values */
    char *txn, *local;
    size_t bytes_so_far; /* of this entry and all before it */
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

enum setting_class sql_settings_class(const char *name)
{
    const struct setting_definition *definition = setting_definition_find(name);
    if (definition == NULL || definition->context == CONTEXT_USER) return SETTING_OF_USERS;
    return setting_is_fixed(definition) ? SETTING_FIXED : SETTING_GRANTED;
}

static struct setting_value *find_value(const struct sql_settings *settings, const char *name)
{
    for (size_t i = 0; i < settings->value_count; i++)
        if ((settings->values[i].name[0] | 0x20) == (name[0] | 0x20) && strcasecmp(settings->values[i].name, name) == 0)
            return &settings->values[i];
    return NULL;
}

static bool is_on_in_standby(const char *name)
{
    return strcmp(name, "in_hot_standby") == 0 || strcmp(name, "transaction_read_only") == 0;
}

enum postgresql_version announced_version(const struct sql_settings *settings)
{
    if (find_value(settings, ANNOUNCED_VERSION_SETTING) == NULL) return POSTGRESQL_15;
    return (enum postgresql_version)strtol(sql_settings_get(settings, ANNOUNCED_VERSION_SETTING, NULL), NULL, 10);
}

/* The value of a setting that was never set, or was reset. */
static const char *initial_value(const struct sql_settings *settings, const struct setting_definition *definition)
{
    static const char *const versions[][2] = {{"16.0 (Cairn " CAIRN_VERSION ")", "160000"},
                                              {"17.0 (Cairn " CAIRN_VERSION ")", "170000"}};
    bool is_version = definition->context == CONTEXT_INTERNAL && strncmp(definition->name, "server_version", 14) == 0;
    enum postgresql_version version = is_version ? announced_version(settings) : POSTGRESQL_15;
    return version == POSTGRESQL_15 ? definition->initial
                                    : versions[version - POSTGRESQL_16][definition->kind == KIND_INTEGER];
}

static const char *find_override(struct bytes overrides, const char *name)
{
    for (size_t at = 0; at < overrides.n;) {
        const char *own = (const char *)overrides.p + at, *value = own + strlen(own) + 1;
        if (strcmp(own, name) == 0) return value;
        at += strlen(own) + strlen(value) + 2;
    }
    return NULL;
}

const char *sql_settings_get(const struct sql_settings *settings, const char *name, const char **out_name)
{
    const struct setting_definition *definition = setting_definition_find(name);
    const struct setting_value *value = find_value(settings, name);
    if (out_name != NULL) *out_name = definition != NULL ? definition->name : name;
    if (settings->is_standby && definition != NULL && is_on_in_standby(definition->name)) return "on";
    const char *override = definition != NULL ? find_override(settings->overrides, definition->name) : NULL;
    if (override != NULL) return override;
    for (int scope = SETTING_LOCAL; value != NULL && scope >= SETTING_STARTUP; scope--)
        if (value->texts[scope] != NULL) return value->texts[scope];
    if (definition == NULL) return value != NULL ? "" : NULL;
    if (definition->initial != NULL) return initial_value(settings, definition);
    char default_name[NORMAL_BYTES];
    snprintf(default_name, sizeof default_name, "default_%s", definition->name);
    return sql_settings_get(settings, default_name, NULL);
}

/* The units in which a setting may be written, and the factor of its own. */
static const struct unit *units_of(const struct setting_definition *definition, double *out_factor)
{
    static const struct unit *const families[] = {time_units, memory_units};
    *out_factor = 1;
    if (definition->unit == NULL) return no_units;
    for (size_t i = 0; i < ARRAY_COUNT(families); i++) {
        for (const struct unit *unit = families[i]; unit->name != NULL; unit++) {
            *out_factor = unit->factor;
            if (strcmp(unit->name, definition->unit) == 0) return families[i];
        }
    }
    ASSERT(strcmp(definition->unit, "8kB") == 0);
    *out_factor = 8;
    return memory_units;
}

/* Gives a number of the setting's own unit. */
static bool parse_quantity(const struct setting_definition *definition, const char *text, double *out)
{
    char *end;
    double own_factor, number = strtod(text, &end);
    const struct unit *unit = units_of(definition, &own_factor);
    if (end == text) return false;
    while (*end == ' ') end++;
    while (*end != 0 && unit->name != NULL && strcmp(unit->name, end) != 0) unit++;
    if (unit->name == NULL) return false;
    if (*end != 0) number *= unit->factor / own_factor;
    *out = definition->kind == KIND_INTEGER ? rint(number) + 0.0 : number; /* the sum is never -0 */
    return isfinite(number);
}

static int64_t quantity_of(const struct sql_settings *settings, const char *name)
{
    double number = 0;
    ASSERT(parse_quantity(setting_definition_find(name), sql_settings_get(settings, name, NULL), &number));
    return (int64_t)number;
}

uint64_t sql_settings_timeout_ns(const struct sql_settings *settings, const char *name)
{
    return find_value(settings, name) != NULL ? (uint64_t)quantity_of(settings, name) * NS_PER_MS : 0;
}

uint64_t sql_settings_spill_limit(const struct sql_settings *settings)
{
    int64_t kilobytes = find_value(settings, "temp_file_limit") != NULL ? quantity_of(settings, "temp_file_limit") : -1;
    return kilobytes >= 0 ? (uint64_t)kilobytes << 10 : UINT64_MAX;
}

static bool has_value(const struct sql_settings *settings, const char *name, const char *value)
{
    return strcmp(sql_settings_get(settings, name, NULL), value) == 0;
}

/* The levels of messages, as the server's log orders them. All others are below these. */
enum message_level { MESSAGE_ERROR, MESSAGE_LOG, MESSAGE_FATAL };

static enum message_level message_level_of(const struct sql_settings *settings, const char *name)
{
    const char *level = sql_settings_get(settings, name, NULL);
    if (strcmp(level, "fatal") == 0 || strcmp(level, "panic") == 0) return MESSAGE_FATAL;
    return strcmp(level, "log") == 0 ? MESSAGE_LOG : MESSAGE_ERROR;
}

static void apply_log_setting(const struct sql_settings *settings, const char *name, struct log_settings *log)
{
    static const char *const classes[] = {"none", "ddl", "mod", "all"};
    if (strcmp(name, "log_statement") == 0) {
        const char *value = sql_settings_get(settings, name, NULL);
        while (log->statements < LOGGED_ALL && strcmp(value, classes[log->statements]) != 0) log->statements++;
    } else if (strcmp(name, "log_min_duration_statement") == 0) {
        log->min_duration_ms = quantity_of(settings, name);
    } else if (strcmp(name, "log_lock_waits") == 0) {
        log->lock_wait_ms = has_value(settings, name, "on") ? quantity_of(settings, "deadlock_timeout") : 0;
    } else if (strcmp(name, "log_duration") == 0) {
        log->durations = has_value(settings, name, "on");
    } else if (strcmp(name, "log_min_messages") == 0) {
        log->errors = message_level_of(settings, name) == MESSAGE_ERROR;
    } else if (strcmp(name, "log_min_error_statement") == 0) {
        log->error_statements = message_level_of(settings, name) == MESSAGE_ERROR;
    } else if (strcmp(name, "log_error_verbosity") == 0) {
        log->error_details = !has_value(settings, name, "terse");
    } else if (strcmp(name, "log_parameter_max_length") == 0) {
        log->parameter_bytes_max = quantity_of(settings, name);
    } else if (strcmp(name, "log_parameter_max_length_on_error") == 0) {
        log->error_parameter_bytes_max = quantity_of(settings, name);
    }
}

struct log_settings sql_settings_of_log(const struct sql_settings *settings)
{
    struct log_settings log = {.min_duration_ms = -1,
                               .errors = true,
                               .error_statements = true,
                               .error_details = true,
                               .parameter_bytes_max = -1};
    for (size_t i = 0; i < settings->value_count; i++) {
        const char *name = settings->values[i].name;
        if (name[0] == 'l' && strncmp(name, "log_", 4) == 0) apply_log_setting(settings, name, &log);
    }
    if (log.errors || message_level_of(settings, "log_min_messages") != MESSAGE_FATAL) return log;
    return (struct log_settings){.min_duration_ms = -1};
}

static const char *severity_for_client(const struct sql_settings *settings, const char *level)
{
    const char *least = sql_settings_get(settings, "client_min_messages", NULL);
    if (strcmp(level, "info") == 0) return "INFO";
    if (strcmp(level, "warning") == 0) return settings->warnings ? "WARNING" : NULL;
    if (strcmp(level, "notice") == 0) return settings->notices ? "NOTICE" : NULL;
    return settings->notices && strcmp(least, "notice") != 0 ? "LOG" : NULL;
}

struct plan_log_settings sql_settings_of_plan_log(const struct sql_settings *settings)
{
    if (find_value(settings, "auto_explain.log_min_duration") == NULL)
        return (struct plan_log_settings){.min_duration_ms = -1};
    return (struct plan_log_settings){
        .min_duration_ms = quantity_of(settings, "auto_explain.log_min_duration"),
        .sample_rate = strtod(sql_settings_get(settings, "auto_explain.sample_rate", NULL), NULL),
        .analyze = has_value(settings, "auto_explain.log_analyze", "on"),
        .timing = has_value(settings, "auto_explain.log_timing", "on"),
        .verbose = has_value(settings, "auto_explain.log_verbose", "on"),
        .json = has_value(settings, "auto_explain.log_format", "json"),
        .nested = has_value(settings, "auto_explain.log_nested_statements", "on"),
        .severity = severity_for_client(settings, sql_settings_get(settings, "auto_explain.log_level", NULL))};
}

/* In the order of their enums. */
static const char *const date_styles[] = {"ISO", "SQL", "Postgres", "German"};
static const char *const date_orders[] = {"MDY", "DMY", "YMD"};
static const char *const interval_styles[] = {"postgres", "postgres_verbose", "sql_standard", "iso_8601"};

static struct text_style style_of(const struct sql_settings *settings)
{
    struct text_style style = {.escapes_bytea = has_value(settings, "bytea_output", "escape"),
                               .xml_is_document = has_value(settings, "xmloption", "document")};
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

static void derive_fields(struct sql_settings *settings)
{
    const char *zone = sql_settings_get(settings, "TimeZone", NULL);
    if (strcmp(zone, settings->time_zone.name) != 0) time_zone_find(bytes_str(zone), &settings->time_zone);
    settings->search_path = sql_settings_get(settings, "search_path", NULL);
    settings->as_of = sql_settings_get(settings, "cairn.as_of", NULL);
    settings->extra_float_digits = (int)quantity_of(settings, "extra_float_digits");
    settings->role = has_value(settings, "role", "none") ? NULL : sql_settings_get(settings, "role", NULL);
    const char *login = sql_settings_get(settings, "cairn.login", NULL),
               *user = sql_settings_get(settings, "session_authorization", NULL);
    if (settings->role == NULL && *login != 0 && strcmp(login, user) != 0) settings->role = user;
    settings->style = style_of(settings);
    settings->client_charset = (uint8_t)charset_find(bytes_str(sql_settings_get(settings, "client_encoding", NULL)));
    settings->statement_timeout_ns = sql_settings_timeout_ns(settings, "statement_timeout");
    settings->lock_timeout_ns = sql_settings_timeout_ns(settings, "lock_timeout");
    settings->idle_in_transaction_timeout_ns = sql_settings_timeout_ns(settings, "idle_in_transaction_session_timeout");
    settings->idle_session_timeout_ns = sql_settings_timeout_ns(settings, "idle_session_timeout");
    settings->isolation = has_value(settings, "transaction_isolation", "serializable")      ? SQL_SERIALIZABLE
                          : has_value(settings, "transaction_isolation", "repeatable read") ? SQL_REPEATABLE_READ
                                                                                            : SQL_READ_COMMITTED;
    settings->as_replica = has_value(settings, "session_replication_role", "replica");
    settings->locks_as_postgresql = has_value(settings, "cairn.locks", "postgresql");
    settings->read_only = has_value(settings, "transaction_read_only", "on");
    settings->warnings = !has_value(settings, "client_min_messages", "error");
    settings->notices = settings->warnings && !has_value(settings, "client_min_messages", "warning");
    level_parse(bytes_str(sql_settings_get(settings, "cairn.consistency", NULL)), &settings->level, NULL);
    settings->bulk_threshold_bytes = quantity_of(settings, "cairn.bulk_threshold") * 1024;
    struct query_settings *query = &settings->query;
    query->memory_bytes_max = (size_t)quantity_of(settings, "cairn.statement_memory") << 10;
    query->hash_join_disabled = has_value(settings, "enable_hashjoin", "off");
    query->nested_loop_disabled = has_value(settings, "enable_nestloop", "off");
    query->table_scan_disabled = has_value(settings, "enable_seqscan", "off");
    query->index_scan_disabled = has_value(settings, "enable_indexscan", "off");
    const char *avoided = sql_settings_get(settings, "cairn.avoid_indexes", NULL);
    query->avoided_indexes = *avoided != 0 ? avoided : NULL;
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
                          has_value(settings, "cairn.rewrites", "off"),
                          (uint8_t)announced_version(settings),
                          (uint8_t)settings->extra_float_digits,
                          settings->style.dates,
                          settings->style.date_order,
                          settings->style.intervals,
                          settings->style.escapes_bytea,
                          settings->style.xml_is_document};
    settings->plan_hash = hash64(bytes_str(settings->search_path),
                                 hash64(bytes_str(zone), hash64(bytes_of(switches, sizeof switches), 0)));
    static const char *const of_searches[] = {"hnsw.ef_search", "hnsw.iterative_scan", "ivfflat.probes",
                                              "ivfflat.iterative_scan"};
    if (*avoided != 0) settings->plan_hash = hash64(bytes_str(avoided), settings->plan_hash);
    for (size_t i = 0; i < ARRAY_COUNT(of_searches); i++)
        settings->plan_hash = hash64(bytes_str(sql_settings_get(settings, of_searches[i], NULL)), settings->plan_hash);
}

static void derive_overridden_fields(struct sql_settings *settings)
{
    uint64_t own_hash = settings->plan_hash;
    derive_fields(settings);
    settings->plan_hash = own_hash;
}

static void derive(struct sql_settings *settings)
{
    struct bytes overrides = settings->overrides;
    settings->overrides = (struct bytes){};
    derive_fields(settings);
    settings->overrides = overrides;
    if (overrides.n != 0) derive_overridden_fields(settings);
    settings->reports_due = true;
}

struct bytes sql_settings_override(struct sql_settings *settings, struct bytes overrides)
{
    struct bytes earlier = settings->overrides;
    settings->overrides = overrides;
    derive_overridden_fields(settings);
    return earlier;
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

static bool invalid_value(const struct setting_definition *definition, const char *value, struct sql_error *err)
{
    return sql_fail(err, "22023", "invalid value for parameter \"%s\": \"%s\"", definition->name, value);
}

static bool unsupported_value(const struct setting_definition *definition, const char *value, struct sql_error *err)
{
    sql_error_set(err, "0A000", "the value \"%s\" of parameter \"%s\" is not supported", value, definition->name);
    return sql_hint(err, "Use \"%s\".", definition->initial);
}

static bool normalise_quantity(const struct setting_definition *definition, const char *value, char *out,
                               struct sql_error *err)
{
    double number, own_factor;
    const struct unit *unit = units_of(definition, &own_factor);
    if (!parse_quantity(definition, value, &number)) return invalid_value(definition, value, err);
    if (!definition->set_at_login && (number < definition->min || number > definition->max))
        return sql_fail(err, "22023", "%.15g is outside the valid range for parameter \"%s\" (%.15g .. %.15g)", number,
                        definition->name, definition->min, definition->max);
    if (number > 0) {
        while (unit[1].name != NULL && fmod(number * own_factor, unit->factor) != 0) unit++;
        number = number * own_factor / unit->factor;
    }
    snprintf(out, NORMAL_BYTES, "%.*g%s", definition->kind == KIND_REAL ? 6 : 15, number, number > 0 ? unit->name : "");
    return true;
}

/* A value may name only the style or only the order, and the other then stays as it is in `style`. */
static bool normalise_date_style(const struct setting_definition *definition, struct text_style style,
                                 const char *value, char *out, struct sql_error *err)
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

static bool normalise_configuration(const struct setting_definition *definition, const char *given, char *out,
                                    struct sql_error *err)
{
    struct arena arena = {0};
    struct sql_context context = {&arena, err};
    struct value value;
    bool ok = value_from_text(&context, TYPE_REGCONFIG, -1, bytes_str(given), &value);
    if (ok) snprintf(out, NORMAL_BYTES, "pg_catalog.%s", value_describe(&context, TYPE_REGCONFIG, value));
    /* There is no schema here to look into, so a user's configuration is checked when it is used. */
    if (!ok && strchr(given, '.') != NULL && strncmp(given, "pg_catalog.", strlen("pg_catalog.")) != 0)
        ok = snprintf(out, NORMAL_BYTES, "%s", given) < NORMAL_BYTES;
    arena_deinit(&arena);
    return ok || invalid_value(definition, given, err);
}

/* "on" or "off" for their other spellings; else the text itself. */
static const char *as_switch(const char *text)
{
    char unused[NORMAL_BYTES];
    return choose("true|t|yes|y|1", text, unused) ? "on" : choose("false|f|no|n|0", text, unused) ? "off" : text;
}

/* Points *value at its usual spelling, which may lie in `buffer`. */
static bool normalise(const struct sql_settings *settings, const struct setting_definition *definition,
                      const char **value, char *buffer, struct sql_error *err)
{
    const char *given = *value;
    struct time_zone zone;
    struct level level;
    struct error cause;
    *value = buffer;
    switch (definition->kind) {
    case KIND_INTEGER:
    case KIND_REAL: return normalise_quantity(definition, given, buffer, err);
    case KIND_DATE_STYLE: return normalise_date_style(definition, settings->style, given, buffer, err);
    case KIND_CHOICE:
        return choose(definition->choices, as_switch(given), buffer) || invalid_value(definition, given, err);
    case KIND_SEARCH_CONFIGURATION: return normalise_configuration(definition, given, buffer, err);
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
        return choose("on|off", as_switch(given), buffer) ||
               sql_fail(err, "22023", "parameter \"%s\" requires a Boolean value", definition->name);
    case KIND_TEXT:
        if (strcmp(definition->name, "client_encoding") != 0) break;
        int charset = charset_find(bytes_str(given));
        if (charset == CHARSET_UNKNOWN) return invalid_value(definition, given, err);
        *value = charset_name(charset);
        return charset_check_available(charset, err);
    }
    *value = given;
    return true;
}

void sql_settings_note_standby(struct sql_settings *settings, bool is_standby)
{
    if (settings->is_standby == is_standby) return;
    settings->is_standby = is_standby;
    derive(settings);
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

static size_t text_bytes(const char *text) { return text != NULL ? strlen(text) + TEXT_OVERHEAD_BYTES : 0; }

static void measure_value(struct setting_value *value)
{
    value->bytes = sizeof *value + text_bytes(value->name);
    for (int scope = SETTING_STARTUP; scope <= SETTING_LOCAL; scope++) value->bytes += text_bytes(value->texts[scope]);
}

static size_t undo_bytes(const struct sql_settings *settings)
{
    return settings->undo_count != 0 ? settings->undo[settings->undo_count - 1].bytes_so_far : 0;
}

size_t sql_settings_bytes(const struct sql_settings *settings)
{
    size_t bytes = undo_bytes(settings);
    for (size_t i = 0; i < settings->value_count; i++) bytes += settings->values[i].bytes;
    return bytes;
}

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
        size_t bytes = undo_bytes(settings) + 2 * sizeof *settings->undo + text_bytes(value->texts[SETTING_SESSION]) +
                       text_bytes(value->texts[SETTING_LOCAL]);
        size_t count = settings->undo_count++;
        if ((count & (count - 1)) == 0)
            settings->undo = mem_realloc(settings->undo, (2 * count + 1) * sizeof *settings->undo);
        settings->undo[count] = (struct setting_undo){(size_t)(value - settings->values),
                                                      copy_or_null(value->texts[SETTING_SESSION]),
                                                      value->texts[SETTING_LOCAL], bytes};
        value->texts[SETTING_LOCAL] = NULL;
    }
    if (scope == SETTING_STARTUP) value->source = SOURCE_CLIENT;
    mem_free(value->texts[scope]);
    value->texts[scope] = copy;
    measure_value(value);
}

bool sql_settings_set(struct sql_settings *settings, const char *name, const char *value, enum setting_scope scope,
                      struct sql_error *err)
{
    const struct setting_definition *definition = setting_definition_find(name);
    char buffer[NORMAL_BYTES];
    if (value != NULL && strlen(value) > SETTING_BYTES_MAX)
        return sql_fail(err, "54000", "the value of parameter \"%s\" is longer than %d bytes", name, SETTING_BYTES_MAX);
    if (definition == NULL) {
        if (strchr(name, '.') == NULL || strncasecmp(name, "cairn.", 6) == 0 || strlen(name) > 255)
            return sql_fail(err, "42704", "unrecognized configuration parameter \"%s\"", name);
        if (settings->value_count >= USER_SETTINGS_MAX && find_value(settings, name) == NULL)
            return sql_fail(err, "54000", "a session can have at most %d settings", USER_SETTINGS_MAX);
    } else {
        name = definition->name;
        if (setting_is_fixed(definition) && (scope != SETTING_STARTUP || !definition->set_at_login))
            return sql_fail(err, "55P02", "parameter \"%s\" cannot be changed", name);
        if (value != NULL && !normalise(settings, definition, &value, buffer, err)) return false;
        if (value != NULL && definition->supported != NULL) {
            if (!choose(definition->supported, value, buffer)) return unsupported_value(definition, value, err);
            value = buffer;
        }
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
    char unused[NORMAL_BYTES];
    for (size_t i = 0; i < settings->value_count; i++)
        if (!choose("role|session_authorization|transaction_deferrable|transaction_isolation|transaction_read_only",
                    settings->values[i].name, unused))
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
        measure_value(&settings->values[undo->position]);
    }
    derive(settings);
}

void sql_settings_end_transaction(struct sql_settings *settings)
{
    settings->transaction_started = false;
    if (settings->undo == NULL) return;
    for (size_t i = 0; i < settings->undo_count; i++) {
        struct setting_value *value = &settings->values[settings->undo[i].position];
        value->bytes -= text_bytes(value->texts[SETTING_LOCAL]);
        mem_free(value->texts[SETTING_LOCAL]);
        value->texts[SETTING_LOCAL] = NULL;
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
    const struct setting_definition *definition;
    for (size_t i = 0; settings->reports_due && (definition = setting_definition_at(i)) != NULL; i++) {
        if (!definition->reported) continue;
        ASSERT(slot < ARRAY_COUNT(settings->reported));
        *out_value = sql_settings_get(settings, definition->name, out_name);
        uint64_t hash = hash64(bytes_str(*out_value), 0), *told = &settings->reported[slot++];
        if (*told == hash) continue;
        *told = hash;
        return true;
    }
    settings->reports_due = false;
    return false;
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

const char *setting_in_unit(const struct setting_definition *definition, const char *text, struct arena *arena)
{
    double amount;
    return definition->unit != NULL && parse_quantity(definition, text, &amount) ? arena_printf(arena, "%.15g", amount)
                                                                                 : text;
}

struct setting_origin sql_settings_origin(const struct sql_settings *settings,
                                          const struct setting_definition *definition)
{
    static const char *const sources[] = {[SOURCE_CLIENT] = "client",
                                          [SOURCE_ROLE_IN_DATABASE] = "database user",
                                          [SOURCE_ROLE] = "user",
                                          [SOURCE_DATABASE] = "database",
                                          [SOURCE_SYSTEM] = "configuration file"};
    const struct setting_value *value = find_value(settings, definition->name);
    const char *initial = definition->initial != NULL ? initial_value(settings, definition)
                                                      : sql_settings_get(settings, definition->name, NULL);
    const char *startup = value != NULL ? value->texts[SETTING_STARTUP] : NULL;
    struct setting_origin origin = {"default", initial, startup != NULL ? startup : initial};
    if (value == NULL || setting_is_fixed(definition)) return origin;
    if (value->texts[SETTING_SESSION] != NULL || value->texts[SETTING_LOCAL] != NULL) origin.source = "session";
    else if (startup != NULL) origin.source = sources[value->source];
    return origin;
}
