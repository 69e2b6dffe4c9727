/* sharing_writer.h - adds rows to a table file, but leaves out the blocks that another file has.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Invariant:  a block is left out only if its rewritten rows equal, byte for byte, those that were added. So no offer can change what
 *             the table holds.
 * Ownership:  it borrows the table file and its path. The caller removes the companions of a table that is not ingested.
 * Threading:  one worker; all calls may block. */
#ifndef CAIRN_STORE_ENGINE_SHARE_SHARING_WRITER_H
#define CAIRN_STORE_ENGINE_SHARE_SHARING_WRITER_H

#include "store/engine/share/sst_reader.h"
#include "store/engine/table_file.h"

struct sharing_writer *sharing_writer_new(struct env *env, struct table_file *file, const char *path,
                                          const struct row_rewrite *rewrite);
void sharing_writer_free(struct sharing_writer *w); /* NULL is fine */

/* A table has one stamp. False: blocks with another have been left out already. */
bool sharing_writer_set_stamp(struct sharing_writer *w, uint64_t stamp);
/* The next rows may be the copies of those in the block that the reader of that path has just begun. */
enum status sharing_writer_offer(struct sharing_writer *w, const struct sst_reader *reader, const char *path,
                                 struct error *err);
enum status sharing_writer_add(struct sharing_writer *w, struct bytes key, struct bytes value, struct error *err);
/* Finishes the table file. If nothing was left out, that is an ordinary one. */
enum status sharing_writer_finish(struct sharing_writer *w, struct error *err);

#endif
