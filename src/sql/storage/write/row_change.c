/* row_change.c - takes a row through the steps of its change, in PostgreSQL's order.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   1. BEFORE triggers of the table that holds the row, or that a new row is routed to. They may change or skip the row.
 *   2. Generated columns.
 *   3. The route of an updated row. One that leaves its partition enters again, as a delete and then as an insert.
 *   4. Policies. They come before the write, so that their functions judge the table without this change.
 *   5. Domains, and the constraints of the row itself.
 *   6. ON CONFLICT. If a row is found, the change ends here, and the caller may enter again with an update of that row.
 *   7. The write: the row and its index entries join the statement's pending writes.
 *   8. Events for the end of the statement: foreign keys, exclusion constraints and AFTER triggers.
 *   9. CHECK OPTION, which the SQL standard puts after all constraints.
 *
 * Only step 1 and step 2 change the new row, so every rule judges the values that are stored.
 *
 * In this file `writer` is the one that the caller has opened. `holder` is that of the table that stores the row: the same
 * one, unless the caller's table has PARTITION BY or heirs. */
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/storage/constraints/rules.h"
#include "sql/storage/rows/locking.h"
#include "sql/storage/write/triggers.h"
#include "sql/storage/write/writer_internal.h"

static bool runs(const struct table_writer *writer, enum row_step step) { return (writer->skipped_steps & step) == 0; }

static const struct value *old_values(const struct row_change *change)
{
    return change->old != NULL ? change->old->values : NULL;
}

static unsigned event_of(const struct row_change *change)
{
    return change->old == NULL ? TRIGGER_INSERT : change->values == NULL ? TRIGGER_DELETE : TRIGGER_UPDATE;
}

static bool has_row_triggers(const struct table_writer *writer)
{
    return writer->table->trigger_count > 0 && runs(writer, ROW_STEP_ROW_TRIGGERS);
}

static struct trigger_call call_for(const struct table_writer *writer, const struct row_change *change)
{
    return (struct trigger_call){writer->table, .event = event_of(change), .old_row = old_values(change),
                                 .new_row = change->values, .assigned = change->assigned};
}

/* ---- the steps ---- */

/* The old values must still be the stored ones, as the index entries to remove follow from them. The lock keeps other transactions
 * away, but not this one's routines, nor another part of the statement. */
static bool check_old_row(struct table_writer *holder, const struct row_change *change, bool *out_kept,
                          struct sql_error *err)
{
    struct sql_txn *txn = holder->txn;
    bool changed = false;
    if (change->old == NULL || holder->table->kind == OBJECT_VIEW) return true;
    if (!txn->storage->nested) {
        const struct pending *pending = pending_find(txn, change->old->key);
        changed = pending != NULL && pending->removes;
    } else if (!table_row_was_changed(txn, change->old->key, &changed, err) ||
               (changed && !table_refuse_triggered_change(txn, change->old->key, err))) {
        return false;
    }
    *out_kept = !changed;
    return true;
}

static bool fire_before(struct table_writer *holder, struct row_change *change, bool *out_kept, struct sql_error *err)
{
    if (!check_old_row(holder, change, out_kept, err)) return false;
    return !*out_kept || !has_row_triggers(holder) ||
           triggers_before_row(holder->txn, call_for(holder, change), change->values, change->arena, out_kept, err);
}

static bool is_same_stored(uint32_t type, struct value a, struct value b)
{
    struct buf first = {0}, second = {0};
    value_encode(type, a, &first);
    value_encode(type, b, &second);
    bool same = bytes_equal(buf_view(&first), buf_view(&second));
    buf_deinit(&first);
    buf_deinit(&second);
    return same;
}

/* As in PostgreSQL, an UPDATE that assigns none of a generated column's inputs leaves its value. So a function that has been
 * corrected since the row was written can't make such a statement fail. */
