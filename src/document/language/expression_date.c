/* expression_date.c - the operators on dates. Each gives null if an argument that was given is null.
 * SPDX-License-Identifier: Apache-2.0 */
#include <strings.h>

#include "document/language/expression_internal.h"
#include "document/value/calendar.h"
#include "document/value/convert.h"

/* The named arguments of one call. */
struct arguments {
    const struct operator_call *call;
    struct time_zone zone;
    bool has_null;
};

/* Missing if it was not given, or is null. */
static struct bson take(struct arguments *arguments, const char *name)
{
    struct bson expression = bson_get(arguments->call->operand, name);
    if (expression.type == BSON_MISSING) return BSON_NONE;
    struct bson value = run(arguments->call, expression);
    arguments->has_null |= bson_is_nullish(value);
    return bson_is_nullish(value) ? BSON_NONE : value;
}

static struct arguments begin(const struct operator_call *call)
{
    struct arguments arguments = {call};
    struct bson name = take(&arguments, "timezone");
    if (name.type != BSON_MISSING && !calendar_find_zone(bson_text(name), &arguments.zone))
        doc_fail(call->context, DOC_BAD_VALUE, "unrecognized time zone identifier: \"%s\"", bson_text(name));
    return arguments;
}

static bool gives_null(const struct arguments *arguments)
{
    return arguments->has_null || !doc_ok(arguments->call->context);
}

static int64_t time_of(struct arguments *arguments, struct bson value)
{
    arguments->has_null |= bson_is_nullish(value);
    if (value.type == BSON_DATE || value.type == BSON_OBJECT_ID || value.type == BSON_TIMESTAMP)
        return (int64_t)bson_number(convert(arguments->call->context, value, BSON_DATE));
    if (!bson_is_nullish(value)) mismatch(arguments->call, value);
    return 0;
}

static int64_t take_whole(struct arguments *arguments, const char *name, int64_t usual, int64_t least, int64_t most)
{
    struct bson value = take(arguments, name);
    int64_t number = usual;
    if (value.type == BSON_MISSING || (bson_whole(value, &number) && number >= least && number <= most)) return number;
    doc_fail(arguments->call->context, DOC_BAD_VALUE, "%s of %s must be a whole number from %lld to %lld", name,
             arguments->call->name, (long long)least, (long long)most);
    return usual;
}

static struct bson date_or_overflow(const struct operator_call *call, __int128 time_ms)
{
    if (time_ms < INT64_MIN || time_ms > INT64_MAX)
        doc_fail(call->context, DOC_BAD_VALUE, "date overflow in %s", call->name);
    return doc_wide(call->context, BSON_DATE, (int64_t)time_ms);
}

/* ---- parts ---- */

static int part_of(const struct local_time *time, const char *name)
{
    int iso_year = 0;
    if (doc_name_in(name, "isoWeek isoWeekYear")) {
        int week = date_iso_week(time->date, &iso_year);
        return strcmp(name, "isoWeek") == 0 ? week : iso_year;
    }
    return strcmp(name, "year") == 0             ? time->year
           : strcmp(name, "month") == 0          ? time->month
           : doc_name_in(name, "day dayOfMonth") ? time->day
           : strcmp(name, "dayOfWeek") == 0      ? time->weekday + 1
           : strcmp(name, "isoDayOfWeek") == 0   ? (time->weekday + 6) % 7 + 1
           : strcmp(name, "dayOfYear") == 0      ? time->day_of_year
           : strcmp(name, "week") == 0           ? calendar_week(time)
           : strcmp(name, "hour") == 0           ? time->hour
           : strcmp(name, "minute") == 0         ? time->minute
           : strcmp(name, "second") == 0         ? time->second
                                                 : time->millisecond;
}

