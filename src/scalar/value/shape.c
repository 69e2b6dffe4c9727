/* shape.c - the formats and casts of the geometric types.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/shape.h"

enum { CIRCLE_CORNERS = 12 };

static bool has_third_number(uint32_t type) { return type == TYPE_CIRCLE || type == TYPE_LINE; }
/* 0: any number. */
static size_t point_count(uint32_t type)
{
    return type_length(type) > 0 ? (size_t)type_length(type) / sizeof(struct point) : 0;
}

struct shape shape_of(struct arena *arena, uint32_t type, struct value value)
{
    struct shape shape = {type, .count = value.n / sizeof(struct point), .closed = value.n % 2 != 0};
    shape.points = memcpy(ARENA_ARRAY(arena, struct point, shape.count), value.p, shape.count * sizeof(struct point));
    if (has_third_number(type)) memcpy(&shape.radius, value.p + sizeof(struct point), sizeof shape.radius);
    return shape;
}

struct value shape_value(struct arena *arena, struct shape shape)
{
    size_t size = shape.count * sizeof(struct point);
    size_t more = has_third_number(shape.type) ? sizeof shape.radius : shape.type == TYPE_PATH && shape.closed;
    if (shape.type == TYPE_BOX) {
        struct bounds bounds = shape_bounds(shape);
        return value_copy(arena, value_bytes(bytes_of(&bounds, sizeof bounds)));
    }
    uint8_t *bytes = memcpy(arena_alloc(arena, size + more), shape.points, size);
    if (more == 1) bytes[size] = 1;
    else memcpy(bytes + size, &shape.radius, more);
    return value_bytes(bytes_of(bytes, size + more));
}

/* NaN is the largest number. */
static bool is_below(double a, double b) { return !isnan(a) && (isnan(b) || a < b); }

struct bounds shape_bounds(struct shape shape)
{
    struct point high = shape.points[0], low = high;
    if (shape.type == TYPE_CIRCLE)
        return (struct bounds){{high.x + shape.radius, high.y + shape.radius},
                               {low.x - shape.radius, low.y - shape.radius}};
    for (const struct point *p = shape.points + 1; p < shape.points + shape.count; p++) {
        high = (struct point){is_below(high.x, p->x) ? p->x : high.x, is_below(high.y, p->y) ? p->y : high.y};
        low = (struct point){is_below(low.x, p->x) ? low.x : p->x, is_below(low.y, p->y) ? low.y : p->y};
    }
    return (struct bounds){high, low};
}

struct point shape_center(struct shape shape)
{
    struct point sum = {0};
    for (size_t i = 0; i < shape.count; i++) sum = (struct point){sum.x + shape.points[i].x, sum.y + shape.points[i].y};
    return (struct point){sum.x / (double)shape.count, sum.y / (double)shape.count};
}

double slope_between(struct point a, struct point b)
{
    return nearly_equal(a.x, b.x) ? INFINITY : nearly_equal(a.y, b.y) ? 0 : (a.y - b.y) / (a.x - b.x);
}

struct shape line_through(struct point a, struct point b, struct point *storage)
{
    double slope = slope_between(a, b);
    *storage = isinf(slope) ? (struct point){-1, 0} : (struct point){slope, -1};
    return (struct shape){TYPE_LINE, storage, 1, .constant = isinf(slope) ? a.x : a.y - slope * a.x};
}

/* ---- text ---- */

struct parser {
    struct sql_context *context;
    const char *at;
    struct shape shape;
    bool has_error; /* one that is not about the syntax */
};

static bool take(struct parser *parser, char wanted)
{
    while (ascii_is_space(*parser->at)) parser->at++;
    if (*parser->at != wanted) return false;
    parser->at += wanted != '\0';
    return true;
}

static bool take_number(struct parser *parser, double *out)
{
    struct value number = {0};
    struct bytes text = bytes_of(parser->at, strcspn(parser->at, ",)]>}"));
    bool ok = float_parse(parser->context, TYPE_FLOAT8, text, &number);
    parser->has_error = !ok && strcmp(parser->context->error->sqlstate, "22P02") != 0;
    parser->at += text.n;
    *out = number.f;
    return ok;
}

