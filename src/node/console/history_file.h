/* history_file.h - the file in which a node keeps the console's history.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the history is not worth a sync, nor a failed start. A file that is damaged or missing reads as empty.
 * Threading: both calls block. */
#ifndef CAIRN_NODE_CONSOLE_HISTORY_FILE_H
#define CAIRN_NODE_CONSOLE_HISTORY_FILE_H

#include "base/bytes.h"
#include "env/env.h"

void history_file_read(struct env *env, const char *dir, struct buf *out);
void history_file_write(struct env *env, const char *dir, struct bytes content); /* if it fails, the old file stays */

#endif
