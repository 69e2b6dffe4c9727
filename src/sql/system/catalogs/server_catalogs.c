/* server_catalogs.c - the catalogs that describe the server: its access methods, databases and settings.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/charset.h"
#include "scalar/value/datetime.h"
#include "scalar/value/zone_abbreviations.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/indexes/operator_classes.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/catalogs/collation_catalogs.h"
#include "sql/system/catalogs/database_acl.h"
#include "sql/system/catalogs/routine_catalogs.h"
#include "sql/system/lookup.h"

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
        row_int(scan, "encoding", CHARSET_UTF8);
        row_int(scan, "datistemplate", databases[i].oid == OID_TEMPLATE_DATABASE);
        row_int(scan, "datallowconn", true);
        row_int(scan, "datconnlimit",
                defaults_connection_limit(settings, databases[i].oid, &(struct stored_grant){0, ""}));
        row_int(scan, "dattablespace", OID_DEFAULT_TABLESPACE);
        row_locale(scan, databases[i].oid);
        row_database_acl(scan, grants, databases[i]);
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

bool pg_timezone_abbrevs_rows(struct system_scan *scan)
{
    const struct zone_abbreviation *zone;
    for (size_t i = 0; (zone = zone_abbreviation_at(i)) != NULL; i++) {
        char *name = arena_strdup(scan->context.arena, zone->name);
        for (char *c = name; *c != 0; c++) *c = (char)ascii_upper((uint8_t)*c);
        row_begin(scan);
        row_text(scan, "abbrev", name);
        row_set(
            scan, "utc_offset",
            interval_value(scan->context.arena, (struct interval){.time_us = SECOND_US * 60 * zone->offset_minutes}));
        row_int(scan, "is_dst", zone->daylight);
        row_end(scan);
    }
    return !scan->failed;
}
