/* load.c - writes a statement's rows and index entries as bulk runs, once there are many.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Bulk runs are no part of the transaction, so they go only under storage ids that this statement has taken. Nobody else knows those
 * until the commit. If the statement is rolled back, so is the definition that names them. DDL has such ids already. COPY and INSERT
 * give an empty table new ones, as TRUNCATE does.
 *
 * A table with PARTITION BY is loaded if all its partitions are empty. Each gets new ids when its first row comes. One that
 * can't be loaded takes its rows through the transaction, beside the runs of the others.
 *
 * Each id is recorded as garbage before its first run, and the transaction takes that back (placement_reserve).
 *
 * These loads stay ordinary transactions, each for the reason below it:
 *
 *   The table has rows
 *       Readers would see the runs one by one
 *   A continuous view follows the table
 *       Runs are not in the change feed
 *   The table has an INSERT trigger
 *       The trigger could not read the runs
 *   An INSERT inside a transaction block, into a table that others can write
 *       They would wait until the block ends, which they don't for a small INSERT
 *   A table that refers to itself, above READ COMMITTED
 *       A parent must be in the snapshot, or be the transaction's own write
 *   An INSERT inside a routine
 *       The statement that called the routine may be writing the table under its old storage ids
 *   The table has a DEFERRABLE UNIQUE constraint
 *       Its check looks each row up in the index
 *   A transaction block above READ COMMITTED that has its snapshot
 *       It would not see its own rows
 *   A partitioned table at SERIALIZABLE
 *       Old and new rows share a key range, so the runs would fail the validation of its scans
 *
 * A COPY cannot be run again, so it must not find its table renewed. If the table looks empty, COPY therefore takes a
 * weak lock before it accepts data: it waits for a load under way, and keeps others from starting one.
 * So does a statement in a transaction block, which can't be run again at the commit. Readers need no lock: see old_snapshot.h.
 *
 * A load through a parent with PARTITION BY begins only if all partitions seem empty, so that a large INSERT into a
 * table in use renews nothing under other sessions. It locks the parent, and then each partition when its first row
 * comes. A partition that can't be loaded takes its rows through the transaction. COPY takes its weak lock on the
 * parent at once, and on a partition before the first row.
 *
 * A VOLATILE routine must see the statement's earlier rows. Before its first query the load is finished and the new
 * definitions are stored. The statement's writers follow them (`load_successor`), and go on in the transaction. */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/bulk/bulk.h"
#include "data/txn/retake.h"
#include "sql/catalog/indexes/exclusions.h"
#include "sql/catalog/locks/relation_locks.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/schema_lease.h"
#include "sql/storage/bulk/catch_up.h"
#include "sql/storage/rows/routing.h"
#include "sql/storage/storage_internal.h"
#include "sql/storage/write/triggers.h"

#define MEMORY_MAX        (128u << 20) /* of one statement's load */
#define MEMORY_MIN        (2u << 20)   /* … however little the node has left */
#define STREAM_MEMORY_MIN (16u << 10)
#define STREAMS_MAX       256u /* for the partitions of one table; each may need a temporary file */

struct loaded_table {
    const struct relation *table; /* the definition that the rows will belong to */
    struct relation *renewed;     /* the same, if it is yet to be stored */
    struct load_stream *streams;
    size_t stream_count;
};

struct load {
    struct buf tables;  /* struct loaded_table */
    struct map streams; /* by given_id. The load itself stands for an id that it does not take */
    bool routed;        /* partitions join as their rows come */
    size_t stream_count, stream_memory_bytes;
    struct load_memory memory;
    struct buf key;
};

static struct loaded_table *loaded_at(const struct load *load, size_t index)
{
    return index < BUF_COUNT(load->tables, struct loaded_table) ? &BUF_ITEMS(load->tables, struct loaded_table)[index]
                                                                : NULL;
}

static struct load_stream *stream_of(const struct load *load, uint32_t given_id)
{
    void *stream = load != NULL ? map_get(&load->streams, given_id) : NULL;
    return stream != load ? stream : NULL;
}

/* ---- deciding ---- */

/* The transaction's later reads must see the runs, whose versions are later than any snapshot that it has now. At SERIALIZABLE its
 * scans of a placed table would cover the runs too, and take them for another transaction's changes. */
