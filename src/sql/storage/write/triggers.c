/* triggers.c - fires a table's triggers, and sets a statement aside while others run inside it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * BEFORE triggers run as the writer meets a row. AFTER triggers are noted as events, and run when the statement has ended
 * and its foreign keys are checked. Deferred events go to a log of the transaction, which a savepoint cuts short. That an
 * event has fired is a later entry of that log, so a rollback makes it due again. All of these are spools, so a statement may
 * have any number of events. */
#include "sql/storage/write/triggers.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/catalog/txn/spool_owner.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/storage_internal.h"
#include "sql/storage/write/transition_table.h"

/* One kind of change that the statement makes to one table. */
struct change {
    const struct relation *table;
    unsigned event;
    bool begun;     /* by triggers_begin. Otherwise only row triggers fire */
    bool *assigned; /* the columns that any of its UPDATEs names; NULL: it is not known */
    struct transition_table *old_rows, *new_rows;
};

/* In its record it is followed by the old and the new row. */
struct event {
    uint32_t table_oid, trigger_oid, event;
};

struct statement_triggers {
    struct buf changes;
    struct record_spool events;
};

/* The events of one trigger that the log of deferred events has got since the trigger last fired. */
struct waiting_trigger {
    uint32_t table_oid, trigger_oid;
    uint64_t first_at; /* the position of the first of them */
    uint64_t fired_at; /* a position within the empty record that says that they have fired; or 0 */
};

/* ---- statements inside statements ---- */

static void move_statement(struct storage_session *to, const struct storage_session *from)
{
    to->arena = from->arena;
    to->pending_by_key = from->pending_by_key;
    to->pending = from->pending;
    to->streaming = from->streaming;
    to->streamed_id = from->streamed_id;
    to->routines_read = from->routines_read;
    to->keys_checked = from->keys_checked;
    to->keys_freed = from->keys_freed;
    to->routine_writes = from->routine_writes;
    to->marked = from->marked;
    to->held_bytes = from->held_bytes;
    to->offer = from->offer;
    to->load = from->load;
    to->checks = from->checks;
    to->checks_now = from->checks_now;
    to->nested = from->nested;
    to->outer_checks = from->outer_checks;
    to->triggers = from->triggers;
}

bool storage_suspend(struct sql_txn *txn, bool may_write, struct suspended_statement *out, struct sql_error *err)
{
    struct storage_session *storage = txn->storage;
    storage->routines_read = true;
    if (may_write) {
        if (!load_finish(txn, err)) return false; /* until then, its runs can't be read */
        if (!storage->marked) txn_mark(txn->data);
        storage->streaming = false;
        storage->checks_now = storage->nested = storage->marked = true;
        if (!pending_flush(txn, err)) return false;
        storage->marked = true;
    }
    out->last_write = txn_savepoint(txn->data);
    out->storage.rows_removed = storage->rows_removed;
    out->data = txn_suspend_statement(txn->data);
    move_statement(&out->storage, storage);
    move_statement(storage, &(struct storage_session){.marked = storage->marked && !may_write});
    storage->outer_checks = out->storage.outer_checks || out->storage.checks.bytes != 0;
    storage->suspended++;
    return true;
}

void storage_resume(struct sql_txn *txn, const struct suspended_statement *suspended)
{
    struct storage_session *storage = txn->storage;
    ASSERT(storage->suspended > 0);
    storage_discard_statement(txn);
    arena_deinit(&storage->arena);
    buf_deinit(&storage->pending);
    move_statement(storage, &suspended->storage);
    storage->suspended--;
    txn_resume_statement(txn->data, suspended->data);
    if (storage->rows_removed != suspended->storage.rows_removed && txn_active(txn->data))
        locking_note_routine(txn, suspended->last_write);
}

/* ---- which triggers fire ---- */

