/* geo_query.c - see geo_query.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/language/geo_query.h"

#include <math.h>

/* A point's cell is on the last level. Other shapes use only every fourth of the first ones, so a query has few to look at. */
enum { POINT_LEVEL = 26, SHAPE_LEVEL_MAX = 16, SHAPE_LEVEL_STEP = 4, CELLS_ACROSS_MAX = 3 };
#define EARTH_RADIUS_METERS 6378100.0
#define MARGIN_DEGREES      1e-9

/* ---- parsing ---- */

static void read_pairs(struct doc_context *context, struct bson_field shape, size_t fewest, size_t most,
                       struct geometry *out)
{
    size_t count = bson_count(shape.value);
    struct geo_chain chain = {CHAIN_LINE, ARENA_ARRAY(&context->arena, struct geo_point, MAX(count, 2))};
    for (struct bson_field pair = bson_fields(shape.value);
         chain.count < most && bson_next(&pair) && doc_poll(context);)
        if (!geo_read_pair(pair.value, &chain.points[chain.count++])) count = 0;
    if (count < fewest)
        doc_fail(context, DOC_BAD_VALUE, "%s needs at least %zu points, each of two numbers", shape.name, fewest);
    *out = (struct geometry){arena_copy(&context->arena, &chain, sizeof chain), 1};
}

static void read_shape(struct doc_context *context, struct bson value, struct geometry *out)
{
    const char *problem = geometry_read(context, value, true, out);
    if (problem != NULL) doc_fail(context, DOC_BAD_VALUE, "invalid geometry in a query: %s", problem);
}

static double read_distance(struct doc_context *context, struct bson value, const char *name)
{
    if (!bson_is_number(value) || !(bson_number(value) >= 0))
        doc_fail(context, DOC_BAD_VALUE, "%s must be a number that is not negative", name);
    return bson_double(value);
}

static void parse_region(struct doc_context *context, struct bson operand, struct geo_query *query)
{
    struct bson_field shape = bson_first(operand);
    if (strcmp(shape.name, "$uniqueDocs") == 0) bson_next(&shape);
    if (strcmp(shape.name, "$geometry") == 0) {
        read_shape(context, shape.value, &query->shape);
        for (size_t i = 0; query->test == GEO_WITHIN && i < query->shape.count; i++)
            if (query->shape.chains[i].kind < CHAIN_SHELL)
                doc_fail(context, DOC_BAD_VALUE, "$geoWithin needs a polygon");
    } else if (query->test == GEO_WITHIN && doc_name_in(shape.name, "$box $polygon")) {
        query->test = shape.name[1] == 'b' ? GEO_BOX : GEO_FLAT_POLYGON;
        read_pairs(context, shape, query->test == GEO_BOX ? 2 : 3, query->test == GEO_BOX ? 2 : SIZE_MAX,
                   &query->shape);
    } else if (query->test == GEO_WITHIN && doc_name_in(shape.name, "$center $centerSphere")) {
        query->test = strcmp(shape.name, "$center") == 0 ? GEO_FLAT_CIRCLE : GEO_CIRCLE;
        read_pairs(context, shape, 1, 1, &query->shape);
        query->most = read_distance(context, bson_get(shape.value, "1"), "a radius");
    } else {
        doc_fail(context, DOC_BAD_VALUE, "unknown geo specifier: %s", shape.name);
    }
}

static void parse_near(struct doc_context *context, struct bson operators, const char *name, struct geo_query *query)
{
    struct bson operand = bson_get(operators, name), point = bson_get(operand, "$geometry");
    read_shape(context, point.type != BSON_MISSING ? point : operand, &query->shape);
    if (!geometry_is_point(&query->shape)) doc_fail(context, DOC_BAD_VALUE, "%s needs a point", name);
    bool in_meters = point.type != BSON_MISSING || !query->shape.is_pair;
    query->is_near = true;
    query->test = in_meters || strcmp(name, "$nearSphere") == 0 ? GEO_CIRCLE : GEO_FLAT_CIRCLE;
    if (in_meters) query->unit = EARTH_RADIUS_METERS;
    else if (operand.type == BSON_ARRAY && bson_count(operand) == 3)
        query->most = read_distance(context, bson_get(operand, "2"), "a distance");
    const struct bson places[] = {operand, operators};
    for (size_t i = 0; i < ARRAY_COUNT(places); i++) {
        struct bson least = bson_get(places[i], "$minDistance"), most = bson_get(places[i], "$maxDistance");
        if (least.type != BSON_MISSING) query->least = read_distance(context, least, "$minDistance");
        if (most.type != BSON_MISSING) query->most = read_distance(context, most, "$maxDistance");
    }
}

