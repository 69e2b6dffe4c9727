/* geometry.c - see geometry.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "document/value/geometry.h"

#include <math.h>

#define TOUCHING_RADIANS 1e-13

/* ---- vectors. Differences come first, so that near points lose no precision ---- */

static struct vector plus(struct vector a, struct vector b) { return (struct vector){a.x + b.x, a.y + b.y, a.z + b.z}; }

static struct vector scaled(struct vector a, double by) { return (struct vector){a.x * by, a.y * by, a.z * by}; }

static struct vector minus(struct vector a, struct vector b) { return plus(a, scaled(b, -1)); }

static double dot(struct vector a, struct vector b) { return a.x * b.x + a.y * b.y + a.z * b.z; }

static struct vector cross(struct vector a, struct vector b)
{
    return (struct vector){a.y * b.z - a.z * b.y, a.z * b.x - a.x * b.z, a.x * b.y - a.y * b.x};
}

static struct vector normalized(struct vector a) { return dot(a, a) > 0 ? scaled(a, 1 / sqrt(dot(a, a))) : a; }

static struct vector pole_of(struct vector a, struct vector b) { return normalized(cross(a, minus(b, a))); }

static double angle(struct vector a, struct vector b)
{
    struct vector across = cross(a, minus(b, a));
    return atan2(sqrt(dot(across, across)), dot(a, b));
}

static double distance_to_edge(struct vector from, struct vector a, struct vector b)
{
    struct vector pole = pole_of(a, b);
    bool is_beside = dot(cross(pole, a), minus(from, a)) > 0 && dot(cross(b, pole), minus(from, b)) > 0;
    return is_beside ? asin(fmin(1, fabs(dot(pole, minus(from, a))))) : fmin(angle(from, a), angle(from, b));
}

/* Whether each edge passes through the other. Edges that only touch do not. */
static bool edges_cross(struct vector a, struct vector b, struct vector c, struct vector d)
{
    struct vector first = pole_of(a, b), second = pole_of(c, d);
    double sides[] = {-dot(first, minus(c, a)), dot(first, minus(d, a)), -dot(second, minus(b, c)),
                      dot(second, minus(a, c))};
    for (size_t i = 0; i < ARRAY_COUNT(sides); i++)
        if (fabs(sides[i]) <= TOUCHING_RADIANS || (sides[i] > 0) != (sides[0] > 0)) return false;
    return true;
}

/* ---- reading ---- */

bool geo_read_pair(struct bson value, struct geo_point *out)
{
    struct bson_field field = bson_first(value);
    struct bson first = field.value;
    if (!bson_is_number(first) || !bson_next(&field) || !bson_is_number(field.value)) return false;
    double x = bson_double(first), y = bson_double(field.value), longitude = x * (M_PI / 180),
           latitude = y * (M_PI / 180);
    *out = (struct geo_point){x, y, {cos(longitude) * cos(latitude), sin(longitude) * cos(latitude), sin(latitude)}};
    return isfinite(x) && isfinite(y);
}

bool geo_is_on_sphere(struct geo_point point) { return fabs(point.x) <= 180 && fabs(point.y) <= 90; }

struct reading {
    struct doc_context *context;
    bool thoroughly;
    struct geometry *geometry;
};

static struct geo_chain *add_chain(struct reading *reading, enum chain_kind kind, size_t capacity)
{
    struct geometry *geometry = reading->geometry;
    struct arena *arena = &reading->context->arena;
    geometry->chains = arena_grow(arena, geometry->chains, geometry->count, sizeof *geometry->chains);
    geometry->chains[geometry->count] = (struct geo_chain){kind,
                                                           arena_alloc(arena, capacity * sizeof(struct geo_point))};
    return &geometry->chains[geometry->count++];
}

static bool same_point(struct geo_point a, struct geo_point b) { return a.x == b.x && a.y == b.y; }

static const char *add_point(struct geo_chain *chain, struct bson coordinates)
{
    struct geo_point point;
    if (!geo_read_pair(coordinates, &point)) return "a point must have numeric coordinates";
    if (!geo_is_on_sphere(point)) return "longitude/latitude is out of bounds";
    if (chain->count == 0 || !same_point(point, chain->points[chain->count - 1])) chain->points[chain->count++] = point;
    return NULL;
}

/* A run of a polygon's edges, and a box in space around them. Only runs whose boxes meet are searched for crossings. */
struct edge_run {
    struct vector low, high;
    const struct edge_run *halves; /* two; NULL for a single edge */
    size_t count;
    const struct geo_chain *ring; /* with `start`, of a single edge */
    const struct geo_point *start;
};

