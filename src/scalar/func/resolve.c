/* resolve.c - chooses among the functions of one name, as the chapter "Type Conversion" of PostgreSQL's manual says.
 * SPDX-License-Identifier: Apache-2.0
 *
 * If users have routines of the name, those and the built-in functions compete as equals, and of two that take the same types the one
 * at the earlier place stays. Unless a routine wins, the choice is then made among the built-in functions alone. Stored text makes only
 * that second choice for a name without a schema, and so comes to the same function. */
#include "scalar/func/func_internal.h"
#include "scalar/func/registry.h"
#include "scalar/func/user_choices.h"
#include "scalar/value/range.h"
#include "scalar/value/vector.h"

enum { CANDIDATES_MAX = 96 };

struct search {
    const char *name;
    bool is_operator;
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

static void keep_best_of_all(struct search *search)
{
    keep_best(search, count_exact);
    keep_best(search, count_exact_or_preferred);
    keep_best(search, suits_unknowns);
    keep_best(search, accepts_known_type);
}

bool parameter_takes_as_is(uint32_t parameter, uint32_t type)
{
    if (parameter == TYPE_RECORD) return type_is_row(type);
    return type_category(parameter) == 'P' ? bind_argument(&(struct binding){0}, parameter, type) : parameter == type;
}

static unsigned place_of(const struct user_choices *users, const struct function *function)
{
    if (users->order != NULL) return users->order->place_of(users->order, function);
    return (function->flags & FUNCTION_ROUTINE) != 0 ? 1 : users->without_built_in ? PLACE_NONE : 0;
}

static bool takes_count(const struct function *built_in, size_t count)
{
    size_t declared = function_parameter_count(built_in);
    return (built_in->flags & FUNCTION_VARIADIC) != 0 ? count >= declared : count == declared;
}

/* ---- among built-in functions ---- */

static bool is_in_reach(struct sql_context *context, const struct search *search, const struct function *built_in)
{
    return function_exists(context, built_in) && place_of(&search->users, built_in) != PLACE_NONE;
}

static void find_built_in(struct sql_context *context, struct search *search)
{
    struct function_cursor cursor = {0};
    struct binding binding;
    search->candidate_count = 0;
    for (const struct function *f; (f = function_next_named(&cursor, search->name)) != NULL;) {
        if (cursor.at_addition && !search->with_additions) break;
        if ((f->kind == FUNCTION_OPERATOR) != search->is_operator || !takes_count(f, search->count)) continue;
        if (matches_exactly(search, f) && is_in_reach(context, search, f)) {
            search->candidates[0] = f;
            search->candidate_count = 1;
            return;
        }
        if (search->candidate_count < CANDIDATES_MAX && accepts(search, f, search->types, &binding) &&
            is_in_reach(context, search, f))
            search->candidates[search->candidate_count++] = f;
    }
    keep_best_of_all(search);
}

/* ---- among routines and built-in functions ---- */

static bool is_rearranged(const struct user_choices *users)
{
    return users->argument_names != NULL || users->has_variadic_array;
}

static bool is_routine(const struct search *search, const struct function *candidate)
{
    for (size_t i = 0; i < search->users.routine_count; i++)
        if (candidate == &search->users.routines[i]) return true;
    return false;
}

/* The built-in function with a parameter for each argument, in the order of the call. NULL if it takes no such call. */
static const struct function *as_called(struct sql_context *context, const struct search *search,
                                        const struct function *built_in)
{
    const struct user_choices *users = &search->users;
    if (!is_rearranged(users)) return takes_count(built_in, search->count) ? built_in : NULL;
    size_t declared = function_parameter_count(built_in);
    bool is_given[FUNCTION_PARAMETERS_MAX] = {0};
    uint32_t *types = ARENA_ARRAY(context->arena, uint32_t, search->count);
    for (size_t i = 0; i < search->count; i++) {
        const char *name = users->argument_names != NULL ? users->argument_names[i] : NULL;
        int at = name != NULL ? function_parameter_position(built_in->name, name) : (int)i;
        if (at < 0 || (size_t)at >= declared) return NULL;
        is_given[at] = true;
        types[i] = built_in->parameters[at];
        if (users->has_variadic_array && (built_in->flags & FUNCTION_VARIADIC) != 0 && (size_t)at == declared - 1 &&
            types[i] != TYPE_ANY)
            types[i] = type_array_of(types[i]);
    }
    for (size_t at = 0; at < declared; at++)
        if (!is_given[at] && function_parameter_default(built_in->name, at) == NULL) return NULL;
    struct function *called = ARENA_NEW(context->arena, struct function);
    *called = (struct function){.kind = built_in->kind, .flags = FUNCTION_ROUTINE, .routine_parameters = types};
    return called;
}

static bool take_same_types(const struct search *search, const struct function *a, const struct function *b)
{
    for (size_t i = 0; i < search->count; i++)
        if (parameter_at(a, i) != parameter_at(b, i)) return false;
    return true;
}

/* Up to 0.5.0, a routine could repeat an extension's function in the extension's own schema. Stored text, which names that schema,
 * means the routine then. */
static void add_unless_hidden(struct search *search, unsigned *places, const struct function *function, unsigned place)
{
    struct binding binding;
    if (place >= PLACE_LAST ||
        !(matches_exactly(search, function) || accepts(search, function, search->types, &binding)))
        return;
    size_t at = 0, count = search->candidate_count;
    while (at < count && !take_same_types(search, search->candidates[at], function)) at++;
    bool loses_tie = search->users.schema != NULL && !search->is_operator;
    if (at == CANDIDATES_MAX || (at < count && (places[at] < place || (places[at] == place && loses_tie)))) return;
    search->candidates[at] = function;
    search->candidate_count += at == count;
    places[at] = place;
}

static void find_among_all(struct sql_context *context, struct search *search)
{
    const struct user_choices *users = &search->users;
    unsigned places[CANDIDATES_MAX] = {0};
    search->candidate_count = 0;
    for (size_t i = 0; i < users->routine_count; i++)
        add_unless_hidden(search, places, &users->routines[i], place_of(users, &users->routines[i]));
    struct function_cursor cursor = {0};
    for (const struct function *f; (f = function_next_named(&cursor, search->name)) != NULL;) {
        const struct function *called = (f->kind == FUNCTION_OPERATOR) == search->is_operator
                                            ? as_called(context, search, f)
                                            : NULL;
        if (called != NULL && function_exists(context, f))
            add_unless_hidden(search, places, called, place_of(users, f));
    }
    for (size_t i = 0; i < search->candidate_count; i++) {
        if (!matches_exactly(search, search->candidates[i])) continue;
        search->candidates[0] = search->candidates[i];
        search->candidate_count = 1;
    }
    keep_best_of_all(search);
}

/* ---- calls ---- */

/* Earlier releases gave LSNs as text, so they are taken for text where no one function fits them. */
static void find_candidates(struct sql_context *context, struct search *search,
                            void (*find)(struct sql_context *, struct search *))
{
    find(context, search);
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
    find(context, &as_text);
    if (as_text.candidate_count == 1) *search = as_text;
}

/* True if a routine wins, or is among those between which the call can't decide. */
static bool finds_routine(struct sql_context *context, struct search *search)
{
    if (search->users.routine_count == 0) return false;
    find_candidates(context, search, find_among_all);
    for (size_t i = 0; i < search->candidate_count; i++)
        if (is_routine(search, search->candidates[i])) return true;
    return false;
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

/* A cast that needs no function comes before every function but one that matches exactly. */
static bool is_plain_cast(const struct search *search, uint32_t type)
{
    if (type == TYPE_NONE || (search->candidate_count == 1 && matches_exactly(search, search->candidates[0])))
        return false;
    uint32_t from = search->types[0];
    return from == TYPE_UNKNOWN || from == type || type_category(from) == 'S' ||
           (type_category(type) == 'S' && !type_is_row(from));
}

bool function_resolve_with(struct sql_context *context, const char *name, struct user_choices choices,
                           const uint32_t *types, size_t count, struct resolved_call *out)
{
    struct sql_error *error = context->error;
    if (count > FUNCTION_ARGUMENTS_MAX)
        return sql_fail(error, "54023", "cannot pass more than %d arguments to a function", FUNCTION_ARGUMENTS_MAX);
    struct search search = {name, .types = types, .count = count, .users = choices};
    bool may_be_cast = count == 1 && !choices.hides_type && !choices.without_built_in && !is_rearranged(&choices);
    uint32_t cast = may_be_cast ? type_by_name(name) : TYPE_NONE;
    if (finds_routine(context, &search)) {
        if (is_plain_cast(&search, cast) && resolve_cast(context, types[0], cast, out)) return true;
    } else if (is_rearranged(&choices)) {
        *out = (struct resolved_call){0};
        if (function_named(name) != NULL) return true;
    } else {
        find_candidates(context, &search, find_built_in);
        if (search.candidate_count == 0 && may_be_cast && resolve_cast(context, types[0], cast, out)) return true;
        /* The additions that have a type's name are its casts. With a literal, the call is a cast to the type that hides it. */
        search.with_additions = !(choices.hides_type && count == 1 && types[0] == TYPE_UNKNOWN &&
                                  type_by_name(name) != TYPE_NONE);
        if (search.candidate_count != 1) find_candidates(context, &search, find_built_in);
    }
    if (search.candidate_count == 1) return describe_call(context, &search, out);
    if (choices.routine_count == 0 && function_is_unsupported(name) && function_named(name) == NULL &&
        (choices.schema == NULL || strcmp(choices.schema, "pg_catalog") == 0))
        return sql_fail(error, "0A000", "function %s is not supported", name);

    if (choices.schema != NULL && strchr(name, '.') == NULL)
        name = arena_printf(context->arena, "%s.%s", choices.schema, name);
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
    struct search search = {strcmp(name, "!=") == 0 ? "<>" : name, true, types + prefix, prefix ? 1 : 2,
                            .users = choices};
    if (!finds_routine(context, &search)) {
        /* Without the additions, || of such a vector would be that of text. */
        search.with_additions = type_is_added_vector(left) || type_is_added_vector(right);
        find_candidates(context, &search, find_built_in);
        search.with_additions = true;
        if (search.candidate_count != 1) find_candidates(context, &search, find_built_in);
    }
    if (search.candidate_count == 1) return describe_call(context, &search, out);
    if (name[0] == '*' && name[1] != '\0' && type_is_row(left) && type_is_row(right))
        return sql_fail(error, "0A000", "operator %s, which orders rows by their stored bytes, is not supported", name);

    if (choices.schema != NULL) name = arena_printf(context->arena, "%s.%s", choices.schema, name);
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
