/* portal.c - a statement with its parameters, and the reading of its rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A portal streams its rows from the executor. It stores the rest of them, in memory and then in a spool, when it must outlive its snapshot:
 * when another statement runs, when its transaction commits, or when it may be read backward. One that is parked
 * does not (parked_portal.h). */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "data/memory_pressure.h"
#include "data/txn/first_read.h"
#include "data/txn/snapshot.h"
#include "data/txn/writers.h"
#include "sql/bind/routines/variables.h"
#include "sql/catalog/old_snapshot.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/schema_lease.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/continuous/stopped.h"
#include "sql/exec/reach.h"
#include "sql/exec/row_spool.h"
#include "sql/session/cursor_row.h"
#include "sql/session/definitions.h"
#include "sql/session/general_plans.h"
#include "sql/session/locks/table_locks.h"
#include "sql/session/parked_portal.h"
#include "sql/session/session_internal.h"
#include "sql/storage/rows/routing.h"

enum { PORTALS_MAX = 1000, UNSPILLED_BYTES = 1 << 20, SHORT_RESULT_BYTES = 256 << 10 };
enum {
    RUNNING_BYTES = 64 << 10
}; /* an estimate for the operators of a query that is not read to its end, and their batches */

struct spilled_rows {
    struct row_spool spool;
    struct spool_reader reader;
};

static struct portal *portal_of(struct link *link)
{
    return link != NULL ? CONTAINER_OF(link, struct portal, link) : NULL;
}

static size_t row_width(const struct portal *portal) { return portal->shape.column_count + portal->key_count; }

static size_t portal_stored_bytes(const struct portal *portal) { return portal->arena.bytes + portal->rows.n; }

struct portal *portal_find(struct sql_session *session, const char *name)
{
    for (struct link *link = list_first(&session->portals); link != NULL; link = list_next(&session->portals, link))
        if (!portal_of(link)->dropped && strncmp(portal_of(link)->name, name, NAME_BYTES_MAX) == 0)
            return portal_of(link);
    return NULL;
}

/* A NULL name makes a portal that only its caller knows. */
bool portal_new(struct sql_session *session, const char *name, struct statement *statement, struct portal **out,
                struct sql_error *err)
{
    if (name != NULL && portal_find(session, name) != NULL)
        return sql_fail(err, "42P03", "cursor \"%s\" already exists", name);
    if (name != NULL && session->portal_count >= PORTALS_MAX)
        return sql_fail(err, "54000", "a session can have at most %d open cursors", PORTALS_MAX);
    bool has_name = name != NULL && *name != 0;
    if (has_name && !session_may_keep(session, KEPT_CURSORS, kept_source_cost(statement->source), err)) return false;
    struct portal *portal = mem_zalloc(sizeof *portal);
    if (has_name) kept_source_ref(session, portal->kept_source = statement->source);
    portal->statement = statement;
    portal->created_us = session->txn->context.statement_time_us;
    statement->references++;
    portal->savepoint_depth = BUF_COUNT(session->transaction.savepoints, struct savepoint);
    if (name != NULL) {
        snprintf(portal->name, sizeof portal->name, "%s", name);
        list_push_back(&session->portals, &portal->link);
        session->portal_count++;
    }
    *out = portal;
    return true;
}

void portal_rewind(struct portal *portal)
{
    parked_portal_end(portal);
    query_close(portal->cursor);
    portal->cursor = NULL;
    portal->batch.row_count = portal->batch_at = 0;
    buf_deinit(&portal->rows);
    buf_deinit(&portal->current_keys);
    if (portal->spilled != NULL) {
        row_spool_clear(&portal->spilled->spool);
        spool_reader_clear(&portal->spilled->reader);
        mem_free(portal->spilled);
        portal->spilled = NULL;
    }
    portal->position = portal->stored_from = portal->stored_count = 0;
    portal->state = PORTAL_READY;
}

