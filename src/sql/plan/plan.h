/* plan.h - the tree of operators that computes a statement's rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the binder makes a logical tree: every join a plain join, every scan of the whole table. The planner
 *             makes a physical tree from it, without changing it, and then finishes that tree for the executor.
 * Columns:    an operator passes on the columns of its inputs and adds those that it `produces`; plan_passes_columns
 *             says where it does not. A column that is read below the operator that provides it is an outer column.
 * Invariants: a finished tree refers to columns by position, and holds nothing that changes while it runs. */
#ifndef CAIRN_SQL_PLAN_PLAN_H
#define CAIRN_SQL_PLAN_PLAN_H

#include "scalar/expr/expr.h"
#include "sql/catalog/description.h"

enum plan_kind {
    PLAN_SCAN,   /* produces the table's columns, perhaps the row's stamp, and its key, for rows that pass the filter */
    PLAN_VALUES, /* exprs: row_count rows, one after another */
    PLAN_FILTER, /* with `once`, the filter reads no input and is computed before it */
    PLAN_MAP,    /* exprs: one for each produced column */
    PLAN_EXPAND, /* calls: set-returning functions, run side by side for each row; perhaps an ordinality, last */
    PLAN_JOIN,   /* exprs: pairs of a left and a right key that must be equal; filter: the other conditions */
    PLAN_AGGREGATE, /* gives the keys, a column for each call, and with grouping sets the number of the set */
    PLAN_WINDOW,    /* keys: partition_count of the partition, then those of the order, by which the input is sorted */
    PLAN_SORT,      /* exprs: none, or LIMIT and OFFSET, beyond which no row is needed */
    PLAN_UNIQUE,    /* the first row of those with equal keys, in the order of the input */
    PLAN_LIMIT,     /* exprs: LIMIT and OFFSET; keys: of WITH TIES */
    PLAN_APPEND,    /* UNION ALL: exprs are the columns of each input, one input after another. With keys it merges */
    PLAN_INTERSECT, /* exprs as for PLAN_APPEND */
    PLAN_EXCEPT,
    PLAN_RECURSE,   /* exprs as for PLAN_APPEND; the second input runs again on each round's new rows */
    PLAN_WORK_SCAN, /* the rows of the last round of the PLAN_RECURSE of `cte` */
    PLAN_CTE_SCAN,
    /* Locks the rows of `targets`. filter: what a row that has changed meanwhile must still satisfy. */
    PLAN_LOCK,
    /* As PLAN_LOCK, of one target. exprs: the new row, which it gives in the target's columns. */
    PLAN_UPDATE,
    PLAN_DELETE,
    /* exprs: the new row, then for ON CONFLICT DO UPDATE the updated row, whose condition is the filter. Produces the
     * stored row, then for DO UPDATE the row `excluded` and xmax, and perhaps the stamp. */
    PLAN_INSERT,
    PLAN_SOURCE, /* produces the columns of `source` */
    /* Moves its input's rows between workers. exprs: what a shuffle hashes; keys: the order that a gather keeps. */
    PLAN_EXCHANGE,
};

enum exchange_kind {
    EXCHANGE_GATHER, /* to the client's session; all operators below it run on each worker */
    EXCHANGE_BROADCAST,
    EXCHANGE_SHUFFLE,
};

/* How the rows of a distributed join meet. */
enum join_site { SITE_ANY, SITE_COPARTITIONED, SITE_REPLICATED, SITE_BROADCAST, SITE_SHUFFLE, SITE_ALIGNED };

enum aggregate_phase {
    AGGREGATE_WHOLE,
    AGGREGATE_PARTIAL, /* gives the keys, and then the states of each call */
    AGGREGATE_FINAL,   /* the `args` of a call are its states */
};

enum join_kind { JOIN_INNER, JOIN_LEFT, JOIN_RIGHT, JOIN_FULL, JOIN_SEMI, JOIN_ANTI };

enum join_method {
    JOIN_HASH,    /* keeps all right rows, by key if there are keys */
    JOIN_LOOKUP,  /* the right input is a scan, run for the keys of each left batch */
    JOIN_LATERAL, /* the right input reads columns of the left, and is run for each left row */
};

/* The expression is always a column of the input. */
struct sort_key {
    struct expr *column;
    bool descending, nulls_first;
};

