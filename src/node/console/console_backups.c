/* console_backups.c - what the cluster's catalog knows of backups, the archive and restores.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/bulk/transfer.h"
#include "node/admin/node_backups.h"
#include "node/console/console_internal.h"

enum status console_backups(struct console_request *r)
{
    const struct catalog *catalog = r->shard->catalog;
    enum status st = access_check(r->shard->access, r->principal, (struct access_object){ON_CLUSTER}, MAY_MONITOR,
                                  &r->err);
    if (st != ST_OK) return st;
    if (catalog == NULL) return error_set(&r->err, ST_UNAVAILABLE, "the node has not joined a cluster yet");
    node_put_backups(&r->answer, r->shard);
    json_put_bool(&r->answer, "restoring", catalog_setting(catalog, DATA_RESTORE_SETTING)[0] != 0);
    return ST_OK;
}