/* A portal whose statement is running is only marked; whoever runs it frees it afterwards. */
void portal_free(struct sql_session *session, struct portal *portal)
{
    if (portal == NULL) return;
    portal->dropped = true;
    if (portal->in_use) return;
    portal_rewind(portal);
    if (link_linked(&portal->in_loops)) link_remove(&portal->in_loops);
    if (link_linked(&portal->link)) {
        link_remove(&portal->link);
        session->portal_count--;
    }
    kept_source_unref(session, portal->kept_source);
    schema_view_unref(portal->view);
    plan_unref(portal->plan);
    statement_unref(portal->statement);
    arena_deinit(&portal->arena);
    mem_free(portal);
}

void sql_session_close_portal(struct sql_session *session, const char *name)
{
    portal_free(session, portal_find(session, name));
}

/* Sorts, joins and the like count against query-memory instead. */
static size_t portal_bytes(const struct portal *portal)
{
    const struct spilled_rows *spilled = portal->spilled;
    size_t bytes = sizeof *portal + portal->arena.bytes + portal->rows.cap + portal->current_keys.cap +
                   plan_bytes(portal->plan) + (portal->cursor != NULL ? RUNNING_BYTES : 0);
    if (portal->kept_source != NULL) bytes += kept_source_part(portal->kept_source);
    if (portal->statement->source != portal->kept_source && portal->kept_source != NULL)
        bytes += source_bytes(portal->statement->source); /* that of the statement that it EXECUTEs */
    if (spilled != NULL)
        bytes += record_spool_memory_bytes(&spilled->spool.records) + spilled->reader.records.page.cap +
                 spilled->reader.row.cap;
    return bytes;
}

size_t portals_kept_bytes(const struct sql_session *session, bool named)
{
    size_t bytes = 0;
    for (struct link *link = list_first(&session->portals); link != NULL; link = list_next(&session->portals, link))
        if ((portal_of(link)->name[0] != 0) == named) bytes += portal_bytes(portal_of(link));
    return bytes;
}

/* A portal that is refused may outlast the error, under a savepoint. So it gives up a plan that it has not begun to run. */
bool portal_check_kept(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    if (portal->name[0] == 0 || session_may_keep(session, KEPT_CURSORS, 0, err)) return true;
    if (portal->state != PORTAL_READY) return false;
    plan_unref(portal->plan);
    portal->plan = NULL;
    portal->shape = (struct sql_result_shape){0};
    return false;
}

static bool set_formats(struct portal *portal, struct sql_error *err)
{
    size_t given = portal->binary_result_count, count = portal->shape.column_count;
    if (given == 0 || !portal->shape.returns_rows) return true;
    if (given > 1 && given != count)
        return sql_fail(err, "08P01", "bind message has %zu result formats but query has %zu columns", given, count);
    bool *binary = ARENA_ARRAY(&portal->arena, bool, count);
    for (size_t i = 0; i < count; i++) binary[i] = portal->binary_results[given > 1 ? i : 0];
    portal->shape.binary = binary;
    return true;
}

static bool replan(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    plan_unref(portal->plan);
    portal->plan = NULL;
    if (portal->statement->literals != NULL && !general_plan_portal(session, portal, err)) return false;
    return portal->plan != NULL || definitions_plan(session, portal->statement, portal->variables, &portal->plan, err);
}

/* A partition checks the guards of the tables that it has rows of. If it is the database's only one, then whatever the statement reads
 * first tells whether the plan is out of date for any of its tables. Otherwise a read of each table tells, and
 * the statement asks afterwards if it has left one out. An INSERT may become a load, which changes its table's
 * definition, so its plan could not be checked afterwards if that read has not done so. */
