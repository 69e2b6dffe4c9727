/* scan.c - reads the rows of tables, sequences and virtual relations.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/changes/changes.h"
#include "data/txn/cursors.h"
#include "data/txn/fields.h"
#include "data/txn/prefetch.h"
#include "scalar/expr/builder.h"
#include "scalar/value/left_out.h"
#include "sql/catalog/grant_changes.h"
#include "sql/catalog/indexes/covering.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/txn/usage.h"
#include "sql/storage/rows/routing.h"
#include "sql/storage/scan/extent_scan.h"
#include "sql/storage/scan/inverted.h"
#include "sql/storage/scan/late_columns.h"
#include "sql/storage/scan/pruning.h"
#include "sql/storage/scan/scan_internal.h"
#include "sql/storage/scan/skipping.h"

enum {
    STARTED_SPANS_MAX = 128, /* whose first pages are asked for together */
    STARTED_PAGE_ROWS = 64,
    FOLLOWED_ROWS_MIN = 32,
    COMPLETED_ROWS_MIN = 128,    /* before a scan judges whether late columns pay */
    STARTED_BYTES_MAX = 8 << 20, /* of the rows that table_scans_start fetches */
    WHOLE_BYTES_MAX =
        4 << 20, /* of a batch of rows that lack columns, as its caller may lock them and get them whole */
};

/* ---- rows that are computed ---- */

void virtual_rows_add(struct virtual_rows *rows, const struct value *values)
{
    struct table_row row = {.values = arena_alloc(rows->arena, rows->column_count * sizeof *values)};
    for (size_t i = 0; i < rows->column_count; i++)
        row.values[i] = virtual_rows_want(rows, i) ? value_copy(rows->arena, values[i]) : value_null();
    buf_put(&rows->rows, &row, sizeof row);
}

const struct system_lookup *virtual_rows_lookup(const struct virtual_rows *rows)
{
    return rows != NULL && rows->lookup.key != NULL ? &rows->lookup : NULL;
}

bool virtual_rows_want(const struct virtual_rows *rows, size_t column)
{
    return rows->lookup.wanted == NULL || rows->lookup.wanted[column];
}

static bool compute_rows(struct table_scan *scan, struct sql_error *err)
{
    const struct relation *relation = scan->relation;
    struct sql_txn *txn;
    if (!runtime_require_txn(scan->runtime, "compute the rows of a relation", &txn, err)) return false;
    scan->is_computed = true;
    scan->computed.arena = &scan->arena;
    scan->computed.column_count = relation->column_count;
    if (relation->kind == OBJECT_VIRTUAL && relation->produce == NULL)
        return sql_fail(err, "0A000", "reading %s is not supported", relation->name);
    if (relation->kind == OBJECT_VIRTUAL) return relation->produce(txn, &scan->arena, &scan->computed, err);
    ASSERT(relation->kind == OBJECT_SEQUENCE && relation->column_count == 3);
    struct sequence_position at;
    if (!sequence_position(txn, relation, &at, err)) return false;
    virtual_rows_add(&scan->computed, (struct value[]){value_int(at.last_value), value_int(0), value_bool(at.called)});
    return true;
}

static bool compute_next_batch(struct table_scan *scan, struct sql_error *err)
{
    struct virtual_rows *computed = &scan->computed;
    arena_reset(&scan->batch_arena);
    buf_clear(&computed->rows);
    scan->next_computed = 0;
    return computed->next_batch(computed->source, &scan->batch_arena, &computed->rows, err);
}

/* ---- rows that are stored ---- */

/* For keys that were tried with DATA_SKIP_LOCKED: waits for those that others hold, unless one of them has no row. Its holder may be
 * inserting that row, which this statement must neither see nor wait for. */
static bool await_rows(struct table_scan *scan, struct sql_txn *txn, const struct bytes *keys, size_t count,
                       enum data_lock lock, unsigned flags, struct data_value *found, struct sql_error *err)
{
    bool waits = false;
    for (size_t i = 0; i < count; i++) waits |= found[i].skipped && found[i].version != DATA_OWN_VERSION;
    if (!waits) return true;
    struct data_value *newest = ARENA_ARRAY(&scan->batch_arena, struct data_value, count);
    if (!storage_get_through(txn, txn->data, keys, count, DATA_NO_LOCK, DATA_PREFETCH | DATA_LATEST | DATA_KEYS_ONLY,
                             newest, err))
        return false;
    for (size_t i = 0; i < count; i++)
        if (found[i].skipped && !newest[i].found) return true;
    return storage_get(txn, keys, count, lock, flags, found, err);
}

