/* key_watch.h - each node watches whether its key file still opens the schedule's backups.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a node reads the file for its work only when it takes the lease, which may be months apart. The operator has to hear
 *             of a lost key while the cluster is still there to be backed up again. A node that can't see the place needs no key.
 * Threading:  shard 0. */
#ifndef CAIRN_BACKUP_SCHEDULE_KEY_WATCH_H
#define CAIRN_BACKUP_SCHEDULE_KEY_WATCH_H

#include <stdbool.h>

struct backup_service;
struct catalog;
struct data;

struct key_watch {
    bool is_running;
    bool is_key_lost; /* the file is missing, unreadable or has another key */
};
struct key_watch *service_key_watch(struct backup_service *service);

/* Call it with each new catalog. A fiber runs while the schedule has a key file. */
void key_watch_start(struct backup_service *service, struct data *data, const struct catalog *catalog);

#endif
