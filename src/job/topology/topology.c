/* topology.c - runs the epochs of a topology.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An epoch takes batches of records from the sources, and passes each through the whole graph before it takes the next. It
 * then commits the sources' positions, in the transaction in which its SQL stages have run. So a record is read again unless
 * every stage has dealt with it and with all that came of it. */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "data/changes/wakeup.h"
#include "job/standing/progress.h"
#include "job/topology/topology_internal.h"
#include "model/catalog/catalog_access.h"
#include "router/gate/gate.h"
#include "sql/catalog/object.h"
#include "sql/catalog/txn/txn.h"
#include "sql/continuous/readers/table_feed.h"
#include "sql/continuous/rest.h"

#define SPACING_NS (100 * NS_PER_MS) /* between epochs, unless there is a backlog */

static bool pass_on(struct topology *topology, size_t from, struct records records);

static struct position *counters_of(const struct topology *topology, size_t stage)
{
    return &topology->checkpoint.positions[topology->spec.stage_count + stage];
}

bool topology_blame(const struct stage_spec *stage, struct sql_error *err)
{
    snprintf(err->context, sizeof err->context, "stage '%s'", stage->name);
    return false;
}

static void add_text(struct jsonb_writer *writer, const char *name, struct bytes text)
{
    jsonb_member(writer, bytes_str(name));
    jsonb_put_string(writer, text);
}

bool topology_give_up(struct topology *topology, size_t stage, struct bytes record, const char *why,
                      const char *error_output)
{
    const char *name = topology->spec.stages[stage].name;
    struct arena arena = {0};
    struct sql_context context = job_session_context(topology->session, &arena, topology->err);
    struct jsonb_writer writer = {0};
    struct buf text = {0};
    struct value letter;
    bool ok = jsonb_format(&context, record, &text);
    struct jsonb_container object = jsonb_open(&writer, JSON_KIND_OBJECT);
    add_text(&writer, "stage", bytes_str(name));
    add_text(&writer, "error", bytes_str(why));
    add_text(&writer, "record", buf_view(&text));
    jsonb_close(&writer, object);
    ok = jsonb_finish(&context, ok, &writer, &letter) &&
         stream_append(sql_session_txn(topology->session), topology->spec.dead_letters,
                       (struct bytes[]){value_view(letter)}, 1, topology->err);
    if (ok)
        standing_log(topology->run, arena_printf(&arena, "stage '%s' gave up a record: %s", name, why), error_output);
    counters_of(topology, stage)->minor++;
    buf_deinit(&text);
    arena_deinit(&arena);
    return ok;
}

/* ---- stages that take records ---- */

bool topology_prepare_statements(struct sql_session *session, const struct topology_spec *spec, struct sql_error *err)
{
    for (const struct stage_spec *stage = spec->stages; stage < spec->stages + spec->stage_count; stage++)
        if (stage->role == RUNS_SQL &&
            !job_session_prepare(session, stage->name, stage->sql, stage->columns, stage->column_count, err))
            return topology_blame(stage, err);
    return true;
}

/* Violations of cardinality, of data types and of constraints, and values that are too large. */
static bool comes_of_a_record(const struct sql_error *err)
{
    return (err->sqlstate[0] == '2' && err->sqlstate[1] >= '1' && err->sqlstate[1] <= '3') ||
           strncmp(err->sqlstate, "54", 2) == 0;
}

/* A batch that fails is halved until the records that are to blame stand alone. */
static bool run_statement(struct topology *topology, size_t stage, struct records input, struct arena *arena,
                          struct records *out)
{
    const struct stage_spec *spec = &topology->spec.stages[stage];
    struct arena_mark mark = arena_mark(arena);
    struct records before = *out;
    if (job_session_execute(topology->session, spec->name, input, arena, out, topology->err)) return true;
    if (!comes_of_a_record(topology->err)) return topology_blame(spec, topology->err);
    *out = before;
    arena_release(arena, mark);
    if (input.count == 1)
        return topology_give_up(topology, stage, input.items[0], arena_strdup(arena, topology->err->message), "");
    size_t half = input.count / 2;
    return run_statement(topology, stage, (struct records){input.items, half}, arena, out) &&
           run_statement(topology, stage, (struct records){input.items + half, input.count - half}, arena, out);
}

