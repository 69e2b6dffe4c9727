/* geo.h - points on the Earth as scores of a sorted set, and the distances between them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a score interleaves 26 bits of latitude (even bits) with 26 of longitude, as in Redis. So a cell of the grid, at any
 *            level, is a range of scores. The Earth is a sphere.
 * Threading: pure. */
#ifndef CAIRN_WIRE_RESP_GEO_H
#define CAIRN_WIRE_RESP_GEO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define GEO_LATITUDE_MAX 85.05112878 /* of the Web Mercator projection */
#define GEO_RANGES_MAX   16

struct geo_point {
    double longitude, latitude; /* degrees */
};

/* A circle, or a box whose sides run along meridians and parallels. */
struct geo_shape {
    struct geo_point center;
    bool is_box;
    double half_width_m, half_height_m; /* of a circle, both are its radius */
};

struct geo_range {
    uint64_t first, end; /* scores */
};

bool geo_valid(struct geo_point p);
uint64_t geo_encode(struct geo_point p);
struct geo_point geo_decode(uint64_t score);          /* the middle of its cell */
void geo_hash_text(struct geo_point p, char out[11]); /* the standard geohash */
double geo_distance_m(struct geo_point a, struct geo_point b);
bool geo_contains(const struct geo_shape *s, struct geo_point p);
/* Ranges of scores, in rising order, that hold all points of the shape. Returns their number. */
size_t geo_cover(const struct geo_shape *s, struct geo_range out[GEO_RANGES_MAX]);

#endif
