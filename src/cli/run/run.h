/* run.h - cairn run: runs a command against a private cluster, and leaves nothing behind.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_RUN_RUN_H
#define CAIRN_CLI_RUN_RUN_H

int run_main(int argc, char **argv);
void run_help(void);

#endif