static bool write_stream(struct topology *topology, size_t stage, struct records input, struct arena *arena)
{
    const struct stage_spec *spec = &topology->spec.stages[stage];
    struct records entries = {0};
    for (size_t i = 0; i < input.count; i++) {
        if (jsonb_count(input.items[i]) != 0) records_add(&entries, arena, input.items[i]);
        else if (!topology_give_up(topology, stage, input.items[i], "an entry of a stream needs at least one field",
                                   ""))
            return false;
    }
    return stream_append(sql_session_txn(topology->session), spec->stream, entries.items, entries.count,
                         topology->err) ||
           topology_blame(spec, topology->err);
}

static bool run_stage(struct topology *topology, size_t stage, struct records input)
{
    enum stage_role role = topology->spec.stages[stage].role;
    struct arena arena = {0};
    struct records output = {0};
    counters_of(topology, stage)->major += input.count;
    bool ok = role == RUNS_SQL       ? run_statement(topology, stage, input, &arena, &output)
              : role == RUNS_PROGRAM ? program_stage_run(topology, stage, input, &arena, &output)
              : role == WRITES_TOPIC ? topic_stage_write(topology, stage, input)
                                     : write_stream(topology, stage, input, &arena);
    ok = ok && pass_on(topology, stage, output);
    arena_deinit(&arena);
    return ok;
}

static bool pass_on(struct topology *topology, size_t from, struct records records)
{
    for (size_t first = 0; first < records.count; first += BATCH_RECORDS) {
        struct records batch = {records.items + first, MIN(records.count - first, (size_t)BATCH_RECORDS)};
        for (size_t stage = from + 1; stage < topology->spec.stage_count; stage++)
            if ((topology->spec.stages[stage].inputs >> from & 1) != 0 && !run_stage(topology, stage, batch))
                return false;
    }
    return true;
}

/* ---- sources ---- */

bool topology_send_batch(struct source_batch *batch)
{
    counters_of(batch->topology, batch->stage)->major += batch->records.count;
    batch->topology->checkpoint.input_rows += batch->records.count;
    bool ok = pass_on(batch->topology, batch->stage, batch->records);
    batch->records = (struct records){0};
    arena_reset(&batch->arena);
    return ok;
}

/* A first epoch that misses records is the same as one that begins a moment later. */
#define LOSS_HINT "To go on without them, replace it by one that has \"on_lost_input\": \"warn\"."

bool topology_note_missed(struct source_batch *batch, uint64_t count)
{
    struct topology *topology = batch->topology;
    topology->checkpoint.skipped_rows += count;
    if (count == 0 || topology->checkpoint.number == 0 || topology->spec.accepts_loss) return true;
    sql_error_set(topology->err, "55000", "\"%s\" has lost records before the topology read them: %" PRIu64,
                  stage_object_name(&topology->spec.stages[batch->stage], &batch->arena), count);
    return sql_hint(topology->err, LOSS_HINT);
}

static bool note_deletion(struct source_batch *batch)
{
    struct topology *topology = batch->topology;
    if (topology->spec.accepts_loss) return true;
    sql_error_set(topology->err, "55000", "\"%s\" was deleted, perhaps with records that the topology had not read",
                  stage_object_name(&topology->spec.stages[batch->stage], &batch->arena));
    return sql_hint(topology->err, LOSS_HINT);
}

static bool add_entry(struct source_batch *batch, struct stream_entry *entry)
{
    struct jsonb_writer writer = {0};
    struct jsonb_container object = jsonb_open(&writer, JSON_KIND_OBJECT);
    struct value record;
    bool is_text = true;
    for (size_t i = 0; i < entry->field_count; i++) {
        struct bytes name = stream_next_field(&entry->fields), value = stream_next_field(&entry->fields);
        if (!sql_check_utf8(name, batch->context.error) || !sql_check_utf8(value, batch->context.error)) {
            is_text = false;
            continue;
        }
        jsonb_member(&writer, name);
        jsonb_put_string(&writer, value);
    }
    add_text(&writer, "_id", entry->id);
    jsonb_close(&writer, object);
    if (!jsonb_finish(&batch->context, true, &writer, &record)) return false;
    if (is_text) records_add(&batch->records, &batch->arena, value_view(record));
    batch->topology->checkpoint.input_rows += !is_text;
    return is_text || topology_give_up(batch->topology, batch->stage, value_view(record),
                                       "a field of the entry is not UTF-8 text, and is left out here", "");
}

