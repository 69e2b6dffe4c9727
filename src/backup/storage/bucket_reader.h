/* bucket_reader.h - reads outside buckets for SQL, with the S3 client that backups use.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a request has the keys that the statement's bucket has, or none. It never has the node's.
 * Threading: fibers of one loop. */
#ifndef CAIRN_BACKUP_STORAGE_BUCKET_READER_H
#define CAIRN_BACKUP_STORAGE_BUCKET_READER_H

#include "env/env.h"
#include "sql/files/outside.h"

struct outside_client *bucket_reader_new(struct env_loop *loop);
void bucket_reader_free(struct outside_client *client); /* NULL is fine; no request may be under way */

#endif