/* Of the keys that the spans hold, which may be an index's. */
static struct bytes fields_of_spans(const struct table_scan *scan)
{
    return scan->through == NULL ? scan->fields : ALL_FIELDS;
}

/* Replaces each value by that of its key, and leaves out the keys that are absent. */
static bool fetch(struct table_scan *scan, struct entries *entries, enum data_lock lock, unsigned flags,
                  struct bytes fields, struct sql_error *err)
{
    struct sql_txn *txn = runtime_txn(scan->runtime);
    if (lock != DATA_NO_LOCK && !runtime_require_txn(scan->runtime, "lock rows", &txn, err)) return false;
    struct arena *arena = &scan->batch_arena;
    struct bytes *keys = arena_alloc(arena, entries->count * sizeof *keys);
    struct data_value *found = arena_alloc(arena, entries->count * sizeof *found);
    for (size_t i = 0; i < entries->count; i++) keys[i] = entries->items[i].key;
    if (lock != DATA_NO_LOCK) fields = ALL_FIELDS; /* the statement may write the row back */
    bool tries = lock != DATA_NO_LOCK && scan->waiting == WAITS_FOR_NONE;
    bool tries_first = lock != DATA_NO_LOCK && scan->waiting == WAITS_FOR_ROWS;
    unsigned used = (flags & ~(unsigned)(DATA_REVERSE | DATA_NEARBY)) | (tries ? DATA_SKIP_LOCKED | DATA_LATEST : 0u);
    if (!storage_get_fields(scan->runtime, keys, entries->count, lock, used | (tries_first ? DATA_SKIP_LOCKED : 0u),
                            fields, found, err) ||
        (tries_first && !await_rows(scan, txn, keys, entries->count, lock, used, found, err)))
        return false;
    /* A read that has waited for a commit returns its row, which another table may have stamped later than the read's own time. */
    if (txn != NULL && txn->run->read_latest && entries->count == 1)
        txn->run->read_at = MAX(found[0].read_at, found[0].version != DATA_OWN_VERSION ? found[0].version : 0);
    size_t kept = 0;
    /* Another transaction, the statement or its routine has written that key, or is about to. The scan gives the row as it was, and the
     * caller's lock reports this. */
    hlc_t snapshot = tries ? txn_snapshot_time(scan->runtime->data) : 0;
    for (size_t i = 0; lock != DATA_NO_LOCK && i < entries->count; i++) {
        bool may_be_newer = found[i].version != DATA_OWN_VERSION && (!found[i].found || found[i].version > snapshot);
        if (found[i].skipped || (snapshot != 0 && may_be_newer))
            return fetch(scan, entries, DATA_NO_LOCK, flags, fields, err);
    }
    for (size_t i = 0; i < entries->count; i++) {
        if (!found[i].found) continue;
        if (lock != DATA_NO_LOCK) pending_note_locked(txn, keys[i], &found[i]);
        if (lock == DATA_EXCLUSIVE) pending_find(txn, keys[i])->exclusive = true;
        entries->items[kept++] = (struct data_row){keys[i], arena_bytes(arena, found[i].value), found[i].version};
    }
    entries->count = kept;
    return true;
}

static bool follows_entries(const struct table_scan *scan) { return scan->through != NULL && scan->covering == NULL; }

/* Has the next read of entries bring their rows along, if all of those will be fetched. */
static void ask_for_rows_too(struct table_scan *scan)
{
    if (!follows_entries(scan) || scan->limit_count != 0 || scan->relation->placement.kind != PLACED_IN_DATABASE)
        return;
    put_be32(scan->row_prefix, scan->relation->storage_id);
    scan->follow = (struct txn_follow){bytes_of(scan->row_prefix, PREFIX_BYTES), index_holds_values(scan->through),
                                       scan->fields};
    txn_follow_next_read(scan->runtime->data, &scan->follow);
}

static bool next_single_keys(struct table_scan *scan, struct entries *out, struct sql_error *err)
{
    size_t count = 0;
    const struct span *spans = scan->spans + scan->next_span;
    while (scan->next_span + count < scan->span_count && spans[count].single && count < TABLE_BATCH_ROWS) count++;
    scan->next_span += count;
    *out = (struct entries){arena_alloc(&scan->batch_arena, count * sizeof *out->items), count};
    for (size_t i = 0; i < count; i++) out->items[i].key = spans[i].range.lo;
    ask_for_rows_too(scan);
    return fetch(scan, out, scan->lock, scan->flags, fields_of_spans(scan), err);
}

