/* mongo_internal.h - a command being run, and what the files of the MongoDB front end share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_MONGO_MONGO_INTERNAL_H
#define CAIRN_WIRE_MONGO_MONGO_INTERNAL_H

#include "base/map.h"
#include "data/access/access.h"
#include "data/backends.h"
#include "document/collection.h"
#include "wire/mongo/mongo_message.h"
#include "wire/mongo/mongo_server.h"

#define MONGO_VERSION "8.0.0"
#define MONGO_COMMON_FIELDS                                                                                  \
    "$db lsid $clusterTime $readPreference readConcern writeConcern maxTimeMS comment txnNumber autocommit " \
    "startTransaction apiVersion apiStrict apiDeprecationErrors"

enum { MONGO_CURSOR_IDLE_S = 600, MONGO_SESSION_IDLE_S = 1800 };
enum { COUNTER_COUNT = 6 }; /* the kinds of operations that serverStatus counts */

struct gate_map;
struct gate_node;

struct mongo_server {
    struct mongo_server_options options;
    struct env *env;
    struct list running; /* the commands that have a data session */
    uint64_t began_ns, counters[COUNTER_COUNT];
    uint64_t open_count, entered_count; /* of a project's connections. The default project reports the node's */
    uint32_t operations_begun;
    uint64_t last_stamp;     /* the last BSON timestamp that has replaced an empty one */
    struct map cursors;      /* by id */
    struct map transactions; /* by a hash of the session's id and the user */
    struct collection_cache cache;
    struct list counted; /* this and the next: see mongo_latencies.c */
    struct map counted_by_id;
    struct mongo_server *of_default; /* that of the default project */
    struct map keepers;              /* see mongo_kept.c */
    size_t cursor_files;             /* the cursors that have a temporary file */
    size_t all_cursor_files;         /* of all projects; only `of_default` counts them */
    struct env_timer sweep_timer;
    bool sweeping, draining, closed;
};

/* A connection, and what it knows of its client. */
struct mongo_login {
    struct connection base;
    uint64_t connection_id; /* unique in the node */
    bool is_counted;        /* in its project's open_count */
    bool is_balanced;       /* its driver has said loadBalanced */
    bool under_way;         /* between saslStart and the proof */
    bool proven;            /* the client has yet to send an empty last message */
    bool awaits_token;      /* MONGODB-OIDC has named the issuer */
    bool skips_last_message;
    char user[FULL_ROLE_NAME_MAX + 1];
    struct scram scram;
    struct scram_verifier verifier;
};

struct mongo_command {
    struct doc_context context;
    struct mongo_message message;
    struct mongo_server *server; /* of the shard that runs it */
    struct principal principal;
    struct mongo_login *login; /* NULL away from the connection's shard, where only data commands run */
    const char *name;
    uint32_t table;      /* 0 in a listing, while the project has no table of documents */
    bool in_transaction; /* one of the client's */
    bool only_reads;     /* and is outside a client's transaction */
    bool has_written;    /* an earlier statement of its batch has succeeded */
    struct doc_builder reply;
    hlc_t operation_time; /* of what it has read or written; 0: nothing */
    hlc_t snapshot_time;  /* of a read with the concern `snapshot`, outside a transaction, once it has read */
    char peer[64];
    uint64_t
        pinned_to; /* the id of its connection if that is balanced, else 0. Its cursor or transaction ends with that */
    struct link link; /* among the running ones */
    uint32_t operation_id;
    uint64_t began_ns;
    uint64_t waited_ns;             /* for new data */
    uint64_t collection_id;         /* of the first collection that it has opened; 0: none */
    const char *shape;              /* its text without values */
    struct backend_request *listed; /* on the shard that runs it */
};

static inline struct bson command_field(const struct mongo_command *command, const char *name)
{
    return bson_get(command->message.body, name);
}

/* ---- mongo_server.c ---- */

void mongo_sweep_later(struct mongo_server *server);
/* Calls `ask` on each shard of the node, and returns the answers. The errand is a command of the same principal with this body.
 * `ask` must not block. */
struct doc_list mongo_ask_shards(struct mongo_command *command, struct bson (*ask)(struct mongo_command *errand),
                                 struct bson body);

/* ---- mongo_command.c ---- */

