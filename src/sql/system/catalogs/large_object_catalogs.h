/* large_object_catalogs.h - what the catalogs show of large objects.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_CATALOGS_LARGE_OBJECT_CATALOGS_H
#define CAIRN_SQL_SYSTEM_CATALOGS_LARGE_OBJECT_CATALOGS_H

#include "sql/system/system_internal.h"

bool produce_large_pages(struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows, struct sql_error *err);
bool add_large_object_descriptions(struct system_scan *scan);
bool large_object_description(struct sql_context *context, uint32_t oid, struct value *out);
void row_large_object_grants(struct system_scan *scan, const struct relation *definition); /* roles.c */

#endif
