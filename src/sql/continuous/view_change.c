/* view_change.c - see view_change.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * State is kept only where the view then equals its new query over all input that it has ever read. The stored fingerprint can't
 * prove that: it has to stay the same from release to release, and leaves out details that only a new query can change. So both
 * queries are compiled again, with a fingerprint that has them (enum flow_print). */
#include "sql/continuous/view_change.h"

#include "sql/catalog/branch_names.h"
#include "sql/continuous/input_times.h"
#include "sql/continuous/set_aside.h"
#include "sql/continuous/start_at.h"
#include "sql/storage/storage.h"

/* Close the flow whatever this returns. */
static bool compile_view(struct dataflow *flow, struct sql_txn *txn, const struct relation *view, enum flow_print print,
                         struct sql_error *err)
{
    if (!flow_init(flow, txn, view, sql_txn_clock_us(txn), err)) return false;
    flow->print = print;
    return flow_compile(flow);
}

bool view_change_check(struct sql_txn *txn, const struct relation *view, struct arena *arena, struct view_check *out,
                       struct sql_error *err)
{
    struct dataflow flow;
    bool ok = compile_view(&flow, txn, view, PRINT_STORED, err) && input_times_plan(&flow) &&
              start_at_resolve(&flow, arena, &out->start_ends);
    out->lacks_idle_timeout = ok && flow.input_times == NULL && input_times_would_help(&flow);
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
    for (size_t i = 0; ok && *out == NULL && checkpoint.input_rows != 0 && i < flow.operator_count; i++) {
        struct flow_operator *source = flow.operators[i];
        bool has_lost;
        if (source->log == NULL) continue;
        ok = source_has_lost(source, compiles && fits_checkpoint(&old_flow, &checkpoint) ? &old_flow : NULL,
                             &old_flow.state, &checkpoint, &has_lost);
        if (ok && has_lost)
            *out = arena_printf(arena, "%s \"%s\"", source->log->is_topic ? "topic" : "stream", source->source_name);
    }
    flow_close(&flow);
    flow_close(&old_flow);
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

static bool compare_prints(struct sql_txn *txn, const struct relation *old, const struct relation *view,
                           enum flow_print print, bool *out_same, struct sql_error *err)
{
    struct dataflow a, b;
    bool ok = compile_view(&a, txn, old, print, err);
    ok = compile_view(&b, txn, view, print, err) && ok;
    if (print == PRINT_EXACT)
        *out_same = ok && a.fingerprint == b.fingerprint && a.operator_count == b.operator_count &&
                    have_same_tree(&a, &b, a.operator_count - 1);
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
    bool keeps_all = false, keeps_groups = false, ok = true;
    if (compile_view(&flow, txn, old, PRINT_STORED, &ignored)) {
        flow.state.err = err;
        ok = checkpoint_read(&flow.state, DATA_NO_LOCK, &flow.arena, &checkpoint);
        if (ok && checkpoint.number != 0 && fits_checkpoint(&flow, &checkpoint))
            ok = compare_prints(txn, old, view, PRINT_EXACT, &keeps_all, err) &&
                 (keeps_all || compare_prints(txn, old, view, PRINT_GROUPS, &keeps_groups, err));
        ok = ok &&
             (!(keeps_all || keeps_groups) || checkpoint_read(&flow.state, DATA_UPDATE, &flow.arena, &checkpoint));
    }
    flow_close(&flow);
    *out = keeps_all ? KEEPS_ALL : keeps_groups ? KEEPS_GROUPS : KEEPS_NOTHING;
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

static bool delete_spaces(struct state *state, uint16_t first, uint16_t end)
{
    struct buf lo = {0}, hi = {0};
    state_key_begin(state, first, &lo);
    state_key_begin(state, end, &hi);
    bool ok = state_scan(
        state, &(struct state_scan){buf_view(&lo), buf_view(&hi), DATA_KEYS_ONLY, .page = delete_page, .ctx = state});
    buf_deinit(&lo);
    buf_deinit(&hi);
    return ok;
}

static bool reuse_groups(struct dataflow *flow)
{
    struct checkpoint *checkpoint = &flow->checkpoint;
    struct flow_operator *groups = flow->operators[flow->operator_count - 2];
    while (groups->carries_origins) groups = flow->operators[groups->number - 1];
    uint16_t kept = groups->number + 1;
    if (!checkpoint_read(&flow->state, DATA_UPDATE, &flow->arena, checkpoint)) return false;
    ASSERT(checkpoint->position_count > kept);
    struct position *positions = ARENA_ARRAY(&flow->arena, struct position, flow->operator_count);
    memcpy(positions, checkpoint->positions, kept * sizeof *positions);
    bool ok = delete_spaces(&flow->state, kept, (uint16_t)checkpoint->position_count) &&
              delete_spaces(&flow->state, SPACE_ROW_STAMPS, SPACE_REMOVAL_STAMPS + 1) &&
              set_aside_forget_from(flow, groups->number);
    checkpoint->positions = positions;
    checkpoint->position_count = flow->operator_count;
    checkpoint->fingerprint = flow->fingerprint;
    checkpoint->number++;
    flow->replayed_groups = groups;
    if (!ok || !flow_run(flow) || !flow_check_errors(flow)) return false;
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
        ok = branch_resolve(txn, BRANCH_TABLE, BRANCH_READS, &name.table, err);
        *out = ok && bytes_equal(name.table, table) && (key.p == NULL || bytes_equal(name.key, key));
    }
    flow_close(&flow);
    return ok;
}
