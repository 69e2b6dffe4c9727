/* datetime_parse.c - reads dates, times and timestamps.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The text is a sequence of fields in almost any order: a date, a time, a zone, and words such as PM or BC. */
#include <math.h>
#include <strings.h>

#include "scalar/value/datetime.h"
#include "scalar/value/scalar.h"

enum { TEXT_BYTES_MAX = 128 };
enum outcome { PARSED, BAD_SYNTAX, BAD_FIELD, BAD_OFFSET, BAD_ZONE };
enum meridiem { NO_MERIDIEM, AM, PM };

struct number {
    int64_t value;
    int digits;
};

struct parser {
    const char *at;
    bool wants_time;          /* the type is time or timetz */
    struct number numbers[3]; /* of the date, in the order written */
    int number_count;
    enum date_order order; /* of `numbers`, where their digits leave it open */
    int named_month;       /* 0 if there is none */
    bool has_time, has_zone, before_christ;
    int64_t hour, minute, second_us;
    enum meridiem meridiem;
    struct time_zone zone;
};

static struct number read_number(struct parser *parser)
{
    struct number number = {0};
    for (; ascii_is_digit(*parser->at); parser->at++, number.digits++)
        if (number.value < INT32_MAX) number.value = number.value * 10 + (*parser->at - '0');
    return number;
}

static int64_t read_fraction(struct parser *parser, double whole)
{
    if (*parser->at != '.') return 0;
    double numerator = 0, denominator = 1;
    for (parser->at++; ascii_is_digit(*parser->at); parser->at++) {
        if (denominator >= 1e15) continue;
        numerator = numerator * 10 + (*parser->at - '0');
        denominator *= 10;
    }
    return (int64_t)rint(numerator / denominator * whole);
}

static int64_t read_fraction_us(struct parser *parser) { return read_fraction(parser, SECOND_US); }

/* Takes the separator if a digit follows it. */
static bool take_before_digit(struct parser *parser, char separator)
{
    if (parser->at[0] != separator || !ascii_is_digit(parser->at[1])) return false;
    parser->at++;
    return true;
}

static bool has_date(const struct parser *parser) { return parser->number_count + (parser->named_month != 0) >= 3; }

static enum outcome add_date_number(struct parser *parser, struct number number)
{
    if (has_date(parser)) return BAD_SYNTAX;
    parser->numbers[parser->number_count++] = number;
    return PARSED;
}

static enum outcome set_date(struct parser *parser, struct number year, int64_t month, int64_t day)
{
    if (parser->number_count != 0 || parser->named_month != 0) return BAD_SYNTAX;
    parser->numbers[0] = (struct number){month, 2};
    parser->numbers[1] = (struct number){day, 2};
    parser->numbers[2] = year;
    parser->number_count = 3;
    parser->order = ORDER_MDY;
    return PARSED;
}

static enum outcome set_time(struct parser *parser, int64_t hour, int64_t minute, int64_t second_us)
{
    if (parser->has_time) return BAD_SYNTAX;
    parser->has_time = true;
    parser->hour = hour;
    parser->minute = minute;
    parser->second_us = second_us;
    return PARSED;
}

static enum outcome read_clock(struct parser *parser, int64_t first)
{
    int64_t second = read_number(parser).value;
    if (*parser->at == '.') return set_time(parser, 0, first, second * SECOND_US + read_fraction_us(parser));
    int64_t seconds_us = take_before_digit(parser, ':') ? read_number(parser).value * SECOND_US : 0;
    return set_time(parser, first, second, seconds_us + read_fraction_us(parser));
}

static enum outcome set_day(struct parser *parser, int64_t date)
{
    if (date > INT32_MAX / 2) return BAD_FIELD;
    struct civil civil = civil_of_date(date);
    parser->before_christ = civil.year <= 0;
    return set_date(parser, (struct number){civil.year > 0 ? civil.year : 1 - civil.year, 4}, civil.month, civil.day);
}

/* After the J: the number of a day, and perhaps a fraction of it. */
static enum outcome read_julian_day(struct parser *parser)
{
    enum outcome outcome = set_day(parser, read_number(parser).value - JULIAN_DAY_OF_EPOCH);
    if (outcome != PARSED || *parser->at != '.') return outcome;
    int64_t time_us = read_fraction(parser, (double)DAY_US);
    return set_time(parser, time_us / HOUR_US, time_us / MINUTE_US % 60, time_us % MINUTE_US);
}

