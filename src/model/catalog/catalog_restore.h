/* catalog_restore.h - the mark of an unfinished restore, and what it closes to clients.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a restore that is not atomic closes what it fills, from before its first write until after its last. The mark is a setting
 *             of the catalog, so it outlasts the command and every node.
 * Row:        CATALOG_RESTORE_SETTING is "[all ]IDENTITY SALT[ CLOSED MS IS_OF_ARCHIVE PROJECT OID NAME]". The first two numbers are in
 *             hex. The rest needs FEATURE_CLOSED_RESTORES, and a mark without it closes nothing.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_CATALOG_RESTORE_H
#define CAIRN_MODEL_CATALOG_RESTORE_H

#include "base/bytes.h"
#include "base/cluster_version.h"
#include "base/status.h"

enum { RESTORE_MARK_BYTES = 256, RESTORE_NAME_BYTES = 65 };

struct catalog;

/* These numbers are stored. */
enum closed_part { CLOSED_NOTHING, CLOSED_CLUSTER, CLOSED_TABLE, CLOSED_DATABASE, CLOSED_BUCKET, CLOSED_PARTS };

struct restore_mark {
    bool is_set;
    bool pauses_jobs;  /* and expiry */
    uint64_t identity; /* of the backup and the options */
    uint64_t salt;
    enum closed_part closed;
    uint64_t ms; /* the moment that is restored; 0: not recorded, and then the following are not either */
    bool is_of_archive;
    uint32_t project; /* of a table */
    uint32_t oid;     /* of a database */
    char name[RESTORE_NAME_BYTES];
};

struct restore_mark restore_mark_parse(struct bytes text); /* what is no mark is not set */
void restore_mark_format(const struct restore_mark *mark, struct buf *out);
struct restore_mark catalog_restore_mark(const struct catalog *catalog); /* the catalog may be NULL */

/* Says what is closed, and what ends that. Returns ST_UNAVAILABLE. */
enum status restore_mark_refuse(const struct restore_mark *mark, struct error *err);

#endif
