/* watched_file.h - the newest valid content of a small file that may be replaced while the process runs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: opening and reloading block, and have one caller at a time. Any thread may copy the content. */
#ifndef CAIRN_ENV_WATCHED_FILE_H
#define CAIRN_ENV_WATCHED_FILE_H

#include "base/bytes.h"
#include "base/status.h"

struct watched_file;

/* `check` says whether a content is valid. Errors name the file. */
enum status watched_file_open(const char *path, enum status (*check)(struct bytes content, struct error *err),
                              struct watched_file **out, struct error *err);
void watched_file_close(struct watched_file *file); /* NULL is fine */
/* Each change is reported once, by *out_changed or by the error. After an error the former content stays. */
enum status watched_file_reload(struct watched_file *file, bool *out_changed, struct error *err);
/* Appends the content and updates *version, unless the caller has that version already. It begins with 0. */
bool watched_file_copy_if_newer(struct watched_file *file, uint64_t *version, struct buf *out);

/* Reads a file of 1 byte to 1 MiB, without waiting for the writer of a pipe. Returns 0 or an errno. */
int small_file_read(const char *path, struct buf *out);

#endif
