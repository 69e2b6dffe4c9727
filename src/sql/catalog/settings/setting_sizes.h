/* setting_sizes.h - the memory that a session's settings take.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CATALOG_SETTINGS_SETTING_SIZES_H
#define CAIRN_SQL_CATALOG_SETTINGS_SETTING_SIZES_H

#include "sql/catalog/settings/sql_settings.h"

size_t sql_settings_bytes(const struct sql_settings *settings); /* with the earlier values that a rollback needs */

#endif
