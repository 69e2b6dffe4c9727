/* console_backups.c - what the cluster's catalog knows of backups, the archive and restores.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "backup/protocol.h"
#include "backup/server.h"
#include "data/bulk/transfer.h"
#include "model/catalog/catalog_hold.h"
#include "node/console/console_internal.h"

static void put_setting(struct json *j, const char *name, const struct catalog *catalog, const char *setting)
{
    json_put_u64(j, name, strtoull(catalog_setting(catalog, setting), NULL, 10));
}

enum status console_backups(struct console_request *r)
{
    struct json *j = &r->answer;
    struct catalog_hold archive;
    const struct catalog *catalog = r->shard->catalog;
    uint64_t now_ms = env_wall_ms(r->shard->node->env);
    enum status st = access_check(r->shard->access, r->principal, (struct access_object){ON_CLUSTER}, MAY_MONITOR,
                                  &r->err);
    if (st != ST_OK) return st;
    if (catalog == NULL) return error_set(&r->err, ST_UNAVAILABLE, "the node has not joined a cluster yet");
    json_put_u64(j, "now_ms", now_ms);
    put_setting(j, "last_ms", catalog, BACKUP_LAST_SETTING);
    put_setting(j, "max_age_ms", catalog, BACKUP_MAX_AGE_SETTING);
    json_put_bool(j, "overdue", backup_is_overdue(catalog, now_ms));
    json_put_bool(j, "running", data_history_held(catalog));
    json_put_bool(j, "restoring", catalog_setting(catalog, DATA_RESTORE_SETTING)[0] != 0);
    if (!catalog_find_hold(catalog, ARCHIVE_HOLD, &archive)) return ST_OK;
    json_begin_object(j, "archive");
    json_put_bool(j, "lost", archive.state == HOLD_LOST);
    json_put_u64(j, "until_ms", hlc_ms(archive.position));
    json_end_object(j);
    return ST_OK;
}
