/* extended.h - the `long double` of x86-64, on every processor.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a long double has 64 significant bits on x86-64, and 113 on arm64. Stored keys and values were defined by the
 *            former, so whatever may round on the way to them uses these functions. Conversions from doubles and 64-bit
 *            integers are exact on both, as are comparisons.
 * Threading: any thread. */
#ifndef CAIRN_BASE_EXTENDED_H
#define CAIRN_BASE_EXTENDED_H

#define EXTENDED_MAX 0x1.fffffffffffffffep16383L

/* As strtold, errno included, in one of the rounding directions of fenv.h. */
long double extended_parse(const char *text, char **out_end, int direction);

long double extended_add(long double a, long double b);
long double extended_multiply(long double a, long double b);
long double extended_divide(long double a, long double b);

#endif
