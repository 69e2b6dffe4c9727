/* shape_functions.c - the operators and functions of the geometric types.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/geometry/shape_functions.h"

#include "scalar/func/support.h"
#include "scalar/geometry/plane.h"

static bool is_finite(struct shape shape)
{
    for (size_t i = 0; i < shape.count; i++)
        if (!isfinite(shape.points[i].x) || !isfinite(shape.points[i].y)) return false;
    return isfinite(shape.radius);
}

static bool are_finite(struct shape a, struct shape b) { return is_finite(a) && is_finite(b); }

static bool fail_not_finite(struct call *call)
{
    return sql_unsupported(call->context->error, "this operation on a shape that has NaN or an infinity");
}

/* With one argument, both shapes are that one. */
static void read_any_shapes(struct call *call, const struct value *args, struct shape *out_a, struct shape *out_b)
{
    struct arena *arena = call->context->arena;
    *out_a = shape_of(arena, call->argument_types[0], args[0]);
    *out_b = call->argument_count > 1 ? shape_of(arena, call->argument_types[1], args[1]) : *out_a;
}

static bool read_shapes(struct call *call, const struct value *args, struct shape *out_a, struct shape *out_b)
{
    read_any_shapes(call, args, out_a, out_b);
    return are_finite(*out_a, *out_b) || fail_not_finite(call);
}

/* Such shapes are compared by their coordinates or the distance of their centers, which works for any numbers. A circle needs a
 * finite center, or an index would not have its bounds. */
static bool is_round(struct shape shape)
{
    return shape.type == TYPE_POINT ||
           (shape.type == TYPE_CIRCLE && isfinite(shape.points->x) && isfinite(shape.points->y));
}
static bool is_round_or_box(struct shape shape) { return is_round(shape) || shape.type == TYPE_BOX; }

static bool fail_overflow(struct call *call)
{
    return sql_fail(call->context->error, "22003", "value out of range: overflow");
}

static bool give_shape(struct call *call, struct shape shape, struct value *out)
{
    return is_finite(shape) ? give(out, shape_value(call->context->arena, shape)) : fail_overflow(call);
}

static bool give_point(struct call *call, struct point point, struct value *out)
{
    return give_shape(call, (struct shape){TYPE_POINT, &point, 1}, out);
}

static bool give_number(struct call *call, double number, struct value *out)
{
    return isfinite(number) ? give(out, value_float(number)) : fail_overflow(call);
}

/* ---- making shapes ---- */

/* A point of two numbers, a circle of a point and a number, or another shape of two points or boxes. */
static bool construct(struct call *call, const struct value *args, struct value *out)
{
    struct point points[4] = {{args[0].f, args[1].f}};
    struct shape shape = {call->result_type, points, call->result_type == TYPE_POINT};
    for (size_t i = 0; i < 2 && call->argument_types[i] != TYPE_FLOAT8; i++) {
        memcpy(points + shape.count, args[i].p, args[i].n);
        shape.count += args[i].n / sizeof *points;
    }
    if (shape.type == TYPE_CIRCLE) shape.radius = args[1].f;
    if (shape.radius < 0) return sql_fail(call->context->error, "22023", "the radius of a circle must not be negative");
    if (shape.type == TYPE_LINE && same_point(points[0], points[1]))
        return sql_fail(call->context->error, "22023", "invalid line specification: must be two distinct points");
    return give(out, shape_value(call->context->arena,
                                 shape.type == TYPE_LINE ? line_through(points[0], points[1], points) : shape));
}

static bool cast(struct call *call, const struct value *args, struct value *out)
{
    return value_cast(call->context, call->argument_types[0], call->result_type, -1, CAST_EXPLICIT, args[0], out);
}

static bool regular_polygon(struct call *call, const struct value *args, struct value *out)
{
    return polygon_of_circle(call->context, shape_of(call->context->arena, TYPE_CIRCLE, args[1]), args[0].i, out);
}