static struct edge_run run_of_edge(const struct geo_chain *ring, const struct geo_point *start)
{
    struct vector a = start[0].unit, b = start[1].unit, chord = minus(b, a);
    double bulge = dot(chord, chord) / 4 + TOUCHING_RADIANS; /* the arc is no farther than this from its chord */
    return (struct edge_run){{fmin(a.x, b.x) - bulge, fmin(a.y, b.y) - bulge, fmin(a.z, b.z) - bulge},
                             {fmax(a.x, b.x) + bulge, fmax(a.y, b.y) + bulge, fmax(a.z, b.z) + bulge},
                             NULL,
                             1,
                             ring,
                             start};
}

static struct edge_run join_runs(const struct edge_run *halves)
{
    const struct edge_run *a = &halves[0], *b = &halves[1];
    return (struct edge_run){{fmin(a->low.x, b->low.x), fmin(a->low.y, b->low.y), fmin(a->low.z, b->low.z)},
                             {fmax(a->high.x, b->high.x), fmax(a->high.y, b->high.y), fmax(a->high.z, b->high.z)},
                             halves,
                             a->count + b->count};
}

struct crossing_search {
    struct doc_context *context;
    size_t steps;
};

/* The two runs are the same, or have no edge in common. Different rings may share a vertex. */
static bool runs_cross(struct crossing_search *search, const struct edge_run *a, const struct edge_run *b)
{
    if (a->low.x > b->high.x || a->low.y > b->high.y || a->low.z > b->high.z || b->low.x > a->high.x ||
        b->low.y > a->high.y || b->low.z > a->high.z || !doc_ok(search->context) ||
        !doc_poll_at(search->context, search->steps++))
        return false;
    if (a->count < b->count) return runs_cross(search, b, a);
    if (a->halves == NULL)
        return a != b && ((a->ring == b->ring && same_point(*a->start, *b->start)) ||
                          edges_cross(a->start[0].unit, a->start[1].unit, b->start[0].unit, b->start[1].unit));
    if (a != b) return runs_cross(search, &a->halves[0], b) || runs_cross(search, &a->halves[1], b);
    return runs_cross(search, &a->halves[0], &a->halves[0]) || runs_cross(search, &a->halves[1], &a->halves[1]) ||
           runs_cross(search, &a->halves[0], &a->halves[1]);
}

static bool rings_cross(struct doc_context *context, const struct geo_chain *rings, size_t ring_count)
{
    struct arena_mark mark = arena_mark(&context->arena);
    size_t count = 0;
    for (size_t i = 0; i < ring_count; i++) count += rings[i].count - 1;
    struct edge_run *runs = arena_alloc(&context->arena, count * sizeof *runs), *next = runs;
    for (const struct geo_chain *ring = rings; ring < rings + ring_count && doc_poll(context); ring++)
        for (size_t i = 0; i + 1 < ring->count && doc_poll_at(context, i); i++)
            *next++ = run_of_edge(ring, &ring->points[i]);
    for (; count > 1 && doc_poll(context); count = (count + 1) / 2) {
        struct edge_run *joined = arena_alloc(&context->arena, (count + 1) / 2 * sizeof *runs);
        for (size_t i = 0; i < count && doc_poll_at(context, i / 2); i += 2)
            joined[i / 2] = i + 1 < count ? join_runs(&runs[i]) : runs[i];
        runs = joined;
    }
    bool crosses = doc_ok(context) && runs_cross(&(struct crossing_search){context}, runs, runs);
    arena_release(&context->arena, mark);
    return crosses;
}

static bool ring_encloses(struct doc_context *context, const struct geo_chain *ring, struct vector point);
static struct vector middle_of(const struct geo_chain *chain, size_t edge);

/* The first ring is the shell. */
static const char *check_polygon(struct doc_context *context, const struct geo_chain *rings, size_t count)
{
    if (rings_cross(context, rings, count))
        return "Loop is not valid: it crosses or touches itself, or crosses another";
    for (size_t i = 1; i < count && doc_poll(context); i++)
        if (!ring_encloses(context, rings, middle_of(&rings[i], 0)))
            return "Secondary loops not contained by first exterior loop";
    return NULL;
}

