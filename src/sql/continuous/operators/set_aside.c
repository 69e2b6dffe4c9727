/* set_aside.c - see set_aside.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A record of a stream or a topic never goes, and is known by its position. Any other row is known by the error and by the columns
 * that the failing expression reads: which other columns travel with it depends on how rows are cut into deltas.
 *
 *   key     an operator's space (2 bytes, big-endian) | enum entry_kind (1) | the position (8 and 8); or the error and those columns, shortened
 *   value   copies, the partition plus 1 (varints) | the source, the position, the reason, the record (each lp)
 *
 * With a retention, the key of each entry whose row never goes is also queued under a number that rises (8), and so in the order of age.
 * The numbers of struct tally are varints in a space of their own. Only the first task writes. The others send it each key (lp), its
 * copies (varint) and the rest of its value (lp). */
#include "sql/continuous/operators/set_aside.h"

#include <inttypes.h>

#include "base/hex.h"
#include "base/mem.h"
#include "scalar/value/scalar.h"
#include "sql/continuous/operators/dataflow_internal.h"
#include "sql/continuous/state/record.h"
#include "sql/distribute/team.h"

#define ASIDE_CHANNEL ((uint32_t)SPACE_SET_ASIDE * CHANNELS)

enum entry_kind { BY_POSITION, BY_CONTENT, BY_CONTENT_FOR_GOOD };
enum { RECORD_BYTES_MAX = 16 << 10, HELD_BYTES_MAX = 1 << 20, PAGE_ENTRIES = 128 };
enum { DROPPED_MIN = 50000 }; /* an epoch may drop so many entries, and twice as many as it queues */

struct tally {
    int64_t copies;           /* of all entries */
    uint64_t queued, dropped; /* the last numbers of the queue */
};

struct held_entry {
    struct memo_entry memo;
    int64_t copies;
    struct bytes rest; /* of the value */
};

struct set_aside {
    struct arena arena;
    struct memo held;
    bool has_tally;
    struct tally tally, stored_tally;
    struct buf key, value;
};

static struct set_aside *list_of(struct dataflow *flow)
{
    if (flow->set_aside == NULL) flow->set_aside = mem_zalloc(sizeof *flow->set_aside);
    flow->set_aside->held.seed = flow->hash_seed;
    return flow->set_aside;
}

void set_aside_free(struct dataflow *flow)
{
    struct set_aside *list = flow->set_aside;
    if (list == NULL) return;
    memo_clear(&list->held);
    arena_deinit(&list->arena);
    buf_deinit(&list->key);
    buf_deinit(&list->value);
    mem_free(list);
}

/* ---- writing ---- */

static bool read_tally(const struct state *state, struct tally *out)
{
    struct buf key = {0};
    struct bytes stored = {0};
    state_key_begin(state, SPACE_SET_ASIDE_COUNT, &key);
    bool ok = state_lock(state, buf_view(&key), DATA_NO_LOCK, &stored);
    struct reader in = reader_of(stored);
    out->copies = (int64_t)reader_varint(&in);
    out->queued = reader_varint(&in);
    out->dropped = reader_varint(&in);
    buf_deinit(&key);
    return ok;
}

static bool load_tally(struct dataflow *flow, struct set_aside *list)
{
    if (list->has_tally) return true;
    list->has_tally = read_tally(&flow->state, &list->stored_tally);
    list->tally = list->stored_tally;
    return list->has_tally;
}

static bool store_tally(struct dataflow *flow, struct set_aside *list)
{
    if (memcmp(&list->tally, &list->stored_tally, sizeof list->tally) == 0) return true;
    state_key_begin(&flow->state, SPACE_SET_ASIDE_COUNT, &list->key);
    buf_clear(&list->value);
    buf_put_varint(&list->value, (uint64_t)list->tally.copies);
    buf_put_varint(&list->value, list->tally.queued);
    buf_put_varint(&list->value, list->tally.dropped);
    return state_put(&flow->state, buf_view(&list->key), buf_view(&list->value));
}

static struct bytes queue_key(const struct dataflow *flow, uint64_t number, struct buf *key)
{
    state_key_begin(&flow->state, SPACE_SET_ASIDE_QUEUE, key);
    buf_put_be64(key, number);
    return buf_view(key);
}