struct bson operator_date_part(const struct operator_call *call)
{
    struct arguments arguments = begin(call);
    struct bson date = call->operand.type == BSON_ARRAY ? bson_first(call->operand).value
                                                        : bson_get(call->operand, "date");
    int64_t time_ms = time_of(&arguments, run(call, date.type != BSON_MISSING ? date : call->operand));
    if (gives_null(&arguments)) return BSON_NULL_VALUE;
    struct local_time time = calendar_local(&arguments.zone, time_ms);
    return doc_integer(call->context, part_of(&time, call->name + 1));
}

struct bson operator_date_to_parts(const struct operator_call *call)
{
    static const char *const names[][7] = {
        {"year", "month", "day", "hour", "minute", "second", "millisecond"},
        {"isoWeekYear", "isoWeek", "isoDayOfWeek", "hour", "minute", "second", "millisecond"}};
    struct arguments arguments = begin(call);
    struct bson is_iso = take(&arguments, "iso8601");
    if (is_iso.type != BSON_MISSING && is_iso.type != BSON_BOOL) return mismatch(call, is_iso);
    struct local_time time = calendar_local(&arguments.zone, time_of(&arguments, take(&arguments, "date")));
    struct doc_builder parts = doc_begin(call->context, BSON_DOCUMENT);
    for (size_t i = 0; i < ARRAY_COUNT(names[0]); i++)
        doc_put_integer(&parts, names[bson_is_true(is_iso)][i], part_of(&time, names[bson_is_true(is_iso)][i]));
    return gives_null(&arguments) ? BSON_NULL_VALUE : doc_end(&parts);
}

/* Months count from the beginning of the year 0. */
static int64_t first_of_month(int64_t months)
{
    return date_of(floor_divide(months, 12), (int)floor_modulo(months, 12) + 1, 1);
}

static int64_t months_of(const struct local_time *time) { return (int64_t)time->year * 12 + time->month - 1; }

static bool has_any(const struct operator_call *call, const char *names)
{
    for (struct bson_field field = bson_fields(call->operand); bson_next(&field);)
        if (doc_name_in(field.name, names)) return true;
    return false;
}

struct bson operator_date_from_parts(const struct operator_call *call)
{
    struct arguments arguments = begin(call);
    bool is_iso = has_any(call, "isoWeekYear");
    if (is_iso ? has_any(call, "year month day") : !has_any(call, "year") || has_any(call, "isoWeek isoDayOfWeek"))
        doc_fail(call->context, DOC_BAD_VALUE, "$dateFromParts takes year, month and day, or the parts of an ISO week");
    int64_t year = take_whole(&arguments, is_iso ? "isoWeekYear" : "year", 1970, 1, 9999);
    int64_t middle = take_whole(&arguments, is_iso ? "isoWeek" : "month", 1, INT16_MIN, INT16_MAX);
    int64_t date = is_iso ? date_of_iso_week((int)year, (int)middle) : first_of_month(year * 12 + middle - 1);
    date += take_whole(&arguments, is_iso ? "isoDayOfWeek" : "day", 1, INT16_MIN, INT16_MAX) - 1;
    __int128 clock_ms = take_whole(&arguments, "hour", 0, INT16_MIN, INT16_MAX) * MS_PER_HOUR;
    clock_ms += take_whole(&arguments, "minute", 0, INT16_MIN, INT16_MAX) * MS_PER_MINUTE;
    clock_ms += (__int128)take_whole(&arguments, "second", 0, INT64_MIN, INT64_MAX) * 1000;
    clock_ms += take_whole(&arguments, "millisecond", 0, INT64_MIN, INT64_MAX);
    return gives_null(&arguments) ? BSON_NULL_VALUE
                                  : date_or_overflow(call, calendar_moment(&arguments.zone, date, clock_ms));
}

/* ---- text ---- */

static struct bson run_or_null(const struct operator_call *call, const char *name)
{
    return run(call, bson_or_null(bson_get(call->operand, name)));
}

