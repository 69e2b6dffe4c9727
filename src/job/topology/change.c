/* change.c - pauses, resumes and replaces a topology.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A change takes two transactions. The first takes the task from its node, which then ends its epoch even if a program hangs. The
 * second locks the description, and so comes after every epoch that will ever commit with the old one. If it fails, a node claims the
 * unchanged topology when the lease has run out. */
#include <inttypes.h>
#include <stdio.h>

#include "blob/rows.h"
#include "job/standing/progress.h"
#include "job/topology/submit_internal.h"

struct change {
    uint64_t id;
    uint64_t old_id;          /* the job that has the old state: the same, or a cancelled one */
    bool is_paused;           /* what a pause or a resume wants */
    struct new_topology *new; /* or NULL */
    bool is_needless;

    /* Of the transaction at hand. */
    struct arena arena;
    struct job job;
    struct standing_task task;
    struct stored_topology old;
    bool is_kept[TOPOLOGY_STAGES_MAX]; /* for each old stage: a new one continues it */
};

static enum status lock_job(struct job_store *s, struct change *change)
{
    struct error *err = &s->client.err;
    enum status st = job_get(s, change->id, DATA_UPDATE, &change->job);
    if (st != ST_OK) return st;
    if (change->job.kind != JOB_TOPOLOGY)
        return error_set(err, ST_INVALID, "job %" PRIu64 " is no topology, so it can't be paused, resumed or replaced",
                         change->id);
    if (change->job.state != JOB_RUNNING)
        return error_set(err, ST_EXISTS, "job %" PRIu64 " has been cancelled", change->id);
    st = standing_task_get(s, change->id, DATA_EXCLUSIVE, &change->task);
    if (st == ST_OK && change->new != NULL &&strcmp(change->new->stored.spec.database, change->task.database) != 0)
        return error_set(err, ST_INVALID, "a topology can't leave its database, \"%s\"", change->task.database);
    return st;
}

/* Another attempt makes the holder's next renewal fail. */
static enum status release_task(struct job_store *s, struct change *change, uint64_t free_after_ms)
{
    struct standing_task *task = &change->task;
    uint64_t now_ms = blob_wall_ms(&s->client);
    if (task->is_paused || standing_lease_is_long(task, now_ms))
        standing_progress_excuse_rest(&change->job.counters, now_ms);
    task->attempt++;
    task->node = 0;
    task->failing = false;
    task->is_paused = change->job.is_paused;
    task->ready_ms = now_ms + free_after_ms;
    change->job.error[0] = 0;
    enum status st = standing_task_put(s, task);
    return st == ST_OK ? job_put(s, &change->job) : st;
}

static enum status stop_holder(struct job_store *s, void *ctx)
{
    struct change *change = ctx;
    enum status st = lock_job(s, change);
    change->is_needless = change->new == NULL && change->job.is_paused == change->is_paused;
    return st == ST_OK && !change->is_needless ? release_task(s, change, STANDING_LEASE_MS) : st;
}

/* ---- replacing ---- */

static bool reads_the_same(const struct stage_spec *a, const struct stage_spec *b)
{
    if (a->role != b->role) return false;
    if (a->role == READS_STREAM)
        return bytes_equal(a->stream.key, b->stream.key) && bytes_equal(a->stream.table, b->stream.table);
    return a->role == READS_TABLE ? strcmp(a->table, b->table) == 0
                                  : a->role == READS_TOPIC && strcmp(a->topic, b->topic) == 0;
}

/* Finds the old stage that each new one continues, or -1. A source may have been renamed; other stages only keep their counters. */
static void match_stages(struct change *change, int out[TOPOLOGY_STAGES_MAX])
{
    const struct topology_spec *old = &change->old.spec, *new = &change->new->stored.spec;
    memset(change->is_kept, 0, sizeof change->is_kept);
    for (size_t n = 0; n < TOPOLOGY_STAGES_MAX; n++) out[n] = -1;
    for (int by_name = 1; by_name >= 0; by_name--)
        for (size_t n = 0; n < new->stage_count; n++)
            for (size_t o = 0; out[n] < 0 && o < old->stage_count; o++) {
                const struct stage_spec *was = &old->stages[o], *is = &new->stages[n];
                bool fits = is->inputs == 0 ? reads_the_same(was, is) : by_name && was->inputs != 0;
                if (change->is_kept[o] || !fits || (by_name && strcmp(was->name, is->name) != 0)) continue;
                change->is_kept[o] = true;
                out[n] = (int)o;
            }
}

