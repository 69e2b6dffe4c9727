/* job_fuzz.c - any bytes as each row of the table of jobs, and as a line of a program's standard error.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/job.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct buf again = {0};
    struct job job;
    struct task task;
    struct attempt attempt;
    struct task_output output;
    struct job_counters counters = {0};
    if (job_decode(input, &job)) {
        job_encode(&job, &again);
        ASSERT(job_decode(buf_view(&again), &job));
    }
    buf_clear(&again);
    if (task_decode(input, &task)) {
        task_encode(&task, &again);
        ASSERT(task_decode(buf_view(&again), &task));
    }
    buf_clear(&again);
    if (attempt_decode(input, &attempt)) {
        attempt_encode(&attempt, &again);
        ASSERT(attempt_decode(buf_view(&again), &attempt));
    }
    if (task_output_decode(input, &output)) ASSERT(output.extents.n + output.slices.n < size);
    bool counted = job_count_line(&counters, input);
    ASSERT(counters.count == (counted ? 1 : 0));
    buf_deinit(&again);
    return 0;
}
