/* fields.h - reads of tuples (base/tuple.h) that name the fields which they need.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   only about time. A field that is not in the set may come back as NULL, or as it is. An empty set stands for all fields.
 *            Such a value must not be written back.
 * Threading: the session's fiber. */
#ifndef CAIRN_DATA_TXN_FIELDS_H
#define CAIRN_DATA_TXN_FIELDS_H

#include "data/data.h"

/* As data_get. A key that is locked in this way and then put is logged whole. */
enum status data_get_fields(struct data_session *s, uint32_t table, const struct bytes *keys, size_t count,
                            enum data_lock lock, struct bytes fields, unsigned flags, struct data_value *out,
                            struct error *err);
/* For the pages that have yet to be asked for. The set is borrowed until the cursor is closed. Does not block. */
void data_cursor_set_fields(struct data_cursor *c, struct bytes fields);
/* Of the rows that data_next has last returned, none that lacks fields has more bytes in all. 0: they are all whole. */
size_t data_cursor_whole_bytes(const struct data_cursor *c);

#endif
