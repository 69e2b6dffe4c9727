/* file_copy.h - copies of whole files.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   `to` must not exist. The caller syncs its directory.
 * Threading: these calls block. */
#ifndef CAIRN_ENV_FILE_COPY_H
#define CAIRN_ENV_FILE_COPY_H

#include "env/env.h"

enum status env_file_copy(struct env *env, const char *from, const char *to, struct error *err); /* and syncs it */
/* For a synced file that will not change: makes a hard link, or a copy where the file system has none. */
enum status env_file_link(struct env *env, const char *from, const char *to, struct error *err);

#endif
