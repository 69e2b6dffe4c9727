/* lsn_as_text.h - keeps the statements working that were written when LSNs had the type text.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_SQL_BIND_EXPR_LSN_AS_TEXT_H
#define CAIRN_SQL_BIND_EXPR_LSN_AS_TEXT_H

#include "sql/bind/binder_internal.h"

/* Changes each pg_lsn among `types` to text if one of `others` is a string, or a literal that is no LSN, as in
 * coalesce(restart_lsn, 'none'). */
void take_lsns_for_text(uint32_t *types, size_t count, struct expr *const *others, size_t other_count);
/* The same for the arguments of an operator or a construct. Fails if that would order LSNs as text, where '0/10' comes before '0/9'.
 * Stored SQL keeps its meaning. */
bool unify_lsns_with_text(struct binder *binder, const char *construct, uint32_t *types, struct expr *const *args,
                          size_t count);

#endif
