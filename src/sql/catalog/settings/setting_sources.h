/* setting_sources.h - where the value of a session's setting came from, and who may change it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. sql_settings.c has the code. */
#ifndef CAIRN_SQL_CATALOG_SETTINGS_SETTING_SOURCES_H
#define CAIRN_SQL_CATALOG_SETTINGS_SETTING_SOURCES_H

#include "sql/catalog/settings/setting_definitions.h"
#include "sql/catalog/settings/sql_settings.h"

/* Who gave a startup value. An earlier one overrides a later one. */
enum setting_source { SOURCE_CLIENT, SOURCE_ROLE_IN_DATABASE, SOURCE_ROLE, SOURCE_DATABASE, SOURCE_SYSTEM };

/* Sets the startup value, which the setting must not have yet. */
bool sql_settings_set_stored(struct sql_settings *settings, const char *name, const char *value,
                             enum setting_source source, struct sql_error *err);
void sql_settings_forget_source(struct sql_settings *settings, enum setting_source source);
/* The names of the settings that the client gave at its start, then NULL. *position starts at 0. */
const char *sql_settings_next_of_client(const struct sql_settings *settings, size_t *position);

/* Who may change a setting, as pg_settings.context tells. setting_rights.h enforces it. */
enum setting_class {
    SETTING_OF_USERS,
    SETTING_GRANTED, /* PostgreSQL's "superuser": administrators, and those with GRANT SET ON PARAMETER */
    SETTING_FIXED,
};
enum setting_class sql_settings_class(const char *name);

/* The columns of pg_settings that have these names. */
struct setting_origin {
    const char *source, *boot_value, *reset_value;
};
struct setting_origin sql_settings_origin(const struct sql_settings *settings,
                                          const struct setting_definition *definition);
/* A value as pg_settings shows it: an amount is a bare number of the setting's unit. */
const char *setting_in_unit(const struct setting_definition *definition, const char *text, struct arena *arena);

/* Of a setting in milliseconds whose default is 0. It is quick while the session has never set it. */
uint64_t sql_settings_timeout_ns(const struct sql_settings *settings, const char *name);

#endif
