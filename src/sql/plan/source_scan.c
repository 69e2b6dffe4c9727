/* source_scan.c - see source_scan.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/source_scan.h"

#include "sql/catalog/roles/effective_role.h"
#include "sql/catalog/txn/runtime.h"

bool source_scan_list(struct sql_txn *txn, const struct source_scan *source, struct arena *arena, struct split **out,
                      size_t *out_count, struct sql_error *err)
{
    struct role_scope scope;
    bool ok = role_scope_enter_source(&scope, txn, source->holder_oid, err) &&
              source->class->list(txn, source->description, arena, out, out_count, err);
    return role_scope_leave(&scope, txn, ok, err);
}

bool source_scan_open(struct sql_runtime *runtime, const struct source_scan *source, struct bytes split,
                      const bool *wanted, void **out_reader, struct sql_error *err)
{
    struct sql_txn *txn = runtime_txn(runtime);
    struct role_scope scope;
    bool ok = (txn == NULL || role_scope_enter_source(&scope, txn, source->holder_oid, err)) &&
              source->class->open(runtime, source->description, split, wanted, out_reader, err);
    return txn == NULL ? ok : role_scope_leave(&scope, txn, ok, err);
}

bool source_scan_next(struct sql_runtime *runtime, const struct source_scan *source, void *reader,
                      const struct value **columns, size_t *out_count, struct sql_error *err)
{
    struct sql_txn *txn = runtime_txn(runtime);
    struct role_scope scope;
    bool ok = (txn == NULL || role_scope_enter_source(&scope, txn, source->holder_oid, err)) &&
              source->class->next(reader, columns, out_count, err);
    return txn == NULL ? ok : role_scope_leave(&scope, txn, ok, err);
}
