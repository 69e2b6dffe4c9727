/* following.c - records the keys that pass to other rows, and follows rows by those records.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each table has one key, its marker, which every commit writes that gives a row another key, or a deleted row's key to a new row.
 * That very commit writes it, so whoever has seen the changed row sees the marker too. Its value lists the commit's changes, and its
 * older versions list those of earlier commits:
 *
 *   varint  group   the changes of one group happen at once, as those of SET id = id + 1 do
 *   lp      from    the row's old key; empty for a new row
 *   lp      to      its new key; empty if that is in another partition
 *
 * An empty value says that the changes are not known: there were too many.
 *
 * A plain delete writes no marker, or all deleters of a table would compete for one key. Only the versions of the row's own key
 * show that it was absent for a while. */
#include "sql/storage/rows/following.h"

#include "base/mutation.h"
#include "data/txn/writers.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/storage/storage_internal.h"

enum {
    NOTED_BYTES_MAX = 1 << 20, /* of one transaction */
    COMMITS_MAX = 1000,        /* that a statement reads of one table */
};

struct marker {
    uint32_t home, storage_id;
};

static bool marker_of(struct sql_txn *txn, const struct relation *table, struct marker *out, struct sql_error *err)
{
    *out = (struct marker){txn->database->table, table->storage_id};
    return !table_has_home(table) || placement_table(txn, table, &out->home, err);
}

/* ---- writing ---- */

static bool write_marker(struct sql_txn *txn, struct marker marker, struct bytes value, struct sql_error *err)
{
    struct catalog_key key;
    bool freed = data_set_frees_space(txn->data, true); /* a marker is a note beside any write, also a delete */
    enum status st = data_overwrite(txn->data, marker.home, catalog_key(&key, PREFIX_KEY_CHANGED, marker.storage_id),
                                    &value, &txn->data_error);
    data_set_frees_space(txn->data, freed);
    return sql_txn_ok(txn, st, err);
}

/* In storage->key_changes, each change follows its struct marker and its length. */
bool following_note(struct sql_txn *txn, const struct relation *table, uint64_t *group, struct bytes from,
                    struct bytes to, struct sql_error *err)
{
    struct buf *noted = &txn->storage->key_changes, change = {0};
    struct marker marker;
    if (*group != 0 && noted->n > NOTED_BYTES_MAX) return true;
    if (!marker_of(txn, table, &marker, err) || (*group == 0 && !write_marker(txn, marker, BYTES_LIT(""), err)))
        return false;
    if (*group == 0) *group = noted->n + 1;
    if (noted->n > NOTED_BYTES_MAX) return true;
    buf_put_varint(&change, *group);
    buf_put_lp(&change, from);
    buf_put_lp(&change, to);
    buf_put(noted, &marker, sizeof marker);
    buf_put_lp(noted, buf_view(&change));
    buf_deinit(&change);
    return true;
}

bool following_write_records(struct sql_txn *txn, struct sql_error *err)
{
    const struct buf *noted = &txn->storage->key_changes;
    if (noted->n == 0 || noted->n > NOTED_BYTES_MAX) return true;
    struct record {
        struct marker marker;
        struct buf changes;
    };
    struct arena arena = {0};
    struct map records = {0}; /* by storage id */
    for (struct reader in = reader_of(buf_view(noted)); reader_left(&in) != 0;) {
        struct marker marker;
        reader_take(&in, &marker, sizeof marker);
        struct record *record = map_get(&records, marker.storage_id);
        if (record == NULL) {
            record = arena_copy(&arena, &(struct record){marker}, sizeof *record);
            map_set(&records, marker.storage_id, record);
        }
        buf_put_bytes(&record->changes, reader_lp(&in));
    }
    bool ok = true;
    uint64_t storage_id;
    void *found;
    for (size_t at = 0; map_each(&records, &at, &storage_id, &found);) {
        struct record *record = found;
        ok = ok && write_marker(txn, record->marker, buf_view(&record->changes), err);
        buf_deinit(&record->changes);
    }
    map_deinit(&records);
    arena_deinit(&arena);
    return ok;
}

