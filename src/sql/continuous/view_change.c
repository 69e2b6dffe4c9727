/* view_change.c - see view_change.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A view that is a function of its input keeps its state only where it then equals its new query over all input that it has ever
 * read. The stored fingerprint can't prove that: it has to stay the same from release to release, and leaves out details that only a
 * new query can change. So both queries are compiled again, with a fingerprint that has them (enum flow_print).
 *
 * A view that closes windows, drops rows or looks them up can't compute its past again. It goes on with a new query if the state means
 * the same to both. Only steps whose rows never go may differ then, so no row is taken back otherwise than it was given (invariant 2).
 * As such steps come and go, the other operators get new numbers. Their state stays where it is, and the checkpoint says where. */
#include "sql/continuous/view_change.h"

#include "sql/catalog/txn/branch_names.h"
#include "sql/continuous/operators/input_times.h"
#include "sql/continuous/operators/set_aside.h"
#include "sql/continuous/sinks/sink_internal.h"
#include "sql/continuous/sources/start_at.h"
#include "sql/storage/storage.h"

/* Close the flow whatever this returns. */
static bool compile_view(struct dataflow *flow, struct sql_txn *txn, const struct relation *view, enum flow_print print,
                         struct sql_error *err)
{
    if (!flow_init(flow, txn, view, sql_txn_clock_us(txn), err)) return false;
    flow->print = print;
    return flow_compile(flow);
}

bool view_change_check(struct sql_txn *txn, const struct relation *view, struct arena *arena,
                       const char **out_start_ends, struct sql_error *err)
{
    struct dataflow flow;
    bool ok = compile_view(&flow, txn, view, PRINT_STORED, err) && input_times_plan(&flow) &&
              start_at_resolve(&flow, arena, out_start_ends);
    flow_close(&flow);
    return ok;
}

static bool fits_checkpoint(const struct dataflow *flow, const struct checkpoint *checkpoint)
{
    return checkpoint->fingerprint == flow->fingerprint && checkpoint->position_count == flow->operator_count;
}

/* ---- input that is lost ---- */

static bool is_same_source(const struct flow_operator *a, const struct flow_operator *b)
{
    return a->log == b->log && strcmp(a->source_name, b->source_name) == 0;
}

/* `old` is NULL if the stored positions can't be matched with sources. */
static bool source_has_lost(struct flow_operator *source, const struct dataflow *old, const struct state *state,
                            const struct checkpoint *checkpoint, bool *out)
{
    *out = false;
    if (old == NULL) return source->log->has_lost(source, &(struct earlier_reading){state}, out);
    for (size_t i = 0; i < old->operator_count && !*out; i++) {
        uint16_t number = old->operators[i]->number;
        struct earlier_reading earlier = {state, &checkpoint->positions[number], number};
        if (is_same_source(source, old->operators[i]) && !source->log->has_lost(source, &earlier, out)) return false;
    }
    return true;
}

/* The old query may no longer compile, or not to the operators that wrote the state: that is what REFRESH mends. */
bool view_change_find_loss(struct sql_txn *txn, const struct relation *old, const struct relation *view,
                           struct arena *arena, const char **out, struct sql_error *err)
{
    struct dataflow old_flow, flow;
    struct checkpoint checkpoint;
    struct sql_error ignored = {0};
    bool compiles = compile_view(&old_flow, txn, old, PRINT_STORED, &ignored);
    old_flow.state.err = err;
    bool ok = compile_view(&flow, txn, view, PRINT_STORED, err) &&
              checkpoint_read(&old_flow.state, DATA_NO_LOCK, &flow.arena, &checkpoint);
    *out = NULL;
    if (ok) checkpoint_locate_spaces(&checkpoint, &old_flow.state);
    bool knows_positions = ok && compiles && fits_checkpoint(&old_flow, &checkpoint);
    bool has_begun = ok && (knows_positions ? checkpoint.number : checkpoint.input_rows) != 0;
    for (size_t i = 0; ok && *out == NULL && has_begun && i < flow.operator_count; i++) {
        struct flow_operator *source = flow.operators[i];
        bool has_lost;
        if (source->log == NULL) continue;
        ok = source_has_lost(source, knows_positions ? &old_flow : NULL, &old_flow.state, &checkpoint, &has_lost);
        if (ok && has_lost)
            *out = arena_printf(arena, "%s \"%s\"", source->log->is_topic ? "topic" : "stream", source->source_name);
    }
    flow_close(&flow);
    flow_close(&old_flow);
    return ok;
}

