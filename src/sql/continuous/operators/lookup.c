/* lookup.c - lookup joins: each event meets the rows that a table has for its key, once. The operator stores nothing.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An event must find a row that was committed before it, or an inner join would lose it for good. The epoch's snapshot does not
 * promise that, because streams and topics are read after it was taken. So the operator takes a snapshot of its own once it has
 * the events, and a new one whenever flow->input_round says that later events may follow. Rows are cached as long as the snapshot lasts.
 *
 * The keys of a delta are read together, and its events are then given in their order. If their rows don't fit the cache, the
 * delta is halved, down to a single event, whose rows are given as they are read. */
#include "data/txn/handover.h"
#include "sql/continuous/operators/dataflow_internal.h"
#include "sql/continuous/readers/table_feed.h"
#include "sql/storage/table.h"

enum { CACHE_BYTES_MAX = 32 << 20 };

struct cached_row {
    struct cached_row *next;
    struct value values[]; /* of plan.row_columns */
};

struct cached_key {
    struct memo_entry memo;
    struct cached_row *first, *last;
    uint64_t reading; /* the number of the read that fetches its rows */
};

struct lookup_operator {
    struct flow_operator base; /* gives the event's columns, the row's, and the mark */
    struct flow_lookup plan;
    bool *wanted; /* for each column of the table */

    uint64_t input_round;
    hlc_t snapshot; /* 0: it has none for this round */
    uint64_t reading;
    struct memo keys;
    struct arena cache, page_arena;
    struct buf key;

    /* The event at hand. */
    struct value *pair;
    struct batch pair_as_batch;
    int64_t weight;
    bool has_match;
};

static void clear_cache(struct lookup_operator *lookup)
{
    memo_clear(&lookup->keys);
    arena_reset(&lookup->cache);
}

/* False if a part of the key is NULL. */
static bool encode_key(struct lookup_operator *lookup, const struct flow_expr *exprs, const struct value *const *values,
                       size_t row)
{
    buf_clear(&lookup->key);
    for (size_t k = 0; k < lookup->plan.key_count; k++) {
        if (values[k][row].null) return false;
        value_encode_key(exprs[k].expr->type, values[k][row], 0, &lookup->key);
    }
    return true;
}

/* ---- giving pairs ---- */

static void begin_event(struct lookup_operator *lookup, const struct delta *delta, size_t row)
{
    flow_read_row(delta, lookup->plan.event_columns, row, lookup->pair);
    lookup->base.stamp = delta_stamp(delta, row);
    lookup->base.origin = delta_origin(delta, row);
    lookup->weight = delta->weights[row];
    lookup->has_match = false;
}

static bool pair_matches(struct lookup_operator *lookup, bool *out)
{
    struct flow_operator *op = &lookup->base;
    struct evaluator *evaluator = &op->flow->evaluator;
    const struct value *result;
    struct arena_mark mark = arena_mark(&op->scratch);
    evaluator->sites = lookup->plan.condition->sites;
    bool ok = expr_eval(evaluator, lookup->plan.condition->expr, &lookup->pair_as_batch, &op->scratch, &result);
    *out = ok && value_is_true(*result);
    arena_release(&op->scratch, mark);
    if (ok) return evaluator_work(evaluator, 1);
    lookup->has_match = true; /* an event that is set aside is not given without a row either */
    op->flow->failed_columns = lookup->plan.condition->columns;
    return flow_defer_row(op, &(struct delta){lookup->pair_as_batch, &lookup->weight, NULL, &op->origin});
}

/* With NULL, gives the event without a row. */
static bool emit_pair(struct lookup_operator *lookup, const struct value *row)
{
    struct value *place = lookup->pair + lookup->plan.event_columns.count;
    size_t width = lookup->plan.row_columns.count;
    bool matches = true;
    for (size_t c = 0; c < width; c++) place[c] = row != NULL ? row[c] : value_null();
    place[width] = value_bool(row != NULL);
    if (row != NULL && lookup->plan.condition != NULL && !pair_matches(lookup, &matches)) return false;
    lookup->has_match = lookup->has_match || matches;
    return !matches || flow_emit(&lookup->base, lookup->pair, lookup->weight);
}

static bool end_event(struct lookup_operator *lookup)
{
    return lookup->has_match || !lookup->plan.is_left || emit_pair(lookup, NULL);
}

/* ---- reading the table ---- */

enum reading_mode { INTO_CACHE, TO_EVENT_AT_HAND };

static void cache_row(struct lookup_operator *lookup, struct cached_key *key, const struct value *values)
{
    size_t width = lookup->plan.row_columns.count;
    struct cached_row *row = arena_alloc(&lookup->cache, sizeof *row + width * sizeof *values);
    row->next = NULL;
    for (size_t c = 0; c < width; c++) row->values[c] = value_copy(&lookup->cache, values[c]);
    *(key->last != NULL ? &key->last->next : &key->first) = row;
    key->last = row;
}