/* ---- reading the past ---- */

/* It reads outside the transaction, whose own write would hide those of others. */
static bool read_marker(struct sql_txn *txn, struct data_session *data, struct marker marker, unsigned flags,
                        struct data_value *out, struct sql_error *err)
{
    struct catalog_key key;
    struct bytes wanted = catalog_key(&key, PREFIX_KEY_CHANGED, marker.storage_id);
    return sql_txn_ok(txn, data_get(data, marker.home, &wanted, 1, DATA_NO_LOCK, flags, out, &txn->data_error), err);
}

bool following_last_change(struct sql_txn *txn, const struct relation *table, hlc_t *out, struct sql_error *err)
{
    struct marker marker;
    struct data_value last;
    if (!marker_of(txn, table, &marker, err) ||
        !read_marker(txn, txn->side, marker, DATA_LATEST | DATA_KEYS_ONLY, &last, err))
        return false;
    *out = last.version;
    return true;
}

struct commit {
    hlc_t time;
    struct bytes changes;
    bool is_own; /* `changes` is a part of storage->key_changes */
};

/* What has happened to the keys of one table since a scan. */
struct history {
    struct sql_txn *txn;
    const struct relation *table;
    struct row_following how;
    struct arena *arena;
    struct sql_error *err;
    hlc_t scanned_at;
    struct commit *commits; /* oldest first */
    size_t commit_count;
    struct bytes_map named;          /* the keys that they name */
    bool unknown;                    /* some of their changes */
    const struct relation *relation; /* that the statement names: `table`, or one above it */
};

struct key_change {
    uint64_t group;
    struct bytes from, to;
};

static bool next_change(struct reader *in, struct key_change *out)
{
    if (reader_left(in) == 0) return false;
    out->group = reader_varint(in);
    out->from = reader_lp(in);
    out->to = reader_lp(in);
    return !in->failed;
}

static bool next_own_change(struct reader *in, struct key_change *out)
{
    struct marker marker;
    if (reader_left(in) == 0) return false;
    reader_take(in, &marker, sizeof marker);
    struct reader change = reader_of(reader_lp(in));
    return !in->failed && next_change(&change, out);
}

static bool add_commit(struct history *history, size_t position, const struct data_value *record)
{
    struct commit commit = {record->version, arena_bytes(history->arena, record->value)};
    history->commits = arena_grow(history->arena, history->commits, history->commit_count, sizeof commit);
    memmove(history->commits + position + 1, history->commits + position,
            (history->commit_count++ - position) * sizeof commit);
    history->commits[position] = commit;
    struct reader in = reader_of(commit.changes);
    for (struct key_change change; next_change(&in, &change);) {
        if (bytes_map_get(&history->named, change.from) == NULL) bytes_map_add(&history->named, change.from, history);
        if (bytes_map_get(&history->named, change.to) == NULL) bytes_map_add(&history->named, change.to, history);
    }
    history->unknown |= commit.changes.n == 0 || in.failed || history->commit_count > COMMITS_MAX;
    return sql_txn_poll(history->txn, history->err);
}

/* Reads the commits that it does not have yet. */
static bool read_commits(struct history *history)
{
    struct sql_txn *txn = history->txn;
    size_t known = history->commit_count;
    hlc_t known_until = known != 0 ? history->commits[known - 1].time : history->scanned_at, time;
    struct marker marker;
    if (!marker_of(txn, history->table, &marker, history->err) ||
        !following_last_change(txn, history->table, &time, history->err))
        return false;
    while (time > known_until && !history->unknown) {
        struct data_session *past = storage_open_past(txn, time);
        struct data_value record = {0};
        bool ok = read_marker(txn, past, marker, 0, &record, history->err) &&
                  (record.version <= known_until || add_commit(history, known, &record));
        data_session_close(past);
        if (!ok) return false;
        time = MAX(record.version, 1) - 1;
    }
    return true;
}

