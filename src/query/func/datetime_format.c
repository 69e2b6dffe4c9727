/* datetime_format.c - to_char for dates, times and intervals; to_date and to_timestamp.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdlib.h>
#include <strings.h>

#include "query/func/func_internal.h"
#include "query/value/datetime.h"

enum field {
    /* Numbers. */
    YEAR,
    ISO_YEAR,
    CENTURY,
    QUARTER,
    MONTH,
    DAY,
    DAY_OF_YEAR,
    ISO_DAY_OF_YEAR,
    WEEKDAY,
    ISO_WEEKDAY,
    WEEK_OF_MONTH,
    WEEK,
    ISO_WEEK,
    JULIAN_DAY,
    HOUR,
    HOUR12,
    MINUTE,
    SECOND,
    SECOND_OF_DAY,
    FRACTION,
    ZONE_HOURS,
    ZONE_MINUTES,
    /* Words. */
    MONTH_NAME,
    WEEKDAY_NAME,
    ROMAN_MONTH,
    MERIDIEM,
    ERA,
    ZONE_NAME,
    ZONE_OFFSET,
    FIELD_COUNT,
};

enum { YEAR_WITH_COMMA = 5 }; /* the width of Y,YYY */

/* A keyword comes before those that are its beginning. */
static const struct keyword {
    const char *text;
    enum field field;
    int width;
} keywords[] = {{"Y,YYY", YEAR, YEAR_WITH_COMMA},
                {"YYYY", YEAR, 4},
                {"YYY", YEAR, 3},
                {"YY", YEAR, 2},
                {"Y", YEAR, 1},
                {"IYYY", ISO_YEAR, 4},
                {"IYY", ISO_YEAR, 3},
                {"IY", ISO_YEAR, 2},
                {"IDDD", ISO_DAY_OF_YEAR, 3},
                {"ID", ISO_WEEKDAY, 1},
                {"IW", ISO_WEEK, 2},
                {"I", ISO_YEAR, 1},
                {"CC", CENTURY, 2},
                {"Q", QUARTER, 1},
                {"MONTH", MONTH_NAME, 9},
                {"MON", MONTH_NAME, 3},
                {"MM", MONTH, 2},
                {"MI", MINUTE, 2},
                {"MS", FRACTION, 3},
                {"US", FRACTION, 6},
                {"DAY", WEEKDAY_NAME, 9},
                {"DY", WEEKDAY_NAME, 3},
                {"DDD", DAY_OF_YEAR, 3},
                {"DD", DAY, 2},
                {"D", WEEKDAY, 1},
                {"WW", WEEK, 2},
                {"W", WEEK_OF_MONTH, 1},
                {"J", JULIAN_DAY, 0},
                {"HH24", HOUR, 2},
                {"HH12", HOUR12, 2},
                {"HH", HOUR12, 2},
                {"SSSSS", SECOND_OF_DAY, 0},
                {"SSSS", SECOND_OF_DAY, 0},
                {"SS", SECOND, 2},
                {"FF1", FRACTION, 1},
                {"FF2", FRACTION, 2},
                {"FF3", FRACTION, 3},
                {"FF4", FRACTION, 4},
                {"FF5", FRACTION, 5},
                {"FF6", FRACTION, 6},
                {"RM", ROMAN_MONTH, 4},
                {"AM", MERIDIEM, 2},
                {"PM", MERIDIEM, 2},
                {"A.M.", MERIDIEM, 4},
                {"P.M.", MERIDIEM, 4},
                {"AD", ERA, 2},
                {"BC", ERA, 2},
                {"A.D.", ERA, 4},
                {"B.C.", ERA, 4},
                {"TZH", ZONE_HOURS, 2},
                {"TZM", ZONE_MINUTES, 2},
                {"TZ", ZONE_NAME, 0},
                {"OF", ZONE_OFFSET, 0}};