static bool isolation_allows(const struct sql_txn *txn, const struct relation *table)
{
    enum sql_isolation isolation = txn->settings->isolation;
    if (isolation == SQL_SERIALIZABLE && placement_rotates_keys(&table->placement)) return false;
    return isolation == SQL_READ_COMMITTED || txn->run->alone ||
           (txn_snapshot_time(txn->data) == 0 && !relation_is_partitioned(table));
}

/* New storage is a change of the definition, which a table by region would need in every region. */
static bool can_get_storage(struct sql_txn *txn, const struct relation *table)
{
    return !table_is_by_region(table) && regional_parent(&txn->names, table) == NULL &&
           !database_is_cut_off(txn->database);
}

static bool refers_to_itself(struct sql_txn *txn, const struct relation *table)
{
    for (size_t i = 0; i < table->constraint_count; i++) {
        const struct relation *parent = table->constraints[i].kind == CONSTRAINT_FOREIGN
                                            ? schema_object(&txn->names, table->constraints[i].parent_oid)
                                            : NULL;
        if (parent != NULL && partition_root_oid(txn, parent) == partition_root_oid(txn, table)) return true;
    }
    return false;
}

static bool may_load(struct sql_txn *txn, const struct load_offer *offer)
{
    const struct relation *table = offer->table;
    if (offer->target == LOAD_INTO_EMPTY ? !can_get_storage(txn, table) : table_is_by_region(table)) return false;
    if (txn->settings->bulk_threshold_bytes < 0) return false;
    if (table->followed && offer->index == NULL) return false; /* continuous views need the change feed */
    if (offer->target == LOAD_INTO_EMPTY &&
        (triggers_watch_inserts(txn, table) || relation_has_deferrable_key(table) || relation_has_exclusion(table)))
        return false;
    if (offer->target == LOAD_INTO_EMPTY && txn->settings->isolation != SQL_READ_COMMITTED &&
        refers_to_itself(txn, table))
        return false;
    if (table->move.storage_id != 0) return false; /* new storage would end the move */
    for (size_t i = 0; offer->target == LOAD_INTO_EMPTY && i < table->index_count; i++)
        if (!table->indexes[i].valid) return false; /* it may be being built */
    return isolation_allows(txn, table);
}

void storage_offer_load(struct sql_txn *txn, const struct relation *table, const struct index *index,
                        enum load_target target)
{
    struct load_offer offer = {table, index, target};
    ASSERT(txn->storage->load == NULL);
    /* Inside a routine, the statements that follow need snapshots of their own, and those that wait may be writing the table. */
    bool may_nest = target == LOAD_INTO_NEW && txn->settings->isolation == SQL_READ_COMMITTED;
    bool watched = txn->storage->triggers != NULL || (txn->storage->suspended > 0 && !may_nest);
    txn->storage->offer = !watched && may_load(txn, &offer) ? offer : (struct load_offer){0};
}

/* A glance from outside the transaction, which takes no lock and leaves nothing to validate. */
static bool seems_empty(struct sql_txn *txn, const struct relation *table, bool *out, struct sql_error *err)
{
    enum { GLANCE_ROWS = 16 };
    uint32_t rows_table;
    if (!placement_table(txn, table, &rows_table, err)) return false;
    struct rows_cursor cursor = {txn->side, rows_table, table, DATA_LATEST | DATA_KEYS_ONLY, GLANCE_ROWS};
    const struct data_row *rows;
    size_t count = 0;
    enum status st = rows_cursor_next(&cursor, &rows, &count, &txn->data_error);
    *out = true;
    for (size_t i = 0; st == ST_OK && i < count; i++)
        if (!placement_rotates_keys(&table->placement) || placed_key_belongs(rows[i].key, table->storage_id))
            *out = false;
    rows_cursor_close(&cursor);
    return sql_txn_ok(txn, st, err);
}

bool storage_suits_build_beside(struct sql_txn *txn, const struct relation *table, const struct index *index, bool *out,
                                struct sql_error *err)
{
    uint32_t rows_table;
    *out = false;
    if (!may_load(txn, &(struct load_offer){table, index, LOAD_INTO_NEW})) return true;
    if (!placement_table(txn, table, &rows_table, err)) return false;
    struct rows_cursor cursor = {txn->side, rows_table, table, DATA_LATEST, 0};
    int64_t bytes = 0;
    enum status st = ST_OK;
    for (size_t count = 1; st == ST_OK && count != 0 && bytes < txn->settings->bulk_threshold_bytes;) {
        const struct data_row *rows;
        st = rows_cursor_next(&cursor, &rows, &count, &txn->data_error);
        for (size_t i = 0; st == ST_OK && i < count; i++)
            bytes += (int64_t)(sizeof(struct pending) + rows[i].key.n + rows[i].value.n);
    }
    rows_cursor_close(&cursor);
    *out = bytes >= txn->settings->bulk_threshold_bytes;
    return sql_txn_ok(txn, st, err);
}

