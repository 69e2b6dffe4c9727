/* hint_file.c - see hint_file.h. A file has the content, and then the CRC32C of the format's name and the content.
 * SPDX-License-Identifier: Apache-2.0 */
#include "env/hint_file.h"

#include "base/hash.h"

#define FILE_BYTES_MAX (UINT64_C(1) << 30)

static uint32_t checksum_of(const char *format, struct bytes content)
{
    return crc32c(crc32c(0, format, strlen(format)), content.p, content.n);
}

void hint_file_write(struct env *env, const char *path, const char *format, struct bytes content)
{
    struct env_file *file = NULL;
    struct error ignored;
    uint8_t checksum[sizeof(uint32_t)];
    (void)env_unlink(env, path, NULL);
    if (content.n == 0) return;
    put_u32(checksum, checksum_of(format, content));
    enum status st = env_file_open(env, path, ENV_CREATE, &file, &ignored);
    if (st == ST_OK) st = env_file_write(file, 0, content.p, content.n, &ignored);
    if (st == ST_OK) st = env_file_write(file, content.n, checksum, sizeof checksum, &ignored);
    env_file_close(file);
    if (st != ST_OK) (void)env_unlink(env, path, NULL);
}

void hint_file_take(struct env *env, const char *path, const char *format, struct buf *out)
{
    struct env_file *file = NULL;
    struct error ignored;
    uint64_t size = 0;
    buf_clear(out);
    if (!env_exists(env, path)) return;
    bool ok = env_file_open(env, path, ENV_READ, &file, &ignored) == ST_OK &&
              env_file_size(file, &size, &ignored) == ST_OK && size > sizeof(uint32_t) && size <= FILE_BYTES_MAX &&
              env_file_read(file, 0, buf_extend(out, size), size, &ignored) == ST_OK;
    env_file_close(file);
    (void)env_unlink(env, path, NULL);
    if (ok) out->n -= sizeof(uint32_t);
    if (!ok || get_u32(out->p + out->n) != checksum_of(format, buf_view(out))) buf_deinit(out);
}
