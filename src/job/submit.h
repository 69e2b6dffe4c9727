/* submit.h - checks a MapReduce job, divides its input into map tasks, and starts it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors:     ST_INVALID, ST_TOO_LARGE and ST_UNSUPPORTED for the spec or the input; ST_NOT_FOUND: there is no input;
 *             ST_EXISTS: the output exists.
 * Threading:  a fiber. */
#ifndef CAIRN_JOB_SUBMIT_H
#define CAIRN_JOB_SUBMIT_H

#include "job/store.h"

void job_spec_default(struct job_spec *out);
enum status job_check_files(struct bytes files, struct error *err);
/* `files` is the value of JOB_ROW_FILES. */
enum status job_submit(struct job_store *s, const struct job_spec *spec, struct bytes files, uint64_t *out_id);

#endif
