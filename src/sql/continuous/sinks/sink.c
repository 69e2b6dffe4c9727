/* sink.c - captures the changes of a view, and queues them for each of its sinks.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each step is one transaction that locks the row of progress. A capture moves the position in the view's changes and queues
 * them as one numbered batch. A sink deletes from its queue in the transaction that appends to the topic or enters the file. So each
 * change is written once, and a sink that fails holds up neither the view nor the other sink. A view that stores no rows
 * queues them itself (sink_output.c). A topic that gets upserts is told of a row that went only if none with its key came.
 *
 *   progress   format u8 | the numbers of struct progress, as varints
 *   a queue    key: batch (8) | 0 for rows that went, 1 for those that came | a rising number (4);  value: encoded rows
 *   rejected   key: a number (8);  value: the queue's space, the weight, the batch (varints) | the reason (lp) | the row (lp)
 *              The number 0 has their count (varint). */
#include "data/changes/wakeup.h"
#include "document/value/spool.h"
#include "scalar/func/types/json_build.h"
#include "scalar/value/jsonb.h"
#include "sql/continuous/readers/stream_rows.h"
#include "sql/continuous/readers/table_feed.h"
#include "sql/continuous/sinks/sink_internal.h"
#include "sql/storage/rows/row.h"

enum { FORMAT = 1, CHUNK_KEY_BYTES = 13 };
enum { IDLE_CAPTURE_MS = 2000 }; /* without changes, the position is written only this often */
enum { SPACE_PROGRESS, SPACE_TOPIC_QUEUE, SPACE_FILE_QUEUE, SPACE_IMAGES, SPACE_REJECTED };

struct progress {
    struct position position;
    uint64_t last_batch, captured_ms;
    uint64_t topic_batch, files_batch; /* the first that may wait for each */
    uint64_t files_ms;                 /* when the last file was written */
};

enum chunk_kind { CHUNK_WENT, CHUNK_CAME, CHUNK_TOMBSTONES, CHUNK_KINDS };

struct sinks {
    const struct relation *view;
    struct state state;
    struct progress progress;
    uint64_t now_ms;
    struct buf key;
    struct buf chunks[CHUNK_KINDS]; /* of a capture */
    uint32_t chunk_count;
    struct doc_context sorting;
    struct spool *upserts; /* by key and then a byte: 0 for a row that came; 1 for one that went, with its image */
};

static struct state sinks_state(struct sql_txn *txn, const struct relation *view, uint8_t prefix[4],
                                struct sql_error *err)
{
    put_be32(prefix, view->continuous.sinks.state_id);
    return (struct state){txn, txn->database->table, bytes_of(prefix, 4), err};
}

static bool read_progress(struct sinks *sinks, enum data_lock lock)
{
    struct progress *progress = &sinks->progress;
    struct bytes stored;
    state_key_begin(&sinks->state, SPACE_PROGRESS, &sinks->key);
    *progress = (struct progress){.topic_batch = 1, .files_batch = 1};
    if (!state_lock(&sinks->state, buf_view(&sinks->key), lock, &stored)) return false;
    if (stored.p == NULL) return true;
    struct reader in = reader_of(stored);
    uint8_t format = reader_u8(&in);
    progress->position.major = reader_varint(&in);
    progress->position.minor = reader_varint(&in);
    progress->last_batch = reader_varint(&in);
    progress->captured_ms = reader_varint(&in);
    progress->topic_batch = reader_varint(&in);
    progress->files_batch = reader_varint(&in);
    progress->files_ms = reader_varint(&in);
    return (format == FORMAT && reader_done(&in)) || state_corrupt(&sinks->state);
}

