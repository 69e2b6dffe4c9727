/* mongo_command.c - the table of commands, and what is checked before one runs.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "base/release.h"
#include "data/audited.h"
#include "data/changes/versions.h"
#include "data/changes/wakeup.h"
#include "data/clock.h"
#include "data/query_budget.h"
#include "data/txn/first_read.h"
#include "data/txn/snapshot.h"
#include "document/value/lacking.h"
#include "wire/mongo/mongo_watch.h"

/* ---- commands that touch no data ---- */

static void build_info(struct mongo_command *command)
{
    struct doc_builder version = doc_begin(&command->context, BSON_ARRAY);
    for (size_t i = 0; i < 4; i++) doc_put_integer(&version, "", i == 0 ? 8 : 0);
    doc_put_text(&command->reply, "version", MONGO_VERSION);
    doc_put(&command->reply, "versionArray", doc_end(&version));
    doc_put_text(&command->reply, "cairnVersion", CAIRN_VERSION);
    doc_put(&command->reply, "modules", doc_array_of(&command->context, (struct doc_list){0}));
    doc_put_integer(&command->reply, "bits", 64);
    doc_put_integer(&command->reply, "maxBsonObjectSize", BSON_BYTES_MAX);
}

/* A session holds nothing but its transaction, which drivers abort themselves and which expires otherwise. */
static void acknowledge(struct mongo_command *command) {}

/* ---- the table ---- */

enum trait {
    ANONYMOUS = 1,     /* needs no login */
    STORED = 2,        /* reads or writes data */
    TRANSACTIONAL = 4, /* may be part of a client's transaction */
    CACHES = 8,        /* only reads or writes documents, and so may use cached descriptors */
    ONLY_READS = 16,
    MONITORS = 32, /* needs the privilege to monitor the cluster */
    AUDITED = 64,  /* changes collections or indexes */
    FREES = 128,   /* see data_set_frees_space */
    LISTS = 256,   /* does not create the table of documents */
    DATA = STORED | TRANSACTIONAL,
    WRITE = DATA | CACHES,
    READ = DATA | CACHES | ONLY_READS,
};

/* These only tune MongoDB's own storage, and change no result. They are not kept. */
#define STORAGE_FIELDS   "storageEngine indexOptionDefaults flags recordIdsReplicated"

#define AGGREGATE_FIELDS "pipeline cursor hint allowDiskUse bypassDocumentValidation collation let explain"