static bool next_in_buckets(struct table_scan *scan, struct entries *out, struct sql_error *err)
{
    const struct data_row *rows;
    scan->buckets.range = scan->spans[scan->next_span].range;
    scan->buckets.all_buckets = scan->spans[scan->next_span].all_buckets;
    if (scan->bucket_cursor == NULL) scan->bucket_cursor = bucket_cursor_open(scan->runtime, &scan->buckets);
    if (!bucket_cursor_next(scan->bucket_cursor, &rows, &out->count, err)) return false;
    if (out->count != 0) {
        out->items = arena_copy(&scan->batch_arena, rows, out->count * sizeof *rows);
        return true;
    }
    bucket_cursor_close(scan->bucket_cursor);
    scan->bucket_cursor = NULL;
    scan->next_span++;
    return true;
}

/* The batches grow, so that a LIMIT reads little. */
static bool next_found_rows(struct table_scan *scan, struct entries *out, struct sql_error *err)
{
    size_t wanted = scan->rows_hint != 0 ? MIN(scan->rows_hint, (size_t)TABLE_BATCH_ROWS) : TABLE_BATCH_ROWS;
    scan->rows_hint = 2 * wanted;
    *out = (struct entries){arena_alloc(&scan->batch_arena, wanted * sizeof *out->items)};
    for (struct bytes key; out->count < wanted && scan->next_span < scan->span_count;) {
        if (!term_cursor_next(scan->terms, &key, err)) return false;
        if (key.p == NULL) scan->next_span = scan->span_count;
        else out->items[out->count++].key = storage_row_key(&scan->batch_arena, scan->relation, key);
    }
    return out->count == 0 || fetch(scan, out, DATA_NO_LOCK, scan->flags, scan->fields, err);
}

static void search_next_spans(struct table_scan *scan)
{
    uint32_t table = table_has_home(scan->relation) ? scan->table : runtime_database_table(scan->runtime);
    scan->searched_spans = MIN(scan->span_count, scan->next_span + STARTED_SPANS_MAX);
    for (size_t i = scan->searched_spans; i-- > scan->next_span;)
        extent_cursor_add(scan->extents, table, range_without_marker(scan->relation, scan->spans[i].range));
}

static void take_searched_entries(struct table_scan *scan, size_t room, struct entries *out)
{
    out->count = extent_cursor_take(scan->extents, room, &scan->batch_arena, &out->items);
    if (extent_cursor_is_drained(scan->extents)) scan->next_span = scan->searched_spans;
}

static bool next_searched_entries(struct table_scan *scan, size_t room, struct entries *out, struct sql_error *err)
{
    if (scan->next_span == scan->searched_spans) search_next_spans(scan);
    if (!extent_cursors_read(&scan->extents, 1, scan->rows_hint != 0 ? MIN(scan->rows_hint, room) : room, err))
        return false;
    take_searched_entries(scan, room, out);
    return true;
}

static struct data_cursor *open_next_span(struct table_scan *scan, size_t expected_rows)
{
    struct sql_runtime *runtime = scan->runtime;
    struct span *span = &scan->spans[scan->opened_spans++];
    bool with_rows = scan->placed || table_has_home(scan->relation);
    span->cursor = data_scan(runtime->data, with_rows ? scan->table : runtime_database_table(runtime),
                             range_without_marker(scan->relation, span->range),
                             storage_read_flags(runtime, scan->flags), expected_rows);
    data_cursor_set_fields(span->cursor, scan->late != NULL ? scan->early_fields : fields_of_spans(scan));
    return span->cursor;
}

/* Opens the next span, and with it some that follow. A scan that may soon be stopped begins with one. */
static bool open_spans(struct table_scan *scan, struct sql_error *err)
{
    struct data_cursor *cursors[STARTED_SPANS_MAX];
    size_t count = MIN(scan->span_count - scan->next_span, (size_t)STARTED_SPANS_MAX), opened = 0;
    if (scan->rows_hint != 0) count = MIN(count, 3 * scan->next_span + 1);
    size_t expected_rows = scan->rows_hint == 0 && scan->span_count > 8 ? STARTED_PAGE_ROWS : scan->rows_hint;
    scan->opened_spans = scan->next_span;
    while (opened < count && !scan->spans[scan->opened_spans].single)
        cursors[opened++] = open_next_span(scan, expected_rows);
    return runtime_ok(scan->runtime, data_cursors_start(cursors, opened, scan->runtime->data_error), err);
}