static bool write_progress(struct sinks *sinks)
{
    const struct progress *progress = &sinks->progress;
    const uint64_t numbers[] = {progress->position.major, progress->position.minor, progress->last_batch,
                                progress->captured_ms,    progress->topic_batch,    progress->files_batch,
                                progress->files_ms};
    struct buf value = {0};
    buf_put_u8(&value, FORMAT);
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_varint(&value, numbers[i]);
    state_key_begin(&sinks->state, SPACE_PROGRESS, &sinks->key);
    bool ok = state_put(&sinks->state, buf_view(&sinks->key), buf_view(&value));
    buf_deinit(&value);
    return ok;
}

static bool commit_progress(struct sinks *sinks)
{
    struct sql_txn *txn = sinks->state.txn;
    return write_progress(sinks) && txn->engine->callbacks->commit(txn, sinks->state.err);
}

static bool put_chunk(struct sinks *sinks, enum chunk_kind kind, uint64_t batch, uint32_t number, struct bytes chunk)
{
    const struct continuous_options *options = &sinks->view->continuous;
    enum chunk_kind not_for_topic = options->rules.upsert_key_count != 0 ? CHUNK_WENT : CHUNK_TOMBSTONES;
    for (uint16_t space = SPACE_TOPIC_QUEUE; space <= SPACE_FILE_QUEUE; space++) {
        if (space == SPACE_TOPIC_QUEUE ? options->sinks.topic == NULL || kind == not_for_topic
                                       : options->sinks.files == NULL || kind == CHUNK_TOMBSTONES)
            continue;
        state_key_begin(&sinks->state, space, &sinks->key);
        buf_put_be64(&sinks->key, batch);
        buf_put_u8(&sinks->key, kind == CHUNK_CAME);
        buf_put_be32(&sinks->key, number);
        if (!state_put(&sinks->state, buf_view(&sinks->key), chunk)) return false;
    }
    return true;
}

/* ---- for a view's epoch ---- */

bool sinks_read_position(struct sql_txn *txn, const struct relation *view, enum data_lock lock,
                         struct sink_position *out, struct sql_error *err)
{
    uint8_t prefix[4];
    struct sinks sinks = {view, sinks_state(txn, view, prefix, err)};
    bool ok = read_progress(&sinks, lock);
    struct position position = sinks.progress.position;
    *out = (struct sink_position){sinks.progress.last_batch, position.minor == view->storage_id ? position.major : 0};
    buf_deinit(&sinks.key);
    return ok;
}

bool sinks_queue_added(struct sql_txn *txn, const struct relation *view, uint64_t batch, uint32_t number,
                       struct bytes chunk, struct sql_error *err)
{
    uint8_t prefix[4];
    struct sinks sinks = {view, sinks_state(txn, view, prefix, err)};
    bool ok = put_chunk(&sinks, CHUNK_CAME, batch, number, chunk);
    buf_deinit(&sinks.key);
    return ok;
}

bool sinks_end_batch(struct sql_txn *txn, const struct relation *view, struct sql_error *err)
{
    uint8_t prefix[4];
    struct sinks sinks = {view, sinks_state(txn, view, prefix, err)};
    bool ok = read_progress(&sinks, DATA_UPDATE);
    sinks.progress.last_batch++;
    ok = ok && write_progress(&sinks);
    buf_deinit(&sinks.key);
    return ok;
}

bool sinks_forget_row(struct sql_txn *txn, const struct relation *view, struct bytes row_key, struct sql_error *err)
{
    uint8_t prefix[4];
    struct state state = sinks_state(txn, view, prefix, err);
    struct buf key = {0};
    state_key_begin(&state, SPACE_IMAGES, &key);
    buf_put(&key, row_key.p + PREFIX_BYTES, row_key.n - PREFIX_BYTES);
    bool ok = state_delete(&state, buf_view(&key));
    buf_deinit(&key);
    return ok;
}

/* ---- capturing ---- */

static bool queue_chunk(struct sinks *sinks, enum chunk_kind kind)
{
    struct buf *chunk = &sinks->chunks[kind];
    bool ok = chunk->n == 0 ||
              put_chunk(sinks, kind, sinks->progress.last_batch + 1, ++sinks->chunk_count, buf_view(chunk));
    buf_clear(chunk);
    return ok;
}

