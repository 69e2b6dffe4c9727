/* lsn_lag.h - finds the differences of LSNs by which a monitor asks for a lag in bytes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an LSN is a timestamp, so a plain difference grows while nothing is written. If an operand calls pg_current_wal_lsn() or its
 *            kin, or the statement has named the slots or their senders before, LSN_LAG takes its place. That is another function, and not
 *            an immutable one, so no index or constant stands in for it.
 * Threading: pure. */
#ifndef CAIRN_SQL_BIND_EXPR_LSN_LAG_H
#define CAIRN_SQL_BIND_EXPR_LSN_LAG_H

#include "scalar/func/func.h"

#define LSN_LAG "pg_wal_lsn_lag"

struct binder;
struct expr;
/* For each call of a function or a binary operator, once it is resolved. */
void bind_lsn_lag(struct binder *binder, struct resolved_call *call, struct expr *const *args);

#endif
