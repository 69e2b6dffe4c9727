/* dataflow_internal.h - the operators that turn changes of a view's sources into changes of the view.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a dataflow is a tree of operators. Sources push changes up to their parents, and the root writes the view.
 *            A busy epoch has several tasks, each with a copy of the tree (tasks.h).
 * Ownership: a dataflow lives for one epoch. All that lasts is in the state, or in the operators' positions.
 * Threading: the session's fiber.
 * Errors:    false, with the error in flow->state.err. */
#ifndef CAIRN_SQL_CONTINUOUS_OPERATORS_DATAFLOW_INTERNAL_H
#define CAIRN_SQL_CONTINUOUS_OPERATORS_DATAFLOW_INTERNAL_H

#include "scalar/expr/eval.h"
#include "sql/catalog/schema.h"
#include "sql/catalog/txn/txn.h"
#include "sql/continuous/readers/row_feed.h"
#include "sql/continuous/state/checkpoint.h"
#include "sql/continuous/state/weight.h"
#include "sql/plan/plan.h"
#include "sql/plan/stream_description.h"

enum { DELTA_ROWS = 1024 };

/* The record that a row was made of. */
struct origin {
    const struct flow_operator *source; /* NULL: it is not known */
    struct position position;           /* a topic's partition and offset, or the id of a stream's entry */
};

/* Rows that came (a positive weight: so many times) or went. There is at least one. */
struct delta {
    struct batch rows; /* columns by id; only the sender's outputs are set */
    const int64_t *weights;
    const struct stamp *stamps;   /* NULL unless the dataflow has stamps */
    const struct origin *origins; /* NULL unless the dataflow has origins, and all operators so far carry them */
};

static inline struct origin delta_origin(const struct delta *delta, size_t row)
{
    return delta->origins != NULL ? delta->origins[row] : (struct origin){0};
}

static inline struct stamp delta_stamp(const struct delta *delta, size_t row)
{
    return delta->stamps != NULL ? delta->stamps[row] : (struct stamp){0};
}

struct flow_expr {
    const struct expr *expr;
    struct column_set columns; /* that it reads */
    void **sites;
};

/* A call of an aggregate or of a set-returning function. */
struct flow_call {
    struct resolved_call resolved;
    struct flow_expr *args, *filter;
    size_t argument_count, result_count;
    bool distinct;
    /* An aggregate that lists its rows, or needs them in order. Its sort keys follow the arguments in `args`. */
    bool lists;
    const struct sort_key *order;
    size_t order_count;
};

/* The watermark of a call of tumble or hop, or of the times of rows themselves. */
struct watermark {
    int64_t closed_us; /* windows that end at or before this take no more rows */
    int64_t size_us;   /* of each window; 0: it varies */
    int start_column, end_column;
    bool of_instants;     /* end_column has the row's own time, which is late only before closed_us */
    int64_t committed_us; /* closed_us at the last checkpoint; valid once the operator has finished */
    int64_t next_us;      /* likewise: closed_us in the next epoch will be at least this */
};

/* A column that has the start or the end of a window. */
struct window_key {
    const struct watermark *watermark;
    int column;
};

/* Rows in which it is at most this have a closed window. */
static inline int64_t window_key_closed(const struct window_key *key)
{
    const struct watermark *watermark = key->watermark;
    if (watermark == NULL || watermark->closed_us == INT64_MIN) return INT64_MIN;
    return watermark->closed_us - (key->column == watermark->end_column ? 0 : watermark->size_us);
}

/* Where an operator runs in an epoch that has several tasks. */
enum flow_place {
    FLOW_IN_FIRST_TASK, /* which gets all its rows, and alone calls its finish */
    FLOW_ANYWHERE,      /* it takes rows where they are */
    FLOW_BY_KEY, /* all rows with equal keys meet in one task, and its state for them is apart from that for others */
    FLOW_IN_ALL_TASKS, /* it divides the work itself */
};

