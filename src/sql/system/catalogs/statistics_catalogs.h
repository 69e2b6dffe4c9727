/* statistics_catalogs.h - the functions that show statistics objects.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CATALOGS_STATISTICS_CATALOGS_H
#define CAIRN_SQL_SYSTEM_CATALOGS_STATISTICS_CATALOGS_H

#include "scalar/func/func.h"

bool get_statistics_definition(struct call *call, const struct value *args, struct value *out);
bool get_statistics_keys(struct call *call, const struct value *args, struct value *out);
bool get_statistics_expressions(struct call *call, const struct value *args, struct value *out);
bool statistics_are_visible(struct call *call, const struct value *args, struct value *out);

#endif
