/* operator.h - operators, and what they share while a statement runs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An operator gives batches when it is asked, and knows its inputs only through exec_pull. A batch is valid until its
 * operator is asked again. Errors are false, with the evaluator's error filled. */
#ifndef CAIRN_SQL_EXEC_OPERATOR_H
#define CAIRN_SQL_EXEC_OPERATOR_H

#include "rowset/row_bytes.h"
#include "rowset/row_merger.h"
#include "scalar/expr/eval.h"
#include "sql/catalog/txn/engine.h"
#include "sql/catalog/txn/runtime.h"
#include "sql/exec/key_index.h"
#include "sql/plan/explain.h"

#define BATCH_ROWS 1024

struct env_worker;
struct exec_operator;
struct row_table;
struct table_row;
struct table_scan_options;
struct task;

struct execution {
    struct evaluator evaluator;
    struct sql_runtime *runtime;
    struct arena *arena; /* lives as long as the execution */
    const struct finished_plan *plan;
    struct exec_operator **operators; /* by plan.number; made when first asked */
    struct subquery_run **subqueries; /* by subquery.number; the same */
    struct row_table *tables;         /* all that were made, for freeing */
    struct operator_counts *counts;   /* by plan.number, for EXPLAIN ANALYZE; else NULL */
    uint64_t subplan_ns;              /* with counts: what the running operator has spent in subplans for this batch */
    struct exec_memory memory;
    struct row_checker row_checker; /* asked after each batch */
    struct task *task;              /* if this is a fragment of a distributed query, on one of its workers */
    uint64_t hash_seed;             /* 0 until the first hash table needs it */
    uint64_t rounds;                /* of all recursive queries so far */
    uint64_t rows_changed;
    bool row_by_row;                   /* a volatile routine must see the rows that the statement has written so far */
    const struct plan *counted_change; /* the operator whose rows those are */
    /* Of a fragment: where it computes (invariant 7), or NULL; and what it has to do whenever it is back on the loop. */
    struct env_worker *worker;
    void (*on_return)(struct execution *execution);
};

struct operator_class {
    size_t size; /* of the operator's struct, which begins with struct exec_operator and starts zeroed */
    /* Before the first batch of each run. The inputs have been rewound. May be NULL. */
    bool (*start)(struct exec_operator *op);
    /* Fills the columns of `out`, which has room for plan->width, and its count: 0 at the end. `wanted` is how many
     * rows the caller needs now; an operator whose work has effects must not do more than that. */
    bool (*next)(struct exec_operator *op, size_t wanted, struct batch *out);
    void (*close)(struct exec_operator *op); /* may be NULL */
};

struct exec_operator {
    const struct operator_class *class;
    struct execution *execution;
    const struct plan *plan;
    struct arena scratch; /* emptied before each call of `next` */
    bool started, ended;
    struct batch made; /* by the last `next` */
    size_t given;      /* how much of it the caller has had */
    const struct value **picked;
    bool *is_picked;     /* by column of `made`. `next` need not fill the others */
    struct cte_run *cte; /* if it is the root of a WITH query: the rows that it has given */
};

extern const struct operator_class scan_operator, values_operator, filter_operator, map_operator, expand_operator,
    limit_operator, append_operator, unique_operator, compare_sets_operator, join_operator, aggregate_operator,
    window_operator, sort_operator, recurse_operator, work_scan_operator, cte_scan_operator, lock_operator,
    change_operator, insert_operator, source_operator, merge_operator, nearest_operator;

/* ---- operator.c ---- */

void execution_init(struct execution *execution, struct sql_runtime *runtime, const struct finished_plan *plan,
                    size_t column_count, struct arena *arena);
