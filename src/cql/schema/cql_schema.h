/* cql_schema.h - keyspaces and tables, and how they lie in SQL's catalog.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   keyspace k is the schema k, with an empty table "$keyspace" whose comment is the keyspace's definition in CQL.
 *            Table t is the table "t$rows", whose comment is likewise, and the view t. src/cql/README.md has the rows.
 * Threading: pure. */
#ifndef CAIRN_CQL_SCHEMA_CQL_SCHEMA_H
#define CAIRN_CQL_SCHEMA_CQL_SCHEMA_H

#include "cql/syntax/cql_syntax.h"
#include "cql/value/cql_analyzer.h"
#include "sql/catalog/names/cql_names.h"
#include "sql/catalog/schema.h"

enum { CQL_OBJECT_NAME_MAX = 48, CQL_COLUMNS_MAX = 1500, CQL_VIEWS_MAX = 100, CQL_TTL_MAX = 630720000 };
/* Up to this replication factor a write at QUORUM reaches all of Cassandra's replicas, so applications count on reading it at ONE. */
enum { CQL_FACTOR_OF_QUORUM = 2 };

struct cql_keyspace {
    const char *name;
    struct cql_options options;
    const struct cql_type **types; /* each after those that it uses */
    size_t type_count;
    const struct relation *relation;
};

struct cql_column {
    const char *name;
    const struct cql_type *type;
    bool is_static, descending;
};

struct cql_index {
    const char *name;
    size_t column;
    enum cql_index_target target;
    const struct index *stored;
    enum { INDEX_PLAIN, INDEX_SAI, INDEX_SASI } kind; /* the rest is for the last two */
    const char *class_name;
    struct cql_option options;
    struct cql_analyzer analyzer;
    bool finds_substrings; /* SASI's mode CONTAINS */
};

/* A materialized view, as its base table has it. Its rows are in a table of the same name. */
struct cql_view {
    const char *name;
    size_t *selected; /* columns of the base; none: all, also those that are added */
    size_t selected_count;
    const struct predicate *where; /* bound */
    size_t where_count;
};

struct system_rows;

struct cql_table {
    const char *keyspace, *name;
    struct cql_column *columns; /* the partition key, the clustering columns, and the others as they were added */
    size_t column_count;
    size_t partition_count, key_count; /* the second includes the first */
    struct cql_index *indexes;
    size_t index_count;
    struct cql_view *views;
    size_t view_count;
    const char *base; /* if it is a materialized view, the name of its base table; else NULL */
    struct cql_options options;
    int64_t default_ttl, grace_s; /* the options default_time_to_live and gc_grace_seconds */
    bool has_static, has_counters;
    const struct relation *relation;           /* NULL for a system table */
    void (*produce)(struct system_rows *rows); /* of a system table; NULL if it is empty */
};

/* ---- from syntax (cql_schema.c); pure ---- */

bool cql_resolve_type(struct sql_context *context, const struct cql_keyspace *keyspace,
                      const struct type_syntax *syntax, const struct cql_type **out);
int cql_find_type(const struct cql_keyspace *keyspace, const char *name); /* its position, or -1 */
/* A user type with the fields of `old`, which may be NULL, and those of the statement. */
bool cql_define_type(struct sql_context *context, const struct cql_keyspace *keyspace, const struct cql_type *old,
                     const struct cql_statement *statement, const struct cql_type **out);
bool cql_define_table(struct sql_context *context, const struct cql_keyspace *keyspace,
                      const struct cql_statement *statement, struct cql_table *out);
bool cql_add_column(struct sql_context *context, const struct cql_keyspace *keyspace, struct cql_table *table,
                    const struct column_syntax *syntax);
bool cql_define_index(struct sql_context *context, const struct cql_table *table, const struct cql_statement *statement,
                      struct cql_index *out);

bool cql_check_key_column(struct sql_context *context, const struct cql_column *column);
bool cql_set_clustering_order(struct sql_context *context, const struct cql_statement *statement,
                              struct cql_table *table);

int cql_find_column(const struct cql_table *table, const char *name); /* its position, or -1 */
bool cql_require_column(const struct cql_table *table, const char *name, size_t *out, struct sql_error *err);
/* The columns as SELECT * gives them: the key, the static ones by name, the others by name. */
size_t *cql_column_order(struct arena *arena, const struct cql_table *table);
extern const char *const cql_index_target_words[4]; /* by enum cql_index_target */
const char *cql_index_target_text(struct arena *arena, const struct cql_table *table, const struct cql_index *index);

/* ---- cql_custom_index.c; pure ---- */

/* Completes an index that has its column and target. */
bool cql_define_custom_index(struct sql_context *context, const struct cql_column *column,
                             const struct definition_syntax *syntax, struct cql_index *index);

/* ---- options (cql_options.c); pure ---- */

#define CQL_DATA_CENTER "datacenter1" /* stands for the whole cluster */
static inline bool cql_names_region(const char *replication_key)
{
    return strcmp(replication_key, "class") != 0 && strcmp(replication_key, "replication_factor") != 0 &&
           strcmp(replication_key, CQL_DATA_CENTER) != 0;
}

const struct cql_option *cql_find_option(const struct cql_option *options, size_t count, const char *name);
struct cql_options cql_merge_options(struct arena *arena, struct cql_options old, struct cql_options changes);
/* Also gives the classes their full names. *out_replicas is how many replicas the options ask for. */
bool cql_check_keyspace_options(struct sql_context *context, const char *keyspace, struct cql_options *options,
                                int64_t *out_replicas);
int64_t cql_replication_factor(const struct cql_keyspace *keyspace);                /* 0 if it has none */
bool cql_check_table_options(struct sql_context *context, struct cql_table *table); /* and sets its fields by them */

#endif
