/* resolve.c - chooses among the functions of one name, as the chapter "Type Conversion" of PostgreSQL's manual says.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/func_internal.h"
#include "scalar/func/registry.h"
#include "scalar/func/user_choices.h"
#include "scalar/value/range.h"
#include "scalar/value/vector.h"

enum { CANDIDATES_MAX = 96 };

struct search {
    const uint32_t *types;
    size_t count;
    const struct function *candidates[CANDIDATES_MAX];
    size_t candidate_count;
    struct user_choices users;
    bool with_additions;
};

/* What the polymorphic parameters of one candidate stand for; TYPE_NONE where no argument says. */
struct binding {
    uint32_t element, array, compatible, range, compatible_range;
};

static bool is_preferred(uint32_t type)
{
    const struct type_info *info = type_info(type);
    return info != NULL && info->preferred;
}

/* Takes one more type into a common type. False if they are of different categories. */
static bool widen(uint32_t *common, uint32_t type)
{
    if (type == TYPE_UNKNOWN || type == *common) return true;
    if (*common != TYPE_NONE && type_category(type) != type_category(*common)) return false;
    if (*common == TYPE_NONE || (!is_preferred(*common) && cast_allowed(*common, type, CAST_IMPLICIT) &&
                                 !cast_allowed(type, *common, CAST_IMPLICIT)))
        *common = type;
    return true;
}

bool common_type(struct sql_context *context, const char *construct, const uint32_t *types, size_t count, uint32_t *out)
{
    uint32_t common = TYPE_NONE;
    for (size_t i = 0; i < count; i++)
        if (!widen(&common, types[i]))
            return sql_fail(context->error, "42804", "%s types %s and %s cannot be matched", construct,
                            type_format(context, common, -1), type_format(context, types[i], -1));
    *out = common != TYPE_NONE ? common : TYPE_TEXT;
    for (size_t i = 0; i < count; i++)
        if (!cast_allowed(types[i], *out, CAST_IMPLICIT))
            return sql_fail(context->error, "42846", "%s could not convert type %s to %s", construct,
                            type_format(context, types[i], -1), type_format(context, *out, -1));
    return true;
}

static uint32_t parameter_at(const struct function *function, size_t position)
{
    if ((function->flags & FUNCTION_ROUTINE) != 0) return function->routine_parameters[position];
    if ((function->flags & FUNCTION_VARIADIC) == 0) return function->parameters[position];
    size_t count = function_parameter_count(function);
    return function->parameters[position < count ? position : count - 1];
}

static bool bind_same(uint32_t *bound, uint32_t type)
{
    if (*bound == TYPE_NONE) *bound = type;
    return type != TYPE_NONE && *bound == type;
}

static bool bind_argument(struct binding *binding, uint32_t parameter, uint32_t type)
{
    if (type == TYPE_UNKNOWN) return true;
    switch (parameter) {
    case TYPE_ANY: return true;
    case TYPE_ANYELEMENT: return bind_same(&binding->element, type);
    case TYPE_ANYNONARRAY: return !type_is_array(type) && bind_same(&binding->element, type);
    case TYPE_ANYENUM: return type_is_enum(type) && bind_same(&binding->element, type);
    case TYPE_ANYARRAY: return bind_same(&binding->element, type_element(type)) && bind_same(&binding->array, type);
    case TYPE_ANYRANGE:
    case TYPE_ANYMULTIRANGE:
        return range_kind_of(type) != NULL && type_is_range(type) == (parameter == TYPE_ANYRANGE) &&
               bind_same(&binding->range, range_kind_of(type)->range) &&
               bind_same(&binding->element, range_kind_of(type)->element);
    case TYPE_ANYCOMPATIBLE: return widen(&binding->compatible, type);
    case TYPE_ANYCOMPATIBLENONARRAY: return !type_is_array(type) && widen(&binding->compatible, type);
    case TYPE_ANYCOMPATIBLERANGE:
    case TYPE_ANYCOMPATIBLEMULTIRANGE:
        return range_kind_of(type) != NULL && type_is_range(type) == (parameter == TYPE_ANYCOMPATIBLERANGE) &&
               bind_same(&binding->compatible_range, range_kind_of(type)->range) &&
               widen(&binding->compatible, range_kind_of(type)->element);
    case TYPE_ANYCOMPATIBLEARRAY: return type_is_array(type) && widen(&binding->compatible, type_element(type));
    default: return cast_allowed(type, parameter, CAST_IMPLICIT);
    }
}