static bool read_keys_at(const struct history *history, hlc_t time, const struct bytes *keys, size_t count,
                         struct data_value *out)
{
    struct data_session *past = storage_open_past(history->txn, time);
    bool ok = storage_get_through(history->txn, past, keys, count, DATA_NO_LOCK, DATA_KEYS_ONLY, out, history->err);
    data_session_close(past);
    return ok;
}

/* Steps back through the versions of keys, each from its `versions` to `since`. That becomes 0 for a key that was absent in between.
 * Keys that were written together are read together. */
static bool find_gaps(const struct history *history, const struct bytes *keys, hlc_t *versions, size_t count,
                      hlc_t since)
{
    struct bytes *asked = ARENA_ARRAY(history->arena, struct bytes, count);
    struct data_value *found = ARENA_ARRAY(history->arena, struct data_value, count);
    for (;;) {
        hlc_t newest = 0;
        size_t asked_count = 0;
        for (size_t i = 0; i < count; i++) newest = MAX(newest, versions[i]);
        if (newest <= since) return true;
        for (size_t i = 0; i < count; i++)
            if (versions[i] == newest) asked[asked_count++] = keys[i];
        if (!read_keys_at(history, newest - 1, asked, asked_count, found)) return false;
        for (size_t i = 0, at = 0; i < count; i++) {
            if (versions[i] != newest) continue;
            const struct data_value *earlier = &found[at++];
            versions[i] = earlier->found ? MAX(MIN(earlier->version, newest - 1), 1) : 0;
        }
    }
}

/* ---- following ---- */

enum fate { FATE_STAYS, FATE_MOVES, FATE_LEAVES, FATE_REPLACED };

/* What one commit does to the row at *key. Another row may take its key just before it moves on in the same group. */
static enum fate fate_in(const struct commit *commit, struct bytes *key)
{
    uint64_t moved_by = 0, displaced_by = 0;
    struct reader in = reader_of(commit->changes);
    for (struct key_change change; (commit->is_own ? next_own_change : next_change)(&in, &change);) {
        if (change.group == moved_by || (displaced_by != 0 && change.group != displaced_by)) continue;
        if (bytes_equal(change.from, *key)) {
            if (change.to.n == 0) return FATE_LEAVES;
            *key = change.to;
            moved_by = change.group;
            displaced_by = 0;
        } else if (bytes_equal(change.to, *key)) {
            displaced_by = change.group;
        }
    }
    return displaced_by != 0 ? FATE_REPLACED : moved_by != 0 ? FATE_MOVES : FATE_STAYS;
}

size_t following_mark(const struct sql_txn *txn) { return txn->storage->key_changes.n; }

bool following_own_changes(const struct sql_txn *txn, size_t mark, struct bytes *key)
{
    const struct buf *noted = &txn->storage->key_changes;
    if (noted->n > NOTED_BYTES_MAX) return false;
    /* A loop that changes the key of each of its rows would otherwise parse all notes for each. */
    if (noted->n <= mark || memmem(noted->p + mark, noted->n - mark, key->p, key->n) == NULL) return true;
    enum fate fate = fate_in(&(struct commit){.changes = bytes_of(noted->p + mark, noted->n - mark), .is_own = true},
                             key);
    if (fate == FATE_REPLACED) *key = BYTES_LIT("");
    return fate != FATE_LEAVES;
}

/* A row on its way through the commits. */
struct trail {
    struct table_row *row;
    hlc_t arrived_at; /* at row->key */
    size_t next_commit;
    enum fate fate; /* by the commits since its last lock */
};

static bool pass_commits(const struct history *history, struct trail *trail)
{
    trail->fate = FATE_STAYS;
    while (trail->next_commit < history->commit_count && (trail->fate == FATE_STAYS || trail->fate == FATE_MOVES)) {
        const struct commit *commit = &history->commits[trail->next_commit++];
        struct bytes key = trail->row->key;
        enum fate fate = fate_in(commit, &key);
        hlc_t version = commit->time;
        if (fate == FATE_STAYS) continue;
        if (fate != FATE_REPLACED && !find_gaps(history, &trail->row->key, &version, 1, trail->arrived_at))
            return false;
        trail->fate = version == 0 ? FATE_REPLACED : fate;
        trail->row->key = key;
        trail->arrived_at = commit->time;
    }
    return sql_txn_poll(history->txn, history->err);
}