static bool take_point(struct parser *parser)
{
    struct shape *shape = &parser->shape;
    shape->points = arena_grow(parser->context->arena, shape->points, shape->count, sizeof(struct point));
    struct point *point = &shape->points[shape->count++];
    bool enclosed = take(parser, '(');
    parser->has_error = !value_check_size(parser->context, shape->count * sizeof *point);
    return !parser->has_error && take_number(parser, &point->x) && take(parser, ',') &&
           take_number(parser, &point->y) && (!enclosed || take(parser, ')'));
}

/* Takes a parenthesis that encloses the whole shape, and not only its first point. */
static bool take_outer_parenthesis(struct parser *parser)
{
    struct parser ahead = *parser;
    if (!take(&ahead, '(')) return false;
    return (take(&ahead, '(') || (parser->shape.type != TYPE_CIRCLE && strchr(ahead.at, '(') == NULL)) &&
           take(parser, '(');
}

static bool take_points(struct parser *parser)
{
    uint32_t type = parser->shape.type;
    bool is_open = type != TYPE_BOX && type != TYPE_POLYGON && take(parser, '[');
    bool enclosed = is_open || take_outer_parenthesis(parser);
    parser->shape.closed = !is_open;
    do {
        if (!take_point(parser)) return false;
    } while (take(parser, ',') || *parser->at == '('); /* the comma between two points is optional */
    return (!enclosed || take(parser, is_open ? ']' : ')')) && (point_count(type) == 0 || parser->shape.count == 2);
}

static bool take_shape(struct parser *parser)
{
    struct shape *shape = &parser->shape;
    if (shape->type == TYPE_POINT) return take_point(parser);
    if (shape->type == TYPE_LINE && take(parser, '{'))
        return take_point(parser) && take(parser, ',') && take_number(parser, &shape->constant) && take(parser, '}');
    if (shape->type != TYPE_CIRCLE) return take_points(parser);
    bool enclosed = take(parser, '<') || take_outer_parenthesis(parser);
    if (!take_point(parser)) return false;
    (void)take(parser, ',');
    return take_number(parser, &shape->radius) && (!enclosed || take(parser, '>') || take(parser, ')'));
}

static bool is_valid(struct shape shape)
{
    if (shape.type == TYPE_LINE)
        return !same_point(shape.points[0], shape.count == 2 ? shape.points[1] : (struct point){0});
    return shape.type != TYPE_CIRCLE || !(shape.radius < 0);
}

static bool parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct parser parser = {context, arena_string(context->arena, text), {type}};
    if (!take_shape(&parser) || !take(&parser, '\0') || !is_valid(parser.shape))
        return !parser.has_error && fail_input_syntax(context, type, text);
    struct point *points = parser.shape.points;
    if (type == TYPE_LINE && parser.shape.count == 2) parser.shape = line_through(points[0], points[1], points);
    *out = shape_value(context->arena, parser.shape);
    return true;
}

static void put_number(const struct sql_context *context, const char *before, double number, struct buf *out)
{
    buf_put_text(out, before);
    float_format(TYPE_FLOAT8, number, context->extra_float_digits, out);
}

static bool format(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    struct shape shape = shape_of(context->arena, type, value);
    const char *brackets = type == TYPE_LINE                      ? "{}"
                           : type == TYPE_CIRCLE                  ? "<>"
                           : type == TYPE_POLYGON || shape.closed ? "()"
                                                                  : "[]";
    bool is_bare = type == TYPE_POINT || type == TYPE_BOX;
    buf_put(out, brackets, !is_bare);
    for (size_t i = 0; i < shape.count; i++) {
        put_number(context, type == TYPE_LINE ? "" : i > 0 ? ",(" : "(", shape.points[i].x, out);
        put_number(context, ",", shape.points[i].y, out);
        if (type != TYPE_LINE) buf_put_u8(out, ')');
    }
    if (has_third_number(type)) put_number(context, ",", shape.radius, out);
    buf_put(out, brackets + 1, !is_bare);
    return true;
}

