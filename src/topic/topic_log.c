/* topic_log.c - the rows of a partition, and reading them.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   head    format u8 | the numbers of struct topic_head, in its order, 8 bytes each; those for transactions only if it has any
 *   batch   format u8 | appended_ms 8 | kept_ms 8 | max_time_so_far_ms 8 | the batch in Kafka's format
 *           In ATTACHED_FORMAT, the size of the records (u32) precedes the batch, which lacks them.
 *
 * model/txn/txn_append.c writes these rows too.
 *
 * Kafka's readers take no snapshot. They read the head and then the batches below its end, all of which were committed with that head or
 * before it. Meanwhile retention may delete some, which must not pass for a gap that compaction has left. So a reader that meets a
 * gap reads the head again, and looks at its start.
 *
 * Batches may also be packed meanwhile (packing.c). The pack's row may then lie beyond the reader's end, or in a page that was read too
 * early. So a reader that meets a gap first asks whether its offset has been packed. */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/changes/wakeup.h"
#include "data/txn/snapshot.h"
#include "router/gate/gate.h"
#include "topic/topic_internal.h"

struct bytes log_key_of(struct log_key *key, const struct topic_log *log, enum log_row_kind kind, int64_t number)
{
    key->bytes[0] = TOPIC_ROW_LOG;
    put_be64(key->bytes + 1, log->topic->id);
    put_be32(key->bytes + LOG_KEY_TOPIC_BYTES, log->partition);
    key->bytes[LOG_KEY_TOPIC_BYTES + 4] = (uint8_t)kind;
    put_be64(key->bytes + LOG_KEY_BYTES - 8, (uint64_t)number);
    return bytes_of(key->bytes, LOG_KEY_BYTES);
}

const struct gate_partition *topic_log_place(const struct topic_log *log)
{
    struct log_key space;
    struct bytes key = log_key_of(&space, log, LOG_HEAD, 0);
    struct point at = {.slot = SLOT_ORDERED, .n = LOG_KEY_BYTES};
    memcpy(at.unit, key.p, key.n);
    return gate_partition_of(data_gate(data_of(log->session)), log->topic->table, &at);
}

/* ---- heads ---- */

enum status log_put_head(const struct topic_log *log, const struct topic_head *head, struct error *err)
{
    ASSERT(head->trimmed <= head->start && head->start <= head->end);
    ASSERT(topic_stable_end(head) <= head->end && head->aborts_end <= head->end);
    const uint64_t numbers[] = {
        (uint64_t)head->start, (uint64_t)head->end, (uint64_t)head->max_time_ms,        head->appended_ms,
        head->appended_bytes,  head->bytes,         (uint64_t)head->forgotten_producer, (uint64_t)head->trimmed,
        head->oldest_ms,       head->oldest_bytes,  (uint64_t)head->compacted,          head->compacted_bytes,
        head->dirty_ms,        head->tombstones_ms};
    const uint64_t tail[] = {head->open_count, (uint64_t)head->oldest_open.first_offset, head->oldest_open.appended_ms,
                             head->oldest_open.deadline_ms, (uint64_t)head->aborts_end};
    size_t size = 1 + sizeof numbers + (head->has_transactions ? sizeof tail : 0);
    uint8_t value[1 + sizeof numbers + sizeof tail] = {TOPIC_FORMAT};
    struct log_key key;
    memcpy(value + 1, numbers, sizeof numbers);
    memcpy(value + 1 + sizeof numbers, tail, sizeof tail);
    return data_put(log->session, log->topic->table, log_key_of(&key, log, LOG_HEAD, 0), bytes_of(value, size), err);
}

