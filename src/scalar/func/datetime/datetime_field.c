/* datetime_field.c - extract, date_part, date_trunc and date_bin.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/func/func_internal.h"
#include "scalar/value/datetime.h"
#include "scalar/value/numeric.h"

/* The fields beyond enum time_unit. */
enum {
    FIELD_EPOCH = UNIT_NONE + 1,
    FIELD_DOW,
    FIELD_ISODOW,
    FIELD_DOY,
    FIELD_ISOYEAR,
    FIELD_JULIAN,
    FIELD_ZONE,
    FIELD_ZONE_HOUR,
    FIELD_ZONE_MINUTE
};

static bool fail_unit(struct call *call, struct value name, bool recognized)
{
    return sql_fail(call->context->error, recognized ? "0A000" : "22023", "unit \"%.*s\" not %s for type %s",
                    SHOWN(value_view(name)), recognized ? "supported" : "recognized",
                    type_format(call->context, call->argument_types[1], -1));
}

static int find_field(struct bytes name)
{
    static const char *const names[] = {"epoch",    "dow",           "isodow",         "doy", "isoyear", "julian",
                                        "timezone", "timezone_hour", "timezone_minute"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (bytes_equal_nocase(name, names[i])) return FIELD_EPOCH + (int)i;
    if (bytes_equal_nocase(name, "timezone_h")) return FIELD_ZONE_HOUR;
    if (bytes_equal_nocase(name, "timezone_m")) return FIELD_ZONE_MINUTE;
    return (int)time_unit_find(name);
}

/* These give NULL for a field that they do not have. */

static struct value time_field(int field, int64_t time_us)
{
    switch (field) {
    case UNIT_MICROSECOND: return value_int(time_us % MINUTE_US);
    case UNIT_MILLISECOND: return numeric_short(time_us % MINUTE_US, 3);
    case UNIT_SECOND: return numeric_short(time_us % MINUTE_US, 6);
    case UNIT_MINUTE: return value_int(time_us / MINUTE_US % 60);
    case UNIT_HOUR: return value_int(time_us / HOUR_US);
    default: return value_null();
    }
}

static struct value zone_field(int field, int32_t offset_s)
{
    return value_int(field == FIELD_ZONE ? offset_s : field == FIELD_ZONE_HOUR ? offset_s / 3600 : offset_s / 60 % 60);
}

/* There is no year, century or millennium 0. */
static int64_t period_of_year(int year, int64_t length)
{
    return year > 0 ? (year + length - 1) / length : -((length - year) / length);
}

static struct value date_field(int field, int64_t date)
{
    struct civil civil = civil_of_date(date);
    int iso_year;
    switch (field) {
    case UNIT_DAY: return value_int(civil.day);
    case UNIT_WEEK: return value_int(date_iso_week(date, &iso_year));
    case UNIT_MONTH: return value_int(civil.month);
    case UNIT_QUARTER: return value_int((civil.month + 2) / 3);
    case UNIT_YEAR: return value_int(period_of_year(civil.year, 1));
    case UNIT_DECADE: return value_int(floor_divide(civil.year, 10));
    case UNIT_CENTURY: return value_int(period_of_year(civil.year, 100));
    case UNIT_MILLENNIUM: return value_int(period_of_year(civil.year, 1000));
    case FIELD_EPOCH: return value_int(date * 86400 + SQL_EPOCH_UNIX_US / SECOND_US);
    case FIELD_DOW: return value_int(date_weekday(date));
    case FIELD_ISODOW: return value_int((date_weekday(date) + 6) % 7 + 1);
    case FIELD_DOY: return value_int(date - date_of(civil.year, 1, 1) + 1);
    case FIELD_ISOYEAR: date_iso_week(date, &iso_year); return value_int(period_of_year(iso_year, 1));
    case FIELD_JULIAN: return value_int(date + JULIAN_DAY_OF_EPOCH);
    default: return value_null();
    }
}

static struct value interval_field(struct arena *arena, int field, struct interval interval)
{
    int years = interval.months / 12, months = interval.months % 12;
    switch (field) {
    case UNIT_DAY: return value_int(interval.days);
    case UNIT_MONTH: return value_int(months);
    case UNIT_QUARTER: return value_int(months / 3 + 1);
    case UNIT_YEAR:
    case UNIT_DECADE:
    case UNIT_CENTURY:
    case UNIT_MILLENNIUM: return value_int(interval.months / time_unit_size((enum time_unit)field));
    case FIELD_EPOCH: /* a year has 365.25 days */
        return numeric_from_wide(
            arena,
            ((__int128)years * 1461 + (months * 30 + (int64_t)interval.days) * 4) * (DAY_US / 4) + interval.time_us, 6);
    default: return time_field(field, interval.time_us);
    }
}

static bool timestamp_field(struct sql_context *context, uint32_t type, int field, int64_t timestamp, struct value *out)
{
    if (field == FIELD_EPOCH)
        return give(out, numeric_from_wide(context->arena, (__int128)timestamp + SQL_EPOCH_UNIX_US, 6));
    int32_t offset_s = type == TYPE_TIMESTAMPTZ ? time_zone_at(context->time_zone, timestamp).offset_s : 0;
    if (field >= FIELD_ZONE) return give(out, type == TYPE_TIMESTAMPTZ ? zone_field(field, offset_s) : value_null());
    timestamp += offset_s * SECOND_US;
    struct value time = value_int(floor_modulo(timestamp, DAY_US));
    *out = field < UNIT_DAY ? time_field(field, time.i) : date_field(field, floor_divide(timestamp, DAY_US));
    return field != FIELD_JULIAN ||
           (numeric_divide(context, time, value_int(DAY_US), &time) && numeric_add(context, *out, time, out));
}

static bool numeric_field(struct call *call, int field, struct value name, struct value value, struct value *out)
{
    uint32_t type = call->argument_types[1];
    if (type == TYPE_INTERVAL) {
        *out = interval_field(call->context->arena, field, interval_of(value));
    } else if (type == TYPE_TIME || type == TYPE_TIMETZ) {
        int64_t time_us = type == TYPE_TIME ? value.i : timetz_time(value);
        int32_t offset_s = type == TYPE_TIME ? 0 : timetz_offset(value);
        if (field == FIELD_EPOCH) *out = numeric_short(time_us - offset_s * SECOND_US, 6);
        else
            *out = field >= FIELD_ZONE && type == TYPE_TIMETZ ? zone_field(field, offset_s)
                                                              : time_field(field, time_us);
    } else if (type == TYPE_DATE ? !date_is_finite(value.i) : !timestamp_is_finite(value.i)) {
        bool grows = (field >= UNIT_YEAR && field <= FIELD_EPOCH) || field == FIELD_ISOYEAR || field == FIELD_JULIAN;
        return give(out,
                    grows ? numeric_special(value.i > 0 ? NUMERIC_INFINITY : NUMERIC_MINUS_INFINITY) : value_null());
    } else if (type == TYPE_DATE) {
        *out = field < UNIT_DAY && call->result_type == TYPE_FLOAT8 ? value_int(0) : date_field(field, value.i);
    } else if (!timestamp_field(call->context, type, field, value.i, out)) {
        return false;
    }
    return !out->null || fail_unit(call, name, true);
}

static bool extract_field(struct call *call, int field, struct value name, struct value value, struct value *out)
{
    if (!numeric_field(call, field, name, value, out)) return false;
    if (call->result_type == TYPE_FLOAT8 && !out->null) *out = value_float(numeric_to_double(*out));
    return true;
}

static bool extract(struct call *call, const struct value *args, struct value *out)
{
    int field = find_field(value_view(args[0]));
    return field != UNIT_NONE ? extract_field(call, field, args[0], args[1], out) : fail_unit(call, args[0], false);
}

/* Looks the field up once for each run of rows with the same name. */
static bool extract_batch(struct call *call, const struct value *const *columns, size_t count, struct value *out)
{
    struct value known = value_null();
    int field = UNIT_NONE;
    for (size_t r = 0; r < count; r++) {
        struct value name = columns[0][r];
        out[r] = value_null();
        if (name.null || columns[1][r].null) continue;
        if (known.null || name.p != known.p || name.n != known.n) field = find_field(value_view(name));
        known = name;
        if (field == UNIT_NONE) return fail_unit(call, name, false);
        if (!extract_field(call, field, name, columns[1][r], &out[r])) return false;
    }
    return true;
}

static int64_t truncated_date(enum time_unit unit, int64_t date)
{
    struct civil civil = civil_of_date(date);
    int64_t years = time_unit_size(unit) / 12;
    switch (unit) {
    case UNIT_DAY: return date;
    case UNIT_WEEK: return date - (date_weekday(date) + 6) % 7;
    case UNIT_MONTH: return date - civil.day + 1;
    case UNIT_QUARTER: return date_of(civil.year, civil.month - (civil.month - 1) % 3, 1);
    case UNIT_DECADE: return date_of(floor_divide(civil.year, 10) * 10, 1, 1);
    default: return date_of(civil.year - floor_modulo(civil.year - 1, years), 1, 1);
    }
}

static bool truncate_timestamp(struct call *call, const struct value *args, struct value *out)
{
    enum time_unit unit = time_unit_find(value_view(args[0]));
    struct time_zone named;
    const struct time_zone *zone = call->result_type == TYPE_TIMESTAMP ? NULL
                                   : call->argument_count > 2          ? &named
                                                                       : call->context->time_zone;
    if (unit == UNIT_NONE) return fail_unit(call, args[0], false);
    if (call->argument_count > 2 && !find_zone(call, args[2], &named)) return false;
    if (!timestamp_is_finite(args[1].i)) return give(out, args[1]);
    int64_t local = args[1].i + time_zone_at(zone, args[1].i).offset_s * SECOND_US;
    if (unit < UNIT_DAY)
        return timestamp_result(call->context, args[1].i - floor_modulo(local, time_unit_size(unit)), out);
    return timestamp_of_date(call->context, truncated_date(unit, floor_divide(local, DAY_US)), out) &&
           timestamp_to_utc(call->context, zone, out->i, out);
}

static bool truncate_interval(struct call *call, const struct value *args, struct value *out)
{
    enum time_unit unit = time_unit_find(value_view(args[0]));
    if (unit == UNIT_NONE || unit == UNIT_WEEK) return fail_unit(call, args[0], unit == UNIT_WEEK);
    struct interval interval = interval_of(args[1]);
    int64_t size = time_unit_size(unit);
    if (unit >= UNIT_MONTH) return interval_result(call->context, interval.months / size * size, 0, 0, out);
    return interval_result(call->context, interval.months, interval.days,
                           unit == UNIT_DAY ? 0 : interval.time_us / size * size, out);
}

static bool date_bin(struct call *call, const struct value *args, struct value *out)
{
    struct interval stride = interval_of(args[0]);
    __int128 span = interval_span(stride);
    if (!timestamp_is_finite(args[1].i)) return give(out, args[1]);
    if (!timestamp_is_finite(args[2].i)) return sql_fail(call->context->error, "22008", "origin out of range");
    if (stride.months != 0)
        return sql_fail(call->context->error, "0A000",
                        "timestamps cannot be binned into intervals containing months or years");
    if (span <= 0) return sql_fail(call->context->error, "22008", "stride must be greater than zero");
    __int128 past = ((__int128)args[1].i - args[2].i) % span;
    return timestamp_result(call->context, args[1].i - past - (past < 0 ? span : 0), out);
}

const struct function datetime_field_functions[] = {
    SQL_FUNCTION("extract", extract, TYPE_NUMERIC, (TYPE_TEXT, TYPE_DATE), .batch = extract_batch),
    SQL_FUNCTION("extract", extract, TYPE_NUMERIC, (TYPE_TEXT, TYPE_TIME)),
    SQL_FUNCTION("extract", extract, TYPE_NUMERIC, (TYPE_TEXT, TYPE_TIMETZ)),
    SQL_FUNCTION("extract", extract, TYPE_NUMERIC, (TYPE_TEXT, TYPE_TIMESTAMP), .batch = extract_batch),
    SQL_FUNCTION("extract", extract, TYPE_NUMERIC, (TYPE_TEXT, TYPE_INTERVAL)),
    SQL_FUNCTION("extract", extract, TYPE_NUMERIC, (TYPE_TEXT, TYPE_TIMESTAMPTZ), .batch = extract_batch,
                 .flags = FUNCTION_STABLE),
    SQL_FUNCTION("date_part", extract, TYPE_FLOAT8, (TYPE_TEXT, TYPE_DATE), .batch = extract_batch),
    SQL_FUNCTION("date_part", extract, TYPE_FLOAT8, (TYPE_TEXT, TYPE_TIME)),
    SQL_FUNCTION("date_part", extract, TYPE_FLOAT8, (TYPE_TEXT, TYPE_TIMETZ)),
    SQL_FUNCTION("date_part", extract, TYPE_FLOAT8, (TYPE_TEXT, TYPE_TIMESTAMP), .batch = extract_batch),
    SQL_FUNCTION("date_part", extract, TYPE_FLOAT8, (TYPE_TEXT, TYPE_INTERVAL)),
    SQL_FUNCTION("date_part", extract, TYPE_FLOAT8, (TYPE_TEXT, TYPE_TIMESTAMPTZ), .batch = extract_batch,
                 .flags = FUNCTION_STABLE),
    SQL_FUNCTION("date_trunc", truncate_timestamp, TYPE_TIMESTAMP, (TYPE_TEXT, TYPE_TIMESTAMP)),
    SQL_FUNCTION("date_trunc", truncate_timestamp, TYPE_TIMESTAMPTZ, (TYPE_TEXT, TYPE_TIMESTAMPTZ),
                 .flags = FUNCTION_STABLE),
    SQL_FUNCTION("date_trunc", truncate_timestamp, TYPE_TIMESTAMPTZ, (TYPE_TEXT, TYPE_TIMESTAMPTZ, TYPE_TEXT),
                 .flags = FUNCTION_STABLE),
    SQL_FUNCTION("date_trunc", truncate_interval, TYPE_INTERVAL, (TYPE_TEXT, TYPE_INTERVAL)),
    SQL_FUNCTION("date_bin", date_bin, TYPE_TIMESTAMP, (TYPE_INTERVAL, TYPE_TIMESTAMP, TYPE_TIMESTAMP)),
    SQL_FUNCTION("date_bin", date_bin, TYPE_TIMESTAMPTZ, (TYPE_INTERVAL, TYPE_TIMESTAMPTZ, TYPE_TIMESTAMPTZ)),
    {0},
};