static bool leave_check_to_first_read(struct sql_txn *txn, const struct query_description *description)
{
    if (txn->names.shadowable || description->kind == QUERY_EXPLAIN || description->kind == QUERY_INSERT ||
        description->calls_routines || description->dependency_count == 0 || txn->catalog.past != NULL)
        return false;
    bool has_room = description->dependency_count <= ARRAY_COUNT(txn->storage->unread.oids);
    bool may_read_each = has_room && txn->run == &txn->bottom && txn->settings->isolation == SQL_READ_COMMITTED &&
                         txn->settings->level.kind == LEVEL_STRONG && txn_snapshot_time(txn->data) == 0;
    if (!may_read_each && !txn_snapshot_comes_with_read(txn->data, txn->database->table)) return false;
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct relation *table = description->dependencies[i].relation;
        if (table->kind != OBJECT_TABLE || table->placement.kind != PLACED_IN_DATABASE || table->unpopulated ||
            table->temporary || relation_is_partitioned(table))
            return false;
    }
    for (size_t i = 0; i < description->dependency_count; i++) {
        catalog_guard_read(txn, description->dependencies[i].relation);
        if (may_read_each) txn->storage->unread.oids[i] = description->dependencies[i].relation->oid;
    }
    if (!may_read_each) txn->storage->unread.oids[0] = 0; /* which no read takes off the list */
    txn->storage->unread.count = may_read_each ? (unsigned)description->dependency_count : 1;
    return true;
}

static bool plan_portal(struct sql_session *session, struct portal *portal, bool current, bool *out_is_left_to_read,
                        struct sql_error *err)
{
    if (execute_in(portal->statement->node) != NULL && !utility_resolve_execute(session, portal, err)) return false;
    source_blame(session, portal->statement->source);
    if (!statement_is_query(portal->statement->node))
        return utility_describe(session, portal, err) && set_formats(portal, err);
    if (!replan(session, portal, err)) return false;
    if (current && !portal->plan->self_checking &&
        (!session->txn->run->fresh || database_is_cut_off(session->txn->database))) {
        bool is_left = out_is_left_to_read != NULL && !database_is_cut_off(session->txn->database) &&
                       (*out_is_left_to_read = leave_check_to_first_read(session->txn, portal->plan->description));
        if (!is_left && !catalog_refresh_for(session->txn, portal->plan->description, err)) return false;
        if ((snapshot_is_behind_schema(session->txn) || !plan_fits_view(session, portal->plan)) &&
            !replan(session, portal, err))
            return false;
    }
    const struct query_description *description = query_describe(portal->plan->query);
    if (portal->shape_hash != 0 && portal->shape_hash != result_shape_hash(description)) {
        sql_error_set(err, "0A000", "cached plan must not change result type");
        snprintf(err->routine, sizeof err->routine, "RevalidateCachedQuery"); /* drivers then prepare again */
        return false;
    }
    portal->shape = (struct sql_result_shape){description->returns_rows, description->columns,
                                              description->column_count, NULL};
    return set_formats(portal, err);
}

bool portal_plan(struct sql_session *session, struct portal *portal, bool current, struct sql_error *err)
{
    return plan_portal(session, portal, current, NULL, err);
}

bool portal_plan_to_run(struct sql_session *session, struct portal *portal, bool *out_is_left_to_read,
                        struct sql_error *err)
{
    *out_is_left_to_read = false;
    return plan_portal(session, portal, true, out_is_left_to_read, err);
}

/* ---- starting ---- */

/* A change of the schema since the parameters were bound may have changed the types that the plan infers for them. */
static bool adapt_parameters(struct sql_session *session, struct portal *portal,
                             const struct query_description *description, struct sql_error *err)
{
    if (description->parameter_count > portal->parameter_count)
        return sql_fail(err, "42P02", "there is no parameter $%zu", description->parameter_count);
    struct sql_context context = sql_txn_local_context(session->txn, &portal->arena, err);
    for (size_t i = 0; i < description->parameter_count; i++) {
        uint32_t from = portal->parameter_types[i], to = description->parameter_types[i];
        if (from == to) continue;
        if (!cast_allowed(from, to, CAST_EXPLICIT))
            return sql_fail(err, "0A000", "cached plan must not change the type of parameter $%zu", i + 1);
        if (!value_cast(&context, from, to, -1, CAST_EXPLICIT, portal->parameters[i], &portal->parameters[i]))
            return false;
        portal->parameter_types[i] = to;
    }
    return true;
}

static const char *command_of(const struct query_description *description)
{
    static const char *const commands[] = {[QUERY_SELECT] = "SELECT FOR UPDATE",
                                           [QUERY_INSERT] = "INSERT",
                                           [QUERY_UPDATE] = "UPDATE",
                                           [QUERY_DELETE] = "DELETE",
                                           [QUERY_EXPLAIN] = "EXPLAIN ANALYZE"};
    return commands[description->kind];
}

