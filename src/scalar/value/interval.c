/* interval.c - intervals: input, output, and arithmetic with timestamps.
 * SPDX-License-Identifier: Apache-2.0 */
#include <math.h>
#include <stdlib.h>

#include "scalar/value/datetime.h"
#include "scalar/value/scalar.h"

static const struct {
    const char *spellings; /* a space is on both sides of each */
    int64_t size;
} units[UNIT_NONE] = {
    [UNIT_MICROSECOND] = {" microsecond microseconds us usec usecs usecond useconds ", 1},
    [UNIT_MILLISECOND] = {" millisecond milliseconds ms msec msecs msecond mseconds ", 1000},
    [UNIT_SECOND] = {" second seconds s sec secs ", SECOND_US},
    [UNIT_MINUTE] = {" minute minutes m min mins ", MINUTE_US},
    [UNIT_HOUR] = {" hour hours h hr hrs ", HOUR_US},
    [UNIT_DAY] = {" day days d ", DAY_US},
    [UNIT_WEEK] = {" week weeks w ", 7 * DAY_US},
    [UNIT_MONTH] = {" month months mon mons ", 1},
    [UNIT_QUARTER] = {" quarter qtr ", 3},
    [UNIT_YEAR] = {" year years y yr yrs ", 12},
    [UNIT_DECADE] = {" decade decades dec decs ", 120},
    [UNIT_CENTURY] = {" century centuries c cent ", 1200},
    [UNIT_MILLENNIUM] = {" millennium millenniums millennia mil mils ", 12000},
};

enum time_unit time_unit_find(struct bytes word)
{
    char spelling[20] = " ";
    if (word.n == 0 || word.n > sizeof spelling - 3 || memchr(word.p, ' ', word.n) != NULL) return UNIT_NONE;
    for (size_t i = 0; i < word.n; i++) spelling[i + 1] = (char)ascii_lower(word.p[i]);
    spelling[word.n + 1] = ' ';
    /* extract() comes here for each row, mostly with a first spelling. */
    for (enum time_unit first = UNIT_MICROSECOND; first < UNIT_NONE; first++)
        if (units[first].spellings[1] == spelling[1] && strncmp(units[first].spellings, spelling, word.n + 2) == 0)
            return first;
    enum time_unit unit = UNIT_MICROSECOND;
    while (unit < UNIT_NONE && strstr(units[unit].spellings, spelling) == NULL) unit++;
    return unit;
}

int64_t time_unit_size(enum time_unit unit) { return unit < UNIT_NONE ? units[unit].size : 0; }

static bool fail_range(struct sql_context *context)
{
    return sql_fail(context->error, "22008", "interval out of range");
}

bool interval_result(struct sql_context *context, __int128 months, __int128 days, __int128 time_us, struct value *out)
{
    struct interval interval = {(int64_t)time_us, (int32_t)days, (int32_t)months};
    *out = interval_value(context->arena, interval);
    return (interval.time_us == time_us && interval.days == days && interval.months == months) || fail_range(context);
}

/* ---- input ---- */

struct parser {
    const char *at;
    __int128 months, days, time_us;
    unsigned seen;     /* a bit for each unit */
    bool out_of_range; /* a field is */
};

struct amount {
    int sign;
    __int128 whole;  /* without the sign */
    double fraction; /* likewise */
};

static bool read_amount(struct parser *parser, struct amount *out)
{
    *out = (struct amount){.sign = *parser->at == '-' ? -1 : 1};
    if (*parser->at == '-' || *parser->at == '+') parser->at += 1 + strspn(parser->at + 1, " ");
    if (!ascii_is_digit(parser->at[*parser->at == '.'])) return false;
    for (; ascii_is_digit(*parser->at); parser->at++) {
        if (out->whole > INT64_MAX) parser->out_of_range = true;
        else out->whole = out->whole * 10 + (*parser->at - '0');
    }
    if (*parser->at != '.') return true;
    double denominator = 1;
    for (parser->at++; ascii_is_digit(*parser->at); parser->at++) {
        if (denominator >= 1e15) continue;
        out->fraction = out->fraction * 10 + (*parser->at - '0');
        denominator *= 10;
    }
    out->fraction /= denominator;
    return true;
}