bool view_change_would_repeat(struct sql_txn *txn, const struct relation *view, bool *out, struct sql_error *err)
{
    const struct continuous_options *options = &view->continuous;
    struct sink_position position = {0};
    bool forgets = options->sinks.state_id != 0 && (options->rules.discards_rows || options->rules.retention_us != 0);
    bool ok = !forgets || sinks_read_position(txn, view, DATA_UPDATE, &position, err);
    *out = position.last_batch != 0;
    return ok;
}

/* ---- comparing two queries ---- */

static bool have_same_tree(const struct dataflow *a, const struct dataflow *b, size_t last)
{
    for (size_t i = 0; i <= last; i++) {
        const struct flow_operator *x = a->operators[i], *y = b->operators[i];
        if (x->class != y->class || x->number != y->number || x->append_only != y->append_only) return false;
        if (i == last || x->parent == NULL) continue; /* the output and the retention have none */
        if (x->parent->number != y->parent->number || x->side != y->side) return false;
    }
    return true;
}

/* Whether the view's rows come of flow->last_groups alone, by operators that treat each row by itself. */
static bool ends_in_groups(const struct dataflow *flow)
{
    const struct continuous_options *options = &flow->view->continuous;
    if (flow->last_groups == NULL || options->watermark_us >= 0 || options->rules.retention_us != 0 ||
        options->rules.discards_rows)
        return false;
    size_t last = flow->last_groups->number;
    for (size_t i = 0; i + 1 < flow->operator_count; i++) {
        const struct flow_operator *op = flow->operators[i];
        if (i < last ? op->parent->number > last : op->parent->number != i + 1) return false;
        if (i > last && !op->carries_origins) return false;
    }
    return true;
}

/* It has no state, and no row of it goes again. */
static bool is_replaceable(const struct flow_operator *op)
{
    return op->carries_origins && op->class->push != NULL && op->append_only && flow_window_time(op) == NULL;
}

static const struct flow_operator *next_lasting(const struct dataflow *flow, size_t *at)
{
    while (*at < flow->operator_count && is_replaceable(flow->operators[*at])) ++*at;
    return *at < flow->operator_count ? flow->operators[(*at)++] : NULL;
}

static const struct flow_operator *last_before_lasting_parent(const struct flow_operator *op)
{
    while (op->parent != NULL && is_replaceable(op->parent)) op = op->parent;
    return op;
}

static bool are_alike(const struct flow_operator *a, const struct flow_operator *b)
{
    return a->class == b->class && a->append_only == b->append_only && a->is_endless == b->is_endless &&
           (a->window_key != NULL) == (b->window_key != NULL) && (a->log == NULL || is_same_source(a, b));
}

/* Gives the old operator that each of `flow` continues, by its number; NULL for a replaceable one. Returns NULL if the trees differ. */
static const struct flow_operator **match_operators(const struct dataflow *old, struct dataflow *flow)
{
    const struct flow_operator **matches = ARENA_ARRAY(&flow->arena, const struct flow_operator *,
                                                       flow->operator_count);
    size_t old_at = 0, at = 0;
    for (const struct flow_operator *op; (op = next_lasting(flow, &at)) != NULL;) {
        matches[op->number] = next_lasting(old, &old_at);
        if (matches[op->number] == NULL || !are_alike(matches[op->number], op)) return NULL;
    }
    at = 0;
    for (const struct flow_operator *op; (op = next_lasting(flow, &at)) != NULL;) {
        const struct flow_operator *a = last_before_lasting_parent(matches[op->number]);
        const struct flow_operator *b = last_before_lasting_parent(op);
        if (a->side != b->side || a->parent != (b->parent != NULL ? matches[b->parent->number] : NULL)) return NULL;
    }
    return next_lasting(old, &old_at) == NULL ? matches : NULL;
}

/* If two calls of one function have both changed, they may have changed places, and each would go on with the other's sum. */
static bool can_match_calls(const struct dataflow *a, const struct dataflow *b)
{
    if (a->call_print_count != b->call_print_count) return false;
    for (size_t i = 0; i < a->call_print_count; i++)
        for (size_t k = 0; k < i && a->call_prints[i].arguments != b->call_prints[i].arguments; k++)
            if (a->call_prints[k].arguments != b->call_prints[k].arguments &&
                a->call_prints[k].function == a->call_prints[i].function)
                return false;
    return true;
}

