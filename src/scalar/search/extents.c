/* extents.c - maps ranges, addresses and shapes to integer coordinates, and conditions to bounds on those.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each map to coordinates keeps the order of values, though it may give one coordinate to several. So `a <= b` holds of the
 * coordinates if it holds of the values, and a region says nothing stricter than `<=`.
 *
 * | class         | extents                                          | the key after the class     |
 * | 0             | the empty range, or a cube that has no place     | nothing                     |
 * | 1             | a single point                                   | that corner                 |
 * | 2 to 33       | the longest side is below base ^ (class - 1)     | the low and the high corner |
 * | 34            | a range that has no lower bound, or -infinity    | the high corner             |
 * | 254           | NULL                                             | nothing                     |
 *
 * The base is 16 on a line and 4 in the plane. A smaller one would spare entries, but each class costs a search a seek.
 *
 * A corner is big-endian: 9 bytes for a range, 16 for an address, and for a shape 16 in which the bits of x and y alternate
 * (Z-order). The first corner is the key's anchor. A class bounds the distance from the anchor to the other corner, which
 * turns a region into an interval or a rectangle of anchors. */
#include "scalar/search/extents.h"

#include <stdlib.h>

#include "scalar/value/cube.h"
#include "scalar/value/datetime.h"
#include "scalar/value/numeric.h"
#include "scalar/value/range.h"
#include "scalar/value/scalar.h"
#include "scalar/value/shape.h"

typedef unsigned __int128 coordinate __attribute__((aligned(8))); /* as an arena's memory is */
#define COORDINATE_MAX (~(coordinate)0)
#define RANGE_MAX      (((coordinate)1 << 66) - 1)

enum { CLASS_EMPTY, CLASS_POINT, CLASS_LAST_OF_PLANE = 33, CLASS_OPEN_BELOW = 34, CLASS_NULL = 254 };
enum {
    REGIONS_MAX = 256, /* the last one grows to enclose any further ones */
    PIECES_MAX = 4,    /* into which a rectangle is cut at one time */
};

enum space { SPACE_NONE, SPACE_INTEGERS, SPACE_DATES, SPACE_NUMERICS, SPACE_ADDRESSES, SPACE_PLANE };

/* The second axis is 0 unless the space is the plane. */
struct extent {
    coordinate low[2], high[2];
};

/* Where each of an extent's two corners may lie. */
struct extent_region {
    struct extent low, high;
};

static enum space space_of(uint32_t type)
{
    switch (type) {
    case TYPE_INT4RANGE:
    case TYPE_INT4MULTIRANGE:
    case TYPE_INT8RANGE:
    case TYPE_INT8MULTIRANGE:
    case TYPE_TSRANGE:
    case TYPE_TSMULTIRANGE:
    case TYPE_TSTZRANGE:
    case TYPE_TSTZMULTIRANGE: return SPACE_INTEGERS;
    case TYPE_DATERANGE:
    case TYPE_DATEMULTIRANGE: return SPACE_DATES;
    case TYPE_NUMRANGE:
    case TYPE_NUMMULTIRANGE: return SPACE_NUMERICS;
    case TYPE_INET:
    case TYPE_CIDR: return SPACE_ADDRESSES;
    case TYPE_POINT:
    case TYPE_BOX:
    case TYPE_POLYGON:
    case TYPE_CUBE: /* by its first two dimensions */
    case TYPE_CIRCLE: return SPACE_PLANE;
    default: return type_is_user_range(type) ? SPACE_NUMERICS : SPACE_NONE;
    }
}

bool type_has_extent(uint32_t type) { return space_of(type) != SPACE_NONE; }
static bool has_ranges(enum space space) { return space != SPACE_NONE && space < SPACE_ADDRESSES; }
static size_t corner_bytes(enum space space) { return has_ranges(space) ? 9 : 16; }
static coordinate lesser(coordinate a, coordinate b) { return a < b ? a : b; }
static coordinate greater(coordinate a, coordinate b) { return a > b ? a : b; }
static coordinate minus_or_zero(coordinate a, coordinate b) { return a > b ? a - b : 0; }

uint8_t extent_last_class(uint32_t type)
{
    return type == TYPE_POINT ? CLASS_POINT : space_of(type) == SPACE_PLANE ? CLASS_LAST_OF_PLANE : CLASS_OPEN_BELOW;
}

