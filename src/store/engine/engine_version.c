/* engine_version.c - refuses an engine's directory that a newer RocksDB has written.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each time that RocksDB opens a directory it writes a file OPTIONS-number, which begins with its version. */
#include "store/engine/engine_version.h"

#include <stdio.h>
#include <stdlib.h>

#include "store/engine/engine_rocks_extra.h"

#define VERSION_FIELD "rocksdb_version="

struct search {
    struct env *env;
    const char *dir;
    unsigned long newest; /* as rocks_version has it */
};

static void read_version(void *ctx, const char *name)
{
    struct search *search = ctx;
    char path[4096], start[1024] = {0}, *end;
    struct env_file *file = NULL;
    struct error ignored = {0};
    uint64_t size = 0;
    if (strstr(name, "OPTIONS-") != name) return;
    snprintf(path, sizeof path, "%s/%s", search->dir, name);
    enum status st = env_file_open(search->env, path, ENV_READ, &file, &ignored);
    if (st == ST_OK) st = env_file_size(file, &size, &ignored);
    if (st == ST_OK) st = env_file_read(file, 0, start, MIN(size, sizeof start - 1), &ignored);
    env_file_close(file);
    const char *field = st == ST_OK ? strstr(start, VERSION_FIELD) : NULL;
    if (field == NULL) return;
    unsigned long version = 100 * strtoul(field + strlen(VERSION_FIELD), &end, 10);
    if (*end == '.') version += strtoul(end + 1, NULL, 10);
    search->newest = MAX(search->newest, version);
}

enum status engine_check_version(struct env *env, const char *dir, struct error *err)
{
    struct search search = {env, dir};
    if (env->simulated || !env_exists(env, dir)) return ST_OK;
    enum status st = env_dir_list(env, dir, read_version, &search, err);
    if (st != ST_OK || search.newest <= rocks_version()) return st;
    return error_set(
        err, ST_VERSION,
        "'%s' was written by RocksDB %lu.%lu, and this build has only %u.%u: use the build that wrote it. To "
        "change builds, join a new node or restore a backup",
        dir, search.newest / 100, search.newest % 100, rocks_version() / 100, rocks_version() % 100);
}
