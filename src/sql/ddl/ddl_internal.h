/* ddl_internal.h - what the files of ddl/ share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A step of DDL takes a copy of an object (ddl_edit), changes it and stores it (ddl_store); the next step finds the object
 * again by its oid. So CREATE TABLE is an empty table followed by the steps of ALTER TABLE. No step tests rows against a
 * constraint: the last one does that for all (prove.h). */
#ifndef CAIRN_SQL_DDL_DDL_INTERNAL_H
#define CAIRN_SQL_DDL_DDL_INTERNAL_H

#include "sql/bind/bind.h"
#include "sql/catalog/txn/txn.h"
#include "sql/ddl/ddl.h"
#include "sql/exec/query.h"
#include "sql/storage/storage.h"

/* The objects that a statement has stored, in order. See prove.c. */
struct object_changes {
    struct object_change *first, *last;
    struct map by_oid;
};

/* One statement. */
struct ddl {
    struct sql_txn *txn;
    struct arena *arena;
    struct sql_error *err;
    char *tag;            /* the command tag, of COMMAND_TAG_BYTES */
    struct buf copies;    /* of struct relation *: the references that ddl_new and ddl_edit hold */
    struct buf dropping;  /* of uint32_t: objects that the statement drops, which therefore depend on nothing */
    uint32_t empty_table; /* the table that the statement creates, whose rows need no pass */
    bool cascade;
    bool drops;          /* it is DROP, which the owner of an object's schema may run too */
    bool unchecked;      /* it has passed no check of owners.h yet, so only an administrator may change anything */
    bool beside_writers; /* no writer has to know what ddl_edit and ddl_store change now (catalog/grant_changes.h) */
    const struct relation *examined; /* whose texts text_names_object is asked about, if the object may be a routine */
    struct object_changes changes;
};

#define NODE_IS(node, kind) ((node) != NULL && (node)->node_case == PG_QUERY__NODE__NODE_##kind)
#define OBJECT_TYPE(kind)   PG_QUERY__OBJECT_TYPE__OBJECT_##kind

static inline const char *string_of(const PgQuery__Node *node) { return node->string->sval; }
static inline const struct relation *ddl_object(struct ddl *ddl, uint32_t oid)
{
    return schema_object(&ddl->txn->names, oid);
}

/* ---- ddl.c ---- */

/* Runs a step of the node's own like a statement with CONCURRENTLY, but without checks of its user and without event triggers. */
bool ddl_run_step(struct sql_txn *txn, bool (*step)(struct ddl *ddl, void *ctx), void *ctx, struct sql_error *err);
struct relation *ddl_new(struct ddl *ddl, enum object_kind kind, uint32_t namespace_oid,
                         const char *name);               /* NULL: failed */
struct relation *ddl_edit(struct ddl *ddl, uint32_t oid); /* NULL: failed */
struct relation *ddl_edit_referenced(struct ddl *ddl,
                                     uint32_t oid); /* for a new foreign key to it, which lets row locks pass */
bool ddl_store(struct ddl *ddl, struct relation *object);
/* Stores the object as it is, unless the statement has stored it. That fails the commits of those who have guarded it. */
bool ddl_touch(struct ddl *ddl, uint32_t oid);
/* Error 55006 if a deferred constraint or trigger has yet to see a row of the table. `verb` names the statement. */
bool ddl_check_nothing_pending(struct ddl *ddl, const struct relation *table, const char *verb);

/* The last two names of a list such as `schema.name`. */
PgQuery__RangeVar ddl_name_of(PgQuery__Node *const *names, size_t count);
/* Where an object of this name is to be made; the temporary namespace is created if need be. */
bool ddl_creation_namespace(struct ddl *ddl, const PgQuery__RangeVar *name, uint32_t *out);
bool ddl_already_there(struct ddl *ddl, uint32_t namespace_oid,
                       const char *name); /* for IF NOT EXISTS: gives a notice */
/* These finders give only what the user owns; ddl_find_granted asks for another privilege. */
/* As ddl_find_relation, and error 42809 unless it is of this kind; kind 0 takes any that users can change. */
bool ddl_find(struct ddl *ddl, const PgQuery__RangeVar *name, enum object_kind kind, bool missing_ok,
              const struct relation **out);
bool ddl_find_granted(struct ddl *ddl, const PgQuery__RangeVar *name, enum object_kind kind, unsigned privilege,
                      const struct relation **out);
bool ddl_find_enum(struct ddl *ddl, PgQuery__RangeVar name, bool missing_ok, const struct relation **out);
bool ddl_find_column(struct ddl *ddl, const struct relation *table, const char *name, int *out);
/* "first_second_label", shortened to fit and numbered until nothing in the namespace has it. `second` may be NULL. */
const char *ddl_choose_name(struct ddl *ddl, uint32_t namespace_oid, const char *first, const char *second,
                            const char *label);
