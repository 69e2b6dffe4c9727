/* home.h - where data lives, and what it must survive.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the value that tables and key ranges have (src/cluster/plan/README.md). A field that is zero is inherited: a range
 *            takes it from its table, and the internal table "x.y" from "x".
 * Errors:    ST_INVALID: no such value. The home is then as it was.
 * Threading: pure. */
#ifndef CAIRN_TABLE_HOME_H
#define CAIRN_TABLE_HOME_H

#include "base/bytes.h"
#include "base/status.h"

#define HOME_REGION_MAX 31u

/* The values of both enums are stored. */
enum survival {
    SURVIVE_UNSET,  /* with a region, as SURVIVE_ZONE */
    SURVIVE_ZONE,   /* all voters are at home */
    SURVIVE_REGION, /* no region has half of the voters */
};
enum read_replicas {
    READ_REPLICAS_UNSET,
    READ_REPLICAS_NONE,
    READ_REPLICAS_EVERY_REGION, /* a region without a voter has a learner */
    READ_REPLICAS_GLOBAL,       /* placed likewise, for a table whose strong reads are local in each region */
};

struct home {
    char region[HOME_REGION_MAX + 1]; /* of the leaders */
    uint8_t survive;                  /* enum survival */
    uint8_t read_replicas;            /* enum read_replicas */
};

static inline bool home_is_set(const struct home *h)
{
    return h->region[0] != 0 || h->survive != SURVIVE_UNSET || h->read_replicas != READ_REPLICAS_UNSET;
}
static inline bool home_in_every_region(const struct home *h) { return h->read_replicas >= READ_REPLICAS_EVERY_REGION; }
bool home_equal(const struct home *a, const struct home *b);
void home_inherit(struct home *h, const struct home *from);

/* As people write them. "default" or the empty text unsets the field. */
enum home_field { HOME_FIELD_REGION, HOME_FIELD_SURVIVE, HOME_FIELD_READ_REPLICAS, HOME_FIELD_COUNT };
enum status home_set(struct home *h, enum home_field field, const char *text, struct error *err);
const char *home_show(const struct home *h, enum home_field field); /* borrowed from h */

/* region lp | survive u8 | read_replicas u8 */
void home_encode(const struct home *h, struct buf *out);
bool home_decode(struct reader *r, struct home *out);

/* Keys of an ordered table with a home of their own. A list of them is encoded one after another, rising and without overlap. */
struct home_range {
    struct bytes lo, hi; /* [lo, hi), each of at most POINT_UNIT_MAX bytes; an empty hi is the end of the table */
    struct home home;
};
void home_range_put(const struct home_range *range, struct buf *list); /* lo lp | hi lp | home */
bool home_range_next(struct reader *list, struct home_range *out);     /* false at the end; the keys are borrowed */
bool home_ranges_valid(struct bytes list);

#endif