/* A scan may give more rows than were asked for, as of a partition that lacks the index. So each row's key is computed. */
static bool take_page(struct lookup_operator *lookup, const struct table_row *rows, size_t count,
                      enum reading_mode mode)
{
    struct dataflow *flow = lookup->base.flow;
    const struct flow_lookup *plan = &lookup->plan;
    struct arena *arena = &lookup->page_arena;
    arena_reset(arena);
    struct batch batch = {ARENA_ARRAY(arena, const struct value *, flow->builder.column_count), count};
    const struct value **keys = ARENA_ARRAY(arena, const struct value *, plan->key_count);
    struct value *row = ARENA_ARRAY(arena, struct value, plan->row_columns.count);
    for (size_t c = 0; c < plan->row_columns.count; c++) {
        struct value *column = arena_alloc(arena, count * sizeof *column);
        for (size_t r = 0; r < count; r++) column[r] = rows[r].values[plan->positions.ids[c]];
        batch.columns[plan->row_columns.ids[c]] = column;
    }
    for (size_t k = 0; k < plan->key_count; k++) {
        flow->evaluator.sites = plan->row_keys[k].sites;
        if (!expr_eval(&flow->evaluator, plan->row_keys[k].expr, &batch, arena, &keys[k])) return false;
    }
    const struct value *passes = NULL;
    if (plan->row_condition != NULL) {
        flow->evaluator.sites = plan->row_condition->sites;
        if (!expr_eval(&flow->evaluator, plan->row_condition->expr, &batch, arena, &passes)) return false;
    }
    for (size_t r = 0; r < count; r++) {
        if ((passes != NULL && !value_is_true(passes[r])) || !encode_key(lookup, plan->row_keys, keys, r)) continue;
        struct cached_key *key = bytes_map_get(&lookup->keys.by_key, buf_view(&lookup->key));
        if (key == NULL || key->reading != lookup->reading) continue;
        flow_read_row(&(struct delta){batch}, plan->row_columns, r, row);
        if (mode == INTO_CACHE) cache_row(lookup, key, row);
        else if (!emit_pair(lookup, row)) return false;
    }
    return evaluator_work(&flow->evaluator, count);
}

static void switch_snapshot(struct data_session *session, hlc_t snapshot)
{
    txn_statement(session);
    if (snapshot != 0) txn_adopt_snapshot(session, snapshot);
}

static bool take_snapshot(struct lookup_operator *lookup)
{
    const struct state *state = &lookup->base.flow->state;
    struct sql_txn *txn = state->txn;
    struct feed_parts parts = {0};
    data_see(txn->data, data_token(txn->side)); /* which has read the events */
    if (!table_feed_parts(txn, lookup->plan.table, &lookup->base.scratch, &parts, state->err) ||
        !feed_parts_snapshot(txn, parts, &lookup->base.scratch, state->err))
        return false;
    lookup->snapshot = txn_snapshot_time(txn->data);
    return true;
}

/* Stops early if the cache is full. */
static bool read_rows(struct lookup_operator *lookup, const struct table_range *ranges, size_t range_count,
                      enum reading_mode mode)
{
    const struct state *state = &lookup->base.flow->state;
    struct sql_txn *txn = state->txn;
    struct table_scan_options options = {lookup->plan.table, lookup->plan.index,       ranges,
                                         range_count,        .wanted = lookup->wanted, .authorized = true,
                                         .index_only = true};
    struct table_scan *scan = NULL;
    hlc_t of_epoch = txn_snapshot_time(txn->data);
    /* This cursor is never read. It keeps the history for the epoch's snapshot meanwhile. */
    struct data_cursor *holder = of_epoch != 0 ? data_scan(txn->data, state->table, (struct data_range){state->prefix},
                                                           DATA_KEYS_ONLY, 1)
                                               : NULL;
    switch_snapshot(txn->data, lookup->snapshot);
    bool ok = (lookup->snapshot != 0 || take_snapshot(lookup)) && table_scan_open(txn, &options, &scan, state->err);
    for (size_t count = 1; ok && count != 0 && (mode != INTO_CACHE || lookup->cache.bytes < CACHE_BYTES_MAX);) {
        const struct table_row *rows;
        ok = table_scan_next(scan, &rows, &count, state->err) && (count == 0 || take_page(lookup, rows, count, mode));
    }
    table_scan_close(scan);
    switch_snapshot(txn->data, of_epoch);
    data_cursor_close(holder);
    return ok;
}

/* ---- a delta ---- */

struct events {
    const struct delta *delta;
    const struct value **keys;
    size_t first, count;
};

/* Gives each event's entry in the cache, or NULL if its key has a NULL, and a range for each entry that is new. */
static size_t find_keys(struct lookup_operator *lookup, struct events events, struct cached_key **out_keys,
                        struct table_range *out_ranges)
{
    size_t width = lookup->plan.key_count, range_count = 0;
    lookup->reading++;
    for (size_t i = 0; i < events.count; i++) {
        bool added = false;
        out_keys[i] = encode_key(lookup, lookup->plan.event_keys, events.keys, events.first + i)
                          ? memo_find(&lookup->keys, &lookup->cache, buf_view(&lookup->key), sizeof **out_keys, &added)
                          : NULL;
        if (!added) continue;
        struct value *equal = arena_alloc(&lookup->base.scratch, width * sizeof *equal);
        for (size_t k = 0; k < width; k++) equal[k] = events.keys[k][events.first + i];
        out_ranges[range_count++] = (struct table_range){equal, width};
        out_keys[i]->reading = lookup->reading;
    }
    return range_count;
}

