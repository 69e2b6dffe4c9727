/* old_versions.h - what a versioned bucket keeps of the objects that were removed from a place. Cairn deletes no version.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Row:        the catalog's setting OLD_VERSIONS_SETTING is "PLACE BYTES IS_PARTIAL HAS_RULE DAYS RULE", as of that place's last removal
 *             of old backups; or empty.
 * Threading:  old_versions_measure needs a fiber. The rest is pure. */
#ifndef CAIRN_BACKUP_STORAGE_OLD_VERSIONS_H
#define CAIRN_BACKUP_STORAGE_OLD_VERSIONS_H

#include "backup/storage/storage.h"

#define OLD_VERSIONS_SETTING "backup-old-versions"

struct old_versions {
    uint64_t bytes;
    bool is_partial; /* the listing was refused, or is too long */
    bool has_rule;   /* a lifecycle rule removes all of them, after so many days */
    uint64_t days;
    char rule[81];
};

/* False: the storage is no bucket with versioning, as far as can be found out. */
bool old_versions_measure(struct storage *s, struct old_versions *out);
void old_versions_encode(const struct old_versions *versions, char *out, size_t size); /* all but the place */
bool old_versions_decode(const char *text, struct old_versions *out);
/* A sentence for the operator, with the rule that removes them or that would. */
enum { OLD_VERSIONS_TEXT_BYTES = 400 };
const char *old_versions_describe(const struct old_versions *versions, char out[OLD_VERSIONS_TEXT_BYTES]);

#endif