static bool keeps_generated(const struct table_writer *holder, const struct row_change *change, size_t column)
{
    if (change->old == NULL || change->assigned == NULL || change->assigned[column]) return false;
    const bool *inputs = row_expression_describe(holder->expressions->generated[column])->used_columns;
    for (size_t i = 0; i < holder->table->column_count; i++) {
        struct value before = change->old->values[i], after = change->values[i];
        if (inputs[i] && (change->assigned[i] || !is_same_stored(holder->table->columns[i].type, before, after)))
            return false;
    }
    return true;
}

static bool generate_columns(struct table_writer *holder, struct row_change *change, struct sql_error *err)
{
    for (size_t i = 0; i < holder->table->column_count; i++) {
        const struct row_expression *generated = holder->expressions->generated[i];
        struct value result;
        if (generated == NULL) continue;
        if (change->old != NULL && keeps_generated(holder, change, i)) result = change->old->values[i];
        else if (!row_expression_eval(holder->txn, generated, change->values, &holder->scratch.arena, &result, err))
            return false;
        change->values[i] = value_copy(change->arena, result);
    }
    return true;
}

static bool check_bound(struct table_writer *holder, const struct row_change *change, struct sql_error *err)
{
    return !runs(holder, ROW_STEP_PARTITION_BOUND) ||
           partition_check_row(holder->txn, holder->table, change->values, false, &holder->row, err);
}

/* Sets *out to the partition that an updated row moves to, or to NULL. */
static bool route_update(struct table_writer *writer, struct table_writer *holder, const struct row_change *change,
                         const struct relation **out, struct sql_error *err)
{
    *out = NULL;
    if (writer != holder) {
        const struct value *row = row_for_parent(&holder->scratch.arena, holder->table, change->values);
        if (!partition_route(writer->txn, writer->table, row, &writer->row, out, err)) return false;
        if ((*out)->oid != holder->oid) return true;
        *out = NULL;
    }
    return check_bound(holder, change, err);
}

/* An insert was routed before its triggers ran, and does not follow what they make of its key. */
static bool check_route_kept(struct table_writer *holder, const struct row_change *change, struct sql_error *err)
{
    if (!has_row_triggers(holder) || !triggers_inherit_before_insert(holder->txn, holder->table) ||
        check_bound(holder, change, err))
        return true;
    return strcmp(err->sqlstate, "23514") == 0 &&
           sql_fail(err, "0A000",
                    "moving row to another partition during a BEFORE FOR EACH ROW trigger is not supported");
}

static bool require(const struct row_condition *condition, const struct row_change *change, struct sql_error *err)
{
    return condition == NULL || change->values == NULL || condition->require(condition, change->values, err);
}

static bool check_domains(struct table_writer *holder, const struct row_change *change, struct sql_error *err)
{
    return !runs(holder, ROW_STEP_DOMAINS) ||
           rules_check_domains(holder->txn, holder->table,
                               change->old != NULL ? change->old->values : change->moved_from, change->values,
                               runs(holder, ROW_STEP_NULLS_OF_DOMAINS), &holder->scratch.arena, err);
}

/* Every rule that one row can break by itself belongs here, whatever has produced its values. */
static bool check_constraints(struct table_writer *holder, const struct row_change *change, struct sql_error *err)
{
    return check_domains(holder, change, err) &&
           row_check(holder->txn, holder->table, change->values, holder->rewriting, &holder->scratch.arena, err) &&
           (change->old != NULL || check_bound(holder, change, err));
}

static bool write_row(struct table_writer *holder, const struct row_change *change, bool moves_out, bool *out_kept,
                      struct sql_error *err)
{
    if (!writer_follow_load(holder, err)) return false;
    /* Any of the earlier steps may have run a routine. */
    if (holder->txn->storage->nested &&
        (!writer_check_definition(holder, err) || !check_old_row(holder, change, out_kept, err)))
        return false;
    return !*out_kept || writer_store(holder, change, moves_out, err);
}

static bool note_foreign_keys(struct table_writer *holder, const struct row_change *change, struct row_move move,
                              struct sql_error *err)
{
    return !runs(holder, ROW_STEP_FOREIGN_KEYS) || load_checks_foreign_keys(holder->txn, holder->table) ||
           foreign_note_change(holder->txn, holder->table, old_values(change), change->values, move, err);
}

