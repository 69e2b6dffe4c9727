/* float_digits.h - the shortest decimal digits that read back as the same float.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SCALAR_VALUE_FLOAT_DIGITS_H
#define CAIRN_SCALAR_VALUE_FLOAT_DIGITS_H

#include <stdbool.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Writes a finite number as "1.5e+02", with a terminating zero. `single` asks for the digits of a 32-bit float. */
void float_shortest_digits(double number, bool single, char out[32]);

#ifdef __cplusplus
}
#endif

#endif
