/* job_holder.c - see job_holder.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sim/check/job_holder.h"

#include "data/clock.h"
#include "job/standing/standing.h"

enum status job_holder_read(struct data_session *s, uint64_t job, struct job_holder *out)
{
    struct job_store store = {.client.session = s};
    struct standing_task task;
    enum status st = job_store_attach(&store);
    if (st == ST_OK) st = standing_task_get(&store, job, DATA_NO_LOCK, &task);
    if (st == ST_OK) *out = (struct job_holder){task.node, standing_lease_is_long(&task, data_wall_ms(data_of(s)))};
    return st;
}
