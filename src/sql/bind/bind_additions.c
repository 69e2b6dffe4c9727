/* bind_additions.c - the built-in functions and types that came with FEATURE_CATALOG_FUNCTIONS.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/bind_additions.h"

#include "base/cluster_version.h"
#include "router/gate/gate.h"
#include "scalar/func/collator.h"
#include "scalar/func/encodings.h"
#include "scalar/func/registry.h"
#include "scalar/func/vector_functions.h"
#include "scalar/value/added_types.h"
#include "scalar/value/vector.h"
#include "sql/bind/bind_collation.h"
#include "sql/catalog/txn.h"

/* What is stored already has passed this check, on a node whose catalog may have been ahead of this one's. */
static bool require_feature(struct binder *binder, enum cluster_feature feature, const char *name, int location)
{
    struct sql_txn *txn = binder->builder->txn;
    return binder->is_stored || binder->view_depth > 0 ||
           gate_has_feature(data_gate(txn->engine->options.data), feature) ||
           bind_false(binder, location, "0A000", "%s: not until all nodes are upgraded", name);
}

/* A query may use it at once, because plans go only to nodes of the same build. */
bool bind_check_added_function(struct binder *binder, const struct function *function, int location)
{
    if (binder->notes != NULL && vector_function_is_added(function))
        return require_feature(binder, FEATURE_VECTOR_INDEXES, function->name, location);
    if (binder->notes == NULL || !function_is_addition(function)) return true;
    static const struct {
        const char *beginning;
        enum cluster_feature feature;
    } later[] = {{"cairn.get_key", FEATURE_ONE_SNAPSHOT},
                 {"pg_event_trigger_", FEATURE_EVENT_TRIGGERS},
                 {"pg_current_snapshot", FEATURE_TRANSACTION_IDS},
                 {"txid_current_snapshot", FEATURE_TRANSACTION_IDS},
                 {"pg_xact_status", FEATURE_TRANSACTION_IDS},
                 {"txid_status", FEATURE_TRANSACTION_IDS},
                 {"cairn.all_", FEATURE_PROJECT_OVERSIGHT},
                 {"cairn.drop_slot", FEATURE_PROJECT_OVERSIGHT},
                 {"system_user", FEATURE_NEWER_SQL},
                 {"pg_logical_emit_message", FEATURE_NEWER_SQL},
                 {"*=", FEATURE_NEWER_SQL},
                 {"*<>", FEATURE_NEWER_SQL},
                 {"record_image_", FEATURE_NEWER_SQL},
                 {"ts_rewrite", FEATURE_NEWER_SQL},
                 {"ts_stat", FEATURE_NEWER_SQL}};
    enum cluster_feature feature = FEATURE_CATALOG_FUNCTIONS;
    for (size_t i = 0; i < ARRAY_COUNT(later); i++)
        if (strncmp(function->name, later[i].beginning, strlen(later[i].beginning)) == 0) feature = later[i].feature;
    return require_feature(binder, feature, function->name, location);
}

bool bind_check_added_type(struct binder *binder, uint32_t type, int location)
{
    if (type_is_added_vector(type))
        return require_feature(binder, FEATURE_VECTOR_INDEXES, bind_type_name(binder, type), location);
    return !type_is_addition(type) ||
           require_feature(binder, type == TYPE_EVENT_TRIGGER ? FEATURE_EVENT_TRIGGERS : FEATURE_CATALOG_FUNCTIONS,
                           bind_type_name(binder, type), location);
}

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
