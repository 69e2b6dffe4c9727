/* lsn_as_text.c - keeps the statements working that were written when LSNs had the type text.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/expr/lsn_as_text.h"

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

bool unify_lsns_with_text(struct binder *binder, const char *construct, uint32_t *types, struct expr *const *args,
                          size_t count)
{
    static const char *const orderings[] = {"<", "<=", ">", ">=", "GREATEST", "LEAST"};
    bool has_taken = false;
    take_lsns_for_text(types, count, args, count);
    for (size_t i = 0; i < count; i++) has_taken |= args[i]->type == TYPE_PG_LSN && types[i] == TYPE_TEXT;
    if (!has_taken || binder->is_stored || binder->view_depth != 0) return true;
    for (size_t i = 0; i < ARRAY_COUNT(orderings); i++)
        if (strcmp(construct, orderings[i]) == 0)
            return bind_false(binder, args[0]->location, "0A000",
                              "an LSN can't be ordered against text: cast the text to pg_lsn");
    return true;
}
