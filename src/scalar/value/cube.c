/* cube.c - the order and the formats of cubes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/cube.h"

#include <math.h>

#define WIRE_POINT 0x80000000u /* beside the number of dimensions: one corner follows */

struct cube_side cube_side_at(struct value cube, size_t dimension)
{
    struct cube_side side = {0};
    if (dimension < cube_dimensions(cube)) memcpy(&side, cube.p + dimension * sizeof side, sizeof side);
    return side;
}

double cube_low(struct value cube, size_t dimension)
{
    struct cube_side side = cube_side_at(cube, dimension);
    return side.first < side.second ? side.first : side.second;
}

double cube_high(struct value cube, size_t dimension)
{
    struct cube_side side = cube_side_at(cube, dimension);
    return side.first > side.second ? side.first : side.second;
}

static int compare_numbers(double a, double b) { return value_compare_as(REPR_FLOAT, value_float(a), value_float(b)); }

bool cube_is_point(struct value cube)
{
    for (size_t i = 0; i < cube_dimensions(cube); i++)
        if (compare_numbers(cube_side_at(cube, i).first, cube_side_at(cube, i).second) != 0) return false;
    return true;
}

bool cube_check_dimensions(struct sql_context *context, size_t count)
{
    return count <= CUBE_DIMENSIONS_MAX ||
           sql_fail(context->error, "54000", "a cube cannot have more than %d dimensions", CUBE_DIMENSIONS_MAX);
}

struct value cube_of(struct arena *arena, const struct cube_side *sides, size_t count)
{
    ASSERT(count <= CUBE_DIMENSIONS_MAX);
    return count == 0 ? value_string("") : value_copy(arena, value_bytes(bytes_of(sides, count * sizeof *sides)));
}

/* ---- order ---- */

int cube_compare(struct value a, struct value b)
{
    size_t count = MAX(cube_dimensions(a), cube_dimensions(b));
    int order = 0;
    for (size_t i = 0; i < count && order == 0; i++) order = compare_numbers(cube_low(a, i), cube_low(b, i));
    for (size_t i = 0; i < count && order == 0; i++) order = compare_numbers(cube_high(a, i), cube_high(b, i));
    return order != 0 ? order : (a.n > b.n) - (a.n < b.n);
}

/* A corner ends in endless zeros, so only the other coordinates are written, each after its sign and dimension. The earlier a
 * negative one comes, the lower is the corner; the earlier a positive one, the higher. */
static void put_corner_key(struct value cube, double (*coordinate)(struct value, size_t), struct buf *out)
{
    for (size_t i = 0; i < cube_dimensions(cube); i++) {
        double at = coordinate(cube, i);
        if (at == 0) continue;
        buf_put_u8(out, (uint8_t)(at < 0 ? i : UINT8_MAX - i));
        value_encode_key(TYPE_FLOAT8, value_float(at), 0, out);
    }
    buf_put_u8(out, UINT8_MAX / 2);
}

void cube_put_key(struct value cube, struct buf *out)
{
    put_corner_key(cube, cube_low, out);
    put_corner_key(cube, cube_high, out);
    buf_put_u8(out, (uint8_t)cube_dimensions(cube));
}

/* ---- text ---- */

struct parser {
    struct sql_context *context;
    struct bytes text, rest;
};

struct corner {
    double at[CUBE_DIMENSIONS_MAX];
    size_t count;
};

static bool take(struct parser *parser, char sign)
{
    parser->rest = text_trim(parser->rest);
    if (parser->rest.n == 0 || parser->rest.p[0] != (uint8_t)sign) return false;
    parser->rest = text_from(parser->rest, 1);
    return true;
}

static bool malformed(struct parser *parser) { return fail_input_syntax(parser->context, TYPE_CUBE, parser->text); }