const char *ddl_qualified(struct ddl *ddl, const char *schema, const char *name); /* quoted as SQL needs it */
bool ddl_check_storage_options(struct ddl *ddl, PgQuery__Node *const *options, size_t count);

/* ---- stored_text.c ---- */

/* Checks an expression, and gives its text to store in the arena of `owner`. `out_description` may be NULL. */
bool expression_store(struct ddl *ddl, const struct relation *owner, PgQuery__Node *node,
                      struct row_expression_options options, const char **out_text,
                      const struct row_expression_description **out_description);
/* The text to store for a view, in the statement's arena. */
bool view_resolve(struct ddl *ddl, const PgQuery__Node *query, struct resolve_options options, const char **out);
bool expression_uses_column(struct ddl *ddl, const struct relation *table, const char *text, int column, bool *out);
bool syntax_names_column(struct ddl *ddl, PgQuery__Node *node, const char *name, bool *out); /* the node may be NULL */
const char *sequence_literal(struct ddl *ddl, const struct relation *sequence); /* as stored text names it */
/* Whether a stored text, which may be NULL, names the object as a relation, as a type or in a constant. */
bool text_names_object(struct ddl *ddl, const char *text, const struct relation *object, bool *out);
/* Rewrites the constants of an enum, given before and after a label got another name. */
bool texts_rename_label(struct ddl *ddl, const struct relation *before, const struct relation *after);
/* Resolves the checks and indexes of a table that is being edited again, after columns got other types. */
bool texts_retype(struct ddl *ddl, struct relation *table);
/* Rewrites the stored texts of a table that is being edited. */
bool texts_rename_column(struct ddl *ddl, struct relation *table, const char *from, const char *to);
/* Keeps the meaning of the views on a relation whose columns are about to change; `table` is its definition before.
 * The column at `position` is to be called `name`: it is renamed, or added if position is column_count. With a NULL name
 * it is dropped. */
bool views_follow_column(struct ddl *ddl, const struct relation *table, size_t position, const char *name);
/* Fails if a view reads the table's rows from a function, and so would not follow a change of this column. */
bool views_check_routines(struct ddl *ddl, const struct relation *table, size_t position);
/* Rewrites every stored text that names this object. NULL names: any object of the schema. */
bool texts_rename_object(struct ddl *ddl, const char *from_schema, const char *from_name, const char *to_schema,
                         const char *to_name);
/* The same for a text search configuration, whose name a table or a type may have too. */
bool texts_rename_configuration(struct ddl *ddl, const char *from_schema, const char *from_name, const char *to_schema,
                                const char *to_name);

/* ---- stored_old.c ---- */

/* Stores the views that were resolved only in memory: those that use this relation, or all if it is 0. */
bool views_save_resolved(struct ddl *ddl, uint32_t used_oid);

/* ---- create_table.c ---- */

bool create_table(struct ddl *ddl, const PgQuery__CreateStmt *node);
bool create_table_as(struct ddl *ddl, PgQuery__Node *node);
struct column *column_append(struct ddl *ddl, struct relation *table, const char *name, uint32_t type,
                             int32_t typmod); /* NULL: failed */
/* Adds a column with its NOT NULL, default and identity to a table that is being edited. */
bool column_add(struct ddl *ddl, struct relation *table, const PgQuery__ColumnDef *definition);
bool column_set_generated(struct ddl *ddl, struct relation *table, const PgQuery__ColumnDef *definition);
bool column_set_default(struct ddl *ddl, struct relation *table, struct column *column, PgQuery__Node *expression);
bool column_set_identity(struct ddl *ddl, struct relation *table, struct column *column,
                         const PgQuery__Constraint *identity);
enum constraint_round { ROUND_PRIMARY, ROUND_OTHER_INDEX, ROUND_CHECK, ROUND_FOREIGN, ROUND_NEVER };
bool column_add_constraints(struct ddl *ddl, uint32_t table_oid, const PgQuery__ColumnDef *definition,
                            enum constraint_round round);

bool table_check_placement(struct ddl *ddl, const char *tablespace, const char *access_method);
/* Inserts the rows of a planned query into a table that has just been stored without rows. */
bool table_fill(struct ddl *ddl, const struct relation *table, struct inner_query *query, double estimated_rows,
                uint64_t *out_rows);

/* ---- materialized.c ---- */

bool create_materialized_view(struct ddl *ddl, const PgQuery__CreateTableAsStmt *node);
bool refresh_materialized_view(struct ddl *ddl, const PgQuery__RefreshMatViewStmt *node);
bool materialized_check_query(struct ddl *ddl, const struct query_description *description);
/* Runs the view's query and inserts its rows. */
bool materialized_view_fill(struct ddl *ddl, const struct relation *view, uint64_t *out_rows);
/* ---- placement_ddl.c ---- */

