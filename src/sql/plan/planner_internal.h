/* planner_internal.h - what the files of the planner share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: once the builder has failed, these return some plan that nobody will run. They never return NULL for it. */
#ifndef CAIRN_SQL_PLAN_PLANNER_INTERNAL_H
#define CAIRN_SQL_PLAN_PLANNER_INTERNAL_H

#include "sql/catalog/settings/sql_settings.h"
#include "sql/plan/planner.h"

/* Costs count rows read in order from storage. */
#define COST_ROUND_TRIP    20.0
#define COST_KEY_FETCH     3.0  /* one of many whole keys that are fetched together */
#define COST_CACHED_ROW    0.02 /* a row of a column segment */
#define COST_COMPUTED_KEY  0.2  /* an index's expression or search operator, for a row of a segment */
#define COST_OPERATOR      0.1  /* a row that passes an operator */
#define COST_KEPT_ROW      0.3  /* a row that is hashed or sorted */
#define COST_RUN           20.0 /* one run of a correlated plan, besides what its operators cost */
#define COST_DISABLED      1e10

#define RUNS_WORTH_KEEPING 200 /* a subquery that runs less often is left to its index */

struct index_wishes;

struct known_table {
    const struct relation *relation;
    struct table_statistics statistics;
};

/* Its statistics are fetched a column at a time. */
struct known_source {
    const struct plan *logical;
    struct column_statistics *columns; /* `distinct` is 0 before a column is sampled, and -1 if that has failed */
};

struct planner {
    struct builder *builder;
    const struct query_settings *settings;
    struct known_table *tables;
    size_t table_count;
    struct known_source *sources;
    size_t source_count, sampled_columns;
    bool samples_sources;         /* the statement has joins or many groups, so that estimates matter */
    const struct plan *statement; /* the whole logical plan */
    struct column_list results;
    const struct column_set *named; /* the columns that it names; NULL until they are needed */
    size_t attempts;                /* how often a part of the statement was planned in a further way */
    size_t laterals;                /* plans that join sides have remembered */
    struct subquery_lists *lists;   /* see subquery_lists.c */
    size_t list_count;
    struct column_set fixed_columns; /* the join that is being planned has given each of them one value */
    double runs;                     /* how often the subquery that is being planned will run; 0 if not known */
    bool no_kept_rows;  /* a correlated plan may not keep a table between runs, whose filling its cost leaves out */
    bool of_cursor;     /* the goal's rows are a guess at how many will be fetched */
    bool limit_unknown; /* likewise at the value of a LIMIT */
    bool guessed;       /* an estimate depends on a parameter's value */
    bool wants_values;  /* and so may the choice of an index */
};

/* Memory that was taken for an estimate may be released only if this number has not changed meanwhile. */
static inline size_t planner_remembered(const struct planner *planner)
{
    return planner->table_count + planner->source_count + planner->sampled_columns + planner->laterals +
           planner->list_count + (planner->named != NULL);
}

/* What a parent would like of its input. */
struct goal {
    struct sort_keys order; /* here the keys may be any expressions */
    double rows;            /* how many it will take; 0: all */
};

/* ---- optimize.c ---- */

/* A physical plan for the rows of `logical` that satisfy the conditions, which are in normal form. */
struct plan *optimize(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                      struct goal goal);
/* The same for a whole subquery or WITH query, of which only these columns are read. */
struct plan *optimize_query(struct planner *planner, const struct plan *logical, struct column_list results,
                            struct goal goal);
struct plan *apply_conditions(struct planner *planner, struct plan *physical, struct expr_list conditions);
/* A copy of an operator with one input, which it passes row by row. */
struct plan *with_input(struct planner *planner, const struct plan *logical, struct plan *input);
/* Plans such an operator. The conditions that name only the `passing` columns move below it, and the others are left. */
struct plan *optimize_through(struct planner *planner, const struct plan *logical, struct expr_list *conditions,
                              struct column_set passing, struct goal goal);
struct column_set key_columns(struct builder *builder, struct sort_keys keys, size_t count);
/* Puts the values in place of the columns. NULL if one must not be computed twice, or the result is too large. */
struct expr *substitute_columns(struct builder *builder, struct expr *expr, struct column_list columns,
                                struct expr *const *values);