static bool has_no_rows(struct sql_txn *txn, const struct relation *table, bool *out, struct sql_error *err)
{
    struct table_scan_options options = {.relation = table, .rows_hint = 1, .counting = NOT_COUNTED};
    struct table_scan *scan = scan_open(txn, &options, DATA_LATEST);
    const struct table_row *rows;
    size_t count = 0;
    bool ok = table_scan_next(scan, &rows, &count, err);
    table_scan_close(scan);
    *out = count == 0;
    return ok;
}

/* It does not wait, as two loads that did could deadlock. */
static bool try_lock(struct sql_txn *txn, const struct relation *table, bool *out, struct sql_error *err)
{
    *out = relation_lock(txn, table, TABLE_EXCLUSIVE, RELATION_NOWAIT, err) &&
           catalog_lock_rows(txn, table, DATA_NOWAIT | DATA_LOCK_RETAKEN, err);
    return *out || strcmp(err->sqlstate, "55P03") == 0;
}

/* Nor does it wait for a change of the grants, or fail for one. If the definition has changed otherwise, the writer's guard says so. */
static bool try_lock_definition(struct sql_txn *txn, const struct relation *table, bool *out, struct sql_error *err)
{
    bool was_stale = txn->run->stale;
    txn->run->stale = false;
    *out = catalog_lock_definition(txn, table, DATA_EXCLUSIVE, DATA_NOWAIT | DATA_LOCK_RETAKEN, err);
    bool ok = *out || txn->run->stale || strcmp(err->sqlstate, "55P03") == 0;
    txn->run->stale = was_stale;
    return ok;
}

/* However long the load takes, its commit can then tell whether a lost lock has mattered. */
static bool note_locked_empty(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    struct catalog_key key;
    uint8_t id[PREFIX_BYTES];
    uint32_t rows_table;
    if (table->version == DATA_OWN_VERSION) return true;
    if (!placement_table(txn, table, &rows_table, err)) return false;
    put_be32(id, table->storage_id);
    txn_found_range_empty(txn->data, rows_table, catalog_rows_range(&key, table),
                          bytes_of(id, placement_rotates_keys(&table->placement) ? sizeof id : 0));
    return true;
}

static bool try_lock_empty(struct sql_txn *txn, const struct relation *table, bool *out, struct sql_error *err)
{
    if (table->version != DATA_OWN_VERSION) {
        if (!seems_empty(txn, table, out, err) || (*out && !try_lock(txn, table, out, err))) return false;
        if (!*out) return true;
    }
    return has_no_rows(txn, table, out, err) && (!*out || try_lock_definition(txn, table, out, err)) &&
           (!*out || note_locked_empty(txn, table, err));
}

/* Locks the table if it is empty and nobody else is writing it. */
static bool lock_if_empty(struct sql_txn *txn, const struct relation *table, bool *out, struct sql_error *err)
{
    struct lock_mark before = txn_mark_locks(txn->data);
    if (!try_lock_empty(txn, table, out, err)) return false;
    if (*out) return true;
    relation_locks_release(txn, &before);
    txn_release_locks(txn->data, &before);
    return true;
}

static size_t count_streams(const struct relation *table)
{
    return 1 + table->index_count - (relation_primary(table) != NULL);
}

/* Clears *suits unless every partition seems empty and has no trigger for the rows. Adds up their streams. */
static bool survey_partitions(struct sql_txn *txn, const struct relation *parent, bool *suits, size_t *streams,
                              struct sql_error *err)
{
    for (size_t i = 0; *suits && i < partition_count(parent); i++) {
        const struct relation *part = partition_at(&txn->names, parent, i);
        *suits = part != NULL && !triggers_watch_inserts(txn, part) && !placement_is_down(txn, part);
        if (!*suits) break;
        if (!relation_is_partitioned(part)) *streams += count_streams(part);
        if (relation_is_partitioned(part) ? !survey_partitions(txn, part, suits, streams, err)
                                          : !seems_empty(txn, part, suits, err))
            return false;
    }
    return true;
}

