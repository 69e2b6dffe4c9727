/* idle_segments.c - see idle_segments.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each node looks after its own files, and stores no list of work: its replicas' key counts tell it of a load, a restore or a new
 * replica, and after a restart all counts are new. A fiber on shard 0, the coordinator, then goes through that database's tables.
 * It polls the shards of the database's nodes. A poll asks how long they have been idle, and carries the *order* for the shards of
 * the coordinator's own node. A shard builds only while the polls repeat its order.
 *
 *   question  ASK_IDLE u8 | the coordinator's node u64 | the order's number u64, or 0 | the order
 *   order     database oid u32 | its table u32 | table oid u32 | has grown u8 | for each piece: shard u16, lo lp, hi lp
 *   answer    idle nanoseconds u64 | enum progress u8 */
#include "sql/session/background/idle_segments.h"

#include <inttypes.h>

#include "base/diag.h"
#include "base/id_queue.h"
#include "base/mem.h"
#include "data/memory_pressure.h"
#include "data/projects.h"
#include "data/shares.h"
#include "data/sweeper.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/distribute/local_pieces.h"
#include "sql/distribute/survey.h"
#include "sql/session/activity/answers.h"
#include "sql/session/background/background_reader.h"
#include "sql/session/session_internal.h"
#include "sql/storage/segments/segment_scan.h"
#include "sql/storage/statistics.h"
#include "store/disk_space.h"

enum {
    CHANGED_KEYS_MIN = 100000, /* in a shard's replicas of a database, for its tables to be looked at */
    TABLE_ROWS_MIN = 10000,    /* from which the planner scans segments */
    TABLES_PER_TICK = 256,
    REMEMBERED_MAX = 100000, /* entries of dropped tables go when a map is emptied at this size */
    ATTEMPTS_MAX = 12,       /* over five minutes */
    RECHECKS_MAX = 2,        /* of a table's files after merges, until it grows */
    IDLE_ONE_IN = 20, /* clients may take this part of an idle shard's time: health checks and monitoring never stop */
    SAMPLE_LOOKS_MAX = 80,
};

#define REQUEST_NS     (2 * NS_PER_MS) /* what a request counts for, beside the time that it computes */
#define BURST_NS       (40 * NS_PER_MS)
#define IDLE_MIN_NS    (3 * NS_PER_S) /* before work begins. It doubles whenever clients interrupt that */
#define IDLE_MAX_NS    (96 * NS_PER_S)
#define POLL_NS        (50 * NS_PER_MS)
#define SAMPLE_LOOK_NS (250 * NS_PER_MS)
#define RETRY_NS       (5 * NS_PER_S)

/* Of an order. That of a node is the highest among its shards. */
enum progress { PROGRESS_DONE, PROGRESS_FAILED, PROGRESS_WORKING, PROGRESS_INTERRUPTED };

/* A table as it was when it was last reported, or prepared. */
struct table_note {
    uint64_t size; /* in keys, or rows */
    uint64_t layout_epoch;
    unsigned rechecks;
};

struct idle_segments {
    struct sql_engine *engine;
    struct data *data;

    /* Only the default project's are used, down to `clients`: see of_shard. */
    bool is_preparing;             /* a database of some project */
    const struct disk_space *disk; /* NULL before the first tick */
    struct map reported;           /* struct table_note, by the id of a Cairn table */
    size_t next_table;             /* in the cluster's catalog */

    struct {
        uint64_t total_ns, excess_ns;  /* of their work: so far; lately, beyond what an idle shard allows */
        uint64_t measured_ns, busy_ns; /* when that was measured; when it was last too much */
    } clients;

    struct {
        uint64_t number; /* of the order that this shard has last begun */
        struct buf order;
        enum progress progress;
        bool is_stopped;
        struct sql_txn *txn; /* NULL: it is not reading */
    } builder;

    /* On shard 0. */
    struct id_queue databases; /* oids */
    struct map prepared;       /* struct table_note, by a database's table and a storage id */
    uint64_t last_number, idle_needed_ns;
    bool has_coordinator;
};

static struct idle_segments *idle_of(const struct sql_engine *engine) { return engine->registry->idle_segments; }

static struct idle_segments *of_shard(const struct idle_segments *idle)
{
    return idle_of(engine_of_shard(idle->engine));
}

