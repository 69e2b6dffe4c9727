/* binder_internal.h - what the files of the binder share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: a function that returns a pointer returns NULL, and one that returns bool returns false, after the builder's
 *         error is filled. Those that take expressions accept NULL and then fail without a new error. */
#ifndef CAIRN_SQL_BIND_BINDER_INTERNAL_H
#define CAIRN_SQL_BIND_BINDER_INTERNAL_H

#include "base/map.h"
#include "sql/bind/bind.h"

#define NODE_IS(node, KIND) ((node) != NULL && (node)->node_case == PG_QUERY__NODE__NODE_##KIND)

/* A name that a FROM item gives to a value. */
struct named_column {
    const char *name;
    struct expr *value;
    const struct relation *relation; /* if it is a column of a table or view, at `position` */
    int position;
    const struct from_item *owner; /* the last FROM item with a name that took it in, or NULL */
    int ordinal;                   /* among the owner's columns; -1 for a system column */
    bool *used;                    /* where to note that the statement names it, or NULL */
};

struct named_columns {
    struct named_column *items;
    size_t count;
};

/* A table, subquery, function or join in FROM. */
struct from_item {
    const char *name; /* NULL: it can't be used as a qualifier */
    struct named_columns columns;
    bool columns_hidden; /* a join above it gives its columns to unqualified names */
    bool is_scalar;      /* a function of one column: its name stands for that value, not for a record */
    bool is_subquery;
    size_t reads;          /* how often the statement has named its row or a column, system columns included */
    bool nullable;         /* on the side of an outer join that may be missing */
    struct expr *presence; /* if nullable, named and no stored table: NULL just where its row is missing */
    const struct relation *relation; /* or NULL */
    const struct plan *scan;         /* if it is a stored table */
    uint32_t row_oid;                /* of a function: the object whose rows it returns, or 0 */
    struct expr *xmax;  /* in RETURNING of INSERT: 0 for a row that was inserted, 1 for one that was updated */
    struct expr *stamp; /* of the table of an INSERT, which has no scan (bind_xmin.h); or NULL */
    struct from_item
        *view; /* of a table that is changed through a view: that, with columns computed from the table's */
    struct column *view_defaults;       /* the table's columns, with the defaults of the views above it; or NULL */
    const struct relation *owning_view; /* the binder's, where the table was named */
    struct expr_list view_conditions;
    struct expr_list view_barriers; /* those of the conditions that security_barrier covers */
    struct expr_list view_checks;   /* what CHECK OPTION requires of a new row */
    const char *alias;              /* its name, also after the alias of a join has hidden that */

    /* Of a table that is read with its heirs (bind_heirs.h). */
    bool with_heirs;
    struct from_item *members;
    size_t member_count;

    /* Set by the printer: its name and those of its columns, of which the first listed_count follow the alias. */
    const char *printed_name, **printed_columns;
    size_t listed_count;
};

struct cte_binding {
    const PgQuery__CommonTableExpr *syntax;
    struct scope *scope;
    struct cte *cte;
    struct named_columns columns;
    enum { CTE_UNBOUND, CTE_BINDING, CTE_RECURSING, CTE_BOUND } state;
    size_t recursive_references;
    size_t added_count;         /* the last columns, which SEARCH and CYCLE add */
    struct named_column *added; /* those of the last round, which the recursive term does not see */
    unsigned subquery_depth;    /* of the binder, where it is defined */
    bool returns_rows;
};

/* A call whose result stands in expressions as a column, until the operator that computes it is made. */
struct pending_call {
    struct plan_call call;
    int column;              /* the first of call.result_count */
    struct sort_keys window; /* window function: partition, then order; not yet columns */
    size_t partition_count;
    unsigned level;            /* set-returning function: how many others lie inside its arguments */
    struct expr_list grouping; /* GROUPING(): its arguments; then there is no call */
    int location;
};

struct pending_calls {
    struct pending_call *items;
    size_t count;
};

/* The part of a statement that is being bound, and what may appear there. */
struct clause {
    const char *name; /* for errors: "WHERE" */
    bool aggregates, windows, sets, no_subqueries;
    bool repeats_sets; /* a set-returning call that is written again means the same rows */
};

