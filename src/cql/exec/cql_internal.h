/* cql_internal.h - the engine, and the files that run requests.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_CQL_EXEC_CQL_INTERNAL_H
#define CAIRN_CQL_EXEC_CQL_INTERNAL_H

#include "cql/exec/cql_catalog.h"
#include "cql/exec/cql_engine.h"
#include "cql/exec/cql_nodes.h"
#include "cql/plan/cql_plan.h"
#include "cql/value/cql_history.h"
#include "sql/catalog/catalog.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/session/background/row_expiry.h"
#include "sql/session/embedded.h"
#include "sql/storage/table.h"

struct cql_engine {
    struct cql_engine_options options;
    struct env *env;
    struct embedded_pool sessions;
    bool closed;
    int64_t clock_us; /* what now() gave last */

    struct map prepared; /* by the first bytes of the id */
    struct list prepared_list;
    struct schema_view *prepared_view; /* that their plans are bound to */

    struct arena system_arena;
    struct cql_table *system_tables; /* made at their first use */

    struct list host_names;          /* for cql_list_nodes */
    struct row_expiry expiry, purge; /* of rows that have expired, and of those that hold only tombstones */
    struct env_timer event_timer;
    bool watching; /* event_timer or its fiber runs */
    struct schema_view *announced_view;
    struct buf announced_nodes;
};

/* A bound statement with its values. */
struct cql_call {
    const struct cql_statement *statement;
    const struct bytes *arguments;
    const struct term *batch_timestamp; /* or NULL */
};

/* ---- cql_request.c. All that follows blocks, unless it says otherwise. ---- */

void cql_forget_prepared(struct cql_engine *engine);          /* does not block */
void cql_warn(struct cql_request *request, const char *text); /* once, before the result is put; does not block */
struct scope cql_scope(struct cql_request *request, const struct bytes *arguments);
bool cql_check_privileges(struct cql_request *request, const struct cql_table *table, unsigned privileges);
bool cql_require_keyspace(struct cql_request *request, const char *name, const struct cql_keyspace **out);
bool cql_require_table(struct cql_request *request, const char *keyspace, const char *name,
                       const struct cql_table **out);

/* ---- cql_select.c, cql_modify.c, cql_ddl.c, cql_describe.c ---- */

bool cql_select(struct cql_request *request, struct cql_call call);
bool cql_modify(struct cql_request *request, const struct cql_call *calls, size_t count, bool batch);
bool cql_define(struct cql_request *request, const struct cql_statement *statement, const char *keyspace);
bool cql_describe(struct cql_request *request, const struct cql_statement *statement, const char *keyspace);
/* What follows the kind of a result or an event. `name` is NULL for a keyspace. */
void cql_put_schema_change(const char *change, const char *target, const char *keyspace, const char *name,
                           struct buf *out); /* does not block */

/* ---- cql_row.c: stored rows ---- */

struct cql_row {
    struct cql_cell *cells;
    bool marked; /* INSERT has made it, so it lives without any cell beside the key */
    int64_t marker_expiry;
};

/* The expiry of a row that holds only tombstones: when the last was written, less this. So it is past by any clock. */
#define CQL_TOMBSTONE_OFFSET_S (INT64_C(1) << 40)

/* Leaves out what has expired. `stored` is NULL for a row that is absent. None of these three blocks. */
struct cql_row cql_row_read(struct arena *arena, const struct cql_table *table, const struct value *stored,
                            int64_t now);
bool cql_row_is_live(const struct cql_table *table, const struct cql_row *row);
int64_t cql_row_timestamp(const struct cql_table *table, const struct cql_row *row); /* the newest in it */
/* Fails if a part of the row seems to have expired, but this node's clock has been outvoted. Another node can tell. */
bool cql_check_clock(struct cql_request *request, const struct cql_table *table, const struct value *stored,
                     int64_t now);
/* Completes the options, which may name an index; `index_key` is then the key to look for. */
bool cql_open_scan(struct cql_request *request, const struct cql_table *table, struct cql_spans spans,
                   struct table_scan_options options, struct bytes index_key, struct table_scan **out);
/* Locks the rows at these positions, present or absent. Those that are absent get no values. All lies in the arena. */
bool cql_lock_positions(struct cql_request *request, const struct cql_table *table, const struct bytes *positions,
                        size_t count, enum row_lock_mode mode, struct arena *arena, struct table_row *out);
/* Inserts, updates or deletes: `old` has no values if the row is absent, and `values` is NULL if it is to be. */
bool cql_replace_row(struct table_writer *writer, const struct table_row *old, struct value *values,
                     struct sql_error *err);

/* ---- cql_search.c ---- */

/* Replaces the one span of a statement that searches an index by those of the rows that may match, unless they are too many. */
bool cql_search_index(struct cql_request *request, const struct cql_statement *statement,
                      const struct operand *operands, struct cql_spans *spans);

/* ---- cql_view_rows.c: the materialized views of one table. NULL stands for none. ---- */