/* ---- beginning ---- */

struct load_memory load_take_memory(struct sql_txn *txn)
{
    struct load_memory taken = {sql_txn_budget(txn), MIN(txn->settings->query.memory_bytes_max / 4, MEMORY_MAX)};
    for (const struct query_budget *budget = taken.budget; budget != NULL; budget = budget->parent) {
        size_t limit = budget->bytes_max, used = query_budget_used(budget);
        taken.bytes = MIN(taken.bytes, MAX((limit - MIN(used, limit)) / 2, MEMORY_MIN));
    }
    query_budget_add(taken.budget, MEMORY_SPILLABLE, taken.bytes);
    return taken;
}

void load_give_memory(struct load_memory taken) { query_budget_add(taken.budget, MEMORY_SPILLABLE, -taken.bytes); }

bool load_stream_open(struct sql_txn *txn, const struct placement *placement, struct load_stream *stream,
                      size_t memory_bytes, struct sql_error *err)
{
    uint8_t prefix[PREFIX_BYTES];
    struct catalog_key record, range;
    struct data_bulk_options options = {.table = txn->database->table, .memory_bytes = memory_bytes};
    txn->storage->has_loaded = true;
    put_be32(prefix, stream->given_id);
    const struct placed_storage *placed = placed_storage_of(&txn->runtime, bytes_of(prefix, sizeof prefix));
    stream->placed = placed != NULL && placed->rotated;
    if (placed != NULL) options.table = placed->table;
    struct data_range keys = catalog_range(&range, stream->storage_id);
    options.start = !stream->placed ? keys.lo : (struct bytes){0};
    options.end = !stream->placed ? keys.hi : (struct bytes){0};
    /* The Cairn table of a new placed table is garbage as a whole until the commit, and its drop refuses later runs. */
    if ((placed == NULL || stream->storage_id != placement->home_oid) && !MUTATION("load_not_recorded_as_garbage")) {
        options.witness.table = txn->database->table;
        options.witness.key = catalog_key(&record, PREFIX_GARBAGE, stream->storage_id);
        if (!placement_reserve(txn, stream->storage_id, placed != NULL ? placement : NULL, &options.witness.version,
                               err))
            return false;
    }
    stream->table = options.table;
    stream->witness = options.witness.version;
    stream->bulk = data_bulk_open(txn->data, &options);
    return true;
}

static void add_stream(struct load *load, struct loaded_table *loaded, uint32_t given_id, uint32_t storage_id)
{
    loaded->streams[loaded->stream_count] = (struct load_stream){.given_id = given_id, .storage_id = storage_id};
    map_set(&load->streams, given_id, &loaded->streams[loaded->stream_count++]);
    load->stream_count++;
}

static bool add_table(struct sql_txn *txn, const struct load_offer *offer, struct sql_error *err)
{
    const struct relation *given = offer->table;
    struct load *load = txn->storage->load;
    struct loaded_table added = {.table = given,
                                 .streams = mem_alloc((given->index_count + 1) * sizeof *added.streams)};
    buf_put(&load->tables, &added, sizeof added);
    struct loaded_table *loaded = loaded_at(load, BUF_COUNT(load->tables, struct loaded_table) - 1);
    if (offer->target == LOAD_INTO_EMPTY) {
        loaded->table = loaded->renewed = object_copy(given);
        loaded->renewed->loads++;
        if (!catalog_renew_storage(txn, loaded->renewed, err)) return false;
    }
    if (offer->index == NULL) add_stream(load, loaded, given->storage_id, loaded->table->storage_id);
    for (size_t i = 0; i < given->index_count; i++)
        if (!given->indexes[i].primary && (offer->index == NULL || offer->index == &given->indexes[i]))
            add_stream(load, loaded, given->indexes[i].storage_id, loaded->table->indexes[i].storage_id);
    for (size_t i = 0; i < loaded->stream_count; i++)
        if (!load_stream_open(txn, &loaded->table->placement, &loaded->streams[i], load->stream_memory_bytes, err))
            return false;
    return true;
}

static void open_load(struct sql_txn *txn, size_t streams, bool routed)
{
    struct load *load = txn->storage->load = mem_zalloc(sizeof *load);
    load->routed = routed;
    load->memory = load_take_memory(txn);
    load->stream_memory_bytes = MAX(load->memory.bytes / MAX(streams, 1u), STREAM_MEMORY_MIN);
}

