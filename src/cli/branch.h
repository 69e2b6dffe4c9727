/* branch.h - cairn branch, and what its two files share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_BRANCH_H
#define CAIRN_CLI_BRANCH_H

#include "base/arena.h"
#include "cli/sql_client.h"

int branch_main(int argc, char **argv);
void branch_help(void);

/* The rows of a query, as texts. NULL is "". */
struct text_rows {
    struct arena *arena;
    const char ***rows;
    size_t count;
};
enum status text_rows_read(struct sql_client *client, const char *sql, struct arena *arena, struct text_rows *out,
                           struct error *err);
const char *literal_of(struct arena *arena, const char *text);   /* for SQL; the text may be NULL */
const char *printable_of(struct arena *arena, const char *text); /* for a terminal */

struct diff_request {
    const char *address, *branch;
    const char *parent_database, *database; /* NULL: the branch has no SQL database */
    const char *as_of;                      /* when the parent is read; NULL: now */
};
enum status branch_diff(struct sql_client *client, const struct diff_request *request,
                        struct error *err); /* prints it */

#endif