struct sort_keys {
    struct sort_key *items;
    size_t count;
};

enum frame_unit { FRAME_RANGE, FRAME_ROWS, FRAME_GROUPS };
enum frame_edge { FRAME_UNBOUNDED, FRAME_PRECEDING, FRAME_CURRENT, FRAME_FOLLOWING };
enum frame_exclusion { EXCLUDE_NOTHING, EXCLUDE_ROW, EXCLUDE_GROUP, EXCLUDE_TIES };

struct frame {
    enum frame_unit unit;
    enum frame_edge start, end;
    enum frame_exclusion exclusion;
    /* Columns, or NULL. ROWS and GROUPS: the offsets. RANGE: the values of `range_key` at which the frame ends. */
    struct expr *start_offset, *end_offset, *range_key;
};

/* A call of an aggregate, a window function or a set-returning function. */
struct plan_call {
    struct resolved_call resolved;
    struct expr_list args; /* of an aggregate, followed by its sort keys; of a window function, columns */
    size_t argument_count;
    struct sort_key *order; /* of the sort keys; their `column` is not used */
    struct expr *filter;
    bool distinct;
    bool distinct_by_keys; /* with `distinct`: rows are equal if their sort keys are */
    size_t result_count;   /* a set of records gives a column for each field */
    struct frame frame;
};

/* The expressions of an index, over the columns of one scan. */
struct index_exprs {
    struct expr **keys;
    struct expr *predicate;
    bool is_outdated; /* its entries are not what this statement would compute (catalog/indexes/editions.h) */
};

/* How a scan gets the value of one of the leading keys of its index. */
struct scan_key {
    enum { SCAN_KEY_EQUAL, SCAN_KEY_ANY, SCAN_KEY_NULL, SCAN_KEY_JOIN, SCAN_KEY_PAIRED } kind;
    /* EQUAL: the value. ANY: an array of values. PAIRED: an array with the one value for each of those of the last ANY before it. */
    struct expr *value;
    size_t join_key; /* JOIN: which key of the lookup join above */
};

/* A tree of conditions that inverted indexes can answer, listed with each node before its children. */
struct term_condition {
    enum { TERMS_OF_OPERATOR, TERMS_OF_ANY, TERMS_AND, TERMS_OR } kind;
    size_t child_count;
    /* Of the first two kinds: `key function value`, or `key function ANY (value)`. */
    const struct index *index;
    size_t key;
    const struct function *function;
    bool commuted; /* the key is the right operand */
    struct expr *value;
};

/* A condition that may rule out partitions, or entries of an index: `column comparison value`, or `column = ANY (value)`. */
struct column_test {
    int column; /* its position */
    enum comparison comparison;
    bool any;
    struct expr *value;
};

/* Whether a scan of a whole table reads column segments, and when it makes those that are missing. */
enum scan_caching { NOT_CACHED, CACHED_WHEN_REPEATED, CACHED_AT_ONCE };

/* Of the rows that pass a scan's filter, only the first ones by a distance are needed. A sort above the scan orders them. */
struct nearest_search {
    struct expr *query; /* the vector to measure from; NULL: there is no such search */
    struct expr *limit, *offset;
    const struct index *index; /* or NULL */
    int column;                /* the position of the vectors; -1: they are the index's expression */
    unsigned metric;           /* enum vector_metric */
    unsigned effort;           /* as hnsw.ef_search; 0: the search is exact */
    bool is_unfiltered;        /* from the binder: the scan's own SELECT has a LIMIT and no WHERE */
};

struct scan {
    const struct relation *relation;
    const char *alias;
    const struct index_exprs *index_exprs; /* for each index */
    const struct index *index;             /* NULL: the whole table */
    const struct system_key *system_key;   /* or NULL. It takes the place of an index with one key */
    struct scan_key *keys;
    size_t key_count;
    struct expr *low, *high; /* of the key after those */
    bool low_inclusive, high_inclusive;
    bool not_null; /* without those bounds: that key's NULLs are left out */
    bool backward;
    enum scan_caching caching;
    double rows_expected;        /* below a LIMIT: how many it will have to read; else 0 */
    bool point;                  /* it reads one whole primary key */
    bool exact;                  /* the filter says no more than the keys do */
    bool will_lock, will_delete; /* see table_scan_options */
    bool by_row_key;             /* it has no index, and its one key is the row's own: ctid */
    const bool *wanted;
    struct term_condition *terms; /* only rows that may pass these are read. With `index`, a plain list (extents.h) */
    size_t term_count;
    struct column_test *column_tests;
    size_t column_test_count;
    bool merges;          /* its partitions are read in the order of the index */
    size_t constant_keys; /* with `merges`: how many leading keys have one value */
    struct expr *barrier; /* or NULL. Rows must pass it before any condition that could reveal them sees them */
    struct nearest_search nearest;
    /* Only on a worker, in the scan of a table with PARTITION BY: those of the partitions that it reads in turn (shipped_parts.h). */
    struct scan *parts;
    size_t part_count;
};