static bool is_enabled(const struct sql_txn *txn, const struct trigger *trigger)
{
    return trigger->state == TRIGGER_ALWAYS ||
           trigger->state == (txn->settings->as_replica ? TRIGGER_ON_REPLICA : TRIGGER_ON_ORIGIN);
}

bool triggers_watch_inserts(const struct sql_txn *txn, const struct relation *table)
{
    for (size_t i = 0; i < table->trigger_count; i++)
        if ((table->triggers[i].type & TRIGGER_INSERT) != 0 && is_enabled(txn, &table->triggers[i])) return true;
    return false;
}

bool triggers_fire_before_row(const struct relation *table, unsigned event)
{
    unsigned wanted = TRIGGER_ROW | TRIGGER_BEFORE | event;
    for (size_t i = 0; i < table->trigger_count; i++)
        if ((table->triggers[i].type & wanted) == wanted) return true;
    return false;
}

bool triggers_inherit_before_insert(const struct sql_txn *txn, const struct relation *partition)
{
    unsigned wanted = TRIGGER_ROW | TRIGGER_BEFORE | TRIGGER_INSERT;
    for (const struct trigger *trigger = partition->triggers; trigger < partition->triggers + partition->trigger_count;
         trigger++)
        if ((trigger->type & wanted) == wanted && trigger->parent_oid != 0 && is_enabled(txn, trigger)) return true;
    return false;
}

/* A generated column counts as assigned if one that it reads is, or if a BEFORE trigger may change those. */
static bool is_assigned(const struct trigger_call *call, int column)
{
    const struct relation *table = call->table;
    if (call->assigned == NULL)
        return call->new_row == NULL ||
               value_compare(table->columns[column].type, call->old_row[column], call->new_row[column]) != 0;
    if (call->assigned[column] || table->columns[column].generated_sql == NULL) return call->assigned[column];
    const struct table_expressions *expressions = table->cache->expressions; /* its writer has bound them */
    const bool *read = row_expression_describe(expressions->generated[column])->used_columns;
    for (size_t i = 0; i < table->column_count; i++)
        if (read[i] && call->assigned[i]) return true;
    return triggers_fire_before_row(table, TRIGGER_UPDATE);
}

static bool names_column(const struct trigger_call *call)
{
    for (size_t i = 0; i < call->trigger->column_count; i++) {
        int column = relation_column_by_number(call->table, call->trigger->column_numbers[i]);
        if (column >= 0 && is_assigned(call, column)) return true;
    }
    return call->trigger->column_count == 0;
}

static bool test_when(struct sql_txn *txn, const struct trigger_call *call, bool *out, struct sql_error *err)
{
    struct trigger *trigger = (struct trigger *)call->trigger;
    struct row_expression_options options = {call->table, "trigger WHEN conditions", TYPE_BOOL, -1, .of_trigger = true};
    if (trigger->when == NULL &&
        !row_expression_parse(txn, trigger->when_sql, &options, object_arena(call->table), &trigger->when, err))
        return false;
    struct arena arena = {0};
    size_t width = call->table->column_count;
    struct value *rows = ARENA_ARRAY(&arena, struct value, 2 * width), result;
    for (size_t i = 0; i < width; i++) {
        rows[i] = call->old_row != NULL ? call->old_row[i] : value_null();
        rows[width + i] = call->new_row != NULL ? call->new_row[i] : value_null();
    }
    bool ok = row_expression_eval(txn, trigger->when, rows, &arena, &result, err);
    *out = ok && value_is_true(result);
    arena_deinit(&arena);
    return ok;
}

/* `when` has the bits TRIGGER_ROW, TRIGGER_BEFORE and TRIGGER_INSTEAD of the moment. */
static bool fires(struct sql_txn *txn, const struct trigger_call *call, unsigned when, bool *out, struct sql_error *err)
{
    const struct trigger *trigger = call->trigger;
    bool left_to_partitions = (when & TRIGGER_ROW) != 0 && relation_is_partitioned(call->table);
    *out = !left_to_partitions && (trigger->type & (TRIGGER_ROW | TRIGGER_BEFORE | TRIGGER_INSTEAD)) == when &&
           (trigger->type & call->event) != 0 && is_enabled(txn, trigger) &&
           (call->event != TRIGGER_UPDATE || names_column(call));
    return !*out || trigger->when_sql == NULL || test_when(txn, call, out, err);
}

