/* mongo_transaction.c - the transactions and the retryable writes of clients' sessions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "base/mem.h"
#include "data/changes/versions.h"
#include "document/record.h"
#include "wire/mongo/mongo_internal.h"
#include "wire/mongo/mongo_kept.h"

enum { SESSIONS_MAX = 100000, SESSION_ID_BYTES_MAX = 128 };
enum { OPEN_BYTES = 16 << 10 };         /* an estimate for an open transaction, with its first reads and writes */
#define IDLE_NS         (60 * NS_PER_S) /* then an open transaction is aborted */
#define DESERTED_NS     (2 * NS_PER_S)  /* the same on a secondary: the driver has gone on with the new primary */
#define LOCK_TIMEOUT_NS NS_PER_S
#define TURN_TIMEOUT_NS (10 * NS_PER_S) /* for an earlier command of the same session */

enum outcome { ABORTED, OPEN, COMMITTED, UNKNOWN };

/* The newest transaction of a session. */
struct mongo_transaction {
    struct buf owner; /* the user, and the session's id */
    int64_t number;
    enum outcome outcome;
    struct data_session *session; /* while it is open or in use */
    bool in_use;
    bool terminated; /* while it was in use */
    uint64_t used_ns;
    uint64_t pinned_to;     /* see struct mongo_command */
    struct backend backend; /* these two while it is open */
    struct backend_request listed;
    struct mongo_kept kept;
};
#define ENDED_BYTES (sizeof(struct mongo_transaction) + SESSION_ID_BYTES_MAX)

/* ---- writing once ---- */

static bool read_number(struct mongo_command *command, int64_t *out_number)
{
    struct bson id = command_field(command, "lsid");
    if (id.type == BSON_DOCUMENT && id.data.n <= SESSION_ID_BYTES_MAX &&
        bson_whole(command_field(command, "txnNumber"), out_number) && *out_number >= 0)
        return true;
    return doc_fail(&command->context, DOC_INVALID_OPTIONS, "txnNumber must not be negative, and needs an lsid");
}

int64_t mongo_retry_number(struct mongo_command *command)
{
    int64_t number = -1;
    bool has_one = !command->in_transaction && command_field(command, "txnNumber").type != BSON_MISSING;
    return has_one && read_number(command, &number) ? number : -1;
}

struct single_write {
    struct bson (*write)(struct mongo_command *command, void *ctx);
    void *ctx;
    size_t statement;
    int64_t number; /* -1: it is not retryable */
    struct bson result;
};

static void write_unless_recorded(struct mongo_command *command, void *ctx)
{
    struct single_write *single = ctx;
    struct doc_context *context = &command->context;
    if (single->number < 0) {
        single->result = single->write(command, single->ctx);
        return;
    }
    struct bytes key = record_key(context, command->principal.role_id, command_field(command, "lsid"),
                                  single->statement);
    struct session_record last = record_read(context, command->table, key);
    single->result = last.result;
    if (last.number > single->number || (last.number == single->number && strcmp(last.command, command->name) != 0))
        doc_fail(context, DOC_TRANSACTION_TOO_OLD, "the session has used txnNumber %lld for another command",
                 (long long)last.number);
    if (last.number == single->number || !doc_ok(context)) return;
    single->result = single->write(command, single->ctx);
    record_write(context, command->table, key, (struct session_record){single->number, command->name, single->result});
}

struct bson mongo_write_once(struct mongo_command *command, size_t statement,
                             struct bson (*write)(struct mongo_command *command, void *ctx), void *ctx)
{
    struct single_write single = {write, ctx, statement, mongo_retry_number(command)};
    if (!mongo_atomically(command, write_unless_recorded, &single)) return BSON_NONE;
    command->has_written = true;
    return single.result;
}

