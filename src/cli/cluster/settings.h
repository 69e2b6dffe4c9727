/* settings.h - cairn settings, and what cairn status says of nodes whose settings differ.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_CLUSTER_SETTINGS_H
#define CAIRN_CLI_CLUSTER_SETTINGS_H

struct cluster;

int settings_main(int argc, char **argv);
void settings_help(void);

/* After ask_all. A disagreement is no fault, as every rolling change of a flag has one, so the cluster stays healthy. */
void settings_print_disagreements(const struct cluster *c);

#endif
