/* cql_term.c - gives terms their types, and computes their values.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "cql/plan/cql_plan.h"
#include "scalar/expr/heavy.h"
#include "scalar/value/scalar.h"

typedef const struct cql_type *type_pointer;

/* ---- binding ---- */

bool cql_has_own_type(const struct term *term) { return term->kind >= TERM_HINT; }

bool cql_constant_fits(const struct term *term, const struct cql_type *type)
{
    enum cql_kind kind = type->kind;
    bool temporal = kind == CQL_TIMESTAMP || kind == CQL_DATE || kind == CQL_TIME;
    switch (term->literal) {
    case TOKEN_STRING: return cql_is_string(type) || kind == CQL_INET || temporal;
    case TOKEN_INTEGER: return cql_is_number(type) || temporal;
    case TOKEN_FLOAT: return kind == CQL_DECIMAL || kind == CQL_DOUBLE || kind == CQL_FLOAT;
    case TOKEN_BOOLEAN: return kind == CQL_BOOLEAN;
    case TOKEN_UUID: return kind == CQL_UUID || kind == CQL_TIMEUUID;
    case TOKEN_HEX: return kind == CQL_BLOB;
    default: return kind == CQL_DURATION;
    }
}

static bool bind_constant(struct binder *binder, struct term *term, const char *receiver)
{
    static const struct {
        const char *word;
        enum cql_kind natural;
    } literals[] = {{"STRING", CQL_TEXT}, {"INTEGER", CQL_INT}, {"FLOAT", CQL_DOUBLE},     {"BOOLEAN", CQL_BOOLEAN},
                    {"UUID", CQL_UUID},   {"HEX", CQL_BLOB},    {"DURATION", CQL_DURATION}};
    if (term->type == NULL) term->type = cql_native(literals[term->literal - TOKEN_STRING].natural);
    if (cql_constant_fits(term, term->type))
        return cql_from_text(&binder->context, term->type, term->value, &term->value);
    return cql_invalid(binder->context.error, "Invalid %s constant (%.*s) for \"%s\" of type %s",
                       literals[term->literal - TOKEN_STRING].word, SHOWN(utf8_clip(term->value, 100)), receiver,
                       cql_type_name(binder->context.arena, term->type));
}

static bool bad_literal(struct binder *binder, const struct term *term, const char *receiver)
{
    static const char *const words[] = {[TERM_LIST] = "list",
                                        [TERM_SET] = "set",
                                        [TERM_MAP] = "map",
                                        [TERM_TUPLE] = "tuple",
                                        [TERM_FIELDS] = "user type"};
    return cql_invalid(binder->context.error, "Invalid %s literal for %s of type %s", words[term->kind], receiver,
                       cql_type_name(binder->context.arena, term->type));
}

static bool bind_fields(struct binder *binder, struct term *term, const char *receiver)
{
    const struct cql_type *type = term->type;
    struct term *fields = ARENA_ARRAY(binder->context.arena, struct term, type->part_count);
    for (size_t i = 0; i < type->part_count; i++) fields[i].kind = TERM_NULL;
    for (size_t i = 0; i < term->part_count; i++) {
        const char *name = term->parts[i].field_name;
        int field = cql_type_field(type, name);
        if (field < 0)
            return cql_invalid(binder->context.error, "Unknown field '%s' in value of user defined type %s", name,
                               type->name);
        fields[field] = term->parts[i];
        if (!cql_bind_term(binder, &fields[field], type->parts[field],
                           arena_printf(binder->context.arena, "%s.%s", receiver, name)))
            return false;
    }
    term->parts = fields;
    term->part_count = type->part_count;
    return true;
}

static bool bind_literal(struct binder *binder, struct term *term, const char *receiver)
{
    static const enum cql_kind kinds[] = {[TERM_LIST] = CQL_LIST,
                                          [TERM_SET] = CQL_SET,
                                          [TERM_MAP] = CQL_MAP,
                                          [TERM_TUPLE] = CQL_TUPLE,
                                          [TERM_FIELDS] = CQL_UDT};
    struct arena *arena = binder->context.arena;
    const struct cql_type *type = term->type;
    bool empty_map = term->kind == TERM_SET && term->part_count == 0 && type->kind == CQL_MAP;
    bool fields_in_order = term->kind == TERM_TUPLE && type->kind == CQL_UDT;
    if (type->kind != kinds[term->kind] && !empty_map && !fields_in_order) return bad_literal(binder, term, receiver);
    if (term->kind == TERM_FIELDS) return bind_fields(binder, term, receiver);
    if (term->kind == TERM_TUPLE && term->part_count > type->part_count)
        return cql_invalid(binder->context.error,
                           "Invalid tuple literal for %s: too many elements. Type %s expects %zu but got %zu", receiver,
                           cql_type_name(arena, type), type->part_count, term->part_count);
    const char *key = arena_printf(arena, "key(%s)", receiver), *value = arena_printf(arena, "value(%s)", receiver);
    for (size_t i = 0; i < term->part_count; i++) {
        const char *part = term->kind == TERM_TUPLE               ? arena_printf(arena, "%s[%zu]", receiver, i)
                           : term->kind == TERM_MAP && i % 2 == 0 ? key
                                                                  : value;
        if (!cql_bind_term(binder, &term->parts[i], cql_item_type(type, i), part)) return false;
    }
    return true;
}