void execution_deinit(struct execution *execution);
struct exec_operator *exec_operator_of(struct execution *execution, const struct plan *plan);
/* At most `wanted` rows, with the columns of plan->layout; none at the end. */
bool exec_pull(struct execution *execution, const struct plan *plan, size_t wanted, struct batch *out);
/* The same for the plan of a subquery or a WITH query, which is no input of the operator that waits for it. */
bool exec_pull_subplan(struct execution *execution, const struct plan *plan, size_t wanted, struct batch *out);
/* The last `count` rows of the last pull come again. */
void exec_give_back(struct execution *execution, const struct plan *plan, size_t count);
void exec_rewind(struct execution *execution, const struct plan *plan); /* the next pull starts a new run */
void exec_leave_loop(struct execution *execution);                      /* if it may */
void exec_return_to_loop(struct execution *execution);

static inline bool exec_input(struct exec_operator *op, size_t input, size_t wanted, struct batch *out)
{
    return exec_pull(op->execution, op->plan->inputs[input], wanted, out);
}
static inline struct evaluator *exec_evaluator(struct exec_operator *op) { return &op->execution->evaluator; }
static inline struct sql_runtime *exec_runtime(struct exec_operator *op) { return op->execution->runtime; }
/* Only for the operators that a worker refuses to run (distribute/plan_bytes.c), and for the gather. */
static inline struct sql_txn *execution_txn(const struct execution *execution)
{
    ASSERT(!execution->runtime->is_worker);
    return runtime_txn(execution->runtime);
}
static inline struct sql_txn *exec_txn(struct exec_operator *op) { return execution_txn(op->execution); }
static inline struct sql_error *exec_error(struct exec_operator *op) { return op->execution->evaluator.context.error; }
/* The statement's context, allocating from this arena. */
static inline struct sql_context exec_context(struct exec_operator *op, struct arena *arena)
{
    struct sql_context context = op->execution->evaluator.context;
    context.arena = arena;
    return context;
}

/* to[c] becomes the given rows of from[c]; NO_ROW gives NULL. `to` may be `from`. */
void batch_gather(struct arena *arena, const struct value **from, size_t count, const uint32_t *rows, size_t row_count,
                  const struct value **to);
/* As batch_gather, into the first columns of the operator's result. It leaves out those that nobody reads. */
void batch_gather_picked(struct exec_operator *op, const struct value **from, size_t count, const uint32_t *rows,
                         size_t row_count, const struct value **to);
static inline void batch_read_row(const struct value **columns, size_t count, size_t row, struct value *out)
{
    for (size_t c = 0; c < count; c++) out[c] = columns[c][row];
}
/* Keeps the rows of a batch of `width` columns for which the condition is true. */
bool batch_filter(struct exec_operator *op, const struct expr *condition, struct batch *batch, size_t width);
/* How many rows to ask for after `asked` rows gave none that is wanted. */
size_t exec_ask_more(const struct plan *plan, size_t asked);
/* An empty index with the execution's seed. The caller fills in its representations. */
struct key_index exec_key_index(struct execution *execution, size_t key_count);

/* ---- memory.c ---- */

void exec_memory_init(struct execution *execution);
bool exec_memory_check(struct execution *execution, enum memory_kind kind, size_t own_bytes); /* error 53200 */
/* exec_memory_set and that check, for a table of rows. It also fails if there are too many rows to number. */
bool exec_memory_count_rows(struct execution *execution, enum memory_kind kind, size_t row_count, size_t *counted,
                            size_t bytes);
/* For an arena of values that are computed for one batch. */
static inline size_t exec_scratch_limit(const struct execution *execution)
{
    return MAX(execution->memory.bytes_max, (size_t)4 << 20);
}

/* ---- row_table.c: rows that an operator keeps ---- */

struct row_table {
    struct execution *execution;
    struct row_table *next_table;
    size_t width, count;
    struct value **rows;
    struct arena arena; /* the rows; the owner may allocate here too */

    struct key_index index; /* on the first columns, which no two rows may have in common. It may have no keys */
    size_t capacity, counted_bytes;
    struct row_types *sorted_types; /* by column, of all rows that it has sorted; NULL until it is needed */
    enum memory_kind memory_kind;   /* an owner that spills sets it, and asks row_table_is_full */
};

