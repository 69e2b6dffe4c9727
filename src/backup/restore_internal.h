/* restore_internal.h - what the files of a restore share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BACKUP_RESTORE_INTERNAL_H
#define CAIRN_BACKUP_RESTORE_INTERNAL_H

#include "backup/backup_internal.h"
#include "data/access/policy.h"

/* What becomes of one table of the backup. */
struct restored_table {
    bool chosen;
    char name[TABLE_NAME_MAX + 1]; /* in the cluster */
    uint32_t id;                   /* there, once it is known to exist */
};

struct restore {
    struct backup_run *run;
    const struct backup_manifest *manifest;
    const struct restore_options *options;
    struct restored_table *tables; /* as in the manifest's inventory */
    uint64_t salt;                 /* of incarnations and blob ids; an interrupted restore keeps it */
    uint32_t source_oid;           /* RESTORE_DATABASE */
    struct buf blobs;              /* RESTORE_BUCKET: struct blob_id, sorted */
    struct buf chunks;             /* size_t: the indexes of those to restore */
    struct policy source_users, target_users;
};

/* ---- restore_choose.c ---- */

/* Sets `chosen`, and the names but for those of a database. Lists the chunks. Needs no cluster. */
enum status restore_choose(struct restore *r);
/* Gives a database's tables their names in the cluster. */
enum status restore_name_database(struct restore *r, uint32_t oid);
/* ST_EXISTS if the cluster has data where the restore would write. */
enum status restore_check_empty(struct restore *r);

/* Changes the records of one table to what the cluster should get. */
struct translator {
    const struct restore *restore;
    uint32_t table;
    struct buf key, value;
    struct buf long_value; /* of the key under way */
};
/* Appends records to `out`. A row that is too long for one record is sent to the cluster at once. */
enum status translate_records(struct translator *t, struct bytes records, struct buf *out, struct error *err);
void translator_deinit(struct translator *t);

struct blob_id restored_blob(const struct restore *r, struct blob_id blob);
/* A code with more slots than the cluster has nodes becomes replicas. */
struct layout restored_layout(const struct restore *r, struct layout layout);

#endif
