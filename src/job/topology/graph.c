/* graph.c - the stages of a topology as JSON.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/json.h"
#include "job/topology/topology.h"
#include "job/topology/topology_internal.h"

static void put_stage(const struct topology_spec *spec, const struct stage_spec *stage, struct arena *arena,
                      struct json *j)
{
    static const char *const roles[] = {
        [READS_STREAM] = "reads a stream", [READS_TABLE] = "reads a table",   [READS_TOPIC] = "reads a topic",
        [RUNS_SQL] = "runs SQL",           [RUNS_PROGRAM] = "runs a program", [WRITES_STREAM] = "writes a stream",
        [WRITES_TOPIC] = "writes a topic"};
    const char *object = stage_object_name(stage, arena);
    json_begin_object(j, NULL);
    json_put_text(j, "name", stage->name);
    json_put_text(j, "role", roles[stage->role]);
    if (object != NULL) json_put_text(j, "object", object);
    json_begin_array(j, "inputs");
    for (size_t i = 0; i < spec->stage_count; i++)
        if (stage->inputs >> i & 1) json_put_text(j, NULL, spec->stages[i].name);
    json_end_array(j);
    json_end_object(j);
}

enum status topology_put_graph(struct job_store *s, uint64_t id, struct json *j)
{
    struct data_value description;
    struct stored_topology stored;
    struct arena arena = {0};
    struct sql_error problem;
    enum status st = job_row_get(s, topology_key(id, SPACE_DESCRIPTION), DATA_NO_LOCK, &description);
    if (st == ST_OK && description.found && stored_topology_decode(description.value, &arena, &stored, &problem)) {
        json_begin_array(j, "graph");
        for (size_t i = 0; i < stored.spec.stage_count; i++) put_stage(&stored.spec, &stored.spec.stages[i], &arena, j);
        json_end_array(j);
    }
    arena_deinit(&arena);
    return st;
}