static struct geo_point center_of(const struct geo_query *query) { return query->shape.chains[0].points[0]; }

struct geo_query *geo_query_parse(struct doc_context *context, struct bson operators, const char *name)
{
    struct geo_query *query = ARENA_NEW(&context->arena, struct geo_query);
    *query = (struct geo_query){strcmp(name, "$geoIntersects") == 0 ? GEO_INTERSECTS : GEO_WITHIN, .unit = 1,
                                .most = INFINITY};
    if (doc_name_in(name, "$near $nearSphere")) parse_near(context, operators, name, query);
    else parse_region(context, bson_get(operators, name), query);
    if (doc_ok(context) && query->test == GEO_CIRCLE && !geo_is_on_sphere(center_of(query)))
        doc_fail(context, DOC_BAD_VALUE, "longitude/latitude is out of bounds");
    return query;
}

/* ---- matching ---- */

/* The values at the path. An array that is no pair of numbers gives its elements. */
static struct doc_list locations(struct doc_context *context, struct bson document, const char *path)
{
    struct doc_list values = doc_path_values(context, document, path), found = {0};
    for (size_t i = 0; i < values.count && doc_poll(context); i++) {
        struct bson value = values.entries[i].value;
        if (value.type == BSON_ARRAY && !bson_is_number(bson_first(value).value))
            for (struct bson_field element = bson_fields(value); bson_next(&element) && doc_poll(context);)
                doc_list_add(context, &found, element.value);
        else if (!bson_is_nullish(value)) doc_list_add(context, &found, value);
    }
    return found;
}

struct box {
    double x_min, y_min, x_max, y_max;
};

static struct box box_of(const struct geometry *geometry)
{
    struct box box = {INFINITY, INFINITY, -INFINITY, -INFINITY};
    for (const struct geo_chain *chain = geometry->chains; chain < geometry->chains + geometry->count; chain++)
        for (const struct geo_point *point = chain->points; point < chain->points + chain->count; point++)
            box = (struct box){MIN(box.x_min, point->x), MIN(box.y_min, point->y), MAX(box.x_max, point->x),
                               MAX(box.y_max, point->y)};
    return box;
}

/* Counts the edges that a ray to the right crosses. */
static bool in_flat_polygon(struct doc_context *context, const struct geo_chain *corners, struct geo_point point)
{
    bool is_inside = false;
    for (size_t i = 0; i < corners->count && doc_poll_at(context, i); i++) {
        struct geo_point a = corners->points[i], b = corners->points[(i + 1) % corners->count];
        double side = (b.x - a.x) * (point.y - a.y) - (b.y - a.y) * (point.x - a.x);
        if (side == 0 && (point.x - a.x) * (point.x - b.x) <= 0 && (point.y - a.y) * (point.y - b.y) <= 0) return true;
        if ((a.y > point.y) != (b.y > point.y) && (side > 0) == (b.y > a.y)) is_inside = !is_inside;
    }
    return is_inside;
}

