/* share_options.h - the options and the output that the shares of users and of projects have in common.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_SHARE_OPTIONS_H
#define CAIRN_CLI_SHARE_OPTIONS_H

#include <jansson.h>

#include "cli/cli.h"

struct share_options {
    const char *weight, *long_statements, *memory, *stored; /* NULL: it was not given */
};

/* clang-format off */
#define SHARE_OPTION_ROWS(share) \
    {"weight", CLI_TEXT, &(share).weight, "N", "the share's part of a busy node's time, from 1 to 100 [1]"}, \
    {"long-statements", CLI_TEXT, &(share).long_statements, "N", "how many the share may run at a time on a node; 0: no limit"}, \
    {"memory", CLI_TEXT, &(share).memory, "SIZE", "for the share's statements on a node; 0: no limit"}, \
    {"stored", CLI_TEXT, &(share).stored, "SIZE", "of the share's data in the cluster; 0: no limit"}
/* clang-format on */
#define SHARE_OPTION_NAMES "weight long-statements memory stored"

bool share_options_put(const struct share_options *options, json_t *body); /* false: an error was printed */
void share_print(const json_t *share);                                     /* without a newline */

#endif
