/* value_sizes.h - scans that learn how long values are without reading them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. Nothing blocks. */
#ifndef CAIRN_DATA_TXN_VALUE_SIZES_H
#define CAIRN_DATA_TXN_VALUE_SIZES_H

#include "data/data.h"

/* For a cursor with DATA_KEYS_ONLY that has not been read. */
void data_cursor_set_sizes(struct data_cursor *c);
/* Of a row of such a cursor; 0 for one that the transaction has written itself. */
static inline uint32_t data_row_size(const struct data_row *row)
{
    return row->value.n == sizeof(uint32_t) ? get_u32(row->value.p) : 0;
}

#endif