static const char *const roman_months[12] = {"I", "II", "III", "IV", "V", "VI", "VII", "VIII", "IX", "X", "XI", "XII"};
static const char *const meridiems[2][2] = {{"AM", "PM"}, {"A.M.", "P.M."}}, *const eras[2][2] = {{"AD", "BC"},
                                                                                                  {"A.D.", "B.C."}};

/* One keyword of a template, or one byte of other text. */
struct token {
    const struct keyword *keyword;
    const char *spelling; /* its case decides that of the output */
    bool unpadded;        /* FM or TM */
    char ordinal;         /* the first letter of TH or th, or 0 */
};

struct template
{
    const char *at;
    bool quoted;
};

static bool is_spelled(const char *at, const struct keyword *keyword)
{
    size_t length = strlen(keyword->text);
    if (strncasecmp(at, keyword->text, length) != 0) return false;
    bool upper = true, rest_lower = true;
    for (size_t i = 0; i < length; i++) {
        upper &= at[i] == keyword->text[i];
        rest_lower &= i == 0 || (uint8_t)at[i] == ascii_lower((uint8_t)at[i]);
    }
    return upper || (rest_lower &&
                     (at[0] != keyword->text[0] || keyword->field == MONTH_NAME || keyword->field == WEEKDAY_NAME));
}

static bool is_modifier(const char *at)
{
    static const char *const modifiers[] = {"FM", "fm", "TM", "tm", "FX", "fx"};
    for (size_t i = 0; i < sizeof modifiers / sizeof *modifiers; i++)
        if (at[0] == modifiers[i][0] && at[1] == modifiers[i][1]) return true;
    return false;
}

static bool next_token(struct template *template, struct token *out)
{
    *out = (struct token){0};
    for (;; template->at++) {
        if (*template->at == '"') template->quoted = !template->quoted;
        else if (template->quoted || !is_modifier(template->at)) break;
        else out->unpadded |= ascii_upper((uint8_t) * ++template->at) == 'M';
    }
    if (template->at[0] == '\\' && template->at[1] != '\0' && (template->quoted || template->at[1] == '"'))
        template->at++;
    out->spelling = template->at;
    for (size_t i = 0; i < sizeof keywords / sizeof *keywords && !template->quoted; i++) {
        if (keywords[i].text[0] != (char)ascii_upper((uint8_t) * template->at) ||
            !is_spelled(template->at, &keywords[i]))
            continue;
        out->keyword = &keywords[i];
        template->at += strlen(keywords[i].text);
        if (strncmp(template->at, "TH", 2) == 0 || strncmp(template->at, "th", 2) == 0) out->ordinal = *template->at;
        template->at += out->ordinal != 0 ? 2 : 0;
        return true;
    }
    if (*template->at == '\0') return false;
    template->at++;
    return true;
}

static int64_t power_of_ten(int exponent) { return exponent <= 0 ? 1 : 10 * power_of_ten(exponent - 1); }

/* ---- output ---- */

struct moment {
    int64_t numbers[FIELD_COUNT];
    struct zone_state zone;
    bool is_interval;
};

static void set_time(struct moment *moment, int64_t time_us)
{
    int64_t *numbers = moment->numbers;
    numbers[HOUR] = time_us / HOUR_US;
    numbers[HOUR12] = numbers[HOUR] % 12 == 0 ? 12 : numbers[HOUR] % 12;
    numbers[MINUTE] = time_us / MINUTE_US % 60;
    numbers[SECOND] = time_us / SECOND_US % 60;
    numbers[SECOND_OF_DAY] = time_us / SECOND_US;
    numbers[FRACTION] = time_us % SECOND_US;
    numbers[MERIDIEM] = numbers[HOUR] % 24 >= 12;
}