static bool add_to_chunk(struct sinks *sinks, enum chunk_kind kind, struct bytes image)
{
    buf_put_lp(&sinks->chunks[kind], image);
    return sinks->chunks[kind].n < SINK_CHUNK_BYTES || queue_chunk(sinks, kind);
}

static bool sorting_ok(const struct sinks *sinks)
{
    struct sql_txn *txn = sinks->state.txn;
    return sql_txn_ok(txn, doc_status(&sinks->sorting, &txn->data_error), sinks->state.err);
}

/* Keys count as equal only if they are identical, as they do in a topic. */
static bool note_upsert(struct sinks *sinks, struct bytes image, bool came)
{
    const struct relation *view = sinks->view;
    const struct view_rules *rules = &view->continuous.rules;
    struct reader in = reader_of(image);
    struct arena_mark mark = arena_mark(&sinks->sorting.arena);
    buf_clear(&sinks->key);
    for (size_t c = 0; c < view->column_count; c++) {
        const uint8_t *start = in.p;
        if (!value_decode(&sinks->sorting.arena, view->columns[c].type, &in, &(struct value){0}))
            return state_corrupt(&sinks->state);
        for (size_t k = 0; k < rules->upsert_key_count; k++)
            if (rules->upsert_keys[k] == view->columns[c].number)
                buf_put_lp(&sinks->key, bytes_of(start, (size_t)(in.p - start)));
    }
    arena_release(&sinks->sorting.arena, mark);
    state_key_shorten(&sinks->key, 0);
    buf_put_u8(&sinks->key, !came);
    spool_add(&sinks->sorting, sinks->upserts, buf_view(&sinks->key), came ? BYTES_LIT("") : image);
    return sorting_ok(sinks);
}

static bool queue_tombstones(struct sinks *sinks)
{
    struct buf last_key = {0};
    bool ok = true;
    for (struct spool_entry change; ok && spool_peek(&sinks->sorting, sinks->upserts, &change);
         spool_pass(sinks->upserts)) {
        struct bytes key = bytes_of(change.key.p, change.key.n - 1);
        if (change.key.p[key.n] != 0 && !bytes_equal(key, buf_view(&last_key)))
            ok = add_to_chunk(sinks, CHUNK_TOMBSTONES, change.value);
        buf_clear(&last_key);
        buf_put_bytes(&last_key, key);
    }
    buf_deinit(&last_key);
    return ok && sorting_ok(sinks) && queue_chunk(sinks, CHUNK_TOMBSTONES);
}

static bool make_image(void *ctx, const struct value *row, struct buf *out)
{
    const struct relation *view = ((const struct sinks *)ctx)->view;
    for (size_t c = 0; c < view->column_count; c++) value_encode(view->columns[c].type, row[c], out);
    return true;
}

static bool note_change(void *ctx, struct bytes image, int64_t weight)
{
    struct sinks *sinks = ctx;
    return (sinks->upserts == NULL || note_upsert(sinks, image, weight > 0)) &&
           add_to_chunk(sinks, weight > 0 ? CHUNK_CAME : CHUNK_WENT, image);
}

