/* datetime_template_internal.h - the templates of to_char, to_date and to_timestamp, such as 'YYYY-MM-DD'.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_FUNC_DATETIME_DATETIME_TEMPLATE_INTERNAL_H
#define CAIRN_SCALAR_FUNC_DATETIME_DATETIME_TEMPLATE_INTERNAL_H

#include <stdbool.h>
#include <stdint.h>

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

struct keyword {
    const char *text;
    enum field field;
    int width;
};

/* One keyword of a template, or one byte of other text. */
struct token {
    const struct keyword *keyword;
    const char *spelling; /* its case decides that of the output */
    bool unpadded;        /* FM or TM */
    char ordinal;         /* the first letter of TH or th, or 0 */
    bool quoted;
    bool after_fx; /* FX stands somewhere before it */
};

struct template
{
    const char *at;
    bool quoted, after_fx;
};

extern const char *const roman_months[12];
extern const char *const meridiems[2][2], *const eras[2][2]; /* without dots, and with them */

bool template_next(struct template *template, struct token *out); /* false at the end */

static inline int64_t power_of_ten(int exponent) { return exponent <= 0 ? 1 : 10 * power_of_ten(exponent - 1); }

#endif