/* Tests whether a path is closed or open, as the variant says, or makes it so. */
static bool closedness(struct call *call, const struct value *args, struct value *out)
{
    struct shape path = shape_of(call->context->arena, TYPE_PATH, args[0]);
    bool was_closed = path.closed;
    path.closed = call->function->variant != 0;
    return give(out, call->result_type == TYPE_BOOL ? value_bool(was_closed == path.closed)
                                                    : shape_value(call->context->arena, path));
}

static bool join_paths(struct call *call, const struct value *args, struct value *out)
{
    struct shape a, b;
    struct buf points = {0};
    if (!read_shapes(call, args, &a, &b)) return false;
    if (a.closed || b.closed) return give(out, value_null());
    for (size_t i = 0; i < 2; i++) buf_put_bytes(&points, value_view(args[i]));
    return value_from_buf(call->context, true, &points, out);
}

/* Points are added, multiplied and divided as complex numbers. */
static bool transform(struct call *call, const struct value *args, struct value *out)
{
    struct shape shape, operand;
    read_any_shapes(call, args, &shape, &operand);
    char sign = call->function->name[0];
    bool was_finite = are_finite(shape, operand);
    /* Infinities that cancel each other would change which corner of a box is which. */
    bool may_lose_corner = shape.type == TYPE_BOX && !is_finite(shape) && !is_finite(operand);
    if (!was_finite && (sign == '*' || sign == '/' || may_lose_corner)) return fail_not_finite(call);
    double x = operand.points->x, y = operand.points->y, square = x * x + y * y;
    if (sign == '/' && square == 0) return fail_division_by_zero(call->context);
    for (struct point *p = shape.points; p < shape.points + shape.count; p++) {
        if (sign == '+') *p = (struct point){p->x + x, p->y + y};
        else if (sign == '-') *p = (struct point){p->x - x, p->y - y};
        else if (sign == '*') *p = (struct point){p->x * x - p->y * y, p->x * y + p->y * x};
        else *p = (struct point){(p->x * x + p->y * y) / square, (p->y * x - p->x * y) / square};
    }
    if (sign == '*') shape.radius *= hypot(x, y);
    if (sign == '/') shape.radius /= hypot(x, y);
    return was_finite ? give_shape(call, shape, out) : give(out, shape_value(call->context->arena, shape));
}

static bool subscript(struct call *call, const struct value *args, struct value *out)
{
    size_t size = (size_t)type_length(call->result_type);
    if (args[1].i < 0 || (size_t)args[1].i >= args[0].n / size) return give(out, value_null());
    const uint8_t *part = args[0].p + (size_t)args[1].i * size;
    return give(out, call->result_type == TYPE_POINT ? value_bytes(bytes_of(part, size))
                                                     : value_int((int64_t)get_u64(part)));
}

/* ---- measures ---- */

enum measure { AREA, LENGTH, WIDTH, HEIGHT, RADIUS, DIAMETER, POINT_COUNT };

static double measure_of(struct shape shape, enum measure which)
{
    const struct point *points = shape.points;
    double sum = 0;
    switch (which) {
    case WIDTH: return points[0].x - points[1].x;
    case HEIGHT: return points[0].y - points[1].y;
    case RADIUS: return shape.radius;
    case DIAMETER: return 2 * shape.radius;
    case POINT_COUNT: return (double)shape.count;
    default: break;
    }
    if (shape.type == TYPE_CIRCLE) return shape.radius * shape.radius * M_PI;
    if (shape.type == TYPE_BOX) return measure_of(shape, WIDTH) * measure_of(shape, HEIGHT);
    for (size_t i = 0; i < edge_count(shape); i++) {
        struct edge edge = edge_at(shape, i);
        sum += which == LENGTH ? point_distance(edge.from, edge.to)
                               : (edge.from.x * edge.to.y - edge.from.y * edge.to.x) / 2;
    }
    return fabs(sum);
}

