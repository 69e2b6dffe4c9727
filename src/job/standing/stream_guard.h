/* stream_guard.h - refuses to spread a stream over several partitions while a continuous view or a topology uses it, which would stop that job.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   it guards against mistakes and is no lock: a view that is created at the same moment stops, and says why.
 * Threading: the shard of `data`. Does not block. */
#ifndef CAIRN_JOB_STANDING_STREAM_GUARD_H
#define CAIRN_JOB_STANDING_STREAM_GUARD_H

#include "data/data.h"
#include "router/admin/table_change.h"

/* As table_change_submit, for a client's change. `data` is NULL where there is no SQL. */
void stream_guard_submit(struct gate *gate, struct data *data, struct table_change *change);

#endif
