/* setting_sources.h - where the value of a session's setting came from, for pg_settings and pg_reload_conf.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. sql_settings.c has the code. */
#ifndef CAIRN_SQL_CATALOG_SETTING_SOURCES_H
#define CAIRN_SQL_CATALOG_SETTING_SOURCES_H

#include "sql/catalog/sql_settings.h"

/* Who gave a startup value. An earlier one overrides a later one. */
enum setting_source { SOURCE_CLIENT, SOURCE_ROLE_IN_DATABASE, SOURCE_ROLE, SOURCE_DATABASE, SOURCE_SYSTEM };

/* Sets the startup value, which the setting must not have yet. */
bool sql_settings_set_stored(struct sql_settings *settings, const char *name, const char *value,
                             enum setting_source source, struct sql_error *err);
void sql_settings_forget_source(struct sql_settings *settings, enum setting_source source);

/* As pg_settings shows them: an amount is a number of the setting's unit. */
struct setting_origin {
    const char *source, *boot_value, *reset_value;
};
struct setting_origin sql_settings_origin(const struct sql_settings *settings,
                                          const struct setting_description *setting, struct arena *arena);

#endif
