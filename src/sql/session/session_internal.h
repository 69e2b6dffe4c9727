/* session_internal.h - the state of a SQL session, shared by the files of session/.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_SESSION_SESSION_INTERNAL_H
#define CAIRN_SQL_SESSION_SESSION_INTERNAL_H

#include "data/plan_cache.h"
#include "data/txn/parked.h"
#include "data/txn/savepoint_locks.h"
#include "sql/bind/stored/row_expression.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/settings/sql_settings.h"
#include "sql/catalog/txn/txn.h"
#include "sql/session/activity/recorded_run.h"
#include "sql/session/activity/statement_log.h"
#include "sql/session/activity/statement_stats.h"
#include "sql/session/functions/server_functions.h"
#include "sql/session/kept.h"
#include "sql/session/session.h"
#include "sql/storage/storage.h"

enum { STATEMENT_CACHE_SLOTS = 1024 };

/* One parsed statement and its newest plan. Sessions of a shard share it through the statement cache. */
struct statement {
    size_t references;
    struct source *source; /* the text, and the tree of all its statements */
    PgQuery__Node *node;   /* NULL: the text is empty */
    size_t position;       /* among the source's statements */
    uint32_t *declared_types;
    size_t declared_count;
    bool no_parameters;
    bool of_cursor, gives_row_keys; /* as in query_options */
    struct plan *plan;              /* or NULL */
    uint64_t query_id;              /* statement_query_id; 0 until it is first needed */

    struct explanation *explanation; /* not NULL: it holds `node`; see statement_explaining */

    struct statement *general;        /* or NULL; see general_plans.h */
    const struct sql_token *literals; /* its parameters, as long as this statement has its tree; else NULL */

    struct plan_cache_entry cached;    /* for `plan`, and for the source while `slot` holds it */
    struct cache_slot *slot;           /* or NULL */
    struct session_registry *registry; /* that lists it among the prepared ones, under `prepared_hash`; or NULL */
    uint64_t prepared_hash;
};

struct source {
    size_t references;
    size_t keepers; /* see kept_source_ref */
    struct arena arena;
    struct bytes text;
    PgQuery__ParseResult *tree;
    bool has_secret;               /* it may hold a password, so it is shown without its constants */
    uint32_t database_oid;         /* that its names were checked against */
    const PgQuery__Node *misnamed; /* the first statement that names another database; those before it may run */
};

/* A prepared query, and what it was prepared with. */
struct plan {
    size_t references;
    struct query *query;
    const struct query_description *description;
    const struct expr *expression; /* all that it computes, once a routine has evaluated it so; or NULL */
    struct schema_view *view;      /* the last one that it was found to fit */
    struct schema_lookups lookups; /* that planning made */
    uint64_t settings_hash, overrides_hash, policies_hash, statistics_epoch, made_ns;
    char user[NAME_BYTES_MAX + 1];
    bool self_checking; /* its one table's guard tells if the plan is out of date, so the view needs no refresh first */
};

struct cache_slot {
    uint64_t hash;
    struct statement *statement;             /* NULL: the text was seen once */
    uint64_t refused_hash, refused_until_ns; /* of a general text whose plan can't be shared */
};

/* The sessions of one shard. */
struct session_registry {
    struct map sessions; /* by process id */
    uint32_t sessions_opened;
    struct node_description node;
    struct map followers; /* by their database's table; see listen.c */
    struct cache_slot cache[STATEMENT_CACHE_SLOTS];
    struct map
        prepared; /* the queries that sessions have prepared, without references, so that equal ones are kept once */
    struct statement_stats statement_stats;
    struct statement_log_rates log_rates;
    struct idle_segments *idle_segments;
    bool keeps_homes; /* home_keeper.c has a fiber for this engine */
};

/* A statement with a name in one session. */
struct prepared {
    char name[NAME_BYTES_MAX + 1];
    struct statement *statement;
    uint32_t *parameter_types;
    size_t parameter_count;
    uint64_t shape_hash;      /* of the result's types as the client knows them; 0: it has not been told */
    uint64_t checked_version; /* of the schema in which Bind last found that to hold */
    int64_t prepared_us;
    uint64_t uses;
    bool from_sql; /* PREPARE made it, and not a message of the protocol */
};