static enum outcome read_digits(struct parser *parser)
{
    struct number number = read_number(parser);
    int64_t value = number.value;
    if (take_before_digit(parser, ':')) return read_clock(parser, value);
    char next = *parser->at;
    bool in_date = !has_date(parser) && (next == '-' || next == '/' || (next == '.' && !parser->wants_time));
    if ((has_date(parser) || (parser->wants_time && !in_date && parser->number_count == 0)) &&
        (number.digits == 4 || number.digits == 6)) {
        if (number.digits == 4) value *= 100;
        return set_time(parser, value / 10000, value / 100 % 100, value % 100 * SECOND_US + read_fraction_us(parser));
    }
    if (!in_date && parser->number_count == 0 && parser->named_month == 0 && number.digits >= 6)
        return set_date(parser, (struct number){value / 10000, number.digits - 4}, value / 100 % 100, value % 100);
    if (parser->number_count == 1 && parser->named_month == 0 && parser->numbers[0].digits == 4 && number.digits == 3 &&
        value >= 1 && value <= 366) {
        parser->number_count = 0; /* a year and a day of it */
        return set_day(parser, date_of(parser->numbers[0].value, 1, 1) + value - 1);
    }
    enum outcome outcome = add_date_number(parser, number);
    if (in_date && !has_date(parser)) parser->at++;
    return outcome;
}

static enum outcome read_offset(struct parser *parser)
{
    int sign = *parser->at++ == '-' ? -1 : 1;
    while (*parser->at == ' ') parser->at++;
    struct number first = read_number(parser);
    int64_t hours = first.value, minutes = 0, seconds = 0;
    if (first.digits == 0 || parser->has_zone) return BAD_SYNTAX;
    if (take_before_digit(parser, ':')) {
        minutes = read_number(parser).value;
        if (take_before_digit(parser, ':')) seconds = read_number(parser).value;
    } else if (first.digits > 2) {
        hours = first.value / 100;
        minutes = first.value % 100;
    }
    if (hours > 15 || minutes > 59 || seconds > 59) return BAD_OFFSET;
    parser->has_zone = true;
    parser->zone.offset_s = sign * (int32_t)(hours * 3600 + minutes * 60 + seconds);
    return PARSED;
}

/* From 1, or 0. The first three letters of a name are enough. */
static int find_name(struct bytes word, const char *const *names, int count)
{
    for (int i = 0; i < count && word.n >= 3; i++)
        if (word.n <= strlen(names[i]) && strncasecmp(names[i], (const char *)word.p, word.n) == 0) return i + 1;
    return 0;
}

static enum outcome read_zone_name(struct parser *parser, const char *start)
{
    while (*parser->at != '\0' &&
           (ascii_is_letter(*parser->at) || ascii_is_digit(*parser->at) || strchr("/_+-:", *parser->at) != NULL))
        parser->at++;
    struct bytes name = bytes_of(start, (size_t)(parser->at - start));
    if (parser->has_zone) return BAD_SYNTAX;
    parser->has_zone = true;
    if (time_zone_find_in_value(name, &parser->zone)) return PARSED;
    return memchr(name.p, '/', name.n) != NULL ? BAD_ZONE : BAD_SYNTAX;
}

static enum outcome set_relative_day(struct parser *parser, const struct sql_context *context, int days)
{
    int64_t now = context->transaction_time_us;
    struct civil civil = civil_of_timestamp(now + time_zone_at(context->time_zone, now).offset_s * SECOND_US +
                                            days * DAY_US);
    return set_date(parser, (struct number){civil.year, 4}, civil.month, civil.day);
}