static bool measure(struct call *call, const struct value *args, struct value *out)
{
    struct shape shape;
    enum measure which = call->function->variant;
    read_any_shapes(call, args, &shape, &shape);
    if (which == POINT_COUNT) return give(out, value_int((int64_t)shape.count));
    if (which == AREA && shape.type == TYPE_PATH && !shape.closed) return give(out, value_null());
    if (is_finite(shape)) return give_number(call, measure_of(shape, which), out);
    return which == AREA && shape.type == TYPE_PATH ? fail_not_finite(call)
                                                    : give(out, value_float(measure_of(shape, which)));
}

/* The operator's sign has a character for each outcome that makes it true. */
static bool compare_measures(struct call *call, const struct value *args, struct value *out)
{
    struct shape a, b;
    read_any_shapes(call, args, &a, &b);
    double left = measure_of(a, call->function->variant), right = measure_of(b, call->function->variant);
    if (!are_finite(a, b) && (isnan(left) || isnan(right))) return give(out, value_bool(false));
    return give(out, value_bool(strchr(call->function->name, nearly_equal(left, right) ? '='
                                                             : left < right            ? '<'
                                                                                       : '>') != NULL));
}

static bool distance(struct call *call, const struct value *args, struct value *out)
{
    struct shape a, b;
    double result;
    read_any_shapes(call, args, &a, &b);
    if (!are_finite(a, b)) {
        if (!is_round(a) || !is_round(b)) return fail_not_finite(call);
        result = point_distance(a.points[0], b.points[0]) - (a.radius + b.radius);
        return give(out, value_float(result < 0 ? 0 : result));
    }
    if (a.type == TYPE_BOX && b.type == TYPE_BOX)
        return give_number(call, point_distance(shape_center(a), shape_center(b)), out);
    return shapes_distance(call->context, a, b, &result) && give_number(call, result, out);
}

static bool slope(struct call *call, const struct value *args, struct value *out)
{
    struct shape a, b;
    read_any_shapes(call, args, &a, &b);
    return give(out, value_float(slope_between(a.points[0], b.points[0])));
}

static bool nearest(struct call *call, const struct value *args, struct value *out)
{
    struct shape a, b;
    if (!read_shapes(call, args, &a, &b)) return false;
    if (a.type != TYPE_POINT && b.type == TYPE_LSEG && shape_slope(a) == shape_slope(b)) return give(out, value_null());
    return give_point(call, nearest_point(call->context->arena, b, a), out);
}

/* ---- relations ---- */

enum position {
    LEFT,
    RIGHT,
    BELOW,
    ABOVE,
    NOT_RIGHT,
    NOT_LEFT,
    NOT_ABOVE,
    NOT_BELOW,
    BELOW_OR_TOUCHING,
    ABOVE_OR_TOUCHING
};

static bool lies(struct shape first, enum position position, struct shape second)
{
    struct bounds a = shape_bounds(first), b = shape_bounds(second);
    double tolerance = first.type == TYPE_POLYGON ? 0 : SHAPE_TOLERANCE;
    switch (position) {
    case LEFT: return a.high.x + tolerance < b.low.x;
    case RIGHT: return a.low.x > b.high.x + tolerance;
    case BELOW: return a.high.y + tolerance < b.low.y;
    case ABOVE: return a.low.y > b.high.y + tolerance;
    case NOT_RIGHT: return a.high.x <= b.high.x + tolerance;
    case NOT_LEFT: return a.low.x + tolerance >= b.low.x;
    case NOT_ABOVE: return a.high.y <= b.high.y + tolerance;
    case NOT_BELOW: return a.low.y + tolerance >= b.low.y;
    case BELOW_OR_TOUCHING: return a.high.y <= b.low.y + tolerance;
    default: return a.low.y + tolerance >= b.high.y;
    }
}

static bool starts_before_end_of(struct bounds a, struct bounds b)
{
    return a.low.x <= b.high.x + SHAPE_TOLERANCE && a.low.y <= b.high.y + SHAPE_TOLERANCE;
}

static bool boxes_overlap(struct shape a, struct shape b)
{
    return starts_before_end_of(shape_bounds(a), shape_bounds(b)) &&
           starts_before_end_of(shape_bounds(b), shape_bounds(a));
}