/* One level of a query. */
struct scope {
    struct scope *parent;
    struct from_item **items;
    size_t item_count;
    size_t first_visible; /* an ON condition sees only the items of its join */
    size_t first_rival;   /* the items before it lie outside the join with an alias that is being bound */
    bool items_hidden;    /* while a subquery in FROM that is not LATERAL is bound */
    size_t references;    /* to its columns, so far */
    struct cte_binding *ctes;
    size_t cte_count;
    bool ctes_recursive;
    struct clause clause;
    const PgQuery__SelectStmt *select;      /* for its WINDOW and locking clauses; or NULL */
    const PgQuery__LockingClause *lock_all; /* of the query in whose FROM this one is */
    struct expr_list join_conditions;       /* of inner joins that every row of the result satisfies */
    struct pending_calls aggregates, windows, sets;
    struct expr *merge_action;  /* while the RETURNING list of a MERGE is bound: what merge_action() gives */
    uint32_t function_row_type; /* the result type of the function in FROM that was bound last */
};

/* A type that an expression was needed as, which may be its own. */
struct coercion {
    uint32_t type;
    int32_t typmod;
    bool implicit;
};

/* What the binder found a piece of syntax to mean. The key is the address of the syntax: of a Node for an expression or
 * a FROM item, and of the message inside for a ColumnRef, a TypeName, the list of IN and the columns of USING. */
struct note {
    uint32_t type; /* of IN: that of the array that its values became, or TYPE_NONE */
    int32_t typmod;
    bool has_columns, is_repeatable;
    const struct relation *routine; /* of a FuncCall: the user's function that it calls, or NULL */
    struct coercion *coercions;     /* one for each use, in order. Of IN: the array's */
    size_t coercion_count;
    bool is_expanded;             /* it ends in `*`, which stands for `columns` */
    struct named_columns columns; /* or the one that a ColumnRef names, or those that USING merges */
    struct from_item *item;       /* a FROM item, or the one whose whole row a ColumnRef names */
    const PgQuery__Node *meaning; /* of a Node: f(t) for t.f, or the other way round; $1 for a parameter; or NULL */
    const char *file_types;       /* of a RangeFunction that reads files: its option `types`, or NULL */
    bool adds_encoding;           /* of the same: it names no encoding, and means UTF-8 */
    size_t result_number;         /* from 1, if it is a reference to a result in ORDER BY, GROUP BY or DISTINCT ON */
    size_t value_count;           /* of the RangeVar of INSERT: how many values each row has */
};

struct notes {
    struct map of_syntax, of_expr;
    bool are_of_policy;
};

/* The bits of WindowDef.frame_options. */
enum {
    OPTION_GIVEN = 0x1,
    OPTION_ROWS = 0x4,
    OPTION_GROUPS = 0x8,
    OPTION_BETWEEN = 0x10,
    OPTION_START_CURRENT = 0x200,
    OPTION_END_CURRENT = 0x400,
    OPTION_START_PRECEDING = 0x800,
    OPTION_END_PRECEDING = 0x1000,
    OPTION_START_FOLLOWING = 0x2000,
    OPTION_END_FOLLOWING = 0x4000,
    OPTION_EXCLUDE_ROW = 0x8000,
    OPTION_EXCLUDE_GROUP = 0x10000,
    OPTION_EXCLUDE_TIES = 0x20000,
};

/* The files that a view's own text reads (file_views.c). */
struct view_files {
    const struct type_choices *choices; /* for calls without the option `types` */
    bool are_read, lack_types;
};

struct binder {
    struct builder *builder;
    struct arena *arena;
    struct scope *scope;
    struct bound_statement *statement;
    bool no_parameters;
    bool no_files;
    struct view_files *view_files;      /* NULL outside a view */
    bool enforces_policies;             /* the statement is to be run, and not only described */
    unsigned invoker_depth;             /* the view_depth at which the user needs grants of its own */
    const struct relation *owning_view; /* whose owner reaches the tables that are named here; NULL: the current user */
    const struct relation *holder;      /* of the stored text that is being bound (owned_calls.h); or NULL */
    const struct owned_function *owned_functions;
    const struct policy_frame *policies; /* those that are being bound */
    struct notes *notes;                 /* NULL unless the statement is being resolved to be stored */
    unsigned view_depth, subquery_depth;
    bool under_grouping_sets;            /* the query, or one around it, has ROLLUP, CUBE or GROUPING SETS */
    struct variable_source *variables;   /* or NULL */
    const PgQuery__Node *other_notation; /* what bind_notation.c is trying, or NULL */
    bool other_notation_failed;
    bool is_stored;                      /* it binds resolved text */
    bool names_ctid;                     /* so far */
    bool without_recipes;                /* it binds a part of an index that lacks uses_recipes */
    const struct record_shape **records; /* see COLLATION_FIRST_RECORD */
    size_t record_count;
    unsigned merge_events;                   /* enum trigger_type: what a MERGE does, while its target is bound */
    struct inlining *inlining;               /* NULL: all calls stay calls */
    const struct inlined_call *inlined_call; /* whose body it binds, or NULL */
};

