/* load.c - writes a statement's rows and index entries as bulk runs, once there are many.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Bulk runs are no part of the transaction, so they go only under storage ids that this statement has taken. Nobody else knows those
 * until the commit. If the statement is rolled back, so is the definition that names them. DDL has such ids already. COPY and INSERT
 * give an empty table new ones, as TRUNCATE does; docs/internals/bulk.md has the conditions and their reasons.
 *
 * Each id is recorded as garbage before its first run, and the transaction takes that back (placement_reserve). */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/bulk.h"
#include "query/catalog/partitions.h"
#include "query/catalog/placement.h"
#include "query/storage/storage_internal.h"

#define MEMORY_MAX        (128u << 20) /* of one statement's load */
#define MEMORY_MIN        (2u << 20)   /* … however little the node has left */
#define STREAM_MEMORY_MIN (16u << 10)

/* The keys of one storage id. */
struct stream {
    uint32_t given_id; /* that the writer's keys begin with */
    uint32_t storage_id;
    bool placed;
    struct data_bulk *bulk;
};

struct load {
    const struct relation *table; /* the definition that the rows will belong to */
    struct relation *renewed;     /* the same, if it is yet to be stored */
    struct stream *streams;
    size_t stream_count, last_used;
    size_t memory_bytes; /* taken from the node's budget */
    struct buf key;
};

/* ---- deciding ---- */

/* The transaction's later reads must see the runs, whose versions are later than any snapshot that it has now. At SERIALIZABLE its
 * scans of a placed table would cover the runs too, and take them for another transaction's changes. */
static bool isolation_allows(const struct sql_txn *txn, const struct relation *table)
{
    enum sql_isolation isolation = txn->settings->isolation;
    if (isolation == SQL_SERIALIZABLE && table->placement.kind != PLACED_IN_DATABASE) return false;
    return isolation == SQL_READ_COMMITTED || txn->run->alone || txn_snapshot_time(txn->data) == 0;
}

static bool may_load(const struct sql_txn *txn, const struct load_offer *offer)
{
    const struct relation *table = offer->table;
    if (!data_has_bulk(data_of(txn->data)) || txn->settings->bulk_threshold_bytes < 0) return false;
    if (table->followed && offer->index == NULL) return false; /* continuous views need the change feed */
    if (offer->target == LOAD_INTO_EMPTY && (relation_is_partitioned(table) || relation_has_deferrable_key(table)))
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
    bool watched = txn->storage->triggers != NULL || txn->storage->suspended > 0; /* routines could not read the runs */
    txn->storage->offer = !watched && may_load(txn, &offer) ? offer : (struct load_offer){0};
}

/* A glance from outside the transaction, which takes no lock and leaves nothing to validate. */
static bool seems_empty(struct sql_txn *txn, const struct relation *table, bool *out, struct sql_error *err)
{
    enum { GLANCE_ROWS = 16 };
    struct catalog_key key;
    uint32_t rows_table;
    if (!placement_table(txn, table, &rows_table, err)) return false;
    struct data_cursor *cursor = data_scan(txn->side, rows_table, catalog_rows_range(&key, table),
                                           DATA_LATEST | DATA_KEYS_ONLY, GLANCE_ROWS);
    const struct data_row *rows;
    size_t count = 0;
    enum status st = data_next(cursor, &rows, &count, &txn->data_error);
    *out = true;
    for (size_t i = 0; st == ST_OK && i < count; i++)
        if (table->placement.kind == PLACED_IN_DATABASE || placed_key_belongs(rows[i].key, table->storage_id))
            *out = false;
    data_cursor_close(cursor);
    return sql_txn_ok(txn, st, err);
}

bool storage_await_loads(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    bool empty = false;
    if (table->version == DATA_OWN_VERSION || table->temporary || !data_has_bulk(data_of(txn->data))) return true;
    if (!seems_empty(txn, table, &empty, err)) return false;
    if (empty && !catalog_lock_weakly(txn, table, DATA_KEY_SHARE, 0, err)) return false;
    /* A load that has ended meanwhile has given the table other storage. */
    if (!empty || !catalog_refresh(txn, err)) return !empty;
    return schema_object(&txn->names, table->oid) == table || sql_txn_stale(txn, err);
}

static bool has_no_rows(struct sql_txn *txn, const struct relation *table, bool *out, struct sql_error *err)
{
    struct table_scan_options options = {.relation = table, .rows_hint = 1};
    struct table_scan *scan = scan_open(txn, &options, DATA_LATEST);
    const struct table_row *rows;
    size_t count = 0;
    bool ok = table_scan_next(scan, &rows, &count, err);
    table_scan_close(scan);
    *out = count == 0;
    return ok;
}

