/* placement.c - the Cairn tables of SQL tables that ask for their own partitioning or replicas.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The garbage record of a storage id (`7 u32`, the id) that is being loaded holds the oid of a
 * placed table or 0 (u32, big-endian), and the byte 2. The collector appends a zero byte when it claims the record. */
#include "sql/catalog/placement/placement.h"

#include <stdio.h>

#include "base/hash.h"
#include "data/bulk/erase.h"
#include "data/bulk/reserve.h"
#include "data/changes/holds.h"
#include "data/clock.h"
#include "data/homes.h"
#include "data/txn/compatible.h"
#include "data/txn/read_guards.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/schema_lease.h"
#include "sql/catalog/schema_log.h"
#include "sql/catalog/snapshot_schema.h"
#include "sql/catalog/txn/txn.h"

/* A row's key begins or ends with its storage id, which is never 0. */
#define MARKER_KEY    BYTES_LIT("\0\0\0\0")
#define GROUP_MARKERS ((struct data_range){BYTES_LIT("\0\0\0"), BYTES_LIT("\0\0\1")})

struct marker_key {
    uint8_t bytes[3 + 2 * sizeof(uint32_t)]; /* of a group's member: three zeros, its id, and the storage id 0 */
};

static struct bytes marker_key(struct marker_key *space, uint32_t member_id)
{
    if (member_id == 0) return MARKER_KEY;
    *space = (struct marker_key){0};
    put_be32(space->bytes + 3, member_id);
    return bytes_of(space->bytes, sizeof space->bytes);
}

struct table_name {
    char text[32];
};

static const char *table_name(struct table_name *name, const struct sql_database *database, uint32_t home_oid)
{
    snprintf(name->text, sizeof name->text, "sql.%u.%u", database->oid, home_oid);
    return name->text;
}

/* The last byte of a garbage record, before it is claimed. */
enum garbage_kind { GARBAGE_ROWS, GARBAGE_TABLE, GARBAGE_LOAD, GARBAGE_MEMBER };
enum { GARBAGE_AT_HOME = 0x10 }; /* beside the kind: the keys begin with the storage id */

static struct bytes garbage_value(uint8_t out[PLACEMENT_GARBAGE_BYTES], const struct placement *placement,
                                  enum garbage_kind kind)
{
    put_be32(out, placement != NULL ? placement->home_oid : 0);
    out[4] = (uint8_t)(kind | (placement != NULL && placement->kind == PLACED_AT_HOME ? GARBAGE_AT_HOME : 0));
    return bytes_of(out, PLACEMENT_GARBAGE_BYTES);
}

struct bytes placement_garbage(uint8_t out[PLACEMENT_GARBAGE_BYTES], const struct placement *placement,
                               bool whole_table)
{
    return garbage_value(out, placement, whole_table ? GARBAGE_TABLE : GARBAGE_ROWS);
}

struct bytes placement_left_group(uint8_t out[PLACEMENT_GARBAGE_BYTES], const struct placement *placement)
{
    return garbage_value(out, placement, GARBAGE_MEMBER);
}

static enum status reserve(struct sql_txn *txn, uint32_t storage_id, const struct placement *placement,
                           enum garbage_kind kind, uint64_t *out_version)
{
    struct catalog_key key;
    uint8_t value[PLACEMENT_GARBAGE_BYTES];
    struct garbage_record record = {txn->database->table, catalog_key(&key, PREFIX_GARBAGE, storage_id), sizeof value};
    return data_reserve(txn->data, record, garbage_value(value, placement, kind).p, out_version, &txn->data_error);
}

bool placement_reserve(struct sql_txn *txn, uint32_t storage_id, const struct placement *placement,
                       uint64_t *out_version, struct sql_error *err)
{
    return sql_txn_ok(txn, reserve(txn, storage_id, placement, GARBAGE_LOAD, out_version), err);
}

