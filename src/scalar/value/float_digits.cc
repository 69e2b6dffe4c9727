/* float_digits.cc - the shortest decimal digits of a float, which the C++ library has and the C library lacks.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/value/float_digits.h"

#include <charconv>

void float_shortest_digits(double number, bool single, char out[32])
{
    const auto format = std::chars_format::scientific;
    const auto result = single ? std::to_chars(out, out + 31, static_cast<float>(number), format)
                               : std::to_chars(out, out + 31, number, format);
    *result.ptr = '\0';
}
