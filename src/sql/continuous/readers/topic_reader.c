/* topic_reader.c - see topic_reader.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/readers/topic_reader.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/catalog/txn/txn.h"

enum { PAGE_BYTES = 1 << 20 };

bool topic_status_ok(struct sql_runtime *runtime, enum status st, struct sql_error *err)
{
    if (st == ST_NOT_FOUND || st == ST_INVALID) return sql_fail(err, "42P01", "%s", runtime->data_error->text);
    if (st == ST_DENIED) return sql_fail(err, "42501", "permission denied: %s", runtime->data_error->text);
    return runtime_ok(runtime, st, err);
}

/* A topic belongs to no database, so the user needs the grant itself, also through a view. */
bool topic_check_readable(struct sql_txn *txn, struct bytes name, struct topic *out, struct sql_error *err)
{
    return branch_resolve(&txn->runtime, BRANCH_TOPIC, BRANCH_READS, &name, err) &&
           topic_status_ok(&txn->runtime, topic_open(txn->side, name, MAY_READ, out, &txn->data_error), err);
}

bool topic_open_at_snapshot(struct sql_txn *txn, struct bytes name, struct topic *out, struct sql_error *err)
{
    struct data_session *then = model_session_open(&txn->runtime);
    enum status st = topic_open(then, name, MAY_READ, out, &txn->data_error);
    data_session_close(then);
    /* Like a new table in PostgreSQL, it is empty at the snapshot. */
    if (st == ST_NOT_FOUND && txn->settings->as_of[0] == 0)
        st = topic_open(txn->side, name, MAY_READ, out, &txn->data_error);
    if (st == ST_OK) st = topic_authorize(txn->data, name, MAY_READ, &txn->data_error);
    return topic_status_ok(&txn->runtime, st, err);
}

static struct topic_place place_of_head(const struct topic_head *head)
{
    return (struct topic_place){head->start, topic_stable_end(head), .aborts_end = head->aborts_end,
                                .whole_from = MAX(head->start, head->compacted)};
}

/* Sets each place to all that its partition has. A topic that was created after the snapshot is empty. */
static enum status read_heads(struct topic_reader *reader, struct data_session *s, struct error *err)
{
    uint32_t count = reader->topic.partition_count;
    struct topic_log *logs = mem_alloc(count * sizeof *logs);
    struct topic_head *heads = mem_alloc(count * sizeof *heads);
    if (reader->places == NULL) reader->places = mem_zalloc(count * sizeof *reader->places);
    for (uint32_t i = 0; i < count; i++) logs[i] = (struct topic_log){s, &reader->topic, i};
    enum status st = topic_log_heads(logs, count, heads, err);
    reader->stable_ms = UINT64_MAX;
    for (uint32_t i = 0; st == ST_OK && i < count; i++) {
        struct topic_head newer = heads[i];
        topic_log_end_overdue(&(struct topic_log){reader->runtime->side, &reader->topic, i}, &newer);
        if (s == reader->runtime->side) heads[i] = newer;
        reader->places[i] = place_of_head(&heads[i]);
        reader->places[i].head_version = heads[i].version;
        if (heads[i].open_count != 0) reader->stable_ms = MIN(reader->stable_ms, heads[i].oldest_open.appended_ms - 1);
        if (!heads[i].exists && !reader->at_snapshot) st = error_set(err, ST_NOT_FOUND, "the topic has been deleted");
    }
    mem_free(heads);
    mem_free(logs);
    return st;
}

static void read_newest_batches(struct topic_reader *reader)
{
    struct data_session *session = data_session_fork(reader->runtime->side);
    data_set_level(session, (struct level){LEVEL_SESSION});
    data_see(session, data_token(reader->runtime->side));
    data_session_close(reader->session);
    reader->session = session;
    reader->at_snapshot = false;
}

bool topic_reader_open(struct topic_reader *reader, struct sql_txn *txn, struct bytes name, struct sql_error *err)
{
    *reader = (struct topic_reader){.runtime = &txn->runtime, .round_ms = UINT64_MAX};
    if (!topic_check_readable(txn, name, &reader->topic, err)) return false;
    enum status st = read_heads(reader, txn->side, &txn->data_error);
    read_newest_batches(reader);
    return topic_status_ok(&txn->runtime, st, err);
}

/* A transaction keeps the history of topics only once it has read one, since all the records that retention deletes would stay for as
 * long as any transaction does. So its first read may come too late. Batches never change, though, unless they are compacted: the
 * newest rows then still have those of the snapshot, less what retention has taken. Returns ST_TOO_OLD if they do not serve. */