static bool depends_on_its_past(const struct continuous_options *options)
{
    return options->watermark_us >= 0 || options->rules.retention_us != 0 || options->rules.discards_rows ||
           options->rules.lookup_count != 0;
}

static bool compare_prints(struct sql_txn *txn, const struct relation *old, const struct relation *view,
                           enum flow_print print, bool *out_same, struct sql_error *err)
{
    struct dataflow a, b;
    bool ok = compile_view(&a, txn, old, print, err);
    ok = compile_view(&b, txn, view, print, err) && ok;
    if (print == PRINT_EXACT)
        *out_same = ok && a.fingerprint == b.fingerprint && a.operator_count == b.operator_count &&
                    have_same_tree(&a, &b, a.operator_count - 1);
    else if (print == PRINT_LAYOUT)
        *out_same = ok && a.fingerprint == b.fingerprint && can_match_calls(&a, &b) && match_operators(&a, &b) != NULL;
    else
        *out_same = ok && ends_in_groups(&a) && ends_in_groups(&b) && a.groups_print == b.groups_print &&
                    a.last_groups->number == b.last_groups->number && have_same_tree(&a, &b, a.last_groups->number);
    flow_close(&b);
    flow_close(&a);
    return ok;
}

bool view_change_compare(struct sql_txn *txn, const struct relation *old, const struct relation *view,
                         enum kept_state *out, struct sql_error *err)
{
    struct dataflow flow;
    struct checkpoint checkpoint;
    struct sql_error ignored = {0};
    static const enum flow_print prints[] = {
        [KEEPS_POSITION] = PRINT_LAYOUT, [KEEPS_GROUPS] = PRINT_GROUPS, [KEEPS_ALL] = PRINT_EXACT};
    bool ok = true;
    *out = KEEPS_NOTHING;
    if (compile_view(&flow, txn, old, PRINT_STORED, &ignored)) {
        flow.state.err = err;
        ok = checkpoint_read(&flow.state, DATA_NO_LOCK, &flow.arena, &checkpoint);
        bool has_state = ok && checkpoint.number != 0 && fits_checkpoint(&flow, &checkpoint), is_same = false;
        enum kept_state least = depends_on_its_past(&old->continuous) ? KEEPS_POSITION : KEEPS_GROUPS;
        for (enum kept_state kept = KEEPS_ALL; ok && has_state && !is_same && kept >= least; kept--) {
            ok = compare_prints(txn, old, view, prints[kept], &is_same, err);
            if (is_same) *out = kept;
        }
        ok = ok && (!is_same || checkpoint_read(&flow.state, DATA_UPDATE, &flow.arena, &checkpoint));
    }
    flow_close(&flow);
    return ok;
}

/* ---- fitting the checkpoint to a new query ---- */

static bool lock_checkpoint(struct dataflow *flow)
{
    if (!checkpoint_read(&flow->state, DATA_UPDATE, &flow->arena, &flow->checkpoint)) return false;
    checkpoint_locate_spaces(&flow->checkpoint, &flow->state);
    return true;
}

/* Each operator gets the position and the space of the old one whose number `earlier` gives. With -1 it gets a free space. */
static void renumber(struct dataflow *flow, const int *earlier)
{
    struct checkpoint *checkpoint = &flow->checkpoint;
    size_t count = flow->operator_count;
    struct position *positions = ARENA_ARRAY(&flow->arena, struct position, count);
    uint16_t *spaces = ARENA_ARRAY(&flow->arena, uint16_t, count), free_space = 0;
    bool *is_taken = ARENA_ARRAY(&flow->arena, bool, count), has_moved = false;
    for (size_t i = 0; i < count; i++) {
        if (earlier[i] < 0) continue;
        ASSERT((size_t)earlier[i] < checkpoint->position_count);
        positions[i] = checkpoint->positions[earlier[i]];
        spaces[i] = state_space(&flow->state, (uint16_t)earlier[i]);
        if (spaces[i] < count) is_taken[spaces[i]] = true;
    }
    for (size_t i = 0; i < count; i++) {
        while (earlier[i] < 0 && is_taken[free_space]) free_space++;
        if (earlier[i] < 0) spaces[i] = free_space++;
        has_moved = has_moved || spaces[i] != i;
    }
    checkpoint->positions = positions;
    checkpoint->spaces = has_moved ? spaces : NULL;
    checkpoint->position_count = count;
    checkpoint->fingerprint = flow->fingerprint;
    checkpoint->number++;
    checkpoint_locate_spaces(checkpoint, &flow->state);
}