/* ---- transactions ---- */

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
        struct mongo_kept kept = {0};
        if (!mongo_keep(command, &kept, ENDED_BYTES)) {
            buf_deinit(&owner);
            return NULL;
        }
        transaction = mem_zalloc(sizeof *transaction);
        *transaction = (struct mongo_transaction){.owner = owner, .number = -1, .kept = kept};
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
    backend_request_end(&transaction->listed, false);
    backend_close(&transaction->backend);
    data_session_close(transaction->session);
    transaction->session = NULL;
    transaction->outcome = outcome;
    if (outcome != OPEN) mongo_kept_shrink(&transaction->kept, ENDED_BYTES);
}

/* A command that is interrupted fails, which aborts its transaction. */
static void interrupt(struct mongo_transaction *transaction)
{
    if (transaction->in_use) data_cancel(transaction->session);
    else if (transaction->outcome == OPEN) end(transaction, ABORTED);
}

static void on_terminate(struct backend *backend)
{
    struct mongo_transaction *transaction = CONTAINER_OF(backend, struct mongo_transaction, backend);
    transaction->terminated = true;
    interrupt(transaction);
}

static void on_look(const struct backend *backend, struct backend_view *view)
{
    view->is_transaction = true;
    if (!CONTAINER_OF(backend, struct mongo_transaction, backend)->in_use) view->state = BACKEND_IDLE_IN_TRANSACTION;
}

static void begin(struct mongo_command *command, struct mongo_transaction *transaction, int64_t number)
{
    static const struct backend_type type = {on_terminate, on_look};
    end(transaction, OPEN);
    transaction->number = number;
    transaction->terminated = false;
    transaction->pinned_to = command->pinned_to;
    transaction->session = mongo_open_session(command);
    data_set_lock_timeout(transaction->session, LOCK_TIMEOUT_NS);
    txn_begin(transaction->session, (struct txn_options){.isolation = TXN_REPEATABLE_READ});
    backend_open(&transaction->backend, command->server->options.data, &type, PROTOCOL_MONGODB, NULL, command->peer);
}

/* The request stays listed after its command, to name the session that holds the locks. */
static void list_command(const struct mongo_command *command, struct mongo_transaction *transaction)
{
    struct backend_request *listed = &transaction->listed;
    backend_request_end(listed, false);
    backend_request_begin(listed, &transaction->backend);
    backend_request_describe(listed, PROTOCOL_MONGODB, command->principal, bytes_str(command->shape));
    backend_request_use(listed, transaction->session, NULL, USE_LOCKS | USE_CANCELS);
}

/* A commit is a write that is made once. Its result is the truth that `ctx` points at. */
static struct bson give_outcome(struct mongo_command *command, void *ctx) { return bson_bool(*(bool *)ctx); }

/* The transaction ran on another node, or before a restart. If its commit has left no record, the record that is written
 * here keeps it from ever committing. Only then may the driver be told to run it again. */
static void settle_commit(struct mongo_command *command, int64_t number)
{
    struct doc_context *context = &command->context;
    struct single_write single = {give_outcome, &(bool){false}, 0, number};
    struct error err;
    context->session = mongo_open_session(command);
    command->in_transaction = false;
    doc_check_status(context, data_internal_table(context->session, DOCUMENT_TABLE, &command->table, &err), &err);
    bool known = mongo_atomically(command, write_unless_recorded, &single);
    command->in_transaction = true;
    command->operation_time = data_token(context->session);
    data_session_close(context->session);
    context->session = NULL;
    doc_clear_error(context);
    if (!known)
        doc_fail(context, DOC_OUTCOME_UNKNOWN, "the outcome of transaction %lld is not known", (long long)number);
    else if (!bson_is_true(single.result))
        doc_fail(context, DOC_NO_SUCH_TRANSACTION, "Transaction %lld has been aborted", (long long)number);
}

static void refuse_ended(struct mongo_command *command, const struct mongo_transaction *transaction, int64_t number)
{
    bool aborted = transaction != NULL && transaction->number == number && transaction->outcome == ABORTED;
    if (aborted || strcmp(command->name, "commitTransaction") != 0)
        doc_fail(&command->context, DOC_NO_SUCH_TRANSACTION, "Transaction %lld is not open", (long long)number);
    else if (transaction == NULL || transaction->number != number || transaction->outcome == UNKNOWN)
        settle_commit(command, number);
}