/* ---- from values to extents ---- */

/* Steps of 2^-30 up to 2^30, so that both axes have one scale wherever data usually lies. Beyond, each double is a step. */
static uint64_t coordinate_of_double(double number)
{
    const uint64_t zero = UINT64_C(1) << 63;
    double size = fabs(number);
    if (isnan(number)) return UINT64_MAX;
    uint64_t steps = size < 0x1p30 ? (uint64_t)(size * 0x1p30)
                                   : (UINT64_C(1) << 60) + (uint64_t)(value_float(size).i - value_float(0x1p30).i);
    return number < 0 ? zero - steps : zero + steps;
}

/* Integers take every second coordinate, and exclusive bounds those between. So ranges that only meet share none. */
static coordinate coordinate_of_bound(enum space space, struct bound bound)
{
    if (bound.value.null) return bound.is_lower ? 0 : RANGE_MAX;
    if (space == SPACE_NUMERICS) return coordinate_of_double(numeric_to_double(bound.value));
    int64_t number = 0;
    ASSERT(numeric_as_int64(bound.value, &number));
    coordinate at = 2 * (coordinate)((uint64_t)number ^ UINT64_C(1) << 63);
    if (at == 0 || (space == SPACE_DATES && number == DATE_MINUS_INFINITY)) return 0;
    return bound.inclusive ? at : bound.is_lower ? at + 1 : at - 1;
}

static struct extent extent_of_range(enum space space, struct range range)
{
    return (struct extent){{coordinate_of_bound(space, range.lower)}, {coordinate_of_bound(space, range.upper)}};
}

/* IPv4 sorts before IPv6, and takes the place of ::/96. */
static struct extent extent_of_address(struct inet inet)
{
    unsigned host_bits = inet.size * 8u - inet.bits;
    coordinate address = 0, hosts = host_bits == 128 ? COORDINATE_MAX : ((coordinate)1 << host_bits) - 1;
    coordinate least = inet.size == 4 ? 0 : (coordinate)1 << 32;
    for (size_t i = 0; i < inet.size; i++) address = address << 8 | inet.address[i];
    return (struct extent){{greater(address & ~hosts, least)}, {greater(address | hosts, least)}};
}

static struct bounds bounds_of_shape(uint32_t type, struct value value)
{
    if (type == TYPE_CUBE)
        return (struct bounds){{cube_high(value, 0), cube_high(value, 1)}, {cube_low(value, 0), cube_low(value, 1)}};
    struct arena arena = {0};
    struct bounds bounds = shape_bounds(shape_of(&arena, type, value));
    arena_deinit(&arena);
    return bounds;
}

static struct extent extent_of_bounds(struct bounds bounds, double shift)
{
    struct extent extent = {{coordinate_of_double(bounds.low.x + shift), coordinate_of_double(bounds.low.y + shift)},
                            {coordinate_of_double(bounds.high.x + shift), coordinate_of_double(bounds.high.y + shift)}};
    for (size_t axis = 0; axis < 2; axis++) /* a NaN may be either corner */
        extent.high[axis] = greater(extent.low[axis], extent.high[axis]);
    return extent;
}

/* Without dimensions, or with a NaN, a cube may pass any test. */
static bool cube_has_place(struct value cube)
{
    return cube_dimensions(cube) != 0 && !isnan(cube_low(cube, 0)) && !isnan(cube_low(cube, 1));
}

/* False for an empty range. A type that has no extents is that of a range's elements. */
static bool extent_of(enum space space, uint32_t type, struct value value, struct extent *out)
{
    if (type == TYPE_CUBE && !cube_has_place(value)) return false;
    if (!has_ranges(space)) {
        *out = space == SPACE_PLANE ? extent_of_bounds(bounds_of_shape(type, value), 0)
                                    : extent_of_address(inet_of(value));
        return true;
    }
    struct range all = {{.value = value, .inclusive = true, .is_lower = true}, {.value = value, .inclusive = true}};
    if (type_has_extent(type)) {
        struct reader in = reader_of(value_view(value));
        if (!range_next(&in, &all)) return false;
        for (struct range next; range_next(&in, &next);) all.upper = next.upper;
    }
    *out = extent_of_range(space, all);
    return true;
}

/* ---- keys ---- */

