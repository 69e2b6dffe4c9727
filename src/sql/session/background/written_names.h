/* written_names.h - the tables that the text of a routine seems to add data to, and the routines that it seems to call.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a routine's body is bound only when it runs, so this goes by words, also by those in strings for EXECUTE. It ignores schemas,
 *            and misses a name that is computed. That serves an estimate, but never a check of rights.
 * Ownership: a zeroed struct is empty.
 * Threading: pure. */
#ifndef CAIRN_SQL_SESSION_BACKGROUND_WRITTEN_NAMES_H
#define CAIRN_SQL_SESSION_BACKGROUND_WRITTEN_NAMES_H

#include "base/bytes.h"
#include "base/map.h"

struct written_names {
    struct map written, called; /* by the hashes of the names */
};

void written_names_add(struct written_names *names, struct bytes body);
bool written_names_write(const struct written_names *names, const char *table);
bool written_names_call(const struct written_names *names, const char *routine);
void written_names_deinit(struct written_names *names);

#endif
