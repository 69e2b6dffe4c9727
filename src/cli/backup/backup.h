/* backup.h - cairn backup.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_BACKUP_BACKUP_H
#define CAIRN_CLI_BACKUP_BACKUP_H

int backup_main(int argc, char **argv);
void backup_help(void);

#endif
