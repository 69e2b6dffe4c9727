/* blocking.h - which sessions wait for which, on all nodes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   partitions' leaders know which transactions wait for which, and shards know whose transactions these are.
 * Threading: those that can fail need the session's fiber; the others run anywhere on its shard. */
#ifndef CAIRN_SQL_SESSION_LOCKS_BLOCKING_H
#define CAIRN_SQL_SESSION_LOCKS_BLOCKING_H

#include "base/status.h"
#include "scalar/func/func.h"

struct data_session;
struct map;
struct sql_engine;
struct sql_session;
struct wait_graph;

struct kept_locks {
    struct arena arena;
    struct buf list; /* struct data_lock_info */
};

/* Blocks. Adds the locks of the session's project. After an error, it has some of them. */
enum status blocking_read_locks(struct data_session *session, struct kept_locks *out, struct error *err);
void kept_locks_deinit(struct kept_locks *locks);

/* The graph of one project. It begins with the shards' answers to ASK_TRANSACTIONS, and needs edges only if it has a waiter. */
struct wait_graph *wait_graph_new(struct bytes transactions);
bool wait_graph_has_waiter(const struct wait_graph *graph);
enum status wait_graph_read_edges(struct wait_graph *graph, struct data_session *session,
                                  struct error *err); /* blocks */
/* As pg_blocking_pids. */
bool wait_graph_blockers(const struct wait_graph *graph, int64_t process_id, struct sql_context *context,
                         struct value *out);
void wait_graph_free(struct wait_graph *graph); /* NULL is fine */

const char *blocking_wait_event(const struct sql_session *session);                 /* NULL: it is in no lock's queue */
void blocking_put_transactions(const struct sql_session *session, struct buf *out); /* answers ASK_TRANSACTIONS */
/* The same for a request of another protocol, as backends_each_session calls it. `out` is a struct buf. */
void blocking_put_foreign_transaction(void *out, uint32_t process_id, const struct data_session *data);

/* Maps each transaction that has asked for a lock to the process id of its session, on all nodes that answer. Any fiber. */
void blocking_find_sessions(struct sql_engine *engine, struct map *out);

bool blocking_pids(struct call *call, const struct value *arguments, struct value *out); /* pg_blocking_pids */
/* Calls `each` for every session's transaction that has asked for a lock, as granted; and as not granted for the transaction
 * that a session waits for, unless it waits for an advisory lock. */
bool blocking_each_transaction_lock(struct sql_session *session,
                                    void (*each)(void *ctx, uint32_t database, uint32_t process_id,
                                                 uint64_t transaction, bool granted),
                                    void *ctx, struct sql_error *err);

#endif