static bool attach_scan(struct table_scan *scan, struct sql_error *err)
{
    struct sql_txn *txn;
    if (scan->only_reads) return runtime_attach_to_read(scan->runtime, scan->relation, &scan->table, err);
    if (!runtime_require_txn(scan->runtime, "read for a constraint or a lock", &txn, err)) return false;
    return (scan->lock != DATA_NO_LOCK || txn->run->writes ? table_attach_to_lock : table_attach)(txn, scan->relation,
                                                                                                  &scan->table, err);
}

static bool read_entries(struct table_scan *scan, size_t room, struct entries *out, struct sql_error *err)
{
    struct sql_runtime *runtime = scan->runtime;
    if (scan->table == 0 && !attach_scan(scan, err)) return false;
    if (scan->terms != NULL) return next_found_rows(scan, out, err);
    if (scan->extents != NULL) return next_searched_entries(scan, room, out, err);
    if (scan->cursor == NULL && scan->spans[scan->next_span].single) return next_single_keys(scan, out, err);
    if (scan->buckets.index != NULL) return next_in_buckets(scan, out, err);
    if (scan->cursor == NULL) {
        if (scan->next_span >= scan->opened_spans && !open_spans(scan, err)) return false;
        scan->cursor = scan->spans[scan->next_span].cursor;
        scan->spans[scan->next_span].cursor = NULL;
        if (scan->only_read) data_cursor_set_only_read(scan->cursor);
    }
    if (scan->page_left == 0) {
        ask_for_rows_too(scan);
        if (!runtime_ok(runtime, data_next(scan->cursor, &scan->page, &scan->page_left, runtime->data_error), err))
            return false;
        runtime_note_guards_held(runtime);
        if (scan->skipping != NULL) skip_after_page(scan->skipping, scan->cursor, scan->page, scan->page_left);
    }
    size_t count = MIN(scan->page_left, room), whole_bytes = data_cursor_whole_bytes(scan->cursor);
    scan->lacks_columns = scan->late != NULL && whole_bytes != 0;
    if (whole_bytes != 0) count = MIN(count, MAX(WHOLE_BYTES_MAX / whole_bytes, 1));
    if (scan->lacks_columns) scan->early_rows += count;
    *out = (struct entries){.count = count};
    if (count == 0) {
        data_cursor_close(scan->cursor);
        scan->cursor = NULL;
        scan->next_span++;
        return true;
    }
    out->items = arena_copy(&scan->batch_arena, scan->page, count * sizeof *out->items);
    scan->page += count;
    scan->page_left -= count;
    if (!scan->placed) return true;
    out->count = 0;
    for (const struct data_row *row = out->items; row < out->items + count; row++)
        if (placed_key_belongs(row->key, scan->relation->storage_id))
            out->items[out->count++] = (struct data_row){placed_key_from_stored(&scan->batch_arena, row->key),
                                                         row->value, row->version};
    return true;
}

/* At most `room`. It may give none although there are more. */
static bool next_entries(struct table_scan *scan, size_t room, struct entries *out, struct sql_error *err)
{
    if (!read_entries(scan, room, out, err)) return false;
    struct sql_txn *txn = runtime_txn(scan->runtime);
    if (txn == NULL || scan->terms != NULL || scan->extents != NULL) return true; /* those may be answered by caches */
    uint32_t *oids = txn->storage->unread.oids;
    for (unsigned i = txn->storage->unread.count; i-- > 0;)
        if (oids[i] == scan->relation->oid) oids[i] = oids[--txn->storage->unread.count];
    return true;
}

struct bytes storage_row_key(struct arena *arena, const struct relation *table, struct bytes entry_value)
{
    uint8_t *key = arena_alloc(arena, PREFIX_BYTES + entry_value.n);
    put_be32(key, table->storage_id);
    memcpy(key + PREFIX_BYTES, entry_value.p, entry_value.n);
    return bytes_of(key, PREFIX_BYTES + entry_value.n);
}

