/* table_file.h - writes sorted rows as a table file that RocksDB can ingest.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    takes the place of RocksDB's SstFileWriter, which spends several times as long on a small row and drops what it
 *             wrote from the page cache. Every replica writes every loaded row this way.
 * Memory:     the file's index and filter, which are about 2 bytes a row and a key for each 4 KiB, and 256 KiB.
 * Threading:  one worker at a time; all calls may block.
 * Errors:     ST_INVALID: a key is not above the one before. After any error the file can only be closed. */
#ifndef CAIRN_STORE_ENGINE_TABLE_FILE_H
#define CAIRN_STORE_ENGINE_TABLE_FILE_H

#include "base/bytes.h"
#include "base/status.h"
#include "env/env.h"

struct table_file;

enum status table_file_create(struct env *env, const char *path, struct table_file **out, struct error *err);
void table_file_close(struct table_file *f); /* leaves the file, finished or not; NULL is fine */

enum status table_file_add(struct table_file *f, struct bytes key, struct bytes value, struct error *err);
/* Adds the rows of a block (table_block.h) without writing it. Whoever reads the file must put the block, sealed and not compressed, after
 * the table_file_own_bytes that it has on return. */
enum status table_file_leave_out(struct table_file *f, struct bytes block, struct error *err);
uint64_t table_file_own_bytes(const struct table_file *f);
/* A range tombstone for [lo, hi), at any time. It hides what the engine has there, but not the rows of this file. */
void table_file_delete_range(struct table_file *f, struct bytes lo, struct bytes hi);
struct bytes table_file_last_key(const struct table_file *f);           /* empty before the first row */
enum status table_file_finish(struct table_file *f, struct error *err); /* syncs it */

#endif