/* A snapshot that a read takes by itself is current only for the Cairn table of that read. */
static bool snapshot_placed_tables(struct sql_session *session, struct planned_run run, bool parks,
                                   struct sql_error *err)
{
    typedef const struct relation *relation_pointer;
    const struct query_description *description = run.description;
    bool loose = session->settings.level.kind != LEVEL_STRONG && !description->writes, is_arranged;
    if (session->txn->run->read_latest || loose) return true;
    if (!reach_prepare_snapshot(session->txn, run, !parks, &is_arranged, err)) return false;
    bool placed = session->txn->storage->placed.n != 0;
    for (size_t i = 0; i < description->dependency_count; i++)
        placed = placed || table_is_by_region(description->dependencies[i].relation);
    if (is_arranged || !placed) return true;
    relation_pointer *read = ARENA_ARRAY(&session->txn->arena, relation_pointer, description->dependency_count);
    size_t count = 0;
    for (size_t i = 0; i < description->dependency_count; i++)
        if (description->dependencies[i].scanned) read[count++] = description->dependencies[i].relation;
    return count == 0 || storage_snapshot(session->txn, read, count, err);
}

/* So that a long statement does not keep the history of the rest of its database. */
static void name_ranges_read(struct sql_txn *txn, const struct relation *relation, uint32_t table)
{
    struct catalog_key key;
    if (relation->placement.kind == PLACED_IN_DATABASE) /* a read guard may need the definition of its snapshot */
        txn_will_read(txn->data, table, catalog_range(&key, PREFIX_OBJECT));
    txn_will_read(txn->data, table, catalog_rows_range(&key, relation));
    for (size_t i = 0; i < relation->index_count && relation->placement.kind == PLACED_IN_DATABASE; i++)
        if (relation->indexes[i].storage_id != 0)
            txn_will_read(txn->data, table, catalog_range(&key, relation->indexes[i].storage_id));
}

static void offer_load(struct sql_txn *txn, const struct query_description *description)
{
    const struct relation *written = NULL;
    for (size_t i = 0; i < description->dependency_count; i++) {
        if (!description->dependencies[i].written) continue;
        if (written != NULL) return;
        written = description->dependencies[i].relation;
    }
    if (written == NULL || description->writers != 1 || txn->storage->suspended > 0) return;
    progress_begin(txn, PROGRESS_INSERT, written, NULL);
    if (txn->session->transaction.block == BLOCK_NONE || written->temporary || written->version == DATA_OWN_VERSION)
        storage_offer_load(txn, written, NULL, LOAD_INTO_EMPTY);
}

/* The rows of a table with PARTITION BY can be read under the name of its parent or of a partition, too. */
static bool reads_rows_of(struct sql_txn *txn, const struct query_description *description,
                          const struct query_dependency *written)
{
    if (written->relation->partitioning == NULL) return written->scanned;
    uint32_t root_oid = partition_root_oid(txn, written->relation);
    for (size_t i = 0; i < description->dependency_count; i++)
        if (description->dependencies[i].scanned &&
            partition_root_oid(txn, description->dependencies[i].relation) == root_oid)
            return true;
    return false;
}

