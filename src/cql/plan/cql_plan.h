/* cql_plan.h - binds a statement to its table, and evaluates its terms and predicates.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: what binding makes lies in the binder's arena; what evaluation makes, in the scope's.
 * Threading: pure; time and randomness come through the context's hooks. */
#ifndef CAIRN_CQL_PLAN_CQL_PLAN_H
#define CAIRN_CQL_PLAN_CQL_PLAN_H

#include "cql/schema/cql_schema.h"

enum { CQL_KEY_BYTES_MAX = 65535, CQL_COMBINATIONS_MAX = 65536 /* of the values of several IN */ };

/* ---- binding ---- */

struct cql_marker {
    const char *name;
    const struct cql_type *type;
    const struct cql_table *table;
};

struct binder {
    struct sql_context context;
    const struct cql_keyspace *keyspace;
    const struct cql_table *table;
    struct cql_marker *markers;
    size_t marker_count;
    struct cql_selection *selection; /* while selectors are bound, where aggregates are allowed */
};

/* Which rows a WHERE clause leads to. */
struct cql_access {
    bool partitions_given;            /* by = and IN on the whole partition key */
    bool one_partition;               /* by = alone */
    size_t fixed_count;               /* the first column of the key from the clustering on that has no = or IN */
    bool has_clustering, has_regular; /* some predicate is on such a column */
    const struct cql_index *index;    /* or NULL */
    size_t index_predicate;
    bool searches; /* that predicate needs a range of the index's keys, not one key */
};

struct cql_selection {
    const struct term **aggregates;
    size_t aggregate_count;
    bool *used;           /* for each column: a selector names it */
    size_t group_columns; /* rows that agree in so many columns of the key form a group; 0: no GROUP BY */
    bool backward;
    bool may_lag;          /* a read at ONE may do without a leader */
    struct bytes metadata; /* the protocol's description of the result's columns */
};

/* `expected` may be NULL. `receiver` names the place of the term, for errors and markers. */
bool cql_bind_term(struct binder *binder, struct term *term, const struct cql_type *expected, const char *receiver);
bool cql_has_own_type(const struct term *term);
bool cql_constant_fits(const struct term *term, const struct cql_type *type);
bool cql_bind_call(struct binder *binder, struct term *term, const struct cql_type *expected);
bool cql_bind_cast(struct binder *binder, struct term *term);
bool cql_bind_predicate(struct binder *binder, struct predicate *predicate);
bool cql_bind_where(struct binder *binder, struct cql_statement *statement);
/* The columns of the key that a bound predicate is on; a token is on the partition key. */
size_t cql_first_column(const struct predicate *predicate);
size_t cql_column_span(const struct predicate *predicate);
static inline bool cql_is_bound(const struct predicate *predicate)
{
    return predicate->op >= OP_LT && predicate->op <= OP_GE;
}
/* The predicate that fixes a column to one value or several; or NULL. */
struct predicate *cql_fixing(const struct cql_statement *statement, size_t column);
/* These set statement->table, too. */
bool cql_bind_select(struct binder *binder, struct cql_statement *statement);
bool cql_bind_modification(struct binder *binder, struct cql_statement *statement);
bool cql_bind_timestamp(struct binder *binder, struct cql_statement *statement); /* of a batch, after its statements */

/* ---- evaluation ---- */

struct scope {
    struct sql_context context;
    int64_t now; /* Unix seconds */
    const struct bytes *arguments;
    const struct cql_cell *row;
    const struct bytes *aggregates;
};

/* The result may be unset only if the term is a marker. */
bool cql_evaluate(struct scope *scope, const struct term *term, struct bytes *out);
bool cql_call(struct scope *scope, const struct term *term, struct bytes *out); /* also a cast */
bool cql_is_aggregate(const struct term *term);

