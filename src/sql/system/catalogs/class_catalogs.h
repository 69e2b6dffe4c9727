/* class_catalogs.h - operator classes, their families and their operators in the catalogs.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CATALOGS_CLASS_CATALOGS_H
#define CAIRN_SQL_SYSTEM_CATALOGS_CLASS_CATALOGS_H

#include "sql/system/system_internal.h"

/* Both give 0 if there is none. */
uint32_t operator_oid(struct system_scan *scan, const char *name, uint32_t left, uint32_t right);
uint32_t default_class_oid(struct system_scan *scan, enum index_method method, uint32_t type);

#endif
