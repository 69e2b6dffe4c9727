/* cql_change.c - merges what a statement or a batch writes into a stored row.
 * SPDX-License-Identifier: Apache-2.0
 *
 * cql_history.h decides between two writes of a part. Assigning a whole collection deletes the column just below the statement's
 * timestamp, and so keeps the elements that are written beside it; DELETE of the column removes those too.
 *
 * A timestamp of the server is raised above all that its column, or for a deletion its row, held before the request. So the
 * request wins over those before it, and its own statements still tie with each other.
 *
 * A driver repeats a request with its first timestamp, and counts on the copy losing to what was written meanwhile. So a driver's
 * timestamp is not raised above one that is up to LATENESS_US_MAX later. A greater gap comes from a wrong clock or from a chosen
 * timestamp, and then the write that arrives last wins. It does at a tie too: merging a repeated assignment of a list with its
 * first copy would double the elements.
 *
 * The row's marker is treated as a column with an empty value, whose deletion is that of the row. Its stamps are stored in the
 * last cell of the key, which SQL's view never compares. */
#include <inttypes.h>

#include "cql/exec/cql_internal.h"
#include "scalar/expr/heavy.h"

#define LATENESS_US_MAX (INT64_C(15) * 60 * 1000 * 1000) /* about as long as TCP tries to deliver a request */

struct pending_change {
    const struct evaluated_change *change;
    const struct cql_effect *effect;
    struct pending_change *next; /* of the same column */
};

struct merger {
    struct sql_context *context;
    const struct cql_row_change *row;
    bool is_static;
    int64_t deleted_before; /* the last deletion of the row, or of a range with it, before the request */
    int64_t deleted;        /* the same, with the request's own */
    int64_t expiry;         /* of the row's longest-lived part so far; -1 if it has none */
    int64_t tombstone_s;    /* when its last tombstone was written; 0 if it has none */
};

/* Where an element of a list is kept while its column is changed. */
struct place {
    struct cql_history *in;
    size_t index;
};

/* One column, while it is changed. As in Cassandra, a change of a list sees the list from before the request, with the earlier
 * changes of its own statement. */
struct column_edit {
    struct cql_history history;
    struct cql_history prepended; /* the last element first */
    struct cql_items old;         /* of a list */
    struct cql_items seen;        /* by the current change */
    struct place *places;         /* of those; NULL: they are the old ones */
};

static bool needs_raising(struct cql_time time, int64_t replaced)
{
    if (time.source == TIME_CHOSEN || replaced < time.timestamp) return false;
    return time.source == TIME_OF_SERVER || replaced == time.timestamp || replaced > time.timestamp + LATENESS_US_MAX;
}

bool cql_timestamp_over(struct cql_time time, int64_t replaced, int64_t *out, struct sql_error *err)
{
    bool is_raised = needs_raising(time, replaced);
    if (is_raised && replaced == INT64_MAX)
        return cql_invalid(err,
                           "The write would replace one with the greatest timestamp, so it cannot get a later one");
    *out = is_raised ? replaced + 1 : time.timestamp;
    return true;
}

static void keep_later(struct cql_stamp *deletion, struct cql_stamp other)
{
    if (other.timestamp >= deletion->timestamp) *deletion = other;
}

static bool add_part(struct sql_context *context, struct cql_history *history, struct cql_part part)
{
    if (!cql_history_reserve(context, history, 1)) return false;
    history->parts[history->count++] = part;
    return true;
}

/* ---- lists ---- */

static void reverse(struct cql_part *parts, size_t count)
{
    for (size_t i = 0; i < count / 2; i++) {
        struct cql_part first = parts[i];
        parts[i] = parts[count - 1 - i];
        parts[count - 1 - i] = first;
    }
}

