/* decimal.h - arithmetic on BSON's decimals: IEEE 754 decimal128, with 34 digits, rounded half to even.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. Nothing fails: as with doubles, a result may be infinite or not a number. */
#ifndef CAIRN_DOCUMENT_VALUE_DECIMAL_H
#define CAIRN_DOCUMENT_VALUE_DECIMAL_H

#include "document/value/document.h"

enum { DECIMAL_DIGITS_MAX = 34, DECIMAL_DIGITS_OF_DOUBLE = 15 };
enum decimal_kind { DECIMAL_FINITE, DECIMAL_INFINITE, DECIMAL_NAN };
enum decimal_rounding { DECIMAL_NEAREST, DECIMAL_TOWARD_ZERO, DECIMAL_UPWARD, DECIMAL_DOWNWARD };

/* Zero-initialised is 0. */
struct doc_decimal {
    __extension__ unsigned __int128 coefficient;
    int exponent;
    enum decimal_kind kind;
    bool is_negative;
};

/* Of any number. A double is rounded to so many digits. */
struct doc_decimal decimal_of(struct bson number, int digits);
struct doc_decimal decimal_of_whole(__int128 number);
bool decimal_parse(const char *text, struct doc_decimal *out);
struct bson decimal_value(struct doc_context *context, struct doc_decimal number);

/* `operation` is one of + - * / %. */
struct doc_decimal decimal_compute(char operation, struct doc_decimal a, struct doc_decimal b);
/* To so many places after the point, or as many of them as 34 digits allow. */
struct doc_decimal decimal_round(struct doc_decimal number, int places, enum decimal_rounding rounding);

#endif
