/* transfer_stamp.h - asks what has changed in a range of a table since an earlier backup.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber.
 * Errors:    as data_export. */
#ifndef CAIRN_DATA_BULK_TRANSFER_STAMP_H
#define CAIRN_DATA_BULK_TRANSFER_STAMP_H

#include "data/bulk/transfer.h"

/* It appends nothing if the range lies in several partitions, or its leader can't tell.
 *
 * Without a question in the request's position (model/txn/txn_stamp.h), it appends the stamp that the range had at request->ts, a
 * varint; or nothing if the range has been written since.
 *
 * With STAMP_ASKS_CHANGES it appends the leader's stamp and its count of keys. If the changes are known, the byte 1 and their spans
 * follow. Those are in no order, may repeat, and may include rows that have not changed. */
enum status data_export_stamp(struct data_session *s, const struct data_export *request, struct buf *out,
                              struct error *err);

#endif