static void open_list(struct merger *merger, struct column_edit *edit)
{
    struct arena *arena = merger->context->arena;
    struct cql_history *history = &edit->history;
    cql_history_settle(arena, history, CQL_NO_TIMESTAMP, merger->row->now, 0);
    edit->prepended.type = history->type;
    edit->old = (struct cql_items){ARENA_ARRAY(arena, struct bytes, history->count), history->count};
    for (size_t i = 0; i < history->count; i++) edit->old.at[i] = history->parts[i].value;
}

static bool close_list(struct sql_context *context, struct column_edit *edit)
{
    struct cql_history *history = &edit->history;
    size_t count = edit->prepended.count;
    if (count == 0) return true;
    if (!cql_history_reserve(context, history, count)) return false;
    reverse(edit->prepended.parts, count);
    memmove(history->parts + count, history->parts, history->count * sizeof *history->parts);
    memcpy(history->parts, edit->prepended.parts, count * sizeof *history->parts);
    history->count += count;
    return true;
}

static bool prepend(struct sql_context *context, struct column_edit *edit, struct cql_part write)
{
    size_t first = edit->prepended.count;
    if (!cql_history_add(context, &edit->prepended, write.value, write.stamp, write.expiry)) return false;
    if (edit->prepended.count > first) reverse(edit->prepended.parts + first, edit->prepended.count - first);
    return true;
}

static struct place place_of_element(struct column_edit *edit, size_t index)
{
    return edit->places != NULL ? edit->places[index] : (struct place){&edit->history, index};
}

static void overwrite_element(struct column_edit *edit, size_t index, struct cql_part write)
{
    struct place place = place_of_element(edit, index);
    cql_part_overwrite(&place.in->parts[place.index], write);
    if (edit->places != NULL) edit->seen.at[index] = place.in->parts[place.index].value;
}

static void see_element(struct column_edit *edit, struct bytes value, struct place place)
{
    if (value.p == NULL) return;
    edit->places[edit->seen.count] = place;
    edit->seen.at[edit->seen.count++] = value;
}

/* Shows the next change of the statement what the last has done. The counts are those from before that. */
static bool see_changes(struct sql_context *context, struct column_edit *edit, size_t prepended, size_t appended)
{
    struct column_edit before = *edit;
    size_t count = edit->seen.count + (edit->prepended.count - prepended) + (edit->history.count - appended);
    if (edit->places == NULL || count > edit->seen.count) {
        if (!arena_check(context->arena, count * (sizeof(struct bytes) + sizeof(struct place)), context->error))
            return false;
        edit->seen.at = ARENA_ARRAY(context->arena, struct bytes, count + 1);
        edit->places = ARENA_ARRAY(context->arena, struct place, count + 1);
    }
    edit->seen.count = 0;
    for (size_t i = edit->prepended.count; i-- > prepended;)
        see_element(edit, edit->prepended.parts[i].value, (struct place){&edit->prepended, i});
    for (size_t i = 0; i < before.seen.count; i++)
        see_element(edit, before.seen.at[i],
                    before.places != NULL ? before.places[i] : (struct place){&edit->history, i});
    for (size_t i = appended; i < edit->history.count; i++)
        see_element(edit, edit->history.parts[i].value, (struct place){&edit->history, i});
    return true;
}

static bool write_at_index(struct sql_context *context, struct column_edit *edit, const struct evaluated_change *change,
                           struct cql_part write)
{
    int64_t index = cql_integer(change->key);
    if (edit->seen.count == 0)
        return cql_invalid(context->error, "Attempted to %s a list which is null",
                           change->change->kind == CHANGE_DELETE ? "delete an element from" : "set an element on");
    if ((uint64_t)index >= edit->seen.count)
        return cql_invalid(context->error, "List index %" PRId64 " out of bound, list has size %zu", index,
                           edit->seen.count);
    overwrite_element(edit, (size_t)index, write);
    return true;
}

/* ---- one column ---- */

