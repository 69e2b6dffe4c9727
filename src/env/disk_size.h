/* disk_size.h - the size of the file system that holds a path.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_ENV_DISK_SIZE_H
#define CAIRN_ENV_DISK_SIZE_H

#include "env/env.h"

/* What is in use, and what this process could still take, as `df` counts for its share. 0: unknown, as in the simulator. Blocks. */
uint64_t env_disk_size(struct env *env, const char *path);

#endif