/* TYPE_NONE if the binding does not determine it. */
static uint32_t bound_type(const struct binding *binding, uint32_t declared)
{
    uint32_t compatible = binding->compatible != TYPE_NONE ? binding->compatible : TYPE_TEXT;
    switch (declared) {
    case TYPE_ANYELEMENT:
    case TYPE_ANYNONARRAY:
    case TYPE_ANYENUM: return binding->element;
    case TYPE_ANYARRAY: return binding->array != TYPE_NONE ? binding->array : type_array_of(binding->element);
    case TYPE_ANYRANGE: return binding->range;
    case TYPE_ANYMULTIRANGE: return binding->range != TYPE_NONE ? range_kind_of(binding->range)->multirange : TYPE_NONE;
    case TYPE_ANYCOMPATIBLERANGE: return binding->compatible_range;
    case TYPE_ANYCOMPATIBLEMULTIRANGE:
        return binding->compatible_range != TYPE_NONE ? range_kind_of(binding->compatible_range)->multirange
                                                      : TYPE_NONE;
    case TYPE_ANYCOMPATIBLENONARRAY:
    case TYPE_ANYCOMPATIBLE: return compatible;
    case TYPE_ANYCOMPATIBLEARRAY: return type_array_of(compatible);
    default: return declared;
    }
}

static bool has_cast(const struct user_choices *users, uint32_t source, uint32_t target)
{
    for (size_t i = 0; i < users->cast_count; i++)
        if (users->casts[i].source == source && users->casts[i].target == target) return true;
    return false;
}

static bool accepts(const struct search *search, const struct function *function, const uint32_t *types,
                    struct binding *out)
{
    size_t count = search->count;
    *out = (struct binding){0};
    for (size_t i = 0; i < count; i++)
        if (!bind_argument(out, parameter_at(function, i), types[i]) &&
            !has_cast(&search->users, types[i], parameter_at(function, i)))
            return false;
    for (size_t i = 0; i < count; i++) {
        uint32_t parameter = parameter_at(function, i);
        if (parameter == TYPE_ANYENUM && out->element == TYPE_NONE) return false;
        if ((parameter == TYPE_ANYCOMPATIBLE || parameter == TYPE_ANYCOMPATIBLENONARRAY ||
             parameter == TYPE_ANYCOMPATIBLEARRAY) &&
            !cast_allowed(types[i], bound_type(out, parameter), CAST_IMPLICIT))
            return false;
    }
    return out->compatible_range == TYPE_NONE || range_kind_of(out->compatible_range)->element == out->compatible;
}

/* Keeps the candidates with the highest score. */
static void keep_best(struct search *search, int (*score)(const struct search *, const struct function *))
{
    int scores[CANDIDATES_MAX], best = 0;
    size_t count = search->candidate_count, kept = 0;
    if (count <= 1) return;
    for (size_t i = 0; i < count; i++) {
        scores[i] = score(search, search->candidates[i]);
        if (scores[i] > best) best = scores[i];
    }
    for (size_t i = 0; i < count; i++)
        if (scores[i] == best) search->candidates[kept++] = search->candidates[i];
    search->candidate_count = kept;
}

static int count_exact(const struct search *search, const struct function *function)
{
    int count = 0;
    for (size_t i = 0; i < search->count; i++) count += search->types[i] == parameter_at(function, i);
    return count;
}

static int count_exact_or_preferred(const struct search *search, const struct function *function)
{
    int count = 0;
    for (size_t i = 0; i < search->count; i++) {
        uint32_t type = search->types[i], parameter = parameter_at(function, i);
        count += type == parameter || (is_preferred(parameter) && type_category(parameter) == type_category(type));
    }
    return count;
}

/* An untyped argument is a string if any candidate takes one there, else of the one category that all take. */
static bool suits_unknown_at(const struct search *search, const struct function *function, size_t position)
{
    uint32_t own = parameter_at(function, position);
    char category = type_category(own);
    for (size_t i = 0; i < search->candidate_count; i++) {
        uint32_t other = parameter_at(search->candidates[i], position);
        if (type_category(other) != category ? category != 'S' : is_preferred(other) && !is_preferred(own))
            return false;
    }
    return true;
}

static int suits_unknowns(const struct search *search, const struct function *function)
{
    for (size_t i = 0; i < search->count; i++)
        if (search->types[i] == TYPE_UNKNOWN && !suits_unknown_at(search, function, i)) return 0;
    return 1;
}

/* The last resort: if all typed arguments have one type, the untyped ones are taken to have it too. */
static int accepts_known_type(const struct search *search, const struct function *function)
{
    uint32_t known = TYPE_NONE, types[FUNCTION_ARGUMENTS_MAX];
    for (size_t i = 0; i < search->count; i++)
        if (search->types[i] != TYPE_UNKNOWN && !bind_same(&known, search->types[i])) return 0;
    for (size_t i = 0; i < search->count; i++) types[i] = known;
    struct binding binding;
    return known != TYPE_NONE && accepts(search, function, types, &binding);
}