bool ddl_check_table_options(struct ddl *ddl, PgQuery__Node *const *options, size_t count); /* of CREATE TABLE */
bool placement_is_asked(PgQuery__Node *const *options, size_t count);
/* For a table that is being edited, and has its primary key but no rows yet. */
bool placement_apply(struct ddl *ddl, struct relation *table, PgQuery__Node *const *options, size_t count);
/* The same for a table that has rows. It gets a new Cairn table, and options that are not named keep their values. */
bool placement_change(struct ddl *ddl, struct relation *table, PgQuery__Node *const *options, size_t count);
/* Gives a copy of a dropped table a new Cairn table, laid out like the one that it had, or like that of `beside`. */
bool placement_renew(struct ddl *ddl, struct relation *table, const struct relation *beside);
/* The options of a table with PARTITION BY that is being edited; and their effect on a new partition without rows. */
bool placement_hand_down(struct ddl *ddl, struct relation *parent, PgQuery__Node *const *options, size_t count,
                         bool resets);
bool placement_inherit(struct ddl *ddl, uint32_t partition_oid);
bool placement_check(struct ddl *ddl, const struct relation *table); /* after its columns or indexes changed */
/* Checks the options of a new index that has its keys, and applies `buckets` and `local`. */
bool index_apply_options(struct ddl *ddl, struct relation *table, struct index *index, PgQuery__Node *const *options,
                         size_t count);

/* ---- repartition.c ---- */

bool table_serves_another_protocol(struct ddl *ddl, const struct relation *table); /* CQL or DynamoDB */
bool repartition_check_movable(struct ddl *ddl, const struct relation *table);
bool repartition_check_unfollowed(struct ddl *ddl, const struct relation *table); /* before it gets a LOCALITY */
bool repartition_check_reset(struct ddl *ddl, PgQuery__Node *const *options, size_t count);
bool repartition_table(struct ddl *ddl, const struct relation *found, const PgQuery__List *options, bool resets,
                       bool is_whole_statement);

/* ---- continuous.c ---- */

struct view_request {
    bool is_continuous;
    bool is_change; /* of ALTER: `options` begins as what the view has */
    struct continuous_options options;
    const char *key_column; /* of the option topic_key, or NULL */
    bool has_upserts;       /* by the option topic_format */
};

/* Checks all options of a materialized view. Zero `out` first, or set it up for a change. */
bool continuous_read_options(struct ddl *ddl, PgQuery__Node *const *options, size_t count, struct view_request *out);
bool continuous_create(struct ddl *ddl, struct relation *view, const struct view_request *request, bool fill);
/* For ALTER with SET or RESET: applies the options that are a continuous view's own, and gives the others. */
bool continuous_alter_options(struct ddl *ddl, uint32_t oid, const PgQuery__List *options, bool resets,
                              PgQuery__List *out_others);
/* Gives a view that is being edited, and has no rows, a new state and a new job, and stores it. */
bool continuous_start(struct ddl *ddl, struct relation *view, bool fill);
/* The steps of that which change only the definition. */
bool continuous_renew_state(struct ddl *ddl, struct relation *view);
bool continuous_renew_job(struct ddl *ddl, struct relation *view);
/* Checks the options that depend on the query, and completes them. */
bool continuous_check_query(struct ddl *ddl, struct relation *view);

/* ---- replace_view.c ---- */

bool replace_view_run(struct ddl *ddl, const PgQuery__FuncCall *call);
/* Before `view` is built in place of `old`: fails or warns, as its option says, if a source has lost input of `old`.
 * It does nothing once *warned is set. */
bool continuous_check_loss(struct ddl *ddl, const struct relation *old, const struct relation *view, bool *warned);
/* Likewise: fails if the view's sinks would get rows a second time. */
bool continuous_check_repeats(struct ddl *ddl, const struct relation *view);

/* ---- index.c ---- */

bool create_index(struct ddl *ddl, const PgQuery__IndexStmt *node);
/* Adds the index that `table`, which is being edited, has as its last; stores the table, and fills the index. */
bool index_finish(struct ddl *ddl, struct relation *table);
bool index_build(struct ddl *ddl, const struct relation *table, const struct index *index); /* its entries */
struct index *index_append(struct ddl *ddl, struct relation *table);                        /* NULL: failed */
bool index_add_column_key(struct ddl *ddl, struct relation *table, struct index *index, const char *column_name);
void index_choose_included(struct index *index); /* before its entries are built */
bool index_add_included(struct ddl *ddl, struct relation *table, struct index *index, const char *column_name);
const char *index_key_names(struct ddl *ddl, const struct relation *table, const struct index *index); /* "a_b" */

