/* spec_fuzz.c - any bytes as the description of a topology, and as the row of a standing job.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/standing/standing.h"
#include "job/topology/stored.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct stored_topology stored;
    struct standing_task task;
    struct sql_error err;
    if (stored_topology_decode(bytes_of(data, size), &arena, &stored, &err))
        for (size_t i = 0; i < stored.spec.stage_count; i++) ASSERT(stored.spec.stages[i].inputs >> i == 0);
    if (standing_task_decode(bytes_of(data, size), &task)) ASSERT(strlen(task.database) <= NAME_BYTES_MAX);
    arena_deinit(&arena);
    return 0;
}