static bool has_position(struct call *call, const struct value *args, struct value *out)
{
    struct shape a, b;
    read_any_shapes(call, args, &a, &b);
    return give(out, value_bool(lies(a, call->function->variant, b)));
}

enum direction { HORIZONTAL, VERTICAL, PARALLEL, PERPENDICULAR };

static bool has_direction(struct call *call, const struct value *args, struct value *out)
{
    struct shape a, b;
    enum direction direction = call->function->variant;
    read_any_shapes(call, args, &a, &b);
    if (direction == PARALLEL || direction == PERPENDICULAR) {
        if (!are_finite(a, b)) return fail_not_finite(call);
        double wanted = shape_slope(b);
        if (direction == PERPENDICULAR) wanted = wanted == 0 ? INFINITY : -1 / wanted;
        return give(out, value_bool(nearly_equal(shape_slope(a), wanted)));
    }
    struct point from = a.points[0], to = b.points[b.count - 1];
    if (a.type == TYPE_LINE) return give(out, value_bool(nearly_equal(direction == HORIZONTAL ? from.x : from.y, 0)));
    return give(out, value_bool(direction == HORIZONTAL ? nearly_equal(from.y, to.y) : nearly_equal(from.x, to.x)));
}

static bool same_line(struct shape a, struct shape b)
{
    struct point p = a.points[0], q = b.points[0];
    double ratio = nearly_equal(q.x, 0) ? p.y / q.y : p.x / q.x;
    return same_point(p, (struct point){q.x * ratio, q.y * ratio}) && nearly_equal(a.constant, b.constant * ratio);
}

static bool same_number(double a, double b) { return a == b || (isnan(a) && isnan(b)); }

/* As in PostgreSQL, a point with a NaN is the same as itself, but has no tolerance. */
static bool points_match(struct point a, struct point b)
{
    return same_point(a, b) || (same_number(a.x, b.x) && same_number(a.y, b.y));
}

static size_t matching_points(struct shape a, struct shape b, size_t start, size_t step)
{
    size_t count = 0;
    while (count < a.count && points_match(a.points[count], b.points[(start + count * step) % a.count])) count++;
    return count;
}

/* A polygon may begin at any corner, and run either way. The variant negates the result. */
static bool same(struct call *call, const struct value *args, struct value *out)
{
    struct shape a, b;
    read_any_shapes(call, args, &a, &b);
    if (a.type == TYPE_LINE && !are_finite(a, b)) return fail_not_finite(call);
    bool same_radius = nearly_equal(a.radius, b.radius) || same_number(a.radius, b.radius);
    bool result = a.type == TYPE_LINE ? same_line(a, b)
                                      : a.count == b.count && same_radius && matching_points(a, b, 0, 1) == a.count;
    for (size_t start = 0; a.type == TYPE_POLYGON && a.count == b.count && start < a.count && !result; start++) {
        size_t forward = matching_points(a, b, start, 1), backward = matching_points(a, b, start, a.count - 1);
        if (!sql_work(call->context, 16 * (forward + backward))) return false;
        result = forward == a.count || backward == a.count;
    }
    return give(out, value_bool(result != (call->function->variant != 0)));
}

/* The variant is the position of the argument that contains. */
static bool contains(struct call *call, const struct value *args, struct value *out)
{
    struct shape shapes[2];
    read_any_shapes(call, args, &shapes[0], &shapes[1]);
    struct shape outer = shapes[call->function->variant], inner = shapes[1 - call->function->variant];
    if (!are_finite(outer, inner) && !(is_round_or_box(outer) && is_round_or_box(inner))) return fail_not_finite(call);
    bool result;
    if (inner.type == TYPE_POLYGON)
        return polygon_contains(call->context, outer, inner, &result) && give(out, value_bool(result));
    if (inner.type == TYPE_CIRCLE)
        result = point_distance(outer.points[0], inner.points[0]) <= outer.radius - inner.radius + SHAPE_TOLERANCE;
    else if (inner.type == TYPE_BOX)
        result = lies(inner, NOT_RIGHT, outer) && lies(inner, NOT_LEFT, outer) && lies(inner, NOT_ABOVE, outer) &&
                 lies(inner, NOT_BELOW, outer);
    else
        result = shape_has_point(outer, inner.points[0]) &&
                 (inner.count == 1 || shape_has_point(outer, inner.points[1]));
    return give(out, value_bool(result));
}

