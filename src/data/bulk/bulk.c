/* bulk.c - cuts sorted keys into runs, and sends each to its partition.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Keys go straight into a run for as long as they rise. From the first one that does not, all go through the sorter, and so do those
 * of the run that has not been sent. The sorter's runs may then overlap those that were sent before; the partitions find any
 * duplicates among them.
 *
 * Each run is sent by a fiber of its own, so that the next is made while the replicas apply it. The router resends a run under the
 * same op id, so it is applied once. If the router gives up, the load fails: it is complete only if every run was acknowledged.
 *
 * The sorter has a worker sort each batch by radix, and merges the batches from a temporary file. A partition checks a
 * run for duplicates with one probe if it falls into a gap, and otherwise with a look-up for each key. Runs are
 * compressed with LZ4, in the log and in the temporary file, and three are in flight at a time. A load splits the table
 * again each time that it has filled half a partition. A run that meets a boundary is cut and sent again. */
#include "data/bulk/bulk.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/bulk/batch_sort.h"
#include "data/bulk/split_internal.h"
#include "data/data_internal.h"
#include "data/shares.h"
#include "model/txn/txn_bulk.h"

#define RUN_BYTES_MAX  (4u << 20) /* as it is logged */
#define RUN_RATIO_MAX  8u         /* of the rows' bytes to that */
#define RUN_ROWS_MAX   500000u    /* the partition applies nothing else while it ingests a run */
#define RUNS_IN_FLIGHT 3u
#define DEADLINE_MS    10000u /* a run that is logged later than this after its witness was read is refused */
#define ANSWER_NS      (30 * NS_PER_S)
#define PATIENCE_NS    (30 * NS_PER_S) /* with a partition that refuses a run without executing it */
#define BACKLOG_NS     (600 * NS_PER_S) /* … if it has a majority: a new leader first applies the runs that were queued */
#define RETRY_PAUSE_NS (200 * NS_PER_MS)
#define YIELD_BYTES    (256u << 10)
#define SPARE_BYTES    (128u << 10) /* beyond a run's size, so that its buffer need not be moved */

_Static_assert((DEADLINE_MS + 1000) * NS_PER_MS <= DATA_BULK_LATE_NS, "a second is left for the clocks");

struct data_bulk {
    struct data_session *session; /* NULL once it is closed */
    struct data *data;
    struct data_bulk_options options;
    struct buf start, end, witness_key; /* what the options point at */
    struct table_ref table;             /* id 0 until the first key */
    size_t run_bytes_max;
    uint64_t added_bytes, yielded_bytes, stored_rows;

    struct batch_sort *sorter; /* NULL while the keys rise */
    struct bulk_writer run;
    struct buf last; /* the key last put into a run */
    bool has_last;
    struct point run_end;               /* of the run's partition, by this node's map */
    uint64_t split_rows, split_bytes;   /* in runs since the last split that was asked for */
    struct load_bounds bounds;          /* of the partitions that it makes */
    struct load_boundaries *boundaries; /* NULL: it has asked for none, or has ended */

    unsigned in_flight;
    struct fiber *waiter;
    hlc_t latest; /* of the acknowledged runs and the witness */
    enum status status;
    struct error err;
    struct buf duplicate;
};

struct sent_run {
    struct data_bulk *bulk;
    struct bulk_writer rows;
};

struct data_bulk *data_bulk_open(struct data_session *s, const struct data_bulk_options *options)
{
    struct data_bulk *b = mem_zalloc(sizeof *b);
    *b = (struct data_bulk){.session = s, .data = s->data, .options = *options, .latest = options->witness.version};
    buf_put_bytes(&b->start, options->start);
    buf_put_bytes(&b->end, options->end);
    buf_put_bytes(&b->witness_key, options->witness.key);
    /* Each run in flight is in memory twice, and the sorter has the other half. */
    b->run_bytes_max = MIN(options->memory_bytes / (4 * RUNS_IN_FLIGHT + 2), RUN_BYTES_MAX);
    return b;
}

static void release_boundaries(struct data_bulk *b)
{
    load_boundaries_release(b->boundaries);
    b->boundaries = NULL;
}

void data_bulk_close(struct data_bulk *b)
{
    if (b == NULL) return;
    batch_sort_free(b->sorter);
    b->sorter = NULL;
    release_boundaries(b);
    b->session = NULL;
    if (b->in_flight != 0) return; /* the last run's fiber comes back here */
    bulk_writer_deinit(&b->run);
    buf_deinit(&b->start);
    buf_deinit(&b->end);
    buf_deinit(&b->witness_key);
    buf_deinit(&b->last);
    buf_deinit(&b->duplicate);
    mem_free(b);
}

