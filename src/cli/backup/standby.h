/* standby.h - cairn standby; and what cairn status says of it.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_BACKUP_STANDBY_H
#define CAIRN_CLI_BACKUP_STANDBY_H

#include <jansson.h>

int standby_main(int argc, char **argv);
void standby_help(void);
/* Prints nothing for a primary. `status` is a node's /status.json. */
void standby_print_status(const json_t *status, const char *before);

#endif