enum portal_state { PORTAL_READY, PORTAL_RUNNING, PORTAL_STORED, PORTAL_FAILED };

/* A statement with its parameters, and how far its rows have been read. */
struct portal {
    struct link link;
    char name[NAME_BYTES_MAX + 1];
    struct arena arena;
    struct statement *statement;
    struct source *kept_source; /* if it has a name: see kept_source_ref */
    struct plan *plan;
    struct value *parameters;
    uint32_t *parameter_types;
    size_t parameter_count;
    uint64_t shape_hash;
    uint64_t recorded_plan_id;
    bool *binary_results;
    struct variable_source *variables; /* of a statement inside a routine, until it has started; else NULL */
    size_t binary_result_count;
    struct sql_result_shape shape;

    enum portal_state state;
    bool first_row_only;         /* its caller reads no other */
    struct query_cursor *cursor; /* PORTAL_RUNNING */
    struct query_batch batch;
    size_t batch_at;
    struct buf rows;      /* PORTAL_STORED: of struct value, column_count for each row */
    uint64_t stored_from; /* how many rows came before the first stored one */
    uint64_t stored_count;
    uint64_t position; /* of the last row that was returned: 0 before the first, one more than all after the last */
    const struct value *row; /* the one at `position` */
    struct value *row_buffer;
    char tag[COMMAND_TAG_BYTES]; /* of a statement that is not a SELECT */

    /* A SELECT may read and lock its rows as they are fetched: see parked_portal.h. The first two are set by whoever reads it. */
    uint64_t rows_wanted; /* how many it may lock when it has none left; 0 at its start: all of them */
    bool opens_idle;      /* it locks nothing before its first fetch */
    bool parks;
    struct link in_parked;
    struct parked_statement parked;

    bool in_use, dropped; /* its statement runs; and has ended the portal's transaction */
    bool simple;          /* of the simple protocol, where a BINARY cursor chooses the format of FETCH */
    uint64_t rows_changed;
    uint64_t explained_since_ns;          /* when its run began, if auto_explain has chosen it; else 0 */
    bool binary, scroll, hold, committed; /* of a cursor */
    bool scrolls_if_short;                /* it has `scroll` only as long as the rows that it has returned are few */
    size_t savepoint_depth;
    int64_t created_us;
    struct spilled_rows *spilled; /* the last of the stored rows, once memory has been short; else NULL */
    struct schema_view *view;     /* with which a client's query that only reads has begun, and goes on; else NULL */

    /* See cursor_row.h. Its rows have so many keys after their columns. */
    size_t key_count;
    struct buf current_keys; /* those of the row at `position`, each with its length; empty if there is no row */
    size_t key_change_mark;  /* following_mark when it started */
    hlc_t keys_read_at;      /* 0: others can't have changed them since */
    const char *loop_name;
    struct link in_loops;
};

/* What a transaction can go back to. */
struct savepoint {
    char name[NAME_BYTES_MAX + 1];
    uint64_t data;
    struct lock_mark locks; /* all zeros unless transaction_savepoint has made it */
    struct catalog_mark catalog;
    size_t deferred_bytes, deferred_trigger_bytes, timing_bytes, key_change_bytes, settings_undo, listen_bytes;
    uint64_t descriptors_opened;
    bool read_only;
};

enum block_state { BLOCK_NONE, BLOCK_OPEN, BLOCK_FAILED };

/* What the client sees of its transaction. */
struct sql_transaction {
    enum block_state block;
    bool timed;   /* context.transaction_time_us is set */
    bool used;    /* a statement has run in it */
    bool limited; /* the timer of transaction_timeout runs */
    bool several; /* it is that of a simple query with several statements */
    struct buf savepoints;
    struct descriptors *descriptors; /* of large objects; NULL until one is opened */
    hlc_t imported_snapshot;         /* by SET TRANSACTION SNAPSHOT; or 0 */
    struct buf exported_snapshots;   /* of hlc_t */
    struct gathered_usage *usage;    /* usage_views.c's; NULL unless the running statement has asked for it */
    bool awaits_snapshot;            /* no statement has taken one, so its isolation level is still open */
};

