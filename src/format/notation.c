/* notation.c - recognises numbers and dates as people and programs write them.
 * SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>
#include <strings.h>

#include "format/notation_internal.h"
#include "scalar/value/datetime.h"

#define NUMBER_BYTES_MAX    1000u
#define LOOKALIKE_BYTES_MAX 64u

static bool take_byte(struct reader *r, uint8_t byte)
{
    if (reader_left(r) == 0 || *r->p != byte) return false;
    r->p++;
    return true;
}

static bool take(struct reader *r, const char *any_of)
{
    while (*any_of != 0 && !take_byte(r, (uint8_t)*any_of)) any_of++;
    return *any_of != 0;
}

static bool take_word(struct reader *r, const char *word, size_t length)
{
    if (reader_left(r) < length || strncasecmp((const char *)r->p, word, length) != 0) return false;
    r->p += length;
    return true;
}

static size_t take_digits(struct reader *r)
{
    size_t count = 0;
    for (; reader_left(r) != 0 && isdigit(*r->p); r->p++) count++;
    return count;
}

/* From `least` to `most` digits; -1 if there are fewer. */
static int take_number(struct reader *r, size_t least, size_t most)
{
    int value = 0;
    size_t count = 0;
    for (; count < most && reader_left(r) != 0 && isdigit(*r->p); count++) value = value * 10 + (*r->p++ - '0');
    return count >= least ? value : -1;
}

/* ---- numbers ---- */

/* A double keeps any 15 digits and every integer up to 2^53, and is itself printed with up to 17 digits. */
bool number_exceeds_double(struct bytes text, uint8_t point)
{
    const uint64_t exact_max = (uint64_t)1 << 53;
    uint64_t whole = 0;
    size_t digits = 0, significant = 0;
    bool in_fraction = false;
    for (size_t i = 0; i < text.n; i++) {
        in_fraction |= text.p[i] == point;
        if (!isdigit(text.p[i]) || (digits == 0 && text.p[i] == '0')) continue;
        digits++;
        if (text.p[i] != '0') significant = digits;
        if (!in_fraction && whole <= exact_max) whole = whole * 10 + (uint64_t)(text.p[i] - '0');
    }
    return significant > (whole > exact_max ? 15u : 17u);
}

/* A leading zero or plus would be lost in a number, so postal codes and telephone numbers are text. `group` is 0 if
 * thousands are not separated. */
static unsigned number_form(struct bytes text, uint8_t point, uint8_t group)
{
    int64_t integer;
    struct reader r = reader_of(text);
    unsigned length = text.n > 15 && number_exceeds_double(text, point) ? MARK_LONG : 0;
    if (bytes_to_i64(text, &integer)) return FORM_INTEGER | length;
    take_byte(&r, '-');
    const uint8_t *first = r.p;
    size_t digits = take_digits(&r), groups = 0;
    if (text.n > NUMBER_BYTES_MAX || (digits > 1 && *first == '0')) return FORM_TEXT;
    bool may_be_address = true; /* 192.168.100.200 */
    for (; group != 0 && digits != 0 && digits <= 3 && *first != '0' && take_byte(&r, group); groups++) {
        int value = take_number(&r, 3, 3);
        if (value < 0) return FORM_TEXT;
        may_be_address &= value <= 255;
    }
    bool has_point = take_byte(&r, point);
    size_t decimals = has_point ? take_digits(&r) : 0;
    if (digits + decimals == 0 || (group == '.' && groups == 3 && may_be_address && !has_point)) return FORM_TEXT;
    unsigned marks = (has_point ? MARK_FRACTION : 0) | (groups != 0 ? MARK_GROUPS : 0) |
                     (decimals != 0 ? MARK_MEASURE
                      : has_point   ? MARK_LOOSE
                                    : 0);
    if (groups == 0 && take(&r, "eE")) {
        bool has_sign = take(&r, "+-");
        size_t exponent = take_digits(&r);
        if (exponent == 0 || exponent > 3 || !reader_done(&r)) return FORM_TEXT;
        return FORM_EXPONENT | marks | (has_point || has_sign ? MARK_MEASURE : MARK_LOOSE);
    }
    if (!reader_done(&r)) return FORM_TEXT;
    return marks | length | (!has_point && groups != 0 && digits + 3 * groups <= 18 ? FORM_INTEGER : FORM_DECIMAL);
}

static unsigned read_number(struct bytes text, uint8_t point, uint8_t group, struct buf *out)
{
    unsigned form = number_form(text, point, group);
    for (size_t i = 0; out != NULL && form != FORM_TEXT && i < text.n; i++)
        if (text.p[i] != group) buf_put_u8(out, text.p[i] == point ? '.' : text.p[i]);
    return form;
}

