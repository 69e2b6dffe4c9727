/* geo.c - points on the Earth as scores, and the distances between them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/cmd/geo.h"

#include <math.h>
#include <stdlib.h>

#include "base/status.h"

#define BITS           26
#define CELLS          (1 << BITS)
#define EARTH_RADIUS_M 6372797.560856
#define RADIANS        (M_PI / 180)

bool geo_valid(struct geo_point p) { return fabs(p.longitude) <= 180 && fabs(p.latitude) <= GEO_LATITUDE_MAX; }

static uint64_t interleave(uint64_t row, uint64_t column)
{
    uint64_t bits = 0;
    for (unsigned i = 0; i < BITS; i++) bits |= (row >> i & 1) << 2 * i | (column >> i & 1) << (2 * i + 1);
    return bits;
}

/* The cell of an angle on an axis from -limit to limit; it may lie beyond the ends. */
static int64_t cell_of(double angle, double limit) { return (int64_t)floor((angle + limit) / (2 * limit) * CELLS); }

static uint64_t clamped_cell(double angle, double limit)
{
    return (uint64_t)MIN(MAX(cell_of(angle, limit), 0), CELLS - 1);
}

uint64_t geo_encode(struct geo_point p)
{
    return interleave(clamped_cell(p.latitude, GEO_LATITUDE_MAX), clamped_cell(p.longitude, 180));
}

static double middle_of(uint64_t even_bits, double limit)
{
    double cell = 0;
    for (int i = BITS - 1; i >= 0; i--) cell = 2 * cell + (double)(even_bits >> 2 * i & 1);
    return ((-limit + cell / CELLS * (2 * limit)) + (-limit + (cell + 1) / CELLS * (2 * limit))) / 2;
}

struct geo_point geo_decode(uint64_t score)
{
    return (struct geo_point){middle_of(score >> 1, 180), middle_of(score, GEO_LATITUDE_MAX)};
}

void geo_hash_text(struct geo_point p, char out[11])
{
    uint64_t bits = interleave(clamped_cell(p.latitude, 90), clamped_cell(p.longitude, 180));
    for (int i = 0; i < 10; i++) out[i] = "0123456789bcdefghjkmnpqrstuvwxyz"[bits >> (2 * BITS - 5 * (i + 1)) & 31];
    out[10] = '0';
}

/* The haversine formula. */
double geo_distance_m(struct geo_point a, struct geo_point b)
{
    double north = sin((b.latitude * RADIANS - a.latitude * RADIANS) / 2);
    double east = sin((b.longitude * RADIANS - a.longitude * RADIANS) / 2);
    double haversine = north * north + cos(a.latitude * RADIANS) * cos(b.latitude * RADIANS) * east * east;
    return 2 * EARTH_RADIUS_M * asin(sqrt(MIN(haversine, 1)));
}

bool geo_contains(const struct geo_shape *s, struct geo_point p)
{
    if (!s->is_box) return geo_distance_m(s->center, p) <= s->half_width_m;
    return EARTH_RADIUS_M * fabs(p.latitude - s->center.latitude) * RADIANS <= s->half_height_m &&
           geo_distance_m((struct geo_point){s->center.longitude, p.latitude}, p) <= s->half_width_m;
}

static int by_first(const void *a, const void *b)
{
    uint64_t x = ((const struct geo_range *)a)->first, y = ((const struct geo_range *)b)->first;
    return (x > y) - (x < y);
}

size_t geo_cover(const struct geo_shape *s, struct geo_range out[GEO_RANGES_MAX])
{
    const double margin = 1e-6; /* degrees, against rounding */
    double north = MIN(s->half_height_m / EARTH_RADIUS_M / RADIANS, 180) + margin;
    /* Meridians are closest at the edge that is nearest to a pole, and the haversine formula bounds the longitude there. */
    double polar = MIN(fabs(s->center.latitude) + north, GEO_LATITUDE_MAX);
    double sine = sin(MIN(s->half_width_m / EARTH_RADIUS_M, M_PI) / 2) / cos(polar * RADIANS);
    double east = (sine < 1 ? 2 * asin(sine) / RADIANS : 180) + margin;
    uint64_t bottom = clamped_cell(s->center.latitude - north, GEO_LATITUDE_MAX);
    uint64_t top = clamped_cell(s->center.latitude + north, GEO_LATITUDE_MAX);
    /* One turn is added, so that a box across the 180th meridian has rising columns. */
    uint64_t left = (uint64_t)(cell_of(s->center.longitude - east, 180) + CELLS);
    uint64_t right = (uint64_t)(cell_of(s->center.longitude + east, 180) + CELLS);
    unsigned shift = 0;
    while (((top >> shift) - (bottom >> shift) + 1) * ((right >> shift) - (left >> shift) + 1) > GEO_RANGES_MAX)
        shift++;
    size_t count = 0, merged = 0;
    for (uint64_t row = bottom >> shift; row <= top >> shift; row++) {
        for (uint64_t column = left >> shift; column <= right >> shift; column++) {
            uint64_t first = interleave(row << shift, (column << shift) % CELLS);
            out[count++] = (struct geo_range){first, first + (1ull << 2 * shift)};
        }
    }
    qsort(out, count, sizeof *out, by_first);
    for (size_t i = 1; i < count; i++) {
        if (out[i].first <= out[merged].end) out[merged].end = out[i].end;
        else out[++merged] = out[i];
    }
    return merged + 1;
}
