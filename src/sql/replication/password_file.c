/* password_file.c - see password_file.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/replication/password_file.h"

#include "base/encoding.h"
#include "env/encrypted.h"
#include "env/path.h"
#include "sql/catalog/txn/engine.h"
#include "sql/catalog/txn/txn.h"

enum { FILE_BYTES_MAX = 1024 };

struct reading {
    struct env *env;
    const char *directory, *path;
    bool is_allowed;
    char content[FILE_BYTES_MAX + 1]; /* decoded; it stays empty if the file can't be read */
};

static void read_file(void *ctx)
{
    struct reading *r = ctx;
    char directory[ENV_PATH_BYTES], path[ENV_PATH_BYTES];
    struct env_file *file = NULL;
    struct error ignored;
    uint8_t raw[FILE_BYTES_MAX];
    struct buf text = {0};
    uint64_t size;
    r->is_allowed = env_path_resolve(r->env, r->directory, directory) && env_path_resolve(r->env, r->path, path) &&
                    env_path_is_within(path, directory);
    if (!r->is_allowed || env_file_open_plain(r->env, path, ENV_READ, &file, &ignored) != ST_OK) return;
    if (env_file_size(file, &size, &ignored) == ST_OK && size <= FILE_BYTES_MAX &&
        env_file_read(file, 0, raw, (size_t)size, &ignored) == ST_OK &&
        encoding_decode_file(bytes_of(raw, (size_t)size), &text, &ignored) == ST_OK && text.n <= FILE_BYTES_MAX)
        memcpy(r->content, text.p, text.n);
    buf_deinit(&text);
    env_file_close(file);
}

bool password_file_read(struct sql_txn *txn, struct conninfo *info, struct arena *arena, struct sql_error *err)
{
    const char *name = info->values[CONNINFO_PASSWORD_FILE], *directory = txn->engine->options.password_dir;
    if (name == NULL) return true;
    if (directory == NULL || *directory != '/')
        return sql_fail(err, "42501", "password_file needs nodes whose setting password-dir is an absolute path");
    struct reading reading = {txn->engine->env, directory,
                              *name == '/' ? name : arena_printf(arena, "%s/%s", directory, name)};
    if (!sql_txn_ok(txn, data_offload(txn->data, read_file, &reading, &txn->data_error), err)) return false;
    if (!reading.is_allowed)
        return sql_fail(err, "42501", "password_file \"%s\" is not within this node's password-dir", name);
    size_t length = strcspn(reading.content, "\r\n");
    if (length == 0)
        return sql_fail(err, "58P01",
                        "password_file \"%s\" is no readable file of up to %d bytes that begins with a password", name,
                        FILE_BYTES_MAX);
    info->values[CONNINFO_PASSWORD] = arena_string(arena, bytes_of(reading.content, length));
    return true;
}
