/* calendar.h - BSON's dates, which count milliseconds from 1970, on the calendar and the time zones of scalar/value.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. A NULL zone is UTC. */
#ifndef CAIRN_DOCUMENT_VALUE_CALENDAR_H
#define CAIRN_DOCUMENT_VALUE_CALENDAR_H

#include "document/value/document.h"
#include "scalar/value/datetime.h"

enum { MS_PER_MINUTE = 60000, MS_PER_HOUR = 3600000, MS_PER_DAY = 86400000 };

/* What a clock in some zone shows. */
struct local_time {
    int64_t date; /* in days from 2000-01-01 */
    int year, month, day, hour, minute, second, millisecond;
    int day_of_year; /* from 1 */
    int weekday;     /* 0 is Sunday */
    int32_t offset_s;
};

/* A name such as "Europe/Paris", or an offset: +hh, +hhmm or +hh:mm. */
bool calendar_find_zone(const char *name, struct time_zone *out);
struct local_time calendar_local(const struct time_zone *zone, int64_t time_ms);
/* The moment at which the clock shows so many milliseconds after the beginning of the date. Of two, the first. */
__int128 calendar_moment(const struct time_zone *zone, int64_t date, __int128 clock_ms);
int calendar_week(const struct local_time *time); /* from 0; weeks begin on Sunday */

/* Fails on an unknown specifier, and on a year outside 0 to 9999. */
void calendar_format(struct doc_context *context, const char *format, const struct local_time *time, struct buf *out);
/* Without a format, the text is in the form of ISO 8601. The zone is for a text without an offset. Returns a date, or a
 * missing value if the text does not fit; it fails only on a format or a form that is not supported. */
struct bson calendar_parse(struct doc_context *context, const char *text, const char *format,
                           const struct time_zone *zone);

#endif