/* Whether it may be computed in several places: it is not volatile, and any subquery in it is as good as a parameter. */
bool is_repeatable(struct builder *builder, const struct expr *expr);
/* A WITH query that is read once, and is free of side effects, as a subquery in FROM. Any other plan is returned as it is. */
const struct plan *merge_cte(struct builder *builder, const struct plan *scan);
/* Takes a filter or a projection off the top of a logical plan, and puts the conditions in terms of its input. NULL if it can't. */
const struct plan *peel(struct builder *builder, const struct plan *logical, struct expr_list *conditions);
/* Ask before planning a subtree in a further way: nested subtrees would otherwise take exponential time. */
bool may_plan_again(struct planner *planner);

/* ---- early.c ---- */

/* The goal for an input that can serve only so many leading keys of the order. */
struct goal goal_prefix(struct goal goal, size_t key_count);
/* The goal for an input whose rows must still pass these conditions. */
struct goal goal_before(struct planner *planner, struct goal goal, struct expr_list conditions, struct column_set own);
struct plan *limit_rows(struct planner *planner, struct plan *input, int64_t count);
double group_count(struct planner *planner, const struct plan *plan); /* of an aggregate or DISTINCT with its input */
/* These leave in *conditions the ones that must be checked above the result. */
struct plan *optimize_sort(struct planner *planner, const struct plan *logical, struct expr_list *conditions,
                           struct goal goal);
struct plan *optimize_groups(struct planner *planner, const struct plan *logical, struct expr_list *conditions,
                             struct goal goal);
struct plan *optimize_window(struct planner *planner, const struct plan *logical, struct expr_list *conditions,
                             struct goal goal);
/* `by_terms` reads all rows that an inverted index finds, to be sorted for a LIMIT. This plan reads an index in that order instead if
 * they turn out to be many. NULL if there is no such index. */
struct plan *plan_for_common_terms(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                   struct goal goal, struct plan *by_terms);
/* A UNION ALL that merges its inputs in the goal's order, or NULL. There is a list of conditions for each input. */
struct plan *merge_inputs(struct planner *planner, const struct plan *logical, const struct expr_list *conditions,
                          struct goal goal);

/* ---- condition.c ---- */

/* Appends the simplified parts of an AND, which is their normal form. `condition` may be NULL. */
void split_condition(struct builder *builder, struct expr *condition, struct expr_list *out);
/* The lists of values that split_condition has put beside this condition because it implies them. */
struct expr_list implied_lists(struct builder *builder, const struct expr *either);
/* What an OR says about these columns alone, by the parts of its arms that can't fail; or NULL. */
struct expr *implied_alternatives(struct builder *builder, const struct expr *either, struct column_set columns);
struct expr *join_conditions(struct builder *builder, struct expr_list conditions); /* NULL if there is none */
/* Whether some condition is false or NULL whenever all these columns are NULL. */
bool rejects_nulls(struct builder *builder, struct expr_list conditions, struct column_set columns);
enum comparison mirrored_comparison(enum comparison comparison); /* a < b is b > a */
/* From a = b and a = 1, adds b = 1. `own` are the columns that are not fixed while the query runs. Returns those that have a value. */
struct column_set propagate_equalities(struct builder *builder, struct expr_list *conditions, struct column_set own);

/* ---- estimate.c ---- */

void estimate_note_source(struct planner *planner, const struct plan *logical); /* before its columns are asked about */
bool estimate_is_sampled(struct planner *planner, const struct expr *column);   /* of a source */
void estimate_note_renaming(struct planner *planner,
                            const struct plan *map); /* copies of columns get their statistics */
double estimate_table_rows(struct planner *planner, const struct relation *relation);
bool estimate_is_divided(struct planner *planner,
                         const struct relation *relation);                         /* into pieces for several workers */
double estimate_distinct(struct planner *planner, struct expr *expr, double rows); /* among so many rows */
double estimate_key_distinct(struct planner *planner, struct expr *key, double table_rows); /* of an index's key */
/* The fraction of rows that pass. Columns that are not `own` count as constants. */
double estimate_selectivity(struct planner *planner, struct expr_list conditions, struct column_set own);
double estimate_clamp(double rows);
/* NULL unless the expression is one of the own columns, and the spread of its values is known. */
const struct column_statistics *sampled_column(struct planner *planner, struct expr *expr, struct column_set own);
/* A constant, or the present value of something like `now() - interval '1 day'`; else NULL. */
const struct expr *value_for_estimate(struct builder *builder, const struct expr *expr);
/* `x LIKE 'abc%'` or `x ~ '^abc'` lies from 'abc' up to 'abd'. False for any other condition. */
bool like_prefix_bounds(struct builder *builder, const struct expr *condition, struct bytes *out_low,
                        struct bytes *out_high);