static const uint64_t spread_masks[] = {0x5555555555555555, 0x3333333333333333, 0x0f0f0f0f0f0f0f0f,
                                        0x00ff00ff00ff00ff, 0x0000ffff0000ffff, 0x00000000ffffffff};

/* Moves bit n of the low 32 to 2n. */
static uint64_t spread(uint64_t bits)
{
    bits &= UINT32_MAX;
    for (unsigned i = 5; i-- > 0;) bits = (bits | bits << (1u << i)) & spread_masks[i];
    return bits;
}

static uint64_t gather(uint64_t bits)
{
    bits &= spread_masks[0];
    for (unsigned i = 0; i < 5; i++) bits = (bits | bits >> (1u << i)) & spread_masks[i + 1];
    return bits;
}

/* The number by which corners are sorted. */
static coordinate position_of(enum space space, const coordinate *corner)
{
    if (space != SPACE_PLANE) return corner[0];
    uint64_t x = (uint64_t)corner[0], y = (uint64_t)corner[1];
    return (coordinate)(spread(x >> 32) | spread(y >> 32) << 1) << 64 | spread(x) | spread(y) << 1;
}

static void put_position(enum space space, coordinate position, uint8_t *out)
{
    for (size_t i = corner_bytes(space); i-- > 0; position >>= 8) out[i] = (uint8_t)position;
}

static coordinate get_position(enum space space, const uint8_t *in)
{
    return (coordinate)(has_ranges(space) ? in[0] : get_be64(in)) << 64 | get_be64(in + corner_bytes(space) - 8);
}

static void get_corner(enum space space, const uint8_t *in, coordinate *out)
{
    coordinate position = out[0] = get_position(space, in);
    for (unsigned axis = 0; space == SPACE_PLANE && axis < 2; axis++)
        out[axis] = gather((uint64_t)(position >> 64) >> axis) << 32 | gather((uint64_t)position >> axis);
}

static unsigned bit_count(coordinate number)
{
    if (number >> 64 != 0) return 128 - (unsigned)__builtin_clzll((uint64_t)(number >> 64));
    return number != 0 ? 64 - (unsigned)__builtin_clzll((uint64_t)number) : 0;
}

static unsigned bits_of_base(enum space space) { return space == SPACE_PLANE ? 2 : 4; }

static uint8_t class_of(enum space space, const struct extent *extent)
{
    if (has_ranges(space) && extent->low[0] == 0) return CLASS_OPEN_BELOW;
    coordinate side = greater(extent->high[0] - extent->low[0], extent->high[1] - extent->low[1]);
    return (uint8_t)(CLASS_POINT + (bit_count(side) + bits_of_base(space) - 1) / bits_of_base(space));
}

static coordinate longest_side(enum space space, unsigned size_class)
{
    unsigned bits = bits_of_base(space) * (size_class - CLASS_POINT);
    return bits >= 128 ? COORDINATE_MAX : ((coordinate)1 << bits) - 1;
}

static size_t corner_count(uint8_t size_class)
{
    if (size_class == CLASS_EMPTY || size_class > CLASS_OPEN_BELOW) return 0;
    return size_class == CLASS_POINT || size_class == CLASS_OPEN_BELOW ? 1 : 2;
}

void extent_put_key(uint32_t type, struct value value, struct buf *out)
{
    enum space space = space_of(type);
    struct extent extent;
    ASSERT(space != SPACE_NONE);
    if (value.null || !extent_of(space, type, value, &extent)) {
        buf_put_u8(out, value.null ? CLASS_NULL : CLASS_EMPTY);
        return;
    }
    uint8_t size_class = class_of(space, &extent);
    buf_put_u8(out, size_class);
    if (corner_count(size_class) == 2)
        put_position(space, position_of(space, extent.low), buf_extend(out, corner_bytes(space)));
    put_position(space, position_of(space, extent.high), buf_extend(out, corner_bytes(space)));
}

struct bytes extent_take_key(uint32_t type, struct reader *in)
{
    struct reader ahead = *in;
    return reader_bytes(in, 1 + corner_count(reader_u8(&ahead)) * corner_bytes(space_of(type)));
}

/* ---- from conditions to regions ---- */

enum corner { LOW, HIGH };

