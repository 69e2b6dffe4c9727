/* column_type.c - the type of a column, from the forms of its values.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/column_type.h"

#include <ctype.h>
#include <stdio.h>

#include "format/notation_internal.h"
#include "format/text.h"
#include "scalar/value/type.h"

enum { MONTH_FIRST_DATES = SURVEY_CANDIDATES - 2, DAY_FIRST_DATES };

/* Of candidates that fit equally many values, the first counts. */
static const struct {
    enum notation notation;
    unsigned forms;
} candidates[SURVEY_CANDIDATES] = {
    {NOTATION_PLAIN, FORMS_NUMBER},
    {NOTATION_PLAIN, FORMS_TIME},
    {NOTATION_PLAIN, FORM_BOOLEAN},
    {NOTATION_DECIMAL_POINT, FORMS_NUMBER},
    {NOTATION_DECIMAL_COMMA, FORMS_NUMBER},
    {NOTATION_FORMAT, FORMS_TIME},
    [MONTH_FIRST_DATES] = {NOTATION_MONTH_FIRST, FORMS_TIME},
    [DAY_FIRST_DATES] = {NOTATION_DAY_FIRST, FORMS_TIME},
};

/* ---- types ---- */

static enum column_type cast_type_of(unsigned forms)
{
    bool is_long = (forms & MARK_LONG) != 0;
    forms &= ~(unsigned)MARKS;
    if (forms == 0) return COLUMN_UNKNOWN;
    if (forms == FORM_BOOLEAN) return COLUMN_BOOLEAN;
    if (forms == FORM_INTEGER) return COLUMN_BIGINT;
    if ((forms & FORMS_NUMBER) == forms)
        return is_long || (forms & FORM_EXPONENT) == 0 ? COLUMN_NUMERIC : COLUMN_DOUBLE;
    if (forms == FORM_DATE) return COLUMN_DATE;
    if ((forms & (FORM_DATE | FORM_TIMESTAMP)) == forms) return COLUMN_TIMESTAMP;
    if ((forms & FORMS_TIME) == forms) return COLUMN_TIMESTAMPTZ;
    return (forms & FORM_JSON) != 0 ? COLUMN_JSONB : COLUMN_TEXT;
}

/* Beside 2.5, 12E3 is no code. Beside a time with a zone, one without would be given the session's. */
static bool cast_may_change(unsigned forms)
{
    return (forms & (MARK_LOOSE | MARK_MEASURE)) == MARK_LOOSE ||
           ((forms & FORM_TIMESTAMPTZ) != 0 && (forms & (FORM_DATE | FORM_TIMESTAMP)) != 0);
}

static enum column_type type_of(unsigned forms)
{
    enum column_type type = cast_type_of(forms);
    if (type != COLUMN_JSONB && cast_may_change(forms)) return COLUMN_TEXT;
    return type == COLUMN_DOUBLE ? COLUMN_NUMERIC : type;
}

struct value_reading notation_read(enum notation notation, const struct type_options *options, struct bytes text,
                                   struct buf *out)
{
    unsigned form = notation_form(notation, options, text, out);
    return (struct value_reading){cast_type_of(form), cast_may_change(form)};
}

/* ---- surveys ---- */

/* JSON states the types, but has none for dates. */
static unsigned field_form(enum notation notation, const struct type_options *options, const struct record_field *field)
{
    if (field->kind == FIELD_NESTED) return FORM_JSON;
    if (field->kind > FIELD_STRING && notation != NOTATION_PLAIN) return FORM_TEXT;
    unsigned form = notation_form(notation, options, field->value, NULL);
    if (field->kind == FIELD_STRING && (form & FORMS_TIME) == 0) return FORM_TEXT;
    return field->kind == FIELD_NUMBER ? form & ~(unsigned)MARK_LOOSE : form;
}

static bool is_null_word(struct bytes text)
{
    static const char *const words[] = {"na",  "n/a", "#n/a", "n.a.", "null", "none", "nil",
                                        "nan", "nat", "\\n",  "-",    "--",   ".",    "?"};
    text = text_trim_blanks(text);
    for (size_t i = 0; text.n <= 4 && i < ARRAY_COUNT(words); i++)
        if (bytes_equal_nocase(text, words[i])) return true;
    return text.n == 0;
}

static void count_candidate(struct survey_candidate *candidate, unsigned form, const struct record_field *field)
{
    if (form != 0 && candidate->fits++ == 0) candidate->first_form = (uint16_t)form;
    if (candidate->has_misfit || (form != 0 && !cast_may_change(form | candidate->first_form))) return;
    candidate->has_misfit = true;
    candidate->misfit_kind = field->kind;
    text_excerpt(field->value, candidate->misfit);
}