static bool go_on(const struct dataflow *old, struct dataflow *flow)
{
    const struct flow_operator **matches = match_operators(old, flow);
    int *earlier = ARENA_ARRAY(&flow->arena, int, flow->operator_count);
    ASSERT(matches != NULL);
    if (flow->unmet != NULL) *flow->state.err = *flow->unmet;
    if (flow->unmet != NULL || !lock_checkpoint(flow)) return false;
    for (size_t i = 0; i < flow->operator_count; i++) earlier[i] = matches[i] != NULL ? matches[i]->number : -1;
    renumber(flow, earlier);
    return checkpoint_write(&flow->state, &flow->checkpoint);
}

bool view_change_go_on(struct sql_txn *txn, const struct relation *old, const struct relation *view,
                       struct sql_error *err)
{
    struct dataflow old_flow, flow = {0};
    bool ok = compile_view(&old_flow, txn, old, PRINT_STORED, err) &&
              compile_view(&flow, txn, view, PRINT_STORED, err) && go_on(&old_flow, &flow);
    flow_close(&flow);
    flow_close(&old_flow);
    return ok;
}

/* ---- new rows from old groups ---- */

static bool delete_page(struct state_scan *scan, const struct data_row *rows, size_t count)
{
    const struct state *state = scan->ctx;
    for (size_t i = 0; i < count; i++)
        if (!state_delete(state, rows[i].key)) return false;
    return sql_txn_poll(state->txn, state->err);
}

static bool delete_space(struct state *state, uint16_t space)
{
    struct buf prefix = {0};
    state_key_begin(state, space, &prefix);
    bool ok = state_scan(
        state, &(struct state_scan){buf_view(&prefix), .flags = DATA_KEYS_ONLY, .page = delete_page, .ctx = state});
    buf_deinit(&prefix);
    return ok;
}

static bool reuse_groups(struct dataflow *flow)
{
    struct checkpoint *checkpoint = &flow->checkpoint;
    struct flow_operator *groups = flow->operators[flow->operator_count - 2];
    int *earlier = ARENA_ARRAY(&flow->arena, int, flow->operator_count);
    while (groups->carries_origins) groups = flow->operators[groups->number - 1];
    bool ok = lock_checkpoint(flow) && delete_space(&flow->state, SPACE_ROW_STAMPS) &&
              delete_space(&flow->state, SPACE_REMOVAL_STAMPS);
    for (size_t i = groups->number; ok && i < checkpoint->position_count; i++)
        ok = set_aside_forget(flow, (uint16_t)i) && (i == groups->number || delete_space(&flow->state, (uint16_t)i));
    if (!ok) return false;
    for (size_t i = 0; i < flow->operator_count; i++) earlier[i] = i <= groups->number ? (int)i : -1;
    renumber(flow, earlier);
    flow->replayed_groups = groups;
    if (!flow_run(flow) || !flow_check_errors(flow)) return false;
    statistics_note_changes(flow->state.txn, flow->view, flow->net_rows, flow->changed_rows);
    return checkpoint_write(&flow->state, checkpoint);
}

bool view_change_reuse_groups(struct sql_txn *txn, const struct relation *view, struct sql_error *err)
{
    struct dataflow flow;
    bool ok = compile_view(&flow, txn, view, PRINT_STORED, err) && reuse_groups(&flow);
    flow_close(&flow);
    return ok;
}

/* ---- the streams of a view ---- */

bool view_change_reads_stream(struct sql_txn *txn, const struct relation *view, struct bytes table, struct bytes key,
                              bool *out, struct sql_error *err)
{
    struct dataflow flow;
    bool ok = compile_view(&flow, txn, view, PRINT_STORED, err);
    *out = false;
    for (size_t i = 0; ok && !*out && i < flow.operator_count; i++) {
        if (flow.operators[i]->log == NULL || flow.operators[i]->log->is_topic) continue;
        struct stream_name name = flow_stream_name(flow.operators[i]);
        ok = branch_resolve(&txn->runtime, BRANCH_TABLE, BRANCH_READS, &name.table, err);
        *out = ok && bytes_equal(name.table, table) && (key.p == NULL || bytes_equal(name.key, key));
    }
    flow_close(&flow);
    return ok;
}
