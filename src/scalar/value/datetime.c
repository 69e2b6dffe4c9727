/* datetime.c - the calendar, and the output of dates and times.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/datetime.h"

#include <stdlib.h>

#include "scalar/value/scalar.h"

/* The range is from Julian day 0 to the years 5874897 and 294276. */
#define DATE_MIN      (-JULIAN_DAY_OF_EPOCH)
#define DATE_END      2145031949
#define TIMESTAMP_END (106751983 * DAY_US)

enum { DAYS_IN_400_YEARS = 146097, MARCH_2000 = 60, TIMETZ_ZONE_BITS = 18 };

const char *const month_names[12] = {"January", "February", "March",     "April",   "May",      "June",
                                     "July",    "August",   "September", "October", "November", "December"};
const char *const weekday_names[7] = {"Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday"};

int days_in_month(int64_t year, int month)
{
    if (month == 2) return year % 4 == 0 && (year % 100 != 0 || year % 400 == 0) ? 29 : 28;
    return month == 4 || month == 6 || month == 9 || month == 11 ? 30 : 31;
}

/* Both conversions count years from March, so that a leap day is the last of its year and five months have 153 days. */
int64_t date_of(int64_t year, int month, int64_t day)
{
    int64_t years = year - 2000 - (month <= 2);
    int64_t leap_days = floor_divide(years, 4) - floor_divide(years, 100) + floor_divide(years, 400);
    return MARCH_2000 + years * 365 + leap_days + (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
}

struct civil civil_of_date(int64_t date)
{
    int64_t cycle = floor_divide(date - MARCH_2000, DAYS_IN_400_YEARS);
    int day = (int)floor_modulo(date - MARCH_2000, DAYS_IN_400_YEARS);
    int year = (day - day / 1460 + day / 36524 - day / 146096) / 365;
    day -= year * 365 + year / 4 - year / 100;
    int month = (5 * day + 2) / 153;
    return (struct civil){(int)(2000 + cycle * 400) + year + (month >= 10), (month + 2) % 12 + 1,
                          day - (153 * month + 2) / 5 + 1, 0};
}

struct civil civil_of_timestamp(int64_t timestamp)
{
    struct civil civil = civil_of_date(floor_divide(timestamp, DAY_US));
    civil.time_us = floor_modulo(timestamp, DAY_US);
    return civil;
}

int date_iso_week(int64_t date, int *out_iso_year)
{
    int64_t thursday = date - (date_weekday(date) + 6) % 7 + 3;
    *out_iso_year = civil_of_date(thursday).year;
    return (int)((thursday - date_of(*out_iso_year, 1, 1)) / 7 + 1);
}

int64_t date_of_iso_week(int iso_year, int week)
{
    int64_t fourth = date_of(iso_year, 1, 4);
    return fourth - (date_weekday(fourth) + 6) % 7 + ((int64_t)week - 1) * 7;
}

bool date_result(struct sql_context *context, int64_t date, struct value *out)
{
    *out = value_int(date);
    return (date >= DATE_MIN && date < DATE_END) || sql_fail(context->error, "22008", "date out of range");
}

bool timestamp_result(struct sql_context *context, __int128 timestamp, struct value *out)
{
    *out = value_int((int64_t)timestamp);
    return (timestamp >= DATE_MIN * DAY_US && timestamp < TIMESTAMP_END) ||
           sql_fail(context->error, "22008", "timestamp out of range");
}

bool timestamp_of_civil(struct sql_context *context, struct civil civil, struct value *out)
{
    return timestamp_result(context, (__int128)date_of(civil.year, civil.month, civil.day) * DAY_US + civil.time_us,
                            out);
}

bool timestamp_of_date(struct sql_context *context, int64_t date, struct value *out)
{
    if (date_is_finite(date)) return timestamp_result(context, (__int128)date * DAY_US, out);
    *out = value_int(date > 0 ? TIMESTAMP_INFINITY : TIMESTAMP_MINUS_INFINITY);
    return true;
}

bool timestamp_to_local(struct sql_context *context, const struct time_zone *zone, int64_t utc, struct value *out)
{
    *out = value_int(utc);
    return !timestamp_is_finite(utc) ||
           timestamp_result(context, (__int128)utc + time_zone_at(zone, utc).offset_s * SECOND_US, out);
}

bool timestamp_to_utc(struct sql_context *context, const struct time_zone *zone, int64_t local, struct value *out)
{
    *out = value_int(local);
    return !timestamp_is_finite(local) ||
           timestamp_result(context, (__int128)local - time_zone_offset_of_local(zone, local) * SECOND_US, out);
}

int64_t round_to_precision(int64_t microseconds, int32_t precision)
{
    if (precision < 0 || microseconds > INT64_MAX - SECOND_US || microseconds < INT64_MIN + SECOND_US)
        return microseconds;
    int64_t step = 1;
    for (int32_t i = precision; i < 6; i++) step *= 10;
    return (microseconds + (microseconds < 0 ? -step : step) / 2) / step * step;
}

struct value timetz_value(int64_t time_us, int32_t offset_s)
{
    int64_t utc = time_us + (ZONE_OFFSET_LIMIT_S - offset_s) * SECOND_US;
    return value_int(utc << TIMETZ_ZONE_BITS | (ZONE_OFFSET_LIMIT_S - offset_s));
}

int32_t timetz_offset(struct value timetz)
{
    return ZONE_OFFSET_LIMIT_S - (int32_t)(timetz.i & ((1 << TIMETZ_ZONE_BITS) - 1));
}

int64_t timetz_time(struct value timetz)
{
    return (timetz.i >> TIMETZ_ZONE_BITS) - (ZONE_OFFSET_LIMIT_S - timetz_offset(timetz)) * SECOND_US;
}

static void put_padded(struct buf *out, char before, uint64_t number, size_t width)
{
    char digits[24];
    size_t length = u64_to_text(number, digits);
    if (before != 0) buf_put_u8(out, (uint8_t)before);
    for (; width > length; width--) buf_put_u8(out, '0');
    buf_put(out, digits, length);
}

/* The sign is left out. */
void time_format(int64_t time_us, struct buf *out)
{
    uint64_t magnitude = time_us < 0 ? 0 - (uint64_t)time_us : (uint64_t)time_us, seconds = magnitude / SECOND_US;
    put_padded(out, 0, seconds / 3600, 2);
    put_padded(out, ':', seconds / 60 % 60, 2);
    put_padded(out, ':', seconds % 60, 2);
    if (magnitude % SECOND_US == 0) return;
    put_padded(out, '.', magnitude % SECOND_US, 6);
    while (out->p[out->n - 1] == '0') out->n--;
}

void zone_offset_format(int32_t offset_s, bool always_minutes, struct buf *out)
{
    unsigned seconds = (unsigned)abs(offset_s);
    put_padded(out, offset_s < 0 ? '-' : '+', seconds / 3600, 2);
    if (always_minutes || seconds % 3600 != 0) put_padded(out, ':', seconds / 60 % 60, 2);
    if (seconds % 60 != 0) put_padded(out, ':', seconds % 60, 2);
}

void datetime_format(const struct sql_context *context, uint32_t type, struct value value, bool for_json,
                     struct buf *out)
{
    if (type == TYPE_TIME || type == TYPE_TIMETZ) {
        time_format(type == TYPE_TIME ? value.i : timetz_time(value), out);
        if (type == TYPE_TIMETZ) zone_offset_format(timetz_offset(value), false, out);
        return;
    }
    if (type == TYPE_DATE ? !date_is_finite(value.i) : !timestamp_is_finite(value.i)) {
        buf_put_text(out, value.i < 0 ? "-infinity" : "infinity");
        return;
    }
    int32_t offset_s = type == TYPE_TIMESTAMPTZ ? time_zone_at(context->time_zone, value.i).offset_s : 0;
    struct civil civil = type == TYPE_DATE ? civil_of_date(value.i)
                                           : civil_of_timestamp(value.i + offset_s * SECOND_US);
    put_padded(out, 0, (unsigned)(civil.year > 0 ? civil.year : 1 - civil.year), 4);
    put_padded(out, '-', (unsigned)civil.month, 2);
    put_padded(out, '-', (unsigned)civil.day, 2);
    if (type != TYPE_DATE) {
        buf_put_u8(out, for_json ? 'T' : ' ');
        time_format(civil.time_us, out);
    }
    if (type == TYPE_TIMESTAMPTZ) zone_offset_format(offset_s, for_json, out);
    if (civil.year <= 0) buf_put_text(out, " BC");
}