void column_survey_add(struct column_survey *survey, const struct type_options *options,
                       const struct record_field *field)
{
    unsigned forms[NOTATION_COUNT], all = 0;
    if (field->value.n == 0 && field->kind != FIELD_STRING) return; /* in JSON an empty string is a value */
    for (enum notation notation = 0; notation < NOTATION_COUNT; notation++) {
        all |= forms[notation] = field_form(notation, options, field);
        survey->forms[notation] |= (uint16_t)forms[notation];
    }
    if (survey->code[0] == 0 && (forms[NOTATION_PLAIN] & FORMS_NUMBER) != 0 && cast_may_change(forms[NOTATION_PLAIN]))
        text_excerpt(field->value, survey->code);
    for (size_t i = 0; i < SURVEY_CANDIDATES; i++) {
        unsigned form = forms[candidates[i].notation];
        count_candidate(&survey->candidates[i], (form & FORM_TEXT) == 0 && (form & candidates[i].forms) != 0 ? form : 0,
                        field);
    }
    survey->values++;
    survey->day_orders |= day_order_of(field->value);
    if (all != FORM_TEXT || notation_is_lookalike(field->value)) survey->lookalikes++;
    else survey->null_words += is_null_word(field->value);
}

static size_t best_candidate(const struct column_survey *survey)
{
    size_t best = 0;
    for (size_t i = 1; i < SURVEY_CANDIDATES; i++)
        if (survey->candidates[i].fits > survey->candidates[best].fits) best = i;
    return best;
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
    if (day_first && month_first)
        return (struct column_reading){COLUMN_TEXT, NOTATION_PLAIN, DOUBT_DAY_ORDER, COLUMN_TEXT};
    if (has_only(survey, NOTATION_FORMAT, FORMS_TIME)) reading.notation = NOTATION_FORMAT;
    else if (day_first || month_first) reading.notation = day_first ? NOTATION_DAY_FIRST : NOTATION_MONTH_FIRST;
    else if (!has_only(survey, NOTATION_PLAIN, FORMS_TIME | FORM_BOOLEAN))
        reading.notation = number_notation(survey, options, evidence, &reading.doubt);
    reading.type = type_of(survey->forms[reading.notation]);
    reading.cast_type = cast_type_of(survey->forms[reading.notation]);
    if ((survey->forms[reading.notation] & MARK_NOT_ISO) != 0 && column_type_is_time(reading.cast_type))
        reading.cast_type = COLUMN_TEXT; /* as it was for those views */
    reading.cast_notation = reading.notation;
    if (reading.type == COLUMN_TEXT || reading.type == COLUMN_JSONB) reading.notation = NOTATION_PLAIN;
    if (reading.cast_type != COLUMN_TEXT || !detects) return reading;
    /* A few values that are no dates must not hide how the others are written. */
    size_t best = best_candidate(survey);
    const struct survey_candidate *months = &survey->candidates[MONTH_FIRST_DATES],
                                  *days = &survey->candidates[DAY_FIRST_DATES];
    if (best == DAY_FIRST_DATES) reading.cast_notation = NOTATION_DAY_FIRST;
    if (best == MONTH_FIRST_DATES && months->fits == days->fits && strcmp(months->misfit, days->misfit) == 0)
        reading.doubt = DOUBT_DAY_ORDER;
    return reading;
}

enum notation column_notation_as(struct column_reading reading, const struct type_options *options,
                                 enum column_type type)
{
    if (column_type_is_time(type)) {
        if (reading.type == type) return reading.notation;
        if (is_given(options->date_format) || is_given(options->timestamp_format)) return NOTATION_FORMAT;
        return reading.cast_notation >= NOTATION_DAY_FIRST ? reading.cast_notation : NOTATION_PLAIN;
    }
    if (!column_type_is_number(type)) return NOTATION_PLAIN;
    if (options->decimal != 0) return options->decimal == ',' ? NOTATION_DECIMAL_COMMA : NOTATION_DECIMAL_POINT;
    return reading.cast_notation == NOTATION_DECIMAL_COMMA ? NOTATION_DECIMAL_COMMA : NOTATION_PLAIN;
}

bool column_shows_month_first(const struct column_survey *survey)
{
    return (survey->day_orders & (DAY_ORDER_DAY_FIRST | DAY_ORDER_MONTH_FIRST)) == DAY_ORDER_MONTH_FIRST;
}

bool column_order_is_open(const struct column_survey *survey, enum column_type type, enum notation notation)
{
    return column_type_is_time(type) && notation == NOTATION_PLAIN && (survey->day_orders & DAY_ORDER_OPEN) != 0 &&
           !column_shows_month_first(survey);
}

/* ---- explanations ---- */

/* A candidate that fits all values needs an option. The value to show is then one that is no plain number. */
static const struct survey_candidate *telling_candidate(const struct column_survey *survey)
{
    const struct survey_candidate *best = &survey->candidates[best_candidate(survey)];
    for (size_t i = 0; !best->has_misfit && i < SURVEY_CANDIDATES; i++)
        if (candidates[i].forms == FORMS_NUMBER) best = &survey->candidates[i];
    return best;
}

static bool begins_with_year(const char *text) { return strspn(text, "0123456789") == 4 && text[4] == '/'; }