static bool has_entries_at_hand(const struct table_scan *scan)
{
    if (scan->next_span >= scan->opened_spans) return false;
    return scan->page_left != 0 ||
           data_cursor_is_ready(scan->cursor != NULL ? scan->cursor : scan->spans[scan->next_span].cursor);
}

/* Adds the entries of further spans that have been read already, so that all their rows are fetched together. */
static bool gather_entries(struct table_scan *scan, struct entries *entries, struct sql_error *err)
{
    struct arena *arena = &scan->batch_arena;
    struct entries all = {0};
    for (struct entries more = *entries;;) {
        for (size_t i = 0; i < more.count; i++) { /* their page goes with its cursor */
            all.items = arena_grow(arena, all.items, all.count, sizeof *all.items);
            all.items[all.count++] = (struct data_row){arena_bytes(arena, more.items[i].key),
                                                       arena_bytes(arena, more.items[i].value), more.items[i].version};
        }
        if (all.count == TABLE_BATCH_ROWS || !has_entries_at_hand(scan)) break;
        if (!next_entries(scan, TABLE_BATCH_ROWS - all.count, &more, err)) return false;
    }
    *entries = all;
    return true;
}

void table_scan_set_only_read(struct table_scan *scan)
{
    const struct sql_txn *txn = runtime_txn(scan->runtime);
    scan->only_read = txn != NULL && scan->routed == NULL && scan->span_count == 1 && !follows_entries(scan) &&
                      scan->late == NULL && !txn->run->shares_snapshot;
}

static bool decode_keys(struct table_scan *scan, const struct index *index, size_t count, struct bytes encoded,
                        size_t head_bytes, struct value *values)
{
    struct reader in = reader_of(encoded);
    reader_bytes(&in, head_bytes);
    for (size_t k = 0; k < count; k++)
        value_decode_key(&scan->batch_arena, index->keys[k].type, index_key_flags(&index->keys[k]), &in,
                         &values[index->keys[k].column]);
    return !in.failed;
}

static bool decode_entry(struct table_scan *scan, const struct data_row *entry, struct table_row *out,
                         struct sql_error *err)
{
    const struct relation *table = scan->relation;
    struct bytes owner = entry_value_owner(scan->through, entry->value);
    out->key = storage_row_key(&scan->batch_arena, table, owner);
    out->values = arena_alloc(&scan->batch_arena, table->column_count * sizeof *out->values);
    for (size_t c = 0; c < table->column_count; c++) out->values[c] = value_null();
    return (decode_keys(scan, scan->through, scan->entry_keys, entry->key,
                        PREFIX_BYTES + bucket_head_bytes(scan->through), out->values) &&
            (scan->owner_keys == 0 ||
             decode_keys(scan, relation_primary(table), scan->owner_keys, owner, row_head_bytes(table), out->values)) &&
            entry_value_decode(table, scan->through, entry->value, &scan->batch_arena, out->values)) ||
           sql_fail(err, "XX002", "an entry of index \"%s\" is corrupt", scan->through->name);
}

/* An entry that can't be decoded is kept: its row tells. */
static bool may_be_wanted(struct table_scan *scan, const struct data_row *entry)
{
    struct arena_mark mark = arena_mark(&scan->batch_arena);
    struct table_row row;
    struct sql_error ignored;
    bool wanted = true, decoded = decode_entry(scan, entry, &row, &ignored);
    for (size_t i = 0; decoded && wanted && i < scan->limit_count; i++)
        wanted = limit_admits(&scan->limits[i], scan->relation, row.values);
    arena_release(&scan->batch_arena, mark);
    return wanted;
}

/* Gives each entry the key of its row, and leaves out those that are not within the limits. */
static void name_rows(struct table_scan *scan, struct entries *entries)
{
    size_t kept = 0;
    for (size_t i = 0; i < entries->count; i++) {
        struct data_row entry = entries->items[i];
        if (scan->limit_count != 0 && !may_be_wanted(scan, &entry)) continue;
        entry.key = storage_row_key(&scan->batch_arena, scan->relation, entry_value_owner(scan->through, entry.value));
        entries->items[kept++] = entry;
    }
    entries->count = kept;
}

