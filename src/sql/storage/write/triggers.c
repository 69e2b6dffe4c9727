/* triggers.c - fires a table's triggers, and sets a statement aside while others run inside it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * BEFORE triggers run as the writer meets a row. AFTER triggers are noted as events, and run when the statement has ended
 * and its foreign keys are checked. Deferred events go to a log of the transaction, which a savepoint cuts short. That an
 * event has fired is a later entry of that log, so a rollback makes it due again. */
#include "sql/storage/write/triggers.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/roles/effective_role.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/storage_internal.h"

/* One kind of change that the statement makes to one table. */
struct change {
    const struct relation *table;
    unsigned event;
    bool begun;     /* by triggers_begin. Otherwise only row triggers fire */
    bool *assigned; /* the columns that any of its UPDATEs names; NULL: it is not known */
    struct buf old_rows, new_rows;
};

/* In a buffer it is followed by the old and the new row. Event 0 says that all events before it of its trigger have fired. */
struct event {
    uint32_t table_oid, trigger_oid, event, size;
};

struct statement_triggers {
    struct buf changes, events;
    size_t bytes;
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
    storage->outer_checks = out->storage.outer_checks || out->storage.checks.n != 0;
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

static bool has_before_row_trigger(const struct relation *table, unsigned event)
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
    return has_before_row_trigger(table, TRIGGER_UPDATE);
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
    struct trigger_call call = {change->table, .event = change->event, .old_rows = buf_view(&change->old_rows),
                                .new_rows = buf_view(&change->new_rows), .assigned = change->assigned};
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

static void put_row(struct buf *out, const struct relation *table, const struct value *row)
{
    for (size_t i = 0; row != NULL && i < table->column_count; i++) value_encode(table->columns[i].type, row[i], out);
}

static bool note_row(struct sql_txn *txn, struct trigger_call call, bool is_own, struct sql_error *err)
{
    const struct relation *table = call.table;
    const struct value *old_row = call.old_row, *new_row = call.new_row;
    struct change *change = change_of(txn, table, call.event);
    struct statement_triggers *state = txn->storage->triggers;
    bool keeps_rows = false;
    for (size_t i = 0; i < table->trigger_count; i++) {
        bool due;
        const struct trigger *trigger = call.trigger = &table->triggers[i];
        keeps_rows |= (trigger->type & call.event) != 0 && (trigger->old_table != NULL || trigger->new_table != NULL);
        if (!is_own) continue;
        if (!fires(txn, &call, TRIGGER_ROW, &due, err)) return false;
        if (!due) continue;
        size_t start = state->events.n;
        buf_extend(&state->events, sizeof(struct event));
        put_row(&state->events, table, old_row);
        put_row(&state->events, table, new_row);
        struct event event = {table->oid, trigger->oid, call.event, (uint32_t)(state->events.n - start - sizeof event)};
        memcpy(state->events.p + start, &event, sizeof event);
    }
    state->bytes -= change->old_rows.n + change->new_rows.n;
    if (keeps_rows) put_row(&change->old_rows, table, old_row);
    if (keeps_rows) put_row(&change->new_rows, table, new_row);
    state->bytes += change->old_rows.n + change->new_rows.n;
    if (state->bytes + state->events.n + txn->storage->deferred_triggers.n <= txn->settings->query.memory_bytes_max)
        return true;
    return sql_fail(err, "53200", "the rows that wait for their triggers do not fit into cairn.statement_memory");
}

bool triggers_note_row(struct sql_txn *txn, struct trigger_call call, struct sql_error *err)
{
    return note_row(txn, call, true, err);
}

bool triggers_keep_row(struct sql_txn *txn, struct trigger_call call, struct sql_error *err)
{
    return note_row(txn, call, false, err);
}

static struct event event_at(const struct buf *events, size_t at)
{
    struct event event;
    memcpy(&event, events->p + at, sizeof event);
    return event;
}

static const struct trigger *trigger_of(const struct relation *table, uint32_t oid)
{
    for (size_t i = 0; table != NULL && i < table->trigger_count; i++)
        if (table->triggers[i].oid == oid) return &table->triggers[i];
    return NULL;
}

static bool take_row(struct reader *in, const struct relation *table, struct arena *arena, const struct value **out)
{
    struct value *row = ARENA_ARRAY(arena, struct value, table->column_count + 1);
    *out = row;
    for (size_t i = 0; i < table->column_count; i++)
        if (!value_decode(arena, table->columns[i].type, in, &row[i])) return false;
    return true;
}

/* The rows are copied, as the trigger may make their buffer grow. */
static bool fire_event(struct sql_txn *txn, struct trigger_call call, const struct buf *events, size_t at,
                       struct sql_error *err)
{
    struct arena arena = {0};
    struct event event = event_at(events, at);
    struct reader in = reader_of(arena_bytes(&arena, bytes_of(events->p + at + sizeof event, event.size)));
    call.event = event.event;
    bool ok = (event.event == TRIGGER_INSERT || take_row(&in, call.table, &arena, &call.old_row)) &&
              (event.event == TRIGGER_DELETE || take_row(&in, call.table, &arena, &call.new_row)) && reader_done(&in);
    ok = ok ? routine_runner()->fire(txn, &call, NULL, NULL, err)
            : sql_fail(err, "55006", "\"%s\" was altered while it had pending trigger events", call.table->name);
    arena_deinit(&arena);
    return ok;
}

static bool is_deferred(const struct sql_txn *txn, const struct trigger *trigger)
{
    return storage_is_deferred(txn, trigger->oid, trigger->deferrable, trigger->initially_deferred);
}

bool triggers_finish_statement(struct sql_txn *txn, struct sql_error *err)
{
    struct statement_triggers *state = txn->storage->triggers;
    if (state == NULL) return true;
    bool ok = true;
    for (size_t at = 0, size; ok && at < state->events.n && !MUTATION("sql_after_triggers_lost"); at += size) {
        struct event event = event_at(&state->events, at);
        const struct change *change = find_change(txn, event.table_oid, event.event);
        struct trigger_call call = {change->table, trigger_of(change->table, event.trigger_oid),
                                    .old_rows = buf_view(&change->old_rows), .new_rows = buf_view(&change->new_rows)};
        size = sizeof event + event.size;
        if (call.trigger == NULL) continue;
        if (!is_deferred(txn, call.trigger)) ok = fire_event(txn, call, &state->events, at, err);
        else if (!role_check_deferred_trigger(txn, err)) ok = false;
        else buf_put(&txn->storage->deferred_triggers, state->events.p + at, size);
    }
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
        buf_deinit(&change->old_rows);
        buf_deinit(&change->new_rows);
    }
    buf_deinit(&state->changes);
    buf_deinit(&state->events);
    mem_free(state);
    storage->triggers = NULL;
}