/* Locks the table if it is empty and nobody else is writing it. It does not wait, as two loads that did could deadlock. */
static bool lock_if_empty(struct sql_txn *txn, const struct relation *table, bool *out, struct sql_error *err)
{
    if (table->version != DATA_OWN_VERSION) {
        if (!seems_empty(txn, table, out, err)) return false;
        if (!*out) return true;
        *out = catalog_lock_rows(txn, table, DATA_NOWAIT, err);
        if (!*out) return strcmp(err->sqlstate, "55P03") == 0;
    }
    return has_no_rows(txn, table, out, err) && (!*out || catalog_lock(txn, table, DATA_EXCLUSIVE, err));
}

/* ---- beginning ---- */

static size_t take_memory(struct sql_txn *txn)
{
    struct query_budget *budget = sql_txn_budget(txn);
    size_t bytes = MIN(txn->settings->query.memory_bytes_max / 4, MEMORY_MAX);
    if (budget == NULL) return bytes;
    size_t used = budget->bytes[MEMORY_PINNED] + budget->bytes[MEMORY_SPILLABLE];
    bytes = MIN(bytes, MAX((budget->bytes_max - MIN(used, budget->bytes_max)) / 2, MEMORY_MIN));
    budget->bytes[MEMORY_SPILLABLE] += bytes;
    return bytes;
}

static bool open_stream(struct sql_txn *txn, struct stream *stream, size_t memory_bytes, struct sql_error *err)
{
    uint32_t home_oid = txn->storage->load->table->placement.home_oid;
    uint8_t prefix[PREFIX_BYTES];
    struct catalog_key record, range;
    struct data_bulk_options options = {.table = txn->database->table, .memory_bytes = memory_bytes};
    put_be32(prefix, stream->given_id);
    const struct placed_storage *placed = placed_storage_of(txn, bytes_of(prefix, sizeof prefix));
    stream->placed = placed != NULL;
    if (placed != NULL) options.table = placed->table;
    struct data_range keys = catalog_range(&range, stream->storage_id);
    options.start = placed == NULL ? keys.lo : (struct bytes){0};
    options.end = placed == NULL ? keys.hi : (struct bytes){0};
    /* The Cairn table of a new placed table is garbage as a whole until the commit, and its drop refuses later runs. */
    if ((placed == NULL || stream->storage_id != home_oid) && !MUTATION("load_not_recorded_as_garbage")) {
        options.witness.table = txn->database->table;
        options.witness.key = catalog_key(&record, PREFIX_GARBAGE, stream->storage_id);
        if (!placement_reserve(txn, stream->storage_id, placed != NULL ? home_oid : 0, &options.witness.version, err))
            return false;
    }
    stream->bulk = data_bulk_open(txn->data, &options);
    return true;
}

static void add_stream(struct load *load, uint32_t given_id, uint32_t storage_id)
{
    load->streams[load->stream_count++] = (struct stream){.given_id = given_id, .storage_id = storage_id};
}

static bool open_load(struct sql_txn *txn, const struct load_offer *offer, struct sql_error *err)
{
    const struct relation *given = offer->table;
    struct load *load = txn->storage->load = mem_zalloc(sizeof *load);
    load->table = given;
    load->memory_bytes = take_memory(txn);
    load->streams = mem_alloc((given->index_count + 1) * sizeof *load->streams);
    if (offer->target == LOAD_INTO_EMPTY) {
        load->table = load->renewed = object_copy(given);
        if (!catalog_renew_storage(txn, load->renewed, err)) return false;
    }
    if (offer->index == NULL) add_stream(load, given->storage_id, load->table->storage_id);
    for (size_t i = 0; i < given->index_count; i++)
        if (!given->indexes[i].primary && (offer->index == NULL || offer->index == &given->indexes[i]))
            add_stream(load, given->indexes[i].storage_id, load->table->indexes[i].storage_id);
    for (size_t i = 0; i < load->stream_count; i++)
        if (!open_stream(txn, &load->streams[i], MAX(load->memory_bytes / load->stream_count, STREAM_MEMORY_MIN), err))
            return false;
    return true;
}