/* The row of progress is locked before the snapshot is taken, so snapshots rise from one batch to the next. */
static bool capture(struct sinks *sinks)
{
    struct progress *progress = &sinks->progress;
    struct table_feed feed = {.state = &sinks->state,
                              .space = SPACE_IMAGES,
                              .table = sinks->view,
                              .image = make_image,
                              .change = note_change,
                              .ctx = sinks};
    struct sql_txn *txn = sinks->state.txn;
    if (sinks->view->continuous.rules.discards_rows) return true;
    sinks->sorting = (struct doc_context){.session = txn->data, .budget = sql_txn_budget(txn)};
    if (sinks->view->continuous.rules.upsert_key_count != 0) sinks->upserts = spool_new(&sinks->sorting, 0);
    txn_statement(txn->data);
    bool ok = table_feed_read_in_order(&feed, &progress->position) && queue_chunk(sinks, CHUNK_WENT) &&
              queue_chunk(sinks, CHUNK_CAME) && (sinks->upserts == NULL || queue_tombstones(sinks));
    spool_free(sinks->upserts);
    arena_deinit(&sinks->sorting.arena);
    if (!ok) return false;
    bool rests = sinks->state.wakeup != NULL; /* then the feed is kept only from the new position on */
    if (!rests && sinks->chunk_count == 0 && sinks->now_ms - progress->captured_ms < IDLE_CAPTURE_MS) return true;
    progress->last_batch += sinks->chunk_count != 0;
    progress->captured_ms = sinks->now_ms;
    return commit_progress(sinks);
}

/* ---- changes ---- */

/* NULL after an error. */
static struct value *decode_change(const struct state *state, const struct relation *view, struct bytes row,
                                   int64_t weight, uint64_t batch, struct arena *arena)
{
    struct value *change = ARENA_ARRAY(arena, struct value, view->column_count + SINK_OWN_COLUMNS);
    struct reader in = reader_of(row);
    bool ok = true;
    for (size_t c = 0; ok && c < view->column_count; c++)
        ok = value_decode(arena, view->columns[c].type, &in, &change[c]);
    change[view->column_count] = value_int(weight);
    change[view->column_count + 1] = value_int((int64_t)batch);
    return ok || state_corrupt(state) ? change : NULL;
}

bool sink_change_to_json(struct sql_context *context, const struct relation *view, const struct value *change,
                         struct buf *out, size_t *out_row_bytes)
{
    for (size_t c = 0; c < view->column_count + SINK_OWN_COLUMNS; c++) {
        struct column column = sink_column(view, c);
        if (c == view->column_count) *out_row_bytes = out->n;
        buf_put_u8(out, c == 0 ? '{' : ',');
        json_quote(bytes_str(column.name), out);
        buf_put_u8(out, ':');
        if (!value_to_json(context, column.type, change[c], out)) return false;
    }
    buf_put_u8(out, '}');
    return true;
}

/* ---- rejected rows ---- */

static struct bytes rejected_key(const struct state *state, uint64_t number, struct buf *key)
{
    state_key_begin(state, SPACE_REJECTED, key);
    buf_put_be64(key, number);
    return buf_view(key);
}

/* The value is borrowed until the session's next call. */
static bool get_rejected(const struct state *state, uint64_t number, struct bytes *out)
{
    struct buf key = {0};
    bool ok = state_lock(state, rejected_key(state, number, &key), DATA_NO_LOCK, out);
    buf_deinit(&key);
    return ok;
}

bool sinks_count_rejected(struct sql_txn *txn, const struct relation *view, uint64_t *out, struct sql_error *err)
{
    uint8_t prefix[4];
    struct state state = sinks_state(txn, view, prefix, err);
    struct bytes stored = {0};
    if (view->continuous.sinks.state_id != 0 && !get_rejected(&state, 0, &stored)) return false;
    struct reader in = reader_of(stored);
    *out = reader_varint(&in);
    return true;
}

bool sinks_read_rejected(struct sql_context *context, const struct relation *view, uint64_t number,
                         struct rejected_row *out)
{
    uint8_t prefix[4];
    struct state state = sinks_state(context->txn, view, prefix, context->error);
    struct bytes stored;
    if (!get_rejected(&state, number, &stored)) return false;
    if (stored.p == NULL) return sql_fail(context->error, "40001", "the view was dropped meanwhile");
    struct reader in = reader_of(bytes_in_arena(context->arena, stored));
    out->sink = reader_varint(&in) == SPACE_TOPIC_QUEUE ? "topic" : "files";
    int64_t weight = (int64_t)reader_varint(&in);
    uint64_t batch = reader_varint(&in);
    out->reason = reader_lp(&in);
    const struct value *change = decode_change(&state, view, reader_lp(&in), weight, batch, context->arena);
    struct buf json = {0};
    size_t row_bytes;
    bool ok = change != NULL && sink_change_to_json(context, view, change, &json, &row_bytes);
    out->record = bytes_in_arena(context->arena, buf_view(&json));
    buf_deinit(&json);
    return ok;
}

