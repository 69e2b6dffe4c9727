/* policy_catalogs.h - how the catalogs show row-level security and the options of views.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CATALOGS_POLICY_CATALOGS_H
#define CAIRN_SQL_SYSTEM_CATALOGS_POLICY_CATALOGS_H

#include "sql/catalog/roles/row_security.h"
#include "sql/system/system_internal.h"

enum { OID_PG_POLICY = 3256 };

void row_view_options(struct system_scan *scan, const struct relation *view); /* sets reloptions */

#endif
