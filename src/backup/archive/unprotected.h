/* unprotected.h - the tables that an archive does not protect as its owner expects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a table of a kind that is never archived has the backups to fall back on, once one of them has it. But salting one key
 *             takes a whole table out of the archive that was in it.
 * Row:        the catalog's setting BACKUP_TABLES_SETTING is "PLACE ID", with the highest id of a table in that place's newest backup.
 *             Ids only rise, so a table with a higher one is in no backup. Without the setting, nothing is known of that.
 * Threading:  pure. */
#ifndef CAIRN_BACKUP_ARCHIVE_UNPROTECTED_H
#define CAIRN_BACKUP_ARCHIVE_UNPROTECTED_H

#include "model/catalog/catalog.h"
#include "model/catalog/catalog_backup.h"

#define BACKUP_TABLES_SETTING "backup-tables"

enum protection {
    PROTECTED_BY_ARCHIVE,
    PROTECTED_BY_BACKUPS,
    UNPROTECTED_SALTED,
    UNPROTECTED_IN_NO_BACKUP,
};

/* As it is while the record's place has an archive. */
enum protection protection_of(const struct catalog *catalog, const struct backup_record *record,
                              const struct catalog_table *table);
/* Whether the cluster archives, and has such a table. The catalog may be NULL. */
bool protection_is_found(const struct catalog *catalog, const struct backup_record *record, enum protection wanted);

#endif