static bool queue_events(struct table_writer *holder, const struct row_change *change, bool moves_out,
                         struct sql_error *err)
{
    struct table_row row = {buf_view(&holder->row_key), change->values};
    if (row.values != NULL && runs(holder, ROW_STEP_EXCLUSIONS) &&
        !foreign_note_exclusions(holder->txn, holder->table, change->old, &row, err))
        return false;
    return (moves_out || note_foreign_keys(holder, change, (struct row_move){0}, err)) &&
           (!has_row_triggers(holder) || triggers_note_row(holder->txn, call_for(holder, change), err));
}

/* ---- their order ---- */

/* Runs all steps in one table. If step 3 finds that the row must move, it stops there and sets *out_moves_to. `moves_out` marks the
 * delete that is the first half of such a move. */
/* An update may move its row to another key. */
static void sample_change(const struct table_writer *holder, const struct row_change *change)
{
    struct write_sampling *sampling = &holder->txn->storage->sampling;
    if (change->old != NULL) write_sampling_note_row(holder->txn, sampling, holder->table, old_values(change));
    if (change->values != NULL) write_sampling_note_row(holder->txn, sampling, holder->table, change->values);
}

static bool run_steps(struct table_writer *writer, struct table_writer *holder, struct row_change *change,
                      bool moves_out, const struct relation **out_moves_to, struct sql_error *err)
{
    bool kept = true, conflicts = false;
    change->outcome = ROW_SKIPPED;
    *out_moves_to = NULL;
    if (!fire_before(holder, change, &kept, err)) return false;
    if (!kept) return true;
    if (holder->table->kind == OBJECT_VIEW) { /* its INSTEAD OF triggers have done the work */
        change->outcome = ROW_WRITTEN;
        return require(change->check_option, change, err);
    }
    if (runs(holder, ROW_STEP_PUBLICATIONS) && !writer_check_published(holder, change, err)) return false;
    arena_reset(&holder->scratch.arena);
    if (change->values != NULL) {
        if (!generate_columns(holder, change, err)) return false;
        if (!(change->old != NULL ? route_update(writer, holder, change, out_moves_to, err)
                                  : check_route_kept(holder, change, err)))
            return false;
        if (*out_moves_to != NULL) return true;
        if (!require(change->policy, change, err) || !check_constraints(holder, change, err)) return false;
    }
    if (change->probe != NULL && !conflict_find(writer, holder, change, &conflicts, err)) return false;
    if (conflicts) {
        change->outcome = ROW_CONFLICTS;
        return pending_make_room(holder->txn, err);
    }
    if (!write_row(holder, change, moves_out, &kept, err)) return false;
    if (!kept) return true;
    change->outcome = ROW_WRITTEN;
    if (!holder->rewriting) sample_change(holder, change);
    return queue_events(holder, change, moves_out, err) && require(change->check_option, change, err) &&
           pending_make_room(holder->txn, err);
}

/* A condition of the statement, which knows only the columns of the table that it names. */
struct inherited_condition {
    struct row_condition base;
    const struct row_condition *original;
    const struct row_change *change; /* the caller's */
    const int *positions;
    size_t count;
};

static bool require_as_named(const struct row_condition *base, const struct value *row, struct sql_error *err)
{
    const struct inherited_condition *condition = (const struct inherited_condition *)base;
    ASSERT(condition->change->values != NULL);
    for (size_t i = 0; i < condition->count; i++) condition->change->values[i] = row[condition->positions[i]];
    return require(condition->original, condition->change, err);
}

static struct value *own_copy(const struct table_writer *holder, const struct row_change *change,
                              const struct value *row)
{
    ASSERT(partition_is_reordered(holder->table));
    return row != NULL ? (struct value *)row_for_partition(change->arena, holder->table, row) : NULL;
}