struct cql_views;
bool cql_views_open(struct cql_request *request, const struct cql_table *base, struct cql_views **out);
/* For each locked row of the base that is replaced; either may be NULL. Flush before a row is noted again, and at the end. */
bool cql_views_note(struct cql_views *views, const struct value *old_values, const struct value *new_values);
bool cql_views_flush(struct cql_views *views);
void cql_views_close(struct cql_views *views); /* also if opening has failed */
/* Of a view that the transaction has created, with the base table locked. */
bool cql_fill_view(struct cql_request *request, const struct cql_table *base, const struct cql_view *view);

/* ---- cql_change.c; pure ---- */

enum cql_time_source {
    TIME_OF_SERVER, /* it is raised above the timestamp of what it replaces */
    TIME_OF_DRIVER, /* likewise, unless it is so little older that the write may be a late repetition */
    TIME_CHOSEN,    /* by the application; it is never raised */
};

/* The timestamp of a statement. */
struct cql_time {
    int64_t timestamp;
    enum cql_time_source source;
};
bool cql_timestamp_over(struct cql_time time, int64_t replaced, int64_t *out, struct sql_error *err);

struct evaluated_change {
    const struct change *change;
    size_t column;
    struct bytes key, value;
};

/* What a statement does to each row that it names. */
struct cql_effect {
    struct evaluated_change *changes;
    size_t change_count;
    struct cql_time time;
    int64_t expiry;
    bool inserts, deletes; /* the row itself, unless it is the static one */
};
typedef const struct cql_effect *cql_effect_pointer;

struct cql_row_change {
    const struct cql_table *table;
    const struct value *stored; /* NULL if the row is absent */
    struct bytes position;      /* this and the key's values are needed only then */
    const struct bytes *key;
    cql_effect_pointer *effects;
    size_t effect_count;
    int64_t covered; /* the timestamp of an earlier deletion of a range with the row in it, or CQL_NO_TIMESTAMP */
    int64_t deleted; /* the same, of a deletion by this request */
    int64_t now;     /* 0: nothing counts as expired */
};
/* Gives the row's new stored values, or NULL if nothing of it has to be kept. */
bool cql_change_row(struct sql_context *context, const struct cql_row_change *change, struct value **out);

/* ---- cql_ranges.c: the deleted ranges of partitions. All lies in the request's arena. ---- */

struct cql_deleted_range {
    struct bytes low, high; /* as in a span */
    struct cql_stamp stamp;
};

struct cql_partition {
    const struct cql_table *table;
    struct bytes position;
    bool deletes; /* the request deletes a range of it */
    struct table_row head;
    struct cql_stamp newest;       /* of its deleted ranges */
    struct cql_deleted_range next; /* the last that cql_find_deletion has read; its `high` is null before the first */
};

/* They are of one table, in the order of their positions. */
bool cql_lock_partitions(struct cql_request *request, struct cql_partition *partitions, size_t count);
/* The timestamp of the deleted range that holds the position, or CQL_NO_TIMESTAMP. Ask for rising positions. */
bool cql_find_deletion(struct cql_request *request, struct cql_partition *partition, struct bytes position,
                       int64_t *out);
/* Records the deletion of a span. `newest_row` is the newest timestamp in its rows. Gives the deletion's timestamp. */
bool cql_record_deletion(struct cql_request *request, struct table_writer *writer, struct cql_partition *partition,
                         struct cql_span span, struct cql_time time, int64_t newest_row, int64_t *out_timestamp);
bool cql_store_partition(struct cql_request *request, struct table_writer *writer,
                         const struct cql_partition *partition); /* after its last deletion */

/* ---- cql_replication.c; only cql_follow_factors blocks ---- */

bool cql_is_at_one(const struct cql_message *message);
bool cql_needs_majority(const struct cql_message *message, const struct cql_statement *statement);
bool cql_needs_all_replicas(struct cql_request *request, const struct cql_table *table); /* to write to the table */
bool cql_reach_all_replicas(struct cql_request *request);                                /* once the rows are locked */
void cql_warn_of_factor(struct cql_request *request, int64_t factor);                    /* if it can't be reached */
/* Gives the keyspaces their replicas. They are lowered only if a keyspace has just given up the factor that raised them. */
void cql_follow_factors(struct cql_engine *engine, int64_t former_factor);
void cql_watch_factors(struct cql_engine *engine); /* does so from time to time */

/* ---- cql_system.c; none blocks but cql_system_rows ---- */

/* Drivers read its tables from Cassandra 4 on. They are empty, and no listing has them. */
#define CQL_VIRTUAL_SCHEMA "system_virtual_schema"
#define CQL_CLUSTER_NAME   "Cairn"

extern const struct cql_keyspace cql_system_keyspaces[2];
bool cql_is_system_keyspace(const char *name);
const struct cql_table *cql_system_tables(struct cql_engine *engine); /* the last one has no name */
const struct cql_table *cql_system_table(struct cql_engine *engine, const char *keyspace, const char *name);
/* column_count cells for each row. */
bool cql_system_rows(struct cql_request *request, const struct cql_table *table, struct cql_cell **out,
                     size_t *out_count);

/* ---- cql_background.c; only the first blocks ---- */

bool cql_refresh(void *txn, struct sql_error *err); /* a body for embedded_run that only refreshes the view */
void cql_background_start(struct cql_engine *engine);

#endif