bool load_begin(struct sql_txn *txn, struct sql_error *err)
{
    struct load_offer offer = txn->storage->offer;
    bool suits = offer.target == LOAD_INTO_NEW;
    txn->storage->offer = (struct load_offer){0};
    if (!isolation_allows(txn, offer.table)) return true; /* the statement may have taken the snapshot by now */
    return (suits || lock_if_empty(txn, offer.table, &suits, err)) && (!suits || open_load(txn, &offer, err));
}

/* ---- adding ---- */

static bool stream_ok(struct sql_txn *txn, const struct stream *stream, enum status st, struct sql_error *err)
{
    if (st != ST_EXISTS) return sql_txn_ok(txn, st, err);
    struct bytes stored = data_bulk_duplicate(stream->bulk);
    uint8_t *key = arena_alloc(&txn->arena, stored.n + PREFIX_BYTES);
    struct bytes rest = stream->placed ? bytes_of(stored.p, stored.n - PREFIX_BYTES) : key_without_prefix(stored);
    put_be32(key, stream->given_id);
    memcpy(key + PREFIX_BYTES, rest.p, rest.n);
    return storage_report_duplicate(txn, bytes_of(key, PREFIX_BYTES + rest.n), err);
}

bool load_add(struct sql_txn *txn, struct bytes key, struct bytes value, struct sql_error *err)
{
    struct load *load = txn->storage->load;
    for (size_t tried = 0; load->streams[load->last_used].given_id != get_be32(key.p); tried++) {
        ASSERT(tried < load->stream_count);
        load->last_used = (load->last_used + 1) % load->stream_count;
    }
    const struct stream *stream = &load->streams[load->last_used];
    if (stream->placed || stream->storage_id != stream->given_id) {
        buf_clear(&load->key);
        if (!stream->placed) buf_put_be32(&load->key, stream->storage_id);
        buf_put_bytes(&load->key, key_without_prefix(key));
        if (stream->placed) buf_put_be32(&load->key, stream->storage_id);
        key = buf_view(&load->key);
    }
    return stream_ok(txn, stream, data_bulk_add(stream->bulk, key, value, &txn->data_error), err);
}

bool load_checks_foreign_keys(const struct sql_txn *txn)
{
    const struct load *load = txn->storage->load;
    if (load == NULL || load->renewed == NULL) return false;
    for (size_t i = 0; i < load->table->constraint_count; i++)
        if (load->table->constraints[i].deferrable) return false;
    return true;
}

uint64_t load_keys_stored(const struct sql_txn *txn)
{
    const struct load *load = txn->storage->load;
    uint64_t keys = 0;
    for (size_t i = 0; load != NULL && i < load->stream_count; i++)
        if (load->streams[i].bulk != NULL) keys += data_bulk_stored(load->streams[i].bulk);
    return keys;
}

/* ---- ending ---- */

static bool check_foreign_keys(struct sql_txn *txn, const struct relation *table, struct sql_error *err)
{
    for (size_t i = 0; i < table->constraint_count; i++)
        if (table->constraints[i].kind == CONSTRAINT_FOREIGN &&
            !storage_validate_foreign(txn, table, &table->constraints[i], err))
            return false;
    return true;
}

bool load_finish(struct sql_txn *txn, const struct relation **table, struct sql_error *err)
{
    struct load *load = txn->storage->load;
    txn->storage->offer = (struct load_offer){0};
    txn->storage->progress.has_read_all = true;
    if (load == NULL) return true;
    bool ok = true, checks_foreign_keys = load_checks_foreign_keys(txn);
    for (const struct stream *stream = load->streams; ok && stream < load->streams + load->stream_count; stream++)
        ok = stream_ok(txn, stream, data_bulk_finish(stream->bulk, &txn->data_error), err);
    if (ok && load->renewed != NULL) {
        ok = catalog_store(txn, load->renewed, err);
        if (ok) *table = load->renewed; /* the transaction's view has it now */
    }
    load_discard(txn);
    return ok && (!checks_foreign_keys || check_foreign_keys(txn, *table, err));
}

void load_discard(struct sql_txn *txn)
{
    struct load *load = txn->storage->load;
    struct query_budget *budget = sql_txn_budget(txn);
    txn->storage->offer = (struct load_offer){0};
    txn->storage->load = NULL;
    if (load == NULL) return;
    for (size_t i = 0; i < load->stream_count; i++) data_bulk_close(load->streams[i].bulk);
    if (budget != NULL) budget->bytes[MEMORY_SPILLABLE] -= load->memory_bytes;
    txn->storage->has_loaded = true;
    object_unref(load->renewed);
    buf_deinit(&load->key);
    mem_free(load->streams);
    mem_free(load);
}