static bool prepare_storage(struct sql_session *session, struct planned_run run, bool parks, struct sql_error *err)
{
    const struct query_description *description = run.description;
    bool writes_lasting = false;
    session->txn->storage->streaming = description->kind == QUERY_INSERT;
    session->txn->storage->routines_read = description->calls_routines;
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct query_dependency *dependency = &description->dependencies[i];
        if (dependency->written && reads_rows_of(session->txn, description, dependency))
            session->txn->storage->streaming = false;
        if (dependency->written && (!dependency->relation->temporary || session->txn->historic)) writes_lasting = true;
        uint32_t table;
        bool is_table = dependency->relation->kind == OBJECT_TABLE;
        if (is_table && !(!dependency->written  ? table_attach_to_read
                          : description->writes ? table_attach_to_lock
                                                : table_attach)(session->txn, dependency->relation, &table, err))
            return false;
        /* A routine may read any table at the statement's snapshot, and for the first time after hours. */
        if (is_table && dependency->scanned && !description->point && !description->calls_routines)
            name_ranges_read(session->txn, dependency->relation, table);
        if (dependency->relation->continuous.state_id != 0 && !session->txn->historic &&
            !stopped_view_check(session->txn, dependency->relation, err))
            return false;
        if (dependency->relation->continuous.rules.discards_rows) {
            sql_error_set(err, "55000", "continuous view \"%s\" stores no rows", dependency->relation->name);
            return sql_hint(err, "It has store_rows = off. Read its topic or its files.");
        }
        if (dependency->relation->unpopulated) {
            sql_error_set(err, "55000", "materialized view \"%s\" has not been populated", dependency->relation->name);
            return sql_hint(err, "Use the REFRESH MATERIALIZED VIEW command.");
        }
    }
    /* A lock compares a row with the snapshot, so a statement that takes locks does not read at a weaker level. */
    if (session->settings.level.kind != LEVEL_STRONG)
        data_set_level(session->txn->data, description->writes || description->models.transaction_ids
                                               ? (struct level){.kind = LEVEL_STRONG}
                                               : session->settings.level);
    if (session->txn->storage->streaming) offer_load(session->txn, description);
    session->txn->run->read_at = 0;
    session->txn->run->read_latest = description->point && !description->calls_routines &&
                                     !session->txn->run->shares_snapshot &&
                                     session->settings.isolation == SQL_READ_COMMITTED && !session->txn->historic;
    return (!description->writes || !writes_lasting ||
            sql_txn_check_writable(session->txn, command_of(description), err)) &&
           model_reads_begin(session->txn, description, err) &&
           (!description->models.transaction_ids || txn_snapshot_time(session->txn->data) != 0 ||
            storage_snapshot_all(session->txn, err)) &&
           snapshot_placed_tables(session, run, parks, err);
}

static bool next_batch(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    portal->batch_at = 0;
    bool ok = portal->parks ? parked_portal_next(session, portal, err)
                            : query_next(portal->cursor, &portal->batch, err);
    if (ok && portal->batch.row_count == 0) ok = recorded_run_end_query(session, portal->cursor, err);
    if (ok && portal->batch.row_count == 0) ok = statement_log_plan(session, portal, err);
    if (!ok || portal->batch.row_count == 0) parked_portal_end(portal);
    if (!ok) {
        portal->batch.row_count = 0;
        portal->state = PORTAL_FAILED;
        return false;
    }
    if (portal->batch.row_count > 0) return true;
    enum query_kind kind = query_describe(portal->plan->query)->kind;
    portal->rows_changed = query_rows_changed(portal->cursor);
    if (query_describe(portal->plan->query)->procedure_oid != 0) snprintf(portal->tag, sizeof portal->tag, "CALL");
    else if (kind == QUERY_EXPLAIN) snprintf(portal->tag, sizeof portal->tag, "EXPLAIN");
    else if (kind != QUERY_SELECT)
        snprintf(portal->tag, sizeof portal->tag, "%s %s%" PRIu64,
                 portal->statement->node->node_case == PG_QUERY__NODE__NODE_MERGE_STMT
                     ? "MERGE"
                     : command_of(query_describe(portal->plan->query)),
                 kind == QUERY_INSERT ? "0 " : "", portal->rows_changed);
    query_close(portal->cursor);
    portal->cursor = NULL;
    portal->state = PORTAL_STORED;
    if (!portal->scroll) portal->stored_from = portal->position;
    return true;
}

static bool read_variables(struct portal *portal, const struct query_description *description, struct sql_error *err)
{
    portal->parameters = ARENA_ARRAY(&portal->arena, struct value, description->parameter_count);
    bool fit = variables_read(portal->variables, description, portal->parameters);
    portal->variables = NULL;
    return fit || sql_fail(err, "42804", "a variable has changed its type while its statement was planned");
}