struct bson operator_date_to_string(const struct operator_call *call)
{
    struct arguments arguments = begin(call);
    struct bson format = take(&arguments, "format"), date = run(call, bson_get(call->operand, "date"));
    if (format.type != BSON_MISSING && format.type != BSON_STRING) return mismatch(call, format);
    if (bson_is_nullish(date)) return run_or_null(call, "onNull");
    struct local_time time = calendar_local(&arguments.zone, time_of(&arguments, date));
    if (gives_null(&arguments)) return BSON_NULL_VALUE;
    bool is_utc = arguments.zone.rules.n == 0 && arguments.zone.offset_s == 0;
    struct buf text = {0};
    calendar_format(call->context,
                    format.type != BSON_MISSING ? bson_text(format)
                    : is_utc                    ? ISO_DATE_FORMAT
                                                : "%Y-%m-%dT%H:%M:%S.%L",
                    &time, &text);
    struct bson result = doc_string(call->context, buf_view(&text));
    buf_deinit(&text);
    return result;
}

struct bson operator_date_from_string(const struct operator_call *call)
{
    struct arguments arguments = begin(call);
    struct bson format = take(&arguments, "format"), text = run(call, bson_get(call->operand, "dateString"));
    if (format.type != BSON_MISSING && format.type != BSON_STRING) return mismatch(call, format);
    if (bson_is_nullish(text)) return run_or_null(call, "onNull");
    if (gives_null(&arguments) && text.type == BSON_STRING) return BSON_NULL_VALUE;
    struct bson date = calendar_parse(call->context, bson_text(text),
                                      format.type != BSON_MISSING ? bson_text(format) : NULL, &arguments.zone);
    if (date.type != BSON_MISSING) return date;
    if (!has_any(call, "onError"))
        doc_fail(call->context, DOC_CONVERSION_FAILURE, "Error parsing date string '%s'", bson_text(text));
    return run_or_null(call, "onError");
}

/* ---- arithmetic ---- */

static const struct date_unit units[] = {
    {"year", .months = 12},   {"quarter", .months = 3},    {"month", .months = 1},          {"week", .days = 7},
    {"day", .days = 1},       {"hour", .ms = MS_PER_HOUR}, {"minute", .ms = MS_PER_MINUTE}, {"second", .ms = 1000},
    {"millisecond", .ms = 1},
};

const struct date_unit *date_unit_named(struct doc_context *context, struct bson name)
{
    for (size_t i = 0; i < ARRAY_COUNT(units); i++)
        if (strcmp(units[i].name, bson_text(name)) == 0) return &units[i];
    if (name.type != BSON_MISSING)
        doc_fail(context, DOC_FAILED_TO_PARSE, "unknown time unit value: %s", bson_text(name));
    return units;
}

/* Days and months keep the time on the clock; smaller units are lengths of time. */
__int128 date_add(const struct time_zone *zone, int64_t time_ms, const struct date_unit *unit, int64_t amount)
{
    if (unit->ms != 0) return time_ms + (__int128)amount * unit->ms;
    if (amount > INT64_MAX / MS_PER_DAY || amount < INT64_MIN / MS_PER_DAY)
        return (__int128)amount * MS_PER_DAY * 4; /* too far */
    struct local_time time = calendar_local(zone, time_ms);
    int64_t months = months_of(&time) + amount * unit->months;
    int64_t date = MIN(first_of_month(months) + time.day - 1, first_of_month(months + 1) - 1) + amount * unit->days;
    return calendar_moment(zone, date,
                           floor_modulo(floor_modulo(time_ms, MS_PER_DAY) + (int64_t)time.offset_s * 1000, MS_PER_DAY));
}

struct bson operator_date_add(const struct operator_call *call)
{
    struct arguments arguments = begin(call);
    int64_t time_ms = time_of(&arguments, take(&arguments, "startDate"));
    const struct date_unit *unit = date_unit_named(call->context, take(&arguments, "unit"));
    int64_t amount = take_whole(&arguments, "amount", 0, -INT64_MAX, INT64_MAX);
    if (gives_null(&arguments)) return BSON_NULL_VALUE;
    return date_or_overflow(call, date_add(&arguments.zone, time_ms, unit, is(call, "$dateAdd") ? amount : -amount));
}