/* As run_steps, for a change whose rows are in the order of the caller's table. */
static bool run_in_holder(struct table_writer *writer, struct table_writer *holder, struct row_change *change,
                          bool moves_out, const struct relation **out_moves_to, struct sql_error *err)
{
    if (holder == writer || !partition_is_reordered(holder->table))
        return run_steps(writer, holder, change, moves_out, out_moves_to, err);
    size_t count = writer->table->column_count;
    if (holder->table->column_count != count) return sql_txn_stale(writer->txn, err);
    const int *positions = partition_columns(change->arena, holder->table);
    struct inherited_condition policy = {{require_as_named}, change->policy, change, positions, count}, check = policy;
    check.original = change->check_option;
    struct table_row old = change->old != NULL ? *change->old : (struct table_row){0};
    old.values = own_copy(holder, change, old.values);
    struct row_change own = {change->old != NULL ? &old : NULL,
                             own_copy(holder, change, change->values),
                             change->arena,
                             flags_for_partition(change->arena, holder->table, change->assigned),
                             &policy.base,
                             &check.base,
                             change->probe,
                             own_copy(holder, change, change->moved_from)};
    if (!run_steps(writer, holder, &own, moves_out, out_moves_to, err)) return false;
    for (size_t i = 0; change->values != NULL && own.values != NULL && i < count; i++)
        change->values[i] = own.values[positions[i]];
    row_reorder_for_parent(change->arena, holder->table, own.conflicting.values);
    change->outcome = own.outcome;
    change->conflicting = own.conflicting;
    return true;
}

/* A table fires no row triggers for the rows of others, but its statement triggers may want the rows. */
static bool keep_for_parent(struct table_writer *writer, struct trigger_call call, struct sql_error *err)
{
    return !has_row_triggers(writer) || triggers_keep_row(writer->txn, call, err);
}

/* If a trigger skips the delete, the row stays as it was. If one skips the insert, the row is gone. The tables above both partitions
 * see an update, in their foreign keys and their transition tables. */
static bool move_row(struct table_writer *writer, struct table_writer *from, const struct relation *partition,
                     struct row_change *change, struct sql_error *err)
{
    struct row_change removal = {.old = change->old, .arena = change->arena}, addition = *change;
    const struct relation *further;
    struct table_writer *to;
    addition.moved_from = change->old->values;
    addition.old = NULL;
    addition.assigned = NULL;
    if (!run_in_holder(writer, from, &removal, true, &further, err)) return false;
    if (removal.outcome == ROW_SKIPPED) return true;
    if (!writer_of_partition(writer, partition, &to, err) ||
        !run_in_holder(writer, to, &addition, false, &further, err))
        return false;
    struct trigger_call call = call_for(writer, change);
    struct row_move move = {0};
    if (addition.outcome == ROW_WRITTEN) {
        change->outcome = ROW_MOVED;
        move = (struct row_move){to->table, change->values};
    }
    call.new_row = move.values;
    struct table_row own = *change->old;
    if (partition_is_reordered(from->table)) own.values = own_copy(from, change, own.values);
    removal.old = &own;
    return note_foreign_keys(from, &removal, move, err) && keep_for_parent(writer, call, err);
}

/* The old row has the heir's columns, and the new one those of the caller's table. The heir's other columns keep their values. */
static bool change_in_heir(struct table_writer *writer, struct table_writer *holder, struct row_change *change,
                           struct sql_error *err)
{
    size_t count = writer->table->column_count, width = holder->table->column_count;
    const int *positions = heir_positions(change->arena, writer->table, holder->table);
    if (positions == NULL) return sql_txn_stale(writer->txn, err);
    struct inherited_condition policy = {{require_as_named}, change->policy, change, positions, count}, check = policy;
    check.original = change->check_option; /* as the last step, it also leaves the stored values with the caller */
    struct value *values = ARENA_ARRAY(change->arena, struct value, width + 1),
                 *old = ARENA_ARRAY(change->arena, struct value, count + 1);
    bool *assigned = ARENA_ARRAY(change->arena, bool, width + 1);
    for (size_t i = 0; i < width; i++) values[i] = change->old->values[i];
    for (size_t i = 0; i < count; i++) {
        old[i] = values[positions[i]];
        if (change->values != NULL) values[positions[i]] = change->values[i];
        if (change->assigned != NULL) assigned[positions[i]] = change->assigned[i];
    }
    struct row_change own = {change->old,   change->values != NULL ? values : NULL,
                             change->arena, change->assigned != NULL ? assigned : NULL,
                             &policy.base,  &check.base};
    const struct relation *moves_to;
    if (!run_steps(holder, holder, &own, false, &moves_to, err)) return false;
    ASSERT(moves_to == NULL);
    change->outcome = own.outcome;
    struct trigger_call call = call_for(writer, change);
    call.old_row = old;
    return own.outcome != ROW_WRITTEN || keep_for_parent(writer, call, err);
}

