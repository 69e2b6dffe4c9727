/* id_records.c - the keys of a database that say which transaction ids have ended.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   ID_COUNTER        the newest id, in decimal. An earlier release may have left it odd
 *   ID_OUTCOME + id   enum id_status (u8), and when the id was given (u64, big-endian). It is inserted once
 *   ID_SUMMARY        varints: `summarized`, `swept`, and the ids below `summarized` that had no outcome
 *   ID_WATCH          empty. Its version says when somebody last took snapshots (replication/stream_ids.h)
 *   ID_LOCK + id      only locked, never written
 *
 * An id is running while it has no outcome. The summary spares readers the outcomes below it, however old the oldest running id is. */
#include "sql/catalog/txn/id_records.h"

#include "base/buf_array.h"
#include "base/mutation.h"
#include "sql/catalog/catalog.h"

enum { SWEPT_AT_ONCE = 1024, RUNNING_MAX = 1 << 20, OUTCOME_BYTES = 9 };

struct bytes id_key(struct id_key *space, enum id_key_kind kind, uint64_t id)
{
    put_be32(space->bytes, PREFIX_OID_COUNTER);
    put_be32(space->bytes + 4, kind);
    put_be64(space->bytes + 8, id);
    return bytes_of(space->bytes, kind >= ID_OUTCOME ? 16 : 8);
}

bool id_key_is(struct bytes key, enum id_key_kind kind, uint64_t *out_id)
{
    struct id_key space;
    *out_id = key.n == sizeof space.bytes ? get_be64(key.p + 8) : 0;
    return bytes_equal(key, id_key(&space, kind, *out_id));
}

static enum status corrupt(struct error *err)
{
    return error_set(err, ST_CORRUPT, "the record of the database's transaction ids is corrupt");
}

static enum status put_summary(struct data_session *s, uint32_t table, const struct id_state *state, struct error *err)
{
    struct id_key key;
    struct buf value = {0};
    buf_put_varint(&value, state->next);
    buf_put_varint(&value, state->swept);
    for (size_t i = 0; i < BUF_COUNT(state->running, uint64_t); i++)
        buf_put_varint(&value, BUF_ITEMS(state->running, uint64_t)[i]);
    enum status st = data_put(s, table, id_key(&key, ID_SUMMARY, 0), buf_view(&value), err);
    buf_deinit(&value);
    return st;
}

/* ---- giving and ending ids ---- */

enum status id_records_draw(struct data_session *s, uint32_t table, uint64_t *out_id, struct error *err)
{
    struct id_key key;
    int64_t sum;
    enum status st = data_sequence(s, table, id_key(&key, ID_COUNTER, 0), ID_STEP, &sum, err);
    if (st == ST_OK) *out_id = (uint64_t)sum & ~(uint64_t)1;
    return st;
}

/* It passes over one id, and so over those of earlier releases, and the numbers that PostgreSQL reserves. */
static enum status write_first_summary(struct data_session *s, void *table_pointer, struct error *err)
{
    uint32_t table = *(uint32_t *)table_pointer;
    struct id_key space;
    struct bytes key = id_key(&space, ID_SUMMARY, 0);
    struct data_value summary;
    uint64_t id = 0;
    enum status st = data_get(s, table, &key, 1, DATA_EXCLUSIVE, DATA_KEYS_ONLY, &summary, err);
    if (st != ST_OK || summary.found) return st;
    st = id_records_draw(s, table, &id, err);
    return st == ST_OK ? put_summary(s, table, &(struct id_state){.next = id + 1, .swept = id + 1}, err) : st;
}

enum status id_records_start(struct data_session *s, uint32_t table, struct error *err)
{
    enum status st = txn_run(s, TXN_READ_COMMITTED, write_first_summary, &table, err);
    if (st != ST_OUTCOME_UNKNOWN || (st = data_yield(s, err)) != ST_OK) return st; /* which reports a cancel */
    return error_set(err, ST_UNAVAILABLE, "the counter's partition did not answer in time");
}