static bool decode_head(const struct data_value *value, struct topic_head *out)
{
    struct reader in = reader_of(value->value);
    uint8_t format = reader_u8(&in);
    *out = (struct topic_head){value->found, .version = value->version};
    out->start = (int64_t)reader_u64(&in);
    out->end = (int64_t)reader_u64(&in);
    out->max_time_ms = (int64_t)reader_u64(&in);
    out->appended_ms = reader_u64(&in);
    out->appended_bytes = reader_u64(&in);
    out->bytes = reader_u64(&in);
    out->forgotten_producer = (int64_t)reader_u64(&in);
    out->trimmed = (int64_t)reader_u64(&in);
    out->oldest_ms = reader_u64(&in);
    out->oldest_bytes = reader_u64(&in);
    out->compacted = (int64_t)reader_u64(&in);
    out->compacted_bytes = reader_u64(&in);
    out->dirty_ms = reader_u64(&in);
    out->tombstones_ms = reader_u64(&in);
    out->has_transactions = reader_left(&in) != 0;
    if (out->has_transactions) {
        out->open_count = reader_u64(&in);
        out->oldest_open.first_offset = (int64_t)reader_u64(&in);
        out->oldest_open.appended_ms = reader_u64(&in);
        out->oldest_open.deadline_ms = reader_u64(&in);
        out->aborts_end = (int64_t)reader_u64(&in);
    }
    return !value->found || (format == TOPIC_FORMAT && reader_done(&in));
}

static enum status read_heads(const struct topic_log *logs, size_t count, enum data_lock lock, struct topic_head *out,
                              struct error *err)
{
    struct log_key *spaces = mem_alloc(count * sizeof *spaces);
    struct bytes *keys = mem_alloc(count * sizeof *keys);
    struct data_value *values = mem_alloc(count * sizeof *values);
    for (size_t i = 0; i < count; i++) keys[i] = log_key_of(&spaces[i], &logs[i], LOG_HEAD, 0);
    enum status st = data_get(logs->session, logs->topic->table, keys, count, lock, DATA_LATEST, values, err);
    for (size_t i = 0; st == ST_OK && i < count; i++)
        if (!decode_head(&values[i], &out[i])) st = topic_corrupt(err);
    mem_free(values);
    mem_free(keys);
    mem_free(spaces);
    return st;
}

static enum status read_head(const struct topic_log *log, enum data_lock lock, struct topic_head *out,
                             struct error *err)
{
    enum status st = read_heads(log, 1, lock, out, err);
    if (st != ST_OK || out->exists) return st;
    return error_set(err, ST_NOT_FOUND, "topic \"%s\" has no partition %d", log->topic->name, (int)log->partition);
}

enum status topic_log_heads(const struct topic_log *logs, size_t count, struct topic_head *out, struct error *err)
{
    return count != 0 ? read_heads(logs, count, DATA_NO_LOCK, out, err) : ST_OK;
}

enum status topic_log_head(const struct topic_log *log, struct topic_head *out, struct error *err)
{
    return read_head(log, DATA_NO_LOCK, out, err);
}

void topic_log_await(const struct topic_log *log, hlc_t head_version, struct wakeup *wakeup)
{
    struct log_key key;
    wakeup_on_key(wakeup, log->topic->table, log_key_of(&key, log, LOG_HEAD, 0), head_version);
}

enum status log_lock_head(const struct topic_log *log, struct topic_head *out, struct error *err)
{
    return read_head(log, MUTATION("topic_head_not_locked") ? DATA_NO_LOCK : DATA_UPDATE, out, err);
}

/* ---- batches ---- */

void log_encode_batch(const struct stored_batch *stored, struct buf *out)
{
    struct record_batch batch = stored->batch;
    buf_put_u8(out, stored->is_attached ? ATTACHED_FORMAT : TOPIC_FORMAT);
    buf_put_u64(out, stored->appended_ms);
    buf_put_u64(out, stored->kept_ms);
    buf_put_u64(out, (uint64_t)stored->max_time_so_far_ms);
    if (stored->is_attached) {
        buf_put_u32(out, (uint32_t)batch.records.n);
        batch.records.n = 0;
    }
    record_batch_encode(&batch, out);
}

enum status log_put_batch(const struct topic_log *log, const struct stored_batch *stored, struct error *err)
{
    struct log_key key;
    struct buf value = {0};
    log_encode_batch(stored, &value);
    enum status st = data_put(log->session, log->topic->table, log_key_of(&key, log, LOG_BATCH, stored->end - 1),
                              buf_view(&value), err);
    buf_deinit(&value);
    return st;
}