static void set_date(struct moment *moment, int64_t date)
{
    int64_t *numbers = moment->numbers;
    struct civil civil = civil_of_date(date);
    int iso_year;
    numbers[ERA] = civil.year <= 0;
    numbers[YEAR] = civil.year > 0 ? civil.year : 1 - civil.year;
    numbers[CENTURY] = (numbers[YEAR] + 99) / 100 * (civil.year > 0 ? 1 : -1);
    numbers[QUARTER] = (civil.month + 2) / 3;
    numbers[MONTH] = civil.month;
    numbers[DAY] = civil.day;
    numbers[DAY_OF_YEAR] = date - date_of(civil.year, 1, 1) + 1;
    numbers[WEEKDAY] = date_weekday(date) + 1;
    numbers[ISO_WEEKDAY] = (date_weekday(date) + 6) % 7 + 1;
    numbers[WEEK_OF_MONTH] = (civil.day + 6) / 7;
    numbers[WEEK] = (numbers[DAY_OF_YEAR] + 6) / 7;
    numbers[ISO_WEEK] = date_iso_week(date, &iso_year);
    numbers[ISO_YEAR] = iso_year > 0 ? iso_year : 1 - iso_year;
    numbers[ISO_DAY_OF_YEAR] = (numbers[ISO_WEEK] - 1) * 7 + numbers[ISO_WEEKDAY];
    numbers[JULIAN_DAY] = date + JULIAN_DAY_OF_EPOCH;
}

const char *ordinal_suffix(int64_t number, bool upper)
{
    static const char *const suffixes[2][4] = {{"th", "st", "nd", "rd"}, {"TH", "ST", "ND", "RD"}};
    int last = (int)llabs(number % 10);
    return suffixes[upper][last > 3 || llabs(number % 100 / 10) == 1 ? 0 : last];
}

static void put_number(const struct token *token, const struct moment *moment, struct buf *out)
{
    enum field field = token->keyword->field;
    int width = token->keyword->width;
    int64_t number = moment->numbers[field];
    if (field == FRACTION) number /= power_of_ten(6 - width);
    if ((field == YEAR || field == ISO_YEAR) && width < 4) number %= power_of_ten(width);
    if (field == ZONE_HOURS) buf_put_u8(out, moment->zone.offset_s < 0 ? '-' : '+');
    if (field == YEAR && width == YEAR_WITH_COMMA)
        buf_printf(out, "%" PRId64 ",%03" PRId64, number / 1000, number % 1000);
    else buf_printf(out, "%0*" PRId64, token->unpadded && field != FRACTION ? 0 : width + (number < 0), number);
    if (token->ordinal != 0) buf_put_text(out, ordinal_suffix(number, token->ordinal == 'T'));
}

static void put_word(const struct token *token, const struct moment *moment, struct buf *out)
{
    const int64_t *numbers = moment->numbers;
    int width = token->keyword->width;
    const char *word = moment->zone.abbreviation;
    switch (token->keyword->field) {
    case MONTH_NAME: word = month_names[numbers[MONTH] - 1]; break;
    case WEEKDAY_NAME: word = weekday_names[numbers[WEEKDAY] - 1]; break;
    case ROMAN_MONTH: word = roman_months[numbers[MONTH] - 1]; break;
    case MERIDIEM: word = meridiems[width == 4][numbers[MERIDIEM]]; break;
    case ERA: word = eras[width == 4][numbers[ERA]]; break;
    case ZONE_OFFSET: zone_offset_format(moment->zone.offset_s / 60 * 60, false, out); return;
    default: break;
    }
    size_t start = out->n;
    buf_printf(out, "%-*.*s", token->unpadded ? 0 : width, width != 0 ? width : 16, word);
    /* The first letter of the keyword gives the case of the word's first, and its next letter that of the rest. */
    size_t second = token->spelling[1] == '.' ? 2 : 1;
    for (size_t i = start; i < out->n; i++)
        out->p[i] = token->spelling[i > start ? second : 0] >= 'a' ? ascii_lower(out->p[i]) : ascii_upper(out->p[i]);
}

