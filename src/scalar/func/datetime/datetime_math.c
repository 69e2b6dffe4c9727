/* datetime_math.c - the clock, and arithmetic on dates, times and intervals.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>

#include "scalar/func/func_internal.h"
#include "scalar/value/datetime.h"

static bool transaction_time(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(call->context->transaction_time_us));
}

static bool statement_time(struct call *call, const struct value *args, struct value *out)
{
    return give(out, value_int(call->context->statement_time_us));
}

static bool clock_time(struct call *call, const struct value *args, struct value *out)
{
    const struct sql_hooks *hooks = call->context->hooks;
    if (hooks == NULL || hooks->clock_us == NULL)
        return sql_unsupported(call->context->error, "reading the clock here");
    return give(out, value_int(hooks->clock_us(call->context)));
}

/* The variant of an addition is its sign. */
static bool date_plus_days(struct call *call, const struct value *args, struct value *out)
{
    bool date_first = call->argument_types[0] == TYPE_DATE;
    struct value date = args[!date_first];
    return date_is_finite(date.i)
               ? date_result(call->context, date.i + call->function->variant * args[date_first].i, out)
               : give(out, date);
}

static bool date_difference(struct call *call, const struct value *args, struct value *out)
{
    if (!date_is_finite(args[0].i) || !date_is_finite(args[1].i))
        return sql_fail(call->context->error, "22008", "cannot subtract infinite dates");
    return give(out, value_int(args[0].i - args[1].i));
}

static bool date_plus_time(struct call *call, const struct value *args, struct value *out)
{
    bool date_first = call->argument_types[0] == TYPE_DATE;
    if (!timestamp_of_date(call->context, args[!date_first].i, out)) return false;
    return !timestamp_is_finite(out->i) || timestamp_result(call->context, (__int128)out->i + args[date_first].i, out);
}

static bool plus_interval(struct call *call, const struct value *args, struct value *out)
{
    bool interval_first = call->argument_types[0] == TYPE_INTERVAL;
    uint32_t type = call->argument_types[interval_first];
    struct value moment = args[interval_first];
    struct interval interval = interval_of(args[!interval_first]);
    int64_t within_day = interval.time_us % DAY_US * call->function->variant;
    if (type == TYPE_TIME) return give(out, value_int(floor_modulo(moment.i + within_day, DAY_US)));
    if (type == TYPE_TIMETZ)
        return give(out, timetz_value(floor_modulo(timetz_time(moment) + within_day, DAY_US), timetz_offset(moment)));
    if (type == TYPE_DATE && !timestamp_of_date(call->context, moment.i, &moment)) return false;
    return timestamp_add(call->context, call->result_type, moment.i, interval, call->function->variant, out);
}

static bool moment_difference(struct call *call, const struct value *args, struct value *out)
{
    if (!timestamp_is_finite(args[0].i) || !timestamp_is_finite(args[1].i))
        return sql_fail(call->context->error, "22008", "cannot subtract infinite timestamps");
    __int128 difference = (__int128)args[0].i - args[1].i,
             days = call->argument_types[0] == TYPE_TIME ? 0 : difference / DAY_US;
    return interval_result(call->context, 0, days, difference - days * DAY_US, out);
}

static bool interval_sum(struct call *call, const struct value *args, struct value *out)
{
    struct interval a = call->argument_count == 2 ? interval_of(args[0]) : (struct interval){0},
                    b = interval_of(args[call->argument_count - 1]);
    __int128 sign = call->function->variant;
    return interval_result(call->context, a.months + sign * b.months, a.days + sign * b.days,
                           a.time_us + sign * b.time_us, out);
}

static bool interval_product(struct call *call, const struct value *args, struct value *out)
{
    bool interval_first = call->argument_types[0] == TYPE_INTERVAL;
    return interval_scale(call->context, interval_of(args[!interval_first]), args[interval_first].f,
                          call->function->variant == '/', out);
}

/* Moves whole units from `*small` to `*large`, and gives both the same sign. */
static void carry(__int128 *large, __int128 *small, int64_t unit)
{
    __int128 total = *large * unit + *small;
    *large = total / unit;
    *small = total % unit;
}

enum { JUSTIFY_HOURS = 1, JUSTIFY_DAYS = 2 };