static struct change *find_change(struct sql_txn *txn, uint32_t table_oid, unsigned event)
{
    struct statement_triggers *state = txn->storage->triggers;
    for (size_t i = 0; state != NULL && i < BUF_COUNT(state->changes, struct change); i++) {
        struct change *change = &BUF_ITEMS(state->changes, struct change)[i];
        if (change->table->oid == table_oid && change->event == event) return change;
    }
    return NULL;
}

static bool fire_for_statement(struct sql_txn *txn, const struct change *change, unsigned when, struct sql_error *err)
{
    struct trigger_call call = {change->table, .event = change->event, .old_rows = change->old_rows,
                                .new_rows = change->new_rows, .assigned = change->assigned};
    for (size_t i = 0; change->begun && i < call.table->trigger_count; i++) {
        bool due;
        call.trigger = &call.table->triggers[i];
        if (!fires(txn, &call, when, &due, err) || (due && !routine_runner()->fire(txn, &call, NULL, NULL, err)))
            return false;
    }
    return true;
}

static struct change *change_of(struct sql_txn *txn, const struct relation *table, unsigned event)
{
    struct change *found = find_change(txn, table->oid, event);
    if (found != NULL) return found;
    if (txn->storage->triggers == NULL) txn->storage->triggers = mem_zalloc(sizeof(struct statement_triggers));
    struct change change = {object_ref(table), event};
    buf_put(&txn->storage->triggers->changes, &change, sizeof change);
    return find_change(txn, table->oid, event);
}

/* Other protocols have no session in which a routine could run. */
static bool check_can_fire(const struct sql_txn *txn, const struct relation *table, unsigned event,
                           struct sql_error *err)
{
    for (size_t i = 0; txn->session == NULL && i < table->trigger_count; i++)
        if ((table->triggers[i].type & event) != 0 && is_enabled(txn, &table->triggers[i]))
            return sql_fail(err, "0A000", "trigger \"%s\" of \"%s\" can only fire in a SQL session",
                            table->triggers[i].name, table->name);
    return true;
}

static bool begin_event(struct sql_txn *txn, const struct relation *table, unsigned event, const bool *assigned,
                        struct sql_error *err)
{
    if (!check_can_fire(txn, table, event, err)) return false;
    struct change *change = change_of(txn, table, event);
    size_t width = change->table->column_count;
    if (assigned != NULL && !change->begun) change->assigned = mem_zalloc(width + 1);
    for (size_t i = 0; assigned != NULL && change->assigned != NULL && i < MIN(width, table->column_count); i++)
        change->assigned[i] |= assigned[i];
    if (change->begun) return true;
    change->begun = true;
    struct change begun = *change;
    return fire_for_statement(txn, &begun, TRIGGER_BEFORE, err);
}

/* As in PostgreSQL, the AFTER triggers of several events fire in the opposite order of their BEFORE triggers. */
bool triggers_begin(struct sql_txn *txn, const struct relation *table, unsigned events, const bool *assigned,
                    struct sql_error *err)
{
    static const unsigned order[] = {TRIGGER_TRUNCATE, TRIGGER_INSERT, TRIGGER_UPDATE, TRIGGER_DELETE};
    if (table->trigger_count == 0) return true;
    for (size_t i = ARRAY_COUNT(order); i > 0; i--)
        if (events & order[i - 1]) change_of(txn, table, order[i - 1]);
    for (size_t i = 0; i < ARRAY_COUNT(order); i++)
        if (events & order[i] && !begin_event(txn, table, order[i], order[i] == TRIGGER_UPDATE ? assigned : NULL, err))
            return false;
    return true;
}