/* A fraction of a year becomes months, of a month days, and of a day time. */
static bool add_amount(struct parser *parser, struct amount amount, enum time_unit unit)
{
    if (unit == UNIT_NONE || unit == UNIT_QUARTER) return false;
    unsigned covered = unit == UNIT_SECOND && amount.fraction != 0 ? (2u << UNIT_SECOND) - 1 : 1u << unit;
    if ((parser->seen & covered) != 0) return false;
    parser->seen |= covered;
    int64_t size = units[unit].size;
    __int128 whole = (__int128)amount.whole * amount.sign;
    double fraction = amount.fraction * amount.sign;
    if (unit < UNIT_DAY) {
        parser->time_us += whole * size + (int64_t)rint(fraction * (double)size);
    } else if (unit > UNIT_MONTH) {
        parser->months += whole * size + (int64_t)rint(fraction * (double)size);
    } else {
        int days = unit == UNIT_MONTH ? 30 : (int)(size / DAY_US);
        if (unit == UNIT_MONTH) parser->months += whole;
        else parser->days += whole * days;
        fraction *= days;
        parser->days += (int)fraction;
        parser->time_us += (int64_t)rint((fraction - trunc(fraction)) * (double)DAY_US);
    }
    return true;
}

/* The rest of "h:m", "h:m:s" or "m:s.f", after the first number. */
static bool read_clock(struct parser *parser, struct amount first, bool minutes_first)
{
    enum { CLOCK_UNITS = (2u << UNIT_HOUR) - 1 };
    if ((parser->seen & CLOCK_UNITS) != 0) return false;
    struct amount parts[3] = {first};
    size_t count = 1;
    for (; count < 3 && *parser->at == ':'; count++) {
        parser->at++;
        if (!ascii_is_digit(*parser->at) || parts[count - 1].fraction != 0 || !read_amount(parser, &parts[count]))
            return false;
        parts[count].sign = first.sign;
        parser->out_of_range |= parts[count].whole > 59 + (count == 2);
    }
    enum time_unit unit = count == 2 && (minutes_first || parts[1].fraction != 0) ? UNIT_MINUTE : UNIT_HOUR;
    for (size_t i = 0; i < count; i++, unit--)
        if (!add_amount(parser, parts[i], unit)) return false;
    parser->seen |= CLOCK_UNITS;
    return true;
}

static enum time_unit smallest_unit(int fields)
{
    if ((fields & INTERVAL_SECOND) != 0) return UNIT_SECOND;
    if ((fields & INTERVAL_MINUTE) != 0) return UNIT_MINUTE;
    if ((fields & INTERVAL_HOUR) != 0) return UNIT_HOUR;
    if ((fields & INTERVAL_DAY) != 0) return UNIT_DAY;
    return (fields & INTERVAL_MONTH) != 0 ? UNIT_MONTH : UNIT_YEAR;
}

static void skip_spaces(struct parser *parser) { parser->at += strspn(parser->at, " \t\n\r,@"); }

static struct bytes peek_word(const struct parser *parser)
{
    size_t length = 0;
    while (ascii_is_letter(parser->at[length])) length++;
    return bytes_of(parser->at, length);
}

static bool read_field(struct parser *parser, int fields)
{
    struct amount amount, months;
    if (!read_amount(parser, &amount)) return false;
    if (*parser->at == ':') return read_clock(parser, amount, fields == (INTERVAL_MINUTE | INTERVAL_SECOND));
    if (*parser->at == '-' && ascii_is_digit(parser->at[1])) { /* years-months */
        read_amount(parser, &months);
        months.sign = amount.sign;
        parser->out_of_range |= months.whole > 11;
        return add_amount(parser, amount, UNIT_YEAR) && add_amount(parser, months, UNIT_MONTH);
    }
    skip_spaces(parser);
    struct bytes word = peek_word(parser);
    if (word.n != 0 && !bytes_equal_nocase(word, "ago")) {
        parser->at += word.n;
        return add_amount(parser, amount, time_unit_find(word));
    }
    /* A number without a unit counts days if a time follows it. */
    bool last = *parser->at == '\0' || word.n != 0;
    if (!last && strchr(parser->at, ':') == NULL && smallest_unit(fields) != UNIT_HOUR) return false;
    return add_amount(parser, amount, last ? smallest_unit(fields) : UNIT_DAY);
}

