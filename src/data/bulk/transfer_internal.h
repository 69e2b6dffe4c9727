/* transfer_internal.h - what transfer.c and transfer_runs.c share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_BULK_TRANSFER_INTERNAL_H
#define CAIRN_DATA_BULK_TRANSFER_INTERNAL_H

#include "data/bulk/transfer.h"
#include "data/data_internal.h"

/* For a table that is ordered by whole keys. Appends the records that it has not written, and that may not
 * exist yet; those of one key stay in order. */
enum status import_runs(struct data_session *s, const struct table_ref *table, struct bytes records,
                        struct buf *out_others, struct error *err);
bool import_fills_copy(struct data *d, const struct table_ref *table); /* of a branch; else it is a restore */

#endif
