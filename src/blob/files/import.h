/* import.h - writes the rows of restored buckets, while other buckets are in use.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a row and the ownership of its blobs commit together. So whenever a restore is abandoned, each blob either has its
 *             ticket still, or is freed with the rows that were written.
 * Threading:  a fiber. */
#ifndef CAIRN_BLOB_FILES_IMPORT_H
#define CAIRN_BLOB_FILES_IMPORT_H

#include "blob/client.h"

enum { BUCKET_IMPORT_ROWS_MAX = 512 };

/* Each row is a key lp and a value lp, and must be the project's. The blobs come from chunk_import. A key that exists is passed over,
 * so the call may be repeated. */
enum status bucket_import_rows(struct blob_client *c, uint32_t project, struct bytes rows);

#endif