static bool subtract(struct sql_context *context, struct column_edit *edit, const struct evaluated_change *change,
                     struct cql_stamp stamp)
{
    struct cql_history *history = &edit->history;
    struct cql_items unwanted = cql_split(context->arena, change->change->value.type, change->value);
    if (history->type->kind != CQL_LIST) {
        if (!cql_history_reserve(context, history, unwanted.count)) return false;
        for (size_t i = 0; i < unwanted.count; i++)
            history->parts[history->count++] = (struct cql_part){unwanted.at[i], CQL_NULL, stamp};
        return true;
    }
    const struct cql_type *type = history->type->parts[0];
    cql_sort(context->arena, cql_type_make(context->arena, CQL_SET, &type, 1), &unwanted);
    for (size_t i = 0; i < edit->seen.count; i++)
        if (cql_is_among(type, edit->seen.at[i], unwanted))
            overwrite_element(edit, i, (struct cql_part){.stamp = stamp});
    return true;
}

/* A batch that deletes the counter leaves it deleted. */
static bool count(struct sql_context *context, struct cql_history *history, const struct evaluated_change *change,
                  struct cql_stamp stamp)
{
    if (change->value.p == NULL)
        return cql_invalid(context->error, "Invalid null value for counter increment/decrement");
    if (history->count == 0 && !add_part(context, history, (struct cql_part){.stamp = CQL_NO_STAMP})) return false;
    struct cql_part *counter = history->parts;
    uint64_t sum = (uint64_t)cql_integer(counter->value), step = (uint64_t)cql_integer(change->value);
    sum = change->change->kind == CHANGE_ADD ? sum + step : sum - step;
    *counter = (struct cql_part){.value = cql_of_integer(context->arena, (int64_t)sum, 8), stamp};
    return true;
}

static bool apply_change(struct sql_context *context, struct column_edit *edit, const struct evaluated_change *change,
                         struct cql_stamp stamp, int64_t expiry)
{
    struct cql_history *history = &edit->history;
    const struct term *target = &change->change->target;
    enum change_kind kind = change->change->kind;
    struct cql_part write = {change->key, change->value, stamp, change->value.p != NULL ? expiry : 0};
    if (target->kind == TERM_FIELD) write.key = cql_field_key(context->arena, target->position);
    if (target->kind != TERM_COLUMN) {
        if (write.key.p == NULL) return cql_invalid(context->error, "Invalid null value for a map key or list index");
        return history->type->kind == CQL_LIST ? write_at_index(context, edit, change, write)
                                               : add_part(context, history, write);
    }
    if (history->type->kind == CQL_COUNTER && kind != CHANGE_DELETE) return count(context, history, change, stamp);
    if (kind == CHANGE_DELETE || (write.value.p == NULL && !cql_is_multicell(history->type))) {
        keep_later(&history->deletion, stamp);
        return true;
    }
    if (kind == CHANGE_SUBTRACT) return subtract(context, edit, change, stamp);
    if (kind == CHANGE_PREPEND) return prepend(context, edit, write);
    if (kind == CHANGE_SET && cql_is_multicell(history->type))
        keep_later(&history->deletion, (struct cql_stamp){stamp.timestamp - 1, stamp.written_s});
    return cql_history_add(context, history, write.value, stamp, expiry);
}

/* Whether one of the tombstones that the collection has dropped might have won over the write. */
static bool check_not_forgotten(const struct merger *merger, const struct cql_history *history,
                                const struct evaluated_change *change, int64_t timestamp)
{
    bool adds = change->value.p != NULL && change->change->kind != CHANGE_SUBTRACT;
    return !adds || timestamp > history->forgotten.timestamp ||
           history->forgotten.written_s < merger->row->now - merger->row->table->grace_s ||
           timestamp <= MAX(merger->deleted, history->deletion.timestamp) ||
           sql_fail(merger->context->error, "0A000",
                    "A write to %s with a timestamp up to %" PRId64
                    " is not supported: a collection remembers only its last %d deleted elements",
                    merger->row->table->columns[change->column].name, history->forgotten.timestamp, CQL_TOMBSTONES_MAX);
}