/* ---- dates and times ---- */

static bool is_date(int year, int month, int day)
{
    return year >= 1 && month >= 1 && month <= 12 && day >= 1 && day <= days_in_month(year, month);
}

/* What follows the time: "Z", "+05:30", " UTC" or " Europe/Oslo". An abbreviation such as CST stands for several zones. */
static unsigned zone_form(struct reader *r, int hour)
{
    take_byte(r, ' ');
    if (take(r, "+-")) {
        int hours = take_number(r, 2, 2);
        int minutes = take_byte(r, ':') || !reader_done(r) ? take_number(r, 2, 2) : 0;
        bool valid = hours >= 0 && hours <= 15 && minutes >= 0 && minutes <= 59;
        if (take_byte(r, ':')) valid &= (unsigned)take_number(r, 2, 2) <= 59;
        return valid && reader_done(r) ? FORM_TIMESTAMPTZ : FORM_TEXT;
    }
    struct bytes name = reader_bytes(r, reader_left(r));
    struct time_zone zone;
    if (bytes_equal(name, BYTES_LIT("Z"))) return FORM_TIMESTAMPTZ;
    if (bytes_equal_nocase(name, "am") || bytes_equal_nocase(name, "pm"))
        return hour <= 12 ? FORM_TIMESTAMP : FORM_TEXT;
    if (name.n == 0 || !isalpha(name.p[0]) || !time_zone_find_in_value(name, &zone)) return FORM_TEXT;
    bool is_clear = bytes_equal_nocase(name, "utc") || bytes_equal_nocase(name, "gmt") ||
                    memchr(name.p, '/', name.n) != NULL;
    return FORM_TIMESTAMPTZ | (is_clear ? 0 : MARK_LOOSE);
}

/* What follows the date. */
static unsigned time_form(struct reader *r, size_t hour_digits_min)
{
    if (reader_done(r)) return FORM_DATE;
    int hour = take(r, "T ") ? take_number(r, hour_digits_min, 2) : -1;
    int minute = take_byte(r, ':') ? take_number(r, 2, 2) : -1;
    bool has_seconds = take_byte(r, ':');
    int second = has_seconds ? take_number(r, 2, 2) : 0;
    size_t decimals = has_seconds && take_byte(r, '.') ? take_digits(r) : 1;
    bool ends_day = hour == 24 && minute == 0 && second == 0;
    if (hour < 0 || (hour > 23 && !ends_day) || minute < 0 || minute > 59 || second < 0 || second > 60 || decimals == 0)
        return FORM_TEXT;
    for (const uint8_t *end = r->p; decimals > 6 && end[-1] == '0'; end--) decimals--;
    unsigned marks = decimals > 6 || ends_day || second == 60 ? MARK_LOOSE : 0;
    return marks | (reader_done(r) ? FORM_TIMESTAMP : zone_form(r, hour));
}

static unsigned iso_form(struct bytes text)
{
    struct reader r = reader_of(text);
    int year = take_number(&r, 4, 4);
    int month = take_byte(&r, '-') ? take_number(&r, 2, 2) : -1;
    int day = take_byte(&r, '-') ? take_number(&r, 2, 2) : -1;
    return is_date(year, month, day) ? time_form(&r, 2) : FORM_TEXT;
}

/* From 1 to 12, or -1. */
static int take_month_name(struct reader *r)
{
    for (int i = 0; i < 12; i++)
        if (take_word(r, month_names[i], strlen(month_names[i])) || take_word(r, month_names[i], 3)) return i + 1;
    return -1;
}

/* 2024/1/5, 2024-1-5 or 2024.01.05. With dots, fewer digits would more likely be a version. */
static bool take_year_first(struct reader *r)
{
    int year = take_number(r, 4, 4);
    if (year < 0 || !take(r, "/-.")) return false;
    uint8_t separator = r->p[-1];
    size_t least = separator == '.' ? 2 : 1;
    int month = take_number(r, least, 2);
    return take_byte(r, separator) && is_date(year, month, take_number(r, least, 2));
}

/* 5 Jan 2024, 05-Jan-2024 or January 5, 2024. */
static bool take_named_month(struct reader *r)
{
    int day = take_number(r, 1, 2), month;
    if (day >= 0) {
        if (!take(r, " -")) return false;
        uint8_t separator = r->p[-1];
        month = take_month_name(r);
        if (!take_byte(r, separator)) return false;
    } else {
        month = take_month_name(r);
        day = month > 0 && take_byte(r, ' ') ? take_number(r, 1, 2) : -1;
        take_byte(r, ',');
        if (!take_byte(r, ' ')) return false;
    }
    return is_date(take_number(r, 4, 4), month, day);
}