/* Whether a few of the column's values are much more common than the others. */
bool estimate_is_skewed(struct planner *planner, struct expr *expr, struct column_set own);
static inline double rows_taken(const struct plan *plan) { return estimate_clamp(plan->rows * (1 - plan->skipped)); }

/* ---- access.c ---- */

bool scan_has_keys(const struct scan *scan); /* an index, or what a system relation has in its place */
/* For a lookup join, `join_keys` are expressions over the scan whose values each left row gives: the result is then
 * NULL unless an index can use one of them, and its cost and rows are for one left row. */
struct plan *plan_scan(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                       struct expr_list join_keys, struct goal goal);

/* Whether an inverted index can answer the condition. */
bool scan_can_search_terms(struct planner *planner, const struct plan *logical, struct expr *condition);
/* Whether a unique index lets at most one row pass, for given values of the columns of other tables. */
bool scan_gives_one_row(struct planner *planner, const struct plan *logical, struct expr_list conditions);

/* ---- index_wishes.c: only while sql_txn.wishes is set ---- */

void note_wished_indexes(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                         struct expr_list join_keys, struct goal goal);
void note_used_indexes(struct index_wishes *wishes, const struct scan *scan);

/* ---- unused_joins.c, finish.c ---- */

const struct plan *drop_unused_joins(struct planner *planner, const struct plan *logical, struct column_list results);
void drop_unused_columns(struct builder *builder, struct plan *plan,
                         struct column_set required); /* of a projection or a UNION ALL */

/* ---- alternatives.c ---- */

/* `whole` is what plan_scan has made of `logical`. Returns it, or several scans that cost less together. */
struct plan *plan_alternatives(struct planner *planner, const struct plan *logical, struct plan *whole);
/* If an OR has an arm that names no column, a plan that checks that arm first and then runs one of two scans. NULL unless that
 * can be much cheaper than `whole`, the best plan so far. */
struct plan *plan_switched_scans(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                 struct goal goal, const struct plan *whole);
/* `whole` reads `(a, b) > (1, 2)` in order from the first row with `a = 1`. If those are many, two scans that begin at the right
 * rows; else NULL. */
struct plan *plan_page_among_ties(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                  struct goal goal, const struct plan *whole);
/* A scan computes its keys first, so the conditions that name none of its columns are checked before it. They may guard those keys,
 * as in `setting <> '' AND a = setting::int`. */
struct plan *guard_scan(struct planner *planner, struct plan *scan, struct expr_list conditions);

/* ---- named_columns.c ---- */

struct column_set statement_columns(struct planner *planner); /* those that it names anywhere */
/* Whether the index probably holds all columns that the statement needs of this scan. Only costs rely on it. */
bool index_may_cover(struct planner *planner, const struct plan *scan, const struct index *index);

/* ---- implied.c ---- */

/* The conditions, with some replaced by weaker ones that an index can serve: `day > now()` by `day >= …::date`. */
struct expr_list conditions_for_indexes(struct builder *builder, struct expr_list conditions, struct column_set own);
/* Appends the bounds that all arms of an OR set for one column: `a < 5 OR (a = 5 AND b < 9)` implies `a <= 5`. */
void add_common_bounds(struct builder *builder, const struct expr *either, struct column_set own,
                       struct expr_list *out);
bool condition_implies(struct builder *builder, struct expr *condition, struct expr *predicate); /* false if unsure */

/* ---- column_tests.c ---- */

/* `used` are the conditions that the keys of the scan stand for. */
void find_column_tests(struct builder *builder, struct plan *plan, struct expr_list conditions, struct expr_list used);

/* ---- join.c ---- */

/* The right side of a join: what it is, and its best plan alone. */
struct join_side {
    const struct plan *logical;
    struct expr_list conditions;
    struct plan *physical;
    struct lateral_plan *laterals; /* its plans for one left row, by the conditions of the join */
};

struct join_choice {
    enum join_method method;
    struct expr_list keys, rest;
    struct plan *right;
    double rows, cost; /* the cost does not include that of the left side */
    double fanout;     /* rows for each left row; rather too few, since it tells how soon a LIMIT is reached */
    const struct projection *projections; /* that lay above the scan of a lookup, and now follow the join */
};

/* `left_columns` may include columns of tables that are joined later. */
struct join_choice choose_join(struct planner *planner, enum join_kind kind, double left_rows,
                               struct column_set left_columns, struct join_side *right, struct expr_list conditions);
/* The same for a left side of which only the first rows may be taken. */
struct join_choice choose_join_after(struct planner *planner, enum join_kind kind, const struct plan *left,
                                     struct column_set left_columns, struct join_side *right,
                                     struct expr_list conditions);