static const char *read_chain(struct reading *reading, enum chain_kind kind, struct bson coordinates)
{
    if (kind == CHAIN_POINT) return add_point(add_chain(reading, kind, 1), coordinates);
    if (coordinates.type != BSON_ARRAY) return "coordinates must be an array";
    struct geo_chain *chain = add_chain(reading, kind, bson_count(coordinates));
    for (struct bson_field point = bson_fields(coordinates); bson_next(&point) && doc_poll(reading->context);) {
        const char *problem = add_point(chain, point.value);
        if (problem != NULL) return problem;
    }
    if (kind == CHAIN_LINE) return chain->count >= 2 ? NULL : "a line must have at least 2 vertices";
    if (chain->count != 0 && !same_point(chain->points[0], chain->points[chain->count - 1]))
        return "Loop is not closed";
    return chain->count >= 4 ? NULL : "Loop must have at least 3 different vertices";
}

/* `depth` counts the arrays around each chain. */
static const char *read_chains(struct reading *reading, enum chain_kind kind, int depth, struct bson coordinates)
{
    if (depth == 0) return read_chain(reading, kind, coordinates);
    if (coordinates.type != BSON_ARRAY || bson_count(coordinates) == 0)
        return "coordinates must be an array that is not empty";
    const char *problem = NULL;
    size_t first = reading->geometry->count;
    for (struct bson_field part = bson_fields(coordinates);
         problem == NULL && bson_next(&part) && doc_poll(reading->context);) {
        problem = read_chains(reading, kind, depth - 1, part.value);
        if (kind == CHAIN_SHELL && depth == 1) kind = CHAIN_HOLE;
    }
    if (problem != NULL || kind != CHAIN_HOLE || !reading->thoroughly || !doc_ok(reading->context)) return problem;
    return check_polygon(reading->context, &reading->geometry->chains[first], reading->geometry->count - first);
}

static const char *read_geojson(struct reading *reading, struct bson value)
{
    static const struct {
        const char *name;
        enum chain_kind kind;
        int depth;
    } types[] = {{"Point", CHAIN_POINT, 0},          {"MultiPoint", CHAIN_POINT, 1}, {"LineString", CHAIN_LINE, 0},
                 {"MultiLineString", CHAIN_LINE, 1}, {"Polygon", CHAIN_SHELL, 1},    {"MultiPolygon", CHAIN_SHELL, 2}};
    const char *type = bson_text(bson_get(value, "type")),
               *system = bson_text(doc_path_get(value, "crs.properties.name"));
    if (bson_get(value, "crs").type != BSON_MISSING && !doc_name_in(system, "EPSG:4326 urn:ogc:def:crs:OGC:1.3:CRS84"))
        return "its coordinate reference system is not supported";
    for (size_t i = 0; i < ARRAY_COUNT(types); i++)
        if (strcmp(type, types[i].name) == 0)
            return read_chains(reading, types[i].kind, types[i].depth, bson_get(value, "coordinates"));
    if (strcmp(type, "GeometryCollection") != 0) return "unknown GeoJSON type";
    const char *problem = "a GeometryCollection must have geometries";
    for (struct bson_field part = bson_fields(bson_get(value, "geometries"));
         bson_next(&part) && doc_poll(reading->context);)
        if ((problem = read_geojson(reading, part.value)) != NULL) break;
    return problem;
}

const char *geometry_read(struct doc_context *context, struct bson value, bool thoroughly, struct geometry *out)
{
    struct reading reading = {context, thoroughly, out};
    struct geo_point pair;
    *out = (struct geometry){.is_pair = geo_read_pair(value, &pair)};
    if (!out->is_pair) {
        const char *problem = value.type == BSON_DOCUMENT ? read_geojson(&reading, value)
                                                          : "it is neither a pair of numbers nor GeoJSON";
        return problem == NULL && !doc_ok(context) ? "it was not read to its end" : problem;
    }
    struct geo_chain *chain = add_chain(&reading, CHAIN_POINT, 1);
    chain->points[chain->count++] = pair;
    return NULL;
}

bool geometry_is_point(const struct geometry *geometry)
{
    return geometry->count == 1 && geometry->chains[0].kind == CHAIN_POINT;
}

/* ---- relations ---- */

/* The triangles between the antipode and each edge add up to the area of the side on which the point does not lie. The point is
 * inside if that side is the larger one. */
static bool ring_encloses(struct doc_context *context, const struct geo_chain *ring, struct vector point)
{
    double area = 0;
    for (size_t i = 0; i + 1 < ring->count && doc_poll_at(context, i); i++) {
        struct vector a = minus(ring->points[i].unit, point), b = minus(ring->points[i + 1].unit, point);
        area += 2 * atan2(dot(point, cross(a, b)), dot(a, b));
    }
    return fabs(area) > 2 * M_PI;
}

