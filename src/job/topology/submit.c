/* submit.c - checks a topology and stores it as a job.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "data/projects.h"
#include "job/submit.h"
#include "job/topology/topology.h"
#include "job/topology/topology_internal.h"
#include "sql/catalog/object.h"

struct new_topology {
    const struct topology_submission *submission;
    struct topology_spec spec;
    struct standing_task task;
    const char *input;
};

static bool check_stream(struct sql_session *session, struct stream_name name, struct sql_error *err)
{
    struct stream_reader reader = {.txn = sql_session_txn(session), .name = name};
    bool ok = stream_read_page(&reader, 1, err);
    stream_reader_deinit(&reader);
    return ok;
}

/* Whether all that the topology names is there now. */
static bool check_names(struct sql_session *session, const struct topology_spec *spec, struct sql_error *err)
{
    if (!job_session_start(session, spec->database, err) || !topology_prepare_statements(session, spec, err) ||
        !job_session_begin(session, err) || !check_stream(session, spec->dead_letters, err))
        return false;
    for (const struct stage_spec *stage = spec->stages; stage < spec->stages + spec->stage_count; stage++) {
        const struct relation *table = NULL;
        if ((stage->table != NULL && !job_session_find_table(session, stage->table, &table, err)) ||
            (stage->stream.key.n != 0 && !check_stream(session, stage->stream, err)))
            return topology_blame(stage, err);
        object_unref(table);
    }
    return true;
}

static enum status store_topology(struct job_store *s, void *ctx)
{
    struct new_topology *new = ctx;
    enum status st = standing_job_add(s, &new->task, new->submission->submitter, new->input, new->spec.name);
    struct job_key key = job_key_of_job(JOB_ROW_STATE, new->task.job);
    put_be16(key.bytes + key.length, SPACE_DESCRIPTION);
    key.length += 2;
    if (st == ST_OK) st = job_row_put(s, key, new->submission->description);
    return st == ST_OK ? job_row_put(s, job_key_of_job(JOB_ROW_FILES, new->task.job), new->submission->files) : st;
}

static enum status check_topology(const struct data *data, struct new_topology *new, struct arena *arena,
                                  struct error *err)
{
    struct sql_session *session = job_session_new(new->submission->engine, new->submission->submitter.role_id);
    struct sql_error problem = {0};
    bool ok = topology_parse(new->submission->description, arena, &new->spec, &problem) &&
              check_names(session, &new->spec, &problem);
    sql_session_free(session);
    if (!ok)
        return error_set(err, problem.sqlstate[0] == '5' || problem.sqlstate[1] == '0' ? ST_UNAVAILABLE : ST_INVALID,
                         "%s%s%s", problem.context, problem.context[0] != 0 ? ": " : "", problem.message);
    if (new->spec.has_programs && data_refuse_in_project(data, "running programs on the nodes", err) != ST_OK)
        return ST_DENIED;
    if (new->spec.has_programs && !new->submission->may_run_programs)
        return error_set(
            err, ST_DENIED,
            "this node does not run programs: send the job to a node that was started with --job-programs");
    return job_check_files(new->submission->files, err);
}

enum status topology_submit(struct job_store *s, const struct topology_submission *submission, uint64_t *out_id)
{
    struct new_topology new = {.submission = submission, .task.kind = JOB_TOPOLOGY, .input = ""};
    struct arena arena = {0};
    enum status st = job_store_attach(s);
    if (st == ST_OK) st = check_topology(data_of(s->client.session), &new, &arena, &s->client.err);
    for (size_t i = 0; st == ST_OK && i < new.spec.stage_count; i++) {
        const struct stage_spec *stage = &new.spec.stages[i];
        if (stage->inputs != 0) continue;
        new.input = arena_printf(&arena, "%s%s%s", new.input, new.input[0] != 0 ? ", " : "",
                                 stage->table != NULL ? stage->table : arena_string(&arena, stage->stream.key));
    }
    if (st == ST_OK) {
        new.task.needs_programs = new.spec.has_programs;
        snprintf(new.task.database, sizeof new.task.database, "%s", new.spec.database);
        st = job_transact_rows(s, store_topology, &new);
    }
    *out_id = new.task.job;
    arena_deinit(&arena);
    return st;
}