static void take_batch_row(struct portal *portal)
{
    for (size_t i = 0; i < row_width(portal); i++) portal->row_buffer[i] = portal->batch.columns[i][portal->batch_at];
    portal->batch_at++;
}

static bool next_row_leaves_result_short(const struct portal *portal)
{
    uint64_t bytes = portal_stored_bytes(portal);
    for (size_t i = 0; i < row_width(portal); i++)
        bytes += sizeof(struct value) + portal->batch.columns[i][portal->batch_at].n;
    return bytes <= SHORT_RESULT_BYTES;
}

/* No row may reach the client while a read can still make the statement start again. So under a tentative snapshot a short result is
 * computed to its end, and a long one starts again now. A statement that has no snapshot yet asks for one, unless its one scan needs none. */
static bool finish_restartable_part(struct sql_session *session, struct portal *portal, struct planned_run run,
                                    struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    if (!txn_forbid_restart(txn->data) || portal->state != PORTAL_RUNNING) return true;
    if (txn_snapshot_time(txn->data) == 0)
        return reach_is_one_scan(run) || parked_portal_take_snapshot(txn, run.description, err);
    if (!txn_snapshot_is_tentative(txn->data)) return true;
    while (portal->state == PORTAL_RUNNING) {
        if (!next_row_leaves_result_short(portal))
            return sql_txn_ok(txn, txn_restart(txn->data, &txn->data_error), err);
        take_batch_row(portal);
        portal_add_row(portal, portal->row_buffer);
        if (portal->batch_at == portal->batch.row_count && !next_batch(session, portal, err)) return false;
    }
    return true;
}

bool portal_start(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    const struct query_description *description = query_describe(portal->plan->query);
    if (!privileges_check_query(session->txn, description, err) || !definitions_check(session->txn, description, err) ||
        !portal_check_kept(session, portal, err))
        return false;
    schema_view_unref(portal->view);
    bool keeps_view = session->txn->run->depth == 0 && !description->writes && !description->calls_volatile;
    portal->view = keeps_view ? schema_view_ref(session->txn->names.view) : NULL;
    struct variable_source *variables = portal->variables;
    portal->parks = parked_portal_suits(session, portal);
    bool stays_idle = portal->parks && portal->opens_idle;
    uint64_t before = txn_active(session->txn->data) ? txn_savepoint(session->txn->data) : 0;
    if (!(portal->variables != NULL ? read_variables(portal, description, err)
                                    : adapt_parameters(session, portal, description, err)))
        return false;
    struct planned_run run = query_planned_run(portal->plan->query, portal->parameters);
    if (!table_locks_take(session->txn, run, err) || !prepare_storage(session, run, portal->parks, err)) return false;
    if ((stays_idle || (portal->parks && !description->writes)) &&
        !parked_portal_take_snapshot(session->txn, description, err))
        return false;
    if (stays_idle && !parked_portal_check_idle_plan(session, portal, err)) return false;
    struct query *query;
    if (!cursor_row_start(session, portal, err) || !portal_query(session, portal, variables, &query, err)) return false;
    portal->row_buffer = ARENA_ARRAY(&portal->arena, struct value, description->column_count + portal->key_count + 1);
    /* A routine has copied the rows that it wants before it changes a variable, unless they are read as it fetches them. */
    portal->cursor = query_open(session->txn, query, portal->parameters, variables != NULL && !portal->parks);
    bool sampled = recorded_run_open_query(session, portal, query, err);
    query_unref(query);
    statement_log_choose_plan(session, portal);
    if (portal->first_row_only) query_limit(portal->cursor, 1);
    /* Sync follows an Execute with a limit, and ends the portal. */
    bool ends_at_limit = session->txn->run->alone && session->txn->run->depth == 0 && !portal->hold;
    if (ends_at_limit && portal->rows_wanted != 0 && portal_has_effects(portal))
        query_limit(portal->cursor, portal->rows_wanted);
    portal->state = PORTAL_RUNNING;
    /* Its later batches must not see what the first one writes. */
    if (portal->parks && description->calls_volatile) parked_statement_save(session->txn->data, &portal->parked);
    if (!sampled || (!stays_idle && !next_batch(session, portal, err))) return false;
    if (portal->parks) {
        if (portal->state == PORTAL_RUNNING) parked_portal_park(session, portal, before);
        return !(description->writes || description->calls_volatile) || storage_finish_statement(session->txn, err);
    }
    bool changes_rows = (description->writes && description->kind != QUERY_SELECT) || description->calls_volatile;
    bool of_routine = portal->scroll && session->txn->run->depth != 0; /* its further statements run beside it */
    if ((changes_rows || of_routine || (description->writes && session->txn->run->alone)) &&
        !portal_store(session, portal, err))
        return false;
    if (!finish_restartable_part(session, portal, run, err)) return false;
    if (description->calls_volatile && txn_active(session->txn->data) &&
        txn_has_written_since(session->txn->data, before) && !portal_refuse_writes_ahead(session, portal, err))
        return false;
    return !(description->writes || description->calls_volatile) || storage_finish_statement(session->txn, err);
}