/* Zero is the state before the first row. Free `value` at the end. */
struct aggregate_state {
    int64_t count;
    __int128 integer;
    double real;
    struct buf value;
};
bool cql_aggregate_step(struct scope *scope, const struct term *term, struct aggregate_state *state);
bool cql_aggregate_finish(struct scope *scope, const struct term *term, const struct aggregate_state *state,
                          struct bytes *out);

/* The right side of a predicate for one request: one value, or those of IN, sorted and without repeats. */
struct operand {
    struct cql_items values;
    struct bytes key;                                                           /* of m[key] */
    enum cql_match { MATCH_WHOLE, MATCH_START, MATCH_END, MATCH_INSIDE } match; /* of LIKE */
};
bool cql_evaluate_operands(struct scope *scope, const struct predicate *predicates, size_t count, struct operand **out);
/* Whether it is `token(…) < least` or `<= least`, where the least token stands for the end of the ring and bounds nothing. */
bool cql_is_ring_end(const struct predicate *predicate, const struct operand *operand);
bool cql_is_among(const struct cql_type *type, struct bytes value, struct cql_items sorted);
/* In WHERE, null matches nothing. In IF, it equals null. */
bool cql_predicate_holds(struct scope *scope, const struct predicate *predicate, const struct operand *operand,
                         bool in_where, bool *out);

/* For LIKE, and a predicate whose index has an analyzer (cql_match.c). The first turns the operand's value into terms. */
bool cql_find_terms(struct scope *scope, const struct predicate *predicate, struct operand *operand);
bool cql_terms_match(struct scope *scope, const struct predicate *predicate, const struct operand *operand,
                     struct bytes value, bool *out);

/* ---- materialized views (cql_view.c) ---- */

bool cql_define_view(struct sql_context *context, const struct cql_keyspace *keyspace, const struct cql_table *base,
                     struct cql_statement *statement, struct cql_view *out); /* binds the statement */
bool cql_define_view_table(struct sql_context *context, const struct cql_table *base, const struct cql_view *view,
                           const struct cql_statement *statement, struct cql_table *out);

/* ---- positions: the keys of rows (cql_position.c) ---- */

/* The positions from `low` up to but not including `high`, or the one position `low`. */
struct cql_span {
    struct bytes low, high;
    bool single;
    struct bytes *key; /* the values of the key's columns that it fixes, by column */
};
struct cql_spans {
    struct cql_span *at;
    size_t count;
};

bool cql_partition_key(struct sql_context *context, const struct bytes *values, size_t count, struct bytes *out);
bool cql_position_of(struct sql_context *context, const struct cql_table *table, const struct bytes *key,
                     struct bytes *out);
int cql_compare_spans(const void *a, const void *b);  /* by their starts */
struct bytes cql_partition_of(struct bytes position); /* also the position of its static row */
static inline bool cql_is_static_row(const struct cql_table *table, struct bytes position)
{
    return table->key_count > table->partition_count && cql_partition_of(position).n == position.n;
}
struct bytes cql_concat(struct arena *arena, struct bytes first, struct bytes second);
static inline struct bytes cql_end_of(struct arena *arena, struct bytes prefix)
{
    return cql_concat(arena, prefix, BYTES_LIT("\xff"));
}
/* After its rows and its deleted ranges (cql_ranges.c). */
static inline struct bytes cql_end_of_partition(struct arena *arena, struct bytes partition)
{
    return cql_concat(arena, partition, BYTES_LIT("\xff\xff\xff"));
}
/* The parts of a span of cql_spans_of that hold only rows which match. They differ from it where a bound is on several columns
 * that are ordered in different directions. */
struct cql_spans cql_exact_spans(struct scope *scope, const struct cql_statement *statement,
                                 const struct operand *operands, struct cql_span span);
/* The spans that hold all rows which the predicates can match, in the order of reading. A given partition has the span of
 * its static row first, if `with_static`, and those of its other rows if `with_rows`. */
bool cql_spans_of(struct scope *scope, const struct cql_statement *statement, const struct operand *operands,
                  bool with_static, bool with_rows, struct cql_spans *out);

#endif