static bool queue_new_entry(struct dataflow *flow, struct set_aside *list, struct bytes key)
{
    size_t kind_at = flow->state.prefix.n + 2 * sizeof(uint16_t);
    return flow->view->continuous.rules.retention_us == 0 || key.n <= kind_at || key.p[kind_at] == BY_CONTENT ||
           state_put(&flow->state, queue_key(flow, ++list->tally.queued, &list->value), key);
}

static bool store_held(struct dataflow *flow, struct set_aside *list)
{
    size_t count = memo_count(&list->held);
    struct bytes *stored;
    if (count == 0) return true;
    if (!load_tally(flow, list) ||
        !state_get(&flow->state, memo_keys(&list->held, 0, count, &list->arena), count, &list->arena, &stored))
        return false;
    for (size_t i = 0; i < count; i++) {
        const struct held_entry *entry = memo_at(&list->held, i);
        struct reader in = reader_of(stored[i]);
        int64_t copies = weight_sum(entry->copies, stored[i].p != NULL ? (int64_t)reader_varint(&in) : 0);
        if (entry->copies == 0) continue;
        if (stored[i].p == NULL && !queue_new_entry(flow, list, entry->memo.key)) return false;
        list->tally.copies = weight_sum(list->tally.copies, entry->copies);
        buf_clear(&list->value);
        buf_put_varint(&list->value, (uint64_t)copies);
        buf_put_bytes(&list->value, entry->rest);
        if (!(copies != 0 ? state_put(&flow->state, entry->memo.key, buf_view(&list->value))
                          : state_delete(&flow->state, entry->memo.key)))
            return false;
    }
    return true;
}

static bool send_held(struct dataflow *flow, struct set_aside *list)
{
    buf_clear(&list->value);
    for (size_t i = 0; i < memo_count(&list->held); i++) {
        const struct held_entry *entry = memo_at(&list->held, i);
        buf_put_lp(&list->value, entry->memo.key);
        buf_put_varint(&list->value, (uint64_t)entry->copies);
        buf_put_lp(&list->value, entry->rest);
    }
    return list->value.n == 0 || team_send(flow->team, ASIDE_CHANNEL, 0, buf_view(&list->value), flow->state.err);
}

static bool flush(struct dataflow *flow, struct set_aside *list)
{
    bool ok = flow->task == 0 ? store_held(flow, list) : send_held(flow, list);
    memo_clear(&list->held);
    arena_reset(&list->arena);
    return ok;
}

static bool hold(struct dataflow *flow, struct bytes key, int64_t copies, struct bytes rest)
{
    struct set_aside *list = list_of(flow);
    bool added;
    struct held_entry *entry = memo_find(&list->held, &list->arena, key, sizeof *entry, &added);
    if (added) entry->rest = bytes_in_arena(&list->arena, rest);
    entry->copies = weight_sum(entry->copies, copies);
    return (memo_count(&list->held) < STATE_BATCH_KEYS && list->arena.bytes < HELD_BYTES_MAX) || flush(flow, list);
}

bool set_aside_take(void *ctx, struct bytes message)
{
    struct dataflow *flow = ctx;
    for (struct reader in = reader_of(message); reader_left(&in) != 0;) {
        struct bytes key = reader_lp(&in);
        int64_t copies = (int64_t)reader_varint(&in);
        struct bytes rest = reader_lp(&in);
        if (in.failed) return state_corrupt(&flow->state);
        if (!hold(flow, key, copies, rest)) return false;
    }
    return true;
}

static bool delete_entry(struct dataflow *flow, struct bytes key, struct bytes value)
{
    struct reader in = reader_of(value);
    flow->set_aside->tally.copies -= (int64_t)reader_varint(&in);
    return state_delete(&flow->state, key);
}

static bool drop_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    struct dataflow *flow = scan->ctx;
    struct set_aside *list = flow->set_aside;
    size_t old = 0;
    while (old < count && rows[old].version <= flow_newest_old_version(flow)) old++;
    scan->done = old < count;
    if (old == 0) return true;
    arena_reset(&list->arena);
    struct bytes *keys = ARENA_ARRAY(&list->arena, struct bytes, old), *stored;
    for (size_t i = 0; i < old; i++) keys[i] = rows[i].value;
    if (!state_get(&flow->state, keys, old, &list->arena, &stored)) return false;
    for (size_t i = 0; i < old; i++)
        if (!delete_entry(flow, keys[i], stored[i]) || !state_delete(&flow->state, rows[i].key)) return false;
    list->tally.dropped += old;
    flow->has_clock_changes = true;
    return evaluator_poll(&flow->evaluator);
}