static bool justify(struct call *call, const struct value *args, struct value *out)
{
    struct interval interval = interval_of(args[0]);
    __int128 months = interval.months, days = interval.days, time_us = interval.time_us;
    if (call->function->variant == (JUSTIFY_HOURS | JUSTIFY_DAYS)) {
        days += months * 30;
        months = 0;
    }
    if ((call->function->variant & JUSTIFY_HOURS) != 0) carry(&days, &time_us, DAY_US);
    if ((call->function->variant & JUSTIFY_DAYS) != 0) carry(&months, &days, 30);
    return interval_result(call->context, months, days, time_us, out);
}

static bool age(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    const struct time_zone *zone = call->argument_types[0] == TYPE_TIMESTAMPTZ ? context->time_zone : NULL;
    struct value to, from;
    if (!timestamp_to_local(context, zone, args[call->argument_count - 1].i, &from)) return false;
    if (call->argument_count == 2 ? !timestamp_to_local(context, zone, args[0].i, &to)
                                  : !timestamp_to_local(context, context->time_zone, context->transaction_time_us, &to))
        return false;
    if (!timestamp_is_finite(from.i) || !timestamp_is_finite(to.i))
        return sql_fail(call->context->error, "22008", "timestamp out of range");
    if (call->argument_count == 1) to.i -= floor_modulo(to.i, DAY_US);
    int64_t sign = to.i < from.i ? -1 : 1;
    struct civil later = civil_of_timestamp(sign > 0 ? to.i : from.i),
                 earlier = civil_of_timestamp(sign > 0 ? from.i : to.i);
    int64_t time_us = later.time_us - earlier.time_us, days = later.day - earlier.day - (time_us < 0);
    int64_t months = (later.year - earlier.year) * 12 + later.month - earlier.month - (days < 0);
    if (days < 0) days += days_in_month(earlier.year, earlier.month);
    return interval_result(context, sign * months, sign * days, sign * floor_modulo(time_us, DAY_US), out);
}

static bool is_finite(struct call *call, const struct value *args, struct value *out)
{
    uint32_t type = call->argument_types[0];
    return give(out, value_bool(type == TYPE_INTERVAL ||
                                (type == TYPE_DATE ? date_is_finite(args[0].i) : timestamp_is_finite(args[0].i))));
}

/* (a, b) OVERLAPS (c, d). A NULL end may lie anywhere, so it leaves the answer open unless the known ends decide it. */
static bool overlaps(struct call *call, const struct value *args, struct value *out)
{
    struct value periods[2][2];
    for (size_t i = 0; i < 2; i++) {
        struct value start = args[2 * i], end = args[2 * i + 1];
        if (call->argument_types[2 * i + 1] == TYPE_INTERVAL && !end.null) {
            if (start.null) end = start;
            else if (call->argument_types[0] == TYPE_TIME)
                end = value_int(floor_modulo(start.i + interval_of(end).time_us % DAY_US, DAY_US));
            else if (!timestamp_add(call->context, call->argument_types[0], start.i, interval_of(end), 1, &end))
                return false;
        }
        bool swap = start.null || (!end.null && end.i < start.i);
        periods[i][0] = swap ? end : start;
        periods[i][1] = swap ? start : end;
        if (periods[i][0].null) return give(out, value_null());
    }
    bool second_is_earlier = periods[1][0].i < periods[0][0].i;
    const struct value *earlier = periods[second_is_earlier], *later = periods[!second_is_earlier];
    if (earlier[0].i != later[0].i && !earlier[1].null && later[0].i < earlier[1].i) return give(out, value_bool(true));
    return give(out, earlier[1].null || later[1].null ? value_null() : value_bool(earlier[0].i == later[0].i));
}

static bool make_date_of(struct call *call, const struct value *args, struct value *out)
{
    int64_t year = args[0].i + (args[0].i < 0), month = args[1].i, day = args[2].i;
    if (args[0].i == 0 || month < 1 || month > 12 || day < 1 || day > days_in_month(year, (int)month))
        return sql_fail(call->context->error, "22008", "date field value out of range: %d-%02d-%02d", (int)year,
                        (int)month, (int)day);
    return date_result(call->context, date_of(year, (int)month, day), out);
}

