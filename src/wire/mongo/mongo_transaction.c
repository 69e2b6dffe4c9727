/* mongo_transaction.c - the transactions of clients' sessions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "base/mem.h"
#include "wire/mongo/mongo_internal.h"

enum { SESSIONS_MAX = 100000, SESSION_ID_BYTES_MAX = 128 };
#define IDLE_NS         (60 * NS_PER_S)   /* then an open transaction is aborted */
#define REMEMBERED_NS   (1800 * NS_PER_S) /* how long a repeated commit still learns the outcome */
#define LOCK_TIMEOUT_NS NS_PER_S

enum outcome { ABORTED, OPEN, COMMITTED, UNKNOWN };

/* The newest transaction of a session. */
struct mongo_transaction {
    struct buf owner; /* the user, and the session's id */
    int64_t number;
    enum outcome outcome;
    struct data_session *session; /* while it is open or in use */
    bool in_use;
    uint64_t used_ns;
};

static struct mongo_transaction *find_session(struct mongo_command *command, bool create)
{
    struct doc_context *context = &command->context;
    struct map *transactions = &command->server->transactions;
    struct buf owner = {0};
    buf_put_u64(&owner, command->principal.role_id);
    buf_put_bytes(&owner, command_field(command, "lsid").data);
    uint64_t hash = hash64(buf_view(&owner), 0);
    struct mongo_transaction *transaction = map_get(transactions, hash);
    if (transaction == NULL && create && transactions->count < SESSIONS_MAX) {
        transaction = mem_zalloc(sizeof *transaction);
        *transaction = (struct mongo_transaction){.owner = owner, .number = -1};
        map_set(transactions, hash, transaction);
        mongo_sweep_later(command->server);
        return transaction;
    }
    if (transaction != NULL && !bytes_equal(buf_view(&owner), buf_view(&transaction->owner))) transaction = NULL;
    if (transaction == NULL && create) doc_fail(context, DOC_OPERATION_FAILED, "too many sessions have transactions");
    buf_deinit(&owner);
    return transaction;
}

static void end(struct mongo_transaction *transaction, enum outcome outcome)
{
    data_session_close(transaction->session);
    transaction->session = NULL;
    transaction->outcome = outcome;
}

/* A commit that this node knows nothing of may have succeeded before a restart, so it must not look like an abort:
 * the driver would run the transaction again. */
static void refuse_ended(struct mongo_command *command, const struct mongo_transaction *transaction, int64_t number)
{
    bool known = transaction != NULL && transaction->number == number && transaction->outcome != UNKNOWN;
    if (strcmp(command->name, "commitTransaction") != 0 || (known && transaction->outcome == ABORTED))
        doc_fail(&command->context, DOC_NO_SUCH_TRANSACTION, "Transaction %lld is not open", (long long)number);
    else if (!known)
        doc_fail(&command->context, DOC_OUTCOME_UNKNOWN, "the outcome of transaction %lld is not known",
                 (long long)number);
}

struct mongo_transaction *mongo_transaction_enter(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct bson id = command_field(command, "lsid");
    bool starts = bson_is_true(command_field(command, "startTransaction"));
    int64_t number = 0;
    command->in_transaction = true;
    if (id.type != BSON_DOCUMENT || id.data.n > SESSION_ID_BYTES_MAX ||
        bson_is_true(command_field(command, "autocommit")) ||
        !bson_whole(command_field(command, "txnNumber"), &number)) {
        doc_fail(context, DOC_INVALID_OPTIONS, "a transaction needs lsid, txnNumber and autocommit: false");
        return NULL;
    }
    struct mongo_transaction *transaction = find_session(command, starts);
    if (transaction != NULL && transaction->in_use) {
        doc_fail(context, DOC_OPERATION_FAILED, "another command of this session is still running");
        return NULL;
    }
    if (transaction != NULL && starts && number > transaction->number) {
        end(transaction, OPEN);
        transaction->number = number;
        transaction->session = data_session_open(command->server->options.data);
        data_set_lock_timeout(transaction->session, LOCK_TIMEOUT_NS);
        txn_begin(transaction->session, (struct txn_options){.isolation = TXN_REPEATABLE_READ});
    }
    if (transaction == NULL || transaction->number != number || transaction->outcome != OPEN) {
        refuse_ended(command, transaction, number);
        return NULL;
    }
    transaction->in_use = true;
    context->session = transaction->session;
    return transaction;
}

void mongo_transaction_leave(struct mongo_command *command, struct mongo_transaction *transaction, bool failed)
{
    if (!failed && strcmp(command->name, "commitTransaction") == 0) {
        struct error err;
        enum status st = txn_commit(transaction->session, &err);
        doc_check_status(&command->context, st, &err);
        end(transaction, st == ST_OK ? COMMITTED : st == ST_OUTCOME_UNKNOWN ? UNKNOWN : ABORTED);
    } else if (failed || command->server->closed || strcmp(command->name, "abortTransaction") == 0) {
        end(transaction, ABORTED);
    }
    transaction->in_use = false;
    transaction->used_ns = env_now_ns(command->server->env);
}

void mongo_transactions_expire(struct mongo_server *server, uint64_t now_ns)
{
    if (server->transactions.count == 0) return;
    struct map all = map_copy(&server->transactions);
    uint64_t hash;
    void *value;
    for (size_t at = 0; map_each(&all, &at, &hash, &value);) {
        struct mongo_transaction *transaction = value;
        if (transaction->in_use || now_ns - transaction->used_ns < IDLE_NS) continue;
        if (transaction->outcome == OPEN) end(transaction, ABORTED);
        if (now_ns - transaction->used_ns < REMEMBERED_NS) continue;
        map_remove(&server->transactions, hash);
        buf_deinit(&transaction->owner);
        mem_free(transaction);
    }
    map_deinit(&all);
}