struct sql_session {
    struct sql_engine *engine;
    const struct sql_frontend *frontend;
    void *frontend_ctx;
    struct sql_signal key;
    bool active; /* false while the session waits for its client */

    struct sql_settings settings;
    struct sql_txn *txn;
    struct sql_transaction transaction;
    struct buf advisory_locks;       /* see advisory.c */
    struct buf listen_requests;      /* of the open transaction; see listen.c */
    struct listener_state *listener; /* NULL if it listens on no channel */
    int64_t started_us;
    char system_user[160];    /* see system_user.h; empty: NULL */
    int64_t settings_read_us; /* when it last took the stored settings */
    int64_t state_changed_us;
    struct source *running_source; /* of the client's statement while that runs; else NULL */
    struct env_timer transaction_timer;
    struct buf reload;     /* the question of a pg_reload_conf() that the next transaction is to follow */
    char last_query[1024]; /* its beginning, for pg_stat_activity */
    uint64_t last_query_id, last_stats_key;
    struct request_work work_before;         /* usage_work when the running statement began */
    const struct replication_sender *sender; /* while it streams a slot's changes; else NULL */
    struct statement_log log;
    struct recorded_run recorded;
    struct lock_wait_log lock_waits;
    struct buf audited_statements, audited_texts; /* audit_ddl.c */
    char client[64];                              /* HOST:PORT; or empty */
    struct wait_graph *wait_graph;                /* blocking.c; or NULL */
    const struct firing_event *firing_event;      /* event_triggers.c; or NULL */

    struct map prepared; /* by a hash of the name */
    struct list portals;
    struct list parked_portals; /* also those without a name */
    size_t portal_count;
    struct source *error_source;
    struct env_timer idle_timer;
    struct list loop_cursors; /* cursor_row.h; the innermost is first */
    struct kept_state kept;
};

static inline struct sql_session *session_of_txn(const struct sql_txn *txn)
{
    ASSERT(txn->session != NULL); /* what needs a session is never sent to a worker */
    return txn->session;
}

/* ---- callbacks.c ---- */

extern const struct sql_callbacks session_callbacks;
extern const struct sql_hooks session_hooks;

/* ---- session.c ---- */

void session_apply_settings(struct sql_session *session); /* after any change of them */
void session_begin_message(struct sql_session *session,
                           struct sql_error *err); /* the client has asked for something: the time-out starts */

/* ---- transaction.c ---- */

bool transaction_enter(struct sql_session *session, struct sql_error *err); /* before a statement that uses data */
/* The same for a statement that takes no snapshot, such as LOCK. */
bool transaction_enter_without_snapshot(struct sql_session *session, struct sql_error *err);
struct call;
bool transaction_commit(struct sql_session *session, struct sql_error *err); /* ends it, also on failure */
void transaction_abort(struct sql_session *session);
/* Commits what a statement has done so far, and begins its next transaction. Only for one that runs alone. */
bool session_restart_transaction(struct sql_session *session, struct sql_error *err);
/* COMMIT or ROLLBACK in a procedure. The next transaction begins at once. */
bool transaction_end_in_routine(struct sql_session *session, bool commit, struct sql_error *err);
struct savepoint transaction_mark(struct sql_session *session);
void transaction_roll_back(struct sql_session *session, const struct savepoint *mark);
/* As transaction_mark, for a rollback that also releases locks: transaction_release_locks follows transaction_roll_back. */
struct savepoint transaction_savepoint(struct sql_session *session);
void transaction_release_locks(struct sql_session *session, const struct savepoint *savepoint);
bool transaction_control(struct sql_session *session, const PgQuery__TransactionStmt *node, char *tag,
                         struct sql_error *err);
bool transaction_set_modes(struct sql_session *session, PgQuery__Node *const *options, size_t count, bool as_default,
                           struct sql_error *err);
bool transaction_check_usable(struct sql_session *session, const PgQuery__Node *node, struct sql_error *err);

/* ---- statement.c ---- */