static bool intersects(struct call *call, const struct value *args, struct value *out)
{
    struct shape a, b;
    struct point crossing;
    double gap;
    bool result;
    read_any_shapes(call, args, &a, &b);
    if (a.type == TYPE_BOX) return give(out, value_bool(boxes_overlap(a, b)));
    if (!are_finite(a, b)) {
        if (!is_round(a) || !is_round(b)) return fail_not_finite(call);
        return give(out, value_bool(point_distance(a.points[0], b.points[0]) <= a.radius + b.radius + SHAPE_TOLERANCE));
    }
    if (b.type == TYPE_LINE || b.type == TYPE_LSEG) return give(out, value_bool(find_crossing(a, b, &crossing)));
    if (a.type == TYPE_PATH) return paths_cross(call->context, a, b, &result) && give(out, value_bool(result));
    return shapes_distance(call->context, a, b, &gap) && give(out, value_bool(gap <= SHAPE_TOLERANCE));
}

static bool intersection(struct call *call, const struct value *args, struct value *out)
{
    struct shape a, b;
    struct point crossing;
    if (!read_shapes(call, args, &a, &b)) return false;
    if (a.type != TYPE_BOX)
        return find_crossing(a, b, &crossing) ? give_point(call, crossing, out) : give(out, value_null());
    if (!boxes_overlap(a, b)) return give(out, value_null());
    a.points[0] = (struct point){fmin(a.points[0].x, b.points[0].x), fmin(a.points[0].y, b.points[0].y)};
    a.points[1] = (struct point){fmax(a.points[1].x, b.points[1].x), fmax(a.points[1].y, b.points[1].y)};
    return give_shape(call, a, out);
}

#define SUBSCRIPT(type, result) \
    SQL_FUNCTION("subscript", subscript, result, (type, TYPE_INT4), .flags = FUNCTION_HIDDEN)
#define TEST(sign, how, which, left, right) SQL_OPERATOR(sign, how, TYPE_BOOL, (left, right), .variant = (which))
#define POSITION(sign, which, type)         TEST(sign, has_position, which, type, type)
#define SIDES(type)                                                                        \
    POSITION("<<", LEFT, type), POSITION(">>", RIGHT, type), POSITION("<<|", BELOW, type), \
        POSITION("|>>", ABOVE, type), TEST("~=", same, false, type, type)
#define CONTAINMENT(outer, inner) TEST("@>", contains, 0, outer, inner), TEST("<@", contains, 1, inner, outer)
#define CENTER(type)              SQL_OPERATOR("@@", cast, TYPE_POINT, (type))
#define OF_AREAS(type)                                                                                              \
    SIDES(type), POSITION("&<", NOT_RIGHT, type), POSITION("&>", NOT_LEFT, type), POSITION("&<|", NOT_ABOVE, type), \
        POSITION("|&>", NOT_BELOW, type), TEST("&&", intersects, 0, type, type), CONTAINMENT(type, type),           \
        CONTAINMENT(type, TYPE_POINT), CENTER(type)
#define COMPARISON(sign, type, by) TEST(sign, compare_measures, by, type, type)
#define ORDER(type, by) \
    COMPARISON("<", type, by), COMPARISON("<=", type, by), COMPARISON(">", type, by), COMPARISON(">=", type, by)