/* Counts the column towards the row's expiry. */
static struct cql_cell finish_column(struct merger *merger, struct cql_history *history, int64_t deleted)
{
    const struct cql_row_change *row = merger->row;
    struct arena *arena = merger->context->arena;
    int64_t tombstone_s = cql_history_settle(arena, history, deleted, row->now, row->now - row->table->grace_s);
    struct cql_cell cell = cql_history_cell(arena, history);
    if (cell.value.p != NULL) merger->expiry = cql_later_expiry(merger->expiry, cell.expiry);
    merger->tombstone_s = MAX(merger->tombstone_s, tombstone_s);
    return cell;
}

static bool merge_column(struct merger *merger, const struct cql_type *type, const struct pending_change *changes,
                         struct cql_cell *cell)
{
    struct sql_context *context = merger->context;
    struct column_edit edit = {0};
    int64_t replaced = MAX(merger->deleted_before, cql_cell_timestamp(*cell));
    if (!cql_history_read(context, type, *cell, &edit.history)) return false;
    bool is_list = type->kind == CQL_LIST && !type->frozen;
    if (is_list) open_list(merger, &edit);
    for (const struct pending_change *pending = changes; pending != NULL; pending = pending->next) {
        struct cql_stamp stamp = {.written_s = merger->row->now};
        size_t prepended = edit.prepended.count, appended = edit.history.count;
        bool is_followed = is_list && pending->next != NULL && pending->next->effect == pending->effect;
        if (edit.places == NULL) edit.seen = edit.old;
        if (is_followed && edit.places == NULL && !see_changes(context, &edit, prepended, appended)) return false;
        if (!cql_timestamp_over(pending->effect->time, replaced, &stamp.timestamp, context->error) ||
            !check_not_forgotten(merger, &edit.history, pending->change, stamp.timestamp) ||
            !apply_change(context, &edit, pending->change, stamp, pending->effect->expiry) ||
            !arena_check(context->arena, 0, context->error) ||
            (is_followed && !see_changes(context, &edit, prepended, appended)))
            return false;
        if (!is_followed) edit.places = NULL;
    }
    if (changes != NULL && !(close_list(context, &edit) && cql_history_merge(context, &edit.history))) return false;
    *cell = finish_column(merger, &edit.history, merger->deleted);
    return true;
}

/* ---- the row ---- */

/* Sets the merger's deletions. */
static bool merge_marker(struct merger *merger, const struct cql_row *old, struct cql_cell *out)
{
    struct sql_context *context = merger->context;
    const struct cql_row_change *row = merger->row;
    struct cql_cell cell = {old->marked ? BYTES_LIT("") : CQL_NULL, old->marker_expiry,
                            .stamps = old->cells[row->table->key_count - 1].stamps};
    struct cql_history history;
    if (!cql_history_read(context, cql_native(CQL_BLOB), cell, &history)) return false;
    merger->deleted_before = MAX(row->covered, history.deletion.timestamp);
    for (size_t i = 0; !merger->is_static && i < row->effect_count; i++) {
        const struct cql_effect *effect = row->effects[i];
        if (!effect->inserts && !effect->deletes) continue;
        int64_t replaced = effect->deletes ? cql_row_timestamp(row->table, old) : cql_cell_timestamp(cell);
        struct cql_stamp stamp = {.written_s = row->now};
        if (!cql_timestamp_over(effect->time, MAX(replaced, row->covered), &stamp.timestamp, context->error))
            return false;
        if (effect->deletes) keep_later(&history.deletion, stamp);
        else if (!cql_history_add(context, &history, BYTES_LIT(""), stamp, effect->expiry)) return false;
    }
    int64_t by_ranges = MAX(row->covered, row->deleted);
    merger->deleted = MAX(by_ranges, history.deletion.timestamp);
    if (!cql_history_merge(context, &history)) return false;
    *out = finish_column(merger, &history, by_ranges);
    return true;
}

typedef struct pending_change *pending_pointer;

