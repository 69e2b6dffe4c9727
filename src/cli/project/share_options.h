/* share_options.h - the options and the output that the shares of users and of projects have in common.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_PROJECT_SHARE_OPTIONS_H
#define CAIRN_CLI_PROJECT_SHARE_OPTIONS_H

#include <jansson.h>

#include "cli/cli.h"

struct share_options {
    const char *weight, *long_statements, *memory, *stored; /* NULL: it was not given */
    const char *connections, *spill, *branch_stored;        /* only of projects */
};

/* clang-format off */
#define SHARE_OPTION_ROWS(share) \
    {"weight", CLI_TEXT, &(share).weight, "N", "the share's part of a busy node's time, from 1 to 100 [1]"}, \
    {"long-statements", CLI_TEXT, &(share).long_statements, "N", "how many the share may run at a time on a node; 0: no limit"}, \
    {"memory", CLI_TEXT, &(share).memory, "SIZE", "for the share's statements on a node; 0: no limit"}, \
    {"stored", CLI_TEXT, &(share).stored, "SIZE", "of the share's data in the cluster; 0: no limit"}
#define PROJECT_SHARE_OPTION_ROWS(share) \
    SHARE_OPTION_ROWS(share), \
    {"connections", CLI_TEXT, &(share).connections, "N", "of all protocols, on a node; 0: no limit"}, \
    {"spill", CLI_TEXT, &(share).spill, "SIZE", "of temporary files on a node; 0: no limit"}, \
    {"branch-stored", CLI_TEXT, &(share).branch_stored, "SIZE", "of each branch's data; 0: --stored for all branches together"}
/* clang-format on */
#define SHARE_OPTION_NAMES         "weight long-statements memory stored"
#define PROJECT_SHARE_OPTION_NAMES SHARE_OPTION_NAMES " connections spill branch-stored"

bool share_options_put(const struct share_options *options, json_t *body); /* false: an error was printed */
void share_print(const json_t *share);                                     /* without a newline */
void use_print(const json_t *use); /* of a project; nothing for NULL, or if it uses nothing */

#endif