static enum status carry_checkpoint(struct job_store *s, struct change *change, const int matches[TOPOLOGY_STAGES_MAX])
{
    const struct topology_spec *spec = &change->new->stored.spec;
    size_t old_count = change->old.spec.stage_count, count = spec->stage_count;
    struct checkpoint checkpoint = {0};
    struct data_value row;
    enum status st = job_row_get(s, topology_key(change->old_id, SPACE_CHECKPOINT), DATA_UPDATE, &row);
    if (st != ST_OK) return st;
    if (row.found &&
        (!checkpoint_decode(row.value, &change->arena, &checkpoint) || checkpoint.position_count != 2 * old_count))
        return job_row_corrupt(s);
    struct position *positions = ARENA_ARRAY(&change->arena, struct position, 2 * count);
    for (size_t i = 0; i < count; i++) {
        positions[i] = matches[i] < 0 ? spec->stages[i].after : change->old.spec.stages[matches[i]].after;
        if (matches[i] < 0 || !row.found) continue;
        positions[i] = checkpoint.positions[matches[i]];
        positions[count + i] = checkpoint.positions[old_count + (size_t)matches[i]];
    }
    checkpoint.number++;
    checkpoint.positions = positions;
    checkpoint.position_count = 2 * count;
    buf_clear(&s->value);
    checkpoint_encode(&checkpoint, &s->value);
    return job_row_put(s, topology_key(change->id, SPACE_CHECKPOINT), buf_view(&s->value));
}

static enum status copy_row(struct job_store *s, void *ctx, const struct data_row *row)
{
    const struct change *change = ctx;
    struct job_key prefix = job_key_of_job(JOB_ROW_STATE, change->id);
    buf_clear(&s->value);
    buf_put_bytes(&s->value, row->key);
    memcpy(s->value.p, prefix.bytes, prefix.length);
    return data_put(s->client.session, s->table, buf_view(&s->value), row->value, &s->client.err);
}

static enum status copy_source(struct job_store *s, struct change *change, size_t index)
{
    const struct new_topology *new = change->new;
    uint16_t space = new->stored.spaces[index];
    enum status st = job_row_scan(s, topology_key(change->old_id, space), copy_row, change);
    return st == ST_OK && new->stored.spec.stages[index].role == READS_TOPIC
               ? topic_stage_renew_hold(s, change->id, space, &new->first[index].topic)
               : st;
}

static enum status carry_source(struct job_store *s, struct change *change, size_t index, int match)
{
    struct stored_topology *stored = &change->new->stored;
    const struct stage_spec *stage = &stored->spec.stages[index];
    if (match >= 0) {
        stored->spaces[index] = change->old.spaces[match];
        if (stage->start_json.n != 0 && !bytes_equal(stage->start_json, change->old.spec.stages[match].start_json))
            new_topology_warn(change->new,
                              arena_printf(&change->arena,
                                           "stage '%s' keeps its position: a start counts only for a new source",
                                           stage->name));
        return change->old_id != change->id ? copy_source(s, change, index) : ST_OK;
    }
    for (size_t i = 0; i < change->old.spec.stage_count; i++) {
        const struct stage_spec *removed = &change->old.spec.stages[i];
        if (change->is_kept[i] || strcmp(removed->name, stage->name) != 0) continue;
        new_topology_warn(change->new,
                          arena_printf(&change->arena, "stage '%s' has another source now, and reads it from its start",
                                       stage->name));
    }
    if (stored->next_space == SPACE_CHECKPOINT)
        return error_set(&s->client.err, ST_TOO_LARGE, "a topology can have %d sources in its life", SPACE_CHECKPOINT);
    stored->spaces[index] = stored->next_space++;
    return stage->role == READS_TOPIC
               ? topic_stage_store_start(s, change->id, stored->spaces[index], &change->new->first[index])
               : ST_OK;
}

