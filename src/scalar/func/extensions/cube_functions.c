/* cube_functions.c - the extensions cube and earthdistance. The second takes places as points of a sphere, in metres.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "scalar/func/type_functions.h"
#include "scalar/value/cube.h"
#include "scalar/value/shape.h"

/* ---- making cubes ---- */

/* NULL, with an error, if they are too many. */
static struct cube_side *new_cube(struct call *call, size_t dimensions, struct value *out)
{
    if (!cube_check_dimensions(call->context, dimensions)) return NULL;
    struct cube_side *sides = ARENA_ARRAY(call->context->arena, struct cube_side, dimensions + 1);
    *out = value_bytes(bytes_of(sides, dimensions * sizeof *sides));
    return sides;
}

static size_t dimensions_of_both(struct value a, struct value b) { return MAX(cube_dimensions(a), cube_dimensions(b)); }
static bool fail_element(struct call *call, const char *message)
{
    return sql_fail(call->context->error, "2202E", "%s", message);
}

/* One or two coordinates, which may follow a cube. */
static bool add_dimension(struct call *call, const struct value *args, struct value *out)
{
    bool extends = call->function->parameters[0] == TYPE_CUBE;
    size_t count = extends ? cube_dimensions(args[0]) : 0;
    struct cube_side *sides = new_cube(call, count + 1, out);
    if (sides == NULL) return false;
    for (size_t i = 0; i < count; i++) sides[i] = cube_side_at(args[0], i);
    sides[count] = (struct cube_side){args[extends].f, args[call->argument_count - 1].f};
    return true;
}

static bool from_arrays(struct call *call, const struct value *args, struct value *out)
{
    struct value first = args[0], second = args[call->argument_count - 1];
    if (array_count(first) != array_count(second))
        return fail_element(call, "the arrays of a cube's corners must have the same length");
    struct cube_side *sides = new_cube(call, array_count(first), out);
    for (size_t i = 0; sides != NULL && i < array_count(first); i++) {
        if (array_at(first, i).null || array_at(second, i).null)
            return fail_element(call, "a coordinate of a cube cannot be null");
        sides[i] = (struct cube_side){array_at(first, i).f, array_at(second, i).f};
    }
    return sides != NULL;
}

static bool from_text(struct call *call, const struct value *args, struct value *out)
{
    return value_from_text(call->context, TYPE_CUBE, -1, value_view(args[0]), out);
}

static bool subset(struct call *call, const struct value *args, struct value *out)
{
    struct cube_side *sides = new_cube(call, array_count(args[1]), out);
    for (size_t i = 0; sides != NULL && i < array_count(args[1]); i++) {
        struct value number = array_at(args[1], i);
        if (number.null || number.i < 1 || (size_t)number.i > cube_dimensions(args[0]))
            return fail_element(call, "the cube has no such dimension");
        sides[i] = cube_side_at(args[0], (size_t)number.i - 1);
    }
    return sides != NULL;
}

enum { UNION, INTERSECTION };

static bool combine(struct call *call, const struct value *args, struct value *out)
{
    struct value a = args[0], b = args[1];
    bool unites = call->function->variant == UNION;
    struct cube_side *sides = new_cube(call, dimensions_of_both(a, b), out);
    for (size_t i = 0; sides != NULL && i < dimensions_of_both(a, b); i++)
        sides[i] = (struct cube_side){(unites ? fmin : fmax)(cube_low(a, i), cube_low(b, i)),
                                      (unites ? fmax : fmin)(cube_high(a, i), cube_high(b, i))};
    return sides != NULL;
}

/* A side that would shrink to less than nothing becomes its middle. */
static bool enlarge(struct call *call, const struct value *args, struct value *out)
{
    double radius = args[1].f;
    size_t asked = radius > 0 && args[2].i > 0 ? (size_t)MIN(args[2].i, CUBE_DIMENSIONS_MAX) : 0;
    size_t count = MAX(asked, cube_dimensions(args[0]));
    struct cube_side *sides = new_cube(call, count, out);
    for (size_t i = 0; sides != NULL && i < count; i++) {
        double low = cube_low(args[0], i) - radius, high = cube_high(args[0], i) + radius;
        if (low > high) low = high = (low + high) / 2;
        sides[i] = (struct cube_side){low, high};
    }
    return sides != NULL;
}

/* ---- asking about cubes ---- */

static bool dimensions(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int((int64_t)cube_dimensions(args[0])));
}

static bool is_point(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_bool(cube_is_point(args[0])));
}

static bool volume(struct call *call, const struct value *args, struct value *out)
{
    double product = cube_is_point(args[0]) ? 0 : 1;
    for (size_t i = 0; i < cube_dimensions(args[0]); i++) product *= cube_high(args[0], i) - cube_low(args[0], i);
    return give(out, value_float(product));
}

enum { OF_LOWER, OF_UPPER, AS_GIVEN, IN_TURNS };

