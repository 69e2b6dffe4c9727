/* place.h - a schedule's place, as one node uses it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    opens the storage, reads the key file, and gives runs whose requests this node serves itself.
 * The mark:   the same path may be another disk on each node, or a directory that is not mounted. So the node that sets a schedule
 *             writes an object there which is named after the schedule's id, and a node works only if it can read that *mark*. The
 *             mark is encrypted like any object, so that also proves the node's key file to be the right one.
 * Ownership:  the struct must not move between open and close.
 * Threading:  fibers of one shard. */
#ifndef CAIRN_BACKUP_SCHEDULE_PLACE_H
#define CAIRN_BACKUP_SCHEDULE_PLACE_H

#include "backup/backup_internal.h"
#include "backup/server/server_internal.h"

/* Set the members up to the blank line, and zero the rest. */
struct scheduled_place {
    struct backup_service *service;
    struct data *data;
    struct blob_service *files;
    struct backup_schedule schedule;
    struct http_stop stop; /* once it is due, it must stay so */
    bool is_standby;       /* it is the primary's place, and the runs' requests may write to this cluster */

    struct backup_options options;
    struct storage *impatient; /* the same place. It reports a store that is busy or down, and does not wait for it */
    struct run_host host;
    struct backup_key key;
    char directory[ENV_PATH_BYTES];
};

/* Close it also after an error. Its runs can then send requests, and must not use the storage. */
enum status scheduled_place_open(struct scheduled_place *place, struct error *err);
void scheduled_place_close(struct scheduled_place *place);
struct backup_run scheduled_place_run(struct scheduled_place *place);
struct backup_run scheduled_place_impatient_run(struct scheduled_place *place);
/* ST_DENIED: the key file no longer holds the key that the place was opened with.
 * ST_STALE: the file has changed, but still has the key in use. The place should be opened again. */
enum status scheduled_place_check_key_file(struct scheduled_place *place, struct error *err);

enum status scheduled_place_write_mark(struct scheduled_place *place, struct error *err);
/* ST_NOT_FOUND: this is not the schedule's place. It sets the result after an error too. */
enum status scheduled_place_read_mark(struct scheduled_place *place, bool *out_has_other_key, struct error *err);
/* Reads the mark, and tries that this node may write. */
enum status scheduled_place_check_mark(struct scheduled_place *place, struct error *err);
void scheduled_place_remove_mark(struct scheduled_place *place, uint64_t schedule_id);

#endif
