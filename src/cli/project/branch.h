/* branch.h - cairn branch, and what its files share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_PROJECT_BRANCH_H
#define CAIRN_CLI_PROJECT_BRANCH_H

#include <jansson.h>

#include "base/arena.h"

int branch_main(int argc, char **argv);
void branch_help(void);

const char *printable_of(struct arena *arena, const char *text); /* for a terminal */
void branch_print_diff(const json_t *answer);                    /* of /api/projects/diff */

#endif