bool placement_create(struct sql_txn *txn, const struct relation *relation, struct bytes borders, struct sql_error *err)
{
    const struct placement *placement = &relation->placement;
    const struct sql_database *database = txn->database;
    struct error *cause = &txn->data_error;
    uint64_t version;
    enum status st = reserve(txn, placement->home_oid, placement, GARBAGE_TABLE, &version);
    struct table_name name, base;
    bool colocated = placement->group_oid != placement->home_oid;
    struct data_layout layout = {.borders = borders,
                                 .replicas = colocated ? 0 : placement->replicas,
                                 .colocate_with = colocated ? table_name(&base, database, placement->group_oid) : NULL};
    table_name(&name, database, placement->home_oid);
    if (st == ST_OK && table_has_home(relation))
        st = data_homed_table_create(txn->side, name.text, &layout, &placement->home, BYTES_LIT(""), cause);
    else if (st == ST_OK) st = data_internal_table_create(txn->side, name.text, &layout, cause);
    return sql_txn_ok(txn, st, err);
}

enum status placement_find(struct data_session *data, const struct sql_database *database,
                           const struct placement *placement, uint32_t *out, struct error *err)
{
    struct table_name name;
    return data_internal_table_open(data, table_name(&name, database, placement->home_oid), out, err);
}

enum status placement_find_statistics(struct data_session *data, const struct sql_database *database,
                                      const struct relation *relation, uint32_t *out, struct error *err)
{
    *out = database->table;
    return table_has_home(relation) ? placement_find(data, database, &relation->placement, out, err) : ST_OK;
}

enum status placement_find_cached(struct sql_runtime *runtime, const struct relation *relation, uint32_t *out)
{
    *out = relation->placement.kind == PLACED_IN_DATABASE ? runtime_database_table(runtime) : relation->cache->table;
    if (*out != 0) return ST_OK;
    struct sql_database database = {.oid = runtime_database_oid(runtime)};
    enum status st = placement_find(runtime->side, &database, &relation->placement, out, runtime->data_error);
    if (st == ST_OK) relation->cache->table = *out;
    return st;
}

bool placement_table(struct sql_txn *txn, const struct relation *relation, uint32_t *out, struct sql_error *err)
{
    enum status st = placement_find_cached(&txn->runtime, relation, out);
    return st == ST_NOT_FOUND && txn->catalog.pinned == NULL ? sql_txn_stale(txn, err) : sql_txn_ok(txn, st, err);
}

bool placement_is_down(struct sql_txn *txn, const struct relation *relation)
{
    struct sql_error ignored;
    uint32_t table;
    return relation->placement.kind != PLACED_IN_DATABASE && placement_table(txn, relation, &table, &ignored) &&
           data_table_is_down(data_of(txn->data), table);
}

/* The hash of the definition, after the definition's own note if it has one. */
static struct bytes marker_value(uint8_t out[COMPATIBLE_NOTE_BYTES + 8], struct bytes stored)
{
    size_t note_bytes = stored.n - compatible_skip_note(stored).n;
    if (note_bytes != 0) memcpy(out, stored.p, note_bytes);
    put_be64(out + note_bytes, hash64(stored, 0));
    return bytes_of(out, note_bytes + 8);
}

/* A restore, and a branch of the past, may rewrite a definition's grants and leave its marker as it was. DDL writes both at once, so
 * the marker that was just read is still the right one if the definition's row is unchanged afterwards. */
static bool check_definition(struct sql_txn *txn, const struct relation *relation, struct sql_error *err)
{
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_OBJECT, relation->oid);
    struct data_value stored;
    enum status st = data_get(txn->side, txn->database->table, &key, 1, DATA_NO_LOCK, DATA_LATEST | DATA_KEYS_ONLY,
                              &stored, &txn->data_error);
    return sql_txn_ok(txn, st, err) &&
           ((stored.found && stored.version == relation->version) || sql_txn_stale(txn, err));
}