#define TRANSFORM(sign, type) SQL_OPERATOR(sign, transform, type, (type, TYPE_POINT))
#define TRANSFORMS(type)      TRANSFORM("+", type), TRANSFORM("-", type), TRANSFORM("*", type), TRANSFORM("/", type)
#define DISTANCE(a, b)        SQL_OPERATOR("<->", distance, TYPE_FLOAT8, (a, b))
#define DISTANCES(a, b)       DISTANCE(a, b), DISTANCE(b, a)
#define USUAL_DISTANCES(type) DISTANCE(type, type), DISTANCES(type, TYPE_POINT)
#define NEAREST(a, b)         SQL_OPERATOR("##", nearest, TYPE_POINT, (a, b))
#define BOTH(sign, name, how, which, result, types)             \
    SQL_OPERATOR(sign, how, result, types, .variant = (which)), \
        SQL_FUNCTION(name, how, result, types, .variant = (which))
#define AXES(types)                                                          \
    BOTH("?-", "ishorizontal", has_direction, HORIZONTAL, TYPE_BOOL, types), \
        BOTH("?|", "isvertical", has_direction, VERTICAL, TYPE_BOOL, types)
#define OF_STRAIGHTS(type)                                                                     \
    AXES((type)), BOTH("?||", "isparallel", has_direction, PARALLEL, TYPE_BOOL, (type, type)), \
        BOTH("?-|", "isperp", has_direction, PERPENDICULAR, TYPE_BOOL, (type, type)),          \
        TEST("=", same, false, type, type), TEST("?#", intersects, 0, type, type),             \
        TEST("?#", intersects, 0, type, TYPE_BOX), TEST("<@", contains, 1, TYPE_POINT, type),  \
        SQL_OPERATOR("#", intersection, TYPE_POINT, (type, type)), NEAREST(TYPE_POINT, type), NEAREST(type, TYPE_LSEG)
#define MEASURE(name, which, type) SQL_FUNCTION(name, measure, TYPE_FLOAT8, (type), .variant = (which))