/* The key of the rows of one input: these expressions, and then these columns. */
struct flow_routing {
    const struct flow_expr *exprs;
    size_t expr_count;
    struct column_list keys, others; /* the others are all else that the operator reads */
    bool reads_all;                  /* and so `others` is not set */
    bool is_by_content;              /* keys count as equal only if they are identical, and may have any type */
};

struct flow_operator;

struct flow_class {
    bool (*push)(struct flow_operator *op, size_t side, const struct delta *delta);
    /* Once in an epoch, after its inputs: a source reads now, and others pass on what they have held back. May be NULL. */
    bool (*finish)(struct flow_operator *op);
    void (*deinit)(struct flow_operator *op); /* may be NULL */
    /* In the first task, before the snapshot is taken: adds the stored rows that it will read. Its position then begins with a snapshot. May be NULL. */
    bool (*prepare)(struct flow_operator *op, struct feed_parts *parts);
};

/* What an earlier state of the view has read of a source. */
struct earlier_reading {
    const struct state *state;
    const struct position *position; /* NULL: it may have read anything */
    uint16_t space;
};

/* What streams and topics have in common: each record is read once, and may be gone later. */
struct flow_log {
    bool is_topic;
    bool (*put_end)(struct flow_operator *op, struct buf *out); /* appends its present end, as start_at would have it */
    /* Whether a view that began now would miss something of that. If it can't be known, the answer is yes. */
    bool (*has_lost)(struct flow_operator *op, const struct earlier_reading *earlier, bool *out);
};

struct flow_operator {
    const struct flow_class *class;
    struct dataflow *flow;
    struct flow_operator *parent;
    size_t side;     /* which input of its parent it is */
    uint16_t number; /* its space in the state, and the index of its position */
    struct arena scratch;
    enum flow_place place;
    struct flow_routing *routing;   /* of each side, for FLOW_BY_KEY */
    struct flow_operator *exchange; /* its parent, if its rows change tasks there */

    /* What is known of the changes that it gives. */
    bool append_only;
    bool in_stream_order; /* they follow the order of one stream, however that is cut into epochs */
    bool is_unique;       /* no two of its rows agree in unique_columns, and a row goes before its successor comes */
    struct column_list unique_columns;
    const struct window_key *window_key; /* the first of those; its closed windows don't change any more. Or NULL */
    bool is_endless;                     /* more and more rows come, and stay, although no table grows */
    const struct watermark *watermark;   /* no row has a window that is closed; or NULL */

    bool carries_origins;       /* it is a source, or passes each row on at once and with its origin */
    const char *source_name;    /* of a table, a stream or a topic; else NULL */
    const struct flow_log *log; /* of a stream or a topic; else NULL */

    /* The rows that flow_emit has collected. */
    struct origin *held_origins;
    struct origin origin; /* that the next row gets, if it carries origins */
    struct column_list row_columns;
    struct value *held;
    int64_t *held_weights;
    struct stamp *held_stamps;
    struct stamp stamp; /* that the next row gets; the operator sets it */
    size_t held_count;
    struct arena held_arena;
};

/* What the fingerprint covers. All but the first only compare two queries, and are never stored. */
enum flow_print {
    PRINT_STORED,
    PRINT_EXACT,  /* also every detail of the plan and of its expressions */
    PRINT_GROUPS, /* the same, for last_groups and all below it alone; the result is groups_print */
    /* Only what the state means: no step that has none and whose rows never go, and not the arguments of aggregates of such rows. */
    PRINT_LAYOUT,
};

struct call_print {
    uint64_t function; /* with its types, and all else that the form of its state depends on */
    uint64_t arguments;
};