bool statement_check_names(const struct sql_session *session, const struct statement *statement, struct sql_error *err);
bool source_parse(struct sql_session *session, struct bytes text, struct source **out, struct sql_error *err);
struct source *source_new(struct sql_session *session, struct bytes text); /* without a tree */
void source_unref(struct source *source);
size_t source_bytes(const struct source *source);                      /* it does not change once the text is parsed */
void source_blame(struct sql_session *session, struct source *source); /* error positions refer to it from now on */
struct statement *statement_new(struct source *source, PgQuery__Node *node, const uint32_t *types, size_t type_count,
                                bool no_parameters);
/* What `explain`, an EXPLAIN EXECUTE, stands for: an EXPLAIN of `prepared` with the same options. */
struct statement *statement_explaining(const struct statement *explain, const struct statement *prepared);
/* The EXECUTE that a statement is or explains; else NULL. */
const PgQuery__ExecuteStmt *execute_in(const PgQuery__Node *node);
void statement_unref(struct statement *statement);
void statements_forget(struct session_registry *registry);      /* when its engine ends */
struct bytes statement_text(const struct statement *statement); /* its part of the source, which must not be empty */
/* The place of a text in the cache, and a reference to its statement if that is there; else NULL. `types` are of uint32_t. */
struct cache_slot *statement_slot(struct sql_session *session, struct bytes text, struct bytes types,
                                  bool no_parameters, uint64_t *out_hash);
struct statement *statement_in_slot(struct sql_session *session, struct cache_slot *slot, struct bytes text,
                                    struct bytes types, bool no_parameters);
bool statement_parse_own(struct sql_session *session, struct statement *statement,
                         struct sql_error *err); /* in place of the general tree */
/* From the cache, or parsed. If the text has several statements, *out is NULL and the caller gets *out_source. */
bool statement_get(struct sql_session *session, struct bytes text, const uint32_t *types, size_t type_count,
                   bool no_parameters, struct statement **out, struct source **out_source, struct sql_error *err);
/* The same for a client's simple query, which may borrow a tree (general_plans.h). Its portal must run at once. */
bool statement_get_simple(struct sql_session *session, struct bytes text, struct statement **out,
                          struct source **out_source, struct sql_error *err);
/* A plan for the session's view; the caller gets a reference. */
bool statement_plan(struct sql_session *session, struct statement *statement, struct variable_source *variables,
                    struct plan **out, struct sql_error *err);
/* A reference to the query that a portal should run: that of its plan, or one planned for its parameters' values. */
bool portal_query(struct sql_session *session, const struct portal *portal, struct variable_source *variables,
                  struct query **out, struct sql_error *err);
bool plan_is_current(const struct sql_session *session, const struct plan *plan); /* for this view, user and settings */
/* Whether planning in the session's view would find the same objects. */
bool plan_fits_view(struct sql_session *session, struct plan *plan);
void plan_unref(struct plan *plan);
size_t plan_bytes(const struct plan *plan); /* NULL is fine */

bool prepared_add(struct sql_session *session, const char *name, struct statement *statement, struct sql_error *err);
struct prepared *prepared_find(struct sql_session *session, const char *name, struct sql_error *err);
void prepared_remove_all(struct sql_session *session);
size_t prepared_unnamed_bytes(const struct sql_session *session);
uint64_t result_shape_hash(const struct query_description *description);

/* ---- portal.c ---- */

bool portal_new(struct sql_session *session, const char *name, struct statement *statement, struct portal **out,
                struct sql_error *err);
struct portal *portal_find(struct sql_session *session, const char *name);
void portal_free(struct sql_session *session, struct portal *portal);
/* Plans it and sets its shape. With `current`, it first refreshes the view, unless a guard can stand in for that. */
bool portal_plan(struct sql_session *session, struct portal *portal, bool current, struct sql_error *err);
/* As portal_plan with `current`. With *out_is_left_to_read, the plan is known to be current only once txn_snapshot_came_with_read. */
bool portal_plan_to_run(struct sql_session *session, struct portal *portal, bool *out_is_left_to_read,
                        struct sql_error *err);
bool portal_start(struct sql_session *session, struct portal *portal, struct sql_error *err); /* up to its first rows */
void portal_rewind(struct portal *portal);                                                    /* to PORTAL_READY */
/* As portal_add_row, for any number of rows: those that memory has no room for go to a spool. */
bool portal_keep_row(struct sql_session *session, struct portal *portal, const struct value *values,
                     struct sql_error *err);
