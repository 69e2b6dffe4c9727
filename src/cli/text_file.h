/* text_file.h - reads a small file that a user names, as base/encoding.h decodes it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: the file may be a pipe. The text is followed by a zero byte that `out` does not count.
 * Errors:  they begin with the path. ST_TOO_LARGE: the text has more than `bytes_max`. */
#ifndef CAIRN_CLI_TEXT_FILE_H
#define CAIRN_CLI_TEXT_FILE_H

#include "base/bytes.h"
#include "base/status.h"

/* The text must be UTF-8 throughout. */
enum status text_file_read(const char *path, size_t bytes_max, struct buf *out, struct error *err);
/* For keys, whose parsers check all that they do not ignore. `out` holds the only copy. */
enum status text_file_read_unchecked(const char *path, size_t bytes_max, struct buf *out, struct error *err);

#endif
