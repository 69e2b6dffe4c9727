/* job_holder.h - which node holds a standing job, for scenarios that disturb that node.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber. */
#ifndef CAIRN_SIM_JOB_HOLDER_H
#define CAIRN_SIM_JOB_HOLDER_H

#include "data/data.h"

struct job_holder {
    uint64_t node;
    bool rests;
};

enum status job_holder_read(struct data_session *s, uint64_t job, struct job_holder *out);

#endif