/* ---- rows ---- */

void portal_add_row(struct portal *portal, const struct value *values)
{
    for (size_t i = 0; i < row_width(portal); i++) {
        struct value copy = value_copy(&portal->arena, values[i]);
        buf_put(&portal->rows, &copy, sizeof copy);
    }
    portal->stored_count++;
}

/* A cursor may stay for hours, so most of the budget is left to what can't spill. The budget does not count `rows`, so that alone has
 * a lower bound. The first row always stays, as SELECT INTO uses it after it has looked for a second. */
static bool must_spill(const struct sql_session *session, const struct portal *portal)
{
    if (portal->stored_count == 0 || portal_stored_bytes(portal) < UNSPILLED_BYTES) return false;
    if (portal_stored_bytes(portal) > session->settings.query.memory_bytes_max / 8 ||
        data_memory_is_short(data_of(session->txn->data)))
        return true;
    if (link_linked(&portal->link) && kept_rows_should_spill(session, portal_stored_bytes(portal))) return true;
    for (const struct arena_budget *budget = portal->arena.budget; budget != NULL; budget = budget->parent)
        if (budget->bytes > budget->bytes_max / 4 || portal->rows.n > budget->bytes_max / 64) return true;
    return false;
}

bool portal_keep_row(struct sql_session *session, struct portal *portal, const struct value *values,
                     struct sql_error *err)
{
    if (portal->stored_count == 0 && sql_txn_budget(session->txn) != NULL)
        portal->arena.budget = &sql_txn_budget(session->txn)->values;
    if (portal->spilled == NULL && !must_spill(session, portal)) {
        portal_add_row(portal, values);
        return true;
    }
    if (portal->spilled == NULL) {
        portal->spilled = mem_zalloc(sizeof *portal->spilled);
        portal->spilled->spool = (struct row_spool){row_width(portal)};
    }
    portal->stored_count++;
    return row_spool_add(&portal->spilled->spool, values, (struct spool_owner){session->txn->data}, err);
}

/* What stays in memory counts for the session, and against the node's budget. */
static bool check_stored_bytes(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    if (!portal_check_kept(session, portal, err)) return false;
    if (portal->spilled != NULL) return true;
    return arena_check(
        &(struct arena){.bytes = portal->arena.bytes, .bytes_max = SIZE_MAX / 2, .budget = portal->arena.budget}, 0,
        err);
}

static bool store_batch(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    bool ok = true;
    while (ok && portal->batch_at < portal->batch.row_count) {
        take_batch_row(portal);
        ok = portal_keep_row(session, portal, portal->row_buffer, err);
    }
    if (ok && check_stored_bytes(session, portal, err)) return true;
    parked_portal_end(portal);
    portal->state = PORTAL_FAILED;
    return false;
}

bool portal_store(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    uint64_t rows_wanted = portal->rows_wanted;
    bool ok = true;
    portal->rows_wanted = UINT64_MAX;
    while (ok && portal->state == PORTAL_RUNNING)
        ok = store_batch(session, portal, err) && next_batch(session, portal, err);
    portal->rows_wanted = rows_wanted; /* for another attempt */
    return ok;
}

