/* upgrade.h - cairn upgrade, and what cairn status says of the cluster's version.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_CLUSTER_UPGRADE_H
#define CAIRN_CLI_CLUSTER_UPGRADE_H

#include <jansson.h>

int upgrade_main(int argc, char **argv);
void upgrade_help(void);

/* One line, from a node's status. */
void upgrade_print_version(const json_t *status);

#endif