/* The fraction of all pairs that satisfy the conditions. */
double join_selectivity(struct planner *planner, double left_rows, struct column_set left_columns,
                        const struct join_side *right, struct expr_list conditions);
/* The rows of the table or source that a key comes from; `otherwise` if it is computed. */
double key_source_rows(struct planner *planner, struct expr *key, double otherwise);
/* With `keep_order` the rows come in the order of the left side. */
struct plan *make_join(struct planner *planner, enum join_kind kind, struct plan *left, struct join_choice choice,
                       bool keep_order);
struct plan *optimize_outer_join(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                 struct goal goal);

/* ---- membership.c ---- */

bool fits_in_memory(const struct planner *planner, double rows); /* of an operator that can't spill */
/* False if a projection has been merged into a subquery's expression, so that its plan can't be used by itself. */
bool passes_columns_as_they_are(const struct expr *expr);
/* Appends the conditions `operand = result` of an IN; false if it is no plain equality. */
bool membership_conditions(struct builder *builder, const struct expr *expr, struct expr_list *out);
/* Without the operators at its top that don't change whether there is a row. */
const struct plan *strip_for_existence(const struct plan *plan);

struct membership {
    struct plan *plan; /* it names no outer column */
    struct column_list columns;
    struct expr_list equalities; /* `outer column = column`, for each of those */
};

/* Reads `EXISTS (SELECT FROM inner WHERE conditions)` as an IN. False if it is none. */
bool as_membership(struct builder *builder, const struct plan *inner, struct expr_list conditions,
                   struct column_set outer, struct membership *out);
/* For expr_rewrite, with the planner. An EXISTS that would run too often becomes an IN, which is hashed. */
struct expr *hash_existence(void *context, struct expr *expr);

/* ---- subquery_lists.c ---- */

/* Appends the conditions `operand = ANY (list)` that an IN or EXISTS implies for the `own` columns. Any other condition has none. */
void add_subquery_lists(struct planner *planner, const struct expr *condition, struct column_set own,
                        struct expr_list *out);
/* The length of such a list, and the cost of computing it. False for any other expression. */
bool subquery_list_estimate(const struct planner *planner, const struct expr *list, double *out_rows, double *out_cost);
/* For expr_rewrite of a filter, with the planner. A costly IN that is asked about few rows becomes an EXISTS. */
struct expr *probe_memberships(void *context, struct expr *condition);

/* ---- derived_keys.c ---- */

struct plan *postpone_derived_keys(struct planner *planner, struct plan *aggregate); /* or it is returned as it is */

/* ---- phases.c ---- */

bool phases_can_split(const struct plan *plan); /* of PLAN_AGGREGATE or PLAN_UNIQUE */
/* Models of both phases, which still need their inputs. The first groups by these keys. */
void phases_split(struct builder *builder, const struct plan *plan, struct sort_keys first_keys,
                  struct plan **out_partial, struct plan **out_final);
/* If a correlated aggregate probes rows that it keeps, it keeps a state for each key instead. Else it is returned as it is. */
struct plan *phases_group_kept_rows(struct planner *planner, struct plan *aggregate);

/* If an aggregate takes many rows from one side of a join, that side is grouped by its keys before the join. */
struct plan *phases_group_before_join(struct planner *planner, struct plan *aggregate);

/* ---- shippable.c, local_conditions.c, distribute.c ---- */

bool expr_is_shippable(struct builder *builder, const struct expr *expr);
bool operator_is_shippable(struct builder *builder, struct plan *plan); /* by itself, without its inputs */
struct plan *postpone_local_conditions(struct planner *planner, struct plan *plan);
/* Adds exchanges. It may add columns. */
struct plan *plan_distribute(struct planner *planner, struct plan *physical);

/* ---- join_order.c ---- */

/* For a filter or an inner join, with all such operators directly below it. */
struct plan *optimize_inner_joins(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                                  struct goal goal);

/* ---- join_search.c ---- */

/* The inner join of the sides, to which it may add conditions. NULL if they are too many, or the links don't connect them. */
struct plan *search_joins(struct planner *planner, struct join_side *sides, size_t side_count, struct expr_list links);

/* ---- barrier.c ---- */

/* Whether it can neither fail on a value of these columns nor pass one on. */
bool condition_is_leakproof(struct builder *builder, struct expr *expr, struct column_set columns);
/* What a scan must check: its barrier, if it has one, and these conditions. */
struct expr_list conditions_with_barrier(struct builder *builder, const struct plan *scan, struct expr_list conditions);

#endif
