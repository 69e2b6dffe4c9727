/* cron_extension.h - the files of pg_cron, an extension of SQL files that is part of the binary.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_SQL_CATALOG_EXTENSIONS_CRON_EXTENSION_H
#define CAIRN_SQL_CATALOG_EXTENSIONS_CRON_EXTENSION_H

#define CRON_EXTENSION    "pg_cron"
#define CRON_CONTROL_FILE CRON_EXTENSION ".control"
#define CRON_SCRIPT_FILE  CRON_EXTENSION "--1.6.sql"

struct arena;

const char *cron_extension_file(const char *name, struct arena *arena); /* NULL if it is neither of them */

#endif