static const struct command_kind {
    const char *names;
    void (*run)(struct mongo_command *command);
    unsigned traits;
    unsigned privileges; /* on the command's database */
    const char *fields;  /* beside the common ones; NULL: any, since drivers probe with them */
} kinds[] = {
    {"find", mongo_find, READ, MAY_READ,
     "filter sort projection skip limit batchSize singleBatch allowDiskUse hint noCursorTimeout allowPartialResults collation let tailable awaitData min max"},
    {"insert", mongo_insert, WRITE, MAY_INSERT, "documents ordered bypassDocumentValidation bypassEmptyTsReplacement"},
    {"update", mongo_update, WRITE, MAY_READ | MAY_UPDATE,
     "updates ordered bypassDocumentValidation bypassEmptyTsReplacement let"},
    {"delete", mongo_delete, WRITE | FREES, MAY_READ | MAY_DELETE, "deletes ordered let"},
    {"findAndModify findandmodify", mongo_find_and_modify, WRITE, MAY_WRITE,
     "query sort remove update new fields upsert arrayFilters hint bypassDocumentValidation bypassEmptyTsReplacement collation let"},
    {"bulkWrite", mongo_bulk_write, WRITE, 0,
     "ops nsInfo errorsOnly ordered bypassDocumentValidation bypassEmptyTsReplacement let cursor"},
    {"applyOps", mongo_apply_ops, 0, 0, "bypassDocumentValidation"},
    {"getMore", mongo_get_more, READ, MAY_READ, "collection batchSize"},
    {"killCursors", mongo_kill_cursors, TRANSACTIONAL, 0, "cursors"},
    {"aggregate", mongo_aggregate, READ, MAY_READ, AGGREGATE_FIELDS},
    {"count", mongo_count, READ, MAY_READ, "query skip limit hint collation"},
    {"distinct", mongo_distinct, READ, MAY_READ, "key query hint collation"},
    {"explain", mongo_explain, STORED, MAY_READ, "verbosity"},
    {"commitTransaction abortTransaction", acknowledge, DATA | FREES, 0, ""},
    {"create", mongo_create, DATA | AUDITED, MAY_ADMINISTER, "idIndex " STORAGE_FIELDS " " COLLECTION_OPTIONS},
    {"collMod", mongo_modify_collection, STORED | AUDITED | FREES, MAY_ADMINISTER,
     "index validator validationLevel validationAction viewOn pipeline cappedSize cappedMax changeStreamPreAndPostImages"},
    {"drop", mongo_drop, STORED | AUDITED | FREES, MAY_ADMINISTER, ""},
    {"dropDatabase", mongo_drop_database, STORED | AUDITED | FREES, MAY_ADMINISTER, ""},
    {"renameCollection", mongo_rename_collection, STORED | AUDITED, 0, "to dropTarget"},
    {"createIndexes", mongo_create_indexes, DATA | AUDITED, MAY_ADMINISTER,
     "indexes ignoreUnknownIndexOptions commitQuorum"},
    {"dropIndexes deleteIndexes", mongo_drop_indexes, STORED | AUDITED | FREES, MAY_ADMINISTER, "index"},
    {"reIndex", mongo_reindex, STORED, MAY_ADMINISTER, ""},
    {"listIndexes", mongo_list_indexes, STORED, MAY_READ, "cursor"},
    {"listCollections", mongo_list_collections, STORED | LISTS, MAY_READ,
     "filter cursor nameOnly authorizedCollections"},
    {"listDatabases", mongo_list_databases, STORED | LISTS, 0, "filter nameOnly authorizedDatabases"},
    {"collStats collstats", mongo_collection_stats, STORED | ONLY_READS, MAY_READ, "scale"},
    {"dbStats dbstats", mongo_database_stats, STORED | ONLY_READS, MAY_READ, "scale freeStorage"},
    {"validate", mongo_validate, STORED, MAY_ADMINISTER, "full scandata background"},
    {"compact", mongo_compact, STORED | FREES, MAY_ADMINISTER, "force"},
    {"serverStatus", mongo_server_status, MONITORS, 0, NULL},
    {"hostInfo", mongo_host_info, MONITORS, 0, ""},
    {"getCmdLineOpts", mongo_command_line, MONITORS, 0, ""},
    {"getLog", mongo_get_log, MONITORS, 0, ""},
    {"replSetGetStatus replSetGetConfig", mongo_replica_set_status, MONITORS, 0, "forShell"},
    {"getParameter", mongo_get_parameter, 0, 0, NULL},
    {"currentOp", mongo_current_operations, 0, 0, NULL},
    {"killOp", mongo_kill_operation, 0, 0, "op"},
    {"killSessions killAllSessions", mongo_kill_sessions, 0, 0, ""},
    {"startSession", mongo_start_session, 0, 0, ""},
    {"refreshSessions", mongo_refresh_sessions, 0, 0, ""},
    {"fsync", acknowledge, 0, 0, ""},
    {"usersInfo", mongo_users_info, 0, 0, "showPrivileges showCredentials showCustomData filter"},
    {"rolesInfo", mongo_roles_info, 0, 0, "showPrivileges showBuiltinRoles"},
    {"createUser updateUser", mongo_change_user, 0, 0, "pwd roles mechanisms digestPassword"},
    {"grantRolesToUser revokeRolesFromUser", mongo_change_user, 0, 0, "roles"},
    {"dropUser dropAllUsersFromDatabase", mongo_change_user, 0, 0, ""},
    {"createRole updateRole", mongo_change_role, 0, 0, "privileges roles"},
    {"grantRolesToRole revokeRolesFromRole", mongo_change_role, 0, 0, "roles"},
    {"grantPrivilegesToRole revokePrivilegesFromRole", mongo_change_role, 0, 0, "privileges"},
    {"dropRole dropAllRolesFromDatabase", mongo_change_role, 0, 0, ""},
    {"_mergeAuthzCollections", mongo_restore_users, STORED, MAY_ADMINISTER,
     "tempUsersCollection tempRolesCollection drop db"},
    {"connectionStatus", mongo_connection_status, ANONYMOUS, 0, "showPrivileges"},
    {"whatsmyuri", mongo_client_address, ANONYMOUS, 0, ""},
    {"logout", mongo_log_out, ANONYMOUS, 0, ""},
    {"hello isMaster ismaster", mongo_hello, ANONYMOUS, 0, NULL},
    {"buildInfo buildinfo", build_info, ANONYMOUS, 0, ""},
    {"ping endSessions", acknowledge, ANONYMOUS, 0, ""},
    {"authenticate", mongo_authenticate, ANONYMOUS, 0, "mechanism user"},
    {"saslStart", mongo_sasl_start, ANONYMOUS, 0, "mechanism payload autoAuthorize options"},
    {"saslContinue", mongo_sasl_continue, ANONYMOUS, 0, "conversationId payload"},
};

