/* setting_catalogs.c - the rows of pg_settings.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/names/collations.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/settings/setting_sources.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/system_internal.h"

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

static const char *type_of(enum setting_kind kind)
{
    switch (kind) {
    case KIND_BOOL: return "bool";
    case KIND_INTEGER: return "integer";
    case KIND_REAL: return "real";
    case KIND_CHOICE: return "enum";
    default: return "string";
    }
}

static void add_setting(struct system_scan *scan, const struct setting_definition *setting)
{
    static const char *const contexts[] = {
        [CONTEXT_USER] = "user",        [CONTEXT_SUPERUSER] = "superuser",
        [CONTEXT_BACKEND] = "backend",  [CONTEXT_SUPERUSER_BACKEND] = "superuser-backend",
        [CONTEXT_SIGHUP] = "sighup",    [CONTEXT_POSTMASTER] = "postmaster",
        [CONTEXT_INTERNAL] = "internal"};
    struct arena *arena = scan->context.arena;
    struct setting_origin origin = sql_settings_origin(scan->txn->settings, setting);
    row_begin(scan);
    row_text(scan, "name", setting->name);
    row_text(scan, "setting", setting_in_unit(setting, sql_txn_setting(scan->txn, setting->name), arena));
    row_text(scan, "unit", setting->unit);
    row_text(scan, "category", setting->category);
    row_text(scan, "short_desc", setting->description);
    if (setting->inert) row_text(scan, "extra_desc", "It has no effect in Cairn.");
    if (setting->supported != NULL)
        row_text(scan, "extra_desc", arena_printf(arena, "Cairn supports only \"%s\".", setting->supported));
    row_text(scan, "context", contexts[setting->context]);
    row_text(scan, "vartype", type_of(setting->kind));
    row_text(scan, "source", origin.source);
    if (setting->kind == KIND_INTEGER || setting->kind == KIND_REAL) {
        int digits = setting->kind == KIND_REAL ? 6 : 15;
        bool is_version = strcmp(setting->name, "server_version_num") == 0;
        row_text(scan, "min_val", is_version ? origin.boot_value : arena_printf(arena, "%.*g", digits, setting->min));
        row_text(scan, "max_val", is_version ? origin.boot_value : arena_printf(arena, "%.*g", digits, setting->max));
    }
    if (setting->choices != NULL) set_choices(scan, setting->choices);
    row_text(scan, "boot_val", setting_in_unit(setting, origin.boot_value, arena));
    row_text(scan, "reset_val", setting_in_unit(setting, origin.reset_value, arena));
    row_int(scan, "pending_restart", false);
    row_end(scan);
}

bool pg_settings_rows(struct system_scan *scan)
{
    const struct setting_definition *setting;
    for (size_t i = 0; (setting = setting_definition_at(i)) != NULL; i++)
        if (setting_is_listed(setting, announced_version(scan->txn->settings))) add_setting(scan, setting);
    return !scan->failed;
}
