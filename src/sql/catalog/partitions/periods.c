/* periods.c - see periods.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/partitions/periods.h"

#include "base/status.h"

#include <stdio.h>

enum { FIRST_MONDAY = 2 }; /* 2000-01-03 */

bool type_is_time_scale(uint32_t type)
{
    return type == TYPE_TIMESTAMPTZ || type == TYPE_TIMESTAMP || type == TYPE_DATE;
}

bool key_has_period(int64_t key) { return key >= date_of(1000, 1, 1) * DAY_US && key < date_of(9001, 1, 1) * DAY_US; }

/* Dates reach further than timestamps. */
int64_t key_of_value(uint32_t type, struct value value)
{
    int64_t key = value.i;
    if (type != TYPE_DATE || !__builtin_mul_overflow(value.i, DAY_US, &key)) return key;
    return value.i < 0 ? TIMESTAMP_MINUS_INFINITY : TIMESTAMP_INFINITY;
}

struct value value_of_key(uint32_t type, int64_t key)
{
    if (type != TYPE_DATE) return value_int(key);
    if (!timestamp_is_finite(key)) return value_int(key < 0 ? DATE_MINUS_INFINITY : DATE_INFINITY);
    return value_int(-floor_divide(-key, DAY_US));
}

static int64_t local_of_time(const struct time_scale *scale, int64_t time)
{
    return timestamp_is_finite(time) ? time + time_zone_at(&scale->zone, time).offset_s * SECOND_US : time;
}

static int64_t time_of_local(const struct time_scale *scale, int64_t local)
{
    if (local > TIMESTAMP_INFINITY - DAY_US) return TIMESTAMP_INFINITY;
    return timestamp_is_finite(local) ? local - time_zone_offset_of_local(&scale->zone, local) * SECOND_US : local;
}

int64_t key_at_time(const struct time_scale *scale, int64_t time)
{
    return scale->type == TYPE_TIMESTAMPTZ ? time : local_of_time(scale, time);
}

int64_t time_of_key(const struct time_scale *scale, int64_t key)
{
    return scale->type == TYPE_TIMESTAMPTZ ? key : time_of_local(scale, key);
}

int64_t time_add(const struct time_scale *scale, int64_t time, struct interval span, int sign)
{
    struct sql_error out_of_range;
    struct sql_context context = {.error = &out_of_range, .time_zone = &scale->zone};
    struct value sum;
    if (timestamp_add(&context, TYPE_TIMESTAMPTZ, time, span, sign, &sum)) return sum.i;
    return sign < 0 ? TIMESTAMP_MINUS_INFINITY : TIMESTAMP_INFINITY;
}

static int64_t local_of_key(const struct time_scale *scale, int64_t key)
{
    return scale->type == TYPE_TIMESTAMPTZ ? local_of_time(scale, key) : key;
}

static int64_t key_of_local(const struct time_scale *scale, int64_t local)
{
    return scale->type == TYPE_TIMESTAMPTZ ? time_of_local(scale, local) : local;
}

static int64_t first_day(struct interval every) { return every.days % 7 == 0 ? FIRST_MONDAY : 0; }

/* Where the period with this number begins. */
static int64_t boundary(const struct time_scale *scale, struct interval every, int64_t number)
{
    if (every.time_us != 0) return key_of_local(scale, 0) + number * every.time_us;
    int64_t month = number * every.months;
    int64_t date = every.days != 0 ? first_day(every) + number * every.days
                                   : date_of(2000 + floor_divide(month, 12), (int)floor_modulo(month, 12) + 1, 1);
    return key_of_local(scale, date * DAY_US);
}

struct period period_at(const struct time_scale *scale, struct interval every, int64_t key)
{
    ASSERT(key_has_period(key));
    ASSERT((every.months > 0) + (every.days > 0) + (every.time_us > 0) == 1);
    int64_t local = local_of_key(scale, key), number;
    struct civil civil = civil_of_timestamp(local);
    if (every.time_us != 0) number = floor_divide(key - boundary(scale, every, 0), every.time_us);
    else if (every.days != 0) number = floor_divide(floor_divide(local, DAY_US) - first_day(every), every.days);
    else number = floor_divide((civil.year - 2000) * 12 + civil.month - 1, every.months);
    /* Some zones skip or repeat a midnight, or a whole day. */
    while (boundary(scale, every, number) > key) number--;
    while (boundary(scale, every, number + 1) <= key) number++;
    return (struct period){boundary(scale, every, number), boundary(scale, every, number + 1)};
}

void period_label(const struct time_scale *scale, struct interval every, int64_t key, char out[PERIOD_LABEL_BYTES])
{
    struct civil at = civil_of_timestamp(local_of_key(scale, key));
    int second = (int)(at.time_us / SECOND_US);
    snprintf(out, PERIOD_LABEL_BYTES, "p%04d%02d%02d_%02d%02d%02d", at.year, at.month, at.day, second / 3600,
             second / 60 % 60, second % 60);
    const char *shape = every.time_us % MINUTE_US != 0 || second % 60 != 0 ? "pYYYYMMDD_HHMMSS"
                        : every.time_us != 0 || second != 0                ? "pYYYYMMDD_HHMM"
                        : every.days != 0 || at.day != 1                   ? "pYYYYMMDD"
                                                                           : "pYYYYMM";
    out[strlen(shape)] = 0;
}