static void notes_clear(struct map *notes)
{
    uint64_t id;
    void *note;
    for (size_t at = 0; map_each(notes, &at, &id, &note);) mem_free(note);
    map_deinit(notes);
    *notes = (struct map){0};
}

static struct table_note notes_get(const struct map *notes, uint64_t id)
{
    const struct table_note *note = map_get(notes, id);
    return note != NULL ? *note : (struct table_note){0};
}

static void notes_set(struct map *notes, uint64_t id, struct table_note note)
{
    if (notes->count >= REMEMBERED_MAX) notes_clear(notes);
    mem_free(map_set(notes, id, mem_copy(&note, sizeof note)));
}

/* It rises with each merge, which ends the leaders' watches. One follows every large load, seconds later. */
static uint64_t layout_epoch(const struct idle_segments *idle, uint32_t table_id)
{
    struct gate *gate = data_gate(idle->data);
    const struct catalog_table *table = gate_table(gate, table_id);
    struct catalog_partition partition;
    uint64_t epoch = 0;
    for (struct catalog_at at = {0};
         table != NULL && catalog_each_of(gate_catalog(gate), table->rows, &at, &partition);)
        epoch = MAX(epoch, partition.gained);
    return epoch;
}

/* ---- whether a shard is idle ---- */

static void add_client_time(void *total_ns, const struct share_counts *counts)
{
    if (counts->role_id != SHARE_OF_NODE) *(uint64_t *)total_ns += counts->used_ns;
}

/* Returns false if the shard has been busy since the last call. The total falls when a role is dropped. */
static bool measure_clients(const struct idle_segments *of_project)
{
    struct idle_segments *idle = of_shard(of_project);
    uint64_t now_ns = env_now_ns(idle->engine->env), total_ns = share_request_count(idle->data) * REQUEST_NS;
    shares_each(idle->data, add_client_time, &total_ns);
    uint64_t excess_ns = idle->clients.excess_ns + total_ns - MIN(total_ns, idle->clients.total_ns);
    excess_ns -= MIN(excess_ns, (now_ns - idle->clients.measured_ns) / IDLE_ONE_IN);
    idle->clients.total_ns = total_ns;
    idle->clients.excess_ns = MIN(excess_ns, BURST_NS);
    idle->clients.measured_ns = now_ns;
    bool is_idle = excess_ns <= BURST_NS && !data_memory_is_short(idle->data);
    if (!is_idle) idle->clients.busy_ns = now_ns;
    return is_idle;
}

/* A disk that is short of space loses all files of segments, also those that reports use. So this work stays well away from that. */
static bool can_build(const struct idle_segments *idle)
{
    const struct disk_space *disk = of_shard(idle)->disk;
    if (disk == NULL || !sweeper_may_run(idle->data)) return false;
    struct disk_space halved = {disk->reserve_bytes, .free_bytes = disk->free_bytes / 2,
                                .engine_bytes = disk->engine_bytes};
    return !disk_is_short(&halved);
}

/* ---- a shard carries out an order ---- */

static bool may_go_on(void *ctx)
{
    struct idle_segments *idle = ctx;
    idle->builder.is_stopped |= !measure_clients(idle) || !can_build(idle);
    return !idle->builder.is_stopped;
}

static bool build_piece(struct sql_txn *txn, uint32_t oid, struct segment_preparation *piece, struct sql_error *err)
{
    if (!catalog_refresh(txn, err)) return false;
    piece->relation = schema_object(&txn->names, oid);
    if (piece->relation == NULL) return true;
    txn_begin(txn->data, (struct txn_options){TXN_READ_COMMITTED});
    bool ok = segment_scan_watch(&txn->runtime, piece->relation, err) &&
              storage_snapshot(txn, &piece->relation, 1, err) && segment_scan_prepare(txn, piece, err);
    txn_abort(txn->data);
    storage_end_transaction(txn, false);
    catalog_end_transaction(txn);
    return ok;
}