bool triggers_before_row(struct sql_txn *txn, struct trigger_call call, struct value *new_row, struct arena *arena,
                         bool *out_kept, struct sql_error *err)
{
    const struct relation *table = call.table;
    ASSERT(call.new_row == new_row);
    if (!check_can_fire(txn, table, call.event, err)) return false;
    *out_kept = true;
    for (size_t i = 0; new_row != NULL && i < table->column_count; i++)
        if (table->columns[i].generated_sql != NULL) new_row[i] = value_null(); /* it is computed after the triggers */
    for (size_t i = 0; *out_kept && i < table->trigger_count; i++) {
        bool due;
        struct value *result;
        call.trigger = &table->triggers[i];
        if (!fires(txn, &call, TRIGGER_ROW | (table->kind == OBJECT_VIEW ? TRIGGER_INSTEAD : TRIGGER_BEFORE), &due,
                   err))
            return false;
        if (!due) continue;
        if (!routine_runner()->fire(txn, &call, arena, &result, err)) return false;
        *out_kept = result != NULL;
        if (result != NULL && new_row != NULL) memcpy(new_row, result, table->column_count * sizeof *result);
    }
    return true;
}

/* ---- events ---- */

static bool note_event(struct sql_txn *txn, const struct trigger_call *call, struct sql_error *err)
{
    struct record_spool *events = &txn->storage->triggers->events;
    struct buf *record = record_spool_begin(events);
    buf_put(record, &(struct event){call->table->oid, call->trigger->oid, call->event}, sizeof(struct event));
    trigger_row_encode(call->table, call->old_row, record);
    trigger_row_encode(call->table, call->new_row, record);
    return record_spool_end(events, runtime_spool_owner(&txn->runtime), err);
}

static bool note_row(struct sql_txn *txn, struct trigger_call call, bool is_own, struct sql_error *err)
{
    const struct relation *table = call.table;
    bool keeps_old = false, keeps_new = false;
    change_of(txn, table, call.event);
    for (size_t i = 0; i < table->trigger_count; i++) {
        bool due;
        const struct trigger *trigger = call.trigger = &table->triggers[i];
        keeps_old |= (trigger->type & call.event) != 0 && trigger->old_table != NULL && call.old_row != NULL;
        keeps_new |= (trigger->type & call.event) != 0 && trigger->new_table != NULL && call.new_row != NULL;
        if (is_own && (!fires(txn, &call, TRIGGER_ROW, &due, err) || (due && !note_event(txn, &call, err))))
            return false;
    }
    struct change *change = find_change(txn, table->oid, call.event);
    return (!keeps_old || transition_table_add(txn, &change->old_rows, table, call.old_row, err)) &&
           (!keeps_new || transition_table_add(txn, &change->new_rows, table, call.new_row, err));
}

bool triggers_note_row(struct sql_txn *txn, struct trigger_call call, struct sql_error *err)
{
    return note_row(txn, call, true, err);
}

bool triggers_keep_row(struct sql_txn *txn, struct trigger_call call, struct sql_error *err)
{
    return note_row(txn, call, false, err);
}

static struct event event_in(struct bytes record)
{
    struct event event;
    ASSERT(record.n >= sizeof event);
    memcpy(&event, record.p, sizeof event);
    return event;
}

static const struct trigger *trigger_of(const struct relation *table, uint32_t oid)
{
    for (size_t i = 0; table != NULL && i < table->trigger_count; i++)
        if (table->triggers[i].oid == oid) return &table->triggers[i];
    return NULL;
}

