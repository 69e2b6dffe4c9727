/* backup_schedule.h - cairn backup schedule set, show and remove; and what cairn status says of backups.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_BACKUP_SCHEDULE_H
#define CAIRN_CLI_BACKUP_SCHEDULE_H

#include <jansson.h>
#include <stdbool.h>

/* Whether the arguments of cairn backup are those of one of these commands. */
bool backup_schedule_is_meant(int argc, char **argv);
int backup_schedule_main(int argc, char **argv);
void backup_schedule_help(void);

/* `backups` is that member of /status.json, and may be NULL. Prints nothing for a cluster that has neither backups nor a schedule. */
void backup_print_status(const json_t *backups);
/* What a restore has not brought back, and the cluster still lacks. It is no warning, as a drill checks the status after its restore. */
void backup_print_unrestored(const json_t *backups);

#endif