static enum status carry_positions(struct job_store *s, struct change *change)
{
    struct new_topology *new = change->new;
    const struct topology_spec *spec = &new->stored.spec;
    int matches[TOPOLOGY_STAGES_MAX];
    match_stages(change, matches);
    buf_clear(new->submission->warnings);
    new->stored.next_space = change->old.next_space;
    enum status st = carry_checkpoint(s, change, matches);
    for (size_t i = 0; st == ST_OK && i < spec->stage_count; i++)
        if (spec->stages[i].inputs == 0) st = carry_source(s, change, i, matches[i]);
    return st;
}

enum status topology_continue(struct job_store *s, uint64_t old_id, const struct stored_topology *old, uint64_t id,
                              struct new_topology *new)
{
    struct change change = {id, old_id, .new = new, .old = *old};
    new->stored.revision = old->revision + 1; /* so that its spaces are stored */
    enum status st = carry_positions(s, &change);
    arena_deinit(&change.arena);
    return st;
}

static enum status carry_state(struct job_store *s, struct change *change)
{
    const struct new_topology *new = change->new;
    const struct topology_spec *spec = &new->stored.spec;
    enum status st = carry_positions(s, change);
    change->task.needs_programs = spec->has_programs;
    change->job.role_id = new->submission->submitter.role_id;
    change->job.by_node = new->submission->submitter.is_node;
    snprintf(change->job.spec.input, sizeof change->job.spec.input, "%s", new->input);
    snprintf(change->job.spec.output, sizeof change->job.spec.output, "%s", spec->name);
    return st == ST_OK ? job_row_put(s, job_key_of_job(JOB_ROW_FILES, change->id), new->submission->files) : st;
}

/* What this leaves after a failure goes with the rest of the job's state. */
static void delete_removed_sources(struct job_store *s, const struct change *change)
{
    for (size_t i = 0; i < change->old.spec.stage_count; i++) {
        if (change->is_kept[i] || change->old.spec.stages[i].inputs != 0) continue;
        struct job_key prefix = topology_key(change->id, change->old.spaces[i]);
        struct buf end = {0};
        (void)data_delete_range(s->client.session, s->table,
                                blob_prefix_range(bytes_of(prefix.bytes, prefix.length), &end), &s->client.err);
        buf_deinit(&end);
    }
}

/* ---- all changes ---- */

/* The description is locked first. The old holder must be able to lock the job meanwhile, to learn that it has lost it. */
static enum status store_change(struct job_store *s, void *ctx)
{
    struct change *change = ctx;
    struct stored_topology *stored = change->new != NULL ? &change->new->stored : &change->old;
    struct data_value row;
    struct sql_error problem;
    arena_reset(&change->arena);
    enum status st = job_row_get(s, topology_key(change->id, SPACE_DESCRIPTION), DATA_EXCLUSIVE, &row);
    bool is_read = st == ST_OK && row.found &&
                   stored_topology_decode(row.value, &change->arena, &change->old, &problem);
    if (st == ST_OK) st = lock_job(s, change);
    if (st != ST_OK) return st;
    if (!is_read) return job_row_corrupt(s);
    if (change->new != NULL) st = carry_state(s, change);
    else change->job.is_paused = change->is_paused;
    stored->revision = change->old.revision + 1;
    stored->is_paused = change->job.is_paused;
    if (st == ST_OK) st = stored_topology_put(s, change->id, stored);
    return st == ST_OK ? release_task(s, change, 0) : st;
}

static enum status make_change(struct job_store *s, struct change *change)
{
    enum status st = job_store_attach(s);
    if (st == ST_OK && change->new != NULL) st = new_topology_check(s, change->new);
    if (st == ST_OK) st = job_transact_rows(s, stop_holder, change);
    if (st == ST_OK && !change->is_needless) st = job_transact_rows(s, store_change, change);
    if (st == ST_OK && change->new != NULL) delete_removed_sources(s, change);
    arena_deinit(&change->arena);
    return st;
}

enum status topology_set_paused(struct job_store *s, uint64_t id, bool is_paused)
{
    return make_change(s, &(struct change){id, id, is_paused});
}

enum status topology_replace(struct job_store *s, uint64_t id, const struct topology_submission *submission)
{
    struct new_topology new = {submission};
    enum status st = make_change(s, &(struct change){id, id, .new = &new});
    arena_deinit(&new.arena);
    return st;
}