/* A bound SELECT or RETURNING. Each result is a column that the plan gives. */
struct bound_query {
    struct plan *plan;
    struct named_columns results;
};

struct select_options {
    const PgQuery__LockingClause *lock_all;
    /* Quoted literals and untyped parameters in the select list are left for the caller to give a type. Such a result
     * is then that literal or parameter, and no column. */
    bool keep_unknown;
};

/* ---- bind.c ---- */

void bind_error(struct binder *binder, int location, const char *sqlstate, const char *format, ...)
    __attribute__((format(printf, 4, 5)));
#define bind_fail(...)  (bind_error(__VA_ARGS__), (void *)0)
#define bind_false(...) (bind_error(__VA_ARGS__), sql_failed())
void *bind_unsupported(struct binder *binder, int location, const char *what);
/* After a call outside the binder has filled the error. Returns NULL. */
void *bind_failed_at(struct binder *binder, int location);
const char *bind_type_name(struct binder *binder, uint32_t type);
struct query_dependency *bind_depend_on(struct binder *binder, const struct relation *relation);
/* Its rows are read, or changed or locked, with the rights of the owner of `view`; with NULL, of the current user. */
void bind_note_access(struct binder *binder, const struct relation *relation, const struct relation *view, bool writes);
void bind_note_changed_column(struct binder *binder, uint32_t oid, int position, bool inserted);
bool bind_query(struct binder *binder, const PgQuery__Node *node, struct select_options options,
                struct bound_query *out);
/* An expression stored as text, in a scope that has only this item (which may be NULL). */
struct expr *bind_stored_expr(struct binder *binder, const char *text, struct from_item *item);
void named_columns_add(struct binder *binder, struct named_columns *columns, struct named_column column);
/* COLLATE, and a cast from a domain to its base type, add no node. So expr_equal sees only that two values are equal, and not
 * whether they are grouped and compared alike. */
static inline bool same_as_written(struct builder *builder, const struct expr *a, const struct expr *b)
{
    return a->collation == b->collation && a->collation_explicit == b->collation_explicit && a->typmod == b->typmod &&
           expr_equal(builder, a, b);
}
static inline const char *node_string(const PgQuery__Node *node) { return node->string->sval; }

struct expr *bind_noted_row_expression(struct builder *builder, const PgQuery__Node *node,
                                       const struct row_expression_options *options, struct notes *notes);

/* ---- bind_stored.c: these do nothing unless notes are taken ---- */

struct note *bind_note(struct binder *binder, const void *syntax); /* finds or adds it; or NULL */
/* Returns the expression to go on with. */
struct expr *bind_note_expr(struct binder *binder, const PgQuery__Node *node, struct expr *expr);
void note_add_coercion(struct binder *binder, struct note *note, struct coercion coercion);
void bind_note_columns(struct binder *binder, const void *syntax, const struct named_column *columns, size_t count);
void bind_note_item(struct binder *binder, const void *syntax, const struct from_item *item);

/* ---- bind_type.c ---- */

bool bind_type(struct binder *binder, const PgQuery__TypeName *name, uint32_t *out_type, int32_t *out_typmod);
/* The cast must be allowed. A typmod of -1 leaves the value's own. */
struct expr *bind_coerce(struct binder *binder, struct expr *expr, uint32_t type, int32_t typmod,
                         enum cast_context where);
struct expr *bind_cast(struct binder *binder, struct expr *expr, uint32_t type, int32_t typmod, int location);
struct expr *bind_assign(struct binder *binder, struct expr *expr, uint32_t type, int32_t typmod, const char *column);
/* Casts to what a construct such as WHERE or LIMIT needs. */
struct expr *bind_require(struct binder *binder, struct expr *expr, uint32_t type, const char *construct);
struct expr *bind_known(struct binder *binder, struct expr *expr); /* text, if its type is still open */
/* Casts all to their common type, in place. */
bool bind_unify(struct binder *binder, const char *construct, struct expr **exprs, size_t count, uint32_t *out_type,
                int32_t *out_typmod);
