/* status_files.h - what `cairn status` says about files.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_FILES_STATUS_FILES_H
#define CAIRN_CLI_FILES_STATUS_FILES_H

#include <jansson.h>

/* `files` is that member of /status.json; nothing is printed for NULL. */
void status_print_files(const json_t *files);

#endif