static bool join_event_without_cache(struct lookup_operator *lookup, struct events event)
{
    struct cached_key *key;
    struct table_range range;
    size_t range_count = find_keys(lookup, event, &key, &range);
    ASSERT(range_count == 1);
    begin_event(lookup, event.delta, event.first);
    bool ok = read_rows(lookup, &range, range_count, TO_EVENT_AT_HAND) && end_event(lookup);
    clear_cache(lookup);
    return ok;
}

static bool join_events(struct lookup_operator *lookup, struct events events)
{
    struct cached_key **keys = arena_alloc(&lookup->base.scratch, events.count * sizeof(void *));
    struct table_range *ranges = arena_alloc(&lookup->base.scratch, events.count * sizeof *ranges);
    if (lookup->cache.bytes >= CACHE_BYTES_MAX / 2) clear_cache(lookup);
    size_t range_count = find_keys(lookup, events, keys, ranges), half = events.count / 2;
    if (range_count != 0 && !read_rows(lookup, ranges, range_count, INTO_CACHE)) return false;
    if (range_count != 0 && lookup->cache.bytes >= CACHE_BYTES_MAX) {
        clear_cache(lookup);
        if (events.count == 1) return join_event_without_cache(lookup, events);
        return join_events(lookup, (struct events){events.delta, events.keys, events.first, half}) &&
               join_events(lookup,
                           (struct events){events.delta, events.keys, events.first + half, events.count - half});
    }
    for (size_t i = 0; i < events.count; i++) {
        if (!lookup->plan.is_left && (keys[i] == NULL || keys[i]->first == NULL)) continue;
        begin_event(lookup, events.delta, events.first + i);
        for (const struct cached_row *row = keys[i] != NULL ? keys[i]->first : NULL; row != NULL; row = row->next)
            if (!emit_pair(lookup, row->values)) return false;
        if (!end_event(lookup)) return false;
    }
    return true;
}

static bool push_lookup(struct flow_operator *op, size_t side, const struct delta *delta)
{
    struct lookup_operator *lookup = (struct lookup_operator *)op;
    const struct value **keys = ARENA_ARRAY(&op->scratch, const struct value *, lookup->plan.key_count);
    if (!flow_eval(op, lookup->plan.event_keys, lookup->plan.key_count, &delta->rows, keys)) return false;
    if (lookup->input_round != op->flow->input_round) {
        lookup->input_round = op->flow->input_round;
        lookup->snapshot = 0;
        clear_cache(lookup);
    }
    return join_events(lookup, (struct events){delta, keys, 0, delta->rows.count}) && flow_emit_rest(op);
}

static void deinit_lookup(struct flow_operator *op)
{
    struct lookup_operator *lookup = (struct lookup_operator *)op;
    memo_clear(&lookup->keys);
    arena_deinit(&lookup->cache);
    arena_deinit(&lookup->page_arena);
    buf_deinit(&lookup->key);
}

struct flow_operator *flow_lookup(struct flow_operator *events, const struct flow_lookup *plan)
{
    static const struct flow_class class = {.push = push_lookup, .deinit = deinit_lookup};
    struct dataflow *flow = events->flow;
    struct lookup_operator *lookup = flow_add_operator(flow, &class, sizeof *lookup, &events, 1);
    struct column_list *columns = &lookup->base.row_columns;
    ASSERT(events->append_only);
    flow_inherit(&lookup->base, events);
    lookup->base.is_unique = false;
    lookup->base.place = FLOW_ANYWHERE;
    lookup->base.carries_origins = true;
    lookup->plan = *plan;
    lookup->keys.seed = flow->hash_seed;
    column_list_add_all(&flow->arena, columns, plan->event_columns.ids, plan->event_columns.count);
    column_list_add_all(&flow->arena, columns, plan->row_columns.ids, plan->row_columns.count);
    column_list_add(&flow->arena, columns, plan->mark_column);
    lookup->wanted = ARENA_ARRAY(&flow->arena, bool, plan->table->column_count);
    for (size_t c = 0; c < plan->positions.count; c++) lookup->wanted[plan->positions.ids[c]] = true;
    lookup->pair = ARENA_ARRAY(&flow->arena, struct value, columns->count);
    lookup->pair_as_batch = (struct batch){ARENA_ARRAY(&flow->arena, const struct value *, flow->builder.column_count),
                                           1};
    for (size_t c = 0; c < columns->count; c++) lookup->pair_as_batch.columns[columns->ids[c]] = &lookup->pair[c];
    return &lookup->base;
}
