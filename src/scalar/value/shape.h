/* shape.h - the geometric types: point, lseg, line, box, path, polygon and circle.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Format: a value is a list of doubles, little-endian: x and y of each point, and then a third number for two types.
 *
 *         | type          | numbers                                                |
 *         | point, lseg   | one point; two points                                  |
 *         | box           | the upper right corner, the lower left corner          |
 *         | path, polygon | one point or more; a closed path ends with the byte 1  |
 *         | circle        | the center, the radius                                 |
 *         | line          | A and B as a point, and C, of Ax + By + C = 0          | */
#ifndef CAIRN_SCALAR_VALUE_SHAPE_H
#define CAIRN_SCALAR_VALUE_SHAPE_H

#include <math.h>

#include "scalar/value/added_types.h"

struct point {
    double x, y;
};

struct shape {
    uint32_t type;
    struct point *points;
    size_t count;
    union {
        double radius;
        double constant; /* a line's C */
    };
    bool closed; /* of a path */
};

/* As in PostgreSQL, coordinates that differ by no more than this are equal. */
#define SHAPE_TOLERANCE 1e-6
static inline bool nearly_equal(double a, double b) { return a == b || fabs(a - b) <= SHAPE_TOLERANCE; }
static inline bool same_point(struct point a, struct point b)
{
    return nearly_equal(a.x, b.x) && nearly_equal(a.y, b.y);
}
static inline double point_distance(struct point a, struct point b) { return hypot(a.x - b.x, a.y - b.y); }

struct bounds {
    struct point high, low;
};

struct shape shape_of(struct arena *arena, uint32_t type, struct value value); /* the points are a copy */
struct value shape_value(struct arena *arena, struct shape shape); /* a box may have any two opposite corners */
struct bounds shape_bounds(struct shape shape);                    /* not of a line */
struct point shape_center(struct shape shape);                     /* the mean of its points */
double slope_between(struct point a, struct point b);
struct shape line_through(struct point a, struct point b, struct point *storage);
struct shape polygon_of_box(struct arena *arena, struct shape box);
bool polygon_of_circle(struct sql_context *context, struct shape circle, int64_t corners, struct value *out);

#endif