static bool needs_calendar(enum field field)
{
    bool is_time = (field >= HOUR && field <= FRACTION) || field == MERIDIEM;
    return !is_time && field != YEAR && field != MONTH && field != DAY && field != DAY_OF_YEAR;
}

static bool to_char(struct call *call, const struct value *args, struct value *out)
{
    struct moment moment = {.is_interval = call->argument_types[0] == TYPE_INTERVAL};
    if (args[1].n == 0 || (!moment.is_interval && !timestamp_is_finite(args[0].i))) return give(out, value_null());
    if (moment.is_interval) {
        struct interval interval = interval_of(args[0]);
        set_time(&moment, interval.time_us);
        moment.numbers[YEAR] = interval.months / 12;
        moment.numbers[MONTH] = interval.months % 12;
        moment.numbers[DAY] = interval.days;
        moment.numbers[DAY_OF_YEAR] = interval.months * INT64_C(30) + interval.days;
    } else {
        if (call->argument_types[0] == TYPE_TIMESTAMPTZ)
            moment.zone = time_zone_at(call->context->time_zone, args[0].i);
        int64_t local = args[0].i + moment.zone.offset_s * SECOND_US;
        set_date(&moment, floor_divide(local, DAY_US));
        set_time(&moment, floor_modulo(local, DAY_US));
        moment.numbers[ZONE_HOURS] = abs(moment.zone.offset_s) / 3600;
        moment.numbers[ZONE_MINUTES] = abs(moment.zone.offset_s) / 60 % 60;
    }
    struct template template = {arena_string(call->context->arena, value_view(args[1])), false};
    struct buf text = {0};
    bool ok = true;
    for (struct token token; ok && text.n <= VALUE_BYTES_MAX && next_token(&template, &token);) {
        if (token.keyword == NULL) buf_put_u8(&text, (uint8_t)*token.spelling);
        else if (moment.is_interval && needs_calendar(token.keyword->field))
            ok = sql_fail(call->context->error, "22007", "invalid format specification for an interval value");
        else if (token.keyword->field < MONTH_NAME) put_number(&token, &moment, &text);
        else put_word(&token, &moment, &text);
    }
    return value_from_buf(call->context, ok, &text, out);
}

/* ---- input ---- */

struct reading {
    struct call *call;
    const char *at;
    int64_t numbers[FIELD_COUNT];
    bool seen[FIELD_COUNT];
    bool zone_is_west;
    bool rounded_up; /* FF1 to FF6 round their digits, perhaps to a whole second */
};

static bool fail_value(struct reading *reading, const struct token *token)
{
    struct call *call = reading->call;
    struct bytes shown = utf8_clip(bytes_str(reading->at), 9);
    return sql_fail(call->context->error, "22007", "invalid value \"%.*s\" for \"%s\"", SHOWN(shown),
                    token->keyword->text);
}

/* `length` is how much of a name is to match; 0 for all. The longest match wins. */
static bool read_word(struct reading *reading, const struct token *token, const char *const *words, int count,
                      size_t length, enum field field)
{
    size_t best = 0;
    for (int i = 0; i < count; i++) {
        size_t size = length != 0 ? length : strlen(words[i]);
        if (size <= best || strncasecmp(reading->at, words[i], size) != 0) continue;
        best = size;
        reading->numbers[field] = i + (count > 2);
    }
    reading->at += best;
    reading->seen[field] = true;
    return best != 0 || fail_value(reading, token);
}

