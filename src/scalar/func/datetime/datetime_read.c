/* datetime_read.c - reads a date or a time by a template.
 * SPDX-License-Identifier: Apache-2.0
 *
 * There are three degrees of strictness. By default white space around fields is skipped, and a separator of the
 * template takes one separator of the text if there is one. After FX each character of the template takes exactly one,
 * whichever it is. In the standard's way it must be the same character. A field that is 0 counts as not given. */
#include "scalar/func/datetime/datetime_read.h"

#include <stdlib.h>
#include <strings.h>

#include "base/status.h"
#include "scalar/func/datetime/datetime_template_internal.h"
#include "scalar/func/support.h"
#include "scalar/value/datetime.h"
#include "scalar/value/zone_abbreviations.h"

enum calendar { NO_CALENDAR, GREGORIAN, ISO_WEEKS };

struct reading {
    struct sql_context *context;
    const char *at;
    bool standard;
    int spare; /* characters that were skipped and that the template has not asked for yet */
    enum calendar calendar;
    int64_t numbers[FIELD_COUNT]; /* an ISO field shares the place of its Gregorian kin, and HOUR12 that of HOUR */
    int64_t milliseconds;
    int year_width, precision;
    bool twelve_hours, zone_is_west;
    bool has_date, has_time, has_zone, has_zone_name;
    struct time_zone zone; /* that the name stands for */
};

static bool fail_format(struct reading *reading, const char *message)
{
    return sql_fail(reading->context->error, "22007", "%s", message);
}

static bool fail_value(struct reading *reading, const struct token *token)
{
    struct bytes shown = utf8_clip(bytes_of(reading->at, strnlen(reading->at, 16)), 9);
    return sql_fail(reading->context->error, "22007", "invalid value \"%.*s\" for \"%s\"", SHOWN(shown),
                    token->keyword->text);
}

static bool set_once(struct reading *reading, const struct token *token, int64_t *place, int64_t number)
{
    if (*place != 0 && *place != number)
        return sql_fail(reading->context->error, "22007", "conflicting values for \"%s\" field in formatting string",
                        token->keyword->text);
    *place = number;
    return true;
}

static void skip_character(struct reading *reading)
{
    if (*reading->at != '\0') reading->at += utf8_width((uint8_t)*reading->at);
}

static void skip_spaces(struct reading *reading)
{
    for (; ascii_is_space(*reading->at); reading->at++) reading->spare++;
}

/* `length` is how much of a name is to match; 0 for all. The longest match wins. */
static bool read_word(struct reading *reading, const struct token *token, const char *const *words, int count,
                      size_t length, enum field field)
{
    size_t best = 0;
    int number = 0;
    for (int i = 0; i < count; i++) {
        size_t size = length != 0 ? length : strlen(words[i]);
        if (size <= best || strncasecmp(reading->at, words[i], size) != 0) continue;
        best = size;
        number = i + (count > 2);
    }
    reading->at += best;
    return best != 0 ? set_once(reading, token, &reading->numbers[field], number) : fail_value(reading, token);
}

/* An integer with an optional sign. If `width` is not 0, it has exactly that many characters. */
static bool read_integer(struct reading *reading, const struct token *token, size_t width, int64_t *out)
{
    while (ascii_is_space(*reading->at)) reading->at++;
    const char *text = reading->at;
    size_t sign = *text == '-' || *text == '+', length = sign;
    for (*out = 0; ascii_is_digit(text[length]) && (width == 0 || length < width); length++)
        if (*out <= INT32_MAX) *out = *out * 10 + (text[length] - '0');
    if (length == sign || length < width) return fail_value(reading, token);
    if (*out > INT32_MAX)
        return sql_fail(reading->context->error, "22008", "value for \"%s\" in source string is out of range",
                        token->keyword->text);
    if (*text == '-') *out = -*out;
    reading->at += length;
    return true;
}

