/* retentions.h - carries the retentions of databases, collections and buckets to a restored cluster, or to a standby.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a retention is a hold in the catalog, and so in no table. Only its length is carried: the history begins anew.
 * Format:     from cluster version 7, an inventory lists each among its settings, under the name RETENTION, as
 *             "MILLISECONDS NOTE HOLD TABLE", with the hold's stored name and the table's full name.
 * Threading:  retentions_put is pure; retentions_restore runs in a fiber. */
#ifndef CAIRN_BACKUP_RETENTIONS_H
#define CAIRN_BACKUP_RETENTIONS_H

#include "base/bytes.h"
#include "base/status.h"

#define RETENTION "retention"

struct catalog;
struct data_session;

void retentions_put(const struct catalog *catalog, struct buf *out_settings);
/* The session is of the default project. A retention that the cluster has already stays as it is. */
enum status retentions_restore(struct data_session *s, struct bytes settings, struct error *err);

#endif