/* ---- binary ---- */

static double read_double(struct reader *in) { return value_int((int64_t)reader_be64(in)).f; }

static bool receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    struct shape shape = {type, .closed = type == TYPE_PATH && reader_u8(in) != 0};
    shape.count = point_count(type) != 0 ? point_count(type) : reader_be32(in);
    if (shape.count == 0 || shape.count > reader_left(in) / sizeof(struct point))
        return sql_fail(context->error, "22P03", "invalid number of points in external \"%s\" value",
                        type_info(type)->name);
    shape.points = ARENA_ARRAY(context->arena, struct point, shape.count);
    for (size_t i = 0; i < shape.count; i++) {
        shape.points[i].x = read_double(in);
        shape.points[i].y = read_double(in);
    }
    if (has_third_number(type)) shape.radius = read_double(in);
    *out = shape_value(context->arena, shape);
    return is_valid(shape) || sql_fail(context->error, "22P03", "invalid external \"%s\" value", type_info(type)->name);
}

static bool send(struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    if (type == TYPE_PATH) buf_put_u8(out, value.n % 2);
    if (point_count(type) == 0) buf_put_be32(out, value.n / sizeof(struct point));
    for (size_t at = 0; at + sizeof(double) <= value.n; at += sizeof(double)) buf_put_be64(out, get_u64(value.p + at));
    return true;
}

/* ---- casts ---- */

struct shape polygon_of_box(struct arena *arena, struct shape box)
{
    struct point high = box.points[0], low = box.points[1], corners[] = {low, {low.x, high.y}, high, {high.x, low.y}};
    return (struct shape){TYPE_POLYGON, memcpy(ARENA_ARRAY(arena, struct point, 4), corners, sizeof corners), 4};
}

bool polygon_of_circle(struct sql_context *context, struct shape circle, int64_t corners, struct value *out)
{
    if (nearly_equal(circle.radius, 0))
        return sql_fail(context->error, "0A000", "cannot convert circle with radius zero to polygon");
    if (corners < 2) return sql_fail(context->error, "22023", "must request at least 2 points");
    if (!value_check_size(context, (size_t)corners * sizeof(struct point))) return false;
    struct point *points = ARENA_ARRAY(context->arena, struct point, (size_t)corners), center = circle.points[0];
    for (int64_t i = 0; i < corners; i++) {
        double angle = 2 * M_PI / (double)corners * (double)i;
        points[i] = (struct point){center.x - circle.radius * cos(angle), center.y + circle.radius * sin(angle)};
        if (!sql_work(context, 32)) return false;
    }
    *out = value_bytes(bytes_of(points, (size_t)corners * sizeof *points));
    return true;
}

static bool convert(struct sql_context *context, uint32_t from, uint32_t to, int32_t modifier, struct value value,
                    struct value *out)
{
    struct shape shape = shape_of(context->arena, from, value),
                 result = {to, shape.points, shape.count, .closed = true};
    struct point center = shape_center(shape);
    double half_side = shape.radius / sqrt(2);
    struct point inscribed[] = {{center.x + half_side, center.y + half_side},
                                {center.x - half_side, center.y - half_side}};
    if (from == TYPE_PATH && !shape.closed)
        return sql_fail(context->error, "22023", "open path cannot be converted to polygon");
    if (from == TYPE_CIRCLE && to == TYPE_POLYGON) return polygon_of_circle(context, shape, CIRCLE_CORNERS, out);
    if (from == TYPE_CIRCLE && to == TYPE_BOX) result = (struct shape){to, inscribed, 2};
    if (from == TYPE_BOX && to == TYPE_POLYGON) result = polygon_of_box(context->arena, shape);
    if (to == TYPE_POINT || to == TYPE_CIRCLE) {
        result = (struct shape){to, &center, 1};
        for (size_t i = 0; i < shape.count; i++) result.radius += point_distance(center, shape.points[i]);
        result.radius /= (double)shape.count;
    }
    *out = shape_value(context->arena, result);
    return true;
}

const struct type_io shape_io = {parse, format, receive, send, .unordered = true, .convert = convert};