static const struct command_kind aggregate_into = {"aggregate", mongo_aggregate_into, STORED, MAY_READ,
                                                   AGGREGATE_FIELDS};

static const struct command_kind watch = {"aggregate", mongo_watch, STORED | ONLY_READS, MAY_READ,
                                          "pipeline cursor allowDiskUse"};

static const struct command_kind *find_kind(const char *name)
{
    for (size_t i = 0; i < ARRAY_COUNT(kinds); i++)
        if (doc_name_in(name, kinds[i].names)) return &kinds[i];
    return NULL;
}

static bool names_transaction(const struct mongo_command *command)
{
    return command_field(command, "autocommit").type != BSON_MISSING;
}

uint16_t mongo_command_shard(const struct mongo_command *command)
{
    const struct mongo_server_options *options = &command->server->options;
    struct bson_field first = bson_first(command->message.body);
    const struct command_kind *kind = find_kind(first.name);
    int64_t cursor_id = 0;
    if (kind == NULL || (kind->traits & TRANSACTIONAL) == 0) return options->shard;
    if (names_transaction(command)) return hash64(command_field(command, "lsid").data, 0) % options->shard_count;
    if (kind->run == mongo_kill_cursors) first = bson_first(command_field(command, "cursors"));
    else if (kind->run != mongo_get_more) return options->shard;
    return bson_whole(first.value, &cursor_id) ? (uint64_t)cursor_id % options->shard_count : options->shard;
}

void mongo_command_describe(const struct mongo_command *command, struct kind_text *text)
{
    const char *name = bson_first(command->message.body).name;
    const struct command_kind *kind = find_kind(name);
    kind_text_begin(text, kind != NULL ? name : "unknown");
    if (kind != NULL && (kind->traits & STORED) != 0 && kind->run != acknowledge &&
        access_is_logged_in(data_access(command->server->options.data), command->principal))
        mongo_put_shape(command, text);
}

static void check_read_concern(struct mongo_command *command, const struct command_kind *kind)
{
    struct doc_context *context = &command->context;
    struct bson concern = command_field(command, "readConcern");
    const char *level = bson_text(bson_get(concern, "level"));
    if (concern.type == BSON_MISSING || kind->run == mongo_get_more) return; /* a cursor keeps its own */
    bool at_snapshot = mongo_reads_snapshot(command);
    doc_check_fields(context, concern, "readConcern",
                     at_snapshot ? "level afterClusterTime atClusterTime" : "level afterClusterTime");
    if (bson_get(concern, "level").type == BSON_MISSING) return;
    if (!doc_name_in(level, "local available majority linearizable snapshot"))
        doc_unsupported(context, "read concern", level);
    bool can_snapshot = doc_name_in(command->name, "find aggregate distinct") && kind != &aggregate_into &&
                        !bson_is_true(command_field(command, "tailable"));
    if ((at_snapshot && !can_snapshot) || (kind == &watch && strcmp(level, "majority") != 0) ||
        (kind == &aggregate_into && strcmp(level, "linearizable") == 0))
        doc_fail(context, DOC_INVALID_OPTIONS, "this %s does not support the read concern '%s'", command->name, level);
}

