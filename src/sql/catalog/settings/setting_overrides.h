/* setting_overrides.h - values that hide a session's own while one statement is planned or runs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   they are no part of the transaction, so nothing that the statement sets or rolls back concerns them. plan_hash leaves
 *            them out: a plan records them apart.
 * Threading: pure. sql_settings.c has the code. */
#ifndef CAIRN_SQL_CATALOG_SETTINGS_SETTING_OVERRIDES_H
#define CAIRN_SQL_CATALOG_SETTINGS_SETTING_OVERRIDES_H

#include "sql/catalog/settings/sql_settings.h"

/* `overrides` has a name and a value in turn, each with a zero byte after it, and both as SHOW prints them. The settings borrow it.
 * Returns the earlier ones, which the caller puts back. */
struct bytes sql_settings_override(struct sql_settings *settings, struct bytes overrides);

#endif
