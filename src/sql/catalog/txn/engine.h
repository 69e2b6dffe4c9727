/* engine.h - what the SQL transactions of one shard share, and the callbacks to higher folders.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: session/ makes and frees the engine, which outlives its transactions.
 * Threading: one shard. */
#ifndef CAIRN_SQL_CATALOG_TXN_ENGINE_H
#define CAIRN_SQL_CATALOG_TXN_ENGINE_H

#include "base/arena.h"
#include "base/map.h"
#include "rowset/memory.h"
#include "scalar/value/error.h"
#include "scalar/value/value.h"
#include "sql/catalog/txn/job_views.h"
#include "sql/catalog/txn/stats.h"

#define SQL_DEFAULT_DATABASE "cairn"

struct data;
struct data_session;
struct env_loop;
struct mesh;
struct query_description;
struct relation;
struct schema_view;
struct segment_files;
struct split_source;
struct sql_database;
struct sql_txn;
struct table_statistics;
struct PgQuery__Node;

/* Asks a session to cancel its statement, or to end. */
struct sql_signal {
    uint32_t process_id;
    uint32_t secret;
    bool trusted; /* from SQL, which needs no secret */
    bool terminate;
};

struct sql_engine_options {
    struct env_loop *loop;
    struct data *data;
    struct blob_service *files;
    struct outside_client *outside;
    job_lister *list_jobs;
    struct column_cache *column_cache;   /* the node's */
    struct segment_files *segment_files; /* likewise */
    size_t column_cache_bytes;           /* a shard's share of it, which sizes what the shard makes */
    uint64_t column_files_bytes;
    struct mesh *mesh;
    struct query_budget *budget; /* may be NULL */
    uint16_t shard, shard_count;
    size_t clients_max; /* of the node, for the setting max_connections */
    /* Adds the job of a continuous view to the open transaction. */
    enum status (*start_view)(struct data_session *session, const char *database, uint32_t oid, const char *name,
                              uint64_t *out_job, struct error *err);
    enum status (*start_subscription)(struct data_session *session, const char *database, uint32_t oid,
                                      const char *name, uint64_t *out_job, struct error *err); /* likewise */
    /* Brings the wanted values of a CQL table's stored row, among which are its marker and its expiry, to a moment.
     * Returns false if the row has expired. *out_until_s is when the result changes next, or 0. */
    bool (*cql_row_at)(const struct relation *table, const bool *wanted, struct value *row, int64_t now_s,
                       struct arena *arena, int64_t *out_until_s);
    /* The rule for the items of a DynamoDB table; it passes any other table's rows. Fails with 23514. May be NULL. */
    bool (*check_item)(struct sql_txn *txn, const struct relation *table, const struct value *row,
                       struct arena *scratch, struct sql_error *err);
    const char *password_dir;  /* holds the files that subscriptions may name; NULL or empty: none */
    const char *extension_dir; /* holds the files of extensions; NULL or empty: none */
    void (*broadcast)(void *ctx, const struct sql_signal *signal); /* calls sql_engine_signal on the node's shards */
    void *ctx;
};

/* A query that runs inside another statement, one level higher on the transaction's stack of statements. */
struct inner_query;

/* The only way in which a folder of sql/ calls a higher one. session/callbacks.c fills it. */
struct sql_callbacks {
    /* storage/ */
    bool (*report_duplicate)(struct sql_txn *txn, struct bytes key, struct sql_error *err); /* returns false */
    struct table_statistics (*statistics)(struct sql_txn *txn, const struct relation *relation);
    void (*free_statistics)(struct sql_database *database);

    /* files/ and continuous/. NULL if there is no source of that name. */
    const struct split_source *(*source_named)(struct bytes name);

    /* distribute/; see exec/distribution.h */
    const struct distribution *distribution;

    /* ddl/. For an object that was just decoded, in a view that no statement uses yet. */
    bool (*resolve_old_object)(struct sql_txn *txn, struct schema_view *view, struct relation *object,
                               struct sql_error *err);

    /* session/. These need a transaction that belongs to a session. */
    bool (*commit)(struct sql_txn *txn, struct sql_error *err);                  /* ends it, also on failure */
    bool (*restart)(struct sql_txn *txn, struct sql_error *err);                 /* see sql_txn_restart */
    bool (*namespace_in_use)(struct sql_txn *txn, uint32_t temporary_namespace); /* by a session of this shard */
    /* Plans a part of the running statement, with that one's parameters, or else stored text. */
    bool (*inner_open)(struct sql_txn *txn, struct PgQuery__Node *part, const char *text, struct inner_query **out,
                       const struct query_description **out_description, struct sql_error *err);
    bool (*inner_start)(struct inner_query *query, struct sql_error *err);
    bool (*inner_next)(struct inner_query *query, const struct value **out_row, struct sql_error *err); /* NULL: end */
    void (*inner_close)(struct inner_query *query);
    /* Runs statements inside the running one, and discards their rows. */
    bool (*run_script)(struct sql_txn *txn, struct bytes text, struct sql_error *err);

    /* session/. Makes the partition of a table with partition_every that holds this key, if it can in another transaction. */
    bool (*make_partition)(struct sql_txn *txn, uint32_t parent_oid, int64_t key_us, struct sql_error *err);

    /* session/. Starts to remove the counts of what was dropped (usage.h). It does not block. */
    void (*sweep_usage)(struct sql_engine *engine);
    /* session/. Takes a question of locks/recall.c to all shards, and appends their answers. False if one was passed, as it is
     * down or has stayed silent. */
    bool (*recall)(struct sql_engine *engine, struct bytes question, struct buf *out);
};

struct sql_engine {
    struct sql_engine_options options;
    struct env *env;
    const struct sql_callbacks *callbacks;
    struct query_service *service;
    struct session_registry *registry; /* session/'s own */
    struct map databases;              /* by oid */
    struct heavy_pool *heavy;
    struct column_cache *column_cache; /* the shard's part */
    struct segment_store *segment_store;
    uint64_t last_row_id;
    uint32_t row_id_suffix; /* random: sets this shard's hidden row keys apart from those of others */
    struct sql_stats stats;
    struct usage *usage;
    struct buf kept_rows; /* schema_lease.c's */
    uint64_t kept_rows_ns;
    uint16_t rows_passed[64]; /* exec/lock.c's, by the oid of a table */
};

uint64_t engine_node_id(const struct sql_engine *engine);

#endif
