/* inverted.c - matches conditions, also under AND and OR, with the keys of inverted indexes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/inverted.h"

enum { INSPECTED_BYTES_MAX = 4096 };

struct matching {
    struct builder *builder;
    const struct plan *logical;
    const bool *usable;
    struct term_condition *terms; /* has room for every node of the conditions */
    size_t count;
};

struct term_test term_test_of(const struct term_condition *condition)
{
    const struct index_key *key = &condition->index->keys[condition->key];
    uint32_t type = condition->value->type;
    return (struct term_test){term_kind_of(key->type, key->operator_class),
                              condition->function,
                              condition->commuted,
                              condition->kind == TERMS_OF_ANY ? type_element(type) : type,
                              1,
                              condition->index->storage_id,
                              (uint8_t)condition->key};
}

/* LIKE '%a%' has no trigram, and @> '{}' no term. */
static bool narrows(struct builder *builder, const struct term_condition *condition)
{
    struct term_test test = term_test_of(condition);
    const struct expr *value = condition->value;
    struct sql_error ignored;
    struct sql_context context = builder->context;
    struct term_search *search;
    context.error = &ignored;
    if (!terms_serve(&test)) return false;
    if (condition->kind == TERMS_OF_ANY || value->kind != EXPR_CONSTANT || value->value.n > INSPECTED_BYTES_MAX)
        return true;
    return terms_of_condition(&context, &test, value->value, &search) && search != NULL;
}

static bool match_operator(struct matching *m, struct expr *condition, size_t side)
{
    const struct scan *scan = m->logical->scan;
    struct expr *key = expr_strip_casts(condition->args[side]), *value = condition->args[1 - side];
    if ((value->flags & EXPR_VOLATILE) != 0 || column_set_overlaps(value->columns, m->logical->outputs)) return false;
    for (size_t i = 0; i < scan->relation->index_count; i++) {
        for (size_t k = 0; m->usable[i] && k < scan->relation->indexes[i].key_count; k++) {
            struct term_condition found = {condition->kind == EXPR_ANY ? TERMS_OF_ANY : TERMS_OF_OPERATOR,
                                           0,
                                           &scan->relation->indexes[i],
                                           k,
                                           condition->function,
                                           side == 1,
                                           value};
            if (!expr_equal(m->builder, key, expr_strip_casts(scan->index_exprs[i].keys[k])) ||
                !narrows(m->builder, &found))
                continue;
            m->terms[m->count++] = found;
            return true;
        }
    }
    return false;
}

/* AND needs one part that an index answers, and OR needs all. */
static bool match(struct matching *m, struct expr *condition)
{
    if (!builder_step(m->builder)) return false;
    if (condition->kind == EXPR_ANY) return match_operator(m, condition, 0);
    if (condition->kind == EXPR_CALL)
        return condition->arg_count == 2 && (match_operator(m, condition, 0) || match_operator(m, condition, 1));
    if (condition->kind != EXPR_AND && condition->kind != EXPR_OR) return false;
    size_t at = m->count++, matched = 0;
    for (size_t i = 0; i < condition->arg_count; i++) matched += match(m, condition->args[i]);
    m->terms[at] = (struct term_condition){condition->kind == EXPR_AND ? TERMS_AND : TERMS_OR, matched};
    if (matched == 0 || (condition->kind == EXPR_OR && matched < condition->arg_count)) m->count = at;
    return m->count != at;
}

bool match_inverted(struct builder *builder, const struct plan *logical, struct expr_list conditions,
                    const bool *usable, struct scan *scan, struct expr_list *out_used)
{
    enum { NODES_MAX = 10000 };
    size_t nodes = 1;
    for (size_t i = 0; i < conditions.count; i++) nodes += conditions.items[i]->size;
    if (nodes > NODES_MAX) return false;
    struct matching m = {builder, logical, usable, ARENA_ARRAY(builder->arena, struct term_condition, nodes), 1};
    for (size_t i = 0; i < conditions.count; i++)
        if (match(&m, conditions.items[i])) expr_list_add(builder, out_used, conditions.items[i]);
    m.terms[0] = (struct term_condition){TERMS_AND, out_used->count};
    scan->terms = m.terms;
    scan->term_count = m.count;
    return out_used->count != 0;
}
