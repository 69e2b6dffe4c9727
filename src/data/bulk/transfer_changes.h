/* transfer_changes.h - which keys of a table have changed, and what has become of them, for the archive of backups.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    both calls keep nothing, so any node can serve the next page. A hold (holds.h) must keep the table's versions.
 * Threading:  a fiber.
 * Errors:     as in data.h. ST_TOO_OLD: the table can't tell, as its versions are gone, or it has been purged or repartitioned. */
#ifndef CAIRN_DATA_BULK_TRANSFER_CHANGES_H
#define CAIRN_DATA_BULK_TRANSFER_CHANGES_H

#include "data/data.h"

struct data_change_request {
    uint32_t table, rows; /* as in struct data_export */
    hlc_t since, until;
    uint64_t bytes_max;  /* about so many are in a page */
    struct bytes resume; /* empty at first; then as the last page said */
};

/* What a version says of its key. */
enum listed_kind { LISTED_UPDATE, LISTED_INSERT_OR_DELETE, LISTED_NOTE /* model/view/version_notes.h */ };

/* Appends `resume` (lp, empty at the end), and for each version in the order of commits: ts varint | enum listed_kind u8 | key lp.
 * It waits until all commits up to `until` have been written. */
enum status data_list_changes(struct data_session *s, const struct data_change_request *request, struct buf *out,
                              struct error *err);

/* `keys` are encoded changed_keys (model/txn/txn_changed.h), best in the order of the table. Appends how many are done (varint),
 * `resume` (lp) for the next one, and key changes. */
enum status data_export_changes(struct data_session *s, const struct data_change_request *request, struct bytes keys,
                                struct buf *out, struct error *err);

#endif
