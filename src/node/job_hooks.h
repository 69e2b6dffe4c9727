/* job_hooks.h - what SQL's functions need of jobs (sql/schedule/job_functions.h).
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_NODE_JOB_HOOKS_H
#define CAIRN_NODE_JOB_HOOKS_H

void node_register_job_hooks(void);

#endif