/* A number that another follows at once has only as many digits as its keyword. */
static bool read_number(struct reading *reading, const struct token *token, bool fixed_width)
{
    enum field field = token->keyword->field;
    int width = token->keyword->width, digits = 0;
    if (field == ZONE_HOURS && (*reading->at == '+' || *reading->at == '-'))
        reading->zone_is_west = *reading->at++ == '-';
    int64_t number = 0;
    for (; ascii_is_digit(*reading->at) && digits < (fixed_width && width != 0 ? width : 9); digits++)
        number = number * 10 + (*reading->at++ - '0');
    if (digits == 0) return fail_value(reading, token);
    if (field == YEAR && width == YEAR_WITH_COMMA) {
        int64_t rest = 0;
        if (reading->at[0] != ',' || !ascii_is_digit(reading->at[1]) || digits > 6) return fail_value(reading, token);
        reading->at++;
        for (int i = 0; i < 3 && ascii_is_digit(*reading->at); i++) rest = rest * 10 + (*reading->at++ - '0');
        number = number * 1000 + rest;
    }
    if (field == FRACTION && token->keyword->text[0] == 'F' && digits <= 6)
        number = round_to_precision(number * SECOND_US / power_of_ten(digits), width);
    else if (field == FRACTION) number = number * SECOND_US / power_of_ten(digits > width ? width : digits);
    if ((field == YEAR || field == ISO_YEAR) && width < 4 && digits < 4)
        number += number < 70 ? 2000 : number < 100 ? 1900 : number < 520 ? 2000 : 1000;
    reading->rounded_up |= field == FRACTION && token->keyword->text[0] == 'F' && digits <= 6;
    reading->numbers[field] = number;
    reading->seen[field] = true;
    for (int i = 0; i < 2 && token->ordinal != 0 && *reading->at != '\0'; i++) reading->at++;
    return true;
}

static bool is_separator(char c) { return c != '\0' && !ascii_is_letter(c) && !ascii_is_digit(c) && (uint8_t)c < 0x80; }

static bool read_field(struct reading *reading, const struct token *token, const struct token *next)
{
    struct call *call = reading->call;
    int width = token->keyword->width;
    switch (token->keyword->field) {
    case MONTH_NAME: return read_word(reading, token, month_names, 12, width == 3 ? 3 : 0, MONTH);
    case WEEKDAY_NAME: return read_word(reading, token, weekday_names, 7, width == 3 ? 3 : 0, WEEKDAY);
    case ROMAN_MONTH: return read_word(reading, token, roman_months, 12, 0, MONTH);
    case MERIDIEM: return read_word(reading, token, meridiems[width == 4], 2, 0, MERIDIEM);
    case ERA: return read_word(reading, token, eras[width == 4], 2, 0, ERA);
    case ZONE_NAME:
    case ZONE_OFFSET:
        return sql_fail(call->context->error, "0A000", "formatting field \"%s\" is only supported in to_char",
                        token->keyword->text);
    case CENTURY:
    case WEEK_OF_MONTH:
        return sql_fail(call->context->error, "0A000", "reading the field \"%s\" is not supported",
                        token->keyword->text);
    default:
        return read_number(reading, token,
                           !token->unpadded && next->keyword != NULL && next->keyword->field < MONTH_NAME);
    }
}

static bool read_fields(struct reading *reading, struct template template)
{
    struct token token, next;
    for (bool more = next_token(&template, &next); more && *reading->at != '\0';) {
        token = next;
        more = next_token(&template, &next);
        if (token.keyword == NULL) {
            bool sign_follows = next.keyword != NULL && next.keyword->field == ZONE_HOURS &&
                                (*reading->at == '-' || *reading->at == '+');
            if (!sign_follows && (!is_separator(*token.spelling) || is_separator(*reading->at))) reading->at++;
            continue;
        }
        reading->at += strspn(reading->at, " \t");
        if (*reading->at != '\0' && !read_field(reading, &token, &next)) return false;
    }
    return true;
}