static enum outcome read_word(struct parser *parser, const struct sql_context *context)
{
    const char *start = parser->at;
    while (ascii_is_letter(*parser->at)) parser->at++;
    struct bytes word = bytes_of(start, (size_t)(parser->at - start));
    int month = find_name(word, month_names, 12);
    if (month != 0) {
        if (parser->named_month != 0 || has_date(parser) || (parser->number_count == 2 && start[-1] == '-'))
            return BAD_SYNTAX;
        parser->named_month = month;
        if (!has_date(parser) && (*parser->at == '-' || *parser->at == '/' || *parser->at == '.')) parser->at++;
        return PARSED;
    }
    if (bytes_equal_nocase(word, "today")) return set_relative_day(parser, context, 0);
    if (bytes_equal_nocase(word, "tomorrow")) return set_relative_day(parser, context, 1);
    if (bytes_equal_nocase(word, "yesterday")) return set_relative_day(parser, context, -1);
    if (bytes_equal_nocase(word, "allballs")) return set_time(parser, 0, 0, 0);
    if (bytes_equal_nocase(word, "j") && ascii_is_digit(*parser->at)) return read_julian_day(parser);
    if (bytes_equal_nocase(word, "t")) return ascii_is_digit(*parser->at) ? PARSED : BAD_SYNTAX;
    if (word.n == 1 && strchr("ymdhsYMDHS", *start) != NULL && ascii_is_digit(*parser->at))
        return BAD_SYNTAX; /* the label of a field, and no zone with an offset */
    if (bytes_equal_nocase(word, "am")) parser->meridiem = AM;
    else if (bytes_equal_nocase(word, "pm")) parser->meridiem = PM;
    else if (bytes_equal_nocase(word, "bc")) parser->before_christ = true;
    else if (find_name(word, weekday_names, 7) == 0 && !bytes_equal_nocase(word, "ad") &&
             !bytes_equal_nocase(word, "at") && !bytes_equal_nocase(word, "on"))
        return read_zone_name(parser, start);
    return PARSED;
}

/* As in PostgreSQL, punctuation that begins no field only divides fields. So 'now()' is 'now'. */
static bool is_divider(int c)
{
    return ascii_is_space(c) || (c != '\0' && strchr("!\"#$%&'()*,;<=>?@[\\]^`{|}~", c) != NULL);
}

static struct bytes without_dividers(struct bytes text)
{
    while (text.n != 0 && is_divider(text.p[0])) text = text_from(text, 1);
    while (text.n != 0 && is_divider(text.p[text.n - 1])) text.n--;
    return text;
}

static enum outcome read_fields(struct parser *parser, const struct sql_context *context)
{
    enum outcome outcome = PARSED;
    while (outcome == PARSED && *parser->at != '\0') {
        char c = *parser->at;
        if (is_divider(c)) parser->at++;
        else if (ascii_is_digit(c)) outcome = read_digits(parser);
        else if (ascii_is_letter(c)) outcome = read_word(parser, context);
        else if (c == '+' || c == '-') outcome = read_offset(parser);
        else outcome = BAD_SYNTAX;
    }
    return outcome;
}

static enum outcome resolve_date(const struct parser *parser, int64_t *out)
{
    if (!has_date(parser)) return BAD_SYNTAX;
    const struct number *numbers = parser->numbers;
    bool year_first = numbers[0].digits > 2 ||
                      (parser->order == ORDER_YMD && (parser->named_month == 0 || numbers[1].digits <= 2));
    bool day_first = parser->named_month != 0 || (!year_first && parser->order == ORDER_DMY);
    struct number written_year = numbers[year_first ? 0 : parser->number_count - 1];
    const struct number *rest = numbers + year_first;
    int64_t year = written_year.value;
    int64_t month = parser->named_month != 0 ? parser->named_month : rest[day_first].value;
    int64_t day = rest[!day_first].value;
    if (written_year.digits <= 2 && !parser->before_christ) year += year < 70 ? 2000 : 1900;
    if (year == 0 || month < 1 || month > 12) return BAD_FIELD;
    if (parser->before_christ) year = 1 - year;
    if (day < 1 || day > days_in_month(year, (int)month)) return BAD_FIELD;
    *out = date_of(year, (int)month, day);
    return PARSED;
}

static enum outcome resolve_time(const struct parser *parser, int64_t *out)
{
    int64_t hour = parser->hour;
    if (parser->wants_time && !parser->has_time) return BAD_SYNTAX;
    if (hour > (parser->meridiem != NO_MERIDIEM ? 12 : 24) || parser->minute > 59 ||
        parser->second_us > 61 * SECOND_US - 1)
        return BAD_FIELD;
    if (parser->meridiem != NO_MERIDIEM) hour = hour % 12 + (parser->meridiem == PM ? 12 : 0);
    *out = hour * HOUR_US + parser->minute * MINUTE_US + parser->second_us;
    return *out <= DAY_US ? PARSED : BAD_FIELD;
}

