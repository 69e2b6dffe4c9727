/* cql_internal.h - the server, a request, and the files that run requests.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_CQL_CQL_INTERNAL_H
#define CAIRN_WIRE_CQL_CQL_INTERNAL_H

#include "query/catalog/catalog.h"
#include "query/catalog/privileges.h"
#include "query/session/embedded.h"
#include "query/session/row_expiry.h"
#include "query/storage/table.h"
#include "wire/cql/cql_frame.h"
#include "wire/cql/cql_nodes.h"
#include "wire/cql/cql_server.h"

enum { CQL_REQUEST_MEMORY_MAX = 256 << 20 };

struct cql_server {
    struct cql_server_options options;
    struct env *env;
    struct embedded_pool sessions;
    struct list connections;
    bool closed;
    int64_t clock_us; /* what now() gave last */

    struct map prepared;      /* by the first bytes of the id */
    struct list prepared_use; /* the least recently used first */
    size_t prepared_bytes;
    struct schema_view *prepared_view; /* that their plans are bound to */

    struct arena system_arena;
    struct cql_table *system_tables; /* made at their first use */

    struct list host_names; /* for cql_list_nodes */
    struct row_expiry expiry;
    struct env_timer event_timer;
    bool watching; /* event_timer or its fiber runs */
    struct schema_view *announced_view;
    struct buf announced_nodes;
};

struct cql_request {
    struct cql_server *server;
    struct principal principal;
    char keyspace[CQL_OBJECT_NAME_MAX + 1]; /* of the connection; USE changes it */
    struct cql_message message;
    struct arena arena;
    struct buf output;
    struct sql_txn *txn;
    struct sql_context context; /* has `arena` */
    enum cql_write write;
    struct buf plans; /* the prepared plans that it holds */
};

/* A bound statement with its values. */
struct cql_call {
    const struct cql_statement *statement;
    const struct bytes *arguments;
};

/* ---- cql_server.c ---- */

/* Sends the frame to the connections that have registered for the event. With no frame it only says if there are any. */
bool cql_send_event(struct cql_server *server, enum cql_event event, struct bytes frame);

/* ---- cql_request.c. All that follows blocks, unless it says otherwise. ---- */

/* QUERY, PREPARE, EXECUTE and BATCH: leaves the result in `output`, after its header. */
bool cql_run_request(struct cql_request *request, struct sql_error *err);
void cql_forget_prepared(struct cql_server *server);          /* does not block */
void cql_warn(struct cql_request *request, const char *text); /* once, before the result is put; does not block */
struct scope cql_scope(struct cql_request *request, const struct bytes *arguments);
bool cql_check_privileges(struct cql_request *request, const struct cql_table *table, unsigned privileges);
bool cql_require_keyspace(struct cql_request *request, const char *name, const struct cql_keyspace **out);
bool cql_require_table(struct cql_request *request, const char *keyspace, const char *name,
                       const struct cql_table **out);

/* ---- cql_select.c, cql_modify.c, cql_ddl.c ---- */

bool cql_select(struct cql_request *request, struct cql_call call);
bool cql_modify(struct cql_request *request, const struct cql_call *calls, size_t count, bool batch);
bool cql_define(struct cql_request *request, const struct cql_statement *statement, const char *keyspace);

/* ---- cql_row.c: stored rows ---- */

struct cql_row {
    struct cql_cell *cells;
    bool marked; /* INSERT has made it, so it lives without any cell beside the key */
    int64_t marker_expiry;
};

/* Leaves out what has expired. `stored` is NULL for a row that is absent. Neither of these three blocks. */
struct cql_row cql_row_read(struct arena *arena, const struct cql_table *table, const struct value *stored,
                            int64_t now);
bool cql_row_is_live(const struct cql_table *table, const struct cql_row *row);
struct value *cql_row_store(struct arena *arena, const struct cql_table *table, struct bytes position,
                            const struct cql_row *row);
/* Fails if a part of the row seems to have expired, but this node's clock has been outvoted. Another node can tell. */
bool cql_check_clock(struct cql_request *request, const struct cql_table *table, const struct value *stored,
                     int64_t now);
/* Completes the options, which may name an index; `index_key` is then the key to look for. */
bool cql_open_scan(struct cql_request *request, const struct cql_table *table, struct cql_spans spans,
                   struct table_scan_options options, struct bytes index_key, struct table_scan **out);

/* ---- cql_change.c ---- */

struct evaluated_change {
    const struct change *change;
    struct bytes key, value;
    int64_t expiry;
};
/* Applies all changes that a statement or a batch makes to the static columns, or to the others. Does not block. */
bool cql_apply_changes(struct sql_context *context, const struct cql_table *table,
                       const struct evaluated_change *changes, size_t count, bool to_static, struct cql_row *row);

/* ---- cql_system.c; none blocks but cql_system_rows ---- */

bool cql_is_system_keyspace(const char *name);
const struct cql_table *cql_system_table(struct cql_server *server, const char *keyspace, const char *name);
/* column_count cells for each row. */
bool cql_system_rows(struct cql_request *request, const struct cql_table *table, struct cql_cell **out,
                     size_t *out_count);

/* ---- cql_background.c; none blocks ---- */

void cql_background_start(struct cql_server *server);
void cql_watch_for_events(struct cql_server *server); /* a connection has registered */

#endif
