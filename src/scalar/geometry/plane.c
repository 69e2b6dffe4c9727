/* plane.c - distances, crossings and containment of shapes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/geometry/plane.h"

#include <stdlib.h>

enum { WORK_PER_EDGE = 128 };

size_t edge_count(struct shape shape)
{
    return shape.type == TYPE_POLYGON || shape.closed || shape.count == 1 ? shape.count : shape.count - 1;
}

struct edge edge_at(struct shape shape, size_t number)
{
    return (struct edge){shape.points[number], shape.points[number + 1 < shape.count ? number + 1 : 0]};
}

static struct shape edge_shape(struct edge edge, struct point storage[2])
{
    storage[0] = edge.from;
    storage[1] = edge.to;
    return (struct shape){TYPE_LSEG, storage, 2};
}

static struct point along(struct edge edge, double fraction)
{
    if (fraction >= 1) return edge.to;
    return (struct point){edge.from.x + fraction * (edge.to.x - edge.from.x),
                          edge.from.y + fraction * (edge.to.y - edge.from.y)};
}

/* How far along the edge its point lies that is nearest to `point`, from 0 to 1. */
static double fraction_of(struct edge edge, struct point point)
{
    double dx = edge.to.x - edge.from.x, dy = edge.to.y - edge.from.y, square = dx * dx + dy * dy;
    return square == 0 ? 0 : fmin(1, fmax(0, ((point.x - edge.from.x) * dx + (point.y - edge.from.y) * dy) / square));
}

static double line_at(struct shape line, struct point point)
{
    return line.points->x * point.x + line.points->y * point.y + line.constant;
}

/* The point of a line, an lseg or a point that is nearest to `point`. */
static struct point project(struct shape straight, struct point point)
{
    if (straight.type != TYPE_LINE) return along(edge_at(straight, 0), fraction_of(edge_at(straight, 0), point));
    struct point normal = straight.points[0];
    double steps = line_at(straight, point) / (normal.x * normal.x + normal.y * normal.y);
    return (struct point){point.x - steps * normal.x, point.y - steps * normal.y};
}

static double distance_to(struct shape straight, struct point point)
{
    return point_distance(project(straight, point), point);
}

double shape_slope(struct shape straight)
{
    struct point first = straight.points[0];
    if (straight.type != TYPE_LINE) return slope_between(first, straight.points[1]);
    return nearly_equal(first.x, 0) ? 0 : nearly_equal(first.y, 0) ? INFINITY : -first.x / first.y;
}

static struct shape extended(struct shape straight, struct point *storage)
{
    return straight.type == TYPE_LINE ? straight : line_through(straight.points[0], straight.points[1], storage);
}

bool find_crossing(struct shape a, struct shape b, struct point *out)
{
    if (nearly_equal(shape_slope(a), shape_slope(b))) return false;
    struct point storage[2];
    struct shape first = extended(a, &storage[0]), second = extended(b, &storage[1]);
    struct point p = first.points[0], q = second.points[0];
    double determinant = p.x * q.y - q.x * p.y;
    /* Adding 0 turns -0 into 0. */
    *out = (struct point){(p.y * second.constant - q.y * first.constant) / determinant + 0.0,
                          (q.x * first.constant - p.x * second.constant) / determinant + 0.0};
    return (a.type == TYPE_LINE || distance_to(a, *out) <= SHAPE_TOLERANCE) &&
           (b.type == TYPE_LINE || distance_to(b, *out) <= SHAPE_TOLERANCE);
}

/* A point is inside if the edges wind around it. */
static bool ring_has_point(struct shape ring, struct point point)
{
    int64_t windings = 0;
    for (size_t i = 0; i < ring.count; i++) {
        struct edge edge = edge_at(ring, i);
        double side = (edge.to.x - edge.from.x) * (point.y - edge.from.y) -
                      (point.x - edge.from.x) * (edge.to.y - edge.from.y);
        if (same_point(along(edge, fraction_of(edge, point)), point)) return true;
        if (edge.from.y <= point.y && edge.to.y > point.y && side > 0) windings++;
        if (edge.from.y > point.y && edge.to.y <= point.y && side < 0) windings--;
    }
    return windings != 0;
}

bool shape_has_point(struct shape shape, struct point point)
{
    const struct point *own = shape.points;
    if (shape.type == TYPE_LINE) return nearly_equal(line_at(shape, point), 0);
    if (shape.type == TYPE_CIRCLE) return point_distance(own[0], point) <= shape.radius;
    if (shape.type == TYPE_BOX)
        return point.x <= own[0].x && point.x >= own[1].x && point.y <= own[0].y && point.y >= own[1].y;
    if (shape.type == TYPE_POLYGON || shape.closed) return ring_has_point(shape, point);
    for (size_t i = 0; i + 1 < shape.count; i++)
        if (nearly_equal(point_distance(own[i], point) + point_distance(point, own[i + 1]),
                         point_distance(own[i], own[i + 1])))
            return true;
    return false;
}

struct nearest {
    struct point point;
    double distance;
};