/* Besides ISO 8601, the dates that SQL's casts read in only one way, whatever the session's DateStyle is. */
static unsigned date_form(struct bytes text)
{
    unsigned form = iso_form(text);
    if (form != FORM_TEXT || text.n < strlen("2024/1/5")) return form;
    struct reader r = reader_of(text);
    if (!take_year_first(&r)) {
        r = reader_of(text);
        if (!take_named_month(&r)) return FORM_TEXT;
    }
    form = reader_done(&r) || *r.p == ' ' ? time_form(&r, 1) : FORM_TEXT;
    return form != FORM_TEXT ? form | MARK_NOT_ISO : FORM_TEXT;
}

/* Dates with dots are not written month first. */
static unsigned read_year_last(struct bytes text, bool day_first, struct buf *out)
{
    struct reader r = reader_of(text);
    int first = take_number(&r, 1, 2);
    if (first < 0 || !take(&r, day_first ? "/-." : "/-")) return FORM_TEXT;
    uint8_t separator = r.p[-1];
    int second = take_number(&r, 1, 2), year = take_byte(&r, separator) ? take_number(&r, 4, 4) : -1;
    int month = day_first ? second : first, day = day_first ? first : second;
    if (!is_date(year, month, day)) return FORM_TEXT;
    if (out != NULL) {
        buf_printf(out, "%04d-%02d-%02d", year, month, day);
        buf_put(out, r.p, reader_left(&r));
    }
    return time_form(&r, 1);
}

/* ---- stated formats ---- */

enum date_field { YEAR, MONTH, DAY, HOUR, MINUTE, SECOND, MICROSECOND, AFTERNOON, DATE_FIELD_COUNT };
enum spelling { AS_DIGITS, AS_FOUR_DIGITS, AS_SHORT_YEAR, AS_NAME, AS_FRACTION, AS_MERIDIEM };

/* As strftime and to_date name them. A token comes before those that it begins with. */
static const struct format_token {
    const char *text;
    enum date_field field;
    enum spelling spelling;
} tokens[] = {
    {"%Y", YEAR, AS_FOUR_DIGITS},
    {"YYYY", YEAR, AS_FOUR_DIGITS},
    {"%y", YEAR, AS_SHORT_YEAR},
    {"YY", YEAR, AS_SHORT_YEAR},
    {"%m", MONTH},
    {"MM", MONTH},
    {"%B", MONTH, AS_NAME},
    {"Month", MONTH, AS_NAME},
    {"%b", MONTH, AS_NAME},
    {"Mon", MONTH, AS_NAME},
    {"%d", DAY},
    {"DD", DAY},
    {"%H", HOUR},
    {"HH24", HOUR},
    {"%I", HOUR},
    {"HH12", HOUR},
    {"%M", MINUTE},
    {"MI", MINUTE},
    {"%S", SECOND},
    {"SS", SECOND},
    {"%f", MICROSECOND, AS_FRACTION},
    {"US", MICROSECOND, AS_FRACTION},
    {"%p", AFTERNOON, AS_MERIDIEM},
    {"AM", AFTERNOON, AS_MERIDIEM},
};

/* Moves *format behind its first token, or behind one ordinary character, for which it returns NULL. */
static const struct format_token *next_token(const char **format)
{
    for (size_t i = 0; i < ARRAY_COUNT(tokens); i++) {
        if (**format != tokens[i].text[0] || strncmp(*format, tokens[i].text, strlen(tokens[i].text)) != 0) continue;
        *format += strlen(tokens[i].text);
        return &tokens[i];
    }
    ++*format;
    return NULL;
}

bool date_format_is_valid(const char *format)
{
    unsigned seen = 0, needed = 1u << YEAR | 1u << MONTH | 1u << DAY;
    while (*format != 0) {
        const struct format_token *token = next_token(&format);
        uint8_t last = (uint8_t)format[-1];
        if (token == NULL ? last == '%' || (isalpha(last) && last != 'T') : (seen >> token->field & 1) != 0)
            return false;
        if (token != NULL) seen |= 1u << token->field;
    }
    return (seen & needed) == needed;
}

/* -1 if it is not there. */
static int take_field(struct reader *r, enum spelling spelling)
{
    const uint8_t *start = r->p;
    int value;
    switch (spelling) {
    case AS_DIGITS: return take_number(r, 1, 2);
    case AS_FOUR_DIGITS: return take_number(r, 4, 4);
    case AS_SHORT_YEAR: /* 1969 to 2068, as in POSIX */
        value = take_number(r, 2, 2);
        return value < 0 ? -1 : value + (value < 69 ? 2000 : 1900);
    case AS_NAME: return take_month_name(r);
    case AS_FRACTION:
        value = take_number(r, 1, 6);
        for (ptrdiff_t digits = r->p - start; digits < 6; digits++) value *= 10;
        return MAX(value, -1);
    default: return take_word(r, "am", 2) ? 0 : take_word(r, "pm", 2) ? 1 : -1;
    }
}