static bool read_marker(struct sql_txn *txn, const struct relation *relation, uint32_t table, struct sql_error *err)
{
    struct marker_key space;
    struct bytes key = marker_key(&space, relation->placement.member_id);
    struct data_value marker;
    data_see(txn->side, relation->version);
    enum status st = data_get(txn->side, table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &marker, &txn->data_error);
    if (st != ST_OK) return st == ST_NOT_FOUND ? sql_txn_stale(txn, err) : sql_txn_ok(txn, st, err);
    struct bytes hash = compatible_skip_note(marker.value);
    bool current = marker.found && hash.n == 8 && get_be64(hash.p) == relation->cache->stored_hash;
    if (!marker.found || (!current && table_has_home(relation))) return sql_txn_stale(txn, err);
    if (!current && !check_definition(txn, relation, err)) return false;
    if (table_has_home(relation) && marker.version > MAX(txn->catalog.version, txn->catalog.read_at)) {
        /* It was rewritten for another object, unless a restore has given it a version of its own. */
        if (!database_holds_lease(txn->database) && !schema_log_follow(txn, err)) return false;
        if (txn->database->version != txn->catalog.version) return sql_txn_stale(txn, err);
    }
    relation->cache->marker_view = txn->catalog.version;
    relation->cache->marker_version = marker.version;
    relation->cache->marker_read_at = marker.read_at;
    return true;
}

static bool guard_marker(struct sql_txn *txn, const struct relation *relation, bool only_reads, struct sql_error *err)
{
    uint32_t table;
    if (relation->version == DATA_OWN_VERSION || !txn_active(txn->data) || txn->catalog.past != NULL ||
        snapshot_is_pinned(txn))
        return true;
    if (!placement_table(txn, relation, &table, err)) return false;
    const struct relation_cache *cache = relation->cache;
    bool known = cache->marker_version != 0 &&
                 (!table_has_home(relation) || cache->marker_view == txn->catalog.version);
    if (!known && !read_marker(txn, relation, table, err)) return false;
    struct marker_key key;
    (only_reads                ? data_guard_read
     : txn->catalog.only_locks ? data_guard_for_locks
                               : data_guard)(txn->data, table, marker_key(&key, relation->placement.member_id),
                                             cache->marker_version, cache->marker_read_at);
    return true;
}

bool placement_guard(struct sql_txn *txn, const struct relation *relation, struct sql_error *err)
{
    return guard_marker(txn, relation, false, err);
}

bool placement_guard_read(struct sql_txn *txn, const struct relation *relation, struct sql_error *err)
{
    return guard_marker(txn, relation, txn->catalog.runs_queries, err);
}

struct bytes placement_guarded_key(const struct relation *relation, uint8_t space[PLACEMENT_KEY_BYTES])
{
    struct catalog_key definition;
    struct marker_key marker;
    _Static_assert(sizeof definition <= PLACEMENT_KEY_BYTES && sizeof marker <= PLACEMENT_KEY_BYTES, "both fit");
    struct bytes key = relation->placement.kind == PLACED_IN_DATABASE
                           ? catalog_key(&definition, PREFIX_OBJECT, relation->oid)
                           : marker_key(&marker, relation->placement.member_id);
    memcpy(space, key.p, key.n);
    return bytes_of(space, key.n);
}

bool placement_confirm(struct sql_txn *txn, const struct relation *relation, struct sql_error *err)
{
    uint32_t table;
    return placement_table(txn, relation, &table, err) && read_marker(txn, relation, table, err);
}

bool placement_mark_again(struct sql_txn *txn, const struct relation *relation, bool guarded, struct sql_error *err)
{
    uint32_t table;
    uint8_t value[8];
    put_be64(value, relation->cache->stored_hash);
    if (!placement_table(txn, relation, &table, err)) return false;
    if (guarded) txn_changes_guarded(txn->data, table);
    return sql_txn_ok(txn, data_put(txn->data, table, MARKER_KEY, bytes_of(value, sizeof value), &txn->data_error),
                      err);
}

static bool put_marker(struct sql_txn *txn, uint32_t table, const struct relation *relation, struct bytes stored,
                       struct sql_error *err)
{
    struct marker_key key;
    uint8_t value[COMPATIBLE_NOTE_BYTES + 8];
    enum status st = data_put(txn->data, table, marker_key(&key, relation->placement.member_id),
                              marker_value(value, stored), &txn->data_error);
    return sql_txn_ok(txn, st, err);
}