static bool make_time(struct call *call, const struct value *args, struct value *out)
{
    int64_t hour = args[0].i, minute = args[1].i;
    double second = args[2].f;
    bool valid = hour >= 0 && minute >= 0 && minute < 60 && second >= 0 && second <= 60;
    if (valid) *out = value_int(hour * HOUR_US + minute * MINUTE_US + (int64_t)rint(second * 1e6));
    return (valid && out->i <= DAY_US) ||
           sql_fail(call->context->error, "22008", "time field value out of range: %d:%02d:%02g", (int)hour,
                    (int)minute, second);
}

bool find_zone(struct call *call, struct value name, struct time_zone *out)
{
    return time_zone_find_in_value(value_view(name), out) ||
           sql_fail(call->context->error, "22023", "time zone \"%.*s\" not recognized", SHOWN(value_view(name)));
}

static bool make_timestamp(struct call *call, const struct value *args, struct value *out)
{
    struct value date, time;
    struct time_zone zone;
    if (!make_date_of(call, args, &date) || !make_time(call, args + 3, &time) ||
        !timestamp_result(call->context, (__int128)date.i * DAY_US + time.i, out))
        return false;
    if (call->result_type == TYPE_TIMESTAMP) return true;
    if (call->argument_count == 6) return timestamp_to_utc(call->context, call->context->time_zone, out->i, out);
    struct bytes name = value_view(args[6]);
    if (name.n != 0 && ascii_is_digit(name.p[0]))
        return sql_fail(call->context->error, "22023", "a numeric time zone must start with - or +");
    if (name.n > 1 && (name.p[0] == '+' || name.p[0] == '-')) { /* here an offset is ISO's, not POSIX's */
        if (!datetime_parse(call->context, TYPE_TIMETZ,
                            bytes_str(arena_printf(call->context->arena, "00:00%.*s", SHOWN(name))), &time))
            return sql_fail(call->context->error, "22023", "numeric time zone \"%.*s\" is invalid", SHOWN(name));
        zone = (struct time_zone){.offset_s = timetz_offset(time)};
    } else if (!find_zone(call, args[6], &zone)) {
        return false;
    }
    return timestamp_to_utc(call->context, &zone, out->i, out);
}

static bool make_interval(struct call *call, const struct value *args, struct value *out)
{
    struct value all[7] = {0};
    for (size_t i = 0; i < call->argument_count; i++) all[i] = args[i];
    if (!(fabs(all[6].f) < 1e13)) return sql_fail(call->context->error, "22008", "interval out of range");
    return interval_result(call->context, all[0].i * 12 + all[1].i, all[2].i * 7 + all[3].i,
                           all[4].i * HOUR_US + all[5].i * MINUTE_US + (__int128)rint(all[6].f * 1e6), out);
}

static bool from_unix_time(struct call *call, const struct value *args, struct value *out)
{
    double seconds = args[0].f;
    if (isinf(seconds)) return give(out, value_int(seconds > 0 ? TIMESTAMP_INFINITY : TIMESTAMP_MINUS_INFINITY));
    if (!(fabs(seconds) < 1e14))
        return sql_fail(call->context->error, "22008", "timestamp out of range: \"%g\"", seconds);
    return timestamp_result(call->context, (__int128)rint((seconds - SQL_EPOCH_UNIX_US / 1e6) * 1e6), out);
}

static bool at_time_zone(struct call *call, const struct value *args, struct value *out)
{
    struct time_zone zone = {0};
    if (call->argument_types[0] == TYPE_INTERVAL) {
        struct interval offset = interval_of(args[0]);
        if (offset.months != 0 || offset.days != 0 || offset.time_us / (ZONE_OFFSET_LIMIT_S * SECOND_US) != 0)
            return sql_fail(call->context->error, "22023",
                            "an interval that is a time zone must be shorter than 16 hours");
        zone.offset_s = (int32_t)(offset.time_us / SECOND_US);
    } else if (!find_zone(call, args[0], &zone)) {
        return false;
    }
    if (call->result_type == TYPE_TIMESTAMP) return timestamp_to_local(call->context, &zone, args[1].i, out);
    if (call->result_type == TYPE_TIMESTAMPTZ) return timestamp_to_utc(call->context, &zone, args[1].i, out);
    int32_t offset_s = time_zone_at(&zone, call->context->transaction_time_us).offset_s;
    return give(
        out, timetz_value(floor_modulo(timetz_time(args[1]) + (offset_s - timetz_offset(args[1])) * SECOND_US, DAY_US),
                          offset_s));
}