static bool date_of_reading(const struct reading *reading, int64_t *out)
{
    const int64_t *numbers = reading->numbers;
    const bool *seen = reading->seen;
    int64_t year = numbers[seen[ISO_YEAR] ? ISO_YEAR : YEAR], month = seen[MONTH] ? numbers[MONTH] : 1,
            day = seen[DAY] ? numbers[DAY] : 1;
    if (numbers[ERA] != 0) year = 1 - year;
    if (month < 1 || month > 12 || day < 1 || day > days_in_month(year, (int)month) ||
        numbers[DAY_OF_YEAR] > 337 + days_in_month(year, 2))
        return false;
    if (seen[JULIAN_DAY]) *out = numbers[JULIAN_DAY] - JULIAN_DAY_OF_EPOCH;
    else if (seen[ISO_WEEK])
        *out = date_of_iso_week((int)year, (int)numbers[ISO_WEEK]) + (seen[ISO_WEEKDAY] ? numbers[ISO_WEEKDAY] - 1 : 0);
    else if (seen[ISO_DAY_OF_YEAR]) *out = date_of_iso_week((int)year, 1) + numbers[ISO_DAY_OF_YEAR] - 1;
    else if (seen[DAY_OF_YEAR] || seen[WEEK])
        *out = date_of(year, 1, seen[WEEK] ? numbers[WEEK] * 7 - 6 : numbers[DAY_OF_YEAR]);
    else *out = date_of(year, (int)month, day);
    return true;
}

static bool from_char(struct call *call, const struct value *args, struct value *out)
{
    struct reading reading = {.call = call, .at = arena_string(call->context->arena, value_view(args[0]))};
    if (!read_fields(&reading, (struct template){arena_string(call->context->arena, value_view(args[1])), false}))
        return false;
    const int64_t *numbers = reading.numbers;
    int64_t date, hour = numbers[reading.seen[HOUR12] ? HOUR12 : HOUR];
    if (reading.seen[HOUR12] || reading.seen[MERIDIEM]) {
        if (hour < 1 || hour > 12)
            return sql_fail(call->context->error, "22007", "hour \"%d\" is invalid for the 12-hour clock", (int)hour);
        hour = hour % 12 + 12 * numbers[MERIDIEM];
    }
    if (!date_of_reading(&reading, &date) || hour > 23 || numbers[MINUTE] > 59 || numbers[SECOND] > 59 ||
        numbers[FRACTION] > SECOND_US - !reading.rounded_up || numbers[SECOND_OF_DAY] >= 86400 ||
        numbers[ZONE_HOURS] > 15 || numbers[ZONE_MINUTES] > 59)
        return sql_fail(call->context->error, "22008", "date/time field value out of range: \"%.*s\"",
                        SHOWN(value_view(args[0])));
    if (call->result_type == TYPE_DATE) return date_result(call->context, date, out);
    int64_t time_us = hour * HOUR_US + numbers[MINUTE] * MINUTE_US +
                      (numbers[SECOND] + numbers[SECOND_OF_DAY]) * SECOND_US + numbers[FRACTION];
    struct time_zone given = {.offset_s = (int32_t)(numbers[ZONE_HOURS] * 3600 + numbers[ZONE_MINUTES] * 60) *
                                          (reading.zone_is_west ? -1 : 1)};
    return timestamp_result(call->context, (__int128)date * DAY_US + time_us, out) &&
           timestamp_to_utc(call->context,
                            reading.seen[ZONE_HOURS] || reading.seen[ZONE_MINUTES] ? &given : call->context->time_zone,
                            out->i, out);
}

const struct function datetime_format_functions[] = {
    SQL_FUNCTION("to_char", to_char, TYPE_TEXT, (TYPE_TIMESTAMP, TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("to_char", to_char, TYPE_TEXT, (TYPE_TIMESTAMPTZ, TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("to_char", to_char, TYPE_TEXT, (TYPE_INTERVAL, TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("to_date", from_char, TYPE_DATE, (TYPE_TEXT, TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("to_timestamp", from_char, TYPE_TIMESTAMPTZ, (TYPE_TEXT, TYPE_TEXT), .flags = FUNCTION_STABLE),
    {0},
};
