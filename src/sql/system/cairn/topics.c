/* topics.c - cairn.topics: the topics that the user may read, at the statement's snapshot.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/cairn/topics.h"

#include "base/mem.h"
#include "scalar/func/support.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/catalog/txn/txn.h"
#include "topic/topic_log.h"

enum { NAME, PARTITIONS, OFFSETS, BYTES, COLUMNS };

const struct function_column topic_columns[] = {
    [NAME] = {"name", TYPE_TEXT},
    [PARTITIONS] = {"partitions", TYPE_INT4},
    [OFFSETS] = {"offsets", TYPE_INT8},
    [BYTES] = {"bytes", TYPE_INT8},
    [COLUMNS] = {0},
};

struct listing {
    struct sql_txn *txn;
    struct data_session *session;
    struct arena *arena;
    struct value (*rows)[COLUMNS];
    size_t count;
    enum status status;
};

static bool add_topic(void *ctx, const struct topic *topic)
{
    struct listing *listing = ctx;
    struct topic_log *logs = mem_alloc(topic->partition_count * sizeof *logs);
    struct topic_head *heads = mem_zalloc(topic->partition_count * sizeof *heads);
    int64_t offsets = 0, bytes = 0;
    for (uint32_t i = 0; i < topic->partition_count; i++) logs[i] = (struct topic_log){listing->session, topic, i};
    listing->status = topic_log_heads(logs, topic->partition_count, heads, &listing->txn->data_error);
    for (const struct topic_head *head = heads; head < heads + topic->partition_count; head++) {
        offsets += head->end - head->start;
        bytes += (int64_t)head->bytes;
    }
    mem_free(logs);
    mem_free(heads);
    listing->rows = arena_grow(listing->arena, listing->rows, listing->count, sizeof *listing->rows);
    struct value *row = listing->rows[listing->count++];
    row[NAME] = value_string(arena_strdup(listing->arena, topic->name));
    row[PARTITIONS] = value_int(topic->partition_count);
    row[OFFSETS] = value_int(offsets);
    row[BYTES] = value_int(bytes);
    return listing->status == ST_OK;
}

bool topics_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct listing *listing = state->data;
    if (listing == NULL) {
        struct sql_txn *txn = call->context->txn;
        listing = state->data = ARENA_NEW(call->state_arena, struct listing);
        *listing = (struct listing){txn, model_session_open(&txn->runtime), call->state_arena};
        enum status st = topic_each(listing->session, add_topic, listing, &txn->data_error);
        data_session_close(listing->session);
        if (!sql_txn_ok(txn, st != ST_OK ? st : listing->status, call->context->error)) return false;
    }
    if ((size_t)state->position >= listing->count) return end_of_set(state);
    memcpy(row, listing->rows[state->position++], sizeof *listing->rows);
    return true;
}