struct dataflow {
    struct arena arena;
    struct builder builder; /* for the types and names of columns */
    struct evaluator evaluator;
    struct time_zone time_zone;
    const struct relation *view;
    const struct relation *outer_view; /* the transaction's computed_view before this one */
    struct state state;
    uint8_t prefix[4];
    struct flow_operator **operators; /* inputs before their parents; a join may put them out of the order of numbers */
    size_t operator_count, stream_count;
    const struct relation **tables; /* that it reads */
    size_t table_count;
    uint64_t fingerprint; /* of all that gives the stored state its meaning */
    enum flow_print print;
    uint64_t groups_print;
    const struct flow_operator *last_groups; /* with PRINT_GROUPS: the grouping that is nearest to the root, or NULL */
    struct call_print *call_prints;          /* with PRINT_LAYOUT: of all aggregates */
    size_t call_print_count;
    uint64_t hash_seed;
    bool calls_routines;
    bool follows_clock; /* its rows may change without input */
    bool has_stamps;    /* see stamp.h; the first task decides it for each epoch */

    struct checkpoint checkpoint;
    bool is_first;          /* no epoch has been committed */
    bool has_backlog;       /* a stream has not been read to its end */
    uint64_t reading_ns;    /* for how long each stream may be read; 0: to its end */
    bool has_clock_changes; /* rows or state have come or gone as time has passed */
    uint64_t missed_entries;
    int64_t now_us;
    int64_t net_rows; /* of the view */
    uint64_t changed_rows;

    /* Rises whenever rows may follow that were written after all that came before had been read (lookup.c). */
    uint64_t input_round;
    const struct flow_operator *source_at_hand;

    struct {
        const struct relation *joined_table; /* that it follows for a join with events; or NULL */
        bool stores_endlessly;
    } advice;                      /* for flow_advise */
    const struct sql_error *unmet; /* not NULL: the operators must not run; see flow_await_index */

    struct feed_parts parts; /* all stored rows that it reads */
    uint64_t pace_rows;      /* that it takes from each topic, if reading_ns is not 0 */
    bool is_paced;           /* a topic had more */
    uint64_t rows_alone;     /* how many more it may read before it is to begin again with several tasks */
    bool stays_alone;        /* a source needs all its rows in one task */
    bool wants_tasks;        /* it has failed for that reason */
    struct team *team;       /* NULL: this task is the only one */
    size_t task, task_count;
    uint64_t received_rows;
    struct buf late_rows; /* that are yet to be sent to the first task */

    const struct flow_operator *failed_on_rows; /* in its expressions, before it has done anything with its delta */
    struct column_set failed_columns;           /* that the failing expression reads */
    struct memo errors;                         /* see flow_defer_error */

    bool has_origins;
    struct input_times *input_times;       /* NULL: each window has one watermark for all its inputs */
    struct set_aside *set_aside;           /* or NULL */
    struct flow_operator *replayed_groups; /* not NULL: no source is read, and this grouping gives all its rows again */
};

static inline uint32_t flow_type(const struct dataflow *flow, int column) { return flow->builder.columns[column].type; }
static inline struct position *flow_position(const struct flow_operator *op)
{
    return &op->flow->checkpoint.positions[op->number];
}

static inline unsigned flow_key_flags(const struct sort_key *key)
{
    return (key->descending ? KEY_DESCENDING : 0u) | (key->nulls_first ? KEY_NULLS_FIRST : 0u);
}

/* ---- view.c ---- */

/* Call flow_compile next, and flow_close whatever they return. Several flows are closed in the opposite order. */
bool flow_init(struct dataflow *flow, struct sql_txn *txn, const struct relation *view, int64_t now_us,
               struct sql_error *err);
bool flow_run(struct dataflow *flow); /* this task's part of an epoch */
void flow_close(struct dataflow *flow);

/* ---- dataflow.c ---- */

/* `size` is that of a struct that begins with struct flow_operator. */
void *flow_add_operator(struct dataflow *flow, const struct flow_class *class, size_t size,
                        struct flow_operator *const *inputs, size_t input_count);
void flow_inherit(struct flow_operator *op, const struct flow_operator *input); /* all that is known of its changes */
struct sql_context flow_context(const struct dataflow *flow, struct arena *arena);
const struct value **flow_columns(struct flow_operator *op,
                                  const struct delta *copied); /* in scratch; may be of NULL */
/* These two are for a push that has done nothing else with its delta yet. If they fail, it gets the rows again in smaller parts. */
bool flow_eval(struct flow_operator *op, const struct flow_expr *exprs, size_t count, const struct batch *rows,
               const struct value **out); /* in scratch */