/* Of the left operand to the right one. */
struct meaning {
    const char *sign;
    enum { OVERLAPS, CONTAINS, INSIDE, SAME, ADJACENT, AT_MOST, AT_LEAST } kind;
    enum corner left, right; /* that the last two kinds compare */
    size_t axis;
};

static const struct meaning meanings_of_addresses[] = {
    {"<<", INSIDE}, {"<<=", INSIDE}, {">>", CONTAINS}, {">>=", CONTAINS}, {NULL}};
static const struct meaning meanings_of_order[] = {{"=", SAME},     {"<", AT_MOST},   {"<=", AT_MOST},
                                                   {">", AT_LEAST}, {">=", AT_LEAST}, {NULL}};
static const struct meaning meanings[] = {
    {"&&", OVERLAPS},
    {"@>", CONTAINS},
    {"<@", INSIDE},
    {"~=", SAME},
    {"-|-", ADJACENT},
    {"<<", AT_MOST, HIGH, LOW},
    {">>", AT_LEAST, LOW, HIGH},
    {"&<", AT_MOST, HIGH, HIGH},
    {"&>", AT_LEAST, LOW, LOW},
    {"<<|", AT_MOST, HIGH, LOW, 1},
    {"<^", AT_MOST, HIGH, LOW, 1},
    {"|>>", AT_LEAST, LOW, HIGH, 1},
    {">^", AT_LEAST, LOW, HIGH, 1},
    {"&<|", AT_MOST, HIGH, HIGH, 1},
    {"|&>", AT_LEAST, LOW, LOW, 1},
    {NULL},
};

static bool find_meaning(const struct meaning *list, const char *sign, struct meaning *out)
{
    while (list->sign != NULL && strcmp(list->sign, sign) != 0) list++;
    *out = *list;
    return list->sign != NULL;
}

/* With the key as the left operand. Shapes are ordered by their areas, of which their extents say nothing. */
static bool meaning_of(const struct extent_test *test, struct meaning *out)
{
    const struct function *function = test->function;
    enum space space = space_of(test->key_type);
    if (space == SPACE_NONE || function->kind != FUNCTION_OPERATOR || function->result != TYPE_BOOL ||
        (function->flags & FUNCTION_ROUTINE) != 0)
        return false;
    bool is_element = has_ranges(space) && function->parameters[!test->commuted] == TYPE_ANYELEMENT;
    if (!is_element && space_of(test->value_type) != space) return false;
    bool has_order = space != SPACE_PLANE || (test->key_type == TYPE_CUBE && function->comparison == COMPARE_EQ);
    if (!(space == SPACE_ADDRESSES && find_meaning(meanings_of_addresses, function->name, out)) &&
        !find_meaning(meanings, function->name, out) &&
        !(has_order && find_meaning(meanings_of_order, function->name, out)))
        return false;
    if (!test->commuted) return true;
    *out = (struct meaning){out->sign, out->kind, out->right, out->left, out->axis};
    if (out->kind == CONTAINS || out->kind == INSIDE) out->kind = out->kind == CONTAINS ? INSIDE : CONTAINS;
    if (out->kind == AT_MOST || out->kind == AT_LEAST) out->kind = out->kind == AT_MOST ? AT_LEAST : AT_MOST;
    return true;
}

enum extent_reach extent_test_reach(const struct extent_test *test)
{
    struct meaning meaning;
    if (!meaning_of(test, &meaning)) return REACHES_ALL;
    return meaning.kind == AT_MOST || meaning.kind == AT_LEAST ? REACHES_ONE_SIDE : REACHES_NEARBY;
}

static struct extent_region whole_space(enum space space)
{
    struct extent all = {.high = {has_ranges(space) ? RANGE_MAX : COORDINATE_MAX}};
    if (space == SPACE_PLANE) all.high[0] = all.high[1] = UINT64_MAX;
    return (struct extent_region){all, all};
}

static void enclose(struct extent *extent, const struct extent *other)
{
    for (size_t axis = 0; axis < 2; axis++) {
        extent->low[axis] = lesser(extent->low[axis], other->low[axis]);
        extent->high[axis] = greater(extent->high[axis], other->high[axis]);
    }
}

/* False if nothing is left. */
static bool clip(struct extent *extent, const struct extent *other)
{
    for (size_t axis = 0; axis < 2; axis++) {
        extent->low[axis] = greater(extent->low[axis], other->low[axis]);
        extent->high[axis] = lesser(extent->high[axis], other->high[axis]);
    }
    return extent->low[0] <= extent->high[0] && extent->low[1] <= extent->high[1];
}