static enum status do_without_history(struct topic_reader *reader, bool knows_ends, struct error *err)
{
    struct sql_runtime *runtime = reader->runtime;
    struct topic now;
    struct error cause;
    if (reader->needs_history) return ST_TOO_OLD;
    enum status st = topic_open(runtime->side, bytes_str(reader->topic.name), MAY_READ, &now, &cause);
    if (st == ST_NOT_FOUND || (st == ST_OK && (now.id != reader->topic.id ||
                                               topic_setting_has(&now.settings, TOPIC_CLEANUP_POLICY, "compact"))))
        return ST_TOO_OLD;
    if (st != ST_OK) return error_set(err, st, "%s", cause.text);
    hlc_t snapshot = txn_snapshot_time(reader->session);
    data_see(runtime->side, snapshot);
    for (uint32_t i = reader->partition; st == ST_OK && i < reader->topic.partition_count; i++) {
        struct topic_log log = {runtime->side, &reader->topic, i};
        struct topic_place *place = &reader->places[i];
        struct topic_head head;
        st = topic_log_head(&log, &head, err);
        if (st == ST_OK && head.compacted != 0) st = ST_TOO_OLD;
        if (st != ST_OK || knows_ends) continue;
        *place = (struct topic_place){head.start, head.end};
        st = topic_log_end_at(&log, snapshot, head.start, &place->end, err);
        if (st != ST_OK || !head.has_transactions) continue;
        /* The stable end of that time is known only if nothing has been appended since. */
        if (place->end == head.end) *place = place_of_head(&head);
        else st = ST_TOO_OLD;
    }
    read_newest_batches(reader);
    return st;
}

bool topic_reader_open_at_snapshot(struct topic_reader *reader, struct sql_runtime *runtime, const struct topic *topic,
                                   bool needs_history, struct sql_error *err)
{
    *reader = (struct topic_reader){
        .runtime = runtime, .needs_history = needs_history, .topic = *topic, .round_ms = UINT64_MAX};
    reader->session = MUTATION("topic_read_passes_its_snapshot") ? data_session_fork(runtime->data)
                                                                 : model_session_open(runtime);
    reader->at_snapshot = txn_active(reader->session);
    enum status st = read_heads(reader, reader->session, runtime->data_error);
    if (st == ST_TOO_OLD) st = do_without_history(reader, false, runtime->data_error);
    return topic_status_ok(runtime, st, err);
}

void topic_reader_close(struct topic_reader *reader)
{
    record_cursor_deinit(&reader->cursor);
    buf_deinit(&reader->page);
    mem_free(reader->places);
    data_session_close(reader->session);
}

static bool add_to_page(void *ctx, const struct stored_batch *stored)
{
    struct topic_reader *reader = ctx;
    struct topic_place *place = &reader->places[reader->partition];
    place->next_ms = stored->appended_ms;
    if (stored->appended_ms > reader->round_ms) return false;
    if (stored_batch_counts(stored)) buf_put_lp(&reader->page, stored->encoded);
    place->next = stored->end;
    return reader->page.n < PAGE_BYTES;
}

static enum status read_page(struct topic_reader *reader, const struct topic_log *log, struct error *err)
{
    struct topic_place *place = &reader->places[reader->partition];
    struct topic_head head;
    buf_clear(&reader->page);
    reader->page_from = place->next;
    enum status st = topic_log_read_stable(log, place->next, place->end, place->aborts_end, add_to_page, reader, err);
    reader->page_rest = reader_of(buf_view(&reader->page));
    if (st == ST_OK && reader->page.n < PAGE_BYTES && place->next_ms <= reader->round_ms) place->next = place->end;
    if (st != ST_TOO_OLD) return st;
    if (reader->at_snapshot) return do_without_history(reader, true, err);
    st = topic_log_head(log, &head, err);
    if (st != ST_OK) return st;
    reader->missed += (uint64_t)(MIN(head.start, place->end) - place->next);
    place->next = MIN(head.start, place->end);
    return ST_OK;
}

bool topic_reader_next(struct topic_reader *reader, struct topic_record *out, bool *out_found, struct sql_error *err)
{
    struct sql_runtime *runtime = reader->runtime;
    enum status st = ST_OK;
    *out_found = false;
    while (st == ST_OK && !*out_found && reader->partition < reader->topic.partition_count) {
        const struct topic_place *place = &reader->places[reader->partition];
        struct topic_log log = {reader->session, &reader->topic, reader->partition};
        struct record_batch batch;
        if (record_cursor_next(&reader->cursor, out)) *out_found = out->offset >= reader->page_from;
        else if (reader_left(&reader->page_rest) != 0 && record_batch_parse(reader_lp(&reader->page_rest), &batch))
            st = topic_log_open_batch(&log, &batch, &reader->cursor, runtime->data_error);
        else if (place->next < place->end && place->next_ms <= reader->round_ms)
            st = read_page(reader, &log, runtime->data_error);
        else reader->partition++;
        if (st == ST_OK) st = data_yield(runtime->side, runtime->data_error);
    }
    return topic_status_ok(runtime, st, err);
}