/* The modifier of a built-in function's result: that of a domain, as in `unnest(array of a domain)`, or -1. */
int32_t bind_result_domain(struct binder *binder, const struct function *function, struct expr *const *args,
                           size_t count);
/* expr_call, with that modifier. */
struct expr *bind_typed_call(struct binder *binder, enum expr_kind kind, const struct resolved_call *call,
                             struct expr *const *args, size_t count);
bool bind_check_ordered(struct binder *binder, const struct expr *expr, const char *operator_kind);

/* ---- bind_name.c ---- */

void scope_add_item(struct binder *binder, struct from_item *item);
struct expr *bind_column_ref(struct binder *binder, const PgQuery__Node *node);
/* The column of the current scope that a bare name means, if any: *out is NULL if there is none. */
bool scope_find_column(struct binder *binder, struct scope *scope, const char *name, int location,
                       const struct named_column **out);
/* Appends what an item of a select list stands for: one value, or several for `*`. */
bool bind_target(struct binder *binder, const PgQuery__Node *node, const char *name, struct named_columns *out);
bool bind_targets(struct binder *binder, PgQuery__Node **targets, size_t count, struct named_columns *out);
const char *bind_result_name(const PgQuery__Node *node);

/* ---- bind_expr.c, bind_operator.c, bind_call.c, bind_subquery.c ---- */

struct expr *bind_expr(struct binder *binder, const PgQuery__Node *node);
struct expr *bind_in_clause(struct binder *binder, const PgQuery__Node *node, struct clause clause);
struct expr *bind_condition(struct binder *binder, const PgQuery__Node *node, const char *clause);
struct expr *bind_row(struct binder *binder, struct named_columns fields);
struct expr *bind_field(struct binder *binder, struct expr *record, size_t position);
bool bind_subscripts(struct binder *binder, PgQuery__Node **indices, size_t count, bool slice, struct expr_list *out);

/* Lets an expression be used several times but computed once. What bind_share returns may be used only in the body
 * given to bind_shared_body, and not inside the body of another. */
struct expr *bind_share(struct binder *binder, struct expr_list *shared, struct expr *expr);
struct expr *bind_shared_body(struct binder *binder, struct expr_list shared, struct expr *body);
struct expr *bind_operator_expr(struct binder *binder, const PgQuery__AExpr *syntax);
struct expr *bind_operator(struct binder *binder, const char *name, struct expr *left, struct expr *right,
                           int location);
/* Resolves a comparison, and casts both operands in place. */
bool bind_check_row_values(struct binder *binder, const struct expr *left, const struct expr *right, int location);
bool bind_comparison(struct binder *binder, const char *name, struct expr **left, struct expr **right, int location,
                     struct resolved_call *out);
const char *bind_operator_name(struct binder *binder, PgQuery__Node **names, size_t count, int location);

struct expr *bind_call(struct binder *binder, const PgQuery__FuncCall *syntax);
const struct function *bind_hidden_function(const char *name); /* one with FUNCTION_HIDDEN */
struct expr *bind_plain_call(struct binder *binder, const char *name, struct expr **args, size_t count, int location);
/* `row.name` calls name(row) if the row has no such field. Call it after that has failed: the error stays if no function fits. */
struct expr *bind_field_as_call(struct binder *binder, const PgQuery__Node *whole, const PgQuery__Node *row,
                                PgQuery__Node *name);
/* Likewise a bare system_user is a call if there is no such column. */
struct expr *bind_column_as_system_user(struct binder *binder, const PgQuery__Node *column);
/* Likewise name(row) selects a field if there is no such function. */
struct expr *bind_call_as_field(struct binder *binder, const PgQuery__Node *call);
struct expr *bind_grouping(struct binder *binder, const PgQuery__GroupingFunc *syntax);
bool sorts_by_bytes(const PgQuery__SortBy *syntax); /* USING ~<~ or ~>~ */
bool bind_sort_direction(struct binder *binder, const PgQuery__SortBy *syntax, struct expr *expr, struct sort_key *out);
struct expr *bind_pending(struct binder *binder, struct pending_calls *calls, struct pending_call *pending);