/* After it has run. Commands on data count in pg_stat_statements, and but for getMore, which may wait, among the latencies. */
bool mongo_command_is_on_data(const struct mongo_command *command);
/* How long a getMore waits by default. One that waits at least so long goes on with the wake-up of the last, and does not read first. */
enum { MONGO_AWAIT_MS = 1000 };
struct wakeup;
/* The time that it waits is not counted. */
void mongo_wait_for_data(struct mongo_command *command, struct wakeup *wakeup, uint64_t ns);
/* Before it runs: its name, and what mongo_put_shape adds if it is about data. */
void mongo_command_describe(const struct mongo_command *command, struct kind_text *text);
uint16_t mongo_command_shard(const struct mongo_command *command); /* where it has to run */
void mongo_command_run(struct mongo_command *command);
struct bson mongo_command_reply(struct mongo_command *command);
void mongo_put_error(struct doc_builder *into, const struct doc_context *context);
/* Runs the body in the client's transaction, or else in one of its own, which is repeated after a conflict. */
bool mongo_atomically(struct mongo_command *command, void (*body)(struct mongo_command *command, void *ctx), void *ctx);
/* Opens the collection that the command's first field names, with the command's hint, and gives the context its collation. */
struct collection *mongo_open_target(struct mongo_command *command, bool writing);
/* The same for the body of another command, which may be one that is explained. It also binds the variables of `let`. */
struct collection *mongo_open_for(struct mongo_command *command, struct bson body, bool writing);
struct collection *mongo_open_in(struct mongo_command *command, const char *database, struct bson body, bool writing);
void mongo_bypass_validation(struct mongo_command *command,
                             struct collection *collection); /* if the command asks for that */

/* ---- mongo_shape.c ---- */

/* Appends the collection, and the filter or the pipeline without its values. */
void mongo_put_shape(const struct mongo_command *command, struct kind_text *text);

/* ---- mongo_concern.c ---- */

void mongo_check_write_concern(struct mongo_command *command); /* before the command runs */
void mongo_await_write_concern(struct mongo_command *command); /* after it has committed; may add writeConcernError */

/* ---- mongo_time.c ---- */

/* Adds operationTime and $clusterTime, which every reply has. */
void mongo_put_times(const struct mongo_command *command, struct doc_builder *reply);
/* Whether it has the read concern `snapshot` and is not part of a transaction. */
bool mongo_reads_snapshot(const struct mongo_command *command);
/* As mongo_atomically, for such a command. */
bool mongo_at_snapshot(struct mongo_command *command, void (*body)(struct mongo_command *command, void *ctx),
                       void *ctx);
void mongo_put_snapshot_time(const struct mongo_command *command, struct doc_builder *into); /* if it has one */

/* ---- mongo_stable_api.c ---- */

void mongo_check_api_version(struct mongo_command *command);

/* ---- mongo_topology.c ---- */

void mongo_hello(struct mongo_command *command);
void mongo_replica_set_status(struct mongo_command *command);                         /* or its configuration */
void mongo_map_for_client(const struct mongo_command *command, struct gate_map *out); /* as gate_map_for_network */
const char *mongo_address_of(struct doc_context *context, const struct gate_node *node);
/* Sets the session's level if the read preference lets replicas answer, and returns whether it does. */
bool mongo_read_nearby(struct mongo_command *command);
bool mongo_is_first(struct data *data); /* whether this node has the lowest id of those that are up */

/* ---- mongo_transaction.c ---- */

/* Runs one statement of a write as mongo_atomically does, and returns the document that it gave. If the write is
 * retryable and has been made before, this returns the earlier document instead. */
struct bson mongo_write_once(struct mongo_command *command, size_t statement,
                             struct bson (*write)(struct mongo_command *command, void *ctx), void *ctx);
int64_t mongo_retry_number(struct mongo_command *command); /* its txnNumber if it is a retryable write, else -1 */

struct mongo_transaction;
/* Starts or continues the transaction that the command names, and lends its session to the command. NULL: it failed. */
struct mongo_transaction *mongo_transaction_enter(struct mongo_command *command);
/* Commits or aborts if the command says so, and aborts if the command failed. */
void mongo_transaction_leave(struct mongo_command *command, struct mongo_transaction *transaction, bool failed);
void mongo_transactions_release(struct mongo_server *server, uint64_t pinned_to);
void mongo_transactions_expire(struct mongo_server *server, uint64_t now_ns);
/* Aborts this shard's transactions: all, or those of the command's user in the sessions of the array. An empty one names them all. */
void mongo_transactions_abort(struct mongo_command *command, struct bson sessions, bool of_all_users);
/* The sessions of the user that have had a transaction on this node lately, and the command's own. */
struct doc_list mongo_local_sessions(struct mongo_command *command);

/* ---- mongo_cursor.c ---- */

/* Replies with the first batch, and keeps the rest in a cursor. */
void mongo_reply_documents(struct mongo_command *command, struct doc_list documents, struct bson batch_size);
void mongo_reply_spool(struct mongo_command *command, struct spool *results,
                       struct bson batch_size); /* takes it over */
/* The same for what `read` adds to a spool, in a transaction as for mongo_atomically. */
void mongo_reply_read(struct mongo_command *command, void (*read)(struct mongo_command *command, struct spool *results),
                      struct bson batch_size);