static void check_options(struct mongo_command *command, const struct command_kind *kind)
{
    struct doc_context *context = &command->context;
    const char *sequence = command->message.sequence_name;
    struct bson_field field = bson_first(command->message.body);
    while (kind->fields != NULL && bson_next(&field))
        if (!doc_name_in(field.name, MONGO_COMMON_FIELDS) && !doc_name_in(field.name, kind->fields) &&
            !doc_option_is_neutral(field))
            doc_fail(context, DOC_NOT_IMPLEMENTED, "option '%s' of %s is unknown or not supported%s", field.name,
                     command->name, doc_lacking(field.name));
    if (sequence != NULL && (kind->fields == NULL || !doc_name_in(sequence, kind->fields) ||
                             !doc_name_in(sequence, "documents updates deletes ops")))
        doc_unsupported(context, "document sequence", sequence);
    if (command->message.namespaces.count != 0 && kind->run != mongo_bulk_write)
        doc_unsupported(context, "document sequence", "nsInfo");
    mongo_check_api_version(command);
    check_read_concern(command, kind);
    mongo_check_write_concern(command);
    if (!names_transaction(command)) {
        if (command_field(command, "txnNumber").type != BSON_MISSING && (kind->traits & ~FREES) != WRITE)
            doc_fail(context, DOC_INVALID_OPTIONS, "%s is not a retryable write", command->name);
        if (doc_name_in(command->name, "commitTransaction abortTransaction"))
            doc_fail(context, DOC_INVALID_OPTIONS, "%s must be run within a transaction", command->name);
    } else if ((kind->traits & TRANSACTIONAL) == 0) {
        doc_fail(context, DOC_NOT_IN_TRANSACTION, "Cannot run '%s' in a multi-document transaction", command->name);
    }
}

static void audit_command(struct mongo_command *command)
{
    const struct doc_context *context = &command->context;
    struct bson name = bson_first(command->message.body).value, to = command_field(command, "to");
    enum status outcome = doc_ok(context)                        ? ST_OK
                          : context->code == DOC_OUTCOME_UNKNOWN ? ST_OUTCOME_UNKNOWN
                                                                 : ST_INVALID;
    struct audit audit;
    if (!audit_begin(&audit, "ddl", data_audited_user(context->session), outcome)) return;
    json_put_text(&audit.json, "client", command->peer);
    json_put_text(&audit.json, "database", command->message.database);
    json_put_text(&audit.json, "command", command->name);
    if (name.type == BSON_STRING) json_put_text(&audit.json, "collection", bson_text(name));
    if (to.type == BSON_STRING) json_put_text(&audit.json, "to", bson_text(to));
    audit_end(&audit);
}

static enum status find_table(struct mongo_command *command, const struct command_kind *kind, struct error *err)
{
    struct data_session *session = command->context.session;
    if ((kind->traits & LISTS) == 0) return data_internal_table(session, DOCUMENT_TABLE, &command->table, err);
    enum status st = data_internal_table_open(session, DOCUMENT_TABLE, &command->table, err);
    return st == ST_NOT_FOUND ? ST_OK : st;
}

static void run_with_session(struct mongo_command *command, const struct command_kind *kind)
{
    struct doc_context *context = &command->context;
    struct error err;
    size_t limit_ms = doc_size(context, command_field(command, "maxTimeMS"), "maxTimeMS");
    data_set_deadline(context->session, MIN(limit_ms, (size_t)INT32_MAX) * NS_PER_MS);
    /* A client's transaction is listed by itself, with its locks. */
    backend_request_use(command->listed, context->session, NULL,
                        USE_CANCELS | (command->in_transaction ? 0 : USE_LOCKS));
    doc_check_status(context, find_table(command, kind, &err), &err);
    if (command->table != 0 && txn_active(context->session)) txn_scope_snapshot(context->session, &command->table, 1);
    mongo_operation_begin(command);
    bool removes = kind->run == mongo_find_and_modify && bson_is_true(command_field(command, "remove"));
    data_set_frees_space(context->session, (kind->traits & FREES) != 0 || removes);
    if (doc_ok(context)) kind->run(command);
    mongo_operation_end(command);
    backend_request_release(command->listed);
    if ((kind->traits & AUDITED) != 0) audit_command(command);
}

bool mongo_command_is_on_data(const struct mongo_command *command)
{
    const struct command_kind *kind = command->name != NULL ? find_kind(command->name) : NULL;
    return kind != NULL && (kind->traits & STORED) != 0;
}

void mongo_wait_for_data(struct mongo_command *command, struct wakeup *wakeup, uint64_t ns)
{
    struct error err;
    uint64_t began_ns = env_now_ns(command->server->env);
    command->listed->waits_for_data = true;
    doc_check_status(&command->context, wakeup_sleep(wakeup, command->context.session, ns, &err), &err);
    command->waited_ns += env_now_ns(command->server->env) - began_ns;
}