/* For a point that is on no boundary. */
static bool encloses(struct doc_context *context, const struct geometry *geometry, struct vector point)
{
    bool is_inside = false;
    for (const struct geo_chain *chain = geometry->chains;
         chain < geometry->chains + geometry->count && doc_poll(context); chain++) {
        if (chain->kind == CHAIN_HOLE) is_inside = is_inside && !ring_encloses(context, chain, point);
        else if (is_inside) return true;
        else is_inside = chain->kind == CHAIN_SHELL && ring_encloses(context, chain, point);
    }
    return is_inside;
}

static double distance_to_chains(struct doc_context *context, const struct geometry *geometry, struct vector from)
{
    double least = INFINITY;
    for (const struct geo_chain *chain = geometry->chains;
         chain < geometry->chains + geometry->count && doc_poll(context); chain++) {
        if (chain->kind == CHAIN_POINT) least = fmin(least, angle(from, chain->points[0].unit));
        for (size_t i = 0; i + 1 < chain->count && doc_poll_at(context, i); i++)
            least = fmin(least, distance_to_edge(from, chain->points[i].unit, chain->points[i + 1].unit));
    }
    return least;
}

double geometry_distance(struct doc_context *context, const struct geometry *geometry, struct vector from)
{
    double distance = distance_to_chains(context, geometry, from);
    return distance <= TOUCHING_RADIANS || encloses(context, geometry, from) ? 0 : distance;
}

/* A circle that is smaller than a hemisphere is convex, so the vertices decide. Otherwise the rest of the sphere is such a circle. */
bool geometry_in_circle(struct doc_context *context, const struct geometry *geometry, struct vector center,
                        double radians)
{
    if (radians >= M_PI / 2) return geometry_distance(context, geometry, scaled(center, -1)) >= M_PI - radians;
    for (const struct geo_chain *chain = geometry->chains;
         chain < geometry->chains + geometry->count && doc_poll(context); chain++)
        for (size_t i = 0; i < chain->count && doc_poll_at(context, i); i++)
            if (angle(center, chain->points[i].unit) > radians) return false;
    return true;
}

static bool crosses_chains(struct doc_context *context, struct vector a, struct vector b,
                           const struct geometry *geometry)
{
    for (const struct geo_chain *chain = geometry->chains;
         chain < geometry->chains + geometry->count && doc_poll(context); chain++)
        for (size_t i = 0; i + 1 < chain->count && doc_poll_at(context, i); i++)
            if (edges_cross(a, b, chain->points[i].unit, chain->points[i + 1].unit)) return true;
    return false;
}

static struct vector middle_of(const struct geo_chain *chain, size_t edge)
{
    return normalized(plus(chain->points[edge].unit, chain->points[edge + 1].unit));
}

bool geometry_within(struct doc_context *context, const struct geometry *inner, const struct geometry *polygons)
{
    for (const struct geo_chain *chain = inner->chains; chain < inner->chains + inner->count; chain++) {
        for (size_t i = 0; i < chain->count && doc_poll(context); i++) {
            if (geometry_distance(context, polygons, chain->points[i].unit) != 0) return false;
            if (i + 1 < chain->count &&
                (geometry_distance(context, polygons, middle_of(chain, i)) != 0 ||
                 crosses_chains(context, chain->points[i].unit, chain->points[i + 1].unit, polygons)))
                return false;
        }
    }
    /* What is left is a hole that lies wholly inside. */
    for (const struct geo_chain *hole = polygons->chains; hole < polygons->chains + polygons->count; hole++)
        for (size_t i = 0; hole->kind == CHAIN_HOLE && i < hole->count && doc_poll(context); i++)
            if (encloses(context, inner, hole->points[i].unit) &&
                distance_to_chains(context, inner, hole->points[i].unit) > TOUCHING_RADIANS)
                return false;
    return true;
}

static bool reaches_into(struct doc_context *context, const struct geometry *a, const struct geometry *b, bool by_edges)
{
    for (const struct geo_chain *chain = a->chains; chain < a->chains + a->count; chain++)
        for (size_t i = 0; i < chain->count && doc_poll(context); i++)
            if (geometry_distance(context, b, chain->points[i].unit) == 0 ||
                (by_edges && i + 1 < chain->count &&
                 crosses_chains(context, chain->points[i].unit, chain->points[i + 1].unit, b)))
                return true;
    return false;
}

bool geometry_intersects(struct doc_context *context, const struct geometry *a, const struct geometry *b)
{
    return reaches_into(context, a, b, true) || (!geometry_is_point(a) && reaches_into(context, b, a, false));
}
