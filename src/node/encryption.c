/* encryption.c - finds, makes and rotates the wrapped data key of a directory.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The file `encryption`:
 *
 *   0   4    "CRKY"
 *   4   4    format: 1
 *   8   4    CRC32C of the rest, which tells damage from a wrong key
 *   12  40   the wrapped data key */
#include "node/encryption.h"

#include <ctype.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/hash.h"
#include "base/hex.h"
#include "blob/digest.h"
#include "env/encrypted.h"
#include "node/recover/checkpoint.h"

#define MAGIC     0x594b5243u /* "CRKY" */
#define FILE_NAME "encryption"

enum { FORMAT = 1, KEY_AT = 12, FILE_BYTES = KEY_AT + WRAPPED_KEY_BYTES, PATH_BYTES = 800 };

static uint8_t process_wrapped[WRAPPED_KEY_BYTES]; /* the data key in use, wrapped by the key file's first key */

/* ---- the key file ---- */

static struct bytes trimmed(struct bytes text)
{
    while (text.n != 0 && isspace(text.p[0])) text = bytes_of(text.p + 1, text.n - 1);
    while (text.n != 0 && isspace(text.p[text.n - 1])) text.n--;
    return text;
}

enum status key_file_parse(struct bytes text, struct key_file *out, struct error *err)
{
    out->count = 0;
    if (text.n > KEY_FILE_BYTES_MAX) return error_set(err, ST_INVALID, "it has more than %d bytes", KEY_FILE_BYTES_MAX);
    for (size_t at = 0, number = 1; at < text.n; number++) {
        const uint8_t *end = memchr(text.p + at, '\n', text.n - at);
        size_t size = end != NULL ? (size_t)(end - text.p) - at : text.n - at;
        struct bytes line = trimmed(bytes_of(text.p + at, size));
        at += size + 1;
        if (line.n == 0 || line.p[0] == '#') continue;
        if (out->count == KEY_FILE_KEYS_MAX)
            return error_set(err, ST_INVALID, "it has more than %d keys", KEY_FILE_KEYS_MAX);
        if (!hex_parse(line, out->keys[out->count++].bytes, CIPHER_KEY_BYTES))
            return error_set(err, ST_INVALID,
                             "line %zu is not 64 hexadecimal digits, as `openssl rand -hex 32` prints them", number);
    }
    return out->count != 0 ? ST_OK : error_set(err, ST_INVALID, "it has no key: `openssl rand -hex 32` prints one");
}

/* ---- the wrapped key ---- */

static bool has_file(struct env *env, const char *dir, const char *name)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    return env_exists(env, path);
}

static enum status save(struct env *env, const char *dir, const uint8_t wrapped[WRAPPED_KEY_BYTES], struct error *err)
{
    char path[PATH_BYTES], temporary[PATH_BYTES];
    uint8_t content[FILE_BYTES];
    struct env_file *file = NULL;
    snprintf(path, sizeof path, "%s/" FILE_NAME, dir);
    snprintf(temporary, sizeof temporary, "%s/" FILE_NAME ".new", dir);
    put_u32(content, MAGIC);
    put_u32(content + 4, FORMAT);
    put_u32(content + 8, crc32c(0, wrapped, WRAPPED_KEY_BYTES));
    memcpy(content + KEY_AT, wrapped, WRAPPED_KEY_BYTES);
    enum status st = env_exists(env, temporary) ? env_unlink(env, temporary, err) : ST_OK;
    if (st == ST_OK) st = env_file_open_plain(env, temporary, ENV_CREATE, &file, err);
    if (st == ST_OK) st = env_file_write(file, 0, content, sizeof content, err);
    if (st == ST_OK) st = env_file_sync(file, err);
    env_file_close(file);
    if (st == ST_OK) st = env_rename(env, temporary, path, err);
    return st == ST_OK ? env_dir_sync(env, dir, err) : st;
}

static enum status load(struct env *env, const char *dir, uint8_t out[WRAPPED_KEY_BYTES], struct error *err)
{
    char path[PATH_BYTES];
    uint8_t content[FILE_BYTES];
    struct env_file *file = NULL;
    snprintf(path, sizeof path, "%s/" FILE_NAME, dir);
    enum status st = env_file_open_plain(env, path, ENV_READ, &file, err);
    if (st == ST_OK) st = env_file_read(file, 0, content, sizeof content, err);
    env_file_close(file);
    if (st != ST_OK) return st;
    if (get_u32(content) == MAGIC && get_u32(content + 4) != FORMAT)
        return error_set(err, ST_VERSION, "'%s' has format %u; this build reads format %d: use the newer cairn", path,
                         get_u32(content + 4), FORMAT);
    if (get_u32(content) != MAGIC || get_u32(content + 8) != crc32c(0, content + KEY_AT, WRAPPED_KEY_BYTES))
        return error_set(err, ST_CORRUPT, "'%s' is damaged: put back a copy, such as that of a checkpoint", path);
    memcpy(out, content + KEY_AT, WRAPPED_KEY_BYTES);
    return ST_OK;
}

