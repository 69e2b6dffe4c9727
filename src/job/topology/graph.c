/* graph.c - the stages of a topology as JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/json.h"
#include "job/topology/topology.h"
#include "job/topology/topology_internal.h"

static void put_stage(const struct topology_spec *spec, const struct stage_spec *stage, struct json *j)
{
    static const char *const roles[] = {[READS_STREAM] = "reads a stream",
                                        [READS_TABLE] = "reads a table",
                                        [RUNS_SQL] = "runs SQL",
                                        [RUNS_PROGRAM] = "runs a program",
                                        [WRITES_STREAM] = "writes a stream"};
    json_begin_object(j, NULL);
    json_put_text(j, "name", stage->name);
    json_put_text(j, "role", roles[stage->role]);
    json_begin_array(j, "inputs");
    for (size_t i = 0; i < spec->stage_count; i++)
        if (stage->inputs >> i & 1) json_put_text(j, NULL, spec->stages[i].name);
    json_end_array(j);
    json_end_object(j);
}

enum status topology_put_graph(struct job_store *s, uint64_t id, struct json *j)
{
    struct job_key key = job_key_of_job(JOB_ROW_STATE, id);
    struct data_value description;
    struct topology_spec spec;
    struct arena arena = {0};
    struct sql_error problem;
    put_be16(key.bytes + key.length, SPACE_DESCRIPTION);
    key.length += 2;
    enum status st = job_row_get(s, key, DATA_NO_LOCK, &description);
    if (st == ST_OK && description.found && topology_parse(description.value, &arena, &spec, &problem)) {
        json_begin_array(j, "graph");
        for (size_t i = 0; i < spec.stage_count; i++) put_stage(&spec, &spec.stages[i], j);
        json_end_array(j);
    }
    arena_deinit(&arena);
    return st;
}
