/* sizes.h - cairn sizes.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_CLUSTER_SIZES_H
#define CAIRN_CLI_CLUSTER_SIZES_H

int sizes_main(int argc, char **argv);
void sizes_help(void);

#endif