/* The sink has failed on this row. Returns true if it may go on, as the row has been set aside. */
static bool reject_row(const struct sink_queue *queue, struct bytes row, int64_t weight)
{
    const struct state *state = queue->state;
    if (!is_malformed_input(state->err)) return false;
    if (!queue->view->continuous.sinks.skips_rejected)
        return sql_hint(
            state->err,
            "To set such rows aside in cairn.rejected_rows, run ALTER MATERIALIZED VIEW with SET (on_sink_error = 'skip').");
    struct buf key = {0}, value = {0};
    uint64_t count = 0;
    buf_put_varint(&value, queue->space);
    buf_put_varint(&value, (uint64_t)weight);
    buf_put_varint(&value, queue->first_batch);
    buf_put_lp(&value, bytes_str(state->err->message));
    buf_put_lp(&value, row);
    bool ok = sinks_count_rejected(state->txn, queue->view, &count, state->err) &&
              state_put(state, rejected_key(state, count + 1, &key), buf_view(&value));
    buf_clear(&value);
    buf_put_varint(&value, count + 1);
    ok = ok && state_put(state, rejected_key(state, 0, &key), buf_view(&value));
    buf_deinit(&key);
    buf_deinit(&value);
    return ok;
}

/* ---- taking from a queue ---- */

struct taking {
    struct sink_queue *queue;
    size_t bytes_left;
    bool (*each)(void *ctx, const struct value *change);
    void *ctx;
    struct arena scratch;
};

static bool give_chunk(struct taking *taking, struct bytes chunk, int64_t weight)
{
    const struct sink_queue *queue = taking->queue;
    arena_reset(&taking->scratch);
    for (struct reader rows = reader_of(chunk); reader_left(&rows) != 0;) {
        struct bytes row = reader_lp(&rows);
        const struct value *change = decode_change(queue->state, queue->view, row, weight, queue->first_batch,
                                                   &taking->scratch);
        if (change == NULL || (!taking->each(taking->ctx, change) && !reject_row(queue, row, weight))) return false;
    }
    return sql_txn_poll(queue->state->txn, queue->state->err);
}

static bool take_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct taking *taking = scan->ctx;
    for (const struct data_row *row = rows; row < rows + count && !scan->done; row++) {
        const uint8_t *numbers = row->key.p + row->key.n - CHUNK_KEY_BYTES;
        taking->queue->first_batch = get_be64(numbers);
        if (!give_chunk(taking, row->value, numbers[8] != 0 ? 1 : -1) || !state_delete(taking->queue->state, row->key))
            return false;
        taking->bytes_left -= MIN(taking->bytes_left, row->value.n);
        scan->done = taking->bytes_left == 0;
    }
    return true;
}

bool sink_queue_take(struct sink_queue *queue, size_t bytes_max, bool (*each)(void *ctx, const struct value *change),
                     void *ctx)
{
    struct taking taking = {queue, bytes_max, each, ctx};
    struct buf lo = {0}, hi = {0};
    state_key_begin(queue->state, queue->space, &lo);
    state_key_begin(queue->state, queue->space, &hi);
    buf_put_be64(&lo, queue->first_batch);
    buf_put_be64(&hi, queue->last_batch + 1);
    struct state_scan scan = {.lo = buf_view(&lo), .hi = buf_view(&hi), .page = take_page, .ctx = &taking};
    bool ok = state_scan(queue->state, &scan);
    if (!scan.done) queue->first_batch = queue->last_batch + 1;
    arena_deinit(&taking.scratch);
    buf_deinit(&lo);
    buf_deinit(&hi);
    return ok;
}

