/* owned_calls.h - calls that a view, a default or a policy puts into the statement of a job or of REFRESH.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the binder merges such stored text into the statement, where nothing would tell whose it is. So each of its calls that
 *            uses the session's rights is wrapped, and runs in a scope of the object that holds it (catalog/roles/effective_role.h). */
#ifndef CAIRN_SQL_BIND_ROUTINES_OWNED_CALLS_H
#define CAIRN_SQL_BIND_ROUTINES_OWNED_CALLS_H

#include "sql/bind/binder_internal.h"

/* Makes the object the holder of what is bound next, unless it is the system's. Returns the one before, which the caller restores. */
const struct relation *bind_enter_holder(struct binder *binder, const struct relation *object);
/* The function, or its wrapper. */
const struct function *bind_owned_call(struct binder *binder, const struct function *function);
uint32_t bind_holder_oid(const struct binder *binder); /* or 0 */

#endif