struct expr *bind_sublink(struct binder *binder, const PgQuery__SubLink *syntax);
struct expr *bind_row_subquery(struct binder *binder, const PgQuery__SubLink *syntax); /* its one row, as a record */

/* `(SELECT value)`, which is computed again only when its columns have changed. */
struct expr *bind_kept_value(struct binder *binder, struct expr *value);

/* ---- inlining.c, routine_body.c ---- */

/* The rows of a call in FROM. NULL without an error if it must stay a call. */
struct plan *bind_inlined_set(struct binder *binder, const struct pending_call *pending);
struct expr *bind_inlined_expression(struct binder *binder, const struct plan_call *call); /* likewise */
const PgQuery__Node *select_only_expression(const PgQuery__SelectStmt *select); /* of `SELECT expression`; else NULL */
struct expr *bind_inlined_argument(struct binder *binder, const struct variable_use *use);
struct variable_source *routine_parameters(struct binder *binder,
                                           const struct relation *object); /* $1 has the number 1 */

/* ---- bind_routine.c ---- */

/* Finds what a call means if a user has a routine of its name; else out->resolved.function stays NULL. */
bool bind_routine_call(struct binder *binder, const PgQuery__FuncCall *syntax, bool is_call, struct plan_call *out);
struct expr *bind_routine_result(struct binder *binder, const struct plan_call *call); /* of one that is no set */
/* The name of a routine's one OUT parameter, if the expression is its result; else NULL. */
const char *bind_routine_column_name(struct binder *binder, const struct expr *expr);
/* False if the reference is to no variable of a routine. Otherwise *out is its value, or NULL after an error. */
bool bind_variable(struct binder *binder, const PgQuery__ColumnRef *ref, bool names_column, struct expr **out);
struct expr *bind_numbered_variable(struct binder *binder, const PgQuery__ParamRef *syntax);
/* What stands for CALL: a query of the procedure's results. */
bool bind_procedure_call(struct binder *binder, const PgQuery__CallStmt *syntax, struct bound_query *out);

/* ---- bind_window.c, bind_group.c ---- */

bool bind_window(struct binder *binder, const PgQuery__WindowDef *over, struct pending_call *call);
bool bind_same_window(struct builder *builder, const struct pending_call *a, const struct pending_call *b);
struct plan *bind_plan_windows(struct binder *binder, struct plan *input);
struct plan *bind_plan_sets(struct binder *binder, struct plan *input, struct pending_calls sets, bool ordinality);

/* A SELECT while it is bound. `targets` has its results and then the further expressions that it is sorted by. */
struct select_state {
    struct plan *plan;
    struct named_columns targets;
    bool grouped_by_sets; /* GROUP BY has a set-returning function */
    size_t result_count;
};

/* The target that an item of ORDER BY, DISTINCT ON or GROUP BY means: by name or position, or else -1 and *out. */
bool bind_target_reference(struct binder *binder, struct select_state *select, const PgQuery__Node *node,
                           struct clause clause, struct expr **out);
/* Adds grouping and HAVING to the plan if the query has them, and rewrites what is computed after them. */
bool bind_has_grouping_sets(const PgQuery__SelectStmt *syntax);
/* As plan_mapper_add, but the column is none of `taken`. */
int bind_separate_column(struct plan_mapper *mapper, struct expr *expr, const char *name, struct column_list taken);
bool bind_groups(struct binder *binder, const PgQuery__SelectStmt *syntax, struct select_state *select);

/* ---- bind_files.c, bind_stream.c ---- */

bool bind_is_stream(const PgQuery__RangeFunction *syntax);
struct plan *bind_stream(struct binder *binder, const PgQuery__RangeFunction *syntax, struct from_item *item);
/* As bind_query, for the text of a view. If that reads files, the results get the types of the view's columns. */
bool bind_view_query(struct binder *binder, const struct relation *view, const PgQuery__Node *select,
                     struct select_options options, struct bound_query *out);
bool bind_reads_files(const PgQuery__RangeFunction *syntax);
struct plan *bind_files(struct binder *binder, const PgQuery__RangeFunction *syntax, struct from_item *item);

/* ---- bind_from.c, bind_with.c, bind_select.c, bind_modify.c ---- */

