/* model_readers.c - see model_readers.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/txn/model_readers.h"

#include "blob/rows.h"
#include "data/txn/snapshot.h"
#include "document/collection.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "scalar/func/func.h"
#include "scalar/func/writers.h"
#include "sql/catalog/txn/txn.h"
#include "topic/topic.h"

#define OWN_SCHEMA "cairn."

enum moment {
    AT_SNAPSHOT,    /* the statement's, at every level */
    FINDS_TO_WRITE, /* it takes snapshots of its own inside the statement's, as a volatile function does */
    LISTS_KEYS,     /* it asks model_listing_moment */
    OF_PRESENT,     /* it examines what is stored now, and refuses cairn.as_of */
    NO_OTHER_MODEL, /* it reads SQL's own tables, or the state of the cluster */
};

/* Every function of the schema that has a result. The scans in FROM call model_reads_add when they are bound. */
static const struct reader_rule {
    const char *name;
    enum moment moment;
    enum branch_kind kind;
} rules[] = {
    {"collections", AT_SNAPSHOT, BRANCH_DOCUMENTS},
    {"committed_offset", AT_SNAPSHOT, BRANCH_TOPIC},
    {"documents", AT_SNAPSHOT, BRANCH_DOCUMENTS},
    {"get_key", AT_SNAPSHOT, BRANCH_TABLE},
    {"get_key_bytes", AT_SNAPSHOT, BRANCH_TABLE},
    {"topics", AT_SNAPSHOT, BRANCH_TOPIC},
    {"delete_document", FINDS_TO_WRITE, BRANCH_DOCUMENTS},
    {"insert_document", FINDS_TO_WRITE, BRANCH_DOCUMENTS},
    {"update_document", FINDS_TO_WRITE, BRANCH_DOCUMENTS},
    {"entries", LISTS_KEYS},
    {"branch_changes", OF_PRESENT},
    {"check_collection", OF_PRESENT},
    {"collection_size", OF_PRESENT},
    {"advise_capacity", NO_OTHER_MODEL},
    {"advise_indexes", NO_OTHER_MODEL},
    {"advise_placement", NO_OTHER_MODEL},
    {"all_locks", NO_OTHER_MODEL},
    {"all_sessions", NO_OTHER_MODEL},
    {"all_slots", NO_OTHER_MODEL},
    {"all_statements", NO_OTHER_MODEL},
    {"branches", NO_OTHER_MODEL},
    {"check_grants", NO_OTHER_MODEL},
    {"check_table", NO_OTHER_MODEL},
    {"describe_key", NO_OTHER_MODEL},
    {"failures", NO_OTHER_MODEL},
    {"hot_keys", NO_OTHER_MODEL},
    {"hot_partitions", NO_OTHER_MODEL},
    {"late_rows", NO_OTHER_MODEL},
    {"next_run", NO_OTHER_MODEL},
    {"node_load", NO_OTHER_MODEL},
    {"past", NO_OTHER_MODEL},
    {"recorded_events", NO_OTHER_MODEL},
    {"recorded_plans", NO_OTHER_MODEL},
    {"recorded_statements", NO_OTHER_MODEL},
    {"recorded_waits", NO_OTHER_MODEL},
    {"query_settings", NO_OTHER_MODEL},
    {"registered_buckets", NO_OTHER_MODEL},
    {"rejected_rows", NO_OTHER_MODEL},
    {"run_job", NO_OTHER_MODEL},
    {"set_aside_rows", NO_OTHER_MODEL},
    {"shares", NO_OTHER_MODEL},
    {"slower", NO_OTHER_MODEL},
    {"state_rows", NO_OTHER_MODEL},
    {"undoable", NO_OTHER_MODEL},
    {"who_changed", NO_OTHER_MODEL},
    {"why", NO_OTHER_MODEL},
};

static const char *const internal_tables[BRANCH_KINDS] = {
    [BRANCH_BUCKET] = BLOB_TABLE, [BRANCH_DOCUMENTS] = DOCUMENT_TABLE, [BRANCH_TOPIC] = TOPIC_TABLE};

static bool needs_rule(const struct function *function)
{
    return strncmp(function->name, OWN_SCHEMA, strlen(OWN_SCHEMA)) == 0 && function->result != TYPE_VOID;
}

bool model_function_only_reads(const struct function *function)
{
    return needs_rule(function) && (function->flags & FUNCTION_WRITES) == 0;
}

bool model_reads_add_call(struct model_reads *reads, const struct function *function)
{
    if (strcmp(function->name, "pg_current_snapshot") == 0 || strcmp(function->name, "txid_current_snapshot") == 0)
        return reads->transaction_ids = true;
    if (!needs_rule(function)) return false;
    for (const struct reader_rule *rule = rules; rule < rules + ARRAY_COUNT(rules); rule++) {
        if (strcmp(rule->name, function->name + strlen(OWN_SCHEMA)) != 0) continue;
        if (rule->moment == AT_SNAPSHOT || rule->moment == FINDS_TO_WRITE) model_reads_add(reads, rule->kind);
        if (rule->moment == OF_PRESENT) reads->of_present = function->name;
        return rule->moment == AT_SNAPSHOT;
    }
    reads->undeclared = function->name;
    return false;
}

static bool has_fixed_snapshot(const struct sql_txn *txn)
{
    return txn->historic || txn->settings->isolation != SQL_READ_COMMITTED;
}

/* An imported snapshot is no request for the past: it is read as the transaction's own would be. */
static bool reads_past(const struct sql_txn *txn) { return txn->historic && txn->settings->as_of[0] != 0; }

