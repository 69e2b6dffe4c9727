/* geometry.h - GeoJSON and coordinate pairs, on a sphere: reading them, distances, and how two of them lie.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an edge is the shorter arc of a great circle, and a ring encloses the smaller of its two sides. A point on a
 *            boundary is inside.
 * Ownership: results live in the context's arena. Long computations poll, and mean nothing after an error. */
#ifndef CAIRN_DOCUMENT_VALUE_GEOMETRY_H
#define CAIRN_DOCUMENT_VALUE_GEOMETRY_H

#include "document/value/document.h"

struct vector {
    double x, y, z;
};

struct geo_point {
    double x, y;        /* longitude and latitude in degrees, or coordinates in a plane */
    struct vector unit; /* on the sphere */
};

enum chain_kind { CHAIN_POINT, CHAIN_LINE, CHAIN_SHELL, CHAIN_HOLE /* of the last shell before it */ };

/* The last point of a ring repeats its first. */
struct geo_chain {
    enum chain_kind kind;
    struct geo_point *points;
    size_t count;
};

struct geometry {
    struct geo_chain *chains;
    size_t count;
    bool is_pair; /* a bare pair of coordinates, which need not lie on the sphere */
};

/* An array or a document that begins with two finite numbers. */
bool geo_read_pair(struct bson value, struct geo_point *out);
bool geo_is_on_sphere(struct geo_point point);
/* A pair or GeoJSON. Returns NULL, or else why the value is neither. `thoroughly` also looks for rings that cross themselves. */
const char *geometry_read(struct doc_context *context, struct bson value, bool thoroughly, struct geometry *out);
bool geometry_is_point(const struct geometry *geometry);

double geometry_distance(struct doc_context *context, const struct geometry *geometry,
                         struct vector from); /* in radians */
bool geometry_in_circle(struct doc_context *context, const struct geometry *geometry, struct vector center,
                        double radians);
bool geometry_within(struct doc_context *context, const struct geometry *inner, const struct geometry *polygons);
bool geometry_intersects(struct doc_context *context, const struct geometry *a, const struct geometry *b);

#endif