static bool drop_old_entries(struct dataflow *flow, struct set_aside *list)
{
    const struct tally *tally = &list->tally;
    if (flow->task != 0 || flow->view->continuous.rules.retention_us == 0) return true;
    if (!load_tally(flow, list)) return false;
    uint64_t end = tally->dropped + 1 + DROPPED_MIN + 2 * (tally->queued - list->stored_tally.queued);
    return tally->dropped == tally->queued ||
           state_scan(&flow->state, &(struct state_scan){queue_key(flow, tally->dropped + 1, &list->key),
                                                         queue_key(flow, end, &list->value), .expected_rows = 1,
                                                         .page = drop_page, .ctx = flow});
}

bool set_aside_finish(struct dataflow *flow)
{
    if (!flow->view->continuous.reading.has_skipped_errors) return true;
    struct set_aside *list = list_of(flow);
    return flush(flow, list) && (flow->task_count == 1 || flow_drain(flow, ASIDE_CHANNEL, set_aside_take, flow)) &&
           flush(flow, list) && drop_old_entries(flow, list) && store_tally(flow, list);
}

static bool forget_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (!delete_entry(scan->ctx, rows[i].key, rows[i].value)) return false;
    return true;
}

bool set_aside_forget(struct dataflow *flow, uint16_t number)
{
    struct set_aside *list = list_of(flow);
    state_key_begin(&flow->state, SPACE_SET_ASIDE, &list->key);
    buf_put_be16(&list->key, state_space(&flow->state, number));
    return load_tally(flow, list) &&
           state_scan(&flow->state, &(struct state_scan){buf_view(&list->key), .page = forget_page, .ctx = flow});
}

/* ---- making entries ---- */

/* What is no text is shown as a bytea would be. */
static void put_shown(struct buf *out, struct bytes record)
{
    struct sql_error ignored;
    struct buf hex = {0};
    if (sql_check_utf8(record, &ignored) && (record.n == 0 || memchr(record.p, 0, record.n) == NULL)) {
        buf_put_lp(out, utf8_clip(record, RECORD_BYTES_MAX));
        return;
    }
    buf_put_text(&hex, "\\x");
    hex_encode(bytes_of(record.p, MIN(record.n, (size_t)RECORD_BYTES_MAX / 2)), &hex);
    buf_put_lp(out, buf_view(&hex));
    buf_deinit(&hex);
}

/* The key is in list->key. */
static bool add_entry(struct dataflow *flow, struct origin origin, const char *reason, struct bytes record,
                      int64_t copies)
{
    struct set_aside *list = list_of(flow);
    const struct flow_log *log = origin.source != NULL ? origin.source->log : NULL;
    const char *source = origin.source != NULL ? origin.source->source_name : NULL;
    struct buf rest = {0}, position = {0};
    if (log != NULL && !log->is_topic) buf_printf(&position, "%" PRIu64 "-", origin.position.major);
    if (log != NULL) buf_printf(&position, "%" PRIu64, origin.position.minor);
    buf_put_varint(&rest, log != NULL && log->is_topic ? origin.position.major + 1 : 0);
    buf_put_lp(&rest, bytes_str(source != NULL ? source : ""));
    buf_put_lp(&rest, buf_view(&position));
    put_shown(&rest, bytes_str(reason));
    put_shown(&rest, record);
    bool ok = hold(flow, buf_view(&list->key), copies, buf_view(&rest));
    buf_deinit(&rest);
    buf_deinit(&position);
    return ok;
}

static struct buf *begin_key(struct dataflow *flow, uint16_t number, enum entry_kind kind)
{
    struct buf *key = &list_of(flow)->key;
    state_key_begin(&flow->state, SPACE_SET_ASIDE, key);
    buf_put_be16(key, state_space(&flow->state, number));
    buf_put_u8(key, (uint8_t)kind);
    return key;
}

static void put_position_key(struct dataflow *flow, struct origin origin)
{
    struct buf *key = begin_key(flow, origin.source->number, BY_POSITION);
    buf_put_be64(key, origin.position.major);
    buf_put_be64(key, origin.position.minor);
}

bool set_aside_record(void *source, struct position position, struct bytes record)
{
    struct origin origin = {source, position};
    struct dataflow *flow = origin.source->flow;
    put_position_key(flow, origin);
    return add_entry(flow, origin, flow->state.err->message, record, 1);
}