bool model_check_present(struct sql_txn *txn, const char *reader, const char *why, struct sql_error *err)
{
    return !reads_past(txn) || sql_fail(err, "0A000", "%s can't obey cairn.as_of: %s", reader, why);
}

/* ---- the snapshot ---- */

/* The snapshot that a statement's first read takes is current only for the table of that read. One of two tables is for all. */
static bool take_snapshot(struct sql_txn *txn, const struct model_reads *reads, struct sql_error *err)
{
    uint32_t tables[1 + BRANCH_KINDS] = {txn->database->table};
    size_t count = 1;
    for (enum branch_kind kind = 0; kind < BRANCH_KINDS; kind++) {
        if (!model_reads_have(reads, kind)) continue;
        tables[count] = tables[0]; /* for key-value tables, which only the calls name */
        enum status st = internal_tables[kind] != NULL ? data_internal_table_open(txn->data, internal_tables[kind],
                                                                                  &tables[count], &txn->data_error)
                                                       : ST_OK;
        if (st != ST_NOT_FOUND && !sql_txn_ok(txn, st, err)) return false;
        count++;
    }
    if (!sql_txn_ok(txn, txn_snapshot(txn->data, tables, count, &txn->data_error), err)) return false;
    for (size_t i = 1; i < count; i++)
        if (tables[i] != tables[0]) txn_will_read(txn->data, tables[i], (struct data_range){0});
    return true;
}

void model_scope_snapshot(struct sql_txn *txn)
{
    uint32_t tables[1 + BRANCH_KINDS] = {txn->database->table};
    size_t count = 1;
    for (enum branch_kind kind = 0; kind < BRANCH_KINDS; kind++)
        if (internal_tables[kind] != NULL)
            count += data_internal_table_find(data_of(txn->data), internal_tables[kind], &tables[count]) == ST_OK;
    txn_scope_snapshot(txn->data, tables, count);
    txn_scope_keys_with_history(txn->data);
}

/* A later statement may read files. The history of their names is small, unlike that of topics (continuous/readers/topic_reader.c). */
static bool keep_history_of_files(struct sql_txn *txn, struct sql_error *err)
{
    uint32_t table;
    return txn->run->alone || !has_fixed_snapshot(txn) || txn_snapshot_time(txn->data) == 0 ||
           data_internal_table_find(data_of(txn->data), BLOB_TABLE, &table) != ST_OK ||
           sql_txn_ok(txn, txn_snapshot(txn->data, &table, 1, &txn->data_error), err);
}

bool model_reads_begin(struct sql_txn *txn, const struct query_description *description, struct sql_error *err)
{
    const struct model_reads *reads = &description->models;
    if (reads->undeclared != NULL && has_fixed_snapshot(txn))
        return sql_fail(err, "0A000", "%s can't read at a snapshot, so it needs READ COMMITTED without cairn.as_of",
                        reads->undeclared);
    if (reads->of_present != NULL &&
        !model_check_present(txn, reads->of_present, "it examines what is stored now", err))
        return false;
    /* With nothing else to agree with, a key is read as it is now, so a busy one causes no conflict. */
    bool reads_only_keys = reads->kinds == 1u << BRANCH_TABLE && description->dependency_count == 0 &&
                           !description->calls_routines;
    return (reads->kinds == 0 || reads_only_keys || take_snapshot(txn, reads, err)) && keep_history_of_files(txn, err);
}

struct data_session *model_session_open(struct sql_runtime *runtime)
{
    struct sql_txn *txn = runtime_txn(runtime);
    bool is_planning = txn != NULL && txn->preparing && !has_fixed_snapshot(txn);
    bool has_snapshot = txn_snapshot_time(runtime->data) != 0 && !is_planning;
    return has_snapshot ? data_session_at_snapshot(runtime->data) : data_session_fork(runtime->data);
}

/* ---- key-value tables ---- */

bool model_listing_moment(struct sql_txn *txn, const char *reader, uint32_t table, bool *out_at_snapshot,
                          struct sql_error *err)
{
    struct data *data = data_of(txn->data);
    *out_at_snapshot = false;
    if (!data_has_transactions(data, table))
        return model_check_present(txn, reader, "the key-value table has no transactions", err);
    *out_at_snapshot = has_fixed_snapshot(txn) && txn_snapshot_time(txn->data) != 0;
    return true;
}

bool model_keys_ok(struct sql_runtime *runtime, const char *reader, uint32_t table, enum status st,
                   struct sql_error *err)
{
    const struct catalog_table *known = gate_table(data_gate(data_of(runtime->data)), table);
    if (st != ST_TOO_OLD || known == NULL) return runtime_ok(runtime, st, err);
    struct sql_txn *txn = runtime_txn(runtime);
    if (txn == NULL || !reads_past(txn)) {
        runtime_may_retry(runtime);
        sql_error_set(err, "40001", "could not serialize access: key-value table \"%s\" has changed since the snapshot",
                      known->is.name);
        return sql_hint(err, "The transaction might succeed if retried. A table with a retention is read as it was.");
    }
    bool keeps_none = known->is.retention_ms == 0;
    sql_error_set(err, keeps_none ? "0A000" : "72000",
                  "%s can't obey cairn.as_of: key-value table \"%s\" has changed since, and %s", reader, known->is.name,
                  keeps_none ? "keeps no past" : "no longer has that past");
    return sql_hint(err, "The retention of a table says how much of its past it keeps.");
}
