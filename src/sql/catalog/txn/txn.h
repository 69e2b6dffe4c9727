/* txn.h - a SQL transaction: what every folder below session/ works with.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   holds the data transaction, the names that its statements see, and the stack of statements that run in it.
 *            It knows nothing of clients, portals or transaction blocks. One struct serves transaction after transaction.
 * Ownership: a session has one. A worker of a distributed query has none: see runtime.h.
 * Threading: one shard. Calls that take `err` may block the fiber. */
#ifndef CAIRN_SQL_CATALOG_TXN_TXN_H
#define CAIRN_SQL_CATALOG_TXN_TXN_H

#include "base/buf_array.h"
#include "data/access/access.h"
#include "data/query_budget.h"
#include "data/txn/retry.h"
#include "scalar/value/error_class.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/settings/sql_settings.h"
#include "sql/catalog/txn/engine.h"
#include "sql/catalog/txn/runtime.h"

enum { COMMAND_TAG_BYTES = 64, STATEMENT_DEPTH_MAX = 1000 };

/* Whom DDL keeps away from the tables that it changes. The first and the last differ only with cairn.locks = postgresql. */
enum ddl_reach {
    DDL_STOPS_LOCKERS, /* and writers: EXCLUSIVE */
    DDL_STOPS_WRITERS, /* SHARE ROW EXCLUSIVE */
    DDL_STOPS_READERS, /* and all others: ACCESS EXCLUSIVE */
};

/* One statement on the transaction's stack. The client's is at the bottom, and one that it runs lies above it. */
struct sql_run {
    struct sql_run *outer;
    unsigned depth;
    struct portal *portal; /* session/'s own: that of a utility statement while it runs; else NULL */
    bool alone;            /* it is all of its transaction, and commits when it ends */
    bool is_query;         /* not a utility statement, such as DO */
    bool fresh;            /* the view was refreshed since it arrived */
    bool stale;            /* it failed because the view was out of date */
    bool conflicted;       /* it failed for a conflict that another attempt may not meet */
    bool overtaken;        /* it failed as a row or a table that it has locked was newer than what it knew */
    bool writes;           /* it changes or locks rows, or checks the constraints of those that were changed */
    bool irrevocable;      /* the client has seen or sent rows, or a part is committed: it can't be run again */
    bool read_latest;      /* it reads one key, so it needs no snapshot */
    hlc_t read_at;         /* … and this is when it has read that key */
    bool repeatable;       /* it is in its first attempt, and another would follow a conflict */
    bool may_give_way;     /* see relation_lock_missed */
    bool gave_way;
    bool shares_snapshot; /* with the statement that it runs inside */
    bool switched_view;   /* it has failed with the definitions of its first choice (session/definitions.h) */
    bool lost_worker;     /* of the client's statement: it sends no more tasks (distribute/repeat.c) */
    bool is_concurrent;   /* DDL with CONCURRENTLY, behind which writers must not queue for long */
    enum ddl_reach ddl_reach;
};

/* What the innermost scope of effective_role.h allows. */
struct role_rules {
    bool is_lent;          /* an owner's role is in effect, and SET ROLE can't change it */
    bool is_restricted;    /* nothing may outlast the scope */
    bool refuses_deferred; /* … not even a deferred trigger */
    bool maintains; /* the statement works on objects as a whole, so the code that they hold runs as their owners */
    const struct relation *refreshed_view; /* the materialized view whose query is running; or NULL */
};

struct sql_identity {
    struct principal login; /* or the principal of a job */
    bool is_client;         /* a client has logged in, perhaps with a node's certificate */
    struct client_origin origin;
    struct role_rules rules;
};

/* See transaction_ids.h. */
struct txn_ids {
    uint64_t own; /* 0: it has not asked for one */
    struct id_keeper *keeper;
    struct buf snapshot; /* the last that it has asked for */
    hlc_t snapshot_time;
};

struct sql_txn {
    struct sql_runtime runtime; /* the part that plans run in */
    struct sql_engine *engine;
    struct sql_session *session; /* opaque below session/; NULL for the node's own readers */
    uint32_t process_id;         /* the session's; 0 if it has no client */
    struct sql_database *database;
    struct sql_settings *settings; /* the owner's */
    void (*notice)(struct sql_txn *txn, const char *severity, const struct sql_error *notice);

    struct data_session *data;
    struct data_session *side;    /* for what lies outside the transaction: the catalog, sequences, statistics */
    struct data_session *waiting; /* that of an advisory lock, while it is waited for */
    struct error data_error;
    bool abandoned;
    bool schema_checked; /* the view was found current at some time in the transaction */
    bool historic;       /* cairn.as_of */
    bool preparing;      /* a statement is being bound and planned, so the snapshot may be that of an earlier one */