/* The first date from 2000-01-01 on with which a unit of days begins. */
static int64_t first_day(struct arguments *arguments, const struct date_unit *unit)
{
    if (unit->days != 7) return 0;
    struct bson name = take(arguments, "startOfWeek");
    for (int day = 0; day < 7; day++)
        if (name.type == BSON_MISSING || strcasecmp(bson_text(name), weekday_names[day]) == 0 ||
            (bson_string(name).n == 3 && strncasecmp(bson_text(name), weekday_names[day], 3) == 0))
            return floor_modulo(day - date_weekday(0), 7);
    doc_fail(arguments->call->context, DOC_BAD_VALUE, "unknown day of week value: %s", bson_text(name));
    return 0;
}

/* The number of the unit in which the moment lies. */
static __int128 unit_number(const struct time_zone *zone, int64_t time_ms, const struct date_unit *unit, int64_t first)
{
    struct local_time time = calendar_local(zone, time_ms);
    if (unit->months != 0) return floor_divide(months_of(&time), unit->months);
    if (unit->days != 0) return floor_divide(time.date - first, unit->days);
    return (__int128)floor_divide(time_ms, unit->ms) +
           (floor_modulo(time_ms, unit->ms) + floor_modulo((int64_t)time.offset_s * 1000, unit->ms)) / unit->ms;
}

struct bson operator_date_difference(const struct operator_call *call)
{
    struct arguments arguments = begin(call);
    int64_t start_ms = time_of(&arguments, take(&arguments, "startDate"));
    int64_t end_ms = time_of(&arguments, take(&arguments, "endDate"));
    const struct date_unit *unit = date_unit_named(call->context, take(&arguments, "unit"));
    int64_t first = first_day(&arguments, unit);
    if (gives_null(&arguments)) return BSON_NULL_VALUE;
    struct bson count = date_or_overflow(call, unit_number(&arguments.zone, end_ms, unit, first) -
                                                   unit_number(&arguments.zone, start_ms, unit, first));
    return (struct bson){BSON_INT64, count.data};
}

/* Bins are counted from the beginning of the year 2000 in the zone. */
struct bson operator_date_truncate(const struct operator_call *call)
{
    struct arguments arguments = begin(call);
    int64_t time_ms = time_of(&arguments, take(&arguments, "date"));
    const struct date_unit *unit = date_unit_named(call->context, take(&arguments, "unit"));
    int64_t size = take_whole(&arguments, "binSize", 1, 1, INT64_C(100000000000)), first = first_day(&arguments, unit);
    if (gives_null(&arguments)) return BSON_NULL_VALUE;
    if (unit->ms != 0) {
        __int128 bin_ms = (__int128)size * unit->ms, since = time_ms - calendar_moment(&arguments.zone, 0, 0);
        return date_or_overflow(call, time_ms - (since % bin_ms + bin_ms) % bin_ms);
    }
    struct local_time time = calendar_local(&arguments.zone, time_ms);
    int64_t date = unit->days != 0
                       ? time.date - floor_modulo(time.date - first, size * unit->days)
                       : first_of_month(months_of(&time) -
                                        floor_modulo(months_of(&time) - INT64_C(2000) * 12, size * unit->months));
    return date_or_overflow(call, calendar_moment(&arguments.zone, date, 0));
}

struct bson operator_timestamp_part(const struct operator_call *call)
{
    if (argument(call, 0).type != BSON_TIMESTAMP) return mismatch(call, argument(call, 0));
    return doc_wide(call->context, BSON_INT64, get_u32(argument(call, 0).data.p + (is(call, "$tsSecond") ? 4 : 0)));
}