static inline bool scan_is_nearest(const struct scan *scan) { return scan != NULL && scan->nearest.query != NULL; }

/* Whether the bounds are those of the primary key's first column, which follows the keys of a secondary index. */
static inline bool scan_bounds_row_key(const struct scan *scan)
{
    return scan->index != NULL && scan->key_count == scan->index->key_count &&
           (scan->low != NULL || scan->high != NULL);
}

/* Whether a finished scan goes through the column cache, which has all rows in their stored order. */
static inline bool scan_is_cached(const struct scan *scan) { return scan->caching != NOT_CACHED && !scan->will_lock; }

/* The statistics of one column of a PLAN_SOURCE that has no conditions yet. The distribution lies in the arena. */
typedef bool source_sample_fn(struct sql_txn *txn, const struct plan *plan, size_t column, uint32_t type,
                              struct arena *arena, struct column_statistics *out, struct sql_error *err);

/* See split_source.h. */
struct source_scan {
    const struct split_source *class;
    struct bytes description;
    const char *title; /* for EXPLAIN */
    double rows;       /* estimated */
    const bool *wanted;
    source_sample_fn *sample; /* or NULL */
    uint32_t holder_oid;      /* of the view that names it, for role_scope_enter_source; 0: the statement does */
};

/* A MERGE's input has a NULL key where no row matches, and its filter says whether a row still matches. These follow the new row in
 * its exprs. */
enum merge_expr {
    MERGE_CHOSEN, /* the input's column with the number of the WHEN clause that applies. The new row is computed from it */
    MERGE_CHOICE, /* that number again, for a row that has changed since the scan */
    MERGE_EVENT,  /* from MERGE_CHOSEN: TRIGGER_INSERT, TRIGGER_UPDATE or TRIGGER_DELETE; NULL: nothing */
};

/* A table whose rows an operator locks or changes. */
struct plan_target {
    const struct relation *relation;
    struct column_list columns; /* as its scan produces them: the key is last */
    enum row_lock_mode mode;
    enum row_lock_wait wait;
    int first_slot; /* in a finished plan: where the operator keeps the locked row */
    int key_slot;
    const bool *assigned;  /* for each column: whether SET names it; or NULL */
    bool of_merge;         /* the PLAN_UPDATE is a MERGE: see enum merge_expr */
    unsigned merge_events; /* enum trigger_type: what its WHEN clauses can do */
    /* For each column: whether the input has computed something from it that the filter does not check again. NULL: from none. */
    const bool *read_below;
    /* What a new row must satisfy, over the target's columns; or NULL. Each is true, or raises its error. */
    struct expr *insert_policy, *update_policy, *check_option;
};

struct cte {
    const char *name;
    struct plan *plan;
    struct column_list results;
    size_t references;
    bool materialized; /* it must not be merged into the one query that reads it */
    bool modifies;
    int round_column; /* of a recursive one: an outer column of what reads the last round, so that nothing keeps it */
    struct plan *finished;
    int *result_slots; /* in what `finished` gives */
};

struct plan {
    enum plan_kind kind;
    struct plan **inputs;
    size_t input_count;
    struct column_list produces;
    struct expr_list exprs;
    struct expr *filter;
    struct sort_keys keys;
    struct sort_keys presorted; /* of a sort or a grouping: some of its keys, by which its input is sorted already */
    struct plan_call *calls;
    size_t call_count;