bool log_decode_batch(const struct data_row *row, struct stored_batch *out)
{
    struct reader in = reader_of(row->value);
    uint8_t format = reader_u8(&in);
    out->is_attached = format == ATTACHED_FORMAT;
    if (row->key.n != LOG_KEY_BYTES || (format != TOPIC_FORMAT && !out->is_attached)) return false;
    out->end = (int64_t)(get_be64(row->key.p + LOG_KEY_BYTES - 8) + 1);
    out->appended_ms = reader_u64(&in);
    out->kept_ms = reader_u64(&in);
    out->aborted_at = 0;
    out->version = row->version;
    out->max_time_so_far_ms = (int64_t)reader_u64(&in);
    size_t attached_bytes = out->is_attached ? reader_u32(&in) : 0;
    out->encoded = reader_bytes(&in, reader_left(&in));
    if (!record_batch_parse(out->encoded, &out->batch)) return false;
    if (!out->is_attached) return true;
    out->batch.records = (struct bytes){NULL, attached_bytes};
    out->encoded = (struct bytes){NULL, BATCH_HEADER_BYTES + attached_bytes};
    return !out->batch.is_marker && attached_bytes <= DATA_VALUE_MAX;
}

struct data_cursor *log_scan(const struct topic_log *log, int64_t from, int64_t to, size_t expected_rows)
{
    struct log_key lo, hi;
    struct data_range range = {log_key_of(&lo, log, LOG_BATCH, from), log_key_of(&hi, log, LOG_BATCH, to)};
    return data_scan(log->session, log->topic->table, range, DATA_LATEST | DATA_NEARBY, expected_rows);
}

static enum status check_not_deleted(const struct topic_log *log, int64_t offset, int64_t *out_start, struct error *err)
{
    struct topic_head head;
    enum status st = topic_log_head(log, &head, err);
    if (st != ST_OK) return st;
    *out_start = head.start;
    return head.start <= offset ? ST_OK : error_set(err, ST_TOO_OLD, "the records have been deleted");
}

/* An attachment is missing if this reader has taken so long that its row has been deleted or compacted, and its history is over. */
static enum status explain_failure(const struct topic_log *log, int64_t offset, const struct error *cause,
                                   struct error *err)
{
    if (cause->status != ST_NOT_FOUND) return error_set(err, cause->status, "%s", cause->text);
    enum status st = check_not_deleted(log, offset, &(int64_t){0}, err);
    return st == ST_OK ? error_set(err, ST_UNAVAILABLE, "%s", cause->text) : st;
}

static enum status load_if_needed(const struct topic_log *log, struct stored_batch *stored, int64_t offset,
                                  struct buf *space, struct error *err)
{
    if (!stored->is_attached || (log->needs_records != NULL && !log->needs_records(log->needs_ctx, stored->encoded.n)))
        return ST_OK;
    struct error cause;
    return log_load_records(log, stored, space, &cause) == ST_OK ? ST_OK : explain_failure(log, offset, &cause, err);
}

/* Moves read->offset behind the pack. */
static enum status read_pack(const struct topic_log *log, const struct log_pack *pack, struct pack_read *read,
                             struct error *err)
{
    struct error cause;
    if (pack->first_offset < read->end && log_read_pack(log, pack, read, &cause) != ST_OK)
        return explain_failure(log, read->offset, &cause, err);
    read->offset = pack->end;
    return ST_OK;
}

/* The first row of a range of batches. Of a batch, only the numbers count. */
struct first_row {
    bool is_batch, is_pack;
    struct stored_batch batch;
    struct log_pack pack;
};

static enum status scan_first(const struct topic_log *log, int64_t from, int64_t to, struct first_row *out,
                              struct error *err)
{
    struct data_cursor *cursor = log_scan(log, from, to, 1);
    const struct data_row *rows;
    size_t count;
    *out = (struct first_row){0};
    enum status st = data_next(cursor, &rows, &count, err);
    if (st == ST_OK && count != 0) {
        out->is_pack = log_decode_pack(rows, &out->pack);
        out->is_batch = !out->is_pack && log_decode_batch(rows, &out->batch);
        if (!out->is_pack && !out->is_batch) st = topic_corrupt(err);
    }
    data_cursor_close(cursor);
    return st;
}

