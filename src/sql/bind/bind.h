/* bind.h - from a syntax tree to a logical plan: names, types, casts, and the rules of SQL.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: all results lie in the builder's arena; they point into the schema, but not into the syntax tree.
 * Errors:    false or NULL, with the builder's error filled as PostgreSQL would fill it. */
#ifndef CAIRN_SQL_BIND_BIND_H
#define CAIRN_SQL_BIND_BIND_H

#include "sql/bind/stored/row_expression.h"
#include "sql/plan/plan.h"

struct bound_statement {
    struct query_description description;
    struct plan *plan;
    struct column_list results;
    struct cte **modifying_ctes; /* they run to their end whether they are read or not */
    size_t modifying_cte_count;
    uint32_t *grouped_tables; /* see bind_groups_by_key; an oid may repeat */
    size_t grouped_table_count;
    bool needs_snapshot;         /* even for one key: it must know whether a row that it locks has changed */
    bool compares_xmin;          /* bind_xmin.h */
    bool names_xmin, has_stamps; /* likewise */
    bool may_hold_xmin, checks_ids;
    bool names_slots; /* so far: see lsn_lag.h */

    /* The arrays behind the description. */
    uint32_t *parameter_types;
    int32_t *declared_modifiers; /* of the first parameters, whose types the client has given: a domain, or -1 */
    size_t declared_count;
    struct query_dependency *dependencies;

    /* See current_of.h. The last `results` are row keys, one of each of these tables. */
    const PgQuery__SelectStmt *cursor_select; /* while it is bound */
    uint32_t *keyed_tables;
    struct column_list row_keys;
};

bool bind_statement(struct builder *builder, const PgQuery__Node *node, const struct query_options *options,
                    struct bound_statement *out);
/* Refuses an ordering of xmin, and binds the statement again if it needs stamps or checks (bind_xmin.h). */
bool bind_again_for_xmin(struct builder *builder, const PgQuery__Node *node, const struct query_options *options,
                         struct bound_statement *statement);

/* Whether a view's own query groups by the table's primary key and shows columns that only this key determines. Such a
 * view can't be bound without the key. No files are read, so a view over files may be missed. */
bool bind_groups_by_key(const struct sql_context *context, const struct relation *view, const struct relation *table);

/* A column that is about to get another name. */
struct column_rename {
    uint32_t relation_oid;
    size_t position;
    const char *name; /* NULL: there is none */
};

struct resolve_options {
    struct column_rename rename;
    bool no_files; /* fail rather than look into files */
    bool is_policy;
};

/* The text to store for a query or an expression. It means in every session what the syntax means in this one
 * (src/sql/bind/README.md). The builder must be new. */
bool bind_resolve_query(struct builder *builder, const PgQuery__Node *select, const struct resolve_options *options,
                        const char **out);
bool bind_resolve_expression(struct builder *builder, const PgQuery__Node *node,
                             const struct row_expression_options *options, const char **out);

/* The relation's columns get the ids 0, 1, and so on: the builder must be new. */
struct expr *bind_row_expression(struct builder *builder, const PgQuery__Node *node,
                                 const struct row_expression_options *options, const char **out_name);

bool bind_type_of(struct builder *builder, const PgQuery__TypeName *name, uint32_t *out_type, int32_t *out_typmod);

#endif