static bool read_stream(struct source_batch *batch)
{
    struct topology *topology = batch->topology;
    struct position *position = &topology->checkpoint.positions[batch->stage];
    struct stream_reader reader = {&sql_session_txn(topology->session)->runtime,
                                   topology->spec.stages[batch->stage].stream, .position = *position};
    struct stream_entry entry;
    uint64_t deadline_ns = sql_txn_clock_ns(sql_session_txn(topology->session)) + READING_NS;
    uint64_t missed;
    bool ok = stream_resume(&reader, &topology->state, topology->spaces[batch->stage], &missed) &&
              topology_note_missed(batch, missed) && (!reader.was_deleted || note_deletion(batch));
    do {
        ok = ok && stream_read_page(&reader, BATCH_RECORDS, topology->err) &&
             topology_note_missed(batch, reader.missed_before_page);
        while (ok && stream_next_entry(&reader, &entry)) ok = add_entry(batch, &entry);
        ok = ok && topology_send_batch(batch);
    } while (ok && !reader.at_end && sql_txn_clock_ns(sql_session_txn(topology->session)) < deadline_ns);
    *position = reader.position;
    if (!reader.at_end) {
        topology->has_backlog = true;
        topology->checkpoint.complete_ms = MIN(topology->checkpoint.complete_ms, position->major);
    }
    ok = ok && stream_suspend(&reader, &topology->state, topology->spaces[batch->stage]);
    stream_reader_deinit(&reader);
    return ok;
}

static bool make_image(void *ctx, const struct value *row, struct buf *out)
{
    struct source_batch *batch = ctx;
    struct arena_mark mark = arena_mark(&batch->arena);
    struct bytes record;
    record_begin(&batch->writer, &batch->context);
    for (size_t c = 0; c < batch->table->column_count; c++)
        record_add(&batch->writer, batch->table->columns[c].name, batch->table->columns[c].type, row[c]);
    if (!record_end(&batch->writer, &record)) return false;
    buf_put_bytes(out, record);
    arena_release(&batch->arena, mark);
    return true;
}

static bool add_change(void *ctx, struct bytes image, int64_t weight)
{
    struct source_batch *batch = ctx;
    struct jsonb_writer writer = {0};
    struct jsonb_container object = jsonb_open(&writer, JSON_KIND_OBJECT);
    struct value record;
    for (size_t i = 0; i < jsonb_count(image); i++) {
        jsonb_member(&writer, jsonb_key_at(image, i));
        jsonb_put_node(&writer, jsonb_at(image, i));
    }
    add_text(&writer, "_change", weight > 0 ? BYTES_LIT("insert") : BYTES_LIT("delete"));
    jsonb_close(&writer, object);
    if (!jsonb_finish(&batch->context, true, &writer, &record)) return false;
    records_add(&batch->records, &batch->arena, value_view(record));
    return (batch->records.count < BATCH_RECORDS && batch->arena.bytes < BATCH_BYTES) || topology_send_batch(batch);
}

static bool read_table(struct source_batch *batch)
{
    struct topology *topology = batch->topology;
    if (!job_session_find_table(topology->session, topology->spec.stages[batch->stage].table, &batch->table,
                                topology->err))
        return false;
    struct table_feed feed = {
        &topology->state, topology->spaces[batch->stage], batch->table, NULL, make_image, add_change, batch};
    bool ok = table_feed_read_in_order(&feed, &topology->checkpoint.positions[batch->stage]) &&
              topology_send_batch(batch);
    object_unref(batch->table);
    return ok;
}

static bool read_source(struct topology *topology, size_t stage)
{
    enum stage_role role = topology->spec.stages[stage].role;
    struct source_batch batch = {.topology = topology, .stage = stage};
    batch.context = job_session_context(topology->session, &batch.arena, topology->err);
    bool ok = role == READS_STREAM  ? read_stream(&batch)
              : role == READS_TOPIC ? topic_stage_read(&batch)
                                    : role != READS_TABLE || read_table(&batch);
    arena_deinit(&batch.arena);
    return ok || (topology->err->context[0] == 0 && topology_blame(&topology->spec.stages[stage], topology->err));
}

