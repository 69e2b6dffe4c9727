/* uncached.h - reads and writes of files that go around the kernel's page cache.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    for large pieces of data that are not needed again soon. Finding and filling new pages of the cache can cost more than
 *             all other work on such data, and pushes out pages that are in use. The results are those of env_file_read and
 *             env_file_write, for any offset and size; a write still has to be synced. Small pieces use the cache, and so does
 *             everything in the simulator and on file systems without direct I/O.
 * Threading:  these calls block, and no other thread may use the same env_file meanwhile. */
#ifndef CAIRN_ENV_UNCACHED_H
#define CAIRN_ENV_UNCACHED_H

#include "env/env.h"

#define UNCACHED_BYTES_MIN ((size_t)256 << 10)

enum status env_file_read_uncached(struct env_file *f, uint64_t offset, void *out, size_t n, struct error *err);
enum status env_file_write_uncached(struct env_file *f, uint64_t offset, const void *p, size_t n, struct error *err);
/* For whole pages that are synced at once, which costs less if they never were dirty pages of the cache. Anything else is an
 * env_file_write. Unlike the calls above, it lets other threads read other parts of the file meanwhile. */
enum status env_file_write_pages(struct env_file *f, uint64_t offset, const void *p, size_t n, struct error *err);

#endif
