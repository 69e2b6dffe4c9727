/* hint_file.h - a small file in which a process that stops leaves what saves the next one work.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   nothing depends on such a file. It is not synced, and one that is missing, torn or of another format counts as empty.
 * Threading: the calls block.
 * Errors:    none are reported. */
#ifndef CAIRN_ENV_HINT_FILE_H
#define CAIRN_ENV_HINT_FILE_H

#include "env/env.h"

/* `format` names the layout of the content. Without content there is no file. */
void hint_file_write(struct env *env, const char *path, const char *format, struct bytes content);
/* Sets `out` to the content, and removes the file. */
void hint_file_take(struct env *env, const char *path, const char *format, struct buf *out);

#endif