/* Programs send the statements of one transaction at once, on several connections, and MongoDB runs them in turn. The result is
 * still in use if the wait was in vain. */
static struct mongo_transaction *await_turn(struct mongo_command *command, bool create)
{
    struct mongo_transaction *transaction = find_session(command, create);
    if (transaction == NULL || !transaction->in_use) return transaction;
    struct data_session *waiter = mongo_open_session(command);
    struct error err;
    enum status st = ST_OK;
    data_set_deadline(waiter, TURN_TIMEOUT_NS);
    for (uint64_t pause_ns = NS_PER_MS; st == ST_OK && transaction != NULL && transaction->in_use;) {
        st = data_sleep(waiter, pause_ns, &err);
        pause_ns = MIN(2 * pause_ns, 20 * NS_PER_MS);
        transaction = find_session(command, create); /* it may have expired meanwhile */
    }
    data_session_close(waiter);
    return transaction;
}

struct mongo_transaction *mongo_transaction_enter(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    bool starts = bson_is_true(command_field(command, "startTransaction"));
    int64_t number = 0;
    command->in_transaction = true;
    if (bson_is_true(command_field(command, "autocommit")))
        doc_fail(context, DOC_INVALID_OPTIONS, "a transaction needs autocommit: false");
    if (!doc_ok(context) || !read_number(command, &number)) return NULL;
    if (starts && command->server->draining) {
        doc_fail(context, DOC_SHUTTING_DOWN, "the node is stopping");
        return NULL;
    }
    struct mongo_transaction *transaction = await_turn(command, starts);
    if (transaction != NULL && transaction->in_use) {
        bool commits = strcmp(command->name, "commitTransaction") == 0;
        doc_fail(context, commits ? DOC_OUTCOME_UNKNOWN : DOC_OPERATION_FAILED,
                 "another command of this session is still running");
        return NULL;
    }
    if (transaction != NULL && starts && number > transaction->number &&
        mongo_keep(command, &transaction->kept, OPEN_BYTES))
        begin(command, transaction, number);
    if (!doc_ok(context)) return NULL;
    if (transaction == NULL || transaction->number != number || transaction->outcome != OPEN) {
        refuse_ended(command, transaction, number);
        return NULL;
    }
    transaction->in_use = true;
    list_command(command, transaction);
    context->session = transaction->session;
    txn_statement(transaction->session);
    return transaction;
}

/* A transaction that wrote nothing needs no record: running it again does no harm. */
static enum outcome commit(struct mongo_command *command, const struct mongo_transaction *transaction)
{
    struct doc_context *context = &command->context;
    struct single_write single = {give_outcome, &(bool){true}, 0, transaction->number, bson_bool(true)};
    struct error err;
    if (txn_savepoint(transaction->session) != 0) write_unless_recorded(command, &single);
    if (doc_ok(context) && !bson_is_true(single.result))
        doc_fail(context, DOC_NO_SUCH_TRANSACTION, "Transaction %lld has been aborted", (long long)single.number);
    if (doc_ok(context)) doc_check_status(context, txn_commit(transaction->session, &err), &err);
    hlc_t committed_at = doc_ok(context) ? versions_committed_at(transaction->session) : 0;
    command->operation_time = committed_at != 0 ? committed_at : data_token(transaction->session);
    return doc_ok(context) ? COMMITTED : context->status == ST_OUTCOME_UNKNOWN ? UNKNOWN : ABORTED;
}

void mongo_transaction_leave(struct mongo_command *command, struct mongo_transaction *transaction, bool failed)
{
    if (!failed && strcmp(command->name, "commitTransaction") == 0) {
        end(transaction, commit(command, transaction));
    } else if (failed || transaction->terminated || command->server->closed ||
               strcmp(command->name, "abortTransaction") == 0) {
        end(transaction, ABORTED);
    } else {
        backend_request_use(&transaction->listed, transaction->session, NULL, USE_LOCKS);
    }
    transaction->in_use = false;
    transaction->used_ns = env_now_ns(command->server->env);
}