bool bind_check_schema_of(struct binder *binder, const struct relation *object, int location); /* for USAGE */
const struct relation *bind_find_relation(struct binder *binder, const PgQuery__RangeVar *name);
struct from_item *bind_relation_item(struct binder *binder, const struct relation *relation, const char *alias);
struct plan *bind_scan(struct binder *binder, struct from_item *item);
/* The same for a view with INSTEAD OF triggers (catalog/objects/view_triggers.h). */
struct plan *bind_view_scan(struct binder *binder, const struct from_item *item);
const struct index_exprs *bind_index_exprs(struct binder *binder, struct from_item *item);
/* Joins the items to `plan`, which may be NULL. */
struct plan *bind_from(struct binder *binder, struct plan *plan, PgQuery__Node **items, size_t count);
/* One item, for the side of an outer join that may be missing. *out_presence is NULL just where it is. */
struct plan *bind_nullable_item(struct binder *binder, const PgQuery__Node *item, struct expr **out_presence);
bool bind_rename(struct binder *binder, struct named_columns *columns, PgQuery__Node **names, size_t count,
                 const char *what);
const PgQuery__LockingClause *bind_lock_of(const struct scope *scope, const char *item_name);

bool bind_with(struct binder *binder, const PgQuery__WithClause *with);
/* bind_search.c. Gives a term of a recursive query the columns that SEARCH and CYCLE add. */
bool bind_search_and_cycle(struct binder *binder, struct cte_binding *binding, struct bound_query *term);
/* *out_plan stays NULL if no WITH query has the name. */
bool bind_cte_reference(struct binder *binder, const PgQuery__RangeVar *name, struct from_item *item,
                        struct plan **out_plan);
/* Makes a query that locks rows or is volatile run once, however often its plan is used. */
void bind_run_once(struct binder *binder, struct bound_query *query);

void bind_find_reads_below(struct binder *binder, const struct plan *input,
                           struct plan_target *target); /* sets read_below */
bool bind_select(struct binder *binder, const PgQuery__SelectStmt *syntax, struct select_options options,
                 struct bound_query *out);
/* Casts the results of the inputs to common types, and makes the operator that combines them. */
bool bind_combine(struct binder *binder, struct plan model, struct bound_query *inputs, size_t count,
                  struct bound_query *out);
struct column_list bind_result_ids(struct binder *binder, struct named_columns results);
bool bind_values_row(struct binder *binder, const PgQuery__List *row, struct expr_list *out);

struct from_item *bind_written_table(struct binder *binder, const PgQuery__RangeVar *name, const char *action);
/* The rows that a change of it may touch; their key is last. */
struct plan *bind_written_rows(struct binder *binder, struct from_item *table);
void bind_hide_behind_views(struct binder *binder, const struct from_item *table); /* those with security_barrier */
/* Gives the targets of a statement on a view the names of the table's columns. NULL: failed. */
PgQuery__Node **bind_targets_of_table(struct binder *binder, const struct from_item *table, PgQuery__Node **targets,
                                      size_t count);
/* These two append a whole new row. */
bool bind_assignments(struct binder *binder, const struct from_item *table, PgQuery__Node **targets, size_t count,
                      struct expr_list *out);
bool bind_merged_row(struct binder *binder, const struct from_item *table, const PgQuery__MergeWhenClause *syntax,
                     struct expr_list *out);
bool bind_returning(struct binder *binder, struct plan *plan, PgQuery__Node **targets, size_t count,
                    struct bound_query *out);
bool bind_merge(struct binder *binder, const PgQuery__MergeStmt *syntax, struct bound_query *out);
/* NULL without an error unless the call is merge_action(). */
struct expr *bind_merge_action(struct binder *binder, const PgQuery__FuncCall *syntax);
/* bind_view_write.c. Gives the table behind a view, with `view` set. */
struct from_item *bind_written_view(struct binder *binder, const struct relation *view, const char *alias,
                                    const char *action);
/* The position in the table of what a view's column shows; -1, with an error, if that is no plain column. */
int bind_view_column(struct binder *binder, const struct from_item *table, size_t position);
void bind_note_view_write(struct binder *binder, const struct from_item *table, enum plan_kind kind);
bool bind_insert(struct binder *binder, const PgQuery__InsertStmt *syntax, struct bound_query *out);
bool bind_update(struct binder *binder, const PgQuery__UpdateStmt *syntax, struct bound_query *out);
bool bind_delete(struct binder *binder, const PgQuery__DeleteStmt *syntax, struct bound_query *out);

#endif
