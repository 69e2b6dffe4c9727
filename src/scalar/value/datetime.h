/* datetime.h - dates, times, timestamps, intervals and time zones.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: the calendar is the proleptic Gregorian one, with a year 0 for 1 BC. A date counts days, and a timestamp
 *          microseconds, from 2000-01-01; a timestamp with time zone does so in UTC. Output is in the ISO style
 *          (text_style.h has the others), and an ambiguous date is read in the order of the context's style. */
#ifndef CAIRN_SCALAR_VALUE_DATETIME_H
#define CAIRN_SCALAR_VALUE_DATETIME_H

#include "scalar/value/value.h"

#define SECOND_US                INT64_C(1000000)
#define MINUTE_US                (60 * SECOND_US)
#define HOUR_US                  (60 * MINUTE_US)
#define DAY_US                   (24 * HOUR_US)

#define JULIAN_DAY_OF_EPOCH      2451545
#define DATE_INFINITY            INT32_MAX
#define DATE_MINUS_INFINITY      INT32_MIN
#define TIMESTAMP_INFINITY       INT64_MAX
#define TIMESTAMP_MINUS_INFINITY INT64_MIN

static inline bool date_is_finite(int64_t date) { return date != DATE_INFINITY && date != DATE_MINUS_INFINITY; }
static inline bool timestamp_is_finite(int64_t t) { return t != TIMESTAMP_INFINITY && t != TIMESTAMP_MINUS_INFINITY; }
static inline int64_t floor_divide(int64_t a, int64_t b) { return a / b - (a % b < 0); } /* b is positive */
static inline int64_t floor_modulo(int64_t a, int64_t b) { return a % b + (a % b < 0 ? b : 0); }

/* ---- the calendar (datetime.c) ---- */

struct civil {
    int year, month, day;
    int64_t time_us; /* since midnight */
};

extern const char *const month_names[12];
extern const char *const weekday_names[7]; /* from Sunday */

int days_in_month(int64_t year, int month);
int64_t date_of(int64_t year, int month, int64_t day);
struct civil civil_of_date(int64_t date);
struct civil civil_of_timestamp(int64_t timestamp);
static inline int date_weekday(int64_t date) { return (int)floor_modulo(date + 6, 7); } /* 0 is Sunday */
int date_iso_week(int64_t date, int *out_iso_year);
int64_t date_of_iso_week(int iso_year, int week); /* its Monday */

/* These fail with 22008 outside PostgreSQL's range. */
bool date_result(struct sql_context *context, int64_t date, struct value *out);
bool timestamp_result(struct sql_context *context, __int128 timestamp, struct value *out);
bool timestamp_of_civil(struct sql_context *context, struct civil civil, struct value *out);
bool timestamp_of_date(struct sql_context *context, int64_t date, struct value *out);
/* Between UTC and the clock in a zone; an infinity stays as it is. */
bool timestamp_to_local(struct sql_context *context, const struct time_zone *zone, int64_t utc, struct value *out);
bool timestamp_to_utc(struct sql_context *context, const struct time_zone *zone, int64_t local, struct value *out);
int64_t round_to_precision(int64_t microseconds, int32_t precision);

/* A time with time zone is packed into one integer that sorts as PostgreSQL's does: by UTC, then from east to west. */
enum { ZONE_OFFSET_LIMIT_S = 16 * 3600 };
struct value timetz_value(int64_t time_us, int32_t offset_s);
int32_t timetz_offset(struct value timetz);
int64_t timetz_time(struct value timetz);

void time_format(int64_t time_us, struct buf *out);
void zone_offset_format(int32_t offset_s, bool always_minutes, struct buf *out);
/* Any of the five types. `for_json` gives ISO 8601's "T", and minutes in the offset. */
void datetime_format(const struct sql_context *context, uint32_t type, struct value value, bool for_json,
                     struct buf *out);
bool datetime_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out);

/* ---- time zones (time_zone.c); a NULL zone is UTC ---- */

struct zone_state {
    int32_t offset_s; /* east of Greenwich */
    bool daylight;
    char abbreviation[12];
};

struct zone_state time_zone_at(const struct time_zone *zone, int64_t utc);
/* A clock time that a transition skips is read with the offset before it; one that it repeats, with the offset after. */
int32_t time_zone_offset_of_local(const struct time_zone *zone, int64_t local);
/* As time_zone_find, but abbreviations such as PST come first: for literals and AT TIME ZONE. */
bool time_zone_find_in_value(struct bytes name, struct time_zone *out);
bool time_zone_listed(size_t index, struct time_zone *out); /* lists the named zones; false past the end */

/* ---- intervals (interval.c) ---- */

struct interval {
    int64_t time_us;
    int32_t days;
    int32_t months;
};

/* A modifier is a mask of these, as the parser gives it, shifted left by 16, and a precision. */
enum {
    INTERVAL_MONTH = 1 << 1,
    INTERVAL_YEAR = 1 << 2,
    INTERVAL_DAY = 1 << 3,
    INTERVAL_HOUR = 1 << 10,
    INTERVAL_MINUTE = 1 << 11,
    INTERVAL_SECOND = 1 << 12,
    INTERVAL_ALL_FIELDS = 0x7fff,
    INTERVAL_ANY_PRECISION = 0xffff
};

enum time_unit {
    UNIT_MICROSECOND,
    UNIT_MILLISECOND,
    UNIT_SECOND,
    UNIT_MINUTE,
    UNIT_HOUR,
    UNIT_DAY,
    UNIT_WEEK,
    UNIT_MONTH,
    UNIT_QUARTER,
    UNIT_YEAR,
    UNIT_DECADE,
    UNIT_CENTURY,
    UNIT_MILLENNIUM,
    UNIT_NONE
};
enum time_unit time_unit_find(struct bytes word); /* "min", "Hours" */
int64_t time_unit_size(enum time_unit unit);      /* in microseconds up to a week, and in months from a month */

static inline struct interval interval_of(struct value value)
{
    struct interval interval;
    memcpy(&interval, value.p, sizeof interval);
    return interval;
}
static inline struct value interval_value(struct arena *arena, struct interval interval)
{
    return value_copy(arena, value_bytes(bytes_of(&interval, sizeof interval)));
}
/* What intervals are compared by: a month counts as 30 days. */
static inline __int128 interval_span(struct interval interval)
{
    return ((__int128)interval.months * 30 + interval.days) * DAY_US + interval.time_us;
}

bool interval_result(struct sql_context *context, __int128 months, __int128 days, __int128 time_us, struct value *out);
bool interval_parse(struct sql_context *context, struct bytes text, int32_t modifier, struct value *out);
void interval_format(struct interval interval, struct buf *out);
bool interval_apply_modifier(struct sql_context *context, struct value value, int32_t modifier, struct value *out);
/* Multiplies or divides; fractions of months and days go to the smaller fields. */
bool interval_scale(struct sql_context *context, struct interval interval, double factor, bool divide,
                    struct value *out);
/* timestamp + sign * interval. For a timestamp with time zone, months and days are those of the session's zone. */
bool timestamp_add(struct sql_context *context, uint32_t type, int64_t timestamp, struct interval interval, int sign,
                   struct value *out);

#endif