static bool fail(struct sql_context *context, enum outcome outcome, uint32_t type, struct bytes text)
{
    struct sql_error *error = context->error;
    switch (outcome) {
    case BAD_FIELD: return sql_fail(error, "22008", "date/time field value out of range: \"%.*s\"", SHOWN(text));
    case BAD_OFFSET: return sql_fail(error, "22009", "time zone displacement out of range: \"%.*s\"", SHOWN(text));
    case BAD_ZONE: return sql_fail(error, "22023", "time zone not recognized in \"%.*s\"", SHOWN(text));
    default: break;
    }
    const struct type_info *info = type_info(type);
    return sql_fail(error, "22007", "invalid input syntax for type %s: \"%.*s\"",
                    type == TYPE_TIME || type == TYPE_TIMESTAMP ? info->name : info->sql_name, SHOWN(text));
}

static bool parse_constant(uint32_t type, struct bytes word, struct value *out)
{
    bool date = type == TYPE_DATE;
    if (bytes_equal_nocase(word, "infinity")) *out = value_int(date ? DATE_INFINITY : TIMESTAMP_INFINITY);
    else if (bytes_equal_nocase(word, "-infinity"))
        *out = value_int(date ? DATE_MINUS_INFINITY : TIMESTAMP_MINUS_INFINITY);
    else if (bytes_equal_nocase(word, "epoch")) *out = value_int(-SQL_EPOCH_UNIX_US / (date ? DAY_US : 1));
    else return false;
    return true;
}

bool datetime_parse(struct sql_context *context, uint32_t type, struct bytes text, struct value *out)
{
    struct bytes trimmed = without_dividers(text);
    char copy[TEXT_BYTES_MAX + 1] = {0};
    struct parser parser = {
        .at = copy, .order = context->style.date_order, .wants_time = type == TYPE_TIME || type == TYPE_TIMETZ};
    if (trimmed.n == 0 || trimmed.n > TEXT_BYTES_MAX) return fail(context, BAD_SYNTAX, type, text);
    if (!parser.wants_time && parse_constant(type, trimmed, out)) return true;
    if (bytes_equal_nocase(trimmed, "now"))
        return value_cast(context, TYPE_TIMESTAMPTZ, type, -1, CAST_EXPLICIT, value_int(context->transaction_time_us),
                          out);
    memcpy(copy, trimmed.p, trimmed.n);

    int64_t date = floor_divide(context->transaction_time_us, DAY_US), time_us = 0;
    enum outcome outcome = read_fields(&parser, context);
    if (outcome == PARSED) outcome = resolve_time(&parser, &time_us);
    if (outcome == PARSED && (!parser.wants_time || parser.number_count != 0)) outcome = resolve_date(&parser, &date);
    /* Without a date, a zone must have only one offset. */
    bool names_place = parser.has_zone && strchr(parser.zone.name, '/') != NULL &&
                       strncmp(parser.zone.name, "Etc/", 4) != 0;
    if (outcome == PARSED && parser.wants_time && parser.number_count == 0 && names_place) outcome = BAD_SYNTAX;
    if (outcome != PARSED) return fail(context, outcome, type, text);

    const struct time_zone *zone = parser.has_zone ? &parser.zone : context->time_zone;
    if (type == TYPE_DATE) return date_result(context, date, out);
    if (type == TYPE_TIMESTAMPTZ && zone != NULL && zone->rules.n == 0) /* only UTC must be in range */
        return timestamp_result(context, (__int128)date * DAY_US + time_us - zone->offset_s * SECOND_US, out);
    if (!timestamp_result(context, (__int128)date * DAY_US + time_us, out)) return false;
    if (type == TYPE_TIMESTAMPTZ) return timestamp_to_utc(context, zone, out->i, out);
    if (type == TYPE_TIME) *out = value_int(time_us);
    if (type == TYPE_TIMETZ) *out = timetz_value(time_us, time_zone_offset_of_local(zone, out->i));
    return true;
}
