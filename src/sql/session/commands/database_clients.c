/* database_clients.c - see database_clients.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/commands/database_clients.h"

#include "sql/distribute/survey.h"
#include "sql/session/activity/answers.h"
#include "sql/session/session_internal.h"

#define PATIENCE_NS (5 * NS_PER_S) /* as in PostgreSQL, for clients that are just leaving */
#define PAUSE_NS    (100 * NS_PER_MS)

static bool check_no_clients(struct sql_txn *txn, const char *name, uint32_t oid, enum down_nodes down,
                             struct sql_error *err)
{
    struct buf clients = {0};
    size_t missed = 0, count = 0;
    bool ok = answers_gather(txn, ASK_CLIENTS, 0, &clients, &missed, err);
    for (struct reader in = reader_of(buf_view(&clients)); reader_left(&in) != 0 && !in.failed; answer_get(&in))
        count += answer_get(&in).i == oid;
    buf_deinit(&clients);
    if (!ok || (count == 0 && (missed == 0 || down == DOWN_NODES_ARE_LEFT_OUT))) return ok;
    sql_error_set(err, "55006", "database \"%s\" %s accessed by other users", name, count != 0 ? "is being" : "may be");
    return count != 0 ? sql_detail(err, "Other sessions that use the database: %zu.", count)
                      : sql_detail(err, "A node has not answered.");
}

bool database_clients_await(struct sql_txn *txn, const char *name, uint32_t oid, enum down_nodes down,
                            struct sql_error *err)
{
    for (uint64_t began_ns = sql_txn_clock_ns(txn); !check_no_clients(txn, name, oid, down, err);)
        if (strcmp(err->sqlstate, "55006") != 0 || sql_txn_clock_ns(txn) - began_ns > PATIENCE_NS ||
            !sql_txn_ok(txn, data_sleep(txn->data, PAUSE_NS, &txn->data_error), err))
            return false;
    return true;
}

/* The question is ASK_TO_LEAVE_NAME u8 | the database's oid u32 | its name. */
bool database_clients_end(struct sql_txn *txn, const char *name, uint32_t oid)
{
    struct buf question = {0}, answers = {0};
    buf_put_u8(&question, ASK_TO_LEAVE_NAME);
    buf_put_u32(&question, oid);
    buf_put_bytes(&question, bytes_str(name));
    bool have_all_answered = survey_glance(txn->engine, buf_view(&question), &answers);
    buf_deinit(&question);
    buf_deinit(&answers);
    return have_all_answered;
}

/* A session without a database is still looking the name up, and may get an answer from before the commit. */
void database_clients_respond(struct sql_engine *engine, struct bytes question)
{
    struct reader in = reader_of(question);
    enum question kind = reader_u8(&in);
    ASSERT(kind == ASK_TO_LEAVE_NAME);
    uint32_t oid = reader_u32(&in);
    if (in.failed) return;
    struct bytes name = bytes_of(question.p + question.n - reader_left(&in), reader_left(&in));
    struct buf late = {0}; /* ending a session may change the registry */
    uint64_t id;
    void *value;
    for (size_t at = 0; map_each(&engine->registry->sessions, &at, &id, &value);) {
        const struct sql_session *session = value;
        const struct sql_txn *txn = session->txn;
        if (session->client[0] != 0 && bytes_equal(bytes_str(txn->names.database_name), name) &&
            (txn->database == NULL || txn->database->oid == oid))
            buf_put(&late, &session->key.process_id, sizeof(uint32_t));
    }
    for (size_t i = 0; i < BUF_COUNT(late, uint32_t); i++)
        sql_engine_signal(engine,
                          &(struct sql_signal){BUF_ITEMS(late, uint32_t)[i], .trusted = true, .terminate = true});
    buf_deinit(&late);
}
