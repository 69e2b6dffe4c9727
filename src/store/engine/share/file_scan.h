/* file_scan.h - reads a snapshot's rows straight from the table files, and offers their blocks to a sharing writer.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: one worker; all calls may block. */
#ifndef CAIRN_STORE_ENGINE_SHARE_FILE_SCAN_H
#define CAIRN_STORE_ENGINE_SHARE_FILE_SCAN_H

#include "store/engine/share/sharing_writer.h"

/* For the rows of lo's table from lo on. The engine has been flushed since the snapshot was taken. */
struct file_scan *file_scan_new(struct engine *engine, rocksdb_t *db, const struct engine_snapshot *snapshot,
                                struct bytes lo, struct sharing_writer *writer);
void file_scan_free(struct file_scan *s); /* NULL is fine */

/* As engine_ingest_scan. */
enum status file_scan_range(struct file_scan *s, struct engine_range range,
                            bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx,
                            struct error *err);

#endif
