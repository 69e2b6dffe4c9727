/* backup_schedule.h - cairn backup schedule set, show and remove; and what cairn status says of backups.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_BACKUP_BACKUP_SCHEDULE_H
#define CAIRN_CLI_BACKUP_BACKUP_SCHEDULE_H

#include <jansson.h>
#include <stdbool.h>

#include "base/status.h"

/* Whether the arguments of cairn backup are those of one of these commands. */
bool backup_schedule_is_meant(int argc, char **argv);
int backup_schedule_main(int argc, char **argv);
void backup_schedule_help(void);

/* `backups` is that member of /status.json, and may be NULL. Prints nothing for a cluster that has neither backups nor a schedule. */
void backup_print_status(const json_t *backups);
/* What a restore has not brought back, and the cluster still lacks. It is no warning, as a drill checks the status after its restore. */
void backup_print_unrestored(const json_t *backups);

/* These two also serve cairn standby. The first sets the texts, with what the environment adds, and checks the schedule. */
struct backup_run;
struct backup_schedule;
enum status backup_schedule_take_place(const char *location, const char *endpoint, const char *key_file,
                                       struct backup_schedule *out, struct error *err);
/* Runs `ask` with a run that has no storage, and prints its error. Returns the exit code. */
int backup_schedule_ask(const char *address, enum status (*ask)(struct backup_run *run));

#endif
