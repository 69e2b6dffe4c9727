/* usage_views.c - adds up the shards' counts of scans and changes, and resets them.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   offset  size  the question
 *   0       1     ASK_USAGE
 *   1       4     the oid of a database
 *   5       1     enum usage_request
 *   6       4     the oid of a table or an index, for RESET_OBJECT
 *
 * An answer is rows of varints: an oid, and then as many counts of a database or an object as counts_in_row says. The oid 0
 * says that the answer was cut short. That to LIST_WRITES is a sample of transactions (catalog/placement/group_advice.h). */
#include "sql/session/activity/usage_views.h"

#include "base/mem.h"
#include "sql/distribute/survey.h"
#include "sql/session/activity/answers.h"
#include "sql/session/session_internal.h"

#define SWEEP_PAUSE_NS (60 * NS_PER_S) /* between the sweeps that questions start */

enum usage_request { LIST_OBJECTS, LIST_DATABASES, RESET_DATABASE, RESET_OBJECT, LIST_WRITES, LIST_SESSIONS, REQUESTS };
enum { QUESTION_BYTES = 10, POLL_ROWS = 1024 };

/* Each of the two is indexed by LIST_OBJECTS, LIST_DATABASES or LIST_SESSIONS. */
struct gathered_usage {
    struct arena arena;
    struct map sums[REQUESTS]; /* arrays of counts, by oid */
    bool has[REQUESTS];
};

static size_t counts_in_row(enum usage_request request)
{
    if (request == LIST_DATABASES) return USAGE_SESSIONS;
    return request == LIST_OBJECTS ? (size_t)USAGE_OBJECT_COUNTS : (size_t)USAGE_COUNTS;
}

/* ---- answering ---- */

static void put_rows(const struct map *entries, enum usage_request request, struct buf *answer)
{
    uint64_t oid;
    void *entry;
    for (size_t at = 0; map_each(entries, &at, &oid, &entry);) {
        const uint64_t *counts = request == LIST_OBJECTS ? ((struct object_usage *)entry)->counts
                                                         : ((struct database_usage *)entry)->counts;
        bool is_full = answer->n > ANSWER_BYTES_MAX;
        buf_put_varint(answer, is_full ? 0 : oid);
        if (is_full) return;
        for (size_t i = 0; i < counts_in_row(request); i++) buf_put_varint(answer, counts[i]);
    }
}

void usage_respond(struct sql_engine *engine, struct bytes question, struct buf *answer)
{
    struct usage *usage = engine->usage;
    struct reader in = reader_of(question);
    reader_u8(&in);
    uint32_t database_oid = reader_u32(&in);
    uint8_t request = reader_u8(&in);
    uint32_t oid = reader_u32(&in);
    if (in.failed) return;
    const struct database_usage *database = map_get(&usage->databases, database_oid);
    if (request == LIST_OBJECTS && database != NULL) put_rows(&database->objects, LIST_OBJECTS, answer);
    if (request == LIST_DATABASES || request == LIST_SESSIONS) put_rows(&usage->databases, request, answer);
    if (request == LIST_WRITES && database != NULL) write_sample_put(&database->sample, answer);
    if (request == RESET_DATABASE) usage_forget_database(usage, database_oid);
    if (request == RESET_OBJECT) usage_forget_object(usage, database_oid, oid);
    if (usage->swept_ns == 0 || env_now_ns(engine->env) - usage->swept_ns > SWEEP_PAUSE_NS) usage_sweep(engine);
}

/* ---- asking ---- */

static bool ask(struct sql_txn *txn, enum usage_request request, uint32_t oid, struct buf *out, struct sql_error *err)
{
    uint8_t question[QUESTION_BYTES] = {ASK_USAGE};
    put_u32(question + 1, txn->database->oid);
    question[5] = (uint8_t)request;
    put_u32(question + 6, oid);
    return survey_ask(txn, bytes_of(question, sizeof question), out, err);
}

bool usage_gather_writes(struct sql_txn *txn, struct buf *out, struct sql_error *err)
{
    return ask(txn, LIST_WRITES, 0, out, err);
}

static bool add_up(struct sql_txn *txn, struct gathered_usage *gathered, enum usage_request request, struct bytes rows,
                   struct sql_error *err)
{
    size_t width = counts_in_row(request), row_count = 0;
    for (struct reader in = reader_of(rows); reader_left(&in) != 0 && !in.failed;) {
        uint64_t oid = reader_varint(&in), *sums = map_get(&gathered->sums[request], oid);
        if (oid == 0) return sql_fail(err, "54000", "too many tables and indexes are in use to show their statistics");
        if (sums == NULL) map_set(&gathered->sums[request], oid, sums = ARENA_ARRAY(&gathered->arena, uint64_t, width));
        for (size_t i = 0; i < width; i++) sums[i] += reader_varint(&in);
        if (++row_count % POLL_ROWS == 0 && !sql_txn_poll(txn, err)) return false;
    }
    return true;
}