/* For a statement that runs alone: runs the step on the newest schema and commits it, again after a conflict. */
bool ddl_commit_step(struct ddl *ddl, bool (*step)(struct ddl *ddl, void *ctx), void *ctx);
bool ddl_abort_step(struct ddl *ddl); /* after a step has failed, so that another can follow */
/* Gives an index that is committed, but not valid, the entries of the rows that are older than it. It may get another storage id. */
bool index_fill_online(struct ddl *ddl, uint32_t index_oid);

/* ---- reindex.c ---- */

bool reindex(struct ddl *ddl, const PgQuery__ReindexStmt *node);

/* ---- constraint.c ---- */

/* `column` names the column in whose definition it stood, or is NULL. */
bool constraint_add(struct ddl *ddl, uint32_t table_oid, const PgQuery__Constraint *node, const char *column);
struct constraint *constraint_find(const struct relation *table, const char *name); /* or NULL */
bool constraint_require(struct ddl *ddl, const struct relation *table, const char *name, struct constraint **out);
bool foreign_check_types(struct ddl *ddl, const struct relation *table, const struct constraint *foreign);

/* ---- alter_table.c ---- */

bool alter_table(struct ddl *ddl, const PgQuery__AlterTableStmt *node);
bool table_apply_cache_option(struct ddl *ddl, uint32_t oid, PgQuery__Node *const *options, size_t count, bool resets);
bool table_renew_storage(struct ddl *ddl,
                         struct relation *table); /* of a table that is being edited: it has no rows then */
/* Stores the edited table under new storage ids, and copies its rows. `computed` is NULL, or has for each column NULL or the
 * expression that computes it from the old row. */
bool table_rewrite(struct ddl *ddl, struct relation *table, const struct row_expression *const *computed);

/* ---- retype.c ---- */

/* Runs all ALTER COLUMN TYPE commands of a statement on one table. */
bool retype_columns(struct ddl *ddl, uint32_t oid, const PgQuery__AlterTableCmd *const *commands, size_t count);

/* ---- drop.c ---- */

bool drop_objects(struct ddl *ddl, const PgQuery__DropStmt *node);
bool drop_object(struct ddl *ddl, uint32_t oid);
bool drop_column(struct ddl *ddl, uint32_t table_oid, const char *name);
bool drop_constraint(struct ddl *ddl, uint32_t table_oid, uint32_t constraint_oid);
bool drop_index(struct ddl *ddl, uint32_t index_oid);
bool truncate_tables(struct ddl *ddl, const PgQuery__TruncateStmt *node);
bool view_names(const struct relation *view, uint32_t oid);
/* The first view that names this column, or NULL. */
bool view_using_column(struct ddl *ddl, const struct relation *table, int column, const struct relation **out);
/* The first sequence that this column owns (number 0: any column), or NULL. */
const struct relation *owned_sequence(struct ddl *ddl, uint32_t table_oid, int16_t number);

/* ---- sequence_ddl.c, objects.c, rename.c ---- */

bool create_sequence(struct ddl *ddl, const PgQuery__CreateSeqStmt *node);
/* For serial and identity: makes the sequence, and sets the column's default. */
bool create_owned_sequence(struct ddl *ddl, struct relation *table, struct column *column,
                           PgQuery__Node *const *options, size_t count);
bool alter_sequence(struct ddl *ddl, uint32_t oid, PgQuery__Node *const *options, size_t count);
bool restart_sequence(struct ddl *ddl, uint32_t oid);

bool create_schema(struct ddl *ddl, const PgQuery__CreateSchemaStmt *node);
bool create_view(struct ddl *ddl, const PgQuery__ViewStmt *node);
bool view_set_dependencies(struct ddl *ddl, struct relation *view, const struct query_description *description);
bool create_enum(struct ddl *ddl, const PgQuery__CreateEnumStmt *node);
bool alter_enum(struct ddl *ddl, const PgQuery__AlterEnumStmt *node);
bool create_database(struct ddl *ddl, const PgQuery__CreatedbStmt *node);
bool drop_database(struct ddl *ddl, const PgQuery__DropdbStmt *node);
/* *out_part names the column, constraint or index, if that is meant. */
bool find_commented(struct ddl *ddl, const PgQuery__CommentStmt *node, const struct relation **out,
                    const char **out_part);
bool comment_on(struct ddl *ddl, const PgQuery__CommentStmt *node);
bool rename_object(struct ddl *ddl, const PgQuery__RenameStmt *node);
bool alter_owner(struct ddl *ddl, const PgQuery__AlterOwnerStmt *node);
bool move_object(struct ddl *ddl, const struct relation *found, uint32_t namespace_oid, const char *name);
bool move_to_schema(struct ddl *ddl, const PgQuery__AlterObjectSchemaStmt *node);

#endif
