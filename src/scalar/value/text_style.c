/* text_style.c - output by the settings DateStyle, IntervalStyle and bytea_output.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/text_style.h"

#include <inttypes.h>
#include <stdlib.h>

#include "scalar/value/datetime.h"
#include "scalar/value/scalar.h"

/* ---- dates and timestamps ---- */

static void put_date(struct text_style style, struct civil civil, int year, struct buf *out)
{
    bool day_first = style.dates == DATES_GERMAN || style.date_order == ORDER_DMY;
    int separator = style.dates == DATES_GERMAN ? '.' : style.dates == DATES_SQL ? '/' : '-';
    buf_printf(out, "%02d%c%02d%c%04d", day_first ? civil.day : civil.month, separator,
               day_first ? civil.month : civil.day, separator, year);
}

static void put_datetime(const struct sql_context *context, uint32_t type, int64_t value, struct buf *out)
{
    struct text_style style = context->style;
    struct zone_state zone = {0};
    if (type == TYPE_TIMESTAMPTZ) zone = time_zone_at(context->time_zone, value);
    struct civil civil = type == TYPE_DATE ? civil_of_date(value)
                                           : civil_of_timestamp(value + zone.offset_s * SECOND_US);
    int year = civil.year > 0 ? civil.year : 1 - civil.year;
    bool in_words = type != TYPE_DATE && style.dates == DATES_POSTGRES;
    if (in_words) {
        const char *month = month_names[civil.month - 1];
        buf_printf(out, "%.3s ", weekday_names[date_weekday(date_of(civil.year, civil.month, civil.day))]);
        if (style.date_order == ORDER_DMY) buf_printf(out, "%02d %.3s", civil.day, month);
        else buf_printf(out, "%.3s %02d", month, civil.day);
    } else {
        put_date(style, civil, year, out);
    }
    if (type != TYPE_DATE) {
        buf_put_u8(out, ' ');
        time_format(civil.time_us, out);
    }
    if (in_words) buf_printf(out, " %04d", year);
    if (type == TYPE_TIMESTAMPTZ) buf_printf(out, " %s", zone.abbreviation);
    if (civil.year <= 0) buf_put_text(out, " BC");
}

/* ---- intervals ---- */

enum { YEARS, MONTHS, DAYS, HOURS, MINUTES, MICROSECONDS, FIELD_COUNT };

/* The sign is left out, and so is a fraction of zero. */
static void put_seconds(int64_t microseconds, int width, struct buf *out)
{
    int64_t magnitude = labs(microseconds);
    buf_printf(out, "%0*" PRId64, width, magnitude / SECOND_US);
    if (magnitude % SECOND_US == 0) return;
    buf_printf(out, ".%06" PRId64, magnitude % SECOND_US);
    while (out->p[out->n - 1] == '0') out->n--;
}

static void put_iso_8601(const int64_t *fields, struct buf *out)
{
    size_t start = out->n;
    buf_put_u8(out, 'P');
    for (int i = YEARS; i <= MINUTES; i++) {
        if (i == HOURS && (fields[HOURS] | fields[MINUTES] | fields[MICROSECONDS]) != 0) buf_put_u8(out, 'T');
        if (fields[i] != 0) buf_printf(out, "%" PRId64 "%c", fields[i], "YMDHM"[i]);
    }
    if (fields[MICROSECONDS] == 0) {
        if (out->n == start + 1) buf_put_text(out, "T0S");
        return;
    }
    if (fields[MICROSECONDS] < 0) buf_put_u8(out, '-');
    put_seconds(fields[MICROSECONDS], 1, out);
    buf_put_u8(out, 'S');
}

/* The standard has intervals of months and intervals of time, each with one sign. Any other gets a sign on each part. */
static void put_standard(struct interval interval, const int64_t *fields, struct buf *out)
{
    bool negative = interval.months < 0 || interval.days < 0 || interval.time_us < 0;
    bool positive = interval.months > 0 || interval.days > 0 || interval.time_us > 0;
    bool has_time = interval.days != 0 || interval.time_us != 0;
    bool mixed = (negative && positive) || (interval.months != 0 && has_time);
    if (!negative && !positive) buf_put_u8(out, '0');
    if (mixed) buf_put_u8(out, interval.months < 0 ? '-' : '+');
    else if (negative) buf_put_u8(out, '-');
    if (mixed || interval.months != 0) buf_printf(out, "%ld-%ld", labs(fields[YEARS]), labs(fields[MONTHS]));
    if (mixed) buf_printf(out, " %+" PRId64 " %c", fields[DAYS], interval.time_us < 0 ? '-' : '+');
    else if (interval.days != 0) buf_printf(out, "%ld ", labs(fields[DAYS]));
    if (!has_time) return;
    buf_printf(out, "%ld:%02ld:", labs(fields[HOURS]), labs(fields[MINUTES]));
    put_seconds(fields[MICROSECONDS], 2, out);
}

/* If the first field is negative, all signs are reversed and "ago" follows. */
static void put_verbose(const int64_t *fields, struct buf *out)
{
    static const char *const names[] = {"year", "mon", "day", "hour", "min", "sec"};
    int sign = 0;
    buf_put_u8(out, '@');
    for (int i = YEARS; i < FIELD_COUNT; i++) {
        if (fields[i] == 0) continue;
        if (sign == 0) sign = fields[i] < 0 ? -1 : 1;
        int64_t amount = fields[i] * sign;
        buf_put_text(out, amount < 0 ? " -" : " ");
        if (i == MICROSECONDS) put_seconds(amount, 1, out);
        else buf_printf(out, "%ld", labs(amount));
        buf_printf(out, " %s%s", names[i], (i == MICROSECONDS ? labs(amount) == SECOND_US : amount == 1) ? "" : "s");
    }
    if (sign <= 0) buf_put_text(out, sign == 0 ? " 0" : " ago");
}

static void put_interval(enum interval_style style, struct interval interval, struct buf *out)
{
    int64_t fields[FIELD_COUNT] = {interval.months / 12,
                                   interval.months % 12,
                                   interval.days,
                                   interval.time_us / HOUR_US,
                                   interval.time_us % HOUR_US / MINUTE_US,
                                   interval.time_us % MINUTE_US};
    if (style == INTERVALS_ISO_8601) put_iso_8601(fields, out);
    else if (style == INTERVALS_SQL_STANDARD) put_standard(interval, fields, out);
    else put_verbose(fields, out);
}

/* ---- bytea ---- */

static void put_escaped(struct bytes data, struct buf *out)
{
    for (size_t i = 0; i < data.n; i++) {
        uint8_t c = data.p[i], octal[] = {'\\', '0' + (c >> 6), '0' + (c >> 3 & 7), '0' + (c & 7)};
        if (c == '\\') buf_put_text(out, "\\\\");
        else if (c < ' ' || c > '~') buf_put(out, octal, sizeof octal);
        else buf_put_u8(out, c);
    }
}

bool text_style_format(const struct sql_context *context, uint32_t type, struct value value, struct buf *out)
{
    struct text_style style = context->style;
    if (type == TYPE_BYTEA && style.escapes_bytea) put_escaped(value_view(value), out);
    else if (type == TYPE_INTERVAL && style.intervals != INTERVALS_POSTGRES)
        put_interval(style.intervals, interval_of(value), out);
    else if (style.dates != DATES_ISO &&
             (type == TYPE_DATE ? date_is_finite(value.i)
                                : (type == TYPE_TIMESTAMP || type == TYPE_TIMESTAMPTZ) && timestamp_is_finite(value.i)))
        put_datetime(context, type, value.i, out);
    else return false;
    return true;
}
