/* cold.h - cairn cold.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_BACKUP_COLD_H
#define CAIRN_CLI_BACKUP_COLD_H

int cold_main(int argc, char **argv);
void cold_help(void);

#endif
