/* column_type.c - the types and notations of text values.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/column_type.h"

#include <ctype.h>
#include <strings.h>

#include "scalar/value/datetime.h"

#define NUMBER_BYTES_MAX 1000u

/* A value has one of the first forms, and may have some of the marks after them. */
enum {
    FORM_TEXT = 1 << 0,
    FORM_BOOLEAN = 1 << 1,
    FORM_INTEGER = 1 << 2,
    FORM_DECIMAL = 1 << 3,
    FORM_EXPONENT = 1 << 4,
    FORM_DATE = 1 << 5,
    FORM_TIMESTAMP = 1 << 6,
    FORM_TIMESTAMPTZ = 1 << 7,
    FORM_JSON = 1 << 8,
    MARK_LOOSE = 1 << 9, /* SQL reads it, but it may be a code ("12e3", "1."), or lose nanoseconds or a zone's name */
    MARK_FRACTION = 1 << 10, /* it has the notation's decimal separator */
    MARK_GROUPS = 1 << 11,   /* it has the notation's separator of thousands */
    MARK_LONG = 1 << 12,     /* a double would lose some of its digits */

    FORMS_NUMBER = FORM_INTEGER | FORM_DECIMAL | FORM_EXPONENT,
    FORMS_TIME = FORM_DATE | FORM_TIMESTAMP | FORM_TIMESTAMPTZ,
    MARKS = MARK_LOOSE | MARK_FRACTION | MARK_GROUPS | MARK_LONG,
};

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
                     (digits == 0 || (has_point && decimals == 0) ? MARK_LOOSE : 0);
    if (groups == 0 && take(&r, "eE")) {
        bool has_sign = take(&r, "+-");
        size_t exponent = take_digits(&r);
        if (exponent == 0 || exponent > 3 || !reader_done(&r)) return FORM_TEXT;
        return FORM_EXPONENT | marks | (has_point || has_sign ? 0 : MARK_LOOSE);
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

/* What follows the time: "Z" or "+05:30"; loosely also " +0530", " UTC" or " Europe/Oslo". */
static unsigned zone_form(struct reader *r)
{
    unsigned loose = take_byte(r, ' ') ? MARK_LOOSE : 0;
    if (take(r, "+-")) {
        int hours = take_number(r, 2, 2);
        int minutes = take_byte(r, ':') || !reader_done(r) ? take_number(r, 2, 2) : 0;
        bool valid = hours >= 0 && hours <= 15 && minutes >= 0 && minutes <= 59;
        if (take_byte(r, ':')) loose = take_number(r, 2, 2) >= 0 ? MARK_LOOSE : FORM_TEXT;
        return valid && reader_done(r) ? FORM_TIMESTAMPTZ | loose : FORM_TEXT;
    }
    struct bytes name = reader_bytes(r, reader_left(r));
    struct time_zone zone;
    if (bytes_equal(name, BYTES_LIT("Z"))) return FORM_TIMESTAMPTZ | loose;
    if (bytes_equal_nocase(name, "am") || bytes_equal_nocase(name, "pm")) return FORM_TIMESTAMP | MARK_LOOSE;
    return name.n != 0 && isalpha(name.p[0]) && time_zone_find_in_value(name, &zone) ? FORM_TIMESTAMPTZ | MARK_LOOSE
                                                                                     : FORM_TEXT;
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
    unsigned loose = decimals > 6 || ends_day || second == 60 ? MARK_LOOSE : 0;
    return loose | (reader_done(r) ? FORM_TIMESTAMP : zone_form(r));
}

static unsigned iso_form(struct bytes text)
{
    struct reader r = reader_of(text);
    int year = take_number(&r, 4, 4);
    int month = take_byte(&r, '-') ? take_number(&r, 2, 2) : -1;
    int day = take_byte(&r, '-') ? take_number(&r, 2, 2) : -1;
    return is_date(year, month, day) ? time_form(&r, 2) : FORM_TEXT;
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
    case AS_NAME:
        for (int i = 0; i < 12; i++)
            if (take_word(r, month_names[i], strlen(month_names[i])) || take_word(r, month_names[i], 3)) return i + 1;
        return -1;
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

/* ---- values ---- */

static unsigned read_form(enum notation notation, const struct type_options *options, struct bytes text,
                          struct buf *out)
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
        return bytes_equal_nocase(text, "true") || bytes_equal_nocase(text, "false") ? FORM_BOOLEAN : iso_form(text);
    }
}

static enum column_type type_of(unsigned forms, bool lossless)
{
    if (lossless && (forms & MARK_LOOSE) != 0) return COLUMN_TEXT;
    bool exact = lossless || (forms & MARK_LONG) != 0;
    forms &= ~(unsigned)MARKS;
    if (forms == 0) return COLUMN_UNKNOWN;
    if (forms == FORM_BOOLEAN) return COLUMN_BOOLEAN;
    if (forms == FORM_INTEGER) return COLUMN_BIGINT;
    if ((forms & FORMS_NUMBER) == forms) return exact || (forms & FORM_EXPONENT) == 0 ? COLUMN_NUMERIC : COLUMN_DOUBLE;
    if (forms == FORM_DATE) return COLUMN_DATE;
    if ((forms & (FORM_DATE | FORM_TIMESTAMP)) == forms) return COLUMN_TIMESTAMP;
    if (forms == FORM_TIMESTAMPTZ || (!lossless && (forms & FORMS_TIME) == forms)) return COLUMN_TIMESTAMPTZ;
    return forms == FORM_JSON || (!lossless && (forms & FORM_JSON) != 0) ? COLUMN_JSONB : COLUMN_TEXT;
}