static void build(void *ctx)
{
    struct idle_segments *idle = ctx;
    struct reader in = reader_of(buf_view(&idle->builder.order));
    uint32_t database_oid = reader_u32(&in), database_table = reader_u32(&in), oid = reader_u32(&in);
    struct segment_preparation piece = {.replaces_stale = reader_u8(&in) != 0, .may_go_on = may_go_on, .ctx = idle};
    struct sql_error err = {0};
    bool ok = true;
    while (ok && reader_left(&in) != 0 && !in.failed && !idle->builder.is_stopped) {
        uint16_t shard = reader_u16(&in);
        piece.range.lo = reader_lp(&in);
        piece.range.hi = reader_lp(&in);
        if (in.failed || shard != idle->engine->options.shard) continue;
        struct background_reader reader;
        background_reader_init(&reader, idle->engine, &err);
        reader.txn->database = database_at(idle->engine, database_oid, database_table);
        idle->builder.txn = reader.txn;
        ok = build_piece(reader.txn, oid, &piece, &err);
        idle->builder.txn = NULL;
        background_reader_deinit(&reader);
    }
    if (!ok) diag(DIAG_DEBUG, "columns.unprepared oid=%u sqlstate=%s", oid, err.sqlstate);
    idle->builder.progress = idle->builder.is_stopped ? PROGRESS_INTERRUPTED : ok ? PROGRESS_DONE : PROGRESS_FAILED;
}

static enum progress follow_order(struct idle_segments *idle, uint64_t number, struct bytes order)
{
    if (number == idle->builder.number) return idle->builder.progress;
    if (idle->builder.progress == PROGRESS_WORKING) {
        idle->builder.is_stopped = true;
        if (idle->builder.txn != NULL) sql_txn_cancel(idle->builder.txn);
    } else if (number > idle->builder.number) {
        idle->builder.number = number;
        idle->builder.progress = PROGRESS_WORKING;
        idle->builder.is_stopped = false;
        buf_clear(&idle->builder.order);
        buf_put_bytes(&idle->builder.order, order);
        data_spawn(idle->data, build, idle);
    }
    return idle->builder.progress;
}

void idle_segments_respond(struct sql_engine *engine, struct bytes question, struct buf *answer)
{
    struct idle_segments *idle = idle_of(engine);
    struct reader in = reader_of(question);
    reader_u8(&in);
    uint64_t node_id = reader_u64(&in), number = reader_u64(&in);
    struct bytes order = reader_bytes(&in, reader_left(&in));
    bool is_own = !in.failed && node_id == engine_node_id(engine);
    measure_clients(idle);
    buf_put_u64(answer, of_shard(idle)->clients.measured_ns - of_shard(idle)->clients.busy_ns);
    buf_put_u8(answer, (uint8_t)(is_own ? follow_order(idle, number, order) : PROGRESS_DONE));
}

/* ---- the coordinator: `txn` reads the database at hand ---- */

static bool rest(struct sql_txn *txn, uint64_t ns) { return data_sleep(txn->side, ns, &txn->data_error) == ST_OK; }

struct poll_result {
    uint64_t idle_ns;
    enum progress progress;
    bool is_complete;
};

/* A shard that does not answer in time counts as busy. Without an order, the poll stops this node's builders. */
static struct poll_result poll_shards(struct sql_txn *txn, struct bytes order)
{
    struct buf question = {0}, answers = {0};
    buf_put_u8(&question, ASK_IDLE);
    buf_put_u64(&question, engine_node_id(txn->engine));
    buf_put_u64(&question, order.n != 0 ? idle_of(txn->engine)->last_number : 0);
    buf_put_bytes(&question, order);
    bool is_complete = survey_replicas(txn->engine, txn->database->table, buf_view(&question), &answers);
    struct poll_result all = {is_complete ? UINT64_MAX : 0, PROGRESS_DONE, is_complete};
    for (struct reader in = reader_of(buf_view(&answers)); reader_left(&in) != 0 && !in.failed;) {
        uint64_t idle_ns = reader_u64(&in);
        enum progress progress = reader_u8(&in);
        all = (struct poll_result){MIN(all.idle_ns, idle_ns), MAX(all.progress, progress), is_complete};
    }
    buf_deinit(&question);
    buf_deinit(&answers);
    return all;
}

/* False if the node is stopping. While this shard is busy itself, it asks no others. */
static bool await_idle_time(struct sql_txn *txn)
{
    struct idle_segments *idle = idle_of(txn->engine);
    for (;;) {
        uint64_t idle_ns = measure_clients(idle) && can_build(idle)
                               ? of_shard(idle)->clients.measured_ns - of_shard(idle)->clients.busy_ns
                               : 0;
        if (idle_ns >= idle->idle_needed_ns) idle_ns = poll_shards(txn, (struct bytes){0}).idle_ns;
        if (idle_ns >= idle->idle_needed_ns) return true;
        if (!rest(txn, MIN(idle->idle_needed_ns - idle_ns + POLL_NS, IDLE_MIN_NS))) return false;
    }
}