    struct sql_identity identity;
    struct sql_names names;
    struct catalog_session catalog;
    struct storage_session *storage;  /* storage/'s own */
    struct routine_session *routines; /* procedure/'s own; NULL until a routine runs */
    struct buf sequences;             /* see sequence.c */
    uint32_t last_sequence;
    uint32_t creating_extension;          /* the oid of the one whose script is running, or 0 */
    unsigned open_handlers;               /* blocks of any running routine that would catch an error */
    const struct relation *computed_view; /* the continuous view that may call functions now; or NULL */
    struct touched_objects *touched;      /* by the running DDL, if event triggers want to know; or NULL */
    struct index_wishes *wishes;          /* where the planner notes them (plan/index_wishes.h); or NULL */
    struct txn_ids ids;

    struct sql_run *run; /* the top of the stack */
    struct sql_run bottom;
    struct arena arena; /* of the client's statement */
    struct sql_context context;
    struct error_texts *error_texts; /* see error_texts.h; or NULL */
};

/* The caller sets `notice`, and `storage` (storage_session_new), which it frees again before sql_txn_free. */
struct sql_txn *sql_txn_new(struct sql_engine *engine, struct sql_settings *settings, const struct sql_hooks *hooks);
void sql_txn_free(struct sql_txn *txn);
/* Sets the login. It may do nothing until privileges_connect has passed, unless the principal is the node. */
void sql_txn_set_principal(struct sql_txn *txn, struct principal principal);
void sql_txn_cancel(struct sql_txn *txn);  /* what waits now fails with 57014 */
void sql_txn_abandon(struct sql_txn *txn); /* and so does all that follows */

/* ---- the stack of statements ---- */

/* `run` is the caller's until it is popped. Too deep a stack is error 54001. */
bool sql_txn_push(struct sql_txn *txn, struct sql_run *run, struct sql_error *err);
/* What decides whether a statement is run again passes to the statement below it. */
void sql_txn_pop(struct sql_txn *txn, struct sql_run *run);

bool sql_txn_check_writable(struct sql_txn *txn, const char *command, struct sql_error *err);
bool sql_txn_check_attached(struct sql_txn *txn, struct sql_error *err); /* 57P03: see session/detached.h */
bool sql_txn_check_alone(struct sql_txn *txn, const char *command, struct sql_error *err);
/* Commits what a statement has done so far, and begins its next transaction. Only for one that runs alone. */
bool sql_txn_restart(struct sql_txn *txn, struct sql_error *err);

/* retry_again for a statement. `err` keeps the statement's error, unless the pause was cut short. */
bool sql_txn_retry(struct sql_txn *txn, struct retry *retry, enum retry_cause cause, struct sql_error *err);
/* For a step that does no harm if it is done twice, so that an unknown outcome counts as a conflict. */
enum retry_cause idempotent_retry_cause(const struct sql_error *err);

/* ---- errors and notices ---- */

/* True for ST_OK. Otherwise turns the status and txn->data_error into a SQL error. */
bool sql_txn_ok(struct sql_txn *txn, enum status st, struct sql_error *err);
/* The same without a transaction, and so without what only that can say. */
bool sql_data_ok(struct data_session *session, enum status st, const struct error *cause, struct sql_error *err);
bool sql_txn_stale(struct sql_txn *txn, struct sql_error *err); /* fails, asking for another attempt */
void sql_txn_notice(struct sql_txn *txn, const char *severity, const char *sqlstate, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* ---- what statements and functions ask ---- */

/* The members of struct sql_hooks that need no schema. */
bool sql_txn_keep_going(struct sql_context *context);
void sql_txn_random(struct sql_context *context, void *out, size_t size);
int64_t sql_txn_context_clock_us(struct sql_context *context);

/* What SQL functions see: time zone, transaction time, and so on. */
static inline struct sql_context *sql_txn_context(struct sql_txn *txn) { return &txn->context; }
/* A copy of it, with this arena and error. */
struct sql_context sql_txn_local_context(const struct sql_txn *txn, struct arena *arena, struct sql_error *err);

static inline const struct sql_settings *sql_txn_settings(const struct sql_txn *txn) { return txn->settings; }
static inline const struct query_settings *sql_txn_query_settings(const struct sql_txn *txn)
{
    return &txn->settings->query;
}
static inline struct query_budget *sql_txn_budget(struct sql_txn *txn) { return runtime_budget(&txn->runtime); }
static inline struct data_session *sql_txn_data(struct sql_txn *txn) { return txn->data; }
static inline const char *sql_txn_user(const struct sql_txn *txn) { return txn->names.user; }
static inline const char *sql_txn_database(const struct sql_txn *txn) { return txn->names.database_name; }
size_t sql_txn_node_count(struct sql_txn *txn); /* that are up */

/* Called for each batch of rows. Lets the event loop run if the fiber has used its time, and fails if the statement
 * was cancelled or timed out. */
bool sql_txn_poll(struct sql_txn *txn, struct sql_error *err);

int64_t sql_txn_clock_us(const struct sql_txn *txn); /* now, as a timestamp */
uint64_t sql_txn_clock_ns(struct sql_txn *txn);      /* monotonic, read afresh: for EXPLAIN ANALYZE */

bool sql_txn_set_frees_space(struct sql_txn *txn, bool frees); /* data_set_frees_space, for both of its sessions */

#endif