enum status id_records_end(struct data_session *s, uint32_t table, uint64_t id, struct id_outcome outcome,
                           struct error *err)
{
    ASSERT(outcome.status <= ID_ABANDONED && id % ID_STEP == 0);
    struct id_key key;
    uint8_t value[OUTCOME_BYTES] = {(uint8_t)outcome.status};
    put_be64(value + 1, outcome.given_at);
    bool freed = data_set_frees_space(s, true); /* a full disk must not keep an id running */
    enum status st = (MUTATION("abandoned_id_commits") && outcome.status == ID_COMMITTED ? data_put : data_insert)(
        s, table, id_key(&key, ID_OUTCOME, id), bytes_of(value, sizeof value), err);
    data_set_frees_space(s, freed);
    return st;
}

/* ---- reading ---- */

static enum status read_heads(struct data_session *s, uint32_t table, struct id_state *state, struct error *err)
{
    struct id_key spaces[3];
    struct bytes keys[] = {id_key(&spaces[0], ID_COUNTER, 0), id_key(&spaces[1], ID_SUMMARY, 0),
                           id_key(&spaces[2], ID_WATCH, 0)};
    struct data_value found[ARRAY_COUNT(keys)];
    enum status st = data_get(s, table, keys, ARRAY_COUNT(keys), DATA_NO_LOCK, 0, found, err);
    if (st != ST_OK) return st;
    if (found[0].found && !bytes_to_u64(found[0].value, &state->next)) return corrupt(err);
    state->next |= 1;
    state->summarized = state->swept = state->next;
    state->watched_at = found[2].version;
    if (!found[1].found) return ST_OK;
    struct reader in = reader_of(found[1].value);
    state->summarized = reader_varint(&in);
    state->swept = reader_varint(&in);
    while (!in.failed && reader_left(&in) != 0)
        buf_put(&state->running, &(uint64_t){reader_varint(&in)}, sizeof(uint64_t));
    return in.failed || state->summarized > state->next || state->swept > state->summarized ? corrupt(err) : ST_OK;
}

static enum status remove_ended(struct data_session *s, uint32_t table, struct buf *running, struct error *err)
{
    enum { BATCH = 128 };
    uint64_t *ids = BUF_ITEMS(*running, uint64_t);
    size_t count = BUF_COUNT(*running, uint64_t), kept = 0;
    for (size_t first = 0; first < count; first += BATCH) {
        struct id_key spaces[BATCH];
        struct bytes keys[BATCH];
        struct data_value found[BATCH];
        size_t size = MIN(count - first, (size_t)BATCH);
        for (size_t i = 0; i < size; i++) keys[i] = id_key(&spaces[i], ID_OUTCOME, ids[first + i]);
        enum status st = data_get(s, table, keys, size, DATA_NO_LOCK, DATA_KEYS_ONLY, found, err);
        if (st != ST_OK) return st;
        for (size_t i = 0; i < size; i++)
            if (!found[i].found && !MUTATION("summary_forgets_running_ids")) ids[kept++] = ids[first + i];
    }
    running->n = kept * sizeof *ids;
    return ST_OK;
}

static struct data_cursor *scan_outcomes(struct data_session *s, uint32_t table, uint64_t from, uint64_t below)
{
    struct id_key lo, hi;
    return data_scan(s, table, (struct data_range){id_key(&lo, ID_OUTCOME, from), id_key(&hi, ID_OUTCOME, below)}, 0,
                     0);
}

static enum status add_running(struct buf *running, uint64_t from, uint64_t below, struct error *err)
{
    for (uint64_t id = from; id < below; id += ID_STEP) {
        if (BUF_COUNT(*running, uint64_t) >= RUNNING_MAX)
            return error_set(err, ST_TOO_LARGE, "more than %d transaction ids are in use", RUNNING_MAX);
        buf_put(running, &id, sizeof id);
    }
    return ST_OK;
}