static void add_region(struct arena *arena, struct extent_regions *regions, struct extent_region region)
{
    if (regions->count == REGIONS_MAX) {
        enclose(&regions->items[REGIONS_MAX - 1].low, &region.low);
        enclose(&regions->items[REGIONS_MAX - 1].high, &region.high);
        return;
    }
    regions->items = arena_grow(arena, regions->items, regions->count, sizeof region);
    regions->items[regions->count++] = region;
}

/* Each corner of the right operand lies somewhere between that of `least` and that of `most`. */
static struct extent_region region_of(enum space space, const struct meaning *meaning, struct extent least,
                                      struct extent most)
{
    struct extent_region region = whole_space(space);
    struct extent *compared = meaning->left == LOW ? &region.low : &region.high;
    for (size_t axis = 0; axis < 2; axis++) {
        if (meaning->kind == OVERLAPS) {
            region.low.high[axis] = most.high[axis];
            region.high.low[axis] = least.low[axis];
        }
        if (meaning->kind == CONTAINS || meaning->kind == SAME) {
            region.low.high[axis] = most.low[axis];
            region.high.low[axis] = least.high[axis];
        }
        if (meaning->kind == INSIDE || meaning->kind == SAME) {
            region.low.low[axis] = least.low[axis];
            region.high.high[axis] = most.high[axis];
        }
    }
    size_t axis = meaning->axis;
    if (meaning->kind == AT_MOST) compared->high[axis] = meaning->right == LOW ? most.low[axis] : most.high[axis];
    if (meaning->kind == AT_LEAST) compared->low[axis] = meaning->right == LOW ? least.low[axis] : least.high[axis];
    return region;
}

/* The operators of shapes have a tolerance, and round. With a shape that is not finite, all rows are checked. */
static struct extent_region region_of_shape(const struct meaning *meaning, struct bounds bounds)
{
    double size = fabs(bounds.low.x) + fabs(bounds.low.y) + fabs(bounds.high.x) + fabs(bounds.high.y);
    double slack = 4 * SHAPE_TOLERANCE + size * 1e-12;
    if (!isfinite(slack)) return whole_space(SPACE_PLANE);
    return region_of(SPACE_PLANE, meaning, extent_of_bounds(bounds, -slack), extent_of_bounds(bounds, slack));
}

/* Whether a cube is inside another does not depend on the dimensions that it lacks. */
static void add_cubes(struct arena *arena, struct extent_regions *regions, const struct meaning *meaning,
                      struct value cube)
{
    struct bounds bounds = bounds_of_shape(TYPE_CUBE, cube);
    struct extent_region region = region_of_shape(meaning, bounds);
    for (size_t axis = cube_dimensions(cube); meaning->kind == CONTAINS && axis < 2; axis++) {
        region.low.high[axis] = UINT64_MAX;
        region.high.low[axis] = 0;
    }
    regions->has_empty = true;
    add_region(arena, regions, region);
    bounds.low.y = bounds.high.y = 0;
    if (meaning->kind == INSIDE) add_region(arena, regions, region_of_shape(meaning, bounds));
}

static void add_neighbours(struct arena *arena, struct extent_regions *regions, enum space space, struct extent own)
{
    struct extent_region before = whole_space(space), after = before;
    before.high = (struct extent){{minus_or_zero(own.low[0], 1)}, {own.low[0]}};
    after.low = (struct extent){{own.high[0]}, {own.high[0] + 1}};
    add_region(arena, regions, before);
    add_region(arena, regions, after);
}