/* ---- deferred events ---- */

/* Maps each trigger to the place in the log before which its events have fired. */
static void find_fired(const struct buf *log, struct map *out)
{
    for (size_t at = 0; at < log->n; at += sizeof(struct event) + event_at(log, at).size)
        if (event_at(log, at).event == 0) map_set(out, event_at(log, at).trigger_oid, log->p + at);
}

/* Lists the places of the events that have not fired, as size_t. */
static void find_waiting(const struct buf *log, struct buf *out)
{
    struct map fired = {0};
    find_fired(log, &fired);
    for (size_t at = 0; at < log->n; at += sizeof(struct event) + event_at(log, at).size) {
        const uint8_t *until = map_get(&fired, event_at(log, at).trigger_oid);
        if (until == NULL || log->p + at > until) buf_put(out, &at, sizeof at);
    }
    map_deinit(&fired);
}

/* One round; the triggers that it fires may defer more. */
static bool fire_waiting(struct sql_txn *txn, bool committing, size_t *out_count, struct sql_error *err)
{
    struct buf *log = &txn->storage->deferred_triggers, waiting = {0};
    struct map marked = {0};
    find_waiting(log, &waiting);
    size_t *places = BUF_ITEMS(waiting, size_t), count = 0;
    for (size_t i = 0; i < BUF_COUNT(waiting, size_t); i++) {
        struct event event = event_at(log, places[i]);
        const struct trigger *trigger = trigger_of(schema_object(&txn->names, event.table_oid), event.trigger_oid);
        if (trigger == NULL || (!committing && is_deferred(txn, trigger))) continue;
        places[count++] = places[i];
        if (map_set(&marked, trigger->oid, txn) == NULL)
            buf_put(log, &(struct event){event.table_oid, trigger->oid}, sizeof event);
    }
    bool ok = true;
    for (size_t i = 0; ok && i < count; i++) {
        struct event event = event_at(log, places[i]);
        struct trigger_call call = {schema_object(&txn->names, event.table_oid)};
        call.trigger = trigger_of(call.table, event.trigger_oid);
        ok = call.trigger == NULL || fire_event(txn, call, log, places[i], err);
    }
    map_deinit(&marked);
    buf_deinit(&waiting);
    *out_count = count;
    return ok;
}

bool triggers_fire_deferred(struct sql_txn *txn, bool committing, struct sql_error *err)
{
    for (size_t count = txn->storage->deferred_triggers.n; count > 0;)
        if (!fire_waiting(txn, committing, &count, err) || !pending_flush(txn, err)) return false;
    return true;
}

bool triggers_are_deferred(struct sql_txn *txn, uint32_t table_oid)
{
    struct buf waiting = {0};
    bool found = false;
    find_waiting(&txn->storage->deferred_triggers, &waiting);
    for (size_t i = 0; i < BUF_COUNT(waiting, size_t); i++)
        found |= event_at(&txn->storage->deferred_triggers, BUF_ITEMS(waiting, size_t)[i]).table_oid == table_oid;
    buf_deinit(&waiting);
    return found;
}