bool portal_store(struct sql_session *session, struct portal *portal, struct sql_error *err); /* reads all other rows */
void portal_add_row(struct portal *portal, const struct value *values);
/* Moves by one row. portal->row is NULL beyond either end. */
bool portal_step(struct sql_session *session, struct portal *portal, bool forward, struct sql_error *err);
bool portals_store_running(struct sql_session *session, const struct portal *except, bool held_only,
                           struct sql_error *err);
size_t portals_kept_bytes(const struct sql_session *session,
                          bool named); /* of those with a name, or of the unnamed one */
/* Fails if the portal has a name, and the session may not keep it as it is now. */
bool portal_check_kept(struct sql_session *session, struct portal *portal, struct sql_error *err);
void portals_end_transaction(struct sql_session *session, bool committed);
void portals_leave_savepoint(struct sql_session *session, size_t depth, bool rolled_back);

/* ---- utility.c: statements that are no queries ---- */

/* Sets the portal's shape without running it. */
bool utility_describe(struct sql_session *session, struct portal *portal, struct sql_error *err);
/* The value that a SET gives, in the statement's arena; NULL for the default. */
bool utility_setting_text(struct sql_session *session, const PgQuery__VariableSetStmt *node, const char **out,
                          struct sql_error *err);
bool statement_frees_space(const PgQuery__Node *node); /* see data_set_frees_space */
bool utility_must_run_alone(const PgQuery__Node *node);
bool utility_needs_data(const PgQuery__Node *node);
bool statement_takes_snapshot(const PgQuery__Node *node);
PgQuery__Node *utility_inner_query(const PgQuery__Node *node); /* of DECLARE or CREATE TABLE AS; else NULL */
/* Sets the portal's tag, and adds the rows that the statement returns to it. */
bool utility_run(struct sql_session *session, struct portal *portal, struct sql_error *err);
/* Turns a portal of EXECUTE into one of the prepared statement. */
bool utility_resolve_execute(struct sql_session *session, struct portal *portal, struct sql_error *err);
/* A portal without a name for a query inside another statement, with that one's parameters. */
bool utility_inner_portal(struct sql_session *session, const struct portal *outer, PgQuery__Node *query,
                          const char *name, struct portal **out, struct sql_error *err);

/* ---- roles.c ---- */

/* A statement that this does not name needs admin on its database. */
bool privileges_check_utility(struct sql_session *session, const PgQuery__Node *node, struct sql_error *err);
/* CREATE, ALTER and DROP ROLE, GRANT and REVOKE. They are not part of the transaction. */
bool roles_handles(const PgQuery__Node *node);
bool roles_run(struct sql_session *session, struct portal *portal, struct sql_error *err);
/* Around the commit of the rows, for the grants that the policy has (data/access/draft.h). */
bool roles_before_commit(struct sql_session *session, struct sql_error *err);
bool roles_after_commit(struct sql_session *session, struct sql_error *err);

/* ---- copy.c, advisory.c ---- */

bool copy_run(struct sql_session *session, struct portal *portal, struct sql_error *err);

struct advisory_request {
    int64_t number;
    bool pair; /* the number is two integers, which are locks apart from the bigints */
    bool shared, for_transaction, wait;
};
bool advisory_lock(struct sql_session *session, struct advisory_request request, bool *out_granted,
                   struct sql_error *err);
bool advisory_unlock(struct sql_session *session, struct advisory_request request, bool *out_held,
                     struct sql_error *err);
/* Lists the session's locks; `wait` says that one is not granted yet. False past the end. */
bool advisory_at(const struct sql_session *session, size_t index, struct advisory_request *out);
/* The data session that has that lock; NULL if the session's transaction has it. */
const struct data_session *advisory_holder(const struct sql_session *session, size_t index);
bool advisory_confirm(struct sql_session *session, struct sql_error *err); /* before each statement */
size_t advisory_kept_bytes(struct sql_session *session);
void advisory_before_commit(struct sql_session *session);
void advisory_unlock_all(struct sql_session *session);
void advisory_roll_back(struct sql_session *session, uint64_t savepoint); /* of a struct lock_mark */
void advisory_end_transaction(struct sql_session *session);

#endif