/* Infinity if the value does not match. Otherwise its distance if the query has one, and else 0. */
static double judge(struct doc_context *context, const struct geo_query *query, struct bson value)
{
    struct geometry geometry;
    if (geometry_read(context, value, false, &geometry) != NULL) return INFINITY;
    struct geo_point first = geometry.chains[0].points[0], center = center_of(query);
    if (query->test <= GEO_FLAT_CIRCLE ? !geometry_is_point(&geometry) : !geo_is_on_sphere(first)) return INFINITY;
    double distance = 0;
    bool holds = true;
    if (query->test == GEO_BOX) {
        struct box box = box_of(&query->shape);
        holds = first.x >= box.x_min && first.x <= box.x_max && first.y >= box.y_min && first.y <= box.y_max;
    } else if (query->test == GEO_FLAT_POLYGON) {
        holds = in_flat_polygon(context, query->shape.chains, first);
    } else if (query->test == GEO_FLAT_CIRCLE) {
        distance = sqrt((first.x - center.x) * (first.x - center.x) + (first.y - center.y) * (first.y - center.y));
    } else if (query->is_near) {
        distance = geometry_distance(context, &geometry, center.unit) * query->unit;
    } else if (query->test == GEO_CIRCLE) {
        holds = geometry_in_circle(context, &geometry, center.unit, query->most);
    } else {
        holds = (query->test == GEO_WITHIN ? geometry_within : geometry_intersects)(context, &geometry, &query->shape);
    }
    return holds && distance >= query->least && distance <= query->most ? distance : INFINITY;
}

double geo_query_distance(struct doc_context *context, const struct geo_query *query, struct bson document,
                          const char *path, struct bson *out_value)
{
    struct doc_list values = locations(context, document, path);
    double nearest = INFINITY;
    for (size_t i = 0; i < values.count && nearest != 0 && doc_poll(context); i++) {
        double distance = judge(context, query, values.entries[i].value);
        if (distance < nearest && out_value != NULL) *out_value = values.entries[i].value;
        nearest = fmin(nearest, distance);
    }
    return nearest;
}

bool geo_query_match(struct doc_context *context, const struct geo_query *query, struct bson document, const char *path)
{
    return geo_query_distance(context, query, document, path, NULL) != INFINITY;
}

/* ---- cells ---- */

struct grid {
    double least, most; /* on both axes */
    bool is_flat;
};

static struct grid grid_of(struct bson index, const char *path)
{
    struct bson least = bson_get(index, "min"), most = bson_get(index, "max");
    if (strcmp(bson_text(bson_get(bson_get(index, "key"), path)), "2d") != 0) return (struct grid){-180, 180};
    return (struct grid){least.type != BSON_MISSING ? bson_double(least) : -180,
                         most.type != BSON_MISSING ? bson_double(most) : 180, true};
}

/* It never falls as the coordinate rises, which is all that finding a point relies on. */
static uint32_t column(struct grid grid, double coordinate, int level)
{
    double place = ldexp((coordinate - grid.least) / (grid.most - grid.least), POINT_LEVEL);
    return (uint32_t)fmin(fmax(place, 0), (1 << POINT_LEVEL) - 1) >> (POINT_LEVEL - level);
}

/* The bits of the two columns in turn, then a one, and then zeros. */
static int64_t cell_number(uint32_t x, uint32_t y, int level)
{
    int64_t number = 0;
    for (int bit = level - 1; bit >= 0; bit--) number = number << 2 | (x >> bit & 1) << 1 | (y >> bit & 1);
    return (number << 1 | 1) << 2 * (POINT_LEVEL - level);
}

/* An edge stays between the meridians of its ends, and bulges toward a pole by less than their distance. A wide shape may hold a
 * pole or cross the date line. */
static struct box spherical_box(const struct geometry *geometry)
{
    struct box box = box_of(geometry);
    double width = box.x_max - box.x_min;
    if (width >= 90) return (struct box){-180, -90, 180, 90};
    return (struct box){box.x_min, box.y_min - width, box.x_max, box.y_max + width};
}

static int64_t cell_of(struct grid grid, const struct geometry *geometry)
{
    struct box box = spherical_box(geometry);
    int level = geometry_is_point(geometry) ? POINT_LEVEL : SHAPE_LEVEL_MAX;
    while (column(grid, box.x_min, level) != column(grid, box.x_max, level) ||
           column(grid, box.y_min, level) != column(grid, box.y_max, level))
        level -= SHAPE_LEVEL_STEP;
    return cell_number(column(grid, box.x_min, level), column(grid, box.y_min, level), level);
}

