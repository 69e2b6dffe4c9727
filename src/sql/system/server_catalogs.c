/* server_catalogs.c - the catalogs that describe the server: its types, functions, databases and settings.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "scalar/func/extension.h"
#include "scalar/value/datetime.h"
#include "scalar/value/range.h"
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

static void add_type(struct system_scan *scan, uint32_t type, uint32_t namespace_oid, const struct relation *object)
{
    if (type == TYPE_NONE || namespace_oid == 0 || !lookup_wants_oid(scan, type)) return;
    const struct type_info *info = type_info(type);
    int length = type_length(type);
    bool is_enum = type_is_enum(type), pseudo = type_category(type) == 'P' || type == TYPE_UNKNOWN;
    row_begin(scan);
    row_int(scan, "oid", type);
    row_text(scan, "typname", type_name(&scan->context, type));
    row_int(scan, "typnamespace", namespace_oid);
    row_int(scan, "typowner", relation_owner_oid(scan, object));
    row_int(scan, "typlen", length);
    row_int(scan, "typbyval", length > 0 && length <= 8);
    row_char(scan, "typtype",
             is_enum                       ? 'e'
             : pseudo                      ? 'p'
             : type_is_range(type)         ? 'r'
             : range_kind_of(type) != NULL ? 'm'
                                           : 'b');
    row_char(scan, "typcategory", type_category(type));
    row_int(scan, "typispreferred", info != NULL && info->preferred);
    row_int(scan, "typisdefined", true);
    row_char(scan, "typdelim", ',');
    row_int(scan, "typelem", type_element(type));
    row_int(scan, "typarray", type_array_of(type));
    row_int(scan, "typinput", is_enum ? OID_ENUM_IN : info == NULL && object == NULL ? OID_ARRAY_IN : 0);
    row_char(scan, "typalign", length == 8 ? 'd' : 'i');
    row_char(scan, "typstorage", length == -1 ? 'x' : 'p');
    row_int(scan, "typtypmod", -1);
    row_int(scan, "typcollation", type_collation(type_use_of(&scan->txn->names, type).type));
    if (object != NULL) row_user_type(scan, object);
    row_end(scan);
}

bool pg_type_rows(struct system_scan *scan)
{
    const struct type_info *info;
    for (size_t i = 0; (info = type_info_at(i)) != NULL; i++) {
        add_type(scan, info->oid, member_namespace(scan->txn, info->extension), NULL);
        add_type(scan, info->array_oid, member_namespace(scan->txn, info->extension), NULL);
    }
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *object = scan->objects[o];
        uint32_t type = object_type_oid(object);
        if (type == TYPE_NONE) continue;
        add_type(scan, type, object->namespace_oid, object);
        add_type(scan, type_array_of(type), object->namespace_oid, NULL);
    }
    return !scan->failed;
}

/* 0 if the database does not have its extension. */
static uint32_t function_namespace(struct system_scan *scan, const struct function *function)
{
    const struct extension *extension = function_extension(function);
    return member_namespace(scan->txn, extension != NULL ? extension->name : NULL);
}