static bool timestamp_series(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct interval step = interval_of(args[2]);
    __int128 span = interval_span(step);
    if (span == 0) return sql_fail(call->context->error, "22023", "step size cannot equal zero");
    if (state->position++ == 0) state->current = args[0];
    else if (!timestamp_add(call->context, call->result_type, state->current.i, step, 1, &state->current)) return false;
    state->done = span > 0 ? state->current.i > args[1].i : state->current.i < args[1].i;
    return give(row, state->current);
}

static bool date_at_time(struct call *call, const struct value *args, struct value *out)
{
    size_t at = call->argument_types[0] != TYPE_DATE;
    struct value time = args[1 - at];
    if (!date_is_finite(args[at].i)) return timestamp_of_date(call->context, args[at].i, out);
    return timestamp_result(call->context,
                            (__int128)args[at].i * DAY_US + timetz_time(time) - timetz_offset(time) * SECOND_US, out);
}

static bool date_and_time_in_zone(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    if (!timestamp_of_date(context, args[0].i, out)) return false;
    return !timestamp_is_finite(out->i) || (timestamp_result(context, (__int128)out->i + args[1].i, out) &&
                                            timestamp_to_utc(context, context->time_zone, out->i, out));
}

/* date_add and date_subtract, whose sign is the variant. */
static bool add_in_zone(struct call *call, const struct value *args, struct value *out)
{
    struct time_zone zone;
    struct sql_context context = *call->context;
    context.time_zone = &zone;
    return find_zone(call, args[2], &zone) &&
           timestamp_add(&context, TYPE_TIMESTAMPTZ, args[0].i, interval_of(args[1]), call->function->variant, out);
}

static bool series_in_zone(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct time_zone zone;
    struct sql_context context = *call->context;
    struct call inner = *call;
    context.time_zone = &zone;
    inner.context = &context;
    return find_zone(call, args[3], &zone) && timestamp_series(&inner, args, state, row);
}

/* What AT LOCAL stands for. */
static bool at_session_zone(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    if (call->result_type != TYPE_TIMETZ)
        return value_cast(context, call->argument_types[0], call->result_type, -1, CAST_EXPLICIT, args[0], out);
    int32_t offset_s = time_zone_at(context->time_zone, context->transaction_time_us).offset_s;
    return give(
        out, timetz_value(floor_modulo(timetz_time(args[0]) + (offset_s - timetz_offset(args[0])) * SECOND_US, DAY_US),
                          offset_s));
}

#define OVERLAPS(start, first_end, second_end, more_flags)                               \
    SQL_FUNCTION("overlaps", overlaps, TYPE_BOOL, (start, first_end, start, second_end), \
                 .flags = FUNCTION_TAKES_NULL | (more_flags))

