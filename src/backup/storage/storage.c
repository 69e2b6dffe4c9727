/* storage.c - what works on any storage.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/storage/storage.h"

enum { REMOVAL_BATCH = 1000 }; /* the most that S3 takes */

enum status storage_remove_each(struct storage *s, const char *folder, struct bytes names, struct error *err)
{
    for (size_t at = 0; at < names.n; at += strlen((const char *)names.p + at) + 1) {
        enum status st = s->ops->remove(s, (struct storage_name){folder, (const char *)names.p + at}, err);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
    }
    return ST_OK;
}

static enum status remove_batch(struct storage_removal *removal, struct error *err)
{
    struct storage *s = removal->storage;
    struct bytes names = buf_view(&removal->names);
    bool is_batch = removal->count > 1 && s->ops->remove_batch != NULL;
    enum status st = ST_OK;
    for (size_t at = 0; st == ST_OK && at < names.n;) {
        struct bytes some = is_batch ? names : bytes_of(names.p + at, strlen((const char *)names.p + at) + 1);
        if (http_stop_is_due(removal->stop)) st = error_set(err, ST_STOPPED, "the removal was stopped");
        else st = (is_batch ? s->ops->remove_batch : storage_remove_each)(s, removal->folder, some, err);
        at += some.n;
    }
    buf_clear(&removal->names);
    removal->count = 0;
    return st;
}

enum status storage_removal_add(struct storage_removal *removal, const char *name, struct error *err)
{
    buf_put(&removal->names, name, strlen(name) + 1);
    return ++removal->count == REMOVAL_BATCH ? remove_batch(removal, err) : ST_OK;
}

enum status storage_removal_end(struct storage_removal *removal, enum status so_far, struct error *err)
{
    enum status st = so_far == ST_OK ? remove_batch(removal, err) : so_far;
    buf_deinit(&removal->names);
    return st;
}