/* It has two separators, or letters for a month. */
static bool may_be_date(const char *text)
{
    size_t others = 0;
    for (const char *c = text; *c != 0; c++) others += isalpha((uint8_t)*c) || strchr("/-. ", *c) != NULL;
    return others >= 2;
}

static const char *advice(const struct column_survey *survey, enum option_style style)
{
    const struct survey_candidate *shown = telling_candidate(survey);
    size_t best = best_candidate(survey);
    bool is_sql = style == STYLE_SQL;
    if (shown->misfit[0] != 0 && shown->misfit_kind != FIELD_QUOTED && is_null_word(bytes_str(shown->misfit)))
        return is_sql ? "give it as null_text if it means NULL" : "give it as --null if it means NULL";
    if (!survey->candidates[best].has_misfit && candidates[best].forms == FORMS_NUMBER)
        return is_sql ? "give decimal_separator => '.' or ',' to read numbers"
                      : "give --decimal . or --decimal , to read numbers";
    if (begins_with_year(shown->misfit))
        return is_sql ? "give date_format or timestamp_format, such as 'YYYY/MM/DD'"
                      : "give --date-format or --timestamp-format, such as YYYY/MM/DD";
    if (survey->candidates[best].fits != 0 || !may_be_date(shown->misfit))
        return is_sql ? "list the columns to choose their types" : "create the table first to choose its types";
    return is_sql ? "give date_format for dates, or list the columns to choose their types"
                  : "give --date-format for dates, or create the table first to choose its types";
}

bool column_explain_text(const struct column_survey *survey, struct column_reading reading, enum option_style style,
                         char out[NOTICE_BYTES])
{
    if (reading.type != COLUMN_TEXT || survey->lookalikes == 0 ||
        2 * survey->lookalikes < survey->values - survey->null_words)
        return false;
    const struct survey_candidate *shown = telling_candidate(survey);
    if (reading.doubt == DOUBT_DAY_ORDER && shown->fits == 0)
        snprintf(out, NOTICE_BYTES, "is text, as dates such as \"%s\" could begin with the day or the month: give %s",
                 shown->misfit,
                 style == STYLE_SQL ? "date_format, such as 'DD/MM/YYYY'" : "--date-format, such as DD/MM/YYYY");
    else
        snprintf(out, NOTICE_BYTES, "is text, because of the %s \"%s\": %s",
                 shown->misfit_kind == FIELD_STRING ? "string" : "value", shown->misfit, advice(survey, style));
    return true;
}

bool column_explain_cast(const struct column_survey *survey, struct column_reading reading, enum column_type type,
                         char out[NOTICE_BYTES])
{
    if (!column_type_is_number(type) && !column_type_is_time(type)) return false;
    const char *misfit = telling_candidate(survey)->misfit;
    bool may_be_accepted = strpbrk(misfit, "0123456789") != NULL;
    if (reading.type == COLUMN_TEXT && reading.doubt == DOUBT_NONE && may_be_accepted)
        snprintf(out, NOTICE_BYTES, "is cast to its declared type, which may change values such as \"%s\"", misfit);
    else if (column_type_is_time(type) && column_type_is_time(reading.type) && type < reading.type)
        snprintf(out, NOTICE_BYTES, "is cast to its declared type, which drops the %s of its values",
                 type == COLUMN_DATE ? "times" : "time zones");
    else if (column_type_is_number(reading.type) && survey->code[0] != 0)
        snprintf(out, NOTICE_BYTES, "has values such as \"%s\" that could be codes, and are read as numbers",
                 survey->code);
    else return false;
    return true;
}

/* ---- SQL's types ---- */

static const uint32_t sql_types[] = {[COLUMN_UNKNOWN] = TYPE_TEXT,        [COLUMN_BOOLEAN] = TYPE_BOOL,
                                     [COLUMN_BIGINT] = TYPE_INT8,         [COLUMN_NUMERIC] = TYPE_NUMERIC,
                                     [COLUMN_DOUBLE] = TYPE_FLOAT8,       [COLUMN_DATE] = TYPE_DATE,
                                     [COLUMN_TIMESTAMP] = TYPE_TIMESTAMP, [COLUMN_TIMESTAMPTZ] = TYPE_TIMESTAMPTZ,
                                     [COLUMN_JSONB] = TYPE_JSONB,         [COLUMN_TEXT] = TYPE_TEXT};

uint32_t column_type_to_sql(enum column_type type) { return sql_types[type]; }

enum column_type column_type_of_sql(uint32_t oid)
{
    if (oid == TYPE_INT2 || oid == TYPE_INT4) return COLUMN_BIGINT;
    if (oid == TYPE_FLOAT4) return COLUMN_DOUBLE;
    if (oid == TYPE_JSON) return COLUMN_JSONB;
    if (oid == TYPE_VARCHAR || oid == TYPE_BPCHAR || oid == TYPE_NAME) return COLUMN_TEXT;
    enum column_type type = COLUMN_TEXT;
    while (type != COLUMN_UNKNOWN && sql_types[type] != oid) type--;
    return type;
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