void usage_forget_gathered(struct sql_session *session)
{
    struct gathered_usage *gathered = session->transaction.usage;
    if (gathered == NULL) return;
    for (size_t i = 0; i < ARRAY_COUNT(gathered->sums); i++) map_deinit(&gathered->sums[i]);
    arena_deinit(&gathered->arena);
    mem_free(gathered);
    session->transaction.usage = NULL;
}

/* Gives the cluster's counts for an oid; NULL if nothing was counted. */
static bool find_counts(struct sql_txn *txn, enum usage_request request, uint32_t oid, const uint64_t **out,
                        struct sql_error *err)
{
    struct sql_session *session = session_of_txn(txn);
    if (session->transaction.usage == NULL) session->transaction.usage = mem_zalloc(sizeof(struct gathered_usage));
    struct gathered_usage *gathered = session->transaction.usage;
    if (!gathered->has[request]) {
        struct buf rows = {0};
        bool ok = ask(txn, request, 0, &rows, err) && add_up(txn, gathered, request, buf_view(&rows), err);
        buf_deinit(&rows);
        if (!ok) {
            usage_forget_gathered(session);
            return false;
        }
        gathered->has[request] = true;
    }
    *out = map_get(&gathered->sums[request], oid);
    return true;
}

bool usage_counts_of(struct sql_txn *txn, uint32_t oid, const uint64_t **out, struct sql_error *err)
{
    return find_counts(txn, LIST_OBJECTS, oid, out, err);
}

/* Adds the cluster's count for an oid to `sum`. The variant of the call says which count. */
static bool add_count(struct call *call, enum usage_request request, uint32_t oid, struct value *sum)
{
    const uint64_t *sums;
    if (!find_counts(call->context->txn, request, oid, &sums, call->context->error)) return false;
    if (sums != NULL) sum->i += (int64_t)sums[call->function->variant];
    return true;
}

/* ---- the functions ---- */

bool usage_of_object(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    uint32_t oid = (uint32_t)arguments[0].i;
    const struct relation *table = schema_object(&txn->names, oid);
    /* A continuous view's job writes its rows without telling an update from a deletion and an insertion. */
    bool of_job = table != NULL && table->continuous.state_id != 0 && call->function->variant >= USAGE_INSERTED;
    *out = oid < OID_FIRST_USER || of_job ? value_null() : value_int(0);
    return out->null || add_count(call, LIST_OBJECTS, oid, out);
}

bool usage_through_indexes(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    const struct relation *table = schema_object(&txn->names, (uint32_t)arguments[0].i);
    *out = value_null();
    if (table == NULL || table->kind != OBJECT_TABLE || table->index_count == 0) return true;
    *out = value_int(0);
    bool ok = call->function->variant != USAGE_FETCHED || add_count(call, LIST_OBJECTS, table->oid, out);
    for (size_t i = 0; ok && i < table->index_count; i++)
        ok = add_count(call, LIST_OBJECTS, table->indexes[i].oid, out);
    return ok;
}

bool usage_of_database(struct call *call, const struct value *arguments, struct value *out)
{
    *out = value_int(0);
    return add_count(call, LIST_DATABASES, (uint32_t)arguments[0].i, out);
}

bool usage_of_sessions(struct call *call, const struct value *arguments, struct value *out)
{
    *out = value_int(0);
    if (!add_count(call, LIST_SESSIONS, (uint32_t)arguments[0].i, out)) return false;
    if (call->result_type == TYPE_FLOAT8) *out = value_float((double)out->i);
    return true;
}

bool usage_clear_snapshot(struct call *call, const struct value *arguments, struct value *out)
{
    usage_forget_gathered(session_of_txn(call->context->txn));
    *out = value_string("");
    return true;
}

bool usage_reset(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    if (!privileges_check_database(txn, MAY_ADMINISTER, err)) return false;
    struct buf answer = {0};
    bool ok = call->argument_count == 0 ? ask(txn, RESET_DATABASE, 0, &answer, err)
                                        : ask(txn, RESET_OBJECT, (uint32_t)arguments[0].i, &answer, err);
    buf_deinit(&answer);
    return ok && usage_clear_snapshot(call, arguments, out);
}