void mongo_transactions_expire(struct mongo_server *server, uint64_t now_ns)
{
    if (server->transactions.count == 0) return;
    bool is_secondary = server->options.replica_set[0] != 0 && now_ns != UINT64_MAX &&
                        !mongo_is_first(server->options.data);
    struct map all = map_copy(&server->transactions);
    uint64_t hash;
    void *value;
    for (size_t at = 0; map_each(&all, &at, &hash, &value);) {
        struct mongo_transaction *transaction = value;
        uint64_t idle_ns_max = is_secondary && transaction->pinned_to == 0 ? DESERTED_NS : IDLE_NS;
        if (transaction->in_use || now_ns - transaction->used_ns < idle_ns_max) continue;
        end(transaction, ABORTED);
        map_remove(&server->transactions, hash);
        mongo_kept_release(&transaction->kept);
        buf_deinit(&transaction->owner);
        mem_free(transaction);
    }
    map_deinit(&all);
}

void mongo_transactions_release(struct mongo_server *server, uint64_t pinned_to)
{
    uint64_t hash;
    void *value;
    for (size_t at = 0; map_each(&server->transactions, &at, &hash, &value);) {
        struct mongo_transaction *transaction = value;
        if (transaction->pinned_to != pinned_to) continue;
        /* Another connection may be repeating its commit, so a command under way is left to end. */
        if (transaction->in_use) transaction->terminated = true;
        else interrupt(transaction);
    }
}

size_t mongo_server_drain(struct mongo_server *server)
{
    size_t open = 0;
    uint64_t hash;
    void *value;
    server->draining = true;
    for (size_t at = 0; map_each(&server->transactions, &at, &hash, &value);)
        open += ((const struct mongo_transaction *)value)->outcome == OPEN;
    return open;
}

static struct bson give_sessions(struct mongo_command *errand)
{
    struct doc_builder ids = doc_begin(&errand->context, BSON_ARRAY);
    uint64_t hash;
    void *value;
    for (size_t at = 0; map_each(&errand->server->transactions, &at, &hash, &value);) {
        struct reader owner = reader_of(buf_view(&((const struct mongo_transaction *)value)->owner));
        if (reader_u64(&owner) == errand->principal.role_id)
            doc_put(&ids, "", (struct bson){BSON_DOCUMENT, reader_bytes(&owner, reader_left(&owner))});
    }
    return doc_end(&ids);
}

struct doc_list mongo_local_sessions(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    struct doc_list shards = mongo_ask_shards(command, give_sessions, BSON_EMPTY), sessions = {0};
    struct bson own = command_field(command, "lsid");
    if (own.type == BSON_DOCUMENT) doc_list_add(context, &sessions, doc_of(context, "_id", own));
    for (size_t i = 0; i < shards.count; i++)
        for (struct bson_field id = bson_fields(shards.entries[i].value); bson_next(&id) && doc_poll(context);)
            if (!bytes_equal(id.value.data, own.data))
                doc_list_add(context, &sessions, doc_of(context, "_id", id.value));
    return sessions;
}

void mongo_transactions_abort(struct mongo_command *command, struct bson sessions, bool of_all_users)
{
    uint64_t hash;
    void *value;
    for (struct bson_field id = bson_fields(sessions); bson_next(&id);) {
        struct buf owner = {0};
        buf_put_u64(&owner, command->principal.role_id);
        buf_put_bytes(&owner, id.value.data);
        struct mongo_transaction *transaction = map_get(&command->server->transactions, hash64(buf_view(&owner), 0));
        if (transaction != NULL && bytes_equal(buf_view(&owner), buf_view(&transaction->owner))) interrupt(transaction);
        buf_deinit(&owner);
    }
    if (bson_count(sessions) != 0) return;
    for (size_t at = 0; map_each(&command->server->transactions, &at, &hash, &value);) {
        struct mongo_transaction *transaction = value;
        if (of_all_users || get_u64(transaction->owner.p) == command->principal.role_id) interrupt(transaction);
    }
}