static void consider(struct nearest *best, struct point point, struct shape to)
{
    double distance = distance_to(to, point);
    if (distance < best->distance) *best = (struct nearest){point, distance};
}

/* Unless two straight shapes cross, they are nearest at an end of one. */
static struct nearest nearest_on_edges(struct shape shape, struct shape to)
{
    struct nearest best = {shape.points[0], INFINITY};
    for (size_t i = 0; i < edge_count(shape); i++) {
        struct point ends[2], crossing;
        struct shape edge = edge_shape(edge_at(shape, i), ends);
        if (to.type != TYPE_POINT && find_crossing(edge, to, &crossing)) return (struct nearest){crossing, 0};
        for (size_t k = 0; to.type != TYPE_LINE && k < to.count; k++) consider(&best, project(edge, to.points[k]), to);
        for (size_t k = 0; to.type != TYPE_POINT && k < 2; k++) consider(&best, ends[k], to);
    }
    return best;
}

struct point nearest_point(struct arena *arena, struct shape shape, struct shape to)
{
    if (shape.type == TYPE_LINE) return project(shape, to.points[0]);
    if (shape.type != TYPE_BOX) return nearest_on_edges(shape, to).point;
    struct nearest best = nearest_on_edges(polygon_of_box(arena, shape), to);
    return best.distance == 0 || shape_has_point(shape, to.points[0]) ? project(to, shape_center(shape)) : best.point;
}

static bool encloses_start(struct shape shape, struct shape other)
{
    return shape.type == TYPE_POLYGON && ring_has_point(shape, other.points[0]);
}

/* A circle becomes its center, and a box a polygon. */
static struct shape simplified(struct arena *arena, struct shape shape, double *radii)
{
    if (shape.type != TYPE_CIRCLE) return shape.type == TYPE_BOX ? polygon_of_box(arena, shape) : shape;
    *radii += shape.radius;
    return (struct shape){TYPE_POINT, shape.points, 1};
}

bool shapes_distance(struct sql_context *context, struct shape a, struct shape b, double *out)
{
    double radii = 0, distance = INFINITY;
    struct point ends[2];
    a = simplified(context->arena, a, &radii);
    b = simplified(context->arena, b, &radii);
    if (a.type == TYPE_LINE && b.type == TYPE_LINE) {
        distance = find_crossing(a, b, ends) ? 0 : distance_to(a, project(b, (struct point){0}));
    } else if (a.type == TYPE_LINE || b.type == TYPE_LINE) {
        distance = (a.type == TYPE_LINE ? nearest_on_edges(b, a) : nearest_on_edges(a, b)).distance;
    } else if (encloses_start(a, b) || encloses_start(b, a)) {
        distance = 0;
    } else if (a.type == TYPE_POINT || b.type == TYPE_POINT) {
        distance = (a.type == TYPE_POINT ? nearest_on_edges(b, a) : nearest_on_edges(a, b)).distance;
    } else {
        for (size_t i = 0; i < edge_count(b) && distance > 0; i++) {
            if (!sql_work(context, a.count * WORK_PER_EDGE)) return false;
            distance = fmin(distance, nearest_on_edges(a, edge_shape(edge_at(b, i), ends)).distance);
        }
    }
    *out = fmax(0, distance - radii);
    return true;
}

static bool edges_cross(struct edge a, struct edge b, struct point *out)
{
    struct point ends[2][2];
    return find_crossing(edge_shape(a, ends[0]), edge_shape(b, ends[1]), out);
}

bool paths_cross(struct sql_context *context, struct shape a, struct shape b, bool *out)
{
    struct point crossing;
    *out = false;
    for (size_t i = 0; i < edge_count(a) && !*out; i++) {
        if (!sql_work(context, b.count * WORK_PER_EDGE)) return false;
        for (size_t k = 0; k < edge_count(b) && !*out; k++) *out = edges_cross(edge_at(a, i), edge_at(b, k), &crossing);
    }
    return true;
}

static int by_size(const void *a, const void *b)
{
    return (*(const double *)a > *(const double *)b) - (*(const double *)a < *(const double *)b);
}

/* The outer edges cut an inner edge into pieces, each of which is wholly inside or wholly outside. */
bool polygon_contains(struct sql_context *context, struct shape outer, struct shape inner, bool *out)
{
    double *cuts = ARENA_ARRAY(context->arena, double, outer.count + 2);
    *out = true;
    for (size_t i = 0; i < inner.count && *out; i++) {
        struct edge edge = edge_at(inner, i);
        struct point crossing;
        size_t count = 0;
        cuts[count++] = 0;
        cuts[count++] = 1;
        for (size_t k = 0; k < outer.count; k++)
            if (edges_cross(edge, edge_at(outer, k), &crossing)) cuts[count++] = fraction_of(edge, crossing);
        qsort(cuts, count, sizeof *cuts, by_size);
        for (size_t k = 1; k < count && *out; k++) {
            if (!sql_work(context, outer.count * WORK_PER_EDGE)) return false;
            *out = ring_has_point(outer, along(edge, (cuts[k - 1] + cuts[k]) / 2));
        }
    }
    return true;
}