static unsigned read_formatted(struct bytes text, const char *format, struct buf *out)
{
    struct reader r = reader_of(text);
    int fields[DATE_FIELD_COUNT] = {[AFTERNOON] = -1};
    bool has_time = false;
    if (format == NULL) return FORM_TEXT;
    while (*format != 0) {
        const struct format_token *token = next_token(&format);
        if (token != NULL) fields[token->field] = take_field(&r, token->spelling);
        if (token != NULL ? fields[token->field] < 0 : !take_byte(&r, (uint8_t)format[-1])) return FORM_TEXT;
        has_time |= token != NULL && token->field >= HOUR;
    }
    if (!reader_done(&r) || !is_date(fields[YEAR], fields[MONTH], fields[DAY]) ||
        fields[HOUR] > (fields[AFTERNOON] < 0 ? 23 : 12) || fields[MINUTE] > 59 || fields[SECOND] > 59)
        return FORM_TEXT;
    if (fields[AFTERNOON] >= 0) fields[HOUR] = fields[HOUR] % 12 + 12 * fields[AFTERNOON];
    if (out != NULL) buf_printf(out, "%04d-%02d-%02d", fields[YEAR], fields[MONTH], fields[DAY]);
    if (out != NULL && has_time)
        buf_printf(out, " %02d:%02d:%02d.%06d", fields[HOUR], fields[MINUTE], fields[SECOND], fields[MICROSECOND]);
    return has_time ? FORM_TIMESTAMP : FORM_DATE;
}

enum day_order day_order_of(struct bytes text)
{
    struct reader r = reader_of(text);
    int numbers[2];
    while (take_byte(&r, ' ')) continue;
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) {
        numbers[i] = take_number(&r, 1, 2);
        if (numbers[i] < 1 || numbers[i] > 31 || !take(&r, "/-. ")) return DAY_ORDER_NONE;
    }
    if (take_digits(&r) == 0 || numbers[0] == numbers[1]) return DAY_ORDER_NONE;
    return numbers[0] > 12 ? DAY_ORDER_DAY_FIRST : numbers[1] > 12 ? DAY_ORDER_MONTH_FIRST : DAY_ORDER_OPEN;
}

/* ---- values ---- */

unsigned notation_form(enum notation notation, const struct type_options *options, struct bytes text, struct buf *out)
{
    unsigned form;
    switch (notation) {
    case NOTATION_DECIMAL_COMMA: return read_number(text, ',', '.', out);
    case NOTATION_DECIMAL_POINT: return read_number(text, '.', ',', out);
    case NOTATION_DAY_FIRST:
    case NOTATION_MONTH_FIRST: return read_year_last(text, notation == NOTATION_DAY_FIRST, out);
    case NOTATION_FORMAT:
        form = read_formatted(text, options->date_format, out);
        return form != FORM_TEXT ? form : read_formatted(text, options->timestamp_format, out);
    default:
        form = number_form(text, '.', 0);
        if (form != FORM_TEXT) return form;
        return bytes_equal_nocase(text, "true") || bytes_equal_nocase(text, "false") ? FORM_BOOLEAN : date_form(text);
    }
}

static bool take_symbol(struct reader *r)
{
    /* The euro, pound and yen signs; a no-break space and a narrow one; a minus sign; a typographic apostrophe. */
    static const char *const symbols[] = {"\u20ac", "\u00a3", "\u00a5", "\u00a0", "\u202f", "\u2212",
                                          "\u2019", "am",     "pm",     "utc",    "eur",    "usd"};
    for (size_t i = 0; i < ARRAY_COUNT(symbols); i++)
        if (take_word(r, symbols[i], strlen(symbols[i]))) return true;
    return false;
}

bool notation_is_lookalike(struct bytes text)
{
    size_t digits = 0;
    for (size_t i = 0; text.n <= LOOKALIKE_BYTES_MAX && i < text.n; i++) digits += isdigit(text.p[i]) != 0;
    for (struct reader r = reader_of(text); digits != 0 && !reader_done(&r);) {
        bool follows_digit = r.p != text.p && isdigit(r.p[-1]);
        if (take_digits(&r) == 0 && !take(&r, " \t+-.,:/'%$()") && !take_symbol(&r) && take_month_name(&r) < 0 &&
            !(follows_digit && take(&r, "TZEe")))
            return false;
    }
    return digits != 0;
}
