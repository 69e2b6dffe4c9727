/* mask.h - applies the mask of a branch, and drafts one.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber.
 * Errors:    in build->err. After one, the project must not be opened. */
#ifndef CAIRN_NODE_PROJECT_BRANCH_MASK_MASK_H
#define CAIRN_NODE_PROJECT_BRANCH_MASK_MASK_H

#include "node/project/branch/build_internal.h"

enum status mask_check_patterns(struct branch_build *build); /* of build->list, before anything is copied */
/* The drafts have their users. */
enum status mask_run_script(struct branch_build *build, const struct draft_project *scratch);
enum status mask_apply_list(struct branch_build *build, const struct draft_project *scratch);
enum status mask_analyze(struct branch_build *build, const struct draft_project *masked);

/* Appends a list for an open project, which it only reads. */
enum status mask_draft(struct branch_build *build, struct data *project, struct buf *out);

#endif
