/* work.c - see work.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The row is a format byte, had_backlog and pace_rows, and then the seven numbers of each node. All numbers are varints. */
#include "sql/continuous/state/work.h"

#include "sql/continuous/state/checkpoint.h"

enum { FORMAT = 1, NODE_NUMBERS = 7 };

static uint64_t *number_of(struct node_work *node, size_t index)
{
    uint64_t *const numbers[NODE_NUMBERS] = {&node->node_id,           &node->epochs,
                                             &node->last_checkpoint,   &node->last_tasks,
                                             &node->counts.input_rows, &node->counts.received_rows,
                                             &node->counts.output_rows};
    return numbers[index];
}

bool view_work_read(const struct state *state, struct view_work *out)
{
    struct arena arena = {0};
    struct buf key = {0};
    struct bytes *stored;
    state_key_begin(state, SPACE_WORK, &key);
    bool ok = state_get(state, (struct bytes[]){buf_view(&key)}, 1, &arena, &stored);
    struct reader in = reader_of(stored[0]);
    *out = (struct view_work){0};
    if (ok && reader_u8(&in) == FORMAT) {
        out->had_backlog = reader_varint(&in) != 0;
        out->pace_rows = reader_varint(&in);
        for (; reader_left(&in) != 0 && out->node_count < WORK_NODES_MAX; out->node_count++)
            for (size_t i = 0; i < NODE_NUMBERS; i++) *number_of(&out->nodes[out->node_count], i) = reader_varint(&in);
    }
    buf_deinit(&key);
    arena_deinit(&arena);
    return ok;
}

bool view_work_write(const struct state *state, const struct view_work *work)
{
    struct buf key = {0}, value = {0};
    state_key_begin(state, SPACE_WORK, &key);
    buf_put_u8(&value, FORMAT);
    buf_put_varint(&value, work->had_backlog);
    buf_put_varint(&value, work->pace_rows);
    for (size_t n = 0; n < work->node_count; n++) {
        struct node_work node = work->nodes[n];
        for (size_t i = 0; i < NODE_NUMBERS; i++) buf_put_varint(&value, *number_of(&node, i));
    }
    bool ok = state_put(state, buf_view(&key), buf_view(&value));
    buf_deinit(&key);
    buf_deinit(&value);
    return ok;
}

static size_t find_node(const struct view_work *work, uint64_t node_id)
{
    size_t at = 0;
    while (at < work->node_count && work->nodes[at].node_id != node_id) at++;
    return at;
}

bool view_work_has_node(const struct view_work *work, uint64_t node_id)
{
    return find_node(work, node_id) < work->node_count;
}

void view_work_count(struct view_work *work, uint64_t node_id, uint64_t checkpoint, struct work_counts counts)
{
    size_t at = find_node(work, node_id);
    if (at == WORK_NODES_MAX) {
        at = 0;
        for (size_t i = 1; i < WORK_NODES_MAX; i++)
            if (work->nodes[i].last_checkpoint < work->nodes[at].last_checkpoint) at = i;
    }
    struct node_work *node = &work->nodes[at];
    if (at == work->node_count || node->node_id != node_id) *node = (struct node_work){node_id};
    work->node_count = MAX(work->node_count, at + 1);
    if (node->last_checkpoint != checkpoint) {
        node->last_checkpoint = checkpoint;
        node->last_tasks = 0;
        node->epochs++;
    }
    node->last_tasks++;
    node->counts.input_rows += counts.input_rows;
    node->counts.received_rows += counts.received_rows;
    node->counts.output_rows += counts.output_rows;
}
