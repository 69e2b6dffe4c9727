/* path.h - where a path really leads.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: it blocks. */
#ifndef CAIRN_ENV_PATH_H
#define CAIRN_ENV_PATH_H

#include "env/env.h"

#define ENV_PATH_BYTES 4096

/* Writes the same path without symbolic links, "." and "..". Its last components need not exist. False if it is not absolute, or if
 * it is not known where it would lead. The simulator has no links, and returns the path as it is. */
bool env_path_resolve(struct env *env, const char *path, char out[ENV_PATH_BYTES]);

/* Of two resolved paths. A directory is within itself. */
static inline bool env_path_is_within(const char *path, const char *directory)
{
    size_t length = strlen(directory);
    while (length != 0 && directory[length - 1] == '/') length--;
    return strncmp(path, directory, length) == 0 && (path[length] == 0 || path[length] == '/');
}

#endif
