/* distribution_fuzz.c - any bytes as a column's summary give a fraction, or none.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "scalar/value/distribution.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void estimate(struct bytes summary, uint32_t type, struct value value)
{
    double fractions[] = {distribution_equal(summary, 100, type, value),
                          distribution_below(summary, type, value, false),
                          distribution_below(summary, type, value, true)};
    for (size_t i = 0; i < ARRAY_COUNT(fractions); i++)
        ASSERT(fractions[i] == -1 || (fractions[i] >= 0 && fractions[i] <= 1));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    estimate(bytes_of(data, size), TYPE_INT8, value_int(300));
    estimate(bytes_of(data, size), TYPE_FLOAT8, value_float(0.5));
    estimate(bytes_of(data, size), TYPE_TEXT, value_string("middle"));
    return 0;
}
