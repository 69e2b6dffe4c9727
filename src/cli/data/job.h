/* job.h - cairn job: submits, lists, shows and cancels jobs.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CLI_DATA_JOB_H
#define CAIRN_CLI_DATA_JOB_H

int job_main(int argc, char **argv);
void job_help(void);

#endif