void mongo_command_run(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    command->name = bson_first(command->message.body).name;
    command->reply = doc_begin(context, BSON_DOCUMENT);
    context->budget = share_budget(command->server->options.query_budget);
    context->now_ms = data_wall_ms(command->server->options.data);
    const struct command_kind *kind = find_kind(command->name);
    if (kind == NULL) {
        doc_fail(context, DOC_COMMAND_NOT_FOUND, "no such command: '%s'%s", command->name, doc_lacking(command->name));
        return;
    }
    if (kind->run == mongo_aggregate && mongo_pipeline_writes(command)) kind = &aggregate_into;
    if (kind->run == mongo_aggregate && mongo_pipeline_watches(command)) kind = &watch;
    if ((kind->traits & ANONYMOUS) == 0 && !mongo_require(command, command->message.database, kind->privileges)) return;
    if ((kind->traits & MONITORS) != 0 && !mongo_require_cluster(command, MAY_MONITOR)) return;
    mongo_count_operation(command);
    check_options(command, kind);
    if (!doc_ok(context)) return;
    if (names_transaction(command)) {
        struct mongo_transaction *transaction = mongo_transaction_enter(command);
        if (transaction != NULL) {
            run_with_session(command, kind);
            struct bson reply = doc_end(&command->reply);
            bool failed = !doc_ok(context) || bson_get(reply, "writeErrors").type != BSON_MISSING ||
                          bson_is_true(bson_get(reply, "nErrors"));
            mongo_transaction_leave(command, transaction, failed);
        }
    } else if ((kind->traits & STORED) != 0) {
        context->session = mongo_open_session(command);
        context->cache = (kind->traits & CACHES) != 0 ? &command->server->cache : NULL;
        command->only_reads = (kind->traits & ONLY_READS) != 0;
        context->reads_nearby = command->only_reads && mongo_read_nearby(command);
        run_with_session(command, kind);
        if (command->operation_time == 0) command->operation_time = data_token(context->session);
        data_session_close(context->session);
    } else {
        kind->run(command);
    }
    context->session = NULL;
    bool commits = command->in_transaction ? strcmp(command->name, "commitTransaction") == 0
                                           : (kind->traits & (STORED | ONLY_READS)) == STORED;
    if (commits && doc_ok(context)) mongo_await_write_concern(command);
}

/* ---- replies ---- */

void mongo_put_error(struct doc_builder *into, const struct doc_context *context)
{
    doc_put_integer(into, "code", context->code);
    doc_put_text(into, "codeName", doc_code_name(context->code));
    doc_put_text(into, "errmsg", context->message);
    doc_put(into, "keyPattern", context->duplicate_pattern);
    doc_put(into, "keyValue", context->duplicate_value);
    doc_put(into, "errInfo", context->error_info);
}

struct bson mongo_command_reply(struct mongo_command *command)
{
    struct doc_context *context = &command->context;
    if (doc_ok(context)) {
        doc_put(&command->reply, "ok", doc_double(context, 1));
        mongo_put_times(command, &command->reply);
    }
    if (doc_ok(context)) return doc_end(&command->reply);
    struct doc_builder reply = doc_begin(context, BSON_DOCUMENT), labels = doc_begin(context, BSON_ARRAY);
    doc_put(&reply, "ok", doc_double(context, 0));
    mongo_put_error(&reply, context);
    bool may_pass = context->code == DOC_UNAVAILABLE || context->code == DOC_SHUTTING_DOWN;
    bool in_statement = command->in_transaction && strcmp(command->name, "commitTransaction") != 0;
    if (command->in_transaction &&
        (may_pass || context->code == DOC_WRITE_CONFLICT || context->code == DOC_NO_SUCH_TRANSACTION))
        doc_put_text(&labels, "", "TransientTransactionError");
    if (!in_statement && command_field(command, "txnNumber").type != BSON_MISSING &&
        (may_pass || context->code == DOC_OUTCOME_UNKNOWN)) {
        doc_put_text(&labels, "", "RetryableWriteError");
        /* If this was a retry, the driver then reports the first attempt's error, which may say that it has written. */
        if (may_pass && !command->has_written) doc_put_text(&labels, "", "NoWritesPerformed");
    }
    if (may_pass && !command->in_transaction && command->name != NULL && strcmp(command->name, "getMore") == 0)
        doc_put_text(&labels, "", "ResumableChangeStreamError");
    if (context->code == DOC_STREAM_FATAL || context->code == DOC_HISTORY_LOST)
        doc_put_text(&labels, "", "NonResumableChangeStreamError");
    if (labels.count != 0) doc_put(&reply, "errorLabels", doc_end(&labels));
    mongo_put_times(command, &reply);
    return doc_end(&reply);
}

