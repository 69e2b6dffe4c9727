/* cancelled.c - keeps the position of a cancelled topology for the next one of its name, or discards it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A cancelled topology is in one of three states:
 *
 *   kept       Its description is stored, and so is its position. The next topology of that name and database continues from there.
 *   released   Another job has continued it, or the position is not wanted. The job has the counter RELEASED.
 *   lost       Neither: it was cancelled before the cluster had FEATURE_KEPT_POSITIONS. Its name is refused until it is released.
 *
 * Every change of state locks the description, and so comes after the last epoch. The rest of the state means nothing without the
 * description, and is deleted after it. */
#include <inttypes.h>

#include "blob/rows.h"
#include "job/standing/progress.h"
#include "job/topology/submit_internal.h"
#include "router/gate/gate.h"

#define RELEASED "position_released"

/* ST_NOT_FOUND if it is not stored. */
static enum status get_description(struct job_store *s, uint64_t id, enum data_lock lock, struct arena *arena,
                                   struct stored_topology *out)
{
    struct data_value row;
    enum status st = job_row_get(s, topology_key(id, SPACE_DESCRIPTION), lock, &row);
    if (st != ST_OK) return st;
    if (!row.found) return error_set(&s->client.err, ST_NOT_FOUND, "job %" PRIu64 " has no position", id);
    return stored_topology_decode(row.value, arena, out, &(struct sql_error){0}) ? ST_OK : job_row_corrupt(s);
}

enum status topology_release(struct job_store *s, uint64_t id)
{
    struct job job;
    struct data_value description;
    enum status st = job_get(s, id, DATA_NO_LOCK, &job);
    if (st != ST_OK) return st;
    if (job.kind != JOB_TOPOLOGY)
        return error_set(&s->client.err, ST_INVALID, "job %" PRIu64 " is no topology, so it has no position", id);
    if (job.state == JOB_RUNNING)
        return error_set(&s->client.err, ST_EXISTS, "job %" PRIu64 " must be cancelled first", id);
    st = job_row_get(s, topology_key(id, SPACE_DESCRIPTION), DATA_EXCLUSIVE, &description);
    if (st == ST_OK) st = job_get(s, id, DATA_UPDATE, &job);
    if (st != ST_OK || standing_counter(&job.counters, RELEASED) != 0) return st;
    job.counters.count = MIN(job.counters.count, (size_t)JOB_COUNTERS_MAX - 1);
    job_count(&job.counters, RELEASED, 1);
    st = job_row_delete(s, topology_key(id, SPACE_DESCRIPTION));
    return st == ST_OK ? job_put(s, &job) : st;
}

static enum status release_body(struct job_store *s, void *id) { return topology_release(s, *(uint64_t *)id); }

enum status topology_forget(struct job_store *s, uint64_t id)
{
    enum status st = job_transact_rows(s, release_body, &id);
    return st == ST_OK ? standing_delete_state(s, id) : st;
}

/* ---- keeping ---- */

/* The changed description fences a former holder. */
static enum status keep_body(struct job_store *s, void *ctx)
{
    uint64_t id = *(uint64_t *)ctx;
    struct arena arena = {0};
    struct stored_topology stored = {0};
    enum status st = get_description(s, id, DATA_EXCLUSIVE, &arena, &stored);
    for (size_t i = 0; st == ST_OK && i < stored.spec.stage_count; i++)
        if (stored.spec.stages[i].role == READS_TOPIC) st = topic_stage_end_hold(s, id, stored.spaces[i]);
    stored.revision++;
    stored.is_paused = true;
    if (st == ST_OK) st = stored_topology_put(s, id, &stored);
    arena_deinit(&arena);
    return st;
}

/* A topology finishes by itself only when its database is dropped, and with it the results that the position stood for. */
enum status topology_retire(struct job_store *s, uint64_t id, bool has_finished)
{
    enum status st = ST_NOT_FOUND;
    if (has_finished) st = topology_forget(s, id);
    else if (gate_cluster_version(data_gate(data_of(s->client.session))) >= FEATURE_KEPT_POSITIONS)
        st = job_transact_rows(s, keep_body, &id);
    return st == ST_NOT_FOUND ? standing_delete_state(s, id) : st;
}

/* ---- the next topology of the name ---- */

struct search {
    struct new_topology *new;
    uint64_t kept, lost; /* jobs; 0: none */
};

static enum status consider_job(struct job_store *s, void *ctx, const struct data_row *row)
{
    struct search *search = ctx;
    const struct topology_spec *spec = &search->new->stored.spec;
    struct stored_topology stored = {0};
    struct arena arena = {0};
    struct job job;
    if (!job_decode(row->value, &job)) return job_row_corrupt(s);
    if (job.kind != JOB_TOPOLOGY || strcmp(job.spec.output, spec->name) != 0) return ST_OK;
    enum status st = get_description(s, job.id, DATA_NO_LOCK, &arena, &stored);
    bool is_namesake = st == ST_OK && strcmp(stored.spec.database, spec->database) == 0;
    arena_deinit(&arena);
    search->lost = st == ST_NOT_FOUND && standing_counter(&job.counters, RELEASED) == 0 ? job.id : 0;
    if (!is_namesake) return st == ST_NOT_FOUND ? ST_OK : st;
    search->kept = job.id;
    if (job.state != JOB_RUNNING) return ST_OK;
    return error_set(&s->client.err, ST_EXISTS,
                     "topology '%s' already exists as job %" PRIu64
                     ", and a second one would process its records twice: "
                     "use cairn job replace or resume, or another name",
                     spec->name, job.id);
}

/* An older node may be deleting the state that a description belongs to, so no position counts as kept until all are upgraded. */
enum status topology_find_predecessor(struct job_store *s, struct new_topology *new, uint64_t *out_id,
                                      struct stored_topology *out)
{
    struct search search = {new};
    struct data_value unused;
    /* No job has the id 0. This lock orders the submissions of topologies. */
    enum status st = job_row_get(s, topology_key(0, SPACE_DESCRIPTION), DATA_EXCLUSIVE, &unused);
    if (st == ST_OK) st = job_row_scan(s, job_key_of_kind(JOB_ROW_JOB), consider_job, &search);
    if (st != ST_OK) return st;
    if (search.lost == 0 && gate_cluster_version(data_gate(data_of(s->client.session))) < FEATURE_KEPT_POSITIONS)
        search.lost = search.kept;
    if (search.lost != 0)
        return error_set(&s->client.err, ST_EXISTS,
                         "topology '%s' has run before as job %" PRIu64 ", whose position was not kept. To read its "
                         "sources from the start in its description, first run: cairn job forget %" PRIu64,
                         new->stored.spec.name, search.lost, search.lost);
    st = search.kept != 0 ? get_description(s, search.kept, DATA_EXCLUSIVE, &new->arena, out) : ST_NOT_FOUND;
    *out_id = st == ST_OK ? search.kept : 0;
    return st == ST_NOT_FOUND ? ST_OK : st;
}