bool placement_mark(struct sql_txn *txn, const struct relation *relation, struct bytes stored, struct sql_error *err)
{
    uint32_t table;
    if (stored.n == 0 && placement_is_down(txn, relation)) return true;
    if (!placement_table(txn, relation, &table, err)) return false;
    txn_changes_guarded(txn->data, table);
    return put_marker(txn, table, relation, stored, err);
}

/* The marker matches no definition yet. */
bool placement_join(struct sql_txn *txn, const struct relation *relation, struct sql_error *err)
{
    uint32_t table;
    ASSERT(relation->placement.member_id != 0);
    enum status st = placement_find(txn->side, txn->database, &relation->placement, &table, &txn->data_error);
    return sql_txn_ok(txn, st, err) && put_marker(txn, table, relation, BYTES_LIT(""), err);
}

/* ---- garbage ---- */

static bool is_load(const uint8_t *value) { return (value[4] & ~GARBAGE_AT_HOME) == GARBAGE_LOAD; }

static enum status erase_at_home(struct data_session *data, uint32_t table, uint32_t storage_id, hlc_t retired,
                                 struct error *err)
{
    struct catalog_key key;
    enum status st = data_erase(data, &(struct retired_keys){table, catalog_range(&key, storage_id), .since = retired},
                                err);
    if (st == ST_OK) st = data_delete(data, table, catalog_key(&key, PREFIX_STATISTICS, storage_id), err);
    return st == ST_OK ? data_delete(data, table, catalog_key(&key, PREFIX_KEY_CHANGED, storage_id), err) : st;
}

/* The commit that first lets a statement read a Cairn table writes its marker. Without one, its rows are those of a load or a move
 * that failed, which no hold needs. The table itself stays for the hold, as an old definition may name it. The
 * collector comes by often during the hold, so it looks only at first. */
static enum status empty_if_never_published(struct data_session *data, const struct sql_database *database,
                                            uint32_t home_oid, hlc_t retired, struct error *err)
{
    enum { LOOK_FOR_MS = 180000 };
    struct table_name name;
    struct bytes key = MARKER_KEY;
    struct data_value marker = {0};
    uint32_t table;
    enum status st = data_internal_table_find(data_of(data), table_name(&name, database, home_oid), &table);
    if (st == ST_OK && data_wall_ms(data_of(data)) < hlc_ms(retired) + LOOK_FOR_MS &&
        !data_table_is_down(data_of(data), table) &&
        data_get(data, table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &marker, err) == ST_OK && !marker.found)
        (void)!data_erase(data, &(struct retired_keys){table, .since = NEVER_PUBLISHED}, err);
    return error_set(err, ST_NOT_READY, "a hold may still need the table");
}

/* A table that has outlasted a hold also outlasts the statements that are still reading it. Without a hold it goes with its DROP. */
static bool is_still_read(struct data_session *data, const struct sql_database *database, uint32_t home_oid,
                          hlc_t retired, struct error *err)
{
    enum { HELD_MS_MIN = 60000 };
    struct table_name name;
    struct data *d = data_of(data);
    uint32_t table;
    return retired != NEVER_PUBLISHED && data_wall_ms(d) >= hlc_ms(retired) + HELD_MS_MIN &&
           data_internal_table_find(d, table_name(&name, database, home_oid), &table) == ST_OK &&
           !data_table_is_down(d, table) && !data_is_held_before(d, table, retired) &&
           data_check_unpinned(data, table, retired, err) == ST_NOT_READY;
}