    struct scan *scan;
    struct source_scan *source;
    struct cte *cte;
    enum join_kind join;
    enum join_method method;
    size_t row_count;
    size_t partition_count;
    /* Of INTERSECT, EXCEPT and a recursive UNION: the positions of the columns that decide whether rows are equal. Empty: all. */
    struct column_list compared;
    const bool *grouping_sets; /* for each set and key, whether the set has the key; NULL: one set of all keys */
    size_t set_count;
    bool once, ordinality, all;
    struct plan_target *targets;
    size_t target_count;
    enum { CONFLICT_ERROR, CONFLICT_NOTHING, CONFLICT_UPDATE } on_conflict;
    const struct index **arbiters;
    size_t arbiter_count;

    /* Derived by plan_derive. */
    struct column_set outputs, outer;
    bool is_volatile; /* calls a volatile function, or locks or changes rows */

    /* Set by the planner. */
    double rows, cost;
    double skipped; /* the fraction of its rows that it will not be asked for, which `cost` leaves out */
    size_t ordered; /* how many leading keys it has of the order that its parent asked for */
    bool in_order;  /* and a sort was left out for that, or it is a DISTINCT ON: its rows must stay in their order */
    bool adjacent;  /* a DISTINCT whose input has equal keys side by side */
    bool shared;    /* a scan or a source of which each worker reads its share */
    enum exchange_kind exchange;
    uint32_t group_oid; /* a shuffle sends rows to where this colocation group has their hash; 0: evenly */
    enum join_site site;
    /* It counts on one worker reading all rows of these tables that have one value of the leading key. Each may be NULL. */
    const struct relation *aligned[2];
    enum aggregate_phase phase;

    /* Set when the plan is finished. The operator works on rows of `width` columns: those that its inputs give, then
     * its own (only its own, unless it passes columns on). It gives those at `picks`, which are `layout`. */
    size_t number;
    size_t width;
    struct column_list layout;
    int *picks;
};

/* Only the scans of a statement that names xmin produce stamps (bind/names/bind_xmin.h). */
static inline bool plan_scans_stamps(const struct plan *plan)
{
    return plan->kind == PLAN_SCAN && plan->produces.count == plan->scan->relation->column_count + 2;
}

/* Copies the model and derives its properties. `second` may be NULL, and so may `first`. */
struct plan *plan_make(struct builder *builder, const struct plan *model, struct plan *first, struct plan *second);
/* A copy whose inputs and expressions can be replaced without touching the original. */
struct plan *plan_copy(struct builder *builder, const struct plan *plan);
void plan_derive(struct builder *builder, struct plan *plan);
bool plan_passes_columns(const struct plan *plan);

static inline size_t plan_compared_count(const struct plan *plan)
{
    return plan->compared.count != 0 ? plan->compared.count : plan->width;
}
static inline size_t plan_compared_at(const struct plan *plan, size_t i)
{
    return plan->compared.count != 0 ? (size_t)plan->compared.ids[i] : i;
}

/* How far beyond a row a window operator must have read to compute that row's results. */
enum window_reach { REACH_NEXT_ROW, REACH_PEERS, REACH_PARTITION };
enum window_reach window_reach(const struct plan *window);
static inline bool is_window_function(const struct plan_call *call, enum window_function function)
{
    return call->resolved.function->kind != FUNCTION_AGGREGATE &&
           (enum window_function)call->resolved.function->variant == function;
}

/* Calls `visit` with the place of each expression of this one operator. */
void plan_each_expr(struct plan *plan, void (*visit)(void *context, struct expr **place), void *context);

struct plan *plan_one_row(struct builder *builder);
struct plan *plan_filter(struct builder *builder, struct plan *input, struct expr *condition); /* NULL: no filter */
struct plan *plan_join(struct builder *builder, enum join_kind kind, struct plan *left, struct plan *right,
                       struct expr *condition);
struct plan *plan_unique(struct builder *builder, struct plan *input, struct column_list columns);

/* Collects the expressions of one PLAN_MAP. */
struct plan_mapper {
    struct builder *builder;
    struct plan *input;
    struct expr_list exprs;
    struct column_list produces;
};

/* The id of a column that has the expression's value: the input's own if it is one, else a new one. */
int plan_mapper_add(struct plan_mapper *mapper, struct expr *expr, const char *name);
struct expr *plan_mapper_column(struct plan_mapper *mapper, struct expr *expr); /* the same, as an expression */
struct plan *plan_mapper_finish(struct plan_mapper *mapper);

#endif
