/* bind_additions.h - the collations of calls of additions (scalar/func/registry.h).
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_NAMES_BIND_ADDITIONS_H
#define CAIRN_SQL_BIND_NAMES_BIND_ADDITIONS_H

#include "sql/bind/binder_internal.h"

/* Makes a call of a FUNCTION_ALIAS or a FUNCTION_TAKES_KEYS follow the collation of its arguments. */
bool bind_collate_addition(struct binder *binder, struct plan_call *call, int location);

#endif