static bool read_year_with_comma(struct reading *reading, const struct token *token, int64_t *out)
{
    if (!read_integer(reading, token, 0, out)) return false;
    if (reading->at[0] != ',' || !ascii_is_digit(reading->at[1])) return fail_value(reading, token);
    int64_t rest = 0;
    reading->at++;
    for (int i = 0; i < 3 && ascii_is_digit(*reading->at); i++) rest = rest * 10 + (*reading->at++ - '0');
    *out = *out * 1000 + rest;
    return true;
}

/* The sign may have been taken for a separator already. */
static void read_zone_sign(struct reading *reading)
{
    char sign = *reading->at;
    if (sign == '+' || sign == '-' || sign == ' ') reading->zone_is_west = *reading->at++ == '-';
    else reading->zone_is_west = reading->spare > 0 && reading->at[-1] == '-';
}

/* OF is TZH, with or without :TZM. */
static bool read_zone_offset(struct reading *reading, const struct token *token, size_t width)
{
    int64_t *numbers = reading->numbers, hours, minutes = 0;
    read_zone_sign(reading);
    if (!read_integer(reading, token, width, &hours)) return false;
    if (*reading->at == ':') {
        reading->at++;
        if (!read_integer(reading, token, width, &minutes)) return false;
    }
    return set_once(reading, token, &numbers[ZONE_HOURS], hours) &&
           set_once(reading, token, &numbers[ZONE_MINUTES], minutes);
}

/* TZ is the longest abbreviation that the text begins with, or else as OF. */
static bool read_zone_name(struct reading *reading, const struct token *token, size_t width)
{
    if (!ascii_is_letter(*reading->at)) return read_zone_offset(reading, token, width);
    size_t length = strncasecmp(reading->at, "msk", 3) == 0 ? 3 : 0; /* the one whose offset is not fixed */
    const struct zone_abbreviation *zone;
    for (size_t i = 0; (zone = zone_abbreviation_at(i)) != NULL; i++)
        if (strncasecmp(reading->at, zone->name, strlen(zone->name)) == 0) length = MAX(length, strlen(zone->name));
    reading->has_zone_name = length != 0 && time_zone_find_in_value(bytes_of(reading->at, length), &reading->zone);
    if (!reading->has_zone_name) return fail_value(reading, token);
    reading->at += length;
    return true;
}

static bool begins_with_digit(const struct token *token)
{
    return token->keyword != NULL ? token->keyword->field < MONTH_NAME && token->keyword->field != ZONE_HOURS
                                  : ascii_is_digit(*token->spelling);
}

static enum field place_of(enum field field)
{
    switch (field) {
    case ISO_YEAR: return YEAR;
    case ISO_DAY_OF_YEAR: return DAY_OF_YEAR;
    case ISO_WEEKDAY: return WEEKDAY;
    case ISO_WEEK: return WEEK;
    case HOUR12: return HOUR;
    default: return field;
    }
}

/* A number that another follows at once has only as many digits as its keyword. */
static bool read_number(struct reading *reading, const struct token *token, const struct token *next)
{
    const struct keyword *keyword = token->keyword;
    enum field field = place_of(keyword->field);
    bool digit_follows = begins_with_digit(next);
    size_t width = keyword->width != 0 ? (size_t)keyword->width : strlen(keyword->text);
    int64_t number, *place = &reading->numbers[field];
    if (field == ZONE_HOURS) read_zone_sign(reading);
    const char *start = reading->at;
    if (field == YEAR && keyword->width == YEAR_WITH_COMMA) {
        if (!read_year_with_comma(reading, token, &number)) return false;
    } else if (!read_integer(reading, token, digit_follows && !token->unpadded && token->ordinal == 0 ? width : 0,
                             &number)) {
        return false;
    }
    int length = (int)MIN(reading->at - start, (ptrdiff_t)9);
    for (int i = 0; i < 2 && token->ordinal != 0; i++) skip_character(reading);

    if (field == QUARTER) return true;
    if (field == YEAR) reading->year_width = keyword->width;
    if (field == YEAR && keyword->width < 4 && length < 4)
        number += number < 70 ? 2000 : number < 100 ? 1900 : number < 520 ? 2000 : 1000;
    if (keyword->field == ISO_WEEKDAY) number = number >= 7 ? 1 : number + 1;
    if (field == FRACTION && keyword->text[0] == 'M') place = &reading->milliseconds;
    if (field == FRACTION && keyword->text[0] == 'F') reading->precision = keyword->width;
    if (field == FRACTION) number *= power_of_ten((keyword->text[0] == 'M' ? 3 : 6) - length);
    return set_once(reading, token, place, number);
}

