/* server_catalogs.c - the catalogs that describe the server: its access methods, databases and settings.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "scalar/value/datetime.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/database_registry.h"
#include "sql/catalog/defaults.h"
#include "sql/catalog/operator_classes.h"
#include "sql/catalog/setting_sources.h"
#include "sql/catalog/sql_settings.h"
#include "sql/catalog/txn.h"
#include "sql/system/collation_catalogs.h"
#include "sql/system/lookup.h"
#include "sql/system/routine_catalogs.h"

bool pg_am_rows(struct system_scan *scan)
{
    for (size_t index = 0; index <= ARRAY_COUNT(index_methods); index++) {
        if (index != 0 && member_namespace(scan->txn, index_methods[index - 1].extension) == 0) continue;
        row_begin(scan);
        row_int(scan, "oid", index ? index_methods[index - 1].oid : OID_HEAP);
        row_text(scan, "amname", index ? index_methods[index - 1].name : "heap");
        row_char(scan, "amtype", index ? 'i' : 't');
        row_end(scan);
    }
    return !scan->failed;
}

bool pg_database_rows(struct system_scan *scan)
{
    struct database_entry *databases;
    size_t count;
    struct default_list grants, settings;
    if (!database_list(scan->txn, scan->context.arena, &databases, &count, scan->context.error) ||
        !defaults_read(scan->txn, DEFAULT_SETTINGS, false, &settings, scan->context.error) ||
        !defaults_read(scan->txn, DEFAULT_DATABASE_GRANTS, false, &grants, scan->context.error))
        return false;
    for (size_t i = 0; i < count; i++) {
        row_begin(scan);
        row_int(scan, "oid", databases[i].oid);
        row_text(scan, "datname", databases[i].name);
        row_int(scan, "datdba", database_owner_oid(scan, &grants, databases[i]));
        row_int(scan, "encoding", ENCODING_UTF8);
        row_int(scan, "datistemplate", databases[i].oid == OID_TEMPLATE_DATABASE);
        row_int(scan, "datallowconn", true);
        row_int(scan, "datconnlimit",
                defaults_connection_limit(settings, databases[i].oid, &(struct stored_grant){0, ""}));
        row_int(scan, "dattablespace", OID_DEFAULT_TABLESPACE);
        row_locale(scan, databases[i].oid);
        row_end(scan);
    }
    return !scan->failed;
}

bool pg_tablespace_rows(struct system_scan *scan)
{
    row_begin(scan);
    row_int(scan, "oid", OID_DEFAULT_TABLESPACE);
    row_text(scan, "spcname", "pg_default");
    row_int(scan, "spcowner", owner_oid(scan->txn, NULL));
    row_end(scan);
    return !scan->failed;
}

static void set_choices(struct system_scan *scan, const char *choices)
{
    struct value *words = NULL;
    size_t count = 0;
    for (char *rest = arena_strdup(scan->context.arena, choices); rest != NULL;) {
        words = arena_grow(scan->context.arena, words, count, sizeof *words);
        words[count++] = value_string(strsep(&rest, "|"));
    }
    row_array(scan, "enumvals", words, count);
}

bool pg_settings_rows(struct system_scan *scan)
{
    static const char *const contexts[] = {
        [SETTING_OF_USERS] = "user", [SETTING_GRANTED] = "superuser", [SETTING_FIXED] = "internal"};
    struct setting_description setting;
    for (size_t i = 0; sql_settings_at(sql_txn_settings(scan->txn), i, &setting); i++) {
        row_begin(scan);
        row_text(scan, "name", setting.name);
        struct arena *arena = scan->context.arena;
        row_text(scan, "setting",
                 setting.unit != NULL ? arena_printf(arena, "%" PRId64, setting.amount) : setting.value);
        row_text(scan, "unit", setting.unit);
        row_text(scan, "context", contexts[sql_settings_class(setting.name)]);
        struct setting_origin origin = sql_settings_origin(sql_txn_settings(scan->txn), &setting, arena);
        row_text(scan, "source", origin.source);
        if (setting.choices != NULL) set_choices(scan, setting.choices);
        if (setting.max != 0) {
            row_text(scan, "min_val", arena_printf(arena, "%" PRId64, setting.min));
            row_text(scan, "max_val", arena_printf(arena, "%" PRId64, setting.max));
        }
        row_text(scan, "vartype", setting.type);
        row_text(scan, "boot_val", origin.boot_value);
        row_text(scan, "reset_val", origin.reset_value);
        row_int(scan, "pending_restart", false);
        row_end(scan);
    }
    return !scan->failed;
}

bool pg_timezone_names_rows(struct system_scan *scan)
{
    struct time_zone zone;
    for (size_t i = 0; time_zone_listed(i, &zone); i++) {
        struct zone_state state = time_zone_at(&zone, scan->context.transaction_time_us);
        row_begin(scan);
        row_text(scan, "name", zone.name);
        row_text(scan, "abbrev", state.abbreviation);
        row_set(scan, "utc_offset",
                interval_value(scan->context.arena, (struct interval){.time_us = state.offset_s * SECOND_US}));
        row_int(scan, "is_dst", state.daylight);
        row_end(scan);
    }
    return !scan->failed;
}
