/* file_copy.c - see file_copy.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "env/file_copy.h"

#include <unistd.h>

#include "base/mem.h"

#define COPY_BYTES (1u << 20)

enum status env_file_copy(struct env *env, const char *from, const char *to, struct error *err)
{
    struct env_file *in = NULL, *out = NULL;
    uint64_t size = 0;
    uint8_t *part = mem_alloc(COPY_BYTES);
    enum status st = env_file_open(env, from, ENV_READ, &in, err);
    if (st == ST_OK) st = env_file_size(in, &size, err);
    if (st == ST_OK) st = env_file_open(env, to, ENV_CREATE, &out, err);
    for (uint64_t at = 0; at < size && st == ST_OK; at += COPY_BYTES) {
        size_t n = (size_t)MIN(COPY_BYTES, size - at);
        st = env_file_read(in, at, part, n, err);
        if (st == ST_OK) st = env_file_write(out, at, part, n, err);
    }
    if (st == ST_OK) st = env_file_sync(out, err);
    env_file_close(in);
    env_file_close(out);
    mem_free(part);
    return st;
}

enum status env_file_link(struct env *env, const char *from, const char *to, struct error *err)
{
    return !env->simulated && link(from, to) == 0 ? ST_OK : env_file_copy(env, from, to, err);
}