static bool bind_part_of(struct binder *binder, struct term *term)
{
    struct arena *arena = binder->context.arena;
    struct term *whole = &term->parts[0];
    if (!cql_bind_term(binder, whole, NULL, "a selection")) return false;
    const struct cql_type *type = whole->type;
    const char *name = whole->kind == TERM_COLUMN ? whole->name : arena_string(arena, utf8_clip(whole->source, 100));
    if (term->kind == TERM_FIELD) {
        int field = cql_type_field(type, term->name);
        if (type->kind != CQL_UDT)
            return cql_invalid(binder->context.error, "Invalid field selection: %s is not of a user type", name);
        if (field < 0)
            return cql_invalid(binder->context.error, "UDT column %s does not have a field named %s", name, term->name);
        term->position = (size_t)field;
        term->type = type->parts[field];
        return true;
    }
    if (!cql_is_collection(type))
        return cql_invalid(binder->context.error, "Column %s is not a collection, so it cannot be subscripted", name);
    if (type->kind == CQL_LIST && binder->selection != NULL)
        return cql_invalid(binder->context.error, "%s selection is only allowed on sets and maps, but %s is a list",
                           term->kind == TERM_SLICE ? "Slice" : "Element", name);
    term->type = term->kind == TERM_SLICE ? type : type->parts[type->part_count - 1];
    const char *receiver = arena_printf(arena, "%s(%s)", type->kind == CQL_LIST ? "idx" : "key", name);
    for (size_t i = 1; i < term->part_count; i++)
        if (!cql_bind_term(binder, &term->parts[i], type->kind == CQL_LIST ? cql_native(CQL_INT) : type->parts[0],
                           receiver))
            return false;
    return true;
}

static bool bind_typed(struct binder *binder, struct term *term, const struct cql_type *expected, const char *receiver)
{
    switch (term->kind) {
    case TERM_CALL: return cql_bind_call(binder, term, expected);
    case TERM_CAST: return cql_bind_cast(binder, term);
    case TERM_HINT:
        return cql_resolve_type(&binder->context, binder->keyspace, term->named_type, &term->type) &&
               cql_bind_term(binder, term->parts, term->type, receiver);
    case TERM_COLUMN:
        if (!cql_require_column(binder->table, term->name, &term->position, binder->context.error)) return false;
        term->type = binder->table->columns[term->position].type;
        if (binder->selection != NULL) binder->selection->used[term->position] = true;
        return true;
    default: return bind_part_of(binder, term);
    }
}

static bool bind_own_tuple(struct binder *binder, struct term *term, const char *receiver)
{
    type_pointer *types = ARENA_ARRAY(binder->context.arena, type_pointer, term->part_count);
    for (size_t i = 0; i < term->part_count; i++) {
        if (!cql_bind_term(binder, &term->parts[i], NULL, receiver)) return false;
        types[i] = term->parts[i].type;
    }
    term->type = cql_type_make(binder->context.arena, CQL_TUPLE, types, term->part_count);
    return term->type->size <= CQL_TYPE_SIZE_MAX || cql_invalid(binder->context.error, "The tuple is too large");
}

bool cql_bind_term(struct binder *binder, struct term *term, const struct cql_type *expected, const char *receiver)
{
    struct arena *arena = binder->context.arena;
    if (!arena_check(arena, 0, binder->context.error) || !sql_work(&binder->context, 256)) return false;
    if (cql_has_own_type(term)) {
        if (!bind_typed(binder, term, expected, receiver)) return false;
        return expected == NULL || cql_type_accepts(expected, term->type) ||
               cql_invalid(binder->context.error, "Type error: %.*s, of type %s, cannot be assigned to %s of type %s",
                           SHOWN(utf8_clip(term->source, 100)), cql_type_name(arena, term->type), receiver,
                           cql_type_name(arena, expected));
    }
    term->type = expected;
    if (term->kind == TERM_CONSTANT) return bind_constant(binder, term, receiver);
    if (term->kind == TERM_TUPLE && expected == NULL && term->part_count > 0)
        return bind_own_tuple(binder, term, receiver);
    if (expected == NULL)
        return cql_invalid(binder->context.error, "Ambiguous type of %.*s: name it in a hint, as in (int) ?",
                           SHOWN(utf8_clip(term->source, 100)));
    if (term->kind == TERM_MARKER)
        binder->markers[term->position] = (struct cql_marker){term->name != NULL ? term->name : receiver, expected,
                                                              binder->table};
    return term->kind == TERM_MARKER || term->kind == TERM_NULL || bind_literal(binder, term, receiver);
}