struct opened {
    struct cipher_key data_key;
    bool by_old_key; /* not by the first */
};

static enum status unwrap(struct env *env, const char *dir, const struct key_file *keys, struct opened *out,
                          struct error *err)
{
    uint8_t wrapped[WRAPPED_KEY_BYTES];
    if (keys->count == 0)
        return error_set(err, ST_DENIED, "'%s' is encrypted: give its key with --encryption-key-file", dir);
    enum status st = load(env, dir, wrapped, err);
    if (st != ST_OK) return st;
    for (size_t i = 0; i < keys->count; i++) {
        out->by_old_key = i != 0;
        if (cipher_key_unwrap(&keys->keys[i], wrapped, &out->data_key)) return ST_OK;
    }
    return error_set(err, ST_DENIED,
                     "no key in --encryption-key-file opens '%s'. To rotate, keep the old key below the new one", dir);
}

static void use(const struct key_file *keys, const struct cipher_key *data_key)
{
    cipher_key_wrap(&keys->keys[0], data_key, process_wrapped);
    data_key_use(data_key);
}

enum status encryption_save(struct env *env, const char *dir, struct error *err)
{
    return data_key_in_use() ? save(env, dir, process_wrapped, err) : ST_OK;
}

/* ---- opening ---- */

/* A checkpoint has the node's data key, so the old key must not go on opening it. One that was copied here may have another. */
static enum status rotate_checkpoints(struct env *env, const char *node_dir, const struct key_file *keys,
                                      struct error *err)
{
    struct checkpoint_list list;
    enum status st = checkpoint_find(env, node_dir, &list, err);
    for (size_t i = 0; st == ST_OK && i < list.count; i++) {
        char dir[PATH_BYTES - 32];
        uint8_t wrapped[WRAPPED_KEY_BYTES];
        struct opened opened;
        snprintf(dir, sizeof dir, "%s/checkpoints/%s", node_dir, list.names[i]);
        if (unwrap(env, dir, keys, &opened, NULL) == ST_OK && opened.by_old_key) {
            cipher_key_wrap(&keys->keys[0], &opened.data_key, wrapped);
            st = save(env, dir, wrapped, err);
        }
        cipher_erase(&opened, sizeof opened);
    }
    return st;
}

static enum status open_locked(struct env *env, const char *dir, const struct key_file *keys, struct error *err)
{
    struct opened opened = {0};
    bool is_new = !has_file(env, dir, FILE_NAME);
    if (is_new && (has_file(env, dir, "identity") || has_file(env, dir, "store-0")))
        return error_set(err, ST_INVALID,
                         "'%s' is not encrypted, or has lost its file '" FILE_NAME "'. To encrypt a node, join a "
                         "new one with an empty directory and the key, and decommission this one",
                         dir);
    if (is_new) env_random(env, &opened.data_key, sizeof opened.data_key);
    enum status st = is_new ? ST_OK : unwrap(env, dir, keys, &opened, err);
    if (st == ST_OK) use(keys, &opened.data_key);
    if (st == ST_OK) st = rotate_checkpoints(env, dir, keys, err);
    /* Also if it is unchanged: a killed process may have renamed the file without syncing the directory. */
    if (st == ST_OK) st = is_new || opened.by_old_key ? encryption_save(env, dir, err) : env_dir_sync(env, dir, err);
    if (st == ST_OK) diag(DIAG_INFO, "node.encrypted key=%s", is_new ? "new" : opened.by_old_key ? "rotated" : "same");
    cipher_erase(&opened, sizeof opened);
    return st;
}

enum status encryption_open_node(struct env *env, const char *dir, const struct key_file *keys, struct error *err)
{
    struct env_file *lock = NULL;
    if (keys->count == 0 && !has_file(env, dir, FILE_NAME)) return ST_OK;
    enum status st = env_dir_create(env, dir, err);
    if (st == ST_OK) st = env_dir_lock(env, dir, &lock, err);
    if (st == ST_OK) st = open_locked(env, dir, keys, err);
    env_file_close(lock);
    return st;
}

enum status encryption_open_checkpoint(struct env *env, const char *dir, const struct key_file *keys, struct error *err)
{
    struct opened opened;
    if (!has_file(env, dir, FILE_NAME))
        return keys->count == 0 ? ST_OK : error_set(err, ST_INVALID, "'%s' is not an encrypted checkpoint", dir);
    enum status st = unwrap(env, dir, keys, &opened, err);
    if (st == ST_OK) use(keys, &opened.data_key);
    cipher_erase(&opened, sizeof opened);
    return st;
}
