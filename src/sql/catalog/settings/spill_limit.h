/* spill_limit.h - the setting temp_file_limit. sql_settings.c implements it.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CATALOG_SETTINGS_SPILL_LIMIT_H
#define CAIRN_SQL_CATALOG_SETTINGS_SPILL_LIMIT_H

#include "sql/catalog/settings/sql_settings.h"

uint64_t sql_settings_spill_limit(const struct sql_settings *settings); /* in bytes; UINT64_MAX: none */

#endif
