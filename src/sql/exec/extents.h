/* extents.h - turns the conditions of a scan into a search of extents, once their values are known.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_EXEC_EXTENTS_H
#define CAIRN_SQL_EXEC_EXTENTS_H

#include "sql/exec/operator.h"
#include "sql/storage/scan/extent_scan.h"

/* The search lies in the operator's scratch arena. */
bool scan_extent_search(struct exec_operator *op, struct extent_search *out);

#endif
