/* branch_project.h - the part of cairn branch that deals with branches of whole projects, through /api/projects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: false or NULL, after the error has been printed. */
#ifndef CAIRN_CLI_PROJECT_BRANCH_PROJECT_H
#define CAIRN_CLI_PROJECT_BRANCH_PROJECT_H

#include <jansson.h>
#include <stdbool.h>

struct project_branch_command {
    const char *address;
    const char *name, *project; /* NULL: any; as a parent, the login's own project */
    const char *mask_path;      /* may be NULL */
    json_t *times;              /* an object with at_us and lifetime_ms, as far as they were given */
    bool json, if_exists, since_branching;
};

/* An array of those that match, for the caller to release. With `is_quiet`, a refusal gives an empty one. */
json_t *cli_find_project_branches(const struct project_branch_command *command, bool is_quiet);
void cli_print_project_branches(const json_t *branches);

bool cli_list_project_branches(const struct project_branch_command *command);
bool cli_create_project_branch(const struct project_branch_command *command);
bool cli_reset_project_branch(const struct project_branch_command *command);
bool cli_drop_project_branch(const struct project_branch_command *command);
bool cli_draft_mask(const struct project_branch_command *command);
bool cli_diff_project_branch(const struct project_branch_command *command);

#endif