static bool next_rows(struct table_scan *scan, struct entries *out, struct sql_error *err)
{
    arena_reset(&scan->batch_arena);
    scan->lacks_columns = false;
    /* A row costs ten times as much as its entry, so below a LIMIT the rows are fetched in smaller steps than the pages. */
    bool saves = follows_entries(scan) && scan->rows_hint != 0;
    size_t room = saves ? MIN(MAX(MAX(scan->rows_hint, scan->rows_followed), (size_t)FOLLOWED_ROWS_MIN),
                              (size_t)TABLE_BATCH_ROWS)
                        : TABLE_BATCH_ROWS;
    /* The values of a batch should stay in the processor's cache until they are used, also if the table has many columns. */
    enum { BATCH_VALUES_MAX = 32 * TABLE_BATCH_ROWS };
    if (!follows_entries(scan)) room = MIN(room, BATCH_VALUES_MAX / (scan->relation->column_count + 1));
    if (!next_entries(scan, room, out, err)) return false;
    if (!follows_entries(scan)) return true;
    scan->rows_followed += out->count;
    if (scan->next_span + 1 < scan->opened_spans && !gather_entries(scan, out, err)) return false;
    name_rows(scan, out);
    return out->count == 0 || fetch(scan, out, DATA_NO_LOCK, scan->flags & ~(unsigned)DATA_VALIDATE, scan->fields, err);
}

/* ---- scans that start together ---- */

/* As fetch, for the `started` entries of several scans. */
static bool fetch_started(struct table_scan *const *scans, size_t count, unsigned flags, bool gets_rows, size_t *bytes,
                          struct sql_error *err)
{
    struct arena *arena = &scans[0]->batch_arena;
    struct bytes fields = gets_rows ? scans[0]->fields : ALL_FIELDS;
    size_t total = 0;
    for (size_t s = 0; s < count; s++) {
        total += scans[s]->started.count;
        if (!bytes_equal(scans[s]->fields, fields)) fields = ALL_FIELDS;
    }
    if (total == 0) return true;
    struct bytes *keys = arena_alloc(arena, total * sizeof *keys), *key = keys;
    struct data_value *found = arena_alloc(arena, total * sizeof *found);
    for (size_t s = 0; s < count; s++)
        for (size_t i = 0; i < scans[s]->started.count; i++) *key++ = scans[s]->started.items[i].key;
    if (!storage_get_fields(scans[0]->runtime, keys, total, DATA_NO_LOCK,
                            flags & ~(unsigned)(DATA_REVERSE | DATA_NEARBY), fields, found, err))
        return false;
    for (size_t s = 0; s < count; s++) {
        struct entries *entries = &scans[s]->started;
        size_t kept = 0;
        for (size_t i = 0; i < entries->count; i++, found++) {
            if (!found->found) continue;
            entries->items[kept++] = (struct data_row){
                entries->items[i].key, arena_bytes(&scans[s]->batch_arena, found->value), found->version};
            *bytes += found->value.n;
        }
        entries->count = kept;
    }
    return true;
}

static bool start_single_keys(struct table_scan *const *scans, size_t count, struct sql_error *err)
{
    size_t bytes = 0;
    for (size_t s = 0; s < count; s++) {
        struct data_row entry = {scans[s]->spans[scans[s]->next_span++].range.lo};
        scans[s]->started = (struct entries){arena_copy(&scans[s]->batch_arena, &entry, sizeof entry), 1};
    }
    if (!fetch_started(scans, count, scans[0]->flags, scans[0]->through == NULL, &bytes, err)) return false;
    if (!follows_entries(scans[0])) return true;
    for (size_t s = 0; s < count; s++) name_rows(scans[s], &scans[s]->started);
    return fetch_started(scans, count, scans[0]->flags & ~(unsigned)DATA_VALIDATE, true, &bytes, err);
}

static bool start_searches(struct table_scan *const *scans, size_t count, size_t rows, struct sql_error *err)
{
    struct extent_cursor *cursors[STARTED_SPANS_MAX] = {0};
    for (size_t s = 0; s < count; s++) {
        search_next_spans(scans[s]);
        cursors[s] = scans[s]->extents;
    }
    return extent_cursors_read(cursors, count, MIN(rows, (size_t)STARTED_PAGE_ROWS), err);
}

static bool start_cursors(struct table_scan *const *scans, size_t count, size_t rows, struct sql_error *err)
{
    struct data_cursor *cursors[STARTED_SPANS_MAX] = {0};
    for (size_t s = 0; s < count; s++) cursors[s] = open_next_span(scans[s], rows);
    return runtime_ok(scans[0]->runtime, data_cursors_start(cursors, count, scans[0]->runtime->data_error), err);
}

