/* key_file.h - reads the file of --encryption-key-file.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_START_KEY_FILE_H
#define CAIRN_CLI_START_KEY_FILE_H

#include "node/encryption.h"

/* The file may be a pipe. A NULL or empty path gives no keys. The caller erases `out`, also after an error. */
enum status key_file_read(const char *path, struct key_file *out, struct error *err);

#endif
