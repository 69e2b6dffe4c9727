/* topic.h - cairn topic.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_DATA_TOPIC_H
#define CAIRN_CLI_DATA_TOPIC_H

int topic_main(int argc, char **argv);
void topic_help(void);

#endif
