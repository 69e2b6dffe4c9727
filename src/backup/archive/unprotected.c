/* unprotected.c - see unprotected.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/archive/unprotected.h"

#include <stdlib.h>

#include "backup/backup.h"

static bool is_in_no_backup(const struct catalog *catalog, const struct backup_record *record, uint32_t table)
{
    char *rest;
    uint64_t place = strtoull(catalog_setting(catalog, BACKUP_TABLES_SETTING), &rest, 10);
    return place != 0 && place == record->place && table > strtoull(rest, NULL, 10);
}

enum protection protection_of(const struct catalog *catalog, const struct backup_record *record,
                              const struct catalog_table *table)
{
    bool is_own = table->id != TABLE_CATALOG && table->successor_of == 0 && table->salt.of == 0;
    if (!is_own || catalog_table_is_dropped(table)) return PROTECTED_BY_ARCHIVE;
    if (backup_can_archive(&table->is) && table->salted_count == 0) return PROTECTED_BY_ARCHIVE;
    if (is_in_no_backup(catalog, record, table->id)) return UNPROTECTED_IN_NO_BACKUP;
    return backup_can_archive(&table->is) ? UNPROTECTED_SALTED : PROTECTED_BY_BACKUPS;
}

bool protection_is_found(const struct catalog *catalog, const struct backup_record *record, enum protection wanted)
{
    for (size_t i = 0; (record->has_hold || record->schedule.archives) && i < catalog->table_count; i++)
        if (protection_of(catalog, record, &catalog->tables[i]) == wanted) return true;
    return false;
}