enum column_type notation_read(enum notation notation, const struct type_options *options, struct bytes text,
                               struct buf *out)
{
    return type_of(read_form(notation, options, text, out), options->lossless);
}

/* ---- columns ---- */

/* JSON states the types, but has none for dates. */
static unsigned field_form(enum notation notation, const struct type_options *options, const struct record_field *field)
{
    if (field->kind == FIELD_NESTED) return FORM_JSON;
    if (field->kind > FIELD_STRING && notation != NOTATION_PLAIN) return FORM_TEXT;
    unsigned form = read_form(notation, options, field->value, NULL);
    if (field->kind == FIELD_STRING && (form & FORMS_TIME) == 0) return FORM_TEXT;
    return field->kind == FIELD_NUMBER ? form & ~(unsigned)MARK_LOOSE : form;
}

void column_survey_add(struct column_survey *survey, const struct type_options *options,
                       const struct record_field *field)
{
    if (field->value.n == 0) return;
    for (enum notation notation = 0; notation < NOTATION_COUNT; notation++)
        if ((survey->forms[notation] & FORM_TEXT) == 0 || field->kind == FIELD_NESTED)
            survey->forms[notation] |= (uint16_t)field_form(notation, options, field);
}

static bool has_only(const struct column_survey *survey, enum notation notation, unsigned forms)
{
    unsigned found = survey->forms[notation] & ~(unsigned)MARKS;
    return found != 0 && (found & forms) == found;
}

void number_evidence_add(struct number_evidence *evidence, const struct column_survey *survey)
{
    bool comma = has_only(survey, NOTATION_DECIMAL_COMMA, FORMS_NUMBER);
    bool point = has_only(survey, NOTATION_DECIMAL_POINT, FORMS_NUMBER);
    evidence->comma |= comma && !point && (survey->forms[NOTATION_DECIMAL_COMMA] & MARK_FRACTION) != 0;
    evidence->point |= point && !comma && (survey->forms[NOTATION_DECIMAL_POINT] & MARK_FRACTION) != 0;
}

/* Decimal commas are the reason for semicolons between fields. With another delimiter "1,2" may as well be a list, so it
 * stays text, but it still casts doubt on a 1.200 beside it. */
static enum notation number_notation(const struct column_survey *survey, const struct type_options *options,
                                     struct number_evidence evidence, enum column_doubt *out_doubt)
{
    if (options->decimal != 0) return options->decimal == ',' ? NOTATION_DECIMAL_COMMA : NOTATION_DECIMAL_POINT;
    if (evidence.delimiter == 0 || !has_only(survey, NOTATION_DECIMAL_COMMA, FORMS_NUMBER)) return NOTATION_PLAIN;
    bool semicolons = evidence.delimiter == ';';
    bool only_comma = !has_only(survey, NOTATION_DECIMAL_POINT, FORMS_NUMBER);
    if (semicolons && evidence.comma && (!evidence.point || only_comma)) return NOTATION_DECIMAL_COMMA;
    bool readings_differ = has_only(survey, NOTATION_PLAIN, FORMS_NUMBER) &&
                           (survey->forms[NOTATION_DECIMAL_COMMA] & MARK_GROUPS) != 0;
    if (readings_differ && (semicolons ? evidence.comma || !evidence.point : evidence.comma && !evidence.point))
        *out_doubt = DOUBT_DECIMAL;
    return NOTATION_PLAIN;
}

static bool is_given(const char *format) { return format != NULL && format[0] != 0; }

struct column_reading column_survey_decide(const struct column_survey *survey, const struct type_options *options,
                                           struct number_evidence evidence)
{
    struct column_reading reading = {0};
    bool detects = !is_given(options->date_format) && !is_given(options->timestamp_format);
    bool day_first = detects && has_only(survey, NOTATION_DAY_FIRST, FORMS_TIME);
    bool month_first = detects && has_only(survey, NOTATION_MONTH_FIRST, FORMS_TIME);
    if (day_first && month_first) return (struct column_reading){COLUMN_TEXT, NOTATION_PLAIN, DOUBT_DAY_ORDER};
    if (has_only(survey, NOTATION_FORMAT, FORMS_TIME)) reading.notation = NOTATION_FORMAT;
    else if (day_first || month_first) reading.notation = day_first ? NOTATION_DAY_FIRST : NOTATION_MONTH_FIRST;
    else if (!has_only(survey, NOTATION_PLAIN, FORMS_TIME | FORM_BOOLEAN))
        reading.notation = number_notation(survey, options, evidence, &reading.doubt);
    reading.type = type_of(survey->forms[reading.notation], options->lossless);
    if (reading.type == COLUMN_TEXT) reading.notation = NOTATION_PLAIN;
    return reading;
}

const char *column_type_name(enum column_type type)
{
    static const char *const names[] = {[COLUMN_UNKNOWN] = "text",
                                        [COLUMN_BOOLEAN] = "boolean",
                                        [COLUMN_BIGINT] = "bigint",
                                        [COLUMN_NUMERIC] = "numeric",
                                        [COLUMN_DOUBLE] = "double precision",
                                        [COLUMN_DATE] = "date",
                                        [COLUMN_TIMESTAMP] = "timestamp",
                                        [COLUMN_TIMESTAMPTZ] = "timestamptz",
                                        [COLUMN_JSONB] = "jsonb",
                                        [COLUMN_TEXT] = "text"};
    return names[type];
}
