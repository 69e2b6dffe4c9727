/* nearest.c - a scan that gives only the rows that may be among the nearest to a vector.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each row's code bounds its score. If k rows are needed, the *cut* is the k-th lowest upper bound among the rows that have passed
 * the whole filter. A row whose lower bound is above the cut has k rows strictly before it, so it is left out, and its filter need
 * not be computed. The others are candidates, and are fetched at the end, when the cut is lowest. Where a range comes as rows and
 * not as a segment, all of them are given. The sort above computes the true distances.
 *
 * Signs rule out the more, the lower the cut is. So an approximate search gathers several views, and goes through them in rounds:
 * first the most promising blocks of each, then some more, and then all that the cut still allows. */
#include "sql/exec/nearest.h"

#include <math.h>

#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "scalar/nearest/signs.h"
#include "sql/exec/distribution.h"
#include "sql/exec/segment_rows.h"
#include "sql/storage/segments/vector_column.h"

enum {
    NEEDED_MAX = 32768,            /* with a higher LIMIT the table is read */
    CANDIDATE_BYTES_MAX = 1 << 20, /* more are fetched at once */
    JUDGED_ROWS = 64,              /* at a time */
    FETCHED_ROWS = 256,
    PREFETCHED_CODES = 4,
    VIEWS_MAX = 32, /* at a time */
    ROUNDS = 3,
    ROUND_GROWTH = 8,
    SIGNS_ONE_IN = 16, /* where fewer than one row in so many are left, their codes cost less than all signs */
};

struct candidate {
    double low;
    const struct relation *relation;
    struct bytes key;
};

struct searched_view {
    const struct relation *relation;
    struct bytes summary;
    struct segment_rows segment;
    struct sign_query *signs; /* or NULL */
};

/* What one run has. */
struct search {
    bool opened, has_read_all;
    struct table_scan *plain; /* in place of all the rest, if no row can be left out */
    struct segment_scan *segments;
    struct arena arena;
    struct code_query query;
    double *highs; /* a heap of the `needed` lowest upper bounds; the first is the cut */
    size_t needed;
    size_t view_count;
    size_t turn, turn_count; /* each view has one in each round. There are none while views are gathered */
    struct buf candidates;
    struct arena keys;           /* of the candidates */
    size_t fetched;              /* of the candidates */
    struct scan_stretch stretch; /* its rows have not been given yet */
    bool has_passed;             /* they need not be filtered */
    struct arena rows;           /* those that were fetched */
};

struct nearest_state {
    struct exec_operator base;
    struct vector_column column;
    struct searched_view views[VIEWS_MAX];
    size_t needed_min; /* see nearest_widen */
    struct search search;
};

static void clear_views(struct nearest_state *state)
{
    struct search *search = &state->search;
    for (size_t i = 0; i < search->view_count; i++) segment_rows_clear(&state->views[i].segment);
    search->view_count = search->turn = search->turn_count = 0;
}

static void end_run(struct exec_operator *op)
{
    struct nearest_state *state = (struct nearest_state *)op;
    struct search *search = &state->search;
    if (search->plain != NULL || search->segments != NULL) exec_return_to_loop(op->execution);
    table_scan_close(search->plain);
    clear_views(state);
    segment_scan_close(search->segments);
    buf_deinit(&search->candidates);
    arena_deinit(&search->arena);
    arena_deinit(&search->keys);
    arena_deinit(&search->rows);
    *search = (struct search){0};
}

/* ---- opening ---- */

static bool mark_inputs(struct exec_operator *op, const struct expr *expr, bool *wanted)
{
    if (expr->kind == EXPR_INPUT) wanted[expr->slot] = true;
    for (size_t i = 0; i < expr->arg_count; i++)
        if (!sql_check_stack(exec_error(op)) || !mark_inputs(op, expr->args[i], wanted)) return false;
    return true;
}

/* Segments need only the codes and what the filter reads. */
static bool nearest_start(struct exec_operator *op)
{
    struct nearest_state *state = (struct nearest_state *)op;
    const struct scan *scan = op->plan->scan;
    end_run(op);
    if (state->column.table != NULL) return true;
    bool *wanted = ARENA_ARRAY(op->execution->arena, bool, op->plan->width);
    wanted[scan->relation->column_count] = true;
    state->column = vector_column_of(op->execution->arena, scan->relation, &scan->nearest);
    state->column.base.wanted = wanted;
    return op->plan->filter == NULL || mark_inputs(op, op->plan->filter, wanted);
}