uint64_t data_bulk_stored(const struct data_bulk *b) { return b->stored_rows; }

struct bytes data_bulk_duplicate(const struct data_bulk *b) { return buf_view(&b->duplicate); }

static enum status report_duplicate(struct data_bulk *b, struct bytes key, struct error *err)
{
    if (b->duplicate.n == 0) buf_put_bytes(&b->duplicate, key);
    return error_set(err, ST_EXISTS, "the key already exists");
}

/* ---- sending one run ---- */

static enum status check_witness(struct data_bulk *b, struct error *err)
{
    if (b->options.witness.table == 0) return ST_OK;
    struct data_session *s = data_session_open(b->data, PRINCIPAL_NODE);
    struct bytes key = buf_view(&b->witness_key);
    struct data_value found;
    enum status st = data_get(s, b->options.witness.table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &found, err);
    if (st == ST_OK && found.version != b->options.witness.version)
        st = error_set(err, ST_CONFLICT, "the load was given up, because a node failed or was silent for too long");
    data_session_close(s);
    return st;
}

static struct point first_point(const struct data_bulk *b, const struct bulk_writer *rows)
{
    struct bulk_reader in = bulk_reader_of(buf_view(&rows->blocks));
    struct bytes key, value;
    ASSERT(bulk_reader_next(&in, &key, &value));
    struct point at = table_point(&b->table, key);
    bulk_reader_deinit(&in);
    return at;
}

/* The partition has been split: `rows` keeps the keys below its end, and `rest` gets the others. */
static enum status cut_run(const struct data_bulk *b, struct bytes bounds, struct bulk_writer *rows,
                           struct bulk_writer *rest, struct error *err)
{
    struct reader points = reader_of(bounds);
    point_get(&points);
    struct point end = point_get(&points);
    struct bulk_writer whole = *rows;
    struct bulk_reader in = bulk_reader_of(buf_view(&whole.blocks));
    struct bytes key, value;
    *rows = (struct bulk_writer){0};
    for (uint64_t count = 1; bulk_reader_next(&in, &key, &value); count++) {
        struct point at = table_point(&b->table, key);
        bulk_writer_add(point_compare(&at, &end) < 0 ? rows : rest, key, value);
        if (count % 256 == 0) fiber_yield();
    }
    bulk_writer_flush(rows);
    bulk_writer_flush(rest);
    bulk_reader_deinit(&in);
    bulk_writer_deinit(&whole);
    return rows->rows != 0 && rest->rows != 0 ? ST_OK : error_set(err, ST_CORRUPT, "a partition named wrong bounds");
}

/* Copying megabytes into new memory at once would hold the event loop. The router puts the op's header into the same buffer. */
static void copy_run(struct bytes blocks, struct buf *body)
{
    buf_reserve(body, blocks.n + SPARE_BYTES);
    for (struct reader in = reader_of(blocks); reader_left(&in) != 0; fiber_yield())
        buf_put_bytes(body, reader_bytes(&in, MIN(reader_left(&in), YIELD_BYTES)));
}

/* One attempt. ST_BUSY: it had no effect; `later` (of struct bulk_writer) may have been given a part of the rows. */
static enum status offer_run(struct data_bulk *b, struct bulk_writer *rows, struct buf *later, struct error *err)
{
    hlc_t not_after = MAX(hlc_from_ms(env_wall_ms(b->data->env)), b->latest) + hlc_from_ms(DEADLINE_MS);
    enum status st = check_witness(b, err);
    if (st != ST_OK) return st;
    struct point at = first_point(b, rows);
    struct txn_address to = table_address(&b->table, &at);
    struct call call;
    call_init(
        &call, &to, TXN_OP_RUN,
        (struct txn_header){.owner = 1, .above = b->options.witness.version, .flags = tuples_flag_for(&b->table)});
    call.request.op_flags |= OP_BACKGROUND;
    call.request.timeout_ns = ANSWER_NS;
    buf_put_varint(&call.request.body, not_after);
    buf_put_varint(&call.request.body, rows->bytes);
    copy_run(buf_view(&rows->blocks), &call.request.body);
    calls_run(b->data, &call, 1);
    enum txn_verdict verdict = call.status == ST_OK ? call.answer.verdict : VERDICT_COUNT;
    if (verdict == VERDICT_OK || verdict == VERDICT_ABORTED) {
        b->latest = MAX(b->latest, call.answer.number);
        uint64_t stored = verdict == VERDICT_OK ? rows->rows : 0;
        b->stored_rows += stored;
        b->data->shard->stats.bulk_rows += stored;
        st = verdict == VERDICT_OK ? ST_OK : error_set(err, ST_BUSY, "a run reached its partition too late");
    } else if (verdict == VERDICT_MOVED) {
        struct bulk_writer rest = {0};
        st = cut_run(b, call.answer.rest, rows, &rest, err);
        if (MUTATION("run_rest_lost_at_split")) bulk_writer_deinit(&rest);
        else buf_put(later, &rest, sizeof rest);
        if (st == ST_OK) st = error_set(err, ST_BUSY, "a partition has just been split");
    } else {
        st = verdict == VERDICT_EXISTS ? report_duplicate(b, call.answer.rest, err) : call_error(&call, err);
    }
    call_deinit(&call);
    return st;
}

