/* geo_query.h - the operators $geoWithin, $geoIntersects, $near and $nearSphere, and the keys of 2d and 2dsphere indexes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    both kinds of index divide a square of coordinates into quarters, again and again. A shape's key is the number of a
 *             cell that holds all of it. The numbers of a cell's parts lie around its own, so they make one range.
 * Invariants: indexes store the cells, so what a value gives must not change. It takes no trigonometry, whose last digit could. */
#ifndef CAIRN_DOCUMENT_LANGUAGE_GEO_QUERY_H
#define CAIRN_DOCUMENT_LANGUAGE_GEO_QUERY_H

#include "document/value/geometry.h"

#define GEO_OPERATORS "$geoWithin $within $geoIntersects $near $nearSphere"

enum geo_test { GEO_BOX, GEO_FLAT_POLYGON, GEO_FLAT_CIRCLE, GEO_CIRCLE, GEO_WITHIN, GEO_INTERSECTS };

struct geo_query {
    enum geo_test test;
    struct geometry shape; /* for a circle, its center */
    bool is_near;       /* a circle whose matches are sorted by their distance, which is that of their nearest point */
    double unit;        /* of the distances, in those of the plane or in radians: 1, or a meter */
    double least, most; /* distances from the center */
};

/* `operators` holds the operator of this name, and perhaps $minDistance and $maxDistance. */
struct geo_query *geo_query_parse(struct doc_context *context, struct bson operators, const char *name);
bool geo_query_match(struct doc_context *context, const struct geo_query *query, struct bson document,
                     const char *path);
/* For a query that is near: the distance of the nearest value that matches, or infinity. `out_value` may be NULL. */
double geo_query_distance(struct doc_context *context, const struct geo_query *query, struct bson document,
                          const char *path, struct bson *out_value);

/* The cells of a document's values, as longs. `index` is a definition. Fails on a value that the index can't hold. */
struct doc_list geo_cells(struct doc_context *context, struct bson index, struct bson document, const char *path);
/* Every match has a cell in one of the ranges. They are pairs of longs, the first and the last of each. */
struct doc_list geo_query_cells(struct doc_context *context, struct bson index, const char *path,
                                const struct geo_query *query);

#endif