static bool find_holder(struct table_writer *writer, const struct row_change *change, struct table_writer **out,
                        struct sql_error *err)
{
    const struct relation *partition;
    *out = writer;
    bool in_heir = writer->table->heirs.count != 0 && change->old != NULL &&
                   get_be32(change->old->key.p) != writer->table->storage_id;
    if (!in_heir && !relation_is_partitioned(writer->table)) return true;
    /* As in PostgreSQL, a partition's own bound is checked before a row is routed within it, and so before any trigger. */
    if (change->old == NULL && !check_bound(writer, change, err)) return false;
    if (change->old != NULL) partition = table_of_key(writer->txn, change->old->key);
    else if (!partition_route(writer->txn, writer->table, change->values, &writer->row, &partition, err)) return false;
    return writer_of_partition(writer, partition, out, err);
}

bool table_writer_begin(struct table_writer *writer, unsigned events, const bool *assigned, struct sql_error *err)
{
    writer->begun_events |= events;
    return !runs(writer, ROW_STEP_STATEMENT_TRIGGERS) ||
           triggers_begin(writer->txn, writer->table, events, assigned, err);
}

enum { CHANGES_PER_POLL = 128 }; /* a whole batch would hold the event loop for a millisecond or more */

bool table_change_row(struct table_writer *writer, struct row_change *change, struct sql_error *err)
{
    ASSERT(txn_active(writer->txn->data)); /* invariant 1 */
    ASSERT(change->old != NULL || change->values != NULL);
    ASSERT(change->old == NULL || change->probe == NULL);
    struct table_writer *holder;
    const struct relation *moves_to = NULL;
    unsigned event = event_of(change);
    if (++writer->changes % CHANGES_PER_POLL == 0 && !sql_txn_poll(writer->txn, err)) return false;
    if ((writer->begun_events & event) == 0 && !table_writer_begin(writer, event, change->assigned, err)) return false;
    if (!find_holder(writer, change, &holder, err)) return false;
    if (holder != writer && change->old != NULL && writer->table->heirs.count != 0)
        return change_in_heir(writer, holder, change, err);
    if (!run_in_holder(writer, holder, change, false, &moves_to, err)) return false;
    if (moves_to != NULL) return move_row(writer, holder, moves_to, change, err);
    return holder == writer || change->outcome != ROW_WRITTEN || keep_for_parent(writer, call_for(writer, change), err);
}

/* ---- for callers that ask nothing more of a change ---- */

static bool change_plainly(struct table_writer *writer, const struct table_row *old, struct value *values,
                           struct sql_error *err)
{
    arena_reset(&writer->values);
    return table_change_row(writer, &(struct row_change){old, values, &writer->values}, err);
}

bool table_insert(struct table_writer *writer, struct value *values, struct sql_error *err)
{
    struct value none;
    return change_plainly(writer, NULL, values != NULL ? values : &none, err); /* a table may have no columns */
}

bool table_update(struct table_writer *writer, const struct table_row *old, struct value *values, struct sql_error *err)
{
    return change_plainly(writer, old, values, err);
}

bool table_delete(struct table_writer *writer, const struct table_row *old, struct sql_error *err)
{
    return change_plainly(writer, old, NULL, err);
}