static enum calendar calendar_of(enum field field)
{
    if (field == ISO_YEAR || field == ISO_DAY_OF_YEAR || field == ISO_WEEKDAY || field == ISO_WEEK) return ISO_WEEKS;
    if (field == CENTURY || field == QUARTER || field == JULIAN_DAY) return NO_CALENDAR;
    return field < HOUR || field == MONTH_NAME || field == ROMAN_MONTH ? GREGORIAN : NO_CALENDAR;
}

static bool read_field(struct reading *reading, const struct token *token, const struct token *next)
{
    enum field field = token->keyword->field;
    int width = token->keyword->width;
    enum calendar calendar = calendar_of(field);
    if (reading->calendar == NO_CALENDAR) reading->calendar = calendar;
    if (calendar != NO_CALENDAR && calendar != reading->calendar)
        return fail_format(reading, "invalid combination of date conventions");
    bool is_time = (field >= HOUR && field <= FRACTION) || field == MERIDIEM;
    bool is_zone = field == ZONE_HOURS || field == ZONE_MINUTES || field == ZONE_NAME || field == ZONE_OFFSET;
    reading->has_time |= is_time;
    reading->has_zone |= is_zone;
    reading->has_date |= !is_time && !is_zone;
    reading->twelve_hours |= field == HOUR12 || field == MERIDIEM;
    switch (field) {
    case MONTH_NAME: return read_word(reading, token, month_names, 12, width == 3 ? 3 : 0, MONTH);
    case WEEKDAY_NAME: return read_word(reading, token, weekday_names, 7, width == 3 ? 3 : 0, WEEKDAY);
    case ROMAN_MONTH: return read_word(reading, token, roman_months, 12, 0, MONTH);
    case MERIDIEM: return read_word(reading, token, meridiems[width == 4], 2, 0, MERIDIEM);
    case ERA: return read_word(reading, token, eras[width == 4], 2, 0, ERA);
    case ZONE_NAME: return read_zone_name(reading, token, begins_with_digit(next) ? 2 : 0);
    case ZONE_OFFSET: return read_zone_offset(reading, token, begins_with_digit(next) ? 2 : 0);
    default: return read_number(reading, token, next);
    }
}

static bool is_separator(char c)
{
    return ascii_is_space(c) || (c > ' ' && c < 0x7f && !ascii_is_letter(c) && !ascii_is_digit(c));
}

static bool read_other_text(struct reading *reading, const struct token *token)
{
    char wanted = *token->spelling;
    if (reading->standard) {
        if (!token->quoted && strchr("-./,':; ", wanted) == NULL)
            return fail_format(reading, "invalid datetime format separator");
        if (*reading->at != wanted) return fail_format(reading, "the text does not match the datetime format");
        reading->at++;
    } else if (((uint8_t)wanted & 0xc0) == 0x80) {
        return true; /* the first byte of the character has done it all */
    } else if (!token->after_fx && !token->quoted && is_separator(wanted)) {
        if (is_separator(*reading->at)) reading->at++;
        else reading->spare--;
    } else if (!token->after_fx && reading->spare > 0) {
        reading->spare--;
    } else {
        skip_character(reading);
    }
    return true;
}

