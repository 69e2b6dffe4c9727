/* lookup.h - finds the few objects that can give a system relation's rows with some values (catalog/indexes/system_keys.h).
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SYSTEM_LOOKUP_H
#define CAIRN_SQL_SYSTEM_LOOKUP_H

#include "sql/system/system_internal.h"

/* Sets scan->objects from the look-up that scan->rows asks for. False if all objects are needed. */
bool lookup_objects(struct system_scan *scan);
/* For pg_attrdef.oid: how many defaults the look-up has left out between scan->objects[object] and the object before it. Call it
 * for each object in turn, with *position 0 at first. */
uint32_t lookup_skipped_defaults(const struct system_scan *scan, size_t object, size_t *position);
/* False if the scan looks up other values of the column `oid`. It serves the rows that no object gives. */
bool lookup_wants_oid(const struct system_scan *scan, uint32_t oid);
/* Whether it looks up no other oids than these, and 0. */
bool lookup_wants_only(const struct system_scan *scan, const uint32_t *oids, size_t count);

#endif