void mongo_cursors_release(struct mongo_server *server, uint64_t pinned_to);
void mongo_cursors_refresh(struct mongo_command *command, struct bson sessions); /* the user's, on this shard */
void mongo_cursors_expire(struct mongo_server *server, uint64_t now_ns);
struct selection mongo_selection_of(struct collection *collection, struct bson find); /* from a find command */
void mongo_find(struct mongo_command *command);
void mongo_get_more(struct mongo_command *command);
void mongo_kill_cursors(struct mongo_command *command);

/* ---- mongo_operations.c ---- */

void mongo_count_operation(struct mongo_command *command);
void mongo_operation_begin(struct mongo_command *command); /* once it has its session */
void mongo_operation_end(struct mongo_command *command);
void mongo_put_counters(struct mongo_command *command);
struct doc_list mongo_operations(struct mongo_command *command, bool of_all_users); /* as currentOp shows them */
void mongo_current_operations(struct mongo_command *command);
void mongo_kill_operation(struct mongo_command *command);
void mongo_kill_sessions(struct mongo_command *command);
void mongo_refresh_sessions(struct mongo_command *command);

/* ---- mongo_status.c, mongo_stats.c, mongo_users.c ---- */

void mongo_server_status(struct mongo_command *command);
void mongo_host_info(struct mongo_command *command);
void mongo_command_line(struct mongo_command *command);
void mongo_get_parameter(struct mongo_command *command);
void mongo_get_log(struct mongo_command *command);
void mongo_client_address(struct mongo_command *command);
void mongo_start_session(struct mongo_command *command);

/* 0 unless it exists and has documents of its own. */
static inline uint64_t mongo_collection_id(const struct collection *collection)
{
    return collection->exists && !collection->is_view ? collection->indexes[0].id : 0;
}
struct bson mongo_collection_sizes(struct collection *collection, struct bson scale);
/* The bytes of its documents and their keys. Returns false, having read little more, if they exceed the maximum. */
bool mongo_database_bytes(struct mongo_command *command, const char *database, uint64_t bytes_max, uint64_t *out);
void mongo_collection_stats(struct mongo_command *command);
void mongo_database_stats(struct mongo_command *command);
void mongo_validate(struct mongo_command *command);
void mongo_compact(struct mongo_command *command);

void mongo_connection_status(struct mongo_command *command);
void mongo_users_info(struct mongo_command *command);
void mongo_roles_info(struct mongo_command *command);
void mongo_change_user(struct mongo_command *command);
void mongo_change_role(struct mongo_command *command);

/* ---- mongo_restore_users.c ---- */

void mongo_restore_users(struct mongo_command *command); /* _mergeAuthzCollections */

/* ---- mongo_read.c, mongo_write.c, mongo_bulk.c, mongo_oplog.c, mongo_schema.c, mongo_login.c ---- */

void mongo_aggregate(struct mongo_command *command);
bool mongo_pipeline_writes(const struct mongo_command *command); /* whether it ends in $out or $merge */
void mongo_aggregate_into(struct mongo_command *command);
void mongo_count(struct mongo_command *command);
void mongo_distinct(struct mongo_command *command);
void mongo_explain(struct mongo_command *command);

void mongo_insert(struct mongo_command *command);
void mongo_update(struct mongo_command *command);
void mongo_delete(struct mongo_command *command);
void mongo_find_and_modify(struct mongo_command *command);
void mongo_apply_ops(struct mongo_command *command);
void mongo_bulk_write(struct mongo_command *command);

bool mongo_require_existing(const struct collection *collection);
struct bson mongo_index_definition(const struct collection *collection, size_t position); /* as clients see it */
void mongo_create(struct mongo_command *command);
void mongo_modify_collection(struct mongo_command *command);
void mongo_drop(struct mongo_command *command);
void mongo_drop_database(struct mongo_command *command);
void mongo_rename_collection(struct mongo_command *command);
void mongo_create_indexes(struct mongo_command *command);
void mongo_drop_indexes(struct mongo_command *command);
void mongo_reindex(struct mongo_command *command);
void mongo_list_indexes(struct mongo_command *command);
void mongo_list_collections(struct mongo_command *command);
void mongo_list_databases(struct mongo_command *command);

struct bson mongo_login_mechanisms(struct mongo_command *command);
void mongo_authenticate(struct mongo_command *command);
void mongo_sasl_start(struct mongo_command *command);
void mongo_sasl_continue(struct mongo_command *command);
bool mongo_require(struct mongo_command *command, const char *database, unsigned privileges);
bool mongo_require_cluster(struct mongo_command *command, unsigned privileges);
bool mongo_administers_cluster(const struct mongo_command *command);
void mongo_log_out(struct mongo_command *command);
struct data_session *mongo_open_session(struct mongo_command *command); /* with its principal */
bool mongo_may_see(const struct mongo_command *command, const char *database);

#endif