void nearest_widen(struct exec_operator *sort, size_t needed)
{
    const struct plan *plan = sort->plan;
    while (plan->input_count == 1) plan = plan->inputs[0];
    ASSERT(scan_is_nearest(plan->scan));
    ((struct nearest_state *)exec_operator_of(sort->execution, plan))->needed_min = needed;
}

/* It leaves `needed` 0 if no row can be left out. */
static bool read_request(struct nearest_state *state)
{
    const struct nearest_search *request = &state->base.plan->scan->nearest;
    struct evaluator *evaluator = exec_evaluator(&state->base);
    struct search *search = &state->search;
    struct value limit, offset, vector;
    if (!expr_eval_once(evaluator, request->limit, &state->base.scratch, &limit) ||
        !expr_eval_once(evaluator, request->offset, &state->base.scratch, &offset) ||
        !expr_eval_once(evaluator, request->query, &state->base.scratch, &vector))
        return false;
    uint64_t skipped = offset.null ? 0 : (uint64_t)offset.i;
    if (limit.null || (uint64_t)limit.i > NEEDED_MAX || skipped > NEEDED_MAX - (uint64_t)limit.i ||
        state->needed_min > NEEDED_MAX ||
        !code_query_init(&search->query, &search->arena, state->column.space, value_copy(&search->arena, vector)))
        return true;
    search->needed = MAX((size_t)limit.i + skipped, state->needed_min);
    search->highs = ARENA_ARRAY(&search->arena, double, search->needed);
    for (size_t i = 0; i < search->needed; i++) search->highs[i] = INFINITY;
    return true;
}

static bool open_search(struct nearest_state *state)
{
    struct exec_operator *op = &state->base;
    struct search *search = &state->search;
    struct sql_runtime *runtime = exec_runtime(op);
    const struct scan *scan = op->plan->scan;
    struct table_scan_options options = {scan->relation, .wanted = scan->wanted, .authorized = true};
    struct table_share share;
    exec_return_to_loop(op->execution);
    search->opened = true;
    if (op->plan->shared && op->execution->task != NULL) {
        share = exec_distribution(op->execution)->share_of_scan(op->execution->task, scan, &op->scratch);
        options.share = &share;
    }
    if (!segment_scan_watch(runtime, scan->relation, exec_error(op)) || !read_request(state) ||
        !scan_compute_limits(op, &options))
        return false;
    if (search->needed == 0) return runtime_scan_open(runtime, &options, &search->plain, exec_error(op));
    if (!segment_scan_open(runtime, &options, scan->caching == CACHED_AT_ONCE, &search->segments, exec_error(op)))
        return false;
    segment_scan_derive(search->segments, &state->column.base);
    return true;
}

/* ---- finding candidates ---- */

static void lower_cut(struct search *search, double high)
{
    double *heap = search->highs;
    size_t at = 0;
    if (high >= heap[0]) return;
    for (size_t child = 1; child < search->needed; at = child, child = 2 * at + 1) {
        child += child + 1 < search->needed && heap[child + 1] > heap[child];
        if (heap[child] <= high) break;
        heap[at] = heap[child];
    }
    heap[at] = high;
}

/* A view's last column has the codes, and is followed by the keys. */
static struct value cell_at(const struct segment_view *view, size_t column, uint32_t row)
{
    return row < PACKED_ROWS_MAX ? packed_value_at(&view->segment->columns[column], row)
                                 : view->changes.items[row - PACKED_ROWS_MAX]->values[column];
}

/* The rows are in order. The keys of the new candidates point into the view. */
static bool judge_rows(struct nearest_state *state, struct searched_view *searched, const uint32_t *rows, size_t count)
{
    struct exec_operator *op = &state->base;
    struct search *search = &state->search;
    const struct segment_view *view = &searched->segment.view;
    size_t key_column = view->segment->column_count, bytes = count * search->query.code.n;
    struct value codes[JUDGED_ROWS];
    struct score_bounds bounds[JUDGED_ROWS];
    uint32_t near[JUDGED_ROWS];
    struct batch batch = {op->made.columns};
    ASSERT(count <= JUDGED_ROWS);
    for (size_t i = 0; i < count; i++) codes[i] = cell_at(view, key_column - 1, rows[i]);
    for (size_t i = 0, ahead = 0; i < count; i++) {
        for (; ahead < MIN(i + PREFETCHED_CODES, count); ahead++) mem_prefetch(codes[ahead].p, codes[ahead].n);
        bounds[i] = code_bounds(&search->query, codes[i]);
        bytes += codes[i].n;
        if (bounds[i].low <= search->highs[0]) near[batch.count++] = rows[i];
    }
    struct arena_mark mark = arena_mark(&op->scratch);
    if (!MUTATION("nearest_cut_before_filter") && !segment_rows_check(op, &searched->segment, near, &batch))
        return false;
    arena_release(&op->scratch, mark);
    for (size_t i = 0, passed = 0; i < count && passed < batch.count; i++) {
        if (rows[i] != near[passed]) continue;
        passed++;
        struct candidate candidate = {bounds[i].low, searched->relation,
                                      value_view(cell_at(view, key_column, rows[i]))};
        buf_put(&search->candidates, &candidate, sizeof candidate);
        lower_cut(search, bounds[i].high);
    }
    return evaluator_work(exec_evaluator(op), 1 + bytes / 1024);
}