static bool coordinate(struct call *call, const struct value *args, struct value *out)
{
    struct value cube = args[0];
    int kind = call->function->variant;
    bool negates = kind == IN_TURNS && args[1].i < 0;
    size_t at = (size_t)(negates ? -args[1].i : args[1].i) - 1, count = cube_dimensions(cube);
    if (kind == OF_LOWER || kind == OF_UPPER)
        return give(out, value_float((kind == OF_LOWER ? cube_low : cube_high)(cube, at)));
    if (kind == AS_GIVEN ? at >= 2 * count : args[1].i == 0)
        return fail_element(call, "the cube has no such coordinate");
    if (kind == AS_GIVEN)
        return give(out,
                    value_float(at < count ? cube_side_at(cube, at).first : cube_side_at(cube, at - count).second));
    double found = (at % 2 == 0 ? cube_low : cube_high)(cube, at / 2);
    return give(out, value_float(negates ? -found : found));
}

enum { FIRST_CONTAINS, SECOND_CONTAINS };

/* As in PostgreSQL, the dimensions that only the outer cube has do not count. */
static bool contains(struct call *call, const struct value *args, struct value *out)
{
    struct value outer = args[call->function->variant], inner = args[1 - call->function->variant];
    for (size_t i = 0; i < cube_dimensions(inner); i++)
        if (cube_low(outer, i) > cube_low(inner, i) || cube_high(outer, i) < cube_high(inner, i))
            return give(out, value_bool(false));
    return give(out, value_bool(true));
}

enum { EUCLIDEAN, TAXICAB, CHEBYSHEV };

static double distance_between(struct value a, struct value b, int metric)
{
    double total = 0;
    for (size_t i = 0; i < dimensions_of_both(a, b); i++) {
        double gap = fmax(0, fmax(cube_low(a, i) - cube_high(b, i), cube_low(b, i) - cube_high(a, i)));
        total = metric == CHEBYSHEV ? fmax(total, gap) : total + (metric == TAXICAB ? gap : gap * gap);
    }
    return metric == EUCLIDEAN ? sqrt(total) : total;
}

static bool distance(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_float(distance_between(args[0], args[1], call->function->variant)));
}

static bool overlaps(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_bool(distance_between(args[0], args[1], CHEBYSHEV) == 0));
}

#define WITH_OPERATOR(name, sign, implementation, result, right, kind)                 \
    SQL_FUNCTION(name, implementation, result, (TYPE_CUBE, right), .variant = (kind)), \
        SQL_OPERATOR(sign, implementation, result, (TYPE_CUBE, right), .variant = (kind))

const struct function cube_functions[] = {
    ORDERING_OPERATORS(TYPE_CUBE),
    SQL_FUNCTION("cube", add_dimension, TYPE_CUBE, (TYPE_FLOAT8)),
    SQL_FUNCTION("cube", add_dimension, TYPE_CUBE, (TYPE_FLOAT8, TYPE_FLOAT8)),
    SQL_FUNCTION("cube", add_dimension, TYPE_CUBE, (TYPE_CUBE, TYPE_FLOAT8)),
    SQL_FUNCTION("cube", add_dimension, TYPE_CUBE, (TYPE_CUBE, TYPE_FLOAT8, TYPE_FLOAT8)),
    SQL_FUNCTION("cube", from_arrays, TYPE_CUBE, (TYPE_FLOAT8_ARRAY)),
    SQL_FUNCTION("cube", from_arrays, TYPE_CUBE, (TYPE_FLOAT8_ARRAY, TYPE_FLOAT8_ARRAY)),
    SQL_FUNCTION("cube", from_text, TYPE_CUBE, (TYPE_TEXT)),
    SQL_FUNCTION("cube_subset", subset, TYPE_CUBE, (TYPE_CUBE, TYPE_INT4_ARRAY)),
    SQL_FUNCTION("cube_union", combine, TYPE_CUBE, (TYPE_CUBE, TYPE_CUBE), .variant = UNION),
    SQL_FUNCTION("cube_inter", combine, TYPE_CUBE, (TYPE_CUBE, TYPE_CUBE), .variant = INTERSECTION),
    SQL_FUNCTION("cube_enlarge", enlarge, TYPE_CUBE, (TYPE_CUBE, TYPE_FLOAT8, TYPE_INT4)),
    SQL_FUNCTION("cube_dim", dimensions, TYPE_INT4, (TYPE_CUBE)),
    SQL_FUNCTION("cube_is_point", is_point, TYPE_BOOL, (TYPE_CUBE)),
    SQL_FUNCTION("cube_size", volume, TYPE_FLOAT8, (TYPE_CUBE)),
    SQL_FUNCTION("cube_ll_coord", coordinate, TYPE_FLOAT8, (TYPE_CUBE, TYPE_INT4), .variant = OF_LOWER),
    SQL_FUNCTION("cube_ur_coord", coordinate, TYPE_FLOAT8, (TYPE_CUBE, TYPE_INT4), .variant = OF_UPPER),
    WITH_OPERATOR("cube_coord", "->", coordinate, TYPE_FLOAT8, TYPE_INT4, AS_GIVEN),
    WITH_OPERATOR("cube_coord_llur", "~>", coordinate, TYPE_FLOAT8, TYPE_INT4, IN_TURNS),
    WITH_OPERATOR("cube_contains", "@>", contains, TYPE_BOOL, TYPE_CUBE, FIRST_CONTAINS),
    WITH_OPERATOR("cube_contained", "<@", contains, TYPE_BOOL, TYPE_CUBE, SECOND_CONTAINS),
    WITH_OPERATOR("cube_overlap", "&&", overlaps, TYPE_BOOL, TYPE_CUBE, 0),
    WITH_OPERATOR("cube_distance", "<->", distance, TYPE_FLOAT8, TYPE_CUBE, EUCLIDEAN),
    WITH_OPERATOR("distance_taxicab", "<#>", distance, TYPE_FLOAT8, TYPE_CUBE, TAXICAB),
    WITH_OPERATOR("distance_chebyshev", "<=>", distance, TYPE_FLOAT8, TYPE_CUBE, CHEBYSHEV),
    {0},
};