static bool read_fields(struct reading *reading, struct template template)
{
    struct token token, next;
    bool more = template_next(&template, &next);
    for (bool first = true; more && *reading->at != '\0'; first = false) {
        if (!sql_work(reading->context, 64)) return false;
        token = next;
        more = template_next(&template, &next);
        bool loose = !reading->standard && !token.after_fx;
        if (loose && (token.keyword != NULL || first)) skip_spaces(reading);
        if (token.keyword == NULL) {
            if (!read_other_text(reading, &token)) return false;
            continue;
        }
        if (!read_field(reading, &token, &next)) return false;
        reading->spare = 0;
        if (loose) skip_spaces(reading);
    }
    if (!reading->standard) return true;
    if (more) return fail_format(reading, "input string is too short for datetime format");
    skip_spaces(reading);
    return *reading->at == '\0' ||
           fail_format(reading, "trailing characters remain in input string after datetime format");
}

/* As the calendar counts: 0 is 1 BC. */
static int64_t year_of(const struct reading *reading)
{
    int64_t sign = reading->numbers[ERA] != 0 ? -1 : 1, year = reading->numbers[YEAR];
    int64_t century = reading->numbers[CENTURY] * sign;
    if (century == 0 || (year != 0 && reading->year_width > 2)) return year * sign + (year * sign < 0);
    if (year == 0) return century > 0 ? century * 100 - 99 : century * 100 + 1;
    int64_t within = year % 100 != 0 ? year % 100 : 100;
    return century > 0 ? (century - 1) * 100 + within : (century + 1) * 100 - within + 1;
}

/* False if a field is out of range. A week or a day of the year gives what the month and the day have not given. */
static bool date_of_reading(const struct reading *reading, int64_t *out)
{
    enum { YEAR_MAX = 5880000 };
    const int64_t *numbers = reading->numbers;
    int64_t year = year_of(reading), month = 1, day = 1, day_of_year = numbers[DAY_OF_YEAR];
    bool iso = reading->calendar == ISO_WEEKS;
    if (llabs(year) > YEAR_MAX || llabs(numbers[WEEK]) > YEAR_MAX || (iso && llabs(day_of_year) > YEAR_MAX))
        return false;
    if (numbers[JULIAN_DAY] != 0 || (iso && (numbers[WEEK] != 0 || day_of_year != 0))) {
        int64_t weekday = numbers[WEEKDAY] > 1 ? numbers[WEEKDAY] - 2 : numbers[WEEKDAY] != 0 ? 6 : 0;
        struct civil civil = civil_of_date(iso && numbers[WEEK] != 0
                                               ? date_of_iso_week((int)year, (int)numbers[WEEK]) + weekday
                                           : iso && day_of_year != 0 ? date_of_iso_week((int)year, 1) + day_of_year - 1
                                                                     : numbers[JULIAN_DAY] - JULIAN_DAY_OF_EPOCH);
        year = civil.year, month = civil.month, day = civil.day;
    }
    if (numbers[WEEK_OF_MONTH] != 0) day = numbers[WEEK_OF_MONTH] * 7 - 6;
    if (numbers[DAY] != 0) day = numbers[DAY];
    if (numbers[MONTH] != 0) month = numbers[MONTH];
    if (numbers[WEEK] != 0) day_of_year = numbers[WEEK] * 7 - 6;
    if (!iso && day_of_year != 0 && (month <= 1 || day <= 1)) {
        if (day_of_year < 1 || day_of_year > 337 + days_in_month(year, 2)) return false;
        struct civil civil = civil_of_date(date_of(year, 1, 1) + day_of_year - 1);
        if (month <= 1) month = civil.month;
        if (day <= 1) day = civil.day;
    }
    if (month < 1 || month > 12 || day < 1 || day > days_in_month(year, (int)month)) return false;
    *out = date_of(year, (int)month, day);
    return true;
}

static bool within(int64_t number, int64_t limit) { return number >= 0 && number < limit; }

static bool fail_range(struct reading *reading, struct bytes text)
{
    return sql_fail(reading->context->error, "22008", "date/time field value out of range: \"%.*s\"", SHOWN(text));
}