static void insert_in_order(uint32_t *rows, size_t count, uint32_t row)
{
    for (; count > 0 && rows[count - 1] > row; count--) rows[count] = rows[count - 1];
    rows[count] = row;
}

static bool judge_blocks(struct nearest_state *state, struct searched_view *searched, size_t blocks_max)
{
    const struct segment_view *view = &searched->segment.view;
    uint32_t rows[JUDGED_ROWS], near[BLOCK_ROWS];
    size_t count = 0, block_count = sign_query_choose(searched->signs, blocks_max, state->search.highs[0]);
    for (size_t block = 0; block < block_count; block++) {
        size_t near_count = sign_query_read(searched->signs, state->search.highs[0], near);
        for (const uint32_t *row = near; row < near + near_count; row++)
            if (*row >= view->first_row && *row < view->end_row && searched->segment.marks[*row - view->first_row] != 0)
                insert_in_order(rows, count++, *row);
        if (count < JUDGED_ROWS - BLOCK_ROWS) continue;
        if (!judge_rows(state, searched, rows, count)) return false;
        count = 0;
    }
    return judge_rows(state, searched, rows, count) && evaluator_work(exec_evaluator(&state->base), 2 * block_count);
}

/* Drops the candidates that are beyond the cut by now, and copies the keys of those from `first_new` on. */
static void keep_candidates(struct search *search, size_t first_new)
{
    struct candidate *candidates = BUF_ITEMS(search->candidates, struct candidate);
    size_t kept = 0;
    for (size_t i = 0; i < BUF_COUNT(search->candidates, struct candidate); i++) {
        if (candidates[i].low > search->highs[0]) continue;
        if (i >= first_new) candidates[i].key = value_view(value_copy(&search->keys, value_bytes(candidates[i].key)));
        candidates[kept++] = candidates[i];
    }
    search->candidates.n = kept * sizeof *candidates;
}

/* Judges the rows for which it will not use signs. */
static bool begin_view(struct nearest_state *state, struct searched_view *searched)
{
    struct exec_operator *op = &state->base;
    struct segment_rows *segment = &searched->segment;
    size_t row_count;
    if (!segment_rows_narrow(op, segment, segment->view, &row_count)) return false;
    searched->signs = NULL;
    if (searched->summary.n != 0 && segment->marked_count > row_count / SIGNS_ONE_IN)
        searched->signs = sign_query_new(&segment->arena, searched->summary, &state->search.query,
                                         op->plan->scan->nearest.effort);
    if (searched->signs == NULL) segment_rows_list(segment);
    for (size_t i = 0; i < segment->count; i += JUDGED_ROWS)
        if (!judge_rows(state, searched, segment->rows + i, MIN(segment->count - i, (size_t)JUDGED_ROWS))) return false;
    if (searched->signs == NULL) segment_rows_clear(segment);
    return true;
}

static bool take_turn(struct nearest_state *state)
{
    struct search *search = &state->search;
    ASSERT(search->view_count != 0);
    struct searched_view *searched = &state->views[search->turn % search->view_count];
    size_t round = search->turn++ / search->view_count, first_new = BUF_COUNT(search->candidates, struct candidate);
    const size_t blocks_max[ROUNDS] = {search->needed, ROUND_GROWTH * search->needed, SIZE_MAX};
    ASSERT(round < ROUNDS);
    if (round != 0 && searched->signs == NULL) return true;
    exec_leave_loop(state->base.execution);
    if (round == 0 && !begin_view(state, searched)) return false;
    if (searched->signs != NULL && !judge_blocks(state, searched, blocks_max[round])) return false;
    keep_candidates(search, first_new);
    return true;
}

