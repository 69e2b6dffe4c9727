/* of_aggregates.c - the functions that PostgreSQL builds each aggregate from, for pg_aggregate.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Cairn's aggregates keep states of their own. Those of these functions that func/aggregates/transitions.c or an operator does not
 * supply are therefore only named, and refuse a call. */
#include "scalar/derived/derived_internal.h"
#include "scalar/value/vector.h"

/* An empty name stands for no function. */
struct recipe {
    struct name step, finish, combine;
    uint32_t state_type;
    const char *initial_state;
};

static struct name plain(const char *name) { return name_from("%", name); }
static bool begins(const char *name, const char *prefix) { return strncmp(name, prefix, strlen(prefix)) == 0; }
static struct recipe folded(struct name step, uint32_t type)
{
    return (struct recipe){step, .combine = step, .state_type = type};
}

/* `measure` is avg, var_pop or one of their kin. */
static struct recipe of_floats(uint32_t type, const char *measure)
{
    return (struct recipe){name_from("%_accum", type_stem(type)), name_from("float8_%", measure),
                           plain("float8_combine"), TYPE_FLOAT8_ARRAY, "{0,0,0}"};
}

static struct recipe of_sum_or_average(const char *name, uint32_t type)
{
    const char *stem = type_stem(type);
    if (type == TYPE_INT8 || type == TYPE_NUMERIC)
        return (struct recipe){name_from("%_avg_accum", stem),
                               name_from(type == TYPE_INT8 ? "numeric_poly_%" : "numeric_%", name),
                               name_from("%_avg_combine", stem), TYPE_INTERNAL};
    if (strcmp(name, "sum") == 0)
        return type_is_integer(type)
                   ? (struct recipe){name_from("%_sum", stem), .combine = plain("int8pl"), .state_type = TYPE_INT8}
                   : folded(name_for_type(type, type_is_vector(type) ? "add" : "pl"), type);
    if (type_is_float(type)) return of_floats(type, name);
    if (type_is_integer(type))
        return (struct recipe){name_from("%_avg_accum", stem), plain("int8_avg"), plain("int4_avg_combine"),
                               TYPE_INT8_ARRAY, "{0,0}"};
    return (struct recipe){name_for_type(type, "accum"), name_for_type(type, "avg"), name_for_type(type, "combine"),
                           type_array_of(type), type == TYPE_INTERVAL ? "{0 second,0 second}" : NULL};
}

static struct recipe of_spread(const char *name, uint32_t type)
{
    const char *measure = strchr(name, '_') != NULL ? name : begins(name, "var") ? "var_samp" : "stddev_samp";
    const char *pattern = type == TYPE_INT2 || type == TYPE_INT4 ? "numeric_poly_%" : "numeric_%";
    if (type_is_float(type)) return of_floats(type, measure);
    return (struct recipe){name_from("%_accum", type_stem(type)), name_from(pattern, measure),
                           name_from(pattern, "combine"), TYPE_INTERNAL};
}

static struct recipe of_ordered_set(const struct function *aggregate)
{
    struct name stem = strcmp(aggregate->name, "percentile_cont") == 0
                           ? name_from("percentile_cont_%", type_stem(aggregate->parameters[1]))
                           : plain(aggregate->name);
    return (struct recipe){
        name_from("ordered_set_transition%", (aggregate->flags & FUNCTION_VARIADIC) != 0 ? "_multi" : ""),
        name_from(type_is_array(aggregate->parameters[0]) ? "%_multi_final" : "%_final", stem.text),
        .state_type = TYPE_INTERNAL};
}

