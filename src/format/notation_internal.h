/* notation_internal.h - the form that one value has in a notation.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_FORMAT_NOTATION_INTERNAL_H
#define CAIRN_FORMAT_NOTATION_INTERNAL_H

#include "format/column_type.h"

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
    MARK_LOOSE = 1 << 9, /* SQL reads it, but it may be a code ("12e3", "1."), or have nanoseconds or an unclear zone */
    MARK_FRACTION = 1 << 10, /* it has the notation's decimal separator */
    MARK_GROUPS = 1 << 11,   /* it has the notation's separator of thousands */
    MARK_LONG = 1 << 12,     /* a double would lose some of its digits */
    MARK_MEASURE = 1 << 13,  /* it has decimals or a signed exponent, which codes lack */
    MARK_NOT_ISO = 1 << 14,  /* a date that is written otherwise, but can't be misread: "2024/12/31", "5 Jan 2024" */

    FORMS_NUMBER = FORM_INTEGER | FORM_DECIMAL | FORM_EXPONENT,
    FORMS_TIME = FORM_DATE | FORM_TIMESTAMP | FORM_TIMESTAMPTZ,
    MARKS = MARK_LOOSE | MARK_FRACTION | MARK_GROUPS | MARK_LONG | MARK_MEASURE | MARK_NOT_ISO,
};

/* `out` is as for notation_read. */
unsigned notation_form(enum notation notation, const struct type_options *options, struct bytes text, struct buf *out);
/* Whether people would take the text for a number or a date: "$5", "12 %", "007", "4 Jun 25". */
bool notation_is_lookalike(struct bytes text);

#endif