static enum progress give_order(struct sql_txn *txn, struct bytes order)
{
    struct idle_segments *idle = idle_of(txn->engine);
    idle->last_number++;
    struct poll_result poll;
    for (;;) {
        poll = poll_shards(txn, order);
        if (poll.idle_ns < IDLE_MIN_NS || poll.progress == PROGRESS_INTERRUPTED) break;
        if (poll.progress != PROGRESS_WORKING) return poll.progress;
        if (!rest(txn, POLL_NS)) return PROGRESS_FAILED;
    }
    poll_shards(txn, (struct bytes){0});
    if (poll.is_complete) idle->idle_needed_ns = MIN(2 * idle->idle_needed_ns, IDLE_MAX_NS);
    return PROGRESS_INTERRUPTED;
}

static void put_piece(void *order, uint16_t shard, struct data_range range)
{
    buf_put_u16(order, shard);
    buf_put_lp(order, range.lo);
    buf_put_lp(order, range.hi);
}

/* The sample decides where the pieces go. */
static enum progress await_sample(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    for (unsigned looks = 0; looks < SAMPLE_LOOKS_MAX && !statistics_are_settled(txn, table); looks++)
        if (!rest(txn, SAMPLE_LOOK_NS)) return PROGRESS_FAILED;
    return PROGRESS_DONE;
}

/* A table's files are made again only when it has grown by half, so all of that together costs about three times the last. */
static enum progress prepare_table(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    struct idle_segments *idle = idle_of(txn->engine);
    uint64_t id = (uint64_t)txn->database->table << 32 | table->storage_id;
    uint64_t rows = (uint64_t)table_statistics(txn, table).rows;
    uint32_t rows_table;
    if (rows < TABLE_ROWS_MIN) return PROGRESS_DONE;
    if (!placement_table(txn, table, &rows_table, err)) return PROGRESS_FAILED;
    struct table_note before = notes_get(&idle->prepared, id), now = {rows, layout_epoch(idle, rows_table)};
    bool has_grown = rows >= before.size + before.size / 2;
    if (!has_grown && (now.layout_epoch == before.layout_epoch || before.rechecks == RECHECKS_MAX))
        return PROGRESS_DONE;
    if (!has_grown) now = (struct table_note){before.size, now.layout_epoch, before.rechecks + 1};
    struct buf order = {0};
    buf_put_u32(&order, txn->database->oid);
    buf_put_u32(&order, txn->database->table);
    buf_put_u32(&order, table->oid);
    buf_put_u8(&order, has_grown && before.size != 0);
    size_t head_bytes = order.n;
    enum progress progress = local_pieces_each(txn, table, put_piece, &order, err) ? PROGRESS_DONE : PROGRESS_FAILED;
    if (order.n != head_bytes) {
        progress = give_order(txn, buf_view(&order));
        if (progress == PROGRESS_DONE) notes_set(&idle->prepared, id, now);
        diag(DIAG_DEBUG, "columns.ordered oid=%u rows=%" PRIu64 " progress=%d", table->oid, rows, (int)progress);
    }
    buf_deinit(&order);
    return progress;
}

static bool can_have_segments(const struct relation *object)
{
    return object->kind == OBJECT_TABLE && !object->temporary && !relation_is_partitioned(object) &&
           !table_is_global(object);
}

typedef enum progress table_step(struct sql_txn *txn, const struct relation *table, struct sql_error *err);

/* Each step waits for idle time. A table that fails does not hold up the others. */
static bool for_each_table(struct sql_txn *txn, table_step *step, struct sql_error *err)
{
    const struct relation *object;
    bool ok = true;
    for (uint32_t after = 0; (object = schema_view_next(txn->names.view, after)) != NULL;) {
        if (can_have_segments(object) && !await_idle_time(txn)) return false;
        enum progress progress = can_have_segments(object) ? step(txn, object, err) : PROGRESS_DONE;
        if (progress != PROGRESS_INTERRUPTED) after = object->oid;
        ok &= progress != PROGRESS_FAILED;
        arena_reset(&txn->arena);
        if (data_yield(txn->side, &txn->data_error) != ST_OK) return false;
    }
    return ok;
}