static bool read_fields(struct parser *parser, int fields)
{
    for (skip_spaces(parser); *parser->at != '\0'; skip_spaces(parser)) {
        if (bytes_equal_nocase(peek_word(parser), "ago")) {
            parser->at += 3;
            parser->months = -parser->months;
            parser->days = -parser->days;
            parser->time_us = -parser->time_us;
        } else if (!read_field(parser, fields)) {
            return false;
        }
    }
    return parser->seen != 0;
}

/* ISO 8601 allows an exponent too. */
static bool read_iso_amount(struct parser *parser, struct amount *out)
{
    const char *start = parser->at;
    if (!read_amount(parser, out)) return false;
    if (ascii_lower((uint8_t)*parser->at) != 'e') return true;
    char *end;
    double number = fabs(strtod(start, &end));
    if (end <= parser->at) return false;
    parser->at = end;
    parser->out_of_range |= !(number <= 1e15);
    if (number <= 1e15) *out = (struct amount){out->sign, (int64_t)number, number - trunc(number)};
    return true;
}

/* The date or the time without designators, after its first number: 0001-02-03 or 00010203, 04:05:06 or 040506. */
static bool read_positional(struct parser *parser, struct amount amount, size_t digits, bool in_time)
{
    static const enum time_unit order[2][3] = {{UNIT_YEAR, UNIT_MONTH, UNIT_DAY},
                                               {UNIT_HOUR, UNIT_MINUTE, UNIT_SECOND}};
    const enum time_unit *unit = order[in_time];
    char separator = in_time ? ':' : '-';
    if (*parser->at != separator && digits == (in_time ? 6 : 8))
        return add_amount(parser, (struct amount){amount.sign, amount.whole / 10000}, unit[0]) &&
               add_amount(parser, (struct amount){amount.sign, amount.whole / 100 % 100}, unit[1]) &&
               add_amount(parser, (struct amount){amount.sign, amount.whole % 100, amount.fraction}, unit[2]);
    for (size_t i = 0; add_amount(parser, amount, unit[i]); i++) {
        if (i == 2 || *parser->at != separator) return true;
        parser->at++;
        if (!read_iso_amount(parser, &amount)) break;
    }
    return false;
}

/* ISO 8601, after the P: 1Y2M3DT4H5M6S. */
static bool read_designators(struct parser *parser)
{
    bool in_time = false, is_first = true;
    while (*parser->at != '\0') {
        struct amount amount;
        if (*parser->at == 'T') {
            in_time = is_first = true;
            parser->at++;
            continue;
        }
        size_t digits = strspn(parser->at + (*parser->at == '-'), "0123456789");
        if (!read_iso_amount(parser, &amount)) return false;
        if (strchr(in_time ? ":" : "-T", *parser->at) != NULL) { /* also at the end */
            if (!is_first || !read_positional(parser, amount, digits, in_time) ||
                strchr(in_time ? "" : "T", *parser->at) == NULL)
                return false;
            continue;
        }
        is_first = false;
        enum time_unit unit = time_unit_find(bytes_of(parser->at++, 1));
        if (unit == UNIT_MINUTE && !in_time) unit = UNIT_MONTH;
        if (in_time != (unit < UNIT_DAY) || !add_amount(parser, amount, unit)) return false;
    }
    return parser->seen != 0;
}

bool interval_parse(struct sql_context *context, struct bytes text, int32_t modifier, struct value *out)
{
    struct parser parser = {.at = arena_string(context->arena, text_trim(text))};
    if (bytes_equal_nocase(bytes_str(parser.at + (*parser.at == '-' || *parser.at == '+')), "infinity")) {
        sql_error_set(context->error, "22007", "invalid input syntax for type interval: \"%.*s\"", SHOWN(text));
        return sql_detail(context->error, "Infinite intervals are not supported.");
    }
    bool iso = *parser.at == 'P';
    parser.at += iso;
    /* In the standard, a sign before the first field is that of all fields, unless another has its own. */
    bool one_sign = context->style.intervals == INTERVALS_SQL_STANDARD && !iso && *parser.at == '-' &&
                    strstr(parser.at, " -") == NULL && strchr(parser.at, '+') == NULL;
    int sign = one_sign ? -1 : 1;
    parser.at += one_sign;
    if (!(iso ? read_designators(&parser) : read_fields(&parser, modifier < 0 ? INTERVAL_ALL_FIELDS : modifier >> 16)))
        return sql_fail(context->error, "22007", "invalid input syntax for type interval: \"%.*s\"", SHOWN(text));
    if (parser.out_of_range ||
        !interval_result(context, parser.months * sign, parser.days * sign, parser.time_us * sign, out))
        return sql_fail(context->error, "22015", "interval field value out of range: \"%.*s\"", SHOWN(text));
    return true;
}

