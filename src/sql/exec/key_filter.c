/* key_filter.c - finds the scan that a join's key comes from, and makes a set of keys for it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The set is a range and a bitmap over it. If the range is much wider than the keys are many, the bitmap wraps around. */
#include "sql/exec/key_filter.h"

#include "sql/exec/distribution.h"

enum { BITS_MIN = 1 << 16, EXACT_BITS_MAX = 1 << 23, BITS_PER_KEY = 32, KEYS_MAX = 1 << 21 };

/* Follows a column of an operator's result one step down. Returns the input, or NULL. */
static const struct plan *input_with_column(const struct plan *plan, size_t *slot)
{
    size_t at = (size_t)plan->picks[*slot], first_width = plan->input_count != 0 ? plan->inputs[0]->layout.count : 0;
    struct expr *source;
    *slot = at;
    switch (plan->kind) {
    case PLAN_FILTER: return plan->inputs[0];
    case PLAN_EXCHANGE: return plan->exchange != EXCHANGE_GATHER ? plan->inputs[0] : NULL;
    case PLAN_JOIN:
        if (at < first_width) return plan->join != JOIN_RIGHT && plan->join != JOIN_FULL ? plan->inputs[0] : NULL;
        *slot = at - first_width;
        return plan->join == JOIN_INNER && plan->method == JOIN_HASH ? plan->inputs[1] : NULL;
    case PLAN_MAP:
        if (at < first_width) return plan->inputs[0];
        source = plan->exprs.items[at - first_width];
        break;
    case PLAN_AGGREGATE:
        if (at >= plan->keys.count || plan->grouping_sets != NULL || plan->presorted.count != 0) return NULL;
        source = plan->keys.items[at].column;
        break;
    default: return NULL;
    }
    source = expr_strip_casts(source);
    *slot = (size_t)source->slot;
    return source->kind == EXPR_INPUT ? plan->inputs[0] : NULL;
}

bool key_filter_find_column(const struct execution *execution, const struct plan *plan, size_t slot,
                            struct key_filter *out)
{
    *out = (struct key_filter){0};
    for (; plan != NULL; plan = input_with_column(plan, &slot)) {
        bool is_leaf = plan->kind == PLAN_SCAN || plan->kind == PLAN_SOURCE;
        bool is_remote = plan->kind == PLAN_EXCHANGE && execution->task != NULL;
        if (out->scan == NULL && (is_leaf || is_remote))
            *out = (struct key_filter){.scan = plan, .column = (size_t)plan->picks[slot]};
        if (is_leaf) return plan->kind != PLAN_SCAN || (scan_is_cached(plan->scan) && !scan_is_nearest(plan->scan));
    }
    return false;
}

bool key_filter_find(struct exec_operator *join, size_t side, size_t key, struct key_filter *out)
{
    const struct plan *plan = join->plan;
    const struct expr *source = expr_strip_casts(plan->exprs.items[2 * key + side]);
    if (plan->method != JOIN_HASH || plan->outer.count != 0 || plan->is_volatile || source->kind != EXPR_INPUT ||
        type_representation(source->type) != REPR_INTEGER ||
        type_representation(plan->exprs.items[2 * key + 1 - side]->type) != REPR_INTEGER)
        return false;
    return key_filter_find_column(join->execution, plan->inputs[side], (size_t)source->slot, out);
}

bool key_filter_push(struct exec_operator *join, struct key_filter filter, struct filter_keys keys)
{
    struct integer_set *set = &filter.keys;
    if (keys.count > KEYS_MAX) return true;
    if (filter.scan->kind == PLAN_EXCHANGE)
        return exec_distribution(join->execution)
            ->want_keys(exec_operator_of(join->execution, filter.scan), filter.column, keys);
    *set = (struct integer_set){INT64_MAX, INT64_MIN};
    for (size_t row = 0; row < keys.count; row++) {
        struct value key = filter_key_at(&keys, row);
        if (row % BATCH_ROWS == 0 && !evaluator_work(exec_evaluator(join), BATCH_ROWS / 4)) return false;
        if (key.null) continue;
        set->low = MIN(set->low, key.i);
        set->high = MAX(set->high, key.i);
    }
    uint64_t range = set->low <= set->high ? (uint64_t)set->high - (uint64_t)set->low : 0, bit_count = 64;
    size_t bits_max = MAX(keys.count * BITS_PER_KEY, (size_t)BITS_MIN);
    if (range < EXACT_BITS_MAX && range / 8 < bits_max) bits_max = EXACT_BITS_MAX;
    while (bit_count <= range && bit_count < bits_max) bit_count *= 2;
    uint64_t *bits = ARENA_ARRAY(join->execution->arena, uint64_t, bit_count / 64);
    set->bits = bits;
    set->mask = bit_count - 1;
    for (size_t row = 0; row < keys.count; row++) {
        struct value key = filter_key_at(&keys, row);
        uint64_t bit = ((uint64_t)key.i - (uint64_t)set->low) & set->mask;
        if (row % BATCH_ROWS == 0 && !evaluator_work(exec_evaluator(join), BATCH_ROWS / 4)) return false;
        bits[bit / 64] |= (uint64_t)!key.null << bit % 64;
    }
    scan_add_key_filter(join->execution, &filter);
    return true;
}
