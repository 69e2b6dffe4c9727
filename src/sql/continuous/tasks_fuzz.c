/* tasks_fuzz.c - any bytes as a message between the tasks of a view: it is taken, or refused with an error.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The first byte chooses the kind of message. The operators have no transaction, so none of them reaches its state. */
#include "sql/built_in/built_in.h"
#include "sql/catalog/object.h"
#include "sql/continuous/tasks.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum message_kind { ORDER, REPORT, ROWS, GROUPS, KINDS };
enum { MESSAGE_BYTES_MAX = 4096 }; /* an aggregate writes its state once it holds many groups */

static void check_view(struct bytes encoded)
{
    struct relation *view = object_decode(encoded);
    if (view != NULL) object_unref(object_copy(view)); /* which asserts that it can be written and read again */
    object_unref(view);
}

static void check_order(struct dataflow *flow, struct bytes message)
{
    struct task_order order;
    struct checkpoint again = {0};
    struct buf written = {0};
    if (!task_order_decode(message, &order)) return;
    check_view(order.view);
    if (!checkpoint_decode(order.checkpoint, &flow->arena, &flow->checkpoint)) return;
    checkpoint_encode(&flow->checkpoint, &written);
    ASSERT(checkpoint_decode(buf_view(&written), &flow->arena, &again));
    ASSERT(again.number == flow->checkpoint.number && again.position_count == flow->checkpoint.position_count);
    buf_deinit(&written);
}

static bool take_report(struct dataflow *flow, struct bytes message)
{
    struct view_work work = {0};
    if (!tasks_take_report(flow, message, 1, &work)) return false;
    ASSERT(view_work_has_node(&work, 1));
    (void)flow_check_errors(flow);
    return true;
}

/* Reads all that an operator may read of a delta. */
static bool read_delta(struct flow_operator *op, size_t side, const struct delta *delta)
{
    struct buf copied = {0};
    ASSERT(delta->rows.count != 0);
    buf_put(&copied, delta->weights, delta->rows.count * sizeof *delta->weights);
    for (size_t id = 0; id < op->flow->builder.column_count; id++) {
        const struct value *values = delta->rows.columns[id];
        for (size_t r = 0; values != NULL && r < delta->rows.count; r++)
            if (values[r].n != 0) buf_put(&copied, values[r].p, values[r].n);
    }
    buf_deinit(&copied);
    return true;
}

static struct flow_operator *add_source(struct dataflow *flow)
{
    static const struct flow_class class = {0};
    return flow_add_operator(flow, &class, sizeof(struct flow_operator), NULL, 0);
}

static bool take_rows(struct dataflow *flow, struct bytes message)
{
    static const struct flow_class class = {.push = read_delta};
    struct flow_operator *source = add_source(flow);
    flow_add_operator(flow, &class, sizeof *source, &source, 1);
    return flow_take_rows(source, message);
}

/* count(*) and count(DISTINCT c0), by c0. */
static bool take_groups(struct dataflow *flow, struct bytes message)
{
    const uint32_t type = TYPE_INT8;
    struct flow_call *calls = ARENA_ARRAY(&flow->arena, struct flow_call, 2);
    struct column_list keys = {0}, results = {0};
    column_list_add(&flow->arena, &keys, 0);
    for (size_t i = 0; i < 2; i++) {
        calls[i] = (struct flow_call){.argument_count = i, .distinct = i != 0};
        ASSERT(function_resolve(&flow->evaluator.context, "count", &type, i, &calls[i].resolved));
        column_list_add(&flow->arena, &results, 0);
    }
    return flow_take_groups(flow_aggregate(add_source(flow), keys, calls, results), message);
}

static void close_operators(struct dataflow *flow)
{
    for (size_t i = 0; i < flow->operator_count; i++) {
        struct flow_operator *op = flow->operators[i];
        if (op->class->deinit != NULL) op->class->deinit(op);
        arena_deinit(&op->scratch);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    sql_register_built_ins(NULL);
    if (size == 0) return 0;
    struct bytes message = bytes_of(data + 1, MIN(size - 1, (size_t)MESSAGE_BYTES_MAX));
    struct column_info columns[] = {{.type = TYPE_INT8}, {.type = TYPE_TEXT}, {.type = TYPE_NUMERIC}};
    struct sql_error error = {0};
    struct dataflow flow = {.builder = {.columns = columns, .column_count = ARRAY_COUNT(columns)},
                            .state = {.err = &error, .prefix = BYTES_LIT("view")},
                            .has_stamps = data[0] / KINDS % 2 != 0,
                            .task_count = 2};
    flow.evaluator.context = (struct sql_context){.arena = &flow.arena, .error = &error};
    bool ok = true;
    switch (data[0] % KINDS) {
    case ORDER: check_order(&flow, message); break;
    case REPORT: ok = take_report(&flow, message); break;
    case ROWS: ok = take_rows(&flow, message); break;
    default: ok = take_groups(&flow, message);
    }
    ASSERT(ok || error.sqlstate[0] != 0);
    close_operators(&flow);
    memo_clear(&flow.errors);
    arena_deinit(&flow.arena);
    return 0;
}