/* The rows are copied, as the trigger may add to their spool. */
static bool fire_event(struct sql_txn *txn, struct trigger_call call, struct bytes record, struct sql_error *err)
{
    struct arena arena = {0};
    struct value *old_row = NULL, *new_row = NULL;
    struct reader in = reader_of(arena_bytes(&arena, record));
    reader_bytes(&in, sizeof(struct event));
    call.event = event_in(record).event;
    bool ok = (call.event == TRIGGER_INSERT || trigger_row_decode(call.table, &in, &arena, &old_row)) &&
              (call.event == TRIGGER_DELETE || trigger_row_decode(call.table, &in, &arena, &new_row)) &&
              reader_done(&in);
    call.old_row = old_row;
    call.new_row = new_row;
    ok = ok ? routine_runner()->fire(txn, &call, NULL, NULL, err)
            : sql_fail(err, "55006", "\"%s\" was altered while it had pending trigger events", call.table->name);
    arena_deinit(&arena);
    return ok;
}

static bool is_deferred(const struct sql_txn *txn, const struct trigger *trigger)
{
    return storage_is_deferred(txn, trigger->oid, trigger->deferrable, trigger->initially_deferred);
}

static size_t waiting_count(const struct storage_session *storage)
{
    return BUF_COUNT(storage->waiting_triggers, struct waiting_trigger);
}

static struct waiting_trigger *waiting_at(const struct storage_session *storage, size_t i)
{
    return &BUF_ITEMS(storage->waiting_triggers, struct waiting_trigger)[i];
}

static bool defer_event(struct sql_txn *txn, struct bytes record, struct sql_error *err)
{
    struct storage_session *storage = txn->storage;
    struct event event = event_in(record);
    struct waiting_trigger waiting = {event.table_oid, event.trigger_oid, storage->deferred_triggers.bytes};
    size_t after = waiting_count(storage);
    while (after > 0 && waiting_at(storage, after - 1)->trigger_oid != event.trigger_oid) after--;
    if (after == 0 || waiting_at(storage, after - 1)->fired_at != 0)
        buf_put(&storage->waiting_triggers, &waiting, sizeof waiting);
    return record_spool_add(&storage->deferred_triggers, record, runtime_spool_owner(&txn->runtime), err);
}

static bool fire_or_defer(struct sql_txn *txn, struct bytes record, struct sql_error *err)
{
    struct event event = event_in(record);
    const struct change *change = find_change(txn, event.table_oid, event.event);
    struct trigger_call call = {change->table, trigger_of(change->table, event.trigger_oid),
                                .old_rows = change->old_rows, .new_rows = change->new_rows};
    if (call.trigger == NULL) return true;
    if (!is_deferred(txn, call.trigger)) return fire_event(txn, call, record, err);
    return role_check_deferred_trigger(txn, err) && defer_event(txn, record, err);
}

bool triggers_finish_statement(struct sql_txn *txn, struct sql_error *err)
{
    struct statement_triggers *state = txn->storage->triggers;
    struct spool_cursor reader = {0};
    if (state == NULL) return true;
    bool ok = true;
    for (struct bytes record;
         ok && spool_cursor_has_next(&reader, &state->events) && !MUTATION("sql_after_triggers_lost");)
        ok = storage_next_record(txn, &reader, &state->events, &record, err) && fire_or_defer(txn, record, err);
    spool_cursor_clear(&reader);
    for (size_t i = 0; ok && i < BUF_COUNT(state->changes, struct change); i++)
        ok = fire_for_statement(txn, &BUF_ITEMS(state->changes, struct change)[i], 0, err);
    triggers_discard_statement(txn->storage);
    return ok && pending_flush(txn, err);
}

void triggers_discard_statement(struct storage_session *storage)
{
    struct statement_triggers *state = storage->triggers;
    if (state == NULL) return;
    for (size_t i = 0; i < BUF_COUNT(state->changes, struct change); i++) {
        struct change *change = &BUF_ITEMS(state->changes, struct change)[i];
        object_unref(change->table);
        mem_free(change->assigned);
        transition_table_unref(change->old_rows);
        transition_table_unref(change->new_rows);
    }
    buf_deinit(&state->changes);
    record_spool_clear(&state->events);
    mem_free(state);
    storage->triggers = NULL;
}

