/* late_columns.h - has a scan read long columns only for the rows that pass its caller's filter. It is defined in scan.c.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   only about time. The scan first names only the filter's columns, and gets the short ones with them. So it costs nothing in
 *            a table without wide rows. Scans through a secondary index and of partitioned tables ignore it.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_SCAN_LATE_COLUMNS_H
#define CAIRN_SQL_STORAGE_SCAN_LATE_COLUMNS_H

#include "sql/storage/table.h"

/* Before the first read, and before table_scan_set_only_read. `filtered` has an entry for each column, and is copied. */
void table_scan_read_late(struct table_scan *scan, const bool *filtered);
/* Whether the last batch may have NULL in place of the other wanted columns. */
bool table_scan_lacks_columns(const struct table_scan *scan);
/* Gives copies of rows of the last batch all wanted columns, and leaves out those that are gone. *out_changed: some row has a newer
 * version, and has to pass the filter again. Neither happens at a snapshot. */
bool table_scan_complete(struct table_scan *scan, struct table_row *rows, size_t *count, bool *out_changed,
                         struct sql_error *err);

#endif
