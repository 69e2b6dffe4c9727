/* bind_additions.h - the built-in functions and types that came with FEATURE_CATALOG_FUNCTIONS.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_BIND_ADDITIONS_H
#define CAIRN_SQL_BIND_BIND_ADDITIONS_H

#include "sql/bind/binder_internal.h"

/* These fail if a node of the cluster may not know the function or type, and could come to need it. */
bool bind_check_added_function(struct binder *binder, const struct function *function, int location);
bool bind_check_added_type(struct binder *binder, uint32_t type, int location);
/* Makes a call of a FUNCTION_ALIAS or a FUNCTION_TAKES_KEYS follow the collation of its arguments. */
bool bind_collate_addition(struct binder *binder, struct plan_call *call, int location);

#endif