void extent_regions_add(struct arena *arena, struct extent_regions *regions, const struct extent_test *test,
                        struct value value)
{
    enum space space = space_of(test->key_type);
    struct meaning meaning = {0};
    struct extent own;
    ASSERT(meaning_of(test, &meaning));
    if (value.null) return;
    if (test->key_type == TYPE_CUBE) {
        add_cubes(arena, regions, &meaning, value);
        return;
    }
    struct sql_error error;
    struct sql_context context = {.arena = arena, .error = &error};
    bool is_element = has_ranges(space) && test->function->parameters[!test->commuted] == TYPE_ANYELEMENT;
    if (is_element && !range_point_of(&context, test->value_type, value, &value)) {
        add_region(arena, regions, whole_space(space));
        return;
    }
    if (space == SPACE_PLANE) {
        add_region(arena, regions, region_of_shape(&meaning, bounds_of_shape(test->value_type, value)));
        return;
    }
    /* The empty range is inside all others, and sorts before them. It has no position. */
    bool by_order = test->function->comparison != COMPARE_NONE;
    regions->has_empty |= meaning.kind == INSIDE || (by_order && meaning.kind == AT_MOST);
    if (!extent_of(space, is_element ? TYPE_NUMERIC : test->value_type, value, &own)) {
        regions->has_empty |= by_order || meaning.kind == CONTAINS;
        if (meaning.kind == CONTAINS || (by_order && meaning.kind == AT_LEAST))
            add_region(arena, regions, whole_space(space));
    } else if (meaning.kind == ADJACENT) {
        add_neighbours(arena, regions, space, own);
    } else if (meaning.kind == OVERLAPS && has_ranges(space)) {
        struct reader in = reader_of(value_view(value));
        for (struct range range; range_next(&in, &range);) {
            struct extent member = extent_of_range(space, range);
            bool is_last = regions->count == REGIONS_MAX;
            if (is_last) member.high[0] = own.high[0];
            add_region(arena, regions, region_of(space, &meaning, member, member));
            if (is_last) break;
        }
    } else {
        add_region(arena, regions, region_of(space, &meaning, own, own));
    }
}

struct extent_regions extent_regions_intersect(struct arena *arena, struct extent_regions a, struct extent_regions b)
{
    struct extent_regions both = {.has_empty = a.has_empty && b.has_empty};
    for (size_t i = 0; i < a.count; i++) {
        for (size_t k = 0; k < b.count; k++) {
            struct extent_region region = a.items[i];
            if (clip(&region.low, &b.items[k].low) && clip(&region.high, &b.items[k].high))
                add_region(arena, &both, region);
        }
    }
    return both;
}

struct extent_regions extent_regions_copy(struct arena *arena, struct extent_regions regions)
{
    if (regions.count != 0) regions.items = arena_copy(arena, regions.items, regions.count * sizeof *regions.items);
    return regions;
}

static bool has_corner(const struct extent *extent, const coordinate *corner)
{
    return extent->low[0] <= corner[0] && corner[0] <= extent->high[0] && extent->low[1] <= corner[1] &&
           corner[1] <= extent->high[1];
}

bool extent_regions_have(struct extent_regions regions, uint32_t type, struct bytes key)
{
    enum space space = space_of(type);
    struct extent own = {0};
    ASSERT(key.n == 1 + corner_count(key.p[0]) * corner_bytes(space));
    if (key.n == 1) return key.p[0] == CLASS_EMPTY && regions.has_empty;
    if (key.p[0] != CLASS_OPEN_BELOW) get_corner(space, key.p + 1, own.low);
    get_corner(space, key.p + key.n - corner_bytes(space), own.high);
    for (size_t i = 0; i < regions.count; i++)
        if (has_corner(&regions.items[i].low, own.low) && has_corner(&regions.items[i].high, own.high)) return true;
    return false;
}

/* ---- from regions to windows ---- */

/* False if the region has no extent of the class. */
static bool anchors_of(enum space space, const struct extent_region *region, uint8_t size_class, struct extent *out)
{
    if (size_class == CLASS_OPEN_BELOW) {
        *out = region->high;
        return region->low.low[0] == 0;
    }
    coordinate shortest = size_class == CLASS_POINT || space == SPACE_PLANE ? 0
                                                                            : longest_side(space, size_class - 1u) + 1;
    for (size_t axis = 0; axis < 2; axis++) {
        out->low[axis] = minus_or_zero(region->high.low[axis], longest_side(space, size_class));
        out->high[axis] = minus_or_zero(region->high.high[axis], shortest);
    }
    return clip(out, &region->low);
}

struct positions {
    coordinate first, last;
};

/* A rectangle, whose points all lie between its two corners in Z-order. */
struct piece {
    struct extent anchors;
    struct positions positions;
    coordinate waste; /* the positions in between that are outside it */
};