/* ---- running on data ---- */

struct attempt {
    struct mongo_command *command;
    void (*body)(struct mongo_command *command, void *ctx);
    void *ctx;
    struct arena_mark mark;
    unsigned count; /* of those before it */
};

/* Statements that have one name and one collection tend to restart alike. */
static uint64_t kind_of_command(const struct mongo_command *command)
{
    struct bson_field first = bson_first(command->message.body);
    return hash64(first.value.data, hash64(bytes_str(first.name), 0));
}

static enum status run_attempt(struct data_session *session, void *ctx, struct error *err)
{
    struct attempt *attempt = ctx;
    struct doc_context *context = &attempt->command->context;
    doc_clear_error(context);
    arena_release(&context->arena, attempt->mark);
    if (attempt->command->only_reads) txn_reads_only(session, attempt->command->table);
    if (attempt->command->table != 0) txn_scope_snapshot(session, &attempt->command->table, 1);
    if (attempt->count++ == 0) (void)txn_allow_restart(session, kind_of_command(attempt->command));
    attempt->body(attempt->command, attempt->ctx);
    return doc_status(context, err);
}

bool mongo_atomically(struct mongo_command *command, void (*body)(struct mongo_command *command, void *ctx), void *ctx)
{
    struct doc_context *context = &command->context;
    struct attempt attempt = {command, body, ctx, arena_mark(&context->arena)};
    struct error err;
    if (!doc_ok(context)) return false;
    if (command->in_transaction) {
        body(command, ctx);
        return doc_ok(context);
    }
    if (mongo_reads_snapshot(command)) return mongo_at_snapshot(command, body, ctx);
    enum txn_isolation isolation = context->reads_nearby ? TXN_READ_COMMITTED : TXN_REPEATABLE_READ;
    enum status st = txn_run(context->session, isolation, run_attempt, &attempt, &err);
    while (st == ST_STALE && context->cache != NULL) {
        collection_cache_clear(context->cache);
        st = txn_run(context->session, isolation, run_attempt, &attempt, &err);
    }
    /* The very time of its events, so that a change stream which starts there has them. */
    command->operation_time = st == ST_OK ? versions_committed_at(context->session) : 0;
    return doc_check_status(context, st, &err);
}

void mongo_bypass_validation(struct mongo_command *command, struct collection *collection)
{
    if (collection->validator != NULL && bson_is_true(command_field(command, "bypassDocumentValidation")) &&
        mongo_require(command, collection->database, MAY_ADMINISTER))
        collection->validator = NULL;
}

struct collection *mongo_open_in(struct mongo_command *command, const char *database, struct bson body, bool writing)
{
    struct doc_context *context = &command->context;
    struct bson target = bson_first(body).value, variables = bson_get(body, "let");
    context->variables = NULL;
    context->text_query = NULL;
    struct collection *collection;
    if (bson_is_number(target) &&
        strcmp(bson_first(body).name, "aggregate") == 0) { /* its first stage gives the documents */
        collection = ARENA_NEW(&context->arena, struct collection);
        *collection = (struct collection){context, command->table, database, ""};
    } else {
        collection = collection_open(context, command->table, database, bson_text(target), writing);
    }
    if (command->collection_id == 0) command->collection_id = mongo_collection_id(collection);
    collection_use_collation(collection, bson_get(body, "collation"));
    collection_hint(collection, bson_get(body, "hint"));
    if (variables.type != BSON_MISSING && expression_check(context, variables))
        context->variables = expression_bind(context, variables, BSON_EMPTY, NULL);
    mongo_bypass_validation(command, collection);
    return collection;
}

struct collection *mongo_open_for(struct mongo_command *command, struct bson body, bool writing)
{
    return mongo_open_in(command, command->message.database, body, writing);
}

struct collection *mongo_open_target(struct mongo_command *command, bool writing)
{
    return mongo_open_for(command, command->message.body, writing);
}