/* ---- output and arithmetic ---- */

void interval_format(struct interval interval, struct buf *out)
{
    static const char *const names[] = {"year", "mon", "day"};
    int32_t amounts[] = {interval.months / 12, interval.months % 12, interval.days};
    const char *space = "";
    bool after_negative = false;
    for (size_t i = 0; i < 3; i++) {
        if (amounts[i] == 0) continue;
        buf_printf(out, "%s%s%d %s%s", space, after_negative && amounts[i] > 0 ? "+" : "", amounts[i], names[i],
                   amounts[i] == 1 ? "" : "s");
        after_negative = amounts[i] < 0;
        space = " ";
    }
    if (interval.time_us == 0 && *space != '\0') return;
    buf_printf(out, "%s%s", space, interval.time_us < 0 ? "-" : after_negative ? "+" : "");
    time_format(interval.time_us, out);
}

bool interval_apply_modifier(struct sql_context *context, struct value value, int32_t modifier, struct value *out)
{
    struct interval interval = interval_of(value);
    enum time_unit unit = smallest_unit(modifier >> 16);
    if (unit == UNIT_YEAR) interval.months -= interval.months % 12;
    if (unit >= UNIT_MONTH) interval.days = 0;
    if (unit >= UNIT_DAY) interval.time_us = 0;
    else if (unit > UNIT_SECOND) interval.time_us -= interval.time_us % units[unit].size;
    interval.time_us = round_to_precision(interval.time_us, modifier & 0xffff);
    *out = interval_value(context->arena, interval);
    return true;
}

static double round_to_millionths(double number) { return rint(number * 1e6) / 1e6; }

bool interval_scale(struct sql_context *context, struct interval interval, double factor, bool divide,
                    struct value *out)
{
    if (divide && factor == 0) return fail_division_by_zero(context);
    double parts[] = {interval.months, interval.days, (double)interval.time_us};
    for (size_t i = 0; i < 3; i++) {
        parts[i] = divide ? parts[i] / factor : parts[i] * factor;
        if (!(fabs(parts[i]) < 1e19)) return fail_range(context);
    }
    double months = trunc(parts[0]), days = trunc(parts[1]);
    double spilled_days = round_to_millionths((parts[0] - months) * 30);
    double seconds = round_to_millionths((parts[1] - days + spilled_days - trunc(spilled_days)) * 86400);
    double whole_days = trunc(seconds / 86400);
    return interval_result(context, (__int128)months, (__int128)(days + trunc(spilled_days) + whole_days),
                           (__int128)rint(parts[2] + (seconds - whole_days * 86400) * 1e6), out);
}

static bool add_to_calendar(struct sql_context *context, const struct time_zone *zone, int64_t months, int64_t days,
                            struct value *timestamp)
{
    if (months == 0 && days == 0) return true;
    if (!timestamp_to_local(context, zone, timestamp->i, timestamp)) return false;
    struct civil civil = civil_of_timestamp(timestamp->i);
    months += civil.month - 1;
    int64_t year = civil.year + floor_divide(months, 12);
    int month = (int)floor_modulo(months, 12) + 1, last_day = days_in_month(year, month);
    int64_t date = date_of(year, month, civil.day < last_day ? civil.day : last_day) + days;
    return timestamp_result(context, (__int128)date * DAY_US + civil.time_us, timestamp) &&
           timestamp_to_utc(context, zone, timestamp->i, timestamp);
}

bool timestamp_add(struct sql_context *context, uint32_t type, int64_t timestamp, struct interval interval, int sign,
                   struct value *out)
{
    const struct time_zone *zone = type == TYPE_TIMESTAMPTZ ? context->time_zone : NULL;
    *out = value_int(timestamp);
    if (!timestamp_is_finite(timestamp)) return true;
    return add_to_calendar(context, zone, (int64_t)interval.months * sign, 0, out) &&
           add_to_calendar(context, zone, 0, (int64_t)interval.days * sign, out) &&
           timestamp_result(context, out->i + (__int128)interval.time_us * sign, out);
}