bool flow_select(struct flow_operator *op, const struct flow_expr *condition, const struct batch *rows,
                 uint32_t **out_rows, size_t *out_count);
/* A row that causes an error may exist only in passing, as when it has met the old version of its partner. So the caller leaves
 * it out, and the error gets the row's weight. False if the error is not one of a row. */
bool flow_defer_error(struct dataflow *flow, int64_t weight);
/* The same for one row that `from` gives, which may lack its columns. */
bool flow_defer_row(const struct flow_operator *from, const struct delta *row);
/* For a row that need not fail again when it goes, and so can't be set aside. */
bool flow_defer_passing_error(struct dataflow *flow, int64_t weight);
bool flow_error_is_of_row(const struct sql_error *error);
bool flow_check_errors(
    struct dataflow *flow); /* at the end of an epoch: fails with one whose rows have not gone again */
void flow_encode_errors(const struct dataflow *flow, struct buf *out);
bool flow_merge_errors(struct dataflow *flow, struct reader *in); /* those of another task; false if they are corrupt */
bool flow_check_order_key(const struct dataflow *flow, size_t bytes); /* such a key can't be shortened */
bool flow_values_identical(struct value a, struct value b);
bool flow_push(struct flow_operator *from, const struct delta *delta);
/* Pushes some rows of a delta, with some of its columns. */
bool flow_push_some(struct flow_operator *from, const struct delta *delta, struct column_set columns,
                    const uint32_t *rows, size_t count);
hlc_t flow_time(const struct dataflow *flow); /* of the epoch, after all commits that it reads */
/* Copies a row with the columns of op->row_columns, and pushes once enough are collected. */
bool flow_emit(struct flow_operator *op, const struct value *row, int64_t weight);
bool flow_emit_rest(struct flow_operator *op);
void flow_encode_row(const struct dataflow *flow, struct column_list columns, const struct value *row, struct buf *out);
bool flow_decode_row(const struct dataflow *flow, struct column_list columns, struct reader *in, struct arena *arena,
                     struct value *out);
void flow_read_row(const struct delta *delta, struct column_list columns, size_t row, struct value *out);

/* ---- exchange.c, tasks.c ---- */

enum { CHANNEL_ROWS, CHANNEL_SHARED, CHANNEL_OWN, CHANNEL_OWN_SECOND, CHANNELS };
static inline uint32_t flow_channel(const struct flow_operator *op, unsigned which)
{
    return (uint32_t)op->number * CHANNELS + which;
}

void flow_route(struct flow_operator *op, size_t side, struct flow_routing routing); /* makes it FLOW_BY_KEY */
void flow_add_exchanges(struct dataflow *flow);
size_t flow_owner(const struct dataflow *flow, struct bytes key); /* the task whose bucket has the key */
bool flow_take_rows(void *op, struct bytes message);              /* of another task; they go to the parent of `op` */
/* Each of these three must be called by all tasks. The first closes a channel, and takes all that comes on it. */
bool flow_drain(struct dataflow *flow, uint32_t channel, bool (*take)(void *ctx, struct bytes message), void *ctx);
bool flow_share(struct flow_operator *op, struct bytes own, struct bytes **out_all); /* what each task has given */
bool flow_share_highest(struct flow_operator *op, int64_t *number);
bool flow_share_arrival_time(struct flow_operator *op, int64_t *out_us); /* until which its sources have been read */
bool flow_keep_late_row(struct dataflow *flow, struct bytes row);        /* counts and stores it */

/* ---- compile.c ---- */

/* Makes the operators for flow->view, or fails with the reason why its query can't be maintained. */
bool flow_compile(struct dataflow *flow);

/* ---- sources.c, topic_source.c, collection_source.c ---- */