static enum status deliver_run(struct data_bulk *b, struct bulk_writer *rows, struct buf *later, struct error *err)
{
    uint64_t refused_ns = 0; /* the first time. Before it, the run may have waited long for a compaction */
    for (;;) {
        if (b->status != ST_OK || b->session == NULL) return ST_CANCELLED;
        enum status st = offer_run(b, rows, later, err);
        if (st == ST_OUTCOME_UNKNOWN) return ST_UNAVAILABLE;
        if (st != ST_BUSY && st != ST_UNAVAILABLE && st != ST_OVERLOADED) return st;
        if (refused_ns == 0) refused_ns = env_now_ns(b->data->env);
        bool may_have_backlog = st == ST_UNAVAILABLE && !data_table_is_down(b->data, b->table.id);
        if (env_now_ns(b->data->env) > refused_ns + (may_have_backlog ? BACKLOG_NS : PATIENCE_NS))
            return st == ST_BUSY ? ST_UNAVAILABLE : st;
        if (st != ST_BUSY) fiber_sleep(RETRY_PAUSE_NS);
    }
}

static void send_run(void *ctx)
{
    struct sent_run *sent = ctx;
    struct data_bulk *b = sent->bulk;
    struct buf left = {0};
    struct error err = {0};
    buf_put(&left, &sent->rows, sizeof sent->rows);
    mem_free(sent);
    while (left.n != 0) {
        struct bulk_writer rows = BUF_ITEMS(left, struct bulk_writer)[0];
        buf_consume(&left, sizeof rows);
        enum status st = deliver_run(b, &rows, &left, &err);
        bulk_writer_deinit(&rows);
        if (st != ST_OK && b->status == ST_OK) b->status = error_set(&b->err, st, "%s", err.text);
    }
    buf_deinit(&left);
    b->in_flight--;
    if (b->waiter != NULL) fiber_wake(b->waiter);
    if (b->session == NULL) data_bulk_close(b);
}

/* Waits until at most so many runs are in flight. */
static enum status await_runs(struct data_bulk *b, unsigned count, struct error *err)
{
    enum status st;
    b->waiter = fiber_current();
    while ((st = session_check(b->session, err)) == ST_OK && b->status == ST_OK && b->in_flight > count)
        fiber_suspend_as(TIME_CONSENSUS, RETRY_PAUSE_NS); /* a cancel wakes nobody */
    b->waiter = NULL;
    return b->status == ST_OK ? st : error_set(err, b->status, "%s", b->err.text);
}

/* ---- making runs ---- */

static enum status close_run(struct data_bulk *b, struct error *err)
{
    if (b->run.rows == 0) return ST_OK;
    enum status st = await_runs(b, RUNS_IN_FLIGHT - 1, err);
    if (st != ST_OK) return st;
    bulk_writer_flush(&b->run);
    b->split_rows += b->run.rows;
    b->split_bytes += b->run.blocks.n;
    b->in_flight++;
    data_spawn(b->data, send_run, mem_copy(&(struct sent_run){b, b->run}, sizeof(struct sent_run)));
    b->run = (struct bulk_writer){0};
    return ST_OK;
}

static bool is_split_due(const struct data_bulk *b)
{
    return b->start.n != 0 && ((b->bounds.keys != 0 && b->split_rows >= b->bounds.keys) ||
                               (b->bounds.bytes != 0 && b->split_bytes >= b->bounds.bytes));
}

static void open_run(struct data_bulk *b, struct bytes key)
{
    struct point at = table_point(&b->table, key);
    b->run_end = table_partition(b->data, &b->table, &at).hi;
    if (b->added_bytes > b->run_bytes_max) buf_reserve(&b->run.blocks, b->run_bytes_max + SPARE_BYTES);
    if (!is_split_due(b)) return;
    data_split_soon(b->data, b->table.id, key);
    b->split_rows = b->split_bytes = 0;
}