/* ---- the steps ---- */

static void find_due(const struct sinks *sinks, bool due[SINK_STEPS])
{
    const struct view_sinks *options = &sinks->view->continuous.sinks;
    const struct progress *progress = &sinks->progress;
    due[SINK_TOPIC] = options->topic != NULL && progress->topic_batch <= progress->last_batch;
    due[SINK_FILES] = options->files != NULL && progress->files_batch <= progress->last_batch &&
                      sinks->now_ms - progress->files_ms >= (uint64_t)options->files_interval_us / 1000;
}

static void await_queues(const struct sinks *sinks, const bool due[SINK_STEPS])
{
    const struct view_sinks *options = &sinks->view->continuous.sinks;
    const struct progress *progress = &sinks->progress;
    uint64_t file_due_ms = progress->files_ms + (uint64_t)options->files_interval_us / 1000;
    if (due[SINK_TOPIC] || due[SINK_FILES]) wakeup_poll(sinks->state.wakeup);
    else if (options->files != NULL && progress->files_batch <= progress->last_batch)
        wakeup_within(sinks->state.wakeup, (file_due_ms - sinks->now_ms) * NS_PER_MS);
}

static bool write_queue(struct sinks *sinks, enum sink_step step)
{
    struct progress *progress = &sinks->progress;
    uint64_t *first_batch = step == SINK_TOPIC ? &progress->topic_batch : &progress->files_batch;
    struct sink_queue queue = {&sinks->state, sinks->view, step == SINK_TOPIC ? SPACE_TOPIC_QUEUE : SPACE_FILE_QUEUE,
                               *first_batch, progress->last_batch};
    if (!(step == SINK_TOPIC ? topic_sink_write(&queue) : file_sink_write(&queue))) return false;
    *first_batch = queue.first_batch;
    if (step == SINK_FILES) progress->files_ms = sinks->now_ms;
    return commit_progress(sinks);
}

bool sinks_step(struct sql_txn *txn, uint32_t oid, enum sink_step step, struct wakeup *rest, bool due[SINK_STEPS],
                struct sql_error *err)
{
    const struct relation *view = schema_object(&txn->names, oid);
    uint8_t prefix[4];
    memset(due, 0, SINK_STEPS * sizeof *due);
    if (view == NULL || view->continuous.sinks.state_id == 0) return true;
    /* The view is used after the commit. */
    struct sinks sinks = {object_ref(view), sinks_state(txn, view, prefix, err)};
    sinks.state.wakeup = rest;
    catalog_guard(txn, view);
    bool ok = read_progress(&sinks, DATA_UPDATE);
    sinks.now_ms = env_wall_ms(txn->engine->env);
    if (ok) find_due(&sinks, due);
    ok = ok && (step == SINK_CAPTURE ? capture(&sinks) : !due[step] || write_queue(&sinks, step));
    if (ok) find_due(&sinks, due);
    if (ok) await_queues(&sinks, due);
    object_unref(view);
    buf_deinit(&sinks.key);
    for (size_t kind = 0; kind < CHUNK_KINDS; kind++) buf_deinit(&sinks.chunks[kind]);
    return ok;
}

bool sinks_prepare(struct sql_txn *txn, const struct relation *view, struct sql_error *err)
{
    const struct view_sinks *options = &view->continuous.sinks;
    for (size_t c = view->column_count; c < view->column_count + SINK_OWN_COLUMNS; c++)
        if (relation_find_column(view, sink_column(view, c).name) >= 0)
            return sql_fail(err, "42701", "a view that writes to a topic or to files can't have a column \"%s\"",
                            sink_column(view, c).name);
    return (options->files == NULL || file_sink_prepare(txn, view, err)) &&
           (options->topic == NULL || topic_sink_prepare(txn, view, err));
}