/* The table lives as long as the execution. */
struct row_table *row_table_new(struct execution *execution, size_t width, size_t key_count);
void row_table_set_key(struct row_table *table, size_t key, uint32_t type);
void row_table_clear(struct row_table *table);        /* and frees its memory */
bool row_table_check_memory(struct row_table *table); /* call it after each batch */
static inline bool row_table_is_full(const struct row_table *table)
{
    return table->memory_kind == MEMORY_SPILLABLE && table->count != 0 &&
           exec_memory_is_short(&table->execution->memory, table->counted_bytes);
}
static inline uint32_t row_table_hash(const struct row_table *table, const struct value *keys)
{
    return key_index_hash(&table->index, keys);
}
/* Copies the row, with what its values point at. The hash matters only if there are keys. */
struct value *row_table_add(struct row_table *table, const struct value *row, uint32_t hash);
bool row_table_add_batch(struct row_table *table, const struct batch *batch,
                         const int *slots); /* no keys; NULL: in order */
/* The row with these keys, or NO_ROW. */
uint32_t row_table_find(const struct row_table *table, const struct value *keys, uint32_t hash);
/* The same for each row of keys[key][row]. Returns their hashes. */
const uint32_t *row_table_find_all(const struct row_table *table, const struct value *const *keys, size_t count,
                                   struct arena *arena, uint32_t *out_rows);
/* The row with the keys of `row`, which is added if there is none. */
struct value *row_table_intern(struct row_table *table, const struct value *row, bool *out_added);
/* The number of the row with the keys keys[key][row]. If there is none, it is added, with zeros in its other columns. */
uint32_t row_table_intern_keys(struct row_table *table, const struct value *const *keys, size_t row, uint32_t hash);
/* As that, without a search. The caller adds such rows to the index before anything else uses it. */
uint32_t row_table_add_unindexed(struct row_table *table, const struct value *const *keys, size_t row);
/* Gives up to BATCH_ROWS rows from *position on, with their first `width` columns, and advances it. */
void row_table_give(const struct row_table *table, size_t width, size_t *position, size_t wanted, struct arena *arena,
                    struct batch *out);

struct row_order *row_order_of(struct arena *arena, struct sort_keys keys);
/* Fails if the rows' sort keys are row values that do not compare with those that the table has sorted. */
bool row_table_check_keys(struct row_table *table, const struct row_order *order, size_t count,
                          struct value *const *rows, size_t row_count);
/* Stable. The index is useless afterwards. */
bool row_table_sort(struct row_table *table, const struct row_order *order, size_t count);

/* ---- between operators ---- */

/* Restarts a lookup join's scan for these values of the join's keys: keys[key][row]. */
void scan_set_join_keys(struct execution *execution, const struct plan *scan, const struct value **keys, size_t count);
/* If the plan is a scan of a whole table, has it count the rows that it reads as the statement's progress. */
bool scan_count_progress(struct execution *execution, const struct plan *plan);
/* Sets the options' limits from the scan's column tests. They lie in its scratch arena. */
bool scan_compute_limits(struct exec_operator *op, struct table_scan_options *options);
void scan_give_rows(struct exec_operator *op, const struct table_row *rows, size_t count, struct batch *out);
bool exec_run_subquery(struct evaluator *evaluator, const struct subquery *subquery, const struct value *arguments,
                       struct value *out);
bool exec_finish_cte(struct execution *execution, const struct cte *cte); /* runs it to its end */
void exec_close_cte(struct cte_run *run);
/* The values of LIMIT and OFFSET; -1 for no limit. */
bool exec_limit_values(struct exec_operator *op, int64_t *out_count, int64_t *out_offset);

bool values_are_identical(struct value a, struct value b); /* stricter than equality: 1.0 is not 1.00 */

/* The values of some outer columns when a result was computed, to tell whether it still holds. */
struct outer_snapshot {
    struct row_table *values;
};

/* True if the values differ from those of the last call, or if it is the first. */
bool outer_snapshot_update(struct execution *execution, struct outer_snapshot *snapshot, struct column_set columns);

#endif