/* ---- evaluation ---- */

struct literal {
    const struct cql_type *type;
    struct cql_items items;
    struct bytes *out;
};

static bool sort_and_join(struct sql_context *context, void *ctx)
{
    struct literal *literal = ctx;
    cql_sort(context->arena, literal->type, &literal->items);
    *literal->out = cql_join(context->arena, literal->type, literal->items);
    return true;
}

static bool evaluate_literal(struct scope *scope, const struct term *term, struct bytes *out)
{
    struct arena *arena = scope->context.arena;
    struct cql_items items = {ARENA_ARRAY(arena, struct bytes, term->part_count), term->part_count};
    size_t size = 0;
    for (size_t i = 0; i < items.count; i++) {
        if (!cql_evaluate(scope, &term->parts[i], &items.at[i])) return false;
        if (cql_is_unset(items.at[i]))
            return cql_invalid(scope->context.error, "Invalid unset value inside a collection, tuple or user type");
        if (items.at[i].p == NULL && cql_is_collection(term->type))
            return cql_invalid(scope->context.error, "null is not supported inside collections");
        size += items.at[i].n;
    }
    return arena_check(arena, size, scope->context.error) &&
           heavy_run_if_large(&scope->context, size + 4 * items.count, sort_and_join,
                              &(struct literal){term->type, items, out});
}

static bool evaluate_part(struct scope *scope, const struct term *term, struct bytes *out)
{
    const struct cql_type *type = term->parts[0].type;
    struct bytes whole, key = CQL_NULL;
    if (!cql_evaluate(scope, &term->parts[0], &whole) ||
        (term->kind == TERM_ELEMENT && !cql_evaluate(scope, &term->parts[1], &key)))
        return false;
    if (cql_is_unset(key)) return cql_invalid(scope->context.error, "Invalid unset value for a key or an index");
    if (term->kind == TERM_ELEMENT && type->kind != CQL_LIST) {
        *out = key.p != NULL ? cql_find(type, whole, 0, key) : CQL_NULL;
        return true;
    }
    struct arena_mark mark = arena_mark(scope->context.arena);
    struct cql_items items = cql_split(scope->context.arena, type, whole);
    uint64_t position = term->kind == TERM_FIELD ? term->position
                        : key.p != NULL          ? (uint64_t)cql_integer(key)
                                                 : UINT64_MAX;
    *out = position < items.count ? items.at[position] : CQL_NULL;
    arena_release(scope->context.arena, mark);
    return true;
}

static bool evaluate_slice(struct scope *scope, const struct term *term, struct bytes *out)
{
    const struct cql_type *type = term->type;
    struct bytes whole, low, high;
    if (!cql_evaluate(scope, &term->parts[0], &whole) || !cql_evaluate(scope, &term->parts[1], &low) ||
        !cql_evaluate(scope, &term->parts[2], &high))
        return false;
    struct cql_items items = cql_split(scope->context.arena, type, whole);
    size_t first = 0, end = items.count, stride = cql_stride(type);
    while (first < end && !cql_is_unset(low) && cql_compare(type->parts[0], items.at[first], low) < 0) first += stride;
    while (end > first && high.p != NULL && !cql_is_unset(high) &&
           cql_compare(type->parts[0], items.at[end - stride], high) > 0)
        end -= stride;
    bool none = whole.p == NULL || (first == end && !type->frozen);
    *out = none ? CQL_NULL : cql_join(scope->context.arena, type, (struct cql_items){items.at + first, end - first});
    return true;
}

bool cql_evaluate(struct scope *scope, const struct term *term, struct bytes *out)
{
    switch (term->kind) {
    case TERM_CONSTANT: *out = term->value; return true;
    case TERM_NULL: *out = CQL_NULL; return true;
    case TERM_MARKER: *out = scope->arguments[term->position]; return true;
    case TERM_COLUMN:
        *out = scope->row[term->position].value;
        /* Whatever reads a long value passes over it, and may split it into its elements. */
        return out->n < 1024 ||
               (arena_check(scope->context.arena, 0, scope->context.error) && sql_work(&scope->context, 16 * out->n));
    case TERM_HINT: return cql_evaluate(scope, term->parts, out);
    case TERM_CAST:
    case TERM_CALL: return cql_call(scope, term, out);
    case TERM_SLICE: return evaluate_slice(scope, term, out);
    case TERM_FIELD:
    case TERM_ELEMENT: return evaluate_part(scope, term, out);
    default: return evaluate_literal(scope, term, out);
    }
}