static bool start_ranges(struct table_scan *const *scans, size_t count, struct sql_error *err)
{
    size_t rows = scans[0]->rows_hint != 0 ? scans[0]->rows_hint : STARTED_PAGE_ROWS, bytes = 0;
    if (!(scans[0]->extents != NULL ? start_searches : start_cursors)(scans, count, rows, err)) return false;
    for (size_t first = 0, end = 0; follows_entries(scans[0]) && first < count && bytes < STARTED_BYTES_MAX;
         first = end) {
        for (size_t total = 0; end < count && total < TABLE_BATCH_ROWS; end++) {
            struct table_scan *scan = scans[end];
            if (scan->extents != NULL) take_searched_entries(scan, MIN(rows, (size_t)TABLE_BATCH_ROWS), &scan->started);
            if (has_entries_at_hand(scan) && !next_entries(scan, TABLE_BATCH_ROWS, &scan->started, err)) return false;
            name_rows(scan, &scan->started);
            total += scan->started.count;
        }
        if (!fetch_started(scans + first, end - first, scans[0]->flags & ~(unsigned)DATA_VALIDATE, true, &bytes, err))
            return false;
    }
    return true;
}

/* Partitions may differ in their indexes, and in the Cairn tables that have their rows. */
static bool start_alike(const struct table_scan *a, const struct table_scan *b)
{
    return a->spans[0].single == b->spans[0].single && follows_entries(a) == follows_entries(b) &&
           (a->extents == NULL) == (b->extents == NULL) &&
           (a->relation == b->relation ||
            (a->relation->placement.kind == PLACED_IN_DATABASE && b->relation->placement.kind == PLACED_IN_DATABASE));
}

bool table_scans_start(struct table_scan *const *scans, size_t count, struct sql_error *err)
{
    struct table_scan *alike[STARTED_SPANS_MAX];
    size_t alike_count = 0;
    for (size_t s = 0; s < count && alike_count < STARTED_SPANS_MAX; s++) {
        struct table_scan *scan = scans[s];
        if (scan == NULL || scan->span_count != 1 || scan->lock != DATA_NO_LOCK ||
            (scan->buckets.index != NULL && !scan->spans[0].single) || scan->terms != NULL ||
            (alike_count != 0 && !start_alike(scan, alike[0])))
            continue;
        ASSERT(scan->table == 0);
        if (!attach_scan(scan, err)) return false;
        alike[alike_count++] = scan;
    }
    return alike_count == 0 || (alike[0]->spans[0].single ? start_single_keys : start_ranges)(alike, alike_count, err);
}

/* ---- late columns ---- */

void table_scan_read_late(struct table_scan *scan, const bool *filtered)
{
    const struct relation *table = scan->relation;
    if (scan->wanted == NULL || scan->through != NULL || scan->terms != NULL || scan->span_count == 0 ||
        scan->spans[0].single)
        return;
    bool *late = ARENA_ARRAY(&scan->arena, bool, table->column_count);
    for (size_t i = 0; i < table->column_count; i++) {
        late[i] = scan->wanted[i] && !filtered[i] && column_may_be_long(&table->columns[i]) &&
                  fields_name(scan->fields, &table->columns[i]);
        if (late[i]) scan->late = late;
    }
    if (scan->late != NULL) scan->early_fields = fields_without(scan->fields, table, late, &scan->arena);
}

bool table_scan_lacks_columns(const struct table_scan *scan) { return scan->lacks_columns; }

static bool may_lack_column(const struct table_scan *scan, const struct table_row *row)
{
    for (size_t i = 0; i < scan->relation->column_count; i++)
        if (scan->late[i] && (row->values[i].null || value_is_left_out(row->values[i])))
            return row->version != DATA_OWN_VERSION;
    return false;
}

/* Reading most rows twice costs more than reading all of them whole. The rows at hand still have to be completed. */
static void count_completed(struct table_scan *scan, size_t rows)
{
    scan->completed_rows += rows;
    if (scan->completed_rows < COMPLETED_ROWS_MIN || scan->completed_rows <= scan->early_rows / 2) return;
    scan->early_fields = scan->fields;
    if (scan->cursor != NULL) data_cursor_set_fields(scan->cursor, scan->fields);
}

