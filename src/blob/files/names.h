/* names.h - what may name a bucket or a file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    names are only ever parts of row keys: no name reaches the node's own file system.
 * Threading:  pure. */
#ifndef CAIRN_BLOB_FILES_NAMES_H
#define CAIRN_BLOB_FILES_NAMES_H

#include "base/bytes.h"
#include "base/status.h"

#define BUCKET_NAME_MAX 63u
#define FILE_PATH_MAX   1024u

/* Is it the first segment of one of the node's own HTTP routes? */
bool name_is_reserved(struct bytes name);
enum status name_check_bucket(const char *name, struct error *err); /* ST_INVALID */
enum status name_check_path(const char *path, struct error *err);   /* ST_INVALID, ST_TOO_LARGE */

/* The length of the UTF-8 character that text begins with; 0 if it begins with none. */
size_t name_character_bytes(const char *text);

#endif