/* ---- epochs ---- */

/* In a transaction of its own, because it holds up the table's writers. */
static bool follow_tables(struct topology *topology)
{
    for (size_t i = 0; i < topology->spec.stage_count; i++) {
        const struct stage_spec *stage = &topology->spec.stages[i];
        const struct relation *table = NULL;
        if (stage->role != READS_TABLE) continue;
        bool ok = job_session_begin(topology->session, topology->err) &&
                  job_session_find_table(topology->session, stage->table, &table, topology->err) &&
                  table_feed_enable(sql_session_txn(topology->session), table, topology->err) &&
                  job_session_commit(topology->session, topology->err);
        object_unref(table);
        if (!ok) return topology_blame(stage, topology->err);
    }
    return true;
}

/* The description is deleted with the job's state. Its lock keeps a former holder from writing state after that, and
 * from running an epoch of a topology that has been paused or replaced since it was loaded. */
static bool lock_description(struct topology *topology, struct bytes *out)
{
    struct buf key = {0};
    state_key_begin(&topology->state, SPACE_DESCRIPTION, &key);
    bool ok = state_lock(&topology->state, buf_view(&key), DATA_KEY_SHARE, out);
    buf_deinit(&key);
    if (!ok || out->p == NULL) return ok && sql_fail(topology->err, "57014", "the job has ended");
    return topology->stored.n == 0 || bytes_equal(*out, topology->stored) ||
           sql_fail(topology->err, "57014", "the topology has been changed");
}

static bool load_checkpoint(struct topology *topology, struct arena *arena)
{
    struct checkpoint *checkpoint = &topology->checkpoint;
    size_t count = topology->spec.stage_count;
    if (!checkpoint_read(&topology->state, DATA_UPDATE, arena, checkpoint)) return false;
    if (checkpoint->number != 0) return checkpoint->position_count == 2 * count || state_corrupt(&topology->state);
    checkpoint->position_count = 2 * count;
    checkpoint->positions = ARENA_ARRAY(arena, struct position, 2 * count);
    for (size_t i = 0; i < count; i++) checkpoint->positions[i] = topology->spec.stages[i].after;
    return true;
}

static void publish_counters(const struct topology *topology, uint64_t now_ms)
{
    struct job_counters *counters = &topology->run->counters;
    char name[JOB_COUNTER_NAME_BYTES];
    counters->count = 0;
    standing_progress_count(counters, (struct standing_progress){topology->checkpoint.complete_ms}, now_ms);
    if (topology->checkpoint.skipped_rows != 0)
        job_count(counters, "missed_entries", (int64_t)topology->checkpoint.skipped_rows);
    for (size_t i = 0; i < topology->spec.stage_count; i++) {
        snprintf(name, sizeof name, "%s.records", topology->spec.stages[i].name);
        job_count(counters, name, (int64_t)counters_of(topology, i)->major);
        size_t nodes = topology->spec.stages[i].role == RUNS_PROGRAM
                           ? MIN(topology->spec.stages[i].parallelism, topology_places(topology))
                           : 1;
        snprintf(name, sizeof name, "%s.nodes", topology->spec.stages[i].name);
        if (nodes > 1) job_count(counters, name, (int64_t)nodes);
        snprintf(name, sizeof name, "%s.unread", topology->spec.stages[i].name);
        if (topology->unread[i] != 0) job_count(counters, name, (int64_t)topology->unread[i]);
        snprintf(name, sizeof name, "%s.dead_letters", topology->spec.stages[i].name);
        if (counters_of(topology, i)->minor != 0) job_count(counters, name, (int64_t)counters_of(topology, i)->minor);
    }
}