/* ---- earthdistance ---- */

#define EARTH_METRES 6378168.0
#define EARTH_MILES  3958.747716
#define DEGREE       (M_PI / 180)

static double within(double low, double number, double high) { return fmax(low, fmin(number, high)); }
static double arc_of_chord(double chord) { return 2 * EARTH_METRES * asin(within(0, chord / (2 * EARTH_METRES), 1)); }
static double chord_of_arc(double arc) { return 2 * EARTH_METRES * sin(within(0, arc / (2 * EARTH_METRES), M_PI / 2)); }

enum { RADIUS, ARC, CHORD, LATITUDE, LONGITUDE, ARC_BETWEEN };

static double measure_of(int kind, const struct value *args)
{
    switch (kind) {
    case RADIUS: return EARTH_METRES;
    case ARC: return arc_of_chord(args[0].f);
    case CHORD: return chord_of_arc(args[0].f);
    case LATITUDE: return asin(within(-1, cube_low(args[0], 2) / EARTH_METRES, 1)) / DEGREE;
    case LONGITUDE: return atan2(cube_low(args[0], 1), cube_low(args[0], 0)) / DEGREE;
    default: return arc_of_chord(distance_between(args[0], args[1], EUCLIDEAN));
    }
}

static bool measure(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_float(measure_of(call->function->variant, args)));
}

static bool box_around(struct call *call, const struct value *args, struct value *out)
{
    return enlarge(call, (struct value[]){args[0], value_float(chord_of_arc(args[1].f)), value_int(3)}, out);
}

/* The haversine formula. A point is a longitude and a latitude. */
static bool miles_between(struct call *call, const struct value *args, struct value *out)
{
    struct point a = shape_of(call->context->arena, TYPE_POINT, args[0]).points[0];
    struct point b = shape_of(call->context->arena, TYPE_POINT, args[1]).points[0];
    double north = sin((a.y - b.y) * DEGREE / 2), east = sin((a.x - b.x) * DEGREE / 2);
    double half_chord = sqrt(north * north + cos(a.y * DEGREE) * cos(b.y * DEGREE) * east * east);
    return give(out, value_float(2 * EARTH_MILES * asin(half_chord > 1 ? 1 : half_chord)));
}

const struct function earth_functions[] = {
    SQL_FUNCTION("earth", measure, TYPE_FLOAT8, (TYPE_NONE), .variant = RADIUS),
    SQL_FUNCTION("sec_to_gc", measure, TYPE_FLOAT8, (TYPE_FLOAT8), .variant = ARC),
    SQL_FUNCTION("gc_to_sec", measure, TYPE_FLOAT8, (TYPE_FLOAT8), .variant = CHORD),
    SQL_FUNCTION("latitude", measure, TYPE_FLOAT8, (TYPE_CUBE), .variant = LATITUDE),
    SQL_FUNCTION("longitude", measure, TYPE_FLOAT8, (TYPE_CUBE), .variant = LONGITUDE),
    SQL_FUNCTION("earth_distance", measure, TYPE_FLOAT8, (TYPE_CUBE, TYPE_CUBE), .variant = ARC_BETWEEN),
    SQL_FUNCTION("earth_box", box_around, TYPE_CUBE, (TYPE_CUBE, TYPE_FLOAT8)),
    SQL_FUNCTION("geo_distance", miles_between, TYPE_FLOAT8, (TYPE_POINT, TYPE_POINT)),
    SQL_OPERATOR("<@>", miles_between, TYPE_FLOAT8, (TYPE_POINT, TYPE_POINT)),
    {0},
};

/* A domain can't be built in, nor a function that returns one. */
const char earth_script[] =
    "CREATE DOMAIN earth AS cube CONSTRAINT not_3d CHECK (cube_dim(VALUE) < 4) "
    "  CONSTRAINT not_point CHECK (cube_is_point(VALUE)) "
    "  CONSTRAINT on_surface CHECK (abs(cube_distance(VALUE, cube(0::float8)) - earth()) < earth() / 1000000); "
    "CREATE FUNCTION ll_to_earth(float8, float8) RETURNS earth IMMUTABLE STRICT PARALLEL SAFE "
    "  RETURN cube(ARRAY[earth() * cos(radians($1)) * cos(radians($2)), "
    "                    earth() * cos(radians($1)) * sin(radians($2)), earth() * sin(radians($1))])";
