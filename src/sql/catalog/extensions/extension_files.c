/* extension_files.c - reads extensions from the directory that this node's setting extension-dir names.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/extensions/extension_files.h"

#include <stdlib.h>

#include "base/encoding.h"
#include "env/encrypted.h"
#include "scalar/func/extension.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/extensions/cron_extension.h"
#include "sql/catalog/txn/txn.h"

enum { LISTING_BYTES_MAX = 256 << 10, CONTROL_BYTES_MAX = 64 << 10, SCRIPT_BYTES_MAX = 8 << 20 };

/* What a worker does. */
struct reading {
    struct env *env;
    const char *path;
    size_t bytes_max;
    struct buf content;
    enum status status;
    struct error cause;
};

static void add_name(void *ctx, const char *name)
{
    struct reading *r = ctx;
    if (r->content.n <= r->bytes_max) buf_put(&r->content, name, strlen(name) + 1);
}

static void list_directory(void *ctx)
{
    struct reading *r = ctx;
    r->status = env_dir_list(r->env, r->path, add_name, r, &r->cause);
    if (r->content.n > r->bytes_max) r->status = error_set(&r->cause, ST_TOO_LARGE, "it has too many files");
}

static void read_file(void *ctx)
{
    struct reading *r = ctx;
    struct env_file *file = NULL;
    uint64_t size = 0;
    r->status = env_file_open_plain(r->env, r->path, ENV_READ, &file, &r->cause);
    if (r->status == ST_OK) r->status = env_file_size(file, &size, &r->cause);
    if (size > r->bytes_max) r->status = error_set(&r->cause, ST_TOO_LARGE, "it has more than %zu bytes", r->bytes_max);
    if (r->status == ST_OK && size > 0) {
        buf_reserve(&r->content, (size_t)size);
        r->status = env_file_read(file, 0, r->content.p, (size_t)size, &r->cause);
        r->content.n = (size_t)size;
    }
    env_file_close(file);
}

/* A zero byte follows *out. */
static bool fetch(const struct extension_files *files, void (*work)(void *ctx), const char *name, size_t bytes_max,
                  struct bytes *out)
{
    struct sql_txn *txn = files->txn;
    struct reading r = {txn->engine->env, arena_printf(files->arena, "%s/%s", txn->engine->options.extension_dir, name),
                        bytes_max};
    bool ok = sql_txn_ok(txn, data_offload(txn->data, work, &r, &txn->data_error), files->err) &&
              (r.status == ST_OK || sql_fail(files->err, "58030", "could not read \"%s\": %s", r.path, r.cause.text)) &&
              arena_check(files->arena, r.content.n, files->err);
    if (ok) *out = bytes_of(arena_string(files->arena, buf_view(&r.content)), r.content.n);
    buf_deinit(&r.content);
    return ok;
}

static int by_name(const void *a, const void *b) { return strcmp(*(const char *const *)a, *(const char *const *)b); }

static void list_file(struct extension_files *files, const char *name)
{
    files->names = arena_grow(files->arena, files->names, files->count, sizeof *files->names);
    files->names[files->count++] = name;
}

/* The directory may have the files of the original, which needs a library. */
static bool is_hidden(const char *name)
{
    return strcmp(name, CRON_CONTROL_FILE) == 0 || strncmp(name, CRON_EXTENSION "--", strlen(CRON_EXTENSION "--")) == 0;
}

bool extension_files_list(struct extension_files *files)
{
    const char *directory = files->txn->engine->options.extension_dir;
    struct bytes listing = {0};
    bool has_directory = directory != NULL && *directory != 0 && strcmp(directory, "none") != 0;
    if (has_directory && !fetch(files, list_directory, "", LISTING_BYTES_MAX, &listing)) return false;
    for (size_t at = 0; at < listing.n; at += strlen((const char *)listing.p + at) + 1)
        if (!is_hidden((const char *)listing.p + at)) list_file(files, (const char *)listing.p + at);
    list_file(files, CRON_CONTROL_FILE);
    list_file(files, CRON_SCRIPT_FILE);
    qsort(files->names, files->count, sizeof *files->names, by_name);
    return true;
}

static bool is_listed(const struct extension_files *files, const char *name)
{
    return files->count > 0 && bsearch(&name, files->names, files->count, sizeof name, by_name) != NULL;
}

const char *extension_files_name_at(const struct extension_files *files, size_t index)
{
    const char *file = files->names[index], *dot = strrchr(file, '.');
    if (dot == NULL || dot - file > NAME_BYTES_MAX || strcmp(dot, ".control") != 0 || strstr(file, "--") != NULL)
        return NULL;
    const char *name = arena_string(files->arena, bytes_of(file, (size_t)(dot - file)));
    return extension_named(name) == NULL && strcmp(name, "plpgsql") != 0 ? name : NULL;
}

static bool read_text(const struct extension_files *files, const char *file, size_t bytes_max, const char **out)
{
    struct bytes content;
    struct buf text = {0};
    struct error cause;
    ASSERT(is_listed(files, file));
    *out = cron_extension_file(file, files->arena);
    if (*out != NULL) return true;
    if (!fetch(files, read_file, file, bytes_max, &content)) return false;
    bool ok = (encoding_decode_file(content, &text, &cause) == ST_OK &&
               encoding_check_text(buf_view(&text), &cause) == ST_OK) ||
              sql_fail(files->err, "22021", "%s", cause.text);
    if (ok) *out = arena_string(files->arena, buf_view(&text));
    else sql_error_context(files->err, "file \"%s\"", file);
    buf_deinit(&text);
    return ok;
}

static bool apply_control(const struct extension_files *files, const char *file, struct extension_control *control)
{
    const char *text;
    return read_text(files, file, CONTROL_BYTES_MAX, &text) &&
           extension_control_parse(text, file, files->arena, control, files->err);
}

bool extension_files_control(const struct extension_files *files, const char *extension, const char *version,
                             struct extension_control *out)
{
    const char *file = arena_printf(files->arena, "%s.control", extension);
    if (!is_listed(files, file) || strstr(file, "--") != NULL || strlen(extension) > NAME_BYTES_MAX) {
        sql_error_set(files->err, "0A000", "extension \"%s\" is not available", extension);
        return sql_hint(
            files->err,
            "pg_available_extensions lists the extensions that are built in, and those in this node's extension-dir.");
    }
    *out = (struct extension_control){.superuser = true};
    if (!apply_control(files, file, out)) return false;
    if (version == NULL) return true;
    file = arena_printf(files->arena, "%s--%s.control", extension, version);
    return !is_listed(files, file) || apply_control(files, file, out);
}

bool extension_files_scripts(const struct extension_files *files, const char *extension, struct script_list *out)
{
    *out = (struct script_list){0};
    for (size_t i = 0; i < files->count; i++) {
        struct extension_script script;
        if (!extension_script_parse(extension, files->names[i], files->arena, &script)) continue;
        out->items = arena_grow(files->arena, out->items, out->count, sizeof script);
        out->items[out->count++] = script;
    }
    return out->count <= EXTENSION_SCRIPTS_MAX ||
           sql_fail(files->err, "54000", "extension \"%s\" has more than %d scripts", extension, EXTENSION_SCRIPTS_MAX);
}

bool extension_files_read(const struct extension_files *files, const struct extension_script *script, const char **out)
{
    return read_text(files, script->file, SCRIPT_BYTES_MAX, out);
}
