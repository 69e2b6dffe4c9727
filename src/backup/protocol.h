/* protocol.h - the requests that the program which backs up or restores sends to a node.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each is POST /api/backup/VERB with a binary body. The body begins with the cluster's id, or zeros for any cluster. A node keeps
 * nothing between requests, and every request may be repeated, so any node can take over from another. Numbers are varints.
 * The texts of a place are lp, with their terminating zero, or empty if they are absent.
 *
 *   verb       rest of the body                                    answer
 *   inventory  -                                                   an inventory
 *   hold       owner, how often it has been renewed                -
 *   moment     owner                                               an inventory with its moment
 *   release    owner, the moment of the finished backup, or 0      -
 *   expect     the age in ms at which a backup is overdue, or 0    -
 *   version    -                                                   the cluster's version
 *   set-schedule     a schedule (schedule/policy.h)                warnings of the store's rules, each with its terminating zero
 *   check-schedule   -: fails unless this node can run the schedule  -
 *   remove-schedule  -                                             whether there was one u8
 *   cold-set         place: location, endpoint, S3's region, the cluster's region  -
 *   cold-check       -                                             the cold store, and why this node can't use it, in JSON
 *   cold-remove      -                                             whether there was one u8, why objects are left in it as text
 *   record-window    place: location, endpoint; the other numbers of struct backup_window  -
 *   record-findings  the same, the settled ms that `verified` gave, and the numbers of struct backup_older and backup_holes  -
 *   record-tables    place, and the highest id of a table in its newest backup  -
 *   record-chain     place, and likewise of struct backup_chain    -
 *   record-check     place, enum check_outcome, whether it was of the newest backup and the archive, the backup's ms, cause,
 *                    and 1 if record-findings has told what the damage costs  -
 *   record-failure   enum backup_activity, its cause, or none after a success  -
 *   verified   place: location, endpoint                           the ms of the schedule's newest verified backup there, or 0.
 *                                                                  If the record is of that place: 1, the turn of struct backup_older,
 *                                                                  the settled ms (of the window's newest backup, or 0 while a backup
 *                                                                  runs), and the ms up to which the archive was written
 *   allows     place: location, endpoint                           -
 *   reaches    place, region, key, secret, token, witness's folder and name, the backups' keys lp  -
 *   task       the same, and a task (task.h)                       notes lp, the task's answer
 *   locate     table, point                                        the address of its leader, if that is known
 *   export     table, rows, moment, keys only, bytes, until, position  the next position, then records
 *   stamp      the same                                            as data_export_stamp (data/bulk/transfer_stamp.h)
 *   archive    owner, whether it begins u8, what is archived or 0  the hold's position, the time in ms, an inventory
 *   end-archive  -                                                 -
 *   dropped    -                                                   the dropped tables that are kept (inventory.c)
 *   list-changes    table, rows, since, until, bytes, resume lp    as data_list_changes (data/bulk/transfer_changes.h)
 *   export-changes  the same, and changed keys                     as data_export_changes
 *   read-chunk blob id, index                                      its bytes
 *   mark       the value of DATA_RESTORE_SETTING                   -
 *   create     definition, boundaries                              the table's id
 *   split      table, boundaries: a table that exists gets them if it can  -
 *   configure  definition: the default table gets its options      -
 *   salt       table name lp, key lp, kind, parts                  the id of the table of its parts
 *   release-name  a name: unless a database has it, its grants of CONNECT go  -
 *   database   name: an SQL database, which is created if need be  its oid
 *   project-database  the id of an open project, and the same      likewise
 *   finish-database   its oid, whether it has another name u8, its settings lp and grants lp (sql/catalog/roles/defaults.h), its name  notes,
 *                     each with its terminating zero
 *   import     table, kind and argument of the source, salt, records
 *   insert     table, key lp, value                                -
 *   put-chunk  blob id, index, the two bytes of its layout, bytes  -
 *   adopt      blob ids                                            -
 *   imported   table: what nodes have cached of it is out of date  -
 *   reserve-projects  a policy: its projects get records with their ids  -
 *   finish-projects   the backup's ms, that policy: they get their users and states  -
 *   add-project       its name, as a text                          the id of a project that is being built
 *   renew-project, discard-project  that id                        -
 *   import-buckets    that id, rows (blob/files/import.h)          -
 *   open-project      whether it gets new credentials u8, a policy with that project  those credentials, in JSON
 *   settings   an inventory's; those that the cluster has stay     those that were stored, as text
 *   dismiss    -: removes the reminders of unrestored.h            -
 *   standby-check, standby-start  a schedule, of which the texts count  -; notes, each with its terminating zero
 *   standby-newest   -                                             the last second that the standby's place has
 *   standby-state    -                                             role, its id, the ms that it or its archive has reached, problem, stale tables,
 *                                                                  whether it owes a promotion's mark u8
 *   standby-prepare  whether it is a drill u8, and forced u8       whether the cluster's version has marks u8
 *   standby-supersede  the id of the promoted standby              -
 *   standby-promote  that id, whether it is planned u8             the numbers ms and final_second, whether nothing is lost u8
 *   standby-demote   whether unarchived tables are accepted u8     the second that has the last write
 *   standby-withdraw the demotion's id                             a second by which the archive names no last write
 *   finish     a policy whose roles are added; clears the mark     the names that existed already, as text */
#ifndef CAIRN_BACKUP_PROTOCOL_H
#define CAIRN_BACKUP_PROTOCOL_H

#include "base/bytes.h"
#include "model/catalog/catalog_backup.h"

#define BACKUP_ROUTE        "/api/backup/"
#define BACKUP_CONTENT_TYPE "application/octet-stream"

/* A block holds at least one record, and a value of a multi-master table is one record. */
#define BACKUP_MESSAGE_MAX  (256u << 20)

/* A hold that has not been renewed for so long is released. */
#define BACKUP_HOLD_NS      (30 * NS_PER_S)

enum check_outcome {
    CHECK_WHOLE,
    CHECK_ARCHIVE_DAMAGED, /* or an older backup is; the one that was asked for is whole */
    CHECK_BACKUP_DAMAGED,
    CHECK_BACKUP_UNREADABLE, /* its manifest is damaged or missing, so it is not known of which cluster it is */
    CHECK_OUTCOMES,
};

/* NULL stands for a text that is absent. */
static inline void protocol_put_text(const char *text, struct buf *out)
{
    buf_put_lp(out, text != NULL ? bytes_of(text, strlen(text) + 1) : (struct bytes){0});
}

static inline const char *protocol_take_text(struct reader *in)
{
    struct bytes text = reader_lp(in);
    if (text.n != 0 && memchr(text.p, 0, text.n) != text.p + text.n - 1) in->failed = true;
    return text.n != 0 && !in->failed ? (const char *)text.p : NULL;
}

#endif