/* A row is not followed to a key that another had when the scan ran. The statement may yet come to that other row, and would then
 * take its own change there for that row's. */
static bool follow_row(struct history *history, struct table_row *row, enum row_lock_outcome *outcome)
{
    struct trail trail = {row, history->scanned_at};
    struct bytes scanned_key = row->key;
    for (;;) {
        struct data_value other = {0};
        if (!pass_commits(history, &trail)) return false;
        if (trail.fate == FATE_STAYS) break;
        if (trail.fate == FATE_MOVES && !bytes_equal(row->key, scanned_key) &&
            !read_keys_at(history, history->scanned_at, &row->key, 1, &other))
            return false;
        if (trail.fate == FATE_LEAVES && history->txn->settings->locks_as_postgresql &&
            !table_is_by_region(history->relation))
            return sql_fail(history->err, "40001",
                            "tuple to be locked was already moved to another partition due to concurrent update");
        if (trail.fate != FATE_MOVES || other.found) {
            *outcome = trail.fate == FATE_REPLACED ? ROW_DELETED : ROW_LOST;
            return true;
        }
        if (!table_lock_rows(history->txn, history->relation, row, 1, history->how.mode, history->how.wait,
                             history->arena, outcome, history->err) ||
            !read_commits(history))
            return false;
        if (history->unknown) {
            *outcome = ROW_LOST;
            return true;
        }
    }
    if (*outcome == ROW_UNCHANGED) *outcome = ROW_UPDATED; /* at its new key, and since by this transaction */
    if (*outcome != ROW_UPDATED || row->version == DATA_OWN_VERSION) return true;
    hlc_t version = row->version;
    if (!find_gaps(history, &row->key, &version, 1, trail.arrived_at)) return false;
    if (version == 0) *outcome = ROW_DELETED;
    return true;
}

static bool has_changed(enum row_lock_outcome outcome) { return outcome == ROW_UPDATED || outcome == ROW_DELETED; }

static bool follow_in_table(struct history *history, struct table_row *rows, size_t count,
                            enum row_lock_outcome *outcomes)
{
    struct bytes *keys = ARENA_ARRAY(history->arena, struct bytes, count);
    hlc_t *versions = ARENA_ARRAY(history->arena, hlc_t, count);
    if (!read_commits(history)) return false;
    for (size_t i = 0; i < count; i++) {
        keys[i] = rows[i].key;
        versions[i] = history->scanned_at;
        if (!has_changed(outcomes[i])) continue;
        if (history->unknown) {
            outcomes[i] = ROW_LOST;
        } else if (bytes_map_get(&history->named, rows[i].key) != NULL && !MUTATION("sql_row_not_followed")) {
            if (!follow_row(history, &rows[i], &outcomes[i])) return false;
        } else if (outcomes[i] == ROW_UPDATED && history->how.reads_versions) {
            versions[i] = rows[i].version;
        }
    }
    if (!find_gaps(history, keys, versions, count, history->scanned_at)) return false;
    for (size_t i = 0; i < count; i++)
        if (versions[i] == 0) outcomes[i] = ROW_DELETED;
    return true;
}

static bool follow_changed(struct history history, struct table_row *rows, size_t count,
                           enum row_lock_outcome *outcomes)
{
    size_t first = 0;
    while (first < count && !has_changed(outcomes[first])) first++;
    /* A row of a table without a primary key has a key that no other row ever gets. */
    history.how.reads_versions &= relation_primary(history.table) != NULL;
    bool ok = first == count || follow_in_table(&history, rows, count, outcomes);
    bytes_map_deinit(&history.named);
    /* A statement without a snapshot keeps no history from being erased while it waits. */
    bool is_too_old = !ok && strcmp(history.err->sqlstate, "72000") == 0;
    for (size_t i = first; i < count; i++) {
        if (is_too_old) outcomes[i] = ROW_LOST;
        if (outcomes[i] == ROW_DELETED || outcomes[i] == ROW_LOST) rows[i].values = NULL;
    }
    return ok || is_too_old;
}