/* Each collector deletes its marker before it looks for others, so the last one finds none. */
static enum status collect_member(struct data_session *data, const struct sql_database *database, uint32_t home_oid,
                                  const struct data_row *garbage, struct error *err)
{
    struct table_name name;
    struct marker_key key;
    const struct data_row *markers;
    size_t count = 0;
    uint32_t table;
    data_free_from_holds(data, database->table, garbage->version);
    if (data_is_held_before(data_of(data), database->table, garbage->version))
        return error_set(err, ST_NOT_READY, "a hold may still need the table group");
    enum status st = data_internal_table_open(data, table_name(&name, database, home_oid), &table, err);
    if (st == ST_OK) st = data_delete(data, table, marker_key(&key, get_be32(garbage->key.p + 4)), err);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_OK : st;
    struct data_cursor *cursor = data_scan(data, table, GROUP_MARKERS, DATA_LATEST | DATA_KEYS_ONLY, 1);
    st = data_next(cursor, &markers, &count, err);
    data_cursor_close(cursor);
    if (st == ST_OK && count == 0) st = data_internal_table_drop(data, name.text, err);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

enum status placement_collect(struct data_session *data, const struct sql_database *database,
                              const struct data_row *garbage, struct error *err)
{
    uint32_t storage_id = get_be32(garbage->key.p + 4);
    hlc_t retired = garbage->version;
    struct catalog_key key;
    uint8_t value[PLACEMENT_GARBAGE_BYTES];
    struct garbage_record record = {database->table, catalog_key(&key, PREFIX_GARBAGE, storage_id), sizeof value};
    bool is_claimed = garbage->value.n > sizeof value && !is_load(garbage->value.p); /* it stays so */
    if (is_claimed) memcpy(value, garbage->value.p, sizeof value);
    enum status st = is_claimed ? ST_OK : data_claim(data, record, is_load, value, err);
    if (st != ST_OK) return st;
    if (is_load(value)) retired = NEVER_PUBLISHED;
    uint32_t home_oid = get_be32(value), table;
    if (home_oid == 0)
        return data_erase(
            data, &(struct retired_keys){database->table, catalog_range(&key, storage_id), .since = retired}, err);
    if (value[4] == GARBAGE_MEMBER) return collect_member(data, database, home_oid, garbage, err);
    bool whole_table = (value[4] & ~GARBAGE_AT_HOME) == GARBAGE_TABLE;
    struct table_name name;
    if (whole_table) data_free_from_holds(data, database->table, retired);
    if (whole_table && data_is_held_before(data_of(data), database->table, retired))
        return empty_if_never_published(data, database, home_oid, retired, err);
    if (whole_table && is_still_read(data, database, home_oid, retired, err)) return ST_NOT_READY;
    if (whole_table) st = data_internal_table_drop(data, table_name(&name, database, home_oid), err);
    if (whole_table && st != ST_DENIED) return st == ST_NOT_FOUND ? ST_OK : st;
    /* A table that others are colocated with stays, empty, until they are gone. */
    st = data_internal_table_open(data, table_name(&name, database, home_oid), &table, err);
    if (st == ST_OK && (value[4] & GARBAGE_AT_HOME) != 0) st = erase_at_home(data, table, storage_id, retired, err);
    else if (st == ST_OK)
        st = data_erase(data, &(struct retired_keys){table, .suffix = bytes_of(key.bytes + 4, 4), .since = retired},
                        err);
    return st == ST_NOT_FOUND ? ST_OK : st == ST_OK && whole_table ? ST_BUSY : st;
}

size_t placement_leading_keys(const struct relation *table, const struct index *index)
{
    size_t count = 0;
    for (size_t k = 0; table->placement.kind == PLACED_BY_HASH && index->primary && k < index->key_count; k++)
        for (size_t i = 0; i < table->placement.key_count; i++)
            if (table->columns[index->keys[k].column].number == table->placement.key_numbers[i]) count = k + 1;
    return count;
}

uint32_t placement_buckets_read(const struct relation *table, const struct index *index, size_t equal_count)
{
    if (index->buckets != 0) return equal_count == index->key_count ? 1 : index->buckets;
    for (size_t i = 0; index->local_id != 0 && i < table->placement.key_count; i++)
        if (placement_key_position(table, index, i) >= equal_count) return table->placement.partitions;
    return 1;
}

size_t placement_key_position(const struct relation *table, const struct index *index, size_t part)
{
    int column = relation_column_by_number(table, table->placement.key_numbers[part]);
    size_t at = 0;
    while (at < index->key_count && index->keys[at].column != column) at++;
    return at;
}