static bool matches_exactly(const struct search *search, const struct function *function)
{
    for (size_t i = 0; i < search->count; i++) {
        uint32_t type = search->types[i];
        if (type == TYPE_UNKNOWN && function->kind == FUNCTION_OPERATOR && search->count == 2)
            type = search->types[1 - i];
        if (type != parameter_at(function, i)) return false;
    }
    return true;
}

/* pg_catalog comes first on the search path, so its operator hides a user's with the same operands. */
static bool is_hidden(struct sql_context *context, const char *name, const struct function *routine, size_t count)
{
    struct function_cursor cursor = {0};
    for (const struct function *f; (f = function_next_named(&cursor, name)) != NULL;) {
        bool is_same = f->kind == FUNCTION_OPERATOR && function_parameter_count(f) == count;
        for (size_t i = 0; is_same && i < count; i++) is_same = parameter_at(f, i) == parameter_at(routine, i);
        if (is_same && function_exists(context, f)) return true;
    }
    return false;
}

static void find_best(struct sql_context *context, struct search *search, const char *name, bool is_operator)
{
    struct function_cursor cursor = {0};
    struct binding binding;
    search->candidate_count = 0;
    for (const struct function *f; (f = function_next_named(&cursor, name)) != NULL;) {
        if (cursor.at_addition && !search->with_additions) break;
        size_t count = function_parameter_count(f);
        if ((f->kind == FUNCTION_OPERATOR) != is_operator) continue;
        if ((f->flags & FUNCTION_VARIADIC) != 0 ? search->count < count : search->count != count) continue;
        if (matches_exactly(search, f) && function_exists(context, f)) {
            search->candidates[0] = f;
            search->candidate_count = 1;
            return;
        }
        if (search->candidate_count < CANDIDATES_MAX && accepts(search, f, search->types, &binding) &&
            function_exists(context, f))
            search->candidates[search->candidate_count++] = f;
    }
    for (size_t i = 0; i < search->users.routine_count && search->candidate_count < CANDIDATES_MAX; i++) {
        const struct function *routine = &search->users.routines[i];
        if (is_operator && is_hidden(context, name, routine, search->count)) continue;
        bool is_exact = is_operator && matches_exactly(search, routine);
        if (is_exact) search->candidate_count = 0;
        if (accepts(search, routine, search->types, &binding)) search->candidates[search->candidate_count++] = routine;
        if (is_exact) return;
    }
    keep_best(search, count_exact);
    keep_best(search, count_exact_or_preferred);
    keep_best(search, suits_unknowns);
    keep_best(search, accepts_known_type);
}

/* Earlier releases gave LSNs as text, so they are taken for text where no one function fits them. */
static void find_candidates(struct sql_context *context, struct search *search, const char *name, bool is_operator)
{
    find_best(context, search, name, is_operator);
    if (search->candidate_count == 1) return;
    uint32_t *types = NULL;
    for (size_t i = 0; i < search->count; i++) {
        if (search->types[i] != TYPE_PG_LSN && search->types[i] != type_array_of(TYPE_PG_LSN)) continue;
        if (types == NULL) types = arena_copy(context->arena, search->types, search->count * sizeof *types);
        types[i] = types[i] == TYPE_PG_LSN ? TYPE_TEXT : TYPE_TEXT_ARRAY;
    }
    if (types == NULL) return;
    struct search as_text = *search;
    as_text.types = types;
    find_best(context, &as_text, name, is_operator);
    if (as_text.candidate_count == 1) *search = as_text;
}

static bool describe_call(struct sql_context *context, const struct search *search, struct resolved_call *out)
{
    const struct function *function = search->candidates[0];
    if ((function->flags & FUNCTION_REFUSED) != 0)
        return sql_fail(context->error, "0A000", "%s %s is not supported",
                        function->kind == FUNCTION_OPERATOR ? "operator" : "function", function->name);
    struct binding binding;
    accepts(search, function, search->types, &binding);
    *out = (struct resolved_call){function, bound_type(&binding, function->result),
                                  ARENA_ARRAY(context->arena, uint32_t, search->count)};
    bool determined = out->result_type != TYPE_NONE;
    for (size_t i = 0; i < search->count; i++) {
        uint32_t type = bound_type(&binding, parameter_at(function, i));
        if (type == TYPE_ANY) type = search->types[i] == TYPE_UNKNOWN ? TYPE_TEXT : search->types[i];
        out->argument_types[i] = type;
        determined &= type != TYPE_NONE;
    }
    if (!determined)
        return sql_fail(context->error, "42804", "could not determine polymorphic type because input has type unknown");
    if ((function->flags & FUNCTION_ALIAS) != 0) function = function_at((size_t)function->variant);
    return function->comparison == COMPARE_NONE || require_equality(context, out->argument_types[0]);
}