/* Finds the pack that has the batches from this offset on, if there is one. */
static enum status find_pack(const struct topic_log *log, int64_t offset, struct first_row *out, struct error *err)
{
    struct packed_state state;
    *out = (struct first_row){0};
    enum status st = log_read_packed(log, 1, &state, err);
    return st == ST_OK && state.end > offset ? scan_first(log, offset, state.end, out, err) : st;
}

/* Where the rows do not go on at read->offset. *out_was_packed: it has read on from a pack, and the scan must begin again. */
static enum status bridge_gap(const struct topic_log *log, struct pack_read *read, int64_t *out_start,
                              bool *out_was_packed, struct error *err)
{
    struct first_row first = {0};
    enum status st = MUTATION("reader_misses_pack") ? ST_OK : find_pack(log, read->offset, &first, err);
    if (st == ST_OK && !(first.is_pack && first.pack.first_offset <= read->offset))
        st = check_not_deleted(log, read->offset, out_start, err);
    *out_was_packed = st == ST_OK && first.is_pack;
    return *out_was_packed ? read_pack(log, &first.pack, read, err) : st;
}

/* Returns with read->goes_on still set if the rest needs another scan. */
static enum status read_rows(const struct topic_log *log, struct pack_read *read, struct buf *loaded, struct error *err)
{
    struct data_cursor *cursor = log_scan(log, read->offset, read->end, 0);
    const struct data_row *rows;
    size_t count;
    enum status st = ST_OK;
    bool was_packed = false;
    while (read->goes_on && read->offset < read->end && !was_packed && st == ST_OK &&
           (st = data_next(cursor, &rows, &count, err)) == ST_OK) {
        int64_t start = -1; /* as read after this page */
        if (count == 0) st = bridge_gap(log, read, &start, &was_packed, err);
        if (count == 0 && !was_packed) read->goes_on = false;
        for (const struct data_row *row = rows; read->goes_on && st == ST_OK && count != 0; row++, count--) {
            struct stored_batch stored = {0};
            struct log_pack pack;
            bool is_pack = log_decode_pack(row, &pack);
            if (!is_pack && !log_decode_batch(row, &stored)) st = topic_corrupt(err);
            else if ((is_pack ? pack.first_offset : stored.batch.first_offset) > read->offset && start < 0)
                st = bridge_gap(log, read, &start, &was_packed, err);
            if (st != ST_OK || was_packed) break;
            st = is_pack ? read_pack(log, &pack, read, err) : load_if_needed(log, &stored, read->offset, loaded, err);
            if (st != ST_OK || is_pack) continue;
            if (stored.batch.last_offset >= read->offset) read->goes_on = read->each(read->ctx, &stored);
            read->offset = stored.end;
        }
    }
    data_cursor_close(cursor);
    return st;
}

enum status topic_log_read(const struct topic_log *log, int64_t offset, int64_t end,
                           bool (*each)(void *ctx, const struct stored_batch *stored), void *ctx, struct error *err)
{
    struct pack_read read = {offset, end, each, ctx, .reads_ahead = !log->spares_cold, .goes_on = true};
    struct buf loaded = {0};
    enum status st = ST_OK;
    while (st == ST_OK && read.goes_on && read.offset < end) st = read_rows(log, &read, &loaded, err);
    buf_deinit(&loaded);
    return st;
}

/* As scan_first, but it also finds a pack that the scan has missed, as topic_log_read does. */
static enum status find_first(const struct topic_log *log, int64_t from, int64_t to, struct first_row *out,
                              struct error *err)
{
    struct first_row again;
    enum status st = scan_first(log, from, to, out, err);
    int64_t found = out->is_pack ? out->pack.first_offset : out->is_batch ? out->batch.batch.first_offset : to;
    if (st != ST_OK || found <= from) return st;
    st = find_pack(log, from, &again, err);
    if (again.is_pack && again.pack.first_offset < to) *out = again;
    return st;
}