static bool run_epoch(struct topology *topology, struct arena *arena, struct standing_step *out)
{
    struct checkpoint *checkpoint = &topology->checkpoint;
    struct env *env = topology->env;
    struct bytes description;
    size_t places_before = topology_places(topology);
    if (!job_session_begin(topology->session, topology->err) || !topology_place_programs(topology) ||
        !lock_description(topology, &description) || !load_checkpoint(topology, arena))
        return false;
    uint64_t rows_before = checkpoint->input_rows, began_ms = checkpoint->complete_ms = env_wall_ms(env);
    uint64_t missed_before = checkpoint->skipped_rows;
    topology->has_backlog = topology->has_moved = false;
    rest_await_schema(topology->state.txn, topology->state.wakeup);
    for (size_t i = 0; i < topology->spec.stage_count; i++)
        if (!read_source(topology, i)) return false;
    if (!topic_stages_flush(topology)) return false;
    uint64_t missed = checkpoint->skipped_rows - missed_before;
    out->is_quiet = checkpoint->input_rows == rows_before && missed == 0 && !topology->has_moved &&
                    topology_places(topology) == places_before;
    if (!out->is_quiet || began_ms - checkpoint->written_ms >= IDLE_CHECKPOINT_MS) {
        out->rests = out->is_quiet && !topology->has_backlog && wakeup_may_rest(topology->state.wakeup);
        checkpoint->number++;
        checkpoint->written_ms = env_wall_ms(env);
        if (!checkpoint_write(&topology->state, checkpoint) || !job_session_commit(topology->session, topology->err))
            return false;
    }
    standing_log_missed(topology->run, missed);
    publish_counters(topology, env_wall_ms(env));
    return true;
}

/* ---- the job ---- */

static bool load_topology(struct topology *topology)
{
    struct job_key files = job_key_of_job(JOB_ROW_FILES, topology->run->task.job);
    struct bytes description, files_key = bytes_of(files.bytes, files.length), *stored;
    struct stored_topology *loaded = ARENA_NEW(&topology->arena, struct stored_topology);
    if (!job_session_begin(topology->session, topology->err) || !lock_description(topology, &description) ||
        !stored_topology_decode(description, &topology->arena, loaded, topology->err))
        return false;
    if (loaded->is_paused) return sql_fail(topology->err, "57014", "the topology is paused");
    topology->stored = bytes_in_arena(&topology->arena, description);
    topology->description = loaded->description;
    topology->spec = loaded->spec;
    topology->spaces = loaded->spaces;
    if (!state_get(&topology->state, &files_key, 1, &topology->arena, &stored)) return false;
    topology->files = stored[0];
    job_session_abort(topology->session);
    return follow_tables(topology) && topology_prepare_statements(topology->session, &topology->spec, topology->err);
}

static uint64_t access_epoch(const struct standing_run *run)
{
    return catalog_access_epoch(gate_catalog(data_gate(run->options->data)));
}

static bool ends_rest(const void *state)
{
    const struct topology *topology = state;
    return topology->access_epoch != access_epoch(topology->run) || topology_needs_placing(topology);
}

static bool step_topology(struct standing_run *run, void **state, struct standing_step *out, struct sql_error *err)
{
    struct topology *topology = *state;
    struct arena arena = {0};
    bool is_new = topology == NULL;
    if (is_new) {
        topology = *state = mem_zalloc(sizeof *topology);
        topology->run = run;
        topology->session = run->session;
        topology->env = env_loop_env(data_loop(run->options->data));
        topology->dir = run->options->dir;
        topology->stop = &run->stop;
        topology->prefix = job_key_of_job(JOB_ROW_STATE, run->task.job);
    }
    topology->err = err;
    topology->access_epoch = access_epoch(run);
    topology->checkpoint = (struct checkpoint){0};
    topology->state = (struct state){sql_session_txn(run->session), run->jobs_table,
                                     bytes_of(topology->prefix.bytes, topology->prefix.length), err, run->wakeup};
    wakeup_reset(run->wakeup, SPACING_NS);
    bool ok = (!is_new || load_topology(topology)) && run_epoch(topology, &arena, out);
    topic_stages_end(topology);
    job_session_abort(run->session);
    if (!ok && MUTATION("topology_failed_epoch_acknowledged") && topology->checkpoint.positions != NULL)
        checkpoint_write(&topology->state, &topology->checkpoint);
    arena_deinit(&arena);
    out->is_idle = !topology->has_backlog && !out->rests;
    out->pause_ns = out->is_idle ? checkpoint_idle_pause_ns(&topology->checkpoint, env_wall_ms(topology->env)) : 0;
    return ok;
}

static void end_topology(void *state)
{
    struct topology *topology = state;
    topology_end_programs(topology);
    arena_deinit(&topology->arena);
    mem_free(topology);
}

const struct standing_work topology_work = {step_topology, end_topology, ends_rest, topology_retire};
