/* history_file.c - see history_file.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   format u32 | CRC-32C of the content u32 | content */
#include "node/console/history_file.h"

#include <stdio.h>

#include "base/hash.h"

#define FILE_NAME "console-history"
enum { FORMAT = 1, HEADER_BYTES = 8, FILE_BYTES_MAX = 64 << 20, PATH_BYTES = 640 };

void history_file_read(struct env *env, const char *dir, struct buf *out)
{
    char path[PATH_BYTES];
    uint8_t header[HEADER_BYTES];
    struct env_file *file = NULL;
    struct error err;
    uint64_t size = 0;
    snprintf(path, sizeof path, "%s/" FILE_NAME, dir);
    buf_clear(out);
    bool is_whole = env_file_open(env, path, ENV_READ, &file, &err) == ST_OK &&
                    env_file_size(file, &size, &err) == ST_OK && size > HEADER_BYTES && size <= FILE_BYTES_MAX &&
                    env_file_read(file, 0, header, HEADER_BYTES, &err) == ST_OK &&
                    env_file_read(file, HEADER_BYTES, buf_extend(out, size - HEADER_BYTES), size - HEADER_BYTES,
                                  &err) == ST_OK;
    if (!is_whole || get_u32(header) != FORMAT || get_u32(header + 4) != crc32c(0, out->p, out->n)) buf_clear(out);
    env_file_close(file);
}

void history_file_write(struct env *env, const char *dir, struct bytes content)
{
    char path[PATH_BYTES], fresh[PATH_BYTES];
    uint8_t header[HEADER_BYTES];
    struct env_file *file = NULL;
    struct error err;
    snprintf(path, sizeof path, "%s/" FILE_NAME, dir);
    snprintf(fresh, sizeof fresh, "%s/" FILE_NAME ".new", dir);
    put_u32(header, FORMAT);
    put_u32(header + 4, crc32c(0, content.p, content.n));
    enum status st = env_exists(env, fresh) ? env_unlink(env, fresh, &err) : ST_OK;
    if (st == ST_OK) st = env_file_open(env, fresh, ENV_CREATE, &file, &err);
    if (st == ST_OK) st = env_file_write(file, 0, header, HEADER_BYTES, &err);
    if (st == ST_OK) st = env_file_write(file, HEADER_BYTES, content.p, content.n, &err);
    env_file_close(file);
    if (st == ST_OK) st = env_rename(env, fresh, path, &err);
    if (st != ST_OK) (void)env_unlink(env, fresh, &err);
}
