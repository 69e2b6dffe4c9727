/* authorization.h - SET SESSION AUTHORIZATION.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CATALOG_SETTINGS_AUTHORIZATION_H
#define CAIRN_SQL_CATALOG_SETTINGS_AUTHORIZATION_H

#include "sql/catalog/settings/sql_settings.h"

/* Sets session_authorization, which SET alone can't, and ends SET ROLE. NULL means the user that logged in, whom the setting
 * cairn.login names. Any other acts as a role does. The caller has checked that this is allowed. */
void sql_settings_authorize(struct sql_settings *settings, const char *user, enum setting_scope scope);

#endif
