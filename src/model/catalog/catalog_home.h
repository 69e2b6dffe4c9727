/* catalog_home.h - the homes of tables and of key ranges, and what the cluster's regions offer.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a table's home is in its definition. The ranges of all tables are one object of the catalog. From cluster version 3.
 * Row:        CATALOG_KIND_HOMES: epoch u64 | lp (table u32 | its list of ranges lp)…
 * Ops:        CATALOG_HOMES         table u32 | the list that it must have lp | its new list lp. The result is the catalog's epoch,
 *                                   negated if it has another list.
 *             CATALOG_HOMED_CREATE  a list lp | the body of CATALOG_TABLE_CREATE.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_HOME_H
#define CAIRN_MODEL_CATALOG_HOME_H

#include "model/catalog/catalog.h"

#define CATALOG_HOMES_BYTES_MAX (256u << 10) /* of all lists together */
#define CATALOG_REGIONS_MAX     32u          /* further ones can't be a home, and get no replica of what has one */

/* With what it inherits. t may be NULL. */
struct home catalog_table_home(const struct catalog *c, const struct catalog_table *t);
/* The table's list of ranges (table/home.h), without what they inherit. Borrowed from c. */
struct bytes catalog_home_ranges(const struct catalog *c, uint32_t table);
/* The home of a key, with what it inherits. */
struct home catalog_home_at(const struct catalog *c, const struct catalog_table *t, const struct point *at);
/* Does the home change there? Then the partitions on both sides stay apart. */
bool catalog_home_border(const struct catalog *c, const struct catalog_table *t, const struct point *at);
/* Such a point within the partition, of several the middle one. False: there is none. */
bool catalog_home_border_within(const struct catalog *c, const struct catalog_table *t,
                                const struct catalog_partition *p, struct point *out);

/* Of the nodes that are neither drained nor removed, whether they answer or not. */
struct catalog_region {
    const char *name;      /* borrowed from the catalog */
    unsigned nodes, zones; /* a node without a zone counts as one */
};
struct catalog_regions {
    unsigned count;
    struct catalog_region at[CATALOG_REGIONS_MAX]; /* by name */
};
/* without_node: 0, or one that is to leave. */
void catalog_regions(const struct catalog *c, uint64_t without_node, struct catalog_regions *out);
int catalog_region_index(const struct catalog_regions *regions, const char *name); /* -1: there is none */

/* How many voters data with this home gets, if its table asks for so many replicas. 0: the home places nothing. */
unsigned home_voters(const struct catalog_regions *regions, const struct home *home, unsigned replicas);
/* Can these nodes meet the goal? ST_DENIED says what they lack. */
enum status home_check(const struct catalog_regions *regions, const struct home *home, unsigned replicas,
                       struct error *err);

/* A table with ranges is shared, and may have been given more replicas for the sake of other keys. A range gets as many if its
 * regions have the nodes, and else three. */
unsigned home_range_replicas(const struct catalog_regions *regions, const struct home *home, unsigned of_table);
/* home_check of the table and of each of its ranges. */
enum status catalog_check_homes(const struct catalog *c, const struct catalog_table *t,
                                const struct catalog_regions *regions, struct error *err);

/* Between two regions, as a node of one of them last noted it in a setting. 0: none has. */
uint64_t catalog_round_trip_us(const struct catalog *c, const char *a, const char *b);
void catalog_op_round_trip(struct buf *out, const char *a, const char *b, uint64_t us); /* a body of CATALOG_SETTING */

void catalog_op_homes(struct buf *out, uint32_t table, struct bytes expected, struct bytes wanted);

#endif
