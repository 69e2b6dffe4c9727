/* column_type.h - finds the type of a column, and how its numbers or dates are written, from its values.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   picks the narrowest type that holds every value without changing its meaning. One value seldom shows its
 *            notation (1.200, 01/02/2024), so a survey keeps every notation that fits all values of a column. What the
 *            column leaves open about numbers, the other columns of the file may decide.
 * Ownership: a zero-initialised survey has seen no value. The formats must outlive the options.
 * Threading: pure. */
#ifndef CAIRN_FORMAT_COLUMN_TYPE_H
#define CAIRN_FORMAT_COLUMN_TYPE_H

#include "format/records.h"

enum column_type {
    COLUMN_UNKNOWN, /* no value so far */
    COLUMN_BOOLEAN,
    COLUMN_BIGINT,
    COLUMN_NUMERIC,
    COLUMN_DOUBLE, /* only as a cast_type, or where the user chooses it */
    COLUMN_DATE,
    COLUMN_TIMESTAMP,
    COLUMN_TIMESTAMPTZ,
    COLUMN_JSONB,
    COLUMN_TEXT,
};

static inline bool column_type_is_number(enum column_type type)
{
    return type >= COLUMN_BIGINT && type <= COLUMN_DOUBLE;
}
static inline bool column_type_is_time(enum column_type type)
{
    return type >= COLUMN_DATE && type <= COLUMN_TIMESTAMPTZ;
}

enum notation {
    NOTATION_PLAIN,         /* 1234.5 and ISO 8601, as SQL reads them */
    NOTATION_DECIMAL_COMMA, /* 1.234,5 */
    NOTATION_DECIMAL_POINT, /* 1,234.5 */
    NOTATION_DAY_FIRST,     /* 31/12/2024, 31.12.2024, 31-12-2024, perhaps with a time */
    NOTATION_MONTH_FIRST,   /* 12/31/2024, 12-31-2024, perhaps with a time */
    NOTATION_FORMAT,        /* the date format or the timestamp format of the options */
    NOTATION_COUNT
};

struct type_options {
    uint8_t decimal;                            /* ',' or '.'; 0: detected */
    const char *date_format, *timestamp_format; /* NULL or "": none */
};

enum { SURVEY_CANDIDATES = 8 }; /* booleans, and numbers or dates in each of their notations */

/* What a text such as 03/04/27 shows of the order of its day and its month. These are bits. */
enum day_order { DAY_ORDER_NONE = 0, DAY_ORDER_OPEN = 1, DAY_ORDER_DAY_FIRST = 2, DAY_ORDER_MONTH_FIRST = 4 };

struct column_survey {
    uint16_t forms[NOTATION_COUNT]; /* for each notation, a bit for each form that some value has in it */
    char code[48];                  /* the first number that could be a code, such as 12E3 */
    unsigned day_orders;            /* of all values, also of those that no notation fits */
    /* The rest serves to explain why a column is text. */
    uint64_t values, null_words, lookalikes; /* all; those such as NA; those that people take for numbers or dates */
    struct survey_candidate {
        uint64_t fits;
        uint16_t first_form;
        bool has_misfit;
        enum field_kind misfit_kind;
        char misfit[48]; /* the first value that does not fit */
    } candidates[SURVEY_CANDIDATES];
};

/* What all columns of a file show about its numbers. Set the delimiter and zero the rest. */
struct number_evidence {
    uint8_t delimiter; /* 0: the file is not CSV */
    bool comma, point; /* some column can only be read with this decimal separator */
};

enum column_doubt {
    DOUBT_NONE,
    DOUBT_DECIMAL,   /* 1.200 may be 1.2 or 1200. The reading is the plain one, and should not be used unasked */
    DOUBT_DAY_ORDER, /* 01/02/2024 may be in January or February. The reading is text */
};

struct column_reading {
    enum column_type type;
    enum notation notation;
    enum column_doubt doubt;
    /* What SQL's casts could make of all values, though they may change some. Views that were stored before cluster
     * version 4 were defined on this type. */
    enum column_type cast_type;
    enum notation cast_notation; /* for a column that is given a type although it would be text */
};

void column_survey_add(struct column_survey *survey, const struct type_options *options,
                       const struct record_field *field);
void number_evidence_add(struct number_evidence *evidence, const struct column_survey *survey);
struct column_reading column_survey_decide(const struct column_survey *survey, const struct type_options *options,
                                           struct number_evidence evidence);

/* The notation in which to read the column as `type`, which the user or a stored definition may have chosen. */
enum notation column_notation_as(struct column_reading reading, const struct type_options *options,
                                 enum column_type type);

/* SQL's casts read more spellings than the notations do, and put the month first where they can. */
enum day_order day_order_of(struct bytes text);
bool column_shows_month_first(const struct column_survey *survey);
/* Whether reading the column as `type` in that notation would leave a cast to guess the order. */
bool column_order_is_open(const struct column_survey *survey, enum column_type type, enum notation notation);

/* These two give what to tell the user after "column NAME", or false. The first is for an inferred type: why a column
 * that looks like numbers, dates or booleans is text. The second is for any type whose cast changes values. */
bool column_explain_text(const struct column_survey *survey, struct column_reading reading, enum option_style style,
                         char out[NOTICE_BYTES]);
bool column_explain_cast(const struct column_survey *survey, struct column_reading reading, enum column_type type,
                         char out[NOTICE_BYTES]);

struct value_reading {
    enum column_type type; /* the narrowest that a cast accepts; COLUMN_TEXT if the value is not in the notation */
    bool may_change;       /* that cast may change its meaning: it is like 12E3, or has nanoseconds */
};

/* Unless the notation is plain or `out` is NULL, the value is appended to `out` in plain notation. */
struct value_reading notation_read(enum notation notation, const struct type_options *options, struct bytes text,
                                   struct buf *out);

/* Whether a double would lose digits of a number that is written without an exponent. */
bool number_exceeds_double(struct bytes text, uint8_t point);

/* Whether a format such as "DD/MM/YYYY" or "%d/%m/%Y %H:%M" has a year, a month and a day, and no unknown field. */
bool date_format_is_valid(const char *format);
const char *column_type_name(enum column_type type);
uint32_t column_type_to_sql(enum column_type type);
enum column_type column_type_of_sql(uint32_t oid); /* the type of the same kind, or COLUMN_UNKNOWN */

#endif