const struct function shape_functions[] = {
    SUBSCRIPT(TYPE_POINT, TYPE_FLOAT8),
    SUBSCRIPT(TYPE_LINE, TYPE_FLOAT8),
    SUBSCRIPT(TYPE_LSEG, TYPE_POINT),
    SUBSCRIPT(TYPE_BOX, TYPE_POINT),

    SQL_FUNCTION("point", construct, TYPE_POINT, (TYPE_FLOAT8, TYPE_FLOAT8)),
    SQL_FUNCTION("slope", slope, TYPE_FLOAT8, (TYPE_POINT, TYPE_POINT)),
    SIDES(TYPE_POINT),
    POSITION("<^", BELOW, TYPE_POINT),
    POSITION(">^", ABOVE, TYPE_POINT),
    TEST("<>", same, true, TYPE_POINT, TYPE_POINT),
    AXES((TYPE_POINT, TYPE_POINT)),
    TRANSFORMS(TYPE_POINT),
    DISTANCE(TYPE_POINT, TYPE_POINT),

    SQL_FUNCTION("lseg", construct, TYPE_LSEG, (TYPE_POINT, TYPE_POINT)),
    OF_STRAIGHTS(TYPE_LSEG),
    ORDER(TYPE_LSEG, LENGTH),
    CENTER(TYPE_LSEG),
    USUAL_DISTANCES(TYPE_LSEG),
    TEST("<>", same, true, TYPE_LSEG, TYPE_LSEG),
    BOTH("@-@", "length", measure, LENGTH, TYPE_FLOAT8, (TYPE_LSEG)),

    SQL_FUNCTION("line", construct, TYPE_LINE, (TYPE_POINT, TYPE_POINT)),
    OF_STRAIGHTS(TYPE_LINE),
    USUAL_DISTANCES(TYPE_LINE),
    DISTANCES(TYPE_LSEG, TYPE_LINE),
    TEST("<@", contains, 1, TYPE_LSEG, TYPE_LINE),
    TEST("?#", intersects, 0, TYPE_LSEG, TYPE_LINE),

    SQL_FUNCTION("box", construct, TYPE_BOX, (TYPE_POINT, TYPE_POINT)),
    SQL_FUNCTION("bound_box", construct, TYPE_BOX, (TYPE_BOX, TYPE_BOX)),
    SQL_FUNCTION("center", cast, TYPE_POINT, (TYPE_BOX)),
    SQL_FUNCTION("diagonal", cast, TYPE_LSEG, (TYPE_BOX)),
    MEASURE("area", AREA, TYPE_BOX),
    MEASURE("width", WIDTH, TYPE_BOX),
    MEASURE("height", HEIGHT, TYPE_BOX),
    OF_AREAS(TYPE_BOX),
    POSITION("<^", BELOW_OR_TOUCHING, TYPE_BOX),
    POSITION(">^", ABOVE_OR_TOUCHING, TYPE_BOX),
    ORDER(TYPE_BOX, AREA),
    COMPARISON("=", TYPE_BOX, AREA),
    TRANSFORMS(TYPE_BOX),
    USUAL_DISTANCES(TYPE_BOX),
    DISTANCES(TYPE_LSEG, TYPE_BOX),
    NEAREST(TYPE_POINT, TYPE_BOX),
    NEAREST(TYPE_LSEG, TYPE_BOX),
    TEST("<@", contains, 1, TYPE_LSEG, TYPE_BOX),
    TEST("?#", intersects, 0, TYPE_BOX, TYPE_BOX),
    SQL_OPERATOR("#", intersection, TYPE_BOX, (TYPE_BOX, TYPE_BOX)),

    SQL_FUNCTION("isclosed", closedness, TYPE_BOOL, (TYPE_PATH), .variant = true),
    SQL_FUNCTION("isopen", closedness, TYPE_BOOL, (TYPE_PATH)),
    SQL_FUNCTION("pclose", closedness, TYPE_PATH, (TYPE_PATH), .variant = true),
    SQL_FUNCTION("popen", closedness, TYPE_PATH, (TYPE_PATH)),
    MEASURE("area", AREA, TYPE_PATH),
    BOTH("@-@", "length", measure, LENGTH, TYPE_FLOAT8, (TYPE_PATH)),
    BOTH("#", "npoints", measure, POINT_COUNT, TYPE_INT4, (TYPE_PATH)),
    ORDER(TYPE_PATH, POINT_COUNT),
    COMPARISON("=", TYPE_PATH, POINT_COUNT),
    TRANSFORMS(TYPE_PATH),
    SQL_OPERATOR("+", join_paths, TYPE_PATH, (TYPE_PATH, TYPE_PATH)),
    USUAL_DISTANCES(TYPE_PATH),
    CONTAINMENT(TYPE_PATH, TYPE_POINT),
    TEST("?#", intersects, 0, TYPE_PATH, TYPE_PATH),

    SQL_FUNCTION("polygon", regular_polygon, TYPE_POLYGON, (TYPE_INT4, TYPE_CIRCLE)),
    BOTH("#", "npoints", measure, POINT_COUNT, TYPE_INT4, (TYPE_POLYGON)),
    OF_AREAS(TYPE_POLYGON),
    USUAL_DISTANCES(TYPE_POLYGON),

    SQL_FUNCTION("circle", construct, TYPE_CIRCLE, (TYPE_POINT, TYPE_FLOAT8)),
    SQL_FUNCTION("center", cast, TYPE_POINT, (TYPE_CIRCLE)),
    MEASURE("area", AREA, TYPE_CIRCLE),
    MEASURE("radius", RADIUS, TYPE_CIRCLE),
    MEASURE("diameter", DIAMETER, TYPE_CIRCLE),
    OF_AREAS(TYPE_CIRCLE),
    ORDER(TYPE_CIRCLE, AREA),
    COMPARISON("=", TYPE_CIRCLE, AREA),
    COMPARISON("<>", TYPE_CIRCLE, AREA),
    TRANSFORMS(TYPE_CIRCLE),
    USUAL_DISTANCES(TYPE_CIRCLE),
    DISTANCES(TYPE_POLYGON, TYPE_CIRCLE),
    {0},
};

const struct function *shape_subscript_function(uint32_t type)
{
    for (const struct function *function = shape_functions; function->scalar == subscript; function++)
        if (function->parameters[0] == type) return function;
    return NULL;
}
