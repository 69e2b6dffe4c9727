/* project.h - cairn project.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_PROJECT_PROJECT_H
#define CAIRN_CLI_PROJECT_PROJECT_H

int project_main(int argc, char **argv);
void project_help(void);

#endif