static struct recipe recipe_of(const struct function *aggregate)
{
    static const char *const counters[] = {"int8inc", "int8inc_any", "int8inc_float8_float8"};
    const char *name = aggregate->name;
    uint32_t type = aggregate->parameters[0];
    if ((aggregate->flags & FUNCTION_ORDERED_SET) != 0) return of_ordered_set(aggregate);
    if (strcmp(name, "count") == 0 || strcmp(name, "regr_count") == 0)
        return (struct recipe){plain(counters[function_parameter_count(aggregate)]), .combine = plain("int8pl"),
                               TYPE_INT8, "0"};
    if (strcmp(name, "min") == 0 || strcmp(name, "max") == 0)
        return folded(extreme_name(type, strcmp(name, "max") == 0), type);
    if (strcmp(name, "sum") == 0 || strcmp(name, "avg") == 0) return of_sum_or_average(name, type);
    if (begins(name, "var") || begins(name, "stddev")) return of_spread(name, type);
    if (aggregate->parameters[1] == TYPE_FLOAT8)
        return (struct recipe){plain("float8_regr_accum"), name_from("float8_%", name), plain("float8_regr_combine"),
                               TYPE_FLOAT8_ARRAY, "{0,0,0,0,0,0}"};
    if (type == TYPE_BOOL)
        return folded(name_from("bool%_statefunc", strcmp(name, "bool_or") == 0 ? "or" : "and"), type);
    if (type == TYPE_XML) return (struct recipe){plain("xmlconcat2"), .state_type = type};
    if (begins(name, "bit_")) {
        const char *word = name + strlen("bit_");
        return folded(type == TYPE_BIT ? name_from("bit%", word) : name_for_type(type, word), type);
    }
    struct name stem = name_from(type == TYPE_BYTEA           ? "bytea_%"
                                 : type == TYPE_ANYARRAY      ? "%_array"
                                 : type == TYPE_ANYMULTIRANGE ? "multi%"
                                                              : "%",
                                 name);
    if (strcmp(name, "range_intersect_agg") == 0 || strcmp(name, "any_value") == 0)
        return folded(name_from("%_transfn", stem.text), type);
    return (struct recipe){name_from("%_transfn", stem.text), name_from("%_finalfn", stem.text),
                           .state_type = TYPE_INTERNAL};
}

static const struct function *named(const struct name *name)
{
    return name->text[0] != '\0' ? function_named(name->text) : NULL;
}

struct aggregate_parts aggregate_parts_of(const struct function *aggregate)
{
    struct recipe recipe = recipe_of(aggregate);
    const char *name = aggregate->name;
    uint32_t type = aggregate->parameters[0];
    bool is_max = strcmp(name, "max") == 0 || strcmp(name, "bool_or") == 0;
    bool is_extreme = is_max || strcmp(name, "min") == 0 || type == TYPE_BOOL;
    return (struct aggregate_parts){
        named(&recipe.step),    named(&recipe.finish),
        named(&recipe.combine), is_extreme ? FUNCTION_WITH(is_max ? ">" : "<", type, type) : NULL,
        recipe.state_type,      recipe.initial_state};
}

void derive_from_aggregate(const struct function *aggregate)
{
    struct recipe recipe = recipe_of(aggregate);
    uint32_t state = recipe.state_type, first = aggregate->parameters[0], second = aggregate->parameters[1];
    bool is_ordered = (aggregate->flags & FUNCTION_ORDERED_SET) != 0;
    bool is_generic = type_category(aggregate->result) == 'P'; /* its final function then needs the arguments' types */
    struct function parts[] = {
        SQL_FUNCTION(recipe.step.text, NULL, state,
                     (state, is_ordered ? TYPE_ANY : first, is_ordered ? TYPE_NONE : second)),
        SQL_FUNCTION(recipe.finish.text, NULL, aggregate->result,
                     (state, is_ordered || is_generic ? first : TYPE_NONE, is_generic ? second : TYPE_NONE)),
        SQL_FUNCTION(recipe.combine.text, NULL, state, (state, state)),
    };
    for (size_t i = 0; i < ARRAY_COUNT(parts); i++) {
        parts[i].flags = FUNCTION_REFUSED | (state == TYPE_INTERNAL ? FUNCTION_TAKES_NULL : 0);
        if (parts[i].name[0] != '\0' && function_named(parts[i].name) == NULL)
            function_add(parts[i], function_extension(aggregate));
    }
}