static pending_pointer *changes_by_column(const struct merger *merger)
{
    struct arena *arena = merger->context->arena;
    const struct cql_row_change *row = merger->row;
    pending_pointer *first = ARENA_ARRAY(arena, pending_pointer, row->table->column_count);
    for (size_t i = row->effect_count; i-- > 0;) {
        for (size_t k = row->effects[i]->change_count; k-- > 0;) {
            const struct evaluated_change *change = &row->effects[i]->changes[k];
            if (row->table->columns[change->column].is_static != merger->is_static || cql_is_unset(change->value) ||
                cql_is_unset(change->key))
                continue;
            struct pending_change pending = {change, row->effects[i], first[change->column]};
            first[change->column] = arena_copy(arena, &pending, sizeof pending);
        }
    }
    return first;
}

struct row_job {
    const struct cql_row_change *row;
    struct value **out;
};

static bool merge_row(struct sql_context *context, void *ctx)
{
    const struct row_job *job = ctx;
    const struct cql_row_change *row = job->row;
    const struct cql_table *table = row->table;
    struct bytes position = row->stored != NULL ? value_view(row->stored[STORED_POSITION]) : row->position;
    struct merger merger = {context, row, cql_is_static_row(table, position), .expiry = -1};
    struct cql_row old = cql_row_read(context->arena, table, row->stored, 0);
    struct value *values = ARENA_ARRAY(context->arena, struct value, STORED_CELLS + table->column_count);
    struct cql_cell marker;
    if (!merge_marker(&merger, &old, &marker)) return false;
    pending_pointer *changes = changes_by_column(&merger);
    for (size_t i = 0; i < table->column_count; i++) {
        struct cql_cell cell = old.cells[i];
        if (i < table->key_count) {
            cell = (struct cql_cell){row->key != NULL ? row->key[i] : cell.value};
            if (i + 1 == table->key_count) cell.stamps = marker.stamps;
        } else if (changes[i] == NULL && merger.deleted == merger.deleted_before && cell.value.p != NULL &&
                   cell.expiry == 0 && cell.expiries == NULL) {
            merger.expiry = 0; /* it stays as it is */
        } else if (!merge_column(&merger, table->columns[i].type, changes[i], &cell)) {
            return false;
        }
        values[STORED_CELLS + i] = cql_cell_store(context->arena, table->columns[i].type, cell);
    }
    int64_t expiry = merger.expiry >= 0 ? merger.expiry : merger.tombstone_s - CQL_TOMBSTONE_OFFSET_S;
    values[STORED_POSITION] = value_bytes(position);
    values[STORED_MARKER] = marker.value.p != NULL ? value_int(marker.expiry) : value_null();
    values[STORED_EXPIRY] = expiry != 0 ? value_int(expiry) : value_null();
    *job->out = merger.expiry >= 0 || merger.tombstone_s != 0 ? values : NULL;
    return arena_check(context->arena, 0, context->error);
}

bool cql_change_row(struct sql_context *context, const struct cql_row_change *change, struct value **out)
{
    const struct cql_table *table = change->table;
    size_t bytes = 0;
    for (size_t i = table->key_count; change->stored != NULL && i < table->column_count; i++)
        if (cql_is_multicell(table->columns[i].type) && !change->stored[STORED_CELLS + i].null)
            bytes += value_view(change->stored[STORED_CELLS + i]).n;
    size_t stored_bytes = bytes;
    for (size_t i = 0; i < change->effect_count; i++) {
        for (size_t k = 0; k < change->effects[i]->change_count; k++) {
            const struct evaluated_change *write = &change->effects[i]->changes[k];
            const struct cql_type *type = table->columns[write->column].type;
            bytes += 1 + (cql_is_multicell(type) ? write->key.n + write->value.n : 0);
            if (type->kind == CQL_LIST && write->change->kind == CHANGE_SUBTRACT) bytes += stored_bytes;
        }
    }
    return heavy_run_if_large(context, bytes, merge_row, &(struct row_job){change, out});
}