static bool run_is_full(const struct data_bulk *b, struct bytes key)
{
    const struct bulk_writer *run = &b->run;
    if (b->run_end.slot == SLOT_ORDERED && bytes_compare(key, point_unit(&b->run_end)) >= 0) return true;
    return run->blocks.n + run->open.n >= b->run_bytes_max || run->bytes >= RUN_RATIO_MAX * b->run_bytes_max ||
           run->rows == RUN_ROWS_MAX || run->long_values == TXN_PIECE_INCARNATIONS;
}

static enum status append(struct data_bulk *b, struct bytes key, struct bytes value, struct error *err)
{
    enum status st = b->run.rows != 0 && run_is_full(b, key) ? close_run(b, err) : ST_OK;
    if (st != ST_OK) return st;
    if (b->run.rows == 0) open_run(b, key);
    bulk_writer_add(&b->run, key, value);
    buf_clear(&b->last);
    buf_put_bytes(&b->last, key);
    b->has_last = true;
    return ST_OK;
}

static enum status append_sorted(void *bulk, struct bytes key, struct bytes value, struct error *err)
{
    struct data_bulk *b = bulk;
    if (b->has_last && bytes_equal(key, buf_view(&b->last))) return report_duplicate(b, key, err);
    return append(b, key, value, err);
}

static enum status begin_sorting(struct data_bulk *b, struct error *err)
{
    struct bytes key, value;
    enum status st = ST_OK;
    b->sorter = batch_sort_new(b->session, b->options.memory_bytes / 2);
    bulk_writer_flush(&b->run);
    struct bulk_reader in = bulk_reader_of(buf_view(&b->run.blocks));
    for (uint64_t count = 1; st == ST_OK && bulk_reader_next(&in, &key, &value); count++) {
        st = batch_sort_add(b->sorter, key, value, err);
        if (st == ST_OK && count % 256 == 0) st = data_yield(b->session, err);
    }
    bulk_reader_deinit(&in);
    bulk_writer_deinit(&b->run);
    b->has_last = false;
    return st;
}

static enum status find_table(struct data_bulk *b, struct error *err)
{
    enum status st = session_permit(b->session, b->options.table, TABLE_WRITE, err);
    if (st == ST_OK) st = table_ref_of(b->data, b->options.table, &b->table, err);
    if (st == ST_OK) b->bounds = load_bounds_of(b->data, b->table.id);
    if (st != ST_OK || b->table.by.kind == ORDERED) return st;
    return error_set(err, ST_UNSUPPORTED, "only a table that is ordered by whole keys can be loaded in bulk");
}

/* A load that will have several runs gets partitions of its own, so that they hold up nobody else's writes. */
static void count_added(struct data_bulk *b, size_t bytes)
{
    uint64_t large = RUN_RATIO_MAX / 2 * (uint64_t)b->run_bytes_max;
    if (b->added_bytes < large && b->added_bytes + bytes >= large && (b->bounds.keys | b->bounds.bytes) != 0)
        b->boundaries = load_boundaries_ask(b->data, &b->table, buf_view(&b->start), buf_view(&b->end));
    b->added_bytes += bytes;
}

enum status data_bulk_add(struct data_bulk *b, struct bytes key, struct bytes value, struct error *err)
{
    enum status st = b->table.id == 0 ? find_table(b, err) : ST_OK;
    if (st != ST_OK) return st;
    if (key.n > DATA_KEY_MAX || value.n > DATA_VALUE_MAX)
        return error_set(err, ST_TOO_LARGE, "a key or a value is too large");
    count_added(b, key.n + value.n);
    if (b->added_bytes - b->yielded_bytes >= YIELD_BYTES) {
        b->yielded_bytes = b->added_bytes;
        st = share_check_own_storage(b->session->data, b->added_bytes, err);
        if (st == ST_OK) st = data_yield(b->session, err);
    }
    if (st == ST_OK && b->sorter == NULL && b->has_last && bytes_compare(key, buf_view(&b->last)) <= 0)
        st = begin_sorting(b, err);
    if (st != ST_OK) return st;
    return b->sorter != NULL ? batch_sort_add(b->sorter, key, value, err) : append(b, key, value, err);
}

enum status data_bulk_finish(struct data_bulk *b, struct error *err)
{
    enum status st = b->sorter != NULL ? batch_sort_drain(b->sorter, append_sorted, b, err) : ST_OK;
    batch_sort_free(b->sorter);
    b->sorter = NULL;
    if (st == ST_OK) st = close_run(b, err);
    if (st == ST_OK) st = await_runs(b, 0, err);
    if (st == ST_OK) data_see(b->session, b->latest);
    release_boundaries(b);
    return st;
}
