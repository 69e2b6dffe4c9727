/* bind_additions.c - see bind_additions.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/names/bind_additions.h"

#include "scalar/func/registry.h"
#include "scalar/func/text/collator.h"
#include "scalar/func/text/encodings.h"
#include "sql/bind/expr/bind_collation.h"

static bool append_keys(struct binder *binder, struct plan_call *call, int location)
{
    size_t count = call->args.count;
    uint32_t collation = expr_common_collation(call->args.items, count, NULL);
    uint32_t *types = ARENA_ARRAY(binder->arena, uint32_t, 2 * count);
    for (size_t i = 0; i < count; i++) {
        struct expr *argument = call->args.items[i];
        struct expr *key = type_is_collatable(argument->type) ? bind_key_in(binder, argument, collation, KEY_FOR_ORDER)
                                                              : bind_key(binder, argument, KEY_FOR_ORDER);
        if (key == NULL || (i == 0 && key == argument)) return key != NULL;
        if ((argument->flags & EXPR_VOLATILE) != 0)
            return bind_false(binder, location, "0A000",
                              "%s of a volatile expression is not supported in this collation",
                              call->resolved.function->name);
        expr_list_add(binder->builder, &call->args, key);
        types[i] = argument->type;
        types[count + i] = key->type;
    }
    call->resolved.argument_types = types;
    call->argument_count = call->args.count;
    return true;
}

/* The call is one of lower by now. Where that would use a locale of ICU, ICU's folding takes its place. */
static bool choose_folding(struct binder *binder, struct plan_call *call)
{
    struct resolved_call lower = call->resolved;
    struct expr *args[2] = {call->args.items[0]};
    size_t count = 1;
    if (!bind_collate_call(binder, &lower, args, &count)) return false;
    if (lower.function != &collated_functions[COLLATED_LOWER]) return true;
    call->resolved = (struct resolved_call){&encoding_functions[0], TYPE_TEXT, lower.argument_types};
    expr_list_add(binder->builder, &call->args, args[1]);
    call->argument_count = count;
    return true;
}

bool bind_collate_addition(struct binder *binder, struct plan_call *call, int location)
{
    const struct function *function = call->resolved.function;
    if ((function->flags & FUNCTION_ALIAS) != 0) call->resolved.function = function_at((size_t)function->variant);
    if ((function->flags & FUNCTION_ALIAS) != 0 && strcmp(function->name, "casefold") == 0)
        return choose_folding(binder, call);
    return (function->flags & FUNCTION_TAKES_KEYS) == 0 || append_keys(binder, call, location);
}