const struct function datetime_functions[] = {
    SQL_FUNCTION("now", transaction_time, TYPE_TIMESTAMPTZ, (TYPE_NONE), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("transaction_timestamp", transaction_time, TYPE_TIMESTAMPTZ, (TYPE_NONE), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("statement_timestamp", statement_time, TYPE_TIMESTAMPTZ, (TYPE_NONE), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("clock_timestamp", clock_time, TYPE_TIMESTAMPTZ, (TYPE_NONE), .flags = FUNCTION_VOLATILE),
    SQL_OPERATOR("+", date_plus_days, TYPE_DATE, (TYPE_DATE, TYPE_INT4), .variant = 1),
    SQL_OPERATOR("+", date_plus_days, TYPE_DATE, (TYPE_INT4, TYPE_DATE), .variant = 1),
    SQL_OPERATOR("-", date_plus_days, TYPE_DATE, (TYPE_DATE, TYPE_INT4), .variant = -1),
    SQL_OPERATOR("-", date_difference, TYPE_INT4, (TYPE_DATE, TYPE_DATE)),
    SQL_OPERATOR("+", date_plus_time, TYPE_TIMESTAMP, (TYPE_DATE, TYPE_TIME)),
    SQL_OPERATOR("+", date_plus_time, TYPE_TIMESTAMP, (TYPE_TIME, TYPE_DATE)),
    SQL_OPERATOR("+", plus_interval, TYPE_TIMESTAMP, (TYPE_DATE, TYPE_INTERVAL), .variant = 1),
    SQL_OPERATOR("+", plus_interval, TYPE_TIMESTAMP, (TYPE_INTERVAL, TYPE_DATE), .variant = 1),
    SQL_OPERATOR("+", plus_interval, TYPE_TIMESTAMP, (TYPE_TIMESTAMP, TYPE_INTERVAL), .variant = 1),
    SQL_OPERATOR("+", plus_interval, TYPE_TIMESTAMP, (TYPE_INTERVAL, TYPE_TIMESTAMP), .variant = 1),
    SQL_OPERATOR("-", plus_interval, TYPE_TIMESTAMP, (TYPE_DATE, TYPE_INTERVAL), .variant = -1),
    SQL_OPERATOR("-", plus_interval, TYPE_TIMESTAMP, (TYPE_TIMESTAMP, TYPE_INTERVAL), .variant = -1),
    SQL_OPERATOR("+", plus_interval, TYPE_TIMESTAMPTZ, (TYPE_TIMESTAMPTZ, TYPE_INTERVAL), .flags = FUNCTION_STABLE,
                 .variant = 1),
    SQL_OPERATOR("+", plus_interval, TYPE_TIMESTAMPTZ, (TYPE_INTERVAL, TYPE_TIMESTAMPTZ), .flags = FUNCTION_STABLE,
                 .variant = 1),
    SQL_OPERATOR("-", plus_interval, TYPE_TIMESTAMPTZ, (TYPE_TIMESTAMPTZ, TYPE_INTERVAL), .flags = FUNCTION_STABLE,
                 .variant = -1),
    SQL_OPERATOR("+", plus_interval, TYPE_TIME, (TYPE_TIME, TYPE_INTERVAL), .variant = 1),
    SQL_OPERATOR("+", plus_interval, TYPE_TIME, (TYPE_INTERVAL, TYPE_TIME), .variant = 1),
    SQL_OPERATOR("+", plus_interval, TYPE_TIMETZ, (TYPE_TIMETZ, TYPE_INTERVAL), .variant = 1),
    SQL_OPERATOR("+", plus_interval, TYPE_TIMETZ, (TYPE_INTERVAL, TYPE_TIMETZ), .variant = 1),
    SQL_OPERATOR("-", plus_interval, TYPE_TIME, (TYPE_TIME, TYPE_INTERVAL), .variant = -1),
    SQL_OPERATOR("-", plus_interval, TYPE_TIMETZ, (TYPE_TIMETZ, TYPE_INTERVAL), .variant = -1),
    SQL_OPERATOR("-", moment_difference, TYPE_INTERVAL, (TYPE_TIMESTAMP, TYPE_TIMESTAMP)),
    SQL_OPERATOR("-", moment_difference, TYPE_INTERVAL, (TYPE_TIMESTAMPTZ, TYPE_TIMESTAMPTZ)),
    SQL_OPERATOR("-", moment_difference, TYPE_INTERVAL, (TYPE_TIME, TYPE_TIME)),
    SQL_OPERATOR("+", interval_sum, TYPE_INTERVAL, (TYPE_INTERVAL, TYPE_INTERVAL), .variant = 1),
    SQL_OPERATOR("-", interval_sum, TYPE_INTERVAL, (TYPE_INTERVAL, TYPE_INTERVAL), .variant = -1),
    SQL_OPERATOR("-", interval_sum, TYPE_INTERVAL, (TYPE_INTERVAL), .variant = -1),
    SQL_OPERATOR("*", interval_product, TYPE_INTERVAL, (TYPE_INTERVAL, TYPE_FLOAT8), .variant = '*'),
    SQL_OPERATOR("*", interval_product, TYPE_INTERVAL, (TYPE_FLOAT8, TYPE_INTERVAL), .variant = '*'),
    SQL_OPERATOR("/", interval_product, TYPE_INTERVAL, (TYPE_INTERVAL, TYPE_FLOAT8), .variant = '/'),
    SQL_FUNCTION("justify_hours", justify, TYPE_INTERVAL, (TYPE_INTERVAL), .variant = JUSTIFY_HOURS),
    SQL_FUNCTION("justify_days", justify, TYPE_INTERVAL, (TYPE_INTERVAL), .variant = JUSTIFY_DAYS),
    SQL_FUNCTION("justify_interval", justify, TYPE_INTERVAL, (TYPE_INTERVAL), .variant = JUSTIFY_HOURS | JUSTIFY_DAYS),
    SQL_FUNCTION("age", age, TYPE_INTERVAL, (TYPE_TIMESTAMP, TYPE_TIMESTAMP)),
    SQL_FUNCTION("age", age, TYPE_INTERVAL, (TYPE_TIMESTAMPTZ, TYPE_TIMESTAMPTZ), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("age", age, TYPE_INTERVAL, (TYPE_TIMESTAMP), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("age", age, TYPE_INTERVAL, (TYPE_TIMESTAMPTZ), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("isfinite", is_finite, TYPE_BOOL, (TYPE_DATE)),
    SQL_FUNCTION("isfinite", is_finite, TYPE_BOOL, (TYPE_TIMESTAMP)),
    SQL_FUNCTION("isfinite", is_finite, TYPE_BOOL, (TYPE_TIMESTAMPTZ)),
    SQL_FUNCTION("isfinite", is_finite, TYPE_BOOL, (TYPE_INTERVAL)),
    SQL_FUNCTION("overlaps", overlaps, TYPE_BOOL, (TYPE_TIMESTAMP, TYPE_TIMESTAMP, TYPE_TIMESTAMP, TYPE_TIMESTAMP),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("overlaps", overlaps, TYPE_BOOL, (TYPE_TIMESTAMP, TYPE_INTERVAL, TYPE_TIMESTAMP, TYPE_INTERVAL),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("overlaps", overlaps, TYPE_BOOL,
                 (TYPE_TIMESTAMPTZ, TYPE_TIMESTAMPTZ, TYPE_TIMESTAMPTZ, TYPE_TIMESTAMPTZ),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("overlaps", overlaps, TYPE_BOOL, (TYPE_TIME, TYPE_TIME, TYPE_TIME, TYPE_TIME),
                 .flags = FUNCTION_TAKES_NULL),
    SQL_FUNCTION("overlaps", overlaps, TYPE_BOOL, (TYPE_TIMESTAMPTZ, TYPE_INTERVAL, TYPE_TIMESTAMPTZ, TYPE_INTERVAL),
                 .flags = FUNCTION_TAKES_NULL | FUNCTION_STABLE),
    OVERLAPS(TYPE_TIME, TYPE_INTERVAL, TYPE_INTERVAL, 0),
    OVERLAPS(TYPE_TIME, TYPE_INTERVAL, TYPE_TIME, 0),
    OVERLAPS(TYPE_TIME, TYPE_TIME, TYPE_INTERVAL, 0),
    OVERLAPS(TYPE_TIMESTAMP, TYPE_INTERVAL, TYPE_TIMESTAMP, 0),
    OVERLAPS(TYPE_TIMESTAMP, TYPE_TIMESTAMP, TYPE_INTERVAL, 0),
    OVERLAPS(TYPE_TIMESTAMPTZ, TYPE_INTERVAL, TYPE_TIMESTAMPTZ, FUNCTION_STABLE),
    OVERLAPS(TYPE_TIMESTAMPTZ, TYPE_TIMESTAMPTZ, TYPE_INTERVAL, FUNCTION_STABLE),
    SQL_OPERATOR("+", date_at_time, TYPE_TIMESTAMPTZ, (TYPE_DATE, TYPE_TIMETZ)),
    SQL_OPERATOR("+", date_at_time, TYPE_TIMESTAMPTZ, (TYPE_TIMETZ, TYPE_DATE)),
    SQL_FUNCTION("make_date", make_date_of, TYPE_DATE, (TYPE_INT4, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("make_time", make_time, TYPE_TIME, (TYPE_INT4, TYPE_INT4, TYPE_FLOAT8)),
    SQL_FUNCTION("make_timestamp", make_timestamp, TYPE_TIMESTAMP,
                 (TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_FLOAT8)),
    SQL_FUNCTION("make_timestamptz", make_timestamp, TYPE_TIMESTAMPTZ,
                 (TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_FLOAT8), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("make_timestamptz", make_timestamp, TYPE_TIMESTAMPTZ,
                 (TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_FLOAT8, TYPE_TEXT),
                 .flags = FUNCTION_STABLE),
    SQL_FUNCTION("make_interval", make_interval, TYPE_INTERVAL, (TYPE_NONE)),
    SQL_FUNCTION("make_interval", make_interval, TYPE_INTERVAL, (TYPE_INT4)),
    SQL_FUNCTION("make_interval", make_interval, TYPE_INTERVAL, (TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("make_interval", make_interval, TYPE_INTERVAL, (TYPE_INT4, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("make_interval", make_interval, TYPE_INTERVAL, (TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("make_interval", make_interval, TYPE_INTERVAL,
                 (TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("make_interval", make_interval, TYPE_INTERVAL,
                 (TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4)),
    SQL_FUNCTION("make_interval", make_interval, TYPE_INTERVAL,
                 (TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_INT4, TYPE_FLOAT8)),
    SQL_FUNCTION("to_timestamp", from_unix_time, TYPE_TIMESTAMPTZ, (TYPE_FLOAT8)),
    SQL_FUNCTION("timezone", at_time_zone, TYPE_TIMESTAMP, (TYPE_TEXT, TYPE_TIMESTAMPTZ)),
    SQL_FUNCTION("timezone", at_time_zone, TYPE_TIMESTAMP, (TYPE_INTERVAL, TYPE_TIMESTAMPTZ)),
    SQL_FUNCTION("timezone", at_time_zone, TYPE_TIMESTAMPTZ, (TYPE_TEXT, TYPE_TIMESTAMP)),
    SQL_FUNCTION("timezone", at_time_zone, TYPE_TIMESTAMPTZ, (TYPE_INTERVAL, TYPE_TIMESTAMP)),
    SQL_FUNCTION("timezone", at_time_zone, TYPE_TIMETZ, (TYPE_TEXT, TYPE_TIMETZ), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("timezone", at_time_zone, TYPE_TIMETZ, (TYPE_INTERVAL, TYPE_TIMETZ), .flags = FUNCTION_STABLE),
    SQL_SET("generate_series", timestamp_series, TYPE_TIMESTAMP, (TYPE_TIMESTAMP, TYPE_TIMESTAMP, TYPE_INTERVAL)),
    SQL_SET("generate_series", timestamp_series, TYPE_TIMESTAMPTZ, (TYPE_TIMESTAMPTZ, TYPE_TIMESTAMPTZ, TYPE_INTERVAL),
            .flags = FUNCTION_STABLE),
    {0},
};

const struct function added_datetime_functions[] = {
    OVERLAPS(TYPE_TIMETZ, TYPE_TIMETZ, TYPE_TIMETZ, 0),
    SQL_FUNCTION("timestamptz", date_and_time_in_zone, TYPE_TIMESTAMPTZ, (TYPE_DATE, TYPE_TIME),
                 .flags = FUNCTION_STABLE),
    SQL_FUNCTION("date_add", add_in_zone, TYPE_TIMESTAMPTZ, (TYPE_TIMESTAMPTZ, TYPE_INTERVAL, TYPE_TEXT), .variant = 1),
    SQL_FUNCTION("date_subtract", add_in_zone, TYPE_TIMESTAMPTZ, (TYPE_TIMESTAMPTZ, TYPE_INTERVAL, TYPE_TEXT),
                 .variant = -1),
    SQL_SET("generate_series", series_in_zone, TYPE_TIMESTAMPTZ,
            (TYPE_TIMESTAMPTZ, TYPE_TIMESTAMPTZ, TYPE_INTERVAL, TYPE_TEXT)),
    SQL_FUNCTION("timezone", at_session_zone, TYPE_TIMESTAMP, (TYPE_TIMESTAMPTZ), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("timezone", at_session_zone, TYPE_TIMESTAMPTZ, (TYPE_TIMESTAMP), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("timezone", at_session_zone, TYPE_TIMETZ, (TYPE_TIMETZ), .flags = FUNCTION_STABLE),
    {0},
};