/* The parent's lock makes a COPY through it wait at its start, when it holds no partition that this load may come to need. */
static bool begin_routed(struct sql_txn *txn, const struct relation *parent, struct sql_error *err)
{
    bool suits = true;
    size_t streams = 0;
    if (!survey_partitions(txn, parent, &suits, &streams, err) || (suits && !try_lock(txn, parent, &suits, err)))
        return false;
    if (suits) open_load(txn, MIN(streams, STREAMS_MAX), true);
    return !suits || note_locked_empty(txn, parent, err);
}

bool load_begin(struct sql_txn *txn, struct sql_error *err)
{
    struct load_offer offer = txn->storage->offer;
    bool suits = offer.target == LOAD_INTO_NEW;
    txn->storage->offer = (struct load_offer){0};
    if (!isolation_allows(txn, offer.table)) return true; /* the statement may have taken the snapshot by now */
    if (!suits && relation_is_partitioned(offer.table)) return begin_routed(txn, offer.table, err);
    if (!suits && !lock_if_empty(txn, offer.table, &suits, err)) return false;
    if (suits) open_load(txn, offer.index != NULL ? 1 : count_streams(offer.table), false);
    return !suits || add_table(txn, &offer, err);
}

/* A row comes before its index entries, so the first key of a partition is that of a row. */
static bool meet_storage(struct sql_txn *txn, struct bytes key, struct sql_error *err)
{
    struct load *load = txn->storage->load;
    struct load_offer offer = {.table = table_of_key(txn, key), .target = LOAD_INTO_EMPTY};
    bool suits = offer.table != NULL && load->stream_count + count_streams(offer.table) <= STREAMS_MAX &&
                 may_load(txn, &offer);
    map_set(&load->streams, get_be32(key.p), load);
    return !suits || (lock_if_empty(txn, offer.table, &suits, err) && (!suits || add_table(txn, &offer, err)));
}

/* ---- adding ---- */

bool load_stream_report_duplicate(struct sql_txn *txn, const struct load_stream *stream, struct bytes stored,
                                  struct sql_error *err)
{
    uint8_t *key = arena_alloc(&txn->arena, stored.n + PREFIX_BYTES);
    struct bytes rest = stream->placed ? bytes_of(stored.p, stored.n - PREFIX_BYTES) : key_without_prefix(stored);
    put_be32(key, stream->given_id);
    memcpy(key + PREFIX_BYTES, rest.p, rest.n);
    return storage_report_duplicate(txn, bytes_of(key, PREFIX_BYTES + rest.n), err);
}

bool load_stream_ok(struct sql_txn *txn, const struct load_stream *stream, enum status st, struct sql_error *err)
{
    return st == ST_EXISTS ? load_stream_report_duplicate(txn, stream, data_bulk_duplicate(stream->bulk), err)
                           : sql_txn_ok(txn, st, err);
}

struct bytes load_stream_key(const struct load_stream *stream, struct bytes key, struct buf *space)
{
    if (!stream->placed && stream->storage_id == stream->given_id) return key;
    buf_clear(space);
    if (!stream->placed) buf_put_be32(space, stream->storage_id);
    buf_put_bytes(space, key_without_prefix(key));
    if (stream->placed) buf_put_be32(space, stream->storage_id);
    return buf_view(space);
}

bool load_stream_add(struct sql_txn *txn, const struct load_stream *stream, struct bytes key, struct bytes value,
                     struct buf *space, struct sql_error *err)
{
    enum status st = data_bulk_add(stream->bulk, load_stream_key(stream, key, space), value, &txn->data_error);
    return st == ST_OK || load_stream_ok(txn, stream, st, err);
}

bool load_add(struct sql_txn *txn, struct bytes key, struct bytes value, bool *out_taken, struct sql_error *err)
{
    struct load *load = txn->storage->load;
    if (load->routed && map_get(&load->streams, get_be32(key.p)) == NULL && !meet_storage(txn, key, err)) return false;
    const struct load_stream *stream = stream_of(load, get_be32(key.p));
    *out_taken = stream != NULL;
    ASSERT(*out_taken || load->routed);
    return !*out_taken || load_stream_add(txn, stream, key, value, &load->key, err);
}

