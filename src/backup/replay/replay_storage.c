/* replay_storage.c - the repository as a replay sees it: blocks are written to a scratch storage, and read from wherever they are.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "backup/replay/replay.h"
#include "base/hex.h"

static struct replay *replay_of(struct storage *view) { return CONTAINER_OF(view, struct replay, view); }

static uint64_t number_of(const char *block_name)
{
    uint8_t hash[BLOCK_HASH_BYTES];
    return hex_parse(bytes_str(block_name), hash, sizeof hash) ? get_be64(hash) : 0;
}

static enum status view_put(struct storage *view, struct storage_name name, struct bytes data, struct error *err)
{
    struct replay *replay = replay_of(view);
    enum status st = replay->scratch->ops->put(replay->scratch, name, data, err);
    if (st == ST_OK) map_set(&replay->homes, number_of(name.name), replay);
    return st;
}

static enum status view_get(struct storage *view, struct storage_name name, struct buf *out, struct error *err)
{
    struct replay *replay = replay_of(view);
    const void *found = strcmp(name.folder, BLOCKS) == 0 ? map_get(&replay->homes, number_of(name.name)) : NULL;
    if (found == replay) return replay->scratch->ops->get(replay->scratch, name, out, err);
    const struct block_home *home = found;
    char archived[BLOCK_NAME_BYTES];
    if (home != NULL) {
        snprintf(archived, sizeof archived, "%s%s", home->prefix, name.name);
        name = (struct storage_name){home->folder, archived};
    }
    return replay->repository->ops->get(replay->repository, name, out, err);
}

/* Nothing in the scratch outlasts the replay. */
static enum status view_sync(struct storage *view, const char *folder, struct error *err) { return ST_OK; }

void replay_storage_open(struct replay *replay, struct storage *scratch)
{
    static const struct storage_ops ops = {.put = view_put, .get = view_get, .sync = view_sync};
    replay->repository = replay->run->options.storage;
    replay->scratch = scratch;
    replay->view = (struct storage){&ops, replay->repository->location};
    replay->run->options.storage = &replay->view;
}

void replay_storage_add(struct replay *replay, const struct block_ref *block, const struct block_home *home)
{
    map_set(&replay->homes, get_be64(block->hash), (void *)home);
}

void replay_storage_close(struct replay *replay)
{
    struct storage *scratch = replay->scratch;
    struct buf names = {0};
    if (scratch == NULL) return;
    (void)scratch->ops->list(scratch, (struct storage_name){BLOCKS, ""}, &names, NULL);
    struct bytes left = buf_view(&names);
    for (const char *name; (name = repository_next_name(&left)) != NULL;)
        (void)scratch->ops->remove(scratch, (struct storage_name){BLOCKS, name}, NULL);
    buf_deinit(&names);
    map_deinit(&replay->homes);
    replay->run->options.storage = replay->repository;
}
