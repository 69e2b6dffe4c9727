/* column_type.c - SQL types of text values.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/column_type.h"

#include <ctype.h>

#define NUMBER_BYTES_MAX 1000u

static bool take(struct reader *r, const char *any_of)
{
    if (reader_left(r) == 0 || *r->p == 0 || strchr(any_of, *r->p) == NULL) return false;
    r->p++;
    return true;
}

static size_t take_digits(struct reader *r)
{
    size_t count = 0;
    while (take(r, "0123456789")) count++;
    return count;
}

/* Exactly `width` digits whose value is at most `max`; otherwise -1. */
static int take_number(struct reader *r, size_t width, int max)
{
    int value = 0;
    if (reader_left(r) < width) return -1;
    for (size_t i = 0; i < width; i++) {
        if (!isdigit(r->p[i])) return -1;
        value = value * 10 + (r->p[i] - '0');
    }
    r->p += width;
    return value <= max ? value : -1;
}

/* JSON's syntax of numbers, which has no leading zeros and no plus: postal codes and phone numbers stay text. */
static enum column_type number_type(struct bytes text, bool allow_exponent)
{
    int64_t integer;
    struct reader r = reader_of(text);
    if (bytes_to_i64(text, &integer)) return COLUMN_BIGINT;
    take(&r, "-");
    if (text.n > NUMBER_BYTES_MAX || (!take(&r, "0") && take_digits(&r) == 0)) return COLUMN_TEXT;
    bool fraction = take(&r, ".");
    if (fraction && take_digits(&r) == 0) return COLUMN_TEXT;
    if (take(&r, "eE")) {
        bool sign = take(&r, "+-");
        size_t digits = take_digits(&r);
        /* A bare "12e3" is more often a code than a number. */
        if (digits == 0 || digits > 3 || !(allow_exponent || fraction || sign)) return COLUMN_TEXT;
    }
    return reader_done(&r) ? COLUMN_NUMERIC : COLUMN_TEXT;
}

static bool take_date(struct reader *r)
{
    static const int days[] = {31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31};
    int year = take_number(r, 4, 9999);
    int month = year > 0 && take(r, "-") ? take_number(r, 2, 12) : -1;
    if (month < 1 || !take(r, "-")) return false;
    bool leap_day = month == 2 && year % 4 == 0 && (year % 100 != 0 || year % 400 == 0);
    return take_number(r, 2, days[month - 1] + leap_day) >= 1;
}

/* ISO 8601, to at most microseconds. */
static enum column_type time_type(struct bytes text)
{
    struct reader r = reader_of(text);
    if (!take_date(&r)) return COLUMN_TEXT;
    if (reader_done(&r)) return COLUMN_DATE;
    if (!take(&r, "T ") || take_number(&r, 2, 23) < 0 || !take(&r, ":") || take_number(&r, 2, 59) < 0)
        return COLUMN_TEXT;
    if (take(&r, ":")) {
        if (take_number(&r, 2, 59) < 0) return COLUMN_TEXT;
        size_t fraction = take(&r, ".") ? take_digits(&r) : 1;
        if (fraction == 0 || fraction > 6) return COLUMN_TEXT;
    }
    if (reader_done(&r)) return COLUMN_TIMESTAMP;
    if (!take(&r, "Z")) {
        if (!take(&r, "+-") || take_number(&r, 2, 15) < 0) return COLUMN_TEXT;
        if ((take(&r, ":") || !reader_done(&r)) && take_number(&r, 2, 59) < 0) return COLUMN_TEXT;
    }
    return reader_done(&r) ? COLUMN_TIMESTAMPTZ : COLUMN_TEXT;
}

static enum column_type type_of(const struct record_field *field)
{
    if (field->value.n == 0) return COLUMN_UNKNOWN;
    switch (field->kind) {
    case FIELD_BOOLEAN: return COLUMN_BOOLEAN;
    case FIELD_NESTED: return COLUMN_JSONB;
    case FIELD_NUMBER: return number_type(field->value, true);
    case FIELD_STRING: return time_type(field->value);
    default: break;
    }
    if (bytes_equal_nocase(field->value, "true") || bytes_equal_nocase(field->value, "false")) return COLUMN_BOOLEAN;
    enum column_type number = number_type(field->value, false);
    return number != COLUMN_TEXT ? number : time_type(field->value);
}

enum column_type column_type_widen(enum column_type so_far, const struct record_field *field)
{
    if (so_far == COLUMN_TEXT) return so_far;
    enum column_type type = type_of(field), narrow = MIN(so_far, type), wide = MAX(so_far, type);
    if (narrow == COLUMN_UNKNOWN || narrow == wide) return wide;
    if (narrow == COLUMN_BIGINT && wide == COLUMN_NUMERIC) return wide;
    if (narrow == COLUMN_DATE && wide == COLUMN_TIMESTAMP) return wide;
    return COLUMN_TEXT;
}

const char *column_type_name(enum column_type type)
{
    static const char *const names[] = {[COLUMN_UNKNOWN] = "text",
                                        [COLUMN_BOOLEAN] = "boolean",
                                        [COLUMN_BIGINT] = "bigint",
                                        [COLUMN_NUMERIC] = "numeric",
                                        [COLUMN_DATE] = "date",
                                        [COLUMN_TIMESTAMP] = "timestamp",
                                        [COLUMN_TIMESTAMPTZ] = "timestamptz",
                                        [COLUMN_JSONB] = "jsonb",
                                        [COLUMN_TEXT] = "text"};
    return names[type];
}
