/* plane.h - distances, crossings and containment of shapes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: every shape but a line and a circle is taken as a chain of edges, and a box or a polygon also as the area
 *          inside. So one algorithm serves all pairs of types. Coordinates are finite, but see the README.
 * Errors:  the functions with a context take quadratic time, and fail if the statement is cancelled. */
#ifndef CAIRN_SCALAR_GEOMETRY_PLANE_H
#define CAIRN_SCALAR_GEOMETRY_PLANE_H

#include "scalar/value/shape.h"

struct edge {
    struct point from, to;
};

/* Not of a box. A single point has one edge, of no length. */
size_t edge_count(struct shape shape);
struct edge edge_at(struct shape shape, size_t number);

double shape_slope(struct shape straight); /* of a line or an lseg; infinite if it is vertical */
/* Of two lines or lsegs. Parallel ones do not cross, even if they overlap. */
bool find_crossing(struct shape a, struct shape b, struct point *out);
bool shape_has_point(struct shape shape, struct point point); /* a closed path has the points inside it */
/* The point of `shape`, which is no circle, that is nearest to a point, a line or an lseg. */
struct point nearest_point(struct arena *arena, struct shape shape, struct shape to);

bool shapes_distance(struct sql_context *context, struct shape a, struct shape b, double *out);
bool paths_cross(struct sql_context *context, struct shape a, struct shape b, bool *out);
bool polygon_contains(struct sql_context *context, struct shape outer, struct shape inner, bool *out);

#endif
