/* datetime_format.c - to_char for dates, times and intervals; to_date and to_timestamp.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdlib.h>

#include "scalar/func/datetime/datetime_read.h"
#include "scalar/func/datetime/datetime_template_internal.h"
#include "scalar/func/func_internal.h"
#include "scalar/value/datetime.h"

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
    case ROMAN_MONTH: /* a negative interval counts back from December */
        if (numbers[MONTH] == 0 && numbers[YEAR] == 0) return;
        word = roman_months[numbers[MONTH] == 0 ? (numbers[YEAR] > 0 ? 11 : 0)
                                                : numbers[MONTH] + (numbers[MONTH] > 0 ? -1 : 12)];
        break;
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

static bool check_interval_field(struct sql_context *context, enum field field)
{
    if ((field >= HOUR && field <= FRACTION) || field == MERIDIEM || field == YEAR || field == MONTH || field == DAY ||
        field == DAY_OF_YEAR || field == ROMAN_MONTH)
        return true;
    if (field < HOUR && field != WEEKDAY && field != ISO_WEEKDAY)
        return sql_unsupported(context->error, "a field of the calendar in the format of an interval");
    return sql_fail(context->error, "22007", "invalid format specification for an interval value");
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
    for (struct token token; ok && text.n <= VALUE_BYTES_MAX && template_next(&template, &token);) {
        if (token.keyword == NULL) buf_put_u8(&text, (uint8_t)*token.spelling);
        else if (moment.is_interval && !check_interval_field(call->context, token.keyword->field)) ok = false;
        else if (token.keyword->field < MONTH_NAME) put_number(&token, &moment, &text);
        else put_word(&token, &moment, &text);
    }
    return value_from_buf(call->context, ok, &text, out);
}

static bool time_of_day(struct call *call, const struct value *args, struct value *out)
{
    const struct sql_hooks *hooks = call->context->hooks;
    if (hooks == NULL || hooks->clock_us == NULL)
        return sql_unsupported(call->context->error, "reading the clock here");
    struct value now[] = {value_int(hooks->clock_us(call->context)), value_string("Dy Mon DD HH24:MI:SS.US YYYY TZ")};
    return to_char(&(struct call){call->context, .argument_types = &(uint32_t){TYPE_TIMESTAMPTZ}}, now, out);
}

static bool from_char(struct call *call, const struct value *args, struct value *out)
{
    struct read_moment moment = {.type = call->result_type};
    return datetime_read(call->context, value_view(args[0]), value_view(args[1]), &moment) && give(out, moment.value);
}

const struct function datetime_format_functions[] = {
    SQL_FUNCTION("to_char", to_char, TYPE_TEXT, (TYPE_TIMESTAMP, TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("to_char", to_char, TYPE_TEXT, (TYPE_TIMESTAMPTZ, TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("to_char", to_char, TYPE_TEXT, (TYPE_INTERVAL, TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("timeofday", time_of_day, TYPE_TEXT, (TYPE_NONE), .flags = FUNCTION_VOLATILE),
    SQL_FUNCTION("to_date", from_char, TYPE_DATE, (TYPE_TEXT, TYPE_TEXT), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("to_timestamp", from_char, TYPE_TIMESTAMPTZ, (TYPE_TEXT, TYPE_TEXT), .flags = FUNCTION_STABLE),
    {0},
};