static bool keep_first(void *first, const struct stored_batch *stored)
{
    *(struct stored_batch *)first = *stored;
    return false;
}

enum status topic_log_peek(const struct topic_log *log, int64_t offset, int64_t end, uint64_t *out_appended_ms,
                           int64_t *out_end, struct error *err)
{
    struct first_row first;
    enum status st = find_first(log, offset, end, &first, err);
    if (!first.is_batch) first.batch = (struct stored_batch){.end = end, .appended_ms = UINT64_MAX};
    if (first.is_pack && log->spares_cold)
        first.batch = (struct stored_batch){.end = MIN(first.pack.end, end), .appended_ms = first.pack.first_ms};
    else if (first.is_pack && st == ST_OK)
        st = read_pack(log, &first.pack, &(struct pack_read){offset, end, keep_first, &first.batch}, err);
    *out_appended_ms = first.batch.appended_ms;
    *out_end = first.batch.end;
    return st;
}

struct version_search {
    hlc_t time;
    int64_t end;
};

static bool find_later_batch(void *ctx, const struct stored_batch *stored)
{
    struct version_search *search = ctx;
    if (stored->version > search->time) search->end = MIN(search->end, stored->batch.first_offset);
    return stored->version <= search->time;
}

/* Only compaction writes a batch twice, and a pack remembers the versions of the rows that it replaces. So the versions are the times
 * of the appends, and rise with the offsets. */
enum status topic_log_end_at(const struct topic_log *log, hlc_t time, int64_t start, int64_t *end, struct error *err)
{
    enum status st = ST_OK;
    for (int64_t low = start, newest_end = *end; st == ST_OK && low < *end;) {
        int64_t middle = low + (*end - low) / 2;
        struct first_row first;
        st = find_first(log, middle, newest_end, &first, err);
        if (st != ST_OK) break;
        if (first.is_pack && first.pack.first_version <= time && first.pack.last_version > time) {
            struct version_search search = {time, *end};
            st = read_pack(log, &first.pack, &(struct pack_read){0, INT64_MAX, find_later_batch, &search}, err);
            *end = search.end;
            break;
        }
        if (!first.is_pack && !first.is_batch) *end = middle;
        else if ((first.is_pack ? first.pack.last_version : first.batch.version) <= time)
            low = first.is_pack ? first.pack.end : first.batch.end;
        else *end = MIN(middle, first.is_pack ? first.pack.first_offset : first.batch.batch.first_offset);
    }
    return st;
}

void topic_forget_reads(struct data_session *s, const struct topic *topic)
{
    struct log_key lo, hi;
    struct topic_log first = {s, topic, 0}, beyond = {s, topic, UINT32_MAX};
    txn_forget_ranges(
        s, topic->table,
        (struct data_range){log_key_of(&lo, &first, LOG_BATCH, 0), log_key_of(&hi, &beyond, LOG_BATCH, 0)});
}

struct batch_opening {
    const struct record_batch *batch;
    struct record_cursor *cursor;
    enum status status;
    struct error *err;
};

static void open_batch(void *ctx)
{
    struct batch_opening *opening = ctx;
    opening->status = record_cursor_open(opening->cursor, opening->batch, opening->err);
}

enum status topic_log_open_batch(const struct topic_log *log, const struct record_batch *batch,
                                 struct record_cursor *cursor, struct error *err)
{
    if (batch->codec == CODEC_NONE) return record_cursor_open(cursor, batch, err);
    struct batch_opening opening = {batch, cursor, ST_OK, err};
    enum status st = data_offload(log->session, open_batch, &opening, err);
    return st == ST_OK ? opening.status : st;
}

/* ---- offsets by time ---- */

/* Narrows [*low, high) to the first batch that may have such a record. max_time_so_far_ms never falls, so it can be bisected. */
static enum status bisect(const struct topic_log *log, int64_t time_ms, int64_t *low, int64_t high, struct error *err)
{
    enum status st = ST_OK;
    for (int64_t end = high; st == ST_OK && *low < high;) {
        int64_t middle = *low + (high - *low) / 2;
        struct first_row first;
        st = scan_first(log, middle, end, &first, err);
        if (st != ST_OK) break;
        if (!first.is_pack && !first.is_batch) high = middle;
        else if ((first.is_pack ? first.pack.max_time_so_far_ms : first.batch.max_time_so_far_ms) < time_ms)
            *low = first.is_pack ? first.pack.end : first.batch.end;
        else high = MIN(middle, first.is_pack ? first.pack.first_offset : first.batch.batch.first_offset);
    }
    return st;
}