/* A view that is not kept ends with the next stretch, so the rounds begin at once. */
static bool gather_view(struct nearest_state *state, struct segment_view view)
{
    struct search *search = &state->search;
    ASSERT(search->view_count < VIEWS_MAX && search->turn_count == 0);
    struct searched_view *searched = &state->views[search->view_count++];
    bool uses_signs = state->base.plan->scan->nearest.effort != 0 && signs_can_serve(&search->query);
    searched->relation = segment_scan_relation(search->segments);
    searched->segment.view = view;
    searched->summary = (struct bytes){0};
    if (uses_signs && !segment_scan_summary(search->segments, &searched->summary, exec_error(&state->base)))
        return false;
    if (!uses_signs || search->view_count == VIEWS_MAX || !segment_scan_keep(search->segments))
        search->turn_count = ROUNDS * search->view_count;
    return true;
}

/* ---- giving rows ---- */

static bool fetch_candidates(struct nearest_state *state)
{
    struct search *search = &state->search;
    const struct candidate *next = BUF_ITEMS(search->candidates, struct candidate) + search->fetched;
    size_t left = BUF_COUNT(search->candidates, struct candidate) - search->fetched, count = 0;
    struct bytes keys[FETCHED_ROWS];
    for (; count < MIN(left, (size_t)FETCHED_ROWS) && next[count].relation == next->relation; count++)
        keys[count] = next[count].key;
    arena_reset(&search->rows);
    if (!segment_scan_fetch(search->segments, next->relation, keys, count, &search->rows, &search->stretch,
                            exec_error(&state->base)))
        return false;
    search->has_passed = state->base.plan->is_volatile; /* a volatile filter is computed once for a row */
    search->fetched += count;
    if (count < left) return true;
    search->fetched = 0;
    buf_clear(&search->candidates);
    arena_deinit(&search->keys);
    return true;
}

/* One step, after which there may be rows to give. */
static bool advance(struct nearest_state *state)
{
    struct search *search = &state->search;
    struct scan_stretch *stretch = &search->stretch;
    struct sql_error *err = exec_error(&state->base);
    bool is_full = search->candidates.n != 0 && search->candidates.n + search->keys.bytes > CANDIDATE_BYTES_MAX;
    if (search->turn < search->turn_count && !is_full) return take_turn(state);
    exec_return_to_loop(state->base.execution);
    if (search->turn_count != 0 && search->turn == search->turn_count) {
        clear_views(state);
        segment_scan_release_kept(search->segments);
    }
    if (is_full || search->has_read_all) return search->candidates.n == 0 || fetch_candidates(state);
    ASSERT(search->fetched == 0);
    if (!(search->plain != NULL ? table_scan_next(search->plain, &stretch->rows, &stretch->row_count, err)
                                : segment_scan_next(search->segments, stretch, err)))
        return false;
    search->has_passed = false;
    search->has_read_all = stretch->view.segment == NULL && stretch->row_count == 0;
    if (search->has_read_all) search->turn_count = ROUNDS * search->view_count;
    return stretch->view.segment == NULL || gather_view(state, stretch->view);
}

static bool nearest_next(struct exec_operator *op, size_t wanted, struct batch *out)
{
    struct nearest_state *state = (struct nearest_state *)op;
    struct search *search = &state->search;
    struct scan_stretch *stretch = &search->stretch;
    if (!search->opened && !open_search(state)) return false;
    while (stretch->row_count != 0 || !search->has_read_all || search->view_count != 0 || search->candidates.n != 0) {
        if (stretch->row_count == 0 && !advance(state)) return false;
        size_t count = MIN(MIN(wanted, BATCH_ROWS), stretch->row_count);
        if (count == 0) continue;
        scan_give_rows(op, stretch->rows, count, out);
        stretch->rows += count;
        stretch->row_count -= count;
        if (op->execution->counts != NULL) op->execution->counts[op->plan->number].rows_read += count;
        if (!search->has_passed && !batch_filter(op, op->plan->filter, out, op->plan->width)) return false;
        if (out->count != 0) return true;
        arena_reset(&op->scratch);
        if (!evaluator_work(exec_evaluator(op), count)) return false;
    }
    end_run(op);
    out->count = 0;
    return true;
}

const struct operator_class nearest_operator = {sizeof(struct nearest_state), nearest_start, nearest_next, end_run};
