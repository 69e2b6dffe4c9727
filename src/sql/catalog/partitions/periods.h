/* periods.h - divides time into the periods of the option partition_every.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a *key* is a value of a date, timestamp or timestamptz column, in microseconds. A *time* is a timestamptz. Periods of
 *            months and days follow the calendar of a time zone, so a day may have 23 hours. Shorter periods all have one length.
 *            Months count from January 2000, weeks from a Monday, and all others from the midnight that began 2000 in the zone.
 * Threading: pure. */
#ifndef CAIRN_SQL_CATALOG_PARTITIONS_PERIODS_H
#define CAIRN_SQL_CATALOG_PARTITIONS_PERIODS_H

#include "scalar/value/datetime.h"

/* How the values of one column relate to time. */
struct time_scale {
    uint32_t type;
    struct time_zone zone; /* in which dates and timestamps without a zone are meant */
};

struct period {
    int64_t lo, hi; /* keys; lo is in it, hi is not */
};

bool type_is_time_scale(uint32_t type);
/* Whether periods are made for this key: it lies in the years 1000 to 9000. */
bool key_has_period(int64_t key);

/* These four leave an infinity as it is. A date is rounded up. */
int64_t key_of_value(uint32_t type, struct value value);
struct value value_of_key(uint32_t type, int64_t key);
int64_t key_at_time(const struct time_scale *scale, int64_t time);
int64_t time_of_key(const struct time_scale *scale, int64_t key);
/* time + sign * span, by the zone's calendar. Beyond the range of timestamps it is an infinity. */
int64_t time_add(const struct time_scale *scale, int64_t time, struct interval span, int sign);

/* `every` has exactly one positive field, and key_has_period(key). */
struct period period_at(const struct time_scale *scale, struct interval every, int64_t key);
/* Writes "p20270108" or the like, as exactly as `every` needs. */
enum { PERIOD_LABEL_BYTES = 32 };
void period_label(const struct time_scale *scale, struct interval every, int64_t key, char out[PERIOD_LABEL_BYTES]);

#endif
