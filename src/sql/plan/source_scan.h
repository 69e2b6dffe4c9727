/* source_scan.h - calls a source (split_source.h) with the rights of the view that names it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the transaction's fiber, on the loop. */
#ifndef CAIRN_SQL_PLAN_SOURCE_SCAN_H
#define CAIRN_SQL_PLAN_SOURCE_SCAN_H

#include "sql/plan/plan.h"
#include "sql/plan/split_source.h"

bool source_scan_list(struct sql_txn *txn, const struct source_scan *source, struct arena *arena, struct split **out,
                      size_t *out_count, struct sql_error *err);
bool source_scan_open(struct sql_runtime *runtime, const struct source_scan *source, struct bytes split,
                      const bool *wanted, void **out_reader, struct sql_error *err);
bool source_scan_next(struct sql_runtime *runtime, const struct source_scan *source, void *reader,
                      const struct value **columns, size_t *out_count, struct sql_error *err);

#endif