static void prepare_database(struct idle_segments *idle, uint32_t oid)
{
    struct database_table_name name;
    struct background_reader reader;
    struct sql_error ignored;
    uint32_t table;
    if (data_internal_table_find(idle->data, database_table_name(&name, oid), &table) != ST_OK) return;
    background_reader_init(&reader, idle->engine, &ignored);
    reader.txn->database = database_at(idle->engine, oid, table);
    bool ok = false;
    for (unsigned attempt = 0; !ok && attempt < ATTEMPTS_MAX && rest(reader.txn, attempt * RETRY_NS + POLL_NS);
         attempt++)
        ok = await_idle_time(reader.txn) && catalog_refresh(reader.txn, &ignored) &&
             for_each_table(reader.txn, await_sample, &ignored) && for_each_table(reader.txn, prepare_table, &ignored);
    if (!ok && !data_stopping(idle->data)) diag(DIAG_INFO, "columns.given_up database=%u", oid);
    background_reader_deinit(&reader);
}

static void coordinate(void *ctx)
{
    struct idle_segments *idle = ctx;
    while (!data_stopping(idle->data) && id_queue_count(&idle->databases) != 0) {
        if (of_shard(idle)->is_preparing) {
            fiber_sleep(NS_PER_S);
            continue;
        }
        of_shard(idle)->is_preparing = true;
        prepare_database(idle, (uint32_t)id_queue_pop(&idle->databases));
        of_shard(idle)->is_preparing = false;
    }
    if (!data_stopping(idle->data)) diag(DIAG_INFO, "columns.prepared");
    idle->has_coordinator = false;
}

void idle_segments_add(struct sql_engine *engine, uint32_t database_oid)
{
    struct idle_segments *idle = idle_of(engine);
    id_queue_push(&idle->databases, database_oid);
    idle->idle_needed_ns = IDLE_MIN_NS; /* the pauses of a load say nothing about the time after it */
    if (idle->has_coordinator || data_stopping(idle->data)) return;
    idle->has_coordinator = true;
    data_spawn(idle->data, coordinate, idle);
}

/* ---- noticing large databases ---- */

/* A branch shares its rows' files with its parent, and would no longer be free if it had segments of its own. */
static bool is_of_original_database(const struct catalog_table *table)
{
    return definition_is_internal(&table->is) && strncmp(table->is.name + 1, "sql.", 4) == 0 &&
           table->is.extra[TABLE_EXTRA_COPIED_AT] == 0;
}

void idle_segments_tick(struct sql_engine *engine, const struct idle_segments_node *node)
{
    struct idle_segments *idle = idle_of(engine);
    const struct catalog *catalog = gate_catalog(data_gate(idle->data));
    idle->disk = node->disk;
    measure_clients(idle);
    if (catalog == NULL || engine->options.column_files_bytes == 0) return;
    for (size_t i = 0; i < MIN(catalog->table_count, (size_t)TABLES_PER_TICK); i++) {
        const struct catalog_table *table = &catalog->tables[idle->next_table++ % catalog->table_count];
        if (!is_of_original_database(table)) continue;
        /* Such a replica would pass the builder's reads on to its leader, and the rows would be sent a second time. */
        if (node->is_catching_up(node->ctx, table)) idle->clients.busy_ns = idle->clients.measured_ns;
        struct table_note before = notes_get(&idle->reported, table->id), now = {node->count_keys(node->ctx, table)};
        bool is_resized = MAX(now.size, before.size) - MIN(now.size, before.size) >= CHANGED_KEYS_MIN;
        if (!is_resized && before.size == 0) continue;
        now.layout_epoch = layout_epoch(idle, table->id);
        if (!is_resized && now.layout_epoch == before.layout_epoch) continue;
        notes_set(&idle->reported, table->id, now);
        if (is_resized) idle->clients.busy_ns = idle->clients.measured_ns; /* a load's client may be at any node */
        node->report_database(node->ctx, definition_project(&table->is), database_oid_of_table(table->is.name));
    }
}

struct idle_segments *idle_segments_new(struct sql_engine *engine)
{
    struct idle_segments idle = {engine, engine->options.data};
    return mem_copy(&idle, sizeof idle);
}

void idle_segments_free(struct idle_segments *idle)
{
    ASSERT(!idle->has_coordinator && idle->builder.progress != PROGRESS_WORKING);
    notes_clear(&idle->reported);
    notes_clear(&idle->prepared);
    id_queue_deinit(&idle->databases);
    buf_deinit(&idle->builder.order);
    mem_free(idle);
}