static bool is_shown(const struct dataflow *flow, const struct delta *row, bool shows_all, int id)
{
    return row != NULL && row->rows.columns != NULL && row->rows.columns[id] != NULL &&
           (shows_all || column_set_has(flow->failed_columns, id));
}

/* As JSON. The text stays empty if a value has no such form. */
static void describe_row(struct dataflow *flow, const struct delta *row, bool shows_all, struct buf *out)
{
    struct arena arena = {0};
    struct sql_error ignored;
    struct sql_context context = flow_context(flow, &arena);
    struct record_writer writer = {0};
    struct bytes record;
    size_t shown = 0;
    context.error = &ignored;
    record_begin(&writer, &context);
    for (int id = 0; id < (int)flow->builder.column_count; id++) {
        const char *name = flow->builder.columns[id].name;
        if (name == NULL || !is_shown(flow, row, shows_all, id)) continue;
        record_add(&writer, name, flow_type(flow, id), row->rows.columns[id][0]);
        shown++;
    }
    if (!record_end(&writer, &record) || shown == 0 || !jsonb_format(&context, record, out)) buf_clear(out);
    arena_deinit(&arena);
}

bool set_aside_row(struct dataflow *flow, const struct flow_operator *from, const struct delta *row, int64_t weight)
{
    struct origin origin = row != NULL ? delta_origin(row, 0) : (struct origin){0};
    bool has_position = origin.source != NULL && origin.source->log != NULL;
    const char *reason = flow->state.err->message;
    struct buf record = {0};
    if (has_position) {
        put_position_key(flow, origin);
    } else {
        struct buf *key = begin_key(flow, from != NULL ? from->number : 0,
                                    from != NULL && from->append_only ? BY_CONTENT_FOR_GOOD : BY_CONTENT);
        size_t start = key->n;
        buf_put_lp(key, bytes_str(reason));
        for (int id = 0; id < (int)flow->builder.column_count; id++)
            if (is_shown(flow, row, false, id)) value_encode(flow_type(flow, id), row->rows.columns[id][0], key);
        state_key_shorten(key, start);
    }
    describe_row(flow, row, has_position, &record);
    bool ok = add_entry(flow, origin, reason, buf_view(&record), weight);
    buf_deinit(&record);
    return ok;
}

/* ---- reading ---- */

bool set_aside_count(const struct state *state, int64_t *out)
{
    struct tally tally;
    bool ok = read_tally(state, &tally);
    *out = tally.copies;
    return ok;
}

struct paging {
    const struct state *state;
    struct arena *arena;
    struct aside_page *page;
};

static bool decode_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    const struct paging *paging = scan->ctx;
    struct aside_page *page = paging->page;
    for (size_t i = 0; i < count && page->count < PAGE_ENTRIES; i++) {
        struct reader in = reader_of(bytes_in_arena(paging->arena, rows[i].value));
        struct aside_entry *entry = &page->entries[page->count++];
        entry->copies = (int64_t)reader_varint(&in);
        entry->partition = (int64_t)(reader_varint(&in) - 1);
        entry->source = reader_lp(&in);
        entry->position = reader_lp(&in);
        entry->reason = reader_lp(&in);
        entry->record = reader_lp(&in);
        if (!reader_done(&in) || rows[i].key.n > sizeof page->last_key) return state_corrupt(paging->state);
        memcpy(page->last_key, rows[i].key.p, rows[i].key.n);
        page->last_key_bytes = rows[i].key.n;
    }
    scan->done = page->count == PAGE_ENTRIES;
    return true;
}

bool set_aside_next_page(const struct state *state, struct arena *arena, struct aside_page *page)
{
    struct buf lo = {0}, hi = {0};
    if (page->last_key_bytes != 0) {
        buf_put(&lo, page->last_key, page->last_key_bytes);
        buf_put_u8(&lo, 0);
    } else {
        state_key_begin(state, SPACE_SET_ASIDE, &lo);
    }
    state_key_begin(state, SPACE_SET_ASIDE + 1, &hi);
    page->entries = ARENA_ARRAY(arena, struct aside_entry, PAGE_ENTRIES);
    page->count = 0;
    bool ok = state_scan(state, &(struct state_scan){buf_view(&lo), buf_view(&hi), .expected_rows = PAGE_ENTRIES,
                                                     .page = decode_page, .ctx = &(struct paging){state, arena, page}});
    buf_deinit(&lo);
    buf_deinit(&hi);
    return ok;
}