bool table_follow_rows(struct sql_txn *txn, const struct relation *relation, struct table_row *rows, size_t count,
                       struct row_following how, struct arena *arena, enum row_lock_outcome *outcomes,
                       struct sql_error *err)
{
    /* At the higher levels the lock has reported the conflict, and SKIP LOCKED may miss rows anyway. */
    if (txn->settings->isolation != SQL_READ_COMMITTED || how.wait == ROW_SKIP_LOCKED) return true;
    bool spans_tables = relation_spans_tables(relation);
    /* A statement that asks for one key has no snapshot, and the row may have taken that key to another region. */
    if (spans_tables && txn->run->read_latest && count == 1 && outcomes[0] == ROW_DELETED &&
        index_crosses_regions(relation, relation_primary(relation)))
        outcomes[0] = ROW_LOST;
    struct history history = {txn, relation, how, arena, err, locking_scan_time(txn), .relation = relation};
    for (size_t first = 0, end = spans_tables ? 0 : count; first < count && history.scanned_at != 0; first = end) {
        while (end < count && get_be32(rows[end].key.p) == get_be32(rows[first].key.p)) end++;
        if (spans_tables && (history.table = table_of_key(txn, rows[first].key)) == NULL)
            return sql_txn_stale(txn, err);
        if (!follow_changed(history, rows + first, end - first, outcomes + first)) return false;
    }
    return true;
}

/* ---- up to the snapshot, without locks ---- */

/* A key that was absent already when the row arrived is that of a row which this transaction has written. */
static bool check_row_stayed(const struct history *history, struct trail *trail, hlc_t snapshot)
{
    const struct bytes *key = &trail->row->key;
    struct data_value now, before;
    if (!read_keys_at(history, snapshot, key, 1, &now) || !read_keys_at(history, trail->arrived_at, key, 1, &before))
        return false;
    hlc_t version = now.found ? now.version : 0;
    if (!find_gaps(history, key, &version, 1, trail->arrived_at)) return false;
    if (before.found && version == 0) trail->fate = FATE_REPLACED;
    return true;
}

static bool follow_to_snapshot(struct history *history, struct trail *trail, hlc_t snapshot)
{
    struct data_value now;
    if (!read_keys_at(history, snapshot, &trail->row->key, 1, &now)) return false;
    if (now.found && now.version <= history->scanned_at) return true;
    if (!read_commits(history)) return false;
    while (history->commit_count != 0 && history->commits[history->commit_count - 1].time > snapshot)
        history->commit_count--;
    if (history->unknown) return true;
    return pass_commits(history, trail) &&
           (trail->fate == FATE_LEAVES || trail->fate == FATE_REPLACED || check_row_stayed(history, trail, snapshot));
}

bool following_others_changes(struct sql_txn *txn, const struct relation *table, hlc_t since, struct arena *arena,
                              struct bytes *key, struct sql_error *err)
{
    if (txn_snapshot_time(txn->data) == 0 && !storage_snapshot(txn, &table, 1, err)) return false;
    hlc_t snapshot = txn_snapshot_time(txn->data);
    if (snapshot <= since) return true;
    struct history history = {txn, table, .arena = arena, err, since, .relation = table};
    struct table_row row = {*key};
    struct trail trail = {&row, since};
    bool ok = follow_to_snapshot(&history, &trail, snapshot);
    bytes_map_deinit(&history.named);
    if (!ok && strcmp(err->sqlstate, "72000") != 0) return false;
    if (!ok || history.unknown || trail.fate == FATE_LEAVES)
        return sql_fail(err, "40001",
                        "could not serialize access: another transaction has changed the row, which can't be followed");
    *key = trail.fate != FATE_REPLACED ? row.key : BYTES_LIT("");
    return true;
}
