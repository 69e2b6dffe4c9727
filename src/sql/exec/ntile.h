/* ntile.h - the bucket of a row for ntile(), in queries and in continuous views.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_EXEC_NTILE_H
#define CAIRN_SQL_EXEC_NTILE_H

#include <stddef.h>
#include <stdint.h>

/* The first buckets have one row more than the others. */
static inline int64_t ntile_bucket(size_t row, size_t rows, size_t buckets)
{
    size_t size = rows / buckets, larger = rows % buckets, in_larger = larger * (size + 1);
    return 1 + (int64_t)(row < in_larger || size == 0 ? row / (size + 1) : larger + (row - in_larger) / size);
}

#endif