static bool resolve_cast(struct sql_context *context, uint32_t from, uint32_t to, struct resolved_call *out)
{
    if (to == TYPE_NONE || type_category(to) == 'P' || !cast_allowed(from, to, CAST_EXPLICIT)) return false;
    if (from == TYPE_UNKNOWN) from = to;
    *out = (struct resolved_call){&cast_functions[!cast_is_immutable(from, to)], to,
                                  arena_copy(context->arena, &from, sizeof from)};
    return true;
}

bool function_resolve(struct sql_context *context, const char *name, const uint32_t *types, size_t count,
                      struct resolved_call *out)
{
    return function_resolve_among(context, name, true, NULL, 0, types, count, out);
}

bool function_resolve_among(struct sql_context *context, const char *name, bool with_built_in,
                            const struct function *routines, size_t routine_count, const uint32_t *types, size_t count,
                            struct resolved_call *out)
{
    return function_resolve_with(context, name, (struct user_choices){routines, routine_count, !with_built_in}, types,
                                 count, out);
}

bool function_resolve_with(struct sql_context *context, const char *name, struct user_choices choices,
                           const uint32_t *types, size_t count, struct resolved_call *out)
{
    struct sql_error *error = context->error;
    bool with_built_in = !choices.without_built_in;
    if (count > FUNCTION_ARGUMENTS_MAX)
        return sql_fail(error, "54023", "cannot pass more than %d arguments to a function", FUNCTION_ARGUMENTS_MAX);
    struct search search = {.types = types, .count = count, .users = choices};
    find_candidates(context, &search, with_built_in ? name : "?", false);
    if (search.candidate_count == 1) return describe_call(context, &search, out);
    if (search.candidate_count == 0 && count == 1 && resolve_cast(context, types[0], type_by_name(name), out))
        return true;
    search.with_additions = true;
    if (with_built_in) find_candidates(context, &search, name, false);
    if (search.candidate_count == 1) return describe_call(context, &search, out);
    if (choices.routine_count == 0 && function_is_unsupported(name) && function_named(name) == NULL)
        return sql_fail(error, "0A000", "function %s is not supported", name);

    const char *list = "";
    for (size_t i = 0; i < count; i++)
        list = arena_printf(context->arena, "%s%s%s", list, i > 0 ? ", " : "", type_format(context, types[i], -1));
    if (search.candidate_count > 1) {
        sql_error_set(error, "42725", "function %s(%s) is not unique", name, list);
        return sql_hint(error,
                        "Could not choose a best candidate function. You might need to add explicit type casts.");
    }
    sql_error_set(error, "42883", "function %s(%s) does not exist", name, list);
    return sql_hint(
        error, "No function matches the given name and argument types. You might need to add explicit type casts.");
}

bool operator_resolve(struct sql_context *context, const char *name, uint32_t left, uint32_t right,
                      struct resolved_call *out)
{
    return operator_resolve_with(context, name, (struct user_choices){0}, left, right, out);
}

bool operator_resolve_with(struct sql_context *context, const char *name, struct user_choices choices, uint32_t left,
                           uint32_t right, struct resolved_call *out)
{
    struct sql_error *error = context->error;
    uint32_t types[] = {left, right};
    bool prefix = left == TYPE_NONE;
    struct search search = {.types = types + prefix, .count = prefix ? 1 : 2, .users = choices};
    search.with_additions = type_is_added_vector(left) || type_is_added_vector(right); /* or || would be that of text */
    const char *sign = choices.without_built_in ? "none" : strcmp(name, "!=") == 0 ? "<>" : name;
    find_candidates(context, &search, sign, true);
    search.with_additions = true;
    /* An added operator never takes the place of an earlier built-in one, but it competes with a user's as an equal. */
    if (search.candidate_count != 1 || (search.candidates[0]->flags & FUNCTION_ROUTINE) != 0)
        find_candidates(context, &search, sign, true);
    if (search.candidate_count == 1) return describe_call(context, &search, out);
    if (name[0] == '*' && name[1] != '\0' && type_is_row(left) && type_is_row(right))
        return sql_fail(error, "0A000", "operator %s, which orders rows by their stored bytes, is not supported", name);

    const char *text = arena_printf(context->arena, "%s%s%s %s", prefix ? "" : type_format(context, left, -1),
                                    prefix ? "" : " ", name, type_format(context, right, -1));
    if (search.candidate_count > 1) {
        sql_error_set(error, "42725", "operator is not unique: %s", text);
        return sql_hint(error,
                        "Could not choose a best candidate operator. You might need to add explicit type casts.");
    }
    sql_error_set(error, "42883", "operator does not exist: %s", text);
    return sql_hint(
        error, "No operator matches the given name and argument types. You might need to add explicit type casts.");
}
