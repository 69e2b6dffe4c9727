/* lsn_as_text.c - keeps the statements working that were written when LSNs had the type text.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/lsn_as_text.h"

#include "scalar/value/lsn.h"

static bool needs_text(const struct expr *expr)
{
    uint64_t lsn;
    if (expr->type != TYPE_UNKNOWN) return type_category(expr->type) == 'S';
    return expr->kind == EXPR_CONSTANT && !expr->value.null && !lsn_parse(value_view(expr->value), &lsn);
}

void take_lsns_for_text(uint32_t *types, size_t count, struct expr *const *others, size_t other_count)
{
    size_t other = 0;
    for (size_t i = 0; i < count; i++) {
        if (types[i] != TYPE_PG_LSN) continue;
        while (other < other_count && !needs_text(others[other])) other++;
        if (other < other_count) types[i] = TYPE_TEXT;
    }
}