/* A cursor without SCROLL must read any result in little memory, so it gives up scrolling before it would keep much. */
static bool keep_next_rows(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    if (!portal->scrolls_if_short) return store_batch(session, portal, err);
    if (portal->state != PORTAL_RUNNING) return true;
    if (next_row_leaves_result_short(portal)) {
        take_batch_row(portal);
        return portal_keep_row(session, portal, portal->row_buffer, err);
    }
    ASSERT(portal->spilled == NULL);
    portal->scroll = false;
    portal->stored_count = 0;
    buf_deinit(&portal->rows);
    return true;
}

static bool step(struct sql_session *session, struct portal *portal, bool forward, struct sql_error *err)
{
    static const struct value no_columns;
    portal->row = NULL;
    if (portal->state == PORTAL_FAILED) return sql_fail(err, "55000", "portal \"%s\" cannot be run", portal->name);
    if (!forward && !portal->scroll) {
        sql_error_set(err, "55000", "cursor can only scan forward");
        return sql_hint(err, "Declare it with SCROLL option to enable backward scan.");
    }
    /* A cursor that scrolls and is still running keeps the rows that it has fetched so far. */
    bool needs_row = portal->state == PORTAL_RUNNING &&
                     (!portal->scroll || (forward && portal->position == portal->stored_count));
    if (needs_row && portal->batch_at == portal->batch.row_count && !next_batch(session, portal, err)) return false;
    if (needs_row && portal->scroll && !keep_next_rows(session, portal, err)) return false;
    if (portal->state == PORTAL_RUNNING && !portal->scroll) {
        take_batch_row(portal);
        portal->row = portal->row_buffer;
        portal->position++;
        return true;
    }
    uint64_t last = portal->stored_from + portal->stored_count;
    if (forward && portal->position <= last) portal->position++;
    if (!forward && portal->position > 0) portal->position--;
    if (portal->position <= portal->stored_from || portal->position > last) return true;
    struct spilled_rows *spilled = portal->spilled;
    uint64_t last_in_memory = last - (spilled != NULL ? spilled->spool.count : 0);
    if (spilled != NULL && portal->position > last_in_memory)
        return row_spool_read(&spilled->spool, &spilled->reader, portal->position - last_in_memory - 1, &portal->row,
                              err);
    size_t width = row_width(portal);
    portal->row = width > 0
                      ? BUF_ITEMS(portal->rows, struct value) + (portal->position - portal->stored_from - 1) * width
                      : &no_columns;
    return true;
}

bool portal_step(struct sql_session *session, struct portal *portal, bool forward, struct sql_error *err)
{
    bool ok = step(session, portal, forward, err);
    if (portal->key_count != 0) cursor_row_remember(portal);
    return ok;
}

/* ---- all portals of a session ---- */

bool portals_store_running(struct sql_session *session, const struct portal *except, bool held_only,
                           struct sql_error *err)
{
    for (struct link *link = list_first(&session->portals); link != NULL; link = list_next(&session->portals, link)) {
        struct portal *portal = portal_of(link);
        if (portal == except || portal->parks || (held_only && !portal->hold)) continue;
        if (portal->state == PORTAL_RUNNING) catalog_pin(session->txn, portal->view);
        bool ok = portal_store(session, portal, err);
        catalog_pin(session->txn, NULL);
        if (!ok) return false;
    }
    return true;
}

void portals_end_transaction(struct sql_session *session, bool committed)
{
    for (struct link *link = list_first(&session->portals), *next; link != NULL; link = next) {
        struct portal *portal = portal_of(link);
        next = list_next(&session->portals, link);
        portal->savepoint_depth = 0;
        if (portal->hold && (committed || portal->committed)) portal->committed = true;
        else portal_free(session, portal);
    }
}

void portals_leave_savepoint(struct sql_session *session, size_t depth, bool rolled_back)
{
    for (struct link *link = list_first(&session->portals), *next; link != NULL; link = next) {
        struct portal *portal = portal_of(link);
        next = list_next(&session->portals, link);
        if (portal->savepoint_depth < depth) continue;
        if (rolled_back) portal_free(session, portal);
        else portal->savepoint_depth = depth - 1;
    }
}