bool pg_proc_rows(struct system_scan *scan)
{
    add_routine_rows(scan);
    const struct function *function;
    for (size_t number = 0; (function = function_at(number)) != NULL; number++) {
        if ((function->flags & FUNCTION_HIDDEN) != 0) continue;
        if (function->kind == FUNCTION_OPERATOR || function->name[0] == '\0' || function_namespace(scan, function) == 0)
            continue;
        if (strncmp(function->name, "cairn.", strlen("cairn.")) == 0 && !shows_own_schema(scan)) continue;
        size_t count = function_parameter_count(function);
        unsigned flags = function->flags;
        struct value parameters[FUNCTION_PARAMETERS_MAX];
        for (size_t i = 0; i < count; i++) parameters[i] = value_int(function->parameters[i]);
        row_begin(scan);
        row_int(scan, "oid", OID_FIRST_FUNCTION + (int64_t)number);
        const char *dot = strchr(function->name, '.'); /* only the names in the schema cairn are qualified */
        row_text(scan, "proname", dot != NULL ? dot + 1 : function->name);
        row_int(scan, "pronamespace", dot != NULL ? OID_NAMESPACE_CAIRN : function_namespace(scan, function));
        row_int(scan, "proowner", owner_oid(scan->txn, NULL));
        row_int(scan, "prolang", OID_LANGUAGE_INTERNAL);
        row_int(scan, "provariadic", (flags & FUNCTION_VARIADIC) != 0 ? function->parameters[count - 1] : 0);
        row_char(scan, "prokind",
                 function->kind == FUNCTION_AGGREGATE ? 'a'
                 : function->kind == FUNCTION_WINDOW  ? 'w'
                                                      : 'f');
        row_int(scan, "proisstrict", (flags & FUNCTION_TAKES_NULL) == 0);
        row_int(scan, "proretset", function->kind == FUNCTION_SET);
        row_char(scan, "provolatile",
                 (flags & FUNCTION_VOLATILE) != 0                              ? 'v'
                 : (flags & (FUNCTION_STABLE | FUNCTION_DECLARED_STABLE)) != 0 ? 's'
                                                                               : 'i');
        row_char(scan, "proparallel", (flags & FUNCTION_SESSION) != 0 ? 'r' : 's');
        row_int(scan, "pronargs", (int64_t)count);
        row_int(scan, "prorettype", function->result);
        row_array(scan, "proargtypes", parameters, count);
        row_end(scan);
    }
    return !scan->failed;
}

bool pg_operator_rows(struct system_scan *scan)
{
    const struct function *function;
    for (size_t number = 0; (function = function_at(number)) != NULL; number++) {
        if ((function->flags & FUNCTION_HIDDEN) != 0) continue;
        if (function->kind != FUNCTION_OPERATOR || function_namespace(scan, function) == 0) continue;
        bool binary = function_parameter_count(function) == 2;
        row_begin(scan);
        row_int(scan, "oid", OID_FIRST_FUNCTION + (int64_t)number);
        row_text(scan, "oprname", function->name);
        row_int(scan, "oprnamespace", function_namespace(scan, function));
        row_int(scan, "oprowner", owner_oid(scan->txn, NULL));
        row_char(scan, "oprkind", binary ? 'b' : 'l');
        row_int(scan, "oprcanmerge", function->comparison == COMPARE_EQ);
        row_int(scan, "oprcanhash", function->comparison == COMPARE_EQ);
        row_int(scan, "oprleft", binary ? function->parameters[0] : 0);
        row_int(scan, "oprright", function->parameters[binary]);
        row_int(scan, "oprresult", function->result);
        row_end(scan);
    }
    return !scan->failed;
}

/* As in PostgreSQL, the casts that go through text are not listed. */
bool pg_cast_rows(struct system_scan *scan)
{
    const struct type_info *from, *to;
    int64_t oid = 10000;
    for (size_t i = 0; (from = type_info_at(i)) != NULL; i++) {
        for (size_t j = 0; (to = type_info_at(j)) != NULL; j++) {
            if (from == to || from->oid == TYPE_UNKNOWN || !cast_allowed(from->oid, to->oid, CAST_EXPLICIT)) continue;
            bool implicit = cast_allowed(from->oid, to->oid, CAST_IMPLICIT);
            if (!implicit && (from->category == 'S' || to->category == 'S')) continue;
            row_begin(scan);
            row_int(scan, "oid", oid++);
            row_int(scan, "castsource", from->oid);
            row_int(scan, "casttarget", to->oid);
            row_char(scan, "castcontext",
                     implicit                                            ? 'i'
                     : cast_allowed(from->oid, to->oid, CAST_ASSIGNMENT) ? 'a'
                                                                         : 'e');
            row_char(scan, "castmethod", 'b');
            row_end(scan);
        }
    }
    return !scan->failed;
}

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