struct pieces {
    enum space space;
    struct positions wanted;
    struct piece items[PIECES_MAX];
    size_t count;
};

static void add_piece(struct pieces *pieces, struct extent anchors)
{
    struct positions at = {position_of(pieces->space, anchors.low), position_of(pieces->space, anchors.high)};
    coordinate area = (anchors.high[0] - anchors.low[0] + 1) * (anchors.high[1] - anchors.low[1] + 1);
    if (at.last < pieces->wanted.first || at.first > pieces->wanted.last) return;
    pieces->items[pieces->count++] = (struct piece){anchors, at, at.last - at.first + 1 - area};
}

/* Cuts the most wasteful piece where the curve makes its longest jump. False if all fit exactly, as an interval does. */
static bool cut_a_piece(struct pieces *pieces)
{
    struct piece *worst = pieces->items;
    for (size_t i = 1; i < pieces->count; i++)
        if (pieces->items[i].waste > worst->waste) worst = &pieces->items[i];
    if (pieces->count == 0 || worst->waste == 0) return false;
    unsigned bit = bit_count((worst->positions.first ^ worst->positions.last) >> 1), axis = bit % 2;
    struct extent below = worst->anchors, above = below;
    above.low[axis] = above.high[axis] >> bit / 2 << bit / 2;
    below.high[axis] = above.low[axis] - 1;
    *worst = pieces->items[--pieces->count];
    add_piece(pieces, below);
    add_piece(pieces, above);
    return true;
}

static struct extent_window window_of(enum space space, uint8_t size_class, struct positions positions)
{
    struct extent_window window = {{size_class}, {size_class}, (uint8_t)(1 + corner_bytes(space))};
    put_position(space, positions.first, window.from + 1);
    put_position(space, positions.last + 1, window.to + 1);
    if (positions.last == COORDINATE_MAX) window.to[0]++;
    return window;
}

static int by_start(const void *a, const void *b)
{
    return memcmp(((const struct extent_window *)a)->from, ((const struct extent_window *)b)->from,
                  EXTENT_WINDOW_BYTES);
}

/* Joins those from `first` on that overlap or meet. */
static void sort_windows(struct buf *list, size_t first)
{
    struct extent_window *windows = (struct extent_window *)list->p;
    size_t count = list->n / sizeof *windows, last = first;
    if (count - first < 2) return;
    qsort(windows + first, count - first, sizeof *windows, by_start);
    for (size_t i = first + 1; i < count; i++) {
        if (memcmp(windows[i].from, windows[last].to, EXTENT_WINDOW_BYTES) > 0) windows[++last] = windows[i];
        else if (memcmp(windows[i].to, windows[last].to, EXTENT_WINDOW_BYTES) > 0)
            memcpy(windows[last].to, windows[i].to, EXTENT_WINDOW_BYTES);
    }
    list->n = (last + 1) * sizeof *windows;
}

static coordinate position_in(enum space space, uint8_t size_class, struct bytes key, coordinate otherwise)
{
    return key.n > corner_bytes(space) && key.p[0] == size_class ? get_position(space, key.p + 1) : otherwise;
}

void extent_regions_windows(struct extent_regions regions, uint32_t type, uint8_t size_class,
                            const struct extent_limits *within, struct buf *out)
{
    enum space space = space_of(type);
    size_t first = out->n / sizeof(struct extent_window);
    if (size_class == CLASS_EMPTY && regions.has_empty)
        buf_put(out, &(struct extent_window){{CLASS_EMPTY}, {CLASS_POINT}, 1}, sizeof(struct extent_window));
    if (size_class == CLASS_EMPTY || size_class > extent_last_class(type)) return;
    struct pieces pieces = {
        space,
        {position_in(space, size_class, within->lo, 0), position_in(space, size_class, within->hi, COORDINATE_MAX)}};
    for (size_t i = 0; i < regions.count; i++) {
        struct extent anchors;
        pieces.count = 0;
        if (anchors_of(space, &regions.items[i], size_class, &anchors)) add_piece(&pieces, anchors);
        while (pieces.count < PIECES_MAX && cut_a_piece(&pieces)) continue;
        for (size_t k = 0; k < pieces.count; k++) {
            struct extent_window window = window_of(space, size_class, pieces.items[k].positions);
            buf_put(out, &window, sizeof window);
        }
    }
    sort_windows(out, first);
}