struct time_search {
    struct data_session *session;
    const struct record_batch *batch;
    int64_t from, time_ms, offset;
    enum status status;
    struct error *err;
};

static void search_records(void *ctx)
{
    struct time_search *search = ctx;
    struct record_cursor cursor = {0};
    struct topic_record record;
    search->status = record_cursor_open(&cursor, search->batch, search->err);
    while (search->offset < 0 && record_cursor_next(&cursor, &record)) {
        if (record.offset < search->from || record.time_ms < search->time_ms) continue;
        search->offset = record.offset;
        search->time_ms = record.time_ms;
    }
    record_cursor_deinit(&cursor);
}

static bool search_batch(void *ctx, const struct stored_batch *stored)
{
    struct time_search *search = ctx;
    if (stored->batch.is_marker || stored->batch.max_time_ms < search->time_ms) return true;
    search->batch = &stored->batch;
    enum status st = data_offload(search->session, search_records, search, search->err);
    if (st != ST_OK) search->status = st;
    return search->status == ST_OK && search->offset < 0;
}

enum status topic_log_find_time(const struct topic_log *log, int64_t *time_ms, int64_t *out_offset, struct error *err)
{
    struct time_search search = {.session = log->session, .time_ms = *time_ms, .offset = -1, .err = err};
    struct topic_head head;
    enum status st;
    do {
        st = topic_log_head(log, &head, err);
        if (st != ST_OK || head.max_time_ms < *time_ms) break;
        search.from = head.start;
        st = bisect(log, *time_ms, &search.from, head.end, err);
        if (st == ST_OK) st = topic_log_read(log, search.from, head.end, search_batch, &search, err);
    } while (st == ST_TOO_OLD);
    *out_offset = search.offset;
    *time_ms = search.offset >= 0 ? search.time_ms : -1;
    return st == ST_OK ? search.status : st;
}

/* The head knows the highest time that ever came. Only if that record has been deleted are lower times bisected. */
enum status topic_log_find_highest_time(const struct topic_log *log, int64_t *out_time_ms, int64_t *out_offset,
                                        struct error *err)
{
    struct topic_head head = {0};
    enum status st = topic_log_head(log, &head, err);
    *out_time_ms = *out_offset = -1;
    for (int64_t high = head.max_time_ms, tried = high; st == ST_OK && *out_time_ms < high;) {
        int64_t time_ms = tried, offset;
        st = topic_log_find_time(log, &time_ms, &offset, err);
        if (offset >= 0) {
            *out_time_ms = time_ms;
            *out_offset = offset;
        } else {
            high = tried - 1;
        }
        if (*out_time_ms < high) tried = high - (high - (*out_time_ms + 1)) / 2;
    }
    return st;
}

/* ---- deleting records ---- */

struct new_start {
    const struct topic_log *log;
    int64_t wanted, reached;
};

static enum status raise_start(struct data_session *s, void *ctx, struct error *err)
{
    struct new_start *start = ctx;
    struct topic_head head;
    enum status st = log_lock_head(start->log, &head, err);
    if (st != ST_OK) return st;
    if (start->wanted < -1 || start->wanted > head.end) return error_set(err, ST_INVALID, "the offset is out of range");
    start->reached = head.start = start->wanted == -1 ? head.end : MAX(head.start, start->wanted);
    head.oldest_ms = 0;
    return log_put_head(start->log, &head, err);
}

enum status topic_log_delete_before(const struct topic_log *log, int64_t *offset, struct error *err)
{
    struct new_start start = {log, *offset};
    enum status st = txn_run(log->session, TXN_READ_COMMITTED, raise_start, &start, err);
    if (st == ST_OK) *offset = start.reached;
    return st;
}