/* ---- deferred events ---- */

/* Lists the triggers that are due, as struct waiting_trigger, and notes that they have fired. The caller appends the record that says so. */
static void take_due_triggers(struct sql_txn *txn, bool committing, struct buf *out)
{
    struct storage_session *storage = txn->storage;
    for (size_t i = 0; i < waiting_count(storage); i++) {
        struct waiting_trigger *waiting = waiting_at(storage, i);
        if (waiting->fired_at != 0) continue;
        const struct trigger *trigger = trigger_of(schema_object(&txn->names, waiting->table_oid),
                                                   waiting->trigger_oid);
        if (trigger == NULL || (!committing && is_deferred(txn, trigger))) continue;
        waiting->fired_at = storage->deferred_triggers.bytes + 1;
        buf_put(out, waiting, sizeof *waiting);
    }
}

static bool is_due(const struct buf *due, uint32_t trigger_oid, uint64_t position)
{
    const struct waiting_trigger *triggers = BUF_ITEMS(*due, struct waiting_trigger);
    for (size_t i = 0; i < BUF_COUNT(*due, struct waiting_trigger); i++)
        if (triggers[i].trigger_oid == trigger_oid) return position >= triggers[i].first_at;
    return false;
}

/* One round; the triggers that it fires may defer more. Their own rollbacks cut the log only after `end`. */
static bool fire_due(struct sql_txn *txn, const struct buf *due, struct sql_error *err)
{
    struct record_spool *log = &txn->storage->deferred_triggers;
    struct spool_cursor reader = {BUF_ITEMS(*due, struct waiting_trigger)->first_at};
    uint64_t end = log->bytes;
    bool ok = record_spool_add(log, BYTES_LIT(""), runtime_spool_owner(&txn->runtime), err);
    while (ok && reader.position < end) {
        uint64_t position = reader.position;
        struct bytes record;
        ok = storage_next_record(txn, &reader, log, &record, err);
        if (!ok || record.n == 0 || !is_due(due, event_in(record).trigger_oid, position)) continue;
        struct trigger_call call = {schema_object(&txn->names, event_in(record).table_oid)};
        call.trigger = trigger_of(call.table, event_in(record).trigger_oid);
        ok = call.trigger == NULL || fire_event(txn, call, record, err);
    }
    spool_cursor_clear(&reader);
    return ok;
}

bool triggers_fire_deferred(struct sql_txn *txn, bool committing, struct sql_error *err)
{
    struct buf due = {0};
    bool ok = true;
    for (bool has_fired = txn->storage->deferred_triggers.bytes != 0; ok && has_fired; buf_clear(&due)) {
        take_due_triggers(txn, committing, &due);
        has_fired = due.n != 0;
        ok = (!has_fired || fire_due(txn, &due, err)) && pending_flush(txn, err);
    }
    buf_deinit(&due);
    return ok;
}

void triggers_cut_deferred(struct storage_session *storage, uint64_t position)
{
    if (position >= storage->deferred_triggers.bytes) return;
    size_t kept = 0;
    for (; kept < waiting_count(storage) && waiting_at(storage, kept)->first_at < position; kept++)
        if (waiting_at(storage, kept)->fired_at > position) waiting_at(storage, kept)->fired_at = 0;
    storage->waiting_triggers.n = kept * sizeof(struct waiting_trigger);
    if (kept == 0) buf_deinit(&storage->waiting_triggers);
    record_spool_cut(&storage->deferred_triggers, position);
}

bool triggers_are_deferred(struct sql_txn *txn, uint32_t table_oid)
{
    for (size_t i = 0; i < waiting_count(txn->storage); i++)
        if (waiting_at(txn->storage, i)->table_oid == table_oid && waiting_at(txn->storage, i)->fired_at == 0)
            return true;
    return false;
}