static bool time_of_reading(struct reading *reading, struct bytes text, int64_t *out)
{
    const int64_t *numbers = reading->numbers;
    int64_t of_day = numbers[SECOND_OF_DAY], fraction = reading->milliseconds * 1000 + numbers[FRACTION];
    int64_t hour = numbers[HOUR] != 0 ? numbers[HOUR] : of_day / 3600;
    int64_t minute = numbers[MINUTE] != 0 ? numbers[MINUTE] : of_day / 60 % 60;
    int64_t second = numbers[SECOND] != 0 ? numbers[SECOND] : of_day % 60;
    if (reading->twelve_hours) {
        if (hour < 1 || hour > 12)
            return sql_fail(reading->context->error, "22007", "hour \"%d\" is invalid for the 12-hour clock",
                            (int)hour);
        hour = hour % 12 + 12 * numbers[MERIDIEM];
    }
    if (!within(hour, 24) || !within(minute, 60) || !within(second, 60) || !within(fraction, SECOND_US))
        return fail_range(reading, text);
    if (!within(numbers[ZONE_HOURS], 16) || !within(numbers[ZONE_MINUTES], 60))
        return sql_fail(reading->context->error, "22009", "time zone displacement out of range: \"%.*s\"", SHOWN(text));
    *out = hour * HOUR_US + minute * MINUTE_US + second * SECOND_US + fraction;
    return true;
}

static bool choose_type(struct reading *reading, uint32_t *out)
{
    if (!reading->has_time && !reading->has_date)
        return fail_format(reading, "datetime format has no date and no time");
    if (!reading->has_time && reading->has_zone) return fail_format(reading, "datetime format is zoned but not timed");
    if (!reading->has_date) *out = reading->has_zone ? TYPE_TIMETZ : TYPE_TIME;
    else *out = !reading->has_time ? TYPE_DATE : reading->has_zone ? TYPE_TIMESTAMPTZ : TYPE_TIMESTAMP;
    return true;
}

bool datetime_read(struct sql_context *context, struct bytes text, struct bytes template, struct read_moment *moment)
{
    struct reading reading = {context, arena_string(context->arena, text), .standard = moment->type == TYPE_NONE,
                              .precision = 6};
    const int64_t *numbers = reading.numbers;
    int64_t date, time_us;
    if (!read_fields(&reading, (struct template){arena_string(context->arena, template)}) ||
        !time_of_reading(&reading, text, &time_us) || (reading.standard && !choose_type(&reading, &moment->type)))
        return false;
    if ((numbers[DAY_OF_YEAR] != 0 || (numbers[WEEK] != 0 && reading.calendar == GREGORIAN)) &&
        year_of(&reading) == 0 && numbers[ERA] == 0)
        return fail_format(&reading, "cannot calculate day of year without year information");
    if (!date_of_reading(&reading, &date)) return fail_range(&reading, text);

    struct value *out = &moment->value;
    struct time_zone given = {.offset_s = (int32_t)(numbers[ZONE_HOURS] * 3600 + numbers[ZONE_MINUTES] * 60) *
                                          (reading.zone_is_west ? -1 : 1)};
    if (reading.has_zone_name) { /* a date beyond the last timestamp takes the usual offset */
        int64_t local_us = llabs(date) < INT64_MAX / DAY_US / 2 ? date * DAY_US + time_us : 0;
        given.offset_s = (int32_t)time_zone_offset_of_local(&reading.zone, local_us);
    }
    moment->offset_s = given.offset_s;
    time_us = round_to_precision(time_us, reading.precision);
    if (moment->type == TYPE_DATE) return date_result(context, date, out);
    if (moment->type == TYPE_TIME) return give(out, value_int(time_us));
    if (moment->type == TYPE_TIMETZ) return give(out, timetz_value(time_us, given.offset_s));
    return timestamp_result(context, (__int128)date * DAY_US + time_us, out) &&
           (moment->type == TYPE_TIMESTAMP ||
            timestamp_to_utc(context, reading.has_zone ? &given : context->time_zone, out->i, out));
}
