/* transfer_stamp.h - asks whether a range of a table is as an earlier backup has it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber.
 * Errors:    as data_export. */
#ifndef CAIRN_DATA_BULK_TRANSFER_STAMP_H
#define CAIRN_DATA_BULK_TRANSFER_STAMP_H

#include "data/bulk/transfer.h"

/* Appends the stamp (replica/txn/write_stamp.h) that the range had at request->ts, a varint. It appends nothing if that is not known,
 * as when the range has been written since, or lies in several partitions. */
enum status data_export_stamp(struct data_session *s, const struct data_export *request, struct buf *out,
                              struct error *err);

#endif
