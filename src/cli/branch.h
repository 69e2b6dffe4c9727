/* branch.h - cairn branch, and what its two files share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_BRANCH_H
#define CAIRN_CLI_BRANCH_H

#include "cli/sql_client.h"
#include "sql/branch/diff.h"

int branch_main(int argc, char **argv);
void branch_help(void);

enum status text_rows_read(struct sql_client *client, const char *sql, struct arena *arena, struct text_rows *out,
                           struct error *err);
const char *printable_of(struct arena *arena, const char *text); /* for a terminal */

enum status branch_print_diff(struct sql_client *client, const char *address, const char *branch, bool since_branching,
                              struct error *err);

#endif
