/* debug.h - cairn debug.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_CLUSTER_DEBUG_H
#define CAIRN_CLI_CLUSTER_DEBUG_H

int debug_main(int argc, char **argv);
void debug_help(void);

#endif