static bool take_numbers(struct parser *parser, struct corner *out)
{
    do {
        size_t length = 0;
        struct value number;
        while (length < parser->rest.n && parser->rest.p[length] != ',' && parser->rest.p[length] != ')') length++;
        if (out->count == CUBE_DIMENSIONS_MAX)
            return sql_fail(parser->context->error, "22P02", "a cube cannot have more than %d dimensions",
                            CUBE_DIMENSIONS_MAX);
        if (length == 0) return malformed(parser);
        if (!float_parse(parser->context, TYPE_FLOAT8, bytes_of(parser->rest.p, length), &number))
            return strcmp(parser->context->error->sqlstate, "22P02") == 0 && malformed(parser);
        out->at[out->count++] = number.f;
        parser->rest = text_from(parser->rest, length);
    } while (take(parser, ','));
    return true;
}

/* After its opening parenthesis. */
static bool take_corner(struct parser *parser, struct corner *out)
{
    return take(parser, ')') || (take_numbers(parser, out) && (take(parser, ')') || malformed(parser)));
}

static bool cube_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct parser parser = {context, text, text};
    struct corner first = {0}, second = {0};
    bool in_brackets = take(&parser, '[');
    if (!(take(&parser, '(') ? take_corner : take_numbers)(&parser, &first)) return false;
    bool has_second = take(&parser, ',');
    if (!has_second) second = first;
    else if (!(take(&parser, '(') ? take_corner(&parser, &second) : malformed(&parser))) return false;
    if ((in_brackets && !(has_second && take(&parser, ']'))) || parser.rest.n != 0 || first.count != second.count)
        return malformed(&parser);
    struct cube_side sides[CUBE_DIMENSIONS_MAX] = {0};
    for (size_t i = 0; i < first.count; i++) sides[i] = (struct cube_side){first.at[i], second.at[i]};
    *out = cube_of(context->arena, sides, first.count);
    return true;
}

static double given_coordinate(struct value cube, int corner, size_t dimension)
{
    return corner == 0 ? cube_side_at(cube, dimension).first : cube_side_at(cube, dimension).second;
}

static bool cube_format(struct sql_context *context, uint32_t type, struct value cube, struct buf *out)
{
    for (int corner = 0; corner < (cube_is_point(cube) ? 1 : 2); corner++) {
        buf_put_text(out, corner == 0 ? "(" : ",(");
        for (size_t i = 0; i < cube_dimensions(cube); i++) {
            if (i > 0) buf_put_text(out, ", ");
            float_format(TYPE_FLOAT8, given_coordinate(cube, corner, i), context->extra_float_digits, out);
        }
        buf_put_u8(out, ')');
    }
    return true;
}

/* ---- binary ---- */

static bool cube_receive(struct sql_context *context, uint32_t type, struct reader *in, struct value *out)
{
    uint32_t header = reader_be32(in), count = header & ~WIRE_POINT;
    struct cube_side sides[CUBE_DIMENSIONS_MAX] = {0};
    if (!cube_check_dimensions(context, count)) return false;
    for (size_t i = 0; i < count; i++) sides[i].first = sides[i].second = value_int((int64_t)reader_be64(in)).f;
    for (size_t i = 0; i < count && (header & WIRE_POINT) == 0; i++)
        sides[i].second = value_int((int64_t)reader_be64(in)).f;
    *out = cube_of(context->arena, sides, count);
    return true;
}

static bool cube_send(struct sql_context *context, uint32_t type, struct value cube, struct buf *out)
{
    bool is_point = cube_is_point(cube);
    buf_put_be32(out, (uint32_t)cube_dimensions(cube) | (is_point ? WIRE_POINT : 0));
    for (int corner = 0; corner < (is_point ? 1 : 2); corner++)
        for (size_t i = 0; i < cube_dimensions(cube); i++)
            buf_put_be64(out, (uint64_t)value_float(given_coordinate(cube, corner, i)).i);
    return true;
}

const struct type_io cube_io = {cube_parse, cube_format, cube_receive, cube_send};