/* A source calls it before it passes rows on. False, without an error, if the epoch turns out to be too much for one task. */
bool flow_will_read(void *flow, size_t rows);
/* For a struct row_feed whose images are rows of op->row_columns. */
bool flow_emit_image(void *op, struct bytes image, int64_t weight);
struct feed_sharing flow_sharing(struct flow_operator *op);
/* Passes on new rows: page[c] has the values of op->row_columns.ids[c]. A flow that has origins needs `positions`. */
bool flow_push_page(struct flow_operator *op, const struct value **page, const struct position *positions,
                    size_t count);
struct record_tracking flow_tracking(struct flow_operator *op);
/* So many records have left a stream or a topic unread. Fails, or only counts them, as the option on_lost_input says. */
bool flow_note_missed(struct flow_operator *source, uint64_t count);
struct stream_name flow_stream_name(const struct flow_operator *stream);

/* The positions in the table of the columns that are given. */
struct flow_operator *flow_table(struct dataflow *flow, const struct relation *table, struct column_list columns,
                                 struct column_list positions, bool of_cql);
struct flow_operator *flow_collection(struct dataflow *flow, const char *database, const char *name,
                                      struct column_list columns, int id_column);
bool flow_hold_topics(struct dataflow *flow); /* against compaction, for a view that begins without an epoch */
struct flow_operator *flow_topic(struct dataflow *flow, struct bytes description, struct column_list columns);
struct flow_operator *flow_stream(struct dataflow *flow, struct bytes description, struct column_list columns);
struct flow_operator *flow_values(struct dataflow *flow, struct column_list columns, const struct flow_expr *exprs,
                                  size_t row_count);

/* ---- stateless.c ---- */

struct flow_operator *flow_filter(struct flow_operator *input, struct flow_expr condition, struct column_set kept);
struct flow_operator *flow_map(struct flow_operator *input, const struct flow_expr *exprs, struct column_list produced);
/* renamed[i] has the columns of input i that become `produced`. */
struct flow_operator *flow_union(struct flow_operator *const *inputs, size_t count, const struct column_list *renamed,
                                 struct column_list produced);
/* `produced` has the results of the calls, and then perhaps an ordinality. */
struct flow_operator *flow_expand(struct flow_operator *input, const struct flow_call *calls, size_t call_count,
                                  struct column_list produced, struct column_set kept);

/* How an operator makes a column: NULL unless it is a map that computes it, and -1 unless it is a union that renames it. */
const struct flow_expr *flow_map_expr(const struct flow_operator *op, int column);
int flow_union_column(const struct flow_operator *op, size_t side, int column);

/* ---- window.c, join.c, aggregate.c, output.c ---- */

/* Follows a call of tumble or hop, and takes out the rows that are late. `shown` is what is kept of those. */
struct flow_operator *flow_window(struct flow_operator *input, struct flow_expr event_time, struct watermark model,
                                  struct column_list shown);

const struct watermark *flow_window_watermark(const struct flow_operator *window);
const struct flow_expr *flow_window_time(const struct flow_operator *op); /* NULL unless it is of flow_window */
/* After it has finished: its inputs have reached this event time, or INT64_MIN. That counts from the next epoch on. */
void flow_window_advance(struct flow_operator *window, int64_t time_us);

/* Stands between flow_window and the flow_over of session_start, whose state it prunes. It also prunes that of a grouping whose first
 * keys are the partition and the session's start, if one is attached. */
struct flow_operator *flow_sessions(struct flow_operator *window, struct sort_keys keys, int64_t gap_us);
void flow_sessions_attach(struct flow_operator *sessions, const struct flow_operator *over,
                          struct flow_operator *groups);

struct join_side {
    struct flow_operator *input;
    struct column_list columns;
    struct flow_expr *keys;
    bool preserved; /* its rows are given also without a match */
    /* Of an interval join: that of a column in `columns`, and by how much a partner may be later. Otherwise NULL. */
    const struct watermark *watermark;
    int64_t reach_us;
};
/* `condition` is what must hold beside equal keys; it may be NULL. */
struct flow_operator *flow_join(const struct join_side sides[2], size_t key_count, const struct flow_expr *condition);

