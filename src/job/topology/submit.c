/* submit.c - checks a topology and stores it as a job.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/submit.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/cluster_version.h"
#include "data/projects.h"
#include "job/topology/submit_internal.h"
#include "router/gate/gate.h"
#include "sql/catalog/object.h"
#include "sql/catalog/txn/txn.h"

static bool check_stream(struct sql_session *session, struct stream_name name, struct sql_error *err)
{
    struct stream_reader reader = {.runtime = &sql_session_txn(session)->runtime, .name = name};
    bool ok = stream_read_page(&reader, 1, err);
    stream_reader_deinit(&reader);
    return ok;
}

/* Topics are created last, so that a description that is refused for another reason leaves none behind. */
static bool check_names(struct sql_session *session, struct new_topology *new, struct sql_error *err)
{
    const struct topology_spec *spec = &new->stored.spec;
    struct sql_txn *txn = sql_session_txn(session);
    if (!job_session_start(session, spec->database, err) || !topology_prepare_statements(session, spec, err) ||
        !job_session_begin(session, err) || !check_stream(session, spec->dead_letters, err))
        return false;
    new->first = ARENA_ARRAY(&new->arena, struct first_offsets, spec->stage_count);
    for (size_t i = 0; i < spec->stage_count; i++) {
        const struct stage_spec *stage = &spec->stages[i];
        const struct relation *table = NULL;
        if ((stage->table != NULL && !job_session_find_table(session, stage->table, &table, err)) ||
            (stage->stream.key.n != 0 && !check_stream(session, stage->stream, err)) ||
            (stage->role == READS_TOPIC && !topic_stage_find_start(txn, stage, &new->arena, &new->first[i], err)))
            return topology_blame(stage, err);
        object_unref(table);
    }
    for (const struct stage_spec *stage = spec->stages; stage < spec->stages + spec->stage_count; stage++)
        if (stage->role == WRITES_TOPIC && !topic_stage_prepare(txn, stage, err)) return topology_blame(stage, err);
    return true;
}

static enum status refuse(const struct sql_error *problem, struct error *err)
{
    bool may_pass = (problem->sqlstate[0] == '5' && problem->sqlstate[1] != '5') || problem->sqlstate[1] == '0';
    return error_set(err, may_pass ? ST_UNAVAILABLE : ST_INVALID, "%s%s%s", problem->context,
                     problem->context[0] != 0 ? ": " : "", problem->message);
}

static enum status check_allowed(struct data *data, const struct new_topology *new, struct error *err)
{
    const struct topology_spec *spec = &new->stored.spec;
    if (spec->has_programs && data_refuse_in_project(data, "running programs on the nodes", err) != ST_OK)
        return ST_DENIED;
    if (spec->has_programs && !new->submission->may_run_programs)
        return error_set(
            err, ST_DENIED,
            "this node does not run programs: send the job to a node that was started with --job-programs");
    if (spec->has_on_lost_input)
        return gate_require_version(data_gate(data), FEATURE_KEPT_POSITIONS, "a topology with 'on_lost_input'", err);
    return ST_OK;
}

enum status new_topology_check(struct job_store *s, struct new_topology *new)
{
    const struct topology_submission *submission = new->submission;
    struct error *err = &s->client.err;
    struct sql_error problem = {0};
    if (!stored_topology_parse(submission->description, &new->arena, &new->stored, &problem))
        return refuse(&problem, err);
    enum status st = check_allowed(data_of(s->client.session), new, err);
    if (st == ST_OK) st = job_check_files(submission->files, err);
    if (st != ST_OK) return st;
    new->input = "";
    for (size_t i = 0; i < new->stored.spec.stage_count; i++) {
        const struct stage_spec *stage = &new->stored.spec.stages[i];
        if (stage->inputs != 0) continue;
        new->input = arena_printf(&new->arena, "%s%s%s", new->input, new->input[0] != 0 ? ", " : "",
                                  stage_object_name(stage, &new->arena));
    }
    struct sql_session *session = job_session_new(submission->engine, submission->submitter.role_id);
    bool ok = check_names(session, new, &problem);
    sql_session_free(session);
    return ok ? ST_OK : refuse(&problem, err);
}

void new_topology_warn(const struct new_topology *new, const char *text)
{
    buf_put(new->submission->warnings, text, strlen(text) + 1);
}

enum status stored_topology_put(struct job_store *s, uint64_t id, const struct stored_topology *stored)
{
    buf_clear(&s->value);
    stored_topology_encode(stored, &s->value);
    return job_row_put(s, topology_key(id, SPACE_DESCRIPTION), buf_view(&s->value));
}

/* ---- a new job ---- */

struct start {
    struct new_topology new;
    struct standing_task task;
    uint64_t predecessor; /* the cancelled job that it continues; 0: none */
};

static enum status store_starts(struct job_store *s, uint64_t id, const struct new_topology *new)
{
    const struct topology_spec *spec = &new->stored.spec;
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < spec->stage_count; i++)
        if (spec->stages[i].role == READS_TOPIC)
            st = topic_stage_store_start(s, id, new->stored.spaces[i], &new->first[i]);
    return st;
}

static enum status store_topology(struct job_store *s, void *ctx)
{
    struct start *start = ctx;
    struct new_topology *new = &start->new;
    struct stored_topology old;
    buf_clear(new->submission->warnings);
    enum status st = topology_find_predecessor(s, new, &start->predecessor, &old);
    if (st == ST_OK)
        st = standing_job_add(s, &start->task, new->submission->submitter, new->input, new->stored.spec.name);
    if (st != ST_OK) return st;
    uint64_t id = start->task.job;
    st = start->predecessor != 0 ? topology_continue(s, start->predecessor, &old, id, new) : store_starts(s, id, new);
    if (st == ST_OK && start->predecessor != 0) st = topology_release(s, start->predecessor);
    if (st == ST_OK) st = stored_topology_put(s, id, &new->stored);
    return st == ST_OK ? job_row_put(s, job_key_of_job(JOB_ROW_FILES, id), new->submission->files) : st;
}

static void end_predecessor(struct job_store *s, struct start *start)
{
    (void)standing_delete_state(s, start->predecessor);
    new_topology_warn(&start->new,
                      arena_printf(&start->new.arena,
                                   "topology '%s' continues from the position of job %" PRIu64 ". To read its sources "
                                   "again, cancel it, and use cairn job forget before you run it",
                                   start->new.stored.spec.name, start->predecessor));
}

enum status topology_submit(struct job_store *s, const struct topology_submission *submission, uint64_t *out_id)
{
    struct start start = {.new.submission = submission, .task.kind = JOB_TOPOLOGY};
    enum status st = job_store_attach(s);
    if (st == ST_OK) st = new_topology_check(s, &start.new);
    if (st == ST_OK) {
        start.task.needs_programs = start.new.stored.spec.has_programs;
        snprintf(start.task.database, sizeof start.task.database, "%s", start.new.stored.spec.database);
        st = job_transact_rows(s, store_topology, &start);
    }
    if (st == ST_OK && start.predecessor != 0) end_predecessor(s, &start);
    *out_id = start.task.job;
    arena_deinit(&start.new.arena);
    return st;
}