enum status id_records_read(struct data_session *s, uint32_t table, struct id_state *out, struct error *err)
{
    *out = (struct id_state){0};
    enum status st = read_heads(s, table, out, err);
    if (st == ST_OK) st = remove_ended(s, table, &out->running, err);
    if (st != ST_OK || out->summarized == out->next) return st;
    struct data_cursor *cursor = scan_outcomes(s, table, out->summarized, out->next);
    uint64_t expected = out->summarized + 1, ended;
    for (size_t count = 1; st == ST_OK && count != 0;) {
        const struct data_row *rows;
        st = data_next(cursor, &rows, &count, err);
        for (size_t i = 0; st == ST_OK && i < count; i++) {
            st = id_key_is(rows[i].key, ID_OUTCOME, &ended) ? add_running(&out->running, expected, ended, err)
                                                            : corrupt(err);
            expected = ended + ID_STEP;
        }
    }
    data_cursor_close(cursor);
    return st == ST_OK ? add_running(&out->running, expected, out->next, err) : st;
}

static enum id_status status_without_outcome(const struct id_state *heads, uint64_t id)
{
    if (id > heads->next) return ID_FUTURE;
    for (size_t i = 0; i < BUF_COUNT(heads->running, uint64_t); i++)
        if (BUF_ITEMS(heads->running, uint64_t)[i] == id) return ID_RUNNING;
    return id % ID_STEP == 0 && id > heads->summarized ? ID_RUNNING : ID_FORGOTTEN;
}

enum status id_records_look_up(struct data_session *s, uint32_t table, uint64_t id, struct id_outcome *out,
                               struct error *err)
{
    struct id_key space;
    struct bytes key = id_key(&space, ID_OUTCOME, id);
    struct data_value row;
    struct id_state heads = {0};
    txn_begin(s, (struct txn_options){0});
    enum status st = data_get(s, table, &key, 1, DATA_NO_LOCK, 0, &row, err);
    if (st == ST_OK && row.found) {
        if (row.value.n != OUTCOME_BYTES || row.value.p[0] > ID_ABANDONED) st = corrupt(err);
        else *out = (struct id_outcome){(enum id_status)row.value.p[0], get_be64(row.value.p + 1), row.version};
    } else if (st == ST_OK && (st = read_heads(s, table, &heads, err)) == ST_OK) {
        *out = (struct id_outcome){status_without_outcome(&heads, id)};
    }
    id_records_finish_reading(s);
    buf_deinit(&heads.running);
    return st;
}

void id_records_finish_reading(struct data_session *s)
{
    struct error ignored;
    enum status st = txn_commit(s, &ignored);
    (void)st;
}

/* ---- the summary ---- */

/* The outcome of an abandoned id stays, as nothing else keeps its transaction from committing. */
static enum status sweep(struct data_session *s, uint32_t table, uint64_t kept, struct id_state *state,
                         struct error *err)
{
    uint64_t below = state->swept + MIN(kept, (uint64_t)SWEPT_AT_ONCE) * ID_STEP;
    if (below + kept * ID_STEP > state->next) return ST_OK;
    struct data_cursor *cursor = scan_outcomes(s, table, state->swept, below);
    enum status st = ST_OK;
    for (size_t count = 1; st == ST_OK && count != 0;) {
        const struct data_row *rows;
        st = data_next(cursor, &rows, &count, err);
        for (size_t i = 0; st == ST_OK && i < count; i++)
            if (rows[i].value.n == OUTCOME_BYTES && rows[i].value.p[0] != ID_ABANDONED)
                st = data_delete(s, table, rows[i].key, err);
    }
    data_cursor_close(cursor);
    state->swept = below;
    return st;
}

/* Of two that run at once the first wins, so no summary lists an id whose outcome the other has deleted. */
enum status id_records_summarize(struct data_session *s, uint32_t table, uint64_t kept, struct error *err)
{
    struct id_state state;
    txn_begin(s, (struct txn_options){.isolation = TXN_REPEATABLE_READ});
    enum status st = id_records_read(s, table, &state, err);
    if (st == ST_OK) st = sweep(s, table, kept, &state, err);
    if (st == ST_OK) st = put_summary(s, table, &state, err);
    if (st == ST_OK) st = txn_commit(s, err);
    txn_abort(s);
    buf_deinit(&state.running);
    return st;
}