/* `results` has a column for each call. */
struct flow_operator *flow_aggregate(struct flow_operator *input, struct column_list keys,
                                     const struct flow_call *calls, struct column_list results);
bool flow_take_groups(void *ctx, struct bytes message);   /* of another task, for the aggregate `ctx` */
bool flow_replay_groups(struct flow_operator *aggregate); /* gives the row of each stored group */
/* Makes a grouping by window give each group once, when the window has closed. */
void flow_emit_final_groups(struct flow_operator *groups);
/* Makes a grouping of rows that never go forget the groups that have got no row for so long. False if its state would grow all the
 * same. */
bool flow_forget_idle_groups(struct flow_operator *groups, int64_t idle_us);

struct flow_operator *flow_output(struct flow_operator *input, struct column_list results);
bool flow_shows_unique_columns(const struct flow_operator *input, struct column_list results);
void flow_begin_row_key(const struct flow_operator *output, struct buf *key); /* replaces the content */
bool flow_drop_row(struct flow_operator *output, struct bytes key, const struct value *row);

/* ---- lookup.c, retention.c, sink_output.c ---- */

struct flow_lookup {
    const struct relation *table;
    const struct index *index;
    const struct flow_expr *event_keys, *row_keys; /* for the leading keys of the index */
    size_t key_count;
    struct column_list event_columns, row_columns;
    struct column_list positions; /* of row_columns in the table */
    int mark_column;              /* is true unless the event is given without a row */
    /* What must hold beside equal keys: of the row alone, and of the pair. Either may be NULL. */
    const struct flow_expr *row_condition, *condition;
    bool is_left;
};

struct flow_operator *flow_lookup(struct flow_operator *events, const struct flow_lookup *plan);
/* Drops old late rows, and unless it is NULL, the old rows of `output`. Those are numbered, or stored by `window`. */
void flow_retention(struct dataflow *flow, struct flow_operator *output, const struct window_key *window);
hlc_t flow_newest_old_version(const struct dataflow *flow); /* what was stored until then is past the retention */
void flow_sink_output(struct flow_operator *input, struct column_list results);

/* ---- over.c, clock.c, timed.c, sets.c ---- */

struct over_call {
    struct resolved_call resolved;
    struct column_list arguments; /* positions in flow_over.columns, as is the filter if it is not -1 */
    int filter;
    /* How far a frame, lag or lead reaches. A frame from the partition's start has -1 rows preceding, and none following. */
    int64_t preceding, following;
    enum { OVER_ROWS, OVER_PEERS, OVER_PARTITION } end;
    int64_t number; /* the constant argument of nth_value or ntile; 1 for first_value */
    /* Not NULL for a frame that is found in the whole partition. `preceding` and `following` are then the offsets of its ends. */
    const struct frame *frame;
};

struct flow_over {
    struct sort_keys keys;
    size_t partition_count;
    struct column_list columns; /* of the input that it keeps and gives */
    struct over_call *calls;
    size_t call_count, shown_count; /* the results of the first calls are given */
    int64_t limit; /* unless it is -1, only rows are given for which a row_number or rank is at most this */
    size_t limited_call;
    int64_t rows_behind, rows_ahead; /* the most that any call looks at */
    bool needs_peers, needs_partition;
};

struct flow_operator *flow_over(struct flow_operator *input, const struct flow_over *over, struct column_list results);
/* Passes the rows for which `time comparison bound` holds. Both are dates or timestamps. */
struct flow_operator *flow_clock(struct flow_operator *input, struct flow_expr time, enum comparison comparison,
                                 int64_t bound, struct column_list kept);

/* The expressions read the kept columns, and one other that stands for the clock. */
struct flow_timed {
    struct column_list kept;
    const struct flow_expr *value, *indicators;
    size_t indicator_count;
};

struct flow_operator *flow_timed(struct flow_operator *input, const struct flow_timed *plan, int result);
struct flow_operator *flow_sets(struct flow_operator *const inputs[2], const struct column_list renamed[2],
                                struct column_list produced, bool is_except, bool all);

#endif
