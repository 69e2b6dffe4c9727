/* view_input_fuzz.c - any bytes as the positions in start_at, or as what a view's task tells of event times and of rows that it has
 * set aside: they are taken, or refused with an error.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The first byte chooses which. The dataflow has no transaction, so nothing reaches its state. */
#include "sql/built_in/built_in.h"
#include "sql/continuous/operators/input_times.h"
#include "sql/continuous/operators/set_aside.h"
#include "sql/continuous/sources/start_at.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum input_kind { POSITIONS, TIMES, SET_ASIDE, KINDS };
enum { INPUT_BYTES_MAX = 2048 }; /* more entries than fit in that would be stored */

static struct flow_operator *add_source(struct dataflow *flow, bool is_topic)
{
    static const struct flow_class class = {0};
    static const struct flow_log logs[] = {{.is_topic = false}, {.is_topic = true}};
    struct flow_operator *source = flow_add_operator(flow, &class, sizeof *source, NULL, 0);
    source->log = &logs[is_topic];
    source->source_name = "a";
    return source;
}

/* What DDL accepts, each source can use. */
static bool take_positions(struct dataflow *flow, struct view_reading *reading, struct bytes rest)
{
    const char *text = arena_printf(&flow->arena, "{%s", arena_string(&flow->arena, rest));
    struct source_start start;
    int64_t offset;
    if (!start_at_parse(&flow->evaluator.context, text, &reading->start_at)) return false;
    ASSERT(start_at_of(add_source(flow, false), &start));
    ASSERT(start_at_of(add_source(flow, true), &start));
    for (size_t at = 0; start_at_next_offset(start.offsets, &at, &offset);) ASSERT(offset >= 0);
    return start_at_resolve(flow, &flow->arena, &text);
}

static bool take_times(struct dataflow *flow, struct bytes message)
{
    struct flow_operator *source = add_source(flow, true);
    flow_window(source, (struct flow_expr){0}, (struct watermark){0}, (struct column_list){0});
    ASSERT(input_times_plan(flow));
    input_times_expect(source, 3);
    return input_times_take(flow->input_times, message);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    sql_register_built_ins(NULL);
    if (size == 0) return 0;
    struct bytes input = bytes_of(data + 1, MIN(size - 1, (size_t)INPUT_BYTES_MAX));
    struct relation view = {.continuous.reading.idle_timeout_us = 1};
    struct sql_error error = {0};
    struct dataflow flow = {.view = &view, .state = {.err = &error, .prefix = BYTES_LIT("view")}, .task_count = 2};
    flow.evaluator.context = (struct sql_context){.arena = &flow.arena, .error = &error};
    bool ok;
    switch (data[0] % KINDS) {
    case POSITIONS: ok = take_positions(&flow, &view.continuous.reading, input); break;
    case TIMES: ok = take_times(&flow, input); break;
    default: ok = set_aside_take(&flow, input);
    }
    ASSERT(ok || error.sqlstate[0] != 0);
    set_aside_free(&flow);
    arena_deinit(&flow.arena);
    return 0;
}