static bool checks_foreign_keys(const struct sql_txn *txn, const struct relation *table)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].deferrable) return false;
    return !txn->settings->as_replica && !table->foreign_keys_disabled;
}

bool load_checks_foreign_keys(const struct sql_txn *txn, const struct relation *table)
{
    const struct load_stream *stream = stream_of(txn->storage->load, table->storage_id);
    return stream != NULL && stream->storage_id != stream->given_id && checks_foreign_keys(txn, table);
}

uint64_t load_keys_stored(const struct sql_txn *txn)
{
    const struct load *load = txn->storage->load;
    const struct loaded_table *loaded;
    uint64_t keys = 0;
    for (size_t t = 0; load != NULL && (loaded = loaded_at(load, t)) != NULL; t++)
        for (size_t i = 0; i < loaded->stream_count; i++)
            if (loaded->streams[i].bulk != NULL) keys += data_bulk_stored(loaded->streams[i].bulk);
    return keys;
}

/* ---- ending ---- */

typedef const struct relation *relation_pointer;

static bool check_foreign_keys(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    for (size_t i = 0;
         foreign_keys_enabled(txn, table) && checks_foreign_keys(txn, table) && i < table->constraint_count; i++)
        if (table->constraints[i].kind == CONSTRAINT_FOREIGN &&
            !storage_validate_foreign(txn, table, &table->constraints[i], err))
            return false;
    return true;
}

static bool publish(struct sql_txn *txn, const struct loaded_table *loaded, struct sql_error *err)
{
    for (const struct load_stream *stream = loaded->streams; stream < loaded->streams + loaded->stream_count; stream++)
        if (!load_stream_ok(txn, stream, data_bulk_finish(stream->bulk, &txn->data_error), err)) return false;
    if (loaded->renewed == NULL) return true;
    if (!catalog_store(txn, loaded->renewed, err)) return false;
    relation_pointer kept = object_ref(loaded->renewed);
    buf_put(&txn->storage->renewed, &kept, sizeof(relation_pointer));
    return true;
}

bool load_finish(struct sql_txn *txn, struct sql_error *err)
{
    struct storage_session *storage = txn->storage;
    const struct loaded_table *loaded;
    size_t first = BUF_COUNT(storage->renewed, relation_pointer);
    storage->offer = (struct load_offer){0};
    if (storage->load == NULL) return true;
    bool ok = true;
    for (size_t i = 0; ok && (loaded = loaded_at(storage->load, i)) != NULL; i++) ok = publish(txn, loaded, err);
    load_discard(txn);
    storage->streaming = false;
    ok = ok && pending_flush(txn, err); /* a foreign key may refer to a partition that was not loaded */
    for (size_t i = first; ok && i < BUF_COUNT(storage->renewed, relation_pointer); i++)
        ok = check_foreign_keys(txn, BUF_ITEMS(storage->renewed, relation_pointer)[i], err);
    return ok;
}

const struct relation *load_successor(struct sql_txn *txn, const struct relation *table)
{
    const struct buf *renewed = &txn->storage->renewed;
    const struct relation *now = renewed->n != 0 ? schema_object(&txn->names, table->oid) : table;
    for (size_t i = 0; now != table && i < BUF_COUNT(*renewed, relation_pointer); i++)
        if (BUF_ITEMS(*renewed, relation_pointer)[i] == now) return now;
    return table;
}

void load_discard(struct sql_txn *txn)
{
    struct load *load = txn->storage->load;
    const struct loaded_table *loaded;
    txn->storage->offer = (struct load_offer){0};
    txn->storage->load = NULL;
    if (load == NULL) return;
    for (size_t t = 0; (loaded = loaded_at(load, t)) != NULL; t++) {
        for (size_t i = 0; i < loaded->stream_count; i++) data_bulk_close(loaded->streams[i].bulk);
        object_unref(loaded->renewed);
        mem_free(loaded->streams);
    }
    load_give_memory(load->memory);
    buf_deinit(&load->tables);
    map_deinit(&load->streams);
    buf_deinit(&load->key);
    mem_free(load);
}

void load_forget_renewed(struct storage_session *storage)
{
    for (size_t i = 0; i < BUF_COUNT(storage->renewed, relation_pointer); i++)
        object_unref(BUF_ITEMS(storage->renewed, relation_pointer)[i]);
    buf_deinit(&storage->renewed);
}
