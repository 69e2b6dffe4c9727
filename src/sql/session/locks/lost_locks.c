/* lost_locks.c - see lost_locks.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/locks/lost_locks.h"

#include "sql/session/session_internal.h"

void lost_locks_explain(struct sql_txn *txn, struct sql_error *err)
{
    if (strncmp(err->sqlstate, "23", 2) != 0 || !txn_active(txn->data)) return;
    if (sql_txn_ok(txn, txn_confirm_locks(txn->data, &txn->data_error), err)) return;
    if (!txn->run->alone) txn->run->conflicted = false; /* running only the last statement again brings no lock back */
}