bool table_scan_complete(struct table_scan *scan, struct table_row *rows, size_t *count, bool *out_changed,
                         struct sql_error *err)
{
    struct arena *arena = &scan->batch_arena;
    struct bytes *keys = arena_alloc(arena, *count * sizeof *keys);
    struct data_value *found = arena_alloc(arena, *count * sizeof *found);
    size_t asked = 0, kept = 0;
    ASSERT(scan->lacks_columns);
    *out_changed = false;
    for (size_t i = 0; i < *count; i++)
        if (may_lack_column(scan, &rows[i])) keys[asked++] = rows[i].key;
    if (asked == 0) return true;
    count_completed(scan, asked);
    unsigned flags = scan->flags & ~(unsigned)(DATA_REVERSE | DATA_NEARBY | DATA_VALIDATE);
    if (!storage_get_fields(scan->runtime, keys, asked, DATA_NO_LOCK, flags, scan->fields, found, err)) return false;
    for (size_t i = 0; i < *count; i++) {
        struct table_row row = rows[i];
        if (may_lack_column(scan, &row)) {
            const struct data_value *whole = found++;
            if (!whole->found) continue;
            *out_changed |= whole->version != row.version;
            row.version = whole->version;
            if (!row_decode(scan->relation, arena_bytes(arena, whole->value), scan->wanted, arena, &row.values, err))
                return false;
        }
        rows[kept++] = row;
    }
    *count = kept;
    return true;
}

/* ---- giving rows ---- */

/* A search that gives up and reads the whole table counts for both: it may have read entries to find that out. */
static void count_rows(struct table_scan *scan, struct entries entries)
{
    struct sql_runtime *runtime = scan->runtime;
    uint64_t scans = scan->uncounted_scans, rows = entries.count, bytes = 0;
    scan->uncounted_scans = 0;
    if (scan->counting == NOT_COUNTED) return;
    for (size_t i = 0; i < entries.count; i++) bytes += entries.items[i].key.n + entries.items[i].value.n;
    for (size_t i = 0; i < scan->searched_count; i++)
        usage_add_reading(
            runtime, scan->relation, scan->searched[i],
            (struct usage_reading){scans, scan->terms != NULL ? rows : 0, .bytes = scan->terms != NULL ? bytes : 0});
    if (scan->terms != NULL) usage_add(runtime, scan->relation->oid, USAGE_FETCHED, rows);
    else
        usage_add_reading(runtime, scan->relation, scan->counted_index,
                          (struct usage_reading){scans, rows, scan->covering == NULL ? rows : 0, bytes});
}

static void drop_unseen(const struct table_scan *scan, struct entries *entries)
{
    if (!scan->own_rows_only) return;
    size_t kept = 0;
    for (size_t i = 0; i < entries->count; i++)
        if (entries->items[i].version == DATA_OWN_VERSION) entries->items[kept++] = entries->items[i];
    entries->count = kept;
}

bool table_scan_next(struct table_scan *scan, const struct table_row **out_rows, size_t *out_count,
                     struct sql_error *err)
{
    if (scan->routed != NULL) return routed_scan_next(scan->routed, out_rows, out_count, err);
    if (scan->relation->kind != OBJECT_TABLE) {
        if (!scan->is_computed && !compute_rows(scan, err)) return false;
        if (scan->computed.next_batch != NULL && !compute_next_batch(scan, err)) return false;
        *out_count = MIN(BUF_COUNT(scan->computed.rows, struct table_row) - scan->next_computed,
                         (size_t)TABLE_BATCH_ROWS);
        *out_rows = *out_count > 0 ? BUF_ITEMS(scan->computed.rows, struct table_row) + scan->next_computed : NULL;
        scan->next_computed += *out_count;
        return true;
    }
    struct entries entries = scan->started;
    scan->started.count = 0;
    drop_unseen(scan, &entries);
    while (entries.count == 0 && scan->next_span < scan->span_count) {
        if (!next_rows(scan, &entries, err)) return false;
        drop_unseen(scan, &entries);
    }
    count_rows(scan, entries);
    struct table_row *rows = arena_alloc(&scan->batch_arena, entries.count * sizeof *rows);
    for (size_t i = 0; i < entries.count; i++) {
        rows[i].key = entries.items[i].key;
        rows[i].version = entries.items[i].version;
        if (!(scan->covering != NULL ? decode_entry(scan, &entries.items[i], &rows[i], err)
                                     : row_decode(scan->relation, entries.items[i].value, scan->wanted,
                                                  &scan->batch_arena, &rows[i].values, err)))
            return false;
    }
    *out_rows = rows;
    *out_count = entries.count;
    return true;
}