struct doc_list geo_cells(struct doc_context *context, struct bson index, struct bson document, const char *path)
{
    struct grid grid = grid_of(index, path);
    struct doc_list values = locations(context, document, path), cells = {0};
    for (size_t i = 0; i < values.count && doc_poll(context); i++) {
        struct geometry geometry;
        const char *problem = geometry_read(context, values.entries[i].value, true, &geometry);
        if (problem == NULL && grid.is_flat && !geometry.is_pair) problem = "a 2d index takes only pairs of numbers";
        if (problem == NULL) {
            struct geo_point first = geometry.chains[0].points[0];
            if (grid.is_flat ? MIN(first.x, first.y) < grid.least || MAX(first.x, first.y) > grid.most
                             : !geo_is_on_sphere(first))
                problem = "the point is out of bounds";
        }
        if (problem != NULL) doc_fail(context, DOC_BAD_GEO_KEY, "Can't extract geo keys from '%s': %s", path, problem);
        else doc_list_add(context, &cells, doc_wide(context, BSON_INT64, cell_of(grid, &geometry)));
    }
    return cells;
}

static struct box box_of_query(const struct geo_query *query)
{
    struct geo_point center = center_of(query);
    if (query->test < GEO_FLAT_CIRCLE) return box_of(&query->shape);
    if (query->test > GEO_CIRCLE) return spherical_box(&query->shape);
    double reach = query->test == GEO_CIRCLE ? query->most / query->unit * (180 / M_PI) : query->most, across = reach;
    if (query->test == GEO_CIRCLE)
        across = fabs(center.y) + reach >= 89
                     ? 360
                     : asin(sin(reach * (M_PI / 180)) / cos(center.y * (M_PI / 180))) * (180 / M_PI);
    return (struct box){center.x - across, center.y - reach, center.x + across, center.y + reach};
}

static void add_cells(struct doc_context *context, struct grid grid, struct box box, int level, bool with_parts,
                      struct doc_list *ranges)
{
    int64_t reach = with_parts ? (INT64_C(1) << 2 * (POINT_LEVEL - level)) - 1 : 0;
    for (uint32_t x = column(grid, box.x_min, level); x <= column(grid, box.x_max, level); x++) {
        for (uint32_t y = column(grid, box.y_min, level); y <= column(grid, box.y_max, level); y++) {
            doc_list_add(context, ranges, doc_wide(context, BSON_INT64, cell_number(x, y, level) - reach));
            doc_list_add(context, ranges, doc_wide(context, BSON_INT64, cell_number(x, y, level) + reach));
        }
    }
}

/* A few cells cover the box. A shape that reaches into it has a part of one of them, or a larger cell. */
static void cover(struct doc_context *context, struct grid grid, struct box box, struct doc_list *ranges)
{
    int level = POINT_LEVEL;
    while (column(grid, box.x_max, level) - column(grid, box.x_min, level) >= CELLS_ACROSS_MAX ||
           column(grid, box.y_max, level) - column(grid, box.y_min, level) >= CELLS_ACROSS_MAX)
        level--;
    add_cells(context, grid, box, level, true, ranges);
    for (int larger = 0; !grid.is_flat && larger < level && larger <= SHAPE_LEVEL_MAX; larger += SHAPE_LEVEL_STEP)
        add_cells(context, grid, box, larger, false, ranges);
}

struct doc_list geo_query_cells(struct doc_context *context, struct bson index, const char *path,
                                const struct geo_query *query)
{
    struct grid grid = grid_of(index, path);
    struct box box = box_of_query(query);
    struct doc_list ranges = {0};
    box = (struct box){box.x_min - MARGIN_DEGREES, box.y_min - MARGIN_DEGREES, box.x_max + MARGIN_DEGREES,
                       box.y_max + MARGIN_DEGREES};
    if (query->test >= GEO_CIRCLE &&
        (fabs(box.y_min) >= 90 || fabs(box.y_max) >= 90)) { /* all meridians meet at a pole */
        box.x_min = -180;
        box.x_max = 180;
    }
    cover(context, grid, box, &ranges);
    if (query->test < GEO_CIRCLE || box.x_max - box.x_min >= 360) return ranges;
    if (box.x_min < -180) cover(context, grid, (struct box){box.x_min + 360, box.y_min, 180, box.y_max}, &ranges);
    if (box.x_max > 180) cover(context, grid, (struct box){-180, box.y_min, box.x_max - 360, box.y_max}, &ranges);
    return ranges;
}
